//! Newtypes for the exchange's ids, prices, quantities and amounts.

use serde::{Deserialize, Serialize};
use std::fmt;
use wire::number_type;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

number_type!(
    /// An instrument's numeric id.
    InstrumentId(u32)
);
number_type!(
    /// An account's numeric id; 0 means none.
    AccountId(u32)
);
number_type!(
    /// An order's id: the sequence number of the command that created it. Quotes use [`OrderId::of_quote`]
    /// instead.
    OrderId(u64)
);
number_type!(
    /// A trade's id, shared by both fills. Ids count from 1 across the whole exchange.
    TradeId(u64)
);
number_type!(
    /// A fixed-point price with the instrument's `price_decimals` decimal places.
    Price(i64)
);
number_type!(
    /// A fixed-point quantity with the instrument's `quantity_decimals` decimal places.
    Qty(u64)
);
number_type!(
    /// A fixed-point sum of price times quantity, with the instrument's `value_decimals` decimal places.
    Notional(u128)
);
number_type!(
    /// A currency's numeric id.
    CurrencyId(u16)
);
number_type!(
    /// The numeric id of a participant, which owns accounts and sessions; 0 means none.
    ParticipantId(u32)
);
number_type!(
    /// A fixed-point amount of money with the currency's `decimals` decimal places.
    Money(i128)
);

impl InstrumentId {
    /// All instruments, in commands that allow it.
    pub const ALL: Self = Self(u32::MAX);
}
