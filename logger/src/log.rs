//! The part of a journal that the logger uses, so that the simulator can provide another one.

use crate::set_aside::{self, Overruled};
use cluster::acceptor::LogView;
use journal::{Journal, JournalError};
use wire::{Event, Frame, Position, Seq};

/// A log of messages, numbered without gaps. Appended messages are *written*; another thread *syncs* them later.
pub trait Log {
    /// Appends the next message. A frame must follow the last one.
    ///
    /// # Errors
    /// Nothing was written. [`JournalError::NoSpace`] may be tried again; [`JournalError::Failed`] is final.
    fn append(&mut self, message: &[u8]) -> Result<(), JournalError>;

    /// The same for a frame that was read, and need not be checked again. It may be written only by [`Log::write_staged`].
    ///
    /// # Errors
    /// As there.
    fn stage_frame(&mut self, frame: &Frame<'_>) -> Result<(), JournalError> {
        self.append(frame.bytes())
    }

    /// The same for an event.
    ///
    /// # Errors
    /// As there.
    fn stage_event(&mut self, event: &Event<'_>) -> Result<(), JournalError> {
        self.append(event.bytes())
    }

    /// Writes the staged messages in one step. None may be acknowledged before.
    fn write_staged(&mut self) {}

    /// The message of this number.
    fn get(&self, number: u64) -> Option<&[u8]>;

    /// The first number that is not archived; [`Log::next`] if there is none.
    fn first(&self) -> u64 {
        1
    }

    /// Checks that no sync has failed.
    ///
    /// # Errors
    /// A sync has failed: the process must end.
    fn healthy(&self) -> Result<(), JournalError> {
        Ok(())
    }

    /// The number of the next message; 1 in a new log.
    fn next(&self) -> u64;

    /// The position of the last message. That of an event has only the number.
    fn last_position(&self) -> Position;

    /// The position of a message, or the one before the first. That of an event has only the number.
    fn position_of(&self, number: u64) -> Option<Position>;

    /// The last synced number.
    fn synced(&self) -> u64;

    /// Removes all messages behind this number. The removal is synced when this returns.
    ///
    /// # Errors
    /// [`JournalError::Truncation`] if the log does not reach there; anything else is final.
    fn truncate_after(&mut self, number: u64) -> Result<(), JournalError>;

    /// Keeps a copy of the committed messages after this number, before they are removed.
    ///
    /// # Errors
    /// The copy is not on the disk: the process must end.
    fn set_aside(&mut self, after: u64, overruled: Overruled) -> anyhow::Result<()>;

    /// Syncs all messages at once, for a clean end.
    ///
    /// # Errors
    /// A sync has failed: the process must end.
    fn sync_now(&mut self) -> Result<u64, JournalError>;

    /// The size of the log.
    fn extent(&self) -> Extent;
}

/// The size of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extent {
    /// The number of segments.
    pub segments: usize,
    /// The bytes of all records.
    pub bytes: u64,
}

impl Log for Journal {
    fn append(&mut self, message: &[u8]) -> Result<(), JournalError> {
        Journal::append(self, message)
    }

    fn stage_frame(&mut self, frame: &Frame<'_>) -> Result<(), JournalError> {
        Journal::stage_frame(self, frame)
    }

    fn stage_event(&mut self, event: &Event<'_>) -> Result<(), JournalError> {
        Journal::stage_event(self, event)
    }

    fn write_staged(&mut self) {
        Journal::write_staged(self);
    }

    fn get(&self, number: u64) -> Option<&[u8]> {
        Journal::get(self, number)
    }

    fn first(&self) -> u64 {
        Journal::first(self)
    }

    fn healthy(&self) -> Result<(), JournalError> {
        Journal::healthy(self)
    }

    fn next(&self) -> u64 {
        Journal::next(self)
    }

    fn last_position(&self) -> Position {
        Journal::last_position(self)
    }

    fn position_of(&self, number: u64) -> Option<Position> {
        Journal::position_of(self, number)
    }

    fn synced(&self) -> u64 {
        Journal::synced(self)
    }

    fn truncate_after(&mut self, number: u64) -> Result<(), JournalError> {
        Journal::truncate_after(self, number)
    }

    fn set_aside(&mut self, after: u64, overruled: Overruled) -> anyhow::Result<()> {
        set_aside::copy(self, after, overruled)
    }

    fn sync_now(&mut self) -> Result<u64, JournalError> {
        Journal::sync_now(self)
    }

    fn extent(&self) -> Extent {
        Extent { segments: self.segments(), bytes: self.bytes() }
    }
}

/// Shows a log to the acceptor.
pub(crate) struct AsHistory<'a, L>(pub(crate) &'a L);

impl<L: Log> LogView for AsHistory<'_, L> {
    fn last(&self) -> Position {
        self.0.last_position()
    }

    fn position_of(&self, seq: Seq) -> Option<Position> {
        self.0.position_of(seq.0)
    }
}
