//! Funding of market orders, and sizing of orders by cash amount. Since rules version 6.
//!
//! A market buy's price is not known in advance. While the order waits, it reserves money at an estimated
//! price. In continuous trading it reserves nothing, and pays for each fill from the available balance. In an
//! auction, its reservation is topped up once the price is known.

use crate::exchange::{CommandContext, Exchange};
use crate::instruments::{Instrument, MatchingTerms};
use crate::orders::checks;
use crate::orders::{LadderKind, Order, accepts};
use book::auction::MarketOrders;
use book::{Level, Slot};
use exchange_messages::command::NewOrder;
use exchange_messages::event::{CancelReason, RejectReason};
use exchange_messages::market::Fees;
use exchange_messages::market::fee;
use exchange_messages::terms::{
    Algorithm, MAX_PRICE, MAX_QTY, OrderType, Phase, SelfTrade, Side, Terms, TimeInForce,
};
use exchange_messages::{AccountId, ClOrdId, ExchangeRules, Money, ParticipantId, Price, Qty};
use ledger::{Market, notional_value, required_funds};

/// A hypothetical incoming order, used to probe the book without trading.
#[derive(Clone, Copy)]
pub(crate) struct Taker<'a> {
    pub(crate) terms: &'a Terms,
    pub(crate) limit: Price,
    pub(crate) participant: ParticipantId,
    pub(crate) fees: Fees,
    /// The maximum quantity to take.
    pub(crate) qty: Qty,
}

/// The liquidity that a [`Taker`] could match immediately.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Offered {
    pub(crate) qty: Qty,
    /// The total value, in the currency's smallest unit.
    pub(crate) value: i128,
    /// The worst price reached; 0 if no level was reached.
    pub(crate) last: Price,
}

/// The amounts used in an order's funds and risk checks.
pub(crate) struct Valuation {
    /// See [`Order::funded_at`].
    pub(crate) funded_at: Price,
    /// The value to check against the account's order value limit.
    pub(crate) value: i128,
    /// What a buy pays immediately from the available balance, in addition to its reservation.
    pub(crate) cost: i128,
}

/// What an incoming buy pays for fills of this total value: the value plus the taker fee.
pub(crate) fn cost(fees: Fees, value: i128) -> i128 {
    value + fee(value, fees.taker)
}

/// The additional money that a market buy must reserve to trade at `price`.
pub(crate) fn further_funds(order: &Order, price: Price, market: &MatchingTerms) -> i128 {
    required_funds(market, order.fees, price, order.leaves())
        - required_funds(market, order.fees, order.funded_at, order.leaves())
}

/// Rounds a quantity down to a multiple of the lot size, after clamping it to the range of `u64`.
fn down_to_lot(qty: i128, market: &MatchingTerms) -> u64 {
    let qty = u64::try_from(qty.max(0)).unwrap_or(u64::MAX);
    qty - qty % market.lot
}

impl Exchange {
    /// Walks the book to find what an order could fill immediately, up to a total value of `amount` if given.
    pub(crate) fn offered(
        &self,
        taker: &Taker<'_>,
        amount: Option<Money>,
        market: &MatchingTerms,
        context: &CommandContext<'_>,
    ) -> Offered {
        let side = taker.terms.side;
        let (low, high) = self.corridor(market, side, context);
        let mut found = Offered::default();
        for level in self.orders.levels(market.book(side.opposite())) {
            let price = market.price(level.key());
            if found.qty == taker.qty || !accepts(side, taker.limit, price) || price < low || price > high {
                break;
            }
            if self.tradable(level).next().is_none() {
                continue;
            }
            let (available, continues) = self.offered_at(level, taker, market);
            let wanted = available.min(taker.qty.0 - found.qty.0);
            let unit = notional_value(market, self.unit_cost(market.id, side, price), Qty(1));
            let paid_for = |Money(amount)| down_to_lot((amount - found.value) / unit, market);
            let qty = amount.map_or(wanted, |amount| wanted.min(paid_for(amount)));
            found.qty.0 += qty;
            found.value += unit * i128::from(qty);
            found.last = price;
            if !continues || qty < wanted {
                break;
            }
        }
        found
    }

    pub(crate) fn has_tradable_order(&self, market: &MatchingTerms, side: Side) -> bool {
        self.orders.levels(market.book(side)).any(|level| self.tradable(level).next().is_some())
    }

    /// The orders of a level, without those that a mass cancel has marked.
    fn tradable(&self, level: &Level) -> impl Iterator<Item = Slot> {
        self.orders.queue(level).filter(|slot| !self.pending_cancels.has(*slot))
    }

    /// The quantity that the taker can match at this level under self-trade prevention, and whether it can
    /// continue to the next level.
    fn offered_at(&self, level: &Level, taker: &Taker<'_>, market: &MatchingTerms) -> (u64, bool) {
        let is_own = |slot: &Slot| self.orders.tag(*slot) == taker.participant.0;
        let mode = self.ledger.self_trade_of(taker.participant, taker.terms.self_trade);
        let queue = self.tradable(level);
        if mode == SelfTrade::Allow || !self.tradable(level).any(|slot| is_own(&slot)) {
            let total = if self.pending_cancels.is_empty() {
                level.total().0
            } else {
                queue.map(|slot| self.orders.leaves(slot).0).sum()
            };
            return (total, true);
        }
        match (mode, market.algorithm) {
            _ if !self.rules.counts_orders_before_an_own_one() => (0, false),
            (SelfTrade::CancelOldest, _) => {
                (queue.filter(|slot| !is_own(slot)).map(|slot| self.orders.leaves(slot).0).sum(), true)
            }
            // The taker stops at the first resting order of its own participant, so count only the orders
            // ahead of that one. Count just their displayed quantity, because an iceberg's next slice joins
            // the back of the queue.
            (_, Algorithm::PriceTime) => {
                (queue.take_while(|slot| !is_own(slot)).map(|slot| self.orders.shown(slot).0).sum(), false)
            }
            // These algorithms apply self-trade prevention to the whole level before allocating anything.
            (_, Algorithm::LeadMarketMaker | Algorithm::ProRata) => (0, false),
        }
    }

    /// Estimates the value and the required funds of an order without a limit price, for the risk and funds
    /// checks. `at_once` says whether the order matches on entry.
    #[inline(never)]
    pub(crate) fn value_market_order(
        &self,
        instrument: &Instrument,
        taker: &Taker<'_>,
        at_once: bool,
        context: &CommandContext<'_>,
    ) -> Valuation {
        let market = &instrument.market;
        let estimate =
            if checks::is_stop(taker.terms) { taker.terms.stop_price } else { instrument.reference };
        let offered = if at_once { self.offered(taker, None, market, context) } else { Offered::default() };
        // Choose a price at which to value the quantity that cannot fill immediately. That quantity counts
        // too, because it may trade in an auction.
        let price =
            [offered.last, estimate].into_iter().find(|price| *price != Price(0)).unwrap_or(taker.limit);
        let funded_at = match taker.terms.side {
            Side::Sell => taker.limit,
            Side::Buy if at_once => Price(0),
            Side::Buy => estimate,
        };
        let value = offered.value + notional_value(market, price, Qty(taker.qty.0 - offered.qty.0));
        Valuation { funded_at, value, cost: cost(taker.fees, offered.value) }
    }

    /// Converts a cash amount to an order quantity, using the limit price or, for a market order, the current
    /// book.
    pub(crate) fn quantity_for(
        &self,
        order: &NewOrder,
        amount: Money,
        context: &CommandContext<'_>,
    ) -> Result<Qty, RejectReason> {
        let terms = &order.terms;
        let instrument = self.instruments.get(terms.instrument).ok_or(RejectReason::UnknownInstrument)?;
        let market = &instrument.market;
        if terms.instrument.is_contract() {
            self.check_contract_terms(&checks::normalize(terms))?;
        }
        let limit = terms.price;
        match terms.order_type {
            _ if { terms.qty } != Qty(0) => Err(RejectReason::UnsupportedOrder),
            _ if amount <= Money(0) => Err(RejectReason::ZeroQuantity),
            OrderType::Limit | OrderType::StopLimit => match limit {
                Price(..=0) => Err(RejectReason::PriceNotPositive),
                price if price > MAX_PRICE => Err(RejectReason::PriceTooLarge),
                price => {
                    let unit = notional_value(market, self.unit_cost(market.id, terms.side, price), Qty(1));
                    Ok(Qty(down_to_lot(amount.0 / unit, market)))
                }
            },
            OrderType::Market if terms.time_in_force != TimeInForce::AtTheClose => {
                if market.phase != Phase::Continuous {
                    return Err(RejectReason::NotInThisPhase);
                }
                let (limit, participant) =
                    (self.worst_price_in(instrument, terms), self.sessions.participant(order.session));
                let qty = Qty(down_to_lot(MAX_QTY.0.into(), market));
                let taker =
                    Taker { terms, limit, participant, fees: self.fees_for(market, participant), qty };
                // Round down again, because orders that predate a lot size change can contribute odd lots.
                Ok(Qty(down_to_lot(self.offered(&taker, Some(amount), market, context).qty.0.into(), market)))
            }
            // Stops and at-the-close market orders trade later at an unknown price, so they could cost more
            // than the amount.
            OrderType::Market | OrderType::Stop => Err(RejectReason::UnsupportedOrder),
        }
    }

    /// Whether an incoming order pays for its fills from the available balance instead of a reservation.
    #[inline]
    pub(crate) fn pays_as_it_trades(order: &Order, market: &MatchingTerms) -> bool {
        order.funded_at == Price(0) && order.side() == Side::Buy && market.is_funded()
    }

    pub(crate) fn available(&self, account: AccountId, market: &MatchingTerms) -> i128 {
        self.ledger.accounts.cash(account, market.currency).available.0
    }

    /// How much of a market buy's open quantity the account's available balance can pay for at this price.
    #[inline(never)]
    pub(crate) fn affordable(&self, order: &Order, price: Price, market: &MatchingTerms) -> Qty {
        let available = self.available(order.view.account, market);
        let can_pay = |qty: u64| cost(order.fees, notional_value(market, price, Qty(qty))) <= available;
        if can_pay(order.leaves().0) {
            return order.leaves();
        }
        let (mut low, mut high) = (0, order.leaves().0.div_ceil(market.lot));
        // Use a binary search over lots, because fee rounding makes a division inexact.
        while high - low > 1 {
            let middle = low.midpoint(high);
            (low, high) = if can_pay(middle * market.lot) { (middle, high) } else { (low, middle) };
        }
        Qty(low * market.lot)
    }

    /// The queue of market buys waiting for an auction, if the instrument checks funds.
    pub(crate) fn market_buys(&self, market: &MatchingTerms) -> Option<&Level> {
        self.orders.level_at(market.at_close(), MarketOrders::key(Side::Buy)).filter(|_| market.is_funded())
    }

    /// Tops up each market buy's reservation to the auction price, and cancels the buys that cannot pay.
    /// Returns whether any were cancelled.
    pub(crate) fn fund_market_buys(
        &mut self,
        price: Price,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) -> bool {
        let mut next = self.market_buys(market).map_or(Slot::NONE, Level::first);
        let mut has_cancelled = false;
        while next != Slot::NONE {
            let slot = next;
            next = self.orders.next(slot);
            let order = self.orders.order(slot);
            if order.funded_at >= price {
                continue;
            }
            if further_funds(&order, price, market) <= self.available(order.view.account, market) {
                self.orders.change(slot, |order| order.fund_at(price, market, &mut self.ledger.accounts));
            } else {
                self.cancel_resting(slot, CancelReason::NoLiquidity, ClOrdId::default(), context);
                has_cancelled = true;
            }
        }
        has_cancelled
    }

    /// When rules version 6 is activated, moves the market orders that are waiting for an auction to a
    /// separate queue. Earlier versions kept them in the book at their protection price (the worst price at
    /// which they may trade).
    pub(crate) fn separate_market_orders(&mut self) {
        for id in self.instruments.numbers() {
            let Some(market) = self.instruments.get(id).map(|instrument| instrument.market) else { continue };
            let levels =
                [Side::Buy, Side::Sell].into_iter().flat_map(|side| self.orders.levels(market.book(side)));
            let slots = levels.flat_map(|level| self.orders.queue(level));
            for slot in slots.filter(|slot| self.orders.order(*slot).is_unpriced()).collect::<Vec<_>>() {
                self.move_order(slot, LadderKind::Book, &market);
            }
        }
    }
}
