//! Stripe's protocol: Checkout Sessions, refunds and webhooks.

mod disputes;
mod pay_outs;

use super::signature::verify;
use super::{Answer, Event, Listing, Provider, Report, Request, Response, Sweep, WebhookError};
use crate::dispute;
use crate::ids::uuid_of;
use crate::money::{Amount, Currency};
use crate::pay_in::{Action, Checkout, Input, RefundReport, RefundState, SessionReport, SessionState};
use crate::pay_out::{self, PayOut};
use crate::time::Time;
use form_urlencoded::Serializer;
use serde_json::{Value, json};

const PAGES: &str = "/v1/checkout/sessions";
/// The version of the protocol that these requests and answers are written for.
const VERSION: &str = "2024-06-20";
/// The clocks of both sides may differ by so much when pages are looked for by their time.
const CLOCK_DIFFERENCE: i64 = 300;

/// The protocol with the secrets of its webhooks.
#[derive(Clone)]
pub struct Stripe {
    webhook_secrets: Vec<String>,
}

impl std::fmt::Debug for Stripe {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Stripe")
    }
}

/// Digits of amounts at Stripe. They differ from ISO 4217 for some currencies.
fn digits(currency: Currency) -> usize {
    match currency.code() {
        "ISK" | "UGX" => 2,
        "MGA" => 0,
        _ => currency.digits(),
    }
}

fn text<'a>(value: &'a Value, name: &str) -> Option<&'a str> {
    value.get(name)?.as_str()
}

/// An id, or the id of the object in its place.
fn id_of(value: &Value, name: &str) -> Option<String> {
    let field = value.get(name)?;
    field.as_str().or_else(|| text(field, "id")).map(str::to_owned)
}

fn session(value: &Value) -> Option<SessionReport> {
    let currency = text(value, "currency").and_then(Currency::from_code);
    let total = value.get("amount_total").and_then(Value::as_i64);
    let state = match (text(value, "status")?, text(value, "payment_status").unwrap_or_default()) {
        (_, "paid" | "no_payment_required") => SessionState::Paid,
        ("open", _) => SessionState::Open,
        ("expired", _) => SessionState::Expired,
        // The buyer has finished, but a bank needs days, or has declined.
        _ => match value.get("payment_intent").and_then(|intent| text(intent, "status")) {
            Some("requires_payment_method" | "canceled") => SessionState::Expired,
            _ => SessionState::Processing,
        },
    };
    Some(SessionReport {
        token: text(value, "id")?.to_owned(),
        number: value.get("metadata").and_then(|metadata| text(metadata, "session")?.parse().ok()),
        state,
        url: text(value, "url").map(str::to_owned),
        payment: id_of(value, "payment_intent"),
        amount: total
            .zip(currency)
            .map(|(total, currency)| (Amount::from_units(total, digits(currency)), currency)),
    })
}

fn checkout_of(value: &Value) -> Option<String> {
    let metadata = value.get("metadata").and_then(|metadata| text(metadata, "checkout_id"));
    metadata.or_else(|| text(value, "client_reference_id")).map(str::to_owned)
}

fn refund(value: &Value) -> Option<RefundReport> {
    let state = match text(value, "status")? {
        "succeeded" => RefundState::Done,
        "failed" | "canceled" => RefundState::Failed,
        _ => RefundState::Pending,
    };
    let key = text(value.get("metadata")?, "refund_key")?.to_owned();
    Some(RefundReport { token: text(value, "id")?.to_owned(), key, state })
}

/// Whether the provider itself has answered, and not something in between or at a wrong address.
fn is_of_provider(response: &Response) -> bool {
    serde_json::from_slice::<Value>(&response.body)
        .is_ok_and(|body| body.get("error").is_some_and(Value::is_object))
}

/// The provider's own words for an error.
fn reason(response: &Response) -> String {
    let body = serde_json::from_slice::<Value>(&response.body).unwrap_or_default();
    let message = body.get("error").and_then(|error| text(error, "message")).unwrap_or("without a reason");
    format!("{}: {}", response.status, message.chars().take(300).collect::<String>())
}

fn get(path: String) -> Request {
    Request {
        method: "GET",
        path,
        headers: vec![("Stripe-Version", VERSION.to_owned())],
        form: String::new(),
    }
}

fn post(path: String, key: Option<String>, form: String) -> Request {
    let mut headers = vec![("Stripe-Version", VERSION.to_owned())];
    headers.extend(key.map(|key| ("Idempotency-Key", key)));
    Request { method: "POST", path, headers, form }
}

/// Objects since some time, newest first.
fn list(address: &str, since: Time, after: Option<&str>) -> Request {
    let mut query = Serializer::new(String::new());
    query
        .append_pair("created[gte]", &(since.seconds() - CLOCK_DIFFERENCE).to_string())
        .append_pair("limit", "100");
    if let Some(after) = after {
        query.append_pair("starting_after", after);
    }
    get(format!("{address}?{}", query.finish()))
}

impl Stripe {
    /// The protocol; webhooks may be signed with any of these secrets.
    #[must_use]
    pub fn new(webhook_secrets: Vec<String>) -> Self {
        Self { webhook_secrets }
    }

    fn open_form(checkout: &Checkout, number: u32, expires_at: Time, return_url: &str) -> String {
        let (currency, number) = (checkout.currency, number.to_string());
        let mut form = Serializer::new(String::new());
        form.append_pair("mode", "payment")
            .append_pair("client_reference_id", &checkout.id)
            .append_pair("success_url", return_url)
            .append_pair("cancel_url", return_url)
            .append_pair("expires_at", &expires_at.seconds().to_string());
        for prefix in ["metadata", "payment_intent_data[metadata]"] {
            form.append_pair(&format!("{prefix}[checkout_id]"), &checkout.id);
            form.append_pair(&format!("{prefix}[session]"), &number);
        }
        for (index, order) in checkout.orders.iter().enumerate() {
            let item = format!("line_items[{index}]");
            let units = order.amount.to_units(digits(currency)).unwrap_or_default();
            form.append_pair(&format!("{item}[quantity]"), "1")
                .append_pair(&format!("{item}[price_data][currency]"), &currency.code().to_lowercase())
                .append_pair(&format!("{item}[price_data][unit_amount]"), &units.to_string())
                .append_pair(&format!("{item}[price_data][product_data][name]"), &order.id);
        }
        form.finish()
    }

    fn refund_form(checkout: &Checkout, payment: &str, amount: Option<Amount>, key: &str) -> String {
        let mut form = Serializer::new(String::new());
        form.append_pair("payment_intent", payment)
            .append_pair("metadata[checkout_id]", &checkout.id)
            .append_pair("metadata[refund_key]", key);
        if let Some(units) = amount.and_then(|amount| amount.to_units(digits(checkout.currency))) {
            form.append_pair("amount", &units.to_string());
        }
        form.finish()
    }

    /// The answer to a successful request.
    fn read(checkout: &str, action: &Action, body: &Value) -> Option<Answer> {
        let own = |item: &Value| session(item).filter(|_| checkout_of(item).as_deref() == Some(checkout));
        let items = || body.get("data").and_then(Value::as_array);
        let input = match action {
            Action::OpenSession { .. } | Action::AskSession { .. } | Action::ExpireSession { .. } => {
                Input::Session(own(body)?)
            }
            Action::SendRefund { .. } => Input::Refund(refund(body)?),
            Action::FindRefund { number, key, .. } => {
                let found = items()?.iter().filter_map(refund).find(|report| report.key == *key);
                found.map_or(Input::NoRefund(*number), Input::Refund)
            }
            Action::FindSession { .. }
            | Action::Credit { .. }
            | Action::Release { .. }
            | Action::Debit { .. } => return None,
        };
        Some(Answer::Input(input))
    }
}

impl Provider for Stripe {
    fn refusal(&self, amount: Amount, currency: Currency) -> Option<String> {
        let units = amount.to_units(digits(currency));
        // Three digits are written, but the last one must be zero.
        let is_payable = units.is_some_and(|units| units > 0 && (digits(currency) < 3 || units % 10 == 0));
        (!is_payable).then(|| format!("the provider cannot charge {} {currency}", amount.to_text(currency)))
    }

    fn request(&self, checkout: &Checkout, action: &Action, return_url: &str) -> Request {
        match action {
            Action::OpenSession { number, key, expires_at } => {
                let form = Self::open_form(checkout, *number, *expires_at, return_url);
                post("/v1/checkout/sessions".to_owned(), Some(key.clone()), form)
            }
            Action::AskSession { token, .. } => {
                get(format!("/v1/checkout/sessions/{token}?expand%5B%5D=payment_intent"))
            }
            Action::ExpireSession { token, .. } => {
                post(format!("/v1/checkout/sessions/{token}/expire"), None, String::new())
            }
            Action::SendRefund { payment, amount, key, .. } => {
                let form = Self::refund_form(checkout, payment, *amount, key);
                post("/v1/refunds".to_owned(), Some(key.clone()), form)
            }
            Action::FindRefund { payment, .. } => {
                get(format!("/v1/refunds?payment_intent={payment}&limit=100"))
            }
            Action::FindSession { .. } => {
                unreachable!("one list serves all checkouts (executor::known_pages)")
            }
            Action::Credit { .. } | Action::Release { .. } | Action::Debit { .. } => {
                unreachable!("the wallet does this")
            }
        }
    }

    fn answer(&self, checkout: &str, action: &Action, response: &Response) -> Answer {
        let unanswered =
            || Answer::Input(Input::Unanswered { reason: reason(response), wait: response.retry_after });
        match response.status {
            200..=299 => {
                let body = serde_json::from_slice::<Value>(&response.body).ok();
                match body.and_then(|body| Self::read(checkout, action, &body)) {
                    // It could not be closed.
                    Some(Answer::Input(Input::Session(report)))
                        if matches!(action, Action::ExpireSession { .. })
                            && report.state == SessionState::Open =>
                    {
                        unanswered()
                    }
                    Some(answer) => answer,
                    None => unanswered(),
                }
            }
            // Somebody has paid or it has ended by itself: its state says which.
            400 if matches!(action, Action::ExpireSession { .. }) => {
                let Action::ExpireSession { token, .. } = action else { return unanswered() };
                Answer::Next(get(format!("/v1/checkout/sessions/{token}?expand%5B%5D=payment_intent")))
            }
            // A wrong key, a request in progress and too many of them say nothing about this payment.
            400 | 402 | 404 | 422 if is_of_provider(response) => {
                Answer::Input(Input::Refused { action: action.clone(), reason: reason(response) })
            }
            _ => unanswered(),
        }
    }

    fn event(&self, signature: &str, body: &[u8], now: Time) -> Result<Event, WebhookError> {
        verify(&self.webhook_secrets, signature, body, now)?;
        self.read_event(body)
    }

    fn read_event(&self, body: &[u8]) -> Result<Event, WebhookError> {
        let event: Value = serde_json::from_slice(body).map_err(|_| WebhookError::Malformed)?;
        // Emulators of Stripe leave the id out: then the same body is the same event.
        let by_content = || uuid_of(&["event", &String::from_utf8_lossy(body)]);
        let id = text(&event, "id").map_or_else(by_content, str::to_owned);
        let object = event.get("data").and_then(|data| data.get("object")).ok_or(WebhookError::Malformed)?;
        let input = match text(&event, "type").unwrap_or_default() {
            "checkout.session.async_payment_failed" => session(object)
                .map(|report| Input::Session(SessionReport { state: SessionState::Expired, ..report })),
            kind if kind.starts_with("checkout.session.") => session(object).map(Input::Session),
            kind if kind.starts_with("refund.") || kind.starts_with("charge.refund.") => {
                refund(object).map(Input::Refund)
            }
            _ => None,
        };
        let report = match text(&event, "type").unwrap_or_default() {
            kind if kind.starts_with("payout.") => pay_outs::report(object).map(Report::PayOut),
            kind if kind.starts_with("charge.dispute.") => disputes::report(object).map(Report::Dispute),
            _ => None,
        };
        Ok(Event { id, checkout: checkout_of(object), input, report })
    }

    fn sweep(&self, listing: Listing, since: Time, after: Option<&str>) -> Request {
        let address = match listing {
            Listing::Pages => PAGES,
            Listing::PayOuts => pay_outs::ADDRESS,
            Listing::Disputes => disputes::ADDRESS,
        };
        list(address, since, after)
    }

    fn read_sweep(&self, listing: Listing, response: &Response) -> Option<Sweep> {
        let kind = match listing {
            Listing::Pages => "checkout.session.listed",
            Listing::PayOuts => "payout.listed",
            Listing::Disputes => "charge.dispute.listed",
        };
        let body: Value = serde_json::from_slice(&response.body).ok().filter(|_| response.status == 200)?;
        let items = body.get("data")?.as_array()?;
        let event = |item: &Value| {
            let [token, status, paid] =
                ["id", "status", "payment_status"].map(|name| text(item, name).unwrap_or("none"));
            let id = format!("sweep/{token}/{status}/{paid}");
            let event = json!({"id": id, "type": kind, "data": {"object": item}}).to_string();
            // Pages of other programs have no checkout.
            let is_ours = |event: &Event| event.checkout.is_some() || event.report.is_some();
            let read = self.read_event(event.as_bytes()).ok().filter(is_ours)?;
            Some((read, event))
        };
        let has_more = body.get("has_more").and_then(Value::as_bool).unwrap_or(false);
        let next = items.last().filter(|_| has_more).and_then(|last| text(last, "id")).map(str::to_owned);
        Some(Sweep { events: items.iter().filter_map(event).collect(), next })
    }

    fn pay_out_request(&self, pay_out: &PayOut, action: &pay_out::Action) -> Request {
        pay_outs::request(pay_out, action)
    }

    fn pay_out_answer(
        &self,
        pay_out: &PayOut,
        action: &pay_out::Action,
        response: &Response,
    ) -> Answer<pay_out::Input> {
        pay_outs::answer(pay_out, action, response)
    }

    fn dispute_request(&self, id: &str) -> Request {
        get(format!("{}/{id}", disputes::ADDRESS))
    }

    fn dispute_answer(&self, response: &Response) -> dispute::Input {
        disputes::answer(response)
    }
}
