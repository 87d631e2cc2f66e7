//! The control log: records that the supervisors replicate in one order with Raft. No method of [`RaftLog`]
//! blocks, except `start` and `stop`.
//!
//! In each duty cycle a supervisor
//!
//! 1. reads [`RaftLog::is_leader`],
//! 2. applies all records that [`RaftLog::poll_applied`] returns to its state machine,
//! 3. calls [`RaftLog::propose`] only if the answer of step 1 was yes.
//!
//! In this order a leader has always applied what its predecessors committed. `is_leader` can still be wrong
//! for a moment: a proposal may be lost, arrive late or compete with another leader's. So only records that
//! `poll_applied` returns count, and the state machine ignores a record whose expected state does not match.
//!
//! openraft runs on its own thread with its own tokio runtime:
//!
//! | file | content |
//! |---|---|
//! | `config` | the configuration, and the errors of starting |
//! | `log` | [`RaftLog`], the interface for the duty cycle |
//! | `runtime` | the thread: starts openraft, and delivers applied records in order |
//! | `leadership` | the current leader and lease, and who should lead |
//! | `membership` | begins a new log, and changes its voters |
//! | `lineage` | tells the log of a restored cluster from earlier ones |
//! | `types` | openraft's types for this log: a record is opaque bytes |
//! | `disk` | the redb file: identity, tables, detection of damage |
//! | `store` | openraft's log and vote in that file |
//! | `state_machine` | the applied records in that file, and snapshots of them |
//! | `connection`, `client`, `server` | the protocol between supervisors over TCP |
//!
//! # Storage
//!
//! Log entries and votes are synced before they are acknowledged. Applied records stay in the same file for
//! ever, so that every start returns the whole history: about 100 bytes for each record, and a failover
//! writes a few. openraft's log is truncated after every snapshot ([`RaftLogConfig::snapshot_after`]). A
//! snapshot only stores an index; its records are read from the file when a supervisor needs them that was
//! offline for longer than the log reaches back. A snapshot can hold 256 MiB of records, which is millions of
//! failovers.
//!
//! # A lost store
//!
//! A supervisor whose file was lost gets the records from the others again. But it no longer knows its votes
//! and acknowledgements, so it counts as a failed supervisor until it has caught up, and no second one may
//! fail meanwhile. Never delete the stores of a majority.

mod client;
mod config;
mod connection;
mod disk;
mod leadership;
mod lineage;
mod log;
mod membership;
mod runtime;
mod server;
mod state_machine;
mod store;
mod types;

pub use config::{RaftLogConfig, RaftLogError, Timing};
pub use log::{RaftLog, Wake};
