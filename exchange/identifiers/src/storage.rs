//! File access for the index, behind traits so that tests can replace the real directory.

use rustix::fs::{Advice, FlockOperation, fadvise, flock};
use rustix::io::{Errno, ReadWriteFlags, preadv2};
use std::cmp::Ordering;
use std::fs::{File, OpenOptions};
use std::io::{self, IoSliceMut};
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The lock file that gives one process exclusive use of the directory.
const LOCK: &str = "LOCK";

/// The error for a file whose contents are invalid.
pub(crate) fn damaged(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

fn truncated() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the file has been truncated")
}

/// Reads a small file.
pub(crate) fn read_whole(storage: &impl IdStorage, name: &str) -> io::Result<Vec<u8>> {
    let file = storage.open(name)?;
    let mut bytes = vec![0; usize::try_from(file.length()?).map_err(io::Error::other)?];
    file.read(&mut bytes, 0)?;
    Ok(bytes)
}

/// Replaces a small file atomically.
pub(crate) fn replace(storage: &mut impl IdStorage, name: &str, bytes: &[u8]) -> io::Result<()> {
    let draft = format!("{name}.new");
    let mut file = storage.create(&draft)?;
    file.append(bytes)?;
    file.sync()?;
    storage.rename(&draft, name)
}

/// A directory for the files of one index.
pub trait IdStorage {
    /// An open file in this storage.
    type File: IdFile;

    /// Lists the names of all files.
    ///
    /// # Errors
    /// The directory cannot be read.
    fn names(&self) -> io::Result<Vec<String>>;

    /// Creates an empty file, replacing any existing file with this name.
    ///
    /// # Errors
    /// The disk is full, or another I/O error occurs.
    fn create(&mut self, name: &str) -> io::Result<Self::File>;

    /// Opens an existing file.
    ///
    /// # Errors
    /// The file does not exist, or another I/O error occurs.
    fn open(&self, name: &str) -> io::Result<Self::File>;

    /// Opens a file to append after its first `length` bytes, and discards any others. If `length` is 0, a
    /// missing file is created.
    ///
    /// # Errors
    /// [`io::ErrorKind::NotFound`] if the file is missing, [`io::ErrorKind::UnexpectedEof`] if it is shorter
    /// than `length`, or another I/O error.
    fn open_for_append(&mut self, name: &str, length: u64) -> io::Result<Self::File>;

    /// Atomically renames a file, replacing any file named `to`. On return, all entries of the directory are
    /// durable. An earlier crash leaves either the old name or the new one.
    ///
    /// # Errors
    /// The rename or the directory sync fails.
    fn rename(&mut self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file. Readers that have it open can still read it.
    ///
    /// # Errors
    /// The file cannot be removed.
    fn remove(&mut self, name: &str) -> io::Result<()>;
}

/// A file of an index.
pub trait IdFile: Send + Sync {
    /// Appends `bytes` to the file.
    ///
    /// # Errors
    /// The disk is full, or another I/O error occurs.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Blocks until all appended data is durable.
    ///
    /// # Errors
    /// The data could not be written to the disk.
    fn sync(&mut self) -> io::Result<()>;

    /// The file's length in bytes.
    ///
    /// # Errors
    /// The length cannot be determined.
    fn length(&self) -> io::Result<u64>;

    /// Fills `to` from offset `from`, blocking on the disk if necessary.
    ///
    /// # Errors
    /// The file is too short, or the disk cannot be read.
    fn read(&self, to: &mut [u8], from: u64) -> io::Result<()>;

    /// Fills `to` from the page cache without blocking. On a cache miss, it starts a background read so that
    /// a retry can succeed.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] on a cache miss, or any error of [`IdFile::read`].
    fn read_cached(&self, to: &mut [u8], from: u64) -> io::Result<()>;
}

/// A real directory, which one process uses at a time.
#[derive(Debug)]
pub struct Directory {
    path: PathBuf,
    /// Holds the exclusive lock until this value is dropped.
    _lock: File,
}

impl Directory {
    /// Opens and locks the directory, creating it if necessary.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] if another process holds the lock. Any other error means that the
    /// directory is not writable.
    pub fn open(path: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(path)?;
        let lock = OpenOptions::new().write(true).create(true).truncate(false).open(path.join(LOCK))?;
        flock(&lock, FlockOperation::NonBlockingLockExclusive)?;
        Ok(Self { path: path.into(), _lock: lock })
    }
}

impl IdStorage for Directory {
    type File = DiskFile;

    fn names(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(&self.path)? {
            let name = entry?.file_name();
            names.extend(name.into_string().ok().filter(|name| name != LOCK));
        }
        Ok(names)
    }

    fn create(&mut self, name: &str) -> io::Result<DiskFile> {
        let mut options = OpenOptions::new();
        let file = options.read(true).write(true).create(true).truncate(true).open(self.path.join(name))?;
        Ok(DiskFile { file, length: 0 })
    }

    fn open(&self, name: &str) -> io::Result<DiskFile> {
        let file = File::open(self.path.join(name))?;
        let length = file.metadata()?.len();
        Ok(DiskFile { file, length })
    }

    fn open_for_append(&mut self, name: &str, length: u64) -> io::Result<DiskFile> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(length == 0).truncate(false);
        let file = options.open(self.path.join(name))?;
        match file.metadata()?.len().cmp(&length) {
            Ordering::Less => return Err(truncated()),
            Ordering::Equal => {}
            Ordering::Greater => file.set_len(length)?,
        }
        Ok(DiskFile { file, length })
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        atomic_file::rename(&self.path.join(from), &self.path.join(to))
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        std::fs::remove_file(self.path.join(name))
    }
}

/// A file on a disk.
#[derive(Debug)]
pub struct DiskFile {
    file: File,
    length: u64,
}

impl IdFile for DiskFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all_at(bytes, self.length)?;
        self.length += bytes.len() as u64;
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.length)
    }

    fn read(&self, to: &mut [u8], from: u64) -> io::Result<()> {
        self.file.read_exact_at(to, from)
    }

    fn read_cached(&self, to: &mut [u8], from: u64) -> io::Result<()> {
        match preadv2(&self.file, &mut [IoSliceMut::new(to)], from, ReadWriteFlags::NOWAIT) {
            Ok(read) if read == to.len() => Ok(()),
            // A short read can also mean that the file was truncated. Treating that as a cache miss would
            // make the caller retry forever.
            Ok(_) if self.file.metadata()?.len() < from + to.len() as u64 => Err(truncated()),
            // Some or all pages are not cached. Ask the kernel to read them in the background.
            Ok(_) | Err(Errno::AGAIN) => {
                fadvise(&self.file, from, NonZeroU64::new(to.len() as u64), Advice::WillNeed)?;
                Err(io::ErrorKind::WouldBlock.into())
            }
            // This file system (overlayfs, NFS) does not support non-blocking reads, so fall back to a
            // blocking one.
            Err(Errno::OPNOTSUPP) => self.read(to, from),
            Err(error) => Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_truncated_while_open_is_damaged_and_not_loading() {
        let directory = tempfile::tempdir().unwrap();
        let mut file = Directory::open(directory.path()).unwrap().create("a").unwrap();
        file.append(&[7; 8_192]).unwrap();
        for length in [6_000, 0] {
            file.file.set_len(length).unwrap();
            let error = file.read_cached(&mut [0; 4_096], 4_096).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
        }
    }

    #[test]
    fn appending_continues_at_the_given_length_only_if_the_file_has_that_much() {
        let directory = tempfile::tempdir().unwrap();
        let mut storage = Directory::open(directory.path()).unwrap();
        assert_eq!(storage.open_for_append("a", 1).unwrap_err().kind(), io::ErrorKind::NotFound);
        storage.open_for_append("a", 0).unwrap().append(b"abcde").unwrap();
        storage.open_for_append("a", 2).unwrap().append(b"x").unwrap();
        assert_eq!(storage.open_for_append("a", 4).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
        assert_eq!(std::fs::read(directory.path().join("a")).unwrap(), b"abx");
    }

    #[test]
    fn a_directory_has_one_user_at_a_time() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("ids");
        let first = Directory::open(&path).unwrap();
        assert_eq!(Directory::open(&path).unwrap_err().kind(), io::ErrorKind::WouldBlock);
        drop(first);
        Directory::open(&path).unwrap();
    }

    #[test]
    fn what_was_written_is_read_from_memory_or_soon_after() {
        let directory = tempfile::tempdir().unwrap();
        let mut storage = Directory::open(directory.path()).unwrap();
        let mut file = storage.create("a").unwrap();
        file.append(&[7; 8_192]).unwrap();
        file.sync().unwrap();
        storage.rename("a", "b").unwrap();
        assert_eq!(storage.names().unwrap(), ["b"]);
        let file = storage.open("b").unwrap();
        let mut bytes = [0; 4_096];
        let mut read = || match file.read_cached(&mut bytes, 4_096) {
            Ok(()) => true,
            Err(error) => {
                assert_eq!(error.kind(), io::ErrorKind::WouldBlock);
                false
            }
        };
        while !read() {
            std::thread::yield_now();
        }
        assert_eq!(bytes, [7; 4_096]);
        assert!(file.read(&mut bytes, 4_097).is_err());
        storage.remove("b").unwrap();
        assert_eq!(storage.names().unwrap(), [""; 0]);
    }
}
