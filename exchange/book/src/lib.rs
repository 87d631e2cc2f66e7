//! The price ladders of an exchange: resting orders of many instruments in price-time order.
//!
//! An [`OrderStore`] holds the orders of all instruments in one slab and any number of *ladders*. A ladder is
//! one side of one book, or the stop orders of one side. It keeps *levels*, one for each key (a price in
//! ticks), best first. A level keeps its orders in the order of their arrival. The store does no matching:
//! the caller walks from [`OrderStore::best`] and reports what was filled.
//!
//! # Invariants
//!
//! - The crate does no I/O, reads no clock and knows nothing of sessions, accounts or matching.
//! - The state is a function of the calls alone: the slot of an order, level or page that was freed last is reused first.
//! - The best level and the neighbours of an order are found in constant time.
//! - Nothing is allocated beyond the [`Room`] made in advance, except for new ladders and for more levels or pages at
//!   once than ever before. The number of orders is bounded; the bound can be raised. No record moves in memory.
//! - [`OrderStore::audit`] checks the whole state.
//!
//! # Layout
//!
//! - An order is a *hot record* of 32 bytes (open and displayed quantity, level, neighbours, the caller's
//!   tag) and, under the same index of a second vector, the caller's own record `T`. Sweeps and cancels touch
//!   hot records only.
//! - A level is a record of 48 bytes in a slab that all ladders share.
//! - A ladder is a record of 32 bytes (with its best level and that level's key) and a tree of *pages* from a
//!   shared pool. A page covers 64 neighbouring keys or, higher up, 64 pages. A bit mask marks the entries in
//!   use, so the next best level is one bit scan away. The tree is only as high as the span of its keys
//!   demands: one page while all levels lie within 64 ticks, three pages for a span of 262,144. It shrinks only
//!   when the ladder is empty, because a tree that rose and fell with every distant order would be slower.
//!   Two adjacent levels may need one page more than their distance suggests, since page borders are fixed.
//!   Keys around zero are kept off those borders.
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
//! | `leave`, `fill` | constant; when a level becomes empty, also its empty pages and one walk down to the next best level |
//! | `join`, `level_at` | one walk down the tree: 1 to 3 pages in practice, 8 at most |
//! | `levels`, `queue` | one step for each element, with a bit scan for each level |

#![forbid(unsafe_code)]

pub mod auction;
mod audit;
mod level;
mod pages;
mod store;

pub use audit::Disorder;
pub use level::Level;
pub use store::OrderStore;

/// The former name of [`OrderStore`].
#[deprecated(note = "renamed to `OrderStore`")]
pub type Shelf<T> = OrderStore<T>;

/// Keys lie in `-KEY_LIMIT..KEY_LIMIT`.
pub const KEY_LIMIT: i64 = 1 << 42;

/// Marks the absence of an order, level or page.
const NONE: u32 = u32::MAX;

/// Address space is reserved for so many records of each kind, so that they stay where they are when there are more.
const RESERVED: usize = 1 << 23;

/// The index of an order in the slab.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(u32);

impl Slot {
    /// No order.
    pub const NONE: Self = Self(NONE);

    /// The slot as a dense index below the capacity for orders.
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

/// A ladder of a store, numbered from 0 in the order of creation.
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
    /// The most orders at a time.
    pub orders: u32,
    /// Levels of all ladders together; grows if exceeded.
    pub levels: u32,
    /// Pages of 64 keys of all ladders together; grows if exceeded.
    pub pages: u32,
}
