//! Loads stored mismatches for the finance team, by id or a page at a time.

use super::{Connection, DatabaseError, Row};
use crate::money::{Amount, Currency};
use crate::reconciliation::Class;
use crate::statement::Format;
use crate::time::Time;

/// A row of the table `mismatch`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredMismatch {
    /// The id that staff use to book or close the mismatch.
    pub id: String,
    /// What is wrong.
    pub class: Class,
    /// The name of the disposition, which says how the mismatch is to be handled.
    pub disposition: String,
    /// The date of the transaction that the mismatch is about.
    pub date: String,
    /// The reference that the statement gives for the transaction.
    pub reference: String,
    /// The id of the related ledger entry, if any.
    pub known: Option<String>,
    /// The currency of the amounts.
    pub currency: Currency,
    /// The amount in the ledger.
    pub in_ledger: Option<Amount>,
    /// The amount in the file.
    pub in_file: Option<Amount>,
    /// The statement in which the mismatch was found, identified by its account and its name.
    pub statement: String,
    /// A description of the mismatch, including the wallet's reason if it rejected the last booking.
    pub explanation: String,
    /// When it was found.
    pub found_at: Time,
    /// Why it was closed; `None` while it is open.
    pub closed_because: Option<String>,
}

macro_rules! select {
    ($rest:literal) => {
        concat!(
            "SELECT mismatch_id, class, disposition, happened_on, reference, known, currency, in_ledger, in_file, statement_name, explanation,
             found_at, closed_at, closed_because,
             (SELECT 'the booking by ' || b.booked_by || ' from ' || b.debit_account || ' to ' || b.credit_account
                  || ' was rejected by the wallet (' || b.rejection || ')'
              FROM booking b WHERE b.mismatch_id = mismatch.mismatch_id ORDER BY b.booking_number DESC LIMIT 1) AS rejection
             FROM mismatch ",
            $rest
        )
    };
}

fn mismatch_of(row: &Row) -> Result<StoredMismatch, DatabaseError> {
    let explanation: String = row.get("explanation")?;
    let (closed_at, because): (Option<Time>, Option<String>) =
        (row.get("closed_at")?, row.get("closed_because")?);
    Ok(StoredMismatch {
        id: row.get("mismatch_id")?,
        class: row.get("class")?,
        disposition: row.get("disposition")?,
        date: row.get("happened_on")?,
        reference: row.get("reference")?,
        known: row.get("known")?,
        currency: row.get("currency")?,
        in_ledger: row.get::<Option<Amount>>("in_ledger")?,
        in_file: row.get::<Option<Amount>>("in_file")?,
        statement: row.get("statement_name")?,
        explanation: match row.get::<Option<String>>("rejection")? {
            Some(rejection) => format!("{explanation}; {rejection}"),
            None => explanation,
        },
        found_at: row.get("found_at")?,
        closed_because: closed_at.map(|_| because.unwrap_or_else(|| "it was corrected".to_owned())),
    })
}

/// Lists open mismatches, oldest first. `after` is the pagination cursor: the `found_at` and id of the
/// previous page's last mismatch.
///
/// # Errors
/// The query fails.
pub fn open(
    connection: &mut Connection,
    after: Option<(Time, &str)>,
    limit: u32,
) -> Result<Vec<StoredMismatch>, DatabaseError> {
    let (found_at, id) = after.unwrap_or_default();
    let rows = connection.query(
        select!("WHERE closed_at IS NULL AND (found_at, mismatch_id) > ($1, $2) ORDER BY found_at, mismatch_id LIMIT $3"),
        &[found_at.into(), id.into(), limit.into()],
    )?;
    rows.iter().map(mismatch_of).collect()
}

/// Loads a mismatch, open or closed, and locks it until the transaction ends.
///
/// # Errors
/// The query fails.
pub fn lock(connection: &mut Connection, id: &str) -> Result<Option<StoredMismatch>, DatabaseError> {
    let row = connection.query_one(select!("WHERE mismatch_id = $1 {lock}"), &[id.into()])?;
    row.as_ref().map(mismatch_of).transpose()
}

/// A difference that a restore has left. While its mismatch is open, money waits.
#[derive(Debug)]
pub(crate) struct RestoreMismatch<'a> {
    pub(crate) id: &'a str,
    pub(crate) reference: &'a str,
    pub(crate) at: Time,
    pub(crate) currency: Currency,
    /// The amounts in the database and in the wallet.
    pub(crate) amounts: [Option<Amount>; 2],
    pub(crate) explanation: String,
}

/// Stores a mismatch after a restore, or updates its explanation.
pub(crate) fn raise_after_restore(
    connection: &mut Connection,
    RestoreMismatch { id, reference, at, currency, amounts, explanation }: &RestoreMismatch<'_>,
    now: Time,
) -> Result<(), DatabaseError> {
    let [in_database, in_wallet] = amounts.map(|amount| amount.map(|amount| amount.to_text(*currency)));
    connection.execute(
        "INSERT INTO mismatch (mismatch_id, class, disposition, found_at, happened_on, reference, currency, in_ledger, in_file, statement_name,
         explanation) VALUES ($1, 'wallet_differs', 'finance', $2, $3, $4, $5, $6, $7, 'restore', $8)
         ON CONFLICT (mismatch_id) DO UPDATE SET explanation = excluded.explanation",
        &[
            (*id).into(),
            now.into(),
            at.date().to_string().into(),
            (*reference).into(),
            currency.code().into(),
            in_database.into(),
            in_wallet.into(),
            explanation.into(),
        ],
    )?;
    Ok(())
}

/// Opens a closed mismatch again.
pub(super) fn reopen(connection: &mut Connection, id: &str) -> Result<(), DatabaseError> {
    connection.execute(
        "UPDATE mismatch SET closed_at = NULL, closed_because = NULL WHERE mismatch_id = $1",
        &[id.into()],
    )?;
    Ok(())
}

/// Whether the named statement came from a bank rather than the provider. `None` if the statement is unknown.
///
/// # Errors
/// A database operation failed.
pub fn is_of_bank(connection: &mut Connection, statement: &str) -> Result<Option<bool>, DatabaseError> {
    let format = connection.value::<String>(
        "SELECT format FROM statement WHERE account || ' ' || statement_name = $1 LIMIT 1",
        &[statement.into()],
    )?;
    let banks = [Format::Camt053, Format::Mt940, Format::Bai2];
    Ok(format.map(|format| banks.iter().any(|bank| bank.name() == format)))
}
