//! Isolates and rate-limits reads. They run on a separate thread so that they do not delay orders, and are
//! charged by response size and by the number of records scanned.

use super::guard::{Trader, too_many};
use crate::app::App;
use crate::rate_limit::{Client, Exceeded};
use axum::body::HttpBody as _;
use axum::extract::{Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use std::sync::Arc;
use tokio::task::JoinSet;

/// The number of response bytes that the read rate limit counts as one request: first for clients with an API
/// key, then for clients without one. At the default rates, a customer or IP address gets 6 to 8 MB a second,
/// about a fifth of the read thread's throughput.
const BYTES_PER_REQUEST: [u64; 2] = [4 << 10, 32 << 10];
/// The cost of a byte of CSV relative to a byte of JSON.
const CSV_COST_FACTOR: u64 = 4;
/// The number of scanned records that count as one request.
const RECORDS_PER_REQUEST: u64 = 256;

/// Charges for the records scanned, since a search may read many and return none. Operators (`None`) are not
/// rate-limited.
pub(super) fn charge_search(app: &App, trader: impl Into<Option<Trader>>, records: u64) {
    let cost = u32::try_from(records / RECORDS_PER_REQUEST).unwrap_or(u32::MAX);
    trader.into().into_iter().for_each(|trader| app.reads.charge(app.clock.now(), trader.client(), cost));
}

pub(super) fn is_read(request: &Request) -> bool {
    // A WebSocket upgrade is a GET, but does not count as a read, because the connection also carries orders.
    matches!(*request.method(), Method::GET | Method::HEAD) && request.uri().path() != super::STREAM_PATH
}

/// Runs a request on the read thread. It is cancelled if the client disconnects.
pub(super) fn run_on_read_thread<F>(app: &App, read: F) -> impl Future<Output = Response> + use<F>
where
    F: Future<Output = Response> + Send + 'static,
{
    let mut task = JoinSet::new();
    task.spawn_on(read, &app.reader);
    async move {
        let response = task.join_next().await.and_then(Result::ok);
        response.unwrap_or_else(|| StatusCode::INTERNAL_SERVER_ERROR.into_response())
    }
}

/// Middleware that charges each read by its response size, and rejects reads while the client is over its
/// limit.
pub(super) async fn count(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    let Some(&client) = request.extensions().get::<Client>().filter(|_| is_read(&request)) else {
        return next.run(request).await;
    };
    if let Err(Exceeded { client, wait }) = app.reads.acquire(app.clock.now(), client, 0) {
        let detail = format!(
            "{client} has read too much: long lists count as many requests, so ask for less at a time"
        );
        return too_many(detail, wait).into_response();
    }
    let response = next.run(request).await;
    let is_table =
        response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"text/csv"));
    let work = response.body().size_hint().lower() * if is_table { CSV_COST_FACTOR } else { 1 };
    let cost = work / BYTES_PER_REQUEST[usize::from(matches!(client, Client::Address(_)))];
    app.reads.charge(app.clock.now(), client, u32::try_from(cost).unwrap_or(u32::MAX));
    response
}
