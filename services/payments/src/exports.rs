//! CSV exports shared by the command line and the staff pages. Each export is a closure that returns its next
//! chunk, so a whole file is never held in memory.

use crate::bookings::{Booking, BookingStatus};
use crate::database::held_money::{self, HeldMoney};
use crate::database::mismatches::{self, StoredMismatch};
use crate::database::movements::{self, Kind, Movement};
use crate::database::search::Search;
use crate::database::values::name_of;
use crate::database::{Connection, DatabaseError, bookings};
use crate::spreadsheet::{self, Cell};
use crate::time::Time;

const PART_ROWS: u32 = 1000;

/// The next part of a file; `None` after the last one.
pub(crate) type Part = Result<Option<Vec<u8>>, DatabaseError>;

/// Builds a chunked CSV export. `read` fetches the records that follow the previous chunk's last record.
fn file<T: Send + 'static>(
    columns: &'static [&'static str],
    mut read: impl FnMut(&mut Connection, Option<&T>) -> Result<Vec<T>, DatabaseError> + Send + 'static,
    row: fn(&T) -> Vec<Cell>,
) -> impl FnMut(&mut Connection) -> Part + Send + 'static {
    let (mut header, mut last, mut is_done) = (spreadsheet::header(columns), None, false);
    move |connection| {
        if is_done {
            return Ok(None);
        }
        let mut records = read(connection, last.as_ref())?;
        let part = [std::mem::take(&mut header), spreadsheet::rows(records.iter().map(row))].concat();
        is_done = records.len() < PART_ROWS as usize;
        last = records.pop();
        Ok(Some(part))
    }
}

fn optional_id(id: Option<&String>) -> Cell {
    id.map(Cell::id).unwrap_or_default()
}

/// The open mismatches, the oldest first.
pub(crate) fn mismatches() -> impl FnMut(&mut Connection) -> Part + Send + 'static {
    const COLUMNS: [&str; 12] = [
        "class",
        "disposition",
        "date",
        "reference",
        "known",
        "currency",
        "in_ledger",
        "in_file",
        "statement",
        "line",
        "id",
        "explanation",
    ];
    let read = |connection: &mut Connection, last: Option<&StoredMismatch>| {
        mismatches::open(connection, last.map(|last| (last.found_at, &*last.id)), PART_ROWS)
    };
    file(&COLUMNS, read, |mismatch| {
        vec![
            Cell::text(mismatch.class.name()),
            Cell::text(&mismatch.disposition),
            Cell::text(&mismatch.date),
            Cell::text(&mismatch.reference),
            Cell::text(mismatch.known.as_deref().unwrap_or_default()),
            Cell::text(mismatch.currency.code()),
            Cell::amount(mismatch.in_ledger, mismatch.currency),
            Cell::amount(mismatch.in_file, mismatch.currency),
            Cell::text(&mismatch.statement),
            // The `line` column exists so that the layout matches `reconcile --output csv`. It is empty here,
            // because the database does not store a mismatch's line number in the statement.
            Cell::default(),
            Cell::text(&mismatch.id),
            Cell::text(&mismatch.explanation),
        ]
    })
}

/// All manual bookings, the newest first.
pub(crate) fn bookings() -> impl FnMut(&mut Connection) -> Part + Send + 'static {
    const COLUMNS: [&str; 12] = [
        "time",
        "booking_id",
        "mismatch_id",
        "from_account",
        "to_account",
        "amount",
        "currency",
        "status",
        "by",
        "why",
        "reverses",
        "rejection",
    ];
    let read = |connection: &mut Connection, last: Option<&Booking>| {
        bookings::list(connection, last.map(|last| (last.booked_at, last.id())), PART_ROWS)
    };
    file(&COLUMNS, read, |booking| {
        let transfer = &booking.transfer;
        vec![
            Cell::text(booking.booked_at.to_string()),
            Cell::id(booking.id()),
            Cell::id(&booking.mismatch),
            Cell::id(&transfer.from),
            Cell::id(&transfer.to),
            Cell::amount(transfer.amount, transfer.currency),
            Cell::text(transfer.currency.code()),
            Cell::text(name_of(&BookingStatus::NAMES, booking.status)),
            Cell::text(&booking.author.name),
            Cell::text(&booking.author.reason),
            optional_id(booking.reverses.as_ref()),
            Cell::text(booking.rejection.as_deref().unwrap_or_default()),
        ]
    })
}

/// The money in `payments-held`, by order. It is read at once, so that it sums to one balance of that account.
pub(crate) fn held() -> impl FnMut(&mut Connection) -> Part + Send + 'static {
    const COLUMNS: [&str; 7] =
        ["seller_account", "payment_order_id", "checkout_id", "amount", "reserved", "currency", "held_until"];
    let read = |connection: &mut Connection, last: Option<&HeldMoney>| match last {
        None => held_money::list(connection),
        Some(_) => Ok(Vec::new()),
    };
    file(&COLUMNS, read, |held| {
        let (order, seller) = held.order.clone().unzip();
        vec![
            optional_id(seller.as_ref()),
            optional_id(order.as_ref()),
            Cell::id(&held.checkout),
            Cell::amount(held.amount, held.currency),
            Cell::amount(held.reserved, held.currency),
            Cell::text(held.currency.code()),
            held.until.map_or_else(Cell::default, |until| Cell::text(until.to_string())),
        ]
    })
}

/// The pay-outs, refunds or disputes that a search finds, the newest first.
pub(crate) fn movements(kind: Kind, search: Search) -> impl FnMut(&mut Connection) -> Part + Send + 'static {
    macro_rules! columns {
        ($id:literal, $($own:literal),+) => {
            &["time", $id, "account", "amount", "currency", "status", $($own),+, "reason", "stopped"]
        };
    }
    let columns: &[&str] = match kind {
        Kind::PayOut => columns!("pay_out_id", "destination", "provider_id", "reversed"),
        Kind::Refund => columns!("refund_id", "checkout_id", "payment_order_id", "provider_id", "failure"),
        Kind::Dispute => columns!("dispute_id", "checkout_id", "provider_payment", "fee", "evidence_due"),
    };
    let search = Search { skip: 0, limit: PART_ROWS, ..search };
    let read = move |connection: &mut Connection, last: Option<&Movement>| {
        movements::search(connection, kind, &search, last.map(|last| (last.created_at, last.key.clone())))
    };
    file(columns, read, movement_row)
}

fn movement_row(movement: &Movement) -> Vec<Cell> {
    let time = |time: Time| Cell::text(time.to_string());
    let mut row = vec![
        time(movement.created_at),
        Cell::id(&movement.id),
        Cell::id(movement.accounts.join(" ")),
        Cell::amount(movement.amount, movement.currency),
        Cell::text(movement.currency.code()),
        Cell::text(&movement.status),
    ];
    let [checkout, provider_id] =
        [&movement.checkout, &movement.provider_id].map(|id| optional_id(id.as_ref()));
    match movement.kind {
        Kind::PayOut => {
            let reversed = Cell::amount(movement.reversed, movement.currency);
            row.extend([optional_id(movement.destination.as_ref()), provider_id, reversed]);
        }
        Kind::Refund => {
            let failure = Cell::text(movement.failure.as_deref().unwrap_or_default());
            row.extend([checkout, optional_id(movement.order.as_ref()), provider_id, failure]);
        }
        Kind::Dispute => {
            let (fee, due) = (Cell::amount(movement.fee, movement.currency), movement.evidence_due.map(time));
            row.extend([checkout, provider_id, fee, due.unwrap_or_default()]);
        }
    }
    row.extend(
        [&movement.reason, &movement.stopped].map(|text| Cell::text(text.as_deref().unwrap_or_default())),
    );
    row
}
