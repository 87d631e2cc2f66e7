//! Commands with more events than an engine's ring holds. No node of the simulator computes events again, so they must all come
//! from the engines.

use sim::{plans, run_plan};

const RUNS: u64 = 30;
const RING: usize = 4;

#[test]
fn events_beyond_the_ring_reach_gateways_and_journals_under_faults() {
    let mut with_large_command = 0;
    for seed in 0..RUNS {
        let mut plan = plans::with_makers(seed);
        plan.configuration.rings.events = RING;
        let outcome = run_plan(plan, false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        with_large_command += u64::from(outcome.longest_command > RING);
    }
    assert!(with_large_command >= RUNS / 2, "{with_large_command}");
}
