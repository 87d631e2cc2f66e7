//! Participant-wide endpoints: orders and executions across all of a participant's keys and sessions, and its
//! kill switch.

use super::account::{Executions, ExecutionsQuery};
use super::errors;
use super::fields::{Fields, whole};
use super::guard::Trader;
use super::list_cursor::List;
use super::orders::{CancelledAll, Orders, OrdersQuery};
use super::problem::{Code, Problem};
use super::query::Query;
use super::trading;
use crate::app::App;
use crate::idempotency::IdempotencyKey;
use axum::body::Bytes;
use axum::extract::{Path, RawQuery, State};
use axum::http::HeaderMap;
use axum::response::Response;
use exchange_messages::OrderId;
use exchange_messages::terms::Trading;
use serde::Serialize;
use std::sync::Arc;
use utoipa::ToSchema;

/// A participant's own kill switch.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KillSwitch {
    /// True cancels all the participant's orders and rejects new ones. False allows new orders again.
    on: bool,
}

/// Lists the orders of all keys and sessions of the key's participant.
#[utoipa::path(
    get, path = "/v1/participant/order", tag = "orders", operation_id = "listParticipantOrders",
    params(OrdersQuery),
    responses(
        (status = 200, description = "the newest first; with `after` the oldest", content((Orders = "application/json"), (String = "text/csv"))),
        errors::CursorLost, errors::InvalidTimes, errors::NotPermitted, errors::UnknownSymbol, errors::CatchingUp,
    ),
)]
pub(super) async fn list(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    Query(query): Query<OrdersQuery>,
) -> Result<Response, Problem> {
    let owner = app.state().whole_owner(trader.session);
    List::Orders(owner).check_cursor(&app, trader, &headers, query.page.cursor()?).await?;
    super::orders::list_of(&app, Some(trader), owner, query)
}

/// Lists the executions of all keys and sessions of the key's participant, of any day.
#[utoipa::path(
    get, path = "/v1/participant/execution", tag = "account", operation_id = "listParticipantExecutions",
    params(ExecutionsQuery),
    responses(
        (status = 200, description = "the newest first; with `after` the oldest", content((Executions = "application/json"), (String = "text/csv"))),
        errors::UnknownSymbol, errors::CursorLost, errors::InvalidTimes, errors::CatchingUp,
    ),
)]
pub(super) async fn executions(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    Query(query): Query<ExecutionsQuery>,
) -> Result<Response, Problem> {
    let owner = app.state().whole_owner(trader.session);
    List::Executions(owner).check_cursor(&app, trader, &headers, query.page.cursor()?).await?;
    super::account::executions_of(&app, trader, owner, query)
}

/// Cancels the open orders of all keys and sessions of the key's participant.
#[utoipa::path(
    delete, path = "/v1/participant/order", tag = "orders", operation_id = "cancelParticipantOrders",
    params(("Idempotency-Key" = Option<String>, Header, description = "the request's idempotency key", pattern = "^[!-~]{1,128}$")),
    responses(
        (status = 200, description = "the orders were cancelled atomically", body = CancelledAll),
        errors::Malformed, errors::NotPermitted, errors::Rejected, errors::Unreachable, errors::OutcomeUnknown,
    ),
)]
pub(super) async fn cancel_all(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    // Reject all query parameters. Silently ignoring a filter would cancel more orders than the client
    // intended.
    Fields::of_query(query.as_deref())?.finish()?;
    send(&app, trader, &headers, None, None).await
}

/// Cancels an order of any key or session of the key's participant.
#[utoipa::path(
    delete, path = "/v1/participant/order/{id}", tag = "orders", operation_id = "cancelParticipantOrder",
    params(
        ("id" = String, Path, description = "the order's id", pattern = "^[0-9]{1,19}$"),
        ("Idempotency-Key" = Option<String>, Header, description = "the request's idempotency key", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the order is cancelled", body = CancelledAll),
        (status = 404, description = "the participant has no such open order"),
        errors::NotPermitted, errors::Rejected, errors::Unreachable, errors::OutcomeUnknown,
    ),
)]
pub(super) async fn cancel(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    // Reject id 0, which in a mass cancel would select all orders.
    let order = whole(&id).filter(|id| *id != 0).map(OrderId);
    let order =
        order.ok_or_else(|| Problem::not_found(Code::UnknownOrder, "an order's id is a number above 0"))?;
    send(&app, trader, &headers, Some(order), None).await.map_err(|problem| match problem.code {
        Code::OrderChanged => {
            Problem::not_found(Code::UnknownOrder, format!("this participant has no open order {order}"))
        }
        _ => problem,
    })
}

/// Turns the participant's own kill switch on or off.
#[utoipa::path(
    post, path = "/v1/participant/killSwitch", tag = "orders", operation_id = "turnKillSwitch", request_body = KillSwitch,
    params(("Idempotency-Key" = Option<String>, Header, description = "the request's idempotency key", pattern = "^[!-~]{1,128}$")),
    responses(
        (status = 200, description = "the switch is set", body = CancelledAll),
        errors::NotPermitted, errors::Rejected, errors::Unreachable, errors::OutcomeUnknown,
    ),
)]
pub(super) async fn turn_kill_switch(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_body(&body)?;
    let is_on = Fields::required("on", fields.optional_flag("on")?)?;
    fields.finish()?;
    send(&app, trader, &headers, None, Some(if is_on { Trading::Stopped } else { Trading::Allowed })).await
}

async fn send(
    app: &App,
    trader: Trader,
    headers: &HeaderMap,
    only: Option<OrderId>,
    trading: Option<Trading>,
) -> Result<Response, Problem> {
    let key = IdempotencyKey::of_header(headers)?;
    let cancelled = trading::cancel_for_participant(app, trader, key, only, trading).await?;
    Ok(super::json(&CancelledAll { cancelled }))
}
