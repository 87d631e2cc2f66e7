//! Operators' instructions to a running cluster. Each is signed, expires, and is followed at most once.

use crate::control::{self, ControlError};
use crate::quorum_loss::RecoveryOrder;
use serde::{Deserialize, Serialize};
use std::fmt;
use wire::customers::Receipt;
use wire::{
    Attachments, Command, CommandKind, ExtraCommandKind, FrameError, Nanos, NodeId, OperatorName, Position,
    ReasonText, Rules,
};

/// The maximum validity of an instruction. It leaves enough time for the signature of a second operator.
pub const MAX_VALIDITY: Nanos = Nanos(24 * 3_600 * Nanos::SECOND.0);

/// An operator's instruction.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Instruction {
    /// The cluster, by [`wire::cluster_id`].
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
    /// The [`CommandKind`].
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
    pub fn any_command(&self) -> Result<wire::AnyCommand<'_>, FrameError> {
        wire::AnyCommand::read(self.kind, self.parts().0)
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

    /// The body and the attachments. Bodies have fixed lengths, so what follows one is attached.
    #[must_use]
    pub fn parts(&self) -> (&[u8], Attachments<'_>) {
        let is_plain = wire::AnyCommand::read(self.kind, &self.body).is_ok();
        Attachments::split(&self.body).filter(|_| !is_plain).unwrap_or((&self.body, Attachments::NONE))
    }

    /// Whether programs send such commands by the thousand. They must not keep out a halt.
    #[must_use]
    pub fn is_bulk(&self) -> bool {
        self.kind == ExtraCommandKind::CreateCustomer as u8
    }

    /// The operators that it names: in its body, and in its receipt.
    pub fn operators(&self) -> impl Iterator<Item = OperatorName> {
        let in_body = self.any_command().ok().and_then(|command| command.act());
        let in_receipt = self.parts().1.value().map(|Receipt { act, .. }| act);
        in_body.into_iter().chain(in_receipt).map(|act| act.by)
    }

    /// The first rules under which engines execute all of it.
    ///
    /// # Errors
    /// As [`AdminCommand::command`].
    pub fn since(&self) -> Result<Rules, FrameError> {
        let since = match self.any_command()? {
            wire::AnyCommand::Base(Command::DefineCurrency(body)) if body.decimals > 12 => Rules(6),
            command => command.since(),
        };
        Ok(if self.parts().1.is_empty() { since } else { since.max(Rules::ATTACHMENTS_SINCE) })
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

/// A permission of an operator. The `may` lists of the configuration use the lowercase names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OperatorPermission {
    /// Instruments, trading phases, trades, and orders of participants.
    Market,
    /// Money, shares, limits, and rights in the ledger.
    Money,
    /// Participants, accounts, sessions, API keys.
    Members,
    /// The work of nodes, and the version of the exchange's rules.
    Nodes,
    /// Instructions that give up data: accepting a loss, skipping a command, taking the time back.
    Recovery,
}

impl fmt::Display for OperatorPermission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Market => "market",
            Self::Money => "money",
            Self::Members => "members",
            Self::Nodes => "nodes",
            Self::Recovery => "recovery",
        })
    }
}

impl OperatorRequest {
    /// The permission that the request needs; `None` for a command that operators cannot give.
    #[must_use]
    pub fn required_permission(&self) -> Option<OperatorPermission> {
        match self {
            Self::Command(order) => match ExtraCommandKind::of(order.kind) {
                Some(ExtraCommandKind::ResetTime) => Some(OperatorPermission::Recovery),
                Some(ExtraCommandKind::SetReference | ExtraCommandKind::SetMarket) => {
                    Some(OperatorPermission::Market)
                }
                Some(ExtraCommandKind::SetLedgerRights | ExtraCommandKind::SetFeeTier) => {
                    Some(OperatorPermission::Money)
                }
                Some(
                    ExtraCommandKind::CreateKey
                    | ExtraCommandKind::RevokeKey
                    | ExtraCommandKind::TrustSession
                    | ExtraCommandKind::CreateCustomer
                    | ExtraCommandKind::OpenAccountFor
                    | ExtraCommandKind::SetSession,
                ) => Some(OperatorPermission::Members),
                _ => permission_for(CommandKind::of(order.kind)?),
            },
            Self::Node(_) => Some(OperatorPermission::Nodes),
            Self::Recover(_) | Self::Quarantine(_) => Some(OperatorPermission::Recovery),
        }
    }
}

/// The permission that a command needs.
const fn permission_for(kind: CommandKind) -> Option<OperatorPermission> {
    Some(match kind {
        CommandKind::DefineInstrument
        | CommandKind::SetPhase
        | CommandKind::SetBands
        | CommandKind::SetLead
        | CommandKind::SetTrading
        | CommandKind::BustTrade
        | CommandKind::CorrectTrade
        | CommandKind::CancelFor
        | CommandKind::MassCancelFor
        | CommandKind::EndDay => OperatorPermission::Market,
        CommandKind::DefineCurrency
        | CommandKind::MoveMoney
        | CommandKind::MoveShares
        | CommandKind::SetLimits
        | CommandKind::SetAccountStatus
        | CommandKind::MoveAccount => OperatorPermission::Money,
        CommandKind::DefineParticipant
        | CommandKind::DefineAccount
        | CommandKind::AssignSession
        | CommandKind::SetVerification
        | CommandKind::SetPermission
        | CommandKind::SetDropCopy
        | CommandKind::ResetSession
        | CommandKind::NameSession => OperatorPermission::Members,
        CommandKind::RulesVersion | CommandKind::RaiseLimit => OperatorPermission::Nodes,
        _ => return None,
    })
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
}

/// Why an instruction is refused.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum InstructionRefusal {
    /// It cannot be decoded.
    #[error("the supervisors cannot decode it: is this console of the same release?")]
    Unreadable,
    /// It is for another cluster.
    #[error("it is for a cluster of another name")]
    OtherCluster,
    /// It has expired, or its validity is too long.
    #[error("it has expired, or is valid for more than a day: is the clock of this host right?")]
    Expired,
    /// The operator who gives it has not signed it.
    #[error(
        "it is not signed, and this cluster describes operators: name yours with --by, and your key with --key"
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
        "instructions of \"{0}\" need a second operator here: write it with --hand-over, and let another one `lockstep approve` it"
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
        "node {0} is no sequencer, engine or gateway: other nodes can be stopped without draining, as long as a majority of them keeps running"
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
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::command::{EndDay, MoveMoney, RulesVersion};
    use wire::terms::{OperatorAction, Transfer};
    use wire::{AccountId, CurrencyId, MAX_FRAME_LEN, Money, Rules};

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
        assert_eq!(OperatorRequest::Command(order).required_permission(), Some(OperatorPermission::Money));
        let cut = AdminCommand { kind: CommandKind::EndDay as u8, body: vec![1; 3] };
        assert!(cut.command().is_err());
    }

    #[test]
    fn exactly_the_commands_of_operators_need_a_permission() {
        for kind in CommandKind::ALL {
            let order = OperatorRequest::Command(AdminCommand { kind: *kind as u8, body: Vec::new() });
            assert_eq!(order.required_permission().is_some(), kind.from_operator(), "{kind:?}");
        }
        for kind in ExtraCommandKind::ALL {
            let order = OperatorRequest::Command(AdminCommand { kind: *kind as u8, body: Vec::new() });
            let is_of_clients = matches!(kind, ExtraCommandKind::LedgerBatch | ExtraCommandKind::MassQuote);
            assert_eq!(order.required_permission().is_none(), is_of_clients, "{kind:?}");
        }
        let rules = AdminCommand::of(&RulesVersion { rules: Rules(2), reserved: [0; 4] });
        assert_eq!(OperatorRequest::Command(rules).required_permission(), Some(OperatorPermission::Nodes));
        let day = AdminCommand::of(&EndDay { act: act() });
        assert_eq!(OperatorRequest::Command(day).required_permission(), Some(OperatorPermission::Market));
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
