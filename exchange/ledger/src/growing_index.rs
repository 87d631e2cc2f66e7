//! A hash index from keys to record numbers. It grows one bucket at a time (linear hashing), so no command
//! waits for a full rehash.

use super::growing_list::GrowingList;

/// The number of entries that fit in a bucket.
const SLOTS: usize = 10;
/// The table grows when it would exceed this average number of entries per bucket.
const LOAD: usize = 5;
/// The null bucket link, larger than any real bucket index.
const NONE: u32 = (1 << NEXT_BITS) - 1;
const NEXT_BITS: u32 = 28;

/// A bucket fills one cache line. Occupied slots come first, then empty ones.
#[derive(Clone, Copy, Debug)]
#[repr(C, align(64))]
struct Bucket {
    numbers: [u32; SLOTS],
    /// High bits of the hashes; 0 for an empty slot.
    tags: [u16; SLOTS],
    /// The low `NEXT_BITS` bits link to the next overflow bucket, which exists only if this bucket is full.
    /// The high bits hold the slot after the most recently filled one.
    link: u32,
}

const _: () = assert!(size_of::<Bucket>() == 64);

impl Bucket {
    const EMPTY: Self = Self { numbers: [0; SLOTS], tags: [0; SLOTS], link: NONE };

    #[inline]
    fn next(&self) -> u32 {
        self.link & NONE
    }

    #[inline]
    fn set_next(&mut self, next: u32) {
        self.link = self.link & !NONE | next;
    }

    #[inline]
    fn len(&self) -> usize {
        self.tags.iter().map(|tag| usize::from(*tag != 0)).sum()
    }

    /// Finds a slot that is empty or holds an evicted record. Eviction is FIFO, so the slot after the most
    /// recently filled one is nearly always free, and is tried first. Without evictions, that is the first
    /// empty slot.
    #[inline]
    fn vacancy(&self, is_gone: impl Fn(u32) -> bool) -> Option<usize> {
        let is_vacant = |at: usize| self.tags[at] == 0 || is_gone(self.numbers[at]);
        let next = (self.link >> NEXT_BITS) as usize % SLOTS;
        if is_vacant(next) { Some(next) } else { (0..SLOTS).find(|at| is_vacant(*at)) }
    }

    /// Adds an entry if there is room.
    #[inline]
    fn add(&mut self, number: u32, tag: u16, is_gone: impl Fn(u32) -> bool) -> Option<()> {
        let at = self.vacancy(is_gone)?;
        (self.numbers[at], self.tags[at]) = (number, tag);
        self.link = self.next() | (at as u32 + 1) << NEXT_BITS;
        Some(())
    }

    /// A bitmask of the slots with this tag. It is computed without branches, which would be unpredictable.
    #[inline]
    fn matches(&self, tag: u16) -> u32 {
        memory::matching_tags(&self.tags, tag)
    }
}

/// Where a bucket is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BucketId {
    /// An index into the primary buckets, `homes`.
    Home(usize),
    /// An index into the overflow buckets, which extend full buckets.
    Overflow(u32),
}

/// Maps hashes to record numbers. The caller stores and compares the keys.
#[derive(Clone, Debug)]
pub(crate) struct GrowingIndex {
    homes: GrowingList<Bucket>,
    overflows: GrowingList<Bucket>,
    /// The head of the free list of overflow buckets.
    vacant: u32,
    len: usize,
    /// A reusable buffer for the entries of a bucket that is being split or compacted.
    moving: Vec<(u32, u16)>,
}

/// The 16-bit tag of a hash. The low bit is always set, because tag 0 marks an empty slot.
#[inline]
fn tag(hash: u64) -> u16 {
    (hash >> 48) as u16 | 1
}

impl GrowingIndex {
    pub(crate) fn new() -> Self {
        Self {
            homes: GrowingList::new(),
            overflows: GrowingList::new(),
            vacant: NONE,
            len: 0,
            moving: Vec::new(),
        }
    }

    /// The home bucket of a hash. The table must have at least one bucket. Linear hashing splits the buckets
    /// one by one until the table has doubled, and those already split are addressed with one more hash bit
    /// than the others.
    #[inline]
    fn home(&self, hash: u64) -> usize {
        let buckets = self.homes.len();
        let mask = usize::MAX >> buckets.leading_zeros();
        let at = hash as usize & mask;
        if at < buckets { at } else { at & (mask >> 1) }
    }

    #[inline]
    fn bucket(&self, id: BucketId) -> &Bucket {
        match id {
            BucketId::Home(at) => &self.homes[at],
            BucketId::Overflow(at) => &self.overflows[at as usize],
        }
    }

    #[inline]
    fn bucket_mut(&mut self, id: BucketId) -> &mut Bucket {
        match id {
            BucketId::Home(at) => &mut self.homes[at],
            BucketId::Overflow(at) => &mut self.overflows[at as usize],
        }
    }

    /// Prefetches the bucket that [`GrowingIndex::find`] will read.
    #[inline]
    pub(crate) fn prefetch(&self, hash: u64) {
        if !self.homes.is_empty() {
            self.homes.prefetch(self.home(hash));
        }
    }

    /// Finds the record number with this hash for which the key comparison `same` returns true.
    #[inline]
    pub(crate) fn find(&self, hash: u64, same: impl Fn(u32) -> bool) -> Option<u32> {
        if self.len == 0 {
            return None;
        }
        let mut bucket = &self.homes[self.home(hash)];
        let tag = tag(hash);
        loop {
            let mut found = bucket.matches(tag);
            while found != 0 {
                let number = bucket.numbers[found.trailing_zeros() as usize];
                if same(number) {
                    return Some(number);
                }
                found &= found - 1;
            }
            if bucket.next() == NONE {
                return None;
            }
            bucket = &self.overflows[bucket.next() as usize];
        }
    }

    /// Adds a record number that [`GrowingIndex::find`] did not find. `hash_of` recomputes the hashes of
    /// existing entries when a bucket is split.
    pub(crate) fn insert(&mut self, hash: u64, number: u32, hash_of: impl Fn(u32) -> u64) {
        if self.len >= self.homes.len() * LOAD {
            self.grow(|_| false, hash_of);
        }
        self.place(self.home(hash), number, tag(hash), |_| false);
        self.len += 1;
    }

    /// Like [`GrowingIndex::insert`], for a table that uses lazy deletion instead of `remove`: entries for
    /// which `is_gone` returns true may be overwritten. `present` is the number of live entries.
    pub(crate) fn replace_gone(
        &mut self,
        hash: u64,
        number: u32,
        present: usize,
        is_gone: impl Fn(u32) -> bool,
        hash_of: impl Fn(u32) -> u64,
    ) {
        if present >= self.homes.len() * LOAD {
            self.grow(&is_gone, hash_of);
        }
        let home = self.home(hash);
        if self.homes[home].next() != NONE {
            self.shorten(home, &is_gone);
        }
        self.place(home, number, tag(hash), is_gone);
        self.len = present + 1;
    }

    #[inline]
    fn place(&mut self, home: usize, number: u32, tag: u16, is_gone: impl Fn(u32) -> bool) {
        let mut id = BucketId::Home(home);
        loop {
            let bucket = self.bucket_mut(id);
            if bucket.add(number, tag, &is_gone).is_some() {
                return;
            }
            if bucket.next() == NONE {
                let next = self.take_overflow();
                self.bucket_mut(id).set_next(next);
            }
            id = BucketId::Overflow(self.bucket(id).next());
        }
    }

    /// Adds one bucket, and splits the entries of an existing bucket between the two.
    #[inline(never)]
    fn grow(&mut self, is_gone: impl Fn(u32) -> bool, hash_of: impl Fn(u32) -> u64) {
        let added = self.homes.len();
        self.homes.push(Bucket::EMPTY);
        let Some(level) = added.checked_ilog2() else { return };
        let mut moving = self.empty(added - (1 << level));
        for (number, tag) in moving.drain(..).filter(|(number, _)| !is_gone(*number)) {
            self.place(self.home(hash_of(number)), number, tag, |_| false);
        }
        self.moving = moving;
    }

    /// The record numbers that the next bucket split will rehash, so that the caller can prefetch those
    /// records. Returns an empty slice unless `present` is exactly the entry count that triggers the split.
    #[inline]
    pub(crate) fn next_to_move(&self, present: usize) -> &[u32] {
        let buckets = self.homes.len();
        let Some(level) = buckets.checked_ilog2().filter(|_| present == buckets * LOAD) else { return &[] };
        let bucket = &self.homes[buckets - (1 << level)];
        &bucket.numbers[..bucket.len()]
    }

    /// Compacts a bucket by dropping evicted entries, and frees the overflow buckets that it no longer needs.
    #[cold]
    fn shorten(&mut self, home: usize, is_gone: impl Fn(u32) -> bool) {
        let mut moving = self.empty(home);
        for (number, tag) in moving.drain(..).filter(|(number, _)| !is_gone(*number)) {
            self.place(home, number, tag, |_| false);
        }
        self.moving = moving;
    }

    /// Empties a bucket, frees its overflow buckets, and returns all their record numbers and tags.
    fn empty(&mut self, home: usize) -> Vec<(u32, u16)> {
        let mut moving = std::mem::take(&mut self.moving);
        let mut id = BucketId::Home(home);
        loop {
            let bucket = std::mem::replace(self.bucket_mut(id), Bucket::EMPTY);
            moving.extend(bucket.numbers.into_iter().zip(bucket.tags).take(bucket.len()));
            if let BucketId::Overflow(at) = id {
                self.free_overflow(at);
            }
            if bucket.next() == NONE {
                return moving;
            }
            id = BucketId::Overflow(bucket.next());
        }
    }

    /// Removes `number`, which was inserted under `hash`.
    ///
    /// # Panics
    /// If it is not in the table.
    pub(crate) fn remove(&mut self, hash: u64, number: u32) {
        let mut id = BucketId::Home(self.home(hash));
        let mut before = id;
        let tag = tag(hash);
        let gap = loop {
            let bucket = self.bucket(id);
            let mut found = bucket.matches(tag);
            while found != 0 && bucket.numbers[found.trailing_zeros() as usize] != number {
                found &= found - 1;
            }
            if found != 0 {
                break (id, found.trailing_zeros() as usize);
            }
            assert!(bucket.next() != NONE, "the caller removes what it has inserted");
            (before, id) = (id, BucketId::Overflow(bucket.next()));
        };
        while self.bucket(id).next() != NONE {
            (before, id) = (id, BucketId::Overflow(self.bucket(id).next()));
        }
        // Move the last entry of the bucket chain into the freed slot, so that occupied slots stay
        // contiguous.
        let bucket = self.bucket_mut(id);
        let last = bucket.len() - 1;
        let (number, tag) = (bucket.numbers[last], bucket.tags[last]);
        bucket.tags[last] = 0;
        bucket.link = bucket.next() | (last as u32) << NEXT_BITS;
        if gap != (id, last) {
            let bucket = self.bucket_mut(gap.0);
            (bucket.numbers[gap.1], bucket.tags[gap.1]) = (number, tag);
        }
        if last == 0
            && let BucketId::Overflow(at) = id
        {
            self.bucket_mut(before).set_next(NONE);
            self.free_overflow(at);
        }
        self.len -= 1;
    }

    fn take_overflow(&mut self) -> u32 {
        if self.vacant == NONE {
            self.overflows.push(Bucket::EMPTY);
            let last = u32::try_from(self.overflows.len() - 1).ok().filter(|last| *last < NONE);
            return last.expect("a tenth of the entries fill the buckets before them");
        }
        let at = self.vacant;
        let bucket = std::mem::replace(&mut self.overflows[at as usize], Bucket::EMPTY);
        self.vacant = bucket.next();
        at
    }

    fn free_overflow(&mut self, at: u32) {
        self.overflows[at as usize] = Bucket { link: self.vacant, ..Bucket::EMPTY };
        self.vacant = at;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};
    use std::collections::BTreeSet;

    /// All multiples of seven share one hash, to force collisions.
    fn hash(number: u32) -> u64 {
        let number = if number.is_multiple_of(7) { 3 } else { u64::from(number) };
        number.wrapping_mul(0x9E37_79B9_7F4A_7C15) ^ number << 50
    }

    #[test]
    fn numbers_are_found_until_they_are_removed_while_the_table_grows() {
        let (mut index, mut known) = (GrowingIndex::new(), BTreeSet::new());
        let mut random = SmallRng::seed_from_u64(3);
        assert_eq!(index.find(5, |_| true), None);
        index.prefetch(5);
        for step in 0..60_000 {
            let number = random.random_range(0..8_000);
            let found = index.find(hash(number), |other| other == number);
            assert_eq!(found.is_some(), known.contains(&number), "step {step}");
            if found.is_none() {
                index.insert(hash(number), number, hash);
                known.insert(number);
            } else if random.random_range(0..10) < 7 {
                index.remove(hash(number), number);
                known.remove(&number);
            }
        }
        assert!(known.len() > 2_000 && index.len == known.len());
        for number in known {
            index.remove(hash(number), number);
        }
        let spare = (0..index.overflows.len()).filter(|at| index.overflows[*at].len() > 0).count();
        assert_eq!((index.len, spare), (0, 0), "overflow buckets are used again");
    }

    #[test]
    fn numbers_that_are_gone_give_way_to_others() {
        const PRESENT: u32 = 2_000;
        let mut index = GrowingIndex::new();
        for number in 0..50_000 {
            let oldest = u32::saturating_sub(number, PRESENT);
            index.replace_gone(hash(number), number, (number - oldest) as usize, |at| at < oldest, hash);
            for known in [oldest, number] {
                assert!(index.find(hash(known), |at| at == known).is_some(), "{known} of {number}");
            }
        }
        assert!(index.homes.len() <= PRESENT as usize / LOAD + 1);
        let spare = (0..index.overflows.len()).filter(|at| index.overflows[*at].len() > 0).count();
        assert!(spare < index.homes.len() / 4, "{spare} overflow buckets are in use");
    }
}
