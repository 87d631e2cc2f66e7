//! Pages for provider activity that the payment service does not initiate: dashboard actions, disputes by
//! buyers' banks, and the settlement report.

use super::forms::{FormPage, FormRequest, Forms};
use crate::Sandbox;
use crate::provider::{ApiError, Params, PaymentMethod, PlannedError, PlannedRefund, Provider, amount_text};
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use serde_json::{Value, json};
use std::fmt::Write as _;

/// How many objects of each kind a page shows.
const ROWS: usize = 20;

pub(super) fn router() -> Router<Sandbox> {
    Router::new()
        .route("/dashboard", get(async |request: FormRequest| DASHBOARD.show(&request)))
        .route("/dashboard/{*action}", post(submit_dashboard))
        .route("/disputes", get(async |request: FormRequest| DISPUTES.show(&request)))
        .route("/disputes/{id}", post(submit_dispute))
        .route("/settlement.csv", get(report))
}

const DASHBOARD: FormPage = FormPage { path: "/dashboard", title: "Sandbox dashboard", render: dashboard };
const DISPUTES: FormPage = FormPage { path: "/disputes", title: "The buyers' bank", render: disputes };

fn dashboard(provider: &Provider, forms: &Forms<'_>) -> String {
    let mut html = "<p>Amounts in forms are in the smallest unit, such as cents. \
        <a href=/disputes>Disputes</a>, <a href=/settlement.csv>report</a></p><h2>Balance</h2>"
        .to_owned();
    for ((code, source_type), amounts) in provider.book.balances(provider.seconds()) {
        let [available, pending] = amounts.map(|amount| amount_text(amount, &code));
        let _ = write!(html, "<p>{available} available and {pending} pending ({source_type})</p>");
    }
    html += &forms.render(
        "/dashboard/pending",
        "New money is pending for:",
        &[("seconds", "60")],
        &[("set", "Set")],
    );
    html += &forms.render(
        "/dashboard/rate",
        "Convert payments:",
        &[("from", "usd"), ("to", "eur"), ("rate", "0.9")],
        &[("set", "Set")],
    );
    html += &forms.render(
        "/dashboard/balance",
        "",
        &[("amount", "10000"), ("currency", "eur")],
        &[("add", "Add")],
    );
    html += &forms.render(
        "/dashboard/pay-out",
        "To the platform's bank (no amount: all):",
        &[("amount", ""), ("currency", "eur")],
        &[("pay", "Pay out")],
    );

    html += "<h2>Payments</h2>";
    for session in provider.sessions.values().rev().filter(|session| session.is_paid()).take(ROWS) {
        let (id, reference) =
            (session.payment_id(), session.form.get("client_reference_id").unwrap_or_default());
        let left = session.amount - provider.refunded(&id);
        let label = format!("{id} {reference} {}", amount_text(session.amount, &session.currency()));
        let action = format!("/dashboard/payments/{id}/refund");
        html += &if provider.dispute_of(&id).is_some_and(|dispute| !dispute.is_won()) {
            forms.render(&action, &format!("{label}: disputed"), &[], &[])
        } else if left == 0 {
            forms.render(&action, &format!("{label}: refunded"), &[], &[])
        } else {
            forms.render(&action, &label, &[("amount", &left.to_string())], &[("refund", "Refund")])
        };
    }
    let fields = [("client_reference_id", "other-1"), ("amount", "5000"), ("currency", "eur")];
    let buttons = [("payment", "Take a payment"), ("setup", "Save a card")];
    html += &forms.render("/dashboard/foreign-session", "Another program:", &fields, &buttons);

    html += "<h2>Refunds</h2>";
    for refund in provider.refunds.values().rev().take(ROWS) {
        let buttons: &[_] = match refund.status() {
            "pending" => &[("fail", "Fail"), ("succeed", "Succeed")],
            "succeeded" => &[("fail", "Fail")],
            _ => &[],
        };
        let label = format!("{} of {}: {}", refund.id, refund.payment_id(), refund.status());
        html += &forms.render(&format!("/dashboard/refunds/{}", refund.id), &label, &[], buttons);
    }
    let buttons = [("refuse", "Reject it"), ("pending", "Keep it pending")];
    html += &forms.render("/dashboard/next-refund", "The next refund:", &[], &buttons);

    html += "<h2>Connected accounts and transfers</h2>";
    for account in provider.accounts.values().rev().take(ROWS) {
        let button = if account.is_active { ("restrict", "Restrict") } else { ("activate", "Activate") };
        html += &forms.render(
            &format!("/dashboard/accounts/{}", account.id),
            &account.id,
            &[],
            &[button, ("delete", "Delete")],
        );
    }
    for transfer in provider.transfers.values().rev().filter(|transfer| transfer.remainder() > 0).take(ROWS) {
        let (id, left) = (&transfer.id, transfer.remainder());
        let label = format!("{id} {}", amount_text(left, &transfer.currency));
        let action = format!("/dashboard/transfers/{id}/reverse");
        html += &forms.render(&action, &label, &[("amount", &left.to_string())], &[("reverse", "Reverse")]);
    }

    html += "<h2>Errors</h2>";
    let buttons = [("skipped", "500, not executed"), ("executed", "500, but executed")];
    html + &forms.render("/dashboard/next-error", "The next POST:", &[("path", "/v1/refunds")], &buttons)
}

/// The value of the button that was pressed.
fn choice<'a>(params: &'a Params, choices: &[&str]) -> Result<&'a str, ApiError> {
    params.one_of("result", choices)?;
    params.required("result")
}

/// Simulates another program that shares the provider account: opens a checkout session and completes it.
fn foreign_session(provider: &mut Provider, params: &Params) -> Result<Value, ApiError> {
    let mode = params.one_of("result", &["payment", "setup"])?.unwrap_or("payment");
    let mut fields = vec![("mode", mode), ("success_url", "https://other.example/done")];
    for name in ["client_reference_id", "metadata[checkout_id]", "metadata[session]"] {
        fields.extend(params.get(name).map(|value| (name, value)));
    }
    if mode == "payment" {
        fields.extend([
            ("line_items[0][price_data][currency]", params.get("currency").unwrap_or("eur")),
            ("line_items[0][price_data][unit_amount]", params.required("amount")?),
            ("line_items[0][price_data][product_data][name]", "Sold by another program"),
            ("line_items[0][quantity]", "1"),
        ]);
    }
    let session = provider.create_session(&fields.into_iter().collect())?;
    provider.pay(session["id"].as_str().unwrap_or_default(), PaymentMethod::Card)
}

fn act(provider: &mut Provider, action: &str, params: &Params) -> Result<Value, ApiError> {
    let amount = ("amount", params.get("amount").unwrap_or_default());
    match action.split('/').collect::<Vec<_>>().as_slice() {
        ["payments", id, "refund"] => {
            provider.create_refund(&Params::from_iter([("payment_intent", *id), amount]))
        }
        ["refunds", id] => {
            let fails = choice(params, &["fail", "succeed"])? == "fail";
            provider.end_refund(id, fails.then_some("expired_or_canceled_card"))
        }
        ["next-refund"] => {
            let is_rejected = choice(params, &["refuse", "pending"])? == "refuse";
            provider.planned_refund =
                Some(if is_rejected { PlannedRefund::Rejected } else { PlannedRefund::Pending });
            Ok(json!({}))
        }
        ["transfers", id, "reverse"] => provider.reverse_transfer(id, &Params::from_iter([amount])),
        ["accounts", id] => match choice(params, &["activate", "restrict", "delete"])? {
            "delete" => provider.delete_account(id),
            choice => provider.set_account_active(id, choice == "activate"),
        },
        ["pending"] => provider.set_pending(params),
        ["rate"] => provider.set_rate(params),
        ["foreign-session"] => foreign_session(provider, params),
        ["next-error"] => {
            let is_executed = params.one_of("result", &["executed", "skipped"])? == Some("executed");
            provider
                .planned_errors
                .push(PlannedError { path: params.required("path")?.to_owned(), is_executed });
            Ok(json!({}))
        }
        ["balance"] => provider.adjust_balance(params),
        ["pay-out"] if params.get("amount").is_some() => {
            provider.create_pay_out(&Params::from_iter([amount, ("currency", params.required("currency")?)]))
        }
        ["pay-out"] => Ok(provider.pay_out_balance(false)),
        _ => Err(ApiError::not_found("form", action)),
    }
}

async fn submit_dashboard(Path(action): Path<String>, request: FormRequest) -> Response {
    DASHBOARD.submit(&request, |provider, params| act(provider, &action, params))
}

/// The page of the buyers' bank, which opens disputes and decides them.
fn disputes(provider: &Provider, forms: &Forms<'_>) -> String {
    let mut html = "<p>Without an amount, all of it is taken or returned.</p>".to_owned();
    let row = |id: &str, buttons: &[(&str, &str)]| {
        forms.render(&format!("/disputes/{id}"), id, &[("amount", "")], buttons)
    };
    for dispute in provider.disputes.values().filter(|dispute| dispute.is_open()) {
        html += &row(&dispute.id, &[("won", "The seller wins"), ("lost", "The buyer wins")]);
    }
    for session in provider.sessions.values().rev().filter(|session| session.is_paid()).take(ROWS) {
        let payment = session.payment_id();
        if provider.dispute_of(&payment).is_none() {
            html += &row(&payment, &[("open", "Take the money back")]);
        }
    }
    html
}

async fn submit_dispute(Path(id): Path<String>, request: FormRequest) -> Response {
    DISPUTES.submit(&request, |provider, params| match choice(params, &["open", "won", "lost"])? {
        "open" => provider.open_dispute(&id, params.positive("amount")?),
        decision => provider.close_dispute(&id, decision == "won", params.positive("amount")?),
    })
}

async fn report(State(sandbox): State<Sandbox>) -> Response {
    match sandbox.with_provider(|provider| provider.report()) {
        Ok(report) => ([(CONTENT_TYPE, "text/csv")], report).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}
