//! Decides when a change of leader begins.
//!
//! - If the leader's process exits, the standby that holds the reserved epoch starts at once, without waiting for
//!   the supervisors.
//! - If a live leader is replaced, it stops sequencing and lets its uncommitted frames commit. Its successor waits
//!   for that before it asks for promises. Otherwise the new epoch could lack frames that engines have executed,
//!   and they would have to rebuild their state.
//!
//! Neither affects safety. A reserved epoch is a grant like any other, and waiting only delays a grant.

use super::{SequencerNode, SequencerState};
use bus::Transport;
use cluster::planted::{Fault, planted};
use cluster::supervision::MAX_SEQUENCER_LAG;
use cluster::{Grant, NodeHeartbeat};
use wire::{Epoch, Nanos, NodeId};

/// A replaced leader waits at most this fraction of the failover timeout for its frames to commit.
const LEADER_WAIT_DIVISOR: u64 = 5;
/// Its successor waits at most this fraction for the leader, which must be a little longer.
const SUCCESSOR_WAIT_DIVISOR: u64 = 4;

/// A grant that this sequencer has received and does not act on yet.
#[derive(Debug)]
pub(super) struct Handover {
    grant: Grant,
    pub(super) until: Nanos,
}

impl Handover {
    pub(super) fn epoch(&self) -> Epoch {
        self.grant.epoch
    }
}

impl<T: Transport> SequencerNode<T> {
    /// Handles the grant of an epoch. A newer grant ends this sequencer's current role, at once or after the
    /// handover.
    pub(super) fn handle_grant(&mut self, now: Nanos, grant: Grant) {
        if let SequencerState::Leader(leader) = &mut self.state
            && (leader.grant.epoch, leader.grant.nonce) == (grant.epoch, grant.nonce)
        {
            leader.grant.started |= grant.started;
        } else if let Some(handover) = &mut self.handover {
            if grant.epoch >= handover.grant.epoch {
                handover.grant = grant;
            }
        } else if grant.epoch > self.highest_epoch {
            let divisor = if self.leads() { LEADER_WAIT_DIVISOR } else { SUCCESSOR_WAIT_DIVISOR };
            let until = now.saturating_add(Nanos(self.settings.failover.0 / divisor));
            self.handover = Some(Handover { grant, until });
            self.schedule_reads();
        }
    }

    /// Remembers a reservation if it names this process, and otherwise gives up an older one.
    pub(super) fn handle_reservation(&mut self, now: Nanos, reserved: Grant) {
        if self.reservation.as_ref().is_none_or(|(known, _)| known.epoch <= reserved.epoch) {
            self.reservation = self.is_own(&reserved).then_some((reserved, now));
        }
    }

    /// Handles the exit of another sequencer's process. If that was the leader and this standby holds the
    /// reserved epoch, it starts that epoch.
    pub fn handle_exit(&mut self, now: Nanos, sequencer: NodeId) {
        let Some(leading) = self.leader_heartbeat.filter(|_| self.live_leader == Some(sequencer)) else {
            return;
        };
        (self.live_leader, self.due) = (None, now);
        let is_caught_up = !self.ports.catch_up.is_fetching()
            && leading.committed.seq.0 < self.following.last().seq.0 + MAX_SEQUENCER_LAG;
        // A holder that has not heard the supervisors lately may be on a host that an operator has given up, and
        // must not begin a second history there.
        let is_recent = |(_, heard_at): &(Grant, Nanos)| now.since(*heard_at) < self.settings.failover;
        if let Some((reserved, _)) = self.reservation.take().filter(is_recent)
            && reserved.epoch > self.highest_epoch
            && is_caught_up
            && self.is_ready()
        {
            tracing::warn!(epoch = %reserved.epoch, %sequencer, "the leader's process has ended: starting the reserved epoch");
            self.handle_grant(now, reserved);
        }
    }

    /// Notices from a replaced leader's heartbeat that it has stepped down.
    pub(super) fn check_leader_left(&mut self, from: NodeId, heartbeat: &NodeHeartbeat) {
        if self.live_leader == Some(from) && heartbeat.epoch > self.following.epoch() {
            self.live_leader = None;
            self.schedule_reads();
        }
    }

    /// Acts on the pending grant once nothing is left to wait for. Returns a work count.
    pub(super) fn poll_handover(&mut self, now: Nanos) -> usize {
        let Some(Handover { grant, until }) = &self.handover else { return 0 };
        let must_wait = match self.state {
            SequencerState::Leader(_) => {
                self.following.uncommitted() > 0 && self.following.commit_tracker().is_open()
            }
            SequencerState::Standby => {
                let is_heard = now.since(self.leader_heartbeat_at).0 < self.settings.failover.0 / 2;
                self.is_own(grant) && self.live_leader.is_some() && is_heard
            }
            SequencerState::Candidate(_) => false,
        };
        if must_wait && now < *until {
            return 0;
        }
        if self.leads() {
            // The successor is waiting for this heartbeat.
            self.next_heartbeat_at = now;
        }
        self.handover.take().into_iter().for_each(|handover| self.accept_grant(now, handover.grant));
        1
    }

    /// Whether a grant names this process.
    pub(super) fn is_own(&self, grant: &Grant) -> bool {
        grant.sequencer == self.settings.node
            && (grant.nonce == self.settings.token || planted(Fault::ContinueEpoch))
    }
}
