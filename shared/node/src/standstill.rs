//! Detects a node that is stalled most of the time, in pauses that are each too short to trigger a failover.
//! This happens in a throttled container or a starved virtual machine. The module does no I/O.

use wire::Nanos;

/// The time over which pauses are added up.
const WINDOW: Nanos = Nanos(2 * Nanos::SECOND.0);
/// Each pause is capped at this length, so that a single long one cannot mark the node as stalled.
const LONGEST_PAUSE: Nanos = Nanos(WINDOW.0 / 4);

/// Detects a stalled node by adding up how late one of its periodic tasks runs.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Standstill {
    counted: Nanos,
    late: Nanos,
    /// The CPU time of the process when the window began.
    worked: Nanos,
    stands_still: bool,
}

impl Standstill {
    /// Records that a task that is due every `interval` ran `gap` after its previous run. `cpu_time` returns
    /// the process's CPU time and is called once per window.
    pub(crate) fn record(&mut self, gap: Nanos, interval: Nanos, cpu_time: impl FnOnce() -> Nanos) {
        let late = gap.since(interval).min(LONGEST_PAUSE);
        self.late = self.late.saturating_add(late);
        self.counted = self.counted.saturating_add(interval).saturating_add(late);
        if self.counted >= WINDOW {
            // Hysteresis prevents leadership from flapping: a node becomes stalled above 3/4 of the window,
            // and recovers at 1/2.
            let quarters = if self.stands_still { 2 } else { 3 };
            // Do not count time spent on the CPU as stalled. An overloaded node also runs late, but a new
            // leader would be just as overloaded.
            let worked = cpu_time();
            let still = self.late.min(self.counted.since(worked.since(self.worked)));
            *self = Self { stands_still: 4 * still.0 > quarters * self.counted.0, worked, ..Self::default() };
        }
    }

    pub(crate) fn stands_still(&self) -> bool {
        self.stands_still
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Nanos = Nanos::from_millis(5);

    /// Simulates five seconds in which the node alternately runs for `runs` ms and stalls for `stands` ms.
    fn run(standstill: &mut Standstill, runs: u64, stands: u64) -> bool {
        for _ in 0..5_000 / (runs + stands) {
            (1..runs / 5).for_each(|_| standstill.record(INTERVAL, INTERVAL, Nanos::default));
            standstill.record(Nanos::from_millis(5 + stands), INTERVAL, Nanos::default);
        }
        standstill.stands_still()
    }

    #[test]
    fn nine_tenths_count_however_they_are_cut_and_end_with_the_pauses() {
        for (runs, stands) in [(5, 45), (10, 90), (80, 720)] {
            let mut standstill = Standstill::default();
            assert!(run(&mut standstill, runs, stands), "{runs} and {stands} ms");
            assert!(!run(&mut standstill, 100, 0));
        }
    }

    #[test]
    fn a_node_that_is_late_because_it_works_does_not() {
        for (works, stands_still) in [(20, false), (5, true)] {
            let mut standstill = Standstill::default();
            for cycle in 1..=100 {
                standstill.record(Nanos::from_millis(50), INTERVAL, || Nanos::from_millis(cycle * works));
            }
            assert_eq!(standstill.stands_still(), stands_still, "{works} of 50 ms");
        }
    }

    #[test]
    fn half_of_the_time_or_one_long_pause_does_not() {
        let mut standstill = Standstill::default();
        assert!(!run(&mut standstill, 50, 50));
        standstill.record(Nanos(60 * Nanos::SECOND.0), INTERVAL, Nanos::default);
        for _ in 0..1_000 {
            standstill.record(INTERVAL, INTERVAL, Nanos::default);
            assert!(!standstill.stands_still());
        }
    }
}
