//! Ledger requests during execution, their rejections, and their response events.
//!
//! Since rules version 6, each response carries a `Step` that identifies the batch and operation and says
//! whether the idempotency key was consumed.

use super::{Outcome, UsedId};
use crate::{Context, Ledger, Parties};
use exchange_messages::batch::{Action, Label, Operation, Rebook, RefusalDetail, Step};
use exchange_messages::event::{RejectReason, TransferRejected, TransferRepeated};
use exchange_messages::extension::Extended;
use exchange_messages::keys::Scopes;
use exchange_messages::strings::AddString;
use exchange_messages::{AccountId, AttachmentKind, ClOrdId, ExchangeRules, Money, ParticipantId};
use wire::{AttachmentBuffer, EventBody, Outbound, Seq, SessionId};

/// The session or API key that sent a command.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sender {
    pub(super) session: SessionId,
    pub(super) participant: ParticipantId,
    /// The token that identifies the batch; 0 for a single command.
    pub(super) token: u64,
    /// The API key's scopes. An ordinary session has all scopes.
    pub(super) scopes: Scopes,
    /// Whether the batch asks for compact events, which pack the results of several transfers into one event.
    pub(super) is_compact: bool,
}

/// An operation together with its sender and its position in the batch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Request<'a> {
    pub(super) sender: Sender,
    pub(super) operation: Operation<'a>,
    /// The participant whose idempotency keys and accounts the request uses. This is the sender's, except
    /// when a cross-cluster repair rebooks a request for another participant.
    pub(super) participant: ParticipantId,
    pub(super) rebook: Option<Rebook>,
    pub(super) fingerprint: u64,
    /// The operation's 1-based position in the batch.
    pub(super) number: u8,
    /// The number of the first event emitted for this request's linked chain.
    start: Outbound,
}

impl<'a> Request<'a> {
    #[inline]
    pub(super) fn new(
        sender: Sender,
        operation: Operation<'a>,
        fingerprint: u64,
        number: u8,
        start: Outbound,
    ) -> Self {
        let rebook = operation.attachments.value::<Rebook>();
        let participant = rebook.map_or(sender.participant, |rebook| rebook.participant);
        Self { sender, operation, participant, rebook, fingerprint, number, start }
    }

    #[inline]
    pub(super) fn id(&self) -> ClOrdId {
        self.operation.id()
    }

    /// Whether the idempotency key is fixed by an earlier request, as for a reversal or repair, instead of
    /// chosen by the sender.
    #[inline]
    pub(super) fn id_is_derived(&self) -> bool {
        self.rebook.is_some() || self.operation.attachments.get(AttachmentKind::Reverses).is_some()
    }
}

/// Why a request is rejected, and which leg is at fault. In a simple transfer, the debit account is leg 1 and
/// the credit account is leg 2.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rejection {
    pub(super) reason: RejectReason,
    pub(super) detail: Option<RefusalDetail>,
    /// The leg at fault, counted from 1; 0 if the rejection concerns the whole request.
    pub(super) leg: u8,
    /// For `AccountMoved`, the transit account of the cluster that the account moved to; otherwise 0.
    pub(super) moved_to: AccountId,
    /// The sequence number of the command that first used this idempotency key; 0 if the key is new.
    pub(super) first: Seq,
}

impl From<RejectReason> for Rejection {
    #[inline]
    fn from(reason: RejectReason) -> Self {
        Self { reason, detail: None, leg: 0, moved_to: AccountId(0), first: Seq(0) }
    }
}

impl From<RefusalDetail> for Rejection {
    #[inline]
    fn from(detail: RefusalDetail) -> Self {
        let reason = match detail {
            RefusalDetail::NoCreditRight | RefusalDetail::KeyNotPermitted | RefusalDetail::BooksClosed => {
                RejectReason::NotPermitted
            }
            RefusalDetail::OverQuota => RejectReason::BookFull,
            RefusalDetail::SetByOperator => RejectReason::AccountStatus,
            RefusalDetail::TransitAccount => RejectReason::AccountNotPermitted,
            RefusalDetail::ReservedName => RejectReason::AlreadyDefined,
            RefusalDetail::LinkChanged => RejectReason::IdUnchecked,
            _ => RejectReason::OutOfRange,
        };
        Self { detail: Some(detail), ..reason.into() }
    }
}

/// Returns a `map_err` adapter that attributes a rejection to this leg.
pub(super) fn of_leg<R: Into<Rejection>>(leg: u8) -> impl Fn(R) -> Rejection {
    move |rejection| Rejection { leg, ..rejection.into() }
}

impl Rejection {
    /// Whether this rejection, raised by the operation's own checks, consumes the idempotency key. If not,
    /// the client may retry with the same key.
    #[inline]
    pub(super) fn is_final(self) -> bool {
        !matches!(self.reason, RejectReason::BookFull | RejectReason::IdUnchecked)
            && self.detail != Some(RefusalDetail::KeyNotPermitted)
    }

    /// Whether the rejection is retryable, so that the sender should resend the request shortly.
    #[inline]
    pub(super) fn is_temporary(self) -> bool {
        use RejectReason::{IdUnchecked, NotLoggedOn, Quarantined};
        matches!(
            (self.reason, self.detail),
            (IdUnchecked | NotLoggedOn | Quarantined, None) | (_, Some(RefusalDetail::OverQuota))
        )
    }

    /// The rejection reported for the other requests in a failed chain: the same reason, with the detail
    /// `LinkedFailed`.
    pub(super) fn of_another(self) -> Self {
        Self { detail: Some(RefusalDetail::LinkedFailed), first: self.first, ..self.reason.into() }
    }

    /// Encodes the rejection for a [`UsedId`]. If the account has moved to another cluster, the amount field
    /// stores that cluster's transit account (`moved_to`), so that the response to a retry names the same
    /// cluster.
    pub(super) fn to_remember(self) -> (Money, Outcome) {
        let Self { reason, detail, leg, moved_to, .. } = self;
        (Money(moved_to.0.into()), Outcome::Rejected { reason, leg, detail })
    }

    /// Decodes the rejection stored with an idempotency key. Returns `None` if the request was executed.
    #[inline]
    pub(super) fn remembered(used: &UsedId) -> Option<Self> {
        let Outcome::Rejected { reason, leg, detail } = used.outcome else { return None };
        let moved_to = AccountId(u32::try_from(used.amount.0).unwrap_or(0));
        Some(Self { reason, detail, leg, moved_to, first: used.first })
    }
}

/// The kind of response, which determines the attachments that it echoes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Response {
    /// The first event of a request that is executed.
    Executed,
    /// The event for the second or a later leg of a multi-leg transfer.
    Further,
    /// A rejection, or the replayed response to a retry.
    NotExecuted { uses_id: bool },
}

/// Attaches a transfer's client-supplied code and reference, unless both are zero.
#[inline]
pub(super) fn add_label(attached: &mut AttachmentBuffer, label: Label) {
    if label != Label::default() {
        attached.add(&label);
    }
}

/// Attaches the operation itself, for events whose body does not describe it.
pub(super) fn add_action(attached: &mut AttachmentBuffer, action: Action<'_>) {
    attached.add_with(AttachmentKind::Change, |to| {
        to.push(action.kind() as u8);
        to.extend_from_slice(action.bytes());
    });
}

impl Ledger {
    /// Sends a ledger event. Since rules version 6, `details` supplies its attachments; earlier versions
    /// attach nothing.
    pub(super) fn report_detailed<B: EventBody>(
        &mut self,
        context: &mut Context<'_, impl Parties>,
        session: SessionId,
        body: &B,
        details: impl FnOnce(&mut AttachmentBuffer),
    ) {
        let attached = &mut self.scratch.attached;
        attached.clear();
        if self.rules.has_ledger_batches() {
            details(attached);
        }
        context.parties.report(context.events, session, body, attached.get());
    }

    /// Builds the `Step` attachment, which tells the reader of a response which batch and operation it
    /// answers. `back`, the distance to the first event of a linked chain, is left at 0. `receiver` is the
    /// credited account, if the event shows its balance.
    #[inline]
    pub(super) fn step_of(
        &self,
        request: &Request<'_>,
        response: Response,
        receiver: Option<AccountId>,
    ) -> Step {
        let Request { sender, fingerprint, number, .. } = *request;
        let receiver = receiver.and_then(|account| self.accounts.terms(account));
        let mut flags =
            if response == (Response::NotExecuted { uses_id: false }) { 0 } else { Step::USES_ID };
        if receiver.is_some_and(|terms| terms.participant == sender.participant) {
            flags |= Step::OWN_CREDIT;
        }
        Step { fingerprint, token: sender.token, number, flags, back: 0 }
    }

    /// Sends the response event for a request. The event echoes the request's attachments, and carries a
    /// `Step` attachment that identifies the batch and operation; see [`Ledger::step_of`].
    pub(super) fn respond<B: EventBody>(
        &mut self,
        context: &mut Context<'_, impl Parties>,
        request: &Request<'_>,
        response: Response,
        receiver: Option<AccountId>,
        body: &B,
        details: impl FnOnce(&mut AttachmentBuffer),
    ) {
        let Request { sender, start, operation, .. } = *request;
        let back = u16::try_from(context.events.outbound().0 - start.0).expect("a batch has few events");
        let step = Step { back, ..self.step_of(request, response, receiver) };
        let (history, returned) = (self.settings.history, context.attachments.returned());
        let counts_at = self.counts_at(request).filter(|_| response == Response::Executed);
        self.report_detailed(context, sender.session, body, |attached| {
            attached.set(returned);
            if !operation.attachments.is_empty() {
                let kinds: &[_] = match response {
                    Response::Executed => &RETURNED,
                    Response::NotExecuted { .. } => &RETURNED[1..],
                    Response::Further => &RETURNED[RETURNED.len() - 1..],
                };
                for kind in kinds {
                    attached.add_bytes(*kind, operation.attachments.get(*kind).unwrap_or_default());
                }
                operation.strings().for_each(|string| _ = attached.add_string(string.as_bytes()));
                counts_at.iter().for_each(|counts_at| attached.add(counts_at));
            }
            if matches!(operation.action, Action::Link(_))
                || operation.attachments.get(AttachmentKind::Partner).is_some()
            {
                attached.add(&history);
            }
            attached.add(&step);
            details(attached);
        });
    }

    pub(super) fn reject_operation(
        &mut self,
        request: &Request<'_>,
        rejection: Rejection,
        uses_id: bool,
        context: &mut Context<'_, impl Parties>,
    ) {
        let Rejection { reason, detail, leg, moved_to, first } = rejection;
        let (id, kind) = (request.id(), request.operation.action.kind() as u8);
        let reserved = detail.map_or(0, |detail| detail as u8);
        let body = TransferRejected { id, kind, reason, leg, reserved, first };
        let response = Response::NotExecuted { uses_id };
        match self.accounts.opened.name(moved_to) {
            Some(extension) => {
                self.respond(context, request, response, None, &Extended { body, extension }, |_| {});
            }
            None => {
                let names_hold = reason == RejectReason::UnknownHold && self.rules.names_unknown_holds();
                self.respond(context, request, response, None, &body, |attached| {
                    if names_hold && uses_id && detail.is_none() {
                        add_action(attached, request.operation.action);
                    }
                });
            }
        }
    }

    /// Responds to a retry of an executed request with `TransferRepeated`.
    pub(super) fn repeat(
        &mut self,
        request: &Request<'_>,
        used: &UsedId,
        context: &mut Context<'_, impl Parties>,
    ) {
        let UsedId { id, kind, amount, first, .. } = *used;
        // If a multi-leg transfer's idempotency key was evicted and then reloaded from a gateway's on-disk
        // index, it has no stored amount. Recompute the amount from the legs of the retry.
        let received = || {
            request.operation.legs().iter().map(|leg| { leg.amount }.0.max(0)).fold(0, i128::saturating_add)
        };
        let amount = if amount == Money(0) { Money(received()) } else { amount };
        let body = TransferRepeated { id, kind: kind as u8, reserved: [0; 3], amount, first };
        self.respond(context, request, Response::NotExecuted { uses_id: false }, None, &body, |_| {});
    }
}

/// The attachments of an operation that responses echo. The order matters: the first is echoed only if the
/// operation is executed, and only the last is repeated with every leg.
const RETURNED: [AttachmentKind; 7] = [
    AttachmentKind::Metadata,
    AttachmentKind::ValueDate,
    AttachmentKind::Reverses,
    AttachmentKind::Partner,
    AttachmentKind::Carried,
    AttachmentKind::Reference,
    AttachmentKind::Rebook,
];
