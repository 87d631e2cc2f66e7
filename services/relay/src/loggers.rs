//! Reads committed frames and events from the local loggers, in threads that may block.

use crate::protocol::{CopyPosition, MAX_BATCH_LEN, Stream};
use archive::{ClientError, HistoryClient};
use follower::{EventPosition, FollowError, Follower, Received, View};
use seal::Peer;
use std::convert::Infallible;
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::mpsc::Sender;
use wire::{Epoch, Event, Frame, MAX_MESSAGE_LEN, Nanos, Outbound, Position};

/// How long a connection to a logger may take.
const CONNECT: Duration = Duration::from_millis(300);
/// The interval between heartbeats (empty batches), and the delay before trying the next logger.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The copy counts as foreign after all loggers have lacked its last frame this many times in a row. A single
/// round is no proof, because loggers may be catching up.
const MAX_REJECTED_ROUNDS: u32 = 10;

/// Whether a commit position supersedes another. After an accepted loss, the later one has the lower number.
pub(crate) fn is_later(one: Position, other: Position) -> bool {
    (one.epoch, one.seq) > (other.epoch, other.seq)
}

/// Reports in `lockstep status` why the other site's copy of a stream cannot be continued, or that it can again.
pub(crate) fn set_problem(stream: Stream, problem: Option<String>) {
    node::health::current().set_problem(stream.directory(), problem);
}

/// Why the frames of one logger are not forwarded any more.
#[derive(Debug, thiserror::Error)]
enum LogError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("it ends with frame {held}, which was given up: the log here has continued in epoch {epoch}")]
    GivenUp { held: Position, epoch: Epoch },
}

/// Consecutive whole messages of one stream. An empty batch is a heartbeat.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) bytes: Vec<u8>,
    /// The number of the last message in the batch. `stamp` is that message's timestamp.
    pub(crate) last: u64,
    pub(crate) stamp: Nanos,
    /// The number of the last message known to be committed at the primary site. It can be ahead of this
    /// batch.
    pub(crate) known: u64,
}

/// The commit position, as announced by the sequencer.
#[derive(Debug)]
pub(crate) struct CommitPosition {
    place: Mutex<Position>,
    news: Condvar,
}

impl Default for CommitPosition {
    fn default() -> Self {
        Self { place: Mutex::new(Position::GENESIS), news: Condvar::new() }
    }
}

impl CommitPosition {
    pub(crate) fn update(&self, place: Position) {
        let mut known = self.place.lock().unwrap_or_else(PoisonError::into_inner);
        if is_later(place, *known) {
            *known = place;
            self.news.notify_all();
        }
    }

    /// Waits briefly for a commit position beyond `last`.
    fn wait_beyond(&self, last: Position) -> Position {
        let known = self.place.lock().unwrap_or_else(PoisonError::into_inner);
        let waited = self.news.wait_timeout_while(known, RETRY_INTERVAL, |known| known.seq <= last.seq);
        *waited.unwrap_or_else(PoisonError::into_inner).0
    }
}

/// The primary site's loggers (replicas of the log), from which the relay reads what it sends.
#[derive(Debug)]
pub(crate) struct LocalLoggers {
    pub(crate) loggers: Vec<Peer>,
    pub(crate) committed: CommitPosition,
}

impl LocalLoggers {
    /// Sends every message after `held`, the end of the secondary's copy, to `out` until that channel closes.
    /// Ends the stream's problem once the copy turns out to continue this site's history.
    ///
    /// # Errors
    /// The copy has diverged from this site's history, or no logger still has the next message.
    pub(crate) fn read(&self, stream: Stream, held: CopyPosition, out: &Sender<Batch>) -> anyhow::Result<()> {
        match stream {
            Stream::Frames => self.read_frames(held.position, out),
            Stream::Events => self.read_events(held, out),
        }
    }

    fn read_frames(&self, mut last: Position, out: &Sender<Batch>) -> anyhow::Result<()> {
        let mut rejected_rounds = 0;
        while !out.is_closed() {
            let mut is_rejected_by_all = true;
            for logger in archive::without_outdated(&self.loggers) {
                let before = last;
                let error = match self.read_log(logger, &mut last, out) {
                    Ok(()) => return Ok(()),
                    Err(LogError::Client(error)) => error,
                    Err(error) => return Err(error.into()),
                };
                is_rejected_by_all &=
                    matches!(error, ClientError::NotHeld { position, .. } if position == before);
                tracing::info!(%logger, %error, behind = %last, "asking another logger for the log");
                std::thread::park_timeout(RETRY_INTERVAL);
            }
            rejected_rounds = if is_rejected_by_all { rejected_rounds + 1 } else { 0 };
            anyhow::ensure!(
                rejected_rounds < MAX_REJECTED_ROUNDS,
                "no logger has its last frame, {last}, which was either given up or removed by retention"
            );
        }
        Ok(())
    }

    /// Forwards committed frames from one logger until it fails. Returns `Ok` when `out` is closed.
    fn read_log(&self, logger: Peer, last: &mut Position, out: &Sender<Batch>) -> Result<(), LogError> {
        let (mut client, mut is_continued) = (HistoryClient::connect(logger, CONNECT)?, false);
        loop {
            let upto = self.committed.wait_beyond(*last);
            if upto.seq <= last.seq {
                // A log never returns to an earlier epoch, so it cannot reach the copy's last frame any more.
                if upto.epoch > last.epoch || upto.seq == last.seq && upto != *last {
                    return Err(LogError::GivenUp { held: *last, epoch: upto.epoch });
                }
                if upto == *last && !std::mem::replace(&mut is_continued, true) {
                    set_problem(Stream::Frames, None);
                }
                let alive = Batch { known: last.seq.0, ..Batch::default() };
                if out.blocking_send(alive).is_err() {
                    return Ok(());
                }
                continue;
            }
            let mut frames = client.fetch_log(*last, upto)?;
            if !std::mem::replace(&mut is_continued, true) {
                set_problem(Stream::Frames, None);
            }
            let mut batch = Batch { known: upto.seq.0, ..Batch::default() };
            while let Some(bytes) = frames.next_frame()? {
                let frame = Frame::read(bytes).expect("checked when it was received");
                let place = frame.position();
                batch.bytes.extend_from_slice(bytes);
                (batch.last, batch.stamp) = (place.seq.0, frame.header().timestamp);
                if place.seq >= upto.seq || batch.bytes.len() > MAX_BATCH_LEN - MAX_MESSAGE_LEN {
                    let next = Batch { known: upto.seq.0, ..Batch::default() };
                    if out.blocking_send(std::mem::replace(&mut batch, next)).is_err() {
                        return Ok(());
                    }
                    *last = place;
                }
            }
        }
    }

    fn read_events(&self, held: CopyPosition, out: &Sender<Batch>) -> anyhow::Result<()> {
        let place = EventPosition { outbound: Outbound(held.number), cause: held.position };
        // The relay needs no majority: after a disaster, the other site should get whatever one logger has left.
        let mut follower = Follower::new(self.loggers.clone(), place);
        let (mut batches, mut is_continued) = (EventBatches::default(), false);
        loop {
            let received = follower.receive(&mut batches).map_err(|error| match error {
                FollowError::Lost { known, .. } => {
                    anyhow::anyhow!("it ends with {known}, which was given up")
                }
                FollowError::Gone { next, .. } => {
                    anyhow::anyhow!("no logger has its next event, {next}, any more")
                }
                FollowError::View { source, .. } => match source {},
            })?;
            anyhow::ensure!(
                !follower.is_ahead(),
                "it ends with {}, and the loggers have fewer",
                follower.position()
            );
            if follower.is_verified() && !std::mem::replace(&mut is_continued, true) {
                set_problem(Stream::Events, None);
            }
            let known = follower.position().outbound.0;
            if let Received::Events(_) = received {
                for mut batch in batches.full.drain(..).chain([std::mem::take(&mut batches.filling)]) {
                    batch.known = known;
                    if out.blocking_send(batch).is_err() {
                        return Ok(());
                    }
                }
            } else if out.blocking_send(Batch { known, ..Batch::default() }).is_err() {
                return Ok(());
            }
        }
    }
}

/// Collects events into batches.
#[derive(Debug, Default)]
struct EventBatches {
    full: Vec<Batch>,
    filling: Batch,
}

impl View for EventBatches {
    type Error = Infallible;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Infallible> {
        if self.filling.bytes.len() > MAX_BATCH_LEN - MAX_MESSAGE_LEN {
            self.full.push(std::mem::take(&mut self.filling));
        }
        self.filling.bytes.extend_from_slice(event.bytes());
        (self.filling.last, self.filling.stamp) = ({ event.header().outbound }.0, event.header().timestamp);
        Ok(())
    }

    fn reads_compact_events(&self) -> bool {
        true
    }
}
