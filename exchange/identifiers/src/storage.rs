//! The files of an index: those of a directory, or others for tests.

use rustix::fs::{Advice, FlockOperation, fadvise, flock};
use rustix::io::{Errno, ReadWriteFlags, preadv2};
use std::fs::{File, OpenOptions};
use std::io::{self, IoSliceMut};
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The file by which a process keeps others out of a directory.
const LOCK: &str = "LOCK";

/// A directory for the files of one index.
pub trait IdStorage {
    /// Its files.
    type File: IdFile;

    /// The names of all files.
    ///
    /// # Errors
    /// The system refuses it, as for the other calls.
    fn names(&self) -> io::Result<Vec<String>>;

    /// Creates an empty file, in the place of one that has this name.
    ///
    /// # Errors
    /// The disk is full, or the system refuses it.
    fn create(&mut self, name: &str) -> io::Result<Self::File>;

    /// Opens a file.
    ///
    /// # Errors
    /// There is none, or the system refuses it.
    fn open(&self, name: &str) -> io::Result<Self::File>;

    /// Renames a file, in the place of one that has the new name. When this returns, all names are on the disk, and a
    /// crash before leaves the old name or the new one.
    ///
    /// # Errors
    /// The system refuses it.
    fn rename(&mut self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file. Readers that have it open can still read it.
    ///
    /// # Errors
    /// The system refuses it.
    fn remove(&mut self, name: &str) -> io::Result<()>;
}

/// A file of an index.
pub trait IdFile: Send + Sync {
    /// Writes behind the end.
    ///
    /// # Errors
    /// The disk is full, or the system refuses it.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Returns when everything is on the disk.
    ///
    /// # Errors
    /// The disk has refused something.
    fn sync(&mut self) -> io::Result<()>;

    /// Its length in bytes.
    ///
    /// # Errors
    /// The system refuses it.
    fn length(&self) -> io::Result<u64>;

    /// Reads from an offset on, and waits for the disk.
    ///
    /// # Errors
    /// The file is too short, or the disk cannot be read.
    fn read(&self, to: &mut [u8], from: u64) -> io::Result<()>;

    /// Reads what the system has in memory. For anything else it returns [`io::ErrorKind::WouldBlock`], and has the
    /// system read it meanwhile.
    ///
    /// # Errors
    /// As above, and as for [`IdFile::read`].
    fn read_cached(&self, to: &mut [u8], from: u64) -> io::Result<()>;
}

/// A real directory, which one process uses at a time.
#[derive(Debug)]
pub struct Directory {
    path: PathBuf,
    /// Locked until the directory is dropped.
    _lock: File,
}

impl Directory {
    /// Opens the directory, and creates it if there is none.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`]: another process uses it. Any other: it cannot be written.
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

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        std::fs::rename(self.path.join(from), self.path.join(to))?;
        File::open(&self.path)?.sync_all()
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
            // A truncated file also reads short. Waiting for its pages would never end.
            Ok(_) if self.file.metadata()?.len() < from + to.len() as u64 => {
                Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the file has been truncated"))
            }
            // A page of it is missing, or all of them are.
            Ok(_) | Err(Errno::AGAIN) => {
                fadvise(&self.file, from, NonZeroU64::new(to.len() as u64), Advice::WillNeed)?;
                Err(io::ErrorKind::WouldBlock.into())
            }
            // This file system (overlayfs, NFS) cannot tell.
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
