//! A cluster with one process for each host, each with its own clock, started and ended as a service manager does.

use super::client::{Client, value};
use super::lockstep;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalPlan, Shape, metrics};
use node::{Configuration, FoundingOrder};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output};
use test_support::wait;

/// Timeouts for a busy machine, and limits for little memory.
const SETTINGS: &str = r#"
[timing]
takeover = "200ms"
failover = "800ms"

[engine]
names = 65536
resting_orders = 32768
trades = 16384
levels = 4096
"#;

/// The exit status by which a process asks to be started again.
const TRY_AGAIN: i32 = 75;

/// Hosts are numbered from 1. Their processes are killed on drop.
pub(crate) struct Hosts {
    pub(crate) configuration: Configuration,
    count: usize,
    processes: BTreeMap<usize, Child>,
    directory: tempfile::TempDir,
}

impl Hosts {
    /// Describes and founds one host or three, with more sections. Nothing is started. Addresses are written as `host-N.test`.
    pub(crate) fn new(count: usize, more: &str) -> Self {
        Self::with_webs(count, 0, more)
    }

    /// The same with web nodes, which the test starts. Each has a key of its own participant.
    pub(crate) fn with_webs(count: usize, webs: usize, more: &str) -> Self {
        Self::with_plan(count, more, |plan| plan.webs = webs)
    }

    /// The same with any further nodes, which the test starts.
    pub(crate) fn with_plan(count: usize, more: &str, change: impl FnOnce(&mut LocalPlan)) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let shape = if count == 1 { Shape::Development } else { Shape::ThreeHosts };
        let mut plan = LocalPlan { more: format!("{SETTINGS}{more}"), ..LocalPlan::of(shape) };
        change(&mut plan);
        let path = plan.write(directory.path()).unwrap();
        let text = std::fs::read_to_string(&path).unwrap();
        let with_name = |node: &str| {
            let host = node.split('"').nth(1).and_then(|name| name.rsplit('-').next()).unwrap_or_default();
            node.replace("address = \"127.0.0.1", &format!("address = \"host-{host}.test"))
                .replace("commands = \"127.0.0.1", &format!("commands = \"host-{host}.test"))
        };
        std::fs::write(&path, text.split("[[node]]").map(with_name).collect::<Vec<_>>().join("[[node]]"))
            .unwrap();
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/suite/support/host_shim.c");
        let mut compiler = Command::new("cc");
        compiler
            .args(["-shared", "-fPIC", "-O1", "-o"])
            .arg(directory.path().join("shim.so"))
            .arg(source)
            .arg("-ldl");
        assert!(compiler.status().expect("Rust links with `cc`, so it is installed").success());
        let configuration = Configuration::parse(&path, &text).unwrap();
        FoundingOrder::of(&configuration).give().unwrap();
        let hosts = Self { configuration, count, processes: BTreeMap::new(), directory };
        (1..=count.max(plan.webs)).for_each(|host| hosts.set_address(host, "127.0.0.1"));
        hosts
    }

    pub(crate) fn path(&self, within: &str) -> PathBuf {
        self.directory.path().join(within)
    }

    fn replace(&self, name: &str, text: &str) {
        std::fs::write(self.path("next"), text).unwrap();
        std::fs::rename(self.path("next"), self.path(name)).unwrap();
    }

    /// Sets a host's clock so far ahead.
    pub(crate) fn set_clock(&self, host: usize, seconds: i64) {
        self.replace(&format!("clock-{host}"), &seconds.to_string());
    }

    /// Makes a host's syncs wait for ever.
    pub(crate) fn stall_disk(&self, host: usize) {
        self.replace(&format!("stall-{host}"), "");
    }

    /// Sets what the name server answers for a host. With an empty address it does not answer.
    pub(crate) fn set_address(&self, host: usize, address: &str) {
        self.replace(&format!("host-{host}.test"), address);
    }

    /// `lockstep` on a host. The operators' one is host 0.
    pub(crate) fn command(&self, host: usize) -> Command {
        let mut command = Command::new(lockstep());
        command.current_dir(self.directory.path()).stdin(std::process::Stdio::null());
        command.env("LD_PRELOAD", self.path("shim.so")).env("TEST_NAMES", self.directory.path());
        command.env("TEST_STALL", self.path(&format!("stall-{host}")));
        command.env("TEST_CLOCK", self.path(&format!("clock-{host}")));
        command
    }

    pub(crate) fn try_console(&self, line: &str) -> Result<String, String> {
        text_of(&self.command(0).args(line.split(' ')).output().unwrap())
    }

    #[track_caller]
    pub(crate) fn console(&self, line: &str) -> String {
        self.try_console(line).unwrap_or_else(|error| panic!("lockstep {line}: {error}"))
    }

    pub(crate) fn start(&mut self, host: usize) {
        let log = File::options().create(true).append(true).open(self.path(&format!("log-{host}"))).unwrap();
        let process =
            self.command(host).args(["node", "--node", &format!("host-{host}")]).stderr(log).spawn().unwrap();
        assert!(self.processes.insert(host, process).is_none(), "host {host} runs");
    }

    /// Starts a web node on the host with its number. [`Hosts::stop_all`] stops it.
    pub(crate) fn start_web(&mut self, web: usize) {
        let log = File::options().create(true).append(true).open(self.path(&format!("log-{web}"))).unwrap();
        let process =
            self.command(web).args(["node", "--node", &format!("web-{web}")]).stderr(log).spawn().unwrap();
        assert!(self.processes.insert(self.count + web, process).is_none(), "web-{web} runs");
    }

    /// Starts all that do not run, and waits until the cluster has settled.
    pub(crate) fn start_all(&mut self) {
        let stopped: Vec<_> = (1..=self.count).filter(|host| !self.processes.contains_key(host)).collect();
        stopped.into_iter().for_each(|host| self.start(host));
        self.settle();
    }

    /// Starts all hosts, which are empty, and waits until they say that they begin no log.
    pub(crate) fn start_unfounded(&mut self) {
        (1..=self.count).for_each(|host| self.start(host));
        wait::until("the status advises a restore, and then founding", || {
            assert!(!self.is_ready("gateway-1"), "an empty cluster serves clients");
            let status = self.console("status --once");
            status
                .find("`lockstep restore`")
                .is_some_and(|restore| status[restore..].contains("`lockstep found`"))
        });
        assert!(self.status()["leader"].is_null());
    }

    pub(crate) fn settle(&self) {
        self.console("status --until settled --patience 60");
    }

    /// Opens the cluster after a restore or an accepted loss, and keeps its orders.
    pub(crate) fn open(&self) {
        self.console(&super::OPEN.join(" "));
    }

    pub(crate) fn signal(&self, host: usize, signal: Signal) {
        let process = Pid::from_child(&self.processes[&host]);
        kill_process(process, signal).unwrap();
        // The threads of a process stop a moment after the signal, and could still read what the test sends next.
        if signal == Signal::STOP {
            let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
            waitid(WaitId::Pid(process), options).unwrap();
        }
    }

    /// Waits until a process has ended.
    pub(crate) fn wait_for_end(&mut self, host: usize) -> ExitStatus {
        let process = self.processes.get_mut(&host).unwrap();
        wait::until("the process ends", || process.try_wait().unwrap().is_some());
        self.processes.remove(&host).unwrap().wait().unwrap()
    }

    pub(crate) fn wait_for_web_to_end(&mut self, web: usize) -> ExitStatus {
        self.wait_for_end(self.count + web)
    }

    /// Restores the only host from a backup, while its followers keep running with their files, as they would
    /// on hosts that the operator has forgotten.
    pub(crate) fn restore_behind_followers(&mut self, backup: &str) {
        self.stop(1);
        let text = std::fs::read_to_string(self.path("cluster.toml")).unwrap();
        // With other ports and data, the restore neither hears the followers nor moves their files.
        let status = self.configuration.streams.status;
        let elsewhere = format!("{}:{}", status.ip(), test_support::ports::free_address().port());
        let text =
            text.replace(&status.to_string(), &elsewhere).replace("data = \"data\"", "data = \"restored\"");
        std::fs::write(self.path("restore.toml"), text).unwrap();
        self.console(&format!("restore --config restore.toml --from {backup} --accept-loss"));
        for node in launcher::CORE_ROLES.map(|role| format!("{role}-1")) {
            let (restored, data) = (self.path("restored").join(&node), self.path("data").join(&node));
            // Some roles have no files.
            let _ = std::fs::remove_dir_all(&data);
            assert!(!restored.exists() || std::fs::rename(restored, data).is_ok());
        }
        self.start(1);
    }

    /// Waits until a process asks to be started again, and does so.
    pub(crate) fn restart_on_request(&mut self, host: usize) {
        assert_eq!(self.wait_for_end(host).code(), Some(TRY_AGAIN));
        self.start(host);
    }

    pub(crate) fn stop(&mut self, host: usize) {
        self.signal(host, Signal::TERM);
        assert!(self.wait_for_end(host).success());
    }

    pub(crate) fn kill(&mut self, host: usize) {
        self.signal(host, Signal::KILL);
        self.wait_for_end(host);
    }

    pub(crate) fn stop_all(&mut self) {
        self.processes.keys().copied().collect::<Vec<_>>().into_iter().for_each(|host| self.stop(host));
    }

    /// What the processes of a host have logged.
    pub(crate) fn log(&self, host: usize) -> String {
        std::fs::read_to_string(self.path(&format!("log-{host}"))).unwrap_or_default()
    }

    pub(crate) fn wait_for_log(&self, host: usize, words: &str) {
        wait::until(words, || self.log(host).contains(words));
    }

    pub(crate) fn status(&self) -> Value {
        let output = self.command(0).args(["status", "--json"]).output().unwrap();
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    /// The host of the leading sequencer, once there is one.
    pub(crate) fn leader(&self) -> usize {
        let mut host = None;
        wait::until("a sequencer leads", || {
            host = self.status()["leader"].as_str().and_then(|name| name.rsplit('-').next()?.parse().ok());
            host.is_some()
        });
        host.unwrap()
    }

    /// The value of a metric of a node, if it answers.
    pub(crate) fn metric(&self, node: &str, name: &str) -> Option<f64> {
        let (_, text) = metrics::get(self.configuration.node(node).unwrap().metrics?, "/metrics").ok()?;
        metrics::samples(&text).find(|sample| sample.name == name).map(|sample| sample.value)
    }

    pub(crate) fn is_ready(&self, node: &str) -> bool {
        let address = self.configuration.node(node).unwrap().metrics.unwrap();
        metrics::get(address, "/readyz").is_ok_and(|(status, _)| status == 200)
    }

    /// A client at a host's gateway, once that is ready.
    pub(crate) fn client(&self, host: usize) -> Client {
        let gateway = format!("gateway-{host}");
        wait::until("the gateway is ready", || self.is_ready(&gateway));
        Client::log_on_when_ready(self.configuration.node(&gateway).unwrap().fix.unwrap())
    }

    /// Places so many orders that stay open, and returns their names.
    pub(crate) fn place(&self, host: usize, prefix: &str, count: usize) -> Vec<String> {
        let mut client = self.client(host);
        let mut names = Vec::new();
        for attempt in 0..100 * count {
            let name = format!("{prefix}{attempt}");
            client.order(&name);
            let report = client.take_message(|message| message.contains(&format!("|11={name}|")));
            // One may be rejected while the leader changes.
            names.extend((value(&report, 150) == "0").then_some(name));
            if names.len() == count {
                return names;
            }
            std::thread::park_timeout(std::time::Duration::from_millis(
                u64::from(value(&report, 150) != "0") * 100,
            ));
        }
        panic!("only {} of {count} orders were accepted", names.len());
    }

    /// Cancels these orders, and returns how many were open.
    pub(crate) fn count_open(&self, host: usize, names: &[String]) -> usize {
        let mut client = self.client(host);
        let is_open = |name: &&String| {
            for attempt in 0..100 {
                let cancel = format!("x{attempt}-{name}");
                client.cancel(&cancel, name);
                let answer = client.take_message(|message| message.contains(&format!("|11={cancel}|")));
                // The gateway rejects it while the leader changes. Only "too late" and "unknown order" are about the order.
                if !answer.contains("|35=9|") || matches!(value(&answer, 102), "0" | "1") {
                    return answer.contains("|150=4|");
                }
                std::thread::park_timeout(std::time::Duration::from_millis(100));
            }
            panic!("each cancel of {name} was rejected");
        };
        names.iter().filter(is_open).count()
    }

    /// The files with this ending in a directory, ascending.
    pub(crate) fn files(&self, directory: &str, ending: &str) -> Vec<PathBuf> {
        let entries = std::fs::read_dir(self.path(directory)).into_iter().flatten();
        let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
        files.retain(|path| path.to_str().unwrap().ends_with(ending));
        files.sort();
        files
    }
}

impl Drop for Hosts {
    #[expect(clippy::print_stderr, reason = "the logs explain a failure")]
    fn drop(&mut self) {
        for process in self.processes.values_mut() {
            // An error means that it has ended.
            let _ = process.kill();
            let _ = process.wait();
        }
        for host in (1..=self.count).filter(|_| std::thread::panicking()) {
            let log = self.log(host);
            let lines: Vec<_> = log.lines().collect();
            eprintln!("== host-{host}\n{}", lines[lines.len().saturating_sub(60)..].join("\n"));
        }
    }
}

/// The output of a command that has succeeded, or else that with its errors.
pub(crate) fn text_of(output: &Output) -> Result<String, String> {
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() { Ok(text) } else { Err(text + &*String::from_utf8_lossy(&output.stderr)) }
}

/// Changes one bit of a file, as a disk does: in place.
pub(crate) fn flip(path: &Path, offset: u64) {
    let (file, mut byte) = (File::options().read(true).write(true).open(path).unwrap(), [0]);
    file.read_exact_at(&mut byte, offset).unwrap();
    file.write_all_at(&[byte[0] ^ 4], offset).unwrap();
    file.sync_all().unwrap();
}
