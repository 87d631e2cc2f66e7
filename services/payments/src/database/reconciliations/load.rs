//! Loads the state stored by earlier reconciliations.

use super::open_lines::{self, format_named, line_key};
use super::{BATCH, fetched, for_each_row};
use crate::database::values::currency;
use crate::database::{Connection, DatabaseError, Row};
use crate::money::Amount;
use crate::reconciliation::history::{
    Booking, LineId, LineRecord, OpenLine, PayOut, Revisable, StoredMismatches,
};
use crate::reconciliation::{Disposition, Files, History, Mismatch};
use crate::statement::StatementNumber;
use crate::statement::continuity::Summary;
use jiff::ToSpan;
use jiff::civil::Date;
use std::sync::Arc;
use std::time::Duration;

/// After staff close the mismatch of an unmatched statement line, reconciliation still tries to match that
/// line. It is loaded as long as the files being reconciled begin at most this many days after the line's
/// date.
const CLOSED_LINE_DAYS: i32 = 60;

/// Loads the history needed to reconcile `files`.
///
/// # Errors
/// A database operation failed.
pub fn history(connection: &mut Connection, files: &Files) -> Result<History, DatabaseError> {
    let statements = statements(connection)?;
    let since = files.first_day().map(|first| first.saturating_sub(CLOSED_LINE_DAYS.days()));
    Ok(History {
        lines: lines(connection, files, &statements)?,
        statements,
        // These reads are not in one transaction, so read the mismatches before the unmatched statement
        // lines. If staff close a mismatch between the two reads, this reconciliation then still treats it as
        // open.
        mismatches: mismatches(connection)?,
        open_lines: open(connection, since.unwrap_or(Date::MAX))?,
        pay_outs: pay_outs(connection)?,
        bookings: bookings(connection)?,
        fetched: fetched(connection)?
            .map(|(period, _)| period.start.date()..=period.end.before(Duration::from_millis(1)).date()),
    })
}

fn statements(connection: &mut Connection) -> Result<Vec<Summary>, DatabaseError> {
    let sql = "SELECT statement_digest, format, account, currency, statement_name, statement_number, page, first_day, last_day,
               opening_balance, closing_balance, counted, file_created, is_correction, converted_from, reconciliation_number
               FROM statement WHERE statement_digest > $1 ORDER BY statement_digest LIMIT $2";
    let mut found = Vec::new();
    for_each_row(connection, sql, &[("statement_digest", "".into())], &[], |row| {
        let page = row.get("page")?;
        let converted_from = row.get::<Option<String>>("converted_from")?.unwrap_or_default();
        let summary = Summary {
            key: row.get("statement_digest")?,
            format: format_named(&row.get::<String>("format")?)?,
            account: row.get("account")?,
            currency: row.get("currency")?,
            name: row.get("statement_name")?,
            number: row
                .get::<Option<u32>>("statement_number")?
                .map(|number| StatementNumber { number, page }),
            first: row.get("first_day")?,
            last: row.get("last_day")?,
            opening: row.get::<Option<Amount>>("opening_balance")?,
            closing: row.get::<Option<Amount>>("closing_balance")?,
            counted: row.get::<Option<Amount>>("counted")?,
            created: row.get("file_created")?,
            replaces: row.get::<Option<bool>>("is_correction")?.unwrap_or_default(),
            converted_from: converted_from.split_whitespace().map(currency).collect::<Result<_, _>>()?,
        };
        found.push((row.get::<Option<i64>>("reconciliation_number")?, summary));
        Ok(())
    })?;
    found.sort_by_key(|(number, _)| *number);
    Ok(found.into_iter().map(|(_, summary)| summary).collect())
}

fn lines(
    connection: &mut Connection,
    files: &Files,
    earlier: &[Summary],
) -> Result<Vec<(LineId, LineRecord)>, DatabaseError> {
    let id = |text: String| {
        LineId::parse(&text).ok_or_else(|| DatabaseError::Content(format!("{text:?} is not an id of a line")))
    };
    let mut records = Vec::new();
    let mut add = |row: &Row| {
        let revisable = |day| {
            Ok::<_, DatabaseError>(Box::new(Revisable {
                day: id(day)?,
                created: row
                    .get::<String>("file_created")?
                    .split(',')
                    .filter(|created| !created.is_empty())
                    .map(str::to_owned)
                    .collect(),
                fee: row.get("fee")?,
            }))
        };
        let revisable = row.get::<Option<String>>("account_day")?.map(revisable).transpose()?;
        records.push((
            id(row.get("line_id")?)?,
            LineRecord { count: row.get("occurrences")?, is_itemized: row.get("is_itemized")?, revisable },
        ));
        Ok(())
    };
    // The PostgreSQL variant uses `= ANY (ARRAY(...))` instead of `IN`, so that the planner uses the index
    // even before it has statistics for the table.
    let by_id = if connection.is_sqlite() {
        "SELECT line_id, occurrences, is_itemized, account_day, file_created, fee FROM counted_line
         WHERE line_id IN (SELECT value FROM json_each($1))"
    } else {
        "SELECT line_id, occurrences, is_itemized, account_day, file_created, fee FROM counted_line
         WHERE line_id = ANY (ARRAY(SELECT jsonb_array_elements_text(CAST(CAST($1 AS TEXT) AS jsonb))))"
    };
    for batch in files.line_ids(earlier).chunks(BATCH as usize) {
        let ids: serde_json::Value = batch.iter().map(LineId::to_string).collect();
        connection.query(by_id, &[ids.to_string().into()])?.iter().try_for_each(&mut add)?;
    }
    let by_day = "SELECT line_id, occurrences, is_itemized, account_day, file_created, fee FROM counted_line
                  WHERE account_day = $3 AND line_id > $1 ORDER BY line_id LIMIT $2";
    for day in files.corrected_days() {
        for_each_row(connection, by_day, &[("line_id", "".into())], &[day.to_string().into()], &mut add)?;
    }
    Ok(records)
}

fn open(connection: &mut Connection, since: Date) -> Result<Vec<OpenLine<'static>>, DatabaseError> {
    let sql = "SELECT line_key, booked_on, mismatch_id, is_closed, content FROM open_line l WHERE line_key > $1
               AND (NOT is_closed OR booked_on >= $3 OR (SELECT closed_at FROM mismatch m WHERE m.mismatch_id = l.mismatch_id) IS NULL)
               ORDER BY line_key LIMIT $2";
    let mut lines: Vec<OpenLine<'static>> = Vec::new();
    for_each_row(connection, sql, &[("line_key", "".into())], &[since.to_string().into()], |row| {
        let mut line = open_lines::from_row(row)?;
        if let Some(previous) = lines.last().filter(|previous| previous.origin == line.origin) {
            line.origin = Arc::clone(&previous.origin);
        }
        lines.push(line);
        Ok(())
    })?;
    lines.sort_by_cached_key(|open| (open.line.date, open.line.position));
    Ok(lines)
}

fn pay_outs(connection: &mut Connection) -> Result<Vec<PayOut>, DatabaseError> {
    let sql = "SELECT pay_out_id, currency, pay_out_references, left_on, stated, itemized, is_finished, bank_line, received, is_accepted,
               withdrawals, mismatch_id, is_in_ledger FROM provider_pay_out WHERE (pay_out_id, currency) > ($1, $2) ORDER BY pay_out_id, currency LIMIT $3";
    let mut pay_outs = Vec::new();
    for_each_row(connection, sql, &[("pay_out_id", "".into()), ("currency", "".into())], &[], |row| {
        let bank_line = row.get::<Option<String>>("bank_line")?.map(|key| line_key(&key)).transpose()?;
        pay_outs.push(PayOut {
            id: row.get("pay_out_id")?,
            currency: row.get("currency")?,
            references: row.get::<String>("pay_out_references")?.split('\n').map(str::to_owned).collect(),
            date: row.get("left_on")?,
            stated: row.get::<Option<Amount>>("stated")?,
            itemized: row.get("itemized")?,
            is_finished: row.get("is_finished")?,
            arrival: bank_line.zip(row.get::<Option<Amount>>("received")?),
            is_in_ledger: row.get("is_in_ledger")?,
            is_accepted: row.get("is_accepted")?,
            withdrawals: row.get("withdrawals")?,
            mismatch: row.get("mismatch_id")?,
        });
        Ok(())
    })?;
    Ok(pay_outs)
}

fn mismatch(row: &Row) -> Result<Mismatch, DatabaseError> {
    Ok(Mismatch {
        class: row.get("class")?,
        disposition: row.get("disposition")?,
        date: row.get("happened_on")?,
        reference: row.get("reference")?,
        known: row.get("known")?,
        currency: row.get("currency")?,
        in_ledger: row.get::<Option<Amount>>("in_ledger")?,
        in_file: row.get::<Option<Amount>>("in_file")?,
        statement: row.get("statement_name")?,
        explanation: row.get("explanation")?,
        line: None,
    })
}

/// Loads the mismatches that reconciliations raised. The table also holds those of the wallet comparison and
/// of the service itself (`payments`), which are excluded.
fn mismatches(connection: &mut Connection) -> Result<StoredMismatches, DatabaseError> {
    let sql = "SELECT mismatch_id, class, disposition, happened_on, reference, known, currency, in_ledger, in_file, statement_name,
               explanation, closed_at, is_explained FROM mismatch
               WHERE mismatch_id > $1 AND NOT is_closed_by_file AND class <> 'wallet_differs' AND statement_name <> 'payments'
               ORDER BY mismatch_id LIMIT $2";
    let mut stored = StoredMismatches::default();
    for_each_row(connection, sql, &[("mismatch_id", "".into())], &[], |row| {
        let id: String = row.get("mismatch_id")?;
        stored.explained.extend(row.get::<bool>("is_explained")?.then(|| id.clone()));
        match (row.get::<Disposition>("disposition")?.is_open(), row.get::<Option<String>>("closed_at")?) {
            (true, None) => stored.open.push((id, mismatch(row)?)),
            (true, Some(_)) => stored.closed_by_people.push(id),
            (false, _) => stored.automatic.push(id),
        }
        Ok(())
    })?;
    stored.stand_ins = connection.column(
        "SELECT mismatch_id FROM mismatch WHERE statement_name = 'wallet' AND class <> 'wallet_differs' AND NOT is_explained
         AND mismatch_id NOT IN (SELECT mismatch_id FROM open_line WHERE mismatch_id IS NOT NULL)",
        &[],
    )?;
    stored.open.sort_by_cached_key(|(_, mismatch)| mismatch.date);
    Ok(stored)
}

fn bookings(connection: &mut Connection) -> Result<Vec<Booking>, DatabaseError> {
    let sql = "SELECT b.booking_id, m.class, m.disposition, m.happened_on, m.reference, m.known, m.currency, m.in_ledger, m.in_file,
               m.statement_name, m.explanation, m.mismatch_id, b.amount, b.currency AS booked_currency FROM booking b JOIN mismatch m ON m.mismatch_id = b.mismatch_id
               WHERE b.booking_id > $1 AND b.reverses IS NULL AND b.booking_status IN ('PENDING', 'DONE') AND m.statement_name <> 'payments'
               AND NOT EXISTS (SELECT 1 FROM booking r WHERE r.mismatch_id = b.mismatch_id AND r.reverses = b.booking_id
                               AND r.booking_status IN ('PENDING', 'DONE'))
               ORDER BY b.booking_id LIMIT $2";
    let mut bookings = Vec::new();
    for_each_row(connection, sql, &[("booking_id", "".into())], &[], |row| {
        bookings.push(Booking {
            id: row.get("booking_id")?,
            mismatch: mismatch(row)?,
            mismatch_id: row.get("mismatch_id")?,
            amount: row.get("amount")?,
            currency: row.get("booked_currency")?,
        });
        Ok(())
    })?;
    Ok(bookings)
}
