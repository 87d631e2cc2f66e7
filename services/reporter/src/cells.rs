//! Converts the exchange's types into table cells.

use crate::table::{Cell, Column, ColumnType};
use exchange_messages::event::{CancelReason, Liquidity, OrderStatus, RejectReason};
use exchange_messages::terms::{Checks, OrderType, SelfTrade, Side, TimeInForce};
use exchange_messages::{
    AccountId, AccountName, ClOrdId, CurrencyCode, InstrumentId, Money, Notional, OrderId, ParticipantId,
    ParticipantName, Price, Qty, Symbol, TradeId,
};
use std::fmt::{self, Debug};
use std::ops::Neg;
use wire::{Epoch, Nanos, OperatorName, Outbound, ReasonText, Seq, SessionId};

/// The number of decimal places in an amount column. It covers every price, but a currency can have more.
const DIGITS: u8 = 12;
/// The largest unscaled value that fits an amount column, which is a 38-digit decimal.
const MAX_UNITS: i128 = 10_i128.pow(38) - 1;

/// A price, notional value or sum of money at full precision. Values that fit a column are normalised to the
/// column's scale, so that equal values compare equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Amount {
    pub(crate) units: i128,
    pub(crate) decimals: u8,
}

impl Amount {
    /// The amount zero.
    pub const ZERO: Self = Self::of_column(0);

    /// Creates an amount from a count of 10⁻¹² units, the scale of an amount column.
    pub(crate) const fn of_column(units: i128) -> Self {
        Self { units, decimals: DIGITS }
    }

    fn scaled(units: i128, decimals: u8) -> Self {
        let amount = Self { units, decimals };
        match amount.in_column() {
            (units, true) => Self::of_column(units),
            (_, false) => amount,
        }
    }

    /// Converts to a column's units, truncating and saturating as needed. The flag is true if the conversion
    /// is exact.
    pub(crate) fn in_column(self) -> (i128, bool) {
        let scale = 10_i128.pow(self.decimals.abs_diff(DIGITS).into());
        if self.decimals > DIGITS {
            (self.units / scale, self.units % scale == 0)
        } else {
            let units = self.units.saturating_mul(scale);
            (units.clamp(-MAX_UNITS, MAX_UNITS), (-MAX_UNITS..=MAX_UNITS).contains(&units))
        }
    }

    /// A price of an instrument with `decimals`.
    #[must_use]
    pub fn price(price: Price, decimals: u8) -> Self {
        Self::scaled(price.0.into(), decimals)
    }

    /// Money of a currency with `decimals`.
    #[must_use]
    pub fn money(money: Money, decimals: u8) -> Self {
        Self::scaled(money.0, decimals)
    }

    /// A notional value (price times quantity). `decimals` is the sum of the price and quantity decimals.
    #[must_use]
    pub fn value(notional: Notional, decimals: u8) -> Self {
        let units = i128::try_from(notional.0).expect("prices and filled quantities have 40 bits each");
        Self::scaled(units, decimals)
    }

    /// This value divided by a quantity, truncated to the decimals of a column; `None` if the quantity is 0.
    #[must_use]
    pub fn by(self, qty: Qty) -> Option<Self> {
        self.in_column().0.checked_div(qty.0.into()).map(Self::of_column)
    }

    /// Adds `fee` to this total without rounding.
    pub(crate) fn add_fee(&mut self, fee: Self) {
        let decimals = self.decimals.max(fee.decimals);
        let units =
            |amount: Self| amount.units.saturating_mul(10_i128.pow((decimals - amount.decimals).into()));
        *self = Self::scaled(units(*self).saturating_add(units(fee)), decimals);
    }
}

impl Neg for Amount {
    type Output = Self;

    fn neg(self) -> Self {
        Self { units: -self.units, ..self }
    }
}

impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sign, decimals) = (if self.units < 0 { "-" } else { "" }, usize::from(self.decimals));
        let digits = format!("{:0width$}", self.units.unsigned_abs(), width = decimals + 1);
        let (whole, fraction) = digits.split_at(digits.len() - decimals);
        write!(f, "{sign}{whole}{}{fraction}", if fraction.is_empty() { "" } else { "." })
    }
}

impl Cell for Amount {
    const KIND: ColumnType = ColumnType::Amount;

    fn append_to(&self, column: &mut Column) {
        let (units, is_exact) = self.in_column();
        column.amount(units);
        if !is_exact {
            column.note_exact(self);
        }
    }
}

/// Free text, such as a client's metadata, converted lossily to UTF-8. FIX clients can send arbitrary bytes, but Parquet readers
/// reject a file with invalid UTF-8.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Metadata<'a>(pub(crate) &'a [u8]);

impl Cell for Metadata<'_> {
    const KIND: ColumnType = ColumnType::Text;

    fn append_to(&self, column: &mut Column) {
        let text = String::from_utf8_lossy(self.0);
        column.unicode(&text);
        if text.as_bytes() != self.0 {
            column.note_exact(&hex::encode(self.0));
        }
    }
}

impl Cell for Nanos {
    const KIND: ColumnType = ColumnType::Time;

    fn append_to(&self, column: &mut Column) {
        column.number(self.0.into());
    }
}

impl Cell for bool {
    const KIND: ColumnType = ColumnType::Flag;

    fn append_to(&self, column: &mut Column) {
        column.flag(*self);
    }
}

macro_rules! numbers {
    ($($name:ty: $number:expr),* $(,)?) => {$(
        impl Cell for $name {
            const KIND: ColumnType = ColumnType::Number;

            fn append_to(&self, column: &mut Column) {
                let number: fn(&$name) -> i128 = $number;
                column.number(number(self));
            }
        }
    )*};
}

numbers! {
    i128: |it| *it,
    u32: |it| (*it).into(),
    Qty: |it| it.0.into(),
    Seq: |it| it.0.into(),
    Outbound: |it| it.0.into(),
    OrderId: |it| it.0.into(),
    TradeId: |it| it.0.into(),
    Epoch: |it| it.0.into(),
    SessionId: |it| it.0.into(),
    AccountId: |it| it.0.into(),
    ParticipantId: |it| it.0.into(),
    InstrumentId: |it| it.0.into(),
}

macro_rules! texts {
    ($($name:ty),*) => {$(
        impl Cell for $name {
            const KIND: ColumnType = ColumnType::Text;

            fn append_to(&self, column: &mut Column) {
                column.text(self.as_bytes());
            }
        }
    )*};
}

texts!(Symbol, CurrencyCode, ParticipantName, OperatorName, ReasonText, &str);

impl Cell for ClOrdId {
    const KIND: ColumnType = ColumnType::Text;

    fn append_to(&self, column: &mut Column) {
        column.id(*self);
    }
}

impl Cell for AccountName {
    const KIND: ColumnType = ColumnType::Text;

    fn append_to(&self, column: &mut Column) {
        column.id(self.to_id());
    }
}

/// The name of an enum variant in words, for example "immediate or cancel".
#[must_use]
pub fn words(name: &impl Debug) -> String {
    let mut words = String::new();
    for letter in format!("{name:?}").chars() {
        if letter.is_ascii_uppercase() && !words.is_empty() {
            words.push(' ');
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}

macro_rules! names {
    ($($name:ty),*) => {$(
        impl Cell for $name {
            const KIND: ColumnType = ColumnType::Text;

            fn append_to(&self, column: &mut Column) {
                column.text(words(self).as_bytes());
            }
        }
    )*};
}

names!(
    Side,
    OrderType,
    TimeInForce,
    SelfTrade,
    Checks,
    Liquidity,
    OrderStatus,
    CancelReason,
    RejectReason,
    crate::records::TradeAction,
    crate::records::OrderOutcome,
    crate::records::Queue,
    crate::records::HouseAccount
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_amount_keeps_the_digits_that_its_column_cannot_hold() {
        assert_eq!(Amount::price(Price(2_239_500), 4).in_column(), (223_950_000_000_000, true));
        assert_eq!(Amount::money(Money(-5), 12).in_column(), (-5, true));
        assert_eq!(Amount::value(Notional(3_000), 15), Amount::of_column(3));
        for (amount, units, text) in [
            (Amount::money(Money(-1 << 100), 0), -MAX_UNITS, "-1267650600228229401496703205376"),
            (Amount::value(Notional(3_001), 15), 3, "0.000000000003001"),
            (Amount::value(Notional(1), 24), 0, "0.000000000000000000000001"),
        ] {
            assert_eq!((amount.in_column(), amount.to_string()), ((units, false), text.to_owned()));
        }
        assert_eq!(Amount::value(Notional(10), 0).by(Qty(3)), Some(Amount::of_column(3_333_333_333_333)));
        assert_eq!(Amount::of_column(1).by(Qty(0)), None);
    }

    #[test]
    fn fees_with_18_decimals_are_added_with_every_digit() {
        let mut fees = Amount::ZERO;
        fees.add_fee(Amount::money(Money(1_000_001), 18));
        fees.add_fee(Amount::money(Money(999_998), 18));
        assert_eq!(fees.to_string(), "0.000000000001999999");
        fees.add_fee(Amount::money(Money(1), 18));
        assert_eq!(fees, Amount::of_column(2));
    }

    #[test]
    fn variant_names_are_written_as_words() {
        assert_eq!(words(&TimeInForce::ImmediateOrCancel), "immediate or cancel");
        assert_eq!(words(&Side::Buy), "buy");
    }
}
