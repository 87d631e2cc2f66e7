//! The `ledger_entry` table: the service's own double-entry record of its wallet transfers. Entry ids are
//! derived, so booking is idempotent. An entry is unconfirmed until the wallet has executed it.

use super::{Connection, DatabaseError, Row};
use crate::money::{Amount, Currency};
use crate::time::Time;
use crate::wallet::LegsTransfer;

/// Money that goes from one account to another.
#[derive(Clone, Debug)]
pub(super) struct LedgerEntry<'a> {
    /// The entry id. It is derived from what caused the entry, so a duplicate has the same id.
    pub(super) id: String,
    /// The checkout id. If both this and `confirmed_at` are `None`, the executor sends the entry to the
    /// wallet as a standalone transfer.
    pub(super) checkout: Option<&'a str>,
    /// The seller whose sale, refund or dispute this entry is part of. The entry appears on that seller's
    /// statement even if it moves money between two other accounts, as a commission does.
    pub(super) seller: Option<&'a str>,
    /// The account that pays.
    pub(super) debit: &'a str,
    /// The account that receives.
    pub(super) credit: &'a str,
    pub(super) amount: Amount,
    pub(super) currency: Currency,
    pub(super) reason: &'a str,
    /// The transfer's id in the wallet, if known yet.
    pub(super) transaction_id: Option<String>,
    /// When the wallet confirmed the transfer.
    pub(super) confirmed_at: Option<Time>,
}

/// Inserts an entry, unless its id already exists or its amount is zero.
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

/// Marks an entry as confirmed by the wallet.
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

/// Deletes an unconfirmed entry, for a transfer that the wallet rejected or executed with a different amount.
pub(super) fn withdraw(connection: &mut Connection, id: &str) -> Result<(), DatabaseError> {
    connection
        .execute("DELETE FROM ledger_entry WHERE entry_id = $1 AND confirmed_at IS NULL", &[id.into()])?;
    Ok(())
}

/// Whether an entry, confirmed or not, has this transfer id.
pub(crate) fn has_transfer(connection: &mut Connection, id: &str) -> Result<bool, DatabaseError> {
    Ok(connection.count("SELECT COUNT(*) FROM ledger_entry WHERE transaction_id = $1", &[id.into()])? > 0)
}

/// Whether an unconfirmed entry has this transfer id.
pub(crate) fn is_open(connection: &mut Connection, id: &str) -> Result<bool, DatabaseError> {
    let sql = "SELECT COUNT(*) FROM ledger_entry WHERE transaction_id = $1 AND confirmed_at IS NULL";
    Ok(connection.count(sql, &[id.into()])? > 0)
}

/// What the confirmed entries say that a transfer has moved. `None` if it has none.
pub(crate) fn movement(connection: &mut Connection, id: &str) -> Result<Option<LegsTransfer>, DatabaseError> {
    let rows = connection.query(
        "SELECT debit_account, credit_account, amount, currency FROM ledger_entry WHERE transaction_id = $1 AND confirmed_at IS NOT NULL",
        &[id.into()],
    )?;
    let mut changes = Vec::new();
    for row in &rows {
        let amount: Amount = row.get("amount")?;
        changes.extend([(row.get("debit_account")?, -amount), (row.get("credit_account")?, amount)]);
    }
    rows.first().map(|row| Ok(LegsTransfer::net(id.to_owned(), &changes, row.get("currency")?))).transpose()
}

/// Locks the sales of `account` until the transaction ends, so that concurrent payments decide one at a time
/// how much of the seller's money to hold back.
///
/// # Errors
/// A database operation failed.
pub fn lock_sales(connection: &mut Connection, account: &str) -> Result<(), DatabaseError> {
    connection.lock(&format!("sales\n{account}"))
}

/// An account's proceeds after `since`, net of their refunds and disputes, and the time of the latest credit.
///
/// # Errors
/// A database operation failed.
pub fn recent_sales(
    connection: &mut Connection,
    account: &str,
    currency: Currency,
    since: Time,
) -> Result<(Amount, Option<Time>), DatabaseError> {
    let mut received = connection.query(
        "SELECT checkout_id, amount, booked_at FROM ledger_entry
         WHERE credit_account = $1 AND currency = $2 AND booked_at > $3 AND (entry_id LIKE 'order/%' OR entry_id LIKE 'commission/%'
         OR entry_id LIKE 'returned-refund/%' OR entry_id LIKE 'returned-commission/%')",
        &[account.into(), currency.code().into(), since.into()],
    )?;
    // Released money counts from its sale. A release's id begins with that of its order, which has no slash.
    received.extend(connection.query(
        "SELECT r.checkout_id, r.amount, s.booked_at FROM ledger_entry r JOIN payment_order o ON o.checkout_id = r.checkout_id
         JOIN ledger_entry s ON s.entry_id = 'held/' || o.payment_order_id
         WHERE r.credit_account = $1 AND r.currency = $2 AND r.booked_at > $3 AND s.booked_at > $3
         AND substr(r.entry_id, 1, length(o.payment_order_id) + 14) = 'hold-release/' || o.payment_order_id || '/'",
        &[account.into(), currency.code().into(), since.into()],
    )?);
    let returned = connection.query(
        "SELECT checkout_id, amount FROM ledger_entry WHERE debit_account = $1 AND currency = $2 AND booked_at > $3 AND checkout_id IS NOT NULL",
        &[account.into(), currency.code().into(), since.into()],
    )?;
    let mut left = std::collections::BTreeMap::<String, Amount>::new();
    for row in &received {
        *left.entry(row.get("checkout_id")?).or_default() += row.get::<Amount>("amount")?;
    }
    for row in &returned {
        // Subtract only debits for these recent checkouts. Refunds and disputes of older payments do not
        // reduce recent sales.
        if let Some(left) = left.get_mut(&row.get::<String>("checkout_id")?) {
            *left = (*left - row.get::<Amount>("amount")?).max(Amount::ZERO);
        }
    }
    let times = received.iter().map(|row: &Row| row.get::<Time>("booked_at"));
    let last = times.collect::<Result<Vec<_>, _>>()?.into_iter().max();
    Ok((left.values().copied().sum(), last))
}
