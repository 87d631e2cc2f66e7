//! Stores manual bookings with their ledger entries, and closes or reopens their mismatches.

use super::ledger_entries::{self, LedgerEntry};
use super::mismatches::{self, StoredMismatch};
use super::reconciliations::expected::Subject;
use super::stories::{self, Fact};
use super::{Connection, DatabaseError, Row, debtors, statements};
use crate::bookings::sending::Outcome;
use crate::bookings::{Author, Booking, BookingError, BookingStatus, Draft};
use crate::books::Cause;
use crate::comparison;
use crate::ids::uuid_of;
use crate::time::Time;
use crate::wallet::Transfer;

macro_rules! select {
    ($rest:literal) => {
        concat!(
            "SELECT booking_id, debit_account, credit_account, amount, currency, mismatch_id, reverses, booked_by, reason, booked_at,
             booking_status, rejection FROM booking ",
            $rest
        )
    };
}

fn booking_of(row: &Row) -> Result<Booking, DatabaseError> {
    Ok(Booking {
        transfer: Transfer {
            transaction_id: row.get("booking_id")?,
            from: row.get("debit_account")?,
            to: row.get("credit_account")?,
            amount: row.get("amount")?,
            currency: row.get("currency")?,
        },
        mismatch: row.get("mismatch_id")?,
        reverses: row.get("reverses")?,
        author: Author { name: row.get("booked_by")?, reason: row.get("reason")? },
        booked_at: row.get("booked_at")?,
        status: row.get("booking_status")?,
        rejection: row.get("rejection")?,
    })
}

/// The booking with this id.
///
/// # Errors
/// The query fails.
pub fn load(connection: &mut Connection, id: &str) -> Result<Option<Booking>, DatabaseError> {
    connection.query_one(select!("WHERE booking_id = $1"), &[id.into()])?.as_ref().map(booking_of).transpose()
}

/// Lists manual bookings, newest first. `after` is the pagination cursor: the time and id of the previous
/// page's last booking.
///
/// # Errors
/// The query fails.
pub fn list(
    connection: &mut Connection,
    after: Option<(Time, &str)>,
    limit: u32,
) -> Result<Vec<Booking>, DatabaseError> {
    let (booked_at, id) = after.map_or(("9999".to_owned(), ""), |(at, id)| (at.to_string(), id));
    let rows = connection.query(
        select!("WHERE (booked_at, booking_id) < ($1, $2) ORDER BY booked_at DESC, booking_id DESC LIMIT $3"),
        &[booked_at.into(), id.into(), limit.into()],
    )?;
    rows.iter().map(booking_of).collect()
}

/// The bookings of a mismatch, the oldest first.
///
/// # Errors
/// The query fails.
pub fn of_mismatch(connection: &mut Connection, id: &str) -> Result<Vec<Booking>, DatabaseError> {
    let rows = connection.query(select!("WHERE mismatch_id = $1 ORDER BY booking_number"), &[id.into()])?;
    rows.iter().map(booking_of).collect()
}

/// The last booking or reversal of a mismatch that the wallet has not rejected.
#[must_use]
pub fn last_in_effect(bookings: &[Booking]) -> Option<&Booking> {
    bookings.iter().rfind(|booking| booking.status != BookingStatus::Rejected)
}

fn lock_mismatch(connection: &mut Connection, id: &str) -> Result<StoredMismatch, BookingError> {
    mismatches::lock(connection, id)?.ok_or_else(|| {
        BookingError::NotFound(format!("there is no mismatch {id:?}: `payments mismatches` lists the ids"))
    })
}

fn closed_already(because: &str) -> BookingError {
    BookingError::Conflict(format!("the mismatch is closed already ({because})"))
}

fn booking_id(mismatch: &str, number: i64) -> String {
    uuid_of(&["booking", mismatch, &number.to_string()])
}

/// The number of a mismatch's next booking. After a restore, the numbers of rejected bookings may be missing.
fn next_number(connection: &mut Connection, mismatch: &str) -> Result<i64, DatabaseError> {
    let sql = "SELECT MAX(booking_number) FROM booking WHERE mismatch_id = $1";
    Ok(connection.value::<i64>(sql, &[mismatch.into()])?.map_or(0, |last| last + 1))
}

/// The cause with which a booking is sent to the wallet.
pub(crate) fn cause_of(connection: &mut Connection, id: &str) -> Result<Cause, DatabaseError> {
    let sql = "SELECT b.mismatch_id, m.class, b.reverses FROM booking b JOIN mismatch m ON m.mismatch_id = b.mismatch_id
               WHERE b.booking_id = $1";
    let Some(row) = connection.query_one(sql, &[id.into()])? else { return Ok(Cause::Unknown) };
    Ok(Cause::ManualBooking {
        mismatch: row.get("mismatch_id")?,
        class: row.get("class")?,
        reverses: row.get("reverses")?,
    })
}

/// The mismatch about the transfer `id` that staff have closed with a booking, if there is one.
pub(crate) fn mismatch_booked_for(
    connection: &mut Connection,
    id: &str,
) -> Result<Option<String>, DatabaseError> {
    let sql = "SELECT DISTINCT m.mismatch_id FROM booking b JOIN mismatch m ON m.mismatch_id = b.mismatch_id
               WHERE m.reference = $1 AND m.class = 'wallet_differs' AND m.in_file IS NULL AND m.closed_at IS NOT NULL";
    for mismatch in connection.column::<String>(sql, &[id.into()])? {
        if last_in_effect(&of_mismatch(connection, &mismatch)?).is_some_and(|last| last.reverses.is_none()) {
            return Ok(Some(mismatch));
        }
    }
    Ok(None)
}

/// Stores a booking that the wallet executed at the time `at`, and that a restored database has forgotten. If
/// the mismatch is forgotten too, a stand-in keeps a later reconciliation from raising it again.
pub(crate) fn recover(
    connection: &mut Connection,
    [mismatch, class]: [&String; 2],
    transfer: Transfer,
    reverses: Option<String>,
    author: Author,
    at: Time,
) -> Result<(), DatabaseError> {
    /// No mismatch has more bookings than this.
    const MOST_BOOKINGS: i64 = 1000;
    let (id, currency) = (&transfer.transaction_id, transfer.currency);
    let Some(number) = (0..MOST_BOOKINGS).find(|number| booking_id(mismatch, *number) == *id) else {
        return Ok(());
    };
    connection.execute(
        "INSERT INTO mismatch (mismatch_id, class, disposition, found_at, happened_on, reference, currency, in_file, statement_name, explanation)
         VALUES ($1, $2, 'finance', $3, $4, $5, $6, $7, 'wallet', 'staff booked this mismatch before the database was restored')
         ON CONFLICT DO NOTHING",
        &[
            mismatch.into(),
            class.into(),
            at.into(),
            at.date().to_string().into(),
            id.into(),
            currency.code().into(),
            transfer.amount.to_text(currency).into(),
        ],
    )?;
    let Some(mismatch) = mismatches::lock(connection, mismatch)? else { return Ok(()) };
    // Staff may have tried another booking since the restore, which the wallet rejected for its used id.
    connection
        .execute("DELETE FROM booking WHERE booking_id = $1 AND booking_status = 'REJECTED'", &[id.into()])?;
    let booking = add(connection, &mismatch, number, transfer, reverses, author, at)?;
    finish(connection, &booking.transfer, &Outcome::Done, at)
}

/// Books a transfer that resolves a mismatch, and closes the mismatch. Idempotent: a repeated request returns
/// the original booking. Must be called in a transaction.
///
/// # Errors
/// The draft is invalid, the mismatch is unknown or closed, or the database failed.
pub fn book(
    connection: &mut Connection,
    mismatch: &str,
    draft: Draft,
    author: Author,
    clearing: &str,
    now: Time,
) -> Result<Booking, BookingError> {
    let mismatch = lock_mismatch(connection, mismatch)?;
    let earlier = of_mismatch(connection, &mismatch.id)?;
    let is_of_bank = mismatches::is_of_bank(connection, &mismatch.statement)?;
    let suggested = Draft::suggested(&mismatch, is_of_bank, clearing);
    if let Some(because) = &mismatch.closed_because {
        let is_repeated = |last: &&Booking| {
            let wanted = draft.transfer(suggested, &mismatch, clearing, last.id().to_owned());
            last.reverses.is_none()
                && last.author == author
                && wanted.is_ok_and(|wanted| wanted == last.transfer)
        };
        return last_in_effect(&earlier).filter(is_repeated).cloned().ok_or_else(|| closed_already(because));
    }
    let number = next_number(connection, &mismatch.id)?;
    let transfer = draft.transfer(suggested, &mismatch, clearing, booking_id(&mismatch.id, number))?;
    let booking = add(connection, &mismatch, number, transfer, None, author, now)?;
    close_by(connection, &booking, now)?;
    Ok(booking)
}

/// Reverses a booking. Its mismatch reopens once the wallet confirms the reversal. Idempotent: a repeated
/// request returns the original reversal. Must be called in a transaction.
///
/// # Errors
/// The booking is unknown or not in effect, or the database failed.
pub fn reverse(
    connection: &mut Connection,
    id: &str,
    author: Author,
    now: Time,
) -> Result<Booking, BookingError> {
    let unknown =
        || BookingError::NotFound(format!("there is no booking {id:?}: `payments bookings` lists the ids"));
    let mismatch = load(connection, id)?.ok_or_else(unknown)?.mismatch;
    let mismatch = lock_mismatch(connection, &mismatch)?;
    let earlier = of_mismatch(connection, &mismatch.id)?;
    let conflict = |text: &str| Err(BookingError::Conflict(text.to_owned()));
    let is_reversal =
        |other: &&Booking| other.reverses.as_deref() == Some(id) && other.status != BookingStatus::Rejected;
    if let Some(reversal) = earlier.iter().find(is_reversal) {
        if reversal.author == author {
            return Ok(reversal.clone());
        }
        return conflict(&format!("{} has reversed this booking already", reversal.author.name));
    }
    let booking = earlier.iter().find(|booking| booking.id() == id).ok_or_else(unknown)?;
    match booking.status {
        _ if booking.reverses.is_some() => {
            return conflict("this is a reversal: book the mismatch again instead");
        }
        BookingStatus::Pending => {
            return conflict("the wallet has not confirmed this booking yet: try again later");
        }
        BookingStatus::Rejected => {
            return conflict("the wallet has rejected this booking, so no money moved");
        }
        BookingStatus::Done => {}
    }
    let Transfer { from, to, amount, currency, .. } = booking.transfer.clone();
    let number = next_number(connection, &mismatch.id)?;
    let transaction_id = booking_id(&mismatch.id, number);
    let transfer = Transfer { transaction_id, from: to, to: from, amount, currency };
    Ok(add(connection, &mismatch, number, transfer, Some(id.to_owned()), author, now)?)
}

/// Closes a mismatch that needs no transfer. Call it in a transaction.
///
/// # Errors
/// The mismatch is unknown or closed, or the database has failed.
pub fn close(connection: &mut Connection, id: &str, author: &Author, now: Time) -> Result<(), BookingError> {
    let because = format!("{}: {}", author.name, author.reason);
    match lock_mismatch(connection, id)?.closed_because {
        Some(earlier) if earlier != because => Err(closed_already(&earlier)),
        _ => Ok(statements::close_mismatch(connection, id, &because, now).map(drop)?),
    }
}

fn close_by(connection: &mut Connection, booking: &Booking, now: Time) -> Result<(), DatabaseError> {
    let Author { name, reason } = &booking.author;
    let because = format!("{name} booked {}: {reason}", booking.id());
    statements::close_mismatch(connection, &booking.mismatch, &because, now).map(drop)
}

fn add(
    connection: &mut Connection,
    mismatch: &StoredMismatch,
    number: i64,
    transfer: Transfer,
    reverses: Option<String>,
    author: Author,
    now: Time,
) -> Result<Booking, DatabaseError> {
    let Transfer { transaction_id, from, to, amount, currency } = &transfer;
    let amount = amount.to_text(*currency);
    connection.execute(
        "INSERT INTO booking (booking_id, mismatch_id, booking_number, reverses, debit_account, credit_account, amount, currency, booked_by,
         reason, booked_at, booking_status) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, 'PENDING')",
        &[
            transaction_id.into(),
            (&mismatch.id).into(),
            number.into(),
            reverses.clone().into(),
            from.into(),
            to.into(),
            (&amount).into(),
            currency.code().into(),
            (&author.name).into(),
            (&author.reason).into(),
            now.into(),
        ],
    )?;
    if let Some(known) = &mismatch.known {
        let story = match Subject::of(known) {
            Subject::Checkout(id) => id.to_owned(),
            Subject::PayOut(id) => format!("pay-out/{id}"),
            Subject::Dispute(id) => format!("dispute/{id}"),
        };
        let Author { name, reason } = &author;
        let what =
            format!("{name} books {amount} {currency} from {from} to {to} ({transaction_id}): {reason}");
        stories::record(connection, &story, now, &Fact::Operator.note(what))?;
    }
    let (mismatch, status) = (mismatch.id.clone(), BookingStatus::Pending);
    let booking = Booking { transfer, mismatch, reverses, author, booked_at: now, status, rejection: None };
    add_entry(connection, &booking, now)?;
    Ok(booking)
}

fn entry_id(booking: &Booking) -> String {
    format!("booking/{}", booking.id())
}

fn add_entry(connection: &mut Connection, booking: &Booking, now: Time) -> Result<(), DatabaseError> {
    let what = if booking.reverses.is_some() { "a manual booking was reversed" } else { "a manual booking" };
    let entry = LedgerEntry {
        id: entry_id(booking),
        checkout: None,
        seller: None,
        debit: &booking.transfer.from,
        credit: &booking.transfer.to,
        amount: booking.transfer.amount,
        currency: booking.transfer.currency,
        reason: &format!("{what}: {}", booking.author.reason),
        transaction_id: Some(booking.id().to_owned()),
        confirmed_at: None,
    };
    ledger_entries::book(connection, entry, now)
}

/// Records the wallet's outcome for a manual booking, or for another entry that belongs to no checkout.
/// Idempotent, because several processes may report the same outcome.
///
/// # Errors
/// A database operation failed.
pub fn finish(
    connection: &mut Connection,
    transfer: &Transfer,
    outcome: &Outcome,
    now: Time,
) -> Result<(), DatabaseError> {
    let id = &transfer.transaction_id;
    let Some(booking) = load(connection, id)? else {
        return finish_correction(connection, transfer, outcome, now);
    };
    mismatches::lock(connection, &booking.mismatch)?;
    // Reload under the lock, because another process may have finished the booking in the meantime.
    let booking = load(connection, id)?.unwrap_or(booking);
    let (status, rejection) = match (outcome, booking.status) {
        // Record a success even if another process has recorded its own attempt as rejected, because the
        // money has moved.
        (Outcome::Done, BookingStatus::Pending | BookingStatus::Rejected) => {
            add_entry(connection, &booking, now)?;
            ledger_entries::confirm(connection, &entry_id(&booking), id, now)?;
            debtors::wake(connection, &transfer.to, now)?;
            match booking.reverses {
                Some(_) => mismatches::reopen(connection, &booking.mismatch)?,
                None => close_by(connection, &booking, now)?,
            }
            (BookingStatus::Done, None)
        }
        (Outcome::Rejected { reason, .. }, BookingStatus::Pending) => {
            ledger_entries::withdraw(connection, &entry_id(&booking))?;
            if booking.reverses.is_none() {
                mismatches::reopen(connection, &booking.mismatch)?;
            }
            (BookingStatus::Rejected, Some(reason))
        }
        _ => return Ok(()),
    };
    connection.execute(
        "UPDATE booking SET booking_status = $2, rejection = $3 WHERE booking_id = $1",
        &[id.into(), status.into(), rejection.into()],
    )?;
    Ok(())
}

/// Records the outcome for an entry that is not a manual booking. A final rejection turns the entry into a
/// mismatch, so that finance can book it.
fn finish_correction(
    connection: &mut Connection,
    transfer: &Transfer,
    outcome: &Outcome,
    now: Time,
) -> Result<(), DatabaseError> {
    let Transfer { transaction_id: id, from, to, amount, currency } = transfer;
    let reason = match outcome {
        Outcome::Done => return statements::confirm_posting(connection, id, now),
        Outcome::Rejected { is_final: false, .. } => return Ok(()),
        Outcome::Rejected { reason, .. } => reason,
    };
    let removed = connection.value::<String>(
        "DELETE FROM ledger_entry WHERE transaction_id = $1 AND confirmed_at IS NULL RETURNING reason",
        &[id.into()],
    )?;
    let Some(what) = removed else { return Ok(()) };
    let explanation = format!(
        "the wallet rejected the transfer from {from} to {to} for \"{what}\" ({reason}): correct the accounts, then book it by hand"
    );
    let amounts = comparison::Amounts { in_database: Some(*amount), in_wallet: None };
    let mismatch = comparison::mismatch(id, None, *currency, amounts, now.date(), explanation);
    statements::store_mismatch(connection, &mismatch, now)
}
