//! The matching thread's part in local events: it lends events to the readers in the engine's process, tracks
//! the requests for the multicast, and announces the hot engine's digest. No I/O.

use bus::{LocalTiming, LocalWriter};
use node::Metrics;
use node::metrics::Counter;
use wire::{Nanos, Position};

/// Who gets an engine's events, as far as its role lets it publish them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Audience {
    /// The engine always multicasts, because the configuration or the active rules have no local events.
    #[default]
    Everyone,
    /// The engine serves its process, and multicasts because a reader has requested it.
    Requesters,
    /// The engine serves only its process.
    OwnProcess,
}

/// The state of an engine that can serve its process.
#[derive(Debug)]
pub(super) struct LocalOutlet {
    pub(super) writer: LocalWriter,
    timing: LocalTiming,
    /// When the last request for the multicast expires. `None` while the rules have no local events.
    requested_until: Option<Nanos>,
}

impl LocalOutlet {
    pub(super) fn new(writer: LocalWriter, timing: LocalTiming) -> Self {
        Self { writer, timing, requested_until: None }
    }

    /// Returns the current audience. `is_active` says whether the rules have local events, and `is_requested`
    /// whether a request has just arrived. Their activation counts as a request, because readers must first
    /// learn that they have to ask.
    #[inline]
    pub(super) fn audience(&mut self, now: Nanos, is_active: bool, is_requested: bool) -> Audience {
        let running = self.requested_until.filter(|_| !is_requested);
        self.requested_until = is_active.then(|| running.unwrap_or(now.saturating_add(self.timing.lease())));
        match self.requested_until {
            None => Audience::Everyone,
            Some(until) if now < until => Audience::Requesters,
            Some(_) => Audience::OwnProcess,
        }
    }
}

/// Decides when the hot engine announces its digest: after it has executed more, at a limited rate.
#[derive(Debug)]
pub(super) struct DigestSchedule {
    interval: Nanos,
    announced: Position,
    next_at: Nanos,
    /// Whether the announcement was already due in the previous cycle.
    is_deferred: bool,
}

impl DigestSchedule {
    pub(super) fn new(timing: LocalTiming) -> Self {
        Self {
            interval: timing.announcement(),
            announced: Position::GENESIS,
            next_at: Nanos(0),
            is_deferred: false,
        }
    }

    /// When the digest at `position` is to be announced, unless that has been done.
    #[inline]
    pub(super) fn due_at(&self, position: Position) -> Option<Nanos> {
        (position != self.announced).then_some(self.next_at)
    }

    /// Call this in each cycle in which an announcement is due, and send it if the result is true. It waits for
    /// one cycle, so that a gateway on the same thread answers its clients first.
    #[inline]
    pub(super) fn poll(&mut self, now: Nanos, position: Position) -> bool {
        self.is_deferred = !self.is_deferred;
        if !self.is_deferred {
            (self.announced, self.next_at) = (position, now.next_period(self.interval));
        }
        !self.is_deferred
    }
}

/// Counts an engine's events, and those among them that it has multicast.
#[derive(Debug, Default)]
pub(super) struct EventCounters {
    pub(super) computed: Counter,
    pub(super) multicast: Counter,
}

impl EventCounters {
    pub(super) fn register(&self, metrics: &Metrics) {
        metrics.add(
            "lockstep_engine_computed_events",
            "Events that this engine has computed since its start",
            self.computed.clone(),
        );
        metrics.add(
            "lockstep_engine_multicast_events",
            "Computed events that this engine has multicast, without retransmissions",
            self.multicast.clone(),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bus::LocalEvents;

    #[test]
    fn the_multicast_outlasts_the_activation_and_each_request_by_one_lease() {
        let timing = LocalTiming { lead: Nanos::from_millis(5) };
        let mut outlet = LocalOutlet::new(LocalWriter::new(LocalEvents::default()), timing);
        let steps = [
            (0, false, true, Audience::Everyone),
            (500, true, false, Audience::Requesters),
            (599, true, false, Audience::Requesters),
            (600, true, false, Audience::OwnProcess),
            (700, true, true, Audience::Requesters),
            (790, true, true, Audience::Requesters),
            (889, true, false, Audience::Requesters),
            (890, true, false, Audience::OwnProcess),
        ];
        for (millis, is_active, is_requested, audience) in steps {
            assert_eq!(outlet.audience(Nanos::from_millis(millis), is_active, is_requested), audience);
        }
    }
}
