//! What loggers send over TCP: snapshots, the log, and events that clients have missed.

use crate::exchange::Core;
use archive::{
    FetchStart, Fetched, FetchedReports, HistoryRequest, HistorySource, ReportRange, ReportSource,
    SnapshotMetadata,
};
use std::collections::VecDeque;
use std::io::Cursor;
use std::sync::{Arc, Mutex};
use wire::{Event, Frame, Outbound, Position};

/// The log of the loggers, shared by every process that fetches from it.
#[derive(Clone, Debug, Default)]
pub(crate) struct LogSource(Arc<Mutex<Held>>);

#[derive(Debug, Default)]
struct Held {
    file: Option<Vec<u8>>,
    frames: Vec<Vec<u8>>,
    events: Vec<Vec<u8>>,
    /// The number of events at the beginning that retention has removed.
    removed: usize,
}

impl LogSource {
    /// Copies the whole log, and a snapshot of the engine.
    pub(crate) fn take_snapshot(&self, core: &Core) {
        let (_, to) = engine_state::snapshots::write_to(
            core.engine.machine(),
            &core.engine.checkpoint(),
            1,
            Cursor::new(Vec::new()),
        )
        .unwrap();
        let mut held = self.0.lock().unwrap();
        held.file = Some(to.into_inner());
        held.frames.clone_from(&core.frames);
    }

    /// Copies the log as it is now.
    pub(crate) fn take_log(&self, core: &Core) {
        self.0.lock().unwrap().frames.clone_from(&core.frames);
    }

    /// Copies the events as they are now.
    pub(crate) fn take_events(&self, core: &Core) {
        let mut held = self.0.lock().unwrap();
        let (kept, published) = (held.events.len(), core.events.len());
        if held.events.last() != kept.checked_sub(1).and_then(|last| core.events.get(last)) {
            held.events.clear();
        }
        let kept = held.events.len().min(published);
        held.events.extend_from_slice(&core.events[kept..]);
    }

    pub(crate) fn remove_events(&self) {
        let mut held = self.0.lock().unwrap();
        held.removed = held.events.len();
    }

    /// Opens a process's way to events that clients have missed.
    pub(crate) fn reports(&self) -> Box<dyn ReportSource> {
        Box::new(TestReportSource { log_source: self.clone(), wanted: Vec::new() })
    }

    /// Opens a process's way to the log.
    pub(crate) fn history(&self) -> Box<dyn HistorySource> {
        Box::new(TestHistorySource {
            log_source: self.clone(),
            found: VecDeque::new(),
            frame: None,
            is_over: true,
        })
    }
}

#[derive(Debug)]
struct TestReportSource {
    log_source: LogSource,
    wanted: Vec<(ReportRange, Outbound)>,
}

impl ReportSource for TestReportSource {
    fn allow_only(&mut self, _loggers: Vec<wire::NodeId>) {}

    fn request(&mut self, wanted: ReportRange, upto: Outbound) {
        self.wanted.push((wanted, upto));
    }

    fn poll(&mut self) -> Option<FetchedReports> {
        let held = self.log_source.0.lock().unwrap();
        let at = self.wanted.iter().position(|(_, upto)| upto.0 <= held.events.len() as u64)?;
        let (wanted, _) = self.wanted.swap_remove(at);
        let is_wanted = |bytes: &&Vec<u8>| {
            let header = *Event::read(bytes).unwrap().header();
            let report = header.report;
            wanted.session == header.recipient() && wanted.behind < report && report <= wanted.upto
        };
        let events = held.events.iter().skip(held.removed).filter(is_wanted).flatten().copied().collect();
        Some(FetchedReports { wanted, events })
    }
}

#[derive(Debug)]
enum HistoryItem {
    Snapshot(Box<SnapshotMetadata>),
    Frame(Vec<u8>),
}

#[derive(Debug)]
struct TestHistorySource {
    log_source: LogSource,
    found: VecDeque<HistoryItem>,
    frame: Option<Vec<u8>>,
    is_over: bool,
}

impl HistorySource for TestHistorySource {
    fn request(&mut self, HistoryRequest { start, upto }: HistoryRequest) {
        let held = self.log_source.0.lock().unwrap();
        let is_held = |position: &Position| match position.seq.0 {
            0 => *position == Position::GENESIS,
            _ => (held.frames.iter())
                .any(|frame| Frame::read(frame).unwrap().position_of(position.seq) == Some(*position)),
        };
        self.found.clear();
        (self.frame, self.is_over) = (None, false);
        if !is_held(&upto) {
            return;
        }
        let after = match start {
            FetchStart::FirstHeld(positions) => match positions.into_iter().find(is_held) {
                Some(position) => position,
                None => return,
            },
            FetchStart::BehindOrSnapshot(position) if is_held(&position) => position,
            FetchStart::BehindOrSnapshot(_) | FetchStart::NewestSnapshot => {
                let snapshot = held.file.as_deref().map(|file| SnapshotMetadata::read(file).unwrap());
                let snapshot = snapshot.filter(|snapshot| snapshot.info().position.seq <= upto.seq);
                let position =
                    snapshot.as_ref().map_or(Position::GENESIS, |snapshot| snapshot.info().position);
                self.found.extend(snapshot.map(|snapshot| HistoryItem::Snapshot(Box::new(snapshot))));
                position
            }
        };
        let is_wanted = |frame: &&Vec<u8>| {
            let frame = Frame::read(frame).unwrap();
            after.seq < frame.position().seq && frame.header().first_seq() <= upto.seq
        };
        self.found.extend(held.frames.iter().filter(is_wanted).cloned().map(HistoryItem::Frame));
    }

    fn poll(&mut self) -> Fetched<'_> {
        if self.frame.is_none() && !self.is_over {
            match self.found.pop_front() {
                None => self.is_over = true,
                Some(HistoryItem::Snapshot(snapshot)) => return Fetched::Snapshot(snapshot),
                Some(HistoryItem::Frame(frame)) => self.frame = Some(frame),
            }
        }
        self.frame.as_deref().map_or(Fetched::End, Fetched::Frame)
    }

    fn advance(&mut self) {
        self.frame = None;
    }
}
