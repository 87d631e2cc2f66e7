//! The engine: an [`app::Machine`] as a node of the cluster, and its snapshots.
//!
//! - With the default feature `exchange`, the crate of that name (`exchange/core`) is re-exported here, and `run` has it as the machine. Code
//!   that needs nothing else depends on that crate alone.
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

#[cfg(feature = "exchange")]
mod of_exchange;
#[cfg(feature = "exchange")]
mod renamed;
mod service;

pub use self::node::dispute_replay;
pub use self::node::{
    DigestComparison, DisputeReplay, DisputeReplayError, DisputeReplayThread, DisputeReplayer, EngineNode,
    EnginePorts, EngineSettings, FailoverTimeouts, FencedTwice, FetchPurpose, FetchStart, Fetched,
    HistoryRequest, HistorySource, InlineDisputeReplay, MatcherAgent, MatchingThread, NoHistorySource,
    PoisonCommand, PoisonFile, PoisonFileError, PoisonInMemory, PoisonStore, Poisoned, ReceiverAgent,
    ReceivingThread, RememberedDigests, ReplayRequest, SharedMatcher, StateFetcher,
};
pub use app;
pub use service::{open_machine, run_machine};
pub use snapshot::{ForkSnapshotWriter, NoSnapshotWriter, SnapshotOutcome, SnapshotUploader};
#[cfg(feature = "exchange")]
pub use {of_exchange::*, renamed::*};
