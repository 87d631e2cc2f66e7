//! Incremental backups of a running cluster, to a directory or an S3 bucket.
//!
//! A backup has the same layout as a logger's directory, so `lockstep log verify`, `replay` and `at` can read
//! it. `log/` and `events/` contain segments and their seals (chained segment hashes), and `snapshots/`
//! contains snapshots.
//!
//! | module | job |
//! |---|---|
//! | `place`, `bucket` | storage backends: a directory or a bucket |
//! | `segments` | appends to a journal in a backup |
//! | `take` | one backup run, which creates or extends a backup |
//! | `schedule` | the periodic runs configured by `[backup]` |
//! | `earlier_log` | keeps a cluster from being founded beside the backup or archive of an earlier one |
//! | `download` | reads a backup in a bucket, for a check or a restore |
//! | `lineage`, `waiver` | marker files that a restore or a recovery writes for the supervisors |
//!
//! # Invariants
//!
//! - A backup contains only committed data.
//! - A segment is never overwritten. If two concurrent runs conflict, one fails and the backup stays
//!   consistent.
//! - Each journal's [`Extent`] is written after its segments, so that a missing first or last segment can be
//!   detected.

#![forbid(unsafe_code)]

#[cfg(feature = "bucket")]
mod bucket;
mod download;
mod earlier_log;
mod lineage;
mod place;
mod schedule;
mod segments;
mod take;
mod waiver;

pub use download::{Download, FetchError, FetchedFile};
pub use earlier_log::check_no_earlier_log;
pub use lineage::Lineage;
pub use place::{holds_log, is_url};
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

/// Creates a temporary directory in `TMPDIR`, or in `fallback` if that fails.
fn scratch(fallback: &std::path::Path) -> anyhow::Result<tempfile::TempDir> {
    let created = tempfile::tempdir().or_else(|error| tempfile::tempdir_in(fallback).map_err(|_| error));
    anyhow::Context::context(created, "cannot create a temporary directory: see TMPDIR")
}
