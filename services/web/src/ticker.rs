//! The last price, the best bid and ask, and the statistics of the last 24 hours.

use crate::auction::Auction;
use crate::json::{Decimals, Phase, amount, level, millis};
use exchange_messages::terms::Side;
use exchange_messages::{Price, Qty};
use market::{Candle, Resolution};
use orders::Instrument;
use serde::Serialize;
use utoipa::ToSchema;
use views::ExchangeState;
use wire::Nanos;

const HOUR: u64 = 3_600 * Nanos::SECOND.0;
const STEP: u64 = HOUR / 12;

/// An instrument's market summary.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Ticker {
    /// The instrument.
    pub(crate) symbol: String,
    /// The time of this summary, in Unix milliseconds.
    pub(crate) time: u64,
    /// The current trading phase.
    pub(crate) phase: Phase,
    /// The indicative auction result, during a call phase.
    pub(crate) auction: Option<Auction>,
    /// The price of the last trade.
    #[schema(format = "decimal")]
    pub(crate) last: Option<String>,
    /// The best bid's price and quantity.
    #[schema(format = "decimal")]
    pub(crate) bid: Option<[String; 2]>,
    /// The best ask's price and quantity.
    #[schema(format = "decimal")]
    pub(crate) ask: Option<[String; 2]>,
    /// The first price of the last 24 hours. The window advances every 5 minutes.
    #[schema(format = "decimal")]
    pub(crate) open: Option<String>,
    /// The highest price of the last 24 hours.
    #[schema(format = "decimal")]
    pub(crate) high: Option<String>,
    /// The lowest price of the last 24 hours.
    #[schema(format = "decimal")]
    pub(crate) low: Option<String>,
    /// The quantity traded in the last 24 hours.
    #[schema(format = "decimal")]
    pub(crate) volume: String,
    /// The 24-hour price change: `last` minus `open`.
    #[schema(format = "decimal")]
    pub(crate) change: Option<String>,
    /// The 24-hour price change, as a percentage of `open`.
    #[schema(format = "decimal")]
    pub(crate) change_percent: Option<String>,
    /// Only for a contract: the quantity of all long positions.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "decimal")]
    pub(crate) open_interest: Option<String>,
}

impl Ticker {
    pub(crate) fn of(instrument: &Instrument, now: Nanos, state: &ExchangeState) -> Self {
        let (id, decimals) = (instrument.terms.instrument, Decimals::of(&instrument.terms));
        let day = last_day(instrument, now, state);
        let price = |price: Price| decimals.price_text(price);
        let best =
            |side| state.market.books().best(id, side).map(|best| level(best.price, best.qty, decimals));
        let change = day.map(|day| day.close.0 - day.open.0);
        let percent = |day: Candle| amount((day.close.0 - day.open.0) * 10_000 / day.open.0.max(1), 2);
        Self {
            symbol: { instrument.terms.symbol }.to_string(),
            time: millis(now),
            phase: instrument.phase().into(),
            auction: Auction::of(instrument, state),
            last: (instrument.last != Price(0)).then(|| price(instrument.last)),
            bid: best(Side::Buy),
            ask: best(Side::Sell),
            open: day.map(|day| price(day.open)),
            high: day.map(|day| price(day.high)),
            low: day.map(|day| price(day.low)),
            volume: decimals.qty_text(day.map_or(Qty(0), |day| day.volume)),
            change: change.map(|change| amount(change, decimals.price)),
            change_percent: day.map(percent),
            open_interest: state
                .ledger
                .contracts
                .get(id)
                .map(|listed| crate::contracts::open_interest(listed, state)),
        }
    }
}

/// The last 24 hours as one candle, or `None` if nothing traded. Whole hours are read from the hourly candles
/// to keep this cheap for thousands of instruments.
fn last_day(instrument: &Instrument, now: Nanos, state: &ExchangeState) -> Option<Candle> {
    let begin = now.0.saturating_sub(24 * HOUR).next_multiple_of(STEP);
    let first_hour = begin.next_multiple_of(HOUR);
    let candles = |resolution, begin: u64, end: u64| {
        let candles = state.recent_candles(instrument.terms.instrument, resolution).rev();
        let mut found: Vec<_> = candles
            .take_while(|candle| candle.begin.0 >= begin)
            .filter(|candle| candle.begin.0 < end)
            .collect();
        found.reverse();
        found
    };
    let parts = [
        candles(Resolution::FiveMinutes, begin, first_hour),
        candles(Resolution::Hour, first_hour, u64::MAX),
    ];
    parts.into_iter().flatten().reduce(views::corrections::extended)
}
