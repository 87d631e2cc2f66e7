//! What is needed to find the best price of a trailing stop again after a bust or correction: the best of its starting
//! price and the trades since its entry that still stand. Since rules version 10.

use crate::orders::stop_index::trigger_rank;
use exchange_messages::stops::MovedStop;
use exchange_messages::terms::Side;
use exchange_messages::{OrderId, Price, TradeId};
use std::collections::BTreeMap;

/// Where a trailing stop began.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TrailStart {
    /// The last price at its entry.
    pub(crate) price: Price,
    /// The latest trade at its entry.
    pub(crate) after: TradeId,
    /// A best price that no bust can take away.
    pub(crate) secured: Price,
}

impl TrailStart {
    pub(crate) const fn new(price: Price, after: TradeId) -> Self {
        Self { price, after, secured: price }
    }
}

/// The starts of the trailing stops on one side of an instrument.
#[derive(Clone, Debug)]
pub(crate) struct TrailedPrices {
    side: Side,
    starts: BTreeMap<OrderId, TrailStart>,
    /// The trades that can no longer be busted, and are not yet part of `secured`. It keeps only those whose price is
    /// better than all later ones.
    settled: Vec<(TradeId, Price)>,
    /// The stop that was removed last, which a replace adds again.
    removed: Option<(OrderId, TrailStart)>,
}

impl TrailedPrices {
    pub(crate) const fn new(side: Side) -> Self {
        Self { side, starts: BTreeMap::new(), settled: Vec::new(), removed: None }
    }

    pub(crate) fn insert(&mut self, order: OrderId, start: TrailStart) {
        let former = self.removed.take().filter(|(removed, _)| *removed == order);
        self.starts.insert(order, former.map_or(start, |(_, former)| former));
    }

    pub(crate) fn remove(&mut self, order: OrderId) {
        self.removed = self.starts.remove_entry(&order);
    }

    pub(crate) fn start_of(&self, order: OrderId) -> Option<TrailStart> {
        self.starts.get(&order).map(|start| TrailStart { secured: self.best_of(start), ..*start })
    }

    /// Changes the start of a stop. Returns `None` if there is no such stop.
    pub(crate) fn set_start(&mut self, order: OrderId, start: TrailStart) -> Option<()> {
        self.starts.get_mut(&order).map(|own| *own = start)
    }

    /// Records a trade that can no longer be busted. Trades must come in the order of their ids.
    pub(crate) fn settle(&mut self, trade: TradeId, price: Price) {
        let rank = |price| trigger_rank(self.side, price);
        let kept = self.settled.partition_point(|(_, earlier)| rank(*earlier) < rank(price));
        self.settled.truncate(kept);
        self.settled.push((trade, price));
        // Visiting every stop only after as many trades keeps the average cost of a trade independent of their number.
        if self.settled.len() > self.starts.len() {
            let mut starts = std::mem::take(&mut self.starts);
            starts.values_mut().for_each(|start| start.secured = self.best_of(start));
            self.starts = starts;
            self.settled.clear();
        }
    }

    fn best_of(&self, start: &TrailStart) -> Price {
        let later = self.settled.get(self.settled.partition_point(|(trade, _)| *trade <= start.after));
        later.map_or(start.secured, |(_, price)| {
            std::cmp::min_by_key(start.secured, *price, |price| trigger_rank(self.side, *price))
        })
    }

    /// The best price of each stop, given the trades that stand and can still be busted.
    pub(crate) fn best_prices(&self, standing: impl Iterator<Item = (TradeId, Price)>) -> Vec<MovedStop> {
        let mut all = self.clone();
        standing.for_each(|(trade, price)| all.settle(trade, price));
        all.starts.iter().map(|(&order, start)| MovedStop { order, best: all.best_of(start) }).collect()
    }
}
