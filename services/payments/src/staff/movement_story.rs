//! The detail page of a pay-out, refund or dispute, with its history and the actions for a dead-lettered one.

use super::html::{facts, money, table, text, words_of};
use super::movements::{self as lists, is_seen, is_whole, section};
use super::payments::{link, moment};
use super::queues::{self, Stop};
use super::story::{self, MOST_DELIVERIES, Step};
use super::submission::Submission;
use super::{Failure, Pages, Visitor, redirect, webhooks};
use crate::account_statement::{is_of_refund, subject_of};
use crate::database::movements::{self, Kind, Movement, Reversal, Share};
use crate::database::stories::{self, Fact, Note};
use crate::database::{Connection, DatabaseError, checkouts, debtors, disputes, pay_outs, search};
use crate::dispute::Dispute;
use crate::dispute::debt::Debtor;
use crate::executor::flows::story_of;
use crate::money::Currency;
use crate::pay_in::Checkout;
use crate::pay_out::PayOut;
use crate::people::money_out;
use crate::shop_webhooks::events::{self, Delivery};
use crate::time::Time;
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
    let (attempts, mut entries) = match movement.kind {
        Kind::PayOut => {
            let (story, account) = (story_of::<PayOut>(id), movement.accounts.concat());
            let entries = search::ledger_entries_of_account(connection, &account, id, *created_at)?;
            (stories::story(connection, &story)?, entries)
        }
        Kind::Refund => {
            let attempts = about_refund(stories::story(connection, checkout)?, movement);
            let mut entries = search::ledger_entries(connection, checkout)?;
            // A debt from the refund is booked without a checkout id, so look for it by account.
            let (seller, name) = (movement.accounts.concat(), format!("/{checkout}/{id}"));
            entries.extend(search::ledger_entries_of_account(connection, &seller, &name, *created_at)?);
            (attempts, entries)
        }
        Kind::Dispute => {
            let attempts = stories::story(connection, &story_of::<Dispute>(id))?;
            (attempts, search::ledger_entries(connection, checkout)?)
        }
    };
    // Filter by the entry's kind too, because an order can have the same id as a refund.
    entries.retain(|entry| {
        let (kind, subject) = subject_of(&entry.id);
        id.split('/').next() == Some(subject) && is_of_refund(kind) == (movement.kind == Kind::Refund)
    });
    let mut steps: Vec<Step> = attempts.iter().map(|(at, note)| story::attempt_step(*at, note)).collect();
    steps.extend(entries.iter().flat_map(story::entry_steps));
    Ok(steps)
}

/// Further data for the page of a pay-out, a refund or a dispute. Each field applies to only one of those three, and
/// is empty for the others.
#[derive(Default)]
struct Details {
    pay_out: Option<PayOut>,
    reversals: Vec<Reversal>,
    deliveries: Vec<Delivery>,
    /// The checkout of a refund.
    checkout: Option<Checkout>,
    dispute: Option<Dispute>,
    /// The debts of the accounts that pay a dispute.
    debtors: Vec<Debtor>,
}

fn details(connection: &mut Connection, movement: &Movement) -> Result<Details, DatabaseError> {
    let (key, mut details) = (&movement.key, Details::default());
    match (movement.kind, &movement.checkout) {
        (Kind::PayOut, _) => {
            details.pay_out = pay_outs::find(connection, key)?;
            details.reversals = movements::reversals(connection, key)?;
            details.deliveries =
                events::deliveries(connection, Some(&story_of::<PayOut>(key)), MOST_DELIVERIES)?;
        }
        (Kind::Refund, Some(checkout)) => details.checkout = checkouts::load(connection, checkout)?,
        (Kind::Refund, None) => {}
        (Kind::Dispute, _) => {
            details.dispute = disputes::load(connection, key)?;
            for share in &movement.shares {
                details.debtors.extend(debtors::load(connection, &share.account, movement.currency)?);
            }
        }
    }
    Ok(details)
}

fn actions(visitor: &Visitor, movement: &Movement, details: &Details) -> Html {
    const OF_PAY_OUT: &str =
        "What the provider has certainly not done is dropped, and the seller gets reserved money back.";
    const OF_REFUND: &str =
        "This applies to the whole payment. The seller gets back a refund that the provider has not made.";
    const OF_DISPUTE: &str =
        "The dispute counts as one of another program's payments, and no seller pays for it.";
    let (stop, giving_up) = match movement.kind {
        Kind::PayOut => (lists::stop(&visitor.member, movement), Some(OF_PAY_OUT)),
        // The buyer's bank decides a dispute of one of our own payments.
        Kind::Dispute => {
            (lists::stop(&visitor.member, movement), movement.checkout.is_none().then_some(OF_DISPUTE))
        }
        // A refund is dead-lettered with its checkout, which may have other sellers.
        Kind::Refund => {
            let checkout = details.checkout.as_ref().filter(|_| movement.stopped.is_some());
            (checkout.and_then(|checkout| Stop::of_checkout(checkout, &visitor.member)), Some(OF_REFUND))
        }
    };
    html! {
        @if let Some(stop) = stop {
            (stop.render(visitor, giving_up))
        } @else if details.pay_out.as_ref().is_some_and(PayOut::is_held_up) {
            (queues::give_up_form(visitor, &lists::path(movement), OF_PAY_OUT))
        }
    }
}

/// Describes whether an account has paid its part of a disputed payment. The stored status alone would mislead: it
/// becomes "settled" as soon as missing money is booked as a debt, which the account may still owe.
fn share_state(share: &Share, dispute: &Movement, debtors: &[Debtor]) -> Html {
    let debtor = debtors.iter().find(|debtor| debtor.account == share.account);
    let shortfall = debtor.and_then(|debtor| debtor.shortfalls.of(&dispute.id));
    let parts = shortfall.into_iter().flat_map(|it| [(it.unpaid, "owed"), (it.written_off, "written off")]);
    let parts: Vec<_> = parts.filter(|(amount, _)| !amount.is_zero()).collect();
    html! {
        @if parts.is_empty() { (words_of(&share.state)) }
        @for (index, (amount, state)) in parts.into_iter().enumerate() {
            @if index > 0 { ", " }
            span.wait { (money(amount, dispute.currency)) " " (state) }
        }
    }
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
            (table(&["Time", "Reversal", "Amount", "State", "Provider's id"], &rows))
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
        Ok(Some((steps(connection, &movement)?, details(connection, &movement)?, movement)))
    };
    let member = &visitor.member;
    let found = pages.0.reader.run(look).await?.filter(|(.., movement)| is_seen(member, movement));
    let (mut steps, details, movement) = found.ok_or_else(|| not_found(kind))?;
    steps.extend(details.deliveries.iter().map(story::delivery_step));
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
        ("Created", Some(moment(movement.created_at))),
        (
            if kind == Kind::Dispute { "Provider's payment" } else { "Provider's id" },
            plain(&movement.provider_id),
        ),
    ]);
    let row = |share: &Share| {
        let [amount, fee] = [share.amount, share.fee].map(|amount| money(amount, currency));
        vec![
            text(&share.account),
            text(&share.order),
            amount,
            fee,
            share_state(share, &movement, &details.debtors),
        ]
    };
    let shares: Vec<_> =
        movement.shares.iter().filter(|share| member.sees(&share.account)).map(row).collect();
    if !member.sellers.is_empty() {
        // Hide raw responses from members restricted to certain sellers. The provider's lists include other
        // sellers' pay-outs and refunds.
        steps.iter_mut().for_each(|(.., original)| original.clear());
    }
    let content = html! {
        (facts)
        (actions(&visitor, &movement, &details))
        @if !shares.is_empty() {
            h2 { "Who pays" }
            (table(&["Account", "Order", "Amount", "Fee", "State"], &shares))
        }
        @if let Some(dispute) = &details.dispute { (super::decisions::dispute_forms(&visitor, dispute)) }
        (reversal_table(&details.reversals, currency))
        (webhooks::section(&visitor, &details.deliveries))
        // The history shows every seller's amounts, so the member must be allowed to see all of them.
        @if is_whole && !steps.is_empty() { (story::timeline(steps)) }
    };
    Ok(visitor.page(&format!("{} {}", section(kind).name, movement.id), "", &content))
}

/// Resumes or abandons a pay-out or dispute.
pub(super) async fn decide(
    form: Submission,
    kind: Kind,
    id: String,
    gives_up: bool,
) -> Result<Response, Failure> {
    let mut by = form.visitor.member.name.clone();
    if gives_up {
        form.visitor.require_decider()?;
        by = format!("{by} ({})", form.author()?.reason);
    }
    let next = form.once(move |connection, form| {
        let member = &form.visitor.member;
        let found = movements::load(connection, kind, &id)?.filter(|movement| is_seen(member, movement));
        let movement = found.ok_or_else(|| not_found(kind))?;
        if !is_whole(member, &movement) {
            return Err(queues::needs_all_sellers());
        }
        let pay_out = if kind == Kind::PayOut { pay_outs::find(connection, &id)? } else { None };
        if movement.stopped.is_some() || (gives_up && pay_out.as_ref().is_some_and(PayOut::is_held_up)) {
            money_out::resume(connection, &id, &by, gives_up, &form.pages.0.app.clearing())?;
        } else if gives_up {
            return Err(queues::not_stopped());
        }
        Ok(lists::path(&movement))
    });
    Ok(redirect(&next.await?))
}
