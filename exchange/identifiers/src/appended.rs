//! A file of appended ids. It grows by one chunk at a time, and is never merged.
//!
//! ```text
//!   each chunk   header      32 bytes, see `Header`
//!                directory   for each block: an entry of 64 bytes, and the filter unless the block is dense
//!                columns     of each block, in the order of the directory
//!                zeros       up to a multiple of 4 KiB
//! ```
//!
//! Each owner's blocks ascend from chunk to chunk, so at most one block can hold an id. The state file records
//! how much of the file is valid. Whatever a crash left after that is cut off by the next write.

use crate::block::{self, Block, Columns, MAX_BLOCK_LEN};
use crate::hash::{IdHash, IdHasher, IdKind, IdOwner};
use crate::index::file_name;
use crate::ordered::{AppendedId, OrderedId};
use crate::storage::{IdFile, IdStorage, damaged};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::io;
use std::sync::Arc;
use twox_hash::XxHash3_64;
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

const MAGIC: [u8; 8] = *b"LSIDAPP\n";
/// Chunks start at multiples of this, so that writing one never rewrites a page of an earlier one.
const PAGE_LEN: usize = 4_096;
/// An owner's blocks are kept in groups of this many. Adding a block copies only the last group, and shares
/// the others with the snapshots that readers hold.
const BLOCKS_PER_GROUP: usize = 64;

#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
struct Header {
    magic: [u8; 8],
    /// CRC-32 of the rest of the header and of the directory.
    crc: u32,
    /// The number of the file and the chunk's offset in it, which reveal a chunk that is in the wrong place.
    file: u32,
    offset: u64,
    directory_len: u64,
}

const HEADER_LEN: usize = size_of::<Header>();

impl Header {
    fn checksum(&self, directory: &[u8]) -> u32 {
        let mut crc = crc32fast::Hasher::new();
        crc.update(&self.as_bytes()[std::mem::offset_of!(Self, file)..]);
        crc.update(directory);
        crc.finalize()
    }
}

/// Collects the blocks of one chunk.
#[derive(Default)]
pub(crate) struct ChunkBuilder {
    directory: Vec<u8>,
    columns: Vec<u8>,
    block: Vec<AppendedId>,
}

impl ChunkBuilder {
    /// Adds an owner's ascending ids, in blocks of about equal size with at most `block_ids` ids.
    pub(crate) fn add(
        &mut self,
        hasher: &IdHasher,
        owner: IdOwner,
        mut ids: impl ExactSizeIterator<Item = AppendedId>,
        block_ids: usize,
    ) {
        for blocks_left in (1..=ids.len().div_ceil(block_ids)).rev() {
            let count = ids.len().div_ceil(blocks_left);
            self.block.clear();
            self.block.extend(ids.by_ref().take(count));
            block::encode(hasher, owner, &self.block, &mut self.directory, &mut self.columns);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.directory.is_empty()
    }
}

/// Consecutive blocks of one owner. It is never empty.
pub(crate) type Group = Arc<Vec<Block>>;

/// A chunk that is not on the disk yet.
struct UnwrittenChunk {
    offset: u64,
    bytes: Vec<u8>,
    ids: u64,
}

/// One file of appended ids, with the chunks that wait to be written to it. A clone shares nearly all memory,
/// and does not see later changes.
pub(crate) struct AppendedIds<F> {
    number: u32,
    kind: IdKind,
    /// `None` until the first chunk has been written.
    file: Option<Arc<F>>,
    /// The length of all chunks, written or not.
    length: u64,
    /// Oldest first.
    unwritten: Vec<Arc<UnwrittenChunk>>,
    /// Each owner's blocks, in ascending order.
    owners: Arc<HashMap<IdOwner, Arc<Vec<Group>>, FxBuildHasher>>,
    ids: u64,
    memory: usize,
    /// A hash of all chunks' directories, which tells this file from any other of the same name.
    pub(crate) fingerprint: u64,
}

impl<F> Clone for AppendedIds<F> {
    fn clone(&self) -> Self {
        let (file, unwritten, owners) = (self.file.clone(), self.unwritten.clone(), Arc::clone(&self.owners));
        Self { file, unwritten, owners, ..*self }
    }
}

impl<F: IdFile> AppendedIds<F> {
    /// Starts an empty file, without touching the disk.
    pub(crate) fn new(number: u32, kind: IdKind) -> Self {
        let (unwritten, owners) = Default::default();
        Self { number, kind, file: None, length: 0, unwritten, owners, ids: 0, memory: 0, fingerprint: 0 }
    }

    /// Loads the directories in the first `length` bytes of a file. Blocks are verified only when read.
    pub(crate) fn open(number: u32, kind: IdKind, file: F, length: u64) -> io::Result<Self> {
        if file.length()? < length {
            return Err(damaged("the file is too short"));
        }
        let mut opened = Self::new(number, kind);
        let (mut header, mut directory) = (Header::new_zeroed(), Vec::new());
        while opened.length < length {
            file.read(header.as_mut_bytes(), opened.length)?;
            let is_in_place = (header.magic, header.file, header.offset) == (MAGIC, number, opened.length);
            if !is_in_place || header.directory_len > length - opened.length {
                return Err(damaged("a chunk is damaged, or of another file"));
            }
            directory.resize(usize::try_from(header.directory_len).map_err(io::Error::other)?, 0);
            file.read(&mut directory, opened.length + HEADER_LEN as u64)?;
            if header.crc != header.checksum(&directory) {
                return Err(damaged("the directory of a chunk is damaged"));
            }
            opened.add_directory(&directory)?;
        }
        if opened.length != length {
            return Err(damaged("its length does not match the state file"));
        }
        Ok(Self { file: Some(Arc::new(file)), ..opened })
    }

    /// Adds the blocks of the chunk that starts at `self.length`, and advances the length past that chunk.
    fn add_directory(&mut self, mut directory: &[u8]) -> io::Result<()> {
        self.fingerprint = XxHash3_64::oneshot_with_seed(self.fingerprint, directory);
        let mut offset = self.length + (HEADER_LEN + directory.len()) as u64;
        while !directory.is_empty() {
            let (owner, block) = Block::read(self.kind, &mut directory, offset)?;
            if block.first() <= self.highest(owner) {
                return Err(damaged("its blocks do not ascend"));
            }
            offset += block.len() as u64;
            self.ids += block.ids() as u64;
            self.memory += block.memory();
            let groups = Arc::make_mut(Arc::make_mut(&mut self.owners).entry(owner).or_default());
            match groups.last_mut().filter(|group| group.len() < BLOCKS_PER_GROUP).map(Arc::make_mut) {
                Some(group) => {
                    group.reserve_exact(1);
                    group.push(block);
                }
                None => groups.push(Arc::new(vec![block])),
            }
        }
        self.length = offset.next_multiple_of(PAGE_LEN as u64);
        Ok(())
    }

    /// Adds a chunk, whose ids must be above their owners' [highest](AppendedIds::highest). It stays in memory
    /// until [`AppendedIds::write`] succeeds.
    pub(crate) fn push(&mut self, ChunkBuilder { directory, columns, .. }: ChunkBuilder) {
        let (offset, ids_before) = (self.length, self.ids);
        let directory_len = directory.len() as u64;
        let mut header = Header { magic: MAGIC, crc: 0, file: self.number, offset, directory_len };
        header.crc = header.checksum(&directory);
        self.add_directory(&directory).expect("the blocks were just encoded from ascending ids");
        let length = (self.length - offset) as usize;
        let mut bytes = columns;
        bytes.splice(..0, [header.as_bytes(), &directory].concat());
        bytes.resize(length, 0);
        self.unwritten.push(Arc::new(UnwrittenChunk { offset, bytes, ids: self.ids - ids_before }));
    }

    /// Writes and syncs the chunks that are in memory. After a failure, the next call starts over.
    pub(crate) fn write<S: IdStorage<File = F>>(&mut self, storage: &mut S) -> io::Result<()> {
        let name = file_name(self.number);
        let mut file = storage.open_for_append(&name, self.written_length())?;
        let appended = self.unwritten.iter().try_for_each(|chunk| file.append(&chunk.bytes));
        if let Err(error) = appended.and_then(|()| file.sync()) {
            // Cut off the partial chunk, which may be occupying the last free disk space. If that fails as
            // well, the next call does it.
            let _ = storage.open_for_append(&name, self.written_length());
            return Err(error);
        }
        self.unwritten.clear();
        self.file = Some(Arc::new(file));
        Ok(())
    }

    pub(crate) fn number(&self) -> u32 {
        self.number
    }

    /// The number of ids, written or not.
    pub(crate) fn ids(&self) -> u64 {
        self.ids
    }

    pub(crate) fn unwritten_ids(&self) -> u64 {
        self.unwritten.iter().map(|chunk| chunk.ids).sum()
    }

    /// The bytes of memory that the unwritten chunks take.
    pub(crate) fn unwritten_length(&self) -> u64 {
        self.length - self.written_length()
    }

    /// How many bytes of the file are durable.
    pub(crate) fn written_length(&self) -> u64 {
        self.unwritten.first().map_or(self.length, |chunk| chunk.offset)
    }

    /// The bytes of memory that the blocks' entries and filters take.
    pub(crate) fn memory(&self) -> usize {
        self.memory
    }

    /// The owner's highest id in this file. Without one, it is the empty id, which is below all others.
    pub(crate) fn highest(&self, owner: IdOwner) -> OrderedId {
        let last_block = self.owners.get(&owner).and_then(|groups| groups.last()?.last());
        last_block.map_or_else(OrderedId::default, Block::last)
    }

    /// All blocks, with their owners.
    pub(crate) fn groups(&self) -> impl Iterator<Item = (IdOwner, Group)> {
        self.owners.iter().flat_map(|(owner, groups)| groups.iter().map(|group| (*owner, Arc::clone(group))))
    }

    /// Finds an id without waiting for the disk: see [`IdFile::read_cached`].
    #[inline]
    pub(crate) fn find(
        &self,
        owner: IdOwner,
        id: OrderedId,
        hash: impl FnOnce() -> IdHash,
    ) -> io::Result<Option<AppendedId>> {
        match self.block_for(owner, id) {
            Some(block) if block.may_contain(id, hash) => self.find_in_block(block, id),
            _ => Ok(None),
        }
    }

    /// The owner's first block that does not end below `id`.
    #[inline]
    fn block_for(&self, owner: IdOwner, id: OrderedId) -> Option<&Block> {
        let groups = self.owners.get(&owner)?;
        let ends_below = |group: &Group| group.last().is_some_and(|block| block.last() < id);
        // Most lookups are for a new id, above all blocks.
        if ends_below(groups.last()?) {
            return None;
        }
        let group = groups.get(groups.partition_point(ends_below))?;
        group.get(group.partition_point(|block| block.last() < id))
    }

    #[inline(never)]
    fn find_in_block(&self, block: &Block, id: OrderedId) -> io::Result<Option<AppendedId>> {
        Ok(self.read_block(block, &mut [0; MAX_BLOCK_LEN], F::read_cached)?.find(id))
    }

    /// Verifies one of this file's blocks. Unless the block is still in memory, `read` fetches it first.
    pub(crate) fn read_block<'a>(
        &'a self,
        block: &Block,
        buffer: &'a mut [u8; MAX_BLOCK_LEN],
        read: impl FnOnce(&F, &mut [u8], u64) -> io::Result<()>,
    ) -> io::Result<Columns<'a>> {
        if let Some(chunk) = self.unwritten.iter().rfind(|chunk| chunk.offset <= block.offset()) {
            let start = (block.offset() - chunk.offset) as usize;
            return block.decode(self.kind, &chunk.bytes[start..][..block.len()]);
        }
        let file = self.file.as_ref().expect("a chunk leaves memory only when the file has it");
        let bytes = &mut buffer[..block.len()];
        read(file, bytes, block.offset())?;
        block.decode(self.kind, bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answer::StoredAnswer;
    use crate::{Directory, DiskFile};
    use exchange_messages::ClOrdId;
    use proptest::prelude::*;
    use wire::{Seq, SessionId};

    const HASHER: IdHasher = IdHasher { seeds: [1, 2] };
    const OWNER: IdOwner = IdOwner::Session(SessionId(3));

    fn entry(number: u64) -> AppendedId {
        let id = OrderedId::new(ClOrdId::new(number.to_string().as_bytes()).unwrap());
        AppendedId { id, command: Seq(number), answer: StoredAnswer::default() }
    }

    /// One chunk with the ids 1 to 20, of which some blocks are dense.
    fn chunk() -> Vec<u8> {
        let (mut ids, mut builder) =
            (AppendedIds::<DiskFile>::new(1, IdKind::Order), ChunkBuilder::default());
        builder.add(&HASHER, OWNER, (1..21_u32).map(|number| entry(number.into())), 4);
        ids.push(builder);
        ids.unwritten[0].bytes.clone()
    }

    /// Opens a file with these bytes, and reads all of its ids.
    fn read_all(bytes: &[u8]) -> io::Result<Vec<AppendedId>> {
        let directory = tempfile::tempdir().unwrap();
        let mut file = Directory::open(directory.path()).unwrap().create("file").unwrap();
        file.append(bytes).unwrap();
        let (ids, mut all) = (AppendedIds::open(1, IdKind::Order, file, PAGE_LEN as u64)?, Vec::new());
        for (_, group) in ids.groups() {
            for block in group.iter() {
                all.extend(ids.read_block(block, &mut [0; MAX_BLOCK_LEN], DiskFile::read)?.iter());
            }
        }
        Ok(all)
    }

    #[test]
    fn damage_to_any_byte_before_the_padding_is_noticed() {
        let bytes = chunk();
        assert!(read_all(&bytes).unwrap().into_iter().eq((1..=20).map(entry)));
        for at in 0..=bytes.iter().rposition(|byte| *byte != 0).unwrap() {
            let mut other = bytes.clone();
            other[at] ^= 1;
            assert!(read_all(&other).is_err(), "byte {at}");
        }
        assert!(read_all(&bytes[..PAGE_LEN - 1]).is_err());
    }

    proptest! {
        #[test]
        fn a_wrong_directory_with_a_correct_checksum_is_damage_or_harmless(
            changes in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 1..4),
        ) {
            let mut bytes = chunk();
            let (mut header, _) = Header::read_from_prefix(&bytes).unwrap();
            let directory = &mut bytes[HEADER_LEN..][..header.directory_len as usize];
            changes.iter().for_each(|(place, byte)| *place.get_mut(directory) = *byte);
            header.crc = header.checksum(directory);
            header.write_to_prefix(&mut bytes).unwrap();
            match read_all(&bytes) {
                Ok(ids) => prop_assert!(!ids.is_empty()),
                // The kind `Other` would keep the index from being rebuilt.
                Err(error) => prop_assert_ne!(error.kind(), io::ErrorKind::Other),
            }
        }
    }
}
