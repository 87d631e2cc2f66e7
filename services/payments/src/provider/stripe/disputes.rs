//! Parses Stripe's dispute objects.

use super::amounts::{amount_in, currency_of, optional_amount_in};
use super::errors::{Error, classify, reason};
use super::{id_of, success, text, time};
use crate::dispute::{DisputeReport, DisputeStatus, Input, Transaction};
use crate::money::{Amount, Currency};
use crate::provider::Reply;
use crate::time::Time;
use serde_json::Value;

pub(super) const ADDRESS: &str = "/v1/disputes";

/// A balance transaction.
struct Movement {
    created: Option<Time>,
    amount: Amount,
    /// `None` if it cannot be read.
    fee: Option<Amount>,
    currency: Currency,
}

/// A dispute's balance transactions: the initial withdrawal first, then the rest chronologically. Empty until
/// money has been withdrawn.
fn movements(dispute: &Value) -> Option<Vec<Movement>> {
    let read = |value: &Value| {
        let currency = currency_of(value)?;
        // An unreadable fee must not hide the withdrawal.
        let fee = optional_amount_in(value, "fee", currency);
        Some(Movement {
            created: time(value, "created"),
            amount: amount_in(value, "amount", currency)?,
            fee,
            currency,
        })
    };
    let mut all: Vec<Movement> =
        dispute["balance_transactions"].as_array().into_iter().flatten().map(read).collect::<Option<_>>()?;
    all.sort_by_key(|movement| movement.created);
    match all.iter().position(|movement| movement.amount.is_negative()) {
        Some(first) => all[..=first].rotate_right(1),
        None => all.clear(),
    }
    Some(all)
}

/// For each of a dispute's balance transactions, computes how much Stripe has returned so far, in the
/// payment's currency. The transactions may be in another currency, so the result is a proportion: if Stripe
/// has returned half of its initial withdrawal, the sellers get back half of `disputed`.
fn transactions(movements: &[Movement], disputed: Amount, currency: Currency) -> Vec<Transaction> {
    let of = |(position, movement): (usize, &Movement)| {
        let (first, later) = (&movements[0], &movements[1..=position]);
        let net: Amount = later.iter().map(|later| later.amount).sum();
        let units =
            |amount: Amount| Amount::from_minor(amount.abs().to_units(3).unwrap_or_default(), currency);
        let share = disputed.portion(units(net), units(first.amount), currency);
        let is_comparable = later.iter().all(|later| later.currency == first.currency);
        let fees =
            later.iter().filter(|later| later.currency == currency).filter_map(|later| Some(-later.fee?));
        Transaction {
            in_balance: Some((movement.amount, movement.currency)),
            returned: is_comparable.then(|| if net.is_negative() { -share } else { share.min(disputed) }),
            returned_fee: fees.sum(),
        }
    };
    movements.iter().enumerate().map(of).collect()
}

pub(super) fn report(value: &Value) -> Option<DisputeReport> {
    let status = match text(value, "status")? {
        "warning_needs_response" | "warning_under_review" => DisputeStatus::Inquiry,
        "warning_closed" | "prevented" => DisputeStatus::InquiryClosed,
        "under_review" | "appeal_under_review" => DisputeStatus::UnderReview,
        "won" => DisputeStatus::Won,
        "lost" => DisputeStatus::Lost,
        _ => DisputeStatus::EvidenceDue,
    };
    let currency = currency_of(value)?;
    let movements = movements(value)?;
    // Sellers pay in the payment's currency. The service bears a fee charged in any other currency.
    let unconverted = movements.first().filter(|first| first.currency == currency);
    let amount = unconverted.map(|first| -first.amount).or_else(|| amount_in(value, "amount", currency))?;
    Some(DisputeReport {
        id: text(value, "id")?.to_owned(),
        // Payments made by older integrations have a charge but no payment intent.
        payment: id_of(value, "payment_intent").or_else(|| id_of(value, "charge"))?,
        amount,
        currency,
        fee: movements.first().map(|_| unconverted.and_then(|first| first.fee).unwrap_or_default()),
        has_unreadable_fee: movements.iter().any(|movement| movement.fee.is_none()),
        transactions: transactions(&movements, amount, currency),
        status,
        reason: text(value, "reason").unwrap_or("general").to_owned(),
        evidence_due: time(&value["evidence_details"], "due_by").filter(|due| *due > Time(0)),
        created_at: time(value, "created")?,
    })
}

pub(super) fn answer(response: &Reply) -> Input {
    match (success(response).as_ref().and_then(report), classify(response)) {
        (Some(report), _) => Input::Report(report),
        (None, Error::Refused) => {
            Input::Refused(format!("the provider refuses to show the dispute: {}", reason(response)))
        }
        (None, _) => Input::Unanswered { reason: reason(response), wait: response.retry_after },
    }
}
