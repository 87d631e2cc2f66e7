//! Stripe's protocol.

mod accounts;
mod amounts;
mod disputes;
mod errors;
mod pay_outs;
mod refunds;
mod sessions;

use super::signature::verify;
use super::{
    AccountAction, AccountAnswer, Answer, Event, Listing, Provider, Reply, Report, Request, Sweep,
    WebhookError,
};
use crate::dispute;
use crate::ids::uuid_of;
use crate::links::Links;
use crate::money::{Amount, Currency};
use crate::pay_in::{Action, Checkout, Input, SessionReport, SessionState};
use crate::pay_out::{self, PayOut};
use crate::time::Time;
use form_urlencoded::Serializer;
use serde_json::{Value, json};

/// The Stripe API version that this module targets. It is the first with `adaptive_pricing`.
const VERSION: &str = "2024-11-20.acacia";
/// The clock skew, in seconds, tolerated between us and Stripe when listing objects by creation time.
const CLOCK_DIFFERENCE: i64 = 300;
/// The metadata key that identifies which installation created an object.
const MARK: &str = "lockstep_installation";
/// The events that the service handles: the prefix of their types, what they are about, and the endings of those that
/// change an existing object. Listing objects by creation time misses such changes, so they are polled as events.
const EVENTS: [(&str, Subject, &[&str]); 7] = [
    (
        "checkout.session.",
        Subject::Session,
        &["completed", "async_payment_succeeded", "async_payment_failed", "expired"],
    ),
    ("refund.", Subject::Refund, &["updated", "failed"]),
    ("charge.refund.", Subject::Refund, &["updated"]),
    ("payout.", Subject::PayOut, &["paid", "failed", "canceled", "updated"]),
    ("transfer.", Subject::PayOut, &["reversed", "updated"]),
    ("charge.dispute.", Subject::Dispute, &["updated", "closed", "funds_withdrawn", "funds_reinstated"]),
    ("account.", Subject::Account, &["updated"]),
];

/// The kind of object in an event.
#[derive(Clone, Copy, Debug)]
enum Subject {
    Session,
    Refund,
    PayOut,
    Dispute,
    Account,
}

impl Subject {
    /// Returns `None` for an event type that the service does not handle. `listed` is our own ending, for an object from
    /// a list.
    fn of(kind: &str) -> Option<Self> {
        EVENTS.iter().find_map(|(prefix, subject, changes)| {
            let ending = kind.strip_prefix(prefix)?;
            (matches!(ending, "created" | "listed") || changes.contains(&ending)).then_some(*subject)
        })
    }
}

/// The types of all handled events that change an existing object.
fn late_events() -> Vec<String> {
    EVENTS
        .iter()
        .flat_map(|(prefix, _, changes)| changes.iter().map(move |ending| format!("{prefix}{ending}")))
        .collect()
}

/// The Stripe implementation of [`Provider`], for one installation of the service.
#[derive(Clone)]
pub struct Stripe {
    webhook_secrets: Vec<String>,
    /// This installation's id. It is added to the metadata of the objects that we create and to our
    /// idempotency keys, to tell them from those of other programs that use the same Stripe account.
    mark: String,
    links: Links,
    /// Whether the API key is for live mode or test mode. `None` if its prefix is not recognized.
    is_live: Option<bool>,
}

impl std::fmt::Debug for Stripe {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Stripe")
    }
}

fn text<'a>(value: &'a Value, name: &str) -> Option<&'a str> {
    value.get(name)?.as_str()
}

fn metadata<'a>(value: &'a Value, name: &str) -> Option<&'a str> {
    text(value.get("metadata")?, name)
}

fn time(value: &Value, name: &str) -> Option<Time> {
    Some(Time(value.get(name)?.as_i64()?.saturating_mul(1000)))
}

/// Reads the id from an expandable field, which holds either an id or the whole object.
fn id_of(value: &Value, name: &str) -> Option<String> {
    let field = value.get(name)?;
    field.as_str().or_else(|| text(field, "id")).map(str::to_owned)
}

/// The body of a successful response.
fn success(response: &Reply) -> Option<Value> {
    serde_json::from_slice(&response.body).ok().filter(|_| (200..300).contains(&response.status))
}

/// The cursor for a list's next page, or `None` on the last page.
fn next_page(list: &Value) -> Option<&str> {
    text(list.get("data")?.as_array()?.last()?, "id").filter(|_| list["has_more"] == true)
}

fn encode<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    Serializer::new(String::new()).extend_pairs(pairs).finish()
}

pub(crate) fn get(path: String) -> Request {
    let headers = vec![("Stripe-Version", VERSION.to_owned())];
    Request { method: "GET", path, headers, form: String::new(), is_harmless: true }
}

/// Builds a POST request that moves no money and is therefore safe to retry.
fn post(path: String, form: String) -> Request {
    Request { method: "POST", form, ..get(path) }
}

/// Builds the request for one page of a list, newest first.
fn list(address: &str, filter: &[(&str, &str)], after: Option<&str>) -> Request {
    let paging = [("limit", "100")].into_iter().chain(after.map(|after| ("starting_after", after)));
    get(format!("{address}?{}", encode(filter.iter().copied().chain(paging))))
}

/// The `created[gte]` filter that covers everything since local time `since`, allowing for clock skew.
fn created_since(since: Time) -> String {
    (since.seconds() - CLOCK_DIFFERENCE).to_string()
}

impl Stripe {
    /// Creates the provider. Webhooks may be signed with any of `webhook_secrets`.
    #[must_use]
    pub fn new(key: &str, webhook_secrets: Vec<String>, mark: String, links: Links) -> Self {
        let is_live = match key.splitn(3, '_').collect::<Vec<_>>()[..] {
            ["sk" | "rk", "live", _] => Some(true),
            ["sk" | "rk", "test", _] => Some(false),
            _ => None,
        };
        Self { webhook_secrets, mark, links, is_live }
    }

    /// Builds a request that creates an object with this installation's id (`mark`) in its metadata. The
    /// request is idempotent on `key`.
    fn create(&self, path: String, key: &str, form: &str) -> Request {
        let mark = encode([(&*format!("metadata[{MARK}]"), self.mark.as_str())]);
        let mut request = Request { is_harmless: false, ..post(path, format!("{form}&{mark}")) };
        request.headers.push(("Idempotency-Key", format!("{}/{key}", self.mark)));
        request
    }

    /// Whether the installation id in a Stripe object's metadata is ours. `None` if the object has no such
    /// id, as is the case for objects that we created under version 4 or older of the database schema.
    fn is_marked(&self, value: &Value) -> Option<bool> {
        metadata(value, MARK).map(|mark| mark == self.mark)
    }

    fn event_of(&self, event: &Value, id: String) -> Option<Event> {
        let (kind, object) = (text(event, "type").unwrap_or_default(), event.get("data")?.get("object")?);
        let mut read = Event { id, checkout: None, input: None, report: None };
        match Subject::of(kind) {
            Some(Subject::Account) => read.report = accounts::report(self, object).map(Report::Account),
            // Ignore activity inside a connected account: it does not involve the platform's money.
            _ if text(event, "account").is_some() => {}
            Some(Subject::Refund) => read.report = refunds::report(object).map(Report::Refund),
            Some(Subject::PayOut) => read.report = pay_outs::report(self, object).map(Report::PayOut),
            Some(Subject::Dispute) => read.report = disputes::report(object).map(Report::Dispute),
            Some(Subject::Session) => {
                read.checkout = sessions::checkout_of(object).map(str::to_owned);
                read.input = sessions::report(self, object)
                    .map(|page| match kind {
                        "checkout.session.async_payment_failed" => {
                            SessionReport { state: SessionState::Expired, ..page }
                        }
                        _ => page,
                    })
                    .map(Input::Session);
            }
            // Other events, such as those about charges, are only stored with their checkout.
            None => read.checkout = sessions::checkout_of(object).map(str::to_owned),
        }
        Some(read)
    }
}

/// A list's endpoint, and the event type given to its objects when they are wrapped as events.
fn describe(listing: Listing) -> (&'static str, &'static str) {
    match listing {
        Listing::Pages => (sessions::ADDRESS, "checkout.session.listed"),
        Listing::PayOuts => (pay_outs::PAYOUTS, "payout.listed"),
        Listing::Transfers => (pay_outs::TRANSFERS, "transfer.listed"),
        Listing::Disputes => (disputes::ADDRESS, "charge.dispute.listed"),
        Listing::Refunds => (refunds::ADDRESS, "refund.listed"),
        Listing::Accounts => (accounts::ADDRESS, "account.listed"),
        Listing::Events => ("/v1/events", ""),
    }
}

/// Wraps a listed object in a synthetic event. The event id is derived from the object's state, so an
/// unchanged object is deduplicated.
fn listed_event(kind: &str, item: &Value) -> Value {
    let [token, status, paid] =
        ["id", "status", "payment_status"].map(|name| text(item, name).unwrap_or("none"));
    let mut id = format!("sweep/{token}/{status}/{paid}");
    let movements = item.get("balance_transactions").and_then(Value::as_array).map(|all| all.len().into());
    for more in
        [item.get("amount_reversed"), item.get("details_submitted"), movements.as_ref()].into_iter().flatten()
    {
        id = format!("{id}/{more}");
    }
    json!({"id": id, "type": kind, "data": {"object": item}})
}

impl Provider for Stripe {
    fn rejection(&self, amount: Amount, currency: Currency) -> Option<String> {
        amounts::rejection(amount, currency)
    }

    fn minimum_charge(&self, currency: Currency) -> Option<Amount> {
        amounts::minimum_charge(currency)
    }

    fn request(&self, checkout: &Checkout, action: &Action) -> Request {
        match action {
            Action::OpenSession { number, key, expires_at } => {
                sessions::open(self, checkout, *number, key, *expires_at)
            }
            Action::AskSession { token, .. } => sessions::ask(token),
            Action::ExpireSession { token, .. } => {
                post(format!("{}/{token}/expire", sessions::ADDRESS), String::new())
            }
            Action::SendRefund { number, payment, amount, reference, key } => {
                let form = refunds::form(checkout, *number, payment, *amount, reference);
                self.create(refunds::ADDRESS.to_owned(), &format!("{reference}/{key}"), &form)
            }
            Action::FindRefund { payment, .. } => refunds::find(payment, None),
            Action::Credit { .. }
            | Action::Release { .. }
            | Action::ReleaseHold { .. }
            | Action::MarkRelease { .. }
            | Action::Debit { .. }
            | Action::Repay { .. } => {
                unreachable!("the wallet does this")
            }
        }
    }

    fn answer(&self, checkout: &str, action: &Action, response: &Reply) -> Answer {
        let answer = match action {
            Action::SendRefund { .. } | Action::FindRefund { .. } => refunds::answer(action, response),
            _ => sessions::answer(self, checkout, action, response),
        };
        answer.unwrap_or_else(|| {
            let reason = errors::reason(response);
            Answer::Input(match errors::classify(response) {
                errors::Error::Refused => Input::Refused { reason },
                _ => Input::Unanswered { reason, wait: response.retry_after },
            })
        })
    }

    fn event(&self, signature: &str, body: &[u8], now: Time) -> Result<Event, WebhookError> {
        verify(&self.webhook_secrets, signature, body, now)?;
        self.read_event(body)
    }

    fn read_event(&self, body: &[u8]) -> Result<Event, WebhookError> {
        let event: Value = serde_json::from_slice(body).map_err(|_| WebhookError::Malformed)?;
        // Reject events whose mode (live or test) differs from the API key's. They do occur: Stripe sends
        // connected accounts' test events to a live Connect endpoint too.
        if self.is_live.zip(event["livemode"].as_bool()).is_some_and(|(key, event)| key != event) {
            return Err(WebhookError::OtherMode);
        }
        // Stripe emulators omit the event id. In that case, deduplicate by a hash of the body.
        let by_content = || uuid_of(&["event", &String::from_utf8_lossy(body)]);
        let id = text(&event, "id").map_or_else(by_content, str::to_owned);
        self.event_of(&event, id).ok_or(WebhookError::Malformed)
    }

    fn sweep(&self, listing: Listing, since: Time, after: Option<&str>) -> Request {
        let (since, late_events) = (created_since(since), late_events());
        let mut filter = vec![("created[gte]", since.as_str())];
        if listing == Listing::Events {
            filter.extend(late_events.iter().map(|kind| ("types[]", kind.as_str())));
        }
        list(describe(listing).0, &filter, after)
    }

    fn read_sweep(&self, listing: Listing, response: &Reply) -> Option<Sweep> {
        let body = success(response)?;
        let event = |item: &Value| {
            let event = if listing == Listing::Events {
                item.clone()
            } else {
                listed_event(describe(listing).1, item)
            };
            let read = self.event_of(&event, text(&event, "id")?.to_owned())?;
            (read.checkout.is_some() || read.report.is_some()).then(|| (read, event.to_string()))
        };
        let events = body.get("data")?.as_array()?.iter().filter_map(event).collect();
        Some(Sweep { events, next: next_page(&body).map(str::to_owned) })
    }

    fn pay_out_request(&self, pay_out: &PayOut, action: &pay_out::Action) -> Request {
        pay_outs::request(self, pay_out, action)
    }

    fn pay_out_answer(
        &self,
        pay_out: &PayOut,
        action: &pay_out::Action,
        response: &Reply,
    ) -> Answer<pay_out::Input> {
        pay_outs::answer(self, pay_out, action, response)
    }

    fn dispute_request(&self, id: &str) -> Request {
        get(format!("{}/{id}", disputes::ADDRESS))
    }

    fn dispute_answer(&self, response: &Reply) -> dispute::Input {
        disputes::answer(response)
    }

    fn account_request(&self, action: AccountAction<'_>) -> Request {
        accounts::request(self, action)
    }

    fn account_answer(&self, action: AccountAction<'_>, response: &Reply) -> AccountAnswer {
        accounts::answer(self, action, response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_handled_change_is_polled_within_stripes_limit_of_twenty_types() {
        let types = late_events();
        assert!(types.len() <= 20 && types.iter().all(|kind| Subject::of(kind).is_some()));
        assert!(types.iter().any(|kind| kind == "charge.dispute.updated"));
    }
}
