//! Parses and validates request bodies and queries. Each error names the offending field.

use super::problem::Problem;
use super::values::{
    self, AccountName, BuyerName, Country, Destination, Email, Id, ItemName, OptionalUrl, PayableAmount,
    Percentage, Url,
};
use crate::card_numbers::contains_card_number;
use crate::executor::is_own_account;
use crate::money::{Amount, Currency};
use crate::pay_in::{Hold, Order, Visit};
use crate::policies::Share;
use crate::provider::Provider;
use crate::time::Time;
use axum::http::StatusCode;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_path_to_error::Segment;
use utoipa::ToSchema;

/// The maximum number of orders per checkout. The provider shows each one to the buyer as a line item.
const MOST_ORDERS: usize = 100;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewCheckout {
    checkout_id: Id,
    /// The orders, in one currency and with distinct ids. The buyer pays their total in one payment.
    #[schema(min_items = 1, max_items = 100)]
    payment_orders: Vec<NewPaymentOrder>,
    /// Where the buyer goes after the provider's page. Arriving there does not prove a payment.
    return_url: Option<OptionalUrl>,
    /// Where the back link of the provider's page leads.
    cancel_url: Option<OptionalUrl>,
    /// Prefilled on the provider's page.
    buyer_email: Option<Email>,
    buyer_account: Option<BuyerName>,
    /// Any JSON. It is stored with the checkout.
    #[serde(default)]
    buyer_info: Value,
    /// Any JSON. It is stored with the checkout.
    #[serde(default)]
    seller_info: Value,
    /// Any JSON, such as a token, but never a card number. It is stored with the checkout.
    #[serde(default)]
    credit_card_info: Value,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewPaymentOrder {
    payment_order_id: Id,
    /// The credit account.
    seller_account: AccountName,
    amount: PayableAmount,
    currency: values::Currency,
    /// The item's name on the provider's page. Default: the order's id.
    name: Option<ItemName>,
    /// The marketplace's share. Needs `[commission]` in the configuration, which also sets the default.
    commission: Option<Percentage>,
    /// Hold the seller's proceeds until they are released. Default: false.
    hold: Option<bool>,
    /// With `hold`: when whatever is still held is released without a request.
    #[schema(value_type = Option<values::Time>)]
    hold_until: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewRelease {
    /// Unique within the order.
    pub(super) release_id: Id,
    /// The amount to release. Default: the rest, including money that a failed refund or a dispute returns later.
    pub(super) amount: Option<PayableAmount>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewRefund {
    /// Unique within the checkout.
    pub(super) refund_id: Id,
    /// The amount to refund. Default: the order's unrefunded amount.
    pub(super) amount: Option<PayableAmount>,
    /// Refund the buyer even if the seller lacks the money, which then becomes a debt. Default: false.
    pub(super) allow_debt: Option<bool>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewPayOut {
    pub(super) pay_out_id: Id,
    /// The account that is debited.
    pub(super) account: AccountName,
    pub(super) amount: PayableAmount,
    pub(super) currency: values::Currency,
    /// Default: the seller's connected account.
    pub(super) destination: Option<Destination>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewReversal {
    /// Unique within the pay-out.
    pub(super) reversal_id: Id,
    /// The amount to reverse. Default: the pay-out's unreversed amount.
    pub(super) amount: Option<PayableAmount>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewOnboardingLink {
    /// Where the seller goes after the form, finished or not.
    pub(super) return_url: Url,
    /// Where the seller goes if the link is used or has expired. Create a new link there.
    pub(super) refresh_url: Url,
    /// The seller's country. Default: the operator's.
    pub(super) country: Option<Country>,
    /// Used only when a connected account is created.
    pub(super) email: Option<Email>,
    /// Stripe requires `recipient` for sellers outside the region that the operator's account can transfer to. Used only when a
    /// connected account is created. Default: `full`.
    pub(super) service_agreement: Option<ServiceAgreement>,
    /// Create a new connected account if the present one is not in `country`. Default: false.
    pub(super) replace: Option<bool>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum ServiceAgreement {
    Full,
    Recipient,
}

/// Parses a JSON request body, rejecting any that contains a card number.
pub(super) fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, Problem> {
    let value = read_json(body)?;
    if !value.is_object() {
        return Err(Problem::field("the body", "must be a JSON object"));
    }
    // Check this explicitly, because serde would also accept an array as a struct's positional fields.
    if value["payment_orders"].as_array().is_some_and(|orders| !orders.iter().all(Value::is_object)) {
        return Err(Problem::field("payment_orders", "must be a list of JSON objects"));
    }
    typed(value)
}

/// Parses a query string.
pub(super) fn query<T: DeserializeOwned>(query: Option<&str>) -> Result<T, Problem> {
    typed(form_urlencoded::parse(query.unwrap_or_default().as_bytes()).into_owned().collect())
}

fn typed<T: DeserializeOwned>(value: Value) -> Result<T, Problem> {
    serde_path_to_error::deserialize(value).map_err(|error| {
        let message = error.inner().to_string();
        if let Some(name) = message.strip_prefix("missing field `") {
            return Problem::field(name.trim_end_matches('`'), "is missing");
        }
        let mut keys = error
            .path()
            .iter()
            .filter_map(|segment| if let Segment::Map { key } = segment { Some(key) } else { None });
        let name: String = keys.next_back().map(|key| key.chars().take(64).collect()).unwrap_or_default();
        let expected = message.rsplit_once(", expected ").map_or("", |(_, expected)| expected);
        match message.split([':', '`']).next().unwrap_or_default().trim() {
            "unknown field" => Problem::field(&name, "is not known here"),
            "invalid type" if message.starts_with("invalid type: null") => {
                Problem::field(&name, "is missing")
            }
            "invalid type" | "unknown variant" => {
                Problem::field(&name, format!("must be {}", expected.replace("sequence", "list")))
            }
            _ => Problem::field(&name, message),
        }
    })
}

/// Treats a blank string as absent, since forms submit unfilled fields that way.
pub(super) fn filled(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.trim().is_empty())
}

/// Rejects a string that contains a card number. The string must not be logged.
pub(crate) fn reject_card_numbers(text: &str) -> Result<(), Problem> {
    if !contains_card_number(text) {
        return Ok(());
    }
    let detail = "the request holds a card number: buyers enter it at the provider's page only. Nothing of the request was kept";
    Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "cardNumber", detail))
}

/// Scans every decoded key, string and number, because JSON escapes can hide a card number in the raw body.
fn reject_hidden_card_numbers(value: &Value) -> Result<(), Problem> {
    match value {
        Value::String(text) => reject_card_numbers(text),
        Value::Number(number) => reject_card_numbers(&number.to_string()),
        Value::Array(items) => items.iter().try_for_each(reject_hidden_card_numbers),
        Value::Object(fields) => fields.iter().try_for_each(|(name, value)| {
            reject_card_numbers(name)?;
            reject_hidden_card_numbers(value)
        }),
        Value::Null | Value::Bool(_) => Ok(()),
    }
}

/// Parses JSON, rejecting it if it contains a card number.
fn read_json(body: &[u8]) -> Result<Value, Problem> {
    reject_card_numbers(&String::from_utf8_lossy(body))?;
    let value: Value = serde_json::from_slice(body).map_err(|error| {
        Problem::new(
            StatusCode::BAD_REQUEST,
            "malformedRequest",
            format!("the body must be a JSON object: {error}"),
        )
    })?;
    reject_hidden_card_numbers(&value)?;
    Ok(value)
}

/// Parses the `amount` field, which must be positive and within the currency's precision.
pub(crate) fn payable(text: &str, currency: Currency) -> Result<Amount, Problem> {
    let amount = Amount::parse_payable(text, currency)
        .map_err(|error| Problem::field("amount", format!("must be a string such as \"12.50\": {error}")))?;
    if amount.is_zero() { Err(Problem::field("amount", "must be above zero")) } else { Ok(amount) }
}

/// Refuses an amount that the provider cannot move.
pub(super) fn check_amount(
    provider: &dyn Provider,
    amount: Amount,
    currency: Currency,
) -> Result<(), Problem> {
    provider
        .rejection(amount, currency)
        .map_or(Ok(()), |rejection| Err(Problem::field("amount", format!("is not possible: {rejection}"))))
}

/// Validates the seller account in the field `name`. The service's own accounts are rejected.
pub(super) fn seller(name: &str, account: String) -> Result<String, Problem> {
    values::check_account(&account).map_err(|problem| Problem::field(name, problem))?;
    if is_own_account(&account) {
        let detail = format!("{account} is an account of the payment service: name a seller's account");
        return Err(Problem::rejected("reservedAccount", name, detail));
    }
    Ok(account)
}

pub(super) fn currency(code: &values::Currency) -> Result<Currency, Problem> {
    Currency::from_code(&code.0)
        .ok_or_else(|| Problem::field("currency", "must be a code of ISO 4217, as in \"USD\""))
}

/// Reads an order's hold. A deadline may have passed, because a shop sends its checkouts again after a restore.
fn hold(is_wanted: bool, until: Option<String>) -> Result<Option<Hold>, Problem> {
    let parse = |text: String| match Time::parse(&text) {
        _ if !is_wanted => Err(Problem::field("hold_until", "needs \"hold\": true")),
        Some(time) if time.0 > 0 => Ok(time),
        _ => Err(Problem::field(
            "hold_until",
            "must be a time with its zone, such as \"2026-12-24T09:30:00Z\"",
        )),
    };
    let until = until.map(parse).transpose()?;
    Ok(is_wanted.then(|| Hold { until, ..Hold::default() }))
}

/// A shop's checkout request, after validation.
#[derive(Clone, Debug)]
pub(crate) struct NewPayment {
    pub(crate) checkout_id: String,
    pub(crate) currency: Currency,
    pub(crate) orders: Vec<Order>,
    /// For each order, the commission rate if the shop specified one.
    pub(crate) shares: Vec<Option<Share>>,
    pub(crate) visit: Visit,
    pub(crate) buyer_account: String,
    pub(crate) buyer_info: String,
    pub(crate) seller_info: String,
    pub(crate) credit_card_info: String,
}

impl NewPayment {
    /// Parses the request body, and checks the constraints that span several fields.
    pub(crate) fn read(body: &[u8]) -> Result<Self, Problem> {
        let body: NewCheckout = read(body)?;
        let first = body.payment_orders.first().filter(|_| body.payment_orders.len() <= MOST_ORDERS);
        let common = currency(
            &first.ok_or_else(|| Problem::field("payment_orders", "has 1 to 100 orders"))?.currency,
        )?;
        let (mut orders, mut shares) = (Vec::<Order>::new(), Vec::new());
        for order in body.payment_orders {
            let (id, seller) = (order.payment_order_id.0, seller("seller_account", order.seller_account.0)?);
            if orders.iter().any(|other| other.id == id) {
                return Err(Problem::field("payment_order_id", format!("{id} is given twice")));
            }
            if currency(&order.currency)? != common {
                return Err(Problem::field(
                    "currency",
                    "must be the same in all orders of a checkout: the buyer pays once",
                ));
            }
            let share = order
                .commission
                .filter(|share| !share.0.is_empty())
                .map(|share| Share::parse(&share.0))
                .transpose();
            shares.push(share.map_err(|error| Problem::field("commission", format!(": {error}")))?);
            let name = filled(order.name.map(|name| name.0));
            let hold = hold(order.hold == Some(true), order.hold_until)?;
            orders.push(Order { name, hold, ..Order::new(id, seller, payable(&order.amount.0, common)?) });
        }
        Ok(Self {
            checkout_id: body.checkout_id.0,
            currency: common,
            orders,
            shares,
            visit: Visit {
                return_url: filled(body.return_url.map(|url| url.0)),
                cancel_url: filled(body.cancel_url.map(|url| url.0)),
                buyer_email: filled(body.buyer_email.map(|email| email.0.trim().to_owned())),
            },
            buyer_account: body.buyer_account.map(|name| name.0).unwrap_or_default(),
            buyer_info: body.buyer_info.to_string(),
            seller_info: body.seller_info.to_string(),
            credit_card_info: body.credit_card_info.to_string(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = r#"{"checkout_id": "c-1", "buyer_info": {"name": "Anna"}, "credit_card_info": "tok_1",
        "payment_orders": [{"payment_order_id": "o-1", "seller_account": "alice", "amount": "12.50", "currency": "USD"}]}"#;

    #[test]
    fn a_refusal_names_the_field() {
        assert!(NewPayment::read(GOOD.as_bytes()).is_ok());
        for (from, to, field) in [
            ("\"c-1\"", "\"c/1\"", "checkout_id"),
            ("12.50", "12.505", "amount"),
            ("\"12.50\"", "12.5", "amount"),
            ("12.50", "0.00", "amount"),
            ("USD", "DOLLAR", "currency"),
            ("\"alice\"", "\"\"", "seller_account"),
            ("\"buyer_info\"", "\"buyer\"", "buyer"),
            ("\"alice\"", "\"payments-held\"", "seller_account"),
            ("\"alice\"", "\"clearing-other\"", "seller_account"),
            ("\"USD\"", "\"USD\", \"name\": \"a\\nb\"", "name"),
            ("\"c-1\"", "\"c-1\", \"return_url\": \"javascript:alert(1)\"", "return_url"),
            ("\"c-1\"", "\"c-1\", \"cancel_url\": \"https://shop.example/a b\"", "cancel_url"),
            ("\"c-1\"", "\"c-1\", \"buyer_email\": \"anna\"", "buyer_email"),
            ("\"o-1\"", "null", "payment_order_id"),
            ("\"USD\"", "\"USD\", \"commission\": \"2.5\"", "commission"),
        ] {
            let problem = NewPayment::read(GOOD.replace(from, to).as_bytes()).expect_err(to);
            assert_eq!(problem.field.as_deref(), Some(field), "{problem:?}");
        }
    }

    #[test]
    fn a_card_number_is_refused_wherever_it_is_and_not_repeated() {
        for card in ["tok 4242 4242 4242 4242", "4242-4242-4242-4242", "\\u0034242424242424242"] {
            let problem = NewPayment::read(GOOD.replace("tok_1", card).as_bytes()).expect_err(card);
            assert_eq!((problem.code, problem.detail.contains("4242")), ("cardNumber", false));
        }
    }
}
