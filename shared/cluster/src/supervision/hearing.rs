//! Whether a supervisor receives the loggers' heartbeats. One that does not takes every other host for dead, so it must not choose among
//! the nodes that it still hears.

use super::Supervisor;
use crate::planted::{Fault, planted};
use wire::{Nanos, NodeId};

/// How many of the voting loggers a supervisor hears.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Hearing {
    /// A majority, for at least the failover timeout.
    Majority,
    /// That is changing, or the supervisor has just started.
    #[default]
    Uncertain,
    /// No majority, for at least the failover timeout.
    Minority,
}

impl Supervisor {
    /// Whether a majority of the voters was heard lately; before the first epoch, of the configured loggers.
    ///
    /// The limit is half the failover timeout, so a supervisor that becomes deaf notices that before it takes any node for dead.
    pub(super) fn hears_majority(&self, now: Nanos) -> bool {
        let is_heard = |node: &NodeId| {
            self.heartbeats.get(node).is_some_and(|last| now.since(last.at).0 <= self.timeouts.failover.0 / 2)
        };
        let voters = self.control.current_voters();
        if voters.is_empty() {
            let loggers = &self.roster.loggers;
            return loggers.iter().copied().filter(is_heard).count() > loggers.len() / 2;
        }
        voters.iter().map(|voter| voter.node).filter(is_heard).count() >= voters.majority()
    }

    /// Whether there are voters, and it hears too few of them to judge other nodes.
    pub(super) fn is_deaf(&self, now: Nanos) -> bool {
        !self.control.current_voters().is_empty()
            && !self.hears_majority(now)
            && !planted(Fault::LeadWhileDeaf)
    }

    /// What this supervisor hears, and for how long that has been so. Every supervisor calls this in each cycle.
    pub fn poll_hearing(&mut self, now: Nanos) -> (Hearing, Nanos) {
        let hears = self.hears_majority(now) || planted(Fault::LeadWhileDeaf);
        let unchanged = self.hearing.filter(|(before, _)| *before == hears);
        let (_, since) = *self.hearing.insert(unchanged.unwrap_or((hears, now)));
        let hearing = match hears {
            _ if now.since(since) < self.timeouts.failover => Hearing::Uncertain,
            true => Hearing::Majority,
            false => Hearing::Minority,
        };
        (hearing, now.since(since))
    }
}
