//! What an event means for the index. `docs/internals/matching.md` has the rules: an accepted order, a replace and a cancel use their id up. At the
//! end of the trading day the ids of ended orders are free again, while an open order keeps all that it has or had. `ledger` has the ids
//! of requests to the ledger.

use crate::ledger::UsedRequest;
use crate::state::AppliedEvents;
use wire::event::{Accepted, CancelReason, Cancelled, Filled, OrderView, Replaced};
use wire::{ClOrdId, Event, EventData, FrameError, OrderId, ParticipantId, Qty, SessionId};

/// What the index needs of an event. It is small, so that one thread can queue many for another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IdEvent {
    /// The number of the event, and its cause.
    pub position: AppliedEvents,
    /// It is a transfer of a compact event, and another one follows under the same position.
    pub is_continued: bool,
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
    Ledger(UsedRequest),
}

impl IdEvent {
    /// Passes on what matters of an event, or of each transfer of a compact one.
    ///
    /// # Errors
    /// The event cannot be read.
    #[inline]
    pub fn read(event: &Event<'_>, mut take: impl FnMut(Self)) -> Result<(), FrameError> {
        let header = event.header();
        let position = AppliedEvents { last: header.outbound, cause: event.cause() };
        let with = |effect, remaining| Self {
            position,
            is_continued: remaining > 0,
            session: header.session,
            effect,
        };
        if let Some(transfers) = event.compact_transfers() {
            for ((body, step), remaining) in transfers.iter().zip((0..transfers.count()).rev()) {
                take(with(Effect::Ledger(UsedRequest::of_compact(&body, step)), remaining));
            }
        } else {
            // A drop copy is an event of another session.
            let effect = if header.copied().is_some() { Effect::None } else { Effect::of(event)? };
            take(with(effect, header.remaining_parts()));
        }
        Ok(())
    }
}

impl Effect {
    #[inline]
    fn of(event: &Event<'_>) -> Result<Self, FrameError> {
        let is_open = |order: &OrderView| { order.leaves } != Qty(0);
        Ok(if let Some(Accepted { order }) = event.body() {
            Self::Accepted(order.order, order.cl_ord_id)
        } else if let Some(Cancelled { order, request, reason, .. }) = event.body() {
            // A mass cancel uses up no id.
            if *reason == CancelReason::Requested {
                Self::EndedBy(order.order, *request)
            } else {
                Self::Ended(order.order)
            }
        } else if let Some(Filled { order, .. }) = event.body() {
            if is_open(order) { Self::None } else { Self::Ended(order.order) }
        } else if let Some(Replaced { order, .. }) = event.body() {
            if is_open(order) {
                Self::Replaced(order.order, order.cl_ord_id)
            } else {
                Self::EndedBy(order.order, order.cl_ord_id)
            }
        } else {
            Self::of_other(event, &event.data()?)
        })
    }

    fn of_other(event: &Event<'_>, data: &EventData<'_>) -> Self {
        match data {
            EventData::DayEnded(_) => Self::DayEnded,
            EventData::SessionAssigned(body) => Self::SessionAssigned(body.session, body.participant),
            other => UsedRequest::of(event, other).map_or(Self::None, Self::Ledger),
        }
    }
}
