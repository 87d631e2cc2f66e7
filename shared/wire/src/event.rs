//! Events, which engines publish as the results of commands. Their numbers are a pure function of the
//! history, so every engine gives an event the same number.

#[cfg(feature = "exchange")]
pub mod compact;
#[cfg(feature = "exchange")]
mod table;

#[cfg(feature = "exchange")]
pub use {crate::exchange::events::*, table::*};

use crate::prelude::{self, Prelude};
use crate::{
    Attachments, Chain, Epoch, FrameError, Nanos, NodeId, Outbound, Position, ReportSeq, Seq, SessionId, Term,
};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// Bytes of an [`EventHeader`].
pub const EVENT_HEADER_LEN: usize = size_of::<EventHeader>();
/// Offset from which an event is the same for every engine and epoch. The fields before it identify the
/// engine that published it.
const CONTENT_AT: usize = 32;

const _: () = assert!(EVENT_HEADER_LEN == 72 && CONTENT_AT == 32);

/// The header of every event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct EventHeader {
    /// CRC-32 over all bytes behind this field.
    pub crc: u32,
    /// The whole event in bytes.
    pub length: u16,
    /// An [`EventKind`].
    pub kind: u8,
    /// [`prelude::VERSION`].
    pub version: u8,
    /// Its number in the events stream.
    pub outbound: Outbound,
    /// The epoch in which it was published.
    pub spoken_in: Epoch,
    /// The term of the engine that published it.
    pub term: Term,
    /// The engine that published it.
    pub speaker: NodeId,
    /// Flags in the first byte ([`EventHeader::is_last_report`]), then [`EventHeader::remaining_parts`], else zero.
    pub reserved: [u8; 6],
    /// The position of the command that caused it.
    pub cause_seq: Seq,
    /// The position of the command that caused it.
    pub cause_chain: Chain,
    /// The position of the command that caused it.
    pub cause_epoch: Epoch,
    /// The session that it is addressed to; 0 for none.
    pub session: SessionId,
    /// The timestamp of the command that caused it.
    pub timestamp: Nanos,
    /// Its number among the events of its [recipient](EventHeader::recipient); 0 if that is no session.
    pub report: ReportSeq,
    /// The event that it is a drop copy of, or the [agent](EventHeader::agent).
    pub copy: CopyOf,
}

/// A flag in the first reserved byte of the header. Digests do not cover it.
const LAST_REPORT: u8 = 1;
/// Another such flag.
const CONTINUED: u8 = 2;

impl EventHeader {
    /// Whether its command has no further event for this session. Engines say so of the session that sent the
    /// command; those of earlier releases never do.
    #[must_use]
    pub fn is_last_report(&self) -> bool {
        self.reserved[0] & LAST_REPORT != 0
    }

    /// Whether its command has further events. A reader that shows state waits for them. Engines of earlier releases never say so.
    #[must_use]
    pub fn is_continued(&self) -> bool {
        self.reserved[0] & CONTINUED != 0
    }

    /// In a [part](Event::try_for_each_part) of a compact event: how many follow under the same number. Otherwise 0.
    #[inline]
    #[must_use]
    pub fn remaining_parts(&self) -> u8 {
        self.reserved[1]
    }

    /// The session that has sent the command for the one of the event. It gets the report instead. Rules 6.
    #[inline]
    #[must_use]
    pub fn agent(&self) -> Option<SessionId> {
        let [a, b, c] = self.copy.session;
        let agent = u32::from_le_bytes([a, b, c, 0]);
        (self.copy.back == 0 && agent != 0).then_some(SessionId(agent))
    }

    /// The session that gets the report, and among whose events it is numbered.
    #[inline]
    #[must_use]
    pub fn recipient(&self) -> SessionId {
        self.agent().unwrap_or(self.session)
    }

    /// The original of a drop copy: its number and session. `None` if this event is no copy.
    #[must_use]
    pub fn copied(&self) -> Option<(Outbound, SessionId)> {
        let [a, b, c] = self.copy.session;
        let original = || {
            (
                Outbound({ self.outbound }.0 - u64::from(self.copy.back)),
                SessionId(u32::from_le_bytes([a, b, c, 0])),
            )
        };
        (self.copy.back > 0 && { self.outbound }.0 > u64::from(self.copy.back)).then(original)
    }
}

/// Identifies the original of a drop copy: an earlier event of the same command.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct CopyOf {
    /// Distance from the original to the copy, in events; 0 for no copy.
    back: u8,
    /// The session of the original, or in no copy the agent; little endian.
    session: [u8; 3],
}

impl CopyOf {
    /// The event `back` numbers before the copy, addressed to this session.
    ///
    /// # Panics
    /// If the session's number does not fit three bytes. Engines do not allow so many.
    #[must_use]
    pub fn new(back: u8, session: SessionId) -> Self {
        let [a, b, c, none] = session.0.to_le_bytes();
        assert!(none == 0, "session numbers have three bytes at most");
        Self { back, session: [a, b, c] }
    }
}

/// An event, checked and read in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event<'a> {
    bytes: &'a [u8],
    header: &'a EventHeader,
}

impl<'a> Event<'a> {
    /// Checks length, version, checksum and kind of exactly one event. [`Event::data`] checks the body.
    pub fn read(bytes: &'a [u8]) -> Result<Self, FrameError> {
        Self::with_prelude(prelude::check(bytes)?, bytes)
    }

    /// Like [`Event::read`], for bytes whose checksum this process has checked or written before: it is not
    /// computed again.
    #[inline]
    pub fn read_verified(bytes: &'a [u8]) -> Result<Self, FrameError> {
        Self::with_prelude(prelude::check_verified(bytes)?, bytes)
    }

    #[inline]
    fn with_prelude(prelude: &Prelude, bytes: &'a [u8]) -> Result<Self, FrameError> {
        if prelude.kind < prelude::FIRST_EVENT_KIND {
            return Err(FrameError::UnknownKind { kind: prelude.kind });
        }
        match EventHeader::ref_from_prefix(bytes) {
            Ok((header, _)) => Ok(Self { bytes, header }),
            Err(_) => Err(FrameError::Truncated { have: bytes.len(), need: EVENT_HEADER_LEN }),
        }
    }

    /// The bytes of the event.
    #[must_use]
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// The header.
    #[must_use]
    pub fn header(&self) -> &'a EventHeader {
        self.header
    }

    /// The position of the command that caused it.
    #[must_use]
    pub fn cause(&self) -> Position {
        Position {
            epoch: self.header.cause_epoch,
            seq: self.header.cause_seq,
            chain: self.header.cause_chain,
        }
    }

    /// The bytes of body and extension, and the attachments. Malformed attachments count as a part of the body, which is invalid then.
    #[inline]
    #[must_use]
    pub fn parts(&self) -> (&'a [u8], Attachments<'a>) {
        let bytes = &self.bytes[EVENT_HEADER_LEN..];
        prelude::split(self.header.version, bytes).unwrap_or((bytes, Attachments::NONE))
    }

    /// The attachments.
    #[inline]
    #[must_use]
    pub fn attachments(&self) -> Attachments<'a> {
        self.parts().1
    }

    /// The former name of [`Event::read_verified`].
    #[deprecated(note = "renamed to `read_verified`")]
    pub fn read_again(bytes: &'a [u8]) -> Result<Self, FrameError> {
        Self::read_verified(bytes)
    }
}

/// The parts of an event that every engine writes alike: kind, number, cause, addressee and body. Digests
/// cover them.
///
/// # Panics
/// If `bytes` is shorter than a header.
#[must_use]
#[inline]
pub fn content(bytes: &[u8]) -> (&[u8], &[u8]) {
    (&bytes[4..16], &bytes[CONTENT_AT..])
}

/// The [recipient](EventHeader::recipient) of an event, and its number there, without any check: for searches through
/// many events. `bytes` begin with the event.
#[must_use]
#[inline]
pub fn addressee(bytes: &[u8]) -> (SessionId, ReportSeq) {
    match EventHeader::ref_from_prefix(bytes) {
        Ok((header, _)) => (header.recipient(), header.report),
        Err(_) => (SessionId(0), ReportSeq(0)),
    }
}

/// Number, cause and addressee of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EventMetadata {
    /// Its number in the events stream.
    pub outbound: Outbound,
    /// The position of the command that caused it.
    pub cause: Position,
    /// The timestamp of that command.
    pub timestamp: Nanos,
    /// The session that it is addressed to; 0 for none.
    pub session: SessionId,
    /// Its number among that session's events.
    pub report: ReportSeq,
}

/// Marks a written event as a drop copy.
///
/// # Panics
/// If `bytes` is shorter than a header.
pub fn mark_copy(bytes: &mut [u8], of: CopyOf) {
    let (header, _) = EventHeader::mut_from_prefix(bytes).expect("a written event is at least a header long");
    header.copy = of;
}

/// The index of the last event for the session that sent the command, among all events of the command. The
/// first event is always for that session, if any is.
pub fn last_report<'a>(events: impl Iterator<Item = &'a [u8]>) -> Option<usize> {
    let mut found = None;
    for (index, (session, _)) in events.map(addressee).enumerate() {
        match found {
            None if session == SessionId(0) => return None,
            Some((sender, _)) if session != sender => {}
            _ => found = Some((session, index)),
        }
    }
    found.map(|(_, index)| index)
}

/// Marks a written event as the last one that its command has for its session. [`set_publisher`] must follow.
///
/// # Panics
/// If `bytes` is shorter than a header.
#[inline]
pub fn mark_last_report(bytes: &mut [u8]) {
    let (header, _) = EventHeader::mut_from_prefix(bytes).expect("a written event is at least a header long");
    header.reserved[0] |= LAST_REPORT;
}

/// Marks a written event as one that is not the last of its command. [`set_publisher`] must follow.
///
/// # Panics
/// If `bytes` is shorter than a header.
#[inline]
pub fn mark_continued(bytes: &mut [u8]) {
    let (header, _) = EventHeader::mut_from_prefix(bytes).expect("a written event is at least a header long");
    header.reserved[0] |= CONTINUED;
}

/// The engine that publishes an event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct PublishingEngine {
    /// The present epoch.
    pub epoch: Epoch,
    /// Its term.
    pub term: Term,
    /// Its node.
    pub node: NodeId,
}

/// Writes the publishing engine and the checksum into an event, which is then ready to send.
///
/// # Panics
/// If `bytes` is shorter than a header.
#[inline]
pub fn set_publisher(bytes: &mut [u8], engine: PublishingEngine) {
    name_publisher(bytes, engine);
    prelude::seal(bytes);
}

/// Like [`set_publisher`], and leaves the checksum to [`prelude::seal`].
///
/// # Panics
/// As there.
#[inline]
pub fn name_publisher(bytes: &mut [u8], engine: PublishingEngine) {
    let (header, _) = EventHeader::mut_from_prefix(bytes).expect("a written event is at least a header long");
    header.spoken_in = engine.epoch;
    header.term = engine.term;
    header.speaker = engine.node;
}

/// The former name of [`EventMetadata`].
#[deprecated(note = "renamed to `EventMetadata`")]
pub type Address = EventMetadata;

/// The former name of [`PublishingEngine`].
#[deprecated(note = "renamed to `PublishingEngine`")]
pub type Speaker = PublishingEngine;

/// The former name of [`set_publisher`].
#[deprecated(note = "renamed to `set_publisher`")]
pub fn speak(bytes: &mut [u8], engine: PublishingEngine) {
    set_publisher(bytes, engine);
}
