//! A cluster that opens and closes by its trading calendar.

use crate::support::client::{Client, value};
use crate::support::{Cluster, binaries};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan};
use node::{Clock, Configuration, Shutdown};
use std::time::Duration;
use wire::Nanos;

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;
/// Long enough that a slow node on a busy test machine does not count as failed.
const TIMING: &str = "[timing]\nfailover = \"600ms\"\ntakeover = \"400ms\"\nstatus = \"20ms\"\n";

/// The time of day in UTC of a second since 1970.
fn time_of(second: u64) -> String {
    let second = second % (24 * HOUR);
    format!("{:02}:{:02}:{:02}", second / HOUR, second / MINUTE % 60, second % 60)
}

/// A calendar with trading on every day.
fn calendar(open: u64, close: u64, end_of_day: u64) -> String {
    let [open, close, end_of_day] = [open, close, end_of_day].map(time_of);
    format!(
        "[calendar]\nzone = \"UTC\"\nweekdays = [\"mon\", \"tue\", \"wed\", \"thu\", \"fri\", \"sat\", \"sun\"]\n\
         open = \"{open}\"\nclose = \"{close}\"\nend_of_day = \"{end_of_day}\"\n"
    )
}

fn seconds(now: Nanos) -> u64 {
    now.0 / Nanos::SECOND.0
}

fn set_calendar(path: &std::path::Path, calendar: &str) {
    let text = std::fs::read_to_string(path).unwrap().replace("[calendar]\nby_hand = true\n", calendar);
    std::fs::write(path, text).unwrap();
}

#[test]
fn an_exchange_opens_on_time_although_the_leading_sequencer_is_killed_before() {
    let clock = Clock::start();
    // If the machine starts the cluster later than this, the exchange is already open.
    let open = seconds(clock.now()) + 25;
    let more = format!("{TIMING}{}", calendar(open, open + 10 * HOUR, open + 11 * HOUR));
    let mut running = Cluster::start(&LocalPlan { more, ..LocalPlan::default() });
    let mut client = Client::log_on(running.fix_addresses()[0]);
    running.cluster.kill("sequencer-1").unwrap();
    client.order_until("early", |answer| {
        let is_accepted = value(answer, 150) == "0";
        assert!(
            !is_accepted || seconds(clock.now()) >= open,
            "it was accepted before the exchange opened: {answer}"
        );
        is_accepted
    });
    let sequencer = running.cluster.configuration().node("sequencer-1").unwrap().clone();
    running.cluster.start_node(&sequencer).unwrap();
    running.cluster.wait_until_ready(&Shutdown::default()).unwrap();
    running.stop();
}

#[test]
fn steps_of_the_calendar_that_were_due_during_an_outage_follow_after_it() {
    let clock = Clock::start();
    let running = Cluster::start(&LocalPlan { more: TIMING.to_owned(), ..LocalPlan::default() });
    let mut client = Client::log_on(running.fix_addresses()[0]);
    client.order("today");
    client.wait_for_report("today", '0');
    let path = running.cluster.configuration().path.clone();
    let directory = running.stop_and_leave();

    // The exchange closes while no node runs.
    let close = seconds(clock.now()) + 2;
    set_calendar(&path, &calendar(close - 8 * HOUR, close, close + HOUR));
    while seconds(clock.now()) <= close {
        std::thread::park_timeout(Duration::from_millis(50));
    }
    let mut cluster = LocalCluster::start(Configuration::load(&path).unwrap(), binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let gateway = cluster.configuration().nodes.iter().find_map(|node| node.fix).unwrap();
    let mut client = Client::log_on(gateway);
    client.order("late");
    let refused = client.wait_for_report("late", '8');
    assert!(refused.contains("|39=8|"), "{refused}");
    client.send("H", "11=today|55=AMZN|54=1|");
    let expired = client.wait_for_report("today", 'I');
    assert_eq!(value(&expired, 39), "C", "a day order ends with its day: {expired}");
    cluster.stop().unwrap();
    drop(directory);
}

#[test]
fn an_exchange_that_never_closes_ends_its_day_and_trades_on() {
    let clock = Clock::start();
    let running = Cluster::start(&LocalPlan { more: TIMING.to_owned(), ..LocalPlan::default() });
    let mut client = Client::log_on(running.fix_addresses()[0]);
    client.order("today");
    client.wait_for_report("today", '0');
    let path = running.cluster.configuration().path.clone();
    let directory = running.stop_and_leave();

    let end = seconds(clock.now()) + 2;
    let calendar = format!("[calendar]\nzone = \"UTC\"\nend_of_day = \"{}\"\n", time_of(end));
    set_calendar(&path, &calendar);
    while seconds(clock.now()) <= end {
        std::thread::park_timeout(Duration::from_millis(50));
    }
    let mut cluster = LocalCluster::start(Configuration::load(&path).unwrap(), binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let gateway = cluster.configuration().nodes.iter().find_map(|node| node.fix).unwrap();
    let mut client = Client::log_on(gateway);
    client.wait_for_report("today", 'C');
    client.order("today");
    client.wait_for_report("today", '0');
    cluster.stop().unwrap();
    drop(directory);
}
