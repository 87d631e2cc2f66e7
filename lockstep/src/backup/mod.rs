//! `lockstep backup` and `lockstep restore`.
//!
//! A backup has the layout of a logger's directory, so `lockstep log verify`, `replay` and `at` read it: `log/` and `events/` with
//! segments and seals, and `snapshots/`. It holds only what is committed, and its segments and snapshots are never written twice.
//!
//! | module | what it holds |
//! |---|---|
//! | `place` | a directory or a bucket |
//! | `segments` | a journal in such a place |
//! | `take` | the command that makes or continues a backup |
//! | `source` | what a backup, an archive or a logger's directory can restore |
//! | `rebuild` | a logger's files, built from a source |
//! | `restore` | the command that puts them in place |

#[cfg(feature = "bucket")]
mod bucket;
mod place;
mod rebuild;
mod restore;
mod segments;
mod source;
mod take;

pub use restore::RestoreArgs;
pub use take::BackupArgs;

const LOG: &str = "log";
const EVENTS: &str = "events";
const SNAPSHOTS: &str = "snapshots";
