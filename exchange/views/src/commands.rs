//! Makes commands atomic for readers: buffers a command's events until the last one arrives, so that they are
//! applied together.

use exchange_messages::{EventData, ExchangeEvent};
use wire::{Event, Seq};

/// The most bytes buffered for one command. A larger command, such as an end of day with millions of orders,
/// is applied in parts. A ledger request stays far below this limit, even with the events of the holds that
/// expire before it.
const MAX_BUFFERED_LEN: usize = 32 << 20;

/// Owned copies of events, stored back to back in one buffer.
#[derive(Debug, Default)]
pub struct EventList {
    bytes: Vec<u8>,
    /// The end offset of each event in `bytes`.
    ends: Vec<usize>,
}

impl EventList {
    /// Appends a copy of an event.
    pub fn push(&mut self, event: &Event<'_>) {
        self.bytes.extend_from_slice(event.bytes());
        self.ends.push(self.bytes.len());
    }

    /// The total size of the events in bytes.
    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// Passes the events to `apply`, if there are any, and clears the list.
    pub fn flush<E>(&mut self, apply: &mut dyn FnMut(&[Event<'_>]) -> Result<(), E>) -> Result<(), E> {
        if self.ends.is_empty() {
            return Ok(());
        }
        let begins = std::iter::once(&0).chain(&self.ends);
        let read = |(begin, end): (&usize, &usize)| {
            Event::read_verified(&self.bytes[*begin..*end]).expect("it was read before")
        };
        let applied = apply(&begins.zip(&self.ends).map(read).collect::<Vec<_>>());
        self.bytes.clear();
        self.ends.clear();
        applied
    }
}

/// Buffers the events of the current command until its last event has arrived.
#[derive(Debug, Default)]
pub struct CommandBuffer {
    held: EventList,
    command: Seq,
}

impl CommandBuffer {
    /// Accepts the next event, and calls `apply` once for each command whose events are now ready.
    pub fn push<E>(
        &mut self,
        event: &Event<'_>,
        apply: &mut dyn FnMut(&[Event<'_>]) -> Result<(), E>,
    ) -> Result<(), E> {
        let command = event.header().cause_seq;
        if std::mem::replace(&mut self.command, command) != command {
            self.held.flush(apply)?;
        }
        let is_continued = self.is_continued(event);
        if !is_continued && self.held.size() == 0 {
            return apply(std::slice::from_ref(event));
        }
        self.held.push(event);
        if is_continued { Ok(()) } else { self.held.flush(apply) }
    }

    fn is_continued(&self, event: &Event<'_>) -> bool {
        let header = event.header();
        match event.data() {
            // Engines of earlier releases do not set the header flag that announces more events of the same
            // command. For a multi-leg transfer, therefore also check whether legs remain.
            Ok(EventData::LegPosted(leg)) => header.is_continued() || leg.nth < leg.total,
            _ => header.is_continued() && self.held.size() < MAX_BUFFERED_LEN,
        }
    }
}
