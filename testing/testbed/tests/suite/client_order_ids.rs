//! A client order id is a duplicate for the whole trading day, though the engines remember few of them.

use crate::support;
use crate::support::Cluster;
use crate::support::client::{Client, value};
use launcher::LocalPlan;
use node::Shutdown;
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;
use test_support::wait;

/// Ids that the engines remember, and a timing for busy test machines.
pub(crate) const SECTIONS: &str = "
[engine]
resting_orders = 64
names = 200

[timing]
failover = \"600ms\"
takeover = \"400ms\"
status = \"20ms\"
";

/// More orders than the engines remember.
const ORDERS: usize = 300;

/// Enters an order and returns its last report. While the gateway's index is behind, the client has to send it again.
fn enter(client: &mut Client, name: &str) -> String {
    let named = format!("|11={name}|");
    loop {
        client.immediate_order(name);
        let report = client.take_message(|message| message.contains(&named) && !message.contains("|150=0|"));
        if !report.contains("send the request again") {
            return report;
        }
        std::thread::park_timeout(Duration::from_millis(5));
    }
}

pub(crate) fn assert_duplicate(client: &mut Client, name: &str) {
    let report = enter(client, name);
    assert_eq!((value(&report, 150), value(&report, 103)), ("8", "6"), "{report}");
}

pub(crate) fn assert_accepted(client: &mut Client, name: &str) {
    let report = enter(client, name);
    assert_eq!(value(&report, 150), "4", "{report}");
}

#[test]
fn the_first_id_of_the_day_is_a_duplicate_also_after_a_restart_and_at_another_gateway() {
    let plan = LocalPlan { gateways: 2, more: SECTIONS.to_owned(), ..LocalPlan::default() };
    let mut running = Cluster::start(&plan);
    let [first, second] = running.fix_addresses()[..] else { panic!("there are two gateways") };
    let mut client = Client::log_on(first);
    for order in 0..ORDERS {
        assert_accepted(&mut client, &format!("order-{order}"));
    }
    assert_duplicate(&mut client, "order-0");

    running.cluster.kill("gateway-1").unwrap();
    let gateway = running.cluster.configuration().node("gateway-1").unwrap().clone();
    running.cluster.start_node(&gateway).unwrap();
    running.cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let mut client = Client::log_on_when_ready(first);
    assert_duplicate(&mut client, "order-0");
    assert_accepted(&mut client, "after the restart");
    drop(client);

    let mut client = Client::log_on_when_ready(second);
    assert_duplicate(&mut client, "order-1");
    assert_accepted(&mut client, "elsewhere");
    running.stop();
}

#[test]
fn a_gateway_begins_with_the_index_of_another_one_that_runs() {
    let plan = LocalPlan {
        gateways: 2,
        sequencers: 1,
        engines: 1,
        loggers: 1,
        supervisors: 1,
        more: SECTIONS.to_owned(),
        ..LocalPlan::default()
    };
    let mut running = Cluster::start(&plan);
    let [first, second] = running.fix_addresses()[..] else { panic!("there are two gateways") };
    let configuration = running.cluster.configuration().clone();
    let [one, other] = ["gateway-1", "gateway-2"].map(|name| configuration.node(name).unwrap().clone());
    let ids = |node| configuration.data_of(node).join("ids");
    let mut client = Client::log_on(first);
    for order in 0..ORDERS {
        assert_accepted(&mut client, &format!("order-{order}"));
    }
    drop(client);
    // The first gateway writes its index when it stops, and goes on with it.
    running.cluster.stop_node("gateway-1").unwrap();
    running.cluster.start_node(&one).unwrap();
    wait::until("the gateway listens", || TcpStream::connect(first).is_ok());
    running.cluster.stop_node("gateway-2").unwrap();
    std::fs::remove_dir_all(ids(&other)).unwrap();
    let mut client = Client::log_on_when_ready(first);
    assert_accepted(&mut client, "before the copy");

    let [from, to] = [&one, &other].map(|node| ids(node).display().to_string());
    let copy = || {
        let output = Command::new(support::lockstep()).args(["copy-ids", &from, &to]).output().unwrap();
        (
            output.status.success(),
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
        )
    };
    let (is_copied, words) = copy();
    assert!(is_copied && words.contains("copied 300 ids"), "{words}");
    let (is_copied, words) = copy();
    assert!(!is_copied && words.contains("is not empty"), "{words}");
    assert_accepted(&mut client, "behind the copy");
    drop(client);

    running.cluster.start_node(&other).unwrap();
    wait::until("the gateway listens", || TcpStream::connect(second).is_ok());
    let mut client = Client::log_on_when_ready(second);
    for name in ["order-0", "order-299", "before the copy", "behind the copy"] {
        assert_duplicate(&mut client, name);
    }
    assert_accepted(&mut client, "at the other gateway");
    let log = std::fs::read_to_string(configuration.data_of(&other).join("node.log")).unwrap();
    assert!(log.contains("continues after this event ids=300"), "{log}");
    running.stop();
}
