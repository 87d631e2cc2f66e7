//! Look-ups, in another thread than the one that writes the index.

use crate::days::{Age, Aged, OpenOrders};
use crate::hash::{IdHash, IdHasher, UsedId};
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
    /// The id stands for this command: that of the order that it names, or that its request was for; or the first request to the
    /// ledger with it.
    Used(Seq),
    /// The answer is on the disk, and the system reads it. Ask again in a moment.
    Loading,
    /// A file is damaged or cannot be read. The index is set up again.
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
    /// The runs of this id's kind: of orders, or of the ledger.
    fn runs_for(&self, hash: IdHash) -> impl Iterator<Item = &Aged<Run<F>>> + Clone {
        self.runs.iter().filter(move |run| (run.age == Age::Lasting) == hash.is_of_ledger())
    }
}

struct Published<F> {
    /// One more with each snapshot.
    version: AtomicU64,
    snapshot: Mutex<Option<Arc<Snapshot<F>>>>,
    is_unreadable: AtomicBool,
}

/// Where an index publishes its ids for readers. Clones are the same place. It can exist before the index.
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
    /// Replaces the snapshot and returns the last one. The caller drops it once it is the only owner, so that no reader
    /// has to free large tables.
    pub(crate) fn publish(&self, snapshot: Option<Arc<Snapshot<F>>>) -> Option<Arc<Snapshot<F>>> {
        let mut published = self.0.snapshot.lock().unwrap_or_else(PoisonError::into_inner);
        let before = std::mem::replace(&mut *published, snapshot);
        self.0.version.fetch_add(1, Ordering::Release);
        before
    }

    /// Publishes that there is no index. The next one that opens publishes its ids again.
    pub fn withdraw(&self) {
        self.publish(None);
    }

    /// Whether a reader has met a damaged file since the last call.
    pub(crate) fn take_unreadable(&self) -> bool {
        self.0.is_unreadable.swap(false, Ordering::Relaxed)
    }
}

/// Looks ids up. It never waits.
pub struct IdReader<F> {
    published: PublishedIds<F>,
    /// The version of the snapshot.
    version: u64,
    snapshot: Option<Arc<Snapshot<F>>>,
}

impl<F: IdFile> IdReader<F> {
    /// Reads what is published here.
    #[must_use]
    pub fn new(published: PublishedIds<F>) -> Self {
        Self { published, version: 0, snapshot: None }
    }

    /// Takes the latest ids. Returns the command up to which the next look-ups are complete; `None` while there is no
    /// index.
    pub fn refresh(&mut self) -> Option<Seq> {
        let Published { version, snapshot, .. } = &*self.published.0;
        let latest = version.load(Ordering::Acquire);
        // If the index publishes at this moment, the last snapshot is good enough.
        if latest != self.version
            && let Ok(published) = snapshot.try_lock()
        {
            (self.snapshot, self.version) = (published.clone(), latest);
        }
        self.snapshot.as_ref().map(|snapshot| snapshot.recent.complete_to())
    }

    /// Starts to load the memory that [`IdReader::find`] reads for this id, and does not wait for it.
    pub fn prefetch(&self, owner: IdOwner, id: ClOrdId) {
        let Some(snapshot) = &self.snapshot else { return };
        let hash = snapshot.hasher.hash(owner, id);
        snapshot.recent.prefetch(hash);
        snapshot.runs_for(hash).for_each(|run| run.ids.prefetch(hash));
    }

    /// The same for many ids, and only for the table of the latest ones, which no cache holds.
    pub fn prefetch_recent(&self, owner: IdOwner, ids: &[ClOrdId]) {
        let Some(snapshot) = &self.snapshot else { return };
        // The processor finds several pages at a time only if the requests follow one another closely.
        for ids in ids.as_chunks::<8>().0 {
            let hashes = ids.map(|id| snapshot.hasher.hash(owner, id));
            hashes.into_iter().for_each(|hash| snapshot.recent.prefetch(hash));
        }
    }

    /// Looks an id up in what [`IdReader::refresh`] took.
    #[must_use]
    pub fn find(&self, owner: IdOwner, id: ClOrdId) -> IdLookup {
        self.find_used(owner, id).map_or_else(|other| other, |used| IdLookup::Used(used.command))
    }

    /// The same for a request to the ledger, with its first answer if the index has that.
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
        // Each filter lies elsewhere in memory. Together they are there sooner than one after the other.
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
