//! Faults between three hosts, voters that are removed, and hosts that are short of processor time.

use cluster::Role;
use sim::{plans, run_plan};
use simulator::faults::{InjectedFault, PlannedFault};
use simulator::plan::Plan;
use simulator::trace::{Counts, OF_NETWORK_FAULTS};
use wire::Nanos;

/// Runs these plans, which must all pass, and adds up what has happened.
fn counts(plans: impl Iterator<Item = Plan>) -> Counts {
    let mut counts = Counts::new();
    for plan in plans {
        let outcome = run_plan(plan, false);
        assert_eq!(outcome.violation, None, "seed {}", outcome.seed);
        outcome.counts.into_iter().for_each(|(what, times)| *counts.entry(what).or_default() += times);
    }
    counts
}

#[test]
fn a_healthy_majority_serves_its_clients_and_other_gateways_report_a_problem() {
    // Seeds that once failed follow the first ones.
    let counts = counts((0..40).chain([997, 1_582]).map(plans::with_network_faults));
    OF_NETWORK_FAULTS.iter().for_each(|(what, _)| assert!(counts.contains_key(what), "never: {what}"));
}

#[test]
fn voters_leave_and_return_beside_all_other_faults() {
    assert!(counts((0..30).map(plans::with_removals))["voter removed"] >= 20);
}

#[test]
fn the_hot_engine_changes_ever_more_rarely_while_all_engines_keep_standing_still() {
    const SECONDS: u64 = 60;
    let mut plan = plans::with_network_faults(1);
    let nodes = plan.configuration.nodes.iter().enumerate();
    let engines: Vec<_> = nodes.filter(|(_, node)| node.role == Role::Engine).map(|(at, _)| at).collect();
    // Each stands still for longer than the supervisors' timeout, twice a second and a half.
    let freeze = |nth: u64| PlannedFault {
        at: Nanos::from_millis(1_000 + 250 * nth),
        lasts: Nanos::from_millis(400),
        fault: InjectedFault::Freeze(engines[nth as usize % engines.len()]),
    };
    plan.extra_faults = (0..4 * SECONDS).map(freeze).collect();
    (plan.fault_period, plan.think_time) = (Nanos((SECONDS + 2) * Nanos::SECOND.0), Nanos::from_millis(200));
    let changes = counts(std::iter::once(plan))["engine term changed"];
    assert!((3..=25).contains(&changes), "{changes} changes in {SECONDS} s");
}
