//! Bits that change in the files of loggers.

use crate::support::hosts::{Hosts, flip};
use test_support::wait;

const SMALL_SEGMENTS: &str = "[log]\nsegment = \"64KiB\"\n";

fn with_history() -> (Hosts, Vec<String>) {
    let mut hosts = Hosts::new(3, SMALL_SEGMENTS);
    hosts.start_all();
    let orders = hosts.place(1, "order", 2_500);
    hosts.settle();
    (hosts, orders)
}

#[test]
fn damage_in_every_logger_is_repaired_without_an_operator_and_costs_no_vote() {
    let (mut hosts, orders) = with_history();
    hosts.stop_all();
    for host in 1..=3 {
        let segments = hosts.files(&format!("data/logger-{host}/log"), ".seg");
        // A segment of its own, one that all share, and a header.
        flip(&segments[host - 1], 5_000);
        flip(&segments[3], 3_000 * host as u64);
    }
    flip(&hosts.files("data/logger-1/events", ".seg")[0], 5_000);
    flip(&hosts.files("data/logger-2/events", ".seg")[1], 30);
    let before: Vec<_> = (1..=3).map(|host| hosts.log(host).len()).collect();
    hosts.start(1);
    hosts.wait_for_log(1, "waits for the repair of damage");
    hosts.start_all();
    assert_eq!(hosts.count_open(2, &orders), orders.len());
    hosts.stop_all();
    for host in 1..=3 {
        assert!(!hosts.log(host)[before[host - 1]..].contains("incarnation has ended"));
        hosts.console(&format!("log verify data/logger-{host}/log"));
    }
    hosts.console("log verify data/logger-1/events");
    hosts.console("log verify data/logger-2/events");
}

#[test]
fn a_running_logger_finds_and_repairs_damage_in_its_log_its_events_and_its_snapshots() {
    let (hosts, _) = with_history();
    hosts.console("snapshot");
    let files = [("log", ".seg"), ("events", ".seg"), ("snapshots", ".snapshot")]
        .map(|(folder, ending)| hosts.files(&format!("data/logger-2/{folder}"), ending).remove(0));
    let intact = files.clone().map(|file| std::fs::read(file).unwrap());
    files.iter().for_each(|file| flip(file, 500));
    for (file, intact) in files.iter().zip(intact) {
        wait::until("the file is repaired", || std::fs::read(file).is_ok_and(|bytes| bytes == intact));
    }
    wait::until("the repairs are counted", || {
        hosts.metric("logger-2", "lockstep_logger_repairs_total") == Some(3.0)
    });
    hosts.place(2, "after", 1);
}

#[test]
fn damage_without_a_good_copy_is_reported() {
    let mut hosts = Hosts::new(1, SMALL_SEGMENTS);
    hosts.start_all();
    hosts.place(1, "order", 1_000);
    flip(&hosts.files("data/logger-1/log", ".seg")[0], 5_000);
    wait::until("it is reported", || hosts.metric("logger-1", "lockstep_logger_damaged_files") == Some(1.0));
}
