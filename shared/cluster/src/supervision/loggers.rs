//! Loggers: issues their incarnations, makes learners voters, and takes the votes of removed ones.

use super::Supervisor;
use crate::control_log::ControlRecord;
use crate::electorate::Voter;
use crate::message::NodeHeartbeat;
use wire::{Incarnation, Nanos, NodeId, Seq};

/// The failover timeouts for which a leader's report of used incarnations is awaited.
const REPORT_TIMEOUT: u64 = 8;

impl Supervisor {
    /// Issues an incarnation to a process that has none, or one that cannot be trusted.
    pub(super) fn issue_incarnation(&self, now: Nanos) -> Option<ControlRecord> {
        let loggers = self.roster.loggers.iter().map(|node| (*node, true));
        let gateways = self.roster.gateways.iter().map(|node| (*node, false));
        loggers.chain(gateways).find_map(|(node, logger)| {
            let heartbeat = self.heartbeat_of(now, node)?;
            let issued =
                self.control.issued_incarnation(node).is_some_and(|issued| issued.token == heartbeat.token);
            let is_void = || {
                self.is_outdated(now, node, heartbeat) || self.has_rolled_back(node) || self.is_foreign(node)
            };
            let wanted = !issued && (heartbeat.incarnation == Incarnation(0) || logger && is_void());
            let above = if logger { heartbeat.incarnation } else { self.used_incarnation(now, node)? };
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

    /// Whether a logger has its incarnation from an earlier control log, and was absent when this one began.
    fn is_foreign(&self, node: NodeId) -> bool {
        let (current, next) = (self.control.current_voters(), self.control.next_voters());
        !current.is_empty()
            && self.control.issued_incarnation(node).is_none()
            && current.incarnation_of(node).or(next.incarnation_of(node)).is_none()
    }

    /// Whether this incarnation of a logger is present, with all that it has acknowledged.
    pub(super) fn is_present(&self, now: Nanos, voter: Voter) -> bool {
        self.heartbeat_of(now, voter.node).is_some_and(|heartbeat| heartbeat.incarnation == voter.incarnation)
            && self.suspected_since(voter.node).is_none()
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
            let is_removed = self.control.operators().removed().contains(&node);
            if !current || is_removed || self.control.next_voters().contains(voter) {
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

    /// Takes the vote of one logger that an operator has removed, from the next epoch on.
    pub(super) fn demote_removed_logger(&mut self, now: Nanos) -> Option<ControlRecord> {
        let grant = self.control.highest_grant()?;
        let is_stable = grant.started && self.control.next_voters() == self.control.current_voters();
        let removed = self.control.operators().removed();
        let Some(voter) = grant.loggers.iter().find(|voter| is_stable && removed.contains(&voter.node))
        else {
            self.demotion_after = None;
            return None;
        };
        let upto = *self.demotion_after.get_or_insert(self.committed);
        self.others_hold(now, voter.node, upto).then_some(ControlRecord::Demote { voter, epoch: grant.epoch })
    }

    /// Whether a majority of the voters that remain without this one is present, and holds the history up to this frame.
    pub(super) fn others_hold(&self, now: Nanos, node: NodeId, upto: Seq) -> bool {
        let others = || self.control.current_voters().iter().filter(|voter| voter.node != node);
        let holds = |voter: &Voter| {
            let is_current = |heartbeat: NodeHeartbeat| {
                heartbeat.ready && heartbeat.epoch == self.control.epoch() && heartbeat.position.seq >= upto
            };
            self.is_present(now, *voter) && self.heartbeat_of(now, voter.node).is_some_and(is_current)
        };
        others().filter(holds).count() > others().count() / 2
    }
}
