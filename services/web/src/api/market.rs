//! Public market data: instruments, books, trades, candles. Responses are the same for all clients, so caches
//! may keep them briefly.

use super::errors;
use super::fields::{Fields, Time};
use super::instrument_list::InstrumentQuery;
use super::problem::Problem;
use super::{Cursor, PageSize, history_unavailable, instrument, json};
use crate::app::App;
use crate::intervals::Interval;
use crate::json::{Bar, Decimals, Trade, levels, millis};
use crate::listing::Listing;
use crate::ticker::Ticker;
use axum::extract::{RawQuery, State};
use axum::http::header::{CACHE_CONTROL, HeaderValue};
use axum::response::Response;
use exchange_messages::InstrumentId;
use market::Candle;
use serde::Serialize;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use utoipa::ToSchema;
use views::history::{HistoricTrade, LogKey, Page};
use wire::Nanos;

/// A request for the order book waits while only some of a command's events have been applied to it. After
/// this many polls, the book is returned anyway.
const MAX_POLLS: u32 = 20;
const POLL_INTERVAL: Duration = Duration::from_micros(500);
/// The most levels of each side in a response, and the default.
const DEPTH: u64 = 500;
const DEFAULT_DEPTH: u64 = 100;
/// The most candles in a response, and the default.
const MAX_CANDLES: u64 = 1_000;
const DEFAULT_CANDLES: u64 = 512;

/// A page of instruments.
#[derive(Serialize, ToSchema)]
pub(crate) struct Listings {
    /// The instruments, in the order in which they were defined, with contracts last.
    pub(crate) instruments: Vec<Listing>,
    /// The next page's cursor: pass it as `after`. Absent on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) next: Option<String>,
}

/// An order book, aggregated by price level.
#[derive(Serialize, ToSchema)]
pub(crate) struct Book {
    /// The instrument's symbol.
    pub(crate) symbol: String,
    /// The sequence number of the last event included, as in the WebSocket book channel.
    pub(crate) seq: u64,
    /// The bid levels as pairs of price and quantity, highest price first.
    #[schema(format = "decimal")]
    pub(crate) bids: Vec<[String; 2]>,
    /// The ask levels as pairs of price and quantity, lowest price first.
    #[schema(format = "decimal")]
    pub(crate) asks: Vec<[String; 2]>,
}

/// Trades.
#[derive(Serialize, ToSchema)]
pub(crate) struct Trades {
    /// The trades.
    pub(crate) trades: Vec<Trade>,
    /// The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.
    pub(crate) next: Option<String>,
}

/// Candles, the oldest first.
#[derive(Serialize, ToSchema)]
pub(crate) struct Candles {
    /// The candles.
    pub(crate) candles: Vec<Bar>,
}

/// Market summaries of instruments.
#[derive(Serialize, ToSchema)]
pub(crate) struct Tickers {
    /// One ticker for each instrument, or only for the requested symbol.
    pub(crate) tickers: Vec<Ticker>,
    /// The next page's cursor: pass it as `after`. Absent on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) next: Option<String>,
}

/// The time of this server.
#[derive(Serialize, ToSchema)]
pub(crate) struct ServerTime {
    /// Milliseconds since the Unix epoch.
    pub(crate) time: u64,
    /// The server's time in ISO 8601 format.
    pub(crate) iso: String,
}

/// Gives the server's time.
#[utoipa::path(
    get, path = "/v1/time", tag = "market data", operation_id = "getTime",
    responses((status = 200, description = "the server's time", body = ServerTime))
)]
pub(super) async fn time(State(app): State<Arc<App>>) -> Response {
    let time = millis(app.clock.now());
    let iso = i64::try_from(time).ok().and_then(|time| jiff::Timestamp::from_millisecond(time).ok());
    json(&ServerTime { time, iso: iso.map(|iso| format!("{iso:.3}")).unwrap_or_default() })
}

/// Gives the last price, the best bid and ask, and the statistics of 24 hours.
#[utoipa::path(
    get, path = "/v1/marketdata/ticker", tag = "market data", operation_id = "listTickers",
    params(InstrumentQuery),
    responses(
        (status = 200, description = "one for each instrument", body = Tickers),
        errors::UnknownSymbol, errors::CatchingUp,
    )
)]
pub(super) async fn tickers(
    State(app): State<Arc<App>>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let query = InstrumentQuery::read(Fields::of_query(query.as_deref())?)?;
    let ((page, next), now) = (query.page(&app.state())?, app.clock.now());
    let tickers = app.show(&page, |instrument, state| Ticker::of(instrument, now, state));
    Ok(public(&Tickers { tickers, next }, CACHE_ONE_SECOND))
}

/// A response that caches may keep.
fn public(body: &impl Serialize, age: &'static str) -> Response {
    let mut response = json(body);
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static(age));
    response
}

const CACHE_ONE_SECOND: &str = "public, max-age=1";

/// Lists the instruments.
#[utoipa::path(
    get, path = "/v1/marketdata/instruments", tag = "market data", operation_id = "listInstruments",
    params(InstrumentQuery),
    responses(
        (status = 200, description = "the instruments", body = Listings),
        errors::UnknownSymbol, errors::CatchingUp,
    )
)]
pub(super) async fn instruments(
    State(app): State<Arc<App>>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let (instruments, next) = InstrumentQuery::of_lenient(query.as_deref())?.listings(&app)?;
    Ok(public(&Listings { instruments, next }, CACHE_ONE_SECOND))
}

/// Shows an order book, aggregated by price level.
#[utoipa::path(
    get, path = "/v1/marketdata/orderBook/L2", tag = "market data", operation_id = "getBook",
    params(
        ("symbol" = String, Query, description = "the instrument", example = "AMZN"),
        ("depth" = Option<u64>, Query, description = "the number of price levels per side", minimum = 1, maximum = 500),
    ),
    responses(
        (status = 200, description = "the best levels of each side", body = Book),
        errors::UnknownSymbol, errors::CatchingUp,
    )
)]
pub(super) async fn book(
    State(app): State<Arc<App>>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_query(query.as_deref())?;
    let symbol = Fields::required("symbol", fields.text("symbol")?)?;
    let depth = usize::try_from(fields.number("depth", 1..=DEPTH)?.unwrap_or(DEFAULT_DEPTH)).unwrap_or(1);
    fields.finish()?;
    for poll in 1.. {
        {
            let state = app.state();
            let terms = instrument(&state, &symbol)?.terms;
            if poll >= MAX_POLLS || state.is_command_complete(terms.instrument) {
                let now = state.market.depth(terms.instrument, depth);
                let side = |side| levels(side, Decimals::of(&terms));
                let seq = state.place.outbound.0;
                drop(state);
                return Ok(public(
                    &Book { symbol, seq, bids: side(&now.bids), asks: side(&now.asks) },
                    CACHE_ONE_SECOND,
                ));
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    unreachable!("it returns with the last poll")
}

/// Lists trades, of any day.
#[utoipa::path(
    get, path = "/v1/marketdata/trades", tag = "market data", operation_id = "listTrades",
    params(
        ("symbol" = String, Query, description = "the instrument", example = "AMZN"),
        ("startTime" = Option<Time>, Query, description = "the start of the period, inclusive"),
        ("endTime" = Option<Time>, Query, description = "the end of the period, exclusive"),
        ("limit" = Option<u64>, Query, description = "the maximum number of results", minimum = 1, maximum = 1000),
        ("before" = Option<String>, Query, description = "the previous page's `next` cursor", pattern = "^[0-9]{1,19}$"),
        ("after" = Option<String>, Query, description = "lists the oldest first: 0, the last `id` that you have, or the `next` of the page before", pattern = "^[0-9]{1,19}$"),
    ),
    responses(
        (status = 200, description = "the newest first; with `after` the oldest", body = Trades),
        errors::UnknownSymbol, errors::InvalidTimes, errors::CatchingUp,
    )
)]
pub(super) async fn trades(
    State(app): State<Arc<App>>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_query(query.as_deref())?;
    let symbol = Fields::required("symbol", fields.text("symbol")?)?;
    let period = fields.period(&*app)?;
    let limit = PageSize::limit(&mut fields)?;
    let cursor = crate::api::read_cursor(&mut fields)?;
    fields.finish()?;
    let (log, decimals) = {
        let state = app.state();
        let terms = instrument(&state, &symbol)?.terms;
        let decimals = Decimals::of(&terms);
        if let Cursor::Before(before) = cursor {
            let recent = state.market.recent_trades().of(terms.instrument);
            let mut found = recent.filter(|trade| trade.trade.0 < before && trade.at < period.end);
            let page: Vec<_> =
                found.by_ref().take(limit).take_while(|trade| trade.at >= period.start).copied().collect();
            if page.len() == limit && found.next().is_some() {
                drop(found);
                drop(state);
                let trades: Vec<_> = page.iter().map(|trade| Trade::of(trade, decimals)).collect();
                let next = trades.last().map(|last| last.id.clone());
                return Ok(public(&Trades { trades, next }, CACHE_ONE_SECOND));
            }
        }
        (state.history.log::<HistoricTrade>(LogKey::Trades(terms.instrument)), decimals)
    };
    // The recent trades in memory cannot serve this page, so read the history log.
    let page = || match cursor {
        Cursor::Before(before) => {
            let below = log.partition_point(&|it| { it.trade }.0 >= before || { it.at } >= period.end)?;
            log.page(below, limit, period.start, &|_| true, &|_, _| false)
        }
        Cursor::After(after) => {
            let from = log.partition_point(&|it| { it.trade }.0 > after && { it.at } >= period.start)?;
            log.page_forward(from, limit, period.end, &|_| true, &|_, _| false)
        }
    };
    let Page { records, next } = page().map_err(|error| history_unavailable(&error))?;
    let next = next.and_then(|_| records.last().map(|(_, last)| { last.trade }.to_string()));
    let trades = app.show(&records, |(_, trade), state| Trade::of_record(trade, decimals, state));
    Ok(public(&Trades { trades, next }, CACHE_ONE_SECOND))
}

/// Lists candles, of any day.
#[utoipa::path(
    get, path = "/v1/marketdata/candles", tag = "market data", operation_id = "listCandles",
    params(
        ("symbol" = String, Query, description = "the instrument", example = "AMZN"),
        ("resolution" = Stretch, Query, description = "the candle interval", example = "1m"),
        ("startTime" = Option<Time>, Query, description = "only candles that begin at or after this time"),
        ("endTime" = Option<Time>, Query, description = "only candles that begin before this time"),
        ("after" = Option<Time>, Query, description = "lists the first candles that begin after this time instead of the last ones: 0, or the last `time` that you have"),
        ("limit" = Option<u64>, Query, description = "the maximum number of candles, counted from the end; 512 by default", minimum = 1, maximum = 1000),
    ),
    responses(
        (status = 200, description = "the oldest first; the last one may still change", body = Candles),
        errors::UnknownSymbol, errors::InvalidTimes, errors::CatchingUp,
    )
)]
pub(super) async fn candles(
    State(app): State<Arc<App>>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_query(query.as_deref())?;
    let symbol = Fields::required("symbol", fields.text("symbol")?)?;
    let interval = Fields::required("resolution", fields.word("resolution", &Interval::names())?)?;
    let period = fields.period(&*app)?;
    let limit = fields.number("limit", 1..=MAX_CANDLES)?.unwrap_or(DEFAULT_CANDLES);
    let limit = usize::try_from(limit).unwrap_or(1);
    let after = fields.time("after", &*app)?;
    fields.finish()?;
    let terms = instrument(&app.state(), &symbol)?.terms;
    let candles = match after {
        Some(after) => {
            let start = period.start.max(after.saturating_add(Nanos(1)));
            first_candles(&app, terms.instrument, interval, &(start..period.end), limit)
        }
        None => last_candles(&app, terms.instrument, interval, &period, limit),
    };
    let candles = candles.map_err(|error| history_unavailable(&error))?;
    let candles = candles.iter().map(|candle| Bar::of(candle, Decimals::of(&terms))).collect();
    Ok(public(&Candles { candles }, CACHE_ONE_SECOND))
}

/// Applies busts and corrections to recorded candles, and aggregates them into `interval`.
fn corrected_candles(
    app: &App,
    instrument: InstrumentId,
    interval: Interval,
    parts: impl Iterator<Item = Candle>,
) -> Vec<Candle> {
    let state = app.state();
    interval.merge(parts.filter_map(|part| state.amendments.candle(instrument, interval.parts().0, &part)))
}

fn last_candles(
    app: &App,
    instrument: InstrumentId,
    interval: Interval,
    period: &Range<Nanos>,
    limit: usize,
) -> io::Result<Vec<Candle>> {
    let (resolution, parts) = interval.parts();
    // Each returned candle is merged from `parts` stored candles. Read enough for one more than `limit`, so
    // that the oldest returned candle is complete.
    let wanted = (limit + 1) * parts + app.state().amendments.empty_candles(instrument, resolution);
    let (mut found, log) = {
        let state = app.state();
        let candles = state.market.candles().of(instrument, resolution).rev();
        let found: Vec<Candle> =
            candles.filter(|candle| candle.begin < period.end).take(wanted).copied().collect();
        (found, state.history.log::<Candle>(LogKey::Candles(instrument, resolution)))
    };
    if found.len() < wanted && found.last().is_none_or(|oldest| oldest.begin > period.start) {
        let below = log.partition_point(&|candle| candle.begin >= period.end)?;
        let older = log.page(below, wanted - found.len(), period.start, &|_| true, &|_, _| false)?;
        // Older candles may be unavailable, and the response has no cursor that could signal a truncated
        // result. A query without `startTime` just gets the candles that retention has kept, but a query that
        // reaches back further must fail.
        let needs_all = period.start != Nanos(0) || log.missing_until().is_some();
        if older.next.is_some() && needs_all && found.len() + older.records.len() < wanted {
            return Err(log.error_before_begin());
        }
        found.extend(older.records.into_iter().map(|(_, candle)| candle));
    }
    let mut candles = corrected_candles(app, instrument, interval, found.into_iter().rev());
    candles.retain(|candle| period.contains(&candle.begin));
    candles.drain(..candles.len().saturating_sub(limit));
    Ok(candles)
}

fn first_candles(
    app: &App,
    instrument: InstrumentId,
    interval: Interval,
    period: &Range<Nanos>,
    limit: usize,
) -> io::Result<Vec<Candle>> {
    let (resolution, parts) = interval.parts();
    // Each returned candle is merged from `parts` stored candles. Read enough for one more than `limit`,
    // since the first stored candles may merge into one that starts before the period and is dropped.
    let wanted = (limit + 1) * parts + app.state().amendments.empty_candles(instrument, resolution);
    let (recent, log) = {
        let state = app.state();
        let candles = state.market.candles().of(instrument, resolution);
        let recent: Vec<Candle> = candles.filter(|candle| period.contains(&candle.begin)).copied().collect();
        (recent, state.history.log::<Candle>(LogKey::Candles(instrument, resolution)))
    };
    let older = log.range(log.partition_point(&|candle| candle.begin >= period.start)?, wanted as u64)?;
    let found = older.into_iter().chain(recent).take(wanted).filter(|candle| candle.begin < period.end);
    let mut candles = corrected_candles(app, instrument, interval, found);
    candles.retain(|candle| period.contains(&candle.begin));
    candles.truncate(limit);
    Ok(candles)
}

/// The candle interval.
#[derive(Serialize, ToSchema)]
#[expect(dead_code, reason = "parameters are read one by one; this is their description")]
pub(crate) enum Stretch {
    /// A second.
    #[serde(rename = "1s")]
    Second,
    /// A minute.
    #[serde(rename = "1m")]
    Minute,
    /// Five minutes.
    #[serde(rename = "5m")]
    FiveMinutes,
    /// A quarter of an hour.
    #[serde(rename = "15m")]
    FifteenMinutes,
    /// An hour.
    #[serde(rename = "1h")]
    Hour,
    /// Four hours.
    #[serde(rename = "4h")]
    FourHours,
    /// A day.
    #[serde(rename = "1d")]
    Day,
    /// A week, starting on Monday.
    #[serde(rename = "1w")]
    Week,
    /// A month.
    #[serde(rename = "1M")]
    Month,
}
