//! The logger's storage interface. It abstracts over the journal so that the simulator can substitute its
//! own.

use crate::set_aside::{self, Overruled};
use cluster::acceptor::LogView;
use journal::{Journal, JournalError};
use wire::{Event, Frame, Position, Seq};

/// A log of messages, numbered without gaps. Appended messages are *written*; another thread *syncs* them
/// later.
pub trait Log {
    /// Appends the next message. A frame must continue the hash chain of the last one.
    ///
    /// # Errors
    /// Nothing is written on error. [`JournalError::NoSpace`] is retryable; [`JournalError::Failed`] is
    /// permanent.
    fn append(&mut self, message: &[u8]) -> Result<(), JournalError>;

    /// Appends a frame whose checksum has already been verified. The write may be deferred until
    /// [`Log::write_staged`]. `packed` is the form in which it arrived, if it arrived packed.
    ///
    /// # Errors
    /// See [`Log::append`].
    fn stage_frame(&mut self, frame: &Frame<'_>, _packed: Option<&[u8]>) -> Result<(), JournalError> {
        self.append(frame.bytes())
    }

    /// Like [`Log::stage_frame`], for an event.
    ///
    /// # Errors
    /// See [`Log::append`].
    fn stage_event(&mut self, event: &Event<'_>, _packed: Option<&[u8]>) -> Result<(), JournalError> {
        self.append(event.bytes())
    }

    /// Writes the staged messages as one batch. They must not be acknowledged before this call.
    fn write_staged(&mut self) {}

    /// Returns the message that covers this sequence number, if the log holds it.
    fn get(&self, number: u64) -> Option<&[u8]>;

    /// The sequence number of the first unarchived message, or [`Log::next`] if there is none.
    fn first(&self) -> u64 {
        1
    }

    /// Checks that no sync has failed.
    ///
    /// # Errors
    /// A sync has failed, and the process must exit.
    fn healthy(&self) -> Result<(), JournalError> {
        Ok(())
    }

    /// The number of the next message; 1 in a new log.
    fn next(&self) -> u64;

    /// The position of the last message. For events, only `seq` is set.
    fn last_position(&self) -> Position;

    /// Returns the position of command or event `number`, if it is in the log or immediately precedes its first
    /// message. For events, only `seq` is set.
    fn position_of(&self, number: u64) -> Option<Position>;

    /// The sequence number of the last synced message.
    fn synced(&self) -> u64;

    /// Durably removes all messages after `number`.
    ///
    /// # Errors
    /// [`JournalError::Truncation`] if `number` is outside the log or within a frame. Any other error is fatal.
    fn truncate_after(&mut self, number: u64) -> Result<(), JournalError>;

    /// Saves a copy of the messages after sequence number `after`. Call this before truncating committed
    /// messages.
    ///
    /// # Errors
    /// The copy could not be made durable, and the process must exit.
    fn set_aside(&mut self, after: u64, overruled: Overruled) -> anyhow::Result<()>;

    /// Syncs all messages on the calling thread, for a clean shutdown.
    ///
    /// # Errors
    /// The sync failed, and the process must exit.
    fn sync_now(&mut self) -> Result<u64, JournalError>;

    /// The size of the log.
    fn extent(&self) -> Extent;
}

/// The size of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extent {
    /// The number of segments.
    pub segments: usize,
    /// The total size of the records, in bytes.
    pub bytes: u64,
}

impl Log for Journal {
    fn append(&mut self, message: &[u8]) -> Result<(), JournalError> {
        Journal::append(self, message)
    }

    fn stage_frame(&mut self, frame: &Frame<'_>, packed: Option<&[u8]>) -> Result<(), JournalError> {
        self.stage_received_frame(frame, packed)
    }

    fn stage_event(&mut self, event: &Event<'_>, packed: Option<&[u8]>) -> Result<(), JournalError> {
        self.stage_received_event(event, packed)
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

/// Adapts a [`Log`] to the acceptor's read-only [`LogView`].
pub(crate) struct AsHistory<'a, L>(pub(crate) &'a L);

impl<L: Log> LogView for AsHistory<'_, L> {
    fn last(&self) -> Position {
        self.0.last_position()
    }

    fn position_of(&self, seq: Seq) -> Option<Position> {
        self.0.position_of(seq.0)
    }
}
