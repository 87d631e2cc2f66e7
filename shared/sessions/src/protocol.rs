//! The messages of a service (`docs/internals/wire.md`). Over TCP, a message is a [`Head`] followed by a
//! payload. In the log, the same head goes into the body of a command or event, and the payload becomes an
//! attachment.

use wire::event::{CopyOf, EVENT_HEADER_LEN, EventHeader, EventMetadata};
use wire::{
    AttachmentKind, Attachments, Epoch, Event, Frame, FrameError, Incarnation, MAX_FRAME_LEN, NodeId,
    ReportSeq, SessionId, Term,
};
use zerocopy::{FromBytes, Immutable, IntoBytes, TryFromBytes};

/// The maximum size of a request, reply or publication.
pub const MAX_BODY_BYTES: usize = 8_000;
/// The frame header `kind` that all service commands share.
pub const COMMAND_KIND: u8 = 0x3F;
/// The event header `kind` that all service events share.
const EVENT_KIND: u8 = 0xF0;
/// The first bytes of every message head. The digit is the protocol version.
const MAGIC: [u8; 3] = *b"LS1";
/// Publications are stored as reports of a pseudo-session. Report numbers have only 32 bits, so numbering
/// rolls over to the next session id after this many publications.
pub(crate) const PUBLICATIONS_PER_SESSION: u64 = 1 << 31;

const _: () =
    assert!(EVENT_HEADER_LEN + size_of::<EventBody>() + MAX_BODY_BYTES + 8 <= wire::MAX_MESSAGE_LEN);

/// The message type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, Immutable)]
#[repr(u8)]
pub enum Kind {
    /// A client asks for a session.
    Open = 1,
    /// A request to the service.
    Request = 2,
    /// A client closes a session.
    Close = 3,
    /// A client subscribes from publication `number`, or to new publications if `number` is 0. The optional
    /// payload is the [`history`](crate::client::Cursor::history) of the client's cursor. The gateway checks
    /// that hash against the log, and sends the updated hash in the `token` of its messages.
    Follow = 4,
    /// The session is open.
    Opened = 16,
    /// The service's reply to a request. A retry gets the original reply.
    Reply = 17,
    /// The request made the service panic, and had no effect.
    Failed = 18,
    /// There is no such session, so this copy of the request was not executed.
    Expired = 19,
    /// An acknowledgement without a reply: the session was closed, or has already executed a later request.
    Done = 20,
    /// The gateway did not forward this copy of the message. The client should retry.
    Busy = 21,
    /// The message cannot be served. The payload says why, and the connection is closed. If the log does not
    /// contain a follower's position, `number` echoes that position. Otherwise it is 0.
    Error = 22,
    /// A publication, whose sequence number is in `number`.
    Publication = 23,
    /// Confirms a subscription and serves as its heartbeat. `number` is the next publication to be sent.
    Following = 24,
}

/// The fixed-size header of a message. A response echoes the request's `session`, `token` and `number`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub struct Head {
    magic: [u8; 3],
    /// The message type.
    pub kind: Kind,
    /// The payload length in bytes. It is used only over TCP.
    length: u32,
    /// The session; 0 for none.
    pub session: u64,
    /// A random value chosen by the client. Session ids can be reused after the log is restored from a
    /// backup, and the token tells such sessions apart.
    pub token: u64,
    /// A request's sequence number within its session, or a publication's sequence number. Both start at 1.
    pub number: u64,
}

impl Head {
    /// A head without a session.
    #[must_use]
    pub const fn new(kind: Kind, number: u64) -> Self {
        Self { magic: MAGIC, kind, length: 0, session: 0, token: 0, number }
    }

    /// Returns this head with the given session id and token.
    #[must_use]
    pub const fn in_session(self, session: u64, token: u64) -> Self {
        Self { session, token, ..self }
    }

    /// Returns the head for a response to this message.
    #[must_use]
    pub const fn answer(self, kind: Kind) -> Self {
        Self { kind, length: 0, ..self }
    }

    /// Appends this head and `payload` to `to`, in the format used over TCP.
    pub fn write(self, payload: &[u8], to: &mut Vec<u8>) {
        to.extend_from_slice(
            Self { length: u32::try_from(payload.len()).unwrap_or(u32::MAX), ..self }.as_bytes(),
        );
        to.extend_from_slice(payload);
    }

    /// Whether a client's message of this kind goes into the log.
    pub(crate) fn is_command(self) -> bool {
        matches!(self.kind, Kind::Open | Kind::Request | Kind::Close)
    }
}

/// Why received bytes are not a valid message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The bytes do not start with a valid head.
    #[error("the message is not in the protocol of a Lockstep service: check the address")]
    OtherProtocol,
    /// The payload exceeds the size limit. The value is its length in bytes.
    #[error("a message of {0} bytes is too large: the limit is {MAX_BODY_BYTES}")]
    TooLarge(usize),
}

/// Divides the bytes of a connection into messages.
#[derive(Debug, Default)]
pub struct MessageReader {
    bytes: Vec<u8>,
    read: usize,
}

impl MessageReader {
    /// Appends received bytes to the buffer.
    pub fn extend(&mut self, bytes: &[u8]) {
        self.bytes.drain(..std::mem::take(&mut self.read));
        self.bytes.extend_from_slice(bytes);
    }

    /// The next message, if it is complete.
    pub fn poll(&mut self) -> Result<Option<(Head, &[u8])>, Malformed> {
        let bytes = &self.bytes[self.read..];
        if bytes.iter().zip(MAGIC).any(|(byte, magic)| *byte != magic) {
            return Err(Malformed::OtherProtocol);
        }
        let Some((head, rest)) = bytes.split_at_checked(size_of::<Head>()) else { return Ok(None) };
        let head = Head::try_read_from_bytes(head).map_err(|_| Malformed::OtherProtocol)?;
        let length = head.length as usize;
        if length > MAX_BODY_BYTES {
            return Err(Malformed::TooLarge(length));
        }
        let Some(payload) = rest.get(..length) else { return Ok(None) };
        self.read += size_of::<Head>() + length;
        Ok(Some((head, payload)))
    }
}

/// Identifies the gateway command that an event responds to. All fields are zero in a publication.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Route {
    pub(crate) gateway: NodeId,
    reserved: u16,
    pub(crate) incarnation: Incarnation,
    pub(crate) command: u64,
}

impl Route {
    pub(crate) fn of(frame: &Frame<'_>) -> Self {
        let header = *frame.header();
        Self {
            gateway: header.source,
            reserved: 0,
            incarnation: header.incarnation,
            command: { header.source_seq }.0,
        }
    }
}

/// The body of every event.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub struct EventBody {
    pub(crate) route: Route,
    /// The head that the gateway forwards to clients.
    pub head: Head,
}

impl EventBody {
    /// Writes an event without its payload, and returns its length.
    pub(crate) fn write(&self, to: &mut [u8; MAX_FRAME_LEN], metadata: EventMetadata) -> usize {
        const LENGTH: usize = EVENT_HEADER_LEN + size_of::<EventBody>();
        let EventMetadata { outbound, cause, timestamp, session, report } = metadata;
        let header = EventHeader {
            crc: 0,
            length: LENGTH as u16,
            kind: EVENT_KIND,
            version: wire::prelude::VERSION,
            outbound,
            spoken_in: Epoch(0),
            term: Term(0),
            speaker: NodeId(0),
            reserved: [0; 6],
            cause_seq: cause.seq,
            cause_chain: cause.chain,
            cause_epoch: cause.epoch,
            session,
            timestamp,
            report,
            copy: CopyOf::default(),
        };
        to[..EVENT_HEADER_LEN].copy_from_slice(header.as_bytes());
        to[EVENT_HEADER_LEN..LENGTH].copy_from_slice(self.as_bytes());
        LENGTH
    }
}

/// Decodes the head and payload of a service command.
pub fn read_command<'a>(frame: &Frame<'a>) -> Result<(Head, &'a [u8]), FrameError> {
    let (body, attachments) = frame.parts();
    let (head, payload) = read::<Head>(COMMAND_KIND, frame.header().kind, body, attachments)?;
    if head.is_command() {
        Ok((head, payload))
    } else {
        Err(FrameError::Body { kind: COMMAND_KIND, have: size_of::<Head>() })
    }
}

/// Decodes the body and payload of a service event.
pub fn read_event<'a>(event: &Event<'a>) -> Result<(EventBody, &'a [u8]), FrameError> {
    let (body, attachments) = event.parts();
    read(EVENT_KIND, event.header().kind, body, attachments)
}

fn read<'a, B: TryFromBytes>(
    expected: u8,
    kind: u8,
    body: &[u8],
    attachments: Attachments<'a>,
) -> Result<(B, &'a [u8]), FrameError> {
    if kind != expected {
        return Err(FrameError::UnknownKind { kind });
    }
    let body = B::try_read_from_bytes(body).map_err(|_| FrameError::Body { kind, have: body.len() })?;
    Ok((body, attachments.get(AttachmentKind::Payload).unwrap_or_default()))
}

/// Maps a publication number to the session id and report number under which loggers look it up.
pub(crate) fn address_of(publication: u64) -> (SessionId, ReportSeq) {
    let before = publication - 1;
    (
        SessionId((before / PUBLICATIONS_PER_SESSION + 1) as u32),
        ReportSeq((before % PUBLICATIONS_PER_SESSION + 1) as u32),
    )
}
