//! A gateway's process that starts while another one runs under its name, as on another host.

use cluster::{Message, NodeHeartbeat, Role};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalPlan, NodeProcess};
use node::{Clock, Configuration, EXIT_MISCONFIGURED};
use std::path::Path;
use std::time::Duration;
use wire::{Epoch, Incarnation, Nanos, Position, Term};

/// The limit for each wait.
const TIMEOUT: Nanos = Nanos(60 * Nanos::SECOND.0);
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(20);

/// Starts the gateway of a cluster without any other node.
fn start_gateway(directory: &Path) -> (Configuration, NodeProcess) {
    let config = LocalPlan::default().write(directory).unwrap();
    let (binary, log) = (&test_support::binaries::path_of("gateway"), directory.join("gateway.log"));
    let process = NodeProcess::start(binary, &config, "gateway-1", &log, &[]).unwrap();
    (Configuration::load(&config).unwrap(), process)
}

/// Sends heartbeats as another process of the gateway until this is true.
fn send_heartbeats_until(configuration: &Configuration, mut done: impl FnMut() -> bool) {
    let mut control = configuration.control_group(configuration.node("gateway-1").unwrap()).unwrap();
    let heartbeat = NodeHeartbeat {
        role: Role::Gateway,
        token: 1,
        incarnation: Incarnation(1),
        epoch: Epoch(1),
        position: Position::GENESIS,
        ready: true,
        term: Term(0),
        digest: None,
    };
    wait_until(|| {
        control.send(Message::Heartbeat(heartbeat));
        done()
    });
}

fn wait_until(mut done: impl FnMut() -> bool) {
    let clock = Clock::start();
    let until = clock.now().saturating_add(TIMEOUT);
    while !done() {
        assert!(clock.now() < until, "timeout");
        std::thread::park_timeout(HEARTBEAT_INTERVAL);
    }
}

#[test]
fn a_second_process_ends_if_the_first_one_continues() {
    let directory = tempfile::tempdir().unwrap();
    let (configuration, mut gateway) = start_gateway(directory.path());
    let mut status = None;
    send_heartbeats_until(&configuration, || {
        status = gateway.exit_status().unwrap();
        status.is_some()
    });
    let log = gateway.log_text();
    assert_eq!(status.and_then(|status| status.code()), Some(i32::from(EXIT_MISCONFIGURED)), "{log}");
    let id = configuration.node("gateway-1").unwrap().id;
    assert!(log.contains(&format!("another process runs as gateway-1 (node {id}) at 127.0.0.1:")), "{log}");
}

#[test]
fn a_second_process_continues_once_the_first_one_has_ended() {
    let directory = tempfile::tempdir().unwrap();
    let (configuration, gateway) = start_gateway(directory.path());
    send_heartbeats_until(&configuration, || gateway.log_text().contains("waiting for it to end"));
    wait_until(|| gateway.log_text().contains("the other process has ended"));
}
