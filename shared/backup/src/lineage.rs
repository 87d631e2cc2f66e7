//! The marker file that a restore or a recovery leaves next to a supervisor's control (Raft) log. It
//! distinguishes the survivors' control log from all earlier ones.

use cluster::control;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;
use wire::{Epoch, NodeId, Position};

const FILE: &str = "lineage";

/// Identifies the latest restore or recovery of the supervisors' control (Raft) log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The last restored frame. The frame after it marks the restore. A recovery keeps this field, or sets it
    /// to [`Position::GENESIS`] if the cluster was never restored.
    pub restored: Position,
    /// The supervisor that bootstraps the new control log, or on whose host the loss was accepted.
    pub founder: NodeId,
    /// The [fencing epoch](cluster::fence) that was chosen on the host of `founder`. It distinguishes two
    /// restores of the same history.
    pub epoch: Epoch,
}

impl Lineage {
    /// The folder of the control log in a supervisor's directory.
    pub const CONTROL_FOLDER: &str = "control";

    /// Whether this lineage stems from a later restore or recovery than `other`.
    #[must_use]
    pub fn is_newer_than(&self, other: Option<Self>) -> bool {
        other.is_none_or(|other| (self.epoch, self.founder) > (other.epoch, other.founder))
    }

    /// Atomically writes the lineage file into a control log's directory, creating the directory if
    /// necessary.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn write(&self, directory: &Path) -> io::Result<()> {
        let (aside, bytes) =
            (directory.join("lineage.new"), control::encode(self).map_err(io::Error::other)?);
        std::fs::create_dir_all(directory)?;
        atomic_file::replace(&directory.join(FILE), &aside, &bytes)
    }

    /// Reads the lineage file from the directory of a supervisor's control (Raft) log. Returns `None` if
    /// there is no such file, which means that the log was never restored or recovered.
    ///
    /// # Errors
    /// The file cannot be read, or is damaged.
    pub fn read(directory: &Path) -> io::Result<Option<Self>> {
        match std::fs::read(directory.join(FILE)) {
            Ok(bytes) => control::decode(&bytes)
                .map(Some)
                .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, format!("{FILE}: {error}"))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }
}
