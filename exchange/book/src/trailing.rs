//! The trailing stops on one side of a book.
//!
//! Each stop follows the best price since its entry. An older stop has seen every price that a newer one has,
//! so the stops, in the order of their entry, form consecutive *groups* with one best price each. A new best
//! price merges the newest groups, and touches no stop. Within a group, the stop with the shortest distance
//! triggers first, and a segment tree over all stops finds it. A bust can give an older stop a worse best price than a
//! newer one. The stops are then sorted again.
//!
//! | call | cost |
//! |---|---|
//! | `follow` | the logarithm of the number of groups, for each group that it merges. An entry adds one group at most |
//! | `insert`, `remove`, `pop_reached` | the logarithm of the number of stops; amortized for `insert` |

use exchange_messages::stops::{MovedStop, Trail};
use exchange_messages::terms::Side;
use exchange_messages::{OrderId, Price};
use std::collections::{BTreeMap, BTreeSet};

/// The stops with the shortest distance in some range, as (distance, index): one among those whose distance is
/// in ticks, and one among those in basis points. Which of the two is nearer depends on the best price.
type Nearest = [(i64, usize); 2];
const NO_STOP: (i64, usize) = (i64::MAX, usize::MAX);

fn nearer(one: Nearest, other: Nearest) -> Nearest {
    [one[0].min(other[0]), one[1].min(other[1])]
}

/// The stops from index `start` up to the next group's, which share their best price.
#[derive(Clone, Copy, Debug)]
struct Group {
    start: usize,
    best: Price,
    nearest: Nearest,
    /// The [rank](TrailingStops::rank) of its first stop price, under which it is listed in `by_stop`.
    listed: Option<i64>,
}

/// The trailing stops on one side of a book, each with a value of type `T`.
#[derive(Clone, Debug)]
pub struct TrailingStops<T> {
    side: Side,
    /// By best price, the best first. A removed stop keeps its index until the next compaction.
    stops: Vec<(OrderId, Option<(Trail, T)>)>,
    indexes: BTreeMap<OrderId, usize>,
    /// The segment tree. The second half has a leaf for each index, and node `n` covers nodes `2n` and `2n + 1`.
    tree: Vec<Nearest>,
    /// Each has a better best price than the next.
    groups: Vec<Group>,
    /// The groups that have stops, as (rank of the first stop price, index).
    by_stop: BTreeSet<(i64, usize)>,
}

impl<T: Copy> TrailingStops<T> {
    /// No stops, for orders on `side`.
    #[must_use]
    pub fn new(side: Side) -> Self {
        Self {
            side,
            stops: Vec::new(),
            indexes: BTreeMap::new(),
            tree: Vec::new(),
            groups: Vec::new(),
            by_stop: BTreeSet::new(),
        }
    }

    /// These stops, each with its distance, best price and value. There is room for as many again.
    #[must_use]
    pub fn of(side: Side, mut stops: Vec<(OrderId, Trail, Price, T)>) -> Self {
        let leaves = (2 * stops.len() + 1).next_power_of_two();
        let mut all = Self { tree: vec![[NO_STOP; 2]; 2 * leaves], ..Self::new(side) };
        stops.sort_by_key(|(_, _, best, _)| std::cmp::Reverse(all.rank(*best)));
        for (order, trail, best, value) in stops {
            all.append(order, trail, best, value);
        }
        all
    }

    /// Whether there are no stops.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_stop.is_empty()
    }

    /// Orders prices so that a higher rank is better for these orders, and an adverse move reaches it sooner.
    #[inline]
    fn rank(&self, price: Price) -> i64 {
        if self.side == Side::Sell { price.0 } else { price.0.saturating_neg() }
    }

    /// Adds a stop. If the same order was removed since the last stop was added, it returns with the best price
    /// that it had. A `best` that is better than another stop's costs a sort of all stops.
    pub fn insert(&mut self, order: OrderId, trail: Trail, best: Price, value: T) {
        let is_last = self.groups.last().is_none_or(|last| self.rank(best) <= self.rank(last.best));
        if let Some(index) = self.index_of(order) {
            self.set(index, Some((trail, value)));
        } else if is_last && self.stops.len() < self.tree.len() / 2 {
            self.append(order, trail, best, value);
        } else {
            *self = Self::of(self.side, self.iter().chain([(order, trail, best, value)]).collect());
        }
    }

    fn append(&mut self, order: OrderId, trail: Trail, best: Price, value: T) {
        if self.groups.last().is_none_or(|newest| newest.best != best) {
            self.groups.push(Group { start: self.stops.len(), best, nearest: [NO_STOP; 2], listed: None });
        }
        self.indexes.insert(order, self.stops.len());
        self.stops.push((order, None));
        self.set(self.stops.len() - 1, Some((trail, value)));
    }

    /// Gives stops other best prices. Orders without a stop on this side are ignored.
    pub fn move_to(&mut self, moved: &[MovedStop]) {
        let moved: BTreeMap<_, _> = moved.iter().map(|stop| (stop.order, stop.best)).collect();
        if moved.keys().any(|order| self.get(*order).is_some()) {
            let stops = self.iter().map(|(order, trail, best, value)| {
                (order, trail, *moved.get(&order).unwrap_or(&best), value)
            });
            *self = Self::of(self.side, stops.collect());
        }
    }

    /// Removes an order's stop, if it has one.
    pub fn remove(&mut self, order: OrderId) {
        if let Some(index) = self.index_of(order) {
            self.set(index, None);
        }
    }

    /// An order's distance and best price.
    #[must_use]
    pub fn get(&self, order: OrderId) -> Option<(Trail, Price)> {
        let index = self.index_of(order)?;
        Some((self.stops[index].1?.0, self.groups[self.group_of(index)].best))
    }

    /// All stops by ascending order id, each with its distance, best price and value.
    pub fn iter(&self) -> impl Iterator<Item = (OrderId, Trail, Price, T)> + Clone {
        self.indexes.iter().filter_map(|(order, &index)| {
            self.stops[index]
                .1
                .map(|(trail, value)| (*order, trail, self.groups[self.group_of(index)].best, value))
        })
    }

    /// Moves the stops for which `price` is a new best price.
    #[inline]
    pub fn follow(&mut self, price: Price) {
        if self.groups.last().is_some_and(|newest| self.rank(newest.best) < self.rank(price)) {
            self.merge_up_to(price);
        }
    }

    fn merge_up_to(&mut self, best: Price) {
        let mut merged = Group { start: 0, best, nearest: [NO_STOP; 2], listed: None };
        while let Some(group) =
            self.groups.last().copied().filter(|group| self.rank(group.best) <= self.rank(best))
        {
            self.unlist(self.groups.len() - 1);
            self.groups.pop();
            (merged.start, merged.nearest) = (group.start, nearer(merged.nearest, group.nearest));
        }
        self.groups.push(merged);
        self.list(self.groups.len() - 1);
    }

    /// Removes a stop that a trade at `price` reaches, and returns its order, stop price and value.
    #[inline]
    pub fn pop_reached(&mut self, price: Price) -> Option<(OrderId, Price, T)> {
        let &(_, group) = self.by_stop.last().filter(|(stop, _)| *stop >= self.rank(price))?;
        let (index, stop_price) = self.first_stop(group)?;
        let (order, stop) = self.stops[index];
        self.set(index, None);
        stop.map(|(_, value)| (order, stop_price, value))
    }

    fn index_of(&self, order: OrderId) -> Option<usize> {
        self.indexes.get(&order).copied()
    }

    fn group_of(&self, index: usize) -> usize {
        self.groups.partition_point(|group| group.start <= index) - 1
    }

    /// The index and stop price of the group's stop that triggers first.
    fn first_stop(&self, group: usize) -> Option<(usize, Price)> {
        let Group { best, nearest, .. } = self.groups[group];
        let stop_of = |(_, index)| {
            let (_, stop): &(_, Option<(Trail, T)>) = self.stops.get(index)?;
            Some((index, stop.as_ref()?.0.stop_price(self.side, best)))
        };
        nearest.into_iter().filter_map(stop_of).max_by_key(|(_, stop)| self.rank(*stop))
    }

    fn list(&mut self, group: usize) {
        let listed = self.first_stop(group).map(|(_, stop)| self.rank(stop));
        self.groups[group].listed = listed;
        if let Some(rank) = listed {
            self.by_stop.insert((rank, group));
        }
    }

    fn unlist(&mut self, group: usize) {
        if let Some(rank) = self.groups[group].listed {
            self.by_stop.remove(&(rank, group));
        }
    }

    /// Stores or removes a stop, and updates the tree and its group.
    fn set(&mut self, index: usize, stop: Option<(Trail, T)>) {
        self.stops[index].1 = stop;
        let leaves = self.tree.len() / 2;
        let mut node = leaves + index;
        self.tree[node] = match stop {
            None => [NO_STOP; 2],
            Some((Trail { ticks: 0, basis_points, .. }, _)) => [NO_STOP, (basis_points.into(), index)],
            Some((Trail { ticks, tick, .. }, _)) => [(tick.0.saturating_mul(ticks.into()), index), NO_STOP],
        };
        while node > 1 {
            node /= 2;
            self.tree[node] = nearer(self.tree[2 * node], self.tree[2 * node + 1]);
        }
        let group = self.group_of(index);
        let end = self.groups.get(group + 1).map_or(self.stops.len(), |next| next.start);
        let (mut from, mut to, mut nearest) = (leaves + self.groups[group].start, leaves + end, [NO_STOP; 2]);
        while from < to {
            if from % 2 == 1 {
                nearest = nearer(nearest, self.tree[from]);
            }
            if to % 2 == 1 {
                nearest = nearer(nearest, self.tree[to - 1]);
            }
            (from, to) = (from.div_ceil(2), to / 2);
        }
        self.unlist(group);
        self.groups[group].nearest = nearest;
        self.list(group);
    }
}
