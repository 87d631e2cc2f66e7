//! Reserves the next epoch for a standby sequencer, so that no Raft round lies on the path of a failover.
//!
//! A reservation is an ordinary grant with unchanged voters, whose holder starts late: when it sees the leader's
//! process exit. The supervisors then record the same epoch as granted. A reservation is never revoked, because
//! the promises of any later epoch fence it. Its number is used up either way.

use super::Supervisor;
use super::sequencers::MAX_SEQUENCER_LAG;
use crate::control_log::ControlRecord;
use std::cmp::Reverse;
use wire::{Epoch, Nanos, NodeId};

/// A live holder is replaced by a better one only after it has held the reservation for this many failover
/// timeouts. Otherwise two standbys that take turns in lagging would fill the control log.
const MIN_TENURE: u64 = 4;

impl Supervisor {
    /// Sets whether epochs may be reserved. That requires that no supervisor of an earlier release can ever read
    /// the control log again, because it would stop at the unknown record.
    pub fn set_may_reserve(&mut self, may_reserve: bool) {
        self.may_reserve = may_reserve;
    }

    /// Reserves the next epoch if none is reserved, or if another standby would now be the better holder.
    pub(super) fn reserve_epoch(&self, now: Nanos) -> Option<ControlRecord> {
        let grant = self.control.highest_grant()?;
        let is_settled = self.leader_heartbeat().is_some_and(|leading| leading.open)
            && self.control.is_reservable()
            && self.highest_promised <= grant.epoch
            && self.replacement_reason(now, grant).is_none();
        if !(self.may_reserve && is_settled) || self.is_deaf(now) {
            return None;
        }
        let (sequencer, nonce) = self.next_sequencer(now, Some((grant.sequencer, grant.nonce)))?;
        let fitness = self.fitness_to_hold(now, sequencer).filter(|_| sequencer != grant.sequencer)?;
        let has_tenure = now.since(self.reserved_at).0 < MIN_TENURE * self.timeouts.failover.0;
        let stays = self.reservation_holder(now).is_some_and(|(holder, _)| {
            has_tenure || self.fitness_to_hold(now, holder).is_some_and(|own| own >= fitness)
        });
        let epoch = Epoch(self.control.last_used_epoch().0 + 1);
        (!stays).then_some(ControlRecord::Reserve { after: grant.epoch, epoch, sequencer, nonce })
    }

    /// Ranks a sequencer as a holder, or returns `None` if it could not lead at once. Only lasting qualities
    /// count, because each change of holder uses up an epoch.
    fn fitness_to_hold(&self, now: Nanos, sequencer: NodeId) -> Option<(Reverse<u8>, bool)> {
        let heartbeat = self.heartbeat_of(now, sequencer)?;
        let is_fit = heartbeat.ready
            && !self.may_hold_lost_frames(heartbeat)
            && self.lag_of(sequencer) < MAX_SEQUENCER_LAG;
        let is_remote = !self.local_sequencers.contains(&sequencer);
        is_fit.then_some((Reverse(self.candidate_rank(now, sequencer)), is_remote))
    }

    /// The process that holds the reservation, if it is live and ready and its epoch is still the highest.
    pub(super) fn reservation_holder(&self, now: Nanos) -> Option<(NodeId, u64)> {
        let reserved = self.control.reservation()?;
        let heartbeat = self.heartbeat_of(now, reserved.sequencer)?;
        let is_highest = self.highest_promised <= reserved.epoch && self.fence < Some(reserved.epoch);
        (heartbeat.ready && heartbeat.token == reserved.nonce && is_highest)
            .then_some((reserved.sequencer, reserved.nonce))
    }

    /// Whether a holder has asked for promises. A logger that has given one has left the granted epoch, so the
    /// leader must change even if the holder was mistaken about the exit.
    pub(super) fn has_holder_started(&self) -> bool {
        self.control.reservation().is_some() && self.highest_promised > self.control.epoch()
    }
}
