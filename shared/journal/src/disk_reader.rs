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

/// A file opened for reads that bypass the page cache.
#[derive(Debug)]
pub(crate) struct DiskReader {
    file: File,
    /// Whether reads bypass the cache (`O_DIRECT`). Otherwise the cached pages are dropped before each read.
    is_direct: bool,
}

impl DiskReader {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let direct = i32::try_from(OFlags::DIRECT.bits()).expect("a flag of open");
        // Test `O_DIRECT` with a read, because some file systems accept the flag on open and reject it only
        // when reading. Do not take `EIO` to mean that it is unsupported. The fallback forces disk reads by
        // evicting pages from the cache, and after a disk error the cache may hold the only good copy.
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

    /// Reads up to `buffer.len()` minus [`ALIGNMENT`] bytes from the aligned offset `at`. The spare bytes are
    /// used to align the buffer.
    pub(crate) fn read<'a>(&self, buffer: &'a mut [u8], at: u64) -> io::Result<&'a [u8]> {
        let len = buffer.len() - ALIGNMENT;
        if !self.is_direct {
            // Evict the range to force a disk read. Only clean pages are evicted, which includes all synced
            // ones.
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

/// Reads until the buffer is full or the file ends. A read of unaligned length is taken as the end of the
/// file.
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
