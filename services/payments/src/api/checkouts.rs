//! The endpoints with which shops create, read, list and cancel checkouts.
//!
//! Creation is atomic and idempotent on the checkout id. It needs only the database: the executor contacts
//! the provider and the wallet afterwards.
//!
//! Checkouts and payment orders have separate id spaces, so the same id may name one of each.

use super::once::Request;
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
pub(super) const LONGEST_LIST: u32 = 100;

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

/// Returns the checkout or order with this id. A checkout can also be found by the provider's session or
/// payment id.
pub(super) async fn show_either(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let (caller, links) = (api.caller(&headers)?, api.app.links.clone());
    api.read(move |connection| match (find(connection, &caller, &id)?, find_by_order(connection, &caller, &id)?) {
        (Some(checkout), Some(other)) if other.id != checkout.id => {
            let detail = format!(
                "{id} is a checkout, and an order of the checkout {}: ask /v1/checkouts/{id} or /v1/payment-orders/{id}",
                other.id
            );
            Err(Problem::new(StatusCode::CONFLICT, "ambiguousId", detail))
        }
        (Some(checkout), _) => Ok(json(responses::Checkout::new(&checkout, &links))),
        (None, Some(checkout)) => order_in(&checkout, &id).map(json).ok_or_else(|| unknown("payment")),
        (None, None) => {
            let found = checkouts::find(connection, &id)?.map_or(Ok(None), |id| find(connection, &caller, &id))?;
            found.map(|checkout| json(responses::Checkout::new(&checkout, &links))).ok_or_else(|| unknown("payment"))
        }
    })
    .await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ListQuery {
    limit: Option<String>,
    before: Option<String>,
    status: Option<String>,
}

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
