//! Chooses what to evict from a table that all callers share.
//!
//! The victim is the oldest entry of the caller that holds the most. One caller may therefore fill a table
//! that nobody else needs, but cannot displace the entries of a caller that holds less. Anonymous clients
//! count as one caller. Until the log activates revision 1, all clients are anonymous, so the victim is
//! simply the oldest entry.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Orders callers for eviction: by the total size of a caller's entries, and then by the age of its oldest
/// key. Keys are unique, so no two callers have the same rank.
type Rank = (usize, Reverse<u64>);

#[derive(Debug, Default)]
struct Share {
    size: usize,
    keys: BTreeSet<u64>,
}

impl Share {
    fn rank(&self) -> Option<Rank> {
        self.keys.first().map(|oldest| (self.size, Reverse(*oldest)))
    }
}

/// An index of a table's entries by caller. An entry's key is the sequence number of a frame. The index
/// depends only on the current entries, so snapshots do not store it.
#[derive(Debug, Default)]
pub(crate) struct Shares {
    by_caller: BTreeMap<Vec<u8>, Share>,
    ranks: BTreeSet<Rank>,
    total: usize,
}

impl Shares {
    pub(crate) fn insert(&mut self, caller: &[u8], key: u64, size: usize) {
        self.total += size;
        self.update(caller, |share| {
            share.size += size;
            share.keys.insert(key);
        });
    }

    /// Removes an entry that was inserted with the same arguments.
    pub(crate) fn remove(&mut self, caller: &[u8], key: u64, size: usize) {
        self.total -= size;
        self.update(caller, |share| {
            share.size -= size;
            share.keys.remove(&key);
        });
    }

    /// The key of the next entry to evict, if the total size exceeds `limit`.
    pub(crate) fn victim_above(&self, limit: usize) -> Option<u64> {
        self.ranks.last().filter(|_| self.total > limit).map(|&(_, Reverse(oldest))| oldest)
    }

    fn update(&mut self, caller: &[u8], change: impl FnOnce(&mut Share)) {
        let share = self.by_caller.entry(caller.to_vec()).or_default();
        if let Some(rank) = share.rank() {
            self.ranks.remove(&rank);
        }
        change(share);
        if let Some(rank) = share.rank() {
            self.ranks.insert(rank);
        } else {
            self.by_caller.remove(caller);
        }
    }
}
