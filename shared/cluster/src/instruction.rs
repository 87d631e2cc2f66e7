//! Operators' instructions to a running cluster. Each is signed, expires, and is followed at most once.

use crate::control::{self, ControlError};
use crate::permissions::OperatorPermission;
use crate::quorum_loss::RecoveryOrder;
use serde::{Deserialize, Serialize};
use wire::extra::Propose;
use wire::operators::OperatorAction;
use wire::operators::Receipt;
use wire::{
    AnyCommand, AttachmentKind, Attachments, Command, FrameError, Nanos, NodeId, OperatorName, Position,
    ReasonText,
};

/// The maximum validity of an instruction. It leaves enough time for the signature of a second operator.
pub const MAX_VALIDITY: Nanos = Nanos(24 * 3_600 * Nanos::SECOND.0);

/// Tells clusters of the same name apart, by the nonce of the first grant in their control logs. A restore begins a new control log, which
/// has forgotten the ids of instructions, so earlier ones must not be valid for it either.
#[must_use]
pub const fn instance_id(cluster: u64, first_nonce: u64) -> u64 {
    cluster ^ first_nonce
}

/// An operator's instruction.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Instruction {
    /// The cluster: the [instance](instance_id) that its supervisors report, or [`wire::cluster_id`], which is valid for every cluster of
    /// that name.
    pub cluster: u64,
    /// A random id. Repetitions with the same id are followed once.
    pub id: u64,
    /// The time at which the instruction expires.
    pub until: Nanos,
    /// The operator who gives it.
    pub by: OperatorName,
    /// The operator's reason.
    pub why: ReasonText,
    /// The request.
    pub request: OperatorRequest,
}

/// What an operator can request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum OperatorRequest {
    /// Write a command to the log that only operators can give.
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
    /// The [`wire::CommandKind`].
    pub kind: u8,
    /// The encoded body, and its attachments as a frame ends with them.
    pub body: Vec<u8>,
}

impl AdminCommand {
    /// Encodes a command.
    #[must_use]
    pub fn of<B: wire::CommandBody>(body: &B) -> Self {
        Self { kind: B::KIND as u8, body: body.as_bytes().to_vec() }
    }

    /// Decodes the command.
    ///
    /// # Errors
    /// This release does not know the command, or it is malformed.
    pub fn command(&self) -> Result<Command<'_>, FrameError> {
        Command::read(self.kind, self.parts().0)
    }

    /// Encodes a command of rules 6 or later.
    #[must_use]
    pub fn of_extra<B: wire::ExtraCommandBody>(body: &B) -> Self {
        Self { kind: B::KIND as u8, body: body.as_bytes().to_vec() }
    }

    /// Decodes the command, also if it is of rules 6 or later.
    ///
    /// # Errors
    /// As [`AdminCommand::command`].
    pub fn any_command(&self) -> Result<AnyCommand<'_>, FrameError> {
        AnyCommand::read(self.kind, self.parts().0)
    }

    /// Adds attachments to a command without any.
    #[must_use]
    pub fn with(mut self, attachments: Attachments<'_>) -> Self {
        if !attachments.is_empty() {
            self.body.extend_from_slice(attachments.bytes());
            self.body.extend_from_slice(&(attachments.bytes().len() as u16).to_le_bytes());
        }
        self
    }

    /// Adds a value to what is attached.
    #[must_use]
    pub fn with_value(&self, value: &impl wire::attachment::Attachment) -> Self {
        let (body, attachments) = self.parts();
        let mut all = wire::AttachmentBuffer::default();
        all.set(attachments);
        all.add(value);
        Self { kind: self.kind, body: body.to_vec() }.with(all.get())
    }

    /// The command with its second operator. Supervisors do not know the active rules, and those before 6 have no attachments, so a
    /// command without any stays as it is. From rules 7 on, consoles and web nodes attach a receipt to each.
    #[must_use]
    pub fn approved(&self, approval: &wire::operators::Approval) -> Self {
        if self.parts().1.is_empty() { self.clone() } else { self.with_value(approval) }
    }

    /// The instruction that it proposes, if it is a proposal.
    #[must_use]
    pub fn proposed(&self) -> Option<SignedInstruction> {
        let bytes = self.parts().1.get(AttachmentKind::Instruction);
        control::decode(bytes.filter(|_| self.kind == wire::ExtraCommandKind::Propose as u8)?).ok()
    }

    /// The body and the attachments. Bodies have fixed lengths, so what follows one is attached.
    #[must_use]
    pub fn parts(&self) -> (&[u8], Attachments<'_>) {
        let is_plain = AnyCommand::read(self.kind, &self.body).is_ok();
        Attachments::split(&self.body).filter(|_| !is_plain).unwrap_or((&self.body, Attachments::NONE))
    }

    /// The operators that it names: in its body, and in its receipt.
    pub fn operators(&self) -> impl Iterator<Item = OperatorName> {
        let in_body = self.any_command().ok().and_then(|command| command.act());
        let in_receipt = self.parts().1.value().map(|Receipt { act, .. }| act);
        in_body.into_iter().chain(in_receipt).map(|act| act.by)
    }
}

/// A change of the work of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum NodeOperation {
    /// Make this sequencer the leader, or this engine the hot one, as soon as it is ready.
    Promote(NodeId),
    /// Give the work of this node to others, so that it can be stopped without an interruption.
    Drain(NodeId),
    /// Let a drained node work again, or a removed one vote again.
    Return(NodeId),
    /// Take the vote of this logger or supervisor.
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

/// How an instruction competes with others for the supervisors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// It stops something, or keeps the cluster running. No other work may hold it up.
    Urgent,
    /// Daily work.
    Normal,
    /// Programs send such instructions by the thousand.
    Bulk,
}

impl OperatorRequest {
    /// How it competes with others.
    #[must_use]
    pub fn priority(&self, schema: &dyn crate::Schema) -> Priority {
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
    /// It is damaged, or of another release.
    pub fn instruction(&self) -> Result<Instruction, ControlError> {
        control::decode(&self.bytes)
    }

    /// The instruction that writes this one into the log, where it waits for a second operator. It needs no signature but the one inside.
    /// `None` unless this is a command that can carry an approval: see [`AdminCommand::approved`].
    #[must_use]
    pub fn proposal(&self) -> Option<Instruction> {
        let Instruction { cluster, id, until, by, why, request: OperatorRequest::Command(command) } =
            self.instruction().ok()?
        else {
            return None;
        };
        let act = OperatorAction { by, why };
        let mut attached = wire::AttachmentBuffer::of(&Receipt { id: !id, act });
        attached.add_bytes(AttachmentKind::Instruction, &control::encode(self).ok()?);
        let proposal =
            AdminCommand::of_extra(&Propose { id, until, proposed: command.kind, act }).with(attached.get());
        let request = OperatorRequest::Command(proposal);
        (!command.parts().1.is_empty()).then_some(Instruction { cluster, id: !id, until, by, why, request })
    }
}

/// Why an instruction is refused.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum InstructionRefusal {
    /// It cannot be decoded.
    #[error("the supervisors cannot decode it: is this console of the same release?")]
    Unreadable,
    /// It is for another cluster.
    #[error("it is for another cluster, or was signed before this one was restored")]
    OtherCluster,
    /// It has expired, or its validity is too long.
    #[error("it has expired, or is valid for more than a day: is the clock of this host right?")]
    Expired,
    /// The operator who gives it has not signed it.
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
    /// An operator who signed it lacks the permission.
    #[error("\"{by}\" may not do that: it needs an operator whose `may` contains \"{permission}\"")]
    NotAllowed {
        /// The operator.
        by: OperatorName,
        /// The permission needed.
        permission: OperatorPermission,
    },
    /// It needs the signature of a second operator.
    #[error(
        "instructions of \"{0}\" need a second operator here, with a key of their own: write it with --hand-over, and let another one `lockstep approve` it"
    )]
    NeedsSecondOperator(OperatorPermission),
    /// Operators cannot give this kind of command.
    #[error("operators cannot give commands of kind {0:#04x}")]
    NotAnOperatorCommand(u8),
    /// The command names another operator than the instruction.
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
    /// Too many commands of operators are not committed yet.
    #[error(
        "too many commands of operators are waiting for the sequencer: does one lead (`lockstep status`)?"
    )]
    TooManyPending,
    /// Only loggers and supervisors can be removed.
    #[error(
        "node {0} has no vote: only loggers and supervisors are removed, and other nodes are just stopped"
    )]
    NoVoter(NodeId),
    /// The other voting loggers could not continue alone.
    #[error(
        "without node {0}, no majority of the voting loggers runs and holds every committed frame: start the others, and wait until `lockstep status --until settled` succeeds"
    )]
    VoteNeeded(NodeId),
    /// The command would never fit the datagram for the sequencer.
    #[error("the command is too long: give its parts one after the other")]
    TooLong,
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::command::MoveMoney;
    use wire::terms::{OperatorAction, Transfer};
    use wire::{AccountId, CommandKind, CurrencyId, MAX_FRAME_LEN, Money};

    fn act() -> OperatorAction {
        OperatorAction {
            by: OperatorName::new(b"anna").expect("short"),
            why: ReasonText::new(b"a test").expect("short"),
        }
    }

    #[test]
    fn an_encoded_command_can_be_decoded() {
        let money = MoveMoney {
            account: AccountId(7),
            currency: CurrencyId(1),
            direction: Transfer::Deposit,
            reserved: 0,
            amount: Money(1_000),
            act: act(),
        };
        let order = AdminCommand::of(&money);
        assert_eq!(order.command(), Ok(Command::MoveMoney(&money)));
        assert_eq!(order.command().ok().and_then(|command| command.act()), Some(act()));
        let cut = AdminCommand { kind: CommandKind::EndDay as u8, body: vec![1; 3] };
        assert!(cut.command().is_err());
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
