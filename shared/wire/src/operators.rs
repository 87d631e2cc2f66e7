//! Audit data for operator commands: who issued a command and who approved it.

use crate::attachment::{Attachment, HEAD_LEN, TRAILER_LEN};
use crate::bodies::choice;
#[cfg(feature = "exchange")]
pub use crate::exchange::administration::*;
use crate::{AnyCommand, AttachmentBuffer, AttachmentKind, Attachments, Epoch, OperatorName, ReasonText};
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
    const KIND: AttachmentKind = AttachmentKind::Receipt;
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
    const KIND: AttachmentKind = AttachmentKind::Approval;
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
    const KIND: AttachmentKind = AttachmentKind::OpenCluster;
}

/// A copy of an operator's command, attached to the last event that the command produces. It tells programs
/// that read only events what the operator requested, even if the command was rejected. Since rules version
/// 8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Echo<'a> {
    /// The command.
    pub command: AnyCommand<'a>,
    /// The command's own attachments.
    pub attached: Attachments<'a>,
}

impl<'a> Echo<'a> {
    /// Reads the copy of the operator's command from an event's attachments, if there is one.
    #[must_use]
    pub fn of(event: Attachments<'a>) -> Option<Self> {
        let (&[kind, low, high], rest) = event.get(AttachmentKind::Echo)?.split_first_chunk::<3>()?;
        let (body, attached) = rest.split_at_checked(u16::from_le_bytes([low, high]).into())?;
        Some(Self { command: AnyCommand::read(kind, body).ok()?, attached: Attachments::read(attached)? })
    }

    /// Attaches this copy of an operator's command to an event. It is encoded as the command's kind, body
    /// length, body and attachments.
    ///
    /// The copy is omitted if it could push the event over the size limit, which would stop every engine.
    /// This is only a safeguard: supervisors accept only commands that fit in a datagram, and such a command
    /// fits even in an event that already has the [maximum](crate::attachment::MAX_RETURNED_LEN) of
    /// attachments echoed from an order.
    pub fn add_to(&self, event: &mut AttachmentBuffer) {
        let (kind, body) = match self.command {
            AnyCommand::Base(command) => (command.kind() as u8, command.body_bytes()),
            AnyCommand::Extra(command) => (command.kind() as u8, command.body_bytes()),
        };
        let [low, high] = (body.len() as u16).to_le_bytes();
        let echo = [[kind, low, high].as_slice(), body, self.attached.bytes()].concat();
        let attached_len = event.get().bytes().len() + HEAD_LEN + echo.len() + TRAILER_LEN;
        if crate::MAX_FRAME_LEN + attached_len <= crate::MAX_MESSAGE_LEN {
            event.add_bytes(AttachmentKind::Echo, &echo);
        }
    }
}

choice!(
    /// The instruction that an [`AuditNote`](crate::extra::AuditNote) records.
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
