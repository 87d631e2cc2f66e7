//! Measures how long a client's bytes have waited in its socket, because that time counts towards an order's
//! age.
//!
//! A socket does not say when its bytes arrived, but it says how many there are. The gateway samples that
//! number a few times a second, and only for sockets that have something to read. Reading then works through
//! the samples in order. A gateway that keeps up has none left, and pays nothing for them.

use std::collections::VecDeque;
use wire::Nanos;

/// The interval between samples, which is also the precision of the measurement.
const SAMPLE_INTERVAL: Nanos = Nanos::from_millis(100);
/// A longer time between two polls is taken for a stall of the process.
const MAX_POLL_INTERVAL: Nanos = Nanos::from_millis(500);
/// The maximum number of samples kept for a socket. Further bytes are counted in the last one.
const MAX_SAMPLES: usize = 600;

/// Decides when the sockets are sampled.
#[derive(Debug, Default)]
pub(crate) struct SampleTimer {
    last_poll: Option<Nanos>,
    due: Nanos,
}

impl SampleTimer {
    /// Whether the process has stalled since the last poll.
    pub(crate) fn has_stalled(&self, now: Nanos) -> bool {
        self.last_poll.is_some_and(|last| now.since(last) > MAX_POLL_INTERVAL)
    }

    /// Returns `None` until the sockets are due to be sampled, and then the arrival time to record for the bytes
    /// received since the last sample. That is normally `now`. If the process has stalled, it is the start of
    /// the stall, because rejecting a recent order does less harm than executing an old one.
    pub(crate) fn poll(&mut self, now: Nanos) -> Option<Nanos> {
        let has_stalled = self.has_stalled(now);
        let stalled_at = self.last_poll.replace(now).filter(|_| has_stalled);
        if now < self.due {
            return None;
        }
        self.due = now.saturating_add(SAMPLE_INTERVAL);
        Some(stalled_at.unwrap_or(now))
    }
}

/// The bytes that are known to wait in one socket, as (time of arrival, count), the oldest first.
#[derive(Debug, Default)]
pub(crate) struct WaitingBytes(VecDeque<(Nanos, usize)>);

impl WaitingBytes {
    /// Records that the socket's receive buffer holds `unread` bytes. Any bytes beyond those of earlier samples
    /// get the arrival time `arrived`.
    pub(crate) fn handle_sample(&mut self, arrived: Nanos, unread: usize) {
        let known: usize = self.0.iter().map(|(_, count)| count).sum();
        // Under TLS, a read takes more bytes from the socket than it returns.
        self.remove(known.saturating_sub(unread));
        let (new, is_full) = (unread.saturating_sub(known), self.0.len() == MAX_SAMPLES);
        match self.0.back_mut() {
            Some((_, count)) if is_full => *count += new,
            _ if new > 0 => self.0.push_back((arrived, new)),
            _ => {}
        }
    }

    /// Notes a read of `count` bytes, and returns how long the first of them has waited.
    pub(crate) fn handle_read(&mut self, now: Nanos, count: usize, is_drained: bool) -> Nanos {
        let Some(&(arrived, _)) = self.0.front() else { return Nanos(0) };
        self.remove(if is_drained { usize::MAX } else { count });
        now.since(arrived)
    }

    fn remove(&mut self, mut bytes: usize) {
        while let Some((_, count)) = self.0.front_mut() {
            if *count > bytes {
                *count -= bytes;
                return;
            }
            bytes -= *count;
            self.0.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(millis: u64) -> Nanos {
        Nanos::from_millis(millis)
    }

    #[test]
    fn each_read_of_a_backlog_has_the_wait_of_its_own_bytes() {
        let mut waiting = WaitingBytes::default();
        for (millis, unread) in [(1_000, 100), (2_000, 100), (3_000, 250)] {
            waiting.handle_sample(at(millis), unread);
        }
        let waits = [60, 40, 150, 10].map(|count| waiting.handle_read(at(9_000), count, false));
        assert_eq!(waits, [at(8_000), at(8_000), at(6_000), at(0)]);
    }

    #[test]
    fn bytes_that_tls_has_consumed_do_not_make_later_ones_look_old() {
        let mut waiting = WaitingBytes::default();
        waiting.handle_sample(at(1_000), 100);
        assert_eq!(waiting.handle_read(at(1_010), 70, true), at(10));
        assert_eq!(waiting.handle_read(at(9_000), 70, true), at(0));
    }

    #[test]
    fn bytes_found_after_a_stall_count_from_its_start() {
        let mut timer = SampleTimer::default();
        let samples = [1_000, 1_050, 1_100, 1_150, 16_000].map(|millis| timer.poll(at(millis)));
        assert_eq!(samples, [Some(at(1_000)), None, Some(at(1_100)), None, Some(at(1_150))]);
    }
}
