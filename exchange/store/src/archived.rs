//! Retention for derived files: frees disk space by punching a hole at the start of a file. Its length and
//! offsets stay the same, so its writer and readers can keep running.
//!
//! If an `archive/` directory exists next to the file, the bytes are first copied to a file of the same name
//! there, at the same offsets. The directory may be a symlink to another disk. [`read`] reads from whichever
//! file has the bytes.

use archive::{EarlierArchive, link_archive};
use rustix::fs::{FallocateFlags, SeekFrom, fallocate, seek};
use rustix::io::Errno;
use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The name of the subdirectory that receives the removed prefixes of a directory's files.
pub const ARCHIVE: &str = "archive";
/// The granularity of removal. It is a multiple of every file system's block size.
pub const BLOCK_LEN: u64 = 64 << 10;
/// The size of the copy buffer.
const COPIED_LEN: u64 = 1 << 20;

/// The path of the archive file for `path`. The file need not exist.
#[must_use]
pub fn path_of(path: &Path) -> PathBuf {
    let beside = path.parent().unwrap_or(Path::new(""));
    beside.join(ARCHIVE).join(path.file_name().unwrap_or_default())
}

/// Makes the `archive` subdirectory of `directory` a symlink to `name` under `root`, which is usually on
/// another disk. The call is idempotent.
///
/// # Errors
/// `root` or the archive is missing, perhaps because its disk is not mounted, or the directory is already
/// linked to a different root.
pub fn link(directory: &Path, root: &Path, name: &Path) -> io::Result<()> {
    let linked = link_archive(&directory.join(ARCHIVE), root, name, EarlierArchive::Continue);
    linked.map(drop).map_err(io::Error::other)
}

/// The offset of the first byte that retention has not removed, that is, the end of the hole at the file's
/// start.
pub(crate) fn first_kept(file: &File) -> io::Result<u64> {
    match seek(file, SeekFrom::Data(0)) {
        Ok(begin) => Ok(begin),
        // Everything was removed, or nothing was written.
        Err(Errno::NXIO) => Ok(file.metadata()?.len()),
        // This file system does not support holes, so nothing can have been removed.
        Err(Errno::INVAL | Errno::OPNOTSUPP) => Ok(0),
        Err(errno) => Err(errno.into()),
    }
}

/// The offset of the first byte that can be read, from the file or from its archive.
///
/// # Errors
/// The file cannot be opened.
pub fn first_readable(path: &Path) -> io::Result<u64> {
    let (kept, archived) = (first_kept(&File::open(path)?)?, path_of(path));
    // The archive starts with a hole if bytes were removed before it was linked. It is empty if its first
    // copy has failed.
    let has_archive = archived.metadata().is_ok_and(|found| found.is_file() && found.len() > 0);
    Ok(if has_archive { kept.min(first_kept(&File::open(archived)?)?) } else { kept })
}

/// Fills `to` from offset `from`, reading any removed bytes from the archive.
///
/// # Errors
/// [`ErrorKind::NotFound`] if the bytes were removed and are not in the archive, or any read error.
pub fn read(path: &Path, to: &mut [u8], from: u64) -> io::Result<()> {
    read_open(&File::open(path)?, path, to, from)
}

pub(crate) fn read_open(file: &File, path: &Path, to: &mut [u8], from: u64) -> io::Result<()> {
    file.read_exact_at(to, from)?;
    // Check for the hole after reading, because another thread may have punched it during the read.
    let removed = first_kept(file)?.saturating_sub(from).min(to.len() as u64);
    if removed > 0 {
        let removed = usize::try_from(removed).map_err(io::Error::other)?;
        let archived = File::open(path_of(path))?;
        if from < first_kept(&archived)? {
            return Err(io::Error::new(ErrorKind::NotFound, "the bytes were removed without an archive"));
        }
        archived.read_exact_at(&mut to[..removed], from)?;
    }
    Ok(())
}

/// Overwrites bytes in the file, or in its archive if they were moved there. The range must not straddle the
/// boundary between the two.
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

/// Removes all whole blocks before offset `upto`, archiving them first if there is an archive. Call this from
/// a thread that may block.
///
/// # Errors
/// The linked archive is missing or full, or the file system cannot punch holes. No data is lost in these
/// cases.
pub fn remove_beginning(path: &Path, upto: u64) -> io::Result<()> {
    let file = OpenOptions::new().read(true).write(true).open(path)?;
    // Never remove the file's last block, so that the file always has some data and does not look empty.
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
    punch_hole(&file, 0, upto)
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

pub(crate) fn punch_hole(file: &File, offset: u64, len: u64) -> io::Result<()> {
    Ok(fallocate(file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, offset, len)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    use std::os::unix::fs::MetadataExt;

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
            for border in [960_000, 960_024, 1_680_000] {
                remove_beginning(&path, border).expect("they are removed");
                let kept = first_kept(&File::open(&path).expect("it opens")).expect("it is known");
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
    fn bytes_removed_before_the_archive_was_linked_are_not_found() {
        let dir = tempfile::tempdir().unwrap();
        let (path, all) = (dir.path().join("trades-1"), records(100_000));
        std::fs::write(&path, &all).unwrap();
        remove_beginning(&path, 1 << 20).unwrap();
        std::fs::create_dir(dir.path().join(ARCHIVE)).unwrap();
        remove_beginning(&path, 2 << 20).unwrap();
        assert_eq!(first_readable(&path).unwrap(), 1 << 20);
        let mut found = [0_u8; 24];
        assert_eq!(read(&path, &mut found, 0).unwrap_err().kind(), ErrorKind::NotFound);
        read(&path, &mut found, 1 << 20).unwrap();
        assert!(all[1 << 20..].starts_with(&found));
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
