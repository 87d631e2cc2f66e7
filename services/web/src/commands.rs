//! Holds back the events of a command until its last one has arrived, so that readers never see a part of a command.

use wire::{Event, EventData, Seq};

/// Beyond these bytes the events of a command are applied in parts, as at the end of a day with millions of orders. The events of a
/// request to the ledger have far fewer, with the holds that expire before it.
const MAX_HELD_LEN: usize = 32 << 20;

/// Copies of events.
#[derive(Debug, Default)]
pub(crate) struct EventList {
    bytes: Vec<u8>,
    /// Where each event ends.
    ends: Vec<usize>,
}

impl EventList {
    pub(crate) fn push(&mut self, event: &Event<'_>) {
        self.bytes.extend_from_slice(event.bytes());
        self.ends.push(self.bytes.len());
    }

    /// Their size in bytes.
    pub(crate) fn size(&self) -> usize {
        self.bytes.len()
    }

    /// Passes them on, unless there are none, and forgets them.
    pub(crate) fn flush<E>(&mut self, apply: &mut dyn FnMut(&[Event<'_>]) -> Result<(), E>) -> Result<(), E> {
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

/// The events of the command that is not complete yet.
#[derive(Debug, Default)]
pub(crate) struct CommandBuffer {
    held: EventList,
    command: Seq,
}

impl CommandBuffer {
    /// Takes the next event, and passes on the events that can be applied now, one command at a time.
    pub(crate) fn push<E>(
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
            // Released engines do not set the flag.
            Ok(EventData::LegPosted(leg)) => header.is_continued() || leg.nth < leg.total,
            _ => header.is_continued() && self.held.size() < MAX_HELD_LEN,
        }
    }
}
