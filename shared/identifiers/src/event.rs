//! What an event means for the index. `docs/internals/matching.md` has the rules: an accepted order, a replace and a cancel use their id up. At the
//! end of the trading day the ids of ended orders are free again, while an open order keeps all that it has or had. `ledger` has the ids
//! of requests to the ledger.

use crate::ledger;
use crate::state::AppliedEvents;
use wire::event::CancelReason;
use wire::{ClOrdId, Event, EventData, OrderId, ParticipantId, Qty, SessionId};

/// What the index needs of an event. It is small, so that one thread can queue many for another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IdEvent {
    /// The number of the event, and its cause.
    pub position: AppliedEvents,
    pub(crate) session: SessionId,
    pub(crate) effect: Effect,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Effect {
    #[default]
    None,
    /// An order has used its id, and is open.
    Accepted(OrderId, ClOrdId),
    /// A replace has used its id, and the order stays open.
    Replaced(OrderId, ClOrdId),
    /// An order has ended, by a request with this id.
    EndedBy(OrderId, ClOrdId),
    /// An order has ended otherwise.
    Ended(OrderId),
    DayEnded,
    SessionAssigned(SessionId, ParticipantId),
    /// A request to the ledger has used its id: one of this participant, or else of the session's.
    Ledger(ClOrdId, Option<ParticipantId>),
}

impl IdEvent {
    /// Takes what matters of an event and its data.
    #[inline]
    #[must_use]
    pub fn new(event: &Event<'_>, data: &EventData<'_>) -> Self {
        let header = event.header();
        // A drop copy is an event of another session.
        let effect = if header.copied().is_some() { Effect::None } else { Effect::of(event, data) };
        let position = AppliedEvents { last: header.outbound, cause: event.cause() };
        Self { position, session: header.session, effect }
    }
}

impl Effect {
    #[inline]
    fn of(event: &Event<'_>, data: &EventData<'_>) -> Self {
        match data {
            EventData::Accepted(body) => Self::Accepted(body.order.order, body.order.cl_ord_id),
            EventData::Replaced(body) if { body.order.leaves } == Qty(0) => {
                Self::EndedBy(body.order.order, body.order.cl_ord_id)
            }
            EventData::Replaced(body) => Self::Replaced(body.order.order, body.order.cl_ord_id),
            EventData::Filled(body) if { body.order.leaves } == Qty(0) => Self::Ended(body.order.order),
            EventData::Cancelled(body) if body.reason == CancelReason::Requested => {
                Self::EndedBy(body.order.order, body.request)
            }
            // A mass cancel uses up no id.
            EventData::Cancelled(body) => Self::Ended(body.order.order),
            EventData::DayEnded(_) => Self::DayEnded,
            EventData::SessionAssigned(body) => Self::SessionAssigned(body.session, body.participant),
            other => ledger::used_id(event, other).map_or(Self::None, |(id, owner)| Self::Ledger(id, owner)),
        }
    }
}
