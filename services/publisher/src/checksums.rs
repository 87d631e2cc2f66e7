//! Block checksums of the publisher's feed. They are stored in the checkpoints, because other programs read that
//! file and expect its plain format.

use persist::{Bytes, Malformed, Persist, Reader, persist};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use store::archived;

/// The format version of a checkpoint's checksum section.
const VERSION: u8 = 1;
/// Checksum blocks never cross a multiple of this offset. Retention trims files at the same granularity.
const BLOCK_LEN: u64 = 64 << 10;

/// A byte range of a file and its CRC-32.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Block {
    pub(crate) begin: u64,
    len: u32,
    crc: u32,
}

persist!(Block { begin, len, crc });

impl Block {
    pub(crate) fn end(self) -> u64 {
        self.begin + u64::from(self.len)
    }

    pub(crate) fn is(self, bytes: &[u8]) -> bool {
        bytes.len() == self.len as usize && crc32fast::hash(bytes) == self.crc
    }
}

/// Each file's blocks in offset order, keyed by path.
pub(crate) type Files = BTreeMap<PathBuf, Vec<Block>>;

#[derive(Debug, Default)]
struct State {
    files: Files,
    damaged: BTreeSet<(PathBuf, Block)>,
}

/// The checksums of all files. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Checksums(Arc<Mutex<State>>);

/// Extends a file's checksums with `bytes` written at `offset`. The existing blocks must end at or before
/// `offset`.
fn extend(blocks: &mut Vec<Block>, mut offset: u64, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        let (part, rest) = bytes.split_at(bytes.len().min((BLOCK_LEN - offset % BLOCK_LEN) as usize));
        let open = blocks.pop_if(|last| last.end() == offset && !offset.is_multiple_of(BLOCK_LEN));
        let Block { begin, len, crc } = open.unwrap_or(Block { begin: offset, len: 0, crc: 0 });
        let mut hasher = crc32fast::Hasher::new_with_initial(crc);
        hasher.update(part);
        blocks.push(Block { begin, len: len + part.len() as u32, crc: hasher.finalize() });
        (offset, bytes) = (offset + part.len() as u64, rest);
    }
}

impl Checksums {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Updates the checksums after `bytes` were appended to a file at `offset`.
    pub(crate) fn append(&self, path: &Path, offset: u64, bytes: &[u8]) {
        let files = &mut self.state().files;
        match files.get_mut(path) {
            Some(blocks) => extend(blocks, offset, bytes),
            None => extend(files.entry(path.to_owned()).or_default(), offset, bytes),
        }
    }

    pub(crate) fn paths(&self) -> Vec<PathBuf> {
        self.state().files.keys().cloned().collect()
    }

    /// The first block of a file that ends after `offset`.
    pub(crate) fn block_from(&self, path: &Path, offset: u64) -> Option<Block> {
        let state = self.state();
        let blocks = state.files.get(path)?;
        blocks.get(blocks.partition_point(|block| block.end() <= offset)).copied()
    }

    /// Reads and verifies a block, queueing it for repair if it is damaged.
    ///
    /// # Errors
    /// `NotFound` if the block was removed. Any other error means that it is damaged.
    pub(crate) fn read_block(&self, path: &Path, block: Block) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; block.len as usize];
        let error = match archived::read(path, &mut bytes, block.begin) {
            Ok(()) if block.is(&bytes) => return Ok(bytes),
            Ok(()) => io::Error::new(ErrorKind::InvalidData, "the checksum is wrong"),
            Err(error) if error.kind() == ErrorKind::NotFound => return Err(error),
            Err(error) => error,
        };
        if self.state().damaged.insert((path.to_owned(), block)) {
            tracing::warn!(file = %path.display(), from = block.begin, to = block.end(), %error, "a file is damaged; this part is computed again from the events");
        }
        Err(error)
    }

    /// Reads a byte range of a file, verifying every part that has a checksum.
    ///
    /// # Errors
    /// See [`Self::read_block`].
    pub(crate) fn read(&self, path: &Path, range: Range<u64>) -> io::Result<Vec<u8>> {
        let (mut bytes, mut at) = (Vec::new(), range.start);
        while at < range.end {
            let block = self.block_from(path, at);
            if let Some(block) = block.filter(|block| block.begin <= at) {
                let within = (at - block.begin) as usize..(range.end.min(block.end()) - block.begin) as usize;
                bytes.extend_from_slice(&self.read_block(path, block)?[within]);
            } else {
                let (before, end) =
                    (bytes.len(), block.map_or(range.end, |block| block.begin.min(range.end)));
                bytes.resize(before + (end - at) as usize, 0);
                archived::read(path, &mut bytes[before..], at)?;
            }
            at = range.start + bytes.len() as u64;
        }
        Ok(bytes)
    }

    /// Backfills checksums for the start of a file that an earlier release wrote without them, trusting its
    /// current contents. `pace` throttles the reads, and cancels by returning false.
    pub(crate) fn adopt(&self, path: &Path, pace: &mut dyn FnMut(u64) -> bool) -> io::Result<()> {
        let Some(first) = self.block_from(path, 0) else { return Ok(()) };
        let (mut earlier, mut at) = (Vec::new(), archived::first_readable(path)?.next_multiple_of(BLOCK_LEN));
        while at < first.begin {
            let end = first.begin.min(at + BLOCK_LEN);
            if !pace(end - at) {
                return Ok(());
            }
            extend(&mut earlier, at, &self.read(path, at..end)?);
            at = end;
        }
        self.state().files.entry(path.to_owned()).or_default().splice(..0, earlier);
        Ok(())
    }

    /// The blocks that were found damaged since the last call.
    pub(crate) fn take_damaged(&self) -> BTreeSet<(PathBuf, Block)> {
        std::mem::take(&mut self.state().damaged)
    }

    pub(crate) fn has_damage(&self) -> bool {
        !self.state().damaged.is_empty()
    }

    /// Serialises the checksums with paths relative to `directory`, because another publisher may load the
    /// checkpoint.
    pub(crate) fn save(&self, directory: &Path, to: &mut Vec<u8>) {
        let state = self.state();
        (VERSION, state.files.len()).save(to);
        for (path, blocks) in &state.files {
            Bytes(path.strip_prefix(directory).unwrap_or(path).as_os_str().as_bytes().to_vec()).save(to);
            blocks.save(to);
        }
    }

    /// Loads the checksums from a checkpoint. The checkpoint may come from another publisher, so skip files
    /// that are shorter than it expects. Otherwise data that this publisher never had would be mistaken for
    /// corruption.
    pub(crate) fn load(directory: &Path, from: &mut Reader<'_>) -> Result<Files, Malformed> {
        // Checkpoints from earlier releases have no checksum section.
        if from.is_empty() {
            return Ok(Files::new());
        }
        let wrong = from.malformed();
        if from.read::<u8>()? != VERSION {
            return Err(wrong);
        }
        let files = from.read::<Vec<(Bytes, Vec<Block>)>>()?.into_iter();
        let is_whole = |(path, blocks): &(PathBuf, Vec<Block>)| {
            path.metadata().is_ok_and(|file| blocks.last().is_some_and(|last| last.end() <= file.len()))
        };
        Ok(files
            .map(|(Bytes(name), blocks)| (directory.join(OsStr::from_bytes(&name)), blocks))
            .filter(is_whole)
            .collect())
    }

    pub(crate) fn set(&self, files: Files) {
        self.state().files = files;
    }
}
