//! A new exchange with thousands of instruments comes up, also in a debug build.

use crate::support::Cluster;
use launcher::{LocalPlan, Shape};
use std::fmt::Write as _;

/// More than the default `rings.uncommitted` and `rings.reorder` have room for.
const INSTRUMENTS: usize = 10_000;

fn market() -> String {
    let mut text =
        "[engine]\ninstruments = 16384\n[rings]\nreorder = 16384\nuncommitted = 10240\n".to_owned();
    for id in 101..=100 + INSTRUMENTS {
        let _ = write!(
            text,
            "[[instrument]]\nid = {id}\nsymbol = \"S{id}\"\nprice_decimals = 2\ntick = 1\nlot = 1\ncurrency = \"USD\"\n"
        );
    }
    text
}

#[test]
fn one_process_founds_them_all() {
    let plan = LocalPlan { more: market(), ..LocalPlan::of(Shape::Development) };
    Cluster::start(&plan).stop();
}

#[test]
fn a_process_for_each_node_founds_them_all() {
    let plan = LocalPlan { more: market(), ..LocalPlan::default() };
    Cluster::start(&plan).stop();
}
