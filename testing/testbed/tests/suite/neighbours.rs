//! Clients that read little, send garbage or are idle, all at once: the gateway ends the abusive connections, and serves the client that trades.

use crate::support;
use crate::support::Cluster;
use crate::support::PATIENCE;
use launcher::LocalPlan;
use node::Shutdown;
use std::net::SocketAddr;
use test_support::wait;
use testbed::clients::abusive::{self, AbusiveClient, Behaviour};
use testbed::clients::idle::{self, IdleClients};
use testbed::load::{self, Pace, Plan, RunLength};
use wire::Nanos;

const IDLE: u32 = 300;
/// In seconds. Beside the abusive clients on one core, the idle ones miss a heartbeat of one second.
const HEARTBEAT: u64 = 15;

#[test]
fn a_client_is_served_beside_abusive_and_idle_ones() {
    let more = format!("{}{}", abusive::settings(4), idle::settings(IDLE));
    let plan = LocalPlan { sessions: 1, more, ..LocalPlan::default() };
    let cluster = Cluster::start(&plan);
    let (gateway, shutdown) = (cluster.fix_addresses()[0], Shutdown::default());

    let mut idle_clients = IdleClients::start(&support::lockstep(), gateway, IDLE, HEARTBEAT).unwrap();
    idle_clients
        .wait_until_all(|status| status.logged_on, PATIENCE, &shutdown)
        .unwrap_or_else(|e| panic!("{e:#}"));
    let mut names = abusive::comp_ids();
    let mut start = |behaviour| AbusiveClient::start(behaviour, gateway, &names.next().unwrap()).unwrap();
    let [reads, slow, never] =
        [Behaviour::Reads, Behaviour::ReadsSlowly, Behaviour::NeverReads].map(&mut start);
    let [garbage, unauthenticated] = [Behaviour::Garbage, Behaviour::GarbageFirst].map(&mut start);

    let new = Plan::new(vec![SocketAddr::V4(gateway)], plan.comp_ids(), plan.instruments.clone());
    let trading = Plan { pace: Pace::Rate(200), amount: RunLength::Time(Nanos::SECOND), ..new };
    let report = load::run(&trading, &shutdown, &mut |_| {}).unwrap();
    assert!(report.is_clean() && report.sent.total() > 100, "{report}");

    wait::until("the client that never reads is logged out, and connects again", || {
        never.counters().connections > 1
    });
    wait::until("connections without a Logon are closed", || unauthenticated.counters().connections > 2);
    wait::until("garbage is read and dropped", || garbage.counters().garbage > 1 << 20);
    let (all, some) = (reads.counters(), slow.counters());
    assert_eq!(all.connections, 1, "many requests are no abuse");
    assert!(0 < some.bytes_read && some.bytes_read < all.bytes_read, "{some} beside {all}");
    idle_clients
        .wait_until_all(|status| status.heartbeats, PATIENCE, &shutdown)
        .unwrap_or_else(|e| panic!("{e:#}"));

    drop((reads, slow, never, garbage, unauthenticated, idle_clients));
    cluster.stop();
}
