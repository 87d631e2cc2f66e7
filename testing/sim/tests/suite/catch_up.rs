//! Nodes that were away for so long that no log has what they need next, and how they come back.
//!
//! In each run a node of one role is paused while the others continue. Its sockets keep only a few of the
//! messages. Before it wakes, a new sequencer leads, which can repair only a little, and the archives are moved
//! away: the loggers' logs begin after the frames that the node needs.

#![expect(clippy::print_stdout, reason = "the counts are what one reads after a failure")]

use cluster::Role;
use node::configuration::Durability;
use sim::{plans, run_plan};
use simulator::faults::{self, InjectedFault, PlannedFault};
use simulator::plan::Plan;
use simulator::trace::Counts;
use wire::Nanos;

/// Runs for each role.
const RUNS: usize = 12;
/// The node is paused from this time on,
const ASLEEP: u64 = 400;
/// and works again from here on.
const AWAKE: u64 = 1_600;
/// Longer than any run.
const FOR_GOOD: u64 = 60_000;

fn fault(at: u64, lasts: u64, fault: InjectedFault) -> PlannedFault {
    PlannedFault { at: Nanos::from_millis(at), lasts: Nanos::from_millis(lasts), fault }
}

/// The hosts of a role.
fn hosts(plan: &Plan, role: Role) -> Vec<usize> {
    let nodes = &plan.configuration.nodes;
    (0..nodes.len()).filter(|at| nodes[*at].role == role).collect()
}

/// Whether a logger lacks its disk for a while. It could need the archives too, and they do not come back.
fn unmounts_disks(plan: &Plan) -> bool {
    let planned = faults::schedule(plan, &mut plan.random.clone());
    let unmounts = |fault| matches!(fault, InjectedFault::RemountDisk(_) | InjectedFault::UnmountDisk(_));
    planned.iter().any(|planned| unmounts(planned.fault))
}

/// Runs in which the last node of a role misses more than the loggers still have.
fn plans(role: Role) -> impl Iterator<Item = Plan> {
    let is_suited = move |plan: &Plan| {
        hosts(plan, Role::Logger).len() == 3
            && hosts(plan, role).len() > 1
            && plan.configuration.log.durability == Durability::Synced
            && !unmounts_disks(plan)
    };
    let plans = (60_000..).map(|seed| Plan { fault_count: 0, ..plans::of(seed) });
    plans.filter(is_suited).take(RUNS).map(move |mut plan| {
        let node = hosts(&plan, role).pop().expect("there are several");
        plan.quality.queue = 64;
        plan.archives = true;
        (plan.configuration.snapshot.commands, plan.configuration.snapshot.keep) = (50, 1);
        plan.fault_period = Nanos::from_millis(AWAKE + 900);
        plan.think_time = Nanos(plan.fault_period.0 / u64::from(plan.requests));
        plan.extra_faults = vec![
            fault(ASLEEP, AWAKE - ASLEEP, InjectedFault::Freeze(node)),
            fault(AWAKE - 200, 20, InjectedFault::CrashLeader),
            fault(AWAKE - 20, FOR_GOOD, InjectedFault::MoveArchives),
        ];
        plan
    })
}

/// Runs these plans, and adds up what has happened. Every guarantee holds, and in the end all nodes are where
/// the history ends.
fn run_all(plans: impl Iterator<Item = Plan>) -> Counts {
    let mut counts = Counts::new();
    for plan in plans {
        let outcome = run_plan(plan, false);
        assert_eq!(outcome.violation, None, "seed {}", outcome.seed);
        for (event, times) in outcome.counts {
            *counts.entry(event).or_default() += times;
        }
    }
    println!("{counts:#?}");
    counts
}

fn count(counts: &Counts, event: &str) -> usize {
    counts.get(event).map_or(0, |times| usize::try_from(*times).expect("a few"))
}

#[test]
fn a_gateway_that_was_away_longer_than_every_log_reaches_begins_again_with_a_snapshot() {
    let counts = run_all(plans(Role::Gateway));
    assert!(count(&counts, "gateway restarted with a snapshot") >= RUNS / 2);
}

#[test]
fn a_sequencer_that_was_away_longer_than_every_log_reaches_begins_again_with_a_snapshot() {
    let counts = run_all(plans(Role::Sequencer));
    // The leader that crashes begins with a snapshot too.
    assert!(count(&counts, "sequencer begun with a snapshot") >= RUNS + RUNS / 2);
}

#[test]
fn an_engine_that_was_away_longer_than_every_log_reaches_begins_again_with_a_snapshot() {
    let counts = run_all(plans(Role::Engine));
    assert!(count(&counts, "rebuilt from a snapshot") >= RUNS / 2);
}

#[test]
fn a_logger_that_was_away_longer_than_every_log_reaches_goes_on_when_the_archive_is_back() {
    let counts = run_all(plans(Role::Logger).map(|mut plan| {
        let moved = plan.extra_faults.iter_mut().find(|planned| planned.fault == InjectedFault::MoveArchives);
        moved.expect("every plan has it").lasts = Nanos::from_millis(1_000);
        plan
    }));
    assert!(count(&counts, "history missing") >= RUNS / 2, "it says what the operator does");
}

#[test]
fn nodes_that_can_use_no_snapshot_wait_for_the_next_one() {
    for role in [Role::Gateway, Role::Sequencer, Role::Engine] {
        let counts = run_all(plans(role).map(|mut plan| {
            // The first search begins some 250 ms after the node has woken, the second one 500 ms later.
            for at in [hosts(&plan, Role::Logger), hosts(&plan, Role::Engine)].concat() {
                let times = (AWAKE..AWAKE + 400).step_by(10);
                plan.extra_faults
                    .extend(times.map(|time| fault(time, 1, InjectedFault::CorruptSnapshot(at))));
            }
            plan
        }));
        assert!(count(&counts, "snapshot damaged") >= RUNS);
        assert!(count(&counts, "damaged snapshot passed over") > 0, "{role}");
        assert!(count(&counts, "history missing") > 0, "{role}");
    }
}

#[test]
fn a_node_goes_on_with_another_logger_where_the_one_that_it_fetches_from_dies() {
    for role in [Role::Gateway, Role::Sequencer, Role::Engine, Role::Logger] {
        run_all(plans(role).map(|mut plan| {
            // The archives stay, so there is much to fetch. A search begins some 250 ms after the node has
            // woken.
            plan.extra_faults.retain(|planned| planned.fault != InjectedFault::MoveArchives);
            for (nth, logger) in (0..).zip(hosts(&plan, Role::Logger)) {
                for round in 0..10 {
                    let at = AWAKE + 250 + 9 * round + 3 * nth;
                    plan.extra_faults.push(fault(at, 2, InjectedFault::Crash(logger)));
                }
            }
            plan
        }));
    }
}
