//! Formats a reconciliation's outcome as text, JSON or CSV.

use super::{Mismatch, Outcome, Posting, ReadStatement, Reading};
use payments_values::money::Amount;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};
use std::io::{self, Write};

/// Writes the outcome as text.
///
/// # Errors
/// Writing to `out` fails.
pub fn text(outcome: &Outcome, out: &mut dyn Write) -> io::Result<()> {
    for (reading, note) in [
        (Reading::Fresh, ""),
        (Reading::Repeated, ": read before, not counted again"),
        (Reading::Replaced, ": corrected or deleted by the bank, not counted"),
    ] {
        for statement in with_reading(outcome, reading) {
            writeln!(out, "{}{note}", describe(statement))?;
        }
    }
    for mismatch in &outcome.mismatches {
        writeln!(out, "{}", describe_mismatch(mismatch))?;
    }
    if outcome.resolved > 0 {
        writeln!(out, "earlier mismatches closed: {}", outcome.resolved)?;
    }
    let open = outcome.mismatches.iter().filter(|mismatch| mismatch.disposition.is_open()).count();
    writeln!(
        out,
        "{} lines: {} explained, {} read before, {} corrected, {open} to look at",
        outcome.lines,
        outcome.explained,
        outcome.repeated,
        outcome.mismatches.len() - open,
    )
}

fn with_reading(outcome: &Outcome, reading: Reading) -> impl Iterator<Item = &ReadStatement> + Clone {
    outcome.statements.iter().filter(move |statement| statement.reading == reading)
}

fn describe(ReadStatement { summary, lines, .. }: &ReadStatement) -> String {
    let balance =
        |amount: Option<Amount>| amount.map_or("?".to_owned(), |amount| amount.to_text(summary.currency));
    let balances = if summary.opening.is_none() && summary.closing.is_none() {
        "without balances that would show a truncated file".to_owned()
    } else {
        format!("{} to {}", balance(summary.opening), balance(summary.closing))
    };
    // A provider report's account may just be the provider's name, so avoid printing it twice.
    let (format, title) = (format!("{} ", summary.format.name()), summary.title());
    format!("{format}{}: {lines} lines, {} {balances}", title.trim_start_matches(&format), summary.currency)
}

fn describe_mismatch(mismatch: &Mismatch) -> String {
    let Mismatch { class, disposition, date, reference, currency, explanation, .. } = mismatch;
    let amount = mismatch
        .in_file
        .or(mismatch.in_ledger)
        .map_or(String::new(), |amount| format!(" {} {currency}", amount.to_text(*currency)));
    let line = mismatch.line.map_or(String::new(), |line| format!(" line {line}"));
    let (class, disposition) = (class.name(), disposition.name());
    format!("{disposition} {class}: {date} {reference}{amount} ({}{line}): {explanation}", mismatch.statement)
}

/// Serialises an iterator as a JSON array without collecting it first.
struct Array<I>(I);

impl<I: Iterator<Item = Value> + Clone> Serialize for Array<I> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.clone())
    }
}

/// Writes the outcome as JSON.
///
/// # Errors
/// Writing to `out` fails.
pub fn json(outcome: &Outcome, out: &mut dyn Write) -> io::Result<()> {
    use serde::ser::SerializeMap;
    let statements = |reading| Array(with_reading(outcome, reading).map(statement_json));
    let mut serializer = serde_json::Serializer::pretty(&mut *out);
    let mut object = serializer.serialize_map(None)?;
    object.serialize_entry("all_explained", &outcome.is_explained())?;
    object.serialize_entry("explained", &outcome.explained)?;
    object.serialize_entry("lines", &outcome.lines)?;
    object.serialize_entry("lines_read_before", &outcome.repeated)?;
    object.serialize_entry("mismatches", &Array(outcome.mismatches.iter().map(mismatch_json)))?;
    object.serialize_entry("mismatches_closed", &outcome.resolved)?;
    object.serialize_entry("postings", &Array(outcome.postings.iter().map(posting_json)))?;
    object.serialize_entry("read_before", &statements(Reading::Repeated))?;
    object.serialize_entry("replaced", &statements(Reading::Replaced))?;
    object.serialize_entry("statements", &statements(Reading::Fresh))?;
    object.end()?;
    writeln!(out)
}

fn statement_json(ReadStatement { summary, lines, .. }: &ReadStatement) -> Value {
    let amount = |amount: Option<Amount>| amount.map(|amount| amount.to_text(summary.currency));
    json!({
        "format": summary.format.name(),
        "account": summary.account,
        "name": summary.name,
        "currency": summary.currency.code(),
        "opening": amount(summary.opening),
        "closing": amount(summary.closing),
        "lines": lines,
    })
}

fn posting_json(posting: &Posting) -> Value {
    let leg = |(account, amount): &(String, Amount)| json!({"account": account, "amount": amount.to_text(posting.currency)});
    json!({
        "transaction_id": posting.transaction_id,
        "currency": posting.currency.code(),
        "legs": posting.legs.iter().map(leg).collect::<Vec<_>>(),
        "reason": posting.reason,
    })
}

fn mismatch_json(mismatch: &Mismatch) -> Value {
    let amount = |amount: Option<Amount>| amount.map(|amount| amount.to_text(mismatch.currency));
    json!({
        "id": mismatch.id(),
        "class": mismatch.class.name(),
        "disposition": mismatch.disposition.name(),
        "statement": mismatch.statement,
        "line": mismatch.line,
        "date": mismatch.date.to_string(),
        "reference": mismatch.reference,
        "known": mismatch.known,
        "currency": mismatch.currency.code(),
        "in_ledger": amount(mismatch.in_ledger),
        "in_file": amount(mismatch.in_file),
        "explanation": mismatch.explanation,
    })
}

/// Writes mismatches as CSV for spreadsheets.
///
/// # Errors
/// Writing to `out` fails.
pub fn csv(mismatches: &[Mismatch], out: &mut dyn Write) -> io::Result<()> {
    write_table(mismatches, csv::Writer::from_writer(out)).map_err(|error| match error.into_kind() {
        csv::ErrorKind::Io(error) => error,
        other => io::Error::other(format!("{other:?}")),
    })
}

fn write_table(mismatches: &[Mismatch], mut writer: csv::Writer<&mut dyn Write>) -> csv::Result<()> {
    writer.write_record([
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
        "explanation",
    ])?;
    for mismatch in mismatches {
        let amount =
            |amount: Option<Amount>| amount.map_or(String::new(), |amount| amount.to_text(mismatch.currency));
        writer.write_record([
            mismatch.class.name(),
            mismatch.disposition.name(),
            &mismatch.date.to_string(),
            &as_text(&mismatch.reference),
            &as_text(mismatch.known.as_deref().unwrap_or_default()),
            mismatch.currency.code(),
            &amount(mismatch.in_ledger),
            &amount(mismatch.in_file),
            &as_text(&mismatch.statement),
            &mismatch.line.map_or(String::new(), |line| line.to_string()),
            &as_text(&mismatch.explanation),
        ])?;
    }
    Ok(writer.flush()?)
}

/// Prevents CSV formula injection by prefixing an apostrophe to text that a spreadsheet would evaluate.
#[must_use]
pub fn as_text(text: &str) -> String {
    if text.starts_with(['=', '+', '-', '@', '\t', '\r', '\n']) {
        format!("'{text}")
    } else {
        text.to_owned()
    }
}
