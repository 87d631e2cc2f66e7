//! The ascending ids of the open chunk, in one list for each owner. One thread appends while others read
//! without locks.

use crate::arena::Arena;
use crate::hash::{IdKind, IdOwner};
use crate::ordered::{AppendedId, OrderedId};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

/// A tail takes its rows from the arena in extents. Their lengths double from the shortest to the longest, so
/// that an owner with few ids wastes little memory.
const SHORTEST_EXTENT: usize = 1 << 4;
const LONGEST_EXTENT: usize = 1 << 12;
/// A chunk has one tail for this many of its ids. With more owners, most tails would be too short to be
/// written.
const IDS_PER_TAIL: usize = 256;
/// The factor of Fibonacci hashing, which spreads similar numbers over the upper bits of the product.
const SCATTER: u64 = 0x9E37_79B9_7F4A_7C15;

/// The extent that holds the id at `position` of a tail, and the id's offset in that extent.
#[inline(always)]
fn extent_of(position: usize) -> (usize, usize) {
    const DOUBLINGS: usize = (LONGEST_EXTENT / SHORTEST_EXTENT).ilog2() as usize;
    match position {
        LONGEST_EXTENT.. => (DOUBLINGS + position / LONGEST_EXTENT, position % LONGEST_EXTENT),
        SHORTEST_EXTENT.. => {
            (1 + (position / SHORTEST_EXTENT).ilog2() as usize, position - (1 << position.ilog2()))
        }
        _ => (0, position),
    }
}

/// One owner's ascending ids.
struct Tail {
    owner: IdOwner,
    /// The owner's highest appended id, in this chunk or an earlier one. Only the writer may use it, because
    /// its words do not change together.
    highest: [AtomicU64; 3],
    /// A tiny filter, with one bit set for each id. Even random ids form a tail, of the dozen that were the
    /// highest so far. The filter spares nearly all of their lookups the search of that tail.
    filter: [AtomicU64; 4],
    /// The number of ids. The writer stores it last, which publishes an id.
    len: AtomicUsize,
    /// The arena row at which each extent starts.
    extents: Box<[AtomicUsize]>,
}

impl Tail {
    /// The word of the filter, and the bit in it, that stand for this id.
    #[inline]
    fn filter_bit(&self, id: OrderedId) -> (&AtomicU64, u64) {
        let [_, middle, low] = id.to_words();
        let bit = (middle.rotate_left(4) ^ low).wrapping_mul(SCATTER) >> 56;
        (&self.filter[bit as usize / 64], 1 << (bit % 64))
    }

    #[inline(always)]
    fn row_of(&self, position: usize) -> usize {
        let (extent, offset) = extent_of(position);
        self.extents[extent].load(Ordering::Relaxed) + offset
    }
}

/// The tails of the owners of one kind of ids. The index that owns them is the only writer.
pub(crate) struct Tails {
    /// An insert-only hash table with linear probing, at most half full. Its length is a power of two.
    slots: Box<[OnceLock<Tail>]>,
    owners: AtomicUsize,
    rows: Arena,
    /// How many rows have been handed out as extents.
    taken_rows: AtomicUsize,
    extents_per_tail: usize,
}

impl Tails {
    /// Creates empty tails, to which the caller may append `capacity` ids in all.
    pub(crate) fn new(kind: IdKind, capacity: usize) -> Self {
        let owners = 1 << (capacity / IDS_PER_TAIL).max(2).ilog2();
        Self {
            slots: (0..2 * owners).map(|_| OnceLock::new()).collect(),
            owners: AtomicUsize::new(0),
            // Beyond its first extent, a tail takes at most twice as many rows as it has ids.
            rows: Arena::new(owners * SHORTEST_EXTENT + 2 * capacity, kind.appended_words()),
            taken_rows: AtomicUsize::new(0),
            extents_per_tail: extent_of(capacity).0 + 1,
        }
    }

    /// Removes all tails, and keeps as much memory as they took.
    pub(crate) fn clear(&mut self) {
        self.slots.fill_with(OnceLock::new);
        *self.owners.get_mut() = 0;
        self.rows.shrink_to(std::mem::take(self.taken_rows.get_mut()));
    }

    /// The owner's tail, or else the free slot where it belongs.
    #[inline]
    fn tail(&self, owner: IdOwner) -> Result<&Tail, &OnceLock<Tail>> {
        let mut at = (u64::from(owner.number()).wrapping_mul(SCATTER) >> 32) as usize;
        loop {
            let slot = &self.slots[at & (self.slots.len() - 1)];
            match slot.get() {
                Some(tail) if tail.owner == owner => return Ok(tail),
                Some(_) => at += 1,
                None => return Err(slot),
            }
        }
    }

    #[inline(always)]
    fn id_at(&self, tail: &Tail, position: usize) -> OrderedId {
        OrderedId::from_words(self.rows.read(tail.row_of(position)))
    }

    /// Appends an id to its owner's tail. Returns `false` if the id is not above the owner's highest, or if
    /// too many other owners have a tail. `floor` must give the owner's highest appended id in earlier chunks.
    #[inline(always)]
    pub(crate) fn append(&self, owner: IdOwner, new: AppendedId, floor: impl FnOnce() -> OrderedId) -> bool {
        let tail = match self.tail(owner) {
            Ok(tail) => tail,
            Err(_) if self.owners.load(Ordering::Relaxed) == self.slots.len() / 2 => return false,
            Err(free) => free.get_or_init(|| {
                self.owners.fetch_add(1, Ordering::Relaxed);
                let extents = (0..self.extents_per_tail).map(|_| AtomicUsize::new(0)).collect();
                let highest = floor().to_words().map(AtomicU64::new);
                Tail { owner, highest, filter: Default::default(), len: AtomicUsize::new(0), extents }
            }),
        };
        if new.id <= OrderedId::from_words(tail.highest.each_ref().map(|word| word.load(Ordering::Relaxed))) {
            return false;
        }
        tail.highest.iter().zip(new.id.to_words()).for_each(|(to, word)| to.store(word, Ordering::Relaxed));
        let (word, bit) = tail.filter_bit(new.id);
        word.store(word.load(Ordering::Relaxed) | bit, Ordering::Relaxed);
        let len = tail.len.load(Ordering::Relaxed);
        if let (extent, 0) = extent_of(len) {
            let rows = len.clamp(SHORTEST_EXTENT, LONGEST_EXTENT);
            tail.extents[extent].store(self.taken_rows.fetch_add(rows, Ordering::Relaxed), Ordering::Relaxed);
        }
        self.rows.write(tail.row_of(len), new.to_row());
        tail.len.store(len + 1, Ordering::Release);
        true
    }

    #[inline]
    pub(crate) fn find(&self, owner: IdOwner, id: OrderedId) -> Option<AppendedId> {
        let tail = self.tail(owner).ok()?;
        let mut last = tail.len.load(Ordering::Acquire).checked_sub(1)?;
        let (word, bit) = tail.filter_bit(id);
        if word.load(Ordering::Relaxed) & bit == 0 || id > self.id_at(tail, last) {
            return None;
        }
        // A cancel or a retry mostly names a recent id, so search backwards in growing steps, and then bisect.
        let (mut first, mut step) = (0, 1);
        while first < last {
            let at = last - step.min((last - first).div_ceil(2));
            if id <= self.id_at(tail, at) {
                (last, step) = (at, step.saturating_mul(8));
            } else {
                first = at + 1;
            }
        }
        Some(AppendedId::from_row(self.rows.read(tail.row_of(last)))).filter(|found| found.id == id)
    }

    /// Each owner, with its ids in ascending order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (IdOwner, impl ExactSizeIterator<Item = AppendedId>)> {
        self.slots.iter().filter_map(OnceLock::get).map(move |tail| {
            let positions = 0..tail.len.load(Ordering::Acquire);
            (tail.owner, positions.map(move |at| AppendedId::from_row(self.rows.read(tail.row_of(at)))))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answer::StoredAnswer;
    use exchange_messages::ParticipantId;
    use wire::Seq;

    fn owner(number: u64) -> IdOwner {
        IdOwner::Participant(ParticipantId(number as u32))
    }

    fn entry(number: u64) -> AppendedId {
        let id = OrderedId::from_words([0, 0, number]);
        AppendedId { id, command: Seq(number), answer: StoredAnswer([number; 3]) }
    }

    #[test]
    fn ids_are_found_while_another_thread_appends_more() {
        const IDS: u64 = 40_000;
        let (tails, appended) = (Tails::new(IdKind::Ledger, IDS as usize), AtomicUsize::new(0));
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for number in 1..=IDS {
                    assert!(tails.append(owner(number % 3), entry(number), OrderedId::default));
                    appended.store(number as usize, Ordering::Release);
                }
            });
            let mut checked = 0;
            while checked < IDS {
                let latest = appended.load(Ordering::Acquire) as u64;
                for number in checked + 1..=latest {
                    assert_eq!(tails.find(owner(number % 3), entry(number).id), Some(entry(number)));
                    assert_eq!(tails.find(owner((number + 1) % 3), entry(number).id), None);
                }
                checked = latest;
                std::thread::yield_now();
            }
        });
    }

    #[test]
    fn only_higher_ids_of_a_limited_number_of_owners_are_appended() {
        let mut tails = Tails::new(IdKind::Ledger, 4 * IDS_PER_TAIL);
        let append = |tails: &Tails, of, number| tails.append(owner(of), entry(number), || entry(5).id);
        assert_eq!(
            [5, 7, 7, 6, 8].map(|number| append(&tails, 1, number)),
            [false, true, false, false, true]
        );
        assert_eq!([2, 3, 4, 5, 1].map(|of| append(&tails, of, 9)), [true, true, true, false, true]);
        tails.clear();
        assert!(tails.find(owner(1), entry(7).id).is_none() && append(&tails, 5, 6));
    }
}
