//! The loggers' history in memory, and a snapshot writer that records its calls.

use super::position;
use app::{Replica, ReplicaCheckpoint};
use archive::SnapshotReader;
use engine::node::SnapshotTaker;
use engine::{FetchStart, Fetched, HistoryRequest, HistorySource, SnapshotOutcome};
use engine_state::snapshots;
use exchange::{Exchange, Limits};
use std::collections::VecDeque;
use std::io::{self, Cursor};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use wire::{Position, Seq};

const CLUSTER: u64 = 5;

fn lock<T>(cell: &Mutex<T>) -> MutexGuard<'_, T> {
    cell.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The contents of the loggers' archive.
#[derive(Debug, Default)]
pub struct ArchiveContents {
    pub frames: Vec<Vec<u8>>,
    pub snapshots: Vec<(Position, Vec<u8>)>,
    /// All requests so far.
    pub requests: Vec<(Option<Position>, Position)>,
}

/// The loggers' archive. A clone shares the contents.
#[derive(Clone, Debug)]
pub struct Archive {
    limits: Limits,
    contents: Arc<Mutex<ArchiveContents>>,
}

impl Archive {
    pub fn new(limits: Limits) -> Self {
        Self { limits, contents: Arc::default() }
    }

    pub fn contents(&self) -> MutexGuard<'_, ArchiveContents> {
        lock(&self.contents)
    }

    /// Adds a snapshot of this replica.
    pub fn keep(&self, replica: &Replica<Exchange>) {
        let (_, bytes) =
            snapshots::write_to(replica.machine(), &replica.checkpoint(), CLUSTER, Cursor::new(Vec::new()))
                .expect("in memory");
        self.contents().snapshots.push((replica.position(), bytes.into_inner()));
    }

    /// A source of history for an engine.
    pub fn history(&self) -> Box<dyn HistorySource<Replica<Exchange>>> {
        Box::new(self.source())
    }

    /// A source of history from this archive.
    pub fn source(&self) -> ArchiveSource {
        ArchiveSource { archive: self.clone(), snapshot: None, frames: VecDeque::new() }
    }
}

#[derive(Debug)]
pub struct ArchiveSource {
    archive: Archive,
    snapshot: Option<Box<Replica<Exchange>>>,
    frames: VecDeque<Vec<u8>>,
}

impl HistorySource<Replica<Exchange>> for ArchiveSource {
    fn request(&mut self, HistoryRequest { start: since, upto }: HistoryRequest) {
        let after = match since {
            FetchStart::NewestSnapshot => None,
            FetchStart::BehindOrSnapshot(position) => Some(position),
            FetchStart::FirstHeld(positions) => positions.first().copied(),
        };
        let mut contents = lock(&self.archive.contents);
        contents.requests.push((after, upto));
        let newest = contents.snapshots.iter().filter(|(at, _)| after.is_none() && at.seq <= upto.seq);
        self.snapshot = newest.max_by_key(|(at, _)| at.seq).map(|(_, bytes)| {
            let snapshot = SnapshotReader::open(&bytes[..]).expect("whole");
            Box::new(snapshots::read(snapshot, &self.archive.limits, CLUSTER).expect("good"))
        });
        let begin = after.or(self.snapshot.as_ref().map(|replica| replica.position()));
        let begin = begin.map_or(Seq(0), |position| position.seq);
        let wanted = |bytes: &&Vec<u8>| (begin.next()..=upto.seq).contains(&position(bytes).seq);
        self.frames = contents.frames.iter().filter(wanted).cloned().collect();
    }

    fn poll(&mut self) -> Fetched<'_, Exchange> {
        match self.snapshot.take() {
            Some(replica) => Fetched::Snapshot(replica),
            None => self.frames.front().map_or(Fetched::End, |bytes| Fetched::Frame(bytes)),
        }
    }

    fn advance(&mut self) {
        self.frames.pop_front();
    }
}

/// The calls of a snapshot writer.
#[derive(Debug, Default)]
pub struct Drafts {
    pub at_hand: Option<Position>,
    pub shown: Vec<Position>,
    pub given_up: Vec<Position>,
}

/// Records its calls and writes nothing. A clone shares the records.
#[derive(Clone, Debug, Default)]
pub struct RecordingSnapshotWriter(Arc<Mutex<Drafts>>);

impl RecordingSnapshotWriter {
    pub fn drafts(&self) -> MutexGuard<'_, Drafts> {
        lock(&self.0)
    }
}

impl<M> SnapshotTaker<M> for RecordingSnapshotWriter {
    fn begin(&mut self, _: &M, at: &ReplicaCheckpoint) -> io::Result<()> {
        self.drafts().at_hand = Some(at.position);
        Ok(())
    }

    fn at(&self) -> Option<Position> {
        self.drafts().at_hand
    }

    fn show(&mut self) {
        let mut drafts = self.drafts();
        let at = drafts.at_hand.take();
        drafts.shown.extend(at);
    }

    fn give_up(&mut self) {
        let mut drafts = self.drafts();
        let at = drafts.at_hand.take();
        drafts.given_up.extend(at);
    }

    fn poll(&mut self) -> Option<SnapshotOutcome> {
        None
    }
}
