//! A network of a test's own, in which it has an address that is not loopback.

use std::process::Command;
use test_support::own_process;
use test_support::skip::{has, needs};

/// The second address of the test's network.
pub(crate) const OTHER_HOST: &str = "192.0.2.1";

/// Whether the calling test of `module` has its own network. Otherwise this runs the test in a new process that has one.
pub(crate) fn is_in_own_network(module: &str) -> bool {
    if own_process::is_this() {
        for line in ["link set lo up".to_owned(), format!("address add {OTHER_HOST}/32 dev lo")] {
            assert!(Command::new("ip").args(line.split(' ')).status().unwrap().success(), "ip {line}");
        }
        return true;
    }
    if has(needs::ROOT, "unshare", &["--net", "ip", "link", "set", "lo", "up"]) {
        // The test harness names each test's thread after the test.
        let thread = std::thread::current();
        own_process::run(&["unshare", "--net"], module, thread.name().unwrap().rsplit("::").next().unwrap());
    }
    false
}
