//! The outbox for shop webhooks: the events, and their delivery state per endpoint.

use crate::api::responses;
use crate::database::values::name_of;
use crate::database::{Connection, DatabaseError, Value, connected_accounts, pay_outs};
use crate::dispute::{Dispute, DisputeStatus};
use crate::executor::flows::story_of;
use crate::ids::uuid_of;
use crate::pay_in::{Checkout, OrderStatus, RefundState};
use crate::pay_out::{PayOut, PayOutStatus, ReversalState};
use crate::provider::ConnectedAccount;
use crate::time::Time;
use serde_json::json;
use std::time::Duration;

/// The number of new events fanned out to endpoints per transaction.
const BATCH: u32 = 500;

/// Queues an event for each order, release and refund that reached an outcome between `before` and `after`.
///
/// # Errors
/// A database operation failed.
pub fn publish(
    connection: &mut Connection,
    before: &Checkout,
    after: &Checkout,
    now: Time,
) -> Result<(), DatabaseError> {
    for (order, former) in after.orders.iter().zip(&before.orders) {
        for (hold, former) in order.hold.iter().zip(&former.hold) {
            for release in hold
                .releases
                .iter()
                .filter(|new| new.is_done && !new.amount.is_zero() && !former.releases.contains(new))
            {
                add(connection, after, &order.id, "payment_order.released", &release.name, now)?;
            }
        }
        let kind = match order.status {
            OrderStatus::Success => "payment_order.succeeded",
            OrderStatus::Failed => "payment_order.failed",
            OrderStatus::NotStarted | OrderStatus::Executing => continue,
        };
        if order.status != former.status {
            add(connection, after, &order.id, kind, "", now)?;
        }
    }
    for refund in &after.refunds {
        let former = before.refunds.iter().find(|former| former.number == refund.number);
        let kind = match refund.state {
            RefundState::Done => "refund.done",
            RefundState::Failed => "refund.failed",
            RefundState::Refused => "refund.refused",
            RefundState::Requested | RefundState::Pending => continue,
        };
        // A refund of money that no seller received belongs to no order, so the shop is not notified.
        let Some(order) = &refund.order else { continue };
        if former.map(|former| former.state) != Some(refund.state) {
            let cause = format!("{}/{}", refund.name, refund.failed_attempts);
            add(connection, after, order, kind, &cause, now)?;
        }
    }
    Ok(())
}

/// Queues events if a pay-out, or one of its reversals, reached an outcome between `before` and `after`.
///
/// # Errors
/// A database operation failed.
pub fn publish_pay_out(
    connection: &mut Connection,
    before: &PayOut,
    after: &PayOut,
    now: Time,
) -> Result<(), DatabaseError> {
    for reversal in &after.reversals {
        let kind = match reversal.state {
            ReversalState::Done => "reversal.done",
            ReversalState::Failed => "reversal.failed",
            ReversalState::Requested | ReversalState::Pending => continue,
        };
        if !before.reversals.contains(reversal) {
            let (subject, caller) = (story_of::<PayOut>(&after.id), pay_outs::caller(connection, &after.id)?);
            insert(
                connection,
                &subject,
                caller,
                kind,
                &[&subject, &reversal.name],
                &responses::PayOut::new(after),
                now,
            )?;
        }
    }
    let kind = match after.status() {
        PayOutStatus::Paid => "pay_out.paid",
        PayOutStatus::Failed => "pay_out.failed",
        PayOutStatus::Returned => "pay_out.returned",
        PayOutStatus::Refused => "pay_out.refused",
        PayOutStatus::Requested | PayOutStatus::Pending => return Ok(()),
    };
    if after.status() == before.status() {
        return Ok(());
    }
    let (subject, caller) = (story_of::<PayOut>(&after.id), pay_outs::caller(connection, &after.id)?);
    insert(connection, &subject, caller, kind, &[&subject], &responses::PayOut::new(after), now)
}

/// Queues an `account.updated` event for the caller that onboarded the connected account's seller.
///
/// # Errors
/// A database operation failed.
pub fn publish_account(
    connection: &mut Connection,
    connected: &ConnectedAccount,
    cause: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let Some((account, caller)) = connected_accounts::owner_of(connection, &connected.token)? else {
        return Ok(());
    };
    let data = responses::AccountUpdate::new(&account, connected);
    insert(connection, &format!("account/{account}"), caller, "account.updated", &[cause], &data, now)
}

/// Queues an event when a dispute is first matched to its checkout, and on each later status change.
///
/// # Errors
/// A database operation failed.
pub fn publish_dispute(
    connection: &mut Connection,
    before: &Dispute,
    after: &Dispute,
    now: Time,
) -> Result<(), DatabaseError> {
    let Some(checkout) = &after.checkout else { return Ok(()) };
    if before.checkout.is_some() && before.status == after.status {
        return Ok(());
    }
    let kind = format!("dispute.{}", name_of(&DisputeStatus::NAMES, after.status).to_lowercase());
    // An appeal repeats statuses, each time with a new deadline.
    let deadline = after.evidence_due.map(|due| due.to_string()).unwrap_or_default();
    insert(connection, checkout, None, &kind, &[&after.id, &deadline], &responses::Dispute::new(after), now)
}

fn add(
    connection: &mut Connection,
    checkout: &Checkout,
    order: &str,
    kind: &str,
    cause: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let Some(data) = checkout.orders.iter().find(|candidate| candidate.id == order) else { return Ok(()) };
    let data = responses::PaymentOrder::new(checkout, data);
    insert(connection, &checkout.id, None, kind, &[&checkout.id, order, cause], &data, now)
}

/// Queues a webhook event for a shop. Its id is derived from `kind` and `cause`, so a duplicate is ignored.
/// `subject` is what the event is about: a checkout id, or a key such as `pay-out/ID`. `caller` is the shop
/// to notify, and defaults to the one that created the checkout.
fn insert(
    connection: &mut Connection,
    subject: &str,
    caller: Option<String>,
    kind: &str,
    cause: &[&str],
    data: &impl serde::Serialize,
    now: Time,
) -> Result<(), DatabaseError> {
    let id = format!("msg_{}", uuid_of(&[&["event", kind], cause].concat()));
    let content = json!({"type": kind, "timestamp": now.to_string(), "data": data});
    connection.execute(
        "INSERT INTO shop_event (event_id, checkout_id, kind, content, created_at, is_new, caller) VALUES ($1, $2, $3, $4, $5, $6, $7)
         ON CONFLICT DO NOTHING",
        &[
            id.into(),
            subject.into(),
            kind.into(),
            content.to_string().into(),
            now.into(),
            true.into(),
            caller.into(),
        ],
    )?;
    Ok(())
}

/// Records the caller that owns a checkout and receives its webhooks.
///
/// # Errors
/// A database operation failed.
pub fn assign(connection: &mut Connection, checkout: &str, caller: &str) -> Result<(), DatabaseError> {
    connection.execute(
        "UPDATE payment_event SET caller = $2 WHERE checkout_id = $1",
        &[checkout.into(), caller.into()],
    )?;
    Ok(())
}

/// Fans new events out into one delivery per endpoint of their shop. `addresses` holds (shop, URL) pairs.
/// Returns the number of events processed.
///
/// # Errors
/// A database operation failed.
pub fn plan_deliveries(
    connection: &mut Connection,
    addresses: &[(String, String)],
    now: Time,
) -> Result<usize, DatabaseError> {
    let rows = connection.query(
        "SELECT s.event_id, COALESCE(s.caller, e.caller) AS caller FROM shop_event s LEFT JOIN payment_event e ON e.checkout_id = s.checkout_id
         WHERE s.is_new ORDER BY s.created_at LIMIT $1",
        &[BATCH.into()],
    )?;
    for row in &rows {
        let (id, caller): (String, Option<String>) = (row.get("event_id")?, row.get("caller")?);
        for (shop, url) in addresses.iter().filter(|(shop, _)| Some(shop) == caller.as_ref()) {
            connection.execute(
                "INSERT INTO shop_delivery (event_id, url, caller, attempts, due_at, last_answer) VALUES ($1, $2, $3, $4, $5, $6)
                 ON CONFLICT DO NOTHING",
                &[(&id).into(), url.into(), shop.into(), Value::Integer(0), now.into(), "".into()],
            )?;
        }
        connection.execute(
            "UPDATE shop_event SET is_new = $2 WHERE event_id = $1",
            &[(&id).into(), false.into()],
        )?;
    }
    Ok(rows.len())
}

/// An event that is to be sent now.
#[derive(Clone, Debug)]
pub struct DueDelivery {
    /// The event's id.
    pub event: String,
    /// The webhook's JSON body.
    pub content: String,
    /// Attempts before this one.
    pub attempts: u32,
}

/// Leases up to `most` of `caller`'s due deliveries for `url` by postponing their due time. Another process
/// can take them over once the lease expires. Callers may share a URL, but each has its own signing secret.
///
/// # Errors
/// A database operation failed.
pub fn claim(
    connection: &mut Connection,
    caller: &str,
    url: &str,
    now: Time,
    lease: Duration,
    most: u32,
) -> Result<Vec<DueDelivery>, DatabaseError> {
    let rows = connection.query(
        "UPDATE shop_delivery SET due_at = $3 WHERE url = $1 AND due_at <= $2 AND event_id IN
         (SELECT event_id FROM shop_delivery WHERE url = $1 AND caller = $5 AND due_at <= $2 ORDER BY due_at LIMIT $4)
         RETURNING event_id, attempts",
        &[url.into(), now.into(), now.after(lease).into(), most.into(), caller.into()],
    )?;
    let mut due = Vec::new();
    for row in &rows {
        let event: String = row.get("event_id")?;
        let content =
            connection.value("SELECT content FROM shop_event WHERE event_id = $1", &[(&event).into()])?;
        let Some(content) = content else { continue };
        due.push(DueDelivery { event, content, attempts: row.get("attempts")? });
    }
    Ok(due)
}

/// The outcome of a delivery attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The shop accepted the event.
    Taken,
    /// The delivery is retried at this time.
    Later(Time),
    /// The delivery is dead-lettered, and only staff can resend it.
    Stopped,
}

/// Stores the outcome of a delivery attempt.
///
/// # Errors
/// A database operation failed.
pub fn finish(
    connection: &mut Connection,
    event: &str,
    url: &str,
    answer: &str,
    outcome: &Outcome,
    now: Time,
) -> Result<(), DatabaseError> {
    let (due, delivered, stopped) = match outcome {
        Outcome::Taken => (None, Some(now), None),
        Outcome::Later(at) => (Some(*at), None, None),
        Outcome::Stopped => (None, None, Some(answer.to_owned())),
    };
    connection.execute(
        "UPDATE shop_delivery SET attempts = attempts + 1, last_answer = $3, due_at = $4, delivered_at = $5, stopped = $6
         WHERE event_id = $1 AND url = $2",
        &[event.into(), url.into(), answer.into(), due.into(), delivered.into(), stopped.into()],
    )?;
    Ok(())
}

/// A webhook delivery, as shown on the staff pages.
#[derive(Clone, Debug)]
pub struct Delivery {
    /// The event's id.
    pub event: String,
    /// The event type, such as `refund.done`.
    pub kind: String,
    /// The event's checkout id, or a history key such as `pay-out/ID`.
    pub checkout: String,
    /// The shop.
    pub caller: String,
    /// The shop's endpoint.
    pub url: String,
    /// When the event occurred.
    pub created_at: Time,
    /// Attempts so far.
    pub attempts: u32,
    /// When the next attempt is due.
    pub due: Option<Time>,
    /// The shop's last response.
    pub answer: String,
    /// When the shop accepted the event.
    pub delivered_at: Option<Time>,
    /// Why the delivery is dead-lettered, if it is.
    pub stopped: Option<String>,
}

/// Lists a checkout's deliveries. With `None`, lists all deliveries that no shop has accepted: the dead-lettered
/// ones, then those that have failed, and the newest first among each.
///
/// # Errors
/// A database operation failed.
pub fn deliveries(
    connection: &mut Connection,
    checkout: Option<&str>,
    most: u32,
) -> Result<Vec<Delivery>, DatabaseError> {
    let sql = if checkout.is_some() {
        "SELECT s.event_id, s.kind, s.checkout_id, d.caller, d.url, s.created_at, d.attempts, d.due_at, d.last_answer, d.delivered_at, d.stopped
         FROM shop_event s JOIN shop_delivery d ON d.event_id = s.event_id WHERE s.checkout_id = $1 ORDER BY s.created_at LIMIT $2"
    } else {
        "SELECT s.event_id, s.kind, s.checkout_id, d.caller, d.url, s.created_at, d.attempts, d.due_at, d.last_answer, d.delivered_at, d.stopped
         FROM shop_delivery d JOIN shop_event s ON d.event_id = s.event_id
         WHERE $1 = '' AND d.delivered_at IS NULL ORDER BY d.stopped IS NULL, d.attempts = 0, s.created_at DESC LIMIT $2"
    };
    let rows = connection.query(sql, &[checkout.unwrap_or_default().into(), most.into()])?;
    let delivery = |row: &crate::database::Row| {
        Ok(Delivery {
            event: row.get("event_id")?,
            kind: row.get("kind")?,
            checkout: row.get("checkout_id")?,
            caller: row.get("caller")?,
            url: row.get("url")?,
            created_at: row.get("created_at")?,
            attempts: row.get("attempts")?,
            due: row.get("due_at")?,
            answer: row.get("last_answer")?,
            delivered_at: row.get("delivered_at")?,
            stopped: row.get("stopped")?,
        })
    };
    rows.iter().map(delivery).collect()
}

/// Schedules an event for redelivery, even if it was already delivered. Returns what the event is about (a
/// checkout id, or a key such as `pay-out/ID`), or `None` if there is no such delivery.
///
/// # Errors
/// A database operation failed.
pub fn resend(
    connection: &mut Connection,
    event: &str,
    url: &str,
    now: Time,
) -> Result<Option<String>, DatabaseError> {
    let changed = connection.execute(
        "UPDATE shop_delivery SET attempts = 0, due_at = $3, delivered_at = NULL, stopped = NULL WHERE event_id = $1 AND url = $2",
        &[event.into(), url.into(), now.into()],
    )?;
    if changed == 0 {
        return Ok(None);
    }
    connection.value("SELECT checkout_id FROM shop_event WHERE event_id = $1", &[event.into()])
}

/// For metrics: the number of dead-lettered deliveries, and the earliest due time among those now due.
///
/// # Errors
/// A database operation failed.
pub fn backlog(connection: &mut Connection, now: Time) -> Result<(i64, Option<Time>), DatabaseError> {
    let stopped = connection.count("SELECT COUNT(*) FROM shop_delivery WHERE stopped IS NOT NULL", &[])?;
    let oldest =
        connection.value("SELECT MIN(due_at) FROM shop_delivery WHERE due_at <= $1", &[now.into()])?;
    Ok((stopped, oldest))
}

/// Deletes events older than `age`, unless they are still undelivered.
///
/// # Errors
/// A database operation failed.
pub fn evict(connection: &mut Connection, now: Time, age: Duration) -> Result<(), DatabaseError> {
    let before = now.before(age);
    connection.execute(
        "DELETE FROM shop_delivery WHERE delivered_at IS NOT NULL
         AND event_id IN (SELECT event_id FROM shop_event WHERE created_at < $1)",
        &[before.into()],
    )?;
    connection.execute(
        "DELETE FROM shop_event WHERE created_at < $1
         AND NOT EXISTS (SELECT 1 FROM shop_delivery d WHERE d.event_id = shop_event.event_id)",
        &[before.into()],
    )?;
    Ok(())
}
