//! Reads are answered on a thread of their own, so that orders do not wait for them, and count by their length and by what they search.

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

/// So many bytes of a response count as one request, with a key and without. By default a customer or an address then gets 6 to 8 MB a
/// second, about a fifth of what the thread can write.
const BYTES_PER_REQUEST: [u64; 2] = [4 << 10, 32 << 10];
/// The bytes of a table take so many times the work.
const TABLE_FACTOR: u64 = 4;
/// So many records that a search reads count as one request.
const RECORDS_PER_REQUEST: u64 = 256;

/// Counts a search, which may read much and find nothing. Operators have no rate.
pub(super) fn charge_search(app: &App, trader: impl Into<Option<Trader>>, records: u64) {
    let cost = u32::try_from(records / RECORDS_PER_REQUEST).unwrap_or(u32::MAX);
    trader.into().into_iter().for_each(|trader| app.reads.charge(app.clock.now(), trader.client(), cost));
}

pub(super) fn is_read(request: &Request) -> bool {
    // Orders arrive over WebSockets too.
    matches!(*request.method(), Method::GET | Method::HEAD) && request.uri().path() != super::STREAM_PATH
}

/// Moves a read to the thread for reads. It ends if its client leaves.
pub(super) fn move_aside<F>(app: &App, read: F) -> impl Future<Output = Response> + use<F>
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

/// Rejects a read while its client has not paid for the earlier ones.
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
    let work = response.body().size_hint().lower() * if is_table { TABLE_FACTOR } else { 1 };
    let cost = work / BYTES_PER_REQUEST[usize::from(matches!(client, Client::Address(_)))];
    app.reads.charge(app.clock.now(), client, u32::try_from(cost).unwrap_or(u32::MAX));
    response
}
