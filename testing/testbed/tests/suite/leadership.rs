//! Changes of the leader with a host that is stopped, hardly runs, or waits for its disk.

use crate::support::hosts::Hosts;
use rustix::process::Signal;
use std::thread::park_timeout;
use std::time::Duration;
use test_support::wait;

#[test]
fn a_leader_that_is_stopped_is_replaced_before_it_ends() {
    let mut hosts = Hosts::new(3, "");
    hosts.start_all();
    let (leader, before) = (hosts.leader(), (1..=3).map(|host| hosts.log(host).len()).collect::<Vec<_>>());
    hosts.stop(leader);
    // A sequencer that ends first never learns of its successor.
    let last_lines = &hosts.log(leader)[before[leader - 1]..];
    assert!(last_lines.contains("another epoch was granted"), "{last_lines}");
    hosts.place(leader % 3 + 1, "after", 1);
}

#[test]
fn a_leader_that_stands_still_nine_tenths_of_the_time_is_replaced() {
    let mut hosts = Hosts::new(3, "");
    hosts.start_all();
    let leader = hosts.leader();
    let others = [leader % 3 + 1, (leader + 1) % 3 + 1].map(|host| format!("sequencer-{host}"));
    // Each pause is shorter than the failover timeout, but longer than the half of it for which a starved leader is kept.
    let is_replaced = (0..100).any(|_| {
        hosts.signal(leader, Signal::STOP);
        park_timeout(Duration::from_millis(540));
        hosts.signal(leader, Signal::CONT);
        park_timeout(Duration::from_millis(60));
        hosts.signal(leader, Signal::STOP);
        others.iter().any(|other| hosts.metric(other, "lockstep_sequencer_leading") == Some(1.0))
    });
    assert!(is_replaced);
}

#[test]
fn a_gateway_trades_while_the_logger_in_its_process_waits_for_the_disk() {
    let mut hosts = Hosts::new(3, "");
    hosts.start_all();
    let leader = hosts.leader();
    // Without its disk a leading supervisor would first have to be replaced.
    let leads = |host: &usize| {
        *host == leader
            || hosts.metric(&format!("supervisor-{host}"), "lockstep_supervisor_leading") == Some(1.0)
    };
    let stalled = (1..=3).find(|host| !leads(host)).unwrap();
    let promise = hosts.path(&format!("data/logger-{stalled}/promise"));
    let before = std::fs::read(&promise).unwrap();
    hosts.stall_disk(stalled);
    // For a new epoch each logger syncs its promise, in the thread that it shares with the gateway.
    hosts.console(&format!("promote sequencer-{} --by test --why test --yes", 6 - leader - stalled));
    hosts.place(stalled, "after", 20);
    wait::until("the logger has written its promise, and waits for its disk", || {
        std::fs::read(&promise).unwrap() != before
    });
    hosts.place(stalled, "later", 20);
}
