//! Checksums for the append-only history files, so that corruption causes an error and never a wrong
//! response.
//!
//! The data file's layout is unaffected: a sidecar file holds a CRC-32 for each complete block. The checksums
//! of the last complete block and of the partial tail are also part of the node's state. That lets the node
//! detect a file that does not belong to its state, such as one written before the cluster was restored.

use market::archived;
use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The number of bytes covered by one checksum.
pub(crate) const BLOCK_LEN: u64 = 4 << 10;
const SUM_LEN: u64 = 4;
/// The file name prefix of a checksum sidecar. The digit is the format version.
const PREFIX: &str = "crc1-";
/// The error of a disk that cannot read a sector.
const EIO: i32 = 5;

fn sums_path(path: &Path) -> PathBuf {
    path.with_file_name(format!("{PREFIX}{}", path.file_name().unwrap_or_default().display()))
}

/// Continues a CRC-32. Each block's CRC is seeded with the block number, so a misplaced block fails the
/// check.
fn sum(initial: u32, bytes: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new_with_initial(initial);
    hasher.update(bytes);
    hasher.finalize()
}

/// Moves a file with its checksums.
pub(crate) fn move_file(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::rename(from, to)?;
    std::fs::rename(sums_path(from), sums_path(to))
}

/// A file's checksummed range and its final checksums, as stored in the node's state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Checksums {
    /// The offset at which checksums start. Earlier bytes are missing, or were written by a release without
    /// checksums.
    pub(crate) begin: u64,
    /// The length of the file.
    pub(crate) end: u64,
    /// The CRC of the last complete block. `rest` is the running CRC of the bytes after it.
    last_block: u32,
    rest: u32,
}

persist::persist!(Checksums { begin, end, last_block, rest });

impl Checksums {
    /// The checksum state for a file whose first `offset` bytes have no checksums.
    pub(crate) const fn starting_at(offset: u64) -> Self {
        Self { begin: offset, end: offset, last_block: 0, rest: (offset / BLOCK_LEN) as u32 }
    }

    /// Writes the checksums of bytes that were appended to the file.
    ///
    /// # Errors
    /// They cannot be written.
    pub(crate) fn append(mut self, path: &Path, mut bytes: &[u8]) -> io::Result<Self> {
        let (first, mut sums) = (self.end / BLOCK_LEN, Vec::new());
        while !bytes.is_empty() {
            let (part, later) = bytes.split_at(bytes.len().min((BLOCK_LEN - self.end % BLOCK_LEN) as usize));
            (self.rest, self.end, bytes) = (sum(self.rest, part), self.end + part.len() as u64, later);
            if self.end.is_multiple_of(BLOCK_LEN) {
                self.last_block = std::mem::replace(&mut self.rest, (self.end / BLOCK_LEN) as u32);
                sums.extend(self.last_block.to_le_bytes());
            }
        }
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(sums_path(path))?;
        file.write_all_at(&sums, first * SUM_LEN).map(|()| self)
    }
}

/// The files in which readers have found damage.
#[derive(Clone, Debug, Default)]
pub(crate) struct DamagedFiles(Arc<Mutex<BTreeSet<PathBuf>>>);

impl DamagedFiles {
    fn paths(&self) -> MutexGuard<'_, BTreeSet<PathBuf>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.paths().is_empty()
    }

    pub(super) fn contains(&self, path: &Path) -> bool {
        self.paths().contains(path)
    }
}

/// The error for a read that hit corrupt data.
#[derive(Debug, thiserror::Error)]
#[error("that part of the history is damaged")]
pub(crate) struct Damaged;

impl Damaged {
    pub(crate) fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<Self>())
    }
}

/// A point-in-time view of a checksummed file, which can be read without the state lock.
#[derive(Clone, Debug)]
pub(crate) struct CheckedFile {
    pub(crate) path: PathBuf,
    pub(crate) checksums: Checksums,
    /// Whether retention may remove the start of the file.
    pub(crate) has_retention: bool,
    pub(crate) damaged: DamagedFiles,
}

impl CheckedFile {
    /// Reads and verifies a byte range, which must lie within the file.
    ///
    /// # Errors
    /// [`Damaged`] if the data is corrupt, which also marks the file for a rebuild. Other I/O errors are
    /// passed on.
    pub(crate) fn read(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        self.read_blocks(range.clone()).map_err(|error| {
            let is_damage = match error.kind() {
                ErrorKind::InvalidData | ErrorKind::UnexpectedEof => true,
                ErrorKind::NotFound => !self.has_retention || !self.path.exists(),
                _ => error.raw_os_error() == Some(EIO),
            };
            if is_damage { self.report_damage(range.start, &error) } else { error }
        })
    }

    /// Marks the file for a rebuild from the events, and returns the error for the reader.
    pub(super) fn report_damage(&self, near: u64, error: &dyn std::fmt::Display) -> io::Error {
        if self.damaged.paths().insert(self.path.clone()) {
            tracing::warn!(file = %self.path.display(), near, %error, "a file of the history is damaged, and will be replaced");
        }
        io::Error::new(ErrorKind::InvalidData, Damaged)
    }

    /// The bytes that have checksums and are not removed.
    pub(crate) fn checked_range(&self) -> Range<u64> {
        let removed = self.has_retention.then(|| archived::first_readable(&self.path).ok()).flatten();
        self.checksums.begin.max(removed.unwrap_or(0))..self.checksums.end
    }

    /// Whether the file on disk is the one that these checksums describe, even if it is damaged. Returns
    /// `None` if there is no complete checksummed block to compare.
    pub(super) fn is_recognized(&self) -> Option<bool> {
        let Checksums { begin, end, last_block, .. } = self.checksums;
        let block = (end / BLOCK_LEN).checked_sub(1).filter(|block| *block >= begin / BLOCK_LEN)?;
        let last_byte = (block + 1) * BLOCK_LEN - 1;
        let is_listed = self.stored_sums(block..block + 1).is_ok_and(|sums| sums == [last_block]);
        Some(self.path.exists() && (is_listed || self.read_blocks(last_byte..last_byte + 1).is_ok()))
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
        let within =
            |range: Range<u64>| (range.start - read.start) as usize..(range.end - read.start) as usize;
        let mut bytes = vec![0; within(read.clone()).len()];
        archived::read(&self.path, &mut bytes, read.start)?;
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
        let file = File::open(sums_path(&self.path)).map_err(|error| match error.kind() {
            ErrorKind::NotFound => io::Error::new(ErrorKind::InvalidData, "its checksums are gone"),
            _ => error,
        })?;
        let mut sums = vec![[0; SUM_LEN as usize]; (blocks.end - blocks.start) as usize];
        file.read_exact_at(sums.as_flattened_mut(), blocks.start * SUM_LEN)?;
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
        for seed in 0..200 {
            let (mut random, path) = (SmallRng::seed_from_u64(seed), directory.path().join(seed.to_string()));
            // Choose lengths close to block boundaries.
            let mut length =
                || (random.random_range(0..3) * BLOCK_LEN + random.random_range(0..4)).saturating_sub(2);
            let (begin, parts) = (length(), [length(), length(), length() + 1]);
            let end = begin + parts.iter().sum::<u64>();
            let mut bytes: Vec<u8> = (0..end).map(|_| random.random()).collect();
            let checksums = parts.into_iter().fold(Checksums::starting_at(begin), |so_far, part| {
                so_far.append(&path, &bytes[so_far.end as usize..][..part as usize]).expect("room")
            });
            let flipped = random.random_range(begin..end);
            bytes[flipped as usize] ^= 1 << random.random_range(0..8);
            std::fs::write(&path, &bytes).expect("room");
            for _ in 0..20 {
                let file = CheckedFile {
                    path: path.clone(),
                    checksums,
                    has_retention: false,
                    damaged: DamagedFiles::default(),
                };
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
