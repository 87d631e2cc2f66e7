//! A histogram of durations in fixed buckets. Hot threads record without a lock.

use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::{MetricType, TypedMetric};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use wire::Nanos;

/// The upper bound of each bucket, in microseconds: six buckets a decade, from 10 µs to 10 s.
const BUCKETS_US: [u64; 37] = [
    10, 15, 20, 30, 50, 70, 100, 150, 200, 300, 500, 700, 1_000, 1_500, 2_000, 3_000, 5_000, 7_000, 10_000,
    15_000, 20_000, 30_000, 50_000, 70_000, 100_000, 150_000, 200_000, 300_000, 500_000, 700_000, 1_000_000,
    1_500_000, 2_000_000, 3_000_000, 5_000_000, 7_000_000, 10_000_000,
];

/// Entry `n` is the bucket that contains 2^n microseconds, which is where the bucket search starts.
const FIRST_BUCKETS: [u8; 64] = {
    let (mut buckets, mut power, mut bucket) = ([0; 64], 0, 0);
    while power < 64 {
        while bucket < BUCKETS_US.len() && BUCKETS_US[bucket] < 1 << power {
            bucket += 1;
        }
        buckets[power] = bucket as u8;
        power += 1;
    }
    buckets
};

/// A histogram of durations. Clones share the same counters.
#[derive(Clone, Default)]
pub struct Histogram(Arc<Counts>);

struct Counts {
    /// The last bucket holds all longer durations.
    buckets: [AtomicU64; BUCKETS_US.len() + 1],
    sum_ns: AtomicU64,
}

impl Default for Counts {
    fn default() -> Self {
        Self { buckets: std::array::from_fn(|_| AtomicU64::new(0)), sum_ns: AtomicU64::new(0) }
    }
}

impl Histogram {
    /// Records a duration. This takes some nanoseconds and allocates nothing.
    #[inline]
    pub fn record(&self, took: Nanos) {
        self.bucket(took).fetch_add(1, Ordering::Relaxed);
        self.0.sum_ns.fetch_add(took.0, Ordering::Relaxed);
    }

    /// Like `record`, but only for histograms with a single writer. It avoids atomic read-modify-write
    /// instructions, which would wait for the thread's earlier stores to complete.
    #[inline]
    pub fn record_alone(&self, took: Nanos) {
        for (count, more) in [(self.bucket(took), 1), (&self.0.sum_ns, took.0)] {
            count.store(count.load(Ordering::Relaxed).wrapping_add(more), Ordering::Relaxed);
        }
    }

    #[inline]
    fn bucket(&self, took: Nanos) -> &AtomicU64 {
        let micros = took.0.div_ceil(1_000);
        // Jump to a nearby bucket and scan from there. In a binary search, each comparison would have to wait
        // for the previous one.
        let mut bucket = usize::from(FIRST_BUCKETS[micros.checked_ilog2().unwrap_or(0) as usize]);
        while BUCKETS_US.get(bucket).is_some_and(|bound_us| *bound_us < micros) {
            bucket += 1;
        }
        &self.0.buckets[bucket]
    }

    /// The number of durations recorded.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.0.buckets.iter().map(|bucket| bucket.load(Ordering::Relaxed)).sum()
    }
}

impl fmt::Debug for Histogram {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Histogram").field("count", &self.count()).finish()
    }
}

impl TypedMetric for Histogram {
    const TYPE: MetricType = MetricType::Histogram;
}

impl EncodeMetric for Histogram {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let bounds = BUCKETS_US.iter().map(|micros| *micros as f64 / 1e6).chain([f64::INFINITY]);
        let counts = self.0.buckets.iter().map(|bucket| bucket.load(Ordering::Relaxed));
        let buckets: Vec<(f64, u64)> = bounds.zip(counts).collect();
        // Derive the total from the bucket counts just read, so that it is consistent with them despite
        // concurrent writers.
        let count = buckets.iter().map(|(_, count)| count).sum();
        let sum = self.0.sum_ns.load(Ordering::Relaxed) as f64 / 1e9;
        encoder.encode_histogram::<NoLabelSet>(sum, count, &buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        Self::TYPE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_counts_in_the_first_bucket_whose_bound_it_does_not_exceed() {
        let histogram = Histogram::default();
        for took in [0, 10_000, 10_001, 15_000, 10_000_000_000, 10_000_000_001, u64::MAX >> 1] {
            histogram.record(Nanos(took));
        }
        let counts: Vec<_> =
            histogram.0.buckets.iter().map(|bucket| bucket.load(Ordering::Relaxed)).enumerate().collect();
        let filled: Vec<_> = counts.into_iter().filter(|(_, count)| *count > 0).collect();
        assert_eq!(filled, [(0, 2), (1, 2), (36, 1), (37, 2)]);
        assert!(BUCKETS_US.is_sorted());
    }
}
