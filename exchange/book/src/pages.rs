//! The tree of pages under a ladder. It finds a level by its rank, and the next best level by a bit scan.
//!
//! A *rank* is a key mapped so that lower is better, and shifted to be positive. It is read in digits of six
//! bits. A leaf page (height 0) is indexed by the lowest digit and points to levels; a page of height `n` is
//! indexed by digit `n` and points to pages of height `n - 1`. All ranks of a ladder agree in the digits
//! above its root.

use crate::{KEY_LIMIT, NONE, RESERVED};
use memory::{ReservedVec, prefetch};

/// Bits of a digit.
const DIGIT_BITS: u32 = 6;
/// Digits of a rank, and so the greatest number of pages from root to leaf.
pub(crate) const DIGITS: u32 = 8;
/// Added to a key. It is 32 in each digit, so that keys around zero lie in the middle of a page at every
/// height.
const BIAS: i64 = 0x8208_2082_0820;

const _: () = assert!(BIAS > KEY_LIMIT && (BIAS + KEY_LIMIT) >> (DIGIT_BITS * DIGITS) == 0);

/// A ladder: its best level and the root of its tree.
#[derive(Clone, Debug)]
#[repr(align(32))]
pub(crate) struct Ladder {
    /// The rank of the best level; meaningless while the ladder is empty.
    pub(crate) best_rank: u64,
    pub(crate) best: u32,
    /// The root page.
    pub(crate) top: u32,
    /// The number of levels.
    pub(crate) depth: u32,
    /// The height of the root page. It grows with the span of the keys and shrinks only when the ladder is
    /// empty.
    pub(crate) height: u32,
    /// 0 if low keys are better, -1 (all bits set) if high keys are.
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

    /// Whether the tree covers this rank. The ladder must not be empty.
    #[inline]
    fn covers(&self, rank: u64) -> bool {
        (rank ^ self.best_rank).wrapping_shr(DIGIT_BITS.wrapping_mul(self.height)) >> DIGIT_BITS == 0
    }
}

/// 64 neighbouring entries of one height.
#[derive(Clone, Debug)]
pub(crate) struct Page {
    /// The entries in use. A page in use has at least one.
    pub(crate) mask: u64,
    /// The parent page, or `NONE` at the root. In a free page, the next free one.
    pub(crate) above: u32,
    /// Levels in a leaf page, else pages; `NONE` where there is none.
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

/// The digit of a rank that indexes a page of this height.
#[inline]
pub(crate) fn digit(rank: u64, height: u32) -> usize {
    (rank.wrapping_shr(DIGIT_BITS.wrapping_mul(height)) & 63) as usize
}

/// The pages of all ladders.
#[derive(Clone, Debug)]
pub(crate) struct Pages {
    pub(crate) pool: ReservedVec<Page>,
    /// The page that was freed last.
    pub(crate) free: u32,
}

/// The result of looking up a rank.
#[derive(Clone, Copy)]
pub(crate) enum Lookup {
    /// The level of this rank.
    Level(u32),
    /// No entry below this page of this height.
    Vacant { page: u32, height: u32 },
    /// The rank lies outside of what the tree covers.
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

    /// Prefetches what [`Pages::find`] reads first.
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

    /// Removes a level and the pages that it leaves empty, and finds the new best level if it was the best.
    /// `page` is the leaf page that points to it.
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
            // Every entry passed on the way up was worse, and so is the rest of this page.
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

    /// The level after the one of this rank. `page` is the leaf page that points to that one.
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
