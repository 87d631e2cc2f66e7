//! Three hosts whose gateways and journals take the events from the engine of their own process.

use crate::support::client::Client;
use crate::support::{Cluster, PATIENCE};
use cluster::Role;
use journal::{Expected, ScannedRecord};
use launcher::{LocalCluster, LocalPlan, Shape, metrics};
use node::{NodeEntry, Shutdown};
use std::ops::ControlFlow;
use std::path::Path;
use test_support::wait;
use wire::Event;

/// The events that the running engines have multicast so far.
fn multicast_events(cluster: &LocalCluster) -> u64 {
    let of_engine = |engine: &NodeEntry| {
        let (_, text) = metrics::get(engine.metrics?, "/metrics").ok()?;
        let sample = metrics::samples(&text).find(|it| it.name == "lockstep_engine_multicast_events_total");
        // An engine that has just started serves its metrics before it has registered this one.
        Some(sample?.value as u64)
    };
    cluster.configuration().nodes_of(Role::Engine).filter_map(of_engine).sum()
}

/// Places orders until one is answered although no engine has multicast anything meanwhile. On a busy machine,
/// a reader may leave its engine for a while at any time.
fn trade_until_nothing_is_multicast(cluster: &LocalCluster, client: &mut Client, prefix: &str) {
    let mut orders = 0;
    wait::until("an order is answered without a multicast", || {
        orders += 1;
        let before = multicast_events(cluster);
        client.order_until(&format!("{prefix}{orders}-"), |answer| answer.contains("|150=0|"));
        multicast_events(cluster) == before
    });
}

/// The stored events that name no engine.
fn unnamed_events(journal: &Path) -> Vec<Vec<u8>> {
    let mut events = Vec::new();
    let mut visit = |record: ScannedRecord<'_>| {
        if Event::read(record.message).unwrap().header().is_unnamed() {
            events.push(record.message.to_vec());
        }
        ControlFlow::Continue(())
    };
    journal::scan(journal, Expected { cluster: None, stream: None }, 0, &mut visit).unwrap();
    events
}

#[test]
fn events_are_multicast_only_while_a_host_lacks_its_engine_and_the_journals_stay_equal() {
    let mut running = Cluster::start(&LocalPlan::of(Shape::ThreeHosts));
    let mut client = Client::log_on_when_ready(running.fix_addresses()[0]);
    let cluster = &mut running.cluster;
    trade_until_nothing_is_multicast(cluster, &mut client, "before");

    let engine = cluster.configuration().node("engine-1").unwrap().clone();
    cluster.kill(&engine.name).unwrap();
    let (before, mut orders) = (multicast_events(cluster), 0);
    wait::until("another engine multicasts the events", || {
        orders += 1;
        client.order_until(&format!("without{orders}-"), |answer| answer.contains("|150=0|"));
        multicast_events(cluster) > before
    });

    cluster.start_node(&engine).unwrap();
    trade_until_nothing_is_multicast(cluster, &mut client, "after");
    cluster.wait_until_settled(PATIENCE, &Shutdown::default()).unwrap();
    let configuration = cluster.configuration().clone();
    running.cluster.stop().unwrap();

    let journal = |logger| unnamed_events(&configuration.data_of(logger).join("events"));
    let [one, other] = &configuration.event_loggers().map(journal).collect::<Vec<_>>()[..] else {
        panic!("two loggers keep a journal");
    };
    let common = one.len().min(other.len());
    assert!(common >= 3, "only {common} events name no engine");
    assert!(one[..common] == other[..common], "the journals differ");
}
