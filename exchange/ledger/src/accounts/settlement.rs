//! Funds and settlement: what open orders reserve, and how fills move money, shares and fees.
//!
//! In an instrument that checks funds, a limit buy reserves its value plus the highest possible fee, and a
//! sell reserves its quantity. Each fill can therefore be settled in the command that matches it. An incoming
//! market buy instead pays from the available balance, which the matcher checks before each fill.
//!
//! Reservations are recomputed from the price and the open quantity, so fee rounding cannot accumulate over
//! partial fills. Values are computed in 64 bits where they fit, and otherwise in 128.

use crate::FIRST_ACCOUNT;
use crate::accounts::{Accounts, Holding, HoldingId};
use exchange_messages::event::RejectReason;
use exchange_messages::market::{Fees, fee, small_fee};
use exchange_messages::terms::Side;
use exchange_messages::{AccountId, CurrencyId, InstrumentId, Money, Price, Qty};

/// The terms of an instrument that decide what its orders reserve and what its fills move.
pub trait Market {
    /// The instrument's id.
    fn id(&self) -> InstrumentId;

    /// The currency of its prices; 0 for none.
    fn currency(&self) -> CurrencyId;

    /// The factor that converts price × quantity into the currency's smallest unit.
    fn scale(&self) -> u64;

    /// The base asset; 0 if the instrument trades shares.
    fn base(&self) -> CurrencyId;

    /// How many more decimals the base asset has than the instrument's quantities.
    fn base_digits(&self) -> u8;

    /// Whether the instrument checks funds: orders must be prefunded, and the ledger settles their fills.
    fn is_funded(&self) -> bool;

    /// Whether the instrument trades a base currency instead of shares. Such an instrument always checks
    /// funds.
    #[inline(always)]
    fn has_base(&self) -> bool {
        self.base() != CurrencyId(0)
    }

    /// Converts an order quantity to the base asset's smallest unit.
    #[inline]
    fn base_amount(&self, qty: Qty) -> i128 {
        const POWERS: [u64; 20] = {
            let (mut powers, mut digits) = ([1; 20], 1);
            while digits < powers.len() {
                powers[digits] = powers[digits - 1] * 10;
                digits += 1;
            }
            powers
        };
        let amount = u128::from(qty.0) * u128::from(POWERS[usize::from(self.base_digits())]);
        i128::try_from(amount).expect("quantities have at most 40 bits")
    }

    /// The currencies in which a funded instrument settles: the quote currency and any base asset.
    #[inline]
    fn currencies(&self) -> impl Iterator<Item = CurrencyId> + use<Self> {
        [self.currency(), self.base()].into_iter().filter(|currency| *currency != CurrencyId(0))
    }

    /// Whether the instrument's fills move money: it checks funds, or is a contract.
    #[inline]
    fn moves_money(&self) -> bool {
        self.is_funded() || self.id().is_contract()
    }
}

/// The input to the risk checks: a new order, or an order as it would be after a replace.
#[derive(Clone, Copy, Debug)]
pub struct RiskRequest {
    /// The order's side.
    pub side: Side,
    /// The order's whole quantity.
    pub qty: Qty,
    /// The value of this quantity at the worst price at which it can trade.
    pub value: i128,
    /// The quantity that would be open.
    pub open: Qty,
    /// The quantity that is open now; `None` for a new order.
    pub before: Option<Qty>,
}

/// The order fields that determine its reservation of funds or shares.
#[derive(Clone, Copy, Debug)]
pub struct Exposure {
    /// The account's holding in the order's instrument.
    pub holding: HoldingId,
    /// The order's side.
    pub side: Side,
    /// The price at which a buy reserves money; 0 if the buy pays each fill from the available balance.
    pub limit: Price,
    /// The order's fee rates.
    pub fees: Fees,
}

impl Exposure {
    /// The currency and amount reserved for an open quantity of `qty`. Returns `None` if the order reserves
    /// shares or nothing.
    #[inline(always)]
    pub fn withheld(&self, market: &impl Market, qty: Qty) -> Option<(CurrencyId, i128)> {
        match self.side {
            Side::Buy => market
                .is_funded()
                .then(|| (market.currency(), required_funds(market, self.fees, self.limit, qty))),
            Side::Sell => market.has_base().then(|| (market.base(), market.base_amount(qty))),
        }
    }
}

/// Price times quantity in the currency's unit.
#[inline(always)]
pub fn notional_value(market: &impl Market, price: Price, qty: Qty) -> i128 {
    small_value(market, price, qty).map_or_else(|| large_value(market.scale(), price, qty), i128::from)
}

/// The notional value, if it fits in 64 bits. Most values do, and each arithmetic step is then a single
/// instruction.
#[inline(always)]
pub fn small_value(market: &impl Market, price: Price, qty: Qty) -> Option<i64> {
    // The casts are lossless: quantities have 40 bits and the scale is at most 10¹². Prices are never
    // negative.
    price.0.checked_mul(qty.0.cast_signed())?.checked_mul(market.scale().cast_signed())
}

#[cold]
fn large_value(scale: u64, price: Price, qty: Qty) -> i128 {
    let value = u128::from(price.0.unsigned_abs()) * u128::from(qty.0) * u128::from(scale);
    i128::try_from(value).expect("asserted with the limits: the value of an order is an i128")
}

/// The money to reserve for an open buy: its value at the worst price, plus the highest possible fee.
#[inline(always)]
pub fn required_funds(market: &impl Market, fees: Fees, limit: Price, qty: Qty) -> i128 {
    if qty == Qty(0) {
        return 0;
    }
    let small = small_value(market, limit, qty)
        .and_then(|value| Some(i128::from(value) + i128::from(small_fee(value, fees.highest())?)));
    small.unwrap_or_else(|| large_funds(market.scale(), fees, limit, qty))
}

#[cold]
fn large_funds(scale: u64, fees: Fees, limit: Price, qty: Qty) -> i128 {
    let value = large_value(scale, limit, qty);
    value + fee(value, fees.highest())
}

impl Accounts {
    /// Checks that the account has at least `more` available.
    #[inline(always)]
    pub fn check_money(
        &self,
        currency: CurrencyId,
        account: AccountId,
        more: i128,
    ) -> Result<(), RejectReason> {
        if more > self.available(account, currency) { Err(RejectReason::InsufficientFunds) } else { Ok(()) }
    }

    /// The holding to use in risk limit and permission checks. If the instrument has a base asset, the
    /// position is the account's whole balance in that asset, however it was acquired.
    pub fn checked_holding(
        &self,
        market: &impl Market,
        account: AccountId,
        id: Option<HoldingId>,
    ) -> Holding {
        let mut holding = id.map_or(Holding::NONE, |id| *self.holding(id));
        if market.has_base() {
            let cash = self.cash(account, market.base());
            holding.position = (cash.available.0 + cash.withheld.0) / market.base_amount(Qty(1));
        }
        holding
    }

    /// Checks that the account has at least `more` shares that are not reserved for open sells.
    #[inline(always)]
    pub fn check_shares(&self, holding: Option<HoldingId>, more: i128) -> Result<(), RejectReason> {
        let free = holding
            .map(|id| self.holding(id))
            .map_or(0, |holding| holding.position - i128::from(holding.open_sells.0));
        if more > free { Err(RejectReason::InsufficientShares) } else { Ok(()) }
    }

    /// Adds a new order to its holding's open totals, which reserves a sell's shares, and reserves `money`. An order in a
    /// contract computes its own reservation.
    #[inline(always)]
    pub fn open_order(&mut self, market: &impl Market, order: Exposure, qty: Qty, money: i128) {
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
            self.reserve_funds(
                account,
                if order.side == Side::Buy { market.currency() } else { market.base() },
                money,
            );
        } else if market.id().is_contract() {
            self.change_contract_order(market, account, order, Qty(0), qty);
        }
    }

    /// Allocates the account's balance slots when the order is accepted, so that settling a fill cannot run
    /// out of capacity.
    #[inline(never)]
    fn place_balances(&mut self, account: AccountId, currencies: impl Iterator<Item = CurrencyId>) {
        currencies.for_each(|currency| _ = self.cash_mut(account, currency));
    }

    /// Moves `more` from the available to the reserved balance. A negative amount releases funds.
    #[inline(always)]
    pub(crate) fn reserve_funds(&mut self, account: AccountId, currency: CurrencyId, more: i128) {
        let cash = self.cash_mut(account, currency);
        cash.available.0 -= more;
        cash.withheld.0 += more;
    }

    /// Removes an order from its holding's totals and releases the reservation for its remaining quantity
    /// `qty`.
    #[inline(always)]
    pub fn close_order(&mut self, market: &impl Market, order: Exposure, qty: Qty) {
        if order.holding == HoldingId::NONE {
            return;
        }
        let open_orders = &mut self.rows[order.holding.number() as usize].holding.open_orders;
        *open_orders -= 1;
        // An account with many orders reaches 0 only once, so a mass cancel notes few holdings.
        if *open_orders == 0 {
            self.maybe_unused.push(order.holding);
        }
        self.change_open_qty(market, order, qty, Qty(0));
    }

    /// Adjusts the holding and the reservation when an order's open quantity changes without a fill.
    #[inline(always)]
    pub fn change_open_qty(&mut self, market: &impl Market, order: Exposure, from: Qty, to: Qty) {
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
            self.reserve_funds(account, currency, after - before);
        } else if market.id().is_contract() {
            self.change_contract_order(market, account, order, from, to);
        }
    }

    /// Settles one side of a fill and returns its fee. `before` is the order's open quantity before the fill.
    /// A complete fill also removes the order from the holding's count. In a contract, it moves no money.
    pub fn settle_fill(
        &mut self,
        market: &impl Market,
        order: Exposure,
        before: Qty,
        price: Price,
        qty: Qty,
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
            self.deliver_base(market, account, order.side, qty);
        }
        let cash = self.cash_mut(account, market.currency());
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
    pub(crate) fn deliver_base(&mut self, market: &impl Market, account: AccountId, side: Side, qty: Qty) {
        let (base, amount) = (self.cash_mut(account, market.base()), market.base_amount(qty));
        match side {
            Side::Buy => base.available.0 += amount,
            Side::Sell => base.withheld.0 -= amount,
        }
    }

    /// For a bust or correction, reverses one side of a trade (`undo`) or settles it again, whether or not
    /// the order is still open. Returns the fee.
    pub fn rebook_fill(
        &mut self,
        market: &impl Market,
        (holding, rate): (HoldingId, i32),
        side: Side,
        price: Price,
        qty: Qty,
        undo: bool,
    ) -> Money {
        if holding == HoldingId::NONE {
            return Money(0);
        }
        let row = &mut self.rows[holding.number() as usize];
        let gains = (side == Side::Buy) != undo;
        let (account, sign) = (row.account, if gains { 1 } else { -1 });
        if market.has_base() {
            self.cash_mut(account, market.base()).available.0 += sign * market.base_amount(qty);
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
        self.cash_mut(account, market.currency()).available.0 -= paid;
        self.collect_fee(market, taken);
        Money(fee)
    }

    /// Credits a fee to the house account `fees`.
    #[inline(always)]
    pub fn collect_fee(&mut self, market: &impl Market, fee: i128) {
        let currency = self.currencies[usize::from(market.currency().0)].as_mut();
        currency.expect("a funded instrument's currency exists").collected.0 += fee;
    }
}
