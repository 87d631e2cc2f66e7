//! Decides which frames of the followed session an engine executes: a warm one only committed frames, a hot one also
//! uncommitted ones. Frames of two histories are never mixed.

use cluster::{HistoryMismatch, LeaderHeartbeat};
use std::collections::VecDeque;
use wire::{Epoch, Frame, Position, Seq};

/// The decision about the next frame of the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GateDecision {
    /// Execute it, then call [`FrameGate::handle_taken`].
    Execute,
    /// It was executed before the epoch changed: only call [`FrameGate::handle_taken`].
    Skip,
    /// It cannot be executed yet, and stays in the subscription.
    Wait,
    /// The executed frame at this position is void: everything is executed again, from [`FrameGate::restart_at`] on.
    Void(Position),
    /// It follows no committed frame and none of this session. An operator must find the reason.
    Diverged(HistoryMismatch),
}

/// Follows one epoch after the other behind the last committed frame. A hot engine has executed more frames, which an epoch
/// change can void. So their positions are compared with those of the new session.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FrameGate {
    epoch: Epoch,
    /// The nonce of its sequencer's process.
    nonce: u64,
    /// The epoch's parent and the highest committed position that its leader has reported.
    parent: Position,
    committed: Position,
    /// The last executed position that is known to be committed.
    last_committed: Position,
    /// The executed positions behind it.
    tail: VecDeque<Position>,
    /// The number of positions of the tail that are known to belong to the followed session.
    compared: usize,
    /// The maximum length of the tail.
    limit: usize,
    hot: bool,
}

impl FrameGate {
    /// The state of a warm engine before the first frame. A hot one executes at most `limit` frames ahead of the known
    /// commits.
    #[must_use]
    pub fn new(limit: usize) -> Self {
        Self {
            epoch: Epoch(0),
            nonce: 0,
            parent: Position::GENESIS,
            committed: Position::GENESIS,
            last_committed: Position::GENESIS,
            tail: VecDeque::with_capacity(limit),
            compared: 0,
            limit,
            hot: false,
        }
    }

    /// Sets whether uncommitted frames are executed. Executed ones are kept.
    pub fn set_hot(&mut self, hot: bool) {
        self.hot = hot;
    }

    /// Handles a leader's heartbeat. For a later epoch, returns the first frame to subscribe to.
    pub fn handle_leading(&mut self, leading: &LeaderHeartbeat) -> Option<Seq> {
        if leading.epoch < self.epoch || leading.epoch == self.epoch && leading.nonce != self.nonce {
            return None;
        }
        if leading.epoch == self.epoch {
            if leading.committed.seq > self.committed.seq {
                self.committed = leading.committed;
                self.advance_committed();
            }
            return None;
        }
        (self.epoch, self.nonce) = (leading.epoch, leading.nonce);
        (self.parent, self.committed) = (leading.parent, leading.committed);
        // A position covers all frames before it. If the epoch's parent is in the tail, the frames up to it need not be
        // received again. The new sequencer may not even have them, and a request to the loggers would begin late.
        self.compared =
            self.tail.iter().position(|position| *position == leading.parent).map_or(0, |at| at + 1);
        self.advance_committed();
        Some(self.next())
    }

    /// The last executed position that is known to belong to the followed session.
    fn verified(&self) -> Position {
        match self.compared {
            0 => self.last_committed,
            compared => self.tail[compared - 1],
        }
    }

    /// Decides about the next frame of the session.
    #[must_use]
    pub fn check(&self, frame: &Frame<'_>) -> GateDecision {
        let here = frame.position();
        let before = self.verified();
        if !frame.follows(before) {
            return GateDecision::Diverged(HistoryMismatch {
                last: before,
                committed: self.compared == 0,
                frame: here,
            });
        }
        match self.tail.get(self.compared) {
            Some(position) if *position == here => GateDecision::Skip,
            Some(position) => GateDecision::Void(*position),
            None if here.seq <= self.committed.seq => GateDecision::Execute,
            None if self.hot && self.tail.len() < self.limit => GateDecision::Execute,
            None => GateDecision::Wait,
        }
    }

    /// The last checked frame was executed, now or before.
    pub fn handle_taken(&mut self, here: Position) {
        if self.tail.is_empty() && here.seq <= self.committed.seq {
            self.last_committed = here;
            return;
        }
        if self.compared == self.tail.len() {
            self.tail.push_back(here);
        }
        self.compared += 1;
        self.advance_committed();
    }

    /// Forgets all executed frames. The state up to the committed position `committed` comes from a snapshot.
    pub fn restart_at(&mut self, committed: Position) {
        self.last_committed = committed;
        self.tail.clear();
        self.compared = 0;
    }

    /// The next committed frame was fetched from a log and executed.
    pub fn handle_fetched(&mut self, here: Position) {
        assert!(self.tail.is_empty(), "{here} is fetched while {} frames may be void", self.tail.len());
        assert_eq!(
            here.seq,
            self.last_committed.seq.next(),
            "{here} is fetched behind {}",
            self.last_committed
        );
        self.last_committed = here;
    }

    /// The first frame to subscribe to.
    #[must_use]
    pub fn next(&self) -> Seq {
        self.verified().seq.next()
    }

    /// The last position that the leader has reported as committed.
    #[must_use]
    pub fn committed(&self) -> Position {
        self.committed
    }

    /// Positions of the tail that are committed in the followed session can never be void any more.
    fn advance_committed(&mut self) {
        while self.compared > 0
            && let Some(&position) = self.tail.front()
            && position.seq <= self.committed.seq
        {
            self.tail.pop_front();
            self.compared -= 1;
            self.last_committed = position;
        }
    }

    /// The followed epoch; 0 before the first.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The last executed position that is known to be committed.
    #[must_use]
    pub fn last_committed(&self) -> Position {
        self.last_committed
    }

    /// The last executed position.
    #[must_use]
    pub fn last_taken(&self) -> Position {
        self.tail.back().copied().unwrap_or(self.last_committed)
    }

    /// The number of executed frames that are not known to be committed.
    #[must_use]
    pub fn uncommitted(&self) -> usize {
        self.tail.len()
    }

    /// The last frame that is known to have been in the cluster's log when the epoch began, or to have been committed since.
    #[must_use]
    pub fn known_committed(&self) -> Seq {
        self.parent.seq.max(self.committed.seq)
    }
}
