//! The endpoints that send a buyer's browser to the provider's checkout page and receive it back. They accept
//! checkout ids only.

use super::Api;
use super::problem::Problem;
use super::values::Id;
use crate::database::checkouts;
use crate::executor::{App, apply};
use crate::links::SECRET;
use crate::pay_in::{Checkout, Input, OrderStatus, SessionState};
use axum::extract::{Path, RawQuery, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION, REFERRER_POLICY};
use axum::http::{HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Html, html};

const SECURITY: [(HeaderName, &str); 3] = [
    (CONTENT_SECURITY_POLICY, "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'"),
    (REFERRER_POLICY, "no-referrer"),
    (CACHE_CONTROL, "no-store"),
];

/// The query parameters of a buyer's link.
#[derive(Default, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct Query {
    /// The secret in the payment link. Required if the checkout has `buyer_email` or `return_url`.
    secret: Option<String>,
    /// The buyer has used the provider's back link.
    #[param(ignore)]
    is_back: bool,
    /// The request is an automatic reload of our status page, not the buyer's first arrival.
    #[param(ignore)]
    is_waiting: bool,
}

impl Query {
    /// Parses the query. Unknown parameters are ignored, because mail clients and trackers add their own.
    fn read(RawQuery(query): RawQuery) -> Self {
        let mut read = Self::default();
        for (name, value) in form_urlencoded::parse(query.unwrap_or_default().as_bytes()) {
            match &*name {
                SECRET => read.secret = Some(value.into_owned()),
                "back" => read.is_back = true,
                "waiting" => read.is_waiting = true,
                _ => {}
            }
        }
        read
    }
}

/// Loads the checkout for a buyer's link. A wrong secret gets the same response as an unknown id.
async fn load(app: &App, id: String, query: &Query) -> Result<Checkout, Problem> {
    let found = app.database.run(move |connection| checkouts::load(connection, &id)).await?;
    found.filter(|checkout| app.links.admits(checkout, query.secret.as_deref(), app.now())).ok_or_else(|| {
        let detail = "there is no checkout with this link: open the whole link that the shop has given you";
        Problem::new(StatusCode::NOT_FOUND, "unknownPayment", detail)
    })
}

async fn notify(app: &App, checkout: &Checkout, input: Input) -> Result<(), Problem> {
    if checkout.is_decided() {
        return Ok(());
    }
    let (id, clearing, now) = (checkout.id.clone(), app.clearing(), app.now());
    app.database.run(move |connection| apply(connection, &id, input, &clearing, now)).await?;
    app.wake.notify_one();
    Ok(())
}

fn redirect(url: &str) -> Response {
    (StatusCode::SEE_OTHER, SECURITY, [(LOCATION, url)]).into_response()
}

/// Send a buyer's browser to the provider's page
///
/// This is a checkout's `payment_url`.
#[utoipa::path(
    get, path = "/pay/{id}", tag = "Without a token", operation_id = "pay", params(("id" = Id, Path, example = "c-1"), Query),
    responses(
        (status = 303, description = "To the provider's page.", headers(("Location" = String))),
        (status = 200, description = "A page with the state of the payment. It reloads until the outcome is known.", body = String, content_type = "text/html"),
        (status = 503, description = "A page that reloads until the database answers.", body = String, content_type = "text/html"),
    ),
)]
pub(super) async fn pay(
    State(api): State<Api>,
    Path(id): Path<String>,
    query: RawQuery,
) -> Result<Response, Problem> {
    open_provider_page(&api, id, Query::read(query)).await.or_else(explain_outage)
}

async fn open_provider_page(api: &Api, id: String, query: Query) -> Result<Response, Problem> {
    let checkout = load(&api.app, id, &query).await?;
    if let Some(page) = checkout.page() {
        return Ok(redirect(page));
    }
    // Do not open another session while a payment is processing, or the buyer could pay twice.
    if !checkout.has_payment() {
        notify(&api.app, &checkout, Input::PageWanted).await?;
    }
    Ok(page(&api.app, &checkout, Arrival::ToPay))
}

/// Receive a buyer's browser from the provider's page
///
/// The return itself is no proof of payment.
#[utoipa::path(
    get, path = "/return/{id}", tag = "Without a token", operation_id = "returnFromProvider", params(("id" = Id, Path, example = "c-1"), Query),
    responses(
        (status = 303, description = "To the checkout's `return_url`.", headers(("Location" = String))),
        (status = 200, description = "A page with the state of the payment. It reloads until the outcome is known.", body = String, content_type = "text/html"),
        (status = 503, description = "A page that reloads until the database answers.", body = String, content_type = "text/html"),
    ),
)]
pub(super) async fn returned(
    State(api): State<Api>,
    Path(id): Path<String>,
    query: RawQuery,
) -> Result<Response, Problem> {
    receive_buyer(&api, id, Query::read(query)).await.or_else(explain_outage)
}

async fn receive_buyer(api: &Api, id: String, query: Query) -> Result<Response, Problem> {
    let checkout = load(&api.app, id, &query).await?;
    if query.is_back {
        return Ok(page(&api.app, &checkout, Arrival::Back));
    }
    // Poll the provider on arrival only, not on each automatic reload.
    if !query.is_waiting {
        notify(&api.app, &checkout, Input::BuyerReturned).await?;
    }
    Ok(checkout
        .visit
        .return_url
        .as_deref()
        .map_or_else(|| page(&api.app, &checkout, Arrival::Finished), redirect))
}

/// How the buyer reached our status page.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Arrival {
    ToPay,
    Back,
    Finished,
}

/// Renders the buyer's status page. It reloads itself, without JavaScript, until the outcome is known.
fn page(app: &App, checkout: &Checkout, arrival: Arrival) -> Response {
    let is_paid = checkout.accepted.is_some()
        && checkout.orders.iter().any(|order| order.status != OrderStatus::Failed);
    let is_open = !checkout.has_payment() && !checkout.is_decided();
    let is_processing = checkout.sessions.iter().any(|session| session.state == SessionState::Processing);
    let has_ended = checkout.sessions.last().is_some_and(|session| session.state == SessionState::Expired);
    let (title, text, reloads) = if is_paid {
        ("Thank you", "Your payment has arrived.", false)
    } else if checkout.is_decided() {
        (
            "Not paid",
            "Nothing was charged, or it is returned to you. Go back to the shop to try again.",
            false,
        )
    } else if is_processing {
        ("Thank you", "Your bank is processing the payment. That can take some days.", false)
    } else if is_open && (arrival == Arrival::Back || (arrival == Arrival::Finished && has_ended)) {
        ("Not paid yet", "Nothing was charged.", false)
    } else {
        ("One moment", "The payment is in progress.", true)
    };
    let pay = app.links.to_pay(checkout);
    let secret = pay.split_once('?').map_or("", |(_, query)| query);
    let refresh = match arrival {
        Arrival::Finished => format!("2; url=?waiting&{secret}"),
        Arrival::ToPay | Arrival::Back => "2".to_owned(),
    };
    let visit = &checkout.visit;
    let shop = if checkout.has_payment() {
        [&visit.return_url, &visit.cancel_url]
    } else {
        [&visit.cancel_url, &visit.return_url]
    };
    let content = html! {
        p { (text) }
        p { (checkout.total().to_text(checkout.currency)) " " (checkout.currency) }
        @if is_open && arrival != Arrival::ToPay {
            p { a href=(pay) { @if reloads { "Not paid yet? " } "Pay now" } }
        }
        @if let Some(shop) = shop.into_iter().flatten().next() { p { a href=(shop) { "Back to the shop" } } }
    };
    layout(StatusCode::OK, title, reloads.then_some(&refresh), &content)
}

/// Turns an outage into a page that reloads itself, since a buyer can do nothing with the API's JSON.
fn explain_outage(problem: Problem) -> Result<Response, Problem> {
    if problem.status != StatusCode::SERVICE_UNAVAILABLE {
        return Err(problem);
    }
    let content = html! { p { "The state of your payment cannot be shown now. Do not pay again: this page retries by itself." } };
    Ok(layout(problem.status, "One moment", Some("3"), &content))
}

fn layout(status: StatusCode, title: &str, refresh: Option<&str>, content: &Html) -> Response {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width";
            @if let Some(refresh) = refresh { meta http-equiv="refresh" content=(refresh); }
            title { (title) }
            style { "body{font:1.1rem system-ui;max-width:30rem;margin:15vh auto;padding:0 1rem}" }
            main { h1 { (title) } (content) }
        }
    };
    (status, SECURITY, [(CONTENT_TYPE, "text/html; charset=utf-8")], page.into_string()).into_response()
}
