//! Funds and settlement: what open orders withhold, and how fills move money, shares and fees.

use crate::accounts::{Accounts, Holding, HoldingId};
use crate::instruments::MatchingTerms;
use crate::ledger::FIRST_ACCOUNT;
use crate::orders::Order;
use wire::command::Side;
use wire::event::RejectReason;
use wire::market::Fees;
use wire::{AccountId, CurrencyId, Money, Price, Qty};

/// What is needed to withhold funds or shares for an order.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Exposure {
    pub(crate) holding: HoldingId,
    pub(crate) side: Side,
    /// The price at which money is withheld for a buy; 0 if it pays from what is available.
    pub(crate) limit: Price,
    pub(crate) fees: Fees,
}

impl Exposure {
    /// The currency and the amount that are withheld while so much is open; `None` where shares are, or nothing.
    #[inline(always)]
    pub(crate) fn withheld(&self, market: &MatchingTerms, qty: Qty) -> Option<(CurrencyId, i128)> {
        match self.side {
            Side::Buy => market
                .is_funded()
                .then(|| (market.currency, required_funds(market, self.fees, self.limit, qty))),
            Side::Sell => market.has_base().then(|| (market.base, market.base_amount(qty))),
        }
    }
}

/// Price times quantity in the currency's unit.
#[inline(always)]
pub(crate) fn notional_value(market: &MatchingTerms, price: Price, qty: Qty) -> i128 {
    small_value(market, price, qty).map_or_else(|| large_value(market.scale, price, qty), i128::from)
}

/// The value, if it fits into 64 bits, as most do. Then each step with it is one instruction.
#[inline(always)]
pub(crate) fn small_value(market: &MatchingTerms, price: Price, qty: Qty) -> Option<i64> {
    // Prices are not below zero, quantities have 40 bits, and the scale is at most 10¹².
    price.0.checked_mul(qty.0.cast_signed())?.checked_mul(market.scale.cast_signed())
}

#[cold]
fn large_value(scale: u64, price: Price, qty: Qty) -> i128 {
    let value = u128::from(price.0.unsigned_abs()) * u128::from(qty.0) * u128::from(scale);
    i128::try_from(value).expect("asserted with the limits: the value of an order is an i128")
}

pub(crate) const MILLION: i64 = 1_000_000;

/// `rate` millionths of a value, rounded towards zero: so a rebate is never more than a fee at the same rate.
#[inline(always)]
pub(crate) fn fee(value: i128, rate: i32) -> i128 {
    let small = i64::try_from(value).ok().and_then(|value| small_fee(value, rate));
    small.map_or_else(|| large_fee(value, rate), i128::from)
}

#[inline(always)]
pub(crate) fn small_fee(value: i64, rate: i32) -> Option<i64> {
    Some(value.checked_mul(rate.into())? / MILLION)
}

#[cold]
fn large_fee(value: i128, rate: i32) -> i128 {
    // Whole millions first, so that no product overflows.
    let (million, rate) = (i128::from(MILLION), i128::from(rate));
    value / million * rate + value % million * rate / million
}

/// The money to withhold for an open buy of this quantity: its value at the worst price, and the highest fee.
#[inline(always)]
pub(crate) fn required_funds(market: &MatchingTerms, fees: Fees, limit: Price, qty: Qty) -> i128 {
    if qty == Qty(0) {
        return 0;
    }
    let small = small_value(market, limit, qty)
        .and_then(|value| Some(i128::from(value) + i128::from(small_fee(value, fees.highest())?)));
    small.unwrap_or_else(|| large_funds(market.scale, fees, limit, qty))
}

#[cold]
fn large_funds(scale: u64, fees: Fees, limit: Price, qty: Qty) -> i128 {
    let value = large_value(scale, limit, qty);
    value + large_fee(value, fees.highest())
}

impl Accounts {
    /// Whether the account can pay so much.
    #[inline(always)]
    pub(crate) fn check_money(
        &self,
        currency: CurrencyId,
        account: AccountId,
        more: i128,
    ) -> Result<(), RejectReason> {
        if more > self.available(account, currency) { Err(RejectReason::InsufficientFunds) } else { Ok(()) }
    }

    /// What the limits and permissions of an account see of it. Its position in a base asset is its balance, wherever that came from.
    pub(crate) fn checked_holding(
        &self,
        market: &MatchingTerms,
        account: AccountId,
        id: Option<HoldingId>,
    ) -> Holding {
        let mut holding = id.map_or(Holding::NONE, |id| *self.holding(id));
        if market.has_base() {
            let cash = self.cash(account, market.base);
            holding.position = (cash.available.0 + cash.withheld.0) / market.base_amount(Qty(1));
        }
        holding
    }

    /// Whether the account can deliver so many shares.
    #[inline(always)]
    pub(crate) fn check_shares(&self, holding: Option<HoldingId>, more: i128) -> Result<(), RejectReason> {
        let free = holding
            .map(|id| self.holding(id))
            .map_or(0, |holding| holding.position - i128::from(holding.open_sells.0));
        if more > free { Err(RejectReason::InsufficientShares) } else { Ok(()) }
    }

    /// Withholds shares or this money for a new order.
    #[inline(always)]
    pub(crate) fn open_order(&mut self, market: &MatchingTerms, order: Exposure, qty: Qty, money: i128) {
        let row = &mut self.rows[order.holding.number() as usize];
        row.holding.open_orders += 1;
        match order.side {
            Side::Buy => row.holding.open_buys.0 += qty.0,
            Side::Sell => row.holding.open_sells.0 += qty.0,
        }
        let account = row.account;
        if account >= FIRST_ACCOUNT {
            self.place_balances(account, market.currencies());
        }
        if money != 0 {
            self.withhold(
                account,
                if order.side == Side::Buy { market.currency } else { market.base },
                money,
            );
        }
    }

    /// Its balances have their places from now on, so that there is room when it is filled.
    #[inline(never)]
    fn place_balances(&mut self, account: AccountId, currencies: impl Iterator<Item = CurrencyId>) {
        currencies.for_each(|currency| _ = self.cash_mut(account, currency));
    }

    /// Withholds more, or below zero less.
    #[inline(always)]
    fn withhold(&mut self, account: AccountId, currency: CurrencyId, more: i128) {
        let cash = self.cash_mut(account, currency);
        cash.available.0 -= more;
        cash.withheld.0 += more;
    }

    /// `qty` is the quantity that was open.
    #[inline(always)]
    pub(crate) fn close_order(&mut self, market: &MatchingTerms, order: Exposure, qty: Qty) {
        if order.holding == HoldingId::NONE {
            return;
        }
        self.rows[order.holding.number() as usize].holding.open_orders -= 1;
        self.change_open_qty(market, order, qty, Qty(0));
    }

    /// The open quantity of an order changes without a fill.
    #[inline(always)]
    pub(crate) fn change_open_qty(&mut self, market: &MatchingTerms, order: Exposure, from: Qty, to: Qty) {
        if order.holding == HoldingId::NONE || from == to {
            return;
        }
        let row = &mut self.rows[order.holding.number() as usize];
        let open = match order.side {
            Side::Buy => &mut row.holding.open_buys,
            Side::Sell => &mut row.holding.open_sells,
        };
        open.0 = open.0 - from.0 + to.0;
        let account = row.account;
        if let Some(((currency, after), (_, before))) =
            order.withheld(market, to).zip(order.withheld(market, from))
        {
            self.withhold(account, currency, after - before);
        }
    }

    /// Withholds the money for an open order at another price.
    pub(crate) fn fund_at(&mut self, order: &mut Order, price: Price, market: &MatchingTerms) {
        self.change_open_qty(market, order.exposure(), order.leaves(), Qty(0));
        order.funded_at = price;
        self.change_open_qty(market, order.exposure(), Qty(0), order.leaves());
    }

    /// Settles a fill of an order that had `before` open, and returns the fee. A complete fill closes the order.
    pub(crate) fn settle_fill(
        &mut self,
        market: &MatchingTerms,
        order: Exposure,
        before: Qty,
        (price, qty): (Price, Qty),
        rate: i32,
    ) -> Money {
        if order.holding == HoldingId::NONE {
            return Money(0);
        }
        let left = Qty(before.0 - qty.0);
        let row = &mut self.rows[order.holding.number() as usize];
        let (account, holding) = (row.account, &mut row.holding);
        holding.day_volume += qty.0;
        holding.open_orders -= u32::from(left == Qty(0));
        let shares = if market.has_base() { 0 } else { i128::from(qty.0) };
        match order.side {
            Side::Buy => {
                holding.open_buys.0 -= qty.0;
                holding.position += shares;
            }
            Side::Sell => {
                holding.open_sells.0 -= qty.0;
                holding.position -= shares;
            }
        }
        if !market.is_funded() {
            return Money(0);
        }
        let value = notional_value(market, price, qty);
        let fee = fee(value, rate);
        if market.has_base() {
            self.deliver_base(market, (account, order.side), qty);
        }
        let cash = self.cash_mut(account, market.currency);
        match order.side {
            Side::Buy => {
                let released = required_funds(market, order.fees, order.limit, before)
                    - required_funds(market, order.fees, order.limit, left);
                let spendable = if order.limit == Price(0) { cash.available.0 } else { released };
                assert!(spendable >= value + fee, "the money for a fill is withheld, or was found available");
                cash.withheld.0 -= released;
                cash.available.0 += released - value - fee;
            }
            Side::Sell => cash.available.0 += value - fee,
        }
        self.collect_fee(market, fee);
        Money(fee)
    }

    /// Moves the base asset of one side of a fill.
    #[inline(never)]
    pub(crate) fn deliver_base(
        &mut self,
        market: &MatchingTerms,
        (account, side): (AccountId, Side),
        qty: Qty,
    ) {
        let (base, amount) = (self.cash_mut(account, market.base), market.base_amount(qty));
        match side {
            Side::Buy => base.available.0 += amount,
            Side::Sell => base.withheld.0 -= amount,
        }
    }

    /// Reverses one side of a trade (`undo`) or settles it again, for a bust or a correction. The state of its order does not matter. Returns
    /// the fee.
    pub(crate) fn rebook_fill(
        &mut self,
        market: &MatchingTerms,
        holding: HoldingId,
        side: Side,
        (price, qty): (Price, Qty),
        rate: i32,
        undo: bool,
    ) -> Money {
        if holding == HoldingId::NONE {
            return Money(0);
        }
        let row = &mut self.rows[holding.number() as usize];
        let gains = (side == Side::Buy) != undo;
        let (account, sign) = (row.account, if gains { 1 } else { -1 });
        if market.has_base() {
            self.cash_mut(account, market.base).available.0 += sign * market.base_amount(qty);
        } else {
            row.holding.position += sign * i128::from(qty.0);
        }
        if !market.is_funded() {
            return Money(0);
        }
        let value = notional_value(market, price, qty);
        let fee = fee(value, rate);
        let paid = if side == Side::Buy { value + fee } else { fee - value };
        let (paid, taken) = if undo { (-paid, -fee) } else { (paid, fee) };
        self.cash_mut(account, market.currency).available.0 -= paid;
        self.collect_fee(market, taken);
        Money(fee)
    }

    #[inline(always)]
    pub(crate) fn collect_fee(&mut self, market: &MatchingTerms, fee: i128) {
        let currency = self.currencies[usize::from(market.currency.0)].as_mut();
        currency.expect("a funded instrument's currency exists").collected.0 += fee;
    }
}
