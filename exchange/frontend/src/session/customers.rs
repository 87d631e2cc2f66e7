//! Per-participant quotas for requests that a trusted session, such as a web node's, sends for its customers.
//!
//! Each participant gets its own quota, with the limits of the first session that sends for it. One customer
//! therefore cannot exhaust a web node's quota, and many customers are not squeezed into a single one. Each
//! also has its own share of the gateway's window.

use crate::exchange::reference_data::DefaultAccounts;
use crate::fix::requests::{LedgerRequest, Rejection, Request};
use crate::session::quotas::{QuotaExceeded, Quotas};
use crate::session::shares::{class_of, member_of};
use exchange_config::SessionLimits;
use exchange_messages::batch::{InOrder, Operation, Operations};
use exchange_messages::keys::ActsFor;
use exchange_messages::{AttachmentKind, ParticipantId};
use frontend::{Admission, Member, RequestClass};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use wire::{AttachmentBuffer, Nanos, SessionId};

/// A trusted session that sends a request.
pub(super) struct TrustedSender<'a> {
    pub(super) session: SessionId,
    pub(super) limits: SessionLimits,
    /// The session or API key on whose behalf the request is sent. Not used for batches.
    pub(super) owner: SessionId,
    pub(super) accounts: &'a DefaultAccounts,
    pub(super) admission: &'a Admission,
}

#[derive(Debug, Default)]
pub(super) struct CustomerQuotas {
    quotas: Quotas,
    indexes: HashMap<ParticipantId, usize, FxBuildHasher>,
    /// The index of each quota that was charged for the most recent request, and its member.
    charged: Vec<(usize, Member)>,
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
        if let Ok(batch @ Request::Ledger(LedgerRequest::Batch(_))) = request {
            return self.check_batch(now, sender, class_of(batch), attached);
        }
        let index = self.index(sender, sender.owner);
        self.charged.push((index, member_of(sender.accounts, sender.owner)));
        self.quotas.check(now, index, request, 0)
    }

    fn check_batch(
        &mut self,
        now: Nanos,
        sender: &TrustedSender<'_>,
        class: RequestClass,
        attached: &mut AttachmentBuffer,
    ) -> Option<QuotaExceeded> {
        let operations: Vec<_> = Operations::of(attached.get()).ok()?.iter().collect();
        let key_of = |operation: &Operation<'_>| operation.acts_for().map(|acts_for| acts_for.key);
        let (mut rejected, mut first) = (Vec::new(), 0);
        for run in operations.chunk_by(|one, next| key_of(one) == key_of(next)) {
            let key = key_of(&run[0]);
            let owner = key.unwrap_or(sender.session);
            let (index, member) = (self.index(sender, owner), member_of(sender.accounts, owner));
            let beyond_share = (!sender.admission.has_room(member, class)).then_some(QuotaExceeded::Share);
            // The cast cannot truncate, because the size of a batch is bounded.
            match self.quotas.check_operations(now, index, run.len() as u32, 0).or(beyond_share) {
                None => self.charged.push((index, member)),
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
        self.charged.sort_unstable_by_key(|(index, _)| *index);
        self.charged.dedup();
        None
    }

    /// Records that the most recent request was sent as the last command.
    pub(super) fn handle_sent(
        &mut self,
        now: Nanos,
        admission: &mut Admission,
        class: RequestClass,
        lists_orders: bool,
    ) {
        for (index, member) in self.charged.drain(..) {
            self.quotas.handle_sent(admission.numbered(), index, lists_orders);
            admission.add_request(now, member, class);
        }
    }

    /// Charges the participant for a mass status response that lists `orders` open orders.
    pub(super) fn handle_order_list(&mut self, now: Nanos, participant: Option<ParticipantId>, orders: u32) {
        if let Some(&index) = participant.and_then(|participant| self.indexes.get(&participant)) {
            self.quotas.handle_order_list(now, index, orders);
        }
    }

    /// Releases the in-flight quota of all commands up to number `upto`, which have been answered.
    pub(super) fn handle_answered(&mut self, upto: u64) {
        self.quotas.handle_answered(upto, |_, _| {});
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
