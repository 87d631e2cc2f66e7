//! Which events use ids of requests to the ledger. `docs/internals/ledger.md` has the rules: a request uses its id up for good if it
//! is executed, or refused by its own checks. The id belongs to the participant of the session.

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use wire::batch::{Action, Rebook, Step};
use wire::event::{RejectReason, TransferRejected};
use wire::{ClOrdId, Event, EventData, ParticipantId, Seq, SessionId};

/// The participants of the sessions that have one.
#[derive(Debug, Default)]
pub(crate) struct Participants(HashMap<SessionId, ParticipantId, FxBuildHasher>);

impl Participants {
    pub(crate) fn assign(&mut self, session: SessionId, participant: ParticipantId) {
        match participant {
            ParticipantId(0) => self.0.remove(&session),
            participant => self.0.insert(session, participant),
        };
    }

    pub(crate) fn get(&self, session: SessionId) -> Option<ParticipantId> {
        self.0.get(&session).copied()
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

/// The id that is used up by the request behind this event, and its participant if that is not the session's.
pub(crate) fn used_id(event: &Event<'_>, data: &EventData<'_>) -> Option<(ClOrdId, Option<ParticipantId>)> {
    let attached = event.attachments();
    // From rules 6 on the event says it.
    let uses_id = || attached.value::<Step>().map(|step| step.has(Step::USES_ID));
    let id = match data {
        EventData::AccountOpened(body) => body.request,
        EventData::MoneyTransferred(body) => body.id,
        // The other legs have the same.
        EventData::LegPosted(body) if body.nth == 1 => body.id,
        EventData::HoldResolved(body) => body.id,
        EventData::MoneySent(body) => body.id,
        EventData::SentResolved(body) => body.id,
        EventData::TransferRejected(body) if uses_id().unwrap_or_else(|| is_final(body)) => body.id,
        EventData::AccountStatusChanged(_) => Action::of_event(attached)?.id(),
        _ => return None,
    };
    // No request has ended a hold that expired, and the end of money for another cluster has a report of its own.
    (!id.is_empty()).then(|| (id, attached.value::<Rebook>().map(|rebook| rebook.participant)))
}

/// Whether this refusal is the outcome of a request's own checks, and not the answer to a repetition.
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
