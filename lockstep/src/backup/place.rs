//! Where a backup is kept.

use anyhow::Context;
use rustix::fs::{FlockOperation, flock};
use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Folders of files. A file appears whole or not at all.
pub(super) trait Place {
    /// The names of the files in a folder, ascending; none if the folder does not exist.
    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>>;

    /// Copies a file to this path.
    fn download(&self, folder: &str, name: &str, to: &Path) -> anyhow::Result<()>;

    /// Stores a copy of the file at this path.
    fn upload(&self, folder: &str, name: &str, from: &Path) -> anyhow::Result<()>;
}

pub(super) fn is_url(place: &str) -> bool {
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
        let lock = File::open(path).with_context(|| format!("cannot open {}", path.display()))?;
        // Some network file systems cannot lock a directory at all.
        let is_busy =
            flock(&lock, FlockOperation::NonBlockingLockExclusive) == Err(rustix::io::Errno::WOULDBLOCK);
        anyhow::ensure!(!is_busy, "another backup writes to {}: wait until it has ended", path.display());
        Ok(Self { path: path.into(), _lock: lock })
    }
}

impl Place for Directory {
    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        let path = self.path.join(folder);
        let names = std::fs::read_dir(&path).and_then(|entries| {
            entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
        });
        let mut names: Vec<String> = match names {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            names => names.with_context(|| format!("cannot list {}", path.display()))?,
        };
        names.sort_unstable();
        Ok(names)
    }

    fn download(&self, folder: &str, name: &str, to: &Path) -> anyhow::Result<()> {
        let from = self.path.join(folder).join(name);
        std::fs::copy(&from, to).map(drop).with_context(|| format!("cannot copy {}", from.display()))
    }

    fn upload(&self, folder: &str, name: &str, from: &Path) -> anyhow::Result<()> {
        let folder = self.path.join(folder);
        let (partial, to) = (folder.join("upload.partial"), folder.join(name));
        let copy = || {
            std::fs::create_dir_all(&folder)?;
            std::fs::copy(from, &partial)?;
            File::open(&partial)?.sync_all()?;
            std::fs::rename(&partial, &to)?;
            File::open(&folder)?.sync_all()?;
            File::open(&self.path)?.sync_all()
        };
        copy().with_context(|| format!("cannot write {}", to.display()))
    }
}
