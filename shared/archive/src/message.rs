//! The messages of the history protocol over TCP: requests and replies. Each is a length and a control
//! message; some are followed by raw bytes.

use crate::logger_state::LoggerState;
use cluster::Role;
use cluster::control::{ControlError, decode_within, encode_within};
use journal::ReportRange;
use seal::ChannelError;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::io::{self, Read, Write};
use std::time::Duration;
use wire::{Epoch, Nanos, Outbound, Position, ReportSeq, Seq, SessionId};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The longest message, in bytes.
pub(crate) const MAX_LEN: usize = 4_096;
/// How long a client waits for the logger to verify and sync an upload.
pub(crate) const UPLOAD_CHECK_TIMEOUT: Duration = Duration::from_secs(300);

/// A request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Lists the snapshots.
    List,
    /// Fetches a snapshot's file.
    Snapshot(Seq),
    /// Uploads a snapshot. A file of this length follows.
    Keep { seq: Seq, length: u64 },
    /// Fetches the frames from `after` (exclusive) to `upto` (inclusive).
    Log { after: Position, upto: Position },
    /// Asks for the last synced event.
    Events,
    /// Fetches the reports of `count` sessions, none later than event `upto`. The request is followed by
    /// `count` [`PackedReportRange`]s.
    Reports { upto: Outbound, count: u32 },
    /// Fetches the metadata of snapshot `seq`. The logger serves it only if its log contains both the
    /// snapshot's position and `upto`.
    Beginning { seq: Seq, upto: Position },
    /// Fetches all events from this one on, until the connection ends.
    Follow { from: Outbound },
    /// Uploads the checkpoint of a node of this role. A file of this length follows.
    KeepCheckpoint { role: Role, length: u64 },
    /// Fetches the last checkpoint that a node of this role has uploaded.
    Checkpoint(Role),
    /// Fetches the undamaged frames or events in `first..=last`. The logger skips corrupt records and does
    /// not check which history the others belong to.
    Salvage { are_events: bool, first: u64, last: u64 },
    /// Tells the logger that a frame or event it sent was corrupt. There is no reply.
    Damaged { is_event: bool, number: u64 },
    /// Asks for the logger's state.
    State,
    /// Asks for the logger's state, and for its last frame that is no tick.
    Latest,
}

/// A reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Reply {
    /// The snapshots, the newest last.
    Snapshots(Vec<SnapshotEntry>),
    /// This many raw bytes follow.
    Bytes(u64),
    /// The uploaded snapshot is checked and synced, or the uploaded checkpoint is synced.
    Kept,
    /// This many frames follow, in the log's on-disk format.
    Frames(u64),
    /// The number of the last event in the logger's journal.
    Events(Outbound),
    /// The request was refused for this reason.
    Refused(String),
    /// The log does not contain this position. The string describes what it contains instead.
    NotHeld(Position, String),
    /// Events follow until the connection ends. They come in chunks, each a four-byte length followed by
    /// whole events. An empty chunk is a heartbeat, sent when there has been no new event for a while.
    Following,
    /// The event journal starts at this event, which is later than the requested one.
    Begins(Outbound),
    /// The logger's state, and how long ago it was taken.
    State(Box<LoggerState>, Nanos),
    /// The logger's state, which may be a little old, and where its last frame other than a tick is now.
    LastRequest(Box<LoggerState>, Epoch, Seq),
}

/// A snapshot of a logger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotEntry {
    /// The sequence number of the last command that the snapshot includes.
    pub seq: Seq,
    /// The position of its last command.
    pub position: Position,
    /// The length of its file in bytes.
    pub length: u64,
}

/// The wire encoding of a `ReportRange`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct PackedReportRange {
    session: SessionId,
    behind: ReportSeq,
    upto: ReportSeq,
}

impl From<ReportRange> for PackedReportRange {
    fn from(ReportRange { session, behind, upto }: ReportRange) -> Self {
        Self { session, behind, upto }
    }
}

impl From<PackedReportRange> for ReportRange {
    fn from(PackedReportRange { session, behind, upto }: PackedReportRange) -> Self {
        Self { session, behind, upto }
    }
}

/// Why a message could not be exchanged.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MessageError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Control(#[from] ControlError),
    #[error("a message of {0} bytes exceeds the limit")]
    Long(u32),
}

/// Writes a message.
pub(crate) fn write_message<T: Serialize>(to: &mut impl Write, message: &T) -> Result<(), MessageError> {
    let body = encode_within::<MAX_LEN, T>(message)?;
    let length = u32::try_from(body.len()).expect("at most 4 KiB");
    to.write_all(&[&length.to_le_bytes()[..], &body].concat())?;
    Ok(())
}

/// Reads a message; `None` if the connection has ended before it.
pub(crate) fn read_message<T: DeserializeOwned>(from: &mut impl Read) -> Result<Option<T>, MessageError> {
    let mut length = [0; 4];
    match from.read(&mut length)? {
        0 => return Ok(None),
        had => from.read_exact(&mut length[had..])?,
    }
    if length == seal::HANDSHAKE_MAGIC {
        return Err(io::Error::from(ChannelError::NoLocalKey).into());
    }
    let length = u32::from_le_bytes(length);
    let mut body = vec![0; usize::try_from(length).unwrap_or(usize::MAX).min(MAX_LEN + 1)];
    if body.len() > MAX_LEN {
        return Err(MessageError::Long(length));
    }
    from.read_exact(&mut body)?;
    Ok(Some(decode_within::<MAX_LEN, T>(&body)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_come_as_they_were_said_and_nothing_longer_is_read() {
        let (mut wire, mut some) = (Vec::new(), Vec::new());
        write_message(&mut wire, &Request::Snapshot(Seq(7))).unwrap();
        write_message(&mut wire, &Request::List).unwrap();
        let mut from = &wire[..];
        while let Some(request) = read_message::<Request>(&mut from).unwrap() {
            some.push(request);
        }
        assert_eq!(some, [Request::Snapshot(Seq(7)), Request::List]);
        for cut in 1..wire.len() - 1 {
            let mut from = &wire[..cut];
            while let Ok(Some(request)) = read_message::<Request>(&mut from) {
                assert_eq!(request, some[0], "cut at {cut}");
            }
        }
        for length in [4_097_u32, u32::MAX] {
            assert!(matches!(
                read_message::<Request>(&mut &length.to_le_bytes()[..]),
                Err(MessageError::Long(_))
            ));
        }
        let mut flipped = wire.clone();
        flipped[9] ^= 1;
        assert!(matches!(read_message::<Request>(&mut &flipped[..]), Err(MessageError::Control(_))));
    }

    #[test]
    fn a_list_of_as_many_snapshots_as_can_be_kept_fits() {
        let position = Position { seq: Seq(u64::MAX), ..Position::GENESIS };
        let listed = SnapshotEntry { seq: Seq(u64::MAX), position, length: u64::MAX };
        write_message(&mut Vec::new(), &Reply::Snapshots(vec![listed; 64])).unwrap();
    }
}
