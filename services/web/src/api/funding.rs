//! Card deposits and bank withdrawals for the default trading account of an API key's owner.
//!
//! The payment service executes both and stores their state. This node only supplies the caller's account,
//! and prefixes ids so that those of different participants cannot collide.

use super::errors;
use super::fields::Fields;
use super::{Code, Problem, Trader, json};
use crate::app::App;
use anyhow::Context;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use exchange_config::PaymentService;
use exchange_messages::ParticipantId;
use exchange_messages::terms::{Trading, Verification};
use http_common::client::HttpClient;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::sync::Arc;
use utoipa::ToSchema;
use wire::Nanos;

/// The maximum length of a customer's payment id. With its prefix, it fits the payment service's limit of 64
/// characters.
const MAX_ID_LEN: usize = 40;

/// The client of the payment service.
#[derive(Clone)]
pub(crate) struct Payments {
    client: HttpClient,
    url: String,
    authorization: String,
}

impl std::fmt::Debug for Payments {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.url)
    }
}

impl Payments {
    pub(crate) fn open(PaymentService { url, token }: &PaymentService) -> anyhow::Result<Self> {
        let token = secrets::read(token)
            .with_context(|| format!("cannot read {} (payments.token in [web])", token.display()))?;
        let client =
            HttpClient::new().context("payments in [web] needs the certificate authorities of this host")?;
        Ok(Self { client, url: url.clone(), authorization: format!("Bearer {}", token.trim()) })
    }

    /// Calls the payment service: with POST if there is a body, otherwise with GET.
    async fn call(&self, path: &str, body: Option<Value>) -> Result<Value, Problem> {
        let headers = [("authorization", self.authorization.as_str()), ("content-type", "application/json")];
        let (method, url) = (if body.is_some() { "POST" } else { "GET" }, format!("{}/v1/{path}", self.url));
        let unavailable = |why: &str| {
            tracing::warn!("the payment service has not answered {method} {url}: {why}");
            let detail = match method {
                "GET" => "the payment service does not answer: try again later",
                _ => "the payment service does not answer: repeat the request, with the same id",
            };
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail)
                .with_retry_after(Nanos::SECOND)
        };
        let sent = self
            .client
            .send(method, &url, &headers, body.map(|body| body.to_string()).unwrap_or_default())
            .await;
        let response = sent.map_err(|why| unavailable(&why))?;
        let answer: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        let detail = answer["detail"].as_str().unwrap_or_default();
        match response.status {
            200..=299 if answer.is_object() => Ok(answer),
            404 if method == "GET" => Err(Problem::not_found(Code::NotFound, "there is none with this id")),
            400 | 403 | 404 | 409 | 422 => {
                Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::Rejected, detail))
            }
            status => Err(unavailable(&format!("{status} {detail}"))),
        }
    }
}

/// The owner of a key.
struct Customer<'a> {
    payments: &'a Payments,
    participant: ParticipantId,
    account: String,
}

impl<'a> Customer<'a> {
    fn of(app: &'a App, trader: Trader) -> Result<Self, Problem> {
        let state = app.state();
        let participant = state.ledger.participant_of(trader.session).unwrap_or_default();
        let found = app.payments.as_ref().zip(state.default_account(participant));
        let (payments, account) = found
            .ok_or_else(|| Problem::not_found(Code::NotFound, "this exchange takes no deposits by card"))?;
        Ok(Self { payments, participant, account: state.wallet.name(account) })
    }

    /// The key's owner, provided that it is verified and not stopped. The engine cannot check this, because
    /// the payment service moves the money under its own identity.
    fn in_good_standing(app: &'a App, trader: Trader) -> Result<Self, Problem> {
        let customer = Self::of(app, trader)?;
        let standing = app
            .state()
            .directory
            .participants
            .get(&customer.participant)
            .map(|found| (found.verification, found.trading));
        let (code, detail) = match standing {
            Some((Verification::Verified, Trading::Allowed)) => return Ok(customer),
            Some((Verification::Verified, _)) => {
                (Code::TradingStopped, "the exchange has stopped this participant")
            }
            _ => (Code::NotVerified, "the exchange has not verified this participant"),
        };
        Err(Problem::new(StatusCode::FORBIDDEN, code, detail))
    }

    /// Validates a customer's payment id, and prefixes it with the kind and the participant to form the
    /// payment service's id.
    fn id(&self, kind: &str, id: &str) -> Result<String, Problem> {
        let is_valid = (1..=MAX_ID_LEN).contains(&id.len())
            && id.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_.:".contains(&b));
        let wrong = || Problem::field("id", format!("id has 1 to {MAX_ID_LEN} letters, digits and - _ . :"));
        is_valid.then(|| format!("{kind}:{}:{id}", self.participant)).ok_or_else(wrong)
    }

    fn account_path(&self) -> String {
        format!("accounts/{}", utf8_percent_encode(&self.account, NON_ALPHANUMERIC))
    }
}

/// A customer's funding account, and whether withdrawals are enabled.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Funding {
    /// The account that gets deposits and pays withdrawals.
    account: String,
    /// Whether the customer has given bank details to the payment provider.
    can_withdraw: bool,
}

/// A deposit by card.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewDeposit {
    /// Your id for the deposit, used as its idempotency key.
    #[schema(pattern = "^[A-Za-z0-9_.:-]{1,40}$")]
    id: String,
    /// The amount, as a decimal string.
    #[schema(format = "decimal")]
    amount: String,
    /// The currency code.
    currency: String,
    /// Where the browser goes after the payment.
    return_url: Option<String>,
}

/// A withdrawal to the customer's bank.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewWithdrawal {
    /// Your id for the withdrawal, used as its idempotency key.
    #[schema(pattern = "^[A-Za-z0-9_.:-]{1,40}$")]
    id: String,
    /// The amount, as a decimal string.
    #[schema(format = "decimal")]
    amount: String,
    /// The currency code.
    currency: String,
}

/// A request for a link to the payment provider's form for bank details.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewOnboarding {
    /// Where the browser goes afterwards.
    return_url: String,
}

/// The provider's form for bank details.
#[derive(Serialize, ToSchema)]
pub(crate) struct Onboarding {
    /// A single-use link that expires after a few minutes.
    url: String,
}

/// A deposit or a withdrawal.
#[derive(Serialize, ToSchema)]
pub(crate) struct Payment {
    /// Your id for the deposit or withdrawal.
    id: String,
    /// For a deposit: open, paid, failed. For a withdrawal: requested, pending, paid, refused, failed,
    /// returned.
    status: String,
    /// The amount, as a decimal string.
    #[schema(format = "decimal")]
    amount: String,
    /// The currency code.
    currency: String,
    /// The payment page of a deposit.
    #[serde(skip_serializing_if = "Option::is_none")]
    url: Option<String>,
    /// Why the payment failed or is delayed.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
}

impl Payment {
    fn answer(id: String, status: &str, terms: &Value, [url, reason]: [&Value; 2]) -> Response {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let (amount, currency) =
            (text(&terms["amount"]).unwrap_or_default(), text(&terms["currency"]).unwrap_or_default());
        json(&Self {
            id,
            status: status.to_lowercase(),
            amount,
            currency,
            url: text(url),
            reason: text(reason),
        })
    }

    /// Converts a checkout into a deposit response. A deposit is `paid` only once the account has been
    /// credited.
    fn of_checkout(id: String, checkout: &Value) -> Response {
        let order = &checkout["payment_orders"][0];
        let status = match order["payment_order_status"].as_str() {
            Some("SUCCESS") => "paid",
            Some("FAILED") => "failed",
            _ => "open",
        };
        Self::answer(id, status, order, [&checkout["payment_url"], &order["failure_reason"]])
    }

    fn of_pay_out(id: String, pay_out: &Value) -> Response {
        Self::answer(
            id,
            pay_out["pay_out_status"].as_str().unwrap_or_default(),
            pay_out,
            [&Value::Null, &pay_out["reason"]],
        )
    }
}

/// Shows whether the key's owner can deposit and withdraw.
#[utoipa::path(
    get, path = "/v1/funding", tag = "account", operation_id = "getFunding",
    responses((status = 200, description = "the key's owner can deposit", body = Funding), errors::OfFunding),
)]
pub(super) async fn show(State(app): State<Arc<App>>, trader: Trader) -> Result<Response, Problem> {
    let customer = Customer::of(&app, trader)?;
    let known = customer.payments.call(&customer.account_path(), None).await?;
    Ok(json(&Funding {
        account: customer.account,
        can_withdraw: known["connected_account"]["transfers_enabled"] == true,
    }))
}

/// Begins a deposit by card. It needs the scope `transfer`.
#[utoipa::path(
    post, path = "/v1/funding/deposits", tag = "account", operation_id = "createDeposit", request_body = NewDeposit,
    responses((status = 200, description = "the deposit, to be paid at its `url`", body = Payment), errors::OfFunding),
)]
pub(super) async fn deposit(
    State(app): State<Arc<App>>,
    trader: Trader,
    body: Bytes,
) -> Result<Response, Problem> {
    let NewDeposit { id, amount, currency, return_url } = Fields::of_body(&body)?.into_struct()?;
    let customer = Customer::in_good_standing(&app, trader)?;
    let order = json!({
        "payment_order_id": customer.id("credit", &id)?, "seller_account": customer.account, "name": "Deposit",
        "amount": amount, "currency": currency,
    });
    let mut checkout = json!({ "checkout_id": customer.id("deposit", &id)?, "payment_orders": [order] });
    if let Some(url) = return_url {
        (checkout["return_url"], checkout["cancel_url"]) = (json!(url), json!(url));
    }
    Ok(Payment::of_checkout(id, &customer.payments.call("payments", Some(checkout)).await?))
}

/// Shows a deposit.
#[utoipa::path(
    get, path = "/v1/funding/deposits/{id}", tag = "account", operation_id = "getDeposit",
    params(("id" = String, Path, description = "your id for the payment", pattern = "^[A-Za-z0-9_.:-]{1,40}$")),
    responses((status = 200, description = "the deposit", body = Payment), errors::OfFunding),
)]
pub(super) async fn show_deposit(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let customer = Customer::of(&app, trader)?;
    let checkout =
        customer.payments.call(&format!("checkouts/{}", customer.id("deposit", &id)?), None).await?;
    Ok(Payment::of_checkout(id, &checkout))
}

/// Opens the provider's form for the bank details. It needs the scope `withdraw`.
#[utoipa::path(
    post, path = "/v1/funding/onboarding", tag = "account", operation_id = "createOnboarding", request_body = NewOnboarding,
    responses((status = 200, description = "a link to the provider's form", body = Onboarding), errors::OfFunding),
)]
pub(super) async fn onboard(
    State(app): State<Arc<App>>,
    trader: Trader,
    body: Bytes,
) -> Result<Response, Problem> {
    let NewOnboarding { return_url } = Fields::of_body(&body)?.into_struct()?;
    let customer = Customer::in_good_standing(&app, trader)?;
    let urls = json!({ "return_url": return_url, "refresh_url": return_url });
    let link = customer.payments.call(&format!("{}/onboarding", customer.account_path()), Some(urls)).await?;
    Ok(json(&Onboarding { url: link["url"].as_str().unwrap_or_default().to_owned() }))
}

/// Pays money out to the customer's bank. It needs the scope `withdraw`.
#[utoipa::path(
    post, path = "/v1/funding/withdrawals", tag = "account", operation_id = "createWithdrawal", request_body = NewWithdrawal,
    responses((status = 200, description = "the withdrawal was requested, by this attempt or an earlier one", body = Payment), errors::OfFunding),
)]
pub(super) async fn withdraw(
    State(app): State<Arc<App>>,
    trader: Trader,
    body: Bytes,
) -> Result<Response, Problem> {
    let NewWithdrawal { id, amount, currency } = Fields::of_body(&body)?.into_struct()?;
    let customer = Customer::in_good_standing(&app, trader)?;
    let pay_out = json!({ "pay_out_id": customer.id("withdrawal", &id)?, "account": customer.account, "amount": amount, "currency": currency });
    Ok(Payment::of_pay_out(id, &customer.payments.call("pay-outs", Some(pay_out)).await?))
}

/// Shows a withdrawal.
#[utoipa::path(
    get, path = "/v1/funding/withdrawals/{id}", tag = "account", operation_id = "getWithdrawal",
    params(("id" = String, Path, description = "your id for the payment", pattern = "^[A-Za-z0-9_.:-]{1,40}$")),
    responses((status = 200, description = "the withdrawal", body = Payment), errors::OfFunding),
)]
pub(super) async fn show_withdrawal(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let customer = Customer::of(&app, trader)?;
    let pay_out =
        customer.payments.call(&format!("pay-outs/{}", customer.id("withdrawal", &id)?), None).await?;
    Ok(Payment::of_pay_out(id, &pay_out))
}
