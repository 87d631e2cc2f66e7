//! Attachments: type-length-value fields that follow the body and extension of a command or event. Since
//! rules version 6.
//!
//! They add optional or variable-length data without changing released body layouts. A message with
//! attachments has wire version [`ATTACHED_VERSION`] and up to [`MAX_MESSAGE_LEN`] bytes; a message without
//! them keeps the size and version of earlier releases. Body and extension accessors skip attachments, so
//! code that is unaware of them keeps working.

use crate::MAX_MESSAGE_LEN;
#[cfg(feature = "exchange")]
pub use crate::exchange::attachments::*;
use crate::prelude::{ATTACHED_VERSION, Prelude};
use zerocopy::{FromBytes, Immutable, IntoBytes, TryFromBytes};

/// The size of an attachment's header: a one-byte kind and a two-byte length.
pub(crate) const HEAD_LEN: usize = 3;
/// The size of the trailer that ends a message and holds the total length of its attachments.
pub const TRAILER_LEN: usize = 2;
/// A request's attachments are echoed in its events if their kind is below this value.
const FIRST_NOT_RETURNED: u8 = 0x80;
/// The maximum total size of the attachments that are echoed from a request into its events. This many bytes
/// fit after any event body.
pub const MAX_RETURNED_LEN: usize = 4_096;

/// The type tag of an attachment. Readers ignore kinds that they do not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
#[repr(u8)]
pub enum AttachmentKind {
    /// The cash [`Amount`] of an order that is sized by value.
    Amount = 0x01,
    /// Marks a sell order as a [`ShortSale`].
    ShortSale = 0x02,
    /// The FIX header fields that route reports back to the sender, as SOH-delimited `tag=value` pairs.
    FixRoute = 0x03,
    /// The fields to echo in FIX 4.2 execution reports, as SOH-delimited `tag=value` pairs.
    Fix42Fields = 0x04,
    /// The fields to echo in FIX 4.4 execution reports, as SOH-delimited `tag=value` pairs.
    Fix44Fields = 0x05,
    /// Marks a new order that failed gateway validation. Holds a
    /// [`RejectReason`](crate::event::RejectReason), followed by the fields for the FIX report.
    Refusal = 0x06,
    /// Marks a placeholder request that a gateway sends only to record in the log that it has rejected some
    /// FIX requests itself. The engine's response to the placeholder is not reported to the client.
    RefusedRequests = 0x07,
    /// [`QuoteId`](crate::quotes::QuoteId).
    QuoteId = 0x08,
    /// The full [strings](crate::strings) of ids and account names that do not fit in 20 bytes.
    Strings = 0x09,
    /// FIX rejections that a gateway sent without involving the engine. They are logged so that they can
    /// still be resent after the client fails over to another gateway.
    GatewayAnswers = 0x0A,
    /// [`FirstHolding`](crate::holdings::FirstHolding).
    FirstHolding = 0x0B,
    /// [`IdempotentCancel`].
    IdempotentCancel = 0x0C,
    /// [`StopLoss`](crate::stops::StopLoss).
    StopLoss = 0x0D,
    /// [`Trail`](crate::stops::Trail).
    Trail = 0x0E,
    /// [`TrailedStop`](crate::stops::TrailedStop).
    TrailedStop = 0x0F,
    /// [`Continued`](crate::stops::Continued).
    Continued = 0x10,
    /// [`ReduceOnly`](crate::contracts::ReduceOnly).
    ReduceOnly = 0x11,
    /// [`NamedOrder`].
    NamedOrder = 0x80,
    /// [`CancelAfter`].
    CancelAfter = 0x81,
    /// [`PriceControls`].
    PriceControls = 0x82,
    /// [`Call`].
    Call = 0x83,
    /// [`LastPrice`].
    LastPrice = 0x84,
    /// [`Operations`](crate::batch::Operations) of a `LedgerBatch`.
    Operations = 0x85,
    /// The [`Leg`](crate::batch::Leg)s of an operation.
    Legs = 0x86,
    /// Opaque client metadata for an account or a transfer, echoed in the operation's first event.
    Metadata = 0x87,
    /// [`ValueDate`](crate::batch::ValueDate).
    ValueDate = 0x88,
    /// [`Reverses`](crate::batch::Reverses).
    Reverses = 0x89,
    /// [`Partner`](crate::batch::Partner).
    Partner = 0x8A,
    /// On a cross-cluster credit, describes the originating request in the source cluster. Echoed in the
    /// operation's first event.
    Carried = 0x8B,
    /// [`Rebook`](crate::batch::Rebook).
    Rebook = 0x8C,
    /// [`Step`](crate::batch::Step).
    Step = 0x8D,
    /// [`Label`](crate::batch::Label).
    Label = 0x8E,
    /// [`Origin`](crate::batch::Origin).
    Origin = 0x8F,
    /// The request that led to a cross-cluster transfer, encoded as one batch operation. It accompanies an
    /// [`Origin`](crate::batch::Origin). If the source cluster loses that request, a repair can book it again
    /// from this copy. Omitted if the request cannot be booked again on its own.
    Original = 0x90,
    /// The kind and body of the operation that caused an `AccountStatusChanged` or, since rules version 7, an
    /// `UnknownHold` rejection. See [`Action::of_event`](crate::batch::Action::of_event).
    Change = 0x91,
    /// This cluster's [`HistoryId`](crate::batch::HistoryId), attached to the events of an operation that has
    /// a `Partner` attachment.
    HistoryId = 0x92,
    /// [`NamedAccount`](crate::batch::NamedAccount).
    NamedAccount = 0x93,
    /// [`MovementId`](crate::batch::MovementId).
    MovementId = 0x94,
    /// [`LedgerRights`](crate::batch::LedgerRights).
    LedgerRights = 0x95,
    /// The [`QuoteEntry`](crate::quotes::QuoteEntry)s of a `MassQuote`.
    QuoteEntries = 0x96,
    /// [`QuoteAnswer`](crate::quotes::QuoteAnswer).
    QuoteAnswer = 0x97,
    /// The [`RejectedEntry`](crate::quotes::RejectedEntry)s in the answer to a `MassQuote`.
    RejectedEntries = 0x98,
    /// [`Requoted`](crate::quotes::Requoted).
    Requoted = 0x99,
    /// [`Agent`](crate::keys::Agent).
    Agent = 0x9A,
    /// [`ActsFor`](crate::keys::ActsFor).
    ActsFor = 0x9B,
    /// [`ApiKey`](crate::keys::ApiKey).
    ApiKey = 0x9C,
    /// [`Trusted`](crate::keys::Trusted).
    Trusted = 0x9D,
    /// [`LogonToken`](crate::keys::LogonToken).
    LogonToken = 0x9E,
    /// [`OwnSwitch`].
    OwnSwitch = 0x9F,
    /// [`Renumber`].
    Renumber = 0xA0,
    /// [`KillSwitch`].
    KillSwitch = 0xA1,
    /// [`BaseAsset`](crate::market::BaseAsset).
    BaseAsset = 0xA2,
    /// An instrument's [`TickBand`](crate::market::TickBand)s.
    TickTable = 0xA3,
    /// An instrument's [`Fees`](crate::market::Fees) for each tier, starting at tier 0.
    FeeSchedule = 0xA4,
    /// [`Lot`](crate::market::Lot).
    Lot = 0xA5,
    /// [`Delisted`](crate::market::Delisted).
    Delisted = 0xA6,
    /// [`PriceGrid`](crate::market::PriceGrid).
    PriceGrid = 0xA7,
    /// [`FeeTier`](crate::market::FeeTier).
    FeeTier = 0xA8,
    /// [`HouseFees`](crate::market::HouseFees).
    HouseFees = 0xA9,
    /// [`Balances`](crate::market::Balances).
    Balances = 0xAA,
    /// [`SessionLogin`](crate::customers::SessionLogin).
    SessionLogin = 0xAB,
    /// [`Receipt`](crate::customers::Receipt).
    Receipt = 0xAC,
    /// [`Custodian`](crate::batch::Custodian).
    Custodian = 0xAD,
    /// [`CompactEvents`](crate::batch::CompactEvents).
    CompactEvents = 0xAE,
    /// The [transfers](crate::event::compact::CompactTransfers) of a compact event.
    Transfers = 0xAF,
    /// The kind and body of an executed command that has no event kind of its own. Decoded by `Event::extra`.
    Executed = 0xB0,
    /// On a `Propose` command, the operator's signed instruction that awaits approval. It is encoded like the
    /// files that the console's `--hand-over` option writes.
    Instruction = 0xB1,
    /// [`Approval`](crate::operators::Approval).
    Approval = 0xB2,
    /// [`FirstFree`](crate::operators::FirstFree).
    FirstFree = 0xB3,
    /// [`MinimumValue`](crate::market::MinimumValue).
    MinimumValue = 0xB4,
    /// [`UnlessDebt`](crate::operators::UnlessDebt).
    UnlessDebt = 0xB5,
    /// The [`Debt`](crate::operators::Debt)s of a bust or correction.
    Debts = 0xB6,
    /// The [`RecalledId`](crate::batch::RecalledId)s of a `RecallIds`.
    RecalledIds = 0xB7,
    /// [`InOrder`](crate::batch::InOrder).
    InOrder = 0xB8,
    /// The client's reference string for a ledger operation. The operation's body holds only a 16-byte
    /// [hash](crate::batch::reference_of) of it. Echoed in the operation's events.
    Reference = 0xB9,
    /// [`UnfundedBuys`].
    UnfundedBuys = 0xBA,
    /// [`QuantityProtection`](crate::quotes::QuantityProtection).
    QuantityProtection = 0xBB,
    /// [`PullAtHalt`](crate::quotes::PullAtHalt).
    PullAtHalt = 0xBC,
    /// [`PullOnDisconnect`](crate::quotes::PullOnDisconnect).
    PullOnDisconnect = 0xBD,
    /// [`PullCause`](crate::quotes::PullCause).
    PullCause = 0xBE,
    /// [`NextHolding`](crate::holdings::NextHolding).
    NextHolding = 0xBF,
    /// The [`CashHolding`](crate::holdings::CashHolding)s of an account.
    CashHoldings = 0xC0,
    /// The [`ShareHolding`](crate::holdings::ShareHolding)s of an account.
    ShareHoldings = 0xC1,
    /// The payload of a custom service's request, reply or publication. The exchange does not use this kind.
    Payload = 0xC2,
    /// [`KeepHalts`](crate::operators::KeepHalts).
    KeepHalts = 0xC3,
    /// [`FirstAttempt`].
    FirstAttempt = 0xC4,
    /// [`Echo`](crate::operators::Echo).
    Echo = 0xC5,
    /// [`KeepPhases`].
    KeepPhases = 0xC6,
    /// [`ConfirmedReport`].
    ConfirmedReport = 0xC7,
    /// [`EndOfSlice`].
    EndOfSlice = 0xC8,
    /// [`TooOld`].
    TooOld = 0xC9,
    /// The [`MovedStop`](crate::stops::MovedStop)s of a bust or correction.
    MovedStops = 0xCA,
    /// [`Contract`](crate::contracts::Contract).
    Contract = 0xCB,
    /// A contract's [description](crate::contracts::description).
    Description = 0xCC,
    /// [`PositionChange`](crate::contracts::PositionChange).
    PositionChange = 0xCD,
    /// [`PositionShrank`](crate::contracts::PositionShrank).
    PositionShrank = 0xCE,
    /// The [`ContractHolding`](crate::contracts::ContractHolding)s of an account.
    ContractHoldings = 0xCF,
    /// [`OpenCluster`](crate::operators::OpenCluster).
    OpenCluster = 0xD0,
}

/// An attachment with a fixed layout.
pub trait Attachment: TryFromBytes + IntoBytes + Immutable {
    /// The tag that identifies this attachment type on the wire.
    const KIND: AttachmentKind;
}

/// A validated, zero-copy view of a message's attachments, which are in strictly ascending order of kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Attachments<'a>(&'a [u8]);

impl<'a> Attachments<'a> {
    /// No attachments.
    pub const NONE: Self = Self(&[]);

    /// Validates encoded attachments. Returns `None` if one is truncated or the kinds are not strictly
    /// ascending.
    #[inline]
    #[must_use]
    pub fn read(bytes: &'a [u8]) -> Option<Self> {
        let (mut rest, mut last) = (bytes, None);
        while !rest.is_empty() {
            let (kind, _, after) = first(rest)?;
            if last.replace(kind).is_some_and(|last| last >= kind) {
                return None;
            }
            rest = after;
        }
        Some(Self(bytes))
    }

    /// Splits the bytes after a message's header into the body (including any extension) and the attachments.
    /// Returns `None` if the attachments are missing or invalid.
    #[inline]
    #[must_use]
    pub fn split(bytes: &'a [u8]) -> Option<(&'a [u8], Self)> {
        let (rest, length) = bytes.split_last_chunk::<TRAILER_LEN>()?;
        let (body, attachments) = rest.split_at(rest.len().checked_sub(u16::from_le_bytes(*length).into())?);
        Self::read(attachments)
            .filter(|found| {
                !found.is_empty()
                    && (found.0.len() <= MAX_RETURNED_LEN || found.returned().0.len() <= MAX_RETURNED_LEN)
            })
            .map(|found| (body, found))
    }

    /// The encoded attachments, without the trailer.
    #[must_use]
    pub const fn bytes(self) -> &'a [u8] {
        self.0
    }

    /// Whether there are no attachments.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0.is_empty()
    }

    /// The number of bytes that the attachments add to a message, including the trailer.
    #[must_use]
    pub const fn added_len(self) -> usize {
        if self.is_empty() { 0 } else { self.0.len() + TRAILER_LEN }
    }

    /// Iterates over the attachments as `(kind, value)` pairs.
    #[inline]
    pub fn iter(self) -> impl Iterator<Item = (u8, &'a [u8])> {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            let (kind, value, after) = first(rest)?;
            rest = after;
            Some((kind, value))
        })
    }

    /// Returns the raw value of the attachment of the given kind, if present.
    #[inline]
    #[must_use]
    pub fn get(self, kind: AttachmentKind) -> Option<&'a [u8]> {
        self.iter().find(|(found, _)| *found == kind as u8).map(|(_, value)| value)
    }

    /// Reads an attachment as a slice of `T`. The slice is empty if the attachment is missing or malformed.
    #[must_use]
    pub fn list<T: FromBytes + Immutable>(self, kind: AttachmentKind) -> &'a [T] {
        self.get(kind).and_then(|bytes| <[T]>::ref_from_bytes(bytes).ok()).unwrap_or_default()
    }

    /// Decodes the attachment of type `T`. Returns `None` if it is missing or malformed.
    #[inline]
    #[must_use]
    pub fn value<T: Attachment>(self) -> Option<T> {
        T::try_read_from_bytes(self.get(T::KIND)?).ok()
    }

    /// The subset of a request's attachments that is echoed in its response and in every later event about
    /// its order.
    #[inline]
    #[must_use]
    pub fn returned(self) -> Self {
        let returned = self.iter().take_while(|(kind, _)| *kind < FIRST_NOT_RETURNED);
        Self(&self.0[..returned.map(|(_, value)| HEAD_LEN + value.len()).sum()])
    }

    /// Appends the attachments to the message in `message[..length]` and returns its new length. The caller
    /// must then write the checksum.
    ///
    /// # Panics
    /// If `message` has no space for [`Attachments::added_len`] more bytes, or the message would be too long.
    #[inline]
    pub fn append_to(self, message: &mut [u8], length: usize) -> usize {
        if self.is_empty() {
            return length;
        }
        let end = length + self.added_len();
        assert!(end <= MAX_MESSAGE_LEN, "a message of {end} bytes is too long");
        message[length..end - TRAILER_LEN].copy_from_slice(self.0);
        message[end - TRAILER_LEN..end].copy_from_slice(&(self.0.len() as u16).to_le_bytes());
        let (prelude, _) = Prelude::mut_from_prefix(message).expect("a message begins with its prelude");
        (prelude.length, prelude.version) = (end as u16, ATTACHED_VERSION);
        end
    }
}

/// The kind and the value of the first attachment, and the bytes after it.
#[inline]
fn first(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&[kind, low, high], rest) = bytes.split_first_chunk::<HEAD_LEN>()?;
    let (value, rest) = rest.split_at_checked(u16::from_le_bytes([low, high]).into())?;
    Some((kind, value, rest))
}

/// An owned buffer for building or storing attachments. [`AttachmentBuffer::clear`] keeps the allocation for
/// reuse.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct AttachmentBuffer(Vec<u8>);

impl AttachmentBuffer {
    /// A buffer with one attachment.
    #[must_use]
    pub fn of<T: Attachment>(value: &T) -> Self {
        let mut buffer = Self::default();
        buffer.add(value);
        buffer
    }

    /// The attachments.
    #[must_use]
    pub fn get(&self) -> Attachments<'_> {
        Attachments(&self.0)
    }

    /// Removes all attachments.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Replaces the buffer's contents with a copy of `attachments`.
    #[inline]
    pub fn set(&mut self, attachments: Attachments<'_>) {
        self.0.clear();
        self.0.extend_from_slice(attachments.0);
    }

    /// Removes the attachment of the given kind, if there is one.
    pub fn remove(&mut self, kind: AttachmentKind) {
        let lower = self.get().iter().take_while(|(found, _)| *found < kind as u8);
        let at: usize = lower.map(|(_, value)| HEAD_LEN + value.len()).sum();
        if let Some(len) = self.get().get(kind).map(<[u8]>::len) {
            self.0.drain(at..at + HEAD_LEN + len);
        }
    }

    /// Adds an attachment. Its kind must not already be present.
    pub fn add<T: Attachment>(&mut self, value: &T) {
        self.add_with(T::KIND, |to| to.extend_from_slice(value.as_bytes()));
    }

    /// Overwrites the attachment of type `T`. Does nothing if it is missing or has a different length.
    pub fn replace<T: Attachment>(&mut self, value: &T) {
        if let Some(before) = self.get_mut(T::KIND).filter(|before| before.len() == size_of::<T>()) {
            before.copy_from_slice(value.as_bytes());
        }
    }

    pub(crate) fn get_mut(&mut self, kind: AttachmentKind) -> Option<&mut [u8]> {
        let lower = self.get().iter().take_while(|(found, _)| *found < kind as u8);
        let at = lower.map(|(_, value)| HEAD_LEN + value.len()).sum::<usize>() + HEAD_LEN;
        let len = self.get().get(kind)?.len();
        Some(&mut self.0[at..][..len])
    }

    /// Adds a raw attachment, unless `value` is empty. The kind must not already be present.
    pub fn add_bytes(&mut self, kind: AttachmentKind, value: &[u8]) {
        self.add_with(kind, |to| to.extend_from_slice(value));
    }

    /// Appends `parts` to the attachment of the given kind, creating it if needed. The value must stay below
    /// 64 KiB.
    #[cfg(feature = "exchange")]
    pub(crate) fn extend(&mut self, kind: AttachmentKind, parts: &[&[u8]]) {
        let lower = self.get().iter().take_while(|(found, _)| *found < kind as u8);
        let at: usize = lower.map(|(_, value)| HEAD_LEN + value.len()).sum();
        let before = self.get().get(kind).map(<[u8]>::len);
        if before.is_none() {
            self.0.splice(at..at, [kind as u8, 0, 0]);
        }
        let (end, len) = (at + HEAD_LEN + before.unwrap_or(0), self.0.len());
        self.0.splice(end..end, parts.iter().copied().flatten().copied());
        let length =
            u16::try_from(before.unwrap_or(0) + self.0.len() - len).expect("the caller limits the value");
        self.0[at + 1..at + HEAD_LEN].copy_from_slice(&length.to_le_bytes());
    }

    /// Adds an attachment whose value is the bytes that `write` appends. An empty value is omitted. The kind
    /// must not already be present.
    ///
    /// # Panics
    /// If the value has more than 65,535 bytes.
    pub fn add_with(&mut self, kind: AttachmentKind, write: impl FnOnce(&mut Vec<u8>)) {
        debug_assert!(self.get().get(kind).is_none(), "{kind:?} is attached once");
        let lower = self.get().iter().take_while(|(found, _)| *found < kind as u8);
        let (at, end) = (lower.map(|(_, value)| HEAD_LEN + value.len()).sum::<usize>(), self.0.len());
        self.0.extend_from_slice(&[kind as u8, 0, 0]);
        write(&mut self.0);
        let length = self.0.len() - end - HEAD_LEN;
        if length == 0 {
            return self.0.truncate(end);
        }
        let written = u16::try_from(length).expect("the caller limits the value");
        self.0[end + 1..end + HEAD_LEN].copy_from_slice(&written.to_le_bytes());
        if at < end {
            self.0[at..].rotate_right(HEAD_LEN + length);
        }
    }
}
