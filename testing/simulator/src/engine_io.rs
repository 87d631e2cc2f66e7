//! What an engine leaves to other threads and processes: it fetches snapshots and the log, and has its own
//! snapshots written.
//!
//! [`BackgroundWork`] is shared between the engine's ports and the simulation, which plays those threads.

use crate::catch_up::{CatchUpWork, RecallWork};
use crate::history::Verdict;
use crate::process::{MATCHER, Process};
use crate::simulation::{PAUSE, SimEvent, Simulation};
use crate::workload::Workload;
use crate::{snapshots, trace};
use app::{Machine, Replica, ReplicaCheckpoint};
use cluster::Role;
use engine::node::SnapshotTaker;
use engine::{FetchStart, Fetched, HistoryRequest, HistorySource, SnapshotOutcome};
use std::collections::VecDeque;
use std::io::{self, Cursor};
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use wire::{Nanos, Outbound, Position, Seq};

/// Frames in one part of a fetch.
const BATCH: usize = 256;
/// How long one part of a fetch takes, with a long tail.
const FETCH_DELAY: Nanos = Nanos::from_micros(300);
/// How long a snapshot takes until it is on the disk, with a long tail.
const WRITE_DELAY: Nanos = Nanos::from_millis(5);
/// How long a snapshot takes to a logger, with a long tail.
const UPLOAD_DELAY: Nanos = Nanos::from_millis(8);

/// Why an engine fetches a state and the log after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FetchPurpose {
    /// To restore its own state.
    Restore = 0,
    /// To execute the log anew beside its own state, because two engines differ.
    DisputeReplay = 1,
}

impl FetchPurpose {
    /// Both of them.
    pub const ALL: [Self; 2] = [Self::Restore, Self::DisputeReplay];
}

/// What an engine asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchRequest {
    /// The position after which the frames begin; `None`: begin with a snapshot.
    pub after: Option<Position>,
    /// Begin with a snapshot if no log has the frames after `after`.
    pub or_snapshot: bool,
    /// The last position, which is committed.
    pub upto: Position,
}

/// One part of the answer to a [`FetchRequest`].
#[derive(Debug)]
pub enum FetchedItem<M> {
    /// The state to begin with.
    Snapshot(Box<Replica<M>>),
    /// The next frame.
    Frame(Vec<u8>),
    /// Nothing follows.
    End,
    /// No log holds what follows, although one holds the last position.
    NotHeld,
}

/// A request until the simulation takes it, and what was fetched until the engine takes that.
#[derive(Debug)]
struct FetchState<M> {
    request: Option<FetchRequest>,
    items: VecDeque<FetchedItem<M>>,
}

/// A snapshot that is being written.
#[derive(Debug)]
struct SnapshotDraft {
    at: Position,
    head: archive::SnapshotHead,
    bytes: Vec<u8>,
    /// The simulation has taken note of it.
    noted: bool,
    /// All of it is on the disk.
    written: bool,
    /// The engine has confirmed its position: the snapshot counts.
    confirmed: bool,
    abandoned: bool,
}

#[derive(Debug, Default)]
struct SnapshotDrafts {
    current: Option<SnapshotDraft>,
    finished: Vec<(Seq, Vec<u8>)>,
}

/// The background work of one process. It ends with the process.
#[derive(Debug)]
pub struct BackgroundWork<M> {
    /// By [`FetchPurpose`].
    fetches: [Arc<Mutex<FetchState<M>>>; 2],
    drafts: Arc<Mutex<SnapshotDrafts>>,
    /// The fetches of nodes that are no engines.
    pub(crate) catch_up: CatchUpWork,
    /// The events that a gateway's clients have missed.
    pub(crate) recall: RecallWork,
}

fn lock<T>(cell: &Mutex<T>) -> MutexGuard<'_, T> {
    // A run has one thread, and nothing reads the cell after a panic.
    cell.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<M> Clone for BackgroundWork<M> {
    fn clone(&self) -> Self {
        let Self { fetches, drafts, catch_up, recall } = self;
        Self {
            fetches: fetches.clone(),
            drafts: Arc::clone(drafts),
            catch_up: catch_up.clone(),
            recall: recall.clone(),
        }
    }
}

impl<M> Default for BackgroundWork<M> {
    fn default() -> Self {
        let fetches = FetchPurpose::ALL
            .map(|_| Arc::new(Mutex::new(FetchState { request: None, items: VecDeque::new() })));
        Self {
            fetches,
            drafts: Arc::default(),
            catch_up: CatchUpWork::default(),
            recall: RecallWork::default(),
        }
    }
}

impl<M> BackgroundWork<M> {
    /// The engine's port for fetches of this purpose.
    #[must_use]
    pub fn history_source(&self, purpose: FetchPurpose) -> SimHistorySource<M> {
        let state = Arc::clone(&self.fetches[purpose as usize]);
        SimHistorySource { state, next: None, ended: Some(false) }
    }

    /// The engine's port for writing snapshots.
    #[must_use]
    pub fn snapshot_writer(&self, cluster: u64) -> SimSnapshotWriter {
        SimSnapshotWriter { cluster, drafts: Arc::clone(&self.drafts) }
    }

    /// The engine's new request, if it has made one.
    #[must_use]
    pub fn take_request(&self, purpose: FetchPurpose) -> Option<FetchRequest> {
        lock(&self.fetches[purpose as usize]).request.take()
    }

    /// Hands the engine the next part of its answer.
    pub fn answer(&self, purpose: FetchPurpose, item: FetchedItem<M>) {
        lock(&self.fetches[purpose as usize]).items.push_back(item);
    }

    /// Whether the engine has begun a snapshot since the last call.
    #[must_use]
    pub fn take_begun(&self) -> bool {
        let mut drafts = lock(&self.drafts);
        drafts.current.as_mut().is_some_and(|draft| !std::mem::replace(&mut draft.noted, true))
    }

    /// All of the current snapshot is on the disk.
    pub fn finish_snapshot(&self) {
        if let Some(draft) = &mut lock(&self.drafts).current {
            draft.written = true;
        }
    }

    /// The snapshots that were written and confirmed since the last call.
    #[must_use]
    pub fn take_finished(&self) -> Vec<(Seq, Vec<u8>)> {
        std::mem::take(&mut lock(&self.drafts).finished)
    }
}

/// Gives an engine what the simulation has fetched.
#[derive(Debug)]
pub struct SimHistorySource<M> {
    state: Arc<Mutex<FetchState<M>>>,
    next: Option<Vec<u8>>,
    /// Set once the answer has ended; true if no log holds what follows.
    ended: Option<bool>,
}

impl<M: Machine> HistorySource<Replica<M>> for SimHistorySource<M> {
    fn request(&mut self, HistoryRequest { start: since, upto }: HistoryRequest) {
        let (after, or_snapshot) = match since {
            FetchStart::NewestSnapshot => (None, false),
            FetchStart::BehindOrSnapshot(position) => (Some(position), true),
            FetchStart::FirstHeld(positions) => (positions.first().copied(), false),
        };
        (self.next, self.ended) = (None, None);
        let request = Some(FetchRequest { after, or_snapshot, upto });
        *lock(&self.state) = FetchState { request, items: VecDeque::new() };
    }

    fn poll(&mut self) -> Fetched<'_, M> {
        if self.next.is_none() && self.ended.is_none() {
            match lock(&self.state).items.pop_front() {
                None => return Fetched::Pending,
                Some(FetchedItem::Snapshot(replica)) => return Fetched::Snapshot(replica),
                Some(FetchedItem::Frame(frame)) => self.next = Some(frame),
                Some(FetchedItem::End) => self.ended = Some(false),
                Some(FetchedItem::NotHeld) => self.ended = Some(true),
            }
        }
        match (&self.next, self.ended) {
            (Some(frame), _) => Fetched::Frame(frame),
            (None, Some(true)) => Fetched::NotHeld,
            (None, _) => Fetched::End,
        }
    }

    fn advance(&mut self) {
        self.next = None;
    }
}

/// Writes the real bytes at once. They count as written when the simulation says so.
#[derive(Debug)]
pub struct SimSnapshotWriter {
    cluster: u64,
    drafts: Arc<Mutex<SnapshotDrafts>>,
}

impl<M: Machine> SnapshotTaker<M> for SimSnapshotWriter {
    fn begin(&mut self, machine: &M, at: &ReplicaCheckpoint) -> io::Result<()> {
        let mut drafts = lock(&self.drafts);
        if drafts.current.is_some() {
            return Err(io::Error::other("another snapshot is being written"));
        }
        let (head, to) =
            engine::snapshot::snapshots::write_to(machine, at, self.cluster, Cursor::new(Vec::new()))?;
        drafts.current = Some(SnapshotDraft {
            at: at.position,
            head,
            bytes: to.into_inner(),
            noted: false,
            written: false,
            confirmed: false,
            abandoned: false,
        });
        Ok(())
    }

    fn at(&self) -> Option<Position> {
        lock(&self.drafts).current.as_ref().map(|draft| draft.at)
    }

    fn show(&mut self) {
        if let Some(draft) = &mut lock(&self.drafts).current {
            draft.confirmed = true;
        }
    }

    fn give_up(&mut self) {
        if let Some(draft) = &mut lock(&self.drafts).current {
            draft.abandoned = true;
        }
    }

    fn poll(&mut self) -> Option<SnapshotOutcome> {
        let mut drafts = lock(&self.drafts);
        let SnapshotDraft { at, head, bytes, abandoned, .. } =
            drafts.current.take_if(|draft| draft.abandoned || draft.written && draft.confirmed)?;
        if abandoned {
            return Some(SnapshotOutcome { at, kept: Err("it was given up".to_owned()) });
        }
        drafts.finished.push((at.seq, bytes));
        Some(SnapshotOutcome { at, kept: Ok(head) })
    }
}

/// A fetch in progress.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EngineFetch {
    /// Its number among all fetches of the run: events of earlier ones are stale.
    nth: u64,
    request: FetchRequest,
    /// Whether this process has executed frames before, and so gives up its state for a snapshot.
    is_rebuild: bool,
}

impl<W: Workload> Simulation<W> {
    /// Starts what an engine has asked for in its last cycle.
    pub(crate) fn start_engine_io(&mut self, at: usize) {
        if self.hosts[at].role != Role::Engine {
            return;
        }
        let (background, starts) = (self.hosts[at].background.clone(), self.hosts[at].starts);
        // The matching thread drops the former state in its next cycle.
        let is_rebuild = matches!(&self.hosts[at].process, Some(Process::Engine(node)) if node.matcher.position() != Position::GENESIS);
        for purpose in FetchPurpose::ALL {
            if let Some(request) = background.take_request(purpose) {
                self.fetches += 1;
                self.hosts[at].engine_fetches[purpose as usize] =
                    Some(EngineFetch { nth: self.fetches, request, is_rebuild });
                self.schedule_engine_fetch(at, purpose);
            }
        }
        if background.take_begun() {
            let takes = self.snapshot_random.tailed(WRITE_DELAY);
            self.schedule(self.now.saturating_add(takes), SimEvent::SnapshotWritten(at, starts));
        }
        for (seq, bytes) in background.take_finished() {
            self.hosts[at].snapshot_files.put(seq, bytes.into(), self.configuration.snapshot.keep);
            for logger in self.loggers() {
                let takes = self.snapshot_random.tailed(UPLOAD_DELAY);
                let uploaded = SimEvent::SnapshotUploaded(at, starts, logger, seq);
                self.schedule(self.now.saturating_add(takes), uploaded);
            }
        }
    }

    pub(crate) fn loggers(&self) -> Vec<usize> {
        (0..self.hosts.len()).filter(|at| self.hosts[*at].role == Role::Logger).collect()
    }

    fn schedule_engine_fetch(&mut self, at: usize, purpose: FetchPurpose) {
        let Some(fetch) = self.hosts[at].engine_fetches[purpose as usize] else { return };
        let takes = self.snapshot_random.tailed(FETCH_DELAY).saturating_add(PAUSE);
        self.schedule(self.now.saturating_add(takes), SimEvent::EngineFetch(at, purpose, fetch.nth));
    }

    pub(crate) fn finish_snapshot(&mut self, at: usize, starts: u64) {
        if self.hosts[at].starts == starts && self.hosts[at].process.is_some() {
            self.hosts[at].background.finish_snapshot();
            self.wake(at, MATCHER, PAUSE);
        }
    }

    /// A logger receives an engine's snapshot. It verifies the file before it keeps it.
    pub(crate) fn deliver_snapshot(&mut self, from: usize, starts: u64, logger: usize, seq: Seq) {
        let engine = &self.hosts[from];
        if engine.starts != starts || engine.process.is_none() || !self.is_served_by(logger, from) {
            return;
        }
        let Some(bytes) = engine.snapshot_files.get(seq) else { return };
        match snapshots::verify(&bytes) {
            Ok(_) => {
                self.hosts[logger].snapshot_files.put(seq, bytes, self.configuration.snapshot.keep);
                self.archive(logger);
            }
            Err(fault) => {
                trace::set_context(self.now, &self.hosts[logger].name);
                trace::log(format_args!("refuses snapshot {seq}: {fault}"));
            }
        }
    }

    /// Whether a logger runs and can exchange messages with this host.
    pub(crate) fn is_served_by(&self, logger: usize, at: usize) -> bool {
        let host = &self.hosts[logger];
        let network = self.network.borrow();
        host.process.is_some()
            && host.frozen_until <= self.now
            && !network.is_cut(at, logger)
            && !network.is_cut(logger, at)
    }

    /// Hands an engine the next part of what it fetches.
    pub(crate) fn continue_engine_fetch(&mut self, at: usize, purpose: FetchPurpose, nth: u64) -> Verdict {
        let fetch = self.hosts[at].engine_fetches[purpose as usize];
        let Some(fetch) = fetch.filter(|fetch| fetch.nth == nth) else { return Ok(()) };
        let FetchRequest { after, or_snapshot, upto } = fetch.request;
        let is_gone = or_snapshot && after.is_some_and(|after| self.is_moved_away(at, after.seq, upto));
        let background = self.hosts[at].background.clone();
        trace::set_context(self.now, &self.hosts[at].name);
        let reached = if let Some(after) = after.filter(|_| !is_gone) {
            self.next_frames(at, after, upto).map(|(frames, reached)| {
                frames.into_iter().for_each(|frame| background.answer(purpose, FetchedItem::Frame(frame)));
                reached
            })
        } else {
            let restored = self.newest_usable_snapshot(at, purpose, upto, fetch.is_rebuild)?;
            let seq = restored.as_ref().map_or(Seq(0), |replica| replica.position().seq);
            restored
                .into_iter()
                .for_each(|replica| background.answer(purpose, FetchedItem::Snapshot(Box::new(replica))));
            Some(seq).filter(|seq| after.is_none_or(|after| *seq > after.seq))
        };
        let next = reached.filter(|seq| *seq < upto.seq).and_then(|seq| self.position_in_log(at, seq, upto));
        self.hosts[at].engine_fetches[purpose as usize] = next.map(|next| EngineFetch {
            request: FetchRequest { after: Some(next), or_snapshot: false, ..fetch.request },
            ..fetch
        });
        if next.is_none() {
            let last = reached.or(after.map(|after| after.seq)).unwrap_or_default();
            let is_gone = self.is_moved_away(at, last, upto);
            background.answer(purpose, if is_gone { FetchedItem::NotHeld } else { FetchedItem::End });
        }
        self.schedule_engine_fetch(at, purpose);
        self.wake(at, 0, PAUSE);
        Ok(())
    }

    /// The position of a frame in the log of a logger that serves this host and holds `upto`.
    fn position_in_log(&self, at: usize, seq: Seq, upto: Position) -> Option<Position> {
        self.loggers().into_iter().filter(|logger| self.is_served_by(*logger, at)).find_map(|logger| {
            let log = self.disks[logger].as_ref()?.frames.borrow();
            let position = log.holds(upto).then(|| log.position_of(seq))?;
            position.filter(|position| log.holds(*position))
        })
    }

    /// Whether loggers serve this host and hold `upto`, but none has the frames after `after` any more.
    fn is_moved_away(&self, at: usize, after: Seq, upto: Position) -> bool {
        self.position_in_log(at, upto.seq, upto).is_some() && self.position_in_log(at, after, upto).is_none()
    }

    /// The last event that a logger which serves this host has synced.
    fn last_synced_event(&self, at: usize) -> Outbound {
        let loggers = self.loggers().into_iter().filter(|logger| self.is_served_by(*logger, at));
        let synced = loggers.filter_map(|logger| Some(self.disks[logger].as_ref()?.events.borrow().synced()));
        Outbound(synced.max().unwrap_or(0) as u64)
    }

    /// The first frames between two positions, from a logger whose log holds both, and the last requested
    /// command in them.
    fn next_frames(&self, at: usize, after: Position, upto: Position) -> Option<(Vec<Vec<u8>>, Seq)> {
        self.loggers().into_iter().filter(|logger| self.is_served_by(*logger, at)).find_map(|logger| {
            let log = self.disks[logger].as_ref()?.frames.borrow();
            if !log.holds(after) || !log.holds(upto) || after.seq >= upto.seq {
                return None;
            }
            // Both are within the log.
            let (from, to) = (after.seq.0 as usize, upto.seq.0 as usize);
            let to = to.min(log.extent_of(to.min(from + BATCH) - 1).end);
            Some((log.records(from..to).iter().map(|frame| frame.to_vec()).collect(), Seq(to as u64)))
        })
    }

    /// The newest snapshot that an engine can restore, in the order in which the engine's binary looks for
    /// it: its own file before a logger's file of the same position.
    fn newest_usable_snapshot(
        &mut self,
        at: usize,
        purpose: FetchPurpose,
        upto: Position,
        is_rebuild: bool,
    ) -> Result<Option<Replica<W::Machine>>, crate::Violation> {
        let mut offers: Vec<(Seq, usize)> =
            self.hosts[at].snapshot_files.upto(upto.seq).map(|seq| (seq, at)).collect();
        for logger in self.loggers().into_iter().filter(|logger| self.is_served_by(*logger, at)) {
            offers.extend(self.hosts[logger].snapshot_files.upto(upto.seq).map(|seq| (seq, logger)));
        }
        offers.sort_by_key(|(seq, from)| (std::cmp::Reverse(*seq), *from != at));
        let (limits, cluster) = (W::config(&self.configuration), self.configuration.cluster_id());
        for (seq, from) in offers {
            let Some(bytes) = self.hosts[from].snapshot_files.get(seq) else { continue };
            let read = snapshots::verify(&bytes).map_err(|fault| fault.to_string());
            let read = read.and_then(|head| {
                if from != at {
                    self.hosts[at].snapshot_files.put(
                        seq,
                        Rc::clone(&bytes),
                        self.configuration.snapshot.keep,
                    );
                }
                let replica = snapshots::read(&bytes, &limits, cluster).map_err(|unfit| unfit.to_string())?;
                Ok((head.info.position, replica))
            });
            let (position, replica) = match read {
                Ok(read) => read,
                Err(fault) => {
                    trace::count("damaged snapshot passed over");
                    trace::log(format_args!(
                        "cannot begin with snapshot {seq} of {}: {fault}",
                        self.hosts[from].name
                    ));
                    continue;
                }
            };
            if self.position_in_log(at, seq, upto) != Some(position) {
                trace::log(format_args!("no log holds the position of snapshot {position}"));
                continue;
            }
            let next = replica.outbound();
            if purpose == FetchPurpose::Restore && self.last_synced_event(at).next() < next {
                trace::log(format_args!(
                    "no logger keeps the events before {next}, which snapshot {position} needs"
                ));
                continue;
            }
            trace::count(match purpose {
                FetchPurpose::Restore if is_rebuild => "rebuilt from a snapshot",
                FetchPurpose::Restore => "engine begun with a snapshot",
                FetchPurpose::DisputeReplay => "dispute replay begun with a snapshot",
            });
            trace::log(format_args!(
                "begins with snapshot {position} of {}, next event {next}",
                self.hosts[from].name
            ));
            if self.plan.recovery.is_some() {
                // The checks began anew at the loss, and this may be the first claim since.
                self.checker.claim(at, &self.hosts[at].name, replica.position(), &self.disks)?;
            }
            self.checker.check_restored(&self.hosts[at].name, &replica)?;
            return Ok(Some(replica));
        }
        Ok(None)
    }

    /// Damages one snapshot file of a host.
    pub(crate) fn corrupt_snapshot(&mut self, at: usize) {
        if let Some(seq) = self.hosts[at].snapshot_files.corrupt_one(&mut self.snapshot_random) {
            trace::count("snapshot damaged");
            trace::log(format_args!("snapshot {seq} of {} is damaged", self.hosts[at].name));
        }
    }
}
