//! Parses numbers and dates in the locale-dependent formats that spreadsheets produce.
//!
//! `1.234` and `01/02/2026` mean different things in different countries. Each cell is read in every way that the
//! user's options allow, and is accepted only if all readings agree. Other rows are no evidence, because files get
//! pasted together, and a wrong guess is off by a factor of a thousand, or by months.

use encoding_rs::Encoding;
use jiff::civil::Date;
use jiff::tz::{Offset, TimeZone};
use jiff::{SignedDuration, Timestamp};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The decimal separator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum DecimalSign {
    /// 1,234.56
    Point,
    /// 1.234,56
    Comma,
}

/// The order of the parts of dates such as 01/02/26.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum DateOrder {
    /// 31/12/26
    DayFirst,
    /// 12/31/26
    MonthFirst,
    /// 26/12/31
    YearFirst,
}

/// What the user has said about one file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Spelling {
    /// The decimal separator.
    pub decimal_sign: Option<DecimalSign>,
    /// The order of day, month and year.
    pub date_order: Option<DateOrder>,
    /// The encoding, unless the file has a byte order mark.
    pub encoding: Option<&'static Encoding>,
}

/// The options of a command that reads such files.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct SpellingArgs {
    /// The decimal separator. A number such as 1.234 needs it.
    #[arg(long, value_enum)]
    decimal_sign: Option<DecimalSign>,
    /// The order of day, month and year. A date such as 01/02/2026 needs it.
    #[arg(long, value_enum)]
    date_order: Option<DateOrder>,
    /// The encoding of one file that is not in UTF-8, as in old.csv=windows-1252. It can be repeated.
    #[arg(long, value_name = "FILE=ENCODING", value_parser = file_and_encoding)]
    encoding: Vec<(PathBuf, &'static Encoding)>,
}

impl SpellingArgs {
    /// The options that apply to this file.
    #[must_use]
    pub fn of(&self, path: &Path) -> Spelling {
        let encoding =
            self.encoding.iter().find(|(file, _)| path.ends_with(file)).map(|(_, encoding)| *encoding);
        Spelling { decimal_sign: self.decimal_sign, date_order: self.date_order, encoding }
    }
}

fn file_and_encoding(text: &str) -> Result<(PathBuf, &'static Encoding), &'static str> {
    let (file, label) = text.rsplit_once('=').ok_or("name the file too, as in old.csv=windows-1252")?;
    let encoding = Encoding::for_label_no_replacement(label.as_bytes());
    Ok((file.into(), encoding.ok_or("this is no encoding such as windows-1252, shift_jis or utf-16le")?))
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

/// The symbols that may stand beside an amount, each with the currencies that use it.
const SYMBOLS: [(char, &[&str]); 4] = [
    ('€', &["EUR"]),
    ('£', &["GBP"]),
    ('¥', &["JPY", "CNY"]),
    ('$', &["USD", "CAD", "AUD", "NZD", "SGD", "HKD", "TWD", "MXN", "ARS", "CLP", "COP"]),
];

/// Removes the sign and the currency, which may come before or after the number, in either order. Returns whether the
/// number is negative, and the rest.
fn split_sign<'a>(cell: &'a str, currency: &str) -> (bool, &'a str) {
    let without_currency = |text: &'a str| {
        let text = text.strip_prefix(currency).or(text.strip_suffix(currency)).unwrap_or(text);
        text.trim()
            .trim_matches(|c| SYMBOLS.iter().any(|(it, codes)| *it == c && codes.contains(&currency)))
            .trim()
    };
    let (cell, minus) = (without_currency(cell), ['-', '−', '–']);
    let in_brackets = cell.strip_prefix('(').and_then(|cell| cell.strip_suffix(')'));
    let negative = in_brackets.or(cell.strip_prefix(minus)).or(cell.strip_suffix(minus));
    let rest = negative.or(cell.strip_prefix('+')).or(cell.strip_suffix('+')).unwrap_or(cell);
    (negative.is_some(), without_currency(rest.trim()))
}

/// The digits before and after the decimal separator, if the number is well-formed with that separator.
fn reading(number: &str, sign: DecimalSign) -> Option<(String, &str)> {
    let (whole, fraction) =
        number.split_once(if sign == DecimalSign::Point { '.' } else { ',' }).unwrap_or((number, ""));
    let separator = whole.chars().find(|c| c.is_whitespace() || ".,'’".contains(*c));
    let groups: Vec<_> = whole.split(|c| Some(c) == separator).collect();
    let is_grouped = match &groups[..] {
        // Groups of two are Indian, as in 12,34,567.
        [first, middle @ .., last] => {
            (1..=3).contains(&first.len())
                && !first.starts_with('0')
                && middle.iter().all(|group| matches!(group.len(), 2 | 3))
                && last.len() == 3
        }
        _ => whole.len() + fraction.len() > 0,
    };
    let whole = groups.concat();
    (is_grouped && whole.bytes().chain(fraction.bytes()).all(|b| b.is_ascii_digit()))
        .then_some((whole, fraction))
}

/// Whether a cell is empty, or has the dash that reports print in place of a number.
pub(super) fn is_blank(cell: &str) -> bool {
    matches!(clean(cell), "" | "-")
}

/// Rewrites an amount in `currency` in the form `-1234.56`. Scientific notation must be exact to `decimals` places.
pub(super) fn parse_decimal(
    cell: &str,
    sign: Option<DecimalSign>,
    (currency, decimals): (&str, usize),
) -> Result<String, String> {
    if let Some(amount) = exact_exponent(cell, decimals) {
        return Ok(amount);
    }
    if is_shortened(cell) {
        return Err(format!(
            "{cell:?}: a spreadsheet has shortened this number: take the file as it was downloaded"
        ));
    }
    let (is_negative, number) = split_sign(cell, currency);
    let signs =
        [DecimalSign::Point, DecimalSign::Comma].into_iter().filter(|it| sign.is_none_or(|sign| sign == *it));
    let show = |(whole, fraction)| format!("{}{whole}.{fraction}", if is_negative { "-" } else { "" });
    let mut readings: Vec<_> = signs.filter_map(|sign| reading(number, sign)).map(show).collect();
    readings.dedup();
    match &readings[..] {
        [only] => Ok(only.clone()),
        [point, comma] => Err(format!(
            "{cell:?} is {} with --decimal-sign point, and {} with --decimal-sign comma: say which one",
            point.trim_end_matches('.'),
            comma.trim_end_matches('.')
        )),
        _ if sign.is_some() => {
            Err(format!("{cell:?} is not an amount in the currency {currency} with this --decimal-sign"))
        }
        _ => Err(format!("{cell:?} is not an amount in the currency {currency}, such as 1234.56")),
    }
}

/// Day zero of spreadsheet serial dates. `SERIALS` accepts only the years 2000 to 2099.
const SERIAL_ZERO: Date = jiff::civil::date(1899, 12, 30);
const SERIALS: std::ops::Range<i32> = 36_526..73_051;

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// The date that these parts make, if any.
fn date_of(year: &str, month: &str, day: &str) -> Option<Date> {
    let century = match year.len() {
        4 => 0,
        2 => 2000,
        _ => return None,
    };
    let small = |part: &str| part.parse::<i8>().ok().filter(|_| part.len() <= 2);
    let name = month.to_ascii_lowercase();
    let named = (1..).zip(MONTHS).find(|(_, full)| name.len() >= 3 && full.starts_with(&name));
    Date::new(
        century + year.parse::<i16>().ok()?,
        small(month).or(named.map(|(number, _)| number))?,
        small(day)?,
    )
    .ok()
}

/// Every date that the beginning of a cell can mean.
fn dates(cell: &str, order: Option<DateOrder>) -> Option<BTreeSet<Date>> {
    let parts: Vec<_> = cell
        .split(|c: char| c.is_whitespace() || "-/.,".contains(c))
        .filter(|part| !part.is_empty())
        .collect();
    let first = parts.first()?.split('T').next()?;
    if first.len() == 8 && first.is_ascii() && first.parse::<u32>().is_ok() {
        return Some([date_of(&first[..4], &first[4..6], &first[6..])?].into());
    }
    if let Some(days) = first.parse().ok().filter(|days| SERIALS.contains(days) && cell.starts_with(first)) {
        return Some([SERIAL_ZERO.checked_add(jiff::Span::new().days(days)).ok()?].into());
    }
    let [first, second, third] = *parts.first_chunk()?;
    let third = third.split('T').next()?;
    let readings = [
        (DateOrder::DayFirst, date_of(third, second, first)),
        (DateOrder::MonthFirst, date_of(third, first, second)),
        (DateOrder::YearFirst, date_of(first, second, third)),
    ];
    let found = |order: Option<DateOrder>| -> BTreeSet<_> {
        readings
            .iter()
            .filter(|(it, _)| order.is_none_or(|order| order == *it))
            .filter_map(|(_, date)| *date)
            .collect()
    };
    // A year of four digits at the front, or a month's name, shows the order in any file.
    let shows_order =
        first.len() == 4 || [first, second].iter().any(|part| part.starts_with(char::is_alphabetic));
    Some(Some(found(None)).filter(|all| shows_order && all.len() == 1).unwrap_or_else(|| found(order)))
}

/// Reads the date at the beginning of a cell.
pub(super) fn parse_date(cell: &str, order: Option<DateOrder>) -> Result<Date, String> {
    match &Vec::from_iter(dates(cell, order).into_iter().flatten())[..] {
        [only] => Ok(*only),
        [] if order.is_some() => {
            Err(format!("{cell:?} is not a date with this --date-order, nor one such as 2026-12-24"))
        }
        [] => Err(format!("{cell:?} is not a date such as 2026-12-24")),
        several => Err(format!(
            "{cell:?} can be {}: say which one with --date-order day-first, month-first or year-first",
            several.iter().map(Date::to_string).collect::<Vec<_>>().join(" or ")
        )),
    }
}

/// Reads a date with an optional time of day, or Unix milliseconds. A time without an offset is in `zone`.
pub(super) fn parse_time(cell: &str, order: Option<DateOrder>, zone: &TimeZone) -> Result<Timestamp, String> {
    let wrong = || format!("{cell:?} is not a date or a time such as 2026-12-24 or 2026-12-24T09:30:00Z");
    // Twelve digits could also be a date with hour and minute.
    if let (13, Ok(millis)) = (cell.len(), cell.parse()) {
        return Timestamp::from_millisecond(millis).map_err(|_| wrong());
    }
    let (date, (time, has_offset)) = (parse_date(cell, order)?, time_of_day(cell).ok_or_else(wrong)?);
    let local = jiff::civil::DateTime::from(date).checked_add(time).map_err(|_| wrong())?;
    if has_offset {
        Offset::UTC.to_timestamp(local).map_err(|_| wrong())
    } else if time.is_zero() {
        // A day has a start even if the clocks skip its midnight.
        zone.to_timestamp(local).map_err(|_| wrong())
    } else {
        let ambiguous = |_| {
            format!(
                "the clocks skip or repeat {cell:?} when daylight saving time changes: add its offset, as in +01:00"
            )
        };
        zone.to_ambiguous_timestamp(local).unambiguous().map_err(ambiguous)
    }
}

/// The time from midnight of a cell's date, and whether the cell has an offset, in which case that is midnight UTC.
/// Returns `None` if the cell has more than a date, and the rest is not understood: ignoring it could move a transfer
/// into another month.
fn time_of_day(text: &str) -> Option<(SignedDuration, bool)> {
    let is_only_date = |text: &str| text.bytes().filter(u8::is_ascii_digit).count() <= "20261224".len();
    if let Some((_, fraction)) =
        text.split_once(['.', ',']).filter(|(days, _)| days.len() == 5 && days.parse::<u32>().is_ok())
    {
        let part_of_day: f64 = format!("0.{fraction}").parse().ok().filter(|part| *part < 1.0)?;
        return Some((SignedDuration::try_from_secs_f64((part_of_day * 86_400.0).round()).ok()?, false));
    }
    let Some((before_colon, _)) = text.split_once(':') else {
        return is_only_date(text).then_some((SignedDuration::ZERO, false));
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
    let has_offset = !zone.trim().is_empty();
    let zone = zone.trim().trim_start_matches("UTC").trim_start_matches("GMT");
    let zone = if zone.is_empty() { "Z" } else { zone };
    let on_first_day: Timestamp = format!("1970-01-01T{hour:02}:{minutes}{zone}").parse().ok()?;
    Some((on_first_day.as_duration(), has_offset))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn amount(text: &str, currency: &str) -> Result<f64, String> {
        parse_decimal(clean(text), None, (currency, 2)).map(|plain| plain.parse().expect("it is plain"))
    }

    #[test]
    fn every_spelling_of_a_number_has_the_same_value() {
        for texts in [
            ["1234.56", "-12.50"],
            ["1,234.56", "(12.50)"],
            ["1.234,56", "-12,50"],
            ["1 234,56", "12,50-"],
            ["1\u{a0}234,560", "−12,50"],
            ["1'234.56", "-12.5"],
            ["€1,234.56", "-€12.50"],
            ["1.234,56 €", "-12,50 €"],
            ["1,234.56 EUR", "EUR -12.50"],
            ["=\"1234.56\"", "'-12.50"],
            ["1.23456E+03", "-1.250E+01"],
        ] {
            assert_eq!(texts.map(|text| amount(text, "EUR")), [Ok(1234.56), Ok(-12.5)], "{texts:?}");
        }
        for text in ["12,34,567.00", "1,234,567", "1.234.567"] {
            assert_eq!(amount(text, "USD"), Ok(1_234_567.0), "{text}");
        }
    }

    #[test]
    fn a_number_with_two_readings_or_none_is_rejected() {
        for currency in ["USD", "JPY"] {
            let error = amount("19.990", currency).unwrap_err();
            assert!(error.contains("19.990 with --decimal-sign point, and 19990 with"), "{error}");
        }
        for text in ["1.23E+11", "12.5.0,1", "abc", "1,2,3.00", "--5", "(-5)", "€100", "5 EUR", "1 2", "."]
        {
            assert!(amount(text, "USD").is_err(), "{text}");
        }
        assert!(parse_decimal("12,50", Some(DecimalSign::Point), ("USD", 2)).is_err());
    }

    #[test]
    fn every_spelling_of_a_date_is_the_same_day() {
        for text in [
            "2026-12-24",
            "2026-12-24 10:30:00",
            "2026-12-24T10:30:00Z",
            "20261224",
            "24.12.2026 10:30",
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
            assert_eq!(parse_date(text, None), Ok(jiff::civil::date(2026, 12, 24)), "{text}");
        }
    }

    #[test]
    fn a_date_with_several_readings_needs_the_option_which_always_wins() {
        for (text, readings) in
            [("01.02.2026", "2026-01-02 or 2026-02-01"), ("25-03-15", "2015-03-25 or 2025-03-15")]
        {
            assert!(parse_date(text, None).unwrap_err().contains(readings), "{text}");
        }
        let read = |text| parse_date(text, Some(DateOrder::MonthFirst)).map(|date| date.to_string());
        for text in ["03.04.2025", "2025-03-04", "4 Mar 2025"] {
            assert_eq!(read(text).as_deref(), Ok("2025-03-04"), "{text}");
        }
        assert!(read("24/12/2026").is_err());
    }

    #[test]
    fn a_time_of_day_is_read_or_rejected_but_never_ignored() {
        let zurich = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let local = |text| parse_time(text, None, &zurich).map(|time| time.to_string());
        assert_eq!(local("2026-04-01").as_deref(), Ok("2026-03-31T22:00:00Z"));
        assert_eq!(local("2026-03-29 12:00").as_deref(), Ok("2026-03-29T10:00:00Z"));
        assert_eq!(local("2026-10-25 02:30 UTC").as_deref(), Ok("2026-10-25T02:30:00Z"));
        assert!(local("2026-10-25 02:30").unwrap_err().contains("add its offset"));
        let read = |text| parse_time(text, None, &TimeZone::UTC).map(|time| time.to_string());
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
            "202503141030",
        ] {
            assert!(read(text).is_err(), "{text}");
        }
    }
}
