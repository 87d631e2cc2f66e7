//! Pay-outs at Stripe. A pay-out to a seller's connected account is a Stripe *transfer*; a Stripe *payout*
//! goes only to the platform's own bank.

use super::amounts::{amount_in, currency_of, optional_amount_in, units};
use super::errors::{Error, classify, reason};
use super::{Stripe, created_since, encode, get, id_of, list, metadata, next_page, success, text, time};
use crate::money::Currency;
use crate::pay_out::{Action, Funds, Input, PayOut, PayOutReport, ProviderState, ReversalReport};
use crate::provider::{Answer, Reply, Request};
use serde_json::Value;

pub(super) const PAYOUTS: &str = "/v1/payouts";
pub(super) const TRANSFERS: &str = "/v1/transfers";
/// The values of Stripe's `source_type`. The first is its default.
const SOURCES: [&str; 3] = ["card", "bank_account", "fpx"];

/// Parses a Stripe payout or transfer. Returns `None` unless this installation sent it, since other programs
/// may share the Stripe account.
pub(super) fn report(stripe: &Stripe, value: &Value) -> Option<PayOutReport> {
    let state = match text(value, "status") {
        // A Stripe transfer has no status: it is complete as soon as it exists.
        _ if value["object"] == "transfer" => ProviderState::Paid,
        Some("paid") => ProviderState::Paid,
        Some("failed" | "canceled") => ProviderState::Failed,
        _ => ProviderState::Pending,
    };
    let currency = currency_of(value).filter(|_| stripe.is_marked(value) != Some(false))?;
    let failure = text(value, "failure_message").or_else(|| text(value, "failure_code"));
    Some(PayOutReport {
        id: metadata(value, "pay_out_id")?.to_owned(),
        account: metadata(value, "account")?.to_owned(),
        token: text(value, "id")?.to_owned(),
        state,
        reason: failure.map(str::to_owned),
        amount: amount_in(value, "amount", currency)?,
        currency,
        // Only transfers have this field.
        reversed: optional_amount_in(value, "amount_reversed", currency)?,
        destination: id_of(value, "destination").unwrap_or_default(),
        created_at: time(value, "created")?,
    })
}

fn reversal(pay_out: &PayOut, value: &Value) -> Option<ReversalReport> {
    Some(ReversalReport {
        token: text(value, "id")?.to_owned(),
        name: metadata(value, "reversal_id").map(str::to_owned),
        amount: amount_in(value, "amount", pay_out.currency)?,
    })
}

fn transfer_group(pay_out: &PayOut) -> String {
    format!("pay-out/{}", pay_out.id)
}

fn find(pay_out: &PayOut, after: Option<&str>) -> Request {
    if pay_out.is_transfer() {
        list(TRANSFERS, &[("transfer_group", &transfer_group(pay_out))], after)
    } else {
        // Stripe cannot filter payouts by our reference, so list them by time and match on their metadata.
        list(PAYOUTS, &[("created[gte]", &created_since(pay_out.since))], after)
    }
}

pub(super) fn request(stripe: &Stripe, pay_out: &PayOut, action: &Action) -> Request {
    let address = if pay_out.is_transfer() { TRANSFERS } else { PAYOUTS };
    let reversals = || format!("{TRANSFERS}/{}/reversals", pay_out.token.as_deref().unwrap_or_default());
    match action {
        Action::Find => find(pay_out, None),
        Action::AskBalance => get("/v1/balance".to_owned()),
        Action::Ask { token } => get(format!("{address}/{token}")),
        Action::Send { key } => {
            let (amount, currency) =
                (units(pay_out.amount, pay_out.currency), pay_out.currency.code().to_lowercase());
            let group = transfer_group(pay_out);
            let fields = [
                ("amount", amount.as_str()),
                ("currency", &currency),
                ("destination", &pay_out.destination),
                ("metadata[pay_out_id]", &pay_out.id),
                ("metadata[account]", &pay_out.account),
            ];
            let optional = [
                pay_out.is_transfer().then_some(("transfer_group", &*group)),
                pay_out.source.as_deref().map(|source| ("source_type", source)),
            ];
            let form = encode(fields.into_iter().chain(optional.into_iter().flatten()));
            stripe.create(address.to_owned(), &format!("pay-out/{}/{key}", pay_out.id), &form)
        }
        Action::ListReversals => list(&reversals(), &[], None),
        Action::SendReversal { name, amount, key } => {
            let form =
                encode([("amount", &*units(*amount, pay_out.currency)), ("metadata[reversal_id]", name)]);
            stripe.create(reversals(), &format!("pay-out/{}/reversal/{name}/{key}", pay_out.id), &form)
        }
        Action::Hold
        | Action::Post
        | Action::Release
        | Action::Return { .. }
        | Action::CreditReversal { .. } => {
            unreachable!("the wallet does this")
        }
    }
}

/// Extracts the source balances in `currency` from Stripe's balance object.
fn funds(balance: &Value, currency: Currency) -> Option<Vec<Funds>> {
    let of = |state: &str| balance[state].as_array()?.iter().find(|part| currency_of(part) == Some(currency));
    let (available, pending) =
        (of("available").unwrap_or(&Value::Null), of("pending").unwrap_or(&Value::Null));
    // Treat a missing or unreadable amount as zero, since Stripe omits balances that it does not have.
    // Underestimating a balance is safe, because it only delays the pay-out.
    let amount = |part: &Value, name: &str| amount_in(part, name, currency).unwrap_or_default();
    let has_money = |source: &&str| {
        [available, pending].iter().any(|part| !amount(&part["source_types"], source).is_zero())
    };
    let of_source = |source: &str| Funds {
        source: Some(source.to_owned()),
        available: amount(&available["source_types"], source),
        pending: amount(&pending["source_types"], source),
    };
    let mut all: Vec<Funds> = SOURCES.into_iter().filter(has_money).map(of_source).collect();
    if all.is_empty() {
        all.push(Funds {
            source: None,
            available: amount(available, "amount"),
            pending: amount(pending, "amount"),
        });
    }
    balance["available"].is_array().then_some(all)
}

/// Interprets the body of a successful response to `action`.
fn read(stripe: &Stripe, pay_out: &PayOut, action: &Action, body: &Value) -> Option<Answer<Input>> {
    let own = |item: &Value| report(stripe, item).filter(|report| report.id == pay_out.id);
    // In a lookup, find our pay-out by its metadata first, and only then parse it. If we searched only the
    // objects that parse, an unreadable pay-out would count as absent and be sent again.
    let is_wanted = |item: &&Value| {
        metadata(item, "pay_out_id") == Some(pay_out.id.as_str()) && stripe.is_marked(item) != Some(false)
    };
    let items = || body.get("data")?.as_array();
    let input = match action {
        Action::Find => match (items()?.iter().find(is_wanted), next_page(body)) {
            (Some(found), _) => Input::Report(own(found)?),
            (None, Some(last)) => return Some(Answer::Next(find(pay_out, Some(last)))),
            (None, None) => Input::Unknown,
        },
        Action::AskBalance => Input::Balance(funds(body, pay_out.currency)),
        Action::ListReversals if next_page(body).is_some() => {
            Input::Refused("the transfer has more than 100 reversals: book them by hand".to_owned())
        }
        Action::ListReversals => Input::Reversals(
            items()?.iter().rev().map(|item| reversal(pay_out, item)).collect::<Option<_>>()?,
        ),
        Action::SendReversal { .. } => Input::Reversed(reversal(pay_out, body)?),
        _ => Input::Report(own(body)?),
    };
    Some(Answer::Input(input))
}

pub(super) fn answer(stripe: &Stripe, pay_out: &PayOut, action: &Action, response: &Reply) -> Answer<Input> {
    if let Some(answer) = success(response).and_then(|body| read(stripe, pay_out, action, &body)) {
        return answer;
    }
    let reason = reason(response);
    Answer::Input(match (action, classify(response)) {
        (Action::Send { .. }, Error::Refused) => Input::SendRefused(reason),
        (Action::Send { .. }, Error::KeySpent { had_no_effect: true }) => Input::LacksFunds(reason),
        (Action::Send { .. }, Error::KeySpent { .. }) => Input::KeySpent(reason),
        // A restricted API key may not be allowed to read the balance. Report it as unknown, so that the
        // pay-out is retried without the balance check.
        (Action::AskBalance, error) if error == Error::Refused || response.status == 403 => {
            Input::Balance(None)
        }
        // Treat insufficient funds as final. The connected account may never have the money again, so whether
        // to retry is up to the API caller.
        (Action::SendReversal { name, .. }, Error::Refused | Error::KeySpent { had_no_effect: true }) => {
            Input::ReversalRefused(name.clone(), reason)
        }
        (Action::SendReversal { name, .. }, Error::KeySpent { .. }) => {
            Input::ReversalKeySpent(name.clone(), reason)
        }
        (_, Error::Refused) => Input::Refused(reason),
        _ => Input::Unanswered { reason, wait: response.retry_after },
    })
}
