//! The pages for dead-lettered work and undelivered shop webhooks, and their resend and give-up actions.

use super::access::Role;
use super::html::{hidden, money, table, text};
use super::payments::{link, moment};
use super::{Failure, Pages, Visitor, encode, field, movements, reason, redirect};
use crate::database::movements::{self as found_movements, Kind};
use crate::database::search::{self, Search};
use crate::database::stories::{self, Fact};
use crate::database::{Connection, DatabaseError, checkouts, debtors};
use crate::dispute::debt::Debtor;
use crate::executor::flows::{self, House};
use crate::people::{self, Decision};
use crate::shop_webhooks::events;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};

/// The maximum number of rows shown per queue.
const MOST: u32 = 200;

pub(super) fn resend_form(visitor: &Visitor, path: &str, fields: &Html) -> Html {
    html! { form method="post" action={ (path) "/resend" } { (visitor.token()) (fields) button { "Resend" } } }
}

pub(super) async fn stopped(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    let sellers = visitor.member.sellers.clone();
    let search = Search { state: "stopped".to_owned(), sellers, limit: MOST, ..Search::default() };
    let look = move |connection: &mut Connection| {
        let mut others = found_movements::search(connection, Kind::PayOut, &search, None)?;
        others.extend(found_movements::search(connection, Kind::Dispute, &search, None)?);
        Ok((search::search(connection, &search)?, others, debtors::list(connection)?))
    };
    let (payments, others, debts) = pages.0.reader.run(look).await?;
    let mut rows = Vec::new();
    let mut add = |at, what: Html, reason: &Option<String>, path: &str, fields: Html| {
        let resend = resend_form(&visitor, path, &fields);
        rows.push((at, vec![moment(at), what, text(reason.as_deref().unwrap_or_default()), resend]));
    };
    for found in &payments {
        let path = format!("/payments/{}", encode(&found.id));
        add(found.created_at, html! { "payment " (link(&found.id)) }, &found.stopped, &path, Html::default());
    }
    for found in &others {
        let what =
            html! { (movements::section(found.kind).name.to_lowercase()) " " (movements::link(found)) };
        let reason =
            found.stopped.clone().map(|reason| movements::reason_for(&visitor.member, found, reason));
        add(found.created_at, what, &reason, &movements::path(found), Html::default());
    }
    for debt in
        debts.iter().filter(|debt| debt.progress.stopped.is_some() && visitor.member.sees(&debt.account))
    {
        let what = html! { "debt of " (debt.account) ": " (money(debt.owed, debt.currency)) };
        let fields = hidden("debt", format!("{}/{}", debt.currency, debt.account));
        add(debt.since, what, &debt.progress.stopped, "/debts", fields);
    }
    rows.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
    let rows: Vec<_> = rows.into_iter().map(|(_, row)| row).collect();
    let content = html! {
        @if rows.is_empty() {
            p.good { "Nothing waits for a decision." }
        } @else {
            p {
                "These do not continue by themselves. Open one to see what happened, or to give it up. "
                "A stopped refund is listed as its payment."
            }
            (table(&["Time (UTC)", "What", "Why", ""], &rows))
        }
    };
    Ok(visitor.page("Stopped", "/stopped", &content))
}

/// Resumes the collection of a debt.
pub(super) async fn resend_debt(
    State(pages): State<Pages>,
    visitor: Visitor,
    body: Bytes,
) -> Result<Response, Failure> {
    let id = field(&visitor.form(&body)?, "debt").to_owned();
    let is_seen = id.split_once('/').is_some_and(|(_, account)| visitor.member.sees(account));
    let (house, now) = (House { clearing: pages.0.app.clearing() }, pages.0.app.now());
    let work = move |connection: &mut Connection| {
        if !is_seen
            || !flows::apply(connection, &id, &house, now, |debt: &mut Debtor| debt.progress.resume(now))?
        {
            return Ok(false);
        }
        let what = format!("{} resumes it", visitor.member.name);
        stories::record(connection, &flows::story_of::<Debtor>(&id), now, &Fact::Operator.note(what))?;
        Ok::<_, DatabaseError>(true)
    };
    if !pages.0.app.database.run(work).await? {
        return Err(Failure::new(StatusCode::NOT_FOUND, "There is no such debt."));
    }
    pages.0.app.wake.notify_one();
    Ok(redirect("/stopped"))
}

/// Resumes or abandons a payment, after checking that the logged-in staff member may see it.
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
        let is_stopped = checkout.as_ref().is_some_and(|checkout| checkout.stopped.is_some());
        let is_seen =
            checkout.is_some_and(|checkout| checkout.orders.iter().any(|order| member.sees(&order.seller)));
        anyhow::ensure!(is_seen, "There is no payment with this id.");
        // A stale page must not abandon a payment that a colleague has resumed.
        anyhow::ensure!(is_stopped || !decision.gives_up, "It is not stopped any more. Load its page again.");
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
    let row = |delivery: &events::Delivery| {
        let state = match (&delivery.stopped, delivery.due) {
            (Some(_), _) => html! { span.bad { "stopped" } },
            (None, Some(due)) => html! { "again at " (moment(due)) },
            (None, None) => Html::default(),
        };
        let fields = html! { (hidden("event", &delivery.event)) (hidden("url", &delivery.url)) };
        vec![
            moment(delivery.created_at),
            match delivery.checkout.strip_prefix("pay-out/") {
                Some(id) => html! { "pay-out " a href={ "/pay-outs/" (encode(id)) } { (id) } },
                None => link(&delivery.checkout),
            },
            text(format!("{} to {} ({})", delivery.kind, delivery.caller, delivery.url)),
            text(&delivery.answer),
            html! { (state) ", " (delivery.attempts) " attempts" },
            resend_form(&visitor, "/webhooks", &fields),
        ]
    };
    let rows: Vec<_> = found.iter().map(row).collect();
    let content = html! {
        @if rows.is_empty() {
            p.good { "Shops have taken all webhooks." }
        } @else {
            (table(&["Time (UTC)", "Payment", "Webhook", "Last answer", "State", ""], &rows))
        }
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
    let field = |name: &str| field(&form, name).to_owned();
    let (event, url, by, now) =
        (field("event"), field("url"), visitor.member.name.clone(), pages.0.app.now());
    let work = move |connection: &mut Connection| {
        let Some(checkout) = events::resend(connection, &event, &url, now)? else { return Ok(false) };
        let what = format!("{by} sends the webhook {event} to {url} again");
        stories::record(connection, &checkout, now, &Fact::Operator.note(what))?;
        Ok::<_, DatabaseError>(true)
    };
    if pages.0.app.database.run(work).await? {
        return Ok(redirect("/webhooks"));
    }
    Err(Failure::new(StatusCode::NOT_FOUND, "There is no such webhook."))
}
