//! Creates, loads, stores and leases checkouts.
//!
//! Loading locks the checkout's row. Storing derives ledger entries from the difference between the old and
//! new state, in the same transaction, so the two cannot diverge.

use super::ledger_entries::{self, LedgerEntry};
use super::{Connection, DatabaseError, Row, Value, debtors, holds, refunds};
use crate::executor::HELD;
use crate::money::{Amount, Currency};
use crate::pay_in::{Checkout, Commission, FailureCode, Held, Hold, Order, OrderStatus, Session, Visit};
use crate::time::Time;
use std::time::Duration;

/// The immutable details of the shop's checkout request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Details {
    /// The shop's JSON description of the buyer.
    pub buyer_info: String,
    /// The shop's JSON description of the seller.
    pub seller_info: String,
    /// The shop's JSON about the buyer's card, such as a token from the provider. It never contains a card
    /// number.
    pub credit_card_info: String,
    /// The buyer's account, if they have one.
    pub buyer_account: String,
    /// The provider.
    pub provider: String,
    /// A hash of the request, to recognise a repeated one.
    pub request_digest: String,
}

/// Inserts a checkout. Returns `false` if its id, or the id of one of its orders, already exists.
///
/// # Errors
/// A database operation failed.
pub fn create(
    connection: &mut Connection,
    checkout: &Checkout,
    details: &Details,
) -> Result<bool, DatabaseError> {
    let added = connection.execute(
        "INSERT INTO payment_event (checkout_id, buyer_info, seller_info, credit_card_info, provider, is_payment_done, currency, created_at,
         pay_until, wants_page, failures, due_at, leased_until, request_digest, return_url, cancel_url, buyer_email)
         VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17) ON CONFLICT DO NOTHING",
        &[
            (&checkout.id).into(),
            (&details.buyer_info).into(),
            (&details.seller_info).into(),
            (&details.credit_card_info).into(),
            (&details.provider).into(),
            false.into(),
            checkout.currency.code().into(),
            checkout.created_at.into(),
            checkout.pay_until.into(),
            false.into(),
            Value::Integer(0),
            checkout.due.into(),
            Time(0).into(),
            (&details.request_digest).into(),
            checkout.visit.return_url.clone().into(),
            checkout.visit.cancel_url.clone().into(),
            checkout.visit.buyer_email.clone().into(),
        ],
    )?;
    if added == 0 {
        return Ok(false);
    }
    for (position, order) in (0_i64..).zip(&checkout.orders) {
        let added = connection.execute(
            "INSERT INTO payment_order (payment_order_id, checkout_id, position, buyer_account, seller_account, amount, currency,
             payment_order_status, ledger_updated, wallet_updated, refused_credits, commission_account, commission, item_name,
             has_hold, held_until) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16) ON CONFLICT DO NOTHING",
            &[
                (&order.id).into(),
                (&checkout.id).into(),
                position.into(),
                (&details.buyer_account).into(),
                (&order.seller).into(),
                order.amount.to_text(checkout.currency).into(),
                checkout.currency.code().into(),
                order.status.into(),
                false.into(),
                false.into(),
                Value::Integer(0),
                order.commission.as_ref().map(|commission| commission.account.clone()).into(),
                order.commission.as_ref().map(|commission| commission.amount.to_text(checkout.currency)).into(),
                order.name.clone().into(),
                order.hold.is_some().into(),
                order.hold.as_ref().and_then(|hold| hold.until).into(),
            ],
        )?;
        if added == 0 {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Loads a checkout, and locks it until the transaction ends.
///
/// # Errors
/// A query failed, or a row has invalid values.
pub fn load(connection: &mut Connection, id: &str) -> Result<Option<Checkout>, DatabaseError> {
    let key = [id.into()];
    let event = connection.query_one(
        "SELECT currency, created_at, pay_until, accepted_session, wants_page, failures, due_at, stopped, return_url, cancel_url, buyer_email,
         failure_code, failure_reason FROM payment_event WHERE checkout_id = $1 {lock}",
        &key,
    )?;
    let Some(event) = event else { return Ok(None) };
    let orders = connection.query(
        "SELECT payment_order_id, seller_account, amount, payment_order_status, ledger_updated, wallet_updated, refused_credits, refusal,
         commission_account, commission, held, held_until, is_released, item_name, has_hold FROM payment_order
         WHERE checkout_id = $1 ORDER BY position",
        &key,
    )?;
    let sessions = connection.query(
        "SELECT session_number, session_state, is_unknown, provider_token, url, requested_at, polls, next_poll, provider_payment, paid_amount,
         paid_currency FROM hosted_session WHERE checkout_id = $1 ORDER BY session_number",
        &key,
    )?;
    let failure =
        event.get::<Option<FailureCode>>("failure_code")?.zip(event.get::<Option<String>>("failure_reason")?);
    Ok(Some(Checkout {
        id: id.to_owned(),
        currency: event.get("currency")?,
        orders: orders.iter().map(|row| order_of(connection, row)).collect::<Result<_, _>>()?,
        sessions: sessions.iter().map(session_of).collect::<Result<_, _>>()?,
        refunds: refunds::load(connection, id)?,
        visit: Visit {
            return_url: event.get("return_url")?,
            cancel_url: event.get("cancel_url")?,
            buyer_email: event.get("buyer_email")?,
        },
        failure: failure.map(|(code, reason)| code.because(reason)),
        created_at: event.get("created_at")?,
        pay_until: event.get("pay_until")?,
        accepted: event.get("accepted_session")?,
        wants_page: event.get("wants_page")?,
        failures: event.get("failures")?,
        due: event.get("due_at")?,
        stopped: event.get("stopped")?,
    }))
}

fn order_of(connection: &mut Connection, row: &Row) -> Result<Order, DatabaseError> {
    let (id, has_hold): (String, bool) = (row.get("payment_order_id")?, row.get("has_hold")?);
    let (held, until) = (row.get::<Option<Amount>>("held")?, row.get("held_until")?);
    let hold = has_hold.then(|| holds::releases(connection, &id)).transpose()?;
    Ok(Order {
        id,
        name: row.get("item_name")?,
        seller: row.get("seller_account")?,
        amount: row.get("amount")?,
        commission: match (row.get("commission_account")?, row.get::<Option<Amount>>("commission")?) {
            (Some(account), Some(amount)) => Some(Commission { account, amount }),
            _ => None,
        },
        hold: hold.map(|releases| Hold { amount: held.unwrap_or_default(), until, releases }),
        held: match (held, until) {
            (Some(amount), Some(until)) if !has_hold => {
                let is_released = row.get::<Option<bool>>("is_released")?.unwrap_or_default();
                Some(Held { amount, until, is_released })
            }
            _ => None,
        },
        status: row.get("payment_order_status")?,
        ledger_updated: row.get("ledger_updated")?,
        wallet_updated: row.get("wallet_updated")?,
        refused_credits: row.get("refused_credits")?,
        refusal: row.get("refusal")?,
    })
}

fn session_of(row: &Row) -> Result<Session, DatabaseError> {
    let paid = row.get::<Option<Amount>>("paid_amount")?.zip(row.get("paid_currency")?);
    Ok(Session {
        number: row.get("session_number")?,
        state: row.get("session_state")?,
        token: row.get("provider_token")?,
        url: row.get("url")?,
        requested_at: row.get("requested_at")?,
        polls: row.get("polls")?,
        next_poll: row.get("next_poll")?,
        payment: row.get("provider_payment")?,
        paid,
    })
}

/// Stores the changes from `before` to `after`, and books the resulting ledger entries.
///
/// # Errors
/// A database operation failed.
pub fn store(
    connection: &mut Connection,
    before: &Checkout,
    after: &Checkout,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let token = after.sessions.last().and_then(|session| session.token.clone());
    let is_done = after.orders.iter().all(|order| order.status == OrderStatus::Success);
    connection.execute(
        "UPDATE payment_event SET provider_token = $2, is_payment_done = $3, accepted_session = $4, wants_page = $5, failures = $6, due_at = $7,
         stopped = $8, failure_code = $9, failure_reason = $10, refused_release = $11 WHERE checkout_id = $1",
        &[
            (&after.id).into(),
            token.into(),
            is_done.into(),
            after.accepted.into(),
            after.wants_page.into(),
            after.failures.into(),
            after.due.into(),
            after.stopped.clone().into(),
            after.failure.as_ref().map(|failure| failure.code).into(),
            after.failure.as_ref().map(|failure| &failure.reason).into(),
            after.refused_release().into(),
        ],
    )?;
    for (order, former) in after.orders.iter().zip(&before.orders).filter(|(order, former)| order != former) {
        store_order(connection, after, order)?;
        holds::store_releases(connection, after, [former, order], now)?;
        if order.ledger_updated && !former.ledger_updated {
            book(connection, after, order, clearing, now)?;
        }
        if order.wallet_updated && !former.wallet_updated {
            if order.held != former.held && former.ledger_updated {
                for kind in ["order", "held"] {
                    ledger_entries::withdraw(connection, &format!("{kind}/{}", order.id))?;
                }
                book(connection, after, order, clearing, now)?;
            }
            for kind in ["order", "commission", "held"] {
                let id = format!("{kind}/{}", order.id);
                ledger_entries::confirm(connection, &id, &order.transaction_id(), now)?;
            }
            debtors::wake(connection, &order.seller, now)?;
        }
        if order.held.is_some_and(|held| held.is_released) && !former.held_amount().is_zero() {
            let entry = LedgerEntry {
                id: format!("release/{}/{}", order.id, former.refused_credits),
                checkout: Some(&after.id),
                seller: Some(&order.seller),
                debit: HELD,
                credit: &order.seller,
                amount: former.held_amount(),
                currency: after.currency,
                reason: "the time for which it was held back is over",
                transaction_id: Some(former.release_id()),
                confirmed_at: Some(now),
            };
            ledger_entries::book(connection, entry, now)?;
            debtors::wake(connection, &order.seller, now)?;
        }
    }
    for session in after.sessions.iter().filter(|session| !before.sessions.contains(session)) {
        store_session(connection, &after.id, session)?;
    }
    refunds::store(connection, before, after, clearing, now)
}

fn store_order(connection: &mut Connection, checkout: &Checkout, order: &Order) -> Result<(), DatabaseError> {
    let (held, until, is_released) = match (&order.hold, order.held) {
        (Some(hold), _) => (Some(hold.amount), hold.until, Some(hold.amount.is_zero())),
        (None, Some(held)) => (Some(held.amount), Some(held.until), Some(held.is_released)),
        (None, None) => (None, None, None),
    };
    connection.execute(
        "UPDATE payment_order SET payment_order_status = $3, ledger_updated = $4, wallet_updated = $5, refused_credits = $6, refusal = $7,
         held = $8, held_until = $9, is_released = $10, has_hold = $11 WHERE payment_order_id = $1 AND checkout_id = $2",
        &[
            (&order.id).into(),
            (&checkout.id).into(),
            order.status.into(),
            order.ledger_updated.into(),
            order.wallet_updated.into(),
            order.refused_credits.into(),
            order.refusal.clone().into(),
            held.map(|held| held.to_text(checkout.currency)).into(),
            until.into(),
            is_released.into(),
            order.hold.is_some().into(),
        ],
    )?;
    Ok(())
}

/// Books a paid order: debits the clearing account, and credits the seller, the held account and the
/// marketplace.
fn book(
    connection: &mut Connection,
    checkout: &Checkout,
    order: &Order,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let (commission, held) = (order.commission_amount(), order.held_amount());
    let marketplace = order.commission.as_ref().map_or("", |commission| &commission.account);
    let parts = [
        ("order", order.seller.as_str(), order.amount - commission - held, "the buyer paid"),
        (
            "held",
            HELD,
            held,
            if order.hold.is_some() {
                "it is held until it is released"
            } else {
                "it is held back for some time"
            },
        ),
        ("commission", marketplace, commission, "the marketplace's part"),
    ];
    for (kind, credit, amount, reason) in parts {
        let entry = LedgerEntry {
            id: format!("{kind}/{}", order.id),
            checkout: Some(&checkout.id),
            seller: Some(&order.seller),
            debit: clearing,
            credit,
            amount,
            currency: checkout.currency,
            reason,
            transaction_id: None,
            confirmed_at: None,
        };
        ledger_entries::book(connection, entry, now)?;
    }
    Ok(())
}

fn store_session(connection: &mut Connection, id: &str, session: &Session) -> Result<(), DatabaseError> {
    connection.execute(
        "INSERT INTO hosted_session (checkout_id, session_number, session_state, is_unknown, provider_token, url, requested_at, polls, next_poll,
         provider_payment, paid_amount, paid_currency) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12)
         ON CONFLICT (checkout_id, session_number) DO UPDATE SET session_state = excluded.session_state,
         provider_token = excluded.provider_token, url = excluded.url, polls = excluded.polls, next_poll = excluded.next_poll,
         provider_payment = excluded.provider_payment, paid_amount = excluded.paid_amount, paid_currency = excluded.paid_currency",
        &[
            id.into(),
            session.number.into(),
            session.state.into(),
            false.into(),
            session.token.clone().into(),
            session.url.clone().into(),
            session.requested_at.into(),
            session.polls.into(),
            session.next_poll.into(),
            session.payment.clone().into(),
            session.paid.map(|(amount, currency)| amount.to_text(currency)).into(),
            session.paid.map(|(_, currency)| currency.code().to_owned()).into(),
        ],
    )?;
    Ok(())
}

/// Leases up to `most` due checkouts that no other process holds, and returns their ids. Checkouts created
/// before `unpaid_since` are skipped unless they have a payment.
///
/// # Errors
/// A database operation failed.
pub fn claim(
    connection: &mut Connection,
    now: Time,
    lease: Duration,
    most: u32,
    unpaid_since: Time,
) -> Result<Vec<String>, DatabaseError> {
    connection.column(
        "WITH due AS (SELECT checkout_id AS id FROM payment_event e WHERE due_at <= $1 AND leased_until <= $1 AND (created_at >= $4 OR EXISTS
         (SELECT 1 FROM hosted_session s WHERE s.checkout_id = e.checkout_id AND s.provider_payment IS NOT NULL)) ORDER BY due_at LIMIT $3 {skip_locked})
         UPDATE payment_event SET leased_until = $2 WHERE checkout_id IN (SELECT id FROM due) RETURNING checkout_id",
        &[now.into(), now.after(lease).into(), most.into(), unpaid_since.into()],
    )
}

/// SQL that sets the lease expiry of checkout `$1` to `$2`.
pub const LEASE: &str = "UPDATE payment_event SET leased_until = $2 WHERE checkout_id = $1";

/// Sets a checkout's lease expiry. A time that has already been reached releases the lease.
///
/// # Errors
/// A database operation failed.
pub fn lease(connection: &mut Connection, id: &str, until: Time) -> Result<(), DatabaseError> {
    connection.execute(LEASE, &[id.into(), until.into()])?;
    Ok(())
}

/// A line in a list of payments.
#[derive(Clone, Debug)]
pub struct Summary {
    /// The checkout.
    pub id: String,
    /// When the checkout was created.
    pub created_at: Time,
    /// Whether all sellers have their money.
    pub is_done: bool,
    /// Why the checkout needs an operator, if it does.
    pub stopped: Option<String>,
}

/// Lists the newest checkouts, optionally only those that need an operator.
///
/// # Errors
/// A database operation failed.
pub fn list(
    connection: &mut Connection,
    only_stopped: bool,
    most: u32,
) -> Result<Vec<Summary>, DatabaseError> {
    let sql = if only_stopped {
        "SELECT checkout_id, created_at, is_payment_done, COALESCE(stopped, refused_release) AS stopped FROM payment_event
         WHERE COALESCE(stopped, refused_release) IS NOT NULL ORDER BY created_at DESC LIMIT $1"
    } else {
        "SELECT checkout_id, created_at, is_payment_done, COALESCE(stopped, refused_release) AS stopped FROM payment_event
         ORDER BY created_at DESC LIMIT $1"
    };
    let summary = |row: &Row| {
        Ok(Summary {
            id: row.get("checkout_id")?,
            created_at: row.get("created_at")?,
            is_done: row.get("is_payment_done")?,
            stopped: row.get("stopped")?,
        })
    };
    connection.query(sql, &[most.into()])?.iter().map(summary).collect()
}

/// Resolves an id to a checkout. It is tried as a checkout id, then as an order id, then as one of the
/// provider's ids.
///
/// # Errors
/// A database operation failed.
pub fn find(connection: &mut Connection, id: &str) -> Result<Option<String>, DatabaseError> {
    connection.value(
        "SELECT checkout_id, 'a' FROM payment_event WHERE checkout_id = $1
         UNION SELECT checkout_id, 'b' FROM payment_order WHERE payment_order_id = $1
         UNION SELECT checkout_id, 'c' FROM hosted_session WHERE provider_token = $1 OR provider_payment = $1 ORDER BY 2",
        &[id.into()],
    )
}

/// The id of the checkout that contains a payment order.
///
/// # Errors
/// A database operation failed.
pub fn of_order(connection: &mut Connection, order: &str) -> Result<Option<String>, DatabaseError> {
    connection.value("SELECT checkout_id FROM payment_order WHERE payment_order_id = $1", &[order.into()])
}

/// The seller of a payment order.
pub(crate) fn seller_of(connection: &mut Connection, order: &str) -> Result<Option<String>, DatabaseError> {
    connection.value("SELECT seller_account FROM payment_order WHERE payment_order_id = $1", &[order.into()])
}

/// The currency of a checkout.
pub(crate) fn currency_of(connection: &mut Connection, id: &str) -> Result<Option<Currency>, DatabaseError> {
    connection.value("SELECT currency FROM payment_event WHERE checkout_id = $1", &[id.into()])
}

/// The checkout id for the provider's payment id.
///
/// # Errors
/// A database operation failed.
pub fn of_payment(connection: &mut Connection, payment: &str) -> Result<Option<String>, DatabaseError> {
    connection.value("SELECT checkout_id FROM hosted_session WHERE provider_payment = $1", &[payment.into()])
}

/// The caller that created a checkout. `None` if the checkout is unknown, or was stored before version 3 of
/// the database schema.
///
/// # Errors
/// A database operation failed.
pub fn caller(connection: &mut Connection, id: &str) -> Result<Option<String>, DatabaseError> {
    connection.value("SELECT caller FROM payment_event WHERE checkout_id = $1", &[id.into()])
}

/// The filters and cursor for one page of checkouts, listed newest first.
#[derive(Clone, Debug, Default)]
pub struct Page {
    /// The caller whose checkouts to list, or `None` for all callers.
    pub caller: Option<String>,
    /// The cursor: the id of the previous page's last checkout.
    pub before: Option<String>,
    /// `OPEN`, `PAID` or `FAILED`.
    pub status: Option<String>,
    /// The maximum number of results.
    pub limit: u32,
}

/// The checkout ids on one page.
///
/// # Errors
/// A database operation failed.
pub fn page(connection: &mut Connection, page: &Page) -> Result<Vec<String>, DatabaseError> {
    let text = |text: &Option<String>| Value::from(text.clone().unwrap_or_default());
    let before = connection
        .value("SELECT created_at FROM payment_event WHERE checkout_id = $1", &[text(&page.before)])?;
    // Without a cursor, use a sentinel that sorts after every timestamp string.
    let before = before.unwrap_or_else(|| "end".to_owned());
    connection.column(
        "SELECT checkout_id FROM payment_event e WHERE ($1 = '' OR caller = $1 OR caller IS NULL)
         AND created_at <= $2 AND (created_at < $2 OR checkout_id < $3)
         AND ($4 = '' OR $4 = CASE WHEN accepted_session IS NOT NULL THEN 'PAID' WHEN EXISTS (SELECT 1 FROM payment_order o
         WHERE o.checkout_id = e.checkout_id AND o.payment_order_status = 'FAILED') THEN 'FAILED' ELSE 'OPEN' END)
         ORDER BY created_at DESC, checkout_id DESC LIMIT $5",
        &[text(&page.caller), before.into(), text(&page.before), text(&page.status), page.limit.into()],
    )
}

/// A seller's unpaid checkouts whose creation and latest session both predate `before`, oldest first.
///
/// # Errors
/// A database operation failed.
pub fn unpaid(
    connection: &mut Connection,
    seller: &str,
    currency: &str,
    before: Time,
) -> Result<Vec<String>, DatabaseError> {
    connection.column(
        "SELECT DISTINCT e.checkout_id, e.created_at FROM payment_order o JOIN payment_event e ON e.checkout_id = o.checkout_id
         WHERE o.seller_account = $1 AND o.currency = $2 AND o.payment_order_status IN ('NOT_STARTED', 'EXECUTING')
         AND e.accepted_session IS NULL AND e.created_at < $3
         AND NOT EXISTS (SELECT 1 FROM hosted_session s WHERE s.checkout_id = e.checkout_id AND s.requested_at >= $3)
         ORDER BY 2 LIMIT 1000",
        &[seller.into(), currency.into(), before.into()],
    )
}

/// The hash of the request that created a checkout, or `None` if the checkout does not exist. Also locks the
/// id, so that no other transaction can create the checkout until the current transaction ends.
///
/// # Errors
/// A database operation failed.
pub fn digest_of(connection: &mut Connection, id: &str) -> Result<Option<String>, DatabaseError> {
    connection.lock(&format!("checkout\n{id}"))?;
    connection.value("SELECT request_digest FROM payment_event WHERE checkout_id = $1", &[id.into()])
}

/// Counts of outstanding work, for metrics and alerts.
#[derive(Clone, Copy, Debug, Default)]
pub struct Backlog {
    /// The number of dead-lettered items.
    pub stopped: i64,
    /// The number of items whose next step is due.
    pub due: i64,
    /// The earliest due time among the due items.
    pub oldest: Option<Time>,
    /// Disputes that wait for evidence.
    pub evidence_due: i64,
}

/// Counts the due and dead-lettered payments, pay-outs, disputes and debts.
///
/// # Errors
/// A database operation failed.
pub fn backlog(connection: &mut Connection, now: Time) -> Result<Backlog, DatabaseError> {
    let stopped = connection.count(
        "SELECT COUNT(*) FROM (SELECT COALESCE(stopped, refused_release) AS stopped FROM payment_event
         UNION ALL SELECT stopped FROM pay_out UNION ALL
         SELECT stopped FROM dispute UNION ALL SELECT stopped FROM debtor) AS work WHERE stopped IS NOT NULL",
        &[],
    )?;
    let due = connection.query_one(
        "SELECT COUNT(*) AS due, MIN(due_at) AS oldest FROM (SELECT due_at FROM payment_event UNION ALL SELECT due_at FROM pay_out UNION ALL
         SELECT due_at FROM dispute UNION ALL SELECT due_at FROM debtor) AS work WHERE due_at <= $1",
        &[now.into()],
    )?;
    let evidence_due =
        connection.count("SELECT COUNT(*) FROM dispute WHERE dispute_status = 'EVIDENCE_DUE'", &[])?;
    Ok(Backlog {
        evidence_due,
        stopped,
        due: due.as_ref().map(|row| row.get("due")).transpose()?.unwrap_or_default(),
        oldest: due.map(|row| row.get("oldest")).transpose()?.flatten(),
    })
}
