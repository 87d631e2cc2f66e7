//! Checksums for streams, so that corruption causes an error and never a wrong response.
//!
//! The store holds a CRC-32 for each complete block. The checksums of the last complete block and of the partial tail are
//! part of the owner's state. That lets the owner detect a stream that does not belong to its state, such as one written
//! before the cluster was restored.

use crate::stream::within;
use crate::volumes::SUM_LEN;
use crate::{Store, Stream, lock};
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::{Arc, Mutex};

/// The number of bytes covered by one checksum.
pub const BLOCK_LEN: u64 = 4 << 10;
/// The error of a disk that cannot read a sector.
const EIO: i32 = 5;

/// Continues a CRC-32. Each block's CRC is seeded with the block number, so a misplaced block fails the
/// check.
fn sum(initial: u32, bytes: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new_with_initial(initial);
    hasher.update(bytes);
    hasher.finalize()
}

/// A stream's checksummed range and its final checksums, as stored in the owner's state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Checksums {
    /// The offset at which checksums start. Earlier bytes are missing, or were written by a release without
    /// checksums.
    pub begin: u64,
    /// The length of the stream.
    pub end: u64,
    /// The CRC of the last complete block. `rest` is the running CRC of the bytes after it.
    last_block: u32,
    rest: u32,
}

persist::persist!(Checksums { begin, end, last_block, rest });

impl Checksums {
    /// The checksum state for a stream whose first `offset` bytes have no checksums.
    #[must_use]
    pub const fn starting_at(offset: u64) -> Self {
        Self { begin: offset, end: offset, last_block: 0, rest: (offset / BLOCK_LEN) as u32 }
    }

    /// Appends bytes to a stream, and returns the checksum state after them.
    ///
    /// # Errors
    /// The store cannot be written.
    pub fn append(mut self, stream: &Stream, mut bytes: &[u8]) -> io::Result<Self> {
        stream.write(bytes, self.end)?;
        let (first, mut sums) = (self.end / BLOCK_LEN, Vec::new());
        while !bytes.is_empty() {
            let (part, later) = bytes.split_at(bytes.len().min((BLOCK_LEN - self.end % BLOCK_LEN) as usize));
            (self.rest, self.end, bytes) = (sum(self.rest, part), self.end + part.len() as u64, later);
            if self.end.is_multiple_of(BLOCK_LEN) {
                self.last_block = std::mem::replace(&mut self.rest, (self.end / BLOCK_LEN) as u32);
                sums.extend(self.last_block.to_le_bytes());
            }
        }
        stream.write_sums(&sums, first).map(|()| self)
    }
}

/// The names of the streams in which readers have found damage.
#[derive(Clone, Debug, Default)]
pub struct DamagedStreams(Arc<Mutex<BTreeSet<String>>>);

impl DamagedStreams {
    /// Whether no damage was found.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        lock(&self.0).is_empty()
    }

    /// Whether damage was found in this stream.
    #[must_use]
    pub fn contains(&self, name: &str) -> bool {
        lock(&self.0).contains(name)
    }
}

/// The error for a read that hit corrupt data.
#[derive(Debug, thiserror::Error)]
#[error("that part of the history is damaged")]
pub struct Damaged;

impl Damaged {
    /// Whether an error means damage.
    #[must_use]
    pub fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<Self>())
    }
}

/// A point-in-time view of a checksummed stream, which can be read while more is appended.
#[derive(Clone, Debug)]
pub struct CheckedStream {
    /// The stream's name in its store.
    pub name: String,
    /// The stream, for unverified access.
    pub stream: Stream,
    /// The checksum state as of this view.
    pub checksums: Checksums,
    damaged: DamagedStreams,
}

impl CheckedStream {
    /// A view of a store's stream, which reports damage to `damaged`.
    #[must_use]
    pub fn new(store: &Store, name: String, checksums: Checksums, damaged: &DamagedStreams) -> Self {
        Self { stream: store.stream(&name), name, checksums, damaged: damaged.clone() }
    }

    /// Reads and verifies a byte range, which must lie within the stream.
    ///
    /// # Errors
    /// [`Damaged`] if the data is corrupt, which also marks the stream for a rebuild. Other I/O errors are
    /// passed on.
    pub fn read(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        self.read_blocks(range.clone()).map_err(|error| {
            let is_damage = matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof)
                || error.raw_os_error() == Some(EIO);
            if is_damage { self.report_damage(range.start, &error) } else { error }
        })
    }

    /// Marks the stream for a rebuild from the events, and returns the error for the reader.
    pub fn report_damage(&self, near: u64, error: &dyn std::fmt::Display) -> io::Error {
        if lock(&self.damaged.0).insert(self.name.clone()) {
            tracing::warn!(stream = %self.name, near, %error, "a part of the history is damaged, and will be replaced");
        }
        io::Error::new(ErrorKind::InvalidData, Damaged)
    }

    /// The bytes that have checksums and are not removed.
    #[must_use]
    pub fn checked_range(&self) -> Range<u64> {
        self.checksums.begin.max(self.stream.first_readable())..self.checksums.end
    }

    /// Whether the stream is the one that these checksums describe, even if it is damaged. Returns
    /// `None` if there is no complete checksummed block to compare.
    #[must_use]
    pub fn is_recognized(&self) -> Option<bool> {
        let Checksums { begin, end, last_block, .. } = self.checksums;
        let block = (end / BLOCK_LEN).checked_sub(1).filter(|block| *block >= begin / BLOCK_LEN)?;
        let last_byte = (block + 1) * BLOCK_LEN - 1;
        let is_listed = self.stored_sums(block..block + 1).is_ok_and(|sums| sums == [last_block]);
        Some(is_listed || self.read_blocks(last_byte..last_byte + 1).is_ok())
    }

    /// Reads and verifies all blocks that overlap `wanted`, and returns just the wanted bytes.
    fn read_blocks(&self, wanted: Range<u64>) -> io::Result<Vec<u8>> {
        let Checksums { begin, end, last_block, rest } = self.checksums;
        let blocks = wanted.start.max(begin) / BLOCK_LEN..wanted.end.div_ceil(BLOCK_LEN);
        let is_checked = wanted.end > begin;
        let span = |block: u64| (block * BLOCK_LEN).max(begin)..((block + 1) * BLOCK_LEN).min(end);
        let read = if is_checked {
            wanted.start.min(span(blocks.start).start)..span(blocks.end - 1).end
        } else {
            wanted.clone()
        };
        let within = |range: Range<u64>| within(&range, read.start);
        let mut bytes = vec![0; within(read.clone()).len()];
        self.stream.read(&mut bytes, read.start)?;
        if is_checked {
            let complete = end / BLOCK_LEN;
            let mut stored =
                self.stored_sums(blocks.start..blocks.end.min(complete.saturating_sub(1)))?.into_iter();
            for block in blocks {
                let expected = stored.next().unwrap_or(if block < complete { last_block } else { rest });
                if sum(block as u32, &bytes[within(span(block))]) != expected {
                    return Err(io::Error::new(
                        ErrorKind::InvalidData,
                        format!("block {block} has another checksum"),
                    ));
                }
            }
        }
        let wanted = within(wanted);
        bytes.truncate(wanted.end);
        bytes.drain(..wanted.start);
        Ok(bytes)
    }

    fn stored_sums(&self, blocks: Range<u64>) -> io::Result<Vec<u32>> {
        if blocks.is_empty() {
            return Ok(Vec::new());
        }
        let mut sums = vec![[0; SUM_LEN as usize]; (blocks.end - blocks.start) as usize];
        self.stream.read_sums(sums.as_flattened_mut(), blocks.start)?;
        Ok(sums.into_iter().map(u32::from_le_bytes).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    #[test]
    fn a_read_fails_exactly_if_a_flipped_bit_is_in_one_of_its_checked_blocks() {
        let directory = tempfile::tempdir().expect("a directory");
        let store = Store::open(directory.path()).expect("room");
        for seed in 0..200 {
            let (mut random, stream) = (SmallRng::seed_from_u64(seed), store.stream(&seed.to_string()));
            // Choose lengths close to block boundaries.
            let mut length =
                || (random.random_range(0..3) * BLOCK_LEN + random.random_range(0..4)).saturating_sub(2);
            let (begin, parts) = (length(), [length(), length(), length() + 1]);
            let end = begin + parts.iter().sum::<u64>();
            let mut bytes: Vec<u8> = (0..end).map(|_| random.random()).collect();
            stream.write(&bytes, 0).expect("room");
            let checksums = parts.into_iter().fold(Checksums::starting_at(begin), |so_far, part| {
                so_far.append(&stream, &bytes[so_far.end as usize..][..part as usize]).expect("room")
            });
            let flipped = random.random_range(begin..end);
            bytes[flipped as usize] ^= 1 << random.random_range(0..8);
            stream.overwrite(&bytes[flipped as usize..][..1], flipped).expect("room");
            for _ in 0..20 {
                let file =
                    CheckedStream::new(&store, seed.to_string(), checksums, &DamagedStreams::default());
                let start = random.random_range(0..end);
                let stop = random.random_range(start + 1..=end);
                let is_hit = stop > begin
                    && (start / BLOCK_LEN..stop.div_ceil(BLOCK_LEN)).contains(&(flipped / BLOCK_LEN));
                let expected = (!is_hit).then(|| &bytes[start as usize..stop as usize]);
                assert_eq!(file.read(start..stop).ok().as_deref(), expected, "seed {seed}");
                assert_eq!(file.damaged.is_empty(), !is_hit);
            }
        }
    }
}
