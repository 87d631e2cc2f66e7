//! Writes CSV (RFC 4180) in which a spreadsheet reads text as text.

use csv::{Terminator, WriterBuilder};

/// A header row and the rows below it.
#[must_use]
pub fn table(titles: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> Vec<u8> {
    // In many countries spreadsheets split at semicolons, so an unquoted one could begin a formula. The writer quotes
    // every cell that contains its comment character.
    let mut writer = WriterBuilder::new()
        .terminator(Terminator::CRLF)
        .comment(Some(b';'))
        .flexible(true)
        .from_writer(Vec::new());
    writer.write_record(titles).expect("a vector takes rows of any length");
    for row in rows {
        writer.write_record(row.into_iter().map(without_formula)).expect("a vector takes rows of any length");
    }
    writer.into_inner().expect("a vector takes all bytes")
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
