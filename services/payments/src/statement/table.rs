//! Tables in CSV, as providers write and spreadsheets save them: any separator, rows above the header, columns in
//! any order, blank rows.

use super::spelling::{self, Cell, DateOrder, DecimalSign, Spelling, clean};
use super::{Amount, Currency, StatementError};
use csv::{ReaderBuilder, StringRecord};
use jiff::civil::Date;

/// Separators that spreadsheets use.
const SEPARATORS: [u8; 4] = *b",;\t|";
/// Rows in which the header is looked for.
const HEADER_ROWS: usize = 50;

/// The names of a column, in the spelling of [`normalize`].
pub type Names = &'static [&'static str];

/// A table whose header is known.
#[derive(Debug)]
pub struct Table {
    columns: Vec<String>,
    /// The titles as they are written.
    titles: Vec<String>,
    rows: Vec<Row>,
}

/// A row with its line in the file.
#[derive(Debug)]
pub struct Row {
    /// The line in which it begins.
    pub line: usize,
    cells: StringRecord,
}

/// A column's name without everything that differs between reports: case, blanks, underlines, brackets.
#[must_use]
pub fn normalize(title: &str) -> String {
    title.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

fn reader(text: &str, separator: u8) -> csv::Reader<&[u8]> {
    ReaderBuilder::new().delimiter(separator).flexible(true).has_headers(false).from_reader(text.as_bytes())
}

impl Table {
    /// Finds the table whose header has all of these columns. `None` if there is none.
    ///
    /// # Errors
    /// A row is malformed, or the last one is cut off.
    pub fn find(text: &str, required: &[Names]) -> Result<Option<Self>, StatementError> {
        let header = SEPARATORS.iter().find_map(|separator| {
            let records = reader(text, *separator).into_records().take(HEADER_ROWS);
            let header = records.filter_map(Result::ok).find(|record| {
                let titles: Vec<String> = record.iter().map(normalize).collect();
                required.iter().all(|names| titles.iter().any(|title| names.contains(&title.as_str())))
            })?;
            Some((*separator, header))
        });
        let Some((separator, header)) = header else { return Ok(None) };
        let titles: Vec<String> = header.iter().map(|title| title.trim().to_owned()).collect();
        let columns: Vec<String> = titles.iter().map(|title| normalize(title)).collect();
        let mut rows = Vec::new();
        let below = header.position().map_or(0, csv::Position::record);
        for record in reader(text, separator).into_records() {
            let cells = record.map_err(|error| StatementError::new(format!("this is no CSV: {error}")))?;
            let position = cells.position().expect("the reader sets it");
            let is_blank = cells.iter().all(|cell| cell.trim().is_empty());
            let is_repeated_header = cells.iter().map(normalize).eq(columns.iter().cloned());
            if position.record() > below && !is_blank && !is_repeated_header {
                let line = usize::try_from(position.line()).unwrap_or(usize::MAX);
                rows.push(Row { line, cells });
            }
        }
        let table = Self { columns, titles, rows };
        table.check_end(text, separator)?;
        Ok(Some(table))
    }

    /// Refuses a table that ends within a row.
    fn check_end(&self, text: &str, separator: u8) -> Result<(), StatementError> {
        let Some((last, others)) = self.rows.split_last() else { return Ok(()) };
        let usual = others.last().map_or(self.columns.len(), |row| row.cells.len());
        // An open quote swallows the end of the file, line breaks included.
        let rest = text.lines().skip(last.line - 1).collect::<Vec<_>>().join("\n");
        let is_quoted = rest.starts_with('"') || rest.contains(&format!("{}\"", char::from(separator)));
        let is_open = is_quoted && rest.matches('"').count() % 2 == 1;
        if is_open || (last.cells.len() < usual && !text.ends_with('\n')) {
            return Err(StatementError::at(
                last.line,
                "the file ends within this row, it was cut off: get it again",
            ));
        }
        Ok(())
    }

    /// The rows below the header.
    #[must_use]
    pub fn rows(&self) -> &[Row] {
        &self.rows
    }

    /// The first column with one of these names.
    #[must_use]
    pub fn column(&self, names: Names) -> Option<Column> {
        let index = names.iter().find_map(|name| self.columns.iter().position(|column| column == name))?;
        Some(Column(index))
    }

    /// The columns whose title has this part, with their titles.
    pub fn columns_with<'a>(&'a self, part: &'a str) -> impl Iterator<Item = Column> + 'a {
        let columns = self.columns.iter().enumerate();
        columns.filter(move |(_, column)| column.contains(part)).map(|(index, _)| Column(index))
    }

    /// Finds how the file writes the numbers and dates of these columns.
    ///
    /// # Errors
    /// They can be read in two ways, and the caller did not say which one counts.
    pub fn conventions(
        &self,
        spelling: Spelling,
        amounts: &[Option<Column>],
        currency: impl Fn(&Row) -> Option<Currency>,
        dates: &[Option<Column>],
    ) -> Result<Conventions, StatementError> {
        let cells = |columns: &[Option<Column>]| {
            let columns: Vec<Column> = columns.iter().copied().flatten().collect();
            self.rows.iter().flat_map(move |row| columns.clone().into_iter().map(move |column| (row, column)))
        };
        let decimal_sign = match spelling.decimal_sign {
            Some(sign) => sign,
            None => spelling::find_decimal_sign(
                cells(amounts).map(|(row, column)| row.cell(column, currency(row))),
            )?,
        };
        let date_order = match spelling.date_order {
            Some(order) => order,
            None => spelling::find_date_order(cells(dates).map(|(row, column)| row.cell(column, None)))?,
        };
        Ok(Conventions { decimal_sign, date_order })
    }

    /// The title of a column.
    #[must_use]
    pub fn title(&self, column: Column) -> &str {
        &self.titles[column.0]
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

    /// The text in a column; empty if there is none.
    #[must_use]
    pub fn text(&self, column: Option<Column>) -> &str {
        column.and_then(|column| self.cells.get(column.0)).map_or("", clean)
    }

    /// A reference, with all of its digits.
    ///
    /// # Errors
    /// A spreadsheet has shortened it.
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

    /// The amount in a column; zero if there is none.
    ///
    /// # Errors
    /// It is no amount.
    pub fn amount(
        &self,
        column: Option<Column>,
        currency: Currency,
        conventions: Conventions,
    ) -> Result<Amount, StatementError> {
        let Some(column) = column else { return Ok(Amount::ZERO) };
        spelling::parse_amount(self.cell(column, Some(currency)), conventions.decimal_sign)
    }

    /// The date in a column.
    ///
    /// # Errors
    /// It is no date.
    pub fn date(&self, column: Option<Column>, conventions: Conventions) -> Result<Date, StatementError> {
        let cell = column
            .map_or(Cell { line: self.line, text: "", currency: None }, |column| self.cell(column, None));
        spelling::parse_date(cell, conventions.date_order)
    }

    /// The currency in a column.
    ///
    /// # Errors
    /// It is none of ISO 4217.
    pub fn currency(&self, column: Option<Column>) -> Result<Currency, StatementError> {
        let text = self.text(column);
        if text.is_empty() {
            return Err(StatementError::at(
                self.line,
                "this row has no currency: if it is a total or a note, remove it",
            ));
        }
        Currency::from_code(text)
            .ok_or_else(|| StatementError::at(self.line, format!("{text:?} is no currency such as USD")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUIRED: &[Names] = &[&["id"], &["amount"]];

    fn rows(text: &str) -> Vec<[String; 2]> {
        let table = Table::find(text, REQUIRED).expect(text).expect(text);
        let columns = [table.column(&["id"]), table.column(&["amount"])];
        table.rows().iter().map(|row| columns.map(|column| row.text(column).to_owned())).collect()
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
            assert_eq!(rows(text), expected, "{text:?}");
        }
        assert!(Table::find("ids,amount\n1,2\n", REQUIRED).expect("it is a table").is_none());
    }

    #[test]
    fn a_table_that_ends_within_a_row_is_refused() {
        for text in ["id,amount\na,1\nb", "id,amount\na,1\n\"b", "id,amount\na,1\n\"b\nc,2\n"] {
            let error = Table::find(text, REQUIRED).expect_err(text);
            assert!(error.line == Some(3) && error.cause.contains("cut off"), "{error}");
        }
    }
}
