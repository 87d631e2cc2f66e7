//! `lockstep bench shapes`: the latency of an order in clusters whose nodes share processes, each beside processes that do nothing but
//! answer over the same kind of connection.
//!
//! | cluster | baseline |
//! |---|---|
//! | one process, one logger | a TCP echo with messages of the same sizes |
//! | three processes, committed by two of three loggers | the same, with a UDP round trip to another process before the answer |
//! | a process for each node (`--shape one-role-a-host`) | the same cluster of `--binaries` |
//!
//! The processes of `--binaries` can be those of another build or release: then each pair also holds the highest number of answers a
//! second of its cluster, with a process for each node.

use super::machine::CpuTime;
use super::{Pairs, QUANTILES, SHARED_MEMORY, drive, from_seconds, micros, temporary_directory};
use crate::bench::baseline::Baseline;
use crate::load::{Pace, Plan, Report, RunLength, fix_addresses};
use anyhow::Context;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, binaries_beside_this_one};
use node::{Configuration, Shutdown};
use std::io::Write;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

const A_PROCESS_EACH: &str = "a process for each node";

/// The options of the benchmark.
#[derive(Clone, Debug, clap::Args)]
pub struct ShapesArgs {
    /// Pairs of runs; the result is the median.
    #[arg(long, default_value_t = 7)]
    pairs: usize,
    /// Seconds of each run.
    #[arg(long, default_value_t = 2)]
    seconds: u64,
    /// Orders per second while latency is measured.
    #[arg(long, default_value_t = 1_000)]
    rate: u64,
    /// Unanswered requests per session while throughput is measured.
    #[arg(long, default_value_t = 256)]
    window: u32,
    /// FIX sessions while throughput is measured.
    #[arg(long, default_value_t = 4)]
    sessions: usize,
    /// How the threads of the nodes wait: block, backoff, yield or spin (`threads.idle`).
    #[arg(long, default_value = "block")]
    idle: String,
    /// Pin the thread of the first process to this core.
    #[arg(long, value_name = "CORE")]
    pin: Option<usize>,
    /// Measure only this topology. one-role-a-host is compared with the same cluster of `--binaries`.
    #[arg(long, value_enum)]
    shape: Option<Shape>,
    /// Keep the nodes' files in this directory, such as /dev/shm, if disk activity distorts the measurement.
    #[arg(long, value_name = "DIRECTORY")]
    data: Option<PathBuf>,
    /// The processes of this build pass their messages through shared memory (`network.shared_memory`).
    #[arg(long)]
    shared_memory: bool,
    /// Compare throughput with the binaries in this directory, run as one process per node.
    #[arg(long, value_name = "DIRECTORY")]
    binaries: Option<PathBuf>,
}

/// A running cluster of one shape.
struct Measured {
    name: &'static str,
    cluster: LocalCluster,
    configuration: Configuration,
    plan: LocalPlan,
    clients: std::vec::IntoIter<String>,
    _directory: TempDir,
}

impl Measured {
    fn start(
        name: &'static str,
        shape: Shape,
        binaries: &Path,
        network: &str,
        args: &ShapesArgs,
        shutdown: &Shutdown,
    ) -> anyhow::Result<Self> {
        let directory = match &args.data {
            Some(data) => tempfile::Builder::new().prefix("lockstep-bench-").tempdir_in(data)?,
            None => temporary_directory()?,
        };
        let plan = LocalPlan {
            // Every run has new sessions, which receive no reports about resting orders of earlier runs.
            sessions: args.pairs * (1 + args.sessions),
            more: format!("[threads]\nidle = \"{}\"\n{network}", args.idle),
            pins: args
                .pin
                .filter(|_| shape.hosts() > 0)
                .map(|core| ("gateway-1".to_owned(), core))
                .into_iter()
                .collect(),
            compact_events: args.binaries.is_none(),
            local_events: super::build_rules::of(binaries)?.has_local_events(),
            ..LocalPlan::of(shape)
        };
        let configuration =
            Configuration::load(&super::build_rules::write_plan(&plan, directory.path(), binaries)?)?;
        let mut cluster = LocalCluster::start(configuration.clone(), binaries)?;
        cluster.wait_until_ready(shutdown)?;
        let clients = plan.comp_ids().into_iter();
        Ok(Self { name, cluster, configuration, plan, clients, _directory: directory })
    }

    fn drive(
        &mut self,
        sessions: usize,
        pace: Pace,
        seconds: u64,
        seed: usize,
        shutdown: &Shutdown,
    ) -> anyhow::Result<Report> {
        let clients = self.clients.by_ref().take(sessions).collect();
        let new = Plan::new(fix_addresses(&self.configuration), clients, self.plan.instruments.clone());
        let amount = RunLength::Time(from_seconds(seconds));
        drive(&Plan { pace, amount, seed: seed as u64, ..new }, shutdown)
            .with_context(|| self.name.to_owned())
    }
}

pub(super) fn run(args: &ShapesArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let ShapesArgs { pairs, seconds, rate, window, sessions, .. } = *args;
    anyhow::ensure!(pairs > 0 && seconds > 0 && rate > 0 && sessions > 0, "every number must be above zero");
    anyhow::ensure!(
        args.shape != Some(Shape::OneRoleAHost) || args.binaries.is_some(),
        "`lockstep bench latency` measures that topology; to compare it with another build, name that with --binaries"
    );
    writeln!(
        out,
        "{pairs} pairs of {seconds} s, idle = \"{}\"; latency at {rate} orders a second through one session, answers a second with \
         {sessions} sessions of {window} unanswered",
        args.idle
    )?;
    let (this_program, own) = (std::env::current_exe()?, binaries_beside_this_one()?);
    let network = if args.shared_memory { SHARED_MEMORY } else { "" };
    let shapes = match args.shape {
        Some(shape) => vec![shape],
        None => vec![Shape::Development, Shape::ThreeHosts],
    };
    for shape in shapes {
        let (name, baseline) = match shape {
            Shape::Development => ("one process", Some(Baseline::echo(&this_program, 0)?)),
            Shape::ThreeHosts => ("three processes", Some(Baseline::echo_over_udp(&this_program)?)),
            Shape::OneRoleAHost => (A_PROCESS_EACH, None),
        };
        // The clusters run at the same time, and only one of them has work.
        let start_other = || {
            let start =
                |other| Measured::start(A_PROCESS_EACH, Shape::OneRoleAHost, other, "", args, shutdown);
            args.binaries.as_deref().map(start).transpose()
        };
        let mut figures = <[Pairs; QUANTILES.len()]>::default();
        let mut measured = Measured::start(name, shape, &own, network, args, shutdown)?;
        let mut other = if baseline.is_none() { start_other()? } else { None };
        for pair in 1..=pairs {
            anyhow::ensure!(!shutdown.requested(), "stopped");
            let bare = match (&baseline, &mut other) {
                (Some(baseline), _) => baseline.latency(rate, from_seconds(seconds))?,
                (None, Some(other)) => other.drive(1, Pace::Rate(rate), seconds, pair, shutdown)?.latency,
                (None, None) => unreachable!("this shape was refused without --binaries"),
            };
            let fix = measured.drive(1, Pace::Rate(rate), seconds, pair, shutdown)?.latency;
            for (pairs, (_, quantile)) in figures.iter_mut().zip(QUANTILES) {
                pairs.0.push((
                    micros(fix.value_at_quantile(quantile)),
                    micros(bare.value_at_quantile(quantile)),
                ));
            }
        }
        drop(baseline);
        let mut answers = Pairs::default();
        let mut work = Pairs::default();
        if other.is_none() {
            other = start_other()?;
        }
        for pair in 1..=pairs {
            let mut answer = |measured: &mut Measured| -> anyhow::Result<(f64, f64)> {
                let before = CpuTime::now()?;
                let report = measured.drive(sessions, Pace::Window(window), seconds, pair, shutdown)?;
                let rate = report.throughput();
                Ok((rate, CpuTime::now()?.since(before).micros_each(rate * seconds as f64)))
            };
            let own = answer(&mut measured)?;
            let bare = other.as_mut().map(&mut answer).transpose()?.unwrap_or((f64::NAN, f64::NAN));
            answers.0.push((own.0, bare.0));
            work.0.push((own.1, bare.1));
        }
        for measured in [Some(measured), other].into_iter().flatten() {
            measured
                .cluster
                .stop()
                .with_context(|| format!("{}: did not shut down cleanly", measured.name))?;
        }
        writeln!(out, "\n{name:<28}{:>12}{:>12}{:>12}", "lockstep", "baseline", "ratio")?;
        let latency =
            QUANTILES.iter().zip(&figures).map(|((name, _), pairs)| (format!("latency {name}, us"), pairs));
        let rows =
            [("answers a second".to_owned(), &answers), ("core time of an answer, us".to_owned(), &work)];
        for (name, pairs) in latency.chain(rows) {
            let text = |value: f64| if value.is_nan() { "-".to_owned() } else { format!("{value:.1}") };
            writeln!(
                out,
                "{name:<28}{:>12}{:>12}{:>12}",
                text(pairs.measured()),
                text(pairs.baseline()),
                if pairs.ratio().is_nan() { "-".to_owned() } else { format!("{:.2}", pairs.ratio()) }
            )?;
        }
    }
    Ok(())
}
