//! A state machine that follows the log: it checks the continuity of the history, and keeps the running digest with its marks.

use crate::{Decoded, EventSink, Executor, Machine, UnknownRules};
use cluster::StreamState;
use twox_hash::XxHash3_64;
use wire::{Digest, Frame, FrameError, Outbound, Position, event};

/// A mark is set at every multiple of this sequence number, and wherever a snapshot is taken.
pub const MARK_EVERY: u64 = 1024;
/// Number of marks that are kept; the oldest goes first.
pub const MARKS_KEPT: usize = 32;

/// The running digest at one position. Two engines at the same position (chain included) must have the same mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Mark {
    /// The position.
    pub at: Position,
    /// The digest of everything up to here, including the events.
    pub digest: Digest,
    /// The outbound number of the next event.
    pub outbound: Outbound,
}

/// What a replica needs besides the state of the machine to continue behind a position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaCheckpoint {
    /// The last executed position.
    pub position: Position,
    /// The running digest at this position.
    pub digest: Digest,
    /// The outbound number of the next event.
    pub outbound: Outbound,
    /// What a sequencer needs to know of the history up to this position.
    pub ledger: StreamState,
}

/// The replica cannot execute the frame, and must not go on. Nothing was applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Divergence {
    /// The frame does not follow the last one: a gap, a repetition, or another history.
    #[error(
        "the frame at {frame} does not follow the last applied position {last}: fetch what is missing, or rebuild from \
         a snapshot and the log if the histories differ"
    )]
    DoesNotFollow {
        /// The last executed position.
        last: Position,
        /// The position of the frame.
        frame: Position,
    },
    /// The frame is valid, but this build cannot read its body.
    #[error(
        "the frame at {at} cannot be read ({reason}): run the engine build that the cluster's rules ask for"
    )]
    Unreadable {
        /// The position of the frame.
        at: Position,
        /// What is wrong with the body.
        reason: FrameError,
    },
    /// The frame activates rules that this build does not know.
    #[error("cannot continue at {at}: {reason}. Run a build that has these rules")]
    UnknownRules {
        /// The position of the frame.
        at: Position,
        /// The unknown rules.
        reason: UnknownRules,
    },
}

/// The core of an engine. Hot and standby engines run the same code: only their driver decides whether the events are published.
#[derive(Clone, Debug)]
pub struct Replica<S> {
    machine: S,
    events: EventSink,
    position: Position,
    digest: Digest,
    stream_state: StreamState,
    marks: [Mark; MARKS_KEPT],
    /// Number of marks ever set; the newest is at `(marks_set - 1) % MARKS_KEPT`.
    marks_set: usize,
}

impl<S: Executor> Replica<S> {
    /// A replica before the first frame. `machine` must be new, and `events` should have room for the events of one command.
    #[must_use]
    pub fn new(machine: S, events: EventSink) -> Self {
        let nowhere = Mark { at: Position::GENESIS, digest: Digest(0), outbound: Outbound(1) };
        Self {
            machine,
            events,
            position: Position::GENESIS,
            digest: Digest(0),
            stream_state: StreamState::default(),
            marks: [nowhere; MARKS_KEPT],
            marks_set: 0,
        }
    }

    /// A replica that continues behind a checkpoint. It has the mark of this position, and no earlier ones.
    #[must_use]
    pub fn restore(machine: S, mut events: EventSink, checkpoint: ReplicaCheckpoint) -> Self {
        let ReplicaCheckpoint { position, digest, outbound, ledger: stream_state } = checkpoint;
        events.resume(outbound);
        let mut replica = Self { position, digest, stream_state, ..Self::new(machine, events) };
        replica.set_mark();
        replica
    }

    /// Announces a frame that will be executed soon, so that the memory is loaded which that needs. A driver that knows the next frames
    /// calls this once for each, in their order and up to [`LOOKAHEAD`](crate::LOOKAHEAD) frames before it executes them. It changes
    /// nothing in the outcome, also if the frame is never executed.
    pub fn announce(&mut self, frame: &Frame<'_>) {
        self.machine.announce(&Self::decode(*frame));
    }

    /// See [`Replica::announce`].
    #[inline]
    pub fn announce_decoded(&mut self, decoded: &Decoded<'_, S::Command<'_>>) {
        self.machine.announce(decoded);
    }

    /// Decodes a frame once, to be announced and executed.
    #[inline]
    #[must_use]
    pub fn decode(frame: Frame<'_>) -> Decoded<'_, S::Command<'_>> {
        Decoded { frame, command: S::decode(&frame) }
    }

    /// Executes the next frame. Its events are held until the next call.
    ///
    /// # Panics
    /// If the state machine panics. The replica is inconsistent then, and must not be used again.
    pub fn apply(&mut self, frame: &Frame<'_>) -> Result<(), Divergence> {
        self.decode_and_apply(None, frame)
    }

    /// Like [`Replica::apply`], for a frame of which the caller has checked that it follows `before` ([`Frame::follows`]): the chain is
    /// not computed again.
    ///
    /// # Panics
    /// As [`Replica::apply`].
    pub fn apply_behind(&mut self, before: Position, frame: &Frame<'_>) -> Result<(), Divergence> {
        self.decode_and_apply(Some(before), frame)
    }

    #[inline(never)]
    fn decode_and_apply(&mut self, before: Option<Position>, frame: &Frame<'_>) -> Result<(), Divergence> {
        self.apply_decoded(before, &Self::decode(*frame))
    }

    /// [`Replica::apply_behind`] with a position, else [`Replica::apply`].
    ///
    /// # Panics
    /// As [`Replica::apply`].
    #[inline(always)]
    pub fn apply_decoded(
        &mut self,
        before: Option<Position>,
        decoded: &Decoded<'_, S::Command<'_>>,
    ) -> Result<(), Divergence> {
        let frame = &decoded.frame;
        let follows = before.map_or_else(|| frame.follows(self.position), |before| self.position == before);
        self.begin(frame, follows)?;
        self.machine.apply(decoded, &mut self.events)?;
        self.record_applied(frame);
        Ok(())
    }

    /// Skips the command of the next frame (see [`Executor::skip`]); else like [`Replica::apply`].
    pub fn skip(&mut self, frame: &Frame<'_>) -> Result<(), Divergence> {
        self.begin(frame, frame.follows(self.position))?;
        self.machine.skip(frame, &mut self.events)?;
        self.record_applied(frame);
        Ok(())
    }

    #[inline(always)]
    fn begin(&mut self, frame: &Frame<'_>, follows: bool) -> Result<(), Divergence> {
        let at = frame.position();
        self.events.begin(at, frame.header().timestamp);
        if follows { Ok(()) } else { Err(Divergence::DoesNotFollow { last: self.position, frame: at }) }
    }

    #[inline(always)]
    fn record_applied(&mut self, frame: &Frame<'_>) {
        let at = frame.position();
        self.position = at;
        self.digest = if self.stream_state.cluster_rules().has_short_digest() && !self.events.is_empty() {
            fold_events(self.digest, &self.events)
        } else {
            fold(self.digest, at, &self.events)
        };
        self.stream_state.apply_frame(frame);
        if at.seq.0.is_multiple_of(MARK_EVERY) || self.stream_state.last_snapshot().seq == at.seq {
            self.set_mark();
        }
    }

    fn set_mark(&mut self) {
        let mark = Mark { at: self.position, digest: self.digest, outbound: self.events.outbound() };
        self.marks[self.marks_set % MARKS_KEPT] = mark;
        self.marks_set += 1;
    }

    /// The last executed position; [`Position::GENESIS`] before the first.
    #[must_use]
    pub fn position(&self) -> Position {
        self.position
    }

    /// The running digest of positions (whose chain covers the commands) and events.
    #[must_use]
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// What a sequencer needs to know of the history up to here.
    #[must_use]
    pub fn stream_state(&self) -> &StreamState {
        &self.stream_state
    }

    /// What a snapshot needs besides the machine.
    #[must_use]
    pub fn checkpoint(&self) -> ReplicaCheckpoint {
        let Self { position, digest, .. } = *self;
        ReplicaCheckpoint { position, digest, outbound: self.outbound(), ledger: self.stream_state.clone() }
    }

    /// The outbound number of the next event.
    #[must_use]
    pub fn outbound(&self) -> Outbound {
        self.events.outbound()
    }

    /// The encoded events of the last frame, in order, without their sender. None after an error.
    pub fn events(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.events.iter()
    }

    /// The same events, for `wire::event::set_publisher` to set the publishing engine. The digest does not cover that.
    pub fn events_mut(&mut self) -> impl ExactSizeIterator<Item = &mut [u8]> {
        self.events.iter_mut()
    }

    /// Completes the events of the last frame with their flags, publisher and checksum, and passes each on.
    #[inline]
    pub fn finish_events(&mut self, publisher: event::PublishingEngine, mut to: impl FnMut(&[u8])) {
        self.finish_headers(publisher, |bytes| {
            wire::prelude::seal(bytes);
            to(bytes);
        });
    }

    /// The same without the checksums, which events need only if they are sent.
    #[inline]
    pub fn finish_headers(&mut self, publisher: event::PublishingEngine, mut to: impl FnMut(&mut [u8])) {
        if let Some(bytes) = self.events.only_mut() {
            if event::last_report(std::iter::once(&*bytes)).is_some() {
                event::mark_last_report(bytes);
            }
            event::name_publisher(bytes, publisher);
            return to(bytes);
        }
        let (last_report, count) = (event::last_report(self.events.iter()), self.events.len());
        for (index, bytes) in self.events.iter_mut().enumerate() {
            if index + 1 < count {
                event::mark_continued(bytes);
            }
            if last_report == Some(index) {
                event::mark_last_report(bytes);
            }
            event::name_publisher(bytes, publisher);
            to(bytes);
        }
    }

    /// The last [`MARKS_KEPT`] marks, oldest first.
    pub fn marks(&self) -> impl Iterator<Item = Mark> {
        let kept = self.marks_set.min(MARKS_KEPT);
        (self.marks_set - kept..self.marks_set).map(|at| self.marks[at % MARKS_KEPT])
    }

    /// The state machine.
    #[must_use]
    pub fn machine(&self) -> &S {
        &self.machine
    }

    /// The state machine, for what changes no outcome.
    #[doc(hidden)]
    pub fn machine_mut(&mut self) -> &mut S {
        &mut self.machine
    }

    /// The same replica with its machine in another type.
    #[must_use]
    pub fn map<T>(self, wrap: impl FnOnce(S) -> T) -> Replica<T> {
        let Self { machine, events, position, digest, stream_state, marks, marks_set } = self;
        Replica { machine: wrap(machine), events, position, digest, stream_state, marks, marks_set }
    }
}

impl<M: Machine> Replica<M> {
    /// A replica of a new machine.
    ///
    /// # Errors
    /// See [`Machine::new`].
    pub fn empty(config: &M::Config) -> Result<Self, M::ConfigError> {
        Ok(Self::new(M::new(config)?, EventSink::with_capacity(M::reserved_events(config))))
    }

    /// See [`Machine::prefault`].
    pub fn prefault(&mut self) {
        self.machine.prefault();
    }
}

/// XXH3-64 over the position, then over each event's content, each seeded with the hash before.
#[inline(never)]
fn fold(before: Digest, at: Position, events: &EventSink) -> Digest {
    let mut place = [0; 20];
    place[..4].copy_from_slice(&at.epoch.0.to_le_bytes());
    place[4..12].copy_from_slice(&at.seq.0.to_le_bytes());
    place[12..].copy_from_slice(&at.chain.0.to_le_bytes());
    let mut digest = XxHash3_64::oneshot_with_seed(before.0, &place);
    for bytes in events.iter() {
        let (head, body) = event::content(bytes);
        digest = XxHash3_64::oneshot_with_seed(digest, head);
        digest = XxHash3_64::oneshot_with_seed(digest, body);
    }
    Digest(digest)
}

/// The same with one hash for each event, whose content has the position. A hash without a seed takes a quarter less.
#[inline(always)]
fn fold_events(before: Digest, events: &EventSink) -> Digest {
    match events.only() {
        Some(bytes) => fold_event(before, bytes),
        None => events.iter().fold(before, fold_event),
    }
}

#[inline(always)]
fn fold_event(Digest(before): Digest, bytes: &[u8]) -> Digest {
    let (head, body) = event::content(bytes);
    let head = head.first_chunk().expect("length, kind, version and the low half of the number");
    // Each step can be undone, so digests that differ stay different while the events are equal.
    let mixed = (before ^ u64::from_le_bytes(*head)).wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(32);
    Digest(mixed ^ XxHash3_64::oneshot(body))
}
