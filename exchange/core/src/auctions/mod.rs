//! Auction uncrossing: all crossing orders match at one price.
//!
//! A market buy's cost is unknown until that price is chosen. Buys that cannot pay it are excluded and the
//! price is recomputed, so every fill can be settled.

pub(crate) mod calls;
pub(crate) mod general_halt;
pub(crate) mod phase_ends;
pub(crate) mod phases;
pub(crate) mod unfunded_buys;

use crate::exchange::{CommandContext, Exchange};
use crate::instruments::{Instrument, MatchingTerms};
use crate::orders::market_orders::further_funds;
use crate::orders::matching::{Match, MatchSide};
use book::Slot;
use book::auction::{Auction, MarketOrders, Uncrossing};
use exchange_messages::event::{AuctionUncrossed, CancelReason, Liquidity};
use exchange_messages::terms::Side;
use exchange_messages::{AccountId, ClOrdId, ExchangeRules, InstrumentId, OrderId, Price, Qty};
use std::collections::BTreeMap;

/// The result that the auction would have if it uncrossed now.
#[derive(Debug, Default)]
pub(crate) struct AuctionOutcome {
    pub(crate) found: Option<Uncrossing>,
    /// The market buys that are excluded because they cannot pay. `unfunded` is their total quantity.
    left_out: BTreeMap<OrderId, Slot>,
    pub(crate) unfunded: Qty,
}

impl Exchange {
    /// Computes the auction price and quantity without changing anything. Call extensions, market data and
    /// the actual uncrossing all use this result.
    pub(crate) fn auction_outcome(&self, instrument: &Instrument) -> AuctionOutcome {
        let (market, mut outcome) = (&instrument.market, AuctionOutcome::default());
        let buys = self.market_buys(market).filter(|_| self.rules.leaves_out_unfunded_buys());
        // Excluding unfunded buys can move the price, so repeat. The loop ends because each further round has
        // fewer orders.
        loop {
            outcome.found = self.uncrossing(instrument, outcome.unfunded);
            let Some((found, buys)) = outcome.found.zip(buys) else { return outcome };
            let (before, mut reserved) = (outcome.unfunded, BTreeMap::<AccountId, i128>::new());
            for slot in self.orders.queue(buys) {
                let order = self.orders.order(slot);
                if order.funded_at >= found.price || outcome.left_out.contains_key(&order.id()) {
                    continue;
                }
                let more = further_funds(&order, found.price, market);
                let reserved = reserved.entry(order.view.account).or_default();
                if *reserved + more <= self.available(order.view.account, market) {
                    *reserved += more;
                } else {
                    outcome.left_out.insert(order.id(), slot);
                    outcome.unfunded.0 += order.leaves().0;
                }
            }
            if outcome.unfunded == before {
                return outcome;
            }
        }
    }

    fn uncrossing(&self, instrument: &Instrument, unfunded: Qty) -> Option<Uncrossing> {
        let (market, reference) = (&instrument.market, instrument.reference);
        let market_orders = self.rules.market_orders_name_no_price().then(|| MarketOrders {
            ladder: market.at_close(),
            highest: instrument.protection(Side::Buy, reference),
            lowest: instrument.protection(Side::Sell, reference),
        });
        let (bids, offers) = (market.book(Side::Buy), market.book(Side::Sell));
        let auction = Auction { bids, offers, tick: instrument.terms.tick, reference, market_orders };
        self.orders.uncrossing_without(&auction, unfunded)
    }

    /// Matches the crossing orders of the book at one price.
    pub(crate) fn uncross(&mut self, id: InstrumentId, context: &mut CommandContext<'_>) {
        let instrument = *self.instruments.existing(id);
        let market = &instrument.market;
        // Before rules version 7, `fund_market_buys` can cancel orders, and the price must then be
        // recomputed. Later versions need only one round.
        let (price, qty) = loop {
            let AuctionOutcome { found, left_out, .. } = self.auction_outcome(&instrument);
            for slot in left_out.into_values() {
                self.cancel_resting(slot, CancelReason::NoLiquidity, ClOrdId::default(), context);
            }
            let Some(found) = found else { return };
            if !self.fund_market_buys(found.price, market, context) {
                break (found.price, found.matched());
            }
        };
        context.events.announce(&AuctionUncrossed { instrument: id, reserved: [0; 4], price, qty });

        let mut left = qty.0;
        while left > 0 {
            let front = |side| {
                let market_orders = self.orders.level_at(market.at_close(), MarketOrders::key(side));
                market_orders.or_else(|| self.orders.best(market.book(side))).map(|level| level.first())
            };
            let (buy, sell) = (front(Side::Buy), front(Side::Sell));
            let (buy, sell) = buy.zip(sell).expect("what is executable is in the book");
            let qty = self.orders.leaves(buy).min(self.orders.leaves(sell)).0.min(left);
            left -= qty;
            self.match_pair(buy, sell, price, Qty(qty), market, context);
        }
        self.stop_index.follow(id, price);
        let instrument = self.instruments.existing(id);
        (instrument.last, instrument.reference) = (price, price);
        if self.rules.busts_restore_prices() {
            instrument.prices.static_reference = price;
        }
    }

    /// Executes one auction trade between two resting orders, and reports it first to the buyer, then to the
    /// seller.
    fn match_pair(
        &mut self,
        buy: Slot,
        sell: Slot,
        price: Price,
        qty: Qty,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) {
        let matched = Match { trade: self.trades.next(), price, qty };
        let id = |slot| -> OrderId { self.orders.record(slot).id() };
        let contras = [(buy, id(sell)), (sell, id(buy))];
        let [buyer, seller] = contras.map(|(slot, contra)| {
            let side = MatchSide {
                contra,
                liquidity: Liquidity::Auction,
                rate: self.orders.record(slot).fees.taker,
            };
            let (party, stays) = self.fill_resting(slot, &matched, &side, market, context);
            if stays {
                let display_qty = self.orders.order(slot).display_qty();
                self.orders.show(slot, display_qty);
            }
            party
        });
        self.record_trade(&matched, market, buyer, seller);
    }
}
