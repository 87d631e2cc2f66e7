//! The HTTP API for shops, buyers and the provider's webhooks.
//!
//! Handlers never move money. They commit a request or event to the database before responding, and wake the
//! executor. Accepted work therefore survives a crash, or an outage of the provider or the wallet.

mod accounts;
mod buyers;
mod checkouts;
mod in_progress;
mod once;
mod openapi;
mod pay_outs;
mod problem;
mod refunds;
mod releases;
mod requests;
pub(crate) mod responses;
pub(crate) mod values;

use crate::database::{Connection, DatabaseError};
use crate::executor::{App, receive};
use crate::logins::{Caller, LiveLogins};
use crate::provider::WebhookError;
use crate::staff::reader::Reader;
use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use in_progress::InProgress;
use once::Request;
use problem::Problem;
use responses::json;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The maximum body size, enough for a webhook or a checkout with 100 orders.
const MAX_BODY: usize = 256 << 10;

/// The state shared by the API's handlers.
#[derive(Clone, Debug)]
pub(crate) struct Api {
    app: Arc<App>,
    logins: LiveLogins,
    in_progress: InProgress,
    /// Separate connections for long reads, which would otherwise delay payments.
    reader: Reader,
}

/// The routes of the service.
pub(crate) fn router(app: Arc<App>, logins: LiveLogins, database: &str) -> Router {
    openapi::routes()
        .fallback(|| async {
            Problem::new(StatusCode::NOT_FOUND, "notFound", "there is no such endpoint: see /v1/openapi.json")
        })
        .method_not_allowed_fallback(|| async {
            let detail = "this endpoint supports only the methods in the Allow header";
            Problem::new(StatusCode::METHOD_NOT_ALLOWED, "methodNotAllowed", detail)
        })
        .layer(DefaultBodyLimit::max(MAX_BODY))
        .layer(axum::middleware::map_response(problem::replace_rejection))
        .with_state(Api { app, logins, in_progress: InProgress::default(), reader: Reader::new(database) })
}

impl Api {
    fn caller(&self, headers: &HeaderMap) -> Result<Caller, Problem> {
        let logins = self.logins.current();
        let caller = http_common::server::bearer_token(headers).and_then(|token| logins.caller(token));
        caller.cloned().ok_or_else(|| {
            Problem::new(
                StatusCode::UNAUTHORIZED,
                "unauthorized",
                "send Authorization: Bearer and a token of the service",
            )
        })
    }

    /// Authenticates the caller, and checks that it may act for sellers.
    fn sellers_caller(&self, headers: &HeaderMap) -> Result<Caller, Problem> {
        let caller = self.caller(headers)?;
        if !self.logins.current().may_act_for_sellers(&caller) {
            let detail = "this caller may not act for sellers: add it to pay_out.callers or admin_callers of the service's configuration";
            return Err(Problem::new(StatusCode::FORBIDDEN, "notPermitted", detail));
        }
        Ok(caller)
    }

    /// Authenticates the caller, and checks that it may request pay-outs and onboard sellers.
    fn pay_out_caller(&self, headers: &HeaderMap) -> Result<Caller, Problem> {
        if self.app.policies.pay_out.is_none() {
            self.caller(headers)?;
            let detail = "the service pays nothing out: its configuration has no [pay_out]";
            return Err(Problem::new(StatusCode::FORBIDDEN, "payOutsDisabled", detail));
        }
        self.sellers_caller(headers)
    }

    /// Runs a database read and returns its result as a JSON response.
    async fn read<T: serde::Serialize + Send + 'static>(
        &self,
        work: impl FnOnce(&mut Connection) -> Result<T, Problem> + Send + 'static,
    ) -> Result<Response, Problem> {
        Ok(json_response(200, json(self.app.database.run(work).await?).to_string()))
    }

    /// Executes a request idempotently, and wakes the executor.
    async fn answer(
        &self,
        request: Request,
        work: impl FnOnce(&mut Connection) -> Result<(u32, String), Problem> + Send + 'static,
    ) -> Result<Response, Problem> {
        let (status, body) = request.carry_out(&self.app.database, &self.in_progress, work).await?;
        self.app.wake.notify_one();
        Ok(json_response(status, body))
    }
}

fn json_response(status: u32, body: String) -> Response {
    let status = u16::try_from(status).ok().and_then(|status| StatusCode::from_u16(status).ok());
    (status.unwrap_or_default(), [(CONTENT_TYPE, "application/json")], body).into_response()
}

/// Receive an event of the provider
///
/// Only the provider calls this. The path ends with `provider.name` of the configuration.
#[utoipa::path(
    post, path = "/v1/webhooks/{provider}", tag = "Without a token", operation_id = "receiveProviderEvent",
    params(("provider" = String, Path, example = "sandbox"), ("Stripe-Signature" = String, Header)),
    request_body(content = Object, content_type = "application/json"),
    responses(
        (status = 200, description = "The event is ignored: its `livemode` is not that of the key."),
        (status = 204, description = "The event is stored."),
    ),
)]
async fn webhook(
    State(api): State<Api>,
    Path(provider): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<StatusCode, Problem> {
    let app = &api.app;
    if provider != app.provider_name {
        return Err(Problem::new(StatusCode::NOT_FOUND, "unknownProvider", "there is no such provider"));
    }
    let signature = headers.get("Stripe-Signature").and_then(|value| value.to_str().ok()).unwrap_or_default();
    let now = app.now();
    let event = match app.provider.event(signature, &body, now) {
        Ok(event) => event,
        // Acknowledge and ignore the event. After an error, the provider would retry for days and then
        // disable the endpoint.
        Err(WebhookError::OtherMode) => {
            app.events_of_other_mode.fetch_add(1, Ordering::Relaxed);
            return Ok(StatusCode::OK);
        }
        Err(error) => {
            tracing::warn!(provider, "a webhook is refused: {error}");
            return Err(Problem::new(StatusCode::BAD_REQUEST, "invalidWebhook", error.to_string()));
        }
    };
    let (content, clearing) = (String::from_utf8_lossy(&body).into_owned(), app.clearing());
    let store =
        move |connection: &mut Connection| receive(connection, &provider, &event, &content, &clearing, now);
    app.database.run(store).await.map_err(|error: DatabaseError| Problem::from(error))?;
    app.wake.notify_one();
    Ok(StatusCode::NO_CONTENT)
}
