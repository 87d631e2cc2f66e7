//! The loss of a majority of the voting loggers, and the operator's order to continue without them.

use crate::electorate::{Electorate, Voter};
use serde::{Deserialize, Serialize};
use wire::{Epoch, NodeId, Position};

/// A reachable logger and its last log position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SurvivingLogger {
    /// The logger and its incarnation.
    pub voter: Voter,
    /// The last position of its log.
    pub last: Position,
}

/// No epoch can be granted, since a majority of the voting loggers is missing.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct QuorumLoss {
    /// The highest granted epoch.
    pub after: Epoch,
    /// The voting loggers.
    pub voters: Electorate,
    /// The voters whose data is gone for good: each of these loggers has been issued a new incarnation
    /// number, and no longer has the frames that it acknowledged.
    pub replaced: Vec<Voter>,
    /// The loggers that are currently sending heartbeats.
    pub present: Vec<SurvivingLogger>,
    /// The other configured loggers.
    pub missing: Vec<NodeId>,
}

impl QuorumLoss {
    /// Whether the return of the missing loggers would restore a majority of the voters, and with it all
    /// acknowledged frames.
    #[must_use]
    pub fn may_end_by_itself(&self) -> bool {
        self.voters.len() - self.replaced.len() >= self.voters.majority()
    }

    /// Builds the recovery order that an operator sends to accept this loss.
    #[must_use]
    pub fn accept_loss(&self) -> RecoveryOrder {
        RecoveryOrder { after: self.after, loggers: self.present.clone() }
    }

    /// Whether two reports are equal apart from the loggers' log positions. Logs can grow during a quorum
    /// loss, because the sequencer keeps sequencing ticks and the loggers store them, even though nothing
    /// commits.
    #[must_use]
    pub fn names_same_loggers(&self, other: &Self) -> bool {
        let voters = |loss: &Self| loss.present.iter().map(|survivor| survivor.voter).collect::<Vec<_>>();
        let rest = |loss: &Self| Self { present: Vec::new(), ..loss.clone() };
        voters(self) == voters(other) && rest(self) == rest(other)
    }

    /// Whether an operator's recovery `order` still applies to this quorum loss. It must name the same epoch
    /// and the same incarnations of the same loggers, and none of their logs may end earlier than it did when
    /// the operator gave the order.
    #[must_use]
    pub fn is_covered_by(&self, order: &RecoveryOrder) -> bool {
        let holds = |here: &SurvivingLogger, shown: &SurvivingLogger| {
            here.voter == shown.voter
                && (here.last.epoch, here.last.seq) >= (shown.last.epoch, shown.last.seq)
        };
        self.after == order.after
            && self.present.len() == order.loggers.len()
            && self.present.iter().zip(&order.loggers).all(|(here, shown)| holds(here, shown))
    }
}

/// An operator's order to continue with only these loggers, even if they lack committed frames. It is valid
/// only while exactly these loggers are reachable.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RecoveryOrder {
    /// The highest granted epoch that the operator saw.
    pub after: Epoch,
    /// The loggers that the operator saw.
    pub loggers: Vec<SurvivingLogger>,
}
