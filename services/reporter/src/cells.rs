//! The exchange's types as cells of a table.

use crate::table::{Cell, Column, ColumnType};
use std::fmt::Debug;
use wire::event::{CancelReason, Liquidity, OrderStatus, RejectReason};
use wire::terms::{Checks, OrderType, SelfTrade, Side, TimeInForce};
use wire::{
    AccountId, AccountName, ClOrdId, CurrencyCode, Epoch, InstrumentId, Money, Nanos, Notional, OperatorName,
    OrderId, Outbound, ParticipantId, ParticipantName, Price, Qty, ReasonText, Seq, SessionId, Symbol,
    TradeId,
};

/// The decimals of every [`Amount`]: the most that any price or currency can have.
const DIGITS: u8 = 12;
/// The largest value of a column with 38 digits.
const MAX_UNITS: i128 = 10_i128.pow(38) - 1;

/// A price, value or sum of money in units of 10⁻¹². Amounts beyond 26 digits before the point are limited to
/// the largest one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Amount(pub i128);

impl Amount {
    fn scaled(units: i128, decimals: u8) -> Self {
        let scale = 10_i128.pow(u32::from(DIGITS.saturating_sub(decimals)));
        Self(units.saturating_mul(scale).clamp(-MAX_UNITS, MAX_UNITS))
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

    /// A sum of price times quantity.
    #[must_use]
    pub fn value(notional: Notional, decimals: u8) -> Self {
        Self::scaled(i128::try_from(notional.0).unwrap_or(i128::MAX), decimals)
    }

    /// This value divided by a quantity, truncated; `None` if the quantity is 0.
    #[must_use]
    pub fn by(self, qty: Qty) -> Option<Self> {
        self.0.checked_div(qty.0.into()).map(Self)
    }
}

impl Cell for Amount {
    const KIND: ColumnType = ColumnType::Amount;

    fn append_to(&self, column: &mut Column) {
        column.amount(self.0);
    }
}

impl Cell for Nanos {
    const KIND: ColumnType = ColumnType::Time;

    fn append_to(&self, column: &mut Column) {
        column.number(fit(self.0));
    }
}

impl Cell for bool {
    const KIND: ColumnType = ColumnType::Flag;

    fn append_to(&self, column: &mut Column) {
        column.flag(*self);
    }
}

/// A rejected order may contain any number.
fn fit(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

macro_rules! numbers {
    ($($name:ty: $number:expr),* $(,)?) => {$(
        impl Cell for $name {
            const KIND: ColumnType = ColumnType::Number;

            fn append_to(&self, column: &mut Column) {
                let number: fn(&$name) -> i64 = $number;
                column.number(number(self));
            }
        }
    )*};
}

numbers! {
    i64: |it| *it,
    u32: |it| (*it).into(),
    Qty: |it| fit(it.0),
    Seq: |it| fit(it.0),
    Outbound: |it| fit(it.0),
    OrderId: |it| fit(it.0),
    TradeId: |it| fit(it.0),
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

texts!(Symbol, CurrencyCode, ParticipantName, OperatorName, ReasonText, &'static str);

macro_rules! long_texts {
    ($($name:ty),*) => {$(
        impl Cell for $name {
            const KIND: ColumnType = ColumnType::Text;

            fn append_to(&self, column: &mut Column) {
                column.text(self.text().as_bytes());
            }
        }
    )*};
}

long_texts!(ClOrdId, AccountName);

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
    crate::records::Queue
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_amount_has_twelve_decimals() {
        assert_eq!(Amount::price(Price(2_239_500), 4), Amount(223_950_000_000_000));
        assert_eq!(Amount::money(Money(-5), 12), Amount(-5));
        assert_eq!(Amount::money(Money(1 << 100), 0), Amount(MAX_UNITS));
        assert_eq!(Amount::value(Notional(10), 0).by(Qty(3)), Some(Amount(3_333_333_333_333)));
        assert_eq!(Amount(1).by(Qty(0)), None);
    }

    #[test]
    fn variant_names_are_written_as_words() {
        assert_eq!(words(&TimeInForce::ImmediateOrCancel), "immediate or cancel");
        assert_eq!(words(&Side::Buy), "buy");
    }
}
