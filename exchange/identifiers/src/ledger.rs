//! Determines which events consume a ledger id (idempotency key).
//!
//! A request consumes its id permanently if it is executed, or if it is rejected by the checks on the
//! operation itself (`docs/reference/ledger.md`). Ids are scoped to the session's participant.

use crate::answer::StoredAnswer;
use exchange_messages::batch::{Action, ActionKind, FirstAnswer, Rebook, Step};
use exchange_messages::event::{MoneyTransferred, RejectReason, TransferRejected};
use exchange_messages::{ClOrdId, EventData, Money, ParticipantId};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use wire::{Event, Seq, SessionId};

/// Maps each assigned session to its participant.
#[derive(Clone, Debug, Default)]
pub(crate) struct Participants(HashMap<SessionId, ParticipantId, FxBuildHasher>);

impl Participants {
    pub(crate) fn assign(&mut self, session: SessionId, participant: ParticipantId) {
        match participant {
            ParticipantId(0) => self.0.remove(&session),
            participant => self.0.insert(session, participant),
        };
    }

    /// The participant that owns the id of a session's request. A session without one cannot execute requests.
    #[inline]
    pub(crate) fn owner_of(&self, request: &UsedRequest, session: SessionId) -> Option<ParticipantId> {
        Some(request.booked_for).filter(|named| named.0 != 0).or_else(|| self.0.get(&session).copied())
    }

    pub(crate) fn to_list(&self) -> Vec<(SessionId, ParticipantId)> {
        self.0.iter().map(|(session, participant)| (*session, *participant)).collect()
    }
}

impl FromIterator<(SessionId, ParticipantId)> for Participants {
    fn from_iter<I: IntoIterator<Item = (SessionId, ParticipantId)>>(list: I) -> Self {
        Self(list.into_iter().collect())
    }
}

/// A ledger request that consumed its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct UsedRequest {
    pub(crate) id: ClOrdId,
    /// The participant that owns the id, or 0 for the session's own participant.
    pub(crate) booked_for: ParticipantId,
    pub(crate) answer: StoredAnswer,
}

fn executed(kind: ActionKind, amount: Money) -> FirstAnswer {
    FirstAnswer { kind: kind as u8, amount, ..FirstAnswer::default() }
}

impl UsedRequest {
    /// Returns the ledger request that this event reports, if the request consumed its id.
    pub(crate) fn of(event: &Event<'_>, data: &EventData<'_>) -> Option<Self> {
        let attached = event.attachments();
        // The `Step` attachment holds the request's fingerprint and says whether its id was consumed. Events
        // carry it only since rules version 6.
        let step = attached.value::<Step>();
        let (id, answer) = match data {
            EventData::AccountOpened(body) => (body.request, executed(ActionKind::Open, Money(0))),
            EventData::MoneyTransferred(body) => (body.id, executed(ActionKind::Transfer, body.amount)),
            // All legs share the request's id, so index only the first.
            EventData::LegPosted(body) if body.nth == 1 => (body.id, executed(ActionKind::Legs, Money(0))),
            EventData::HoldResolved(body) => (body.id, executed(ActionKind::Resolve, body.posted)),
            EventData::MoneySent(body) => (body.id, executed(ActionKind::Remit, body.amount)),
            EventData::SentResolved(body) => (body.id, executed(ActionKind::ResolveSent, body.amount)),
            EventData::TransferRejected(body)
                if step.map_or_else(|| is_final(body), |step| step.has(Step::USES_ID)) =>
            {
                let TransferRejected { id, kind, reason, leg, reserved: detail, .. } = **body;
                (id, FirstAnswer { kind, reason: reason as u8, leg, detail, ..FirstAnswer::default() })
            }
            EventData::AccountStatusChanged(_) => {
                let action = Action::of_event(attached)?;
                (action.id(), executed(action.kind(), Money(0)))
            }
            _ => return None,
        };
        let answer =
            step.map(|step| StoredAnswer::new(FirstAnswer { fingerprint: step.fingerprint, ..answer }));
        let booked_for = attached.value::<Rebook>().unwrap_or_default().participant;
        // Skip events without a request id. `HoldResolved` has none if the hold expired, or if it was a
        // cross-cluster transfer, whose resolving request is reported by `SentResolved` instead.
        (!id.is_empty()).then_some(Self { id, booked_for, answer: answer.unwrap_or_default() })
    }

    /// Builds the entry for one transfer of a compact event.
    #[inline]
    pub(crate) fn of_compact(body: &MoneyTransferred, step: Step) -> Self {
        let answer =
            FirstAnswer { fingerprint: step.fingerprint, ..executed(ActionKind::Transfer, body.amount) };
        Self { id: body.id, booked_for: ParticipantId(0), answer: StoredAnswer::new(answer) }
    }
}

/// Whether a rejection consumed the request's id. This is needed for events from before rules version 6,
/// which have no `Step` attachment to say so. The id is not consumed if the request was a duplicate, or was
/// rejected for one of the reasons below, which do not concern the operation itself.
fn is_final(rejected: &TransferRejected) -> bool {
    let TransferRejected { first, reason, .. } = *rejected;
    first == Seq(0)
        && !matches!(
            reason,
            RejectReason::NotLoggedOn
                | RejectReason::DropCopyOnly
                | RejectReason::UnknownParticipant
                | RejectReason::IdReused
                | RejectReason::DuplicateClOrdId
                | RejectReason::IdUnchecked
                | RejectReason::ParticipantStopped
                | RejectReason::NotVerified
                | RejectReason::BookFull
                | RejectReason::Quarantined
        )
}
