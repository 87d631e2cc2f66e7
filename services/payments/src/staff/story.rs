//! The detail page of a payment, with its full history.

use super::access::Role;
use super::html::{table, text};
use super::payments::{buyer, moment};
use super::words::{self, Tone};
use super::{Failure, Pages, Visitor, encode, movements};
use crate::charges::{self, Charge};
use crate::database::movements::{Kind, Movement, of_checkout};
use crate::database::search::{self, LedgerEntry};
use crate::database::stories::{self, Fact, Note};
use crate::database::{Connection, DatabaseError, checkouts};
use crate::pay_in::{Checkout, OrderStatus, RefundState, SessionState};
use crate::shop_webhooks::events::{self, Delivery};
use crate::time::Time;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use std::fmt::Write as _;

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
    }))
}

/// A CSS class and a one-sentence summary of the payment's status.
fn summary(checkout: &Checkout) -> (&'static str, &'static str) {
    let all = |status| checkout.orders.iter().all(|order| order.status == status);
    if checkout.stopped.is_some() {
        ("bad", "This payment is stopped, and needs a decision.")
    } else if all(OrderStatus::Success) {
        let is_returned = checkout.refunds.iter().any(|refund| refund.state == RefundState::Done);
        if is_returned {
            ("good", "Paid. The sellers have their money, and some of it went back to the buyer.")
        } else {
            ("good", "Paid. The sellers have their money.")
        }
    } else if checkout.accepted.is_some() && !checkout.is_decided() {
        ("wait", "The buyer has paid, and the sellers are being credited.")
    } else if checkout.accepted.is_some() {
        ("wait", "The buyer has paid, and not every seller could get the money. That part goes back.")
    } else if checkout.is_decided() {
        ("muted", "Not paid. What the buyer pays later goes back.")
    } else {
        ("", "The buyer has not paid yet.")
    }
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
pub(super) fn timeline(mut steps: Vec<Step>) -> String {
    // The sort is stable, so steps with the same timestamp keep their recorded order.
    steps.sort_by_key(|(at, ..)| *at);
    let mut html = "<h2>What happened</h2><ol class=story>".to_owned();
    for (at, sentence, tone, original) in steps {
        let class = match tone {
            Tone::Plain => "",
            Tone::Good => " class=good",
            Tone::Bad => " class=bad",
        };
        let _ = write!(html, "<li{class}><time datetime=\"{at}\">{}</time>{}", moment(at), text(sentence));
        if !original.is_empty() {
            let _ =
                write!(html, "<details><summary>Original</summary><pre>{}</pre></details>", text(original));
        }
        html += "</li>";
    }
    html + "</ol>"
}

/// Renders the Resend and Give up forms for the dead-lettered item at `path`. `giving_up` explains the
/// consequence of giving it up.
pub(super) fn actions(visitor: &Visitor, path: &str, reason: &str, giving_up: &str) -> String {
    let hidden = visitor.hidden();
    let mut html = format!("<div class=\"note bad\" role=alert><p>{}</p>", text(reason));
    let _ = write!(
        html,
        "<form class=act method=post action=\"{path}/resend\">{hidden}<button class=main>Resend</button>\
         <span class=muted>continues, and asks the provider first</span></form>"
    );
    if visitor.may(Role::Finance) && visitor.member.sellers.is_empty() {
        let _ = write!(
            html,
            "<form class=act method=post action=\"{path}/give-up\">{hidden}<label class=wide>Reason<input name=reason required maxlength=500></label>\
             <button>Give up</button><span class=muted>{giving_up}</span></form>"
        );
    }
    html + "</div>"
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
    let (class, sentence) = summary(checkout);
    let mut html = format!("<p class=\"{class}\">{sentence}</p>");
    if let Some(reason) = &checkout.stopped {
        let path = format!("/payments/{}", encode(&checkout.id));
        html += &actions(&visitor, &path, reason, "the buyer gets back what no seller has");
    }
    let is_whole = checkout.orders.iter().all(|order| visitor.member.sees(&order.seller));
    if is_whole {
        let total = format!("{} {currency}", checkout.total().to_text(currency));
        let _ = write!(
            html,
            "<p>{total} from {}, through {}</p>",
            text(buyer(&story.buyer)),
            text(&story.provider)
        );
        if let Some(failure) = &checkout.failure {
            let _ = write!(html, "<p class=note>Why it failed: {}</p>", text(&failure.reason));
        }
    }
    let orders: Vec<Vec<String>> = checkout
        .orders
        .iter()
        .filter(|order| visitor.member.sees(&order.seller))
        .map(|order| {
            let amount = format!("<span class=number>{} {currency}</span>", order.amount.to_text(currency));
            vec![
                text(&order.id).to_string(),
                text(&order.seller).to_string(),
                amount,
                word(&OrderStatus::NAMES, &order.status),
            ]
        })
        .collect();
    html += &table(&["Order", "Seller", "Amount", "State"], &orders);
    html += &movements::tables(&story.movements, &visitor.member);
    // The details show every seller's amounts, so the member must be allowed to see all of them.
    if is_whole {
        html += &details(&story);
    }
    Ok(visitor.page(&format!("Payment {}", checkout.id), "", &html))
}

fn details(story: &Story) -> String {
    let checkout = &story.checkout;
    let mut html = String::new();
    if !checkout.sessions.is_empty() {
        let row = |session: &crate::pay_in::Session| {
            let id = |id: &Option<String>| text(id.as_deref().unwrap_or("none yet")).to_string();
            vec![
                session.number.to_string(),
                word(&SessionState::NAMES, &session.state),
                id(&session.token),
                id(&session.payment),
            ]
        };
        let rows: Vec<Vec<String>> = checkout.sessions.iter().map(row).collect();
        let columns = ["Page", "State", "Provider's page", "Provider's payment"];
        let _ = write!(html, "<h2>Payment pages</h2>{}", table(&columns, &rows));
    }
    html += &timeline(steps(story));
    let _ = write!(
        html,
        "<details><summary>What the shop says of the buyer</summary><pre>{}</pre></details>",
        text(&story.buyer)
    );
    html
}
