//! Ledger batches: many operations in one [`LedgerBatch`](crate::extra::LedgerBatch) command. Rules 6; `docs/internals/ledger.md` has the rules.
//!
//! | file | job |
//! |---|---|
//! | `actions` | the bodies of operations |
//! | `details` | what is attached to operations and to their events |
//! | `fingerprint` | the hash by which a repeated request is recognised |
//! | `derived_ids` | ids that follow from other ids |
//! | `recall` | the first answers of ids that the engine may have forgotten |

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
use crate::{AttachmentBuffer, AttachmentKind, Attachments, ClOrdId, ParticipantId, Rules, Seq};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The most operations of a batch.
pub const MAX_OPERATIONS: usize = 128;
/// The most bytes of all operations of a batch.
pub const MAX_OPERATIONS_LEN: usize = 7_680;
/// The most legs of a [`Legs`] operation.
pub const MAX_BATCH_LEGS: usize = 32;
/// The most bytes of [`AttachmentKind::Metadata`].
pub const MAX_METADATA_LEN: usize = 1_024;
/// The most bytes of [`AttachmentKind::Carried`].
pub const MAX_CARRIED_LEN: usize = 2_560;
/// The most bytes of [`AttachmentKind::Reference`].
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

/// Bytes of an operation before its body.
pub(crate) const OPERATION_HEAD_LEN: usize = size_of::<Head>();

/// The bytes of an operation with a body and attachments of these lengths. One of length 0 is left out.
#[inline]
pub fn operation_len(body: usize, attachments: impl IntoIterator<Item = usize>) -> usize {
    let attachments = attachments.into_iter().filter(|len| *len > 0);
    OPERATION_HEAD_LEN + body + attachments.map(|len| crate::attachment::HEAD_LEN + len).sum::<usize>()
}

/// Why bytes are no batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BatchError {
    /// There is no operation, or there are too many.
    #[error("a batch has 1 to {MAX_OPERATIONS} operations, with at most {MAX_OPERATIONS_LEN} bytes together")]
    Size,
    /// An operation cannot be read.
    #[error("operation {number} {fault}")]
    Operation {
        /// Its place in the batch, from 1.
        number: usize,
        /// What is wrong.
        fault: &'static str,
    },
}

/// One operation, read in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation<'a> {
    /// What it does.
    pub action: Action<'a>,
    /// It succeeds or fails together with the next one.
    pub is_linked: bool,
    /// It shares no [compact event](crate::event::compact) with the operation before it, so separate requests have separate positions.
    pub begins_request: bool,
    /// What the gateway's index says of its id.
    pub check: LedgerIdCheck,
    /// Legs, metadata and other details.
    pub attachments: Attachments<'a>,
}

impl<'a> Operation<'a> {
    /// An operation that is not linked, and whose id was not looked up.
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

    /// The id of the request.
    #[inline]
    #[must_use]
    pub const fn id(&self) -> ClOrdId {
        self.action.id()
    }

    /// The participant in whose name a repair books it; `None` for the sender's own operation.
    #[inline]
    #[must_use]
    pub fn booked_for(&self) -> Option<ParticipantId> {
        self.attachments.value::<Rebook>().map(|rebook| rebook.participant)
    }

    /// The API key for which it is sent; `None` for the sender's own operation.
    #[inline]
    #[must_use]
    pub fn acts_for(&self) -> Option<ActsFor> {
        self.attachments.value()
    }

    /// The attached strings of its id, of the name of the account that it opens or that is in another cluster, and of the id that it
    /// reverses. Other keys refer to what has its string already.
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

    /// Appends its encoding.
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

    /// The same for an operation of a request that keeps its order. Only clients write this flag: a gateway turns it into [`InOrder`].
    /// Rules 7.
    pub fn write_in_order(&self, to: &mut Vec<u8>) {
        let flags = to.len() + std::mem::offset_of!(Head, flags);
        self.write(to);
        to[flags] |= IN_ORDER;
    }

    /// Whether the attached text is the one behind its reference.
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
            // Most operations are transfers, and need no call.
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

    /// An attachment that the engine would ignore is refused: the sender relies on it.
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
    /// Checks the layout of each operation, and the limits.
    ///
    /// # Errors
    /// The first fault.
    pub fn read(bytes: &'a [u8]) -> Result<Self, BatchError> {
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
                return Ok(Self(bytes));
            }
            rest = after;
        }
        Err(BatchError::Size)
    }

    /// Those that are attached to a `LedgerBatch`.
    ///
    /// # Errors
    /// As [`Operations::read`].
    pub fn of(attachments: Attachments<'a>) -> Result<Self, BatchError> {
        Self::read(attachments.get(AttachmentKind::Operations).unwrap_or_default())
    }

    /// Their encoding.
    #[must_use]
    pub const fn bytes(self) -> &'a [u8] {
        self.0
    }

    /// Which of them were [written in order](Operation::write_in_order), if any was.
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

    /// Why engines under these rules cannot execute them, if so.
    #[must_use]
    pub fn too_new_for(self, rules: Rules) -> Option<&'static str> {
        let has_text =
            |operation: Operation<'_>| operation.attachments.get(AttachmentKind::Reference).is_some();
        (!rules.has_text_references() && self.iter().any(has_text)).then_some(
            "a text as a reference needs rules 7: an operator activates them with `lockstep rules 7`",
        )
    }

    /// Each in turn.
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

/// Replaces the [check](Operation::check) of each attached operation, up to one that cannot be read.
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

    /// What was written.
    ///
    /// # Errors
    /// As [`Operations::read`].
    pub fn operations(&self) -> Result<Operations<'_>, BatchError> {
        Operations::read(&self.0)
    }

    /// Adds the operations to the attachments of a `LedgerBatch`.
    pub fn attach_to(&self, attachments: &mut AttachmentBuffer) {
        attachments.add_bytes(AttachmentKind::Operations, &self.0);
    }
}
