//! What accounts owe after disputes and refunds.

use super::ledger_entries::{self, LedgerEntry};
use super::values::progress;
use super::{Connection, DatabaseError, Row, Value};
use crate::books::cause::debtor_id;
use crate::dispute::debt::Debtor;
use crate::dispute::shortfalls::{Returned, Shortfall, Shortfalls};
use crate::executor::{DEBTS, FEES};
use crate::ids::uuid_of;
use crate::money::{Amount, Currency};
use crate::time::Time;
use crate::wallet::Transfer;

fn shortfalls_of(row: &Row) -> Result<Shortfalls, DatabaseError> {
    let Some(text) = row.get::<Option<String>>("shortfalls")? else {
        return Ok(Shortfalls::unrecorded(row.get("owed")?, row.get("written_off")?));
    };
    let invalid = || DatabaseError::Content(format!("a debtor's shortfalls: {text}"));
    let amount = |text: &str| Amount::parse(text).map_err(|_| invalid());
    let mut all = Vec::new();
    for [cause, unpaid, written_off] in
        serde_json::from_str::<Vec<[String; 3]>>(&text).map_err(|_| invalid())?
    {
        all.push(Shortfall { cause, unpaid: amount(&unpaid)?, written_off: amount(&written_off)? });
    }
    Ok(Shortfalls(all))
}

fn shortfalls_text(shortfalls: &Shortfalls) -> String {
    let row = |one: &Shortfall| {
        vec![one.cause.clone(), one.unpaid.to_plain_text(), one.written_off.to_plain_text()]
    };
    shortfalls.0.iter().map(row).collect::<serde_json::Value>().to_string()
}

fn debtor_of(row: &Row) -> Result<Debtor, DatabaseError> {
    Ok(Debtor {
        account: row.get("account")?,
        currency: row.get("currency")?,
        owed: row.get("owed")?,
        since: row.get("since")?,
        collections: row.get("collections")?,
        written_off: row.get("written_off")?,
        shortfalls: shortfalls_of(row)?,
        write_off: row.get::<Option<Amount>>("write_off")?.zip(row.get("write_off_reason")?),
        progress: progress(row)?,
    })
}

/// Loads an account's debt, and locks the row until the transaction ends.
///
/// # Errors
/// The query failed, or the row has invalid values.
pub fn load(
    connection: &mut Connection,
    account: &str,
    currency: Currency,
) -> Result<Option<Debtor>, DatabaseError> {
    let row = connection.query_one(
        "SELECT account, currency, owed, since, collections, written_off, shortfalls, write_off, write_off_reason, failures, due_at, stopped
         FROM debtor
         WHERE account = $1 AND currency = $2 {lock}",
        &[account.into(), currency.code().into()],
    )?;
    row.as_ref().map(debtor_of).transpose()
}

/// The account that a cause in the wallet names by this id.
pub(crate) fn account_of(connection: &mut Connection, id: &str) -> Result<Option<String>, DatabaseError> {
    let accounts = connection.column::<String>("SELECT account FROM debtor", &[])?;
    Ok(accounts.into_iter().find(|account| debtor_id(account) == id))
}

/// Stores a debtor, and books ledger entries for what was collected or written off since `before`.
///
/// # Errors
/// A database operation failed.
pub fn store(
    connection: &mut Connection,
    before: &Debtor,
    after: &Debtor,
    now: Time,
) -> Result<(), DatabaseError> {
    connection.execute(
        "UPDATE debtor SET owed = $3, since = $4, collections = $5, failures = $6, due_at = $7, stopped = $8,
         written_off = $9, write_off = $10, write_off_reason = $11, shortfalls = $12 WHERE account = $1 AND currency = $2",
        &[
            (&after.account).into(),
            after.currency.code().into(),
            after.owed.to_text(after.currency).into(),
            after.since.into(),
            after.collections.into(),
            after.progress.failures.into(),
            after.progress.due.into(),
            after.progress.stopped.clone().into(),
            after.written_off.to_text(after.currency).into(),
            after.write_off.as_ref().map(|(amount, _)| amount.to_text(after.currency)).into(),
            after.write_off.as_ref().map(|(_, reason)| reason).into(),
            shortfalls_text(&after.shortfalls).into(),
        ],
    )?;
    let written_off = after.written_off - before.written_off;
    if let Some((_, reason)) = &before.write_off {
        let entry = LedgerEntry {
            id: format!("write-off/{}", after.write_off_id()),
            checkout: None,
            seller: Some(&after.account),
            debit: FEES,
            credit: DEBTS,
            amount: written_off,
            currency: after.currency,
            reason,
            transaction_id: Some(after.write_off_id()),
            confirmed_at: None,
        };
        ledger_entries::book(connection, entry, now)?;
    }
    if after.collections == before.collections {
        return Ok(());
    }
    let transaction_id = before.collection_id();
    let entry = LedgerEntry {
        id: format!("debt/{transaction_id}"),
        checkout: None,
        seller: Some(&after.account),
        debit: &after.account,
        credit: DEBTS,
        amount: before.owed - after.owed - written_off,
        currency: after.currency,
        reason: "a debt was collected",
        transaction_id: Some(transaction_id),
        confirmed_at: Some(now),
    };
    ledger_entries::book(connection, entry, now)
}

/// Adds to an account's debt. `cause` identifies the dispute or refund.
///
/// # Errors
/// A database operation failed.
pub fn add(
    connection: &mut Connection,
    account: &str,
    currency: Currency,
    cause: &str,
    amount: Amount,
    now: Time,
) -> Result<(), DatabaseError> {
    if amount.is_zero() {
        return Ok(());
    }
    connection.execute(
        "INSERT INTO debtor (account, currency, owed, since, collections, failures, leased_until) VALUES ($1, $2, '0', $3, $4, $4, $5)
         ON CONFLICT DO NOTHING",
        &[account.into(), currency.code().into(), now.into(), Value::Integer(0), Time(0).into()],
    )?;
    let Some(before) = load(connection, account, currency)? else { return Ok(()) };
    let mut after = before.clone();
    after.add(cause, amount, now);
    store(connection, &before, &after, now)
}

/// Books what a repair has lent an account, and adds it to the account's debt.
pub(crate) fn book_loan(connection: &mut Connection, loan: &Transfer, at: Time) -> Result<(), DatabaseError> {
    let Transfer { transaction_id, to: account, amount, currency, .. } = loan;
    let id = format!("shortfall/{transaction_id}");
    // Two repairs may run at a time, and adding to a debt is not idempotent.
    connection.lock(&id)?;
    if ledger_entries::has_transfer(connection, transaction_id)? {
        return Ok(());
    }
    add(connection, account, *currency, &id, *amount, at)?;
    let entry = LedgerEntry {
        id,
        checkout: None,
        seller: Some(account),
        debit: DEBTS,
        credit: account,
        amount: *amount,
        currency: *currency,
        reason: "money that a restore had brought back was spent again",
        transaction_id: Some(transaction_id.clone()),
        confirmed_at: Some(at),
    };
    ledger_entries::book(connection, entry, at)
}

/// Records that an account got money back because a dispute was won or a refund failed. If the debt from that
/// dispute or refund was written off, the write-off is reversed, because the account would otherwise keep
/// money that it never paid. `credit_id` must be unique to this credit.
pub(super) fn recover(
    connection: &mut Connection,
    account: &str,
    currency: Currency,
    returned: Returned<'_>,
    credit_id: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let Some(before) = load(connection, account, currency)? else { return Ok(()) };
    let mut after = before.clone();
    let amount = after.recover(returned, now);
    store(connection, &before, &after, now)?;
    let id = uuid_of(&["reversed-write-off", credit_id]);
    let entry = LedgerEntry {
        id: format!("write-off/{id}"),
        checkout: None,
        seller: Some(account),
        debit: DEBTS,
        credit: FEES,
        amount,
        currency,
        reason: "money that was written off has come back",
        transaction_id: Some(id),
        confirmed_at: None,
    };
    ledger_entries::book(connection, entry, now)?;
    wake(connection, account, now)
}

/// Makes an account's debts due for collection now. Called when the account receives money. This also
/// changes a due time in the past, which tells an attempt in flight of the money ([`Debtor::finish_attempt`]).
///
/// # Errors
/// A database operation failed.
pub fn wake(connection: &mut Connection, account: &str, now: Time) -> Result<(), DatabaseError> {
    connection.execute(
        "UPDATE debtor SET due_at = $2, failures = $3 WHERE account = $1 AND due_at IS NOT NULL",
        &[account.into(), now.into(), Value::Integer(0)],
    )?;
    Ok(())
}

/// All accounts that owe money, oldest debt first.
///
/// # Errors
/// A database operation failed.
pub fn list(connection: &mut Connection) -> Result<Vec<Debtor>, DatabaseError> {
    let rows = connection.query(
        "SELECT account, currency, owed, since, collections, written_off, shortfalls, write_off, write_off_reason, failures, due_at, stopped
         FROM debtor ORDER BY since, account",
        &[],
    )?;
    let all: Vec<Debtor> = rows.iter().map(debtor_of).collect::<Result<_, _>>()?;
    Ok(all.into_iter().filter(Debtor::is_in_debt).collect())
}

/// An account's outstanding debts, one per currency.
///
/// # Errors
/// A database operation failed.
pub fn of_account(connection: &mut Connection, account: &str) -> Result<Vec<Debtor>, DatabaseError> {
    let rows = connection.query(
        "SELECT account, currency, owed, since, collections, written_off, shortfalls, write_off, write_off_reason, failures, due_at, stopped
         FROM debtor WHERE account = $1 ORDER BY currency",
        &[account.into()],
    )?;
    let all: Vec<Debtor> = rows.iter().map(debtor_of).collect::<Result<_, _>>()?;
    Ok(all.into_iter().filter(Debtor::is_in_debt).collect())
}
