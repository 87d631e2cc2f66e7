//! A new exchange with thousands of instruments comes up, also in a debug build.

use crate::support::{Cluster, binaries};
use launcher::{LocalCluster, LocalPlan, Shape};
use std::fmt::Write as _;

const INSTRUMENTS: usize = 10_000;

fn market() -> String {
    let mut text =
        "[engine]\ninstruments = 16384\n[rings]\nreorder = 16384\nuncommitted = 10240\n".to_owned();
    for id in 101..=100 + INSTRUMENTS {
        let _ = write!(
            text,
            "[[instrument]]\nid = {id}\nsymbol = \"S{id}\"\nprice_decimals = 2\ntick = 1\nlot = 1\ncurrency = \"USD\"\nchecks = \"none\"\n"
        );
    }
    text
}

#[test]
fn one_process_founds_them_all() {
    let plan = LocalPlan { more: market(), ..LocalPlan::of(Shape::Development) };
    let running = Cluster::start(&plan);
    let configuration = running.cluster.configuration().clone();
    let _files = running.stop_and_leave();
    // The leader of the second epoch compares each instrument of the file with those in the log.
    let mut cluster = LocalCluster::start(configuration, binaries()).unwrap();
    cluster.wait_until_ready(&node::Shutdown::default()).unwrap();
    cluster.stop().unwrap();
}

#[test]
fn a_process_for_each_node_founds_them_all() {
    let plan = LocalPlan { more: market(), ..LocalPlan::default() };
    Cluster::start(&plan).stop();
}
