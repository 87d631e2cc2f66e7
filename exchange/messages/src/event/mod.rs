//! Events: the results that the exchange publishes when it executes commands.

pub mod compact;
mod decode;
mod table;

pub use decode::{Cancellation, Rejection};
pub use table::*;

use crate::EventExtension;
use compact::CompactTransfers;
use wire::{Event, FrameError};

/// Events of this and higher kinds are [safe to skip](ExchangeEvent::is_skippable).
pub const FIRST_SKIPPABLE_KIND: u8 = 0xF0;

/// Reads an event of the exchange.
pub trait ExchangeEvent<'a> {
    /// What the event reports, read in place.
    fn data(&self) -> Result<EventData<'a>, FrameError>;

    /// The body under its stored kind, for the engine and for tools that show or check the log as it is. Other readers
    /// want [`ExchangeEvent::data`].
    fn stored(&self) -> Result<EventData<'a>, FrameError>;

    /// Whether a reader that does not know this kind of event may ignore it. Later releases choose such a kind for an
    /// event that changes no order, balance or definition.
    #[must_use]
    fn is_skippable(&self) -> bool;

    /// Like [`ExchangeEvent::data`], but returns `None` for an event that is [safe to skip](ExchangeEvent::is_skippable),
    /// for [`EventData::TriggerFollows`], and for [compact transfers](ExchangeEvent::compact_transfers). A reader must stop at an error.
    #[inline]
    fn known_data(&self) -> Result<Option<EventData<'a>>, FrameError> {
        match self.data() {
            Err(_) if self.is_skippable() || self.compact_transfers().is_some() => Ok(None),
            Ok(EventData::TriggerFollows(_)) => Ok(None),
            data => data.map(Some),
        }
    }

    /// The optional extra fields that follow the event's body, if there are any.
    #[must_use]
    fn extension(&self) -> Option<EventExtension<'a>>;

    /// Returns the packed transfers, or `None` if this is not a valid compact event.
    #[must_use]
    fn compact_transfers(&self) -> Option<CompactTransfers<'a>>;

    /// Calls `handle` with this event or, for a compact event, with one `MoneyTransferred` per transfer.
    /// These parts share an event number and a report number; [`wire::event::EventHeader::remaining_parts`]
    /// distinguishes them.
    ///
    /// # Errors
    /// Stops at the first error from `handle` and returns it.
    fn try_for_each_part<E>(&self, handle: impl FnMut(&Event<'_>) -> Result<(), E>) -> Result<(), E>;
}

impl<'a> ExchangeEvent<'a> for Event<'a> {
    fn data(&self) -> Result<EventData<'a>, FrameError> {
        let (body, attached) = self.parts();
        EventData::read(self.header().kind, body).map(|stored| decode::decode(stored, attached))
    }

    fn stored(&self) -> Result<EventData<'a>, FrameError> {
        EventData::read(self.header().kind, self.parts().0)
    }

    #[inline]
    fn is_skippable(&self) -> bool {
        self.header().kind >= FIRST_SKIPPABLE_KIND
    }

    fn extension(&self) -> Option<EventExtension<'a>> {
        EventExtension::read(self.header().kind, self.parts().0)
    }

    #[inline]
    fn compact_transfers(&self) -> Option<CompactTransfers<'a>> {
        let (body, attachments) = (self.header().kind == compact::KIND).then(|| self.parts())?;
        CompactTransfers::read(body, attachments)
    }

    #[inline]
    fn try_for_each_part<E>(&self, mut handle: impl FnMut(&Event<'_>) -> Result<(), E>) -> Result<(), E> {
        match self.compact_transfers() {
            Some(transfers) => transfers.try_for_each_event(self.header(), handle),
            None => handle(self),
        }
    }
}
