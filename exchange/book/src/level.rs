//! A level holds all orders of one key on one ladder. All ladders share one slab of levels.

use crate::{LadderId, NONE, RESERVED, Slot};
use memory::ReservedVec;
use wire::Qty;

/// All orders of one key on one ladder. A level exists only while it has an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Level {
    pub(crate) key: i64,
    /// The displayed quantity of all its orders.
    pub(crate) shown: u64,
    /// The open quantity of all its orders that is not displayed.
    pub(crate) hidden: u64,
    /// The number of orders; 0 marks a free record.
    pub(crate) orders: u32,
    pub(crate) first: Slot,
    pub(crate) last: Slot,
    pub(crate) ladder: LadderId,
    /// The leaf page that points here. In a free record, the next free one.
    pub(crate) page: u32,
}

const _: () = assert!(size_of::<Level>() == 48);

impl Level {
    const EMPTY: Self = Self {
        key: 0,
        shown: 0,
        hidden: 0,
        orders: 0,
        first: Slot::NONE,
        last: Slot::NONE,
        ladder: LadderId(0),
        page: NONE,
    };

    /// The key: a price in ticks.
    #[must_use]
    #[inline]
    pub fn key(&self) -> i64 {
        self.key
    }

    /// The displayed quantity of all its orders.
    #[must_use]
    #[inline]
    pub fn shown(&self) -> Qty {
        Qty(self.shown)
    }

    /// The open quantity of all its orders that is not displayed.
    #[must_use]
    #[inline]
    pub fn hidden(&self) -> Qty {
        Qty(self.hidden)
    }

    /// The open quantity of all its orders, displayed or not.
    #[must_use]
    #[inline]
    pub fn total(&self) -> Qty {
        Qty(self.shown + self.hidden)
    }

    /// The number of orders; above zero.
    #[must_use]
    #[inline]
    pub fn orders(&self) -> u32 {
        self.orders
    }

    /// The order that has waited longest.
    #[must_use]
    #[inline]
    pub fn first(&self) -> Slot {
        self.first
    }

    /// The order that arrived last.
    #[must_use]
    #[inline]
    pub fn last(&self) -> Slot {
        self.last
    }
}

/// The levels of all ladders.
#[derive(Clone, Debug)]
pub(crate) struct Levels {
    pub(crate) slab: ReservedVec<Level>,
    /// The record that was freed last.
    pub(crate) free: u32,
}

impl Levels {
    pub(crate) fn new(room: u32) -> Self {
        Self { slab: ReservedVec::new(room as usize, RESERVED), free: NONE }
    }

    /// Returns a free record, the one freed last if there is one. Its content is stale.
    #[inline]
    pub(crate) fn allocate(&mut self) -> u32 {
        let at = self.free;
        if at == NONE {
            return self.push();
        }
        self.free = self.slab[at as usize].page;
        at
    }

    #[cold]
    fn push(&mut self) -> u32 {
        let at = u32::try_from(self.slab.len())
            .expect("levels are no more than orders, which are counted in 32 bits");
        self.slab.push(Level::EMPTY);
        at
    }

    /// Frees a record.
    #[inline]
    pub(crate) fn release(&mut self, at: u32) {
        let record = &mut self.slab[at as usize];
        record.orders = 0;
        record.page = self.free;
        self.free = at;
    }

    #[inline]
    pub(crate) fn get(&self, at: u32) -> &Level {
        &self.slab[at as usize]
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, at: u32) -> &mut Level {
        &mut self.slab[at as usize]
    }
}
