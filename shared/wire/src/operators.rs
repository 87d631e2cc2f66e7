//! Audit data for operator commands: who issued a command and who approved it.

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

/// An attachment that is echoed in the last event of an operator's command, so that the sender can find the
/// result in the event stream. It also records the operator for the audit trail when the command's body does
/// not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Receipt {
    /// A random correlation id.
    pub id: u64,
    /// The operator who issued the command, and the reason they gave.
    pub act: OperatorAction,
}

impl Attachment for Receipt {
    const KIND: AttachmentKind = AttachmentKind::Receipt;
}

/// A second operator's approval of a command. Supervisors attach it after verifying both signatures, and it
/// is echoed in the command's last event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Approval {
    /// The id of the approved instruction, which also identifies its proposal, if any.
    pub id: u64,
    /// The approving operator.
    pub by: OperatorName,
}

impl Attachment for Approval {
    const KIND: AttachmentKind = AttachmentKind::Approval;
}
