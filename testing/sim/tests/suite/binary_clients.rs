//! A client of the binary protocol beside those of FIX, under the faults of each seed.

use sim::{plans, run_plan};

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
