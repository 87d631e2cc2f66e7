//! Reads a journal's directory from front to back, written from `docs/internals/log.md` alone. It takes no lock, maps
//! no memory and changes nothing.
//!
//! The reader distinguishes valid records from a torn end, which is tolerated, and from damage, which is
//! reported with file and offset. The records' contents are checked elsewhere.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use wire::{Chain, Epoch, FrameError, MAX_MESSAGE_LEN, Position, Seq, prelude};

const HEADER_LEN: usize = 64;
const MAGIC: [u8; 8] = *b"LOCKSTEP";
/// The versions of a segment. From version 2 on, messages may be packed.
const FORMATS: [u16; 3] = [1, 2, 3];
/// Set in the version of a packed message.
const PACKED: u8 = 0x80;
const MIN_SEGMENT_LEN: u64 = 4096;
const MAX_SEGMENT_LEN: u64 = 1 << 31;
const WATERMARK: &str = "SYNCED";
const WATERMARK_LEN: usize = 20;
const WATERMARK_MAGIC: [u8; 8] = *b"LOCKSYNC";
/// The alignment of records in bytes.
const ALIGN: usize = 8;
/// The size of a read in bytes.
const BUFFER: usize = 1 << 20;

/// The stream of a journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Stream {
    /// The sequenced commands.
    Frames = 1,
    /// The committed events.
    Events = 2,
}

/// Why a journal cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum SegmentsError {
    /// The operating system reported an error.
    #[error("cannot read {}: {source}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The file is no segment, or does not belong to this journal.
    #[error("{} is refused: {why}", file.display())]
    Refused {
        /// The file.
        file: PathBuf,
        /// The reason.
        why: &'static str,
    },
    /// A record is invalid, and this is no torn end.
    #[error(
        "{} is damaged at offset {offset}, where number {number} should stand: {fault}. {why}. Repair it from another logger \
         before you check the run",
        file.display()
    )]
    Damaged {
        /// The segment file.
        file: PathBuf,
        /// The offset in bytes.
        offset: u64,
        /// The expected record number.
        number: u64,
        /// What was found instead.
        fault: Fault,
        /// Why this is no torn end.
        why: &'static str,
    },
}

/// What was found instead of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// A zero length followed by other bytes.
    #[error("no record begins here, and what follows is not zero")]
    Hole,
    /// Only zeros follow.
    #[error("the records end here")]
    End,
    /// A record that exceeds its segment.
    #[error("a record that is longer than its segment")]
    Overrun,
    /// Padding that is not zero.
    #[error("padding that is not zero")]
    Padding,
    /// A packed message whose parts contradict each other.
    #[error("a packed message that cannot be unpacked")]
    Packing,
    /// A segment without a header.
    #[error("no header")]
    NoHeader,
    /// The message is invalid.
    #[error(transparent)]
    Message(#[from] FrameError),
}

/// Reads a journal record by record.
#[derive(Debug)]
pub struct JournalReader {
    stream: Stream,
    /// The segments by first record number, in order.
    files: Vec<(u64, PathBuf)>,
    /// The number of files that were opened.
    opened: usize,
    open: Option<OpenSegment>,
    cluster: Option<u64>,
    watermark: Option<u64>,
    message: [u8; MAX_MESSAGE_LEN + ALIGN],
    length: usize,
    /// The offset of the present record.
    record_offset: u64,
    /// The number of the last valid record.
    last: Option<u64>,
    /// The position before the present record according to the segment's header, if the record is the
    /// segment's first.
    before: Option<Position>,
    torn: u64,
}

#[derive(Debug)]
struct OpenSegment {
    file: BufReader<File>,
    len: u64,
    offset: u64,
    before: Position,
    fresh: bool,
}

fn io_at(path: &Path) -> impl FnOnce(io::Error) -> SegmentsError + '_ {
    move |source| SegmentsError::Io { path: path.into(), source }
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"))
}

fn length_of(bytes: &[u8]) -> usize {
    usize::from(u16::from_le_bytes([bytes[4], bytes[5]]))
}

/// Restores the zeros of a packed message.
fn unpack(packed: &[u8]) -> Option<Vec<u8>> {
    let (prelude, rest) = packed.split_at_checked(prelude::PRELUDE_LEN)?;
    let (length, rest) = rest.split_first_chunk::<2>()?;
    let body_len = usize::from(u16::from_le_bytes(*length)).checked_sub(prelude::PRELUDE_LEN)?;
    let (bitmap, values) = rest.split_at_checked(body_len.div_ceil(16))?;
    let (mut message, mut values) = (prelude.to_vec(), values.iter());
    message[4..6].copy_from_slice(length);
    message[7] &= !PACKED;
    for word in (0..body_len.next_multiple_of(2)).map(|at| at / 2) {
        message.push(if bitmap[word / 8] >> (word % 8) & 1 == 1 { *values.next()? } else { 0 });
    }
    message.truncate(prelude::PRELUDE_LEN + body_len);
    (values.next().is_none() && message.len() <= MAX_MESSAGE_LEN).then_some(message)
}

/// The segments of a directory with their first record numbers.
fn segments_in(dir: &Path) -> Result<Vec<(u64, PathBuf)>, SegmentsError> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(dir).map_err(io_at(dir))? {
        let path = entry.map_err(io_at(dir))?.path();
        let first = path
            .file_name()
            .and_then(|name| name.to_str()?.strip_suffix(".seg"))
            .filter(|digits| digits.len() == 20 && digits.bytes().all(|b| b.is_ascii_digit()))
            .and_then(|digits| digits.parse().ok());
        files.extend(first.map(|first| (first, path)));
    }
    Ok(files)
}

impl JournalReader {
    /// Lists the segments of the directory and of its archive. A directory without segments is an empty
    /// journal.
    pub fn open(dir: &Path, stream: Stream) -> Result<Self, SegmentsError> {
        let mut files = segments_in(dir)?;
        // The archive can have a link to its continuation.
        for archive in [dir.join("archive"), dir.join("archive/store")] {
            if archive.is_dir() {
                files.extend(segments_in(&archive)?);
            }
        }
        files.sort();
        // One that is being moved is in both places.
        files.dedup_by_key(|(first, _)| *first);
        // Read before the records, so that a journal that is still written does not seem to have lost its
        // end.
        let watermark = read_watermark(dir);
        Ok(Self {
            stream,
            files,
            opened: 0,
            open: None,
            cluster: None,
            watermark,
            message: [0; MAX_MESSAGE_LEN + ALIGN],
            length: 0,
            record_offset: 0,
            last: None,
            before: None,
            torn: 0,
        })
    }

    /// Advances to the next record. Returns false at the end.
    pub fn advance(&mut self) -> Result<bool, SegmentsError> {
        loop {
            if self.open.is_none() && !self.open_next()? {
                return Ok(false);
            }
            match self.step()? {
                ReadStep::Record => return Ok(true),
                ReadStep::SegmentEnd => self.open = None,
                ReadStep::Bad(fault) => {
                    self.classify(fault)?;
                    return Ok(false);
                }
            }
        }
    }

    /// The message of the present record.
    #[must_use]
    pub fn message(&self) -> &[u8] {
        &self.message[..self.length]
    }

    /// The position before the present record according to the segment's header, if the record is the
    /// segment's first.
    #[must_use]
    pub fn before(&self) -> Option<Position> {
        self.before
    }

    /// The location of the present record.
    #[must_use]
    pub fn location(&self) -> RecordLocation<'_> {
        RecordLocation { file: self.file(), offset: self.record_offset }
    }

    /// The cluster's id, once a segment was opened.
    #[must_use]
    pub fn cluster(&self) -> Option<u64> {
        self.cluster
    }

    /// The size of a torn end, once the end was reached.
    #[must_use]
    pub fn torn_bytes(&self) -> u64 {
        self.torn
    }

    fn file(&self) -> &Path {
        self.opened.checked_sub(1).map_or(Path::new(""), |at| &self.files[at].1)
    }

    fn next_number(&self) -> u64 {
        let first = self.open.as_ref().map_or(1, |open| open.before.seq.0 + 1);
        self.last.map_or(first, |last| last.saturating_add(1))
    }

    /// Opens the next segment. Returns false if there is none, or only an unused one.
    fn open_next(&mut self) -> Result<bool, SegmentsError> {
        let Some((first, path)) = self.files.get(self.opened).cloned() else {
            return self.end();
        };
        let file = File::open(&path).map_err(io_at(&path))?;
        let len = file.metadata().map_err(io_at(&path))?.len();
        let refused = |why| SegmentsError::Refused { file: path.clone(), why };
        let mut file = BufReader::with_capacity(BUFFER, file);
        let mut header = [0; HEADER_LEN];
        file.read_exact(&mut header).map_err(io_at(&path))?;
        if header == [0; HEADER_LEN] {
            let empty = rest_is_zero(&mut file).map_err(io_at(&path))?;
            if empty && self.opened + 1 == self.files.len() {
                return self.end();
            }
            let (offset, number, fault) = (0, self.next_number(), Fault::NoHeader);
            let why = "It holds records, or segments follow";
            return Err(SegmentsError::Damaged { file: path, offset, number, fault, why });
        }
        if header[..8] != MAGIC {
            return Err(refused("it does not begin as a segment does"));
        }
        if u32_at(&header, HEADER_LEN - 4) != crc32fast::hash(&header[..HEADER_LEN - 4]) {
            return Err(refused("its header does not match its checksum"));
        }
        if !FORMATS.contains(&u16::from_le_bytes([header[8], header[9]])) {
            return Err(refused("its format has another version than docs/internals/log.md"));
        }
        if header[10] != self.stream as u8 {
            return Err(refused("it keeps the other stream"));
        }
        let cluster = u64_at(&header, 16);
        if *self.cluster.get_or_insert(cluster) != cluster {
            return Err(refused("it belongs to another cluster than the segments before it"));
        }
        let declared = u64_at(&header, 24);
        if declared != len || !(MIN_SEGMENT_LEN..=MAX_SEGMENT_LEN).contains(&len) {
            return Err(refused("it is not as long as its header says"));
        }
        if u64_at(&header, 32) != first || first == 0 {
            return Err(refused("its name is not the first number in its header"));
        }
        let before = Position {
            epoch: Epoch(u32_at(&header, 12)),
            seq: Seq(first - 1),
            chain: Chain(u64_at(&header, 40)),
        };
        self.opened += 1;
        self.open = Some(OpenSegment { file, len, offset: HEADER_LEN as u64, before, fresh: true });
        Ok(true)
    }

    /// Handles an end without an invalid record.
    fn end(&mut self) -> Result<bool, SegmentsError> {
        self.open = None;
        let last = self.last.unwrap_or(0);
        match self.watermark {
            Some(synced) if synced > last => Err(SegmentsError::Damaged {
                file: self.file().into(),
                offset: self.record_offset,
                number: self.next_number(),
                fault: Fault::End,
                why: "The disk had confirmed later numbers",
            }),
            _ => Ok(false),
        }
    }

    fn step(&mut self) -> Result<ReadStep, SegmentsError> {
        let open = self.open.as_mut().expect("advance has opened a segment");
        let path = &self.files[self.opened - 1].1;
        self.record_offset = open.offset;
        let room = open.len - open.offset;
        if room < prelude::PRELUDE_LEN as u64 {
            let zero = rest_is_zero(&mut open.file).map_err(io_at(path))?;
            return Ok(if zero { ReadStep::SegmentEnd } else { ReadStep::Bad(Fault::Hole) });
        }
        let (head, tail) = self.message.split_at_mut(ALIGN);
        open.file.read_exact(head).map_err(io_at(path))?;
        let mut length = length_of(head);
        if length == 0 {
            let zero =
                head.iter().all(|byte| *byte == 0) && rest_is_zero(&mut open.file).map_err(io_at(path))?;
            return Ok(if zero { ReadStep::SegmentEnd } else { ReadStep::Bad(Fault::Hole) });
        }
        if length > MAX_MESSAGE_LEN {
            return Ok(ReadStep::Bad(FrameError::Oversized { length }.into()));
        }
        if length < prelude::PRELUDE_LEN {
            return Ok(ReadStep::Bad(FrameError::Length { declared: length, have: length }.into()));
        }
        let padded = length.next_multiple_of(ALIGN);
        if padded as u64 > room {
            return Ok(ReadStep::Bad(Fault::Overrun));
        }
        open.file.read_exact(&mut tail[..padded - ALIGN]).map_err(io_at(path))?;
        let has_bad_padding = self.message[length..padded].iter().any(|byte| *byte != 0);
        if self.message[7] & PACKED != 0 {
            let Some(message) = unpack(&self.message[..length]) else {
                return Ok(ReadStep::Bad(Fault::Packing));
            };
            length = message.len();
            self.message[..length].copy_from_slice(&message);
        }
        let number = match prelude::check(&self.message[..length]) {
            Ok(prelude) => prelude.number,
            Err(error) => return Ok(ReadStep::Bad(error.into())),
        };
        if has_bad_padding {
            return Ok(ReadStep::Bad(Fault::Padding));
        }
        open.offset += padded as u64;
        self.before = std::mem::take(&mut open.fresh).then_some(open.before);
        (self.length, self.last) = (length, Some(number));
        Ok(ReadStep::Record)
    }

    /// Distinguishes a torn end from damage.
    fn classify(&mut self, fault: Fault) -> Result<(), SegmentsError> {
        let number = self.next_number();
        let file = self.file().to_owned();
        let open = self.open.as_mut().expect("a fault is met in an open segment");
        let mut rest = Vec::new();
        open.file.seek(SeekFrom::Start(self.record_offset)).map_err(io_at(&file))?;
        open.file.read_to_end(&mut rest).map_err(io_at(&file))?;
        // The last record may end in zeros. They are skipped, because no record can begin there.
        let torn = rest.iter().rposition(|byte| *byte != 0).map_or(0, |at| at + 1);
        let good = |at: usize| {
            let bytes = &rest[at..];
            let message = (bytes.len() >= prelude::PRELUDE_LEN).then(|| bytes.get(..length_of(bytes)));
            let is_later = |message: &[u8]| prelude::check(message).is_ok_and(|p| p.number > number);
            message
                .flatten()
                .is_some_and(|bytes| is_later(bytes) || unpack(bytes).is_some_and(|it| is_later(&it)))
        };
        let why = if self.watermark.is_some_and(|synced| number <= synced) {
            "The disk had confirmed this number"
        } else if self.opened < self.files.len() {
            "Segments follow, so it is not a torn end"
        } else if (ALIGN..torn).step_by(ALIGN).any(good) {
            "Good records follow, so it is not a torn end"
        } else {
            self.torn = torn as u64;
            self.open = None;
            return Ok(());
        };
        Err(SegmentsError::Damaged { file, offset: self.record_offset, number, fault, why })
    }
}

enum ReadStep {
    Record,
    SegmentEnd,
    Bad(Fault),
}

/// The location of a record for messages.
#[derive(Clone, Copy, Debug)]
pub struct RecordLocation<'a> {
    file: &'a Path,
    offset: u64,
}

impl std::fmt::Display for RecordLocation<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} at offset {}", self.file.display(), self.offset)
    }
}

fn rest_is_zero(file: &mut BufReader<File>) -> io::Result<bool> {
    loop {
        let bytes = file.fill_buf()?;
        if bytes.is_empty() {
            return Ok(true);
        }
        // All bytes are zero if the first is, and each equals its predecessor. This comparison uses `memcmp`, which is
        // fast even in unoptimized test builds.
        if bytes[0] != 0 || bytes[1..] != bytes[..bytes.len() - 1] {
            return Ok(false);
        }
        let read = bytes.len();
        file.consume(read);
    }
}

/// The last record number that is synced according to the journal; `None` if the file is missing or invalid.
fn read_watermark(dir: &Path) -> Option<u64> {
    let bytes = std::fs::read(dir.join(WATERMARK)).ok()?;
    let sound = bytes.len() == WATERMARK_LEN
        && bytes[..8] == WATERMARK_MAGIC
        && u32_at(&bytes, 16) == crc32fast::hash(&bytes[..16]);
    sound.then(|| u64_at(&bytes, 8))
}
