//! Aligns the tables that consoles print.

use std::io::Write as _;
use tabwriter::TabWriter;

/// Joins rows of tab-separated cells into a table, each column as wide as its widest cell.
///
/// # Panics
/// Never: it writes to memory, and adds only spaces to the text.
#[must_use]
pub fn align(rows: impl IntoIterator<Item = String>) -> String {
    let mut table = TabWriter::new(Vec::new());
    rows.into_iter()
        .try_for_each(|row| writeln!(table, "{}", row.trim_end()))
        .expect("memory takes every write");
    String::from_utf8(table.into_inner().expect("memory takes every write")).expect("the rows are text")
}
