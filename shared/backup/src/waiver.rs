//! The file with which `lockstep recover` unblocks a supervisor that is waiting for a permanently lost peer.
//!
//! The waiver is a file because ordinary operator instructions need a leading supervisor.

use std::fs::Permissions;
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

const FILE: &str = "accepted-loss";
const TEMPORARY: &str = "accepted-loss.new";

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

    /// Stores the waiver in the directory of a control log. Everyone may read it, whatever the umask, because
    /// the supervisor may run as another user.
    ///
    /// # Errors
    /// The directory does not exist, or cannot be written.
    pub fn write(&self, directory: &Path) -> io::Result<()> {
        atomic_file::replace_with(&directory.join(FILE), &directory.join(TEMPORARY), |file| {
            file.set_permissions(Permissions::from_mode(0o644))?;
            file.write_all(self.reason.as_bytes())
        })
    }

    /// The waiver in the directory of a control log, if there is one.
    ///
    /// # Errors
    /// There is a waiver, but it cannot be read. The message names the file.
    pub fn read(directory: &Path) -> io::Result<Option<Self>> {
        let path = directory.join(FILE);
        match std::fs::read_to_string(&path) {
            Ok(reason) => Ok(Some(Self { reason })),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => {
                Err(io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display())))
            }
        }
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
