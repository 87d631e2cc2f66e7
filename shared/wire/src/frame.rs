//! The frame of a command. The sequencer stamps it once, and its bytes never change afterwards.

use crate::command::{Command, CommandBody, CommandKind};
#[cfg(feature = "exchange")]
use crate::extension::CommandExtension;
use crate::position::Position;
use crate::prelude::{self, PRELUDE_LEN, Prelude, VERSION};
use crate::{
    Attachments, Chain, Epoch, FrameError, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, Seq, SourceSeq,
};
use std::num::NonZeroU64;
use twox_hash::XxHash3_64;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// Bytes of a [`FrameHeader`].
pub const FRAME_HEADER_LEN: usize = size_of::<FrameHeader>();
/// Offset of the chain in a frame. The chain's hash skips it.
const CHAIN_AT: usize = FRAME_HEADER_LEN - 8;

const _: () = assert!(FRAME_HEADER_LEN == 56 && FRAME_HEADER_LEN < MAX_FRAME_LEN);

/// The header of every command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct FrameHeader {
    /// CRC-32 over all bytes behind this field.
    pub crc: u32,
    /// The whole frame in bytes.
    pub length: u16,
    /// A [`CommandKind`].
    pub kind: u8,
    /// [`prelude::VERSION`].
    pub version: u8,
    /// The number that the sequencer stamped; 0 before.
    pub sequence: Seq,
    /// The sequencer's clock at the stamp, which only [`crate::extra::ResetTime`] takes back. Before the stamp: the gateway's clock at
    /// the arrival of the request.
    pub timestamp: Nanos,
    /// The epoch of the stamp; 0 before.
    pub epoch: Epoch,
    /// The incarnation of the source.
    pub incarnation: Incarnation,
    /// The source's number for it, from 1 without gaps within an incarnation; 0 for commands of the
    /// sequencer.
    pub source_seq: SourceSeq,
    /// The gateway or sequencer that sent it; [`crate::OPERATORS`] for an operator's command.
    pub source: NodeId,
    /// Zero.
    pub reserved: [u8; 6],
    /// The running hash over all frames up to this one; 0 before the stamp.
    pub chain: Chain,
}

/// A frame, checked and read in place.
#[derive(Clone, Copy, Debug)]
pub struct Frame<'a> {
    bytes: &'a [u8],
    header: &'a FrameHeader,
    /// The chain that it is known to continue.
    continues: Option<NonZeroU64>,
}

impl PartialEq for Frame<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for Frame<'_> {}

/// The source of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Origin {
    /// The sending node.
    pub source: NodeId,
    /// Its incarnation.
    pub incarnation: Incarnation,
    /// Its number for this command.
    pub source_seq: SourceSeq,
    /// Its clock at the arrival of the request.
    pub received: Nanos,
}

impl<'a> Frame<'a> {
    /// Checks length, version, checksum and kind of exactly one frame. [`Frame::command`] checks the body.
    pub fn read(bytes: &'a [u8]) -> Result<Self, FrameError> {
        Self::with_prelude(prelude::check(bytes)?, bytes)
    }

    /// Like [`Frame::read`], for bytes whose checksum this process has checked or written before: it is not
    /// computed again.
    #[inline]
    pub fn read_verified(bytes: &'a [u8]) -> Result<Self, FrameError> {
        Self::with_prelude(prelude::check_verified(bytes)?, bytes)
    }

    /// The frame whose [`Frame::bytes`] these are. Nothing is checked again; `None` if they are shorter than a header.
    #[inline]
    #[must_use]
    pub fn of_bytes(bytes: &'a [u8]) -> Option<Self> {
        let (header, _) = FrameHeader::ref_from_prefix(bytes).ok()?;
        Some(Self { bytes, header, continues: None })
    }

    #[inline]
    fn with_prelude(prelude: &Prelude, bytes: &'a [u8]) -> Result<Self, FrameError> {
        if prelude.kind >= prelude::FIRST_EVENT_KIND {
            return Err(FrameError::UnknownKind { kind: prelude.kind });
        }
        match FrameHeader::ref_from_prefix(bytes) {
            Ok((header, _)) => Ok(Self { bytes, header, continues: None }),
            Err(_) => Err(FrameError::Truncated { have: bytes.len(), need: FRAME_HEADER_LEN }),
        }
    }

    /// The bytes of the frame.
    #[must_use]
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// The header.
    #[must_use]
    pub fn header(&self) -> &'a FrameHeader {
        self.header
    }

    /// The position of this frame.
    #[must_use]
    pub fn position(&self) -> Position {
        Position { epoch: self.header.epoch, seq: self.header.sequence, chain: self.header.chain }
    }

    /// The bytes of body and extension, and the attachments. Malformed attachments count as a part of the body, which is invalid then.
    #[inline(always)]
    #[must_use]
    pub fn parts(&self) -> (&'a [u8], Attachments<'a>) {
        let bytes = &self.bytes[FRAME_HEADER_LEN..];
        prelude::split(self.header.version, bytes).unwrap_or((bytes, Attachments::NONE))
    }

    /// The attachments.
    #[inline(always)]
    #[must_use]
    pub fn attachments(&self) -> Attachments<'a> {
        self.parts().1
    }

    /// A copy without attachments, to be shown. Its chain is that of the whole frame.
    #[must_use]
    pub fn without_attachments(&self) -> Vec<u8> {
        let body = self.parts().0;
        let body = &body[..body.len().min(MAX_FRAME_LEN - FRAME_HEADER_LEN)];
        let header =
            FrameHeader { length: (FRAME_HEADER_LEN + body.len()) as u16, version: VERSION, ..*self.header };
        let mut bytes = [header.as_bytes(), body].concat();
        prelude::seal(&mut bytes);
        bytes
    }

    /// The command, read in place.
    #[inline]
    pub fn command(&self) -> Result<Command<'a>, FrameError> {
        let (kind, body) = (self.header.kind, self.parts().0);
        #[cfg(feature = "exchange")]
        if let Some(request) = crate::extension::usual_request(kind, body) {
            return Ok(request);
        }
        Command::read(kind, body)
    }

    /// The command, also if it is of rules 6 or later.
    pub fn any_command(&self) -> Result<crate::AnyCommand<'a>, FrameError> {
        crate::AnyCommand::read(self.header.kind, self.parts().0)
    }

    /// The former name of [`Frame::read_verified`].
    #[deprecated(note = "renamed to `read_verified`")]
    pub fn read_again(bytes: &'a [u8]) -> Result<Self, FrameError> {
        Self::read_verified(bytes)
    }

    /// The extension, if there is one.
    #[must_use]
    #[inline]
    #[cfg(feature = "exchange")]
    pub fn extension(&self) -> Option<CommandExtension<'a>> {
        CommandExtension::read(self.header.kind, self.parts().0)
    }

    /// Whether this frame directly follows `previous`: the number is the next one, the epoch does not fall,
    /// and the chain continues.
    #[must_use]
    #[inline]
    pub fn follows(&self, previous: Position) -> bool {
        let here = self.position();
        here.seq == previous.seq.next()
            && here.epoch >= previous.epoch
            && (self.continues.is_some_and(|known| known.get() == previous.chain.0)
                || here.chain == chain_of(previous.chain, self.bytes))
    }

    /// The same frame, of which this process has checked or computed before that it continues this chain. [`Frame::follows`] does not
    /// compute that again.
    #[must_use]
    #[inline]
    pub fn verified_behind(self, previous: Chain) -> Self {
        Self { continues: NonZeroU64::new(previous.0), ..self }
    }
}

/// Writes an unstamped command into `to` and returns its length.
pub fn write<B: CommandBody>(to: &mut [u8; MAX_FRAME_LEN], origin: Origin, body: &B) -> usize {
    const { assert!(FRAME_HEADER_LEN + size_of::<B>() <= MAX_FRAME_LEN) };
    write_body(to, origin, B::KIND, body.as_bytes())
}

/// Writes an unstamped command with an encoded body, which is not checked.
///
/// # Panics
/// If header and body do not fit a frame.
pub fn write_body(to: &mut [u8; MAX_FRAME_LEN], origin: Origin, kind: CommandKind, body: &[u8]) -> usize {
    write_any(to, origin, kind as u8, body)
}

/// Like [`write_body`], for a kind of either table.
///
/// # Panics
/// If header and body do not fit a frame.
#[inline]
pub fn write_any(to: &mut [u8; MAX_FRAME_LEN], origin: Origin, kind: u8, body: &[u8]) -> usize {
    let length = FRAME_HEADER_LEN + body.len();
    assert!(length <= MAX_FRAME_LEN, "a body of {} bytes does not fit a frame", body.len());
    let header = FrameHeader {
        crc: 0,
        length: u16::try_from(length).expect("asserted above: at most MAX_FRAME_LEN"),
        kind,
        version: VERSION,
        sequence: Seq(0),
        timestamp: origin.received,
        epoch: Epoch(0),
        incarnation: origin.incarnation,
        source_seq: origin.source_seq,
        source: origin.source,
        reserved: [0; 6],
        chain: Chain(0),
    };
    to[..FRAME_HEADER_LEN].copy_from_slice(header.as_bytes());
    to[FRAME_HEADER_LEN..length].copy_from_slice(body);
    prelude::seal(&mut to[..length]);
    length
}

/// Adds attachments to the unstamped command in `frame`.
///
/// # Panics
/// If the frame would be longer than [`crate::MAX_MESSAGE_LEN`].
pub fn attach(frame: &mut Vec<u8>, attachments: Attachments<'_>) {
    let length = frame.len();
    frame.resize(length + attachments.added_len(), 0);
    attachments.append_to(frame, length);
    prelude::seal(frame);
}

/// Stamps a checked frame in place as the successor of `previous`: number, epoch, time, chain and checksum.
/// Returns its position.
///
/// # Panics
/// If `bytes` is shorter than a header: the caller has read it as a [`Frame`] before.
pub fn stamp(bytes: &mut [u8], previous: Position, epoch: Epoch, now: Nanos) -> Position {
    let (header, _) = FrameHeader::mut_from_prefix(bytes).expect("a checked frame is at least a header long");
    header.sequence = previous.seq.next();
    header.epoch = epoch;
    header.timestamp = now;
    let chain = chain_of(previous.chain, bytes);
    bytes[CHAIN_AT..FRAME_HEADER_LEN].copy_from_slice(&chain.0.to_le_bytes());
    prelude::seal(bytes);
    Position { epoch, seq: previous.seq.next(), chain }
}

/// XXH3-64 of the whole frame but checksum and chain, seeded with the previous chain.
fn chain_of(previous: Chain, bytes: &[u8]) -> Chain {
    let head = XxHash3_64::oneshot_with_seed(previous.0, &bytes[4..CHAIN_AT]);
    Chain(XxHash3_64::oneshot_with_seed(head, &bytes[FRAME_HEADER_LEN..]))
}

/// The header of a frame that this process has just written. Nothing is checked but the length.
#[must_use]
#[inline]
pub fn header_of(bytes: &[u8]) -> Option<&FrameHeader> {
    FrameHeader::ref_from_prefix(bytes).ok().map(|(header, _)| header)
}

/// The kind of a frame, if it is a command that this build knows.
#[must_use]
pub fn kind_of(bytes: &[u8]) -> Option<CommandKind> {
    bytes.get(6).and_then(|kind| CommandKind::of(*kind))
}

const _: () = assert!(PRELUDE_LEN == 16);
