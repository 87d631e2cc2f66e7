//! Deprecated aliases for public items that have been renamed.

#![allow(missing_docs, reason = "each `deprecated` note names the item to use")]

use crate::{
    DisputeReplay, DisputeReplayError, DisputeReplayThread, FetchPurpose, ForkSnapshotWriter,
    InlineDisputeReplay, PointInTimeError, PointInTimeReplay, PoisonCommand, RememberedDigests,
    ReplayRequest, SnapshotOutcome, SnapshotUploader, StateFetcher,
};

// A type alias cannot stand in for a trait, a unit struct or a module.
#[doc(hidden)]
pub use crate::{
    DisputeReplayer as Inquirer, NoSnapshotWriter as NoScribe, PoisonStore as Poison,
    SnapshotWriter as Scribe,
};

#[deprecated(note = "renamed to `PointInTimeReplay`")]
pub type Hindsight = PointInTimeReplay;

#[deprecated(note = "renamed to `PointInTimeError`")]
pub type HindsightError = PointInTimeError;

#[deprecated(note = "renamed to `SnapshotOutcome`")]
pub type Outcome = SnapshotOutcome;

#[deprecated(note = "renamed to `DisputeReplay`")]
pub type Inquiry = DisputeReplay<crate::Exchange>;

#[deprecated(note = "renamed to `DisputeReplayError`")]
pub type InquiryError = DisputeReplayError;

#[deprecated(note = "renamed to `DisputeReplayThread`")]
pub type InquiryThread = DisputeReplayThread;

#[deprecated(note = "renamed to `InlineDisputeReplay`")]
pub type InquiryInline = InlineDisputeReplay<crate::Exchange>;

#[deprecated(note = "renamed to `ReplayRequest`")]
pub type Question = ReplayRequest;

#[deprecated(note = "renamed to `RememberedDigests`")]
pub type Kept = RememberedDigests;

#[deprecated(note = "renamed to `PoisonCommand`")]
pub type Noted = PoisonCommand;

#[deprecated(note = "renamed to `StateFetcher`")]
pub type Fetching = StateFetcher<crate::Exchange>;

#[deprecated(note = "renamed to `FetchPurpose`")]
pub type Purpose = FetchPurpose;

#[deprecated(note = "renamed to `ForkSnapshotWriter`")]
pub type ForkScribe = ForkSnapshotWriter;

#[deprecated(note = "renamed to `SnapshotUploader`")]
pub type Courier<W> = SnapshotUploader<W>;

#[deprecated(note = "renamed to `snapshot_file`")]
pub mod keeping {
    pub use crate::snapshot::snapshot_file::UnusableSnapshot as Unfit;
    pub use crate::snapshot::snapshot_file::*;
}

#[deprecated(note = "renamed to `snapshot`")]
pub mod scribe {
    pub use crate::{NoSnapshotWriter as NoScribe, SnapshotOutcome as Outcome, SnapshotWriter as Scribe};
}

#[deprecated(note = "renamed to `dispute_replay`")]
pub mod inquiry {
    pub use crate::node::dispute_replay::{
        DisputeReplay as Inquiry, DisputeReplayError as InquiryError, DisputeReplayer as Inquirer,
        ReplayRequest as Question, ReplayStep as Step,
    };
}
