//! Downloads a backup from a bucket to the local disk. An interrupted download can be resumed.

use crate::place::{self, Place, StoredFile};
use crate::segments::{EXTENT, SEALS};
use crate::{EVENTS, LOG, SNAPSHOTS};
use anyhow::{Context, ensure};
use std::fs::File;
use std::path::{Path, PathBuf};

/// The download folder, inside the cluster's data directory.
const FOLDER: &str = "restore-download";
/// The subfolder that records the URL and version of each fully downloaded file, so that a resumed download
/// can skip it.
const SOURCES: &str = "sources";

/// A fully downloaded backup. Its directory is deleted on drop.
#[derive(Debug)]
pub struct Download {
    path: PathBuf,
    _lock: File,
    _temporary: Option<tempfile::TempDir>,
}

impl Download {
    /// Downloads the backup at `url` into the cluster's data directory, or into a temporary directory if
    /// `data` is not writable.
    ///
    /// # Errors
    /// `url` has no backup or cannot be read, or the disk is full. Files already downloaded into the data
    /// directory are kept for the next attempt.
    pub fn of(url: &str, data: &Path) -> anyhow::Result<Self> {
        let place = place::open(url)?;
        let is_kept = data.is_dir() && std::fs::create_dir_all(data.join(FOLDER)).is_ok();
        let temporary = (!is_kept).then(|| crate::scratch(data)).transpose()?;
        let path = temporary.as_ref().map_or(data.join(FOLDER), |temporary| temporary.path().to_owned());
        let lock = place::try_lock(&path)?;
        let lock = lock.with_context(|| {
            format!("another restore writes to {}: wait until it has ended", path.display())
        })?;
        let copied =
            [LOG, EVENTS, SNAPSHOTS].into_iter().try_for_each(|folder| copy(&*place, url, folder, &path));
        if copied.is_err() && is_kept && path.join(SOURCES).exists() {
            tracing::warn!("what has arrived stays in {}: run the command again to continue", path.display());
        }
        copied.map(|()| Self { path, _lock: lock, _temporary: temporary })
    }

    /// The directory of the copy.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.path) {
            tracing::warn!(%error, "cannot remove {}", self.path.display());
        }
    }
}

fn copy(place: &dyn Place, url: &str, folder: &str, root: &Path) -> anyhow::Result<()> {
    let to = root.join(folder);
    let listed = place.list(folder)?;
    ensure!(folder != LOG || !listed.is_empty(), "{url} has no backup");
    std::fs::create_dir_all(&to).with_context(|| format!("cannot create {}", to.display()))?;
    // A backup may be running concurrently. Download the seals and extent files before listing the segments,
    // so that they cannot refer to a segment missing from the list.
    let summaries: Vec<_> = listed.into_iter().filter(|name| [SEALS, EXTENT].contains(&&**name)).collect();
    summaries.iter().try_for_each(|name| place.download(folder, name, &to.join(name)))?;
    let mut files = place.files(folder)?;
    files.retain(|file| ![SEALS, EXTENT].contains(&&*file.name));
    for entry in std::fs::read_dir(&to)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if !summaries.contains(&name) && files.binary_search_by(|file| file.name.cmp(&name)).is_err() {
            std::fs::remove_file(entry.path())?;
        }
    }
    for StoredFile { name, version } in files {
        let (path, note) = (to.join(&name), root.join(SOURCES).join(format!("{folder}-{name}")));
        let source = format!("{url} {version}");
        if !path.exists() || std::fs::read_to_string(&note).ok().as_ref() != Some(&source) {
            std::fs::create_dir_all(root.join(SOURCES))?;
            std::fs::write(&note, "")?;
            place.download(folder, &name, &path)?;
            File::open(&path)?.sync_all()?;
            std::fs::write(&note, source)?;
        }
    }
    Ok(())
}
