//! Payouts and disputes of the sandbox's provider.
//!
//! A payout takes some seconds. Its destination says how it ends: `ba_refused` is refused at once, `ba_failed` fails,
//! `ba_returned` is paid and comes back, any other one is paid. Disputes are opened and decided at `/disputes`.

use super::provider::{Form, deliver, error, form_of, guard, html, idempotency_key, metadata, ok, page};
use super::{Entry, Sandbox};
use axum::Router;
use axum::extract::{Path, RawQuery, State};
use axum::http::header::LOCATION;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::fmt::Write as _;

/// Seconds until a payout is paid, and until a bank returns it.
const PAID_AFTER: i64 = 1;
const RETURNED_AFTER: i64 = 3;
/// Days for evidence.
const EVIDENCE_DAYS: i64 = 7;
/// The fee of a dispute, in the smallest unit.
const DISPUTE_FEE: i64 = 1500;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct PayOut {
    pub(super) id: String,
    key: String,
    form: Form,
    pub(super) created: i64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Dispute {
    pub(super) id: String,
    pub(super) payment: String,
    pub(super) amount: i64,
    pub(super) currency: String,
    pub(super) created: i64,
    pub(super) status: String,
}

impl PayOut {
    fn field(&self, name: &str) -> &str {
        self.form.get(name).map_or("", String::as_str)
    }

    pub(super) fn amount(&self) -> i64 {
        self.field("amount").parse().unwrap_or_default()
    }

    pub(super) fn currency(&self) -> &str {
        self.field("currency")
    }

    /// The state follows from the time, so a killed sandbox goes on.
    pub(super) fn status(&self, now: i64) -> &'static str {
        let (age, destination) = (now - self.created, self.field("destination"));
        match destination {
            _ if age < PAID_AFTER => "in_transit",
            "ba_failed" => "failed",
            "ba_returned" if age >= RETURNED_AFTER => "failed",
            _ => "paid",
        }
    }

    fn json(&self, now: i64) -> Value {
        let status = self.status(now);
        json!({
            "id": self.id, "object": "payout", "status": status, "amount": self.amount(), "currency": self.currency(),
            "destination": self.field("destination"), "created": self.created, "metadata": metadata(&self.form),
            "failure_code": (status == "failed").then_some("account_closed"),
            "failure_message": (status == "failed").then_some("The bank account has been closed."),
        })
    }
}

impl Dispute {
    pub(super) fn fee(&self) -> i64 {
        DISPUTE_FEE
    }

    fn json(&self) -> Value {
        let mut transactions = vec![json!({
            "amount": -self.amount, "fee": DISPUTE_FEE, "net": -self.amount - DISPUTE_FEE, "currency": self.currency,
        })];
        if self.status == "won" {
            transactions.push(json!({
                "amount": self.amount, "fee": -DISPUTE_FEE, "net": self.amount + DISPUTE_FEE, "currency": self.currency,
            }));
        }
        json!({
            "id": self.id, "object": "dispute", "status": self.status, "amount": self.amount, "currency": self.currency,
            "payment_intent": self.payment, "reason": "fraudulent", "created": self.created,
            "evidence_details": {"due_by": self.created + EVIDENCE_DAYS * 86_400}, "balance_transactions": transactions,
        })
    }
}

pub(super) fn router() -> Router<Sandbox> {
    Router::new()
        .route("/v1/payouts", post(create).get(list))
        .route("/v1/payouts/{id}", get(show))
        .route("/v1/disputes", get(disputes))
        .route("/v1/disputes/{id}", get(dispute))
        .route("/disputes", get(choices))
        .route("/disputes/{id}", post(choose))
}

async fn create(State(sandbox): State<Sandbox>, headers: HeaderMap, body: String) -> Response {
    guard(&sandbox, &headers, || {
        let (form, key, now) = (form_of(&body), idempotency_key(&headers), sandbox.now());
        let mut state = sandbox.lock();
        if let Some(known) = state.pay_outs.values().find(|pay_out| !key.is_empty() && pay_out.key == key) {
            return ok(&known.json(now.seconds()));
        }
        if form.get("destination").is_none_or(|destination| destination == "ba_refused") {
            return error(StatusCode::BAD_REQUEST, "No such external account");
        }
        let id = format!("po_{}{:06}", now.0, state.pay_outs.len());
        let pay_out = PayOut { id, key, form, created: now.seconds() };
        let answer = pay_out.json(now.seconds());
        state.record(Entry::PayOut(pay_out.clone()));
        drop(state);
        let later = sandbox.clone();
        tokio::spawn(async move {
            let mut known = "in_transit";
            for _ in 0..=RETURNED_AFTER {
                tokio::time::sleep(std::time::Duration::from_secs(1)).await;
                let now = later.now().seconds();
                if pay_out.status(now) != known {
                    known = pay_out.status(now);
                    let kind = if known == "paid" { "payout.paid" } else { "payout.failed" };
                    tokio::spawn(deliver(later.clone(), kind, pay_out.json(now)));
                }
            }
        });
        ok(&answer)
    })
    .await
}

fn since(query: &Form) -> i64 {
    query.get("created[gte]").and_then(|since| since.parse().ok()).unwrap_or(0)
}

async fn list(State(sandbox): State<Sandbox>, headers: HeaderMap, RawQuery(query): RawQuery) -> Response {
    guard(&sandbox, &headers, || {
        let query = form_of(&query.unwrap_or_default());
        let (state, now) = (sandbox.lock(), sandbox.now().seconds());
        let found = state.pay_outs.values().rev().filter(|pay_out| pay_out.created >= since(&query));
        page(found, |pay_out| &pay_out.id, |pay_out| pay_out.json(now), &query)
    })
    .await
}

async fn show(State(sandbox): State<Sandbox>, headers: HeaderMap, Path(id): Path<String>) -> Response {
    guard(&sandbox, &headers, || match sandbox.lock().pay_outs.get(&id) {
        Some(pay_out) => ok(&pay_out.json(sandbox.now().seconds())),
        None => error(StatusCode::NOT_FOUND, "No such payout"),
    })
    .await
}

async fn disputes(State(sandbox): State<Sandbox>, headers: HeaderMap, RawQuery(query): RawQuery) -> Response {
    guard(&sandbox, &headers, || {
        let query = form_of(&query.unwrap_or_default());
        let state = sandbox.lock();
        let found = state.disputes.values().rev().filter(|dispute| dispute.created >= since(&query));
        page(found, |dispute| &dispute.id, Dispute::json, &query)
    })
    .await
}

async fn dispute(State(sandbox): State<Sandbox>, headers: HeaderMap, Path(id): Path<String>) -> Response {
    guard(&sandbox, &headers, || match sandbox.lock().disputes.get(&id) {
        Some(dispute) => ok(&dispute.json()),
        None => error(StatusCode::NOT_FOUND, "No such dispute"),
    })
    .await
}

/// The page of the buyer's bank: it opens disputes and decides them.
async fn choices(State(sandbox): State<Sandbox>) -> Response {
    let state = sandbox.lock();
    let form = |id: &str, text: &str, buttons: &[(&str, &str)]| {
        let mut html = format!("<form method=post action=\"/disputes/{id}\">{text} ");
        for (result, label) in buttons {
            let _ = write!(html, "<button name=result value={result}>{label}</button>");
        }
        html + "</form>"
    };
    let mut content = String::new();
    for dispute in state.disputes.values().filter(|dispute| dispute.status == "needs_response") {
        content += &form(&dispute.id, &dispute.id, &[("won", "The seller wins"), ("lost", "The buyer wins")]);
    }
    for session in state.sessions.values().rev().filter(|session| session.is_paid()).take(20) {
        let payment = session.payment();
        if !state.disputes.values().any(|dispute| dispute.payment == payment) {
            content += &form(&payment, &payment, &[("open", "Take the money back")]);
        }
    }
    html("The buyers' bank", &content)
}

async fn choose(State(sandbox): State<Sandbox>, Path(id): Path<String>, body: String) -> Response {
    let now = sandbox.now();
    let mut state = sandbox.lock();
    let result = form_of(&body).get("result").cloned().unwrap_or_default();
    let known = state.disputes.get(&id).cloned();
    let (dispute, kind) = match (known, result.as_str()) {
        (Some(dispute), "won" | "lost") if dispute.status == "needs_response" => {
            (Dispute { status: result, ..dispute }, "charge.dispute.closed")
        }
        (None, "open") if !state.disputes.values().any(|dispute| dispute.payment == id) => {
            let Some(session) =
                state.sessions.values().find(|session| session.is_paid() && session.payment() == id)
            else {
                return (StatusCode::NOT_FOUND, "no such payment\n").into_response();
            };
            let dispute = Dispute {
                id: format!("dp_{}{:06}", now.0, state.disputes.len()),
                payment: id,
                amount: session.amount(),
                currency: session.currency().to_owned(),
                created: now.seconds(),
                status: "needs_response".to_owned(),
            };
            (dispute, "charge.dispute.created")
        }
        _ => return (StatusCode::CONFLICT, "nothing to decide\n").into_response(),
    };
    state.record(Entry::Dispute(dispute.clone()));
    drop(state);
    tokio::spawn(deliver(sandbox.clone(), kind, dispute.json()));
    (StatusCode::SEE_OTHER, [(LOCATION, "/disputes".to_owned())]).into_response()
}
