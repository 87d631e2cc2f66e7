//! The messages of NASDAQ TotalView-ITCH 5.0 that the feed uses, in their wire format: big endian, texts
//! padded with blanks. docs/MARKETDATA.md explains their use.

use wire::Nanos;
use zerocopy::big_endian::{U16, U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// An instrument's symbol of eight characters.
pub type Stock = [u8; 8];

/// Nanoseconds of a day.
const DAY: u64 = 86_400 * Nanos::SECOND.0;

/// The common head of all messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub struct Head {
    /// The message type.
    pub kind: u8,
    /// The instrument's locate code; 0 for none.
    pub locate: U16,
    /// Zero.
    pub tracking: U16,
    /// Nanoseconds since midnight, UTC.
    pub at: [u8; 6],
}

/// A message type.
pub trait Message: IntoBytes + Immutable {
    /// Its type letter.
    const KIND: u8;

    /// Its head, into which [`Message::KIND`] is written.
    fn head_mut(&mut self) -> &mut Head;
}

macro_rules! messages {
    ($($(#[$doc:meta])* $letter:literal $name:ident $length:literal { $($(#[$fdoc:meta])* $field:ident: $type:ty,)* })*) => {
        $(
            $(#[$doc])*
            #[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
            #[repr(C)]
            pub struct $name {
                /// Instrument and time.
                pub head: Head,
                $($(#[$fdoc])* pub $field: $type,)*
            }

            const _: () = assert!(size_of::<$name>() == $length);

            impl Message for $name {
                const KIND: u8 = $letter;

                fn head_mut(&mut self) -> &mut Head {
                    &mut self.head
                }
            }
        )*
    };
}

messages! {
    /// An event of the whole feed.
    b'S' SystemEvent 12 {
        /// `O`: the first message of a trading day follows. `C`: the trading day has ended.
        event: u8,
    }
    /// The definition of an instrument.
    b'R' StockDirectory 39 {
        /// The symbol.
        stock: Stock,
        /// Blank: not a Nasdaq market.
        market_category: u8,
        /// Blank.
        financial_status: u8,
        /// Quantities are multiples of this.
        round_lot: U32,
        /// `Y`: only whole lots.
        round_lots_only: u8,
        /// `Q`: other securities.
        classification: u8,
        /// `Z`: not applicable.
        sub_type: [u8; 2],
        /// `P`: production; `T`: test symbol.
        authenticity: u8,
        /// Blank.
        short_sale_threshold: u8,
        /// Blank.
        ipo: u8,
        /// Blank.
        price_tier: u8,
        /// `N`.
        etp: u8,
        /// 0, or the number of price decimals if that is not four; and 100 for each quantity decimal.
        decimals: U32,
        /// `N`.
        inverse: u8,
    }
    /// The trading state of an instrument.
    b'H' TradingAction 25 {
        /// The symbol.
        stock: Stock,
        /// `T`: continuous trading; `Q`: orders are collected for an auction; `H`: no orders are accepted.
        state: u8,
        /// Blank.
        reserved: u8,
        /// The trading phase in four letters.
        reason: [u8; 4],
    }
    /// A new displayed order.
    b'A' AddOrder 36 {
        /// Its reference.
        reference: U64,
        /// `B` or `S`.
        side: u8,
        /// The displayed quantity.
        shares: U32,
        /// The symbol.
        stock: Stock,
        /// The price.
        price: U32,
    }
    /// An order was executed at its price.
    b'E' OrderExecuted 31 {
        /// Its reference.
        reference: U64,
        /// The executed quantity.
        shares: U32,
        /// The match number.
        trade: U64,
    }
    /// An order was executed at another price than its own, in an auction.
    b'C' OrderExecutedWithPrice 36 {
        /// Its reference.
        reference: U64,
        /// The executed quantity.
        shares: U32,
        /// The match number.
        trade: U64,
        /// `N`: the volume is reported by [`CrossTrade`].
        printable: u8,
        /// The auction price.
        price: U32,
    }
    /// An order displays less and keeps its priority.
    b'X' OrderCancel 23 {
        /// Its reference.
        reference: U64,
        /// The removed quantity.
        shares: U32,
    }
    /// An order was removed.
    b'D' OrderDelete 19 {
        /// Its reference.
        reference: U64,
    }
    /// An order was replaced by another one of the same side, which is last on its level.
    b'U' OrderReplace 35 {
        /// The old reference.
        original: U64,
        /// The new reference.
        reference: U64,
        /// The displayed quantity.
        shares: U32,
        /// The price.
        price: U32,
    }
    /// A trade with an order that was not displayed, at least in part.
    b'P' Trade 44 {
        /// Zero.
        reference: U64,
        /// The side of that order.
        side: u8,
        /// The quantity.
        shares: U32,
        /// The symbol.
        stock: Stock,
        /// The price.
        price: U32,
        /// The match number.
        trade: U64,
    }
    /// An auction with its price and volume. Messages for the affected orders follow.
    b'Q' CrossTrade 40 {
        /// The total quantity.
        shares: U64,
        /// The symbol.
        stock: Stock,
        /// The auction price.
        price: U32,
        /// The match number of the auction. Its trades have their own.
        trade: U64,
        /// `O`: opening auction; `C`: closing auction; `H`: auction after a halt.
        cross: u8,
    }
    /// A busted trade.
    b'B' BrokenTrade 19 {
        /// The match number.
        trade: U64,
    }
}

impl Head {
    /// The head of a message about this instrument, for an event of this time.
    #[must_use]
    pub fn new(locate: u16, at: Nanos) -> Self {
        let [_, _, since_midnight @ ..] = (at.0 % DAY).to_be_bytes();
        Self { kind: 0, locate: locate.into(), tracking: U16::new(0), at: since_midnight }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_counts_from_midnight_in_six_bytes() {
        let last = Nanos(20_000 * DAY - 1);
        assert_eq!(Head::new(7, last).at, [0x4e, 0x94, 0x91, 0x4e, 0xff, 0xff]);
        assert_eq!(Head::new(7, Nanos(20_000 * DAY + 258)).at, [0, 0, 0, 0, 1, 2]);
    }
}
