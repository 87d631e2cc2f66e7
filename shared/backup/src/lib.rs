//! Backups of a running cluster, in a directory or a bucket.
//!
//! A backup has the layout of a logger's directory, so `lockstep log verify`, `replay` and `at` read it: `log/` and `events/` with
//! segments and seals, and `snapshots/`.
//!
//! | module | what it holds |
//! |---|---|
//! | `place`, `bucket` | a directory or a bucket |
//! | `segments` | a journal in such a place |
//! | `take` | one run, which makes or continues a backup |
//! | `schedule` | the runs of a cluster with `[backup]` |
//! | `download` | a local copy of a backup in a bucket |
//! | `lineage`, `waiver` | what a restore or a recovery leaves for the supervisors |
//!
//! # Invariants
//!
//! - A backup holds only what is committed.
//! - A segment is never written twice, so of two runs that overlap one fails, and the backup stays whole.
//! - Each journal records its [`Extent`] after its segments, so that a missing first or last segment is noticed.

#![forbid(unsafe_code)]

#[cfg(feature = "bucket")]
mod bucket;
mod download;
mod lineage;
mod place;
mod schedule;
mod segments;
mod take;
mod waiver;

pub use download::Download;
pub use lineage::Lineage;
pub use place::is_url;
pub use schedule::Schedule;
pub use segments::Extent;
pub use take::{Taken, take};
pub use waiver::Waiver;

/// The folder of the log, in a backup as in a logger's directory.
pub const LOG: &str = "log";
/// The folder of the events.
pub const EVENTS: &str = "events";
/// The folder of the snapshots.
pub const SNAPSHOTS: &str = "snapshots";

/// A temporary directory: in `TMPDIR`, or else in this one.
fn scratch(fallback: &std::path::Path) -> anyhow::Result<tempfile::TempDir> {
    let created = tempfile::tempdir().or_else(|error| tempfile::tempdir_in(fallback).map_err(|_| error));
    anyhow::Context::context(created, "cannot create a temporary directory: see TMPDIR")
}
