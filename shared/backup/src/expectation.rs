//! Remembers that the scheduled destination has held a backup, so that its disappearance is noticed.
//!
//! A share that is not mounted looks like an empty directory. A backup into it would succeed, on the local
//! disk, and leave the real backup to grow old. Each supervisor keeps the fact in a file of its own, because a
//! new kind of control record would stop the supervisors of earlier releases.

use crate::place;
use anyhow::{Context, ensure};
use std::path::{Path, PathBuf};

/// The scheduled destination no longer holds the backup that it has held.
#[derive(Debug, thiserror::Error)]
#[error(
    "{0} has held this cluster's backup, and now holds none. Mount its storage. To begin a new backup there on purpose, run \
     `lockstep backup --to {0}` once"
)]
pub(super) struct Vanished(String);

/// What one supervisor knows about the scheduled destination.
#[derive(Debug)]
pub(super) struct Expectation {
    /// The file that names the last destination which was seen to hold a backup.
    path: PathBuf,
    destination: String,
}

impl Expectation {
    /// `data` is the supervisor's directory.
    pub(super) fn new(data: &Path, destination: &str) -> Self {
        Self { path: data.join("backed-up-to"), destination: destination.to_owned() }
    }

    /// Whether the destination is known to have held a backup.
    pub(super) fn is_set(&self) -> bool {
        std::fs::read(&self.path).is_ok_and(|stored| stored == self.destination.as_bytes())
    }

    /// Looks at the destination, and notes if it holds a backup.
    ///
    /// # Errors
    /// The destination is unreachable or does not exist, or its backup has [`Vanished`].
    pub(super) fn check(&self) -> anyhow::Result<()> {
        let (holds_log, is_set) = (place::holds_log(&self.destination), self.is_set());
        let is_missing = place::is_missing(&self.destination) || matches!(holds_log, Ok(false));
        ensure!(!(is_set && is_missing), Vanished(self.destination.clone()));
        if holds_log? && !is_set {
            atomic_file::replace(&self.path, &self.path.with_extension("new"), self.destination.as_bytes())
                .with_context(|| format!("cannot write {}", self.path.display()))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_destination_may_be_empty_only_until_it_has_held_a_backup() {
        let directory = tempfile::tempdir().unwrap();
        let (share, other) = (directory.path().join("share"), directory.path().join("other"));
        let check = |place: &Path| Expectation::new(directory.path(), place.to_str().unwrap()).check();
        assert!(!check(&share).unwrap_err().is::<Vanished>(), "it was never there");
        std::fs::create_dir_all(share.join("log")).unwrap();
        check(&share).unwrap();
        std::fs::write(share.join("log/00000000000000000001.seg"), "").unwrap();
        check(&share).unwrap();
        std::fs::remove_dir_all(&share).unwrap();
        assert!(check(&share).unwrap_err().is::<Vanished>());
        std::fs::create_dir(&share).unwrap();
        assert!(check(&share).unwrap_err().is::<Vanished>(), "a bare mount point");
        std::fs::create_dir(&other).unwrap();
        check(&other).unwrap();
    }
}
