//! Writes snapshots in the background, uploads them to the loggers, and restores state from them.

#[allow(unsafe_code)]
mod fork;
mod writer;

pub use engine_state::snapshots;
pub use fork::ForkSnapshotWriter;
pub use writer::{NoSnapshotWriter, SnapshotOutcome, SnapshotUploader};
