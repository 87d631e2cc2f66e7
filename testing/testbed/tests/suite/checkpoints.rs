//! Publishers, web nodes and reporters that start again begin with their checkpoints, and then have the same feeds, answers and files as
//! those that have read all events.

use crate::support::Cluster;
use crate::support::PATIENCE;
use crate::support::market::{FeedKind, fetch_state};
use crate::support::web::HttpClient;
use cluster::Role;
use launcher::LocalPlan;
use node::{Configuration, NodeEntry, Shutdown};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use test_support::wait;
use testbed::load::{self, Pace, Plan, RunLength, fix_addresses};

const WRITTEN: &str = "checkpoint written";
/// Until then a publisher rejects those who join late.
const LIVE: &str = "the feed continues";
const OWN: &str = "restored from this node's own checkpoint";

struct Followers {
    cluster: Cluster,
    plan: LocalPlan,
}

impl Followers {
    fn configuration(&self) -> &Configuration {
        self.cluster.cluster.configuration()
    }

    fn node(&self, name: &str) -> NodeEntry {
        self.configuration().node(name).unwrap().clone()
    }

    fn data(&self, name: &str) -> PathBuf {
        self.configuration().data_of(&self.node(name))
    }

    fn log(&self, name: &str) -> String {
        std::fs::read_to_string(self.data(name).join("node.log")).unwrap_or_default()
    }

    fn trade(&self, requests: u64) {
        let load = Plan {
            pace: Pace::Rate(1_000),
            amount: RunLength::Requests(requests),
            answer_timeout: PATIENCE,
            ..Plan::new(
                fix_addresses(self.configuration()),
                self.plan.comp_ids(),
                self.plan.instruments.clone(),
            )
        };
        let report = load::run(&load, &Shutdown::default(), &mut |_| {}).unwrap();
        assert_eq!(report.unanswered, 0, "{report}");
    }

    fn settle(&mut self) {
        self.cluster.cluster.wait_until_settled(PATIENCE, &Shutdown::default()).unwrap();
    }

    /// Starts nodes again, waits until they have everything, and returns what each has logged since.
    fn start<const N: usize>(&mut self, names: [&str; N]) -> [String; N] {
        let before = names.map(|name| self.log(name).len());
        for name in names {
            self.cluster.cluster.start_node(&self.node(name)).unwrap();
        }
        self.settle();
        let mut before = before.into_iter();
        names.map(|name| {
            let before = before.next().unwrap();
            let is_live = || !name.starts_with("publisher") || self.log(name)[before..].contains(LIVE);
            wait::until("the publisher sends", is_live);
            self.log(name).split_off(before)
        })
    }

    /// A state bears the time of the last event, even of one without a message, and is served for a second. So two states can
    /// differ for that long after a web node has logged on.
    #[expect(clippy::print_stderr, reason = "the difference is what one reads after a failure")]
    fn check_feeds(&self) {
        let publishers = ["publisher-1", "publisher-2"].map(|name| self.node(name));
        for feed in [FeedKind::Orders, FeedKind::Depth] {
            wait::until("both publishers serve the same state", || {
                let [one, other] =
                    publishers.each_ref().map(|node| fetch_state(self.configuration(), node, feed));
                let differs = one.0.iter().zip(&other.0).position(|(one, other)| one != other);
                if one != other {
                    eprintln!(
                        "{feed:?}: before messages {} and {}, byte {differs:?} differs",
                        one.1, other.1
                    );
                }
                one == other
            });
        }
    }

    fn check_answers(&self) {
        let [one, other] =
            ["web-1", "web-2"].map(|name| HttpClient { address: self.node(name).http.unwrap(), token: None });
        for path in [
            "/v1/marketdata/instruments",
            "/v1/marketdata/orderBook/L2?symbol=AMZN",
            "/v1/marketdata/trades?symbol=AMZN",
            "/v1/marketdata/candles?symbol=EUR-USD&resolution=1s",
        ] {
            let [one, other] = [&one, &other].map(|client| client.get(path));
            assert_eq!((one.status, &one.body), (other.status, &other.body), "{path}");
            assert_eq!(one.status, 200, "{path}: {}", one.body);
        }
    }
}

/// The paths of all files below a directory.
pub(crate) fn files_below(directory: &Path) -> BTreeSet<PathBuf> {
    let mut found = BTreeSet::new();
    let mut left = vec![directory.to_owned()];
    while let Some(next) = left.pop() {
        for entry in std::fs::read_dir(next).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                left.push(path);
            } else {
                found.insert(path.strip_prefix(directory).unwrap().to_owned());
            }
        }
    }
    found
}

#[test]
fn a_start_with_a_checkpoint_leads_to_the_same_feeds_answers_and_files() {
    let plan = LocalPlan {
        sequencers: 1,
        engines: 1,
        loggers: 1,
        supervisors: 1,
        publishers: 2,
        webs: 2,
        reporters: 2,
        more: "[snapshot]\nfollowers = \"1s\"\n".to_owned(),
        ..LocalPlan::default()
    };
    let mut test = Followers { cluster: Cluster::start(&plan), plan };
    test.settle();
    test.trade(2_000);
    let first = ["publisher-1", "web-1", "reporter-1"];
    for name in first {
        wait::until("a checkpoint is written", || test.log(name).contains(WRITTEN));
    }
    test.trade(500);
    test.cluster.cluster.kill("publisher-1").unwrap();
    test.cluster.cluster.kill("web-1").unwrap();
    test.cluster.cluster.stop_node("reporter-1").unwrap();
    test.trade(1_000);
    for log in test.start(first) {
        assert!(log.contains(OWN), "{log}");
    }
    test.trade(500);
    test.settle();
    test.check_feeds();
    test.check_answers();
    let feeds =
        ["publisher-1", "publisher-2"].map(|name| std::fs::read(test.data(name).join("feed.itch")).unwrap());
    assert!(feeds[0] == feeds[1] && feeds[0].len() > 50_000, "the files of the feed are equal");

    // A damaged checkpoint is passed over, and the one before is used.
    test.cluster.cluster.stop_node("publisher-1").unwrap();
    let mut checkpoints: Vec<_> = std::fs::read_dir(test.data("publisher-1").join("checkpoints"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        // The kill above can leave a half-written file.
        .filter(|path| path.extension().is_some_and(|extension| extension == "checkpoint"))
        .collect();
    checkpoints.sort();
    assert_eq!(checkpoints.len(), 2, "{checkpoints:?}");
    let mut bytes = std::fs::read(&checkpoints[1]).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&checkpoints[1], bytes).unwrap();
    let [log] = test.start(["publisher-1"]);
    assert!(log.contains("a checkpoint is skipped") && log.contains(OWN), "{log}");
    test.check_feeds();

    // A new publisher begins with the checkpoint that another one has sent to the loggers.
    test.cluster.cluster.stop_node("publisher-1").unwrap();
    std::fs::remove_dir_all(test.data("publisher-1")).unwrap();
    let [log] = test.start(["publisher-1"]);
    assert!(log.contains("restored from the checkpoint of another publisher"), "{log}");
    test.trade(200);
    test.settle();
    test.check_feeds();

    let stores: Vec<_> = test
        .configuration()
        .nodes_of(Role::Reporter)
        .map(|node| test.configuration().data_of(node).join("reports"))
        .collect();
    let _kept = test.cluster.stop_and_leave();
    assert_eq!(files_below(&stores[0]), files_below(&stores[1]));
}

/// Flips a bit of a file or zeroes one of its pages, in place.
fn damage(path: &Path, intact: &[u8], random: &mut SmallRng) {
    const PAGE: usize = 4_096;
    let at = random.random_range(0..intact.len());
    let page = at / PAGE * PAGE;
    let (at, bytes) = if random.random() {
        (at, vec![intact[at] ^ 1 << random.random_range(0..8)])
    } else {
        (page, vec![0; PAGE.min(intact.len() - page)])
    };
    std::fs::File::options().write(true).open(path).unwrap().write_all_at(&bytes, at as u64).unwrap();
}

#[test]
fn a_publisher_and_a_web_node_repair_themselves_when_each_of_their_files_is_damaged() {
    let plan = LocalPlan { publishers: 2, webs: 2, ..LocalPlan::of(launcher::Shape::Development) };
    let mut test = Followers { cluster: Cluster::start(&plan), plan };
    test.settle();
    test.trade(6_000);
    test.settle();
    let (names, mut random) = (["publisher-1", "web-1"], SmallRng::seed_from_u64(1));
    for _ in 0..3 {
        let mut files = Vec::new();
        for (name, derived) in names.into_iter().zip(["feed.itch", "history"]) {
            test.cluster.cluster.stop_node(name).unwrap();
            let found = files_below(&test.data(name)).into_iter().filter(|path| path.starts_with(derived));
            let before = files.len();
            files.extend(
                found
                    .map(|path| test.data(name).join(path))
                    .map(|path| (std::fs::read(&path).unwrap(), path)),
            );
            files.retain(|(bytes, _)| !bytes.is_empty());
            assert!(files.len() > before, "{name} has no files");
        }
        files.iter().for_each(|(intact, path)| damage(path, intact, &mut random));
        let before = test.log("web-1").len();
        test.start(names);
        let (intact, feed) = &files[0];
        wait::until("the feed is repaired", || std::fs::read(feed).unwrap().starts_with(intact));
        wait::until("the history is replaced", || {
            test.log("web-1")[before..].contains("the history is complete")
        });
        test.check_feeds();
        test.check_answers();
    }
    test.cluster.stop();
}
