//! `lockstep bench followers`: what nodes that follow the exchange cost its clients, one of them frozen, beside the same cluster without
//! any; and the delay of the copy at another site.

use super::{Pairs, QUANTILES, Runs, from_seconds, micros, temporary_directory};
use crate::cluster::other_site::OtherSite;
use crate::load::{self, Pace, Plan, Report, RunLength, fix_addresses};
use anyhow::{Context, ensure};
use cluster::status::Detail;
use cluster::{Role, Status};
use exchange_config::ExchangeConfiguration as _;
use hdrhistogram::Histogram;
use launcher::{LocalCluster, LocalPlan, binaries_beside_this_one};
use node::{Configuration, NodeEntry, Shutdown};
use rustix::process::Signal;
use std::io::Write;
use std::time::Duration;
use wire::Nanos;

/// How long restarted nodes may take to receive everything.
const PATIENCE: Nanos = Nanos(60 * Nanos::SECOND.0);
/// How often the status of the relay is read.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A memory file system: on a shared disk, the other site would wait for it all the time.
const MEMORY: &str = "/dev/shm";

pub(super) fn run(runs: Runs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let Runs { pairs, seconds, rate } = runs;
    ensure!(pairs > 0 && seconds > 0 && rate > 0, "every number must be above zero");
    let directory = temporary_directory()?;
    let binaries = binaries_beside_this_one()?;
    // Every run has new sessions, which receive no reports about resting orders of earlier runs.
    let followed = LocalPlan { publishers: 2, reporters: 1, relay: true, webs: 1, ..LocalPlan::default() };
    let plan = LocalPlan { sessions: 2 * pairs, ..followed };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let elsewhere = tempfile::Builder::new().prefix("lockstep-bench-").tempdir_in(MEMORY);
    let elsewhere = elsewhere.with_context(|| format!("cannot create a directory in {MEMORY}"))?;
    let mut site = OtherSite::of(&configuration, &binaries)?.with_copy_in(elsewhere.path());
    site.start()?;
    let mut cluster = LocalCluster::start(configuration.clone(), &binaries)?;
    cluster.wait_until_ready(shutdown)?;

    let gateways = fix_addresses(&configuration);
    let followers: Vec<&NodeEntry> = configuration.nodes.iter().filter(|node| node.role.follows()).collect();
    let mut clients = plan.comp_ids().into_iter();
    let mut next = |seed: usize| -> anyhow::Result<Plan> {
        let client = clients.next().context("every run has a session")?;
        let new = Plan::new(gateways.clone(), vec![client], plan.instruments.clone());
        let amount = RunLength::Time(from_seconds(seconds));
        Ok(Plan { pace: Pace::Rate(rate), amount, seed: seed as u64, ..new })
    };
    writeln!(out, "{pairs} pairs of {seconds} s at {rate} requests a second, {} followers", followers.len())?;
    let mut delays = Histogram::<u64>::new(3)?;
    let mut figures = <[Pairs; QUANTILES.len()]>::default();
    for pair in 1..=pairs {
        ensure!(!shutdown.requested(), "stopped");
        let frozen = &followers[pair % followers.len()].name;
        cluster.signal(frozen, Signal::STOP)?;
        let followed = drive_and_record_delay(&next(pair)?, &mut cluster, &mut delays, shutdown);
        cluster.signal(frozen, Signal::CONT)?;
        let followed = followed?.latency;
        for node in &followers {
            cluster.stop_node(&node.name)?;
        }
        let alone = drive_and_record_delay(&next(pair)?, &mut cluster, &mut delays, shutdown)?.latency;
        for node in &followers {
            cluster.start_node(node)?;
        }
        cluster.wait_until_settled(PATIENCE, shutdown)?;
        for (pairs, (_, quantile)) in figures.iter_mut().zip(QUANTILES) {
            pairs.0.push([&followed, &alone].map(|one| micros(one.value_at_quantile(quantile))).into());
        }
        let (with, without) = figures[0].0.last().copied().unwrap_or_default();
        writeln!(
            out,
            "pair {pair}: p50 {with:.1} us with {frozen} frozen, {without:.1} us without followers"
        )?;
    }
    cluster.stop().context("the cluster did not shut down cleanly")?;

    writeln!(out, "\n{:<26}{:>12}{:>12}{:>12}", "medians", "followed", "alone", "ratio")?;
    for ((name, _), pairs) in QUANTILES.iter().zip(&figures) {
        let name = format!("latency {name}, us");
        writeln!(
            out,
            "{name:<26}{:>12.1}{:>12.1}{:>12.2}",
            pairs.measured(),
            pairs.baseline(),
            pairs.ratio()
        )?;
    }
    let millis = |quantile| delays.value_at_quantile(quantile) as f64 / 1e6;
    writeln!(
        out,
        "\non the other site's disk after {:.1} ms (p50), {:.1} ms (p99): {} samples under load",
        millis(0.5),
        millis(0.99),
        delays.len()
    )?;
    Ok(())
}

/// Drives load, and records the delay that the relay reports.
fn drive_and_record_delay(
    plan: &Plan,
    cluster: &mut LocalCluster,
    delays: &mut Histogram<u64>,
    shutdown: &Shutdown,
) -> anyhow::Result<Report> {
    let relay = cluster.configuration().nodes_of(Role::Relay).next().context("a relay is planned")?.id;
    let mut last = cluster.board().status(relay).map(|status| status.at);
    let report = std::thread::scope(|scope| {
        let driving = scope.spawn(|| load::run(plan, shutdown, &mut |_| {}));
        while !driving.is_finished() {
            cluster.poll()?;
            if let Some(Status { at, detail: Detail::Relay { connected: true, delay, .. }, .. }) =
                cluster.board().status(relay)
                && last != Some(*at)
            {
                last = Some(*at);
                delays.record(delay.0)?;
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
        driving.join().map_err(|_| anyhow::anyhow!("the thread that drives the load panicked"))?
    })?;
    ensure!(report.is_clean(), "the load run had errors:\n{report}");
    Ok(report)
}
