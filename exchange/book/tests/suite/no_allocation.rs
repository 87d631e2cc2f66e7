//! A busy day allocates nothing within the capacity allocated in advance.

use book::{Direction, LadderId, OrderStore, Room, Slot};
use exchange_messages::Qty;
use test_support::allocations::{self, CountingAllocator};

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

const ORDERS: u32 = 500;

/// Enters, displays, fills, moves and removes orders at scattered keys. The newest order replaces the oldest.
fn day(store: &mut OrderStore<u64>, living: &mut [Slot], ladders: u32) {
    let mut seed = 1u64;
    let mut random = |below: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) % below
    };
    for n in 0..100_000u64 {
        let oldest = &mut living[(n % u64::from(ORDERS)) as usize];
        if *oldest != Slot::NONE {
            if store.is_on_ladder(*oldest) {
                store.leave(*oldest);
            }
            store.free(*oldest);
        }
        let slot = store.insert(n, Qty(10 + random(90)), Qty(1 + random(10)), 0);
        store.join(slot, LadderId(random(u64::from(ladders)) as u32), 1 + random(70_000).cast_signed());
        *oldest = slot;
        let other = living[random(u64::from(ORDERS)) as usize];
        if other == Slot::NONE || !store.is_on_ladder(other) {
            continue;
        }
        match random(4) {
            0 => _ = store.fill(other, Qty(1 + random(store.leaves(other).0))),
            1 => store.replenish(other, Qty(1)),
            2 => store.show(other, store.leaves(other)),
            _ => store.leave(other),
        }
        let seen: u32 =
            (0..ladders).flat_map(|id| store.levels(LadderId(id)).take(3)).map(book::Level::orders).sum();
        assert!(seen > 0);
    }
}

fn open(room: Room) -> OrderStore<u64> {
    let mut store = OrderStore::new(room);
    for _ in 0..2 {
        store.open(Direction::Rising);
        store.open(Direction::Falling);
    }
    store
}

#[test]
fn a_day_within_the_capacity_allocates_nothing() {
    let mut store = open(Room { orders: ORDERS, levels: ORDERS, pages: 4 * ORDERS });
    let mut living = vec![Slot::NONE; ORDERS as usize];
    let before = allocations::count();
    day(&mut store, &mut living, 4);
    assert_eq!(allocations::count() - before, 0);
    store.audit().expect("in order");
}

#[test]
fn more_levels_and_pages_than_ever_before_need_no_allocation() {
    let mut store = open(Room { orders: ORDERS, levels: 0, pages: 0 });
    let mut living = vec![Slot::NONE; ORDERS as usize];
    let before = allocations::count();
    day(&mut store, &mut living, 4);
    assert_eq!(allocations::count() - before, 0, "their address space is reserved");
    drop(std::hint::black_box(Box::new(1)));
    assert_eq!(allocations::count() - before, 1, "the counter counts");
}
