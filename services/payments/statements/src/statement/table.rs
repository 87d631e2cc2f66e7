//! A tolerant CSV reader for files that providers export or spreadsheets re-save. It accepts several
//! separators, rows above the header, any column order, and blank rows.

use super::spelling::{
    self, Cell, DateOrder, DateOrderFinder, DecimalSign, DecimalSignFinder, Spelling, clean,
};
use super::text::Text;
use super::{Amount, Currency, StatementError};
use csv::{ReaderBuilder, StringRecord};
use jiff::civil::Date;
use std::io::Read;

/// Separators that spreadsheets use.
const SEPARATORS: [u8; 4] = *b",;\t|";
/// How many leading rows are searched for the header.
const HEADER_ROWS: usize = 50;
/// A sentinel row appended to the input to detect truncation: an unclosed quote absorbs it into the last
/// cell. Valid files never contain this character.
const END_MARK: &str = "\0";

/// The alternative names of one column, in the form that [`normalize`] produces.
pub type Names = &'static [&'static str];

/// A table whose header is known.
#[derive(Debug)]
pub struct Table {
    columns: Vec<String>,
    separator: u8,
}

/// A row with its line in the file.
#[derive(Debug)]
pub struct Row {
    /// The line in which it begins.
    pub line: usize,
    cells: StringRecord,
}

/// Reduces a column title to lower-case letters and digits, since case, spacing and punctuation differ
/// between reports.
#[must_use]
pub fn normalize(title: &str) -> String {
    title.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

fn reader<R: Read>(text: R, separator: u8) -> csv::Reader<R> {
    ReaderBuilder::new().delimiter(separator).flexible(true).has_headers(false).from_reader(text)
}

impl Table {
    /// Finds the table whose header has all of these columns. `None` if there is none.
    #[must_use]
    pub fn find(text: &Text<'_>, required: &[Names]) -> Option<Self> {
        SEPARATORS.into_iter().find_map(|separator| {
            let records = reader(text.head().as_bytes(), separator).into_records().take(HEADER_ROWS);
            let mut rows =
                records.filter_map(Result::ok).map(|record| record.iter().map(normalize).collect());
            let columns = rows.find(|titles: &Vec<String>| {
                required.iter().all(|names| titles.iter().any(|title| names.contains(&title.as_str())))
            })?;
            Some(Self { columns, separator })
        })
    }

    /// Calls `visit` with each row below the header.
    ///
    /// # Errors
    /// `visit` fails, a row is malformed, or the last row is truncated.
    pub fn for_each_row(
        &self,
        text: &mut Text<'_>,
        mut visit: impl FnMut(&Row) -> Result<(), StatementError>,
    ) -> Result<(), StatementError> {
        let cut_off =
            |line| StatementError::at(line, "the file ends within this row, it was cut off: get it again");
        let end = format!("\n{END_MARK}");
        let mut records = reader(text.reader()?.chain(end.as_bytes()), self.separator);
        let mut row = Row { line: 0, cells: StringRecord::new() };
        let (mut is_below_header, mut previous_len, mut short_row) = (false, self.columns.len(), None);
        while records.read_record(&mut row.cells).map_err(csv_error)? {
            let line = row.cells.position().map_or(0, csv::Position::line);
            row.line = usize::try_from(line).unwrap_or(usize::MAX);
            if row.cells.as_slice() == END_MARK {
                break;
            } else if row.cells.as_slice().ends_with(END_MARK) {
                return Err(cut_off(row.line));
            } else if row.cells.iter().map(normalize).eq(self.columns.iter().map(String::as_str)) {
                is_below_header = true;
            } else if is_below_header && row.cells.iter().any(|cell| !cell.trim().is_empty()) {
                short_row = (row.cells.len() < previous_len).then_some(row.line);
                previous_len = row.cells.len();
                visit(&row)?;
            }
        }
        match short_row {
            Some(line) if !records.get_ref().get_ref().0.is_at_line_start() => Err(cut_off(line)),
            _ => Ok(()),
        }
    }

    /// The first column with one of these names.
    #[must_use]
    pub fn column(&self, names: Names) -> Option<Column> {
        let index = names.iter().find_map(|name| self.columns.iter().position(|column| column == name))?;
        Some(Column(index))
    }

    /// The normalised titles of all columns.
    #[must_use]
    pub fn titles(&self) -> &[String] {
        &self.columns
    }

    /// The columns whose normalised title contains `part`.
    pub fn columns_with<'a>(&'a self, part: &'a str) -> impl Iterator<Item = Column> + 'a {
        let columns = self.columns.iter().enumerate();
        columns.filter(move |(_, column)| column.contains(part)).map(|(index, _)| Column(index))
    }

    /// Infers the file's decimal separator and date order from the given columns, unless `spelling` specifies
    /// them.
    ///
    /// # Errors
    /// The values are ambiguous or contradictory, and `spelling` does not settle the format.
    pub fn conventions(
        &self,
        text: &mut Text<'_>,
        spelling: Spelling,
        amounts: &[Option<Column>],
        currency: impl Fn(&Row) -> Option<Currency>,
        dates: &[Option<Column>],
    ) -> Result<Conventions, StatementError> {
        let (mut signs, mut orders) = (DecimalSignFinder::default(), DateOrderFinder::default());
        let amounts = if spelling.decimal_sign.is_some() { &[] } else { amounts };
        let dates = if spelling.date_order.is_some() { &[] } else { dates };
        self.for_each_row(text, |row| {
            let currency = currency(row);
            amounts.iter().flatten().try_for_each(|column| signs.add(row.cell(*column, currency)))?;
            dates.iter().flatten().try_for_each(|column| orders.add(row.cell(*column, None)))
        })?;
        Ok(Conventions {
            decimal_sign: spelling.decimal_sign.map_or_else(|| signs.finish(), Ok)?,
            date_order: spelling.date_order.map_or_else(|| orders.finish(), Ok)?,
        })
    }
}

fn csv_error(error: csv::Error) -> StatementError {
    let cause = format!("this is not CSV: {error}");
    match error.into_kind() {
        csv::ErrorKind::Io(error) => error.into(),
        _ => StatementError::new(cause),
    }
}

/// A column of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Column(usize);

/// How a file writes numbers and dates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Conventions {
    decimal_sign: DecimalSign,
    date_order: DateOrder,
}

impl Row {
    fn cell(&self, column: Column, currency: Option<Currency>) -> Cell<'_> {
        Cell { line: self.line, text: self.cells.get(column.0).unwrap_or_default(), currency }
    }

    /// All cells as they are written, including any beyond the header's columns.
    pub fn cells(&self) -> impl Iterator<Item = &str> {
        self.cells.iter()
    }

    /// The text in a column; empty if there is none.
    #[must_use]
    pub fn text(&self, column: Option<Column>) -> &str {
        column.and_then(|column| self.cells.get(column.0)).map_or("", clean)
    }

    /// Reads a reference, checking that it has not lost digits.
    ///
    /// # Errors
    /// A spreadsheet has converted it to scientific notation.
    pub fn reference(&self, column: Option<Column>) -> Result<&str, StatementError> {
        let text = self.text(column);
        if spelling::is_shortened(text) {
            return Err(StatementError::at(
                self.line,
                format!(
                    "{text:?}: a spreadsheet has shortened this reference: take the file as it was downloaded"
                ),
            ));
        }
        Ok(text)
    }

    /// The amount in a column, or zero if the column is absent or the cell is empty.
    ///
    /// # Errors
    /// The cell is not a valid amount.
    pub fn amount(
        &self,
        column: Option<Column>,
        currency: Currency,
        conventions: Conventions,
    ) -> Result<Amount, StatementError> {
        let Some(column) = column else { return Ok(Amount::ZERO) };
        spelling::parse_amount(self.cell(column, Some(currency)), conventions.decimal_sign)
    }

    /// The amount in a column that every row must fill.
    ///
    /// # Errors
    /// The cell is empty, or not a valid amount.
    pub fn required_amount(
        &self,
        column: Option<Column>,
        currency: Currency,
        conventions: Conventions,
    ) -> Result<Amount, StatementError> {
        if spelling::is_blank(self.text(column)) {
            return Err(StatementError::at(
                self.line,
                "this row has no amount: fill it in, or remove the row",
            ));
        }
        self.amount(column, currency, conventions)
    }

    /// The number in a column in the form `-1234.56`, for a currency with any number of `decimals`. The cell may
    /// contain the code of `currency`. Returns `None` if the column is absent or the cell is empty.
    ///
    /// # Errors
    /// The cell is not a number.
    pub fn decimal(
        &self,
        column: Option<Column>,
        currency: Option<Currency>,
        decimals: usize,
        conventions: Conventions,
    ) -> Result<Option<String>, StatementError> {
        let cell =
            column.map(|column| self.cell(column, currency)).filter(|cell| !clean(cell.text).is_empty());
        cell.map(|cell| spelling::parse_decimal(cell, conventions.decimal_sign, decimals)).transpose()
    }

    /// The date in a column, with its time of day if it has one.
    ///
    /// # Errors
    /// The cell is not a valid date or time.
    pub fn time(
        &self,
        column: Option<Column>,
        conventions: Conventions,
    ) -> Result<jiff::Timestamp, StatementError> {
        spelling::parse_time(
            Cell { line: self.line, text: self.text(column), currency: None },
            conventions.date_order,
        )
    }

    /// The date in a column.
    ///
    /// # Errors
    /// The cell is not a valid date.
    pub fn date(&self, column: Option<Column>, conventions: Conventions) -> Result<Date, StatementError> {
        let cell = column
            .map_or(Cell { line: self.line, text: "", currency: None }, |column| self.cell(column, None));
        spelling::parse_date(cell, conventions.date_order)
    }

    /// The currency in a column.
    ///
    /// # Errors
    /// The cell is not an ISO 4217 currency code.
    pub fn currency(&self, column: Option<Column>) -> Result<Currency, StatementError> {
        let text = self.text(column);
        if text.is_empty() {
            return Err(StatementError::at(
                self.line,
                "this row has no currency: if it is a total or a note, remove it",
            ));
        }
        Currency::from_code(text)
            .ok_or_else(|| StatementError::at(self.line, format!("{text:?} is not a currency such as USD")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUIRED: &[Names] = &[&["id"], &["amount"]];

    fn rows(text: &str) -> Result<Vec<[String; 2]>, StatementError> {
        let mut source = std::io::Cursor::new(text);
        let mut text = Text::open(&mut source)?;
        let table = Table::find(&text, REQUIRED).ok_or(StatementError::new("no table"))?;
        let columns = [table.column(&["id"]), table.column(&["amount"])];
        let mut rows = Vec::new();
        table.for_each_row(&mut text, |row| {
            rows.push(columns.map(|column| row.text(column).to_owned()));
            Ok(())
        })?;
        Ok(rows)
    }

    #[test]
    fn a_table_is_found_however_it_was_saved() {
        let expected = vec![["a".to_owned(), "1".to_owned()], ["b,c".to_owned(), "2".to_owned()]];
        for text in [
            "id,amount\na,1\n\"b,c\",2\n",
            "\"ID\";\"Amount\"\n\"a\";\"1\"\n\"b,c\";\"2\"",
            "sep=;\nid;amount\na;1\nb,c;2\n",
            "Report of December\n\nid\tamount\na\t1\nb,c\t2\n\n\t\n",
            "Amount|note|Id\n1||a\n2||b,c\n",
        ] {
            assert_eq!(rows(text).as_ref(), Ok(&expected), "{text:?}");
        }
        assert_eq!(rows("ids,amount\n1,2\n"), Err(StatementError::new("no table")));
    }

    #[test]
    fn a_table_that_ends_within_a_row_is_refused() {
        for text in ["id,amount\na,1\nb", "id,amount\na,1\n\"b", "id,amount\na,1\n\"b\nc,2\n"] {
            let error = rows(text).expect_err(text);
            assert!(error.line == Some(3) && error.cause.contains("cut off"), "{error}");
        }
    }
}
