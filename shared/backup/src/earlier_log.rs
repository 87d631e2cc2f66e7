//! Looks for an earlier life of a cluster that is about to be founded.

use crate::{LOG, place};
use anyhow::{Context, bail};
use node::Configuration;
use std::path::{Path, PathBuf};

/// Makes sure that neither `backup.to` nor `archive.directory` holds a log.
///
/// # Errors
/// One of them does, or cannot be read, as when its storage is not mounted.
pub fn check_no_earlier_log(configuration: &Configuration) -> anyhow::Result<()> {
    if let Some(schedule) = &configuration.backup {
        check("backup.to", &schedule.to, place::holds_log(&schedule.to))?;
    }
    if let Some(archive) = &configuration.archive.directory {
        check("archive.directory", &archive.display().to_string(), archive_holds_log(archive))?;
    }
    Ok(())
}

fn check(key: &str, place: &str, holds_log: anyhow::Result<bool>) -> anyhow::Result<()> {
    if holds_log.with_context(|| format!("no cluster was founded, since {key} may hold an earlier log"))? {
        bail!(
            "no cluster was founded, since {key} holds an earlier log. To get the data back, stop all nodes, and run \
             `lockstep restore --from {place} --accept-loss` on every host. To start afresh on purpose, move that log away, \
             or point {key} at an empty place"
        );
    }
    Ok(())
}

/// An archive has a folder for each node. A logger's log is in `log` there, or after restores in `log-2` and so on.
fn archive_holds_log(archive: &Path) -> anyhow::Result<bool> {
    let shown = archive.display();
    anyhow::ensure!(archive.is_dir(), "there is no directory {shown}: mount its storage, or create it");
    // Only root can list `lost+found`.
    for node in folders_in(archive)?.into_iter().filter(|folder| !folder.ends_with("lost+found")) {
        for journal in folders_in(&node)? {
            let is_log = journal.file_name().is_some_and(|name| name.to_string_lossy().starts_with(LOG));
            if is_log && place::has_segment(&journal)? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

fn folders_in(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let paths = place::files_in(directory)?.into_iter().map(|file| directory.join(file.name));
    Ok(paths.filter(|path| path.is_dir()).collect())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;

    const SEGMENT: &str = "00000000000000000001.seg";

    #[test]
    fn a_backup_that_is_missing_or_cannot_be_listed_is_not_taken_for_an_empty_one() {
        let directory = tempfile::tempdir().unwrap();
        let copy = directory.path().join("copy");
        let holds_log = || place::holds_log(copy.to_str().unwrap()).ok();
        assert_eq!(holds_log(), None);
        std::fs::write(&copy, "").unwrap();
        assert_eq!(holds_log(), None);
        std::fs::remove_file(&copy).unwrap();
        std::fs::create_dir_all(copy.join("log")).unwrap();
        std::fs::write(copy.join("log/upload1.partial"), "").unwrap();
        assert_eq!(holds_log(), Some(false));
        std::fs::write(copy.join("log").join(SEGMENT), "").unwrap();
        assert_eq!(holds_log(), Some(true));
    }

    #[test]
    fn an_archive_holds_a_log_if_any_logger_has_left_a_segment_there() {
        let directory = tempfile::tempdir().unwrap();
        let archive = directory.path().join("archive");
        assert!(archive_holds_log(&archive).is_err());
        std::fs::create_dir_all(archive.join("logger-3/log-2")).unwrap();
        assert!(!archive_holds_log(&archive).unwrap());
        std::fs::write(archive.join("logger-3/log-2").join(SEGMENT), "").unwrap();
        assert!(archive_holds_log(&archive).unwrap());
    }
}
