//! `lockstep bench sessions`: as many clients on one gateway as the machine has descriptors for. Measures the time to log on, the memory
//! of each, and the latency of one that trades.

use super::machine::resident_bytes;
use super::{Pairs, QUANTILES, drive, from_seconds, micros, temporary_directory};
use crate::bench::baseline;
use crate::clients::idle::{self, IdleClients, IdleStatus};
use crate::load::{Pace, Plan, RunLength};
use anyhow::{Context, ensure};
use cluster::Role;
use cluster::status::Detail;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, binaries_beside_this_one};
use node::{Configuration, Shutdown};
use std::io::Write;
use std::net::SocketAddr;
use wire::Nanos;

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct SessionsArgs {
    /// Concurrent sessions on the gateway, including the one that trades. Reduced if the machine cannot
    /// support this many.
    #[arg(long, default_value_t = 20_000, value_parser = clap::value_parser!(u32).range(2..=100_000))]
    sessions: u32,
    /// Seconds between heartbeats.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=300))]
    heartbeat: u64,
    /// Runs of the trading session, both before and after the others log on; the result is the median.
    #[arg(long, default_value_t = 5)]
    runs: usize,
    /// Seconds of each run.
    #[arg(long, default_value_t = 2)]
    seconds: u64,
    /// Requests per second.
    #[arg(long, default_value_t = 1_000)]
    rate: u64,
    /// Priority of the threads of the nodes and of the session that trades. Idle clients and other programs take the remaining time. 0 is
    /// the ordinary priority.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u8).range(0..=98))]
    priority: u8,
}

/// How long all clients may take to log on, and to send a heartbeat after it is due.
const PATIENCE: Nanos = Nanos(120 * Nanos::SECOND.0);

pub(super) fn run(args: SessionsArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let SessionsArgs { sessions, heartbeat, runs, seconds, rate, priority } = args;
    ensure!(runs > 0 && seconds > 0 && rate > 0, "every number must be above zero");
    let room = idle::max_sessions(sessions);
    if room < sessions {
        writeln!(out, "{}", idle::limit_warning(sessions, room))?;
    }
    let idle = room.checked_sub(1).filter(|idle| *idle > 0).context("there is no room for two sessions")?;
    let directory = temporary_directory()?;
    let more = format!("[threads]\npriority = {priority}\n{}", idle::settings(idle));
    // Every run has new sessions, which receive no reports about resting orders of earlier runs.
    let plan = LocalPlan { sessions: 2 * runs, more, ..LocalPlan::default() };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let node = configuration.nodes_of(Role::Gateway).next().context("there is a gateway")?.clone();
    let gateway = node.fix.context("a gateway has a FIX address")?;
    let mut cluster = LocalCluster::start(configuration, &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(shutdown)?;

    let mut clients = plan.comp_ids().into_iter();
    let mut measure = |seed: usize| {
        let client = clients.next().context("every run has a session")?;
        let new = Plan::new(vec![SocketAddr::V4(gateway)], vec![client], plan.instruments.clone());
        let amount = RunLength::Time(from_seconds(seconds));
        let thread = baseline::thread_with_priority(priority);
        drive(&Plan { thread, amount, pace: Pace::Rate(rate), seed: seed as u64, ..new }, shutdown)
    };
    let memory = |cluster: &LocalCluster| {
        let process = cluster.processes_of(Role::Gateway).first().copied().context("the gateway runs")?;
        resident_bytes(process)
    };
    let alone = (0..runs).map(&mut measure).collect::<anyhow::Result<Vec<_>>>()?;
    let before = memory(&cluster)?;
    let this_program = std::env::current_exe().context("cannot find the path of this program")?;
    let mut idle_clients = IdleClients::start(&this_program, gateway, idle, heartbeat)?;
    let took = idle_clients.wait_until_all(|IdleStatus { logged_on, .. }| *logged_on, PATIENCE, shutdown)?;
    writeln!(
        out,
        "{idle} sessions logged on in {:.1} s: {:.0} a second",
        took.0 as f64 / 1e9,
        f64::from(idle) * 1e9 / took.0 as f64
    )?;
    let beside = (0..runs).map(&mut measure).collect::<anyhow::Result<Vec<_>>>()?;
    let round = Nanos(PATIENCE.0 + heartbeat.saturating_mul(Nanos::SECOND.0));
    idle_clients.wait_until_all(|IdleStatus { heartbeats, .. }| *heartbeats, round, shutdown)?;
    let after = memory(&cluster)?;
    cluster.poll()?;
    let status = cluster.board().status(node.id).map(|status| status.detail.clone());
    let Some(Detail::Gateway { sessions: there, .. }) = status else {
        anyhow::bail!("the gateway sends no status")
    };
    writeln!(
        out,
        "after a heartbeat of each client the gateway has {there} sessions; lost: {}",
        idle_clients.status().lost
    )?;
    let (mib, each) = (|bytes| bytes as f64 / f64::from(1 << 20), |bytes| bytes as f64 / f64::from(idle));
    writeln!(
        out,
        "its process has {:.1} MiB, {:.1} before they logged on: {:.0} bytes more for each, {:.0} each in total (without the kernel's socket buffers)",
        mib(after),
        mib(before),
        each(after.saturating_sub(before)),
        each(after)
    )?;
    drop(idle_clients);
    cluster.stop().context("the cluster did not shut down cleanly")?;

    writeln!(out, "\n{:<26}{:>12}{:>12}{:>12}", "medians, us", "beside them", "alone", "ratio")?;
    for (name, quantile) in QUANTILES {
        let of = |report: &crate::load::Report| micros(report.latency.value_at_quantile(quantile));
        let pairs = Pairs(beside.iter().map(of).zip(alone.iter().map(of)).collect());
        writeln!(
            out,
            "{name:<26}{:>12.1}{:>12.1}{:>12.2}",
            pairs.measured(),
            pairs.baseline(),
            pairs.ratio()
        )?;
    }
    Ok(())
}
