//! The detail page of a payment, with its full history.

use super::html::{money, table, text};
use super::payments::{buyer, moment};
use super::queues::{self, Stop};
use super::words::{self, Tone};
use super::{Failure, Pages, Visitor, movements, orders, summary, webhooks};
use crate::charges::{self, Charge};
use crate::database::movements::{Kind, Movement, of_checkout};
use crate::database::search::{self, LedgerEntry};
use crate::database::stories::{self, Fact, Note};
use crate::database::{Connection, DatabaseError, checkouts, disputes};
use crate::pay_in::{Checkout, OrderStatus, SessionState};
use crate::shop_webhooks::events::{self, Delivery};
use crate::time::Time;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};

/// The maximum number of webhook deliveries shown in a history.
pub(super) const MOST_DELIVERIES: u32 = 500;

/// Everything that is known of a payment.
struct Story {
    checkout: Checkout,
    buyer: String,
    provider: String,
    attempts: Vec<(Time, Note)>,
    entries: Vec<LedgerEntry>,
    charges: Vec<Charge>,
    deliveries: Vec<Delivery>,
    movements: Vec<Movement>,
    is_disputed: bool,
}

fn load(connection: &mut Connection, id: &str) -> Result<Option<Story>, DatabaseError> {
    let Some(id) = search::by_id(connection, id)?.into_iter().next() else { return Ok(None) };
    let Some(checkout) = checkouts::load(connection, &id)? else { return Ok(None) };
    let (buyer, provider) = search::buyer_and_provider(connection, &id)?;
    Ok(Some(Story {
        checkout,
        buyer,
        provider,
        attempts: stories::story(connection, &id)?,
        entries: search::ledger_entries(connection, &id)?,
        charges: charges::of_checkout(connection, &id)?,
        deliveries: events::deliveries(connection, Some(&id), MOST_DELIVERIES)?,
        movements: [
            of_checkout(connection, Kind::Refund, &id)?,
            of_checkout(connection, Kind::Dispute, &id)?,
        ]
        .concat(),
        is_disputed: disputes::is_disputed(connection, &id)?,
    }))
}

fn word<T: PartialEq>(names: &[(T, &'static str)], value: &T) -> String {
    names
        .iter()
        .find(|(known, _)| known == value)
        .map_or("", |(_, name)| name)
        .to_lowercase()
        .replace('_', " ")
}

/// A timeline entry: its time, description, tone and the raw message.
pub(super) type Step = (Time, String, Tone, String);

fn steps(story: &Story) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    steps.push((
        story.checkout.created_at,
        "The shop sent the payment.".to_owned(),
        Tone::Plain,
        String::new(),
    ));
    steps.extend(story.attempts.iter().map(|(at, note)| attempt_step(*at, note)));
    for charge in &story.charges {
        let (sentence, tone) = if charge.is_accepted {
            (format!("The buyer's bank accepted the payment ({}).", charge.method), Tone::Good)
        } else {
            (
                format!(
                    "The buyer's bank declined ({}): {}.",
                    charge.method,
                    charge.reason.replace('_', " ")
                ),
                Tone::Bad,
            )
        };
        steps.push((charge.at, sentence, tone, charge.id.clone()));
    }
    steps.extend(story.entries.iter().flat_map(entry_steps));
    steps.extend(story.deliveries.iter().map(delivery_step));
    steps
}

pub(super) fn attempt_step(at: Time, note: &Note) -> Step {
    let (sentence, tone) = words::note(note);
    let is_of_provider = matches!(note.fact, Fact::Replied | Fact::Webhook);
    (at, sentence, tone, if is_of_provider { note.text.clone() } else { String::new() })
}

pub(super) fn entry_steps(entry: &LedgerEntry) -> Vec<Step> {
    let LedgerEntry { from, to, amount, reason, .. } = entry;
    let sentence = format!("Booked: {amount} from {from} to {to} ({reason}).");
    let id = entry.transaction_id.clone().unwrap_or_default();
    let mut steps = vec![(entry.booked_at, sentence, Tone::Plain, id.clone())];
    if let Some(at) = entry.confirmed_at.filter(|at| *at != entry.booked_at) {
        steps.push((at, format!("The wallet confirmed {amount} to {to}."), Tone::Good, id));
    }
    steps
}

pub(super) fn delivery_step(delivery: &Delivery) -> Step {
    let Delivery { caller, kind, url, attempts, .. } = delivery;
    let (at, sentence, tone) = match (delivery.delivered_at, &delivery.stopped) {
        (Some(at), _) => (at, format!("The shop {caller} took the webhook {kind}."), Tone::Good),
        (None, Some(_)) => (
            delivery.created_at,
            format!("The shop {caller} did not take the webhook {kind} after {attempts} attempts."),
            Tone::Bad,
        ),
        (None, None) => (
            delivery.created_at,
            format!("The webhook {kind} is being sent to the shop {caller}."),
            Tone::Plain,
        ),
    };
    (at, sentence, tone, format!("{} {url} {}", delivery.event, delivery.answer))
}

/// Renders the steps as a chronological list.
pub(super) fn timeline(mut steps: Vec<Step>) -> Html {
    // The sort is stable, so steps with the same timestamp keep their recorded order.
    steps.sort_by_key(|(at, ..)| *at);
    let class = |tone| match tone {
        Tone::Plain => None,
        Tone::Good => Some("good"),
        Tone::Bad => Some("bad"),
    };
    html! {
        h2 { "What happened" }
        ol.story {
            @for (at, sentence, tone, original) in steps {
                li class=[class(tone)] {
                    time datetime=(at) { (moment(at)) }
                    (sentence)
                    @if !original.is_empty() { details { summary { "Original" } pre { (original) } } }
                }
            }
        }
    }
}

pub(super) async fn show(
    State(pages): State<Pages>,
    visitor: Visitor,
    Path(id): Path<String>,
) -> Result<Response, Failure> {
    let story = pages.0.reader.run(move |connection| load(connection, &id)).await?;
    let sees = |story: &Story| story.checkout.orders.iter().any(|order| visitor.member.sees(&order.seller));
    let Some(story) = story.filter(sees) else {
        return Err(Failure::new(StatusCode::NOT_FOUND, "There is no payment with this id."));
    };
    let checkout = &story.checkout;
    let currency = checkout.currency;
    let (class, sentence) = summary::of(checkout, &story.movements, &visitor.member);
    let is_whole = queues::sees_all(&visitor.member, checkout);
    let row = |order: &crate::pay_in::Order| {
        vec![
            text(&order.id),
            text(&order.seller),
            html! { span.number { (order.amount.to_text(currency)) " " (currency) } },
            html! {
                (word(&OrderStatus::NAMES, &order.status))
                @if !order.held_amount().is_zero() { ", " (money(order.held_amount(), currency)) " held" }
                @if let Some(until) = order.held_until() { " until " (moment(until)) }
                @for (account, amount) in order.redirections() {
                    ", " (money(amount, currency)) " to " @if visitor.member.sees(account) { (account) } @else { "another account" }
                }
            },
        ]
    };
    let rows: Vec<_> =
        checkout.orders.iter().filter(|order| visitor.member.sees(&order.seller)).map(row).collect();
    let can_give_up = checkout.stopped.is_some() && (checkout.is_decided() || !story.is_disputed);
    let content = html! {
        p class=(class) { (sentence) }
        @if let Some(stop) = Stop::of_checkout(checkout, &visitor.member) {
            (stop.render(&visitor, can_give_up.then_some("The buyer gets back what no seller has received.")))
        }
        @if is_whole {
            p {
                (checkout.total().to_text(currency)) " " (currency)
                " from " (buyer(&story.buyer, checkout.visit.buyer_email.as_deref())) ", through " (story.provider)
            }
            @if let Some(failure) = &checkout.failure { p.note { "Why it failed: " (failure.reason) } }
        }
        (table(&["Order", "Seller", "Amount", "State"], &rows))
        (orders::forms(&visitor, checkout, story.is_disputed))
        (movements::tables(&story.movements, &visitor.member))
        (webhooks::section(&visitor, &story.deliveries))
        // The details show every seller's amounts, so the member must be allowed to see all of them.
        @if is_whole { (details(&story)) }
    };
    Ok(visitor.page(&format!("Payment {}", checkout.id), "", &content))
}

fn details(story: &Story) -> Html {
    let row = |session: &crate::pay_in::Session| {
        let id = |id: &Option<String>| text(id.as_deref().unwrap_or("none yet"));
        let state = word(&SessionState::NAMES, &session.state);
        vec![text(session.number), text(state), id(&session.token), id(&session.payment)]
    };
    let sessions: Vec<_> = story.checkout.sessions.iter().map(row).collect();
    html! {
        @if !sessions.is_empty() {
            h2 { "Payment pages" }
            (table(&["Page", "State", "Provider's page", "Provider's payment"], &sessions))
        }
        (timeline(steps(story)))
        details { summary { "What the shop says of the buyer" } pre { (story.buyer) } }
    }
}
