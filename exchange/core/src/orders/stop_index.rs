//! Finds the stop-losses and trailing stops that a trade reaches. Since rules version 9.
//!
//! These orders rest on the ladders like any other: one with a stop-loss at its limit, and a trailing stop at
//! its first stop price. Their attachments hold their conditions, and this index is derived from those. Only the
//! best prices and the starts of the trailing stops are state of their own.

use crate::orders::trailed_prices::{TrailStart, TrailedPrices};
use book::{Slot, TrailingStops};
use exchange_messages::stops::{MovedStop, Trail};
use exchange_messages::terms::Side;
use exchange_messages::{InstrumentId, OrderId, Price, TradeId};
use std::collections::BTreeMap;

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
    trailed: TrailedPrices,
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
        let empty = |side| SideIndex {
            fixed: BTreeMap::new(),
            trailing: TrailingStops::new(side),
            trailed: TrailedPrices::new(side),
        };
        let sides = self.instruments.entry(instrument).or_insert_with(|| [Side::Buy, Side::Sell].map(empty));
        &mut sides[usize::from(side == Side::Sell)]
    }

    pub(crate) fn add_stop_loss(&mut self, order: IndexedOrder, stop_price: Price) {
        let key = (trigger_rank(order.side, stop_price), order.id);
        self.side_mut(order.instrument, order.side).fixed.insert(key, order.slot);
        self.orders.insert(order.id, Some(stop_price));
    }

    /// Adds a trailing stop. One that has just been removed for a replace keeps its start and its best price.
    pub(crate) fn add_trailing(&mut self, order: IndexedOrder, trail: Trail, start: TrailStart) {
        let index = self.side_mut(order.instrument, order.side);
        index.trailing.insert(order.id, trail, start.price, order.slot);
        index.trailed.insert(order.id, start);
        self.orders.insert(order.id, None);
    }

    pub(crate) fn remove(&mut self, order: IndexedOrder) {
        let Some(stop_price) = self.orders.remove(&order.id) else { return };
        let index = self.side_mut(order.instrument, order.side);
        index.trailed.remove(order.id);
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

    pub(crate) fn start_of(&self, order: IndexedOrder) -> Option<TrailStart> {
        self.side(order.instrument, order.side)?.trailed.start_of(order.id)
    }

    /// The start of each trailing stop, in the order of [`StopIndex::best_prices`].
    pub(crate) fn starts(&self) -> impl Iterator<Item = (OrderId, TrailStart)> + Clone {
        self.instruments.values().flatten().flat_map(|index| {
            index.trailing.iter().filter_map(|(order, ..)| Some((order, index.trailed.start_of(order)?)))
        })
    }

    /// Gives each trailing stop, in the order of [`StopIndex::best_prices`], the start that `new_start` makes of its
    /// start and its best price. Returns `None` as soon as that does.
    pub(crate) fn change_starts(
        &mut self,
        mut new_start: impl FnMut(OrderId, TrailStart, Price) -> Option<TrailStart>,
    ) -> Option<()> {
        for index in self.instruments.values_mut().flatten() {
            for (order, _, best, _) in index.trailing.iter() {
                let start = new_start(order, index.trailed.start_of(order)?, best)?;
                index.trailed.set_start(order, start)?;
            }
        }
        Some(())
    }

    /// Records a trade that can no longer be busted.
    #[inline(never)]
    pub(crate) fn settle(&mut self, instrument: InstrumentId, trade: TradeId, price: Price) {
        self.instruments
            .get_mut(&instrument)
            .into_iter()
            .flatten()
            .for_each(|index| index.trailed.settle(trade, price));
    }

    /// Computes the best prices of an instrument's trailing stops again, from the trades that stand and can still be
    /// busted. Returns those that have changed.
    pub(crate) fn follow_again(
        &mut self,
        instrument: InstrumentId,
        standing: &(impl Iterator<Item = (TradeId, Price)> + Clone),
    ) -> Vec<MovedStop> {
        let mut all = Vec::new();
        for index in self
            .instruments
            .get_mut(&instrument)
            .into_iter()
            .flatten()
            .filter(|index| !index.trailing.is_empty())
        {
            let mut moved = index.trailed.best_prices(standing.clone());
            moved.retain(|&MovedStop { order, best }| {
                index.trailing.get(order).is_some_and(|(_, former)| former != best)
            });
            index.trailing.move_to(&moved);
            all.append(&mut moved);
        }
        all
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
        for &price in &[first, last][usize::from(first == last)..] {
            self.fix_reached(instrument, price);
            self.follow(instrument, price);
        }
    }

    /// Stops moving the trailing stops that `price` reaches.
    pub(crate) fn fix_reached(&mut self, instrument: InstrumentId, price: Price) {
        let Some(sides) = self.instruments.get_mut(&instrument) else { return };
        for (index, side) in sides.iter_mut().zip([Side::Buy, Side::Sell]) {
            while let Some((order, stop_price, slot)) = index.trailing.pop_reached(price) {
                index.fixed.insert((trigger_rank(side, stop_price), order), slot);
                self.orders.insert(order, Some(stop_price));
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
