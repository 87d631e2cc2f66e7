//! The messages of the control group: heartbeats, promises, grants and other decisions.

use crate::candidacy::{Grant, PrepareResponse};
use crate::divergence::{Dispute, Disputes, EngineLimits, ReplayFinding};
use crate::instruction::{InstructionRefusal, SignedInstruction};
use crate::operators::OperatorCommand;
use crate::quarantine::{Quarantine, QuarantineRefusal, StoppedEngine};
use crate::quorum_loss::QuorumLoss;
use crate::role::Role;
use serde::{Deserialize, Serialize};
use wire::{Digest, Epoch, Incarnation, Nanos, NodeId, Position, Seq, Term};

/// A message with its cluster and sender.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// The cluster, by [`wire::cluster_id`].
    pub cluster: u64,
    /// The sender.
    pub from: NodeId,
    /// The message.
    pub message: Message,
}

/// All messages of the control group. They can get lost or arrive twice, so senders repeat them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// The heartbeat of every node.
    Heartbeat(NodeHeartbeat),
    /// From a sequencer that was granted an epoch: a request for the loggers' promises.
    Prepare {
        /// The granted epoch.
        epoch: Epoch,
        /// Identifies the sequencer process.
        nonce: u64,
    },
    /// From a logger: its promise, with the end of its log.
    PrepareResponse(PrepareResponse),
    /// The heartbeat of an epoch's sequencer.
    Leader(LeaderHeartbeat),
    /// From a supervisor: the latest grant of an epoch.
    Granted(Grant),
    /// From a supervisor: the incarnation of a logger's or gateway's process.
    IncarnationIssued(IssuedIncarnation),
    /// From an operator: a request for a snapshot.
    TakeSnapshot,
    /// From a supervisor, or from an engine that took over: the hot engine of a term.
    HotEngine(HotEngine),
    /// From the leading supervisor: too few voting loggers are present, and it waits for them or for an
    /// operator.
    QuorumLost(QuorumLoss),
    /// From an operator: an instruction.
    Instruction(SignedInstruction),
    /// From a supervisor: an instruction was accepted.
    InstructionAccepted {
        /// The id of the instruction.
        id: u64,
        /// The number of its command in the stream, if it is a command.
        number: Option<u64>,
    },
    /// From the leading supervisor: an instruction is refused.
    InstructionRefused {
        /// The id of the instruction; 0 if it cannot be decoded.
        id: u64,
        /// The reason.
        why: InstructionRefusal,
    },
    /// From a supervisor: the next commands of operators that may not be committed yet, in order. All earlier
    /// ones are committed.
    OperatorCommands(Vec<OperatorCommand>),
    /// From a supervisor, once an operator has promoted or drained a node: the drained nodes.
    Drained {
        /// The number of such changes so far. A supervisor that has just restarted may send an old list; the
        /// one with the highest number is valid.
        moves: u64,
        /// The drained nodes.
        nodes: Vec<NodeId>,
    },
    /// From an engine, with its heartbeat: it has stopped before a command that made it panic.
    EngineStopped(StoppedEngine),
    /// From a supervisor: all quarantined commands.
    Quarantined(Vec<Quarantine>),
    /// From the leading supervisor: a command is not quarantined, though an operator requested it.
    QuarantineRefused {
        /// The position of the command.
        position: Position,
        /// The reason.
        why: QuarantineRefusal,
    },
    /// From an engine, with its heartbeat: its state differs from that of another engine.
    EnginesDiffer(Dispute),
    /// From an engine of the open dispute, with its heartbeat: the result of its replay.
    DisputeFinding(ReplayFinding),
    /// From a supervisor, once there has been a dispute: the state of all disputes.
    Disputes(Disputes),
    // Nodes of the first release use the variants above, so these must not change. A release ignores variants
    // that it does not know; new ones are added at the end.
    /// From an engine, with its heartbeat: its limits.
    EngineLimits(EngineLimits),
    /// From the leading sequencer, while a gateway waits for an incarnation: the highest one of each gateway in the log. Supervisors
    /// that began with an empty control log do not know them.
    UsedIncarnations(Vec<(NodeId, Incarnation)>),
    /// From an engine that is not hot: another engine has had the same digest, so the events that this one has published are right.
    Confirmed {
        /// Identifies its process.
        token: u64,
        /// The last position that was compared.
        upto: Position,
    },
}

/// The state of a node in its heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NodeHeartbeat {
    /// Its role.
    pub role: Role,
    /// Identifies the process: a restarted node has another token.
    pub token: u64,
    /// The incarnation of a logger or gateway; 0 before it has one.
    pub incarnation: Incarnation,
    /// The promised epoch of a logger, or the followed epoch of another node.
    pub epoch: Epoch,
    /// The end of a logger's log, or the last committed position that another node has applied.
    pub position: Position,
    /// Whether the node can do its work. A logger is ready if it holds the start of its epoch, an engine if
    /// it has executed all frames that it knows to be committed. A sequencer or hot engine that is not ready asks to be
    /// replaced.
    pub ready: bool,
    /// The highest term that an engine knows. See also [`NodeHeartbeat::acknowledged`].
    pub term: Term,
    /// The running digest of an engine at its position; `None` before the first frame. See also [`NodeHeartbeat::clock`].
    pub digest: Option<Digest>,
}

impl NodeHeartbeat {
    /// The system clock of a logger's host; `None` from an earlier release. It travels in the place of the digest, which a logger does
    /// not have, since all releases must read the same heartbeat.
    #[must_use]
    pub fn clock(&self) -> Option<Nanos> {
        self.digest.filter(|_| self.role == Role::Logger).map(|digest| Nanos(digest.0))
    }

    /// A logger's heartbeat with this clock.
    #[must_use]
    pub fn with_clock(self, clock: Nanos) -> Self {
        Self { digest: Some(Digest(clock.0)), ..self }
    }

    /// The last frame that a logger has acknowledged in its promised epoch; `None` before the first, and from an earlier release. It
    /// travels in the place of the term, as one more than its distance from the log's end.
    #[must_use]
    pub fn acknowledged(&self) -> Option<Seq> {
        let distance = self.term.0.checked_sub(1).filter(|_| self.role == Role::Logger)?;
        self.position.seq.0.checked_sub(distance.into()).map(Seq)
    }

    /// A logger's heartbeat with the position that it has acknowledged last.
    #[must_use]
    pub fn with_acknowledged(self, acknowledged: Position) -> Self {
        let distance = self.position.seq.0.checked_sub(acknowledged.seq.0);
        let distance =
            distance.filter(|_| acknowledged != Position::GENESIS && acknowledged.epoch == self.epoch);
        let term = distance.and_then(|distance| u32::try_from(distance + 1).ok());
        Self { term: Term(term.unwrap_or(0)), ..self }
    }
}

/// The state of an epoch in its sequencer's heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LeaderHeartbeat {
    /// The epoch.
    pub epoch: Epoch,
    /// The process.
    pub nonce: u64,
    /// The last position of the adopted history. The epoch's `EpochStart` is the next frame.
    pub parent: Position,
    /// The last stamped position.
    pub last: Position,
    /// The last committed position.
    pub committed: Position,
    /// Whether a majority of the epoch's loggers holds its `EpochStart`.
    pub start_held: bool,
    /// Whether the epoch's opening frame is committed.
    pub open: bool,
    /// The number of the last committed command of operators.
    pub operator_commands: u64,
}

/// An incarnation that the supervisors issued to a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct IssuedIncarnation {
    /// The gateway or logger.
    pub node: NodeId,
    /// Identifies its process.
    pub token: u64,
    /// The incarnation.
    pub incarnation: Incarnation,
}

/// The hot engine, whose events gateways publish, and the engines behind it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HotEngine {
    /// The term.
    pub term: Term,
    /// The engine.
    pub engine: NodeId,
    /// Identifies its process.
    pub token: u64,
    /// The engine that takes over if the hot one fails. The supervisors choose it; an engine that has just
    /// taken over has none yet.
    pub successor: Option<NodeId>,
    /// The engine that writes snapshots. It pauses for a moment at the start of one, so it is a warm engine,
    /// and not the successor if there is another one.
    pub snapshot_writer: Option<NodeId>,
}

impl HotEngine {
    /// The order of terms: by number, then by engine. So if two engines take the same term, one of them gives
    /// it up.
    #[must_use]
    pub fn rank(&self) -> (Term, NodeId) {
        (self.term, self.engine)
    }
}
