//! The logger: it stores the sequenced stream and the committed events, gives promises to candidates, and acknowledges
//! frames.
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
//! - Checksum and chain are checked before a frame is written.
//! - A promise is synced before it is answered.
//! - Nothing is acknowledged before the log holds the start of its epoch.
//! - The writing thread waits for no sync of the log. A failed sync ends the process.
//! - No record that is known to be committed is discarded: if a history lacks it, it is set aside (`set_aside`).
//! - The journal of events holds no uncommitted event.
//! - Damage is repaired from other copies. Only if it may include the log's end, or no copy is intact, does the incarnation end.
//! - History is served over TCP by a thread of its own, which only reads files.
//!
//! [`verify`] and [`dump`] read a journal while its logger runs. They take no lock and change nothing.
//!
//! # Decisions
//!
//! - Events are derived data: two loggers keep them, and a logger computes from its own log what no journal has
//!   (`service/event_rebuild.rs`).

#![forbid(unsafe_code)]

mod damage;
mod dump;
mod event_journal;
mod event_sources;
mod frame_log;
mod log;
mod log_rate_limit;
mod log_transfer;
mod node;
mod promise_store;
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
pub use promise_store::{DurableState, IncarnationEnd, PromiseFile, PromiseStore, Unsynced, end_incarnation};
pub use seals::{ExpectedSeal, InvalidExpectedSeal, SealMismatch};
pub use service::open;
pub use set_aside::Overruled;
pub use tools::JournalTool;
pub use verify::{VerifiedJournal, verify};
