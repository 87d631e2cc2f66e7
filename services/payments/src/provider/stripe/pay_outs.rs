//! Payouts of Stripe.

use super::{digits, get, id_of, is_of_provider, list, post, reason, text};
use crate::money::{Amount, Currency};
use crate::pay_out::{Action, Input, PayOut, PayOutReport, ProviderState};
use crate::provider::{Answer, Request, Response};
use crate::time::Time;
use form_urlencoded::Serializer;
use serde_json::Value;

pub(super) const ADDRESS: &str = "/v1/payouts";

/// A payout that this service has sent. The provider's account may have others.
pub(super) fn report(value: &Value) -> Option<PayOutReport> {
    let metadata = value.get("metadata")?;
    let state = match text(value, "status")? {
        "paid" => ProviderState::Paid,
        "failed" | "canceled" => ProviderState::Failed,
        _ => ProviderState::Pending,
    };
    let currency = Currency::from_code(text(value, "currency")?)?;
    let failure = text(value, "failure_message").or_else(|| text(value, "failure_code"));
    Some(PayOutReport {
        id: text(metadata, "pay_out_id")?.to_owned(),
        account: text(metadata, "account")?.to_owned(),
        token: text(value, "id")?.to_owned(),
        state,
        reason: failure.map(str::to_owned),
        amount: Amount::from_units(value.get("amount")?.as_i64()?, digits(currency)),
        currency,
        destination: id_of(value, "destination").unwrap_or_default(),
        created_at: Time(value.get("created")?.as_i64()?.saturating_mul(1000)),
    })
}

pub(super) fn request(pay_out: &PayOut, action: &Action) -> Request {
    match action {
        // The list has no filter for our reference, so the metadata is compared.
        Action::Find => list(ADDRESS, pay_out.since, None),
        Action::Ask { token } => get(format!("{ADDRESS}/{token}")),
        Action::Send { key } => {
            let units = pay_out.amount.to_units(digits(pay_out.currency)).unwrap_or_default();
            let mut form = Serializer::new(String::new());
            form.append_pair("amount", &units.to_string())
                .append_pair("currency", &pay_out.currency.code().to_lowercase())
                .append_pair("destination", &pay_out.destination)
                .append_pair("metadata[pay_out_id]", &pay_out.id)
                .append_pair("metadata[account]", &pay_out.account);
            post(ADDRESS.to_owned(), Some(key.clone()), form.finish())
        }
        Action::Hold | Action::Post | Action::Release | Action::Return { .. } => {
            unreachable!("the wallet does this")
        }
    }
}

/// The answer to a successful request.
fn read(pay_out: &PayOut, action: &Action, response: &Response) -> Option<Answer<Input>> {
    let body: Value = serde_json::from_slice(&response.body).ok()?;
    let own = |item: &Value| report(item).filter(|report| report.id == pay_out.id);
    if *action != Action::Find {
        return own(&body).map(|report| Answer::Input(Input::Report(report)));
    }
    let items = body.get("data")?.as_array()?;
    if let Some(report) = items.iter().find_map(own) {
        return Some(Answer::Input(Input::Report(report)));
    }
    let has_more = body.get("has_more").and_then(Value::as_bool).unwrap_or(false);
    Some(match items.last().and_then(|last| text(last, "id")).filter(|_| has_more) {
        Some(last) => Answer::Next(list(ADDRESS, pay_out.since, Some(last))),
        None => Answer::Input(Input::Unknown),
    })
}

/// Refusals that say nothing about this pay-out: the provider's balance is too low, or the key was used before with
/// other fields, so that an earlier request decides.
fn is_passing(response: &Response) -> bool {
    let body = serde_json::from_slice::<Value>(&response.body).unwrap_or_default();
    let error = &body["error"];
    error["code"] == "balance_insufficient" || error["type"] == "idempotency_error"
}

pub(super) fn answer(pay_out: &PayOut, action: &Action, response: &Response) -> Answer<Input> {
    let unanswered =
        || Answer::Input(Input::Unanswered { reason: reason(response), wait: response.retry_after });
    match response.status {
        200..=299 => read(pay_out, action, response).unwrap_or_else(unanswered),
        400 | 402 | 404 | 422 if is_of_provider(response) && !is_passing(response) => {
            let reason = reason(response);
            Answer::Input(match action {
                Action::Send { .. } => Input::SendRefused(reason),
                _ => Input::Refused(reason),
            })
        }
        _ => unanswered(),
    }
}
