//! Builds Stripe's refund requests and parses the responses.

use super::amounts::{amount_in, currency_of, units};
use super::errors::{Error, classify, reason};
use super::{encode, id_of, list, metadata, next_page, success, text, time};
use crate::money::Amount;
use crate::pay_in::{Action, Checkout, Input, RefundReport, RefundState};
use crate::provider::{Answer, Reply, Request};
use serde_json::Value;

pub(super) const ADDRESS: &str = "/v1/refunds";

pub(super) fn report(value: &Value) -> Option<RefundReport> {
    let status = text(value, "status")?;
    let state = match status {
        "succeeded" => RefundState::Done,
        "failed" | "canceled" => RefundState::Failed,
        _ => RefundState::Pending,
    };
    let failure = || format!("the provider reports: {}", text(value, "failure_reason").unwrap_or(status));
    Some(RefundReport {
        token: text(value, "id")?.to_owned(),
        payment: id_of(value, "payment_intent")?,
        reference: metadata(value, "refund_key").map(str::to_owned),
        order: metadata(value, "payment_order_id").map(str::to_owned),
        amount: currency_of(value).and_then(|currency| amount_in(value, "amount", currency)),
        state,
        failure: (state == RefundState::Failed).then(failure),
        created_at: time(value, "created")?,
    })
}

pub(super) fn form(
    checkout: &Checkout,
    number: u32,
    payment: &str,
    amount: Option<Amount>,
    reference: &str,
) -> String {
    let refund = checkout.refunds.iter().find(|refund| refund.number == number);
    let amount = amount.map(|amount| units(amount, checkout.currency));
    let optional = [
        ("metadata[payment_order_id]", refund.and_then(|refund| refund.order.as_deref())),
        ("amount", amount.as_deref()),
    ];
    let fixed = [
        ("payment_intent", payment),
        ("metadata[checkout_id]", &checkout.id),
        ("metadata[refund_key]", reference),
    ];
    encode(fixed.into_iter().chain(optional.into_iter().filter_map(|(name, value)| Some((name, value?)))))
}

pub(super) fn find(payment: &str, after: Option<&str>) -> Request {
    list(ADDRESS, &[("payment_intent", payment)], after)
}

/// Interprets the response to a refund request. Returns `None` to fall back to the generic error handling.
pub(super) fn answer(action: &Action, response: &Reply) -> Option<Answer> {
    let input = match (action, success(response)) {
        (Action::SendRefund { .. }, Some(body)) => Input::Refund(report(&body)?),
        (Action::SendRefund { number, .. }, None) => match (classify(response), reason(response)) {
            (Error::Refused, reason) => {
                Input::RefundRefused(*number, format!("the provider refuses it: {reason}"))
            }
            (Error::KeySpent { had_no_effect }, reason) => {
                Input::RefundKeySpent { number: *number, reason, had_no_effect }
            }
            (Error::Passing, _) => return None,
        },
        (Action::FindRefund { number, payment, reference, token }, Some(body)) => {
            // Find our refund in the list by its id or reference first, and only then parse it. If we
            // searched only the objects that parse, an unreadable refund would count as absent and be sent
            // again.
            let is_it = |found: &&Value| match token {
                Some(token) => text(found, "id") == Some(token.as_str()),
                None => metadata(found, "refund_key") == Some(reference.as_str()),
            };
            match (body.get("data")?.as_array()?.iter().find(is_it), next_page(&body)) {
                (Some(found), _) => Input::Refund(report(found)?),
                (None, Some(last)) => return Some(Answer::Next(find(payment, Some(last)))),
                (None, None) => Input::NoRefund(*number),
            }
        }
        _ => return None,
    };
    Some(Answer::Input(input))
}
