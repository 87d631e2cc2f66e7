//! The engine: runs a deterministic [`app::Machine`] as a cluster node. It executes the sequenced log,
//! publishes the resulting events and writes snapshots.
//!
//! Every engine executes the same frames. The *hot* engine executes speculatively, before a frame commits, so
//! that execution overlaps with replication. By default its designated *successor* does the same. Any other
//! engine is muted: it executes only committed frames and publishes nothing.
//!
//! With [local events](bus::local_events), every engine serves the gateways and loggers of its own process. The
//! hot engine and its successor then multicast, and speculate, only while a reader requests it.
//!
//! - [`node`] receives the sequenced stream, drives a replica, and publishes its events.
//! - [`snapshot`] writes snapshot files while the engine keeps running, and uploads them to the loggers.
//! - `service` opens the sockets, files and threads of an engine.
//!
//! # Invariants
//!
//! - An event is published only after its command has executed completely.
//! - If a new epoch discards commands that the engine executed speculatively, the engine undoes them by
//!   rebuilding its state from a snapshot and the log.
//! - A snapshot is published only after its position has committed and another engine, if there is one, has
//!   confirmed the digest. It is loaded only if the file is intact and the log contains its position.
//! - A command that made the engine panic is recorded, and is not executed again unless an operator removes
//!   the record.
//! - An engine whose digest differs from a peer's replays the log into a second replica to find out which is
//!   right. An engine that is found wrong rebuilds its state under a new process token.
//! - A new rules version takes effect at its `RulesVersion` command. Earlier frames still produce the same
//!   events and digests.
//!
//! # Decisions
//!
//! - A muted engine still retains its latest events. After an epoch change forces the publishing engines to
//!   rebuild, it may be the only one that can retransmit them.
//! - Engines take no part in a sequencer's election. Commands that a publishing engine has executed but the
//!   adopted log lacks are executed again after they are resequenced.
//! - If the matching thread is asleep, the receiving thread executes a frame itself instead of waking it. The
//!   second thread pays off only under load.

#![deny(unsafe_code)]

pub mod node;
pub mod snapshot;

mod service;

pub use self::node::dispute_replay;
pub use self::node::{
    DigestComparison, DisputeReplay, DisputeReplayError, DisputeReplayThread, DisputeReplayer, EngineNode,
    EnginePorts, EngineSettings, FailoverTimeouts, FencedTwice, FetchPurpose, FetchStart, Fetched,
    HistoryRequest, HistorySource, InlineDisputeReplay, LocalPorts, MatcherAgent, MatchingThread,
    NoHistorySource, PoisonCommand, PoisonFile, PoisonFileError, PoisonInMemory, PoisonStore, Poisoned,
    ReceiverAgent, ReceivingThread, RememberedDigests, ReplayRequest, SharedMatcher, StateFetcher,
};
pub use service::{open_machine, run_machine};
pub use snapshot::{ForkSnapshotWriter, NoSnapshotWriter, SnapshotOutcome, SnapshotUploader};
