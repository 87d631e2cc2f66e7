//! A cluster whose rules are below the floor.

use sim::{plans, run_plan};

#[test]
fn old_rules_keep_clients_and_the_calendar_waiting_through_failovers_until_the_activation() {
    let mut failovers = 0;
    for seed in 0..12 {
        let outcome = run_plan(plans::with_old_rules(seed), false);
        // The history's checker rejects a logon, a definition, a step or a later timestamp below the floor. A run ends
        // only when every client has had its requests answered.
        assert_eq!(outcome.violation, None, "seed {seed}");
        let count = |what| outcome.counts.get(what).copied().unwrap_or(0);
        assert!(count("step of the calendar") > 0, "seed {seed}: the opening that fell due is lost");
        failovers += count("epoch begun below the floor");
    }
    assert!(failovers > 0);
}
