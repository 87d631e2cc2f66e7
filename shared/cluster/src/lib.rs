//! The protocol of the cluster: which sequencer and engine lead, which loggers vote, and which frames are
//! committed.
//!
//! | module | content |
//! |---|---|
//! | [`supervision`] | the rules of a supervisor: detects failures and proposes decisions |
//! | [`control_log`] | the records of these decisions, and the state after them |
//! | [`candidacy`] | how a sequencer begins a granted epoch |
//! | [`acceptor`] | a logger's promises, and where it must truncate its log |
//! | [`commit`], [`committed_stream`] | the commit rule, and a follower that only acts on committed frames |
//! | [`clocks`] | whether a node's clock agrees with those of a majority of the loggers' hosts |
//! | [`links`] | which datagrams arrive from each other host |
//! | [`instruction`], [`permissions`] | operators' instructions, and who must sign each |
//! | [`stream_state`] | the state of the stream that a sequencer needs to continue it |
//! | [`message`], [`status`], [`control`] | the control group's messages, the status, their encoding |
//!
//! # Invariants
//!
//! - Nothing here does I/O or reads a clock. All types are plain state with `Clone`, `Eq` and `Hash`, so the
//!   binaries, the simulator and the model checker run the same code.
//! - A logger accepts no frames of an epoch below its promise, and each epoch has one leading process.
//! - A frame is committed once a majority of an epoch's loggers has acknowledged it in that epoch, together
//!   with the frame that opens the epoch.
//! - A new epoch adopts the best log of a majority of the last voters, so it contains every committed frame.
//! - A logger that may have lost acknowledged frames gets a new incarnation, and only votes again after it
//!   has caught up.
//! - Frames are compared by their [position](wire::Position), never by the sequence number alone.
//!
//! `docs/internals/protocol.md` explains why the protocol is safe.
//!
//! # Decisions
//!
//! - Everything in the control group is repeated, so it needs no connections, addresses or answers. Only Raft among the supervisors
//!   uses TCP.
//! - An epoch with other loggers opens with a frame of its own, so that the commit rule needs only the log and the acknowledgements.
//! - Engines and journals of events take the leader's word for what is committed; they do not receive the acknowledgements.

#![forbid(unsafe_code)]

pub mod acceptor;
pub mod agreement;
pub mod candidacy;
pub mod clocks;
pub mod commit;
pub mod committed_stream;
pub mod control;
pub mod control_log;
pub mod divergence;
pub mod electorate;
pub mod gateway_instance;
pub mod instruction;
pub mod leadership;
pub mod links;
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
