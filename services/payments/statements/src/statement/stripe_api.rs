//! Stripe's balance transactions as its API lists them. They become the same lines as the rows of its
//! reports, so both sources can be mixed.

use super::stripe::{OWN_ACCOUNT, kind, original, statement};
use super::{Amount, Currency, Line, References, Statement, StatementError};
use jiff::civil::Date;
use payments_values::time::Time;
use serde_json::Value;
use std::collections::BTreeMap;
use std::ops::Range;

/// The fields of a balance transaction's `source` object that hold the ids of related objects. These ids
/// become references of the statement line.
const RELATED: [&str; 3] = ["payment_intent", "charge", "transfer"];

/// The number of decimal places that Stripe uses for a currency. For some currencies it differs from
/// ISO 4217.
#[must_use]
pub fn digits(currency: Currency) -> usize {
    match currency.code() {
        "ISK" | "UGX" => 2,
        "MGA" => 0,
        _ => currency.digits(),
    }
}

/// The balance transactions of a period, collected page by page.
#[derive(Debug)]
pub struct Listing {
    /// Seconds since the Unix epoch.
    period: Range<i64>,
    /// The last transaction of the previous page.
    after: Option<String>,
    is_complete: bool,
    days: BTreeMap<(Date, Currency), Vec<Line>>,
}

impl Listing {
    /// An empty listing of this period.
    #[must_use]
    pub fn new(period: Range<Time>) -> Self {
        let period = period.start.seconds()..period.end.seconds();
        Self { period, after: None, is_complete: false, days: BTreeMap::new() }
    }

    /// The path and query of the next page. `None` after the last one.
    #[must_use]
    pub fn next_path(&self) -> Option<String> {
        let mut query = form_urlencoded::Serializer::new(String::new());
        query
            .append_pair("created[gte]", &self.period.start.to_string())
            .append_pair("created[lt]", &self.period.end.to_string())
            .append_pair("limit", "100")
            // Expand the source object, since only it has the payment's id and the amount before conversion.
            .append_pair("expand[]", "data.source")
            .extend_pairs(self.after.iter().map(|after| ("starting_after", after)));
        (!self.is_complete).then(|| format!("/v1/balance_transactions?{}", query.finish()))
    }

    /// Adds the page that the last request returned.
    ///
    /// # Errors
    /// It is not a list of balance transactions, or one of them does not add up.
    pub fn add_page(&mut self, body: &[u8]) -> Result<(), StatementError> {
        let page: Value = serde_json::from_slice(body).unwrap_or_default();
        let (Some(items), Some(has_more)) = (page["data"].as_array(), page["has_more"].as_bool()) else {
            return Err(StatementError::new(
                "the response is not a list of balance transactions: check provider.url",
            ));
        };
        let after = items.last().and_then(|item| item["id"].as_str()).map(str::to_owned);
        if has_more && (after.is_none() || after == self.after) {
            return Err(StatementError::new("the list of balance transactions does not advance"));
        }
        for item in items {
            let (created, currency, line) = line(item).map_err(|field| {
                StatementError::new(format!(
                    "balance transaction {}: {field} is missing or wrong",
                    item["id"]
                ))
            })?;
            if self.period.contains(&created) {
                self.days.entry((line.date, currency)).or_default().push(line);
            }
        }
        (self.after, self.is_complete) = (after, !has_more);
        Ok(())
    }

    /// Returns one statement per day and currency. The id of a statement's fee posting is derived from its
    /// content. Splitting by day means that a day fetched again after a database restore yields the same id,
    /// so its fees are not booked twice.
    #[must_use]
    pub fn into_statements(self) -> Vec<Statement> {
        let of_day = |((_, currency), mut lines): ((Date, Currency), Vec<Line>)| {
            // Stripe lists the newest first.
            lines.reverse();
            lines.iter_mut().zip(1..).for_each(|(line, position)| line.position = position);
            statement(OWN_ACCOUNT.to_owned(), currency, lines)
        };
        self.days.into_iter().map(of_day).collect()
    }
}

/// Reads an expandable Stripe field, which is either an id or an object with an `id`.
fn id_of(value: &Value) -> &str {
    value.as_str().or_else(|| value["id"].as_str()).unwrap_or_default()
}

/// Parses a balance transaction into its creation time, currency and line. The error names the missing or
/// invalid field.
fn line(item: &Value) -> Result<(i64, Currency, Line), &'static str> {
    let money = |object: &Value, name: &'static str| {
        let currency = object["currency"].as_str().and_then(Currency::from_code).ok_or("currency")?;
        Ok::<_, &str>((Amount::from_units(object[name].as_i64().ok_or(name)?, digits(currency)), currency))
    };
    let ((gross, currency), (fee, _), (net, _)) =
        (money(item, "amount")?, money(item, "fee")?, money(item, "net")?);
    if gross - fee != net {
        return Err("net");
    }
    let created = item["created"].as_i64().ok_or("created")?;
    let category = item["reporting_category"].as_str().or(item["type"].as_str()).ok_or("type")?;
    // PostgreSQL cannot store a zero byte.
    let storable = |text: &str| text.replace('\0', "");
    let description = storable(item["description"].as_str().unwrap_or_default());
    let source = &item["source"];
    let mut references = References::default();
    references.add(id_of(source));
    RELATED.iter().for_each(|name| references.add(id_of(&source[name])));
    references.add(&storable(source["metadata"]["checkout_id"].as_str().unwrap_or_default()));
    let line = Line {
        position: 0,
        date: Time(created.saturating_mul(1000)).date(),
        kind: kind(category, &description),
        net,
        fee,
        original: money(source, "amount")
            .ok()
            .and_then(|(paid, paid_in)| original(paid, paid_in, gross, currency)),
        id: Some(item["id"].as_str().ok_or("id")?.to_owned()),
        references: references.finish(),
        description,
        pay_out: None,
    };
    Ok((created, currency, line))
}
