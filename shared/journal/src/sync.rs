//! The disk's side of a journal, for a thread that may block: group sync, preparation of segments, sealing
//! and archiving.

use crate::error::{JournalError, io_at};
use crate::files::{Lock, SpareSegment, file_id, is_full_disk, segment_path, sync_dir};
use crate::history::{self, HistoryError};
use crate::map::CachedPages;
use crate::repair::{self, RecordSource, RepairError};
use crate::retention;
use crate::seals::{Seal, SealFile, SegmentHashing};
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

/// Bytes of sealed segments that stay in the page cache, for nodes that are a little behind. Older ones are rarely read, and at hundreds of
/// megabytes a second they would displace what is, such as a gateway's index of ids.
const CACHED_BYTES: u64 = 128 << 20;

/// State shared by the writer and the syncing thread.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) dir: PathBuf,
    pub(crate) segment_len: u64,
    /// The last number in the memory maps.
    pub(crate) appended: AtomicU64,
    /// The last number that the disk has confirmed; never above `appended`.
    synced: AtomicU64,
    /// Mirrors `State::failure`, so that each append can check it without a lock.
    failed: AtomicBool,
    state: Mutex<State>,
    spare: Mutex<Option<SpareSegment>>,
    spares_made: AtomicU64,
    watermark: Watermark,
    /// Locked while a seal is appended or removed, never while a segment is hashed.
    seals: Mutex<SealFile>,
    /// The last number before the records held. Earlier records are archived, or were never here.
    archived: AtomicU64,
    /// Maps of archived segments. The syncing thread drops them, since unmapping takes long.
    released: Mutex<Vec<MappedSegment>>,
    /// Shared, so that the directory stays locked until both the writer and the syncing thread have ended.
    lock: Lock,
}

/// Locked for a few instructions only, never while a segment is synced.
#[derive(Debug, Default)]
struct State {
    /// Number of truncations. A sync confirms records only in the generation in which it began.
    generation: u64,
    /// Segments that may hold unsynced records, by first number; the last one is being written.
    unsynced: VecDeque<(u64, Arc<File>)>,
    /// Number of changed names in the directory, and how many of these changes are synced.
    renames: u64,
    renames_synced: u64,
    failure: Option<String>,
    /// Full segments without a seal, by first and last number, ascending.
    unsealed: VecDeque<(u64, u64)>,
    /// Full segments that are in the page cache since they were written, by first and last number, ascending.
    cached: VecDeque<((u64, u64), CachedPages)>,
    /// Whether a truncation is removing segments.
    is_truncating: bool,
}

/// What [`crate::Journal::open`] hands over to the disk's side.
#[derive(Debug)]
pub(crate) struct DiskFiles {
    pub(crate) lock: Lock,
    pub(crate) watermark: Watermark,
    pub(crate) seals: SealFile,
    /// Full segments without a seal, by first and last number, ascending.
    pub(crate) unsealed: Vec<(u64, u64)>,
    /// The number before the first record held.
    pub(crate) archived: u64,
    /// The last number; all records are synced.
    pub(crate) last: u64,
    /// The segment being written, with its first number.
    pub(crate) active: (u64, Arc<File>),
}

impl Shared {
    pub(crate) fn new(dir: PathBuf, segment_len: u64, disk_files: DiskFiles) -> Self {
        let DiskFiles { lock, watermark, seals, unsealed, archived, last, active } = disk_files;
        let state =
            State { unsynced: VecDeque::from([active]), unsealed: unsealed.into(), ..State::default() };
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

    /// The last number before the records held.
    pub(crate) fn archived(&self) -> u64 {
        self.archived.load(Ordering::Acquire)
    }

    /// Hands over archived segments, to be unmapped by the syncing thread.
    pub(crate) fn release_segments(&self, segments: impl Iterator<Item = MappedSegment>) {
        self.released.lock().unwrap_or_else(PoisonError::into_inner).extend(segments);
    }

    /// Returns the first failure, if there was one.
    pub(crate) fn healthy(&self) -> Result<(), JournalError> {
        if self.failed.load(Ordering::Acquire) { Err(self.failure()) } else { Ok(()) }
    }

    /// Whether a sync has failed, now or before this journal was opened.
    pub(crate) fn has_failed_sync(&self) -> bool {
        self.watermark.has_failed()
    }

    /// Records a failure, for this process and the next. It is final, and later calls return the first one.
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

    /// Records that a new segment follows the one with the numbers `full`.
    pub(crate) fn segment_begun(&self, full: (u64, u64), pages: CachedPages, new: (u64, Arc<File>)) {
        let mut state = self.state();
        state.unsynced.push_back(new);
        state.cached.push_back((full, pages));
        state.unsealed.push_back(full);
        state.renames += 1;
    }

    /// Called after each seal.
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

    /// Called before a truncation. Running syncs and hashes no longer count, and seals and watermark are
    /// lowered, in memory and on the disk.
    pub(crate) fn begin_truncation(&self, number: u64) -> io::Result<()> {
        {
            let mut state = self.state();
            state.generation += 1;
            state.is_truncating = true;
            state.unsealed.retain(|(_, last)| *last < number);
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

    /// Called after a truncation. Syncs the remaining segments up to `active`, which is written from here on.
    pub(crate) fn end_truncation(&self, number: u64, active: (u64, Arc<File>)) -> io::Result<()> {
        let mut state = self.state();
        for (_, file) in state.unsynced.iter().filter(|(first, _)| *first < active.0) {
            file.sync_data()?;
        }
        active.1.sync_data()?;
        state.unsynced = VecDeque::from([active]);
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

    /// Returns a spare that could not be used.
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

    /// Lock order: this lock before the one of `state`.
    fn seals(&self) -> MutexGuard<'_, SealFile> {
        self.seals.lock().unwrap_or_else(PoisonError::into_inner)
    }

    // A panic under this lock leaves a valid state, since each field is valid on its own.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The disk's side of a journal, for a thread that may block:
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
    /// The last position given to [`Syncer::archive_once`], which the log was found to hold.
    archive_limit: Option<Position>,
    /// The segment being hashed, and the generation in which that began.
    hashing: Option<(u64, SegmentHashing)>,
}

/// Result of a sealing step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sealing {
    /// No segment needs a seal.
    Done,
    /// A segment was hashed in part.
    Begun,
    /// A segment was sealed. There may be more.
    Sealed(Seal),
}

impl Syncer {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, batch: Vec::with_capacity(4), archive_limit: None, hashing: None }
    }

    /// Whether appended records are not synced yet.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.shared.appended.load(Ordering::Acquire) > self.shared.synced()
    }

    /// Syncs the records appended before this call, with one `fdatasync` for each segment written since the
    /// last call. Returns the last synced number.
    ///
    /// A failure is final, since the kernel may have dropped the data that it could not write: every later
    /// call and append returns the same error.
    pub fn sync_once(&mut self) -> Result<u64, JournalError> {
        let shared = &*self.shared;
        shared.healthy()?;
        let (target, generation, renames, renames_synced) = {
            let state = shared.state();
            let target = shared.appended.load(Ordering::Acquire);
            if target == shared.synced() && state.renames == state.renames_synced {
                return Ok(target);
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
            // All segments of the batch but the last were full, so they need no further sync.
            let written = self.batch.last().map_or(0, |(first, _)| *first);
            state.unsynced.retain(|(first, _)| *first >= written);
            state.renames_synced = state.renames_synced.max(renames);
            if target > shared.synced() {
                // On a full disk the file keeps an old number, which is allowed.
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

    /// Seals the first full segment without a seal, once it is completely synced and the next one exists on
    /// the disk. `None` if there is nothing to seal.
    ///
    /// # Errors
    /// [`JournalError::NoSpace`] may be tried again. Any other error is final: synced records cannot be read.
    pub fn seal_once(&mut self) -> Result<Option<Seal>, JournalError> {
        loop {
            match self.seal_in_part(u64::MAX)? {
                Sealing::Done => return Ok(None),
                Sealing::Begun => {}
                Sealing::Sealed(seal) => return Ok(Some(seal)),
            }
        }
    }

    /// The first record of the first full segment without a seal.
    #[must_use]
    pub fn first_unsealed(&self) -> Option<u64> {
        self.shared.state().unsealed.front().map(|(first, _)| *first)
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

    /// Like [`Syncer::seal_once`], but reads at most about this many bytes, since hashing a whole segment
    /// takes long. The next call continues.
    ///
    /// # Errors
    /// As there.
    pub fn seal_in_part(&mut self, bytes: u64) -> Result<Sealing, JournalError> {
        self.seal(bytes, false)
    }

    /// Like [`Syncer::seal_in_part`], without checking the records again: for a segment that this process has filled within moments, so
    /// that they come from its memory. A seal over a record that the disk has damaged would contradict the repaired segment.
    ///
    /// # Errors
    /// As there.
    pub fn seal_fresh_in_part(&mut self, bytes: u64) -> Result<Sealing, JournalError> {
        self.seal(bytes, true)
    }

    fn seal(&mut self, bytes: u64, is_fresh: bool) -> Result<Sealing, JournalError> {
        let shared = &*self.shared;
        shared.healthy()?;
        let (generation, first, last) = {
            let state = shared.state();
            match state.unsealed.front() {
                Some((first, last)) if *last < shared.synced() => (state.generation, *first, *last),
                _ => return Ok(Sealing::Done),
            }
        };
        let begun = self.hashing.take().filter(|(of, hashing)| (*of, hashing.first()) == (generation, first));
        let hashing = match begun {
            Some((_, hashing)) => Ok(hashing),
            None => {
                SegmentHashing::begin(&segment_path(&shared.dir, first), first).map(|it| it.trusted(is_fresh))
            }
        };
        let hashed = hashing.and_then(|mut hashing| {
            let hashed = hashing.hash_more(bytes)?;
            self.hashing = hashed.is_none().then_some((generation, hashing));
            Ok(hashed)
        });
        let mut seals = shared.seals();
        if shared.state().generation != generation {
            // A truncation may have removed what was hashed, so the next call starts again.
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

    /// Archives the first segment if it is sealed and ends before this committed position. Returns its new
    /// path, and raises the journal's first number. Call it until it returns `None`.
    ///
    /// # Errors
    /// The log does not hold this position, including its chain, and nothing was moved; or the system refused
    /// a call.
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

    /// The same for a journal of events, which holds committed ones only: archives the first segment if it is sealed and ends
    /// before this event.
    ///
    /// # Errors
    /// The system refused a call.
    pub fn archive_events_once(&mut self, before: Outbound) -> Result<Option<PathBuf>, JournalError> {
        let shared = &*self.shared;
        shared.healthy()?;
        drop(std::mem::take(&mut *shared.released.lock().unwrap_or_else(PoisonError::into_inner)));
        self.archive_before(before.0)
    }

    fn archive_before(&self, number: u64) -> Result<Option<PathBuf>, JournalError> {
        let shared = &*self.shared;
        // Locked until the segment is moved, so that a truncation waits. It would not reach below a committed
        // position.
        let seals = shared.seals();
        let first = shared.archived() + 1;
        let Some(seal) = seals.of(first).filter(|seal| seal.last < number) else { return Ok(None) };
        let archived = retention::archive(&shared.dir, first, seal.last)?;
        shared.archived.store(seal.last, Ordering::Release);
        Ok(Some(archived))
    }

    /// Repairs a segment of the open journal as [`crate::repair::plan`] says. Returns its path; `None` if it is not damaged, or if the
    /// journal was truncated meanwhile.
    ///
    /// # Errors
    /// It cannot be repaired, or not now.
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
        // A truncation and a move to the archive wait for this lock before they change a segment.
        let _seals = shared.seals();
        if before.is_none() || truncations() != before {
            return Ok(None);
        }
        Ok(planned?.map(|patch| patch.apply(&shared.dir)).transpose()?)
    }

    /// Checks that the journal's directory and the segment being written are still at their paths. An
    /// operator may have removed or moved them, or mounted another disk there, and the next process would not
    /// find what is appended.
    ///
    /// # Errors
    /// They are not. This is final, like a failed sync.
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

    /// Clears the record of a failed sync that [`crate::Journal::has_failed_sync`] reported. Call it once the
    /// consequences are dealt with and synced. A failure of this process stays final.
    ///
    /// # Errors
    /// The file cannot be written, and the record stays.
    pub fn forget_failed_sync(&self) -> Result<(), JournalError> {
        let shared = &*self.shared;
        shared.healthy()?;
        if !shared.has_failed_sync() {
            return Ok(());
        }
        let forgotten = shared.watermark.forget_failure(shared.synced());
        forgotten.map_err(|source| shared.fail(&io_at("write", shared.watermark.path())(source)))
    }

    /// Prepares the next segment, if there is none, so that the writer finds it when the present one is full.
    /// Returns whether one was prepared.
    pub fn prepare_once(&mut self) -> Result<bool, JournalError> {
        if self.shared.has_spare() {
            return Ok(false);
        }
        self.shared.put_spare(self.shared.make_spare()?);
        Ok(true)
    }
}
