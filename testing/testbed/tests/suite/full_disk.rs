//! A full disk ends no node, whether it holds the log lines or the journal.

use crate::support::PATIENCE;
use crate::support::binaries;
use exchange_config::ExchangeConfiguration as _;
use launcher::LocalPlan;
use node::{Clock, Configuration};
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use test_support::skip::script_skipped;
use watch::board::StatusBoard;

#[test]
fn a_node_continues_when_its_log_lines_cannot_be_written() {
    let directory = tempfile::tempdir().unwrap();
    let configuration = Configuration::load(&LocalPlan::default().write(directory.path()).unwrap()).unwrap();
    let node = configuration.node("supervisor-1").unwrap();
    let mut board = StatusBoard::open(&configuration, None).unwrap();
    let mut process = Command::new(binaries().join("supervisor"))
        .args(["--node", "supervisor-1", "--with-parent", "--config"])
        .arg(&configuration.path)
        // A write to this device fails, as on a full disk.
        .stderr(File::options().write(true).open("/dev/full").unwrap())
        .spawn()
        .unwrap();
    let clock = Clock::start();
    let until = clock.now().saturating_add(PATIENCE);
    while board.status(node.id).is_none() {
        board.poll(clock.now()).unwrap();
        assert_eq!(process.try_wait().unwrap(), None, "it ended");
        assert!(clock.now() < until, "nothing is heard of it");
        std::thread::park_timeout(Duration::from_millis(5));
    }
    let pid = Pid::from_raw(i32::try_from(process.id()).unwrap()).unwrap();
    kill_process(pid, Signal::TERM).unwrap();
    assert!(process.wait().unwrap().success());
}

#[test]
fn a_logger_with_a_full_disk_stores_nothing_and_continues_when_there_is_space_again() {
    let chaos = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scripts/chaos"))
        .args(["full-disk", "--times", "2", "--failover", "600ms", "--patience", "60"])
        .env("LOCKSTEP_BINARIES", binaries())
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let output =
        String::from_utf8_lossy(&chaos.stdout).into_owned() + &*String::from_utf8_lossy(&chaos.stderr);
    if script_skipped(&chaos) {
        return;
    }
    assert!(chaos.status.success(), "{output}");
    assert!(output.contains("fill the disk of logger-1"), "{output}");
}
