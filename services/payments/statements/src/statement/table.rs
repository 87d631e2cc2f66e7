//! Reads CSV as providers export it and spreadsheets save it. The header gives the separator and the number of
//! columns. Titles above it and empty rows are skipped, but nothing that looks like data.

use super::spelling::{self, DecimalSign, Spelling, clean};
use super::text::{MAX_LINE_LEN, Text};
use super::{Amount, Currency, StatementError};
use csv::{ReaderBuilder, StringRecord};
use jiff::civil::Date;
use std::io::Read;

/// Separators that spreadsheets use.
const SEPARATORS: [u8; 4] = *b",;\t|";
/// How many leading rows are searched for the header.
const HEADER_ROWS: usize = 50;
/// A row above the header with this many filled cells is data. A title has a name and at most a value.
const CELLS_OF_DATA: usize = 3;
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
    /// Whether the format's specification says that numbers have a decimal point.
    has_decimal_points: bool,
}

/// A row with its line in the file.
#[derive(Debug)]
pub struct Row {
    /// The line in which it begins.
    pub line: usize,
    cells: StringRecord,
    spelling: Spelling,
    has_decimal_points: bool,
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
            Some(Self { columns, separator, has_decimal_points: false })
        })
    }

    /// Marks a provider's report, in which `1.250` has a decimal point. That no longer holds if a spreadsheet has
    /// saved it with another separator.
    pub(super) fn of_provider(self) -> Self {
        Self { has_decimal_points: self.separator == b',', ..self }
    }

    /// Calls `visit` with each row below the header. Returns a description of how the file was read.
    ///
    /// # Errors
    /// `visit` fails, a row is malformed, or the last row is truncated.
    pub fn for_each_row(
        &self,
        text: &mut Text<'_>,
        mut visit: impl FnMut(&Row) -> Result<(), StatementError>,
    ) -> Result<String, StatementError> {
        let (spelling, encoding, end) = (text.spelling, text.encoding_name(), format!("\n{END_MARK}"));
        let mut records = reader(text.reader()?.chain(end.as_bytes()).take(MAX_LINE_LEN), self.separator);
        let mut row = Row {
            line: 0,
            cells: StringRecord::new(),
            spelling,
            has_decimal_points: self.has_decimal_points,
        };
        let (mut header, mut titles, columns) = (None, Vec::new(), self.columns.len());
        loop {
            let has_row = records.read_record(&mut row.cells).map_err(csv_error)?;
            let line = row.cells.position().map_or(0, csv::Position::line);
            row.line = usize::try_from(line).unwrap_or(usize::MAX);
            let filled = row.cells.iter().filter(|cell| !cell.trim().is_empty()).count();
            if !has_row || records.get_ref().limit() == 0 {
                return Err(
                    row.error("this row is longer than a megabyte: look for a quote that is not closed")
                );
            } else if row.cells.as_slice() == END_MARK {
                break;
            } else if row.cells.as_slice().ends_with(END_MARK) {
                return Err(
                    row.error("a quote is not closed, or the file was cut off within this row: get it again")
                );
            } else if row.cells.iter().map(normalize).eq(self.columns.iter().map(String::as_str)) {
                header = header.or(Some(row.line));
            } else if filled > 0 && header.is_none() {
                if filled >= CELLS_OF_DATA.min(columns) {
                    return Err(row.error("this row looks like data, but stands above the header: move the header up, or remove the row"));
                }
                titles.push(format!(", without line {line} ({:.40})", row.cells.as_slice()));
            } else if filled > 0 && row.cells.len() != columns {
                return Err(row.error(format!(
                    "this row has {} cells, and the header {columns}: put quotes around a cell that contains the separator, remove a note, \
                     or get the file again if it was cut off",
                    row.cells.len()
                )));
            } else if filled > 0 {
                visit(&row)?;
            }
            records.get_mut().set_limit(MAX_LINE_LEN);
        }
        Ok(format!("{encoding}, separated by {:?}{}", char::from(self.separator), titles.concat()))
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

    /// The columns after the last one with a title.
    pub fn untitled_columns(&self) -> impl Iterator<Item = Column> {
        (0..self.columns.len()).rev().take_while(|index| self.columns[*index].is_empty()).map(Column)
    }

    /// The columns whose normalised title contains `part`.
    pub fn columns_with<'a>(&'a self, part: &'a str) -> impl Iterator<Item = Column> + 'a {
        let columns = self.columns.iter().enumerate();
        columns.filter(move |(_, column)| column.contains(part)).map(|(index, _)| Column(index))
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

impl Row {
    /// An error in this row.
    pub fn error(&self, cause: impl Into<String>) -> StatementError {
        StatementError::at(self.line, cause)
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
    pub fn amount(&self, column: Option<Column>, currency: Currency) -> Result<Amount, StatementError> {
        let Some(plain) = self.decimal(column, currency.code(), currency.digits())? else {
            return Ok(Amount::ZERO);
        };
        Amount::parse(&plain).map_err(|error| self.error(format!("{:?}: {error}", self.text(column))))
    }

    /// The amount in a column that every row must fill.
    ///
    /// # Errors
    /// The cell is empty, or not a valid amount.
    pub fn required_amount(
        &self,
        column: Option<Column>,
        currency: Currency,
    ) -> Result<Amount, StatementError> {
        if spelling::is_blank(self.text(column)) {
            return Err(self.error("this row has no amount: fill it in, or remove the row"));
        }
        self.amount(column, currency)
    }

    /// The number in a column in the form `-1234.56`, for a currency with any number of `decimals`. The cell may
    /// contain the code or the symbol of `currency`. Returns `None` if the column is absent or the cell is empty.
    ///
    /// # Errors
    /// The cell is not a number, or can be read in two ways.
    pub fn decimal(
        &self,
        column: Option<Column>,
        currency: &str,
        decimals: usize,
    ) -> Result<Option<String>, StatementError> {
        let text = self.text(column);
        let is_as_specified = self.has_decimal_points && text.matches(['.', ',']).eq(["."]);
        let sign = self.spelling.decimal_sign.or(is_as_specified.then_some(DecimalSign::Point));
        let number =
            (!spelling::is_blank(text)).then(|| spelling::parse_decimal(text, sign, (currency, decimals)));
        number.transpose().map_err(|cause| self.error(cause))
    }

    /// The date in a column, with its time of day if it has one.
    ///
    /// # Errors
    /// The cell is not a valid date or time, or can be read in two ways.
    pub fn time(
        &self,
        column: Option<Column>,
        zone: &jiff::tz::TimeZone,
    ) -> Result<jiff::Timestamp, StatementError> {
        spelling::parse_time(self.text(column), self.spelling.date_order, zone)
            .map_err(|cause| self.error(cause))
    }

    /// The date in a column.
    ///
    /// # Errors
    /// The cell is not a valid date, or can be read in two ways.
    pub fn date(&self, column: Option<Column>) -> Result<Date, StatementError> {
        spelling::parse_date(self.text(column), self.spelling.date_order).map_err(|cause| self.error(cause))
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
        let mut text = Text::open(&mut source, Spelling::default())?;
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

    #[test]
    fn a_row_that_does_not_fit_the_header_is_rejected() {
        for (text, cause) in [
            ("a,1\nid,amount\nb,2\n".to_owned(), "line 1: this row looks like data"),
            ("id,amount,note\na,1,234.50,\n".to_owned(), "line 2: this row has 4 cells, and the header 3"),
            (format!("id,amount\n{},1\n", "x".repeat(5_000_000)), "line 2: this row is longer"),
        ] {
            let error = rows(&text).expect_err(cause).to_string();
            assert!(error.starts_with(cause), "{error}");
        }
    }
}
