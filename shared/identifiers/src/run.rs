//! A run: a file of ids, sorted by their hashes. It is written once and never changed.
//!
//! ```text
//!   blocks of 4 KiB   170 ids of 24 bytes (hash u128, command u64), then run u32, number of the block u32,
//!                     ids in it u32, CRC-32 of the bytes before
//!   places            the first half of each block's first hash, u64
//!   filter            blocks of 64 bytes
//!   end               56 bytes, see `End`
//! ```

use crate::days::Age;
use crate::filter::Filter;
use crate::hash::{IdHash, UsedId};
use crate::storage::IdFile;
use memory::ReservedVec;
use std::hash::Hasher;
use std::io;
use twox_hash::XxHash3_64;
use wire::Seq;
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

const BLOCK_LEN: usize = 4_096;
pub(crate) const IDS_PER_BLOCK: usize = 170;
/// Blocks that are written at once.
const BLOCKS_PER_WRITE: usize = 64;
/// Blocks that a merge reads at once.
pub(crate) const BLOCKS_PER_READ: usize = 16;
/// Bytes after which the disk is waited for, so that the last sync of a large file does not take minutes.
const BYTES_PER_SYNC: usize = 16 << 20;
const MAGIC: [u8; 8] = *b"LSIDRUN\n";
const VERSION: u32 = 1;

/// A block, as it lies on the disk.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub(crate) struct Block {
    ids: [UsedId; IDS_PER_BLOCK],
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

    pub(crate) fn ids(&self) -> &[UsedId] {
        &self.ids[..(self.count as usize).min(IDS_PER_BLOCK)]
    }

    fn find(&self, hash: IdHash) -> Option<Seq> {
        let at = self.ids().binary_search_by_key(&hash, |id| id.hash).ok()?;
        Some(self.ids()[at].command)
    }
}

/// The last bytes of a file.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
struct End {
    magic: [u8; 8],
    version: u32,
    run: u32,
    ids: u64,
    blocks: u64,
    filter_blocks: u64,
    /// XXH3-64 of places and filter.
    digest: u64,
    /// Of the bytes before it.
    crc: u32,
    zero: u32,
}

const END_LEN: usize = size_of::<End>();

impl End {
    fn checksum(&self) -> u32 {
        crc32fast::hash(&self.as_bytes()[..END_LEN - 2 * size_of::<u32>()])
    }
}

fn damaged(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

/// An open run.
pub(crate) struct Run<F> {
    number: u32,
    ids: u64,
    file: F,
    /// The first half of each block's first hash.
    places: ReservedVec<u64>,
    filter: Filter,
}

impl<F: IdFile> Run<F> {
    /// Opens the run of this number. Blocks are checked when they are read.
    pub(crate) fn open(number: u32, file: F) -> io::Result<Self> {
        let length = file.length()?;
        let end_at = length.checked_sub(END_LEN as u64).ok_or_else(|| damaged("the file is too short"))?;
        let mut end = End::new_zeroed();
        file.read(end.as_mut_bytes(), end_at)?;
        if end.magic != MAGIC || end.version != VERSION || end.crc != end.checksum() || end.run != number {
            return Err(damaged("its end is damaged, or of another file or version"));
        }
        let places_at = end.blocks * BLOCK_LEN as u64;
        let filter_at = places_at + end.blocks * size_of::<u64>() as u64;
        if filter_at + end.filter_blocks * 64 != end_at {
            return Err(damaged("it has another length than its end says"));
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
        Ok(Self { number, ids: end.ids, file, places, filter })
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

    /// Bytes on the disk and in memory.
    pub(crate) fn size(&self) -> (u64, u64) {
        let memory = (self.places.len() * size_of::<u64>() + self.filter.as_bytes().len()) as u64;
        (self.places.len() as u64 * BLOCK_LEN as u64 + memory + END_LEN as u64, memory)
    }

    pub(crate) fn filter_bytes(&self) -> usize {
        self.filter.as_bytes().len()
    }

    /// Starts to load what [`Run::find`] reads first.
    #[inline]
    pub(crate) fn prefetch(&self, hash: IdHash) {
        self.filter.prefetch(hash);
    }

    /// Finds an id without waiting for the disk: see [`IdFile::read_cached`].
    #[inline]
    pub(crate) fn find(&self, hash: IdHash) -> io::Result<Option<Seq>> {
        if self.filter.may_contain(hash) { self.find_in_file(hash) } else { Ok(None) }
    }

    #[inline(never)]
    fn find_in_file(&self, hash: IdHash) -> io::Result<Option<Seq>> {
        let mut block = Block::new_zeroed();
        let mut at = self.places.partition_point(|first| *first <= hash.high);
        while at > 0 {
            at -= 1;
            self.file.read_cached(block.as_mut_bytes(), (at * BLOCK_LEN) as u64)?;
            self.verify(&block, at)?;
            let found = block.find(hash);
            // A hash that begins like the first one of this block can stand in the block before.
            if found.is_some() || self.places[at] < hash.high {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// Reads blocks from this one on, and waits for the disk.
    pub(crate) fn read_blocks(&self, first: usize, blocks: &mut [Block]) -> io::Result<()> {
        self.file.read(blocks.as_mut_bytes(), (first * BLOCK_LEN) as u64)?;
        blocks.iter().zip(first..).try_for_each(|(block, number)| self.verify(block, number))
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

/// Writes a run.
pub(crate) struct RunWriter<F> {
    number: u32,
    age: Age,
    file: F,
    block: Box<Block>,
    /// Full blocks that are not written yet.
    buffer: Vec<u8>,
    /// Bytes written since the last sync.
    unsynced: usize,
    places: ReservedVec<u64>,
    filter: Filter,
    ids: u64,
}

impl<F: IdFile> RunWriter<F> {
    /// A run of at most this many ids, with a filter of at most this many bytes.
    pub(crate) fn new(number: u32, file: F, (ids, age): (u64, Age), filter_bytes: usize) -> Self {
        Self {
            number,
            age,
            file,
            block: Box::new(Block::new_zeroed()),
            buffer: Vec::with_capacity(BLOCKS_PER_WRITE * BLOCK_LEN),
            unsynced: 0,
            places: ReservedVec::new(0, usize::try_from(ids).unwrap_or(usize::MAX) / IDS_PER_BLOCK + 1),
            filter: Filter::new(ids, age, filter_bytes),
            ids: 0,
        }
    }

    /// Bytes in memory.
    pub(crate) fn memory(&self) -> u64 {
        (self.places.len() * size_of::<u64>() + self.filter.as_bytes().len()) as u64
    }

    /// Adds an id. Its hash must be above the last one's.
    #[inline]
    pub(crate) fn push(&mut self, id: UsedId) -> io::Result<()> {
        if self.block.count == 0 {
            self.places.push(id.hash.high);
        }
        self.filter.insert(id.hash);
        self.block.ids[self.block.count as usize] = id;
        self.block.count += 1;
        self.ids += 1;
        if self.block.count as usize == IDS_PER_BLOCK { self.end_block() } else { Ok(()) }
    }

    fn end_block(&mut self) -> io::Result<()> {
        let number = self.places.len() - 1;
        self.block.run = self.number;
        self.block.number = u32::try_from(number).map_err(io::Error::other)?;
        self.block.crc = self.block.checksum();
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

    /// Ends the file. It is on the disk when this returns, and has no name there until the next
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
            version: VERSION,
            run: self.number,
            ids: self.ids,
            blocks: self.places.len() as u64,
            filter_blocks: self.filter.blocks() as u64,
            digest: digest(&self.places, &self.filter),
            crc: 0,
            zero: 0,
        };
        end.crc = end.checksum();
        let places = std::mem::replace(&mut self.places, ReservedVec::new(0, 0));
        let filter = std::mem::replace(&mut self.filter, Filter::with_blocks(0));
        for bytes in [places.as_bytes(), filter.as_bytes(), end.as_bytes()] {
            bytes.chunks(BYTES_PER_SYNC).try_for_each(|chunk| self.write(chunk))?;
        }
        self.file.sync()?;
        let Self { number, ids, file, .. } = self;
        Ok(Run { number, ids, file, places, filter })
    }
}
