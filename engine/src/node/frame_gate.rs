//! Decides which frames of the sequenced stream the engine may execute. No I/O.
//!
//! A muted engine executes only committed frames. A publishing engine ("hot" in this module) also executes
//! uncommitted frames, up to a limit, so that execution overlaps with replication.
//!
//! A new leader may discard uncommitted frames. The gate therefore keeps the positions of speculatively
//! executed frames and checks them against the new epoch's stream. Matching frames are skipped, and a
//! mismatch forces a state rebuild. The state thus never mixes frames from two histories.
//!
//! The gate is given each command of a [shared frame](wire::shared_frame) as a frame of its own.

use cluster::{HistoryMismatch, LeaderHeartbeat};
use std::collections::VecDeque;
use wire::{Epoch, Frame, Position, Seq};

/// What the engine should do with the next frame of the sequenced stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GateDecision {
    /// Execute the frame, then call [`FrameGate::handle_taken`].
    Execute,
    /// The frame was already executed before the epoch changed. Only call [`FrameGate::handle_taken`].
    Skip,
    /// The frame may not be executed until the commit index advances. Leave it in the subscription.
    Wait,
    /// The new epoch has replaced the frame that the engine executed at this position. Rebuild the state,
    /// starting with [`FrameGate::restart_at`].
    Void(Position),
    /// The frame's hash chain does not continue the last verified position. This is fatal, and an operator
    /// must investigate.
    Diverged(HistoryMismatch),
}

/// Tracks which executed frames are committed and which are still speculative. After an epoch change, it
/// checks the speculative frames against the new leader's stream, which may have discarded them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FrameGate {
    epoch: Epoch,
    /// Identifies the sequencer process that leads `epoch`.
    nonce: u64,
    /// `parent` is the last position that the current epoch inherited from earlier epochs. `committed` is the
    /// highest commit position that the current leader has reported.
    parent: Position,
    committed: Position,
    /// The commit index in the current epoch, from the leader or from the engine's own count of
    /// acknowledgements, whichever is higher.
    commit_index: Seq,
    /// The last executed position that is known to be committed.
    last_committed: Position,
    /// The positions executed speculatively after `last_committed`, oldest first.
    speculative_positions: VecDeque<Position>,
    /// How many leading entries of `speculative_positions` are known to be in the current epoch's log.
    compared: usize,
    /// The maximum number of frames that may be executed speculatively, before they commit.
    limit: usize,
    hot: bool,
}

impl FrameGate {
    /// Creates a gate that is positioned before the first frame and lets only committed frames through. After
    /// `set_hot(true)`, it also lets through up to `limit` uncommitted frames.
    #[must_use]
    pub fn new(limit: usize) -> Self {
        Self {
            epoch: Epoch(0),
            nonce: 0,
            parent: Position::GENESIS,
            committed: Position::GENESIS,
            commit_index: Seq(0),
            last_committed: Position::GENESIS,
            speculative_positions: VecDeque::with_capacity(limit),
            compared: 0,
            limit,
            hot: false,
        }
    }

    /// Enables or disables speculative execution. Disabling it does not undo frames that were already
    /// executed.
    pub fn set_hot(&mut self, hot: bool) {
        self.hot = hot;
    }

    /// Advances the commit position from a leader's heartbeat. If the heartbeat starts a newer epoch, returns
    /// the sequence number to subscribe from.
    #[inline]
    pub fn handle_leading(&mut self, leading: &LeaderHeartbeat) -> Option<Seq> {
        if leading.epoch < self.epoch || leading.epoch == self.epoch && leading.nonce != self.nonce {
            return None;
        }
        if leading.epoch == self.epoch {
            if leading.committed.seq > self.committed.seq {
                self.committed = leading.committed;
                self.handle_acknowledged(leading.committed.seq);
            }
            return None;
        }
        (self.epoch, self.nonce) = (leading.epoch, leading.nonce);
        (self.parent, self.committed) = (leading.parent, leading.committed);
        self.commit_index = leading.committed.seq;
        // If the last frame that the new epoch inherited (its parent) is among the speculatively executed
        // ones, its chain hash proves that all frames up to it are still valid. Do not receive those frames
        // again: the new sequencer may not have them, and falling back to the loggers would add delay.
        self.compared = self
            .speculative_positions
            .iter()
            .position(|position| *position == leading.parent)
            .map_or(0, |at| at + 1);
        self.advance_committed();
        Some(self.next())
    }

    /// Advances the commit index to `committed`, which the commit rule has yielded in the current epoch. Returns
    /// whether it was lower.
    #[inline]
    pub fn handle_acknowledged(&mut self, committed: Seq) -> bool {
        let advances = committed > self.commit_index;
        if advances {
            self.commit_index = committed;
            self.advance_committed();
        }
        advances
    }

    /// The last position that the current epoch inherited from earlier epochs.
    #[must_use]
    pub fn parent(&self) -> Position {
        self.parent
    }

    /// The last executed position that is known to be in the current epoch's log.
    #[must_use]
    #[inline]
    pub fn verified(&self) -> Position {
        match self.compared {
            0 => self.last_committed,
            compared => self.speculative_positions[compared - 1],
        }
    }

    /// Decides what to do with the next frame of the stream, without advancing the gate.
    #[must_use]
    #[inline]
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
        match self.speculative_positions.get(self.compared) {
            Some(position) if *position == here => GateDecision::Skip,
            Some(position) => GateDecision::Void(*position),
            None if here.seq <= self.commit_index => GateDecision::Execute,
            None if self.hot && self.speculative_positions.len() < self.limit => GateDecision::Execute,
            None => GateDecision::Wait,
        }
    }

    /// Advances past the frame at `here`, after the caller has acted on an `Execute` or `Skip` decision.
    #[inline]
    pub fn handle_taken(&mut self, here: Position) {
        if self.speculative_positions.is_empty() && here.seq <= self.commit_index {
            self.last_committed = here;
            return;
        }
        if self.compared == self.speculative_positions.len() {
            cluster::invariant!(
                self.hot && self.speculative_positions.len() < self.limit || here.seq <= self.commit_index,
                "the engine may not speculate beyond {}",
                self.last_taken()
            );
            self.speculative_positions.push_back(here);
        }
        self.compared += 1;
        self.advance_committed();
    }

    /// Whether all commands of a frame are the next to execute, and are committed. They then need no
    /// [`FrameGate::check`], and one call of [`FrameGate::handle_taken`] advances past them all.
    #[must_use]
    #[inline]
    pub fn is_next_committed(&self, frame: &Frame<'_>) -> bool {
        self.speculative_positions.is_empty()
            && frame.position().seq <= self.commit_index
            && frame.follows(self.last_committed)
    }

    /// Resets the gate for a state rebuild. `committed` is the position of the restored snapshot, or genesis.
    pub fn restart_at(&mut self, committed: Position) {
        self.last_committed = committed;
        self.speculative_positions.clear();
        self.compared = 0;
    }

    /// Advances past a committed frame that was fetched from a logger instead of the live stream. There must
    /// be no speculative frames.
    pub fn handle_fetched(&mut self, here: Position) {
        assert!(
            self.speculative_positions.is_empty(),
            "{here} is fetched while {} frames may be void",
            self.speculative_positions.len()
        );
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
    #[inline]
    pub fn next(&self) -> Seq {
        self.verified().seq.next()
    }

    /// The last position that the leader has reported as committed.
    #[must_use]
    #[inline]
    pub fn committed(&self) -> Position {
        self.committed
    }

    /// Stops tracking speculatively executed frames once they are known to be in the current epoch's log and
    /// have committed, since no later epoch can discard them.
    #[inline]
    fn advance_committed(&mut self) {
        while self.compared > 0
            && let Some(&position) = self.speculative_positions.front()
            && position.seq <= self.commit_index
        {
            self.speculative_positions.pop_front();
            self.compared -= 1;
            self.last_committed = position;
        }
    }

    /// The epoch being followed, or 0 before the first leader heartbeat.
    #[must_use]
    #[inline]
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The last executed position that is known to be committed.
    #[must_use]
    #[inline]
    pub fn last_committed(&self) -> Position {
        self.last_committed
    }

    /// The last executed position.
    #[must_use]
    #[inline]
    pub fn last_taken(&self) -> Position {
        self.speculative_positions.back().copied().unwrap_or(self.last_committed)
    }

    /// The number of executed frames that are not known to be committed.
    #[must_use]
    #[inline]
    pub fn uncommitted(&self) -> usize {
        self.speculative_positions.len()
    }

    /// The engine's catch-up target: the later of the epoch's parent and the leader's commit position.
    #[must_use]
    #[inline]
    pub fn known_committed(&self) -> Seq {
        self.parent.seq.max(self.committed.seq)
    }
}
