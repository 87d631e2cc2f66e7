//! An adaptive failover timeout for the leading sequencer or hot engine. It grows when nodes that are merely
//! slow keep being replaced, and is extended while all hosts are busy executing one long-running command.
//! This module does no I/O.

use wire::Nanos;

/// The number of recent false alarms (replacements of a node that was still alive) tolerated before the
/// failover timeout grows. Tolerating a few keeps a brief overload from delaying the next real failover.
const IGNORED_ALARMS: u32 = 3;
/// The initial decay period. The false alarm count drops by one for each period without a new alarm.
const MIN_DECAY_PERIOD: Nanos = Nanos(5 * Nanos::SECOND.0);
/// The maximum decay period. The period doubles whenever a new false alarm shows that the count decayed too
/// soon.
const MAX_DECAY_PERIOD: Nanos = Nanos(160 * Nanos::SECOND.0);
/// The decay period resets to its minimum once the alarm count has been zero for this many periods.
const DECAY_RESET_PERIODS: u32 = 4;
/// When this host was paused by a long-running command, other hosts are probably executing it too. They may
/// take this many times as long as this host did before they are suspected.
const SLOWEST_PEER: u64 = 3;
/// The maximum by which the failover timeout is extended after the observing node has itself been paused. It
/// bounds the extra delay if the watched node really has failed.
const MAX_TIMEOUT_EXTENSION: Nanos = Nanos(5 * Nanos::SECOND.0);

/// How long an active node may go without a heartbeat before it is considered failed.
///
/// A *false alarm* is the replacement of a node that turns out to be alive. On an overloaded machine that can
/// happen several times a second, interrupting clients each time. The timeout therefore doubles with each
/// false alarm after the first few, and shrinks again as the alarms expire. Real crashes cause no false
/// alarms.
///
/// A long command, such as cancelling a large book, silences every host that executes it. The host that
/// finishes first must not mistake the others for dead. So if the observing node was itself paused when the
/// watched node fell silent, the timeout is extended by several times the length of that pause. A node that
/// hangs alone gets no such allowance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SuspicionTimeout {
    shortest: Nanos,
    longest: Nanos,
    /// The false alarm count as of `last`, before any decay.
    alarms: u32,
    /// The time of the last false alarm.
    last: Nanos,
    memory: Nanos,
    /// When the observer was last able to notice heartbeats.
    observed_at: Option<Nanos>,
    /// The time added to the timeout because the observing node was itself paused. It applies only if the
    /// watched node's last heartbeat arrived before `allowance_until`.
    allowance: Nanos,
    allowance_until: Nanos,
    /// The end of the pause from which `allowance` was computed.
    allowed_at: Nanos,
}

impl SuspicionTimeout {
    /// A timeout between these bounds. If `longest` is below `shortest`, it is always `shortest`.
    #[must_use]
    pub fn new(shortest: Nanos, longest: Nanos) -> Self {
        let longest = longest.max(shortest);
        Self {
            shortest,
            longest,
            alarms: 0,
            last: Nanos(0),
            memory: MIN_DECAY_PERIOD,
            observed_at: None,
            allowance: Nanos(0),
            allowance_until: Nanos(0),
            allowed_at: Nanos(0),
        }
    }

    /// The false alarm count at `now`, after decay.
    fn decayed_count(&self, now: Nanos) -> u32 {
        let expired = now.since(self.last).0 / self.memory.0;
        self.alarms.saturating_sub(u32::try_from(expired).unwrap_or(u32::MAX))
    }

    /// The timeout for a node whose last heartbeat arrives now.
    #[must_use]
    pub fn at(&self, now: Nanos) -> Nanos {
        self.with_backoff(now).saturating_add(self.allowance_at(now))
    }

    /// Records that the observer is running and able to notice heartbeats. It has paused if the previous call
    /// was more than `usual_gap` ago.
    pub fn observe(&mut self, now: Nanos, usual_gap: Nanos) {
        let Some(before) = self.observed_at.replace(now) else { return };
        let pause = now.since(before);
        if pause > usual_gap {
            let allowance = Nanos(pause.0.saturating_mul(SLOWEST_PEER)).min(MAX_TIMEOUT_EXTENSION);
            // Keep a larger timeout extension from an earlier, longer pause until it has run out: other hosts
            // may still be executing the command that caused that pause.
            if allowance >= self.allowance || now.since(self.allowed_at) > self.allowance {
                (self.allowance, self.allowed_at) = (allowance, now);
            }
            // Heartbeats that queued up during this node's pause are read only now, so a peer's last
            // heartbeat can seem to have arrived just after the pause. Extend the timeout in that case too.
            self.allowance_until = now.saturating_add(usual_gap);
        }
    }

    fn allowance_at(&self, silent_since: Nanos) -> Nanos {
        if silent_since < self.allowance_until { self.allowance } else { Nanos(0) }
    }

    fn with_backoff(&self, now: Nanos) -> Nanos {
        let doublings = self.decayed_count(now).saturating_sub(IGNORED_ALARMS);
        let doubled =
            self.shortest.0.checked_shl(doublings).filter(|nanos| nanos >> doublings == self.shortest.0);
        Nanos(doubled.unwrap_or(u64::MAX)).min(self.longest)
    }

    /// Handles a false alarm: a node was replaced and is alive.
    pub fn handle_false_alarm(&mut self, now: Nanos) {
        let calm = self.memory.0.saturating_mul(u64::from(self.alarms + DECAY_RESET_PERIODS));
        let remembered = self.decayed_count(now);
        if now.since(self.last).0 >= calm {
            self.memory = MIN_DECAY_PERIOD;
        } else if remembered < self.alarms {
            self.memory = Nanos(self.memory.0 * 2).min(MAX_DECAY_PERIOD);
        }
        // Once the timeout is at its maximum, further alarms must not count, or it would take longer to
        // decrease.
        let counts = self.with_backoff(now) < self.longest || remembered < IGNORED_ALARMS;
        self.alarms = remembered + u32::from(counts);
        self.last = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const SHORTEST: Nanos = Nanos::from_millis(10);
    const LONGEST: Nanos = Nanos::from_millis(200);
    const SECOND: u64 = Nanos::SECOND.0;

    /// The timeout in milliseconds after each of these false alarms.
    fn after(alarms: &[u64]) -> Vec<u64> {
        let mut timeout = SuspicionTimeout::new(SHORTEST, LONGEST);
        let behind = |at: &u64| {
            timeout.handle_false_alarm(Nanos(*at));
            timeout.at(Nanos(*at)).0 / Nanos::MILLI.0
        };
        alarms.iter().map(behind).collect()
    }

    #[test]
    fn a_few_false_alarms_change_nothing_and_many_increase_the_timeout() {
        let at = |nth: u64| 100 * SECOND + nth * SECOND / 4;
        let storm: Vec<_> = (0..10).map(at).collect();
        assert_eq!(after(&storm), [10, 10, 10, 20, 40, 80, 160, 200, 200, 200]);
        let now_and_then: Vec<_> = (0..5).map(|nth| 100 * SECOND + nth * 300 * SECOND).collect();
        assert_eq!(after(&now_and_then), [10; 5]);
    }

    #[test]
    fn false_alarms_are_forgotten_more_slowly_if_they_return() {
        let mut timeout = SuspicionTimeout::new(SHORTEST, LONGEST);
        (0..5).for_each(|_| timeout.handle_false_alarm(Nanos(100 * SECOND)));
        let shown =
            |timeout: &SuspicionTimeout, second: u64| timeout.at(Nanos(second * SECOND)).0 / Nanos::MILLI.0;
        assert_eq!([100, 104, 105, 110].map(|second| shown(&timeout, second)), [40, 40, 20, 10]);
        timeout.handle_false_alarm(Nanos(106 * SECOND));
        assert_eq!([106, 115, 116, 126].map(|second| shown(&timeout, second)), [40, 40, 20, 10]);
    }

    #[test]
    fn a_configured_timeout_above_the_maximum_stays_constant() {
        let mut timeout = SuspicionTimeout::new(Nanos::SECOND, LONGEST);
        (0..100).for_each(|_| timeout.handle_false_alarm(Nanos(SECOND)));
        assert_eq!(timeout.at(Nanos(SECOND)), Nanos::SECOND);
    }

    #[test]
    fn only_a_silence_that_coincides_with_a_pause_gets_more_time() {
        let ms = Nanos::from_millis;
        let mut timeout = SuspicionTimeout::new(SHORTEST, LONGEST);
        let mut after = |now, silent_since| {
            timeout.observe(ms(now), ms(40));
            timeout.at(ms(silent_since))
        };
        assert_eq!(after(9_000, 9_000), ms(10), "the start is no pause");
        assert_eq!(after(9_040, 9_000), ms(10));
        assert_eq!(after(9_340, 9_040), ms(910));
        assert_eq!(after(9_380, 9_380), ms(10), "this node was heard after the pause");
        assert_eq!(after(9_430, 9_040), ms(910), "a shorter pause has followed");
        assert_eq!(after(99_000, 9_040), ms(5_010));
    }

    proptest! {
        #[test]
        fn the_timeout_is_always_between_its_bounds(
            shortest in 1_u64..u64::MAX, longest in 1_u64..u64::MAX, alarms in prop::collection::vec(0..u64::MAX / 100, 0..100),
        ) {
            let mut timeout = SuspicionTimeout::new(Nanos(shortest), Nanos(longest));
            let mut now = Nanos(0);
            for passes in alarms {
                now = now.saturating_add(Nanos(passes));
                timeout.handle_false_alarm(now);
                let present = timeout.at(now).0;
                prop_assert!((shortest..=longest.max(shortest)).contains(&present));
            }
        }
    }
}
