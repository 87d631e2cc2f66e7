//! A reporter is killed repeatedly while clients trade. Its files must contain exactly what the loggers'
//! event journal reports.

use crate::expected::{ExpectedRows, Row, RowSummary, comparable, rows};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use follower::{EventPosition, Follower, FollowerNode as _, Received};
use journal::{Expected, Stream, scan_with_archive};
use launcher::{LocalCluster, LocalPlan};
use node::{Configuration, NodeArgs, NodeEntry, Shutdown};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use reporter::ReporterNode;
use reporter::parts::Table;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::Duration;
use test_support::own_process;
use testbed::load::{self, Pace, Plan, RunLength, plan_for_cluster};
use wire::{Event, Nanos};

/// The time limit for every step.
const PATIENCE: Nanos = Nanos(60 * Nanos::SECOND.0);
const KILLS: u64 = 12;

/// Sends orders for some seconds, and waits for all answers.
fn trade(configuration: &Configuration) {
    let plan = Plan {
        pace: Pace::Rate(500),
        amount: RunLength::Requests(4_000),
        answer_timeout: PATIENCE,
        ..plan_for_cluster(configuration)
    };
    let report = load::run(&plan, &Shutdown::default(), &mut |_| {}).unwrap();
    assert_eq!(report.unanswered, 0, "{report}");
}

/// Calls `each` for the rows of all files below a directory.
fn for_each_row(directory: &Path, each: &mut dyn FnMut(&Row)) {
    let Ok(entries) = std::fs::read_dir(directory) else { return };
    for path in entries.map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            for_each_row(&path, each);
        } else if path.extension().is_some_and(|end| end == "parquet") {
            rows(std::fs::read(&path).unwrap().into()).iter().for_each(&mut *each);
        }
    }
}

/// Runs another reporter in this process that finds the day over. The positions that it writes must equal the
/// sums of the trades in its files.
fn end_the_day(configuration: &Configuration, reporter: &NodeEntry) {
    let arguments =
        NodeArgs { config: configuration.path.clone(), node: reporter.name.clone(), with_parent: false };
    let started = exchange_config::start(&arguments, Role::Reporter).unwrap();
    let mut node = ReporterNode::open(&started).unwrap();
    let loggers = configuration.loggers();
    let mut follower = Follower::new(loggers, EventPosition::default());
    while follower.receive(&mut node).unwrap() != Received::Quiet {}
    let tomorrow = Nanos(started.clock.now().0 + 86_400 * Nanos::SECOND.0);
    let reports = configuration.data_of(reporter).join("reports");
    // Each call writes for a limited time.
    test_support::wait::until("the end of the day is written", || {
        node.rest(tomorrow, Received::Quiet).unwrap();
        reports.join("positions").exists()
    });

    let mut held = BTreeMap::<(String, String), i64>::new();
    for_each_row(&reports.join("positions"), &mut |row| {
        held.insert((row["account"].clone(), row["symbol"].clone()), row["position"].parse().unwrap());
    });
    assert_eq!(held.len(), configuration.venue().accounts.len() * configuration.venue().instruments.len());
    let mut moved = |account: &str, row: &Row, sign: i64| {
        let quantity = row["quantity"].parse::<i64>().unwrap();
        *held.get_mut(&(row[account].clone(), row["symbol"].clone())).unwrap() -= sign * quantity;
    };
    for_each_row(&reports.join("trades"), &mut |row| {
        moved("buyer_account", row, 1);
        moved("seller_account", row, -1);
    });
    let deposited: BTreeSet<_> = held.values().collect();
    assert_eq!(deposited.len(), 1, "without its trades each account has its first deposit: {held:?}");
    let (mut orders, mut balances) = (0, 0);
    for_each_row(&reports.join("books"), &mut |_| orders += 1);
    for_each_row(&reports.join("balances"), &mut |_| balances += 1);
    assert!(
        orders > 0 && balances == configuration.venue().accounts.len(),
        "{orders} open orders, {balances} balances"
    );
}

fn files_below(directory: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

/// Flips a bit or zeroes a page in each report of a stopped reporter, which must then start and give each its bytes back.
fn damage_every_report(cluster: &mut LocalCluster, reporter: &NodeEntry, random: &mut SmallRng) {
    const PAGE: usize = 4_096;
    let reports = cluster.configuration().data_of(reporter).join("reports");
    let damage = |path: PathBuf| {
        let (intact, file) =
            (std::fs::read(&path).unwrap(), std::fs::File::options().write(true).open(&path).unwrap());
        let at = random.random_range(0..intact.len());
        if random.random() {
            file.write_all_at(&[intact[at] ^ 1 << random.random_range(0..8)], at as u64).unwrap();
        } else {
            let page = at / PAGE * PAGE;
            file.write_all_at(&vec![0; PAGE.min(intact.len() - page)], page as u64).unwrap();
        }
        (path, file, intact)
    };
    let damaged: Vec<_> = files_below(&reports).into_iter().map(damage).collect();
    assert!(damaged.len() > 12, "{} files", damaged.len());
    cluster.start_node(reporter).unwrap();
    for (path, file, intact) in damaged {
        // A file of the newest part is replaced by a longer one at the start.
        let is_replaced = || file.metadata().unwrap().nlink() == 0;
        test_support::wait::until(&format!("{} is repaired", path.display()), || {
            is_replaced() || std::fs::read(&path).unwrap() == intact
        });
    }
}

#[test]
fn a_reporter_killed_while_clients_trade_writes_every_record_once() {
    if !own_process::is_this() {
        let test = "a_reporter_killed_while_clients_trade_writes_every_record_once";
        return own_process::run(&[], module_path!(), test);
    }
    let directory = tempfile::tempdir().unwrap();
    let plan = LocalPlan {
        reporters: 2,
        more: "[reports]\nrows = 500\nevery = \"100ms\"\n".to_owned(),
        ..LocalPlan::default()
    };
    let configuration = Configuration::load(&plan.write(directory.path()).unwrap()).unwrap();
    let binaries = Path::new(env!("CARGO_BIN_EXE_reporter")).parent().unwrap();
    let mut cluster =
        LocalCluster::start(configuration.clone(), binaries).unwrap_or_else(|error| panic!("{error:#}"));
    cluster.wait_until_ready(&Shutdown::default()).unwrap_or_else(|error| panic!("{error:#}"));
    let mut reporters = configuration.nodes_of(Role::Reporter);
    let (reporter, other) = (reporters.next().unwrap(), reporters.next().unwrap());

    let mut random = SmallRng::seed_from_u64(20_261_219);
    std::thread::scope(|scope| {
        let trading = scope.spawn(|| trade(&configuration));
        for _ in 0..KILLS {
            // In any state.
            std::thread::park_timeout(Duration::from_millis(random.random_range(30..900)));
            cluster.kill(&reporter.name).unwrap();
            cluster.start_node(reporter).unwrap();
        }
        trading.join().unwrap();
    });
    cluster.wait_until_settled(PATIENCE, &Shutdown::default()).unwrap_or_else(|error| panic!("{error:#}"));
    cluster.stop_node(&other.name).unwrap_or_else(|error| panic!("{error:#}"));
    end_the_day(&configuration, other);
    // This process has the ports of the other one now, so the first one takes its files of the day's end.
    cluster.stop_node(&reporter.name).unwrap_or_else(|error| panic!("{error:#}"));
    for table in ["accounts", "balances", "house_balances", "positions", "books", "instruments"] {
        let [from, to] =
            [other, reporter].map(|node| configuration.data_of(node).join("reports").join(table));
        // It has its own only if the test has passed midnight.
        let _ = std::fs::remove_dir_all(&to);
        std::fs::rename(from, to).unwrap();
    }
    damage_every_report(&mut cluster, reporter, &mut random);
    cluster.stop().unwrap_or_else(|error| panic!("{error:#}"));

    // At least some of the restarts must have found reports.
    let log = std::fs::read_to_string(configuration.data_of(reporter).join("node.log")).unwrap();
    let starts: Vec<_> = log.lines().filter(|line| line.contains("the reports continue there")).collect();
    let continued = starts.iter().filter(|line| !line.contains("event 0 ")).count();
    assert!(continued > 2, "only {continued} of {} starts found reports", starts.len());

    let logger = configuration.nodes_of(Role::Logger).next().unwrap();
    let (mut walk, mut events) = (ExpectedRows::default(), 0_u64);
    let expected = Expected { stream: Some(Stream::Events), ..Expected::default() };
    scan_with_archive(&configuration.data_of(logger).join("events"), expected, 0, &mut |seen| {
        walk.apply(&Event::read(seen.message).unwrap());
        events += 1;
        ControlFlow::Continue(())
    })
    .unwrap();
    let mut summaries = Vec::new();
    for table in [Table::Trades, Table::Orders, Table::Transfers] {
        let (folder, name) =
            (configuration.data_of(reporter).join("reports").join(table.name()), table.name());
        for_each_row(&folder, &mut |row| summaries.push(RowSummary::of(name, row)));
    }
    let (rows, expected) = (comparable(summaries), comparable(walk.summaries));
    println!(
        "{events} events, {} records, {KILLS} kills, {continued} starts that found reports",
        expected.len()
    );
    assert!(expected.len() > 2_000, "{} records are few", expected.len());
    assert!(rows == expected, "{} records found, {} expected", rows.len(), expected.len());
}
