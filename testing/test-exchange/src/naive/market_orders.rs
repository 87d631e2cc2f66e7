//! §2, §3 and §7 under rules 6: what the book offers to an order, what an order without a limit costs, and what an amount buys.

use super::order::{Ask, Order};
use super::{Fault, Model};
use exchange_messages::attachment::Amount;
use exchange_messages::command::NewOrder;
use exchange_messages::event::{CancelReason, OrderView, RejectReason};
use exchange_messages::terms::{Algorithm, Checks, OrderType, Phase, SelfTrade, Side, TimeInForce};
use exchange_messages::{AccountId, ClOrdId, InstrumentId};

/// What the book has for an order.
#[derive(Clone, Copy, Default)]
pub(super) struct Offer {
    pub(super) qty: u64,
    pub(super) value: i128,
    /// The last price that was looked at; 0 for none.
    pub(super) last: i64,
}

impl Model {
    fn lot(&self, instrument: InstrumentId) -> u64 {
        { self.instruments[&instrument.0].terms.lot }.0
    }

    pub(super) fn available(&self, order: &Order) -> i128 {
        self.cash(AccountId(order.account), self.instruments[&order.ask.instrument.0].terms.currency).0.0
    }

    /// The whole lots that an amount buys at a price.
    fn bought_for(&self, instrument: InstrumentId, amount: i128, price: i64) -> u64 {
        let (qty, lot) = (amount / self.value(instrument, price, 1), self.lot(instrument));
        u64::try_from(qty).unwrap_or(u64::MAX) / lot * lot
    }

    /// §3, 1: what the order could be filled with at once, up to a quantity and an amount.
    pub(super) fn offer(&self, order: &Order, most: u64, amount: Option<i128>) -> Offer {
        let (instrument, mode) = (order.ask.instrument, self.self_trade_of(order));
        let by_time = self.instruments[&instrument.0].terms.algorithm == Algorithm::PriceTime;
        let is_own = |o: &Order| {
            mode != SelfTrade::Allow && order.participant != 0 && o.participant == order.participant
        };
        let open = |o: &&Order| {
            if self.fault == Some(Fault::FillOrKillIgnoresHidden) { o.shown } else { o.leaves() }
        };
        let mut offer = Offer::default();
        let mut book = self.book(instrument, order.ask.side.opposite());
        book.retain(|o| self.pending_reason(o.id).is_none());
        for level in book.chunk_by(|a, b| a.limit == b.limit) {
            let price = level[0].limit;
            if offer.qty == most || !order.accepts(price) || !self.is_in_corridors(order, price) {
                break;
            }
            let passes =
                !level.iter().any(|o| is_own(o)) || (self.rules >= 6 && mode == SelfTrade::CancelOldest);
            let there: u64 = if passes {
                level.iter().filter(|o| !is_own(o)).map(open).sum()
            } else if self.rules >= 6 && by_time {
                level.iter().take_while(|o| !is_own(o)).map(|o| o.shown).sum()
            } else {
                0
            };
            let wanted = there.min(most - offer.qty);
            let cost = self.margin(instrument, order.ask.side, price);
            let qty = amount
                .map_or(wanted, |amount| wanted.min(self.bought_for(instrument, amount - offer.value, cost)));
            offer = Offer {
                qty: offer.qty + qty,
                value: offer.value + self.value(instrument, cost, qty),
                last: price,
            };
            if !passes || qty < wanted {
                break;
            }
        }
        offer
    }

    /// Where the order's money is withheld while it waits.
    pub(super) fn funding_price(&self, order: &Order, at_once: bool) -> i64 {
        match order.ask.side {
            _ if self.rules < 6 || order.ask.has_limit() => order.valued_at(),
            _ if self.is_contract(order.ask.instrument) => order.funded_at,
            Side::Sell => order.limit,
            Side::Buy if at_once => 0,
            Side::Buy => self.measured_from(&order.ask),
        }
    }

    /// The order's value for the limits, and what it pays at once.
    pub(super) fn value_and_cost(&self, order: &Order, at_once: bool) -> (i128, i128) {
        let Ask { instrument, qty, side, .. } = order.ask;
        if self.is_contract(instrument) {
            return (self.value(instrument, self.margin(instrument, side, order.funded_at), qty), 0);
        }
        if self.rules < 6 || order.ask.has_limit() {
            return (self.value(instrument, order.valued_at(), qty), 0);
        }
        let offer = if at_once { self.offer(order, qty, None) } else { Offer::default() };
        let price = [offer.last, self.measured_from(&order.ask)].into_iter().find(|price| *price != 0);
        let rest = self.value(instrument, price.unwrap_or(order.limit), qty - offer.qty);
        (offer.value + rest, self.with_taker_fee(order, offer.value))
    }

    pub(super) fn pays_as_it_trades(&self, order: &Order) -> bool {
        order.funded_at == 0
            && order.ask.side == Side::Buy
            && self.checks(order.ask.instrument) == Checks::Funds
    }

    /// How much an active order takes at this price.
    pub(super) fn wanted(&self, order: &Order, price: i64) -> u64 {
        if !self.pays_as_it_trades(order) {
            return order.leaves();
        }
        let (instrument, available) = (order.ask.instrument, self.available(order));
        let can_pay = |qty| self.with_taker_fee(order, self.value(instrument, price, qty)) <= available;
        // After a change of the lot, what is open need not be whole lots.
        if can_pay(order.leaves()) {
            return order.leaves();
        }
        (0..=40).rev().filter_map(|bit| self.lot(instrument).checked_mul(1 << bit)).fold(0, |qty, more| {
            if more <= order.leaves() - qty && can_pay(qty + more) { qty + more } else { qty }
        })
    }

    /// §5: the market buys pay the auction's price, or are cancelled. Returns whether one was.
    pub(super) fn fund_market_buys(&mut self, instrument: InstrumentId, price: i64) -> bool {
        let before = self.orders.len();
        let short = self.unpriced(instrument, Side::Buy).into_iter().filter(|o| o.funded_at < price);
        for order in short.filter(|_| self.checks(instrument) == Checks::Funds).copied().collect::<Vec<_>>() {
            let funds = |price| self.required_funds(&Order { funded_at: price, ..order });
            if funds(price) - funds(order.funded_at) <= self.available(&order) {
                let at = self.find(order.id);
                self.orders[at].funded_at = price;
            } else {
                self.cancel_resting(order.id, CancelReason::NoLiquidity, ClOrdId::default());
            }
        }
        self.orders.len() < before
    }

    /// The quantity of a new order: its own, or what its amount buys.
    pub(super) fn quantity_of(&self, c: &NewOrder) -> Result<u64, RejectReason> {
        let ask = Ask::of(&c.terms);
        let Some(Amount(amount)) = self.attached.get().value() else { return Ok(ask.qty) };
        if !self.instruments.contains_key(&ask.instrument.0) {
            return Err(RejectReason::UnknownInstrument);
        }
        match ask.kind {
            _ if ask.qty != 0 => Err(RejectReason::UnsupportedOrder),
            _ if amount.0 <= 0 => Err(RejectReason::ZeroQuantity),
            _ if ask.has_limit() && ask.price <= 0 => Err(RejectReason::PriceNotPositive),
            _ if ask.has_limit() && ask.price > 1 << 40 => Err(RejectReason::PriceTooLarge),
            _ if ask.has_limit() => Ok(self.bought_for(
                ask.instrument,
                amount.0,
                self.margin(ask.instrument, ask.side, ask.price),
            )),
            _ if ask.kind == OrderType::Stop || ask.tif == TimeInForce::AtTheClose => {
                Err(RejectReason::UnsupportedOrder)
            }
            _ if self.phase(ask.instrument) != Phase::Continuous => Err(RejectReason::NotInThisPhase),
            _ => {
                let (lot, mut order) = (self.lot(ask.instrument), self.order_of(c, ask));
                self.bound_market_order(&mut order);
                Ok(self.offer(&order, (1 << 40) / lot * lot, Some(amount.0)).qty / lot * lot)
            }
        }
    }

    /// The market orders of one side that take part in the auction, by time.
    pub fn market_orders(&self, instrument: InstrumentId, side: Side) -> Vec<OrderView> {
        self.unpriced(instrument, side).iter().map(|o| o.view()).collect()
    }
}
