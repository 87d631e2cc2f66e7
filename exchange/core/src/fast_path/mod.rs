//! The fast path for the most common commands: limit orders from configured accounts in prefunded
//! instruments, without attachments, and their cancels, replaces and fills. It needs far fewer instructions
//! than the general path, which passes intermediate results through many layers (see the decisions in
//! `lib.rs`).
//!
//! The fast path never rejects a request. Each function only reads until it knows that the general path would
//! accept the request, and otherwise returns `None` with nothing changed. Both paths produce the same events
//! and state, and the tests compare each with the naive reference model.

mod changes;
mod fill;
mod new_order;

use crate::accounts::settlement::{MILLION, small_value};
use crate::accounts::{Account, Accounts, Cash, Holding, HoldingId};
use crate::exchange::Exchange;
use crate::instruments::{Instrument, MatchingTerms};
use crate::orders::checks::{self, RiskRequest};
use crate::sequenced::Sequenced;
use app::EventSink;
use std::hint::select_unpredictable as select;
use wire::command::{
    AccountStatus, OrderType, Permission, Phase, Side, Terms, TimeInForce, Trading, Verification,
};
use wire::extension::IdCheck;
use wire::market::Fees;
use wire::terms::{MAX_PRICE, MAX_QTY};
use wire::{AccountId, Command, ParticipantId, Price, Qty};

/// Falls back to the general path, by returning `None`, unless the condition holds.
macro_rules! require {
    ($condition:expr) => {
        if !$condition {
            memory::cold_path();
            return None;
        }
    };
}
pub(crate) use require;

impl Exchange {
    /// Tries to execute a command on the fast path, and returns false if it needs the general path. The
    /// command must have no attachments, and the gateway must not have rejected it or flagged it as a
    /// possible resend.
    #[inline(always)]
    pub(crate) fn execute_fast(
        &mut self,
        input: &Sequenced<'_>,
        check: IdCheck,
        events: &mut EventSink,
    ) -> bool {
        let done = match input.command {
            Command::NewOrder(order) => self.enter_fast(order, input, check, events),
            Command::CancelOrder(cancel) => self.cancel_fast(cancel, input, check, events),
            Command::ReplaceOrder(replace) => self.replace_fast(replace, input, check, events),
            _ => None,
        };
        done.is_some()
    }

    /// Whether the fast path is enabled. It implements the behaviour shared by rules versions 3 and later.
    /// Test builds with planted faults disable it, because those faults are in the general path.
    #[inline(always)]
    pub(crate) fn uses_fast_path(&self) -> bool {
        self.rules.forgets_old_ids() && !self.is_general_only && !cfg!(lockstep_planted)
    }

    /// Disables the fast path, so that tests can compare it with the general path.
    #[doc(hidden)]
    pub fn use_general_path_only(&mut self) {
        self.is_general_only = true;
    }

    /// Returns the instrument and the price in ticks, provided that the instrument is in continuous trading,
    /// checks funds, and accepts these [plain](is_plain) terms.
    #[inline(always)]
    fn allowed_terms(&self, terms: &Terms) -> Option<(&Instrument, i64)> {
        let instrument = self.instruments.near(terms.instrument)?;
        let (market, price, qty) = (&instrument.market, terms.price, terms.qty);
        require!(market.phase == Phase::Continuous && market.is_funded());
        require!((Qty(1)..=MAX_QTY).contains(&qty) && (market.lot == 1 || qty.0.is_multiple_of(market.lot)));
        require!((Price(1)..=MAX_PRICE).contains(&price));
        let key = market.key(price);
        require!(market.price(key) == price);
        require!(!market.has_further_checks || self.check_further_terms(terms, None).is_ok());
        require!(checks::check_bands_of(instrument, terms.side, price, instrument.reference).is_ok());
        Some((instrument, key))
    }
}

/// Whether these are the normalized terms of a limit order that shows all of its quantity, and has no minimum
/// and no expiry.
#[inline(always)]
fn is_plain(terms: &Terms) -> bool {
    let unused =
        { terms.stop_price }.0.cast_unsigned() | { terms.display }.0 | { terms.min_qty }.0 | { terms.expire }
            .0;
    unused == 0 && terms.order_type == OrderType::Limit && terms.reserved == [0; 3]
}

#[inline(always)]
fn stays(terms: &Terms) -> bool {
    matches!(terms.time_in_force, TimeInForce::Day | TimeInForce::GoodTillCancel)
}

/// The amount that a buy must reserve: its value plus the highest possible fee. Returns `None` on 64-bit
/// overflow.
#[inline(always)]
fn funds(market: &MatchingTerms, fees: Fees, price: Price, qty: Qty) -> Option<i64> {
    let value = small_value(market, price, qty)?;
    // Both operands are non-negative, and unsigned division takes fewer instructions.
    let fee = value.checked_mul(fees.highest().into())?.cast_unsigned() / MILLION.cast_unsigned();
    value.checked_add(fee.cast_signed())
}

/// An open order's reservation: an amount, and the index of its balance in the cash table.
#[derive(Clone, Copy)]
struct Reservation {
    balance: usize,
    amount: i128,
}

impl Accounts {
    /// Computes the money that an order reserves: `funds` for a buy, and the base asset for a sell. A sell of
    /// shares reserves no money, which is represented as zero in the quote currency. The amount is selected
    /// without a branch, because the CPU cannot predict an order's side.
    #[inline(always)]
    fn withheld(
        &self,
        market: &MatchingTerms,
        account: AccountId,
        side: Side,
        funds: i64,
        qty: Qty,
    ) -> Option<Reservation> {
        let (currency, amount) = if market.has_base() && side == Side::Sell {
            (market.base, market.base_amount(qty))
        } else {
            (market.currency, select(side == Side::Buy, funds, 0).into())
        };
        Some(Reservation { balance: self.cash.position(account, currency)?, amount })
    }

    #[inline(always)]
    fn may_trade(&self, participant: ParticipantId) -> bool {
        matches!(self.participants.near(participant.0), Some(Some(found))
            if found.trading != Trading::Stopped && found.verification == Verification::Verified && !found.has_stopped_itself
                && found.first_account == AccountId(0))
    }

    /// Returns the account if its permission, risk limits, money and shares allow the request. `more` is the
    /// additional reservation that the request needs.
    #[inline(always)]
    fn allows(
        &self,
        market: &MatchingTerms,
        number: AccountId,
        holding: HoldingId,
        request: RiskRequest,
        more: Reservation,
    ) -> Option<&Account> {
        let account = self.accounts.near(number.0)?.as_ref()?;
        let row = self.rows.get(holding.number() as usize)?;
        require!(account.status == AccountStatus::Open);
        require!(row.permission.unwrap_or(account.permission) == Permission::Trade);
        require!(more.amount <= self.cash.at(more.balance).available.0);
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
        Some(account)
    }

    /// Adds the signed deltas `qty` and `orders` to a holding's open quantity and order count, and moves
    /// `more` from available to reserved.
    #[inline(always)]
    fn change_open(
        &mut self,
        holding: HoldingId,
        side: Side,
        qty: i64,
        orders: i32,
        more: Reservation,
    ) -> &mut Holding {
        let Cash { available, withheld } = self.cash.at_mut(more.balance);
        available.0 -= more.amount;
        withheld.0 += more.amount;
        let holding = &mut self.rows[holding.number() as usize].holding;
        let open = select(side == Side::Buy, &mut holding.open_buys, &mut holding.open_sells);
        open.0 = open.0.wrapping_add_signed(qty);
        holding.open_orders = holding.open_orders.wrapping_add_signed(orders);
        holding
    }
}
