//! The file with which `lockstep recover` unblocks a supervisor that is waiting for a permanently lost peer.
//!
//! The waiver is a file because ordinary operator instructions need a leading supervisor.

use std::io;
use std::path::Path;

const FILE: &str = "accepted-loss";

/// A supervisor that starts with an empty Raft store normally waits for its peers before it votes. A waiver
/// is an operator's permission to vote after hearing from only a bare majority, for when a peer is
/// permanently lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiver {
    /// Who accepted the loss, and why.
    pub reason: String,
}

impl Waiver {
    /// The prefix of the problem message that a supervisor reports while it waits for its peers.
    pub const PROBLEM: &str = "this supervisor has a new store and does not vote yet";

    /// Stores the waiver in the directory of a control log.
    ///
    /// # Errors
    /// The directory does not exist, or cannot be written.
    pub fn write(&self, directory: &Path) -> io::Result<()> {
        std::fs::write(directory.join(FILE), &self.reason)
    }

    /// The waiver in the directory of a control log, if there is one.
    #[must_use]
    pub fn read(directory: &Path) -> Option<Self> {
        std::fs::read_to_string(directory.join(FILE)).ok().map(|reason| Self { reason })
    }

    /// Removes the waiver, so that it cannot apply to a later loss.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn remove(directory: &Path) -> io::Result<()> {
        match std::fs::remove_file(directory.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }
}
