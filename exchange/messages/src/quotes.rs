//! Mass quotes and market-maker protection. Since rules version 6.
//!
//! A session has at most one quote per instrument and side. A quote is a day limit order and produces the
//! usual order events. The response to a [`MassQuote`](crate::command::MassQuote) is a `MassCancelled` event
//! with a [`QuoteAnswer`] attached.

use crate::attachment::{AttachmentKind, attachments};
use crate::event::RejectReason;
use crate::terms::Side;
use crate::{ClOrdId, InstrumentId, OrderId, Price, Qty};
use wire::Outbound;
use wire::attachment::{Attachment, Attachments};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The maximum number of entries in a mass quote.
pub const MAX_QUOTES: usize = 80;
/// The maximum size in bytes of the attachments that are echoed from a mass quote into its events. It is
/// below the general limit, to leave space for the attachments that the engine adds to each quote.
const MAX_RETURNED_LEN: usize = 2_048;
/// The order ids of quotes start at this value. They cannot collide with the id of an ordinary order, which
/// is its command's sequence number and never gets this high. They also stay below 2^53, up to which JSON
/// numbers are exact.
const FIRST_QUOTE: u64 = 1 << 52;
/// The client order ids that the engine gives to quotes begin with this.
const ID_PREFIX: &[u8] = b"~q";

impl OrderId {
    /// Derives a quote's order id from the number of its `Accepted` event.
    #[must_use]
    pub const fn of_quote(accepted: Outbound) -> Self {
        Self(FIRST_QUOTE + accepted.0)
    }

    /// Whether this order id belongs to a quote, or to the [successor](ClOrdId::of_successor) of a stop-loss.
    #[inline]
    #[must_use]
    pub const fn is_quote(self) -> bool {
        self.0 >= FIRST_QUOTE
    }
}

impl ClOrdId {
    /// Derives a quote's internal client order id from the number of its `Accepted` event. Reports show the
    /// client's quote entry id instead.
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

/// The ClOrdID to show in a report: the attached entry id for a quote, otherwise `id`.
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
    /// Configures market-maker protection for the entries' instruments without changing any quotes. Since
    /// rules version 7.
    Protect = 4,
}

/// Market-maker protection that limits the quantity traded by a participant's quotes within a time window.
/// Applies to the instruments in the mass quote's entries. Since rules version 7.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct QuantityProtection {
    /// The group to put the instruments in. Fills are summed across a group; 0 tracks each instrument
    /// separately.
    pub group: u16,
    /// The window in milliseconds.
    pub window_ms: u32,
    /// The number of decimal places in both limits, at most 12. It is explicit because instruments in a group
    /// may differ in precision.
    pub decimals: u8,
    /// The limit on bought plus sold quantity; 0 for none. Setting both limits to 0 removes this protection.
    pub qty: Qty,
    /// The limit of the difference between bought and sold; 0 for none.
    pub net_qty: Qty,
}

attachments! {
    /// Sets whether halting an instrument cancels the session's quotes in it (1) or not (0). Attached to a
    /// mass quote, and stays in effect afterwards. Since rules version 7.
    PullAtHalt(u8);
    /// Sets whether all of the session's quotes are cancelled as soon as its connection ends for any reason
    /// (1) or not (0). Since rules version 7.
    PullOnDisconnect(u8);
}

/// Why the exchange has cancelled quotes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[non_exhaustive]
#[repr(u8)]
pub enum PullReason {
    /// The participant's quotes reached the fill-count limit.
    Fills = 1,
    /// The quotes reached the traded-quantity limit for an instrument or group.
    Quantity = 2,
    /// The quotes reached the net-quantity limit for an instrument or group.
    NetQuantity = 3,
    /// The instrument was halted.
    Halt = 4,
}

/// Explains why quotes were pulled. Attached to each `Cancelled` event and to the `MassCancelled` that
/// follows. Since rules version 7.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct PullCause {
    /// The reason.
    pub reason: PullReason,
    /// The group of instruments whose market-maker protection limit was reached; 0 for none.
    pub group: u16,
    /// The instrument of the last fill, or of the halt.
    pub instrument: InstrumentId,
}

impl Attachment for QuantityProtection {
    const KIND: u8 = AttachmentKind::QuantityProtection as u8;
}

impl Attachment for PullCause {
    const KIND: u8 = AttachmentKind::PullCause as u8;
}

/// Market-maker protection that pulls a participant's quotes after `fills` fills within a time window. The
/// window starts at the first of those fills.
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

/// The bid or the offer of a quote entry.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct QuoteSide {
    /// The limit price.
    pub price: Price,
    /// The open quantity; 0 for no quote.
    pub qty: Qty,
}

/// The fields by which a client identifies a quote entry.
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
    /// The entry's ids and instrument.
    pub name: EntryName,
    /// The bid.
    pub bid: QuoteSide,
    /// The offer.
    pub offer: QuoteSide,
    /// The [`RejectReason`] if the entry failed gateway validation, otherwise 0.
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

    /// Returns the bid for `Buy` and the offer for `Sell`.
    #[must_use]
    pub const fn side(&self, side: Side) -> QuoteSide {
        match side {
            Side::Buy => self.bid,
            Side::Sell => self.offer,
        }
    }

    /// Returns a reason to reject both sides regardless of market state: the entry failed gateway validation,
    /// or its bid is not below its offer.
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

/// A quote entry with at least one rejected side. The session is left without a quote on that side.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct RejectedEntry {
    /// The entry's ids and instrument.
    pub name: EntryName,
    /// The [`RejectReason`] of the bid and of the offer, or 0.
    pub reasons: [u8; 2],
}

impl RejectedEntry {
    /// A special reason code meaning that market-maker protection has been triggered. Since rules version 7.
    pub const PROTECTED: u8 = u8::MAX;

    /// The rejected entries attached to a mass quote's response.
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

/// The outcome of a mass quote, or of an unsolicited cancellation of quotes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[non_exhaustive]
#[repr(u8)]
pub enum QuoteStatus {
    /// The quote entries were accepted, except for the sides that are listed as rejected.
    Accepted = 1,
    /// The quotes in the instruments of the request were cancelled.
    Cancelled = 2,
    /// All quotes of the session were cancelled.
    CancelledAll = 3,
    /// The whole request was rejected; `QuoteAnswer::reason` says why.
    Rejected = 4,
    /// The request was not executed, because market-maker protection has cancelled the participant's quotes
    /// and the request did not ask to reset that protection.
    Suspended = 5,
    /// Unsolicited: market-maker protection or a halt cancelled the participant's quotes.
    Pulled = 6,
}

/// Marks a `MassCancelled` event as a quote acknowledgement, and carries the outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct QuoteAnswer {
    /// The outcome.
    pub status: QuoteStatus,
    /// The [`RejectReason`] of [`QuoteStatus::Rejected`], or 0.
    pub reason: u8,
    /// Whether the client opted out of receiving this response.
    pub is_unwanted: bool,
}

impl QuoteAnswer {
    /// The outcome to report to the client. A cancel that lists an unknown instrument is reported as
    /// rejected, even though its other instruments were cancelled, because the quotes that the client meant
    /// may still be live.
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

/// The id of the entry that last set a quote. Attached to the quote's events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct QuoteId(pub ClOrdId);

/// Marks an event in which a mass quote enters, reduces or cancels a quote. The client gets no separate
/// report, because the mass quote's response covers it. The value is always 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Requoted(pub u8);

impl Attachment for QuoteAnswer {
    const KIND: u8 = AttachmentKind::QuoteAnswer as u8;
}

impl Attachment for QuoteId {
    const KIND: u8 = AttachmentKind::QuoteId as u8;
}

impl Attachment for Requoted {
    const KIND: u8 = AttachmentKind::Requoted as u8;
}
