//! What a gateway tells the engine of ids that it may have forgotten. Rules 7.

use crate::{AttachmentKind, Attachments, ClOrdId, Money, ParticipantId, Seq};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// How the first request with an id was answered.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct FirstAnswer {
    /// By which the engine recognises the request.
    pub fingerprint: u64,
    /// What was moved or withheld. 0 for legs, whose request says it.
    pub amount: Money,
    /// Its [`ActionKind`](super::ActionKind).
    pub kind: u8,
    /// The [`RejectReason`](crate::event::RejectReason); 0 if it was executed.
    pub reason: u8,
    /// The leg that was refused.
    pub leg: u8,
    /// The [`RefusalDetail`](super::RefusalDetail), or 0.
    pub detail: u8,
}

/// A used id. Those of a whole batch fit into one command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct RecalledId {
    /// Whose it is.
    pub participant: ParticipantId,
    /// The id.
    pub id: ClOrdId,
    /// The command that has used it.
    pub first: Seq,
    /// Its answer.
    pub answer: FirstAnswer,
}

const _: () = assert!(super::MAX_OPERATIONS * size_of::<RecalledId>() <= super::MAX_OPERATIONS_LEN);

impl RecalledId {
    /// Those that are attached to a `RecallIds`; none if they cannot be read.
    #[must_use]
    pub fn all_of(attachments: Attachments<'_>) -> &[Self] {
        let bytes = attachments.get(AttachmentKind::RecalledIds).unwrap_or_default();
        <[Self]>::ref_from_bytes(bytes).unwrap_or_default()
    }
}
