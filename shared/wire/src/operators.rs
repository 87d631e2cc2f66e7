//! Who has given an operator's command, and who has approved it.

use crate::attachment::Attachment;
#[cfg(feature = "exchange")]
pub use crate::exchange::administration::*;
use crate::{AttachmentKind, OperatorName, ReasonText};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The operator who gave a command, and the reason.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct OperatorAction {
    /// The operator.
    pub by: OperatorName,
    /// The reason.
    pub why: ReasonText,
}

/// Comes back in the last event of an operator's command. So its sender finds the result among the events, and the audit trail has the
/// operator also for commands whose body names none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Receipt {
    /// A random number.
    pub id: u64,
    /// The operator, and the reason.
    pub act: OperatorAction,
}

impl Attachment for Receipt {
    const KIND: AttachmentKind = AttachmentKind::Receipt;
}

/// The second operator of a command. Supervisors attach it once they have verified both signatures, and it comes back in the last event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Approval {
    /// The id of the instruction, and so of its proposal if it has one.
    pub id: u64,
    /// Who has approved it.
    pub by: OperatorName,
}

impl Attachment for Approval {
    const KIND: AttachmentKind = AttachmentKind::Approval;
}
