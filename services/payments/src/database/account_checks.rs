//! Identity checks in the database, and how much accounts have received.

use super::{Connection, DatabaseError, Row};
use crate::money::{Amount, Currency};
use crate::verification::{Check, Level, Limits};

fn check_of(row: &Row) -> Result<Check, DatabaseError> {
    Ok(Check {
        level: row.get("level")?,
        changed_at: row.get("changed_at")?,
        changed_by: row.get("changed_by")?,
        reason: row.get("reason")?,
    })
}

/// An account's current identity check, or `None` if it was never checked.
///
/// # Errors
/// A database operation failed.
pub fn load(connection: &mut Connection, account: &str) -> Result<Option<Check>, DatabaseError> {
    let row = connection.query_one(
        "SELECT level, changed_at, changed_by, reason FROM account_check WHERE account = $1",
        &[account.into()],
    )?;
    row.as_ref().map(check_of).transpose()
}

/// Sets an account's verification level, and appends the change to the audit trail.
///
/// # Errors
/// A database operation failed.
pub fn change(connection: &mut Connection, account: &str, check: &Check) -> Result<(), DatabaseError> {
    let values = [
        account.into(),
        check.level.name().into(),
        check.changed_at.into(),
        (&check.changed_by).into(),
        (&check.reason).into(),
    ];
    connection.execute(
        "INSERT INTO account_check (account, level, changed_at, changed_by, reason) VALUES ($1, $2, $3, $4, $5)
         ON CONFLICT (account) DO UPDATE SET level = excluded.level, changed_at = excluded.changed_at, changed_by = excluded.changed_by,
         reason = excluded.reason",
        &values,
    )?;
    connection.execute(
        "INSERT INTO account_check_change (account, level, changed_at, changed_by, reason) VALUES ($1, $2, $3, $4, $5)",
        &values,
    )?;
    Ok(())
}

/// The total of a seller's orders that are paid or may still be paid.
///
/// # Errors
/// A database operation failed.
pub fn received(
    connection: &mut Connection,
    account: &str,
    currency: Currency,
) -> Result<Amount, DatabaseError> {
    let amounts = connection.column::<Amount>(
        "SELECT amount FROM payment_order WHERE seller_account = $1 AND currency = $2 AND payment_order_status <> 'FAILED'",
        &[account.into(), currency.code().into()],
    )?;
    Ok(amounts.into_iter().sum())
}

/// Checks the sellers' verification limits, and returns the first account that would exceed its limit, with
/// the reason. Locks keep the result valid until the transaction ends.
///
/// # Errors
/// A database operation failed.
pub fn rejection(
    connection: &mut Connection,
    limits: &Limits,
    sellers: &[(&str, Amount)],
    currency: Currency,
) -> Result<Option<(String, String)>, DatabaseError> {
    let accounts: std::collections::BTreeSet<&str> = sellers.iter().map(|(account, _)| *account).collect();
    for account in accounts {
        let check = load(connection, account)?;
        if check.as_ref().is_some_and(|check| check.level == Level::Full) {
            continue;
        }
        // Without the lock, concurrent checkouts could each pass and together exceed the limit. The sorted
        // set gives a fixed lock order.
        connection.lock(&format!("limit\n{account}"))?;
        let more = sellers.iter().filter(|(seller, _)| *seller == account).map(|(_, amount)| *amount).sum();
        let received = received(connection, account, currency)?;
        if let Some(rejection) = limits.rejection(check.as_ref(), received, more, currency) {
            return Ok(Some((account.to_owned(), rejection)));
        }
    }
    Ok(None)
}

/// The audit trail of an account's verification level, oldest first.
///
/// # Errors
/// A database operation failed.
pub fn changes(connection: &mut Connection, account: &str) -> Result<Vec<Check>, DatabaseError> {
    let rows = connection.query(
        "SELECT level, changed_at, changed_by, reason FROM account_check_change WHERE account = $1 ORDER BY change_id",
        &[account.into()],
    )?;
    rows.iter().map(check_of).collect()
}
