//! A hash index from keys to record numbers. Nearly every lookup touches a single cache line, and the index
//! allocates only when its limit is raised.

use memory::{LINE_WORDS, Line, ReservedVec, matching_words, prefetch};

/// The maximum number of entries that one command migrates to a larger table.
const MOST_MOVED: usize = 4;
/// The maximum number of buckets that one command scans for entries to migrate.
const MOST_SEARCHED: usize = 4;

/// Maps hashes to record numbers. The caller stores and compares the keys. The low bits of a hash select its
/// bucket.
#[derive(Clone, Debug)]
pub struct HashIndex {
    table: Table,
    /// Smaller tables from before the limit was raised. Each command migrates a few of their entries to the
    /// current table, so that no command pays for a full rehash.
    former: Vec<FormerTable>,
}

/// The position at which to insert an entry with this hash.
#[derive(Clone, Copy, Debug)]
pub struct Vacancy {
    /// The hash of the new key.
    pub hash: u64,
    /// A free slot in the hash's home bucket. An out-of-range value means that the insertion must search for
    /// one.
    place: u32,
}

impl Vacancy {
    /// A vacancy for which the insertion must search.
    #[inline]
    pub fn anywhere(hash: u64) -> Self {
        Self { hash, place: u32::MAX }
    }
}

/// An old table whose entries are being migrated. The buckets before `next` are already empty.
#[derive(Clone, Debug)]
struct FormerTable {
    table: Table,
    next: usize,
}

impl HashIndex {
    /// Creates an index for up to `limit` entries, whose record numbers must be below `limit`.
    pub fn new(limit: usize) -> Self {
        Self { table: Table::new(limit, true), former: Vec::new() }
    }

    /// Raises the limit. If this needs a larger table, later calls to [`HashIndex::move_entries`] migrate the
    /// entries.
    pub fn raise(&mut self, limit: usize) {
        if Table::size(limit) == Table::size(self.table.limit) {
            self.table.limit = limit;
            return;
        }
        // Use ordinary pages for the new table: zeroing a huge page on first touch would stall a command for
        // too long.
        let former = std::mem::replace(&mut self.table, Table::new(limit, false));
        if former.used > 0 {
            self.former.push(FormerTable { table: former, next: 0 });
        }
    }

    /// Whether a migration to a larger table is in progress.
    #[inline]
    pub fn is_moving(&self) -> bool {
        !self.former.is_empty()
    }

    /// Migrates a few entries to the current table. `hash_of` computes a record's hash, and `prefetch`
    /// prefetches the data that `hash_of` will read.
    pub fn move_entries(&mut self, hash_of: impl Fn(u32) -> u64, prefetch: impl Fn(u32)) {
        let Some(FormerTable { table: former, next }) = self.former.last_mut() else { return };
        let mut moved = 0;
        for _ in 0..MOST_SEARCHED {
            while moved < MOST_MOVED {
                let Some(number) = former.numbers(*next).next() else { break };
                let hash = hash_of(number);
                let is_removed = former.remove(hash, number);
                assert!(is_removed, "the number was inserted with this hash");
                self.table.insert(hash, number);
                moved += 1;
            }
            if moved == MOST_MOVED || former.used == 0 {
                break;
            }
            *next += 1;
            former.numbers(*next + 1).for_each(&prefetch);
        }
        if former.used == 0 {
            self.former.pop();
        }
    }

    /// Prefetches the bucket that [`HashIndex::find`] will read.
    #[inline(always)]
    pub fn prefetch(&self, hash: u64) {
        self.table.prefetch(hash);
    }

    #[cold]
    fn guess_beyond(&self, hash: u64) -> u32 {
        self.table.find(hash, |_| true).unwrap_or(u32::MAX)
    }

    /// The record number that probably has this hash, found without comparing keys; `u32::MAX` if there is
    /// none.
    #[inline(always)]
    pub fn guess(&self, hash: u64) -> u32 {
        let table = &self.table;
        let bucket = table.bucket(table.first_bucket(hash));
        let found = places(bucket, !table.number_mask, table.hash_bits(hash));
        if found == 0 {
            return self.guess_beyond(hash);
        }
        (bucket[found.trailing_zeros() as usize % BUCKET_LEN] & table.number_mask).wrapping_sub(1)
    }

    /// Finds the record number with this hash for which the key comparison `same` returns true.
    #[inline(always)]
    pub fn find(&self, hash: u64, same: impl Fn(u32) -> bool) -> Option<u32> {
        let found = self.table.find(hash, &same);
        if found.is_some() || self.former.is_empty() { found } else { self.find_former(hash, same) }
    }

    #[cold]
    fn find_former(&self, hash: u64, same: impl Fn(u32) -> bool) -> Option<u32> {
        self.former.iter().find_map(|former| former.table.find(hash, &same))
    }

    /// A quick test for a new key, which reads only the hash's home bucket. Returns a free slot there if the
    /// bucket proves that no entry has this hash. `None` means that the caller needs a full lookup.
    #[inline(always)]
    pub fn vacancy(&self, hash: u64) -> Option<Vacancy> {
        let table = &self.table;
        let bucket = table.bucket(table.first_bucket(hash));
        let (same, free) =
            (places(bucket, !table.number_mask, table.hash_bits(hash)), places(bucket, u32::MAX, 0));
        let is_vacant = same | bucket[PASSED] == 0 && free != 0 && self.former.is_empty();
        is_vacant.then_some(Vacancy { hash, place: free.trailing_zeros() })
    }

    /// Inserts a record number at a vacancy. The index must have spare capacity, and nothing may have been
    /// inserted since the vacancy was found.
    #[inline(always)]
    pub fn insert_at(&mut self, Vacancy { hash, place }: Vacancy, number: u32) {
        let table = &mut self.table;
        let entry = table.hash_bits(hash) | number.wrapping_add(1);
        let Some(word) = table.bucket_mut(table.first_bucket(hash)).get_mut(place as usize) else {
            return self.insert_anywhere(hash, number);
        };
        *word = entry;
        table.used = table.used.wrapping_add(1);
    }

    #[inline(never)]
    fn insert_anywhere(&mut self, hash: u64, number: u32) {
        self.insert(hash, number);
    }

    /// Inserts a record number under this hash. The caller must have checked with [`HashIndex::find`] that
    /// its key is absent.
    #[inline(always)]
    pub fn insert(&mut self, hash: u64, number: u32) {
        self.table.insert(hash, number);
    }

    /// Removes a record number that was inserted with this hash. Only the hash's low 32 bits are needed.
    #[inline]
    pub fn remove(&mut self, hash: u64, number: u32) {
        let is_removed = self.table.remove(hash, number)
            || self.former.iter_mut().any(|former| former.table.remove(hash, number));
        assert!(is_removed, "the number was inserted with this hash");
    }

    /// Touches all memory, so that no look-up waits for a page fault.
    pub fn prefault(&mut self) {
        for page in self.table.lines.chunks_mut(64) {
            let first = std::hint::black_box(page[0]);
            page[0] = first;
        }
    }

    /// How many entries there are.
    #[inline]
    pub fn len(&self) -> usize {
        self.table.used + self.former.iter().map(|former| former.table.used).sum::<usize>()
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// The number of words in a bucket, which fills one cache line.
const BUCKET_LEN: usize = LINE_WORDS;
/// The index of a bucket's overflow counter, its last word. It counts the entries that probed past this
/// bucket, so a lookup can stop where it is 0.
const PASSED: usize = BUCKET_LEN - 1;

/// A bitmask of the bucket's slots for which `slot & mask == wanted`.
#[inline(always)]
fn places(bucket: &[u32; BUCKET_LEN], mask: u32, wanted: u32) -> u32 {
    matching_words(bucket, mask, wanted) & !(1 << PASSED)
}

/// An open-addressing table of cache-line buckets. The load factor is at most one third, so few entries
/// overflow their home bucket even though hashes arrive in clusters. An entry's spare bits hold part of its
/// hash, which avoids most failed key comparisons.
#[derive(Clone, Debug)]
struct Table {
    /// The buckets; their count is a power of two. An entry combines the high bits of its hash with its
    /// record number plus one, so 0 marks a free slot.
    lines: ReservedVec<Line>,
    /// The bits of an entry that hold the record number.
    number_mask: u32,
    used: usize,
    limit: usize,
}

impl Table {
    /// Returns the number of bits per record number, and the number of buckets, needed for `limit` entries.
    fn size(limit: usize) -> (u32, usize) {
        (usize::BITS - limit.leading_zeros(), (limit.max(1) * 3).next_power_of_two().div_ceil(BUCKET_LEN))
    }

    fn new(limit: usize, has_huge_pages: bool) -> Self {
        let (number_bits, buckets) = Self::size(limit);
        assert!(number_bits < u32::BITS, "the limits are at most 2^28");
        Self {
            lines: ReservedVec::zeroed(buckets, has_huge_pages),
            number_mask: (1 << number_bits) - 1,
            used: 0,
            limit,
        }
    }

    #[inline]
    fn bucket(&self, at: usize) -> &[u32; BUCKET_LEN] {
        &self.lines[at].0
    }

    #[inline]
    fn bucket_mut(&mut self, at: usize) -> &mut [u32; BUCKET_LEN] {
        &mut self.lines[at].0
    }

    /// The record numbers in a bucket; empty if `at` is out of range.
    fn numbers(&self, at: usize) -> impl Iterator<Item = u32> {
        let bucket = if at < self.lines.len() { &self.bucket(at)[..PASSED] } else { &[] };
        bucket.iter().filter_map(|place| (place & self.number_mask).checked_sub(1))
    }

    #[inline]
    fn prefetch(&self, hash: u64) {
        prefetch(&self.lines, self.first_bucket(hash));
    }

    #[inline]
    fn first_bucket(&self, hash: u64) -> usize {
        hash as usize & self.lines.len().wrapping_sub(1)
    }

    #[inline]
    fn next_bucket(&self, at: usize) -> usize {
        at.wrapping_add(1) & self.lines.len().wrapping_sub(1)
    }

    /// The part of the hash that is stored in an entry.
    #[inline]
    fn hash_bits(&self, hash: u64) -> u32 {
        (hash >> 32) as u32 & !self.number_mask
    }

    #[inline(always)]
    fn find(&self, hash: u64, same: impl Fn(u32) -> bool) -> Option<u32> {
        let (first, bits) = (self.first_bucket(hash), self.hash_bits(hash));
        let mut at = first;
        loop {
            let bucket = self.bucket(at);
            let mut found = places(bucket, !self.number_mask, bits);
            while found != 0 {
                // A free slot also matches if the hash bits are all zero, so check for that.
                let number = bucket[found.trailing_zeros() as usize % BUCKET_LEN] & self.number_mask;
                if number != 0 && same(number - 1) {
                    return Some(number - 1);
                }
                found &= found - 1;
            }
            if bucket[PASSED] == 0 {
                return None;
            }
            at = self.next_bucket(at);
            if at == first {
                return None;
            }
        }
    }

    #[inline(always)]
    fn insert(&mut self, hash: u64, number: u32) {
        assert!(
            self.used < self.limit && (number as usize) < self.limit,
            "the caller has checked that there is room"
        );
        let entry = self.hash_bits(hash) | (number + 1);
        let mut at = self.first_bucket(hash);
        loop {
            let bucket = self.bucket_mut(at);
            let free = places(bucket, u32::MAX, 0);
            if free != 0 {
                bucket[free.trailing_zeros() as usize % BUCKET_LEN] = entry;
                break;
            }
            bucket[PASSED] += 1;
            at = self.next_bucket(at);
        }
        self.used += 1;
    }

    /// Removes a record number. Returns false if it is not in the table.
    #[inline(always)]
    fn remove(&mut self, hash: u64, number: u32) -> bool {
        let first = self.first_bucket(hash);
        let mut at = first;
        loop {
            let found = places(self.bucket(at), self.number_mask, number + 1);
            if found != 0 {
                self.bucket_mut(at)[found.trailing_zeros() as usize % BUCKET_LEN] = 0;
                break;
            }
            let next = self.next_bucket(at);
            if self.bucket(at)[PASSED] == 0 || next == first {
                return false;
            }
            at = next;
        }
        while at != first {
            at = at.wrapping_sub(1) & (self.lines.len() - 1);
            self.bucket_mut(at)[PASSED] -= 1;
        }
        self.used -= 1;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    #[test]
    fn numbers_whose_hashes_collide_are_all_found() {
        let mut index = HashIndex::new(8);
        for number in 0..8 {
            index.insert(7, number);
        }
        for number in 0..8 {
            assert_eq!(index.find(7, |other| other == number), Some(number));
        }
        assert_eq!(index.find(7, |_| false), None);
        assert_eq!(index.find(1 << 63 | 7, |_| true), None, "another hash that begins at the same slot");
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        /// Uses few distinct hashes to force long probe sequences, including ones that wrap around the end of
        /// the table.
        #[test]
        fn an_index_finds_what_was_inserted_and_not_removed(
            steps in prop::collection::vec((0_u32..40, 0_u64..12, 0_u64..3), 1..400)
        ) {
            let mut index = HashIndex::new(40);
            let mut known: BTreeMap<u32, u64> = BTreeMap::new();
            for (number, low, high) in steps {
                match known.remove(&number) {
                    Some(hash) => index.remove(hash, number),
                    None => {
                        let hash = (low * 11 % 128) | high << 62;
                        index.insert(hash, number);
                        known.insert(number, hash);
                    }
                }
                prop_assert_eq!(index.len(), known.len());
                for (number, hash) in &known {
                    prop_assert_eq!(index.find(*hash, |other| other == *number), Some(*number));
                }
            }
            for (number, hash) in &known {
                index.remove(*hash, *number);
                prop_assert_eq!(index.find(*hash, |other| other == *number), None);
            }
            prop_assert!(index.table.lines.iter().all(|line| line.0 == [0; BUCKET_LEN]));
        }

        /// Inserts and removes entries while the limit is raised repeatedly and migrations are in progress.
        #[test]
        fn an_index_finds_its_entries_while_they_move_to_larger_tables(
            steps in prop::collection::vec((0_u32..600, 0_u64..40, 0_u32..40), 1..700)
        ) {
            let mut limit = 12;
            let mut index = HashIndex::new(limit);
            let mut known: BTreeMap<u32, u64> = BTreeMap::new();
            for (number, hash, raised) in steps {
                if raised == 0 && limit < 600 {
                    limit += number as usize % 60 + 1;
                    index.raise(limit);
                }
                index.move_entries(|other| known[&other], |other| assert!(known.contains_key(&other)));
                let number = number % u32::try_from(limit).expect("small");
                match known.remove(&number) {
                    Some(hash) => index.remove(hash, number),
                    None => {
                        index.insert(hash * 7, number);
                        known.insert(number, hash * 7);
                    }
                }
                prop_assert_eq!(index.len(), known.len());
                for (number, hash) in &known {
                    prop_assert_eq!(index.find(*hash, |other| other == *number), Some(*number));
                }
            }
            while index.is_moving() {
                index.move_entries(|other| known[&other], |_| {});
            }
            prop_assert_eq!(index.table.used, known.len());
        }
    }
}
