//! The behaviour of the store, one property in each test.

use book::{Direction, KEY_LIMIT, LadderId, Level, OrderStore, Room, Slot};
use exchange_messages::Qty;

const ROOM: Room = Room { orders: 16, levels: 16, pages: 16 };

/// A store with one ladder.
fn store(direction: Direction) -> (OrderStore<&'static str>, LadderId) {
    let mut store = OrderStore::new(ROOM);
    let ladder = store.open(direction);
    (store, ladder)
}

fn rest(
    store: &mut OrderStore<&'static str>,
    ladder: LadderId,
    name: &'static str,
    leaves: u64,
    key: i64,
) -> Slot {
    let slot = store.insert(name, Qty(leaves), Qty(leaves), 7);
    store.join(slot, ladder, key);
    slot
}

fn names(store: &OrderStore<&'static str>, ladder: LadderId, key: i64) -> Vec<&'static str> {
    let level = store.level_at(ladder, key).expect("a level");
    store.queue(level).map(|slot| *store.order(slot)).collect()
}

#[test]
fn a_rising_ladder_has_its_lowest_key_first_and_a_falling_one_its_highest() {
    for (direction, expected) in
        [(Direction::Rising, [-5, 0, 99, 101]), (Direction::Falling, [101, 99, 0, -5])]
    {
        let (mut store, ladder) = store(direction);
        for key in [99, -5, 101, 0] {
            rest(&mut store, ladder, "", 1, key);
        }
        assert_eq!(store.levels(ladder).map(Level::key).collect::<Vec<_>>(), expected);
        assert_eq!(store.best_key(ladder), Some(expected[0]));
        assert_eq!(store.depth(ladder), 4);
        store.audit().expect("in order");
    }
}

#[test]
fn orders_of_one_key_stand_in_the_order_of_their_arrival() {
    let (mut store, ladder) = store(Direction::Rising);
    let [a, b, c] = ["a", "b", "c"].map(|name| rest(&mut store, ladder, name, 10, 100));
    assert_eq!(names(&store, ladder, 100), ["a", "b", "c"]);
    assert_eq!((store.next(a), store.next(b), store.next(c)), (b, c, Slot::NONE));
    store.leave(b);
    store.join(b, ladder, 100);
    assert_eq!(names(&store, ladder, 100), ["a", "c", "b"]);
}

#[test]
fn ladders_are_independent() {
    let (mut store, bids) = store(Direction::Falling);
    let asks = store.open(Direction::Rising);
    rest(&mut store, bids, "bid", 10, 100);
    rest(&mut store, asks, "ask", 20, 100);
    assert_eq!(store.best(bids).expect("a bid").total(), Qty(10));
    assert_eq!(store.best(asks).expect("an ask").total(), Qty(20));
    assert!(store.level_at(asks, 101).is_none());
}

#[test]
fn an_order_may_be_in_the_store_but_on_no_ladder() {
    let (mut store, ladder) = store(Direction::Rising);
    let slot = store.insert("a", Qty(10), Qty(10), 3);
    assert!(!store.is_on_ladder(slot));
    assert_eq!((store.best_key(ladder), store.len(), store.tag(slot)), (None, 1, 3));
    assert_eq!(store.fill(slot, Qty(4)), Qty(6));
    store.join(slot, ladder, 5);
    assert_eq!((store.key(slot), store.best(ladder).expect("its level").total()), (5, Qty(6)));
}

#[test]
fn a_filled_order_leaves_its_ladder_but_not_the_store() {
    let (mut store, ladder) = store(Direction::Rising);
    let slot = rest(&mut store, ladder, "a", 10, 100);
    assert_eq!(store.fill(slot, Qty(10)), Qty(0));
    assert!(!store.is_on_ladder(slot));
    assert_eq!((store.best_key(ladder), store.depth(ladder), store.len()), (None, 0, 1));
    assert_eq!((store.free(slot), store.len()), ("a", 0));
}

#[test]
fn an_order_in_the_middle_of_a_level_can_be_filled() {
    let (mut store, ladder) = store(Direction::Rising);
    let [_, b, _] = ["a", "b", "c"].map(|name| rest(&mut store, ladder, name, 10, 100));
    store.fill(b, Qty(10));
    assert_eq!(names(&store, ladder, 100), ["a", "c"]);
    assert_eq!(store.best(ladder).expect("two orders").total(), Qty(20));
    store.audit().expect("in order");
}

#[test]
fn a_fill_takes_the_displayed_part_first_and_an_iceberg_may_then_display_nothing() {
    let (mut store, ladder) = store(Direction::Rising);
    let iceberg = store.insert("iceberg", Qty(100), Qty(10), 0);
    store.join(iceberg, ladder, 100);
    rest(&mut store, ladder, "behind", 5, 100);
    assert_eq!(store.fill(iceberg, Qty(10)), Qty(90));
    let level = store.best(ladder).expect("both");
    assert_eq!((store.shown(iceberg), level.shown(), level.hidden()), (Qty(0), Qty(5), Qty(90)));
    store.replenish(iceberg, Qty(10));
    assert_eq!(names(&store, ladder, 100), ["behind", "iceberg"]);
    let level = store.best(ladder).expect("both");
    assert_eq!((level.shown(), level.hidden(), level.total()), (Qty(15), Qty(80), Qty(95)));
    store.audit().expect("in order");
}

#[test]
fn a_fill_beyond_the_displayed_part_takes_the_hidden_part() {
    let (mut store, ladder) = store(Direction::Rising);
    let iceberg = store.insert("iceberg", Qty(100), Qty(10), 0);
    store.join(iceberg, ladder, 100);
    assert_eq!(store.fill(iceberg, Qty(30)), Qty(70));
    assert_eq!((store.shown(iceberg), store.best(ladder).expect("it").hidden()), (Qty(0), Qty(70)));
}

#[test]
fn a_reduction_keeps_priority_and_takes_the_hidden_part_first() {
    let (mut store, ladder) = store(Direction::Rising);
    let first = store.insert("first", Qty(30), Qty(10), 0);
    store.join(first, ladder, 100);
    rest(&mut store, ladder, "second", 10, 100);
    store.reduce(first, Qty(15));
    assert_eq!((store.leaves(first), store.shown(first)), (Qty(15), Qty(10)));
    store.reduce(first, Qty(12));
    assert_eq!((store.leaves(first), store.shown(first)), (Qty(3), Qty(3)));
    assert_eq!(names(&store, ladder, 100), ["first", "second"]);
    assert_eq!(store.best(ladder).expect("both").total(), Qty(13));
}

#[test]
fn the_slot_freed_last_is_reused_first() {
    let (mut store, ladder) = store(Direction::Rising);
    let [a, b, c] = ["a", "b", "c"].map(|name| rest(&mut store, ladder, name, 1, 1));
    for slot in [a, c] {
        store.leave(slot);
        store.free(slot);
    }
    assert_eq!(store.slots().map(|(slot, name)| (slot, *name)).collect::<Vec<_>>(), [(b, "b")]);
    let taken = ["d", "e", "f"].map(|name| store.insert(name, Qty(1), Qty(1), 0));
    assert_eq!(taken[..2], [c, a]);
    assert_eq!(taken[2].index(), 3);
}

#[test]
fn a_level_at_either_key_limit_is_found_and_one_beyond_is_not() {
    let (mut store, ladder) = store(Direction::Falling);
    for key in [-KEY_LIMIT, KEY_LIMIT - 1, 0] {
        rest(&mut store, ladder, "", 1, key);
    }
    assert_eq!(store.levels(ladder).map(Level::key).collect::<Vec<_>>(), [KEY_LIMIT - 1, 0, -KEY_LIMIT]);
    assert!(store.level_at(ladder, KEY_LIMIT).is_none());
    assert!(store.level_at(ladder, i64::MIN).is_none());
    store.audit().expect("in order");
}

#[test]
fn the_best_is_found_again_across_far_gaps() {
    let (mut store, ladder) = store(Direction::Rising);
    let keys = [33_504, 33_567, 33_568, 40_000, 262_144, 5_000_000];
    let slots = keys.map(|key| rest(&mut store, ladder, "", 1, key));
    for (at, slot) in slots.into_iter().enumerate() {
        assert_eq!(store.best_key(ladder), Some(keys[at]));
        store.leave(slot);
        store.audit().expect("in order");
    }
    assert_eq!(store.best_key(ladder), None);
}

#[test]
#[should_panic(expected = "no room for another order")]
fn a_full_store_rejects_an_order() {
    let mut store = OrderStore::new(Room { orders: 1, levels: 1, pages: 1 });
    store.insert((), Qty(1), Qty(1), 0);
    assert!(store.is_full());
    store.insert((), Qty(1), Qty(1), 0);
}

#[test]
#[should_panic(expected = "freed once, and on no ladder")]
fn an_order_on_a_ladder_cannot_be_freed() {
    let (mut store, ladder) = store(Direction::Rising);
    let slot = rest(&mut store, ladder, "a", 1, 1);
    store.free(slot);
}

#[test]
#[should_panic(expected = "freed once, and on no ladder")]
fn an_order_cannot_be_freed_twice() {
    let (mut store, _) = store(Direction::Rising);
    let slot = store.insert("a", Qty(1), Qty(1), 0);
    store.free(slot);
    store.free(slot);
}

#[test]
#[should_panic(expected = "no more than it has open")]
fn an_order_cannot_be_filled_beyond_what_it_has_open() {
    let (mut store, ladder) = store(Direction::Rising);
    let slot = rest(&mut store, ladder, "a", 1, 1);
    store.fill(slot, Qty(2));
}

#[test]
#[should_panic(expected = "a key within the limits")]
fn a_key_beyond_the_limits_is_refused() {
    let (mut store, ladder) = store(Direction::Rising);
    rest(&mut store, ladder, "a", 1, KEY_LIMIT);
}

#[test]
fn the_same_calls_give_the_same_store_at_any_capacity() {
    let story = |room: Room| {
        let mut store = OrderStore::new(room);
        let ladder = store.open(Direction::Rising);
        let slots: Vec<Slot> = (0..8).map(|n| rest(&mut store, ladder, "", 5, n * 1000)).collect();
        for slot in slots.iter().step_by(3) {
            store.leave(*slot);
            store.free(*slot);
        }
        let again: Vec<Slot> = (0..3).map(|n| rest(&mut store, ladder, "", 5, n)).collect();
        let keys: Vec<i64> = store.levels(ladder).map(Level::key).collect();
        (again, keys)
    };
    assert_eq!(story(ROOM), story(Room { orders: 8, levels: 0, pages: 0 }));
}
