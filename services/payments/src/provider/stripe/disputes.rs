//! Disputes of Stripe.

use super::{digits, id_of, is_of_provider, reason, text};
use crate::dispute::{DisputeReport, DisputeStatus, Input};
use crate::money::{Amount, Currency};
use crate::provider::Response;
use crate::time::Time;
use serde_json::Value;

pub(super) const ADDRESS: &str = "/v1/disputes";

pub(super) fn report(value: &Value) -> Option<DisputeReport> {
    let status = match text(value, "status")? {
        "warning_needs_response" | "warning_under_review" => DisputeStatus::Inquiry,
        "warning_closed" | "prevented" => DisputeStatus::InquiryClosed,
        "under_review" => DisputeStatus::UnderReview,
        "won" => DisputeStatus::Won,
        "lost" => DisputeStatus::Lost,
        _ => DisputeStatus::EvidenceDue,
    };
    let currency = Currency::from_code(text(value, "currency")?)?;
    let amount = |value: &Value, name: &str| {
        value.get(name).and_then(Value::as_i64).map(|units| Amount::from_units(units, digits(currency)))
    };
    // The first transaction takes the money, a second one returns it.
    let transactions = value.get("balance_transactions").and_then(Value::as_array);
    let is_withdrawal =
        |transaction: &&Value| transaction["amount"].as_i64().is_some_and(|amount| amount < 0);
    let withdrawal = transactions.and_then(|transactions| transactions.iter().find(is_withdrawal));
    let due = value.get("evidence_details").and_then(|details| details.get("due_by")?.as_i64());
    Some(DisputeReport {
        id: text(value, "id")?.to_owned(),
        // Payments of older programs have a charge only.
        payment: id_of(value, "payment_intent").or_else(|| id_of(value, "charge"))?,
        amount: amount(value, "amount")?,
        currency,
        // A fee in another currency stays with the service.
        fee: withdrawal.map(|transaction| {
            let is_same = text(transaction, "currency").and_then(Currency::from_code) == Some(currency);
            amount(transaction, "fee").filter(|_| is_same).unwrap_or_default()
        }),
        status,
        reason: text(value, "reason").unwrap_or("general").to_owned(),
        evidence_due: due.filter(|due| *due > 0).map(|due| Time(due.saturating_mul(1000))),
        created_at: Time(value.get("created")?.as_i64()?.saturating_mul(1000)),
    })
}

pub(super) fn answer(response: &Response) -> Input {
    let read = || report(&serde_json::from_slice(&response.body).ok()?);
    match response.status {
        200..=299 => read().map(Input::Report),
        400 | 404 if is_of_provider(response) => {
            Some(Input::Refused(format!("the provider refuses to show the dispute: {}", reason(response))))
        }
        _ => None,
    }
    .unwrap_or_else(|| Input::Unanswered { reason: reason(response), wait: response.retry_after })
}
