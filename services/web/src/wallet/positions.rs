//! The position of a posting: the first event of what has happened all or nothing.

use wire::batch::Step;
use wire::{Event, EventData, Nanos, Outbound};

/// Gives the events of the ledger their positions, which never decrease.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Positions {
    /// The first event of the last transfer with legs, and its time.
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

    /// The position of an event that does not name one. The legs of a transfer follow each other; `leg` is 0 for other events.
    pub(super) fn without_step(&mut self, event: Outbound, at: Nanos, leg: u8) -> Outbound {
        if leg <= 1 || at != self.at {
            *self = Self { last: event, at };
        }
        self.last
    }
}
