//! The engine: the exchange as a node of the cluster, and its snapshots.
//!
//! - The crate [`exchange`](::exchange) (`engine/core`) executes commands. It is re-exported here; code that needs nothing else depends on it
//!   alone.
//! - [`snapshot`] writes snapshot files while the engine continues, uploads them to the loggers, and rebuilds the state of a past moment.
//! - `service` opens the sockets, files and threads of an engine.
//! - [`node`] receives the sequenced stream, drives a replica, and publishes its events.
//!
//! # Invariants
//!
//! - An event is published only after its whole command was executed.
//! - Commands that an epoch change has voided are undone: the engine begins again with a snapshot and the log.
//! - A snapshot counts only once its position is committed and another engine, if there is one, has had the same digest there. It is used only
//!   if the file is whole and the log contains its position.
//! - A command that made the engine panic is recorded, and not executed again unless an operator removes the record.
//! - An engine that differs from another one executes the log again beside its state. One that was found wrong begins again as another process.
//! - A new version of the rulebook takes effect with its `RulesVersion` command. Earlier frames keep their events and digests.
//!
//! # Decisions
//!
//! - An engine that publishes nothing still keeps its latest events: after a lost epoch it is the only one that has them.
//! - An engine does not answer candidates. One that publishes executes again what the adopted log lacks.
//! - The thread that receives a frame executes it if the matching thread sleeps. Two threads are for times with work for two.

#![deny(unsafe_code)]

pub mod node;
pub mod snapshot;

mod renamed;
mod service;

pub use self::node::dispute_replay;
pub use self::node::{
    DigestComparison, DisputeReplay, DisputeReplayError, DisputeReplayThread, DisputeReplayer, EngineNode,
    EnginePorts, EngineSettings, FailoverTimeouts, FencedTwice, FetchPurpose, FetchStart, Fetched,
    HistoryRequest, HistorySource, InlineDisputeReplay, MatcherAgent, MatchingThread, NoHistorySource,
    PoisonCommand, PoisonFile, PoisonFileError, PoisonInMemory, PoisonStore, Poisoned, ReceiverAgent,
    ReceivingThread, RememberedDigests, ReplayRequest, SharedMatcher, StateFetcher, limits_of,
};
pub use ::exchange;
#[cfg(lockstep_planted)]
pub use ::exchange::misreading;
#[allow(deprecated)]
pub use ::exchange::{Behind, Departure, Told};
pub use ::exchange::{
    BookView, CancelOnDisconnectState, Cash, DeliveryState, Divergence, EventSink, Exchange, Holding,
    Instrument, LOOKAHEAD, LevelView, LimitUsage, Limits, LimitsError, MARK_EVERY, MARKS_KEPT, Mark, Owner,
    RULES, Replica, ReplicaCheckpoint, Sequenced, Session, SnapshotError, StateMachine, UnknownRules,
    Violation, instruments, limits, machine, replica, sessions, sink,
};
pub use renamed::*;
pub use service::{open, run};
pub use snapshot::{
    ForkSnapshotWriter, Moment, NoSnapshotWriter, PointInTimeError, PointInTimeReplay, SnapshotOutcome,
    SnapshotUploader, SnapshotWriter, snapshot_file,
};
