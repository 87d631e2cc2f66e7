//! Throughput and the latency of single commands, by kind of flow, with checks and without: `scripts/bench matching`. With `--instructions`
//! it counts instructions instead.

#![allow(clippy::disallowed_methods, clippy::print_stdout, clippy::print_stderr)]

#[path = "flow/all_features.rs"]
mod all_features;
#[path = "flow/customers.rs"]
mod customers;
mod flow;
#[path = "flow/instructions.rs"]
mod instructions;
#[path = "flow/lobster.rs"]
mod lobster;
#[path = "flow/scenarios.rs"]
mod scenarios;
#[path = "flow/thread.rs"]
mod thread;

use exchange_messages::command::{MassCancel, MassCancelFor, NewOrder};
use exchange_messages::terms::{Checks, MassScope};
use exchange_messages::{AccountId, ClOrdId, Command, InstrumentId};
use hdrhistogram::Histogram;
use scenarios::{FLOWS, RING, Scenario, THREAD};
use std::time::{Duration, Instant};
use wire::SessionId;
use wire::operators::OperatorAction;

/// The median time between two readings of the clock.
fn clock_ns() -> u64 {
    let mut histogram = Histogram::<u64>::new_with_bounds(1, 10_000_000, 3).expect("up to ten milliseconds");
    for _ in 0..100_000 {
        let start = Instant::now();
        let took = start.elapsed().as_nanos();
        histogram.saturating_record(u64::try_from(took).unwrap_or(u64::MAX).max(1));
    }
    histogram.value_at_quantile(0.5)
}

/// How long mass cancels take that find no order: an operator's, and those of clients with many open orders and with one.
fn tell_mass_cancels(scenario: &Scenario) {
    let mut venue = scenario.exchange(Checks::Funds).expect("every release has this flow");
    let [many, one] = [1, 2].map(SessionId);
    let cancel = |session, scope| MassCancel {
        session,
        client_seq: 2,
        scope,
        reserved: [0; 3],
        instrument: InstrumentId(0),
        account: AccountId(127),
        cl_ord_id: ClOrdId::default(),
    };
    venue.apply(Command::MassCancel(&cancel(one, MassScope::Session)));
    let last = scenario.before.iter().rev().find_map(|command| match command.command() {
        Command::NewOrder(order) if { order.session } == one => Some(*order),
        _ => None,
    });
    let cl_ord_id = ClOrdId::new(b"THE ONLY ONE").expect("short and printable");
    venue.apply(Command::NewOrder(&NewOrder { cl_ord_id, ..last.expect("everybody has ordered") }));
    let open = venue.exchange.resting_orders();
    let operators =
        |scope| MassCancelFor { scope, reserved: [0; 3], subject: 127, act: OperatorAction::default() };
    let [by_account, by_participant] = [MassScope::Account, MassScope::Participant].map(operators);
    let of_many = cancel(many, MassScope::Account);
    let of_one = cancel(one, MassScope::Account);
    println!("Mass cancels that find nothing among {open} open orders:");
    for (whose, command) in [
        ("an operator's by account", Command::MassCancelFor(&by_account)),
        ("an operator's by participant", Command::MassCancelFor(&by_participant)),
        ("one of a client with a 64th of them", Command::MassCancel(&of_many)),
        ("one of a client with a single one", Command::MassCancel(&of_one)),
    ] {
        let mut took: Vec<f64> = (0..11)
            .map(|_| {
                let start = Instant::now();
                venue.apply(command);
                start.elapsed().as_secs_f64() * 1e6
            })
            .collect();
        took.sort_by(f64::total_cmp);
        println!("  {whose}: {:.1} us", took[took.len() / 2]);
    }
}

/// Millions of commands a second; `None` if the flow does not exist with these checks.
fn rate(scenario: &Scenario, checks: Checks) -> Option<f64> {
    let took = if scenario.name == THREAD {
        let mut thread = scenario.thread(checks);
        let execute = |commands| {
            thread.fill_ring(commands);
            timed(|| thread.drain_ring())
        };
        scenario.measured.chunks(RING).map(execute).sum()
    } else {
        let mut venue = scenario.exchange(checks)?;
        timed(|| venue.apply_all(&scenario.measured))
    };
    Some(scenario.measured.len() as f64 / took.as_secs_f64() / 1e6)
}

fn timed(work: impl FnOnce()) -> Duration {
    let start = Instant::now();
    work();
    start.elapsed()
}

/// The times of commands that come alone, and the mean number of open orders.
fn latencies(scenario: &Scenario, checks: Checks) -> (Histogram<u64>, usize) {
    let mut histogram = Histogram::<u64>::new_with_bounds(1, 10_000_000_000, 3).expect("up to ten seconds");
    let mut open = 0;
    let mut record = |took: Duration, orders: usize| {
        histogram.saturating_record(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX));
        open += orders;
    };
    if scenario.name == THREAD {
        let mut thread = scenario.thread(checks);
        for command in scenario.measured.chunks(1) {
            thread.fill_ring(command);
            record(timed(|| thread.drain_ring()), thread.replica.machine().resting_orders());
        }
    } else if let Some(mut venue) = scenario.exchange(checks) {
        for command in &scenario.measured {
            record(timed(|| venue.apply(command.command())), venue.exchange.resting_orders());
        }
    }
    (histogram, open / scenario.measured.len())
}

/// The goal for the matching thread with checks, in millions of commands a second.
const RATE_GOAL: f64 = 10.0;
/// The goal for its 99.9th percentile, in nanoseconds.
const LATENCY_GOAL: u64 = 1_000;

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let has = |flag: &str| arguments.iter().any(|argument| argument == flag);
    let value =
        |flag: &str| arguments.iter().skip_while(|argument| *argument != flag).nth(1).map(String::as_str);
    if let Some(name) = value("--counted") {
        return instructions::execute(name);
    }
    if has("--instructions") {
        return instructions::print_table(value("--only"), value("--keep"));
    }
    let number = |flag: &str, or: usize| value(flag).and_then(|text| text.parse().ok()).unwrap_or(or).max(1);
    let (commands, runs) = (number("--commands", 2_000_000), number("--runs", 3));
    println!("Looking at the clock costs {} ns of every latency below.", clock_ns());
    println!(
        "{:<26} {:>11} {:>7} {:>9} {:>8} {:>8} {:>8} {:>9}",
        "flow", "open orders", "checks", "M cmd/s", "p50 ns", "p99 ns", "p99.9 ns", "max us"
    );
    for name in FLOWS.into_iter().filter(|name| value("--only").is_none_or(|only| name.contains(only))) {
        let Some(scenario) = Scenario::named(name, commands) else { continue };
        for (word, checks) in
            [("off", Checks::None), ("on", Checks::Funds)].into_iter().skip(has("--checks").into())
        {
            let Some(mut rates) = (0..runs).map(|_| rate(&scenario, checks)).collect::<Option<Vec<_>>>()
            else {
                continue;
            };
            rates.sort_by(f64::total_cmp);
            let (rate, (histogram, open)) = (rates[rates.len() / 2], latencies(&scenario, checks));
            let [p50, p99, tail] = [0.5, 0.99, 0.999].map(|quantile| histogram.value_at_quantile(quantile));
            let max = histogram.max() as f64 / 1e3;
            println!("{name:<26} {open:>11} {word:>7} {rate:>9.2} {p50:>8} {p99:>8} {tail:>8} {max:>9.1}");
            if name.starts_with("deep book") && checks == Checks::Funds {
                tell_mass_cancels(&scenario);
            }
            if name == THREAD && checks == Checks::Funds {
                let word = |reached| if reached { "reached" } else { "missed" };
                println!("GOAL {RATE_GOAL} M cmd/s with checks: {} ({rate:.2})", word(rate >= RATE_GOAL));
                println!(
                    "GOAL p99.9 under {LATENCY_GOAL} ns with checks: {} ({tail})",
                    word(tail < LATENCY_GOAL)
                );
            }
        }
    }
}
