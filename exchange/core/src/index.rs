//! A hash table with numbers as values: nearly every look-up touches one cache line, and nothing is allocated until its limit is raised.

use memory::{LINE_WORDS, Line, ReservedVec, matching_words, prefetch};

/// How many entries one command moves to a larger table.
const MOST_MOVED: usize = 4;
/// How many buckets it looks at for that.
const MOST_SEARCHED: usize = 4;

/// The index. The caller keeps and compares the keys. Entries whose hashes have the same low bits lie together.
#[derive(Clone, Debug)]
pub(crate) struct HashIndex {
    table: Table,
    /// Smaller tables, from before the limit was raised. Their entries move to the present one, a few with each command, so that none
    /// waits for all.
    former: Vec<FormerTable>,
}

/// Where an entry with this hash goes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Vacancy {
    pub(crate) hash: u64,
    /// In its first bucket; beyond the bucket if a place is yet to be found.
    place: u32,
}

impl Vacancy {
    pub(crate) fn anywhere(hash: u64) -> Self {
        Self { hash, place: u32::MAX }
    }
}

/// A table whose entries are moving. The buckets before `next` are empty.
#[derive(Clone, Debug)]
struct FormerTable {
    table: Table,
    next: usize,
}

impl HashIndex {
    /// Room for `limit` entries, whose numbers are below `limit`.
    pub(crate) fn new(limit: usize) -> Self {
        Self { table: Table::new(limit, true), former: Vec::new() }
    }

    /// Raises the limit. The entries move with [`HashIndex::move_entries`] if they need a larger table.
    pub(crate) fn raise(&mut self, limit: usize) {
        if Table::size(limit) == Table::size(self.table.limit) {
            self.table.limit = limit;
            return;
        }
        // It has ordinary pages: clearing a huge one takes longer than a command should.
        let former = std::mem::replace(&mut self.table, Table::new(limit, false));
        if former.used > 0 {
            self.former.push(FormerTable { table: former, next: 0 });
        }
    }

    /// Whether entries of a former table have to move.
    #[inline]
    pub(crate) fn is_moving(&self) -> bool {
        !self.former.is_empty()
    }

    /// Moves a few entries to the present table. `hash_of` gives the hash of a number, and `prefetch` starts to load what it needs.
    pub(crate) fn move_entries(&mut self, hash_of: impl Fn(u32) -> u64, prefetch: impl Fn(u32)) {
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

    /// Starts to load what [`HashIndex::find`] will read.
    #[inline(always)]
    pub(crate) fn prefetch(&self, hash: u64) {
        self.table.prefetch(hash);
    }

    #[cold]
    fn guess_beyond(&self, hash: u64) -> u32 {
        self.table.find(hash, |_| true).unwrap_or(u32::MAX)
    }

    /// The number that probably has this hash; else one that there is not.
    #[inline(always)]
    pub(crate) fn guess(&self, hash: u64) -> u32 {
        let table = &self.table;
        let bucket = table.bucket(table.first_bucket(hash));
        let found = places(bucket, !table.number_mask, table.hash_bits(hash));
        if found == 0 {
            return self.guess_beyond(hash);
        }
        (bucket[found.trailing_zeros() as usize % BUCKET_LEN] & table.number_mask).wrapping_sub(1)
    }

    /// The number with this hash that `same` confirms.
    #[inline(always)]
    pub(crate) fn find(&self, hash: u64, same: impl Fn(u32) -> bool) -> Option<u32> {
        let found = self.table.find(hash, &same);
        if found.is_some() || self.former.is_empty() { found } else { self.find_former(hash, same) }
    }

    #[cold]
    fn find_former(&self, hash: u64, same: impl Fn(u32) -> bool) -> Option<u32> {
        self.former.iter().find_map(|former| former.table.find(hash, &same))
    }

    /// A free place for this hash, if one look shows that no entry has it.
    #[inline(always)]
    pub(crate) fn vacancy(&self, hash: u64) -> Option<Vacancy> {
        let table = &self.table;
        let bucket = table.bucket(table.first_bucket(hash));
        let (same, free) =
            (places(bucket, !table.number_mask, table.hash_bits(hash)), places(bucket, u32::MAX, 0));
        let is_vacant = same | bucket[PASSED] == 0 && free != 0 && self.former.is_empty();
        is_vacant.then_some(Vacancy { hash, place: free.trailing_zeros() })
    }

    /// Adds a number where a vacancy was found. Nothing was added since, and there is room.
    #[inline(always)]
    pub(crate) fn insert_at(&mut self, Vacancy { hash, place }: Vacancy, number: u32) {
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

    /// Adds a number that [`HashIndex::find`] did not find.
    #[inline(always)]
    pub(crate) fn insert(&mut self, hash: u64, number: u32) {
        self.table.insert(hash, number);
    }

    /// Removes a number that was inserted with this hash. Its low 32 bits are enough.
    #[inline]
    pub(crate) fn remove(&mut self, hash: u64, number: u32) {
        let is_removed = self.table.remove(hash, number)
            || self.former.iter_mut().any(|former| former.table.remove(hash, number));
        assert!(is_removed, "the number was inserted with this hash");
    }

    /// Touches all memory, so that no look-up waits for a page fault.
    pub(crate) fn prefault(&mut self) {
        for page in self.table.lines.chunks_mut(64) {
            let first = std::hint::black_box(page[0]);
            page[0] = first;
        }
    }

    /// How many entries there are.
    pub(crate) fn len(&self) -> usize {
        self.table.used + self.former.iter().map(|former| former.table.used).sum::<usize>()
    }
}

/// Words of a bucket, which fills one cache line.
const BUCKET_LEN: usize = LINE_WORDS;
/// The last word of a bucket counts the entries that found no place in it or an earlier one, and lie in a later one.
const PASSED: usize = BUCKET_LEN - 1;

/// A bit for each place of a bucket whose bits under `mask` are `wanted`.
#[inline(always)]
fn places(bucket: &[u32; BUCKET_LEN], mask: u32, wanted: u32) -> u32 {
    matching_words(bucket, mask, wanted) & !(1 << PASSED)
}

/// Buckets that are at most a third full, so that few entries lie in another one than their first, though they come in groups. An entry has the bits of the hash for
/// which its number leaves room, so that the caller seldom compares in vain.
#[derive(Clone, Debug)]
struct Table {
    /// An entry is the high bits of its hash, and its number plus one. 0 is a free place.
    /// Their number is a power of two.
    lines: ReservedVec<Line>,
    /// The bits of an entry that belong to the number.
    number_mask: u32,
    used: usize,
    limit: usize,
}

impl Table {
    /// How many bits the numbers below `limit` need, and the number of buckets for so many.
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

    /// The numbers in a bucket; none if there is no such bucket.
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

    /// The entry of a number without the number.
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
                // A free place can have these bits too.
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

    /// False if the number is not in the table.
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

        /// Few hashes, so that long rows of slots are in use, also across the end of the table.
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

        /// The same while the limit is raised again and again, and the entries move.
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
