//! Whether this sequencer should lead: its clock is confirmed, it gets processor time, and its process is not about to end.

use super::{SequencerNode, SequencerState};
use bus::Transport;
use cluster::NodeHeartbeat;
use wire::Nanos;

impl<T: Transport> SequencerNode<T> {
    /// The time for a stamp.
    pub(super) fn time(&self, now: Nanos) -> Nanos {
        self.clock_step.add_to(now)
    }

    /// Supervisors prefer a ready sequencer, and replace a leader that is not.
    pub(super) fn is_ready(&self) -> bool {
        self.ports.control.is_clock_confirmed()
            && !self.ports.control.stands_still()
            && self.leaving_since.is_none()
    }

    /// Adopts a confirmed step of the clock, and stops leading if a majority has another time.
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

    /// The process is about to end. A leader asks to be replaced, and stamps until it is. Returns true once the process need not wait
    /// any more: it is replaced, no other sequencer is ready, or waiting has taken as long as a failover would.
    pub fn hand_over(&mut self, now: Nanos) -> bool {
        if self.leaving_since.is_none() {
            (self.leaving_since, self.due) = (Some(now), now);
        }
        let is_recent = |at: Nanos| now.since(at) < self.settings.failover;
        !self.leads()
            || !self.successor_heard_at.is_some_and(is_recent)
            || !self.leaving_since.is_some_and(is_recent)
    }
}
