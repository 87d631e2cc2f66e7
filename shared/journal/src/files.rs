//! File operations in a journal's directory: segment naming, locking and block preallocation.

use crate::error::{JournalError, io_at};
use crate::file_system::FileSystem;
use crate::map::SegmentMap;
use crate::segment::RecordIndex;
use rustix::fs::{FallocateFlags, FlockOperation, IFlags, fallocate, flock, ioctl_getflags, ioctl_setflags};
use rustix::io::Errno;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const LOCK: &str = "LOCK";
const SUFFIX: &str = ".seg";
const SPARE_SUFFIX: &str = ".spare";

/// Path of the segment whose first record has this number.
pub(crate) fn segment_path(dir: &Path, first: u64) -> PathBuf {
    dir.join(format!("{first:020}{SUFFIX}"))
}

/// The journal's subdirectory for archived segments.
pub(crate) const ARCHIVE: &str = "archive";
/// The symlink in `archive/` that points to long-term storage, usually on another disk.
pub(crate) const STORE: &str = "store";

/// Returns the directories that can hold segments: live, archive and long-term store. Segments only move
/// forward through this list, so searching in this order cannot miss one that is being moved.
pub(crate) fn places(dir: &Path) -> [PathBuf; 3] {
    let archive = dir.join(ARCHIVE);
    let store = archive.join(STORE);
    [dir.to_owned(), archive, store]
}

/// Path of the archived segment whose first record has this number, if it exists.
#[must_use]
pub fn archived_segment(dir: &Path, first: u64) -> Option<PathBuf> {
    let [_, archive, store] = places(dir);
    [archive, store].iter().map(|place| segment_path(place, first)).find(|path| path.is_file())
}

/// Path of the segment whose first record has this number, archived or not, if it exists.
pub(crate) fn find_segment(dir: &Path, first: u64) -> Option<PathBuf> {
    places(dir).iter().map(|place| segment_path(place, first)).find(|path| path.is_file())
}

/// Parses the first sequence number from a segment's file name. Returns `None` for other files.
pub(crate) fn first_number(path: &Path) -> Option<u64> {
    let digits = path.file_name()?.to_str()?.strip_suffix(SUFFIX)?;
    if digits.len() == 20 { digits.parse().ok() } else { None }
}

/// Lists a directory's segments as (first sequence number, path), in ascending order. Other files are
/// ignored.
pub(crate) fn list(dir: &Path) -> Result<Vec<(u64, PathBuf)>, JournalError> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).map_err(io_at("list", dir))? {
        let path = entry.map_err(io_at("list", dir))?.path();
        found.extend(first_number(&path).map(|first| (first, path)));
    }
    found.sort_unstable();
    Ok(found)
}

/// Returns the first sequence number of every segment, including archived ones.
pub(crate) fn firsts(dir: &Path) -> Result<BTreeSet<u64>, JournalError> {
    let mut firsts = BTreeSet::new();
    for place in places(dir).iter().filter(|place| place.is_dir()) {
        firsts.extend(list(place)?.into_iter().map(|(first, _)| first));
    }
    Ok(firsts)
}

/// Removes spare segments that an earlier process prepared and did not use.
pub(crate) fn remove_spares(dir: &Path) -> Result<(), JournalError> {
    for entry in std::fs::read_dir(dir).map_err(io_at("list", dir))? {
        let path = entry.map_err(io_at("list", dir))?.path();
        if path.to_str().is_some_and(|name| name.ends_with(SPARE_SUFFIX)) {
            std::fs::remove_file(&path).map_err(io_at("remove", &path))?;
        }
    }
    Ok(())
}

/// Syncs a directory, so that created, renamed and removed names survive a power cut.
pub(crate) fn sync_dir(dir: &Path) -> Result<(), JournalError> {
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(io_at("sync the directory", dir))
}

/// An exclusive lock on a journal's directory.
#[derive(Debug)]
pub(crate) struct Lock {
    file: File,
    /// Device and inode of the directory.
    directory: (u64, u64),
}

impl Drop for Lock {
    /// Unlocks explicitly: a child process that is being spawned holds a copy of the descriptor until its
    /// `exec`.
    fn drop(&mut self) {
        let _ = flock(&self.file, FlockOperation::Unlock);
    }
}

impl Lock {
    pub(crate) fn take(dir: &Path) -> Result<Self, JournalError> {
        let path = dir.join(LOCK);
        let mut file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .map_err(io_at("open", &path))?;
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(Errno::WOULDBLOCK) => {
                let mut holder = String::new();
                let _ = file.read_to_string(&mut holder);
                return Err(JournalError::Locked { path, holder: holder.trim().to_owned() });
            }
            Err(errno) => return Err(io_at("lock", &path)(errno.into())),
        }
        file.set_len(0)
            .and_then(|()| writeln!(file, "process {}", std::process::id()))
            .map_err(io_at("write", &path))?;
        let directory = file_id(dir).map_err(io_at("look at", dir))?;
        Ok(Self { file, directory })
    }

    /// Whether this path still leads to the locked directory.
    pub(crate) fn is_of(&self, dir: &Path) -> bool {
        file_id(dir).is_ok_and(|found| found == self.directory)
    }
}

/// Device and inode of the file at this path.
pub(crate) fn file_id(path: &Path) -> io::Result<(u64, u64)> {
    let found = std::fs::metadata(path)?;
    Ok((found.dev(), found.ino()))
}

/// A preallocated and mapped file that becomes the next segment once it is given a header and renamed.
#[derive(Debug)]
pub(crate) struct SpareSegment {
    pub(crate) path: PathBuf,
    pub(crate) file: Arc<File>,
    pub(crate) map: SegmentMap,
    pub(crate) index: RecordIndex,
    pub(crate) segment_len: u64,
}

impl SpareSegment {
    /// Creates a spare segment and allocates all its blocks, so that a later write through the map cannot run
    /// out of disk space.
    pub(crate) fn prepare(dir: &Path, segment_len: u64, serial: u64) -> Result<Self, JournalError> {
        let path = dir.join(format!("{serial}{SPARE_SUFFIX}"));
        let file = File::options()
            .read(true)
            .write(true)
            .create_new(true)
            .open(&path)
            .map_err(|source| allocation_error(dir, segment_len, "create", &path, source))?;
        let prepared = write_in_place(&file, dir)
            .and_then(|()| allocate(&file, segment_len))
            .and_then(|()| SegmentMap::write(&file));
        match prepared {
            Ok(map) => Ok(Self {
                path,
                file: Arc::new(file),
                map,
                index: RecordIndex::for_segment(segment_len),
                segment_len,
            }),
            Err(source) => {
                let _ = std::fs::remove_file(&path);
                Err(allocation_error(dir, segment_len, "allocate", &path, source))
            }
        }
    }
}

/// Distinguishes a full disk from other errors.
fn allocation_error(
    dir: &Path,
    bytes: u64,
    doing: &'static str,
    path: &Path,
    source: std::io::Error,
) -> JournalError {
    if is_full_disk(&source) {
        return JournalError::NoSpace { dir: dir.into(), bytes };
    }
    io_at(doing, path)(source)
}

/// Whether the disk or the user's quota is full.
pub(crate) fn is_full_disk(error: &std::io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::NOSPC | Errno::DQUOT))
}

/// Disables copy-on-write for an empty file, on file systems that have it. Otherwise each later write needs a
/// free block, and a full disk makes syncs fail.
pub(crate) fn write_in_place(file: &File, dir: &Path) -> io::Result<()> {
    if FileSystem::of(dir)? == FileSystem::Btrfs {
        ioctl_setflags(file, ioctl_getflags(file)? | IFlags::NOCOW)?;
    }
    Ok(())
}

/// Opens a segment for writing, and ensures that all its disk blocks are allocated and not shared with
/// another file. A segment that another program has copied may be sparse, or share blocks with the original.
/// A write through the memory map would then need a new block, and on a full disk would kill the process with
/// SIGBUS.
pub(crate) fn open_to_write(path: &Path) -> Result<File, JournalError> {
    let dir = path.parent().unwrap_or(Path::new("."));
    let open = || File::options().read(true).write(true).open(path).map_err(io_at("open", path));
    let file = open()?;
    let len = file.metadata().map_err(io_at("look at", path))?.len();
    let fail = |source| allocation_error(dir, len, "allocate", path, source);
    if FileSystem::of(dir).map_err(io_at("look at", dir))? == FileSystem::Btrfs {
        if ioctl_getflags(&file).is_ok_and(|flags| flags.contains(IFlags::NOCOW)) {
            return Ok(file);
        }
        replace_by_copy(path).map_err(fail)?;
        return open();
    }
    allocate_holes(&file, len).map_err(fail)?;
    Ok(file)
}

/// Atomically replaces a file with a copy in newly allocated blocks. No process may have the file open.
pub(crate) fn replace_by_copy(path: &Path) -> io::Result<()> {
    let copy = path.with_extension("copy");
    match std::fs::remove_file(&copy) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    copy_allocated(path, &copy)?;
    std::fs::rename(&copy, path)?;
    File::open(path.parent().unwrap_or(Path::new(".")))?.sync_all()
}

fn allocate_holes(file: &File, len: u64) -> io::Result<()> {
    // First fill any holes, then unshare blocks that XFS has reflinked with a copy. Other file systems reject
    // `UNSHARE_RANGE`, which is ignored.
    for flags in [FallocateFlags::empty(), FallocateFlags::UNSHARE_RANGE] {
        loop {
            match fallocate(file, flags, 0, len) {
                Err(Errno::INTR) => {}
                Ok(()) | Err(Errno::OPNOTSUPP | Errno::NOSYS | Errno::INVAL) => break,
                Err(errno) => return Err(errno.into()),
            }
        }
    }
    Ok(())
}

/// Copies a file into preallocated blocks and syncs it. Unlike `std::fs::copy`, this never shares blocks
/// between the two files. `to` must not exist.
///
/// # Errors
/// A system call fails. A partial copy may be left at `to`.
pub fn copy_allocated(from: &Path, to: &Path) -> io::Result<()> {
    let source = File::open(from)?;
    let target = File::options().read(true).write(true).create_new(true).open(to)?;
    write_in_place(&target, to)?;
    let len = source.metadata()?.len();
    if len > 0 {
        allocate(&target, len)?;
    }
    let (mut buffer, mut at) = (vec![0; 1 << 20], 0);
    loop {
        match source.read_at(&mut buffer, at) {
            Ok(0) => return target.sync_all(),
            Ok(read) => {
                target.write_all_at(&buffer[..read], at)?;
                at += read as u64;
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

fn allocate(file: &File, len: u64) -> std::io::Result<()> {
    loop {
        match fallocate(file, FallocateFlags::empty(), 0, len) {
            Ok(()) => return Ok(()),
            Err(Errno::INTR) => {}
            // This file system lacks `fallocate`, so allocate the blocks by writing zeros.
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => break,
            Err(errno) => return Err(errno.into()),
        }
    }
    static ZEROS: [u8; 1 << 16] = [0; 1 << 16];
    let mut at = 0;
    while at < len {
        let part = (len - at).min(ZEROS.len() as u64);
        file.write_all_at(&ZEROS[..usize::try_from(part).expect("at most 64 KiB")], at)?;
        at += part;
    }
    Ok(())
}
