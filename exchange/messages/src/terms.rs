//! Terms of orders, instruments and limits, which commands and events have in common.

use crate::{AccountName, CurrencyId, InstrumentId, Money, ParticipantId, Price, Qty, Symbol};
use wire::{Nanos, choice};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The highest price, in price units.
pub const MAX_PRICE: Price = Price(1 << 40);
/// The largest quantity of one order.
pub const MAX_QTY: Qty = Qty(1 << 40);

choice!(
    /// Buy or sell (FIX 54).
    Side {
        /// FIX 54=1.
        Buy = 1,
        /// FIX 54=2.
        Sell = 2,
    }
);
choice!(
    /// The type of an order (FIX 40).
    OrderType {
        /// FIX 40=1: at any price that the collar allows. The rest is cancelled if there is no counterparty.
        Market = 1,
        /// FIX 40=2: at its price or better.
        Limit = 2,
        /// FIX 40=3: becomes a market order at its stop price.
        Stop = 3,
        /// FIX 40=4: becomes a limit order at its stop price.
        StopLimit = 4,
    }
);
choice!(
    /// How long an order stays in the book (FIX 59).
    TimeInForce {
        /// FIX 59=0: until the close of the trading day.
        Day = 1,
        /// FIX 59=1: until it is cancelled.
        GoodTillCancel = 2,
        /// FIX 59=3: filled at once as far as possible; the rest is cancelled.
        ImmediateOrCancel = 3,
        /// FIX 59=4: filled at once and completely, or cancelled.
        FillOrKill = 4,
        /// FIX 59=6: until its expiry.
        GoodTillDate = 5,
        /// FIX 59=2: for the opening auction only.
        AtTheOpen = 6,
        /// FIX 59=7: for the closing auction only.
        AtTheClose = 7,
    }
);
choice!(
    /// Self-trade prevention: what happens if an order would match another order of its participant (FIX
    /// 2964).
    SelfTrade {
        /// The orders are allowed to trade with each other.
        Allow = 0,
        /// The incoming order is cancelled.
        CancelNewest = 1,
        /// The resting order is cancelled.
        CancelOldest = 2,
        /// Both are cancelled.
        CancelBoth = 3,
        /// Both are reduced by the smaller open quantity.
        Decrement = 4,
    }
);
choice!(
    /// Whether an order may take liquidity (FIX 18=6).
    PostOnly {
        /// The order may take liquidity.
        No = 0,
        /// The order is rejected if it would match on entry.
        Yes = 1,
    }
);
choice!(
    /// The phase of trading that an instrument is in (FIX 340, 625).
    Phase {
        /// No new orders; cancels are accepted.
        Closed = 1,
        /// Orders are collected, and not matched yet.
        PreOpen = 2,
        /// The call phase of the opening auction: orders are collected until continuous trading begins.
        OpeningAuction = 3,
        /// Orders are matched as they arrive.
        Continuous = 4,
        /// The call phase of the closing auction: orders are collected, and matched when the instrument
        /// closes.
        ClosingAuction = 5,
        /// Suspended: no new orders; cancels are accepted.
        Halted = 6,
    }
);
choice!(
    /// How an incoming order is allocated to the orders of a price level.
    Algorithm {
        /// Allocates to the oldest order first.
        PriceTime = 1,
        /// Allocates a fixed share to the lead market maker, and the rest to the oldest order first.
        LeadMarketMaker = 2,
        /// Allocates in proportion to order size. The rounding remainder is allocated oldest first.
        ProRata = 3,
    }
);
choice!(
    /// Pre-trade checks of an instrument's orders.
    Checks {
        /// No checks, and orders need no account. For venues that settle elsewhere.
        None = 0,
        /// Checks the account's risk limits.
        Risk = 1,
        /// Checks the account's risk limits and funds, and settles fills.
        Funds = 2,
    }
);
choice!(
    /// Which kinds of disconnect cancel the session's orders (FIX 35002).
    CancelWhen {
        /// FIX 35002=0: the orders are never cancelled on a disconnect.
        Never = 0,
        /// FIX 35002=1: the connection is lost for any reason, or the gateway closes it or becomes
        /// unreachable.
        Disconnected = 1,
        /// FIX 35002=2: the client logs out.
        LoggedOut = 2,
        /// FIX 35002=3: either a disconnect or a logout.
        Gone = 3,
    }
);
/// The maximum number of sessions that may receive drop copies of the same session, account or participant.
/// This bounds the number of events that one report causes.
pub const MOST_DROP_COPIES: usize = 16;

choice!(
    /// Whether a session receives drop copies.
    DropCopy {
        /// The session starts receiving drop copies.
        Given = 1,
        /// The session stops receiving drop copies.
        Ended = 2,
    }
);
choice!(
    /// Whether an instrument is for real trading or testing. Engines treat both the same.
    Purpose {
        /// Regular trading.
        Trading = 0,
        /// A test instrument. The venue decides how to treat its trades.
        Testing = 1,
    }
);
choice!(
    /// Which orders a mass cancel is for.
    MassScope {
        /// All orders of one session.
        Session = 1,
        /// The orders in one instrument.
        Instrument = 2,
        /// The orders of one account.
        Account = 3,
        /// All orders of one participant. Before rules version 6, only operators could use this scope.
        Participant = 4,
        /// Every order on the exchange. Only operators can use this scope.
        Everything = 5,
    }
);
choice!(
    /// Direction of a transfer of money or shares.
    Transfer {
        /// Into the exchange.
        Deposit = 1,
        /// Out of the exchange.
        Withdrawal = 2,
    }
);
choice!(
    /// The state of a participant's kill switch.
    Trading {
        /// The participant may trade.
        Allowed = 1,
        /// The participant's open orders are cancelled, and new ones are rejected.
        Stopped = 2,
    }
);
choice!(
    /// Verification status (KYC) of a participant.
    Verification {
        /// The participant is not currently verified. Open orders remain, but new ones are rejected.
        Pending = 1,
        /// The participant may trade.
        Verified = 2,
        /// The participant's open orders are cancelled, and new ones are rejected.
        Suspended = 3,
    }
);
choice!(
    /// What an account may do in an instrument.
    Permission {
        /// The account may trade within its risk limits.
        Trade = 1,
        /// Only orders that reduce its position.
        CloseOnly = 2,
        /// No new orders; cancels are accepted.
        Nothing = 3,
    }
);

choice!(
    /// Whether a transfer is immediate or two-phase.
    TransferMode {
        /// Moves the money immediately.
        Immediate = 1,
        /// Reserves the money until the hold is posted, is voided or expires.
        Hold = 2,
    }
);
choice!(
    /// How much a transfer moves.
    AmountRule {
        /// Moves the full amount or fails.
        Exact = 1,
        /// Moves the lesser of the requested amount and the available balance.
        UpToAvailable = 2,
    }
);
choice!(
    /// How a hold ends.
    HoldAction {
        /// Transfers all or part of the held amount to the credit account, and releases the rest.
        Post = 1,
        /// Releases the full held amount.
        Void = 2,
        /// The hold timed out and was released in full. Appears only in events.
        Expire = 3,
    }
);
choice!(
    /// What an account may do with its money.
    AccountStatus {
        /// Send and receive.
        Open = 1,
        /// Only receive.
        ReceiveOnly = 2,
        /// The account can neither send nor receive.
        Frozen = 3,
        /// The account is permanently unable to send or receive. It has no money, holds or orders.
        Closed = 4,
    }
);
choice!(
    /// Whether transfers may take an account below zero.
    Overdraft {
        /// Transfers may not overdraw the account.
        Refused = 0,
        /// Transfers may overdraw the account.
        Allowed = 1,
    }
);

impl AccountStatus {
    /// Whether the account is in use, but may not pay.
    #[must_use]
    pub const fn is_restricted(self) -> bool {
        matches!(self, Self::ReceiveOnly | Self::Frozen)
    }
}

impl Side {
    /// The other side.
    #[must_use]
    pub const fn opposite(self) -> Self {
        match self {
            Self::Buy => Self::Sell,
            Self::Sell => Self::Buy,
        }
    }
}

impl Phase {
    /// Whether orders are collected for an auction.
    #[must_use]
    pub const fn is_call(self) -> bool {
        matches!(self, Self::PreOpen | Self::OpeningAuction | Self::ClosingAuction)
    }
}

/// Terms of an order.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct Terms {
    /// The instrument.
    pub instrument: InstrumentId,
    /// Buy or sell.
    pub side: Side,
    /// Its type.
    pub order_type: OrderType,
    /// How long it stays in the book.
    pub time_in_force: TimeInForce,
    /// Its self-trade prevention.
    pub self_trade: SelfTrade,
    /// Whether it may take liquidity.
    pub post_only: PostOnly,
    /// Written as zero, except for the [unnamed terms](crate::stops::Unnamed) of a replace request.
    pub reserved: [u8; 3],
    /// The limit price; 0 for none.
    pub price: Price,
    /// The quantity (FIX 38).
    pub qty: Qty,
    /// The stop price (FIX 99); 0 for none.
    pub stop_price: Price,
    /// The displayed quantity (FIX 111); 0 for all of it.
    pub display: Qty,
    /// The minimum quantity to fill on entry (FIX 110); 0 for none.
    pub min_qty: Qty,
    /// Its expiry (FIX 126); 0 unless it is good till date.
    pub expire: Nanos,
}

impl Terms {
    /// A plain limit order for the day.
    #[must_use]
    pub const fn limit(instrument: InstrumentId, side: Side, price: Price, qty: Qty) -> Self {
        Self {
            instrument,
            side,
            order_type: OrderType::Limit,
            time_in_force: TimeInForce::Day,
            self_trade: SelfTrade::Allow,
            post_only: PostOnly::No,
            reserved: [0; 3],
            price,
            qty,
            stop_price: Price(0),
            display: Qty(0),
            min_qty: Qty(0),
            expire: Nanos(0),
        }
    }
}

/// Limits of an instrument's prices.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct Bands {
    /// The lowest price of an order; 0 for none.
    pub low: Price,
    /// The highest price of an order; 0 for none.
    pub high: Price,
    /// The largest distance of an order's price from the reference price; 0 for any.
    pub collar: Price,
    /// The reference price; 0 for none. A newly set value applies until the next trade.
    pub reference: Price,
}

impl Bands {
    /// The worst price at which a market order may trade. It is the tighter of the price band and the collar,
    /// rounded to a tick (down for a buy, up for a sell). The collar is measured from `base`, not from
    /// `self.reference`. Pass the reference price, the stop price for a stop order, or 0 to apply no collar.
    #[must_use]
    pub fn protection(&self, tick: Price, side: Side, base: Price) -> Price {
        let (low, high, collar, tick) = (self.low.0, self.high.0, self.collar.0, tick.0);
        let collared = collar != 0 && base != Price(0);
        match side {
            Side::Buy => {
                let band = if high == 0 { MAX_PRICE.0 } else { high };
                let collar = if collared { base.0 + collar } else { MAX_PRICE.0 };
                let edge = MAX_PRICE.0.min(band).min(collar);
                Price(edge - edge % tick)
            }
            Side::Sell => {
                let collar = if collared { base.0 - collar } else { tick };
                let edge = tick.max(low).max(collar);
                Price((edge + tick - 1) / tick * tick)
            }
        }
    }
}

/// An instrument's lead market maker.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct LeadMarketMaker {
    /// The participant; 0 for none.
    pub participant: ParticipantId,
    /// Its share of the quantity matched at a price level, in percent, 0 to 100.
    pub share: u8,
    /// Reserved; written as zero.
    pub reserved: [u8; 3],
}

/// The definition of an instrument.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct InstrumentTerms {
    /// The instrument's numeric id.
    pub instrument: InstrumentId,
    /// Its currency; 0 if no funds are checked.
    pub currency: CurrencyId,
    /// The number of decimal places in a price.
    pub price_decimals: u8,
    /// The pre-trade checks.
    pub checks: Checks,
    /// The smallest price step, in price units.
    pub tick: Price,
    /// Quantities are multiples of this.
    pub lot: Qty,
    /// Its symbol.
    pub symbol: Symbol,
    /// Limits of its prices.
    pub bands: Bands,
    /// Its lead market maker.
    pub lead: LeadMarketMaker,
    /// How incoming orders are allocated.
    pub algorithm: Algorithm,
    /// Its first trading phase.
    pub phase: Phase,
    /// Whether the instrument is for real trading or testing.
    pub purpose: Purpose,
    /// Holds [`Self::quantity_decimals`]. Zero before rules version 3.
    pub reserved: u8,
    /// Fee of a fill for the resting order, in millionths of its value.
    pub maker_fee: u32,
    /// Fee of a fill for the incoming order, in millionths of its value; in auctions for both.
    pub taker_fee: u32,
}

/// The maximum number of decimal places in a quantity.
pub const MAX_QUANTITY_DECIMALS: u8 = 12;

impl InstrumentTerms {
    /// The number of decimal places in a quantity. Engines ignore it before rules version 3.
    #[must_use]
    pub const fn quantity_decimals(&self) -> u8 {
        self.reserved
    }

    /// The same instrument with quantities of this precision.
    #[must_use]
    pub const fn with_quantity_decimals(self, decimals: u8) -> Self {
        Self { reserved: decimals, ..self }
    }

    /// The number of decimal places in the product of a raw price and a raw quantity.
    #[must_use]
    pub const fn value_decimals(&self) -> u8 {
        self.price_decimals.saturating_add(self.quantity_decimals())
    }

    /// An instrument in continuous price-time trading without checks, bands and fees.
    #[must_use]
    pub const fn plain(
        instrument: InstrumentId,
        symbol: Symbol,
        price_decimals: u8,
        tick: Price,
        lot: Qty,
    ) -> Self {
        Self {
            instrument,
            currency: CurrencyId(0),
            price_decimals,
            checks: Checks::None,
            tick,
            lot,
            symbol,
            bands: Bands { low: Price(0), high: Price(0), collar: Price(0), reference: Price(0) },
            lead: LeadMarketMaker { participant: ParticipantId(0), share: 0, reserved: [0; 3] },
            algorithm: Algorithm::PriceTime,
            phase: Phase::Continuous,
            purpose: Purpose::Trading,
            reserved: 0,
            maker_fee: 0,
            taker_fee: 0,
        }
    }
}

/// Cancel on disconnect: what happens to a session's open orders when its client disconnects.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct CancelOnDisconnect {
    /// Which kinds of disconnect cancel the orders.
    pub when: CancelWhen,
    /// Reserved; written as zero.
    pub reserved: u8,
    /// The grace period for reconnecting, in milliseconds (FIX 35003); 0 for none.
    pub after_ms: u32,
}

impl CancelOnDisconnect {
    /// The largest allowed `after_ms`.
    pub const MOST_AFTER_MS: u32 = 60_000;
    /// Disables cancel on disconnect.
    pub const NEVER: Self = Self { when: CancelWhen::Never, reserved: 0, after_ms: 0 };

    /// How long the client may be disconnected.
    #[must_use]
    pub const fn after(&self) -> Nanos {
        Nanos::from_millis(self.after_ms as u64)
    }
}

impl Default for CancelOnDisconnect {
    fn default() -> Self {
        Self::NEVER
    }
}

/// Risk limits of an account in an instrument. 0 is no limit.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct RiskLimits {
    /// The largest quantity of one order.
    pub order_qty: Qty,
    /// The largest value of one order, in the currency's unit.
    pub order_value: Money,
    /// The largest position, long or short, including open orders.
    pub position: Qty,
    /// The largest volume of a day, bought and sold, including open orders.
    pub day_volume: Qty,
    /// The maximum number of open orders.
    pub open_orders: u32,
    /// Reserved; written as zero.
    pub reserved: [u8; 4],
}

#[cfg(test)]
mod tests {
    use super::*;

    fn protection(low: i64, high: i64, collar: i64, side: Side, base: i64) -> i64 {
        let bands = Bands { low: Price(low), high: Price(high), collar: Price(collar), reference: Price(7) };
        bands.protection(Price(5), side, Price(base)).0
    }

    #[test]
    fn without_bands_any_price_is_allowed() {
        assert_eq!(protection(0, 0, 0, Side::Buy, 1000), MAX_PRICE.0 - MAX_PRICE.0 % 5);
        assert_eq!(protection(0, 0, 0, Side::Sell, 1000), 5);
        assert_eq!(protection(0, 0, 40, Side::Sell, 0), 5, "a collar without a base does not count");
    }

    #[test]
    fn the_nearest_limit_applies_rounded_to_a_tick_within_it() {
        assert_eq!(protection(0, 1013, 40, Side::Buy, 1000), 1010);
        assert_eq!(protection(0, 1100, 41, Side::Buy, 1000), 1040);
        assert_eq!(protection(988, 0, 40, Side::Sell, 1000), 990);
        assert_eq!(protection(900, 0, 41, Side::Sell, 1000), 960);
        assert_eq!(protection(0, 3, 0, Side::Buy, 0), 0, "a high band below a tick allows nothing");
    }
}

/// An engine capacity limit that operators can raise. The variants match the keys in the configuration's
/// `[engine]` section.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum EngineLimit {
    /// Instruments.
    Instruments = 1,
    /// Sessions.
    Sessions = 2,
    /// Open orders.
    RestingOrders = 3,
    /// Client order ids kept in memory for duplicate detection.
    Names = 4,
    /// Trading accounts.
    Accounts = 5,
    /// Pairs of an account and an instrument.
    Holdings = 6,
    /// Participants.
    Participants = 7,
    /// Currencies.
    Currencies = 8,
    /// Trades of the day that can be busted or corrected.
    Trades = 9,
}

impl EngineLimit {
    /// Every limit.
    pub const ALL: [Self; 9] = [
        Self::Instruments,
        Self::Sessions,
        Self::RestingOrders,
        Self::Names,
        Self::Accounts,
        Self::Holdings,
        Self::Participants,
        Self::Currencies,
        Self::Trades,
    ];

    /// Its name in the configuration and in commands.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Instruments => "instruments",
            Self::Sessions => "sessions",
            Self::RestingOrders => "resting_orders",
            Self::Names => "names",
            Self::Accounts => "accounts",
            Self::Holdings => "holdings",
            Self::Participants => "participants",
            Self::Currencies => "currencies",
            Self::Trades => "trades",
        }
    }
}

/// The maximum number of legs in one transfer.
pub const MAX_LEGS: usize = 6;

/// One leg of a multi-leg transfer.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct TransferLeg {
    /// The account; empty for an unused leg.
    pub account: AccountName,
    /// The amount in the currency's smallest unit: positive for a credit, negative for a debit.
    pub amount: i64,
}
