//! Price levels. A level is a FIFO queue of the orders at one price on one ladder. All ladders allocate their
//! levels from one shared slab.

use crate::{LadderId, NONE, RESERVED, Slot};
use exchange_messages::Qty;
use memory::ReservedVec;

/// The queue of orders at one price on one ladder, with their total quantities. A level exists only while it
/// has orders.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Level {
    pub(crate) key: i64,
    /// The total displayed quantity at this level.
    pub(crate) shown: u64,
    /// The total hidden quantity at this level.
    pub(crate) hidden: u64,
    /// The number of orders; 0 marks a free record.
    pub(crate) orders: u32,
    pub(crate) first: Slot,
    pub(crate) last: Slot,
    pub(crate) ladder: LadderId,
    /// The leaf node (page) of the ladder's radix tree that points to this level. In a free record, the next
    /// entry of the free list.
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

    /// The total displayed quantity at this level.
    #[must_use]
    #[inline]
    pub fn shown(&self) -> Qty {
        Qty(self.shown)
    }

    /// The total hidden quantity at this level.
    #[must_use]
    #[inline]
    pub fn hidden(&self) -> Qty {
        Qty(self.hidden)
    }

    /// The total open quantity at this level, both displayed and hidden.
    #[must_use]
    #[inline]
    pub fn total(&self) -> Qty {
        Qty(self.shown + self.hidden)
    }

    /// The number of orders at this level, which is always at least one.
    #[must_use]
    #[inline]
    pub fn orders(&self) -> u32 {
        self.orders
    }

    /// The order at the front of the queue, which has time priority.
    #[must_use]
    #[inline]
    pub fn first(&self) -> Slot {
        self.first
    }

    /// The order at the back of the queue.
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
    /// The head of the free list: the most recently freed record.
    pub(crate) free: u32,
}

impl Levels {
    pub(crate) fn new(room: u32) -> Self {
        Self { slab: ReservedVec::new(room as usize, RESERVED), free: NONE }
    }

    /// Allocates a record, reusing the most recently freed one if possible. The caller must initialise all
    /// its fields.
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
