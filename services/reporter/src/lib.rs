//! The reporter assembles the exchange's events into records of trades, orders and transfers, and stores them
//! as Parquet files for analytics. `docs/reference/reports.md` describes the files for users.
//!
//! Events pass through these modules:
//!
//! - [`records`] and [`record_builder`] combine events into records, such as both sides of a trade or an
//!   order's whole lifecycle, and [`contracts`] adds what only contracts have;
//! - [`parts`] assigns each record to a file and decides when to write it;
//! - [`table`] and [`file`] hold a table in memory and encode it as Parquet;
//! - [`store`] writes the files to a directory or a bucket.
//!
//! [`reporter`] combines the I/O-free modules, and [`service`] runs it as a process. [`end_of_day`] writes
//! balances, positions and books from the engine's own state.
//!
//! # Invariants
//!
//! - No other node waits for the reporter.
//! - Every record appears exactly once, no matter when the process crashes (see [`parts`]).
//! - No value is silently truncated: one that does not fit its column is stored in full in the row's `exact`
//!   column (see [`table`]).
//! - The output depends only on the events and on how much the store already contained.
//! - The report files are the only record of progress. A checkpoint caches the state built from earlier
//!   events, and is used only if it agrees with the files. Otherwise all events are replayed.
//! - This crate's heavy dependencies stay out of other nodes: none uses Parquet, and only backups share the
//!   object store client.
//!
//! # Decisions
//!
//! - The reporter keeps no separate cursor. It derives its progress from the newest files, so if those are
//!   deleted it writes them again.

#![forbid(unsafe_code)]

mod bucket;
pub mod cells;
mod checkpoint;
mod checksum;
pub mod contracts;
pub mod days;
mod directory;
pub mod end_of_day;
pub mod file;
mod long_ids;
pub mod parts;
pub mod record_builder;
pub mod records;
mod repair;
pub mod reporter;
mod retry;
pub mod service;
pub mod store;
pub mod table;

pub use reporter::{ReportError, Reporter, Settings};
pub use service::{ReporterNode, run};
pub use store::{Store, StoreError};
