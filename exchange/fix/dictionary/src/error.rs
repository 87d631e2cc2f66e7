//! Field validation errors, as a session-level Reject reports them in SessionRejectReason(373), RefTagID(371)
//! and Text(58).

use crate::tags;
use std::fmt;

/// SessionRejectReason(373).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum RejectReason {
    /// 0: the tag is not a number, or is not defined in this FIX version.
    InvalidTag = 0,
    /// 1: a required field is missing.
    RequiredTagMissing = 1,
    /// 2: this message type has no such field.
    TagNotDefinedForMessage = 2,
    /// 3: the field is not known.
    UndefinedTag = 3,
    /// 4: a tag without a value.
    NoValue = 4,
    /// 5: the value is outside of what is allowed.
    ValueOutOfRange = 5,
    /// 6: the value is not of the field's format.
    IncorrectFormat = 6,
    /// 9: SenderCompID(49) or TargetCompID(56) is not the one of this session.
    CompIdProblem = 9,
    /// 10: SendingTime(52) is too far from the receiver's clock, or before OrigSendingTime(122).
    SendingTimeAccuracy = 10,
    /// 11: there is no such MsgType(35).
    InvalidMsgType = 11,
    /// 13: a field outside of repeating groups appears twice.
    TagRepeated = 13,
    /// 14: a header field follows a body field, or a body field follows the trailer.
    TagOutOfOrder = 14,
    /// 15: the fields of a repeating group are out of order.
    GroupOutOfOrder = 15,
    /// 16: the number of entries in a repeating group does not match its count field.
    GroupCount = 16,
    /// 99: the text gives the reason.
    Other = 99,
}

impl RejectReason {
    /// The value of SessionRejectReason(373).
    pub fn code(self) -> u64 {
        u64::from(self as u8)
    }

    /// The standard's description of this reason.
    pub fn words(self) -> &'static str {
        match self {
            RejectReason::InvalidTag => "Invalid tag number",
            RejectReason::RequiredTagMissing => "Required tag missing",
            RejectReason::TagNotDefinedForMessage => "Tag not defined for this message type",
            RejectReason::UndefinedTag => "Undefined tag",
            RejectReason::NoValue => "Tag specified without a value",
            RejectReason::ValueOutOfRange => "Value is incorrect (out of range) for this tag",
            RejectReason::IncorrectFormat => "Incorrect data format for value",
            RejectReason::CompIdProblem => "CompID problem",
            RejectReason::SendingTimeAccuracy => "SendingTime accuracy problem",
            RejectReason::InvalidMsgType => "Invalid MsgType",
            RejectReason::TagRepeated => "Tag appears more than once",
            RejectReason::TagOutOfOrder => "Tag specified out of required order",
            RejectReason::GroupOutOfOrder => "Repeating group fields out of order",
            RejectReason::GroupCount => "Incorrect NumInGroup count for repeating group",
            RejectReason::Other => "Message refused",
        }
    }
}

/// The beginning of a value as printable text: enough to recognise it in an error.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Excerpt {
    bytes: [u8; Excerpt::MAX],
    len: u8,
    cut: bool,
}

impl Excerpt {
    /// The maximum length of an excerpt, in bytes.
    pub const MAX: usize = 40;

    /// Keeps the first [`Excerpt::MAX`] bytes. A byte that is not printable ASCII becomes `?`.
    pub fn new(value: &[u8]) -> Excerpt {
        let len = value.len().min(Excerpt::MAX);
        let mut bytes = [0; Excerpt::MAX];
        for (to, from) in bytes.iter_mut().zip(&value[..len]) {
            *to = if (b' '..=b'~').contains(from) { *from } else { b'?' };
        }
        Excerpt { bytes, len: len as u8, cut: value.len() > len }
    }
}

impl fmt::Display for Excerpt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Only printable ASCII is kept, so this is valid UTF-8.
        f.write_str(std::str::from_utf8(&self.bytes[..usize::from(self.len)]).unwrap_or("?"))?;
        if self.cut { f.write_str("...") } else { Ok(()) }
    }
}

impl fmt::Debug for Excerpt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{self}\"")
    }
}

/// A field validation error. A session-level Reject carries `tag` in RefTagID(371), `reason` in
/// SessionRejectReason(373), and the `Display` text in Text(58).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FieldError {
    /// What is wrong with the field.
    pub reason: RejectReason,
    /// The tag as it was written; `None` if the error concerns no single field or the tag is not a number.
    pub tag: Option<i64>,
    /// The value; `None` if the field is missing.
    pub value: Option<Excerpt>,
}

impl FieldError {
    /// Creates the error for a missing required field.
    pub fn missing(tag: u32) -> FieldError {
        FieldError { reason: RejectReason::RequiredTagMissing, tag: Some(i64::from(tag)), value: None }
    }

    /// Creates the error for an invalid value. The value of Password(554) is left out.
    pub fn wrong(reason: RejectReason, tag: u32, value: &[u8]) -> FieldError {
        let value = (tag != tags::PASSWORD).then(|| Excerpt::new(value));
        FieldError { reason, tag: Some(i64::from(tag)), value }
    }
}

impl fmt::Display for FieldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.reason.words())?;
        if let Some(tag) = self.tag {
            match u32::try_from(tag).ok().and_then(tags::name) {
                Some(name) => write!(f, ": {name}({tag})")?,
                None => write!(f, ": tag {tag}")?,
            }
        }
        match &self.value {
            Some(value) if self.tag.is_some() => write!(f, "={value}"),
            Some(value) => write!(f, ": {value}"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for FieldError {}
