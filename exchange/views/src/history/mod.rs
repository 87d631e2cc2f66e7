//! The node's history: public trades and candles and, for the owners of API keys, finished orders,
//! executions, postings, and movements of money and shares.
//!
//! Each [`LogKey`] has an append-only log of fixed-size records, which is a stream of the node's [`Store`]. The logs are
//! a deterministic function of the events. After a restart, replaying the events from the checkpoint, or from event 1
//! without one, yields the same bytes. The store therefore needs no crash recovery and can be deleted. Reads are
//! verified against checksums, and a damaged log is rebuilt (`crate::rebuild`).

mod gaps;
mod kept;
mod records;
mod removal;
mod stored_terms;

pub(crate) use stored_terms::StoredTerms;
mod view;

pub use kept::Kept;
pub(crate) use kept::KeptRecords;
pub(crate) use records::with_cancel_reason;
pub use records::{
    AccountMovement, FinishedOrder, HistoricExecution, HistoricTrade, MovementKind, OrderUpdate, Record,
    Retention, cancel_reason_of,
};
pub use store::Damaged;
pub(crate) use view::RECORDS_PER_READ;
pub use view::{LogView, MAX_SEARCHED, MissingHistory, Page, RemovedHistory};

use exchange_messages::{InstrumentId, ParticipantId};
use market::{ClosedCandle, Resolution};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use store::{CheckedStream, Checksums, DamagedStreams, Store};
use wire::{Nanos, Outbound, SessionId};

/// A log is flushed to the store once it has buffered this many bytes.
const BATCH_LEN: usize = 4 << 10;
/// The memory that the store needs for a stream, in bytes. Flushing a shorter log would save none.
const STREAM_COST: usize = 400;
/// The most bytes of a log kept in memory if there is no store. At this size, the older half is
/// dropped.
const MAX_MEMORY_LEN: usize = 256 << 10;

/// The scope of an order history: one API key or a whole participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    /// An API key, by its session.
    Key(SessionId),
    /// All keys and sessions of a participant.
    Participant(ParticipantId),
}

impl std::fmt::Display for Owner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Key(session) => write!(f, "{session}"),
            Self::Participant(participant) => write!(f, "p{participant}"),
        }
    }
}

/// Identifies a history log by its content and owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogKey {
    /// The public trades of an instrument.
    Trades(InstrumentId),
    /// An instrument's candles that have been evicted from memory.
    Candles(InstrumentId, Resolution),
    /// Finished orders.
    Orders(Owner),
    /// The owner's sides of trades.
    Executions(Owner),
    /// Every change of an order, for the channel `orders`.
    OrderUpdates(Owner),
    /// The balance changes of a participant's configured (numbered) accounts, as opposed to those opened
    /// through the API. This stays a separate log because clients use its record numbers as ids.
    Movements(ParticipantId),
    /// A participant's ledger postings.
    Postings(ParticipantId),
    /// The changes to a participant's accounts that are not postings; see
    /// [`Statement`](crate::wallet::Statement).
    FurtherEntries(ParticipantId),
    /// The changes of a participant's accounts other than of their money; see [`crate::account_changes`].
    AccountChanges(ParticipantId),
    /// The metadata that those changes have set.
    AccountMetadata(ParticipantId),
    /// Postings in the shorter layout of release 0.1. They are converted when a checkpoint of that release is
    /// read.
    ShortPostings(ParticipantId),
    /// Variable-length data that postings refer to, such as metadata.
    Details,
    /// [`AuditRecord`](crate::audit::AuditRecord)s.
    Audit,
    /// The full strings of client order ids that do not fit in 20 bytes.
    OrderIds,
    /// Every change of a participant's positions in contracts.
    Positions(ParticipantId),
    /// What a participant's trades and settlements have closed of its positions.
    ClosedPositions(ParticipantId),
    /// Every change of a balance that counts at its log time; see `crate::journal`.
    Journal,
    /// Every change of a balance that counts at a value date.
    DatedJournal,
}

impl LogKey {
    /// The name of the log's stream. Releases up to 0.6.0 had files with these names.
    fn stream_name(self) -> String {
        match self {
            Self::Trades(instrument) => format!("trades-{instrument}"),
            Self::Candles(instrument, Resolution::Month) => format!("candles-{instrument}-month"),
            Self::Candles(instrument, resolution) => format!("candles-{instrument}-{resolution}"),
            Self::Orders(owner) => format!("orders-{owner}"),
            Self::Executions(owner) => format!("executions-{owner}"),
            Self::OrderUpdates(owner) => format!("updates-{owner}"),
            Self::Movements(participant) => format!("movements-{participant}"),
            Self::Postings(participant) => format!("ledger-{participant}"),
            Self::FurtherEntries(participant) => format!("entries-{participant}"),
            Self::AccountChanges(participant) => format!("accounts-{participant}"),
            Self::AccountMetadata(participant) => format!("metadata-{participant}"),
            Self::ShortPostings(participant) => format!("postings-{participant}"),
            Self::Positions(participant) => format!("positions-{participant}"),
            Self::ClosedPositions(participant) => format!("closed-{participant}"),
            Self::Journal => "journal".to_owned(),
            Self::DatedJournal => "journal-dated".to_owned(),
            Self::Details => "details".to_owned(),
            Self::Audit => "audit".to_owned(),
            Self::OrderIds => "ids-orders".to_owned(),
        }
    }
}

/// An append-only log of one kind of record, numbered from 0. The newest records are buffered in memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecordLog {
    /// The number of records before those in memory.
    pub(crate) written: u64,
    /// The first record that the store contains. Earlier ones are missing, for example because this node
    /// started from another node's checkpoint.
    pub(crate) first: u64,
    pub(crate) recent: Vec<u8>,
    pub(crate) checksums: Checksums,
}

impl RecordLog {
    /// Creates a log whose first `first` records are missing.
    pub(crate) fn starting_at(key: LogKey, first: u64) -> Self {
        Self {
            written: first,
            first,
            recent: Vec::new(),
            checksums: Checksums::starting_at(first * key.record_len()),
        }
    }
}

/// All history logs of a node.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// Where the logs are stored. If `None`, only the newest records are kept, in memory.
    store: Option<Store>,
    pub(crate) logs: BTreeMap<LogKey, RecordLog>,
    /// The logs that have buffered enough records to be flushed.
    due: BTreeSet<LogKey>,
    /// The time of the last event.
    pub time: Nanos,
    /// The points at which the cluster's time was set back, as (record number, new time). On reading, earlier
    /// records' times are capped at the new time, so that each log stays sorted by time.
    pub(crate) resets: BTreeMap<LogKey, Vec<(u64, Nanos)>>,
    /// A hash of the last bytes of each file whose end has no checksums. When a checkpoint is loaded, the
    /// hash reveals a file that does not belong to it.
    pub(crate) tails: BTreeMap<LogKey, u64>,
    /// Records of events up to this one may be missing. It is the last event of the most recent checkpoint
    /// that the node loaded without having all of the matching history files.
    pub(crate) missing_until: Outbound,
    damaged: DamagedStreams,
}

/// Records that are to be written to the store.
#[derive(Debug)]
pub(crate) struct PendingWrite {
    key: LogKey,
    store: Store,
    checksums: Checksums,
    bytes: Vec<u8>,
}

impl PendingWrite {
    /// Appends the records and their checksums. The state lock need not be held.
    ///
    /// # Errors
    /// The store cannot be written.
    pub(crate) fn write(&mut self) -> io::Result<()> {
        self.checksums = self.checksums.append(&self.store.stream(&self.key.stream_name()), &self.bytes)?;
        Ok(())
    }
}

impl History {
    pub(crate) fn in_store(store: Store) -> Self {
        Self { store: Some(store), ..Self::default() }
    }

    /// The store, unless the node cannot write one.
    pub(crate) fn store(&self) -> Option<&Store> {
        self.store.as_ref()
    }

    /// Appends a record to a log.
    pub fn push<R: Record>(&mut self, key: LogKey, record: &R) {
        self.push_bytes(key, record.as_bytes());
    }

    /// Appends whole records.
    pub(crate) fn push_bytes(&mut self, key: LogKey, records: &[u8]) {
        let log = self.logs.entry(key).or_default();
        log.recent.extend_from_slice(records);
        if self.store.is_some() {
            if log.recent.len() >= BATCH_LEN && self.due.last() != Some(&key) {
                self.due.insert(key);
            }
        } else if log.recent.len() >= MAX_MEMORY_LEN {
            let records = MAX_MEMORY_LEN as u64 / 2 / key.record_len();
            log.recent.drain(..usize::try_from(records * key.record_len()).unwrap_or_default());
            log.written += records;
            log.first = log.written;
        }
    }

    /// Records the next event's timestamp. If time has gone backwards, notes a reset in every log.
    pub(crate) fn handle_time(&mut self, time: Nanos) {
        if time < std::mem::replace(&mut self.time, time) {
            for key in self.logs.keys() {
                let end = self.end(*key);
                self.resets.entry(*key).or_default().push((end, time));
            }
        }
    }

    pub(crate) fn push_candle(&mut self, closed: &ClosedCandle) {
        self.push(LogKey::Candles(closed.instrument, closed.resolution), &closed.candle);
    }

    /// Frees the buffers of a removed contract's logs, which will never fill.
    pub(crate) fn close_instrument(&mut self, id: InstrumentId) {
        for key in Resolution::ALL
            .map(|resolution| LogKey::Candles(id, resolution))
            .into_iter()
            .chain([LogKey::Trades(id)])
        {
            let Some(log) = self.logs.get_mut(&key) else { continue };
            log.recent.shrink_to_fit();
            self.due.extend((self.store.is_some() && log.recent.len() > STREAM_COST).then_some(key));
        }
    }

    /// The number that the next record of this log gets.
    pub fn end(&self, key: LogKey) -> u64 {
        self.logs.get(&key).map_or(0, |log| log.written + log.recent.len() as u64 / key.record_len())
    }

    /// Whether any log has buffered enough records to be flushed to the store.
    pub(crate) fn is_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// Copies the buffered records that are due to be flushed. After writing each copy, the caller must pass
    /// it to [`History::handle_written`].
    pub(crate) fn pending_writes(&self) -> Vec<PendingWrite> {
        let pending = |key: &LogKey| {
            let (store, log) = (self.store.clone()?, self.logs.get(key)?);
            Some(PendingWrite { key: *key, store, checksums: log.checksums, bytes: log.recent.clone() })
        };
        self.due.iter().filter_map(pending).collect()
    }

    /// Drops records from the buffer after they have been written to the store.
    pub(crate) fn handle_written(&mut self, written: &PendingWrite) {
        self.due.remove(&written.key);
        if let Some(log) = self.logs.get_mut(&written.key) {
            // Most logs are written rarely, so do not keep the buffer's memory.
            log.recent = log.recent.split_off(written.bytes.len());
            log.written += written.bytes.len() as u64 / written.key.record_len();
            log.checksums = written.checksums;
            self.tails.remove(&written.key);
        }
    }

    /// Stops using the files after a disk failure. From then on only the newest records are kept, in memory.
    pub(crate) fn stop_using_files(&mut self) {
        self.store = None;
        self.due.clear();
    }

    /// The written part of a log, if it has one.
    pub(crate) fn stream(&self, key: LogKey) -> Option<CheckedStream> {
        let log = self.logs.get(&key).filter(|log| log.written > 0)?;
        Some(CheckedStream::new(self.store.as_ref()?, key.stream_name(), log.checksums, &self.damaged))
    }

    /// A view of a log as it is now. Reading from it needs no lock.
    pub fn log<R: Record>(&self, key: LogKey) -> LogView<R> {
        let none = (0, 0, &[][..]);
        let (written, first, recent) =
            self.logs.get(&key).map_or(none, |log| (log.written, log.first, &log.recent));
        LogView {
            resets: self.resets.get(&key).cloned().unwrap_or_default(),
            first: if self.store.is_some() { first } else { written },
            missing_until: if self.store.is_some() { self.missing_until } else { Outbound(u64::MAX) },
            file: self.stream(key),
            store: self.store.clone(),
            records_read: 0.into(),
            last_read: Default::default(),
            written,
            recent: recent.chunks_exact(size_of::<R>()).filter_map(view::read).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
    use exchange_messages::{Price, Qty, TradeId};
    use std::ops::ControlFlow;
    use std::path::{Path, PathBuf};
    use wire::Nanos;

    const KEY: LogKey = LogKey::Trades(InstrumentId(7));

    fn trade(number: u64) -> HistoricTrade {
        HistoricTrade {
            trade: TradeId(number),
            at: Nanos(10 * number),
            price: Price(5),
            qty: Qty(1),
            taker: records::Taker::None,
            reserved: [0; 7],
        }
    }

    fn filled(directory: Option<PathBuf>, count: u64) -> History {
        let mut history =
            directory.map_or_else(History::default, |path| History::in_store(Store::open(&path).unwrap()));
        for number in 0..count {
            history.push(KEY, &trade(number));
            if history.is_due() && number % 3 == 0 {
                for mut write in history.pending_writes() {
                    write.write().unwrap();
                    history.handle_written(&write);
                }
            }
        }
        history.store.iter().for_each(|store| store.sync().unwrap());
        history
    }

    fn newest(history: &History, below: u64, count: usize) -> Vec<u64> {
        let mut found = Vec::new();
        let visit = &mut |number: u64, record: &HistoricTrade| {
            assert_eq!({ record.trade }, TradeId(number));
            found.push(number);
            if found.len() == count { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };
        history.log(KEY).visit_newest(below, visit).unwrap();
        found
    }

    #[test]
    fn records_are_read_from_memory_and_files_alike_also_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        for _restart in 0..2 {
            let history = filled(Some(dir.path().into()), 1_000);
            assert!(history.logs[&KEY].written > 300 && !history.logs[&KEY].recent.is_empty());
            assert_eq!(newest(&history, u64::MAX, 2_000), (0..1_000).rev().collect::<Vec<_>>());
            assert_eq!(newest(&history, 500, 3), [499, 498, 497]);
            let view = history.log::<HistoricTrade>(KEY);
            for at in [0, 1, 4_999, 5_000, 9_990, 20_000] {
                let first = view.partition_point(&|record| { record.at }.0 >= at).unwrap();
                assert_eq!(first, at.div_ceil(10).min(1_000));
            }
            let find = |from, count, number| {
                view.find_from(from, count, &|record| { record.trade } == TradeId(number)).unwrap().is_some()
            };
            assert!(find(0, u64::MAX, 999) && find(3, 1, 3) && !find(4, u64::MAX, 3) && !find(0, 500, 500));
        }
    }

    #[test]
    fn pages_go_forward_and_keep_together_what_belongs_together() {
        let dir = tempfile::tempdir().unwrap();
        let view = filled(Some(dir.path().into()), 1_000).log::<HistoricTrade>(KEY);
        let pair = |record: &HistoricTrade| { record.trade }.0 / 2;
        let (mut next, mut found) = (Some(10), Vec::new());
        while let Some(from) = next {
            let page = view
                .page_forward(from, 70, Nanos(9_900), &|it| pair(it) % 3 != 0, &|a, b| pair(a) == pair(b));
            let page = page.unwrap();
            assert!(page.records.len() == 140 || page.next.is_none());
            found.extend(page.records.iter().map(|(number, _)| *number));
            next = page.next;
        }
        assert_eq!(found, (10..990).filter(|number| number / 2 % 3 != 0).collect::<Vec<_>>());
    }

    #[test]
    fn pages_that_end_at_their_limit_or_after_a_long_search_skip_no_record() {
        let (dir, bound) = (tempfile::tempdir().unwrap(), MAX_SEARCHED as u64);
        let view = filled(Some(dir.path().into()), bound + 10).log::<HistoricTrade>(KEY);
        // In either direction, the search reaches its bound between two matching records.
        let expected: Vec<_> = (0..20).chain(bound - 10..bound + 10).collect();
        let is_asked = |record: &HistoricTrade| !(20..bound - 10).contains(&{ record.trade }.0);
        for (limit, is_forward) in [(7, true), (7, false), (1_000, true), (1_000, false)] {
            let (mut next, mut found) = (Some(if is_forward { 0 } else { u64::MAX }), Vec::new());
            while let Some(cursor) = next {
                let page = if is_forward {
                    view.page_forward(cursor, limit, Nanos(u64::MAX), &is_asked, &|_, _| false).unwrap()
                } else {
                    view.page(cursor, limit, Nanos(0), &is_asked, &|_, _| false).unwrap()
                };
                assert!(page.records.len() < expected.len(), "no bound has ended the page");
                found.extend(page.records.iter().map(|(_, record)| { record.trade }.0));
                next = page.next;
            }
            if !is_forward {
                found.reverse();
            }
            assert_eq!(found, expected, "limit {limit}, forward: {is_forward}");
        }
    }

    #[test]
    fn old_records_can_be_removed_and_the_others_keep_their_numbers() {
        let dir = tempfile::tempdir().unwrap();
        for _restart in 0..2 {
            let history = filled(Some(dir.path().into()), 20_000);
            // Retention must not touch the transfer index, whose sorted hashes could be mistaken for
            // timestamps.
            assert_eq!(LogKey::records_of("ids-0"), None);
            KEY.remove_before(&history.stream(KEY).unwrap(), Nanos(100_000), Nanos(200_000)).unwrap();
            history.store().unwrap().sync().unwrap();
            assert_eq!(newest(&history, 10_003, 3), [10_002, 10_001, 10_000]);
            let kept = newest(&history, u64::MAX, usize::MAX).len();
            assert!((10_000..12_000).contains(&kept), "{kept}");
            let view = history.log::<HistoricTrade>(KEY);
            assert_eq!(view.partition_point(&|record| { record.at }.0 >= 150_000).unwrap(), 15_000);
        }
    }

    #[test]
    fn damage_neither_removes_young_records_nor_keeps_old_ones() {
        // Corrupt a page in the middle, so that its timestamps read as 0, as expired, or as the far future.
        for (damage, is_checked) in
            [0, 1, u64::MAX].into_iter().flat_map(|damage| [(damage, true), (damage, false)])
        {
            let dir = tempfile::tempdir().unwrap();
            let mut file = filled(Some(dir.path().into()), 20_000).stream(KEY).unwrap();
            file.stream.overwrite(&damage.to_le_bytes().repeat(512), 96 * 4_096).unwrap();
            if !is_checked {
                file.checksums = Checksums::starting_at(file.checksums.end);
            }
            for before in [100, 150_000] {
                KEY.remove_before(&file, Nanos(before), Nanos(200_000)).unwrap();
                assert_eq!(
                    file.stream.first_kept(),
                    before / 10 * KEY.record_len() / (64 << 10) * (64 << 10),
                    "{damage}"
                );
            }
        }
    }

    /// Restores a history that was written elsewhere into this directory, and appends to it.
    fn restored(from: &History, directory: &Path) -> History {
        let mut history = History { store: Some(Store::open(directory).unwrap()), ..from.clone() };
        history.leave_out_missing(Outbound(1));
        (history.end(KEY)..history.end(KEY) + 10).for_each(|number| history.push(KEY, &trade(number)));
        history
    }

    #[test]
    fn a_list_that_reaches_missing_records_is_not_complete() {
        let (elsewhere, empty) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let history = restored(&filled(Some(elsewhere.path().into()), 1_000), empty.path());
        assert!(history.has_gaps());
        let view = history.log::<HistoricTrade>(KEY);
        let newest = |below, start| view.page(below, 1_000, Nanos(start), &|_| true, &|_, _| false);
        let is_missing = |error: io::Error| MissingHistory::is_cause_of(&error);
        assert_eq!(newest(u64::MAX, 0).unwrap().next, Some(view.begin()));
        assert!(is_missing(newest(view.begin(), 0).unwrap_err()));
        assert_eq!(newest(u64::MAX, 10_050).unwrap().next, None, "the period is within what it has");
        let from = view.partition_point(&|record| { record.at }.0 >= 50).unwrap();
        assert!(is_missing(view.range(from, 1).unwrap_err()));
        assert!(is_missing(view.find_from(from, u64::MAX, &|_| false).unwrap_err()));
        let oldest = view.page_forward(from, 1, Nanos(u64::MAX), &|_| true, &|_, _| false);
        assert!(is_missing(oldest.unwrap_err()));
    }

    #[test]
    fn a_file_of_another_history_counts_as_missing() {
        let dir = tempfile::tempdir().unwrap();
        let history = filled(Some(dir.path().into()), 1_000);
        assert!(!restored(&history, dir.path()).has_gaps());
        let file = history.stream(KEY).unwrap();
        let other: Vec<u8> = file.read(file.checked_range()).unwrap().iter().map(|byte| byte ^ 1).collect();
        Checksums::default().append(&file.stream, &other).unwrap();
        assert!(restored(&history, dir.path()).has_gaps());
    }

    #[test]
    fn a_search_passes_by_a_damaged_block_unless_it_ends_there() {
        let dir = tempfile::tempdir().unwrap();
        let history = filled(Some(dir.path().into()), 2_000);
        // Corrupt the middle record, which every binary search reads first.
        history.stream(KEY).unwrap().stream.overwrite(&[0xff], 1_000 * KEY.record_len()).unwrap();
        let view = restored(&history, dir.path()).log::<HistoricTrade>(KEY);
        let find = |number: u64| view.partition_point(&|record| { record.at }.0 >= 10 * number);
        assert!(Damaged::is_cause_of(&find(1_000).unwrap_err()));
        for number in (0..2_000_u64).step_by(7) {
            let is_near = number.abs_diff(1_000) < 250;
            assert!(find(number).map_or(is_near, |found| found == number), "{number}");
        }
    }

    #[test]
    fn without_a_directory_the_last_records_are_kept() {
        let history = filled(None, 20_000);
        assert_eq!(newest(&history, u64::MAX, 2), [19_999, 19_998]);
        let kept = newest(&history, u64::MAX, usize::MAX).len();
        assert!((3_000..10_000).contains(&kept), "{kept}");
        let view = history.log::<HistoricTrade>(KEY);
        assert_eq!(view.partition_point(&|record| { record.at }.0 >= 199_000).unwrap(), 19_900);
    }
}
