//! The blocking half of a journal: group commit, segment preallocation, sealing and archiving. It runs off
//! the writer's thread, so that appends do not wait for the disk.
//!
//! The writer publishes the last record that it has appended. One sync covers everything appended before it
//! started, and then raises the sync watermark. Each truncation starts a new *generation*, and a sync or seal
//! that began in an earlier one is discarded. No sync begins during a truncation. The watermark thus never
//! covers a replacement record that is not yet on disk.

use crate::error::{JournalError, io_at};
use crate::files::{Lock, SpareSegment, file_id, is_full_disk, segment_path, sync_dir};
use crate::history::{self, HistoryError};
use crate::map::CachedPages;
use crate::repair::{self, RecordSource, RepairError};
use crate::retention;
use crate::seals::{Digest, Hashed, Seal, SealFile, SegmentHashing};
use crate::watermark::Watermark;
use crate::writer::MappedSegment;
use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use wire::{Outbound, Position};

/// How many bytes of the newest sealed segments stay in the page cache, to serve slightly lagging nodes.
/// Older segments are rarely read, and at hundreds of megabytes per second they would evict hot data such as
/// a gateway's id index.
const CACHED_BYTES: u64 = 128 << 20;

/// State shared by the writer and the syncing thread.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) dir: PathBuf,
    pub(crate) segment_len: u64,
    /// The sequence number of the last record written to a segment.
    pub(crate) appended: AtomicU64,
    /// The sequence number of the last synced record. Never above `appended`.
    synced: AtomicU64,
    /// Mirrors `State::failure`, so that each append can check it without a lock.
    failed: AtomicBool,
    state: Mutex<State>,
    spare: Mutex<Option<SpareSegment>>,
    spares_made: AtomicU64,
    watermark: Watermark,
    /// The file with the seals (hashes) of full segments. The lock is held while a seal is appended or
    /// removed, but never during the slow hashing of a segment.
    seals: Mutex<SealFile>,
    /// The sequence number just before the first live record. Records up to it are archived or were never in
    /// this journal.
    archived: AtomicU64,
    /// Archived segments that are waiting to be unmapped. The syncing thread does this, because unmapping is
    /// slow.
    released: Mutex<Vec<MappedSegment>>,
    /// The directory lock. It lives here so that it is held until both the writer and the syncing thread are
    /// gone.
    lock: Lock,
}

/// Segment bookkeeping shared by the two threads. The syncing thread holds its mutex only briefly, never
/// while syncing a segment.
#[derive(Debug, Default)]
struct State {
    /// Incremented on each truncation. A sync marks records as synced only if this did not change while it
    /// ran, because a truncation may have replaced the records that the sync covered.
    generation: u64,
    /// The segments that may hold unsynced records, each with its first sequence number. The last is the
    /// active segment.
    unsynced: VecDeque<(u64, Arc<File>)>,
    /// Counts segment renames. The directory needs an fsync while `renames_synced` lags behind.
    renames: u64,
    renames_synced: u64,
    failure: Option<String>,
    /// The full segments awaiting a seal, oldest first.
    unsealed: VecDeque<FullSegment>,
    /// The full segments not yet evicted from the page cache, with their (first, last) sequence numbers,
    /// oldest first.
    cached: VecDeque<((u64, u64), CachedPages)>,
    /// The first sequence number of the newest segment that was repaired. A repaired event may name another
    /// engine as its publisher, so hashes from the time of writing are not used up to this segment.
    repaired: u64,
    /// Whether a truncation is removing segments.
    is_truncating: bool,
}

/// A full segment that has no seal yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FullSegment {
    /// The sequence numbers of its first and last record.
    pub(crate) first: u64,
    pub(crate) last: u64,
    /// The hash of its messages, if this process has written them all, and has not changed any since.
    pub(crate) hash: Option<Digest>,
}

/// The files and recovered state that [`crate::Journal::open`] passes to `Shared`.
#[derive(Debug)]
pub(crate) struct DiskFiles {
    pub(crate) lock: Lock,
    pub(crate) watermark: Watermark,
    pub(crate) seals: SealFile,
    /// The (first, last) sequence numbers of the full segments awaiting a seal, oldest first.
    pub(crate) unsealed: Vec<(u64, u64)>,
    /// The sequence number just before the first live record.
    pub(crate) archived: u64,
    /// The sequence number of the last record. Everything up to it is synced.
    pub(crate) last: u64,
    /// The active segment's first sequence number and file.
    pub(crate) active: (u64, Arc<File>),
}

impl Shared {
    pub(crate) fn new(dir: PathBuf, segment_len: u64, disk_files: DiskFiles) -> Self {
        let DiskFiles { lock, watermark, seals, unsealed, archived, last, active } = disk_files;
        let unsealed =
            unsealed.into_iter().map(|(first, last)| FullSegment { first, last, hash: None }).collect();
        let state = State { unsynced: VecDeque::from([active]), unsealed, ..State::default() };
        Self {
            dir,
            segment_len,
            appended: AtomicU64::new(last),
            synced: AtomicU64::new(last),
            failed: AtomicBool::new(false),
            state: Mutex::new(state),
            spare: Mutex::new(None),
            spares_made: AtomicU64::new(0),
            watermark,
            seals: Mutex::new(seals),
            archived: AtomicU64::new(archived),
            released: Mutex::new(Vec::new()),
            lock,
        }
    }

    pub(crate) fn synced(&self) -> u64 {
        self.synced.load(Ordering::Acquire)
    }

    /// The sequence number just before the first live (unarchived) record.
    pub(crate) fn archived(&self) -> u64 {
        self.archived.load(Ordering::Acquire)
    }

    /// Hands over archived segments, to be unmapped by the syncing thread.
    pub(crate) fn release_segments(&self, segments: impl Iterator<Item = MappedSegment>) {
        self.released.lock().unwrap_or_else(PoisonError::into_inner).extend(segments);
    }

    /// Returns the first failure, if there was one.
    #[inline]
    pub(crate) fn healthy(&self) -> Result<(), JournalError> {
        if self.failed.load(Ordering::Acquire) { Err(self.failure()) } else { Ok(()) }
    }

    /// Whether a sync has failed, now or before this journal was opened.
    pub(crate) fn has_failed_sync(&self) -> bool {
        self.watermark.has_failed()
    }

    /// Marks the journal as permanently failed, and records that in `SYNCED` for the next process. Always
    /// returns the first failure.
    pub(crate) fn fail(&self, reason: &dyn std::fmt::Display) -> JournalError {
        self.state().failure.get_or_insert_with(|| reason.to_string());
        if !self.failed.swap(true, Ordering::AcqRel) {
            self.watermark.note_failure(self.synced());
        }
        self.failure()
    }

    fn failure(&self) -> JournalError {
        JournalError::Failed {
            dir: self.dir.clone(),
            reason: self.state().failure.clone().unwrap_or_default(),
        }
    }

    /// Records a segment rollover: `full` has just filled up, and `file` continues it.
    pub(crate) fn segment_begun(&self, full: FullSegment, pages: CachedPages, file: Arc<File>) {
        let mut state = self.state();
        state.unsynced.push_back((full.last + 1, file));
        state.cached.push_back(((full.first, full.last), pages));
        state.unsealed.push_back(full);
        state.renames += 1;
    }

    /// Evicts the oldest sealed segment from the page cache if sealed segments exceed `CACHED_BYTES`. Called
    /// after each seal.
    fn trim_cache(&self) {
        let mut state = self.state();
        let sealed = state.cached.len().saturating_sub(state.unsealed.len()) as u64;
        if sealed > CACHED_BYTES.div_ceil(self.segment_len)
            && let Some(((first, _), pages)) = state.cached.pop_front()
        {
            drop(state);
            pages.release(&segment_path(&self.dir, first));
        }
    }

    /// Prepares to truncate after record `number`. Invalidates syncs and hashing in progress, and rolls back
    /// the seals and the watermark both in memory and on disk.
    pub(crate) fn begin_truncation(&self, number: u64) -> io::Result<()> {
        {
            let mut state = self.state();
            state.generation += 1;
            state.is_truncating = true;
            state.unsealed.retain(|full| full.last < number);
            state.cached.retain(|((_, last), _)| *last < number);
        }
        self.seals().cut(number)?;
        let _state = self.state();
        if self.synced() > number {
            self.synced.store(number, Ordering::Release);
            self.watermark.write(number)?;
            self.watermark.sync()?;
        }
        self.appended.store(number, Ordering::Release);
        Ok(())
    }

    /// Completes a truncation by syncing the remaining segments. `active` becomes the segment that is
    /// appended to.
    pub(crate) fn end_truncation(&self, number: u64, active_first: u64, active: Arc<File>) -> io::Result<()> {
        let mut state = self.state();
        for (_, file) in state.unsynced.iter().filter(|(first, _)| *first < active_first) {
            file.sync_data()?;
        }
        active.sync_data()?;
        state.unsynced = VecDeque::from([(active_first, active)]);
        state.is_truncating = false;
        self.watermark.write(number)?;
        self.synced.store(number, Ordering::Release);
        Ok(())
    }

    pub(crate) fn sync_watermark(&self) -> Result<(), JournalError> {
        self.watermark.sync().map_err(|source| self.fail(&io_at("sync", self.watermark.path())(source)))
    }

    /// Takes the prepared segment, if there is one.
    pub(crate) fn take_spare(&self) -> Option<SpareSegment> {
        self.spare.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Stores a prepared segment for the next rollover.
    pub(crate) fn put_spare(&self, spare: SpareSegment) {
        *self.spare.lock().unwrap_or_else(PoisonError::into_inner) = Some(spare);
    }

    fn has_spare(&self) -> bool {
        self.spare.lock().unwrap_or_else(PoisonError::into_inner).is_some()
    }

    /// Prepares a segment in the calling thread.
    pub(crate) fn make_spare(&self) -> Result<SpareSegment, JournalError> {
        let serial = self.spares_made.fetch_add(1, Ordering::Relaxed);
        SpareSegment::prepare(&self.dir, self.segment_len, serial)
    }

    /// Locks the seal file. Code that also needs the `state` lock must take this one first.
    fn seals(&self) -> MutexGuard<'_, SealFile> {
        self.seals.lock().unwrap_or_else(PoisonError::into_inner)
    }

    // Poisoning can be ignored: each field is valid on its own, so a panic cannot leave the state
    // inconsistent.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Performs a journal's blocking disk work. Drive it from a thread other than the writer's:
///
/// ```text
/// loop {
///     syncer.sync_once()?;      // an error is final: the journal refuses from here on
///     syncer.prepare_once()?;   // NoSpace is a warning: the segment being written still has room
///     syncer.seal_in_part(n)?;  // likewise
///     wait until something was appended, or a while
/// }
/// ```
///
/// The directory stays locked until both the journal and its syncers are dropped.
#[derive(Debug)]
pub struct Syncer {
    shared: Arc<Shared>,
    batch: Vec<(u64, Arc<File>)>,
    /// The last position that [`Syncer::archive_once`] verified to be in the log, cached to avoid repeating
    /// the check.
    archive_limit: Option<Position>,
    /// The segment that is partly hashed, and the number of truncations at the time that hashing began. If
    /// another truncation happens, the work is discarded.
    hashing: Option<(u64, SegmentHashing)>,
}

/// Result of a sealing step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sealing {
    /// No segment needs a seal.
    Done,
    /// A segment is partly hashed. Call again to continue.
    Begun,
    /// A segment was sealed. There may be more.
    Sealed(Seal),
}

impl Syncer {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, batch: Vec::with_capacity(4), archive_limit: None, hashing: None }
    }

    /// Whether any appended records wait for [`Syncer::sync_once`]. None do during a truncation, so that a
    /// loop on this condition does not spin meanwhile.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.shared.appended.load(Ordering::Acquire) > self.shared.synced()
            && !self.shared.state().is_truncating
    }

    /// Syncs all records appended before this call, with one `fdatasync` per segment written since the last
    /// call. Returns the sequence number of the last synced record. During a truncation, it syncs nothing.
    ///
    /// A failure is permanent, because the kernel may have dropped the data that it could not write. Every
    /// later sync and append returns the same error.
    pub fn sync_once(&mut self) -> Result<u64, JournalError> {
        let shared = &*self.shared;
        shared.healthy()?;
        let (target, generation, renames, renames_synced) = {
            let state = shared.state();
            let target = shared.appended.load(Ordering::Acquire);
            // During a truncation, `appended` and `unsynced` may still describe the removed records. The
            // truncation itself syncs the records that remain.
            if state.is_truncating || target == shared.synced() && state.renames == state.renames_synced {
                return Ok(shared.synced());
            }
            self.batch.clear();
            self.batch.extend(state.unsynced.iter().cloned());
            (target, state.generation, state.renames, state.renames_synced)
        };
        for (_, file) in &self.batch {
            file.sync_data().map_err(|source| shared.fail(&source))?;
        }
        if renames != renames_synced {
            sync_dir(&shared.dir).map_err(|error| shared.fail(&error))?;
        }
        let mut state = shared.state();
        if state.generation == generation {
            // Of the segments just synced, all but the last were already full and will not be written again.
            // Remove them from the list of segments to sync.
            let written = self.batch.last().map_or(0, |(first, _)| *first);
            state.unsynced.retain(|(first, _)| *first >= written);
            state.renames_synced = state.renames_synced.max(renames);
            if target > shared.synced() {
                // Record the last synced sequence number in the watermark file. If the disk is full, ignore
                // the error: the file keeps its earlier, lower value, which is safe.
                if let Err(source) = shared.watermark.write(target)
                    && !is_full_disk(&source)
                {
                    drop(state);
                    return Err(shared.fail(&io_at("write", shared.watermark.path())(source)));
                }
                shared.synced.store(target, Ordering::Release);
            }
        }
        self.batch.clear();
        Ok(shared.synced())
    }

    /// Computes and stores the hash (seal) of the oldest full segment that has none yet, provided that a
    /// record in the following segment has been synced. Returns `None` if there is nothing to seal.
    ///
    /// # Errors
    /// [`JournalError::NoSpace`] is retryable. Any other error is not: it means that synced records cannot be
    /// read or that the journal has failed.
    pub fn seal_once(&mut self) -> Result<Option<Seal>, JournalError> {
        loop {
            match self.seal_in_part(u64::MAX)? {
                Sealing::Done => return Ok(None),
                Sealing::Begun => {}
                Sealing::Sealed(seal) => return Ok(Some(seal)),
            }
        }
    }

    /// The first sequence number of the oldest full segment that has no seal yet.
    #[must_use]
    pub fn first_unsealed(&self) -> Option<u64> {
        self.shared.state().unsealed.front().map(|full| full.first)
    }

    /// The number of full segments without a seal.
    #[must_use]
    pub fn unsealed(&self) -> usize {
        self.shared.state().unsealed.len()
    }

    /// The last record that was appended.
    #[must_use]
    pub fn appended(&self) -> u64 {
        self.shared.appended.load(Ordering::Acquire)
    }

    /// Like [`Syncer::seal_once`], but hashes only about `bytes` bytes per call, because a whole segment
    /// takes a long time. The next call resumes the work.
    ///
    /// # Errors
    /// See [`Syncer::seal_once`].
    pub fn seal_in_part(&mut self, bytes: u64) -> Result<Sealing, JournalError> {
        self.seal(bytes, false)
    }

    /// Like [`Syncer::seal_in_part`], but does not read the segment again if the writer has hashed all its
    /// messages. Damage on the disk is then not noticed before the segment is scrubbed.
    ///
    /// # Errors
    /// See [`Syncer::seal_once`].
    pub fn seal_fresh_in_part(&mut self, bytes: u64) -> Result<Sealing, JournalError> {
        self.seal(bytes, true)
    }

    fn seal(&mut self, bytes: u64, is_fresh: bool) -> Result<Sealing, JournalError> {
        let shared = &*self.shared;
        shared.healthy()?;
        let (generation, repaired, FullSegment { first, last, hash }) = {
            let state = shared.state();
            match state.unsealed.front() {
                Some(full) if full.last < shared.synced() => (state.generation, state.repaired, *full),
                _ => return Ok(Sealing::Done),
            }
        };
        let begun = self.hashing.take().filter(|(of, hashing)| (*of, hashing.first()) == (generation, first));
        let hashed = match hash.filter(|_| is_fresh && first > repaired) {
            Some(hash) => Ok(Some(Hashed { last, hash })),
            None => {
                let begin = || SegmentHashing::begin(&segment_path(&shared.dir, first), first);
                begun.map_or_else(begin, |(_, hashing)| Ok(hashing)).and_then(|mut hashing| {
                    let hashed = hashing.hash_more(bytes)?;
                    self.hashing = hashed.is_none().then_some((generation, hashing));
                    Ok(hashed)
                })
            }
        };
        let mut seals = shared.seals();
        let has_changed = |state: &State| (state.generation, state.repaired) != (generation, repaired);
        if has_changed(&shared.state()) {
            // A truncation or repair may have replaced what was hashed, so the next call starts again.
            return Ok(Sealing::Done);
        }
        let Some(hashed) = hashed? else { return Ok(Sealing::Begun) };
        if hashed.last != last {
            let file = segment_path(&shared.dir, first);
            return Err(JournalError::Unsealed { file, first, last });
        }
        let sealed = seals.append(first, last, hashed.hash);
        let sealed = sealed.map_err(|source| {
            if is_full_disk(&source) {
                return JournalError::NoSpace { dir: shared.dir.clone(), bytes: shared.segment_len };
            }
            shared.fail(&io_at("write", seals.path())(source))
        })?;
        shared.state().unsealed.pop_front();
        drop(seals);
        shared.trim_cache();
        Ok(Sealing::Sealed(sealed))
    }

    /// Archives the oldest segment if it is sealed and ends before the committed position `upto`. This
    /// advances the journal's first record. Returns the segment's new path; call repeatedly until it returns
    /// `None`.
    ///
    /// # Errors
    /// The log does not contain `upto` with a matching chain hash, in which case nothing is moved, or a
    /// system call fails.
    pub fn archive_once(&mut self, upto: Position) -> Result<Option<PathBuf>, HistoryError> {
        let shared = &*self.shared;
        shared.healthy()?;
        drop(std::mem::take(&mut *shared.released.lock().unwrap_or_else(PoisonError::into_inner)));
        if self.archive_limit != Some(upto) {
            history::holds(&shared.dir, upto)?;
            self.archive_limit = Some(upto);
        }
        Ok(self.archive_before(upto.seq.0)?)
    }

    /// Archives the oldest segment of an event journal if it is sealed and ends before event `before`. No
    /// position check is needed, because the journal holds only committed events.
    ///
    /// # Errors
    /// A system call fails.
    pub fn archive_events_once(&mut self, before: Outbound) -> Result<Option<PathBuf>, JournalError> {
        let shared = &*self.shared;
        shared.healthy()?;
        drop(std::mem::take(&mut *shared.released.lock().unwrap_or_else(PoisonError::into_inner)));
        self.archive_before(before.0)
    }

    fn archive_before(&self, number: u64) -> Result<Option<PathBuf>, JournalError> {
        let shared = &*self.shared;
        // Hold the lock until the segment has moved, so that a concurrent truncation waits. The truncation
        // cannot affect this segment, which is committed.
        let seals = shared.seals();
        let first = shared.archived() + 1;
        let Some(seal) = seals.of(first).filter(|seal| seal.last < number) else { return Ok(None) };
        let archived = retention::archive(&shared.dir, first, seal.last)?;
        shared.archived.store(seal.last, Ordering::Release);
        Ok(Some(archived))
    }

    /// Repairs a segment of the open journal; see [`crate::repair::plan`] for the arguments. Returns the
    /// segment's path, or `None` if it is intact or the journal was truncated meanwhile.
    ///
    /// # Errors
    /// The segment cannot be repaired, possibly only because a source is unavailable.
    pub fn repair(
        &self,
        options: &crate::Options,
        first: u64,
        number: u64,
        sources: &mut [Box<dyn RecordSource + '_>],
    ) -> Result<Option<PathBuf>, RepairError> {
        let shared = &*self.shared;
        let truncations = || {
            let state = shared.state();
            (!state.is_truncating).then_some(state.generation)
        };
        let before = truncations();
        let planned = repair::plan(&shared.dir, options, first, number, sources);
        // Hold the seals lock while patching: truncation and archiving both take it before they touch a
        // segment.
        let _seals = shared.seals();
        if before.is_none() || truncations() != before {
            return Ok(None);
        }
        let Some(patch) = planned? else { return Ok(None) };
        let mut state = shared.state();
        state.repaired = state.repaired.max(first);
        drop(state);
        Ok(Some(patch.apply(&shared.dir)?))
    }

    /// Checks that the journal's directory and active segment are still at their paths. If an operator has
    /// deleted or moved them, or mounted another disk over them, appended records would be missing after a
    /// restart.
    ///
    /// # Errors
    /// The directory or segment is gone. This fails the journal permanently, like a failed sync.
    pub fn check_directory(&self) -> Result<(), JournalError> {
        let shared = &*self.shared;
        shared.healthy()?;
        if !shared.lock.is_of(&shared.dir) {
            return Err(shared.fail(&"the directory was removed or moved, or another disk is mounted there"));
        }
        let state = shared.state();
        let Some((first, file)) = state.unsynced.back().filter(|_| !state.is_truncating) else {
            return Ok(());
        };
        let written = file.metadata().map(|metadata| (metadata.dev(), metadata.ino())).ok();
        let is_there = written.is_some() && file_id(&segment_path(&shared.dir, *first)).ok() == written;
        drop(state);
        if is_there { Ok(()) } else { Err(shared.fail(&"the segment that is written was removed or moved")) }
    }

    /// Clears the failed-sync marker reported by [`crate::Journal::has_failed_sync`]. Call this only after
    /// durably handling the possible data loss. A failure in the current process cannot be cleared.
    ///
    /// # Errors
    /// The `SYNCED` file cannot be written, and the marker remains.
    pub fn forget_failed_sync(&self) -> Result<(), JournalError> {
        let shared = &*self.shared;
        shared.healthy()?;
        if !shared.has_failed_sync() {
            return Ok(());
        }
        let cleared = shared.watermark.clear_failure(shared.synced());
        cleared.map_err(|source| shared.fail(&io_at("write", shared.watermark.path())(source)))
    }

    /// Preallocates the next segment unless a spare already exists, so that the writer can roll over without
    /// blocking. Returns whether a segment was prepared.
    pub fn prepare_once(&mut self) -> Result<bool, JournalError> {
        if self.shared.has_spare() {
            return Ok(false);
        }
        self.shared.put_spare(self.shared.make_spare()?);
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use crate::{Journal, Options, Stream};
    use wire::command::Tick;
    use wire::frame::{self, Origin};
    use wire::{Epoch, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, SourceSeq};

    fn append_tick(journal: &mut Journal) {
        let mut bytes = [0; MAX_FRAME_LEN];
        let origin = Origin {
            source: NodeId(1),
            incarnation: Incarnation(0),
            source_seq: SourceSeq(0),
            received: Nanos(0),
        };
        let length = frame::write(&mut bytes, origin, &Tick {});
        frame::stamp(&mut bytes[..length], journal.last_position(), Epoch(1), Nanos(1));
        journal.append(&bytes[..length]).unwrap();
    }

    #[test]
    fn a_sync_during_a_truncation_does_not_count_the_removed_records() {
        let dir = tempfile::tempdir().unwrap();
        let options =
            Options { cluster: 1, stream: Stream::Frames, segment_len: 4096, create: true, power_cut: false };
        let (mut journal, _) = Journal::open(dir.path(), &options, &mut |_| {}).unwrap();
        (0..3).for_each(|_| append_tick(&mut journal));
        let (mut syncer, observer) = (journal.syncer(), journal.syncer());
        std::thread::scope(|scope| {
            // Holding the seal file stops the truncation after its first step.
            let _seals = observer.shared.seals();
            scope.spawn(|| journal.truncate_after(1).unwrap());
            test_support::wait::until("the truncation has begun", || observer.shared.state().is_truncating);
            assert_eq!((syncer.is_behind(), syncer.sync_once().unwrap()), (false, 0));
        });
        append_tick(&mut journal);
        assert_eq!(journal.synced(), 1);
        assert_eq!(syncer.sync_once().unwrap(), 2);
    }
}
