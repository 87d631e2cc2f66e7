//! Failovers with the default of `engine.standby`: those that wait for no timeout, and the one that two engines pay for it.

use crate::support::Cluster;
use crate::support::client::{Client, value};
use cluster::status::Detail;
use cluster::{EngineMode, Role};
use launcher::{LocalCluster, LocalPlan, Shape};
use node::{NodeEntry, Shutdown};
use rustix::process::Signal;
use test_support::wait;
use wire::Nanos;

fn nodes(cluster: &LocalCluster, role: Role) -> Vec<NodeEntry> {
    cluster.configuration().nodes_of(role).cloned().collect()
}

/// The node of this role whose status matches, once there is one.
fn find(
    cluster: &mut LocalCluster,
    role: Role,
    is_match: impl Fn(&cluster::status::Status) -> bool,
) -> NodeEntry {
    let mut found = None;
    wait::until("a node has that status", || {
        cluster.poll().unwrap();
        found = nodes(cluster, role)
            .into_iter()
            .find(|node| cluster.board().status(node.id).is_some_and(&is_match));
        found.is_some()
    });
    found.unwrap()
}

fn leader(cluster: &mut LocalCluster) -> NodeEntry {
    find(cluster, Role::Sequencer, |status| matches!(status.detail, Detail::Sequencer { leads: true, .. }))
}

fn log(cluster: &LocalCluster, node: &NodeEntry) -> String {
    std::fs::read_to_string(cluster.configuration().data_of(node).join("node.log")).unwrap_or_default()
}

/// Starts a cluster with these sections. The successor publishes when this returns.
fn start(more: &str) -> (Cluster, Client) {
    let mut running = Cluster::start(&LocalPlan { more: more.to_owned(), ..LocalPlan::default() });
    let cluster = &mut running.cluster;
    wait::until("both engines publish", || {
        nodes(cluster, Role::Engine).iter().all(|engine| log(cluster, engine).contains("publishing events"))
    });
    let client = Client::log_on_when_ready(running.fix_addresses()[0]);
    (running, client)
}

#[test]
fn a_killed_engine_and_a_killed_sequencer_are_replaced_without_a_timeout() {
    let (mut running, mut client) = start("[timing]\nfailover = \"2s\"\ntakeover = \"60s\"\n");
    let cluster = &mut running.cluster;
    let leading = leader(cluster);
    cluster.kill(&leading.name).unwrap();
    client.order_until("without-the-leader", |answer| answer.contains("|150=0|"));
    let noticed = |supervisor: &NodeEntry| log(cluster, supervisor).contains("its connection is closed");
    wait::until("the supervisors have noticed the exit", || {
        nodes(cluster, Role::Supervisor).iter().all(noticed)
    });

    // Neither a supervisor nor the successor names another hot engine while the client waits.
    nodes(cluster, Role::Supervisor)
        .iter()
        .for_each(|node| cluster.signal(&node.name, Signal::STOP).unwrap());
    let hot = find(cluster, Role::Engine, |status| {
        matches!(status.detail, Detail::Engine { mode: EngineMode::Hot, .. })
    });
    cluster.kill(&hot.name).unwrap();
    client.order("without-the-hot-engine");
    client.wait_for_report("without-the-hot-engine", '0');
}

#[test]
fn a_process_stops_cleanly_after_two_long_handovers_have_timed_out() {
    let more = "[timing]\nfailover = \"5100ms\"\n".to_owned();
    let mut running = Cluster::start(&LocalPlan { more, ..LocalPlan::of(Shape::ThreeHosts) });
    let cluster = &mut running.cluster;
    let leading = leader(cluster);
    // Kill the supervisors, so that nobody can appoint a new leading sequencer or hot engine. At shutdown, these
    // two nodes then each wait the full `timing.failover` for a standby to take over. Together, the waits exceed
    // the 10 seconds that the process allows for the rest of its shutdown.
    for supervisor in nodes(cluster, Role::Supervisor) {
        cluster.kill(&supervisor.name).unwrap();
    }
    let process = cluster.configuration().process_name(&leading).to_owned();
    cluster.stop_process(&process).unwrap();
}

#[test]
fn two_engines_with_a_large_book_recover_from_an_epoch_that_is_lost() {
    const RESTING: usize = 60_000;
    // The order must not expire while the loggers restart.
    let (mut running, mut client) =
        start("[timing]\nfailover = \"2s\"\nmax_order_age = \"10min\"\n[snapshot]\ncommands = 25000\n");
    let cluster = &mut running.cluster;
    let shutdown = Shutdown::default();
    for batch in 0..RESTING / 200 {
        let names: Vec<_> = (0..200).map(|nth| format!("r{batch}-{nth}")).collect();
        names.iter().for_each(|name| client.order(name));
        for name in names {
            let report = client.take_message(|message| message.contains(&format!("|11={name}|")));
            assert_eq!(value(&report, 150), "0", "{report}");
        }
    }
    cluster.wait_until_settled(Nanos(60 * Nanos::SECOND.0), &shutdown).unwrap();

    // Both engines execute an order that no logger stores.
    let (leading, loggers, engines) =
        (leader(cluster), nodes(cluster, Role::Logger), nodes(cluster, Role::Engine));
    loggers.iter().for_each(|logger| cluster.signal(&logger.name, Signal::STOP).unwrap());
    client.order("lost");
    for engine in &engines {
        find(cluster, Role::Engine, |status| {
            status.node == engine.id
                && matches!(status.detail, Detail::Engine { resting, .. } if resting > RESTING as u64)
        });
    }
    let sequencers = nodes(cluster, Role::Sequencer);
    sequencers.iter().chain(&loggers).for_each(|node| cluster.kill(&node.name).unwrap());
    loggers.iter().chain([&leading]).for_each(|node| cluster.start_node(node).unwrap());

    client.wait_for_report("lost", '0');
    for engine in &engines {
        wait::until("it has found its state void", || {
            log(cluster, engine).contains("rebuilding from the log")
        });
        find(cluster, Role::Engine, |status| {
            status.node == engine.id
                && matches!(status.detail, Detail::Engine { ready: true, resting, .. } if resting == RESTING as u64 + 1)
        });
    }
    client.cancel("first", "r0-0");
    client.wait_for_report("first", '4');
    assert!(cluster.board().disagreement().is_none());
}
