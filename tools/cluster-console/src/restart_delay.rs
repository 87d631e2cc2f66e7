//! The exponential backoff with which a failed node is started again.

use backon::{BackoffBuilder, ExponentialBuilder};
use std::time::Duration;
use wire::Nanos;

const FIRST: Duration = Duration::from_secs(1);
/// A node that has run for this long starts over with the first delay.
const LONGEST: Duration = Duration::from_secs(60);

/// The recent failures of one node.
#[derive(Debug, Default)]
pub(crate) struct RestartDelay {
    failures: usize,
    restarted_at: Nanos,
}

impl RestartDelay {
    /// Notes a failure, and returns how long to wait before the restart.
    pub(crate) fn after_failure(&mut self, now: Nanos) -> Nanos {
        if now.since(self.restarted_at).0 >= LONGEST.as_secs() * Nanos::SECOND.0 {
            self.failures = 0;
        }
        let mut delays = ExponentialBuilder::new()
            .with_min_delay(FIRST)
            .with_max_delay(LONGEST)
            .without_max_times()
            .build();
        let delay = Nanos(delays.nth(self.failures).unwrap_or(LONGEST).as_secs() * Nanos::SECOND.0);
        (self.failures, self.restarted_at) = (self.failures + 1, now.saturating_add(delay));
        delay
    }
}
