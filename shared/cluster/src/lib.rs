//! The cluster's replication protocol: which sequencer and engine lead, which loggers vote, and which frames
//! (log entries) are committed.
//!
//! The protocol is Vertical Paxos. The supervisors, replicated by Raft, grant each *epoch* (ballot) to one
//! sequencer. That sequencer orders the commands, and the loggers act as acceptors. The supervisors are not
//! on the path of an order, so losing them stops reconfiguration but not trading. Nodes exchange heartbeats
//! and decisions in a multicast group called the *control group*.
//!
//! | module | content |
//! |---|---|
//! | [`supervision`] | a supervisor's logic: detects failures and proposes decisions |
//! | [`control_log`] | the records of these decisions, and the state machine that applies them |
//! | [`candidacy`] | how a sequencer becomes the leader of a granted epoch |
//! | [`acceptor`] | a logger's promises, and where it must truncate its log |
//! | [`commit`], [`committed_stream`] | the commit rule, and a follower that only acts on committed frames |
//! | [`fence`] | keeps hosts that missed a restore or a recovery from affecting the others |
//! | [`closure`] | the state in which a cluster waits for its operator after a restore or a recovery |
//! | [`clocks`] | whether a node's clock agrees with those of a majority of the loggers' hosts |
//! | [`links`], [`logger_quorum`] | packet loss and datagram size limits between hosts; whether a node hears enough loggers |
//! | [`instruction`], [`permissions`] | operators' instructions, and who must sign each |
//! | [`stream_state`] | the state that a new leader needs to continue the log |
//! | [`message`], [`status`], [`control`] | control messages, node status, and their encoding |
//!
//! # Invariants
//!
//! - Nothing here does I/O or reads a clock. All types are plain state with `Clone`, `Eq` and `Hash`, so the
//!   binaries, the simulator and the model checker run the same code.
//! - A logger accepts no frames from the leader of an epoch below its promise, and each epoch has one leading
//!   process.
//! - A frame is committed once a majority of an epoch's loggers has acknowledged it in that epoch, together
//!   with the frame that opens the epoch.
//! - A new epoch adopts the most up-to-date log among a majority of the previous voters, so it contains every
//!   committed frame.
//! - A logger that may have lost acknowledged frames gets a new incarnation, and only votes again after it
//!   has caught up.
//! - Frames are compared by their [position](wire::Position), never by the sequence number alone.
//!
//! `docs/internals/protocol.md` explains why the protocol is safe.
//!
//! # Decisions
//!
//! - Control messages are resent periodically, so the control group needs no connections, peer addresses or
//!   acknowledgements. Only Raft among the supervisors uses TCP.
//! - An epoch that changes the voters opens with a separate `EpochOpen` frame, so that the commit rule needs
//!   only the log and the acknowledgements.
//! - Engines and event journals rely on the leader's commit index; they do not receive the acknowledgements.

#![forbid(unsafe_code)]

pub mod acceptor;
pub mod agreement;
pub mod candidacy;
pub mod clocks;
pub mod closure;
pub mod commit;
pub mod committed_stream;
pub mod control;
pub mod control_log;
pub mod divergence;
pub mod electorate;
pub mod fence;
pub mod gateway_instance;
pub mod instruction;
mod invariant;
pub mod leadership;
pub mod links;
pub mod logger_quorum;
pub mod message;
pub mod operators;
pub mod permissions;
pub mod planted;
pub mod quarantine;
pub mod quorum_loss;
pub mod role;
pub mod schema;
pub mod status;
pub mod stream_state;
pub mod supervision;
pub mod suspicion;
pub mod text;

pub use acceptor::{Acceptor, Promise};
pub use candidacy::{Candidacy, CandidateAction, Grant, PrepareResponse, Quorum};
pub use clocks::{ClockOffset, HostClocks};
pub use closure::{Closure, ClosureReason};
pub use commit::{CommitTracker, EpochInfo};
pub use committed_stream::{CommittedStream, HistoryMismatch};
pub use control_log::{ChangeReason, ControlLog, ControlRecord, ControlState};
pub use divergence::{
    Dispute, DisputedDigest, Disputes, DivergencePoint, EngineLimits, FencedEngine, LimitDifference,
    ReplayFinding,
};
pub use electorate::{Electorate, Voter};
pub use gateway_instance::GatewayInstance;
pub use instruction::{
    AdminCommand, Instruction, InstructionRefusal, NodeOperation, OperatorRequest, OperatorSignature,
    Priority, SignedInstruction,
};
pub use leadership::{Leadership, LeadershipChange, LeadershipHistory};
pub use logger_quorum::LoggerQuorum;
pub use message::{Envelope, HotEngine, IssuedIncarnation, LeaderHeartbeat, Message, NodeHeartbeat};
pub use operators::{AcceptedInstruction, InstructionEffect, OperatorCommand, OperatorState};
pub use permissions::{OperatorPermission, Requirement, Signer};
pub use quarantine::{Quarantine, QuarantineRefusal, StoppedEngine};
pub use quorum_loss::{QuorumLoss, RecoveryOrder, SurvivingLogger};
pub use role::{EngineMode, Role};
pub use schema::Schema;
pub use status::{Status, Unready};
pub use stream_state::{GatewayProgress, StreamState, StreamStateError, StreamUpdate};
pub use supervision::{Hearing, Supervisor};
pub use suspicion::SuspicionTimeout;
