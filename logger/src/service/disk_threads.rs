//! Background threads that do the blocking disk work, so that the writer thread does not stall.
//!
//! The maintenance thread syncs periodically, preallocates segments, and seals and archives full ones. With
//! durability `synced`, a second thread performs group commit: it syncs the log after each batch of appends
//! and acknowledges them. A failed sync stops the logger.

use super::history_server::ArchiveLimit;
use crate::{LogRateLimit, PendingAck};
use anyhow::Context;
use journal::{HistoryError, JournalError, Seal, Sealing, Stream, Syncer};
use node::background::{self, Progress};
use node::metrics::{ByLabel, Histogram};
use node::{Clock, Metrics, MulticastSender, Shutdown};
use std::sync::mpsc::Receiver;
use std::time::Duration;
use wire::{Nanos, Seq};

/// When a full segment is hashed (sealed), this many bytes are verified and hashed between pauses. Each step
/// takes a fraction of a millisecond, which limits how long it can delay syncs and other threads on the same
/// core. Hashing is still faster than any writer can fill segments.
const SEALED_BYTES_PER_PAUSE: u64 = 128 << 10;
/// A segment whose records were all appended within this time is sealed with the hash that the writer has
/// computed. A segment that has filled more slowly is read again, to find damage. Because append times are only sampled, the effective limit can be up to
/// twice this.
const FRESH_FOR: Nanos = Nanos(30 * Nanos::SECOND.0);
const SEALING_PAUSE: Duration = Duration::from_millis(1);
/// The longest that a disk thread sleeps before checking for shutdown.
const MAX_SLEEP: Duration = Duration::from_millis(50);
/// While nothing is being appended, the maintenance thread wakes this often to check that the journals'
/// directories still exist and whether segments can be archived.
const IDLE_INTERVAL: Duration = Duration::from_millis(500);

/// Histograms of the duration of syncs, by journal.
pub(super) struct SyncMetrics(ByLabel<Histogram>);

impl SyncMetrics {
    /// Registers the histograms.
    pub(super) fn register(metrics: &Metrics) -> Self {
        let all = ByLabel::default();
        let help = "Time that the disk took to confirm what was written since the sync before, by journal";
        metrics.add("lockstep_logger_sync_seconds", help, ByLabel::clone(&all));
        Self(all)
    }

    /// Wraps `syncer` so that its sync durations are recorded under the label `journal`.
    pub(super) fn measure(&self, journal: &'static str, syncer: Syncer, clock: Clock) -> TimedSyncer {
        TimedSyncer { syncer, clock, duration: self.0.get_or_create_owned(&[("journal", journal)]) }
    }
}

/// Syncs a journal and measures the duration.
pub(super) struct TimedSyncer {
    syncer: Syncer,
    clock: Clock,
    duration: Histogram,
}

impl TimedSyncer {
    /// Returns the sequence number of the last synced record.
    fn sync_once(&mut self) -> Result<u64, JournalError> {
        let (began, behind) = (self.clock.now(), self.syncer.is_behind());
        let synced = self.syncer.sync_once()?;
        if behind {
            self.duration.record(self.clock.now().since(began));
        }
        Ok(synced)
    }
}

/// The periodic work of the maintenance thread.
pub(super) struct DiskTasks {
    /// Journals that are synced at each interval.
    pub(super) synced: Vec<TimedSyncer>,
    /// Journals whose segments are prepared, sealed and archived.
    pub(super) maintained: Vec<MaintainedJournal>,
    pub(super) schedule: SyncSchedule,
}

/// Staggers the loggers' syncs across the sync interval. The most recently synced log then lags by only a
/// fraction of the interval, and loggers that share a disk do not contend for it. This is only an
/// optimisation, so clock skew between hosts is harmless.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SyncSchedule {
    every: Nanos,
    /// This logger's offset in the interval.
    offset: Nanos,
}

impl SyncSchedule {
    /// Creates the schedule for logger `index` out of `loggers`, each syncing once per `every`.
    pub(super) fn of(every: Nanos, index: usize, loggers: usize) -> Self {
        Self { every, offset: Nanos(every.0 * index as u64 / loggers.max(1) as u64) }
    }

    /// The next moment to sync.
    fn next(self, now: Nanos) -> Nanos {
        let every = self.every.0.max(1);
        now.saturating_add(Nanos(every - (now.0 + every - self.offset.0 % every) % every))
    }
}

/// The maintenance thread's state for one journal.
pub(super) struct MaintainedJournal {
    pub(super) journal: &'static str,
    pub(super) stream: Stream,
    pub(super) syncer: Syncer,
    /// The snapshot before which segments may be archived. `None` disables archiving.
    pub(super) archive_limit: Option<ArchiveLimit>,
    pub(super) freshness: Freshness,
}

/// Estimates which records were appended so recently that they are still in the page cache, where verifying
/// them again would find nothing. It keeps two samples of (time, last appended record).
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Freshness(Option<[(Nanos, u64); 2]>);

impl Freshness {
    /// Updates the samples, and returns the sequence number of the last record that is too old to be assumed
    /// to be still in the page cache.
    fn update(&mut self, now: Nanos, appended: u64) -> u64 {
        let [older, newer] = self.0.get_or_insert([(now, appended); 2]);
        match now.since(newer.0).0 / FRESH_FOR.0 {
            0 => {}
            1 => (*older, *newer) = (*newer, (now, appended)),
            _ => (*older, *newer) = ((now, appended), (now, appended)),
        }
        older.1
    }
}

impl MaintainedJournal {
    /// Hashes the next chunk of an unsealed full segment. Returns false if there is nothing to seal.
    fn seal(&mut self, now: Nanos) -> Result<bool, JournalError> {
        let old = self.freshness.update(now, self.syncer.appended());
        let sealing = match self.syncer.first_unsealed() {
            Some(first) if first > old => self.syncer.seal_fresh_in_part(SEALED_BYTES_PER_PAUSE)?,
            _ => self.syncer.seal_in_part(SEALED_BYTES_PER_PAUSE)?,
        };
        if let Sealing::Sealed(Seal { last, chain, .. }) = sealing {
            tracing::info!(journal = self.journal, "sealed up to {last}: chain {chain}");
        }
        Ok(sealing != Sealing::Done)
    }

    /// Archives the segments that end before the oldest retained snapshot. Does nothing unless that snapshot
    /// has been reported since the last call. After an error, the next report triggers a retry.
    fn archive(&mut self) {
        let Some(oldest) = self.archive_limit.as_ref().and_then(ArchiveLimit::take) else { return };
        let snapshot = oldest.position.seq;
        loop {
            let archived = match self.stream {
                Stream::Frames => self.syncer.archive_once(oldest.position),
                Stream::Events => {
                    self.syncer.archive_events_once(oldest.outbound).map_err(HistoryError::from)
                }
            };
            match archived {
                Ok(Some(path)) => {
                    tracing::info!(journal = self.journal, %snapshot, path = %path.display(), "segment archived");
                }
                Ok(None) => return,
                Err(error) => {
                    tracing::warn!(journal = self.journal, %snapshot, %error, "nothing is archived before this snapshot");
                    return;
                }
            }
        }
    }
}

/// Turns a disk-full error into `Ok(None)` with a rate-limited warning, so that the caller can retry later.
fn unless_full<T>(
    result: Result<T, JournalError>,
    log_rate_limit: &mut LogRateLimit,
    now: Nanos,
) -> Result<Option<T>, JournalError> {
    match result {
        Err(error @ JournalError::NoSpace { .. }) => {
            if log_rate_limit.is_due(now) {
                tracing::warn!(%error, "no disk space for the next log segment yet");
            }
            Ok(None)
        }
        other => other.map(Some),
    }
}

/// Syncs and maintains the journals until shutdown, then syncs one last time. A failed sync is fatal, because
/// the logger's acknowledgements could no longer be trusted.
///
/// `appends` receives a message after appends, and is disconnected at shutdown.
pub(super) fn maintain_journals(
    mut tasks: DiskTasks,
    appends: Receiver<()>,
    clock: Clock,
    shutdown: &Shutdown,
) -> anyhow::Result<()> {
    let mut log_rate_limit = LogRateLimit::default();
    let mut is_full = false;
    background::run(move || {
        let last = shutdown.requested();
        for syncer in &mut tasks.synced {
            syncer.sync_once()?;
        }
        let mut full = None;
        for journal in &mut tasks.maintained {
            journal.syncer.check_directory()?;
            let prepared = journal.syncer.prepare_once();
            full = full.or(prepared.as_ref().err().map(ToString::to_string));
            unless_full(prepared, &mut log_rate_limit, clock.now())?;
        }
        if is_full != full.is_some() {
            is_full = full.is_some();
            node::health::current().set_problem("disk", full);
        }
        if last {
            return Ok(Progress::Done);
        }
        if !is_full && tasks.maintained.iter().all(|journal| journal.syncer.unsealed() == 0) {
            // There is nothing to do, so wait for an append. Ignore the result: the work that follows is the
            // same whether an append, the timeout or a shutdown ends the wait.
            let _ = appends.recv_timeout(IDLE_INTERVAL);
        }
        seal_and_archive(&mut tasks, &mut log_rate_limit, clock, shutdown)?;
        let is_behind = tasks.maintained.iter().any(|journal| journal.syncer.unsealed() > 1);
        Ok(if is_behind { Progress::Behind } else { Progress::KeepingUp })
    })
}

/// Seals and archives full segments until the next sync, and sleeps when there are none.
fn seal_and_archive(
    tasks: &mut DiskTasks,
    log_rate_limit: &mut LogRateLimit,
    clock: Clock,
    shutdown: &Shutdown,
) -> Result<(), JournalError> {
    let next_sync = tasks.schedule.next(clock.now());
    while !shutdown.requested() {
        let mut more = false;
        for journal in &mut tasks.maintained {
            match unless_full(journal.seal(clock.now()), log_rate_limit, clock.now())? {
                Some(true) => more = true,
                Some(false) => journal.archive(),
                None => {}
            }
        }
        let left = Duration::from_nanos(next_sync.since(clock.now()).0);
        let pause = if more { SEALING_PAUSE } else { MAX_SLEEP };
        std::thread::park_timeout(left.min(pause));
        if left <= pause {
            break;
        }
    }
    Ok(())
}

/// The group-commit loop. The writer unparks this thread after appending, and all appends made during one
/// sync share the next.
pub(super) fn group_commit(
    mut log: TimedSyncer,
    pending: &PendingAck,
    mut acks: MulticastSender,
    shutdown: &Shutdown,
) -> anyhow::Result<()> {
    loop {
        let last = shutdown.requested();
        let unsynced = pending.take();
        if unsynced.is_some() || log.syncer.is_behind() {
            let synced = Seq(log.sync_once()?);
            if let Some(ack) = unsynced.and_then(|ack| pending.confirm(ack, synced)) {
                acks.send(&ack.to_bytes()).context("cannot acknowledge")?;
            }
        } else if last {
            return Ok(());
        } else {
            // No wakeup is lost here: an unpark since the check above makes this call return immediately.
            std::thread::park();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use journal::{Journal, Options};
    use wire::command::Tick;
    use wire::frame::{self, Origin};
    use wire::{Epoch, Incarnation, MAX_FRAME_LEN, NodeId, Position, SourceSeq};

    #[test]
    fn three_loggers_sync_a_third_of_the_interval_apart() {
        let every = Nanos::from_millis(30);
        let next = |index, now| SyncSchedule::of(every, index, 3).next(Nanos::from_millis(now)).0 / 1_000_000;
        assert_eq!(
            [0, 1, 2].map(|index| next(index, 3_000)),
            [3_030, 3_010, 3_020],
            "the first logger syncs now"
        );
        assert_eq!([0, 1, 2].map(|index| next(index, 3_015)), [3_030, 3_040, 3_020]);
    }

    #[test]
    fn sealing_pauses_for_the_next_sync() {
        let dir = tempfile::tempdir().unwrap();
        let segment_len = 16 * SEALED_BYTES_PER_PAUSE;
        let options =
            Options { cluster: 1, stream: Stream::Frames, segment_len, create: true, power_cut: false };
        let (mut journal, _) = Journal::open(dir.path(), &options, &mut |_| {}).unwrap();
        let (mut bytes, mut last) = ([0; MAX_FRAME_LEN], Position::GENESIS);
        while journal.stats().bytes <= segment_len {
            let source_seq = SourceSeq(journal.next());
            let origin =
                Origin { source: NodeId(3), incarnation: Incarnation(1), source_seq, received: Nanos(5) };
            let length = frame::write(&mut bytes, origin, &Tick {});
            last = frame::stamp(&mut bytes[..length], last, Epoch(1), Nanos::SECOND);
            journal.append(&bytes[..length]).unwrap();
        }
        let mut syncer = journal.syncer();
        syncer.sync_once().unwrap();
        let schedule = SyncSchedule::of(Nanos::from_millis(3), 0, 1);
        let maintained = vec![MaintainedJournal {
            freshness: Freshness::default(),
            journal: "log",
            stream: Stream::Frames,
            syncer,
            archive_limit: None,
        }];
        let mut tasks = DiskTasks { synced: Vec::new(), maintained, schedule };
        seal_and_archive(&mut tasks, &mut LogRateLimit::default(), Clock::start(), &Shutdown::default())
            .unwrap();
        assert!(
            tasks.maintained[0].seal(Nanos(0)).unwrap(),
            "16 pieces and their pauses take longer than an interval"
        );
    }

    #[test]
    fn records_of_an_earlier_process_or_minute_are_not_fresh() {
        let mut freshness = Freshness::default();
        let ends = [(0, 100), (29, 200), (30, 300), (59, 400), (60, 500), (200, 600)];
        let old =
            ends.map(|(seconds, appended)| freshness.update(Nanos(seconds * Nanos::SECOND.0), appended));
        assert_eq!(old, [100, 100, 100, 100, 300, 600]);
    }
}
