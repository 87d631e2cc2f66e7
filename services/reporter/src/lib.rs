//! The reporter joins the events of the exchange to records of trades, orders and transfers, and keeps them
//! as Parquet files for analytical tools. `docs/reference/reports.md` describes the files to their readers.
//!
//! Events pass through these modules:
//!
//! - [`records`] and [`record_builder`]: events become records, for example both sides of a trade, or an
//!   order from its entry to its end;
//! - [`parts`]: decides which file a record belongs to, and when that is written;
//! - [`table`] and [`file`]: a table in memory, and as Parquet;
//! - [`store`]: files in a directory or a bucket.
//!
//! [`reporter`] joins the pure modules: events in, files out. [`service`] is the process around it.
//! [`end_of_day`] writes balances, positions and books from the engine's own state.
//!
//! # Invariants
//!
//! - The reporter only follows: no other node waits for it.
//! - Every record is in one file, once, wherever the process stops (see [`parts`]).
//! - No value is cut silently: one that does not fit its column is in the column `exact` of its row (see [`table`]).
//! - The files are a function of the events and of how far the store was written before.
//! - How far the reports are written is recorded in their files alone. A checkpoint has what is needed of earlier events, and is only
//!   used if it agrees with the files. Without one all events are read again. So removed files are written again.
//! - The heavy libraries used here (Parquet, object stores) are used by no other node.
//!
//! # Decisions
//!
//! - A reporter stores no progress. Its files tell it by their names, so removed files are written again.

#![forbid(unsafe_code)]

mod bucket;
pub mod cells;
mod checkpoint;
mod checksum;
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
