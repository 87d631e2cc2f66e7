//! Fixed-length string fields: printable ASCII, padded with zeros.

use serde::{Deserialize, Serialize};
use std::fmt::{self, Write as _};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// Why a text is not valid for its field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    /// The text is empty.
    #[error("is empty")]
    Empty,
    /// The text is longer than the field.
    #[error("has {have} characters, at most {max} are allowed")]
    TooLong {
        /// Length of the text, in bytes.
        have: usize,
        /// Length of the field, in bytes.
        max: usize,
    },
    /// A character outside of printable ASCII.
    #[error("holds a character outside of printable ASCII")]
    NotPrintable,
}

/// Formats the bytes of a string field. Printable ASCII is left unchanged, even quotes and backslashes,
/// because callers also use the output as the field's value. Other bytes occur only in invalid fields, and
/// are escaped so that they cannot split a log line.
#[derive(Clone, Copy, Debug)]
pub struct Printable<'a>(pub &'a [u8]);

impl Printable<'_> {
    /// Iterates over the output bytes, with non-printable input escaped.
    pub fn bytes(self) -> impl Iterator<Item = u8> {
        self.0.iter().flat_map(|&byte| {
            let (plain, escaped) =
                if is_printable(byte) { (Some(byte), None) } else { (None, Some(byte.escape_ascii())) };
            plain.into_iter().chain(escaped.into_iter().flatten())
        })
    }
}

impl fmt::Display for Printable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match std::str::from_utf8(self.0) {
            Ok(text) if text.bytes().all(is_printable) => f.write_str(text),
            _ => self.bytes().try_for_each(|byte| f.write_char(byte.into())),
        }
    }
}

/// Defines a fixed-length string type.
#[macro_export]
macro_rules! fixed_text {
    ($(#[$doc:meta])* $name:ident[$len:literal]) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
        #[repr(transparent)]
        pub struct $name([u8; $len]);

        impl $name {
            /// Length of the field, in characters.
            pub const MAX: usize = $len;

            /// Creates the field from `text`, which must be non-empty printable ASCII of at most `MAX` bytes.
            #[inline]
            pub fn new(text: &[u8]) -> Result<Self, TextError> {
                if text.is_empty() {
                    return Err(TextError::Empty);
                }
                if text.len() > $len {
                    return Err(TextError::TooLong { have: text.len(), max: $len });
                }
                let mut field = [0; $len];
                field[..text.len()].copy_from_slice(text);
                // Counting over the whole field needs no branch for each byte. The padding is not printable.
                let printable: u16 = field.iter().map(|b| u16::from((b' '..=b'~').contains(b))).sum();
                if usize::from(printable) != text.len() {
                    return Err(TextError::NotPrintable);
                }
                Ok(Self(field))
            }

            /// The text without its padding.
            #[must_use]
            #[inline]
            pub fn as_bytes(&self) -> &[u8] {
                let end = self.0.iter().position(|b| *b == 0).unwrap_or($len);
                &self.0[..end]
            }

            /// Whether the field is empty.
            #[must_use]
            pub fn is_empty(&self) -> bool {
                self.0[0] == 0
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self([0; $len])
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:?}", self.to_string())
            }
        }
    };
}

/// Defines a fixed-length string type that always stores its text verbatim, unlike the id types, which can
/// hold a longer string in packed form.
#[macro_export]
macro_rules! short_text {
    ($(#[$doc:meta])* $name:ident[$len:literal]) => {
        $crate::fixed_text!($(#[$doc])* $name[$len]);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&Printable(self.as_bytes()), f)
            }
        }
    };
}

short_text!(
    /// The name of an operator.
    #[derive(Serialize, Deserialize)]
    OperatorName[16]
);
short_text!(
    /// The free-text reason that an operator gives for a command.
    #[derive(Serialize, Deserialize)]
    ReasonText[32]
);

/// Whether a byte is printable ASCII.
#[must_use]
pub const fn is_printable(byte: u8) -> bool {
    matches!(byte, b' '..=b'~')
}
