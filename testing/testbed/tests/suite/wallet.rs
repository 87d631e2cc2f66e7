//! Transfers over HTTP through the death of every kind of node on their way, and of coordinators between two clusters, while an account
//! moves from one to the other.

use crate::support;
use cluster::Role;
use launcher::{LocalPlan, Shape};
use node::Shutdown;
use testbed::wallet::{self, WalletReport, WalletTrial};

/// Runs a trial with so many clusters of this plan.
fn run(plan: &LocalPlan, names: &[&str], accounts: usize, kills: &[Role]) -> WalletReport {
    let directory = tempfile::tempdir().unwrap();
    let names: Vec<_> = names.iter().map(|name| format!("{name}-{}", std::process::id())).collect();
    let files = (support::binaries(), directory.path());
    let mut clusters = wallet::start_clusters(plan, &names, files, &Shutdown::default()).unwrap();
    let trial = WalletTrial { accounts, clients: 3, seed: 20_261_224, kills: kills.to_vec() };
    let mut out = Vec::new();
    let files = (support::lockstep(), directory.path());
    let report = wallet::run(&mut clusters, (&files.0, files.1), &trial, &Shutdown::default(), &mut out);
    let report = report.unwrap_or_else(|error| panic!("{error:#}\n{}", String::from_utf8_lossy(&out)));
    clusters.into_iter().for_each(|cluster| cluster.stop().unwrap());
    assert_eq!(report.wrong, [""; 0], "{report:?}");
    assert_eq!(report.sums.0, report.sums.1);
    let roles: Vec<_> = report.killed.iter().map(|kill| kill.role).collect();
    assert_eq!(roles, kills);
    report
}

#[test]
fn all_balances_add_up_although_sequencer_engine_and_gateway_are_killed() {
    let plan = LocalPlan { webs: 1, gateways: 2, sessions: 1, ..LocalPlan::default() };
    let report = run(&plan, &["alone"], 8, &[Role::Sequencer, Role::Engine, Role::Gateway]);
    assert!(report.executed > 100 && report.repeated > 0, "{report:?}");
}

#[test]
fn money_moves_between_two_clusters_while_nodes_and_coordinators_are_killed() {
    let more = wallet::NO_RATE_LIMITS.to_owned();
    let plan = LocalPlan { webs: 1, sessions: 1, more, ..LocalPlan::of(Shape::ThreeHosts) };
    let report = run(&plan, &["london", "paris"], 5_000, &[Role::Sequencer, Role::Engine, Role::Web]);
    assert!(report.arrived > 10 && report.returned > 0, "{report:?}");
    assert_eq!(report.coordinators_killed, 3);
    assert!(report.comparison.ends_with("0 differ\n"), "{}", report.comparison);
    assert!(report.moved.contains("it still has 0 here, and 0 withheld"), "{}", report.moved);
}
