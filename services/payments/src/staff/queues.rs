//! What waits for people: stopped payments, webhooks that shops do not take, and mismatches. And what they do about it.

use super::access::Role;
use super::html::{table, text};
use super::payments::{link, moment};
use super::{Failure, Pages, Visitor, encode, reason, redirect, words};
use crate::comparison;
use crate::database::search::{self, Search};
use crate::database::stories::{self, AttemptKind};
use crate::database::{Connection, DatabaseError, checkouts, statements};
use crate::people::{self, Decision};
use crate::shop_webhooks::events;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;

/// Rows of a queue that are shown at once.
const MOST: u32 = 200;

pub(super) async fn stopped(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    let sellers = visitor.member.sellers.clone();
    let search = Search { state: "stopped".to_owned(), sellers, limit: MOST, ..Search::default() };
    let found = pages.0.reader.run(move |connection| search::search(connection, &search)).await?;
    let hidden = visitor.hidden();
    let row = |found: &search::Found| {
        let reason = found.stopped.as_deref().unwrap_or_default();
        let resend = format!(
            "<form method=post action=\"/payments/{}/resend\">{hidden}<button>Resend</button></form>",
            encode(&found.id)
        );
        vec![moment(found.created_at), link(&found.id), text(reason).to_string(), resend]
    };
    let rows: Vec<Vec<String>> = found.iter().map(row).collect();
    let content = if rows.is_empty() {
        "<p class=good>No payment waits for a decision.</p>".to_owned()
    } else {
        let note = "<p>These payments do not go on by themselves. Open one to see what happened, and to give it up.</p>";
        format!("{note}{}", table(&["Time (UTC)", "Payment", "Why", ""], &rows))
    };
    Ok(visitor.page("Stopped payments", "/stopped", &content))
}

/// Carries out a decision about a payment that the visitor may see.
async fn decide(
    pages: &Pages,
    visitor: &Visitor,
    id: String,
    decision: Decision,
) -> Result<Response, Failure> {
    let (clearing, now, member) = (pages.0.app.clearing(), pages.0.app.now(), visitor.member.clone());
    let path = format!("/payments/{}", encode(&id));
    let work = move |connection: &mut Connection| {
        let checkout = checkouts::load(connection, &id)?;
        let is_seen =
            checkout.is_some_and(|checkout| checkout.orders.iter().any(|order| member.sees(&order.seller)));
        anyhow::ensure!(is_seen, "There is no payment with this id.");
        people::decide(connection, &id, &decision, &clearing, now)
    };
    let done = pages.0.app.database.run::<(), anyhow::Error>(work).await;
    done.map_err(|error| Failure::new(StatusCode::CONFLICT, &error.to_string()))?;
    pages.0.app.wake.notify_one();
    Ok(redirect(&path))
}

pub(super) async fn resend(
    State(pages): State<Pages>,
    visitor: Visitor,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Response, Failure> {
    visitor.form(&body)?;
    let decision = Decision { by: visitor.member.name.clone(), gives_up: false, reason: String::new() };
    decide(&pages, &visitor, id, decision).await
}

pub(super) async fn give_up(
    State(pages): State<Pages>,
    visitor: Visitor,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/payments/give-up")?;
    let reason = reason(&visitor.form(&body)?)?;
    let decision = Decision { by: visitor.member.name.clone(), gives_up: true, reason };
    decide(&pages, &visitor, id, decision).await
}

pub(super) async fn webhooks(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    visitor.require(Role::Support, "/webhooks")?;
    let found = pages.0.reader.run(|connection| events::deliveries(connection, None, MOST)).await?;
    let hidden = visitor.hidden();
    let row = |delivery: &events::Delivery| {
        let state = match (&delivery.stopped, delivery.due) {
            (Some(_), _) => "<span class=bad>stopped</span>".to_owned(),
            (None, Some(due)) => format!("again at {}", moment(due)),
            (None, None) => String::new(),
        };
        let resend = format!(
            "<form method=post action=\"/webhooks/resend\">{hidden}<input type=hidden name=event value=\"{}\">\
             <input type=hidden name=url value=\"{}\"><button>Resend</button></form>",
            text(&delivery.event),
            text(&delivery.url)
        );
        vec![
            moment(delivery.created_at),
            // Pay-outs have no page of their own.
            match delivery.checkout.strip_prefix("pay-out/") {
                Some(id) => text(format!("pay-out {id}")).to_string(),
                None => link(&delivery.checkout),
            },
            text(format!("{} to {} ({})", delivery.kind, delivery.caller, delivery.url)).to_string(),
            text(&delivery.answer).to_string(),
            format!("{state}, {} attempts", delivery.attempts),
            resend,
        ]
    };
    let rows: Vec<Vec<String>> = found.iter().map(row).collect();
    let content = if rows.is_empty() {
        "<p class=good>Shops have taken all webhooks.</p>".to_owned()
    } else {
        table(&["Time (UTC)", "Payment", "Webhook", "Last answer", "State", ""], &rows)
    };
    Ok(visitor.page("Webhooks to shops", "/webhooks", &content))
}

pub(super) async fn resend_webhook(
    State(pages): State<Pages>,
    visitor: Visitor,
    body: Bytes,
) -> Result<Response, Failure> {
    visitor.require(Role::Support, "/webhooks")?;
    let form = visitor.form(&body)?;
    let field = |name: &str| form.get(name).cloned().unwrap_or_default();
    let (event, url, by, now) =
        (field("event"), field("url"), visitor.member.name.clone(), pages.0.app.now());
    let work = move |connection: &mut Connection| {
        let Some(checkout) = events::resend(connection, &event, &url, now)? else { return Ok(false) };
        let what = format!("{by} sends the webhook {event} to {url} again");
        stories::record(connection, &checkout, now, AttemptKind::Operator, &what)?;
        Ok::<_, DatabaseError>(true)
    };
    if pages.0.app.database.run(work).await? {
        return Ok(redirect("/webhooks"));
    }
    Err(Failure::new(StatusCode::NOT_FOUND, "There is no such webhook."))
}

pub(super) async fn mismatches(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/mismatches")?;
    let (found, compared) = pages
        .0
        .reader
        .run(|connection| Ok((statements::open_mismatches(connection)?, comparison::last_time(connection)?)))
        .await?;
    let hidden = visitor.hidden();
    let row = |mismatch: &crate::reconciliation::Mismatch| {
        let amount = |amount: Option<crate::money::Amount>| {
            amount.map_or("nothing".to_owned(), |amount| {
                format!("{} {}", amount.to_text(mismatch.currency), mismatch.currency)
            })
        };
        let known = mismatch.known.as_deref().and_then(|known| known.split('/').next());
        let payment = known.map_or(String::new(), |id| format!("<br>payment {}", link(id)));
        let close = format!(
            "<form class=act method=post action=\"/mismatches/close\">{hidden}<input type=hidden name=id value=\"{}\">\
             <label>How it was solved<input name=reason required maxlength=500></label><button>Close</button></form>",
            mismatch.id()
        );
        vec![
            format!("<span class=number>{}</span>", mismatch.date),
            format!("{}{payment}", text(&mismatch.reference)),
            format!(
                "<span class=number>{}</span> here, <span class=number>{}</span> in {}",
                amount(mismatch.in_ledger),
                amount(mismatch.in_file),
                text(&mismatch.statement)
            ),
            format!(
                "{}.<br><strong>To do:</strong> {}",
                text(&mismatch.explanation),
                words::advice(mismatch.class.name())
            ),
            close,
        ]
    };
    let rows: Vec<Vec<String>> = found.iter().take(MOST as usize).map(row).collect();
    let mut content = if rows.is_empty() {
        "<p class=good>Everything is explained.</p>".to_owned()
    } else {
        format!(
            "<p>{} to look at. <a href=\"/mismatches.csv\">Download as a table</a></p>{}",
            found.len(),
            table(&["Day", "Reference", "Amounts", "What is wrong", ""], &rows)
        )
    };
    let last = compared.map_or("never".to_owned(), moment);
    content += &format!("<p class=muted>Payments and wallet were last compared: {last}</p>");
    if visitor.may(Role::Operator) {
        content +=
            &format!("<form method=post action=\"/compare\">{hidden}<button>Compare now</button></form>");
    }
    Ok(visitor.page("Mismatches", "/mismatches", &content))
}

pub(super) async fn close_mismatch(
    State(pages): State<Pages>,
    visitor: Visitor,
    body: Bytes,
) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/mismatches")?;
    let form = visitor.form(&body)?;
    let because = format!("{}: {}", visitor.member.name, reason(&form)?);
    let (id, now) = (form.get("id").cloned().unwrap_or_default(), pages.0.app.now());
    let close = move |connection: &mut Connection| statements::close_mismatch(connection, &id, &because, now);
    if pages.0.app.database.run::<_, DatabaseError>(close).await? {
        return Ok(redirect("/mismatches"));
    }
    Err(Failure::new(StatusCode::NOT_FOUND, "It is closed already."))
}

pub(super) async fn compare(
    State(pages): State<Pages>,
    visitor: Visitor,
    body: Bytes,
) -> Result<Response, Failure> {
    visitor.require(Role::Operator, "/mismatches")?;
    visitor.form(&body)?;
    let app = &pages.0.app;
    let compared = comparison::run(&app.database, &pages.0.wallet, &app.clearing(), app.now()).await;
    compared.map_err(|reason| Failure::new(StatusCode::SERVICE_UNAVAILABLE, &reason))?;
    tracing::info!(member = visitor.member.name, "has compared payments and wallet");
    Ok(redirect("/mismatches"))
}
