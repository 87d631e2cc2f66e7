//! What goes wrong in the sandbox, and how often.

use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Shares between 0 and 1.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Faults {
    /// Requests that are not carried out.
    pub lose: f64,
    /// Requests that are carried out, but answered with an error; and webhooks that come twice.
    pub repeat: f64,
    /// Answers and webhooks that come late.
    pub delay: f64,
    /// The longest delay.
    pub longest_delay: Duration,
    /// The seed of all of it.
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

    /// Waits, if it is time for a delay.
    pub(super) async fn delay(&self, faults: &Faults) {
        if self.happens(faults.delay) {
            let share: f64 = self.0.lock().unwrap_or_else(PoisonError::into_inner).random();
            tokio::time::sleep(faults.longest_delay.mul_f64(share)).await;
        }
    }
}
