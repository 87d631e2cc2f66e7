//! The data dictionary of each FIX version: the allowed and required fields of each message type, and their
//! valid values.
//!
//! For a standard message type that the exchange does not support, only the structure and header are checked.
//! The sender is thus told that the type is unsupported, not that the message is malformed.

use crate::error::{FieldError, RejectReason};
use crate::message::Message;
use crate::{decimal, tags, timestamp};
use exchange_messages::attributes;
use exchange_messages::attributes::{Attribute, ValueType};
use fast_path::FastPathFields;

/// A list of an order message's tags: these, and those of the [optional attributes](exchange_messages::attributes).
macro_rules! with_attributes {
    ($($tag:literal),+ $(,)?) => {
        &const { super::append_attributes::<{ [$($tag),+].len() + super::ATTRIBUTE_TAGS }>(&[$($tag),+]) }
    };
}

mod fast_path;
mod fix42;
mod fix44;
mod format;
mod ledger;
mod market_data;
mod positions;
mod quotes;

pub use fix42::FIX42;
pub use fix44::FIX44;
pub use format::Format;
pub use market_data::{FIX42_MARKET_DATA, FIX44_MARKET_DATA};

/// How many attributes have a FIX tag.
const ATTRIBUTE_TAGS: usize = {
    let (mut at, mut count) = (0, 0);
    while at < attributes::ALL.len() {
        count += attributes::ALL[at].fix.is_some() as usize;
        at += 1;
    }
    count
};

const fn append_attributes<const LEN: usize>(own: &[u32]) -> [u32; LEN] {
    let (mut tags, mut len, mut at) = ([0; LEN], own.len(), 0);
    tags.split_at_mut(len).0.copy_from_slice(own);
    while at < attributes::ALL.len() {
        if let Some((tag, _)) = attributes::ALL[at].fix {
            tags[len] = tag;
            len += 1;
        }
        at += 1;
    }
    tags
}

/// Whether `text` is a standard MsgType in any supported FIX version, even one later than the session's.
fn is_msg_type(text: &[u8]) -> bool {
    match text {
        [b'I' | b'O' | b'U'] => false,
        [b'0'..=b'9' | b'A'..=b'Z' | b'a'..=b'z'] => true,
        [b'A', b'A'..=b'Z'] | [b'B', b'A'..=b'H'] => true,
        _ => false,
    }
}

/// NoHops(627), the only repeating group in the standard header.
const HOPS: Group = Group { count: 627, first: 628, others: &[629, 630], groups: &[] };

/// The required header fields besides BeginString, BodyLength and MsgType.
const REQUIRED_HEADER: [u32; 4] =
    [tags::SENDER_COMP_ID, tags::TARGET_COMP_ID, tags::MSG_SEQ_NUM, tags::SENDING_TIME];

/// A repeating group.
#[derive(Clone, Copy, Debug)]
pub struct Group {
    /// The NumInGroup tag, which precedes the entries.
    pub count: u32,
    /// The first field of each entry.
    pub first: u32,
    /// The other fields of an entry.
    pub others: &'static [u32],
    /// Groups within an entry.
    pub groups: &'static [Group],
}

impl Group {
    fn nested(&self, count: u32) -> Option<&Group> {
        self.groups.iter().find(|group| group.count == count)
    }

    /// Whether the field belongs to an entry of this group or of a group within it.
    fn contains(&self, tag: u32) -> bool {
        self.first == tag
            || self.others.contains(&tag)
            || self.groups.iter().any(|group| group.count == tag || group.contains(tag))
    }
}

/// The fields that a message type may and must have after the header.
#[derive(Clone, Copy, Debug)]
pub struct MessageRule {
    /// MsgType(35).
    pub msg_type: &'static str,
    /// Required fields.
    pub required: &'static [u32],
    /// Optional fields that the exchange uses.
    pub optional: &'static [u32],
    /// Optional fields of the standard that are accepted and ignored.
    pub ignored: &'static [&'static [u32]],
    /// The repeating groups allowed in the message.
    pub groups: &'static [Group],
}

impl MessageRule {
    /// A message type without ignored fields and groups.
    const fn new(msg_type: &'static str, required: &'static [u32], optional: &'static [u32]) -> MessageRule {
        MessageRule { msg_type, required, optional, ignored: &[], groups: &[] }
    }

    fn allows(&self, tag: u32) -> bool {
        self.required.contains(&tag)
            || self.optional.contains(&tag)
            || self.ignored.iter().any(|block| block.contains(&tag))
            || self.group(tag).is_some()
    }

    /// The repeating group whose NumInGroup tag is `count`, if this message type has one.
    fn group(&self, count: u32) -> Option<&Group> {
        self.groups.iter().find(|group| group.count == count)
    }
}

/// A bitset of the tags below 1024, which covers the standard order fields.
#[derive(Default)]
struct TagSet([u64; 16]);

impl TagSet {
    /// Adds a tag and returns whether it was in the set already; `None` for a tag that is too high for the
    /// set.
    fn insert(&mut self, tag: u32) -> Option<bool> {
        let bits = self.0.get_mut(tag as usize / 64)?;
        let (before, bit) = (*bits, 1 << (tag % 64));
        *bits |= bit;
        Some(before & bit != 0)
    }

    /// Whether the set has this tag.
    fn contains(&self, tag: u32) -> bool {
        self.0.get(tag as usize / 64).is_some_and(|bits| bits & (1 << (tag % 64)) != 0)
    }
}

/// The rules of one version of FIX.
#[derive(Debug)]
pub struct Dictionary {
    /// The format of each field, by its tag.
    pub formats: &'static [Format],
    /// Supported fields that this FIX version does not define: those of later versions, and custom ones.
    pub later: &'static [(u32, Format)],
    /// The highest SessionRejectReason(373) that this version defines. For higher codes, a Reject omits the
    /// field and gives the reason only in its text.
    pub last_reject_reason: u64,
    /// The rules for inbound message types.
    pub heard: &'static [MessageRule],
    /// The rules for outbound application message types.
    pub said: &'static [MessageRule],
}

impl Dictionary {
    /// Whether received messages of this type are supported.
    pub fn supports(&self, msg_type: &[u8]) -> bool {
        self.rule_index(msg_type).is_some()
    }

    fn rule_index(&self, msg_type: &[u8]) -> Option<usize> {
        // Compare bytewise: message types have only one or two bytes, so calling `memcmp` would be slower.
        self.heard.iter().position(|rule| rule.msg_type.as_bytes().iter().eq(msg_type))
    }

    /// Returns two bitmasks over the tags below 64: those allowed in this message type's body, and those
    /// required. Returns `None` if the type also requires a higher tag.
    #[inline]
    #[doc(hidden)]
    pub fn low_tags_of(&self, msg_type: u8) -> Option<(u64, u64)> {
        let index = self.heard.iter().position(|rule| rule.msg_type.as_bytes() == [msg_type])?;
        FastPathFields::find(self, index)?.low_tags()
    }

    /// Whether `value` is valid for the standard field `tag`.
    #[inline]
    pub fn has_format(&self, tag: u32, value: &[u8]) -> bool {
        self.formats
            .get(tag as usize)
            .is_some_and(|format| matches!(format, Format::Text) || format.check(value).is_ok())
    }

    /// The format of a field; `None` if the version has no such field.
    pub fn format(&self, tag: u32) -> Option<Format> {
        let known = self.formats.get(tag as usize).copied();
        let later = || self.later.iter().find(|(later, _)| *later == tag).map(|(_, format)| *format);
        let of_attribute = || {
            Attribute::of_tag(tag).map(|attribute| match attribute.value_type {
                ValueType::Price => Format::Decimal,
                ValueType::Count(_) => Format::Count,
                ValueType::Flag => Format::Bool,
            })
        };
        known
            .or_else(later)
            .or_else(|| ledger::format(tag))
            .or_else(of_attribute)
            .filter(|format| *format != Format::Undefined)
    }

    /// Validates a message and returns the first error. Checks the structure first, then each field in order,
    /// then that no required field is missing.
    pub fn check(&self, message: &Message<'_>) -> Result<(), FieldError> {
        let index = self.rule_index(message.msg_type());
        let fast_path = index.and_then(|index| FastPathFields::find(self, index));
        if fast_path.is_some_and(|fields| fields.accept(self, message)) {
            return Ok(());
        }
        self.check_fully(message, index.map(|index| &self.heard[index]))
    }

    #[inline(never)]
    fn check_fully(&self, message: &Message<'_>, rule: Option<&MessageRule>) -> Result<(), FieldError> {
        let msg_type = message.msg_type();
        // Types that begin with U are user-defined.
        if rule.is_none() && !is_msg_type(msg_type) && msg_type.first() != Some(&b'U') {
            let error = FieldError::wrong(RejectReason::InvalidMsgType, 0, msg_type);
            return Err(FieldError { tag: None, ..error });
        }
        message.check_structure()?;
        let (mut at, mut seen) = (0, TagSet::default());
        while let Some((tag, value)) = message.field(at) {
            let header = tags::is_header(tag);
            // The body of an unsupported type may have unknown fields and groups, so nothing in it is
            // checked.
            if rule.is_none() && !header {
                at += 1;
                continue;
            }
            self.check_format(tag, value)?;
            let group = if header { Some(&HOPS) } else { rule.and_then(|rule| rule.group(tag)) };
            if let Some(group) = group.filter(|group| group.count == tag) {
                let behind = self.check_group(message, at, group)?;
                message.fields().take(behind).skip(at).for_each(|(tag, _)| _ = seen.insert(tag));
                at = behind;
                continue;
            }
            if let Some(rule) = rule
                && !header
                && !tags::is_trailer(tag)
                && !rule.allows(tag)
            {
                return Err(misplaced(message, rule, tag, value));
            }
            let again = seen
                .insert(tag)
                .unwrap_or_else(|| message.fields().take(at).any(|(earlier, _)| earlier == tag));
            if again {
                return Err(FieldError::wrong(RejectReason::TagRepeated, tag, value));
            }
            at += 1;
        }
        let required = rule.map_or(&[][..], |rule| rule.required);
        let mut unseen = REQUIRED_HEADER.iter().chain(required).filter(|tag| !seen.contains(**tag));
        unseen.try_for_each(|tag| message.required(*tag).map(drop))
    }

    fn check_format(&self, tag: u32, value: &[u8]) -> Result<(), FieldError> {
        match self.format(tag) {
            None => Err(FieldError::wrong(RejectReason::InvalidTag, tag, value)),
            Some(format) => format.check(value).map_err(|reason| FieldError::wrong(reason, tag, value)),
        }
    }

    /// Validates the repeating group whose count field is at field index `at`. Each entry must start with the
    /// group's delimiter field and repeat no field, and the number of entries must match the count. Returns
    /// the index of the first field after the group.
    fn check_group(&self, message: &Message<'_>, at: usize, group: &Group) -> Result<usize, FieldError> {
        let (_, count) = message.field(at).unwrap_or_default();
        let (mut next, mut entry, mut entries) = (at + 1, at + 1, 0u64);
        while let Some((tag, value)) = message.field(next) {
            let nested = group.nested(tag);
            if tag != group.first && !group.others.contains(&tag) && nested.is_none() {
                break;
            }
            self.check_format(tag, value)?;
            if tag == group.first {
                (entry, entries) = (next, entries + 1);
            } else if entries == 0 {
                return Err(FieldError::wrong(RejectReason::GroupOutOfOrder, tag, value));
            } else if message.fields().take(next).skip(entry).any(|(earlier, _)| earlier == tag) {
                return Err(FieldError::wrong(RejectReason::TagRepeated, tag, value));
            }
            next = match nested {
                Some(nested) => self.check_group(message, next, nested)?,
                None => next + 1,
            };
        }
        let announced = std::str::from_utf8(count).ok().and_then(|count| count.parse::<u64>().ok());
        if announced == Some(entries) {
            Ok(next)
        } else {
            Err(FieldError::wrong(RejectReason::GroupCount, group.count, count))
        }
    }
}

/// Builds the error for a field that is not allowed where it appears: its group's count field is missing, its
/// group has already ended, or the message type has no such field.
fn misplaced(message: &Message<'_>, rule: &MessageRule, tag: u32, value: &[u8]) -> FieldError {
    match rule.groups.iter().find(|group| group.contains(tag)) {
        Some(group) if message.get(group.count).is_none() => FieldError::missing(group.count),
        Some(_) => FieldError::wrong(RejectReason::GroupOutOfOrder, tag, value),
        None => FieldError::wrong(RejectReason::TagNotDefinedForMessage, tag, value),
    }
}
