//! `lockstep bench snapshot`: what a snapshot of full books costs the clients that trade meanwhile, beside the same time without one.

use super::{Pairs, QUANTILES, Runs, from_seconds, micros, resting, temporary_directory};
use crate::load::{self, Pace, Plan, RunLength, fix_addresses};
use anyhow::{Context, ensure};
use archive::{HistoryClient, SnapshotEntry};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, binaries_beside_this_one};
use node::{Clock, Configuration, Shutdown, ThreadConfig};
use std::io::Write;
use std::time::Duration;
use watch::monitor::ClusterMonitor;
use wire::Nanos;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// How often the loggers are asked for the snapshot.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const SNAPSHOT_TIMEOUT: Nanos = Nanos(60 * Nanos::SECOND.0);

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct SnapshotArgs {
    /// Orders that rest in the books.
    #[arg(long, default_value_t = 1_000_000)]
    resting: u64,
    // One run of each pair has a snapshot at its beginning.
    #[command(flatten)]
    runs: Runs,
    /// Priority of the threads of the nodes (`threads.priority`) and of the load; 0 is the ordinary priority, which the process that
    /// writes the snapshot has as well.
    #[arg(long, default_value_t = 10)]
    priority: u8,
}

/// Size and duration of a snapshot.
#[derive(Clone, Copy, Debug)]
struct SnapshotTime {
    bytes: u64,
    /// From the request until the first logger has it.
    took: Nanos,
}

pub(super) fn run(args: SnapshotArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let SnapshotArgs { resting, runs: Runs { pairs, seconds, rate }, priority } = args;
    ensure!(resting > 0 && pairs > 0 && seconds > 0 && rate > 0, "every number must be above zero");
    let directory = temporary_directory()?;
    // Every run has new sessions, which receive no reports about resting orders of earlier runs.
    let sessions = 2 * pairs;
    let more =
        format!("[snapshot]\ncommands = 0\n\n[threads]\npriority = {priority}\n{}", resting::limits(resting));
    let plan = LocalPlan { sessions: sessions + resting::FILLERS, more, ..LocalPlan::default() };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let mut cluster = LocalCluster::start(configuration.clone(), &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(shutdown)?;
    resting::fill(&configuration, (resting, sessions, 1), directory.path(), out, shutdown)?;

    let gateways = fix_addresses(&configuration);
    let mut clients = plan.comp_ids().into_iter();
    let [mut p50, mut p99, mut p999] = <[Pairs; 3]>::default();
    let mut snapshots = Vec::new();
    for pair in 1..=pairs {
        ensure!(!shutdown.requested(), "stopped");
        let mut drive = |seed: usize| {
            let client = clients.next().context("every run has a session")?;
            let amount = RunLength::Time(from_seconds(seconds));
            let new = Plan::new(gateways.clone(), vec![client], plan.instruments.clone());
            let thread = ThreadConfig { priority, ..new.thread };
            let plan = Plan { pace: Pace::Rate(rate), amount, seed: seed as u64, thread, ..new };
            let report = load::run(&plan, shutdown, &mut |_| {})?;
            ensure!(report.is_clean(), "the load run had errors:\n{report}");
            Ok(report.latency)
        };
        let quiet = drive(2 * pair)?;
        let snapshot = std::thread::scope(|scope| {
            let taking = scope.spawn(|| take(&configuration, shutdown));
            let busy = drive(2 * pair + 1);
            let taken = taking.join().map_err(|_| anyhow::anyhow!("the thread that asks panicked"))?;
            Ok::<_, anyhow::Error>((busy?, taken?))
        });
        let (busy, snapshot) = snapshot?;
        for (pairs, (_, quantile)) in [&mut p50, &mut p99, &mut p999].into_iter().zip(QUANTILES) {
            pairs
                .0
                .push((micros(busy.value_at_quantile(quantile)), micros(quiet.value_at_quantile(quantile))));
        }
        let (with, without) = p99.0.last().copied().unwrap_or_default();
        writeln!(
            out,
            "pair {pair}: snapshot of {:.1} MiB in {:.2} s; p99 {with:.1} us with it, {without:.1} us without",
            snapshot.bytes as f64 / f64::from(1 << 20),
            snapshot.took.0 as f64 / 1e9
        )?;
        snapshots.push(snapshot);
    }
    cluster.stop().context("the cluster did not shut down cleanly")?;

    snapshots.sort_by_key(|snapshot| snapshot.took);
    let median = snapshots[snapshots.len() / 2];
    writeln!(
        out,
        "\n{resting} orders resting: {} bytes, {:.2} s from the request to the first logger (median of {pairs})",
        median.bytes,
        median.took.0 as f64 / 1e9
    )?;
    writeln!(out, "{:<26}{:>14}{:>14}{:>12}", "medians", "snapshot", "none", "ratio")?;
    let rows = [("latency p50, us", &p50), ("latency p99, us", &p99), ("latency p99.9, us", &p999)];
    for (name, pairs) in rows {
        writeln!(
            out,
            "{name:<26}{:>14.1}{:>14.1}{:>12.2}",
            pairs.measured(),
            pairs.baseline(),
            pairs.ratio()
        )?;
    }
    Ok(())
}

/// Requests a snapshot, and waits until a logger has it.
fn take(configuration: &Configuration, shutdown: &Shutdown) -> anyhow::Result<SnapshotTime> {
    let clock = Clock::start();
    let logger = configuration.nodes_of(Role::Logger).next().context("a cluster has a logger")?;
    let newest = || -> anyhow::Result<Option<SnapshotEntry>> {
        let listed = HistoryClient::connect(configuration.peer(logger), CONNECT_TIMEOUT)?.list_snapshots()?;
        Ok(listed.last().copied())
    };
    let before = newest()?.map(|newest| newest.seq);
    let began = clock.now();
    let mut monitor = ClusterMonitor::open(configuration.clone(), None)?;
    monitor.send(cluster::Message::TakeSnapshot);
    loop {
        if let Some(newest) = newest()?.filter(|newest| Some(newest.seq) > before) {
            return Ok(SnapshotTime { bytes: newest.length, took: clock.now().since(began) });
        }
        ensure!(!shutdown.requested(), "stopped");
        ensure!(clock.now().since(began) < SNAPSHOT_TIMEOUT, "no snapshot came within a minute");
        std::thread::park_timeout(POLL_INTERVAL);
    }
}
