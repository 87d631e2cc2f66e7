//! Scheduling for work that depends on the provider or the wallet: due times, retry backoff and
//! dead-lettering.

use crate::time::Time;
use backon::{BackoffBuilder, ExponentialBuilder};
use std::time::Duration;

/// The backoff schedule for failed requests, in seconds. After the last retry, the work is dead-lettered for
/// an operator.
pub const RETRIES: [u64; 9] = [5, 30, 120, 600, 1800, 3600, 7200, 14_400, 28_800];

/// The backoff after `failures` consecutive failures, or `None` if the retries are exhausted. Up to 25%
/// jitter, derived from `id`, keeps retries from all firing together.
pub(crate) fn delay(id: &str, failures: u32) -> Option<Duration> {
    let seconds = *RETRIES.get(usize::try_from(failures).ok()?.checked_sub(1)?)?;
    // FNV-1a spreads the jitter well enough and keeps it deterministic.
    let hash = id.bytes().chain(failures.to_le_bytes()).fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    Some(Duration::from_millis(seconds * 1000 + (hash >> 32) % (seconds * 250)))
}

/// The interval after `earlier` polls or attempts. It begins at `first`, and doubles up to `longest`.
pub(crate) fn doubling(first: Duration, longest: Duration, earlier: u32) -> Duration {
    let intervals = ExponentialBuilder::new().with_min_delay(first).with_max_delay(longest);
    // After 32 doublings, every interval is the longest.
    intervals.with_max_times(32).build().nth(earlier as usize).unwrap_or(longest)
}

/// The scheduling state of a pay-out, a dispute or a debt collection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The number of consecutive failed attempts.
    pub failures: u32,
    /// When the next step is due. `None` if the work is finished or dead-lettered.
    pub due: Option<Time>,
    /// Why the work is dead-lettered and needs an operator.
    pub stopped: Option<String>,
}

impl Progress {
    /// Creates the state for work that is due immediately.
    #[must_use]
    pub fn new(now: Time) -> Self {
        Self { due: Some(now), ..Self::default() }
    }

    /// Whether the work is dead-lettered or backing off.
    pub(crate) fn is_waiting(&mut self, now: Time) -> bool {
        if self.stopped.is_some() {
            self.due = None;
        }
        self.stopped.is_some() || (self.failures > 0 && self.due.is_some_and(|due| due > now))
    }

    /// Counts a failed attempt and schedules a retry, or dead-letters the work if the retries are exhausted.
    pub(crate) fn retry_later(&mut self, id: &str, now: Time, reason: &str, wait: Option<Duration>) {
        self.failures += 1;
        match delay(id, self.failures) {
            Some(delay) => self.due = Some(now.after(delay.max(wait.unwrap_or_default()))),
            None => self.stop(format!("{} attempts have failed; the last one: {reason}", self.failures)),
        }
    }

    /// Resets the backoff after a response. This also revives work that was dead-lettered for exhausting its
    /// retries.
    pub(crate) fn go_on(&mut self, now: Time) {
        if usize::try_from(self.failures).is_ok_and(|failures| failures > RETRIES.len()) {
            self.stopped = None;
        }
        self.failures = 0;
        if self.stopped.is_none() {
            self.due = Some(now);
        }
    }

    /// Makes the work due now without resetting the failure count. Each retry of a request is preceded by a
    /// lookup at the provider. If a successful lookup reset the count, the backoff would never grow.
    pub(crate) fn proceed(&mut self, now: Time) {
        if self.stopped.is_none() {
            self.due = Some(now);
        }
    }

    /// Dead-letters the work for an operator.
    pub(crate) fn stop(&mut self, reason: String) {
        self.stopped = Some(reason);
        self.due = None;
    }

    /// Clears the dead-letter state and the backoff, and makes the work due now.
    pub(crate) fn resume(&mut self, now: Time) {
        *self = Self::new(now);
    }
}
