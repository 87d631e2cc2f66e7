//! An operator's recovery, after which the abandoned host returns.

use sim::plan::Plan;
use sim::run_plan;
use sim::trace::OF_RECOVERIES;
use std::collections::BTreeSet;

#[test]
fn nothing_that_the_survivors_acknowledge_after_a_recovery_is_lost() {
    let mut happened = BTreeSet::new();
    // In the last two, a gateway fetches reports just as the abandoned logger becomes reachable.
    for seed in (0..30).chain([136, 462]) {
        let outcome = run_plan(Plan::with_recovery(seed), false);
        assert_eq!(outcome.violation, None, "seed {seed}");
        happened.extend(outcome.counts.into_keys());
    }
    OF_RECOVERIES.iter().for_each(|(what, _)| assert!(happened.contains(what), "never: {what}"));
}
