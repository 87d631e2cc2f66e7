//! Engines that diverge, hot and warm, while clients trade. The cluster finds out which engine is wrong and
//! replaces it, and it comes back equal. Every guarantee holds, but for the events that a hot engine has
//! published by then.
//!
//! `RUSTFLAGS="--cfg lockstep_planted" CARGO_TARGET_DIR=target/planted cargo test -p sim --test suite divergence::`

use sim::{plans, run_plan};
use simulator::faults::{InjectedFault, PlannedFault};
use simulator::plan::Plan;
use simulator::trace::Counts;
use wire::Nanos;

/// Runs of each test.
const RUNS: u64 = 30;

fn planned(at: Nanos, fault: InjectedFault) -> PlannedFault {
    PlannedFault { at, lasts: Nanos::from_millis(30), fault }
}

/// Runs these plans, and adds up what has happened.
fn campaign(plans: impl Iterator<Item = Plan>) -> Counts {
    let mut counts = Counts::new();
    for plan in plans {
        let seed = plan.seed;
        let outcome = run_plan(plan, false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        assert!(outcome.requests >= 1_000, "there is load");
        for (what, times) in outcome.counts {
            *counts.entry(what).or_default() += times;
        }
    }
    counts
}

/// A run in which engines diverge twice, one after the other, while other nodes come and go. Engines do not
/// crash: the state of an engine that is alone cannot be checked by another one.
fn with_a_correct_engine(seed: u64, hot: [bool; 2]) -> Plan {
    let mut plan = Plan { fault_count: 0, ..plans::of(seed) };
    plan.fault_period = Nanos(2 * Nanos::SECOND.0);
    plan.think_time = Nanos(plan.fault_period.0 / u64::from(plan.requests));
    plan.configuration.snapshot.commands = 60;
    let times = [400, 1_200].map(Nanos::from_millis);
    plan.extra_faults = times
        .into_iter()
        .zip(hot)
        .map(|(at, hot)| planned(at, InjectedFault::DivergeEngine { hot }))
        .collect();
    match seed % 4 {
        0 => plan.extra_faults.push(planned(Nanos::from_millis(430), InjectedFault::CrashLeader)),
        1 => plan.extra_faults.push(planned(Nanos::from_millis(420), InjectedFault::DeposeRaftLeader)),
        2 => plan.extra_faults.push(planned(Nanos::from_millis(1_210), InjectedFault::LossBurst(200))),
        _ => {}
    }
    plan
}

#[test]
fn a_warm_engine_that_diverges_is_found_and_restored() {
    let counts = campaign((0..RUNS).map(|seed| with_a_correct_engine(seed, [false; 2])));
    let count = |what| counts.get(what).copied().unwrap_or(0);
    println!("{counts:#?}");
    assert!(count("engine made to diverge") >= 2 * RUNS - 4, "{counts:?}");
    assert_eq!(count("engine found wrong"), count("engine made to diverge"));
    assert_eq!(count("dispute settled"), count("dispute opened"));
    assert!(count("log executed anew") >= 2 * count("dispute opened"), "both engines have replayed it");
    assert!(
        count("dispute replay begun with a snapshot") > RUNS && count("snapshot written") > RUNS,
        "{counts:?}"
    );
}

#[test]
fn a_hot_engine_that_diverges_is_found_and_replaced() {
    let counts = campaign((100..100 + RUNS).map(|seed| with_a_correct_engine(seed, [true; 2])));
    let count = |what| counts.get(what).copied().unwrap_or(0);
    println!("{counts:#?}");
    assert!(count("engine made to diverge") >= 2 * RUNS - 4, "{counts:?}");
    assert!(count("engine found wrong") > RUNS, "{counts:?}");
    assert!(count("hot engine replaced since it was wrong") > RUNS, "{counts:?}");
}

#[test]
fn diverging_engines_are_found_among_all_other_faults() {
    let counts = campaign((200..200 + RUNS).map(|seed| {
        let mut plan = plans::of(seed);
        // An engine may be alone here, and its wrong snapshots would be trusted.
        plan.configuration.snapshot.commands = 0;
        let at = Nanos(plan.fault_period.0 / 3 + 1);
        plan.extra_faults = vec![planned(at, InjectedFault::DivergeEngine { hot: seed.is_multiple_of(2) })];
        plan
    }));
    let count = |what| counts.get(what).copied().unwrap_or(0);
    println!("{counts:#?}");
    assert!(
        count("engine made to diverge") > RUNS / 2 && count("engine found wrong") > RUNS / 4,
        "{counts:?}"
    );
}
