//! A client of the binary protocol beside those of FIX, under the faults of each seed.

use node::configuration::UncommittedLimit;
use sim::{plans, run_plan};
use simulator::plan::Plan;
use wire::Nanos;

const RUNS: u64 = 30;

#[test]
fn every_request_of_a_binary_client_has_one_answer_and_is_executed_once() {
    let (mut reconnects, mut acted, mut compact) = (0, 0, 0);
    for seed in 0..RUNS {
        let outcome = run_plan(plans::with_binary_client(seed), false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        reconnects +=
            outcome.counts.get("binary client reconnected with unanswered requests").copied().unwrap_or(0);
        acted +=
            outcome.counts.get("binary client had an order of an API key accepted").copied().unwrap_or(0);
        compact +=
            outcome.counts.get("binary client had a result from a compact event").copied().unwrap_or(0);
    }
    assert!(compact > 10 * RUNS, "only {compact} results from compact events");
    assert!(reconnects > 2 * RUNS, "only {reconnects} reconnects");
    assert!(acted > RUNS, "only {acted} orders of API keys");
}

/// Each request has at most ten batches, so only their bytes can fill a gateway's window of 64 commands.
#[test]
fn long_batches_fill_the_rings_by_their_bytes_and_none_is_lost() {
    let mut rejected = 0;
    for seed in 0..RUNS / 3 {
        let mut plan = Plan { has_long_batches: true, requests: 40, ..plans::with_binary_client(seed) };
        plan.think_time = Nanos(plan.fault_period.0 / 40);
        plan.configuration.network.max_datagram = 1_472;
        let rings = &mut plan.configuration.rings;
        (rings.sequenced, rings.engine, rings.reorder, rings.commands) = (128, 128, 128, 64);
        rings.uncommitted = UncommittedLimit::fixed(56);
        let outcome = run_plan(plan, false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        rejected +=
            u64::from(outcome.counts.contains_key("binary client had a request rejected by its gateway"));
    }
    assert!(rejected > RUNS / 6, "only {rejected} runs with a full window");
}
