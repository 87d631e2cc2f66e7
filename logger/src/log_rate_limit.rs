//! Rate-limits diagnostic messages that would otherwise be logged in every duty cycle.

use wire::Nanos;

/// The shortest time between two messages.
const MIN_INTERVAL: Nanos = Nanos::SECOND;

/// Lets one message through in each interval.
#[derive(Clone, Copy, Debug, Default)]
pub struct LogRateLimit {
    again_at: Nanos,
}

impl LogRateLimit {
    /// Whether a message may be logged now.
    pub fn is_due(&mut self, now: Nanos) -> bool {
        let due = now >= self.again_at;
        if due {
            self.again_at = now.saturating_add(MIN_INTERVAL);
        }
        due
    }
}
