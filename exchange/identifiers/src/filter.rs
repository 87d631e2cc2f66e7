//! Blocked Bloom filters: all bits of an id lie in one cache line.

use crate::days::Age;
use crate::hash::{IdHash, IdKind};
use memory::ReservedVec;
use std::sync::Arc;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Filter bits per id, memory permitting. The false-positive rate is about 1 in 200.
const BITS_PER_ID: u64 = 12;
/// Bits per id in small filters. A lookup probes many of these, so they get a lower false-positive rate of
/// about 1 in 2,000.
const BITS_PER_ID_OF_SMALL: u64 = 18;
/// Bits per ledger id. One false positive makes a whole batch wait for the disk, so the rate is lowered to
/// about 1 in 6,000.
const BITS_PER_ID_OF_LEDGER: u64 = 24;
/// Bits per ledger id in a block of appended ids. A lookup probes only one such filter, so fewer bits suffice.
const BITS_PER_APPENDED_ID_OF_LEDGER: u64 = 20;
/// A filter with up to this many ids counts as small.
const SMALL: u64 = 1 << 22;
/// The number of bits set per id. Each probe uses nine hash bits, so seven probes fit into one 64-bit word.
const PROBES: u32 = 7;

/// One cache line of the filter.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C, align(64))]
pub(crate) struct FilterBlock([u64; 8]);

/// A large filter's block count is a multiple of this, so that `shrink_to` can divide it by a power of two.
const FOLD: u64 = 1 << 10;

const BLOCKS_OF_HUGE_PAGE: usize = (2 << 20) / size_of::<FilterBlock>();

const BLOCK_BITS: u64 = 8 * size_of::<FilterBlock>() as u64;

/// The Bloom filter of one sorted file of ids (a run). It has its own memory mapping, so that dropping it
/// returns the memory to the OS. Filters of many different sizes would fragment the heap.
pub(crate) struct Filter(ReservedVec<FilterBlock>);

fn blocks_for(ids: u64, age: Age) -> u64 {
    let bits = match (age, ids) {
        (Age::Lasting, _) => BITS_PER_ID_OF_LEDGER,
        (_, ..=SMALL) => BITS_PER_ID_OF_SMALL,
        _ => BITS_PER_ID,
    };
    (ids * bits).div_ceil(BLOCK_BITS).max(1)
}

/// The byte budget for a new filter, given the total `limit` and the bytes `taken` by existing filters.
///
/// Each filter gets up to a quarter of the remaining memory, so some always remains for the next. Although
/// small files of ids are created last, when the least memory is left, their filters still get more bits per
/// id than those of large files.
pub(crate) fn allowance(limit: usize, taken: usize) -> usize {
    // Reserve this much for a merge, whose new filter coexists with the ones that it replaces.
    let most = limit / 8;
    // The minimum that a filter gets even if the budget is exhausted, for example after the limit was
    // lowered. Reserve enough for 64 such filters.
    let least = limit / 1024;
    ((limit - most - 64 * least).saturating_sub(taken) / 4).clamp(least, most)
}

impl Filter {
    /// An empty filter for this many ids, of at most `max_bytes`.
    pub(crate) fn new(ids: u64, age: Age, max_bytes: usize) -> Self {
        let most = (max_bytes / size_of::<FilterBlock>()).max(1) as u64;
        let blocks = blocks_for(ids, age).min(most);
        let blocks = if blocks < FOLD { blocks } else { blocks / FOLD * FOLD };
        Self::with_blocks(usize::try_from(blocks).expect("not above a usize"))
    }

    /// Frees memory if there are fewer ids than the filter was made for.
    pub(crate) fn shrink_to(&mut self, ids: u64, age: Age) {
        let blocks = self.0.len() as u64;
        let fits = |parts: &u64| blocks.is_multiple_of(*parts) && blocks / parts >= blocks_for(ids, age);
        let Some(parts) = (1..=FOLD.ilog2()).rev().map(|power| 1 << power).find(fits) else { return };
        // OR adjacent blocks together. Block indexes are proportional to the hash's high word, so each id
        // still maps to the block that holds its bits.
        let mut small = Self::with_blocks(self.0.len() / parts as usize);
        for (merged, chunk) in small.0.iter_mut().zip(self.0.chunks(parts as usize)) {
            for block in chunk {
                merged.0.iter_mut().zip(block.0).for_each(|(to, bits)| *to |= bits);
            }
        }
        *self = small;
    }

    /// An empty filter of this many blocks.
    pub(crate) fn with_blocks(blocks: usize) -> Self {
        // Round larger filters up to whole huge pages. Each lookup probes every filter at a random offset,
        // and with ordinary pages the TLB miss costs more than the read.
        let capacity = if blocks < BLOCKS_OF_HUGE_PAGE / 4 {
            blocks
        } else {
            blocks.next_multiple_of(BLOCKS_OF_HUGE_PAGE)
        };
        let mut all = ReservedVec::new(capacity, capacity);
        all.resize(blocks, FilterBlock([0; 8]));
        Self(all)
    }

    pub(crate) fn blocks(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    pub(crate) fn as_mut_bytes(&mut self) -> &mut [u8] {
        self.0.as_mut_bytes()
    }

    #[inline]
    pub(crate) fn insert(&mut self, hash: IdHash) {
        let at = block_of(hash, self.0.len());
        set_bits(&mut self.0[at].0, hash);
    }

    /// Prefetches the cache line that [`Filter::may_contain`] will read.
    #[inline]
    pub(crate) fn prefetch(&self, hash: IdHash) {
        memory::prefetch(&self.0, block_of(hash, self.0.len()));
    }

    /// Returns `false` if the id was definitely never inserted. `true` may be a false positive.
    #[inline]
    pub(crate) fn may_contain(&self, hash: IdHash) -> bool {
        has_bits(&self.0[block_of(hash, self.0.len())].0, hash)
    }
}

/// The Bloom filter of one block of appended ids. It is a few cache lines long, and so lives on the heap.
#[derive(Clone)]
pub(crate) struct BlockFilter(Arc<[[u64; 8]]>);

impl BlockFilter {
    pub(crate) fn new(kind: IdKind, hashes: impl ExactSizeIterator<Item = IdHash>) -> Self {
        let bits = if kind == IdKind::Ledger { BITS_PER_APPENDED_ID_OF_LEDGER } else { BITS_PER_ID };
        let count = (hashes.len() as u64 * bits).div_ceil(BLOCK_BITS).max(1) as usize;
        let mut blocks = vec![[0; 8]; count];
        hashes.for_each(|hash| set_bits(&mut blocks[block_of(hash, count)], hash));
        Self(blocks.into())
    }

    /// Returns `None` unless the bytes are one or more whole cache lines.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let blocks =
            bytes.chunks(size_of::<FilterBlock>()).map(|block| FromBytes::read_from_bytes(block).ok());
        blocks.collect::<Option<_>>().filter(|_| !bytes.is_empty()).map(Self)
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    /// Returns `false` if the id was definitely never inserted. `true` may be a false positive.
    #[inline]
    pub(crate) fn may_contain(&self, hash: IdHash) -> bool {
        has_bits(&self.0[block_of(hash, self.0.len())], hash)
    }
}

/// Picks one of a filter's `blocks` from the hash's high 64 bits. Runs are sorted by those bits, so a merge
/// fills the filter sequentially.
#[inline]
fn block_of(hash: IdHash, blocks: usize) -> usize {
    ((u128::from(hash.high) * blocks as u128) >> 64) as usize
}

#[inline]
fn bits(hash: IdHash) -> impl Iterator<Item = (usize, u64)> {
    (0..PROBES).map(move |probe| {
        let bit = hash.low >> (9 * probe) & (BLOCK_BITS - 1);
        ((bit / 64) as usize, 1 << (bit % 64))
    })
}

#[inline]
fn set_bits(block: &mut [u64; 8], hash: IdHash) {
    bits(hash).for_each(|(word, bit)| block[word] |= bit);
}

#[inline]
fn has_bits(block: &[u64; 8], hash: IdHash) -> bool {
    // Test all bits without branching. About half of the bits are set, so an early exit would mispredict.
    bits(hash).fold(0, |missing, (word, bit)| missing | !block[word] & bit) == 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hash::IdHasher;
    use crate::{IdOwner, hash::IdHash};
    use exchange_messages::ClOrdId;
    use wire::SessionId;

    fn hashes(from: u32) -> impl Iterator<Item = IdHash> {
        let hasher = IdHasher { seeds: [3, 4] };
        (from..from + 20_000).map(move |n| {
            let id = ClOrdId::new(format!("order-{n}").as_bytes()).unwrap();
            hasher.hash(IdOwner::Session(SessionId(n % 3)), id)
        })
    }

    #[test]
    fn every_id_is_recognised_and_few_others() {
        let (orders, ledger) = (Age::Present, Age::Lasting);
        for (age, max_bytes, most) in
            [(orders, usize::MAX, 30), (ledger, usize::MAX, 8), (orders, 20_000, 1_500)]
        {
            let mut filter = Filter::new(20_000, age, max_bytes);
            assert!(filter.as_bytes().len() <= max_bytes.min(20_000 * 3 + 64));
            hashes(0).for_each(|hash| filter.insert(hash));
            assert!(hashes(0).all(|hash| filter.may_contain(hash)));
            let mistaken = hashes(1_000_000).filter(|hash| filter.may_contain(*hash)).count();
            assert!(mistaken < most, "{mistaken} of 20,000");
        }
    }

    #[test]
    fn a_filter_of_fewer_ids_than_planned_shrinks_and_still_knows_them() {
        let mut filter = Filter::new(10_000_000, Age::Present, usize::MAX);
        hashes(0).for_each(|hash| filter.insert(hash));
        filter.shrink_to(20_000, Age::Present);
        assert!(filter.as_bytes().len() < 100_000, "{}", filter.as_bytes().len());
        assert!(hashes(0).all(|hash| filter.may_contain(hash)));
        let mistaken = hashes(1_000_000).filter(|hash| filter.may_contain(*hash)).count();
        assert!(mistaken < 300, "{mistaken} of 20,000");
    }
}
