//! Tracks a follower's progress, and bounds how stale its state is.
//!
//! A follower's state counts as up to date only if all of these hold, by this process's clock:
//!
//! - A majority of the voting loggers has recently confirmed it ([`archive::Survey`]).
//! - The follower has recently read to the end of the event journal of the logger that it follows.
//! - No event that any logger has reported has stayed unapplied for too long. This condition catches a
//!   follower whose own logger lags.

use crate::EventPosition;
use crate::surveyor::Surveyor;
use cluster::Status;
use cluster::status::Detail;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use wire::{Nanos, NodeId, Outbound};

/// The maximum staleness at which a follower's state counts as current. Beyond it, the follower must not
/// answer queries on behalf of the exchange.
pub const MAX_STALENESS: Nanos = Nanos(2 * Nanos::SECOND.0);
/// A logger's last status report expires after this long.
const STATUS_LIFETIME: Nanos = Nanos(10 * Nanos::SECOND.0);
/// If no logger's status report has arrived this long after startup, for example because of a firewall, the
/// follower stops waiting for one. It then judges its staleness only by the logger that it reads from.
const STATUS_TIMEOUT: Nanos = Nanos(2 * Nanos::SECOND.0);
/// The maximum length of `State::missing`, the list of events that loggers have reported but this follower
/// has not applied.
const MAX_MISSING: usize = 64;
/// The interval over which the event rate is measured.
const SPEED_INTERVAL: Nanos = Nanos::SECOND;

/// The progress of a follower. Clones share it: the following thread writes it, and other threads read it.
#[derive(Clone, Debug, Default)]
pub struct Progress(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    position: EventPosition,
    /// The number of applied events since the start.
    events: u64,
    /// The time of the first update.
    began: Option<Nanos>,
    /// The last time when the followed logger had no more events.
    complete: Option<Nanos>,
    /// Whether the follower has fully caught up since it started or last became too stale. Until it has, the
    /// age of its missing events is unknown.
    caught_up: bool,
    /// Each logger's last reported event, and when that report arrived.
    held: BTreeMap<NodeId, (Outbound, Nanos)>,
    /// Events that loggers have reported but this follower has not applied, in order, each with the time of
    /// its first report.
    missing: VecDeque<(Outbound, Nanos)>,
    speed: Speed,
    /// The survey of the follower, once that runs.
    surveyor: Option<Surveyor>,
}

/// Events per second, measured over the last full interval.
#[derive(Debug, Default)]
struct Speed {
    since: Option<(Nanos, u64)>,
    per_second: u64,
}

impl Speed {
    fn measure(&mut self, now: Nanos, events: u64) {
        let (since, before) = *self.since.get_or_insert((now, events));
        let elapsed = now.since(since);
        if elapsed >= SPEED_INTERVAL {
            let rate = u128::from(events - before) * u128::from(Nanos::SECOND.0) / u128::from(elapsed.0);
            self.per_second = u64::try_from(rate).unwrap_or(u64::MAX);
            self.since = Some((now, events));
        }
    }
}

impl State {
    /// The highest event number in any unexpired logger status.
    fn last_held(&self, now: Nanos) -> Outbound {
        let valid = self.held.values().filter(|(_, reported_at)| now.since(*reported_at) <= STATUS_LIFETIME);
        valid.map(|(last, _)| *last).max().unwrap_or_default()
    }

    /// Drops entries of `missing` that were applied or that no logger has any more, for example after a
    /// recovery. Then updates `caught_up`.
    fn settle(&mut self, now: Nanos) {
        let (position, last) = (self.position.outbound, self.last_held(now));
        while self.missing.front().is_some_and(|(event, _)| *event <= position) {
            self.missing.pop_front();
        }
        while self.missing.back().is_some_and(|(event, _)| *event > last) {
            self.missing.pop_back();
        }
        let patient = now.since(*self.began.get_or_insert(now)) >= STATUS_TIMEOUT;
        if self.complete == Some(now) && self.missing.is_empty() && (patient || !self.held.is_empty()) {
            self.caught_up = true;
        } else if self.staleness(now).is_some_and(|staleness| staleness > MAX_STALENESS) {
            self.caught_up = false;
        }
    }

    fn staleness(&self, now: Nanos) -> Option<Nanos> {
        let complete = self.complete.filter(|_| self.caught_up)?;
        let missing = self.missing.front().map_or(Nanos(0), |(_, since)| now.since(*since));
        Some(now.since(complete).max(missing))
    }
}

impl Progress {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_surveyor(&self, surveyor: Surveyor) {
        self.lock().surveyor = Some(surveyor);
    }

    /// Records a logger's status report. Reports from other roles are ignored.
    pub fn handle_status(&self, now: Nanos, status: &Status) {
        let Detail::Logger { events, .. } = status.detail else { return };
        let mut state = self.lock();
        state.held.insert(status.node, (events, now));
        state.settle(now);
        if events <= state.position.outbound || state.missing.back().is_some_and(|(last, _)| events <= *last)
        {
            return;
        }
        if state.missing.len() == MAX_MISSING {
            // The queue is full, so merge this report into the newest entry and keep that entry's earlier
            // time. This errs on the safe side, because it can only overestimate staleness.
            let newest = state.missing.back_mut().expect("it is full");
            newest.0 = events;
        } else {
            state.missing.push_back((events, now));
        }
    }

    /// Records that `events` more events were applied, up to `position`. `complete` means that the logger had
    /// no more to send.
    pub(crate) fn handle_events(&self, now: Nanos, position: EventPosition, events: u64, complete: bool) {
        let mut state = self.lock();
        state.position = position;
        state.events += events;
        let events = state.events;
        state.speed.measure(now, events);
        if complete {
            state.complete = Some(now);
        }
        state.settle(now);
    }

    /// The last applied event.
    #[must_use]
    pub fn position(&self) -> EventPosition {
        self.lock().position
    }

    /// The number of applied events since the start.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.lock().events
    }

    /// An upper bound on the state's staleness, or `None` if it is unknown, for example just after startup.
    #[must_use]
    pub fn staleness(&self, now: Nanos) -> Option<Nanos> {
        let state = self.lock();
        let confirmed = state.surveyor.as_ref().map_or(Some(Nanos(0)), Surveyor::staleness)?;
        Some(state.staleness(now)?.max(confirmed))
    }

    /// Whether the state is no older than [`MAX_STALENESS`].
    #[must_use]
    pub fn is_current(&self, now: Nanos) -> bool {
        self.staleness(now).is_some_and(|staleness| staleness <= MAX_STALENESS)
    }

    /// How long ago a logger first reported the oldest event that this follower still lacks.
    pub(crate) fn missing_for(&self, now: Nanos) -> Nanos {
        self.lock().missing.front().map_or(Nanos(0), |(_, since)| now.since(*since))
    }

    /// Estimates the time needed to catch up at the current event rate, if that rate is known.
    #[must_use]
    pub fn time_to_catch_up(&self, now: Nanos) -> Option<Nanos> {
        let state = self.lock();
        let missing = state.last_held(now).0.checked_sub(state.position.outbound.0)?;
        let nanos =
            u128::from(missing) * u128::from(Nanos::SECOND.0) / u128::from(state.speed.per_second.max(1));
        (state.speed.per_second > 0).then(|| Nanos(u64::try_from(nanos).unwrap_or(u64::MAX)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::status::Traffic;
    use wire::{Incarnation, Position, Seq};

    const SECOND: u64 = Nanos::SECOND.0;

    fn logger(node: u16, events: u64) -> Status {
        Status {
            cluster: 1,
            node: NodeId(node),
            process: 1,
            at: Nanos(0),
            epoch: wire::Epoch(1),
            position: Position::GENESIS,
            lag: 0,
            traffic: Traffic::default(),
            detail: Detail::Logger {
                incarnation: Incarnation(1),
                promised: wire::Epoch(1),
                acknowledged: Position::GENESIS,
                synced: Seq(0),
                events: Outbound(events),
                segments: 1,
                bytes: 0,
            },
        }
    }

    fn at(event: u64) -> EventPosition {
        EventPosition { outbound: Outbound(event), ..EventPosition::default() }
    }

    #[test]
    fn a_state_stays_current_while_the_logger_repeatedly_has_no_more_events() {
        let progress = Progress::default();
        assert!(!progress.is_current(Nanos(SECOND)), "no event was applied yet");
        progress.handle_status(Nanos(SECOND), &logger(1, 900));
        progress.handle_events(Nanos(SECOND), at(500), 500, false);
        assert_eq!(progress.staleness(Nanos(SECOND)), None);
        progress.handle_events(Nanos(2 * SECOND), at(900), 400, true);
        assert!(progress.is_current(Nanos(4 * SECOND)));
        assert!(
            !progress.is_current(Nanos(4 * SECOND + 1)),
            "the loggers are silent for longer than the bound"
        );
        progress.handle_events(Nanos(9 * SECOND), at(900), 0, true);
        assert_eq!(progress.staleness(Nanos(9 * SECOND)), Some(Nanos(0)));
    }

    #[test]
    fn after_a_start_all_known_events_must_be_applied() {
        let progress = Progress::default();
        // A short file of the journal looks like the end of the journal.
        progress.handle_events(Nanos(SECOND), at(10), 10, true);
        assert!(!progress.is_current(Nanos(SECOND)), "nothing is known of the loggers yet");
        progress.handle_status(Nanos(SECOND + 1), &logger(1, 5_000));
        progress.handle_events(Nanos(SECOND + 2), at(20), 10, true);
        assert!(!progress.is_current(Nanos(SECOND + 2)));
        progress.handle_events(Nanos(SECOND + 3), at(5_000), 4_980, true);
        assert!(progress.is_current(Nanos(SECOND + 3)));

        let isolated = Progress::default();
        isolated.handle_events(Nanos(SECOND), at(10), 10, true);
        isolated.handle_events(Nanos(4 * SECOND), at(10), 0, true);
        assert!(
            isolated.is_current(Nanos(4 * SECOND)),
            "no status reaches this host, and the logger has nothing more"
        );
    }

    #[test]
    fn a_follower_of_a_delayed_logger_is_not_current() {
        let progress = Progress::default();
        progress.handle_status(Nanos(1), &logger(1, 100));
        progress.handle_events(Nanos(1), at(100), 100, true);
        for second in 1..=5 {
            let now = Nanos(second * SECOND);
            progress.handle_status(now, &logger(1, 100));
            progress.handle_status(now, &logger(2, 100 + second));
            progress.handle_events(now, at(100), 0, true);
        }
        assert!(
            !progress.is_current(Nanos(5 * SECOND)),
            "event 101 has been known of for longer than the bound"
        );
        assert_eq!(progress.missing_for(Nanos(5 * SECOND)), Nanos(4 * SECOND));
        progress.handle_events(Nanos(6 * SECOND), at(104), 4, true);
        assert!(!progress.is_current(Nanos(6 * SECOND)), "having been too old, it must have everything once");
        progress.handle_events(Nanos(6 * SECOND), at(105), 1, true);
        assert_eq!(progress.staleness(Nanos(6 * SECOND)), Some(Nanos(0)));
        progress.handle_status(Nanos(7 * SECOND), &logger(2, 106));
        progress.handle_events(Nanos(8 * SECOND), at(105), 0, true);
        assert_eq!(
            progress.staleness(Nanos(8 * SECOND)),
            Some(Nanos(SECOND)),
            "a moment behind is within the bound"
        );
    }

    #[test]
    fn events_that_no_logger_has_any_more_do_not_count_as_missing() {
        let progress = Progress::default();
        progress.handle_status(Nanos(SECOND), &logger(1, 100));
        progress.handle_events(Nanos(SECOND), at(100), 100, true);
        progress.handle_status(Nanos(SECOND), &logger(2, 120));
        // After a recovery (`lockstep recover`) the logger has fewer events.
        progress.handle_status(Nanos(4 * SECOND), &logger(2, 100));
        progress.handle_events(Nanos(4 * SECOND), at(100), 0, true);
        assert!(progress.is_current(Nanos(4 * SECOND)));
        // The events of a logger that goes silent stop counting once its status expires.
        progress.handle_status(Nanos(5 * SECOND), &logger(2, 130));
        progress.handle_events(Nanos(16 * SECOND), at(100), 0, true);
        assert!(progress.is_current(Nanos(16 * SECOND)));
    }

    #[test]
    fn the_time_to_catch_up_follows_from_the_speed() {
        let progress = Progress::default();
        progress.handle_status(Nanos(0), &logger(1, 10_000));
        progress.handle_events(Nanos(0), at(0), 0, false);
        assert_eq!(progress.time_to_catch_up(Nanos(0)), None);
        progress.handle_events(Nanos(2 * SECOND), at(4_000), 4_000, false);
        assert_eq!(progress.time_to_catch_up(Nanos(2 * SECOND)), Some(Nanos(3 * SECOND)));
        // The number of stored missing events is limited.
        for second in 2..500 {
            progress.handle_status(Nanos(second * SECOND), &logger(1, 10_000 + second));
        }
        assert_eq!(progress.lock().missing.len(), MAX_MISSING);
    }
}
