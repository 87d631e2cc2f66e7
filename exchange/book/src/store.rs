//! The order store and its operations.
//!
//! An order is first inserted into a slab slot, and then separately joins a ladder. It keeps that slot until
//! it is freed, even if it leaves the ladder or changes price. Each level links its orders in a doubly linked
//! FIFO list, so a cancel needs no search. Every operation keeps the level's displayed and hidden totals up
//! to date.

use crate::level::{Level, Levels};
use crate::pages::{Ladder, Lookup, Pages};
use crate::{Direction, KEY_LIMIT, LadderId, NONE, RESERVED, Room, Slot};
use exchange_messages::Qty;
use memory::{ReservedVec, prefetch};

/// The sentinel in `HotOrder::level` for an order that is not on a ladder.
pub(crate) const OFF: u32 = NONE;
/// The sentinel in `HotOrder::level` for a vacant slot.
pub(crate) const VACANT: u32 = NONE - 1;

/// How many slots ahead to prefetch when the slab grows into unused memory.
const PREFETCHED_SLOTS: usize = 4;

/// The fields of an order that matching and cancelling access most: its quantities and queue links. They are
/// stored apart from the caller's larger record to save cache misses.
#[derive(Clone, Copy, Debug)]
#[repr(align(32))]
pub(crate) struct HotOrder {
    /// The open quantity.
    pub(crate) leaves: u64,
    /// The displayed part of `leaves`.
    pub(crate) shown: u64,
    /// The order's level, or `OFF`, or `VACANT`.
    pub(crate) level: u32,
    /// The next order in the level's queue. In a vacant slot, the next entry of the free list.
    pub(crate) next: Slot,
    /// The previous order in the level's queue.
    pub(crate) prev: Slot,
    pub(crate) tag: u32,
}

const _: () = assert!(size_of::<HotOrder>() == 32);

impl HotOrder {
    const VACANT: Self =
        Self { leaves: 0, shown: 0, level: VACANT, next: Slot::NONE, prev: Slot::NONE, tag: 0 };
}

/// Resting orders in price-time order on many ladders. `T` is the caller's own record of each order.
#[derive(Clone, Debug)]
pub struct OrderStore<T> {
    pub(crate) hot: ReservedVec<HotOrder>,
    /// The caller's records, parallel to `hot`. A vacant slot keeps its stale record.
    pub(crate) orders: ReservedVec<T>,
    /// The head of the free list: the most recently vacated slot.
    pub(crate) vacant: Slot,
    pub(crate) living: u32,
    pub(crate) bound: u32,
    pub(crate) levels: Levels,
    pub(crate) pages: Pages,
    pub(crate) ladders: ReservedVec<Ladder>,
}

impl<T> OrderStore<T> {
    /// Creates an empty store and allocates its capacity.
    #[must_use]
    pub fn new(room: Room) -> Self {
        assert!(room.orders < VACANT, "slots are numbered in 32 bits, and two numbers are reserved");
        Self {
            hot: ReservedVec::new(room.orders as usize, RESERVED),
            orders: ReservedVec::new(room.orders as usize, RESERVED),
            vacant: Slot::NONE,
            living: 0,
            bound: room.orders,
            levels: Levels::new(room.levels),
            pages: Pages::new(room.pages),
            ladders: ReservedVec::new(0, RESERVED),
        }
    }

    /// Raises the order capacity without moving existing orders.
    pub fn raise_capacity(&mut self, orders: u32) {
        assert!(orders < VACANT, "slots are numbered in 32 bits, and two numbers are reserved");
        self.bound = self.bound.max(orders);
        self.hot.reserve(orders as usize);
        self.orders.reserve(orders as usize);
    }

    /// Touches the memory for all the caller's order records, to avoid page faults during trading. `filler`
    /// can be any value.
    pub fn prefault(&mut self, filler: &T)
    where
        T: Clone,
    {
        let taken = self.orders.len();
        self.orders.resize(self.bound as usize, filler.clone());
        self.orders.truncate(taken);
    }

    /// Adds an empty ladder.
    pub fn open(&mut self, direction: Direction) -> LadderId {
        let id = u32::try_from(self.ladders.len()).expect("ladders are counted in 32 bits");
        let turn = match direction {
            Direction::Rising => 0,
            Direction::Falling => -1,
        };
        self.ladders.push(Ladder::new(turn));
        LadderId(id)
    }

    /// Whether the store has reached its capacity for orders.
    #[must_use]
    #[inline]
    pub fn is_full(&self) -> bool {
        self.living == self.bound
    }

    /// The number of orders, on ladders or not.
    #[must_use]
    #[inline]
    pub fn len(&self) -> usize {
        self.living as usize
    }

    /// Whether this slot has an order.
    #[must_use]
    #[inline]
    pub fn is_occupied(&self, slot: Slot) -> bool {
        self.hot.get(slot.index()).is_some_and(|hot| hot.level != VACANT)
    }

    /// Whether there is no order.
    #[must_use]
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.living == 0
    }

    /// Stores an order without placing it on a ladder. Panics if the store is full or `0 < shown <= leaves`
    /// does not hold.
    #[inline(always)]
    pub fn insert(&mut self, order: T, leaves: Qty, shown: Qty, tag: u32) -> Slot {
        self.insert_with(|| order, leaves, shown, tag)
    }

    /// The slot that the next inserted order takes.
    #[must_use]
    #[inline]
    pub fn next_slot(&self) -> Slot {
        // The cast is lossless, because the order capacity is a `u32`.
        if self.vacant == Slot::NONE { Slot(self.orders.len() as u32) } else { self.vacant }
    }

    /// Like [`OrderStore::insert`], but takes a closure so that the record can be constructed in place.
    #[inline(always)]
    pub fn insert_with(&mut self, order: impl FnOnce() -> T, leaves: Qty, shown: Qty, tag: u32) -> Slot {
        assert!(!self.is_full(), "no room for another order");
        assert!(Qty(0) < shown && shown <= leaves, "an order shows some of what it has open");
        let slot = self.next_slot();
        if self.vacant == Slot::NONE {
            self.hot.push(HotOrder::VACANT);
            self.orders.push_with(order);
            // Prefetch explicitly, because the hardware prefetcher stops at page boundaries.
            prefetch(&self.orders, slot.index().wrapping_add(PREFETCHED_SLOTS));
        } else {
            let record = &mut self.orders[slot.index()];
            *record = order();
        }
        self.living += 1;
        let hot = &mut self.hot[slot.index()];
        self.vacant = hot.next;
        // Assign the fields one by one. Building a temporary and copying it would follow narrow stores with a
        // wide load, which defeats store forwarding.
        hot.leaves = leaves.0;
        hot.shown = shown.0;
        hot.level = OFF;
        hot.tag = tag;
        slot
    }

    /// Frees an order's slot and returns a copy of its record. The order must not be on a ladder.
    #[inline]
    pub fn free(&mut self, slot: Slot) -> T
    where
        T: Clone,
    {
        self.vacate(slot);
        self.orders[slot.index()].clone()
    }

    /// Frees an order's slot. The order must not be on a ladder. Its record stays readable until an insert
    /// reuses the slot.
    #[inline(always)]
    pub fn vacate(&mut self, slot: Slot) {
        let hot = &mut self.hot[slot.index()];
        assert!(hot.level == OFF, "freed once, and on no ladder");
        hot.level = VACANT;
        hot.next = self.vacant;
        self.vacant = slot;
        self.living -= 1;
    }

    /// The caller's record in a slot, vacant or not; `None` if the slot was never used.
    #[must_use]
    #[inline]
    pub fn get(&self, slot: Slot) -> Option<&T> {
        self.orders.get(slot.index())
    }

    /// The caller's record of an order.
    #[must_use]
    #[inline]
    pub fn order(&self, slot: Slot) -> &T {
        &self.orders[slot.index()]
    }

    /// The caller's record of an order.
    #[must_use]
    #[inline]
    pub fn order_mut(&mut self, slot: Slot) -> &mut T {
        &mut self.orders[slot.index()]
    }

    /// The open quantity of an order.
    #[must_use]
    #[inline]
    pub fn leaves(&self, slot: Slot) -> Qty {
        Qty(self.hot[slot.index()].leaves)
    }

    /// The displayed quantity of an order.
    #[must_use]
    #[inline]
    pub fn shown(&self, slot: Slot) -> Qty {
        Qty(self.hot[slot.index()].shown)
    }

    /// The tag that the caller supplied when inserting the order.
    #[must_use]
    #[inline]
    pub fn tag(&self, slot: Slot) -> u32 {
        self.hot[slot.index()].tag
    }

    /// Whether an order is on a ladder.
    #[must_use]
    #[inline]
    pub fn is_on_ladder(&self, slot: Slot) -> bool {
        self.hot[slot.index()].level < VACANT
    }

    /// The key of an order's level. Panics if the order is on no ladder.
    #[must_use]
    #[inline]
    pub fn key(&self, slot: Slot) -> i64 {
        self.levels.get(self.hot[slot.index()].level).key
    }

    /// Queues an order at the back of the ladder's level for `key`, creating the level if necessary.
    #[inline(always)]
    pub fn join(&mut self, slot: Slot, ladder: LadderId, key: i64) {
        assert!((-KEY_LIMIT..KEY_LIMIT).contains(&key), "a key within the limits");
        let order = &mut self.hot[slot.index()];
        assert!(order.level == OFF && order.leaves > 0, "an open order that is on no ladder");
        let (shown, hidden) = (order.shown, order.leaves - order.shown);
        let side = &mut self.ladders[ladder.0 as usize];
        let rank = side.rank(key);
        let found = self.pages.find(side, rank);
        if let Lookup::Level(at) = found {
            let level = self.levels.get_mut(at);
            let before = level.last;
            order.level = at;
            order.prev = before;
            order.next = Slot::NONE;
            level.last = slot;
            level.orders += 1;
            level.shown += shown;
            level.hidden += hidden;
            self.hot[before.index()].next = slot;
        } else {
            let at = self.levels.allocate();
            order.level = at;
            order.prev = Slot::NONE;
            order.next = Slot::NONE;
            let page = self.pages.insert(side, rank, found, at);
            let level = self.levels.get_mut(at);
            level.key = key;
            level.shown = shown;
            level.hidden = hidden;
            level.orders = 1;
            level.first = slot;
            level.last = slot;
            level.ladder = ladder;
            level.page = page;
        }
    }

    /// Removes an order from its ladder but not from the store. Panics if it is on no ladder.
    #[inline(always)]
    pub fn leave(&mut self, slot: Slot) {
        let order = &mut self.hot[slot.index()];
        let before = *order;
        order.level = OFF;
        self.unlink(before);
    }

    /// Unlinks an order from its level's queue, and removes the level if it becomes empty.
    #[inline(always)]
    fn unlink(&mut self, HotOrder { leaves, shown, level: at, next, prev, .. }: HotOrder) {
        let level = self.levels.get_mut(at);
        level.orders -= 1;
        if level.orders == 0 {
            let (key, ladder, page) = (level.key, level.ladder, level.page);
            self.levels.release(at);
            let side = &mut self.ladders[ladder.0 as usize];
            self.pages.remove(side, side.rank(key), page);
            return;
        }
        level.shown -= shown;
        level.hidden -= leaves - shown;
        if prev == Slot::NONE {
            level.first = next;
        } else {
            self.hot[prev.index()].next = next;
        }
        if next == Slot::NONE {
            level.last = prev;
        } else {
            self.hot[next.index()].prev = prev;
        }
    }

    /// Removes an order from its ladder and frees its slot. Equivalent to [`OrderStore::leave`] followed by
    /// [`OrderStore::vacate`].
    #[inline(always)]
    pub fn remove(&mut self, slot: Slot) {
        let order = &mut self.hot[slot.index()];
        let before = *order;
        (order.level, order.next) = (VACANT, std::mem::replace(&mut self.vacant, slot));
        self.living -= 1;
        self.unlink(before);
    }

    /// Fills `qty` of an order, consuming displayed quantity first, and returns the remaining open quantity.
    /// A fully filled order leaves its ladder but keeps its slot. If only an iceberg's displayed quantity is
    /// exhausted, the caller must replenish it.
    #[inline]
    pub fn fill(&mut self, slot: Slot, qty: Qty) -> Qty {
        let order = &mut self.hot[slot.index()];
        assert!(qty.0 <= order.leaves, "no more than it has open");
        if qty.0 == order.leaves {
            if order.level < VACANT {
                self.leave(slot);
            }
            let order = &mut self.hot[slot.index()];
            (order.leaves, order.shown) = (0, 0);
            return Qty(0);
        }
        let leaves = order.leaves - qty.0;
        self.set(slot, leaves, self.hot[slot.index()].shown.saturating_sub(qty.0));
        Qty(leaves)
    }

    /// Reduces an order's open quantity, hidden quantity first, without losing time priority. `by` must be
    /// less than the open quantity.
    #[inline]
    pub fn reduce(&mut self, slot: Slot, by: Qty) {
        let HotOrder { leaves, shown, .. } = self.hot[slot.index()];
        assert!(by.0 < leaves, "less than it has open");
        let leaves = leaves - by.0;
        self.set(slot, leaves, shown.min(leaves));
    }

    /// Sets both the open and the displayed quantity to `leaves`. The order must not be on a ladder.
    #[inline]
    pub fn resize(&mut self, slot: Slot, leaves: Qty) {
        let order = &mut self.hot[slot.index()];
        assert!(order.level == OFF, "an order that is on no ladder");
        (order.leaves, order.shown) = (leaves.0, leaves.0);
    }

    /// Sets the displayed quantity, which must not exceed the open quantity. The order keeps its time
    /// priority.
    #[inline]
    pub fn show(&mut self, slot: Slot, shown: Qty) {
        let leaves = self.hot[slot.index()].leaves;
        assert!(shown.0 <= leaves, "no more than it has open");
        self.set(slot, leaves, shown.0);
    }

    /// Sets the displayed quantity and moves the order to the back of its level.
    #[inline]
    pub fn replenish(&mut self, slot: Slot, shown: Qty) {
        self.show(slot, shown);
        let HotOrder { level: at, next, prev, .. } = self.hot[slot.index()];
        if at >= VACANT || next == Slot::NONE {
            return;
        }
        let level = self.levels.get_mut(at);
        if prev == Slot::NONE {
            level.first = next;
        } else {
            self.hot[prev.index()].next = next;
        }
        self.hot[next.index()].prev = prev;
        let last = std::mem::replace(&mut level.last, slot);
        self.hot[last.index()].next = slot;
        let order = &mut self.hot[slot.index()];
        order.prev = last;
        order.next = Slot::NONE;
    }

    /// Sets open and displayed quantity, and updates the totals of the level.
    #[inline]
    fn set(&mut self, slot: Slot, leaves: u64, shown: u64) {
        let order = &mut self.hot[slot.index()];
        assert!(order.level != VACANT, "an order");
        if order.level != OFF {
            let level = self.levels.get_mut(order.level);
            level.shown = level.shown - order.shown + shown;
            level.hidden = level.hidden - (order.leaves - order.shown) + (leaves - shown);
        }
        (order.leaves, order.shown) = (leaves, shown);
    }

    /// The best level of a ladder.
    #[must_use]
    #[inline]
    pub fn best(&self, ladder: LadderId) -> Option<&Level> {
        let best = self.ladders[ladder.0 as usize].best;
        (best != NONE).then(|| self.levels.get(best))
    }

    /// The key of the best level of a ladder. Reads only the ladder's own record.
    #[must_use]
    #[inline]
    pub fn best_key(&self, ladder: LadderId) -> Option<i64> {
        let ladder = &self.ladders[ladder.0 as usize];
        (ladder.best != NONE).then(|| ladder.key(ladder.best_rank))
    }

    /// Whether the ladder's best level is at `key` or better, so that an opposite order with that limit would
    /// cross it. Reads only the ladder's own record.
    #[must_use]
    #[inline]
    pub fn reaches(&self, ladder: LadderId, key: i64) -> bool {
        let ladder = &self.ladders[ladder.0 as usize];
        ladder.best != NONE && ladder.best_rank <= ladder.rank(key)
    }

    /// The levels of a ladder, best first.
    pub fn levels(&self, ladder: LadderId) -> impl Iterator<Item = &Level> {
        let ladder = &self.ladders[ladder.0 as usize];
        let mut at = ladder.best;
        std::iter::from_fn(move || {
            (at != NONE).then(|| {
                let level = self.levels.get(at);
                at = self.pages.after(ladder.rank(level.key), level.page);
                level
            })
        })
    }

    /// Returns the ladder's level at `key`, if it has one.
    #[must_use]
    pub fn level_at(&self, ladder: LadderId, key: i64) -> Option<&Level> {
        if !(-KEY_LIMIT..KEY_LIMIT).contains(&key) {
            return None;
        }
        let ladder = &self.ladders[ladder.0 as usize];
        match self.pages.find(ladder, ladder.rank(key)) {
            Lookup::Level(at) => Some(self.levels.get(at)),
            _ => None,
        }
    }

    /// The number of levels of a ladder.
    #[must_use]
    #[inline]
    pub fn depth(&self, ladder: LadderId) -> usize {
        self.ladders[ladder.0 as usize].depth as usize
    }

    /// The orders of a level, the oldest first.
    pub fn queue(&self, level: &Level) -> impl Iterator<Item = Slot> {
        let first = (level.first != Slot::NONE).then_some(level.first);
        std::iter::successors(first, |&slot| {
            let next = self.next(slot);
            (next != Slot::NONE).then_some(next)
        })
    }

    /// The next order in the same level's queue, or [`Slot::NONE`]. Meaningless for an order that is not on a
    /// ladder.
    #[must_use]
    #[inline]
    pub fn next(&self, slot: Slot) -> Slot {
        self.hot[slot.index()].next
    }

    // Prefetch hints, for a caller that knows which operations come next. They change nothing and do not wait
    // for the load. They accept any slot, ladder or key, except that `prefetch_next` needs a valid slot.

    /// Prefetches an order and the caller's record of it.
    #[inline]
    pub fn prefetch(&self, slot: Slot) {
        prefetch(&self.hot, slot.index());
        prefetch(&self.orders, slot.index());
    }

    /// Prefetches the slot that the next insert will reuse. Does nothing if the free list is empty.
    #[inline]
    pub fn prefetch_vacant(&self) {
        if self.vacant != Slot::NONE {
            self.prefetch(self.vacant);
        }
    }

    /// Prefetches the next order of the same level.
    #[inline]
    pub fn prefetch_next(&self, slot: Slot) {
        let next = self.next(slot);
        if next != Slot::NONE {
            self.prefetch(next);
        }
    }

    /// Prefetches an order's level and queue neighbours, which [`OrderStore::leave`] updates.
    #[inline]
    pub fn prefetch_neighbours(&self, slot: Slot) {
        let Some(order) = self.hot.get(slot.index()) else { return };
        prefetch(&self.levels.slab, order.level as usize);
        prefetch(&self.hot, order.next.index());
        prefetch(&self.hot, order.prev.index());
    }

    /// Prefetches the record of a ladder.
    #[inline]
    pub fn prefetch_ladder(&self, ladder: LadderId) {
        prefetch(&self.ladders, ladder.0 as usize);
    }

    /// Prefetches the root page entry needed to look up `key`. This reads the ladder's record, so call
    /// `prefetch_ladder` earlier.
    #[inline]
    pub fn prefetch_page(&self, ladder: LadderId, key: i64) {
        if let Some(ladder) = self.ladders.get(ladder.0 as usize)
            && (-KEY_LIMIT..KEY_LIMIT).contains(&key)
        {
            self.pages.prefetch(ladder, ladder.rank(key));
        }
    }

    /// Prefetches the level at `key`. This walks the page tree, so call `prefetch_page` earlier.
    #[inline]
    pub fn prefetch_level(&self, ladder: LadderId, key: i64) {
        if let Some(ladder) = self.ladders.get(ladder.0 as usize)
            && (-KEY_LIMIT..KEY_LIMIT).contains(&key)
            && let Lookup::Level(at) = self.pages.find(ladder, ladder.rank(key))
        {
            prefetch(&self.levels.slab, at as usize);
        }
    }

    /// Iterates over all orders in slot order.
    pub fn slots(&self) -> impl Iterator<Item = (Slot, &T)> {
        (0..)
            .map(Slot)
            .zip(&self.hot)
            .zip(&self.orders)
            .filter_map(|((slot, hot), order)| (hot.level != VACANT).then_some((slot, order)))
    }
}
