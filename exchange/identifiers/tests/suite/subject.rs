//! An index on a disk in memory, with the history that it follows.

use crate::disk::{self, Disk};
use crate::history::{self, History};
use exchange_messages::ClOrdId;
use identifiers::{
    AppliedEvents, IdIndexError, IdLookup, IdOwner, IdReader, IndexLimits, OrderIds, PublishedIds,
};
use wire::{Event, Outbound, Seq};

pub(crate) const CLUSTER: u64 = 7;

/// The index with its disk, and the events that it gets.
pub(crate) struct Subject {
    pub(crate) disk: Disk,
    pub(crate) ids: OrderIds<Disk>,
    pub(crate) reader: IdReader<disk::File>,
    pub(crate) history: History,
    limits: IndexLimits,
}

impl Subject {
    pub(crate) fn new(limits: IndexLimits) -> Self {
        Self::with_seeds(limits, [1, 2])
    }

    pub(crate) fn with_seeds(limits: IndexLimits, seeds: [u64; 2]) -> Self {
        let (disk, published) = (Disk::default(), PublishedIds::default());
        let ids = OrderIds::open(disk.clone(), CLUSTER, seeds, limits, published.clone()).unwrap();
        Self { disk, ids, reader: IdReader::new(published), history: History::default(), limits }
    }

    /// Starts again with what the disk has kept, and applies the missing events. Returns the position
    /// at which the files were opened.
    pub(crate) fn restart(&mut self) -> AppliedEvents {
        let published = PublishedIds::default();
        self.ids =
            OrderIds::open(self.disk.clone(), CLUSTER, [3, 4], self.limits, published.clone()).unwrap();
        self.reader = IdReader::new(published);
        let applied = self.ids.applied();
        assert!(self.ids.complete_to() <= applied.cause.seq);
        if applied.last > Outbound(0) {
            let last = Event::read(&self.history.events[applied.last.0 as usize - 1]).unwrap();
            assert_eq!(last.cause(), applied.cause);
        }
        self.apply_missing();
        applied
    }

    pub(crate) fn apply_missing(&mut self) {
        let missing = &self.history.events[self.ids.applied().last.0 as usize..];
        let mut batch = self.ids.batch();
        for bytes in missing {
            batch.handle_event(&Event::read(bytes).unwrap()).unwrap();
        }
    }

    /// Returns false if the disk has refused something.
    pub(crate) fn write(&mut self, merged_ids: usize) -> bool {
        match self.ids.write(merged_ids) {
            Ok(_) => true,
            Err(IdIndexError::Unwritable(_)) => false,
            Err(IdIndexError::Damaged(error)) => panic!("nothing has damaged a file: {error}"),
        }
    }

    /// The names of the files with hashed ids.
    pub(crate) fn runs(&self) -> Vec<String> {
        let is_run = |name: &String| name.ends_with(".ids") && !self.disk.bytes(name).starts_with(b"LSIDAPP");
        self.disk.names().into_iter().filter(is_run).collect()
    }

    /// Looks an id up, and repeats the lookup if it had to wait for the disk.
    pub(crate) fn find(&self, owner: IdOwner, id: ClOrdId) -> IdLookup {
        let mut lookups = (0..10).map(|_| self.reader.find(owner, id));
        lookups.find(|found| *found != IdLookup::Loading).expect("the disk has a block at the second attempt")
    }

    /// Compares the index with the history, for the ids that steps can use.
    pub(crate) fn check(&mut self) {
        self.check_ids(history::all_ids());
    }

    pub(crate) fn check_ids(&mut self, ids: impl IntoIterator<Item = (IdOwner, ClOrdId)>) {
        let complete_to = self.reader.refresh().unwrap();
        let last = self.ids.applied().cause.seq;
        assert_eq!(complete_to, Seq(last.0.saturating_sub(1)));
        for (owner, id) in ids {
            let expected =
                self.history.used.get(&(owner, id)).copied().map_or(IdLookup::Unused, IdLookup::Used);
            assert_eq!(self.find(owner, id), expected, "{id} of {owner:?}");
        }
    }
}
