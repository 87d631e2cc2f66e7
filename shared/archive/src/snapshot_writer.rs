//! Writes snapshot files. The ledger, definitions and state sections are written in that order. The header is
//! filled in last, once their lengths and hashes are known.

use crate::snapshot_head::{HEAD_LEN, SnapshotHead, SnapshotInfo, VERSION};
use std::hash::Hasher;
use std::io::{self, BufWriter, Seek, SeekFrom, Write};
use twox_hash::XxHash3_64;
use wire::Digest;
use zstd::stream::write::Encoder;

/// A fast zstd level. It shrinks the state to about a third, and higher levels gain little.
const COMPRESSION_LEVEL: i32 = 1;
/// Bytes that are buffered before they are hashed and compressed.
const BLOCK_LEN: usize = 1 << 16;

/// Writes a snapshot into `W`, which must be empty. [`Write`] the state to this writer, then call `finish` to
/// add the header.
pub struct SnapshotFileWriter<W: Write> {
    state: BufWriter<HashedEncoder<W>>,
    /// The header fields known so far. `finish` fills in the rest.
    head: SnapshotHead,
}

/// Hashes the state and compresses it.
struct HashedEncoder<W: Write> {
    digest: XxHash3_64,
    bytes: u64,
    to: Encoder<'static, Hashed<W>>,
}

/// Hashes and counts all written bytes.
struct Hashed<W> {
    to: W,
    hash: blake3::Hasher,
    len: u64,
}

impl<W: Write> Write for Hashed<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.to.write(bytes)?;
        self.hash.update(&bytes[..written]);
        self.len += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

impl<W: Write> Write for HashedEncoder<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.to.write(bytes)?;
        self.digest.write(&bytes[..written]);
        self.bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

impl<W: Write + Seek> SnapshotFileWriter<W> {
    /// Leaves space for the header, and writes the sequencer's stream state (`ledger`) and the reference data
    /// (`definitions`).
    pub fn begin(mut to: W, about: SnapshotInfo, ledger: &[u8], definitions: &[u8]) -> io::Result<Self> {
        to.write_all(&[0; HEAD_LEN])?;
        let mut to = Hashed { to, hash: blake3::Hasher::new(), len: 0 };
        to.write_all(&zstd::bulk::compress(ledger, COMPRESSION_LEVEL)?)?;
        let ledger_len = to.len;
        to.write_all(&zstd::bulk::compress(definitions, COMPRESSION_LEVEL)?)?;
        let head = SnapshotHead {
            version: VERSION,
            info: about,
            state_digest: Digest(0),
            ledger_bytes: ledger.len() as u64,
            definitions_bytes: definitions.len() as u64,
            state_bytes: 0,
            ledger_len,
            definitions_len: to.len - ledger_len,
            state_len: 0,
            body_hash: [0; 32],
            metadata_hash: *to.hash.finalize().as_bytes(),
        };
        let to = Encoder::new(to, COMPRESSION_LEVEL)?;
        let state =
            BufWriter::with_capacity(BLOCK_LEN, HashedEncoder { digest: XxHash3_64::new(), bytes: 0, to });
        Ok(Self { state, head })
    }

    /// Ends the state and writes the head. The file is not synced yet.
    pub fn finish(self) -> io::Result<(SnapshotHead, W)> {
        let Self { state, head } = self;
        let HashedEncoder { digest, bytes: state_bytes, to } = state.into_inner()?;
        let Hashed { mut to, hash, len } = to.finish()?;
        let head = SnapshotHead {
            state_digest: Digest(digest.finish()),
            state_bytes,
            state_len: len - head.ledger_len - head.definitions_len,
            body_hash: *hash.finalize().as_bytes(),
            ..head
        };
        to.seek(SeekFrom::Start(0))?;
        to.write_all(&head.to_bytes())?;
        to.flush()?;
        Ok((head, to))
    }
}

impl<W: Write> Write for SnapshotFileWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.state.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.state.flush()
    }
}
