//! Auction price determination (docs/reference/matching.md, section 5). Engines uncross the book at this
//! price, and market data publishes it as the indicative price during the call phase.

use crate::{LadderId, Level, OrderStore};
use exchange_messages::terms::Side;
use exchange_messages::{Price, Qty};

/// The inputs that determine an instrument's auction price.
#[derive(Clone, Copy, Debug)]
pub struct Auction {
    /// The buy side of the book: the price levels of the limit buys, keyed by price in ticks.
    pub bids: LadderId,
    /// The sell side of the book: the price levels of the limit sells.
    pub offers: LadderId,
    /// The tick size, which converts ladder keys to prices.
    pub tick: Price,
    /// The reference price; 0 for none.
    pub reference: Price,
    /// The instrument's market orders. `None` before rules version 6, under which market orders rest on the
    /// limit ladders and the reference price is not a candidate price.
    pub market_orders: Option<MarketOrders>,
}

/// The market orders that take part in an auction.
#[derive(Clone, Copy, Debug)]
pub struct MarketOrders {
    /// The ladder that holds the market orders, with one level per side at [`MarketOrders::key`].
    pub ladder: LadderId,
    /// The highest price at which a market buy may trade (its protection price), given the current reference
    /// price.
    pub highest: Price,
    /// The lowest price at which a market sell may trade (its protection price), given the current reference
    /// price.
    pub lowest: Price,
}

impl MarketOrders {
    /// Market orders have no price, so each side's are queued on one level with this artificial key. The key
    /// is never 0, which leaves that level free for other uses.
    #[must_use]
    pub const fn key(side: Side) -> i64 {
        side as i64
    }
}

/// The demand and supply at one candidate auction price.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Uncrossing {
    /// The price.
    pub price: Price,
    /// The quantity bid at or above this price, including market orders and hidden quantity.
    pub bid: Qty,
    /// The quantity that is offered at this price or below.
    pub offered: Qty,
}

impl Uncrossing {
    /// The quantity that trades.
    #[must_use]
    pub fn matched(&self) -> Qty {
        self.bid.min(self.offered)
    }

    /// The quantity that stays unfilled at this price.
    #[must_use]
    pub fn surplus(&self) -> Qty {
        Qty(self.bid.0.abs_diff(self.offered.0))
    }

    /// The side of the surplus, if there is one.
    #[must_use]
    pub fn surplus_side(&self) -> Option<Side> {
        (self.bid != self.offered).then_some(if self.bid > self.offered { Side::Buy } else { Side::Sell })
    }
}

impl<T> OrderStore<T> {
    /// Returns the price at which the auction would uncross now, or `None` if nothing would trade. The price
    /// maximises volume; ties are broken by lowest surplus, then market pressure, then proximity to the
    /// reference price.
    #[must_use]
    pub fn uncrossing(&self, auction: &Auction) -> Option<Uncrossing> {
        self.uncrossing_without(auction, Qty(0))
    }

    /// Computes the auction price like [`OrderStore::uncrossing`], but as if the market buy orders totalled
    /// `market_buys` less.
    #[must_use]
    pub fn uncrossing_without(&self, auction: &Auction, market_buys: Qty) -> Option<Uncrossing> {
        let mut candidates = self.candidates(auction, market_buys);
        let most = candidates.iter().map(Uncrossing::matched).max().filter(|most| *most > Qty(0))?;
        candidates.retain(|candidate| candidate.matched() == most);
        let least = candidates.iter().map(Uncrossing::surplus).min()?;
        candidates.retain(|candidate| candidate.surplus() == least);

        // If the surplus switches from buy to sell among the candidates, keep only the two prices around the
        // switch (since rules version 6). Any other price would trade through an unfilled limit order.
        let turn = candidates.iter().position(|candidate| candidate.surplus_side() == Some(Side::Sell));
        let candidates = match turn {
            Some(turn @ 1..) if auction.market_orders.is_some() => &candidates[turn - 1..=turn],
            _ => &candidates[..],
        };
        let all_have = |side| candidates.iter().all(|candidate| candidate.surplus_side() == Some(side));
        let chosen = if all_have(Side::Buy) {
            candidates.last()
        } else if all_have(Side::Sell) || auction.reference == Price(0) {
            candidates.first()
        } else {
            candidates
                .iter()
                .min_by_key(|found| (found.price.0.abs_diff(auction.reference.0), -found.price.0))
        };
        chosen.copied()
    }

    /// The open quantity of a side's market orders.
    #[must_use]
    pub fn market_quantity(&self, ladder: LadderId, side: Side) -> Qty {
        self.level_at(ladder, MarketOrders::key(side)).map_or(Qty(0), Level::total)
    }

    /// Returns the demand and supply at each candidate price, in ascending order. `left_out` is the market
    /// buy quantity to exclude.
    fn candidates(&self, auction: &Auction, left_out: Qty) -> Vec<Uncrossing> {
        let tick = auction.tick.0;
        let (best_bid, best_offer) = (self.best_key(auction.bids), self.best_key(auction.offers));
        let quantity = |orders: MarketOrders, side| {
            let all = self.market_quantity(orders.ladder, side).0;
            all.saturating_sub(if side == Side::Buy { left_out.0 } else { 0 })
        };
        // For one side, returns the quantity of its market orders and the most aggressive price (in ticks) at
        // which the side can trade. Market orders may trade up to their protection price, or up to the side's
        // best limit price if that is more aggressive. They are filled before the limit orders, so a tighter
        // bound could leave the book crossed.
        let reach = |side, best: Option<i64>| match auction.market_orders {
            Some(orders) if quantity(orders, side) > 0 => {
                let key = match side {
                    Side::Buy => best.into_iter().chain([orders.highest.0 / tick]).max(),
                    Side::Sell => best.into_iter().chain([orders.lowest.0 / tick]).min(),
                };
                (quantity(orders, side), key)
            }
            _ => (0, best),
        };
        let ((market_bid, Some(highest)), (market_offered, Some(lowest))) =
            (reach(Side::Buy, best_bid), reach(Side::Sell, best_offer))
        else {
            return Vec::new();
        };
        let crossing = |ladder| {
            let levels = self.levels(ladder).map(|level| (level.key(), level.total().0));
            levels.take_while(move |(key, _)| (lowest..=highest).contains(key)).collect::<Vec<_>>()
        };
        let (bids, offers) = (crossing(auction.bids), crossing(auction.offers));
        let has_reference = auction.market_orders.is_some() && auction.reference != Price(0);
        let reference = Some((auction.reference.0 / tick).max(1))
            .filter(|key| has_reference && (lowest..=highest).contains(key));
        let mut keys: Vec<i64> = bids.iter().chain(&offers).map(|(key, _)| *key).chain(reference).collect();
        keys.sort_unstable();
        keys.dedup();

        let (mut bid, mut offered) =
            (market_bid + bids.iter().map(|(_, total)| total).sum::<u64>(), market_offered);
        let (mut under, mut over) = (bids.iter().rev().peekable(), offers.iter().peekable());
        keys.into_iter()
            .map(|key| {
                while let Some((_, total)) = under.next_if(|(below, _)| *below < key) {
                    bid -= total;
                }
                while let Some((_, total)) = over.next_if(|(up_to, _)| *up_to <= key) {
                    offered += total;
                }
                Uncrossing { price: Price(key * tick), bid: Qty(bid), offered: Qty(offered) }
            })
            .collect()
    }
}
