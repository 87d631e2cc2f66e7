//! Reads a file from the disk, not from the page cache.

use rustix::fs::{Advice, OFlags, fadvise};
use rustix::io::Errno;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::num::NonZeroU64;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

/// Direct reads need buffers and offsets with this alignment, in bytes.
pub(crate) const ALIGNMENT: usize = 4096;

/// An open file.
#[derive(Debug)]
pub(crate) struct DiskReader {
    file: File,
    /// Whether reads bypass the cache (`O_DIRECT`). Otherwise the cached pages are dropped before each read.
    is_direct: bool,
}

impl DiskReader {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let direct = i32::try_from(OFlags::DIRECT.bits()).expect("a flag of open");
        // Some file systems refuse `O_DIRECT` when a file is opened, others only when it is read. A first page
        // that the disk cannot read is no such refusal: dropping it from the cache would lose its only copy.
        let mut probe = vec![0; 2 * ALIGNMENT];
        let reads_directly = |file: &File| match file.read_at(&mut aligned(&mut probe)[..ALIGNMENT], 0) {
            Ok(_) => true,
            Err(error) => Errno::from_io_error(&error) == Some(Errno::IO),
        };
        match File::options().read(true).custom_flags(direct).open(path).ok().filter(reads_directly) {
            Some(file) => Ok(Self { file, is_direct: true }),
            None => Ok(Self { file: File::open(path)?, is_direct: false }),
        }
    }

    /// Reads from this offset, which is aligned: as many bytes as the buffer has, less [`ALIGNMENT`].
    pub(crate) fn read<'a>(&self, buffer: &'a mut [u8], at: u64) -> io::Result<&'a [u8]> {
        let len = buffer.len() - ALIGNMENT;
        if !self.is_direct {
            // This drops clean pages only, and synced pages are clean.
            fadvise(&self.file, at, NonZeroU64::new(len as u64), Advice::DontNeed)?;
        }
        let buffer = &mut aligned(buffer)[..len];
        let read = fill(&self.file, buffer, at)?;
        Ok(&buffer[..read])
    }
}

/// The part of a buffer that begins at an aligned address.
pub(crate) fn aligned(buffer: &mut [u8]) -> &mut [u8] {
    let skip = buffer.as_ptr().align_offset(ALIGNMENT);
    &mut buffer[skip..]
}

/// Reads until the buffer is full or the file ends. The unaligned rest of a file comes with one read.
pub(crate) fn fill(file: &File, buffer: &mut [u8], at: u64) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        match file.read_at(&mut buffer[filled..], at + filled as u64) {
            Ok(0) => break,
            Ok(read) => {
                filled += read;
                if !filled.is_multiple_of(ALIGNMENT) {
                    break;
                }
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}
