//! Which nodes a fault strikes, how it is injected, and how it is undone.

use super::fault::{FaultKind, Injection, Selector, Target};
use super::health::{self, EndedProcesses};
use super::rounds::Rounds;
use super::target::{Direction, TestCluster};
use anyhow::Context;
use cluster::Role;
use cluster::status::Detail;
use node::NodeEntry;
use rand::RngExt;
use rand::seq::SliceRandom;
use wire::{Nanos, NodeId, Seq};

/// What the choice of targets depends on.
#[derive(Clone, Copy)]
pub(super) struct Selection<'a> {
    /// The cluster.
    pub(super) cluster: &'a dyn TestCluster,
    /// Processes whose last status does not count any more.
    pub(super) ended: &'a EndedProcesses,
    /// The time.
    pub(super) now: Nanos,
    /// Number of the round, from 1.
    pub(super) round: u64,
    /// The logger that has a small disk of its own.
    pub(super) small_disk: Option<&'a NodeEntry>,
}

impl Selection<'_> {
    /// Chooses the nodes of an injection, other than those that the round has struck before. A fault that strikes a process strikes all
    /// its nodes.
    pub(super) fn choose(
        &self,
        injection: &Injection,
        struck: &[Target],
        rng: &mut impl RngExt,
    ) -> anyhow::Result<Vec<Target>> {
        let mut targets = self.choose_nodes(injection, struck, rng)?;
        if injection.kind.strikes_processes() {
            let configuration = self.cluster.configuration();
            let mut names = Vec::new();
            for target in &targets {
                names.push(configuration.process_name(configuration.node(&target.name)?));
            }
            for node in &configuration.nodes {
                let is_known = struck.iter().chain(&targets).any(|target| target.id == node.id);
                if !is_known && names.contains(&configuration.process_name(node)) {
                    targets.push(Target::new(node, injection.kind));
                }
            }
        }
        Ok(targets)
    }

    fn choose_nodes(
        &self,
        injection: &Injection,
        struck: &[Target],
        rng: &mut impl RngExt,
    ) -> anyhow::Result<Vec<Target>> {
        let (kind, configuration) = (injection.kind, self.cluster.configuration());
        let roles = match &injection.selector {
            _ if kind == FaultKind::FillDisk => {
                let logger = self
                    .small_disk
                    .context("no logger has a small disk of its own: run it through scripts/chaos")?;
                return Ok(vec![Target::new(logger, kind)]);
            }
            Selector::Node(name) => return Ok(vec![Target::new(configuration.node(name)?, kind)]),
            Selector::Random => {
                let mut nodes: Vec<_> = configuration.nodes.iter().collect();
                nodes.shuffle(rng);
                // The smaller side of a partition: naming the larger one would give the same partition.
                nodes.truncate(rng.random_range(1..=nodes.len() / 2));
                return Ok(nodes.into_iter().map(|node| Target::new(node, kind)).collect());
            }
            Selector::Active(roles) => roles,
        };
        let mut targets: Vec<Target> = Vec::new();
        for role in roles {
            let board = self.cluster.board();
            let mut nodes = health::by_activity(configuration, board, *role, self.ended, self.now);
            match role {
                // Loggers are equal.
                Role::Logger => nodes.shuffle(rng),
                // A follower in every other round.
                Role::Supervisor if self.round.is_multiple_of(2) => nodes.reverse(),
                // The warm engine.
                Role::Engine if kind == FaultKind::OtherLimits => nodes.reverse(),
                _ => {}
            }
            let is_free = |node: &&&NodeEntry| !struck.iter().chain(&targets).any(|one| one.id == node.id);
            let node =
                nodes.iter().find(is_free).with_context(|| format!("no {role} is left for the fault"))?;
            targets.push(Target::new(node, kind));
        }
        Ok(targets)
    }
}

/// A logger that acknowledges nothing for so long, while more is sequenced, has no space on its disk.
const DISK_FULL_AFTER: Nanos = Nanos::from_millis(500);

impl Rounds<'_> {
    /// Ignores the last status of a node's process, which ends now.
    pub(super) fn mark_ended(&mut self, id: NodeId) {
        if let Some(status) = self.cluster.board().status(id) {
            self.ended.insert(id, status.process);
        }
    }

    pub(super) fn inject(&mut self, kind: FaultKind, targets: &[Target]) -> anyhow::Result<()> {
        if kind == FaultKind::Partition {
            return self.cluster.partition(&names(targets));
        }
        if kind.is_operational() {
            return self.inject_operational(kind, targets);
        }
        for Target { id, name, .. } in targets {
            if kind.ends_processes() {
                self.mark_ended(*id);
            }
            match kind {
                FaultKind::Kill => self.cluster.kill(name)?,
                FaultKind::Restart | FaultKind::Upgrade | FaultKind::Downgrade => {
                    self.cluster.stop_node(name)?;
                }
                // The first of its nodes has ended the others.
                FaultKind::KillProcess if self.cluster.is_running(name) => self.cluster.kill_process(name)?,
                FaultKind::RestartProcess if self.cluster.is_running(name) => {
                    self.cluster.stop_process(name)?;
                }
                FaultKind::Freeze => self.cluster.freeze(name)?,
                FaultKind::Cut => self.cluster.cut(name, Direction::Both)?,
                FaultKind::CutInbound => self.cluster.cut(name, Direction::Inbound)?,
                FaultKind::CutOutbound => self.cluster.cut(name, Direction::Outbound)?,
                FaultKind::FillDisk => self.fill_disk(*id)?,
                FaultKind::RecreateInterface => self.cluster.recreate_interface(name)?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Fills the disk, and waits until its logger acknowledges nothing more: it has allocated some space in advance.
    fn fill_disk(&mut self, logger: NodeId) -> anyhow::Result<()> {
        self.settings.disk.as_ref().context("no logger has a small disk")?.fill()?;
        let mut last = (Seq(0), self.clock.now());
        self.wait("a logger to have no room on its full disk", |rounds| {
            let (board, now) = (rounds.cluster.board(), rounds.clock.now());
            let acknowledged = match board.status(logger).map(|status| &status.detail) {
                Some(Detail::Logger { acknowledged, .. }) => acknowledged.seq,
                _ => Seq(0),
            };
            if acknowledged != last.0 {
                last = (acknowledged, now);
            }
            let behind = board.leader().is_some_and(|leader| leader.position.seq > acknowledged);
            let is_full = behind && now.since(last.1) >= DISK_FULL_AFTER;
            if is_full { Vec::new() } else { vec![format!("it has taken {acknowledged}, and continues")] }
        })?;
        Ok(())
    }

    /// Undoes a fault: starts, thaws or reconnects its targets.
    pub(super) fn undo(&mut self, round: u64, targets: &[Target]) -> anyhow::Result<()> {
        if targets.first().is_some_and(|target| target.kind == FaultKind::Partition) {
            return self.cluster.heal(&names(targets));
        }
        for target @ Target { id, name, kind, .. } in targets {
            match kind {
                FaultKind::Kill
                | FaultKind::KillProcess
                | FaultKind::RestoreOldData
                | FaultKind::AbandonLoggers
                | FaultKind::OtherLimits
                | FaultKind::RemoveData
                | FaultKind::Upgrade => self.cluster.start(name, None)?,
                FaultKind::Drain => self.return_to_service(target)?,
                FaultKind::StartTwice
                | FaultKind::Overload
                | FaultKind::RecreateInterface
                | FaultKind::RestartWeb
                | FaultKind::ActivateRules => {}
                FaultKind::Restart | FaultKind::RestartProcess | FaultKind::Downgrade => {
                    self.cluster.start(name, self.settings.other_binaries.as_deref())?;
                }
                FaultKind::Freeze => self.cluster.thaw(name)?,
                FaultKind::Cut | FaultKind::CutInbound | FaultKind::CutOutbound | FaultKind::Partition => {
                    self.cluster.heal(&[name])?;
                }
                FaultKind::FillDisk => {
                    self.settings.disk.as_ref().context("no logger has a small disk")?.free()?;
                    // The logger recovers by itself; in every other round it is restarted instead.
                    if round.is_multiple_of(2) {
                        self.mark_ended(*id);
                        self.cluster.kill(name)?;
                        self.cluster.start(name, None)?;
                    }
                }
            }
        }
        Ok(())
    }
}

fn names(targets: &[Target]) -> Vec<&str> {
    targets.iter().map(|target| target.name.as_str()).collect()
}
