//! The numbers of the exchange, each with a type of its own.

use crate::units::number_type;
use serde::{Deserialize, Serialize};
use std::fmt;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

number_type!(
    /// An instrument, by the number in its definition.
    InstrumentId(u32)
);
number_type!(
    /// An account of a participant, by the number in its definition; 0 is none.
    AccountId(u32)
);
number_type!(
    /// An order, by the sequence number of the command that created it.
    OrderId(u64)
);
number_type!(
    /// A match between two orders, with the same number in both fills. Counted from 1 over the whole
    /// exchange.
    TradeId(u64)
);
number_type!(
    /// A price in units of ten to the minus `price_decimals` of its instrument.
    Price(i64)
);
number_type!(
    /// A quantity in units of ten to the minus `quantity_decimals` of its instrument.
    Qty(u64)
);
number_type!(
    /// A sum of price times quantity, in units of ten to the minus `value_decimals` of the instrument.
    Notional(u128)
);
number_type!(
    /// A currency, by the number in its definition.
    CurrencyId(u16)
);
number_type!(
    /// A participant, which owns accounts and sessions, by the number in its definition; 0 is none.
    ParticipantId(u32)
);
number_type!(
    /// An amount of money in units of ten to the minus `decimals` of its currency.
    Money(i128)
);

impl InstrumentId {
    /// All instruments, in commands that allow it.
    pub const ALL: Self = Self(u32::MAX);
}
