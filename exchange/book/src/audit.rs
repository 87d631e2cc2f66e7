//! Checks the invariants of the whole state: links, totals, counts, sort order, masks, free lists.

use crate::level::Level;
use crate::pages::{Ladder, digit};
use crate::store::{OFF, OrderStore, VACANT};
use crate::{LadderId, NONE, Slot};
use thiserror::Error;

/// A violated invariant. Each of these means a defect in this crate or corrupted memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Disorder {
    /// The two parallel vectors that store the orders differ in length, or there are more orders than slots.
    #[error(
        "the store has {living} orders in {places} slots with {kept} records of the caller, capacity {bound}"
    )]
    Slab {
        /// Orders in the store.
        living: u32,
        /// The number of slots in the `HotOrder` vector.
        places: usize,
        /// The number of slots in the vector of caller records.
        kept: usize,
        /// The capacity.
        bound: u32,
    },
    /// The free list of slots does not hold exactly the vacant slots.
    #[error("{marked} slots are marked vacant, {listed} are on the free list, the store has {living} orders")]
    Vacant {
        /// Slots marked vacant.
        marked: usize,
        /// The number of slots on the free list, counted up to the first invalid link.
        listed: usize,
        /// Orders in the store.
        living: u32,
    },
    /// The displayed quantity of an order exceeds its open one, or an order on a level has no open quantity.
    #[error(
        "the order at {0:?} displays more than its open quantity, or is on a level without an open quantity"
    )]
    Order(Slot),
    /// The links of an order disagree with its neighbours, or it refers to another level.
    #[error("the order at {slot:?} has wrong links on the level of key {key}")]
    Link {
        /// The order.
        slot: Slot,
        /// The level's key.
        key: i64,
    },
    /// A level's quantities, order count or tail pointer disagree with its orders.
    #[error("the totals of the level of key {key} on ladder {ladder:?} are wrong")]
    Totals {
        /// The ladder.
        ladder: LadderId,
        /// The level's key.
        key: i64,
    },
    /// The levels of a ladder are not sorted by key.
    #[error("the level of key {key} on ladder {ladder:?} is out of order")]
    Sequence {
        /// The ladder.
        ladder: LadderId,
        /// The level's key.
        key: i64,
    },
    /// A ladder's cached best level, best key or depth disagrees with its levels.
    #[error("the record of ladder {0:?} disagrees with its levels")]
    Ladder(LadderId),
    /// In a node (page) of a ladder's radix tree, the bit mask disagrees with the entries, or the parent and
    /// child links are inconsistent.
    #[error("page {page} of ladder {ladder:?} is inconsistent")]
    Page {
        /// The ladder.
        ladder: LadderId,
        /// The page.
        page: u32,
    },
    /// Orders refer to a level that does not list them.
    #[error("{said} orders refer to a level, {found} are on one")]
    Lost {
        /// Orders that refer to a level.
        said: usize,
        /// Orders found on levels.
        found: usize,
    },
    /// Some price level or radix-tree page has leaked (it is neither in use nor on the free list), or is both
    /// in use and free.
    #[error("of {all} {what}, {used} are in use and {free} free")]
    Leak {
        /// `levels` or `pages`.
        what: &'static str,
        /// The total number of allocated records.
        all: usize,
        /// Records in use.
        used: usize,
        /// Records on the free list.
        free: usize,
    },
}

impl<T> OrderStore<T> {
    /// Checks every invariant of the store. It visits all records and allocates, so use it only in tests or
    /// while trading is paused.
    pub fn audit(&self) -> Result<(), Disorder> {
        let mut found = 0;
        let mut pages_used = 0;
        let mut levels_used = 0;
        for (id, ladder) in (0..).map(LadderId).zip(&self.ladders) {
            if ladder.best == NONE {
                if ladder.top != NONE || ladder.depth != 0 || ladder.height != 0 {
                    return Err(Disorder::Ladder(id));
                }
                continue;
            }
            let mut levels = Vec::new();
            pages_used += self.audit_page(id, ladder, ladder.top, NONE, ladder.height, &mut levels)?;
            let walked = self.levels(id).map(Level::key);
            if !walked.eq(levels.iter().map(|&at| self.levels.get(at).key))
                || ladder.depth as usize != levels.len()
            {
                return Err(Disorder::Ladder(id));
            }
            let mut before = None;
            for &at in &levels {
                let level = self.levels.get(at);
                let rank = ladder.rank(level.key);
                if before.is_none() && (rank != ladder.best_rank || at != ladder.best) {
                    return Err(Disorder::Ladder(id));
                }
                if before.replace(rank).is_some_and(|before| before >= rank) {
                    return Err(Disorder::Sequence { ladder: id, key: level.key });
                }
                found += self.audit_level(id, at, level)?;
            }
            levels_used += levels.len();
        }
        self.audit_slab(found)?;
        let all = self.levels.slab.len();
        let free = listed(self.levels.free, all, |at| {
            let level = &self.levels.slab[at];
            (level.orders == 0).then_some(level.page)
        });
        if levels_used + free != all {
            return Err(Disorder::Leak { what: "levels", all, used: levels_used, free });
        }
        let all = self.pages.pool.len();
        let free = listed(self.pages.free, all, |at| {
            let page = &self.pages.pool[at];
            (page.mask == 0 && page.below.iter().all(|&below| below == NONE)).then_some(page.above)
        });
        if pages_used + free != all {
            return Err(Disorder::Leak { what: "pages", all, used: pages_used, free });
        }
        Ok(())
    }

    /// Checks the subtree rooted at page `at`. Appends its levels to `levels` and returns its number of
    /// pages.
    fn audit_page(
        &self,
        id: LadderId,
        ladder: &Ladder,
        at: u32,
        above: u32,
        height: u32,
        levels: &mut Vec<u32>,
    ) -> Result<usize, Disorder> {
        let wrong = Disorder::Page { ladder: id, page: at };
        let page = self.pages.pool.get(at as usize).ok_or(wrong)?;
        if page.mask == 0 || page.above != above {
            return Err(wrong);
        }
        let mut pages = 1;
        for (entry, &below) in page.below.iter().enumerate() {
            if (page.mask >> entry & 1 == 1) != (below != NONE) {
                return Err(wrong);
            }
            if below == NONE {
                continue;
            }
            let first = levels.len();
            if height == 0 {
                let level = self.levels.slab.get(below as usize).ok_or(wrong)?;
                if level.page != at || level.ladder != id {
                    return Err(wrong);
                }
                levels.push(below);
            } else {
                pages += self.audit_page(id, ladder, below, at, height - 1, levels)?;
            }
            if levels[first..]
                .iter()
                .any(|&level| digit(ladder.rank(self.levels.get(level).key), height) != entry)
            {
                return Err(wrong);
            }
        }
        Ok(pages)
    }

    /// Checks a level and its orders. Returns the number of orders.
    fn audit_level(&self, ladder: LadderId, at: u32, level: &Level) -> Result<usize, Disorder> {
        let key = level.key;
        let (mut shown, mut hidden, mut orders, mut before) = (0u64, 0u64, 0u32, Slot::NONE);
        let mut slot = level.first;
        while slot != Slot::NONE {
            let order = self.hot.get(slot.index()).ok_or(Disorder::Link { slot, key })?;
            if order.level != at || order.prev != before {
                return Err(Disorder::Link { slot, key });
            }
            if order.leaves == 0 || order.shown > order.leaves {
                return Err(Disorder::Order(slot));
            }
            shown += order.shown;
            hidden += order.leaves - order.shown;
            orders += 1;
            before = slot;
            slot = order.next;
        }
        if (shown, hidden, orders, before) != (level.shown, level.hidden, level.orders, level.last)
            || orders == 0
        {
            return Err(Disorder::Totals { ladder, key });
        }
        Ok(orders as usize)
    }

    /// Checks the order slab and its free list. `found` is the number of orders reached by walking the
    /// ladders.
    fn audit_slab(&self, found: usize) -> Result<(), Disorder> {
        let (living, places, kept, bound) = (self.living, self.hot.len(), self.orders.len(), self.bound);
        if places != kept || places > bound as usize || living as usize > places {
            return Err(Disorder::Slab { living, places, kept, bound });
        }
        let said = self.hot.iter().filter(|order| order.level < VACANT).count();
        if said != found {
            return Err(Disorder::Lost { said, found });
        }
        let shows_too_much =
            |order: &crate::store::HotOrder| order.level == OFF && order.shown > order.leaves;
        if let Some(at) = self.hot.iter().position(shows_too_much) {
            return Err(Disorder::Order(Slot(u32::try_from(at).unwrap_or(NONE))));
        }
        let marked = self.hot.iter().filter(|order| order.level == VACANT).count();
        let listed = listed(self.vacant.0, places, |at| {
            let order = &self.hot[at];
            (order.level == VACANT).then_some(order.next.0)
        });
        if marked != listed || living as usize + marked != places {
            return Err(Disorder::Vacant { marked, listed, living });
        }
        Ok(())
    }
}

/// Counts a free list's entries, stopping at the first record that is not free. Returns an impossibly large
/// count if the list has a cycle.
fn listed(first: u32, all: usize, next: impl Fn(usize) -> Option<u32>) -> usize {
    let mut at = first;
    for count in 0..=all {
        if at as usize >= all {
            return count;
        }
        match next(at as usize) {
            Some(next) => at = next,
            None => return count,
        }
    }
    usize::MAX - all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Direction, Room};
    use exchange_messages::Qty;

    /// Three orders on two levels, and a vacant slot.
    fn store() -> OrderStore<()> {
        let mut store = OrderStore::new(Room { orders: 8, levels: 8, pages: 8 });
        let ladder = store.open(Direction::Falling);
        for key in [100, 100, 5000, 7] {
            let slot = store.insert((), Qty(10), Qty(6), 0);
            store.join(slot, ladder, key);
        }
        store.leave(Slot(3));
        store.free(Slot(3));
        store.audit().expect("in order");
        store
    }

    /// The first error that the audit reports after the store was tampered with.
    fn after(tamper: impl FnOnce(&mut OrderStore<()>)) -> Disorder {
        let mut store = store();
        tamper(&mut store);
        store.audit().expect_err("tampered with")
    }

    #[test]
    fn the_audit_reports_each_kind_of_corruption() {
        let ladder = LadderId(0);
        assert_eq!(after(|s| s.living = 2), Disorder::Vacant { marked: 1, listed: 1, living: 2 });
        assert_eq!(after(|s| s.vacant = Slot::NONE), Disorder::Vacant { marked: 1, listed: 0, living: 3 });
        assert_eq!(after(|s| s.bound = 1), Disorder::Slab { living: 3, places: 4, kept: 4, bound: 1 });
        assert_eq!(after(|s| s.hot[0].leaves = 5), Disorder::Order(Slot(0)));
        assert_eq!(after(|s| s.hot[1].prev = Slot::NONE), Disorder::Link { slot: Slot(1), key: 100 });
        assert_eq!(after(|s| s.hot[1].level = OFF), Disorder::Link { slot: Slot(1), key: 100 });
        assert_eq!(after(|s| s.hot[0].next = Slot::NONE), Disorder::Totals { ladder, key: 100 });
        assert_eq!(after(|s| s.hot[0].shown = 7), Disorder::Totals { ladder, key: 100 });
        assert_eq!(after(|s| s.levels.slab[0].hidden = 9), Disorder::Totals { ladder, key: 100 });
        assert_eq!(after(|s| s.ladders[0].best_rank += 1), Disorder::Ladder(ladder));
        assert_eq!(after(|s| s.ladders[0].depth = 1), Disorder::Ladder(ladder));
        let page = after(|s| s.pages.pool[0].mask = 0);
        assert!(matches!(page, Disorder::Page { page: 0, .. }), "{page}");
        let page = after(|s| s.levels.slab[0].key = 101);
        assert!(matches!(page, Disorder::Page { .. }), "{page}");
        let lost = after(|s| {
            let slot = s.insert((), Qty(1), Qty(1), 0);
            s.hot[slot.index()].level = 0;
        });
        assert_eq!(lost, Disorder::Lost { said: 4, found: 3 });
        let leak = after(|s| s.levels.free = NONE);
        assert_eq!(leak, Disorder::Leak { what: "levels", all: 3, used: 2, free: 0 });
        let leak = after(|s| s.pages.free = NONE);
        assert!(matches!(leak, Disorder::Leak { what: "pages", free: 0, .. }), "{leak}");
    }
}
