//! Finds the stop-losses and trailing stops that a trade reaches. Since rules version 9.
//!
//! These orders rest on the ladders like any other: one with a stop-loss at its limit, and a trailing stop at
//! its first stop price. Their attachments hold their conditions, and this index is derived from those. Only the
//! best prices of the trailing stops are state of their own.

use book::{Slot, TrailingStops};
use std::collections::BTreeMap;
use wire::command::Side;
use wire::stops::Trail;
use wire::{InstrumentId, OrderId, Price};

/// Sorts the stops of a side by the order in which they trigger: buys from the lowest stop price up, and sells
/// from the highest down.
pub(crate) fn trigger_rank(side: Side, stop_price: Price) -> i64 {
    if side == Side::Buy { stop_price.0 } else { -stop_price.0 }
}

/// The stops on one side of an instrument.
#[derive(Clone, Debug)]
struct SideIndex {
    /// The stop-losses, by trigger rank and order id. During a command, it also has the trailing stops that
    /// were reached and have yet to be triggered.
    fixed: BTreeMap<(i64, OrderId), Slot>,
    trailing: TrailingStops<Slot>,
}

/// The stop-losses and trailing stops of all instruments.
#[derive(Clone, Debug, Default)]
pub(crate) struct StopIndex {
    /// Buys, then sells.
    instruments: BTreeMap<InstrumentId, [SideIndex; 2]>,
    /// Each indexed order, with its stop price if it is in `fixed`.
    orders: BTreeMap<OrderId, Option<Price>>,
}

impl StopIndex {
    #[inline(always)]
    pub(crate) fn is_empty(&self) -> bool {
        self.orders.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.orders.len()
    }

    pub(crate) fn has(&self, order: OrderId) -> bool {
        self.orders.contains_key(&order)
    }

    fn side(&self, instrument: InstrumentId, side: Side) -> Option<&SideIndex> {
        Some(&self.instruments.get(&instrument)?[usize::from(side == Side::Sell)])
    }

    fn side_mut(&mut self, instrument: InstrumentId, side: Side) -> &mut SideIndex {
        let empty = |side| SideIndex { fixed: BTreeMap::new(), trailing: TrailingStops::new(side) };
        let sides = self.instruments.entry(instrument).or_insert_with(|| [Side::Buy, Side::Sell].map(empty));
        &mut sides[usize::from(side == Side::Sell)]
    }

    pub(crate) fn add_stop_loss(&mut self, order: IndexedOrder, stop_price: Price) {
        let key = (trigger_rank(order.side, stop_price), order.id);
        self.side_mut(order.instrument, order.side).fixed.insert(key, order.slot);
        self.orders.insert(order.id, Some(stop_price));
    }

    /// Adds a trailing stop. One that has just been removed for a replace keeps its best price.
    pub(crate) fn add_trailing(&mut self, order: IndexedOrder, trail: Trail, best: Price) {
        self.side_mut(order.instrument, order.side).trailing.insert(order.id, trail, best, order.slot);
        self.orders.insert(order.id, None);
    }

    pub(crate) fn remove(&mut self, order: IndexedOrder) {
        let Some(stop_price) = self.orders.remove(&order.id) else { return };
        let index = self.side_mut(order.instrument, order.side);
        match stop_price {
            Some(stop_price) => _ = index.fixed.remove(&(trigger_rank(order.side, stop_price), order.id)),
            None => index.trailing.remove(order.id),
        }
    }

    /// The distance and the best price of a trailing stop that has not been reached.
    pub(crate) fn trail_of(&self, order: IndexedOrder) -> Option<(Trail, Price)> {
        self.side(order.instrument, order.side)?.trailing.get(order.id)
    }

    /// Each trailing stop with its best price, by instrument, side and order id.
    pub(crate) fn best_prices(&self) -> impl Iterator<Item = (OrderId, Price)> + Clone {
        let stops = self.instruments.values().flatten().flat_map(|index| index.trailing.iter());
        stops.map(|(order, _, best, _)| (order, best))
    }

    /// Moves the trailing stops for which `price` is a new best price.
    pub(crate) fn follow(&mut self, instrument: InstrumentId, price: Price) {
        self.instruments
            .get_mut(&instrument)
            .into_iter()
            .flatten()
            .for_each(|index| index.trailing.follow(price));
    }

    /// Handles trades at prices that moved steadily from `first` to `last`. A trailing stop that one of them
    /// reaches stops moving, and waits for its turn among the stop-losses.
    #[inline(never)]
    pub(crate) fn handle_trades(&mut self, instrument: InstrumentId, first: Price, last: Price) {
        let Some(sides) = self.instruments.get_mut(&instrument) else { return };
        for (index, side) in sides.iter_mut().zip([Side::Buy, Side::Sell]) {
            if index.trailing.is_empty() {
                continue;
            }
            for &price in &[first, last][usize::from(first == last)..] {
                while let Some((order, stop_price, slot)) = index.trailing.pop_reached(price) {
                    index.fixed.insert((trigger_rank(side, stop_price), order), slot);
                    self.orders.insert(order, Some(stop_price));
                }
                index.trailing.follow(price);
            }
        }
    }

    /// The stop price and slot of the stop-loss or reached trailing stop that is next on this side.
    pub(crate) fn first(&self, instrument: InstrumentId, side: Side) -> Option<(Price, Slot)> {
        let (&(rank, _), &slot) = self.side(instrument, side)?.fixed.first_key_value()?;
        Some((Price(rank.abs()), slot))
    }
}

/// What identifies an order in the index.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IndexedOrder {
    pub(crate) id: OrderId,
    pub(crate) instrument: InstrumentId,
    pub(crate) side: Side,
    pub(crate) slot: Slot,
}
