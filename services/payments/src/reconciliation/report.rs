//! The outcome of a reconciliation for people, programs and spreadsheets.

use super::{Mismatch, Outcome};
use crate::statement::Statement;
use crate::statement::continuity::Sorted;
use serde_json::{Value, json};
use std::fmt::Write as _;

/// The outcome as text.
#[must_use]
pub fn text(sorted: &Sorted, outcome: &Outcome) -> String {
    let mut text = String::new();
    for statement in &sorted.fresh {
        let _ = writeln!(text, "{}", describe(statement));
    }
    for statement in &sorted.repeated {
        let _ = writeln!(text, "{}: read before, not counted again", describe(statement));
    }
    for mismatch in &outcome.mismatches {
        let _ = writeln!(text, "{}", describe_mismatch(mismatch));
    }
    let open = outcome.mismatches.iter().filter(|mismatch| mismatch.disposition.is_open()).count();
    let _ = writeln!(
        text,
        "{} lines: {} explained, {} read before, {} corrected, {open} to look at",
        outcome.lines,
        outcome.explained,
        outcome.repeated,
        outcome.mismatches.len() - open,
    );
    text
}

fn describe(statement: &Statement) -> String {
    let balance = |balance: Option<crate::statement::Balance>| {
        balance.map_or("?".to_owned(), |balance| balance.amount.to_text(statement.currency))
    };
    let balances = if statement.opening.is_none() && statement.closing.is_none() {
        "without balances: whether lines are missing at its end cannot be told".to_owned()
    } else {
        format!("{} to {}", balance(statement.opening), balance(statement.closing))
    };
    format!(
        "{} {} {}: {} lines, {} {balances}",
        statement.format.name(),
        statement.account,
        statement.name,
        statement.lines.len(),
        statement.currency
    )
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

/// The outcome as JSON.
#[must_use]
pub fn json(sorted: &Sorted, outcome: &Outcome) -> Value {
    let statement = |statement: &Statement| {
        let amount = |balance: Option<crate::statement::Balance>| {
            balance.map(|balance| balance.amount.to_text(statement.currency))
        };
        json!({
            "format": statement.format.name(),
            "account": statement.account,
            "name": statement.name,
            "currency": statement.currency.code(),
            "opening": amount(statement.opening),
            "closing": amount(statement.closing),
            "lines": statement.lines.len(),
        })
    };
    let posting = |posting: &super::Posting| {
        let leg = |(account, amount): &(String, crate::money::Amount)| json!({"account": account, "amount": amount.to_text(posting.currency)});
        json!({
            "transaction_id": posting.transaction_id,
            "currency": posting.currency.code(),
            "legs": posting.legs.iter().map(leg).collect::<Vec<_>>(),
            "reason": posting.reason,
        })
    };
    json!({
        "statements": sorted.fresh.iter().map(statement).collect::<Vec<_>>(),
        "read_before": sorted.repeated.iter().map(statement).collect::<Vec<_>>(),
        "lines": outcome.lines,
        "explained": outcome.explained,
        "lines_read_before": outcome.repeated,
        "mismatches": outcome.mismatches.iter().map(mismatch_json).collect::<Vec<_>>(),
        "postings": outcome.postings.iter().map(posting).collect::<Vec<_>>(),
        "all_explained": outcome.is_explained(),
    })
}

fn mismatch_json(mismatch: &Mismatch) -> Value {
    let amount =
        |amount: Option<crate::money::Amount>| amount.map(|amount| amount.to_text(mismatch.currency));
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

/// The mismatches as a table for spreadsheets.
///
/// # Errors
/// Never, since it writes into memory; the CSV writer's type has one.
pub fn csv(outcome: &Outcome) -> Result<Vec<u8>, csv::Error> {
    csv_of(&outcome.mismatches)
}

/// Mismatches as a table for spreadsheets.
///
/// # Errors
/// As [`csv`].
pub fn csv_of(mismatches: &[Mismatch]) -> Result<Vec<u8>, csv::Error> {
    let mut writer = csv::Writer::from_writer(Vec::new());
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
        let amount = |amount: Option<crate::money::Amount>| {
            amount.map_or(String::new(), |amount| amount.to_text(mismatch.currency))
        };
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
    writer.into_inner().map_err(|error| csv::Error::from(error.into_error()))
}

/// Keeps a spreadsheet from taking a text for a formula.
pub(crate) fn as_text(text: &str) -> String {
    if text.starts_with(['=', '+', '-', '@', '\t', '\r', '\n']) {
        format!("'{text}")
    } else {
        text.to_owned()
    }
}
