//! A run: a file of ids, sorted by their hashes. It is written once and never changed.
//!
//! ```text
//!   blocks of 4 KiB   170 ids of 24 bytes (hash u128, command u64), then run u32, number of the block u32,
//!                     ids in it u32, CRC-32 of the bytes before. In version 2, which the ledger's
//!                     ids have, there are 85 ids, each followed by its first answer
//!   places            the first half of each block's first hash, u64
//!   filter            blocks of 64 bytes
//!   end               56 bytes, see `End`
//! ```

use crate::answer::StoredAnswer;
use crate::days::Age;
use crate::filter::Filter;
use crate::hash::{IdHash, UsedId};
use crate::storage::{IdFile, damaged};
use memory::ReservedVec;
use std::hash::Hasher;
use std::io;
use twox_hash::XxHash3_64;
use wire::Seq;
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

const BLOCK_LEN: usize = 4_096;
/// The number of 64-bit words in a block that are available for ids.
const WORDS_PER_BLOCK: usize = 510;
/// Blocks that are written at once.
const BLOCKS_PER_WRITE: usize = 64;
/// Blocks that a merge reads at once.
pub(crate) const BLOCKS_PER_READ: usize = 16;
/// Sync after this many bytes, so that the final sync of a large file does not take minutes.
const BYTES_PER_SYNC: usize = 16 << 20;
const MAGIC: [u8; 8] = *b"LSIDRUN\n";

/// The format of the entries in a sorted file of ids, stored as the file's version number. Entries for ledger
/// ids also hold the request's original response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Layout {
    Plain = 1,
    WithAnswers = 2,
}

impl Layout {
    /// The number of 64-bit words per entry.
    const fn words(self) -> usize {
        match self {
            Self::Plain => 3,
            Self::WithAnswers => 6,
        }
    }

    const fn ids_per_block(self) -> usize {
        WORDS_PER_BLOCK / self.words()
    }
}

/// The on-disk layout of a block.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub(crate) struct Block {
    words: [u64; WORDS_PER_BLOCK],
    run: u32,
    number: u32,
    count: u32,
    crc: u32,
}

const _: () = assert!(size_of::<Block>() == BLOCK_LEN);

impl Block {
    fn checksum(&self) -> u32 {
        crc32fast::hash(&self.as_bytes()[..BLOCK_LEN - size_of::<u32>()])
    }

    #[inline]
    fn ids(&self, layout: Layout) -> impl Iterator<Item = UsedId> {
        self.words.chunks_exact(layout.words()).take(self.count as usize).map(|words| UsedId {
            hash: IdHash { high: words[0], low: words[1] },
            command: Seq(words[2]),
            answer: StoredAnswer(words[3..].try_into().unwrap_or_default()),
        })
    }
}

/// The trailer of a run file.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
struct End {
    magic: [u8; 8],
    version: u32,
    run: u32,
    ids: u64,
    blocks: u64,
    filter_blocks: u64,
    /// XXH3-64 of the block index (`places`) and the Bloom filter.
    digest: u64,
    /// CRC-32 of the preceding trailer fields.
    crc: u32,
    /// CRC-32 of the blocks' checksums, or 0. It only makes the trailer a fingerprint of the whole file.
    contents: u32,
}

const END_LEN: usize = size_of::<End>();

impl End {
    fn fingerprint(&self) -> u64 {
        XxHash3_64::oneshot(self.as_bytes())
    }

    fn checksum(&self) -> u32 {
        crc32fast::hash(&self.as_bytes()[..END_LEN - 2 * size_of::<u32>()])
    }
}

/// An open, immutable file of ids sorted by hash. Its block index and Bloom filter are held in memory.
pub(crate) struct Run<F> {
    number: u32,
    layout: Layout,
    ids: u64,
    file: F,
    /// The block index: the high word of each block's first hash.
    places: ReservedVec<u64>,
    filter: Filter,
    /// Tells this file from any other of the same name.
    pub(crate) fingerprint: u64,
}

impl<F: IdFile> Run<F> {
    /// Opens run `number`, and loads its block index and filter. Data blocks are verified only when read.
    pub(crate) fn open(number: u32, file: F) -> io::Result<Self> {
        let length = file.length()?;
        let end_at = length.checked_sub(END_LEN as u64).ok_or_else(|| damaged("the file is too short"))?;
        let mut end = End::new_zeroed();
        file.read(end.as_mut_bytes(), end_at)?;
        let is_intact = end.magic == MAGIC && end.crc == end.checksum() && end.run == number;
        let layout = [Layout::Plain, Layout::WithAnswers]
            .into_iter()
            .find(|layout| is_intact && *layout as u32 == end.version);
        let layout = layout.ok_or_else(|| damaged("its end is damaged, or of another file or version"))?;
        let places_at = end.blocks * BLOCK_LEN as u64;
        let filter_at = places_at + end.blocks * size_of::<u64>() as u64;
        if filter_at + end.filter_blocks * 64 != end_at {
            return Err(damaged("its length does not match its trailer"));
        }
        let count = |number| usize::try_from(number).map_err(io::Error::other);
        let blocks = count(end.blocks)?;
        let mut places = ReservedVec::new(blocks, blocks);
        places.resize(blocks, 0_u64);
        file.read(places.as_mut_bytes(), places_at)?;
        let mut filter = Filter::with_blocks(count(end.filter_blocks)?);
        file.read(filter.as_mut_bytes(), filter_at)?;
        if digest(&places, &filter) != end.digest {
            return Err(damaged("its filter is damaged"));
        }
        Ok(Self { number, layout, ids: end.ids, file, places, filter, fingerprint: end.fingerprint() })
    }

    pub(crate) fn number(&self) -> u32 {
        self.number
    }

    pub(crate) fn ids(&self) -> u64 {
        self.ids
    }

    pub(crate) fn blocks(&self) -> usize {
        self.places.len()
    }

    /// The run's size in bytes, as (on disk, in memory).
    pub(crate) fn size(&self) -> (u64, u64) {
        let memory = (self.places.len() * size_of::<u64>() + self.filter.as_bytes().len()) as u64;
        (self.places.len() as u64 * BLOCK_LEN as u64 + memory + END_LEN as u64, memory)
    }

    pub(crate) fn filter_bytes(&self) -> usize {
        self.filter.as_bytes().len()
    }

    /// Prefetches the filter block that [`Run::find`] reads first.
    #[inline]
    pub(crate) fn prefetch(&self, hash: IdHash) {
        self.filter.prefetch(hash);
    }

    /// Finds an id without waiting for the disk: see [`IdFile::read_cached`].
    #[inline]
    pub(crate) fn find(&self, hash: IdHash) -> io::Result<Option<UsedId>> {
        if self.filter.may_contain(hash) { self.find_in_file(hash) } else { Ok(None) }
    }

    #[inline(never)]
    fn find_in_file(&self, hash: IdHash) -> io::Result<Option<UsedId>> {
        let mut block = Block::new_zeroed();
        let mut at = self.places.partition_point(|first| *first <= hash.high);
        while at > 0 {
            at -= 1;
            self.file.read_cached(block.as_mut_bytes(), (at * BLOCK_LEN) as u64)?;
            self.verify(&block, at)?;
            let found = block.ids(self.layout).find(|id| id.hash == hash);
            // If the hash shares its high word with this block's first entry, it may be in the previous
            // block.
            if found.is_some() || self.places[at] < hash.high {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// Reads and verifies the blocks starting at `first`, and appends their ids to `ids`. Blocks on disk I/O.
    pub(crate) fn read_blocks(
        &self,
        first: usize,
        blocks: &mut [Block],
        ids: &mut Vec<UsedId>,
    ) -> io::Result<()> {
        self.file.read(blocks.as_mut_bytes(), (first * BLOCK_LEN) as u64)?;
        for (block, number) in blocks.iter().zip(first..) {
            self.verify(block, number)?;
            ids.extend(block.ids(self.layout));
        }
        Ok(())
    }

    fn verify(&self, block: &Block, number: usize) -> io::Result<()> {
        if block.crc != block.checksum() || block.run != self.number || block.number as usize != number {
            return Err(damaged("a block is damaged"));
        }
        Ok(())
    }
}

fn digest(places: &[u64], filter: &Filter) -> u64 {
    let mut digest = XxHash3_64::new();
    digest.write(places.as_bytes());
    digest.write(filter.as_bytes());
    digest.finish()
}

/// Writes a new file of ids sorted by hash (a run).
pub(crate) struct RunWriter<F> {
    number: u32,
    age: Age,
    layout: Layout,
    file: F,
    block: Box<Block>,
    /// Full blocks that are not written yet.
    buffer: Vec<u8>,
    /// Bytes written since the last sync.
    unsynced: usize,
    places: ReservedVec<u64>,
    filter: Filter,
    ids: u64,
    contents: crc32fast::Hasher,
}

impl<F: IdFile> RunWriter<F> {
    /// Starts a run of at most `ids` ids, with a Bloom filter of at most `filter_bytes`.
    pub(crate) fn new(number: u32, file: F, ids: u64, age: Age, filter_bytes: usize) -> Self {
        let layout = if age == Age::Lasting { Layout::WithAnswers } else { Layout::Plain };
        Self {
            number,
            age,
            layout,
            file,
            block: Box::new(Block::new_zeroed()),
            buffer: Vec::with_capacity(BLOCKS_PER_WRITE * BLOCK_LEN),
            unsynced: 0,
            places: ReservedVec::new(
                0,
                usize::try_from(ids).unwrap_or(usize::MAX) / layout.ids_per_block() + 1,
            ),
            filter: Filter::new(ids, age, filter_bytes),
            ids: 0,
            contents: crc32fast::Hasher::new(),
        }
    }

    /// The bytes of memory used by the block index and the filter.
    pub(crate) fn memory(&self) -> u64 {
        (self.places.len() * size_of::<u64>() + self.filter.as_bytes().len()) as u64
    }

    /// Appends an id. Hashes must be pushed in strictly ascending order.
    #[inline]
    pub(crate) fn push(&mut self, id: UsedId) -> io::Result<()> {
        if self.block.count == 0 {
            self.places.push(id.hash.high);
        }
        self.filter.insert(id.hash);
        let at = self.block.count as usize * self.layout.words();
        self.block.words[at..at + 3].copy_from_slice(&[id.hash.high, id.hash.low, id.command.0]);
        if self.layout == Layout::WithAnswers {
            self.block.words[at + 3..at + 6].copy_from_slice(&id.answer.0);
        }
        self.block.count += 1;
        self.ids += 1;
        if at + self.layout.words() == WORDS_PER_BLOCK { self.end_block() } else { Ok(()) }
    }

    fn end_block(&mut self) -> io::Result<()> {
        let number = self.places.len() - 1;
        self.block.run = self.number;
        self.block.number = u32::try_from(number).map_err(io::Error::other)?;
        self.block.crc = self.block.checksum();
        self.contents.update(self.block.crc.as_bytes());
        self.buffer.extend_from_slice(self.block.as_bytes());
        self.block.zero();
        if self.buffer.len() < BLOCKS_PER_WRITE * BLOCK_LEN {
            return Ok(());
        }
        let full = std::mem::take(&mut self.buffer);
        self.write(&full)?;
        self.buffer = full;
        self.buffer.clear();
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.append(bytes)?;
        self.unsynced += bytes.len();
        if self.unsynced >= BYTES_PER_SYNC {
            self.file.sync()?;
            self.unsynced = 0;
        }
        Ok(())
    }

    /// Completes and syncs the file. Its directory entry becomes durable only with the next
    /// [`IdStorage::rename`](crate::IdStorage::rename).
    pub(crate) fn finish(mut self) -> io::Result<Run<F>> {
        if self.block.count > 0 {
            self.end_block()?;
        }
        self.filter.shrink_to(self.ids, self.age);
        let rest = std::mem::take(&mut self.buffer);
        self.write(&rest)?;
        let mut end = End {
            magic: MAGIC,
            version: self.layout as u32,
            run: self.number,
            ids: self.ids,
            blocks: self.places.len() as u64,
            filter_blocks: self.filter.blocks() as u64,
            digest: digest(&self.places, &self.filter),
            crc: 0,
            contents: self.contents.clone().finalize(),
        };
        end.crc = end.checksum();
        let places = std::mem::replace(&mut self.places, ReservedVec::new(0, 0));
        let filter = std::mem::replace(&mut self.filter, Filter::with_blocks(0));
        for bytes in [places.as_bytes(), filter.as_bytes(), end.as_bytes()] {
            bytes.chunks(BYTES_PER_SYNC).try_for_each(|chunk| self.write(chunk))?;
        }
        self.file.sync()?;
        let Self { number, layout, ids, file, .. } = self;
        Ok(Run { number, layout, ids, file, places, filter, fingerprint: end.fingerprint() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::merge::Merge;
    use crate::{Directory, IdStorage};
    use std::sync::Arc;

    #[test]
    fn ids_of_a_released_file_are_merged_with_those_that_have_answers() {
        let directory = tempfile::tempdir().unwrap();
        let mut storage = Directory::open(directory.path()).unwrap();
        let id = |number: u64, answer| UsedId {
            hash: IdHash { high: number << 40, low: 1 << 63 },
            command: Seq(number + 1),
            answer: StoredAnswer([answer; 3]),
        };
        let mut writer = |number: u32, age| {
            RunWriter::new(number, storage.create(&number.to_string()).unwrap(), 700, age, 1 << 12)
        };
        // Release 0.2 stored ledger ids without answers, in the layout of order ids. The two runs overlap, as
        // they can after a crash.
        let runs = [(1, Age::Present, 0..400), (2, Age::Lasting, 300..700)].map(|(run, age, numbers)| {
            let mut writer = writer(run, age);
            numbers.for_each(|number| writer.push(id(number, 7)).unwrap());
            Arc::new(writer.finish().unwrap())
        });
        let mut merge = Merge::new(runs.into_iter().rev().collect(), None, writer(3, Age::Lasting)).unwrap();
        assert!(matches!(merge.step(1_000), Ok(false)));
        merge.finish().unwrap();
        let merged = Run::open(3, storage.open("3").unwrap()).unwrap();
        let (mut blocks, mut ids) = (Vec::new(), Vec::new());
        blocks.resize_with(merged.blocks(), Block::new_zeroed);
        merged.read_blocks(0, &mut blocks, &mut ids).unwrap();
        assert!(ids.into_iter().eq((0..700).map(|number| id(number, if number < 300 { 0 } else { 7 }))));
    }
}
