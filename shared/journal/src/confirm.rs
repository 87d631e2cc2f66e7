//! Verifies that data left in the page cache by an earlier process has reached the disk, by syncing it and
//! reading it back with direct I/O.
//!
//! After a failed sync, Linux marks the unwritten pages as clean. They are served from the cache but never
//! written, and a later sync reports no error. A direct read returns their old content or, on newer kernels,
//! an error. A journal can therefore look intact through the cache while it is damaged on disk. This module
//! rewrites such data from the cached copy.

use crate::disk_reader::{ALIGNMENT, DiskReader, fill};
use crate::error::{JournalError, io_at};
use crate::watermark::{self, ARCHIVED, SYNCED};
use crate::{files, seals};
use std::fs::File;
use std::io::{self};
use std::path::{Path, PathBuf};

/// Number of bytes compared at once.
const COMPARE_LEN: usize = 1 << 20;

/// Syncs the journal files that may hold unsynced data, and compares their cached contents with the disk. A
/// difference reveals an earlier failed sync. That failure is recorded in the `SYNCED` file, because other
/// pages may have been lost from both cache and disk.
///
/// # Errors
/// The data cannot be written to disk. This failure is also recorded for the next process.
pub(crate) fn confirm(dir: &Path, synced: Option<u64>) -> Result<(), JournalError> {
    for path in unconfirmed(dir, synced.unwrap_or(0))? {
        confirm_file(&path, &|| watermark::note_failed_sync(dir)).map_err(|error| {
            watermark::note_failed_sync(dir);
            io_at("sync", &path)(error)
        })?;
    }
    Ok(())
}

/// Lists the files that may hold unsynced data: the segment containing record `synced`, all later segments,
/// and the small files that record how far the journal is synced and archived, and the hashes (seals) of its
/// full segments.
fn unconfirmed(dir: &Path, synced: u64) -> Result<Vec<PathBuf>, JournalError> {
    let segments = files::list(dir)?;
    let confirmed = segments.partition_point(|(first, _)| *first <= synced).saturating_sub(1);
    let segments = segments.into_iter().skip(confirmed).map(|(_, path)| path);
    let beside = [SYNCED.name, ARCHIVED.name, seals::NAME].map(|name| dir.join(name));
    Ok(segments.chain(beside.into_iter().filter(|path| path.is_file())).collect())
}

/// Syncs one file and compares it with the disk. On a mismatch, calls `differs` and rewrites the file into
/// new blocks, because the file system may be wrong about whether the old blocks were written.
fn confirm_file(path: &Path, differs: &dyn Fn()) -> io::Result<()> {
    File::open(path)?.sync_data()?;
    let found = compare_with_disk(path)?;
    if !found.differs {
        return Ok(());
    }
    differs();
    if found.is_unreadable {
        // Part of the file is unreadable, so it cannot be rewritten. The journal scan that follows reports
        // the damage.
        return Ok(());
    }
    files::replace_by_copy(path)?;
    if !compare_with_disk(path)?.differs {
        return Ok(());
    }
    Err(io::Error::other("the disk confirmed a write, but returns other data"))
}

/// How the cached contents of a file relate to the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Comparison {
    /// The cache has data for which the disk returns other bytes, or an error.
    differs: bool,
    /// Some data cannot be read from either the cache or the disk.
    is_unreadable: bool,
}

fn compare_with_disk(path: &Path) -> io::Result<Comparison> {
    let (cached, disk) = (File::open(path)?, DiskReader::open(path)?);
    let mut buffer = vec![0; COMPARE_LEN + ALIGNMENT];
    Ok(compare(|to, at| fill(&cached, to, at), |expected, at| Ok(disk.read(&mut buffer, at)? == expected)))
}

/// Reads a file in chunks through the page cache, and checks each chunk against the disk with `disk_holds`.
fn compare(
    mut read_cached: impl FnMut(&mut [u8], u64) -> io::Result<usize>,
    mut disk_holds: impl FnMut(&[u8], u64) -> io::Result<bool>,
) -> Comparison {
    let (mut found, mut cached, mut at) = (Comparison::default(), vec![0; COMPARE_LEN], 0);
    loop {
        match read_cached(&mut cached, at) {
            Ok(0) => return found,
            Ok(read) => {
                found.differs = found.differs || !disk_holds(&cached[..read], at).unwrap_or(false);
                at += read as u64;
            }
            Err(_) => return Comparison { is_unreadable: true, ..found },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_any_length_is_read_from_the_disk_as_it_was_written() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        for length in
            [0, 20, 96, 4096, 5000, COMPARE_LEN - 1, COMPARE_LEN, COMPARE_LEN + 4096, 2 * COMPARE_LEN + 7]
        {
            let bytes: Vec<u8> = (0..length).map(|at| (at * 7 % 251) as u8).collect();
            std::fs::write(&path, &bytes).unwrap();
            confirm_file(&path, &|| panic!("{length} bytes differ")).unwrap();
            let (disk, mut buffer) = (DiskReader::open(&path).unwrap(), vec![0; COMPARE_LEN + ALIGNMENT]);
            let first = disk.read(&mut buffer, 0).unwrap();
            assert!(first == &bytes[..length.min(COMPARE_LEN)], "{length} bytes");
        }
    }

    #[test]
    fn cached_data_that_the_disk_cannot_read_differs() {
        // Simulates a file of three chunks. `cache` and `disk` select the chunk, if any, whose cached or
        // direct read fails.
        let with_errors_in = |cache: Option<u64>, disk: Option<u64>| {
            let check = |bad: Option<u64>, at: u64| {
                if bad == Some(at / COMPARE_LEN as u64) {
                    Err(io::Error::from(rustix::io::Errno::IO))
                } else {
                    Ok(())
                }
            };
            let length = |at: u64| if at < 3 * COMPARE_LEN as u64 { COMPARE_LEN } else { 0 };
            let found = compare(
                |_, at| check(cache, at).map(|()| length(at)),
                |_, at| check(disk, at).map(|()| true),
            );
            (found.differs, found.is_unreadable)
        };
        assert_eq!(with_errors_in(None, None), (false, false));
        assert_eq!(with_errors_in(None, Some(1)), (true, false));
        assert_eq!(with_errors_in(Some(1), Some(1)), (false, true));
        assert_eq!(with_errors_in(Some(2), Some(0)), (true, true));
    }

    #[test]
    fn only_files_with_unconfirmed_data_are_compared() {
        let dir = tempfile::tempdir().unwrap();
        for first in [1, 11, 21, 31] {
            std::fs::write(files::segment_path(dir.path(), first), b"").unwrap();
        }
        std::fs::write(dir.path().join("seals"), b"").unwrap();
        let names = |synced| -> Vec<String> {
            let found = unconfirmed(dir.path(), synced).unwrap();
            let name =
                |path: &PathBuf| path.file_stem().unwrap().to_str().unwrap().trim_start_matches('0').into();
            found.iter().map(name).collect()
        };
        assert_eq!(names(0), ["1", "11", "21", "31", "seals"]);
        assert_eq!(names(20), ["11", "21", "31", "seals"]);
        assert_eq!(names(21), ["21", "31", "seals"]);
        assert_eq!(names(99), ["31", "seals"]);
    }
}
