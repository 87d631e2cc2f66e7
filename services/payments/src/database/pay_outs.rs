//! Pay-outs in the database.

use super::ledger_entries::{self, LedgerEntry};
use super::values::{progress, sending, with_sending};
use super::{Connection, DatabaseError, Row, Value, debtors};
use crate::money::Amount;
use crate::pay_out::{PayOut, Reversal, ReversalState};
use crate::time::Time;
use crate::wallet::HoldState;

/// Inserts a pay-out. Returns `false` if its id already exists.
///
/// # Errors
/// A database operation failed.
pub fn create(connection: &mut Connection, pay_out: &PayOut) -> Result<bool, DatabaseError> {
    let added = connection.execute(
        "INSERT INTO pay_out (pay_out_id, account, amount, currency, destination, pay_out_status, is_returned, is_refused, refused_returns,
         provider_state, is_unknown, sends, asked_since, polls, created_at, failures, due_at, leased_until)
         VALUES ($1, $2, $3, $4, $5, 'REQUESTED', $6, $6, $7, 'UNSENT', $6, $7, $8, $7, $8, $7, $8, $9) ON CONFLICT DO NOTHING",
        &[
            (&pay_out.id).into(),
            (&pay_out.account).into(),
            pay_out.amount.to_text(pay_out.currency).into(),
            pay_out.currency.code().into(),
            (&pay_out.destination).into(),
            false.into(),
            Value::Integer(0),
            pay_out.created_at.into(),
            Time(0).into(),
        ],
    )?;
    Ok(added > 0)
}

/// The creation time to give an account's new pay-out: `now`, or later if needed to put it last in the queue.
///
/// The service checks an account's balance for one pay-out at a time in each currency, oldest first (see
/// [`must_wait`]). If a new pay-out had an earlier time than one that is already being checked, both would be
/// checked at once. Together they could then take money from sales that are too recent to be paid out.
///
/// # Errors
/// A database operation failed.
pub fn queue_time(connection: &mut Connection, account: &str, now: Time) -> Result<Time, DatabaseError> {
    connection.lock(&format!("pay-outs\n{account}"))?;
    let last = connection.value::<Time>(
        "SELECT MAX(created_at) FROM pay_out WHERE account = $1 AND pay_out_status = 'REQUESTED'",
        &[account.into()],
    )?;
    Ok(last.map_or(now, |last| now.max(Time(last.0 + 1))))
}

/// Records the caller that requested a pay-out, unless one is already recorded.
///
/// # Errors
/// A database operation failed.
pub fn assign(connection: &mut Connection, id: &str, caller: &str) -> Result<(), DatabaseError> {
    connection.execute(
        "UPDATE pay_out SET caller = $2 WHERE pay_out_id = $1 AND caller IS NULL",
        &[id.into(), caller.into()],
    )?;
    Ok(())
}

/// The caller that requested a pay-out. `None` if the pay-out was rebuilt from the provider's report or
/// created by an earlier release.
///
/// # Errors
/// A database operation failed.
pub fn caller(connection: &mut Connection, id: &str) -> Result<Option<String>, DatabaseError> {
    connection.value("SELECT caller FROM pay_out WHERE pay_out_id = $1", &[id.into()])
}

/// Loads a pay-out, and locks it until the transaction ends.
///
/// # Errors
/// A query failed, or a row has invalid values.
pub fn load(connection: &mut Connection, id: &str) -> Result<Option<PayOut>, DatabaseError> {
    let row = connection.query_one(
        "SELECT pay_out_id, account, amount, currency, destination, hold_state, is_owed, is_returned, is_refused, refused_returns, provider_state,
         reversed, provider_token, asked_since, polls, next_poll, reason, obstacle, created_at, failures, due_at, stopped,
         key_number, is_key_spent, sends, sent_at, is_unknown, awaits_funds, source_balance FROM pay_out WHERE pay_out_id = $1 {lock}",
        &[id.into()],
    )?;
    let Some(mut pay_out) = row.as_ref().map(pay_out_of).transpose()? else { return Ok(None) };
    if pay_out.is_transfer() {
        let rows = connection.query(
            "SELECT reversal_name, amount, reversal_state, provider_token, failure, refused_credits, created_at,
             key_number, is_key_spent, sends, sent_at, is_unknown FROM reversal WHERE pay_out_id = $1 ORDER BY position",
            &[id.into()],
        )?;
        pay_out.reversals = rows.iter().map(reversal_of).collect::<Result<_, _>>()?;
    }
    Ok(Some(pay_out))
}

fn reversal_of(row: &Row) -> Result<Reversal, DatabaseError> {
    Ok(Reversal {
        name: row.get("reversal_name")?,
        amount: row.get("amount")?,
        state: row.get("reversal_state")?,
        token: row.get("provider_token")?,
        failure: row.get("failure")?,
        refused_credits: row.get("refused_credits")?,
        created_at: row.get("created_at")?,
        sending: sending(row)?,
    })
}

fn pay_out_of(row: &Row) -> Result<PayOut, DatabaseError> {
    Ok(PayOut {
        id: row.get("pay_out_id")?,
        account: row.get("account")?,
        amount: row.get("amount")?,
        currency: row.get("currency")?,
        destination: row.get("destination")?,
        hold: row.get("hold_state")?,
        is_owed: row.get("is_owed")?,
        is_returned: row.get("is_returned")?,
        is_refused: row.get("is_refused")?,
        refused_returns: row.get("refused_returns")?,
        provider: row.get("provider_state")?,
        reversed: row.get::<Option<Amount>>("reversed")?.unwrap_or_default(),
        reversals: Vec::new(),
        awaits_funds: row.get("awaits_funds")?,
        source: row.get("source_balance")?,
        token: row.get("provider_token")?,
        since: row.get("asked_since")?,
        polls: row.get("polls")?,
        next_poll: row.get("next_poll")?,
        reason: row.get("reason")?,
        obstacle: row.get("obstacle")?,
        created_at: row.get("created_at")?,
        progress: progress(row)?,
        sending: sending(row)?,
    })
}

/// Stores the changes from `before` to `after`, and books the resulting ledger entries.
///
/// # Errors
/// A database operation failed.
pub fn store(
    connection: &mut Connection,
    before: &PayOut,
    after: &PayOut,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    if before == after {
        return Ok(());
    }
    connection.execute(
        "UPDATE pay_out SET pay_out_status = $2, hold_state = $3, is_returned = $4, is_refused = $5, refused_returns = $6, provider_state = $7,
         reversed = $8, provider_token = $9, asked_since = $10, polls = $11, next_poll = $12, reason = $13, created_at = $14, failures = $15,
         due_at = $16, stopped = $17, awaits_funds = $18, source_balance = $19, is_owed = $20, obstacle = $21,
         key_number = $22, is_key_spent = $23, sends = $24, sent_at = $25, is_unknown = $26 WHERE pay_out_id = $1",
        &with_sending(&[
            (&after.id).into(),
            after.status().into(),
            after.hold.into(),
            after.is_returned.into(),
            after.is_refused.into(),
            after.refused_returns.into(),
            after.provider.into(),
            after.reversed.to_text(after.currency).into(),
            after.token.clone().into(),
            after.since.into(),
            after.polls.into(),
            after.next_poll.into(),
            after.reason.clone().into(),
            after.created_at.into(),
            after.progress.failures.into(),
            after.progress.due.into(),
            after.progress.stopped.clone().into(),
            after.awaits_funds.into(),
            after.source.clone().into(),
            after.is_owed.into(),
            after.obstacle.clone().into(),
        ], &after.sending),
    )?;
    for (position, reversal) in
        (0_i64..).zip(&after.reversals).filter(|(_, reversal)| !before.reversals.contains(reversal))
    {
        store_reversal(connection, after, position, reversal)?;
        if reversal.state == ReversalState::Done {
            book_reversal(connection, after, reversal, clearing, now)?;
        }
    }
    let (account, clearing) = (after.account.as_str(), clearing);
    let is_posted = after.hold == Some(HoldState::Posted) && before.hold != after.hold;
    let is_returned = after.is_returned && !before.is_returned;
    if is_returned || (after.hold == Some(HoldState::Released) && before.hold != after.hold) {
        debtors::wake(connection, account, now)?;
    }
    if is_posted && after.is_owed {
        book_debt(connection, after, clearing, now)?;
    }
    let entries = [
        (is_posted && !after.is_owed, "pay-out", account, clearing, "a pay-out"),
        (is_returned, "returned-pay-out", clearing, account, "the bank has returned a pay-out"),
    ];
    for (_, kind, debit, credit, reason) in entries.into_iter().filter(|(is_new, ..)| *is_new) {
        let entry = LedgerEntry {
            id: format!("{kind}/{}", after.id),
            checkout: None,
            seller: Some(account),
            debit,
            credit,
            amount: after.amount,
            currency: after.currency,
            reason,
            transaction_id: Some(if is_posted { after.hold_id() } else { after.return_id() }),
            confirmed_at: Some(now),
        };
        ledger_entries::book(connection, entry, now)?;
    }
    Ok(())
}

/// Books a pay-out that the provider has made as a debt, which is then collected as far as the balance allows.
fn book_debt(
    connection: &mut Connection,
    pay_out: &PayOut,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let PayOut { account, amount, currency, .. } = pay_out;
    let id = format!("owed-pay-out/{}", pay_out.id);
    debtors::add(connection, account, *currency, &id, *amount, now)?;
    let entry = LedgerEntry {
        transaction_id: Some(crate::ids::uuid_of(&["entry", &id])),
        id,
        checkout: None,
        seller: Some(account),
        debit: crate::executor::DEBTS,
        credit: clearing,
        amount: *amount,
        currency: *currency,
        reason: "the seller owes it after a pay-out",
        confirmed_at: None,
    };
    ledger_entries::book(connection, entry, now)
}

fn store_reversal(
    connection: &mut Connection,
    pay_out: &PayOut,
    position: i64,
    reversal: &Reversal,
) -> Result<(), DatabaseError> {
    let parameters = [
        (&pay_out.id).into(),
        (&reversal.name).into(),
        position.into(),
        reversal.amount.to_text(pay_out.currency).into(),
        reversal.state.into(),
        reversal.token.clone().into(),
        reversal.failure.clone().into(),
        reversal.refused_credits.into(),
        reversal.created_at.into(),
    ];
    connection.execute(
        "INSERT INTO reversal (pay_out_id, reversal_name, position, amount, reversal_state, provider_token, failure, refused_credits, created_at,
         key_number, is_key_spent, sends, sent_at, is_unknown) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14)
         ON CONFLICT (pay_out_id, reversal_name) DO UPDATE SET reversal_state = $5, provider_token = $6, failure = $7, refused_credits = $8,
         key_number = $10, is_key_spent = $11, sends = $12, sent_at = $13, is_unknown = $14",
        &with_sending(&parameters, &reversal.sending),
    )?;
    Ok(())
}

fn book_reversal(
    connection: &mut Connection,
    pay_out: &PayOut,
    reversal: &Reversal,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let entry = LedgerEntry {
        id: format!("reversed-pay-out/{}/{}", pay_out.id, reversal.name),
        checkout: None,
        seller: Some(&pay_out.account),
        debit: clearing,
        credit: &pay_out.account,
        amount: reversal.amount,
        currency: pay_out.currency,
        reason: "a pay-out was reversed",
        transaction_id: Some(reversal.transaction_id()),
        confirmed_at: Some(now),
    };
    ledger_entries::book(connection, entry, now)?;
    debtors::wake(connection, &pay_out.account, now)
}

/// Whether an earlier pay-out of the same account and currency has yet to place its hold.
///
/// # Errors
/// A database operation failed.
pub fn must_wait(connection: &mut Connection, pay_out: &PayOut) -> Result<bool, DatabaseError> {
    Ok(connection.count(
        "SELECT COUNT(*) FROM pay_out WHERE account = $1 AND currency = $2 AND pay_out_status = 'REQUESTED' AND stopped IS NULL
         AND (created_at < $3 OR (created_at = $3 AND pay_out_id < $4))",
        &[
            (&pay_out.account).into(),
            pay_out.currency.code().into(),
            pay_out.created_at.into(),
            (&pay_out.id).into(),
        ],
    )? > 0)
}

/// The ids of the pay-outs that only the provider's reports have shown so far.
pub(crate) fn made_but_not_booked(connection: &mut Connection) -> Result<Vec<String>, DatabaseError> {
    let sql = "SELECT pay_out_id FROM pay_out WHERE pay_out_status = 'REQUESTED' AND provider_token IS NOT NULL ORDER BY created_at";
    connection.column(sql, &[])
}

/// Finds a pay-out by our id or the provider's.
///
/// # Errors
/// A database operation failed.
pub fn find(connection: &mut Connection, id: &str) -> Result<Option<PayOut>, DatabaseError> {
    let id = connection.value::<String>(
        "SELECT pay_out_id FROM pay_out WHERE pay_out_id = $1 OR provider_token = $1",
        &[id.into()],
    )?;
    id.map_or(Ok(None), |id| load(connection, &id))
}
