//! Detects a *deaf* supervisor: one that does not receive heartbeats from a majority of the loggers. Healthy
//! hosts look dead to such a supervisor, so it must not fail over to the few nodes that it can still reach.

use super::Supervisor;
use crate::planted::{Fault, planted};
use wire::{Nanos, NodeId};

/// Whether a supervisor receives heartbeats from a majority of the voting loggers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Hearing {
    /// A majority has been reachable for at least the failover timeout.
    Majority,
    /// Reachability changed within the last failover timeout, or the supervisor has just started.
    #[default]
    Uncertain,
    /// No majority has been reachable for at least the failover timeout.
    Minority,
}

impl Supervisor {
    /// Whether a majority of the voters has sent a recent heartbeat. Before the first epoch, the configured
    /// loggers stand in for the voters.
    ///
    /// "Recent" means half the failover timeout, so a supervisor notices that it is cut off before it
    /// declares any node dead.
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

    /// Whether this supervisor receives heartbeats from too few voters to judge the liveness of other nodes.
    /// Always false before the first epoch starts.
    pub(super) fn is_deaf(&self, now: Nanos) -> bool {
        !self.control.current_voters().is_empty()
            && !self.hears_majority(now)
            && !planted(Fault::LeadWhileDeaf)
    }

    /// Returns whether a majority of the loggers is reachable, and the time since that last changed. Every
    /// supervisor calls this once per duty cycle.
    pub fn poll_hearing(&mut self, now: Nanos) -> (Hearing, Nanos) {
        let hears = self.hears_majority(now) || planted(Fault::LeadWhileDeaf);
        if hears {
            // Tell the failure detectors that this supervisor can observe heartbeats. They treat any gap
            // between these calls as a pause and extend their timeouts. That includes time without a
            // majority, when most hosts may have been busy with the same long-running command.
            let usual_gap = Nanos(self.timeouts.failover.0 / 2).max(Nanos(2 * self.timeouts.announce.0));
            self.sequencer_detector.timeout.observe(now, usual_gap);
            self.engine_detector.timeout.observe(now, usual_gap);
        }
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
