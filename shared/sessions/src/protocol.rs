//! The messages of a service (`docs/internals/wire.md`). Over TCP, a message is a [`Head`] followed by a
//! payload. In the log, the same head goes into the body of a command or event, and the payload becomes an
//! attachment.

pub use lockstep_service_client::protocol::*;
use wire::ClusterAttachmentKind;
use wire::event::{CopyOf, EVENT_HEADER_LEN, EventHeader, EventMetadata};
use wire::{
    Attachments, Epoch, Event, Frame, FrameError, Incarnation, MAX_FRAME_LEN, NodeId, ReportSeq, SessionId,
    Term,
};
use zerocopy::{FromBytes, Immutable, IntoBytes, TryFromBytes};

/// The frame header `kind` that all service commands share.
pub const COMMAND_KIND: u8 = 0x3F;
/// The event header `kind` that all service events share.
const EVENT_KIND: u8 = 0xF0;
/// Loggers look up events by session id and report number, so publications are numbered as the reports of a
/// dummy session. Report numbers have only 32 bits, so after this many publications the numbering continues
/// under the next session id.
pub(crate) const PUBLICATIONS_PER_SESSION: u64 = 1 << 31;

/// The attachment with a caller's name: the authenticated sender of a command, or the only recipient of a
/// publication.
pub const CALLER: u8 = 0x9B;
/// The framing overhead of an event's two attachments (the caller's name and the payload): a three-byte
/// header for each, plus one trailer.
const ATTACHMENT_OVERHEAD: usize = 2 * 3 + wire::attachment::TRAILER_LEN;

const _: () = assert!(
    EVENT_HEADER_LEN + size_of::<EventBody>() + MAX_BODY_BYTES + MAX_CALLER_BYTES + ATTACHMENT_OVERHEAD
        <= wire::MAX_MESSAGE_LEN
);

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

/// The name in the attachment [`CALLER`]. It is empty for an anonymous command or a publication to all.
#[inline]
#[must_use]
pub fn caller_in(attachments: Attachments<'_>) -> &[u8] {
    attachments.get(CALLER).unwrap_or(&[])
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
    Ok((body, attachments.get(ClusterAttachmentKind::Payload).unwrap_or_default()))
}

/// Maps a publication number to the session id and report number under which loggers look it up.
pub(crate) fn address_of(publication: u64) -> (SessionId, ReportSeq) {
    let before = publication - 1;
    (
        SessionId((before / PUBLICATIONS_PER_SESSION + 1) as u32),
        ReportSeq((before % PUBLICATIONS_PER_SESSION + 1) as u32),
    )
}
