//! The encoding of ledger batches: many operations in one [`LedgerBatch`](crate::command::LedgerBatch) command.
//! Since rules version 6; `docs/reference/ledger.md` specifies the semantics.
//!
//! Each operation has its own idempotency key and response. Consecutive operations can be linked into a chain
//! that executes atomically. [`Operations::read`] validates the whole batch up front, so iteration cannot
//! fail halfway through.
//!
//! | file | contents |
//! |---|---|
//! | `actions` | operation bodies |
//! | `details` | attachments for operations and their events |
//! | `fingerprint` | the request hash used to recognise retries |
//! | `derived_ids` | idempotency keys derived from other ids |
//! | `recall` | original outcomes for keys that the engine may have evicted |

mod actions;
mod derived_ids;
mod details;
mod fingerprint;
mod recall;

pub use actions::*;
pub use derived_ids::{ForwardStep, Origin};
pub use details::*;
pub use fingerprint::{Fingerprints, REQUEST_ATTACHMENTS, reference_of};
pub use recall::{FirstAnswer, RecalledId};

use crate::extension::LedgerIdCheck;
use crate::keys::ActsFor;
use crate::strings::AttachedStrings;
use crate::{AttachmentKind, ClOrdId, ParticipantId};
use wire::{AttachmentBuffer, Attachments, Seq};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The maximum number of operations in a batch.
pub const MAX_OPERATIONS: usize = 128;
/// The maximum length in bytes of all operations of a batch.
pub const MAX_OPERATIONS_LEN: usize = 7_680;
/// The maximum number of legs in a [`Legs`] operation.
pub const MAX_BATCH_LEGS: usize = 32;
/// The maximum length in bytes of [`AttachmentKind::Metadata`].
pub const MAX_METADATA_LEN: usize = 1_024;
/// The maximum length in bytes of [`AttachmentKind::Carried`].
pub const MAX_CARRIED_LEN: usize = 2_560;
/// The maximum length in bytes of [`AttachmentKind::Reference`].
pub const MAX_REFERENCE_LEN: usize = 128;

/// The operation succeeds or fails together with the next one.
const LINKED: u8 = 1;
/// See [`Operation::begins_request`].
const BEGINS_REQUEST: u8 = 2;
/// See [`Operation::write_in_order`].
const IN_ORDER: u8 = 4;

#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct Head {
    kind: u8,
    flags: u8,
    body_len: u16,
    attachments_len: u16,
    check: LedgerIdCheck,
}

/// The size of the header that precedes each operation's body.
pub(crate) const OPERATION_HEAD_LEN: usize = size_of::<Head>();

/// The encoded size of an operation, given the lengths of its body and attachment values. Empty attachments
/// are omitted.
#[inline]
pub fn operation_len(body: usize, attachments: impl IntoIterator<Item = usize>) -> usize {
    let attachments = attachments.into_iter().filter(|len| *len > 0);
    OPERATION_HEAD_LEN + body + attachments.map(|len| wire::attachment::HEAD_LEN + len).sum::<usize>()
}

/// Why a batch failed validation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BatchError {
    /// There is no operation, or there are too many.
    #[error("a batch has 1 to {MAX_OPERATIONS} operations, with at most {MAX_OPERATIONS_LEN} bytes together")]
    Size,
    /// An operation cannot be read.
    #[error("operation {number} {fault}")]
    Operation {
        /// The operation's 1-based index in the batch.
        number: usize,
        /// What is wrong.
        fault: &'static str,
    },
}

/// One operation, read in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation<'a> {
    /// The operation's kind and body.
    pub action: Action<'a>,
    /// Whether this operation succeeds or fails atomically with the next one.
    pub is_linked: bool,
    /// Whether this operation starts a new client request. If so, it never shares a [compact
    /// event](crate::event::compact) with its predecessor, so separate requests get separate event numbers.
    pub begins_request: bool,
    /// The result of looking up the idempotency key in the gateway's index.
    pub check: LedgerIdCheck,
    /// Legs, metadata and other details.
    pub attachments: Attachments<'a>,
}

impl<'a> Operation<'a> {
    /// Whether it is a transfer with the payment service's code.
    #[must_use]
    pub fn is_of_payments(&self) -> bool {
        match self.action {
            Action::Transfer(transfer) => PAYMENT_CODE == { transfer.code },
            Action::Legs(body) => PAYMENT_CODE == { body.code },
            _ => false,
        }
    }

    /// Creates an operation that is not linked to the next one, and has no result from the gateway's
    /// duplicate check yet.
    #[must_use]
    pub const fn new(action: Action<'a>, attachments: Attachments<'a>) -> Self {
        Self {
            action,
            is_linked: false,
            begins_request: false,
            check: LedgerIdCheck::unused_up_to(Seq(0)),
            attachments,
        }
    }

    /// The request's id, which is its idempotency key.
    #[inline]
    #[must_use]
    pub const fn id(&self) -> ClOrdId {
        self.action.id()
    }

    /// If a cross-cluster repair sends this operation to book a lost request again, returns the participant
    /// that made the original request. Returns `None` for the sender's own operation.
    #[inline]
    #[must_use]
    pub fn booked_for(&self) -> Option<ParticipantId> {
        self.attachments.value::<Rebook>().map(|rebook| rebook.participant)
    }

    /// The API key on whose behalf the operation is sent; `None` for the sender's own operation.
    #[inline]
    #[must_use]
    pub fn acts_for(&self) -> Option<ActsFor> {
        self.attachments.value()
    }

    /// Iterates over the full strings of the long ids and names that this operation introduces (its body
    /// holds only their hashes). These are the operation's own id and, depending on its kind, the name of the
    /// new account, the name of the account in the other cluster, or the id of the reversed transfer. Other
    /// ids and names in the operation refer to existing objects, whose strings are already known.
    pub fn strings(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let (id, attached) = (self.id(), self.attachments);
        let other = match self.action {
            Action::Open(open) => Some(open.name.to_id()),
            Action::Remit(remit) => Some(remit.credit.to_id()),
            _ => attached.value::<Reverses>().map(|reverses| reverses.original),
        };
        [Some(id), other.filter(|other| *other != id)]
            .into_iter()
            .filter_map(move |key| attached.attached_string(key?))
    }

    /// The legs of [`Action::Legs`].
    #[must_use]
    pub fn legs(&self) -> &'a [Leg] {
        let bytes = self.attachments.get(AttachmentKind::Legs).unwrap_or_default();
        <[Leg]>::ref_from_bytes(bytes).unwrap_or_default()
    }

    /// Encodes the operation and appends it to `to`.
    ///
    /// # Panics
    /// If the attachments have more than 65,535 bytes.
    #[inline]
    pub fn write(&self, to: &mut Vec<u8>) {
        let (body, attachments) = (self.action.bytes(), self.attachments.bytes());
        let head = Head {
            kind: self.action.kind() as u8,
            flags: if self.is_linked { LINKED } else { 0 }
                | if self.begins_request { BEGINS_REQUEST } else { 0 },
            body_len: body.len() as u16, // bodies have a fixed size of less than a frame
            attachments_len: u16::try_from(attachments.len()).expect("the caller limits the attachments"),
            check: self.check,
        };
        to.extend_from_slice(head.as_bytes());
        to.extend_from_slice(body);
        to.extend_from_slice(attachments);
    }

    /// Like [`Operation::write`], but flags the operation as one that must not overtake its predecessor. Only
    /// clients set this flag; the gateway converts it to an [`InOrder`] attachment. Since rules version 7.
    pub fn write_in_order(&self, to: &mut Vec<u8>) {
        let flags = to.len() + std::mem::offset_of!(Head, flags);
        self.write(to);
        to[flags] |= IN_ORDER;
    }

    /// Whether `text` is a valid reference string that hashes to the operation's `reference` field.
    fn is_reference(&self, text: &[u8]) -> bool {
        let reference = match self.action {
            Action::Transfer(body) => body.reference,
            Action::Legs(body) => body.reference,
            Action::Remit(body) => body.reference,
            _ => return false,
        };
        text.len() <= MAX_REFERENCE_LEN
            && str::from_utf8(text).is_ok_and(|text| reference_of(text) == reference)
    }

    /// Reads the first operation, and returns the bytes after it.
    #[inline(always)]
    fn read(bytes: &'a [u8]) -> Result<(Self, &'a [u8]), &'static str> {
        const CUT_OFF: &str = "is cut off";
        let (head, rest) = Head::read_from_prefix(bytes).map_err(|_| CUT_OFF)?;
        let (body, rest) = rest.split_at_checked(head.body_len.into()).ok_or(CUT_OFF)?;
        let (attachments, rest) = rest.split_at_checked(head.attachments_len.into()).ok_or(CUT_OFF)?;
        if head.flags & !(LINKED | BEGINS_REQUEST | IN_ORDER) != 0 {
            return Err("has an unknown flag");
        }
        let action = if head.kind == ActionKind::Transfer as u8 {
            // Fast path: most operations are transfers, so decode those inline.
            Transfer::try_ref_from_bytes(body).ok().map(Action::Transfer)
        } else {
            Action::read(head.kind, body).ok().filter(|action| action.bytes().len() == body.len())
        };
        let operation = Self {
            action: action.ok_or("has an unknown kind, or a body that does not fit its kind")?,
            is_linked: head.flags & LINKED != 0,
            begins_request: head.flags & BEGINS_REQUEST != 0,
            check: head.check,
            attachments: Attachments::read(attachments).ok_or("has malformed attachments")?,
        };
        Ok((operation, rest))
    }

    /// Validates the attachments. An attachment that the engine would ignore on this kind of operation is an
    /// error, because the sender expects it to take effect.
    fn check_attachments(&self) -> Result<(), &'static str> {
        use ActionKind as Of;
        use AttachmentKind as Kind;
        let of = self.action.kind();
        let moves_money = matches!(of, Of::Transfer | Of::Legs | Of::Remit);
        let is_valid = |(kind, value): (u8, &[u8])| {
            let is = |wanted: Kind| kind == wanted as u8;
            is(Kind::Legs) && of == Of::Legs && (2..=MAX_BATCH_LEGS).contains(&self.legs().len())
                || is(Kind::Strings) && value.len() == self.strings().map(|string| 1 + string.len()).sum()
                || is(Kind::Metadata) && value.len() <= MAX_METADATA_LEN
                || is(Kind::ValueDate) && moves_money && self.attachments.value::<ValueDate>().is_some()
                || is(Kind::Reverses)
                    && matches!(of, Of::Transfer | Of::Legs)
                    && self.attachments.value::<Reverses>().is_some()
                || is(Kind::Partner) && self.attachments.value::<Partner>().is_some()
                || is(Kind::ActsFor) && self.acts_for().is_some()
                || is(Kind::Reference) && self.is_reference(value)
                || is(Kind::Carried) && value.len() <= MAX_CARRIED_LEN
                || is(Kind::Rebook) && (moves_money || of == Of::Open) && self.booked_for().is_some()
        };
        if !self.attachments.iter().all(is_valid) {
            return Err("has an attachment that is too long, malformed, or not for its kind");
        }
        if of == Of::Legs && self.legs().is_empty() {
            return Err("has no legs");
        }
        Ok(())
    }
}

/// The operations of a batch, checked and read in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operations<'a>(&'a [u8]);

impl<'a> Operations<'a> {
    /// Validates each operation's layout and the batch's size limits.
    ///
    /// # Errors
    /// Returns the first problem found.
    pub fn read(bytes: &'a [u8]) -> Result<Self, BatchError> {
        Self::count(bytes).map(|_| Self(bytes))
    }

    /// Validates the operations of a batch like [`Self::of`], and counts them.
    ///
    /// # Errors
    /// As for [`Self::read`].
    pub fn count_in(attachments: Attachments<'_>) -> Result<usize, BatchError> {
        Self::count(attachments.get(AttachmentKind::Operations).unwrap_or_default())
    }

    fn count(bytes: &[u8]) -> Result<usize, BatchError> {
        if !(1..=MAX_OPERATIONS_LEN).contains(&bytes.len()) {
            return Err(BatchError::Size);
        }
        let mut rest = bytes;
        for number in 1..=MAX_OPERATIONS {
            let at_fault = |fault| BatchError::Operation { number, fault };
            let (operation, after) = Operation::read(rest).map_err(at_fault)?;
            if !operation.attachments.is_empty() || matches!(operation.action, Action::Legs(_)) {
                operation.check_attachments().map_err(at_fault)?;
            }
            if after.is_empty() {
                return Ok(number);
            }
            rest = after;
        }
        Err(BatchError::Size)
    }

    /// Reads and validates the operations attached to a `LedgerBatch`.
    ///
    /// # Errors
    /// See [`Operations::read`].
    pub fn of(attachments: Attachments<'a>) -> Result<Self, BatchError> {
        Self::read(attachments.get(AttachmentKind::Operations).unwrap_or_default())
    }

    /// The encoded operations.
    #[must_use]
    pub const fn bytes(self) -> &'a [u8] {
        self.0
    }

    /// Returns a bit set of the operations [flagged as ordered](Operation::write_in_order), or `None` if
    /// there are none.
    #[must_use]
    pub fn in_order(self) -> Option<InOrder> {
        let (mut rest, mut places, mut bit) = (self.0, 0, 1_u128);
        while let Ok((head, after)) = Head::ref_from_prefix(rest) {
            places |= if head.flags & IN_ORDER == 0 { 0 } else { bit };
            rest = after.get(usize::from(head.body_len) + usize::from(head.attachments_len)..)?;
            bit <<= 1;
        }
        (places != 0).then_some(InOrder { places })
    }

    /// Iterates over the operations in order.
    #[inline]
    pub fn iter(self) -> impl Iterator<Item = Operation<'a>> + Clone {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            let (operation, after) = Operation::read(rest).ok()?;
            rest = after;
            Some(operation)
        })
    }
}

/// Overwrites each attached operation's [duplicate check](Operation::check) with the result of `check`. Stops
/// at the first malformed operation.
pub fn set_checks(attached: &mut AttachmentBuffer, mut check: impl FnMut(&Operation<'_>) -> LedgerIdCheck) {
    let mut rest = attached.get_mut(AttachmentKind::Operations).unwrap_or_default();
    while let Ok((operation, after)) = Operation::read(rest) {
        let (found, len) = (check(&operation), rest.len() - after.len());
        let (bytes, after) = rest.split_at_mut(len);
        Head::mut_from_prefix(bytes).expect("it was just read").0.check = found;
        rest = after;
    }
}

/// Writes the operations of a batch. [`BatchWriter::operations`] checks the limits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BatchWriter(Vec<u8>);

impl BatchWriter {
    /// Appends an operation.
    pub fn push(&mut self, operation: &Operation<'_>) {
        operation.write(&mut self.0);
    }

    /// Validates and returns the operations written so far.
    ///
    /// # Errors
    /// See [`Operations::read`].
    pub fn operations(&self) -> Result<Operations<'_>, BatchError> {
        Operations::read(&self.0)
    }

    /// Adds the operations to the attachments of a `LedgerBatch`.
    pub fn attach_to(&self, attachments: &mut AttachmentBuffer) {
        attachments.add_bytes(AttachmentKind::Operations, &self.0);
    }
}
