//! Assigns log positions to postings. All postings of an atomic unit, such as a group or a multi-leg
//! transfer, share the number of the unit's first event, so that no read by position sees only a part of it.

use exchange_messages::EventData;
use exchange_messages::batch::Step;
use wire::{Event, Nanos, Outbound};

/// Assigns non-decreasing positions to ledger events.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Positions {
    /// The first event of the latest multi-leg transfer. `at` is its time.
    last: Outbound,
    at: Nanos,
}

impl Positions {
    /// The log position to record in this event's postings. Events must be passed in log order.
    pub(super) fn of_event(&mut self, event: &Event<'_>, data: &EventData<'_>) -> Outbound {
        let header = event.header();
        match (event.attachments().value::<Step>(), data) {
            (Some(step), _) => step.position(header.outbound),
            (None, EventData::LegPosted(leg)) => {
                self.without_step(header.outbound, header.timestamp, leg.nth)
            }
            (None, _) => header.outbound,
        }
    }

    /// The position of an event in the older format, which has no `Step` attachment to say where its atomic
    /// unit began. The legs of a multi-leg transfer are consecutive events, and all get the first leg's event
    /// number. `leg` is the event's 1-based leg number, or 0 if it is not a leg.
    pub(super) fn without_step(&mut self, event: Outbound, at: Nanos, leg: u8) -> Outbound {
        if leg <= 1 || at != self.at {
            *self = Self { last: event, at };
        }
        self.last
    }
}
