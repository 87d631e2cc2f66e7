//! Tamper evidence. A *seal* is the hash of a full segment, chained to the previous seal. Anyone who has
//! recorded the chain hash elsewhere can detect a rewritten history, even if all its checksums were
//! recomputed.

use crate::error::{JournalError, RecordFault, io_at};
use crate::header::Form;
use crate::segment::{RecordCheck, SegmentReader};
use std::fmt;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use wire::Position;

/// The name of the seal file in the journal's directory.
pub(crate) const NAME: &str = "seals";
const MAGIC: [u8; 8] = *b"LOCKSEAL";
/// Length of a seal, in bytes.
const SEAL_LEN: usize = 96;
const CRC_AT: usize = SEAL_LEN - 8;
/// Messages are hashed in pieces of exactly this many bytes: BLAKE3 uses vector instructions only for whole,
/// aligned subtrees. This is the shortest piece that fills the widest vectors, so it delays an append least.
const HASH_PIECE_LEN: usize = 16 << 10;

/// A BLAKE3 hash, printed and parsed as 64 hexadecimal digits.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Digest(pub [u8; 32]);

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The text is not 64 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a chain is 64 hexadecimal digits")]
pub struct NotADigest;

impl FromStr for Digest {
    type Err = NotADigest;

    fn from_str(text: &str) -> Result<Self, NotADigest> {
        hex::FromHex::from_hex(text).map(Self).map_err(|_| NotADigest)
    }
}

/// The hash of a full segment, chained to the hashes of all earlier segments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seal {
    /// The sequence number of the segment's first record.
    pub first: u64,
    /// The sequence number of the segment's last record.
    pub last: u64,
    /// The BLAKE3 hash of the segment, as [`SegmentHasher`] computes it.
    pub hash: Digest,
    /// BLAKE3 of the previous chain (zeros for the first seal), `first` and `last` as little-endian u64, and
    /// `hash`.
    pub chain: Digest,
}

impl Seal {
    /// Builds the seal for records `first` to `last`. `before` is the previous seal's chain hash.
    #[must_use]
    pub fn after(before: Digest, first: u64, last: u64, hash: Digest) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&before.0).update(&first.to_le_bytes()).update(&last.to_le_bytes()).update(&hash.0);
        Self { first, last, hash, chain: Digest(hasher.finalize().into()) }
    }

    /// Encodes the seal in its on-disk format.
    #[must_use]
    pub fn to_bytes(self) -> [u8; SEAL_LEN] {
        let mut bytes = [0; SEAL_LEN];
        bytes[..8].copy_from_slice(&MAGIC);
        bytes[8..16].copy_from_slice(&self.first.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.last.to_le_bytes());
        bytes[24..56].copy_from_slice(&self.hash.0);
        bytes[56..CRC_AT].copy_from_slice(&self.chain.0);
        let crc = crc32fast::hash(&bytes[..CRC_AT]);
        bytes[CRC_AT..CRC_AT + 4].copy_from_slice(&crc.to_le_bytes());
        bytes
    }

    /// Decodes a seal. Returns `None` if it is corrupt or does not chain from `before`.
    fn of(bytes: &[u8], before: Option<&Self>) -> Option<Self> {
        let number = |at: usize| Some(u64::from_le_bytes(bytes.get(at..at + 8)?.try_into().ok()?));
        let digest = |at: usize| Some(Digest(bytes.get(at..at + 32)?.try_into().ok()?));
        let (first, last, hash) = (number(8)?, number(16)?, digest(24)?);
        let seal = Self::after(before.map_or(Digest::default(), |seal| seal.chain), first, last, hash);
        let follows = first <= last && before.is_none_or(|seal| first == seal.last + 1);
        (follows && seal.to_bytes() == bytes).then_some(seal)
    }
}

/// Hashes one segment: its padded records if its form is [`Form::SealedPacked`], and otherwise its unpacked messages
/// without padding.
#[derive(Debug)]
pub struct SegmentHasher {
    form: Form,
    hasher: blake3::Hasher,
    piece: Vec<u8>,
    record: Vec<u8>,
}

impl Default for SegmentHasher {
    fn default() -> Self {
        Self::new(Form::Plain)
    }
}

impl SegmentHasher {
    /// Begins a segment of this form.
    #[must_use]
    pub fn new(form: Form) -> Self {
        Self {
            form,
            hasher: blake3::Hasher::new(),
            piece: Vec::with_capacity(HASH_PIECE_LEN),
            record: Vec::new(),
        }
    }

    /// Adds the next message.
    pub fn add(&mut self, message: &[u8]) {
        if self.form != Form::SealedPacked {
            return self.add_bytes(message);
        }
        let mut record = std::mem::take(&mut self.record);
        record.clear();
        self.form.add_record(message, None, &mut record);
        self.add_bytes(&record);
        self.record = record;
    }

    /// Adds bytes that are in the hashed form already.
    pub(crate) fn add_bytes(&mut self, mut rest: &[u8]) {
        while let Some((fits, beyond)) = rest.split_at_checked(HASH_PIECE_LEN - self.piece.len()) {
            if self.piece.is_empty() {
                self.hasher.update(fits);
            } else {
                self.piece.extend_from_slice(fits);
                self.hasher.update(&self.piece);
                self.piece.clear();
            }
            rest = beyond;
        }
        self.piece.extend_from_slice(rest);
    }

    /// The hash of all added messages.
    #[must_use]
    pub fn finish(mut self) -> Digest {
        self.hasher.update(&self.piece);
        Digest(self.hasher.finalize().into())
    }
}

/// The result of hashing a whole segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hashed {
    /// The sequence number of the segment's last record.
    pub last: u64,
    /// The BLAKE3 hash of the segment's messages.
    pub hash: Digest,
}

/// Hashes a segment incrementally, because hashing it in one call would block for too long.
#[derive(Debug)]
pub(crate) struct SegmentHashing {
    reader: SegmentReader,
    first: u64,
    last: Position,
    hasher: SegmentHasher,
}

impl SegmentHashing {
    /// Opens the segment and checks its header.
    pub(crate) fn begin(path: &Path, first: u64) -> Result<Self, JournalError> {
        let Some(reader) = SegmentReader::open(path, first)? else {
            return Err(damaged(path, 0, first, RecordFault::EmptyHeader));
        };
        let last = reader.header.before;
        Ok(Self { hasher: SegmentHasher::new(reader.form), reader, first, last })
    }

    /// The number of the segment's first record.
    pub(crate) fn first(&self) -> u64 {
        self.first
    }

    /// Verifies and hashes roughly `bytes` more bytes of records. Returns `None` until the segment is
    /// finished.
    pub(crate) fn hash_more(&mut self, bytes: u64) -> Result<Option<Hashed>, JournalError> {
        let Self { reader, first, last, hasher } = self;
        let until = reader.offset.saturating_add(bytes);
        while reader.offset < until {
            let offset = reader.offset;
            match reader.check_next(*last)? {
                RecordCheck::Valid(position) => {
                    hasher.add(reader.message(offset)?);
                    *last = position;
                }
                RecordCheck::End if last.seq.0 >= *first => {
                    return Ok(Some(Hashed { last: last.seq.0, hash: std::mem::take(hasher).finish() }));
                }
                RecordCheck::End => return Err(damaged(&reader.path, offset, *first, RecordFault::Hole)),
                RecordCheck::Invalid(fault) => {
                    return Err(damaged(&reader.path, offset, last.seq.0 + 1, fault));
                }
            }
        }
        Ok(None)
    }
}

fn damaged(path: &Path, offset: u64, number: u64, fault: RecordFault) -> JournalError {
    JournalError::Damaged { file: path.into(), offset, number, fault, why: "The segment is full and synced" }
}

/// Verifies and hashes every record of a segment.
///
/// # Errors
/// The file is not a segment that starts at record `first`, or it contains an invalid record.
pub fn hash_segment(path: &Path, first: u64) -> Result<Hashed, JournalError> {
    let mut hashing = SegmentHashing::begin(path, first)?;
    loop {
        if let Some(hashed) = hashing.hash_more(u64::MAX)? {
            return Ok(hashed);
        }
    }
}

/// The parsed contents of a journal's seal file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Seals {
    /// The valid seals, ascending and without gaps.
    pub seals: Vec<Seal>,
    /// Whether the file exists.
    pub exists: bool,
    /// The number of bytes after the last valid seal. Up to one seal's length counts as a torn write; more is
    /// damage.
    pub rest: u64,
}

impl Seals {
    /// The newest seal, whose chain hash covers all sealed segments.
    #[must_use]
    pub fn head(&self) -> Option<&Seal> {
        self.seals.last()
    }

    /// Whether seals were lost: the file is missing, or has more invalid data than a torn write can explain.
    #[must_use]
    pub fn is_damaged(&self) -> bool {
        !self.exists || self.rest > SEAL_LEN as u64
    }
}

/// Reads the seals of a journal's directory; none if there is no file.
///
/// # Errors
/// The file cannot be read.
pub fn read(dir: &Path) -> Result<Seals, JournalError> {
    let path = dir.join(NAME);
    let bytes = match std::fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Seals::default()),
        Err(error) => return Err(io_at("read", &path)(error)),
    };
    Ok(Seals::from_bytes(&bytes))
}

impl Seals {
    /// Parses a seal file, stopping at the first invalid seal.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Self {
        let mut seals: Vec<Seal> = Vec::with_capacity(bytes.len() / SEAL_LEN);
        for record in bytes.as_chunks::<SEAL_LEN>().0 {
            let Some(seal) = Seal::of(record, seals.last()) else { break };
            seals.push(seal);
        }
        let rest = (bytes.len() - seals.len() * SEAL_LEN) as u64;
        Self { seals, exists: true, rest }
    }
}

/// The seal file, opened for writing by the journal's owner.
#[derive(Debug)]
pub(crate) struct SealFile {
    file: File,
    path: PathBuf,
    seals: Vec<Seal>,
}

impl SealFile {
    /// Opens or creates the seal file, and truncates anything after the valid `seals` that were read from it.
    pub(crate) fn open(dir: &Path, seals: Vec<Seal>) -> Result<Self, JournalError> {
        let path = dir.join(NAME);
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .map_err(io_at("open", &path))?;
        let mut opened = Self { file, path, seals };
        opened.keep(opened.seals.len()).map_err(io_at("cut", &opened.path))?;
        Ok(opened)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Appends and syncs the seal of the next segment. After an error nothing is appended.
    pub(crate) fn append(&mut self, first: u64, last: u64, hash: Digest) -> io::Result<Seal> {
        let before = self.seals.last().map_or(Digest::default(), |seal| seal.chain);
        let seal = Seal::after(before, first, last, hash);
        self.file.write_all_at(&seal.to_bytes(), (self.seals.len() * SEAL_LEN) as u64)?;
        self.file.sync_data()?;
        self.seals.push(seal);
        Ok(seal)
    }

    /// The seal of the segment whose first record has this number.
    pub(crate) fn of(&self, first: u64) -> Option<Seal> {
        let at = self.seals.binary_search_by_key(&first, |seal| seal.first).ok()?;
        Some(self.seals[at])
    }

    /// Removes the seals of segments that end at or after record `number`, because those segments may be
    /// written to again.
    pub(crate) fn cut(&mut self, number: u64) -> io::Result<()> {
        let kept = self.seals.partition_point(|seal| seal.last < number);
        if kept < self.seals.len() { self.keep(kept) } else { Ok(()) }
    }

    fn keep(&mut self, kept: usize) -> io::Result<()> {
        self.seals.truncate(kept);
        let len = (kept * SEAL_LEN) as u64;
        if self.file.metadata()?.len() > len {
            self.file.set_len(len)?;
            self.file.sync_all()?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seal_has_the_documented_layout_and_is_chained_to_the_previous_one() {
        let hash = Digest([7; 32]);
        let first = Seal::after(Digest::default(), 1, 45, hash);
        let second = Seal::after(first.chain, 46, 90, hash);
        assert_eq!(
            second.chain.to_string(),
            {
                let mut all = first.chain.0.to_vec();
                all.extend([46, 0, 0, 0, 0, 0, 0, 0, 90, 0, 0, 0, 0, 0, 0, 0]);
                all.extend([7; 32]);
                blake3::hash(&all).to_hex().to_string()
            },
            "computed by hand"
        );
        let bytes = second.to_bytes();
        assert_eq!(
            (&bytes[..8], &bytes[8..16], bytes.len()),
            (&b"LOCKSEAL"[..], &46_u64.to_le_bytes()[..], 96)
        );
        assert_eq!(Seal::of(&bytes, Some(&first)), Some(second));
        assert_eq!(Seal::of(&bytes, None), None, "it follows the first");
        for at in 0..SEAL_LEN {
            let mut flipped = bytes;
            flipped[at] ^= 1;
            assert_eq!(Seal::of(&flipped, Some(&first)), None, "byte {at}");
        }
    }

    #[test]
    fn a_digest_is_parsed_as_it_is_printed_and_other_texts_are_refused() {
        let digest = Seal::after(Digest::default(), 1, 2, Digest([9; 32])).chain;
        assert_eq!(digest.to_string().parse(), Ok(digest));
        for text in ["", "00", &"g".repeat(64), &"+1".repeat(32), &"ä".repeat(32)] {
            assert_eq!(text.parse::<Digest>(), Err(NotADigest), "{text}");
        }
    }

    #[test]
    fn messages_are_hashed_as_their_concatenation() {
        let messages: Vec<Vec<u8>> = (0..3_000_u32).map(|n| vec![n as u8; 40 + n as usize % 200]).collect();
        let mut hasher = SegmentHasher::default();
        messages.iter().for_each(|message| hasher.add(message));
        assert_eq!(hasher.finish().0, *blake3::hash(&messages.concat()).as_bytes());
    }

    #[test]
    fn hashing_avoids_the_instructions_that_lower_the_clock() {
        const AVX2_LANES: usize = 8;
        assert!(blake3::platform::Platform::detect().simd_degree() <= AVX2_LANES, "see blake3 in Cargo.toml");
    }

    #[test]
    fn a_file_is_read_up_to_its_first_invalid_seal_and_appended_after_the_valid_ones() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(read(dir.path()).unwrap(), Seals::default());
        let mut file = SealFile::open(dir.path(), Vec::new()).unwrap();
        for nth in 0..4 {
            file.append(nth * 10 + 1, nth * 10 + 10, Digest([nth as u8; 32])).unwrap();
        }
        let path = file.path().to_owned();
        let whole = std::fs::read(&path).unwrap();
        std::fs::write(&path, &whole[..whole.len() - 1]).unwrap();
        let torn = read(dir.path()).unwrap();
        assert_eq!((torn.seals.len(), torn.rest, torn.is_damaged()), (3, 95, false));
        let mut bad = whole.clone();
        bad[SEAL_LEN + 30] ^= 1;
        std::fs::write(&path, &bad).unwrap();
        let damaged = read(dir.path()).unwrap();
        assert_eq!((damaged.seals.len(), damaged.is_damaged()), (1, true));
        let mut file = SealFile::open(dir.path(), damaged.seals).unwrap();
        for nth in 1..4 {
            file.append(nth * 10 + 1, nth * 10 + 10, Digest([nth as u8; 32])).unwrap();
        }
        assert_eq!(std::fs::read(&path).unwrap(), whole);
        file.cut(30).unwrap();
        let left = read(dir.path()).unwrap();
        assert_eq!((left.head().unwrap().last, left.seals), (20, file.seals));
    }
}
