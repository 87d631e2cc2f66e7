//! MT940, SWIFT's customer statement. Banks take liberties with it: references are longer than allowed,
//! headers come before the first tag, statements have several pages.

use super::text::Text;
use super::{
    Amount, Balance, Currency, Format, Line, LineKind, References, Statement, StatementError, StatementNumber,
};
use jiff::civil::Date;

/// Banks wrap text at this many characters, even in the middle of a word.
const LINE_WIDTH: usize = 65;
/// The pivot for two-digit years: this value and above mean 19xx.
const CENTURY: i16 = 80;

/// A tagged field and its line number. `value` has one string per line, without trailing blank lines.
struct Field {
    line: usize,
    tag: String,
    value: Vec<String>,
}

impl Field {
    fn first(&self) -> &str {
        self.value.first().map_or("", String::as_str)
    }

    fn error(&self, cause: impl Into<String>) -> StatementError {
        StatementError::at(self.line, format!(":{}: {}", self.tag, cause.into()))
    }
}

/// Splits `:61:value`. The tag has two digits and perhaps a letter.
fn split_tag(line: &str) -> Option<(&str, &str)> {
    let (tag, value) = line.strip_prefix(':')?.split_once(':')?;
    let is_tag = match tag.as_bytes() {
        [a, b] => a.is_ascii_digit() && b.is_ascii_digit(),
        [a, b, c] => a.is_ascii_digit() && b.is_ascii_digit() && c.is_ascii_uppercase(),
        _ => false,
    };
    is_tag.then_some((tag, value))
}

/// Strips any SWIFT message header (up to `{4:`) from the start of a line, and control characters from both
/// ends.
fn strip_block(line: &str) -> &str {
    let line = line.trim_matches(|c: char| c.is_control()).trim_end();
    if line.starts_with('{') { line.split_once("{4:").map_or("", |(_, rest)| rest) } else { line }
}

/// Whether the text has the tags of a statement.
pub(super) fn is_mt940(text: &str) -> bool {
    let has = |wanted: &str| {
        text.lines().take(500).any(|line| {
            split_tag(strip_block(line).trim_start()).is_some_and(|(tag, _)| tag.starts_with(wanted))
        })
    };
    ["20", "25", "60", "62"].into_iter().filter(|tag| has(tag)).count() >= 2
}

/// Calls `visit` with each field.
fn for_each_field(
    text: &mut Text<'_>,
    mut visit: impl FnMut(&Field) -> Result<(), StatementError>,
) -> Result<(), StatementError> {
    let mut finish = |field: Option<Field>| {
        let Some(mut field) = field else { return Ok(()) };
        while field.value.len() > 1 && field.value.last().is_some_and(|line| line.trim().is_empty()) {
            field.value.pop();
        }
        visit(&field)
    };
    let mut open: Option<Field> = None;
    text.for_each_line(|number, line| {
        let line = strip_block(line);
        if let Some((tag, value)) = split_tag(line.trim_start()) {
            let value = vec![value.trim_end().to_owned()];
            finish(open.replace(Field { line: number, tag: tag.to_owned(), value }))?;
        } else if line == "-" || line.starts_with("-}") || line.starts_with(":940:") {
            // Close the open field, so that headers between statements are not appended to it.
            finish(open.take())?;
        } else if let Some(field) = &mut open {
            field.value.push(line.to_owned());
        }
        Ok(())
    })?;
    finish(open)
}

/// A statement whose fields are being read.
struct Draft {
    line: usize,
    account: String,
    name: String,
    number: Option<StatementNumber>,
    opening: Option<(Balance, Currency)>,
    closing: Option<Balance>,
    lines: Vec<Line>,
}

impl Draft {
    fn new(line: usize, name: &str) -> Self {
        let name = name.trim().to_owned();
        Self {
            line,
            account: String::new(),
            name,
            number: None,
            opening: None,
            closing: None,
            lines: Vec::new(),
        }
    }

    fn finish(self) -> Result<Statement, StatementError> {
        let Self { line, account, name, number, opening, closing, mut lines } = self;
        lines.shrink_to_fit();
        let missing = |what: &str, remedy: &str| {
            StatementError::at(line, format!("the statement that begins here has no {what}: {remedy}"))
        };
        let (opening, currency) = opening
            .ok_or_else(|| missing("opening balance (:60F:)", "it was changed, get the file again"))?;
        let closing = closing
            .ok_or_else(|| missing("closing balance (:62F:)", "the file was cut off, get it again"))?;
        // Dutch banks append the currency code to the account number.
        let account =
            account.strip_suffix(currency.code()).unwrap_or(&account).trim_end_matches([' ', '/']).to_owned();
        let name = match number {
            Some(StatementNumber { number, page: Some(page) }) => format!("{number}/{page}"),
            Some(StatementNumber { number, page: None }) => number.to_string(),
            None => name,
        };
        let (opening, closing) = (Some(opening), Some(closing));
        Ok(Statement {
            format: Format::Mt940,
            account,
            currency,
            name,
            number,
            opening,
            closing,
            revision: None,
            lines,
        })
    }
}

/// Parses the statements of a file. Each page becomes a separate statement with its own balances.
pub(super) fn read(text: &mut Text<'_>) -> Result<Vec<Statement>, StatementError> {
    let mut statements: Vec<Statement> = Vec::new();
    let mut draft: Option<Draft> = None;
    // Whether the next :86: field describes the preceding :61: line.
    let mut follows_line = false;
    let mut has_references = false;
    for_each_field(text, |field| {
        let tag = field.tag.as_str();
        has_references |= tag == "20";
        let begins = tag == "20"
            || draft.as_ref().is_none_or(|draft| {
                draft.closing.is_some() && matches!(tag, "25" | "25P" | "28" | "28C" | "60F" | "60M")
            });
        if begins {
            statements.extend(draft.take().map(Draft::finish).transpose()?);
        }
        let draft = draft.get_or_insert_with(|| {
            // Banks that leave out :20: may name the account on the first page only.
            let previous = statements.last().filter(|_| !has_references);
            let account = previous.map(|previous| previous.account.clone()).unwrap_or_default();
            Draft { account, ..Draft::new(field.line, field.first()) }
        });
        match tag {
            "34F" => {
                return Err(StatementError::new(
                    "this is an interim report (MT942) and no statement: ask the bank for MT940",
                ));
            }
            "25" | "25P" => field.first().trim().clone_into(&mut draft.account),
            "28" | "28C" => draft.number = read_number(field.first()),
            "60F" | "60M" => draft.opening = Some(read_balance(field)?),
            "62F" | "62M" => draft.closing = Some(read_balance(field)?.0),
            "61" => {
                draft.lines.push(read_line(field)?);
            }
            "86" if follows_line => {
                if let Some(line) = draft.lines.last_mut() {
                    describe(line, &field.value);
                }
            }
            _ => {}
        }
        follows_line = tag == "61" || (tag == "86" && follows_line);
        Ok(())
    })?;
    statements.extend(draft.map(Draft::finish).transpose()?);
    Ok(statements)
}

/// `28C` has a number and perhaps a page: `00012/001`.
fn read_number(text: &str) -> Option<StatementNumber> {
    let (number, page) = text.trim().split_once('/').unwrap_or((text.trim(), ""));
    Some(StatementNumber { number: number.parse().ok()?, page: page.parse().ok() })
}

/// Builds a date, mapping 29 and 30 February to the month's last day. Banks that use 30-day months write such
/// dates.
fn calendar_day(year: i16, month: i8, day: i8) -> Option<Date> {
    if month == 2 && matches!(day, 29 | 30) {
        return Date::new(year, month, 1).ok().map(Date::last_of_month);
    }
    Date::new(year, month, day).ok()
}

fn read_date(field: &Field, digits: &str) -> Result<Date, StatementError> {
    let number =
        |range: std::ops::Range<usize>| digits.get(range).and_then(|digits| digits.parse::<i16>().ok());
    let date = || {
        let (year, month, day) = (number(0..2)?, number(2..4)?, number(4..6)?);
        let year = if year < CENTURY { 2000 + year } else { 1900 + year };
        calendar_day(year, i8::try_from(month).ok()?, i8::try_from(day).ok()?)
    };
    date().ok_or_else(|| field.error(format!("{digits:?} is not a date such as 261224")))
}

/// Parses a leading amount such as `12,50`, and returns it with the remaining text.
fn read_amount<'a>(field: &Field, text: &'a str) -> Result<(Amount, &'a str), StatementError> {
    let end = text.find(|c: char| !c.is_ascii_digit() && !matches!(c, ',' | '.')).unwrap_or(text.len());
    let (amount, rest) = text.split_at(end);
    let amount = Amount::parse(&amount.replace(',', "."))
        .map_err(|error| field.error(format!("{amount:?}: {error}")))?;
    Ok((amount, rest))
}

/// Parses a balance field such as `C261224EUR1234,56`.
fn read_balance(field: &Field) -> Result<(Balance, Currency), StatementError> {
    let text: String = field.first().split_whitespace().collect();
    let wrong = || field.error(format!("{text:?} is not a balance such as C261224EUR1234,56"));
    let (mark, date, currency, amount) = (text.get(..1), text.get(1..7), text.get(7..10), text.get(10..));
    let (Some(mark), Some(date), Some(code), Some(amount)) = (mark, date, currency, amount) else {
        return Err(wrong());
    };
    let date = read_date(field, date)?;
    let currency =
        Currency::from_code(code).ok_or_else(|| field.error(format!("{code:?} is not a currency")))?;
    let (amount, rest) = read_amount(field, amount)?;
    match mark {
        _ if !rest.is_empty() => Err(wrong()),
        "C" => Ok((Balance { amount, date }, currency)),
        "D" => Ok((Balance { amount: -amount, date }, currency)),
        _ => Err(wrong()),
    }
}

/// Completes a booking date, which has no year in MT940, with the year that puts it closest to the value
/// date.
fn with_nearest_year(value: Date, month: i8, day: i8) -> Option<Date> {
    let distance = |date: &Date| value.until(*date).map_or(i32::MAX, |span| span.get_days().abs());
    let years = [value.year() - 1, value.year(), value.year() + 1];
    years.into_iter().filter_map(|year| calendar_day(year, month, day)).min_by_key(distance)
}

/// Parses a :61: statement line such as `2612241224C12,50NTRFreference//bank's reference`.
fn read_line(field: &Field) -> Result<Line, StatementError> {
    let text = field.first().trim();
    let wrong = || field.error(format!("{text:?} is not a movement such as 2612241224C12,50NTRFREFERENCE"));
    let digits = text.find(|c: char| !c.is_ascii_digit()).ok_or_else(wrong)?;
    let (dates, rest) = text.split_at(digits);
    // An absent booking date may be written as blanks or zeros.
    let rest = rest.trim_start();
    let dates = dates.strip_suffix("0000").filter(|value| value.len() == 6).unwrap_or(dates);
    let value = read_date(field, dates.get(..6).ok_or_else(wrong)?)?;
    let booked = match dates.len() {
        6 => value,
        10 => {
            let number = |range: std::ops::Range<usize>| dates[range].parse().ok();
            let day = number(6..8).zip(number(8..10));
            day.and_then(|(month, day)| with_nearest_year(value, month, day)).ok_or_else(wrong)?
        }
        12 => read_date(field, &dates[6..])?,
        _ => return Err(wrong()),
    };
    // "RC" (reversal of a credit) is a debit. "CR" is not a reversal: it is "C" followed by the funds code,
    // the currency's third letter.
    let marks = [("RC", false), ("RD", true), ("EC", true), ("ED", false), ("C", true), ("D", false)];
    let (mark, is_credit) = marks.iter().find(|(mark, _)| rest.starts_with(mark)).ok_or_else(wrong)?;
    let rest = &rest[mark.len()..];
    let rest = rest.strip_prefix(|c: char| c.is_ascii_alphabetic()).unwrap_or(rest);
    let (amount, rest) = read_amount(field, rest.trim_start())?;
    let (code, rest) =
        if rest.is_char_boundary(4) && rest.len() >= 4 { rest.split_at(4) } else { (rest, "") };
    let (customer, bank) = rest.split_once("//").unwrap_or((rest, ""));
    let mut references = References::default();
    references.add(customer);
    references.add(bank);
    let kind = match code.get(1..) {
        Some("CHG" | "COM") => LineKind::Fee,
        Some("RTI") => LineKind::ReturnedPayOut,
        _ => LineKind::Transfer,
    };
    Ok(Line {
        position: field.line,
        date: booked,
        kind,
        net: if *is_credit { amount } else { -amount },
        fee: Amount::ZERO,
        original: None,
        id: Some(bank.trim()).filter(|id| !id.is_empty()).map(str::to_owned),
        references: references.finish(),
        description: field.value[1..].join(" ").trim().to_owned(),
        pay_out: None,
    })
}

/// Adds the text for the account's owner (:86:) to a movement.
fn describe(line: &mut Line, value: &[String]) {
    let mut text = String::new();
    for part in value {
        text.push_str(part);
        if part.chars().count() < LINE_WIDTH {
            text.push(' ');
        }
    }
    let text = text.trim();
    let mut references = References::default();
    std::mem::take(&mut line.references).iter().for_each(|reference| references.add(reference));
    let plain = unpack_german(text).unwrap_or_else(|| text.to_owned());
    for tag in ["EREF+", "KREF+", "MREF+", "/EREF/", "/PREF/", "/MARF/", "/RTRN/"] {
        if let Some((_, rest)) = plain.split_once(tag) {
            references.add(value_of(rest, tag.starts_with('/')));
        }
    }
    line.references = references.finish();
    let parts = [line.description.as_str(), plain.trim()];
    line.description = parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ");
}

/// Extracts the value that follows a tag such as `EREF+` or `/EREF/`, up to the next tag.
fn value_of(rest: &str, has_slashes: bool) -> &str {
    if has_slashes {
        return rest.split('/').next().unwrap_or(rest);
    }
    let next =
        ["EREF+", "KREF+", "MREF+", "CRED+", "DEBT+", "COAM+", "OAMT+", "SVWZ+", "ABWA+", "ABWE+", "PURP+"];
    let end = next.iter().filter_map(|tag| rest.find(tag)).min().unwrap_or(rest.len());
    rest[..end].split_whitespace().next().unwrap_or_default()
}

/// Flattens the numbered :86: subfields that German banks use, such as
/// `166?00SEPA-GUTSCHRIFT?20EREF+ORDER-1?32NAME`. Subfields 20 to 29 and 60 to 63 form one continuous text.
fn unpack_german(text: &str) -> Option<String> {
    if !text.get(..3)?.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let separator = text[3..].chars().next().filter(|c| c.is_ascii_punctuation())?;
    let mut parts = text[3..].split(separator);
    parts.next();
    let (mut purpose, mut others) = (String::new(), Vec::new());
    for part in parts {
        match part.get(..2).and_then(|number| number.parse::<u32>().ok()) {
            Some(20..=29 | 60..=63) => purpose.push_str(&part[2..]),
            Some(0 | 32 | 33) => others.push(part[2..].trim()),
            Some(_) => {}
            // No subfield number follows, so this separator is a literal character of the text.
            None => purpose.extend([&separator.to_string(), part]),
        }
    }
    others.push(purpose.trim());
    Some(others.join(" "))
}
