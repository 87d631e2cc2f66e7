//! Memory for the ids of the open chunk. One thread writes rows of words while others read them.

use memory::Unforked;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// How many rows are allocated at once. A slab of this size is large enough to be excluded from forks.
const ROWS_PER_SLAB: usize = 1 << 14;

/// An array of rows, which takes memory only for the slabs that have been written to.
///
/// Its loads and stores are relaxed. The writer must publish a row's index with a release store after it has
/// written the row, and readers may use only indexes that they have acquired.
pub(crate) struct Arena {
    slabs: Box<[OnceLock<Unforked<AtomicU64>>]>,
    words_per_row: usize,
    /// The length of a slab. An arena with few rows has a single, shorter slab.
    slab_words: usize,
}

impl Arena {
    pub(crate) fn new(rows: usize, words_per_row: usize) -> Self {
        let slabs = (0..rows.div_ceil(ROWS_PER_SLAB)).map(|_| OnceLock::new()).collect();
        Self { slabs, words_per_row, slab_words: rows.min(ROWS_PER_SLAB) * words_per_row }
    }

    /// Frees the slabs that the first `rows` rows do not need. The others are kept for reuse, because mapping
    /// fresh memory for each chunk would stall other threads.
    pub(crate) fn shrink_to(&mut self, rows: usize) {
        self.slabs[rows.div_ceil(ROWS_PER_SLAB)..].fill_with(OnceLock::new);
    }

    #[inline(always)]
    fn row(&self, index: usize) -> &[AtomicU64] {
        let slab = self.slabs[index / ROWS_PER_SLAB].get().expect("only rows that were written are read");
        &slab[index % ROWS_PER_SLAB * self.words_per_row..][..self.words_per_row]
    }

    #[cold]
    fn allocate(&self, slab: usize) {
        self.slabs[slab].get_or_init(|| Unforked::new((0..self.slab_words).map(|_| 0.into()).collect()));
    }

    /// Stores as many of `words` as a row holds.
    #[inline(always)]
    pub(crate) fn write<const N: usize>(&self, index: usize, words: [u64; N]) {
        if self.slabs[index / ROWS_PER_SLAB].get().is_none() {
            self.allocate(index / ROWS_PER_SLAB);
        }
        // A loop of constant length is unrolled, which keeps the words in registers.
        let row = self.row(index);
        for (at, word) in words.into_iter().enumerate() {
            if let Some(to) = row.get(at) {
                to.store(word, Ordering::Relaxed);
            }
        }
    }

    /// Loads the first `N` words of a row that was written. Words beyond the row's end are 0.
    #[inline(always)]
    pub(crate) fn read<const N: usize>(&self, index: usize) -> [u64; N] {
        let row = self.row(index);
        std::array::from_fn(|at| row.get(at).map_or(0, |word| word.load(Ordering::Relaxed)))
    }

    /// Prefetches a row that was written. It can reach into a second cache line.
    #[inline]
    pub(crate) fn prefetch(&self, index: usize) {
        let row = self.row(index);
        memory::prefetch(row, 0);
        memory::prefetch(row, row.len() - 1);
    }
}
