//! All processes are killed at once: the cluster recovers by itself as long as no acknowledged order can be lost, and waits for the
//! operator otherwise.

use crate::support;
use crate::support::PATIENCE;
use crate::support::binaries;
use crate::support::client::Client;
use cluster::Role;
use cluster::status::Detail;
use exchange_config::ExchangeConfiguration as _;
use launcher::LocalCluster;
use node::configuration::Durability;
use node::{Configuration, Shutdown};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use test_support::wait;
use testbed::chaos::cluster_plan;
use testbed::chaos::power_cut::PowerCuts;
use testbed::load::{self, Pace, Plan, RunLength, plan_for_cluster};
use wire::Incarnation;

static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Long enough that a slow node on a busy test machine does not count as failed.
const FAILOVER: &str = "600ms";

/// The incarnations of the loggers, from their status.
fn incarnations(cluster: &LocalCluster) -> Vec<Incarnation> {
    let nodes = cluster.configuration().nodes_of(Role::Logger);
    let incarnation = |node: &node::NodeEntry| match cluster.board().status(node.id).unwrap().detail {
        Detail::Logger { incarnation, .. } => incarnation,
        _ => panic!("{} is a logger", node.name),
    };
    nodes.map(incarnation).collect()
}

/// Sends some orders. Each is answered.
fn trade(configuration: &Configuration) {
    let plan = Plan {
        pace: Pace::Rate(300),
        amount: RunLength::Requests(200),
        answer_timeout: PATIENCE,
        ..plan_for_cluster(configuration)
    };
    let report = load::run(&plan, &Shutdown::default(), &mut |_| {}).unwrap();
    assert_eq!(report.unanswered, 0, "{report}");
}

#[test]
fn loggers_keep_their_incarnations_after_all_processes_are_killed_without_a_power_cut() {
    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let directory = tempfile::tempdir().unwrap();
    let mut plan = cluster_plan(FAILOVER);
    plan.more += "\n[log]\ndurability = \"written\"\n";
    let configuration = Configuration::load(&plan.write(directory.path()).unwrap()).unwrap();
    assert_eq!(configuration.log.durability, Durability::Written);
    let shutdown = Shutdown::default();
    let mut cluster = LocalCluster::start(configuration.clone(), binaries()).unwrap();
    cluster.wait_until_ready(&shutdown).unwrap();
    trade(&configuration);
    cluster.poll().unwrap();
    let before = incarnations(&cluster);
    assert_eq!(before, [Incarnation(1); 3]);
    let committed = cluster.board().leader().unwrap().position.seq;
    cluster.kill_all();

    let mut cluster = LocalCluster::start(configuration.clone(), binaries()).unwrap();
    cluster.wait_until_ready(&shutdown).unwrap();
    trade(&configuration);
    while cluster.board().leader().is_none() {
        cluster.poll().unwrap();
        std::thread::park_timeout(Duration::from_millis(5));
    }
    assert_eq!(incarnations(&cluster), before, "the page cache has outlived the processes");
    assert!(cluster.board().leader().unwrap().position.seq > committed);
    let recover = Command::new(support::lockstep())
        .args(["recover", "--patience", "2", "--accept-loss", "--by", "desk", "--why", "a test", "--config"])
        .arg(&configuration.path)
        .output()
        .unwrap();
    let output = String::from_utf8(recover.stdout).unwrap();
    assert!(recover.status.success() && output.contains("No supervisor waits for an operator"), "{output}");
    cluster.stop().unwrap_or_else(|error| panic!("{error:#}"));
}

#[test]
fn a_power_cut_loses_nothing_with_synced_and_only_what_the_operator_accepts_with_written() {
    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let directory = tempfile::tempdir().unwrap();
    let cuts = PowerCuts {
        plan: cluster_plan(FAILOVER),
        times: 1,
        seed: 7,
        rate: 200,
        patience: PATIENCE,
        binaries: binaries().to_owned(),
    };
    let mut out = Vec::new();
    let report = cuts.run(directory.path(), &Shutdown::default(), &mut out).unwrap();
    let output = String::from_utf8(out).unwrap() + &*report.words();
    assert!(report.goals().check().is_ok(), "{output}");
    let [synced, written] = &report.cuts[..] else { panic!("{output}") };
    assert_eq!((synced.lost(), synced.verdict.losses.len()), (0, 0), "{output}");
    assert_eq!(written.verdict.losses.len(), 1, "{output}");
    assert!(
        output.contains("Nothing was changed. To continue") && output.contains("The loss is accepted"),
        "{output}"
    );
}

/// Runs `lockstep recover`. Returns whether it succeeded, and its output.
fn recover(configuration: &Configuration, more: &[&str]) -> (bool, String) {
    let output = Command::new(support::lockstep())
        .args(["recover", "--patience", "40", "--config"])
        .arg(&configuration.path)
        .args(more)
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap() + &*String::from_utf8(output.stderr).unwrap();
    (output.status.success(), text)
}

#[test]
fn an_operator_continues_without_two_loggers_while_the_sequencer_runs() {
    // A majority of the loggers is lost for good, but the leading sequencer runs: it continues to stamp ticks, which the remaining logger
    // stores.
    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let directory = tempfile::tempdir().unwrap();
    let configuration =
        Configuration::load(&cluster_plan(FAILOVER).write(directory.path()).unwrap()).unwrap();
    let shutdown = Shutdown::default();
    let mut cluster = LocalCluster::start(configuration.clone(), binaries()).unwrap();
    cluster.wait_until_ready(&shutdown).unwrap();
    let gateway = configuration.nodes.iter().find_map(|node| node.fix).unwrap();
    let mut client = Client::log_on(gateway);
    client.order("before");
    client.wait_for_report("before", '0');
    cluster.kill("logger-2").unwrap();
    cluster.kill("logger-3").unwrap();

    let (shown, text) = recover(&configuration, &[]);
    assert!(
        shown && text.contains("Start logger-2, logger-3") && text.contains("Nothing was changed"),
        "{text}"
    );
    let word = ["--accept-loss", "--by", "desk", "--why", "a test"];
    let gateways: Vec<_> = configuration.nodes_of(Role::Gateway).collect();
    gateways.iter().for_each(|gateway| cluster.allow_end(&gateway.name));
    let (accepted, text) = recover(&configuration, &word);
    assert!(accepted && text.contains("The loss is accepted: epoch "), "{text}");
    // The gateways exit, because they may have admitted orders that the closed cluster must not execute.
    for gateway in gateways {
        wait::until("the gateway exits", || {
            cluster.poll().unwrap();
            !cluster.is_running(&gateway.name)
        });
        cluster.start_node(gateway).unwrap();
    }
    cluster.console(&support::OPEN).unwrap();
    Client::log_on_when_ready(gateway).order_until("after", |answer| answer.contains("|150=0|"));

    // An epoch that was reserved for a standby is skipped.
    let recovered =
        text.split("accepted: epoch ").nth(1).and_then(|rest| rest.split(' ').next()?.parse().ok()).unwrap();

    // They had a vote each, and return as learners of the new history.
    for name in ["logger-2", "logger-3"] {
        cluster.start_node(configuration.node(name).unwrap()).unwrap();
    }
    wait::until("an epoch has opened in which all loggers vote", || {
        cluster.poll().unwrap();
        cluster.board().leader().is_some_and(|leader| leader.epoch.0 > recovered)
    });
    cluster.stop().unwrap();
}
