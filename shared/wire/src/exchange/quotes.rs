//! Mass quotes and market-maker protection. Rules 6.
//!
//! A session has at most one quote for each side of an instrument. It is a limit order for the day, and has the events of one.
//! The answer to a [`MassQuote`](crate::extra::MassQuote) is a `MassCancelled` with a [`QuoteAnswer`].

use crate::attachment::{Attachment, AttachmentKind, Attachments, attachments};
use crate::event::RejectReason;
use crate::terms::Side;
use crate::{ClOrdId, InstrumentId, OrderId, Outbound, Price, Qty};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The most entries of a mass quote.
pub const MAX_QUOTES: usize = 80;
/// The most bytes of a mass quote's attachments that come back. Those of each quote are added to them.
const MAX_RETURNED_LEN: usize = 2_048;
/// Other orders have the number of their command. No log reaches this one, and JSON holds twice as much exactly.
const FIRST_QUOTE: u64 = 1 << 52;
/// The client order ids that the engine gives to quotes begin with this.
const ID_PREFIX: &[u8] = b"~q";

impl OrderId {
    /// The number of the quote that this event accepts.
    #[must_use]
    pub const fn of_quote(accepted: Outbound) -> Self {
        Self(FIRST_QUOTE + accepted.0)
    }

    /// Whether it is the number of a quote.
    #[inline]
    #[must_use]
    pub const fn is_quote(self) -> bool {
        self.0 >= FIRST_QUOTE
    }
}

impl ClOrdId {
    /// The client order id that the engine gives to the quote that this event accepts. Reports show the entry's id instead.
    #[must_use]
    pub fn of_quote(accepted: Outbound) -> Self {
        let mut field = [0; Self::MAX];
        field[..2].copy_from_slice(ID_PREFIX);
        for (at, digit) in field[2..18].iter_mut().enumerate() {
            *digit = b"0123456789abcdef"[(accepted.0 >> (60 - 4 * at)) as usize % 16];
        }
        zerocopy::transmute!(field)
    }
}

/// The id that a report with these attachments shows for an order: that of its entry, if it is a quote.
#[inline]
#[must_use]
pub fn reported_id(id: ClOrdId, attached: Attachments<'_>) -> ClOrdId {
    match attached.value() {
        Some(QuoteId(entry)) if id.as_bytes().starts_with(ID_PREFIX) => entry,
        _ => id,
    }
}

/// What a mass quote does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[non_exhaustive]
#[repr(u8)]
pub enum QuoteAction {
    /// Each entry replaces the session's quotes in its instrument.
    Quote = 1,
    /// Cancels the session's quotes in the instruments of the entries.
    Cancel = 2,
    /// Cancels all quotes of the session.
    CancelAll = 3,
    /// Only sets the protection, in the instruments of the entries. Rules 7.
    Protect = 4,
}

/// Limits on the quantity that a participant's quotes trade in a window, for the instruments of a mass quote's entries. Rules 7.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct QuantityProtection {
    /// The instruments join this group, whose fills count together. With 0 each counts by itself.
    pub group: u16,
    /// The window in milliseconds.
    pub window_ms: u32,
    /// Both limits are in units of 10^-decimals, at most 12. The instruments of a group can have different decimals.
    pub decimals: u8,
    /// The limit of bought plus sold; 0 for none. Without either limit the instruments lose this protection.
    pub qty: Qty,
    /// The limit of the difference between bought and sold; 0 for none.
    pub net_qty: Qty,
}

attachments! {
    /// In a mass quote: from now on a halt cancels the session's quotes in its instrument (1), or does not (0). Rules 7.
    PullAtHalt(u8);
    /// The same for all its quotes, at once, when its connection ends in any way.
    PullOnDisconnect(u8);
}

/// Why the exchange has cancelled quotes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[non_exhaustive]
#[repr(u8)]
pub enum PullReason {
    /// The participant's quotes have reached their number of fills.
    Fills = 1,
    /// They have reached their quantity in an instrument or group.
    Quantity = 2,
    /// They have reached their net quantity there.
    NetQuantity = 3,
    /// The instrument was halted.
    Halt = 4,
}

/// In the events of pulled quotes, and in the notice after them. Rules 7.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct PullCause {
    /// The reason.
    pub reason: PullReason,
    /// The group that has reached its limit; 0 for none.
    pub group: u16,
    /// The instrument of the last fill, or of the halt.
    pub instrument: InstrumentId,
}

impl Attachment for QuantityProtection {
    const KIND: AttachmentKind = AttachmentKind::QuantityProtection;
}

impl Attachment for PullCause {
    const KIND: AttachmentKind = AttachmentKind::PullCause;
}

/// When a participant's quotes are pulled: at so many fills in a window that begins with the first of them.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct Protection {
    /// The number of fills; 0 for no protection.
    pub fills: u32,
    /// The window in milliseconds. In a command, 0 leaves the protection as it is.
    pub window_ms: u32,
}

/// One side of an entry.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct QuoteSide {
    /// The limit.
    pub price: Price,
    /// The open quantity; 0 for no quote.
    pub qty: Qty,
}

/// How a client names an entry.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct EntryName {
    /// QuoteSetID (FIX 302); may be empty.
    pub set: ClOrdId,
    /// QuoteEntryID (FIX 299).
    pub id: ClOrdId,
    /// The instrument.
    pub instrument: InstrumentId,
}

/// The bid and the offer in one instrument.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct QuoteEntry {
    /// Its ids and instrument.
    pub name: EntryName,
    /// The bid.
    pub bid: QuoteSide,
    /// The offer.
    pub offer: QuoteSide,
    /// The [`RejectReason`] for which the gateway has found it invalid, or 0.
    pub refusal: u8,
}

impl QuoteEntry {
    /// The entries that are attached to a mass quote; `None` if the attachments are not valid for one.
    #[must_use]
    pub fn all_of(attached: Attachments<'_>) -> Option<&[Self]> {
        let entries =
            <[Self]>::ref_from_bytes(attached.get(AttachmentKind::QuoteEntries).unwrap_or_default()).ok()?;
        let has_room =
            attached.returned().bytes().len() <= MAX_RETURNED_LEN && attached.get(QuoteId::KIND).is_none();
        (has_room && entries.len() <= MAX_QUOTES).then_some(entries)
    }

    /// Its bid or its offer.
    #[must_use]
    pub const fn side(&self, side: Side) -> QuoteSide {
        match side {
            Side::Buy => self.bid,
            Side::Sell => self.offer,
        }
    }

    /// Why neither side can be entered, whatever the state of the market.
    #[must_use]
    pub fn problem(&self) -> Option<RejectReason> {
        let Self { bid, offer, refusal, .. } = *self;
        let is_crossed = { bid.qty } != Qty(0) && { offer.qty } != Qty(0) && { bid.price } >= { offer.price };
        reason(refusal).or(is_crossed.then_some(RejectReason::UnsupportedOrder))
    }
}

fn reason(code: u8) -> Option<RejectReason> {
    RejectReason::try_read_from_bytes(&[code]).ok()
}

/// An entry of which a side was rejected. The session has no quote on that side.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct RejectedEntry {
    /// Its ids and instrument.
    pub name: EntryName,
    /// The [`RejectReason`] of the bid and of the offer, or 0.
    pub reasons: [u8; 2],
}

impl RejectedEntry {
    /// From rules 7, in place of a reason: market-maker protection is in force.
    pub const PROTECTED: u8 = u8::MAX;

    /// Those that are attached to the answer of a mass quote.
    #[must_use]
    pub fn all_of(attached: Attachments<'_>) -> &[Self] {
        attached.list(AttachmentKind::RejectedEntries)
    }

    /// Why the bid and the offer were rejected. [`RejectedEntry::PROTECTED`] counts as `ParticipantStopped`.
    #[must_use]
    pub fn reasons(&self) -> [Option<RejectReason>; 2] {
        self.reasons.map(|code| {
            if code == Self::PROTECTED { Some(RejectReason::ParticipantStopped) } else { reason(code) }
        })
    }
}

/// What has become of a mass quote, or of a session's quotes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[non_exhaustive]
#[repr(u8)]
pub enum QuoteStatus {
    /// The entries were executed, except for the sides that are listed as rejected.
    Accepted = 1,
    /// The quotes in the instruments of the request were cancelled.
    Cancelled = 2,
    /// All quotes of the session were cancelled.
    CancelledAll = 3,
    /// Nothing was done, for the reason that is given.
    Rejected = 4,
    /// Nothing was done: the participant's quotes were pulled, and the request does not reset the protection.
    Suspended = 5,
    /// Without a request: the protection has pulled the participant's quotes, or a halt has.
    Pulled = 6,
}

/// In a `MassCancelled`: it is about quotes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct QuoteAnswer {
    /// The outcome.
    pub status: QuoteStatus,
    /// The [`RejectReason`] of [`QuoteStatus::Rejected`], or 0.
    pub reason: u8,
    /// The client has asked for no answer in this case.
    pub is_unwanted: bool,
}

impl QuoteAnswer {
    /// The answer of an event as its client gets it. A cancel that names an unknown instrument counts as rejected, although the quotes
    /// in its other instruments are cancelled: the quotes that the client has meant may still stand.
    #[must_use]
    pub fn for_client(attached: Attachments<'_>) -> Option<Self> {
        let answer: Self = attached.value()?;
        Some(match RejectedEntry::all_of(attached).first() {
            Some(entry) if answer.status == QuoteStatus::Cancelled => {
                Self { status: QuoteStatus::Rejected, reason: entry.reasons[0], ..answer }
            }
            _ => answer,
        })
    }

    /// Why the request was rejected.
    #[must_use]
    pub fn reason(self) -> Option<RejectReason> {
        reason(self.reason)
    }
}

/// In the events of a quote: the id of the last entry that stated it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct QuoteId(pub ClOrdId);

/// In an event with which a mass quote enters, reduces or cancels a quote: the answer to the mass quote stands for its report. It holds 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Requoted(pub u8);

impl Attachment for QuoteAnswer {
    const KIND: AttachmentKind = AttachmentKind::QuoteAnswer;
}

impl Attachment for QuoteId {
    const KIND: AttachmentKind = AttachmentKind::QuoteId;
}

impl Attachment for Requoted {
    const KIND: AttachmentKind = AttachmentKind::Requoted;
}
