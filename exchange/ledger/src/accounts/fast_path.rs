//! Reservation, settlement and release for a matcher's fast path: plain orders in instruments that check
//! funds. The results equal those of [`super::settlement`], in fewer instructions. A function that returns
//! `None` has changed nothing, and the matcher then takes its general path.
//!
//! Without `ANY`, a function finds only configured participants and accounts within the initial limits, which
//! takes the fewest instructions. With it, customers and opened accounts are found too.

use super::settlement::{Market, RiskRequest, small_value};
use super::{Account, Accounts, Cash, Holding, HoldingId};
use crate::opened_accounts::OpenedBalance;
use crate::{FIRST_ACCOUNT, Ledger, require};
use exchange_messages::market::Fees;
use exchange_messages::market::WHOLE_VALUE;
use exchange_messages::terms::{AccountStatus, Permission, Side, Trading, Verification};
use exchange_messages::{AccountId, CurrencyId, ParticipantId, Price, Qty};
use std::hint::select_unpredictable as select;

/// The amount that a buy must reserve: its value plus the highest possible fee. Returns `None` on 64-bit
/// overflow.
#[inline(always)]
pub fn small_funds(market: &impl Market, fees: Fees, price: Price, qty: Qty) -> Option<i64> {
    let value = small_value(market, price, qty)?;
    // Both operands are non-negative, and unsigned division takes fewer instructions.
    let fee =
        value.checked_mul(fees.highest().into())?.cast_unsigned() / u64::from(WHOLE_VALUE.unsigned_abs());
    value.checked_add(fee.cast_signed())
}

/// An open order's reservation: an amount, and the balance that it is taken from.
#[derive(Clone, Copy, Debug)]
pub struct Reservation {
    balance: BalanceId,
    amount: i128,
}

impl Reservation {
    /// What this reservation needs in addition to `held`, which is on the same balance.
    #[inline(always)]
    pub fn beyond(self, held: Self) -> Self {
        Self { amount: self.amount - held.amount, ..self }
    }
}

/// The place of an account's balance, which saves a second lookup.
#[derive(Clone, Copy, Debug)]
pub struct BalanceId(Place);

#[derive(Clone, Copy, Debug)]
enum Place {
    Configured(usize),
    Opened(OpenedBalance),
}

/// One side of a fill whose amounts fit in 64 bits.
#[derive(Clone, Copy, Debug)]
pub struct FastFill {
    /// The order's side.
    pub side: Side,
    /// The order's account.
    pub account: AccountId,
    /// The account's holding in the instrument.
    pub holding: HoldingId,
    /// The account's balance in the instrument's currency.
    pub balance: BalanceId,
    /// The filled quantity.
    pub qty: Qty,
    /// Whether nothing of the order is left.
    pub is_complete: bool,
    /// The value of the fill.
    pub value: i64,
    /// The part of a buy's reservation that the fill releases. It must cover the value and the fee.
    pub released: i64,
    /// This side's fee.
    pub fee: i64,
}

impl Ledger {
    /// Returns the account's owner if its permission, risk limits, money and shares allow the request. `more` is
    /// the additional reservation that the request needs.
    #[inline(always)]
    pub fn allows<const ANY: bool>(
        &self,
        market: &impl Market,
        number: AccountId,
        holding: HoldingId,
        request: RiskRequest,
        more: Reservation,
    ) -> Option<ParticipantId> {
        let opened;
        let account = if ANY && number >= FIRST_ACCOUNT {
            opened = self.opened_trader(number, market)?;
            &opened
        } else {
            self.accounts.accounts.near(number.0)?.as_ref()?
        };
        self.accounts.allows(market, (number, account), holding, request, more)?;
        Some(account.participant)
    }
}

impl Accounts {
    /// Computes the money that an order reserves: `funds` for a buy, and the base asset for a sell. A sell of
    /// shares reserves no money, which is represented as zero in the quote currency. The amount is selected
    /// without a branch, because the CPU cannot predict an order's side.
    #[inline(always)]
    pub fn withheld<const ANY: bool>(
        &self,
        market: &impl Market,
        account: AccountId,
        side: Side,
        funds: i64,
        qty: Qty,
    ) -> Option<Reservation> {
        let (currency, amount) = if market.has_base() && side == Side::Sell {
            (market.base(), market.base_amount(qty))
        } else {
            (market.currency(), select(side == Side::Buy, funds, 0).into())
        };
        Some(Reservation { balance: self.find_balance::<ANY>(account, currency)?, amount })
    }

    /// Whether the participant is verified and not stopped. Without `ANY`, it is also no customer, and so has no quotas.
    #[inline(always)]
    pub fn may_trade<const ANY: bool>(&self, participant: ParticipantId) -> bool {
        let found = if ANY {
            self.participants.get(participant.0 as usize)
        } else {
            self.participants.near(participant.0)
        };
        matches!(found, Some(Some(found))
            if found.trading != Trading::Stopped && found.verification == Verification::Verified && !found.has_stopped_itself
                && (ANY || found.first_account == AccountId(0)))
    }

    /// Whether the account has a balance in each currency of the market. The general path makes the missing ones.
    #[inline(always)]
    pub fn has_balances<const ANY: bool>(&self, account: AccountId, market: &impl Market) -> bool {
        let has = |currency| self.opened.find_balance(account, currency).is_some();
        !ANY || account < FIRST_ACCOUNT
            || has(market.currency()) && (!market.has_base() || has(market.base()))
    }

    /// See [`Ledger::allows`].
    #[inline(always)]
    fn allows(
        &self,
        market: &impl Market,
        (number, account): (AccountId, &Account),
        holding: HoldingId,
        request: RiskRequest,
        more: Reservation,
    ) -> Option<()> {
        let row = self.rows.get(holding.number() as usize)?;
        require!(account.status == AccountStatus::Open);
        require!(row.permission.unwrap_or(account.permission) == Permission::Trade);
        require!(more.amount <= self.balance(more.balance).available.0);
        let limits = self.own_limits(row).unwrap_or(&account.limits);
        let Holding { mut position, open_buys, open_sells, day_volume, open_orders } = row.holding;
        if market.has_base() && { limits.position } != Qty(0) {
            position = self.checked_holding(market, number, Some(holding)).position;
        }
        // Require all values to fit in 60 bits, so that the sums below cannot overflow.
        let position = i64::try_from(position).ok()?;
        require!((position.unsigned_abs() | open_buys.0 | open_sells.0 | day_volume) >> 60 == 0);
        let added = request.open.0.wrapping_sub(request.before.unwrap_or_default().0);
        let is_buy = request.side == Side::Buy;
        let (long, short) =
            (position.wrapping_add_unsigned(open_buys.0), open_sells.0.cast_signed().wrapping_sub(position));
        let reached = select(is_buy, long, short).wrapping_add(added.cast_signed());
        require!(market.has_base() || select(is_buy, 0, reached) <= 0);
        let volume = day_volume.wrapping_add(open_buys.0).wrapping_add(open_sells.0).wrapping_add(added);
        // A limit of 0 means unlimited. Subtracting 1 wraps it to `u64::MAX`, so it needs no separate test.
        let is_within = |value: u64, limit: Qty| value.wrapping_sub(1) <= limit.0.wrapping_sub(1);
        require!(is_within(request.qty.0, limits.order_qty) && is_within(volume, limits.day_volume));
        require!(is_within(reached.max(1).cast_unsigned(), limits.position));
        require!({ limits.order_value }.0 == 0 || request.value <= { limits.order_value }.0);
        require!(request.before.is_some() || open_orders <= { limits.open_orders }.wrapping_sub(1));
        Some(())
    }

    /// Adds the signed deltas `qty` and `orders` to a holding's open quantity and order count, and moves
    /// `more` from available to reserved.
    #[inline(always)]
    pub fn change_open(
        &mut self,
        holding: HoldingId,
        side: Side,
        qty: i64,
        orders: i32,
        more: Reservation,
    ) -> &Holding {
        let Cash { available, withheld } = self.balance_mut(more.balance);
        available.0 -= more.amount;
        withheld.0 += more.amount;
        let holding = &mut self.rows[holding.number() as usize].holding;
        let open = select(side == Side::Buy, &mut holding.open_buys, &mut holding.open_sells);
        open.0 = open.0.wrapping_add_signed(qty);
        holding.open_orders = holding.open_orders.wrapping_add_signed(orders);
        holding
    }

    /// Like [`Accounts::close_order`], for an order with `leaves` open that has reserved `held`.
    #[inline(always)]
    pub fn close_fast(&mut self, holding: HoldingId, side: Side, leaves: Qty, held: Reservation) {
        let released = Reservation { amount: held.amount.wrapping_neg(), ..held };
        let left = self.change_open(holding, side, leaves.0.cast_signed().wrapping_neg(), -1, released);
        if u64::from(left.open_orders) | left.day_volume == 0 {
            self.maybe_unused.push(holding);
        }
    }

    /// Finds an existing balance.
    #[inline(always)]
    pub fn find_balance<const ANY: bool>(
        &self,
        account: AccountId,
        currency: CurrencyId,
    ) -> Option<BalanceId> {
        Some(BalanceId(if ANY && account >= FIRST_ACCOUNT {
            Place::Opened(self.opened.find_balance(account, currency)?)
        } else {
            Place::Configured(self.cash.position(account, currency)?)
        }))
    }

    #[inline(always)]
    fn balance(&self, BalanceId(place): BalanceId) -> &Cash {
        match place {
            Place::Configured(at) => self.cash.at(at),
            Place::Opened(balance) => self.opened.balance(balance),
        }
    }

    #[inline(always)]
    fn balance_mut(&mut self, BalanceId(place): BalanceId) -> &mut Cash {
        match place {
            Place::Configured(at) => self.cash.at_mut(at),
            Place::Opened(balance) => self.opened.balance_mut(balance),
        }
    }

    /// Like [`Accounts::settle_fill`], except that the caller [collects](Accounts::collect_fee) both sides' fees at once.
    #[inline(always)]
    pub fn settle_fast(&mut self, market: &impl Market, fill: FastFill) {
        let FastFill { side, qty, value, released, fee, .. } = fill;
        let cash = self.balance_mut(fill.balance);
        if side == Side::Buy {
            cash.withheld.0 -= i128::from(released);
            cash.available.0 += i128::from(released.wrapping_sub(value)) - i128::from(fee);
        } else {
            cash.available.0 += i128::from(value) - i128::from(fee);
        }
        let holding = &mut self.rows[fill.holding.number() as usize].holding;
        let shares = if market.has_base() { 0 } else { i128::from(qty.0) };
        if side == Side::Buy {
            holding.open_buys.0 -= qty.0;
            holding.position += shares;
        } else {
            holding.open_sells.0 -= qty.0;
            holding.position -= shares;
        }
        holding.day_volume += qty.0;
        holding.open_orders -= u32::from(fill.is_complete);
        if market.has_base() {
            self.deliver_base(market, fill.account, side, qty);
        }
    }
}
