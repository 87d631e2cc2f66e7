//! The client for the wallet: the cluster's accounts and transfers, reached through a web node's HTTP API.
//!
//! The wallet deduplicates transfers by transaction id. [`WalletAnswer`] therefore separates final rejections
//! from unknown outcomes, which are safe to retry under the same id.

pub(crate) mod postings;

use crate::availability::Availability;
use crate::links::encode;
use crate::money::{Amount, Currency};
use crate::provider::Response;
use crate::time::Time;
use axum::http::HeaderMap;
use http_common::client::HttpClient;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

/// The `code` of the service's operations, by which the wallet finds them among its participant's others.
const CODE: u16 = 20_545;

/// An idempotent transfer between two accounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// The idempotency key. The wallet executes each id at most once.
    pub transaction_id: String,
    /// The debit account.
    pub from: String,
    /// The credit account.
    pub to: String,
    /// The amount.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
}

/// The outcome of a request to the wallet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WalletAnswer {
    /// The request was executed, by this attempt or an earlier one.
    Done,
    /// The request was rejected permanently. Treat its id as consumed.
    Refused(String),
    /// The request got no response, or a retryable error. Retry it with the same id.
    Unanswered {
        /// A description of the failure.
        reason: String,
        /// The minimum delay before a retry.
        wait: Option<Duration>,
    },
}

impl WalletAnswer {
    /// Whether a request to open an account was rejected because another participant owns that name.
    pub(crate) fn is_name_taken(&self) -> bool {
        matches!(self, Self::Refused(reason) if reason.starts_with("409 accountExists"))
    }
}

/// An atomic transfer between several accounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LegsTransfer {
    /// The idempotency key. The wallet executes each id at most once.
    pub transaction_id: String,
    /// The signed amount per account: positive for a credit, negative for a debit. The amounts add up to
    /// zero.
    pub legs: Vec<(String, Amount)>,
    /// The currency.
    pub currency: Currency,
}

impl LegsTransfer {
    /// Creates a transfer from `legs`, dropping those with a zero amount.
    #[must_use]
    pub fn new(transaction_id: String, legs: Vec<(String, Amount)>, currency: Currency) -> Self {
        Self {
            transaction_id,
            legs: legs.into_iter().filter(|(_, amount)| !amount.is_zero()).collect(),
            currency,
        }
    }

    /// Creates a transfer with one leg per account, which is the sum of that account's `changes`.
    pub(crate) fn net(transaction_id: String, changes: &[(String, Amount)], currency: Currency) -> Self {
        Self::new(transaction_id, net(changes).into_iter().collect(), currency)
    }

    /// The sum of the credits.
    pub(crate) fn total(&self) -> Amount {
        self.legs.iter().map(|(_, amount)| *amount).filter(|amount| !amount.is_negative()).sum()
    }

    /// The same transfer in the simpler form, if it has two legs.
    pub(crate) fn to_plain(&self) -> Option<Transfer> {
        let [one, other] = &self.legs[..] else { return None };
        let ((from, _), (to, amount)) = if one.1.is_negative() { (one, other) } else { (other, one) };
        let (transaction_id, currency) = (self.transaction_id.clone(), self.currency);
        Some(Transfer { transaction_id, from: from.clone(), to: to.clone(), amount: *amount, currency })
    }
}

impl Transfer {
    pub(crate) fn legs(&self) -> [(String, Amount); 2] {
        [(self.from.clone(), -self.amount), (self.to.clone(), self.amount)]
    }
}

/// The sum of the changes for each account, where that is not zero.
fn net(changes: &[(String, Amount)]) -> BTreeMap<String, Amount> {
    let mut sums = BTreeMap::<String, Amount>::new();
    for (account, amount) in changes {
        *sums.entry(account.clone()).or_default() += *amount;
    }
    sums.retain(|_, amount| !amount.is_zero());
    sums
}

/// The kinds of request that move or reserve money. A post or void has the id of its hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum OperationKind {
    Transfer,
    Hold,
    Post,
    Void,
}

impl OperationKind {
    /// All kinds with their names in the database.
    pub(crate) const NAMES: [(Self, &'static str); 4] =
        [(Self::Transfer, "TRANSFER"), (Self::Hold, "HOLD"), (Self::Post, "POST"), (Self::Void, "VOID")];

    pub(crate) fn ends_hold(self) -> bool {
        matches!(self, Self::Post | Self::Void)
    }
}

/// The state of a hold in the wallet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HoldState {
    /// The money is reserved.
    Held,
    /// The hold was posted, which transferred the money.
    Posted,
    /// The hold was voided or has expired.
    Released,
}

impl HoldState {
    /// All states with their names in the database.
    pub const NAMES: [(Self, &'static str); 3] =
        [(Self::Held, "HELD"), (Self::Posted, "POSTED"), (Self::Released, "RELEASED")];
}

/// The wallet's record of a transfer or hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownTransfer {
    /// The current state, or `None` if the request was rejected. A completed plain transfer is `Posted`.
    pub state: Option<HoldState>,
    /// What each account has received or paid.
    pub legs: Vec<(String, Amount)>,
    /// The currency, unless the request was rejected.
    pub currency: Option<Currency>,
    /// When it was requested. For an operation that a repair has sent again, when it was first requested.
    pub at: Time,
    /// The request's position in the wallet's log.
    pub position: i64,
}

/// What the wallet says about an id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Lookup {
    Known(KnownTransfer),
    /// The id is unused.
    Unknown,
    /// The id is used, but retention has removed its postings.
    Removed,
}

/// A wallet request got no response, or a retryable error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoAnswer {
    /// A description of the failure.
    pub reason: String,
    /// The minimum delay before a retry.
    pub wait: Option<Duration>,
}

/// A client for a web node's HTTP API.
#[derive(Clone)]
pub struct HttpWallet {
    http: HttpClient,
    url: String,
    token: String,
    availability: Arc<Availability>,
    /// The metadata that this client attaches to transfers and holds.
    metadata: Option<Value>,
    value_date: Option<Time>,
}

impl Debug for HttpWallet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.url)
    }
}

impl HttpWallet {
    /// Creates a client for the base URL `url` (without a trailing slash) that authenticates with `token`.
    #[must_use]
    pub fn new(http: HttpClient, url: String, token: String) -> Self {
        Self { http, url, token, availability: Arc::default(), metadata: None, value_date: None }
    }

    /// Returns a client that attaches `metadata` to its transfers and holds.
    pub(crate) fn with_metadata(&self, metadata: Value) -> Self {
        Self { metadata: Some(metadata), ..self.clone() }
    }

    /// Makes this client's operations count at an earlier time.
    pub(crate) fn dated(self, value_date: Time) -> Self {
        Self { value_date: Some(value_date), ..self }
    }

    /// The outage tracker, which every request of this client updates.
    #[must_use]
    pub fn availability(&self) -> Arc<Availability> {
        Arc::clone(&self.availability)
    }

    /// Fetches the JSON at `path` from the wallet.
    ///
    /// # Errors
    /// There is no response, its status is not 200, or its body is not JSON.
    pub async fn get(&self, path: &str) -> Result<Value, String> {
        let response = self.send("GET", path, String::new()).await?;
        let body = String::from_utf8_lossy(&response.body);
        if response.status != 200 {
            let body: String = body.chars().take(300).collect();
            return Err(format!("the wallet answers {path} with {} {body}", response.status));
        }
        serde_json::from_str(&body)
            .map_err(|error| format!("the wallet answers {path} without JSON: {error}"))
    }

    async fn send(&self, method: &str, path: &str, body: String) -> Result<Response, String> {
        Ok(self.exchange(method, path, body).await?.0)
    }

    async fn exchange(
        &self,
        method: &str,
        path: &str,
        body: String,
    ) -> Result<(Response, HeaderMap), String> {
        let authorization = format!("Bearer {}", self.token);
        let headers = [("authorization", authorization.as_str()), ("content-type", "application/json")];
        let answer = self.http.send_for_headers(method, &format!("{}{path}", self.url), &headers, body).await;
        self.availability.record(answer.as_ref().ok().map(|(response, _)| response.status));
        answer
    }

    /// Fetches a transfer or account. Returns `None` only if the wallet explicitly reports it as unknown.
    async fn look_up(&self, path: &str) -> Result<Option<Value>, NoAnswer> {
        let response =
            self.send("GET", path, String::new()).await.map_err(|reason| NoAnswer { reason, wait: None })?;
        let body = serde_json::from_slice::<Value>(&response.body).unwrap_or_default();
        let code = body.get("code").and_then(Value::as_str).unwrap_or_default();
        match response.status {
            200 if body.is_object() => Ok(Some(body)),
            404 if matches!(code, "unknownTransfer" | "unknownAccount") => Ok(None),
            status => Err(NoAnswer { reason: format!("{status} {code}"), wait: response.retry_after }),
        }
    }

    /// Fetches the JSON of an account that belongs to this service's API key.
    ///
    /// # Errors
    /// The wallet gave no usable response.
    pub async fn account(&self, name: &str) -> Result<Option<Value>, NoAnswer> {
        self.look_up(&format!("/v1/wallet/accounts/{}", encode(name))).await
    }

    /// Sends a transfer or hold with this client's metadata. `legs` is what it asks to move, if that is fixed.
    async fn execute(&self, path: &str, mut body: Value, legs: Option<&[(String, Amount)]>) -> WalletAnswer {
        if let Some(metadata) = &self.metadata {
            (body["metadata"], body["code"]) = (metadata.clone(), CODE.into());
        }
        if let Some(at) = self.value_date {
            body["value_date"] = at.0.into();
        }
        let reason = match self.post(path, body.clone()).await {
            WalletAnswer::Refused(reason) => reason,
            answer => return answer,
        };
        if !reason.contains("transactionIdReused") {
            return WalletAnswer::Refused(reason);
        }
        // The wallet compares a retry's metadata too. An earlier release has sent none, and a repair adds a
        // value date. It is the same operation if it has moved the same money.
        match self.find(body["transaction_id"].as_str().unwrap_or_default()).await {
            Ok(Some(known))
                if known.state.is_some() && legs.is_none_or(|legs| net(legs) == net(&known.legs)) =>
            {
                WalletAnswer::Done
            }
            Ok(_) => WalletAnswer::Refused(reason),
            Err(NoAnswer { reason, wait }) => WalletAnswer::Unanswered { reason, wait },
        }
    }

    async fn post(&self, path: &str, body: Value) -> WalletAnswer {
        let response = match self.send("POST", path, body.to_string()).await {
            Ok(response) => response,
            Err(reason) => return WalletAnswer::Unanswered { reason, wait: None },
        };
        let problem = serde_json::from_slice::<Value>(&response.body).unwrap_or_default();
        let text = |name: &str| problem.get(name).and_then(Value::as_str).unwrap_or_default();
        let reason = format!("{} {} {}", response.status, text("code"), text("detail"));
        match response.status {
            200..=299 => WalletAnswer::Done,
            // Another request with this id is still in flight.
            409 if text("code") != "accountExists" => WalletAnswer::Unanswered { reason, wait: None },
            400 | 403 | 409 | 422 if !text("code").is_empty() => WalletAnswer::Refused(reason),
            // A wrong URL or token, or an overloaded or unreachable exchange, says nothing about this
            // transfer. Retry it.
            _ => WalletAnswer::Unanswered { reason, wait: response.retry_after },
        }
    }
}

/// Percent-encodes a name for use in a URL path.
fn transfer_body(transfer: &Transfer) -> Value {
    json!({
        "from_account": transfer.from,
        "to_account": transfer.to,
        "amount": transfer.amount.to_text(transfer.currency),
        "currency": transfer.currency.code(),
        "transaction_id": transfer.transaction_id,
    })
}

fn known_transfer(body: &Value) -> Option<KnownTransfer> {
    let state = match body.get("status")?.as_str()? {
        "held" => Some(HoldState::Held),
        "done" | "posted" => Some(HoldState::Posted),
        "voided" | "expired" => Some(HoldState::Released),
        "refused" => None,
        _ => return None,
    };
    let leg = |leg: &Value| {
        let amount = Amount::parse_truncated(leg.get("amount")?.as_str()?).ok()?;
        Some((leg.get("account")?.as_str()?.to_owned(), amount))
    };
    let legs = body.get("legs")?.as_array()?.iter().map(leg).collect::<Option<_>>()?;
    let at = Time(body["value_date"].as_i64().or(body["time"].as_i64())?);
    let currency = body["currency"].as_str().and_then(Currency::from_code);
    Some(KnownTransfer { state, legs, currency, at, position: body["seq"].as_i64().unwrap_or_default() })
}

/// Reads an account's available balance, or returns `None` if the response is malformed. The wallet omits
/// currencies that the account has never held, so a missing entry means zero.
pub(crate) fn available_balance(account: &Value, currency: Currency) -> Option<Amount> {
    let balances = account.get("balances")?.as_array()?;
    match balances.iter().find(|balance| balance["currency"].as_str() == Some(currency.code())) {
        Some(balance) => Amount::parse_truncated(balance["available"].as_str()?).ok(),
        None => Some(Amount::ZERO),
    }
}

fn malformed() -> NoAnswer {
    NoAnswer { reason: "the wallet's answer is malformed".to_owned(), wait: None }
}

impl HttpWallet {
    /// Opens an account, if there is none with this name. Success proves that the account belongs to the
    /// exchange participant that this service acts as. Being able to read the account would not prove that,
    /// because an API key with custodian rights can read everyone's accounts.
    pub(crate) async fn open_account(&self, account: &str) -> WalletAnswer {
        self.post("/v1/wallet/accounts", json!({"account": account})).await
    }

    /// Transfers money.
    pub(crate) async fn transfer(&self, transfer: &Transfer) -> WalletAnswer {
        self.execute("/v1/wallet/balance_transfer", transfer_body(transfer), Some(&transfer.legs())).await
    }

    /// Transfers money between several accounts atomically.
    pub(crate) async fn transfer_legs(&self, transfer: &LegsTransfer) -> WalletAnswer {
        let LegsTransfer { transaction_id, legs, currency } = transfer;
        let leg = |(account, amount): &(String, Amount)| json!({"account": account, "amount": amount.to_text(*currency)});
        let listed: Vec<Value> = legs.iter().map(leg).collect();
        let body = json!({"legs": listed, "currency": currency.code(), "transaction_id": transaction_id});
        self.execute("/v1/wallet/transfers", body, Some(legs)).await
    }

    /// Transfers the amount, or what is available if that is less. [`Self::find`] says how much it was.
    pub(crate) async fn transfer_available(&self, transfer: &Transfer) -> WalletAnswer {
        let mut body = transfer_body(transfer);
        body["up_to_available"] = true.into();
        self.execute("/v1/wallet/balance_transfer", body, None).await
    }

    /// Reserves money for a transfer until the hold is posted, is voided, or times out.
    pub(crate) async fn hold(&self, transfer: &Transfer, timeout: Option<Duration>) -> WalletAnswer {
        let mut body = transfer_body(transfer);
        if let Some(timeout) = timeout {
            body["timeout"] = timeout.as_secs().into();
        }
        self.execute("/v1/wallet/holds", body, Some(&transfer.legs())).await
    }

    /// Ends a hold: [`HoldState::Posted`] transfers the money, [`HoldState::Released`] releases it.
    pub(crate) async fn end_hold(&self, transaction_id: &str, end: HoldState) -> WalletAnswer {
        let verb = if end == HoldState::Posted { "post" } else { "void" };
        self.post(&format!("/v1/wallet/holds/{transaction_id}/{verb}"), json!({})).await
    }

    /// Makes sure that an unused id is never executed.
    pub(crate) async fn block(&self, transaction_id: &str) -> Result<(), NoAnswer> {
        let response =
            self.send("DELETE", &format!("/v1/wallet/transfers/{transaction_id}"), String::new()).await;
        match response.map_err(|reason| NoAnswer { reason, wait: None })? {
            // Any other error is final: the id is already used, or the cluster's rules cannot block one.
            Response { status: status @ (429 | 500..), retry_after: wait, .. } => Err(NoAnswer {
                reason: format!("the wallet does not block {transaction_id}: {status}"),
                wait,
            }),
            _ => Ok(()),
        }
    }

    /// Looks up a transfer or hold by its id. Returns `None` if the id is unused.
    pub(crate) async fn find(&self, transaction_id: &str) -> Result<Option<KnownTransfer>, NoAnswer> {
        let found = self.look_up(&format!("/v1/wallet/transfers/{transaction_id}")).await?;
        found.map(|body| known_transfer(&body).ok_or_else(malformed)).transpose()
    }

    /// Like [`Self::find`], but an id whose postings have expired is not an error.
    pub(crate) async fn look_up_transfer(&self, transaction_id: &str) -> Result<Lookup, NoAnswer> {
        match self.find(transaction_id).await {
            Ok(known) => Ok(known.map_or(Lookup::Unknown, Lookup::Known)),
            Err(answer) if answer.reason == "410 historyRemoved" => Ok(Lookup::Removed),
            Err(answer) => Err(answer),
        }
    }

    /// Whether this service's API key can read the account, as its owner or as a custodian.
    pub(crate) async fn has_account(&self, account: &str) -> Result<bool, NoAnswer> {
        Ok(self.account(account).await?.is_some())
    }

    /// Checks whether an account is barred from going below zero. If so, returns its account number, which an
    /// operator needs to grant the overdraft. Returns `None` if the account may be overdrawn or is unknown.
    pub(crate) async fn lacks_overdraft(&self, account: &str) -> Result<Option<u64>, NoAnswer> {
        let found = self.account(account).await?;
        Ok(found.filter(|body| body["overdraft"] == false).and_then(|body| body["number"].as_u64()))
    }

    /// The status of an account that may not be debited, such as `frozen`. `None` if the account is open, or
    /// if the wallet does not show it to this service.
    pub(crate) async fn restriction(&self, account: &str) -> Result<Option<String>, NoAnswer> {
        let found = self.account(account).await?;
        Ok(found
            .and_then(|body| body["status"].as_str().filter(|status| *status != "open").map(str::to_owned)))
    }

    /// An account's available balance. `None` if the wallet does not show the account to this service.
    pub(crate) async fn available(
        &self,
        account: &str,
        currency: Currency,
    ) -> Result<Option<Amount>, NoAnswer> {
        let found = self.account(account).await?;
        found.map(|body| available_balance(&body, currency).ok_or_else(malformed)).transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreadable_balance_is_not_zero() {
        let eur = Currency::from_code("EUR").unwrap();
        for (balances, expected) in [
            (json!([{"currency": "EUR", "available": "12.50"}]), Some(Amount::from_minor(1250, eur))),
            (json!([{"currency": "USD", "available": "12.50"}]), Some(Amount::ZERO)),
            (json!([{"currency": "EUR", "available": "much"}]), None),
            (json!([{"currency": "EUR"}]), None),
            (Value::Null, None),
        ] {
            assert_eq!(available_balance(&json!({"balances": balances}), eur), expected, "{balances}");
        }
    }
}
