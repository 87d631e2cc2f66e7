//! Splits the database changes of a reconciliation into redo-log steps, and applies them. A step is a JSON
//! array of rows, which one SQL statement applies.

use super::{AskProvider, BATCH, Dialects, open_lines};
use crate::database::{Connection, DatabaseError};
use crate::money::{Amount, Currency};
use crate::reconciliation::history::{Changes, LineId, LineRecord, PayOut, Resolution};
use crate::reconciliation::{Disposition, Mismatch, Outcome, Posting};
use crate::statement::continuity::Summary;
use crate::time::Time;
use serde::Serialize;

/// The number of entries per `ask_provider` step, which schedules a query to the provider about each entry.
/// Doing so locks the entry's checkout, pay-out or dispute. A transaction that locked several could deadlock
/// with the executor, which locks them in a different order.
const ASK_BATCH: u32 = 1;

/// A batch of changes that is applied in one short transaction.
#[derive(Clone, Debug)]
pub struct Step {
    pub(super) kind: &'static str,
    pub(super) rows: String,
}

/// For each kind of step: its name, whether its SQL takes the reconciliation's time as `$2`, and the SQL.
const KINDS: [(&str, bool, Dialects); 9] = [
    (
        "statements",
        true,
        over_rows!(
            "INSERT INTO statement (statement_digest, format, account, currency, statement_name, statement_number, page,
             first_day, last_day, opening_balance, closing_balance, counted, file_created, is_correction, converted_from,
             reconciliation_number, read_at)
             SELECT statement_digest, format, account, currency, statement_name, CAST(statement_number AS BIGINT),
             CAST(page AS BIGINT), first_day, last_day, opening_balance, closing_balance, counted, file_created,
             CAST(is_correction AS BIGINT) = 1, converted_from, CAST(reconciliation_number AS BIGINT), CAST($2 AS TEXT)
             FROM",
            { statement_digest = 0, format = 1, account = 2, currency = 3, statement_name = 4, statement_number = 5,
              page = 6, first_day = 7, last_day = 8, opening_balance = 9, closing_balance = 10, counted = 11,
              file_created = 12, is_correction = 13, converted_from = 14, reconciliation_number = 15 },
            "WHERE TRUE ON CONFLICT DO NOTHING"
        ),
    ),
    (
        "lines",
        false,
        over_rows!(
            "INSERT INTO counted_line (line_id, occurrences, is_itemized, account_day, file_created, fee)
             SELECT line_id, CAST(occurrences AS BIGINT), CAST(is_itemized AS BIGINT) = 1, account_day, file_created, fee
             FROM",
            { line_id = 0, occurrences = 1, is_itemized = 2, account_day = 3, file_created = 4, fee = 5 },
            "WHERE TRUE ON CONFLICT (line_id) DO UPDATE SET occurrences = excluded.occurrences, is_itemized = excluded.is_itemized,
             account_day = excluded.account_day, file_created = excluded.file_created, fee = excluded.fee"
        ),
    ),
    (
        "finished_lines",
        false,
        over_rows!(
            "DELETE FROM open_line WHERE line_key IN (SELECT finished_key FROM",
            { finished_key = 0 },
            ")"
        ),
    ),
    (
        "open_lines",
        false,
        over_rows!(
            "INSERT INTO open_line (line_key, booked_on, mismatch_id, is_closed, content)
             SELECT line_key, booked_on, mismatch_id, CAST(is_closed AS BIGINT) = 1, content FROM",
            { line_key = 0, booked_on = 1, mismatch_id = 2, is_closed = 3, content = 4 },
            "WHERE TRUE ON CONFLICT (line_key) DO UPDATE SET mismatch_id = excluded.mismatch_id, is_closed = excluded.is_closed,
             content = excluded.content"
        ),
    ),
    (
        "settled",
        true,
        over_rows!(
            "INSERT INTO settled_entry (entry_id, settled_at) SELECT entry_id, CAST($2 AS TEXT) FROM",
            { entry_id = 0 },
            "WHERE TRUE ON CONFLICT DO NOTHING"
        ),
    ),
    (
        "pay_outs",
        false,
        over_rows!(
            "INSERT INTO provider_pay_out (pay_out_id, currency, pay_out_references, left_on, stated, itemized,
             is_finished, bank_line, received, is_accepted, withdrawals, mismatch_id, is_in_ledger)
             SELECT pay_out_id, currency, pay_out_references, left_on, stated, itemized, CAST(is_finished AS BIGINT) = 1,
             bank_line, received, CAST(is_accepted AS BIGINT) = 1, CAST(withdrawals AS BIGINT), mismatch_id,
             COALESCE(CAST(is_in_ledger AS BIGINT), 0) = 1 FROM",
            { pay_out_id = 0, currency = 1, pay_out_references = 2, left_on = 3, stated = 4, itemized = 5,
              is_finished = 6, bank_line = 7, received = 8, is_accepted = 9, withdrawals = 10, mismatch_id = 11,
              is_in_ledger = 12 },
            "WHERE TRUE ON CONFLICT (pay_out_id, currency) DO UPDATE SET left_on = excluded.left_on, stated = excluded.stated,
             itemized = excluded.itemized, is_finished = excluded.is_finished, bank_line = excluded.bank_line, received = excluded.received,
             is_accepted = excluded.is_accepted, withdrawals = excluded.withdrawals, mismatch_id = excluded.mismatch_id"
        ),
    ),
    // Staff may have closed the mismatch since it was read. In that case, keep their closing time and reason.
    (
        "resolutions",
        true,
        over_rows!(
            "UPDATE mismatch SET is_explained = CAST(explains AS BIGINT) = 1, is_closed_by_file = is_closed_by_file OR
             closed_at IS NULL, closed_because = CASE WHEN closed_at IS NULL THEN because ELSE closed_because END,
             closed_at = COALESCE(closed_at, CAST($2 AS TEXT)) FROM",
            { id = 0, explains = 1, because = 2 },
            "WHERE mismatch_id = item.id"
        ),
    ),
    (
        "mismatches",
        true,
        over_rows!(
            "INSERT INTO mismatch (mismatch_id, class, disposition, happened_on, reference, known, currency, in_ledger,
             in_file, statement_name, explanation, found_at, closed_at)
             SELECT mismatch_id, class, disposition, happened_on, reference, known, currency, in_ledger, in_file,
             statement_name, explanation, CAST($2 AS TEXT), CASE WHEN CAST(is_open AS BIGINT) = 0 THEN CAST($2 AS TEXT) END
             FROM",
            { mismatch_id = 0, class = 1, disposition = 2, happened_on = 3, reference = 4, known = 5, currency = 6,
              in_ledger = 7, in_file = 8, statement_name = 9, explanation = 10, is_open = 11 },
            "WHERE TRUE ON CONFLICT (mismatch_id) DO UPDATE SET disposition = excluded.disposition, in_ledger = excluded.in_ledger,
             explanation = excluded.explanation, closed_at = excluded.closed_at, closed_because = NULL, is_explained = FALSE,
             is_closed_by_file = FALSE WHERE mismatch.closed_at IS NULL OR mismatch.is_closed_by_file"
        ),
    ),
    // The executor sends these entries to the wallet.
    (
        "postings",
        true,
        over_rows!(
            "INSERT INTO ledger_entry (entry_id, transaction_id, debit_account, credit_account, amount, currency, reason,
             booked_at)
             SELECT transaction_id, transaction_id, debit_account, credit_account, amount, currency, reason,
             CAST($2 AS TEXT) FROM",
            { transaction_id = 0, debit_account = 1, credit_account = 2, amount = 3, currency = 4, reason = 5 },
            "WHERE TRUE ON CONFLICT DO NOTHING"
        ),
    ),
];
const ASK: &str = "ask_provider";

pub(super) fn apply(
    connection: &mut Connection,
    kind: &str,
    rows: String,
    at: Time,
    ask: AskProvider<'_>,
) -> Result<(), DatabaseError> {
    if kind == ASK {
        let entries: Vec<String> = serde_json::from_str(&rows)
            .map_err(|error| DatabaseError::Content(format!("a step: {error}")))?;
        return entries.iter().try_for_each(|entry| ask(connection, entry));
    }
    let known = KINDS.iter().find(|(name, ..)| *name == kind);
    let (_, has_time, sql) = known.ok_or_else(|| DatabaseError::Content(format!("unknown step {kind:?}")))?;
    let parameters = [rows.into(), at.into()];
    connection.execute(sql.of(connection), &parameters[..=usize::from(*has_time)]).map(drop)
}

/// Splits the changes of reconciliation `number` into steps, and passes each to `add`.
///
/// # Errors
/// `add` failed.
pub fn steps(
    outcome: &Outcome,
    mut changes: Changes<'_>,
    number: i64,
    add: &mut dyn FnMut(Step) -> Result<(), DatabaseError>,
) -> Result<(), DatabaseError> {
    // Sort by key, so that each step touches few index pages.
    changes.lines.sort_unstable_by_key(|(id, _)| *id);
    changes.open_lines.sort_by_cached_key(|open| open.key);
    changes.finished_lines.sort_unstable();
    changes.resolutions.sort_by(|(one, _), (other, _)| one.cmp(other));
    let raised = &outcome.mismatches[outcome.earlier_mismatches..];
    let mut mismatches: Vec<(String, &Mismatch)> =
        raised.iter().map(|mismatch| (mismatch.id(), mismatch)).collect();
    mismatches
        .sort_by_cached_key(|(id, _)| id.as_bytes().first_chunk::<8>().copied().map(u64::from_be_bytes));
    let asked = raised.iter().filter(|mismatch| mismatch.disposition == Disposition::AskProvider);
    let settled = changes.settled.iter().map(|entry| [&entry.id]);

    split("statements", changes.statements.iter().map(|summary| statement_row(summary, number)), add)?;
    split("lines", changes.lines.iter().map(|(id, record)| line_row(id, record)), add)?;
    split("finished_lines", changes.finished_lines.iter().map(|key| [key.to_string()]), add)?;
    split("open_lines", changes.open_lines.iter().map(open_lines::to_row), add)?;
    split("settled", settled, add)?;
    split("pay_outs", changes.pay_outs.iter().map(pay_out_row), add)?;
    split(
        "resolutions",
        changes.resolutions.iter().map(|(id, resolution)| resolution_row(id, resolution)),
        add,
    )?;
    split("mismatches", mismatches.iter().map(|(id, mismatch)| mismatch_row(id, mismatch)), add)?;
    split("postings", outcome.postings.iter().map(posting_row), add)?;
    split(ASK, asked.filter_map(|mismatch| mismatch.known.as_deref()), add)
}

fn split(
    kind: &'static str,
    mut rows: impl Iterator<Item = impl Serialize>,
    add: &mut dyn FnMut(Step) -> Result<(), DatabaseError>,
) -> Result<(), DatabaseError> {
    let size = if kind == ASK { ASK_BATCH } else { BATCH };
    loop {
        let batch: Vec<_> = rows.by_ref().take(size as usize).collect();
        if batch.is_empty() {
            return Ok(());
        }
        add(Step {
            kind,
            rows: serde_json::to_string(&batch).expect("rows have no maps with other keys than strings"),
        })?;
    }
}

fn text(amount: Option<Amount>, currency: Currency) -> Option<String> {
    amount.map(|amount| amount.to_text(currency))
}

fn statement_row(summary: &Summary, number: i64) -> impl Serialize {
    let converted_from: Vec<&str> = summary.converted_from.iter().map(Currency::code).collect();
    (
        &summary.key,
        summary.format.name(),
        &summary.account,
        summary.currency.code(),
        &summary.name,
        summary.number.map(|number| number.number),
        summary.number.and_then(|number| number.page),
        summary.first.to_string(),
        summary.last.to_string(),
        text(summary.opening, summary.currency),
        text(summary.closing, summary.currency),
        text(summary.counted, summary.currency),
        &summary.created,
        u8::from(summary.replaces),
        converted_from.join(" "),
        number,
    )
}

fn line_row(id: &LineId, record: &LineRecord) -> impl Serialize {
    let revisable = record.revisable.as_ref();
    (
        id.to_string(),
        record.count,
        u8::from(record.is_itemized),
        revisable.map(|line| line.day.to_string()),
        revisable.map(|line| line.created.join(",")),
        revisable.map(|line| line.fee.to_plain_text()),
    )
}

fn pay_out_row(pay_out: &PayOut) -> impl Serialize {
    let (bank_line, received) = pay_out.arrival.unzip();
    (
        &pay_out.id,
        pay_out.currency.code(),
        pay_out.references.join("\n"),
        pay_out.date.to_string(),
        text(pay_out.stated, pay_out.currency),
        pay_out.itemized.to_text(pay_out.currency),
        u8::from(pay_out.is_finished),
        bank_line.map(|key| key.to_string()),
        text(received, pay_out.currency),
        u8::from(pay_out.is_accepted),
        pay_out.withdrawals,
        &pay_out.mismatch,
        u8::from(pay_out.is_in_ledger),
    )
}

fn resolution_row(id: &str, resolution: &Resolution) -> impl Serialize {
    match resolution {
        Resolution::Explained => (id, 1, "a later reconciliation explained it"),
        Resolution::Superseded => (id, 0, "a later reconciliation replaced it by another mismatch"),
    }
}

fn mismatch_row<'a>(id: &'a str, mismatch: &'a Mismatch) -> impl Serialize {
    (
        id,
        mismatch.class.name(),
        mismatch.disposition.name(),
        mismatch.date.to_string(),
        &mismatch.reference,
        &mismatch.known,
        mismatch.currency.code(),
        text(mismatch.in_ledger, mismatch.currency),
        text(mismatch.in_file, mismatch.currency),
        &mismatch.statement,
        &mismatch.explanation,
        u8::from(mismatch.disposition.is_open()),
    )
}

fn posting_row(posting: &Posting) -> impl Serialize {
    let [(first, amount), (second, _)] = &posting.legs;
    // The leg with the negative amount is the debit account.
    let (debit, credit) = if amount.is_negative() { (first, second) } else { (second, first) };
    let currency = &posting.currency;
    (
        &posting.transaction_id,
        debit,
        credit,
        amount.abs().to_text(*currency),
        currency.code(),
        &posting.reason,
    )
}
