//! Replaces the data of a stopped cluster by a history from a backup, an archive, a logger's directory or a second site's copy.
//!
//! | module | what it holds |
//! |---|---|
//! | `source` | what such a place can restore, and its damage |
//! | `rebuild` | a logger's files, built from a source |
//! | `install` | puts them in place, and sets the old ones aside |
//!
//! # Invariants
//!
//! - A source is never changed, and no old file is deleted.
//! - The restored log ends with a frame that marks the loss, in an epoch above all earlier ones.

#![forbid(unsafe_code)]

mod install;
mod rebuild;
mod source;

pub use install::{Target, install};
pub use source::{Source, SourceLog, Until};
