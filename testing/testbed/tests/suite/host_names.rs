//! Names of hosts that disappear, or get another address.

use crate::support::hosts::Hosts;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

#[test]
fn a_dead_hosts_name_is_not_needed_and_its_new_address_is_followed() {
    let mut hosts = Hosts::new(3, "[network]\ninterface = \"127.0.0.1\"\n");
    hosts.start_all();
    let mut orders = hosts.place(1, "first", 3);
    hosts.kill(3);
    hosts.set_address(3, "");
    hosts.stop(2);
    hosts.start(2);
    orders.extend(hosts.place(2, "second", 3));
    hosts.console("halt BTC-USD --by test --why test --yes");

    // The replacement has an empty disk, and the others are not started again.
    for role in ["logger", "engine", "gateway", "supervisor", "sequencer"] {
        let _ = std::fs::remove_dir_all(hosts.path(&format!("data/{role}-3")));
    }
    hosts.set_address(3, "127.0.0.3");
    hosts.start_all();
    hosts.kill(1);
    hosts.place(3, "third", 1);
    assert_eq!(hosts.count_open(3, &orders), orders.len());
}

#[test]
fn a_process_without_its_own_name_ends_so_that_it_is_started_again() {
    let mut hosts = Hosts::new(1, "");
    hosts.set_address(1, "");
    hosts.start(1);
    let status = hosts.wait_for_end(1).code().unwrap();
    assert!(![0, 2, 78].contains(&status), "the service manager would give up after {status}");
    assert!(hosts.log(1).contains("host-1.test"));
    hosts.set_address(1, "127.0.0.1");
    hosts.start_all();
}

#[test]
fn a_console_that_waits_finds_a_host_whose_name_appears_later() {
    let mut hosts = Hosts::new(1, "[network]\ntransport = \"unicast\"\n");
    hosts.set_address(1, "");
    let mut console = hosts.command(0);
    console.args(["status", "--until", "settled", "--patience", "100"]);
    let mut console = console.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut errors = BufReader::new(console.stderr.take().unwrap()).lines();
    assert!(errors.any(|line| line.unwrap().starts_with("waiting: ")));
    hosts.set_address(1, "127.0.0.1");
    hosts.start(1);
    assert!(console.wait().unwrap().success(), "{:?}", errors.last());
}
