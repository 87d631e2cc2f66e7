//! A request while it is executed, and the events that answer it.

use super::{Outcome, UsedId};
use crate::exchange::{CommandContext, Exchange};
use wire::batch::{Action, Label, Operation, Rebook, RefusalDetail, Step};
use wire::event::{RejectReason, TransferRejected, TransferRepeated};
use wire::extension::Extended;
use wire::keys::Scopes;
use wire::{
    AccountId, AttachmentBuffer, AttachmentKind, ClOrdId, EventBody, Money, Outbound, ParticipantId, Seq,
    SessionId,
};

/// Who has sent a command.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sender {
    pub(super) session: SessionId,
    pub(super) participant: ParticipantId,
    /// Of its batch; 0 for another command.
    pub(super) token: u64,
    /// Those of its API key; all for a session.
    pub(super) scopes: Scopes,
    /// Its batch asks for compact events.
    pub(super) is_compact: bool,
}

/// An operation, and where it comes from.
#[derive(Clone, Copy, Debug)]
pub(super) struct Request<'a> {
    pub(super) sender: Sender,
    pub(super) operation: Operation<'a>,
    /// Whose id it uses, and whose accounts: the sender's participant, unless a repair books it.
    pub(super) participant: ParticipantId,
    pub(super) rebook: Option<Rebook>,
    pub(super) fingerprint: u64,
    /// Its place in the batch, from 1.
    pub(super) number: u8,
    /// The first event of its chain.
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

    pub(super) fn id(&self) -> ClOrdId {
        self.operation.id()
    }

    /// Whether its sender cannot choose the id.
    pub(super) fn id_is_derived(&self) -> bool {
        self.rebook.is_some() || self.operation.attachments.get(AttachmentKind::Reverses).is_some()
    }
}

/// Why a request is refused, and which leg of it: the account that pays is leg 1 of a plain transfer, the other one leg 2.
#[derive(Clone, Copy, Debug)]
pub(super) struct Refusal {
    pub(super) reason: RejectReason,
    pub(super) detail: Option<RefusalDetail>,
    /// 0 for the whole request.
    pub(super) leg: u8,
    /// The transit account of the cluster where the account is now; 0 for any other reason.
    pub(super) moved_to: AccountId,
    /// The first request with this id, if this is not the first.
    pub(super) first: Seq,
}

impl From<RejectReason> for Refusal {
    fn from(reason: RejectReason) -> Self {
        Self { reason, detail: None, leg: 0, moved_to: AccountId(0), first: Seq(0) }
    }
}

impl From<RefusalDetail> for Refusal {
    fn from(detail: RefusalDetail) -> Self {
        let reason = match detail {
            RefusalDetail::NoCreditRight | RefusalDetail::KeyNotPermitted => RejectReason::NotPermitted,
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

/// Names the refused leg.
pub(super) fn of_leg<R: Into<Refusal>>(leg: u8) -> impl Fn(R) -> Refusal {
    move |refusal| Refusal { leg, ..refusal.into() }
}

impl Refusal {
    /// Whether a refusal by a request's own checks uses its id up. The others pass.
    pub(super) fn is_final(self) -> bool {
        !matches!(self.reason, RejectReason::BookFull | RejectReason::IdUnchecked)
            && self.detail != Some(RefusalDetail::KeyNotPermitted)
    }

    /// Whether the request is only turned away: its sender is to send it again in a moment.
    pub(super) fn is_temporary(self) -> bool {
        use RejectReason::{IdUnchecked, NotLoggedOn, Quarantined};
        matches!(
            (self.reason, self.detail),
            (IdUnchecked | NotLoggedOn | Quarantined, None) | (_, Some(RefusalDetail::OverQuota))
        )
    }

    /// The refusal of the other requests of the chain.
    pub(super) fn of_another(self) -> Self {
        Self { detail: Some(RefusalDetail::LinkedFailed), first: self.first, ..self.reason.into() }
    }

    /// What a [`UsedId`] keeps, so that a repeated request gets the same answer, with the same cluster.
    pub(super) fn to_remember(self) -> (Money, Outcome) {
        let Self { reason, detail, leg, moved_to, .. } = self;
        (Money(moved_to.0.into()), Outcome::Refused { reason, leg, detail })
    }

    /// `None` if the request was executed.
    pub(super) fn remembered(used: &UsedId) -> Option<Self> {
        let Outcome::Refused { reason, leg, detail } = used.outcome else { return None };
        let moved_to = AccountId(u32::try_from(used.amount.0).unwrap_or(0));
        Some(Self { reason, detail, leg, moved_to, first: used.first })
    }
}

/// What an answer is, which decides what comes back with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// The first event of a request that is executed.
    Executed,
    /// A further leg.
    Further,
    /// A refusal, or a repetition.
    NotExecuted { uses_id: bool },
}

/// Adds the code and reference, if there are any.
pub(super) fn add_label(attached: &mut AttachmentBuffer, label: Label) {
    if label != Label::default() {
        attached.add(&label);
    }
}

/// Adds an operation that the event's body does not describe.
pub(super) fn add_action(attached: &mut AttachmentBuffer, action: Action<'_>) {
    attached.add_with(AttachmentKind::Change, |to| {
        to.push(action.kind() as u8);
        to.extend_from_slice(action.bytes());
    });
}

impl Exchange {
    /// Sends an event of the ledger. From rules 6 on `details` adds to what the command has brought along.
    pub(super) fn report_detailed<B: EventBody>(
        &mut self,
        context: &mut CommandContext<'_>,
        session: SessionId,
        body: &B,
        details: impl FnOnce(&mut AttachmentBuffer),
    ) {
        let attached = &mut self.ledger.scratch.attached;
        attached.clear();
        if self.rules.has_ledger_batches() {
            details(attached);
        }
        self.sessions.report_with(context.events, session, body, attached.get());
    }

    /// The step of a request that stands alone. `receiver`: the account whose balance the event shows beside that of the payer.
    pub(super) fn step_of(&self, request: &Request<'_>, answer: Answer, receiver: Option<AccountId>) -> Step {
        let Request { sender, fingerprint, number, .. } = *request;
        let receiver = receiver.and_then(|account| self.accounts.terms(account));
        let mut flags = if answer == (Answer::NotExecuted { uses_id: false }) { 0 } else { Step::USES_ID };
        if receiver.is_some_and(|terms| terms.participant == sender.participant) {
            flags |= Step::OWN_CREDIT;
        }
        Step { fingerprint, token: sender.token, number, flags, back: 0 }
    }

    /// Answers a request; see [`Exchange::step_of`].
    pub(super) fn answer_request<B: EventBody>(
        &mut self,
        context: &mut CommandContext<'_>,
        (request, answer): (&Request<'_>, Answer),
        receiver: Option<AccountId>,
        body: &B,
        details: impl FnOnce(&mut AttachmentBuffer),
    ) {
        let Request { sender, start, operation, .. } = *request;
        let back = u16::try_from(context.events.outbound().0 - start.0).expect("a batch has few events");
        let step = Step { back, ..self.step_of(request, answer, receiver) };
        let (history, returned) = (self.ledger.settings.history, context.attachments.returned());
        self.report_detailed(context, sender.session, body, |attached| {
            attached.set(returned);
            if !operation.attachments.is_empty() {
                let kinds: &[_] = match answer {
                    Answer::Executed => &RETURNED,
                    Answer::NotExecuted { .. } => &RETURNED[1..],
                    Answer::Further => &RETURNED[RETURNED.len() - 1..],
                };
                for kind in kinds {
                    attached.add_bytes(*kind, operation.attachments.get(*kind).unwrap_or_default());
                }
                operation.strings().for_each(|string| _ = attached.add_string(string.as_bytes()));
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

    pub(super) fn refuse(
        &mut self,
        request: &Request<'_>,
        refusal: Refusal,
        uses_id: bool,
        context: &mut CommandContext<'_>,
    ) {
        let Refusal { reason, detail, leg, moved_to, first } = refusal;
        let (id, kind) = (request.id(), request.operation.action.kind() as u8);
        let reserved = detail.map_or(0, |detail| detail as u8);
        let body = TransferRejected { id, kind, reason, leg, reserved, first };
        let answer = (request, Answer::NotExecuted { uses_id });
        match self.accounts.opened.name(moved_to) {
            Some(extension) => {
                self.answer_request(context, answer, None, &Extended { body, extension }, |_| {});
            }
            None => {
                let names_hold = reason == RejectReason::UnknownHold && self.rules.names_unknown_holds();
                self.answer_request(context, answer, None, &body, |attached| {
                    if names_hold && uses_id && detail.is_none() {
                        add_action(attached, request.operation.action);
                    }
                });
            }
        }
    }

    /// Says that the request was executed before.
    pub(super) fn repeat(&mut self, request: &Request<'_>, used: &UsedId, context: &mut CommandContext<'_>) {
        let UsedId { id, kind, amount, first, .. } = *used;
        // A recalled id of legs has no amount.
        let received = || {
            request.operation.legs().iter().map(|leg| { leg.amount }.0.max(0)).fold(0, i128::saturating_add)
        };
        let amount = if amount == Money(0) { Money(received()) } else { amount };
        let body = TransferRepeated { id, kind: kind as u8, reserved: [0; 3], amount, first };
        self.answer_request(context, (request, Answer::NotExecuted { uses_id: false }), None, &body, |_| {});
    }
}

/// The attachments of an operation that come back. The first one only if it is executed; the last one with every leg.
const RETURNED: [AttachmentKind; 7] = [
    AttachmentKind::Metadata,
    AttachmentKind::ValueDate,
    AttachmentKind::Reverses,
    AttachmentKind::Partner,
    AttachmentKind::Carried,
    AttachmentKind::Reference,
    AttachmentKind::Rebook,
];
