//! `lockstep bench commit`: what the wait for the commit costs an order, beside the same processes without the wait.
//!
//! The cluster has two gateways: one releases a report when its order is committed, the other at once. Sequencer, engines and
//! loggers are the same processes. The runs through the two gateways alternate.

use super::{Pairs, QUANTILES, from_seconds, micros, temporary_directory};
use crate::load::{self, Pace, Plan, RunLength};
use anyhow::Context;
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use hdrhistogram::Histogram;
use launcher::{LocalCluster, LocalPlan, binaries_beside_this_one};
use node::{Configuration, Shutdown};
use std::io::Write;
use std::net::SocketAddr;

/// Disables a gateway's wait for the commit.
const NO_GATE: (&str, &str) = ("LOCKSTEP_UNSAFE_NO_COMMIT_GATE", "1");
/// The gateway that does not wait.
const UNGATED: &str = "gateway-2";

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct CommitArgs {
    /// Pairs of runs for each durability; the result is the median.
    #[arg(long, default_value_t = 7)]
    pairs: usize,
    /// Seconds of each run.
    #[arg(long, default_value_t = 2)]
    seconds: u64,
    /// Orders per second.
    #[arg(long, default_value_t = 1_000)]
    rate: u64,
}

pub(super) fn run(args: CommitArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let CommitArgs { pairs, seconds, rate } = args;
    anyhow::ensure!(pairs > 0 && seconds > 0 && rate > 0, "every number must be above zero");
    writeln!(
        out,
        "{pairs} pairs of {seconds} s for each durability; {rate} orders a second through one session, with the wait for the \
         commit and without it"
    )?;
    let mut rows = Vec::new();
    for durability in ["written", "synced"] {
        let figures = measure(args, durability, out, shutdown).with_context(|| durability.to_owned())?;
        rows.extend(QUANTILES.iter().zip(figures).map(|((name, _), pairs)| (durability, name, pairs)));
    }
    writeln!(out, "\n{:<26}{:>12}{:>12}{:>12}", "medians", "committed", "at once", "ratio")?;
    for (durability, name, pairs) in rows {
        let name = format!("{durability} {name}, us");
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

/// The latency with and without the wait, for each quantile.
fn measure(
    CommitArgs { pairs, seconds, rate }: CommitArgs,
    durability: &str,
    out: &mut dyn Write,
    shutdown: &Shutdown,
) -> anyhow::Result<[Pairs; QUANTILES.len()]> {
    let directory = temporary_directory()?;
    let more = format!("[log]\ndurability = \"{durability}\"");
    // Every run has new sessions, which receive no reports about resting orders of earlier runs.
    let plan = LocalPlan { gateways: 2, sessions: 2 * pairs, more, ..LocalPlan::default() };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let environment = |node: &str| if node == UNGATED { vec![NO_GATE] } else { Vec::new() };
    let mut cluster =
        LocalCluster::start_with(configuration.clone(), &binaries_beside_this_one()?, environment)?;
    cluster.wait_until_ready(shutdown)?;
    let fix = |node: &str| -> anyhow::Result<SocketAddr> {
        let mut gateways = configuration.nodes_of(Role::Gateway).filter(|gateway| gateway.name == node);
        gateways.next().and_then(|gateway| gateway.fix).map(SocketAddr::V4).context("a gateway is missing")
    };
    let (gated, ungated) = (fix("gateway-1")?, fix(UNGATED)?);
    let mut clients = plan.comp_ids().into_iter();
    let mut drive = |gateway: SocketAddr, seed: usize| -> anyhow::Result<Histogram<u64>> {
        let client = clients.next().context("there are sessions for all runs")?;
        let new = Plan::new(vec![gateway], vec![client], plan.instruments.clone());
        let amount = RunLength::Time(from_seconds(seconds));
        let plan = Plan { pace: Pace::Rate(rate), amount, seed: seed as u64, ..new };
        let report = load::run(&plan, shutdown, &mut |_| {})?;
        anyhow::ensure!(report.is_clean(), "the load run had errors:\n{report}");
        Ok(report.latency)
    };
    let mut figures = <[Pairs; QUANTILES.len()]>::default();
    for pair in 1..=pairs {
        anyhow::ensure!(!shutdown.requested(), "stopped");
        // The order alternates, since the first run of a pair may have an advantage.
        let (with, without) = if pair % 2 == 0 {
            let without = drive(ungated, pair)?;
            (drive(gated, pair)?, without)
        } else {
            (drive(gated, pair)?, drive(ungated, pair)?)
        };
        for (figure, (_, quantile)) in figures.iter_mut().zip(QUANTILES) {
            let of = |histogram: &Histogram<u64>| micros(histogram.value_at_quantile(quantile));
            figure.0.push((of(&with), of(&without)));
        }
        let last = figures[0].0.last().copied().unwrap_or_default();
        writeln!(out, "{durability}, pair {pair}: p50 {:.1} us (at once {:.1})", last.0, last.1)?;
    }
    cluster.stop().context("the cluster did not shut down cleanly")?;
    Ok(figures)
}
