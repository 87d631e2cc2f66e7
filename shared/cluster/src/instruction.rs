//! Operators' instructions to a running cluster. Each is signed, has an expiry time, and is executed at most
//! once.

use crate::control::{self, ControlError};
use crate::permissions::OperatorPermission;
use crate::quorum_loss::RecoveryOrder;
use crate::schema::{CommandSummary, Schema};
use serde::{Deserialize, Serialize};
use wire::attachment::Attachment;
use wire::command::Propose;
use wire::operators::{OperatorAction, Receipt};
use wire::{
    AttachmentBuffer, Attachments, ClusterAttachmentKind, ClusterCommand, FrameError, Nanos, NodeId,
    OperatorName, Position, ReasonText,
};

/// The maximum validity of an instruction. It leaves enough time for the signature of a second operator.
pub const MAX_VALIDITY: Nanos = Nanos(24 * 3_600 * Nanos::SECOND.0);

/// Derives an id that distinguishes clusters with the same name. `first_nonce` identifies the sequencer
/// process that was granted the first epoch in the supervisors' Raft log (the control log).
///
/// Restoring a backup starts a new control log, so the supervisors no longer know which instructions they
/// have executed. The restore also changes this id, which prevents instructions signed before it from being
/// replayed.
#[must_use]
pub const fn instance_id(cluster: u64, first_nonce: u64) -> u64 {
    cluster ^ first_nonce
}

/// An operator's instruction.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Instruction {
    /// The target cluster: either the [instance](instance_id) id that its supervisors report, or
    /// [`wire::cluster_id`], which matches every cluster of that name.
    pub cluster: u64,
    /// A random idempotency key. An instruction that is resent with the same id is executed only once.
    pub id: u64,
    /// The time at which the instruction expires.
    pub until: Nanos,
    /// The operator who issues the instruction.
    pub by: OperatorName,
    /// The operator's reason.
    pub why: ReasonText,
    /// The request.
    pub request: OperatorRequest,
}

/// What an operator can request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum OperatorRequest {
    /// Append an operator-only command to the log.
    Command(AdminCommand),
    /// Promote, drain, remove or return a node.
    Node(NodeOperation),
    /// Continue with the remaining loggers and accept the loss of the others' frames.
    Recover(RecoveryOrder),
    /// Skip the command at this position, which makes engines panic.
    Quarantine(Position),
}

/// A command for the log, encoded as in a frame.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AdminCommand {
    /// The [kind](wire::CommandBody::KIND) of the body.
    pub kind: u8,
    /// The encoded body, followed by any attachments in the same layout as in a frame.
    pub body: Vec<u8>,
}

impl AdminCommand {
    /// Encodes a command.
    #[must_use]
    pub fn of<B: wire::CommandBody>(body: &B) -> Self {
        Self { kind: B::KIND, body: body.as_bytes().to_vec() }
    }

    /// Encodes a command with one attachment.
    #[must_use]
    pub fn of_with<B: wire::CommandBody>(body: &B, value: &impl Attachment) -> Self {
        Self::of(body).with(AttachmentBuffer::of(value).get())
    }

    /// Decodes one of the cluster's own commands, and returns it with its attachments.
    ///
    /// # Errors
    /// The command is an application's, or it is malformed.
    pub fn cluster_command(&self) -> Result<(ClusterCommand<'_>, Attachments<'_>), FrameError> {
        let (body, attachments) = self.split(ClusterCommand::read(self.kind, &self.body).is_ok());
        Ok((ClusterCommand::read(self.kind, body)?, attachments))
    }

    /// Decodes the command as far as the cluster needs to.
    ///
    /// # Errors
    /// This release does not know the command, or it is malformed.
    pub fn summary(&self, schema: &dyn Schema) -> Result<CommandSummary, FrameError> {
        schema.summarize(self.kind, self.parts(schema).0)
    }

    /// The name of the command's kind, for log lines.
    #[must_use]
    pub fn name(&self, schema: &dyn Schema) -> &'static str {
        self.summary(schema).map_or("unknown", |summary| summary.name)
    }

    /// Appends attachments. The command must not have any yet.
    #[must_use]
    pub fn with(mut self, attachments: Attachments<'_>) -> Self {
        if !attachments.is_empty() {
            self.body.extend_from_slice(attachments.bytes());
            self.body.extend_from_slice(&(attachments.bytes().len() as u16).to_le_bytes());
        }
        self
    }

    /// Returns a copy of the command with `value` added to its attachments.
    #[must_use]
    pub fn with_value(&self, schema: &dyn Schema, value: &impl Attachment) -> Self {
        let (body, attachments) = self.parts(schema);
        let mut all = AttachmentBuffer::default();
        all.set(attachments);
        all.add(value);
        Self { kind: self.kind, body: body.to_vec() }.with(all.get())
    }

    /// Returns the command with the second operator's approval attached.
    ///
    /// A command that has no attachments yet is returned unchanged. Rules versions before 6 do not support
    /// attachments, and supervisors do not know which version is active, so they add one only if the command
    /// already has some. Since rules version 7 every command does, because consoles and web nodes attach a
    /// receipt.
    #[must_use]
    pub fn approved(&self, schema: &dyn Schema, approval: &wire::operators::Approval) -> Self {
        if self.parts(schema).1.is_empty() { self.clone() } else { self.with_value(schema, approval) }
    }

    /// The instruction that awaits approval, if this is a `Propose` command.
    #[must_use]
    pub fn proposed(&self) -> Option<SignedInstruction> {
        let Ok((ClusterCommand::Propose(_), attached)) = self.cluster_command() else { return None };
        control::decode(attached.get(ClusterAttachmentKind::Instruction)?).ok()
    }

    /// Splits the bytes into body and attachments.
    #[must_use]
    pub fn parts(&self, schema: &dyn Schema) -> (&[u8], Attachments<'_>) {
        self.split(schema.summarize(self.kind, &self.body).is_ok())
    }

    /// Nothing marks whether there are attachments, and the end of a body could be mistaken for them. Bodies have
    /// fixed lengths, so the caller tells by trying to decode all bytes as a body.
    fn split(&self, is_bare_body: bool) -> (&[u8], Attachments<'_>) {
        Attachments::split(&self.body).filter(|_| !is_bare_body).unwrap_or((&self.body, Attachments::NONE))
    }

    /// The operators named in the command's body and in its attachments.
    pub fn operators(&self, schema: &dyn Schema) -> impl Iterator<Item = OperatorName> {
        let in_body = self.summary(schema).ok().and_then(|summary| summary.act);
        let in_receipt = self.parts(schema).1.value().map(|Receipt { act, .. }| act);
        in_body
            .into_iter()
            .chain(in_receipt)
            .chain(self.opening().map(|opening| opening.act))
            .map(|act| act.by)
    }
}

/// An operator's change to a node's duties.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum NodeOperation {
    /// Make this sequencer the leader, or this engine the hot one, as soon as it is ready.
    Promote(NodeId),
    /// Give the work of this node to others, so that it can be stopped without an interruption.
    Drain(NodeId),
    /// Let a drained node work again, or a removed one vote again.
    Return(NodeId),
    /// Revoke the vote of this logger or supervisor.
    Remove(NodeId),
}

impl NodeOperation {
    /// The node.
    #[must_use]
    pub const fn node(self) -> NodeId {
        match self {
            Self::Promote(node) | Self::Drain(node) | Self::Return(node) | Self::Remove(node) => node,
        }
    }
}

/// An instruction's priority when several are waiting for the supervisors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// An instruction that stops some activity or keeps the cluster running. Other work must not delay it.
    Urgent,
    /// A routine operation.
    Normal,
    /// An instruction of a kind that programs submit in large volumes.
    Bulk,
}

impl OperatorRequest {
    /// The request's priority. Everything except log commands is urgent, and a proposal inherits the priority
    /// of the instruction that it wraps.
    #[must_use]
    pub fn priority(&self, schema: &dyn Schema) -> Priority {
        let Self::Command(command) = self else { return Priority::Urgent };
        if let Some(proposed) = command.proposed().and_then(|signed| signed.instruction().ok()) {
            return proposed.request.priority(schema);
        }
        schema.priority(command)
    }
}

/// An encoded instruction with its signatures.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SignedInstruction {
    /// The [`Instruction`], encoded by [`control::encode`]. Signatures cover exactly these bytes.
    pub bytes: Vec<u8>,
    /// The signatures of the operators who support it. Empty if the configuration has no operators.
    pub signatures: Vec<OperatorSignature>,
}

/// An operator's signature.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct OperatorSignature {
    /// The operator.
    pub by: OperatorName,
    /// The Ed25519 signature of [`SignedInstruction::signed_bytes`].
    pub signature: Vec<u8>,
}

impl SignedInstruction {
    /// An instruction without signatures.
    ///
    /// # Errors
    /// It is too long for a datagram.
    pub fn new(instruction: &Instruction) -> Result<Self, ControlError> {
        Ok(Self { bytes: control::encode(instruction)?, signatures: Vec::new() })
    }

    /// The bytes to sign. The prefix makes a signature useless for any other purpose.
    #[must_use]
    pub fn signed_bytes(&self) -> Vec<u8> {
        [b"lockstep instruction\0", &self.bytes[..]].concat()
    }

    /// Decodes the instruction.
    ///
    /// # Errors
    /// The bytes are corrupt, or were encoded by an incompatible release.
    pub fn instruction(&self) -> Result<Instruction, ControlError> {
        control::decode(&self.bytes)
    }

    /// Wraps this instruction in a `Propose` command, which stores it in the log until a second operator
    /// approves it. The `Propose` command needs no signature of its own, since the instruction inside it is
    /// signed.
    ///
    /// Returns `None` unless this is a command that can carry an approval: see [`AdminCommand::approved`].
    #[must_use]
    pub fn proposal(&self, schema: &dyn Schema) -> Option<Instruction> {
        let Instruction { cluster, id, until, by, why, request: OperatorRequest::Command(command) } =
            self.instruction().ok()?
        else {
            return None;
        };
        let act = OperatorAction { by, why };
        let mut attached = AttachmentBuffer::of(&Receipt { id: !id, act });
        attached.add_bytes(ClusterAttachmentKind::Instruction, &control::encode(self).ok()?);
        let proposal =
            AdminCommand::of(&Propose { id, until, proposed: schema.proposed_kind(&command), act })
                .with(attached.get());
        let request = OperatorRequest::Command(proposal);
        (!command.parts(schema).1.is_empty()).then_some(Instruction {
            cluster,
            id: !id,
            until,
            by,
            why,
            request,
        })
    }
}

/// Why the supervisors reject an instruction.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum InstructionRefusal {
    /// The instruction cannot be decoded.
    #[error("the supervisors cannot decode it: is this console of the same release?")]
    Unreadable,
    /// The instruction is addressed to another cluster.
    #[error("it is for another cluster, or was signed before this one was restored")]
    OtherCluster,
    /// The instruction has expired, or its expiry is too far in the future.
    #[error("it has expired, or is valid for more than a day: is the clock of this host right?")]
    Expired,
    /// The issuing operator has not signed the instruction.
    #[error(
        "it is not signed, and this cluster has operators: name yours with --by, and your key with --key"
    )]
    Unsigned,
    /// The configuration has no operator of this name.
    #[error("the supervisors' configuration has no [[operator]] \"{0}\"")]
    UnknownOperator(OperatorName),
    /// The signature does not match the operator's key.
    #[error("the signature is not that of \"{0}\": is it the key that belongs to the configured one?")]
    InvalidSignature(OperatorName),
    /// One of the signers lacks a required permission.
    #[error("\"{by}\" may not do that: it needs an operator whose `may` contains \"{permission}\"")]
    NotAllowed {
        /// The operator.
        by: OperatorName,
        /// The permission needed.
        permission: OperatorPermission,
    },
    /// The instruction needs a second operator's signature.
    #[error(
        "instructions of \"{0}\" need a second operator here, with a key of their own: write it with --hand-over, and let another one `lockstep approve` it"
    )]
    NeedsSecondOperator(OperatorPermission),
    /// Operators cannot give this kind of command.
    #[error("operators cannot give commands of kind {0:#04x}")]
    NotAnOperatorCommand(u8),
    /// The operator named in the command differs from the one who issued the instruction.
    #[error("the command itself names another operator")]
    OperatorMismatch,
    /// No node with this id can be promoted or drained.
    #[error(
        "node {0} is not a sequencer, engine or gateway: other nodes can be stopped without draining, as long as a majority of them keeps running"
    )]
    NoSuchNode(NodeId),
    /// A gateway cannot be promoted.
    #[error("node {0} is a gateway: all gateways work at the same time")]
    GatewayNotPromotable(NodeId),
    /// Too many operator commands are waiting to commit.
    #[error(
        "too many commands of operators are waiting for the sequencer: does one lead (`lockstep status`)?"
    )]
    TooManyPending,
    /// Only loggers and supervisors can be removed.
    #[error(
        "node {0} has no vote: only loggers and supervisors are removed, and other nodes are just stopped"
    )]
    NoVoter(NodeId),
    /// The logger cannot be removed, because no majority of the other voters is running and caught up.
    #[error(
        "without node {0}, no majority of the voting loggers runs and holds every committed frame: start the others, and wait until `lockstep status --until settled` succeeds"
    )]
    VoteNeeded(NodeId),
    /// The command is too long, even on its own, for the datagram that carries operator commands to the
    /// sequencer.
    #[error("the command is too long: give its parts one after the other")]
    TooLong,
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::MAX_FRAME_LEN;
    use wire::command::ResetTime;
    use wire::operators::OperatorAction;

    fn act() -> OperatorAction {
        OperatorAction {
            by: OperatorName::new(b"anna").expect("short"),
            why: ReasonText::new(b"a test").expect("short"),
        }
    }

    #[test]
    fn an_encoded_command_can_be_decoded() {
        let (body, receipt) = (ResetTime { act: act() }, Receipt { id: 7, act: act() });
        let bare = AdminCommand::of(&body);
        assert_eq!(bare.cluster_command(), Ok((ClusterCommand::ResetTime(&body), Attachments::NONE)));
        let attached = AdminCommand::of_with(&body, &receipt);
        let (command, attachments) = attached.cluster_command().expect("whole");
        assert_eq!((command.act(), attachments.value()), (Some(act()), Some(receipt)));
        assert!(AdminCommand { body: vec![1; 3], ..bare }.cluster_command().is_err());
    }

    #[test]
    fn the_longest_instruction_fits_a_datagram_with_two_signatures() {
        let order = AdminCommand { kind: 0x40, body: vec![255; MAX_FRAME_LEN] };
        let instruction = Instruction {
            cluster: u64::MAX,
            id: u64::MAX,
            until: Nanos(u64::MAX),
            by: OperatorName::new(&[b'n'; OperatorName::MAX]).expect("as long as it may be"),
            why: ReasonText::new(&[b'w'; ReasonText::MAX]).expect("as long as it may be"),
            request: OperatorRequest::Command(order),
        };
        let mut signed = SignedInstruction::new(&instruction).expect("it fits");
        let proof = OperatorSignature { by: instruction.by, signature: vec![255; 64] };
        signed.signatures = vec![proof.clone(), proof];
        assert_eq!(signed.instruction(), Ok(instruction));
        let envelope = crate::Envelope {
            cluster: u64::MAX,
            from: wire::OPERATORS,
            message: crate::Message::Instruction(signed),
        };
        assert!(control::encode(&envelope).is_ok());
    }
}
