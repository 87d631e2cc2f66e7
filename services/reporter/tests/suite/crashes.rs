//! Reporters stop between any two writes and are restarted with other settings. At any moment every record is
//! in the files at most once, and in the end exactly once.

use crate::expected::{ExpectedRows, RowSummary, comparable, rows};
use crate::history::ExchangeHistory;
use bytes::Bytes;
use exchange_messages::calendar::Date;
use follower::View as _;
use node::configuration::Destination;
use object_store::memory::InMemory;
use persist::Reader;
use proptest::prelude::*;
use reporter::days::{TradingDay, TradingDays};
use reporter::parts::{File, Table, Task};
use reporter::{Reporter, Settings, Store};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use wire::{Event, Nanos, Outbound};

const CLUSTER: u64 = 7;

/// The events of some days, and the expected rows.
struct History {
    events: Vec<Vec<u8>>,
    summaries: Vec<RowSummary>,
    /// The days that are over, with the last event of each.
    days: BTreeMap<Date, u64>,
}

fn history() -> &'static History {
    static HISTORY: OnceLock<History> = OnceLock::new();
    HISTORY.get_or_init(|| {
        let events = ExchangeHistory::draw(20_261_219, 2_500, 9).events;
        let (mut walk, mut days) = (ExpectedRows::default(), BTreeMap::new());
        for bytes in &events {
            let event = Event::read(bytes).unwrap();
            walk.apply(&event);
            days.insert(Date::of(event.header().timestamp), { event.header().outbound }.0);
        }
        let today = *days.keys().last().unwrap();
        days.remove(&today);
        assert!(days.len() >= 3 && walk.summaries.len() > 500, "{days:?}, {} records", walk.summaries.len());
        History { events, summaries: comparable(walk.summaries), days }
    })
}

/// A store that is checked after each write and outlives the reporters.
struct CheckedStore {
    store: Store,
    files: BTreeMap<String, Bytes>,
    /// The rows of each file.
    contents: BTreeMap<String, Vec<RowSummary>>,
    ended_days: BTreeMap<Date, u64>,
    /// The last checkpoint of any reporter. The next one uses it if it agrees with the files.
    checkpoint: Vec<u8>,
    /// How many reporters did.
    resumed: usize,
}

impl CheckedStore {
    fn new() -> Self {
        Self {
            store: Store::of(Arc::new(InMemory::new())).unwrap(),
            files: BTreeMap::new(),
            contents: BTreeMap::new(),
            ended_days: BTreeMap::new(),
            checkpoint: Vec::new(),
            resumed: 0,
        }
    }

    fn write(&mut self, file: &File) {
        self.store.write(std::slice::from_ref(file)).unwrap();
        let table = Table::ALL.into_iter().find(|table| file.path.starts_with(table.name())).unwrap().name();
        let contents: Vec<_> =
            rows(file.bytes.clone()).iter().map(|row| RowSummary::of(table, row)).collect();
        if let Some(before) = self.contents.insert(file.path.clone(), contents.clone()) {
            assert!(contents.starts_with(&before), "{}: what could be read is gone", file.path);
        }
        self.files.insert(file.path.clone(), file.bytes.clone());
    }

    fn summaries(&self) -> Vec<RowSummary> {
        comparable(self.contents.values().flatten().cloned().collect())
    }
}

/// One run of a reporter: how much history it finds, and when it stops.
#[derive(Clone, Debug)]
struct ReporterRun {
    /// The additional part of the history, in percent.
    more: usize,
    rows: usize,
    /// The number of events between two writes of new records.
    every: usize,
    /// The number of events that arrive while the store carries out a task.
    lag: usize,
    /// The number of files that it writes before it stops.
    writes: usize,
    /// Whether files that are due together are written in reverse order.
    backwards: bool,
    /// The hours by which trading days begin before UTC days.
    east: i64,
}

/// The trading days of a time zone `east` hours ahead of UTC.
fn days(east: i64) -> TradingDays {
    let moved =
        |at: Nanos, hours: i64| Nanos(at.0.saturating_add_signed(hours * 3_600 * Nanos::SECOND.0 as i64));
    TradingDays::new(move |at| {
        let TradingDay { date, begin, end } = TradingDay::in_utc(moved(at, east));
        TradingDay { date, begin: moved(begin, -east), end: moved(end, -east) }
    })
}

fn any_run() -> impl Strategy<Value = ReporterRun> {
    let rows = prop_oneof![Just(1), 2..60_usize, Just(100_000)];
    let lag = prop_oneof![Just(0), 1..900_usize];
    (0..50_usize, rows, 1..900_usize, lag, 0..40_usize, any::<bool>()).prop_map(
        |(more, rows, every, lag, writes, backwards)| ReporterRun {
            lag,
            more,
            rows,
            every,
            writes,
            backwards,
            east: 0,
        },
    )
}

/// Passes the events up to a number to a reporter. Returns false if it stopped early.
fn run_reporter(checked: &mut CheckedStore, run: &ReporterRun, upto: usize) -> bool {
    let settings = Settings { cluster: CLUSTER, open_orders: 1 << 10, trades: 1 << 10, rows: run.rows };
    let reporter = Reporter::new(&settings, checked.store.progress(CLUSTER).unwrap());
    let mut reporter = reporter.with_days(days(run.east));
    let mut resumed = reporter.clone();
    if !checked.checkpoint.is_empty() && resumed.restore(&mut Reader::new(&checked.checkpoint)).is_ok() {
        reporter = resumed;
        checked.resumed += 1;
    }
    let known = usize::try_from(reporter.position().outbound.0).unwrap();
    let mut left = run.writes;
    for (at, bytes) in (1..).zip(&history().events[..upto]).skip(known) {
        reporter.handle(&Event::read(bytes).unwrap()).unwrap();
        if at % run.every == 0 || at == upto {
            reporter.request_write();
        }
        let mut is_due = run.lag > 0 && at % run.lag == 0;
        while (std::mem::take(&mut is_due) || run.lag == 0 || at == upto || reporter.is_behind())
            && let Some(task) = reporter.next_task()
        {
            match task {
                Task::Files(files) => {
                    let mut files: Vec<&File> = files.iter().collect();
                    if run.backwards {
                        files.reverse();
                    }
                    for file in files {
                        if left == 0 {
                            return false;
                        }
                        checked.write(file);
                        left -= 1;
                    }
                }
                Task::EndOfDay { day, upto } => {
                    let last = history().events.iter().map(|bytes| Event::read(bytes).unwrap());
                    let last = last.take_while(|event| event.cause().seq <= upto.seq).last().unwrap();
                    checked.ended_days.insert(day.date, { last.header().outbound }.0);
                }
            }
            reporter.complete_task();
        }
        assert!(reporter.is_idle() || run.lag > 0 && at < upto);
        if (at % run.every == 0 || at == upto) && reporter.is_idle() {
            checked.checkpoint.clear();
            reporter.save(&mut checked.checkpoint);
        }
    }
    true
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_record_is_written_once_wherever_reporters_stop(runs in prop::collection::vec(any_run(), 0..8)) {
        let History { events, summaries, days } = history();
        let mut checked = CheckedStore::new();
        let mut upto = 0;
        for run in &runs {
            upto = (upto + run.more * events.len() / 100).min(events.len());
            run_reporter(&mut checked, run, upto);
            let contents = checked.summaries();
            let once: BTreeSet<_> = contents.iter().collect();
            prop_assert_eq!(once.len(), contents.len(), "a record is there twice");
            prop_assert!(once.iter().all(|fact| summaries.binary_search(fact).is_ok()), "a record of nothing");
        }
        let last = ReporterRun { more: 100, rows: 150, every: 1_000, lag: 0, writes: usize::MAX, backwards: false, east: 0 };
        prop_assert!(run_reporter(&mut checked, &last, events.len()));
        prop_assert_eq!(&checked.summaries(), summaries);
        prop_assert_eq!(&checked.ended_days, days);
    }

    #[test]
    fn the_calendar_can_change_at_any_time(
        runs in prop::collection::vec((any_run(), prop_oneof![Just(0), Just(9), Just(-5), Just(11)]), 1..6),
    ) {
        let History { events, summaries, .. } = history();
        let mut checked = CheckedStore::new();
        let mut upto = 0;
        for (run, east) in runs {
            upto = (upto + run.more * events.len() / 100).min(events.len());
            run_reporter(&mut checked, &ReporterRun { east, ..run }, upto);
        }
        let last = ReporterRun { more: 100, rows: 150, every: 1_000, lag: 0, writes: usize::MAX, backwards: false, east: 9 };
        prop_assert!(run_reporter(&mut checked, &last, events.len()));
        prop_assert_eq!(&checked.summaries(), summaries);
    }
}

#[test]
fn no_record_is_lost_if_a_reporter_stops_while_its_store_is_a_part_behind() {
    let History { events, summaries, .. } = history();
    for writes in (1..60).step_by(3) {
        let mut checked = CheckedStore::new();
        let slow =
            ReporterRun { more: 100, rows: 60, every: 20, lag: 150, writes, backwards: false, east: 0 };
        assert!(!run_reporter(&mut checked, &slow, events.len()));
        let last = ReporterRun { rows: 100_000, every: 100_000, lag: 0, writes: usize::MAX, ..slow };
        assert!(run_reporter(&mut checked, &last, events.len()));
        let found = checked.summaries();
        assert!(
            found == *summaries,
            "stopped after {writes} files: {} records of {}",
            found.len(),
            summaries.len()
        );
    }
}

#[test]
fn records_are_in_the_folder_of_their_trading_day() {
    let folders = |east| {
        let mut checked = CheckedStore::new();
        let all = ReporterRun {
            more: 0,
            rows: 100,
            every: usize::MAX,
            lag: 0,
            writes: usize::MAX,
            backwards: false,
            east,
        };
        assert!(run_reporter(&mut checked, &all, history().events.len()));
        for (path, file) in &checked.files {
            for row in rows(file.clone()).iter().filter(|_| path.starts_with("trades/")) {
                let event = row["log_event"].parse::<usize>().unwrap();
                let at = Event::read(&history().events[event - 1]).unwrap().header().timestamp;
                let day = days(east).of(at).date;
                assert!(path.contains(&format!("day={day}/")), "{path}: event {event} is of {day}");
            }
        }
        checked.files.into_keys().collect::<BTreeSet<_>>()
    };
    assert_ne!(folders(0), folders(9));
}

#[test]
fn the_same_history_gives_the_same_files() {
    let files = |every| {
        let mut checked = CheckedStore::new();
        assert!(run_reporter(
            &mut checked,
            &ReporterRun { more: 0, rows: 100, every, lag: 0, writes: usize::MAX, backwards: false, east: 0 },
            history().events.len()
        ));
        checked
    };
    let (one, other) = (files(usize::MAX), files(usize::MAX));
    assert_eq!(one.files, other.files);
    // Records that were written earlier are in the same files.
    assert_eq!(one.contents, files(37).contents);
}

#[test]
fn a_reporter_that_begins_with_a_checkpoint_writes_what_another_one_writes() {
    let files = |stops: &[usize]| {
        let mut checked = CheckedStore::new();
        let run = ReporterRun {
            more: 0,
            rows: 100,
            every: 50,
            lag: 0,
            writes: usize::MAX,
            backwards: false,
            east: 0,
        };
        for upto in stops.iter().copied().chain([history().events.len()]) {
            assert!(run_reporter(&mut checked, &run, upto));
        }
        assert_eq!(checked.resumed, stops.len());
        (checked.contents, checked.ended_days)
    };
    assert_eq!(files(&[50, 700, 701, 1_500]), files(&[]));
}

#[test]
fn removed_parts_are_written_again() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(&Destination::Directory(directory.path().into())).unwrap();
    let mut checked = CheckedStore {
        store,
        files: BTreeMap::new(),
        contents: BTreeMap::new(),
        ended_days: BTreeMap::new(),
        checkpoint: Vec::new(),
        resumed: 0,
    };
    let all = ReporterRun {
        more: 0,
        rows: 90,
        every: usize::MAX,
        lag: 0,
        writes: usize::MAX,
        backwards: false,
        east: 0,
    };
    assert!(run_reporter(&mut checked, &all, history().events.len()));
    let number = |path: &str| path.rsplit('/').next().unwrap().to_owned();
    let parts: BTreeSet<String> = checked.files.keys().map(|path| number(path)).collect();
    // The last days lose all files but keep their folders.
    let from = parts.iter().nth(parts.len() / 3).unwrap();
    for path in checked.files.keys().filter(|path| number(path) >= *from) {
        std::fs::remove_file(directory.path().join(path)).unwrap();
        checked.contents.remove(path);
    }
    assert!(checked.summaries().len() < history().summaries.len() / 2);
    assert!(run_reporter(&mut checked, &ReporterRun { rows: 200, ..all }, history().events.len()));
    assert_eq!(checked.resumed, 0, "the checkpoint relies on the removed files");
    assert_eq!(checked.summaries(), history().summaries);
}

#[test]
fn a_store_of_another_history_or_cluster_is_not_continued() {
    let mut checked = CheckedStore::new();
    let all = ReporterRun {
        more: 0,
        rows: 1_000,
        every: 200,
        lag: 0,
        writes: usize::MAX,
        backwards: false,
        east: 0,
    };
    assert!(run_reporter(&mut checked, &all, 400));
    let written = checked.store.progress(CLUSTER).unwrap();
    assert_eq!((written.from, written.upto.outbound), (Outbound(1), Outbound(400)));
    let error = checked.store.progress(8).unwrap_err().to_string();
    assert!(error.contains("another cluster"), "{error}");

    // Another seed gives the same event numbers with other frames.
    let settings = Settings { cluster: CLUSTER, open_orders: 1 << 10, trades: 1 << 10, rows: 100 };
    let mut reporter = Reporter::new(&settings, written);
    let others = ExchangeHistory::draw(1, 300, 0).events;
    let error = others.iter().find_map(|bytes| reporter.handle(&Event::read(bytes).unwrap()).err());
    let error = error.expect("it is found out where the store ends").to_string();
    assert!(
        error.contains("committed frames were given up") && error.contains("00000000000000000001"),
        "{error}"
    );
    assert_eq!(reporter.next_task(), None, "nothing was written over");
}
