//! `lockstep bench burst`: engines are slowed, and clients offer several times what these can execute. Measures how long refusals, cancels
//! and accepted orders take, beside a plain TCP echo at the same time.

use super::{QUANTILES, from_seconds, micros, temporary_directory};
use crate::bench::baseline::{self, Baseline};
use crate::goals::{Goals, Weight};
use crate::load::burst::{self, Burst, DutyCycle};
use anyhow::{Context, ensure};
use exchange_config::ExchangeConfiguration as _;
use hdrhistogram::Histogram;
use launcher::{LocalCluster, LocalPlan, binaries_beside_this_one};
use node::{Configuration, Shutdown};
use std::io::Write;
use std::time::Duration;

/// The goal: a rejection takes at most this much longer than the echo, at the 99th percentile. A missed one fails nothing.
const PROMPT_MICROS: f64 = 1_000.0;

/// One period of running and standing still. It is short, since engines that wake up on the cores of a gateway delay it.
const PERIOD: Duration = Duration::from_millis(4);

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct BurstArgs {
    /// Requests per second that clients offer.
    #[arg(long, default_value_t = 40_000)]
    offered: u64,
    /// The share of time during which engines may run, in thousandths.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    share: u32,
    /// Requests per second of the measured session, and of the echo.
    #[arg(long, default_value_t = 1_000)]
    rate: u64,
    /// Seconds of the burst.
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// Frames in the ring before an engine (`rings.engine`).
    #[arg(long, default_value_t = 8_192)]
    ring: usize,
    /// Sessions that send the burst.
    #[arg(long, default_value_t = 4)]
    sessions: usize,
    /// Priority of the threads of the nodes and of the measured session. The load and other programs take the remaining time. 0 is the
    /// ordinary priority.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=98))]
    priority: u8,
}

pub(super) fn run(args: BurstArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let BurstArgs { offered, share, rate, seconds, ring, sessions, priority } = args;
    ensure!(offered > 0 && rate > 0 && seconds > 0 && sessions > 0, "every number must be above zero");
    let directory = temporary_directory()?;
    let more = format!("{}\n[threads]\npriority = {priority}\n", burst::settings(ring));
    let plan = LocalPlan { sessions: sessions + 1, more, ..LocalPlan::default() };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let mut cluster = LocalCluster::start(configuration, &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(shutdown)?;
    let echo_process =
        Baseline::echo(&std::env::current_exe().context("cannot find the path of this program")?, priority)?;
    writeln!(
        out,
        "{offered} requests a second for {seconds} s, engines run {}.{} % of the time, {ring} frames fit in their queue",
        share / 10,
        share % 10
    )?;
    let duration = from_seconds(seconds);
    let burst = Burst {
        rate: offered,
        measured_rate: rate,
        duration,
        priority,
        engines: DutyCycle::new(share, PERIOD),
    };
    let (report, echo) = std::thread::scope(|scope| {
        let echo = scope.spawn(|| {
            baseline::thread_with_priority(priority).apply();
            echo_process.latency(rate, duration)
        });
        let report = burst.run(&mut cluster, &plan.comp_ids(), &plan.instruments, directory.path(), shutdown);
        (report, echo.join().map_err(|_| anyhow::anyhow!("the thread that times the echo panicked")))
    });
    let (report, echo) = (report?, echo??);
    cluster.stop().context("the cluster did not shut down cleanly")?;
    let answer_times = &report.answer_times;
    ensure!(!answer_times.refused.is_empty(), "nothing was rejected: offer more, or give engines less time");

    writeln!(
        out,
        "{:.0} requests a second were executed; {} new orders were rejected at the gateway; the sequencer had to wait {} times\n",
        report.executed_per_second(),
        report.refused_by_gateways,
        report.sequencer_waits
    )?;
    writeln!(
        out,
        "{:<26}{:>12}{:>12}{:>12}{:>12}{:>12}",
        "microseconds", "number", "p50", "p99", "p99.9", "max"
    )?;
    let rows = [
        ("TCP echo", &echo),
        ("new orders rejected", &answer_times.refused),
        ("new orders accepted", &answer_times.accepted),
        ("cancels", &answer_times.cancels),
    ];
    for (name, histogram) in rows {
        write!(out, "{name:<26}{:>12}", histogram.len())?;
        for (_, quantile) in QUANTILES {
            write!(out, "{:>12.1}", micros(histogram.value_at_quantile(quantile)))?;
        }
        writeln!(out, "{:>12.1}", micros(histogram.max()))?;
    }
    let p99 = |histogram: &Histogram<u64>| micros(histogram.value_at_quantile(0.99));
    let more = p99(&answer_times.refused) - p99(&echo);
    let mut goals = Goals::default();
    let prompt = more < PROMPT_MICROS;
    goals.add(
        Weight::Speed,
        "refusal_p99_beyond_echo_us",
        format!("{more:.0}"),
        format!("<{PROMPT_MICROS}"),
        prompt,
    );
    let passed = answer_times.cancels_refused == 0;
    goals.add(Weight::Safety, "cancels_refused", answer_times.cancels_refused, 0, passed);
    goals.add(Weight::Speed, "sequencer_waits", report.sequencer_waits, 0, report.sequencer_waits == 0);
    writeln!(out)?;
    goals.write(out)?;
    goals.check()
}
