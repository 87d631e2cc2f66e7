//! Exponential backoff with rate-limited logging.

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use node::{Clock, Shutdown};
use std::time::Duration;
use wire::Nanos;

/// The initial retry delay. It doubles after every failure, up to `MAX_PAUSE`.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// The interval between two log lines about the same failure.
const LOG_INTERVAL: Nanos = Nanos(60 * Nanos::SECOND.0);
/// How often a backoff sleep checks for shutdown.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Consecutive failures of one operation.
#[derive(Debug)]
pub(crate) struct Retry {
    clock: Clock,
    /// The time of the first failure.
    first_failure: Option<Nanos>,
    /// The time of the last log line.
    logged_at: Option<Nanos>,
    pauses: ExponentialBackoff,
}

impl Retry {
    /// Creates a state without failures.
    pub(crate) fn new(clock: Clock) -> Self {
        let pauses = ExponentialBuilder::new().with_min_delay(FIRST_PAUSE).with_max_delay(MAX_PAUSE);
        Self { clock, first_failure: None, logged_at: None, pauses: pauses.without_max_times().build() }
    }

    /// Records a failure. Returns whether it should be logged.
    pub(crate) fn fail(&mut self) -> bool {
        let now = self.clock.now();
        self.first_failure.get_or_insert(now);
        let is_due = self.logged_at.is_none_or(|logged_at| now.since(logged_at) >= LOG_INTERVAL);
        if is_due {
            self.logged_at = Some(now);
        }
        is_due
    }

    /// The time since the first failure.
    pub(crate) fn elapsed(&self) -> Nanos {
        self.first_failure.map_or(Nanos(0), |first_failure| self.clock.now().since(first_failure))
    }

    /// Resets the backoff after a success. Returns how long the operation had been failing, if at all.
    pub(crate) fn succeed(&mut self) -> Option<Duration> {
        let failed = self.first_failure.map(|_| Duration::from_nanos(self.elapsed().0));
        *self = Self::new(self.clock);
        failed
    }

    /// Sleeps for the next pause of the backoff, or until shutdown.
    pub(crate) fn pause(&mut self, shutdown: &Shutdown) {
        let mut left = self.pauses.next().unwrap_or(MAX_PAUSE);
        while !left.is_zero() && !shutdown.requested() {
            let pause = left.min(POLL_INTERVAL);
            std::thread::park_timeout(pause);
            left -= pause;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_logged_at_once_and_then_seldom() {
        let mut retry = Retry::new(Clock::start());
        assert_eq!(retry.succeed(), None);
        assert!(retry.fail() && !retry.fail() && !retry.fail());
        assert!(retry.succeed().is_some());
        assert!(retry.fail(), "other trouble is news");
    }
}
