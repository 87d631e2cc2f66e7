//! A second implementation of the commit rule. It counts every acknowledgement: a frame is committed if a
//! majority of an epoch's own loggers has acknowledged it in that epoch, and the epoch's first frame with it.

use crate::disk::StoredLog;
use std::collections::BTreeMap;
use wire::command::{EpochStart, MAX_LOGGERS};
use wire::{Ack, ClusterCommand, Epoch, Frame, Incarnation, NodeId, Seq};

/// The acknowledgements of one epoch.
#[derive(Debug, Default)]
struct EpochVotes {
    /// The loggers that vote, as the epoch's first frame names them.
    voters: Vec<(NodeId, Incarnation)>,
    /// The number of that frame.
    start: Seq,
    acked: BTreeMap<(NodeId, Incarnation), Seq>,
}

/// The acknowledgements of all epochs.
#[derive(Debug, Default)]
pub(super) struct CommitChecker {
    epochs: BTreeMap<Epoch, EpochVotes>,
}

impl CommitChecker {
    /// Counts the acknowledgement of a logger with this log.
    pub(super) fn handle_ack(&mut self, ack: &Ack, log: &StoredLog) {
        let epoch = ack.position.epoch;
        let epoch_votes = self.epochs.entry(epoch).or_default();
        if epoch_votes.voters.is_empty() {
            let frames = log.written().iter().rev().filter_map(|bytes| Frame::read(bytes).ok());
            let own = frames.take_while(|frame| frame.position().epoch >= epoch);
            for frame in own {
                if let Ok(ClusterCommand::EpochStart(start)) = frame.cluster_command() {
                    (epoch_votes.voters, epoch_votes.start) = (voters_of(start), frame.position().seq);
                }
            }
        }
        let highest = epoch_votes.acked.entry((ack.logger, ack.incarnation)).or_default();
        *highest = ack.position.seq.max(*highest);
    }

    /// The last frame that can be committed by now.
    #[must_use]
    pub(super) fn committed(&self) -> Seq {
        self.epochs.values().map(EpochVotes::committed).max().unwrap_or_default()
    }
}

impl EpochVotes {
    fn committed(&self) -> Seq {
        let acked = |voter: &(NodeId, Incarnation)| self.acked.get(voter).copied().unwrap_or_default();
        let mut held: Vec<_> = self.voters.iter().map(acked).collect();
        held.sort_unstable_by(|one, other| other.cmp(one));
        let by_majority = held.get(self.voters.len() / 2).copied().unwrap_or_default();
        if by_majority >= self.start { by_majority } else { Seq(0) }
    }
}

fn voters_of(start: &EpochStart) -> Vec<(NodeId, Incarnation)> {
    let loggers = start.loggers;
    let count = usize::from(start.logger_count).min(MAX_LOGGERS);
    loggers[..count].iter().map(|member| (member.node, member.incarnation)).collect()
}
