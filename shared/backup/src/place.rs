//! The storage interface for backups, and its implementation for a local directory.

use crate::LOG;
use crate::segments::first_number;
use anyhow::Context;
use rustix::fs::{FlockOperation, flock};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// A file in a folder.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StoredFile {
    pub(super) name: String,
    /// An opaque tag that changes when the file is rewritten. It is empty except in buckets.
    pub(super) version: String,
}

impl StoredFile {
    fn is_segment(&self) -> bool {
        first_number(&self.name).is_some()
    }
}

/// A storage backend for backups: a directory or a bucket. Files are written atomically.
pub(super) trait Place {
    /// The files in a folder, ascending; none if the folder does not exist.
    fn files(&self, folder: &str) -> anyhow::Result<Vec<StoredFile>>;

    /// The sorted names of the files in a folder.
    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        Ok(self.files(folder)?.into_iter().map(|file| file.name).collect())
    }

    /// Copies a stored file to the local path `to`.
    fn download(&self, folder: &str, name: &str, to: &Path) -> anyhow::Result<()>;

    /// Stores the local file `from`, replacing any existing file of that name.
    fn upload(&self, folder: &str, name: &str, from: &Path) -> anyhow::Result<()>;

    /// Stores the local file `from` without overwriting. Returns false if the name already exists.
    fn create(&self, folder: &str, name: &str, from: &Path) -> anyhow::Result<bool>;
}

/// Whether a backup location is a bucket URL, as opposed to a directory path.
#[must_use]
pub fn is_url(place: &str) -> bool {
    place.contains("://")
}

/// Whether a backup location is a directory that does not exist.
pub(super) fn is_missing(place: &str) -> bool {
    !is_url(place) && Path::new(place).try_exists().is_ok_and(|exists| !exists)
}

/// Opens a bucket, or creates a directory and locks it.
pub(super) fn open(place: &str) -> anyhow::Result<Box<dyn Place>> {
    if !is_url(place) {
        return Ok(Box::new(Directory::open(Path::new(place))?));
    }
    open_bucket(place)
}

fn open_bucket(url: &str) -> anyhow::Result<Box<dyn Place>> {
    #[cfg(feature = "bucket")]
    return Ok(Box::new(super::bucket::Bucket::open(url)?));
    #[cfg(not(feature = "bucket"))]
    anyhow::bail!(
        "cannot use {url}, because this program was built without buckets: build it with its default features"
    );
}

/// Whether a backup location holds a segment of a log. It creates and locks nothing.
///
/// # Errors
/// The location cannot be read. That includes a missing directory, since its storage may not be mounted.
pub fn holds_log(place: &str) -> anyhow::Result<bool> {
    anyhow::ensure!(!is_missing(place), "there is no directory {place}: mount its storage, or create it");
    if is_url(place) {
        return Ok(open_bucket(place)?.files(LOG)?.iter().any(StoredFile::is_segment));
    }
    has_segment(&Path::new(place).join(LOG))
}

/// Whether a local directory holds a segment of a journal.
pub(super) fn has_segment(journal: &Path) -> anyhow::Result<bool> {
    Ok(files_in(journal)?.iter().any(StoredFile::is_segment))
}

/// The files in a local directory, ascending; none if the directory does not exist.
pub(super) fn files_in(path: &Path) -> anyhow::Result<Vec<StoredFile>> {
    let names = std::fs::read_dir(path).and_then(|entries| {
        entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
    });
    let mut names: Vec<String> = match names {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        names => names.with_context(|| format!("cannot list {}", path.display()))?,
    };
    names.sort_unstable();
    Ok(names.into_iter().map(|name| StoredFile { name, version: String::new() }).collect())
}

struct Directory {
    path: PathBuf,
    _lock: File,
}

impl Directory {
    fn open(path: &Path) -> anyhow::Result<Self> {
        std::fs::create_dir_all(path).with_context(|| format!("cannot create {}", path.display()))?;
        let lock = try_lock(path).with_context(|| format!("cannot open {}", path.display()))?;
        let lock = lock.with_context(|| {
            format!("another backup writes to {}: wait until it has ended", path.display())
        })?;
        Ok(Self { path: path.into(), _lock: lock })
    }

    /// Copies `from` to a synced temporary file, then calls `publish` to give it its final name. Returns
    /// false if `publish` finds that the name already exists.
    fn store(
        &self,
        folder: &str,
        name: &str,
        from: &Path,
        publish: fn(&Path, &Path) -> io::Result<()>,
    ) -> anyhow::Result<bool> {
        let folder = self.path.join(folder);
        let to = folder.join(name);
        let copy = || {
            std::fs::create_dir_all(&folder)?;
            let partial =
                tempfile::Builder::new().prefix("upload").suffix(".partial").tempfile_in(&folder)?;
            std::fs::copy(from, partial.path())?;
            partial.as_file().sync_all()?;
            publish(partial.path(), &to)?;
            File::open(&folder)?.sync_all()?;
            File::open(&self.path)?.sync_all()
        };
        match copy() {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
            copied => copied.map(|()| true).with_context(|| format!("cannot write {}", to.display())),
        }
    }
}

/// Locks a directory, or returns `None` if another process holds the lock. This is best effort: some network
/// file systems cannot lock directories, or lock them on one host only.
pub(super) fn try_lock(directory: &Path) -> io::Result<Option<File>> {
    let lock = File::open(directory)?;
    let is_busy =
        flock(&lock, FlockOperation::NonBlockingLockExclusive) == Err(rustix::io::Errno::WOULDBLOCK);
    Ok((!is_busy).then_some(lock))
}

impl Place for Directory {
    fn files(&self, folder: &str) -> anyhow::Result<Vec<StoredFile>> {
        files_in(&self.path.join(folder))
    }

    fn download(&self, folder: &str, name: &str, to: &Path) -> anyhow::Result<()> {
        let from = self.path.join(folder).join(name);
        std::fs::copy(&from, to).map(drop).with_context(|| format!("cannot copy {}", from.display()))
    }

    fn upload(&self, folder: &str, name: &str, from: &Path) -> anyhow::Result<()> {
        self.store(folder, name, from, |partial, to| std::fs::rename(partial, to)).map(drop)
    }

    fn create(&self, folder: &str, name: &str, from: &Path) -> anyhow::Result<bool> {
        self.store(folder, name, from, |partial, to| match std::fs::hard_link(partial, to) {
            // Fall back to renaming on file systems without hard links.
            Err(_) if !to.exists() => std::fs::rename(partial, to),
            Err(_) => Err(ErrorKind::AlreadyExists.into()),
            linked => linked,
        })
    }
}
