//! Sequencers: replaces the leader if it has failed or is stalled, and grants the next epoch.

use super::{LeaderProgress, MAX_DOUBLINGS, Supervisor};
use crate::candidacy::Grant;
use crate::control_log::{ChangeReason, ControlRecord};
use crate::electorate::Voter;
use std::cmp::{Ordering, Reverse};
use wire::{Epoch, Nanos, NodeId};

/// A sequencer is stalled after this many failover timeouts without progress. The number doubles after each
/// replacement that did not help.
const STALLED_AFTER: u64 = 4;
/// A sequencer counts as caught up if it lacks fewer committed commands than this. Nothing is sequenced while a
/// candidate fetches what it lacks. The limit is well above the lag of a healthy standby at the peak rate.
pub const MAX_SEQUENCER_LAG: u64 = 32_768;

impl Supervisor {
    /// Records that a sequencer's process has exited, so that failover need not wait for the timeout. A false
    /// report costs only one unnecessary epoch.
    pub fn handle_exit(&mut self, sequencer: NodeId) {
        self.heartbeats.remove(&sequencer);
        let leads = self.control.highest_grant().is_some_and(|grant| grant.sequencer == sequencer);
        if let Some(leader) = self.leader.as_mut().filter(|_| leads) {
            leader.has_exited = true;
        }
    }

    /// Records the start of an epoch with new loggers once a majority of them holds its first frame. Until
    /// this is recorded, no frame of the epoch is committed, and gateways release none of its events.
    pub(super) fn record_start(&self) -> Option<ControlRecord> {
        let grant = self.control.highest_grant()?;
        let leading = self.leader_heartbeat()?;
        (!grant.started && leading.start_held)
            .then_some(ControlRecord::Started { epoch: grant.epoch, nonce: grant.nonce })
    }

    /// Grants an epoch if there is none, or if the current sequencer must be replaced.
    pub(super) fn grant_epoch(&self, now: Nanos) -> Option<ControlRecord> {
        let Some(grant) = self.control.highest_grant() else {
            let (sequencer, nonce) = self.next_sequencer(now, None)?;
            return self.grant_to(now, ChangeReason::First, sequencer, nonce);
        };
        let current = (grant.sequencer, grant.nonce);
        let why = self.replacement_reason(now, grant)?;
        let (sequencer, nonce) = match why {
            ChangeReason::Membership => current,
            // The holder has started or is about to, and any other choice would interrupt it.
            _ if self.has_holder_started() || self.leader.is_some_and(|leader| leader.has_exited) => {
                self.reservation_holder(now).or_else(|| self.next_sequencer(now, Some(current)))?
            }
            _ => self.next_sequencer(now, Some(current))?,
        };
        self.grant_to(now, why, sequencer, nonce)
    }

    pub(super) fn replacement_reason(&self, now: Nanos, grant: &Grant) -> Option<ChangeReason> {
        let leader = self.leader?;
        let process = self.heartbeat_of(now, grant.sequencer).map(|heartbeat| heartbeat.token);
        if process.is_some_and(|token| token != grant.nonce) {
            return Some(ChangeReason::Restarted);
        }
        if now.since(leader.last_heartbeat) >= self.heartbeat_timeout(&leader) || self.has_holder_started() {
            return Some(ChangeReason::Silent);
        }
        if now.since(leader.last_progress) >= self.stall_timeout()
            && self.sequencer_detector.has_failed(now, leader.last_progress)
        {
            return Some(ChangeReason::Stalled);
        }
        if Some(grant.epoch) <= self.fence {
            return Some(ChangeReason::Requested);
        }
        let leads = leader.heartbeat.is_some_and(|heartbeat| heartbeat.open);
        let current = (grant.sequencer, grant.nonce);
        // A leader that hears too few loggers asks to be replaced. Just after an outage of the whole network,
        // that request is about to be withdrawn.
        let other =
            self.next_sequencer(now, Some(current)).filter(|_| leads && !self.is_newly_reachable(now));
        if other.is_some_and(|(other, _)| self.would_lead_better(now, other, grant.sequencer, &leader)) {
            return Some(ChangeReason::Requested);
        }
        (leads && grant.started && *self.control.next_voters() != grant.loggers)
            .then_some(ChangeReason::Membership)
    }

    /// Whether it helps to replace a live `leader` with the sequencer `other`. Every change interrupts sequencing
    /// and can drop uncommitted commands, which makes engines rebuild and an overload worse.
    fn would_lead_better(
        &self,
        now: Nanos,
        other: NodeId,
        leader: NodeId,
        progress: &LeaderProgress,
    ) -> bool {
        let Some(candidate) = self.heartbeat_of(now, other).filter(|heartbeat| heartbeat.ready) else {
            return false;
        };
        let leading = self.heartbeat_of(now, leader);
        if leading.is_some_and(|heartbeat| !heartbeat.ready) {
            return true;
        }
        // A starved leader stays while it commits. Once its pauses approach the failover timeout, a sequencer
        // that gets CPU time serves clients better.
        let has_paused = now.since(progress.last_progress).0 >= self.timeouts.failover.0 / 2;
        let is_starving = has_paused && leading.is_some_and(|heartbeat| heartbeat.is_starved());
        let is_preferred = match self.candidate_rank(now, other).cmp(&self.candidate_rank(now, leader)) {
            Ordering::Less => true,
            Ordering::Equal => is_starving && !candidate.is_starved(),
            Ordering::Greater => false,
        };
        is_preferred && self.lag_of(other) < MAX_SEQUENCER_LAG
    }

    /// How long an epoch may make no progress before its sequencer is replaced.
    fn stall_timeout(&self) -> Nanos {
        Nanos((self.timeouts.failover.0 * STALLED_AFTER) << self.unsuccessful_epochs.min(MAX_DOUBLINGS))
    }

    /// The timeout for the sequencer's next heartbeat. It is longer before the first one, since the sequencer
    /// must collect promises and fetch the best log.
    pub(super) fn heartbeat_timeout(&self, leader: &LeaderProgress) -> Nanos {
        match leader.heartbeat {
            _ if leader.has_exited => Nanos(0),
            Some(_) => self.sequencer_detector.timeout.at(leader.last_heartbeat),
            None => self.stall_timeout(),
        }
    }

    /// Chooses the sequencer process for the next epoch. In order of importance, it prefers one that:
    ///
    /// 1. is ready: its clock is confirmed, and it is neither deaf nor shutting down,
    /// 2. is not `failed`,
    /// 3. cannot hold frames that were given up,
    /// 4. is caught up, or else lags least, in steps of [`MAX_SEQUENCER_LAG`],
    /// 5. operators have promoted, or at least not drained,
    /// 6. is not starved of CPU time,
    /// 7. is not on this supervisor's host,
    /// 8. shares a process with the hot engine,
    /// 9. has applied the most frames.
    pub(super) fn next_sequencer(&self, now: Nanos, failed: Option<(NodeId, u64)>) -> Option<(NodeId, u64)> {
        let present = self.roster.sequencers.iter().filter_map(|node| {
            let heartbeat = self.heartbeat_of(now, *node)?;
            Some((*node, heartbeat))
        });
        present
            .max_by_key(|(node, heartbeat)| {
                let is_other = failed != Some((*node, heartbeat.token));
                let is_remote = !self.local_sequencers.contains(node);
                let is_with_hot_engine = self
                    .control
                    .hot_engine()
                    .is_some_and(|hot| self.colocated.contains(&(*node, hot.engine)));
                (
                    heartbeat.ready,
                    is_other,
                    !self.may_hold_lost_frames(*heartbeat),
                    Reverse(self.lag_of(*node) / MAX_SEQUENCER_LAG),
                    Reverse(self.candidate_rank(now, *node)),
                    !heartbeat.is_starved(),
                    is_remote,
                    is_with_hot_engine,
                    heartbeat.position.seq,
                    Reverse(*node),
                )
            })
            .map(|(node, heartbeat)| (node, heartbeat.token))
    }

    /// Builds the grant for a sequencer process, if enough loggers are reachable for the epoch to begin.
    fn grant_to(
        &self,
        now: Nanos,
        why: ChangeReason,
        sequencer: NodeId,
        nonce: u64,
    ) -> Option<ControlRecord> {
        let voters = self.control.current_voters();
        let voting = voters.iter().filter(|voter| self.is_present(now, *voter)).count();
        let after = self.control.epoch();
        let epoch = Epoch(self.highest_known_epoch().max(self.fence.unwrap_or_default()).0 + 1);
        if !voters.is_empty() && voting >= voters.majority() {
            let is_holder = self.reservation_holder(now) == Some((sequencer, nonce));
            let epoch = if is_holder { self.control.last_used_epoch() } else { epoch };
            let cold_start_voters = Vec::new();
            let grant = ControlRecord::Grant { after, epoch, sequencer, nonce, cold_start_voters, why };
            return (!self.is_deaf(now)).then_some(grant);
        }
        if !voters.is_empty()
            && let Some(order) = self.record_recovery_order(now)
        {
            return Some(order);
        }
        if !self.may_begin_log && self.is_about_to_begin_log(now) {
            return None;
        }
        if !voters.is_empty() {
            // There is no quorum. The missing voters may still return with their acknowledged frames, so
            // continue without them only if an operator accepts the loss.
            return self.recover(now, epoch, sequencer, nonce);
        }
        let cold_start_voters = self.first_voters(now)?;
        Some(ControlRecord::Grant { after, epoch, sequencer, nonce, cold_start_voters, why })
    }

    /// Chooses the first voting loggers when the supervisors' control log is new. Returns `None` until enough
    /// loggers are reachable. Normally all are required, since any of them could have the most up-to-date
    /// log. After a restore from a backup, the restored log is known to be the most up to date, so a majority
    /// is enough if one of its members has that log.
    pub(super) fn first_voters(&self, now: Nanos) -> Option<Vec<Voter>> {
        let loggers = &self.roster.loggers;
        let present: Vec<_> = loggers.iter().filter_map(|node| self.present_logger(now, *node)).collect();
        let has_restored_log = self.restored_at.is_some_and(|last| {
            let ends_there = |voter: &Voter| {
                self.heartbeat_of(now, voter.node).is_some_and(|heartbeat| heartbeat.position.seq == last)
            };
            // An earlier epoch that failed to start may have appended to the restored log, so that no log
            // ends at `last`. Accept that epoch's voters again.
            let is_repeated = |grant: &Grant| grant.loggers.iter().all(|voter| present.contains(&voter));
            present.iter().any(ends_there) || self.control.highest_grant().is_some_and(is_repeated)
        });
        let needed = if has_restored_log { loggers.len() / 2 + 1 } else { loggers.len().max(1) };
        (present.len() >= needed).then_some(present)
    }
}
