//! Rebuilds the exchange's state at a past point in time from the loggers' snapshots and log.

use app::{Divergence, EventSink, Replica};
use archive::{ClientError, HistoryClient, NoCurrentLogger, SnapshotStore, current_loggers};
use engine_state::snapshots::{self, Unusable};
use engine_state::{Moment, catch_panic};
use exchange::{Exchange, Limits, LimitsError};
use seal::Peer;
use std::time::Duration;
use wire::{Event, Frame, Nanos, Outbound, Position, Seq, prelude};

/// The timeout for connecting to a logger.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

/// Why a past state cannot be rebuilt.
#[derive(Debug, thiserror::Error)]
pub enum PointInTimeError {
    /// No logger has sent the needed history.
    #[error("no logger sends the needed history; the last error was: {0}")]
    Loggers(#[from] ClientError),
    /// No logger is known to have the cluster's present history.
    #[error(transparent)]
    Outdated(#[from] NoCurrentLogger),
    /// No logger is known.
    #[error("no logger is known")]
    Nobody,
    /// The log cannot be executed.
    #[error(transparent)]
    Divergence(#[from] Divergence),
    /// A configured capacity limit is too high.
    #[error(transparent)]
    Limits(#[from] LimitsError),
}

/// Rebuilds past states of the exchange. The last result is cached, so that a query for a later time can
/// resume from it.
#[derive(Debug)]
pub struct PointInTimeReplay {
    loggers: Vec<Peer>,
    cluster: u64,
    limits: Limits,
    /// Temporary storage for downloaded snapshots.
    store: SnapshotStore,
    /// Commands that made a replay panic and are skipped from then on. Any engine that got past them must
    /// have skipped them too.
    skipped: Vec<Position>,
    replica: Option<Box<Replica<Exchange>>>,
}

impl PointInTimeReplay {
    /// Creates a replay that fetches history from `loggers`. `limits` must be those of the cluster's engines.
    #[must_use]
    pub fn new(loggers: Vec<Peer>, cluster: u64, limits: Limits, store: SnapshotStore) -> Self {
        Self { loggers, cluster, limits, store, skipped: Vec::new(), replica: None }
    }

    /// Returns the state after the last frame whose timestamp is at or before `at`. The replay never goes
    /// beyond `upto`, which must be a committed position.
    ///
    /// # Errors
    /// No logger can supply the required history, or it cannot be executed.
    pub fn state_at(&mut self, at: Nanos, upto: Position) -> Result<&Replica<Exchange>, PointInTimeError> {
        let mut last_error = PointInTimeError::Nobody;
        for logger in current_loggers(&self.loggers)? {
            // After a panic, the replay begins again without the command that caused it.
            let executed = loop {
                let known = self.skipped.len();
                let executed = self.execute(logger, at, upto);
                if self.skipped.len() == known {
                    break executed;
                }
            };
            match executed {
                Ok(()) => {
                    let reached = |replica: &&Replica<Exchange>| replica.stream_state().timestamp() <= at;
                    return self.replica.as_deref().filter(reached).ok_or(last_error);
                }
                Err(error @ PointInTimeError::Loggers(_)) => last_error = error,
                Err(error) => return Err(error),
            }
        }
        Err(last_error)
    }

    /// Returns the position of the command that produced the cluster's newest event. That position is committed.
    ///
    /// # Errors
    /// No logger is known to have the cluster's present history.
    pub fn last(&self) -> Result<Position, PointInTimeError> {
        let newest = current_loggers(&self.loggers)?.into_iter().next().ok_or(PointInTimeError::Nobody)?;
        Ok(last_cause(newest)?)
    }

    /// Takes the state that was rebuilt last.
    pub fn take(&mut self) -> Option<Replica<Exchange>> {
        self.replica.take().map(|replica| *replica)
    }

    fn execute(&mut self, logger: Peer, at: Nanos, upto: Position) -> Result<(), PointInTimeError> {
        let moment = Moment::new(at, &time_resets(logger, upto)?);
        let before = |replica: &Replica<Exchange>| {
            let seq = replica.position().seq;
            moment.includes(seq, replica.stream_state().timestamp()) && seq <= upto.seq
        };
        let here = self.replica.take().filter(|replica| before(replica));
        let known = here.as_ref().map_or(Seq(0), |replica| replica.position().seq);
        let mut replica = match (self.newest_snapshot(logger, known, moment, upto)?, here) {
            (Some(snapshot), _) => snapshot,
            (None, Some(here)) => here,
            (None, None) => {
                let sink = EventSink::with_capacity(self.limits.events_reserved as usize);
                Box::new(Replica::new(Exchange::new(self.limits)?, sink))
            }
        };
        let mut client = HistoryClient::connect(logger, CONNECT_TIMEOUT)?;
        let mut frames = client.fetch_log(replica.position(), upto)?;
        'log: while let Some(bytes) = frames.next_frame()? {
            let frame = Frame::read(bytes).expect("the logger has checked it");
            let unreadable = |reason| Divergence::Unreadable { at: frame.position(), reason };
            let mut commands = frame.commands().map_err(unreadable)?.after(replica.position());
            while let Some(command) = commands.next_command() {
                let position = command.position();
                if position.seq > upto.seq || !moment.includes(position.seq, command.header().timestamp) {
                    break 'log;
                }
                progress::advance(1);
                let is_skipped = self.skipped.contains(&position);
                match catch_panic(
                    || if is_skipped { replica.skip(&command) } else { replica.apply(&command) },
                ) {
                    Ok(applied) => applied?,
                    Err(words) => {
                        tracing::warn!(%position, "this command makes the execution panic, and is left out: {words}");
                        self.skipped.push(position);
                        return Ok(());
                    }
                }
            }
        }
        self.replica = Some(replica);
        Ok(())
    }

    /// Restores the logger's newest usable snapshot that is after frame `known` and no later than `at` and
    /// `upto`.
    fn newest_snapshot(
        &self,
        logger: Peer,
        known: Seq,
        at: Moment,
        upto: Position,
    ) -> Result<Option<Box<Replica<Exchange>>>, ClientError> {
        let listed = HistoryClient::connect(logger, CONNECT_TIMEOUT)?.list_snapshots()?;
        let fitting =
            listed.iter().rev().map(|listed| listed.seq).filter(|seq| *seq > known && *seq <= upto.seq);
        for seq in fitting {
            match self.restore(logger, seq, at, upto) {
                Ok(Some(replica)) => return Ok(Some(replica)),
                Ok(None) => {}
                Err(reason) => tracing::warn!(snapshot = %seq, "not begun with this snapshot: {reason}"),
            }
        }
        Ok(None)
    }

    /// Downloads and restores snapshot `seq`. Returns `None` if it was taken after `at`.
    fn restore(
        &self,
        logger: Peer,
        seq: Seq,
        at: Moment,
        upto: Position,
    ) -> Result<Option<Box<Replica<Exchange>>>, SkippedSnapshot> {
        let mut client = HistoryClient::connect(logger, CONNECT_TIMEOUT)?;
        if !at.includes(seq, client.fetch_metadata(seq, upto)?.info().timestamp) {
            return Ok(None);
        }
        client.fetch_snapshot(seq, &self.store)?;
        let read = self.store.read(seq).map_err(Unusable::from);
        let replica = read.and_then(|snapshot| snapshots::read(snapshot, &self.limits, self.cluster));
        // The file is not needed any more.
        let _ = std::fs::remove_file(self.store.path(seq));
        Ok(Some(Box::new(replica?)))
    }
}

/// Reads the list of clock resets from the logger's newest snapshot. That suffices because a snapshot is
/// taken after every reset.
fn time_resets(logger: Peer, upto: Position) -> Result<Vec<(Seq, Nanos)>, ClientError> {
    let connect = || HistoryClient::connect(logger, CONNECT_TIMEOUT);
    let listed = connect()?.list_snapshots()?;
    let state = listed.iter().rev().find_map(|listed| {
        let upto = if listed.seq > upto.seq { listed.position } else { upto };
        let metadata = connect().ok()?.fetch_metadata(listed.seq, upto).ok()?;
        cluster::StreamState::read(metadata.ledger()).ok()
    });
    Ok(state.map(|state| state.time_resets().to_vec()).unwrap_or_default())
}

/// Returns the position of the command that produced the logger's last event.
fn last_cause(logger: Peer) -> Result<Position, ClientError> {
    let last = HistoryClient::connect(logger, CONNECT_TIMEOUT)?.last_event()?;
    if last == Outbound(0) {
        return Ok(Position::GENESIS);
    }
    let mut events = HistoryClient::connect(logger, CONNECT_TIMEOUT)?.follow_events(last)?;
    loop {
        let piece = events.next_piece()?;
        let length = prelude::peek(piece).map_or(0, |prelude| usize::from(prelude.length));
        if let Some(Ok(event)) = piece.get(..length).map(Event::read) {
            return Ok(event.cause());
        }
    }
}

/// Why a snapshot was skipped.
#[derive(Debug, thiserror::Error)]
enum SkippedSnapshot {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Unusable(#[from] Unusable<Exchange>),
}
