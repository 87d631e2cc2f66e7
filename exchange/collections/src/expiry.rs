//! A min-heap of expiry times, for good-till-date orders and for holds with a timeout. Each order or hold
//! stores its heap position, so one that ends early can be removed without a search.

use exchange_messages::OrderId;
use memory::ReservedVec;
use wire::Nanos;

/// An order's position in the heap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timer(u32);

impl Timer {
    /// The order does not expire.
    pub const NONE: Self = Self(u32::MAX);
}

/// A heap entry, ordered by expiry time, then by order id. For a hold, `order` combines the command's
/// sequence number with the operation's position in its batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Expiry<S> {
    /// When the order or hold expires.
    pub at: Nanos,
    /// Breaks ties between equal times.
    pub order: OrderId,
    /// Where the owner stores the order or hold.
    pub slot: S,
}

/// The expiry heap. Its mutating methods call `moved` for every entry whose position changes, so that the
/// owner can store the new position.
#[derive(Clone, Debug)]
pub struct Expiries<S> {
    heap: ReservedVec<Expiry<S>>,
}

impl<S: Copy + Ord> Expiries<S> {
    /// Preallocates `limit` entries. The heap can grow to `most` entries without being copied.
    pub fn new(limit: u32, most: u32) -> Self {
        Self { heap: ReservedVec::new(limit as usize, most as usize) }
    }

    /// The order that expires next.
    pub fn next(&self) -> Option<&Expiry<S>> {
        self.heap.first()
    }

    /// The entry at this heap position; `None` for [`Timer::NONE`].
    pub fn get(&self, timer: Timer) -> Option<&Expiry<S>> {
        self.heap.get(timer.0 as usize)
    }

    /// Iterates over all entries in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = (Timer, &Expiry<S>)> {
        (0..).map(Timer).zip(&self.heap)
    }

    /// Adds an entry.
    pub fn insert(&mut self, expiry: Expiry<S>, moved: impl FnMut(S, Timer)) {
        self.heap.push(expiry);
        self.rise(self.heap.len() - 1, moved);
    }

    /// Removes the entry at this heap position.
    pub fn remove(&mut self, timer: Timer, mut moved: impl FnMut(S, Timer)) {
        let at = timer.0 as usize;
        let last = self.heap.len() - 1;
        self.heap.swap(at, last);
        let gone = self.heap.pop().expect("it was in there");
        moved(gone.slot, Timer::NONE);
        if at < last {
            let at = self.sink(at, &mut moved);
            self.rise(at, moved);
        }
    }

    fn rise(&mut self, mut at: usize, mut moved: impl FnMut(S, Timer)) {
        while at > 0 && self.heap[at] < self.heap[(at - 1) / 2] {
            self.heap.swap(at, (at - 1) / 2);
            moved(self.heap[at].slot, timer(at));
            at = (at - 1) / 2;
        }
        moved(self.heap[at].slot, timer(at));
    }

    fn sink(&mut self, mut at: usize, mut moved: impl FnMut(S, Timer)) -> usize {
        loop {
            let children = [2 * at + 1, 2 * at + 2].into_iter().filter(|child| *child < self.heap.len());
            let Some(least) = children.min_by_key(|child| self.heap[*child]) else { break };
            if self.heap[at] <= self.heap[least] {
                break;
            }
            self.heap.swap(at, least);
            moved(self.heap[at].slot, timer(at));
            at = least;
        }
        moved(self.heap[at].slot, timer(at));
        at
    }
}

#[inline]
fn timer(at: usize) -> Timer {
    Timer(u32::try_from(at).expect("as many as orders at most"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use book::{Direction, OrderStore, Room};
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    #[test]
    fn orders_expire_by_time_then_number_and_can_be_removed_before() {
        let mut orders: OrderStore<Timer> = OrderStore::new(Room { orders: 400, levels: 4, pages: 4 });
        orders.open(Direction::Rising);
        let mut expiries = Expiries::new(400, 400);
        let mut random = SmallRng::seed_from_u64(5);
        let mut all = Vec::new();
        for number in 0..400 {
            let slot = orders.insert(Timer::NONE, exchange_messages::Qty(1), exchange_messages::Qty(1), 0);
            let expiry = Expiry { at: Nanos(random.random_range(0..50)), order: OrderId(number), slot };
            all.push(expiry);
            expiries.insert(expiry, |slot, timer| *orders.order_mut(slot) = timer);
        }
        for _ in 0..150 {
            let gone = all.swap_remove(random.random_range(0..all.len()));
            let timer = *orders.order(gone.slot);
            expiries.remove(timer, |slot, timer| *orders.order_mut(slot) = timer);
            assert_eq!(*orders.order(gone.slot), Timer::NONE);
        }
        all.sort_unstable();
        for expected in all {
            let next = *expiries.next().expect("as many as were put in");
            assert_eq!(next, expected);
            let timer = *orders.order(next.slot);
            expiries.remove(timer, |slot, timer| *orders.order_mut(slot) = timer);
        }
        assert!(expiries.next().is_none());
    }
}
