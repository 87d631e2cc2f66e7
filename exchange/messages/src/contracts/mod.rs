//! Bounded contracts: instruments that anyone may sell first, and that end in a payment between zero and a cap. Since rules
//! version 10; see `docs/reference/matching.md`, section 17.
//!
//! A contract is announced as an instrument with [risk checks](crate::terms::Checks::Risk), a [`Contract`] and a
//! [description](Text::Description). Its orders have the usual events. Every amount that moves is in the events: a fill has a
//! [`PositionChange`], and the end of a contract has [events of its own](crate::event::PositionSettled).

mod listing;
mod questions;

pub use listing::{ListingError, MAX_DESCRIPTION_LEN, SYMBOL_RESERVED_FOR};
pub use questions::{
    Announcement, FinalPrice, NoneOfThese, QuestionTerms, ResultStopped, Text, Void, WholeEvent,
};

use crate::attachment::{AttachmentKind, attachments};
use crate::event::{EventData, RejectReason};
use crate::market::{Fees, fee};
use crate::terms::{Bands, InstrumentTerms, Side};
use crate::{CurrencyId, InstrumentId, Money, Price, Qty, Symbol};
use wire::Nanos;
use wire::attachment::{Attachment, Attachments};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The largest position, long or short, including open orders.
pub const MAX_POSITION: Qty = Qty(1 << 60);

impl InstrumentId {
    /// The id of the contract that is the `generation`th to use this slot, counted from 1.
    #[must_use]
    pub const fn of_contract(slot: u16, generation: u16) -> Self {
        Self((generation as u32) << 16 | slot as u32)
    }

    /// Whether this is the id of a contract. The ids of all other instruments fit in 16 bits.
    #[inline(always)]
    #[must_use]
    pub const fn is_contract(self) -> bool {
        self.0 > u16::MAX as u32 && self.0 != Self::ALL.0
    }

    /// The lower 16 bits, which differ among the instruments that exist at one time.
    #[must_use]
    pub const fn slot(self) -> u16 {
        self.0 as u16
    }
}

/// What a report needs to name its contract and to write its figures. Since rules version 11, every event with a
/// [`reported_contract`](EventData::reported_contract) has it, since the report may be read after the contract's removal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct ContractNotation {
    /// The contract's symbol.
    pub symbol: Symbol,
    /// The currency in which it is paid.
    pub currency: CurrencyId,
    /// The decimals of its prices.
    pub price_decimals: u8,
    /// The decimals of its quantities.
    pub quantity_decimals: u8,
}

impl Attachment for ContractNotation {
    const KIND: u8 = AttachmentKind::ContractNotation as u8;
}

impl From<&InstrumentTerms> for ContractNotation {
    fn from(terms: &InstrumentTerms) -> Self {
        let InstrumentTerms { symbol, currency, price_decimals, .. } = *terms;
        Self { symbol, currency, price_decimals, quantity_decimals: terms.quantity_decimals() }
    }
}

impl EventData<'_> {
    /// The contract whose prices and quantities this event reports to a client, if any.
    #[inline]
    #[must_use]
    pub fn reported_contract(&self) -> Option<InstrumentId> {
        let instrument = match self {
            Self::Accepted(body) => body.order.terms.instrument,
            Self::Filled(body) => body.order.terms.instrument,
            Self::Cancelled(body) => body.order.terms.instrument,
            Self::Replaced(body) => body.order.terms.instrument,
            Self::Triggered(body) => body.order.terms.instrument,
            Self::Restated(body) => body.order.terms.instrument,
            Self::StatusReported(body) => body.order.terms.instrument,
            Self::MassStatusReported(body) => body.order.terms.instrument,
            Self::DoneReported(body) => body.instrument,
            Self::PositionSettled(body) => body.instrument,
            Self::Rejected(body) if body.reason != RejectReason::UnknownInstrument => {
                body.order.terms.instrument
            }
            _ => return None,
        };
        instrument.is_contract().then_some(instrument)
    }
}

/// Where a contract is in its life. It passes through the states in this order.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    TryFromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Unaligned,
)]
#[non_exhaustive]
#[repr(u8)]
pub enum ContractState {
    /// Orders are accepted, unless the instrument is halted.
    Trading = 1,
    /// Trading has stopped for good, and the contract waits for its final price, or for the time of its [`Announcement`].
    Ended = 2,
    /// The final price is known, and positions are being paid.
    Settling = 3,
    /// All positions are paid.
    Settled = 4,
    /// The engine has evicted the contract, and may give its slot to another.
    Removed = 5,
}

impl ContractState {
    /// Its name in JSON, reports and the output of commands.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Trading => "trading",
            Self::Ended => "ended",
            Self::Settling => "settling",
            Self::Settled => "settled",
            Self::Removed => "removed",
        }
    }
}

/// A contract's terms and state. Attached to its `InstrumentDefined` event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Contract {
    /// The highest final price. Orders have prices below it.
    pub cap: Price,
    /// When trading stops, or when it stopped.
    pub expiry: Nanos,
    /// The final price; 0 before the state `Settling`.
    pub final_price: Price,
    /// The state.
    pub state: ContractState,
}

impl Attachment for Contract {
    const KIND: u8 = AttachmentKind::Contract as u8;
}

impl Contract {
    /// What one unit can lose if it is opened at `price`, and therefore pays in advance.
    #[must_use]
    pub const fn margin(&self, side: Side, price: Price) -> Price {
        match side {
            Side::Buy => price,
            Side::Sell => Price(self.cap.0 - price.0),
        }
    }

    /// Tightens the worst price of a market order to a quarter of the cap from the reference price, or before the
    /// first trade from the `best` opposite price. An operator's collar replaces this bound. Since rules version 11.
    #[must_use]
    pub fn bound_market_order(
        &self,
        side: Side,
        worst: Price,
        bands: &Bands,
        reference: Price,
        best: Option<Price>,
    ) -> Price {
        let centre = if reference == Price(0) { best } else { Some(reference) };
        let distance = self.cap.0 / 4;
        match (centre.filter(|_| { bands.collar } == Price(0)), side) {
            (None, _) => worst,
            (Some(Price(centre)), Side::Buy) => worst.min(Price(centre + distance)),
            (Some(Price(centre)), Side::Sell) => worst.max(Price(centre - distance)),
        }
    }

    /// The fee for a fill, rounded towards zero. `rate` is in millionths, and `scale` converts price × quantity into the
    /// currency's smallest unit. The fee is charged on the lesser margin, so that both outcomes cost alike.
    #[must_use]
    pub fn fee(&self, price: Price, qty: Qty, scale: u64, rate: i32) -> Money {
        Money(fee(value(price.min(self.margin(Side::Sell, price)), qty, scale), rate))
    }

    /// What an open order reserves, unless it is reduce-only: the margin and the highest fee at its limit. That also
    /// covers a fill at a better price, where the margin falls by at least as much as the fee rises.
    #[must_use]
    pub fn reservation(&self, side: Side, limit: Price, qty: Qty, scale: u64, fees: Fees) -> Money {
        Money(value(self.margin(side, limit), qty, scale) + self.fee(limit, qty, scale, fees.highest()).0)
    }
}

fn value(price: Price, qty: Qty, scale: u64) -> i128 {
    i128::from(price.0) * i128::from(qty.0) * i128::from(scale)
}

/// An account's position in a contract. `loan` and `cost` are in units of price × quantity.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct ContractPosition {
    /// The quantity, which is negative for a short position.
    pub size: i64,
    /// The position is worth size × price − loan. The loan is 0 for a long position, and size × cap for a short one.
    pub loan: i128,
    /// The sum of price × quantity at which the open quantity was entered, with the sign of `size`.
    pub cost: i128,
    /// Realized profit or loss since the position was last flat, without fees.
    pub realized: Money,
}

impl ContractPosition {
    /// The average price at which the position was entered, rounded down; 0 for an empty position.
    #[must_use]
    pub fn entry_price(&self) -> Price {
        Price(self.cost.checked_div(self.size.into()).and_then(|price| price.try_into().ok()).unwrap_or(0))
    }

    /// What closing the position at `price` would pay, without fees.
    #[must_use]
    pub fn equity(&self, price: Price, scale: u64) -> Money {
        Money((i128::from(self.size) * i128::from(price.0) - self.loan) * i128::from(scale))
    }

    /// The result of closing the position at `price`, without fees.
    #[must_use]
    pub fn unrealized(&self, price: Price, scale: u64) -> Money {
        Money((i128::from(self.size) * i128::from(price.0) - self.cost) * i128::from(scale))
    }
}

/// What a fill in a contract did. Attached to its `Filled` event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct PositionChange {
    /// What the pool paid to the account, without the fee. It is negative if the account paid.
    pub paid: Money,
    /// The result of the quantity that this fill closed, without the fee.
    pub realized: Money,
    /// The position after the fill.
    pub position: ContractPosition,
    /// The contract's pool after the fill.
    pub pool: Money,
}

impl Attachment for PositionChange {
    const KIND: u8 = AttachmentKind::PositionChange as u8;
}

/// A position in the response to a [query for holdings](crate::holdings). Its contract is also among the page's
/// [`ShareHolding`](crate::holdings::ShareHolding)s, which give the open orders.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct ContractHolding {
    /// The contract.
    pub instrument: InstrumentId,
    /// The position.
    pub position: ContractPosition,
    /// The final price if it is known, and otherwise the price of the last trade.
    pub price: Price,
    /// The position's [result](ContractPosition::unrealized) at `price`.
    pub unrealized: Money,
}

attachments! {
    /// 1 if the order may only reduce a position in a contract, and otherwise 0.
    ReduceOnly(u8);
    /// Marks the cancellation of a reduce-only order whose position has become too small for it. The value is always 1.
    PositionShrank(u8);
}

impl ReduceOnly {
    /// Whether an order with these attachments is reduce-only.
    #[must_use]
    pub fn is_in(attachments: Attachments<'_>) -> bool {
        attachments.value().is_some_and(|Self(flag)| flag != 0)
    }
}

impl PositionShrank {
    /// The reason in such a cancellation, because the released reasons cannot grow.
    pub const REASON: crate::event::CancelReason = crate::event::CancelReason::NoLiquidity;
    /// The explanation that clients get in every protocol.
    pub const TEXT: &str =
        "reduce-only: the position has become smaller than the account's reduce-only orders";
}

/// Explains the rejection of an order or replace, if `reason` has a narrower meaning in this instrument. `attachments` are
/// those of the rejection.
#[must_use]
pub fn rejection_text(
    instrument: InstrumentId,
    reason: RejectReason,
    attachments: Attachments<'_>,
) -> Option<&'static str> {
    Some(match reason {
        RejectReason::UnsupportedOrder if !instrument.is_contract() && ReduceOnly::is_in(attachments) => {
            "only an order in a contract can be reduce-only"
        }
        _ if !instrument.is_contract() => return None,
        RejectReason::UnsupportedOrder => {
            "a contract supports limit and market orders, but no stops, auctions, fill-or-kill, displayed or minimum \
             quantities, and no reduce-only order by amount"
        }
        RejectReason::PriceTooLarge => "the price must be below the contract's cap",
        RejectReason::InsufficientShares => {
            "reduce-only: with the account's other reduce-only orders, the quantity exceeds the position"
        }
        RejectReason::InsufficientFunds => {
            "not enough money: an order reserves its whole cost. To close a position without money, set reduceOnly"
        }
        RejectReason::NotInThisPhase => "the contract is halted, has not started or has ended",
        _ => return None,
    })
}
