//! Tracks one process of a local cluster and its nodes. The nodes of a shared process can be killed, stopped
//! and started individually.

use crate::NodeProcess;
use anyhow::Context;
use node::{Clock, NodeEntry};
use rustix::process::Signal;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{ChildStdin, ChildStdout, ExitStatus};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;
use wire::Nanos;

/// How often to check whether the process has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A process whose nodes were started.
pub(crate) struct RunningProcess {
    /// The name of the `[[process]]`, or of the node if it runs alone.
    pub(crate) name: String,
    pub(crate) process: NodeProcess,
    /// The nodes that are currently running.
    nodes: Vec<NodeEntry>,
    /// Node exits that the caller has not collected yet.
    ended: Vec<(NodeEntry, ExitStatus)>,
    /// The control pipes of a shared process. `None` for a single-node process.
    control: Option<NodeControl>,
}

/// The pipes to a child started with `lockstep node --commands`, which starts, stops and kills individual
/// nodes on request and reports their exits.
struct NodeControl {
    commands: ChildStdin,
    /// Receives the name and exit code of each node that exits.
    ends: Receiver<(String, u8)>,
}

impl NodeControl {
    fn new(commands: ChildStdin, reports: ChildStdout) -> anyhow::Result<Self> {
        let (sender, ends) = channel();
        let read = move || {
            for line in BufReader::new(reports).lines().map_while(Result::ok) {
                // A failed send means that the process handle was dropped, so stop reading.
                if parse_end(&line).is_some_and(|end| sender.send(end).is_err()) {
                    return;
                }
            }
        };
        std::thread::Builder::new()
            .name("node ends".to_owned())
            .spawn(read)
            .context("cannot start a thread for the reports of a process")?;
        Ok(Self { commands, ends })
    }

    fn send(&mut self, verb: &str, node: &str) -> anyhow::Result<()> {
        writeln!(self.commands, "{verb} {node}")
            .and_then(|()| self.commands.flush())
            .with_context(|| format!("cannot {verb} \"{node}\" in its process"))
    }
}

/// Parses a line of the form `ended NODE CODE`.
fn parse_end(line: &str) -> Option<(String, u8)> {
    let (node, code) = line.strip_prefix("ended ")?.split_once(' ')?;
    Some((node.to_owned(), code.parse().ok()?))
}

impl RunningProcess {
    /// Wraps a process that runs a single node.
    pub(crate) fn alone(process: NodeProcess, node: NodeEntry) -> Self {
        Self { name: node.name.clone(), process, nodes: vec![node], ended: Vec::new(), control: None }
    }

    /// Starts a `[[process]]` with all its nodes.
    pub(crate) fn start_shared(
        name: &str,
        nodes: Vec<NodeEntry>,
        binary: &Path,
        config: &Path,
        log: &Path,
        environment: &[(&'static str, &'static str)],
    ) -> anyhow::Result<Self> {
        let (process, commands, reports) = NodeProcess::start_shared(binary, config, name, log, environment)?;
        let control = Some(NodeControl::new(commands, reports)?);
        Ok(Self { name: name.to_owned(), process, nodes, ended: Vec::new(), control })
    }

    /// The nodes that are currently running.
    pub(crate) fn nodes(&self) -> &[NodeEntry] {
        &self.nodes
    }

    pub(crate) fn runs(&self, node: &str) -> bool {
        self.nodes.iter().any(|running| running.name == node)
    }

    /// Whether this is a `[[process]]`, whose nodes can be controlled individually.
    pub(crate) fn is_shared(&self) -> bool {
        self.control.is_some()
    }

    /// Restarts an exited node within this shared process.
    pub(crate) fn start_node(&mut self, node: &NodeEntry) -> anyhow::Result<()> {
        let control = self.control.as_mut().context("the process is a single node")?;
        control.send("start", &node.name)?;
        self.nodes.push(node.clone());
        Ok(())
    }

    /// Requests a graceful stop: with SIGTERM, or with a `stop` command if the node shares the process.
    pub(crate) fn request_end(&mut self, node: &str) -> anyhow::Result<()> {
        match &mut self.control {
            Some(control) => control.send("stop", node),
            None => {
                self.process.signal(Signal::TERM);
                Ok(())
            }
        }
    }

    /// Kills one node abruptly while the rest of the process keeps running, and waits until it has stopped.
    pub(crate) fn kill_node(&mut self, node: &str, clock: Clock, timeout: Nanos) -> anyhow::Result<()> {
        let control = self.control.as_mut().context("the process is a single node")?;
        control.send("kill", node)?;
        let ended = self.wait_for_end(node, clock, timeout)?;
        ended.map(|_| ()).with_context(|| {
            format!("\"{node}\" was killed, and still runs after {} s", timeout.0 / Nanos::SECOND.0)
        })
    }

    /// Waits for a node to exit. Returns `None` on timeout.
    pub(crate) fn wait_for_end(
        &mut self,
        node: &str,
        clock: Clock,
        timeout: Nanos,
    ) -> anyhow::Result<Option<ExitStatus>> {
        let until = clock.now().saturating_add(timeout);
        loop {
            self.receive_ends()?;
            if let Some(at) = self.ended.iter().position(|(ended, _)| ended.name == node) {
                return Ok(Some(self.ended.remove(at).1));
            }
            if clock.now() >= until {
                return Ok(None);
            }
            match &self.control {
                Some(control) => {
                    if let Ok((node, code)) = control.ends.recv_timeout(POLL_INTERVAL) {
                        self.handle_end(&node, code);
                    }
                }
                None => std::thread::park_timeout(POLL_INTERVAL),
            }
        }
    }

    /// Whether the process has exited and the exits of all its nodes have been collected.
    pub(crate) fn has_ended(&mut self) -> anyhow::Result<bool> {
        let has_exited = self.process.exit_status()?.is_some();
        Ok(has_exited && self.nodes.is_empty() && self.ended.is_empty())
    }

    /// The nodes that have exited since the last call, with their exit statuses.
    pub(crate) fn take_ended(&mut self) -> anyhow::Result<Vec<(NodeEntry, ExitStatus)>> {
        self.receive_ends()?;
        Ok(std::mem::take(&mut self.ended))
    }

    fn receive_ends(&mut self) -> anyhow::Result<()> {
        // Read the process's exit status first, and then drain its reports of node exits. That way, a node
        // that exited before the process did is recorded with its own exit code, not the process's.
        let status = self.process.exit_status()?;
        while let Some((node, code)) = self.control.as_ref().and_then(|control| control.ends.try_recv().ok())
        {
            self.handle_end(&node, code);
        }
        if let Some(status) = status {
            self.ended.extend(self.nodes.drain(..).map(|node| (node, status)));
        }
        Ok(())
    }

    fn handle_end(&mut self, node: &str, code: u8) {
        if let Some(at) = self.nodes.iter().position(|running| running.name == node) {
            // Encode the exit code as a wait(2) status.
            let status = ExitStatus::from_raw(i32::from(code) << 8);
            self.ended.push((self.nodes.remove(at), status));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_report_of_an_ended_node_is_parsed_and_other_lines_are_ignored() {
        assert_eq!(parse_end("ended engine-1 78"), Some(("engine-1".to_owned(), 78)));
        for line in ["", "ended", "ended engine-1", "ended engine-1 x", "started engine-1 0"] {
            assert_eq!(parse_end(line), None, "{line}");
        }
    }
}
