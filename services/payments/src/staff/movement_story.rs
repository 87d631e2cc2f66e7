//! The detail page of a pay-out, refund or dispute, with its history and the actions for a dead-lettered one.

use super::access::Role;
use super::html::{facts, money, table, text, words_of};
use super::movements::{self as lists, is_seen, is_whole, section};
use super::payments::{link, moment};
use super::story::{self, MOST_DELIVERIES, Step};
use super::{Failure, Pages, Visitor, encode, reason, redirect};
use crate::account_statement::{is_of_refund, subject_of};
use crate::database::movements::{self, Kind, Movement, Reversal, Share};
use crate::database::stories::{self, Fact, Note};
use crate::database::{Connection, DatabaseError, disputes, search};
use crate::dispute::Dispute;
use crate::executor::flows::story_of;
use crate::money::Currency;
use crate::pay_out::PayOut;
use crate::people::money_out;
use crate::shop_webhooks::events;
use crate::time::Time;
use axum::body::Bytes;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};

fn not_found(kind: Kind) -> Failure {
    Failure::new(
        StatusCode::NOT_FOUND,
        &format!("There is no {} with this id.", section(kind).name.to_lowercase()),
    )
}

/// Filters a checkout's history down to one refund: its requests, their responses, the provider's events
/// about it, and later operator actions.
fn about_refund(attempts: Vec<(Time, Note)>, refund: &Movement) -> Vec<(Time, Note)> {
    let number = refund.key.rsplit('/').next().and_then(|number| number.parse().ok());
    let mut is_asked = false;
    let is_about = |(at, note): &(Time, Note)| match note.fact.kind() {
        Fact::Request => {
            is_asked = note.refund == number;
            is_asked
        }
        Fact::Answer => is_asked,
        Fact::Operator => *at >= refund.created_at,
        _ => refund.provider_id.as_ref().is_some_and(|id| note.text.contains(&format!("\"{id}\""))),
    };
    attempts.into_iter().filter(is_about).collect()
}

fn steps(connection: &mut Connection, movement: &Movement) -> Result<Vec<Step>, DatabaseError> {
    let Movement { id, created_at, .. } = movement;
    let checkout = movement.checkout.as_deref().unwrap_or_default();
    let (attempts, mut entries, deliveries) = match movement.kind {
        Kind::PayOut => {
            let (story, account) = (story_of::<PayOut>(id), movement.accounts.concat());
            let entries = search::ledger_entries_of_account(connection, &account, id, *created_at)?;
            let deliveries = events::deliveries(connection, Some(&story), MOST_DELIVERIES)?;
            (stories::story(connection, &story)?, entries, deliveries)
        }
        Kind::Refund => {
            let attempts = about_refund(stories::story(connection, checkout)?, movement);
            let mut entries = search::ledger_entries(connection, checkout)?;
            // A debt from the refund is booked without a checkout id, so look for it by account.
            let (seller, name) = (movement.accounts.concat(), format!("/{checkout}/{id}"));
            entries.extend(search::ledger_entries_of_account(connection, &seller, &name, *created_at)?);
            (attempts, entries, Vec::new())
        }
        Kind::Dispute => {
            let attempts = stories::story(connection, &story_of::<Dispute>(id))?;
            (attempts, search::ledger_entries(connection, checkout)?, Vec::new())
        }
    };
    // Filter by the entry's kind too, because an order can have the same id as a refund.
    entries.retain(|entry| {
        let (kind, subject) = subject_of(&entry.id);
        id.split('/').next() == Some(subject) && is_of_refund(kind) == (movement.kind == Kind::Refund)
    });
    let mut steps: Vec<Step> = attempts.iter().map(|(at, note)| story::attempt_step(*at, note)).collect();
    steps.extend(entries.iter().flat_map(story::entry_steps));
    steps.extend(deliveries.iter().map(story::delivery_step));
    Ok(steps)
}

fn actions(visitor: &Visitor, movement: &Movement) -> Html {
    let Some(reason) = movement.stopped.clone() else { return Html::default() };
    let (path, giving_up) = match movement.kind {
        Kind::PayOut => (
            lists::path(movement),
            "what the provider has certainly not done is dropped, and reserved money is released",
        ),
        Kind::Dispute => (lists::path(movement), "for a payment of another program: no seller pays for it"),
        Kind::Refund => (
            format!("/payments/{}", encode(movement.checkout.as_deref().unwrap_or_default())),
            "applies to its whole payment; the seller gets back a refund that the provider has not made",
        ),
    };
    story::actions(visitor, &path, &lists::reason_for(&visitor.member, movement, reason), giving_up)
}

fn reversal_table(reversals: &[Reversal], currency: Currency) -> Html {
    let row = |reversal: &Reversal| {
        vec![
            moment(reversal.created_at),
            text(&reversal.id),
            money(reversal.amount, currency),
            html! { (words_of(&reversal.status)) @if let Some(failure) = &reversal.failure { ": " (failure) } },
            text(reversal.provider_id.as_deref().unwrap_or_default()),
        ]
    };
    let rows: Vec<_> = reversals.iter().map(row).collect();
    html! {
        @if !rows.is_empty() {
            h2 { "Reversals" }
            (table(&["Time (UTC)", "Reversal", "Amount", "State", "Provider's id"], &rows))
        }
    }
}

pub(super) async fn show(
    pages: Pages,
    visitor: Visitor,
    kind: Kind,
    key: String,
) -> Result<Response, Failure> {
    let look = move |connection: &mut Connection| {
        let Some(movement) = movements::load(connection, kind, &key)? else { return Ok(None) };
        let reversals =
            if kind == Kind::PayOut { movements::reversals(connection, &key)? } else { Vec::new() };
        let dispute = if kind == Kind::Dispute { disputes::load(connection, &key)? } else { None };
        Ok(Some((steps(connection, &movement)?, reversals, dispute, movement)))
    };
    let member = &visitor.member;
    let found = pages.0.reader.run(look).await?.filter(|(.., movement)| is_seen(member, movement));
    let (mut steps, reversals, dispute, movement) = found.ok_or_else(|| not_found(kind))?;
    let (is_whole, currency) = (is_whole(member, &movement), movement.currency);
    let plain = |value: &Option<String>| value.as_ref().map(text);
    let facts = facts(&[
        ("State", Some(lists::state(&movement))),
        ("Amount", Some(lists::amount(member, &movement))),
        ("Fee", movement.fee.filter(|_| is_whole).map(|fee| money(fee, currency))),
        (
            "Seller",
            Some(lists::accounts(member, &movement))
                .filter(|accounts| !accounts.clone().into_string().is_empty()),
        ),
        ("Destination", plain(&movement.destination)),
        ("Payment", movement.checkout.as_deref().map(link)),
        ("Order", plain(&movement.order)),
        ("Reason", plain(&movement.reason)),
        ("Why it failed", plain(&movement.failure)),
        ("Evidence until", lists::evidence_due(&movement)),
        ("Created (UTC)", Some(moment(movement.created_at))),
        (
            if kind == Kind::Dispute { "Provider's payment" } else { "Provider's id" },
            plain(&movement.provider_id),
        ),
    ]);
    let row = |share: &Share| {
        let [amount, fee] = [share.amount, share.fee].map(|amount| money(amount, currency));
        vec![text(&share.account), text(&share.order), amount, fee, text(words_of(&share.state))]
    };
    let shares: Vec<_> =
        movement.shares.iter().filter(|share| member.sees(&share.account)).map(row).collect();
    if !member.sellers.is_empty() {
        // Hide raw responses from members restricted to certain sellers. The provider's lists include other
        // sellers' pay-outs and refunds.
        steps.iter_mut().for_each(|(.., original)| original.clear());
    }
    let content = html! {
        (actions(&visitor, &movement))
        (facts)
        @if !shares.is_empty() {
            h2 { "Who pays" }
            (table(&["Account", "Order", "Amount", "Fee", "State"], &shares))
        }
        @if let Some(dispute) = &dispute { (super::decisions::dispute_forms(&visitor, dispute)) }
        (reversal_table(&reversals, currency))
        // The history shows every seller's amounts, so the member must be allowed to see all of them.
        @if is_whole && !steps.is_empty() { (story::timeline(steps)) }
    };
    Ok(visitor.page(&format!("{} {}", section(kind).name, movement.id), "", &content))
}

/// Resumes or abandons a dead-lettered pay-out or dispute.
pub(super) async fn decide(
    pages: Pages,
    visitor: Visitor,
    kind: Kind,
    id: String,
    gives_up: bool,
    body: Bytes,
) -> Result<Response, Failure> {
    if gives_up {
        visitor.require(Role::Finance, "/give-up")?;
    }
    let form = visitor.form(&body)?;
    let member = visitor.member;
    let by = if gives_up { format!("{} ({})", member.name, reason(&form)?) } else { member.name.clone() };
    let clearing = pages.0.app.clearing();
    let work = move |connection: &mut Connection| {
        let found = movements::load(connection, kind, &id)?.filter(|movement| is_seen(&member, movement));
        let Some(movement) = found else { return Ok(None) };
        if movement.stopped.is_some() {
            money_out::resume(connection, &id, &by, gives_up, &clearing)?;
        } else {
            // A second click on Resend is harmless, but a stale page must not abandon what a colleague has
            // resumed.
            anyhow::ensure!(!gives_up, "It is not stopped any more. Load its page again.");
        }
        Ok(Some(lists::path(&movement)))
    };
    let done = pages.0.app.database.run::<_, anyhow::Error>(work).await;
    let path = done.map_err(|error| Failure::new(StatusCode::CONFLICT, &error.to_string()))?;
    pages.0.app.wake.notify_one();
    Ok(redirect(&path.ok_or_else(|| not_found(kind))?))
}
