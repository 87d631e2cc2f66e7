//! Finds and verifies the restorable history in a backup, an archive or a logger's directory, without
//! modifying it.

use crate::files::Files;
use anyhow::{Context, bail, ensure};
use archive::SnapshotStore;
use backup::{EVENTS, Extent, FetchError, LOG, SNAPSHOTS};
use engine_state::{Moment, Replayer};
use journal::{Expected, HEADER_LEN, JournalError, ScannedRecord, SegmentHasher, Stream};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use wire::{Frame, Nanos, Position, Seq};

/// How many directory levels to search for journals. An archive needs two, because it has one folder per
/// logger.
const DEPTH: usize = 2;

/// The target of a point-in-time restore.
#[derive(Clone, Copy, Debug)]
pub enum Until {
    /// Restore up to and including this command.
    Frame(Seq),
    /// Restore up to the last frame sequenced at or before this time.
    Time(Nanos),
}

/// The verified prefix of a log.
#[derive(Debug)]
pub struct SourceLog {
    /// The directory that contains the log.
    pub directory: PathBuf,
    /// The position before its first frame.
    pub before: Position,
    /// The position of its last frame.
    pub last: Position,
    /// The time stamp of `last`.
    pub time: Nanos,
    /// The damage that cut the usable log short, if any.
    pub damage: Option<String>,
    /// If the log is to end within a shared frame: the position before that frame, and the shortened frame
    /// that replaces it. `last` is then the position of the shortened frame.
    pub(super) shortened: Option<(Position, Vec<u8>)>,
}

/// The journals and snapshots that were found.
#[derive(Debug)]
pub struct Source<'a> {
    /// The log that would be restored.
    pub log: SourceLog,
    /// The number of the last intact frame in the source. With `--until`, the restored log may end before it.
    pub end: Seq,
    pub(super) files: Files<'a>,
    pub(super) events: Vec<PathBuf>,
    pub(super) snapshots: Vec<SnapshotStore>,
}

impl<'a> Source<'a> {
    /// Checks all logs of the cluster below a directory, and chooses the most up-to-date one (by epoch, then
    /// by sequence number), as a new leader would.
    ///
    /// # Errors
    /// There is no log, or `until` lies outside of it.
    pub fn open(files: Files<'a>, cluster: u64, until: Option<Until>) -> anyhow::Result<Self> {
        let root = files.root();
        ensure!(
            root.is_dir(),
            "{} is not a directory: name a backup, an archive or a logger's directory",
            root.display()
        );
        let (mut logs, mut errors) = (Vec::new(), Vec::new());
        let directories = find(root, LOG, DEPTH);
        for directory in &directories {
            match check(files, directory, cluster, &|_, _| true) {
                Ok(log) if log.last != log.before => logs.push(log),
                Ok(log) => {
                    errors.push(log.damage.unwrap_or_else(|| format!("{} is empty", directory.display())));
                }
                Err(error) if error.is::<FetchError>() => return Err(error),
                Err(error) => errors.push(format!("{error:#}")),
            }
        }
        let best = logs
            .into_iter()
            .max_by_key(|log| (log.last.epoch, log.last.seq, log.before == Position::GENESIS));
        let Some(mut log) = best else {
            bail!(
                "{} has no log of this cluster: name a backup, an archive or a logger's directory\n{}",
                root.display(),
                errors.join("\n")
            );
        };
        errors.iter().for_each(|error| tracing::warn!("a log is left out: {error}"));
        let places = directories.iter().flat_map(|log| [log.join(SNAPSHOTS), log.with_file_name(SNAPSHOTS)]);
        let snapshots: Vec<_> = places.map(|place| SnapshotStore::open_read_only(&place)).collect();
        let end = log.last.seq;
        let shorter = match until {
            None => None,
            Some(Until::Frame(seq)) => {
                ensure!(
                    seq <= end,
                    "--until {seq}: the last intact frame of {} is {end}",
                    log.directory.display()
                );
                Some(SourceLog {
                    damage: None,
                    ..check(files, &log.directory, cluster, &|number, _| number <= seq)?
                })
            }
            Some(Until::Time(time)) => {
                let moment = moment_at(files, &log.directory, time)?;
                Some(check(files, &log.directory, cluster, &|number, stamp| moment.includes(number, stamp))?)
            }
        };
        if let Some(shorter) = shorter {
            ensure!(
                shorter.last != shorter.before,
                "--until is before frame {}, with which the log begins",
                log.before.seq.next()
            );
            log = shorter;
        }
        Ok(Self { log, end, files, events: find(root, EVENTS, DEPTH), snapshots })
    }

    /// Verifies the events and snapshots, and lists everything missing or damaged other than the tail of the
    /// log. A restore regenerates most of it by replaying the log.
    ///
    /// # Errors
    /// A file cannot be fetched, or the snapshots cannot be listed.
    pub fn other_damage(&self, cluster: u64, replayer: &Replayer) -> anyhow::Result<Vec<String>> {
        let mut damage = Vec::new();
        for directory in self
            .events
            .iter()
            .filter(|directory| Extent::read(directory).is_some() || self.files.has_segments(directory))
        {
            match read(self.files, directory, cluster, Stream::Events, &mut |_| Ok(ControlFlow::Continue(())))
            {
                Ok((before, end)) => damage.extend(end.or_else(|| missing_front(directory, before))),
                Err(error) if error.is::<FetchError>() => return Err(error),
                Err(error) => damage.push(format!("{error:#}")),
            }
        }
        let mut has_base = self.log.before == Position::GENESIS;
        for store in &self.snapshots {
            for seq in self.files.snapshots(store)? {
                let _file = self.files.fetch(&store.path(seq))?;
                match replayer.check_snapshot(store, seq) {
                    Ok(_) => has_base |= (self.log.before.seq..=self.log.last.seq).contains(&seq),
                    Err(error) => damage.push(format!("{error:#}")),
                }
            }
        }
        damage.extend(missing_front(&self.log.directory, self.log.before));
        damage.extend(
            (!has_base)
                .then(|| format!("no snapshot replaces the frames before {}", self.log.before.seq.next())),
        );
        Ok(damage)
    }
}

/// Converts `time` into a cut-off that tells which frames of the log to restore. Timestamps alone are not
/// enough, because an operator may have reset the log's time backwards. The newest readable snapshot records
/// where that happened.
fn moment_at(files: Files<'_>, log: &Path, time: Nanos) -> anyhow::Result<Moment> {
    for place in [log.join(SNAPSHOTS), log.with_file_name(SNAPSHOTS)] {
        let store = SnapshotStore::open_read_only(&place);
        for seq in files.snapshots(&store)?.into_iter().rev() {
            let _file = files.fetch(&store.path(seq))?;
            if store.read(seq).is_ok() {
                return Ok(Moment::by_snapshots(&store, time));
            }
        }
    }
    Ok(Moment::new(time, &[]))
}

/// Describes the missing records if a backup's journal starts later than its extent file says.
fn missing_front(directory: &Path, before: Position) -> Option<String> {
    let first = Extent::read(directory).map(|extent| extent.first).filter(|first| *first <= before.seq.0)?;
    Some(format!("{} lacks the numbers {first} to {}", directory.display(), before.seq))
}

/// Finds the directories called `name` or `name-N` (such as `log-2`) at most `depth` levels below `root`,
/// sorted by path.
fn find(root: &Path, name: &str, depth: usize) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(root).into_iter().flatten().flatten();
    let mut inner: Vec<_> = entries.map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
    inner.sort_unstable();
    let is_named = |path: &&PathBuf| {
        let rest = path.file_name().and_then(|file| file.to_str()?.strip_prefix(name));
        rest.is_some_and(|rest| {
            rest.is_empty() || rest.strip_prefix('-').is_some_and(|n| n.parse::<u32>().is_ok())
        })
    };
    let found: Vec<_> = inner.iter().filter(is_named).cloned().collect();
    if !found.is_empty() || depth == 1 {
        return found;
    }
    inner.iter().flat_map(|path| find(path, name, depth - 1)).collect()
}

/// Verifies a log's checksums, hash chain and segment seals. Stops at the first command whose sequence number
/// and timestamp `wanted` rejects.
fn check(
    files: Files<'_>,
    directory: &Path,
    cluster: u64,
    wanted: &dyn Fn(Seq, Nanos) -> bool,
) -> anyhow::Result<SourceLog> {
    let (mut last, mut time, mut shortened) = (None, Nanos(0), None);
    let (before, damage) = read(files, directory, cluster, Stream::Frames, &mut |record| {
        let frame = Frame::read_verified(record.message)?;
        let (first, stamp) = (frame.header().first_seq(), frame.header().timestamp);
        if !wanted(record.position.seq, stamp) {
            let previous = last.unwrap_or(record.header.before);
            let end = (first.0..record.position.seq.0).map(Seq).take_while(|seq| wanted(*seq, stamp)).last();
            if let Some(bytes) = end.and_then(|end| frame.shortened(previous, end)) {
                (last, time) = (Some(Frame::read_verified(&bytes)?.position()), stamp);
                shortened = Some((previous, bytes));
            }
            return Ok(ControlFlow::Break(()));
        }
        (last, time) = (Some(record.position), stamp);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(SourceLog {
        directory: directory.into(),
        before,
        last: last.unwrap_or(before),
        time,
        damage,
        shortened,
    })
}

/// Passes a journal's records to `each`. Returns the position before the first record, and a description of
/// the damage if the journal ends prematurely.
///
/// # Errors
/// `each` fails, the journal cannot be read, or a segment no longer matches the hash in its seal.
pub(super) fn read(
    files: Files<'_>,
    directory: &Path,
    cluster: u64,
    stream: Stream,
    each: &mut dyn FnMut(ScannedRecord<'_>) -> anyhow::Result<ControlFlow<()>>,
) -> anyhow::Result<(Position, Option<String>)> {
    let (extent, synced) = (Extent::read(directory), journal::read_watermark(directory));
    let seals = journal::read_seals(directory)?.seals;
    let (mut hasher, mut failure, mut before, mut is_ended) = (SegmentHasher::default(), None, None, false);
    let mut visit = |record: ScannedRecord<'_>| {
        let (first, number) = (record.header.first(), record.position.seq.0);
        before.get_or_insert(record.header.before);
        if record.offset == HEADER_LEN as u64 {
            hasher = SegmentHasher::new(record.form);
        }
        hasher.add(record.message);
        if let Ok(at) = seals.binary_search_by_key(&first, |seal| seal.first)
            && seals[at].last == number
        {
            let is_sealed = std::mem::take(&mut hasher).finish() == seals[at].hash;
            ensure!(is_sealed, "{} does not match its seal: it was rewritten", record.file.display());
        }
        each(record)
    };
    let expected = Expected { cluster: Some(cluster), stream: Some(stream) };
    let scanned = files.scan(directory, expected, &mut |record| {
        let flow = visit(record).unwrap_or_else(|error| {
            failure = Some(error);
            ControlFlow::Break(())
        });
        is_ended = flow.is_break();
        flow
    })?;
    if let Some(failure) = failure {
        return Err(failure);
    }
    match (scanned, before) {
        (Ok(scanned), _) if is_ended => Ok((scanned.before, None)),
        (Ok(scanned), _) => {
            let known = [seals.last().map(|seal| seal.last), extent.map(|extent| extent.last), synced]
                .into_iter()
                .flatten()
                .max();
            let lost = known.filter(|known| *known > scanned.last.seq.0).map(|known| {
                format!(
                    "{} went up to number {known}, and its segments end with {}",
                    directory.display(),
                    scanned.last.seq
                )
            });
            // A torn write after the last synced record is expected after a crash, and does not count as
            // damage.
            let is_torn = synced.is_some() && scanned.judge(synced, true).is_ok();
            let stop = scanned
                .stop
                .filter(|_| !is_torn)
                .map(|stop| format!("{}, number {}: {}", stop.file.display(), stop.number, stop.fault));
            Ok((scanned.before, stop.or(lost)))
        }
        (Err(error @ (JournalError::Header { .. } | JournalError::Short { .. })), Some(before)) => {
            Ok((before, Some(error.to_string())))
        }
        (Err(error), _) => Err(error).with_context(|| directory.display().to_string()),
    }
}
