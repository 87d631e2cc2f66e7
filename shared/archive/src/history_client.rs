//! The client of the history protocol.

use crate::connection::{Connection, IDLE_TIMEOUT};
use crate::error::{SnapshotError, SnapshotFault};
use crate::history_server::MAX_SALVAGED;
use crate::logger_state::LoggerState;
use crate::message::{
    MessageError, PackedReportRange, Reply, Request, SnapshotEntry, UPLOAD_CHECK_TIMEOUT, read_message,
    write_message,
};
use crate::snapshot_head::{HEAD_LEN, MAX_DEFINITIONS_LEN, MAX_LEDGER_LEN, SnapshotHead};
use crate::snapshot_reader::SnapshotMetadata;
use crate::snapshot_store::SnapshotStore;
use cluster::Role;
use journal::repair::{RecordSource, Records};
use journal::{ReportRange, Stream};
use seal::Peer;
use seal::names::display;
use std::fmt::Debug;
use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::ops::RangeInclusive;
use std::time::Duration;
use wire::{Frame, FrameError, MAX_MESSAGE_LEN, Nanos, Outbound, Position, Seq, prelude};
use zerocopy::IntoBytes;

/// The connect timeout for damage reports and journal repairs, which open their own connections.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// The size of the read buffer in bytes.
const BLOCK_LEN: usize = 1 << 20;
/// An upper bound on the size of a snapshot's metadata in bytes, even if compression expands it.
const MAX_METADATA_LEN: u64 = HEAD_LEN as u64 + 2 * (MAX_LEDGER_LEN + MAX_DEFINITIONS_LEN);
/// The maximum size of a chunk of events in bytes.
const MAX_PIECE_LEN: u32 = 1 << 20;
/// Frames are aligned to this number of bytes, as in the log.
const FRAME_ALIGNMENT: usize = 8;

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The connection failed.
    #[error("cannot {doing} {}: {source}", display(*.peer))]
    Io {
        /// The failed operation.
        doing: &'static str,
        /// The logger.
        peer: SocketAddr,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The logger refused the request.
    #[error("{} refused: {reason}", display(*.peer))]
    Refused {
        /// The logger.
        peer: SocketAddr,
        /// The reason.
        reason: String,
    },
    /// The logger's log does not contain a requested position.
    #[error("the log of {} does not hold {position}: {reason}", display(*.peer))]
    NotHeld {
        /// The logger.
        peer: SocketAddr,
        /// The position.
        position: Position,
        /// A description of what the logger's log contains at that position instead.
        reason: String,
    },
    /// The received snapshot metadata is damaged, or belongs to a different snapshot than the one requested.
    #[error("what {} sent of snapshot {seq} is invalid: {fault}", display(*.peer))]
    Metadata {
        /// The logger.
        peer: SocketAddr,
        /// The number of the snapshot.
        seq: Seq,
        /// The fault.
        fault: SnapshotFault,
    },
    /// The reply does not match the request.
    #[error("{} sent an unexpected reply ({what}): is it a logger of the same release?", display(*.peer))]
    Unexpected {
        /// The logger.
        peer: SocketAddr,
        /// The reply.
        what: String,
    },
    /// A received frame does not follow the one before.
    #[error(
        "{} sent after {last} what is not its next frame ({fault}): compare the loggers with `lockstep log verify`", display(*.peer)
    )]
    BrokenChain {
        /// The logger.
        peer: SocketAddr,
        /// The position of the last valid frame.
        last: Position,
        /// The fault.
        fault: String,
    },
    /// The logger's event journal starts after the requested event.
    #[error("the journal of events of {} begins with event {first}", display(*.peer))]
    EventsBegin {
        /// The logger.
        peer: SocketAddr,
        /// The first event of the journal.
        first: Outbound,
    },
    /// The logger's event journal has not reached the requested event.
    #[error("the journal of events of {} ends with event {last}", display(*.peer))]
    EventsEnd {
        /// The logger.
        peer: SocketAddr,
        /// The last event of the journal.
        last: Outbound,
    },
    /// The snapshot cannot be read or stored.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
}

/// A connection to a logger. After an error it must be opened again.
#[derive(Debug)]
pub struct HistoryClient {
    connection: Connection,
    peer: SocketAddr,
    key: Option<seal::Key>,
}

impl HistoryClient {
    /// Connects to a logger within `timeout`.
    ///
    /// # Errors
    /// The logger is unreachable or uses a different key.
    pub fn connect(peer: Peer, timeout: Duration) -> Result<Self, ClientError> {
        let Peer { address, .. } = peer;
        let io = |source| ClientError::Io { doing: "connect to", peer: address, source };
        let connection = Connection::connect(&peer, timeout).map_err(io)?;
        Ok(Self { connection, peer: address, key: peer.key })
    }

    /// Returns the logger's state, and how long before the reply it was taken.
    pub(crate) fn logger_state(&mut self) -> Result<(Box<LoggerState>, Nanos), ClientError> {
        match self.request(&Request::State)? {
            Reply::State(state, age) => Ok((state, age)),
            other => Err(self.unexpected(&other)),
        }
    }

    /// The logger's state, in which `last` has the epoch and the number of its last frame other than a tick.
    pub(crate) fn last_request(&mut self) -> Result<Box<LoggerState>, ClientError> {
        match self.request(&Request::Latest)? {
            Reply::LastRequest(mut state, epoch, seq) => {
                (state.promised, state.last) =
                    (state.promised.max(epoch), Position { epoch, seq, ..state.last });
                Ok(state)
            }
            other => Err(self.unexpected(&other)),
        }
    }

    pub(crate) fn set_read_timeout(&self, timeout: Duration) -> Result<(), ClientError> {
        self.connection.stream().set_read_timeout(Some(timeout)).map_err(self.io("wait for"))
    }

    /// Returns a handle with which another thread can end this connection.
    ///
    /// # Errors
    /// The process has run out of file descriptors.
    pub fn hangup(&self) -> Result<Hangup, ClientError> {
        self.connection.stream().try_clone().map(Hangup).map_err(self.io("connect to"))
    }

    /// Lists the logger's snapshots, oldest first.
    ///
    /// # Errors
    /// The request failed.
    pub fn list_snapshots(&mut self) -> Result<Vec<SnapshotEntry>, ClientError> {
        match self.request(&Request::List)? {
            Reply::Snapshots(listed) => Ok(listed),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Whether the logger has any frame, event or snapshot. It answers even while it is still opening its log.
    ///
    /// # Errors
    /// A request failed.
    pub fn has_history(mut self) -> Result<bool, ClientError> {
        /// Several frames are requested, because the logger leaves out damaged ones.
        const FIRST_FRAMES: u64 = 64;
        // A logger that keeps no journal of events rejects this request.
        if self.last_synced_event().is_ok_and(|last| last.0 > 0) || !self.list_snapshots()?.is_empty() {
            return Ok(true);
        }
        match self.request(&Request::Salvage { are_events: false, first: 1, last: FIRST_FRAMES })? {
            Reply::Bytes(length) => Ok(length > 0),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Fetches a snapshot into a store. It is checked and synced when this returns.
    ///
    /// # Errors
    /// The request failed, the file is damaged, or the store cannot write it.
    pub fn fetch_snapshot(&mut self, seq: Seq, store: &SnapshotStore) -> Result<SnapshotHead, ClientError> {
        let length = match self.request(&Request::Snapshot(seq))? {
            Reply::Bytes(length) => length,
            other => return Err(self.unexpected(&other)),
        };
        let mut upload = store.receive(seq, length)?;
        let mut block = vec![0; BLOCK_LEN];
        while upload.missing() > 0 {
            let most = usize::try_from(upload.missing()).unwrap_or(BLOCK_LEN).min(BLOCK_LEN);
            let read = self.connection.read(&mut block[..most]).map_err(self.io("read from"))?;
            if read == 0 {
                return Err(self.disconnected());
            }
            upload.write_all(&block[..read]).map_err(|error| store.cannot_keep(seq, error))?;
        }
        Ok(upload.publish()?)
    }

    /// Uploads a snapshot of the store. The logger has checked and synced it when this returns.
    ///
    /// # Errors
    /// The request failed.
    pub fn upload_snapshot(&mut self, store: &SnapshotStore, seq: Seq) -> Result<(), ClientError> {
        let length = store.head(seq)?.file_len();
        let file = File::open(store.path(seq)).map_err(|error| store.cannot_read(seq, error))?;
        write_message(&mut self.connection, &Request::Keep { seq, length })
            .map_err(|error| self.talk("write to", error))?;
        let sent = self.connection.send_file(file, length).map_err(self.io("write to"))?;
        if sent < length {
            return Err(self.disconnected());
        }
        self.connection.stream().set_read_timeout(Some(UPLOAD_CHECK_TIMEOUT)).map_err(self.io("wait for"))?;
        let reply = self.reply();
        self.connection.stream().set_read_timeout(Some(IDLE_TIMEOUT)).map_err(self.io("wait for"))?;
        match reply? {
            Reply::Kept => Ok(()),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Uploads the checkpoint of a node of this role. The logger has synced it when this returns.
    ///
    /// # Errors
    /// The request failed.
    pub fn upload_checkpoint(&mut self, role: Role, file: &[u8]) -> Result<(), ClientError> {
        write_message(&mut self.connection, &Request::KeepCheckpoint { role, length: file.len() as u64 })
            .map_err(|error| self.talk("write to", error))?;
        self.connection.write_all(file).map_err(self.io("write to"))?;
        self.connection.stream().set_read_timeout(Some(UPLOAD_CHECK_TIMEOUT)).map_err(self.io("wait for"))?;
        let reply = self.reply();
        self.connection.stream().set_read_timeout(Some(IDLE_TIMEOUT)).map_err(self.io("wait for"))?;
        match reply? {
            Reply::Kept => Ok(()),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Fetches the latest checkpoint uploaded for `role`. The caller must verify it.
    ///
    /// # Errors
    /// The request failed, or the logger has no such checkpoint.
    pub fn fetch_checkpoint(&mut self, role: Role) -> Result<Vec<u8>, ClientError> {
        let length = match self.request(&Request::Checkpoint(role))? {
            Reply::Bytes(length) => length,
            other => return Err(self.unexpected(&other)),
        };
        let mut bytes = Vec::new();
        let read = Read::take(&mut self.connection, length).read_to_end(&mut bytes);
        if read.map_err(self.io("read from"))? as u64 == length {
            Ok(bytes)
        } else {
            Err(self.disconnected())
        }
    }

    /// Streams the frames from `after` (exclusive) to `upto` (inclusive). Pass [`Position::GENESIS`] to start
    /// at the first frame. If one of these positions lies within a shared frame, that frame is sent whole.
    ///
    /// # Errors
    /// The request failed, or the log does not contain both positions.
    pub fn fetch_log(&mut self, after: Position, upto: Position) -> Result<FrameStream<'_>, ClientError> {
        let left = match self.request(&Request::Log { after, upto })? {
            Reply::Frames(left) => left,
            other => return Err(self.unexpected(&other)),
        };
        if after.seq.0.checked_add(left) != Some(upto.seq.0) {
            return Err(self.unexpected(&Reply::Frames(left)));
        }
        Ok(FrameStream { client: self, last: after, upto, buffer: vec![0; BLOCK_LEN], begin: 0, end: 0 })
    }

    /// Tails the logger's event journal, starting at `from`, until the connection closes.
    ///
    /// # Errors
    /// The request failed, or the journal starts after `from` or has not reached the event before it.
    pub fn follow_events(mut self, from: Outbound) -> Result<EventStream, ClientError> {
        match self.request(&Request::Follow { from })? {
            Reply::Following => Ok(EventStream { client: self, buffer: Vec::new() }),
            Reply::Begins(first) => Err(ClientError::EventsBegin { peer: self.peer, first }),
            Reply::Events(last) => Err(ClientError::EventsEnd { peer: self.peer, last }),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Returns the number of the logger's last event, even if that is not synced yet.
    ///
    /// # Errors
    /// The request failed.
    pub fn last_event(self) -> Result<Outbound, ClientError> {
        // The rejection of an event that cannot exist names the last one.
        match self.follow_events(Outbound(u64::MAX >> 1)) {
            Err(ClientError::EventsEnd { last, .. }) => Ok(last),
            Err(error) => Err(error),
            Ok(stream) => Err(stream.client.unexpected(&Reply::Following)),
        }
    }

    /// Returns the number of the last event that the logger has synced to disk.
    ///
    /// # Errors
    /// The request failed.
    pub fn last_synced_event(&mut self) -> Result<Outbound, ClientError> {
        match self.request(&Request::Events)? {
            Reply::Events(upto) => Ok(upto),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Fetches reports (events addressed to a client session) in the `wanted` ranges, as whole events
    /// concatenated in order. None of them may be later than event `upto`, and each session may appear only
    /// once in `wanted`. Returns `None` if the logger's journal has not reached `upto`.
    ///
    /// # Errors
    /// The request failed.
    pub fn fetch_reports(
        &mut self,
        upto: Outbound,
        wanted: &[ReportRange],
    ) -> Result<Option<Vec<u8>>, ClientError> {
        let count = u32::try_from(wanted.len()).expect("no more than there are sessions");
        write_message(&mut self.connection, &Request::Reports { upto, count })
            .map_err(|error| self.talk("write to", error))?;
        let ranges: Vec<PackedReportRange> = wanted.iter().map(|reports| (*reports).into()).collect();
        self.connection.write_all(ranges.as_bytes()).map_err(self.io("write to"))?;
        let length = match self.reply()? {
            Reply::Bytes(length) => length,
            Reply::Events(_) => return Ok(None),
            other => return Err(self.unexpected(&other)),
        };
        let mut bytes = Vec::new();
        let read = Read::take(&mut self.connection, length).read_to_end(&mut bytes);
        if read.map_err(self.io("read from"))? as u64 == length {
            Ok(Some(bytes))
        } else {
            Err(self.disconnected())
        }
    }

    /// Fetches and verifies a snapshot's metadata. The logger serves it only if its log contains both the
    /// snapshot's position and the later position `upto`, which proves that they belong to the same history.
    ///
    /// # Errors
    /// The request failed, or the received bytes are damaged.
    pub fn fetch_metadata(&mut self, seq: Seq, upto: Position) -> Result<SnapshotMetadata, ClientError> {
        let length = match self.request(&Request::Beginning { seq, upto })? {
            Reply::Bytes(length) => length,
            other => return Err(self.unexpected(&other)),
        };
        let mut bytes = Vec::new();
        let read = Read::take(&mut self.connection, length.min(MAX_METADATA_LEN)).read_to_end(&mut bytes);
        read.map_err(self.io("read from"))?;
        let fault = |fault| ClientError::Metadata { peer: self.peer, seq, fault };
        let metadata = SnapshotMetadata::read(&bytes[..]).map_err(fault)?;
        let found = metadata.info().position.seq;
        if found == seq { Ok(metadata) } else { Err(fault(SnapshotFault::Name { found })) }
    }

    /// Fetches the undamaged records in the range `numbers`, without checking which history they belong to.
    ///
    /// # Errors
    /// The request failed.
    pub fn fetch_intact(
        &mut self,
        stream: Stream,
        numbers: RangeInclusive<u64>,
    ) -> Result<Records, ClientError> {
        let mut records = Records::new();
        for first in numbers.clone().step_by(MAX_SALVAGED as usize) {
            let last = first.saturating_add(MAX_SALVAGED - 1).min(*numbers.end());
            let length = match self.request(&Request::Salvage {
                are_events: stream == Stream::Events,
                first,
                last,
            })? {
                Reply::Bytes(length) => length,
                other => return Err(self.unexpected(&other)),
            };
            let mut bytes = Vec::new();
            if Read::take(&mut self.connection, length)
                .read_to_end(&mut bytes)
                .map_err(self.io("read from"))? as u64
                != length
            {
                return Err(self.disconnected());
            }
            records.extend(
                journal::repair::intact_messages(&bytes).map(|(number, message)| (number, message.into())),
            );
        }
        Ok(records)
    }

    /// Tells the logger that this record arrived corrupt, so that it checks its file immediately.
    fn report_damage(&self, stream: Stream, number: u64) {
        let request = Request::Damaged { is_event: stream == Stream::Events, number };
        if let Ok(mut other) = Self::connect(Peer { address: self.peer, key: self.key }, CONNECT_TIMEOUT) {
            // Best effort: if the report is lost, the logger's scrubber finds the damage in its next pass.
            let _ = write_message(&mut other.connection, &request);
        }
    }

    fn request(&mut self, request: &Request) -> Result<Reply, ClientError> {
        write_message(&mut self.connection, request).map_err(|error| self.talk("write to", error))?;
        self.reply()
    }

    fn reply(&mut self) -> Result<Reply, ClientError> {
        match read_message(&mut self.connection).map_err(|error| self.talk("read from", error))? {
            Some(Reply::Refused(reason)) => Err(ClientError::Refused { peer: self.peer, reason }),
            Some(Reply::NotHeld(position, reason)) => {
                Err(ClientError::NotHeld { peer: self.peer, position, reason })
            }
            Some(reply) => Ok(reply),
            None => Err(self.disconnected()),
        }
    }

    fn io(&self, doing: &'static str) -> impl FnOnce(io::Error) -> ClientError + use<> {
        let peer = self.peer;
        move |source| ClientError::Io { doing, peer, source }
    }

    fn talk(&self, doing: &'static str, error: MessageError) -> ClientError {
        match error {
            MessageError::Io(source) => self.io(doing)(source),
            other => ClientError::Unexpected { peer: self.peer, what: other.to_string() },
        }
    }

    fn unexpected(&self, reply: &impl Debug) -> ClientError {
        ClientError::Unexpected { peer: self.peer, what: format!("{reply:?}") }
    }

    fn disconnected(&self) -> ClientError {
        self.io("read from")(io::ErrorKind::UnexpectedEof.into())
    }
}

/// Ends a connection to a logger from another thread, which interrupts a blocked read.
#[derive(Debug)]
pub struct Hangup(TcpStream);

impl Hangup {
    /// Ends the connection.
    pub fn hang_up(self) {
        // An error means that it has ended already.
        let _ = self.0.shutdown(Shutdown::Both);
    }
}

/// Another logger, as a source for the repair of a journal.
#[derive(Clone, Copy, Debug)]
pub struct PeerSource(pub Peer);

impl RecordSource for PeerSource {
    fn fetch(&mut self, stream: Stream, numbers: RangeInclusive<u64>) -> Option<Records> {
        let connect = || HistoryClient::connect(self.0, CONNECT_TIMEOUT).ok();
        let attempt = || Some(connect()?.fetch_intact(stream, numbers.clone()));
        // A request that fails at a reachable logger gets a second attempt, because the cause may be transient.
        attempt()?.ok().or_else(|| attempt()?.ok())
    }
}

/// A stream of events.
#[derive(Debug)]
pub struct EventStream {
    client: HistoryClient,
    buffer: Vec<u8>,
}

impl EventStream {
    /// Waits for the next chunk of events. It holds whole events back to back, each padded with zeros to a
    /// multiple of eight bytes. An empty chunk is a heartbeat, which the logger sends while there are no new
    /// events. The events are not validated.
    ///
    /// # Errors
    /// The connection ended, or the logger was silent for too long.
    pub fn next_piece(&mut self) -> Result<&[u8], ClientError> {
        let Self { client, buffer } = self;
        let mut length = [0; 4];
        client.connection.read_exact(&mut length).map_err(client.io("read from"))?;
        let length = u32::from_le_bytes(length);
        if length > MAX_PIECE_LEN {
            return Err(client.unexpected(&format!("a piece of {length} bytes")));
        }
        buffer.resize(length as usize, 0);
        client.connection.read_exact(buffer).map_err(client.io("read from"))?;
        Ok(buffer)
    }

    /// Tells the logger that this event arrived corrupt, so that it checks its file immediately.
    pub fn report_damage(&self, event: Outbound) {
        self.client.report_damage(Stream::Events, event.0);
    }

    /// The address of the logger.
    #[must_use]
    pub fn peer(&self) -> SocketAddr {
        self.client.peer
    }
}

/// Frames being received from a logger. Each frame's checksum and its hash-chain link to the previous frame
/// are verified.
#[derive(Debug)]
pub struct FrameStream<'a> {
    client: &'a mut HistoryClient,
    last: Position,
    upto: Position,
    buffer: Vec<u8>,
    /// The range of received bytes that were not returned yet.
    begin: usize,
    end: usize,
}

impl FrameStream<'_> {
    /// The position of the last requested command that has been returned.
    #[must_use]
    pub fn last(&self) -> Position {
        self.last
    }

    /// The next frame; `None` after the requested last one.
    ///
    /// # Errors
    /// The connection ended, or the received frame does not follow.
    pub fn next_frame(&mut self) -> Result<Option<&[u8]>, ClientError> {
        if self.last.seq == self.upto.seq {
            return Ok(None);
        }
        let (length, padded) = loop {
            let have = &self.buffer[self.begin..self.end];
            if have.len() >= prelude::PRELUDE_LEN {
                let length = usize::from(prelude::peek(have).map_err(|fault| self.frame(fault))?.length);
                let padded = length.next_multiple_of(FRAME_ALIGNMENT);
                if padded <= have.len() {
                    break (length, padded);
                }
            }
            self.fill()?;
        };
        let begin = self.begin;
        let bytes = &self.buffer[begin..begin + length];
        let frame = Frame::read(bytes).map_err(|fault| self.frame(fault))?;
        let position = frame.position();
        if !frame.extends(self.last) {
            return Err(self.broken_chain(format!("{position} does not follow")));
        }
        let position = frame.position_of(self.upto.seq).unwrap_or(position);
        if position.seq == self.upto.seq && position != self.upto {
            return Err(self.broken_chain(format!("{position} was sent where {} was requested", self.upto)));
        }
        self.last = position;
        self.begin += padded;
        Ok(Some(&self.buffer[begin..begin + length]))
    }

    /// Reads whatever is available into the buffer. This cannot consume another reply, because the logger
    /// sends nothing after the last frame.
    fn fill(&mut self) -> Result<(), ClientError> {
        if self.buffer.len() - self.begin < MAX_MESSAGE_LEN {
            self.buffer.copy_within(self.begin..self.end, 0);
            (self.begin, self.end) = (0, self.end - self.begin);
        }
        let Self { client, buffer, end, .. } = self;
        let read = client.connection.read(&mut buffer[*end..]).map_err(client.io("read from"))?;
        if read == 0 {
            return Err(client.disconnected());
        }
        *end += read;
        Ok(())
    }

    fn frame(&self, fault: FrameError) -> ClientError {
        self.client.report_damage(Stream::Frames, self.last.seq.0 + 1);
        self.broken_chain(fault.to_string())
    }

    fn broken_chain(&self, fault: String) -> ClientError {
        ClientError::BrokenChain { peer: self.client.peer, last: self.last, fault }
    }
}

impl Drop for FrameStream<'_> {
    /// Closes the connection if frames remain unread, since they would be mistaken for the next reply.
    fn drop(&mut self) {
        if self.last != self.upto {
            let _ = self.client.connection.stream().shutdown(Shutdown::Both);
        }
    }
}
