//! The control log: the supervisors' decisions, replicated with Raft. No method of [`RaftLog`] blocks, except
//! `start` and `stop`.
//!
//! In each duty cycle a supervisor
//!
//! 1. reads [`RaftLog::is_leader`],
//! 2. applies all records that [`RaftLog::poll_applied`] returns to its state machine,
//! 3. calls [`RaftLog::propose`] only if step 1 returned true.
//!
//! This order ensures that a leader has applied everything its predecessors committed before it proposes.
//! `is_leader` can still be briefly stale, so a proposal may be lost, arrive late or race with another
//! leader's. Only records returned by `poll_applied` therefore count, and the state machine ignores a record
//! whose expected state does not match.
//!
//! openraft runs on its own thread with its own tokio runtime:
//!
//! | file | content |
//! |---|---|
//! | `config` | the configuration and error types |
//! | `log` | [`RaftLog`], the interface for the duty cycle |
//! | `runtime` | the thread: starts openraft, and delivers applied records in order |
//! | `leadership` | the current leader and lease, and who should lead |
//! | `membership` | bootstraps a new log, and changes its voters |
//! | `lineage` | distinguishes a restored or recovered cluster's log from earlier ones |
//! | `rejoin` | keeps a supervisor with a new store from voting until it has caught up |
//! | `abandon` | fences off the supervisors that an operator has given up |
//! | `agreement` | compares the lineage and the applied records with those of the other supervisors |
//! | `types` | openraft's types for this log: a record is opaque bytes |
//! | `disk` | the redb file: identity, tables, corruption checks |
//! | `store` | openraft's log and vote in that file |
//! | `state_machine` | the applied records in that file, and snapshots of them |
//! | `connection`, `client`, `server` | the protocol between supervisors over TCP |
//!
//! # Storage
//!
//! Log entries and votes are synced before they are acknowledged. Applied records stay in the same file
//! permanently, so that every start replays the whole history. A record takes about 100 bytes, and a failover
//! writes only a few.
//!
//! openraft's log is compacted after every snapshot ([`RaftLogConfig::snapshot_after`]). A snapshot stores
//! only an index. Its records are read from the file on demand, when a supervisor has fallen behind the
//! compacted log. A snapshot can hold 256 MiB, which is millions of records.

mod abandon;
mod agreement;
mod client;
mod config;
mod connection;
mod disk;
mod leadership;
mod lineage;
mod log;
mod membership;
mod rejoin;
mod runtime;
mod server;
mod state_machine;
mod store;
mod types;

pub use config::{RaftLogConfig, RaftLogError, Timing};
pub use log::{RaftLog, Wake};
