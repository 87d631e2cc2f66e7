//! What makes a contract a question of a prediction market: its texts, its event, and a result that is announced before
//! it pays. Since rules version 11.
//!
//! An *event* is a group of contracts, its *outcomes*, of which at most one wins.

use crate::attachment::{AttachmentKind, attachments};
use crate::{Price, Qty, Symbol};
use wire::Nanos;
use wire::attachment::{Attachment, AttachmentBuffer, Attachments};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The further terms of a listing. Attached to a `ListContract` and to its `InstrumentDefined`. Without it, all are 0.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct QuestionTerms {
    /// The event of which the contract is an outcome; empty for none.
    pub event: Symbol,
    /// When trading starts. A past time means at once.
    pub start: Nanos,
    /// The time from the announcement of the result to the first payment.
    pub wait: Nanos,
    /// The largest position of a customer, long or short; 0 for the customers' general limit.
    pub position_limit: Qty,
}

impl QuestionTerms {
    /// The waiting time of a listing whose operator names none.
    pub const DEFAULT_WAIT: Nanos = Nanos(3_600 * Nanos::SECOND.0);
    /// The longest waiting time. It can never change, so a slip must not lock the pool for years.
    pub const MAX_WAIT: Nanos = Nanos(30 * 24 * Self::DEFAULT_WAIT.0);
}

impl Attachment for QuestionTerms {
    const KIND: u8 = AttachmentKind::QuestionTerms as u8;
}

/// A result that an operator has announced. Attached to the `ContractChanged` and `InstrumentDefined` of a contract that
/// waits for its payment, and of a void one from then on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Announcement {
    /// The final price.
    pub price: Price,
    /// When the payments begin, or [`Self::HELD`].
    pub pays_at: Nanos,
    /// 1 if the question is void.
    pub is_void: u8,
}

impl Announcement {
    /// Stands for the time of payment during a halt.
    pub const HELD: Nanos = Nanos(u64::MAX);

    /// When the payments begin, unless a halt holds them.
    #[must_use]
    pub fn payment_time(self) -> Option<Nanos> {
        Some(self.pays_at).filter(|at| *at != Self::HELD)
    }
}

impl Attachment for Announcement {
    const KIND: u8 = AttachmentKind::Announcement as u8;
}

/// The final price of a further outcome, in a `SettleContract` for a [`WholeEvent`]. Outcomes that are not named get 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct FinalPrice {
    /// The outcome.
    pub symbol: Symbol,
    /// Its final price.
    pub price: Price,
}

attachments! {
    /// Extends a `SetPhase`, `EndContract`, `SettleContract` or `Clarify` from its contract to all outcomes of this event.
    WholeEvent(Symbol);
    /// Lets the final prices of a [`WholeEvent`] sum to less than the cap. The value is always 1.
    NoneOfThese(u8);
    /// Marks the result of a `SettleContract` as void. The value is always 1.
    Void(u8);
    /// Marks the `ContractChanged` of a contract whose announced result was stopped. The value is always 1.
    ResultStopped(u8);
}

/// A kind of text about a contract.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Text {
    /// The question, or the name of an outcome. It is the only text that the engine stores; the others are in its events.
    Description,
    /// The title of the event that a listing founds. Further outcomes of an event have none.
    EventTitle,
    /// What decides the result. The listing's `ContractChanged` has them, since they can fill an event of the log.
    Rules,
    /// Where the result is published.
    Source,
    /// The category in the catalogue.
    Category,
    /// An addition to the rules.
    Clarification,
}

impl Text {
    const fn kind(self) -> AttachmentKind {
        match self {
            Self::Description => AttachmentKind::Description,
            Self::EventTitle => AttachmentKind::EventTitle,
            Self::Rules => AttachmentKind::QuestionRules,
            Self::Source => AttachmentKind::Source,
            Self::Category => AttachmentKind::Category,
            Self::Clarification => AttachmentKind::Clarification,
        }
    }

    /// The text among these attachments; empty if there is none.
    #[must_use]
    pub fn of(self, attached: Attachments<'_>) -> &str {
        attached.get(self.kind()).and_then(|bytes| str::from_utf8(bytes).ok()).unwrap_or("")
    }

    /// Checks a text that is given, and attaches it without the blanks at its ends.
    ///
    /// # Errors
    /// The text is blank, too long, or has a control character.
    pub fn attach(self, text: &str, to: &mut AttachmentBuffer) -> Result<(), super::ListingError> {
        let text = text.trim().replace("\r\n", "\n");
        self.check(&text)?;
        to.add_bytes(self.kind(), text.as_bytes());
        Ok(())
    }

    /// Copies the text, if there is one.
    pub fn copy(self, from: Attachments<'_>, to: &mut AttachmentBuffer) {
        to.add_bytes(self.kind(), self.of(from).as_bytes());
    }

    /// Checks the text among these attachments, if there is one.
    pub(super) fn check_attached(self, attached: Attachments<'_>) -> Result<(), super::ListingError> {
        attached.get(self.kind()).map_or(Ok(()), |_| self.check(self.of(attached)))
    }

    /// # Errors
    /// The text is blank, too long, or has a control character.
    pub fn check(self, text: &str) -> Result<(), super::ListingError> {
        let (field, max_len, too_long) = match self {
            Self::Description => {
                ("description", super::MAX_DESCRIPTION_LEN, "must have 1 to 500 bytes of UTF-8")
            }
            Self::EventTitle => ("title", 500, "must have 1 to 500 bytes of UTF-8"),
            Self::Rules => ("rules", 7_000, "must have 1 to 7,000 bytes of UTF-8"),
            Self::Source => ("source", 500, "must have 1 to 500 bytes of UTF-8"),
            Self::Category => ("category", 100, "must have 1 to 100 bytes of UTF-8"),
            Self::Clarification => ("text", 2_000, "must have 1 to 2,000 bytes of UTF-8"),
        };
        let has_lines = matches!(self, Self::Rules | Self::Clarification);
        let problem = if text.trim().is_empty() || text.len() > max_len {
            too_long
        } else if !has_lines && text.contains(char::is_control) {
            "must be one line without control characters"
        } else if text.contains(|letter: char| letter.is_control() && !matches!(letter, '\n' | '\t')) {
            "must have no control characters but line breaks and tabs"
        } else {
            return Ok(());
        };
        Err(super::ListingError { field, problem })
    }
}
