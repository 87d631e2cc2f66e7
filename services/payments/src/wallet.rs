//! The client for the wallet: the cluster's accounts and transfers, reached through a web node's HTTP API.
//!
//! The wallet deduplicates transfers by transaction id. [`WalletAnswer`] therefore separates final rejections
//! from unknown outcomes, which are safe to retry under the same id.

use crate::availability::Availability;
use crate::money::{Amount, Currency};
use crate::provider::Response;
use crate::time::Time;
use futures_util::future::BoxFuture;
use http_common::client::HttpClient;
use serde_json::{Value, json};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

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
    /// When it was requested.
    pub at: Time,
}

/// A wallet request got no response, or a retryable error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoAnswer {
    /// A description of the failure.
    pub reason: String,
    /// The minimum delay before a retry.
    pub wait: Option<Duration>,
}

/// The wallet operations that the payment service uses.
pub trait Wallet: Send + Sync + Debug {
    /// Opens an account, if there is none with this name. Success proves that the account belongs to the
    /// exchange participant that this service acts as. Being able to read the account would not prove that,
    /// because an API key with custodian rights can read everyone's accounts.
    fn open_account<'a>(&'a self, account: &'a str) -> BoxFuture<'a, WalletAnswer>;

    /// Transfers money.
    fn transfer<'a>(&'a self, transfer: &'a Transfer) -> BoxFuture<'a, WalletAnswer>;

    /// Transfers money between several accounts atomically.
    fn transfer_legs<'a>(&'a self, transfer: &'a LegsTransfer) -> BoxFuture<'a, WalletAnswer>;

    /// Transfers the amount, or what is available if that is less. [`Wallet::find`] says how much it was.
    fn transfer_available<'a>(&'a self, transfer: &'a Transfer) -> BoxFuture<'a, WalletAnswer>;

    /// Reserves money for a transfer until the hold is posted, is voided, or times out.
    fn hold<'a>(&'a self, transfer: &'a Transfer, timeout: Option<Duration>) -> BoxFuture<'a, WalletAnswer>;

    /// Ends a hold: [`HoldState::Posted`] transfers the money, [`HoldState::Released`] releases it.
    fn end_hold<'a>(&'a self, transaction_id: &'a str, end: HoldState) -> BoxFuture<'a, WalletAnswer>;

    /// Looks up a transfer or hold by its id. Returns `None` if the wallet has no record of it.
    fn find<'a>(&'a self, transaction_id: &'a str) -> BoxFuture<'a, Result<Option<KnownTransfer>, NoAnswer>>;

    /// Whether this service's API key can read the account, as its owner or as a custodian.
    fn has_account<'a>(&'a self, account: &'a str) -> BoxFuture<'a, Result<bool, NoAnswer>>;

    /// Checks whether an account is barred from going below zero. If so, returns its account number, which an
    /// operator needs to grant the overdraft. Returns `None` if the account may be overdrawn or is unknown.
    fn lacks_overdraft<'a>(&'a self, account: &'a str) -> BoxFuture<'a, Result<Option<u64>, NoAnswer>>;

    /// An account's available balance. `None` if the wallet does not show the account to this service.
    fn available<'a>(
        &'a self,
        account: &'a str,
        currency: Currency,
    ) -> BoxFuture<'a, Result<Option<Amount>, NoAnswer>>;
}

/// A [`Wallet`] that calls a web node's HTTP API.
#[derive(Clone)]
pub struct HttpWallet {
    http: HttpClient,
    url: String,
    token: String,
    availability: Arc<Availability>,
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
        Self { http, url, token, availability: Arc::default() }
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
        let authorization = format!("Bearer {}", self.token);
        let headers = [("authorization", authorization.as_str()), ("content-type", "application/json")];
        let answer = self.http.send(method, &format!("{}{path}", self.url), &headers, body).await;
        self.availability.record(answer.as_ref().ok().map(|response| response.status));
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
        self.look_up(&format!("/v1/wallet/accounts/{}", encoded(name))).await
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
fn encoded(name: &str) -> String {
    // Form encoding writes a space as `+`, but a path needs `%20`.
    form_urlencoded::byte_serialize(name.as_bytes()).collect::<String>().replace('+', "%20")
}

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
    Some(KnownTransfer { state, legs, at: Time(body.get("time")?.as_i64()?) })
}

/// Reads an account's available balance, or returns `None` if the response is malformed. The wallet omits
/// currencies that the account has never held, so a missing entry means zero.
fn available_balance(account: &Value, currency: Currency) -> Option<Amount> {
    let balances = account.get("balances")?.as_array()?;
    match balances.iter().find(|balance| balance["currency"].as_str() == Some(currency.code())) {
        Some(balance) => Amount::parse_truncated(balance["available"].as_str()?).ok(),
        None => Some(Amount::ZERO),
    }
}

fn malformed() -> NoAnswer {
    NoAnswer { reason: "the wallet's answer is malformed".to_owned(), wait: None }
}

impl Wallet for HttpWallet {
    fn open_account<'a>(&'a self, account: &'a str) -> BoxFuture<'a, WalletAnswer> {
        Box::pin(self.post("/v1/wallet/accounts", json!({"account": account})))
    }

    fn transfer<'a>(&'a self, transfer: &'a Transfer) -> BoxFuture<'a, WalletAnswer> {
        Box::pin(self.post("/v1/wallet/balance_transfer", transfer_body(transfer)))
    }

    fn transfer_legs<'a>(&'a self, transfer: &'a LegsTransfer) -> BoxFuture<'a, WalletAnswer> {
        let LegsTransfer { transaction_id, legs, currency } = transfer;
        let leg = |(account, amount): &(String, Amount)| json!({"account": account, "amount": amount.to_text(*currency)});
        let legs: Vec<Value> = legs.iter().map(leg).collect();
        let body = json!({"legs": legs, "currency": currency.code(), "transaction_id": transaction_id});
        Box::pin(self.post("/v1/wallet/transfers", body))
    }

    fn transfer_available<'a>(&'a self, transfer: &'a Transfer) -> BoxFuture<'a, WalletAnswer> {
        let mut body = transfer_body(transfer);
        body["up_to_available"] = true.into();
        Box::pin(self.post("/v1/wallet/balance_transfer", body))
    }

    fn hold<'a>(&'a self, transfer: &'a Transfer, timeout: Option<Duration>) -> BoxFuture<'a, WalletAnswer> {
        let mut body = transfer_body(transfer);
        if let Some(timeout) = timeout {
            body["timeout"] = timeout.as_secs().into();
        }
        Box::pin(self.post("/v1/wallet/holds", body))
    }

    fn end_hold<'a>(&'a self, transaction_id: &'a str, end: HoldState) -> BoxFuture<'a, WalletAnswer> {
        let verb = if end == HoldState::Posted { "post" } else { "void" };
        Box::pin(
            async move { self.post(&format!("/v1/wallet/holds/{transaction_id}/{verb}"), json!({})).await },
        )
    }

    fn find<'a>(&'a self, transaction_id: &'a str) -> BoxFuture<'a, Result<Option<KnownTransfer>, NoAnswer>> {
        Box::pin(async move {
            let found = self.look_up(&format!("/v1/wallet/transfers/{transaction_id}")).await?;
            found.map(|body| known_transfer(&body).ok_or_else(malformed)).transpose()
        })
    }

    fn has_account<'a>(&'a self, account: &'a str) -> BoxFuture<'a, Result<bool, NoAnswer>> {
        Box::pin(async move { Ok(self.account(account).await?.is_some()) })
    }

    fn lacks_overdraft<'a>(&'a self, account: &'a str) -> BoxFuture<'a, Result<Option<u64>, NoAnswer>> {
        Box::pin(async move {
            let found = self.account(account).await?;
            Ok(found.filter(|body| body["overdraft"] == false).and_then(|body| body["number"].as_u64()))
        })
    }

    fn available<'a>(
        &'a self,
        account: &'a str,
        currency: Currency,
    ) -> BoxFuture<'a, Result<Option<Amount>, NoAnswer>> {
        Box::pin(async move {
            let found = self.account(account).await?;
            found.map(|body| available_balance(&body, currency).ok_or_else(malformed)).transpose()
        })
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
