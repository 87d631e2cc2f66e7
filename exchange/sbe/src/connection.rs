//! Buffers, message counters and activity timestamps for one end of a connection.

use crate::framing::{Frame, FramingError, scan};
use crate::record::Message;
use wire::Nanos;

/// The capacity to which an idle connection's buffers are shrunk.
const IDLE_BUFFER_BYTES: usize = 256;

/// One end of a connection. Messages are numbered from 1 in each direction. The numbers are implicit: both
/// ends count messages instead of sending a sequence number.
#[derive(Clone, Debug, Default)]
pub struct Connection {
    input: Vec<u8>,
    /// The offset of the first unread byte in `input`. It points past the end while an oversized message is
    /// being skipped.
    unread_at: usize,
    output: Vec<u8>,
    received: u64,
    sent: u64,
    received_at: Nanos,
    sent_at: Nanos,
}

impl Connection {
    /// Creates the state for a connection established at `now`.
    #[must_use]
    pub fn new(now: Nanos) -> Self {
        Self { received_at: now, sent_at: now, ..Self::default() }
    }

    /// Appends received bytes to the input buffer.
    pub fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]) {
        self.received_at = now;
        self.drop_read();
        self.input.extend_from_slice(bytes);
    }

    fn drop_read(&mut self) {
        let read = self.unread_at.min(self.input.len());
        self.input.drain(..read);
        self.unread_at -= read;
    }

    /// Returns the next message, if it has fully arrived.
    ///
    /// # Errors
    /// After [`FramingError::TooLong`], the next call skips the oversized message. Any other error is fatal
    /// to the connection.
    #[inline]
    pub fn next_frame(&mut self) -> Result<Option<Frame<'_>>, FramingError> {
        let scanned = scan(self.input.get(self.unread_at..).unwrap_or_default());
        if let Ok(Some(Frame { header, .. })) | Err(FramingError::TooLong(header)) = scanned {
            self.unread_at += header.len;
            self.received += 1;
        }
        scanned
    }

    /// The number of received bytes that have not been read yet.
    #[must_use]
    pub fn unread(&self) -> usize {
        self.input.len().saturating_sub(self.unread_at)
    }

    /// Adds a message to the output, and returns its number.
    #[inline]
    pub fn send(&mut self, now: Nanos, message: &impl Message) -> u64 {
        message.encode(&mut self.output);
        self.count_sent(now)
    }

    /// Adds one already encoded message to the output, and returns its number.
    pub fn send_encoded(&mut self, now: Nanos, message: &[u8]) -> u64 {
        self.output.extend_from_slice(message);
        self.count_sent(now)
    }

    fn count_sent(&mut self, now: Nanos) -> u64 {
        (self.sent, self.sent_at) = (self.sent + 1, now);
        self.sent
    }

    /// The bytes that are to be written.
    #[must_use]
    pub fn output(&self) -> &[u8] {
        &self.output
    }

    /// Discards the first `len` bytes of the output, once the caller has written them.
    pub fn advance_output(&mut self, len: usize) {
        self.output.drain(..len);
    }

    /// Releases spare buffer capacity, so that many idle connections use little memory.
    pub fn shrink(&mut self) {
        self.drop_read();
        self.input.shrink_to(IDLE_BUFFER_BYTES);
        self.output.shrink_to(IDLE_BUFFER_BYTES);
    }

    /// The number of the last message that was read.
    #[must_use]
    pub fn received(&self) -> u64 {
        self.received
    }

    /// When bytes arrived last.
    #[must_use]
    pub fn received_at(&self) -> Nanos {
        self.received_at
    }

    /// When a message was sent last.
    #[must_use]
    pub fn sent_at(&self) -> Nanos {
        self.sent_at
    }
}
