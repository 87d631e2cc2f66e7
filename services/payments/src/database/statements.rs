//! Access to the results of reconciliations: mismatches for staff to close, and postings for the executor to
//! send.

use super::{Connection, DatabaseError, Row, Value};
use crate::books::cause::{Cause, debtor_id};
use crate::executor::DEBTS;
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

/// The maximum number of entries that `open_postings` returns.
pub(crate) const MOST_OPEN_POSTINGS: usize = 100;

/// A ledger entry that belongs to no checkout and is not confirmed yet.
#[derive(Clone, Debug)]
pub struct OpenPosting {
    /// The transfer that books the entry.
    pub transfer: Transfer,
    pub(crate) cause: Cause,
}

fn open_posting(connection: &mut Connection, row: &Row) -> Result<OpenPosting, DatabaseError> {
    let transfer = Transfer {
        transaction_id: row.get("transaction_id")?,
        from: row.get("debit_account")?,
        to: row.get("credit_account")?,
        amount: row.get("amount")?,
        currency: row.get("currency")?,
    };
    let debtor = debtor_id(&row.get::<Option<String>>("on_behalf_of")?.unwrap_or_default());
    let cause = match row.get::<String>("entry_id")?.split('/').collect::<Vec<_>>()[..] {
        ["booking", id] => super::bookings::cause_of(connection, id)?,
        ["write-off", _] if transfer.to == DEBTS => Cause::WriteOff { debtor },
        ["write-off", _] => Cause::ReversedWriteOff { debtor },
        ["owed-pay-out", id] => Cause::PayOut { pay_out: id.to_owned() },
        [_, checkout, ..] => Cause::RefundWithoutSeller { checkout: checkout.to_owned() },
        _ => Cause::Reconciliation,
    };
    Ok(OpenPosting { transfer, cause })
}

/// The oldest unconfirmed ledger entries that belong to no checkout, such as reconciliation postings and
/// manual bookings. Unless the database and the wallet agree, it returns only manual bookings, and entries
/// that the wallet has already executed.
///
/// # Errors
/// A database operation failed.
pub fn open_postings(
    connection: &mut Connection,
    do_books_agree: bool,
) -> Result<Vec<OpenPosting>, DatabaseError> {
    let rows = connection.query(
        "SELECT entry_id, transaction_id, debit_account, credit_account, amount, currency, on_behalf_of FROM ledger_entry e
         WHERE checkout_id IS NULL AND confirmed_at IS NULL AND ($1 OR entry_id LIKE 'booking/%' OR EXISTS
         (SELECT 1 FROM wallet_operation o WHERE o.transaction_id = e.transaction_id AND o.wallet_position IS NOT NULL))
         ORDER BY booked_at LIMIT $2",
        &[do_books_agree.into(), Value::Integer(MOST_OPEN_POSTINGS as i64)],
    )?;
    rows.iter().map(|row| open_posting(connection, row)).collect()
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
