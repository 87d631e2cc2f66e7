//! `scripts/lab`: a cluster whose nodes have network namespaces of their own, with packet loss and partitions.
//!
//! The tests need root and a kernel with network namespaces; without them they are skipped.

use crate::support;
use exchange_config::ExchangeConfiguration as _;
use node::Configuration;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::{Mutex, PoisonError};
use test_support::skip::{SKIP_STATUS, script_skipped};
use testbed::cluster::checker_inputs;

/// The tests run one after the other: two clusters would compete for cores, and nodes that only wait for one would count as failed.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

fn script() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scripts/lab")
}

/// A lab for one test. It is removed on drop.
struct Lab {
    id: String,
    directory: tempfile::TempDir,
}

impl Lab {
    /// Starts a lab. `None` if this machine cannot run one.
    fn up(options: &[&str]) -> Option<Self> {
        let id = format!("t{}", std::process::id());
        let lab = Self { id, directory: tempfile::tempdir().unwrap() };
        let data = lab.directory.path().to_str().unwrap().to_owned();
        let up = lab.run(&[&["up", "--data", &data], options].concat());
        if script_skipped(&up) {
            return None;
        }
        assert!(up.status.success(), "{}", text_of(&up));
        Some(lab)
    }

    fn run(&self, command: &[&str]) -> Output {
        Command::new(script())
            .args(["--lab", &self.id])
            .args(command)
            .env("LOCKSTEP_BINARIES", support::binaries())
            .stdin(Stdio::null())
            .output()
            .unwrap()
    }

    /// Runs a command that must succeed, and returns its output.
    fn must(&self, command: &[&str]) -> String {
        let output = self.run(command);
        assert!(output.status.success(), "{command:?}: {}", text_of(&output));
        String::from_utf8(output.stdout).unwrap()
    }

    /// Drives two seconds of order flow from the client's host. Returns the directory of the clients' records.
    fn load(&self, clients: &str, seed: &str) -> PathBuf {
        let directory = self.directory.path().join(format!("records-{seed}"));
        let records = directory.to_str().unwrap();
        let load = ["exec", "client", "lockstep", "load", "--seconds", "2", "--rate", "400"];
        let logon = ["--passwords", "passwords.toml", "--allow-unencrypted"];
        self.must(
            &[&load[..], &logon, &["--clients", clients, "--seed", seed, "--records", records]].concat(),
        );
        directory
    }

    fn settled(&self) -> String {
        self.must(&["exec", "client", "lockstep", "status", "--until", "settled", "--patience", "20"])
    }

    /// The processes that use this lab's files.
    fn processes(&self) -> Vec<PathBuf> {
        let config = self.directory.path().join("cluster.toml");
        let has_config = |entry: &std::fs::DirEntry| {
            let line = std::fs::read(entry.path().join("cmdline")).unwrap_or_default();
            line.split(|byte| *byte == 0).any(|argument| argument == config.as_os_str().as_encoded_bytes())
        };
        let entries = std::fs::read_dir("/proc").unwrap().filter_map(Result::ok);
        entries.filter(has_config).map(|entry| entry.path()).collect()
    }

    fn namespaces(&self) -> usize {
        let list = Command::new("ip").args(["netns", "list"]).output().unwrap();
        let prefix = format!("ls-{}-", self.id);
        String::from_utf8(list.stdout).unwrap().lines().filter(|line| line.starts_with(&prefix)).count()
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        self.run(&["down"]);
    }
}

fn text_of(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &*String::from_utf8_lossy(&output.stderr)
}

/// The line of a table that begins with this name. The table of hosts comes before that of the nodes.
fn line<'a>(table: &'a str, name: &str, which: usize) -> &'a str {
    let lines = table.lines().filter(|line| line.split(' ').next() == Some(name));
    lines.clone().nth(which).unwrap_or_else(|| panic!("no line {which} of {name} in {table}"))
}

#[test]
fn nothing_is_lost_with_packet_loss_and_a_logger_that_is_partitioned_and_reconnected() {
    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let Some(lab) = Lab::up(&["--loggers", "3", "--sessions", "4"]) else { return };
    assert_eq!(lab.processes().len(), 13, "a process for each node, and two engines' keepers");
    assert_eq!(lab.namespaces(), 13, "one for each node, the client and the switch");

    lab.must(&["loss", "engine-2", "5%"]);
    lab.must(&["loss", "logger-2", "5%"]);
    let lossy = lab.load("CLIENT1,CLIENT2", "1");
    let hosts = lab.must(&["status"]);
    for name in ["engine-2", "logger-2"] {
        assert!(
            line(&hosts, name, 0).contains("packets lost so far"),
            "nothing was lost on the way: {hosts}"
        );
    }
    assert!(!line(&hosts, "engine-1", 0).contains("lost"), "{hosts}");

    lab.must(&["cut", "logger-3"]);
    let during = lab.load("CLIENT3,CLIENT4", "2");
    let cut = lab.must(&["status"]);
    assert!(line(&cut, "logger-3", 1).contains("no report yet"), "a cut host is heard: {cut}");
    assert!(line(&cut, "logger-1", 1).contains("synced"), "{cut}");
    lab.must(&["heal"]);
    let settled = lab.settled();
    assert!(settled.contains("engines agree up to position"), "{settled}");

    lab.must(&["freeze", "engine-2"]);
    let frozen = lab.must(&["status"]);
    assert!(line(&frozen, "engine-2", 0).contains("frozen"), "{frozen}");
    lab.must(&["thaw", "engine-2"]);
    lab.must(&["kill", "logger-1"]);
    lab.must(&["start", "logger-1"]);
    lab.settled();

    lab.must(&["down"]);
    assert_eq!((lab.processes(), lab.namespaces()), (Vec::new(), 0));
    lab.must(&["down"]);

    let configuration = Configuration::load(&lab.directory.path().join("cluster.toml")).unwrap();
    let verdict = checker::check(&checker_inputs(&configuration, vec![lossy, during]), &mut |_| {}).unwrap();
    assert!(verdict.is_clean() && verdict.counts.acknowledged > 0, "{verdict}");
}

#[test]
fn nodes_communicate_again_after_their_network_interfaces_were_deleted_and_recreated() {
    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let Some(lab) = Lab::up(&["--sessions", "4"]) else { return };
    let configuration = Configuration::load(&lab.directory.path().join("cluster.toml")).unwrap();
    for node in &configuration.nodes {
        lab.must(&["recreate", &node.name]);
    }
    lab.settled();
    let loaded = lab.load("CLIENT1,CLIENT2", "1");
    for node in &configuration.nodes {
        let log = std::fs::read_to_string(configuration.data_of(node).join("node.log")).unwrap();
        assert!(log.contains("its groups are joined again"), "{}: {log}", node.name);
    }
    lab.must(&["down"]);
    let verdict = checker::check(&checker_inputs(&configuration, vec![loaded]), &mut |_| {}).unwrap();
    assert!(verdict.is_clean() && verdict.counts.acknowledged > 0, "{verdict}");
}

/// The leading sequencer, the hot engine, a logger, a supervisor and a gateway are cut off together. Their frames are not committed, and
/// the other nodes continue without them.
#[test]
fn the_majority_of_a_partitioned_cluster_continues_and_the_minority_rejoins_it() {
    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let directory = tempfile::tempdir().unwrap();
    let chaos = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scripts/chaos"))
        .args(["split", "--lab", "--times", "1", "--rate", "200", "--failover", "600ms", "--patience", "40"])
        .args([Path::new("--keep"), directory.path()])
        .env("LOCKSTEP_BINARIES", support::binaries())
        .stdin(Stdio::null())
        .output()
        .unwrap();
    if script_skipped(&chaos) {
        return;
    }
    let output = text_of(&chaos);
    assert!(chaos.status.success(), "{output}");
    assert!(output.contains("GOAL rounds_after_which_all_was_well 2 2 met"), "{output}");
}

#[test]
fn the_script_names_what_is_missing_if_a_machine_cannot_run_a_lab() {
    let directory = tempfile::tempdir().unwrap();
    let up = Command::new("/bin/bash")
        .arg(script())
        .args(["--lab", "none", "up"])
        // No tool is found in this path. Without root, the script ends before it searches.
        .env("PATH", directory.path())
        .output()
        .unwrap();
    assert_eq!(up.status.code(), Some(SKIP_STATUS), "{}", text_of(&up));
    let output = text_of(&up);
    assert!(
        output.contains("apt-get install iproute2 nftables") || output.contains("needs root"),
        "{output}"
    );
    assert_eq!(output.lines().count(), 1, "{output}");
}
