//! Writes CSV (RFC 4180) in which a spreadsheet reads text as text.

use csv::{Terminator, WriterBuilder};
use std::io::{self, Write};

/// A header row and the rows below it.
#[must_use]
pub fn table(titles: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_table(&mut bytes, titles, rows).expect("a vector takes all bytes");
    bytes
}

/// Writes a header row and the rows below it, as they come.
///
/// # Errors
/// Those of `to`.
pub fn write_table(
    to: impl Write,
    titles: &[&str],
    rows: impl IntoIterator<Item = Vec<String>>,
) -> io::Result<()> {
    // In many countries spreadsheets split at semicolons, so an unquoted one could begin a formula. The writer quotes
    // every cell that contains its comment character.
    let mut writer =
        WriterBuilder::new().terminator(Terminator::CRLF).comment(Some(b';')).flexible(true).from_writer(to);
    writer.write_record(titles)?;
    for row in rows {
        writer.write_record(row.into_iter().map(without_formula))?;
    }
    writer.flush()
}

/// Prefixes an apostrophe to a cell that a spreadsheet would evaluate as a formula.
fn without_formula(text: String) -> String {
    let digits = text.strip_prefix('-').unwrap_or(&text);
    let is_number = digits.starts_with(|c: char| c.is_ascii_digit())
        && digits.chars().all(|c| c.is_ascii_digit() || c == '.');
    if !is_number && text.starts_with(['=', '+', '-', '@', '\t', '\r', '\n', '|', '%', '\'']) {
        format!("'{text}")
    } else {
        text
    }
}
