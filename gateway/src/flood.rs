//! Which orders of a [flood](frontend::ClientConnections::is_flooded) are taken. One cycle then reads more than the cluster can execute,
//! before any node could report that. So the gateway goes by its own unanswered requests.

/// A client that has sent less since its last turn is not part of the flood.
const MIN_BYTES: usize = 1 << 10;

#[derive(Debug)]
pub(crate) struct FloodWindow {
    /// Clients that keep within so many requests have none rejected.
    ordinary: usize,
    /// `None` without a flood.
    present: Option<usize>,
}

impl FloodWindow {
    pub(crate) fn new(ordinary: usize) -> Self {
        Self { ordinary, present: None }
    }

    pub(crate) fn set_flooded(&mut self, is_flooded: bool) {
        self.present = is_flooded.then(|| self.present.unwrap_or(self.ordinary));
    }

    /// Whether the new orders in so many bytes of a client are rejected.
    pub(crate) fn rejects(&mut self, bytes: usize, unanswered: usize) -> bool {
        let is_exceeded = self.present.is_some_and(|window| unanswered > window);
        if is_exceeded {
            // That leaves room for other clients and gateways, and shorter queues stay in the caches.
            self.present = Some(self.ordinary / 2);
        }
        is_exceeded && bytes >= MIN_BYTES
    }
}
