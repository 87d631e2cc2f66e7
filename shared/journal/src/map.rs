//! Memory maps of segments. This is the only `unsafe` code in the crate.
//!
//! The `unsafe` blocks rely on these invariants:
//!
//! - A file is fully allocated before it is mapped, and this crate never shortens one. Every mapped page is
//!   therefore backed by a disk block, and a full disk cannot raise SIGBUS.
//! - Only the process that holds the directory's lock writes. Within it, the journal is the map's sole owner,
//!   so Rust's borrows order its reads (`&`) and writes (`&mut`), including writes made by system calls. The
//!   syncing thread neither reads nor writes through a map.
//! - Other processes that follow a live directory use `pread` and do not map the files.

use crate::segment::{messages, padded_len};
use memmap2::{Mmap, MmapMut, UncheckedAdvice};
use rustix::fs::fadvise;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

const PAGE_LEN: usize = 4096;
/// The minimum and maximum number of bytes to prefault at once.
const PREPARE_LEN: std::ops::RangeInclusive<usize> = 2 * PAGE_LEN..=64 << 10;

/// Batches of at least this many bytes are written with one system call instead of through the map. Mapped
/// writes cost more per page: each page faults, and each sync must interrupt the other cores to write-protect
/// it again.
const MIN_CALL_LEN: usize = 1 << 10;

/// The map of one whole segment.
#[derive(Debug)]
pub(crate) enum SegmentMap {
    /// A read-only map of a segment that was already full when the journal was opened.
    Read(Mmap),
    /// The active segment, to which records are appended.
    Write(MmapMut, PagesAhead),
    /// A segment that this process has filled. It stays mapped because unmapping is too slow for the append
    /// path.
    Full(Arc<MmapMut>),
}

/// A handle for evicting a full segment from the page cache.
#[derive(Debug, Default)]
pub(crate) struct CachedPages(Weak<MmapMut>);

impl CachedPages {
    /// Evicts the segment at `path`, which must be synced, from the page cache. If the kernel ignores the
    /// advice, only performance suffers.
    pub(crate) fn release(self, path: &Path) {
        // Release our mapping's pages first, because the kernel does not evict pages that are still mapped.
        if let Some(map) = self.0.upgrade() {
            // SAFETY: this is a shared file mapping, so a later access reloads the same bytes from the file.
            let _ = unsafe { map.unchecked_advise(UncheckedAdvice::DontNeed) };
            // Re-enable read-ahead, so that a later reader does not fault the pages in one at a time.
            let _ = map.advise(memmap2::Advice::Normal);
        }
        if let Ok(file) = File::open(path) {
            let _ = fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
        }
    }
}

/// Prefaults the pages after the last record, so that appends through the map do not fault on them.
///
/// Faulting in a single page costs four times as much as writing it as part of a run, which the kernel caches
/// as one unit (folio). However, every sync rewrites that whole unit until it is full. Long runs are
/// therefore prepared only when a lot is written between syncs.
#[derive(Debug)]
pub(crate) struct PagesAhead {
    file: File,
    prepared_end: usize,
    /// The offset at which the last system-call write ended. Later records were written through the map.
    mapped_from: usize,
}

impl PagesAhead {
    /// Prefaults the pages for `record` and roughly `more` bytes after it. `segment` is the segment's length.
    fn prepare(&mut self, record: Range<usize>, more: usize, segment: usize) {
        static ZEROS: [u8; *PREPARE_LEN.end()] = [0; *PREPARE_LEN.end()];
        // Start at a page boundary, so that the zeros cannot overwrite the previous record or the header.
        let from = self.prepared_end.max(record.start.next_multiple_of(PAGE_LEN));
        let more = more.min(record.start.saturating_sub(self.mapped_from));
        let piece =
            if more < *PREPARE_LEN.start() { PAGE_LEN } else { 1 << more.min(*PREPARE_LEN.end()).ilog2() };
        self.prepared_end = record.end.next_multiple_of(piece).min(segment);
        if piece > PAGE_LEN && from < self.prepared_end {
            // These bytes are already zero; the write only populates the page cache. If it fails, the pages
            // fault in on demand.
            let _ = self.file.write_all_at(&ZEROS[..self.prepared_end - from], from as u64);
        }
    }
}

impl SegmentMap {
    /// Maps a segment for reading.
    pub(crate) fn read(file: &File) -> io::Result<Self> {
        // SAFETY: the file is fully allocated and never shortened, and no other process writes to it (see the
        // module docs).
        unsafe { Mmap::map(file) }.map(Self::Read)
    }

    /// Maps a segment for writing.
    pub(crate) fn write(file: &File) -> io::Result<Self> {
        // Drop the cached pages and disable read-ahead. The kernel caches read-ahead pages in large units,
        // and a sync would rewrite a whole unit for each new record, amplifying writes more than eightfold.
        // If the kernel ignores the advice, only performance suffers.
        let _ = fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
        // SAFETY: the file is fully allocated and never shortened, and this process is its only writer (see
        // the module docs).
        let map = unsafe { MmapMut::map_mut(file) }?;
        let _ = map.advise(memmap2::Advice::Random);
        Ok(Self::Write(map, PagesAhead { file: file.try_clone()?, prepared_end: 0, mapped_from: 0 }))
    }

    /// Whether [`SegmentMap::write_record`] and [`SegmentMap::zero`] are allowed.
    pub(crate) fn is_writable(&self) -> bool {
        matches!(self, Self::Write(..))
    }

    /// The bytes of the segment, header included.
    pub(crate) fn bytes(&self) -> &[u8] {
        match self {
            Self::Read(map) => map,
            Self::Full(map) => map,
            Self::Write(map, _) => map,
        }
    }

    /// Writes the header.
    pub(crate) fn write_header(&mut self, offset: usize, bytes: &[u8]) {
        self.writable()[offset..offset + bytes.len()].copy_from_slice(bytes);
    }

    /// Sets a range to zero.
    pub(crate) fn zero(&mut self, range: Range<usize>) {
        self.writable()[range].fill(0);
    }

    /// Marks the segment as full, and also returns a handle for evicting its pages later.
    pub(crate) fn finish(self) -> (Self, CachedPages) {
        let Self::Write(map, _) = self else { return (self, CachedPages::default()) };
        let map = Arc::new(map);
        let pages = CachedPages(Arc::downgrade(&map));
        (Self::Full(map), pages)
    }

    /// Writes a batch of contiguous padded records. If the process is killed meanwhile, a prefix of the batch
    /// remains, so at most the last record is torn. See [`SegmentMap::write_record`].
    pub(crate) fn write_records(&mut self, mut offset: usize, records: &[u8], unsynced: u64) {
        if records.len() >= MIN_CALL_LEN
            && let Self::Write(_, pages) = self
            // If the system call fails, fall back to writing through the map.
            && pages.file.write_all_at(records, offset as u64).is_ok()
        {
            pages.mapped_from = offset + records.len();
            pages.prepared_end = pages.prepared_end.max(pages.mapped_from);
            return;
        }
        for message in messages(records) {
            self.write_record(offset, message, || unsynced);
            offset += padded_len(message.len());
        }
    }

    /// Writes a record atomically with respect to a process crash. The body is copied first, then the leading
    /// eight bytes (checksum, length, kind, version) in a single store. A crash in between leaves a length of
    /// zero.
    ///
    /// Everything after the record must be zero. `unsynced` returns the number of written but unsynced bytes,
    /// which determines how far ahead to prefault.
    pub(crate) fn write_record(&mut self, offset: usize, message: &[u8], unsynced: impl FnOnce() -> u64) {
        let end = offset + message.len();
        if let Self::Write(map, pages) = self
            && end > pages.prepared_end
        {
            pages.prepare(offset..end, usize::try_from(unsynced() / 4).unwrap_or(usize::MAX), map.len());
        }
        let map = self.writable();
        let (first, behind) =
            message.split_first_chunk::<8>().expect("a checked message is at least a prelude");
        assert!(
            offset.is_multiple_of(8) && offset + padded_len(message.len()) <= map.len(),
            "the caller made room"
        );
        map[offset + 8..offset + message.len()].copy_from_slice(behind);
        // SAFETY: the assertion above shows that the pointer is in bounds and 8-byte aligned, since a map
        // starts on a page boundary. The exclusive borrow of the map keeps the bytes alive and rules out a
        // racing access in this process.
        let word = unsafe { AtomicU64::from_ptr(map.as_mut_ptr().add(offset).cast::<u64>()) };
        word.store(u64::from_ne_bytes(*first), Ordering::Release);
    }

    fn writable(&mut self) -> &mut MmapMut {
        match self {
            Self::Write(map, _) => map,
            Self::Read(_) | Self::Full(_) => panic!("a finished segment was about to be written"),
        }
    }
}
