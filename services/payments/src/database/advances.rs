//! Keeps a restored database from booking a statement's fees and conversions a second time.
//!
//! A reconciliation books these as one sum per statement, so the same lines lead to other transfers if they
//! are imported in other batches. A repair therefore does not look for the lines behind a forgotten transfer.
//! It records the transfer as booked in advance, and later bookings between the same accounts use that amount
//! up before they move money.

use super::ledger_entries::{self, LedgerEntry};
use super::{Connection, DatabaseError, Value};
use crate::ids::uuid_of;
use crate::money::Amount;
use crate::time::Time;
use crate::wallet::Transfer;

/// The key of the advance between a transfer's accounts, and whether the transfer runs against its direction.
fn key_of(Transfer { from, to, currency, .. }: &Transfer) -> ([Value; 3], bool) {
    ([from.min(to).into(), from.max(to).into(), currency.code().into()], from > to)
}

/// The advance in the direction of `transfer`. Its row stays locked until the transaction ends.
fn load(connection: &mut Connection, transfer: &Transfer) -> Result<Amount, DatabaseError> {
    let (key, is_opposite) = key_of(transfer);
    let sql = "SELECT amount FROM booked_in_advance WHERE debit_account = $1 AND credit_account = $2 AND currency = $3 {lock}";
    let amount = connection.value::<Amount>(sql, &key)?.unwrap_or_default();
    Ok(if is_opposite { -amount } else { amount })
}

fn store(connection: &mut Connection, transfer: &Transfer, amount: Amount) -> Result<(), DatabaseError> {
    let (key, is_opposite) = key_of(transfer);
    let amount = if is_opposite { -amount } else { amount };
    let sql = "INSERT INTO booked_in_advance (debit_account, credit_account, currency, amount) VALUES ($1, $2, $3, $4)
               ON CONFLICT (debit_account, credit_account, currency) DO UPDATE SET amount = excluded.amount";
    connection.execute(sql, &[&key[..], &[amount.to_plain_text().into()]].concat()).map(drop)
}

fn entry_of<'a>(
    id: String,
    transfer: &'a Transfer,
    reason: &'a str,
    confirmed_at: Option<Time>,
) -> LedgerEntry<'a> {
    let Transfer { transaction_id, from, to, amount, currency } = transfer;
    let (transaction_id, amount, currency) = (Some(transaction_id.clone()), *amount, *currency);
    LedgerEntry {
        id,
        checkout: None,
        seller: None,
        debit: from,
        credit: to,
        amount,
        currency,
        reason,
        transaction_id,
        confirmed_at,
    }
}

/// Books a forgotten transfer of a reconciliation, which the wallet has executed at the time `at`.
pub(crate) fn add(connection: &mut Connection, transfer: &Transfer, at: Time) -> Result<(), DatabaseError> {
    connection.lock("advances")?;
    if ledger_entries::has_transfer(connection, &transfer.transaction_id)? {
        return Ok(());
    }
    let advance = load(connection, transfer)?;
    store(connection, transfer, advance + transfer.amount)?;
    let reason = "a reconciliation booked it before the database was restored";
    let id = format!("recovered/{}", transfer.transaction_id);
    ledger_entries::book(connection, entry_of(id, transfer, reason, Some(at)), at)
}

/// Whether [`add`] has booked a transfer with this id.
fn has_id(connection: &mut Connection, id: &str) -> Result<bool, DatabaseError> {
    let sql = "SELECT COUNT(*) FROM ledger_entry WHERE entry_id = $1";
    Ok(connection.count(sql, &[format!("recovered/{id}").into()])? > 0)
}

/// Replaces the unsent entry of a reconciliation by what the advance does not cover. The rest gets a new id,
/// because the wallet may know the entry's own. An entry that `may_be_sent` keeps its id, unless that id is the one of
/// an advance. Returns whether the entry is gone.
pub(crate) fn use_up(
    connection: &mut Connection,
    transfer: &Transfer,
    may_be_sent: impl FnOnce(&mut Connection) -> Result<bool, DatabaseError>,
    now: Time,
) -> Result<bool, DatabaseError> {
    connection.lock("advances")?;
    let advance = load(connection, transfer)?;
    if !has_id(connection, &transfer.transaction_id)? && (advance <= Amount::ZERO || may_be_sent(connection)?)
    {
        return Ok(false);
    }
    let sql = "DELETE FROM ledger_entry WHERE entry_id = $1 AND confirmed_at IS NULL RETURNING reason";
    let Some(reason) = connection.value::<String>(sql, &[(&transfer.transaction_id).into()])? else {
        return Ok(true);
    };
    let used = advance.clamp(Amount::ZERO, transfer.amount);
    store(connection, transfer, advance - used)?;
    let mut rest = Transfer { amount: transfer.amount - used, ..transfer.clone() };
    loop {
        rest.transaction_id = uuid_of(&["rest", &rest.transaction_id]);
        if !ledger_entries::has_transfer(connection, &rest.transaction_id)? {
            let entry = entry_of(rest.transaction_id.clone(), &rest, &reason, None);
            return ledger_entries::book(connection, entry, now).map(|()| true);
        }
    }
}
