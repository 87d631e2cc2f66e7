//! Follows the log to learn whether the cluster is [closed](cluster::closure).
//!
//! Only committed frames count. A new leader may drop an uncommitted opening, and the orders that the gateway had
//! admitted because of it would then trade in a closed cluster.

use cluster::{Closure, StreamState};
use std::collections::VecDeque;
use std::fmt;
use wire::{ClusterCommandKind, Frame, Incarnation, NodeId, Seq};

/// The cluster has closed after this gateway incarnation began. The sequencer accepts no further commands from it,
/// because some may be orders that a closed cluster must not execute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FencedByClosure(Closure);

impl fmt::Display for FencedByClosure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the cluster is {}. This gateway exits to drop its requests in flight: start it again",
            self.0
        )
    }
}

impl std::error::Error for FencedByClosure {}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct State {
    closure: Option<Closure>,
    /// Whether the log has the `GatewayOpen` of this incarnation.
    has_begun: bool,
    /// The first closure after that `GatewayOpen`.
    fenced_by: Option<Closure>,
}

/// The state at the committed position, and its changes in the uncommitted frames.
#[derive(Debug, Default)]
pub(crate) struct ClosureTracker {
    committed: State,
    uncommitted: VecDeque<(Seq, State)>,
}

impl ClosureTracker {
    /// Resumes at a snapshot. `own` is this process's incarnation of `gateway`, if it has one.
    pub(crate) fn resume(stream: &StreamState, gateway: NodeId, own: Option<Incarnation>) -> Self {
        let has_begun =
            stream.gateways().any(|(node, last)| (node, Some(last.incarnation)) == (gateway, own));
        let fenced_by = stream.closure().filter(|_| has_begun && stream.fenced_incarnation(gateway) == own);
        Self {
            committed: State { closure: stream.closure(), has_begun, fenced_by },
            uncommitted: VecDeque::new(),
        }
    }

    /// Handles the next sequenced frame. `is_own` says whether this incarnation of the gateway sent it.
    #[inline]
    pub(crate) fn handle_frame(&mut self, frame: &Frame<'_>, is_own: bool) {
        let last = self.uncommitted.back().map_or(&self.committed, |(_, state)| state);
        let kind = frame.header().kind;
        let is_opening = is_own && kind == ClusterCommandKind::GatewayOpen as u8;
        if last.closure.is_none() && kind != ClusterCommandKind::EpochStart as u8 && !is_opening {
            return;
        }
        let next = State {
            closure: Closure::after_frame(last.closure, frame),
            has_begun: last.has_begun || is_opening,
            fenced_by: last.fenced_by.or(Closure::begun_by(frame).filter(|_| last.has_begun)),
        };
        if next != *last {
            self.uncommitted.push_back((frame.position().seq, next));
        }
    }

    /// Forgets the frames after `last`, which a new leader has dropped.
    pub(crate) fn truncate(&mut self, last: Seq) {
        self.uncommitted.retain(|(seq, _)| *seq <= last);
    }

    /// Applies the frames up to the commit index.
    #[inline]
    pub(crate) fn handle_committed(&mut self, committed: Seq) -> Result<(), FencedByClosure> {
        while let Some(&(_, state)) = self.uncommitted.front().filter(|(seq, _)| *seq <= committed) {
            self.committed = state;
            self.uncommitted.pop_front();
        }
        self.committed.fenced_by.map_or(Ok(()), |closure| Err(FencedByClosure(closure)))
    }

    /// The closure at the committed position, if the cluster is closed there.
    #[inline]
    pub(crate) fn closure(&self) -> Option<Closure> {
        self.committed.closure
    }
}
