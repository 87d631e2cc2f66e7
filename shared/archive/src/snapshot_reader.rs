//! Reads snapshots. A reader that has reached the end of the state has checked the whole file.

use crate::error::{SnapshotError, SnapshotFault, io_at};
use crate::snapshot_head::{HEAD_LEN, SnapshotHead, SnapshotInfo};
use std::fs::File;
use std::hash::Hasher;
use std::io::{self, BufRead, BufReader, Read, Take, Write};
use std::path::Path;
use twox_hash::XxHash3_64;
use wire::Digest;
use zstd::stream::read::Decoder;

/// The buffer size for reading and hashing, in bytes.
const BLOCK_LEN: usize = 1 << 16;

/// Everything in a snapshot before the engine's state: the header, the sequencer's stream state (`ledger`)
/// and the reference data (`definitions`). Sequencers and gateways need only this part to start from a
/// snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotMetadata {
    head: SnapshotHead,
    ledger: Vec<u8>,
    definitions: Vec<u8>,
}

impl SnapshotMetadata {
    /// Reads and checks the metadata from the beginning of a file.
    ///
    /// # Errors
    /// The metadata is damaged, or the file has no definitions.
    pub fn read(from: impl Read) -> Result<Self, SnapshotFault> {
        let (metadata, _) = open(from)?;
        if metadata.head.has_definitions() { Ok(metadata) } else { Err(SnapshotFault::NoDefinitions) }
    }

    /// The position and the cluster.
    #[must_use]
    pub fn info(&self) -> &SnapshotInfo {
        &self.head.info
    }

    /// The state of all gateway streams, for a sequencer.
    #[must_use]
    pub fn ledger(&self) -> &[u8] {
        &self.ledger
    }

    /// The encoded reference data from which a gateway starts.
    #[must_use]
    pub fn definitions(&self) -> &[u8] {
        &self.definitions
    }
}

/// An open snapshot whose metadata has been read and checked. The engine's state is read on demand.
pub struct SnapshotReader<R> {
    front: SnapshotMetadata,
    body: Hashed<R>,
}

/// Hashes all read bytes.
struct Hashed<R> {
    from: R,
    hash: blake3::Hasher,
}

impl<R: Read> Read for Hashed<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let read = self.from.read(bytes)?;
        self.hash.update(&bytes[..read]);
        Ok(read)
    }
}

impl<R: Read> SnapshotReader<R> {
    /// Reads and verifies the metadata. A version 1 file has one hash for metadata and state, so its metadata
    /// is verified only once the state has been read.
    pub fn open(from: R) -> Result<Self, SnapshotFault> {
        let (front, body) = open(from)?;
        Ok(Self { front, body })
    }

    /// The head.
    #[must_use]
    pub fn head(&self) -> &SnapshotHead {
        &self.front.head
    }

    /// The state of all gateway streams, for a sequencer.
    #[must_use]
    pub fn ledger(&self) -> &[u8] {
        &self.front.ledger
    }

    /// The encoded reference data from which a gateway starts. Empty in format version 1.
    #[must_use]
    pub fn definitions(&self) -> &[u8] {
        &self.front.definitions
    }

    /// Returns a reader of the engine's uncompressed state. If anything in the file is damaged, reading fails
    /// at the end of the state at the latest; see also [`StateReader::finish`].
    pub fn state(self) -> Result<StateReader<R>, SnapshotFault> {
        let left = self.front.head.state_len;
        let decoder = Decoder::with_buffer(BufReader::with_capacity(BLOCK_LEN, self.body.take(left)))?;
        let checked = CheckedDecoder {
            need: self.front.head,
            from: Some(decoder.single_frame()),
            digest: XxHash3_64::new(),
            bytes: 0,
            whole: false,
        };
        Ok(StateReader { from: BufReader::with_capacity(BLOCK_LEN, checked) })
    }

    /// Reads and checks the whole file.
    pub fn verify(self) -> Result<SnapshotHead, SnapshotFault> {
        self.verify_into(io::sink())
    }

    /// Verifies the whole file while writing the uncompressed state to `to`.
    pub(crate) fn verify_into(self, mut to: impl Write) -> Result<SnapshotHead, SnapshotFault> {
        let head = self.front.head;
        let mut state = self.state()?;
        io::copy(&mut state, &mut to).map_err(SnapshotFault::of_io)?;
        state.finish()?;
        Ok(head)
    }
}

/// Reads the uncompressed state.
pub struct StateReader<R: Read> {
    from: BufReader<CheckedDecoder<R>>,
}

type Packed<R> = BufReader<Take<Hashed<R>>>;

/// Decompresses the engine's state while counting and hashing its bytes. The read that would return the last
/// bytes fails unless the whole file is valid.
struct CheckedDecoder<R: Read> {
    need: SnapshotHead,
    /// `None` after the end or an error.
    from: Option<Decoder<'static, Packed<R>>>,
    digest: XxHash3_64,
    bytes: u64,
    /// Whether the whole file was checked.
    whole: bool,
}

impl<R: Read> Read for CheckedDecoder<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        if self.whole || bytes.is_empty() {
            return Ok(0);
        }
        // After an error the decoder is gone, so every later read fails too.
        let from = self.from.as_mut().ok_or(SnapshotFault::Body)?;
        let need = self.need.state_bytes;
        let read = match from.read(bytes) {
            Ok(read) => read,
            Err(error) => {
                self.from = None;
                return Err(unpacking("state", error).into());
            }
        };
        self.digest.write(&bytes[..read]);
        self.bytes += read as u64;
        if self.bytes > need || (read == 0 && self.bytes < need) {
            // Verify the body hash first, so that corruption is not misreported as a wrong length.
            self.check_body()?;
            return Err(SnapshotFault::Unpacked { section: "state", have: self.bytes, need }.into());
        }
        if self.bytes == need {
            self.check()?;
        }
        Ok(read)
    }
}

impl<R: Read> CheckedDecoder<R> {
    /// Verifies the body hash and the state digest, and that no data follows the state.
    fn check(&mut self) -> Result<(), SnapshotFault> {
        let more = self.from.as_mut().map(|from| from.read(&mut [0; 1])).transpose();
        self.check_body()?;
        let need = self.need.state_bytes;
        match more {
            Ok(more) if more != Some(0) => {
                return Err(SnapshotFault::Unpacked { section: "state", have: need + 1, need });
            }
            Ok(_) => {}
            Err(error) => return Err(unpacking("state", error)),
        }
        let (have, need) = (Digest(self.digest.finish()), self.need.state_digest);
        if have != need {
            return Err(SnapshotFault::StateDigest { have, need });
        }
        self.whole = true;
        Ok(())
    }

    /// Checks the file's hash, including bytes that the decoder did not read.
    fn check_body(&mut self) -> Result<(), SnapshotFault> {
        let Some(from) = self.from.take() else { return Ok(()) };
        let mut left = from.finish();
        let buffered = left.buffer().len();
        left.consume(buffered);
        let mut behind = left.into_inner();
        let unasked = io::copy(&mut behind, &mut io::sink())?;
        let missing = behind.limit();
        let mut body = behind.into_inner();
        let more = io::copy(&mut body.from, &mut io::sink())?;
        let need = self.need.file_len();
        if missing > 0 || more > 0 {
            return Err(SnapshotFault::Length { have: need - missing + more, need });
        }
        if *body.hash.finalize().as_bytes() != self.need.body_hash {
            return Err(SnapshotFault::Body);
        }
        if buffered > 0 || unasked > 0 {
            let reason = format!("{} bytes follow its end", buffered as u64 + unasked);
            return Err(SnapshotFault::Packed { section: "state", reason });
        }
        Ok(())
    }
}

impl<R: Read> StateReader<R> {
    /// Completes verification. Fails if the caller left part of the state unread, or if any part of the file
    /// is damaged.
    pub fn finish(mut self) -> Result<(), SnapshotFault> {
        let read = self.from.get_ref().bytes - self.from.buffer().len() as u64;
        let left = io::copy(&mut self.from, &mut io::sink()).map_err(SnapshotFault::of_io)?;
        if left == 0 {
            Ok(())
        } else {
            Err(SnapshotFault::Unpacked { section: "state", have: read + left, need: read })
        }
    }
}

impl<R: Read> Read for StateReader<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.from.read(bytes)
    }
}

/// Reads and checks a whole file: hashes, lengths and the state's digest.
pub fn verify(file: &Path) -> Result<SnapshotHead, SnapshotError> {
    verify_into(file, io::sink())
}

/// Verifies a whole file while writing its uncompressed state to `to`.
pub(crate) fn verify_into(file: &Path, to: impl Write) -> Result<SnapshotHead, SnapshotError> {
    let open = File::open(file).map_err(io_at("open", file))?;
    SnapshotReader::open(open)
        .and_then(|snapshot| snapshot.verify_into(to))
        .map_err(|fault| fault.in_file(file))
}

/// Reads and checks the metadata.
fn open<R: Read>(mut from: R) -> Result<(SnapshotMetadata, Hashed<R>), SnapshotFault> {
    let mut head = [0; HEAD_LEN];
    let have = read_full(&mut from, &mut head)?;
    if have < HEAD_LEN {
        return Err(SnapshotFault::Length { have: have as u64, need: HEAD_LEN as u64 });
    }
    let head = SnapshotHead::parse(&head)?;
    let mut body = Hashed { from, hash: blake3::Hasher::new() };
    let (mut ledger, mut definitions) = (Vec::new(), Vec::new());
    let sections = [(&mut ledger, head.ledger_len), (&mut definitions, head.definitions_len)];
    let mut have = HEAD_LEN as u64;
    for (packed, length) in sections {
        let read = Read::take(&mut body, length).read_to_end(packed)? as u64;
        have += read;
        if read < length {
            return Err(SnapshotFault::Length { have, need: head.file_len() });
        }
    }
    if head.has_definitions() {
        if *body.hash.finalize().as_bytes() != head.metadata_hash {
            return Err(SnapshotFault::Metadata);
        }
        definitions = unpack("definitions", &definitions, head.definitions_bytes)?;
    }
    let ledger = unpack("ledger", &ledger, head.ledger_bytes)?;
    Ok((SnapshotMetadata { head, ledger, definitions }, body))
}

/// Fills the buffer, or stops at the end of the file.
fn read_full(from: &mut impl Read, bytes: &mut [u8]) -> io::Result<usize> {
    let mut have = 0;
    while have < bytes.len() {
        match from.read(&mut bytes[have..]) {
            Ok(0) => break,
            Ok(read) => have += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(have)
}

/// Distinguishes errors of the decompressor from those of the operating system.
fn unpacking(section: &'static str, error: io::Error) -> SnapshotFault {
    match error.raw_os_error() {
        Some(_) => SnapshotFault::Unreadable(error),
        None => SnapshotFault::Packed { section, reason: error.to_string() },
    }
}

/// Decompresses a section in memory. `need` is its expected size, which `SnapshotHead::parse` has already
/// bounded.
fn unpack(section: &'static str, packed: &[u8], need: u64) -> Result<Vec<u8>, SnapshotFault> {
    let capacity = usize::try_from(need).expect("a head bounds it");
    let bytes = zstd::bulk::decompress(packed, capacity).map_err(|error| unpacking(section, error))?;
    let have = bytes.len() as u64;
    if have == need { Ok(bytes) } else { Err(SnapshotFault::Unpacked { section, have, need }) }
}
