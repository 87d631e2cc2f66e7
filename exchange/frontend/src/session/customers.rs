//! Per-participant quotas for requests that a trusted session, such as a web node's, sends for its customers.
//!
//! Each participant gets its own quota, with the limits of the first session that sends for it. One customer
//! therefore cannot exhaust a web node's quota, and many customers are not squeezed into a single one.

use crate::exchange::reference_data::DefaultAccounts;
use crate::fix::requests::{LedgerRequest, Rejection, Request};
use crate::session::quotas::{QuotaExceeded, Quotas};
use hashbrown::HashMap;
use node::configuration::SessionLimits;
use rustc_hash::FxBuildHasher;
use wire::batch::{InOrder, Operation, Operations};
use wire::keys::ActsFor;
use wire::{AttachmentBuffer, AttachmentKind, Nanos, ParticipantId, SessionId};

/// A trusted session that sends a request.
pub(super) struct TrustedSender<'a> {
    pub(super) session: SessionId,
    pub(super) limits: SessionLimits,
    /// The session or API key on whose behalf the request is sent. Not used for batches.
    pub(super) owner: SessionId,
    pub(super) accounts: &'a DefaultAccounts,
}

#[derive(Debug, Default)]
pub(super) struct CustomerQuotas {
    quotas: Quotas,
    indexes: HashMap<ParticipantId, usize, FxBuildHasher>,
    /// The indexes of the quotas charged for the most recent request.
    charged: Vec<usize>,
}

impl CustomerQuotas {
    fn index(&mut self, sender: &TrustedSender<'_>, owner: SessionId) -> usize {
        let participant = sender.accounts.participant(owner).unwrap_or_default();
        *self.indexes.entry(participant).or_insert_with(|| self.quotas.add(sender.limits))
    }

    /// Charges a request to its owner's quota, and returns the exceeded limit if the whole request must be
    /// rejected.
    ///
    /// A batch (in `attached`) may act for several API keys. The operations of each key that is over quota
    /// are then flagged, and the engine rejects only those.
    pub(super) fn check(
        &mut self,
        now: Nanos,
        sender: &TrustedSender<'_>,
        request: &Result<Request, Rejection>,
        attached: &mut AttachmentBuffer,
    ) -> Option<QuotaExceeded> {
        self.charged.clear();
        if let Ok(Request::Ledger(LedgerRequest::Batch(_))) = request {
            return self.check_batch(now, sender, attached);
        }
        let index = self.index(sender, sender.owner);
        self.charged.push(index);
        self.quotas.check(now, index, request)
    }

    fn check_batch(
        &mut self,
        now: Nanos,
        sender: &TrustedSender<'_>,
        attached: &mut AttachmentBuffer,
    ) -> Option<QuotaExceeded> {
        let operations: Vec<_> = Operations::of(attached.get()).ok()?.iter().collect();
        let key_of = |operation: &Operation<'_>| operation.acts_for().map(|acts_for| acts_for.key);
        let (mut rejected, mut first) = (Vec::new(), 0);
        for run in operations.chunk_by(|one, next| key_of(one) == key_of(next)) {
            let key = key_of(&run[0]);
            let index = self.index(sender, key.unwrap_or(sender.session));
            // The cast cannot truncate, because the size of a batch is bounded.
            match self.quotas.check_operations(now, index, run.len() as u32) {
                None => self.charged.push(index),
                exceeded if key.is_none() || run.len() == operations.len() => return exceeded,
                Some(_) => rejected.push(first..first + run.len()),
            }
            first += run.len();
        }
        if !rejected.is_empty() {
            let bytes = mark_over_quota(&operations, |at| rejected.iter().any(|run| run.contains(&at)));
            let in_order = attached.get().value::<InOrder>();
            attached.clear();
            attached.add_bytes(AttachmentKind::Operations, &bytes);
            in_order.iter().for_each(|in_order| attached.add(in_order));
        }
        self.charged.sort_unstable();
        self.charged.dedup();
        None
    }

    /// Records that the most recent request was sent as command `number`.
    pub(super) fn handle_sent(&mut self, number: u64, lists_orders: bool) {
        self.charged.drain(..).for_each(|index| self.quotas.handle_sent(number, index, lists_orders));
    }

    /// Charges the participant for a mass status response that lists `orders` open orders.
    pub(super) fn handle_order_list(&mut self, now: Nanos, participant: Option<ParticipantId>, orders: u32) {
        if let Some(&index) = participant.and_then(|participant| self.indexes.get(&participant)) {
            self.quotas.handle_order_list(now, index, orders);
        }
    }

    /// Releases the in-flight quota of all commands up to number `upto`, which have been answered.
    pub(super) fn handle_answered(&mut self, upto: u64) {
        self.quotas.handle_answered(upto);
    }
}

/// Re-encodes the operations, setting the over-quota flag on those whose index `is_rejected` selects.
fn mark_over_quota(operations: &[Operation<'_>], is_rejected: impl Fn(usize) -> bool) -> Vec<u8> {
    let (mut bytes, mut details) = (Vec::new(), AttachmentBuffer::default());
    for (at, operation) in operations.iter().enumerate() {
        details.set(operation.attachments);
        if let Some(acts_for) = operation.acts_for().filter(|_| is_rejected(at)) {
            details.replace(&ActsFor { is_over_quota: 1, ..acts_for });
        }
        Operation { attachments: details.get(), ..*operation }.write(&mut bytes);
    }
    bytes
}
