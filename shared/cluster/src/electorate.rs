//! The set of voting loggers. A vote belongs to one incarnation of a logger, that is, to one copy of its log:
//! a logger that loses data gets a new incarnation number, and must catch up before it votes again.

use serde::{Deserialize, Serialize};
use std::fmt;
use wire::command::{EpochStart, LoggerMember, MAX_LOGGERS};
use wire::{Incarnation, NodeId};

/// One incarnation of a logger. A logger that may have lost acknowledged frames gets a new incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Voter {
    /// The logger.
    pub node: NodeId,
    /// Its incarnation.
    pub incarnation: Incarnation,
}

impl fmt::Display for Voter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.node, self.incarnation)
    }
}

/// A set of voters, with at most one incarnation of each logger and at most [`MAX_LOGGERS`] loggers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Electorate {
    /// Ascending by node.
    voters: Vec<Voter>,
}

impl Electorate {
    /// Creates an electorate. If a logger is listed twice, its later incarnation wins.
    #[must_use]
    pub fn new(voters: impl IntoIterator<Item = Voter>) -> Self {
        let mut electorate = Self::default();
        for voter in voters {
            electorate.insert(voter);
        }
        electorate
    }

    /// The voters that an epoch's first frame lists.
    #[must_use]
    pub fn from_epoch_start(start: &EpochStart) -> Self {
        let seats = start.loggers;
        let count = usize::from(start.logger_count).min(MAX_LOGGERS);
        Self::new(
            seats[..count]
                .iter()
                .map(|seat| Voter { node: { seat.node }, incarnation: { seat.incarnation } }),
        )
    }

    /// Adds a voter. It replaces an earlier incarnation of the same logger.
    pub fn insert(&mut self, voter: Voter) {
        match self.voters.binary_search_by_key(&voter.node, |seated| seated.node) {
            Ok(at) => self.voters[at].incarnation = self.voters[at].incarnation.max(voter.incarnation),
            Err(at) => self.voters.insert(at, voter),
        }
        assert!(self.voters.len() <= MAX_LOGGERS, "an electorate has at most {MAX_LOGGERS} loggers");
    }

    /// The voters as `EpochStart` stores them: a fixed-size array and the number of slots in use.
    #[must_use]
    pub fn to_members(&self) -> ([LoggerMember; MAX_LOGGERS], u16) {
        let mut seats = [LoggerMember::default(); MAX_LOGGERS];
        for (seat, voter) in seats.iter_mut().zip(&self.voters) {
            *seat = LoggerMember { node: voter.node, reserved: [0; 2], incarnation: voter.incarnation };
        }
        (seats, self.voters.len() as u16) // at most MAX_LOGGERS
    }

    /// The number of voters in a majority.
    #[must_use]
    pub fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// Whether this incarnation is among the voters.
    #[must_use]
    pub fn contains(&self, voter: Voter) -> bool {
        self.voters.binary_search(&voter).is_ok()
    }

    /// The voting incarnation of this logger, if it has one.
    #[must_use]
    pub fn incarnation_of(&self, node: NodeId) -> Option<Incarnation> {
        let at = self.voters.binary_search_by_key(&node, |voter| voter.node).ok()?;
        Some(self.voters[at].incarnation)
    }

    /// The voters, ascending by node.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = Voter> + '_ {
        self.voters.iter().copied()
    }

    /// The number of voters.
    #[must_use]
    pub fn len(&self) -> usize {
        self.voters.len()
    }

    /// Whether there are no voters.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.voters.is_empty()
    }
}

impl fmt::Display for Electorate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (at, voter) in self.voters.iter().enumerate() {
            if at > 0 {
                f.write_str(" ")?;
            }
            voter.fmt(f)?;
        }
        f.write_str("}")
    }
}
