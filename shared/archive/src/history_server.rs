//! The server of the history protocol: a logger serves its log, events and snapshots, and stores snapshots.
//! The log's files are only read.

use crate::checkpoint::kept_path;
use crate::connection::{Connection, IDLE_TIMEOUT};
use crate::error::SnapshotError;
use crate::logger_state::LoggerState;
use crate::message::{
    MessageError, PackedReportRange, Reply, Request, SnapshotEntry, read_message, write_message,
};
use crate::snapshot_head::{HEAD_LEN, SnapshotHead};
use crate::snapshot_store::SnapshotStore;
use cluster::Role;
use journal::{History, HistoryError, ReportRange, ReportReader, Stream, Tail, TailError};
use rustix::io::Errno;
use seal::{ChannelError, Key};
use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::Duration;
use wire::{Epoch, Nanos, Outbound, Position, Seq};
use zerocopy::FromBytes;

/// The reason given for rejecting requests for events until the logger has verified its event journal against
/// its log. After an operator accepts data loss, the journal may end with events whose commands are no longer
/// in the log.
const UNVERIFIED: &str = "it is not known yet whether all events held here are of the present history";
const NO_JOURNAL: &str = "this logger keeps no journal of events (`events = false`)";
const OPENING: &str = "this logger is still opening its log";
/// The maximum number of concurrent connections to one history server. Every follower has one to ask for the
/// logger's state, and another if it reads this logger's events. A web node has a third for consistent reads.
pub const MAX_CONNECTIONS: usize = 192;
/// The maximum number of client sessions whose missed reports can be fetched in one request.
pub(crate) const MAX_SESSIONS: usize = 1 << 16;
/// The maximum number of records in one `Salvage` request, which fetches intact records to repair another
/// logger's journal.
pub(crate) const MAX_SALVAGED: u64 = 1 << 20;
/// How often the listener checks whether it should stop.
const ACCEPT_TIMEOUT: Duration = Duration::from_millis(100);
/// The size of the read buffer for uploads, in bytes.
const BLOCK_LEN: usize = 1 << 18;
/// How often the journal is polled for a follower while events are flowing.
const POLL_INTERVAL: Duration = Duration::from_millis(1);
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(4);
/// After this many empty polls, the server switches to `IDLE_POLL_INTERVAL` and sends an empty chunk as a
/// heartbeat.
const FAST_POLLS: u32 = 20;
/// The `nice` value of a connection's thread, so that it does not delay the logger.
const NICE: i32 = 10;

/// Returns the logger's state and how long ago it was taken, or `None` until the logger has opened its log.
pub type StateSource = Box<dyn Fn() -> Option<(LoggerState, Nanos)> + Send + Sync>;

/// The settings of a history server.
pub struct HistoryServerSettings {
    /// The cluster, by [`wire::cluster_id`].
    pub cluster: u64,
    /// The cluster's key. If set, unencrypted connections are rejected.
    pub key: Option<Key>,
    /// The journal of frames.
    pub log: PathBuf,
    /// The journal of events, if this logger keeps one.
    pub events: Option<PathBuf>,
    /// The epoch in which the event journal was verified against the log.
    pub events_epoch: JournalEpoch,
    /// Supplies the state that followers ask for.
    pub state: StateSource,
    /// The last frame other than a tick, once the logger has opened its log.
    pub last_request: Arc<OnceLock<Arc<crate::LastRequest>>>,
    /// The landmarks of the journal of events, once the logger has opened it.
    pub events_landmarks: Arc<OnceLock<journal::Landmarks>>,
    /// The logger's snapshot directory. No other process may write to it.
    pub store: SnapshotStore,
    /// The number of retained snapshots.
    pub keep: usize,
    /// Collects reports of corrupt records found by the server or its clients.
    pub damage: crate::DamageReports,
    /// Called with each stored snapshot, after older ones were removed.
    pub on_stored: Box<dyn Fn(&SnapshotHead) + Send + Sync>,
}

/// A history server.
pub struct HistoryServer {
    listener: TcpListener,
    settings: Arc<HistoryServerSettings>,
    /// The number of connections rejected for not having the cluster's key.
    unauthenticated: Arc<AtomicU64>,
}

impl HistoryServer {
    /// Opens the listener.
    ///
    /// # Errors
    /// The address is in use, or does not belong to this host.
    pub fn open(address: SocketAddr, settings: HistoryServerSettings) -> io::Result<Self> {
        let listener = TcpListener::bind(address)?;
        // On Linux, the read timeout also applies to `accept`.
        socket2::SockRef::from(&listener).set_read_timeout(Some(ACCEPT_TIMEOUT))?;
        Ok(Self { listener, settings: Arc::new(settings), unauthenticated: Arc::default() })
    }

    /// The address of the listener.
    ///
    /// # Errors
    /// The address is not known.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Serves until `stop` returns true, with one thread for each connection. All of them have ended when
    /// this returns.
    ///
    /// # Errors
    /// The listener failed.
    pub fn run(self, stop: &dyn Fn() -> bool) -> io::Result<()> {
        let mut open: Vec<OpenConnection> = Vec::new();
        let mut rejected = 0_u64;
        while !stop() {
            let (stream, peer) = match self.listener.accept() {
                Ok(accepted) => accepted,
                Err(error) if is_passing(&error) => continue,
                Err(error) if is_final(&error) => return Err(error),
                // The process is out of file descriptors or memory. Release finished connections and retry,
                // while clients wait in the backlog.
                Err(error) => {
                    rejected += 1;
                    if rejected.is_power_of_two() {
                        tracing::warn!(times = rejected, %error, "no connection can be accepted at the moment; trying again");
                    }
                    open.retain(|connection| !connection.thread.is_finished());
                    std::thread::park_timeout(ACCEPT_TIMEOUT);
                    continue;
                }
            };
            open.retain(|connection| !connection.thread.is_finished());
            if let Err(error) = self.serve(stream, peer, &mut open) {
                tracing::warn!(%peer, %error, "cannot serve a connection");
            }
        }
        for connection in open {
            // Ignore the error: the peer may already have closed the connection.
            let _ = connection.stream.shutdown(Shutdown::Both);
            let _ = connection.thread.join();
        }
        Ok(())
    }

    fn serve(
        &self,
        mut stream: TcpStream,
        peer: SocketAddr,
        open: &mut Vec<OpenConnection>,
    ) -> io::Result<()> {
        if open.len() == MAX_CONNECTIONS {
            tracing::warn!(%peer, "refused: {MAX_CONNECTIONS} connections are open");
            if self.settings.key.is_some() {
                // Close without a reason. Sending one would need a handshake, which would block the accept
                // loop.
                return Ok(());
            }
            stream.set_write_timeout(Some(IDLE_TIMEOUT))?;
            let text = format!("{MAX_CONNECTIONS} connections are open already: try again later");
            return write_message(&mut stream, &Reply::Refused(text)).map_err(io::Error::other);
        }
        let (settings, unauthenticated) = (Arc::clone(&self.settings), Arc::clone(&self.unauthenticated));
        let ours = stream.try_clone()?;
        let thread = std::thread::Builder::new().name("history".to_owned()).spawn(move || {
            let served = Connection::accept(&stream, settings.key.as_ref()).map_err(MessageError::Io);
            match served.and_then(|mut connection| settings.answer(&mut connection, peer)) {
                Ok(()) => {}
                Err(MessageError::Io(error)) if ChannelError::from_io(&error).is_some() => {
                    // Log only at powers of two, so that repeated attempts do not flood the log.
                    let times = unauthenticated.fetch_add(1, Ordering::Relaxed) + 1;
                    if times.is_power_of_two() {
                        tracing::warn!(%peer, times, "a connection without the right key is refused: {error}");
                    }
                }
                Err(error) => tracing::debug!(%peer, %error, "connection ended"),
            }
            // Shut down explicitly, because the accept loop keeps its clone of the socket until the next
            // connection arrives.
            let _ = stream.shutdown(Shutdown::Both);
        })?;
        open.push(OpenConnection { stream: ours, thread });
        Ok(())
    }
}

/// A connection and its thread.
struct OpenConnection {
    stream: TcpStream,
    thread: JoinHandle<()>,
}

/// Whether `accept` may be called again at once.
fn is_passing(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionReset, Interrupted, TimedOut, WouldBlock};
    matches!(error.kind(), WouldBlock | TimedOut | Interrupted | ConnectionAborted | ConnectionReset)
}

/// Whether the listener itself has failed.
fn is_final(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::BADF | Errno::INVAL | Errno::NOTSOCK | Errno::FAULT))
}

impl HistoryServerSettings {
    /// Answers requests until the connection ends.
    fn answer(&self, connection: &mut Connection, peer: SocketAddr) -> Result<(), MessageError> {
        let mut reader = (Epoch(0), ReportReader::default());
        while let Some(request) = read_message(connection)? {
            // The state is cheap to send, and followers reject their clients if it comes late.
            if !matches!(request, Request::State | Request::Latest) {
                tracing::debug!(%peer, ?request, "asked");
                // On Linux this lowers the priority of this thread only. It is an optimisation, so ignore errors.
                let _ = rustix::process::setpriority_process(None, NICE);
            }
            match request {
                Request::State => match (self.state)() {
                    Some((state, age)) => write_message(connection, &Reply::State(Box::new(state), age))?,
                    None => write_message(connection, &Reply::Refused(OPENING.to_owned()))?,
                },
                Request::Latest => {
                    let reply = (self.state)().zip(self.last_request.get()).map(|((state, _), last)| {
                        let (epoch, seq) = last.get();
                        Reply::LastRequest(Box::new(state), epoch, seq)
                    });
                    write_message(connection, &reply.unwrap_or_else(|| Reply::Refused(OPENING.to_owned())))?;
                }
                Request::List => write_message(connection, &self.list())?,
                Request::Snapshot(seq) => self.hand_over(connection, seq)?,
                Request::Keep { seq, length } => {
                    let reply = self.keep(connection, seq, length)?;
                    if let Reply::Refused(text) = &reply {
                        tracing::warn!(%peer, %seq, "snapshot refused: {text}");
                    }
                    write_message(connection, &reply)?;
                }
                Request::Log { after, upto } => self.log(connection, after, upto)?,
                Request::Events => {
                    let reply = match &self.events {
                        Some(events) => Reply::Events(Outbound(journal::read_watermark(events).unwrap_or(0))),
                        None => Reply::Refused(NO_JOURNAL.to_owned()),
                    };
                    write_message(connection, &reply)?;
                }
                Request::Reports { upto, count } => self.reports(connection, &mut reader, upto, count)?,
                Request::Follow { from } => self.follow(connection, from)?,
                Request::Beginning { seq, upto } => match self.metadata(seq, upto) {
                    Ok(bytes) => {
                        write_message(connection, &Reply::Bytes(bytes.len() as u64))?;
                        connection.write_all(&bytes)?;
                    }
                    Err(rejected) => write_message(connection, &rejected)?,
                },
                Request::Salvage { are_events, first, last } => {
                    self.salvage(connection, are_events, first..=last)?;
                }
                Request::Damaged { is_event, number } => self.damage.report(self.journal(is_event).1, number),
                Request::KeepCheckpoint { role, length } => {
                    let reply = self.keep_checkpoint(connection, peer, role, length)?;
                    write_message(connection, &reply)?;
                }
                Request::Checkpoint(role) => {
                    let (directory, name) = kept_path(self.store.dir(), role);
                    let opened = File::open(directory.join(name)).and_then(|file| {
                        let length = file.metadata()?.len();
                        Ok((file, length))
                    });
                    match opened {
                        Ok((file, length)) => {
                            write_message(connection, &Reply::Bytes(length))?;
                            connection.send_file(file, length)?;
                        }
                        Err(error) => write_message(connection, &Reply::Refused(error.to_string()))?,
                    }
                }
            }
        }
        Ok(())
    }

    fn journal(&self, of_events: bool) -> (Option<&PathBuf>, Stream) {
        if of_events { (self.events.as_ref(), Stream::Events) } else { (Some(&self.log), Stream::Frames) }
    }

    /// Sends intact records, each padded to a multiple of eight bytes.
    fn salvage(
        &self,
        connection: &mut Connection,
        are_events: bool,
        numbers: std::ops::RangeInclusive<u64>,
    ) -> Result<(), MessageError> {
        let (Some(dir), stream) = self.journal(are_events) else {
            return write_message(connection, &Reply::Bytes(0));
        };
        if numbers.end().saturating_sub(*numbers.start()) > MAX_SALVAGED {
            return write_message(
                connection,
                &Reply::Refused(format!("more than {MAX_SALVAGED} records are asked for at once")),
            );
        }
        let records = match journal::repair::salvage(dir, self.cluster, stream, numbers) {
            Ok(records) => records,
            Err(error) => return write_message(connection, &Reply::Refused(error.to_string())),
        };
        let mut bytes = Vec::new();
        for record in records.into_values() {
            bytes.extend_from_slice(&record);
            bytes.resize(bytes.len().next_multiple_of(8), 0);
        }
        write_message(connection, &Reply::Bytes(bytes.len() as u64))?;
        Ok(connection.write_all(&bytes)?)
    }

    /// Stores an uploaded checkpoint, replacing the previous one of that role. The logger does not verify it;
    /// the nodes that fetch it do.
    fn keep_checkpoint(
        &self,
        connection: &mut Connection,
        peer: SocketAddr,
        role: Role,
        length: u64,
    ) -> Result<Reply, MessageError> {
        let (directory, name) = kept_path(self.store.dir(), role);
        let aside = directory.join(format!("{name}.{}.partial", peer.port()));
        let mut from = Read::take(&mut *connection, length);
        let stored = std::fs::create_dir_all(&directory).and_then(|()| {
            atomic_file::replace_with(&directory.join(&name), &aside, |file| {
                io::copy(&mut from, file)?;
                if from.limit() > 0 {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
                Ok(())
            })
        });
        let Err(error) = stored else { return Ok(Reply::Kept) };
        // Drain the upload, because the client reads the response only after sending everything.
        io::copy(&mut from, &mut io::sink())?;
        Ok(Reply::Refused(error.to_string()))
    }

    fn list(&self) -> Reply {
        let listed = |seq| {
            let head = self.store.head(seq).ok()?;
            Some(SnapshotEntry { seq, position: head.info.position, length: head.file_len() })
        };
        match self.store.list() {
            Ok(all) => Reply::Snapshots(all.into_iter().filter_map(listed).collect()),
            Err(error) => Reply::Refused(error.to_string()),
        }
    }

    fn hand_over(&self, connection: &mut Connection, seq: Seq) -> Result<(), MessageError> {
        let opened = self.store.head(seq).map_err(|error| error.to_string()).and_then(|head| {
            let file = File::open(self.store.path(seq)).map_err(|error| error.to_string())?;
            Ok((file, head.file_len()))
        });
        let (file, length) = match opened {
            Ok(opened) => opened,
            Err(text) => return write_message(connection, &Reply::Refused(text)),
        };
        write_message(connection, &Reply::Bytes(length))?;
        connection.send_file(file, length)?;
        Ok(())
    }

    /// Serves a `Reports` request, provided that the event journal has reached `upto`. `reader` remembers
    /// where this connection's earlier ranges ended, together with the epoch in which it read them.
    fn reports(
        &self,
        connection: &mut Connection,
        (read_in, reader): &mut (Epoch, ReportReader),
        upto: Outbound,
        count: u32,
    ) -> Result<(), MessageError> {
        let count = count as usize;
        if count > MAX_SESSIONS {
            let text = format!("{count} sessions are more than {MAX_SESSIONS} at once");
            write_message(connection, &Reply::Refused(text))?;
            // Close the connection, or the unread ranges would be parsed as the next request.
            return Err(io::Error::from(io::ErrorKind::InvalidInput).into());
        }
        let mut ranges = vec![0; count * size_of::<PackedReportRange>()];
        connection.read_exact(&mut ranges)?;
        let ranges =
            <[PackedReportRange]>::ref_from_bytes(&ranges).expect("a whole number of them, of no alignment");
        let wanted: Vec<ReportRange> = ranges.iter().map(|range| (*range).into()).collect();
        let Some(events) = &self.events else {
            return write_message(connection, &Reply::Refused(NO_JOURNAL.to_owned()));
        };
        let Some(epoch) = self.events_epoch.epoch() else {
            return write_message(connection, &Reply::Refused(UNVERIFIED.to_owned()));
        };
        // The logger may truncate its event journal when a new epoch starts.
        if std::mem::replace(read_in, epoch) != epoch {
            *reader = ReportReader::default();
        }
        let landmarks = self.events_landmarks.get().cloned().unwrap_or_default();
        let found = landmarks.last_event(events).and_then(|last| {
            if last < upto {
                Ok(Err(last))
            } else {
                reader.reports(events, &landmarks, last, &wanted).map(Ok)
            }
        });
        match found {
            Ok(Ok(bytes)) => {
                write_message(connection, &Reply::Bytes(bytes.len() as u64))?;
                connection.write_all(&bytes)?;
                Ok(())
            }
            Ok(Err(last)) => write_message(connection, &Reply::Events(last)),
            Err(error) => {
                tracing::error!(%error, "the journal of events cannot be read for others");
                self.damage.report_error(Stream::Events, &error, upto.0);
                write_message(connection, &Reply::Refused(error.to_string()))
            }
        }
    }

    /// Sends events as they are written, until the connection ends.
    fn follow(&self, connection: &mut Connection, from: Outbound) -> Result<(), MessageError> {
        let Some(events) = &self.events else {
            // This logger keeps no event journal. Reply as if the journal began after every possible event.
            // The client then tries the next logger, and can still detect that no logger has the event.
            return write_message(connection, &Reply::Begins(Outbound(u64::MAX)));
        };
        let Some(epoch) = self.events_epoch.epoch() else {
            return write_message(connection, &Reply::Refused(UNVERIFIED.to_owned()));
        };
        let mut tail = match Tail::open(events, Stream::Events, from.0) {
            Ok(tail) => tail,
            Err(TailError::Gone { first }) => {
                return write_message(connection, &Reply::Begins(Outbound(first)));
            }
            Err(TailError::Awaited { last }) => {
                return write_message(connection, &Reply::Events(Outbound(last)));
            }
            Err(TailError::Journal(error)) => {
                tracing::error!(%error, "the journal of events cannot be read for others");
                self.damage.report_error(Stream::Events, &error, from.0);
                return write_message(connection, &Reply::Refused(error.to_string()));
            }
        };
        write_message(connection, &Reply::Following)?;
        let (mut idle_polls, mut reported_polls) = (0, 0);
        loop {
            let piece = tail
                .next_piece()
                .inspect_err(|error| self.damage.report_error(Stream::Events, error, from.0))
                .map_err(io::Error::other)?;
            // The logger may truncate its event journal when a new epoch starts. Check the epoch after
            // reading the chunk: if it is unchanged, the chunk came from the journal as verified in that
            // epoch.
            if self.events_epoch.epoch() != Some(epoch) {
                // The journal may have been truncated. Disconnect, so that the client reconnects and finds
                // out whether it received any of the removed events.
                return Err(io::Error::from(io::ErrorKind::ConnectionAborted).into());
            }
            if piece.is_empty() {
                idle_polls += 1;
                if idle_polls > reported_polls + FAST_POLLS {
                    // Send an empty chunk as a heartbeat. The write also detects a disconnected client.
                    connection.write_all(&0_u32.to_le_bytes())?;
                    reported_polls = idle_polls;
                }
                std::thread::park_timeout(if idle_polls > FAST_POLLS {
                    IDLE_POLL_INTERVAL
                } else {
                    POLL_INTERVAL
                });
                continue;
            }
            (idle_polls, reported_polls) = (0, 0);
            let length = u32::try_from(piece.len()).expect("a piece has 1 MiB at the most");
            connection.write_all(&length.to_le_bytes())?;
            connection.write_all(piece)?;
        }
    }

    /// Returns the metadata of snapshot `seq`. Fails unless this logger's log contains both the snapshot's
    /// position and `upto`, which proves that the snapshot belongs to the history that the client wants.
    fn metadata(&self, seq: Seq, upto: Position) -> Result<Vec<u8>, Reply> {
        let text = |error: SnapshotError| Reply::Refused(error.to_string());
        let at = self.store.head(seq).map_err(text)?.info.position;
        if at.seq > upto.seq {
            return Err(Reply::Refused(format!("it was taken at {at}, after {upto}")));
        }
        for position in [upto, at] {
            journal::holds(&self.log, position).map_err(rejection)?;
        }
        self.store.metadata_bytes(seq).map_err(text)
    }

    /// Stores an uploaded snapshot. A rejected upload is still drained, so that the client gets to read the
    /// response.
    fn keep(&self, connection: &mut Connection, seq: Seq, length: u64) -> Result<Reply, MessageError> {
        let mut from = Read::take(&mut *connection, length);
        let stored = self.receive(&mut from, seq, length);
        io::copy(&mut from, &mut io::sink())?;
        if from.limit() > 0 {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        Ok(match stored {
            Ok(head) => {
                match self.store.retire(self.keep) {
                    Ok(gone) => tracing::debug!(?gone, "older snapshots retired"),
                    Err(error) => tracing::warn!(%error, "older snapshots cannot be retired"),
                }
                (self.on_stored)(&head);
                Reply::Kept
            }
            Err(text) => Reply::Refused(text),
        })
    }

    fn receive(&self, from: &mut impl Read, seq: Seq, length: u64) -> Result<SnapshotHead, String> {
        let text = |error: io::Error| error.to_string();
        let mut head = [0; HEAD_LEN];
        from.read_exact(&mut head).map_err(text)?;
        let about = SnapshotHead::parse(&head).map_err(|fault| fault.to_string())?.info;
        if about.cluster != self.cluster {
            return Err(format!(
                "it is of cluster {:016x}, and this is {:016x}",
                about.cluster, self.cluster
            ));
        }
        let mut upload = self.store.receive(seq, length).map_err(|error| error.to_string())?;
        upload.write_all(&head).map_err(text)?;
        let mut block = vec![0; BLOCK_LEN];
        while upload.missing() > 0 {
            let read = from.read(&mut block).map_err(text)?;
            if read == 0 {
                break;
            }
            upload.write_all(&block[..read]).map_err(text)?;
        }
        upload.publish_throttled().map_err(|error| error.to_string())
    }

    fn log(&self, connection: &mut Connection, after: Position, upto: Position) -> Result<(), MessageError> {
        let mut history = match History::open(&self.log, after, upto) {
            Ok(history) => history,
            Err(error) => {
                if let HistoryError::Journal(error) = &error {
                    self.damage.report_error(Stream::Frames, error, after.seq.0 + 1);
                }
                return write_message(connection, &rejection(error));
            }
        };
        write_message(connection, &Reply::Frames(history.left()))?;
        loop {
            match history.next_piece() {
                Ok(Some(piece)) => connection.write_all(piece)?,
                Ok(None) => return Ok(()),
                Err(error) => {
                    // The frame count has already been sent, so the only way to signal failure is to
                    // disconnect.
                    tracing::error!(%error, "the log cannot be read for others");
                    self.damage.report_error(Stream::Frames, &error, upto.seq.0 + 1 - history.left());
                    return Err(io::Error::other(error).into());
                }
            }
        }
    }
}

/// Converts a failure to read the log into a reply.
fn rejection(error: HistoryError) -> Reply {
    match error {
        HistoryError::NotHeld { position, why } => Reply::NotHeld(position, why),
        HistoryError::Order { .. } => Reply::Refused(error.to_string()),
        HistoryError::Journal(_) => {
            tracing::error!(%error, "the log cannot be read for others");
            Reply::Refused(error.to_string())
        }
    }
}

const _: () = assert!(IDLE_TIMEOUT.as_millis() > ACCEPT_TIMEOUT.as_millis());

/// The epoch in which the logger verified its event journal, shared with the history server.
///
/// After a power cut, the journal may contain events whose originating commands were lost. The logger removes
/// those at the start of an epoch, and the server sends no events until that check is done.
#[derive(Clone, Debug, Default)]
pub struct JournalEpoch(Arc<AtomicU32>);

impl JournalEpoch {
    /// Records the epoch in which the event journal was verified. Pass `None` while it is unverified, which
    /// stops the server from sending events.
    pub fn set(&self, epoch: Option<Epoch>) {
        self.0.store(epoch.unwrap_or_default().0, Ordering::Release);
    }

    /// The epoch in which the event journal was verified, or `None` while it is unverified.
    #[must_use]
    pub fn epoch(&self) -> Option<Epoch> {
        let epoch = Epoch(self.0.load(Ordering::Acquire));
        (epoch != Epoch(0)).then_some(epoch)
    }
}
