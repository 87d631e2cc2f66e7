//! Parses BAI2 files. Each line is a record of comma-separated fields, and each level of nesting ends with a
//! trailer that holds control totals.
//!
//! ```text
//!   01 file ─┬─ 02 group ─┬─ 03 account with balances ─── 16 transactions ─── 49 trailer
//!            │            └─ 98 trailer                 (88 continues any record)
//!            └─ 99 trailer
//! ```

use super::text::Text;
use super::{
    Amount, Balance, Currency, Format, Line, LineKind, References, Revision, Statement, StatementError,
};
use jiff::civil::Date;

const OPENING_LEDGER: u32 = 10;
const CLOSING_LEDGER: u32 = 15;
const RECORD_CODES: [&str; 7] = ["01", "02", "03", "16", "49", "98", "99"];

/// Whether a file begins like BAI2.
pub(super) fn is_bai2(text: &str) -> bool {
    text.starts_with("01,")
}

/// A record with its continuations.
struct Record {
    line: usize,
    code: &'static str,
    /// The fields after the record code. The final free-text field may itself contain commas.
    text: String,
}

impl Record {
    fn fields(&self) -> impl Iterator<Item = &str> {
        self.text.split(',').map(str::trim)
    }

    fn error(&self, cause: impl Into<String>) -> StatementError {
        StatementError::at(self.line, cause)
    }
}

/// Calls `visit` with each record.
fn for_each_record(
    text: &mut Text<'_>,
    mut visit: impl FnMut(&Record) -> Result<(), StatementError>,
) -> Result<(), StatementError> {
    let mut open: Option<Record> = None;
    let mut is_complete = true;
    text.for_each_line(|number, line| {
        let line = line.trim();
        if line.is_empty() {
            return Ok(());
        }
        let (code, rest) = line.split_once(',').unwrap_or((line.trim_end_matches('/'), ""));
        let ends = rest.ends_with('/');
        let rest = rest.strip_suffix('/').unwrap_or(rest);
        if code == "88" {
            let orphan = || StatementError::at(number, "a continuation (88) without a record before it");
            let before = open.as_mut().ok_or_else(orphan)?;
            // If the previous line ended with a slash, the continuation starts a new field. Otherwise it
            // continues the free text.
            before.text.push(if is_complete { ',' } else { ' ' });
            before.text.push_str(rest);
        } else if let Some(code) = RECORD_CODES.into_iter().find(|known| *known == code) {
            let before = open.replace(Record { line: number, code, text: rest.to_owned() });
            before.as_ref().map(&mut visit).transpose()?;
        } else {
            let cause = format!("{:?} is not a record of BAI2", line.chars().take(20).collect::<String>());
            return Err(StatementError::at(number, cause));
        }
        is_complete = ends;
        Ok(())
    })?;
    open.as_ref().map_or(Ok(()), visit)
}

/// The parser state carried from one record to the next.
#[derive(Default)]
struct Reader {
    statements: Vec<Statement>,
    /// The file's creation date, time and number, as a sortable string: see [`Revision::created`].
    created: String,
    group: Option<Group>,
    account: Option<Account>,
    is_finished: bool,
}

struct Group {
    date: Date,
    currency: Currency,
    status: GroupStatus,
}

/// The status in a BAI2 group header (record 02). It says whether the group adds to, deletes or replaces what
/// the bank reported earlier for the same accounts and day.
#[derive(Clone, Copy, PartialEq, Eq)]
enum GroupStatus {
    Update,
    Deletion,
    Correction,
}

struct Account {
    line: usize,
    /// The running sum of the account's amounts, to compare with the trailer's control total.
    total: Amount,
    statement: Statement,
}

/// Reads the statements of a file.
pub(super) fn read(text: &mut Text<'_>) -> Result<Vec<Statement>, StatementError> {
    let mut reader = Reader::default();
    for_each_record(text, |record| reader.handle(record))?;
    if !reader.is_finished {
        return Err(StatementError::new(
            "the file ends without its trailer (record 99), it was cut off: get it again",
        ));
    }
    if reader.statements.is_empty() {
        return Err(StatementError::new("the file has no accounts"));
    }
    Ok(reader.statements)
}

impl Reader {
    fn handle(&mut self, record: &Record) -> Result<(), StatementError> {
        match record.code {
            "01" => (self.is_finished, self.created) = (false, read_creation(record)),
            "02" => self.group = Some(read_group(record)?),
            "03" => {
                let group =
                    self.group.as_ref().ok_or_else(|| record.error("an account without its group (02)"))?;
                if let Some(before) = &self.account {
                    return Err(record.error(format!(
                        "the account of line {} has no trailer (49): lines are missing, get the file again",
                        before.line
                    )));
                }
                self.account = Some(read_account(record, group, &self.created)?);
            }
            "16" => {
                let date = self.group.as_ref().map(|group| group.date).unwrap_or_default();
                let account = self
                    .account
                    .as_mut()
                    .ok_or_else(|| record.error("a transaction without its account (03)"))?;
                let (amount, line) = read_transaction(record, account.statement.currency, date)?;
                account.total += amount;
                account.statement.lines.extend(line);
            }
            "49" => {
                let account = self
                    .account
                    .take()
                    .ok_or_else(|| record.error("an account trailer without its account (03)"))?;
                let currency = account.statement.currency;
                let expected = read_amount(record, record.fields().next().unwrap_or_default(), currency)?;
                // Banks compute the control total in different ways, so tolerate a mismatch if the
                // transactions agree with the opening and closing balances.
                if account.total != expected && account.statement.adds_up() != Some(true) {
                    return Err(record.error(format!(
                        "the account's records make {}, but its trailer says {}: lines are missing or were changed, get the file again",
                        account.total.to_text(currency),
                        expected.to_text(currency)
                    )));
                }
                let mut statement = account.statement;
                if self.group.as_ref().is_some_and(|group| group.status == GroupStatus::Deletion) {
                    // This group deletes the day's earlier data. Some banks repeat that data in the group, so
                    // discard its balances and lines.
                    (statement.opening, statement.closing) = (None, None);
                    statement.lines.clear();
                }
                statement.lines.shrink_to_fit();
                self.statements.push(statement);
            }
            "98" => self.group = None,
            _ => self.is_finished = self.account.is_none(),
        }
        Ok(())
    }
}

/// The date of `YYMMDD`, or of `YYYYMMDD` as some banks write it.
fn read_date(record: &Record, text: &str) -> Result<Date, StatementError> {
    let digits = if text.len() == 6 { format!("20{text}") } else { text.to_owned() };
    Date::strptime("%Y%m%d", &digits)
        .map_err(|_| record.error(format!("{text:?} is not a date such as 261224")))
}

/// Parses an amount in minor units. Some banks write a decimal point instead, in which case it is read as a
/// decimal.
fn read_amount(record: &Record, text: &str, currency: Currency) -> Result<Amount, StatementError> {
    let wrong = || record.error(format!("{text:?} is not an amount"));
    if text.is_empty() {
        return Ok(Amount::ZERO);
    }
    if text.contains('.') {
        return Amount::parse(text).map_err(|_| wrong());
    }
    let units: i64 = text.parse().map_err(|_| wrong())?;
    Ok(Amount::from_minor(units, currency))
}

fn read_currency(record: &Record, text: &str) -> Result<Option<Currency>, StatementError> {
    if text.is_empty() {
        return Ok(None);
    }
    Currency::from_code(text).map(Some).ok_or_else(|| record.error(format!("{text:?} is not a currency")))
}

/// The date, time and number of a file, padded so that they sort as strings.
fn read_creation(record: &Record) -> String {
    let mut fields = record.fields().skip(2);
    let [date, time, number] = [(); 3].map(|()| fields.next().unwrap_or_default());
    let century = if date.len() == 6 { "20" } else { "" };
    format!("{century}{date:.8} {time:0<6.6} {number:0>20.20}")
}

fn read_group(record: &Record) -> Result<Group, StatementError> {
    let fields: Vec<&str> = record.fields().collect();
    let field = |index: usize| fields.get(index).copied().unwrap_or_default();
    let status = match field(2) {
        "2" => GroupStatus::Deletion,
        "3" => GroupStatus::Correction,
        "4" => return Err(record.error("this group is marked as a test (status 4)")),
        _ => GroupStatus::Update,
    };
    let currency = read_currency(record, field(5))?;
    let currency = currency.or_else(|| Currency::from_code("USD")).expect("USD is a currency");
    Ok(Group { date: read_date(record, field(3))?, currency, status })
}

/// Skips the availability fields that follow the funds type `funds`.
fn skip_availability<'a>(
    record: &Record,
    fields: &mut impl Iterator<Item = &'a str>,
    funds: &str,
) -> Result<(), StatementError> {
    let skipped = match funds {
        "V" => 2,
        "S" => 3,
        "D" => {
            // Funds type `D` is followed by a count and that many pairs of fields. BAI2 lets a bank leave the
            // count empty, which means zero. Reject an unreadable count, because skipping the wrong number of
            // fields would misread the amounts and references that follow.
            let count = fields.next().filter(|count| !count.is_empty()).unwrap_or("0");
            let wrong = |_| record.error(format!("{count:?} is not a number of availability distributions"));
            count.parse::<usize>().map_err(wrong)?.saturating_mul(2)
        }
        _ => 0,
    };
    // The count is untrusted input, so stop as soon as the fields run out.
    for _ in 0..skipped {
        if fields.next().is_none() {
            break;
        }
    }
    Ok(())
}

fn read_account(record: &Record, group: &Group, created: &str) -> Result<Account, StatementError> {
    let mut fields = record.fields();
    let number = fields.next().unwrap_or_default().to_owned();
    let currency = read_currency(record, fields.next().unwrap_or_default())?.unwrap_or(group.currency);
    let (mut opening, mut closing, mut total) = (None, None, Amount::ZERO);
    while let Some(code) = fields.next() {
        let text = fields.next().unwrap_or_default();
        let amount = read_amount(record, text, currency)?;
        let _item_count = fields.next();
        let funds = fields.next().unwrap_or_default();
        skip_availability(record, &mut fields, funds)?;
        total += amount;
        // An empty amount means that the bank does not report this balance, not that the balance is zero.
        let balance = (!text.is_empty()).then_some(Balance { amount, date: group.date });
        match code.parse() {
            Ok(OPENING_LEDGER) => opening = balance,
            Ok(CLOSING_LEDGER) => closing = balance,
            _ => {}
        }
    }
    let statement = Statement {
        format: Format::Bai2,
        account: number,
        currency,
        name: group.date.to_string(),
        number: None,
        opening,
        closing,
        revision: Some(Revision {
            day: group.date,
            created: created.to_owned(),
            replaces: group.status != GroupStatus::Update,
        }),
        lines: Vec::new(),
    };
    Ok(Account { line: record.line, total, statement })
}

/// Parses a transaction record (16). Returns its amount for the control total, and a line unless the record
/// is informational.
fn read_transaction(
    record: &Record,
    currency: Currency,
    date: Date,
) -> Result<(Amount, Option<Line>), StatementError> {
    let mut fields = record.fields();
    let code = fields.next().unwrap_or_default();
    let amount = read_amount(record, fields.next().unwrap_or_default(), currency)?;
    let funds = fields.next().unwrap_or_default();
    skip_availability(record, &mut fields, funds)?;
    let references = [fields.next().unwrap_or_default(), fields.next().unwrap_or_default()];
    let description = fields.collect::<Vec<_>>().join(", ");
    let net = match code.parse::<u32>() {
        Ok(100..=399 | 920..=959) => amount,
        Ok(400..=699 | 960..=999) => -amount,
        // These type codes are informational and move no money.
        Ok(890 | 900..=919) => return Ok((amount, None)),
        _ => {
            return Err(
                record.error(format!("{code:?} is not a credit or debit: only cash accounts are read"))
            );
        }
    };
    let mut list = References::default();
    references.iter().for_each(|reference| list.add(reference));
    let kind = match code {
        // Returned items, and fees of the bank.
        "255" | "257" | "258" => LineKind::ReturnedPayOut,
        "698" => LineKind::Fee,
        _ => LineKind::Transfer,
    };
    let line = Line {
        position: record.line,
        date,
        kind,
        net,
        fee: Amount::ZERO,
        original: None,
        id: Some(references[0]).filter(|id| !id.is_empty()).map(str::to_owned),
        references: list.finish(),
        description,
        pay_out: None,
    };
    Ok((amount, Some(line)))
}
