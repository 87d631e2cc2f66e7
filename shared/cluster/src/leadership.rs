//! The latest changes of the leading sequencer and the hot engine, which each supervisor reports in its
//! status.

use crate::control_log::{ChangeReason, ControlRecord};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::fmt;
use wire::{Epoch, Nanos, NodeId, Term};

/// The maximum number of reported changes: they must fit in a status, which is one datagram.
pub const MAX_REPORTED_CHANGES: usize = 12;

/// A leading role that was assigned to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Leadership {
    /// A sequencer became the leader of this epoch.
    Epoch(Epoch),
    /// An engine became the hot engine in this term.
    Term(Term),
}

impl fmt::Display for Leadership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Epoch(epoch) => write!(f, "epoch {epoch}"),
            Self::Term(term) => write!(f, "engine term {term}"),
        }
    }
}

/// One change of leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LeadershipChange {
    /// When this supervisor learned of the change. Changes that predate its process show the process's start
    /// time.
    pub at: Nanos,
    /// The new leadership.
    pub leadership: Leadership,
    /// The node that took on the role.
    pub node: NodeId,
    /// The reason.
    pub why: ChangeReason,
}

/// The latest changes, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeadershipHistory(VecDeque<LeadershipChange>);

impl LeadershipHistory {
    /// Records the leadership change, if any, in a control log record that has taken effect.
    pub fn record(&mut self, now: Nanos, record: &ControlRecord) {
        let (leadership, node, why) = match record {
            ControlRecord::Grant { epoch, sequencer, why, .. } => {
                (Leadership::Epoch(*epoch), *sequencer, *why)
            }
            ControlRecord::HotEngine { hot, why, .. } => (Leadership::Term(hot.term), hot.engine, *why),
            _ => return,
        };
        if self.0.len() == MAX_REPORTED_CHANGES {
            self.0.pop_front();
        }
        self.0.push_back(LeadershipChange { at: now, leadership, node, why });
    }

    /// The retained changes, oldest first.
    #[must_use]
    pub fn to_vec(&self) -> Vec<LeadershipChange> {
        self.0.iter().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::HotEngine;

    #[test]
    fn only_the_latest_changes_of_leadership_are_kept() {
        let mut history = LeadershipHistory::default();
        let hot = |term| HotEngine {
            term: Term(term),
            engine: NodeId(2),
            token: 1,
            successor: None,
            snapshot_writer: None,
        };
        let named = |term| ControlRecord::HotEngine {
            after: Term(term - 1),
            hot: hot(term),
            why: ChangeReason::TookOver,
        };
        for nth in 1..=20 {
            history.record(Nanos(u64::from(nth)), &named(nth));
            history.record(Nanos(u64::from(nth)), &ControlRecord::Started { epoch: Epoch(nth), nonce: 1 });
        }
        let kept = history.to_vec();
        assert_eq!(kept.len(), MAX_REPORTED_CHANGES);
        let last = LeadershipChange {
            at: Nanos(20),
            leadership: Leadership::Term(Term(20)),
            node: NodeId(2),
            why: ChangeReason::TookOver,
        };
        assert_eq!(kept.last(), Some(&last));
        assert_eq!(kept.first().map(|first| first.leadership), Some(Leadership::Term(Term(9))));
    }
}
