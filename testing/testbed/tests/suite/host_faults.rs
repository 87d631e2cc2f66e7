//! What hosts and service managers do to a process: signals, limits, and logs that are not read.

use crate::support::client::Client;
use crate::support::hosts::text_of;
use crate::support::{Cluster, lockstep};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalPlan, Shape, metrics};
use node::Configuration;
use rustix::process::{Pid, Signal, kill_process};
use std::io::Write;
use std::net::SocketAddrV4;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{Child, Command, Stdio};
use test_support::wait;

/// A cluster in one process, started as a service manager does. It is killed on drop.
struct Host {
    process: Child,
    configuration: Configuration,
    _directory: tempfile::TempDir,
}

impl Host {
    /// `prepare` is a shell command that runs before it, in its directory.
    fn start(prepare: &str, errors: Stdio) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let config = LocalPlan::of(Shape::Development).write(directory.path()).unwrap();
        node::FoundingOrder::of(&Configuration::load(&config).unwrap()).give().unwrap();
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{prepare} && exec \"$0\" node --node host-1")]).arg(lockstep());
        let process = shell.current_dir(directory.path()).stderr(errors).spawn().unwrap();
        Self { process, configuration: Configuration::load(&config).unwrap(), _directory: directory }
    }

    fn wait_for_gateway(&mut self, status: u16, words: &str) -> SocketAddrV4 {
        let gateway = self.configuration.node("gateway-1").unwrap();
        wait::until(&format!("/readyz is {status}"), || {
            assert_eq!(self.process.try_wait().unwrap(), None, "the process has ended");
            answers(gateway.metrics.unwrap(), status, words)
        });
        gateway.fix.unwrap()
    }

    fn trade(&mut self) {
        let mut client = Client::log_on_when_ready(self.wait_for_gateway(200, "ready"));
        client.order("first");
        client.wait_for_report("first", '0');
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        // An error means that it has ended.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Whether `/readyz` has this status and contains these words.
fn answers(address: SocketAddrV4, status: u16, words: &str) -> bool {
    metrics::get(address, "/readyz").is_ok_and(|(found, body)| found == status && body.contains(words))
}

#[test]
fn a_process_trades_and_stops_although_its_log_is_not_read() {
    // A socket, as the journal of systemd has one.
    let (_reader, mut writer) = UnixStream::pair().unwrap();
    writer.set_nonblocking(true).unwrap();
    while writer.write(b"\n").is_ok() {}
    writer.set_nonblocking(false).unwrap();
    let mut host = Host::start("true", OwnedFd::from(writer).into());
    host.trade();
    kill_process(Pid::from_child(&host.process), Signal::TERM).unwrap();
    wait::until("it ends", || host.process.try_wait().unwrap().is_some());
    assert!(host.process.wait().unwrap().success());
}

#[test]
fn sighup_does_not_end_a_process() {
    let mut host = Host::start("true", Stdio::inherit());
    host.wait_for_gateway(200, "ready");
    kill_process(Pid::from_child(&host.process), Signal::HUP).unwrap();
    host.trade();
}

#[test]
fn a_process_with_the_default_limits_trades_in_a_limited_address_space() {
    for gibibytes in [2, 3, 4, 16, 64] {
        Host::start(&format!("ulimit -v {}", gibibytes << 20), Stdio::inherit()).trade();
    }
}

#[test]
fn a_gateway_is_not_ready_until_it_has_its_index_of_ids() {
    let mut host = Host::start("mkdir -p data/gateway-1 && touch data/gateway-1/ids", Stdio::inherit());
    host.wait_for_gateway(503, "index of used client order ids");
    std::fs::remove_file(host.configuration.data.join("gateway-1/ids")).unwrap();
    host.trade();
}

#[test]
fn an_idle_gateway_without_a_majority_of_the_loggers_is_not_ready_and_rejects_orders_at_once() {
    let mut running = Cluster::start(&LocalPlan::default());
    let mut client = Client::log_on_when_ready(running.fix_addresses()[0]);
    let cluster = &mut running.cluster;
    let gateway = cluster.configuration().node("gateway-1").unwrap().metrics.unwrap();
    cluster.kill("logger-1").unwrap();
    cluster.kill("logger-2").unwrap();
    wait::until("the gateway is not ready", || answers(gateway, 503, "no majority of the loggers"));
    client.order("shed");
    client.wait_for_report("shed", '8');

    let logger = cluster.configuration().node("logger-1").unwrap().clone();
    cluster.start_node(&logger).unwrap();
    wait::until("the gateway is ready again", || answers(gateway, 200, "ready"));
    client.order_until("taken", |report| report.contains("|150=0|"));
}

#[test]
fn a_limit_that_does_not_fit_the_memory_of_an_engine_is_not_raised() {
    let mut host = Host::start(&format!("ulimit -v {}", 2 << 20), Stdio::inherit());
    host.trade();
    let raise = |value: &str| {
        let mut console = Command::new(lockstep());
        console.args([
            "raise-limit",
            "resting_orders",
            value,
            "--by",
            "test",
            "--why",
            "test",
            "--yes",
            "--config",
        ]);
        text_of(&console.arg(&host.configuration.path).output().unwrap())
    };
    let refused = raise("8000000").unwrap_err();
    assert!(refused.contains("give the host more memory"), "{refused}");
    raise(&(host.configuration.venue().engine.resting_orders + 1_000).to_string()).unwrap();
}
