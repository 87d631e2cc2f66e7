//! `lockstep recover` with three hosts: what it refuses, and the return of a host that was given up.

use crate::support::hosts::Hosts;
use rustix::process::Signal;
use test_support::wait;

const ACCEPT: &str = " --accept-loss --by anna --why fire";

/// Runs `lockstep recover` until it has found something to recover, and returns its result.
fn recover(hosts: &Hosts, options: &str, finding: &str) -> Result<String, String> {
    let mut result = Err(String::new());
    wait::until(finding, || {
        result = hosts.try_console(&format!("recover --patience 4{options}"));
        result.as_ref().unwrap_or_else(|error| error).contains(finding)
    });
    result
}

/// Removes the data of these nodes.
fn wipe(hosts: &Hosts, roles: &[&str], host: usize) {
    roles
        .iter()
        .for_each(|role| std::fs::remove_dir_all(hosts.path(&format!("data/{role}-{host}"))).unwrap());
}

#[test]
fn a_stale_host_and_an_empty_one_trade_again_only_after_an_operator_has_given_up_the_third() {
    let mut hosts = Hosts::new(3, "");
    hosts.start_all();
    let kept = hosts.place(1, "kept", 5);
    hosts.settle();
    hosts.stop(1);
    // Each restart makes decisions that the first supervisor misses.
    for host in [2, 3] {
        hosts.stop(host);
        hosts.start(host);
        hosts.place(host, &format!("through-{host}-"), 1);
    }
    let later = hosts.place(2, "later", 5);
    hosts.stop_all();
    std::fs::remove_dir_all(hosts.path("data/supervisor-2")).unwrap();
    hosts.start(1);
    hosts.start(2);
    hosts.wait_for_log(2, "must first hear from supervisor-3");
    recover(&hosts, "", "Nothing was changed").unwrap();
    recover(&hosts, ACCEPT, "supervisor-2 votes").unwrap();
    assert_eq!((hosts.count_open(1, &kept), hosts.count_open(2, &later)), (5, 5));
    hosts.console("halt AMZN --by anna --why test --yes --patience 60");
    let log = hosts.console("log dump data/logger-1/log");
    assert!(log.contains("epoch start") && !log.contains("a loss was accepted"), "the history has changed");
}

#[test]
fn each_loss_is_shown_before_it_is_accepted_and_the_abandoned_host_cannot_undo_the_recovery() {
    let mut hosts = Hosts::new(3, "");
    hosts.start_all();
    let kept = hosts.place(1, "kept", 5);
    hosts.settle();
    hosts.stop(1);
    for host in [2, 3, 2, 3] {
        hosts.console(&format!("promote sequencer-{host} --by anna --why test --yes --patience 60"));
    }
    let lost = hosts.place(2, "lost", 5);
    hosts.kill(2);
    hosts.kill(3);
    wipe(&hosts, &launcher::CORE_ROLES, 2);
    hosts.start(1);
    hosts.start(2);
    let refusal = recover(&hosts, ACCEPT, "must first hear from supervisor-3").unwrap_err();
    assert!(refusal.contains("had not been shown before"), "{refusal}");
    // The run that accepts the supervisors' loss goes on to show the loggers', and leaves that to the next.
    let accepted = recover(&hosts, ACCEPT, "supervisor-2 votes").unwrap();
    assert!(!accepted.contains("has started"), "{accepted}");
    recover(&hosts, ACCEPT, "has started").unwrap();
    hosts.open();
    let later = hosts.place(1, "later", 5);

    hosts.start(3);
    wait::until("it is shut out", || {
        hosts.console("status --once").contains("To make this host a member again")
    });
    assert!(hosts.path("data/supervisor-3/control/control.redb").exists());
    hosts.console("promote sequencer-2 --by anna --why test --yes --patience 60");
    assert_eq!([&kept, &lost, &later].map(|orders| hosts.count_open(1, orders)), [5, 0, 5]);
    hosts.kill(3);
    wipe(&hosts, &launcher::CORE_ROLES, 3);
    hosts.start_all();
}

#[test]
fn no_loss_is_offered_while_the_only_log_shows_a_sign_of_life() {
    let mut hosts = Hosts::new(3, "");
    hosts.start_all();
    let kept = hosts.place(1, "kept", 5);
    hosts.settle();
    hosts.signal(3, Signal::STOP);
    for host in [1, 2] {
        hosts.stop(host);
        wipe(&hosts, &["logger"], host);
    }
    hosts.start(1);
    hosts.start(2);
    for _ in 0..2 {
        let refusal = recover(&hosts, ACCEPT, "ITS LOG ENDS").unwrap_err();
        assert!(refusal.contains("is alive: logger-3") && refusal.contains("never be of use"), "{refusal}");
    }
    hosts.signal(3, Signal::CONT);
    recover(&hosts, ACCEPT, "has started").unwrap();
    assert_eq!(hosts.count_open(1, &kept), 5);
}

#[test]
fn a_change_to_synced_after_a_power_cut_does_not_hide_the_loss() {
    let mut hosts = Hosts::new(1, "[log]\ndurability = \"written\"\n");
    hosts.start_all();
    hosts.place(1, "unsynced", 1);
    hosts.kill(1);
    let boot = hosts.path("data/logger-1/boot-id");
    std::fs::write(&boot, "an earlier boot").unwrap();
    let text = std::fs::read_to_string(hosts.path("cluster.toml")).unwrap();
    std::fs::write(hosts.path("cluster.toml"), text.replace("\"written\"", "\"synced\"")).unwrap();
    hosts.start(1);
    recover(&hosts, "", "Nothing was changed").unwrap();
    recover(&hosts, ACCEPT, "has started").unwrap();
    hosts.open();

    hosts.place(1, "synced", 1);
    hosts.kill(1);
    std::fs::write(&boot, "an earlier boot").unwrap();
    hosts.start_all();
    assert!(hosts.status()["closed"].is_null(), "a power cut that loses nothing has closed the cluster");
}

#[test]
fn a_logger_that_cannot_start_is_named_with_the_cause() {
    let mut hosts = Hosts::new(1, "");
    hosts.start_all();
    hosts.stop_all();
    // The logger now fails at every start, as on a broken disk.
    let cause = "data/logger-1/promise";
    std::fs::remove_file(hosts.path(cause)).unwrap();
    std::fs::create_dir(hosts.path(cause)).unwrap();
    hosts.start(1);
    wait::until("the status names it", || hosts.console("status --once").contains(cause));
    let refusal = recover(&hosts, "", cause).unwrap_err();
    assert!(refusal.contains("logger-1 keeps being restarted"), "{refusal}");
}
