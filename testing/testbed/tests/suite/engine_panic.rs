//! An order of a certain ClOrdID makes every engine of a cluster panic. The restarted engines stop before that order, and continue when an
//! operator has quarantined it.
//!
//! `RUSTFLAGS="--cfg lockstep_planted" CARGO_TARGET_DIR=target/planted cargo build --bins`, then the same with
//! `cargo test -p testbed --test suite engine_panic::`.

use crate::support;
use crate::support::PATIENCE;
use crate::support::binaries;
use crate::support::client::Client;
use cluster::Role;
use cluster::status::Detail;
use exchange_config::ExchangeConfiguration as _;
use launcher::LocalCluster;
use node::{Configuration, NodeEntry, Shutdown};
use std::process::{Command, Output};
use test_support::wait;
use testbed::chaos::cluster_plan;
use wire::Nanos;

const FAILOVER: &str = "600ms";

fn quarantine(config: &std::path::Path, seq: u64) -> Output {
    let mut command = Command::new(support::lockstep());
    command.args(["quarantine", &seq.to_string(), "--by", "desk", "--why", "it panics", "--yes", "--config"]);
    command.arg(config).output().unwrap()
}

#[test]
fn an_order_that_makes_all_engines_panic_is_skipped_after_an_operator_has_quarantined_it() {
    let directory = tempfile::tempdir().unwrap();
    let config = cluster_plan(FAILOVER).write(directory.path()).unwrap();
    let configuration = Configuration::load(&config).unwrap();
    let shutdown = Shutdown::default();
    let mut cluster = LocalCluster::start(configuration.clone(), binaries()).unwrap();
    cluster.wait_until_ready(&shutdown).unwrap();
    let clock = cluster.clock();
    let address = configuration.nodes_of(Role::Gateway).find_map(|node| node.fix).unwrap();
    let mut client = Client::log_on(address);
    client.order("before");
    client.wait_for("|150=0|");
    client.order("POISON");

    // Both engines end, the second one when it takes over. Each is started again, as by a service manager.
    let engines: Vec<NodeEntry> = configuration.nodes_of(Role::Engine).cloned().collect();
    for engine in &engines {
        let note = configuration.data_of(engine).join("poison");
        wait::until("both have noted it", || note.exists());
    }
    for engine in &engines {
        cluster.kill(&engine.name).unwrap(); // it has ended, or will do so soon
        cluster.start_node(engine).unwrap();
    }
    let mut seq = None;
    for engine in &engines {
        wait::until("each stops before it", || {
            cluster.poll().unwrap();
            let status = cluster.board().status(engine.id).map(|status| status.detail.clone());
            let Some(Detail::Engine { stopped, ready: false, .. }) = status else { return false };
            seq = stopped.map(|seq| seq.0);
            stopped.is_some()
        });
    }
    let seq = seq.unwrap();

    let slip = quarantine(&config, seq - 1);
    assert!(!slip.status.success(), "{slip:?}");
    assert!(String::from_utf8_lossy(&slip.stderr).contains("nothing was changed"), "{slip:?}");
    let done = quarantine(&config, seq);
    let output = String::from_utf8_lossy(&done.stdout);
    assert!(done.status.success(), "{done:?}");
    assert!(output.contains("as \"POISON\"") && output.contains("a planted panic"), "{output}");
    assert!(output.contains("Quarantined:"), "{output}");

    let reject = client.wait_for("|150=8|");
    assert!(reject.contains("skipped it"), "{reject}");
    client.order("after");
    client.wait_for("|150=0|");
    cluster.wait_until_settled(PATIENCE, &shutdown).unwrap();
    let again = quarantine(&config, seq);
    assert!(String::from_utf8_lossy(&again.stdout).contains("quarantined already"), "{again:?}");
    cluster.stop().unwrap();
}
