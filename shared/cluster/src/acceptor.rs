//! The logger's side of the epoch protocol, in which the logger is a Paxos acceptor and an epoch is a ballot.
//!
//! A logger that has promised an epoch rejects frames from the leaders of earlier ones. When it follows a new
//! leader's *session* (the frame stream of one epoch), it backs up until its log matches the leader's
//! history, and truncates only after a match. It acknowledges nothing until its log contains the epoch's
//! `EpochStart`. Together these rules keep a committed frame in every later history.
//!
//! The acceptor only makes decisions and leaves all I/O to the caller, so the model checker runs the same
//! code as the logger.

use crate::planted::{Fault, planted};
use serde::{Deserialize, Serialize};
use wire::{Epoch, Position, Seq};

/// A logger's promise to reject frames from leaders of earlier epochs, and to accept frames in this epoch
/// only from the sequencer process with this nonce. The logger must sync the promise to disk before it
/// responds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Promise {
    /// The promised epoch.
    pub epoch: Epoch,
    /// Identifies the sequencer process that leads in the epoch.
    pub nonce: u64,
}

/// Read-only access to the positions in a logger's log.
pub trait LogView {
    /// The position of the last frame, or [`Position::GENESIS`] if the log is empty.
    fn last(&self) -> Position;
    /// The position of a command in the log; [`Position::GENESIS`] for 0.
    fn position_of(&self, seq: Seq) -> Option<Position>;
}

/// The parts of a sequenced frame that the epoch protocol inspects.
pub trait StampedFrame {
    /// The position of the frame.
    fn position(&self) -> Position;
    /// The sequence number of the frame's first command.
    fn first_seq(&self) -> Seq {
        self.position().seq
    }
    /// Whether the frame directly follows `previous`: it has the next sequence number and extends the hash
    /// chain.
    fn follows(&self, previous: Position) -> bool;
}

impl StampedFrame for wire::Frame<'_> {
    fn position(&self) -> Position {
        wire::Frame::position(self)
    }

    #[inline]
    fn first_seq(&self) -> Seq {
        self.header().first_seq()
    }

    #[inline]
    fn follows(&self, previous: Position) -> bool {
        wire::Frame::follows(self, previous)
    }
}

/// The result of a request for a promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrepareOutcome {
    /// A new promise: sync it, then respond.
    Promised(Promise),
    /// The same request as before: respond again.
    AlreadyPromised,
    /// The promise was given to a later epoch, or to another process in this epoch.
    Refused,
}

/// Tells the logger where to start following a new leader's session (the frame stream of its epoch).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionStart {
    /// The new leader's epoch.
    pub epoch: Epoch,
    /// The first frame to request.
    pub from: Seq,
    /// A new promise, if any, that the logger must sync to disk before it accepts frames from the new leader.
    pub promise: Option<Promise>,
}

/// What the logger must do with a frame received from the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameAction {
    /// Append the frame.
    Append,
    /// The log already holds the frame.
    Skip,
    /// The log diverges from the leader's history after this sequence number. Truncate it there, then append.
    TruncateAfter(Seq),
    /// The log diverges at an earlier frame. Request the leader's stream again, starting at this sequence
    /// number.
    RewindTo(Seq),
    /// Discard the frame: it is not the next frame of a leader that this logger may follow.
    Reject,
}

/// The logger's progress through the current leader's frame stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Session {
    epoch: Epoch,
    /// The next expected frame.
    next: Seq,
    /// How many frames to go back if the log differs at an earlier frame.
    backtrack: u64,
}

/// One logger's state in the epoch protocol.
///
/// A single thread must handle promises, truncations and appends, so that they are totally ordered.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Acceptor {
    promise: Promise,
    /// The progress through the frame stream of the leader being followed, if any. That leader's epoch is
    /// always the promised one.
    session: Option<Session>,
}

impl Acceptor {
    /// Creates the acceptor at startup, with the promise that was read from disk.
    #[must_use]
    pub fn new(promise: Promise) -> Self {
        Self { promise, session: None }
    }

    /// The latest promise.
    #[must_use]
    pub fn promise(&self) -> Promise {
        self.promise
    }

    /// The epoch of the leader that the logger follows, if any.
    #[must_use]
    pub fn session(&self) -> Option<Epoch> {
        self.session.map(|session| session.epoch)
    }

    /// Handles a sequencer's request for a promise. The caller responds with the last position of the log
    /// once the promise is synced. After a new promise, the logger accepts no more frames from the leaders of
    /// earlier epochs.
    pub fn handle_prepare(&mut self, epoch: Epoch, nonce: u64) -> PrepareOutcome {
        let requested = Promise { epoch, nonce };
        if epoch > self.promise.epoch {
            self.promise = requested;
            if !planted(Fault::AcceptOldLeader) {
                self.session = None;
            }
            PrepareOutcome::Promised(requested)
        } else if requested == self.promise {
            PrepareOutcome::AlreadyPromised
        } else {
            PrepareOutcome::Refused
        }
    }

    /// Handles a leader's heartbeat. `parent` is the last position before the leader's epoch. Returns where
    /// to start following, or `None` if the logger already follows this epoch or its promise forbids it.
    pub fn handle_leader(
        &mut self,
        epoch: Epoch,
        nonce: u64,
        parent: Position,
        log: &impl LogView,
    ) -> Option<SessionStart> {
        let requested = Promise { epoch, nonce };
        if epoch < self.promise.epoch || epoch == self.promise.epoch && requested != self.promise {
            return None;
        }
        if self.session.is_some_and(|session| session.epoch == epoch) {
            return None;
        }
        let promise = (requested != self.promise).then_some(requested);
        self.promise = requested;
        let from = first_frame_to_compare(epoch, parent, log);
        self.session = Some(Session { epoch, next: from, backtrack: 1 });
        Some(SessionStart { epoch, from, promise })
    }

    /// Decides what to do with the next frame received from the current leader.
    pub fn handle_frame(&mut self, frame: &impl StampedFrame, log: &impl LogView) -> FrameAction {
        let Some(session) = &mut self.session else { return FrameAction::Reject };
        let (first, at) = (frame.first_seq(), frame.position());
        // While the logger searches for the last common frame, `next` may lie within one of the leader's frames.
        if !(first..=at.seq).contains(&session.next) || at.epoch > session.epoch {
            return FrameAction::Reject;
        }
        let Some(before) = first.0.checked_sub(1).map(Seq) else { return FrameAction::Reject };
        let Some(previous) = log.position_of(before) else { return FrameAction::Reject };
        if !frame.follows(previous) {
            if before.0 == 0 {
                return FrameAction::Reject;
            }
            session.next = Seq(first.0.saturating_sub(session.backtrack).max(1));
            session.backtrack = session.backtrack.saturating_mul(2);
            return FrameAction::RewindTo(session.next);
        }
        // The hash chain covers all earlier frames, so the log matches the leader's history up to `before`
        // and the logger never has to rewind further.
        session.next = at.seq.next();
        session.backtrack = 1;
        match log.position_of(first) {
            None => FrameAction::Append,
            Some(own) if own == (Position { seq: first, ..at }) => FrameAction::Skip,
            Some(_) if planted(Fault::SkipTruncation) => FrameAction::Skip,
            Some(_) => FrameAction::TruncateAfter(before),
        }
    }

    /// The sequence number of the next frame expected from the current leader, if the logger follows one.
    #[must_use]
    pub fn next_expected(&self) -> Option<Seq> {
        self.session.map(|session| session.next)
    }

    /// Sets the next expected frame to `seq`: after a failed append, or when the logger resubscribes or
    /// fetches from another position.
    pub fn expect_again(&mut self, seq: Seq) {
        if let Some(session) = &mut self.session {
            session.next = seq;
        }
    }

    /// The position that the logger may acknowledge when its log ends at `last`. Returns `None` until the log
    /// contains a frame from the current leader's epoch. Only then does the log contain that epoch's
    /// `EpochStart`, whose chain hash proves that all earlier frames match the leader's.
    #[must_use]
    pub fn acknowledgeable(&self, last: Position) -> Option<Position> {
        let session = self.session?;
        crate::invariant!(
            session.epoch == self.promise.epoch,
            "the logger follows epoch {} at {last}, but has promised epoch {}",
            session.epoch,
            self.promise.epoch
        );
        if planted(Fault::LabelWithPromisedEpoch) && last.seq.0 > 0 {
            return Some(Position { epoch: self.promise.epoch, ..last });
        }
        if planted(Fault::CommitBeforeStart) && last.seq < session.next {
            return Some(Position { epoch: session.epoch, ..last });
        }
        (last.epoch == session.epoch).then_some(last)
    }

    /// Whether the logger may serve its log to nodes that follow the leader of `epoch`. It may if it follows
    /// that leader too, and its log (which ends at `last`) has reached that epoch.
    #[must_use]
    pub fn may_serve_session(&self, epoch: Epoch, last: Position) -> bool {
        self.session() == Some(epoch) && last.epoch == epoch
    }

    /// Whether the candidate for `epoch` may fetch this log. It may after the promise and until the logger
    /// starts following that epoch, because during that time the log is unchanged.
    #[must_use]
    pub fn may_serve_candidate(&self, epoch: Epoch) -> bool {
        self.promise.epoch == epoch && self.session() != Some(epoch)
    }
}

/// The first frame to request from the new leader of `epoch`. `parent` is the last frame that the leader
/// inherited. If this frame turns out not to follow the logger's own log, the logger backs up from here.
fn first_frame_to_compare(epoch: Epoch, parent: Position, log: &impl LogView) -> Seq {
    let last = log.last();
    if last.epoch == epoch {
        // The log already ends in this epoch. Only one process leads in an epoch, so the log is a prefix of
        // that leader's log.
        return last.seq.next();
    }
    if planted(Fault::CompareSeqOnly) {
        return last.seq.next();
    }
    last.seq.min(parent.seq).next()
}
