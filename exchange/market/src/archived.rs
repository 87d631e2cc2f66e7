//! Frees the disk of the beginning of a derived file. The file keeps its length and its offsets, so its writer and its readers go on.
//!
//! What is removed was copied before to the same offsets of a file of the same name in `archive/` beside it, if there is such a
//! directory. That may be a link to another disk. [`read`] takes the bytes from wherever they are.

use archive::{EarlierArchive, link_archive};
use rustix::fs::{FallocateFlags, SeekFrom, fallocate, seek};
use rustix::io::Errno;
use std::fs::{File, OpenOptions};
use std::io::{self, BufReader, ErrorKind, Read, Seek};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use wire::Nanos;

/// The directory for the beginnings of the files beside it.
pub const ARCHIVE: &str = "archive";
/// Whole blocks are removed: a multiple of the blocks of every file system.
pub const BLOCK_LEN: u64 = 64 << 10;
/// Bytes that are copied at once.
const COPIED_LEN: u64 = 1 << 20;
/// A record's time is not credible if it is this much later than the last write to its file.
const MAX_CLOCK_LEAD: Nanos = Nanos(86_400 * Nanos::SECOND.0);

/// Records of fixed length in the order of their times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimedRecords {
    /// Bytes of a record.
    pub len: u64,
    /// Offset of its time, in nanoseconds as a little-endian number of 64 bits.
    pub time_at: u64,
}

/// The file with the removed beginning of this one, whether it exists or not.
#[must_use]
pub fn path_of(path: &Path) -> PathBuf {
    let beside = path.parent().unwrap_or(Path::new(""));
    beside.join(ARCHIVE).join(path.file_name().unwrap_or_default())
}

/// Lets the beginnings of the files in this directory move to `name` in `root`, usually on another disk. A second call changes
/// nothing.
///
/// # Errors
/// `root` or the archive is missing, which may mean that its disk is not mounted; or another root is linked.
pub fn link(directory: &Path, root: &Path, name: &Path) -> io::Result<()> {
    let linked = link_archive(&directory.join(ARCHIVE), root, name, EarlierArchive::Continue);
    linked.map(drop).map_err(io::Error::other)
}

/// The offset of the first byte that is still in the file.
pub(crate) fn first_kept(file: &File) -> io::Result<u64> {
    match seek(file, SeekFrom::Data(0)) {
        Ok(begin) => Ok(begin),
        // Everything was removed, or nothing was written.
        Err(Errno::NXIO) => Ok(file.metadata()?.len()),
        // This file system has no holes.
        Err(Errno::INVAL | Errno::OPNOTSUPP) => Ok(0),
        Err(errno) => Err(errno.into()),
    }
}

/// The offset of the first byte that can be read, from the file or from its archive.
///
/// # Errors
/// The file cannot be opened.
pub fn first_readable(path: &Path) -> io::Result<u64> {
    if path_of(path).is_file() { Ok(0) } else { first_kept(&File::open(path)?) }
}

/// Reads from an offset on, from the file or from its archive.
///
/// # Errors
/// [`ErrorKind::NotFound`] if the bytes were removed and are not in the archive, or that is not there; or a file cannot be read.
pub fn read(path: &Path, to: &mut [u8], from: u64) -> io::Result<()> {
    read_open(&File::open(path)?, path, to, from)
}

pub(crate) fn read_open(file: &File, path: &Path, to: &mut [u8], from: u64) -> io::Result<()> {
    file.read_exact_at(to, from)?;
    // This is checked after the reading, since another thread may have removed the bytes meanwhile.
    let removed = first_kept(file)?.saturating_sub(from).min(to.len() as u64);
    if removed > 0 {
        let removed = usize::try_from(removed).map_err(io::Error::other)?;
        File::open(path_of(path))?.read_exact_at(&mut to[..removed], from)?;
    }
    Ok(())
}

/// Overwrites bytes where [`read`] finds them. They must not span the beginning of what the file keeps.
///
/// # Errors
/// A file cannot be written.
pub fn overwrite(path: &Path, bytes: &[u8], at: u64) -> io::Result<()> {
    let is_removed = at < first_kept(&File::open(path)?)?;
    let file =
        OpenOptions::new().write(true).open(if is_removed { path_of(path) } else { path.to_owned() })?;
    file.write_all_at(bytes, at)?;
    file.sync_data()
}

/// Removes whole blocks before an offset. Call it in a thread that may block.
///
/// # Errors
/// The archive is not there although it is linked, or has no room; or the file system cannot remove a part of a file. Nothing is
/// lost.
pub fn remove_beginning(path: &Path, upto: u64) -> io::Result<()> {
    let file = OpenOptions::new().read(true).write(true).open(path)?;
    // The last block stays, so that a file never looks empty.
    let last = file.metadata()?.len().saturating_sub(1);
    let (begin, upto) = (first_kept(&file)?, upto.min(last) / BLOCK_LEN * BLOCK_LEN);
    if upto <= begin {
        return Ok(());
    }
    let archived = path_of(path);
    let archive = archived.parent().unwrap_or(Path::new(""));
    if archive.is_dir() {
        copy(&file, &archived, begin, upto)?;
        File::open(archive)?.sync_all()?;
    } else if archive.is_symlink() {
        let text = format!("the archive {} is not there: is its disk mounted?", archive.display());
        return Err(io::Error::new(ErrorKind::NotFound, text));
    }
    fallocate(&file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, 0, upto)?;
    Ok(())
}

fn copy(from: &File, to: &Path, begin: u64, end: u64) -> io::Result<()> {
    let to = OpenOptions::new().write(true).create(true).truncate(false).open(to)?;
    let mut buffer = vec![0; usize::try_from(COPIED_LEN).map_err(io::Error::other)?];
    let mut at = begin;
    while at < end {
        let part = usize::try_from((end - at).min(COPIED_LEN)).map_err(io::Error::other)?;
        from.read_exact_at(&mut buffer[..part], at)?;
        to.write_all_at(&buffer[..part], at)?;
        at += part as u64;
    }
    to.sync_all()
}

/// Removes the records before a time from a file of such records. The newest of them stays, because it
/// proves to readers that nothing after it was removed.
///
/// Every record is read before it is removed. A binary search would take one damaged record for the age of all
/// records before it, and a page of zeros could then delete half of a young history.
///
/// # Errors
/// As of [`remove_beginning`].
pub fn remove_records(path: &Path, records: TimedRecords, before: Nanos) -> io::Result<()> {
    let file = File::open(path)?;
    let metadata = file.metadata()?;
    let written = u64::try_from(metadata.mtime()).map_or(u64::MAX, |at| at.saturating_mul(Nanos::SECOND.0));
    let first = first_kept(&file)?.div_ceil(records.len);
    let mut reader = BufReader::with_capacity(BLOCK_LEN as usize, file);
    reader.seek(io::SeekFrom::Start(first * records.len))?;
    let (mut record, mut newest_old) = (vec![0; records.len as usize], first);
    for number in first..metadata.len() / records.len {
        reader.read_exact(&mut record)?;
        let time = record[records.time_at as usize..].first_chunk().ok_or(ErrorKind::InvalidInput)?;
        // A record without a credible time is removed only if an old record follows it. It may be damaged,
        // be a placeholder, or date from a clock that ran ahead.
        match u64::from_le_bytes(*time) {
            0 => {}
            time if time < before.0 => newest_old = number,
            time if time > written.saturating_add(MAX_CLOCK_LEAD.0) => {}
            _ => break,
        }
    }
    remove_beginning(path, newest_old * records.len)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORDS: TimedRecords = TimedRecords { len: 24, time_at: 8 };

    /// Records with the times 0, 10, 20, ...
    fn records(count: u64) -> Vec<u8> {
        (0..count).flat_map(|number| [!number, 10 * number, number].map(u64::to_le_bytes)).flatten().collect()
    }

    #[test]
    fn old_records_leave_the_disk_and_are_read_from_the_archive() {
        for has_archive in [true, false] {
            let dir = tempfile::tempdir().expect("a directory");
            let path = dir.path().join("trades-1");
            if has_archive {
                std::fs::create_dir(dir.path().join(ARCHIVE)).expect("it is created");
            }
            let all = records(100_000);
            std::fs::write(&path, &all).expect("it is written");
            File::open(&path).and_then(|file| file.sync_all()).expect("it is synced");
            let mut blocks = std::fs::metadata(&path).expect("it is there").blocks();
            for before in [400_000, 400_001, 700_000] {
                remove_records(&path, RECORDS, Nanos(before)).expect("they are removed");
                let kept = first_kept(&File::open(&path).expect("it opens")).expect("it is known");
                let border = before.div_ceil(10) * RECORDS.len;
                assert!((border - BLOCK_LEN..=border).contains(&kept), "{kept} of {border}");
                let now = std::fs::metadata(&path).expect("it is there");
                assert!(now.blocks() <= blocks && now.len() == all.len() as u64);
                blocks = now.blocks();
                let mut found = vec![0; all.len()];
                let whole = read(&path, &mut found, 0);
                if has_archive {
                    whole.expect("the archive has the rest");
                    assert!(found == all, "the bytes are the same");
                    assert_eq!(first_readable(&path).expect("it is known"), 0);
                } else {
                    assert_eq!(whole.map_err(|error| error.kind()), Err(ErrorKind::NotFound));
                    assert_eq!(first_readable(&path).expect("it is known"), kept);
                }
                let from = usize::try_from(kept).expect("it is short");
                read(&path, &mut found[from..], kept).expect("it is there");
                assert!(found[from..] == all[from..]);
            }
            assert!(blocks * 512 < all.len() as u64 / 2, "the disk has room again");
        }
    }

    #[test]
    fn damage_neither_removes_young_records_nor_keeps_old_ones() {
        // The damaged page is in the middle. As a time, its bytes read as 0, as old, or as the far future.
        for damage in [0, 1, u64::MAX] {
            let dir = tempfile::tempdir().expect("a directory");
            let (path, mut all) = (dir.path().join("trades-1"), records(100_000));
            all[1_198_080..][..4_096].as_chunks_mut().0.fill(damage.to_le_bytes());
            std::fs::write(&path, &all).expect("it is written");
            for before in [100, 700_000] {
                remove_records(&path, RECORDS, Nanos(before)).expect("they are removed");
                let expected = before / 10 * RECORDS.len / BLOCK_LEN * BLOCK_LEN;
                assert_eq!(first_readable(&path).expect("it is known"), expected, "{damage}");
            }
        }
    }

    #[test]
    fn nothing_is_removed_while_the_archive_is_not_mounted() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("feed.itch");
        std::fs::write(&path, records(50_000)).expect("it is written");
        std::os::unix::fs::symlink(dir.path().join("nowhere"), dir.path().join(ARCHIVE))
            .expect("it is linked");
        let refused = remove_beginning(&path, 1 << 20).expect_err("the archive is not there");
        assert!(refused.to_string().contains("mounted"), "{refused}");
        assert_eq!(first_readable(&path).expect("it is known"), 0);
    }
}
