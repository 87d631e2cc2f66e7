//! The record layout within a segment, a sparse index of record offsets, and a reader that verifies records.

use crate::disk_reader::{ALIGNMENT, DiskReader};
use crate::error::{HeaderFault, JournalError, RecordFault, io_at};
use crate::header::{Form, HEADER_LEN, Header, Stream};
use std::fs::File;
use std::io;
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use wire::shared_frame::SHARED_KIND;
use wire::{Event, Frame, FrameError, MAX_MESSAGE_LEN, Position, Seq, prelude};

/// Alignment of records in bytes, so that the first eight bytes of each can be written in one store.
pub(crate) const RECORD_ALIGNMENT: usize = 8;

/// Length of a message in a segment, padding included, in bytes.
#[inline]
pub(crate) const fn padded_len(length: usize) -> usize {
    length.next_multiple_of(RECORD_ALIGNMENT)
}

/// Reads the length field of the message that begins with these bytes.
///
/// # Panics
/// If there are fewer than six bytes.
pub(crate) fn message_len(bytes: &[u8]) -> usize {
    usize::from(u16::from_le_bytes([bytes[4], bytes[5]]))
}

/// Returns the sequence numbers of the record with which `bytes` begin, packed or not. Only its length field is
/// validated.
///
/// # Panics
/// If there are fewer bytes than a prelude has.
#[inline]
pub(crate) fn peek(bytes: &[u8]) -> Result<RangeInclusive<u64>, FrameError> {
    // A packed record can be as long as a message with attachments.
    let mut head =
        *bytes.first_chunk::<{ prelude::PRELUDE_LEN }>().expect("the caller has checked the length");
    if packing::is_packed(&head) {
        head[std::mem::offset_of!(prelude::Prelude, version)] = prelude::ATTACHED_VERSION;
    }
    let last = prelude::peek(&head)?.number;
    Ok(last.saturating_sub(numbers_in(bytes) - 1)..=last)
}

/// How many sequence numbers the record with which `bytes` begin covers, packed or not. Nothing is validated.
#[inline]
pub(crate) fn numbers_in(bytes: &[u8]) -> u64 {
    if bytes.get(std::mem::offset_of!(prelude::Prelude, kind)) != Some(&SHARED_KIND) {
        return 1;
    }
    wire::frame::header_of(&packing::head(bytes)).map_or(1, wire::FrameHeader::command_count)
}

/// Iterates over contiguous, already validated records, yielding each as it is stored, without its padding.
pub(crate) fn messages(mut records: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let length = (!records.is_empty()).then(|| message_len(records))?;
        let (record, rest) = records.split_at(padded_len(length));
        records = rest;
        Some(&record[..length])
    })
}

/// Returns the message of the record with which `bytes` begin, and its number, if its checksum is valid. A
/// packed message is unpacked into `buffer`.
pub(crate) fn intact_message<'a>(bytes: &'a [u8], buffer: &'a mut Vec<u8>) -> Option<(u64, &'a [u8])> {
    let length =
        Some(message_len(bytes.get(..prelude::PRELUDE_LEN)?)).filter(|len| *len <= MAX_MESSAGE_LEN)?;
    let message = packing::message_of(bytes.get(..length)?, buffer).ok()?;
    Some((prelude::check(message).ok()?.number, message))
}

/// Checks that `bytes` is one valid message that follows `previous`, and returns its position. For events,
/// only `seq` is set.
pub(crate) fn check_record(
    stream: Stream,
    previous: Position,
    bytes: &[u8],
) -> Result<Position, RecordFault> {
    match stream {
        Stream::Frames => check_frame(previous, &Frame::read(bytes)?),
        Stream::Events => check_event(previous, &Event::read(bytes)?),
    }
}

/// Like [`check_record`], for a frame whose checksum has already been verified.
pub(crate) fn check_frame(previous: Position, frame: &Frame<'_>) -> Result<Position, RecordFault> {
    if frame.follows(previous) {
        return Ok(frame.position());
    }
    let here = frame.position();
    let first = frame.header().first_seq();
    Err(if first != previous.seq.next() {
        RecordFault::Number { expected: previous.seq.next().0, found: first.0 }
    } else if here.epoch < previous.epoch {
        RecordFault::EpochFalls { before: previous.epoch, found: here.epoch }
    } else {
        RecordFault::ChainBreaks { before: previous.chain }
    })
}

/// Like [`check_record`], for an event whose checksum has already been verified.
pub(crate) fn check_event(previous: Position, event: &Event<'_>) -> Result<Position, RecordFault> {
    let number = { event.header().outbound };
    if number.0 == previous.seq.next().0 {
        Ok(Position { seq: Seq(number.0), ..Position::GENESIS })
    } else {
        Err(RecordFault::Number { expected: previous.seq.next().0, found: number.0 })
    }
}

/// The sparse index stores one offset per this many records.
const RECORDS_PER_ENTRY: u64 = 16;
/// A lower bound for the length of a record in bytes: a packed frame header, with its timestamp and chain hash.
const MIN_RECORD_LEN: u64 = 40;

/// A sparse index of the record offsets in one segment. It counts sequence numbers from the segment's first, and
/// a record may cover several.
#[derive(Debug)]
pub(crate) struct RecordIndex {
    /// For every `RECORDS_PER_ENTRY`th number: the first number and the offset of the record that covers it.
    entries: Vec<(u32, u32)>,
    count: u64,
    /// Caches the last lookup: the record's first number in the high 32 bits and its offset in the low 32. Lookups
    /// tend to be sequential, because the logger checks each event's originating frame in order.
    found: AtomicU64,
}

impl RecordIndex {
    /// Creates an index sized for the most records that a segment can hold, so that appending allocates only
    /// if very short commands share frames.
    pub(crate) fn for_segment(segment_len: u64) -> Self {
        let most = segment_len / MIN_RECORD_LEN / RECORDS_PER_ENTRY + 1;
        Self {
            entries: Vec::with_capacity(usize::try_from(most).expect("a segment is at most 2 GiB")),
            count: 0,
            found: AtomicU64::new(HEADER_LEN as u64),
        }
    }

    /// Adds the next record, which covers `numbers` sequence numbers.
    #[inline]
    pub(crate) fn push(&mut self, offset: u64, numbers: u64) {
        let first = self.count;
        self.count += numbers;
        while self.entries.len() as u64 * RECORDS_PER_ENTRY < self.count {
            let narrow = |value| u32::try_from(value).expect("a segment is at most 2 GiB");
            self.entries.push((narrow(first), narrow(offset)));
        }
    }

    /// Keeps the first `count` numbers, which must end with a record.
    pub(crate) fn truncate(&mut self, count: u64) {
        assert!(count <= self.count, "an index can only be cut");
        let noted = count.div_ceil(RECORDS_PER_ENTRY);
        self.entries.truncate(usize::try_from(noted).expect("no more than there are"));
        self.count = count;
        self.found = AtomicU64::new(HEADER_LEN as u64);
    }

    /// How many sequence numbers the records cover.
    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    /// Returns the byte offset of the record that contains the segment's `nth` sequence number, counted
    /// from 0. If `nth == self.count()`, returns the end of the written data. `segment` must end with the last
    /// written record.
    #[inline]
    pub(crate) fn offset(&self, segment: &[u8], nth: u64) -> Option<usize> {
        if nth > self.count {
            return None;
        }
        if self.count == 0 {
            return Some(HEADER_LEN);
        }
        let noted = (nth / RECORDS_PER_ENTRY).min(self.entries.len() as u64 - 1);
        let (noted_first, noted_offset) = self.entries[usize::try_from(noted).ok()?];
        let found = self.found.load(Ordering::Relaxed);
        let (mut first, mut offset) = if (u64::from(noted_first)..=nth).contains(&(found >> 32)) {
            (found >> 32, found as u32 as usize)
        } else {
            (noted_first.into(), noted_offset as usize)
        };
        while first < nth {
            let record = segment.get(offset..).filter(|rest| rest.len() >= prelude::PRELUDE_LEN)?;
            let next = first + numbers_in(record);
            if next > nth {
                break;
            }
            (first, offset) = (next, offset + padded_len(message_len(record)));
        }
        // The next lookups will probably want the records that follow, which have left the CPU caches.
        memory::prefetch(segment.as_chunks::<PREFETCH_LEN>().0, offset / PREFETCH_LEN + PREFETCH_DISTANCE);
        // A segment is at most 2 GiB, so index and offset each fit in 32 bits.
        self.found.store(first << 32 | offset as u64, Ordering::Relaxed);
        Some(offset)
    }
}

/// A lookup prefetches a block of this many bytes, which lies `PREFETCH_DISTANCE` blocks after its record.
const PREFETCH_LEN: usize = 256;
const PREFETCH_DISTANCE: usize = 3;

/// Length of the read buffer, in bytes.
const READ_BUFFER_LEN: usize = 1 << 20;
/// Zeros are skipped in steps of this many bytes.
const ZERO_SCAN_LEN: usize = 4096;
static ZEROS: [u8; ZERO_SCAN_LEN] = [0; ZERO_SCAN_LEN];

/// Reads one segment from front to back.
#[derive(Debug)]
pub(crate) struct SegmentReader {
    file: File,
    pub(crate) path: PathBuf,
    pub(crate) header: Header,
    pub(crate) form: Form,
    /// Offset of the next record.
    pub(crate) offset: u64,
    buffer: Vec<u8>,
    /// File offset of the buffer's first byte.
    buffer_offset: u64,
    filled: usize,
    /// If set, reads bypass the page cache and go through this reader and its alignment buffer.
    disk: Option<(DiskReader, Vec<u8>)>,
    /// The message of the last packed record that was verified.
    unpacked: Vec<u8>,
}

/// What was found at the reader's offset.
pub(crate) enum RecordCheck {
    /// A valid record. The reader has advanced past it.
    Valid(Position),
    /// The end of the records: a length of zero, or the end of the segment.
    End,
    /// The bytes are not a valid next record.
    Invalid(RecordFault),
}

/// A summary of what follows the last valid record in a segment.
pub(crate) struct Remainder {
    /// The offset just past the last nonzero byte, or the reader's offset if only zeros follow.
    pub(crate) nonzero_end: u64,
    /// How many intact messages have the expected sequence number or a later one.
    pub(crate) records: u64,
}

impl SegmentReader {
    /// Opens a segment and checks its header. `None` if the header was never written.
    pub(crate) fn open(path: &Path, first: u64) -> Result<Option<Self>, JournalError> {
        let file = File::open(path).map_err(io_at("open", path))?;
        let have = file.metadata().map_err(io_at("look at", path))?.len();
        let mut bytes = [0; HEADER_LEN];
        if have < HEADER_LEN as u64 {
            return Err(JournalError::Short { file: path.into(), have, need: HEADER_LEN as u64 });
        }
        file.read_exact_at(&mut bytes, 0).map_err(io_at("read", path))?;
        let fail = |fault| JournalError::Header { file: path.into(), fault };
        let (header, form) = match Header::decode(&bytes) {
            Ok(decoded) => decoded,
            Err(HeaderFault::Empty) => return Ok(None),
            Err(fault) => return Err(fail(fault)),
        };
        if header.first() != first {
            return Err(fail(HeaderFault::Name { found: header.first() }));
        }
        if have != header.segment_len {
            return Err(JournalError::Short { file: path.into(), have, need: header.segment_len });
        }
        Ok(Some(Self {
            file,
            path: path.into(),
            header,
            form,
            offset: HEADER_LEN as u64,
            buffer: vec![0; READ_BUFFER_LEN.min(usize::try_from(have).unwrap_or(READ_BUFFER_LEN))],
            buffer_offset: 0,
            filled: 0,
            disk: None,
            unpacked: Vec::new(),
        }))
    }

    /// Switches to reads of `piece` bytes that bypass the page cache, and verifies the header again that way.
    pub(crate) fn bypass_cache(&mut self, piece: usize) -> Result<(), JournalError> {
        let disk = DiskReader::open(&self.path).map_err(io_at("open", &self.path))?;
        self.buffer.truncate(piece);
        self.disk = Some((disk, vec![0; self.buffer.len() + 2 * ALIGNMENT]));
        if self.header.encode(self.form) != self.read_window(0, HEADER_LEN)?[..HEADER_LEN] {
            return Err(JournalError::Header { file: self.path.clone(), fault: HeaderFault::Corrupt });
        }
        Ok(())
    }

    /// Verifies that the next record is intact and follows `previous`, and advances past it if so.
    pub(crate) fn check_next(&mut self, previous: Position) -> Result<RecordCheck, JournalError> {
        let room = self.header.segment_len - self.offset;
        if room < prelude::PRELUDE_LEN as u64 {
            return Ok(RecordCheck::End);
        }
        let from = self.load(self.offset, MAX_MESSAGE_LEN)?;
        let window = &self.buffer[from..self.filled];
        let length = message_len(window);
        if length == 0 {
            return Ok(RecordCheck::End);
        }
        if let Err(fault) = peek(window) {
            return Ok(RecordCheck::Invalid(fault.into()));
        }
        let Some(record) = window.get(..padded_len(length)) else {
            return Ok(RecordCheck::Invalid(RecordFault::Overrun));
        };
        let (stored, padding) = record.split_at(length);
        let message = packing::message_of(stored, &mut self.unpacked).map_err(RecordFault::from);
        Ok(match message.and_then(|message| check_record(self.header.stream, previous, message)) {
            Err(fault) => RecordCheck::Invalid(fault),
            Ok(_) if padding.iter().any(|byte| *byte != 0) => RecordCheck::Invalid(RecordFault::Padding),
            Ok(position) => {
                self.offset += padded_len(length) as u64;
                RecordCheck::Valid(position)
            }
        })
    }

    /// Returns the message at `offset`, which must be the one that was just verified.
    pub(crate) fn message(&mut self, offset: u64) -> Result<&[u8], JournalError> {
        let from = self.load(offset, MAX_MESSAGE_LEN)?;
        let window = &self.buffer[from..self.filled];
        Ok(if packing::is_packed(window) { &self.unpacked } else { &window[..message_len(window)] })
    }

    /// Scans the rest of the file for nonzero bytes and for intact messages numbered `number` or higher.
    pub(crate) fn scan_remainder(&mut self, number: u64) -> Result<Remainder, JournalError> {
        let len = self.header.segment_len;
        let mut remainder = Remainder { nonzero_end: self.offset, records: 0 };
        let (mut at, mut buffer) = (self.offset, Vec::new());
        while at < len {
            let window = self.read_window(at, ZERO_SCAN_LEN + MAX_MESSAGE_LEN)?;
            let stride = &window[..ZERO_SCAN_LEN.min(window.len())];
            // Most of a new segment is zeros, and a slice comparison skips them many times faster than a byte
            // search.
            let has_data = *stride != ZEROS[..stride.len()];
            let nonzero = if has_data { stride.iter().position(|byte| *byte != 0) } else { None };
            let Some(nonzero) = nonzero else {
                at += stride.len() as u64;
                continue;
            };
            // A record's first bytes may be zero, so round down to the record alignment.
            let here = nonzero - nonzero % RECORD_ALIGNMENT;
            let candidate = &window[here..];
            let step = match intact_message(candidate, &mut buffer) {
                Some((found, _)) if found >= number => {
                    remainder.records += 1;
                    padded_len(message_len(candidate))
                }
                _ => RECORD_ALIGNMENT,
            };
            let seen = &candidate[..step.min(candidate.len())];
            if let Some(last) = seen.iter().rposition(|byte| *byte != 0) {
                remainder.nonzero_end = at + (here + last + 1) as u64;
            }
            at += (here + step) as u64;
        }
        Ok(remainder)
    }

    /// Returns the offset just past the last nonzero byte of a headerless file, or 0 if the file is all
    /// zeros.
    pub(crate) fn nonzero_end(path: &Path) -> Result<u64, JournalError> {
        let file = File::open(path).map_err(io_at("open", path))?;
        let (mut buffer, mut at, mut end) = (vec![0; READ_BUFFER_LEN], 0, 0);
        loop {
            let read = file.read_at(&mut buffer, at).map_err(io_at("read", path))?;
            if read == 0 {
                return Ok(end);
            }
            if let Some(last) = buffer[..read].iter().rposition(|byte| *byte != 0) {
                end = at + last as u64 + 1;
            }
            at += read as u64;
        }
    }

    /// Empties the buffer, so that the next read sees what a writer has written meanwhile.
    pub(crate) fn discard_buffer(&mut self) {
        self.filled = 0;
    }

    /// Reads at least `need` bytes from `at`, or all that are left.
    fn read_window(&mut self, at: u64, need: usize) -> Result<&[u8], JournalError> {
        let from = self.load(at, need)?;
        Ok(&self.buffer[from..self.filled])
    }

    /// Like [`Self::read_window`], but returns where the bytes begin in the buffer.
    fn load(&mut self, at: u64, need: usize) -> Result<usize, JournalError> {
        let left = usize::try_from(self.header.segment_len - at).unwrap_or(usize::MAX);
        let need = need.min(left);
        if at < self.buffer_offset || at + need as u64 > self.buffer_offset + self.filled as u64 {
            let fill = self.buffer.len().min(left);
            self.filled = 0;
            let to = &mut self.buffer[..fill];
            let read = match &mut self.disk {
                None => self.file.read_exact_at(to, at),
                Some((disk, buffer)) => {
                    let skipped = (at % ALIGNMENT as u64) as usize; // less than a page
                    disk.read(buffer, at - skipped as u64)
                        .and_then(|read| io::Read::read_exact(&mut &read[skipped.min(read.len())..], to))
                }
            };
            read.map_err(io_at("read", &self.path))?;
            (self.buffer_offset, self.filled) = (at, fill);
        }
        Ok(usize::try_from(at - self.buffer_offset).expect("within the buffer"))
    }
}
