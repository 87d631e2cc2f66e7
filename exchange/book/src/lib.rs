//! The order book data structure: resting orders for many instruments, in price-time priority.
//!
//! An [`OrderStore`] holds the orders of all instruments in one slab, and any number of *ladders*. A ladder
//! is one side of one book, or that side's stop orders. It has one *level* per key (a price in ticks), sorted
//! best first, and each level is a FIFO queue of orders. The store does no matching: the caller walks the
//! book from [`OrderStore::best`] and applies the fills.
//!
//! # Invariants
//!
//! - The crate does no I/O, reads no clock and knows nothing of sessions, accounts or matching.
//! - The store is deterministic: the same calls produce the same state. Freed orders, levels and pages are
//!   reused in LIFO order.
//! - The best level and an order's neighbours are found in constant time.
//! - Memory is preallocated according to [`Room`]. The store allocates more only for new ladders, or when
//!   levels or pages exceed both that capacity and their previous peak. The number of orders has a hard
//!   limit, which can be raised. Records never move in memory.
//! - [`OrderStore::audit`] checks the whole state.
//!
//! # Layout
//!
//! - An order consists of a 32-byte *hot record* (open and displayed quantity, level, neighbours, the
//!   caller's tag) and the caller's own record `T`, at the same index in a parallel vector. Sweeps and
//!   cancels touch only hot records.
//! - A level is a 48-byte record in a slab that all ladders share.
//! - A ladder is a 32-byte record, which caches its best level and key, plus a 64-way radix tree of *pages*
//!   from a shared pool. A leaf page covers 64 adjacent keys, and an inner page covers 64 child pages. A bit
//!   mask marks the occupied entries, so a bit scan finds the next best level.
//! - The tree is only as tall as its key range requires: one page for a range of 64 ticks, three for 262,144.
//!   Page boundaries are fixed, so nearby levels that straddle one need a taller tree than their distance
//!   suggests. Keys are biased so that no boundary lies near zero.
//! - The tree's height shrinks only when the ladder becomes empty, because growing and shrinking it for every
//!   distant order would be slower.
//!
//! | memory | bytes |
//! |---|---|
//! | resting order | 32 + `size_of::<T>()` |
//! | level | 48 |
//! | page | 272 |
//! | ladder | 32, and no page while it is empty |
//!
//! # Cost
//!
//! | call | cost |
//! |---|---|
//! | `best`, `best_key`, `insert`, `free`, `reduce`, `show`, `replenish` | constant |
//! | `leave`, `fill` | constant; emptying a level also frees empty pages and may descend to the next best |
//! | `join`, `level_at` | one descent of the tree: 1 to 3 pages in practice, 8 at most |
//! | `levels`, `queue` | one step per element, plus a bit scan per level |

#![forbid(unsafe_code)]

pub mod auction;
mod audit;
mod level;
mod pages;
mod store;
mod trailing;

pub use audit::Disorder;
pub use level::Level;
pub use store::OrderStore;
pub use trailing::TrailingStops;

/// Keys lie in `-KEY_LIMIT..KEY_LIMIT`.
pub const KEY_LIMIT: i64 = 1 << 42;

/// Marks the absence of an order, level or page.
const NONE: u32 = u32::MAX;

/// Each slab reserves address space for this many records, so that it can grow without moving them.
const RESERVED: usize = 1 << 23;

/// The index of an order in the slab.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(u32);

impl Slot {
    /// No order.
    pub const NONE: Self = Self(NONE);

    /// The slot as a dense index, which is less than the store's order capacity.
    #[must_use]
    #[inline]
    pub fn index(self) -> usize {
        self.0 as usize
    }

    /// The slot with this [index](Slot::index).
    #[must_use]
    #[inline]
    pub fn at(index: u32) -> Self {
        Self(index)
    }
}

/// Identifies a ladder within a store. Ids are assigned from 0 in order of creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LadderId(pub u32);

/// The sort order of a ladder's keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Direction {
    /// Lowest first: asks, buy stops.
    Rising,
    /// Highest first: bids, sell stops.
    Falling,
}

/// The capacity allocated in advance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Room {
    /// The maximum number of orders in the store at one time.
    pub orders: u32,
    /// The initial capacity for price levels across all ladders. It grows on demand.
    pub levels: u32,
    /// The initial capacity for radix-tree pages, of 64 entries each, across all ladders. It grows on demand.
    pub pages: u32,
}
