//! The steps of the matching thread's cycle that concern local events.

use super::MatcherAgent;
use crate::node::local_outlet::Audience;
use crate::node::shared::Report;
use anyhow::Context;
use app::Machine;
use bus::{Publication, StreamKind, Transport};
use node::Metrics;
use wire::{DigestAnnouncement, EngineHeartbeat, Nanos, Seq};

/// The most events that are multicast again for a reader that has just left its local engine. It requests
/// earlier ones as retransmissions, at its own pace.
const MAX_RESENT_EVENTS: u64 = 1_024;

impl<T: Transport, M: Machine> MatcherAgent<T, M> {
    /// Registers the counters of computed and multicast events.
    pub fn register_metrics(&self, metrics: &Metrics) {
        self.counters.register(metrics);
    }

    /// Whether the engine sends its events to the group.
    #[must_use]
    pub fn is_multicasting(&self) -> bool {
        !self.is_muted && self.audience != Audience::OwnProcess
    }

    /// Whether the readers in the engine's process may take its events.
    #[must_use]
    pub fn is_serving_process(&self) -> bool {
        self.outlet.as_ref().is_some_and(|outlet| outlet.writer.is_serving())
    }

    fn has_local_events(&self) -> bool {
        self.replica.stream_state().cluster_rules().has_local_events()
    }

    /// Starts or stops serving the engine's process, as the receiving thread has instructed.
    pub(super) fn update_serving(&mut self) {
        let serves = self.instructions.serves_process && self.has_local_events();
        let Some(outlet) = &mut self.outlet else { return };
        if !serves {
            outlet.writer.withdraw();
        } else if !outlet.writer.is_serving() {
            outlet.writer.begin(self.replica.outbound().0);
        }
    }

    /// Shows this cycle's events to the readers in the engine's process, and counts them.
    pub(super) fn finish_events(&mut self) {
        let computed = std::mem::take(&mut self.uncounted_events);
        if computed > 0 {
            self.counters.computed.inc_by(computed);
            self.counters.multicast.inc_by(if self.is_multicasting() { computed } else { 0 });
        }
        let Some(outlet) = self.outlet.as_mut().filter(|outlet| outlet.writer.is_serving()) else { return };
        let executed = self.replica.position().seq;
        let confirmed = if self.instructions.is_hot {
            executed
        } else {
            let Report { generation, attested, .. } = self.shared.report();
            attested.position().filter(|_| generation == self.generation).map_or(Seq(0), |at| at.seq)
        };
        let session = self.names.of(StreamKind::Events, self.publisher.epoch);
        outlet.writer.flush(bus::local_events::Progress { session, executed, confirmed });
    }

    /// Starts the multicast when a reader requests it, and ends it when the last request has expired. Returns
    /// whether there is more to do.
    pub(super) fn follow_requests(&mut self, now: Nanos) -> bool {
        let (is_active, was_multicasting) = (self.has_local_events(), self.is_multicasting());
        let Some(outlet) = &mut self.outlet else { return false };
        let request = self.events.take_multicast_request();
        let audience = outlet.audience(now, is_active, request.is_some());
        let has_changed = std::mem::replace(&mut self.audience, audience) != audience;
        if has_changed {
            self.shared.set_audience(audience);
        }
        match (was_multicasting, self.is_multicasting()) {
            (false, true) => {
                self.events.set_muted(false);
                tracing::info!(position = %self.replica.position(), "multicasting events on request");
            }
            (true, false) => {
                self.events.set_muted(true);
                tracing::info!(position = %self.replica.position(), "no reader requests the multicast");
            }
            _ => {}
        }
        let resend_from = request.and_then(|request| request.resend_from).filter(|_| self.is_multicasting());
        if let Some(first) = resend_from {
            self.events.resend_from(first.max(self.events.next_number().saturating_sub(MAX_RESENT_EVENTS)));
        }
        has_changed || resend_from.is_some()
    }

    /// When this engine is to announce its digest. It does so even while frames wait, because a busy engine
    /// may never catch up with them.
    pub(super) fn announcement_at(&self) -> Option<Nanos> {
        let announces = self.instructions.is_hot && !self.is_muted && self.has_local_events();
        let schedule = self.digest_schedule.as_ref().filter(|_| announces)?;
        schedule.due_at(self.replica.position())
    }

    /// Announces the hot engine's digest if that is due.
    pub(super) fn announce_digest(&mut self, now: Nanos) -> anyhow::Result<()> {
        let (position, digest) = (self.replica.position(), self.replica.digest());
        let is_due = self.announcement_at().is_some_and(|at| now >= at);
        if !is_due || !self.digest_schedule.as_mut().is_some_and(|schedule| schedule.poll(now, position)) {
            return Ok(());
        }
        let EngineHeartbeat { cluster, engine, token, .. } = self.heartbeat;
        let announcement = DigestAnnouncement { cluster, engine, token, position, digest };
        self.heartbeats.send(&announcement.to_bytes()).context("cannot announce the digest")?;
        Ok(())
    }
}
