//! Snapshots of the exchange: written to files while the engine continues, uploaded to the loggers, and read to restore a state.

#[allow(unsafe_code)]
mod fork;
mod writer;

pub use engine_state::{Moment, PointInTimeError, PointInTimeReplay, snapshot_file};
pub use exchange::snapshot::*;
pub use fork::ForkSnapshotWriter;
pub use writer::{NoSnapshotWriter, SnapshotOutcome, SnapshotUploader, SnapshotWriter};
