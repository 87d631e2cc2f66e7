//! A zero-copy view of a parsed FIX message. Field values are slices of the original bytes, and the field
//! table is reused, so parsing normally allocates nothing.

use crate::decimal::{self, DecimalError};
use crate::error::{FieldError, RejectReason};
use crate::{SOH, tags, timestamp, word};
use wire::Nanos;

/// The position of a field in the message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Field {
    /// The tag; 0 if it is not a positive number of at most nine digits.
    tag: u32,
    /// Where the tag begins.
    name_at: u32,
    /// Where the value begins.
    value_at: u32,
    /// Where the value ends, before its SOH.
    end: u32,
}

/// Speeds up tag lookups, since a request is probed for dozens of tags that it mostly lacks. Slot `tag % 128`
/// holds one plus the index of the first field that maps to it, or 0 if none does.
#[derive(Clone, Debug)]
struct TagIndex([u8; 128]);

impl Default for TagIndex {
    fn default() -> Self {
        Self([0; 128])
    }
}

impl TagIndex {
    #[inline]
    fn add(&mut self, tag: u32, index: usize) {
        let slot = &mut self.0[tag as usize % 128];
        if *slot == 0 {
            *slot = u8::try_from(index + 1).unwrap_or(u8::MAX);
        }
    }

    /// The field index at which to start searching for `tag`, or `None` if the tag is certainly absent.
    #[inline]
    fn first(&self, tag: u32) -> Option<usize> {
        usize::from(self.0[tag as usize % 128]).checked_sub(1)
    }
}

/// Reusable storage for the field positions of a [`Message`]. It allocates only when a message has more
/// fields than any before.
#[derive(Clone, Debug, Default)]
pub struct FieldTable {
    fields: Vec<Field>,
    index: TagIndex,
}

impl FieldTable {
    /// An empty table.
    pub fn new() -> FieldTable {
        FieldTable::default()
    }

    /// Splits a message that `fix::scan` has found into fields. This never fails: an invalid field is
    /// kept with the tag 0, and [`Message::check_structure`] finds it.
    pub fn parse<'a>(&'a mut self, bytes: &'a [u8]) -> Message<'a> {
        self.clear();
        let mut at = 0;
        let mut data_field: Option<(u32, usize)> = None;
        while at < bytes.len() {
            let (tag, value_at) = split_tag(bytes, at);
            // A data field may contain SOH, so use the length from the preceding field, provided that an SOH
            // follows at that offset.
            let data_end = data_field.take().filter(|(data_tag, _)| *data_tag == tag);
            let data_end = data_end.and_then(|(_, len)| value_at.checked_add(len));
            let end = match data_end.filter(|end| bytes.get(*end) == Some(&SOH)) {
                Some(end) => end,
                None => word::find(bytes, value_at, SOH),
            };
            if let Some(data_tag) = tags::data_field_of(tag)
                && let Some(len) = digits(&bytes[value_at..end])
            {
                data_field = Some((data_tag, len as usize));
            }
            self.index.add(tag, self.fields.len());
            // The message limit is far below 4 GiB, so offsets fit.
            self.fields.push(Field { tag, name_at: at as u32, value_at: value_at as u32, end: end as u32 });
            at = end + 1;
        }
        self.view(bytes)
    }

    fn clear(&mut self) {
        self.fields.clear();
        self.index = TagIndex::default();
    }

    /// Clears the table and shrinks its capacity to at most `bytes`.
    #[doc(hidden)]
    pub fn shrink_to(&mut self, bytes: usize) {
        self.clear();
        self.fields.shrink_to(bytes / size_of::<Field>());
    }

    /// Returns the most recently parsed message again. `bytes` must be the bytes that were parsed.
    #[doc(hidden)]
    pub fn view<'a>(&'a self, bytes: &'a [u8]) -> Message<'a> {
        Message { bytes, fields: &self.fields, index: &self.index }
    }
}

/// Parses the tag of the field at byte offset `at`. Returns the tag (0 if it is invalid) and the offset of
/// the field's value.
#[inline(always)]
fn split_tag(bytes: &[u8], at: usize) -> (u32, usize) {
    let digit = |byte: &u8| u32::from(byte & 0x0F);
    match &bytes[at..] {
        [a @ b'0'..=b'9', b @ b'0'..=b'9', b'=', ..] => (digit(a) * 10 + digit(b), at + 3),
        [a @ b'0'..=b'9', b'=', ..] => (digit(a), at + 2),
        [a @ b'0'..=b'9', b @ b'0'..=b'9', c @ b'0'..=b'9', b'=', ..] => {
            (digit(a) * 100 + digit(b) * 10 + digit(c), at + 4)
        }
        _ => split_other_tag(bytes, at),
    }
}

#[inline(never)]
fn split_other_tag(bytes: &[u8], at: usize) -> (u32, usize) {
    let mut tag = 0u32;
    for (i, b) in bytes[at..].iter().enumerate() {
        match b {
            b'0'..=b'9' if i < 9 => tag = tag * 10 + u32::from(b - b'0'),
            b'=' => return (tag, at + i + 1),
            _ => break,
        }
    }
    // The tag is invalid. Treat whatever follows the field's '=' as its value, or use an empty value if there
    // is no '='.
    let end = bytes[at..].iter().position(|b| *b == SOH).map_or(bytes.len(), |n| at + n);
    let value_at = bytes[at..end].iter().position(|b| *b == b'=').map_or(end, |n| at + n + 1);
    (0, value_at)
}

#[inline]
#[doc(hidden)]
pub fn digits(text: &[u8]) -> Option<u64> {
    if text.is_empty() {
        return None;
    }
    text.iter().try_fold(0u64, |n, b| {
        if !b.is_ascii_digit() {
            return None;
        }
        n.checked_mul(10)?.checked_add(u64::from(b - b'0'))
    })
}

/// A view of one parsed message. Accessor errors identify the field, ready for use in a session-level Reject.
#[derive(Clone, Copy)]
pub struct Message<'a> {
    bytes: &'a [u8],
    fields: &'a [Field],
    index: &'a TagIndex,
}

impl std::fmt::Debug for Message<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&String::from_utf8_lossy(self.bytes).replace('\x01', "|"))
    }
}

impl<'a> Message<'a> {
    /// The message's bytes, from `8=` to the last SOH.
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// All fields in order, with header and trailer, as (tag, value). Repeating groups are read this way.
    pub fn fields(&self) -> impl ExactSizeIterator<Item = (u32, &'a [u8])> + use<'a> {
        let bytes = self.bytes;
        self.fields.iter().map(move |f| (f.tag, &bytes[f.value_at as usize..f.end as usize]))
    }

    /// The (tag, value) of the field at index `at`, counting header and trailer fields too.
    pub(crate) fn field(&self, at: usize) -> Option<(u32, &'a [u8])> {
        let field = self.fields.get(at)?;
        Some((field.tag, &self.bytes[field.value_at as usize..field.end as usize]))
    }

    /// The first value of a tag.
    #[inline]
    pub fn get(&self, tag: u32) -> Option<&'a [u8]> {
        let field = self.fields.get(self.index.first(tag)?..)?.iter().find(|f| f.tag == tag)?;
        Some(&self.bytes[field.value_at as usize..field.end as usize])
    }

    /// The value of a required tag, which must not be empty.
    pub fn required(&self, tag: u32) -> Result<&'a [u8], FieldError> {
        match self.get(tag) {
            None => Err(FieldError::missing(tag)),
            Some([]) => Err(FieldError::wrong(RejectReason::NoValue, tag, b"")),
            Some(value) => Ok(value),
        }
    }

    /// Reads a field that may be absent: `message.optional(tags::PRICE, |m, t| m.decimal(t, 2))`.
    pub fn optional<T>(
        &self,
        tag: u32,
        read: impl FnOnce(&Self, u32) -> Result<T, FieldError>,
    ) -> Result<Option<T>, FieldError> {
        if self.get(tag).is_none() { Ok(None) } else { read(self, tag).map(Some) }
    }

    /// Reads a required field as an unsigned integer.
    pub fn u64(&self, tag: u32) -> Result<u64, FieldError> {
        let value = self.required(tag)?;
        match digits(value) {
            Some(n) => Ok(n),
            None if value.iter().all(u8::is_ascii_digit) => {
                Err(FieldError::wrong(RejectReason::ValueOutOfRange, tag, value))
            }
            None => Err(FieldError::wrong(RejectReason::IncorrectFormat, tag, value)),
        }
    }

    /// Reads a required field as one printable character.
    pub fn char(&self, tag: u32) -> Result<char, FieldError> {
        match self.required(tag)? {
            [c] if c.is_ascii_graphic() => Ok(char::from(*c)),
            value => Err(FieldError::wrong(RejectReason::IncorrectFormat, tag, value)),
        }
    }

    /// Reads a required field as a UTF-8 string.
    pub fn str(&self, tag: u32) -> Result<&'a str, FieldError> {
        let value = self.required(tag)?;
        std::str::from_utf8(value).map_err(|_| FieldError::wrong(RejectReason::IncorrectFormat, tag, value))
    }

    /// Reads a required field as a boolean (`Y` or `N`).
    pub fn bool(&self, tag: u32) -> Result<bool, FieldError> {
        match self.required(tag)? {
            b"Y" => Ok(true),
            b"N" => Ok(false),
            value => Err(FieldError::wrong(RejectReason::IncorrectFormat, tag, value)),
        }
    }

    /// Whether the flag is present and `Y`.
    pub fn flag(&self, tag: u32) -> bool {
        self.get(tag) == Some(b"Y")
    }

    /// Reads a required decimal field as an integer scaled by 10^`decimals` (at most 18).
    pub fn decimal(&self, tag: u32, decimals: u8) -> Result<i64, FieldError> {
        let value = self.required(tag)?;
        decimal::parse_scaled(value, decimals).map_err(|error| {
            let reason = match error {
                DecimalError::Junk => RejectReason::IncorrectFormat,
                DecimalError::TooManyDecimals | DecimalError::Overflow => RejectReason::ValueOutOfRange,
            };
            FieldError::wrong(reason, tag, value)
        })
    }

    /// Reads a required UTCTimestamp field as nanoseconds since the Unix epoch.
    pub fn timestamp(&self, tag: u32) -> Result<Nanos, FieldError> {
        let value = self.required(tag)?;
        timestamp::parse(value).ok_or_else(|| FieldError::wrong(RejectReason::IncorrectFormat, tag, value))
    }

    /// Reads a required UTCDateOnly or LocalMktDate field (`YYYYMMDD`) as midnight UTC, in nanoseconds since
    /// the Unix epoch.
    pub fn date(&self, tag: u32) -> Result<Nanos, FieldError> {
        let value = self.required(tag)?;
        timestamp::parse_date(value)
            .ok_or_else(|| FieldError::wrong(RejectReason::IncorrectFormat, tag, value))
    }

    /// BeginString(8).
    pub fn begin_string(&self) -> &'a [u8] {
        self.get(tags::BEGIN_STRING).unwrap_or_default()
    }

    /// MsgType(35).
    pub fn msg_type(&self) -> &'a [u8] {
        self.get(tags::MSG_TYPE).unwrap_or_default()
    }

    /// MsgSeqNum(34).
    pub fn seq(&self) -> Result<u64, FieldError> {
        self.u64(tags::MSG_SEQ_NUM)
    }

    /// Whether PossDupFlag(43) is `Y`.
    pub fn is_poss_dup(&self) -> bool {
        self.flag(tags::POSS_DUP_FLAG)
    }

    /// Checks the structure common to all message types. Detects non-numeric tags, empty values, header
    /// fields after the body, and fields after the trailer.
    pub fn check_structure(&self) -> Result<(), FieldError> {
        // 0: in the header, 1: in the body, 2: in the trailer.
        let mut part = 0;
        for (field, (tag, value)) in self.fields.iter().zip(self.fields()) {
            if tag == 0 {
                return Err(self.invalid_tag(field));
            }
            if value.is_empty() {
                return Err(FieldError::wrong(RejectReason::NoValue, tag, value));
            }
            let field_part = if tags::is_header(tag) {
                0
            } else if tags::is_trailer(tag) {
                2
            } else {
                1
            };
            if field_part < part {
                return Err(FieldError::wrong(RejectReason::TagOutOfOrder, tag, value));
            }
            part = field_part;
        }
        Ok(())
    }

    fn invalid_tag(&self, field: &Field) -> FieldError {
        let name = &self.bytes
            [field.name_at as usize..(field.value_at as usize).max(field.name_at as usize + 1) - 1];
        let tag = std::str::from_utf8(name).ok().and_then(|n| n.parse::<i64>().ok());
        // If the tag is a number, the error shows the value, else the whole field.
        let shown = if tag.is_some() { field.value_at } else { field.name_at };
        let shown = &self.bytes[shown as usize..field.end as usize];
        FieldError { reason: RejectReason::InvalidTag, tag, value: Some(crate::error::Excerpt::new(shown)) }
    }
}
