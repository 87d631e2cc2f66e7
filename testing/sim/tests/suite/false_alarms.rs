//! Heartbeats are lost, and the successor takes over from a hot engine that is well. Clients notice nothing,
//! and the false alarms end if the successor may wait longer after each one.

use cluster::{Role, SuspicionTimeout};
use sim::{plans, run_plan};
use simulator::Outcome;
use simulator::faults::{InjectedFault, PlannedFault};
use wire::Nanos;

/// The back-off allows about ten false alarms in each run, within a few hundred milliseconds. So there are
/// many short runs.
const RUNS: u64 = 60;
/// The fewest false alarms in all runs.
const MIN_FALSE_ALARMS: u64 = 480;
/// The fewest runs without any other fault.
const MIN_RUNS_WITHOUT_FAULTS: u64 = 10;

/// Heartbeats are lost from this time on, while clients trade.
const LOSS_BEGINS: Nanos = Nanos::from_millis(350);
const LOSS_ENDS: Nanos = Nanos::from_millis(650);
const LOSS_PER_MILLE: u32 = 980;
const BEAT: Nanos = Nanos::from_micros(100);
const TAKEOVER: Nanos = Nanos::from_micros(600);
/// The longest timeout of the back-off.
const LONGEST_TIMEOUT: Nanos = Nanos(BACKOFF as u64 * TAKEOVER.0);
const BACKOFF: u32 = 333;

/// Events that clients notice.
const NOTICED_BY_CLIENTS: [&str; 3] = [
    "client moved to another gateway",
    "client learnt that an order was lost",
    "order cancelled since its client was gone",
];
/// The faults of a plan whose `fault_count` is 0.
const OTHER_FAULTS: [&str; 2] = ["file system mounted again", "disk not mounted for a while"];

/// A short run under load, with this loss of heartbeats per mille and this `timing.takeover_backoff`.
fn run(seed: u64, lost: Option<u32>, backoff: u32) -> Outcome {
    let mut plan = plans::of(seed);
    plan.fault_count = 0;
    let heartbeat_loss = |lost| PlannedFault {
        at: LOSS_BEGINS,
        lasts: Nanos(LOSS_ENDS.0 - LOSS_BEGINS.0),
        fault: InjectedFault::DropHeartbeats(lost),
    };
    plan.extra_faults = lost.map(heartbeat_loss).into_iter().collect();
    plan.fault_period = LOSS_ENDS;
    plan.requests /= 2;
    plan.configuration.timing.beat = BEAT;
    plan.configuration.timing.takeover = TAKEOVER;
    plan.configuration.timing.takeover_backoff = backoff;
    let outcome = run_plan(plan, false);
    assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
    assert!(outcome.requests >= 500, "seed {seed}: there is load");
    outcome
}

fn count(outcome: &Outcome, what: &str) -> u64 {
    outcome.counts.get(what).copied().unwrap_or(0)
}

/// A false alarm voids no event. Only a new epoch may, which another fault of the plan can cause.
fn assert_no_needless_rebuild(seed: u64, outcome: &Outcome) {
    if count(outcome, "epoch for other loggers") == 0 {
        assert_eq!(count(outcome, "engine rebuilt"), 0, "seed {seed}: no event is void");
    }
}

fn noticed(outcome: &Outcome) -> [(&'static str, u64); 3] {
    NOTICED_BY_CLIENTS.map(|what| (what, count(outcome, what)))
}

/// The false alarms in quick succession after which the timeout is the longest.
fn max_false_alarms() -> u64 {
    let mut timeout = SuspicionTimeout::new(TAKEOVER, LONGEST_TIMEOUT);
    let alarms = (1..).find(|_| {
        timeout.handle_false_alarm(LOSS_BEGINS);
        timeout.at(LOSS_BEGINS) == LONGEST_TIMEOUT
    });
    alarms.expect("each doubles the timeout")
}

#[test]
fn hundreds_of_false_alarms_end_by_themselves_and_clients_notice_nothing() {
    let most = max_false_alarms();
    let (mut alarms, mut alone) = (0, 0);
    for seed in 0..RUNS {
        let outcome = run(seed, Some(LOSS_PER_MILLE), BACKOFF);
        let takeovers = count(&outcome, "successor took over");
        assert!(takeovers <= most, "seed {seed}: {takeovers} false alarms, and the back-off allows {most}");
        assert_no_needless_rebuild(seed, &outcome);
        alarms += takeovers;
        if OTHER_FAULTS.iter().all(|fault| count(&outcome, fault) == 0) {
            let calm = run(seed, None, BACKOFF);
            assert_eq!(noticed(&outcome), noticed(&calm), "seed {seed}: with false alarms, and without");
            alone += 1;
        }
    }
    println!("{alarms} false alarms; {alone} runs compared with the same without them");
    assert!(alarms >= MIN_FALSE_ALARMS, "only {alarms} false alarms");
    assert!(alone >= MIN_RUNS_WITHOUT_FAULTS, "only {alone} runs without another fault");
}

#[test]
fn without_a_back_off_the_false_alarms_go_on_and_clients_notice_nothing() {
    let (mut alarms, mut alone) = (0, 0);
    for seed in 0..RUNS / 3 {
        let outcome = run(seed, Some(LOSS_PER_MILLE), 1);
        assert_no_needless_rebuild(seed, &outcome);
        alarms += count(&outcome, "successor took over");
        if OTHER_FAULTS.iter().all(|fault| count(&outcome, fault) == 0) {
            assert_eq!(noticed(&outcome), noticed(&run(seed, None, 1)), "seed {seed}");
            alone += 1;
        }
    }
    println!("{alarms} false alarms; {alone} runs compared with the same without them");
    assert!(alarms > RUNS / 3 * max_false_alarms(), "only {alarms} false alarms");
    assert!(alone > 0, "no run without another fault");
}

/// The takeovers in six runs in which the sequencers stall for twice the timeout, and the hot engine for this much longer.
fn takeovers_after_a_stall(longer: Nanos) -> u64 {
    let run = |seed| {
        let mut plan = plans::of(seed);
        (plan.fault_count, plan.fault_period) = (0, Nanos::SECOND);
        // Lost and late heartbeats cause takeovers of their own.
        (plan.quality.loss, plan.quality.late) = (0, 0);
        let timing = &mut plan.configuration.timing;
        [timing.lead, timing.beat, timing.takeover, timing.failover] =
            [1, 2, 15, 150].map(Nanos::from_millis);
        let stall = Nanos(2 * timing.takeover.0);
        let nodes = plan.configuration.nodes.iter().enumerate();
        let freezes = nodes.filter_map(|(at, node)| {
            let lasts = match node.role {
                Role::Sequencer => stall,
                Role::Engine if node.name == "engine-1" => stall.saturating_add(longer),
                _ => return None,
            };
            Some(PlannedFault { at: LOSS_ENDS, lasts, fault: InjectedFault::Freeze(at) })
        });
        plan.extra_faults = freezes.collect();
        let outcome = run_plan(plan, false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        let is_alone = OTHER_FAULTS.iter().all(|fault| count(&outcome, fault) == 0);
        is_alone.then(|| count(&outcome, "successor took over"))
    };
    (0..RUNS).filter_map(run).take(6).sum()
}

#[test]
fn a_hot_engine_that_stalls_with_the_sequencer_is_replaced_only_if_it_does_not_come_back_with_it() {
    assert_eq!(takeovers_after_a_stall(Nanos::from_millis(3)), 0);
    assert_eq!(takeovers_after_a_stall(Nanos::from_millis(40)), 6);
}
