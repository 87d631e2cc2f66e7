//! Events: the results that engines publish when they execute commands.
//!
//! An event's number and content are a pure function of the log, so all engines produce the same stream and
//! one can take over from another. The header carries the log position of the originating command, which lets
//! a gateway hold the event back until that command commits.
//!
//! An event is written first and finalised later: [`set_publisher`] fills in the engine-specific fields and
//! the checksum. Digests cover only the deterministic [`content`].

use crate::prelude::{self, Prelude, VERSION};
use crate::{
    Attachments, Chain, Epoch, FrameError, MAX_FRAME_LEN, Nanos, NodeId, Outbound, Position, ReportSeq, Seq,
    SessionId, Term,
};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The size in bytes of an [`EventHeader`].
pub const EVENT_HEADER_LEN: usize = size_of::<EventHeader>();
/// Offset from which an event is the same for every engine and epoch. The fields before it identify the
/// engine that published it.
const CONTENT_AT: usize = 32;

const _: () = assert!(EVENT_HEADER_LEN == 72 && CONTENT_AT == 32);

/// The header of every event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct EventHeader {
    /// The CRC-32 of all bytes after this field.
    pub crc: u32,
    /// The length of the whole event, in bytes.
    pub length: u16,
    /// The [kind](EventBody::KIND) of the body.
    pub kind: u8,
    /// The wire version: [`prelude::VERSION`], or [`prelude::ATTACHED_VERSION`] if there are attachments.
    pub version: u8,
    /// The event's sequence number in the event stream.
    pub outbound: Outbound,
    /// The epoch in which the event was published.
    pub spoken_in: Epoch,
    /// The term of the engine that published it; 0 if the event [names no engine](EventHeader::is_unnamed).
    pub term: Term,
    /// The engine that published the event; 0 if it [names no engine](EventHeader::is_unnamed).
    pub speaker: NodeId,
    /// Byte 0 holds flags (see [`EventHeader::is_last_report`]) and byte 1 holds
    /// [`EventHeader::remaining_parts`]. The rest is zero.
    pub reserved: [u8; 6],
    /// The sequence number of the originating command.
    pub cause_seq: Seq,
    /// The chain hash of the originating command.
    pub cause_chain: Chain,
    /// The epoch of the originating command.
    pub cause_epoch: Epoch,
    /// The client session that the event is addressed to; 0 for none.
    pub session: SessionId,
    /// The timestamp of the command that caused it.
    pub timestamp: Nanos,
    /// The report number: this event's sequence number among the events for the same
    /// [recipient](EventHeader::recipient) session; 0 if there is no recipient.
    pub report: ReportSeq,
    /// In a drop copy, identifies the original event. In other events, holds the [agent](EventHeader::agent),
    /// if any: the session that sent the command on behalf of `session`.
    pub copy: CopyOf,
}

/// Flag in `reserved[0]`: of the events that the command produced, this is the last one addressed to the
/// session that sent the command. The digests that engines compare do not cover this flag.
const LAST_REPORT: u8 = 1;
/// Flag in `reserved[0]`: more events from the same command follow. The digests that engines compare do not
/// cover this flag.
const CONTINUED: u8 = 2;
/// Flag in `reserved[0]`: journals store this event without its engine's name and term. Every engine sets it on
/// the same events, so all journals store the same bytes without having to know the active rules.
const STORED_UNNAMED: u8 = 4;
/// Flag in `reserved[0]`: a segment that begins with or after this event is sealed in its packed form.
const SEALED_PACKED: u8 = 8;

impl EventHeader {
    /// Whether this is the command's last event for the session that sent the command. Engines from earlier
    /// releases never set this flag.
    #[must_use]
    pub fn is_last_report(&self) -> bool {
        self.reserved[0] & LAST_REPORT != 0
    }

    /// Whether more events from the same command follow. A reader that exposes state should wait for them, to
    /// avoid showing a half-applied command. Engines from earlier releases never set this flag.
    #[must_use]
    pub fn is_continued(&self) -> bool {
        self.reserved[0] & CONTINUED != 0
    }

    /// Whether journals store this event without its engine's name and term. Since rules version 10.
    #[inline]
    #[must_use]
    pub fn is_stored_unnamed(&self) -> bool {
        self.reserved[0] & STORED_UNNAMED != 0
    }

    /// Whether a journal seals the packed records of the segments that it begins from this event on. Since rules
    /// version 11.
    #[inline]
    #[must_use]
    pub fn is_sealed_packed(&self) -> bool {
        self.reserved[0] & SEALED_PACKED != 0
    }

    /// Whether the event names no engine, because it comes from a journal or from a replay of the log.
    #[inline]
    #[must_use]
    pub fn is_unnamed(&self) -> bool {
        NodeId(0) == { self.speaker }
    }

    /// A compact event packs several transfers under one event number, and readers expand it into one
    /// part per transfer. For such a part, returns how many more parts follow.
    /// Returns 0 for other events.
    #[inline]
    #[must_use]
    pub fn remaining_parts(&self) -> u8 {
        self.reserved[1]
    }

    /// Turns the header of a compact event into that of a part which `remaining` more parts follow.
    #[inline]
    pub fn set_remaining_parts(&mut self, remaining: u8) {
        if remaining > 0 {
            self.reserved[0] = self.reserved[0] & !LAST_REPORT | CONTINUED;
        }
        self.reserved[1] = remaining;
    }

    /// The session, if any, that sent the command on behalf of `self.session` and therefore receives the
    /// report. Since rules version 6.
    #[inline]
    #[must_use]
    pub fn agent(&self) -> Option<SessionId> {
        let [a, b, c] = self.copy.session;
        let agent = u32::from_le_bytes([a, b, c, 0]);
        (self.copy.back == 0 && agent != 0).then_some(SessionId(agent))
    }

    /// The session that receives the report. This is `self.session`, unless another session (the agent) sent
    /// the command on its behalf, in which case it is the agent. Report numbers are counted per recipient.
    #[inline]
    #[must_use]
    pub fn recipient(&self) -> SessionId {
        self.agent().unwrap_or(self.session)
    }

    /// For a drop copy, returns the original's event number and session. Returns `None` for other events.
    #[must_use]
    #[inline]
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
    /// A 24-bit little-endian session id: in a drop copy, the session that the original event was addressed
    /// to. In other events, the session that sent the command on behalf of another (the agent), or 0.
    session: [u8; 3],
}

impl CopyOf {
    /// Creates a drop copy's reference to the event that it duplicates. That original is `back` events
    /// earlier in the event stream, and was addressed to `session`.
    ///
    /// # Panics
    /// If the session id does not fit in three bytes. Engines never allow ids that large.
    #[must_use]
    pub fn new(back: u8, session: SessionId) -> Self {
        let [a, b, c, none] = session.0.to_le_bytes();
        assert!(none == 0, "session numbers have three bytes at most");
        Self { back, session: [a, b, c] }
    }
}

/// A validated, zero-copy view of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event<'a> {
    bytes: &'a [u8],
    header: &'a EventHeader,
}

impl<'a> Event<'a> {
    /// Checks length, version, checksum and kind of exactly one event. The application checks the body.
    pub fn read(bytes: &'a [u8]) -> Result<Self, FrameError> {
        Self::with_prelude(prelude::check(bytes)?, bytes)
    }

    /// Like [`Event::read`], but skips the checksum. Use it only for bytes that this process has already
    /// verified or written itself.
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

    /// The log position of the command that produced this event.
    #[must_use]
    pub fn cause(&self) -> Position {
        Position {
            epoch: self.header.cause_epoch,
            seq: self.header.cause_seq,
            chain: self.header.cause_chain,
        }
    }

    /// Splits the payload into the body (including any extension) and the attachments. Malformed attachments
    /// are left in the body, so that decoding the body fails.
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

    /// Returns the body if the event is of `B`'s kind and its fields are valid. Any extension or attachments
    /// are ignored.
    #[inline]
    #[must_use]
    pub fn body<B: EventBody + TryFromBytes + KnownLayout>(&self) -> Option<&'a B> {
        let bytes = self.bytes().get(EVENT_HEADER_LEN..).filter(|_| self.header().kind == B::KIND)?;
        B::try_ref_from_prefix(bytes).ok().map(|(body, _)| body)
    }
}

/// A fixed-layout body that an event can carry.
pub trait EventBody: IntoBytes + Immutable {
    /// The kind byte that identifies this body type on the wire.
    const KIND: u8;
}

/// Writes an event into `to` and returns its length. [`set_publisher`] adds the publishing engine before it
/// is sent.
#[inline(always)]
pub fn write<B: EventBody>(to: &mut [u8; MAX_FRAME_LEN], metadata: EventMetadata, body: &B) -> usize {
    let length = write_header::<B>(to, metadata);
    to[EVENT_HEADER_LEN..length].copy_from_slice(body.as_bytes());
    length
}

/// Writes only the event header and returns the full event's length. The caller writes the body.
#[inline(always)]
pub fn write_header<B: EventBody>(to: &mut [u8; MAX_FRAME_LEN], metadata: EventMetadata) -> usize {
    const { assert!(EVENT_HEADER_LEN + size_of::<B>() <= MAX_FRAME_LEN) };
    let length = EVENT_HEADER_LEN + size_of::<B>();
    let header = EventHeader {
        crc: 0,
        length: u16::try_from(length).expect("asserted above: at most MAX_FRAME_LEN"),
        kind: B::KIND,
        version: VERSION,
        outbound: metadata.outbound,
        spoken_in: Epoch(0),
        term: Term(0),
        speaker: NodeId(0),
        reserved: [0; 6],
        cause_seq: metadata.cause.seq,
        cause_chain: metadata.cause.chain,
        cause_epoch: metadata.cause.epoch,
        session: metadata.session,
        timestamp: metadata.timestamp,
        report: metadata.report,
        copy: CopyOf::default(),
    };
    to[..EVENT_HEADER_LEN].copy_from_slice(header.as_bytes());
    length
}

/// Returns the two byte ranges of an event that are identical on every engine, and that digests cover: kind,
/// event number, originating command, recipient and body.
///
/// # Panics
/// If `bytes` is shorter than a header.
#[must_use]
#[inline]
pub fn content(bytes: &[u8]) -> (&[u8], &[u8]) {
    (&bytes[4..16], &bytes[CONTENT_AT..])
}

/// Returns the [recipient](EventHeader::recipient) and report number of the event at the start of `bytes`.
/// Skips validation so that scanning many events is cheap.
#[must_use]
#[inline]
pub fn addressee(bytes: &[u8]) -> (SessionId, ReportSeq) {
    match EventHeader::ref_from_prefix(bytes) {
        Ok((header, _)) => (header.recipient(), header.report),
        Err(_) => (SessionId(0), ReportSeq(0)),
    }
}

/// The header fields needed to write an event: its number, originating command and recipient.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EventMetadata {
    /// The event's sequence number in the event stream.
    pub outbound: Outbound,
    /// The log position of the originating command.
    pub cause: Position,
    /// The timestamp of the originating command.
    pub timestamp: Nanos,
    /// The client session that the event is addressed to; 0 for none.
    pub session: SessionId,
    /// The report number, which counts the events addressed to `session`.
    pub report: ReportSeq,
}

/// Marks a written event as a drop copy.
///
/// # Panics
/// If `bytes` is shorter than a header.
#[inline]
pub fn mark_copy(bytes: &mut [u8], of: CopyOf) {
    let (header, _) = EventHeader::mut_from_prefix(bytes).expect("a written event is at least a header long");
    header.copy = of;
}

/// Given all events of one command, returns the index of the last one addressed to the session that sent the
/// command. The sender is taken to be the recipient of the first event, because a command that produces any
/// event for its sender produces one first. Returns `None` if the first event has no recipient.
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

/// Flags an event as the last one that its command produces for the session that sent the command. Call
/// [`set_publisher`] afterwards to write the checksum.
///
/// # Panics
/// If `bytes` is shorter than a header.
#[inline]
pub fn mark_last_report(bytes: &mut [u8]) {
    let (header, _) = EventHeader::mut_from_prefix(bytes).expect("a written event is at least a header long");
    header.reserved[0] |= LAST_REPORT;
}

/// Flags an event as being followed by more events from the same command. Call [`set_publisher`] afterwards
/// to write the checksum.
///
/// # Panics
/// If `bytes` is shorter than a header.
#[inline]
pub fn mark_continued(bytes: &mut [u8]) {
    let (header, _) = EventHeader::mut_from_prefix(bytes).expect("a written event is at least a header long");
    header.reserved[0] |= CONTINUED;
}

/// Flags an event with the way in which journals store it under `rules`: [without its
/// engine](EventHeader::is_stored_unnamed), and [sealed in its packed form](EventHeader::is_sealed_packed). Call
/// [`set_publisher`] afterwards to write the checksum.
///
/// # Panics
/// If `bytes` is shorter than a header.
#[inline]
pub fn mark_storage(bytes: &mut [u8], rules: crate::Rules) {
    let (header, _) = EventHeader::mut_from_prefix(bytes).expect("a written event is at least a header long");
    let flag = |applies, flag| if applies { flag } else { 0 };
    header.reserved[0] |=
        flag(rules.has_local_events(), STORED_UNNAMED) | flag(rules.seals_packed_records(), SEALED_PACKED);
}

/// The engine that publishes an event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct PublishingEngine {
    /// The current epoch.
    pub epoch: Epoch,
    /// The engine's term.
    pub term: Term,
    /// The engine's node id.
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

/// Like [`set_publisher`], but the caller must write the checksum later with [`prelude::seal`].
///
/// # Panics
/// If `bytes` is shorter than a header.
#[inline]
pub fn name_publisher(bytes: &mut [u8], engine: PublishingEngine) {
    let (header, _) = EventHeader::mut_from_prefix(bytes).expect("a written event is at least a header long");
    header.spoken_in = engine.epoch;
    header.term = engine.term;
    header.speaker = engine.node;
}
