//! A run on a cluster that is up: load in a thread of its own, the rounds, and the report.

use super::binary_load::BinaryLoad;
use super::decisions;
use super::measure::Records;
use super::report::ChaosReport;
use super::rounds::{self, Rounds, Settings};
use super::small_disk::SmallDisk;
use super::target::TestCluster;
use crate::cluster::{checker_inputs, lab_secrets};
use crate::load::{self, Files, Pace, Plan, Progress, Report, RunLength, fix_addresses};
use anyhow::{Context, anyhow};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use launcher::LocalPlan;
use node::{Configuration, Shutdown, ThreadConfig};
use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use wire::Nanos;

/// How long the nodes may take to receive everything, once the load has ended.
const SETTLE_TIMEOUT: Nanos = Nanos(60 * Nanos::SECOND.0);
/// How often the load reports its progress.
pub(super) const PROGRESS_INTERVAL: Nanos = Nanos::from_millis(2);
/// Longer than any run: the load ends when the run does.
pub(super) const ENDLESS: Nanos = Nanos(7 * 24 * 3_600 * Nanos::SECOND.0);

/// Injects all faults into a running cluster under load, stops it, and judges what is left. Records stay in the directory.
///
/// # Errors
/// What is left cannot be judged. A cluster that did not recover is no error, but is in the report.
pub fn run(
    mut cluster: Box<dyn TestCluster>,
    settings: &Settings,
    rate: u64,
    directory: &Path,
    shutdown: &Shutdown,
    out: &mut dyn Write,
) -> anyhow::Result<ChaosReport> {
    let configuration = cluster.configuration().clone();
    let passwords = lab_secrets::passwords(&configuration)?;
    let plan = Plan { passwords: passwords.clone(), ..load_plan(&configuration, settings, rate, directory) };
    let mut load = BackgroundLoad::start(plan)?;
    let start =
        |comp_id| BinaryLoad::start(&configuration, comp_id, passwords.get(comp_id), settings.patience);
    let binary = settings.binary_client.as_deref().map(start).transpose()?;
    let mut done = Vec::new();
    let mut failures = Vec::new();
    let mut note = |result: anyhow::Result<()>| {
        if let Err(error) = result {
            failures.push(format!("{error:#}"));
        }
    };
    note(Rounds::new(&mut *cluster, &mut load, settings, shutdown).run(&mut done, out));
    let binary = binary.and_then(|binary| binary.finish().map_err(|error| note(Err(error))).ok());
    let report = match load.finish() {
        Ok(report) => Some(report),
        Err(error) => {
            note(Err(error));
            None
        }
    };
    if report.is_some() {
        note(rounds::settle(&mut *cluster, SETTLE_TIMEOUT.min(settings.patience), shutdown));
    }
    let engines_agree = cluster.board().disagreement().is_none() && cluster.board().agreed().is_some();
    note(cluster.stop().context("the cluster did not shut down cleanly"));
    note(settings.disk.as_ref().map_or(Ok(()), SmallDisk::move_out));

    let clients = settings.earlier_records.iter().cloned().chain([directory.to_owned()]).collect();
    let verdict = checker::check(&checker_inputs(&configuration, clients), &mut |_| {})?;
    let records = Records::read(directory)?;
    let decisions = decisions::read(&configuration)?;
    let interruptions = report.as_ref().map_or(&[][..], |report| &report.interruptions);
    let rounds = done.len() as u64;
    let with_impact = |round| (records.impact_of(&round, &decisions, interruptions), round);
    Ok(ChaosReport {
        rounds: done.into_iter().map(with_impact).map(|(impact, round)| (round, impact)).collect(),
        planned: match settings.duration {
            Some(_) => rounds + u64::from(!failures.is_empty()),
            None => settings.times * settings.faults.len() as u64,
        },
        failover: configuration.timing.failover,
        load: report,
        binary,
        verdict,
        engines_agree,
        copied: None,
        failure: (!failures.is_empty()).then(|| failures.join("; then: ")),
    })
}

fn load_plan(configuration: &Configuration, settings: &Settings, rate: u64, directory: &Path) -> Plan {
    let gateways = fix_addresses(configuration);
    let clients = configuration
        .venue()
        .sessions
        .iter()
        .take(settings.sessions)
        .map(|session| session.comp_id.clone())
        .collect();
    let instruments = LocalPlan::default().instruments;
    // In production, clients have hosts of their own: here they need the priority of the gateways.
    let priority =
        configuration.nodes_of(Role::Gateway).map(|gateway| gateway.priority).max().unwrap_or_default();
    Plan {
        thread: ThreadConfig { priority, ..ThreadConfig::ORDINARY },
        exchange: configuration.fix.comp_id.clone(),
        pace: Pace::Rate(rate),
        amount: RunLength::Time(ENDLESS),
        seed: settings.seed,
        reconnect: true,
        some_gap_fill: true,
        progress_every: PROGRESS_INTERVAL,
        answer_timeout: settings.patience,
        files: Files::in_directory(directory),
        ..Plan::new(gateways, clients, instruments).with_accounts(configuration)
    }
}

/// Load in a thread of its own, until it is finished or dropped.
pub struct BackgroundLoad {
    stop: Shutdown,
    progress: Arc<Mutex<Option<Progress>>>,
    thread: Option<JoinHandle<anyhow::Result<Report>>>,
}

impl BackgroundLoad {
    /// Logs on and sends.
    pub fn start(plan: Plan) -> anyhow::Result<Self> {
        let (stop, progress) = (Shutdown::default(), Arc::new(Mutex::new(None)));
        let thread = {
            let (stop, progress) = (stop.clone(), Arc::clone(&progress));
            let drive = move || {
                load::run(&plan, &stop, &mut |now| {
                    *progress.lock().unwrap_or_else(PoisonError::into_inner) = Some(now);
                })
            };
            std::thread::Builder::new()
                .name("load".to_owned())
                .spawn(drive)
                .context("cannot start a thread")?
        };
        Ok(Self { stop, progress, thread: Some(thread) })
    }

    /// How far it has come; `None` before it has begun.
    #[must_use]
    pub fn progress(&self) -> Option<Progress> {
        *self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// When the newest of the executed requests was sent; 0 before there is one.
    #[must_use]
    pub fn newest_executed(&self) -> Nanos {
        self.progress().map_or(Nanos(0), |progress| progress.newest_executed)
    }

    /// An error if it has ended by itself.
    pub fn check(&mut self) -> anyhow::Result<()> {
        if !self.thread.as_ref().is_some_and(JoinHandle::is_finished) {
            return Ok(());
        }
        let report = self.join()?;
        Err(anyhow!("the load ended by itself:\n{report}"))
    }

    /// Stops sending, waits for the answers, and logs out.
    pub fn finish(mut self) -> anyhow::Result<Report> {
        self.stop.request();
        self.join()
    }

    fn join(&mut self) -> anyhow::Result<Report> {
        let thread = self.thread.take().context("the load has ended before")?;
        thread.join().map_err(|_| anyhow!("the load's thread panicked"))?.context("the load failed")
    }
}

impl Drop for BackgroundLoad {
    fn drop(&mut self) {
        self.stop.request();
        if let Some(thread) = self.thread.take() {
            // The run has failed before: its error counts, not this one.
            let _ = thread.join();
        }
    }
}
