//! Reads a journal concurrently with its writer, to serve history to other nodes. [`History`] reads a range
//! of frames, and [`Tail`] follows a growing journal.
//!
//! Readers take no locks and use no memory maps. Archived segments are included transparently.

use crate::error::{JournalError, RecordFault, io_at};
use crate::files;
use crate::header::{Form, HEADER_LEN, Header, Stream};
use crate::landmarks::Landmark;
use crate::segment::{intact_message, message_len, padded_len, peek};
use rustix::fs::{Advice, fadvise};
use std::fs::File;
use std::io::ErrorKind;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use wire::{Frame, MAX_MESSAGE_LEN, Position, prelude};

/// The maximum number of bytes read and returned at once.
const PIECE_LEN: usize = 1 << 20;

/// The buffers into which a [`SegmentCursor`] reads.
#[derive(Debug)]
pub(crate) struct Piece {
    /// How many bytes the next read takes from the file.
    read_len: usize,
    stored: Vec<u8>,
    /// The length of the records in `stored` that the last read has passed.
    stored_len: usize,
    /// Their messages, if they come from a packed segment.
    unpacked: Vec<u8>,
}

impl Piece {
    /// A piece that reads at most `read_len` bytes at a time, which must be enough for any record.
    pub(crate) fn with_read_len(read_len: usize) -> Self {
        Self { read_len, ..Self::new() }
    }

    pub(crate) fn new() -> Self {
        Self { read_len: PIECE_LEN, stored: vec![0; PIECE_LEN], stored_len: 0, unpacked: Vec::new() }
    }

    /// The messages of the last read, each padded with zeros to a multiple of eight bytes.
    pub(crate) fn messages(&self) -> &[u8] {
        if self.unpacked.is_empty() { &self.stored[..self.stored_len] } else { &self.unpacked }
    }
}

/// Why a range of frames cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The log does not hold this position.
    #[error("this log does not hold {position}: {why}")]
    NotHeld {
        /// The requested position.
        position: Position,
        /// What the log holds instead.
        why: String,
    },
    /// The range ends before it begins.
    #[error("{upto} does not come after {after}")]
    Order {
        /// Position before the first frame.
        after: Position,
        /// Position of the last frame.
        upto: Position,
    },
    /// The files cannot be read.
    #[error(transparent)]
    Journal(#[from] JournalError),
}

/// Reads the frames that hold the log's commands in the range (`after`, `upto`]. If one of these positions lies
/// within a shared frame, that frame is read whole.
///
/// The frames were verified when they were written or when the log was opened. This reader checks only the
/// two end positions and that sequence numbers are consecutive. The receiver verifies checksums and the hash
/// chain.
#[derive(Debug)]
pub struct History {
    dir: PathBuf,
    cursor: SegmentCursor,
    /// The sequence numbers of the command before the range, and of the last command in it.
    after: u64,
    upto: u64,
    piece: Piece,
}

impl History {
    /// Opens the range (`after`, `upto`]. `after` may be [`Position::GENESIS`].
    ///
    /// # Errors
    /// The log does not contain both positions with matching chain hashes, or cannot be read.
    pub fn open(dir: &Path, after: Position, upto: Position) -> Result<Self, HistoryError> {
        let mut piece = Piece::new();
        locate(dir, upto, &mut piece)?;
        let cursor = locate(dir, after, &mut piece)?;
        if after.seq > upto.seq {
            return Err(HistoryError::Order { after, upto });
        }
        Ok(Self { dir: dir.into(), cursor, after: after.seq.0, upto: upto.seq.0, piece })
    }

    /// Number of commands left to read.
    #[must_use]
    pub fn left(&self) -> u64 {
        self.upto.saturating_sub(self.after.max(self.cursor.next - 1))
    }

    /// The next messages, unpacked and concatenated, each padded with zeros to a multiple of
    /// eight bytes, at most 1 MiB. `None` after the last one.
    ///
    /// # Errors
    /// A file cannot be read, or does not hold the next record.
    pub fn next_piece(&mut self) -> Result<Option<&[u8]>, JournalError> {
        while self.left() > 0 {
            if self.cursor.read(&mut self.piece, self.upto)? {
                return Ok(Some(self.piece.messages()));
            }
            // This segment is exhausted, so another one must start at the next sequence number.
            let next = self.cursor.next;
            let ended = self.cursor.segment.header.first() == next;
            let following = if ended { None } else { SegmentFile::open(&self.dir, next, Stream::Frames)? };
            self.cursor = following.map(SegmentCursor::new).ok_or_else(|| JournalError::MissingSegment {
                file: self.cursor.segment.path.clone(),
                expected: next,
                found: self.cursor.segment.header.first(),
            })?;
        }
        Ok(None)
    }
}

/// Checks that the log contains `position`, with a matching chain hash.
///
/// # Errors
/// The log does not contain the position, or cannot be read.
pub fn holds(dir: &Path, position: Position) -> Result<(), HistoryError> {
    locate(dir, position, &mut Piece::new()).map(|_| ())
}

/// An open segment.
#[derive(Debug)]
pub(crate) struct SegmentFile {
    file: File,
    path: PathBuf,
    header: Header,
    form: Form,
}

impl SegmentFile {
    /// Opens the segment whose first record has this number, archived or not; `None` if there is none.
    pub(crate) fn open(dir: &Path, first: u64, expected: Stream) -> Result<Option<Self>, JournalError> {
        for place in files::places(dir) {
            let path = files::segment_path(&place, first);
            let file = match File::open(&path) {
                Ok(file) => file,
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) => return Err(io_at("open", &path)(error)),
            };
            let mut bytes = [0; HEADER_LEN];
            file.read_exact_at(&mut bytes, 0).map_err(io_at("read", &path))?;
            let (header, form) =
                Header::decode(&bytes).map_err(|fault| JournalError::Header { file: path.clone(), fault })?;
            if header.stream != expected {
                return Err(JournalError::OtherStream { file: path, found: header.stream, expected });
            }
            return Ok(Some(Self { file, path, header, form }));
        }
        Ok(None)
    }
}

/// What a cursor does with the records that it passes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pass {
    /// Provides their messages, including that of a record which continues beyond the requested number.
    Read,
    /// Discards them, and stops before a record that continues beyond the requested number.
    Skip,
}

/// A reading position within a segment.
#[derive(Debug)]
pub(crate) struct SegmentCursor {
    segment: SegmentFile,
    /// Offset of the next record.
    offset: u64,
    /// The first number of the next record.
    next: u64,
    /// Whether kernel read-ahead is still enabled for the file.
    reads_ahead: bool,
    /// The journal's directory, if this cursor may read records while the writer is still writing them. The
    /// cursor uses it to look up how far the journal has been synced.
    growing: Option<PathBuf>,
    /// The records up to this number are known to be written completely.
    complete: u64,
}

impl SegmentCursor {
    /// Creates a cursor for records that are known to be completely written. Checksums are not verified.
    pub(crate) fn new(segment: SegmentFile) -> Self {
        let (offset, next) = (HEADER_LEN as u64, segment.header.first());
        Self { offset, next, segment, reads_ahead: true, growing: None, complete: u64::MAX }
    }

    /// Creates a cursor that may catch up with the writer of the journal in `dir`. A read that overlaps a
    /// write can see a partial record, so the cursor verifies the checksums of unsynced records and treats a
    /// mismatch as not yet written.
    pub(crate) fn to_the_end(segment: SegmentFile, dir: &Path) -> Self {
        Self { growing: Some(dir.into()), complete: synced(dir), ..Self::new(segment) }
    }

    /// Moves the cursor to `landmark`, if the record is really there. Returns whether it is.
    pub(crate) fn move_to(&mut self, landmark: Landmark) -> Result<bool, JournalError> {
        let before = std::mem::replace(&mut self.offset, landmark.offset);
        let bytes = &mut [0; MAX_MESSAGE_LEN][..];
        let filled = self.fill(bytes)?;
        let is_there = intact_message(&bytes[..filled], &mut Vec::new())
            .is_some_and(|(number, _)| number == landmark.number);
        if is_there {
            self.next = landmark.number;
        } else {
            self.offset = before;
        }
        Ok(is_there)
    }

    /// Where the cursor's next record begins, or will begin.
    pub(crate) fn position(&self) -> Landmark {
        Landmark { segment: self.first(), number: self.next, offset: self.offset }
    }

    /// Moves the cursor to a [position](Self::position) that a cursor of this segment has had.
    pub(crate) fn return_to(&mut self, position: Landmark) {
        (self.offset, self.next) = (position.offset, position.number);
    }

    /// Moves the cursor to the segment's first record.
    pub(crate) fn rewind(&mut self) {
        (self.offset, self.next) = (HEADER_LEN as u64, self.first());
    }

    /// Disables read-ahead once the reader has nearly caught up with the writer. The kernel caches read-ahead
    /// pages in large units (folios), and each of the writer's syncs would then write a whole unit.
    fn stop_reading_ahead(&mut self) {
        if std::mem::take(&mut self.reads_ahead) {
            // If the kernel ignores the advice, only performance suffers.
            let _ = fadvise(&self.segment.file, 0, None, Advice::Random);
        }
    }

    /// Number of the next record.
    pub(crate) fn next(&self) -> u64 {
        self.next
    }

    /// Whether the next record is certain to go into this segment, because even the largest message still
    /// fits. The writer starts a new segment only when a record does not fit.
    pub(crate) fn may_grow(&self) -> bool {
        self.offset + padded_len(MAX_MESSAGE_LEN) as u64 <= self.segment.header.segment_len
    }

    /// Number of the segment's first record.
    pub(crate) fn first(&self) -> u64 {
        self.segment.header.first()
    }

    /// Reads complete records until record `upto`, the end of the segment or the end of the piece. Returns
    /// whether there were any.
    pub(crate) fn read(&mut self, piece: &mut Piece, upto: u64) -> Result<bool, JournalError> {
        self.advance(piece, upto, Pass::Read)
    }

    /// Passes the records that end at or before `upto`, as far as the segment has them.
    pub(crate) fn skip(&mut self, piece: &mut Piece, upto: u64) -> Result<(), JournalError> {
        while self.next <= upto && self.advance(piece, upto, Pass::Skip)? {}
        Ok(())
    }

    fn advance(&mut self, piece: &mut Piece, upto: u64, pass: Pass) -> Result<bool, JournalError> {
        let unpacks = pass == Pass::Read && self.segment.form.packs();
        let filled = self.fill(&mut piece.stored[..piece.read_len])?;
        let (mut end, mut buffer) = (0, Vec::new());
        piece.unpacked.clear();
        while self.next <= upto && piece.unpacked.len() + padded_len(MAX_MESSAGE_LEN) <= PIECE_LEN {
            let bytes = &piece.stored[end..filled];
            let length = if bytes.len() < prelude::PRELUDE_LEN { 0 } else { message_len(bytes) };
            if length == 0 || padded_len(length) > bytes.len() {
                break;
            }
            if self.next > self.complete && intact_message(bytes, &mut buffer).is_none() {
                // The bad checksum may be due to a write in progress. If the record has been synced
                // meanwhile, read it again: it is then either complete or really damaged.
                self.complete = self.growing.as_deref().map_or(u64::MAX, synced);
                if end == 0 && self.next <= self.complete {
                    return self.advance(piece, upto, pass);
                }
                break;
            }
            let checked = match peek(bytes) {
                Ok(found) if *found.start() != self.next => {
                    Err(RecordFault::Number { expected: self.next, found: *found.start() })
                }
                Ok(found) if pass == Pass::Skip && *found.end() > upto => break,
                Ok(found) if unpacks => packing::unpack(&bytes[..length], &mut piece.unpacked)
                    .map(|()| *found.end())
                    .map_err(RecordFault::from),
                found => found.map(|found| *found.end()).map_err(RecordFault::from),
            };
            let last = checked.map_err(|fault| JournalError::Damaged {
                file: self.segment.path.clone(),
                offset: self.offset + end as u64,
                number: self.next,
                fault,
                why: "It was good when it was written",
            })?;
            piece.unpacked.resize(padded_len(piece.unpacked.len()), 0);
            (end, self.next) = (end + padded_len(length), last + 1);
        }
        (self.offset, piece.stored_len) = (self.offset + end as u64, end);
        Ok(end > 0)
    }

    /// Whether the cursor's next record is complete and covers `number`.
    fn is_at(&self, number: u64) -> Result<bool, JournalError> {
        let bytes = &mut [0; MAX_MESSAGE_LEN][..];
        let filled = self.fill(bytes)?;
        let last = intact_message(&bytes[..filled], &mut Vec::new()).map(|(last, _)| last);
        Ok(last.is_some_and(|last| (self.next..=last).contains(&number)))
    }

    fn fill(&self, buffer: &mut [u8]) -> Result<usize, JournalError> {
        let room = self.segment.header.segment_len.saturating_sub(self.offset);
        let fill = usize::try_from(room).unwrap_or(usize::MAX).min(buffer.len());
        let read = self.segment.file.read_exact_at(&mut buffer[..fill], self.offset);
        read.map_err(io_at("read", &self.segment.path))?;
        Ok(fill)
    }
}

/// The last record that is known to be synced.
fn synced(dir: &Path) -> u64 {
    crate::watermark::read(dir).unwrap_or(0)
}

/// Finds `position` in the log, and returns a cursor at the frame that has the next command.
fn locate(dir: &Path, position: Position, piece: &mut Piece) -> Result<SegmentCursor, HistoryError> {
    let not_held = |why: String| HistoryError::NotHeld { position, why };
    let (number, synced) = (position.seq.0, synced(dir));
    let firsts = files::firsts(dir)?;
    let Some(first) = firsts.range(..=number.saturating_add(1)).next_back() else {
        let begins =
            firsts.first().map_or_else(|| "it is empty".into(), |first| format!("it begins with {first}"));
        return Err(not_held(begins));
    };
    let gone = || not_held(format!("the segment that begins with {first} is gone"));
    let mut cursor = SegmentCursor::new(SegmentFile::open(dir, *first, Stream::Frames)?.ok_or_else(gone)?);
    let before = cursor.segment.header.before;
    if before.seq.0 == number {
        return if before == position { Ok(cursor) } else { Err(not_held(format!("it holds {before}"))) };
    }
    // An unreadable record may simply never have been written. Report it as damaged only if it is known to
    // have existed, because it was synced or is covered by a full segment's stored hash (seal).
    let is_last = firsts.last() == Some(first);
    let unreadable = |cursor: &SegmentCursor, fault: RecordFault| {
        let is_sealed = |seal: &crate::Seal| seal.first == *first && cursor.next <= seal.last;
        let was_there = is_last && cursor.next <= synced
            || crate::seals::read(dir).is_ok_and(|read| read.seals.iter().any(is_sealed));
        let (file, offset, number) = (cursor.segment.path.clone(), cursor.offset, cursor.next);
        match was_there {
            true => {
                JournalError::Damaged { file, offset, number, fault, why: "It was good when it was written" }
                    .into()
            }
            false => not_held(format!("it ends, or has a gap, after {}", number - 1)),
        }
    };
    cursor.skip(piece, number - 1)?;
    let message = &mut [0; MAX_MESSAGE_LEN][..];
    let filled = cursor.fill(message)?;
    let length = if filled < prelude::PRELUDE_LEN { 0 } else { message_len(message) };
    if length == 0 {
        return Err(unreadable(&cursor, RecordFault::Hole));
    }
    let frame = message[..filled].get(..length).ok_or_else(|| unreadable(&cursor, RecordFault::Overrun))?;
    let frame = packing::message_of(frame, &mut piece.unpacked)
        .and_then(Frame::read)
        .map_err(|fault| unreadable(&cursor, fault.into()))?;
    match frame.position_of(position.seq) {
        Some(held) if held == position => {}
        held => return Err(not_held(format!("it holds {}", held.unwrap_or(frame.position())))),
    }
    if frame.position() == position {
        (cursor.offset, cursor.next) = (cursor.offset + padded_len(length) as u64, number + 1);
    }
    Ok(cursor)
}

/// The read size in bytes for a reader that has caught up and expects only a few new records.
const SHORT_READ_LEN: usize = 16 << 10;

const _: () = assert!(SHORT_READ_LEN >= 2 * MAX_MESSAGE_LEN);

/// Chooses the next read size after a read of `asked` bytes contained `found` bytes of records. Reading past
/// the last record makes the kernel produce and copy zeros, so a reader that keeps up requests only slightly
/// more than it last found.
fn next_read_len(found: usize, asked: usize) -> usize {
    let was_full = found + padded_len(MAX_MESSAGE_LEN) > asked;
    let len = if was_full { 4 * asked } else { found + (found / 2).max(MAX_MESSAGE_LEN) };
    len.clamp(SHORT_READ_LEN, PIECE_LEN)
}

/// Why a journal cannot be tailed from the requested record.
#[derive(Debug, thiserror::Error)]
pub enum TailError {
    /// The requested record is older than the journal's first.
    #[error("the journal begins with {first}")]
    Gone {
        /// The first record held, including archived ones.
        first: u64,
    },
    /// The requested record is beyond the journal's end: records before it have yet to be written.
    #[error("the journal ends with {last}")]
    Awaited {
        /// The last record held; 0 if there is none.
        last: u64,
    },
    /// The files cannot be read.
    #[error(transparent)]
    Journal(#[from] JournalError),
}

/// Tails a journal: reads from a given record on, including records that are appended later.
///
/// Records were verified when they were written. For synced records this reader checks only that sequence
/// numbers are consecutive; the receiver verifies checksums. The journal's owner must stop all readers after
/// a truncation, because they could otherwise see new records in place of the removed ones.
#[derive(Debug)]
pub struct Tail {
    dir: PathBuf,
    stream: Stream,
    cursor: SegmentCursor,
    /// Its read size adapts to how much new data is arriving.
    piece: Piece,
}

impl Tail {
    /// Starts reading at the record that covers `from`, which may be the next one to be written.
    ///
    /// # Errors
    /// `from` lies before the journal's start or beyond its end, or a file cannot be read.
    pub fn open(dir: &Path, stream: Stream, from: u64) -> Result<Self, TailError> {
        let firsts = files::firsts(dir)?;
        let Some(first) = firsts.range(..=from).next_back() else {
            return Err(firsts
                .first()
                .map_or(TailError::Awaited { last: 0 }, |first| TailError::Gone { first: *first }));
        };
        let segment = SegmentFile::open(dir, *first, stream)?
            .ok_or(TailError::Gone { first: from.saturating_add(1) })?;
        let (mut cursor, mut piece) = (SegmentCursor::to_the_end(segment, dir), Piece::new());
        cursor.skip(&mut piece, from - 1)?;
        if cursor.next() < from && !cursor.is_at(from)? {
            return Err(TailError::Awaited { last: cursor.next() - 1 });
        }
        Ok(Self { dir: dir.into(), stream, cursor, piece })
    }

    /// The next messages, unpacked and concatenated, each padded with zeros to a multiple of
    /// eight bytes, at most 1 MiB. Empty if there are no new ones.
    ///
    /// # Errors
    /// A file cannot be read, or does not hold the next record.
    pub fn next_piece(&mut self) -> Result<&[u8], JournalError> {
        loop {
            let has_read = self.cursor.read(&mut self.piece, u64::MAX)?;
            if self.piece.messages().len() < self.piece.read_len / 2 {
                self.cursor.stop_reading_ahead();
            }
            if has_read {
                self.piece.read_len = next_read_len(self.piece.stored_len, self.piece.read_len);
                return Ok(self.piece.messages());
            }
            let next = self.cursor.next();
            if self.cursor.may_grow() || self.cursor.first() == next {
                self.piece.read_len = SHORT_READ_LEN;
                return Ok(&[]);
            }
            match SegmentFile::open(&self.dir, next, self.stream)? {
                Some(segment) => self.cursor = SegmentCursor::to_the_end(segment, &self.dir),
                None => return Ok(&[]),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_that_keeps_up_reads_few_zeros_and_one_that_lags_reads_whole_pieces() {
        let settled =
            |arriving: usize| (0..8).fold(SHORT_READ_LEN, |len, _| next_read_len(arriving.min(len), len));
        for arriving in [20_000, 50_000, 300_000] {
            assert!((arriving..=2 * arriving).contains(&settled(arriving)), "{arriving} bytes");
        }
        assert_eq!([settled(200), settled(usize::MAX)], [SHORT_READ_LEN, PIECE_LEN]);
    }
}
