//! Memory maps of segments: the only `unsafe` code of this crate.
//!
//! The safety of every block here rests on this:
//! - A file is allocated in full before it is mapped, and this crate never shortens one. So each mapped page
//!   has its place on the disk, and a full disk cannot raise SIGBUS.
//! - Only one process writes here: it holds the directory's lock. Within it the map has one owner, the
//!   journal, and Rust's borrows order writes (`&mut`), also those by system calls, and reads (`&`). The syncing thread neither
//!   reads nor writes through a map.
//! - Other processes that follow a live directory read with `pread`; they do not map.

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
/// The least and the most bytes that are prepared at once.
const PREPARE_LEN: std::ops::RangeInclusive<usize> = 2 * PAGE_LEN..=64 << 10;

/// Records of so many bytes together are written by one system call. Pages that are written through the map cost more: each faults, and
/// each sync has to interrupt the other cores to protect it again.
const MIN_CALL_LEN: usize = 1 << 10;

/// The map of one whole segment.
#[derive(Debug)]
pub(crate) enum SegmentMap {
    /// A full segment of an earlier process.
    Read(Mmap),
    /// The segment that this process writes.
    Write(MmapMut, PagesAhead),
    /// One that it has filled. It keeps its map, since unmapping takes longer than an append may.
    Full(Arc<MmapMut>),
}

/// The memory that a full segment takes.
#[derive(Debug, Default)]
pub(crate) struct CachedPages(Weak<MmapMut>);

impl CachedPages {
    /// Gives it back to the system. The segment at this path must be synced. If the kernel ignores this, only performance suffers.
    pub(crate) fn release(self, path: &Path) {
        // The kernel drops no page that is mapped.
        if let Some(map) = self.0.upgrade() {
            // SAFETY: the map is shared with its file, so a reader gets the same bytes again from there.
            let _ = unsafe { map.unchecked_advise(UncheckedAdvice::DontNeed) };
            // Such a reader should not wait for each page by itself.
            let _ = map.advise(memmap2::Advice::Normal);
        }
        if let Ok(file) = File::open(path) {
            let _ = fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
        }
    }
}

/// Prepares pages behind the last record, so that appends through the map do not fault on them.
///
/// A page that faults when a record reaches it costs the kernel four times as much as one of many that are
/// written together, which it keeps as one unit. But a sync writes such a unit as a whole, again and again
/// until it is full. So many pages are prepared together only if much is written between two syncs.
#[derive(Debug)]
pub(crate) struct PagesAhead {
    file: File,
    prepared_end: usize,
    /// The records from here on were written through the map.
    mapped_from: usize,
}

impl PagesAhead {
    /// Prepares the pages of the next record and about `more` bytes behind it.
    fn prepare(&mut self, record: Range<usize>, more: usize, segment: usize) {
        static ZEROS: [u8; *PREPARE_LEN.end()] = [0; *PREPARE_LEN.end()];
        // The page in which the previous record or the header ends is left as it is.
        let from = self.prepared_end.max(record.start.next_multiple_of(PAGE_LEN));
        let more = more.min(record.start.saturating_sub(self.mapped_from));
        let piece =
            if more < *PREPARE_LEN.start() { PAGE_LEN } else { 1 << more.min(*PREPARE_LEN.end()).ilog2() };
        self.prepared_end = record.end.next_multiple_of(piece).min(segment);
        if piece > PAGE_LEN && from < self.prepared_end {
            // These bytes are zero already. If the write fails, each page faults when a record reaches it.
            let _ = self.file.write_all_at(&ZEROS[..self.prepared_end - from], from as u64);
        }
    }
}

impl SegmentMap {
    /// Maps a segment for reading.
    pub(crate) fn read(file: &File) -> io::Result<Self> {
        // SAFETY: allocated in full, never made shorter, and nobody else writes (see above).
        unsafe { Mmap::map(file) }.map(Self::Read)
    }

    /// Maps a segment for writing.
    pub(crate) fn write(file: &File) -> io::Result<Self> {
        // The kernel keeps pages that it read ahead as units of many pages, and a sync would write a whole
        // unit again for each new record: more than eight times the new data. So drop the cached pages and
        // disable read-ahead. If the kernel ignores the advice, only performance suffers.
        let _ = fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
        // SAFETY: allocated in full, never made shorter, and we are the only writer (see above).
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

    /// No further record follows.
    pub(crate) fn finish(self) -> (Self, CachedPages) {
        let Self::Write(map, _) = self else { return (self, CachedPages::default()) };
        let map = Arc::new(map);
        let pages = CachedPages(Arc::downgrade(&map));
        (Self::Full(map), pages)
    }

    /// Writes padded records that lie end to end. A process that is killed meanwhile leaves their beginning, so at most the last record is
    /// torn. See [`SegmentMap::write_record`].
    pub(crate) fn write_records(&mut self, mut offset: usize, records: &[u8], unsynced: u64) {
        if records.len() >= MIN_CALL_LEN
            && let Self::Write(_, pages) = self
            // If the call fails, the map takes the same bytes.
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

    /// Writes a record atomically: first everything behind its first eight bytes, then those (checksum,
    /// length, kind, version) in one store. A process killed in between leaves a length of zero.
    ///
    /// Only zeros follow the record. `unsynced` returns the number of bytes that are written and not synced
    /// yet.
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
        // SAFETY: in bounds and aligned to eight by the assertion (a map begins at a page); the bytes live as long as
        // the borrow of the map, which is exclusive, so that no other access in this process can race with this one.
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
