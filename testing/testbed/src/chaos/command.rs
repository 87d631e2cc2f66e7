//! `lockstep chaos`: starts a cluster, injects faults under load, and judges what is left.

use super::fault::Fault;
use super::power_cut::PowerCuts;
use super::rounds::Settings;
use super::run;
use super::scenario::{Capabilities, Requirement, Scenario};
use super::series::{ScenarioResult, Series};
use super::small_disk::SmallDisk;
use super::target::{Lab, TestCluster};
use crate::cluster::other_site::{OtherSite, UnsteadySite};
use anyhow::{Context, bail, ensure};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use launcher::{
    LocalCluster, LocalPlan, RunDirectory, RunningTransport, Shape, Transport, binaries_beside_this_one,
};
use node::{Configuration, Shutdown, quantity};
use std::io::Write;
use std::path::{Path, PathBuf};
use wire::Nanos;

/// How often nodes send their status. Rounds wait for it.
pub const STATUS_INTERVAL: &str = "20ms";

/// Small segments, so that a logger on a small disk soon needs the next one.
const SMALL_SEGMENTS: &str = "\n\n[log]\nsegment = \"256KiB\"";

/// More repetitions of the random faults than any run lasts.
const MIX_REPEATS: u64 = 1_000;

/// Options of `lockstep chaos`.
#[derive(Clone, Debug, clap::Args)]
pub struct ChaosArgs {
    /// Which faults.
    #[arg(value_enum)]
    scenario: Scenario,
    /// How often each.
    #[arg(long, default_value_t = 3)]
    times: u64,
    /// Run for this long instead, as in 10min. With `all`, this applies only to `mix`.
    #[arg(long = "for", value_name = "TIME")]
    lasting: Option<String>,
    /// Seed of the times and targets of the faults, and of the order flow.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Requests a second, over all sessions.
    #[arg(long, default_value_t = 500)]
    rate: u64,
    /// Silence after which the supervisors count a node as failed (`timing.failover`).
    #[arg(long, default_value = "250ms")]
    failover: String,
    /// FIX sessions.
    #[arg(long, default_value_t = 4)]
    sessions: usize,
    /// Gateways; at least one in each shared process.
    #[arg(long, default_value_t = 2)]
    gateways: usize,
    /// Which nodes share a process; by default none, except for `kill-host`.
    #[arg(long, value_enum)]
    shape: Option<Shape>,
    /// The cluster has the key in this file (`network.key`).
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Seconds that the cluster may take to recover before the run has failed.
    #[arg(long, default_value_t = 30)]
    patience: u64,
    /// Share of all datagrams that is lost in scenarios with loss.
    #[arg(long, default_value = "5%")]
    loss: String,
    /// Restart nodes with the binaries in this directory: a rolling upgrade.
    #[arg(long, value_name = "DIRECTORY")]
    other_binaries: Option<PathBuf>,
    /// The transport between nodes. A lab drops multicast if the transport needs none.
    #[arg(long, value_enum, default_value_t)]
    transport: Transport,
    /// Keep configuration, logs and records in this directory instead of removing them.
    #[arg(long, value_name = "DIRECTORY")]
    keep: Option<PathBuf>,
    /// Write the cluster's configuration into this directory, and end.
    #[arg(long, hide = true, value_name = "DIRECTORY")]
    describe: Option<PathBuf>,
    /// The cluster is this lab, which is up, and this is its client's host.
    #[arg(long, hide = true, value_name = "ID", requires_all = ["lab_script", "config"])]
    in_lab: Option<String>,
    /// `scripts/lab`, which injects the faults.
    #[arg(long, hide = true, value_name = "FILE")]
    lab_script: Option<PathBuf>,
    /// The lab's configuration.
    #[arg(long, hide = true, value_name = "FILE")]
    config: Option<PathBuf>,
    /// A small disk for a logger, which may be filled.
    #[arg(long, hide = true, value_name = "DIRECTORY")]
    disk: Option<PathBuf>,
    /// Write the result into this file, for the table of `all`.
    #[arg(long, hide = true, value_name = "FILE")]
    outcome: Option<PathBuf>,
    /// `scripts/chaos`, for `all`.
    #[arg(long, hide = true, value_name = "FILE")]
    script: Option<PathBuf>,
    /// Run the scenarios of `all` in labs.
    #[arg(long, hide = true, requires = "script")]
    lab: bool,
}

impl ChaosArgs {
    /// Runs it.
    ///
    /// # Errors
    /// A safety goal was missed, or the cluster did not recover.
    pub fn run(&self) -> anyhow::Result<()> {
        let in_lab = self.in_lab.is_some() || self.describe.is_some();
        ensure!(self.times > 0 && self.rate > 0 && self.sessions > 0, "every number must be above zero");
        match (self.scenario, self.scenario.requirement()) {
            (Scenario::All, _) => self.run_all(),
            (_, Some(Requirement::OtherRelease)) if self.other_binaries.is_none() => {
                bail!(
                    "name the directory with the binaries of the earlier release: --other-binaries DIRECTORY"
                )
            }
            (_, Some(Requirement::Machine | Requirement::OtherRelease)) if in_lab => {
                bail!("this scenario does not run in a lab: leave out --lab")
            }
            (_, Some(Requirement::Lab)) if !in_lab => bail!("cutting links needs a lab: add --lab"),
            (_, Some(Requirement::Disk)) if self.disk.is_none() => {
                bail!("a logger needs a small disk of its own for that: scripts/chaos gives it one")
            }
            (Scenario::PowerCut, _) => self.run_power_cuts(),
            (Scenario::Wallet, _) => self.run_wallet(),
            _ => self.run_faults(in_lab),
        }
    }

    fn run_all(&self) -> anyhow::Result<()> {
        let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
        let directory = RunDirectory::create(self.keep.as_deref(), "lockstep-chaos-")?;
        let path = |path: &Path| path.to_string_lossy().into_owned();
        let mut options: Vec<String> = [
            ("--times", self.times.to_string()),
            ("--seed", self.seed.to_string()),
            ("--rate", self.rate.to_string()),
            ("--failover", self.failover.clone()),
            ("--sessions", self.sessions.to_string()),
            ("--gateways", self.gateways.to_string()),
            ("--patience", self.patience.to_string()),
            ("--loss", self.loss.clone()),
            ("--transport", self.transport.name().to_owned()),
        ]
        .into_iter()
        .flat_map(|(name, value)| [name.to_owned(), value])
        .collect();
        if let Some(shape) = self.shape {
            options.extend(["--shape".to_owned(), shape.name().to_owned()]);
        }
        if let Some(key) = &self.key {
            options.extend(["--key".to_owned(), path(key)]);
        }
        if let Some(binaries) = &self.other_binaries {
            options.extend(["--other-binaries".to_owned(), path(binaries)]);
        }
        let mix_options = self.lasting.iter().flat_map(|time| ["--for".to_owned(), time.clone()]).collect();
        let series = Series { script: self.script.clone(), lab: self.lab, options, mix_options };
        let mut out = launcher::stdout();
        writeln!(
            out,
            "every scenario, seed {}, --times {}, {} requests a second, {}; milliseconds; timing.failover = {}\n",
            self.seed,
            self.times,
            self.rate,
            if self.lab { "every node a host of its own" } else { "on this machine" },
            self.failover
        )?;
        let result = series.run(directory.path(), directory.is_kept(), &shutdown, &mut out);
        directory.finish(result, &mut out)
    }

    /// Power cuts, each on a cluster of its own.
    fn run_power_cuts(&self) -> anyhow::Result<()> {
        let transport = self.transport.start()?;
        let plan = LocalPlan { aeron: transport.driver_directory(), ..self.plan(false)? };
        let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
        let directory = RunDirectory::create(self.keep.as_deref(), "lockstep-power-cut-")?;
        let settings = PowerCuts {
            plan,
            times: self.times,
            seed: self.seed,
            rate: self.rate,
            patience: Nanos(self.patience.saturating_mul(Nanos::SECOND.0)),
            binaries: binaries_beside_this_one()?,
        };
        let mut out = launcher::stdout();
        let judged = settings.run(directory.path(), &shutdown, &mut out).and_then(|report| {
            write!(out, "\n{}", report.words())?;
            self.write_result(&report.result())?;
            report.goals().check()
        });
        directory.finish(judged, &mut out)
    }

    /// Kills in two clusters that exchange money.
    fn run_wallet(&self) -> anyhow::Result<()> {
        let transport = self.transport.start()?;
        let plan = LocalPlan { aeron: transport.driver_directory(), ..self.plan(false)? };
        let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
        let directory = RunDirectory::create(self.keep.as_deref(), "lockstep-chaos-")?;
        let mut out = launcher::stdout();
        let played = super::wallet::run(plan, (self.times, self.seed), directory.path(), &shutdown, &mut out);
        let judged = played.and_then(|(result, goals)| {
            self.write_result(&result)?;
            goals.check()
        });
        directory.finish(judged, &mut out)
    }

    /// All other faults, on one cluster.
    fn run_faults(&self, in_lab: bool) -> anyhow::Result<()> {
        // The hosts of a lab have media drivers of their own.
        let transport = if in_lab { RunningTransport::default() } else { self.transport.start()? };
        // The guest uses the binary protocol, which earlier releases lack.
        let guests = usize::from(self.other_binaries.is_none() && self.scenario != Scenario::Upgrade);
        let plan = LocalPlan { aeron: transport.driver_directory(), guests, ..self.plan(in_lab)? };
        if let Some(directory) = &self.describe {
            self.write_plan(&plan, directory)?;
            return Ok(());
        }
        let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
        let directory = RunDirectory::create(self.keep.as_deref(), "lockstep-chaos-")?;
        let configuration = match &self.config {
            Some(config) => Configuration::load(config)?,
            None => Configuration::load(&self.write_plan(&plan, directory.path())?)?,
        };
        let mut out = launcher::stdout();
        let judged = self.run_on(&configuration, in_lab, directory.path(), &shutdown, &mut out);
        directory.finish(judged, &mut out)
    }

    fn write_plan(&self, plan: &LocalPlan, directory: &Path) -> anyhow::Result<PathBuf> {
        match &self.other_binaries {
            Some(binaries) => crate::bench::build_rules::write_plan(plan, directory, binaries),
            None => plan.write(directory),
        }
    }

    fn run_on(
        &self,
        configuration: &Configuration,
        in_lab: bool,
        directory: &Path,
        shutdown: &Shutdown,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        let settings = self.settings(configuration, in_lab)?;
        let rounds = match &self.lasting {
            Some(time) => format!("rounds for {time}"),
            None => format!("{} rounds", settings.times * settings.faults.len() as u64),
        };
        writeln!(
            out,
            "{}: {} nodes, {rounds}, {} requests a second over {} sessions, seed {}",
            self.scenario.name(),
            configuration.nodes.len(),
            self.rate,
            self.sessions,
            self.seed
        )?;
        let binaries = binaries_beside_this_one()?;
        // The other site is no node of the cluster. It is killed and restarted at random during the whole run.
        let unsteady = |site| UnsteadySite::start(site, self.seed);
        let site =
            configuration.relay.is_some().then(|| OtherSite::of(configuration, &binaries)).transpose()?;
        let site = site.map(unsteady).transpose()?;
        let cluster: Box<dyn TestCluster> = match (&self.in_lab, &self.lab_script) {
            (Some(id), Some(script)) => {
                Box::new(Lab::open(configuration.clone(), script.clone(), id.clone())?)
            }
            _ => {
                let fresh = !configuration.data.exists();
                ensure!(fresh, "{} holds the data of an earlier run", configuration.data.display());
                let earlier = self.other_binaries.as_deref().filter(|_| self.scenario == Scenario::Upgrade);
                let mut cluster = LocalCluster::start_from(configuration.clone(), &binaries, earlier)?;
                cluster.wait_until_ready(shutdown)?;
                Box::new(cluster)
            }
        };
        let mut report = run::run(cluster, &settings, self.rate, directory, shutdown, out)?;
        if let Some(site) = site {
            let (site, kills) = site.stop()?;
            report.copied = Some(site.compare(configuration)?);
            writeln!(out, "the other site died {kills} times")?;
        }
        std::fs::write(directory.join("rounds.csv"), report.rows())?;
        write!(out, "\n{}", report.words())?;
        self.write_result(&report.result())?;
        report.goals().check()
    }

    fn settings(&self, configuration: &Configuration, in_lab: bool) -> anyhow::Result<Settings> {
        let capabilities = Capabilities {
            network_namespaces: in_lab,
            disk: self.disk.is_some(),
            shared_processes: !configuration.processes.is_empty(),
        };
        let faults =
            |nth| self.scenario.faults(configuration, capabilities, self.seed.wrapping_add(nth << 32));
        // Random faults are drawn anew in every repetition.
        let (faults, times) = match (self.scenario, &self.lasting) {
            (Scenario::Mix, None) => ((0..self.times).flat_map(faults).collect(), 1),
            (Scenario::Mix, Some(_)) => ((0..MIX_REPEATS).flat_map(faults).collect(), 1),
            // There is no way back from the latest rules.
            (Scenario::Upgrade, _) => (faults(0), 1),
            _ => (faults(0), self.times),
        };
        let gateways = faults.iter().map(|fault: &Fault| fault.count(Role::Gateway)).max().unwrap_or(0);
        let configured = configuration.nodes_of(Role::Gateway).count();
        ensure!(gateways <= configured, "this scenario kills two gateways at once: add --gateways 2");
        // `10m` stands for ten minutes, which durations in the configuration write as `10min`.
        let in_full = |time: &String| if time.ends_with('m') { format!("{time}in") } else { time.clone() };
        let duration = self.lasting.as_ref().map(|time| quantity::parse_duration(&in_full(time)));
        Ok(Settings {
            seed: self.seed,
            patience: Nanos(self.patience.saturating_mul(Nanos::SECOND.0)),
            // The sessions of web nodes come after these.
            sessions: self.sessions,
            duration: duration.transpose().map_err(|error| anyhow::anyhow!("--for: {error}"))?,
            loss: self.loss.clone(),
            other_binaries: self.other_binaries.clone(),
            disk: self.disk.as_ref().map(|disk| SmallDisk::new(disk, configuration)).transpose()?,
            ..Settings::new(configuration, faults, times)
        })
    }

    /// Writes the result into the file that `--outcome` names.
    fn write_result(&self, result: &ScenarioResult) -> anyhow::Result<()> {
        self.outcome.as_ref().map_or(Ok(()), |path| result.write(path))
    }

    fn plan(&self, in_lab: bool) -> anyhow::Result<LocalPlan> {
        quantity::parse_duration(&self.failover).map_err(|error| anyhow::anyhow!("--failover: {error}"))?;
        quantity::parse_share(&self.loss).map_err(|error| anyhow::anyhow!("--loss: {error}"))?;
        let key = self.key.as_ref().map(std::path::absolute).transpose()?;
        let by_scenario =
            if self.scenario == Scenario::KillHost { Shape::ThreeHosts } else { Shape::OneRoleAHost };
        let shape = self.shape.unwrap_or(by_scenario);
        ensure!(!in_lab || shape == Shape::OneRoleAHost, "each node of a lab is a host: leave out --shape");
        ensure!(
            self.scenario != Scenario::Upgrade || shape == Shape::OneRoleAHost,
            "this scenario replaces one node at a time, so each needs a process of its own: leave out --shape"
        );
        ensure!(
            shape != Shape::Development,
            "a cluster for development has one node of each role: nothing takes over from a node that fails"
        );
        let mut plan = LocalPlan {
            gateways: self.gateways.max(shape.hosts()),
            sessions: self.sessions,
            key,
            transport: self.transport,
            compact_events: self.other_binaries.is_none(),
            local_events: self.other_binaries.is_none(),
            ..shaped_plan(shape, &self.failover)
        };
        if self.disk.is_some() {
            plan.more += SMALL_SEGMENTS;
        }
        // Followers run only in the scenarios that are about them.
        plan.reporters = usize::from(self.scenario == Scenario::KillReporter);
        plan.webs = usize::from(self.scenario == Scenario::RestartWeb);
        plan.relay = self.scenario == Scenario::KillRelay;
        plan.publishers = if self.scenario == Scenario::KillPublisher { 2 } else { 0 };
        // Without a lab, the receivers themselves drop datagrams during the whole run.
        if self.scenario == Scenario::Loss && !in_lab {
            plan = LocalPlan { drop: Some(self.loss.clone()), fault_seed: self.seed, ..plan };
        }
        Ok(plan)
    }
}

/// The default cluster with this failover timeout and two gateways, whose nodes send their status often.
#[must_use]
pub fn cluster_plan(failover: &str) -> LocalPlan {
    LocalPlan { gateways: 2, ..shaped_plan(Shape::OneRoleAHost, failover) }
}

/// A cluster of this shape with this failover timeout, whose nodes send their status often.
#[must_use]
pub fn shaped_plan(shape: Shape, failover: &str) -> LocalPlan {
    let more = format!("[timing]\nfailover = \"{failover}\"\nstatus = \"{STATUS_INTERVAL}\"");
    LocalPlan { more, ..LocalPlan::of(shape) }
}
