//! Repairs a damaged segment in place, using its own intact records and other copies of the same stream.
//!
//! The copies are not trusted. The repaired records must match the hash in the segment's seal, or their hash
//! chain must lead to an intact later record in this journal. A repair therefore restores exactly the
//! original contents. Damage that may extend to the journal's end cannot be repaired, because there is
//! nothing to verify it against.

mod patch;
mod range;
mod salvage;

pub use patch::{Patch, plan};
pub use range::{DamagedRange, Rebuilt, RecordSource, Records};
pub use salvage::{DirectorySource, intact_messages, salvage};

use crate::JournalError;

/// Why damage was not repaired.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// A repair could not be verified: the segment has no stored hash (seal), and no intact record follows
    /// the damage.
    #[error("no intact record follows the damage, so it may include the end")]
    NoProof,
    /// No source has the damaged records.
    #[error("no other copy has the numbers {first} to {last} intact{}", if *.is_final { "" } else { ", but not all could be asked" })]
    NoCopy {
        /// The first missing sequence number, or the segment's first if the damage could not be narrowed
        /// down.
        first: u64,
        /// The last sequence number of the missing range.
        last: u64,
        /// Whether every source responded. If not, a retry may succeed.
        is_final: bool,
    },
    /// The files cannot be read or written.
    #[error(transparent)]
    Journal(#[from] JournalError),
}
