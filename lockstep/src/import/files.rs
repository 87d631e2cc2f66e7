//! Reads the files of an import. The payment service's table reader copes with encodings, separators and the ways in
//! which spreadsheets write numbers and dates. Everything that one row alone can show is checked here.

use super::rows::{AccountRow, BalanceRow, Extras, TransferRow, join_legs};
use super::{ImportArgs, note};
use crate::statement::escape;
use anyhow::{Context, bail};
use exchange::limits::MAX_MONEY;
use exchange_messages::ClOrdId;
use exchange_messages::batch::{MAX_METADATA_LEN, MAX_REFERENCE_LEN};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use statements::statement::StatementError;
use statements::statement::table::{Column, Names, Row, Table};
use statements::statement::text::{Text, open_file};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::rc::Rc;

/// The decimals of each of the ledger's currencies, by code.
pub(super) type Currencies = BTreeMap<String, u8>;
pub(super) type Metadata = BTreeMap<String, String>;

const ID: Names = &["transactionid", "id"];
const VALUE_DATE: Names = &["valuedate", "date"];
const FROM: Names = &["fromaccount", "from"];
const TO: Names = &["toaccount", "to"];
const AMOUNT: Names = &["amount"];
const CURRENCY: Names = &["currency"];
const CODE: Names = &["code"];
const REFERENCE: Names = &["reference"];
const METADATA: Names = &["metadata"];
const ACCOUNT: Names = &["account", "id"];
const MIN_BALANCE: Names = &["minbalance"];
const MAX_BALANCE: Names = &["maxbalance"];
const PARTICIPANT: Names = &["participant"];
const STATUS: Names = &["status"];
const HOLD: Names = &["hold"];
const REVERSES: Names = &["reverses"];
const BALANCE: Names = &["balance", "closingbalance"];

/// The key of the metadata that keeps a reversal's id. The ledger derives its own from that of the original.
const IMPORTED_ID: &str = "imported_id";

/// A later value date is more likely a misread year, such as 99 for 1999.
const MAX_AHEAD: SignedDuration = SignedDuration::from_hours(366 * 24);
const MAX_LISTED_PROBLEMS: usize = 20;

/// The rows that would be rejected. All are counted, so that the user learns how much there is to correct.
#[derive(Debug, Default)]
pub(super) struct Problems {
    pub(super) listed: Vec<String>,
    count: usize,
}

impl Problems {
    /// `file` is `accounts`, `transfers` or `balances`.
    pub(super) fn add(&mut self, file: &str, line: usize, cause: &str) {
        self.count += 1;
        if self.listed.len() < MAX_LISTED_PROBLEMS {
            self.listed.push(escape(&format!("{file}, line {line}: {cause}")));
        }
    }

    pub(super) fn check(&self) -> anyhow::Result<()> {
        match self.count - self.listed.len() {
            _ if self.count == 0 => Ok(()),
            0 => bail!("nothing was sent, because of these rows:\n{}", self.listed.join("\n")),
            more => {
                bail!("nothing was sent, because of these rows:\n{}\nand {more} more", self.listed.join("\n"))
            }
        }
    }
}

/// The rows of all files.
#[derive(Debug, Default)]
pub(super) struct Files {
    pub(super) accounts: Vec<AccountRow>,
    /// In the order of their value dates, and for equal dates in that of the file.
    pub(super) transfers: Vec<TransferRow>,
    pub(super) balances: Vec<BalanceRow>,
}

impl Files {
    pub(super) fn read(
        args: &ImportArgs,
        currencies: &Currencies,
        (now, zone): (Timestamp, &TimeZone),
        problems: &mut Problems,
    ) -> anyhow::Result<Self> {
        let (reader, mut files) = (Reader { currencies, now, zone }, Self::default());
        if let Some(path) = &args.accounts {
            files.accounts = with_text(path, args, |text| reader.accounts(text, problems))?;
        }
        if let Some(path) = &args.transfers {
            files.transfers = with_text(path, args, |text| reader.transfers(text, problems))?;
        }
        if let Some(path) = &args.balances {
            files.balances = with_text(path, args, |text| reader.balances(text, problems))?;
            if files.balances.is_empty() {
                problems.add("balances", 1, "no row has a balance to check: export the file again");
            }
        }
        Ok(files)
    }

    /// Every account that a row names, once.
    pub(super) fn account_names(&self) -> Vec<&str> {
        let mut names: BTreeSet<_> = self.accounts.iter().map(|row| row.name.as_str()).collect();
        names.extend(self.transfers.iter().flat_map(TransferRow::legs).map(|(name, _)| name));
        names.extend(self.balances.iter().map(|row| row.name.as_str()));
        names.into_iter().collect()
    }
}

fn with_text<T>(
    path: &Path,
    args: &ImportArgs,
    read: impl FnOnce(&mut Text<'_>) -> Result<T, StatementError>,
) -> anyhow::Result<T> {
    let mut source = open_file(path).with_context(|| format!("cannot read {}", path.display()))?;
    let rows = Text::open(&mut *source, args.spelling.of(path)).and_then(|mut text| read(&mut text));
    rows.with_context(|| format!("nothing was sent, because of {}", path.display()))
}

#[derive(Clone, Copy)]
struct Reader<'a> {
    currencies: &'a Currencies,
    now: Timestamp,
    /// The time zone of the books.
    zone: &'a TimeZone,
}

impl Reader<'_> {
    fn accounts(
        self,
        text: &mut Text<'_>,
        problems: &mut Problems,
    ) -> Result<Vec<AccountRow>, StatementError> {
        let table = Table::find(text, &[ACCOUNT])
            .ok_or_else(|| StatementError::new("the accounts need a header with the column account"))?;
        let [name, metadata, currency, lowest, highest, participant, status] = columns(
            "accounts",
            &table,
            [ACCOUNT, METADATA, CURRENCY, MIN_BALANCE, MAX_BALANCE, PARTICIPANT, STATUS],
        )?;
        read_rows("accounts", &table, text, problems, |row| {
            let mut account = AccountRow {
                line: row.line,
                name: name_in(row, name, "account")?,
                participant: participant_in(row, participant)?,
                status: word_in(row, status, "status", &STATUSES)?,
                metadata: metadata_in(row, metadata, None)?,
                ..AccountRow::default()
            };
            if !row.text(lowest).is_empty() || !row.text(highest).is_empty() {
                account.currency = self.currency(row, currency)?.0.to_owned();
                account.limits = [self.money(row, lowest, currency)?, self.money(row, highest, currency)?];
            }
            Ok(account)
        })
    }

    fn balances(
        self,
        text: &mut Text<'_>,
        problems: &mut Problems,
    ) -> Result<Vec<BalanceRow>, StatementError> {
        let table = Table::find(text, &[ACCOUNT, CURRENCY, BALANCE]).ok_or_else(|| {
            StatementError::new("the balances need a header with the columns account, currency and balance")
        })?;
        let [name, currency, balance] = columns("balances", &table, [ACCOUNT, CURRENCY, BALANCE])?;
        read_rows("balances", &table, text, problems, |row| {
            let missing = || row.error("this row has no balance: write 0, or remove the row");
            Ok(BalanceRow {
                line: row.line,
                name: name_in(row, name, "account")?,
                currency: self.currency(row, currency)?.0.to_owned(),
                balance: self.money(row, balance, currency)?.ok_or_else(missing)?,
            })
        })
    }

    fn transfers(
        self,
        text: &mut Text<'_>,
        problems: &mut Problems,
    ) -> Result<Vec<TransferRow>, StatementError> {
        let table = Table::find(text, &[ID, VALUE_DATE, FROM, TO, AMOUNT, CURRENCY]).ok_or_else(|| {
            StatementError::new("the transfers need a header with the columns transaction_id, value_date, from_account, to_account, amount and currency")
        })?;
        let [id, date, from, to, amount, currency, code, reference, metadata, hold, reverses] = columns(
            "transfers",
            &table,
            [ID, VALUE_DATE, FROM, TO, AMOUNT, CURRENCY, CODE, REFERENCE, METADATA, HOLD, REVERSES],
        )?;
        let mut names = BTreeSet::<Rc<str>>::new();
        let mut shared = |name: &str| {
            let shared = names.get(name).cloned().unwrap_or_else(|| name.into());
            names.insert(Rc::clone(&shared));
            shared
        };
        let mut rows = read_rows("transfers", &table, text, problems, |row| {
            let id = name_in(row, id, "transaction_id")?;
            if id.starts_with("~>") {
                return Err(row.error("an id must not begin with ~>, which is reserved"));
            }
            let amount = match self.money(row, amount, currency)? {
                Some(amount @ 1..) => amount,
                Some(_) => {
                    return Err(
                        row.error("the amount must be above zero: swap the accounts, or remove the row")
                    );
                }
                None => return Err(row.error("this row has no amount: fill it in, or remove the row")),
            };
            let (currency, decimals) = self.currency(row, currency)?;
            let optional_name = |column, title| {
                (!row.text(column).is_empty()).then(|| name_in(row, column, title)).transpose()
            };
            let (from, to) = (optional_name(from, "from_account")?, optional_name(to, "to_account")?);
            let (reverses, is_hold) =
                (optional_name(reverses, "reverses")?, word_in(row, hold, "hold", &FLAGS)? == Some(true));
            if from.is_none() && to.is_none() {
                return Err(row.error(
                    "this row has no account: fill them in, or remove the row if it is a total or a note",
                ));
            }
            if is_hold && (from.is_none() || to.is_none() || reverses.is_some()) {
                return Err(row.error("a hold has both accounts in one row, and reverses nothing"));
            }
            let metadata =
                serde_json::json!(metadata_in(row, metadata, reverses.as_ref().map(|_| id.as_str()))?);
            let id = reverses.as_deref().map_or(id, id_of_reversal);
            let mut side = |name: Option<String>| shared(name.as_deref().unwrap_or(""));
            Ok(TransferRow {
                line: row.line,
                texts: [&*id, &*reference_in(row, reference)?, &*metadata.to_string()].join("\n").into(),
                value_date: self.value_date(row, date)?,
                from: side(from),
                to: side(to),
                amount,
                decimals,
                currency: shared(currency),
                code: code_in(row, code)?,
                is_hold,
                extras: reverses.is_some().then(|| Box::new(Extras { legs: Vec::new(), reverses })),
            })
        })?;
        join_legs(&mut rows, problems);
        rows.sort_unstable_by_key(|row| (row.value_date, row.line));
        Ok(rows)
    }

    fn currency(&self, row: &Row, column: Option<Column>) -> Result<(&str, u8), StatementError> {
        let code = row.text(column);
        if code.is_empty() {
            return Err(row.error(
                "this row has no currency: fill it in, or remove the row if it is a total or a note",
            ));
        }
        let found = self
            .currencies
            .get_key_value(code)
            .or_else(|| self.currencies.get_key_value(&code.to_uppercase()));
        found.map(|(code, decimals)| (code.as_str(), *decimals)).ok_or_else(|| {
            let known: Vec<_> = self.currencies.keys().map(String::as_str).collect();
            row.error(format!("the currency {code:?} is none of the ledger's: {}", known.join(", ")))
        })
    }

    fn money(
        self,
        row: &Row,
        column: Option<Column>,
        currency: Option<Column>,
    ) -> Result<Option<i128>, StatementError> {
        let (code, decimals) = self.currency(row, currency)?;
        let Some(number) = row.decimal(column, code, decimals.into())? else {
            return Ok(None);
        };
        let units =
            fix::amount::parse(number.as_bytes(), decimals).ok().filter(|units| units.abs() <= MAX_MONEY.0);
        let wrong = || {
            row.error(format!(
                "{:?} is too large, or has more than the {decimals} decimals of {code}",
                row.text(column)
            ))
        };
        units.map(Some).ok_or_else(wrong)
    }

    fn value_date(self, row: &Row, column: Option<Column>) -> Result<Timestamp, StatementError> {
        // The API shows milliseconds, so a repeated import could not compare anything finer.
        let date = Timestamp::from_millisecond(row.time(column, self.zone)?.as_millisecond()).ok();
        date.filter(|date| *date >= Timestamp::UNIX_EPOCH && date.duration_since(self.now) <= MAX_AHEAD)
            .ok_or_else(|| {
                row.error(format!(
                    "{:?} is before 1970, or more than a year ahead: write the year with four digits",
                    row.text(column)
                ))
            })
    }
}

/// Finds the columns with these names. Tells the user of all others, since one may be misspelt.
fn columns<const N: usize>(
    file: &str,
    table: &Table,
    names: [Names; N],
) -> Result<[Option<Column>; N], StatementError> {
    let has = |name: &&&str| table.titles().iter().any(|title| title == **name);
    let used: Vec<_> = names.iter().filter_map(|names| names.iter().find(has).copied()).collect();
    for title in table.titles().iter().filter(|title| !title.is_empty()) {
        if !used.contains(&title.as_str()) {
            note(&format!("{file}: the column {title} is not imported"));
        } else if table.titles().iter().filter(|other| *other == title).count() > 1 {
            return Err(StatementError::new(format!("two columns are called {title}: remove one")));
        }
    }
    Ok(names.map(|names| table.column(names)))
}

fn read_rows<T>(
    file: &str,
    table: &Table,
    text: &mut Text<'_>,
    problems: &mut Problems,
    mut read: impl FnMut(&Row) -> Result<T, StatementError>,
) -> Result<Vec<T>, StatementError> {
    let mut rows = Vec::new();
    let reading = table.for_each_row(text, |row| {
        // A header can end with separators, so a shifted cell need not change the number of cells.
        let read = if table.untitled_columns().any(|column| !row.text(Some(column)).is_empty()) {
            Err(row.error("this row has more cells than the header has titles: put quotes around a cell that contains the separator"))
        } else {
            read(row)
        };
        match read {
            Ok(row) => rows.push(row),
            Err(error) => problems.add(file, row.line, &error.cause),
        }
        Ok(())
    })?;
    note(&format!("{file}: {} rows in {reading}", rows.len()));
    Ok(rows)
}

/// Reads a required id or account name from `column`. `title` names the column in errors.
fn name_in(row: &Row, column: Option<Column>, title: &str) -> Result<String, StatementError> {
    match row.reference(column)? {
        "" => Err(row.error(format!(
            "this row has no {title}: fill it in, or remove the row if it is a total or a note"
        ))),
        name if name.starts_with("```") => {
            Err(row.error("this is the end of a Markdown block: remove the row"))
        }
        name if ClOrdId::key_of(name.as_bytes()).is_ok() => Ok(name.to_owned()),
        name => Err(row.error(format!("{title} {name:?} has more than 128 bytes, or a control character"))),
    }
}

fn id_of_reversal(original: &str) -> String {
    ClOrdId::of_reversal(ClOrdId::key_of(original.as_bytes()).expect("`name_in` has checked it")).to_string()
}

const STATUSES: [(&str, &str); 4] =
    [("open", "open"), ("receive_only", "receive_only"), ("frozen", "frozen"), ("closed", "closed")];
const FLAGS: [(&str, bool); 6] =
    [("true", true), ("false", false), ("yes", true), ("no", false), ("1", true), ("0", false)];

/// The value of one of `words`, or `None` for an empty cell.
fn word_in<T: Copy>(
    row: &Row,
    column: Option<Column>,
    title: &str,
    words: &[(&str, T)],
) -> Result<Option<T>, StatementError> {
    let text = row.text(column).to_lowercase().replace([' ', '-'], "_");
    let found = words.iter().find(|(word, _)| *word == text).map(|(_, value)| *value);
    if found.is_none() && !text.is_empty() {
        let words: Vec<_> = words.iter().map(|(word, _)| *word).collect();
        return Err(row.error(format!("{title} {:?} is none of {}", row.text(column), words.join(", "))));
    }
    Ok(found)
}

/// Data tools write `7.0` for a whole number if its column has empty cells.
fn whole_number<T: std::str::FromStr>(text: &str) -> Result<T, T::Err> {
    text.strip_suffix(".0").unwrap_or(text).parse()
}

fn participant_in(row: &Row, column: Option<Column>) -> Result<Option<u32>, StatementError> {
    let wrong =
        |_| row.error(format!("the participant {:?} is not a number such as 65537", row.text(column)));
    Some(row.text(column))
        .filter(|text| !text.is_empty())
        .map(|text| whole_number(text).map_err(wrong))
        .transpose()
}

fn code_in(row: &Row, column: Option<Column>) -> Result<Option<u16>, StatementError> {
    match row.text(column) {
        "" | "0" | "0.0" => Ok(None),
        code => whole_number(code)
            .map(Some)
            .map_err(|_| row.error(format!("the code {code:?} is not a number up to 65535"))),
    }
}

/// Empty if the row has none.
fn reference_in(row: &Row, column: Option<Column>) -> Result<String, StatementError> {
    let text = row.reference(column)?;
    if text.len() > MAX_REFERENCE_LEN || text.contains(char::is_control) {
        return Err(row.error(format!(
            "the reference has more than {MAX_REFERENCE_LEN} bytes, or a control character such as a line break"
        )));
    }
    // The API shows a UUID as 32 digits, and takes zero for no reference.
    Ok(match hex::FromHex::from_hex(text.replace('-', "")).ok().map(u128::from_be_bytes) {
        Some(0) => String::new(),
        Some(number) => format!("{number:032x}"),
        None => text.to_owned(),
    })
}

fn metadata_in(
    row: &Row,
    column: Option<Column>,
    id_of_reversal: Option<&str>,
) -> Result<Metadata, StatementError> {
    let mut metadata = if row.text(column).is_empty() {
        Some(Metadata::new())
    } else {
        serde_json::from_str(row.text(column)).ok()
    };
    if let Some((metadata, id)) = metadata.as_mut().zip(id_of_reversal) {
        metadata.entry(IMPORTED_ID.to_owned()).or_insert_with(|| id.to_owned());
    }
    let fits =
        |metadata: &Metadata| serde_json::to_vec(metadata).is_ok_and(|bytes| bytes.len() <= MAX_METADATA_LEN);
    metadata.filter(fits).ok_or_else(|| {
        row.error(format!("metadata must be a JSON object of strings with up to {MAX_METADATA_LEN} bytes, as in {{\"invoice\": \"17\"}}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use statements::statement::{DateOrder, DecimalSign, Spelling};

    const HEADER: &str = "id,date,from,to,currency,amount,reference\n";

    fn transfers(text: &[u8], spelling: Spelling) -> Result<Vec<TransferRow>, String> {
        let currencies =
            Currencies::from([("USD".to_owned(), 2), ("XMR".to_owned(), 12), ("JPY".to_owned(), 3)]);
        let now = "2027-01-01T00:00:00Z".parse().unwrap();
        let zone = TimeZone::UTC;
        let (reader, mut problems) =
            (Reader { currencies: &currencies, now, zone: &zone }, Problems::default());
        let rows = Text::open(&mut std::io::Cursor::new(text), spelling)
            .and_then(|mut text| reader.transfers(&mut text, &mut problems));
        let rows = rows.map_err(|error| error.to_string())?;
        problems.check().map(|()| rows).map_err(|error| error.to_string())
    }

    #[test]
    fn a_spreadsheets_file_is_read_exactly_and_ordered_by_date() {
        let file = "Export 2025\r\n\r\nAmount;Currency;Transaction ID;Value date;From account;To account;Note\r\n\
            1.234,50;usd;b;24.03.2025 10:30;Zoë;shop;x\r\n;;;;;;\r\n0,000000000001;XMR;=\"007\";13.03.2025;a;b;\r\n";
        let show = |row: &TransferRow| {
            format!(
                "{} {} {} {} {} {}",
                row.line,
                row.id(),
                row.value_date,
                row.from,
                row.amount,
                row.currency
            )
        };
        assert_eq!(
            transfers(file.as_bytes(), Spelling::default()).unwrap().iter().map(show).collect::<Vec<_>>(),
            ["6 007 2025-03-13T00:00:00Z a 1 XMR", "4 b 2025-03-24T10:30:00Z Zoë 123450 USD"]
        );
    }

    #[test]
    fn a_row_that_could_be_misread_is_rejected_with_its_line_and_cause() {
        for (row, cause) in [
            (",2025-03-01,a,b,USD,1,", "no transaction_id"),
            ("1.2E+15,2025-03-01,a,b,USD,1,", "shortened"),
            ("t,2025-03-01,a,b,USD,,", "no amount"),
            ("t,2025-03-01,a,b,USD,(5),", "above zero"),
            ("t,2025-03-01,a,b,USD,0.005,", "2 decimals"),
            ("t,2025-03-01,a,b,USD,1,234.50,", "8 cells"),
            ("t,2025-03-01,a,b,USD,€100,", "not an amount in the currency USD"),
            ("t,25-03-15,a,b,USD,1,", "2015-03-25 or 2025-03-15"),
            ("t,2025-03-01,a,b,JPY,1.234,", "--decimal-sign"),
            ("t,2025-03-01,a,b,EUR,1,", "none of the ledger's"),
            ("t,01/02/2025,a,b,USD,1,", "--date-order"),
            ("t,31.12.99,a,b,USD,1,", "four digits"),
            ("t,,a,b,USD,1,", "not a date"),
            ("Total,,,,,1,", "a total"),
            ("t,2025-03-01,a,,USD,1,", "no other row has its id"),
            ("t,2025-03-01,a,,USD,1,\nt,2025-03-01,,b,USD,3,", "add up to 2.00"),
            ("```", "remove a note"),
        ] {
            let error = transfers(
                format!("{HEADER}first,2025-01-01,a,b,USD,1,\n{row}\n").as_bytes(),
                Spelling::default(),
            )
            .unwrap_err();
            assert!(error.contains("line 3: ") && error.contains(cause), "{row}: {error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn a_ledger_in_any_regional_spelling_is_read_exactly_or_rejected_until_the_options_name_it(
            rows in prop::collection::vec((0..7_u32, 1..1_000_i128, 0..1_000_i128, 0..9_000_i32), 1..6),
            (point, group) in prop::sample::select(&[(".", ","), (".", ""), (".", "'"), (",", "."), (",", ""), (",", "\u{a0}")][..]),
            (order, date_format) in prop::sample::select(&[
                (DateOrder::DayFirst, "%d.%m.%Y"), (DateOrder::DayFirst, "%-d/%-m/%y"), (DateOrder::DayFirst, "%d-%b-%y"),
                (DateOrder::MonthFirst, "%m.%d.%Y"), (DateOrder::MonthFirst, "%-m/%-d/%y"), (DateOrder::MonthFirst, "%B %d, %Y"),
                (DateOrder::YearFirst, "%y-%m-%d"), (DateOrder::YearFirst, "%Y/%-m/%-d"), (DateOrder::YearFirst, "%Y%m%d"),
            ][..]),
            separator in prop::sample::select(&b",;\t"[..]),
            has_fraction: bool,
        ) {
            let mut file = csv::WriterBuilder::new().delimiter(separator).from_writer(Vec::new());
            file.write_record(HEADER.trim_end().split(',')).unwrap();
            let mut expected = Vec::new();
            for (nth, (zeros, digits, fraction, days)) in rows.into_iter().enumerate() {
                let (whole, fraction) = (digits * 10_i128.pow(zeros), if has_fraction { fraction } else { 0 });
                let mut amount = whole.to_string();
                (1..amount.len()).rev().skip(2).step_by(3).for_each(|at| amount.insert_str(at, group));
                amount.extend(has_fraction.then(|| format!("{point}{fraction:03}")));
                let date = jiff::civil::date(2001, 1, 1) + jiff::Span::new().days(days);
                file.write_record([&*nth.to_string(), &*date.strftime(date_format).to_string(), "a", "b", "JPY", &*amount, ""]).unwrap();
                expected.push((format!("{date}T00:00:00Z"), nth + 2, whole * 1_000 + fraction));
            }
            expected.sort();
            let file = file.into_inner().unwrap();
            let read = |spelling| {
                let rows = transfers(&file, spelling);
                rows.map(|rows| rows.iter().map(|row| (row.value_date.to_string(), row.line, row.amount)).collect::<Vec<_>>())
            };
            match read(Spelling::default()) {
                Ok(rows) => prop_assert_eq!(&rows, &expected),
                Err(error) => prop_assert!(error.contains("say which one"), "{}", error),
            }
            let sign = if point == "." { DecimalSign::Point } else { DecimalSign::Comma };
            prop_assert_eq!(read(Spelling { decimal_sign: Some(sign), date_order: Some(order), encoding: None }), Ok(expected));
        }
    }
}
