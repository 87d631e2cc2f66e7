//! The hosted pages: checkout for buyers, and onboarding for sellers.

use super::{error_page, escape, page};
use crate::Sandbox;
use crate::provider::{ApiError, Onboarding, Params, PaymentMethod, Session, amount_text};
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::LOCATION;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use std::fmt::Write as _;

pub(super) fn router() -> Router<Sandbox> {
    Router::new()
        .route("/hosted/{id}", get(show_checkout).post(submit_checkout))
        .route("/onboarding/{id}", get(show_onboarding).post(submit_onboarding))
}

fn redirect(url: String) -> Response {
    (StatusCode::SEE_OTHER, [(LOCATION, url)]).into_response()
}

/// Where the shop expects the buyer after a payment.
fn success_url(session: &Session) -> Option<String> {
    session.form.get("success_url").map(|url| url.replace("{CHECKOUT_SESSION_ID}", &session.id))
}

fn checkout_page(session: &Session, note: &str) -> Response {
    if session.is_complete() {
        let link =
            success_url(session).map(|url| format!("<p><a href=\"{}\">Continue</a></p>", escape(&url)));
        let link = link.as_deref().unwrap_or_default();
        return page("Sandbox", &format!("<p>Thank you. You have completed this page.</p>{link}"));
    }
    if !session.is_open() {
        return page("Sandbox", "<p>This page is closed. Nothing was charged.</p>");
    }
    let mut content = format!("<p>{note}</p>");
    if session.is_setup() {
        content += "<form method=post><button name=result value=pay>Save a card</button></form>";
    } else {
        let code = session.currency();
        content += "<table>";
        for (name, total) in session.items() {
            let _ = write!(content, "<tr><td>{}<td>{}", escape(name), amount_text(total, &code));
        }
        let _ = write!(
            content,
            "</table><p>Pay {}? No money moves.</p><form method=post><button name=result value=pay>Pay</button>\
             <button name=result value=bank>Pay by bank transfer</button>\
             <button name=result value=debit>Pay by bank debit</button>\
             <button name=result value=decline>Use a card that is declined</button></form>",
            amount_text(session.amount, &code)
        );
    }
    if let Some(email) = session.form.get("customer_email") {
        let _ = write!(content, "<p>The receipt goes to {}.</p>", escape(email));
    }
    if let Some(url) = session.form.get("cancel_url") {
        let _ = write!(content, "<p><a href=\"{}\">Back</a></p>", escape(url));
    }
    page("Sandbox", &content)
}

async fn show_checkout(State(sandbox): State<Sandbox>, Path(id): Path<String>) -> Response {
    sandbox.with_provider(|provider| match provider.sessions.get(&id) {
        Some(session) => checkout_page(session, ""),
        None => error_page(&ApiError::not_found("page", &id)),
    })
}

async fn submit_checkout(State(sandbox): State<Sandbox>, Path(id): Path<String>, body: String) -> Response {
    let method = match Params::parse(&body).get("result") {
        Some("pay") => PaymentMethod::Card,
        Some("bank") => PaymentMethod::BankTransfer,
        Some("debit") => PaymentMethod::BankDebit,
        _ => PaymentMethod::DeclinedCard,
    };
    sandbox.with_provider(|provider| {
        // A session that is not open rejects the payment. The response follows from the session's state, so the second
        // half of a double click gets the same confirmation as the first.
        let _ = provider.pay(&id, method);
        let Some(session) = provider.sessions.get(&id) else {
            return error_page(&ApiError::not_found("page", &id));
        };
        match success_url(session) {
            Some(url) if session.is_complete() => redirect(url),
            _ => checkout_page(session, "The card was declined."),
        }
    })
}

async fn show_onboarding(State(sandbox): State<Sandbox>, Path(id): Path<String>) -> Response {
    match sandbox.with_provider(|provider| provider.open_link(&id)) {
        Ok(Onboarding::Form { account }) => page(
            "Sandbox",
            &format!(
                "<p>Here the owner of {account} would give an identity and a bank account.</p>\
                 <form method=post><button>Complete onboarding</button></form>"
            ),
        ),
        Ok(Onboarding::Redirect(url)) => redirect(url),
        Err(error) => error_page(&error),
    }
}

async fn submit_onboarding(State(sandbox): State<Sandbox>, Path(id): Path<String>) -> Response {
    sandbox
        .with_provider(|provider| provider.submit_link(&id))
        .map_or_else(|error| error_page(&error), redirect)
}
