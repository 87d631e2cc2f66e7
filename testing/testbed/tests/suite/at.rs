//! `lockstep at` restores the same state from the loggers of the running cluster and from a log directory, with a snapshot and without
//! one.

use crate::support;
use crate::support::Cluster;
use crate::support::PATIENCE;
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::calendar::Date;
use journal::{Expected, Stream, scan_with_archive};
use launcher::LocalPlan;
use node::{Configuration, Shutdown};
use serde_json::Value;
use std::ops::ControlFlow;
use std::process::Command;
use testbed::load::{self, Pace, Plan, RunLength, plan_for_cluster};
use wire::{Frame, Nanos};

fn output(arguments: &[&str]) -> Vec<u8> {
    let output = Command::new(support::lockstep()).arg("at").args(arguments).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

fn at(arguments: &[&str]) -> Value {
    serde_json::from_slice(&output(arguments)).unwrap()
}

fn trade(configuration: &Configuration) {
    let plan = Plan {
        pace: Pace::Rate(1_000),
        amount: RunLength::Requests(1_500),
        answer_timeout: PATIENCE,
        ..plan_for_cluster(configuration)
    };
    assert_eq!(load::run(&plan, &Shutdown::default(), &mut |_| {}).unwrap().unanswered, 0);
}

#[test]
fn the_state_at_a_time_is_the_same_from_the_loggers_from_a_snapshot_and_from_the_whole_log() {
    let plan = LocalPlan { more: "[snapshot]\ncommands = 300\n".to_owned(), ..LocalPlan::default() };
    let mut running = Cluster::start(&plan);
    let configuration = running.cluster.configuration().clone();
    trade(&configuration);
    running.cluster.wait_until_settled(PATIENCE, &Shutdown::default()).unwrap();
    let logger = configuration.nodes_of(Role::Logger).next().unwrap();
    let data = configuration.data_of(logger);
    let (log, config) = (data.join("log"), configuration.path.clone());
    let (log, config) = (log.to_str().unwrap(), config.to_str().unwrap());

    // A frame in the middle of trading, and its time stamp as text.
    let (mut stamps, expected) =
        (Vec::new(), Expected { stream: Some(Stream::Frames), ..Expected::default() });
    scan_with_archive(data.join("log").as_path(), expected, 0, &mut |seen| {
        stamps.push(Frame::read(seen.message).unwrap().header().timestamp);
        ControlFlow::Continue(())
    })
    .unwrap();
    let middle = stamps[stamps.len() * 2 / 3];
    let (second, nanos) = (middle.0 / Nanos::SECOND.0 % 86_400, middle.0 % Nanos::SECOND.0);
    let (hour, minute, second) = (second / 3_600, second / 60 % 60, second % 60);
    let moment = format!("{}T{hour:02}:{minute:02}:{second:02}.{nanos:09}Z", Date::of(middle));

    let asked = at(&[&moment, "--config", config, "--json"]);
    assert_eq!(asked["stamped"], Value::from(moment.clone()));
    assert_eq!(asked["accounts"].as_array().unwrap().len(), configuration.venue().accounts.len());
    assert!(
        asked["books"].as_array().unwrap().iter().any(|book| !book["bids"].as_array().unwrap().is_empty())
    );
    assert_eq!(at(&[&moment, log, "--config", config, "--json"]), asked);
    // The same log without its snapshots.
    let elsewhere = tempfile::tempdir().unwrap();
    let alone = elsewhere.path().join("log");
    std::os::unix::fs::symlink(log, &alone).unwrap();
    assert_eq!(at(&[&moment, alone.to_str().unwrap(), "--config", config, "--json"]), asked);

    let text = String::from_utf8(output(&[&moment, "--config", config, "--levels", "2"])).unwrap();
    println!("{text}");
    let line = |begin: &str| text.lines().any(|line| line.trim_start().starts_with(begin));
    assert!(line("after frame ") && line("AMZN: continuous") && line("account 4") && line("USD "), "{text}");

    let now = at(&["now", "--config", config, "--json"]);
    assert!(now["sequence"].as_u64() > asked["sequence"].as_u64());
    running.stop();
}
