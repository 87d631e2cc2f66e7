//! Stores what followers derive from the events.
//!
//! A [`Store`] holds any number of named, append-only [`Stream`]s in a few files. [`CheckedStream`] verifies every
//! read. A stream's content is a deterministic function of the events, so after a crash its owner simply writes the
//! same bytes again. The store therefore needs no write-ahead log.
//!
//! A file that other programs read, such as an ITCH feed, must stay a plain file. [`DerivedFile`] and [`archived`]
//! give it the same replay and retention.
//!
//! # Invariants
//!
//! - [`Store::sync`] makes durable whatever was written, renamed or removed before it was called.
//! - Disk space is freed only after a durable catalog has ceased to refer to it.
//!
//! # Decisions
//!
//! - An embedded key-value store would take three to four times the CPU time for each posting, and stall the writer
//!   for up to half a second (docs/internals/history.md).

#![forbid(unsafe_code)]

pub mod archived;
mod catalog;
mod checksums;
mod derived_file;
pub mod migration;
mod stream;
#[cfg(test)]
mod tests;
mod volumes;

pub use catalog::Store;
pub use checksums::{BLOCK_LEN, CheckedStream, Checksums, Damaged, DamagedStreams};
pub use derived_file::DerivedFile;
pub use stream::Stream;

use std::sync::{Mutex, MutexGuard, PoisonError};

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
