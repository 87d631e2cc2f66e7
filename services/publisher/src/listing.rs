//! Maps an instrument to the fields of ITCH, which are narrower than those of the exchange. Nothing is
//! truncated silently, and in the wide format everything fits.

use crate::calls::{CallCause, PublicCall};
use crate::itch::{Head, ITCH_STOCK_LEN, Imbalance, Number, Stock, StockDirectory, TradingAction};
use exchange_messages::terms::{InstrumentTerms, Phase, Purpose};
use exchange_messages::{Price, Qty};
use node::configuration::FeedFormat;
use std::cmp::Ordering;
use std::fmt;

/// The decimals of a price in ITCH.
const DECIMALS: u8 = 4;
/// The advice appended to warnings about values that do not fit ITCH's fields.
const REMEDY: &str = "a publisher with feed_format = \"wide\" sends all of it";

/// An instrument in the feed.
#[derive(Clone, Debug)]
pub struct Listing {
    pub(crate) format: FeedFormat,
    /// The locate code. Instruments are numbered in the order of their definition, and contracts by their slots.
    pub locate: u16,
    /// The symbol, or `#` and the locate code if the symbol is too long.
    pub stock: Stock,
    /// The number of price decimals. In ITCH, 0 stands for four.
    pub decimals: u8,
    /// Factor and divisor that turn a price of the exchange into one of the feed.
    pub(crate) scale: (i64, i64),
    pub(crate) symbol: exchange_messages::Symbol,
    /// The limitations that were already reported.
    pub(crate) reported: ReportedLimitations,
}

/// Which warnings have already been issued for an instrument, so that each is logged only once.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReportedLimitations {
    pub(crate) price: bool,
    pub(crate) quantity: bool,
}

/// A value that does not fit the fields of ITCH, and how the feed handles it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ItchLimitation {
    /// The instrument is omitted from the feed because all locate codes are in use.
    Unlisted(exchange_messages::Symbol),
    /// The symbol is longer than eight characters.
    Symbol(exchange_messages::Symbol, Stock),
    /// The prices have more than four decimals.
    Decimals(exchange_messages::Symbol, u8),
    /// A price exceeds the field.
    Price(exchange_messages::Symbol, Price),
    /// The displayed quantity of an order exceeds the field.
    Quantity(exchange_messages::Symbol, Qty),
    /// The lot exceeds the field.
    Lot(exchange_messages::Symbol, Qty),
}

impl fmt::Display for ItchLimitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unlisted(symbol) => {
                write!(
                    f,
                    "{symbol} is not in the feed: ITCH has numbers for {} instruments, and all are given",
                    u16::MAX
                )
            }
            Self::Symbol(symbol, stock) => {
                let stock = stock.0.trim_ascii_end().escape_ascii();
                write!(
                    f,
                    "{symbol} is called \"{stock}\" in the feed: ITCH allows eight characters; {REMEDY}"
                )
            }
            Self::Decimals(symbol, decimals) => write!(
                f,
                "prices of {symbol} have {decimals} decimals in the feed and not {DECIMALS}, as its Stock Directory message says: consumers \
                 must look there"
            ),
            Self::Price(symbol, price) => write!(
                f,
                "orders and trades of {symbol} at prices from {price} (in its price units) or a little below on are not in the feed: the \
                 field of ITCH ends there; {REMEDY}"
            ),
            Self::Quantity(symbol, qty) => write!(
                f,
                "an order for {symbol} shows {qty}: the feed shows {} of it at a time, as if the rest were hidden; {REMEDY}",
                u32::MAX
            ),
            Self::Lot(symbol, lot) => {
                write!(
                    f,
                    "the lot of {symbol} is 0 in the feed: {lot} does not fit the field of ITCH; {REMEDY}"
                )
            }
        }
    }
}

impl Listing {
    /// The listing with the locate code `number`; `None` if that is too high for ITCH.
    /// Limitations are appended to `limitations`.
    pub(crate) fn new(
        terms: &InstrumentTerms,
        number: usize,
        format: FeedFormat,
        limitations: &mut Vec<ItchLimitation>,
    ) -> Option<Self> {
        let (symbol, tick, decimals) = (terms.symbol, terms.tick, terms.price_decimals);
        let Ok(locate) = u16::try_from(number) else {
            limitations.push(ItchLimitation::Unlisted(symbol));
            return None;
        };
        let (mut stock, reported) = (Stock::of(symbol.as_bytes()), ReportedLimitations::default());
        if format == FeedFormat::Wide {
            return Some(Self { format, locate, stock, decimals, scale: (1, 1), symbol, reported });
        }
        if symbol.as_bytes().len() > ITCH_STOCK_LEN {
            // A locate code has at most five digits, so this name always fits.
            stock = Stock::of(format!("#{locate}").as_bytes());
            limitations.push(ItchLimitation::Symbol(symbol, stock));
        }
        if u32::try_from({ terms.lot }.0).is_err() {
            limitations.push(ItchLimitation::Lot(symbol, terms.lot));
        }
        let power = |digits: u8| 10_i64.pow(digits.into());
        let (scale, other) = match decimals.checked_sub(DECIMALS) {
            None | Some(0) => ((power(DECIMALS - decimals), 1), 0),
            // The tick size makes the extra decimals always zero, so they can be dropped.
            Some(more) if tick.0 % power(more) == 0 => ((1, power(more)), 0),
            Some(_) => {
                limitations.push(ItchLimitation::Decimals(symbol, decimals));
                ((1, 1), decimals)
            }
        };
        Some(Self { format, locate, stock, decimals: other, scale, symbol, reported })
    }

    /// The largest price or quantity that the fields hold.
    pub(crate) fn max_number(&self) -> u64 {
        match self.format {
            FeedFormat::Itch => u32::MAX.into(),
            FeedFormat::Wide => u64::MAX,
        }
    }

    /// The message that defines the instrument.
    pub(crate) fn directory(&self, head: Head, terms: &InstrumentTerms) -> StockDirectory {
        StockDirectory {
            head,
            stock: self.stock,
            market_category: b' ',
            financial_status: b' ',
            // 0 if the lot size does not fit.
            round_lot: Number(Some({ terms.lot }.0).filter(|lot| *lot <= self.max_number()).unwrap_or(0)),
            round_lots_only: b'Y',
            classification: b'Q',
            sub_type: *b"Z ",
            authenticity: if terms.purpose == Purpose::Testing { b'T' } else { b'P' },
            short_sale_threshold: b' ',
            ipo: b' ',
            price_tier: b' ',
            etp: b'N',
            decimals: u32::from(self.decimals) + 100 * u32::from(terms.quantity_decimals()),
            inverse: b'N',
        }
    }

    /// Builds the Trading Action message that announces the instrument's phase.
    pub(crate) fn action(&self, head: Head, phase: Phase, call: Option<PublicCall>) -> TradingAction {
        let (state, reason) = match phase {
            Phase::Closed => (b'H', *b"CLSD"),
            Phase::PreOpen => (b'Q', *b"PREO"),
            Phase::OpeningAuction => (b'Q', *b"OPEN"),
            Phase::Continuous => (b'T', *b"CONT"),
            Phase::ClosingAuction => (b'Q', *b"CLOS"),
            Phase::Halted => (b'H', *b"HALT"),
        };
        let reason = match call.map_or(CallCause::Phase, |call| call.cause) {
            CallCause::Phase => reason,
            // Nasdaq's code for a volatility trading pause.
            CallCause::VolatilityInterruption => *b"LUDP",
            CallCause::PriceExtension => *b"EXTP",
            CallCause::MarketOrderExtension => *b"EXTM",
        };
        TradingAction { head, stock: self.stock, state, reserved: b' ', reason }
    }

    /// Builds the imbalance (NOII) message for an auction call. A price that does not fit the field is sent
    /// as 0.
    pub(crate) fn imbalance(&self, head: Head, call: &PublicCall) -> Imbalance {
        let price = self.scaled(call.price).unwrap_or(Number(0));
        let direction = match call.bid.cmp(&call.offered) {
            _ if call.price == Price(0) => b'O',
            Ordering::Greater => b'B',
            Ordering::Less => b'S',
            Ordering::Equal => b'N',
        };
        Imbalance {
            head,
            paired: call.bid.min(call.offered).0,
            imbalance: call.bid.0.abs_diff(call.offered.0),
            direction,
            stock: self.stock,
            far_price: price,
            near_price: price,
            reference_price: price,
            cross: call.cross,
            variation: if price == Number(0) { b' ' } else { b'L' },
        }
    }

    /// A price in the feed's format; `None` if it does not fit.
    pub(crate) fn price(&mut self, price: Price, limitations: &mut Vec<ItchLimitation>) -> Option<Number> {
        let scaled = self.scaled(price);
        if scaled.is_none() && !std::mem::replace(&mut self.reported.price, true) {
            limitations.push(ItchLimitation::Price(self.symbol, price));
        }
        scaled
    }

    /// Like [`Listing::price`], without a report to the operator.
    pub(crate) fn scaled(&self, price: Price) -> Option<Number> {
        // The product cannot overflow: prices have 40 bits and the scale factor at most 14.
        let scaled = u64::try_from(price.0 * self.scale.0 / self.scale.1).ok()?;
        // The tick size may have become finer since the scale was chosen, so check that no digits are lost.
        let is_exact = price.0 % self.scale.1 == 0;
        (is_exact && scaled <= self.max_number()).then_some(Number(scaled))
    }

    /// A quantity, limited to what the field can hold.
    pub(crate) fn shares(&mut self, qty: Qty, limitations: &mut Vec<ItchLimitation>) -> u64 {
        if qty.0 > self.max_number() && !std::mem::replace(&mut self.reported.quantity, true) {
            limitations.push(ItchLimitation::Quantity(self.symbol, qty));
        }
        qty.0.min(self.max_number())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::{InstrumentId, Symbol};

    fn listing(symbol: &str, decimals: u8, tick: i64) -> (Listing, Vec<ItchLimitation>) {
        let symbol = Symbol::new(symbol.as_bytes()).expect("short and printable");
        let terms = InstrumentTerms::plain(InstrumentId(70_000), symbol, decimals, Price(tick), Qty(1));
        let mut limitations = Vec::new();
        (
            Listing::new(&terms, 17, FeedFormat::Itch, &mut limitations).expect("there is a number for it"),
            limitations,
        )
    }

    #[test]
    fn prices_have_four_decimals_where_they_can() {
        for (decimals, tick, price, reported) in [
            (4, 100, 2_239_500, 2_239_500),
            (2, 1, 9_412_350, 941_235_000),
            (0, 1, 7, 70_000),
            (6, 500, 1_500, 15),
        ] {
            let (mut listing, limitations) = listing("X", decimals, tick);
            assert_eq!((listing.decimals, &limitations[..]), (0, &[][..]));
            assert_eq!(
                listing.price(Price(price), &mut Vec::new()),
                Some(Number(reported)),
                "{price} with {decimals}"
            );
        }
    }

    #[test]
    fn each_limitation_is_reported_once_with_its_consequence() {
        let (mut listing, mut limitations) = listing("EUR-USD-FORWARD", 5, 1);
        assert_eq!((listing.stock, listing.decimals), (Stock::of(b"#17"), 5));
        assert_eq!(listing.price(Price(108_215), &mut limitations), Some(Number(108_215)));
        for _ in 0..2 {
            assert_eq!(listing.price(Price(1 << 32), &mut limitations), None);
            assert_eq!(listing.shares(Qty(1 << 32), &mut limitations), u64::from(u32::MAX));
        }
        let reported: Vec<_> = limitations.iter().map(ItchLimitation::to_string).collect();
        assert_eq!(reported.len(), 4, "{reported:#?}");
        for (limitation, word) in
            reported.iter().zip(["#17", "5 decimals", "4294967296", "4294967295 of it at a time"])
        {
            assert!(
                limitation.starts_with("EUR-USD-FORWARD") || limitation.contains(" EUR-USD-FORWARD"),
                "{limitation}"
            );
            assert!(limitation.contains(word), "{limitation}");
        }
    }

    #[test]
    fn the_directory_has_the_decimals_of_quantities() {
        let symbol = Symbol::new(b"BTC").expect("short");
        let terms = InstrumentTerms::plain(InstrumentId(1), symbol, 2, Price(1), Qty(1));
        let decimals = |terms: InstrumentTerms| {
            let listing =
                Listing::new(&terms, 1, FeedFormat::Itch, &mut Vec::new()).expect("there is a number for it");
            listing.directory(Head::new(1, wire::Nanos(0)), &terms).decimals
        };
        assert_eq!([terms, terms.with_quantity_decimals(8)].map(decimals), [0, 800]);
    }

    #[test]
    fn an_instrument_beyond_the_locate_codes_is_left_out() {
        let terms =
            InstrumentTerms::plain(InstrumentId(1), Symbol::new(b"X").expect("short"), 2, Price(1), Qty(1));
        let mut limitations = Vec::new();
        assert!(Listing::new(&terms, 1 << 16, FeedFormat::Itch, &mut limitations).is_none());
        assert_eq!(limitations, [ItchLimitation::Unlisted(terms.symbol)]);
    }
}
