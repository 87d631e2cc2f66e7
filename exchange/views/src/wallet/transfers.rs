//! An index from request ids or references to postings.
//!
//! Recent entries are held in memory. Every million entries are written to an immutable stream, called a run,
//! sorted by hash, so a lookup reads only a small part of each run. The index stores only hashes, so each
//! match is confirmed against its posting.

use super::Posting;
use super::recent_ids::{Entry, RecentIds};
use crate::history::{LogView, MissingHistory};
use exchange_messages::batch::MAX_OPERATIONS;
use exchange_messages::{ClOrdId, ParticipantId};
use smallvec::SmallVec;
use std::io;
use std::sync::Arc;
use store::{CheckedStream, Checksums, DamagedStreams, Store, Stream};
use twox_hash::XxHash3_64;
use zerocopy::{IntoBytes, transmute};

/// The number of entries per index file.
const RUN_LEN: usize = 1 << 20;
/// The size of an index entry in bytes. An entry holds the hash of a lookup key and the record number of a
/// posting.
const ENTRY_LEN: u64 = 16;
/// The number of entries read at once, which is one checksummed block.
const BLOCK: u64 = 256;
/// The number of interpolation search steps before falling back to bisection. Only a very frequently used
/// reference skews the hashes enough to need that.
const INTERPOLATION_STEPS: usize = 4;

/// The kind of key in an index entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdKind {
    /// The request with this id.
    Request = 1,
    /// The post, void or expiry of the hold with this id.
    Resolution = 2,
    /// The postings with this reference.
    Reference = 3,
    /// The postings with this entry in their metadata.
    Metadata = 4,
}

/// The checksum state of a file that an earlier release wrote without checksums.
const UNCHECKED: Checksums = Checksums::starting_at(u64::MAX);

/// A sanity limit on the number of index files named in a checkpoint.
const MAX_RUNS: usize = 1 << 20;

/// Which keys an index holds. References have their own index, so that a very frequent one cannot slow down
/// lookups by id.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Keys {
    #[default]
    Ids,
    References,
}

impl Keys {
    fn run_name(self, number: usize) -> String {
        match self {
            Self::Ids => format!("ids-{number}"),
            Self::References => format!("references-{number}"),
        }
    }
}

/// Reads a run's first hash, unless the run is incomplete.
fn read_head(stream: &Stream) -> Option<u64> {
    let mut bytes = [0; 8];
    let is_whole = stream.written() == (0..RUN_LEN as u64 * ENTRY_LEN) && stream.read(&mut bytes, 0).is_ok();
    is_whole.then(|| u64::from_le_bytes(bytes))
}

/// Maps hashed ids or references to the record numbers of postings.
#[derive(Clone, Debug, Default)]
pub struct TransferIndex {
    keys: Keys,
    seed: u64,
    store: Option<Store>,
    recent: RecentIds,
    /// The entries that are waiting to be written as the next index file, once `recent` has reached
    /// `RUN_LEN`. If the node has no store, they stay in memory until the next such set
    /// replaces them.
    full: Option<Arc<RecentIds>>,
    runs: Vec<Arc<Run>>,
    /// The number of runs in the checkpoint that was just loaded, until they are looked up.
    saved_runs: usize,
    /// Whether entries have been lost, so that a miss does not prove that an id is unused.
    is_incomplete: bool,
    damaged: DamagedStreams,
}

/// One immutable, sorted file of the index.
#[derive(Clone, Debug)]
pub(crate) struct Run {
    file: CheckedStream,
    entries: Arc<RecentIds>,
    /// The file's first hash, used to detect a file written with a different seed. Older checkpoints do not
    /// store it.
    head: Option<u64>,
}

/// An index lookup that can continue after the state lock is released.
#[derive(Debug)]
pub(crate) struct IndexSearch {
    hash: u64,
    recent: Vec<u64>,
    runs: Vec<Arc<Run>>,
}

/// A lookup by id that can continue after the state lock is released.
#[derive(Debug)]
pub struct TransferSearch {
    index: IndexSearch,
    kind: IdKind,
    id: ClOrdId,
    is_incomplete: bool,
}

impl persist::Persist for TransferIndex {
    fn save(&self, to: &mut Vec<u8>) {
        (self.seed, self.runs.len(), self.is_incomplete).save(to);
        // Also save the entries whose index file is still being written. After a restart, that file is
        // written again with the same content.
        self.full.iter().flat_map(|full| full.sorted()).collect::<Vec<_>>().save(to);
        self.recent.sorted().collect::<Vec<_>>().save(to);
    }

    fn load(from: &mut persist::Reader<'_>) -> Result<Self, persist::Malformed> {
        let (seed, runs, is_incomplete): (u64, usize, bool) = from.read()?;
        let (full, recent): (Vec<Entry>, Vec<Entry>) = from.read()?;
        Ok(Self {
            seed,
            recent: recent.into_iter().collect(),
            full: (!full.is_empty()).then(|| Arc::new(full.into_iter().collect())),
            saved_runs: runs.min(MAX_RUNS),
            is_incomplete,
            ..Self::default()
        })
    }
}

impl TransferIndex {
    pub(super) fn new(keys: Keys) -> Self {
        Self { keys, ..Self::default() }
    }

    /// Marks the index as incomplete, because the node started from a checkpoint that does not include it.
    pub(crate) fn begin_late(&mut self) {
        self.is_incomplete = true;
    }

    /// Loads the index from a checkpoint, keeping the current store. Call [`TransferIndex::check_files`]
    /// afterwards.
    pub(crate) fn restore(&mut self, from: &mut persist::Reader<'_>) -> Result<(), persist::Malformed> {
        *self = Self { keys: self.keys, store: self.store.take(), ..from.read()? };
        Ok(())
    }

    /// The first hash of each file.
    pub(crate) fn heads(&self) -> Vec<Option<u64>> {
        self.runs.iter().map(|run| run.head).collect()
    }

    /// Locates the index files, and marks the index as incomplete if one is missing or its first hash differs
    /// from `heads`.
    pub(crate) fn check_files(&mut self, heads: &[Option<u64>]) {
        for number in 0..std::mem::take(&mut self.saved_runs) {
            let Some(store) = &self.store else { return self.is_incomplete = true };
            let file = CheckedStream::new(store, self.keys.run_name(number), UNCHECKED, &self.damaged);
            let found = read_head(&file.stream);
            let head = heads.get(number).copied().flatten().or(found);
            self.is_incomplete |= found.is_none() || found != head;
            self.runs.push(Arc::new(Run { file, entries: Arc::default(), head }));
        }
    }

    pub(crate) fn files(&self) -> impl Iterator<Item = &CheckedStream> {
        self.runs.iter().map(|run| &run.file)
    }

    pub(crate) fn checksums(&self) -> Vec<Checksums> {
        self.files().map(|file| file.checksums).collect()
    }

    /// Restores the files' checksum state from a checkpoint. Checkpoints of earlier releases have none.
    pub(crate) fn set_checksums(&mut self, all: &[Checksums]) {
        self.runs
            .iter_mut()
            .zip(all)
            .for_each(|(run, checksums)| Arc::make_mut(run).file.checksums = *checksums);
    }

    pub(crate) fn has_unchecked_files(&self) -> bool {
        self.files().any(|file| file.checksums == UNCHECKED)
    }

    pub(crate) fn is_damaged(&self) -> bool {
        !self.damaged.is_empty()
    }

    pub(crate) fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }

    /// Moves the runs from a draft of `store` into `store` itself.
    pub(crate) fn move_to(&mut self, store: &Store) {
        if let Some(draft) = self.store.replace(store.clone()) {
            self.files().for_each(|file| store.adopt(&draft, &file.name));
        }
    }

    pub fn seed(&self) -> u64 {
        self.seed
    }

    pub(super) fn set_seed(&mut self, seed: u64) {
        self.seed = seed;
    }

    pub(super) fn use_store(&mut self, store: &Store) {
        self.store = Some(store.clone());
    }

    fn hash(&self, owner: ParticipantId, kind: IdKind, key: [u8; 20]) -> u64 {
        let mut bytes = [0; 25];
        bytes[..4].copy_from_slice(&owner.0.to_le_bytes());
        bytes[4] = kind as u8;
        bytes[5..].copy_from_slice(&key);
        XxHash3_64::oneshot_with_seed(self.seed, &bytes)
    }

    /// Prefetches the memory that [`TransferIndex::insert`] will write to for these requests.
    pub(super) fn prefetch(&self, owner: ParticipantId, ids: impl Iterator<Item = ClOrdId>) {
        let mut hashes = SmallVec::<u64, MAX_OPERATIONS>::new();
        hashes.extend(ids.map(|id| self.hash(owner, IdKind::Request, transmute!(id))));
        self.recent.prefetch(&hashes);
    }

    /// Records that the request or hold resolution with this id is record `number` of the owner's log.
    pub(super) fn insert(&mut self, owner: ParticipantId, kind: IdKind, id: ClOrdId, number: u64) {
        self.insert_key(owner, kind, transmute!(id), number);
    }

    pub(super) fn insert_key(&mut self, owner: ParticipantId, kind: IdKind, key: [u8; 20], number: u64) {
        self.recent.insert((self.hash(owner, kind, key), number));
        if self.recent.len() < RUN_LEN {
            return;
        }
        if self.store.is_none() {
            self.is_incomplete |= self.full.is_some();
        } else if self.full.is_some() {
            return;
        }
        self.full = Some(Arc::new(std::mem::take(&mut self.recent)));
    }

    /// Whether a file is to be written.
    pub(crate) fn is_due(&self) -> bool {
        self.store.is_some() && self.full.is_some()
    }

    /// The next file to write, if one is due. [`TransferIndex::handle_written`] must follow.
    pub(crate) fn pending_run(&self) -> Option<Run> {
        let store = self.store.as_ref()?;
        let entries = Arc::clone(self.full.as_ref()?);
        let head = entries.sorted().next().map(|(hash, _)| hash);
        let file = CheckedStream::new(
            store,
            self.keys.run_name(self.runs.len()),
            Checksums::default(),
            &self.damaged,
        );
        Some(Run { file, entries, head })
    }

    /// Adds an index file that has just been written, and frees the in-memory copy of its entries.
    pub(crate) fn handle_written(&mut self, run: Run) {
        self.full = None;
        self.runs.push(Arc::new(Run { entries: Arc::default(), ..run }));
    }

    /// Stops using the index files after a disk failure. From then on only recent ids are kept, in memory.
    pub(crate) fn stop_using_files(&mut self) {
        self.store = None;
        self.is_incomplete = true;
        self.runs.clear();
    }

    /// Begins to search for an id.
    pub fn search(&self, owner: ParticipantId, kind: IdKind, id: ClOrdId) -> TransferSearch {
        TransferSearch {
            index: self.search_key(owner, kind, transmute!(id)),
            kind,
            id,
            is_incomplete: self.is_incomplete,
        }
    }

    pub(super) fn search_key(&self, owner: ParticipantId, kind: IdKind, key: [u8; 20]) -> IndexSearch {
        let hash = self.hash(owner, kind, key);
        let recent = self
            .full
            .as_deref()
            .into_iter()
            .chain([&self.recent])
            .flat_map(|ids| ids.numbers(hash))
            .collect();
        IndexSearch { hash, recent, runs: self.runs.clone() }
    }
}

impl IndexSearch {
    /// Up to `limit` record numbers indexed under the key, starting at record `from`.
    ///
    /// # Errors
    /// A file cannot be read.
    pub(super) fn numbers(&self, from: u64, limit: usize) -> io::Result<Vec<u64>> {
        let mut found = Vec::new();
        for run in &self.runs {
            if found.len() < limit {
                found.extend(run.numbers((self.hash, from), limit)?);
            }
        }
        found.extend(self.recent.iter().filter(|number| **number >= from).take(limit));
        found.truncate(limit);
        Ok(found)
    }
}

impl Run {
    /// Writes the file.
    ///
    /// # Errors
    /// It cannot be written.
    pub(crate) fn write(&mut self) -> io::Result<()> {
        let entries: Vec<_> =
            self.entries.sorted().map(|(hash, number)| [hash.to_le_bytes(), number.to_le_bytes()]).collect();
        self.file.checksums = Checksums::default().append(&self.file.stream, entries.as_bytes())?;
        Ok(())
    }

    /// About `limit` record numbers with the hash `from.0`, starting at record `from.1`. This is an
    /// interpolation search: hashes are uniform, so the second probe usually hits the right block.
    fn numbers(&self, from: Entry, limit: usize) -> io::Result<Vec<u64>> {
        let CheckedStream { stream, checksums, .. } = &self.file;
        let len = if *checksums == UNCHECKED { stream.written().end } else { checksums.end } / ENTRY_LEN;
        let read = |block: u64| -> io::Result<Vec<Entry>> {
            let bytes =
                self.file.read(block * BLOCK * ENTRY_LEN..((block + 1) * BLOCK).min(len) * ENTRY_LEN)?;
            let words = bytes.as_chunks().0.as_chunks().0.iter();
            Ok(words.map(|[hash, number]| (u64::from_le_bytes(*hash), u64::from_le_bytes(*number))).collect())
        };
        // Invariant: all entries before block `low.0` are less than `from`, and none from block `high.0` on
        // is. `low.1` and `high.1` are the hashes at those bounds.
        let (mut low, mut high, mut entries) = ((0, 0), (len.div_ceil(BLOCK), u64::MAX), None);
        for step in 0.. {
            if low.0 == high.0 {
                break;
            }
            let share =
                u128::from(from.0 - low.1) * u128::from(high.0 - low.0) / (u128::from(high.1 - low.1) + 1);
            let block =
                if step < INTERPOLATION_STEPS { low.0 + share as u64 } else { low.0.midpoint(high.0) };
            match &read(block)?[..] {
                [.., last] if *last < from => low = (block + 1, last.0),
                [first, ..] if *first >= from && block > low.0 => high = (block, first.0),
                found => (low.0, high.0, entries) = (block, block, Some(found.to_vec())),
            }
        }
        let mut numbers = Vec::new();
        for block in low.0..len.div_ceil(BLOCK) {
            let entries = entries.take().map_or_else(|| read(block), Ok)?;
            numbers.extend(
                entries.iter().filter(|entry| entry.0 == from.0 && entry.1 >= from.1).map(|entry| entry.1),
            );
            if numbers.len() >= limit || entries.last().is_none_or(|last| last.0 > from.0) {
                break;
            }
        }
        Ok(numbers)
    }
}

impl TransferSearch {
    /// Finds the posting in the participant's log, with its record number.
    ///
    /// # Errors
    /// The files cannot be read, or the id was not found and the index is incomplete.
    pub fn find(&self, log: &LogView<Posting>) -> io::Result<Option<(u64, Posting)>> {
        let is_meant = |posting: &Posting| match self.kind {
            IdKind::Resolution => posting.hold == self.id,
            _ => posting.id == self.id,
        };
        let meant = |number: u64| {
            log.require(number).map(|posting| is_meant(&posting).then_some((number, posting))).transpose()
        };
        if let Some(found) = self.index.recent.iter().rev().find_map(|number| meant(*number)) {
            return found.map(Some);
        }
        // Defer errors: an unreadable file matters only if no other file has the id.
        let mut failure = self.is_incomplete.then(MissingHistory::error);
        for run in self.index.runs.iter().rev() {
            match run
                .numbers((self.index.hash, 0), usize::MAX)
                .map(|numbers| numbers.into_iter().find_map(meant))
            {
                Ok(Some(found)) => return found.map(Some),
                Ok(None) => {}
                Err(error) => _ = failure.get_or_insert(error),
            }
        }
        failure.map_or(Ok(None), Err)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_with_most_entries_of_a_file_is_read_page_by_page_and_hides_no_other() {
        let directory = tempfile::tempdir().expect("a directory");
        let hash_of = |number: u64| {
            if number.is_multiple_of(10) { number.wrapping_mul(0x9E37_79B9_7F4A_7C15) } else { 1 << 60 }
        };
        let store = Store::open(directory.path()).expect("room");
        let file = CheckedStream::new(
            &store,
            "references-0".to_owned(),
            Checksums::default(),
            &DamagedStreams::default(),
        );
        let entries = Arc::new((0..20_001).map(|number| (hash_of(number), number)).collect());
        let mut run = Run { file, entries, head: None };
        run.write().expect("room");
        let search = |hash| IndexSearch { hash, recent: Vec::new(), runs: vec![Arc::new(run.clone())] };
        for number in (0..20_001).step_by(70) {
            assert_eq!(search(hash_of(number)).numbers(0, 9).expect("readable"), [number]);
            assert_eq!(search(hash_of(number) + 1).numbers(0, 9).expect("readable"), [0; 0]);
            let expected: Vec<_> =
                (number..20_001).filter(|later| !later.is_multiple_of(10)).take(300).collect();
            assert_eq!(search(1 << 60).numbers(number, 300).expect("readable"), expected);
        }
        assert_eq!(search(u64::MAX).numbers(0, 9).expect("readable"), [0; 0]);
    }

    #[test]
    fn every_id_is_found_in_memory_and_in_files() {
        let directory = tempfile::tempdir().expect("a directory");
        let mut index = TransferIndex::default();
        let store = Store::open(directory.path()).expect("room");
        index.use_store(&store);
        let (owner, count) = (ParticipantId(3), RUN_LEN as u64 + 1_000);
        let id = |number: u64| ClOrdId::new(number.to_string().as_bytes()).expect("short");
        for number in 0..count {
            index.insert(owner, IdKind::Request, id(number), number);
            if let Some(mut run) = index.pending_run() {
                run.write().expect("room");
                index.handle_written(run);
            }
        }
        assert_eq!((index.runs.len(), index.recent.len()), (1, 1_000));
        let numbers = |owner, kind, number| {
            index.search(owner, kind, id(number)).index.numbers(0, 9).expect("readable")
        };
        for number in (0..count).step_by(4_999) {
            assert_eq!(numbers(owner, IdKind::Request, number), [number]);
            assert_eq!(numbers(owner, IdKind::Resolution, number), [0; 0]);
            assert_eq!(numbers(ParticipantId(4), IdKind::Request, number), [0; 0]);
        }
        let (hash, file) = (index.hash(owner, IdKind::Request, transmute!(id(7))), &index.runs[0].file);
        let bytes = file.read(file.checked_range()).expect("it was written");
        let at = bytes.chunks(16).position(|entry| entry[..8] == hash.to_le_bytes()).expect("it is there");
        file.stream.overwrite(&[bytes[16 * at] ^ 1], 16 * at as u64).expect("room");
        assert!(
            index.runs[0].numbers((hash, 0), 9).is_err() && index.is_damaged(),
            "the id must not count as unused"
        );
        let is_incomplete = |store: &Store, heads: &[Option<u64>]| {
            let mut restored =
                TransferIndex { store: Some(store.clone()), saved_runs: 1, ..TransferIndex::default() };
            restored.check_files(heads);
            restored.is_incomplete()
        };
        assert!(!is_incomplete(&store, &index.heads()) && !is_incomplete(&store, &[]));
        assert!(is_incomplete(&store, &[Some(0)]), "the run is that of a node with another seed");
        assert!(is_incomplete(&store.draft(), &[]));
    }
}
