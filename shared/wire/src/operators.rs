//! Audit data for operator commands: who issued a command and who approved it.

use crate::attachment::{Attachment, ClusterAttachmentKind};
use crate::{Epoch, OperatorName, ReasonText, choice};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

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
    const KIND: u8 = ClusterAttachmentKind::Receipt as u8;
}

/// A second operator's approval of a command. Supervisors attach it after verifying both signatures, and it
/// is echoed in the command's last event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Approval {
    /// The id of the approved instruction. If the instruction was first logged with a `Propose` command, that
    /// command has the same id.
    pub id: u64,
    /// The approving operator.
    pub by: OperatorName,
}

impl Attachment for Approval {
    const KIND: u8 = ClusterAttachmentKind::Approval as u8;
}

/// An operator's decision to open a closed cluster. It is attached to a `Tick`, because all that an engine sees of
/// the opening is that the log's time advances again. Every rules version and every release executes a `Tick`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct OpenCluster {
    /// The epoch that closed the cluster. Supervisors resend the operators' commands that the log has lost, and an
    /// earlier decision to open must not end a later closure.
    pub closed_in: Epoch,
    /// The operator who issued the command, and the reason they gave.
    pub act: OperatorAction,
}

impl Attachment for OpenCluster {
    const KIND: u8 = ClusterAttachmentKind::OpenCluster as u8;
}

choice!(
    /// The instruction that an [`AuditNote`](crate::command::AuditNote) records.
    ClusterRequest {
        /// Make a given sequencer the leader, or a given engine the active one.
        Promote = 1,
        /// Move a node's work to other nodes.
        Drain = 2,
        /// Return a drained or removed node to service.
        Return = 3,
        /// Remove a logger or supervisor from the set of voters.
        Remove = 4,
        /// After the quorum of loggers is lost, accept possible data loss and continue with the remaining
        /// ones.
        Recover = 5,
        /// Make all engines skip a given command in the log.
        Quarantine = 6,
        /// The configuration has a new operator, or gives one another key or other permissions. Since rules
        /// version 9.
        SetOperator = 7,
        /// The configuration no longer has an operator. Since rules version 9.
        RemoveOperator = 8,
    }
);
