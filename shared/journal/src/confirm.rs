//! Confirms that data which an earlier process left in the page cache has reached the disk: it is synced, and
//! then read back from the disk.
//!
//! After a failed sync Linux marks the pages that it could not write as clean. It serves them as long as they
//! are cached, a later sync does not report them, and the disk never gets them: a direct read returns their
//! former content or, on newer kernels, an error. So a journal that is verified through the cache can be whole
//! there and damaged on the disk. Such data is written again from the cache, which still has it.

use crate::disk_reader::{ALIGNMENT, DiskReader, fill};
use crate::error::{JournalError, io_at};
use crate::watermark::{self, ARCHIVED, SYNCED};
use crate::{files, seals};
use std::fs::File;
use std::io::{self};
use std::path::{Path, PathBuf};

/// Number of bytes compared at once.
const COMPARE_LEN: usize = 1 << 20;

/// Syncs the files of a journal that may contain unconfirmed data, and compares them with the disk. If the
/// disk lacks anything that the cache shows, a sync has failed, and other pages may be lost in both: that is
/// recorded in the directory.
///
/// # Errors
/// The disk refuses the data. That is recorded too, for the next process.
pub(crate) fn confirm(dir: &Path, synced: Option<u64>) -> Result<(), JournalError> {
    for path in unconfirmed(dir, synced.unwrap_or(0))? {
        confirm_file(&path, &|| watermark::note_failed_sync(dir)).map_err(|error| {
            watermark::note_failed_sync(dir);
            io_at("sync", &path)(error)
        })?;
    }
    Ok(())
}

/// The segment that holds this number, all later ones, and the small files beside them.
fn unconfirmed(dir: &Path, synced: u64) -> Result<Vec<PathBuf>, JournalError> {
    let segments = files::list(dir)?;
    let confirmed = segments.partition_point(|(first, _)| *first <= synced).saturating_sub(1);
    let segments = segments.into_iter().skip(confirmed).map(|(_, path)| path);
    let beside = [SYNCED.name, ARCHIVED.name, seals::NAME].map(|name| dir.join(name));
    Ok(segments.chain(beside.into_iter().filter(|path| path.is_file())).collect())
}

/// Syncs one file. If the disk does not hold all of it, `differs` is called, and the file is written again
/// into new blocks: the file system may wrongly take the old ones for written, or for never written.
fn confirm_file(path: &Path, differs: &dyn Fn()) -> io::Result<()> {
    File::open(path)?.sync_data()?;
    let found = compare_with_disk(path)?;
    if !found.differs {
        return Ok(());
    }
    differs();
    if found.is_unreadable {
        // No whole copy can be made. The following scan of the journal reports the damage.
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
    /// Some data is in neither.
    is_unreadable: bool,
}

fn compare_with_disk(path: &Path) -> io::Result<Comparison> {
    let (cached, disk) = (File::open(path)?, DiskReader::open(path)?);
    let mut buffer = vec![0; COMPARE_LEN + ALIGNMENT];
    Ok(compare(|to, at| fill(&cached, to, at), |expected, at| Ok(disk.read(&mut buffer, at)? == expected)))
}

/// Reads a file piece by piece through the cache, and asks for each piece whether the disk holds it.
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
        // A file of three pieces, of which at most one is unreadable through the cache, and one on the disk.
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
