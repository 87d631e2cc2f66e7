//! The sandbox's simulated wallet. It imitates the `/v1/wallet` endpoints and rules of a web node, the
//! exchange's HTTP server.

mod ledger;

pub(super) use ledger::{Ledger, Status, Transfer};

use super::{Entry, Sandbox};
use axum::Router;
use axum::extract::{Path, RawQuery, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use http_common::problem::ProblemDetails;
use ledger::{Funds, Hold, Labels, amount_of, has_overdraft};
use payments_values::money::{Amount, Currency};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

fn problem(status: StatusCode, code: &str) -> Response {
    ProblemDetails::new(status, code, "the sandbox's wallet refuses").into_response()
}

fn answer(body: &Value) -> Response {
    ([(CONTENT_TYPE, "application/json")], body.to_string()).into_response()
}

pub(super) fn router() -> Router<Sandbox> {
    Router::new()
        .route("/v1/wallet/accounts", post(open_account))
        .route("/v1/wallet/accounts/{account}", get(show_account))
        .route("/v1/wallet/accounts/{account}/status", post(set_status))
        .route("/v1/wallet/balance_transfer", post(transfer))
        .route("/v1/wallet/transfers", post(transfer_legs))
        .route("/v1/wallet/transfers/{id}", get(show_transfer).delete(block))
        .route("/v1/wallet/holds", post(hold))
        .route("/v1/wallet/holds/{id}/post", post(post_hold))
        .route("/v1/wallet/holds/{id}/void", post(void_hold))
        .route("/v1/wallet/postings", get(postings))
        .route("/wallet/restore", post(restore))
}

async fn open_account(State(sandbox): State<Sandbox>, body: String) -> Response {
    let body: Value = serde_json::from_str(&body).unwrap_or_default();
    let Some(account) = body["account"].as_str().filter(|account| !account.is_empty()) else {
        return problem(StatusCode::BAD_REQUEST, "invalidField");
    };
    sandbox.lock().record(Entry::Account(account.to_owned()));
    answer(&json!({"account": account}))
}

/// Changes an account's status. Closing is final, and needs an empty account.
async fn set_status(State(sandbox): State<Sandbox>, Path(account): Path<String>, body: String) -> Response {
    let status = serde_json::from_str::<Value>(&body).and_then(|body| Status::deserialize(&body["status"]));
    let Ok(status) = status else { return problem(StatusCode::BAD_REQUEST, "invalidField") };
    let mut state = sandbox.lock();
    let is_empty = |funds: &Funds| funds.available.is_zero() && funds.withheld.is_zero();
    if !state.ledger.accounts.contains(&account) {
        return problem(StatusCode::NOT_FOUND, "unknownAccount");
    }
    if status != Status::Closed && state.ledger.status(&account) == Status::Closed {
        return problem(StatusCode::UNPROCESSABLE_ENTITY, "accountClosed");
    }
    if status == Status::Closed && !state.ledger.funds(&account, None).values().all(is_empty) {
        return problem(StatusCode::UNPROCESSABLE_ENTITY, "accountNotEmpty");
    }
    state.record(Entry::Status(account.clone(), status));
    answer(&json!({"account": account, "status": status}))
}

type Query = BTreeMap<String, String>;

fn query_of(text: Option<&str>) -> Query {
    form_urlencoded::parse(text.unwrap_or_default().as_bytes()).into_owned().collect()
}

fn number_in(query: &Query, name: &str) -> Option<usize> {
    query.get(name)?.parse().ok()
}

fn text_of(amount: Amount, code: &str) -> Option<String> {
    Currency::from_code(code).map(|currency| amount.to_text(currency))
}

async fn show_account(
    State(sandbox): State<Sandbox>,
    Path(account): Path<String>,
    RawQuery(query): RawQuery,
) -> Response {
    let state = sandbox.lock();
    let Some(number) = state.ledger.accounts.iter().position(|known| *known == account) else {
        return problem(StatusCode::NOT_FOUND, "unknownAccount");
    };
    let balance = |(code, funds): (&str, Funds)| json!({"currency": code, "available": text_of(funds.available, code), "withheld": text_of(funds.withheld, code)});
    let funds = state.ledger.funds(&account, number_in(&query_of(query.as_deref()), "seq"));
    answer(&json!({
        "account": account, "number": number, "status": state.ledger.status(&account), "overdraft": has_overdraft(&account),
        "balances": funds.into_iter().map(balance).collect::<Value>(),
    }))
}

/// Lists the postings of all accounts that follow the log position in the query parameter `after`, oldest
/// first.
async fn postings(State(sandbox): State<Sandbox>, RawQuery(query): RawQuery) -> Response {
    let query = query_of(query.as_deref());
    let (after, limit) = (number_in(&query, "after").unwrap_or(0), number_in(&query, "limit").unwrap_or(100));
    let state = sandbox.lock();
    let history = query.get("history").and_then(|text| usize::from_str_radix(text, 16).ok());
    if !state.ledger.has(after, history.unwrap_or(state.ledger.history())) {
        return problem(StatusCode::CONFLICT, "historyLost");
    }
    let (log, code) = (&state.ledger.log, number_in(&query, "code"));
    let mut postings = Vec::new();
    let mut last = after;
    for (step, position) in log.iter().zip(1..).skip(after).take(limit.div_ceil(2)) {
        let text = |amount| text_of(amount, &step.currency);
        let is_wanted = code.is_none() || code == step.labels.code.map(usize::from);
        for (posting, funds) in step.postings.iter().filter(|_| is_wanted) {
            postings.push(json!({
                "seq": position, "time": step.at, "account": posting.account, "type": posting.kind,
                "other_account": posting.other_account, "currency": step.currency, "amount": text(posting.amount),
                "available": text(funds.available), "withheld": text(funds.withheld),
                "transaction_id": step.transaction_id, "hold_id": step.hold_id,
                "code": step.labels.code, "metadata": step.labels.metadata, "value_date": step.labels.value_date,
            }));
        }
        last = position;
    }
    let next = (last < log.len()).then(|| last.to_string());
    let history = format!("{:016x}", state.ledger.history());
    let body = json!({"postings": postings, "next": next, "history": history});
    ([("lockstep-seq", log.len().to_string())], answer(&body)).into_response()
}

/// Makes the wallet lose everything after the log position in the form field `seq`.
async fn restore(State(sandbox): State<Sandbox>, form: String) -> Response {
    let Some(position) = number_in(&query_of(Some(&form)), "seq") else {
        return problem(StatusCode::BAD_REQUEST, "invalidField");
    };
    sandbox.lock().record(Entry::WalletRestored(position));
    answer(&json!({"seq": position}))
}

/// Consumes an id that is still unused.
async fn block(State(sandbox): State<Sandbox>, Path(id): Path<String>) -> Response {
    let (at, refusal) = (sandbox.now().0, Some("cancelled".to_owned()));
    {
        let mut state = sandbox.lock();
        if !state.ledger.transfers.contains_key(&id) {
            state.record(Entry::Transfer(
                Transfer { transaction_id: id.clone(), refusal, at, ..Transfer::default() }.into(),
            ));
        }
    }
    show_transfer(State(sandbox), Path(id)).await
}

async fn show_transfer(State(sandbox): State<Sandbox>, Path(id): Path<String>) -> Response {
    let state = sandbox.lock();
    let Some(known) = state.ledger.transfers.get(&id) else {
        return problem(StatusCode::NOT_FOUND, "unknownTransfer");
    };
    let leg =
        |(account, amount)| Some(json!({"account": account, "amount": text_of(amount, &known.currency)?}));
    let legs: Vec<Value> = known.parts().into_iter().filter_map(leg).collect();
    answer(&json!({
        "transaction_id": id, "status": known.status(), "time": known.at, "seq": state.ledger.positions.get(&id),
        "currency": known.currency, "legs": legs, "metadata": known.labels.metadata, "value_date": known.labels.value_date,
    }))
}

/// Executes a transfer or hold idempotently, with injected delays and lost requests or responses.
async fn execute(sandbox: &Sandbox, read: impl FnOnce(&Value) -> Option<Transfer>, body: &str) -> Response {
    let faults = &sandbox.settings.faults;
    sandbox.dice.delay(faults).await;
    if sandbox.dice.happens(faults.lose) {
        return problem(StatusCode::SERVICE_UNAVAILABLE, "exchangeUnreachable");
    }
    let body: Value = serde_json::from_str(body).unwrap_or_default();
    let Some(mut wanted) = read(&body).filter(|wanted| !wanted.transaction_id.is_empty()) else {
        return problem(StatusCode::BAD_REQUEST, "invalidField");
    };
    (wanted.at, wanted.labels) = (sandbox.now().0, Labels::deserialize(&body).unwrap_or_default());
    let mut state = sandbox.lock();
    let known = state.ledger.transfers.get(&wanted.transaction_id).cloned();
    let done = known.unwrap_or_else(|| {
        if body["up_to_available"] == true {
            let available = state.ledger.balance(&wanted.from, &wanted.currency).max(Amount::ZERO);
            let moved = available.min(amount_of(&wanted.amount));
            wanted.moved = Some(moved.to_plain_text());
            wanted.refusal = moved.is_zero().then(|| "insufficientFunds".to_owned());
        }
        wanted.refusal = wanted.refusal.take().or(state.ledger.rejection(&wanted).map(str::to_owned));
        state.record(Entry::Transfer(wanted.clone().into()));
        wanted.clone()
    });
    drop(state);
    match &done.refusal {
        _ if !done.is_same(&wanted) => problem(StatusCode::UNPROCESSABLE_ENTITY, "transactionIdReused"),
        Some(refusal) => problem(StatusCode::UNPROCESSABLE_ENTITY, refusal),
        // Simulate a lost response: the transfer was executed, but the caller gets a timeout.
        None if sandbox.dice.happens(faults.repeat) => problem(StatusCode::GATEWAY_TIMEOUT, "outcomeUnknown"),
        None => answer(&json!({"Status": "success", "Transaction_id": done.transaction_id})),
    }
}

fn text(body: &Value, name: &str) -> String {
    body[name].as_str().unwrap_or_default().to_owned()
}

/// Parses a request for a transfer or hold between two accounts.
fn read_transfer(body: &Value, hold: Option<Hold>) -> Option<Transfer> {
    let currency = Currency::from_code(&text(body, "currency"))?;
    Amount::parse_payable(&text(body, "amount"), currency).ok()?;
    Some(Transfer {
        transaction_id: text(body, "transaction_id"),
        from: text(body, "from_account"),
        to: text(body, "to_account"),
        amount: text(body, "amount"),
        currency: text(body, "currency"),
        hold,
        timeout: hold
            .and(body["timeout"].as_u64())
            .and_then(|seconds| seconds.try_into().ok())
            .filter(|seconds| *seconds > 0),
        ..Transfer::default()
    })
}

fn read_legs(body: &Value) -> Option<Transfer> {
    let legs: Vec<(String, String)> =
        body["legs"].as_array()?.iter().map(|leg| (text(leg, "account"), text(leg, "amount"))).collect();
    let amounts: Option<Vec<Amount>> = legs.iter().map(|(_, amount)| Amount::parse(amount).ok()).collect();
    let amounts = amounts.filter(|amounts| (2..=6).contains(&amounts.len()))?;
    let is_balanced = amounts.iter().copied().sum::<Amount>().is_zero();
    (is_balanced && !amounts.contains(&Amount::ZERO)).then(|| Transfer {
        transaction_id: text(body, "transaction_id"),
        currency: text(body, "currency"),
        legs,
        ..Transfer::default()
    })
}

async fn transfer(State(sandbox): State<Sandbox>, body: String) -> Response {
    execute(&sandbox, |body| read_transfer(body, None), &body).await
}

async fn hold(State(sandbox): State<Sandbox>, body: String) -> Response {
    execute(&sandbox, |body| read_transfer(body, Some(Hold::Held)), &body).await
}

async fn transfer_legs(State(sandbox): State<Sandbox>, body: String) -> Response {
    execute(&sandbox, read_legs, &body).await
}

async fn post_hold(State(sandbox): State<Sandbox>, Path(id): Path<String>) -> Response {
    end_hold(&sandbox, &id, Hold::Posted).await
}

async fn void_hold(State(sandbox): State<Sandbox>, Path(id): Path<String>) -> Response {
    end_hold(&sandbox, &id, Hold::Voided).await
}

/// Posts or voids a hold. Repeating the same action succeeds; a hold that has ended differently is a
/// conflict.
async fn end_hold(sandbox: &Sandbox, id: &str, end: Hold) -> Response {
    let faults = &sandbox.settings.faults;
    sandbox.dice.delay(faults).await;
    if sandbox.dice.happens(faults.lose) {
        return problem(StatusCode::SERVICE_UNAVAILABLE, "exchangeUnreachable");
    }
    let mut state = sandbox.lock();
    let known = state.ledger.transfers.get(id).filter(|known| known.refusal.is_none()).cloned();
    match known.as_ref().and_then(|known| known.hold) {
        None => return problem(StatusCode::NOT_FOUND, "unknownTransfer"),
        Some(Hold::Held) => {
            let (open, ended_at) = (known.expect("it has a hold"), Some(sandbox.now().0));
            state.record(Entry::Transfer(Transfer { hold: Some(end), ended_at, ..open }.into()));
        }
        Some(ended) if ended != end => return problem(StatusCode::CONFLICT, "holdFinished"),
        Some(_) => {}
    }
    drop(state);
    if sandbox.dice.happens(faults.repeat) {
        return problem(StatusCode::GATEWAY_TIMEOUT, "outcomeUnknown");
    }
    answer(&json!({"Status": "success", "Transaction_id": id}))
}
