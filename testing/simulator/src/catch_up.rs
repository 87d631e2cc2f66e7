//! What sequencers, gateways and loggers fetch beside the streams: a snapshot to begin with, the log in bulk,
//! archives included, and the events that clients have missed.

use crate::process::Process;
use crate::simulation::{PAUSE, SimEvent, Simulation};
use crate::trace;
use crate::workload::Workload;
use archive::{
    FetchStart, Fetched, FetchedReports, HistoryRequest, HistorySource, ReportRange, ReportSource,
    SnapshotMetadata,
};
use cluster::Role;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use wire::{Nanos, NodeId, Outbound, Position, Seq};

/// Frames in one part of a fetch.
const BATCH: usize = 256;
/// How long one part of a fetch takes, with a long tail.
const FETCH_DELAY: Nanos = Nanos::from_micros(300);
/// How long it takes to read a logger's journal of events, with a long tail.
const RECALL_DELAY: Nanos = Nanos::from_micros(400);
/// Frames in a segment of a log. Only whole segments are archived.
pub(crate) const SEGMENT: u64 = 32;

/// One part of the answer to a node's request.
#[derive(Debug)]
pub enum CatchUpItem {
    /// The state to begin with.
    Beginning(Box<SnapshotMetadata>),
    /// The next frame.
    Frame(Vec<u8>),
    /// Nothing follows.
    End,
    /// No log holds the position after which the node continues.
    Nothing,
}

#[derive(Debug, Default)]
struct CatchUpState {
    wanted: Option<HistoryRequest>,
    items: VecDeque<CatchUpItem>,
}

/// A node's request until the simulation takes it, and the answer until the node takes that. It ends with the
/// process.
#[derive(Clone, Debug, Default)]
pub struct CatchUpWork(Arc<Mutex<CatchUpState>>);

impl CatchUpWork {
    /// The node's port.
    #[must_use]
    pub fn source(&self) -> SimCatchUpSource {
        SimCatchUpSource { work: self.clone(), frame: None, over: Some(false) }
    }

    fn with<T>(&self, with: impl FnOnce(&mut CatchUpState) -> T) -> T {
        // A run has one thread, and nothing reads the state after a panic.
        with(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The node's new request, if it has made one.
    #[must_use]
    pub fn take_request(&self) -> Option<HistoryRequest> {
        self.with(|state| state.wanted.take())
    }

    /// Hands the node the next part of its answer.
    pub fn answer(&self, item: CatchUpItem) {
        self.with(|state| state.items.push_back(item));
    }
}

/// Gives a node what the simulation has fetched.
#[derive(Debug)]
pub struct SimCatchUpSource {
    work: CatchUpWork,
    frame: Option<Vec<u8>>,
    /// Set once the answer has ended; true if no log could be used.
    over: Option<bool>,
}

impl HistorySource for SimCatchUpSource {
    fn request(&mut self, wanted: HistoryRequest) {
        (self.frame, self.over) = (None, None);
        self.work.with(|state| *state = CatchUpState { wanted: Some(wanted), items: VecDeque::new() });
    }

    fn poll(&mut self) -> Fetched<'_> {
        if self.frame.is_none() && self.over.is_none() {
            match self.work.with(|state| state.items.pop_front()) {
                None => return Fetched::Pending,
                Some(CatchUpItem::Beginning(beginning)) => return Fetched::Snapshot(beginning),
                Some(CatchUpItem::Frame(frame)) => self.frame = Some(frame),
                Some(CatchUpItem::End) => self.over = Some(false),
                Some(CatchUpItem::Nothing) => self.over = Some(true),
            }
        }
        match (&self.frame, self.over) {
            (Some(frame), _) => Fetched::Frame(frame),
            (None, Some(true)) => Fetched::NotHeld,
            (None, _) => Fetched::End,
        }
    }

    fn advance(&mut self) {
        self.frame = None;
    }
}

/// A node's fetch in progress.
#[derive(Clone, Debug)]
pub(crate) struct CatchUpFetch {
    /// Its number among all fetches of the run: events of earlier ones are stale.
    nth: u64,
    wanted: HistoryRequest,
}

impl<W: Workload> Simulation<W> {
    /// Starts what a node has asked for in its last cycle.
    pub(crate) fn start_catch_up(&mut self, at: usize) {
        let Some(wanted) = self.hosts[at].background.catch_up.take_request() else { return };
        self.fetches += 1;
        self.hosts[at].catch_up_fetch = Some(CatchUpFetch { nth: self.fetches, wanted });
        trace::count("catch-up beside the stream");
        self.schedule_catch_up(at);
    }

    fn schedule_catch_up(&mut self, at: usize) {
        let Some(CatchUpFetch { nth, .. }) = self.hosts[at].catch_up_fetch else { return };
        let takes = self.snapshot_random.tailed(FETCH_DELAY).saturating_add(PAUSE);
        self.schedule(self.now.saturating_add(takes), SimEvent::CatchUp(at, nth));
    }

    /// Hands a node the next part of what it fetches.
    pub(crate) fn continue_catch_up(&mut self, at: usize, nth: u64) {
        let fetch = self.hosts[at].catch_up_fetch.take_if(|fetch| fetch.nth == nth);
        let Some(fetch) = fetch else { return };
        let work = self.hosts[at].background.catch_up.clone();
        trace::set_context(self.now, &self.hosts[at].name);
        let upto = fetch.wanted.upto;
        let after = match &fetch.wanted.start {
            FetchStart::NewestSnapshot => {
                Ok(self.send_beginning(at, Position::GENESIS, upto, &work).unwrap_or(Position::GENESIS))
            }
            FetchStart::FirstHeld(positions) => self.first_common(at, positions, upto),
            FetchStart::BehindOrSnapshot(position) => match self.first_common(at, &[*position], upto) {
                Err(CatchUpItem::Nothing) => {
                    self.send_beginning(at, *position, upto, &work).ok_or(CatchUpItem::Nothing)
                }
                found => found,
            },
        };
        let reached = after.and_then(|after| self.send_batch(at, after, upto, &work));
        match reached {
            Ok(reached) if reached != upto => {
                let wanted = HistoryRequest { start: FetchStart::FirstHeld(vec![reached]), upto };
                self.hosts[at].catch_up_fetch = Some(CatchUpFetch { nth, wanted });
                self.schedule_catch_up(at);
            }
            Ok(_) => work.answer(CatchUpItem::End),
            Err(end) => work.answer(end),
        }
        self.wake(at, 0, PAUSE);
    }

    /// The loggers that serve this host and hold `upto`.
    fn sources(&self, at: usize, upto: Position) -> impl Iterator<Item = usize> + use<'_, W> {
        self.loggers().into_iter().filter(move |logger| {
            *logger != at && self.is_served_by(*logger, at) && self.holds(*logger, upto)
        })
    }

    fn holds(&self, logger: usize, position: Position) -> bool {
        self.disks[logger].as_ref().is_some_and(|disk| disk.frames.borrow().holds(position))
    }

    /// Sends the beginning of the newest snapshot after a position in the history of `upto`, and gives where
    /// it was taken.
    fn send_beginning(
        &self,
        at: usize,
        behind: Position,
        upto: Position,
        work: &CatchUpWork,
    ) -> Option<Position> {
        let mut offers: Vec<(Seq, usize)> = Vec::new();
        for logger in self.sources(at, upto) {
            offers.extend(self.hosts[logger].snapshot_files.upto(upto.seq).map(|seq| (seq, logger)));
        }
        offers.retain(|(seq, _)| *seq > behind.seq);
        offers.sort_by_key(|(seq, _)| std::cmp::Reverse(*seq));
        for (seq, logger) in offers {
            let Some(bytes) = self.hosts[logger].snapshot_files.get(seq) else { continue };
            let name = &self.hosts[logger].name;
            match SnapshotMetadata::read(&bytes[..]) {
                Ok(beginning) if self.holds(logger, beginning.info().position) => {
                    let position = beginning.info().position;
                    trace::count(match self.hosts[at].role {
                        Role::Gateway => "gateway begun with a snapshot",
                        _ => "sequencer begun with a snapshot",
                    });
                    trace::log(format_args!("begins with snapshot {position} of {name}"));
                    work.answer(CatchUpItem::Beginning(Box::new(beginning)));
                    return Some(position);
                }
                Ok(_) => trace::log(format_args!("the log of {name} does not hold snapshot {seq}")),
                Err(fault) => {
                    trace::count("damaged snapshot passed over");
                    trace::log(format_args!("cannot begin with snapshot {seq} of {name}: {fault}"));
                }
            }
        }
        None
    }

    /// The first of these positions that a logger's history of `upto` holds; otherwise how the fetch ends.
    fn first_common(
        &self,
        at: usize,
        positions: &[Position],
        upto: Position,
    ) -> Result<Position, CatchUpItem> {
        let mut asked = false;
        for logger in self.sources(at, upto) {
            asked = true;
            if let Some(position) = positions.iter().find(|position| self.holds(logger, **position)) {
                return Ok(*position);
            }
        }
        Err(if asked { CatchUpItem::Nothing } else { CatchUpItem::End })
    }

    /// Sends the next frames after a position, and gives the position of the last one.
    fn send_batch(
        &self,
        at: usize,
        after: Position,
        upto: Position,
        work: &CatchUpWork,
    ) -> Result<Position, CatchUpItem> {
        let first_damaged = |logger: usize| {
            let log = self.disks[logger].as_ref()?.frames.borrow();
            log.damaged.range(after.seq.0 as usize..).next().map(|(at, _)| *at)
        };
        let is_usable = |logger: &usize| {
            self.holds(*logger, after) && first_damaged(*logger) != Some(after.seq.0 as usize)
        };
        let Some(source) = self.sources(at, upto).find(is_usable) else {
            // Damage is no reason to take a frame for absent.
            let gone = self.sources(at, upto).next().is_some()
                && !self.sources(at, upto).any(|logger| self.holds(logger, after));
            return Err(if gone { CatchUpItem::Nothing } else { CatchUpItem::End });
        };
        let log = self.disks[source].as_ref().ok_or(CatchUpItem::End)?.frames.borrow();
        // Both are within the log.
        let (from, to) = (after.seq.0 as usize, (upto.seq.0 as usize).min(after.seq.0 as usize + BATCH));
        let to = to.min(first_damaged(source).unwrap_or(to));
        log.records(from..to).iter().for_each(|frame| work.answer(CatchUpItem::Frame(frame.to_vec())));
        let reached = if from < to { log.extent_of(to - 1).end } else { to };
        log.position_of(upto.seq.min(Seq(reached as u64))).ok_or(CatchUpItem::End)
    }

    /// Archives the synced part of a logger's log that lies before the oldest snapshot it keeps.
    pub(crate) fn archive(&mut self, logger: usize) {
        let keep = self.configuration.snapshot.keep;
        let files = &self.hosts[logger].snapshot_files;
        let kept: Vec<Seq> = files.upto(Seq(u64::MAX)).collect();
        let oldest = kept.len().checked_sub(keep).and_then(|nth| files.get(kept[nth]));
        let Some(position) =
            oldest.and_then(|bytes| Some(SnapshotMetadata::read(&bytes[..]).ok()?.info().position))
        else {
            return;
        };
        if !self.plan.archives || !self.holds(logger, position) {
            return;
        }
        if let Some(disk) = &self.disks[logger] {
            let mut frames = disk.frames.borrow_mut();
            let upto = (position.seq.0 - 1).min(frames.synced() as u64) / SEGMENT * SEGMENT;
            if frames.archive(upto) {
                trace::count("log archived");
                trace::log(format_args!("{} has archived its frames up to {upto}", self.hosts[logger].name));
            }
        }
    }
}

#[derive(Debug, Default)]
struct PendingRecalls {
    allowed: Vec<NodeId>,
    /// Each with the last number that its events can have.
    wanted: Vec<(ReportRange, Outbound)>,
    found: VecDeque<FetchedReports>,
    /// Whether a [`SimEvent::Recall`] is scheduled.
    scheduled: bool,
}

/// A gateway's requests for events that its clients have missed, and the answers. It ends with the process.
#[derive(Clone, Debug, Default)]
pub struct RecallWork(Arc<Mutex<PendingRecalls>>);

impl RecallWork {
    fn with<T>(&self, with: impl FnOnce(&mut PendingRecalls) -> T) -> T {
        // A run has one thread, and nothing reads the state after a panic.
        with(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl ReportSource for RecallWork {
    fn allow_only(&mut self, loggers: Vec<NodeId>) {
        self.with(|pending| pending.allowed = loggers);
    }

    fn request(&mut self, wanted: ReportRange, upto: Outbound) {
        self.with(|pending| pending.wanted.push((wanted, upto)));
    }

    fn poll(&mut self) -> Option<FetchedReports> {
        self.with(|pending| pending.found.pop_front())
    }
}

impl<W: Workload> Simulation<W> {
    /// Schedules the reading of what a gateway has asked for, unless it is scheduled already.
    pub(crate) fn schedule_recall(&mut self, at: usize) {
        let begins = self.hosts[at].background.recall.with(|pending| {
            let begins = !pending.scheduled && !pending.wanted.is_empty();
            pending.scheduled |= begins;
            begins
        });
        if begins {
            let takes = self.snapshot_random.tailed(RECALL_DELAY).saturating_add(PAUSE);
            let starts = self.hosts[at].starts;
            self.schedule(self.now.saturating_add(takes), SimEvent::Recall(at, starts));
        }
    }

    /// Reads missed events from the journal of a logger that serves the gateway and has all of them. A
    /// request that no logger can answer yet is tried again.
    pub(crate) fn recall_events(&mut self, at: usize, starts: u64) {
        if self.hosts[at].starts != starts {
            return;
        }
        let recall = self.hosts[at].background.recall.clone();
        let wanted = recall.with(|pending| {
            pending.scheduled = false;
            std::mem::take(&mut pending.wanted)
        });
        let is_allowed = |logger: usize| {
            recall.with(|pending| pending.allowed.contains(&self.configuration.nodes[logger].id))
        };
        let loggers: Vec<usize> = self
            .loggers()
            .into_iter()
            .filter(|logger| self.is_served_by(*logger, at) && is_allowed(*logger))
            .collect();
        for (reports, upto) in wanted {
            let is_verified = |logger: &&usize| matches!(&self.hosts[**logger].process, Some(Process::Logger(node)) if node.event_epoch().is_some());
            let journals =
                loggers.iter().filter(is_verified).filter_map(|logger| self.disks[*logger].as_ref());
            let found = journals.map(|disk| disk.events.borrow()).find_map(|events| {
                (events.written().len() as u64 >= upto.0).then(|| {
                    let is_wanted = |bytes: &&std::rc::Rc<[u8]>| {
                        let (session, report) = wire::event::addressee(bytes);
                        session == reports.session && reports.behind < report && report <= reports.upto
                    };
                    let events = events.written().iter().filter(is_wanted);
                    events.flat_map(|bytes| bytes.iter().copied()).collect()
                })
            });
            recall.with(|pending| match found {
                Some(events) => {
                    trace::count("missed events looked for");
                    pending.found.push_back(FetchedReports { wanted: reports, events });
                }
                None => pending.wanted.push((reports, upto)),
            });
        }
        self.schedule_recall(at);
        self.wake(at, 0, PAUSE);
    }
}
