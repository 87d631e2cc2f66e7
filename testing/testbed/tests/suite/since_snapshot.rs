//! `retain = "since-snapshot"`: the loggers archive the log before their snapshots, and no node resends that part in the streams.
//! Restarted nodes and followers begin with a snapshot or read the archives, which are on another disk; and if the archives were moved away, an empty logger begins after a
//! snapshot.

use crate::support;
use crate::support::PATIENCE;
use crate::support::binaries;
use cluster::Role;
use cluster::status::Detail;
use cluster::text::Utc;
use exchange_config::ExchangeConfiguration as _;
use follower::{EventPosition, Follower, View};
use launcher::{LocalCluster, LocalPlan};
use node::{Configuration, NodeEntry, Shutdown};
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use testbed::cluster::checker_inputs;
use testbed::load::{self, Files, Pace, Plan, RunLength, plan_for_cluster};
use wire::{Event, Nanos};

/// The tests run one after the other, since each needs the whole machine.
fn alone() -> MutexGuard<'static, ()> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Small segments, a snapshot every few hundred frames, and small rings, so that archived frames are only in the archives. The failover
/// timeout is long enough for a busy test machine.
const MORE: &str = r#"
[timing]
failover = "600ms"
status = "20ms"
beat = "5ms"
takeover = "60ms"

[rings]
sequenced = 1024
reorder = 512
uncommitted = 256

[log]
segment = "64KiB"
retain = "since-snapshot"

[snapshot]
commands = 250
keep = 1
"#;

/// How often orders are sent so that segments are archived, and the wait after each time.
const ARCHIVE_ATTEMPTS: usize = 12;
const ARCHIVED_WITHIN: Nanos = Nanos(10 * Nanos::SECOND.0);

/// A cluster under test, and the records of its clients.
struct ArchiveTest {
    cluster: LocalCluster,
    configuration: Configuration,
    directory: tempfile::TempDir,
    trades: u64,
}

impl ArchiveTest {
    /// Archived segments move to a directory elsewhere, if there is one.
    fn start(elsewhere: Option<&str>) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mut more = MORE.to_owned();
        if let Some(name) = elsewhere {
            std::fs::create_dir(directory.path().join(name)).unwrap();
            more += &format!("\n[archive]\ndirectory = \"{name}\"\n");
        }
        let plan = LocalPlan { sequencers: 2, gateways: 2, more, ..LocalPlan::default() };
        let configuration = Configuration::load(&plan.write(directory.path()).unwrap()).unwrap();
        let mut cluster = LocalCluster::start(configuration.clone(), binaries()).unwrap();
        cluster.wait_until_ready(&Shutdown::default()).unwrap();
        Self { cluster, configuration, directory, trades: 0 }
    }

    fn records(&self) -> Vec<PathBuf> {
        (1..=self.trades).map(|nth| self.directory.path().join(format!("trade-{nth}"))).collect()
    }

    /// Sends some orders. Each is answered.
    fn trade(&mut self) {
        self.trades += 1;
        let files = self.records().pop().unwrap();
        std::fs::create_dir(&files).unwrap();
        let configuration = &self.configuration;
        let plan = Plan {
            pace: Pace::Rate(1_500),
            amount: RunLength::Requests(2_000),
            answer_timeout: PATIENCE,
            seed: self.trades,
            files: Files::in_directory(&files),
            ..plan_for_cluster(configuration)
        };
        let report = load::run(&plan, &Shutdown::default(), &mut |_| {}).unwrap();
        assert_eq!(report.unanswered, 0, "{report}");
    }

    fn settle(&mut self) {
        self.cluster.wait_until_settled(PATIENCE, &Shutdown::default()).unwrap_or_else(|error| {
            let logs = self
                .configuration
                .nodes
                .iter()
                .map(|node| format!("== {}\n{}", node.name, self.log_text(node)));
            panic!("{error:#}\n{}", logs.collect::<String>())
        });
    }

    fn wait_until(&mut self, what: &str, mut is_so: impl FnMut(&Self) -> bool) {
        let until = self.cluster.clock().now().saturating_add(PATIENCE);
        while !is_so(self) {
            self.cluster.poll().unwrap();
            assert!(self.cluster.clock().now() < until, "timeout: {what}");
            std::thread::park_timeout(Duration::from_millis(10));
        }
    }

    fn node(&self, name: &str) -> NodeEntry {
        self.configuration.node(name).unwrap().clone()
    }

    /// The log lines of a node so far.
    fn log_text(&self, node: &NodeEntry) -> String {
        std::fs::read_to_string(self.configuration.data_of(node).join("node.log")).unwrap()
    }

    fn loggers(&self) -> Vec<NodeEntry> {
        self.configuration.nodes_of(Role::Logger).cloned().collect()
    }

    /// Removes a logger's whole data directory.
    fn empty(&self, logger: &str) {
        std::fs::remove_dir_all(self.configuration.data_of(&self.node(logger))).unwrap();
    }

    fn log_of(&self, logger: &NodeEntry) -> PathBuf {
        self.configuration.data_of(logger).join("log")
    }

    /// Trades until each logger has archived more segments, and the sequencers' rings no longer hold them.
    fn archive(&mut self) {
        let archived = |test: &Self| -> Vec<usize> {
            let journals = test.loggers().into_iter().flat_map(|logger| {
                ["log", "events"].map(|journal| test.configuration.data_of(&logger).join(journal))
            });
            journals.map(|journal| archived_segments(&journal).len()).collect()
        };
        let before = archived(self);
        let has_archived = |test: &Self| archived(test).iter().zip(&before).all(|(now, before)| now > before);
        // A snapshot is left out while the disk is busy with the last one, and the next one needs further commands.
        for _ in 0..ARCHIVE_ATTEMPTS {
            self.trade();
            self.settle();
            let until = self.cluster.clock().now().saturating_add(ARCHIVED_WITHIN);
            self.wait_until("every logger archives", |test| {
                has_archived(test) || test.cluster.clock().now() >= until
            });
            if has_archived(self) {
                return;
            }
        }
        panic!("not every logger archives: {before:?} segments before, {:?} now", archived(self));
    }

    /// A new follower gets every event, and `lockstep at` shows the exchange as it was before the oldest snapshot, from the loggers and
    /// from a directory.
    fn readers_use_the_archives(&mut self, began: Nanos, traded: Nanos) {
        let loggers = self.loggers();
        let events = loggers.iter().map(|logger| {
            let Some(Detail::Logger { events, .. }) =
                self.cluster.board().status(logger.id).map(|known| &known.detail)
            else {
                panic!("{} has a status", logger.name)
            };
            events.0
        });
        let last = events.min().unwrap();
        let mut count = EventCount::default();
        let mut follower = Follower::new(self.configuration.loggers(), EventPosition::default());
        while count.0 < last {
            follower.receive(&mut count).unwrap();
        }
        let log = self.log_of(&self.node("logger-1"));
        assert!(archived_segments(&log).first() == Some(&1) && segments(&log).first() > Some(&1));
        for (at, is_traded) in [(began, false), (traded, true)] {
            let at = Utc(at).to_string();
            let shown = [None, Some(log.to_str().unwrap())].map(|log| {
                let mut command = std::process::Command::new(support::lockstep());
                command
                    .args(["at", &at])
                    .args(log)
                    .arg("--json")
                    .arg("--config")
                    .arg(&self.configuration.path);
                let output = command.output().unwrap();
                assert!(output.status.success(), "{output:?}");
                serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap()
            });
            assert_eq!(shown[0], shown[1]);
            let books = shown[0]["books"].as_array().unwrap();
            assert_eq!(books.iter().any(|book| book["last"].is_string()), is_traded, "{:#}", shown[0]);
        }
    }

    /// Kills a node, runs `meanwhile`, and starts the node again.
    fn restart(&mut self, name: &str, word: &str, meanwhile: impl FnOnce(&mut Self)) -> String {
        self.cluster.kill(name).unwrap();
        meanwhile(self);
        self.start_again(name, word)
    }

    /// Starts a node, and waits until it has logged this text and the cluster has settled. Returns the log lines of the new process.
    fn start_again(&mut self, name: &str, word: &str) -> String {
        let node = self.node(name);
        let path = self.configuration.data_of(&node).join("node.log");
        let before = std::fs::read_to_string(path).unwrap_or_default().len();
        self.cluster.start_node(&node).unwrap();
        self.wait_until(&format!("{name} logs: {word}"), |test| {
            test.log_text(&node)[before..].contains(word)
        });
        self.settle();
        self.log_text(&node)[before..].to_owned()
    }

    /// The leading sequencer, and another one.
    fn sequencers(&self) -> [String; 2] {
        let leader = self.cluster.board().leader().expect("a sequencer leads").node;
        let name = |leads: bool| {
            let mut all = self.configuration.nodes_of(Role::Sequencer);
            all.find(|node| (node.id == leader) == leads).unwrap().name.clone()
        };
        [name(true), name(false)]
    }
}

/// The first numbers of the segments in a directory.
fn segments(directory: &Path) -> Vec<u64> {
    let Ok(entries) = std::fs::read_dir(directory) else { return Vec::new() };
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut all: Vec<_> = names.filter_map(|name| name.strip_suffix(".seg")?.parse().ok()).collect();
    all.sort_unstable();
    all
}

/// The first numbers of a journal's archived segments, on this disk and elsewhere.
fn archived_segments(journal: &Path) -> Vec<u64> {
    let archive = journal.join("archive");
    let mut all = [segments(&archive), segments(&archive.join("store"))].concat();
    all.sort_unstable();
    all.dedup();
    all
}

/// Counts the events from the first one on.
#[derive(Default)]
struct EventCount(u64);

impl View for EventCount {
    type Error = Infallible;

    fn handle(&mut self, _event: &Event<'_>) -> Result<(), Infallible> {
        self.0 += 1;
        Ok(())
    }
}

const BEGUN: &str = "begun with a snapshot";
const ACKNOWLEDGES: &str = "the epoch's start is held: acknowledging";
const STUCK: &str = "a message is missing and no source has answered with it";

#[test]
fn each_node_restarts_while_the_first_frames_are_only_in_archives() {
    let _alone = alone();
    let mut test = ArchiveTest::start(Some("other disk"));
    let began = test.cluster.clock().now();
    test.archive();
    let traded = test.cluster.clock().now();
    test.archive();
    test.readers_use_the_archives(began, traded);

    let text = test.restart("gateway-1", BEGUN, |_| {});
    assert!(!text.contains(STUCK), "{text}");
    test.trade();

    // A standby sequencer, which then leads.
    let [leads, other] = test.sequencers();
    let text = test.restart(&other, BEGUN, |_| {});
    assert!(!text.contains(STUCK), "{text}");
    let text = test.restart(&leads, BEGUN, |test| {
        test.wait_until("the other one has taken over", |test| test.sequencers()[0] == other);
    });
    assert!(!text.contains(STUCK), "{text}");
    test.trade();

    // Both sequencers at once: the next leader starts without any frame.
    let epoch = test.cluster.board().leader().unwrap().epoch;
    let both = test.sequencers().map(|name| test.node(&name));
    let before = both.each_ref().map(|node| test.log_text(node).len());
    both.iter().for_each(|node| test.cluster.kill(&node.name).unwrap());
    both.iter().for_each(|node| test.cluster.start_node(node).unwrap());
    test.wait_until("one of them leads", |test| {
        test.cluster.board().leader().is_some_and(|leader| leader.epoch > epoch)
    });
    test.settle();
    let begun = both.iter().zip(before).map(|(node, before)| test.log_text(node)[before..].to_owned());
    // The one that stands by may find only a snapshot that is newer than the position it was told.
    assert!(begun.clone().any(|text| text.contains(BEGUN)), "{:?}", begun.collect::<Vec<_>>());
    assert!(
        begun.clone().any(|text| text.contains("adopting the best log")),
        "{:?}",
        begun.collect::<Vec<_>>()
    );
    test.trade();

    test.restart("engine-1", BEGUN, |_| {});

    // A logger that was down while the others archived the frames that it lacks. It keeps its incarnation. Whether it asks the
    // stream first depends on how many orders were needed meanwhile.
    let text = test.restart("logger-3", ACKNOWLEDGES, |test| {
        let held = |test: &ArchiveTest, name| segments(&test.log_of(&test.node(name)));
        let before = held(test, "logger-3");
        while ["logger-1", "logger-2"].iter().any(|name| held(test, name).first() <= before.last()) {
            test.trade();
        }
    });
    assert!(
        !text.contains("this logger's incarnation has ended") && !text.contains("a new incarnation"),
        "{text}"
    );

    // An empty logger reads everything from the archives.
    test.restart("logger-2", ACKNOWLEDGES, |test| test.empty("logger-2"));
    for journal in ["log", "events"] {
        let journal = test.configuration.data_of(&test.node("logger-2")).join(journal);
        test.wait_until("the emptied logger has everything", |_| {
            archived_segments(&journal).into_iter().chain(segments(&journal)).any(|first| first == 1)
        });
    }
    test.trade();
    test.settle();

    assert_eq!(test.cluster.board().disagreement(), None);
    let (records, ArchiveTest { cluster, configuration, directory: _kept, .. }) = (test.records(), test);
    cluster.stop().unwrap_or_else(|error| panic!("{error:#}"));
    let verdict = checker::check(&checker_inputs(&configuration, records), &mut |_| {}).unwrap();
    assert!(verdict.is_clean(), "{verdict}");
    assert!(verdict.counts.acknowledged > 0 && verdict.counts.reports > 0, "{verdict}");
}

#[test]
fn without_archives_an_empty_logger_begins_after_a_snapshot_and_votes() {
    let _alone = alone();
    let mut test = ArchiveTest::start(None);
    test.archive();
    test.archive();
    let elsewhere = test.directory.path().join("elsewhere");
    for logger in test.loggers() {
        let to = elsewhere.join(&logger.name);
        std::fs::create_dir_all(&to).unwrap();
        for journal in ["log", "events"] {
            let archive = test.configuration.data_of(&logger).join(journal).join("archive");
            std::fs::rename(archive, to.join(journal)).unwrap();
        }
    }
    let epoch = test.cluster.board().leader().unwrap().epoch;
    let text = test.restart("logger-1", ACKNOWLEDGES, |test| test.empty("logger-1"));
    assert!(text.contains("this log begins after a snapshot"), "{text}");
    assert!(segments(&test.log_of(&test.node("logger-1"))).first() > Some(&1));
    assert!(text.contains("this journal of events begins later than the history"), "{text}");
    // In the next epoch it votes: while another logger is down, nothing is committed without it.
    test.wait_until("an epoch begins in which it votes", |test| {
        test.cluster.board().leader().is_some_and(|leader| leader.epoch > epoch)
    });
    test.settle();
    test.cluster.kill("logger-2").unwrap();
    test.trade();
    let node = test.node("logger-2");
    test.cluster.start_node(&node).unwrap();
    // The gateway writes its index of used ids when it stops. After a kill in its first minute it would need the archives for it.
    test.cluster.stop_node("gateway-2").unwrap();
    test.start_again("gateway-2", BEGUN);
    test.restart("engine-2", BEGUN, |_| {});
    test.trade();
    test.settle();
    assert_eq!(test.cluster.board().disagreement(), None);
    test.cluster.stop().unwrap_or_else(|error| panic!("{error:#}"));
}
