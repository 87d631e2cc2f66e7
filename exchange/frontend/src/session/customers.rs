//! The quotas of participants whose requests trusted sessions send. Each has the limits of the session that first sends for it. So one
//! customer cannot use up the quota of a web node, and many are not held to that of one.

use crate::exchange::reference_data::DefaultAccounts;
use crate::fix::requests::{LedgerRequest, Refusal, Request};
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
    /// Whose request it is, unless it is a batch.
    pub(super) owner: SessionId,
    pub(super) accounts: &'a DefaultAccounts,
}

#[derive(Debug, Default)]
pub(super) struct CustomerQuotas {
    quotas: Quotas,
    indexes: HashMap<ParticipantId, usize, FxBuildHasher>,
    /// The quotas that the last request counts for.
    charged: Vec<usize>,
}

impl CustomerQuotas {
    fn index(&mut self, sender: &TrustedSender<'_>, owner: SessionId) -> usize {
        let participant = sender.accounts.participant(owner).unwrap_or_default();
        *self.indexes.entry(participant).or_insert_with(|| self.quotas.add(sender.limits))
    }

    /// Counts a request, and returns why it is refused if it is. In a batch, which is `attached`, it marks the operations of each key
    /// that is over its quota: the engine refuses those.
    pub(super) fn check(
        &mut self,
        now: Nanos,
        sender: &TrustedSender<'_>,
        request: &Result<Request, Refusal>,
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
        let (mut refused, mut first) = (Vec::new(), 0);
        for run in operations.chunk_by(|one, next| key_of(one) == key_of(next)) {
            let key = key_of(&run[0]);
            let index = self.index(sender, key.unwrap_or(sender.session));
            // A batch has few operations.
            match self.quotas.check_operations(now, index, run.len() as u32) {
                None => self.charged.push(index),
                exceeded if key.is_none() || run.len() == operations.len() => return exceeded,
                Some(_) => refused.push(first..first + run.len()),
            }
            first += run.len();
        }
        if !refused.is_empty() {
            let bytes = mark_over_quota(&operations, |at| refused.iter().any(|run| run.contains(&at)));
            let in_order = attached.get().value::<InOrder>();
            attached.clear();
            attached.add_bytes(AttachmentKind::Operations, &bytes);
            in_order.iter().for_each(|in_order| attached.add(in_order));
        }
        self.charged.sort_unstable();
        self.charged.dedup();
        None
    }

    /// The last request was sent as the command of this number.
    pub(super) fn handle_sent(&mut self, number: u64, lists_orders: bool) {
        self.charged.drain(..).for_each(|index| self.quotas.handle_sent(number, index, lists_orders));
    }

    /// A list of this many open orders begins.
    pub(super) fn handle_order_list(&mut self, now: Nanos, participant: Option<ParticipantId>, orders: u32) {
        if let Some(&index) = participant.and_then(|participant| self.indexes.get(&participant)) {
            self.quotas.handle_order_list(now, index, orders);
        }
    }

    /// The commands up to this one were answered.
    pub(super) fn handle_answered(&mut self, upto: u64) {
        self.quotas.handle_answered(upto);
    }
}

/// The operations, encoded again.
fn mark_over_quota(operations: &[Operation<'_>], is_refused: impl Fn(usize) -> bool) -> Vec<u8> {
    let (mut bytes, mut details) = (Vec::new(), AttachmentBuffer::default());
    for (at, operation) in operations.iter().enumerate() {
        details.set(operation.attachments);
        if let Some(acts_for) = operation.acts_for().filter(|_| is_refused(at)) {
            details.replace(&ActsFor { is_over_quota: 1, ..acts_for });
        }
        Operation { attachments: details.get(), ..*operation }.write(&mut bytes);
    }
    bytes
}
