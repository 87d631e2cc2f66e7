//! A temporary copy of a sample, and the processes that run on it.
//!
//! Nodes start with the `node` command, as on a user's hosts. The launcher is not used, because it would
//! prepare a directory that a user's upgrade leaves as it is.

use crate::support;
use launcher::Ports;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::File;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;
use test_support::wait::Deadline;
use toml::Table;

/// The files of a sample that can contain addresses.
const CONFIGURATIONS: [&str; 3] = ["cluster.toml", "payments.toml", "webhooks.toml"];
/// Most attempts start a process, so a shorter pause would take the cores from the cluster.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// How many lines of each process's output a failed test prints.
const LAST_LINES: usize = 25;

/// Its processes are killed on drop.
pub(super) struct Installation {
    pub(super) sample: String,
    program: PathBuf,
    /// Each process, with the file that has its output.
    processes: Vec<(Child, PathBuf)>,
    directory: TempDir,
}

/// The entries of an array of tables.
fn entries<'a>(settings: &'a mut Table, name: &str) -> impl Iterator<Item = &'a mut Table> + use<'a> {
    settings
        .get_mut(name)
        .and_then(toml::Value::as_array_mut)
        .into_iter()
        .flatten()
        .filter_map(toml::Value::as_table_mut)
}

impl Installation {
    /// Unpacks the sample in the directory `sample`, and moves its addresses to free ports.
    pub(super) fn unpack(sample: &Path, program: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        // Reports keep their checksums in extended attributes.
        let mut tar = Command::new("tar")
            .args(["--extract", "--file=-", "--no-same-owner", "--xattrs", "--xattrs-include=user.*"])
            .current_dir(directory.path())
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        let packed = File::open(sample.join("data.tar.zst")).unwrap();
        let decoded = zstd::stream::copy_decode(packed, tar.stdin.take().unwrap());
        assert!(tar.wait().unwrap().success(), "tar cannot unpack {}", sample.display());
        decoded.unwrap();
        let installation = Self {
            sample: sample.file_name().unwrap().display().to_string(),
            program: support::binaries().join(program),
            processes: Vec::new(),
            directory,
        };
        installation.move_to_free_ports();
        installation.take_upgrade_steps();
        installation
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(super) fn settings(&self, file: &str) -> Table {
        std::fs::read_to_string(self.path(file)).unwrap().parse().unwrap()
    }

    fn move_to_free_ports(&self) {
        let mut moved = BTreeMap::new();
        for file in CONFIGURATIONS.into_iter().filter(|file| self.path(file).exists()) {
            let mut settings = self.settings(file);
            settings.iter_mut().for_each(|(_, value)| move_addresses(value, &mut moved));
            if let Some(nodes) = settings.get("node").and_then(toml::Value::as_array) {
                // Discovery uses the port before `discovery_port`, and that port plus each node's id.
                let last_id = nodes.iter().filter_map(|node| node["id"].as_integer()).max().unwrap();
                let first = Ports::default().consecutive(usize::try_from(last_id).unwrap() + 2).unwrap();
                let network = settings["network"].as_table_mut().unwrap();
                network.insert("discovery_port".to_owned(), i64::from(first + 1).into());
            }
            std::fs::write(self.path(file), settings.to_string()).unwrap();
        }
    }

    /// Adds the keys that the changelog requires of a market, with the values that were the defaults.
    fn take_upgrade_steps(&self) {
        if !self.path("cluster.toml").exists() {
            return;
        }
        let mut settings = self.settings("cluster.toml");
        let mut has_itch = false;
        for node in entries(&mut settings, "node").filter(|node| node["role"].as_str() == Some("publisher")) {
            has_itch |= node.entry("feed_format").or_insert("itch".into()).as_str() == Some("itch");
        }
        for instrument in entries(&mut settings, "instrument").filter(|_| has_itch) {
            instrument.entry("band_high").or_insert("40000".into());
        }
        if settings.contains_key("instrument") {
            for participant in entries(&mut settings, "participant") {
                participant.entry("self_trade").or_insert("allow".into());
            }
            settings.entry("calendar").or_insert(toml::toml!(by_hand = true).into());
        }
        std::fs::write(self.path("cluster.toml"), settings.to_string()).unwrap();
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(&self.program);
        command.args(line.split_whitespace()).current_dir(self.directory.path()).stdin(Stdio::null());
        command
    }

    /// Runs a command of the sample's program, and returns what it prints.
    pub(super) fn run(&self, line: &str) -> Result<String, String> {
        let output = self.command(line).output().map_err(|error| {
            format!("{}: {error}. Run `cargo build --workspace --bins`", self.program.display())
        })?;
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        if output.status.success() {
            return Ok(printed);
        }
        Err(format!("`{line}` has failed: {printed}{}", String::from_utf8_lossy(&output.stderr)))
    }

    /// Runs a command with `--json`.
    pub(super) fn document(&self, line: &str) -> Result<Value, String> {
        let printed = self.run(&format!("{line} --json"))?;
        serde_json::from_str(&printed).map_err(|error| format!("`{line}` has printed {printed}: {error}"))
    }

    /// Starts a command that runs until the installation is dropped.
    pub(super) fn start(&mut self, name: &str, line: &str) {
        let path = self.path(&format!("{name}.output"));
        let output = File::create(&path).unwrap();
        let child = self.command(line).stdout(output.try_clone().unwrap()).stderr(output).spawn().unwrap();
        self.processes.push((child, path));
    }

    /// Starts each `[[process]]`, and each node that is in none.
    pub(super) fn start_nodes(&mut self) {
        let settings = self.settings("cluster.toml");
        let tables = |key| settings.get(key).and_then(toml::Value::as_array).into_iter().flatten();
        let is_hosted = |node: &toml::Value| {
            tables("process").any(|process| process["nodes"].as_array().unwrap().contains(&node["name"]))
        };
        for process in tables("process").chain(tables("node").filter(|node| !is_hosted(node))) {
            let name = process["name"].as_str().unwrap();
            self.start(name, &format!("node --with-parent --node {name}"));
        }
    }

    /// Fails the test, with the sample's name, unless `result` is good.
    #[track_caller]
    pub(super) fn expect<T>(&self, what: &str, result: Result<T, String>) -> T {
        match result {
            Ok(value) => value,
            Err(error) => panic!("sample {}: {what}: {error}", self.sample),
        }
    }

    /// Repeats `attempt` until it succeeds. Fails the test if a process exits or the wait times out.
    #[track_caller]
    pub(super) fn eventually<T>(&mut self, what: &str, attempt: impl Fn(&Self) -> Result<T, String>) -> T {
        let deadline = Deadline::start();
        loop {
            let is_last = !deadline.is_ahead();
            let result = attempt(self);
            for (child, output) in &mut self.processes {
                assert_eq!(child.try_wait().unwrap(), None, "the writer of {} has exited", output.display());
            }
            if result.is_ok() || is_last {
                return self.expect(what, result);
            }
            std::thread::park_timeout(RETRY_PAUSE);
        }
    }
}

impl Drop for Installation {
    #[allow(clippy::print_stderr, reason = "the output of a failed test")]
    fn drop(&mut self) {
        for (child, output) in &mut self.processes {
            // An error only means that the process has already exited.
            let _ = child.kill();
            let _ = child.wait();
            if std::thread::panicking()
                && let Ok(text) = std::fs::read_to_string(&*output)
            {
                let lines: Vec<_> = text.lines().collect();
                let last = lines[lines.len().saturating_sub(LAST_LINES)..].join("\n");
                eprintln!("--- {}\n{last}", output.display());
            }
        }
    }
}

/// The address in a setting such as `127.0.0.1:8081` or `http://127.0.0.1:8081/path`.
pub(super) fn address_in(setting: &toml::Value) -> Option<SocketAddrV4> {
    setting.as_str()?.trim_start_matches("http://").split('/').next()?.parse().ok()
}

/// Replaces every address in `value`. `moved` has the replacements so far, so that all files agree.
fn move_addresses(value: &mut toml::Value, moved: &mut BTreeMap<SocketAddrV4, SocketAddrV4>) {
    match (address_in(value), value) {
        (_, toml::Value::Table(table)) => {
            table.iter_mut().for_each(|(_, value)| move_addresses(value, moved));
        }
        (_, toml::Value::Array(array)) => array.iter_mut().for_each(|value| move_addresses(value, moved)),
        (Some(old), toml::Value::String(text)) => {
            let new = moved.entry(old).or_insert_with(|| {
                let port = test_support::ports::free_port();
                // No other test has this port, so none has a group that is named after it.
                let [high, low] = port.to_be_bytes();
                let ip = if old.ip().is_multicast() { Ipv4Addr::new(239, 255, high, low) } else { *old.ip() };
                SocketAddrV4::new(ip, port)
            });
            *text = text.replace(&old.to_string(), &new.to_string());
        }
        _ => {}
    }
}
