//! The write side of the index: inserts ids, flushes them to sorted runs, and merges the runs.
//!
//! After every structural change, it publishes a new snapshot of its tables and runs, so readers never wait
//! for a flush or a merge. Merged runs are deleted only once a new state file has stopped listing them.

use crate::days::{Age, Aged, OpenOrders};
use crate::filter;
use crate::hash::{IdHasher, UsedId};
use crate::merge::{Merge, MergeError};
use crate::reader::Snapshot;
use crate::recent::{RecentIds, SortedIds};
use crate::run::{Run, RunWriter};
use crate::state::{AppliedEvents, RunEntry, SavedState};
use crate::{IdFile, IdStorage, PublishedIds};
use std::io;
use std::sync::Arc;
use wire::{ParticipantId, Seq, SessionId};

type Runs<F> = Vec<Arc<Run<F>>>;
type AgedRuns<F> = Vec<Aged<Run<F>>>;

pub(crate) const STATE: &str = "STATE";
pub(crate) const NEW_STATE: &str = "STATE.new";
/// The fan-in of size-tiered compaction: this many runs of one size class are merged into one. It is also the
/// size ratio between classes.
const RUNS_PER_MERGE: usize = 4;

/// Limits on the memory that an index uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexLimits {
    /// How many ids are buffered in memory before they are flushed to disk. Each takes 48 bytes.
    pub recent_ids: usize,
    /// How many full tables of recent ids may queue in memory while disk writes fail. Each id takes 48 bytes.
    pub waiting_tables: usize,
    /// The limit on the total size of the Bloom filters, including during a merge. It applies separately to
    /// client order ids and to ledger ids.
    pub filter_bytes: usize,
}

impl Default for IndexLimits {
    fn default() -> Self {
        Self { recent_ids: 1 << 18, waiting_tables: 32, filter_bytes: 2 << 30 }
    }
}

/// Why flushing or merging the index failed.
#[derive(Debug, thiserror::Error)]
pub enum IdIndexError {
    /// A file is corrupt, so the index must be [cleared](crate::OrderIds::clear) and rebuilt.
    #[error("a file of the index is damaged: {0}")]
    Damaged(io::Error),
    /// A disk write failed. Unwritten ids stay in memory, and the next call retries.
    #[error("the index cannot be written: {0}")]
    Unwritable(io::Error),
}

/// A merge in progress.
struct RunningMerge<F> {
    /// The file number of the sorted run that the merge writes.
    number: u32,
    merge: Merge<F>,
    /// The expiry class of the ids in the merged file. It is adjusted at the end if a trading day ended
    /// during the merge.
    age: Age,
    /// The value of `IdIndex::days` when the merge began, to detect a trading day ending during the merge.
    days: u64,
}

/// The size of an index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IndexSize {
    /// The total number of ids. Ids reinserted after a crash can count twice until their runs are merged.
    pub ids: u64,
    /// How many of `ids` are ledger ids.
    pub ledger_ids: u64,
    /// Ids that are not on the disk yet.
    pub unwritten: u64,
    /// The number of data files (sorted runs of ids).
    pub files: u64,
    /// The total size of the data files.
    pub disk_bytes: u64,
    /// The memory used by Bloom filters, block indexes and tables that are waiting to be flushed.
    pub memory_bytes: u64,
}

pub(crate) struct IdIndex<S: IdStorage> {
    storage: S,
    limits: IndexLimits,
    cluster: u64,
    pub(crate) hasher: IdHasher,
    published: PublishedIds<S::File>,
    /// Replaced snapshots that readers may still hold. Keeping a reference ensures that this thread frees
    /// them, not a reader.
    retired: Vec<Arc<Snapshot<S::File>>>,
    recent: Arc<RecentIds>,
    /// The previous `recent` table, kept for reuse. Mapping fresh memory for each table would stall other
    /// threads.
    former: Option<Arc<RecentIds>>,
    /// The table that was written last, kept so that the next one can reuse its memory.
    written: Option<Arc<SortedIds>>,
    recent_len: usize,
    /// How many of the ids in `recent` are ledger ids.
    recent_ledger_ids: usize,
    /// Full tables that are not on the disk yet, oldest first.
    waiting: Vec<Aged<SortedIds>>,
    runs: AgedRuns<S::File>,
    merge: Option<RunningMerge<S::File>>,
    /// The orders that were open when the last trading day ended.
    day_orders: Arc<OpenOrders>,
    /// How many trading days have ended since the index was opened.
    days: u64,
    next_run: u32,
    /// The numbers of data files that are not needed any more, but cannot be deleted while the state file on
    /// disk may still list them.
    obsolete: Vec<u32>,
}

pub(crate) fn file_name(run: u32) -> String {
    format!("{run:08}.ids")
}

impl<S: IdStorage> IdIndex<S> {
    /// Opens a cluster's index, or starts an empty one if it is missing or corrupt. `seeds` must be random;
    /// they become the hash seeds of a new index.
    pub(crate) fn open(
        mut storage: S,
        cluster: u64,
        seeds: [u64; 2],
        limits: IndexLimits,
        published: PublishedIds<S::File>,
    ) -> io::Result<(Self, SavedState)> {
        let names = storage.names()?;
        let opened = if names.iter().any(|name| name == STATE) {
            match load(&storage, cluster) {
                Ok(loaded) => Some(loaded),
                Err(error) if error.kind() == io::ErrorKind::Other => return Err(error),
                Err(error) => {
                    tracing::warn!(%error, "the index of used ids cannot be used: it is rebuilt from the events");
                    None
                }
            }
        } else {
            None
        };
        let empty = || {
            let (applied, complete_to) = (AppliedEvents::default(), Seq(0));
            let state = SavedState {
                cluster,
                seeds,
                applied,
                complete_to,
                runs: Vec::new(),
                day_orders: Vec::new(),
                open_orders: Vec::new(),
                participants: Vec::new(),
            };
            (state, Vec::new())
        };
        let (state, runs) = opened.unwrap_or_else(empty);
        let mut next_run = 1;
        for name in names.iter().filter(|name| *name != STATE) {
            let number = name.strip_suffix(".ids").and_then(|number| number.parse::<u32>().ok());
            next_run = next_run.max(number.map_or(0, |number| number + 1));
            if number.is_none_or(|number| state.runs.iter().all(|run| run.number != number)) {
                storage.remove(name)?;
            }
        }
        let mut index = Self {
            storage,
            limits,
            cluster,
            hasher: IdHasher { seeds: state.seeds },
            published,
            retired: Vec::new(),
            recent: Arc::new(RecentIds::new(limits.recent_ids, state.complete_to)),
            former: None,
            written: None,
            recent_len: 0,
            recent_ledger_ids: 0,
            waiting: Vec::new(),
            runs,
            merge: None,
            day_orders: Arc::new(OpenOrders::new(state.day_orders.clone())),
            days: 0,
            next_run,
            obsolete: Vec::new(),
        };
        index.publish();
        Ok((index, state))
    }

    fn publish(&mut self) {
        let snapshot = Snapshot {
            hasher: self.hasher,
            recent: Arc::clone(&self.recent),
            waiting: self.waiting.clone(),
            runs: self.runs.clone(),
            open_orders: Arc::clone(&self.day_orders),
        };
        self.retired.extend(self.published.publish(Some(Arc::new(snapshot))));
        self.drop_retired();
    }

    fn drop_retired(&mut self) {
        self.retired.retain(|snapshot| Arc::strong_count(snapshot) > 1);
    }

    /// Prefetches the memory that [`IdIndex::insert`] will touch for this id.
    pub(crate) fn prefetch(&self, id: &UsedId) {
        self.recent.prefetch_insert(id.hash);
    }

    pub(crate) fn insert(&mut self, id: UsedId) {
        if self.recent.insert(id) {
            self.recent_len += 1;
            self.recent_ledger_ids += usize::from(id.hash.is_of_ledger());
        }
        if self.recent_len == self.recent.capacity() {
            self.begin_table();
        }
    }

    /// The index holds the ids of all commands up to this sequence number.
    pub(crate) fn complete_to(&self) -> Seq {
        self.recent.complete_to()
    }

    pub(crate) fn set_complete_to(&self, command: Seq) {
        self.recent.set_complete_to(command);
    }

    /// Whether the table of recent ids is due to be flushed.
    pub(crate) fn is_table_full(&self) -> bool {
        self.recent_len >= self.limits.recent_ids
    }

    /// Whether the backlog of unwritten ids has reached its limit, so that the caller must stop inserting.
    pub(crate) fn is_full(&self) -> bool {
        self.waiting_ids() >= self.limits.waiting_tables * self.recent.capacity()
    }

    fn waiting_ids(&self) -> usize {
        self.waiting.iter().map(|table| table.ids.ids().len()).sum()
    }

    fn empty_table(&mut self) -> RecentIds {
        // Reuse the previous table, unless a reader that has not refreshed yet still holds it.
        let Some(mut table) = self.former.take().and_then(Arc::into_inner) else {
            return RecentIds::new(self.limits.recent_ids, self.complete_to());
        };
        table.clear();
        table.set_complete_to(self.complete_to());
        table
    }

    fn begin_table(&mut self) {
        if self.recent_len > 0 {
            let counts = (self.recent_ledger_ids, self.recent_len - self.recent_ledger_ids);
            let reused =
                self.written.take().and_then(Arc::into_inner).map(SortedIds::into_buffer).unwrap_or_default();
            let (mut of_ledger, mut of_orders) =
                if counts.0 > counts.1 { (reused, Vec::new()) } else { (Vec::new(), reused) };
            of_ledger.reserve(counts.0);
            of_orders.reserve(counts.1);
            for id in self.recent.ids() {
                if id.hash.is_of_ledger() { &mut of_ledger } else { &mut of_orders }.push(id);
            }
            for (ids, age) in [(of_orders, Age::Present), (of_ledger, Age::Lasting)] {
                if !ids.is_empty() {
                    self.waiting.push(Aged { ids: Arc::new(SortedIds::new(ids)), age });
                }
            }
            let next = Arc::new(self.empty_table());
            self.former = Some(std::mem::replace(&mut self.recent, next));
            (self.recent_len, self.recent_ledger_ids) = (0, 0);
            self.publish();
        }
    }

    /// Ends the trading day, which expires all client order ids except those of `open_orders`. The next merge
    /// removes the expired ids from disk.
    pub(crate) fn end_day(&mut self, open_orders: Vec<Seq>) {
        self.begin_table();
        self.waiting.iter_mut().for_each(|table| table.age = table.age.after_day());
        self.runs.iter_mut().for_each(|run| run.age = run.age.after_day());
        self.day_orders = Arc::new(OpenOrders::new(open_orders));
        self.days += 1;
        self.publish();
    }

    /// Removes all ids.
    pub(crate) fn clear(&mut self) {
        self.abort_merge();
        self.obsolete.extend(self.runs.drain(..).map(|run| run.ids.number()));
        self.waiting.clear();
        self.recent = Arc::new(RecentIds::new(self.limits.recent_ids, Seq(0)));
        (self.recent_len, self.recent_ledger_ids) = (0, 0);
        self.day_orders = Arc::default();
        self.publish();
    }

    /// Creates the writer for a new sorted file (run) of up to `ids` ids. The new run will replace those in
    /// `merged`, so their Bloom filters do not count against the memory budget for its own filter.
    fn new_run(
        &mut self,
        ids: u64,
        age: Age,
        merged: &[Arc<Run<S::File>>],
    ) -> io::Result<RunWriter<S::File>> {
        let number = self.next_run;
        self.next_run += 1;
        let file = self.storage.create(&file_name(number))?;
        let same_kind = self.runs.iter().filter(|run| (run.age == Age::Lasting) == (age == Age::Lasting));
        let staying = same_kind.filter(|run| !merged.iter().any(|input| Arc::ptr_eq(input, &run.ids)));
        let taken = staying.map(|run| run.ids.filter_bytes()).sum();
        Ok(RunWriter::new(number, file, ids, age, filter::allowance(self.limits.filter_bytes, taken)))
    }

    /// Deletes run files on a best-effort basis. Leftovers are deleted at the next start.
    fn remove(&mut self, runs: impl IntoIterator<Item = u32>) {
        for run in runs {
            if let Err(error) = self.storage.remove(&file_name(run)) {
                tracing::debug!(%error, run, "an old file of the index of used ids stays until the next start");
            }
        }
    }

    /// Flushes all ids to disk, including a partly filled table of recent ids.
    pub(crate) fn write_all(&mut self) -> Result<(), IdIndexError> {
        // Flush the backlog first. If writes are failing, this returns early, so that retries do not split
        // the recent ids into many small tables.
        self.write_waiting()?;
        self.begin_table();
        self.write_waiting()
    }

    /// Writes the full tables to the disk.
    pub(crate) fn write_waiting(&mut self) -> Result<(), IdIndexError> {
        while let Some(Aged { ids: oldest, age }) = self.waiting.first().cloned() {
            let written = self.new_run(oldest.ids().len() as u64, age, &[]).and_then(|mut writer| {
                oldest.ids().iter().try_for_each(|id| writer.push(*id))?;
                writer.finish()
            });
            match written {
                Ok(run) => self.runs.push(Aged { ids: Arc::new(run), age }),
                Err(error) => {
                    // Delete the partial file, which may be occupying the last free disk space.
                    self.remove([self.next_run - 1]);
                    return Err(IdIndexError::Unwritable(error));
                }
            }
            self.waiting.remove(0);
            // Only a full table shows that another will follow soon.
            if oldest.ids().len() > self.limits.recent_ids / 2 {
                self.written = Some(oldest);
            }
            self.publish();
        }
        Ok(())
    }

    /// Atomically replaces the state file, then deletes obsolete runs. All ids up to `applied` must already
    /// be flushed.
    pub(crate) fn write_state(
        &mut self,
        applied: AppliedEvents,
        open_orders: Vec<Seq>,
        participants: Vec<(SessionId, ParticipantId)>,
    ) -> Result<(), IdIndexError> {
        assert!(self.recent_len == 0 && self.waiting.is_empty(), "the caller has written all ids");
        let state = SavedState {
            cluster: self.cluster,
            seeds: self.hasher.seeds,
            applied,
            complete_to: self.complete_to(),
            runs: self.runs.iter().map(|run| RunEntry { number: run.ids.number(), age: run.age }).collect(),
            day_orders: self.day_orders.numbers().to_vec(),
            open_orders,
            participants,
        };
        let written = self.storage.create(NEW_STATE).and_then(|mut file| {
            file.append(&state.to_bytes())?;
            file.sync()
        });
        written.and_then(|()| self.storage.rename(NEW_STATE, STATE)).map_err(IdIndexError::Unwritable)?;
        let obsolete = std::mem::take(&mut self.obsolete);
        self.remove(obsolete);
        Ok(())
    }

    /// Advances compaction by at most `ids` ids. Returns whether there is more to merge.
    pub(crate) fn merge(&mut self, ids: usize) -> Result<bool, IdIndexError> {
        self.drop_retired();
        if self.published.take_unreadable() {
            return Err(IdIndexError::Damaged(io::ErrorKind::InvalidData.into()));
        }
        if self.merge.is_none() {
            let Some((runs, age)) = self.runs_to_merge() else { return Ok(false) };
            let total = runs.iter().map(|run| run.ids()).sum();
            let writer = self.new_run(total, age, &runs).map_err(IdIndexError::Unwritable)?;
            let number = self.next_run - 1;
            let kept = (age == Age::Reduced).then(|| Arc::clone(&self.day_orders));
            let merge = Merge::new(runs, kept, writer).map_err(IdIndexError::Damaged)?;
            self.merge = Some(RunningMerge { number, merge, age, days: self.days });
        }
        let Some(RunningMerge { merge, .. }) = &mut self.merge else { return Ok(false) };
        match merge.step(ids) {
            Ok(true) => return Ok(true),
            Ok(false) => {}
            Err(error) => {
                self.abort_merge();
                return Err(match error {
                    MergeError::Read(error) => IdIndexError::Damaged(error),
                    MergeError::Write(error) => IdIndexError::Unwritable(error),
                });
            }
        }
        let Some(RunningMerge { number, merge, age, days }) = self.merge.take() else { return Ok(false) };
        let (merged, run) = merge.finish().map_err(|error| {
            self.remove([number]);
            IdIndexError::Unwritable(error)
        })?;
        self.runs.retain(|run| !merged.contains(&run.ids.number()));
        if run.ids() > 0 {
            let age = if days == self.days { age } else { age.after_day() };
            self.runs.push(Aged { ids: Arc::new(run), age });
        } else {
            self.remove([number]);
        }
        self.obsolete.extend(merged);
        self.publish();
        Ok(self.runs_to_merge().is_some())
    }

    fn abort_merge(&mut self) {
        if let Some(RunningMerge { number, .. }) = self.merge.take() {
            self.remove([number]);
        }
    }

    /// Picks the next sorted files (runs) to merge, and the expiry class of the result. Runs that may hold
    /// expired ids come first. Otherwise it picks the smallest size class with enough runs, trying order ids
    /// before ledger ids.
    fn runs_to_merge(&self) -> Option<(Runs<S::File>, Age)> {
        if self.runs.iter().any(|run| run.age == Age::Former) {
            let former = self.runs.iter().filter(|run| matches!(run.age, Age::Former | Age::Reduced));
            return Some((former.map(|run| Arc::clone(&run.ids)).collect(), Age::Reduced));
        }
        [Age::Present, Age::Lasting].into_iter().find_map(|age| Some((self.runs_of_one_class(age)?, age)))
    }

    fn runs_of_one_class(&self, age: Age) -> Option<Runs<S::File>> {
        let class = |run: &Run<S::File>| {
            (run.ids() / self.limits.recent_ids.max(1) as u64).max(1).ilog(RUNS_PER_MERGE as u64)
        };
        let of_age = self.runs.iter().filter(|run| run.age == age);
        let mut runs: Vec<_> = of_age.map(|run| (class(&run.ids), &run.ids)).collect();
        runs.sort_by_key(|(class, _)| *class);
        let same =
            runs.chunk_by(|(one, _), (other, _)| one == other).find(|same| same.len() >= RUNS_PER_MERGE)?;
        Some(same[..RUNS_PER_MERGE].iter().map(|(_, run)| Arc::clone(run)).collect())
    }

    pub(crate) fn size(&self) -> IndexSize {
        let waiting = self.waiting_ids();
        let unwritten = (self.recent_len + waiting) as u64;
        let lasting = self.waiting.iter().filter(|table| table.age == Age::Lasting);
        let ledger_ids = self.recent_ledger_ids + lasting.map(|table| table.ids.ids().len()).sum::<usize>();
        let mut size = IndexSize {
            ids: unwritten,
            ledger_ids: ledger_ids as u64,
            unwritten,
            files: self.runs.len() as u64,
            disk_bytes: 0,
            memory_bytes: (waiting * size_of::<UsedId>()) as u64
                + self.merge.as_ref().map_or(0, |running| running.merge.memory()),
        };
        for Aged { ids: run, age } in &self.runs {
            let (disk, memory) = run.size();
            size.ids += run.ids();
            size.ledger_ids += if *age == Age::Lasting { run.ids() } else { 0 };
            size.disk_bytes += disk;
            size.memory_bytes += memory;
        }
        size
    }
}

/// Reads the state file and opens the runs that it lists. An error of kind [`io::ErrorKind::Other`] means
/// that the caller must not discard the index and rebuild it, for example because it belongs to another
/// cluster.
fn load<S: IdStorage>(storage: &S, cluster: u64) -> io::Result<(SavedState, AgedRuns<S::File>)> {
    let file = storage.open(STATE)?;
    let mut bytes = vec![0; usize::try_from(file.length()?).map_err(io::Error::other)?];
    file.read(&mut bytes, 0)?;
    let state = SavedState::from_bytes(&bytes)?;
    if state.cluster != cluster {
        let reason = format!("the index is one of cluster {:016x}, not of {cluster:016x}", state.cluster);
        return Err(io::Error::other(reason));
    }
    let open = |run: &RunEntry| {
        let name = file_name(run.number);
        let opened = storage.open(&name).and_then(|file| Run::open(run.number, file));
        let opened = opened.map_err(|error| io::Error::new(error.kind(), format!("{name}: {error}")))?;
        Ok(Aged { ids: Arc::new(opened), age: run.age })
    };
    let runs = state.runs.iter().map(open).collect::<io::Result<Vec<_>>>()?;
    Ok((state, runs))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Directory, IdOwner};
    use wire::ClOrdId;

    #[test]
    fn the_filters_of_each_kind_of_ids_stay_within_the_limit_together() {
        let limits = IndexLimits { recent_ids: 2_048, waiting_tables: 8, filter_bytes: 64 << 10 };
        let directory = tempfile::tempdir().unwrap();
        let storage = Directory::open(directory.path()).unwrap();
        let (mut index, _) = IdIndex::open(storage, 1, [1, 2], limits, PublishedIds::default()).unwrap();
        let owners = [IdOwner::Session(SessionId(1)), IdOwner::Participant(ParticipantId(1))];
        let mut most = 0;
        // Without the cap, the filters for this many ids would take four times the limit.
        for number in 1..=120_000 {
            let id = ClOrdId::new(number.to_string().as_bytes()).unwrap();
            for owner in owners {
                index.insert(UsedId {
                    hash: index.hasher.hash(owner, id),
                    command: Seq(number),
                    ..UsedId::default()
                });
            }
            if !index.is_table_full() {
                continue;
            }
            index.write_all().unwrap();
            // Merge in small steps, so that new runs are written while a merge is in progress.
            index.merge(9_000).unwrap();
            for age in [Age::Present, Age::Lasting] {
                let runs = index.runs.iter().filter(|run| run.age == age);
                let merge = index.merge.iter().filter(|running| running.age == age);
                let taken = runs.map(|run| run.ids.filter_bytes()).sum::<usize>()
                    + merge.map(|running| running.merge.memory() as usize).sum::<usize>();
                assert!(taken <= limits.filter_bytes, "{taken} bytes for {number} ids");
                most = most.max(taken);
            }
        }
        assert!(most > limits.filter_bytes / 2, "only {most} bytes were used");
    }
}
