//! One state of the model, and which states count as the same.

use crate::bounds::Bounds;
use crate::log::ReleasedHistory;
use crate::logger::Logger;
use crate::observer::Observer;
use crate::process::{Phase, Process};
use crate::properties::Violation;
use cluster::acceptor::LogView;
use cluster::{ControlRecord, ControlState, Voter};
use std::hash::{DefaultHasher, Hash, Hasher};
use wire::{Incarnation, NodeId};

/// One state of the model.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    /// The supervisors' decisions. Their Raft is taken as given.
    pub control: ControlState,
    /// The loggers.
    pub loggers: Vec<Logger>,
    /// The processes that were granted an epoch.
    pub processes: Vec<Process>,
    /// All released frames.
    pub released: ReleasedHistory,
    /// A follower that receives messages late, if the bounds have one.
    pub observer: Option<Observer>,
    /// The faults and commands so far.
    pub used: Used,
    /// Whether loggers in the same state are distinguished by their numbers.
    pub named: bool,
    /// The violation that has led here.
    pub violation: Option<Violation>,
}

/// Faults and commands so far, which the bounds limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Used {
    /// See [`Bounds::commands`].
    pub commands: u8,
    /// See [`Bounds::crashes`].
    pub crashes: u8,
    /// See [`Bounds::losses`].
    pub losses: u8,
    /// See [`Bounds::removals`].
    pub removals: u8,
    /// See [`Bounds::damages`].
    pub damages: u8,
    /// See [`Bounds::silences`].
    pub silences: u8,
}

impl State {
    /// The state before the first epoch: every logger has an empty log, in its first incarnation.
    #[must_use]
    pub fn empty(bounds: &Bounds) -> Self {
        let mut control = ControlState::default();
        let mut loggers = Vec::new();
        for number in 1..=bounds.loggers {
            let (node, above) = (NodeId(number), Incarnation(0));
            control.apply(&ControlRecord::IssueIncarnation { node, token: 1, above, logger: true });
            loggers.push(Logger::new(Voter { node, incarnation: Incarnation(1) }));
        }
        Self {
            control,
            loggers,
            processes: Vec::new(),
            released: ReleasedHistory::default(),
            observer: bounds.observer.then(Observer::default),
            used: Used::default(),
            named: bounds.named || bounds.silences > 0 || bounds.removals > 0,
            violation: None,
        }
    }

    /// A hash of everything about one logger. Loggers in their first incarnation are interchangeable, so a
    /// state is identified by the *set* of these. Only the choice between two equally good logs depends on a
    /// logger's number. The fetch therefore takes either, unless loggers are distinguished.
    fn signature(&self, logger: &Logger) -> u64 {
        let mut hash = DefaultHasher::new();
        let Logger { voter, acceptor, promise, log, damaged, cursor, sent_acks } = logger;
        if self.named || voter.incarnation != Incarnation(1) {
            voter.node.hash(&mut hash);
        }
        (voter.incarnation, acceptor, promise, log.last(), log.frames().len(), damaged, cursor)
            .hash(&mut hash);
        for ack in sent_acks {
            (ack.incarnation, ack.position).hash(&mut hash);
        }
        for process in &self.processes {
            let Some(candidate) = process.candidate() else { continue };
            for (member, last) in &candidate.responses {
                if member.node == voter.node {
                    (process.grant.epoch, member.incarnation, last).hash(&mut hash);
                }
            }
            if self.named && candidate.fetching.is_some_and(|(holder, _)| holder == voter.node) {
                process.grant.epoch.hash(&mut hash);
            }
        }
        if let Some(observer) = &self.observer {
            for ack in observer.acks.iter().filter(|ack| ack.logger == voter.node) {
                (ack.incarnation, ack.position).hash(&mut hash);
            }
        }
        hash.finish()
    }
}

/// States that differ only in the numbers of loggers are the same.
impl Hash for State {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let mut signatures: Vec<_> = self.loggers.iter().map(|logger| self.signature(logger)).collect();
        signatures.sort_unstable();
        signatures.hash(state);
        (&self.control, &self.released, self.used, &self.violation).hash(state);
        for process in &self.processes {
            (
                process.grant.epoch,
                process.grant.nonce,
                process.log.last(),
                process.holder_timed_out,
                process.was_reserved,
            )
                .hash(state);
            match &process.phase {
                Phase::Candidate(candidate) => {
                    let upto = candidate.fetching.map(|(_, upto)| upto);
                    (candidate.now, candidate.base, candidate.core.held(), upto).hash(state);
                    candidate.tail.as_ref().map(LogView::last).hash(state);
                }
                Phase::Leader(leader) => {
                    let follower = &leader.instant_follower;
                    (leader.parent, leader.opened, follower.committed(), follower.last()).hash(state);
                }
            }
        }
        if let Some(observer) = &self.observer {
            let core = &observer.core;
            (core.epoch(), core.committed(), core.last(), core.uncommitted()).hash(state);
            (core.commit_tracker().committed(), core.commit_tracker().is_open(), observer.cursor).hash(state);
        }
    }
}
