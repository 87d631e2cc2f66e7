//! Holds back the first epoch of a new log.
//!
//! A cluster that has lost all its disks looks like a new one, and would serve the opening balances again.
//! Only an operator can tell the two apart. The driver reports with [`Supervisor::set_may_begin_log`] whether
//! one has ordered the cluster to be founded.

use super::Supervisor;
use crate::electorate::Voter;
use wire::{Nanos, Seq};

impl Supervisor {
    /// Sets whether an epoch may be granted to loggers whose logs are all empty. By default it may.
    pub fn set_may_begin_log(&mut self, may_begin_log: bool) {
        self.may_begin_log = may_begin_log;
    }

    /// Whether the next epoch chooses its voters afresh, either because no epoch has started yet or because
    /// an operator has accepted a loss. Only such an epoch can begin a new log.
    #[must_use]
    pub fn awaits_cold_start(&self) -> bool {
        self.control.current_voters().is_empty() || self.control.recovery().is_some()
    }

    /// Whether the voters of the next epoch are present, and none of them has a frame.
    #[must_use]
    pub fn is_about_to_begin_log(&self, now: Nanos) -> bool {
        let voters = match self.control.recovery() {
            Some(accepted) => Some(accepted.iter().collect()),
            None if self.control.current_voters().is_empty() => self.first_voters(now),
            None => None,
        };
        let is_empty = |voter: &Voter| {
            self.heartbeat_of(now, voter.node).is_some_and(|heartbeat| heartbeat.position.seq == Seq(0))
        };
        voters.is_some_and(|voters| voters.iter().all(is_empty))
    }
}
