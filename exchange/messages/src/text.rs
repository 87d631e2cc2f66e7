//! The names and ids of the exchange.

use crate::long_text::{self, LongText, LongTextError};
use serde::{Deserialize, Serialize};
use std::fmt;
use wire::text::{Printable, TextError};
use wire::{fixed_text, short_text};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// Defines a 20-byte id type that can also hold a longer string in packed form (see [`long_text`]).
macro_rules! id_text {
    ($(#[$doc:meta])* $name:ident) => {
        fixed_text!($(#[$doc])* $name[20]);

        impl $name {
            /// Encodes `text`, which may exceed 20 characters if it is a UUID or another common id format.
            /// Such packed ids require rules version 3 or later.
            ///
            /// # Errors
            /// Fails if the string does not fit. The error lists the supported formats.
            #[inline]
            pub fn encode(text: &[u8]) -> Result<Self, LongTextError> {
                if text.len() <= Self::MAX { Ok(Self::new(text)?) } else { long_text::encode(text).map(Self) }
            }

            /// Whether the field holds a packed string of more than 20 characters. If so, read it with
            /// [`Self::text`], not [`Self::as_bytes`].
            #[must_use]
            pub const fn is_encoded(&self) -> bool {
                long_text::is_encoded(&self.0)
            }

            /// Decodes the string as the client sent it, escaping any corrupt bytes.
            #[must_use]
            #[inline]
            pub fn text(&self) -> LongText {
                long_text::text_of(&self.0)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.text().as_str())
            }
        }
    };
}

id_text!(
    /// A client order id (FIX 11, 41): the client's name for an order or request, unique within its session
    /// and day.
    #[derive(Serialize, Deserialize)]
    ClOrdId
);
id_text!(
    /// A ledger account's name. An account defined in the configuration uses its numeric id as its name.
    #[derive(Serialize, Deserialize)]
    AccountName
);
short_text!(
    /// An instrument's symbol (FIX 55).
    #[derive(Serialize, Deserialize)]
    Symbol[16]
);
short_text!(
    /// A currency's code (FIX 15), three letters for most.
    #[derive(Serialize, Deserialize)]
    CurrencyCode[8]
);
short_text!(
    /// The name of a participant.
    #[derive(Serialize, Deserialize)]
    ParticipantName[16]
);
short_text!(
    /// The IANA name of a time zone.
    ZoneName[40]
);
short_text!(
    /// A client's CompID (FIX 49).
    #[derive(Serialize, Deserialize)]
    CompId[32]
);
short_text!(
    /// The explanation sent to the client when a gateway rejects a request (FIX 58).
    RefusalText[88]
);

#[cfg(test)]
mod tests {
    use super::*;
    use wire::ReasonText;

    #[test]
    fn a_text_is_read_without_its_padding() {
        assert_eq!(ClOrdId::new(b"order-1").unwrap().as_bytes(), b"order-1");
        assert_eq!(ClOrdId::new(&[b'x'; 20]).unwrap().as_bytes(), &[b'x'; 20]);
    }

    #[test]
    fn printable_text_is_displayed_as_it_was_sent() {
        for text in ["o'brien", r#"a"b"#, r"a\b", r"o\'brien", r"\x01", r#"'"\ of 23 characters..."#] {
            assert_eq!(ClOrdId::encode(text.as_bytes()).unwrap().to_string(), text);
            assert_eq!(AccountName::encode(text.as_bytes()).unwrap().to_string(), text);
            assert_eq!(ReasonText::new(text.as_bytes()).unwrap().to_string(), text);
        }
        assert_eq!(format!("{:?}", Symbol::new(br#"a"b"#).unwrap()), r#""a\"b""#);
    }

    #[test]
    fn only_damaged_bytes_are_escaped() {
        let mut field = [0; 20];
        field[..5].copy_from_slice(b"o'\n\xff\"");
        assert_eq!(ClOrdId::read_from_bytes(&field).unwrap().to_string(), r#"o'\n\xff""#);
        assert_eq!(Symbol::read_from_bytes(&field[..16]).unwrap().to_string(), r#"o'\n\xff""#);
    }

    #[test]
    fn an_invalid_text_is_refused_with_the_reason() {
        assert_eq!(ClOrdId::new(b""), Err(TextError::Empty));
        assert_eq!(ClOrdId::new(&[b'x'; 21]), Err(TextError::TooLong { have: 21, max: 20 }));
        assert_eq!(Symbol::new(b"A\x01B"), Err(TextError::NotPrintable));
    }
}
