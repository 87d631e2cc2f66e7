//! `lockstep bench rate`: the highest rate at which orders are still answered in time, by a constant schedule that does not wait for
//! answers.

use super::machine::CpuTime;
use super::{Pairs, SHARED_MEMORY, drive, from_seconds, micros, temporary_directory};
use crate::goals::{Goals, Weight};
use crate::load::{Pace, Plan, RunLength, fix_addresses};
use anyhow::Context;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, binaries_beside_this_one};
use node::{Configuration, Shutdown, ThreadConfig};
use std::io::Write;
use std::path::{Path, PathBuf};

/// The goal for two cores. A missed one fails nothing.
const GOAL: u64 = 100_000;
/// The first and the highest rate of the search.
const LOWEST: u64 = 4_000;
const HIGHEST: u64 = 1_024_000;
/// The smallest difference between two rates.
const MIN_STEP: u64 = 100;
/// The most rates of a search: eight doublings, the halvings after them, and as many again after a disturbance.
const MAX_RATES: usize = 32;
/// Attempts per rate, since other load on the machine disturbs a run now and then.
const TRIES: usize = 3;
/// The share of the offered requests that must be answered.
const MIN_ANSWERED_SHARE: f64 = 0.98;

/// The options of the benchmark.
#[derive(Clone, Debug, clap::Args)]
pub struct RateArgs {
    /// The limit on p99 latency in milliseconds, measured from each request's scheduled send time.
    #[arg(long, default_value_t = 5)]
    within: u64,
    /// Seconds of each run.
    #[arg(long, default_value_t = 3)]
    seconds: u64,
    /// FIX sessions.
    #[arg(long, default_value_t = 4)]
    sessions: usize,
    /// The precision of the result, in percent.
    #[arg(long, default_value_t = 5)]
    precision: u64,
    /// Priority of the threads of the nodes (`threads.priority`) and of the load; other programs take the remaining time. 0 is the
    /// ordinary priority.
    #[arg(long, default_value_t = 0)]
    priority: u8,
    /// Which nodes share a process.
    #[arg(long, value_enum, default_value_t)]
    shape: Shape,
    /// The processes of this build pass their messages through shared memory (`network.shared_memory`).
    #[arg(long)]
    shared_memory: bool,
    /// Alternate searches with the binaries in this directory, run as one process per node.
    #[arg(long, value_name = "DIRECTORY")]
    binaries: Option<PathBuf>,
    /// With --binaries: pairs of searches; the result is the median.
    #[arg(long, default_value_t = 7, requires = "binaries")]
    pairs: usize,
}

/// The search: it doubles the rate until one is missed, then halves the interval between that and the last sustained one. At the end it
/// tries the missed rate once more, since other load may have disturbed that run, and with it all halvings since.
struct Search {
    sustained: u64,
    missed: Option<u64>,
    /// In percent of the missed rate.
    precision: u64,
    has_retried: bool,
}

impl Search {
    const fn new(precision: u64) -> Self {
        Self { sustained: 0, missed: None, precision, has_retried: false }
    }

    /// The next rate, given the result of the last one; `None` at the end.
    fn next(&mut self, rate: u64, holds: bool) -> Option<u64> {
        if holds {
            self.sustained = rate;
        } else {
            self.missed = Some(rate);
        }
        match self.missed {
            None => (self.sustained < HIGHEST).then(|| (self.sustained * 2).min(HIGHEST)),
            Some(missed) if missed - self.sustained > (missed * self.precision / 100).max(MIN_STEP) => {
                Some(self.sustained.midpoint(missed))
            }
            Some(missed) if !self.has_retried => {
                self.has_retried = true;
                self.missed = None;
                Some(missed)
            }
            Some(_) => None,
        }
    }
}

pub(super) fn run(args: &RateArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let RateArgs { within, seconds, sessions, precision, pairs, shape, .. } = *args;
    anyhow::ensure!(
        within > 0 && seconds > 0 && sessions > 0 && precision > 0 && pairs > 0,
        "every number must be above zero"
    );
    writeln!(
        out,
        "runs of {seconds} s through {sessions} sessions; p99 within {within} ms of the schedule counts as held"
    )?;
    let own = binaries_beside_this_one()?;
    let network = if args.shared_memory { SHARED_MEMORY } else { "" };
    let sustained = match &args.binaries {
        None => search(args, shape, &own, network, out, shutdown)?,
        Some(other) => {
            let mut rates = Pairs::default();
            for pair in 1..=pairs {
                let mut find = |shape: Shape, binaries: &Path, network: &str| {
                    writeln!(out, "\npair {pair}: {} of {}", shape.name(), binaries.display())?;
                    search(args, shape, binaries, network, out, shutdown).map(|rate| rate as f64)
                };
                rates.0.push((find(shape, &own, network)?, find(Shape::OneRoleAHost, other, "")?));
            }
            let (measured, baseline, ratio) = (rates.measured(), rates.baseline(), rates.ratio());
            writeln!(out, "\nmedians: {measured:.0} a second, the baseline {baseline:.0}, ratio {ratio:.2}")?;
            measured as u64
        }
    };
    let mut goals = Goals::default();
    let name = format!("sustained_requests_per_second(p99<{within}ms)");
    goals.add(Weight::Speed, &name, sustained, format!(">={GOAL}"), sustained >= GOAL);
    writeln!(out)?;
    goals.write(out)?;
    goals.check()
}

/// The highest rate that a new cluster sustains.
fn search(
    args: &RateArgs,
    shape: Shape,
    binaries: &Path,
    network: &str,
    out: &mut dyn Write,
    shutdown: &Shutdown,
) -> anyhow::Result<u64> {
    let RateArgs { within, seconds, sessions, precision, priority, .. } = *args;
    let directory = temporary_directory()?;
    // Every run has new sessions, which receive no reports about resting orders of earlier runs.
    let more = format!("[threads]\npriority = {priority}\n{network}");
    let plan = LocalPlan {
        sessions: MAX_RATES * TRIES * sessions,
        more,
        event_journals: if args.binaries.is_some() { usize::MAX } else { 2 },
        compact_events: args.binaries.is_none(),
        local_events: super::build_rules::of(binaries)?.has_local_events(),
        ..LocalPlan::of(shape)
    };
    let configuration =
        Configuration::load(&super::build_rules::write_plan(&plan, directory.path(), binaries)?)?;
    let mut cluster = LocalCluster::start(configuration.clone(), binaries)?;
    cluster.wait_until_ready(shutdown)?;
    let gateways = fix_addresses(&configuration);
    let mut clients = plan.comp_ids().into_iter();
    let mut search = Search::new(precision);
    let mut rate = LOWEST;
    for _ in 0..MAX_RATES {
        let mut holds = false;
        for seed in 1..=TRIES as u64 {
            anyhow::ensure!(!shutdown.requested(), "stopped");
            let clients: Vec<_> = clients.by_ref().take(sessions).collect();
            let new =
                Plan::new(gateways.clone(), clients, plan.instruments.clone()).with_accounts(&configuration);
            let amount = RunLength::Time(from_seconds(seconds));
            let thread = ThreadConfig { priority, ..new.thread };
            let before = CpuTime::now()?;
            let report = drive(&Plan { pace: Pace::Rate(rate), amount, seed, thread, ..new }, shutdown)?;
            let p99 = |histogram: &hdrhistogram::Histogram<u64>| micros(histogram.value_at_quantile(0.99));
            // A request that is sent late has waited as well.
            let waited = p99(&report.latency) + p99(&report.lateness);
            let reached = report.throughput();
            holds = reached >= rate as f64 * MIN_ANSWERED_SHARE && waited <= within as f64 * 1_000.0;
            let verdict = if holds { "held" } else { "not held" };
            let withheld = CpuTime::now()?.since(before).withheld_percent();
            writeln!(
                out,
                "{rate:>8} a second: {reached:>8.0} answered, p99 {waited:>9.1} us, {withheld:>4.1} % of the cores' time taken by the host: {verdict}"
            )?;
            if holds {
                break;
            }
        }
        let Some(next) = search.next(rate, holds) else { break };
        rate = next;
    }
    cluster.stop().context("the cluster did not shut down cleanly")?;
    Ok(search.sustained)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The result and the number of rates on a machine that sustains `holds`, except in the disturbed attempts.
    fn found(holds: u64, disturbed: &[usize]) -> (u64, usize) {
        let (mut search, mut rate) = (Search::new(5), LOWEST);
        for tried in 0..MAX_RATES {
            match search.next(rate, rate <= holds && !disturbed.contains(&tried)) {
                Some(next) => rate = next,
                None => return (search.sustained, tried + 1),
            }
        }
        (search.sustained, MAX_RATES)
    }

    #[test]
    fn the_highest_rate_is_found_with_the_requested_precision() {
        for holds in [0, 150, 4_000, 20_000, 99_999, 100_000, 1_000_000, HIGHEST] {
            let (rate, tried) = found(holds, &[]);
            assert!(rate <= holds && holds - rate <= (holds / 19).max(MIN_STEP), "{rate} of {holds}");
            assert!(tried <= MAX_RATES / 2, "{tried} rates");
        }
        assert_eq!(found(u64::MAX, &[]).0, HIGHEST);
    }

    #[test]
    fn a_rate_that_was_missed_because_of_a_disturbance_is_tried_again() {
        for disturbed in 0..8 {
            let (rate, _) = found(100_000, &[disturbed]);
            assert!((95_000..=100_000).contains(&rate), "{rate} where try {disturbed} was disturbed");
        }
    }
}
