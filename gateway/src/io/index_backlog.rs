//! Tells when ledger batches must wait for the index of used ids. They bring ids faster than a busy host can index them, and engines
//! refuse every transfer once the index is further behind than they remember. No I/O.

use wire::{Nanos, Outbound};

/// An index that has taken no event for this time is not waited for: its disk may have failed.
const PATIENCE: Nanos = Nanos(10 * Nanos::SECOND.0);

#[derive(Debug)]
pub(super) struct IndexBacklog {
    /// Events by which the index may be behind. Each has one id at most.
    limit: u64,
    received: Outbound,
    indexed: Outbound,
    /// When the index has last taken events, or had all.
    progress_at: Nanos,
    is_working: bool,
}

impl IndexBacklog {
    /// Engines remember so many ids. Half of them are left for what is in flight.
    pub(super) fn new(remembered_ids: u32) -> Self {
        let limit = u64::from(remembered_ids / 2);
        Self { limit, received: Outbound(0), indexed: Outbound(0), progress_at: Nanos(0), is_working: false }
    }

    /// The gateway has received this event.
    #[inline]
    pub(super) fn handle_event(&mut self, event: Outbound) {
        self.received = event;
    }

    /// The index has the events up to this one.
    pub(super) fn handle_indexed(&mut self, now: Nanos, indexed: Outbound) {
        if indexed != self.indexed || indexed >= self.received {
            (self.indexed, self.progress_at) = (indexed, now);
        }
        self.is_working = now.since(self.progress_at) < PATIENCE;
    }

    /// Whether an index that has the events up to this one is to be waited for.
    pub(super) fn is_too_long(&self, indexed: Outbound) -> bool {
        self.is_working && self.received.0.saturating_sub(indexed.0) > self.limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_is_waited_for_while_it_is_far_behind_and_makes_progress() {
        let mut backlog = IndexBacklog::new(100);
        let mut step = |second: u64, received, indexed| {
            backlog.handle_event(Outbound(received));
            backlog.handle_indexed(Nanos((1_000 + second) * Nanos::SECOND.0), Outbound(indexed));
            backlog.is_too_long(Outbound(indexed))
        };
        assert!(!step(0, 500, 0), "it has never worked");
        assert!(!step(1, 500, 450));
        assert!(step(2, 501, 450));
        assert!(step(10, 502, 450));
        assert!(!step(11, 503, 450), "it stands still");
        assert!(step(12, 900, 451));
        assert!(!step(13, 900, 900));
        assert!(!step(59, 900, 900) && step(60, 999, 900), "it had nothing to do");
    }
}
