//! Measures the secondary site's replication lag, in messages and in time.

use crate::protocol::Stream;
use hdrhistogram::Histogram;
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use wire::Nanos;

/// The upper bound of the delay histogram. Longer delays are clamped to it.
const MAX_DELAY: Nanos = Nanos(3_600 * Nanos::SECOND.0);

/// The replication status of one stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Lag {
    /// Whether the receiving site is connected.
    pub connected: bool,
    /// The number of the last message committed at the primary (sending) site.
    pub known: u64,
    /// The number of the last message that the secondary (receiving) site has on its disk.
    pub held: u64,
    /// The most recent replication delay: the time from sequencing a message until the secondary acknowledged
    /// it as synced.
    pub delay: Nanos,
}

/// Measures the lag of one stream.
#[derive(Debug)]
pub(crate) struct LagMonitor {
    stream: Stream,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    lag: Lag,
    /// The number and time stamp of the last message of each batch that is not acknowledged yet.
    sent: VecDeque<(u64, Nanos)>,
    delays: Histogram<u64>,
}

impl LagMonitor {
    pub(crate) fn new(stream: Stream) -> Self {
        let delays = Histogram::new_with_bounds(1, MAX_DELAY.0, 3).expect("the bounds are in order");
        let state = State { lag: Lag::default(), sent: VecDeque::new(), delays };
        Self { stream, state: Mutex::new(state) }
    }

    pub(crate) fn lag(&self) -> Lag {
        self.state().lag
    }

    /// Records a new connection. `held` is the last message that the secondary already has.
    pub(crate) fn connected(&self, held: u64) {
        let mut state = self.state();
        state.sent.clear();
        (state.lag.connected, state.lag.held) = (true, held);
    }

    pub(crate) fn disconnected(&self) {
        self.state().lag.connected = false;
    }

    /// Records that the primary site has committed messages up to number `known`.
    pub(crate) fn known(&self, known: u64) {
        let mut state = self.state();
        state.lag.known = state.lag.known.max(known);
    }

    /// Records a sent batch, given the number and timestamp of its last message.
    pub(crate) fn sent(&self, last: u64, stamp: Nanos) {
        self.state().sent.push_back((last, stamp));
    }

    /// Records that the secondary site has acknowledged all messages up to number `held`, and measures their
    /// delay.
    pub(crate) fn held(&self, now: Nanos, held: u64) {
        let mut state = self.state();
        state.lag.held = held;
        while let Some(&(_, stamp)) = state.sent.front().filter(|(last, _)| *last <= held) {
            state.sent.pop_front();
            state.lag.delay = now.since(stamp);
            let delay = state.lag.delay.0;
            state.delays.saturating_record(delay);
        }
    }

    /// Logs percentiles of the replication delays measured since the last call, if there are any.
    pub(crate) fn log_delays(&self) {
        let mut state = self.state();
        if !state.delays.is_empty() {
            let millis = |quantile| state.delays.value_at_quantile(quantile) as f64 / 1e6;
            tracing::info!(
                stream = %self.stream, held = state.lag.held, of = state.lag.known,
                pieces = state.delays.len(), delay_ms_p50 = millis(0.5), delay_ms_p99 = millis(0.99), "shipped"
            );
            state.delays.reset();
        }
    }

    // The state consists of plain values, so a panic under this lock leaves it valid.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
