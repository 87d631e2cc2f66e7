//! Writes CSV that is safe to open in a spreadsheet: text is never evaluated as a formula, and ids are never
//! converted to numbers.

use crate::money::{Amount, Currency};
use crate::reconciliation::report;

/// Makes spreadsheets read a file as UTF-8.
pub(crate) const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// A CSV cell that has been escaped for spreadsheets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cell(String);

impl Cell {
    /// A text cell, escaped against formula injection, so untrusted input is safe.
    pub(crate) fn text(text: impl AsRef<str>) -> Self {
        Self(report::as_text(text.as_ref()))
    }

    /// An id cell. An id that looks numeric is marked as text, so that a spreadsheet does not round it or
    /// drop leading zeros.
    pub(crate) fn id(id: impl AsRef<str>) -> Self {
        let id = id.as_ref();
        let is_number = id.bytes().all(|b| b.is_ascii_digit() || matches!(b, b'e' | b'E' | b'.'));
        if is_number && !id.is_empty() { Self(format!("'{id}")) } else { Self::text(id) }
    }

    /// An amount cell, or an empty cell for `None`. A leading minus is not escaped, so negative amounts stay
    /// numeric.
    pub(crate) fn amount(amount: impl Into<Option<Amount>>, currency: Currency) -> Self {
        Self(amount.into().map_or(String::new(), |amount| amount.to_text(currency)))
    }
}

/// The row with the names of the columns.
pub(crate) fn header(names: &[&str]) -> Vec<u8> {
    rows([names.iter().map(Cell::text).collect()])
}

/// Rows as CSV. The results of several calls can be concatenated.
pub(crate) fn rows(rows: impl IntoIterator<Item = Vec<Cell>>) -> Vec<u8> {
    let mut writer = csv::WriterBuilder::new().flexible(true).from_writer(Vec::new());
    for row in rows {
        writer.write_record(row.iter().map(|cell| &cell.0)).expect("a vector takes rows of any length");
    }
    writer.into_inner().expect("a vector takes all bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spreadsheet_gets_text_and_numbers_but_no_formulas() {
        let euro = Currency::from_code("EUR").unwrap();
        let mut row = ["=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "a,b", "a\"b"].map(Cell::text).to_vec();
        row.extend(["0012", "1e5", "c-1", "-c", ""].map(Cell::id));
        row.push(Cell::amount(Amount::parse("-12.5").unwrap(), euro));
        assert_eq!(
            String::from_utf8(rows([row])).unwrap(),
            "'=1+1,'+1,'-1,'@SUM(A1),'\t=1,\"a,b\",\"a\"\"b\",'0012,'1e5,c-1,'-c,,-12.50\n"
        );
    }
}
