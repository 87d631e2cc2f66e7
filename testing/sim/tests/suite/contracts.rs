//! The operator lists, ends and settles contracts, and the clients trade them, under the faults of each seed.

use sim::{plans, run_plan};
use simulator::trace::{Counts, OF_CONTRACTS};

const RUNS: u64 = 8;

#[test]
fn every_contract_is_settled_and_each_client_learns_its_payments() {
    let mut counts = Counts::default();
    for seed in 0..RUNS {
        let outcome = run_plan(plans::with_contracts(seed), false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        outcome.counts.into_iter().for_each(|(what, times)| *counts.entry(what).or_default() += times);
    }
    for (what, _) in OF_CONTRACTS {
        assert!(counts.contains_key(what), "{what}: {counts:?}");
    }
}
