//! Market makers under overload, with logouts and changes of gateway.

use sim::plan::Plan;
use sim::run_plan;
use sim::trace::{Counts, OF_MAKERS};

const RUNS: u64 = 60;

#[test]
fn every_order_quote_and_transfer_has_one_outcome_which_its_client_learns() {
    let mut counts = Counts::default();
    for seed in 0..RUNS {
        let outcome = run_plan(Plan::with_makers(seed), false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        outcome.counts.into_iter().for_each(|(what, times)| *counts.entry(what).or_default() += times);
    }
    for (what, _) in OF_MAKERS {
        assert!(counts.get(what).is_some_and(|times| *times > RUNS), "{what}: {counts:?}");
    }
}
