//! Buffers received bytes and yields one message at a time. The *current* message stays available until it is
//! released, so that the driver can read or reject it without copying.

use crate::SOH;
use crate::frame::{Garbled, Scan, announced_len, check_sum, scan};
use crate::message::{FieldTable, Message};
use std::hash::{Hash, Hasher};

/// A reusable buffer whose contents are not part of the session's state, and are therefore ignored by `Eq`
/// and `Hash`.
#[derive(Clone, Debug, Default)]
pub(super) struct Scratch<T>(pub(super) T);

impl<T> PartialEq for Scratch<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Scratch<T> {}

impl<T> Hash for Scratch<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// Where the bytes of the message being processed are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Current {
    None,
    /// In the first `len` unread bytes of the stream.
    Stream {
        len: usize,
    },
    /// In the first `len` unread bytes of the stream, but not yet parsed into the field table.
    Unparsed {
        len: usize,
    },
    /// In `replay`, for example because it arrived early and was queued until the gap was filled.
    Replay,
}

/// How many bytes of an oversized message to keep, enough for its header.
const HEADER_BYTES: usize = 1 << 10;
/// The length of SOH, `10=nnn`, SOH.
const TRAILER_BYTES: usize = 8;

/// A message that exceeds the size limit. Its bytes are discarded as they arrive, except for the header.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct OversizedMessage {
    head: Vec<u8>,
    /// The number of bytes skipped so far. `sum` is their running checksum.
    skipped_len: usize,
    sum: u8,
    /// The bytes that are still to come, if BodyLength(9) is right.
    remaining: usize,
}

impl OversizedMessage {
    /// Consumes part of the message, keeping only its header and running checksum.
    fn skip(&mut self, bytes: &[u8]) {
        self.head.extend_from_slice(&bytes[..bytes.len().min(HEADER_BYTES - self.head.len())]);
        self.skipped_len += bytes.len();
        self.remaining -= bytes.len();
        self.sum = self.sum.wrapping_add(check_sum(bytes));
    }

    /// Returns the offset at which the oversized message ends, if it ends within `bytes`. The message may
    /// really be short and merely overstate its BodyLength(9). That case is recognized when the bytes
    /// received so far end with a correct CheckSum(10).
    fn end(&self, bytes: &[u8], max_len: usize) -> Option<usize> {
        let is_short = self.skipped_len + bytes.len() <= max_len;
        let end = if self.remaining <= bytes.len() { self.remaining } else { bytes.len() };
        let at = end.checked_sub(TRAILER_BYTES).filter(|_| end == self.remaining || is_short)?;
        let [SOH, b'1', b'0', b'=', digits @ .., SOH] = &bytes[at..end] else { return None };
        let announced =
            digits.iter().try_fold(0u32, |n, d| d.is_ascii_digit().then(|| n * 10 + u32::from(d - b'0')));
        let sum = self.sum.wrapping_add(check_sum(&bytes[..=at]));
        (announced == Some(u32::from(sum))).then_some(end)
    }
}

/// The received bytes of a session.
///
/// Invariant: the bytes of `buf` before `start` have been processed. If the message being processed is in
/// `buf`, it begins at `start`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ReceiveBuffer {
    buf: Vec<u8>,
    start: usize,
    current: Current,
    replay: Vec<u8>,
    oversized: Option<OversizedMessage>,
    table: Scratch<FieldTable>,
}

impl ReceiveBuffer {
    pub(super) fn new() -> ReceiveBuffer {
        ReceiveBuffer {
            buf: Vec::new(),
            start: 0,
            current: Current::None,
            replay: Vec::new(),
            oversized: None,
            table: Scratch::default(),
        }
    }

    pub(super) fn unread(&self) -> usize {
        self.buf.len() - self.start
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.buf.drain(..self.start);
        self.start = 0;
        self.buf.extend_from_slice(bytes);
    }

    /// Shrinks each buffer's capacity to `keep_bytes`. Does nothing while a message is being processed.
    pub(super) fn shrink_to(&mut self, keep_bytes: usize) {
        if self.current != Current::None {
            return;
        }
        self.buf.drain(..self.start);
        self.start = 0;
        self.buf.shrink_to(keep_bytes);
        self.replay.shrink_to(keep_bytes);
        self.table.0.shrink_to(keep_bytes);
    }

    pub(super) fn clear(&mut self) {
        self.buf.clear();
        self.start = 0;
        self.current = Current::None;
        self.replay.clear();
        self.oversized = None;
    }

    /// Treats the next bytes as a new message and not as the rest of an oversized one.
    pub(super) fn stop_skipping(&mut self) {
        self.oversized = None;
    }

    /// Releases the current message.
    pub(super) fn release(&mut self) {
        if let Current::Stream { len } | Current::Unparsed { len } = self.current {
            self.start += len;
        }
        self.current = Current::None;
        self.replay.clear();
    }

    /// Makes the next message in the stream current. Returns `None` if none is complete, and an error after
    /// skipping garbled bytes. With `skips_long`, an oversized message is skipped to its end, and its header
    /// becomes the current message.
    pub(super) fn next(&mut self, max_len: usize, skips_long: bool) -> Option<Result<(), Garbled>> {
        debug_assert_eq!(self.current, Current::None, "the current message is released first");
        if let Some(oversized) = self.oversized.take() {
            return self.skip(oversized, max_len);
        }
        let unread = &self.buf[self.start..];
        if unread.is_empty() {
            return None;
        }
        match scan(unread, max_len) {
            Scan::Incomplete => None,
            Scan::Garbled { reason: Garbled::TooLong, .. } if skips_long => {
                let remaining = announced_len(unread).unwrap_or_default();
                self.skip(OversizedMessage { head: Vec::new(), skipped_len: 0, sum: 0, remaining }, max_len)
            }
            Scan::Garbled { skip, reason } => {
                self.start += skip;
                Some(Err(reason))
            }
            Scan::Message { len } => {
                self.take_unparsed(len);
                self.parse_current();
                Some(Ok(()))
            }
        }
    }

    /// Returns the next message without consuming it, if it is complete and nothing must be skipped first.
    #[inline]
    pub(super) fn peek(&self, max_len: usize) -> Option<&[u8]> {
        let unread = &self.buf[self.start..];
        match scan(unread, max_len) {
            Scan::Message { len } if self.oversized.is_none() => Some(&unread[..len]),
            _ => None,
        }
    }

    /// Makes the message of [`ReceiveBuffer::peek`] the current one.
    pub(super) fn take_unparsed(&mut self, len: usize) {
        self.current = Current::Unparsed { len };
    }

    /// Parses the current message, if that has not been done yet.
    pub(super) fn parse_current(&mut self) {
        if let Current::Unparsed { len } = self.current {
            self.current = Current::Stream { len };
            self.table.0.parse(&self.buf[self.start..self.start + len]);
        }
    }

    /// Skips the received part of an oversized message.
    fn skip(&mut self, mut oversized: OversizedMessage, max_len: usize) -> Option<Result<(), Garbled>> {
        let unread = &self.buf[self.start..];
        if let Some(end) = oversized.end(unread, max_len) {
            let kept = (HEADER_BYTES - oversized.head.len()).min(end);
            oversized.head.extend_from_slice(&unread[..kept]);
            self.start += end;
            // Only the start of the oversized message was kept, so its last field may be cut off. Drop that
            // field before parsing.
            let whole = oversized.head.iter().rposition(|b| *b == SOH).map_or(0, |at| at + 1);
            oversized.head.truncate(whole);
            if self.table.0.parse(&oversized.head).msg_type().is_empty() {
                return Some(Err(Garbled::MsgType));
            }
            self.replay(oversized.head);
            return Some(Err(Garbled::TooLong));
        }
        if oversized.remaining <= unread.len() {
            self.start += oversized.remaining;
            return Some(Err(Garbled::CheckSum));
        }
        // Leave the last few bytes unread, because they may be the start of the trailer.
        let skip = unread.len().saturating_sub(TRAILER_BYTES - 1);
        oversized.skip(&unread[..skip]);
        self.start += skip;
        self.oversized = Some(oversized);
        None
    }

    /// Makes a stored message current, such as one that was queued during a sequence gap.
    pub(super) fn replay(&mut self, bytes: Vec<u8>) {
        self.replay = bytes;
        self.current = Current::Replay;
        self.table.0.parse(&self.replay);
    }

    /// The current message.
    pub(super) fn message(&self) -> Option<Message<'_>> {
        let bytes = match self.current {
            Current::None | Current::Unparsed { .. } => return None,
            Current::Stream { len } => &self.buf[self.start..self.start + len],
            Current::Replay => &self.replay[..],
        };
        Some(self.table.0.view(bytes))
    }
}
