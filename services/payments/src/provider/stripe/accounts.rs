//! Stripe Connect: the sellers' accounts, and the platform's own pay-out schedule.

use super::errors::{Error, classify, error_of, reason};
use super::{MARK, Stripe, encode, get, metadata, post, success, text, time};
use crate::provider::{AccountAction, AccountAnswer, ConnectedAccount, Reply, Request};
use serde_json::Value;

pub(super) const ADDRESS: &str = "/v1/accounts";

pub(super) fn report(stripe: &Stripe, value: &Value) -> Option<ConnectedAccount> {
    let requirements = &value["requirements"];
    let due = requirements["currently_due"].as_array().into_iter().flatten();
    Some(ConnectedAccount {
        token: text(value, "id")?.to_owned(),
        account: metadata(value, "account")
            .filter(|_| stripe.is_marked(value) == Some(true))
            .map(str::to_owned),
        generation: metadata(value, "generation").and_then(|number| number.parse().ok()).unwrap_or_default(),
        country: text(value, "country").map(str::to_owned),
        has_details: value["details_submitted"] == true,
        can_receive: value["capabilities"]["transfers"] == "active",
        reaches_bank: value["payouts_enabled"] == true,
        requirements: due.filter_map(Value::as_str).map(str::to_owned).collect(),
        disabled_reason: text(requirements, "disabled_reason").map(str::to_owned),
    })
}

pub(super) fn request(stripe: &Stripe, action: AccountAction<'_>) -> Request {
    match action {
        // No idempotency key is needed. A duplicate account stays empty, because no seller receives its
        // onboarding link.
        AccountAction::Create { account, generation, country, email, is_recipient } => {
            // Under the full service agreement, also request `card_payments`: Stripe rejects `transfers`
            // alone in some countries (US, BR) and for platforms not approved for it. A recipient account
            // cannot have `card_payments`.
            let agreement = if is_recipient {
                ("tos_acceptance[service_agreement]", "recipient")
            } else {
                ("capabilities[card_payments][requested]", "true")
            };
            let (mark, generation) = (format!("metadata[{MARK}]"), generation.to_string());
            let fixed = [
                ("type", "express"),
                ("capabilities[transfers][requested]", "true"),
                agreement,
                ("metadata[account]", account),
                ("metadata[generation]", &generation),
                (&mark, &stripe.mark),
            ];
            let optional = [country.map(|country| ("country", country)), email.map(|email| ("email", email))];
            post(ADDRESS.to_owned(), encode(fixed.into_iter().chain(optional.into_iter().flatten())))
        }
        AccountAction::Ask(token) => get(format!("{ADDRESS}/{token}")),
        AccountAction::Link { token, return_url, refresh_url } => {
            let form = [
                ("account", token),
                ("type", "account_onboarding"),
                ("return_url", return_url),
                ("refresh_url", refresh_url),
            ];
            post("/v1/account_links".to_owned(), encode(form))
        }
        AccountAction::AskSchedule => get("/v1/account".to_owned()),
    }
}

pub(super) fn answer(stripe: &Stripe, action: AccountAction<'_>, response: &Reply) -> AccountAnswer {
    let (error, is_question) = (error_of(response), matches!(action, AccountAction::Ask(_)));
    let read = |body: Value| match action {
        AccountAction::Ask(_) if body["deleted"] == true => Some(AccountAnswer::Gone),
        AccountAction::Create { .. } | AccountAction::Ask(_) => {
            report(stripe, &body).map(AccountAnswer::Account)
        }
        AccountAction::Link { .. } => {
            Some(AccountAnswer::Link(text(&body, "url")?.to_owned(), time(&body, "expires_at")?))
        }
        AccountAction::AskSchedule => {
            let interval = text(&body["settings"]["payouts"]["schedule"], "interval")?;
            Some(AccountAnswer::Schedule(interval != "manual"))
        }
    };
    success(response).and_then(read).unwrap_or_else(|| match classify(response) {
        _ if is_question && matches!(text(&error, "code"), Some("account_invalid" | "resource_missing")) => {
            AccountAnswer::Gone
        }
        Error::Refused => AccountAnswer::Refused(reason(response)),
        // Our Stripe account or API key lacks a permission. Report a rejection, because Stripe's message
        // names the permission.
        _ if response.status == 403 && error.is_object() => AccountAnswer::Refused(reason(response)),
        _ => AccountAnswer::Unanswered(reason(response)),
    })
}
