//! A rate limiter. It uses only integer arithmetic and takes the time as an argument, so it is deterministic.

use wire::Nanos;

/// A token bucket: one token lets one message pass. It is refilled at a constant rate and holds the tokens of
/// one second.
///
/// It counts in billionths of a token: at `rate` tokens a second, `rate` billionths are added each
/// nanosecond.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TokenBucket {
    rate: u32,
    level: u64,
    at: Nanos,
}

/// One token, in the bucket's unit.
const TOKEN: u64 = Nanos::SECOND.0;

impl TokenBucket {
    /// Creates a full bucket, which holds one second's worth of tokens.
    #[must_use]
    pub const fn full(rate: u32) -> Self {
        Self { rate, level: rate as u64 * TOKEN, at: Nanos(0) }
    }

    fn refill(&mut self, now: Nanos) {
        let passed = now.since(self.at).0.min(Nanos::SECOND.0);
        // One second fills an empty bucket, so `passed` is capped at that and the arithmetic cannot overflow.
        let most = u64::from(self.rate) * TOKEN;
        self.level = (self.level + passed * u64::from(self.rate)).min(most);
        self.at = self.at.max(now);
    }

    /// Takes a token for each of these messages. Returns false and takes none if there are too few.
    #[inline]
    pub fn take(&mut self, now: Nanos, messages: u64) -> bool {
        self.refill(now);
        let wanted = messages.saturating_mul(TOKEN);
        let left = self.level.checked_sub(wanted);
        self.level = left.unwrap_or(self.level);
        left.is_some()
    }

    /// Time until a token can be taken.
    #[must_use]
    pub fn wait(&self, now: Nanos) -> Nanos {
        let missing = TOKEN.saturating_sub(self.level).div_ceil(u64::from(self.rate.max(1)));
        self.at.saturating_add(Nanos(missing)).since(now)
    }

    /// Whether the bucket is full and therefore equivalent to a new one.
    #[must_use]
    pub fn is_full(&self, now: Nanos) -> bool {
        let mut filled = *self;
        filled.refill(now);
        filled.level == u64::from(self.rate) * TOKEN
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_client_that_waits_as_long_as_it_is_told_gets_a_token() {
        let mut bucket = TokenBucket::full(3);
        let now = Nanos(5 * TOKEN);
        assert!(bucket.is_full(now) && bucket.take(now, 3) && !bucket.take(now, 1));
        let wait = bucket.wait(now);
        assert!(!bucket.take(Nanos(now.0 + wait.0 - 1), 1) && bucket.take(Nanos(now.0 + wait.0), 1));
        assert_eq!(TokenBucket::full(3).wait(now), Nanos(0));
    }

    proptest! {
        /// The model counts what was taken since each earlier moment at which the bucket may have been full.
        #[test]
        fn no_interval_yields_more_tokens_than_its_share_and_those_of_one_second(
            rate in 1u32..50, steps in prop::collection::vec((0u64..300_000_000, 1u64..4), 1..80),
        ) {
            let mut bucket = TokenBucket::full(rate);
            let (mut now, mut taken) = (1_000_000_000_000, Vec::<(u64, u64)>::new());
            for (passes, messages) in steps {
                now += passes;
                // Each interval that ends now bounds the level: a full bucket, plus the refill, minus the
                // tokens taken.
                let least = taken.iter().enumerate().map(|(from, (began, _))| {
                    let spent: u64 = taken[from..].iter().map(|(_, messages)| messages).sum();
                    let came = u64::from(rate) * (TOKEN + (now - began));
                    came.saturating_sub(spent * TOKEN)
                });
                let left = least.min().unwrap_or(u64::MAX).min(u64::from(rate) * TOKEN);
                let enough = left >= messages * TOKEN;
                prop_assert_eq!(bucket.take(Nanos(now), messages), enough);
                if enough {
                    taken.push((now, messages));
                }
            }
        }
    }
}
