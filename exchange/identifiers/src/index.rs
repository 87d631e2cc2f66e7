//! The index: it takes ids in, writes them to the disk, merges its files, and publishes all for readers.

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
/// Runs of the same class that become one. Each class has runs this many times as large as the one before.
const RUNS_PER_MERGE: usize = 4;

/// How much memory an index takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexLimits {
    /// Ids that are gathered in memory before they are written, 48 bytes each.
    pub recent_ids: usize,
    /// How often so many ids can stay in memory while the disk does not take them, 48 bytes each.
    pub waiting_tables: usize,
    /// The most bytes of all filters of client order ids, also during a merge, and as many again for ids of the ledger.
    pub filter_bytes: usize,
}

impl Default for IndexLimits {
    fn default() -> Self {
        Self { recent_ids: 1 << 18, waiting_tables: 32, filter_bytes: 2 << 30 }
    }
}

/// Why an index cannot go on at the moment.
#[derive(Debug, thiserror::Error)]
pub enum IdIndexError {
    /// A file is damaged: the index must be [set up again](crate::OrderIds::clear).
    #[error("a file of the index is damaged: {0}")]
    Damaged(io::Error),
    /// The disk takes nothing. What was not written stays in memory, and the next call tries again.
    #[error("the index cannot be written: {0}")]
    Unwritable(io::Error),
}

/// A merge under way.
struct RunningMerge<F> {
    /// The number of the new run.
    number: u32,
    merge: Merge<F>,
    /// The age of the new run, unless a trading day ends meanwhile.
    age: Age,
    /// The trading days that had ended when it began.
    days: u64,
}

/// The size of an index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IndexSize {
    /// Ids. Those that were added again after a crash can count twice until they are merged.
    pub ids: u64,
    /// Those of them that are of requests to the ledger.
    pub ledger_ids: u64,
    /// Ids that are not on the disk yet.
    pub unwritten: u64,
    /// Files.
    pub files: u64,
    /// Their bytes.
    pub disk_bytes: u64,
    /// Bytes of memory for filters, places of blocks, and ids that are not on the disk.
    pub memory_bytes: u64,
}

pub(crate) struct IdIndex<S: IdStorage> {
    storage: S,
    limits: IndexLimits,
    cluster: u64,
    pub(crate) hasher: IdHasher,
    published: PublishedIds<S::File>,
    /// Snapshots that readers may still use.
    retired: Vec<Arc<Snapshot<S::File>>>,
    recent: Arc<RecentIds>,
    /// The table before it, which becomes the next one. Mapping new memory for each would hold up other threads.
    former: Option<Arc<RecentIds>>,
    recent_len: usize,
    /// Recent ids of requests to the ledger.
    recent_ledger_ids: usize,
    /// Full tables that are not on the disk yet, oldest first.
    waiting: Vec<Aged<SortedIds>>,
    runs: AgedRuns<S::File>,
    merge: Option<RunningMerge<S::File>>,
    /// The orders that were open when the last trading day ended.
    day_orders: Arc<OpenOrders>,
    /// Trading days that have ended since the start.
    days: u64,
    next_run: u32,
    /// Runs that the state file still names, and the index no longer needs.
    obsolete: Vec<u32>,
}

pub(crate) fn file_name(run: u32) -> String {
    format!("{run:08}.ids")
}

impl<S: IdStorage> IdIndex<S> {
    /// Opens the index of a cluster, or begins an empty one if there is none that can be used. `seeds` must be random:
    /// an empty index hashes with them.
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

    /// Starts to load what [`IdIndex::insert`] reads.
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

    /// The command up to which the index is complete.
    pub(crate) fn complete_to(&self) -> Seq {
        self.recent.complete_to()
    }

    pub(crate) fn set_complete_to(&self, command: Seq) {
        self.recent.set_complete_to(command);
    }

    /// Whether the recent ids are to be written.
    pub(crate) fn is_table_full(&self) -> bool {
        self.recent_len >= self.limits.recent_ids
    }

    /// Whether the disk has not taken ids for so long that no more may be added.
    pub(crate) fn is_full(&self) -> bool {
        self.waiting_ids() >= self.limits.waiting_tables * self.recent.capacity()
    }

    fn waiting_ids(&self) -> usize {
        self.waiting.iter().map(|table| table.ids.ids().len()).sum()
    }

    fn empty_table(&mut self) -> RecentIds {
        // A reader that has not refreshed since still uses the former one.
        let Some(mut table) = self.former.take().and_then(Arc::into_inner) else {
            return RecentIds::new(self.limits.recent_ids, self.complete_to());
        };
        table.clear();
        table.set_complete_to(self.complete_to());
        table
    }

    fn begin_table(&mut self) {
        if self.recent_len > 0 {
            let mut of_ledger = Vec::with_capacity(self.recent_ledger_ids);
            let mut of_orders = Vec::with_capacity(self.recent_len - self.recent_ledger_ids);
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

    /// A trading day has ended: of all client order ids so far, only those of these orders count from here on. The others
    /// leave the disk with the next merge.
    pub(crate) fn end_day(&mut self, open_orders: Vec<Seq>) {
        self.begin_table();
        self.waiting.iter_mut().for_each(|table| table.age = table.age.after_day());
        self.runs.iter_mut().for_each(|run| run.age = run.age.after_day());
        self.day_orders = Arc::new(OpenOrders::new(open_orders));
        self.days += 1;
        self.publish();
    }

    /// Forgets all ids.
    pub(crate) fn clear(&mut self) {
        self.abort_merge();
        self.obsolete.extend(self.runs.drain(..).map(|run| run.ids.number()));
        self.waiting.clear();
        self.recent = Arc::new(RecentIds::new(self.limits.recent_ids, Seq(0)));
        (self.recent_len, self.recent_ledger_ids) = (0, 0);
        self.day_orders = Arc::default();
        self.publish();
    }

    /// Begins a run of this many ids and this age, which will replace the runs `merged`.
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
        Ok(RunWriter::new(number, file, (ids, age), filter::allowance(self.limits.filter_bytes, taken)))
    }

    /// Removes files. One that stays is removed at the next start.
    fn remove(&mut self, runs: impl IntoIterator<Item = u32>) {
        for run in runs {
            if let Err(error) = self.storage.remove(&file_name(run)) {
                tracing::debug!(%error, run, "an old file of the index of used ids stays until the next start");
            }
        }
    }

    /// Writes all ids to the disk, the recent ones too.
    pub(crate) fn write_all(&mut self) -> Result<(), IdIndexError> {
        // While the disk takes nothing, the recent ids stay together.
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
                    // What it has of the file is of no use, and may take the last room.
                    self.remove([self.next_run - 1]);
                    return Err(IdIndexError::Unwritable(error));
                }
            }
            self.waiting.remove(0);
            self.publish();
        }
        Ok(())
    }

    /// Writes the state file. All ids up to these events must be on the disk.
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

    /// Merges files, at most so many ids in one call. Returns whether there is more to merge.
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

    /// The runs to merge next, and the age of their ids afterwards: those of former days if some of their ids do not count
    /// any more, else those of the smallest class that has enough of them, of orders before those of the ledger.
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

/// Reads the state file, and opens the runs that it names. [`io::ErrorKind::Other`]: it would be wrong to begin anew.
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
        // Their filters would take four times the limit.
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
            // Slowly, so that files are written during merges.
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
