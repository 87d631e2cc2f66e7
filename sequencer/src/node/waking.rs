//! Decides when the sequencer's thread wakes up. Commands wake it immediately; other input is normally read
//! when it is awake anyway.

use super::{SequencerNode, SequencerPorts, SequencerState};
use bus::{Publication, Socket, Subscription, Transport};
use wire::Nanos;

impl<T: Transport> SequencerNode<T> {
    /// Makes the next receive poll the acknowledgements and the frame stream, which normally do not wake the
    /// thread.
    pub(super) fn schedule_reads(&mut self) {
        self.ports.acks.schedule_read();
        self.ports.subscription.schedule_read();
    }

    /// Whether acknowledgements should wake the leader's thread. They should if its epoch has not started to
    /// commit yet, if it has used more than half of its limit on uncommitted frames, or if it is handing over.
    pub(super) fn needs_acks(&self) -> bool {
        let is_tight = self.following.uncommitted_slots() > self.max_uncommitted() / 2;
        self.leads() && (is_tight || self.handover.is_some() || !self.following.commit_tracker().is_open())
    }

    /// When the next retransmission request to a gateway is due.
    pub(super) fn next_request_at(&self) -> Option<Nanos> {
        match &self.state {
            SequencerState::Leader(leader) if self.handover.is_none() => leader.sequencer.next_deadline(),
            _ => None,
        }
    }

    /// Whether the rest of the cycle can be skipped: no urgent input is pending, and all sequenced frames
    /// have been sent.
    pub(super) fn is_idle(&self, now: Nanos) -> bool {
        let SequencerPorts { control, acks, publication, subscription, catch_up, .. } = &self.ports;
        let has_data = control.is_urgent() || acks.may_have_data() || subscription.may_have_data();
        let is_due = publication
            .next_deadline()
            .into_iter()
            .chain(self.next_request_at())
            .any(|deadline| deadline <= now);
        !has_data && !is_due && !catch_up.is_active() && !self.needs_acks()
    }

    /// The earliest timer deadline, at which the thread must wake even if nothing arrives.
    pub(super) fn deadline(&self) -> Option<Nanos> {
        let role = match &self.state {
            SequencerState::Standby => None,
            SequencerState::Candidate(candidate) => {
                candidate.candidacy.next_deadline().filter(|_| self.ports.control.is_clock_confirmed())
            }
            SequencerState::Leader(_) if self.handover.is_some() => Some(self.next_leader_heartbeat_at),
            SequencerState::Leader(leader) => {
                let tick = self
                    .clock_step
                    .subtract_from(leader.sequencer.idle_since().saturating_add(self.settings.tick_interval));
                let asks = leader.sequencer.next_deadline();
                let silence = leader.gateway_monitor.next_deadline().filter(|_| leader.is_open_stamped);
                // Set no timer for the next scheduled command while it cannot be sequenced, either because
                // `EpochOpen` is still outstanding or because too many frames are uncommitted. An
                // acknowledgement will wake the thread.
                let has_capacity = self.capacity() > 0;
                let step = (leader.is_open_stamped && has_capacity)
                    .then(|| self.clock_step.subtract_from(leader.sequencer.time_limit()));
                let due =
                    asks.into_iter().chain(silence).chain(step).chain([tick, self.next_leader_heartbeat_at]);
                Some(due.min().unwrap_or(tick))
            }
        };
        let ports =
            self.ports.publication.next_deadline().into_iter().chain(self.ports.subscription.next_deadline());
        ports
            .chain(role)
            .chain(self.handover.as_ref().map(|handover| handover.until))
            .chain(self.ports.catch_up.next_deadline())
            .chain(self.ports.control.next_deadline())
            .chain([self.next_heartbeat_at, self.ports.status_publisher.next_deadline()])
            .min()
    }
}
