//! More load than the log can take, and hosts that get too little CPU time.

use sim::{ExchangeRun as _, Simulation, plans, run_plan};
use simulator::faults::{InjectedFault, PlannedFault};
use simulator::trace::OF_OVERLOADS;
use wire::Nanos;

const RUNS: u64 = 4;

#[test]
fn a_polite_member_and_the_operator_are_served_beside_a_greedy_member() {
    for seed in 0..RUNS {
        let outcome = run_plan(plans::with_greedy_member(seed), false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        for (what, _) in OF_OVERLOADS {
            assert!(outcome.counts.contains_key(what), "seed {seed} lacks {what}: {:?}", outcome.counts);
        }
    }
}

/// Whether the leader is replaced if it is frozen for nine tenths of each `period`, with a failover timeout of 250 ms.
fn is_starved_leader_replaced(seed: u64, period: Nanos) -> bool {
    const BEGINS: Nanos = Nanos(3 * Nanos::SECOND.0);
    const LASTS: Nanos = Nanos(6 * Nanos::SECOND.0);
    let plan = |starved: Option<usize>| {
        // This plan has no faults of its own choice.
        let mut plan = plans::with_network_faults(seed);
        plan.configuration.processes.clear();
        (plan.quality.loss, plan.quality.late, plan.quality.refuse) = (0, 0, 0);
        let freezes = |at| {
            (0..LASTS.0 / period.0).map(move |nth| PlannedFault {
                at: Nanos(BEGINS.0 + nth * period.0),
                lasts: Nanos(period.0 / 10 * 9),
                fault: InjectedFault::Freeze(at),
            })
        };
        plan.extra_faults = starved.into_iter().flat_map(freezes).collect();
        plan
    };
    let leader_at = |plan, time| {
        let mut simulation = Simulation::new(plan);
        simulation.run_until(time).unwrap();
        simulation.decisions().unwrap().highest_grant().unwrap().sequencer
    };
    let first = leader_at(plan(None), BEGINS);
    let host = plan(None).configuration.nodes.iter().position(|node| node.id == first);
    leader_at(plan(host), BEGINS.saturating_add(LASTS)) != first
}

#[test]
fn a_starved_leader_is_replaced_only_if_its_pauses_are_long() {
    assert!(!is_starved_leader_replaced(0, Nanos::from_millis(50)));
    assert!(is_starved_leader_replaced(0, Nanos::from_millis(200)));
}
