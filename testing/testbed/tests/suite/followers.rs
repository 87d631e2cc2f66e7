//! Web node, reporter and publisher are ready exactly while they have all events: also under steady order flow, and after the log was
//! archived while they were down.

use crate::support::Cluster;
use crate::support::web::HttpClient;
use cluster::Role;
use launcher::LocalPlan;
use node::process::StopOnDrop;
use node::{NodeEntry, Shutdown};
use rustix::process::Signal;
use test_support::wait;
use testbed::load::{self, Pace, Plan, RunLength, plan_for_cluster};
use wire::Nanos;

/// Small segments and many snapshots, so that the log is archived soon.
const MORE: &str = r#"
[log]
segment = "64KiB"
retain = "since-snapshot"

[snapshot]
commands = 500
keep = 1
"#;

fn is_ready(node: &NodeEntry) -> bool {
    let monitoring = HttpClient { address: node.metrics.unwrap(), token: None };
    monitoring.try_request("GET", "/readyz", None, "").is_ok_and(|answer| answer.status == 200)
}

/// Sends orders without a pause until the guard is dropped.
fn trade_on(cluster: &Cluster) -> StopOnDrop {
    let flow = Plan {
        pace: Pace::Rate(500),
        amount: RunLength::Time(Nanos(u64::MAX)),
        ..plan_for_cluster(cluster.cluster.configuration())
    };
    let shutdown = Shutdown::default();
    let until = shutdown.clone();
    // Other tests check the result of the load.
    std::thread::spawn(move || load::run(&flow, &until, &mut |_| {}));
    StopOnDrop(shutdown)
}

#[test]
fn followers_are_ready_exactly_while_they_have_all_events() {
    // Without API keys, so that all sessions are free for the load.
    let plan = LocalPlan { reporters: 1, publishers: 1, more: MORE.to_owned(), ..LocalPlan::default() };
    let mut cluster = Cluster::start(&plan);
    let configuration = cluster.cluster.configuration().clone();
    let followers: Vec<_> =
        [Role::Reporter, Role::Publisher].into_iter().flat_map(|role| configuration.nodes_of(role)).collect();
    let all_are_ready = || followers.iter().all(|node| is_ready(node));
    wait::until("the followers are ready", all_are_ready);
    let trading = trade_on(&cluster);
    followers.iter().for_each(|node| cluster.cluster.kill(&node.name).unwrap());
    let archived = || {
        let loggers = configuration.nodes_of(Role::Logger);
        let archives = loggers.map(|logger| configuration.data_of(logger).join("log/archive"));
        archives.into_iter().all(|archive| std::fs::read_dir(archive).is_ok_and(|files| files.count() > 1))
    };
    wait::until("the log is archived", archived);
    followers.iter().for_each(|node| cluster.cluster.start_node(node).unwrap());
    wait::until("the followers are ready under steady flow", all_are_ready);

    // Without any logger they are not ready.
    let loggers: Vec<_> = configuration.nodes_of(Role::Logger).map(|logger| logger.name.clone()).collect();
    loggers.iter().for_each(|logger| cluster.cluster.signal(logger, Signal::STOP).unwrap());
    wait::until("none is ready", || followers.iter().all(|node| !is_ready(node)));
    loggers.iter().for_each(|logger| cluster.cluster.signal(logger, Signal::CONT).unwrap());
    wait::until("the followers are ready again", all_are_ready);
    drop(trading);
    cluster.stop();
}
