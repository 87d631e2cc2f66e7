//! The wallet of the sandbox, with the addresses and rules of the real one: each `transaction_id` counts once.

use super::{Entry, Sandbox};
use crate::money::{Amount, Currency};
use axum::Router;
use axum::extract::{Path, RawQuery, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use http_common::problem::ProblemDetails;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Accounts with these beginnings may go below zero.
const HOUSE: [&str; 2] = ["clearing-", "payments-"];

/// How far withheld money is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Hold {
    Held,
    Posted,
    Voided,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Transfer {
    transaction_id: String,
    from: String,
    to: String,
    amount: String,
    currency: String,
    /// A refusal uses the id up too.
    refusal: Option<String>,
    /// What was available, if the transfer asked for no more than that.
    #[serde(default)]
    moved: Option<String>,
    /// Accounts and amounts of a transfer with several legs; `from`, `to` and `amount` are empty.
    #[serde(default)]
    legs: Vec<(String, String)>,
    #[serde(default)]
    hold: Option<Hold>,
    #[serde(default)]
    at: i64,
}

fn amount_of(text: &str) -> Amount {
    Amount::parse(text).unwrap_or_default()
}

impl Transfer {
    /// What each account has received or paid, or will if the hold is posted.
    fn parts(&self) -> Vec<(String, Amount)> {
        if !self.legs.is_empty() {
            return self.legs.iter().map(|(account, amount)| (account.clone(), amount_of(amount))).collect();
        }
        let amount = amount_of(self.moved.as_ref().unwrap_or(&self.amount));
        vec![(self.from.clone(), -amount), (self.to.clone(), amount)]
    }

    /// The changes of what accounts can spend.
    fn changes(&self) -> Vec<(String, Amount)> {
        let mut parts = self.parts();
        match self.hold {
            _ if self.refusal.is_some() => Vec::new(),
            Some(Hold::Held) => {
                parts.truncate(1);
                parts
            }
            Some(Hold::Voided) => Vec::new(),
            Some(Hold::Posted) | None => parts,
        }
    }

    /// Whether another request asks for the same.
    fn is_same(&self, other: &Self) -> bool {
        (&self.from, &self.to, &self.amount, &self.currency, &self.legs, self.hold.is_some())
            == (&other.from, &other.to, &other.amount, &other.currency, &other.legs, other.hold.is_some())
    }

    fn status(&self) -> &'static str {
        match self.hold {
            _ if self.refusal.is_some() => "refused",
            None => "done",
            Some(Hold::Held) => "held",
            Some(Hold::Posted) => "posted",
            Some(Hold::Voided) => "voided",
        }
    }
}

/// What a transfer, or the end of a hold, has changed.
#[derive(Debug)]
struct Change {
    transaction_id: String,
    currency: String,
    at: i64,
    parts: BTreeMap<String, Amount>,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    accounts: BTreeSet<String>,
    transfers: BTreeMap<String, Transfer>,
    balances: BTreeMap<(String, String), Amount>,
    /// All changes, in their order. Their positions count from 1.
    log: Vec<Change>,
}

impl Ledger {
    pub(super) fn open(&mut self, account: String) {
        self.accounts.insert(account);
    }

    /// The newest entry of each id counts.
    pub(super) fn apply(&mut self, transfer: Transfer) {
        let former = self.transfers.insert(transfer.transaction_id.clone(), transfer.clone());
        let undone = former.iter().flat_map(Transfer::changes).map(|(account, amount)| (account, -amount));
        let mut parts = BTreeMap::<String, Amount>::new();
        for (account, change) in undone.chain(transfer.changes()) {
            *parts.entry(account).or_default() += change;
        }
        parts.retain(|_, change| !change.is_zero());
        for (account, change) in &parts {
            *self.balances.entry((account.clone(), transfer.currency.clone())).or_default() += *change;
        }
        if !parts.is_empty() {
            let Transfer { transaction_id, currency, at, .. } = transfer;
            self.log.push(Change { transaction_id, currency, at, parts });
        }
    }

    /// The balances of an account after a position.
    fn balances_at(&self, account: &str, position: usize) -> BTreeMap<String, Amount> {
        let mut balances = BTreeMap::<String, Amount>::new();
        for change in self.log.iter().take(position) {
            if let Some(amount) = change.parts.get(account) {
                *balances.entry(change.currency.clone()).or_default() += *amount;
            }
        }
        balances
    }

    fn balance(&self, account: &str, currency: &str) -> Amount {
        self.balances.get(&(account.to_owned(), currency.to_owned())).copied().unwrap_or_default()
    }

    fn refusal(&self, transfer: &Transfer) -> Option<&'static str> {
        let parts = transfer.parts();
        if parts.iter().any(|(account, _)| !self.accounts.contains(account)) {
            return Some("unknownAccount");
        }
        let is_house = |account: &str| HOUSE.iter().any(|beginning| account.starts_with(beginning));
        let lacks = |(account, amount): &(String, Amount)| {
            amount.is_negative()
                && !is_house(account)
                && self.balance(account, &transfer.currency) + *amount < Amount::ZERO
        };
        parts.iter().any(lacks).then_some("insufficientFunds")
    }
}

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
        .route("/v1/wallet/balance_transfer", post(transfer))
        .route("/v1/wallet/transfers", post(transfer_legs))
        .route("/v1/wallet/transfers/{id}", get(show_transfer))
        .route("/v1/wallet/holds", post(hold))
        .route("/v1/wallet/holds/{id}/post", post(post_hold))
        .route("/v1/wallet/holds/{id}/void", post(void_hold))
        .route("/v1/wallet/postings", get(postings))
}

async fn open_account(State(sandbox): State<Sandbox>, body: String) -> Response {
    let body: Value = serde_json::from_str(&body).unwrap_or_default();
    let Some(account) = body["account"].as_str().filter(|account| !account.is_empty()) else {
        return problem(StatusCode::BAD_REQUEST, "invalidField");
    };
    sandbox.lock().record(Entry::Account(account.to_owned()));
    answer(&json!({"account": account}))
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
    let balances = match number_in(&query_of(query.as_deref()), "seq") {
        Some(position) => state.ledger.balances_at(&account, position),
        None => {
            let own = state.ledger.balances.iter().filter(|((name, _), _)| *name == account);
            own.map(|((_, code), amount)| (code.clone(), *amount)).collect()
        }
    };
    let balance =
        |(code, amount): (&String, &Amount)| json!({"currency": code, "available": text_of(*amount, code)});
    let balances: Vec<Value> = balances.iter().map(balance).collect();
    let (status, overdraft) = ("open", false);
    answer(&json!({
        "account": account, "number": number, "status": status, "overdraft": overdraft, "balances": balances,
    }))
}

/// The changes of all accounts behind a position, the oldest first.
async fn postings(State(sandbox): State<Sandbox>, RawQuery(query): RawQuery) -> Response {
    let query = query_of(query.as_deref());
    let (after, limit) = (number_in(&query, "after").unwrap_or(0), number_in(&query, "limit").unwrap_or(100));
    let state = sandbox.lock();
    let log = &state.ledger.log;
    let mut postings = Vec::new();
    let mut last = after;
    for (change, position) in log.iter().zip(1..).skip(after).take(limit.div_ceil(2)) {
        for (account, amount) in &change.parts {
            postings.push(json!({
                "seq": position, "time": change.at, "account": account, "type": "transfer",
                "other_account": change.parts.keys().find(|other| *other != account),
                "currency": change.currency, "amount": text_of(*amount, &change.currency),
                "transaction_id": change.transaction_id,
            }));
        }
        last = position;
    }
    let next = (last < log.len()).then(|| last.to_string());
    answer(&json!({"postings": postings, "next": next}))
}

async fn show_transfer(State(sandbox): State<Sandbox>, Path(id): Path<String>) -> Response {
    let state = sandbox.lock();
    let Some(known) = state.ledger.transfers.get(&id) else {
        return problem(StatusCode::NOT_FOUND, "unknownTransfer");
    };
    let Some(currency) = Currency::from_code(&known.currency) else {
        return problem(StatusCode::NOT_FOUND, "unknownTransfer");
    };
    let leg =
        |(account, amount): (String, Amount)| json!({"account": account, "amount": amount.to_text(currency)});
    let legs: Vec<Value> = known.parts().into_iter().map(leg).collect();
    answer(&json!({"transaction_id": id, "status": known.status(), "time": known.at, "legs": legs}))
}

/// Does a request once, and lets some of them get lost.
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
    wanted.at = sandbox.now().0;
    let mut state = sandbox.lock();
    let known = state.ledger.transfers.get(&wanted.transaction_id).cloned();
    let done = known.unwrap_or_else(|| {
        if body["up_to_available"] == true {
            let available = state.ledger.balance(&wanted.from, &wanted.currency).max(Amount::ZERO);
            let moved = available.min(amount_of(&wanted.amount));
            wanted.moved = Some(moved.to_plain_text());
            wanted.refusal = moved.is_zero().then(|| "insufficientFunds".to_owned());
        }
        wanted.refusal = wanted.refusal.take().or(state.ledger.refusal(&wanted).map(str::to_owned));
        state.record(Entry::Transfer(wanted.clone()));
        wanted.clone()
    });
    drop(state);
    match &done.refusal {
        _ if !done.is_same(&wanted) => problem(StatusCode::UNPROCESSABLE_ENTITY, "transactionIdReused"),
        Some(refusal) => problem(StatusCode::UNPROCESSABLE_ENTITY, refusal),
        // Done, but the caller does not learn it.
        None if sandbox.dice.happens(faults.repeat) => problem(StatusCode::GATEWAY_TIMEOUT, "outcomeUnknown"),
        None => answer(&json!({"Status": "success", "Transaction_id": done.transaction_id})),
    }
}

fn text(body: &Value, name: &str) -> String {
    body[name].as_str().unwrap_or_default().to_owned()
}

/// A transfer between two accounts.
fn read_transfer(body: &Value, hold: Option<Hold>) -> Option<Transfer> {
    let currency = Currency::from_code(&text(body, "currency"))?;
    Amount::parse_payable(&text(body, "amount"), currency).ok()?;
    Some(Transfer {
        transaction_id: text(body, "transaction_id"),
        from: text(body, "from_account"),
        to: text(body, "to_account"),
        amount: text(body, "amount"),
        currency: text(body, "currency"),
        refusal: None,
        moved: None,
        legs: Vec::new(),
        hold,
        at: 0,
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
        from: String::new(),
        to: String::new(),
        amount: String::new(),
        currency: text(body, "currency"),
        refusal: None,
        moved: None,
        legs,
        hold: None,
        at: 0,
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

/// A hold ends once.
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
            state.record(Entry::Transfer(Transfer { hold: Some(end), ..known.expect("it has a hold") }));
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
