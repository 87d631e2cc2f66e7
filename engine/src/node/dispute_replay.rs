//! Replays the log into a separate replica to find out which of two disagreeing engines has diverged. No I/O.

use super::digest_history::RememberedDigests;
use super::{FetchStart, Fetched, HistoryRequest, HistorySource};
use app::{Divergence, Machine, Replica};
use cluster::{DisputedDigest, DivergencePoint, ReplayFinding};
use engine_state::catch_panic;
use std::fmt::Debug;
use wire::{Digest, Frame, FrameError, Nanos, Position, Seq};

/// A request to replay the log, in order to find out whether this engine or its peer is wrong at a position
/// where their digests differ (a dispute).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplayRequest {
    /// The number of the dispute.
    pub number: u64,
    /// This engine's digest at the disputed position.
    pub testimony: DisputedDigest,
    /// The disputed position.
    pub at: Position,
    /// The last position at which both engines' digests matched, if any.
    pub equal: Option<Position>,
    /// This engine's digests after earlier frames, used to locate where it diverged.
    pub kept: RememberedDigests,
    /// The quarantined commands, which no engine executes.
    pub quarantined: Vec<Position>,
}

/// Replays the log to resolve a dispute while the engine keeps running. No method blocks.
pub trait DisputeReplayer: Debug + Send {
    /// Starts a replay, cancelling any that is in progress.
    fn begin(&mut self, request: ReplayRequest);

    /// Returns the result once, when the replay has finished. If the log cannot be fetched, the replay
    /// retries indefinitely.
    fn poll(&mut self, now: Nanos) -> Option<ReplayFinding>;

    /// Cancels the replay in progress.
    fn cancel_replay(&mut self);
}

/// Why a replay has failed.
#[derive(Debug, thiserror::Error)]
pub enum DisputeReplayError {
    /// A frame of the log is damaged.
    #[error("the frame after {behind} cannot be read ({reason})")]
    Unreadable {
        /// The last executed position.
        behind: Position,
        /// The decoding error.
        reason: FrameError,
    },
    /// A frame of the log cannot be executed.
    #[error(transparent)]
    Divergence(#[from] Divergence),
    /// A command made the replay panic, and is not quarantined.
    #[error("the command at {at} made the replay panic: {words}")]
    Panicked {
        /// The command's position.
        at: Position,
        /// The panic message.
        words: String,
    },
    /// The log holds a different frame at the disputed sequence number.
    #[error("the log has {found} where two engines differ at {expected}")]
    OtherHistory {
        /// The disputed position.
        expected: Position,
        /// The position in the log.
        found: Position,
    },
    /// The replica cannot be created because a configured limit is too high.
    #[error("{0}")]
    Limits(String),
}

/// The outcome of one call to [`DisputeReplay::advance`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplayStep {
    /// The next frames are being fetched.
    Waits,
    /// There are more frames to execute.
    Works,
    /// The fetched log ended before the disputed position. The caller should retry after a delay.
    Ended,
    /// The disputed position is reached.
    Found(ReplayFinding),
}

/// One replay of the log, up to a disputed position.
#[derive(Debug)]
pub struct DisputeReplay<M: Machine> {
    request: ReplayRequest,
    config: M::Config,
    /// The replayed state; `None` until a snapshot or the first frame arrives.
    replica: Option<Box<Replica<M>>>,
    /// The sequence number of the snapshot that the replay started from, or 0 if it used none.
    snapshot: Seq,
    /// The end of the outstanding history request, if there is one.
    end: Option<Position>,
    /// Whether to ignore snapshots and replay from frame 1. Set when a snapshot's digest differs from this
    /// engine's at the same position, because the snapshot itself may be wrong.
    without_snapshot: bool,
    /// The last frame after which the replay's digest matched the engine's.
    equal: Seq,
    differs: Option<DivergencePoint>,
}

impl<M: Machine> DisputeReplay<M> {
    /// Prepares a replay. The machine is not allocated until a snapshot or the first frame arrives.
    #[must_use]
    pub fn new(request: ReplayRequest, config: M::Config) -> Self {
        Self {
            request,
            config,
            replica: None,
            snapshot: Seq(0),
            end: None,
            without_snapshot: false,
            equal: Seq(0),
            differs: None,
        }
    }

    /// The dispute that this replay investigates.
    #[must_use]
    pub fn request(&self) -> &ReplayRequest {
        &self.request
    }

    /// The last executed position.
    #[must_use]
    pub fn position(&self) -> Position {
        self.replica.as_ref().map_or(Position::GENESIS, |replica| replica.position())
    }

    /// Executes at most `frames` frames from `history`, which must be dedicated to this replay. After
    /// [`ReplayStep::Ended`], the next call resumes at the same position. After an error, it starts over.
    pub fn advance(
        &mut self,
        history: &mut dyn HistorySource<Replica<M>>,
        frames: usize,
    ) -> Result<ReplayStep, DisputeReplayError> {
        let step = self.execute(history, frames);
        if step.is_err() {
            *self = Self {
                without_snapshot: self.without_snapshot,
                ..Self::new(self.request.clone(), self.config.clone())
            };
        }
        step
    }

    fn execute(
        &mut self,
        history: &mut dyn HistorySource<Replica<M>>,
        frames: usize,
    ) -> Result<ReplayStep, DisputeReplayError> {
        let mut end = match self.end {
            Some(end) => end,
            None => self.request_frames(history),
        };
        for _ in 0..frames {
            let here = self.position();
            if here == self.request.at {
                return Ok(ReplayStep::Found(self.finding()));
            }
            match history.poll() {
                Fetched::Pending => return Ok(ReplayStep::Waits),
                Fetched::Snapshot(replica) => {
                    let own = self.request.kept.at(replica.position().seq);
                    if own.is_some_and(|own| own != replica.digest()) {
                        tracing::warn!(
                            snapshot = %replica.position(),
                            "this snapshot is of another history: replaying the log from its first frame"
                        );
                        self.without_snapshot = true;
                        end = self.request_frames(history);
                    } else {
                        self.snapshot = replica.position().seq;
                        self.replica = Some(replica);
                        self.compare();
                    }
                }
                Fetched::Frame(bytes) => {
                    let mut commands = Frame::read(bytes)
                        .and_then(|frame| frame.commands())
                        .map_err(|reason| DisputeReplayError::Unreadable { behind: here, reason })?
                        .after(here);
                    // The requested range may end within a shared frame.
                    while let Some(command) =
                        commands.next_command().filter(|it| it.position().seq <= end.seq)
                    {
                        self.apply(&command)?;
                    }
                    history.advance();
                }
                Fetched::End if here == end => end = self.request_frames(history),
                Fetched::End | Fetched::NotHeld => {
                    self.end = None;
                    return Ok(ReplayStep::Ended);
                }
            }
        }
        Ok(ReplayStep::Works)
    }

    /// Requests more history and returns the position at which the request ends. A new replay starts from the
    /// newest snapshot at or before the last position where the two engines' digests matched. If they never
    /// matched, it starts from the newest snapshot at or before the disputed position.
    fn request_frames(&mut self, history: &mut dyn HistorySource<Replica<M>>) -> Position {
        let ReplayRequest { at, equal, .. } = self.request;
        let here = self.position();
        let (start, end) = if here != Position::GENESIS || self.without_snapshot {
            (FetchStart::FirstHeld(vec![here]), at)
        } else {
            (FetchStart::NewestSnapshot, equal.filter(|equal| *equal != Position::GENESIS).unwrap_or(at))
        };
        history.request(HistoryRequest { start, upto: end });
        self.end = Some(end);
        end
    }

    fn apply(&mut self, frame: &Frame<'_>) -> Result<(), DisputeReplayError> {
        let (at, expected) = (frame.position(), self.request.at);
        if at.seq == expected.seq && at != expected {
            return Err(DisputeReplayError::OtherHistory { expected, found: at });
        }
        let replica = match &mut self.replica {
            Some(replica) => replica,
            none => {
                let empty = Replica::<M>::empty(&self.config)
                    .map_err(|error| DisputeReplayError::Limits(error.to_string()))?;
                none.insert(Box::new(empty))
            }
        };
        let skipped = self.request.quarantined.contains(&at);
        let applied = catch_panic(|| if skipped { replica.skip(frame) } else { replica.apply(frame) });
        applied.map_err(|words| DisputeReplayError::Panicked { at, words })??;
        self.compare();
        Ok(())
    }

    /// Compares the replay's digest with the engine's at the same position, and records the first mismatch.
    fn compare(&mut self) {
        let Some(replica) = self.replica.as_ref().filter(|_| self.differs.is_none()) else { return };
        let (at, digest) = (replica.position(), replica.digest());
        match self.request.kept.at(at.seq) {
            None => {}
            Some(own) if own == digest => self.equal = at.seq,
            // The previous frame matched, so the divergence starts exactly here. This also holds for frame 1,
            // because all engines start out equal.
            Some(_) if self.equal.next() == at.seq => self.differs = Some(DivergencePoint::From(at)),
            Some(_) => self.differs = Some(DivergencePoint::Before(at)),
        }
    }

    fn finding(&self) -> ReplayFinding {
        let ReplayRequest { number, testimony, at, .. } = &self.request;
        let replayed = self.replica.as_ref().map_or(Digest(0), |replica| replica.digest());
        let differs = if replayed == testimony.digest {
            DivergencePoint::Nowhere
        } else {
            // The digest that this engine reported is wrong, but its per-frame digests may show no mismatch
            // if it has rebuilt its state since then. In that case, report only that it diverged at or before
            // the disputed position.
            self.differs.unwrap_or(DivergencePoint::Before(*at))
        };
        ReplayFinding { number: *number, token: testimony.token, from: self.snapshot, replayed, differs }
    }
}
