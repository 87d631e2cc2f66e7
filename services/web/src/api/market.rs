//! Public market data: instruments, books, trades, candles. Responses are the same for all clients, so caches
//! may keep them briefly.

use super::errors;
use super::instrument_list::InstrumentQuery;
use super::problem::Problem;
use super::query::{LenientQuery, Limit, Period, Query, TwoWayPaging, instant, named, query, values};
use super::{Cursor, history_unavailable, instrument, json};
use crate::app::App;
use crate::intervals::Interval;
use crate::json::{Bar, Decimals, Trade, levels, millis};
use crate::listing::Listing;
use crate::ticker::Ticker;
use axum::extract::State;
use axum::http::header::{CACHE_CONTROL, HeaderValue};
use axum::response::Response;
use exchange_control::books::When;
use exchange_messages::InstrumentId;
use market::Candle;
use serde::Serialize;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};
use utoipa::{PartialSchema, ToSchema};
use views::history::{HistoricTrade, LogKey, Page};
use wire::Nanos;

/// A request for the order book waits while only some of a command's events have been applied to it. After
/// this many polls, the book is returned anyway.
const MAX_POLLS: u32 = 20;
const POLL_INTERVAL: Duration = Duration::from_micros(500);
/// The levels of each side in a response, and the candles, unless the client asks for another number.
const DEFAULT_DEPTH: usize = 100;
const DEFAULT_CANDLES: usize = 512;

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
    Query(query): Query<InstrumentQuery>,
) -> Result<Response, Problem> {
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
    LenientQuery(query): LenientQuery<InstrumentQuery>,
) -> Result<Response, Problem> {
    let (instruments, next) = query.listings(&app)?;
    Ok(public(&Listings { instruments, next }, CACHE_ONE_SECOND))
}

query! {
    BookQuery {
        /// the instrument
        symbol: String = "AMZN",
        /// the number of price levels per side
        depth: Limit<500>,
    }
}

/// Shows an order book, aggregated by price level.
#[utoipa::path(
    get, path = "/v1/marketdata/orderBook/L2", tag = "market data", operation_id = "getBook",
    params(BookQuery),
    responses(
        (status = 200, description = "the best levels of each side", body = Book),
        errors::UnknownSymbol, errors::CatchingUp,
    )
)]
pub(super) async fn book(
    State(app): State<Arc<App>>,
    Query(BookQuery { symbol, depth }): Query<BookQuery>,
) -> Result<Response, Problem> {
    let depth = depth.0.unwrap_or(DEFAULT_DEPTH);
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

query! {
    TradesQuery {
        /// the instrument
        symbol: String = "AMZN",
        period: Period,
        page: TwoWayPaging,
    }
}

/// Lists trades, of any day.
#[utoipa::path(
    get, path = "/v1/marketdata/trades", tag = "market data", operation_id = "listTrades",
    params(TradesQuery),
    responses(
        (status = 200, description = "the newest first; with `after` the oldest", body = Trades),
        errors::UnknownSymbol, errors::InvalidTimes, errors::CatchingUp,
    )
)]
pub(super) async fn trades(
    State(app): State<Arc<App>>,
    Query(TradesQuery { symbol, period, page }): Query<TradesQuery>,
) -> Result<Response, Problem> {
    let (period, limit, cursor) = (period.range(&*app)?, page.paging.limit.get(), page.cursor()?);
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

query! {
    CandlesQuery {
        /// the instrument
        symbol: String = "AMZN",
        /// the candle interval
        interval as "resolution": Interval = "1m",
        /// only candles that begin at or after this time
        start as "startTime": Option<When>,
        /// only candles that begin before this time
        end as "endTime": Option<When>,
        /// lists the first candles that begin after this time instead of the last ones: 0, or the last `time` that you have
        after: Option<When>,
        /// the maximum number of candles, counted from the end; 512 by default
        limit: Limit,
    }
}

/// Lists candles, of any day.
#[utoipa::path(
    get, path = "/v1/marketdata/candles", tag = "market data", operation_id = "listCandles",
    params(CandlesQuery),
    responses(
        (status = 200, description = "the oldest first; the last one may still change", body = Candles),
        errors::UnknownSymbol, errors::InvalidTimes, errors::CatchingUp,
    )
)]
pub(super) async fn candles(
    State(app): State<Arc<App>>,
    Query(CandlesQuery { symbol, interval, start, end, after, limit }): Query<CandlesQuery>,
) -> Result<Response, Problem> {
    let (period, limit) = (Period { start, end }.range(&*app)?, limit.0.unwrap_or(DEFAULT_CANDLES));
    let after = instant("after", after, &*app)?;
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

/// The schema of [`Interval`].
pub(crate) struct Stretch;

impl PartialSchema for Stretch {
    fn schema() -> RefOr<Schema> {
        let about = "The candle interval. A week starts on Monday, and `1M` is a month.";
        let names = Some(Interval::ALL.map(Interval::name));
        ObjectBuilder::new().schema_type(Type::String).description(Some(about)).enum_values(names).into()
    }
}

impl ToSchema for Stretch {}

values! {
    Interval: named::<Stretch>(), |fields, name| fields.word(name, &Interval::names());
}
