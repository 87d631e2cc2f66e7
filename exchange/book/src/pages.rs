//! The 64-way radix tree that indexes a ladder's price levels. A lookup visits one node (*page*) per digit,
//! and a bit scan finds the next best level.
//!
//! The tree is keyed by *rank*: the ladder's key, transformed so that lower is always better and biased to be
//! positive. Bids and offers thus share the same code. A rank is split into six-bit digits. A leaf page
//! (height 0) is indexed by the lowest digit and points to levels; a page of height `n` is indexed by digit
//! `n` and points to pages of height `n - 1`. All ranks in a ladder share the digits above its root.

use crate::{KEY_LIMIT, NONE, RESERVED};
use memory::{ReservedVec, prefetch};

/// The number of rank bits that index one page.
const DIGIT_BITS: u32 = 6;
/// The number of digits in a rank, which is also the maximum number of pages from root to leaf.
pub(crate) const DIGITS: u32 = 8;
/// The offset that is added to a signed key to make it a positive radix-tree key (a rank). Each of its
/// six-bit digits is 32, so that keys near zero fall in the middle of a 64-entry page at every height of the
/// tree.
const BIAS: i64 = 0x8208_2082_0820;

const _: () = assert!(BIAS > KEY_LIMIT && (BIAS + KEY_LIMIT) >> (DIGIT_BITS * DIGITS) == 0);

/// A ladder is a sorted set of price levels, such as one side of a book. This record holds its best level and
/// the root of the radix tree that indexes its levels.
#[derive(Clone, Debug)]
#[repr(align(32))]
pub(crate) struct Ladder {
    /// The rank of the best level: its key, transformed so that lower is always better. Meaningless while the
    /// ladder is empty.
    pub(crate) best_rank: u64,
    pub(crate) best: u32,
    /// The root page.
    pub(crate) top: u32,
    /// The number of levels.
    pub(crate) depth: u32,
    /// The height of the root page. It grows with the span of the keys and shrinks only when the ladder is
    /// empty.
    pub(crate) height: u32,
    /// The mask that is XORed with keys to set the sort direction: 0 if lower keys are better, -1 (all bits
    /// set) if higher keys are.
    pub(crate) turn: i64,
}

const _: () = assert!(size_of::<Ladder>() == 32);

impl Ladder {
    pub(crate) fn new(turn: i64) -> Self {
        Self { best_rank: 0, best: NONE, top: NONE, depth: 0, height: 0, turn }
    }

    #[inline]
    pub(crate) fn rank(&self, key: i64) -> u64 {
        ((key ^ self.turn) + BIAS).cast_unsigned()
    }

    #[inline]
    pub(crate) fn key(&self, rank: u64) -> i64 {
        (rank.cast_signed() - BIAS) ^ self.turn
    }

    /// Whether `rank` lies within the range of the current root page. The ladder must not be empty.
    #[inline]
    fn covers(&self, rank: u64) -> bool {
        (rank ^ self.best_rank).wrapping_shr(DIGIT_BITS.wrapping_mul(self.height)) >> DIGIT_BITS == 0
    }
}

/// A radix-tree node with 64 entries.
#[derive(Clone, Debug)]
pub(crate) struct Page {
    /// One bit per occupied entry. Never zero while the page is in a tree.
    pub(crate) mask: u64,
    /// The parent page, or `NONE` at the root. In a free page, the next entry of the free list.
    pub(crate) above: u32,
    /// The children: level indices in a leaf, page indices otherwise. Empty entries are `NONE`.
    pub(crate) below: [u32; 64],
}

const _: () = assert!(size_of::<Page>() == 272);

impl Page {
    const EMPTY: Self = Self { mask: 0, above: NONE, below: [NONE; 64] };

    #[inline]
    fn lowest(&self) -> u32 {
        self.below[(self.mask.trailing_zeros() & 63) as usize]
    }

    #[inline]
    fn set(&mut self, digit: usize, to: u32) {
        self.mask |= 1 << digit;
        self.below[digit] = to;
    }
}

/// The six bits of a radix-tree key (`rank`) that select the entry in a page at this height. Leaves have
/// height 0.
#[inline]
pub(crate) fn digit(rank: u64, height: u32) -> usize {
    (rank.wrapping_shr(DIGIT_BITS.wrapping_mul(height)) & 63) as usize
}

/// The pages of all ladders.
#[derive(Clone, Debug)]
pub(crate) struct Pages {
    pub(crate) pool: ReservedVec<Page>,
    /// The head of the free list: the most recently freed page.
    pub(crate) free: u32,
}

/// The result of looking up a rank.
#[derive(Clone, Copy)]
pub(crate) enum Lookup {
    /// The index of the level that has this rank.
    Level(u32),
    /// No level has this rank. The search ended at an empty entry in `page`, at `height`.
    Vacant { page: u32, height: u32 },
    /// The ladder is empty, or the rank lies outside the root page's range.
    Outside,
}

impl Pages {
    pub(crate) fn new(room: u32) -> Self {
        Self { pool: ReservedVec::new(room as usize, RESERVED), free: NONE }
    }

    #[inline]
    fn allocate(&mut self, above: u32) -> u32 {
        let at = self.free;
        if at == NONE {
            return self.push(above);
        }
        let page = &mut self.pool[at as usize];
        self.free = page.above;
        page.above = above;
        at
    }

    #[cold]
    fn push(&mut self, above: u32) -> u32 {
        let at = u32::try_from(self.pool.len()).expect("2^32 pages would need a terabyte");
        self.pool.push(Page { above, ..Page::EMPTY });
        at
    }

    #[inline]
    fn release(&mut self, at: u32) {
        self.pool[at as usize].above = self.free;
        self.free = at;
    }

    #[inline]
    fn page(&mut self, at: u32) -> &mut Page {
        &mut self.pool[at as usize]
    }

    /// Prefetches the root page's entry for `rank`, which [`Pages::find`] reads first.
    #[inline]
    pub(crate) fn prefetch(&self, ladder: &Ladder, rank: u64) {
        if let Some(top) = self.pool.get(ladder.top as usize) {
            prefetch(&top.below, digit(rank, ladder.height));
        }
    }

    /// Looks up a rank on a ladder.
    #[inline(always)]
    pub(crate) fn find(&self, ladder: &Ladder, rank: u64) -> Lookup {
        if ladder.best == NONE || !ladder.covers(rank) {
            return Lookup::Outside;
        }
        let (mut page, mut height) = (ladder.top, ladder.height);
        loop {
            let below = self.pool[page as usize].below[digit(rank, height)];
            if below == NONE {
                return Lookup::Vacant { page, height };
            }
            if height == 0 {
                return Lookup::Level(below);
            }
            page = below;
            height -= 1;
        }
    }

    /// Inserts a level where [`Pages::find`] found none. Returns the leaf page that now points to it.
    #[inline]
    pub(crate) fn insert(&mut self, ladder: &mut Ladder, rank: u64, found: Lookup, level: u32) -> u32 {
        let (mut page, mut height) = match found {
            Lookup::Vacant { page, height } => (page, height),
            _ => self.raise(ladder, rank),
        };
        while height > 0 {
            let below = self.allocate(page);
            self.page(page).set(digit(rank, height), below);
            page = below;
            height -= 1;
        }
        self.page(page).set(digit(rank, 0), level);
        ladder.depth += 1;
        if ladder.best == NONE || rank < ladder.best_rank {
            ladder.best = level;
            ladder.best_rank = rank;
        }
        page
    }

    /// Adds root pages until the tree covers a rank. Returns the root and its height.
    #[cold]
    fn raise(&mut self, ladder: &mut Ladder, rank: u64) -> (u32, u32) {
        if ladder.best == NONE {
            ladder.top = self.allocate(NONE);
            ladder.height = 0;
            return (ladder.top, 0);
        }
        while !ladder.covers(rank) {
            let top = self.allocate(NONE);
            ladder.height += 1;
            self.page(top).set(digit(ladder.best_rank, ladder.height), ladder.top);
            self.page(ladder.top).above = top;
            ladder.top = top;
        }
        (ladder.top, ladder.height)
    }

    /// Removes the level at `rank` from its leaf `page` and frees any pages that become empty. Updates the
    /// ladder's best level if necessary.
    #[inline]
    pub(crate) fn remove(&mut self, ladder: &mut Ladder, rank: u64, mut page: u32) {
        let mut height = 0;
        loop {
            let here = self.page(page);
            let digit = digit(rank, height);
            here.mask &= !(1 << digit);
            here.below[digit] = NONE;
            if here.mask != 0 {
                break;
            }
            let above = here.above;
            self.release(page);
            if above == NONE {
                *ladder = Ladder::new(ladder.turn);
                return;
            }
            page = above;
            height += 1;
        }
        ladder.depth -= 1;
        if rank == ladder.best_rank {
            // The best level was removed, so the new best lies under its nearest non-empty ancestor, `page`.
            // Descend through the lowest entries, rebuilding the rank digit by digit.
            let mut next = rank;
            let mut at = page;
            let mut on = height;
            loop {
                let here = &self.pool[at as usize];
                let shift = DIGIT_BITS * on;
                next = next & !(63 << shift) | u64::from(here.mask.trailing_zeros()) << shift;
                at = here.lowest();
                if on == 0 {
                    break;
                }
                on -= 1;
            }
            ladder.best = at;
            ladder.best_rank = next;
        }
    }

    /// Returns the next worse level after `rank`, or `NONE`. `page` must be the leaf that contains `rank`.
    #[inline]
    pub(crate) fn after(&self, rank: u64, mut page: u32) -> u32 {
        let mut height = 0;
        loop {
            let here = &self.pool[page as usize];
            let later = here.mask & (u64::MAX - 1) << digit(rank, height);
            if later != 0 {
                let mut at = here.below[later.trailing_zeros() as usize];
                for _ in 0..height {
                    at = self.pool[at as usize].lowest();
                }
                return at;
            }
            if here.above == NONE {
                return NONE;
            }
            page = here.above;
            height += 1;
        }
    }
}
