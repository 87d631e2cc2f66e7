//! The most recent mass cancels that had an idempotency key. Executing a retry would cancel the orders that
//! were placed since the first attempt. Since rules version 9.
//!
//! Web nodes recognise retries for a whole day from the events. The engine only has to cover the attempts
//! that are in flight together, so it keeps a few keys for each owner. A new key evicts the owner's oldest:
//! a mass cancel is never rejected for lack of capacity.

use exchange_messages::terms::MassScope;
use exchange_messages::{ClOrdId, InstrumentId};
use std::collections::{BTreeMap, VecDeque};
use wire::SessionId;
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// How many keys are kept for each session or API key.
const KEYS_PER_OWNER: usize = 64;

/// An executed mass cancel. Snapshots store it in this layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct ExecutedMassCancel {
    pub(crate) owner: SessionId,
    pub(crate) key: ClOrdId,
    pub(crate) scope: MassScope,
    pub(crate) instrument: InstrumentId,
    /// How many orders it cancelled.
    pub(crate) count: u32,
}

/// Each owner's most recent mass cancels of this trading day, oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecentMassCancels(BTreeMap<SessionId, VecDeque<ExecutedMassCancel>>);

impl RecentMassCancels {
    pub(crate) fn find(&self, owner: SessionId, key: ClOrdId) -> Option<ExecutedMassCancel> {
        self.0.get(&owner)?.iter().copied().find(|executed| { executed.key } == key)
    }

    pub(crate) fn insert(&mut self, executed: ExecutedMassCancel) {
        let recent = self.0.entry(executed.owner).or_default();
        if recent.len() == KEYS_PER_OWNER {
            recent.pop_front();
        }
        recent.push_back(executed);
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = ExecutedMassCancel> + Clone {
        self.0.values().flatten().copied()
    }

    pub(crate) fn remove_owner(&mut self, owner: SessionId) {
        self.0.remove(&owner);
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}
