//! Repairs a damaged segment in place, from its own intact records and from other copies of the same stream.
//!
//! Nothing is taken on trust. The repaired records must have the hash of the segment's seal, or their chain must lead to an intact
//! later record of this journal. So a repair restores exactly what was there, and damage that may include the journal's end cannot be
//! repaired.

mod patch;
mod range;
mod salvage;

pub use patch::{Patch, plan};
pub use range::{DamagedRange, Rebuilt, RecordSource, Records};
pub use salvage::{DirectorySource, intact_records, salvage};

use crate::JournalError;

/// Why damage was not repaired.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// Nothing proves what the damaged records were.
    #[error("no intact record follows the damage, so it may include the end")]
    NoProof,
    /// No source has the damaged records.
    #[error("no other copy has the numbers {first} to {last} intact{}", if *.is_final { "" } else { ", but not all could be asked" })]
    NoCopy {
        /// The first number that is missing, or the first of the segment.
        first: u64,
        /// The last one.
        last: u64,
        /// Whether all sources have answered.
        is_final: bool,
    },
    /// The files cannot be read or written.
    #[error(transparent)]
    Journal(#[from] JournalError),
}
