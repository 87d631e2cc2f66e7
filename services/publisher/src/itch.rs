//! The messages of NASDAQ TotalView-ITCH 5.0 that the feed uses, and their wire format: big endian, texts
//! padded with blanks. The wide format has the same messages with longer [`Number`] and [`Stock`] fields.
//! docs/reference/market-data.md explains their use.

use node::configuration::FeedFormat;
use wire::Nanos;

/// An instrument's symbol, padded with blanks. ITCH has the first [`ITCH_STOCK_LEN`] characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stock(pub [u8; exchange_messages::Symbol::MAX]);

/// The length of a symbol in ITCH.
pub const ITCH_STOCK_LEN: usize = 8;

/// A price or a quantity: 32 bits in ITCH, 64 in the wide format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Number(pub u64);

/// The number of nanoseconds in a day.
const DAY: u64 = 86_400 * Nanos::SECOND.0;

/// The header fields that follow the type byte in every message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Head {
    /// The instrument's locate code; 0 for none.
    pub locate: u16,
    /// Nanoseconds since midnight, UTC.
    pub at: [u8; 6],
}

/// A message, or a field of one.
pub trait Encode {
    /// Appends the wire encoding of `self` to `to`.
    fn encode(&self, format: FeedFormat, to: &mut Vec<u8>);
}

macro_rules! integers {
    ($($type:ty),*) => {$(
        impl Encode for $type {
            fn encode(&self, _: FeedFormat, to: &mut Vec<u8>) {
                to.extend_from_slice(&self.to_be_bytes());
            }
        }
    )*};
}

integers!(u8, u32, u64);

impl<const LEN: usize> Encode for [u8; LEN] {
    fn encode(&self, _: FeedFormat, to: &mut Vec<u8>) {
        to.extend_from_slice(self);
    }
}

impl Encode for Head {
    fn encode(&self, _: FeedFormat, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.locate.to_be_bytes());
        // ITCH's tracking number, which is always zero in this feed.
        to.extend_from_slice(&[0; 2]);
        to.extend_from_slice(&self.at);
    }
}

impl Encode for Stock {
    fn encode(&self, format: FeedFormat, to: &mut Vec<u8>) {
        to.extend_from_slice(match format {
            FeedFormat::Itch => &self.0[..ITCH_STOCK_LEN],
            FeedFormat::Wide => &self.0,
        });
    }
}

impl Encode for Number {
    fn encode(&self, format: FeedFormat, to: &mut Vec<u8>) {
        match format {
            FeedFormat::Itch => {
                u32::try_from(self.0).expect("the listing has fitted it to the field").encode(format, to);
            }
            FeedFormat::Wide => self.0.encode(format, to),
        }
    }
}

macro_rules! messages {
    ($($(#[$doc:meta])* $letter:literal $name:ident { $($(#[$fdoc:meta])* $field:ident: $type:ty,)* })*) => {
        $(
            $(#[$doc])*
            #[derive(Clone, Copy, Debug, PartialEq, Eq)]
            pub struct $name {
                /// Instrument and time.
                pub head: Head,
                $($(#[$fdoc])* pub $field: $type,)*
            }

            impl Encode for $name {
                fn encode(&self, format: FeedFormat, to: &mut Vec<u8>) {
                    to.push($letter);
                    self.head.encode(format, to);
                    $(self.$field.encode(format, to);)*
                }
            }
        )*
    };
}

messages! {
    /// An event of the whole feed.
    b'S' SystemEvent {
        /// `O`: the first message of a trading day follows. `C`: the trading day has ended.
        event: u8,
    }
    /// The definition of an instrument.
    b'R' StockDirectory {
        /// The symbol.
        stock: Stock,
        /// Blank: not a Nasdaq market.
        market_category: u8,
        /// Blank.
        financial_status: u8,
        /// Quantities are multiples of this.
        round_lot: Number,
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
        /// ITCH's ETP leverage factor, reused for precision: the number of price decimals plus 100 times the
        /// number of quantity decimals. In the ITCH format, 0 price decimals stands for the standard four.
        decimals: u32,
        /// `N`.
        inverse: u8,
    }
    /// The trading state of an instrument.
    b'H' TradingAction {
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
    b'A' AddOrder {
        /// The order reference number.
        reference: u64,
        /// `B` or `S`.
        side: u8,
        /// The displayed quantity.
        shares: Number,
        /// The symbol.
        stock: Stock,
        /// The price.
        price: Number,
    }
    /// An order was executed at its price.
    b'E' OrderExecuted {
        /// The order reference number.
        reference: u64,
        /// The executed quantity.
        shares: Number,
        /// The match number.
        trade: u64,
    }
    /// An order was executed at another price than its own, in an auction.
    b'C' OrderExecutedWithPrice {
        /// The order reference number.
        reference: u64,
        /// The executed quantity.
        shares: Number,
        /// The match number.
        trade: u64,
        /// `N`: the volume is reported by [`CrossTrade`].
        printable: u8,
        /// The auction price.
        price: Number,
    }
    /// An order's displayed quantity was reduced. The order keeps its priority.
    b'X' OrderCancel {
        /// The order reference number.
        reference: u64,
        /// The removed quantity.
        shares: Number,
    }
    /// An order was removed.
    b'D' OrderDelete {
        /// The order reference number.
        reference: u64,
    }
    /// An order was replaced by a new one on the same side, which joins the back of its price level.
    b'U' OrderReplace {
        /// The old reference.
        original: u64,
        /// The new reference.
        reference: u64,
        /// The displayed quantity.
        shares: Number,
        /// The price.
        price: Number,
    }
    /// A trade against quantity that was not displayed.
    b'P' Trade {
        /// Zero.
        reference: u64,
        /// The side of the non-displayed order.
        side: u8,
        /// The quantity.
        shares: Number,
        /// The symbol.
        stock: Stock,
        /// The price.
        price: Number,
        /// The match number.
        trade: u64,
    }
    /// An auction with its price and volume. Messages for the affected orders follow.
    b'Q' CrossTrade {
        /// The total quantity.
        shares: u64,
        /// The symbol.
        stock: Stock,
        /// The auction price.
        price: Number,
        /// The match number of the auction. Its trades have their own.
        trade: u64,
        /// `O`: opening auction; `C`: closing auction; `H`: auction after a halt or a volatility
        /// interruption.
        cross: u8,
    }
    /// Net Order Imbalance Indicator: what would trade if the auction uncrossed now.
    b'I' Imbalance {
        /// The quantity that would trade.
        paired: u64,
        /// The quantity that would stay unfilled at the price.
        imbalance: u64,
        /// The side of the imbalance: `B` or `S`; `N` if there is none; `O` if nothing can be executed.
        direction: u8,
        /// The symbol.
        stock: Stock,
        /// The indicative price, or 0. All orders are in one book, so the three prices are the same.
        far_price: Number,
        /// Always equal to `far_price`.
        near_price: Number,
        /// Always equal to `far_price`.
        reference_price: Number,
        /// The cross type, with the same values as in [`CrossTrade`].
        cross: u8,
        /// `L`: the prices differ by less than 1 %; blank without a price.
        variation: u8,
    }
    /// A busted trade.
    b'B' BrokenTrade {
        /// The match number.
        trade: u64,
    }
}

impl Stock {
    /// Pads `text` with blanks. It must not be longer than a symbol.
    pub(crate) fn of(text: &[u8]) -> Self {
        Self(std::array::from_fn(|at| text.get(at).copied().unwrap_or(b' ')))
    }
}

impl Head {
    /// Builds a message header from an instrument's locate code and an event's timestamp.
    #[must_use]
    pub fn new(locate: u16, at: Nanos) -> Self {
        let [_, _, since_midnight @ ..] = (at.0 % DAY).to_be_bytes();
        Self { locate, at: since_midnight }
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
