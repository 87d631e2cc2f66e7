//! Decides whether this sequencer is fit to lead: its clock is confirmed, it hears the loggers, and it is not
//! shutting down. It also notices starvation, which the supervisors weigh against the state of the standbys.

use super::{SequencerNode, SequencerState};
use bus::Transport;
use cluster::{Grant, NodeHeartbeat};
use wire::Nanos;

impl<T: Transport> SequencerNode<T> {
    /// Converts the monotonic time `now` to the time used for frame timestamps.
    pub(super) fn time(&self, now: Nanos) -> Nanos {
        self.clock_step.add_to(now)
    }

    /// Whether this sequencer is fit to lead. Supervisors prefer a ready sequencer, and replace an unready
    /// leader when one is available.
    pub(super) fn is_ready(&self) -> bool {
        self.ports.control.is_clock_confirmed() && !self.is_deaf && self.shutdown_began_at.is_none()
    }

    /// Returns whether this process is starved of CPU time, and warns when a leader becomes so.
    pub(super) fn check_starvation(&mut self) -> bool {
        let is_starved = self.ports.control.stands_still();
        if is_starved && !self.was_starved && self.leads() {
            tracing::warn!(
                "this process was stalled for most of the last seconds: give it more CPU time, or promote another sequencer"
            );
        }
        self.was_starved = is_starved;
        is_starved
    }

    /// Notices that this leader can send but not receive. No commands reach such a leader, so the supervisors
    /// would take it for idle until its next tick had failed to commit.
    pub(super) fn check_hearing(&mut self, now: Nanos) {
        let voters = self.following.commit_tracker().electorate();
        let is_deaf = self.quorum.is_lost(now, voters, self.following.committed().seq) && self.leads();
        if is_deaf && !self.is_deaf {
            tracing::warn!("this sequencer hears no majority of the loggers: it asks to be replaced");
        }
        self.is_deaf = is_deaf;
    }

    /// Panics unless `grant` is the newest known one, names this process, and the clock is confirmed.
    pub(super) fn assert_may_lead(&self, grant: &Grant) {
        cluster::invariant!(
            (grant.epoch, grant.nonce) == (self.highest_epoch, self.settings.token),
            "this sequencer leads epoch {} at {}, but its grant is superseded or names another process",
            grant.epoch,
            self.following.last()
        );
        cluster::invariant!(
            self.ports.control.is_clock_confirmed(),
            "this sequencer leads at {} with an unconfirmed clock",
            self.following.last()
        );
    }

    /// Follows any jump of the system clock that the loggers have confirmed. A leader steps down if a
    /// majority of the loggers' hosts disagrees with this node's time.
    pub(super) fn check_clock(&mut self) {
        self.clock_step = self.ports.control.adopted_step();
        let SequencerState::Leader(leader) = &mut self.state else { return };
        leader.sequencer.set_clock_step(self.clock_step);
        if !self.ports.control.is_clock_confirmed() {
            tracing::warn!("a majority of the loggers' hosts has another time: this sequencer stops leading");
            self.step_down(self.highest_epoch);
        }
    }

    pub(super) fn handle_sequencer_heartbeat(&mut self, now: Nanos, heartbeat: &NodeHeartbeat) {
        if heartbeat.ready {
            self.successor_heard_at = Some(now);
        }
    }

    /// Drives a graceful handover during shutdown. A leader asks to be replaced and keeps sequencing in the
    /// meantime.
    ///
    /// Returns true once there is no reason to wait: this sequencer is not the leader, no other sequencer is
    /// ready, or the failover timeout has passed.
    pub fn hand_over(&mut self, now: Nanos) -> bool {
        if self.shutdown_began_at.is_none() {
            (self.shutdown_began_at, self.due) = (Some(now), now);
        }
        let is_recent = |at: Nanos| now.since(at) < self.settings.failover;
        !self.leads()
            || !self.successor_heard_at.is_some_and(is_recent)
            || !self.shutdown_began_at.is_some_and(is_recent)
    }
}
