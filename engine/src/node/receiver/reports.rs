//! The receiving thread's reporting: log messages about readiness, instructions to the matching thread, and
//! heartbeats to the cluster.

use super::{PROGRESS_INTERVAL, ReceiverAgent};
use crate::node::shared::{DigestAgreement, Instructions};
use app::Machine;
use bus::Transport;
use cluster::{Message, NodeHeartbeat, Role};
use wire::{Incarnation, Nanos};

/// A summary of false takeovers (in which the replaced engine was still alive) is logged once none has
/// occurred for this long.
const SUMMARY_DELAY: Nanos = Nanos(10 * Nanos::SECOND.0);
/// If false takeovers keep occurring, a summary is logged this long after the first unreported one.
const MAX_SUMMARY_TIME: Nanos = Nanos(60 * Nanos::SECOND.0);

/// Aggregates false takeovers so that a burst of them produces a single log line.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FalseTakeovers {
    /// How many of the `known` false takeovers have been logged.
    reported: u64,
    known: u64,
    /// `first` and `last` are the times of the oldest and newest false takeover not yet logged.
    first: Nanos,
    last: Nanos,
}

/// False takeovers to report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct TakeoverSummary {
    /// The number of false takeovers since the last summary.
    count: u64,
    /// The time between the first and the last of these takeovers.
    within: Nanos,
}

impl FalseTakeovers {
    /// Updates the running total of false takeovers to `known`, and returns a summary if one is due.
    fn poll(&mut self, now: Nanos, known: u64) -> Option<TakeoverSummary> {
        if known > self.known {
            if self.known == self.reported {
                self.first = now;
            }
            (self.known, self.last) = (known, now);
        }
        let count = self.known - self.reported;
        let due = now.since(self.last) >= SUMMARY_DELAY || now.since(self.first) >= MAX_SUMMARY_TIME;
        if count == 0 || !due {
            return None;
        }
        self.reported = self.known;
        Some(TakeoverSummary { count, within: self.last.since(self.first) })
    }
}

impl<T: Transport, M: Machine> ReceiverAgent<T, M> {
    /// Updates the readiness, and logs the progress.
    pub(super) fn update_readiness(&mut self, now: Nanos) {
        if self.gate.epoch().0 == 0 {
            return;
        }
        if let Some(summary) = self.false_takeovers.poll(now, self.failover.false_takeovers()) {
            self.report_false_takeovers(now, summary);
        }
        let (applied, known) = (self.applied(), self.gate.known_committed());
        // If no logger has the next frame, this engine can continue only from a newer snapshot. Report it as
        // not ready, so that the supervisors choose another engine to write one.
        let is_stuck = self.catch_up.is_stuck(&self.progress());
        self.failover.set_blocked(is_stuck || self.quarantine.is_blocked(known));
        self.quarantine.log_stop_reason(now);
        if self.failover.handle_progress(applied.seq, known) {
            if self.failover.is_ready() {
                tracing::info!(%applied, known = known.0, epoch = self.gate.epoch().0, "caught up: ready");
            } else {
                tracing::warn!(%applied, known = known.0, "fallen behind: not ready");
            }
        }
        if !self.failover.is_ready() && !self.quarantine.is_blocked(known) && now >= self.progress_at {
            if self.progress_at != Nanos(0) {
                let rate = applied.seq.0.saturating_sub(self.executed_at_last_progress.0);
                let left = known.0.saturating_sub(applied.seq.0);
                let seconds = left.checked_div(rate).map_or("?".to_owned(), |seconds| seconds.to_string());
                tracing::info!(
                    applied = applied.seq.0,
                    of = known.0,
                    frames_a_second = rate,
                    seconds_left = seconds,
                    "executing the log"
                );
            }
            self.executed_at_last_progress = applied.seq;
            self.progress_at = now.saturating_add(PROGRESS_INTERVAL);
        }
    }

    /// Logs a summary of recent false takeovers. It is a warning because each one briefly delays clients and
    /// an operator can prevent them.
    fn report_false_takeovers(&self, now: Nanos, summary: TakeoverSummary) {
        let millis = |time: Nanos| time.0 as f64 / 1e6;
        tracing::warn!(
            takeovers = summary.count,
            within_seconds = summary.within.0 / Nanos::SECOND.0,
            successor_waits_ms = millis(self.failover.takeover_after(now)),
            described_ms = millis(self.settings.failover_timeouts.takeover),
            "engines took over although the hot one was alive: it got no CPU time for longer than `timing.takeover`. The successor \
             waits longer while that lasts. Give the engines cores or a priority of their own, or raise `timing.takeover`"
        );
    }

    /// Sends new instructions to the matching thread if they have changed. Returns whether they had.
    pub(super) fn instruct(&mut self) -> bool {
        let (generation, term) = (self.generation, self.failover.term());
        let current = self.instructions.publish_after.filter(|_| self.instructions.generation == generation);
        // Start publishing only when caught up, and only after the frames already in the ring. Once started,
        // keep publishing for as long as the role requires it, even if the engine falls behind.
        let may_begin = self.failover.is_ready() && self.retry_at.is_none();
        let publish_after = match current {
            _ if !self.sends_events() => None,
            None if may_begin => Some(self.ring.pushed()),
            unchanged => unchanged,
        };
        // Choose the first event to resend once, when publishing starts, and keep it unchanged afterwards.
        let published = match current {
            None => publish_after.and_then(|_| self.failover.published_before(self.gate.epoch())),
            Some(_) => self.instructions.published_before.map(|(_, next)| next),
        };
        let wanted = Instructions {
            generation,
            token: self.failover.token(),
            term,
            is_hot: self.failover.is_hot(),
            publish_after,
            published_before: published.map(|next| (self.gate.epoch(), next)),
            writes_snapshots: self.failover.writes_snapshots(),
            serves_process: self.serves_process(),
        };
        if wanted == self.instructions {
            return false;
        }
        self.shared.instruct(wanted);
        self.instructions = wanted;
        true
    }

    /// Tells the gateways how far a peer engine has confirmed our digest, if that has changed. The message is
    /// also repeated with every heartbeat. With local events that is enough, and the hot engine's frequent
    /// announcements would otherwise flood the control group.
    pub(super) fn report_confirmed(&mut self, attested: DigestAgreement) {
        if attested != self.attested && !self.multicasts_on_request() {
            self.send_confirmed(attested);
        }
    }

    fn send_confirmed(&mut self, attested: DigestAgreement) {
        if let Some(upto) = attested.position()
            && !self.failover.is_hot()
        {
            self.control.send(Message::Confirmed { token: self.failover.token(), upto });
        }
    }

    /// Sends a heartbeat if one is due, the engine's status has changed, or `urgent` is set. Also repeats the
    /// standing control messages, such as digest mismatches and the claim to be hot.
    pub(super) fn send_heartbeat(&mut self, now: Nanos, urgent: bool) -> usize {
        let epoch = self.gate.epoch();
        // When shutting down, report not ready so that the supervisors replace this engine. Starvation is no such
        // reason: under overload all engines are starved, and the successor already takes over from one that pauses.
        let gives_way = self.shutdown_began_at.is_some();
        let (ready, term) = (self.failover.is_ready() && !gives_way, self.failover.term());
        let token = self.failover.token();
        let changed = self.last_heartbeat.is_none_or(|last| {
            (last.token, last.epoch, last.ready, last.term) != (token, epoch, ready, term)
        });
        let on_request = self.multicasts_on_request();
        if !changed && !urgent && on_request == self.has_announced_requests && now < self.next_heartbeat_at {
            return 0;
        }
        let (incarnation, position) = (Incarnation(0), self.last_committed_applied());
        let digest = self.shared.digest_at(self.generation, position.seq);
        let heartbeat =
            NodeHeartbeat { role: Role::Engine, token, incarnation, epoch, position, ready, term, digest };
        self.control.send(Message::Heartbeat(heartbeat));
        let limits = if self.is_limited_by_configuration() { self.limits.poll(now) } else { None };
        for message in self.divergence.messages(now).into_iter().chain(limits) {
            self.control.send(message);
        }
        if let Some(stopped) = self.quarantine.stop_message(token) {
            self.control.send(Message::EngineStopped(stopped));
        }
        self.send_confirmed(self.attested);
        if on_request {
            self.control.send(Message::MulticastsOnRequest);
        }
        self.has_announced_requests = on_request;
        if let Some(hot) = self.failover.claim() {
            self.control.send(Message::HotEngine(hot));
        }
        self.last_heartbeat = Some(heartbeat);
        self.next_heartbeat_at = now.next_period(self.settings.heartbeat_interval);
        1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_false_takeovers_are_one_summary_and_a_steady_flow_is_one_a_minute() {
        let mut takeovers = FalseTakeovers::default();
        let second = |second: u64| Nanos(1_000 * Nanos::SECOND.0 + second * Nanos::SECOND.0);
        let polled: Vec<_> =
            (0..30).filter_map(|at| Some((at, takeovers.poll(second(at), at.min(7))?.count))).collect();
        assert_eq!(polled, [(17, 7)]);
        let steady: Vec<_> =
            (100..300).filter_map(|at| Some(takeovers.poll(second(at), at - 90)?.count)).collect();
        assert_eq!(steady, [63, 61, 61]);
    }
}
