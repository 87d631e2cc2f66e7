//! Access to the results of reconciliations: mismatches for staff to close, and postings for the executor to
//! send.

use super::{Connection, DatabaseError, Row, Value};
use crate::money::Amount;
use crate::reconciliation::Mismatch;
use crate::time::Time;
use crate::wallet::Transfer;

/// Adds a mismatch, unless it was found before.
pub(crate) fn store_mismatch(
    connection: &mut Connection,
    mismatch: &Mismatch,
    now: Time,
) -> Result<(), DatabaseError> {
    let text = |amount: Option<Amount>| Value::from(amount.map(|amount| amount.to_text(mismatch.currency)));
    connection.execute(
        "INSERT INTO mismatch (mismatch_id, class, disposition, found_at, happened_on, reference, known, currency, in_ledger, in_file,
         statement_name, explanation, closed_at) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13) ON CONFLICT DO NOTHING",
        &[
            mismatch.id().into(),
            mismatch.class.name().into(),
            mismatch.disposition.name().into(),
            now.into(),
            mismatch.date.to_string().into(),
            (&mismatch.reference).into(),
            mismatch.known.clone().into(),
            mismatch.currency.code().into(),
            text(mismatch.in_ledger),
            text(mismatch.in_file),
            (&mismatch.statement).into(),
            (&mismatch.explanation).into(),
            (!mismatch.disposition.is_open()).then_some(now).into(),
        ],
    )?;
    Ok(())
}

/// The number of open mismatches.
///
/// # Errors
/// A database operation failed.
pub fn count_open(connection: &mut Connection) -> Result<i64, DatabaseError> {
    connection.count("SELECT COUNT(*) FROM mismatch WHERE closed_at IS NULL", &[])
}

/// Closes a mismatch. Returns `false` if no open mismatch has this id.
///
/// # Errors
/// A database operation failed.
pub fn close_mismatch(
    connection: &mut Connection,
    id: &str,
    because: &str,
    now: Time,
) -> Result<bool, DatabaseError> {
    let closed = connection.execute(
        "UPDATE mismatch SET closed_at = $2, closed_because = $3 WHERE mismatch_id = $1 AND closed_at IS NULL",
        &[id.into(), now.into(), because.into()],
    )?;
    Ok(closed > 0)
}

/// The 100 oldest unconfirmed ledger entries that belong to no checkout, such as reconciliation postings and
/// manual bookings.
///
/// # Errors
/// A database operation failed.
pub fn open_postings(connection: &mut Connection) -> Result<Vec<Transfer>, DatabaseError> {
    let rows = connection.query(
        "SELECT transaction_id, debit_account, credit_account, amount, currency FROM ledger_entry
         WHERE checkout_id IS NULL AND confirmed_at IS NULL ORDER BY booked_at LIMIT 100",
        &[],
    )?;
    let posting = |row: &Row| {
        Ok(Transfer {
            transaction_id: row.get("transaction_id")?,
            from: row.get("debit_account")?,
            to: row.get("credit_account")?,
            amount: row.get("amount")?,
            currency: row.get("currency")?,
        })
    };
    rows.iter().map(posting).collect()
}

/// Marks a posting as confirmed by the wallet.
///
/// # Errors
/// A database operation failed.
pub fn confirm_posting(
    connection: &mut Connection,
    transaction_id: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    connection.execute(
        "UPDATE ledger_entry SET confirmed_at = $2 WHERE transaction_id = $1 AND confirmed_at IS NULL",
        &[transaction_id.into(), now.into()],
    )?;
    Ok(())
}
