//! A settlement of many slices continues on another host when the leading host is killed.

use crate::support::Cluster;
use exchange_messages::Money;
use launcher::{LocalPlan, Shape};
use rustix::process::{Signal, kill_process};
use serde_json::Value;
use test_support::wait;
use testbed::bench::positions::{Holders, SYMBOL};
use wire::Nanos;

/// With four positions in a slice and a pause of 2 ms after each, the settlement lasts at least 0.3 s on any machine.
/// The assertions hold wherever the kill falls.
const POSITIONS: usize = 600;

#[test]
fn every_position_is_paid_once_if_the_host_of_the_hot_engine_dies_during_the_settlement() {
    let more = "[engine]\nresting_orders = 1024\n".to_owned();
    let mut running = Cluster::start(&LocalPlan { sessions: 1, more, ..LocalPlan::of(Shape::ThreeHosts) });
    let mut holders = Holders::prepare(&running.cluster, POSITIONS).unwrap();
    let host = wait::found("an engine is hot", || {
        let status = running.cluster.console(&["status", "--once"]).ok()?;
        let hot = status.lines().find(|line| line.starts_with("engine-") && line.contains(" hot,"))?;
        let configuration = running.cluster.configuration();
        let node = configuration.nodes.iter().find(|node| hot.split(' ').next() == Some(&node.name))?;
        Some(configuration.process_name(node).to_owned())
    });

    let (processes, clock) = (running.cluster.processes(), running.cluster.clock());
    let (_, process) = processes.into_iter().find(|(name, _)| *name == host).unwrap();
    let mut killed_at = Nanos(0);
    let kill = || {
        kill_process(process, Signal::KILL).unwrap();
        killed_at = clock.now();
    };
    let (reports, _) = holders.settle(&running.cluster, kill).unwrap();
    // This tells the launcher that the host's end is intended.
    running.cluster.kill_process(&host).unwrap();

    let later = reports.iter().filter(|report| report.transact_time > killed_at).count();
    println!("{later} of {POSITIONS} positions were paid after the kill");
    for report in reports {
        assert_eq!(report.paid, Money(if report.quantity > 0 { 750_000 } else { 250_000 }), "{report:?}");
    }
    // Each account began with 1.00. A buyer paid 0.60 and received 0.75; a seller paid 0.40 and received 0.25.
    assert_eq!(holders.final_balances().unwrap(), [Money(1_150_000), Money(850_000)].repeat(POSITIONS / 2));
    let contract = wait::found("the loggers have the whole settlement", || {
        let shown = running.cluster.console(&["contract", "show", SYMBOL, "--json"]).ok()?;
        let contract = serde_json::from_str::<Value>(&shown).unwrap()["contracts"][0].take();
        (contract["state"] == "settled").then_some(contract)
    });
    assert_eq!(contract["pool"], "0.000000");
    running.stop();
}
