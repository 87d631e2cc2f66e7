//! A node's clock. It is off, drifts, and jumps at times, but never goes back.

use cluster::ClockOffset;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use wire::Nanos;

/// The time that all clocks show, more or less, when a run begins.
pub const START: Nanos = Nanos(1_800_000_000_000_000_000);

/// The clock of one node. It never goes back while a process runs, as with `node::Clock`.
#[derive(Debug)]
pub struct Clock {
    /// The system's clock, which the next process begins with.
    pub system: SimSystemClock,
    /// The difference to the true time, in ns.
    offset: i64,
    /// The drift, in microseconds per second.
    drift_ppm: i64,
    last: Nanos,
}

impl Clock {
    /// A clock with this difference and drift.
    #[must_use]
    pub fn new(offset: i64, drift_ppm: i64) -> Self {
        Self { system: SimSystemClock::default(), offset, drift_ppm, last: Nanos(0) }
    }

    /// The local time at this true time.
    pub fn read(&mut self, now: Nanos) -> Nanos {
        let shown = START.0.saturating_add_signed(self.offset + self.gained(now) + signed(now));
        self.last = self.last.max(Nanos(shown));
        self.last
    }

    /// Sets the clock forward. If `by` is negative, the clock stops for as long.
    pub const fn jump(&mut self, by: i64) {
        self.offset += by;
    }

    /// The process ends. The next one may find the clock set back.
    pub fn restart(&mut self) {
        self.last = Nanos(0);
        self.offset += self.system.0.step.swap(0, Ordering::Relaxed);
        self.system.0.asks_for_restart.store(false, Ordering::Relaxed);
    }

    /// Sets the system's clock, so that it is this far ahead of the true time. The process's clock does not follow.
    pub fn set_system(&mut self, ahead: i64) {
        self.system.0.step.store(ahead - self.offset, Ordering::Relaxed);
    }

    /// The true time at which the clock will show this, to within a microsecond.
    #[must_use]
    pub fn true_time_of(&self, shown: Nanos) -> Nanos {
        if shown == Nanos(u64::MAX) {
            return shown;
        }
        let elapsed = i128::from(shown.0) - i128::from(START.0) - i128::from(self.offset);
        let truth = elapsed * 1_000_000 / i128::from(1_000_000 + self.drift_ppm) + 1;
        Nanos(u64::try_from(truth.max(0)).unwrap_or(u64::MAX))
    }

    fn gained(&self, now: Nanos) -> i64 {
        signed(now) / 1_000_000 * self.drift_ppm
    }
}

/// A run lasts minutes, not centuries.
fn signed(time: Nanos) -> i64 {
    i64::try_from(time.0).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_shows_a_deadline_when_it_says_it_will() {
        for (offset, drift) in [(0, 0), (40_000_000, 200), (-70_000_000, -200)] {
            let mut clock = Clock::new(offset, drift);
            let shown = Nanos(clock.read(Nanos::SECOND).0 + 5_000_000);
            let due = clock.true_time_of(shown);
            assert!(clock.read(due).0.abs_diff(shown.0) < 1_000);
        }
    }

    #[test]
    fn a_clock_that_is_set_back_stands_still_until_the_time_has_caught_up() {
        let mut clock = Clock::new(0, 0);
        let before = clock.read(Nanos(100));
        clock.jump(-50);
        assert_eq!(clock.read(Nanos(120)), before);
        assert_eq!(clock.read(Nanos(160)).0, before.0 + 10);
    }
}

/// The system's clock of a host, as its process sees it.
#[derive(Clone, Debug, Default)]
pub struct SimSystemClock(Arc<SystemState>);

#[derive(Debug, Default)]
struct SystemState {
    step: AtomicI64,
    asks_for_restart: AtomicBool,
}

impl SimSystemClock {
    /// Whether the process wants to end because of a step.
    #[must_use]
    pub fn asks_for_restart(&self) -> bool {
        self.0.asks_for_restart.load(Ordering::Relaxed)
    }
}

impl node::clock::SystemClock for SimSystemClock {
    fn step(&self) -> ClockOffset {
        ClockOffset(self.0.step.load(Ordering::Relaxed))
    }

    fn restart_process(&self) {
        self.0.asks_for_restart.store(true, Ordering::Relaxed);
    }
}
