//! The loss of the loggers' majority: detects it, warns the operator, and continues with the remaining
//! loggers if an operator accepts that.

use super::Supervisor;
use crate::control_log::{ChangeReason, ControlRecord};
use crate::electorate::Voter;
use crate::quorum_loss::{QuorumLoss, RecoveryOrder, SurvivingLogger};
use wire::{Epoch, Nanos, NodeId};

/// A recovery order expires this many failover timeouts after it last arrived. The operator's console keeps
/// resending it while it waits.
const REQUEST_VALIDITY: u64 = 4;
/// The delay before the first warning, so that a brief quorum loss is not reported.
const WARNING_DELAY: Nanos = Nanos(2 * Nanos::SECOND.0);
/// The interval of further warnings.
const WARNING_INTERVAL: Nanos = Nanos(5 * Nanos::SECOND.0);

/// Tracks an ongoing loss of the logger quorum and the operator's recovery order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct QuorumWatch {
    /// The ongoing quorum loss and when it began.
    loss: Option<(QuorumLoss, Nanos)>,
    /// The time of the next warning.
    warn_at: Nanos,
    /// The last recovery order and its time.
    order: Option<(RecoveryOrder, Nanos)>,
}

impl Supervisor {
    /// Handles an operator's recovery order.
    pub(super) fn handle_recovery_order(&mut self, now: Nanos, order: &RecoveryOrder) {
        self.quorum_watch.order = Some((order.clone(), now));
    }

    /// Re-evaluates whether the logger quorum is lost. Only the Raft leader calls this.
    pub(super) fn check_quorum(&mut self, now: Nanos) {
        let loss = self.find_quorum_loss(now);
        let since = self.quorum_watch.loss.take().map(|(_, since)| since);
        if since.is_none() {
            self.quorum_watch.warn_at = now.saturating_add(WARNING_DELAY);
        }
        self.quorum_watch.loss = loss.map(|loss| (loss, since.unwrap_or(now)));
    }

    /// The ongoing loss of the logger quorum, if any. Only the Raft leader tracks it.
    #[must_use]
    pub fn quorum_loss(&self) -> Option<&QuorumLoss> {
        self.quorum_watch.loss.as_ref().map(|(loss, _)| loss)
    }

    /// Returns a quorum loss warning if one is due: first after `WARNING_DELAY`, then every
    /// `WARNING_INTERVAL`.
    pub fn poll_quorum_warning(&mut self, now: Nanos) -> Option<QuorumLoss> {
        let (loss, _) = self.quorum_watch.loss.as_ref().filter(|_| now >= self.quorum_watch.warn_at)?;
        self.quorum_watch.warn_at = now.saturating_add(WARNING_INTERVAL);
        Some(loss.clone())
    }

    /// Reports a quorum loss if the sequencer must be replaced but no majority of the voting loggers is
    /// reachable.
    fn find_quorum_loss(&self, now: Nanos) -> Option<QuorumLoss> {
        let grant = self.control.highest_grant()?;
        let voters = self.control.current_voters();
        let voting = voters.iter().filter(|voter| self.is_present(now, *voter)).count();
        if voters.is_empty() || voting >= voters.majority() {
            return None;
        }
        self.replacement_reason(now, grant)
            .filter(|why| !matches!(why, ChangeReason::Membership | ChangeReason::Requested))?;
        let survivor = |node: &NodeId| {
            let voter = self.present_logger(now, *node).filter(|voter| self.control.is_current(*voter))?;
            Some(SurvivingLogger { voter, last: self.heartbeat_of(now, *node)?.position })
        };
        let loggers = &self.roster.loggers;
        Some(QuorumLoss {
            after: grant.epoch,
            voters: voters.clone(),
            // A voter's data is lost if its logger was issued a newer incarnation number, unless the old
            // incarnation is sending heartbeats again. That happens if the logger got the new number while
            // its disk was missing, and then returned with the original disk.
            replaced: voters
                .iter()
                .filter(|voter| self.is_replaced(*voter) && !self.is_present(now, *voter))
                .collect(),
            present: loggers.iter().filter_map(survivor).collect(),
            missing: loggers.iter().copied().filter(|node| survivor(node).is_none()).collect(),
        })
    }

    /// The first step of a recovery: records the operator's order.
    pub(super) fn record_recovery_order(&self, now: Nanos) -> Option<ControlRecord> {
        let loggers = self.current_order(now)?.loggers.clone();
        Some(ControlRecord::Recover { after: self.control.epoch(), loggers })
    }

    /// The second step of a recovery: grants an epoch with the order's loggers as voters, once all of them
    /// are reachable.
    pub(super) fn recover(
        &self,
        now: Nanos,
        epoch: Epoch,
        sequencer: NodeId,
        nonce: u64,
    ) -> Option<ControlRecord> {
        let after = self.control.epoch();
        let accepted = self.control.recovery()?;
        let cold_start_voters: Vec<Voter> = accepted.iter().collect();
        let why = ChangeReason::ColdStart;
        cold_start_voters.iter().all(|voter| self.is_present(now, *voter)).then_some(ControlRecord::Grant {
            after,
            epoch,
            sequencer,
            nonce,
            cold_start_voters,
            why,
        })
    }

    /// The operator's order to continue with the surviving loggers, if it has not expired, still matches
    /// those loggers, and is not yet in the control log.
    fn current_order(&self, now: Nanos) -> Option<&RecoveryOrder> {
        let (order, at) = self.quorum_watch.order.as_ref()?;
        let fresh = now.since(*at) < Nanos(self.timeouts.failover.0 * REQUEST_VALIDITY);
        let loss = self.quorum_loss().filter(|loss| fresh && loss.is_covered_by(order))?;
        let recorded = self
            .control
            .recovery()
            .is_some_and(|accepted| accepted.iter().eq(loss.present.iter().map(|survivor| survivor.voter)));
        (!recorded && !order.loggers.is_empty()).then_some(order)
    }
}
