//! The logger: a durable replica of the sequenced log, and the acceptor in the consensus protocol.
//!
//! A logger appends the leader's frames and acknowledges them; a frame commits once a majority of the voting
//! loggers has done so. During a failover, a logger promises the candidate to reject earlier leaders. It also
//! stores committed events and retransmits frames and events to other nodes.
//!
//! A logger votes under an *incarnation*, which vouches for everything that it has acknowledged. If it may
//! have lost an acknowledged frame, it gives up the incarnation and rejoins as a learner.
//!
//! ```text
//!   LoggerNode (node)              one thread: promises, appends, acknowledgements, repair
//!     FrameLog (frame_log)         the write-ahead log, and the sequenced stream from which it is written
//!     EventJournal (event_journal) the journal of committed events, unless `events = false`
//!     RepairServer (repair)        answers requests for missed frames and events
//!     service                      opens all of this on a real disk, with the threads that wait for it
//!   Log, PromiseStore              the storage: journals and a small file, or those of the simulator
//! ```
//!
//! Invariants:
//!
//! - A frame's checksum and hash chain are verified before it is written.
//! - A promise is synced to disk before the candidate gets a response.
//! - Nothing is acknowledged until the log contains the current epoch's `EpochStart`.
//! - Appends never wait for a sync; other threads sync the log. A failed sync terminates the process.
//! - A record known to be committed is never discarded. If a new history lacks it, it is copied aside
//!   (`set_aside`).
//! - The event journal holds only events of committed commands.
//! - Damage is repaired from other copies. Damage ends the incarnation only if it may extend to the end of
//!   the log or no intact copy exists.
//! - History is served over TCP by a separate thread, which only reads the journals.
//!
//! [`verify`] and [`dump`] can read a journal while its logger is running. They take no lock and change
//! nothing.
//!
//! # Decisions
//!
//! - Events can be derived from the log, so only two loggers need to store them. A logger regenerates events
//!   that no journal has by replaying its own log (`service/event_rebuild.rs`).

#![forbid(unsafe_code)]

mod coverage;
mod damage;
mod dump;
mod event_journal;
mod event_sources;
mod frame_log;
mod log;
mod log_rate_limit;
mod log_transfer;
mod node;
mod pending_ack;
mod promise_slots;
mod promise_store;
mod relocate;
mod repair;
mod rival;
mod seals;
mod service;
mod set_aside;
mod tools;
mod verify;

pub use crate::node::{LoggerDisk, LoggerNode, LoggerPorts, LoggerSettings};
pub use damage::{Resolution, open_journal, resolve_damage};
pub use dump::{DumpError, DumpSummary, dump};
pub use log::{Extent, Log};
pub use log_rate_limit::LogRateLimit;
pub use log_transfer::{catch_up, fetch_first_event, fetch_log_base};
pub use pending_ack::{PendingAck, UnsyncedAck};
pub use promise_store::{DurableState, IncarnationEnd, PromiseFile, PromiseStore, Unsynced, end_incarnation};
pub use seals::{ExpectedSeal, InvalidExpectedSeal, SealMismatch};
pub use service::open;
pub use set_aside::Overruled;
pub use tools::JournalTool;
pub use verify::{VerifiedJournal, verify};
