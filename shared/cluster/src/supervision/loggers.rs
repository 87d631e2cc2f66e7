//! Manages logger membership: issues incarnations, promotes learners to voters, and demotes removed loggers.

use super::Supervisor;
use crate::control_log::ControlRecord;
use crate::electorate::Voter;
use crate::message::NodeHeartbeat;
use wire::{Incarnation, Nanos, NodeId, Seq};

/// How many failover timeouts to wait for the leading sequencer to report the gateways' incarnation numbers
/// in the log (`UsedIncarnations`), before issuing a number without that report.
const REPORT_TIMEOUT: u64 = 8;

impl Supervisor {
    /// Proposes a new incarnation for a logger or gateway that has none, or for a logger whose current one
    /// cannot be trusted.
    pub(super) fn issue_incarnation(&self, now: Nanos) -> Option<ControlRecord> {
        let loggers = self.roster.loggers.iter().map(|node| (*node, true));
        let gateways = self.roster.gateways.iter().map(|node| (*node, false));
        loggers.chain(gateways).find_map(|(node, logger)| {
            let heartbeat = self.heartbeat_of(now, node)?;
            let issued =
                self.control.issued_incarnation(node).is_some_and(|issued| issued.token == heartbeat.token);
            let is_void = || {
                self.is_outdated(now, node, heartbeat)
                    || self.has_rolled_back(node)
                    || self.is_foreign(node, heartbeat.incarnation)
            };
            let wanted = !issued && (heartbeat.incarnation == Incarnation(0) || logger && is_void());
            let above = if logger { heartbeat.incarnation } else { self.used_incarnation(now, node)? };
            wanted.then_some(ControlRecord::IssueIncarnation { node, token: heartbeat.token, above, logger })
        })
    }

    /// The highest incarnation number that `gateway` has used in the sequenced log, which its next one must
    /// exceed. The supervisors' own records are not enough, because their control log may have been recreated
    /// since. Returns `None` while the number is unknown.
    fn used_incarnation(&self, now: Nanos, gateway: NodeId) -> Option<Incarnation> {
        if let Some(used) = &self.used_incarnations {
            return Some(used.get(&gateway).copied().unwrap_or_default());
        }
        // The leading sequencer has not reported the used numbers. That report is unnecessary if this control
        // log has already issued the gateway a number, or in epoch 1, which always starts from empty logs,
        // unless a recovery has lost records. A
        // leader on an older release never reports, so the wait also has a timeout.
        let is_known = self.fence.is_none()
            && (self.control.issued_incarnation(gateway).is_some() || self.control.epoch().0 == 1)
            || self
                .open_since
                .is_some_and(|since| now.since(since).0 >= REPORT_TIMEOUT * self.timeouts.failover.0);
        is_known.then_some(Incarnation(0))
    }

    /// Whether a logger reports an older incarnation number than the last one issued to it, and can safely be
    /// issued a new one. This happens if the logger was once started without its disk mounted, got a new
    /// number for the empty log, and later returns with the original disk.
    ///
    /// A new number cancels the old incarnation's vote, which is safe in two cases. Either the other voters
    /// form a majority without it, or so many votes are permanently lost that no majority is possible even
    /// with it. In the second case an operator decides how to recover, and must see this logger among the
    /// survivors.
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

    /// Whether a logger's incarnation number is higher than any that the supervisors have recorded for it.
    /// That happens if their control log was recreated while the logger was down, or was recovered from a
    /// supervisor that had missed the number's issue. Only a recorded number can be promoted to a voter.
    fn is_foreign(&self, node: NodeId, incarnation: Incarnation) -> bool {
        let (current, next) = (self.control.current_voters(), self.control.next_voters());
        let issued = self.control.issued_incarnation(node).map(|issued| issued.incarnation);
        let recorded = issued.max(current.incarnation_of(node)).max(next.incarnation_of(node));
        !current.is_empty() && Some(incarnation) > recorded
    }

    /// Whether this logger incarnation is sending heartbeats and is not suspected of having lost acknowledged
    /// frames.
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

    /// The logger's voter identity, if it is sending heartbeats and has an incarnation.
    pub(super) fn present_logger(&self, now: Nanos, node: NodeId) -> Option<Voter> {
        let incarnation = self.heartbeat_of(now, node)?.incarnation;
        (incarnation != Incarnation(0)).then_some(Voter { node, incarnation })
    }

    /// Proposes promoting a learner to voter once it holds the epoch's `EpochStart` and every frame that
    /// existed when the learner was first seen.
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

    /// Proposes revoking the vote of one logger that an operator has removed, effective from the next epoch.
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

    /// Whether a majority of the voters other than `node` is alive and holds the log up to `upto`.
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
