//! Whether the provider and the wallet answer. When one of them is back after an outage, the payments that wait for their
//! next attempt go on at once: their times to wait were meant for an outage that is over.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

/// Requests in a row without an answer that make an outage.
const OUTAGE: u32 = 3;

/// The availability of one service.
#[derive(Debug)]
pub struct Availability {
    unanswered: AtomicU32,
    has_recovered: AtomicBool,
}

impl Default for Availability {
    /// Nothing is known yet: the first answer counts as the end of an outage, since this process may have caused one.
    fn default() -> Self {
        Self { unanswered: AtomicU32::new(OUTAGE), has_recovered: AtomicBool::new(false) }
    }
}

impl Availability {
    /// Takes the status of an answer, or `None` without one.
    pub fn record(&self, status: Option<u16>) {
        match status {
            None | Some(500..) => {
                let _ = self.unanswered.fetch_update(Ordering::AcqRel, Ordering::Acquire, |count| {
                    (count < OUTAGE).then_some(count + 1)
                });
            }
            // Too many requests: more of them at once would not help.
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
        // A few failures among answers are none.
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
