//! The HTTP routes: a public router for market data and the page, and a private router that adds the
//! endpoints for API keys. `routes` lists the endpoints with their permissions.
//!
//! Every request passes the admission checks in `guard`. Reads then move to a separate thread (`reads`), so
//! that they do not delay writes. Orders continue in `trading`, and transfers in `wallet`.

pub(crate) mod account;
mod attributes;
mod batch_parsers;
pub(crate) mod bodies;
mod body;
mod bookmark;
pub(crate) mod consistency;
mod contract_orders;
pub(crate) mod csv;
mod demo;
mod description;
mod entry;
mod errors;
pub(crate) mod fields;
pub(crate) mod funding;
pub(crate) mod guard;
mod headers;
pub(crate) mod instrument_list;
mod json_tree;
pub(crate) mod keys;
mod list_cursor;
mod market;
pub(crate) mod order_list;
pub(crate) mod orders;
pub(crate) mod page;
mod participant;
pub(crate) mod positions;
mod preview;
pub(crate) mod problem;
pub(crate) mod query;
mod queue;
mod reads;
mod refusals;
mod routes;
mod successors;
pub(crate) mod trading;
mod trading_day;
pub(crate) mod wallet;

pub(crate) use batch_parsers::BatchParsers;
pub use description::{openapi, published_openapi};
pub(crate) use guard::Trader;
pub(crate) use orders::BatchResult;
pub(crate) use problem::{Code, Problem};
pub(crate) use query::Format;
pub(crate) use queue::{RequestQueue, Subject};

use crate::app::App;
use crate::feed;
use crate::rate_limit::Client;
use ::orders::Instrument;
use axum::extract::ws::WebSocketUpgrade;
use axum::extract::{Request, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderValue};
use axum::http::{Method, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use bookmark::Bookmark;
use exchange_messages::InstrumentId;
use http_common::server::Peer;
use serde::Serialize;
use std::io;
use std::sync::Arc;
use views::ExchangeState;
use views::wallet::Cursor;

/// The longest message of a WebSocket client, and the size of its read buffer, in bytes.
pub(crate) const MAX_MESSAGE_LEN: usize = 2 << 10;
/// The hard limit for an incoming WebSocket message. Reading is aborted beyond this size.
const MAX_READ_LEN: usize = 16 << 10;
/// The most bytes buffered for a slow WebSocket client before it is disconnected.
const MAX_UNSENT_LEN: usize = 1 << 20;

const STREAM_PATH: &str = "/v1/stream";

/// The public routes. `listener` labels their metrics.
pub(crate) fn public(app: &Arc<App>, listener: &'static str) -> Router {
    let public = routes::needing_state().into_iter().filter(|route| route.0 == guard::Permission::Anyone);
    finish(routes::router(app, public), app, listener)
}

/// All routes, including those for owners of API keys.
pub(crate) fn private(app: &Arc<App>, listener: &'static str) -> Router {
    finish(routes::router(app, routes::needing_state()), app, listener)
}

/// The routes that work even while this node's state is stale. WebSocket channels check for that themselves.
fn stateless_routes(app: &Arc<App>) -> Router<Arc<App>> {
    Router::new()
        .route("/v1/openapi.json", get(description::show))
        .route("/", get(page::index))
        .route("/assets/{name}", get(page::asset))
        .route_layer(from_fn_with_state(Arc::clone(app), reads::count))
        .route(STREAM_PATH, get(stream))
        .route("/v1/demo/kill", post(demo::kill))
        .merge(routes::router(app, routes::stateless()))
}

fn finish(state: Router<Arc<App>>, app: &Arc<App>, listener: &'static str) -> Router {
    state
        .route_layer(from_fn_with_state(Arc::clone(app), with_state))
        .merge(stateless_routes(app))
        .fallback(|| async { Problem::not_found(Code::NotFound, "no such endpoint; see /v1/openapi.json") })
        .method_not_allowed_fallback(|method: Method| async move {
            let detail = format!("this endpoint does not support {method}");
            Problem::new(StatusCode::METHOD_NOT_ALLOWED, Code::MethodNotAllowed, detail)
        })
        .layer(from_fn_with_state((Arc::clone(app), listener), around_all))
        .with_state(Arc::clone(app))
}

/// Middleware for every request: monitoring, admission, body limits and compression. They share one layer,
/// because each axum layer allocates and copies the request several times.
async fn around_all(
    State((app, listener)): State<(Arc<App>, &'static str)>,
    mut request: Request,
    next: Next,
) -> Response {
    let mut observation = app.monitor.begin(listener, &request);
    let mut admission = guard::Admission::of(&app, &mut request);
    if let Some(Client::Key(key, _)) = request.extensions().get() {
        observation.set_key(key.0);
    }
    let response = match admission.rejection.take() {
        Some(response) => *response,
        None if reads::is_read(&request) => {
            reads::run_on_read_thread(&app, respond(Arc::clone(&app), request, next)).await
        }
        None => respond(Arc::clone(&app), request, next).await,
    };
    observation.finish(admission.add_headers(&app, response))
}

async fn respond(app: Arc<App>, request: Request, next: Next) -> Response {
    let accepts_gzip = bodies::accepts_gzip(request.headers());
    bodies::compress(bodies::read(State(app), request, next).await, accepts_gzip).await
}

/// Middleware for the routes that need the exchange's state. It rejects requests while that state is stale,
/// and writes while the exchange's rules are too old. For reads, it also applies the read rate limit, and checks
/// and sets the bookmark header that detects a restore.
async fn with_state(State(app): State<Arc<App>>, request: Request, next: Next) -> Result<Response, Problem> {
    guard::check_current(&app, request.method()).await?;
    if !reads::is_read(&request) {
        return Ok(next.run(request).await);
    }
    let bookmark = Bookmark::of_request(request.headers())?;
    if let Some(bookmark) = bookmark {
        bookmark.check(&app).await?;
    }
    let mut response = reads::count(State(Arc::clone(&app)), request, next).await;
    if response.status().is_success() {
        Bookmark::add_to(&mut response, &app.state());
    }
    Ok(response)
}

/// Upgrades to a WebSocket (docs/reference/http.md).
async fn stream(
    State(app): State<Arc<App>>,
    Extension(peer): Extension<Peer>,
    upgrade: WebSocketUpgrade,
) -> Response {
    upgrade
        .read_buffer_size(MAX_MESSAGE_LEN)
        .write_buffer_size(0)
        .max_write_buffer_size(MAX_UNSENT_LEN)
        .max_message_size(MAX_READ_LEN)
        .max_frame_size(MAX_READ_LEN)
        .on_upgrade(move |socket| async move {
            feed::serve_client(socket, peer.network, app).await;
            // Keep `peer` alive until here, so that the WebSocket counts towards the connection limits.
            drop(peer);
        })
}

/// A JSON response that must not be cached.
pub(crate) fn json(body: &impl Serialize) -> Response {
    let text = serde_json::to_vec(body).expect("texts, numbers and lists of them");
    let mut response = text.into_response();
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

/// The response for a failed history read: 410 if retention has removed the data, otherwise 503.
pub(crate) fn history_unavailable(error: &io::Error) -> Problem {
    if views::history::RemovedHistory::is_cause_of(error) {
        return Problem::new(StatusCode::GONE, Code::HistoryRemoved, error.to_string());
    }
    let detail = if views::history::MissingHistory::is_cause_of(error) {
        "this web node does not have that part of the history yet: retry later, or ask another one"
    } else if views::history::Damaged::is_cause_of(error) {
        "that part of this web node's history is damaged, and is being replaced: retry later, or ask another one"
    } else {
        tracing::error!(%error, "the history cannot be read");
        "this web node cannot read its history at the moment: ask another one"
    };
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::HistoryUnavailable, detail)
        .with_retry_after(wire::Nanos::SECOND)
}

/// The instrument with this symbol.
pub(crate) fn instrument<'w>(state: &'w ExchangeState, symbol: &str) -> Result<&'w Instrument, Problem> {
    state.instrument(symbol).ok_or_else(|| {
        Problem::not_found(Code::UnknownSymbol, format!("{symbol:?} is not traded here")).of("symbol")
    })
}

/// The id of the instrument with this symbol; `None` without a symbol.
pub(crate) fn instrument_if_given(
    state: &ExchangeState,
    symbol: Option<&str>,
) -> Result<Option<InstrumentId>, Problem> {
    symbol.map(|symbol| instrument(state, symbol).map(|it| it.terms.instrument)).transpose()
}
