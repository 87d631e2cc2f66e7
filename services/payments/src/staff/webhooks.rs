//! Webhooks to shops: those that are undelivered, those of one payment or pay-out, and resending any of them.

use super::access::Role;
use super::action::Action;
use super::html::{table, text};
use super::payments::{link, moment};
use super::submission::Submission;
use super::{Failure, Pages, Visitor, encode, redirect};
use crate::database::stories::{self, Fact};
use crate::shop_webhooks::events::{self, Delivery};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};

const PATH: &str = "/webhooks";
/// The maximum number of undelivered webhooks shown.
const MOST: u32 = 200;
const COLUMNS: [&str; 6] = ["Payment", "Time", "Webhook", "Last answer", "State", ""];

/// One cell for each of [`COLUMNS`].
fn row(visitor: &Visitor, delivery: &Delivery) -> Vec<Html> {
    let Delivery { kind, caller, url, attempts, .. } = delivery;
    let attempts = format!("{attempts} {}", if *attempts == 1 { "attempt" } else { "attempts" });
    let state = match (delivery.delivered_at, &delivery.stopped, delivery.due) {
        (Some(_), ..) => html! { span.good { "taken" } },
        (None, Some(_), _) => html! { span.bad { "stopped" } " after " (attempts) },
        (None, None, Some(due)) if delivery.attempts > 0 => html! { (attempts) ", again at " (moment(due)) },
        (None, None, _) => html! { span.wait { "being sent" } },
    };
    let resend = Action::new("/webhooks/resend", "Resend")
        .effect("The shop gets the same event again, with the same id.")
        .about("event", &delivery.event)
        .about("url", url);
    vec![
        match delivery.checkout.strip_prefix("pay-out/") {
            Some(id) => html! { "pay-out " a href={ "/pay-outs/" (encode(id)) } { (id) } },
            None => link(&delivery.checkout),
        },
        moment(delivery.created_at),
        text(format!("{kind} to {caller} ({url})")),
        text(&delivery.answer),
        state,
        resend.render(visitor),
    ]
}

/// The section of a payment's or pay-out's page that lists its webhooks, if the visitor may resend them.
pub(super) fn section(visitor: &Visitor, deliveries: &[Delivery]) -> Html {
    let rows: Vec<_> = deliveries.iter().map(|delivery| row(visitor, delivery).split_off(1)).collect();
    html! {
        @if !rows.is_empty() && visitor.require(Role::Support, PATH).is_ok() {
            h2 { "Webhooks to the shop" }
            (table(&COLUMNS[1..], &rows))
        }
    }
}

pub(super) async fn list(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    visitor.require(Role::Support, PATH)?;
    let found = pages.0.reader.run(|connection| events::deliveries(connection, None, MOST)).await?;
    let rows: Vec<_> = found.iter().map(|delivery| row(&visitor, delivery)).collect();
    let content = html! {
        @if rows.is_empty() { p.good { "Shops have taken all webhooks." } } @else { (table(&COLUMNS, &rows)) }
        p.muted { "To resend a webhook that a shop has taken, open its payment or pay-out." }
    };
    Ok(visitor.page("Webhooks to shops", PATH, &content))
}

pub(super) async fn resend(form: Submission) -> Result<Response, Failure> {
    form.visitor.require(Role::Support, PATH)?;
    let next = form.once(|connection, form| {
        let (event, url, now) = (form.field("event"), form.field("url"), form.pages.0.app.now());
        let story = events::resend(connection, event, url, now)?
            .ok_or_else(|| Failure::new(StatusCode::NOT_FOUND, "There is no such webhook."))?;
        let what = format!("{} sends the webhook {event} to {url} again", form.visitor.member.name);
        stories::record(connection, &story, now, &Fact::Operator.note(what))?;
        Ok(form.page())
    });
    Ok(redirect(&next.await?))
}
