//! A cluster on this machine: the processes that its configuration describes.

use crate::NodeProcess;
use crate::node_log::{log_of, log_of_process};
use crate::running_process::RunningProcess;
use anyhow::Context;
use cluster::Role;
use cluster::status::Detail;
use node::{Clock, Configuration, FoundingOrder, NodeEntry, Shutdown};
use rustix::process::{Pid, Signal};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;
use watch::board::{Settling, StatusBoard};
use wire::{Nanos, NodeId};

/// Startup fails if the cluster is not ready and no node has made progress for this long.
const START_TIMEOUT: Nanos = Nanos(20 * Nanos::SECOND.0);
/// Startup times out only if no node makes progress. A node that has not sent its first status yet counts as
/// making progress each time it uses this many more milliseconds of CPU time, since it is then reading its
/// log or allocating memory.
const PROGRESS_MS: u64 = 100;
/// Gateways are not ready until an engine has replayed the log, so startup keeps waiting each time an engine
/// executes this many more frames. The step is large so that an idle sequencer's ticks cannot keep a stuck
/// startup from timing out.
const PROGRESS_FRAMES: u64 = 128;
/// A node that does not stop within this time after SIGTERM is killed.
const STOP_TIMEOUT: Nanos = Nanos(10 * Nanos::SECOND.0);
/// How long a multi-node process may take to stop after SIGTERM. It needs longer than one node, because it
/// stops one role at a time.
const PROCESS_STOP_TIMEOUT: Nanos = Nanos(20 * Nanos::SECOND.0);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The order in which roles are stopped. Gateways go first among the core roles, so that clients are logged
/// out. Supervisors stop before the sequencer, so that they do not start a failover. Loggers stop last, so
/// that they store everything that was sequenced.
pub(crate) const STOP_ORDER: [&str; 9] =
    ["web", "publisher", "reporter", "relay", "gateway", "supervisor", "sequencer", "engine", "logger"];

/// A node that exited without being stopped or killed by the launcher.
#[derive(Clone, Debug)]
pub struct EndedNode {
    /// The node.
    pub node: NodeEntry,
    /// Its exit status.
    pub status: ExitStatus,
    /// A description of the exit, with the last lines of the log.
    pub words: String,
    /// The name of the `[[process]]`, if the whole process exited. `words` then describes the process instead
    /// of the node.
    pub process: Option<String>,
}

/// A running cluster. Its processes are killed on drop. It is founded if it has never run on this machine.
///
/// A node that is not part of a `[[process]]` runs in its own process, using its role's binary if the
/// directory has those, and `lockstep node` otherwise. Shared processes always run `lockstep node`.
pub struct LocalCluster {
    configuration: Configuration,
    binaries: PathBuf,
    /// Additional environment variables, by node name.
    environment: BTreeMap<String, Vec<(&'static str, &'static str)>>,
    clock: Clock,
    board: StatusBoard,
    running: Vec<RunningProcess>,
    /// Killed processes whose ports and locks the kernel may not have freed yet.
    killed: Vec<RunningProcess>,
    /// The names of the nodes whose exit is not treated as an error.
    may_end: BTreeSet<String>,
    /// Extra processes that were deliberately started for nodes that are already running.
    duplicates: Vec<NodeProcess>,
    /// The last value of each starting node's progress counter (such as CPU time used or frames executed),
    /// keyed by PID and node id. See [`LocalCluster::has_progressed`].
    progress: BTreeMap<(i32, NodeId), u64>,
}

impl LocalCluster {
    /// Starts every configured node, using the programs in the directory `binaries`.
    pub fn start(configuration: Configuration, binaries: &Path) -> anyhow::Result<Self> {
        Self::start_with(configuration, binaries, |_| Vec::new())
    }

    /// Starts every node with the binaries in `first`, which may be from another release. Later starts use
    /// `binaries`, which is also the default for `first`.
    pub fn start_from(
        configuration: Configuration,
        binaries: &Path,
        first: Option<&Path>,
    ) -> anyhow::Result<Self> {
        let mut cluster = Self::without_nodes(configuration, binaries, |_| Vec::new())?;
        for node in cluster.configuration.nodes.clone() {
            cluster.start_node_from(&node, first)?;
        }
        Ok(cluster)
    }

    /// Starts every configured node. `environment` maps a node's name to its extra environment variables.
    pub fn start_with(
        configuration: Configuration,
        binaries: &Path,
        environment: impl Fn(&str) -> Vec<(&'static str, &'static str)>,
    ) -> anyhow::Result<Self> {
        let mut cluster = Self::without_nodes(configuration, binaries, environment)?;
        for node in cluster.configuration.nodes.clone() {
            cluster.start_node(&node)?;
        }
        Ok(cluster)
    }

    fn without_nodes(
        configuration: Configuration,
        binaries: &Path,
        environment: impl Fn(&str) -> Vec<(&'static str, &'static str)>,
    ) -> anyhow::Result<Self> {
        if !configuration.has_run_here() {
            FoundingOrder::of(&configuration).give()?;
        }
        let board = StatusBoard::open(&configuration, None)?;
        let of = |node: &NodeEntry| (node.name.clone(), environment(&node.name));
        Ok(Self {
            environment: configuration.nodes.iter().map(of).collect(),
            configuration,
            binaries: binaries.to_owned(),
            clock: Clock::start(),
            board,
            running: Vec::new(),
            killed: Vec::new(),
            may_end: BTreeSet::new(),
            duplicates: Vec::new(),
            progress: BTreeMap::new(),
        })
    }

    /// Starts a node, or does nothing if it is already running. That can happen after a process with several
    /// nodes has exited, because restarting one of its nodes restarts them all.
    pub fn start_node(&mut self, node: &NodeEntry) -> anyhow::Result<()> {
        self.start_node_from(node, None)
    }

    /// Starts a node unless it is already running, optionally with binaries from another directory.
    ///
    /// # Errors
    /// The node cannot be started, or `binaries` is given while its shared process is still running.
    pub fn start_node_from(&mut self, node: &NodeEntry, binaries: Option<&Path>) -> anyhow::Result<()> {
        self.may_end.remove(&node.name);
        if self.is_running(&node.name) {
            return Ok(());
        }
        let name = self.configuration.process_name(node).to_owned();
        let is_open = |process: &&mut RunningProcess| process.name == name && process.is_shared();
        if let Some(process) = self.running.iter_mut().find(is_open) {
            anyhow::ensure!(
                binaries.is_none(),
                "\"{}\" runs in the process \"{name}\": other binaries need a start of the whole process",
                node.name
            );
            return process.start_node(node);
        }
        // If an earlier process of this name was killed, drop its handle now. That waits until it has exited
        // and released its ports and locks.
        self.killed.retain(|killed| killed.name != name);
        let binaries = binaries.unwrap_or(&self.binaries);
        let (config, log) = (&self.configuration.path, log_of_process(&self.configuration, &name));
        let started = match self.configuration.process_of(node) {
            None => {
                let binary = binary_of(binaries, node.role)?;
                RunningProcess::alone(self.spawn(node, &binary, config, &log)?, node.clone())
            }
            Some(process) => {
                let nodes: Vec<_> = self
                    .configuration
                    .nodes
                    .iter()
                    .filter(|node| process.hosts(&node.name))
                    .cloned()
                    .collect();
                self.may_end.retain(|name| !process.hosts(name));
                let environment: Vec<_> = nodes
                    .iter()
                    .filter_map(|node| self.environment.get(&node.name))
                    .flatten()
                    .copied()
                    .collect();
                let binary = existing(program_in(binaries))?;
                RunningProcess::start_shared(&name, nodes, &binary, config, &log, &environment)?
            }
        };
        self.running.push(started);
        Ok(())
    }

    fn spawn(
        &self,
        node: &NodeEntry,
        binary: &Path,
        config: &Path,
        log: &Path,
    ) -> anyhow::Result<NodeProcess> {
        let environment = self.environment.get(&node.name).map_or(&[][..], Vec::as_slice);
        NodeProcess::start(binary, config, &node.name, log, environment)
    }

    /// Runs an operator console command against this cluster and returns its output.
    ///
    /// # Errors
    /// The command fails. The error includes its output.
    pub fn console(&self, command: &[&str]) -> anyhow::Result<String> {
        let output = Command::new(program_in(&self.binaries))
            .args(command)
            // Use a long timeout: commands wait for the supervisors' disks, which can stall for seconds on a
            // busy machine.
            .env("LOCKSTEP_PATIENCE", "120")
            .arg("--config")
            .arg(&self.configuration.path)
            .stdin(Stdio::null())
            .output()
            .context("cannot run the console")?;
        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        let stderr = String::from_utf8_lossy(&output.stderr);
        anyhow::ensure!(output.status.success(), "lockstep {}: {stdout}{stderr}", command.join(" "));
        Ok(stdout)
    }

    /// Stops treating an exit of this node as an error, until the node is next started.
    pub fn allow_end(&mut self, name: &str) {
        self.may_end.insert(name.to_owned());
    }

    /// Whether a node runs.
    #[must_use]
    pub fn is_running(&self, name: &str) -> bool {
        self.running.iter().any(|process| process.runs(name))
    }

    /// Whether no node runs.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.running.iter().all(|process| process.nodes().is_empty())
    }

    /// Starts a duplicate process for a node. `config` must give it a separate data directory.
    pub fn start_duplicate(&mut self, name: &str, config: &Path) -> anyhow::Result<()> {
        let configuration = Configuration::load_for(self.configuration.dialect(), config)?;
        let node = configuration.node(name)?.clone();
        let log = configuration.data_of(&node).join("node.log");
        let duplicate = self.spawn(&node, &binary_of(&self.binaries, node.role)?, config, &log)?;
        self.duplicates.push(duplicate);
        Ok(())
    }

    /// Kills the processes started by `start_duplicate`.
    pub fn kill_duplicates(&mut self) {
        self.duplicates.clear();
    }

    /// Waits until every node is up and the gateways accept clients. The timeout restarts whenever a node
    /// makes progress.
    pub fn wait_until_ready(&mut self, shutdown: &Shutdown) -> anyhow::Result<()> {
        let mut progressed = self.clock.now();
        loop {
            self.poll()?;
            let missing = self.board.not_ready();
            if missing.is_empty() {
                return Ok(());
            }
            if self.has_progressed() {
                progressed = self.clock.now();
            }
            anyhow::ensure!(!shutdown.requested(), "stopped while waiting for the cluster to be up");
            anyhow::ensure!(
                self.clock.now().since(progressed) < START_TIMEOUT,
                "the cluster does not come up: {} not up, and no node has made progress for {} s",
                missing.join(", "),
                START_TIMEOUT.0 / Nanos::SECOND.0
            );
            std::thread::park_timeout(POLL_INTERVAL);
        }
    }

    /// Whether startup has progressed since the last call: a node that is not up yet has used CPU time or
    /// received events, or an engine has replayed more of the log.
    pub fn has_progressed(&mut self) -> bool {
        let missing = self.board.not_ready();
        let (board, progress) = (&self.board, &mut self.progress);
        let mut progressed = false;
        let is_awaited = |node: &&NodeEntry| {
            missing.contains(&node.name) || !missing.is_empty() && node.role == Role::Engine
        };
        for process in &self.running {
            for node in process.nodes().iter().filter(is_awaited) {
                let now = match board.status(node.id).map(|status| (&status.detail, status.position.seq)) {
                    Some((Detail::Gateway { outbound, .. }, _)) => outbound.0,
                    Some((Detail::Engine { .. }, executed)) => executed.0 / PROGRESS_FRAMES,
                    Some(_) => 0,
                    None => process.process.processor_time_ms() / PROGRESS_MS,
                };
                let key = (process.process.id().as_raw_nonzero().get(), node.id);
                let before = progress.insert(key, now);
                progressed |= before.is_some_and(|before| before < now);
            }
        }
        progressed
    }

    /// Waits until every node has received all that was sequenced until now, and the engines agree on it.
    pub fn wait_until_settled(&mut self, timeout: Nanos, shutdown: &Shutdown) -> anyhow::Result<()> {
        let mut settling = Settling::default();
        let until = self.clock.now().saturating_add(timeout);
        loop {
            self.poll()?;
            let missing = settling.missing(&self.board);
            if missing.is_empty() {
                return Ok(());
            }
            anyhow::ensure!(!shutdown.requested(), "stopped while waiting for all nodes to catch up");
            anyhow::ensure!(
                self.clock.now() < until,
                "waited {} s for all nodes to catch up; still missing: {}",
                timeout.0 / Nanos::SECOND.0,
                missing.join("; ")
            );
            std::thread::park_timeout(POLL_INTERVAL);
        }
    }

    /// Receives the nodes' status messages.
    ///
    /// # Errors
    /// A node has exited unexpectedly.
    pub fn poll(&mut self) -> anyhow::Result<()> {
        let mut ended = self.take_ended()?.into_iter();
        match ended.find(|ended| !self.may_end.contains(&ended.node.name)) {
            Some(unexpected) => Err(anyhow::anyhow!(unexpected.words)),
            None => Ok(()),
        }
    }

    /// Receives the nodes' status messages, and returns the nodes that have exited since the last call. Those
    /// can be restarted.
    pub fn take_ended(&mut self) -> anyhow::Result<Vec<EndedNode>> {
        self.board.poll(self.clock.now())?;
        let mut ended = Vec::new();
        for process in &mut self.running {
            let nodes = process.take_ended()?;
            let has_exited = process.is_shared() && process.process.exit_status()?.is_some();
            let shared = has_exited.then(|| process.name.clone());
            for (node, status) in nodes {
                let words = match &shared {
                    Some(name) => {
                        let (log, last) =
                            (process.process.log().display(), last_lines(&process.process.log_text()));
                        format!(
                            "process \"{name}\" exited ({status}) with all its nodes; its log {log} ends with:{last}"
                        )
                    }
                    None => describe_end(&self.configuration, &node, status),
                };
                ended.push(EndedNode { node, status, words, process: shared.clone() });
            }
        }
        self.remove_ended_processes()?;
        Ok(ended)
    }

    fn remove_ended_processes(&mut self) -> anyhow::Result<()> {
        for at in (0..self.running.len()).rev() {
            if self.running[at].has_ended()? {
                self.running.remove(at);
            }
        }
        Ok(())
    }

    /// Stops all nodes role by role, and waits for each to exit.
    ///
    /// # Errors
    /// A node did not shut down cleanly.
    pub fn stop(mut self) -> anyhow::Result<()> {
        let mut failures = Vec::new();
        for role in STOP_ORDER {
            let of_role = |process: &RunningProcess| -> Vec<NodeEntry> {
                process.nodes().iter().filter(|node| node.role.name() == role).cloned().collect()
            };
            for process in &mut self.running {
                for node in of_role(process) {
                    process.request_end(&node.name)?;
                }
            }
            for at in 0..self.running.len() {
                for node in of_role(&self.running[at]) {
                    failures.extend(self.wait_for_end(at, &node)?);
                }
            }
        }
        // Shared processes keep running after their last node has stopped, so terminate them now.
        for process in self.running.iter_mut().filter(|process| process.is_shared()) {
            process.process.signal(Signal::TERM);
            let status = process.process.wait()?;
            if !status.success() {
                failures.push(format!("the process \"{}\" exited ({status})", process.name));
            }
        }
        anyhow::ensure!(failures.is_empty(), "{}", failures.join("\n"));
        Ok(())
    }

    /// Stops a node gracefully and waits for it to exit.
    ///
    /// # Errors
    /// The node did not shut down cleanly.
    pub fn stop_node(&mut self, name: &str) -> anyhow::Result<()> {
        let at = self.process_index(name)?;
        let node = self.configuration.node(name)?.clone();
        self.running[at].request_end(name)?;
        let failure = self.wait_for_end(at, &node)?;
        self.remove_ended_processes()?;
        failure.map_or(Ok(()), |failure| Err(anyhow::anyhow!(failure)))
    }

    /// The index of the process in which a node runs.
    fn process_index(&self, node: &str) -> anyhow::Result<usize> {
        let at = self.running.iter().position(|process| process.runs(node));
        at.with_context(|| format!("no node \"{node}\" is running"))
    }

    /// Kills a single node abruptly, even if it shares a process. Its next start waits until the kernel has
    /// released its ports and locks.
    pub fn kill(&mut self, name: &str) -> anyhow::Result<()> {
        let at = self.process_index(name)?;
        if self.running[at].is_shared() {
            return self.running[at].kill_node(name, self.clock, STOP_TIMEOUT);
        }
        let mut process = self.running.remove(at);
        process.process.kill();
        self.killed.push(process);
        Ok(())
    }

    /// Sends SIGKILL to a process with all its nodes. The name is that of a `[[process]]`, or of a node with
    /// a process of its own.
    pub fn kill_process(&mut self, name: &str) -> anyhow::Result<()> {
        let at = self.running.iter().position(|process| process.name == name);
        let mut process =
            self.running.remove(at.with_context(|| format!("no process \"{name}\" is running"))?);
        process.process.kill();
        self.killed.push(process);
        Ok(())
    }

    /// Sends SIGTERM to a process and waits for it to exit.
    ///
    /// # Errors
    /// The process did not shut down cleanly.
    pub fn stop_process(&mut self, name: &str) -> anyhow::Result<()> {
        let at = self.running.iter().position(|process| process.name == name);
        let mut process =
            self.running.remove(at.with_context(|| format!("no process \"{name}\" is running"))?);
        process.process.signal(Signal::TERM);
        let until = self.clock.now().saturating_add(PROCESS_STOP_TIMEOUT);
        let status = loop {
            if let Some(status) = process.process.exit_status()? {
                break status;
            }
            anyhow::ensure!(self.clock.now() < until, "the process \"{name}\" does not stop");
            std::thread::park_timeout(POLL_INTERVAL);
        };
        anyhow::ensure!(status.success(), "the process \"{name}\" exited ({status})");
        Ok(())
    }

    /// Starts a stopped process with all its nodes, optionally with binaries from another directory.
    pub fn start_process(&mut self, name: &str, binaries: Option<&Path>) -> anyhow::Result<()> {
        let nodes = &self.configuration.nodes;
        let node = nodes.iter().find(|node| self.configuration.process_name(node) == name).cloned();
        self.start_node_from(&node.with_context(|| format!("no process is called \"{name}\""))?, binaries)
    }

    /// Sends SIGKILL to every node at once, and waits until the kernel has freed their ports and locks.
    pub fn kill_all(mut self) {
        self.running.iter_mut().for_each(|node| node.process.kill());
    }

    /// Sends a signal to the process in which a node runs.
    pub fn signal(&self, name: &str, signal: Signal) -> anyhow::Result<()> {
        self.running[self.process_index(name)?].process.signal(signal);
        Ok(())
    }

    /// The processes in which nodes of a role run.
    #[must_use]
    pub fn processes_of(&self, role: Role) -> Vec<Pid> {
        let has_role = |process: &&RunningProcess| process.nodes().iter().any(|node| node.role == role);
        self.running.iter().filter(has_role).map(|process| process.process.id()).collect()
    }

    /// The names of the running processes, and their ids.
    #[must_use]
    pub fn processes(&self) -> Vec<(&str, Pid)> {
        self.running.iter().map(|process| (process.name.as_str(), process.process.id())).collect()
    }

    /// Waits for a node to exit, and kills its process on timeout. Returns a description if the exit was not
    /// clean.
    fn wait_for_end(&mut self, at: usize, node: &NodeEntry) -> anyhow::Result<Option<String>> {
        let process = &mut self.running[at];
        let status = match process.wait_for_end(&node.name, self.clock, STOP_TIMEOUT)? {
            Some(status) => status,
            None => {
                tracing::warn!(node = node.name, "did not stop in time; killing its process");
                process.process.kill();
                process.process.wait()?
            }
        };
        Ok((!status.success()).then(|| describe_end(&self.configuration, node, status)))
    }

    /// The cluster's configuration.
    #[must_use]
    pub fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    /// The last status of every node.
    #[must_use]
    pub fn board(&self) -> &StatusBoard {
        &self.board
    }

    /// The clock that the status board's timestamps come from.
    #[must_use]
    pub fn clock(&self) -> Clock {
        self.clock
    }
}

/// Describes a node's exit, with the last lines of its log.
fn describe_end(configuration: &Configuration, node: &NodeEntry, status: ExitStatus) -> String {
    let last = last_lines(&log_of(configuration, node).unwrap_or_default());
    let log = log_of_process(configuration, configuration.process_name(node));
    format!("node \"{}\" exited ({status}); its log {} ends with:{last}", node.name, log.display())
}

/// The end of a log, each line indented.
fn last_lines(text: &str) -> String {
    const LAST_LINES: usize = 5;
    let lines: Vec<_> = text.lines().collect();
    lines[lines.len().saturating_sub(LAST_LINES)..].iter().map(|line| format!("\n    {line}")).collect()
}

/// The program to run for a standalone node: the role's binary if the directory also has those of all core
/// roles, and `lockstep` otherwise.
///
/// Requiring all of them avoids running the system's unrelated `logger` utility where only `lockstep` is
/// installed.
fn binary_of(binaries: &Path, role: Role) -> anyhow::Result<PathBuf> {
    let core = [Role::Sequencer, Role::Engine, Role::Logger, Role::Gateway, Role::Supervisor, role];
    if core.iter().all(|role| binaries.join(role.name()).exists()) {
        return Ok(binaries.join(role.name()));
    }
    existing(program_in(binaries))
}

/// The all-in-one program: `lockstep` in the directory `binaries`, or `binaries` itself if a custom service
/// passed its own executable.
fn program_in(binaries: &Path) -> PathBuf {
    if binaries.is_file() { binaries.to_owned() } else { binaries.join("lockstep") }
}

fn existing(binary: PathBuf) -> anyhow::Result<PathBuf> {
    anyhow::ensure!(
        binary.exists(),
        "there is no {}: build it first, with `cargo build --bins`",
        binary.display()
    );
    Ok(binary)
}

/// The directory of the current executable, where the nodes' binaries are expected.
pub fn binaries_beside_this_one() -> anyhow::Result<PathBuf> {
    let this = std::env::current_exe().context("cannot find the path of this program")?;
    Ok(this.parent().context("the path of this program has no directory")?.to_owned())
}
