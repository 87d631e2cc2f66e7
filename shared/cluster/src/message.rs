//! The messages of the control group: heartbeats, promises, grants and other decisions.

use crate::candidacy::{Grant, PrepareResponse};
use crate::divergence::{Dispute, Disputes, EngineLimits, ReplayFinding};
use crate::instruction::{InstructionRefusal, SignedInstruction};
use crate::operators::OperatorCommand;
use crate::quarantine::{Quarantine, QuarantineRefusal, StoppedEngine};
use crate::quorum_loss::QuorumLoss;
use crate::role::Role;
use serde::{Deserialize, Serialize};
use wire::{Digest, Epoch, Incarnation, Nanos, NodeId, Position, Rules, Seq, Term};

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

/// All messages that nodes exchange in the control multicast group. They can get lost or arrive twice, so
/// senders repeat them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// From every node: its periodic heartbeat.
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
    /// From a supervisor, or from an engine that took over: announces which engine is hot (active) in a term.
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
        /// The operator command number that was assigned, if the instruction carries a command for the log.
        number: Option<u64>,
    },
    /// From the leading supervisor: an instruction was rejected.
    InstructionRefused {
        /// The id of the instruction; 0 if it cannot be decoded.
        id: u64,
        /// The reason.
        why: InstructionRefusal,
    },
    /// From a supervisor: the next operator commands for the leader to sequence, in order. All earlier ones
    /// are committed.
    OperatorCommands(Vec<OperatorCommand>),
    /// From a supervisor, once an operator has promoted or drained a node: the drained nodes.
    Drained {
        /// The list's version: the number of node operations so far. A supervisor that has just restarted may
        /// send a stale list, so the highest version wins.
        moves: u64,
        /// The drained nodes.
        nodes: Vec<NodeId>,
    },
    /// From an engine, with its heartbeat: it has stopped before a command that made it panic.
    EngineStopped(StoppedEngine),
    /// From a supervisor: all quarantined commands.
    Quarantined(Vec<Quarantine>),
    /// From the leading supervisor: an operator's quarantine request was rejected.
    QuarantineRefused {
        /// The position of the command.
        position: Position,
        /// The reason.
        why: QuarantineRefusal,
    },
    /// From an engine, with its heartbeat: its state differs from that of another engine.
    EnginesDiffer(Dispute),
    /// From one of two engines whose states differ, with its heartbeat: the result of its replay of the log,
    /// which shows which of them is wrong.
    DisputeFinding(ReplayFinding),
    /// From a supervisor, once two engines have ever diverged: the dispute between engines that is open, if
    /// any, and the engine processes that are fenced.
    Disputes(Disputes),
    // Nodes of the first release use the variants above, so these must not change. A release ignores variants
    // that it does not know; new ones are added at the end.
    /// From an engine, with its heartbeat: its limits.
    EngineLimits(EngineLimits),
    /// From the leading sequencer, while a newly started gateway is waiting for its incarnation number: the
    /// highest number that each gateway has used in the log. Supervisors whose own Raft log started empty
    /// need this to avoid issuing a number twice.
    UsedIncarnations(Vec<(NodeId, Incarnation)>),
    /// From a standby engine: its digest matched another engine's, so the events that it has published up to
    /// that position can be trusted.
    Confirmed {
        /// Identifies its process.
        token: u64,
        /// The last position that was compared.
        upto: Position,
    },
    /// From the leading sequencer, sent along with each status report: the active rules version allows
    /// [`AuditNote`](wire::command::AuditNote) commands. Supervisors do not read the log, so they have no other
    /// way to know this.
    AcceptsAuditNotes,
    /// Like [`Message::AcceptsAuditNotes`], for the notes about changed operators.
    AcceptsOperatorNotes,
    /// From an engine, with its heartbeat: it multicasts events only while a reader requests them. Since rules
    /// version 10.
    MulticastsOnRequest,
    /// The committed rules version, for supervisors and loggers, which do not execute the log. The leading
    /// sequencer sends it with each status report. Each supervisor repeats it, to show that it runs a release that
    /// knows those rules. Since rules version 10.
    ActiveRules(Rules),
    /// From the leading supervisor: the epoch that a standby sequencer may start if the leader's process exits.
    /// Unlike [`Message::Granted`], it does not depose the leader. Since rules version 10.
    Reserved(Grant),
    /// From a supervisor on whose host an operator has ordered the cluster to be founded: the leading supervisor
    /// may begin a log with empty loggers. Repeated until the log has begun.
    Founding,
    /// From the leading supervisor: operator commands that follow those of [`Message::OperatorCommands`], in order.
    /// Their predecessors may be uncommitted, so the leader must not sequence them across a gap. Since rules version 11.
    LaterOperatorCommands(Vec<OperatorCommand>),
}

/// The state of a node in its heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NodeHeartbeat {
    /// Its role.
    pub role: Role,
    /// Identifies the process. The token changes when the node restarts.
    pub token: u64,
    /// The incarnation number that the supervisors issued to a logger (for its copy of the log) or to a
    /// gateway (for this start); 0 before it has one.
    pub incarnation: Incarnation,
    /// The promised epoch of a logger, the highest epoch that a sequencer has acted on, or the followed epoch of
    /// another node.
    pub epoch: Epoch,
    /// The end of a logger's log, or the last committed position that another node has applied.
    pub position: Position,
    /// Whether the node can do its work. A logger is ready once its log contains the first frame of its
    /// epoch. An engine is ready once it has executed all frames that it knows to be committed. A leading
    /// sequencer or hot engine reports `false` to ask the supervisors to replace it.
    pub ready: bool,
    /// For an engine, the highest term that it knows. Loggers reuse this field for
    /// [`NodeHeartbeat::acknowledged`], and sequencers for [`NodeHeartbeat::is_starved`].
    pub term: Term,
    /// The running digest of an engine at its position; `None` before the first frame. Loggers reuse this
    /// field for [`NodeHeartbeat::clock`].
    pub digest: Option<Digest>,
}

impl NodeHeartbeat {
    /// The system clock of a logger's host, or `None` if the logger runs an older release. The heartbeat's
    /// layout must stay the same across releases, so the clock is carried in `digest`, which loggers do not
    /// otherwise use.
    #[must_use]
    pub fn clock(&self) -> Option<Nanos> {
        self.digest.filter(|_| self.role == Role::Logger).map(|digest| Nanos(digest.0))
    }

    /// Stores the host's system clock in a logger's heartbeat.
    #[must_use]
    pub fn with_clock(self, clock: Nanos) -> Self {
        Self { digest: Some(Digest(clock.0)), ..self }
    }

    /// The last frame that a logger has acknowledged in its promised epoch. Returns `None` if there is none,
    /// or if the logger runs an older release. The heartbeat's layout cannot change, so the value is carried
    /// in `term`, which loggers do not otherwise use. `term` holds one plus the number of frames between the
    /// acknowledged frame and the end of the log.
    #[must_use]
    pub fn acknowledged(&self) -> Option<Seq> {
        let distance = self.term.0.checked_sub(1).filter(|_| self.role == Role::Logger)?;
        self.position.seq.0.checked_sub(distance.into()).map(Seq)
    }

    /// Stores the last acknowledged position in a logger's heartbeat.
    #[must_use]
    pub fn with_acknowledged(self, acknowledged: Position) -> Self {
        let distance = self.position.seq.0.checked_sub(acknowledged.seq.0);
        let distance =
            distance.filter(|_| acknowledged != Position::GENESIS && acknowledged.epoch == self.epoch);
        let term = distance.and_then(|distance| u32::try_from(distance + 1).ok());
        Self { term: Term(term.unwrap_or(0)), ..self }
    }

    /// Whether a sequencer has been starved of CPU time for most of the last seconds. The heartbeat's layout
    /// cannot change, so the flag is carried in `term`, which sequencers do not otherwise use. A starved
    /// sequencer of release 0.5.0 or earlier reports instead that it is not ready.
    #[must_use]
    pub fn is_starved(&self) -> bool {
        self.role == Role::Sequencer && self.term != Term(0)
    }

    /// Stores in a sequencer's heartbeat whether it is starved of CPU time.
    #[must_use]
    pub fn with_starvation(self, is_starved: bool) -> Self {
        Self { term: Term(is_starved.into()), ..self }
    }
}

/// The leading sequencer's heartbeat, which reports the progress of its epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LeaderHeartbeat {
    /// The epoch.
    pub epoch: Epoch,
    /// Identifies the leader's process.
    pub nonce: u64,
    /// The last position that the leader inherited from earlier epochs. The epoch's `EpochStart` is the next
    /// frame.
    pub parent: Position,
    /// The position of the last sequenced frame.
    pub last: Position,
    /// The last committed position.
    pub committed: Position,
    /// Whether a majority of the epoch's loggers holds its `EpochStart`.
    pub start_held: bool,
    /// Whether the epoch has started to commit: its `EpochStart`, or its `EpochOpen` if the voters changed,
    /// is committed.
    pub open: bool,
    /// The number of the last committed operator command.
    pub operator_commands: u64,
}

/// An incarnation number that the supervisors issued to a process. A gateway gets a new one at each start,
/// and a logger whenever its log is new or may have lost frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct IssuedIncarnation {
    /// The gateway or logger.
    pub node: NodeId,
    /// Identifies its process.
    pub token: u64,
    /// The incarnation.
    pub incarnation: Incarnation,
}

/// The engine roles for one term: the hot engine, whose events gateways deliver, and its standbys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HotEngine {
    /// The term.
    pub term: Term,
    /// The engine.
    pub engine: NodeId,
    /// Identifies its process.
    pub token: u64,
    /// The engine that takes over if the hot one fails. The supervisors choose it. Until they do, an engine
    /// that has just taken over names its predecessor.
    pub successor: Option<NodeId>,
    /// The engine that writes snapshots. Starting a snapshot pauses an engine briefly, so the supervisors
    /// prefer a warm engine, and if possible one that is not the successor.
    pub snapshot_writer: Option<NodeId>,
}

impl HotEngine {
    /// The sort key for competing claims: term first, then engine id. If two engines claim the same term, the
    /// one with the lower id steps down.
    #[must_use]
    pub fn rank(&self) -> (Term, NodeId) {
        (self.term, self.engine)
    }
}
