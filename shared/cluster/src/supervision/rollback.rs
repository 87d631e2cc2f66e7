//! Detects a logger whose disk was rolled back, for example by restoring a virtual machine snapshot. The
//! symptom is a new process that has the same incarnation as its predecessor but lacks frames that the
//! predecessor acknowledged.

use super::Supervisor;
use crate::message::NodeHeartbeat;
use crate::planted::{Fault, planted};
use wire::{Epoch, Incarnation, Nanos, NodeId, Seq};

/// The high-water mark of one logger incarnation's acknowledgements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Acknowledged {
    incarnation: Incarnation,
    /// The process that reported `upto`. Its own heartbeats can be reordered, so only a different process can
    /// be suspected of a rollback.
    token: u64,
    upto: (Epoch, Seq),
    /// A logger process that is suspected of running on a rolled-back disk, because it lacked frames that its
    /// predecessor had acknowledged: its token, and when that was first seen. The process remains a suspect
    /// even after it catches up.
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
        // A log that ends before the last acknowledged frame suggests a disk rollback, unless the logger has
        // since promised a later epoch, whose leader may legitimately have truncated the log.
        let lacks_frames = promised <= known.upto.0 && (position.epoch, position.seq) < known.upto;
        if lacks_frames && token != known.token && !planted(Fault::TrustOldDisk) {
            known.suspect = Some((token, now));
        } else if let Some(seq) = heartbeat.acknowledged().filter(|seq| (promised, *seq) >= known.upto) {
            (known.token, known.upto) = (token, (promised, seq));
        }
    }

    /// When the logger's current process was first seen to lack acknowledged frames, if it was.
    pub(super) fn suspected_since(&self, node: NodeId) -> Option<Nanos> {
        let (known, last) = (self.acknowledged.get(&node)?, self.heartbeats.get(&node)?.heartbeat);
        let (token, since) = known.suspect?;
        ((token, known.incarnation) == (last.token, last.incarnation)).then_some(since)
    }

    /// Whether the logger's disk was rolled back. The suspect must keep sending heartbeats for half a
    /// failover timeout, because a single heartbeat could be a delayed one from an earlier process.
    pub(super) fn has_rolled_back(&self, node: NodeId) -> bool {
        let times = self.suspected_since(node).zip(self.heartbeats.get(&node));
        times.is_some_and(|(since, last)| last.at.since(since).0 >= self.timeouts.failover.0 / 2)
    }
}
