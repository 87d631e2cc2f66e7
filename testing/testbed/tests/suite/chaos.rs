//! Real processes are killed under load: what was acknowledged survives, and trading continues.
//!
//! The clusters run one after the other: otherwise they would compete for cores, and a node without a core looks like a dead one.

use crate::support::PATIENCE;
use crate::support::binaries;
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape};
use node::{Configuration, Shutdown};
use std::sync::{Mutex, PoisonError};
use testbed::chaos::fault::{Expectation, Injection, Selector};
use testbed::chaos::{ChaosReport, Fault, FaultKind, Settings, cluster_plan, run, shaped_plan};

static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Long enough that a slow node on a busy test machine does not count as failed.
const FAILOVER: &str = "600ms";
/// Requests per second.
const RATE: u64 = 200;

/// Injects these faults. No promise may be broken.
fn must_survive(faults: Vec<Fault>, times: u64) -> ChaosReport {
    cluster_must_survive(&cluster_plan(FAILOVER), faults, times)
}

/// Injects these faults into a cluster of three processes, each with a node of every role. No promise may be broken.
fn three_hosts_must_survive(faults: Vec<Fault>, times: u64) -> ChaosReport {
    cluster_must_survive(&shaped_plan(Shape::ThreeHosts, FAILOVER), faults, times)
}

fn cluster_must_survive(plan: &LocalPlan, faults: Vec<Fault>, times: u64) -> ChaosReport {
    // The guest is a client of the binary protocol.
    let (report, output) = inject(&LocalPlan { guests: 1, ..plan.clone() }, faults, times, &[]);
    assert!(report.binary.is_some(), "{output}");
    assert!(report.goals().check().is_ok(), "{output}");
    assert!(report.verdict.is_clean(), "{output}");
    report
}

/// Injects these faults into nodes with this environment. Returns the report, and the output for people.
fn inject(
    plan: &LocalPlan,
    faults: Vec<Fault>,
    times: u64,
    environment: &[(&'static str, &'static str)],
) -> (ChaosReport, String) {
    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let directory = tempfile::tempdir().unwrap();
    let configuration = Configuration::load(&plan.write(directory.path()).unwrap()).unwrap();
    let settings = Settings { seed: 7, patience: PATIENCE, ..Settings::new(&configuration, faults, times) };
    let shutdown = Shutdown::default();
    let mut cluster = LocalCluster::start_with(configuration, binaries(), |_| environment.to_vec())
        .unwrap_or_else(|error| panic!("{error:#}"));
    cluster.wait_until_ready(&shutdown).unwrap_or_else(|error| panic!("{error:#}"));
    let mut out = Vec::new();
    let report = run::run(Box::new(cluster), &settings, RATE, directory.path(), &shutdown, &mut out);
    let report = report.unwrap_or_else(|error| panic!("{error:#}"));
    let output = String::from_utf8(out).unwrap() + &*report.words();
    (report, output)
}

/// Two of three loggers: without them nothing is committed.
fn two_loggers() -> Fault {
    Fault::of(FaultKind::Kill, &[Role::Logger, Role::Logger])
}

#[test]
fn the_leading_sequencer_is_killed_twice_and_nothing_is_lost() {
    let report = must_survive(vec![Fault::of(FaultKind::Kill, &[Role::Sequencer])], 2);
    let leaders: Vec<_> = report.rounds.iter().map(|(round, _)| &round.targets[0].name).collect();
    assert_ne!(leaders[0], leaders[1], "the successor of the first was the second");
    for (round, impact) in &report.rounds {
        assert!(impact.gap.is_some(), "{round:?}: {impact:?}");
    }
    // On a busy machine a successor can be proposed just before a kill.
    assert!(report.rounds.iter().any(|(_, impact)| impact.after_detection.is_some()), "{:?}", report.rounds);
    assert!(report.verdict.counts.epochs >= 3, "{}", report.verdict);
    assert_eq!(report.load.unwrap().interruptions, [], "no session is interrupted by a new sequencer");
}

#[test]
fn a_killed_logger_votes_again_in_the_same_epoch() {
    let report = must_survive(vec![Fault::of(FaultKind::Kill, &[Role::Logger])], 1);
    assert_eq!(report.verdict.counts.epochs, 1, "the supervisors have nothing to decide: {}", report.verdict);
}

#[test]
fn the_hot_engine_is_killed_and_the_other_one_takes_over() {
    // On a busy machine a takeover can begin by itself just before the kill, which then has none to cause.
    let mut reports = (0..5).map(|_| must_survive(vec![Fault::of(FaultKind::Kill, &[Role::Engine])], 1));
    assert!(reports.any(|report| report.rounds[0].1.after_detection.is_some()));
}

#[test]
fn without_a_majority_of_the_loggers_no_request_is_executed() {
    let report = must_survive(vec![two_loggers()], 1);
    let (round, impact) = &report.rounds[0];
    assert!(
        !round.unexpected_progress && impact.gap.unwrap() > round.undone.since(round.injected),
        "{round:?}: {impact:?}"
    );
}

#[test]
fn clients_of_a_killed_gateway_reconnect_to_the_other_one() {
    let report = must_survive(vec![Fault::of(FaultKind::Kill, &[Role::Gateway])], 1).load.unwrap();
    assert!(!report.interruptions.is_empty());
    assert!(
        report.interruptions.iter().all(|interruption| interruption.reconnected_at.is_some()),
        "{report}"
    );
}

#[test]
fn a_gateway_that_does_not_wait_for_the_commit_is_detected() {
    let ungated = [("LOCKSTEP_UNSAFE_NO_COMMIT_GATE", "1")];
    let (report, output) = inject(&cluster_plan(FAILOVER), vec![two_loggers()], 1, &ungated);
    assert!(report.rounds[0].0.unexpected_progress, "{output}");
    let broken = report.goals().check().unwrap_err().to_string();
    assert!(broken.contains("rounds_with_answers_that_nobody_could_give"), "{broken}");
}

#[test]
fn no_session_is_lost_when_a_process_of_any_role_is_frozen_and_thawed() {
    let roles = [Role::Engine, Role::Logger, Role::Gateway, Role::Supervisor];
    let report = must_survive(roles.map(|role| Fault::of(FaultKind::Freeze, &[role])).into(), 1);
    let expectations: Vec<_> = report.rounds.iter().map(|(round, _)| round.expectation).collect();
    assert_eq!(expectations, [Expectation::Progress; 4], "the other nodes continue");
    assert_eq!(report.load.unwrap().interruptions, [], "clients of a frozen gateway keep their connections");
}

#[test]
fn each_role_is_restarted_while_clients_trade() {
    let roles = [Role::Sequencer, Role::Engine, Role::Logger, Role::Gateway, Role::Supervisor];
    must_survive(roles.map(|role| Fault::of(FaultKind::Restart, &[role])).into(), 1);
}

#[test]
fn the_hot_engine_is_killed_while_a_logger_is_frozen() {
    let first = Injection { kind: FaultKind::Freeze, selector: Selector::Node("logger-2".to_owned()) };
    let second = Injection { kind: FaultKind::Kill, selector: Selector::Active(vec![Role::Engine]) };
    let report = must_survive(vec![Fault { lossy: false, injections: vec![first, second] }], 1);
    assert_eq!(report.rounds[0].0.targets.len(), 2);
}

#[test]
fn a_node_of_any_role_dies_alone_in_its_process_and_the_others_of_the_process_go_on() {
    let roles = [Role::Sequencer, Role::Engine, Role::Logger, Role::Gateway, Role::Supervisor];
    let report = three_hosts_must_survive(roles.map(|role| Fault::of(FaultKind::Kill, &[role])).into(), 1);
    for (round, _) in &report.rounds {
        assert_eq!(round.targets.len(), 1, "{round:?}");
    }
}

#[test]
fn a_process_with_a_node_of_every_role_is_killed_and_nothing_is_lost() {
    let faults = [Role::Sequencer, Role::Engine].map(|role| Fault::of(FaultKind::KillProcess, &[role]));
    let report = three_hosts_must_survive(faults.into(), 2);
    for (round, impact) in &report.rounds {
        assert_eq!((round.targets.len(), round.expectation), (5, Expectation::Progress), "{round:?}");
        assert!(impact.gap.is_some(), "{round:?}: {impact:?}");
    }
    let interruptions = report.load.unwrap().interruptions;
    assert!(interruptions.iter().all(|interruption| interruption.reconnected_at.is_some()));
}

#[test]
fn shared_processes_are_restarted_one_after_the_other_and_frozen_while_clients_trade() {
    let fault = |kind, node: &str| Fault::to(kind, Selector::Node(node.to_owned()));
    let restarts = ["logger-1", "logger-2", "logger-3"].map(|node| fault(FaultKind::RestartProcess, node));
    let faults = restarts.into_iter().chain([fault(FaultKind::Freeze, "supervisor-2")]).collect();
    let report = three_hosts_must_survive(faults, 1);
    assert!(report.rounds.iter().all(|(round, _)| round.targets.len() == 5), "{}", report.table());
}

#[test]
fn without_two_of_three_processes_no_request_is_executed() {
    let report = three_hosts_must_survive(
        vec![Fault::of(FaultKind::KillProcess, &[Role::Sequencer, Role::Sequencer])],
        1,
    );
    let round = &report.rounds[0].0;
    assert_eq!((round.targets.len(), round.expectation), (10, Expectation::Stall));
}
