//! Whole clusters of real processes on this machine: order flow, packet loss, killed nodes, restarts, and clean exits.
//!
//! The tests run one after the other, since each needs the whole machine.

use crate::support;
use crate::support::PATIENCE;
use checker::{Inputs, Logger};
use cluster::status::Detail;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan};
use node::{Configuration, Shutdown};
use std::io::{BufRead, BufReader};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use testbed::cluster::checker_inputs;
use testbed::load::{self, Files, Pace, Plan, Report, RunLength, fix_addresses};
use wire::{Epoch, Incarnation};

/// The limit for each wait, also on a slow machine.
const WATCHDOG: std::time::Duration = std::time::Duration::from_secs(60);

static MACHINE: Mutex<()> = Mutex::new(());

fn alone() -> MutexGuard<'static, ()> {
    MACHINE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn start_cluster(plan: &LocalPlan, directory: &Path) -> LocalCluster {
    let configuration = Configuration::load(&plan.write(directory).unwrap()).unwrap();
    let mut cluster = LocalCluster::start(configuration, support::binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    cluster
}

fn drive(cluster: &LocalCluster, plan: &LocalPlan, directory: &Path, requests: u64) -> (Report, Files) {
    let gateways = fix_addresses(cluster.configuration());
    let files = Files::in_directory(directory);
    let load = Plan {
        pace: Pace::Window(16),
        amount: RunLength::Requests(requests),
        files: files.clone(),
        ..Plan::new(gateways, plan.comp_ids(), plan.instruments.clone())
    };
    (load::run(&load, &Shutdown::default(), &mut |_| {}).unwrap(), files)
}

/// Stops the cluster, and checks the clients' records and the journals of all loggers.
fn check_records(cluster: LocalCluster, clients: &Path) -> checker::Verdict {
    let configuration = cluster.configuration().clone();
    assert_eq!(cluster.board().disagreement(), None);
    cluster.stop().unwrap();
    let verdict =
        checker::check(&checker_inputs(&configuration, vec![clients.to_owned()]), &mut |_| {}).unwrap();
    assert!(verdict.is_clean(), "{verdict}");
    let counts = verdict.counts;
    assert!(counts.acknowledged > 0 && counts.reports > 0, "nothing was compared: {verdict}");
    verdict
}

#[test]
fn the_reports_of_two_gateways_match_the_journals_of_three_loggers() {
    let _alone = alone();
    let directory = tempfile::tempdir().unwrap();
    let plan = LocalPlan { gateways: 2, ..LocalPlan::default() };
    let mut cluster = start_cluster(&plan, directory.path());
    let (report, _) = drive(&cluster, &plan, directory.path(), 4_000);
    assert!(report.is_clean(), "{report}");
    assert!(report.filled > 0 && report.cancelled > 0 && report.replaced > 0, "{report}");
    cluster.wait_until_settled(PATIENCE, &Shutdown::default()).unwrap();
    support::monitoring::all_nodes_are_healthy(&cluster);
    support::monitoring::the_console_prints_json(&cluster);
    support::monitoring::the_console_shows_what_the_files_take(&cluster);
    support::monitoring::a_supervisor_without_a_majority_is_not_ready(&mut cluster);
    let verdict = check_records(cluster, directory.path());
    let ends: Vec<_> = verdict.logs.iter().map(|log| log.last).collect();
    assert_eq!(ends, [verdict.last; 3]);
    let events: Vec<_> = verdict.journals.iter().map(|journal| journal.events).collect();
    assert_eq!(events, [verdict.counts.events; 3]);
}

#[test]
fn the_demo_keeps_its_promises_with_packet_loss() {
    let _alone = alone();
    let demo = Command::new(support::lockstep())
        .args(["demo", "--seconds", "2", "--rate", "2000", "--loss", "5%"])
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&demo.stdout);
    assert!(demo.status.success(), "{output}\n{}", String::from_utf8_lossy(&demo.stderr));
    let goals: Vec<_> = output.lines().filter(|line| line.starts_with("GOAL ")).collect();
    for goal in
        ["acknowledged_orders_lost 0", "orders_executed_twice 0", "log_verifies yes", "engine_digests_agree"]
    {
        assert!(goals.iter().any(|line| line.contains(goal) && line.ends_with(" met")), "{goal}: {output}");
    }
    assert!(output.ends_with("\nEvery guarantee held.\n") && !output.contains("missed"), "{output}");
    assert!(
        output.contains("retransmit requests"),
        "nothing was repaired, so nothing was lost on the way: {output}"
    );
}

#[test]
fn a_killed_warm_engine_and_a_killed_logger_catch_up_after_their_restart() {
    let _alone = alone();
    let directory = tempfile::tempdir().unwrap();
    let plan = LocalPlan::default();
    let mut cluster = start_cluster(&plan, directory.path());
    let (before, _) = drive(&cluster, &plan, directory.path(), 2_000);
    assert!(before.is_clean(), "{before}");
    let node = |cluster: &LocalCluster, name| cluster.configuration().node(name).unwrap().clone();
    cluster.kill("engine-2").unwrap();
    cluster.kill("logger-1").unwrap();
    // Trading continues without them. It uses other sessions, since the books hold orders of the first ones.
    let later = LocalPlan { sessions: 2, ..plan.clone() };
    let (during, _) = drive(&cluster, &later, directory.path(), 1_000);
    assert_eq!(during.unanswered, 0, "{during}");
    for name in ["logger-1", "engine-2"] {
        let node = node(&cluster, name);
        cluster.start_node(&node).unwrap();
    }
    cluster.wait_until_settled(PATIENCE, &Shutdown::default()).unwrap();
    assert_eq!(cluster.board().disagreement(), None);
    let stamped = cluster.board().leader().unwrap().position;
    let logger = cluster.configuration().data_of(&node(&cluster, "logger-1"));
    cluster.stop().unwrap();
    let inputs = Inputs { loggers: vec![Logger::at(logger)], ..Inputs::default() };
    let verdict = checker::check(&inputs, &mut |_| {}).unwrap();
    assert!(verdict.is_clean(), "{verdict}");
    assert!(verdict.last.seq >= stamped.seq, "the log ends at {}, {} was stamped", verdict.last, stamped);
}

/// A new host replaces a dead one: the same name and address, and an empty disk.
#[test]
fn a_logger_that_lost_its_disk_catches_up_and_votes_again_during_trading() {
    let _alone = alone();
    let directory = tempfile::tempdir().unwrap();
    let plan = LocalPlan::default();
    let mut cluster = start_cluster(&plan, directory.path());
    let (before, _) = drive(&cluster, &plan, directory.path(), 1_000);
    assert!(before.is_clean(), "{before}");
    let logger = cluster.configuration().node("logger-3").unwrap().clone();
    cluster.kill("logger-3").unwrap();
    std::fs::remove_dir_all(cluster.configuration().data_of(&logger)).unwrap();
    cluster.start_node(&logger).unwrap();
    let until = cluster.clock().now().saturating_add(PATIENCE);
    let votes = |cluster: &LocalCluster| {
        let epoch = cluster.board().leader().map(|leader| leader.epoch)?;
        match cluster.board().status(logger.id)?.detail {
            Detail::Logger { incarnation, acknowledged, .. } => {
                Some(incarnation == Incarnation(2) && acknowledged.epoch == epoch && epoch >= Epoch(2))
            }
            _ => None,
        }
    };
    while votes(&cluster) != Some(true) {
        assert!(cluster.clock().now() < until, "it does not vote: {}", cluster.board().table(until));
        cluster.poll().unwrap();
        std::thread::park_timeout(std::time::Duration::from_millis(20));
    }
    // Now its vote is required.
    cluster.kill("logger-1").unwrap();
    let later = LocalPlan { sessions: 2, ..plan.clone() };
    let (after, _) = drive(&cluster, &later, directory.path(), 500);
    assert_eq!(after.unanswered, 0, "{after}");
    let first = cluster.configuration().node("logger-1").unwrap().clone();
    cluster.start_node(&first).unwrap();
    cluster.wait_until_settled(PATIENCE, &Shutdown::default()).unwrap();
    let configuration = cluster.configuration().clone();
    cluster.stop().unwrap();
    let verdict = checker::check(&checker_inputs(&configuration, Vec::new()), &mut |_| {}).unwrap();
    assert!(verdict.is_clean(), "{verdict}");
}

#[test]
fn a_killed_gateway_starts_a_new_incarnation_and_its_clients_trade_again() {
    let _alone = alone();
    let directory = tempfile::tempdir().unwrap();
    let plan = LocalPlan::default();
    let mut cluster = start_cluster(&plan, directory.path());
    let (before, _) = drive(&cluster, &plan, directory.path(), 500);
    assert!(before.is_clean(), "{before}");
    let gateway = cluster.configuration().node("gateway-1").unwrap().clone();
    cluster.kill("gateway-1").unwrap();
    cluster.start_node(&gateway).unwrap();
    let (after, _) = drive_when_open(&cluster, &plan, directory.path());
    assert_eq!(after.unanswered, 0, "{after}");
    cluster.wait_until_settled(PATIENCE, &Shutdown::default()).unwrap();
    assert_eq!(cluster.board().disagreement(), None);
    cluster.stop().unwrap();
}

/// Drives load as soon as the gateway accepts logons: it refuses them while it is catching up.
fn drive_when_open(cluster: &LocalCluster, plan: &LocalPlan, directory: &Path) -> (Report, Files) {
    let gateways = fix_addresses(cluster.configuration());
    let load = Plan {
        pace: Pace::Window(4),
        amount: RunLength::Requests(500),
        ..Plan::new(gateways, plan.comp_ids(), plan.instruments.clone())
    };
    let report = test_support::wait::found("the gateway opens again", || {
        load::run(&load, &Shutdown::default(), &mut |_| {}).ok()
    });
    (report, Files { requests: Some(directory.join("none")), executions: None })
}

#[test]
fn an_interrupted_cluster_leaves_no_process_and_no_port_behind() {
    let _alone = alone();
    let directory = tempfile::tempdir().unwrap();
    let config = LocalPlan::default().write(directory.path()).unwrap();
    let mut up = Command::new(support::lockstep())
        .args(["up", "--config"])
        .arg(&config)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let (sender, lines) = std::sync::mpsc::channel();
    let stdout = BufReader::new(up.stdout.take().unwrap());
    let reading = std::thread::spawn(move || {
        stdout.lines().map_while(Result::ok).for_each(|line| drop(sender.send(line)));
    });
    let next = || lines.recv_timeout(WATCHDOG).expect("the launcher prints a line in time");
    let open = std::iter::repeat_with(next).find(|line| line.contains("takes FIX clients at")).unwrap();
    let address: SocketAddr = open.rsplit(' ').next().unwrap().parse().unwrap();
    assert_eq!(processes_of(&config).len(), 14, "the launcher, eleven nodes and two engines' keepers run");
    let status = Command::new(support::lockstep())
        .args(["status", "--once", "--config"])
        .arg(&config)
        .output()
        .unwrap();
    let table = String::from_utf8_lossy(&status.stdout).into_owned();
    assert!(status.status.success() && table.contains("engine-2") && table.contains("warm"), "{table}");
    rustix::process::kill_process(rustix::process::Pid::from_child(&up), rustix::process::Signal::INT)
        .unwrap();
    std::iter::repeat_with(next).find(|line| line.contains("no process is left")).unwrap();
    assert!(up.wait().unwrap().success());
    reading.join().unwrap();
    assert_eq!(processes_of(&config), Vec::<PathBuf>::new());
    TcpListener::bind(address).expect("the FIX port is free again");
}

/// The processes that run with this configuration.
fn processes_of(config: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir("/proc").unwrap().filter_map(Result::ok);
    let has_config = |entry: &std::fs::DirEntry| {
        let line = std::fs::read(entry.path().join("cmdline")).unwrap_or_default();
        line.split(|byte| *byte == 0).any(|argument| argument == config.as_os_str().as_encoded_bytes())
    };
    entries.filter(has_config).map(|entry| entry.path()).collect()
}
