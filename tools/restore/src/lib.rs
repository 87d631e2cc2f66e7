//! Restores a stopped cluster from a backup, an archive, a logger's directory or a second site's copy.
//!
//! | module | job |
//! |---|---|
//! | `files` | reads segments and snapshots from a directory or a bucket |
//! | `source` | finds and verifies the restorable history in a directory |
//! | `rebuild` | builds a logger's files from that history |
//! | `install` | moves the old files aside and the new ones into place |
//!
//! # Invariants
//!
//! - The source is never modified, and no old file is deleted.
//! - The restored log ends with a marker frame which records that committed frames may have been lost. Its
//!   epoch is higher than all earlier ones, and it [closes](cluster::closure) the cluster.

#![forbid(unsafe_code)]

mod files;
mod install;
mod rebuild;
mod source;

pub use files::Files;
pub use install::{Target, install};
pub use source::{Source, SourceLog, Until};
