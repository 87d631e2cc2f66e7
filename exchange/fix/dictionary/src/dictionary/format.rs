//! The formats of field values.

use super::{decimal, timestamp};
use crate::error::RejectReason;

/// The format of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// The version has no such field.
    Undefined,
    /// Any text.
    Text,
    /// One character.
    Char,
    /// `Y` or `N`.
    Bool,
    /// An integer with an optional minus sign.
    Int,
    /// Digits: a sequence number, a length or a count.
    Count,
    /// A decimal number.
    Decimal,
    /// A UTCTimestamp.
    Timestamp,
    /// `YYYYMMDD`.
    Date,
    /// One of these characters.
    OneOf(&'static str),
    /// Several of these characters, separated by spaces.
    SomeOf(&'static str),
    /// One of the words in this space-separated list.
    WordOf(&'static str),
}

impl Format {
    /// Checks that a value has this format.
    #[inline]
    pub(super) fn check(self, value: &[u8]) -> Result<(), RejectReason> {
        let one_of =
            |choice: &str, value: &[u8]| matches!(value, [one] if choice.bytes().any(|byte| byte == *one));
        let (good, reason) = match self {
            Format::Undefined => (false, RejectReason::InvalidTag),
            Format::Text => (true, RejectReason::IncorrectFormat),
            Format::Char => (value.len() == 1, RejectReason::IncorrectFormat),
            Format::Bool => (matches!(value, b"Y" | b"N"), RejectReason::IncorrectFormat),
            Format::Int => {
                let digits = value.strip_prefix(b"-").unwrap_or(value);
                (!digits.is_empty() && digits.iter().all(u8::is_ascii_digit), RejectReason::IncorrectFormat)
            }
            Format::Count => (value.iter().all(u8::is_ascii_digit), RejectReason::IncorrectFormat),
            Format::Decimal => (decimal::is_decimal(value), RejectReason::IncorrectFormat),
            Format::Timestamp => (timestamp::parse(value).is_some(), RejectReason::IncorrectFormat),
            Format::Date => (timestamp::parse_date(value).is_some(), RejectReason::IncorrectFormat),
            Format::OneOf(choice) => (one_of(choice, value), RejectReason::ValueOutOfRange),
            Format::SomeOf(choice) => {
                (value.split(|b| *b == b' ').all(|one| one_of(choice, one)), RejectReason::ValueOutOfRange)
            }
            Format::WordOf(words) => {
                (words.split(' ').any(|word| word.as_bytes() == value), RejectReason::ValueOutOfRange)
            }
        };
        if good { Ok(()) } else { Err(reason) }
    }
}

/// Builds a format table indexed by tag, for tags below `N`. Tags not listed in `rows` default to `Text`.
pub(super) const fn by_tag<const N: usize>(rows: &[(Format, &[u32])]) -> [Format; N] {
    let mut formats = [Format::Text; N];
    formats[0] = Format::Undefined;
    let mut row = 0;
    while row < rows.len() {
        let (format, tags) = rows[row];
        let mut at = 0;
        while at < tags.len() {
            let tag = tags[at] as usize;
            assert!(matches!(formats[tag], Format::Text), "a tag stands in one row");
            formats[tag] = format;
            at += 1;
        }
        row += 1;
    }
    formats
}
