//! `lockstep bench latency`: the latency of an order through FIX, and the highest throughput of a cluster, beside the baseline.

use super::machine::CpuTime;
use super::{Pairs, QUANTILES, from_seconds, micros, temporary_directory};
use crate::bench::baseline::Baseline;
use crate::goals::{Goals, Weight};
use crate::load::lean::{self, Protocol};
use crate::load::{Pace, Plan, RunLength, fix_addresses};
use anyhow::Context;
use exchange_config::ExchangeConfiguration as _;
use launcher::metrics::OrderLatency;
use launcher::{LocalCluster, LocalPlan, Shape, binaries_beside_this_one};
use node::{Configuration, Shutdown};
use std::io::Write;
use std::net::SocketAddr;

/// The goal for the median latency, as a multiple of the baseline. A missed one fails nothing.
const LATENCY_GOAL: f64 = 1.5;
/// The goal for the answers per second on two cores, likewise.
const RATE_GOAL: f64 = 100_000.0;

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct LatencyArgs {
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
}

pub(super) fn run(args: LatencyArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let LatencyArgs { pairs, seconds, rate, window, sessions } = args;
    anyhow::ensure!(pairs > 0 && seconds > 0 && rate > 0 && sessions > 0, "every number must be above zero");
    let directory = temporary_directory()?;
    // Every run has new sessions, which receive no reports about resting orders of earlier runs.
    let plan = LocalPlan { sessions: pairs * (1 + sessions), ..LocalPlan::of(Shape::ThreeHosts) };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let mut cluster = LocalCluster::start(configuration.clone(), &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(shutdown)?;
    cluster.wait_until_settled(from_seconds(60), shutdown)?;
    let this_program = std::env::current_exe().context("cannot find the path of this program")?;
    let gateways = fix_addresses(&configuration);
    let order = |at: &[SocketAddr], clients: &[String], pace: Pace| {
        let new = Plan::new(at.to_vec(), clients.to_vec(), plan.instruments.clone());
        lean::run(
            &Plan { pace, amount: RunLength::Time(from_seconds(seconds)), ..new },
            Protocol::Fix,
            shutdown,
        )
    };
    let mut clients = plan.comp_ids().into_iter();
    let mut next = |count: usize| clients.by_ref().take(count).collect::<Vec<_>>();
    let [mut p50, mut p99, mut p999, mut rates, mut work, mut withheld] = <[Pairs; 6]>::default();
    writeln!(
        out,
        "{pairs} pairs of {seconds} s; latency at {rate} orders a second through one session, rate with {sessions} sessions of {window} unanswered"
    )?;
    let mut stages = OrderLatency::default();
    for pair in 1..=pairs {
        anyhow::ensure!(!shutdown.requested(), "stopped");
        let files = temporary_directory()?;
        let (_baseline, fronts) = Baseline::order_path(&this_program, files.path())?;
        let fronts: Vec<SocketAddr> = fronts.into_iter().map(Into::into).collect();
        let (one, several) = (next(1), next(sessions));
        let bare = order(&fronts, &one, Pace::Rate(rate))?.latency;
        let before = OrderLatency::read(&configuration)?;
        let fix = order(&gateways, &one, Pace::Rate(rate))?.latency;
        stages = OrderLatency::read(&configuration)?.since(&before);
        for (pairs, (_, quantile)) in [&mut p50, &mut p99, &mut p999].into_iter().zip(QUANTILES) {
            pairs.0.push((micros(fix.value_at_quantile(quantile)), micros(bare.value_at_quantile(quantile))));
        }
        let began = CpuTime::now()?;
        let bare = order(&fronts, &several, Pace::Window(window))?.throughput();
        let between = CpuTime::now()?;
        let fix = order(&gateways, &several, Pace::Window(window))?.throughput();
        let cores = (CpuTime::now()?.since(between), between.since(began));
        rates.0.push((fix, bare));
        work.0.push((cores.0.micros_each(fix * seconds as f64), cores.1.micros_each(bare * seconds as f64)));
        withheld.0.push((cores.0.withheld_percent(), cores.1.withheld_percent()));
        let last = |pairs: &Pairs| pairs.0.last().copied().unwrap_or_default();
        let (latency, rate) = (last(&p50), last(&rates));
        writeln!(
            out,
            "pair {pair}: p50 {:.1} us (baseline {:.1}), {:.0} answers a second (baseline {:.0})",
            latency.0, latency.1, rate.0, rate.1
        )?;
    }
    cluster.stop().context("the cluster did not shut down cleanly")?;

    writeln!(out, "\n{:<28}{:>12}{:>12}{:>12}", "medians", "lockstep", "baseline", "ratio")?;
    let rows = [
        ("latency p50, us", &p50),
        ("latency p99, us", &p99),
        ("latency p99.9, us", &p999),
        ("answers a second", &rates),
        ("core time of an answer, us", &work),
    ];
    for (name, pairs) in rows {
        writeln!(
            out,
            "{name:<28}{:>12.1}{:>12.1}{:>12.2}",
            pairs.measured(),
            pairs.baseline(),
            pairs.ratio()
        )?;
    }
    let (cluster, baseline) = (withheld.measured(), withheld.baseline());
    writeln!(out, "{:<28}{cluster:>12.1}{baseline:>12.1}", "taken by the host, %")?;
    writeln!(out, "\nwhere the time goes, in the last run for latency:\n{stages}")?;
    let mut goals = Goals::default();
    let ratio = p50.ratio();
    goals.add(
        Weight::Speed,
        "latency_p50_over_floor",
        format!("{ratio:.2}"),
        format!("<={LATENCY_GOAL}"),
        ratio <= LATENCY_GOAL,
    );
    let rate = rates.measured();
    goals.add(
        Weight::Speed,
        "answers_per_second",
        format!("{rate:.0}"),
        format!(">={RATE_GOAL}"),
        rate >= RATE_GOAL,
    );
    writeln!(out)?;
    goals.write(out)?;
    goals.check()
}
