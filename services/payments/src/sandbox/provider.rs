//! The provider of the sandbox: Checkout Sessions, refunds, webhooks, a hosted page and a settlement file.

use super::{Entry, Sandbox};
use crate::money::{Amount, Currency};
use crate::provider::signature::sign;
use crate::time::Time;
use axum::Router;
use axum::extract::{Path, RawQuery, State};
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, LOCATION};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// Seconds that the sandbox's bank needs for a transfer.
const BANK_SECONDS: u32 = 2;
/// Attempts to deliver a webhook.
const DELIVERIES: u32 = 12;
/// The fee: this many thousandths, and this many of the smallest unit.
const FEE: (i64, i64) = (15, 25);

pub(super) type Form = BTreeMap<String, String>;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Session {
    pub(super) id: String,
    key: String,
    form: Form,
    amount: i64,
    created: i64,
    expires_at: i64,
    status: String,
    payment_status: String,
    /// When the buyer's bank sends the money, if they pay by transfer.
    bank_pays_at: Option<i64>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Refund {
    pub(super) id: String,
    key: String,
    form: Form,
    amount: i64,
    created: i64,
}

impl Session {
    fn field(&self, name: &str) -> &str {
        self.form.get(name).map_or("", String::as_str)
    }

    pub(super) fn is_paid(&self) -> bool {
        self.payment_status == "paid"
    }

    pub(super) fn amount(&self) -> i64 {
        self.amount
    }

    pub(super) fn currency(&self) -> &str {
        self.field("line_items[0][price_data][currency]")
    }

    pub(super) fn payment(&self) -> String {
        self.id.replace("cs_", "pi_")
    }

    fn charge(&self) -> String {
        self.id.replace("cs_", "ch_")
    }

    fn json(&self, url: &str) -> Value {
        let is_open = self.status == "open";
        json!({
            "id": self.id, "object": "checkout.session", "status": self.status, "payment_status": self.payment_status,
            "amount_total": self.amount, "currency": self.currency(), "created": self.created, "expires_at": self.expires_at,
            "client_reference_id": self.field("client_reference_id"), "metadata": metadata(&self.form),
            "payment_intent": (!is_open && self.status != "expired").then(|| self.payment()),
            "url": is_open.then(|| format!("{url}/hosted/{}", self.id)),
        })
    }
}

impl Refund {
    fn json(&self) -> Value {
        json!({
            "id": self.id, "object": "refund", "status": "succeeded", "amount": self.amount, "created": self.created,
            "payment_intent": self.form.get("payment_intent"), "metadata": metadata(&self.form),
        })
    }
}

pub(super) fn metadata(form: &Form) -> Value {
    let name = |field: &str| Some(field.strip_prefix("metadata[")?.strip_suffix(']')?.to_owned());
    form.iter()
        .filter_map(|(field, value)| Some((name(field)?, Value::from(value.clone()))))
        .collect::<serde_json::Map<_, _>>()
        .into()
}

pub(super) fn form_of(text: &str) -> Form {
    form_urlencoded::parse(text.as_bytes()).into_owned().collect()
}

pub(super) fn ok(body: &Value) -> Response {
    ([(CONTENT_TYPE, "application/json")], body.to_string()).into_response()
}

pub(super) fn error(status: StatusCode, message: &str) -> Response {
    let body = json!({"error": {"type": "invalid_request_error", "message": message}});
    (status, [(CONTENT_TYPE, "application/json")], body.to_string()).into_response()
}

pub(super) fn router() -> Router<Sandbox> {
    Router::new()
        .route("/v1/checkout/sessions", post(create).get(list))
        .route("/v1/checkout/sessions/{id}", get(show))
        .route("/v1/checkout/sessions/{id}/expire", post(expire))
        .route("/v1/refunds", post(refund).get(refunds))
        .route("/hosted/{id}", get(hosted).post(choose))
        .route("/settlement.csv", get(settlement))
}

/// Checks the key, and lets requests and answers get lost.
pub(super) async fn guard(
    sandbox: &Sandbox,
    headers: &HeaderMap,
    work: impl FnOnce() -> Response,
) -> Response {
    let key = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.strip_prefix("Bearer "));
    if key != Some(sandbox.settings.key.as_str()) {
        return error(StatusCode::UNAUTHORIZED, "Invalid API Key provided");
    }
    let faults = &sandbox.settings.faults;
    sandbox.dice.delay(faults).await;
    if sandbox.dice.happens(faults.lose) {
        return error(StatusCode::SERVICE_UNAVAILABLE, "nothing was done");
    }
    let response = work();
    if sandbox.dice.happens(faults.repeat) {
        return error(StatusCode::INTERNAL_SERVER_ERROR, "it may have been done");
    }
    response
}

pub(super) fn idempotency_key(headers: &HeaderMap) -> String {
    headers.get("Idempotency-Key").and_then(|value| value.to_str().ok()).unwrap_or_default().to_owned()
}

async fn create(State(sandbox): State<Sandbox>, headers: HeaderMap, body: String) -> Response {
    guard(&sandbox, &headers, || {
        let (form, key, now) = (form_of(&body), idempotency_key(&headers), sandbox.now());
        let mut state = sandbox.lock();
        if let Some(known) = state.sessions.values().find(|session| !key.is_empty() && session.key == key) {
            if known.form != form {
                return error(
                    StatusCode::BAD_REQUEST,
                    "Keys for idempotent requests can only be used with the same parameters",
                );
            }
            return ok(&known.json(&sandbox.url));
        }
        let unit = |index: usize| form.get(&format!("line_items[{index}][price_data][unit_amount]"));
        let amount = (0..).map_while(|index| unit(index)?.parse::<i64>().ok()).sum();
        let id = format!("cs_{}{:06}", now.0, state.sessions.len());
        let expires_at =
            form.get("expires_at").and_then(|at| at.parse().ok()).unwrap_or(now.seconds() + 86_400);
        let session = Session {
            id,
            key,
            form,
            amount,
            created: now.seconds(),
            expires_at,
            status: "open".to_owned(),
            payment_status: "unpaid".to_owned(),
            bank_pays_at: None,
        };
        let answer = ok(&session.json(&sandbox.url));
        state.record(Entry::Session(session));
        answer
    })
    .await
}

/// Changes a page, and reports it.
fn change(
    sandbox: &Sandbox,
    id: &str,
    status: &str,
    payment_status: &str,
    event: &'static str,
) -> Option<Session> {
    let mut state = sandbox.lock();
    let mut session = state.sessions.get(id)?.clone();
    (session.status, session.payment_status) = (status.to_owned(), payment_status.to_owned());
    state.record(Entry::Session(session.clone()));
    drop(state);
    tokio::spawn(deliver(sandbox.clone(), event, session.json(&sandbox.url)));
    Some(session)
}

/// The page with this id, after its time has had its effect.
fn find(sandbox: &Sandbox, id: &str) -> Option<Session> {
    let session = sandbox.lock().sessions.get(id).cloned()?;
    if session.status == "open" && session.expires_at <= sandbox.now().seconds() {
        return change(sandbox, id, "expired", "unpaid", "checkout.session.expired");
    }
    let is_paid_late = session.payment_status == "unpaid"
        && session.bank_pays_at.is_some_and(|at| at <= sandbox.now().seconds());
    if is_paid_late {
        return change(sandbox, id, "complete", "paid", "checkout.session.async_payment_succeeded");
    }
    Some(session)
}

async fn show(State(sandbox): State<Sandbox>, headers: HeaderMap, Path(id): Path<String>) -> Response {
    guard(&sandbox, &headers, || match find(&sandbox, &id) {
        Some(session) => ok(&session.json(&sandbox.url)),
        None => error(StatusCode::NOT_FOUND, "No such checkout.session"),
    })
    .await
}

async fn expire(State(sandbox): State<Sandbox>, headers: HeaderMap, Path(id): Path<String>) -> Response {
    guard(&sandbox, &headers, || match find(&sandbox, &id) {
        Some(session) if session.status == "open" => {
            let closed = change(&sandbox, &id, "expired", "unpaid", "checkout.session.expired");
            ok(&closed.map_or(Value::Null, |session| session.json(&sandbox.url)))
        }
        Some(_) => {
            error(StatusCode::BAD_REQUEST, "Only Checkout Sessions with a status of open can be expired")
        }
        None => error(StatusCode::NOT_FOUND, "No such checkout.session"),
    })
    .await
}

/// A part of a list, newest first. Only what is shown is written as JSON.
pub(super) fn page<'a, T: 'a>(
    items: impl Iterator<Item = &'a T>,
    id: impl Fn(&T) -> &str,
    json_of: impl Fn(&T) -> Value,
    query: &Form,
) -> Response {
    let limit = query.get("limit").and_then(|limit| limit.parse().ok()).unwrap_or(10_usize);
    let mut rest = items.peekable();
    if let Some(after) = query.get("starting_after") {
        // The one that is named belongs to the part before.
        rest.by_ref().find(|item| id(item) == after);
    }
    let data: Vec<Value> = rest.by_ref().take(limit).map(json_of).collect();
    ok(&json!({"object": "list", "data": data, "has_more": rest.peek().is_some()}))
}

async fn list(State(sandbox): State<Sandbox>, headers: HeaderMap, RawQuery(query): RawQuery) -> Response {
    guard(&sandbox, &headers, || {
        let query = form_of(&query.unwrap_or_default());
        let since = query.get("created[gte]").and_then(|since| since.parse().ok()).unwrap_or(0);
        let state = sandbox.lock();
        let found = state.sessions.values().rev().filter(|session| session.created >= since);
        page(found, |session| &session.id, |session| session.json(&sandbox.url), &query)
    })
    .await
}

async fn refund(State(sandbox): State<Sandbox>, headers: HeaderMap, body: String) -> Response {
    guard(&sandbox, &headers, || {
        let (form, key, now) = (form_of(&body), idempotency_key(&headers), sandbox.now());
        let mut state = sandbox.lock();
        if let Some(known) = state.refunds.values().find(|refund| !key.is_empty() && refund.key == key) {
            return ok(&known.json());
        }
        let payment = form.get("payment_intent").cloned().unwrap_or_default();
        let paid = state
            .sessions
            .values()
            .find(|session| session.payment() == payment && session.payment_status == "paid");
        let Some(paid) = paid.map(|session| session.amount) else {
            return error(StatusCode::NOT_FOUND, "No such payment_intent");
        };
        let returned: i64 = state
            .refunds
            .values()
            .filter(|refund| refund.form.get("payment_intent") == Some(&payment))
            .map(|refund| refund.amount)
            .sum();
        let amount = form.get("amount").and_then(|amount| amount.parse().ok()).unwrap_or(paid - returned);
        if amount <= 0 || returned + amount > paid {
            return error(
                StatusCode::BAD_REQUEST,
                "Refund amount is greater than the unrefunded amount on the charge",
            );
        }
        let id = format!("re_{}{:06}", now.0, state.refunds.len());
        let refund = Refund { id, key, form, amount, created: now.seconds() };
        let answer = refund.json();
        state.record(Entry::Refund(refund));
        drop(state);
        tokio::spawn(deliver(sandbox.clone(), "refund.created", answer.clone()));
        ok(&answer)
    })
    .await
}

async fn refunds(State(sandbox): State<Sandbox>, headers: HeaderMap, RawQuery(query): RawQuery) -> Response {
    guard(&sandbox, &headers, || {
        let query = form_of(&query.unwrap_or_default());
        let state = sandbox.lock();
        let is_wanted = |refund: &&Refund| refund.form.get("payment_intent") == query.get("payment_intent");
        page(state.refunds.values().rev().filter(is_wanted), |refund| &refund.id, Refund::json, &query)
    })
    .await
}

/// Sends a webhook until it is taken. Some are lost, late or come twice.
pub(super) async fn deliver(sandbox: Sandbox, kind: &'static str, object: Value) {
    let faults = &sandbox.settings.faults;
    if sandbox.dice.happens(faults.lose) {
        return;
    }
    let id = format!("evt_{}_{}", object["id"].as_str().unwrap_or_default(), kind.replace('.', "_"));
    let body = json!({"id": id, "object": "event", "type": kind, "data": {"object": object}}).to_string();
    let times = if sandbox.dice.happens(faults.repeat) { 2 } else { 1 };
    for _ in 0..times {
        sandbox.dice.delay(faults).await;
        for attempt in 0..DELIVERIES {
            let signature = sign(&sandbox.settings.webhook_secret, body.as_bytes(), sandbox.now());
            let headers = [("stripe-signature", signature.as_str()), ("content-type", "application/json")];
            let sent = sandbox.http.send("POST", &sandbox.settings.webhook_url, &headers, body.clone()).await;
            if sent.is_ok_and(|response| response.status < 300) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(200 << attempt.min(8))).await;
        }
    }
}

/// Reports that a buyer has tried to pay, and whether their bank has declined.
fn report_charge(sandbox: &Sandbox, session: &Session, method: &str, decline: Option<&'static str>) {
    // Each declined try is a charge of its own.
    let id = match decline {
        Some(_) => format!("{}_{}", session.charge(), sandbox.now().0),
        None => session.charge(),
    };
    let charge = json!({
        "id": id, "object": "charge", "status": if decline.is_some() { "failed" } else { "succeeded" },
        "amount": session.amount, "currency": session.currency(), "created": sandbox.now().seconds(),
        "failure_code": decline.map(|_| "card_declined"), "outcome": {"reason": decline},
        "payment_intent": session.payment(), "payment_method_details": {"type": method},
        "metadata": metadata(&session.form),
    });
    let kind = if decline.is_some() { "charge.failed" } else { "charge.succeeded" };
    tokio::spawn(deliver(sandbox.clone(), kind, charge));
}

pub(super) fn html(title: &str, content: &str) -> Response {
    let html = format!(
        "<!doctype html><html lang=en><meta charset=utf-8><meta name=viewport content=\"width=device-width\"><title>{title}</title>\
         <style>body{{font:1.1rem system-ui;max-width:30rem;margin:15vh auto;padding:0 1rem}}button{{font:inherit;margin:.3rem}}</style>\
         <main><h1>{title}</h1>{content}</main></html>"
    );
    ([(CONTENT_TYPE, "text/html; charset=utf-8")], html).into_response()
}

fn amount_text(units: i64, code: &str) -> String {
    let currency = Currency::from_code(code);
    currency.map_or(String::new(), |currency| {
        format!("{} {currency}", Amount::from_minor(units, currency).to_text(currency))
    })
}

fn choices(session: &Session, note: &str) -> Response {
    let amount = amount_text(session.amount, session.currency());
    html(
        "Sandbox",
        &format!(
            "<p>{note}</p><p>Pay {amount}? No money moves.</p><form method=post><button name=result value=pay>Pay</button>\
             <button name=result value=bank>Pay by bank transfer</button><button name=result value=decline>Use a card that is declined</button></form>"
        ),
    )
}

async fn hosted(State(sandbox): State<Sandbox>, Path(id): Path<String>) -> Response {
    match find(&sandbox, &id) {
        Some(session) if session.status == "open" => choices(&session, ""),
        Some(_) => html("Sandbox", "<p>This page is closed.</p>"),
        None => (StatusCode::NOT_FOUND, "no such page\n").into_response(),
    }
}

async fn choose(State(sandbox): State<Sandbox>, Path(id): Path<String>, body: String) -> Response {
    let Some(session) = find(&sandbox, &id).filter(|session| session.status == "open") else {
        return html("Sandbox", "<p>This page is closed.</p>");
    };
    let return_url = session.field("success_url").to_owned();
    match form_of(&body).get("result").map(String::as_str) {
        Some("pay") => {
            report_charge(&sandbox, &session, "card", None);
            change(&sandbox, &id, "complete", "paid", "checkout.session.completed");
        }
        Some("bank") => {
            let bank_pays_at = Some(sandbox.now().seconds() + i64::from(BANK_SECONDS));
            sandbox.lock().record(Entry::Session(Session { bank_pays_at, ..session.clone() }));
            change(&sandbox, &id, "complete", "unpaid", "checkout.session.completed");
            let sandbox = sandbox.clone();
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_secs(u64::from(BANK_SECONDS) + 1)).await;
                if find(&sandbox, &id).is_some() {
                    report_charge(&sandbox, &session, "customer_balance", None);
                }
            });
        }
        _ => {
            report_charge(&sandbox, &session, "card", Some("insufficient_funds"));
            return choices(&session, "The card was declined.");
        }
    }
    (StatusCode::SEE_OTHER, [(LOCATION, return_url)]).into_response()
}

/// When, which charge or refund, payment and checkout, the amount, the fee, the currency, and what it is.
type SettlementRow = (i64, [String; 3], i64, i64, String, &'static str);

/// Everything so far as Stripe's itemized report, with a pay-out of the balance.
async fn settlement(State(sandbox): State<Sandbox>) -> Response {
    let state = sandbox.lock();
    let mut rows: Vec<SettlementRow> = Vec::new();
    for session in state.sessions.values().filter(|session| session.payment_status == "paid") {
        let fee = session.amount * FEE.0 / 1000 + FEE.1;
        let ids = [session.charge(), session.payment(), session.field("client_reference_id").to_owned()];
        rows.push((session.created, ids, session.amount, fee, session.currency().to_owned(), "charge"));
    }
    for refund in state.refunds.values() {
        let payment = refund.form.get("payment_intent").cloned().unwrap_or_default();
        let session = state.sessions.values().find(|session| session.payment() == payment);
        let currency = session.map_or(String::new(), |session| session.currency().to_owned());
        rows.push((
            refund.created,
            [refund.id.clone(), payment, String::new()],
            -refund.amount,
            0,
            currency,
            "refund",
        ));
    }
    let now = sandbox.now();
    for pay_out in state.pay_outs.values() {
        let ids = || [pay_out.id.clone(), String::new(), String::new()];
        let (amount, currency, status) =
            (pay_out.amount(), pay_out.currency(), pay_out.status(now.seconds()));
        rows.push((pay_out.created, ids(), -amount, 0, currency.to_owned(), "payout"));
        if status == "failed" {
            rows.push((now.seconds(), ids(), amount, 0, currency.to_owned(), "payout_reversal"));
        }
    }
    for dispute in state.disputes.values() {
        let ids = || [dispute.id.clone(), dispute.payment.clone(), String::new()];
        let (amount, fee, currency) = (dispute.amount, dispute.fee(), || dispute.currency.clone());
        rows.push((dispute.created, ids(), -amount, fee, currency(), "dispute"));
        if dispute.status == "won" {
            rows.push((now.seconds(), ids(), amount, -fee, currency(), "dispute_reversal"));
        }
    }
    drop(state);
    let mut totals: BTreeMap<String, i64> = BTreeMap::new();
    for (_, _, gross, fee, currency, _) in &rows {
        *totals.entry(currency.clone()).or_default() += gross - fee;
    }
    for (currency, total) in totals.into_iter().filter(|(_, total)| *total > 0) {
        rows.push((
            now.seconds(),
            [format!("po_{}", now.0), String::new(), String::new()],
            -total,
            0,
            currency,
            "payout",
        ));
    }
    let mut text = "balance_transaction_id,created_utc,currency,gross,fee,net,reporting_category,source_id,payment_intent_id,payment_metadata[checkout_id]\n".to_owned();
    for (created, [source, payment, checkout], gross, fee, currency, kind) in rows {
        let Some(known) = Currency::from_code(&currency) else { continue };
        let [gross, fee, net] =
            [gross, fee, gross - fee].map(|units| Amount::from_minor(units, known).to_text(known));
        // What comes back has the id of what has left.
        let suffix = if kind.ends_with("_reversal") { "_reversal" } else { "" };
        let created = Time(created * 1000).to_string().replace('T', " ");
        text += &format!(
            "txn_{source}{suffix},{},{currency},{gross},{fee},{net},{kind},{source},{payment},{checkout}\n",
            &created[..19]
        );
    }
    ([(CONTENT_TYPE, "text/csv")], text).into_response()
}
