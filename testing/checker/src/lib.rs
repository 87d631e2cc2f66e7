//! Checks a run of the cluster from what it left behind: clients' records, loggers' directories, engines'
//! digests.
//!
//! `docs/internals/testing.md` says what it detects and how it is used.
//!
//! - [`check`]: the order in which everything is read
//! - [`promise`]: the guarantees, and the verdict
//! - [`segments`]: reads a journal, written from its format's documentation alone
//! - [`log`]: checks each log by itself: numbers, chain, time, epochs
//! - [`history`]: which log is the history, and where others differ from it
//! - `gateways`, `orders`, `contracts`, `events`: the contents of the history and of the event journals
//! - `clients`, `reports`: compares the clients' records with them
//! - [`engines`]: compares the engines' digests
//!
//! # Invariants
//!
//! - The checker shares no code with the cluster except the layouts in `wire`.
//! - It reads records and journals, never the memory of a running process.

#![forbid(unsafe_code)]

mod bits;
pub mod check;
mod clients;
pub mod command;
mod contracts;
pub mod engines;
mod events;
mod gateways;
pub mod history;
pub mod log;
mod orders;
pub mod promise;
mod reports;
pub mod segments;

pub use check::{CheckError, Inputs, Logger, Progress, Sessions, check};
pub use engines::EngineDigest;
pub use promise::{Loss, Promise, Verdict};
