//! Fetches snapshots and committed frames that a node cannot get from the live stream.
//!
//! [`HistorySource`] is the non-blocking interface. [`HistoryFetcher`] implements it with a background thread
//! that reads from the loggers over TCP.

use crate::history_client::{ClientError, HistoryClient};
use crate::snapshot_reader::SnapshotMetadata;
use seal::Peer;
use std::cmp::Reverse;
use std::fmt::{self, Debug};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, SyncSender, TryRecvError, TrySendError, channel, sync_channel};
use std::time::Duration;
use wire::{Position, Seq, prelude};

/// Where the requested history begins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchStart {
    /// Start from the newest usable snapshot whose position is in the log, or from the first frame if there
    /// is none.
    NewestSnapshot,
    /// Start after the first of these positions that a logger has.
    FirstHeld(Vec<Position>),
    /// Start after this position. If no logger still has it, start from the newest usable snapshot.
    BehindOrSnapshot(Position),
}

/// A request for history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryRequest {
    /// Where to start fetching.
    pub start: FetchStart,
    /// The last position to fetch. Only logs that contain it are read, so all fetched data belongs to the
    /// history that leads to it.
    pub upto: Position,
}

/// The next part of the requested history.
#[derive(Debug)]
pub enum Fetched<'a, B = SnapshotMetadata> {
    /// The request is in progress.
    Pending,
    /// A snapshot to begin with.
    Snapshot(Box<B>),
    /// The next frame. Every poll returns it until `advance` is called.
    Frame(&'a [u8]),
    /// The fetch has ended. Any frames still missing must be requested on the live stream.
    End,
    /// No logger has the requested start position, although at least one has the end position.
    NotHeld,
}

/// A source of committed history. Its methods do not block.
pub trait HistorySource<B = SnapshotMetadata>: Debug + Send {
    /// Requests history. An earlier request is cancelled.
    fn request(&mut self, wanted: HistoryRequest);

    /// The next part of the requested history.
    fn poll(&mut self) -> Fetched<'_, B>;

    /// Consumes the frame that `poll` last returned.
    fn advance(&mut self);

    /// Returns the error message if a fetched snapshot was written under a different configuration. That is
    /// fatal: the node must stop.
    fn refusal(&self) -> Option<&str> {
        None
    }
}

/// An empty source, for nodes that get frames only from the live stream.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoHistorySource;

impl<B> HistorySource<B> for NoHistorySource {
    fn request(&mut self, _wanted: HistoryRequest) {}

    fn poll(&mut self) -> Fetched<'_, B> {
        Fetched::End
    }

    fn advance(&mut self) {}
}

/// The maximum size of a chunk of frames in bytes.
const CHUNK_LEN: usize = 1 << 18;
/// The maximum number of fetched chunks queued for the node.
const MAX_WAITING_CHUNKS: usize = 16;
/// The timeout for connecting to a logger.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// How long the fetch thread sleeps when the channel to the node is full.
const RETRY_INTERVAL: Duration = Duration::from_micros(500);

/// Loads snapshots in the fetching thread.
pub trait SnapshotLoader: Send + 'static {
    /// The content of a loaded snapshot.
    type Snapshot: Send;

    /// Loads the newest usable snapshot of the history that leads to `upto`, and returns it with its
    /// position.
    fn load_newest(&mut self, loggers: &[Peer], upto: Position) -> Option<(Position, Self::Snapshot)>;
}

/// Loads the metadata of snapshots from the loggers.
#[derive(Clone, Copy, Debug)]
pub struct MetadataLoader {
    /// The cluster, by [`wire::cluster_id`].
    pub cluster: u64,
    /// Checks whether the node can start from a snapshot. The error is a human-readable reason.
    pub check: fn(&SnapshotMetadata) -> Result<(), String>,
}

impl MetadataLoader {
    /// Starts the fetch thread for `loggers` and returns a catch-up state machine that uses it.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn catch_up(self, loggers: Vec<Peer>) -> std::io::Result<crate::CatchUp<SnapshotMetadata>> {
        let fetcher = HistoryFetcher::start(self, loggers).map_err(|error| {
            std::io::Error::new(
                error.kind(),
                format!("cannot start the thread that fetches history: {error}"),
            )
        })?;
        Ok(crate::CatchUp::new(Box::new(fetcher)))
    }
}

impl SnapshotLoader for MetadataLoader {
    type Snapshot = SnapshotMetadata;

    fn load_newest(&mut self, loggers: &[Peer], upto: Position) -> Option<(Position, SnapshotMetadata)> {
        for (seq, logger) in available_snapshots(loggers, upto.seq) {
            let fetched = HistoryClient::connect(logger, CONNECT_TIMEOUT)
                .and_then(|mut client| client.fetch_metadata(seq, upto));
            match fetched.map_err(|error| error.to_string()).and_then(|metadata| self.check_all(metadata)) {
                Ok(metadata) => {
                    let at = metadata.info().position;
                    tracing::info!(snapshot = %at, %logger, "begun with a snapshot");
                    return Some((at, metadata));
                }
                Err(reason) => {
                    tracing::warn!(snapshot = %seq, %logger, "not begun with this snapshot: {reason}");
                }
            }
        }
        None
    }
}

impl MetadataLoader {
    fn check_all(&self, metadata: SnapshotMetadata) -> Result<SnapshotMetadata, String> {
        let (found, expected) = (metadata.info().cluster, self.cluster);
        if found != expected {
            return Err(format!("it is of cluster {found:016x}, and this is {expected:016x}"));
        }
        (self.check)(&metadata).map(|()| metadata)
    }
}

/// Returns the loggers that accept a connection, in their original order. They are tried in parallel, so that
/// the call waits for at most one connect timeout, however many are unreachable.
fn reachable_loggers(loggers: &[Peer]) -> Vec<Peer> {
    let is_reachable = |logger: &Peer| match HistoryClient::connect(*logger, CONNECT_TIMEOUT) {
        Ok(_) => true,
        Err(error) => {
            tracing::debug!(%logger, %error, "this logger is not reachable");
            false
        }
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> =
            loggers.iter().map(|logger| (logger, scope.spawn(move || is_reachable(logger)))).collect();
        let result = |thread: std::thread::ScopedJoinHandle<'_, bool>| thread.join().unwrap_or(false);
        threads.into_iter().filter_map(|(logger, thread)| result(thread).then_some(*logger)).collect()
    })
}

/// Lists all loggers' snapshots taken at or before `upto`, newest first.
fn available_snapshots(loggers: &[Peer], upto: Seq) -> Vec<(Seq, Peer)> {
    let mut snapshots = Vec::new();
    for logger in loggers {
        match HistoryClient::connect(*logger, CONNECT_TIMEOUT).and_then(|mut client| client.list_snapshots())
        {
            Ok(listed) => snapshots.extend(listed.iter().map(|one| (one.seq, *logger))),
            Err(error) => tracing::debug!(%logger, %error, "this logger lists no snapshots"),
        }
    }
    snapshots.retain(|(seq, _)| *seq <= upto);
    // The sort is stable, so copies of the same snapshot stay in logger order.
    snapshots.sort_by_key(|(seq, _)| Reverse(*seq));
    snapshots
}

/// A message from the fetch thread to the node.
#[derive(Debug)]
enum Piece<B> {
    Snapshot(Box<B>),
    /// Whole frames, back to back.
    Frames(Vec<u8>),
    End,
    NotHeld,
}

/// The request was cancelled or replaced.
#[derive(Debug)]
struct Cancelled;

/// The node's non-blocking handle to the thread that fetches history from the loggers.
pub struct HistoryFetcher<B> {
    sender: Sender<(u64, HistoryRequest)>,
    pieces: Receiver<(u64, Piece<B>)>,
    request: u64,
    latest: Arc<AtomicU64>,
    frames: Vec<u8>,
    /// The number of consumed bytes of `frames`.
    consumed: usize,
    outcome: Option<Outcome>,
}

/// How a request has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Ended,
    NotHeld,
}

impl<B> Debug for HistoryFetcher<B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HistoryFetcher")
            .field("request", &self.request)
            .field("outcome", &self.outcome)
            .finish_non_exhaustive()
    }
}

/// The state of the background thread that serves a `HistoryFetcher`.
struct FetchThread<F: SnapshotLoader> {
    loader: F,
    loggers: Vec<Peer>,
    /// The loggers that were reachable at the beginning of the request.
    reachable: Vec<Peer>,
    pieces: SyncSender<(u64, Piece<F::Snapshot>)>,
    latest: Arc<AtomicU64>,
    /// The id of the request being served. The request is cancelled once `latest` differs.
    request: u64,
}

impl<B: Send + 'static> HistoryFetcher<B> {
    /// Starts the thread. It ends when this is dropped.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start<F: SnapshotLoader<Snapshot = B>>(loader: F, loggers: Vec<Peer>) -> std::io::Result<Self> {
        Self::start_within(None, loader, loggers)
    }

    /// Like [`Self::start`], but the thread logs within `span`.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start_within<F: SnapshotLoader<Snapshot = B>>(
        span: Option<tracing::Span>,
        loader: F,
        loggers: Vec<Peer>,
    ) -> std::io::Result<Self> {
        let (sender, requests) = channel::<(u64, HistoryRequest)>();
        let (found, pieces) = sync_channel(MAX_WAITING_CHUNKS);
        let latest = Arc::new(AtomicU64::new(0));
        let mut fetcher = FetchThread {
            loader,
            loggers,
            reachable: Vec::new(),
            pieces: found,
            latest: Arc::clone(&latest),
            request: 0,
        };
        std::thread::Builder::new().name("fetch".to_owned()).spawn(move || {
            let _within = span.as_ref().map(tracing::Span::enter);
            while let Ok(mut newest) = requests.recv() {
                while let Ok(newer) = requests.try_recv() {
                    newest = newer;
                }
                fetcher.request = newest.0;
                // An error only means that the request was cancelled.
                let _ = fetcher.fetch(newest.1);
            }
        })?;
        let outcome = Some(Outcome::Ended);
        Ok(Self { sender, pieces, request: 0, latest, frames: Vec::new(), consumed: 0, outcome })
    }

    /// See [`HistorySource::request`].
    pub fn request(&mut self, request: HistoryRequest) {
        self.request += 1;
        self.latest.store(self.request, Ordering::Release);
        self.frames.clear();
        self.consumed = 0;
        // If the fetch thread has exited, end the request immediately with no data.
        let gone = self.sender.send((self.request, request)).is_err();
        self.outcome = gone.then_some(Outcome::Ended);
    }

    /// See [`HistorySource::poll`].
    pub fn poll(&mut self) -> Fetched<'_, B> {
        if self.consumed < self.frames.len() {
            let bytes = &self.frames[self.consumed..];
            return Fetched::Frame(&bytes[..first_length(bytes)]);
        }
        while self.outcome.is_none() {
            match self.pieces.try_recv() {
                Ok((request, _)) if request != self.request => {}
                Ok((_, Piece::Snapshot(snapshot))) => return Fetched::Snapshot(snapshot),
                Ok((_, Piece::Frames(frames))) => {
                    (self.frames, self.consumed) = (frames, 0);
                    return self.poll();
                }
                Ok((_, Piece::NotHeld)) => self.outcome = Some(Outcome::NotHeld),
                Ok((_, Piece::End)) | Err(TryRecvError::Disconnected) => self.outcome = Some(Outcome::Ended),
                Err(TryRecvError::Empty) => return Fetched::Pending,
            }
        }
        if self.outcome == Some(Outcome::NotHeld) { Fetched::NotHeld } else { Fetched::End }
    }

    /// See [`HistorySource::advance`].
    pub fn advance(&mut self) {
        self.consumed += first_length(&self.frames[self.consumed..]);
    }
}

impl HistorySource for HistoryFetcher<SnapshotMetadata> {
    fn request(&mut self, request: HistoryRequest) {
        Self::request(self, request);
    }

    fn poll(&mut self) -> Fetched<'_> {
        Self::poll(self)
    }

    fn advance(&mut self) {
        Self::advance(self);
    }
}

/// The length of the first frame in `frames`, which have already been validated.
fn first_length(frames: &[u8]) -> usize {
    prelude::peek(frames).map_or(frames.len(), |prelude| usize::from(prelude.length))
}

impl<F: SnapshotLoader> FetchThread<F> {
    fn fetch(&mut self, request: HistoryRequest) -> Result<(), Cancelled> {
        let upto = request.upto;
        self.reachable = reachable_loggers(&self.loggers);
        let end = match request.start {
            FetchStart::FirstHeld(positions) => self.send_frames(positions, upto)?,
            FetchStart::NewestSnapshot => match self.send_snapshot(Position::GENESIS, upto)? {
                Some(at) => self.send_frames(vec![at], upto)?,
                None => {
                    tracing::info!(
                        "there is no snapshot to begin with: the log is taken from its first frame on"
                    );
                    self.send_frames(vec![Position::GENESIS], upto)?
                }
            },
            FetchStart::BehindOrSnapshot(position) => match self.send_frames(vec![position], upto)? {
                Piece::NotHeld => match self.send_snapshot(position, upto)? {
                    Some(at) => self.send_frames(vec![at], upto)?,
                    None => Piece::NotHeld,
                },
                end => end,
            },
        };
        self.send(end)
    }

    /// Sends the newest snapshot to the node if it is later than `behind`, and returns its position.
    fn send_snapshot(&mut self, behind: Position, upto: Position) -> Result<Option<Position>, Cancelled> {
        let loaded = self.loader.load_newest(&self.reachable, upto);
        let Some((at, snapshot)) = loaded.filter(|(at, _)| at.seq > behind.seq) else { return Ok(None) };
        self.send(Piece::Snapshot(Box::new(snapshot)))?;
        Ok(Some(at))
    }

    /// Sends the frames up to `upto` to the node, continuing with the next logger when one fails. Returns
    /// [`Piece::NotHeld`] only if no frame was sent.
    fn send_frames(&self, mut after: Vec<Position>, upto: Position) -> Result<Piece<F::Snapshot>, Cancelled> {
        let (mut is_not_held, mut has_sent) = (false, false);
        for logger in &self.reachable {
            let from = after.clone();
            match self.send_frames_of(*logger, &mut after, upto) {
                Ok(()) => return Ok(Piece::End),
                Err(FetchError::Cancelled) => return Err(Cancelled),
                Err(FetchError::Client(error)) => {
                    tracing::warn!(%logger, %error, last = ?after.first(), "this logger's log cannot be read");
                }
                Err(FetchError::NotHeld) => {
                    tracing::warn!(%logger, after = ?after.first(), %upto, "this logger's log, archive included, does not hold the frames after this position");
                    is_not_held = true;
                }
            }
            has_sent |= after != from;
        }
        // Once frames have been sent, a snapshot must not follow in the same request. Report `End` instead of
        // `NotHeld`, and let the node issue a new request.
        Ok(if is_not_held && !has_sent { Piece::NotHeld } else { Piece::End })
    }

    /// Sends one logger's frames to the node, resuming from the first position in `after` that the logger
    /// has. Replaces `after` with the position of the last frame sent.
    fn send_frames_of(
        &self,
        logger: Peer,
        after: &mut Vec<Position>,
        upto: Position,
    ) -> Result<(), FetchError> {
        let mut client = HistoryClient::connect(logger, CONNECT_TIMEOUT)?;
        for position in after.clone() {
            let mut frames = match client.fetch_log(position, upto) {
                Ok(frames) => frames,
                Err(ClientError::NotHeld { position: rejected, .. })
                    if rejected == position && position != upto =>
                {
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            let mut chunk = Vec::with_capacity(CHUNK_LEN);
            let ended = loop {
                match frames.next_frame() {
                    Ok(Some(frame)) => chunk.extend_from_slice(frame),
                    Ok(None) => break Ok(()),
                    Err(error) => break Err(error),
                }
                if chunk.len() + wire::MAX_MESSAGE_LEN > CHUNK_LEN {
                    self.send(Piece::Frames(std::mem::replace(&mut chunk, Vec::with_capacity(CHUNK_LEN))))?;
                }
            };
            *after = vec![frames.last()];
            if !chunk.is_empty() {
                self.send(Piece::Frames(chunk))?;
            }
            return Ok(ended?);
        }
        Err(FetchError::NotHeld)
    }

    /// Sends `piece` to the node, blocking while the channel is full unless the request is cancelled.
    fn send(&self, piece: Piece<F::Snapshot>) -> Result<(), Cancelled> {
        let mut piece = (self.request, piece);
        loop {
            if self.latest.load(Ordering::Acquire) != self.request {
                return Err(Cancelled);
            }
            match self.pieces.try_send(piece) {
                Ok(()) => return Ok(()),
                Err(TrySendError::Disconnected(_)) => return Err(Cancelled),
                Err(TrySendError::Full(back)) => piece = back,
            }
            std::thread::park_timeout(RETRY_INTERVAL);
        }
    }
}

/// Why a logger sent no more frames.
#[derive(Debug)]
enum FetchError {
    Client(ClientError),
    /// The log contains the end position but none of the candidate start positions.
    NotHeld,
    Cancelled,
}

impl From<ClientError> for FetchError {
    fn from(error: ClientError) -> Self {
        Self::Client(error)
    }
}

impl From<Cancelled> for FetchError {
    fn from(_: Cancelled) -> Self {
        Self::Cancelled
    }
}
