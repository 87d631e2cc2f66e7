//! Gateways and journals that take the events from the engine of their process, and change to the multicast
//! and back. The simulator's checks find any gap or duplicate in reports and journals.

use cluster::Role;
use node::configuration::Standby;
use sim::{plans, run_plan};
use simulator::faults::{self, InjectedFault, PlannedFault};
use simulator::plan::Plan;
use simulator::trace::Counts;
use wire::Nanos;

const RUNS: u64 = 6;

const JOINED: &str = "reader joined its local engine";
const REQUESTED: &str = "events multicast on request";
const EXPIRED: &str = "request for the multicast expired";

/// Two seconds of trading in shared processes, with only these faults. Their argument is the first engine.
fn plan(seed: u64, faults: impl Fn(usize) -> Vec<PlannedFault>) -> Plan {
    let mut plan = Plan { fault_count: 0, ..plans::with_shared_processes(seed) };
    plan.configuration.local_events = true;
    plan.configuration.standby = Standby::Echo;
    plan.configuration.snapshot.commands = 60;
    plan.fault_period = Nanos(2 * Nanos::SECOND.0);
    plan.think_time = Nanos(plan.fault_period.0 / u64::from(plan.requests));
    let engine = plan.configuration.nodes.iter().position(|node| node.role == Role::Engine).unwrap();
    plan.extra_faults = faults(engine);
    plan
}

/// The nth plan in which no datagram is lost and no logger restarts. Most seeds restart one.
fn quiet_plan(nth: u64) -> Plan {
    let is_quiet = |plan: &Plan| {
        let faults = faults::schedule(plan, &mut plan.random.clone());
        faults.iter().all(|planned| matches!(planned.fault, InjectedFault::CorruptSnapshot(_)))
    };
    let mut plan =
        (0..1_000).map(|seed| plan(seed, |_| Vec::new())).filter(is_quiet).nth(nth as usize).unwrap();
    (plan.quality.loss, plan.quality.late, plan.quality.refuse, plan.quality.queue) = (0, 0, 0, 4_096);
    plan
}

fn planned(at_millis: u64, lasts_millis: u64, fault: InjectedFault) -> PlannedFault {
    PlannedFault { at: Nanos::from_millis(at_millis), lasts: Nanos::from_millis(lasts_millis), fault }
}

/// Runs the plans, and returns in how many runs each thing has happened.
fn campaign(plan_of: impl Fn(u64) -> Plan) -> impl Fn(&str) -> u64 {
    let mut runs = Counts::new();
    for seed in 0..RUNS {
        let outcome = run_plan(plan_of(seed), false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        outcome.counts.into_keys().for_each(|what| *runs.entry(what).or_default() += 1);
    }
    move |what| runs.get(what).copied().unwrap_or(0)
}

#[test]
fn without_faults_the_multicast_ends_and_is_not_requested_again() {
    let runs_with = campaign(quiet_plan);
    assert_eq!([JOINED, EXPIRED, REQUESTED].map(&runs_with), [RUNS, RUNS, 0]);
    assert_eq!(runs_with("engine counted a commit itself"), RUNS);
}

#[test]
fn without_the_setting_no_reader_joins_its_engine() {
    let runs_with = campaign(|seed| {
        let mut plan = plan(seed, |_| Vec::new());
        plan.configuration.local_events = false;
        plan
    });
    assert_eq!([JOINED, EXPIRED, REQUESTED].map(runs_with), [0; 3]);
}

#[test]
fn readers_leave_a_dead_engine_which_returns_from_a_snapshot() {
    let runs_with =
        campaign(|seed| plan(seed, |engine| vec![planned(900, 200, InjectedFault::Crash(engine))]));
    for what in ["reader left an engine that does not serve", REQUESTED, "engine begun with a snapshot"] {
        assert!(runs_with(what) > RUNS / 2, "{what}: {} runs", runs_with(what));
    }
}

#[test]
fn readers_leave_a_slow_engine() {
    let freezes =
        |engine| (0..6).map(|nth| planned(900 + 60 * nth, 40, InjectedFault::Freeze(engine))).collect();
    let runs_with = campaign(|seed| plan(seed, freezes));
    for what in ["reader left a stalled engine", REQUESTED] {
        assert!(runs_with(what) > RUNS / 2, "{what}: {} runs", runs_with(what));
    }
}

/// The third host's readers and engine run for a tenth of the time. Its readers may be caught out by the first pause.
#[test]
fn a_host_that_lags_does_not_keep_requesting_the_multicast() {
    const PAUSES: u64 = 12;
    let has_third_engine = |plan: &Plan| plan.configuration.nodes_of(Role::Engine).count() >= 3;
    for mut plan in (0..40).map(quiet_plan).filter(has_third_engine).take(3) {
        let nodes = plan.configuration.nodes.iter().enumerate();
        let slow =
            nodes.filter(|(_, node)| ["gateway-3", "engine-3", "logger-3"].contains(&node.name.as_str()));
        let pauses =
            |(at, _)| (0..PAUSES).map(move |nth| planned(700 + 100 * nth, 90, InjectedFault::Freeze(at)));
        plan.extra_faults = slow.flat_map(pauses).collect();
        let (seed, outcome) = (plan.seed, run_plan(plan, false));
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        let left = outcome.counts.get("reader left a stalled engine").copied().unwrap_or(0);
        assert!(outcome.counts.contains_key(JOINED) && left <= 2, "seed {seed}: {:?}", outcome.counts);
    }
}

#[test]
fn readers_return_to_a_slow_engine_if_the_network_is_slower() {
    let faults = |engine| {
        let freezes = (0..8).map(move |nth| planned(700 + 130 * nth, 30, InjectedFault::Freeze(engine)));
        freezes.chain([planned(700, 1_100, InjectedFault::LossBurst(400))]).collect()
    };
    assert!(campaign(|seed| plan(seed, faults))("reader returned to a slow engine") > 0);
}

#[test]
fn a_truncated_frame_reaches_no_reader_while_engines_speculate_for_another_host() {
    let faults = |engine| {
        vec![
            planned(700, 900, InjectedFault::Crash(engine)),
            planned(1_000, 300, InjectedFault::CutSequencersFromLoggers),
        ]
    };
    let runs_with = campaign(|seed| {
        let mut plan = plan(seed, faults);
        // A standby that survived would keep the frames that no logger has.
        let sequencers =
            plan.configuration.nodes.iter().enumerate().filter(|(_, node)| node.role == Role::Sequencer);
        plan.extra_faults.extend(sequencers.map(|(at, _)| planned(1_030, 300, InjectedFault::Crash(at))));
        plan
    });
    for what in ["epoch change that voided a tail", "engine rebuilt", JOINED] {
        assert!(runs_with(what) > 0, "{what}");
    }
}

#[test]
fn with_a_muted_standby_the_other_hosts_keep_requesting_the_multicast() {
    let runs_with = campaign(|seed| {
        let mut plan = quiet_plan(seed);
        plan.configuration.standby = Standby::Muted;
        plan
    });
    assert!(runs_with(JOINED) > 0 && runs_with(EXPIRED) < RUNS / 2, "{} runs", runs_with(EXPIRED));
}

/// The simulator accepts a wrong event in a journal only if the hot engine has computed it.
#[cfg(lockstep_planted)]
#[test]
fn a_local_engine_that_diverges_is_left_and_none_of_its_wrong_events_is_stored() {
    let diverges = |hot| move |_| vec![planned(900, 30, InjectedFault::DivergeEngine { hot })];
    for hot in [false, true] {
        let runs_with = campaign(|seed| plan(seed, diverges(hot)));
        for what in ["engine found wrong", "reader left an engine that does not serve", REQUESTED] {
            assert!(runs_with(what) > RUNS / 2, "{what}: {} runs", runs_with(what));
        }
    }
}
