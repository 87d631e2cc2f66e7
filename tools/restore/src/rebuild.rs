//! Builds a logger's files from a backup or another restore source: the log, the events and the snapshots. A
//! frame that marks the restore is appended to the log.

use super::source::{self, Source};
use anyhow::{Context, ensure};
use archive::{SnapshotInfo, SnapshotStore};
use backup::{EVENTS, LOG, SNAPSHOTS};
use cluster::fence::fencing_epoch;
use cluster::{ClosureReason, Electorate};
use engine_state::Replayer;
use journal::{Journal, Options, Stream};
use node::Configuration;
use sequencer::Stamper;
use std::ops::ControlFlow;
use std::path::Path;
use wire::command::{AdoptedHistory, CommitStart, EpochStart};
use wire::{Event, Nanos, Outbound, Position, Seq};

/// How many of the newest snapshots are restored: one to start from, and one in case that gets damaged.
const NEWEST_SNAPSHOTS: usize = 2;

/// Writes `log`, `events` and `snapshots` into an empty directory. Returns the position of the frame that
/// marks the restore.
pub(super) fn rebuild(
    source: &Source<'_>,
    configuration: &Configuration,
    replayer: &Replayer,
    now: Nanos,
    into: &Path,
) -> anyhow::Result<Position> {
    let builder = Builder { source, configuration, into };
    let mut log = builder.copy_log()?;
    let snapshots = builder.copy_snapshots(&log, replayer)?;
    ensure!(
        source.log.before == Position::GENESIS || !snapshots.is_empty(),
        "the log begins with frame {}, and no intact snapshot lies between there and frame {}: add the earlier segments or a \
         snapshot, or choose a later --until",
        source.log.before.seq.next(),
        source.log.last.seq
    );
    builder.mark(&mut log, now)?;
    builder.complete_events(&log, &snapshots, replayer)?;
    Ok(log.last_position())
}

struct Builder<'a> {
    source: &'a Source<'a>,
    configuration: &'a Configuration,
    into: &'a Path,
}

impl Builder<'_> {
    fn create(&self, stream: Stream, before: Position) -> anyhow::Result<Journal> {
        let directory = self.into.join(if stream == Stream::Frames { LOG } else { EVENTS });
        if directory.exists() {
            std::fs::remove_dir_all(&directory)?;
        }
        let (cluster, segment_len) = (self.configuration.cluster_id(), self.configuration.log.segment);
        let options = Options { cluster, stream, segment_len, create: true, power_cut: false };
        let open = || Journal::open(&directory, &options, &mut |_| {}).map(|(journal, _)| journal);
        if before != Position::GENESIS {
            drop(open()?);
            journal::begin_behind(&directory, &options, before)?;
        }
        Ok(open()?)
    }

    /// Copies the journal in `from`, which starts after `before`, up to and including record `last`.
    fn copy(&self, from: &Path, stream: Stream, before: Position, last: Seq) -> anyhow::Result<Journal> {
        let mut journal = self.create(stream, before)?;
        source::read(self.source.files, from, self.configuration.cluster_id(), stream, &mut |record| {
            journal.append(record.message)?;
            Ok(if record.position.seq < last { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
        ensure!(journal.last_position().seq == last, "{} has changed while it was read", from.display());
        Ok(journal)
    }

    fn copy_log(&self) -> anyhow::Result<Journal> {
        let log = &self.source.log;
        let Some((previous, frame)) = &log.shortened else {
            return self.copy(&log.directory, Stream::Frames, log.before, log.last.seq);
        };
        // The shortened frame has another chain hash, so its events are computed again instead of being copied.
        let mut journal = if *previous == log.before {
            self.create(Stream::Frames, log.before)?
        } else {
            self.copy(&log.directory, Stream::Frames, log.before, previous.seq)?
        };
        journal.append(frame)?;
        Ok(journal)
    }

    /// Copies the newest usable snapshots. If the log does not start at frame 1, also copies the oldest
    /// usable one, which replaces the missing frames. Returns the copied snapshots in ascending order. The
    /// remaining ones are not downloaded.
    fn copy_snapshots(&self, log: &Journal, replayer: &Replayer) -> anyhow::Result<Vec<SnapshotInfo>> {
        let own = SnapshotStore::open(&self.into.join(SNAPSHOTS))?;
        let mut found = Vec::new();
        for store in &self.source.snapshots {
            found.extend(self.source.files.snapshots(store)?.into_iter().map(|seq| (seq, store)));
        }
        found.retain(|(seq, _)| log.position_of(seq.0).is_some());
        found.sort_by_key(|(seq, _)| *seq);
        // This iterator is lazy: it copies a snapshot only when one is taken from either end.
        let mut copies = found
            .into_iter()
            .filter_map(|(seq, store)| self.copy_snapshot(store, seq, &own, log, replayer).transpose());
        let mut copied = copies.by_ref().rev().take(NEWEST_SNAPSHOTS).collect::<anyhow::Result<Vec<_>>>()?;
        if self.source.log.before != Position::GENESIS {
            copied.extend(copies.next().transpose()?);
        }
        copied.reverse();
        Ok(copied)
    }

    /// Copies one snapshot into `to`. Returns `None` without copying if `to` already has it, if its position
    /// is not in `log`, or if an engine could not load it.
    fn copy_snapshot(
        &self,
        from: &SnapshotStore,
        seq: Seq,
        to: &SnapshotStore,
        log: &Journal,
        replayer: &Replayer,
    ) -> anyhow::Result<Option<SnapshotInfo>> {
        let (original, copy) = (from.path(seq), to.path(seq));
        if copy.exists() {
            return Ok(None);
        }
        let _file = self.source.files.fetch(&original)?;
        let checked = replayer
            .check_snapshot(from, seq)
            .inspect_err(|error| tracing::warn!("a snapshot is left out: {error:#}"));
        let usable = checked.ok().filter(|info| log.position_of(seq.0) == Some(info.position));
        if usable.is_some() {
            journal::copy_allocated(&original, &copy)
                .with_context(|| format!("cannot write {}", copy.display()))?;
        }
        Ok(usable)
    }

    /// Appends the restore's marker: an `EpochStart` with no voting loggers, which records that committed
    /// frames may be missing, and closes the cluster. Its fields are deterministic, so two hosts that choose the same epoch write the
    /// same frame.
    fn mark(&self, log: &mut Journal, now: Nanos) -> anyhow::Result<()> {
        let (parent, time) = (self.source.log.last, self.source.log.time);
        let sequencer = self.configuration.sequencer().id;
        let (loggers, logger_count) = Electorate::default().to_members();
        let start = EpochStart {
            parent_epoch: parent.epoch,
            sequencer,
            logger_count,
            parent_seq: parent.seq,
            parent_chain: parent.chain,
            nonce: parent.chain.0,
            cluster: self.configuration.cluster_id(),
            loggers,
            opening: CommitStart::AtOpen,
            adopted: AdoptedHistory::MayLack,
            reserved: ClosureReason::Restored.mark(),
        };
        let mut frame = Vec::new();
        Stamper::new(sequencer, fencing_epoch(parent.epoch, now), parent, time).stamp_command(
            time,
            &start,
            &mut |bytes| frame.extend_from_slice(bytes),
        );
        log.append(&frame)?;
        log.sync_now()?;
        Ok(())
    }

    /// Chooses among the source's event journals that match this log, preferring the earliest start and then
    /// the latest end. Returns its directory, the position before its first event, and its last matching
    /// event.
    fn best_events(&self, log: &Journal) -> Option<(&Path, Position, Seq)> {
        let reach = |directory| {
            let mut last = None;
            let read = source::read(
                self.source.files,
                directory,
                self.configuration.cluster_id(),
                Stream::Events,
                &mut |record| {
                    let cause = Event::read_verified(record.message)?.cause();
                    // Events older than the log's first frame cannot be checked. Accept them only if a later
                    // event matches the log.
                    if cause.seq.0 + 1 >= log.first() {
                        if log.position_of(cause.seq.0) != Some(cause) {
                            return Ok(ControlFlow::Break(()));
                        }
                        last = Some(record.position.seq);
                    }
                    Ok(ControlFlow::Continue(()))
                },
            );
            let (before, _) =
                read.inspect_err(|error| tracing::warn!("events are left out: {error:#}")).ok()?;
            Some((directory, before, last?))
        };
        let reached = self.source.events.iter().filter_map(|directory| reach(directory.as_path()));
        reached.max_by_key(|(_, before, last)| (std::cmp::Reverse(before.seq), *last))
    }

    /// Copies the events that the source has, and computes the others by executing the log.
    fn complete_events(
        &self,
        log: &Journal,
        snapshots: &[SnapshotInfo],
        replayer: &Replayer,
    ) -> anyhow::Result<()> {
        let is_whole = self.source.log.before == Position::GENESIS;
        let can_continue =
            |last: Seq| is_whole || snapshots.iter().any(|snapshot| snapshot.outbound.0 <= last.0);
        let best = self
            .best_events(log)
            .filter(|(_, before, last)| can_continue(*last) && (!is_whole || before.seq.0 == 0));
        let mut events = match (best, snapshots.first().filter(|_| !is_whole)) {
            (Some((directory, before, last)), _) => self.copy(directory, Stream::Events, before, last)?,
            (None, None) => self.create(Stream::Events, Position::GENESIS)?,
            (None, Some(oldest)) => {
                tracing::warn!("the events before {} are lost with the log's first frames", oldest.outbound);
                self.create(
                    Stream::Events,
                    Position { seq: Seq(oldest.outbound.0 - 1), ..Position::GENESIS },
                )?
            }
        };
        let snapshots = SnapshotStore::open_read_only(&self.into.join(SNAPSHOTS));
        let mut replay = replayer.open(log.dir(), &snapshots, Outbound(events.next()))?;
        replay(&mut |event| {
            events.append(event)?;
            Ok(true)
        })?;
        events.sync_now()?;
        Ok(())
    }
}
