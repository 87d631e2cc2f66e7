//! Notices a logger whose disk has gone back in time, as after a snapshot of a virtual machine was put back: a new process has the
//! incarnation of the one before, and lacks frames that it has acknowledged.

use super::Supervisor;
use crate::message::NodeHeartbeat;
use crate::planted::{Fault, planted};
use wire::{Epoch, Incarnation, Nanos, NodeId, Seq};

/// The most that one incarnation of a logger has acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Acknowledged {
    incarnation: Incarnation,
    /// The process that reported it. Heartbeats of one process may overtake each other, so only another one can be a suspect.
    token: u64,
    upto: (Epoch, Seq),
    /// A process that lacked some of it, and when that was seen first. It stays a suspect after it has caught up.
    suspect: Option<(u64, Nanos)>,
}

impl Supervisor {
    /// Compares a logger's heartbeat with its earlier ones.
    pub(super) fn check_for_rollback(&mut self, now: Nanos, node: NodeId, heartbeat: &NodeHeartbeat) {
        let NodeHeartbeat { token, incarnation, epoch: promised, position, .. } = *heartbeat;
        let empty = Acknowledged { incarnation, token, upto: (Epoch(0), Seq(0)), suspect: None };
        let known = self.acknowledged.entry(node).or_insert(empty);
        if incarnation > known.incarnation {
            *known = empty;
        }
        if incarnation < known.incarnation || known.suspect.is_some_and(|(suspect, _)| suspect == token) {
            return;
        }
        // In a later epoch a log may be truncated.
        let lacks_frames = promised <= known.upto.0 && (position.epoch, position.seq) < known.upto;
        if lacks_frames && token != known.token && !planted(Fault::TrustOldDisk) {
            known.suspect = Some((token, now));
        } else if let Some(seq) = heartbeat.acknowledged().filter(|seq| (promised, *seq) >= known.upto) {
            (known.token, known.upto) = (token, (promised, seq));
        }
    }

    /// Since when the present process of this logger is known to lack what it has acknowledged.
    pub(super) fn suspected_since(&self, node: NodeId) -> Option<Nanos> {
        let (known, last) = (self.acknowledged.get(&node)?, self.heartbeats.get(&node)?.heartbeat);
        let (token, since) = known.suspect?;
        ((token, known.incarnation) == (last.token, last.incarnation)).then_some(since)
    }

    /// Whether this logger's disk has gone back. One heartbeat is not enough: it may be a late one of a former process.
    pub(super) fn has_rolled_back(&self, node: NodeId) -> bool {
        let times = self.suspected_since(node).zip(self.heartbeats.get(&node));
        times.is_some_and(|(since, last)| last.at.since(since).0 >= self.timeouts.failover.0 / 2)
    }
}
