//! The names and ids of the exchange.

use crate::long_text::{self, LongText, LongTextError};
use crate::text::{Printable, TextError, short_text, text};
use serde::{Deserialize, Serialize};
use std::fmt;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// Defines a 20-byte id type that can also hold a longer string in packed form (see [`long_text`]).
macro_rules! id_text {
    ($(#[$doc:meta])* $name:ident) => {
        text!($(#[$doc])* $name[20]);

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
    /// A client's CompID (FIX 49).
    #[derive(Serialize, Deserialize)]
    CompId[32]
);
short_text!(
    /// The explanation sent to the client when a gateway rejects a request (FIX 58).
    RefusalText[88]
);
