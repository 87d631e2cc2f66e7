//! One append-only sequence of bytes in a store.
//!
//! A stream lies in *extents*, ranges of the store's address space. Each extent is as large as all earlier ones together,
//! up to a limit. A customer with little history thus takes little space, and a long stream is still read sequentially.

use crate::volumes::{Garbage, SUM_LEN, Volumes, block_offset, sum_offset};
use crate::{BLOCK_LEN, archived, lock};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::{Arc, Mutex};

const FIRST_EXTENT_LEN: u64 = 16 << 10;
const MAX_EXTENT_LEN: u64 = 64 << 20;
/// The size of the buffer for copies.
pub(crate) const COPIED_LEN: u64 = 1 << 20;

/// The offsets of the extent that contains `offset`.
fn extent_around(offset: u64) -> Range<u64> {
    if offset < FIRST_EXTENT_LEN {
        return 0..FIRST_EXTENT_LEN;
    }
    let len = MAX_EXTENT_LEN.min(1 << offset.ilog2());
    offset / len * len..(offset / len + 1) * len
}

/// Divides a range of offsets at the borders of extents.
fn parts(range: Range<u64>) -> impl Iterator<Item = Range<u64>> {
    let from = move |start: u64| (start < range.end).then(|| start..range.end.min(extent_around(start).end));
    std::iter::successors(from(range.start), move |part| from(part.end))
}

/// The indices of `part` in a buffer that begins at offset `start`.
pub(crate) const fn within(part: &Range<u64>, start: u64) -> Range<usize> {
    (part.start - start) as usize..(part.end - start) as usize
}

/// What the catalog stores about a stream. All numbers but the addresses are offsets in the stream.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Layout {
    /// The address of each extent, by its first offset.
    extents: BTreeMap<u64, u64>,
    /// The bytes before this offset were never written, because the owner began from another node's checkpoint.
    start: u64,
    /// Retention has removed the bytes before this offset for good.
    readable: u64,
    /// The bytes from `readable` up to this offset are in the archive.
    kept: u64,
    end: u64,
}

impl Layout {
    fn address(&self, offset: u64) -> Option<u64> {
        let start = extent_around(offset).start;
        Some(self.extents.get(&start)? + offset - start)
    }

    /// The addresses of those offsets that lie in an extent.
    fn addresses(&self, offsets: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        parts(offsets)
            .filter_map(|part| self.address(part.start).map(|first| first..first + part.end - part.start))
    }

    /// The addresses that the stream needs on the store's own disk.
    pub(crate) fn used_addresses(&self) -> impl Iterator<Item = Range<u64>> {
        self.addresses(self.kept..extent_around(self.end).end)
    }
}

#[derive(Debug)]
pub(crate) struct Shared {
    volumes: Arc<Volumes>,
    pub(crate) layout: Mutex<Layout>,
}

impl Drop for Shared {
    /// Neither a store nor a reader has the stream any more.
    fn drop(&mut self) {
        let layout = lock(&self.layout);
        let all = layout.addresses(0..layout.end);
        lock(&self.volumes.garbage)
            .extend(all.map(|addresses| Garbage { addresses, includes_archive: true }));
    }
}

/// A handle to a stream. It stays readable after its store has replaced it with another of the same name.
#[derive(Clone, Debug)]
pub struct Stream(pub(crate) Arc<Shared>);

impl Stream {
    pub(crate) fn new(volumes: &Arc<Volumes>, layout: Layout) -> Self {
        Self(Arc::new(Shared { volumes: Arc::clone(volumes), layout: Mutex::new(layout) }))
    }

    /// The offsets that were written, including those that retention has since removed.
    #[must_use]
    pub fn written(&self) -> Range<u64> {
        let layout = lock(&self.0.layout);
        layout.start..layout.end
    }

    /// The first offset that retention has left on the store's own disk.
    #[must_use]
    pub fn first_kept(&self) -> u64 {
        lock(&self.0.layout).kept
    }

    /// The first offset that retention has left readable, in the store or in its archive.
    #[must_use]
    pub fn first_readable(&self) -> u64 {
        let (readable, kept, last_archived) = {
            let layout = lock(&self.0.layout);
            (
                layout.readable,
                layout.kept,
                (layout.readable < layout.kept).then(|| layout.address(layout.kept - 1)),
            )
        };
        let has_file = |address| self.0.volumes.archive_path(address).is_file();
        if last_archived.flatten().is_some_and(has_file) { readable } else { kept }
    }

    /// Whether removed bytes may be in an archive whose disk is not mounted.
    #[must_use]
    pub fn is_archive_missing(&self) -> bool {
        self.0.volumes.is_archive_missing()
    }

    fn address(&self, offset: u64) -> io::Result<u64> {
        lock(&self.0.layout).address(offset).ok_or_else(|| ErrorKind::UnexpectedEof.into())
    }

    fn address_or_allocate(&self, offset: u64) -> u64 {
        let (extent, mut layout) = (extent_around(offset), lock(&self.0.layout));
        let allocate = || self.0.volumes.allocate(extent.end - extent.start);
        *layout.extents.entry(extent.start).or_insert_with(allocate) + offset - extent.start
    }

    /// Fills `to` from an offset on, without verifying it.
    ///
    /// # Errors
    /// [`ErrorKind::NotFound`] if the bytes were removed and are not in the archive, [`ErrorKind::UnexpectedEof`] if they
    /// were never written, or any read error.
    pub fn read(&self, to: &mut [u8], from: u64) -> io::Result<()> {
        let (volumes, end) = (&self.0.volumes, from + to.len() as u64);
        for part in parts(from.max(self.first_kept())..end) {
            let address = self.address(part.start)?;
            volumes.at(address)?.blocks.read_exact_at(&mut to[within(&part, from)], block_offset(address))?;
        }
        // Look at the layout after reading, because retention may have removed the bytes during the read.
        let (readable, kept, written) = {
            let layout = lock(&self.0.layout);
            (layout.readable, layout.kept, layout.end)
        };
        if from < readable {
            return Err(io::Error::new(ErrorKind::NotFound, "the bytes were removed without an archive"));
        } else if end > written {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        for part in parts(from..end.min(kept)) {
            let address = self.address(part.start)?;
            File::open(volumes.archive_path(address))?
                .read_exact_at(&mut to[within(&part, from)], block_offset(address))?;
        }
        Ok(())
    }

    /// Writes bytes at an offset. After a restart, the stream may hold them already. If it holds others, those come from
    /// another history or release, and everything from this offset on is discarded first.
    ///
    /// # Errors
    /// The volume cannot be written.
    pub fn write(&self, bytes: &[u8], from: u64) -> io::Result<()> {
        let (end, written) = (from + bytes.len() as u64, self.written());
        if from < written.end && !self.holds(&bytes[..within(&(from..end.min(written.end)), from).end], from)
        {
            self.truncate(from)?;
        }
        self.overwrite(bytes, from)?;
        let mut layout = lock(&self.0.layout);
        layout.start = if from > layout.end { from } else { layout.start.min(from) };
        layout.end = layout.end.max(end);
        Ok(())
    }

    /// Writes bytes without regard to what the stream holds, and leaves its length and checksums as they are.
    ///
    /// # Errors
    /// The volume cannot be written.
    pub fn overwrite(&self, bytes: &[u8], from: u64) -> io::Result<()> {
        parts(from..from + bytes.len() as u64).try_for_each(|part| {
            let address = self.address_or_allocate(part.start);
            self.0
                .volumes
                .at(address)?
                .blocks
                .write_all_at(&bytes[within(&part, from)], block_offset(address))
        })
    }

    fn holds(&self, bytes: &[u8], from: u64) -> bool {
        let mut existing = vec![0; bytes.len()];
        from >= self.first_kept() && self.read(&mut existing, from).is_ok() && existing == bytes
    }

    /// Discards the bytes from an offset on, and their checksums. The shorter length is durable only after the next sync,
    /// so the checksums are erased at once: an older checkpoint must not recognise the stream as its own.
    fn truncate(&self, offset: u64) -> io::Result<()> {
        let stale: Vec<_> = {
            let mut layout = lock(&self.0.layout);
            let stale = layout.addresses(offset..layout.end).collect();
            (layout.readable, layout.kept, layout.end) =
                (layout.readable.min(offset), layout.kept.min(offset), offset);
            stale
        };
        for addresses in stale {
            let blocks = addresses.end.div_ceil(BLOCK_LEN) - addresses.start / BLOCK_LEN;
            let zeros = vec![0; (blocks * SUM_LEN) as usize];
            self.0.volumes.at(addresses.start)?.sums.write_all_at(&zeros, sum_offset(addresses.start))?;
            // On a file system without holes, the stale bytes stay until they are overwritten.
            _ = self.0.volumes.free(&Garbage { addresses, includes_archive: false });
        }
        Ok(())
    }

    /// Stores the checksums of the written blocks from number `first` on.
    pub(crate) fn write_sums(&self, sums: &[u8], first: u64) -> io::Result<()> {
        self.for_sums(first, sums.len(), |file, part, offset| file.write_all_at(&sums[part], offset))
    }

    pub(crate) fn read_sums(&self, to: &mut [u8], first: u64) -> io::Result<()> {
        self.for_sums(first, to.len(), |file, part, offset| file.read_exact_at(&mut to[part], offset))
    }

    /// Calls `access` for each contiguous part of `len` bytes of checksums, which begin at block `first`.
    fn for_sums(
        &self,
        first: u64,
        len: usize,
        mut access: impl FnMut(&File, Range<usize>, u64) -> io::Result<()>,
    ) -> io::Result<()> {
        parts(first * BLOCK_LEN..(first + len as u64 / SUM_LEN) * BLOCK_LEN).try_for_each(|part| {
            let (address, sums) =
                (self.address(part.start)?, part.start / BLOCK_LEN * SUM_LEN..part.end / BLOCK_LEN * SUM_LEN);
            access(&self.0.volumes.at(address)?.sums, within(&sums, first * SUM_LEN), sum_offset(address))
        })
    }

    /// Removes the bytes before an offset, in units of [`archived::BLOCK_LEN`], and never the last byte. If the store has
    /// an archive, they are copied there. The next [`Store::sync`](crate::Store::sync) frees their space.
    ///
    /// # Errors
    /// The linked archive is missing or full. No data is lost.
    pub fn remove_before(&self, offset: u64) -> io::Result<()> {
        let (written, kept) = (self.written(), self.first_kept());
        let upto = offset.min(written.end.saturating_sub(1)) / archived::BLOCK_LEN * archived::BLOCK_LEN;
        if upto <= kept {
            return Ok(());
        }
        let readable = if self.0.volumes.has_archive()? { self.first_readable() } else { upto };
        for from in (kept.max(written.start).max(readable)..upto).step_by(COPIED_LEN as usize) {
            let mut bytes = vec![0; COPIED_LEN.min(upto - from) as usize];
            self.read(&mut bytes, from)?;
            self.write_to_archive(&bytes, from)?;
        }
        let mut layout = lock(&self.0.layout);
        (layout.readable, layout.kept) = (readable, upto);
        let removed =
            layout.addresses(kept..upto).map(|addresses| Garbage { addresses, includes_archive: false });
        lock(&self.0.volumes.garbage).extend(removed);
        Ok(())
    }

    pub(crate) fn write_to_archive(&self, bytes: &[u8], from: u64) -> io::Result<()> {
        parts(from..from + bytes.len() as u64).try_for_each(|part| {
            self.0.volumes.write_to_archive(self.address_or_allocate(part.start), &bytes[within(&part, from)])
        })
    }

    /// Declares that retention has removed the bytes before `archived.start`, and that the archive has those in the range.
    pub(crate) fn set_removed(&self, archived: Range<u64>) {
        let mut layout = lock(&self.0.layout);
        (layout.start, layout.readable, layout.kept) = (0, archived.start, archived.end);
    }
}
