//! Detects the loss of the logger quorum from heartbeats, even while no order is waiting to commit. This
//! module does no I/O.

use crate::electorate::Electorate;
use std::collections::BTreeMap;
use wire::{Nanos, NodeId, Seq};

/// Tracks each logger's last heartbeat to tell whether a majority is still alive.
#[derive(Clone, Debug)]
pub struct LoggerQuorum {
    timeout: Nanos,
    heard_at: BTreeMap<NodeId, Nanos>,
    committed: Seq,
    /// When the timeout last restarted: at the last commit, or when the observer resumed after a stall of its
    /// own.
    timeout_started_at: Nanos,
    checked_at: Nanos,
}

impl LoggerQuorum {
    /// Creates a tracker that considers a logger down after `timeout` without a heartbeat.
    #[must_use]
    pub fn new(timeout: Nanos) -> Self {
        Self {
            timeout,
            heard_at: BTreeMap::new(),
            committed: Seq(0),
            timeout_started_at: Nanos(0),
            checked_at: Nanos(0),
        }
    }

    /// Handles a logger's heartbeat.
    pub fn handle_heartbeat(&mut self, now: Nanos, logger: NodeId) {
        self.heard_at.insert(logger, now);
    }

    /// Whether too few of the epoch's voters are left to commit anything.
    pub fn is_lost(&mut self, now: Nanos, voters: &Electorate, committed: Seq) -> bool {
        if committed > self.committed || now.since(self.checked_at) >= self.timeout {
            (self.committed, self.timeout_started_at) = (committed, now);
        }
        self.checked_at = now;
        if now.since(self.timeout_started_at) < self.timeout || self.heard_at.is_empty() || voters.is_empty()
        {
            return false;
        }
        let is_heard =
            |node: NodeId| self.heard_at.get(&node).is_some_and(|at| now.since(*at) < self.timeout);
        voters.iter().filter(|voter| is_heard(voter.node)).count() < voters.majority()
    }
}
