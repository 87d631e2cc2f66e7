//! An operator's recovery, after which the abandoned host returns.

use sim::{plans, run_plan};
use simulator::plan::{Lookups, Plan};
use simulator::trace::OF_RECOVERIES;
use std::collections::BTreeSet;

#[test]
fn nothing_that_the_survivors_acknowledge_after_a_recovery_is_lost() {
    let mut happened = BTreeSet::new();
    // In seeds 136 and 462, a gateway fetches reports just as the abandoned logger becomes reachable. In 943, the hot engine
    // restarts while the supervisors are down, so nobody sends the events that a journal lacks. In 889 and 929, the new
    // leader asks an abandoned gateway for commands that only the abandoned history has committed.
    for seed in (0..30).chain([136, 462, 889, 929, 943]) {
        let outcome = run_plan(plans::with_recovery(seed), false);
        assert_eq!(outcome.violation, None, "seed {seed}");
        happened.extend(outcome.counts.into_keys());
    }
    OF_RECOVERIES.iter().for_each(|(what, _)| assert!(happened.contains(what), "never: {what}"));
}

#[test]
fn followers_that_trust_any_logger_call_a_wrong_position_current() {
    let mut missed = BTreeSet::from(["abandoned follower", "outdated follower"]);
    for seed in 0..60 {
        let plan = Plan { followers_ask_loggers: false, ..plans::with_recovery(seed) };
        run_plan(plan, false).violation.inspect(|violation| _ = missed.remove(violation.check));
        if missed.is_empty() {
            return;
        }
    }
    panic!("no check has found: {missed:?}");
}

#[test]
fn an_accepted_loss_keeps_the_cluster_closed_through_failovers_until_the_operator_opens_it() {
    let (mut opened, mut failovers) = (0, 0);
    for seed in 30..50 {
        let outcome = run_plan(plans::with_recovery(seed), false);
        // The history's checker rejects a trade, a payment or a later timestamp in a closed cluster.
        assert_eq!(outcome.violation, None, "seed {seed}");
        let count = |what| outcome.counts.get(what).copied().unwrap_or(0);
        opened += count("cluster opened");
        failovers += count("epoch begun in a closed cluster");
    }
    assert!(opened > 0 && failovers > 0, "opened {opened} times, after {failovers} failovers");
}

#[test]
fn a_command_that_was_composed_from_any_logger_acts_only_on_the_object_that_it_names() {
    let misses = |seed| {
        let violation = run_plan(plans::with_lookups(seed, Lookups::ById), false).violation;
        violation.is_some_and(|violation| violation.check == "named object")
    };
    let seeds: Vec<_> = (0..60).filter(|seed| misses(*seed)).take(3).collect();
    assert_eq!(seeds.len(), 3, "commands without names must hit other objects");
    for seed in seeds {
        let outcome = run_plan(plans::with_lookups(seed, Lookups::Named), false);
        assert_eq!(outcome.violation, None, "seed {seed}");
        assert!(outcome.counts.contains_key("looked-up contract changed"), "seed {seed}");
    }
}
