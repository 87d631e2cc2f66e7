//! Random fault injection for the sandbox.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Fault injection settings. Probabilities range from 0 to 1.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Faults {
    /// The probability that a request or webhook is dropped.
    pub lose: f64,
    /// The probability that a request is executed but gets an error response, or that a webhook is sent
    /// twice.
    pub repeat: f64,
    /// The probability that a response or webhook is delayed.
    pub delay: f64,
    /// The longest delay.
    pub longest_delay: Duration,
    /// The seed of the random number generator.
    pub seed: u64,
}

/// A shared source of randomness.
#[derive(Clone, Debug)]
pub(super) struct Dice(Arc<Mutex<SmallRng>>);

impl Dice {
    pub(super) fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(SmallRng::seed_from_u64(seed))))
    }

    pub(super) fn happens(&self, share: f64) -> bool {
        share > 0.0 && self.0.lock().unwrap_or_else(PoisonError::into_inner).random_bool(share.min(1.0))
    }

    /// Sleeps for a random time, with probability `faults.delay`.
    pub(super) async fn delay(&self, faults: &Faults) {
        if self.happens(faults.delay) {
            let share: f64 = self.0.lock().unwrap_or_else(PoisonError::into_inner).random();
            tokio::time::sleep(faults.longest_delay.mul_f64(share)).await;
        }
    }
}
