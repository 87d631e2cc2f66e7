//! Assigns records to files and schedules the writes, so that every record appears exactly once no matter
//! when the process crashes.
//!
//! The event stream is divided into consecutive *parts*. A part has one file per table, day and instrument
//! that has records, named after the part's first event number. While a part grows, its files are repeatedly
//! replaced by longer versions. The next part begins when this one has enough records or its day ends. As a
//! result:
//!
//! - Each record belongs to exactly one file, so rewriting a file cannot create a duplicate.
//! - A part's files are written only after all files of earlier parts. After a crash, only the newest part
//!   can be incomplete, and [`StoreProgress`] describes it.
//! - After a restart, the writer rebuilds the newest part from its first event and writes nothing until it
//!   has caught up with the existing files. So no visible record disappears, and no stale file is left behind
//!   by a shorter part.

use crate::contracts::{ContractChange, PaidTrade};
use crate::days::{TradingDay, TradingDays};
use crate::file::{self, EventRange};
use crate::long_ids::{LongIds, Strings};
use crate::records::{AttributedOrder, Record, Transfer};
use crate::table::{Row, TableData};
use bytes::Bytes;
use exchange_messages::calendar::Date;
use exchange_messages::event::RulesActivated;
use exchange_messages::{ExchangeRules, InstrumentId, Symbol};
use follower::EventPosition;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::ops::Bound;
use wire::{Event, Nanos, Outbound, Position};

/// The number of files encoded and written as one batch. This bounds memory use, and lets the reporter
/// process events between batches.
const FILES_PER_TASK: usize = 16;
/// The backpressure threshold: the reporter stops reading events while more than this many completed parts
/// wait to be written. A part is the set of report files for one range of events.
const MAX_WAITING_PARTS: usize = 2;
/// How long after the end of a day, by the wall clock, to assume that its last event has arrived.
const LAST_EVENT_DELAY: Nanos = Nanos(5 * Nanos::SECOND.0);

/// The tables built incrementally from events, as opposed to the end-of-day tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Table {
    /// Trades, with later corrections.
    Trades,
    /// Finished orders.
    Orders,
    /// Deposits, withdrawals and transfers of money or shares.
    Transfers,
    /// The changes of contracts' terms and states.
    Contracts,
}

impl Table {
    /// Every table built from events.
    pub const ALL: [Self; 4] = [Self::Trades, Self::Orders, Self::Transfers, Self::Contracts];

    /// The table's top-level folder name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Trades => "trades",
            Self::Orders => "orders",
            Self::Transfers => "transfers",
            Self::Contracts => "contracts",
        }
    }
}

/// A partition of the reports: one table, one day and, for trades and orders, one instrument.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Folder {
    pub(crate) table: Table,
    pub(crate) day: Date,
    pub(crate) symbol: Option<Symbol>,
}

/// Stands for the symbol in the folder of all contracts. A venue can have thousands, each with few rows, and a file
/// costs about as much as a hundred rows.
const ALL_CONTRACTS: &[u8] = b"_contracts";

/// The bytes of a symbol that are percent-encoded in a folder's name. Stored reports depend on this set.
const ESCAPED_IN_FOLDERS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

impl fmt::Display for Folder {
    /// Formats the folder as a Hive partition path. Orders without a symbol go to Hive's default partition.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { table, day, symbol } = self;
        write!(f, "{}/day={day}", table.name())?;
        match symbol {
            _ if matches!(table, Table::Transfers | Table::Contracts) => Ok(()),
            None => f.write_str("/symbol=__HIVE_DEFAULT_PARTITION__"),
            Some(symbol) => write!(f, "/symbol={}", percent_encode(symbol.as_bytes(), ESCAPED_IN_FOLDERS)),
        }
    }
}

/// The point up to which the report store has been written, as derived from its newest files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoreProgress {
    /// The trading day of the newest part (the set of files for the latest range of events). The part stays
    /// under this day even if the exchange's calendar has changed since.
    pub day: Option<Date>,
    /// The first event of the newest part, which is the set of files that may still grow. The files for all
    /// earlier events are complete.
    pub from: Outbound,
    /// The last event covered by any file of the newest part.
    pub upto: EventPosition,
}

impl Default for StoreProgress {
    /// An empty store.
    fn default() -> Self {
        Self { day: None, from: Outbound(1), upto: EventPosition::default() }
    }
}

impl StoreProgress {
    /// Derives the progress from the event ranges of the newest part's files, which belong to `day`. Returns
    /// `None` if there are no files.
    #[must_use]
    pub fn of(day: Option<Date>, newest: &[EventRange]) -> Option<Self> {
        let last = newest.iter().max_by_key(|range| range.upto.outbound)?;
        Some(Self { day, from: last.from, upto: last.upto })
    }
}

/// The stored reports contain an event that differs from the cluster's event with the same number, so the
/// histories have diverged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the reports include {written}, and the exchange has frame {found} in its place: committed frames were \
     given up by `lockstep recover` or a restore. Remove every file whose name is {from:020} from the reports, or move it aside, \
     and start the reporter again: it writes them again, and says so if earlier ones must be removed too",
    from = from.0
)]
pub struct OtherHistory {
    /// The first event of the newest part.
    pub from: Outbound,
    /// The last event that the store covers.
    pub written: EventPosition,
    /// The originating command of the cluster's event that has the same number as `written`, or else of its last event.
    pub found: Position,
}

/// A file that is written as a whole, replacing one of the same name.
#[derive(Clone, PartialEq, Eq)]
pub struct File {
    /// The path, with slashes.
    pub path: String,
    /// The content.
    pub bytes: Bytes,
}

impl fmt::Debug for File {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({} bytes)", self.path, self.bytes.len())
    }
}

/// A write for the caller to perform. Tasks must be completed in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// Write these files, in any order. Later tasks may contain more files of the same part.
    Files(Vec<File>),
    /// The day is over: write balances, positions and open orders.
    EndOfDay {
        /// The day.
        day: TradingDay,
        /// The last frame whose events were applied.
        upto: Position,
    },
}

/// A file's records in row form. With many small files, this takes less memory than keeping columns.
#[derive(Clone, Debug)]
pub(crate) enum FileRows {
    Trades(Vec<PaidTrade>),
    Orders(Vec<AttributedOrder>),
    Transfers(Vec<Transfer>),
    Contracts(Vec<ContractChange>),
}

impl FileRows {
    fn of(record: Record<'_>) -> Self {
        match record {
            Record::Trade(..) => Self::Trades(Vec::new()),
            Record::Order(_) => Self::Orders(Vec::new()),
            Record::Transfer(_) => Self::Transfers(Vec::new()),
            Record::Contract(_) => Self::Contracts(Vec::new()),
        }
    }

    fn push(&mut self, record: Record<'_>) {
        match (self, record) {
            (Self::Trades(rows), Record::Trade(&trade, payments)) => {
                rows.push(PaidTrade { trade, payments: payments.copied().map(Box::new) });
            }
            (Self::Orders(rows), Record::Order(row)) => rows.push(row.clone()),
            (Self::Transfers(rows), Record::Transfer(row)) => rows.push(row.clone()),
            (Self::Contracts(rows), Record::Contract(row)) => rows.push(row.clone()),
            _ => unreachable!("a file has the records of its table"),
        }
    }
}

impl GrowingFile {
    /// Encodes the rows as a Parquet file named after the first event of `range`.
    fn file(&self, folder: &Folder, range: EventRange) -> File {
        fn table<R: Row>(rows: &[R], strings: &Strings) -> TableData {
            let mut table = TableData::of::<R>().with_strings(strings.clone());
            rows.iter().for_each(|row| table.push(row));
            table
        }
        let table = match &self.rows {
            FileRows::Trades(rows) => table(rows, &self.strings),
            FileRows::Orders(rows) => table(rows, &self.strings),
            FileRows::Transfers(rows) => table(rows, &self.strings),
            FileRows::Contracts(rows) => table(rows, &self.strings),
        };
        let bytes = file::write(&table, range).expect("a table has the columns of its rows");
        File { path: format!("{folder}/{:020}.parquet", range.from.0), bytes: bytes.into() }
    }
}

/// A file of the current part, which is still accumulating rows in memory.
#[derive(Clone, Debug)]
pub(crate) struct GrowingFile {
    pub(crate) rows: FileRows,
    pub(crate) strings: Strings,
    /// Whether rows were added since the file was last written or queued for writing.
    pub(crate) changed: bool,
    /// Whether the file is queued for writing.
    pub(crate) requested: bool,
}

/// A queued write. It is encoded into a [`Task`] only on reaching the front of the queue, because encoded
/// files take a lot of memory.
#[derive(Clone, Debug)]
enum Work {
    /// Write the current part's files that are marked `requested`.
    PresentPart,
    /// Write the remaining files of a completed part, which covers this range of events.
    CompletePart(EventRange, VecDeque<(Folder, GrowingFile)>),
    EndOfDay {
        day: TradingDay,
        upto: Position,
    },
}

/// Selects the next batch of requested files in round-robin order, starting after `last`.
fn next_requested(files: &BTreeMap<Folder, GrowingFile>, last: Option<Folder>) -> Vec<Folder> {
    let behind = files.range((last.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
    let before = last.map(|last| files.range(..=last));
    let all = behind.chain(before.into_iter().flatten());
    all.filter(|(_, file)| file.requested).map(|(folder, _)| *folder).take(FILES_PER_TASK).collect()
}

/// Accumulates the rows of the current part and queues the writes to the store.
#[derive(Clone, Debug)]
pub struct PartWriter {
    cluster: u64,
    /// The number of rows after which a part is complete.
    rows_per_part: usize,
    pub(crate) written: StoreProgress,
    /// The store's progress as of the last completed task.
    pub(crate) newest: StoreProgress,
    /// What `newest` will be once the pending write task has completed.
    next: Option<StoreProgress>,
    /// The number of the first event in the part (the set of files) that is being built.
    pub(crate) from: Outbound,
    /// The last event that was applied.
    pub(crate) place: EventPosition,
    /// The timestamp of the last applied event.
    pub(crate) time: Nanos,
    days: TradingDays,
    pub(crate) day: Option<TradingDay>,
    /// The number of the last applied event at the time when `check_clock` queued the end-of-day reports.
    /// This stops the same reports from being queued again, by the clock or by the next day's first event.
    pub(crate) ended_at: Option<Outbound>,
    pub(crate) files: BTreeMap<Folder, GrowingFile>,
    /// The folder of the most recently encoded file. The next batch starts after it, in round-robin order, so
    /// that no file is starved when writes are requested faster than they complete.
    last_made: Option<Folder>,
    pub(crate) rows: usize,
    work: VecDeque<Work>,
    task: Option<Task>,
    pub(crate) long_ids: LongIds,
    /// It follows the rules version, so that a replay writes the same files.
    pub(crate) contracts_share_a_folder: bool,
}

impl PartWriter {
    /// Creates a writer that resumes from the store's progress `written`, with `rows_per_part` rows per part.
    #[must_use]
    pub fn new(cluster: u64, rows_per_part: usize, written: StoreProgress) -> Self {
        Self {
            cluster,
            rows_per_part,
            written,
            newest: written,
            next: None,
            from: written.from,
            place: EventPosition::default(),
            time: Nanos(0),
            days: TradingDays::default(),
            day: None,
            ended_at: None,
            files: BTreeMap::new(),
            last_made: None,
            rows: 0,
            work: VecDeque::new(),
            task: None,
            long_ids: LongIds::default(),
            contracts_share_a_folder: false,
        }
    }

    /// Uses the trading days of a calendar instead of UTC days.
    #[must_use]
    pub fn with_days(self, days: TradingDays) -> Self {
        Self { days, ..self }
    }

    /// Returns an event's trading day. Events already in the store keep their day, so a changed calendar
    /// affects only later ones. The day moves backwards only if the log's time was reset.
    fn day_of(&mut self, place: EventPosition, at: Nanos) -> TradingDay {
        let (StoreProgress { day: written, from, upto }, day) = (self.written, self.days.of(at));
        let is_reset = at < std::mem::replace(&mut self.time, at);
        match (written, self.day) {
            (Some(date), _) if (from..=upto.outbound).contains(&place.outbound) => TradingDay { date, ..day },
            (_, Some(before)) if before.date > day.date && place.outbound > from && !is_reset => before,
            _ => day,
        }
    }

    /// Starts processing an event. The caller then passes its records to [`Self::add`].
    ///
    /// # Errors
    /// The stored reports contain a different event with this number.
    pub fn begin(&mut self, event: &Event<'_>) -> Result<(), OtherHistory> {
        let (place, StoreProgress { from, upto, .. }) = (EventPosition::of(event), self.written);
        if place.outbound == upto.outbound && place != upto {
            return Err(OtherHistory { from, written: upto, found: place.cause });
        }
        self.contracts_share_a_folder |=
            event.body().is_some_and(|body: &RulesActivated| { body.rules }.contracts_share_a_folder());
        let day = self.day_of(place, event.header().timestamp);
        if let Some(before) = self.day.replace(day)
            && before.date != day.date
            && place.outbound > from
        {
            self.complete_part();
            if before.date < day.date && self.ended_at != Some(self.place.outbound) {
                self.push_work(Work::EndOfDay { day: before, upto: self.place.cause });
            }
        }
        self.place = place;
        Ok(())
    }

    /// The symbol in the name of an instrument's folder.
    fn folder_of(&self, instrument: InstrumentId, symbol: Option<Symbol>) -> Option<Symbol> {
        if self.contracts_share_a_folder && instrument.is_contract() {
            Symbol::new(ALL_CONTRACTS).ok()
        } else {
            symbol
        }
    }

    /// Adds a record of the current event.
    pub fn add(&mut self, record: Record<'_>) {
        let (table, symbol) = match record {
            Record::Trade(row, _) => (Table::Trades, self.folder_of(row.instrument, Some(row.symbol))),
            Record::Order(row) => (Table::Orders, self.folder_of(row.order.instrument, row.order.symbol)),
            Record::Transfer(_) => (Table::Transfers, None),
            Record::Contract(_) => (Table::Contracts, None),
        };
        let Some(day) = self.day.filter(|_| self.place.outbound >= self.from) else { return };
        let file = self.files.entry(Folder { table, day: day.date, symbol });
        let new = || GrowingFile {
            rows: FileRows::of(record),
            strings: Strings::new(),
            changed: true,
            requested: false,
        };
        let file = file.or_insert_with(new);
        file.rows.push(record);
        self.long_ids.copy(record, &mut file.strings);
        file.changed = true;
        self.rows += 1;
    }

    /// Finishes the current event, and completes the part if it has enough rows.
    pub fn end(&mut self) {
        if self.rows >= self.rows_per_part && self.is_past_written() {
            self.complete_part();
        }
    }

    fn is_past_written(&self) -> bool {
        self.place.outbound >= self.written.upto.outbound
    }

    /// Queues every file with new records for writing. After a restart, this does nothing until all events
    /// that the stored files cover have been applied again, so that no file is replaced by a shorter version.
    pub fn request_write(&mut self) {
        if !self.is_past_written() {
            return;
        }
        for file in self.files.values_mut().filter(|file| file.changed) {
            (file.changed, file.requested) = (false, true);
        }
        if !self.work.iter().any(|work| matches!(work, Work::PresentPart)) {
            self.push_work(Work::PresentPart);
        }
    }

    /// The events that the current part covers so far.
    fn range(&self) -> EventRange {
        EventRange { cluster: self.cluster, from: self.from, upto: self.place }
    }

    fn push_work(&mut self, work: Work) {
        self.work.push_back(work);
        self.prepare_task();
    }

    /// Encodes the next queued work into a task, unless a task is already pending.
    fn prepare_task(&mut self) {
        let range = self.range();
        while self.task.is_none()
            && let Some(work) = self.work.front_mut()
        {
            let (mut day, mut covered) = (None, range);
            let files: Vec<File> = match work {
                Work::EndOfDay { day, upto } => {
                    self.task = Some(Task::EndOfDay { day: *day, upto: *upto });
                    self.work.pop_front();
                    return;
                }
                Work::PresentPart => {
                    let next = next_requested(&self.files, self.last_made);
                    self.last_made = next.last().copied();
                    let make = |folder: Folder| {
                        let file = self.files.get_mut(&folder)?;
                        (file.changed, file.requested) = (false, false);
                        day = Some(folder.day);
                        Some(file.file(&folder, range))
                    };
                    next.into_iter().filter_map(make).collect()
                }
                Work::CompletePart(range, files) => {
                    covered = *range;
                    day = files.front().map(|(folder, _)| folder.day);
                    let next = files.drain(..files.len().min(FILES_PER_TASK));
                    next.map(|(folder, file)| file.file(&folder, *range)).collect()
                }
            };
            if files.is_empty() {
                self.work.pop_front();
            } else {
                // All records of a part belong to one day, and so do its files.
                self.next = Some(StoreProgress { day, from: covered.from, upto: covered.upto });
                self.task = Some(Task::Files(files));
            }
        }
    }

    /// Whether the write backlog is so large that the caller should stop applying events.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        let waiting = self.work.iter().filter(|work| matches!(work, Work::CompletePart(..)));
        waiting.count() > MAX_WAITING_PARTS
    }

    /// Completes this part. The next event begins another one.
    fn complete_part(&mut self) {
        // After a restart, the store may already have files of this part. Completing the part before the last
        // event that they cover would write some of their records again, into the next part.
        assert!(self.is_past_written(), "no part is shorter than what was written of it");
        let unwritten =
            std::mem::take(&mut self.files).into_iter().filter(|(_, file)| file.changed || file.requested);
        let unwritten = unwritten.collect();
        let range = self.range();
        self.rows = 0;
        self.from = self.place.outbound.next();
        // A queued `PresentPart` request was made for the part being completed, so replace it. If it stayed
        // in the queue, it would apply to the next part, whose files would then be written before this
        // part's.
        let waiting = self.work.iter().position(|work| matches!(work, Work::PresentPart));
        let complete = Work::CompletePart(range, unwritten);
        match waiting {
            Some(at) => self.work[at] = complete,
            None => self.work.push_back(complete),
        }
        self.prepare_task();
    }

    /// Ends the trading day once the wall clock has passed it, without waiting for the next day's first
    /// event. Call this only when caught up with the event stream.
    pub fn check_clock(&mut self, now: Nanos) {
        let last = self.place.outbound;
        let Some(day) = self.day.filter(|_| self.ended_at != Some(last) && self.is_past_written()) else {
            return;
        };
        if day.date < self.days.of(Nanos(now.0.saturating_sub(LAST_EVENT_DELAY.0))).date {
            self.request_write();
            self.push_work(Work::EndOfDay { day, upto: self.place.cause });
            self.ended_at = Some(last);
        }
    }

    /// The pending task. The same task is returned until [`Self::complete_task`] is called.
    #[must_use]
    pub fn next_task(&self) -> Option<&Task> {
        self.task.as_ref()
    }

    /// Confirms that the task is done.
    pub fn complete_task(&mut self) {
        self.newest = self.next.take().unwrap_or(self.newest);
        self.task = None;
        self.prepare_task();
    }

    /// Whether nothing waits to be written, so that the state can be saved.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.task.is_none() && self.work.is_empty()
    }

    /// The last event that was applied.
    #[must_use]
    pub fn place(&self) -> EventPosition {
        self.place
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn each_file_is_written_in_its_turn_though_all_are_requested_again_meanwhile() {
        let folder = |number: usize| Folder {
            table: Table::Orders,
            day: Date::of(Nanos(0)),
            symbol: Some(Symbol::new(format!("S{number}").as_bytes()).unwrap()),
        };
        let growing = || GrowingFile {
            rows: FileRows::Orders(Vec::new()),
            strings: Strings::new(),
            changed: false,
            requested: true,
        };
        let mut files: BTreeMap<_, _> = (0..5 * FILES_PER_TASK - 3).map(|n| (folder(n), growing())).collect();
        let (mut last, mut written) = (None, BTreeSet::new());
        for _ in 0..5 {
            let next = next_requested(&files, last);
            last = next.last().copied();
            written.extend(next);
        }
        assert_eq!(written.len(), files.len());
        files.values_mut().for_each(|file| file.requested = false);
        assert_eq!(next_requested(&files, last), []);
        files.values_mut().take(1).for_each(|file| file.requested = true);
        assert_eq!(next_requested(&files, last), [*files.keys().next().unwrap()]);
    }
}
