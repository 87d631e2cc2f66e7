//! The journal's two watermark files.
//!
//! `SYNCED` holds the sequence number of the last synced record. An invalid record at or below it is damage,
//! never a torn write. The file is updated after each sync without being synced itself, so after a power cut
//! it may be too low but never too high.
//!
//! `ARCHIVED` holds the last sequence number that may have been archived. Missing records at or below it do
//! not count as damage.
//!
//! `SYNCED` also marks a failed sync. Its block is preallocated and overwritten in place, so the marker
//! reaches the page cache even if the disk rejects writes, and the next process finds it there.

use crate::error::{JournalError, io_at};
use crate::files::write_in_place;
use rustix::fs::{FallocateFlags, fallocate};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

/// Identifies a watermark file: `SYNCED` or `ARCHIVED`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Kind {
    /// Name of the file.
    pub(crate) name: &'static str,
    magic: [u8; 8],
}

pub(crate) const SYNCED: Kind = Kind { name: "SYNCED", magic: *b"LOCKSYNC" };
pub(crate) const ARCHIVED: Kind = Kind { name: "ARCHIVED", magic: *b"LOCKARCH" };
/// Replaces the magic bytes of `SYNCED` after a failed sync. Releases that do not recognise this marker treat
/// the watermark as unknown.
const FAILED: [u8; 8] = *b"LOCKFAIL";
const LEN: usize = 20;
/// The disk space preallocated for a watermark file, in bytes.
const BLOCK: u64 = 4096;

/// An open watermark file.
#[derive(Debug)]
pub(crate) struct Watermark {
    file: File,
    path: PathBuf,
    kind: Kind,
    /// Whether a sync has failed, in this process or an earlier one.
    has_failed: AtomicBool,
}

impl Watermark {
    pub(crate) fn open(dir: &Path, kind: Kind) -> Result<Self, JournalError> {
        let path = dir.join(kind.name);
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .map_err(io_at("open", &path))?;
        if file.metadata().map_err(io_at("look at", &path))?.len() == 0 {
            // Preallocate the file's block, as a best effort. Without it, a full disk merely leaves the
            // watermark stale.
            let _ = write_in_place(&file, dir).and_then(|()| {
                fallocate(&file, FallocateFlags::KEEP_SIZE, 0, BLOCK).map_err(io::Error::from)
            });
        }
        let has_failed = AtomicBool::new(kind.magic == SYNCED.magic && has_failed_sync(dir));
        Ok(Self { file, path, kind, has_failed })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Writes the watermark without syncing it. The 20 bytes lie in one sector, so a crash leaves either the
    /// old or the new value.
    pub(crate) fn write(&self, number: u64) -> io::Result<()> {
        let mut bytes = [0; LEN];
        bytes[..8].copy_from_slice(if self.has_failed() { &FAILED } else { &self.kind.magic });
        bytes[8..16].copy_from_slice(&number.to_le_bytes());
        let crc = crc32fast::hash(&bytes[..16]);
        bytes[16..].copy_from_slice(&crc.to_le_bytes());
        self.file.write_all_at(&bytes, 0)
    }

    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    /// Sets the failed-sync marker. Later watermark updates preserve it until [`Watermark::clear_failure`]
    /// is called.
    pub(crate) fn note_failure(&self, number: u64) {
        self.has_failed.store(true, Ordering::Release);
        // Ignore errors: even if the disk rejects the write, the next process finds the marker in the page
        // cache.
        let _ = self.write(number).and_then(|()| self.sync());
    }

    /// Whether a sync has failed.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Acquire)
    }

    /// Clears the failed-sync marker. The caller must already have handled the possible data loss.
    pub(crate) fn clear_failure(&self, number: u64) -> io::Result<()> {
        self.has_failed.store(false, Ordering::Release);
        self.write(number)?;
        self.sync()
    }
}

/// Sets the failed-sync marker for the journal in `dir`, as a best effort.
pub(crate) fn note_failed_sync(dir: &Path) {
    if let Ok(mark) = Watermark::open(dir, SYNCED) {
        mark.note_failure(read(dir).unwrap_or(0));
    }
}

/// Whether the journal in `dir` has a failed-sync marker that has not been cleared.
pub(crate) fn has_failed_sync(dir: &Path) -> bool {
    bytes_of(dir, SYNCED).is_some_and(|bytes| bytes[..8] == FAILED)
}

/// Reads the sync watermark of the journal in `dir`: the last record known to be on disk. Returns `None` if
/// the file is missing or invalid.
#[must_use]
pub fn read(dir: &Path) -> Option<u64> {
    read_kind(dir, SYNCED)
}

/// Reads the value of a watermark file. Returns `None` if the file is missing or invalid.
pub(crate) fn read_kind(dir: &Path, kind: Kind) -> Option<u64> {
    let bytes = bytes_of(dir, kind)?;
    Some(u64::from_le_bytes(bytes[8..16].try_into().ok()?))
}

/// Reads a watermark file and validates its magic bytes and checksum.
fn bytes_of(dir: &Path, kind: Kind) -> Option<[u8; LEN]> {
    let bytes: [u8; LEN] = std::fs::read(dir.join(kind.name)).ok()?.as_slice().try_into().ok()?;
    let is_known = bytes[..8] == kind.magic || kind.magic == SYNCED.magic && bytes[..8] == FAILED;
    (is_known && bytes[16..] == crc32fast::hash(&bytes[..16]).to_le_bytes()).then_some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_sync_is_recorded_until_it_is_cleared_and_the_number_stays_readable() {
        let dir = tempfile::tempdir().unwrap();
        let mark = Watermark::open(dir.path(), SYNCED).unwrap();
        mark.write(7).unwrap();
        assert!(!has_failed_sync(dir.path()));
        mark.note_failure(7);
        mark.write(9).unwrap();
        assert_eq!((has_failed_sync(dir.path()), read(dir.path())), (true, Some(9)));
        let mark = Watermark::open(dir.path(), SYNCED).unwrap();
        mark.write(10).unwrap();
        assert!(mark.has_failed() && has_failed_sync(dir.path()), "the next process still sees it");
        mark.clear_failure(10).unwrap();
        assert_eq!((has_failed_sync(dir.path()), read(dir.path())), (false, Some(10)));
        note_failed_sync(dir.path());
        assert_eq!((has_failed_sync(dir.path()), read(dir.path())), (true, Some(10)));
    }
}
