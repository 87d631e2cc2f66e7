//! Sheds orders during a [flood](frontend::ClientConnections::is_flooded) of client input.
//!
//! In a flood, a single cycle can read more than the cluster can execute, before any node has time to report
//! overload. The gateway therefore limits its own number of unanswered requests. Only heavy senders are
//! rejected, so that other clients are still served.

/// During a flood of client input, a client's orders are not rejected if the gateway read fewer than this
/// many bytes from it at once.
const MIN_BYTES: usize = 1 << 10;

#[derive(Debug)]
pub(crate) struct FloodWindow {
    /// The initial limit on unanswered requests. Nothing is shed as long as clients stay within it.
    initial_limit: usize,
    /// The current limit on unanswered requests, or `None` when there is no flood.
    current: Option<usize>,
}

impl FloodWindow {
    pub(crate) fn new(initial_limit: usize) -> Self {
        Self { initial_limit, current: None }
    }

    pub(crate) fn set_flooded(&mut self, is_flooded: bool) {
        self.current = is_flooded.then(|| self.current.unwrap_or(self.initial_limit));
    }

    /// Whether to reject the new orders in a read of `bytes` bytes from one client, given the gateway's total
    /// of `unanswered` requests.
    pub(crate) fn rejects(&mut self, bytes: usize, unanswered: usize) -> bool {
        let is_exceeded = self.current.is_some_and(|window| unanswered > window);
        if is_exceeded {
            // Halve the limit for the rest of the flood. This leaves capacity for other clients and gateways,
            // and shorter queues stay in the CPU caches.
            self.current = Some(self.initial_limit / 2);
        }
        is_exceeded && bytes >= MIN_BYTES
    }
}
