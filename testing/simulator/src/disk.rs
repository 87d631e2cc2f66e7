//! The disk of a logger. What was written survives the process; what was synced survives a power cut.

use crate::commit_thread::CommitThread;
use crate::random::Random;
use crate::simulation::{PAUSE, SimEvent, Simulation};
use crate::trace;
use crate::workload::Workload;
use journal::JournalError;
use logger::{DurableState, Extent, Log, Overruled, PromiseStore, Unsynced};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::rc::Rc;
use wire::{Event, Frame, Nanos, Position, Seq};

/// The records of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// Stamped frames. Each continues the chain of the one before.
    Frames,
    /// Events, numbered without gaps.
    Events,
}

/// A log on a disk. It outlives the processes that open it.
#[derive(Clone, Debug)]
pub struct StoredLog {
    content: Content,
    /// The records that a reader sees, by sequence number: a shared frame is there once for each of its
    /// commands. Some may be in the page cache only.
    written: Vec<Rc<[u8]>>,
    /// The number of records that are certainly on the disk.
    synced: usize,
    /// The number of records at the beginning that are archived. A process does not have them at hand.
    archived: usize,
    /// The number of archived records that were moved to another disk. No reader has them.
    moved_away: usize,
    /// Truncations so far. A sync counts only if the log was not truncated since it began.
    generation: u64,
    /// The next sync fails.
    pub fails: bool,
    /// The first record that a failed sync has not written, though the page cache has it and takes it for
    /// written.
    missing: Option<usize>,
    /// Records with a changed bit, by index, as a reader sees them. They are leaked, so that an open log can lend them.
    pub(crate) damaged: BTreeMap<usize, &'static [u8]>,
    /// Appends fail for lack of room.
    pub full: bool,
}

/// A sync in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyncInProgress {
    generation: u64,
    upto: usize,
}

impl StoredLog {
    fn new(content: Content) -> Self {
        Self {
            content,
            written: Vec::new(),
            synced: 0,
            archived: 0,
            moved_away: 0,
            generation: 0,
            fails: false,
            missing: None,
            damaged: BTreeMap::new(),
            full: false,
        }
    }

    /// Drops the page cache after a failed sync: what the sync has not written is lost.
    fn evict(&mut self) {
        if let Some(missing) = self.missing {
            self.written.truncate(missing);
        }
    }

    /// A process that opens the log writes again what a failed sync has not written.
    fn write_again(&mut self) {
        self.missing = None;
    }

    /// The record of each sequence number that a reader sees.
    #[must_use]
    pub fn written(&self) -> &[Rc<[u8]>] {
        &self.written
    }

    /// The records that cover these indexes of [`StoredLog::written`], each once.
    #[must_use]
    pub fn records(&self, indexes: Range<usize>) -> Vec<Rc<[u8]>> {
        self.written[indexes].chunk_by(Rc::ptr_eq).map(|copies| Rc::clone(&copies[0])).collect()
    }

    /// The indexes of [`StoredLog::written`] that have the same record as `at`; none at the end of the log.
    #[must_use]
    pub fn extent_of(&self, at: usize) -> Range<usize> {
        let Some(record) = self.written.get(at) else { return at..at };
        let is_same = |other: &&Rc<[u8]>| Rc::ptr_eq(other, record);
        let (earlier, later) = self.written.split_at(at);
        at - earlier.iter().rev().take_while(is_same).count()..at + later.iter().take_while(is_same).count()
    }

    /// The number of records that are certainly on the disk.
    #[must_use]
    pub fn synced(&self) -> usize {
        self.synced
    }

    /// The index of the first damaged record.
    #[must_use]
    pub fn first_damaged(&self) -> Option<usize> {
        self.damaged.keys().next().copied()
    }

    /// Keeps so many records.
    pub(crate) fn truncate(&mut self, keep: usize) {
        assert_eq!(self.extent_of(keep).start, keep, "a log is never cut within a frame");
        if self.written[keep..].windows(2).any(|pair| Rc::ptr_eq(&pair[0], &pair[1])) {
            trace::count("shared frame truncated");
        }
        self.written.truncate(keep);
        self.damaged.retain(|at, _| *at < keep);
        self.synced = self.synced.min(keep);
        self.archived = self.archived.min(keep);
        self.generation += 1;
    }

    /// Archives the records up to this number. Returns whether more are archived than before.
    pub fn archive(&mut self, upto: u64) -> bool {
        let upto = usize::try_from(upto).unwrap_or(usize::MAX);
        assert!(upto <= self.synced, "only what is sealed, and so synced, is archived");
        let upto = self.extent_of(upto).start;
        let more = upto > self.archived;
        self.archived = self.archived.max(upto);
        more
    }

    /// Moves the archived records to another disk, or back.
    pub fn move_archive(&mut self, away: bool) {
        self.moved_away = if away { self.archived } else { 0 };
    }

    /// Whether a reader finds this position, and the frames behind it.
    #[must_use]
    pub fn holds(&self, position: Position) -> bool {
        position.seq.0 >= self.moved_away as u64 && self.position_of(position.seq) == Some(position)
    }

    /// The position of a frame, archived or not; [`Position::GENESIS`] for 0.
    #[must_use]
    pub fn position_of(&self, seq: Seq) -> Option<Position> {
        position_of(self.content, &self.written, seq.0)
    }

    /// The position of the last frame.
    #[must_use]
    pub fn last(&self) -> Position {
        self.position_of(Seq(self.written.len() as u64)).unwrap_or(Position::GENESIS)
    }

    /// Begins a sync of everything written, unless all of it is synced.
    #[must_use]
    pub fn begin_sync(&self) -> Option<SyncInProgress> {
        let upto = self.written.len();
        (upto > self.synced).then_some(SyncInProgress { generation: self.generation, upto })
    }

    /// Ends a sync. False if it has failed; the process must end then.
    pub fn end_sync(&mut self, syncing: SyncInProgress) -> bool {
        if std::mem::take(&mut self.fails) {
            self.missing = Some(self.synced);
            return false;
        }
        if syncing.generation == self.generation {
            self.synced = self.synced.max(syncing.upto);
        }
        true
    }

    /// The power fails. Unsynced records reach the disk in any order, so the log ends before the first that
    /// did not. Returns the number of lost records.
    pub fn cut_power(&mut self, random: &mut Random) -> usize {
        let before = self.written.len();
        self.evict();
        self.missing = None;
        let share = *random.pick(&[0, 500, 900, 990, 1000]);
        let survive = (self.synced..self.written.len()).take_while(|_| random.per_mille(share)).count();
        self.written.truncate(self.extent_of(self.synced + survive).start);
        self.synced = self.written.len();
        self.generation += 1;
        before - self.written.len()
    }
}

fn position_of(content: Content, records: &[Rc<[u8]>], number: u64) -> Option<Position> {
    if number == 0 {
        return Some(Position::GENESIS);
    }
    let bytes = records.get(usize::try_from(number).ok()? - 1)?;
    match content {
        Content::Frames => Frame::read_verified(bytes).ok()?.position_of(Seq(number)),
        Content::Events => Some(Position { seq: Seq(number), ..Position::GENESIS }),
    }
}

/// A log as one process has it open.
#[derive(Debug)]
pub struct SimLog {
    stored: Rc<RefCell<StoredLog>>,
    /// The records of `stored`, with archived ones.
    records: Vec<Rc<[u8]>>,
    content: Content,
    last: Position,
    bytes: u64,
}

impl SimLog {
    fn open(stored: &Rc<RefCell<StoredLog>>) -> Self {
        let (records, content) = {
            let stored = stored.borrow();
            (stored.written.clone(), stored.content)
        };
        let last = position_of(content, &records, records.len() as u64).unwrap_or(Position::GENESIS);
        Self { stored: Rc::clone(stored), records, content, last, bytes: 0 }
    }

    /// The position of this message, if it is the next one.
    fn position_of_message(&self, message: &[u8]) -> Option<Position> {
        match self.content {
            Content::Frames => {
                let frame = Frame::read(message).ok()?;
                frame.follows(self.last).then(|| frame.position())
            }
            Content::Events => {
                let event = Event::read(message).ok()?;
                let number = { event.header().outbound }.0;
                (number == self.next()).then_some(Position { seq: Seq(number), ..Position::GENESIS })
            }
        }
    }
}

fn io_error(doing: &'static str) -> JournalError {
    JournalError::Io { doing, path: PathBuf::from("simulated"), source: io::Error::other("the disk fails") }
}

impl Log for SimLog {
    fn append(&mut self, message: &[u8]) -> Result<(), JournalError> {
        if self.stored.borrow().full {
            return Err(JournalError::NoSpace { dir: PathBuf::from("simulated"), bytes: 1 });
        }
        let Some(position) = self.position_of_message(message) else {
            return Err(io_error("append what does not follow to"));
        };
        let record: Rc<[u8]> = message.into();
        for _ in self.last.seq.0..position.seq.0 {
            self.stored.borrow_mut().written.push(Rc::clone(&record));
            self.records.push(Rc::clone(&record));
        }
        self.last = position;
        self.bytes += message.len() as u64;
        Ok(())
    }

    fn get(&self, number: u64) -> Option<&[u8]> {
        let at = usize::try_from(number.checked_sub(1)?).ok()?;
        let is_at_hand = at >= self.stored.borrow().archived;
        let damaged = self.stored.borrow().damaged.get(&at).copied();
        damaged.or(self.records.get(at).map(|record| &**record)).filter(|_| is_at_hand)
    }

    fn first(&self) -> u64 {
        self.stored.borrow().archived as u64 + 1
    }

    fn next(&self) -> u64 {
        self.records.len() as u64 + 1
    }

    fn last_position(&self) -> Position {
        self.last
    }

    fn position_of(&self, number: u64) -> Option<Position> {
        let is_at_hand = number + 1 >= self.first();
        // As a journal, this does not check a record again.
        let damaged = self.stored.borrow().damaged.get(&(number as usize).wrapping_sub(1)).copied();
        let misread = damaged.and_then(|bytes| Some(Frame::read_verified(bytes).ok()?.position()));
        let misread = misread.map(|position| Position { seq: Seq(number), ..position });
        misread.or(position_of(self.content, &self.records, number)).filter(|_| is_at_hand)
    }

    fn synced(&self) -> u64 {
        self.stored.borrow().synced as u64
    }

    fn truncate_after(&mut self, number: u64) -> Result<(), JournalError> {
        let keep = usize::try_from(number).unwrap_or(usize::MAX);
        assert!(keep <= self.records.len(), "a log of {} cannot be cut behind {number}", self.records.len());
        let mut stored = self.stored.borrow_mut();
        assert!(keep >= stored.archived, "what is archived is committed, and {number} lies before its end");
        self.records.truncate(keep);
        stored.truncate(keep);
        self.last = position_of(self.content, &self.records, number).unwrap_or(Position::GENESIS);
        Ok(())
    }

    fn set_aside(&mut self, _: u64, overruled: Overruled) -> anyhow::Result<()> {
        trace::count(match overruled {
            Overruled::Knowingly => "records set aside after an accepted loss",
            Overruled::Unnoticed => "committed frames set aside, and reported",
        });
        Ok(())
    }

    fn sync_now(&mut self) -> Result<u64, JournalError> {
        let mut stored = self.stored.borrow_mut();
        if let Some(syncing) = stored.begin_sync()
            && !stored.end_sync(syncing)
        {
            return Err(io_error("sync"));
        }
        Ok(stored.synced as u64)
    }

    fn extent(&self) -> Extent {
        Extent { segments: 1, bytes: self.bytes }
    }
}

/// The file with a logger's promise and incarnation. It is always whole.
#[derive(Clone, Debug)]
pub struct SimPromiseStore {
    state: Rc<RefCell<DurableState>>,
}

impl PromiseStore for SimPromiseStore {
    fn load(&mut self) -> io::Result<DurableState> {
        Ok(*self.state.borrow())
    }

    fn save(&mut self, state: &DurableState) -> io::Result<()> {
        *self.state.borrow_mut() = *state;
        Ok(())
    }
}

/// Everything on a logger's disk.
#[derive(Debug)]
pub struct Disk {
    /// The write-ahead log.
    pub frames: Rc<RefCell<StoredLog>>,
    /// The journal of events.
    pub events: Rc<RefCell<StoredLog>>,
    state: Rc<RefCell<DurableState>>,
    /// What has become of the unsynced records of the last process.
    pub unsynced: Unsynced,
}

impl Default for Disk {
    fn default() -> Self {
        let stored = |content| Rc::new(RefCell::new(StoredLog::new(content)));
        Self {
            frames: stored(Content::Frames),
            events: stored(Content::Events),
            state: Rc::default(),
            unsynced: Unsynced::Intact,
        }
    }
}

impl Disk {
    /// Opens the log for a new process.
    #[must_use]
    pub fn open_frames(&self) -> SimLog {
        SimLog::open(&self.frames)
    }

    /// Opens the journal of events for a new process.
    #[must_use]
    pub fn open_events(&self) -> SimLog {
        SimLog::open(&self.events)
    }

    /// Opens the file with promise and incarnation.
    #[must_use]
    pub fn promise_store(&self) -> SimPromiseStore {
        SimPromiseStore { state: Rc::clone(&self.state) }
    }

    /// The promise and incarnation on the disk.
    #[must_use]
    pub fn durable_state(&self) -> DurableState {
        *self.state.borrow()
    }

    /// The process has ended after a failed sync. `evicts`: the page cache is dropped before the next process
    /// starts.
    pub fn fail_sync(&mut self, evicts: bool) {
        self.unsynced = Unsynced::Failed;
        if evicts {
            self.frames.borrow_mut().evict();
        }
    }

    /// A process has opened the disk.
    pub fn opened(&mut self) {
        self.unsynced = Unsynced::Intact;
        self.frames.borrow_mut().write_again();
    }

    /// The page cache is lost, with the host's power or with the mounted file system. Returns the number of
    /// lost frames.
    pub fn drop_cache(&mut self, random: &mut Random) -> usize {
        self.unsynced = Unsynced::Dropped;
        self.events.borrow_mut().cut_power(random);
        self.frames.borrow_mut().cut_power(random)
    }

    /// A snapshot of what is synced, as a hypervisor takes it. The host boots again when it is put back.
    #[must_use]
    pub fn image(&self) -> Self {
        let synced = |log: &Rc<RefCell<StoredLog>>| {
            let mut copy = log.borrow().clone();
            copy.truncate(copy.synced);
            Rc::new(RefCell::new(copy))
        };
        let state = Rc::new(RefCell::new(self.durable_state()));
        Self {
            frames: synced(&self.frames),
            events: synced(&self.events),
            state,
            unsynced: Unsynced::Dropped,
        }
    }

    /// Empties the disk.
    pub fn wipe(&mut self) {
        *self = Self::default();
    }
}

impl<W: Workload> Simulation<W> {
    fn stored_log(&self, at: usize, log: usize) -> Option<Rc<RefCell<StoredLog>>> {
        let disk = self.disks[at].as_ref()?;
        Some(Rc::clone(if log == Content::Frames as usize { &disk.frames } else { &disk.events }))
    }

    fn commit_thread(&mut self, at: usize, log: usize) -> Option<&mut CommitThread> {
        self.hosts[at].commit_thread.as_mut().filter(|_| log == Content::Frames as usize)
    }

    /// The sync thread of a logger looks whether there is something to sync.
    pub(crate) fn begin_sync(&mut self, at: usize, starts: u64) {
        if self.hosts[at].starts != starts || self.hosts[at].process.is_none() {
            return;
        }
        let timing = self.plan.disks;
        for log in 0..2 {
            let stored = self.stored_log(at, log);
            let Some(syncing) = stored.and_then(|stored| stored.borrow().begin_sync()) else { continue };
            if self.hosts[at].syncing[log].is_none() {
                self.hosts[at].syncing[log] = Some(syncing);
                self.commit_thread(at, log).into_iter().for_each(CommitThread::begin_sync);
                let takes = timing.sync.0 + self.random.tailed(timing.jitter).0;
                let takes = takes * self.hosts[at].disk_slowness;
                self.schedule(self.now.saturating_add(Nanos(takes)), SimEvent::SyncDone(at, starts, log));
            }
        }
        self.schedule(self.now.saturating_add(timing.every), SimEvent::SyncBegins(at, starts));
    }

    /// Ends a sync. A failed one ends the logger's process.
    pub(crate) fn finish_sync(&mut self, at: usize, starts: u64, log: usize) {
        if self.hosts[at].starts != starts || self.hosts[at].process.is_none() {
            return;
        }
        let syncing = self.hosts[at].syncing[log].take();
        let (Some(syncing), Some(stored)) = (syncing, self.stored_log(at, log)) else { return };
        // A failed sync costs the logger its vote.
        if stored.borrow().fails && !self.may_lose(at) {
            stored.borrow_mut().fails = false;
        }
        if stored.borrow_mut().end_sync(syncing) {
            let is_frozen = self.now < self.hosts[at].frozen_until;
            match self.commit_thread(at, log) {
                Some(thread) if !is_frozen => thread.finish_sync(Seq(stored.borrow().synced as u64)),
                _ => self.wake(at, 0, PAUSE),
            }
            return;
        }
        trace::set_context(self.now, &self.hosts[at].name);
        trace::log(format_args!("a sync failed: the process ends"));
        trace::count("sync failed");
        self.crash(at);
        let evicts = self.random.per_mille(500);
        if let Some(disk) = &mut self.disks[at] {
            disk.fail_sync(evicts);
        }
        let back = self.random.time(Nanos::from_millis(5), Nanos::from_millis(100));
        self.schedule(self.now.saturating_add(back), SimEvent::StartProcess(at, starts));
    }
}
