//! The names and ids of the exchange.

use crate::long_text::{self, LongText, LongTextError};
use crate::text::{Printable, TextError, short_text, text};
use serde::{Deserialize, Serialize};
use std::fmt;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// A text whose 20 bytes can also stand for a longer one ([`long_text`]).
macro_rules! id_text {
    ($(#[$doc:meta])* $name:ident) => {
        text!($(#[$doc])* $name[20]);

        impl $name {
            /// A field with this text, which may have more than 20 characters if it is a UUID or another
            /// usual id. Nodes know such fields under rules 3 only.
            ///
            /// # Errors
            /// The text does not fit. The error says what would.
            pub fn encode(text: &[u8]) -> Result<Self, LongTextError> {
                if text.len() <= Self::MAX { Ok(Self::new(text)?) } else { long_text::encode(text).map(Self) }
            }

            /// Whether the text has more than 20 characters. Then [`Self::as_bytes`] is not the text.
            #[must_use]
            pub const fn is_encoded(&self) -> bool {
                long_text::is_encoded(&self.0)
            }

            /// The text as the client sent it. What is damaged is escaped.
            #[must_use]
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
    /// The name of an account of the ledger. An account of the configuration is named by its number.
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
    /// Why a gateway refuses a request, as a text for the client (FIX 58).
    RefusalText[88]
);
