//! The ids that participants have used for requests to the ledger, with the outcome of each. The latest ones are kept; each new one takes the
//! place of the oldest.

use super::growing_index::GrowingIndex;
use crate::block_queue::BlockQueue;
use memory::prefetch;
use wire::batch::{ActionKind, FirstAnswer, RecalledId, RefusalDetail};
use wire::event::RejectReason;
use wire::{ClOrdId, Money, ParticipantId, Seq};
use zerocopy::TryFromBytes;

/// How many ids ahead those that will be forgotten are loaded.
const PREFETCHED_IDS: usize = 16;

/// So many requests before the index grows, the ids that it moves are loaded.
const GROWTH_NOTICE: usize = 4;

/// How a request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// It was executed.
    Executed,
    /// It was refused, for good.
    Refused {
        reason: RejectReason,
        /// The leg that was refused, from 1; 0 for the whole request.
        leg: u8,
        detail: Option<RefusalDetail>,
    },
}

/// One used id.
#[derive(Clone, Copy, Debug)]
#[repr(align(64))]
pub(crate) struct UsedId {
    /// The amount that was moved or withheld. If the account that pays had moved: the number of the account that stands for its cluster.
    pub(crate) amount: Money,
    /// The number of the request.
    pub(crate) first: Seq,
    /// A hash of the request's fields.
    pub(crate) fields: u64,
    pub(crate) participant: ParticipantId,
    pub(crate) id: ClOrdId,
    pub(crate) kind: ActionKind,
    pub(crate) outcome: Outcome,
}

const _: () = assert!(size_of::<UsedId>() == 64);

impl UsedId {
    /// `None` if a field is invalid.
    pub(super) fn recalled(&RecalledId { participant, id, first, answer }: &RecalledId) -> Option<Self> {
        let FirstAnswer { fingerprint: fields, amount, kind, reason, leg, detail } = answer;
        let (amount, outcome) = if reason == 0 {
            (amount, Outcome::Executed)
        } else {
            let reason = RejectReason::try_read_from_bytes(&[reason]).ok()?;
            (
                Money(0),
                Outcome::Refused { reason, leg, detail: RefusalDetail::try_read_from_bytes(&[detail]).ok() },
            )
        };
        Some(Self { amount, first, fields, participant, id, kind: ActionKind::of(kind)?, outcome })
    }
}

/// The ids, found by a hash. An entry of the index is the number of the request, counted from the first one that the engine remembered, in 32
/// bits. The entries of forgotten ids stay there until others take their places.
#[derive(Clone, Debug)]
pub(crate) struct RequestIds {
    ids: BlockQueue<UsedId>,
    /// The entry of the oldest.
    oldest: u32,
    limit: usize,
    index: GrowingIndex,
    /// The number of the last request whose id is forgotten; 0 if none is.
    pub(crate) forgotten: Seq,
}

impl RequestIds {
    pub(super) fn new(limit: u32) -> Self {
        Self {
            ids: BlockQueue::new(0),
            oldest: 0,
            limit: limit as usize,
            index: GrowingIndex::new(),
            forgotten: Seq(0),
        }
    }

    /// Raises the number of ids that are remembered.
    pub(super) fn raise(&mut self, limit: u32) {
        self.limit = limit as usize;
    }

    pub(crate) fn len(&self) -> usize {
        self.ids.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the next id takes the place of the oldest.
    pub(crate) fn is_full(&self) -> bool {
        self.len() == self.limit
    }

    /// `None` if it is forgotten.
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

    /// Adds an id that [`RequestIds::find`] did not find, and forgets the oldest one if there are as many as the limit.
    #[inline(always)]
    pub(super) fn insert(&mut self, hash: u64, used: UsedId, hash_of: impl Fn(&UsedId) -> u64) {
        if self.is_full()
            && let Some(UsedId { first, .. }) = self.ids.pop_front()
        {
            // A recalled id is older than its neighbours.
            self.forgotten = self.forgotten.max(first);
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
        // They lie all over the memory, and have a few requests' time to arrive.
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
        assert_eq!((ids.forgotten, ids.len()), (Seq(21), 9));
        assert!((22..=30).all(|known| ids.find(hash(&used(known)), ParticipantId(1), &id(known)).is_some()));
    }

    #[test]
    fn the_latest_ids_are_known_and_older_ones_forgotten() {
        let mut ids = RequestIds::new(50);
        for number in 1..=1_000 {
            ids.insert(hash(&used(number)), used(number), hash);
            let oldest = number.saturating_sub(49).max(1);
            assert_eq!(ids.forgotten, Seq(oldest - 1));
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
