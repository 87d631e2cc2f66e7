//! Decides which file a record belongs to, when a file is complete, and what to write next. Every record is
//! in one file, once, wherever the process that writes them stops.
//!
//! The history is divided into consecutive *parts*. A part has one file for each table, day and instrument
//! with records, and each file is named after the number of the part's first event. While a part grows, its
//! files are written repeatedly, longer each time. The next part begins when this one has enough records or
//! its day is over. It follows that:
//!
//! - A record belongs to one file of one part. It can be written again, but never twice.
//! - No file of a part is written before all files of the earlier parts. If the writer dies, only the newest
//!   part can be incomplete, and [`StoreProgress`] describes it.
//! - The next writer begins at the first event of the newest part, and writes nothing until its files contain
//!   at least as much as the present ones. So no record that was readable disappears, and no file remains
//!   that a shorter part would not replace.

use crate::days::{TradingDay, TradingDays};
use crate::file::{self, EventRange};
use crate::long_ids::{LongIds, Strings};
use crate::records::{Order, Record, Trade, Transfer};
use crate::table::{Row, TableData};
use bytes::Bytes;
use follower::EventPosition;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::ops::Bound;
use wire::calendar::Date;
use wire::{Event, Nanos, Outbound, Position, Symbol};

/// Files that are made and written together. Making them takes memory, and the reporter receives events between two groups.
const FILES_PER_TASK: usize = 16;
/// Complete parts that wait for the store. With more, the reporter receives no events.
const MAX_WAITING_PARTS: usize = 2;
/// After the end of a day, the clock time until its last event has certainly arrived.
const LAST_EVENT_DELAY: Nanos = Nanos(5 * Nanos::SECOND.0);

/// The tables that grow with the events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Table {
    /// Trades, with later corrections.
    Trades,
    /// Finished orders.
    Orders,
    /// Deposits and withdrawals of money and shares.
    Transfers,
}

impl Table {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Trades, Self::Orders, Self::Transfers];

    /// The folder of its files.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Trades => "trades",
            Self::Orders => "orders",
            Self::Transfers => "transfers",
        }
    }
}

/// The folder for one table and day and, where the table has instruments, one of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Folder {
    pub(crate) table: Table,
    pub(crate) day: Date,
    pub(crate) symbol: Option<Symbol>,
}

impl fmt::Display for Folder {
    /// The folder in Hive partitioning, with its default partition for orders without a symbol.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { table, day, symbol } = self;
        write!(f, "{}/day={day}", table.name())?;
        match symbol {
            _ if *table == Table::Transfers => Ok(()),
            None => f.write_str("/symbol=__HIVE_DEFAULT_PARTITION__"),
            Some(symbol) => {
                f.write_str("/symbol=")?;
                symbol.as_bytes().iter().try_for_each(|byte| match byte {
                    b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.' => {
                        write!(f, "{}", char::from(*byte))
                    }
                    other => write!(f, "%{other:02X}"),
                })
            }
        }
    }
}

/// How far a store is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoreProgress {
    /// The day of the newest part. The part keeps this day even if the exchange's calendar has changed since.
    pub day: Option<Date>,
    /// The first event of the newest part. All earlier parts are complete.
    pub from: Outbound,
    /// The last event that any file of that part covers.
    pub upto: EventPosition,
}

impl Default for StoreProgress {
    /// An empty store.
    fn default() -> Self {
        Self { day: None, from: Outbound(1), upto: EventPosition::default() }
    }
}

impl StoreProgress {
    /// The progress according to the files of the newest part, which belongs to `day`; `None` if there are
    /// none.
    #[must_use]
    pub fn of(day: Option<Date>, newest: &[EventRange]) -> Option<Self> {
        let last = newest.iter().max_by_key(|range| range.upto.outbound)?;
        Some(Self { day, from: last.from, upto: last.upto })
    }
}

/// The store was written from another history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the reports include {written}, and the exchange has another event of that number (of frame {found}): committed frames were \
     given up after a power cut (`lockstep recover`). Remove every file whose name is {from:020} from the reports, or move it aside, \
     and start the reporter again: it writes them again, and says so if earlier ones must be removed too",
    from = from.0
)]
pub struct OtherHistory {
    /// The first event of the newest part.
    pub from: Outbound,
    /// The last event that the store covers.
    pub written: EventPosition,
    /// The frame that caused the exchange's event of that number.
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

/// A task. Tasks must be carried out in their order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// Write these files, in any order. There may be more of the same part.
    Files(Vec<File>),
    /// The day is over: write balances, positions and open orders.
    EndOfDay {
        /// The day.
        day: TradingDay,
        /// The last frame whose events were applied.
        upto: Position,
    },
}

/// The records of a file. They take less memory than columns while there are few in each of many files.
#[derive(Clone, Debug)]
pub(crate) enum FileRows {
    Trades(Vec<Trade>),
    Orders(Vec<Order>),
    Transfers(Vec<Transfer>),
}

impl FileRows {
    fn of(record: Record<'_>) -> Self {
        match record {
            Record::Trade(_) => Self::Trades(Vec::new()),
            Record::Order(_) => Self::Orders(Vec::new()),
            Record::Transfer(_) => Self::Transfers(Vec::new()),
        }
    }

    fn push(&mut self, record: Record<'_>) {
        match (self, record) {
            (Self::Trades(rows), Record::Trade(row)) => rows.push(*row),
            (Self::Orders(rows), Record::Order(row)) => rows.push(*row),
            (Self::Transfers(rows), Record::Transfer(row)) => rows.push(row.clone()),
            _ => unreachable!("a file has the records of its table"),
        }
    }
}

impl GrowingFile {
    /// Makes the file.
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
        };
        let bytes = file::write(&table, range).expect("a table has the columns of its rows");
        File { path: format!("{folder}/{:020}.parquet", range.from.0), bytes: bytes.into() }
    }
}

/// A file that still grows.
#[derive(Clone, Debug)]
pub(crate) struct GrowingFile {
    pub(crate) rows: FileRows,
    pub(crate) strings: Strings,
    /// Whether it has records that were not written and not requested.
    pub(crate) changed: bool,
    /// Whether it is to be written.
    pub(crate) requested: bool,
}

/// What is to be done. It becomes a [`Task`] only when it is next, since files take much memory.
#[derive(Clone, Debug)]
enum Work {
    /// The requested files of the present part.
    PresentPart,
    /// The last changes of a complete part, and the events that it covers.
    CompletePart(EventRange, VecDeque<(Folder, GrowingFile)>),
    EndOfDay {
        day: TradingDay,
        upto: Position,
    },
}

/// The next files that are to be written, first those behind `last`.
fn next_requested(files: &BTreeMap<Folder, GrowingFile>, last: Option<Folder>) -> Vec<Folder> {
    let behind = files.range((last.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
    let before = last.map(|last| files.range(..=last));
    let all = behind.chain(before.into_iter().flatten());
    all.filter(|(_, file)| file.requested).map(|(folder, _)| *folder).take(FILES_PER_TASK).collect()
}

/// The present part, and the tasks.
#[derive(Clone, Debug)]
pub struct PartWriter {
    cluster: u64,
    /// The number of rows after which a part is complete.
    rows_per_part: usize,
    pub(crate) written: StoreProgress,
    /// What the files of the store say since the last completed task.
    pub(crate) newest: StoreProgress,
    /// What they will say after the present one.
    next: Option<StoreProgress>,
    /// The first event of this part.
    pub(crate) from: Outbound,
    /// The last event that was applied.
    pub(crate) place: EventPosition,
    /// Its time.
    pub(crate) time: Nanos,
    days: TradingDays,
    pub(crate) day: Option<TradingDay>,
    /// The last event at the time when the clock showed that the day was over.
    pub(crate) ended_at: Option<Outbound>,
    pub(crate) files: BTreeMap<Folder, GrowingFile>,
    /// The last file of the present part that was made. The next ones come behind it, so that each is written in its turn, also if new
    /// requests come before all are.
    last_made: Option<Folder>,
    pub(crate) rows: usize,
    work: VecDeque<Work>,
    task: Option<Task>,
    pub(crate) long_ids: LongIds,
}

impl PartWriter {
    /// Continues a store, with `rows_per_part` rows in each part.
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
        }
    }

    /// Uses the trading days of a calendar instead of UTC days.
    #[must_use]
    pub fn with_days(self, days: TradingDays) -> Self {
        Self { days, ..self }
    }

    /// The trading day of an event. Days go back only with the time of the log: a calendar that an exchange receives later applies
    /// behind what is written.
    fn day_of(&mut self, place: EventPosition, at: Nanos) -> TradingDay {
        let (StoreProgress { day: written, from, upto }, day) = (self.written, self.days.of(at));
        let is_reset = at < std::mem::replace(&mut self.time, at);
        match (written, self.day) {
            (Some(date), _) if (from..=upto.outbound).contains(&place.outbound) => TradingDay { date, ..day },
            (_, Some(before)) if before.date > day.date && place.outbound > from && !is_reset => before,
            _ => day,
        }
    }

    /// Begins an event. The caller then passes its records to [`Self::add`].
    ///
    /// # Errors
    /// The store was written from another event of this number.
    pub fn begin(&mut self, event: &Event<'_>) -> Result<(), OtherHistory> {
        let (place, StoreProgress { from, upto, .. }) = (EventPosition::of(event), self.written);
        if place.outbound == upto.outbound && place != upto {
            return Err(OtherHistory { from, written: upto, found: place.cause });
        }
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

    /// Adds a record of the present event.
    pub fn add(&mut self, record: Record<'_>) {
        let (table, symbol) = match record {
            Record::Trade(row) => (Table::Trades, Some(row.symbol)),
            Record::Order(row) => (Table::Orders, row.symbol),
            Record::Transfer(_) => (Table::Transfers, None),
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

    /// Ends an event whose records were all added.
    pub fn end(&mut self) {
        if self.rows >= self.rows_per_part && self.is_past_written() {
            self.complete_part();
        }
    }

    fn is_past_written(&self) -> bool {
        self.place.outbound >= self.written.upto.outbound
    }

    /// Requests that all new records are written, once the part has caught up with the store.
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

    /// The events that the present part covers so far.
    fn range(&self) -> EventRange {
        EventRange { cluster: self.cluster, from: self.from, upto: self.place }
    }

    fn push_work(&mut self, work: Work) {
        self.work.push_back(work);
        self.prepare_task();
    }

    /// Makes the next task if there is none.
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

    /// Whether so much waits for the store that no more events should be applied.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        let waiting = self.work.iter().filter(|work| matches!(work, Work::CompletePart(..)));
        waiting.count() > MAX_WAITING_PARTS
    }

    /// Completes this part. The next event begins another one.
    fn complete_part(&mut self) {
        // A part lies within one day, and does not end earlier than an already written one.
        assert!(self.is_past_written(), "no part is shorter than what was written of it");
        let unwritten =
            std::mem::take(&mut self.files).into_iter().filter(|(_, file)| file.changed || file.requested);
        let unwritten = unwritten.collect();
        let range = self.range();
        self.rows = 0;
        self.from = self.place.outbound.next();
        // A request that still waits is for this part. Left in the queue, it would write files of the next part before these.
        let waiting = self.work.iter().position(|work| matches!(work, Work::PresentPart));
        let complete = Work::CompletePart(range, unwritten);
        match waiting {
            Some(at) => self.work[at] = complete,
            None => self.work.push_back(complete),
        }
        self.prepare_task();
    }

    /// Ends the day if it is over by the clock, without waiting for the first event of the next one. Only
    /// valid when all events were applied.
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

    /// The next task. It remains until [`Self::complete_task`].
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
