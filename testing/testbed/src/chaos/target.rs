//! The cluster under test: processes of this machine, or a lab in which every node is a host.

use anyhow::Context;
use launcher::LocalCluster;
use node::{Clock, Configuration};
use rustix::process::Signal;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use watch::board::StatusBoard;

/// Which traffic of a host is cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// All of it.
    Both,
    /// What it receives.
    Inbound,
    /// What it sends.
    Outbound,
}

const NEEDS_LAB: &str = "there are no links between processes of one machine: that needs a lab (--lab)";
const NEEDS_LOCAL_PROCESSES: &str = "this scenario does not run in a lab: leave out --lab";

/// A running cluster whose nodes faults can be injected into.
pub trait TestCluster {
    /// The cluster's configuration.
    fn configuration(&self) -> &Configuration;

    /// The last status of every node.
    fn board(&self) -> &StatusBoard;

    /// Receives the nodes' status messages. An error if a node has ended that was not killed.
    fn poll(&mut self) -> anyhow::Result<()>;

    /// Kills a node in the middle of its work, and no other.
    fn kill(&mut self, node: &str) -> anyhow::Result<()>;

    /// Asks a node to stop, and waits for its end.
    fn stop_node(&mut self, node: &str) -> anyhow::Result<()>;

    /// Sends SIGKILL to the process of a node, in which others may run.
    fn kill_process(&mut self, node: &str) -> anyhow::Result<()>;

    /// Sends SIGTERM to the process of a node, and waits for its end.
    fn stop_process(&mut self, node: &str) -> anyhow::Result<()>;

    /// Starts a node that has ended, with the binaries of this directory if one is given. If its process has ended, all its nodes start.
    fn start(&mut self, node: &str, binaries: Option<&Path>) -> anyhow::Result<()>;

    /// Sends SIGSTOP to a node's process.
    fn freeze(&mut self, node: &str) -> anyhow::Result<()>;

    /// Sends SIGCONT to a node's process.
    fn thaw(&mut self, node: &str) -> anyhow::Result<()>;

    /// Cuts the link of a node's host.
    fn cut(&mut self, node: &str, direction: Direction) -> anyhow::Result<()>;

    /// Partitions the network between these nodes and all others.
    fn partition(&mut self, nodes: &[&str]) -> anyhow::Result<()>;

    /// Ends all cuts of these nodes, or of all if none is named.
    fn heal(&mut self, nodes: &[&str]) -> anyhow::Result<()>;

    /// From here on every host loses this share of the datagrams that reach it.
    fn set_loss(&mut self, share: &str) -> anyhow::Result<()>;

    /// Deletes the network interface of a node's host, and makes it again.
    fn recreate_interface(&mut self, node: &str) -> anyhow::Result<()>;

    /// Runs a command of the operators' console with the cluster's configuration, and returns its output. An error if it fails.
    fn console(&self, command: &[&str]) -> anyhow::Result<String>;

    /// A node's process may end by itself until it is started again.
    fn allow_end(&mut self, node: &str);

    /// Whether a node's process runs.
    fn is_running(&self, node: &str) -> bool;

    /// Starts a second process of a node, with another configuration.
    fn start_duplicate(&mut self, node: &str, config: &Path) -> anyhow::Result<()>;

    /// Kills the second processes.
    fn kill_duplicates(&mut self);

    /// Stops every node in order.
    fn stop(self: Box<Self>) -> anyhow::Result<()>;
}

impl TestCluster for LocalCluster {
    fn configuration(&self) -> &Configuration {
        self.configuration()
    }

    fn board(&self) -> &StatusBoard {
        self.board()
    }

    fn poll(&mut self) -> anyhow::Result<()> {
        self.poll()
    }

    fn kill(&mut self, node: &str) -> anyhow::Result<()> {
        self.kill(node)
    }

    fn stop_node(&mut self, node: &str) -> anyhow::Result<()> {
        self.stop_node(node)
    }

    fn kill_process(&mut self, node: &str) -> anyhow::Result<()> {
        let name = process_name(self.configuration(), node)?;
        self.kill_process(&name)
    }

    fn stop_process(&mut self, node: &str) -> anyhow::Result<()> {
        let name = process_name(self.configuration(), node)?;
        self.stop_process(&name)
    }

    fn start(&mut self, node: &str, binaries: Option<&Path>) -> anyhow::Result<()> {
        let entry = self.configuration().node(node)?.clone();
        self.start_node_from(&entry, binaries)
    }

    fn freeze(&mut self, node: &str) -> anyhow::Result<()> {
        self.signal(node, Signal::STOP).context("cannot freeze it")
    }

    fn thaw(&mut self, node: &str) -> anyhow::Result<()> {
        self.signal(node, Signal::CONT).context("cannot thaw it")
    }

    fn cut(&mut self, _: &str, _: Direction) -> anyhow::Result<()> {
        anyhow::bail!("{NEEDS_LAB}")
    }

    fn partition(&mut self, _: &[&str]) -> anyhow::Result<()> {
        anyhow::bail!("{NEEDS_LAB}")
    }

    fn heal(&mut self, _: &[&str]) -> anyhow::Result<()> {
        anyhow::bail!("{NEEDS_LAB}")
    }

    fn set_loss(&mut self, _: &str) -> anyhow::Result<()> {
        // Here the receivers themselves drop datagrams, from their start on.
        anyhow::ensure!(self.configuration().faults.drop > 0, "{NEEDS_LAB}");
        Ok(())
    }

    fn recreate_interface(&mut self, _: &str) -> anyhow::Result<()> {
        anyhow::bail!("{NEEDS_LAB}")
    }

    fn console(&self, command: &[&str]) -> anyhow::Result<String> {
        self.console(command)
    }

    fn allow_end(&mut self, node: &str) {
        self.allow_end(node);
    }

    fn is_running(&self, node: &str) -> bool {
        self.is_running(node)
    }

    fn start_duplicate(&mut self, node: &str, config: &Path) -> anyhow::Result<()> {
        self.start_duplicate(node, config)
    }

    fn kill_duplicates(&mut self) {
        self.kill_duplicates();
    }

    fn stop(self: Box<Self>) -> anyhow::Result<()> {
        (*self).stop()
    }
}

fn process_name(configuration: &Configuration, node: &str) -> anyhow::Result<String> {
    Ok(configuration.process_name(configuration.node(node)?).to_owned())
}

/// The order in which nodes are stopped: see [`LocalCluster::stop`].
const STOP_ORDER: [&str; 5] = ["gateway", "supervisor", "sequencer", "engine", "logger"];

/// A cluster in a lab. This program runs on the lab's client host, and `scripts/lab` injects the faults.
pub struct Lab {
    configuration: Configuration,
    board: StatusBoard,
    clock: Clock,
    script: PathBuf,
    id: String,
}

impl Lab {
    /// Connects to the running lab of this id.
    pub fn open(configuration: Configuration, script: PathBuf, id: String) -> anyhow::Result<Self> {
        let interface = crate::cluster::lab::CLIENT_ADDRESS;
        let board = StatusBoard::open(&configuration, Some(interface))?;
        Ok(Self { configuration, board, clock: Clock::start(), script, id })
    }

    /// Runs a command of `scripts/lab`.
    fn run(&self, command: &[&str]) -> anyhow::Result<()> {
        self.run_with(command, None)
    }

    /// Runs a command of `scripts/lab`, with other binaries than those of the lab if some are given.
    fn run_with(&self, command: &[&str], binaries: Option<&Path>) -> anyhow::Result<()> {
        let output = Command::new(&self.script)
            .args(["--lab", &self.id])
            .args(command)
            .envs(binaries.map(|binaries| ("LOCKSTEP_BINARIES", binaries)))
            .stdin(Stdio::null())
            .output()
            .with_context(|| format!("cannot run {}", self.script.display()))?;
        let error = String::from_utf8_lossy(&output.stderr);
        anyhow::ensure!(output.status.success(), "scripts/lab {}: {}", command.join(" "), error.trim());
        Ok(())
    }
}

impl TestCluster for Lab {
    fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    fn board(&self) -> &StatusBoard {
        &self.board
    }

    fn poll(&mut self) -> anyhow::Result<()> {
        self.board.poll(self.clock.now())?;
        Ok(())
    }

    fn kill(&mut self, node: &str) -> anyhow::Result<()> {
        self.run(&["kill", node])
    }

    fn stop_node(&mut self, node: &str) -> anyhow::Result<()> {
        self.run(&["kill", node, "TERM"])
    }

    fn kill_process(&mut self, node: &str) -> anyhow::Result<()> {
        self.kill(node)
    }

    fn stop_process(&mut self, node: &str) -> anyhow::Result<()> {
        self.stop_node(node)
    }

    fn start(&mut self, node: &str, binaries: Option<&Path>) -> anyhow::Result<()> {
        self.run_with(&["start", node], binaries)
    }

    fn freeze(&mut self, node: &str) -> anyhow::Result<()> {
        self.run(&["freeze", node])
    }

    fn thaw(&mut self, node: &str) -> anyhow::Result<()> {
        self.run(&["thaw", node])
    }

    fn cut(&mut self, node: &str, direction: Direction) -> anyhow::Result<()> {
        match direction {
            Direction::Both => self.run(&["cut", node]),
            Direction::Inbound => self.run(&["cut", node, "--one-way", "in"]),
            Direction::Outbound => self.run(&["cut", node, "--one-way", "out"]),
        }
    }

    fn partition(&mut self, nodes: &[&str]) -> anyhow::Result<()> {
        self.run(&[&["split"], nodes].concat())
    }

    fn heal(&mut self, nodes: &[&str]) -> anyhow::Result<()> {
        self.run(&[&["heal"], nodes].concat())
    }

    fn set_loss(&mut self, share: &str) -> anyhow::Result<()> {
        self.run(&["loss", "every", share, "--udp"])
    }

    fn recreate_interface(&mut self, node: &str) -> anyhow::Result<()> {
        self.run(&["recreate", node])
    }

    fn console(&self, _: &[&str]) -> anyhow::Result<String> {
        anyhow::bail!("{NEEDS_LOCAL_PROCESSES}")
    }

    fn allow_end(&mut self, _: &str) {}

    fn is_running(&self, _: &str) -> bool {
        true
    }

    fn start_duplicate(&mut self, _: &str, _: &Path) -> anyhow::Result<()> {
        anyhow::bail!("{NEEDS_LOCAL_PROCESSES}")
    }

    fn kill_duplicates(&mut self) {}

    fn stop(self: Box<Self>) -> anyhow::Result<()> {
        for role in STOP_ORDER {
            for node in self.configuration.nodes.iter().filter(|node| node.role.name() == role) {
                self.run(&["kill", &node.name, "TERM"])?;
            }
        }
        Ok(())
    }
}
