//! A killed engine recovers from the newest valid snapshot, skips a damaged one, catches up with the others, and takes over when the hot
//! one is killed.

use crate::support::PATIENCE;
use crate::support::binaries;
use cluster::Role;
use cluster::status::Detail;
use exchange_config::ExchangeConfiguration as _;
use launcher::LocalCluster;
use node::{Configuration, NodeEntry, Shutdown};
use std::path::PathBuf;
use std::time::Duration;
use testbed::chaos::cluster_plan;
use testbed::load::{self, Pace, Plan, RunLength, plan_for_cluster};
use watch::board::StatusBoard;

/// Long enough that a slow node on a busy test machine does not count as failed.
const FAILOVER: &str = "600ms";
/// Rounds of orders after which a snapshot is overdue.
const MAX_ROUNDS: u64 = 50;

/// Sends some orders. Each is answered.
fn trade(configuration: &Configuration, seed: u64) {
    let plan = Plan {
        pace: Pace::Rate(500),
        amount: RunLength::Requests(600),
        answer_timeout: PATIENCE,
        seed,
        ..plan_for_cluster(configuration)
    };
    let report = load::run(&plan, &Shutdown::default(), &mut |_| {}).unwrap();
    assert_eq!(report.unanswered, 0, "{report}");
}

/// A node's snapshots, the oldest first.
fn snapshots(configuration: &Configuration, node: &NodeEntry) -> Vec<PathBuf> {
    let Ok(entries) = std::fs::read_dir(configuration.data_of(node).join("snapshots")) else {
        return Vec::new();
    };
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|end| end == "snapshot"));
    paths.sort();
    paths
}

fn log_text(configuration: &Configuration, node: &NodeEntry) -> String {
    std::fs::read_to_string(configuration.data_of(node).join("node.log")).unwrap()
}

/// The hot engine and the warm one, once all supervisors report the same.
fn roles<'a>(configuration: &'a Configuration, board: &StatusBoard) -> Option<[&'a NodeEntry; 2]> {
    let mut log = configuration.nodes_of(Role::Supervisor).map(|supervisor| {
        match board.status(supervisor.id)?.detail {
            Detail::Supervisor { hot, successor, .. } => Some([hot?, successor?]),
            _ => None,
        }
    });
    let roles = log.next()??;
    let node = |id| configuration.nodes.iter().find(|node| node.id == id);
    if log.all(|other| other == Some(roles)) { Some([node(roles[0])?, node(roles[1])?]) } else { None }
}

#[test]
fn a_killed_engine_recovers_from_the_newest_valid_snapshot_and_can_take_over() {
    let directory = tempfile::tempdir().unwrap();
    let mut plan = cluster_plan(FAILOVER);
    // A long timeout, so that a busy machine does not change the hot engine.
    plan.more += "\ntakeover = \"400ms\"\n\n[snapshot]\ncommands = 200\n";
    let configuration = Configuration::load(&plan.write(directory.path()).unwrap()).unwrap();
    let shutdown = Shutdown::default();
    let mut cluster = LocalCluster::start(configuration.clone(), binaries()).unwrap();
    cluster.wait_until_ready(&shutdown).unwrap();
    let loggers: Vec<_> = configuration.nodes_of(Role::Logger).collect();
    // Without a warm engine, the hot one writes the snapshots.
    let until = cluster.clock().now().saturating_add(PATIENCE);
    let [hot, warm] = loop {
        if let Some(roles) = roles(&configuration, cluster.board()) {
            break roles;
        }
        cluster.poll().unwrap();
        assert!(
            cluster.clock().now() < until,
            "no engine is warm:\n{}",
            cluster.board().table(cluster.clock().now())
        );
        std::thread::park_timeout(Duration::from_millis(10));
    };

    // Each logger receives the snapshots of the warm engine. On a busy machine the engine skips those that are due while it still
    // writes one, so trading continues until there are two.
    for round in 0.. {
        assert!(round < MAX_ROUNDS, "the loggers have no snapshots: {}", log_text(&configuration, warm));
        trade(&configuration, 100 + round);
        cluster.wait_until_settled(PATIENCE, &shutdown).unwrap();
        if loggers.iter().all(|logger| snapshots(&configuration, logger).len() >= 2) {
            break;
        }
    }
    assert!(snapshots(&configuration, hot).is_empty(), "the hot one is not paused for that");

    // The newest snapshot is damaged at every node.
    cluster.kill(&warm.name).unwrap();
    let newest = snapshots(&configuration, warm).pop().unwrap();
    for node in loggers.iter().copied().chain([warm]) {
        let path = configuration.data_of(node).join("snapshots").join(newest.file_name().unwrap());
        // The engine may have been killed before it had uploaded it.
        let Ok(mut bytes) = std::fs::read(&path) else { continue };
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        std::fs::write(&path, bytes).unwrap();
    }
    cluster.start_node(warm).unwrap();
    trade(&configuration, 2);
    cluster.wait_until_settled(PATIENCE, &shutdown).unwrap();
    let words = log_text(&configuration, warm);
    assert!(words.contains("not begun with this snapshot"), "{words}");
    assert!(words.contains("begun with a snapshot"), "{words}");

    // The recovered engine can take over like any other.
    cluster.kill(&hot.name).unwrap();
    trade(&configuration, 3);
    let words = log_text(&configuration, warm);
    // On a busy machine the supervisors may name it before it notices the silence.
    let ways = ["the hot engine sends no heartbeats: taking over", "promoted: this engine is the hot one"];
    assert!(ways.iter().any(|way| words.contains(way)), "{words}");
    cluster.start_node(hot).unwrap();
    cluster.wait_until_settled(PATIENCE, &shutdown).unwrap();
    cluster.stop().unwrap_or_else(|error| panic!("{error:#}"));
}
