//! The commit rule: a frame is committed once a majority of the epoch's voting loggers has acknowledged it in
//! that epoch.
//!
//! A committed frame survives every failover, unless an operator accepts a loss. Acknowledgements from other
//! epochs or other logger incarnations do not count, because their frames may have been replaced or lost.
//!
//! The rule needs only the log, which names the voters, and the acknowledgements. Gateways therefore evaluate
//! it themselves, which saves the network hop of waiting for the leader's commit index.

use crate::electorate::{Electorate, Voter};
use crate::planted::{Fault, planted};
use std::collections::BTreeMap;
use wire::command::{CommitStart, EpochStart};
use wire::{Ack, ClusterCommand, Epoch, Frame, Position, Seq};

/// The maximum number of loggers whose acknowledgements are buffered while the voters are still unknown, that
/// is, until the epoch's first frame arrives.
const MAX_EARLY_ACKS: usize = 16;

/// An epoch's voting loggers, and the frame from which commits can start in it. A node that joins mid-epoch
/// has not seen the epoch's first frames, and needs this to compute the commit index.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EpochInfo {
    /// The epoch.
    pub epoch: Epoch,
    /// The sequence number of its first frame.
    pub seq: Seq,
    /// The sequence number of the epoch's opening frame (`EpochStart`, or `EpochOpen` if the voters changed),
    /// if known. Nothing commits in the epoch until a majority has acknowledged it.
    pub opens_at: Option<Seq>,
    /// The loggers that vote in it.
    pub electorate: Electorate,
}

impl EpochInfo {
    /// Extracts the information from the `EpochStart` frame at position `at`.
    #[must_use]
    pub fn from_start(at: Position, start: &EpochStart) -> Self {
        let opens_at = (start.opening == CommitStart::AtStart).then_some(at.seq);
        Self { epoch: at.epoch, seq: at.seq, opens_at, electorate: Electorate::from_epoch_start(start) }
    }
}

/// Computes the commit index from the acknowledgements of one epoch.
///
/// A position is committed once a majority of the epoch's loggers has acknowledged both it and the epoch's
/// opening frame *in that epoch*. Frames adopted from older epochs therefore commit only after a majority
/// holds a frame of the new epoch. Until then another sequencer could still replace them, even if they are on
/// a majority of disks (figure 8 of the Raft paper).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct CommitTracker {
    epoch: Epoch,
    /// The voters; empty until the epoch's first frame arrives.
    electorate: Electorate,
    /// The sequence number of the epoch's first frame, once it is known.
    start: Option<Seq>,
    /// The sequence number of the epoch's opening frame (`EpochStart`, or `EpochOpen` if the voters changed),
    /// once known. Nothing commits in the epoch until a majority has acknowledged it.
    opens_at: Option<Seq>,
    /// The highest acknowledgement of each voter in this epoch. The network can reorder them.
    acked: BTreeMap<Voter, Seq>,
    /// The commit index. It never decreases, even across epochs.
    committed: Seq,
}

impl CommitTracker {
    /// Creates a tracker with the commit index `committed`. It does not follow an epoch yet.
    #[must_use]
    pub fn new(committed: Seq) -> Self {
        Self { committed, ..Self::default() }
    }

    /// Follows this epoch from now on. Acknowledgements of other epochs no longer count.
    pub fn follow_epoch(&mut self, epoch: Epoch) {
        if !planted(Fault::MixEpochs) {
            self.acked.clear();
        }
        self.epoch = epoch;
        self.electorate = Electorate::default();
        self.start = None;
        self.opens_at = None;
    }

    /// Handles a frame of the epoch's history. Must be called for each frame, in order.
    #[inline]
    pub fn handle_frame(&mut self, frame: &Frame<'_>) {
        let header = frame.header();
        if { header.epoch } != self.epoch || header.kind > Self::LAST_EPOCH_KIND {
            return;
        }
        let at = frame.position();
        match frame.cluster_command() {
            Ok(ClusterCommand::EpochStart(start)) => self.begin(EpochInfo::from_start(at, start)),
            Ok(ClusterCommand::EpochOpen(_)) => self.opens_at = self.opens_at.or(Some(at.seq)),
            _ => return,
        }
        self.advance();
    }

    /// Supplies the followed epoch's voters and opening frame, for a node that joined after the epoch's first
    /// frame.
    pub fn handle_epoch_info(&mut self, started: &EpochInfo) {
        if started.epoch == self.epoch && self.start.is_none() {
            self.begin(started.clone());
            self.advance();
        }
    }

    fn begin(&mut self, started: EpochInfo) {
        let EpochInfo { seq, opens_at, electorate, .. } = started;
        self.acked.retain(|voter, _| electorate.contains(*voter));
        (self.electorate, self.start, self.opens_at) = (electorate, Some(seq), opens_at);
    }

    /// Command kinds above this value cannot start or open an epoch, so the tracker skips decoding them.
    const LAST_EPOCH_KIND: u8 = 0x0F;

    /// Handles an acknowledgement. Returns whether more frames are committed now.
    pub fn handle_ack(&mut self, ack: &Ack) -> bool {
        let voter = self.voter(ack);
        let counts = match self.electorate.is_empty() {
            true => self.acked.len() < MAX_EARLY_ACKS,
            false => self.electorate.contains(voter),
        };
        if !counts || ack.position.epoch != self.epoch && !planted(Fault::MixEpochs) {
            return false;
        }
        let highest = self.acked.entry(voter).or_default();
        if ack.position.seq <= *highest {
            return false;
        }
        *highest = ack.position.seq;
        self.advance()
    }

    /// Adopts the commit index from the leader's heartbeat, which is safe because the leader applies the same
    /// commit rule. Returns whether the commit index advanced.
    pub fn handle_leader_commit(&mut self, epoch: Epoch, committed: Seq) -> bool {
        let advances = epoch == self.epoch && committed > self.committed;
        if advances {
            self.committed = committed;
        }
        advances
    }

    /// The last committed frame.
    #[must_use]
    pub fn committed(&self) -> Seq {
        self.committed
    }

    /// The followed epoch.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Whether the epoch has committed its opening frame (`EpochStart`, or `EpochOpen` if the voters
    /// changed). That also commits all frames inherited from earlier epochs.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.opens_at.is_some_and(|opens_at| self.committed >= opens_at)
    }

    /// Whether a majority of the epoch's loggers holds its first frame. It need not be committed.
    #[must_use]
    pub fn start_is_held(&self) -> bool {
        self.start.is_some_and(|start| self.majority_acked() >= start)
    }

    /// The voters of the followed epoch; empty until its first frame is known.
    #[must_use]
    pub fn electorate(&self) -> &Electorate {
        &self.electorate
    }

    /// Advances `committed` by the commit rule. Returns whether it did.
    fn advance(&mut self) -> bool {
        let opens_at = if planted(Fault::CommitBeforeStart) { Some(Seq(0)) } else { self.opens_at };
        let acked = self.majority_acked();
        let advances = acked > self.committed && opens_at.is_some_and(|opens_at| acked >= opens_at);
        if advances {
            let holders =
                self.electorate.iter().filter(|voter| self.acked.get(voter) >= Some(&acked)).count();
            crate::invariant!(
                2 * holders > self.electorate.len(),
                "frame {acked} commits in epoch {} with only {holders} acknowledgements",
                self.epoch
            );
            self.committed = acked;
        }
        advances
    }

    /// The voter that sent this acknowledgement.
    fn voter(&self, ack: &Ack) -> Voter {
        let other = planted(Fault::CountStaleIncarnation).then(|| self.electorate.incarnation_of(ack.logger));
        Voter { node: ack.logger, incarnation: other.flatten().unwrap_or(ack.incarnation) }
    }

    /// The last frame that a majority of the voters has acknowledged.
    fn majority_acked(&self) -> Seq {
        if self.electorate.is_empty() {
            return Seq(0);
        }
        let mut acked = [Seq(0); wire::command::MAX_LOGGERS];
        for (acked, voter) in acked.iter_mut().zip(self.electorate.iter()) {
            *acked = self.acked.get(&voter).copied().unwrap_or_default();
        }
        acked.sort_unstable_by(|one, other| other.cmp(one));
        acked[self.electorate.majority() - 1]
    }
}
