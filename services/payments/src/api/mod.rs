//! The service over HTTP: for shops, for buyers, for the provider's webhooks.

mod in_progress;
mod once;
mod pay_outs;
mod problem;
mod requests;

use crate::database::stories;
use crate::database::{Connection, DatabaseError, checkouts};
use crate::executor::{App, apply, receive};
use crate::pay_in::{Checkout, Input, Order, OrderStatus, Refund, RefundError, RefundState};
use crate::shop_webhooks::events;
use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::header::{AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE, LOCATION, REFERRER_POLICY};
use axum::http::{HeaderMap, HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use in_progress::InProgress;
use once::Request;
pub(crate) use pay_outs::{dispute_json, pay_out_json};
use problem::Problem;
use requests::{NewPayment, NewRefund, payable};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The longest body: a checkout with a hundred orders, or a webhook.
const MAX_BODY: usize = 256 << 10;

/// The service and who may call it.
#[derive(Clone, Debug)]
pub(crate) struct Api {
    app: Arc<App>,
    /// Names of callers by the hash of their token, so that the time of a lookup reveals nothing about tokens.
    callers: Arc<BTreeMap<Vec<u8>, String>>,
    in_progress: InProgress,
}

fn hash(text: &str) -> Vec<u8> {
    digest(&SHA256, text.as_bytes()).as_ref().to_vec()
}

/// The routes of the service.
pub(crate) fn router(app: Arc<App>, callers: &BTreeMap<String, String>) -> Router {
    let callers = callers.iter().map(|(name, token)| (hash(token), name.clone())).collect();
    Router::new()
        .route("/v1/payments", post(create))
        .route("/v1/payments/{id}", get(show))
        .route("/v1/payments/{id}/refunds", post(refund))
        .route("/v1/webhooks/{provider}", post(webhook))
        .merge(pay_outs::routes())
        .route("/pay/{id}", get(pay))
        .route("/return/{id}", get(returned))
        .fallback(|| async { Problem::new(StatusCode::NOT_FOUND, "notFound", "there is no such address") })
        .layer(DefaultBodyLimit::max(MAX_BODY))
        .with_state(Api { app, callers: Arc::new(callers), in_progress: InProgress::default() })
}

impl Api {
    fn caller(&self, headers: &HeaderMap) -> Result<String, Problem> {
        let token = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.strip_prefix("Bearer "));
        let caller = token.and_then(|token| self.callers.get(&hash(token.trim())));
        caller.cloned().ok_or_else(|| {
            Problem::new(
                StatusCode::UNAUTHORIZED,
                "unauthorized",
                "send Authorization: Bearer and a token of the service",
            )
        })
    }

    /// Carries a request out once, and wakes the executor.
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

/// A payment order as answers and webhooks show it.
pub(crate) fn order_json(checkout: &Checkout, order: &Order) -> Value {
    let status = OrderStatus::NAMES.iter().find(|(status, _)| *status == order.status).map(|(_, name)| *name);
    json!({
        "payment_order_id": order.id,
        "checkout_id": checkout.id,
        "seller_account": order.seller,
        "amount": order.amount.to_text(checkout.currency),
        "commission": order.commission.as_ref().map(|commission| commission.amount.to_text(checkout.currency)),
        "held_amount": order.held_amount().to_text(checkout.currency),
        "held_until": order.held.filter(|_| !order.held_amount().is_zero()).map(|held| held.until.to_string()),
        "currency": checkout.currency.code(),
        "payment_order_status": status,
        "ledger_updated": order.ledger_updated,
        "wallet_updated": order.wallet_updated,
        "refunds": checkout.refunds.iter().filter(|refund| refund.order.as_ref() == Some(&order.id))
            .map(|refund| refund_json(checkout, refund)).collect::<Vec<_>>(),
    })
}

fn refund_json(checkout: &Checkout, refund: &Refund) -> Value {
    let state = RefundState::NAMES.iter().find(|(state, _)| *state == refund.state).map(|(_, name)| *name);
    json!({
        "refund_id": refund.name,
        "payment_order_id": refund.order,
        "amount": refund.amount.map(|amount| amount.to_text(checkout.currency)),
        "currency": checkout.currency.code(),
        "refund_status": state,
    })
}

fn checkout_json(checkout: &Checkout, public_url: &str) -> Value {
    json!({
        "checkout_id": checkout.id,
        "payment_url": format!("{public_url}/pay/{}", checkout.id),
        "is_payment_done": checkout.orders.iter().all(|order| order.status == OrderStatus::Success),
        "payment_orders": checkout.orders.iter().map(|order| order_json(checkout, order)).collect::<Vec<_>>(),
    })
}

async fn create(State(api): State<Api>, headers: HeaderMap, body: Bytes) -> Result<Response, Problem> {
    let caller = api.caller(&headers)?;
    let mut payment = NewPayment::read(&body)?;
    let app = Arc::clone(&api.app);
    let request = Request::new(caller, "/v1/payments", &headers, &body, app.now())?;
    for order in &payment.orders {
        if let Some(refusal) = app.provider.refusal(order.amount, payment.currency) {
            return Err(Problem::field("amount", format!("is not possible: {refusal}")));
        }
    }
    pay_outs::set_commissions(&mut payment, app.policies.commission.as_ref())?;
    let (shared, known) = (Arc::clone(&app), request.clone());
    api.answer(request, move |connection| create_checkout(connection, &shared, &known, payment)).await
}

/// Stores a checkout with everything that belongs to it, or nothing.
fn create_checkout(
    connection: &mut Connection,
    app: &App,
    request: &Request,
    payment: NewPayment,
) -> Result<(u32, String), Problem> {
    let conflict = |code, detail: String| Problem::new(StatusCode::UNPROCESSABLE_ENTITY, code, detail);
    let now = request.at;
    let checkout = Checkout {
        id: payment.checkout_id.clone(),
        currency: payment.currency,
        orders: payment.orders,
        sessions: Vec::new(),
        refunds: Vec::new(),
        created_at: now,
        pay_until: now.after(app.pay_within),
        accepted: None,
        wants_page: false,
        failures: 0,
        due: Some(now),
        stopped: None,
    };
    let details = checkouts::Details {
        buyer_info: payment.buyer_info,
        seller_info: payment.seller_info,
        credit_card_info: payment.credit_card_info,
        buyer_account: payment.buyer_account,
        provider: app.provider_name.clone(),
        request_digest: request.digest.clone(),
    };
    let known = checkouts::digest_of(connection, &checkout.id)?;
    let status = match known {
        Some(known) if known == request.digest => 200,
        Some(_) => {
            let detail =
                format!("checkout {} exists with other fields: give each checkout its own id", checkout.id);
            return Err(Problem {
                field: Some("checkout_id".to_owned()),
                ..conflict("checkoutExists", detail)
            });
        }
        None => {
            pay_outs::check_limits(connection, app.policies.verification.as_ref(), &checkout)?;
            if !checkouts::create(connection, &checkout, &details)? {
                let detail = "a payment order with one of these ids exists already: give each order its own"
                    .to_owned();
                return Err(Problem {
                    field: Some("payment_order_id".to_owned()),
                    ..conflict("orderExists", detail)
                });
            }
            events::assign(connection, &checkout.id, &request.caller)?;
            // The provider may know this checkout from a time that a restored backup lacks.
            for webhook in stories::open_webhooks(connection, &checkout.id)? {
                if let Ok(event) = app.provider.read_event(webhook.content.as_bytes())
                    && let Some(input) = event.input
                {
                    apply(connection, &checkout.id, input, &app.clearing(), now)?;
                }
                stories::finish_webhook(connection, &webhook.id, now)?;
            }
            201
        }
    };
    let present = checkouts::load(connection, &checkout.id)?.unwrap_or(checkout);
    Ok((status, checkout_json(&present, &app.public_url).to_string()))
}

/// Returns money of an order to the buyer, once for each `refund_id`.
async fn refund(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(order): Path<String>,
    body: Bytes,
) -> Result<Response, Problem> {
    let caller = api.caller(&headers)?;
    let wanted = NewRefund::read(&body)?;
    let (clearing, now) = (api.app.clearing(), api.app.now());
    let address = format!("/v1/payments/{order}/refunds");
    let request = Request::new(caller, &address, &headers, &body, now)?;
    let work = move |connection: &mut Connection| {
        let unknown = || {
            Problem::new(StatusCode::NOT_FOUND, "unknownPayment", "there is no payment order with this id")
        };
        let id = checkouts::find(connection, &order)?.ok_or_else(unknown)?;
        let before = checkouts::load(connection, &id)?.ok_or_else(unknown)?;
        pay_outs::refuse_disputed(connection, &id)?;
        let mut checkout = before.clone();
        let amount = wanted.amount.as_deref().map(|amount| payable(amount, checkout.currency)).transpose()?;
        let is_known = checkout.refunds.iter().any(|refund| refund.name == wanted.id);
        let currency = checkout.currency;
        let refund = checkout.request_refund(&wanted.id, &order, amount, now).map_err(|error| {
            let (code, field) = match error {
                RefundError::NotPaid => ("notPaid", "payment_order_id"),
                RefundError::TooMuch { .. } => ("refundTooLarge", "amount"),
                RefundError::NameUsed => ("refundExists", "refund_id"),
            };
            let left = if let RefundError::TooMuch { left } = error {
                format!(": {} {currency}", left.to_text(currency))
            } else {
                String::new()
            };
            let problem = Problem::new(StatusCode::UNPROCESSABLE_ENTITY, code, format!("{error}{left}"));
            Problem { field: Some(field.to_owned()), ..problem }
        })?;
        let refund = refund.clone();
        checkouts::store(connection, &before, &checkout, &clearing, now)?;
        Ok((if is_known { 200 } else { 201 }, refund_json(&checkout, &refund).to_string()))
    };
    api.answer(request, work).await
}

async fn show(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    api.caller(&headers)?;
    let checkout = load(&api.app, id.clone()).await?;
    let order = checkout.orders.iter().find(|order| order.id == id);
    let body = match order {
        Some(order) if checkout.id != id => order_json(&checkout, order),
        _ => checkout_json(&checkout, &api.app.public_url),
    };
    Ok(json_response(200, body.to_string()))
}

async fn load(app: &App, id: String) -> Result<Checkout, Problem> {
    let find = move |connection: &mut Connection| match checkouts::find(connection, &id)? {
        Some(checkout) => checkouts::load(connection, &checkout),
        None => Ok::<_, DatabaseError>(None),
    };
    let found = app.database.run(find).await?;
    found.ok_or_else(|| {
        Problem::new(StatusCode::NOT_FOUND, "unknownPayment", "there is no payment with this id")
    })
}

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
    let event = app.provider.event(signature, &body, now).map_err(|error| {
        tracing::warn!(provider, "a webhook is refused: {error}");
        Problem::new(StatusCode::BAD_REQUEST, "invalidWebhook", error.to_string())
    })?;
    let (content, clearing) = (String::from_utf8_lossy(&body).into_owned(), app.clearing());
    let store =
        move |connection: &mut Connection| receive(connection, &provider, &event, &content, &clearing, now);
    app.database.run(store).await.map_err(|error: DatabaseError| Problem::from(error))?;
    app.wake.notify_one();
    Ok(StatusCode::NO_CONTENT)
}

/// Sends the buyer to the provider's page.
async fn pay(State(api): State<Api>, Path(id): Path<String>) -> Result<Response, Problem> {
    let checkout = load(&api.app, id).await?;
    if let Some(page) = checkout.page() {
        return Ok((StatusCode::SEE_OTHER, [(LOCATION, page), (CACHE_CONTROL, "no-store")]).into_response());
    }
    notify(&api.app, &checkout, Input::PageWanted).await?;
    Ok(page(&checkout))
}

/// Shows the buyer what became of the payment. That they come back does not say that they have paid.
async fn returned(State(api): State<Api>, Path(id): Path<String>) -> Result<Response, Problem> {
    let checkout = load(&api.app, id).await?;
    notify(&api.app, &checkout, Input::BuyerReturned).await?;
    Ok(page(&checkout))
}

async fn notify(app: &App, checkout: &Checkout, input: Input) -> Result<(), Problem> {
    if checkout.is_decided() {
        return Ok(());
    }
    let (id, clearing, now) = (checkout.id.clone(), app.clearing(), app.now());
    app.database
        .run(move |connection| apply(connection, &id, input, &clearing, now))
        .await
        .map_err(|error: DatabaseError| Problem::from(error))?;
    app.wake.notify_one();
    Ok(())
}

const SECURITY: [(HeaderName, &str); 3] = [
    (
        axum::http::header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'",
    ),
    (REFERRER_POLICY, "no-referrer"),
    (CACHE_CONTROL, "no-store"),
];

/// A page that needs no script: it asks again by itself until the outcome is known.
fn page(checkout: &Checkout) -> Response {
    let is_done = checkout.orders.iter().all(|order| order.status == OrderStatus::Success);
    let (title, text) = if is_done || checkout.accepted.is_some() {
        ("Thank you", "Your payment has arrived.")
    } else if checkout.is_decided() {
        ("Not paid", "Nothing was charged, or it is returned to you. Go back to the shop to try again.")
    } else {
        ("One moment", "The payment is in progress.")
    };
    let refresh = if checkout.is_decided() || checkout.accepted.is_some() {
        ""
    } else {
        "<meta http-equiv=refresh content=2>"
    };
    let total = checkout.total().to_text(checkout.currency);
    let html = format!(
        "<!doctype html><html lang=en><meta charset=utf-8><meta name=viewport content=\"width=device-width\">{refresh}<title>{title}</title>\
         <style>body{{font:1.1rem system-ui;max-width:30rem;margin:15vh auto;padding:0 1rem}}</style>\
         <main><h1>{title}</h1><p>{text}</p><p>{total} {}</p></main></html>",
        checkout.currency
    );
    (StatusCode::OK, SECURITY, [(CONTENT_TYPE, "text/html; charset=utf-8")], html).into_response()
}
