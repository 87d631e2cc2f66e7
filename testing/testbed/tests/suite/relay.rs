//! The copy of the log at another site is equal frame by frame, whichever processes are killed on the way; and a cluster can continue with
//! it.

use crate::support::PATIENCE;
use crate::support::binaries;
use exchange_config::ExchangeConfiguration as _;
use journal::{Expected, ScannedRecord};
use launcher::{LocalCluster, LocalPlan};
use node::{Configuration, Shutdown};
use std::ops::ControlFlow;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use test_support::wait;
use testbed::cluster::other_site::OtherSite;
use testbed::load::{self, Pace, Plan, RunLength, plan_for_cluster};

/// All messages of a journal.
fn messages(dir: &Path) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    let mut visit = |seen: ScannedRecord<'_>| {
        all.push(seen.message.to_vec());
        ControlFlow::Continue(())
    };
    journal::scan(dir, Expected { cluster: None, stream: None }, 0, &mut visit).unwrap();
    all
}

fn plan(cluster: &Configuration, seed: u64, seconds: u64) -> Plan {
    Plan {
        pace: Pace::Rate(1_000),
        amount: RunLength::Requests(1_000 * seconds),
        answer_timeout: PATIENCE,
        seed,
        ..plan_for_cluster(cluster)
    }
}

#[test]
fn another_site_has_an_equal_copy_of_the_log_in_spite_of_killed_processes_and_continues_with_it() {
    let directory = tempfile::tempdir().unwrap();
    let small = LocalPlan {
        sequencers: 1,
        engines: 1,
        loggers: 1,
        supervisors: 1,
        more: "[log]\nsegment = \"64KiB\"".to_owned(),
        ..LocalPlan::default()
    };
    let home = LocalPlan { relay: true, ..small.clone() };
    let home = Configuration::load(&home.write(directory.path()).unwrap()).unwrap();
    let mut other_site = OtherSite::of(&home, binaries()).unwrap();
    let copy = other_site.copy().to_owned();
    let logger = home.data_of(home.node("logger-1").unwrap());

    let mut cluster = LocalCluster::start(home.clone(), binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let trading = std::thread::spawn({
        let plan = plan(&home, 1, 4);
        move || load::run(&plan, &Shutdown::default(), &mut |_| {}).unwrap()
    });
    // The other site starts late and is killed twice; the relay is killed once.
    for round in 0..3 {
        other_site.start().unwrap();
        wait::until("something is shipped", || {
            // The directory is there before its first segment.
            let mut is_shipped = false;
            let scanned = journal::scan(&copy.join("log"), Expected::default(), 0, &mut |_| {
                is_shipped = true;
                ControlFlow::Break(())
            });
            scanned.is_ok() && is_shipped
        });
        crate::support::monitoring::has_metrics(home.node("relay-1").unwrap(), "lockstep_relay_");
        std::thread::park_timeout(Duration::from_millis(300 + 170 * round));
        if round == 1 {
            let relay = home.node("relay-1").unwrap();
            cluster.kill("relay-1").unwrap();
            cluster.start_node(relay).unwrap();
            std::thread::park_timeout(Duration::from_millis(250));
        }
        other_site.kill();
    }
    other_site.start().unwrap();
    let report = trading.join().unwrap();
    assert_eq!(report.unanswered, 0, "{report}");
    let events = messages(&logger.join("events")).len();
    wait::until("the copy has all events", || messages(&copy.join("events")).len() >= events);
    let frames = messages(&logger.join("log")).len();
    wait::until("the copy has all frames", || messages(&copy.join("log")).len() >= frames);
    cluster.stop().unwrap();
    other_site.kill();
    let (original, copied) = (messages(&logger.join("log")), messages(&copy.join("log")));
    assert!(
        copied.len() >= frames && original[..copied.len()] == copied,
        "{} of {}",
        copied.len(),
        original.len()
    );
    let (original, copied) = (messages(&logger.join("events")), messages(&copy.join("events")));
    assert!(
        copied.len() >= events && original[..copied.len()] == copied,
        "{} of {}",
        copied.len(),
        original.len()
    );

    // The cluster at the other site has nodes of its own with other ids, and the name of the lost cluster.
    let other = directory.path().join("other");
    std::fs::create_dir(&other).unwrap();
    let path = LocalPlan { sequencers: 2, ..small }.write(&other).unwrap();
    let text = std::fs::read_to_string(&path).unwrap();
    let own = Configuration::load(&path).unwrap().name;
    std::fs::write(&path, text.replace(&own, &home.name)).unwrap();
    let take_over = |more: &[&str]| {
        let mut command = Command::new(binaries().join("relay"));
        command.arg("takeover").arg("--data").arg(&copy).arg("--config").arg(&path).args(more);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    let output = take_over(&[]);
    assert!(
        output.contains("LOST: whatever was committed there later") && output.contains("Nothing was changed"),
        "{output}"
    );
    let site = Configuration::load(&path).unwrap();
    let adopted = site.data_of(site.node("logger-1").unwrap());
    assert!(!adopted.exists());
    assert!(take_over(&["--accept-loss"]).contains("logger-1 continues with it"));

    let mut cluster = LocalCluster::start(site.clone(), binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    assert!(cluster.console(&crate::support::OPEN).unwrap().contains("closed after a restore"));
    let report = load::run(&plan(&site, 2, 1), &Shutdown::default(), &mut |_| {}).unwrap();
    assert_eq!(report.unanswered, 0, "{report}");
    cluster.stop().unwrap();
    let (before, now) = (messages(&copy.join("log")), messages(&adopted.join("log")));
    assert!(now[..before.len()] == before);
    // Count commands, because how many of them share a frame depends on the machine's speed.
    let added = now[before.len()..].iter().map(|frame| wire::Frame::read(frame).unwrap());
    assert!(added.map(|frame| frame.header().command_count()).sum::<u64>() > 900);
}
