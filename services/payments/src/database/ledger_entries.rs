//! The table `ledger_entry`: a debit and a credit for each transfer.

use super::{Connection, DatabaseError, Row};
use crate::money::{Amount, Currency};
use crate::time::Time;

/// Money that goes from one account to another.
#[derive(Clone, Debug)]
pub(super) struct LedgerEntry<'a> {
    /// Its id, computed from the cause: a repeated one is the same.
    pub(super) id: String,
    /// The checkout. Without one and without `confirmed_at`, the executor sends it to the wallet.
    pub(super) checkout: Option<&'a str>,
    /// The seller whose sale, refund or dispute it is part of. It is on that seller's statement even if it moves money between other
    /// accounts, as a commission does.
    pub(super) seller: Option<&'a str>,
    /// The account that pays.
    pub(super) debit: &'a str,
    /// The account that receives.
    pub(super) credit: &'a str,
    pub(super) amount: Amount,
    pub(super) currency: Currency,
    pub(super) reason: &'a str,
    /// The wallet's id, if it is known yet.
    pub(super) transaction_id: Option<String>,
    /// When the wallet has done it.
    pub(super) confirmed_at: Option<Time>,
}

/// Adds an entry, if it is not there. One without an amount is none.
pub(super) fn book(
    connection: &mut Connection,
    entry: LedgerEntry<'_>,
    now: Time,
) -> Result<(), DatabaseError> {
    if entry.amount.is_zero() {
        return Ok(());
    }
    connection.execute(
        "INSERT INTO ledger_entry (entry_id, checkout_id, debit_account, credit_account, amount, currency, reason, booked_at, transaction_id,
         confirmed_at, on_behalf_of) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11) ON CONFLICT DO NOTHING",
        &[
            entry.id.into(),
            entry.checkout.map(str::to_owned).into(),
            entry.debit.into(),
            entry.credit.into(),
            entry.amount.to_text(entry.currency).into(),
            entry.currency.code().into(),
            entry.reason.into(),
            now.into(),
            entry.transaction_id.into(),
            entry.confirmed_at.into(),
            entry.seller.filter(|seller| ![entry.debit, entry.credit].contains(seller)).into(),
        ],
    )?;
    Ok(())
}

/// Marks an entry as done by the wallet.
pub(super) fn confirm(
    connection: &mut Connection,
    id: &str,
    transaction_id: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    connection.execute(
        "UPDATE ledger_entry SET transaction_id = $2, confirmed_at = $3 WHERE entry_id = $1",
        &[id.into(), transaction_id.into(), now.into()],
    )?;
    Ok(())
}

/// Removes entries that were never confirmed, since the wallet has another amount.
pub(super) fn withdraw(connection: &mut Connection, id: &str) -> Result<(), DatabaseError> {
    connection
        .execute("DELETE FROM ledger_entry WHERE entry_id = $1 AND confirmed_at IS NULL", &[id.into()])?;
    Ok(())
}

/// Keeps other transactions from deciding what an account gets at once, until this one ends.
///
/// # Errors
/// The database refuses it.
pub fn lock_sales(connection: &mut Connection, account: &str) -> Result<(), DatabaseError> {
    connection.lock(&format!("sales\n{account}"))
}

/// What an account has received from buyers since a time and has not returned, and when it has the last of it.
///
/// # Errors
/// The database refuses it.
pub fn recent_sales(
    connection: &mut Connection,
    account: &str,
    currency: Currency,
    since: Time,
) -> Result<(Amount, Option<Time>), DatabaseError> {
    let received = connection.query(
        "SELECT checkout_id, amount, booked_at FROM ledger_entry
         WHERE credit_account = $1 AND currency = $2 AND booked_at > $3 AND (entry_id LIKE 'order/%' OR entry_id LIKE 'commission/%'
         OR entry_id LIKE 'returned-refund/%' OR entry_id LIKE 'returned-commission/%')
         ORDER BY booked_at",
        &[account.into(), currency.code().into(), since.into()],
    )?;
    let returned = connection.query(
        "SELECT checkout_id, amount FROM ledger_entry WHERE debit_account = $1 AND currency = $2 AND booked_at > $3 AND checkout_id IS NOT NULL",
        &[account.into(), currency.code().into(), since.into()],
    )?;
    let mut left = std::collections::BTreeMap::<String, Amount>::new();
    for row in &received {
        *left.entry(row.get("checkout_id")?).or_default() += row.get::<Amount>("amount")?;
    }
    for row in &returned {
        // Refunds and disputes of older payments take other money.
        if let Some(left) = left.get_mut(&row.get::<String>("checkout_id")?) {
            *left = (*left - row.get::<Amount>("amount")?).max(Amount::ZERO);
        }
    }
    let last = received.last().map(|row: &Row| row.get("booked_at")).transpose()?;
    Ok((left.values().copied().sum(), last))
}
