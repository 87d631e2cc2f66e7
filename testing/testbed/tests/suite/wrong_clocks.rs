//! Hosts whose clocks are wrong from their start, or are set while they run.

use crate::support::client::value;
use crate::support::hosts::{Hosts, text_of};
use node::Clock;
use rustix::process::Signal;
use std::time::Duration;
use test_support::wait;
use wire::Nanos;

const DAY: i64 = 86_400;

/// A market that is open from six hours ago until in six hours, every day.
fn open_market() -> String {
    let hour = |later: u64| (Clock::start().now().0 / Nanos::SECOND.0 / 3_600 + later) % 24;
    let days = r#"["mon", "tue", "wed", "thu", "fri", "sat", "sun"]"#;
    format!(
        "[calendar]\nzone = \"UTC\"\nopen = \"{:02}:00\"\nclose = \"{:02}:00\"\nweekdays = {days}\n",
        hour(18),
        hour(6)
    )
}

/// By how many seconds the exchange's time is ahead, by the report of a new order.
fn seconds_ahead(hosts: &Hosts, host: usize, name: &str) -> i64 {
    let report = hosts.client(host).order_until(name, |report| report.contains("|150=0|"));
    let stamp = fix::timestamp::parse(value(&report, 60).as_bytes()).unwrap();
    (stamp.0.cast_signed() - Clock::start().now().0.cast_signed()) / Nanos::SECOND.0.cast_signed()
}

/// Checks that a host's gateway has a fresh order accepted, and one rejected that waited in its socket for
/// longer than the default `max_order_age`.
fn check_that_only_old_orders_expire(hosts: &Hosts, host: usize, name: &str) {
    let mut client = hosts.client(host);
    let pause = hosts.configuration.timing.max_order_age.saturating_add(Nanos::SECOND);
    for attempt in 0..2 {
        client.order_until(&format!("{name}-fresh-{attempt}-"), |report| report.contains("|150=0|"));
        let old = format!("{name}-old-{attempt}");
        hosts.signal(host, Signal::STOP);
        client.order(&old);
        std::thread::park_timeout(Duration::from_nanos(pause.0));
        hosts.signal(host, Signal::CONT);
        // The gateway itself may reject the order just after the pause, before the engine can call it too old.
        let report = client.take_message(|message| message.contains(&format!("|11={old}|")));
        assert!(report.contains("|150=8|"), "{report}");
    }
}

#[test]
fn a_gateway_whose_clock_is_wrong_expires_only_old_orders() {
    let mut hosts = Hosts::new(3, &open_market());
    hosts.start_all();
    let wrong = hosts.leader() % 3 + 1;
    for (name, seconds) in [("ahead", 30), ("behind", -30)] {
        hosts.stop(wrong);
        hosts.set_clock(wrong, seconds);
        hosts.start(wrong);
        check_that_only_old_orders_expire(&hosts, wrong, name);
    }
}

#[test]
fn a_host_that_is_a_year_ahead_never_leads_and_nothing_expires() {
    let mut hosts = Hosts::new(3, &open_market());
    hosts.start_all();
    let orders = hosts.place(1, "day", 10);
    let leader = hosts.leader();
    let (wrong, right) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    hosts.stop(wrong);
    hosts.set_clock(wrong, 365 * DAY);
    hosts.start(wrong);
    let sequencer = format!("sequencer-{wrong}");
    wait::until("the offset is a metric", || {
        hosts
            .metric(&sequencer, "lockstep_clock_offset_seconds")
            .is_some_and(|ahead| (ahead - (365 * DAY) as f64).abs() < 60.0)
    });
    // The metric is set a moment before the problem.
    wait::until("the sequencer is not ready", || !hosts.is_ready(&sequencer));
    wait::until("status shows it", || {
        let status = hosts.status();
        let mut nodes = status["nodes"].as_array().into_iter().flatten();
        nodes.any(|node| {
            node["name"] == *sequencer
                && node["clock_offset_seconds"].as_f64().is_some_and(|ahead| ahead > 1e7)
        })
    });
    assert!(hosts.try_console("status --until settled --patience 3").is_err());
    assert!(
        hosts.try_console(&format!("promote {sequencer} --by test --why test --yes --patience 3")).is_err()
    );

    hosts.kill(leader);
    hosts.start(leader);
    assert!(seconds_ahead(&hosts, right, "after").abs() < 600);
    assert_ne!(hosts.leader(), wrong);

    hosts.set_clock(wrong, 0);
    hosts.restart_on_request(wrong);
    hosts.settle();
    assert_eq!(hosts.count_open(wrong, &orders), orders.len());
}

#[test]
fn a_step_of_the_leaders_clock_is_not_adopted() {
    for count in [1, 3] {
        let mut hosts = Hosts::new(count, &open_market());
        hosts.start_all();
        let (orders, leader) = (hosts.place(1, "day", 3), hosts.leader());
        hosts.set_clock(leader, DAY);
        wait::until("the step is a metric", || {
            hosts
                .metric(&format!("sequencer-{leader}"), "lockstep_clock_step_seconds")
                .is_some_and(|step| step > 1e4)
        });
        assert!(seconds_ahead(&hosts, leader, "after").abs() < 600);
        assert_eq!(hosts.count_open(leader, &orders), orders.len());
    }
}

#[test]
fn a_log_that_has_run_ahead_returns_to_the_present() {
    let operator = "--by test --why test --yes";
    let mut hosts = Hosts::new(1, &open_market());
    hosts.start_all();
    let refused = hosts.try_console(&format!("reset-time {operator}")).unwrap_err();
    assert!(refused.contains("correct the hosts' clocks"), "{refused}");
    hosts.place(1, "before", 1);
    hosts.stop_all();
    // A single host has no other clock to compare with.
    hosts.set_clock(1, 30 * DAY);
    hosts.start_all();
    let deposit = format!("deposit 1 5 USD {operator}");
    text_of(&hosts.command(1).args(deposit.split(' ')).output().unwrap()).unwrap();
    hosts.stop_all();
    let count =
        |hosts: &Hosts, words: &str| hosts.console("log dump data/logger-1/log").matches(words).count();
    let (ended_days, deposits) = (count(&hosts, "end day"), count(&hosts, "move money"));
    assert!(ended_days > 0 && deposits > 0);
    hosts.set_clock(1, 0);
    hosts.start(1);
    assert!(seconds_ahead(&hosts, 1, "ahead") > 29 * DAY);
    wait::until("it is a metric", || {
        hosts.metric("sequencer-1", "lockstep_sequencer_log_ahead_seconds") > Some(1e6)
    });

    hosts.console(&format!("reset-time {operator}"));
    assert!(seconds_ahead(&hosts, 1, "reset").abs() < 600);
    check_that_only_old_orders_expire(&hosts, 1, "reset");
    hosts.stop_all();
    hosts.start_all();
    assert!(seconds_ahead(&hosts, 1, "again").abs() < 600);
    hosts.console(&deposit);
    assert_eq!((count(&hosts, "end day"), count(&hosts, "move money")), (ended_days, deposits + 1));
    hosts.console("at now");
    hosts.console("statement 1 USD data/logger-1/log --config cluster.toml");
    hosts.console("log verify data/logger-1/log");
}
