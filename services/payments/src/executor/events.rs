//! Handles the provider's events. Each is stored, deduplicated by its id, and applied to its checkout,
//! pay-out, dispute or connected account. An event that cannot be applied yet is kept for replay.

use super::flows::{self, Flow, House};
use crate::charges;
use crate::database::alerts::Alert;
use crate::database::stories::{self, Fact};
use crate::database::{Connection, DatabaseError, checkouts, connected_accounts, disputes, pay_outs};
use crate::dispute::{self, Dispute};
use crate::pay_in::{Checkout, Input, RefundReport, SessionReport, SessionState};
use crate::pay_out::{self, PayOut};
use crate::provider::{Event, Provider, Report};
use crate::shop_webhooks::events;
use crate::time::Time;

/// Applies a provider event or a buyer's request to a checkout. Any follow-up action is left to the executor.
/// Returns `false` if the checkout is unknown.
///
/// # Errors
/// A database operation failed.
pub fn apply(
    connection: &mut Connection,
    id: &str,
    input: Input,
    clearing: &str,
    now: Time,
) -> Result<bool, DatabaseError> {
    let Some(before) = checkouts::load(connection, id)? else { return Ok(false) };
    let mut checkout = before.clone();
    checkout.handle(now, input);
    checkouts::store(connection, &before, &checkout, clearing, now)?;
    events::publish(connection, &before, &checkout, now)?;
    Ok(true)
}

/// Stores an event, and applies it if its subject is known. Returns `false` for a duplicate.
///
/// # Errors
/// A database operation failed.
pub fn receive(
    connection: &mut Connection,
    provider: &str,
    event: &Event,
    content: &str,
    clearing: &str,
    now: Time,
) -> Result<bool, DatabaseError> {
    let subject = match &event.report {
        Some(Report::Refund(report)) => Some(report.payment.as_str()),
        _ => event.checkout.as_deref(),
    };
    if !stories::keep_webhook(connection, provider, &event.id, subject, content, now)? {
        return Ok(false);
    }
    charges::keep(connection, provider, content, now)?;
    let house = House { clearing: clearing.to_owned() };
    let handled = match (&event.report, &event.checkout, &event.input) {
        (Some(Report::Refund(report)), ..) => receive_refund(connection, report, clearing, now)?,
        (Some(Report::PayOut(report)), ..) => receive_pay_out(connection, report, &house, now)?,
        (Some(Report::Dispute(report)), ..) => receive_dispute(connection, report, &house, now)?,
        (Some(Report::Account(connected)), ..) => {
            connected_accounts::keep(connection, connected)?;
            events::publish_account(connection, connected, &event.id, now)?;
            Handled::Done
        }
        (None, Some(id), Some(Input::Session(page))) => receive_page(connection, id, page, clearing, now)?,
        _ => Handled::Done,
    };
    if let Handled::InStory(story) = &handled {
        stories::record(connection, story, now, &Fact::Webhook.note(content))?;
    }
    if handled != Handled::Later {
        stories::finish_webhook(connection, &event.id, now)?;
    }
    Ok(true)
}

/// What became of an event.
#[derive(Debug, PartialEq, Eq)]
enum Handled {
    /// The event was applied. Carries the key of the checkout, pay-out or dispute history in which to record
    /// it.
    InStory(String),
    /// Nothing more is to be done.
    Done,
    /// The event cannot be applied yet, and is kept for replay.
    Later,
}

fn receive_page(
    connection: &mut Connection,
    id: &str,
    page: &SessionReport,
    clearing: &str,
    now: Time,
) -> Result<Handled, DatabaseError> {
    let mut checkout = checkouts::load(connection, id)?;
    if checkout.is_none() && page.is_own {
        // Block on any concurrent request that is creating this checkout, then load it again.
        checkouts::digest_of(connection, id)?;
        checkout = checkouts::load(connection, id)?;
    }
    match checkout {
        Some(checkout) if checkout.owns(page) => {
            apply(connection, id, Input::Session(page.clone()), clearing, now)?;
            Ok(Handled::InStory(checkout.id))
        }
        None if page.is_own => {
            if let Some((amount, currency)) = page.amount.filter(|_| page.state == SessionState::Paid) {
                Alert::UnknownCheckout.raise(connection, id, &page.token, amount, currency, now)?;
            }
            Ok(Handled::Later)
        }
        _ => Ok(Handled::Done),
    }
}

/// Replays the stored session events of a checkout that was lost in a database restore and has now been
/// resent by the shop.
pub(crate) fn replay_pages(
    connection: &mut Connection,
    provider: &dyn Provider,
    id: &str,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let waiting = stories::open_webhooks(connection, id)?;
    for webhook in &waiting {
        if let Ok(Event { input: Some(input), .. }) = provider.read_event(webhook.content.as_bytes()) {
            apply(connection, id, input, clearing, now)?;
            stories::finish_webhook(connection, &webhook.id, now)?;
        }
    }
    if waiting.is_empty() {
        return Ok(());
    }
    Alert::UnknownCheckout.close(connection, id, "the shop has sent the checkout again", now)
}

fn receive_refund(
    connection: &mut Connection,
    report: &RefundReport,
    clearing: &str,
    now: Time,
) -> Result<Handled, DatabaseError> {
    let Some(id) = checkouts::of_payment(connection, &report.payment)? else { return Ok(Handled::Later) };
    let Some(before) = checkouts::load(connection, &id)? else { return Ok(Handled::Later) };
    if before.knows_refund(report) {
        apply(connection, &id, Input::Refund(report.clone()), clearing, now)?;
        return Ok(Handled::InStory(id));
    }
    let mut checkout = before.clone();
    checkout.wake(now);
    checkouts::store(connection, &before, &checkout, clearing, now)?;
    Ok(Handled::Later)
}

/// Applies the stored webhooks about refunds that the checkout has no record of, such as those made in the
/// provider's dashboard. They are applied in the order in which the provider created the refunds. Returns
/// whether any were applied.
pub(super) fn replay_refunds(
    connection: &mut Connection,
    provider: &dyn Provider,
    checkout: &mut Checkout,
    now: Time,
) -> Result<bool, DatabaseError> {
    if !checkout.takes_new_refunds() {
        return Ok(false);
    }
    let mut waiting = Vec::new();
    for payment in checkout.sessions.iter().filter_map(|session| session.payment.as_deref()) {
        for webhook in stories::open_webhooks(connection, payment)? {
            if let Ok(Event { report: Some(Report::Refund(report)), .. }) =
                provider.read_event(webhook.content.as_bytes())
            {
                waiting.push((report, webhook));
            }
        }
    }
    waiting
        .sort_by(|(one, _), (other, _)| (one.created_at, &one.token).cmp(&(other.created_at, &other.token)));
    for (report, webhook) in &waiting {
        checkout.handle(now, Input::Refund(report.clone()));
        stories::record(connection, &checkout.id, now, &Fact::Webhook.note(&webhook.content))?;
        stories::finish_webhook(connection, &webhook.id, now)?;
    }
    Ok(!waiting.is_empty())
}

fn receive_pay_out(
    connection: &mut Connection,
    report: &pay_out::PayOutReport,
    house: &House,
    now: Time,
) -> Result<Handled, DatabaseError> {
    let change = |pay_out: &mut PayOut| pay_out.handle(now, pay_out::Input::Report(report.clone()));
    if !flows::apply(connection, &report.id, house, now, change)? {
        // The pay-out is ours but unknown, so it was lost in a database restore. Rebuild it from the report.
        let found = PayOut::of_report(report.clone(), now);
        pay_outs::create(connection, &found)?;
        if let Some(created) = pay_outs::load(connection, &found.id)? {
            found.store(&created, connection, house, now)?;
        }
    }
    Ok(Handled::InStory(flows::story_of::<PayOut>(&report.id)))
}

fn receive_dispute(
    connection: &mut Connection,
    report: &dispute::DisputeReport,
    house: &House,
    now: Time,
) -> Result<Handled, DatabaseError> {
    super::disputes::check_fee(connection, report, now)?;
    let change = |dispute: &mut Dispute| dispute.handle(now, dispute::Input::Report(report.clone()));
    if !flows::apply(connection, &report.id, house, now, change)? {
        let new = Dispute::new(report.clone(), now);
        if !disputes::create(connection, &new)? {
            // A concurrent event created the dispute first.
            flows::apply(connection, &report.id, house, now, change)?;
        } else if let Some(created) = disputes::load(connection, &new.id)? {
            new.store(&created, connection, house, now)?;
        }
    }
    Ok(Handled::InStory(flows::story_of::<Dispute>(&report.id)))
}
