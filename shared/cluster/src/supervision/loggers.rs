//! Loggers: issues their incarnations, and makes learners voters.

use super::Supervisor;
use crate::control_log::ControlRecord;
use crate::electorate::Voter;
use crate::message::NodeHeartbeat;
use wire::{Incarnation, Nanos, NodeId};

/// The failover timeouts for which a leader's report of used incarnations is awaited.
const REPORT_TIMEOUT: u64 = 8;

impl Supervisor {
    /// Issues an incarnation to a process that has none, or whose incarnation was replaced.
    pub(super) fn issue_incarnation(&self, now: Nanos) -> Option<ControlRecord> {
        let loggers = self.roster.loggers.iter().map(|node| (*node, true));
        let gateways = self.roster.gateways.iter().map(|node| (*node, false));
        loggers.chain(gateways).find_map(|(node, logger)| {
            let heartbeat = self.heartbeat_of(now, node)?;
            let issued =
                self.control.issued_incarnation(node).is_some_and(|issued| issued.token == heartbeat.token);
            let needs_one =
                heartbeat.incarnation == Incarnation(0) || logger && self.is_outdated(now, node, heartbeat);
            let wanted = needs_one && !issued;
            let above = if logger { Incarnation(0) } else { self.used_incarnation(now, node)? };
            wanted.then_some(ControlRecord::IssueIncarnation { node, token: heartbeat.token, above, logger })
        })
    }

    /// The highest incarnation of a gateway that the log may have and this control log has not issued; `None` while that is not known.
    fn used_incarnation(&self, now: Nanos, gateway: NodeId) -> Option<Incarnation> {
        if let Some(used) = &self.used_incarnations {
            return Some(used.get(&gateway).copied().unwrap_or_default());
        }
        // A first epoch is granted over empty logs only. A leader of an earlier release reports nothing.
        let is_known = self.control.issued_incarnation(gateway).is_some()
            || self.control.epoch().0 == 1
            || self
                .open_since
                .is_some_and(|since| now.since(since).0 >= REPORT_TIMEOUT * self.timeouts.failover.0);
        is_known.then_some(Incarnation(0))
    }

    /// Whether a logger has an incarnation that was replaced by a later one, and its vote is not needed. Then
    /// it can give the incarnation up for a new one. This happens if another log was begun while the logger's
    /// disk was not mounted.
    ///
    /// Its vote is not needed if the others have a majority, or if so many votes are lost for good that all
    /// the rest have none: then an operator decides, and must see this logger among those that are left.
    fn is_outdated(&self, now: Nanos, node: NodeId, heartbeat: NodeHeartbeat) -> bool {
        let voters = self.control.current_voters();
        let replaced = self
            .control
            .issued_incarnation(node)
            .is_some_and(|issued| issued.incarnation > heartbeat.incarnation);
        if !replaced || voters.is_empty() {
            return false;
        }
        let others = voters.iter().filter(|voter| voter.node != node && self.is_present(now, *voter)).count();
        let left =
            voters.iter().filter(|voter| !self.is_replaced(*voter) || self.is_present(now, *voter)).count();
        others >= voters.majority() || left < voters.majority()
    }

    /// Whether this incarnation of a logger is present.
    pub(super) fn is_present(&self, now: Nanos, voter: Voter) -> bool {
        self.heartbeat_of(now, voter.node).is_some_and(|heartbeat| heartbeat.incarnation == voter.incarnation)
    }

    /// Whether this incarnation of a logger was replaced by a later one.
    pub(super) fn is_replaced(&self, voter: Voter) -> bool {
        self.control
            .issued_incarnation(voter.node)
            .is_some_and(|issued| issued.incarnation > voter.incarnation)
    }

    /// The incarnation of a logger, if it is present and has one.
    pub(super) fn present_logger(&self, now: Nanos, node: NodeId) -> Option<Voter> {
        let incarnation = self.heartbeat_of(now, node)?.incarnation;
        (incarnation != Incarnation(0)).then_some(Voter { node, incarnation })
    }

    /// Makes a learner a voter that holds the epoch's start and all frames that existed at its first
    /// heartbeat.
    pub(super) fn promote_learner(&mut self, now: Nanos) -> Option<ControlRecord> {
        let grant = self.control.highest_grant()?;
        let leading = self.leader?.heartbeat.filter(|heartbeat| heartbeat.open && grant.started)?;
        let epoch = grant.epoch;
        for node in self.roster.loggers.clone() {
            let Some(voter) = self.present_logger(now, node) else { continue };
            let current = self
                .control
                .issued_incarnation(node)
                .is_some_and(|issued| issued.incarnation == voter.incarnation);
            if !current || self.control.next_voters().contains(voter) {
                continue;
            }
            let upto = *self.learners.entry(voter).or_insert(leading.last.seq);
            let heartbeat = self.heartbeat_of(now, node)?;
            if heartbeat.ready && heartbeat.epoch == epoch && heartbeat.position.seq >= upto {
                return Some(ControlRecord::Promote { voter, epoch });
            }
        }
        None
    }
}
