//! The ledger's idempotency keys: the ids of recent requests, each with its outcome.
//!
//! The keys form a bounded FIFO queue with a hash index. Once the queue is full, each new key evicts the
//! oldest. A watermark records the latest command whose key was evicted, so the engine knows which range it
//! must leave to the gateway's on-disk index.

use super::growing_index::GrowingIndex;
use collections::BlockQueue;
use exchange_messages::batch::{ActionKind, FirstAnswer, RecalledId, RefusalDetail};
use exchange_messages::event::RejectReason;
use exchange_messages::{ClOrdId, Money, ParticipantId};
use memory::prefetch;
use wire::Seq;
use zerocopy::TryFromBytes;

/// The prefetch distance for eviction, in entries from the front of the queue.
const PREFETCHED_IDS: usize = 16;

/// How many requests in advance to prefetch the records that the index's next growth step will rehash.
const GROWTH_NOTICE: usize = 4;

/// How a request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The request was executed.
    Executed,
    /// The request was rejected, and a retry gets the same rejection.
    Rejected {
        reason: RejectReason,
        /// The rejected leg, counted from 1; 0 if the rejection concerns the whole request.
        leg: u8,
        detail: Option<RefusalDetail>,
    },
}

/// An idempotency key, with the outcome of the request that first used it.
#[derive(Clone, Copy, Debug)]
#[repr(align(64))]
pub(crate) struct UsedId {
    /// The amount transferred or reserved. If the request was rejected because the debit account had moved to
    /// another cluster, this holds the id of that cluster's transit account instead.
    pub(crate) amount: Money,
    /// The sequence number of the command that first used the key.
    pub(crate) first: Seq,
    /// A hash of the request's fields, which distinguishes a retry from a different request with the same
    /// key.
    pub(crate) fields: u64,
    pub(crate) participant: ParticipantId,
    pub(crate) id: ClOrdId,
    pub(crate) kind: ActionKind,
    pub(crate) outcome: Outcome,
}

const _: () = assert!(size_of::<UsedId>() == 64);

impl UsedId {
    /// Converts a record from a gateway's on-disk index. Returns `None` if a field is invalid.
    pub(super) fn recalled(&RecalledId { participant, id, first, answer }: &RecalledId) -> Option<Self> {
        let FirstAnswer { fingerprint: fields, amount, kind, reason, leg, detail } = answer;
        let (amount, outcome) = if reason == 0 {
            (amount, Outcome::Executed)
        } else {
            let reason = RejectReason::try_read_from_bytes(&[reason]).ok()?;
            (
                Money(0),
                Outcome::Rejected { reason, leg, detail: RefusalDetail::try_read_from_bytes(&[detail]).ok() },
            )
        };
        Some(Self { amount, first, fields, participant, id, kind: ActionKind::of(kind)?, outcome })
    }
}

/// A FIFO queue of idempotency keys with a hash index. Each index entry is the key's insertion count,
/// wrapping at 32 bits. Eviction does not touch the index: stale entries remain until new ones overwrite
/// them.
#[derive(Clone, Debug)]
pub(crate) struct RequestIds {
    ids: BlockQueue<UsedId>,
    /// The insertion count of the oldest key in the queue.
    oldest: u32,
    limit: usize,
    index: GrowingIndex,
    /// The eviction watermark: the sequence number of the latest command whose key was evicted; 0 if none
    /// was.
    pub(crate) evicted: Seq,
}

impl RequestIds {
    pub(super) fn new(limit: u32) -> Self {
        Self {
            ids: BlockQueue::new(0),
            oldest: 0,
            limit: limit as usize,
            index: GrowingIndex::new(),
            evicted: Seq(0),
        }
    }

    /// Raises the number of keys that are retained.
    pub(super) fn raise(&mut self, limit: u32) {
        self.limit = limit as usize;
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.ids.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the next insertion will evict the oldest key.
    #[inline]
    pub(crate) fn is_full(&self) -> bool {
        self.len() == self.limit
    }

    /// Resolves an index entry. Returns `None` if its key has been evicted.
    #[inline]
    fn get(&self, entry: u32) -> Option<&UsedId> {
        let behind = entry.wrapping_sub(self.oldest) as usize;
        if behind < self.len() { self.ids.get(behind) } else { None }
    }

    #[inline(always)]
    pub(super) fn find(&self, hash: u64, participant: ParticipantId, id: &ClOrdId) -> Option<&UsedId> {
        let same = |entry: u32| {
            self.get(entry).is_some_and(|used| used.participant == participant && used.id == *id)
        };
        self.index.find(hash, same).and_then(|entry| self.get(entry))
    }

    /// Adds a key that [`RequestIds::find`] did not find, evicting the oldest key if the queue is full.
    #[inline(always)]
    pub(super) fn insert(&mut self, hash: u64, used: UsedId, hash_of: impl Fn(&UsedId) -> u64) {
        if self.is_full()
            && let Some(UsedId { first, .. }) = self.ids.pop_front()
        {
            // Take the maximum, because the queue is not always in log order: a key that was evicted and then
            // reinserted from a gateway's on-disk index is older than its neighbours. The eviction watermark
            // must not move back.
            self.evicted = self.evicted.max(first);
            self.oldest = self.oldest.wrapping_add(1);
            if let Some(soon) = self.ids.get(PREFETCHED_IDS) {
                prefetch(std::slice::from_ref(soon), 0);
            }
        }
        let (oldest, len) = (self.oldest, u32::try_from(self.len()).expect("the limit is a u32"));
        self.ids.push_back(used);
        let ids = &self.ids;
        self.index.replace_gone(
            hash,
            oldest.wrapping_add(len),
            len as usize,
            |entry| entry.wrapping_sub(oldest) >= len,
            |entry| ids.get(entry.wrapping_sub(oldest) as usize).map_or(0, &hash_of),
        );
        // Prefetch the records that the growing index will rehash a few requests from now. They are
        // scattered, so each would otherwise miss the cache.
        for entry in self.index.next_to_move(len as usize + GROWTH_NOTICE).iter().filter(|_| !self.is_full())
        {
            self.get(*entry).into_iter().for_each(|used| prefetch(std::slice::from_ref(used), 0));
        }
    }

    /// The ids, the oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &UsedId> + Clone {
        self.ids.iter()
    }

    /// Prefetches what [`RequestIds::find`] reads first; see [`crate::lookahead`].
    #[inline]
    pub(super) fn prefetch(&self, hash: u64) {
        self.index.prefetch(hash);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn used(number: u64) -> UsedId {
        UsedId {
            amount: Money(5),
            first: Seq(number),
            fields: 9,
            participant: ParticipantId(1),
            id: id(number),
            kind: ActionKind::Transfer,
            outcome: Outcome::Executed,
        }
    }

    fn id(number: u64) -> ClOrdId {
        ClOrdId::new(number.to_string().as_bytes()).expect("short and printable")
    }

    fn hash(used: &UsedId) -> u64 {
        used.first.0.wrapping_mul(0x9E37_79B9_7F4A_7C15)
    }

    #[test]
    fn more_ids_are_remembered_once_the_limit_is_raised() {
        let mut ids = RequestIds::new(5);
        ids.oldest = u32::MAX - 7;
        for number in 1..=30 {
            if number == 12 {
                ids.raise(9);
            }
            ids.insert(hash(&used(number)), used(number), hash);
        }
        assert_eq!((ids.evicted, ids.len()), (Seq(21), 9));
        assert!((22..=30).all(|known| ids.find(hash(&used(known)), ParticipantId(1), &id(known)).is_some()));
    }

    #[test]
    fn the_latest_ids_are_known_and_older_ones_forgotten() {
        let mut ids = RequestIds::new(50);
        for number in 1..=1_000 {
            ids.insert(hash(&used(number)), used(number), hash);
            let oldest = number.saturating_sub(49).max(1);
            assert_eq!(ids.evicted, Seq(oldest - 1));
            assert!(ids.iter().map(|used| used.first.0).eq(oldest..=number));
            for known in [oldest, number] {
                let found = ids.find(hash(&used(known)), ParticipantId(1), &id(known));
                assert_eq!(found.map(|used| used.first), Some(Seq(known)));
            }
            assert!(ids.find(hash(&used(oldest - 1)), ParticipantId(1), &id(oldest - 1)).is_none());
            assert!(ids.find(hash(&used(number)), ParticipantId(2), &id(number)).is_none());
        }
    }
}
