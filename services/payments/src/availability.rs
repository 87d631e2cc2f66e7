//! Detects outages of the provider and the wallet. When an outage ends, payments that are backing off are
//! retried immediately, since the reason for their delay is gone.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

/// The number of consecutive failed requests that counts as an outage.
const OUTAGE: u32 = 3;

/// The availability of one service.
#[derive(Debug)]
pub struct Availability {
    unanswered: AtomicU32,
    has_recovered: AtomicBool,
}

impl Default for Availability {
    /// Starts in the outage state, so that the first response after startup counts as a recovery and payments
    /// that are backing off are retried at once. Their failures may have been caused by the previous process,
    /// not by the remote service.
    fn default() -> Self {
        Self { unanswered: AtomicU32::new(OUTAGE), has_recovered: AtomicBool::new(false) }
    }
}

impl Availability {
    /// Records a response's HTTP status, or `None` if there was no response.
    pub fn record(&self, status: Option<u16>) {
        match status {
            None | Some(500..) => {
                let _ = self.unanswered.try_update(Ordering::AcqRel, Ordering::Acquire, |count| {
                    (count < OUTAGE).then_some(count + 1)
                });
            }
            // Rate limiting does not count as a recovery: a burst of retries would only make it worse.
            Some(429) => {}
            Some(_) => {
                if self.unanswered.swap(0, Ordering::AcqRel) >= OUTAGE {
                    self.has_recovered.store(true, Ordering::Release);
                }
            }
        }
    }

    /// Whether an outage has ended since the last call.
    pub fn take_recovery(&self) -> bool {
        self.has_recovered.swap(false, Ordering::AcqRel)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_ends_once() {
        let provider = Availability::default();
        provider.record(Some(200));
        assert!(provider.take_recovery() && !provider.take_recovery());
        // Scattered failures between successful responses are not an outage.
        for status in [None, Some(503), Some(200), None, Some(404), Some(500), Some(429), None, Some(200)] {
            provider.record(status);
            assert!(!provider.take_recovery());
        }
        for status in [None, Some(429), Some(502), None, None] {
            provider.record(status);
            assert!(!provider.take_recovery());
        }
        provider.record(Some(400));
        assert!(provider.take_recovery());
    }
}
