//! The accounts and processes that carry money between clusters of this machine.

use super::Wallets;
use super::client::{WalletClient, account_of};
use anyhow::{Context, ensure};
use launcher::LocalCluster;
use rustix::process::Pid;
use serde_json::json;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// The token of the coordinators' key. It is no secret: only this machine reaches the clusters.
pub const TOKEN: &str = "0000local-coordinators-of-wallets";

/// Gives the coordinators a key of a planned cluster's web node. Their session is that of the first client.
///
/// # Errors
/// The file with the keys cannot be written.
pub(super) fn add_key(directory: &Path) -> anyhow::Result<()> {
    let path = directory.join("web-1.keys");
    let mut keys = File::options().append(true).open(&path);
    let added = keys
        .as_mut()
        .map(|keys| write!(keys, "\n[coordinators]\ncomp_id = \"CLIENT1\"\ntoken = \"{TOKEN}\"\n"));
    added.ok().and_then(Result::ok).with_context(|| format!("cannot write {}", path.display()))
}

/// Processes of `lockstep coordinate` that do the same work.
pub struct Coordinators {
    program: PathBuf,
    configuration: PathBuf,
    processes: Vec<Child>,
    /// How many were killed.
    pub killed: usize,
}

impl Coordinators {
    /// Opens the accounts that stand for other clusters, and starts so many coordinators.
    ///
    /// # Errors
    /// An account cannot be opened, or a process cannot be started.
    pub(crate) fn start(
        program: &Path,
        directory: &Path,
        clusters: &[LocalCluster],
        wallets: &Wallets,
        count: usize,
    ) -> anyhow::Result<Self> {
        let (names, mut client) = (&wallets.names, WalletClient::for_coordinators(wallets));
        for (at, cluster) in clusters.iter().enumerate() {
            for other in names.iter().filter(|name| **name != names[at]) {
                let account = account_of(other);
                let path = "/v1/wallet/accounts";
                let (status, opened) = client.request(at, "POST", path, &json!({ "account": account }))?;
                ensure!(matches!(status, 200 | 201), "{account} is not opened: {opened}");
                let number = opened["number"].to_string();
                let why = ["--by", "demo", "--why", "another cluster", "--yes", "--patience", "60"];
                cluster.console(&[&["account", &number, "open", "--overdraft"][..], &why].concat())?;
            }
        }
        let configuration = directory.join("coordinator.toml");
        let entry = |address| format!("[[cluster]]\nurls = [\"http://{address}\"]\ntoken = \"{TOKEN}\"\n");
        let text: String = wallets.addresses.iter().map(entry).collect();
        secrets::write(&configuration, &text)
            .with_context(|| format!("cannot write {}", configuration.display()))?;
        let mut coordinators =
            Self { program: program.to_owned(), configuration, processes: Vec::new(), killed: 0 };
        for _ in 0..count {
            let process = coordinators.spawn()?;
            coordinators.processes.push(process);
        }
        Ok(coordinators)
    }

    /// The processes.
    pub(crate) fn processes(&self) -> impl Iterator<Item = Pid> {
        self.processes.iter().map(Pid::from_child)
    }

    fn spawn(&self) -> anyhow::Result<Child> {
        let log = self.configuration.with_extension("log");
        let lines = File::options().create(true).append(true).open(&log);
        let mut command = Command::new(&self.program);
        command
            .args(["coordinate", "--with-parent", "--config"])
            .arg(&self.configuration)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(lines.with_context(|| format!("cannot write {}", log.display()))?);
        command.spawn().with_context(|| format!("cannot start {}", self.program.display()))
    }

    /// Kills the first coordinator, and starts another one.
    ///
    /// # Errors
    /// No process can be started.
    pub(super) fn kill_one(&mut self) -> anyhow::Result<()> {
        let process = self.spawn()?;
        let mut killed = std::mem::replace(&mut self.processes[0], process);
        killed.kill().and_then(|()| killed.wait()).context("cannot kill a coordinator")?;
        // The next one to be killed is another one.
        self.processes.rotate_left(1);
        self.killed += 1;
        Ok(())
    }

    /// Compares the books of all clusters, and returns what `lockstep coordinate --compare` says.
    ///
    /// # Errors
    /// They differ, or cannot be read.
    pub fn compare(&self) -> anyhow::Result<String> {
        let output = Command::new(&self.program)
            .args(["coordinate", "--compare", "--config"])
            .arg(&self.configuration)
            .stdin(Stdio::null())
            .output()
            .context("cannot run the comparison")?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        ensure!(output.status.success(), "{text}{}", String::from_utf8_lossy(&output.stderr));
        Ok(text)
    }
}

impl Drop for Coordinators {
    fn drop(&mut self) {
        for process in &mut self.processes {
            // An error means that it has ended.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
