//! Metrics and probes over real sockets.

use super::Metrics;
use super::http::MAX_CONNECTIONS;
use crate::health::Health;
use crate::{Clock, Configuration, Dialect};
use cluster::Status;
use cluster::status::{Detail, Traffic};
use exchange_schema::ExchangeSchema;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream};
use std::path::Path;
use wire::{Epoch, Incarnation, Nanos, NodeId, Outbound, Position, Seq};

/// Serves the metrics of a gateway.
fn serve_metrics() -> (&'static Health, SocketAddr, Clock) {
    let text = include_str!("../../../../deploy/examples/one-machine.toml");
    let configuration =
        Configuration::parse_for(Dialect::plain(&ExchangeSchema), Path::new("cluster.toml"), text).unwrap();
    let (health, clock) = (&*Box::leak(Box::new(Health::new())), Clock::start());
    let metrics = Metrics::of(&configuration, configuration.node("gateway-1").unwrap(), health, clock);
    let address = metrics.serve(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0)).unwrap();
    (health, address, clock)
}

fn get(address: SocketAddr, path: &str) -> (String, String) {
    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: here\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().to_owned(), body.to_owned())
}

fn gateway(open: bool) -> Status {
    Status {
        cluster: 1,
        node: NodeId(5),
        process: 1,
        at: Nanos(1),
        epoch: Epoch(3),
        position: Position { seq: Seq(70), ..Position::GENESIS },
        lag: 0,
        traffic: Traffic::default(),
        detail: Detail::Gateway {
            incarnation: Incarnation(1),
            open,
            connections: 9,
            sessions: 8,
            in_flight: 0,
            in_flight_limit: 100,
            unanswered: 0,
            halted: false,
            overload: None,
            shed: 0,
            outbound: Outbound(1),
            committed: Seq(70),
            void: 0,
        },
    }
}

#[test]
fn a_node_is_ready_once_it_does_its_work_and_unhealthy_once_a_thread_hangs() {
    let (health, address, clock) = serve_metrics();
    assert_eq!(get(address, "/healthz").0, "200", "a node that is starting is healthy");
    assert_eq!(get(address, "/readyz").0, "503");
    // A cycle that is never too old, however slow this machine is.
    let duty_cycle = health.begin_duty_cycle(Nanos(u64::MAX));
    health.set_status(gateway(false));
    let (status, why) = get(address, "/readyz");
    assert_eq!((&*status, &*why), ("503", "this gateway takes no clients yet\n"));
    health.set_status(gateway(true));
    assert_eq!(get(address, "/readyz").0, "200");
    let (_, text) = get(address, "/metrics");
    let line = "lockstep_gateway_sessions{cluster=\"demo\",node=\"gateway-1\",role=\"gateway\"} 8\n";
    assert!(text.contains(line) && text.contains("# TYPE lockstep_takeovers_total counter\n"), "{text}");
    health.set_problem("disk", Some("the disk is full".to_owned()));
    assert_eq!(get(address, "/readyz"), ("503".to_owned(), "the disk is full\n".to_owned()));
    assert_eq!(get(address, "/healthz").0, "200", "a restart would not help");
    health.set_problem("disk", None);
    health.record_peer(Nanos(clock.now().0 - 10 * Nanos::SECOND.0));
    for path in ["/healthz", "/readyz"] {
        let (status, why) = get(address, path);
        assert!(
            status == "503" && why.starts_with("nothing has been received from another node for 1"),
            "{status} {why}"
        );
    }
    health.record_peer(Nanos(u64::MAX));
    assert_eq!(get(address, "/healthz").0, "200");
    duty_cycle.begin_cycle(Nanos(clock.now().0 - 3 * Nanos::SECOND.0));
    for path in ["/healthz", "/readyz"] {
        let (status, why) = get(address, path);
        assert!(status == "503" && why.contains("hangs: its last duty cycle began"), "{status} {why}");
    }
    assert_eq!(get(address, "/anything").0, "404");
}

#[test]
fn clients_that_send_slowly_delay_neither_other_clients_nor_the_node() {
    let (health, address, _) = serve_metrics();
    let slow: Vec<_> = (0..3 * MAX_CONNECTIONS)
        .map(|_| {
            let mut stream = TcpStream::connect(address).unwrap();
            stream.write_all(b"GET /metrics HT").unwrap();
            stream
        })
        .collect();
    // The duty cycle never waits for a connection, and one more client is served.
    health.set_status(gateway(true));
    let (status, text) = get(address, "/metrics");
    assert!(status == "200" && text.contains("lockstep_epoch{"), "{text}");
    // It has not waited for the others to time out: the last of them is still connected.
    let mut last = &slow[slow.len() - 1];
    last.write_all(b"TP/1.1\r\n\r\n").unwrap();
    assert!(std::io::read_to_string(last).unwrap().starts_with("HTTP/1.1 200"));
}
