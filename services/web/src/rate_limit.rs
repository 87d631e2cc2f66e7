//! Limits the requests a second of each address and each key.

use node::TokenBucket;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use wire::Nanos;

/// The number of clients that are remembered. Beyond it idle ones are dropped first, then all.
const MAX_CLIENTS: usize = 1 << 16;

/// The remaining requests of each client.
#[derive(Debug)]
pub(crate) struct RateLimiter<K> {
    rate: u32,
    clients: Mutex<BTreeMap<K, TokenBucket>>,
}

impl<K: Ord> RateLimiter<K> {
    /// Allows `rate` requests a second for each client.
    #[must_use]
    pub(crate) fn new(rate: u32) -> Self {
        Self { rate, clients: Mutex::default() }
    }

    /// Counts requests.
    ///
    /// # Errors
    /// The limit is exceeded. The error is the time to wait.
    pub(crate) fn acquire(&self, now: Nanos, who: K, requests: u32) -> Result<(), Nanos> {
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        if clients.len() >= MAX_CLIENTS && !clients.contains_key(&who) {
            clients.retain(|_, bucket| !bucket.is_full(now));
            if clients.len() >= MAX_CLIENTS {
                clients.clear();
            }
        }
        let bucket = clients.entry(who).or_insert_with(|| TokenBucket::full(self.rate));
        // A batch is never larger than the bucket alone.
        let requests = u64::from(requests.min(self.rate));
        if bucket.take(now, requests) { Ok(()) } else { Err(bucket.wait(now)) }
    }

    /// How many requests a client may send at once, and when that is the whole limit again.
    pub(crate) fn quota(&self, now: Nanos, who: &K) -> Quota {
        let clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        let bucket = clients.get(who).copied().unwrap_or_else(|| TokenBucket::full(self.rate));
        // The highest number that could be taken.
        let (mut low, mut high) = (0, self.rate);
        while low < high {
            let middle = high - (high - low) / 2;
            let mut trial = bucket;
            if trial.take(now, u64::from(middle)) { low = middle } else { high = middle - 1 }
        }
        // A bucket fills up within a second.
        Quota { limit: self.rate, remaining: low, reset: u32::from(low < self.rate) }
    }
}

/// The requests of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Quota {
    /// Requests a second.
    pub(crate) limit: u32,
    /// Requests that are allowed now.
    pub(crate) remaining: u32,
    /// Seconds until the whole limit is allowed again.
    pub(crate) reset: u32,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_client_beyond_its_rate_must_wait() {
        let limiter = RateLimiter::new(2);
        let now = Nanos(9 * Nanos::SECOND.0);
        assert!(limiter.acquire(now, 1, 1).is_ok() && limiter.acquire(now, 1, 1).is_ok());
        assert_eq!(limiter.acquire(now, 1, 1), Err(Nanos(Nanos::SECOND.0 / 2)));
        assert_eq!(limiter.acquire(now, 2, 1), Ok(()));
        assert_eq!(limiter.quota(now, &1), Quota { limit: 2, remaining: 0, reset: 1 });
        assert_eq!(limiter.quota(now, &2), Quota { limit: 2, remaining: 1, reset: 1 });
        assert_eq!(limiter.quota(now, &3), Quota { limit: 2, remaining: 2, reset: 0 });
        assert_eq!(limiter.acquire(Nanos(now.0 + Nanos::SECOND.0 / 2), 1, 1), Ok(()));
    }

    #[test]
    fn the_number_of_remembered_clients_is_bounded() {
        let limiter = RateLimiter::new(1);
        for who in 0..=MAX_CLIENTS {
            assert_eq!(limiter.acquire(Nanos(5), who, 1), Ok(()));
        }
        assert!(limiter.clients.lock().expect("no panic").len() <= MAX_CLIENTS);
    }
}
