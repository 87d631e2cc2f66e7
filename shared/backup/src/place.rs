//! Where a backup is kept.

use anyhow::Context;
use rustix::fs::{FlockOperation, flock};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// A file in a folder.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StoredFile {
    pub(super) name: String,
    /// Changes if the file is written again. Only buckets tell it.
    pub(super) version: String,
}

/// Folders of files. A file appears whole or not at all.
pub(super) trait Place {
    /// The files in a folder, ascending; none if the folder does not exist.
    fn files(&self, folder: &str) -> anyhow::Result<Vec<StoredFile>>;

    /// Their names.
    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        Ok(self.files(folder)?.into_iter().map(|file| file.name).collect())
    }

    /// Copies a file to this path.
    fn download(&self, folder: &str, name: &str, to: &Path) -> anyhow::Result<()>;

    /// Stores a copy of the file at this path, in the place of any other.
    fn upload(&self, folder: &str, name: &str, from: &Path) -> anyhow::Result<()>;

    /// Stores a copy of the file at this path, unless the name is taken: then it returns false.
    fn create(&self, folder: &str, name: &str, from: &Path) -> anyhow::Result<bool>;
}

/// Whether a place is a bucket.
#[must_use]
pub fn is_url(place: &str) -> bool {
    place.contains("://")
}

/// Opens a bucket, or creates a directory and locks it.
pub(super) fn open(place: &str) -> anyhow::Result<Box<dyn Place>> {
    if !is_url(place) {
        return Ok(Box::new(Directory::open(Path::new(place))?));
    }
    #[cfg(feature = "bucket")]
    return Ok(Box::new(super::bucket::Bucket::open(place)?));
    #[cfg(not(feature = "bucket"))]
    anyhow::bail!("this program was built without buckets: build it with its default features");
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

    /// Writes a copy under a name of its own, and has `publish` give it the final one.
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

/// Locks a directory; `None` if another process has it. Some network file systems cannot lock a directory at all, or only on one host.
pub(super) fn try_lock(directory: &Path) -> io::Result<Option<File>> {
    let lock = File::open(directory)?;
    let is_busy =
        flock(&lock, FlockOperation::NonBlockingLockExclusive) == Err(rustix::io::Errno::WOULDBLOCK);
    Ok((!is_busy).then_some(lock))
}

impl Place for Directory {
    fn files(&self, folder: &str) -> anyhow::Result<Vec<StoredFile>> {
        let path = self.path.join(folder);
        let names = std::fs::read_dir(&path).and_then(|entries| {
            entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
        });
        let mut names: Vec<String> = match names {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            names => names.with_context(|| format!("cannot list {}", path.display()))?,
        };
        names.sort_unstable();
        Ok(names.into_iter().map(|name| StoredFile { name, version: String::new() }).collect())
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
            // A file system without links.
            Err(_) if !to.exists() => std::fs::rename(partial, to),
            Err(_) => Err(ErrorKind::AlreadyExists.into()),
            linked => linked,
        })
    }
}
