//! Ids and account names of up to 128 bytes. Since rules version 6.
//!
//! Message bodies and indexes store only a 20-byte *key*. If [`ClOrdId::encode`] accepts a string, the key
//! encodes it losslessly. Otherwise the key is a hash, and the string travels in an
//! [`AttachmentKind::Strings`] attachment. Readers match strings to keys by rehashing, so a string cannot be
//! passed off as another key's. A hashed key is itself a valid id, and acts as an alias for the full string.

use crate::{AccountName, AttachmentKind, ClOrdId, LongText};
use std::fmt;
use std::ops::Deref;
use wire::attachment::MAX_RETURNED_LEN;
use wire::text::is_printable;
use wire::{AttachmentBuffer, Attachments};

/// The maximum length in bytes of an id or an account name.
pub const MAX_ID_LEN: usize = 128;

/// The prefix of a hashed key. It is followed by 108 bits of a cryptographic hash, so finding a string for a
/// given key is infeasible.
const PREFIX: [u8; 2] = *b"~~";
/// The URL-safe Base64 alphabet.
pub(crate) const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// Why a string cannot be an id or an account name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum IdError {
    /// The string is empty.
    #[error("is empty")]
    Empty,
    /// It is longer than [`MAX_ID_LEN`].
    #[error("has {0} bytes, and {MAX_ID_LEN} is the limit")]
    TooLong(usize),
    /// It is not UTF-8, or has a control character.
    #[error("is not UTF-8, or has a control character")]
    NotText,
}

fn check(string: &[u8]) -> Result<&str, IdError> {
    match string.len() {
        0 => Err(IdError::Empty),
        1..=MAX_ID_LEN => std::str::from_utf8(string)
            .ok()
            .filter(|text| !text.contains(char::is_control))
            .ok_or(IdError::NotText),
        len => Err(IdError::TooLong(len)),
    }
}

/// Whether a character is invisible or changes how its neighbours are shown: a control character, a line
/// separator, or one of Unicode's default-ignorable code points, which include the bidirectional and
/// zero-width ones. The engine rejects account names by this list, so a change needs a new rules version.
#[must_use]
pub const fn is_hidden(character: char) -> bool {
    matches!(
        character as u32,
        0..=0x1F | 0x7F..=0x9F | 0xAD | 0x34F | 0x61C | 0x115F..=0x1160 | 0x17B4..=0x17B5 | 0x180B..=0x180F
            | 0x200B..=0x200F | 0x2028..=0x202E | 0x2060..=0x206F | 0x3164 | 0xFE00..=0xFE0F | 0xFEFF | 0xFFA0
            | 0xFFF0..=0xFFFB | 0x1_BCA0..=0x1_BCA3 | 0x1_D173..=0x1_D17A | 0xE_0000..=0xE_0FFF
    )
}

fn hashed(string: &[u8]) -> ClOrdId {
    let mut key = [0; ClOrdId::MAX];
    key[..2].copy_from_slice(&PREFIX);
    for (digit, byte) in key[2..].iter_mut().zip(blake3::hash(string).as_bytes()) {
        *digit = DIGITS[usize::from(byte % 64)];
    }
    zerocopy::transmute!(key)
}

/// Whether `string` cannot be encoded in a 20-byte key and must therefore be sent as an attachment.
#[inline]
#[must_use]
pub fn is_attached(string: &[u8]) -> bool {
    match string.len() {
        ..=ClOrdId::MAX => !string.iter().copied().all(is_printable),
        _ => ClOrdId::encode(string).is_err(),
    }
}

impl ClOrdId {
    /// Returns the 20-byte key for an id: its lossless encoding if there is one, otherwise a hash.
    ///
    /// # Errors
    /// The string is empty, too long or not UTF-8, or contains a control character.
    #[inline]
    pub fn key_of(string: &[u8]) -> Result<Self, IdError> {
        Self::encode(string).or_else(|_| check(string).map(|_| hashed(string)))
    }

    /// Whether the id has the form of a hashed key, in which case its full string may be attached.
    #[inline]
    #[must_use]
    pub fn is_hashed(self) -> bool {
        let key: [u8; Self::MAX] = zerocopy::transmute!(self);
        key[..2] == PREFIX && key[Self::MAX - 1] != 0
    }
}

impl AccountName {
    /// Returns the 20-byte key for an account name, computed as in [`ClOrdId::key_of`].
    ///
    /// # Errors
    /// The string is empty, too long or not UTF-8, or contains a control character.
    #[inline]
    pub fn key_of(string: &[u8]) -> Result<Self, IdError> {
        ClOrdId::key_of(string).map(|key| zerocopy::transmute!(key))
    }

    /// Reinterprets the name as a [`ClOrdId`]. Both types use the same key encoding.
    #[inline]
    #[must_use]
    pub fn to_id(self) -> ClOrdId {
        zerocopy::transmute!(self)
    }
}

/// The string form of an id. Message bodies store only a 20-byte key, which is either an encoding or a hash
/// of the string.
#[derive(Clone, Copy, Debug)]
pub enum IdString<'a> {
    /// The full string, found in the message's attachments.
    Attached(&'a str),
    /// The string decoded from the key. If a hashed key's attachment is missing, this is the hashed key
    /// itself.
    Key(LongText),
}

impl Deref for IdString<'_> {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            Self::Attached(string) => string,
            Self::Key(text) => text.as_str(),
        }
    }
}

impl IdString<'_> {
    /// Its bytes.
    #[inline]
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        match self {
            Self::Attached(string) => string.as_bytes(),
            Self::Key(text) => text.as_bytes(),
        }
    }
}

impl fmt::Display for IdString<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self)
    }
}

/// Reads the full ids and account names that are attached to a message.
pub trait AttachedStrings<'a>: Copy {
    /// Iterates over the attached strings, stopping at the first invalid one. Each has a one-byte length
    /// prefix.
    fn strings(self) -> impl Iterator<Item = &'a str>;

    /// Returns the attached full id or account name whose hash is `key`. Returns `None` if `key` is not a
    /// hash or the string is not attached.
    #[inline]
    #[must_use]
    fn attached_string(self, key: ClOrdId) -> Option<&'a str> {
        if key.is_hashed() { self.strings().find(|string| hashed(string.as_bytes()) == key) } else { None }
    }

    /// Resolves `key` to its attached string, falling back to decoding the key itself.
    #[inline]
    #[must_use]
    fn string_of(self, key: ClOrdId) -> IdString<'a> {
        self.attached_string(key).map_or_else(|| IdString::Key(key.text()), IdString::Attached)
    }
}

impl<'a> AttachedStrings<'a> for Attachments<'a> {
    fn strings(self) -> impl Iterator<Item = &'a str> {
        let mut rest = self.get(AttachmentKind::Strings).unwrap_or_default();
        std::iter::from_fn(move || {
            let (&len, after) = rest.split_first()?;
            let (string, after) = after.split_at_checked(len.into())?;
            let string = check(string).ok()?;
            rest = after;
            Some(string)
        })
    }
}

/// Attaches full ids and account names to a message.
pub trait AddString {
    /// Attaches the full string of an id that is too long for the 20-byte field in the message body. Does
    /// nothing if the string fits in that field, is already attached or is invalid. Returns `false` only if
    /// adding it would exceed the size limit for attachments that are echoed in events.
    fn add_string(&mut self, string: &[u8]) -> bool;
}

impl AddString for AttachmentBuffer {
    #[inline]
    fn add_string(&mut self, string: &[u8]) -> bool {
        !is_attached(string) || check(string).ok().is_none_or(|string| append_string(self, string))
    }
}

#[inline(never)]
fn append_string(to: &mut AttachmentBuffer, string: &str) -> bool {
    if to.get().strings().any(|known| known == string) {
        return true;
    }
    let has_room =
        to.get().returned().bytes().len() + wire::attachment::HEAD_LEN + 1 + string.len() <= MAX_RETURNED_LEN;
    if has_room {
        to.extend(AttachmentKind::Strings, &[&[string.len() as u8], string.as_bytes()]);
    }
    has_room
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: &str = "users:01589980-2664-11ec-9621-0242ac130002:savings";

    #[test]
    fn an_id_that_a_release_takes_keeps_its_key() {
        for id in ["4711", "01589980-2664-11ec-9621-0242ac130002", "any 23 characters {...}"] {
            assert_eq!(ClOrdId::key_of(id.as_bytes()).ok(), ClOrdId::encode(id.as_bytes()).ok());
            assert!(!is_attached(id.as_bytes()));
        }
    }

    #[test]
    fn a_hashed_key_is_an_id_for_the_same_thing() {
        let key = ClOrdId::key_of(LONG.as_bytes()).unwrap();
        assert_eq!(ClOrdId::key_of(Attachments::NONE.string_of(key).as_bytes()), Ok(key));
        // BLAKE3 of "abc" begins with 64 37 b3 ac 38 46 51 33 ff b6 3b 75 27 3a 8d b5 48 c5.
        assert_eq!(hashed(b"abc").as_bytes(), b"~~k3zs4GRz_271n6N1IF");
    }

    #[test]
    fn strings_are_found_among_other_attachments() {
        let mut attached = AttachmentBuffer::of(&crate::attachment::CancelAfter(5));
        attached.add(&crate::attachment::ShortSale(b'5'));
        let longest = "x".repeat(MAX_ID_LEN);
        let strings = ["Müller", LONG, "short", "Müller", &longest];
        assert!(strings.iter().all(|string| attached.add_string(string.as_bytes())));
        let attached = Attachments::read(attached.get().bytes()).unwrap();
        assert_eq!(attached.strings().count(), 3);
        for string in strings {
            assert_eq!(&*attached.string_of(ClOrdId::key_of(string.as_bytes()).unwrap()), string);
        }
        assert_eq!(attached.value(), Some(crate::attachment::CancelAfter(5)));
    }

    #[test]
    fn what_is_no_text_or_too_long_is_refused() {
        assert_eq!(ClOrdId::key_of(&[b'x'; MAX_ID_LEN + 1]), Err(IdError::TooLong(MAX_ID_LEN + 1)));
        for string in [&b"a\x01b"[..], b"\xff", "line\u{85}".as_bytes()] {
            assert_eq!(ClOrdId::key_of(string), Err(IdError::NotText));
        }
    }
}
