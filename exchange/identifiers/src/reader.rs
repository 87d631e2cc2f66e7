//! The read side of the index, used on the gateway's request path while another thread writes.
//!
//! A lookup searches the in-memory tables, then each sorted file (run) whose Bloom filter matches. It works
//! on a published snapshot and reads only from the page cache, so that neither the writer nor the disk can
//! stall the gateway.

use crate::days::{Age, Aged, OpenOrders};
use crate::hash::{IdHash, IdHasher, IdKey, UsedId};
use crate::recent::{RecentIds, SortedIds};
use crate::run::Run;
use crate::{IdFile, IdOwner};
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use wire::batch::FirstAnswer;
use wire::{ClOrdId, ParticipantId, Seq};

/// The result of a look-up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdLookup {
    /// The id is unused.
    Unused,
    /// The id is in use. For a client order id, the value is the command that created the order concerned.
    /// For a ledger id, it is the first command that used the id.
    Used(Seq),
    /// A needed block is not in the page cache, and the kernel is reading it. Retry shortly.
    Loading,
    /// A file is corrupt or unreadable. The index will be rebuilt.
    Unreadable,
}

/// Everything that a look-up needs. It is replaced as a whole when files or tables change.
pub(crate) struct Snapshot<F> {
    pub(crate) hasher: IdHasher,
    pub(crate) recent: Arc<RecentIds>,
    /// Ids that are not on the disk yet.
    pub(crate) waiting: Vec<Aged<SortedIds>>,
    pub(crate) runs: Vec<Aged<Run<F>>>,
    pub(crate) open_orders: Arc<OpenOrders>,
}

impl<F> Snapshot<F> {
    /// The sorted files (runs) that can hold this hash. Order ids and ledger ids are stored in separate
    /// files.
    fn runs_for(&self, hash: IdHash) -> impl Iterator<Item = &Aged<Run<F>>> + Clone {
        self.runs.iter().filter(move |run| (run.age == Age::Lasting) == hash.is_of_ledger())
    }
}

struct Published<F> {
    /// Incremented on each publish, so that readers can detect a new snapshot without locking.
    version: AtomicU64,
    snapshot: Mutex<Option<Arc<Snapshot<F>>>>,
    is_unreadable: AtomicBool,
}

/// A shared handle through which an index publishes its snapshots to readers. It can be created and cloned
/// before the index is opened.
pub struct PublishedIds<F>(Arc<Published<F>>);

impl<F> Clone for PublishedIds<F> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<F> Default for PublishedIds<F> {
    fn default() -> Self {
        Self(Arc::new(Published {
            version: AtomicU64::new(0),
            snapshot: Mutex::new(None),
            is_unreadable: AtomicBool::new(false),
        }))
    }
}

impl<F> PublishedIds<F> {
    /// Publishes a new snapshot and returns the previous one. The caller must keep the previous one until all
    /// readers have dropped it, so that its large tables are never freed on a reader's thread.
    pub(crate) fn publish(&self, snapshot: Option<Arc<Snapshot<F>>>) -> Option<Arc<Snapshot<F>>> {
        let mut published = self.0.snapshot.lock().unwrap_or_else(PoisonError::into_inner);
        let before = std::mem::replace(&mut *published, snapshot);
        self.0.version.fetch_add(1, Ordering::Release);
        before
    }

    /// Tells readers that no index is available, until one is opened again.
    pub fn withdraw(&self) {
        self.publish(None);
    }

    /// Whether a reader has met a damaged file since the last call.
    pub(crate) fn take_unreadable(&self) -> bool {
        self.0.is_unreadable.swap(false, Ordering::Relaxed)
    }
}

/// Looks up ids without blocking.
pub struct IdReader<F> {
    published: PublishedIds<F>,
    /// The version of the snapshot.
    version: u64,
    snapshot: Option<Arc<Snapshot<F>>>,
}

impl<F: IdFile> IdReader<F> {
    /// Creates a reader of `published`. It sees no ids until the first [`IdReader::refresh`].
    #[must_use]
    pub fn new(published: PublishedIds<F>) -> Self {
        Self { published, version: 0, snapshot: None }
    }

    /// Switches to the latest snapshot. Returns the command up to which subsequent lookups are complete, or
    /// `None` while there is no index.
    pub fn refresh(&mut self) -> Option<Seq> {
        let Published { version, snapshot, .. } = &*self.published.0;
        let latest = version.load(Ordering::Acquire);
        // Never wait for the lock. If the writer is publishing right now, keep using the previous snapshot.
        if latest != self.version
            && let Ok(published) = snapshot.try_lock()
        {
            (self.snapshot, self.version) = (published.clone(), latest);
        }
        self.snapshot.as_ref().map(|snapshot| snapshot.recent.complete_to())
    }

    /// Prefetches the memory that [`IdReader::find`] will read for this id.
    pub fn prefetch(&self, owner: IdOwner, id: ClOrdId) {
        let Some(snapshot) = &self.snapshot else { return };
        let hash = snapshot.hasher.hash(owner, id);
        snapshot.recent.prefetch(hash);
        snapshot.runs_for(hash).for_each(|run| run.ids.prefetch(hash));
    }

    /// Prefetches the slots for a batch of ids in the table of recent ids, which is too large for the CPU
    /// caches. Unlike [`IdReader::prefetch`], it skips the Bloom filters.
    pub fn prefetch_recent(&self, owner: IdOwner, ids: &[ClOrdId]) {
        let Some(snapshot) = &self.snapshot else { return };
        // Hash eight ids first, then prefetch them back to back. The CPU overlaps page-table walks only if
        // the prefetches are close together.
        for ids in ids.as_chunks::<8>().0 {
            let keys = ids.map(|id| IdKey::new(owner, id));
            let hashes = keys.each_ref().map(|key| snapshot.hasher.hash_key(key));
            hashes.into_iter().for_each(|hash| snapshot.recent.prefetch(hash));
        }
    }

    /// Looks up an id in the snapshot from the last [`IdReader::refresh`].
    #[must_use]
    pub fn find(&self, owner: IdOwner, id: ClOrdId) -> IdLookup {
        self.find_used(owner, id).map_or_else(|other| other, |used| IdLookup::Used(used.command))
    }

    /// Looks up a ledger id. Also returns the original response, if the index stores one.
    #[must_use]
    pub fn find_request(&self, participant: ParticipantId, id: ClOrdId) -> (IdLookup, Option<FirstAnswer>) {
        let found = self.find_used(IdOwner::Participant(participant), id);
        found.map_or_else(|other| (other, None), |used| (IdLookup::Used(used.command), used.answer.get()))
    }

    #[inline]
    fn find_used(&self, owner: IdOwner, id: ClOrdId) -> Result<UsedId, IdLookup> {
        let Some(snapshot) = &self.snapshot else { return Err(IdLookup::Unused) };
        let hash = snapshot.hasher.hash(owner, id);
        let runs = snapshot.runs_for(hash);
        // Prefetch the table slot and all filters up front, so that their cache misses overlap.
        snapshot.recent.prefetch(hash);
        runs.clone().for_each(|run| run.ids.prefetch(hash));
        let open_orders = &snapshot.open_orders;
        let in_memory = |table: &Aged<SortedIds>| {
            table.ids.find(hash).filter(|used| table.age.counts(used.command, open_orders))
        };
        let recent = snapshot.recent.find(hash);
        if let Some(used) = recent.or_else(|| snapshot.waiting.iter().find_map(in_memory)) {
            return Ok(used);
        }
        let mut is_loading = false;
        for Aged { ids: run, age } in runs {
            match run.find(hash) {
                Ok(Some(used)) if age.counts(used.command, open_orders) => return Ok(used),
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => is_loading = true,
                Err(error) => {
                    if !self.published.0.is_unreadable.swap(true, Ordering::Relaxed) {
                        tracing::error!(%error, file = run.number(), "a file of the index of used ids cannot be read");
                    }
                    return Err(IdLookup::Unreadable);
                }
            }
        }
        Err(if is_loading { IdLookup::Loading } else { IdLookup::Unused })
    }
}
