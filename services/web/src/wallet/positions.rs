//! Assigns log positions to postings. All postings of an atomic unit, such as a group or a multi-leg
//! transfer, share the number of the unit's first event, so that no read by position sees only a part of it.

use wire::batch::Step;
use wire::{Event, EventData, Nanos, Outbound};

/// Assigns non-decreasing positions to ledger events.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Positions {
    /// The first event of the latest multi-leg transfer. `at` is its time.
    last: Outbound,
    at: Nanos,
}

impl Positions {
    /// The position of the next event.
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

    /// The position of an event without a `Step` attachment. A transfer's legs are consecutive events and
    /// take the first leg's position. `leg` is 0 for other events.
    pub(super) fn without_step(&mut self, event: Outbound, at: Nanos, leg: u8) -> Outbound {
        if leg <= 1 || at != self.at {
            *self = Self { last: event, at };
        }
        self.last
    }
}
