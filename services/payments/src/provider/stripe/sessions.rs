//! Checkout Sessions: Stripe's hosted pages.

use super::amounts::{amount_in, currency_of, units};
use super::errors::{Error, classify, reason};
use super::{MARK, Stripe, get, id_of, metadata, success, text};
use crate::pay_in::{Action, Checkout, FailureCode, Input, SessionReport, SessionState};
use crate::provider::{Answer, Reply, Request};
use crate::time::Time;
use form_urlencoded::Serializer;
use serde_json::Value;

pub(super) const ADDRESS: &str = "/v1/checkout/sessions";

/// The checkout id in a Stripe object. It does not prove that the object is ours, because any program can set
/// these fields.
pub(super) fn checkout_of(value: &Value) -> Option<&str> {
    metadata(value, "checkout_id").or_else(|| text(value, "client_reference_id"))
}

pub(super) fn report(stripe: &Stripe, value: &Value) -> Option<SessionReport> {
    if text(value, "mode").is_some_and(|mode| mode != "payment") {
        return None;
    }
    let state = match (text(value, "status")?, text(value, "payment_status").unwrap_or_default()) {
        (_, "paid") => SessionState::Paid,
        ("open", _) => SessionState::Open,
        ("expired", _) | (_, "no_payment_required") => SessionState::Expired,
        // The session is complete but unpaid: the bank is either still processing the payment or has declined
        // it.
        _ => match value.get("payment_intent").and_then(|intent| text(intent, "status")) {
            Some("requires_payment_method" | "canceled") => SessionState::Expired,
            _ => SessionState::Processing,
        },
    };
    let amount =
        currency_of(value).and_then(|currency| Some((amount_in(value, "amount_total", currency)?, currency)));
    // Reject a session whose amount is present but unreadable. Reporting it without an amount would be
    // unsafe, because a paid session without an amount is assumed to cover the checkout's total.
    if amount.is_none() && !value["amount_total"].is_null() {
        return None;
    }
    let leads_here = || {
        let expected = metadata(value, "checkout_id").map(|checkout| stripe.links.plain_return(checkout));
        expected.is_some_and(|expected| text(value, "success_url") == Some(&expected))
    };
    Some(SessionReport {
        token: text(value, "id")?.to_owned(),
        number: metadata(value, "session").and_then(|number| number.parse().ok()),
        state,
        url: text(value, "url").map(str::to_owned),
        payment: id_of(value, "payment_intent"),
        is_own: stripe.is_marked(value).unwrap_or_else(leads_here),
        amount,
    })
}

pub(super) fn open(
    stripe: &Stripe,
    checkout: &Checkout,
    number: u32,
    key: &str,
    expires_at: Time,
) -> Request {
    let (currency, number, [return_url, back_url]) =
        (checkout.currency, number.to_string(), stripe.links.to_return(checkout));
    let cancel_url = checkout.visit.cancel_url.clone().unwrap_or(back_url);
    let mut form = Serializer::new(String::new());
    form.append_pair("mode", "payment")
        .append_pair("client_reference_id", &checkout.id)
        .append_pair("success_url", &return_url)
        .append_pair("cancel_url", &cancel_url)
        .append_pair("expires_at", &expires_at.seconds().to_string())
        // With adaptive pricing, Stripe may charge in the buyer's currency, and the payment would not match
        // the checkout's total.
        .append_pair("adaptive_pricing[enabled]", "false")
        .append_pair(&format!("payment_intent_data[metadata][{MARK}]"), &stripe.mark)
        .extend_pairs(checkout.visit.buyer_email.iter().map(|email| ("customer_email", email)));
    for prefix in ["metadata", "payment_intent_data[metadata]"] {
        form.append_pair(&format!("{prefix}[checkout_id]"), &checkout.id);
        form.append_pair(&format!("{prefix}[session]"), &number);
    }
    for (index, order) in checkout.orders.iter().enumerate() {
        let item = format!("line_items[{index}]");
        form.append_pair(&format!("{item}[quantity]"), "1")
            .append_pair(&format!("{item}[price_data][currency]"), &currency.code().to_lowercase())
            .append_pair(&format!("{item}[price_data][unit_amount]"), &units(order.amount, currency))
            .append_pair(
                &format!("{item}[price_data][product_data][name]"),
                order.name.as_ref().unwrap_or(&order.id),
            );
    }
    Request { is_harmless: true, ..stripe.create(ADDRESS.to_owned(), key, &form.finish()) }
}

pub(super) fn ask(token: &str) -> Request {
    get(format!("{ADDRESS}/{token}?expand%5B%5D=payment_intent"))
}

/// Interprets the response to a session request. Returns `None` to fall back to the generic error handling.
pub(super) fn answer(stripe: &Stripe, checkout: &str, action: &Action, response: &Reply) -> Option<Answer> {
    if let Some(body) = success(response) {
        let page = report(stripe, &body).filter(|_| checkout_of(&body) == Some(checkout))?;
        let is_still_open =
            matches!(action, Action::ExpireSession { .. }) && page.state == SessionState::Open;
        // This is the response to our own request, so the session is ours even if its metadata lacks this
        // installation's id.
        return (!is_still_open)
            .then_some(Answer::Input(Input::Session(SessionReport { is_own: true, ..page })));
    }
    match action {
        // The session is no longer open. Fetch it to learn whether it was paid or has expired.
        Action::ExpireSession { token, .. } if response.status == 400 => Some(Answer::Next(ask(token))),
        Action::OpenSession { number, .. } if classify(response) == Error::Refused => {
            let reason = format!("the provider refuses to open a page: {}", reason(response));
            Some(Answer::Input(Input::PageRefused(*number, FailureCode::ProviderRefused.because(reason))))
        }
        _ => None,
    }
}
