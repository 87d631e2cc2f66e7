//! Backpressure from the used-id index on ledger batches.
//!
//! Batches can produce ids faster than a busy host can index them. Once the index lags by more ids than the
//! engines hold in memory, the engines reject every transfer. Batches are therefore made to wait before that
//! point. This module does no I/O.

use std::collections::VecDeque;
use wire::{Nanos, Outbound};

/// Stop waiting for an index that has made no progress for this long, because its disk may have failed.
const STALL_TIMEOUT: Nanos = Nanos(10 * Nanos::SECOND.0);

#[derive(Debug)]
pub(super) struct IndexBacklog {
    /// The maximum lag of the index, in ids. Every event counts as at least one id.
    limit: u64,
    /// The unindexed events that carry several ids, each with its number of extra ids. `further_ids` is their
    /// sum.
    compact: VecDeque<(Outbound, u8)>,
    further_ids: u64,
    pub(super) received: Outbound,
    indexed: Outbound,
    /// The last time at which the index advanced, or was seen to be fully caught up.
    progress_at: Nanos,
    is_working: bool,
}

impl IndexBacklog {
    /// `remembered_ids` is the number of ids that engines hold in memory. The index may lag by half of that,
    /// leaving the other half for requests in flight.
    pub(super) fn new(remembered_ids: u32) -> Self {
        let limit = u64::from(remembered_ids / 2);
        Self {
            limit,
            compact: VecDeque::new(),
            further_ids: 0,
            received: Outbound(0),
            indexed: Outbound(0),
            progress_at: Nanos(0),
            is_working: false,
        }
    }

    /// Records a received event that carries at most `ids` ids.
    #[inline]
    pub(super) fn handle_event(&mut self, event: Outbound, ids: u8) {
        self.received = event;
        if ids > 1 {
            self.compact.push_back((event, ids - 1));
            self.further_ids += u64::from(ids - 1);
        }
    }

    /// Records that the index has processed the events up to `indexed`.
    pub(super) fn handle_indexed(&mut self, now: Nanos, indexed: Outbound) {
        if indexed != self.indexed || indexed >= self.received {
            (self.indexed, self.progress_at) = (indexed, now);
        }
        self.is_working = now.since(self.progress_at) < STALL_TIMEOUT;
        // Remove indexed events, and cap the list so that a stalled index cannot make it grow without bound.
        while let Some(&(event, further)) = self.compact.front()
            && (event <= indexed || self.compact.len() as u64 > self.limit)
        {
            self.further_ids -= u64::from(further);
            self.compact.pop_front();
        }
    }

    /// Whether batches should wait, because the index (now at event `indexed`) lags too far but is still
    /// making progress.
    pub(super) fn is_too_long(&self, indexed: Outbound) -> bool {
        self.is_working && self.received.0.saturating_sub(indexed.0) + self.further_ids > self.limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_is_waited_for_while_it_is_far_behind_and_makes_progress() {
        let mut backlog = IndexBacklog::new(100);
        let mut step = |second: u64, received, indexed| {
            backlog.handle_event(Outbound(received), 1);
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

    #[test]
    fn each_id_of_a_compact_event_counts() {
        let mut backlog = IndexBacklog::new(200);
        (1..=3).for_each(|event| backlog.handle_event(Outbound(event), 60));
        let is_behind = [1, 2].map(|indexed| {
            backlog.handle_indexed(Nanos::SECOND, Outbound(indexed));
            backlog.is_too_long(Outbound(indexed))
        });
        assert_eq!(is_behind, [true, false]);
    }
}
