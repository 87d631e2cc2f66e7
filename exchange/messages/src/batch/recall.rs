//! The records with which a gateway restores idempotency keys that the engine may have evicted, so that a
//! late retry still gets the original outcome. Since rules version 7.

use crate::{AttachmentKind, ClOrdId, Money, ParticipantId};
use wire::{Attachments, Seq};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The outcome of the request that first used an idempotency key.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct FirstAnswer {
    /// The request hash that the engine uses to recognise retries.
    pub fingerprint: u64,
    /// The amount transferred or reserved. 0 for a multi-leg transfer, whose amount follows from the request
    /// itself.
    pub amount: Money,
    /// The request's [`ActionKind`](super::ActionKind).
    pub kind: u8,
    /// The [`RejectReason`](crate::event::RejectReason); 0 if it was executed.
    pub reason: u8,
    /// The leg that was rejected.
    pub leg: u8,
    /// The [`RefusalDetail`](super::RefusalDetail), or 0.
    pub detail: u8,
}

/// A consumed idempotency key and its outcome. The records for a full batch fit in one `RecallIds` command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct RecalledId {
    /// The participant that owns the key.
    pub participant: ParticipantId,
    /// The id.
    pub id: ClOrdId,
    /// The sequence number of the command that first used the key.
    pub first: Seq,
    /// The original request's outcome.
    pub answer: FirstAnswer,
}

const _: () = assert!(super::MAX_OPERATIONS * size_of::<RecalledId>() <= super::MAX_OPERATIONS_LEN);

impl RecalledId {
    /// The records attached to a `RecallIds`; empty if the attachment is missing or malformed.
    #[must_use]
    pub fn all_of(attachments: Attachments<'_>) -> &[Self] {
        let bytes = attachments.get(AttachmentKind::RecalledIds).unwrap_or_default();
        <[Self]>::ref_from_bytes(bytes).unwrap_or_default()
    }
}
