//! §17: orders in contracts, and the positions that their fills make. A position's loan follows from its size, and is not stored.

use super::order::{Ask, Order};
use super::{Fault, Model};
use crate::support::OwnedExtension;
use exchange_messages::contracts::{ContractPosition, PositionChange, ReduceOnly};
use exchange_messages::event::{CancelReason, PositionSettled, RejectReason};
use exchange_messages::terms::{OrderType, Side, TimeInForce};
use exchange_messages::{AccountId, AttachmentKind, ClOrdId, InstrumentId, Money, Price};
use wire::SessionId;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Held {
    size: i128,
    /// Price × quantity of what is open. It is positive for short positions too.
    cost: i128,
    realized: i128,
    /// The session that traded it last.
    session: SessionId,
}

fn sign(side: Side) -> i128 {
    if side == Side::Buy { 1 } else { -1 }
}

impl Model {
    pub fn position(&self, account: AccountId, id: InstrumentId) -> ContractPosition {
        let held = self.contracts.positions.get(&(id, account.0)).copied().unwrap_or_default();
        ContractPosition {
            size: i64::try_from(held.size).expect("at most 2^60"),
            loan: held.size.min(0) * i128::from(self.cap(id).unwrap_or(0)),
            cost: held.cost * held.size.signum(),
            realized: Money(held.realized),
        }
    }

    /// The positions in a contract, by account.
    pub fn positions_in(&self, id: InstrumentId) -> Vec<(AccountId, ContractPosition)> {
        let accounts = self.contracts.positions.keys().filter(|(of, _)| *of == id);
        accounts.map(|(_, account)| (AccountId(*account), self.position(AccountId(*account), id))).collect()
    }

    /// What one unit of an order can lose at this price. In other instruments than contracts, that counts as the price.
    pub(super) fn margin(&self, id: InstrumentId, side: Side, price: i64) -> i64 {
        match self.cap(id) {
            Some(cap) if side == Side::Sell => cap - price,
            _ => price,
        }
    }

    /// The price on which fees are charged.
    pub(super) fn fee_price(&self, id: InstrumentId, price: i64) -> i64 {
        if self.fault == Some(Fault::FeeOnThePrice) {
            price
        } else {
            price.min(self.margin(id, Side::Sell, price))
        }
    }

    /// The reduce-only attribute of the present request, if it has one.
    pub(super) fn requested_reduce_only(&self) -> Option<bool> {
        self.attached.get().value().map(|ReduceOnly(flag)| flag != 0).filter(|_| self.rules >= 10)
    }

    /// The two checks that come before those of §2.
    pub(super) fn check_contract_terms(&self, ask: &Ask) -> Result<(), RejectReason> {
        use TimeInForce::{Day, GoodTillCancel, GoodTillDate, ImmediateOrCancel};
        let mut unsupported = vec![AttachmentKind::StopLoss, AttachmentKind::Trail];
        unsupported.extend(
            (self.rules < 11 || self.requested_reduce_only() == Some(true)).then_some(AttachmentKind::Amount),
        );
        let has_unsupported = if ask.instrument.is_contract() {
            self.rules >= 10 && unsupported.iter().any(|kind| self.attached.get().get(*kind).is_some())
        } else {
            self.requested_reduce_only() == Some(true)
        };
        if has_unsupported {
            return Err(RejectReason::UnsupportedOrder);
        }
        let Some(cap) = self.cap(ask.instrument) else { return Ok(()) };
        let is_supported = matches!(ask.kind, OrderType::Limit | OrderType::Market)
            && matches!(ask.tif, Day | GoodTillCancel | GoodTillDate | ImmediateOrCancel)
            && (ask.display, ask.min) == (0, 0);
        if !is_supported {
            return Err(RejectReason::UnsupportedOrder);
        }
        if ask.has_limit() && ask.price >= cap {
            return Err(RejectReason::PriceTooLarge);
        }
        Ok(())
    }

    /// Tightens the limit of a market order in a contract.
    pub(super) fn bound_market_order(&self, order: &mut Order) {
        let Some(cap) = self.cap(order.ask.instrument).filter(|_| !order.ask.has_limit()) else { return };
        let (known, side) = (&self.instruments[&order.ask.instrument.0], order.ask.side);
        let best = self.book(order.ask.instrument, side.opposite()).first().map(|other| other.limit);
        let centre = if known.reference == 0 { best } else { Some(known.reference) };
        if let Some(centre) = centre.filter(|_| self.rules >= 11 && { known.terms.bands.collar }.0 == 0) {
            order.limit = match side {
                Side::Buy => order.limit.min(centre + cap / 4),
                Side::Sell => order.limit.max(centre - cap / 4),
            };
        }
    }

    /// Whether an order in a contract costs nothing under rules 11, because it only closes a position.
    pub(super) fn only_closes(&self, order: &Order, old: Option<&Order>) -> bool {
        let Ask { instrument, side, .. } = order.ask;
        let others = self.orders.iter().filter(|o| {
            (o.account, o.ask.instrument, o.ask.side) == (order.account, instrument, side)
                && old.is_none_or(|old| old.id != o.id)
        });
        let open: i128 = others.chain([order]).map(|o| i128::from(o.leaves())).sum();
        let closable = -sign(side) * i128::from(self.position(AccountId(order.account), instrument).size);
        self.rules >= 11 && self.is_contract(instrument) && (order.is_reduce_only || open <= closable)
    }

    /// The minimum value of an order in a contract, under rules 11.
    pub(super) fn check_minimum_cost(&self, order: &Order, old: Option<&Order>) -> Result<(), RejectReason> {
        let id = order.ask.instrument;
        if self.rules < 11 || !self.is_contract(id) || self.only_closes(order, old) {
            return Ok(());
        }
        let cost = |order: &Order| self.value_and_cost(order, false).0;
        let is_too_low =
            cost(order) < self.markets[&id.0].minimum_value && old.is_none_or(|old| cost(order) < cost(old));
        // A market order that meets no price has no cost at all.
        if is_too_low && cost(order) != 0 { Err(RejectReason::OrderValueLimit) } else { Ok(()) }
    }

    /// Gives a market order in a contract its limit. Without one, it is funded at the price at which it can lose nothing.
    pub(super) fn limit_market_order(&self, order: &mut Order) {
        let Some(cap) = self.cap(order.ask.instrument).filter(|_| !order.ask.has_limit()) else { return };
        self.bound_market_order(order);
        match self.offer(order, order.leaves(), None).last {
            0 => order.funded_at = if order.ask.side == Side::Buy { 0 } else { cap },
            last => (order.limit, order.funded_at) = (last, last),
        }
    }

    /// The open reduce-only orders of an account on one side, by id, and by how much they exceed its position.
    fn reducing(&self, account: u32, id: InstrumentId, side: Side) -> (Vec<u64>, i128) {
        let ids = self.open_where(|o| {
            o.is_reduce_only && (o.account, o.ask.instrument, o.ask.side) == (account, id, side)
        });
        let open: i128 = ids.iter().map(|id| i128::from(self.orders[self.find(*id)].leaves())).sum();
        let size = i128::from(self.position(AccountId(account), id).size);
        (ids, open - (-sign(side) * size).max(0))
    }

    /// In place of the check of funds. `old` is the present order if this is a replace.
    pub(super) fn check_reduce_only(&self, order: &Order, old: Option<&Order>) -> Result<(), RejectReason> {
        let (_, excess) = self.reducing(order.account, order.ask.instrument, order.ask.side);
        let more = i128::from(order.leaves()) - i128::from(old.map_or(0, Order::leaves));
        if excess + more > 0 { Err(RejectReason::InsufficientShares) } else { Ok(()) }
    }

    /// Cancels the account's newest reduce-only orders until they fit its position.
    pub(super) fn trim_reduce_only(&mut self, account: u32, id: InstrumentId) {
        for side in [Side::Buy, Side::Sell] {
            while let (mut ids, 1..) = self.reducing(account, id, side) {
                if self.fault == Some(Fault::OldestReduceOnlyCancelled) {
                    ids.reverse();
                }
                let newest = ids.pop().expect("some quantity is open");
                if !self.report_pending(&[newest]) {
                    let order = self.orders.remove(self.find(newest));
                    let mark = Some(OwnedExtension::PositionShrank);
                    self.report_cancelled_with(&order, CancelReason::NoLiquidity, ClOrdId::default(), mark);
                }
            }
        }
    }

    /// Closes a part of a position at a price. Returns what the pool owes for that, and the result.
    fn close_part(&self, id: InstrumentId, held: &mut Held, qty: i128, price: i64) -> (i128, i128) {
        let (side, open) = (if held.size > 0 { Side::Buy } else { Side::Sell }, held.size.abs());
        let up = if self.fault == Some(Fault::CostRoundedUp) { open - 1 } else { 0 };
        // cost × qty / open, without overflow.
        let share = held.cost / open * qty + (held.cost % open * qty + up) / open;
        let unit = self.value(id, 1, 1);
        let realized = sign(side) * (qty * i128::from(price) - share) * unit;
        (held.size, held.cost) = (held.size - sign(side) * qty, held.cost - share);
        held.realized = if held.size == 0 { 0 } else { held.realized + realized };
        (qty * i128::from(self.margin(id, side, price)) * unit, realized)
    }

    /// Books one side of a trade in a contract, with its fee.
    pub(super) fn fill_position(&mut self, order: &Order, price: i64, qty: u64, fee: i128) -> PositionChange {
        let (id, side, account, qty) = (order.ask.instrument, order.ask.side, order.account, i128::from(qty));
        let mut held = self.contracts.positions.remove(&(id, account)).unwrap_or_default();
        let closed = qty.min((-sign(side) * held.size).max(0));
        let (received, realized) =
            if closed > 0 { self.close_part(id, &mut held, closed, price) } else { (0, 0) };
        let opened = qty - closed;
        assert!(opened == 0 || !order.is_reduce_only, "a reduce-only order opens a position");
        held.size += sign(side) * opened;
        held.cost += opened * i128::from(price);
        if held.size != 0 {
            self.contracts.positions.insert((id, account), Held { session: order.session, ..held });
        }
        self.positions.insert((account, id.0), held.size);
        let paid = received - opened * self.value(id, self.margin(id, side, price), 1);
        let currency = { self.instruments[&id.0].terms.currency }.0;
        *self.money.entry((account, currency)).or_default() -= fee;
        *self.collected.entry(currency).or_default() += fee;
        let pool = self.pay_from_pool(id, account, paid);
        let position = self.position(AccountId(account), id);
        PositionChange { paid: Money(paid), realized: Money(realized), position, pool }
    }

    pub(super) fn settle_position(&mut self, id: InstrumentId, account: u32, price: i64) {
        let size = self.position(AccountId(account), id).size;
        let mut held = self.contracts.positions.remove(&(id, account)).expect("a position");
        self.positions.remove(&(account, id.0));
        let (paid, realized) = self.close_part(id, &mut held, size.abs().into(), price);
        let body = PositionSettled {
            account: AccountId(account),
            instrument: id,
            size,
            price: Price(price),
            paid: Money(paid),
            realized: Money(realized),
            pool: self.pay_from_pool(id, account, paid),
        };
        let is_owners = self.account_owner(account) == Some(self.participant_of(held.session));
        self.report(if is_owners { held.session } else { SessionId(0) }, body);
    }

    /// Whether this open order is reduce-only.
    pub fn is_reduce_only(&self, session: SessionId, name: ClOrdId) -> bool {
        self.orders.iter().any(|o| (o.session, o.cl_ord_id) == (session, name) && o.is_reduce_only)
    }
}
