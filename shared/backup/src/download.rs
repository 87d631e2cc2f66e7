//! Reads a backup in a bucket through a local directory.
//!
//! A backup can be far larger than the free disk space, so most files are *deferred*: they are fetched when
//! they are read, and deleted afterwards. A check defers all segments and snapshots. A restore defers only
//! the snapshots: it reads the journals several times, and their download can be resumed.

use crate::place::{self, Place, StoredFile};
use crate::segments::{EXTENT, SEALS};
use crate::{EVENTS, LOG, SNAPSHOTS};
use anyhow::{Context, ensure};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::path::{Path, PathBuf};

/// The download folder, inside the cluster's data directory.
const FOLDER: &str = "restore-download";
/// The subfolder that records the URL and version of each fully downloaded file, so that a resumed download
/// can skip it.
const SOURCES: &str = "sources";

/// The files that are downloaded only on demand. Maps each one's local path to its folder and name in the
/// bucket.
type Deferred = BTreeMap<PathBuf, (&'static str, String)>;

/// An on-demand download of a backup file failed. This does not mean that the backup is damaged.
#[derive(Debug, thiserror::Error)]
#[error("{0}. Check the bucket and the free disk space (a check uses TMPDIR), and run the command again")]
pub struct FetchError(String);

/// The local directory of a backup in a bucket. It is deleted on drop.
pub struct Download {
    place: Box<dyn Place>,
    path: PathBuf,
    deferred: Deferred,
    /// Whether an on-demand download has failed. If so, the directory is not deleted on drop (unless it is a
    /// temporary one), so that the next attempt can reuse the files in it.
    is_interrupted: Cell<bool>,
    _lock: Option<File>,
    _temporary: Option<tempfile::TempDir>,
}

impl Download {
    /// Prepares to read the backup at `url` file by file, in a temporary directory. That directory is in
    /// `data` only if `TMPDIR` is not writable.
    ///
    /// # Errors
    /// `url` has no backup or cannot be read.
    pub fn for_check(url: &str, data: &Path) -> anyhow::Result<Self> {
        let (place, temporary) = (place::open(url)?, crate::scratch(data)?);
        let path = temporary.path().to_owned();
        let deferred = defer(&*place, url, &[LOG, EVENTS, SNAPSHOTS], &path)?;
        Ok(Self {
            place,
            path,
            deferred,
            is_interrupted: Cell::new(false),
            _lock: None,
            _temporary: Some(temporary),
        })
    }

    /// Downloads the journals of the backup at `url` into the cluster's data directory, or into a temporary
    /// directory if `data` is not writable.
    ///
    /// # Errors
    /// `url` has no backup or cannot be read, or the disk is full. Files already downloaded into the data
    /// directory are kept for the next attempt.
    pub fn for_restore(url: &str, data: &Path) -> anyhow::Result<Self> {
        let place = place::open(url)?;
        let is_kept = std::fs::create_dir_all(data.join(FOLDER)).is_ok();
        let temporary = (!is_kept).then(|| crate::scratch(data)).transpose()?;
        let path = temporary.as_ref().map_or(data.join(FOLDER), |temporary| temporary.path().to_owned());
        let lock = place::try_lock(&path)?;
        let lock = lock.with_context(|| {
            format!("another restore writes to {}: wait until it has ended", path.display())
        })?;
        let copied = [LOG, EVENTS].into_iter().try_for_each(|folder| copy(&*place, url, folder, &path));
        let deferred = copied.and_then(|()| defer(&*place, url, &[SNAPSHOTS], &path));
        if deferred.is_err() && is_kept && path.join(SOURCES).exists() {
            tracing::warn!("what has arrived stays in {}: run the command again to continue", path.display());
        }
        Ok(Self {
            place,
            path,
            deferred: deferred?,
            is_interrupted: Cell::new(false),
            _lock: Some(lock),
            _temporary: temporary,
        })
    }

    /// The directory of the copy.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The local paths, in ascending order, of the files that are downloaded only on demand, by `fetch`.
    pub fn deferred(&self) -> impl Iterator<Item = &Path> {
        self.deferred.keys().map(PathBuf::as_path)
    }

    /// Downloads the backup file whose local path is `path`. Returns `None` if it is not one of the files
    /// that are downloaded on demand.
    ///
    /// # Errors
    /// The bucket cannot be read, or the disk is full.
    pub fn fetch(&self, path: &Path) -> Result<Option<FetchedFile>, FetchError> {
        let Some((folder, name)) = self.deferred.get(path) else { return Ok(None) };
        // Create the guard first, so that it also deletes a partial download.
        let file = FetchedFile(path.to_owned());
        self.place.download(folder, name, path).map_err(|error| {
            self.is_interrupted.set(true);
            FetchError(format!("{error:#}"))
        })?;
        Ok(Some(file))
    }
}

impl fmt::Debug for Download {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Download").field("path", &self.path).finish_non_exhaustive()
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        if self.is_interrupted.get() {
            return;
        }
        if let Err(error) = std::fs::remove_dir_all(&self.path) {
            tracing::warn!(%error, "cannot remove {}", self.path.display());
        }
    }
}

/// A guard for a backup file that was downloaded on demand. Dropping it deletes the local copy.
#[derive(Debug)]
pub struct FetchedFile(PathBuf);

impl Drop for FetchedFile {
    fn drop(&mut self) {
        // If this fails, the file is removed with the download's directory.
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Creates the local directory `to` for one folder of the backup, downloads the folder's seals file (segment
/// hashes) and extent file (range of record numbers), and returns a list of its other files. Local files that
/// the bucket does not have are removed.
fn prepare(place: &dyn Place, url: &str, folder: &str, to: &Path) -> anyhow::Result<Vec<StoredFile>> {
    let listed = place.list(folder)?;
    ensure!(folder != LOG || !listed.is_empty(), "{url} has no backup");
    std::fs::create_dir_all(to).with_context(|| format!("cannot create {}", to.display()))?;
    // A backup may be running concurrently. Download the seals and extent files before listing the segments,
    // so that they cannot refer to a segment missing from the list.
    let summaries: Vec<_> = listed.into_iter().filter(|name| [SEALS, EXTENT].contains(&&**name)).collect();
    summaries.iter().try_for_each(|name| place.download(folder, name, &to.join(name)))?;
    let mut files = place.files(folder)?;
    files.retain(|file| ![SEALS, EXTENT].contains(&&*file.name));
    for entry in std::fs::read_dir(to)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if !summaries.contains(&name) && files.binary_search_by(|file| file.name.cmp(&name)).is_err() {
            std::fs::remove_file(entry.path())?;
        }
    }
    Ok(files)
}

fn defer(place: &dyn Place, url: &str, folders: &[&'static str], root: &Path) -> anyhow::Result<Deferred> {
    let mut deferred = Deferred::new();
    for &folder in folders {
        let to = root.join(folder);
        for StoredFile { name, .. } in prepare(place, url, folder, &to)? {
            deferred.insert(to.join(&name), (folder, name));
        }
    }
    Ok(deferred)
}

fn copy(place: &dyn Place, url: &str, folder: &str, root: &Path) -> anyhow::Result<()> {
    let to = root.join(folder);
    for StoredFile { name, version } in prepare(place, url, folder, &to)? {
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
