//! `lockstep bench gateway`: what the gateway's process adds to its sockets: orders that it refuses by itself, beside a plain TCP echo.
//!
//! The orders name an instrument that is not listed. So the gateway reads, checks and refuses each, and forwards none to the cluster.

use super::{Pairs, QUANTILES, drive, from_seconds, micros, temporary_directory};
use crate::bench::baseline::{self, Baseline};
use crate::load::{FlowShape, Instrument, Pace, Plan, RunLength, fix_addresses};
use anyhow::{Context, ensure};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, binaries_beside_this_one};
use node::{Configuration, Shutdown};
use std::io::Write;

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct GatewayArgs {
    /// Pairs of runs; the result is the median.
    #[arg(long, default_value_t = 9)]
    pairs: usize,
    /// Seconds of each run.
    #[arg(long, default_value_t = 2)]
    seconds: u64,
    /// Orders per second.
    #[arg(long, default_value_t = 1_000)]
    rate: u64,
    /// Priority of the threads of nodes, echo and client; other programs take the remaining time. 0 is the ordinary priority.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u8).range(0..=98))]
    priority: u8,
}

pub(super) fn run(args: GatewayArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let GatewayArgs { pairs, seconds, rate, priority } = args;
    ensure!(pairs > 0 && seconds > 0 && rate > 0, "every number must be above zero");
    let directory = temporary_directory()?;
    let more = format!("[threads]\npriority = {priority}\n");
    let plan = LocalPlan { sessions: 1, more, ..LocalPlan::default() };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let gateways = fix_addresses(&configuration);
    let mut cluster = LocalCluster::start(configuration, &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(shutdown)?;
    let this_program = std::env::current_exe().context("cannot find the path of this program")?;
    let echo = Baseline::echo(&this_program, priority)?;

    let unlisted = Instrument { symbol: "UNLISTED".to_owned(), ..plan.instruments[0].clone() };
    let duration = from_seconds(seconds);
    let new = Plan::new(gateways, plan.comp_ids(), vec![unlisted]);
    let load = Plan {
        thread: baseline::thread_with_priority(priority),
        pace: Pace::Rate(rate),
        amount: RunLength::Time(duration),
        shape: FlowShape::Resting,
        ..new
    };
    writeln!(
        out,
        "{pairs} pairs of {seconds} s, {rate} orders a second through one session; each is rejected by the gateway itself"
    )?;
    let mut figures = <[Pairs; QUANTILES.len()]>::default();
    for pair in 1..=pairs {
        ensure!(!shutdown.requested(), "stopped");
        let report = drive(&load, shutdown)?;
        let (sent, refused) = (report.sent.total(), report.rejected);
        ensure!(sent == refused, "{refused} of {sent} orders were rejected:\n{report}");
        let bare = std::thread::scope(|scope| {
            let timed = scope.spawn(|| {
                baseline::thread_with_priority(priority).apply();
                echo.latency(rate, duration)
            });
            timed.join().map_err(|_| anyhow::anyhow!("the thread that times the echo panicked"))
        })??;
        for (figure, (_, quantile)) in figures.iter_mut().zip(QUANTILES) {
            let both =
                [&report.latency, &bare].map(|histogram| micros(histogram.value_at_quantile(quantile)));
            figure.0.push(both.into());
        }
        let last = figures[0].0.last().copied().unwrap_or_default();
        writeln!(out, "pair {pair}: p50 {:.1} us (echo {:.1})", last.0, last.1)?;
    }
    drop(echo);
    cluster.stop().context("the cluster did not shut down cleanly")?;
    writeln!(out, "\n{:<26}{:>12}{:>12}{:>12}", "medians", "gateway", "TCP echo", "ratio")?;
    for ((name, _), pairs) in QUANTILES.iter().zip(&figures) {
        let name = format!("{name}, us");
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
