//! Changes of leader on three hosts: reserved epochs, and the tail of the log.

use cluster::Role;
use sim::{ExchangeRun as _, Simulation, plans, run_plan};
use simulator::faults::{InjectedFault, PlannedFault};
use simulator::plan::Plan;
use simulator::trace::Counts;
use wire::Nanos;

const RUNS: u64 = 4;
const BEGINS: Nanos = Nanos(3 * Nanos::SECOND.0);
const LASTS: Nanos = Nanos(2 * Nanos::SECOND.0);

/// A plan with a reliable network and only these faults, each with its delay after `BEGINS`.
fn plan(seed: u64, faults: &[(Nanos, InjectedFault)]) -> Plan {
    let mut plan = plans::with_network_faults(seed);
    plan.configuration.processes.clear();
    (plan.quality.loss, plan.quality.late, plan.quality.refuse) = (0, 0, 0);
    let planned = |&(delay, fault)| PlannedFault { at: BEGINS.saturating_add(delay), lasts: LASTS, fault };
    plan.extra_faults = faults.iter().map(planned).collect();
    plan
}

/// Runs a plan to its end with all checks.
fn run(plan: Plan) -> Counts {
    let seed = plan.seed;
    let outcome = run_plan(plan, false);
    assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
    outcome.counts
}

#[test]
fn a_killed_leader_costs_one_epoch_and_no_frame() {
    for seed in 0..RUNS {
        let counts = run(plan(seed, &[(Nanos(0), InjectedFault::KillLeader)]));
        assert_eq!((counts["reserved epoch started"], counts["epoch granted"]), (1, 2), "seed {seed}");
        assert!(!counts.contains_key("epoch change that voided a tail"), "seed {seed}");
    }
}

#[test]
fn a_reserved_epoch_commits_while_the_supervisors_have_no_majority() {
    let faults = [(Nanos(0), InjectedFault::CrashSupervisors(2)), (Nanos::MILLI, InjectedFault::KillLeader)];
    for seed in 0..RUNS {
        let mut simulation = Simulation::new(plan(seed, &faults));
        simulation.run_until(BEGINS.saturating_add(Nanos::SECOND)).unwrap();
        let control = simulation.decisions().unwrap();
        let (granted, reserved) = (control.epoch(), control.reservation().unwrap().epoch);
        assert!(granted < reserved, "seed {seed}");
        assert_eq!(simulation.last_committed().epoch, reserved, "seed {seed}");
        run(plan(seed, &faults));
    }
}

#[test]
fn a_holder_that_was_wrong_about_the_exit_is_granted_its_epoch() {
    for seed in 0..RUNS {
        let nodes = plan(seed, &[]).configuration.nodes;
        let sequencers = (0..nodes.len()).filter(|at| nodes[*at].role == Role::Sequencer).map(|at| 1 << at);
        let counts = run(plan(seed, &[(Nanos(0), InjectedFault::FalseExit(sequencers.sum()))]));
        assert_eq!((counts["reserved epoch started"], counts["epoch granted"]), (1, 2), "seed {seed}");
    }
}

#[test]
fn the_holder_may_die_at_any_step_of_its_failover() {
    for step in 0..12 {
        let delay = Nanos::from_micros(50 * step * step);
        run(plan(step, &[(Nanos(0), InjectedFault::KillLeader), (delay, InjectedFault::CrashHolder)]));
    }
}

#[test]
fn no_epoch_is_reserved_until_every_supervisor_has_shown_that_it_can_read_the_record() {
    let mut plan = plan(0, &[]);
    // Like a supervisor of an earlier release, this one never repeats the active rules.
    let silent = plan.configuration.nodes.iter().rposition(|node| node.role == Role::Supervisor).unwrap();
    plan.extra_faults =
        vec![PlannedFault { at: Nanos(0), lasts: BEGINS, fault: InjectedFault::DropOutgoing(silent) }];
    let mut simulation = Simulation::new(plan);
    simulation.run_until(Nanos(BEGINS.0 - 1)).unwrap();
    assert!(simulation.decisions().unwrap().highest_grant().is_some());
    assert_eq!(simulation.decisions().unwrap().reservation(), None);
    simulation.run_until(BEGINS.saturating_add(LASTS)).unwrap();
    assert!(simulation.decisions().unwrap().reservation().is_some());
}
