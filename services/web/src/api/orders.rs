//! The HTTP handlers and OpenAPI descriptions for placing, querying, replacing and cancelling orders.
//!
//! The handlers only parse requests and format responses. Execution and idempotency are in `trading`, which
//! batches and WebSockets share.

use super::entry;
use super::errors;
use super::fields::Fields;
use super::guard::Trader;
use super::list_cursor::List;
use super::order_list::{OrderFilter, OrderQuery};
use super::preview::Preview;
use super::problem::{Code, Problem};
use super::query::{Period, Query, TwoWayPaging, query};
use super::trading::{self, Answer, Answered, Target};
use super::{Cursor, Format, RequestQueue, csv};
use crate::app::App;
use crate::idempotency::IdempotencyKey;
use crate::json::{Order, millis};
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::header::LOCATION;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use exchange_control::books::When;
use serde::Serialize;
use std::ops::RangeInclusive;
use std::sync::Arc;
use utoipa::ToSchema;
use views::history::Owner;

/// The allowed number of requests in a batch.
const BATCH: RangeInclusive<usize> = 1..=20;

/// Orders.
#[derive(Serialize, ToSchema)]
pub(crate) struct Orders {
    /// The orders.
    pub(crate) orders: Vec<Order>,
    /// The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.
    pub(crate) next: Option<String>,
}

/// An order that was placed or checked.
#[derive(Serialize, ToSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "a description")]
pub(crate) enum PlacedOrPreview {
    /// The current state of an order already placed with this idempotency key.
    Placed(Order),
    /// The estimate for an order sent with `dryRun`.
    Preview(Preview),
}

/// How many orders were cancelled.
#[derive(Serialize, ToSchema)]
pub(crate) struct CancelledAll {
    /// The number of cancelled orders.
    pub(crate) cancelled: u32,
}

/// A dead man's switch.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CancelAllAfter {
    /// Milliseconds until all open orders are cancelled, unless this request comes again. 0 turns the switch off.
    #[schema(maximum = 86_400_000)]
    timeout: u64,
}

/// The state of a dead man's switch.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Countdown {
    /// When all open orders will be cancelled, in Unix milliseconds. Null if the switch is off.
    cancel_time: Option<u64>,
}

/// A batch of order requests.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Batch {
    /// Requests for the same order execute in sequence. Other requests do not wait for each other.
    #[schema(min_items = 1, max_items = 20)]
    requests: Vec<BatchRequest>,
}

/// One request in a batch. Set exactly one field.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct BatchRequest {
    /// Place an order.
    place: Option<entry::NewOrder>,
    /// Change an order.
    change: Option<ChangeOf>,
    /// Cancel an order.
    cancel: Option<CancelOf>,
    /// Cancel all open orders.
    cancel_all: Option<CancelAllOf>,
    /// Set the dead man's switch.
    cancel_all_after: Option<CancelAllAfter>,
}

/// An amendment to the order identified by `id` or `clientOrderId`.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ChangeOf {
    /// The order's id.
    #[schema(pattern = "^[0-9]{1,19}$")]
    id: Option<String>,
    /// The client's id of the order.
    client_order_id: Option<String>,
    /// The request's idempotency key.
    #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
    idempotency_key: Option<String>,
    /// The new limit price.
    #[schema(format = "decimal", pattern = r"^[0-9]+(\.[0-9]+)?$")]
    price: Option<String>,
    /// The new stop price.
    #[schema(format = "decimal", pattern = r"^[0-9]+(\.[0-9]+)?$")]
    stop_price: Option<String>,
    /// The new total quantity, including the filled quantity.
    #[schema(format = "decimal", pattern = r"^[0-9]+(\.[0-9]+)?$")]
    quantity: Option<String>,
}

/// A request to cancel the order identified by `id` or `clientOrderId`.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct CancelOf {
    /// The order's id.
    #[schema(pattern = "^[0-9]{1,19}$")]
    id: Option<String>,
    /// The client's id of the order.
    client_order_id: Option<String>,
    /// The request's idempotency key.
    #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
    idempotency_key: Option<String>,
}

/// Which open orders are cancelled.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct CancelAllOf {
    /// Cancel only orders for this symbol.
    symbol: Option<String>,
    /// The request's idempotency key.
    #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
    idempotency_key: Option<String>,
}

/// The answers to a batch, in the order of its requests.
#[derive(Serialize, ToSchema)]
pub(crate) struct BatchResults {
    /// One for each request.
    pub(crate) results: Vec<BatchResult>,
}

/// The answer to one request of a batch: its fields depend on the request.
#[derive(Serialize, ToSchema)]
pub(crate) struct BatchResult {
    /// The HTTP status that the request alone would have had.
    pub(crate) status: u16,
    /// The order's current state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) order: Option<Order>,
    /// The estimate for an order sent with `dryRun`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) preview: Option<Preview>,
    /// The number of cancelled orders.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cancelled: Option<u32>,
    /// When the dead man's switch will cancel all open orders, in Unix milliseconds.
    #[serde(rename = "cancelTime", skip_serializing_if = "Option::is_none")]
    pub(crate) cancel_time: Option<u64>,
    /// The error, if the request failed or its outcome is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<Problem>,
}

impl From<Answered> for BatchResult {
    fn from(answered: Answered) -> Self {
        let status = answered.as_ref().map_or_else(|problem| problem.status, |(status, _)| status.as_u16());
        let empty =
            Self { status, order: None, preview: None, cancelled: None, cancel_time: None, error: None };
        match answered {
            Ok((_, Answer::Order(order))) => Self { order: Some(order), ..empty },
            Ok((_, Answer::Preview(preview))) => Self { preview: Some(preview), ..empty },
            Ok((_, Answer::CancelledAll(cancelled))) => Self { cancelled: Some(cancelled), ..empty },
            Ok((_, Answer::CancelTime(time))) => Self { cancel_time: time.map(millis), ..empty },
            Err(problem) => Self { error: Some(problem), ..empty },
        }
    }
}

/// Converts the result of a trading request into an HTTP response.
fn respond(answered: Answered) -> Result<Response, Problem> {
    let (status, answer) = answered?;
    let response = match answer {
        Answer::Order(order) if status == StatusCode::CREATED => {
            let location = [(LOCATION, format!("/v1/order/{}", order.id))];
            return Ok((status, location, super::json(&order)).into_response());
        }
        Answer::Order(order) => super::json(&order),
        Answer::Preview(preview) => super::json(&preview),
        Answer::CancelledAll(cancelled) => super::json(&CancelledAll { cancelled }),
        Answer::CancelTime(time) => super::json(&Countdown { cancel_time: time.map(millis) }),
    };
    Ok((status, response).into_response())
}

/// Enters an order.
#[utoipa::path(
    post, path = "/v1/order", tag = "orders", operation_id = "placeOrder", request_body = entry::NewOrder,
    params(("Idempotency-Key" = Option<String>, Header, description = "the client order id, used as the idempotency key", pattern = "^[!-~]{1,128}$")),
    responses(
        (status = 201, description = "the order was accepted; this is its state", body = Order, headers(("Location" = String, description = "the URL of the order"))),
        (status = 200, description = "the order already placed with this idempotency key, or the estimate for `dryRun`", body = PlacedOrPreview),
        (status = 409, description = "a request with this Idempotency-Key is in progress"),
        (status = 422, description = "rejected by the rules of the exchange, or the Idempotency-Key was used for another request"),
        errors::NotPermitted, errors::Unreachable, errors::OutcomeOfKeyUnknown,
    ),
)]
pub(super) async fn place(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let key = IdempotencyKey::of_header(&headers)?;
    respond(trading::place(&app, trader, key, Fields::of_body(&body)?).await)
}

/// Shows an order.
#[utoipa::path(
    get, path = "/v1/order/{id}", tag = "orders", operation_id = "getOrder",
    params(("id" = String, Path, description = "the order's id", pattern = "^[0-9]{1,19}$")),
    responses(
        (status = 200, description = "the current state", body = Order),
        errors::UnknownOrder, errors::CatchingUp,
    ),
)]
pub(super) async fn show(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    Ok(super::json(&trading::show(&app, trader, &Target::of_id(&id)?).await?))
}

/// Shows an order by its client order id.
#[utoipa::path(
    get, path = "/v1/order/byClientOrderId/{clientOrderId}", tag = "orders", operation_id = "getOrderByClientOrderId",
    params(("clientOrderId" = String, Path, description = "the client order id: an open one, or one of this trading day", pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")),
    responses(
        (status = 200, description = "the current state", body = Order),
        errors::UnknownOrder, errors::CatchingUp,
    ),
)]
pub(super) async fn show_by_client_order_id(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(name): Path<String>,
) -> Result<Response, Problem> {
    Ok(super::json(&trading::show(&app, trader, &Target::of_client_order_id(&name)?).await?))
}

query! {
    OrdersQuery {
        /// the status filter; default `open`
        status: Option<OrderFilter>,
        /// only those of this symbol
        symbol: Option<String>,
        /// only those that were placed at this time or later
        start as "startTime": Option<When>,
        /// only those that were placed before this time
        end as "endTime": Option<When>,
        page: TwoWayPaging,
        /// the response format; default `json`
        format: Option<Format>,
    }
}

/// Lists orders.
#[utoipa::path(
    get, path = "/v1/order", tag = "orders", operation_id = "listOrders",
    params(OrdersQuery),
    responses(
        (status = 200, description = "the newest first; with `after` the oldest", content((Orders = "application/json"), (String = "text/csv"))),
        errors::UnknownSymbol, errors::CursorLost, errors::InvalidTimes, errors::CatchingUp,
    ),
)]
pub(super) async fn list(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    Query(query): Query<OrdersQuery>,
) -> Result<Response, Problem> {
    List::Orders(Owner::Key(trader.session))
        .check_cursor(&app, trader, &headers, query.page.cursor()?)
        .await?;
    list_of(&app, Some(trader), Owner::Key(trader.session), query)
}

/// The page of an owner's orders that a query asks for.
pub(crate) fn list_of(
    app: &App,
    trader: Option<Trader>,
    owner: Owner,
    OrdersQuery { status, symbol, start, end, page, format }: OrdersQuery,
) -> Result<Response, Problem> {
    const COLUMNS: [&str; 15] = [
        "id",
        "clientOrderId",
        "creationTime",
        "symbol",
        "side",
        "orderType",
        "timeInForce",
        "price",
        "stopPrice",
        "postOnly",
        "quantity",
        "filledQuantity",
        "remainingQuantity",
        "averagePrice",
        "status",
    ];
    let (filter, period) = (status.unwrap_or(OrderFilter::Open), Period { start, end }.range(app)?);
    let (limit, cursor) = (page.paging.limit.of(format), page.cursor()?);
    let instrument = super::instrument_if_given(&app.state(), symbol.as_deref())?;
    let query = OrderQuery { trader, owner, filter, instrument, period, limit };
    let page = match cursor {
        Cursor::Before(before) => query.newest(app, before),
        Cursor::After(after) => query.oldest(app, after),
    };
    let (orders, next) = page.map_err(|error| super::history_unavailable(&error))?;
    let next = next.map(|next| next.to_string());
    Ok(match format.unwrap_or_default() {
        Format::Json => super::json(&Orders { orders, next }),
        Format::Csv => {
            let attributes = exchange_messages::attributes::ALL.iter().map(|attribute| attribute.name);
            csv::response("orders", &COLUMNS.into_iter().chain(attributes).collect::<Vec<_>>(), &orders, next)
        }
    })
}

query! {
    CancelAllQuery {
        /// only those of this symbol
        symbol: Option<String>,
    }
}

/// Cancels all open orders.
#[utoipa::path(
    delete, path = "/v1/order", tag = "orders", operation_id = "cancelAllOrders",
    params(
        CancelAllQuery,
        ("Idempotency-Key" = Option<String>, Header, description = "the request's idempotency key", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the orders were cancelled atomically", body = CancelledAll),
        (status = 409, description = "a request with this Idempotency-Key is in progress"),
        (status = 422, description = "the Idempotency-Key was used for another request"),
        errors::NotPermitted, errors::UnknownSymbol, errors::Unreachable, errors::OutcomeUnknown,
    ),
)]
pub(super) async fn cancel_all(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    Query(CancelAllQuery { symbol }): Query<CancelAllQuery>,
) -> Result<Response, Problem> {
    let key = IdempotencyKey::of_header(&headers)?;
    respond(trading::cancel_all(&app, trader, symbol.as_deref(), key).await)
}

/// Changes an order. It keeps its place in the book if only its quantity falls.
#[utoipa::path(
    put, path = "/v1/order/{id}", tag = "orders", operation_id = "changeOrder", request_body = entry::Change,
    params(
        ("id" = String, Path, description = "the order's id", pattern = "^[0-9]{1,19}$"),
        ("Idempotency-Key" = Option<String>, Header, description = "the request's idempotency key", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the order was changed; this is its state", body = Order),
        (status = 409, description = "the order is already filled, cancelled or changed, or a request with this Idempotency-Key is in progress"),
        (status = 422, description = "rejected by the rules of the exchange, or the Idempotency-Key was used for another request"),
        errors::NotPermitted, errors::UnknownOrder, errors::Unreachable, errors::OutcomeOfKeyUnknown,
    ),
)]
pub(super) async fn change(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let (key, target) = (IdempotencyKey::of_header(&headers)?, Target::of_id(&id)?);
    respond(trading::change(&app, trader, &target, key, Fields::of_body(&body)?).await)
}

/// Changes an order by its client order id.
#[utoipa::path(
    put, path = "/v1/order/byClientOrderId/{clientOrderId}", tag = "orders", operation_id = "changeOrderByClientOrderId", request_body = entry::Change,
    params(
        ("clientOrderId" = String, Path, description = "the client order id", pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$"),
        ("Idempotency-Key" = Option<String>, Header, description = "the request's idempotency key", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the order was changed; this is its state", body = Order),
        (status = 409, description = "the order is already filled, cancelled or changed, or a request with this Idempotency-Key is in progress"),
        (status = 422, description = "rejected by the rules of the exchange, or the Idempotency-Key was used for another request"),
        errors::NotPermitted, errors::UnknownOrder, errors::Unreachable, errors::OutcomeOfKeyUnknown,
    ),
)]
pub(super) async fn change_by_client_order_id(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(name): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let (key, target) = (IdempotencyKey::of_header(&headers)?, Target::of_client_order_id(&name)?);
    respond(trading::change(&app, trader, &target, key, Fields::of_body(&body)?).await)
}

/// Cancels an order.
#[utoipa::path(
    delete, path = "/v1/order/{id}", tag = "orders", operation_id = "cancelOrder",
    params(
        ("id" = String, Path, description = "the order's id", pattern = "^[0-9]{1,19}$"),
        ("Idempotency-Key" = Option<String>, Header, description = "the request's idempotency key", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the order was cancelled; this is its final state", body = Order),
        (status = 409, description = "the order is already filled or cancelled, or a request with this Idempotency-Key is in progress"),
        (status = 422, description = "the Idempotency-Key was used for another request"),
        errors::Malformed, errors::UnknownOrder, errors::Unreachable, errors::OutcomeOfKeyUnknown,
    ),
)]
pub(super) async fn cancel(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let (key, target) = (IdempotencyKey::of_header(&headers)?, Target::of_id(&id)?);
    respond(trading::cancel(&app, trader, &target, key).await)
}

/// Cancels an order by its client order id.
#[utoipa::path(
    delete, path = "/v1/order/byClientOrderId/{clientOrderId}", tag = "orders", operation_id = "cancelOrderByClientOrderId",
    params(
        ("clientOrderId" = String, Path, description = "the client order id", pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$"),
        ("Idempotency-Key" = Option<String>, Header, description = "the request's idempotency key", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the order was cancelled; this is its final state", body = Order),
        (status = 409, description = "the order is already filled or cancelled, or a request with this Idempotency-Key is in progress"),
        (status = 422, description = "the Idempotency-Key was used for another request"),
        errors::Malformed, errors::UnknownOrder, errors::Unreachable, errors::OutcomeOfKeyUnknown,
    ),
)]
pub(super) async fn cancel_by_client_order_id(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(name): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let (key, target) = (IdempotencyKey::of_header(&headers)?, Target::of_client_order_id(&name)?);
    respond(trading::cancel(&app, trader, &target, key).await)
}

/// Sets a dead man's switch, which cancels all open orders unless renewed within the timeout.
#[utoipa::path(
    post, path = "/v1/order/cancelAllAfter", tag = "orders", operation_id = "cancelAllOrdersAfter", request_body = CancelAllAfter,
    responses(
        (status = 200, description = "the exchange has stored the deadline", body = Countdown),
        errors::NotPermitted, errors::Rejected, errors::Unreachable, errors::OutcomeUnknown,
    ),
)]
pub(super) async fn cancel_all_after(
    State(app): State<Arc<App>>,
    trader: Trader,
    body: Bytes,
) -> Result<Response, Problem> {
    respond(trading::cancel_all_after(&app, trader, Fields::of_body(&body)?).await)
}

/// Carries out several requests.
#[utoipa::path(
    post, path = "/v1/order/batch", tag = "orders", operation_id = "batchOrders", request_body = Batch,
    responses(
        (status = 200, description = "each request has its own answer", body = BatchResults),
        (status = 422, description = "the batch has an Idempotency-Key header; give each request its own key instead"),
        (status = 503, description = "this node is catching up with the exchange; nothing was done"),
    ),
)]
pub(super) async fn batch(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    if IdempotencyKey::of_header(&headers)?.is_some() {
        let detail = "the requests of a batch have keys of their own: clientOrderId or idempotencyKey";
        return Err(Problem::rule(crate::idempotency::IDEMPOTENCY_KEY, Code::UnknownField, detail));
    }
    let mut fields = Fields::of_body(&body)?;
    let requests = fields.objects("requests", &BATCH)?;
    fields.finish()?;
    // Charge each request in the batch to the rate limit, except for the one that was charged on arrival. Cap
    // the cost at one second's allowance, or a batch larger than the rate could never pass.
    let count = u32::try_from(requests.len()).unwrap_or(u32::MAX).min(app.settings().max_key_rate);
    trader.count(&app, count - 1)?;
    // Each future sends its request on its first poll, unless it has to wait. `join_all` polls them in batch
    // order.
    let queue = RequestQueue::default();
    let requests = requests.into_iter().map(|request| trading::submit(&app, &queue, trader, request));
    let results = futures_util::future::join_all(requests).await;
    Ok(super::json(&BatchResults { results: results.into_iter().map(BatchResult::from).collect() }))
}
