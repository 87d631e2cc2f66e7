//! Parses numbers and dates in the locale-dependent formats that spreadsheets produce.
//!
//! `1.234` and `01/02/2026` mean different things in different countries. A single cell can be ambiguous, so
//! the format is inferred from the whole file. If that does not settle it, the file is rejected and the
//! caller must specify the format, because a wrong guess would be off by a factor of a thousand, or by
//! months.

use super::StatementError;
use jiff::civil::Date;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use payments_values::money::{Amount, AmountError, Currency};

/// The decimal separator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecimalSign {
    /// 1,234.56
    Point,
    /// 1.234,56
    Comma,
}

/// The order of day and month in dates such as 01/02/2026.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DateOrder {
    /// 31/12/2026
    DayFirst,
    /// 12/31/2026
    MonthFirst,
}

/// The number and date formats that the caller specifies. Those left as `None` are inferred from the file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Spelling {
    /// The decimal separator.
    pub decimal_sign: Option<DecimalSign>,
    /// The order of day and month.
    pub date_order: Option<DateOrder>,
}

/// Removes what spreadsheets put around a value: blanks, `="..."` and the apostrophe before a text.
#[must_use]
pub fn clean(cell: &str) -> &str {
    let cell = cell.trim();
    let cell = cell.strip_prefix("=\"").and_then(|cell| cell.strip_suffix('"')).unwrap_or(cell);
    cell.strip_prefix('\'').unwrap_or(cell).trim()
}

/// Whether a spreadsheet has replaced a long number by a short form such as `8.8E+15`, which loses digits.
#[must_use]
pub fn is_shortened(cell: &str) -> bool {
    let Some((digits, exponent)) = clean(cell).split_once(['E', 'e']) else { return false };
    let are_digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    let Some(exponent) = exponent.strip_prefix('+') else { return false };
    are_digits(exponent) && digits.split(['.', ',']).all(are_digits)
}

/// Parses scientific notation such as `1.25000E+03`, but only if it has enough digits to be exact to the
/// currency's minor unit.
fn exact_exponent(cell: &str, currency_digits: usize) -> Option<String> {
    let (mantissa, exponent) = cell.split_once(['E', 'e'])?;
    let exponent: usize = exponent.strip_prefix('+')?.parse().ok()?;
    let (whole, fraction) = mantissa.split_once(['.', ','])?;
    if fraction.len() < exponent.checked_add(currency_digits)? || !fraction.is_char_boundary(exponent) {
        return None;
    }
    let is_number =
        whole.trim_start_matches(['-', '+']).bytes().chain(fraction.bytes()).all(|b| b.is_ascii_digit());
    is_number.then(|| format!("{whole}{}.{}", &fraction[..exponent], &fraction[exponent..]))
}

/// A number from a cell, split into its sign and a string of only digits, points and commas.
struct Digits {
    is_negative: bool,
    text: String,
}

fn digits_of(cell: &str, currency: Option<Currency>) -> Option<Digits> {
    let mut cell = clean(cell);
    let mut is_negative = false;
    if let Some(inner) = cell.strip_prefix('(').and_then(|cell| cell.strip_suffix(')')) {
        (is_negative, cell) = (true, inner);
    }
    // The sign and the currency may come before or after the number, in either order.
    let is_sign = |c: char| matches!(c, '-' | '−' | '–' | '+');
    for _ in 0..2 {
        cell = cell.trim();
        for code in currency.iter().map(Currency::code) {
            cell = cell.strip_prefix(code).or(cell.strip_suffix(code)).unwrap_or(cell).trim();
        }
        cell = cell.trim_matches(|c| matches!(c, '$' | '€' | '£' | '¥')).trim();
        let sign =
            cell.chars().next().filter(|c| is_sign(*c)).or(cell.chars().last().filter(|c| is_sign(*c)));
        if let Some(sign) = sign {
            if is_negative {
                return None;
            }
            is_negative = sign != '+';
            cell = cell.strip_prefix(sign).or(cell.strip_suffix(sign)).unwrap_or(cell);
        }
    }
    let is_group = |c: char| c.is_whitespace() || matches!(c, '\'' | '’');
    let text: String = cell.chars().filter(|c| !is_group(*c)).collect();
    let is_number = text.bytes().any(|b| b.is_ascii_digit())
        && text.bytes().all(|b| b.is_ascii_digit() || matches!(b, b'.' | b','));
    is_number.then_some(Digits { is_negative, text })
}

/// What one number reveals about the file's decimal separator.
enum Evidence {
    Sure(DecimalSign),
    Ambiguous,
    None,
}

fn evidence(number: &str, currency: Option<Currency>) -> Evidence {
    let sign_of = |separator: u8| if separator == b'.' { DecimalSign::Point } else { DecimalSign::Comma };
    let other = |sign| match sign {
        DecimalSign::Point => DecimalSign::Comma,
        DecimalSign::Comma => DecimalSign::Point,
    };
    let separators: Vec<u8> = number.bytes().filter(|b| !b.is_ascii_digit()).collect();
    let Some(&last) = separators.last() else { return Evidence::None };
    if separators.iter().any(|separator| *separator != last) {
        return Evidence::Sure(sign_of(last));
    }
    if separators.len() > 1 {
        return Evidence::Sure(other(sign_of(last)));
    }
    let at = number.bytes().position(|b| b == last).unwrap_or_default();
    let could_be_group = number.len() - at == 4 && (1..=3).contains(&at) && !number.starts_with('0');
    match currency.map(Currency::digits) {
        _ if !could_be_group => Evidence::Sure(sign_of(last)),
        // The currency has no minor unit, so this must be a thousands separator.
        Some(0) => Evidence::Sure(other(sign_of(last))),
        _ => Evidence::Ambiguous,
    }
}

/// A cell's text, with its line number for error messages.
#[derive(Clone, Copy, Debug)]
pub struct Cell<'a> {
    /// The line of the file.
    pub line: usize,
    /// The text of the cell.
    pub text: &'a str,
    /// The currency of the amount in it.
    pub currency: Option<Currency>,
}

/// The evidence gathered so far about a file's decimal separator or date order.
struct Clues<T> {
    /// The first unambiguous cell: the format that it implies, its line and its text.
    sure: Option<(T, usize, String)>,
    /// The line and text of the first ambiguous cell.
    ambiguous: Option<(usize, String)>,
}

impl<T> Default for Clues<T> {
    fn default() -> Self {
        Self { sure: None, ambiguous: None }
    }
}

impl<T: Copy + PartialEq> Clues<T> {
    fn add_sure(&mut self, reading: T, cell: Cell<'_>, difference: &str) -> Result<(), StatementError> {
        let (first, line, text) =
            self.sure.get_or_insert_with(|| (reading, cell.line, clean(cell.text).to_owned()));
        if *first == reading {
            return Ok(());
        }
        let cause = format!("{:?} here and {text:?} in line {line} have {difference}", clean(cell.text));
        Err(StatementError::at(cell.line, cause))
    }

    fn add_ambiguous(&mut self, cell: Cell<'_>) {
        self.ambiguous.get_or_insert_with(|| (cell.line, clean(cell.text).to_owned()));
    }

    fn finish(self, default: T, options: &str) -> Result<T, StatementError> {
        match (self.sure, self.ambiguous) {
            (Some((reading, ..)), _) => Ok(reading),
            (None, None) => Ok(default),
            (None, Some((line, text))) => {
                let cause = format!("{text:?} can be read in two ways: say which one with {options}");
                Err(StatementError::at(line, cause))
            }
        }
    }
}

/// Finds the decimal sign of a file from all of its amounts.
#[derive(Default)]
pub struct DecimalSignFinder(Clues<DecimalSign>);

impl DecimalSignFinder {
    /// Adds the evidence from one amount.
    ///
    /// # Errors
    /// Its decimal separator contradicts an earlier amount's.
    pub fn add(&mut self, cell: Cell<'_>) -> Result<(), StatementError> {
        if cell.text.is_empty() {
            return Ok(());
        }
        match digits_of(cell.text, cell.currency).map(|number| evidence(&number.text, cell.currency)) {
            None | Some(Evidence::None) => {}
            Some(Evidence::Ambiguous) => self.0.add_ambiguous(cell),
            Some(Evidence::Sure(sign)) => self.0.add_sure(sign, cell, "different decimal signs")?,
        }
        Ok(())
    }

    /// Returns the inferred decimal separator.
    ///
    /// # Errors
    /// Some amount is ambiguous, and no other settles the question.
    pub fn finish(self) -> Result<DecimalSign, StatementError> {
        self.0.finish(DecimalSign::Point, "--decimal-sign point or --decimal-sign comma")
    }
}

/// Reads an amount. An empty cell is zero.
///
/// # Errors
/// The cell holds no amount.
pub fn parse_amount(cell: Cell<'_>, sign: DecimalSign) -> Result<Amount, StatementError> {
    if is_blank(cell.text) {
        return Ok(Amount::ZERO);
    }
    let plain = parse_decimal(cell, sign, cell.currency.map_or(2, Currency::digits))?;
    Amount::parse(&plain)
        .map_err(|error| StatementError::at(cell.line, format!("{:?}: {error}", clean(cell.text))))
}

/// Whether a cell is empty, or has the dash that reports print in place of a number.
pub(super) fn is_blank(cell: &str) -> bool {
    matches!(clean(cell), "" | "-")
}

/// Rewrites a number in the form `-1234.56`. Scientific notation must be exact to `decimals` places.
pub(super) fn parse_decimal(
    cell: Cell<'_>,
    sign: DecimalSign,
    decimals: usize,
) -> Result<String, StatementError> {
    let wrong = |why: String| StatementError::at(cell.line, format!("{:?}: {why}", clean(cell.text)));
    if let Some(amount) = exact_exponent(clean(cell.text), decimals) {
        return Ok(amount);
    }
    if is_shortened(cell.text) {
        return Err(wrong(
            "a spreadsheet has shortened this number: take the file as it was downloaded".into(),
        ));
    }
    let number =
        digits_of(cell.text, cell.currency).ok_or_else(|| wrong(AmountError::Malformed.to_string()))?;
    let (point, group) = match sign {
        DecimalSign::Point => ('.', ','),
        DecimalSign::Comma => (',', '.'),
    };
    let (whole, fraction) = number.text.split_once(point).unwrap_or((&number.text, ""));
    let mut groups = whole.split(group);
    let first = groups.next().unwrap_or_default();
    // Accept digit groups of two as well as three, for Indian notation such as `12,34,567`. The last group
    // always has three digits.
    let groups: Vec<&str> = groups.collect();
    let is_grouped = groups.iter().all(|group| matches!(group.len(), 2 | 3))
        && groups.last().is_none_or(|last| last.len() == 3 && (1..=3).contains(&first.len()));
    if !is_grouped || fraction.contains(['.', ',']) {
        let sign = if point == '.' { "a point" } else { "a comma" };
        return Err(wrong(format!("it is not a number, since this file writes {sign} before the fraction")));
    }
    Ok(format!("{}{}.{fraction}", if number.is_negative { "-" } else { "" }, whole.replace(group, "")))
}

/// A parsed date whose order of day and month may still be unknown.
enum Written {
    Date(Date),
    /// Day and month in unknown order, as written, followed by the year.
    Slashes(i8, i8, i16),
}

/// Day zero of spreadsheet serial dates. `SERIALS` accepts only the years 2000 to 2099.
const SERIAL_ZERO: Date = jiff::civil::date(1899, 12, 30);
const SERIALS: std::ops::Range<i32> = 36_526..73_051;

const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

/// Parses the date at the start of a cell, ignoring any time after it.
fn written(cell: &str) -> Option<Written> {
    let cell = clean(cell);
    let numbers = |text: &str| -> Option<Vec<(usize, i16)>> {
        text.split(['-', '/', '.']).map(|part| Some((part.len(), part.parse().ok()?))).collect()
    };
    let year = |(len, year): (usize, i16)| match len {
        4 => Some(year),
        2 => Some(2000 + year),
        _ => None,
    };
    let small = |(len, number): (usize, i16)| if len <= 2 { i8::try_from(number).ok() } else { None };
    let date = |year, month, day| Date::new(year, month, day).ok().map(Written::Date);
    let head = cell.split([' ', 'T', '\u{a0}']).next()?;
    if head.len() == 8 && head.bytes().all(|b| b.is_ascii_digit()) {
        return date(head[..4].parse().ok()?, head[4..6].parse().ok()?, head[6..].parse().ok()?);
    }
    if let Some(serial) = cell.split(['.', ',']).next().filter(|days| days.len() == 5)
        && let Some(days) = serial.parse().ok().filter(|days| SERIALS.contains(days))
    {
        return SERIAL_ZERO.checked_add(jiff::Span::new().days(days)).ok().map(Written::Date);
    }
    if let Some([first, second, third]) = numbers(head).as_deref().and_then(<[_]>::first_chunk).copied() {
        return if first.0 == 4 {
            date(first.1, small(second)?, small(third)?)
        } else if head.contains('.') {
            date(year(third)?, small(second)?, small(first)?)
        } else {
            Some(Written::Slashes(small(first)?, small(second)?, year(third)?))
        };
    }
    // Finally, try dates with a month name, such as "24 Dec 2026", "24-Dec-26" or "Dec 24, 2026".
    let words: Vec<&str> =
        cell.split([' ', '-', ',', '/', '.']).filter(|word| !word.is_empty()).take(3).collect();
    let [first, second, third] = words[..] else { return None };
    let month = |word: &str| {
        let word = word.to_ascii_lowercase();
        let index = MONTHS.iter().position(|month| word.starts_with(month))?;
        i8::try_from(index + 1).ok()
    };
    let (day, month) = match (month(first), month(second)) {
        (Some(month), None) => (second, month),
        (None, Some(month)) => (first, month),
        _ => return None,
    };
    date(year((third.len(), third.parse().ok()?))?, month, day.parse().ok()?)
}

/// Finds the order of day and month from all dates of a file.
#[derive(Default)]
pub struct DateOrderFinder(Clues<DateOrder>);

impl DateOrderFinder {
    /// Adds the evidence from one date.
    ///
    /// # Errors
    /// Its order of day and month contradicts an earlier date's.
    pub fn add(&mut self, cell: Cell<'_>) -> Result<(), StatementError> {
        const DIFFERENCE: &str = "day and month in different orders";
        let Some(Written::Slashes(first, second, _)) = written(cell.text) else { return Ok(()) };
        if first > 12 {
            self.0.add_sure(DateOrder::DayFirst, cell, DIFFERENCE)?;
        } else if second > 12 {
            self.0.add_sure(DateOrder::MonthFirst, cell, DIFFERENCE)?;
        } else if first != second {
            self.0.add_ambiguous(cell);
        }
        Ok(())
    }

    /// Returns the inferred order of day and month.
    ///
    /// # Errors
    /// Some date is ambiguous, and no other settles the question.
    pub fn finish(self) -> Result<DateOrder, StatementError> {
        self.0.finish(DateOrder::DayFirst, "--date-order day-first or --date-order month-first")
    }
}

/// Reads a date.
///
/// # Errors
/// The cell holds no date.
pub fn parse_date(cell: Cell<'_>, order: DateOrder) -> Result<Date, StatementError> {
    let date = match written(cell.text) {
        Some(Written::Date(date)) => Some(date),
        Some(Written::Slashes(first, second, year)) => match order {
            DateOrder::DayFirst => Date::new(year, second, first).ok(),
            DateOrder::MonthFirst => Date::new(year, first, second).ok(),
        },
        None => None,
    };
    date.ok_or_else(|| {
        StatementError::at(cell.line, format!("{:?} is not a date such as 2026-12-24", clean(cell.text)))
    })
}

/// Reads a date with an optional time of day, or Unix milliseconds. A time without an offset is in UTC.
pub(super) fn parse_time(cell: Cell<'_>, order: DateOrder) -> Result<Timestamp, StatementError> {
    let text = clean(cell.text);
    let wrong = || {
        let cause = format!("{text:?} is not a date or a time such as 2026-12-24 or 2026-12-24T09:30:00Z");
        StatementError::at(cell.line, cause)
    };
    if let (12..=13, Ok(millis)) = (text.len(), text.parse()) {
        return Timestamp::from_millisecond(millis).map_err(|_| wrong());
    }
    let date = parse_date(cell, order).map_err(|_| wrong())?;
    let midnight = Offset::UTC.to_timestamp(date.into()).ok();
    midnight
        .zip(time_of_day(text))
        .and_then(|(midnight, time)| midnight.checked_add(time).ok())
        .ok_or_else(wrong)
}

/// The time from midnight UTC of a cell's date. Returns `None` if the cell has more than a date, and the rest is
/// not understood: ignoring it could move a transfer into another month.
fn time_of_day(text: &str) -> Option<SignedDuration> {
    let is_only_date = |text: &str| text.bytes().filter(u8::is_ascii_digit).count() <= "20261224".len();
    if let Some((_, fraction)) =
        text.split_once(['.', ',']).filter(|(days, _)| days.len() == 5 && days.parse::<u32>().is_ok())
    {
        let part_of_day: f64 = format!("0.{fraction}").parse().ok().filter(|part| *part < 1.0)?;
        return SignedDuration::try_from_secs_f64((part_of_day * 86_400.0).round()).ok();
    }
    let Some((before_colon, _)) = text.split_once(':') else {
        return is_only_date(text).then_some(SignedDuration::ZERO);
    };
    let date = before_colon.trim_end_matches(|c: char| c.is_ascii_digit());
    if !is_only_date(date) || !date.ends_with(|c: char| c == 'T' || c.is_whitespace()) {
        return None;
    }
    let time = text[date.len()..].to_ascii_uppercase();
    let (clock, rest) =
        time.split_at(time.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c)).unwrap_or(time.len()));
    let (hour, minutes) = clock.split_once(':')?;
    let (hour, rest): (u8, _) = (hour.parse().ok()?, rest.trim());
    let (hour, zone) = match (rest.strip_prefix("AM"), rest.strip_prefix("PM")) {
        (Some(zone), _) if hour <= 12 => (hour % 12, zone),
        (_, Some(zone)) if hour <= 12 => (hour % 12 + 12, zone),
        _ => (hour, rest),
    };
    let zone = zone.trim().trim_start_matches("UTC").trim_start_matches("GMT");
    let zone = if zone.is_empty() { "Z" } else { zone };
    let on_first_day: Timestamp = format!("1970-01-01T{hour:02}:{minutes}{zone}").parse().ok()?;
    Some(on_first_day.as_duration())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cells<'a>(texts: &'a [&'a str], currency: &str) -> impl Iterator<Item = Cell<'a>> {
        let currency = Currency::from_code(currency);
        texts.iter().enumerate().map(move |(index, text)| Cell { line: index + 1, text, currency })
    }

    fn find_decimal_sign<'a>(
        mut cells: impl Iterator<Item = Cell<'a>>,
    ) -> Result<DecimalSign, StatementError> {
        let mut finder = DecimalSignFinder::default();
        cells.try_for_each(|cell| finder.add(cell))?;
        finder.finish()
    }

    fn find_date_order<'a>(mut cells: impl Iterator<Item = Cell<'a>>) -> Result<DateOrder, StatementError> {
        let mut finder = DateOrderFinder::default();
        cells.try_for_each(|cell| finder.add(cell))?;
        finder.finish()
    }

    fn amounts(texts: &[&str]) -> Result<Vec<String>, StatementError> {
        let sign = find_decimal_sign(cells(texts, "USD"))?;
        let usd = Currency::from_code("USD").expect("a currency");
        cells(texts, "USD").map(|cell| Ok(parse_amount(cell, sign)?.to_text(usd))).collect()
    }

    #[test]
    fn every_spelling_of_a_number_has_the_same_value() {
        for texts in [
            ["1234.56", "-12.50"],
            ["1,234.56", "(12.50)"],
            ["1.234,56", "-12,50"],
            ["1 234,56", "12,50-"],
            ["1\u{a0}234,56", "−12,50"],
            ["1'234.56", "-12.5"],
            ["$1,234.56", "-$12.50"],
            ["1.234,56 €", "-12,50 €"],
            ["1,234.56 USD", "USD -12.50"],
            ["=\"1234.56\"", "'-12.50"],
            ["1.23456E+03", "-1.250E+01"],
        ] {
            assert_eq!(amounts(&texts), Ok(vec!["1234.56".into(), "-12.50".into()]), "{texts:?}");
        }
        assert_eq!(amounts(&["12,34,567.00"]), Ok(vec!["1234567.00".into()]));
        assert_eq!(amounts(&["1.234", "12,5"]), Ok(vec!["1234.00".into(), "12.50".into()]));
        assert_eq!(amounts(&["1,234,567", "1"]), Ok(vec!["1234567.00".into(), "1.00".into()]));
    }

    #[test]
    fn a_number_that_can_be_read_in_two_ways_is_refused() {
        let error = amounts(&["5", "1.234"]).expect_err("it can be 1234");
        assert_eq!(error.line, Some(2));
        assert!(error.cause.contains("--decimal-sign"), "{error}");
        let error = amounts(&["1.50", "1,50"]).expect_err("both cannot be true");
        assert!(error.cause.contains("line 1"), "{error}");
        assert_eq!(find_decimal_sign(cells(&["1.234"], "JPY")), Ok(DecimalSign::Comma));
        for text in ["1.23E+11", "12.5.0,1", "abc", "1,2,3.00", "--5"] {
            assert!(amounts(&[text]).is_err(), "{text}");
        }
    }

    #[test]
    fn every_spelling_of_a_date_is_the_same_day() {
        for text in [
            "2026-12-24",
            "2026-12-24 10:30:00",
            "2026-12-24T10:30:00Z",
            "20261224",
            "24.12.2026 10:30",
            "24.12.26",
            "24/12/2026",
            "12/24/2026",
            "12/24/26 1:05 PM",
            "24-Dec-2026",
            "Dec 24, 2026",
            "24 December 2026",
            "2026/12/24",
            "46380",
            "46380.4375",
        ] {
            let order = find_date_order(cells(&[text], "USD")).expect(text);
            let date = cells(&[text], "USD").next().map(|cell| parse_date(cell, order));
            assert_eq!(date, Some(Ok(jiff::civil::date(2026, 12, 24))), "{text}");
        }
    }

    #[test]
    fn a_time_of_day_is_read_or_rejected_but_never_ignored() {
        let read = |text| {
            parse_time(Cell { line: 1, text, currency: None }, DateOrder::DayFirst)
                .map(|time| time.to_string())
        };
        for text in [
            "2026-12-24T22:30:00Z",
            "2026-12-24 22:30",
            "2026-12-25T00:30:00+02:00",
            "2026-12-24 17:30:00.000 -0500",
            "24/12/2026 10:30 pm",
            "24.12.2026 22:30:00 UTC",
            "Dec 24, 2026 10:30:00 PM",
            "46380,9375",
            "1798151400000",
        ] {
            assert_eq!(read(text).as_deref(), Ok("2026-12-24T22:30:00Z"), "{text}");
        }
        for text in ["24-OCT-2026", "24/10/2026 12:00 AM"] {
            assert_eq!(read(text).as_deref(), Ok("2026-10-24T00:00:00Z"), "{text}");
        }
        for text in [
            "",
            "2026-12-24 22:30 EST",
            "2026-12-24T2230",
            "2026-12-24+01:00",
            "2026-12-24 25:00",
            "1798151400",
        ] {
            assert!(read(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_date_that_can_be_read_in_two_ways_is_refused() {
        assert!(find_date_order(cells(&["01/02/2026"], "USD")).is_err());
        assert_eq!(find_date_order(cells(&["01/02/2026", "13/02/2026"], "USD")), Ok(DateOrder::DayFirst));
        assert_eq!(find_date_order(cells(&["02/02/2026"], "USD")), Ok(DateOrder::DayFirst));
        assert!(find_date_order(cells(&["13/02/2026", "02/13/2026"], "USD")).is_err());
    }
}
