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
    /// Whether a node has sent a recent heartbeat. "Recent" means half the failover timeout, so a supervisor
    /// notices that it is cut off before it declares any node dead.
    pub(super) fn is_heard(&self, now: Nanos, node: NodeId) -> bool {
        self.heartbeats.get(&node).is_some_and(|last| now.since(last.at).0 <= self.timeouts.failover.0 / 2)
    }

    /// Whether a majority of the voters has sent a recent heartbeat. Before the first epoch, the configured
    /// loggers stand in for the voters.
    pub(super) fn hears_majority(&self, now: Nanos) -> bool {
        let is_heard = |node: &NodeId| self.is_heard(now, *node);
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

    /// Whether a majority of the loggers became reachable less than a failover timeout ago.
    pub(super) fn is_newly_reachable(&self, now: Nanos) -> bool {
        self.hearing.is_some_and(|(hears, since)| hears && now.since(since) < self.timeouts.failover)
    }

    /// Returns whether a majority of the loggers is reachable, and the time since that last changed. Every
    /// supervisor calls this once per duty cycle.
    pub fn poll_hearing(&mut self, now: Nanos) -> (Hearing, Nanos) {
        let hears = self.hears_majority(now) || planted(Fault::LeadWhileDeaf);
        // The failure detectors treat any gap between observations as a pause, and extend their timeouts by
        // several times its length. Time without a majority counts as a pause, because most hosts may be busy
        // with the same long-running command. But such a command silences every engine. If one is still
        // heard, usually the one on this host, the network or the loggers have failed instead.
        if hears || self.roster.engines.iter().any(|engine| self.is_heard(now, *engine)) {
            let usual_gap = Nanos(self.timeouts.failover.0 / 2).max(Nanos(2 * self.timeouts.announce.0));
            self.sequencer_detector.timeout.observe(now, usual_gap);
            self.engine_detector.timeout.observe(now, usual_gap);
        }
        if hears && self.hearing.is_some_and(|(heard, _)| !heard) {
            // Hosts become reachable again in any order, so the leaders get a whole timeout from now on.
            if let Some(leader) = &mut self.leader {
                (leader.last_heartbeat, leader.last_progress) = (now, now);
            }
            self.hot_engine_since = now;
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
