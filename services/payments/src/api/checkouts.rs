//! The endpoints with which shops create, read, list and cancel checkouts.
//!
//! Creation is atomic and idempotent on the checkout id. It needs only the database: the executor contacts
//! the provider and the wallet afterwards.
//!
//! Checkouts and payment orders have separate id spaces, so the same id may name one of each.

use super::once::{IdempotencyKey, REPEATED, Request};
use super::problem::Problem;
use super::requests::{self, NewPayment};
use super::responses::{self, CheckoutPage, PaymentOrder, json};
use super::values::Id;
use super::{Api, Caller};
use crate::database::stories::{self, Fact};
use crate::database::{Connection, account_checks, checkouts};
use crate::executor::{App, replay_pages};
use crate::pay_in::{Checkout, Failure, FailureCode};
use crate::policies::CommissionPolicy;
use crate::shop_webhooks::events;
use crate::time::Time;
use axum::body::Bytes;
use axum::extract::{Path, RawQuery, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// Unpaid checkouts count towards the limit on what a seller may receive before full verification. A checkout
/// that has been unpaid for this long may be cancelled, so that a newer one fits under the limit.
const ABANDONED_AFTER: Duration = Duration::from_secs(30 * 60);
/// The maximum number of checkouts per list response.
const LONGEST_LIST: u32 = 100;

pub(super) fn unknown(what: &str) -> Problem {
    Problem::new(StatusCode::NOT_FOUND, "unknownPayment", format!("this caller has no {what} with this id"))
}

/// The checkout with this id, if the caller may use it.
fn find(connection: &mut Connection, caller: &Caller, id: &str) -> Result<Option<Checkout>, Problem> {
    let may_use = caller.may_use(checkouts::caller(connection, id)?.as_deref());
    Ok(if may_use { checkouts::load(connection, id)? } else { None })
}

/// The checkout of the order with this id, if the caller may use it.
pub(super) fn find_by_order(
    connection: &mut Connection,
    caller: &Caller,
    order: &str,
) -> Result<Option<Checkout>, Problem> {
    checkouts::of_order(connection, order)?.map_or(Ok(None), |id| find(connection, caller, &id))
}

/// Create a checkout
///
/// Send the buyer to its `payment_url`. Deliver when an order is `SUCCESS`: wait for the webhook, or poll.
#[utoipa::path(
    post, path = "/v1/payments", tag = "Payments", operation_id = "createCheckout", params(IdempotencyKey),
    request_body(content = requests::NewCheckout, example = json!({
        "checkout_id": "c-1", "buyer_email": "buyer@example.com", "return_url": "https://shop.example/thanks", "cancel_url": "https://shop.example/cart",
        "payment_orders": [{"payment_order_id": "o-1", "name": "Teapot", "seller_account": "alice", "amount": "100.00", "currency": "EUR"}],
    })),
    responses(
        (status = 201, description = "The checkout is stored.", body = responses::Checkout, example = json!({
            "checkout_id": "c-1", "checkout_status": "OPEN", "created_at": "2026-12-24T09:30:00.000Z", "pay_until": "2026-12-25T09:30:00.000Z",
            "payment_url": "https://pay.shop.example/pay/c-1?secret=Wq3kX0vZ8bT1nR5yLm7cJd2H", "is_payment_done": false,
            "payment_orders": [{
                "payment_order_id": "o-1", "checkout_id": "c-1", "name": "Teapot", "seller_account": "alice", "amount": "100.00", "currency": "EUR",
                "commission": null, "held_amount": "0.00", "held_until": null, "payment_order_status": "NOT_STARTED",
                "failure_code": null, "failure_reason": null, "ledger_updated": false, "wallet_updated": false, "refunds": [],
            }],
        })),
        (status = 200, description = REPEATED, body = responses::Checkout),
    ),
)]
pub(super) async fn create(
    State(api): State<Api>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let caller = api.caller(&headers)?;
    let mut payment = NewPayment::read(&body)?;
    let app = Arc::clone(&api.app);
    let request = Request::new(caller.name.clone(), "/v1/payments", &headers, &body, app.now())?;
    for order in &payment.orders {
        requests::check_amount(&*app.provider, order.amount, payment.currency)?;
    }
    set_commissions(&mut payment, app.policies.commission.as_ref())?;
    let known = request.clone();
    api.answer(request, move |connection| create_checkout(connection, &app, &caller, &known, payment)).await
}

/// Sets the marketplace's commission on each order.
fn set_commissions(payment: &mut NewPayment, policy: Option<&CommissionPolicy>) -> Result<(), Problem> {
    let currency = payment.currency;
    for (order, share) in payment.orders.iter_mut().zip(&payment.shares) {
        if policy.is_none() && share.is_some() {
            let detail = "is not possible here: the service's [commission] names no account for it";
            return Err(Problem::field("commission", detail));
        }
        order.commission = policy.and_then(|policy| policy.of(*share, order.amount, currency));
        if order.commission.as_ref().is_some_and(|commission| commission.account == order.seller) {
            order.commission = None;
        }
    }
    Ok(())
}

/// Atomically stores a checkout with its orders. A repeat of the same request returns the existing checkout.
fn create_checkout(
    connection: &mut Connection,
    app: &App,
    caller: &Caller,
    request: &Request,
    payment: NewPayment,
) -> Result<(u32, String), Problem> {
    let (id, now) = (payment.checkout_id, request.at);
    if let Some(known) = checkouts::digest_of(connection, &id)? {
        let same = find(connection, caller, &id)?.filter(|_| known == request.digest).ok_or_else(|| {
            let detail = format!(
                "checkout {id} exists with other fields, or of another caller: give each checkout its own id"
            );
            Problem::rejected("checkoutExists", "checkout_id", detail)
        })?;
        return Ok((200, json(responses::Checkout::new(&same, &app.links)).to_string()));
    }
    let new = Checkout::new(id, payment.currency, payment.orders, now, now.after(app.pay_within));
    let checkout = Checkout { visit: payment.visit, ..new };
    check_limits(connection, app, &checkout)?;
    if let Some(least) =
        app.provider.minimum_charge(checkout.currency).filter(|least| checkout.total() < *least)
    {
        let least = format!("{} {}", least.to_text(checkout.currency), checkout.currency);
        let detail = format!("the orders must add up to {least} or more: the provider charges no less");
        return Err(Problem::rejected("amountTooSmall", "amount", detail));
    }
    let details = checkouts::Details {
        buyer_info: payment.buyer_info,
        seller_info: payment.seller_info,
        credit_card_info: payment.credit_card_info,
        buyer_account: payment.buyer_account,
        provider: app.provider_name.clone(),
        request_digest: request.digest.clone(),
    };
    if !checkouts::create(connection, &checkout, &details)? {
        let detail = "a payment order with one of these ids exists already: give each order its own";
        return Err(Problem::rejected("orderExists", "payment_order_id", detail));
    }
    events::assign(connection, &checkout.id, &caller.name)?;
    replay_pages(connection, &*app.provider, &checkout.id, &app.clearing(), now)?;
    let stored = checkouts::load(connection, &checkout.id)?.unwrap_or(checkout);
    Ok((201, json(responses::Checkout::new(&stored, &app.links)).to_string()))
}

/// Rejects a checkout that would take a seller over its verification limit.
///
/// Unpaid checkouts count towards the limit, or several buyers could exceed it together. Abandoned checkouts
/// are cancelled until the new one fits. If it still does not fit, the rejection rolls those cancellations
/// back.
fn check_limits(connection: &mut Connection, app: &App, checkout: &Checkout) -> Result<(), Problem> {
    let Some(limits) = &app.policies.verification else { return Ok(()) };
    let sellers: Vec<_> = checkout.orders.iter().map(|order| (order.seller.as_str(), order.amount)).collect();
    let (currency, now) = (checkout.currency, checkout.created_at);
    // The loop terminates because each iteration cancels one checkout.
    'check: while let Some((account, rejection)) =
        account_checks::rejection(connection, limits, &sellers, currency)?
    {
        for id in checkouts::unpaid(connection, &account, currency.code(), now.before(ABANDONED_AFTER))? {
            let Some(abandoned) = checkouts::load(connection, &id)?.filter(|old| !old.has_payment()) else {
                continue;
            };
            let failure = FailureCode::Abandoned
                .because(format!("it stayed unpaid, and a newer checkout needed the limit of {account}"));
            fail(connection, app, &abandoned, failure, now)?;
            continue 'check;
        }
        return Err(Problem::rejected(
            "notVerified",
            "seller_account",
            format!("the account {account} {rejection}"),
        ));
    }
    Ok(())
}

fn fail(
    connection: &mut Connection,
    app: &App,
    before: &Checkout,
    failure: Failure,
    now: Time,
) -> Result<Checkout, Problem> {
    let (mut checkout, text) = (before.clone(), format!("the checkout is cancelled: {}", failure.reason));
    checkout
        .cancel(failure, now)
        .map_err(|error| Problem::rejected("alreadyPaid", "checkout_id", error.to_string()))?;
    if checkout != *before {
        checkouts::store(connection, before, &checkout, &app.clearing(), now)?;
        events::publish(connection, before, &checkout, now)?;
        stories::record(connection, &checkout.id, now, &Fact::Request.note(text))?;
    }
    Ok(checkout)
}

/// Cancel an unpaid checkout
///
/// Its orders fail with the code `cancelled`. A payment that still arrives is refunded.
#[utoipa::path(
    post, path = "/v1/checkouts/{id}/cancel", tag = "Payments", operation_id = "cancelCheckout",
    params(("id" = Id, Path, example = "c-1"), IdempotencyKey),
    responses((status = 200, description = "The checkout is cancelled, or had failed before.", body = responses::Checkout)),
)]
pub(super) async fn cancel(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let (caller, app) = (api.caller(&headers)?, Arc::clone(&api.app));
    let request =
        Request::new(caller.name.clone(), &format!("/v1/checkouts/{id}/cancel"), &headers, b"", app.now())?;
    let work = move |connection: &mut Connection| {
        let checkout = find(connection, &caller, &id)?.ok_or_else(|| unknown("checkout"))?;
        let failure = FailureCode::Cancelled.because(format!("{} has cancelled it", caller.name));
        let checkout = fail(connection, &app, &checkout, failure, app.now())?;
        Ok((200, json(responses::Checkout::new(&checkout, &app.links)).to_string()))
    };
    api.answer(request, work).await
}

/// Get a checkout
#[utoipa::path(
    get, path = "/v1/checkouts/{id}", tag = "Payments", operation_id = "getCheckout", params(("id" = Id, Path, example = "c-1")),
    responses((status = 200, description = "The checkout.", body = responses::Checkout)),
)]
pub(super) async fn show(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let (caller, links) = (api.caller(&headers)?, api.app.links.clone());
    api.read(move |connection| {
        find(connection, &caller, &id)?
            .map(|checkout| responses::Checkout::new(&checkout, &links))
            .ok_or_else(|| unknown("checkout"))
    })
    .await
}

fn order_in(checkout: &Checkout, id: &str) -> Option<PaymentOrder> {
    checkout.order(id).map(|order| PaymentOrder::new(checkout, order))
}

/// Get a payment order and its refunds
#[utoipa::path(
    get, path = "/v1/payment-orders/{id}", tag = "Payments", operation_id = "getPaymentOrder", params(("id" = Id, Path, example = "o-1")),
    responses((status = 200, description = "The order.", body = PaymentOrder)),
)]
pub(super) async fn show_order(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let caller = api.caller(&headers)?;
    api.read(move |connection| {
        let checkout = find_by_order(connection, &caller, &id)?;
        checkout.and_then(|checkout| order_in(&checkout, &id)).ok_or_else(|| unknown("payment order"))
    })
    .await
}

/// A checkout, or an order, which has `payment_order_id`.
#[derive(serde::Serialize, utoipa::ToSchema)]
#[serde(untagged)]
enum CheckoutOrOrder {
    Checkout(Box<responses::Checkout>),
    Order(Box<PaymentOrder>),
}

/// Get a checkout or an order
///
/// The id is that of a checkout, of an order, or the provider's id of a checkout session or payment.
#[utoipa::path(
    get, path = "/v1/payments/{id}", tag = "Payments", operation_id = "findPayment", params(("id" = String, Path, example = "o-1")),
    responses((status = 200, description = "The order for an order's id, otherwise the checkout.", body = CheckoutOrOrder)),
)]
pub(super) async fn show_either(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let (caller, links) = (api.caller(&headers)?, api.app.links.clone());
    let whole = move |checkout| CheckoutOrOrder::Checkout(responses::Checkout::new(&checkout, &links).into());
    api.read(move |connection| match (find(connection, &caller, &id)?, find_by_order(connection, &caller, &id)?) {
        (Some(checkout), Some(other)) if other.id != checkout.id => {
            let detail = format!(
                "{id} is a checkout, and an order of the checkout {}: ask /v1/checkouts/{id} or /v1/payment-orders/{id}",
                other.id
            );
            Err(Problem::new(StatusCode::CONFLICT, "ambiguousId", detail))
        }
        (Some(checkout), _) => Ok(whole(checkout)),
        (None, Some(checkout)) => order_in(&checkout, &id).map(|order| CheckoutOrOrder::Order(order.into())).ok_or_else(|| unknown("payment")),
        (None, None) => {
            let found = checkouts::find(connection, &id)?.map_or(Ok(None), |id| find(connection, &caller, &id))?;
            found.map(whole).ok_or_else(|| unknown("payment"))
        }
    })
    .await
}

#[derive(Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct ListQuery {
    /// Only checkouts with this status.
    #[param(value_type = Option<responses::CheckoutStatus>)]
    status: Option<String>,
    /// Checkouts per page.
    #[param(value_type = Option<i32>, minimum = 1, maximum = 100, default = 100)]
    limit: Option<String>,
    /// The `next` of the previous page.
    #[param(value_type = Option<Id>)]
    before: Option<String>,
}

/// List checkouts
#[utoipa::path(
    get, path = "/v1/checkouts", tag = "Payments", operation_id = "listCheckouts", params(ListQuery),
    responses((status = 200, description = "A page of the caller's checkouts.", body = CheckoutPage)),
)]
pub(super) async fn list(
    State(api): State<Api>,
    headers: HeaderMap,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let (caller, links) = (api.caller(&headers)?, api.app.links.clone());
    let ListQuery { limit, before, status } = requests::query(query.as_deref())?;
    let limit = limit.map_or(Some(LONGEST_LIST), |limit| limit.parse().ok());
    let limit = limit.filter(|limit| (1..=LONGEST_LIST).contains(limit));
    let limit = limit.ok_or_else(|| Problem::field("limit", format!("must be 1 to {LONGEST_LIST}")))?;
    if status.as_deref().is_some_and(|status| !["OPEN", "PAID", "FAILED"].contains(&status)) {
        return Err(Problem::field("status", "must be OPEN, PAID or FAILED"));
    }
    api.read(move |connection| {
        if let Some(before) = &before {
            find(connection, &caller, before)?
                .ok_or_else(|| Problem::field("before", "must be the `next` of the page before"))?;
        }
        let page = checkouts::Page {
            caller: (!caller.is_admin).then_some(caller.name),
            before,
            status,
            limit: limit + 1,
        };
        let mut ids = checkouts::page(connection, &page)?;
        let has_more = ids.len() > limit as usize;
        ids.truncate(limit as usize);
        let mut found = Vec::new();
        for id in &ids {
            found.extend(
                checkouts::load(connection, id)?.map(|checkout| responses::Checkout::new(&checkout, &links)),
            );
        }
        Ok(CheckoutPage { checkouts: found, next: ids.pop().filter(|_| has_more).map(Id) })
    })
    .await
}
