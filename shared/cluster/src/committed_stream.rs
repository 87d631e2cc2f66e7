//! Follows the sequenced log and releases its entries in order, only after they commit.
//!
//! Frames usually arrive before their acknowledgements, so the follower buffers them. When the epoch changes,
//! it keeps only the buffered frames that are provably in the new leader's history, and requests the rest
//! again. The caller therefore never has to roll back. Every frame is checked against the hash chain, because
//! a new epoch can reuse the sequence numbers of uncommitted frames.

use crate::StreamUpdate;
use crate::commit::{CommitTracker, EpochInfo};
use crate::message::LeaderHeartbeat;
use crate::planted::{Fault, planted};
use std::collections::VecDeque;
use wire::slots::ExtraSlots;
use wire::{Ack, Chain, Epoch, Frame, Position, Seq};

/// The received stream does not continue the committed history of this node. Either the node has the data of
/// another cluster, or the cluster has lost a committed frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "frame {frame} does not follow {last}, which was {how}: this node holds another history than the cluster; set its data \
     aside, start it again, and compare the loggers with `lockstep log verify`",
    how = if *committed { "committed" } else { "received in the same epoch" }
)]
pub struct HistoryMismatch {
    /// The last position that this node holds.
    pub last: Position,
    /// Whether that position is committed.
    pub committed: bool,
    /// The position of the received frame.
    pub frame: Position,
}

impl HistoryMismatch {
    /// Checks a new leader against a node that has followed the epoch `followed` up to the `committed` frame.
    ///
    /// # Errors
    /// The leader's history lacks that frame, because an operator has accepted its loss. The node must end
    /// now. Otherwise it would seem ready, with the lost state, until the new log had grown as long as its own.
    pub fn check_leader(leading: &LeaderHeartbeat, followed: Epoch, committed: Position) -> Result<(), Self> {
        // A node that has only loaded a snapshot may be hearing a deposed leader.
        let is_successor = Epoch(0) < followed && followed.max(committed.epoch) < leading.epoch;
        let lacks_frame = leading.parent.seq <= committed.seq && leading.parent != committed;
        if is_successor && lacks_frame {
            return Err(Self { last: committed, committed: true, frame: leading.parent });
        }
        Ok(())
    }
}

/// Buffers a caller-supplied item for each frame until that frame commits.
///
/// On an epoch change, uncommitted frames that the new history may lack are dropped along with their items.
/// At worst, the stream resumes from the last committed frame, which every later history contains.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CommittedStream<T> {
    tracker: CommitTracker,
    /// The last position that was returned as committed.
    committed: Position,
    pending: VecDeque<(Position, T)>,
    recent_chains: RecentChains,
    /// The extra ring slots charged for frames above 1 KiB, for the uncommitted and the recently committed frames.
    extra_slots: ExtraSlots,
    /// The voters and opening frame of the epoch that this follower joined midway, if it did.
    epoch_info: Option<EpochInfo>,
}

impl<T> CommittedStream<T> {
    /// Creates a follower that has the log up to `committed`. It keeps the chain hashes of the last
    /// `remembered` commands, so that [`holds`](Self::holds) can tell whether a recent position is in the log.
    #[must_use]
    pub fn new(committed: Position, remembered: usize) -> Self {
        let recent_chains = RecentChains::new(remembered, committed);
        Self {
            tracker: CommitTracker::new(committed.seq),
            committed,
            pending: VecDeque::new(),
            recent_chains,
            extra_slots: ExtraSlots::default(),
            epoch_info: None,
        }
    }

    /// Like [`new`](Self::new), but joins in the middle of the epoch that `epoch_info` describes.
    #[must_use]
    pub fn resume(committed: Position, remembered: usize, epoch_info: Option<EpochInfo>) -> Self {
        Self { epoch_info, ..Self::new(committed, remembered) }
    }

    /// The followed epoch; 0 before the first.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.tracker.epoch()
    }

    /// Switches to `epoch`, whose history continues from `parent`. Returns the first frame to request from
    /// the new leader, or `None` if the epoch is not newer than the followed one.
    ///
    /// If `parent` is buffered, its chain hash vouches for the frames up to it, so they are kept. All other
    /// uncommitted frames are dropped.
    pub fn handle_epoch(&mut self, epoch: Epoch, parent: Position) -> Option<Seq> {
        if epoch <= self.tracker.epoch() {
            return None;
        }
        self.tracker.follow_epoch(epoch);
        if let Some(info) = &self.epoch_info {
            self.tracker.handle_epoch_info(info);
        }
        if planted(Fault::CompareSeqOnly) {
            return Some(self.last().seq.next());
        }
        let held = self.pending.iter().position(|(position, _)| *position == parent).map_or(0, |at| at + 1);
        self.pending.truncate(held);
        crate::invariant!(
            self.pending.is_empty() || self.last() == parent,
            "uncommitted frames up to {} are kept, but epoch {epoch} continues from {parent}",
            self.last()
        );
        self.recent_chains.truncate_after(self.last().seq);
        self.extra_slots.add(self.last().seq.next().0, 0);
        Some(self.last().seq.next())
    }

    /// Appends the leader's next frame, with an item to return once the frame commits.
    ///
    /// # Errors
    /// The frame does not follow the previous one.
    pub fn handle_frame(&mut self, frame: &Frame<'_>, item: T) -> Result<(), HistoryMismatch> {
        self.receive(frame, self.last())?;
        self.pending.push_back((frame.position(), item));
        Ok(())
    }

    /// Appends a batch of the leader's frames. `item_of` creates the item to return when a frame commits. To
    /// save work, it is called only for the last of several consecutive client requests from one gateway,
    /// because that frame's effect on the sequencing state [overwrites](StreamUpdate::is_superseded) that of
    /// the others. Those frames are then released together.
    ///
    /// # Errors
    /// A frame does not follow the previous one. The stream must not be used afterwards.
    #[inline]
    pub fn handle_frames<'f>(
        &mut self,
        mut frames: impl Iterator<Item = Frame<'f>>,
        mut item_of: impl FnMut(&Frame<'f>) -> T,
    ) -> Result<(), HistoryMismatch> {
        let (mut last, mut next) = (self.last(), frames.next());
        while let Some(frame) = next {
            self.receive(&frame, last)?;
            (last, next) = (frame.position(), frames.next());
            if !next.is_some_and(|next| StreamUpdate::is_superseded(&frame, &next)) {
                self.pending.push_back((last, item_of(&frame)));
            }
        }
        Ok(())
    }

    #[inline]
    fn receive(&mut self, frame: &Frame<'_>, last: Position) -> Result<(), HistoryMismatch> {
        if !frame.follows(last) && !planted(Fault::CompareSeqOnly) {
            let committed = last == self.committed;
            return Err(HistoryMismatch { last, committed, frame: frame.position() });
        }
        self.tracker.handle_frame(frame);
        self.recent_chains.push(frame.position());
        self.extra_slots.add(frame.position().seq.0, frame.header().extra_slots());
        Ok(())
    }

    /// Appends a frame that this sequencer, as a candidate for leader, has fetched from the most up-to-date
    /// logger. The frame will commit in the new epoch. The caller must have checked that it follows the
    /// previous frame.
    pub fn adopt(&mut self, position: Position, item: T) {
        assert!(position.seq > self.last().seq, "{position} is adopted after {}", self.last());
        self.pending.push_back((position, item));
        self.recent_chains.push(position);
    }

    /// Handles an acknowledgement. Returns whether more frames are committed now.
    pub fn handle_ack(&mut self, ack: &Ack) -> bool {
        self.tracker.handle_ack(ack)
    }

    /// Adopts the commit index from the leader's heartbeat, and returns whether it advanced. A lagging
    /// follower depends on this: it cannot count acknowledgements until it reaches the epoch's first frame,
    /// which names the voters.
    pub fn handle_leader_commit(&mut self, epoch: Epoch, committed: Position) -> bool {
        self.tracker.handle_leader_commit(epoch, committed.seq)
    }

    /// The next committed frame that has an item, in order.
    pub fn poll_committed(&mut self) -> Option<(Position, T)> {
        let (position, _) = self.pending.front()?;
        if position.seq > self.tracker.committed() && !planted(Fault::ReleaseBeforeCommit) {
            return None;
        }
        let (position, item) = self.pending.pop_front()?;
        self.committed = position;
        self.extra_slots.discard_upto(position.seq.0.saturating_sub(self.recent_chains.limit as u64));
        Some((position, item))
    }

    /// The last position that was returned as committed.
    #[must_use]
    pub fn committed(&self) -> Position {
        self.committed
    }

    /// The last received position, committed or not.
    #[must_use]
    pub fn last(&self) -> Position {
        self.pending.back().map_or(self.committed, |(position, _)| *position)
    }

    /// The number of commands in the buffered uncommitted frames.
    #[must_use]
    pub fn uncommitted(&self) -> usize {
        // The cast is lossless, because the count is bounded by what fits in memory.
        self.last().seq.0.saturating_sub(self.committed.seq.0) as usize
    }

    /// The [slots](wire::slots) that the buffered uncommitted frames use.
    #[must_use]
    pub fn uncommitted_slots(&self) -> usize {
        self.uncommitted() + self.extra_slots.after(self.committed.seq.0) as usize
    }

    /// The extra ring slots charged for frames above 1 KiB, for the uncommitted and the recently committed frames.
    #[must_use]
    pub fn extra_slots(&self) -> &ExtraSlots {
        &self.extra_slots
    }

    /// The state of the commit rule.
    #[must_use]
    pub fn commit_tracker(&self) -> &CommitTracker {
        &self.tracker
    }

    /// Whether the followed history contains `position`. Returns `None` if that sequence number has not been
    /// received yet, or has been evicted from the window of recent positions.
    #[must_use]
    pub fn holds(&self, position: Position) -> Option<bool> {
        self.recent_chains.chain_at(position.seq).map(|chain| chain == position.chain)
    }
}

/// A sliding window of the chain hashes of the most recent commands.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct RecentChains {
    chains: VecDeque<Chain>,
    /// The sequence number of the newest entry in `chains`.
    last: Seq,
    limit: usize,
}

impl RecentChains {
    fn new(limit: usize, last: Position) -> Self {
        Self { chains: [last.chain].into(), last: last.seq, limit: limit.max(1) }
    }

    /// Adds the commands of the next frame, which ends at `position`.
    #[inline]
    fn push(&mut self, position: Position) {
        for _ in self.last.0..position.seq.0 {
            if self.chains.len() == self.limit {
                self.chains.pop_front();
            }
            self.chains.push_back(position.chain);
        }
        self.last = position.seq;
    }

    fn truncate_after(&mut self, seq: Seq) {
        while self.last > seq {
            self.chains.pop_back();
            self.last = Seq(self.last.0 - 1);
        }
    }

    #[inline]
    fn chain_at(&self, seq: Seq) -> Option<Chain> {
        let back = usize::try_from(self.last.0.checked_sub(seq.0)?).ok()?;
        self.chains.get(self.chains.len().checked_sub(back + 1)?).copied()
    }
}
