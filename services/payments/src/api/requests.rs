//! Reads the request for a payment field by field, so that errors name the field.

use super::problem::Problem;
use crate::card_numbers::contains_card_number;
use crate::executor::is_own_account;
use crate::money::{Amount, Currency};
use crate::pay_in::{Order, Visit};
use crate::policies::Share;
use crate::provider::Provider;
use axum::http::StatusCode;
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// Orders of one checkout. Providers show each to the buyer.
pub(super) const MOST_ORDERS: usize = 100;
pub(super) const LONGEST_ID: usize = 64;
pub(super) const LONGEST_ACCOUNT: usize = 128;
/// These are within the provider's limits.
pub(super) const LONGEST_NAME: usize = 250;
pub(super) const LONGEST_EMAIL: usize = 254;
pub(super) const LONGEST_URL: usize = 2000;

/// A payment that a shop asks for.
#[derive(Clone, Debug)]
pub(crate) struct NewPayment {
    pub(crate) checkout_id: String,
    pub(crate) currency: Currency,
    pub(crate) orders: Vec<Order>,
    /// The marketplace's share of each order, where the shop names one.
    pub(crate) shares: Vec<Option<Share>>,
    pub(crate) visit: Visit,
    pub(crate) buyer_account: String,
    pub(crate) buyer_info: String,
    pub(crate) seller_info: String,
    pub(crate) credit_card_info: String,
}

/// Refuses a text with a card number. The text must not be logged.
pub(crate) fn refuse_card_numbers(text: &str) -> Result<(), Problem> {
    if !contains_card_number(text) {
        return Ok(());
    }
    let detail = "the request holds a card number: buyers enter it at the provider's page only. Nothing of the request was kept";
    Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "cardNumber", detail))
}

/// All texts and numbers of a value: escapes could hide a card number in the body.
fn refuse_hidden_card_numbers(value: &Value) -> Result<(), Problem> {
    match value {
        Value::String(text) => refuse_card_numbers(text),
        Value::Number(number) => refuse_card_numbers(&number.to_string()),
        Value::Array(items) => items.iter().try_for_each(refuse_hidden_card_numbers),
        Value::Object(fields) => fields.iter().try_for_each(|(name, value)| {
            refuse_card_numbers(name)?;
            refuse_hidden_card_numbers(value)
        }),
        Value::Null | Value::Bool(_) => Ok(()),
    }
}

pub(super) struct Fields(Map<String, Value>);

impl Fields {
    pub(super) fn of(value: Value, name: &str) -> Result<Self, Problem> {
        if let Value::Object(fields) = value {
            Ok(Self(fields))
        } else {
            Err(Problem::field(name, "must be a JSON object"))
        }
    }

    pub(super) fn text(&mut self, name: &str) -> Result<String, Problem> {
        match self.0.remove(name) {
            Some(Value::String(text)) => Ok(text),
            None | Some(Value::Null) => Err(Problem::field(name, "is missing")),
            Some(_) => Err(Problem::field(name, "must be a string")),
        }
    }

    pub(super) fn of_query(query: Option<&str>) -> Self {
        let pairs = form_urlencoded::parse(query.unwrap_or_default().as_bytes());
        Self(pairs.map(|(name, value)| (name.into_owned(), value.into())).collect())
    }

    pub(super) fn optional(&mut self, name: &str) -> Result<Option<String>, Problem> {
        if self.0.get(name).is_none_or(Value::is_null) {
            self.0.remove(name);
            return Ok(None);
        }
        self.text(name).map(Some)
    }

    /// A field of which an empty string means the same as none, as forms send it.
    fn filled(&mut self, name: &str) -> Result<Option<String>, Problem> {
        Ok(self.optional(name)?.filter(|text| !text.is_empty()))
    }

    /// Any JSON, as the shop wrote it.
    fn json(&mut self, name: &str) -> String {
        self.0.remove(name).unwrap_or_default().to_string()
    }

    pub(super) fn finish(self) -> Result<(), Problem> {
        let Some(name) = self.0.keys().next() else { return Ok(()) };
        Err(Problem::field(&name.chars().take(64).collect::<String>(), "is not known here"))
    }
}

pub(super) fn id(fields: &mut Fields, name: &str) -> Result<String, Problem> {
    let id = fields.text(name)?;
    let is_id = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.' | b':');
    if (1..=LONGEST_ID).contains(&id.len()) && id.bytes().all(is_id) {
        return Ok(id);
    }
    Err(Problem::field(name, "has 1 to 64 letters, digits, and - _ . : between them"))
}

/// The name of an account that receives or pays.
pub(super) fn seller(name: &str, text: String) -> Result<String, Problem> {
    let account = account(name, text)?;
    if account.trim_matches(' ').is_empty() {
        return Err(Problem::field(name, "is empty"));
    }
    if is_own_account(&account) {
        let detail = format!("{account} is an account of the payment service: name a seller's account");
        return Err(Problem::refused("reservedAccount", name, detail));
    }
    Ok(account)
}

/// An address to which a browser is sent.
pub(super) fn url(fields: &mut Fields, name: &str) -> Result<Option<String>, Problem> {
    let Some(text) = fields.filled(name)? else { return Ok(None) };
    let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    let has_host = rest.is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '['));
    if has_host && text.len() <= LONGEST_URL && text.bytes().all(|b| b.is_ascii_graphic()) {
        return Ok(Some(text));
    }
    let detail = format!(
        "must begin with https:// or http:// and have up to {LONGEST_URL} characters; percent-encode spaces and non-ASCII"
    );
    Err(Problem::field(name, detail))
}

pub(super) fn email(fields: &mut Fields, name: &str) -> Result<Option<String>, Problem> {
    let Some(text) = fields.filled(name)?.map(|text| text.trim().to_owned()) else { return Ok(None) };
    let has_parts = text.rsplit_once('@').is_some_and(|(user, host)| !user.is_empty() && host.contains('.'));
    if has_parts
        && text.len() <= LONGEST_EMAIL
        && !text.contains(|c: char| c.is_whitespace() || c.is_control())
    {
        return Ok(Some(text));
    }
    Err(Problem::field(name, "must be an e-mail address, such as \"anna@example.com\""))
}

/// Refuses an amount that the provider cannot move.
pub(super) fn check_amount(
    provider: &dyn Provider,
    amount: Amount,
    currency: Currency,
) -> Result<(), Problem> {
    provider
        .refusal(amount, currency)
        .map_or(Ok(()), |refusal| Err(Problem::field("amount", format!("is not possible: {refusal}"))))
}

/// A currency in the field of this name.
pub(super) fn currency(fields: &mut Fields) -> Result<Currency, Problem> {
    let code = fields.text("currency")?;
    let currency = Currency::from_code(&code);
    currency.ok_or_else(|| Problem::field("currency", "must be a code of ISO 4217, as in \"USD\""))
}

fn account(name: &str, text: String) -> Result<String, Problem> {
    let is_account = text.chars().count() <= LONGEST_ACCOUNT && !text.contains(char::is_control);
    if is_account {
        Ok(text)
    } else {
        Err(Problem::field(name, "has up to 128 characters, and no control characters"))
    }
}

impl NewPayment {
    /// Reads the body.
    pub(crate) fn read(body: &[u8]) -> Result<Self, Problem> {
        let mut fields = Fields::of(read_json(body)?, "the body")?;
        let checkout_id = id(&mut fields, "checkout_id")?;
        let buyer_account = account("buyer_account", fields.optional("buyer_account")?.unwrap_or_default())?;
        let visit = Visit {
            return_url: url(&mut fields, "return_url")?,
            cancel_url: url(&mut fields, "cancel_url")?,
            buyer_email: email(&mut fields, "buyer_email")?,
        };
        let Some(Value::Array(items)) = fields.0.remove("payment_orders") else {
            return Err(Problem::field("payment_orders", "must be a list"));
        };
        if !(1..=MOST_ORDERS).contains(&items.len()) {
            return Err(Problem::field("payment_orders", "has 1 to 100 orders"));
        }
        let (mut orders, mut shares): (Vec<Order>, Vec<_>) = (Vec::new(), Vec::new());
        let mut currencies = BTreeSet::new();
        for item in items {
            let (order, currency, share) = order(Fields::of(item, "payment_orders")?)?;
            if orders.iter().any(|other| other.id == order.id) {
                return Err(Problem::field("payment_order_id", format!("{} is given twice", order.id)));
            }
            currencies.insert(currency);
            orders.push(order);
            shares.push(share);
        }
        let mut currencies = currencies.into_iter();
        let (Some(currency), None) = (currencies.next(), currencies.next()) else {
            return Err(Problem::field(
                "currency",
                "must be the same in all orders of a checkout: the buyer pays once",
            ));
        };
        let [buyer_info, seller_info, credit_card_info] =
            ["buyer_info", "seller_info", "credit_card_info"].map(|name| fields.json(name));
        fields.finish()?;
        Ok(Self {
            checkout_id,
            currency,
            orders,
            shares,
            visit,
            buyer_account,
            buyer_info,
            seller_info,
            credit_card_info,
        })
    }
}

/// A refund or a reversal that a caller asks for.
#[derive(Clone, Debug)]
pub(crate) struct NewReturn {
    pub(crate) id: String,
    /// All that is left without one.
    pub(crate) amount: Option<String>,
}

impl NewReturn {
    /// Reads the body.
    pub(crate) fn read(body: &[u8], id_field: &str) -> Result<Self, Problem> {
        let mut fields = Fields::of(read_json(body)?, "the body")?;
        let id = id(&mut fields, id_field)?;
        // An empty string is refused as an amount later: a form's empty field must not mean "all".
        let amount = fields.optional("amount")?;
        fields.finish()?;
        Ok(Self { id, amount })
    }
}

/// Reads JSON that holds no card number.
pub(super) fn read_json(body: &[u8]) -> Result<Value, Problem> {
    refuse_card_numbers(&String::from_utf8_lossy(body))?;
    let value: Value = serde_json::from_slice(body).map_err(|error| {
        Problem::new(
            StatusCode::BAD_REQUEST,
            "malformedRequest",
            format!("the body must be a JSON object: {error}"),
        )
    })?;
    refuse_hidden_card_numbers(&value)?;
    Ok(value)
}

/// An amount that can be paid.
pub(crate) fn payable(text: &str, currency: Currency) -> Result<Amount, Problem> {
    let amount = Amount::parse_payable(text, currency)
        .map_err(|error| Problem::field("amount", format!("must be a string such as \"12.50\": {error}")))?;
    if amount.is_zero() { Err(Problem::field("amount", "must be above zero")) } else { Ok(amount) }
}

fn order(mut fields: Fields) -> Result<(Order, Currency, Option<Share>), Problem> {
    let id = id(&mut fields, "payment_order_id")?;
    let seller = seller("seller_account", fields.text("seller_account")?)?;
    let name = fields.filled("name")?.filter(|name| !name.trim().is_empty());
    if name
        .as_ref()
        .is_some_and(|name| name.chars().count() > LONGEST_NAME || name.contains(char::is_control))
    {
        return Err(Problem::field("name", format!("has up to {LONGEST_NAME} characters in one line")));
    }
    let currency = currency(&mut fields)?;
    let amount = payable(&fields.text("amount")?, currency)?;
    let share = fields.filled("commission")?.map(|share| Share::parse(&share)).transpose();
    let share = share.map_err(|error| Problem::field("commission", format!(": {error}")))?;
    fields.finish()?;
    Ok((Order { name, ..Order::new(id, seller, amount) }, currency, share))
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
