//! The load for measurements, and the benchmark that uses it.

use crate::support::{self, Cluster};
use launcher::{LocalPlan, Shape};
use node::Shutdown;
use testbed::load::{FlowShape, Pace, Plan, RunLength, lean, plan_for_cluster};
use wire::Nanos;

#[test]
fn the_exchange_executes_the_orders_and_cancels_of_the_lean_load() {
    [lean::Protocol::Fix, lean::Protocol::Binary].into_iter().for_each(run_lean_load);
}

fn run_lean_load(protocol: lean::Protocol) {
    let running = Cluster::start(&LocalPlan { sessions: 1, ..LocalPlan::of(Shape::Development) });
    let plan = Plan {
        pace: Pace::Window(64),
        amount: RunLength::Requests(5_000),
        answer_timeout: Nanos(60 * Nanos::SECOND.0),
        ..plan_for_cluster(running.cluster.configuration())
    };
    let outcome = lean::run(&plan, protocol, &Shutdown::default()).unwrap();
    assert_eq!((outcome.answered, outcome.latency.len() + outcome.refused), (5_000, 5_000));
    // More than a quarter are cancels. Some requests may be refused on a busy machine.
    assert!(outcome.refused < 1_000 && (500..=1_000).contains(&outcome.fills), "{outcome:?}");
    running.stop();
}

#[test]
fn the_benchmark_compares_two_builds_with_a_cluster_key() {
    let mut command = std::process::Command::new(support::lockstep());
    command.args("bench throughput --pairs 1 --seconds 1 --rate 500 --shape development --keyed".split(' '));
    let output = command.arg("--binaries").arg(support::binaries()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    let row = text.lines().find_map(|line| line.strip_prefix("answers a second")).unwrap();
    let figures: Vec<f64> = row.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    assert!(
        matches!(figures[..], [own, baseline, _, other, _] if own > 0.0 && baseline > 0.0 && other > 0.0),
        "{text}"
    );
}

#[test]
fn a_cluster_with_the_threads_of_a_large_host_syncs_and_takes_snapshots_under_load() {
    let mut command = std::process::Command::new(support::lockstep());
    let options = "--pairs 1 --seconds 2 --rate 500 --threads --synced --snapshots 300 --no-baseline";
    let output = command.args(["bench", "throughput"]).args(options.split(' ')).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    let row = text.lines().find_map(|line| line.strip_prefix("in its busiest thread, us")).unwrap();
    assert!(row.split_whitespace().next().unwrap().parse::<f64>().unwrap() > 0.0, "{text}");
}

#[test]
fn every_row_of_the_wide_benchmark_works() {
    let mut command = std::process::Command::new(support::lockstep());
    let output = command.args("bench wide --small 100 --large 200".split(' ')).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(String::from_utf8(output.stdout).unwrap().contains("web node: stop"));
}

#[test]
fn all_events_of_a_command_that_overflows_the_ring_come_from_the_engine() {
    const ORDERS: u64 = 30_000;
    let more = "[rings]\nevents = 8192\n".to_owned();
    let mut running = Cluster::start(&LocalPlan { more, ..LocalPlan::of(Shape::Development) });
    let configuration = running.cluster.configuration().clone();
    let plan = Plan {
        pace: Pace::Window(64),
        amount: RunLength::Requests(ORDERS),
        shape: FlowShape::Resting,
        answer_timeout: support::PATIENCE,
        ..plan_for_cluster(&configuration)
    };
    testbed::load::run(&plan, &Shutdown::default(), &mut |_| {}).unwrap();
    let cancel: Vec<_> = "cancel --all --by test --why test --yes --patience 300".split(' ').collect();
    let cancelled = running.cluster.console(&cancel).unwrap().lines().count();
    assert!(cancelled as u64 > ORDERS / 2, "{cancelled}");
    running.cluster.wait_until_settled(support::PATIENCE, &Shutdown::default()).unwrap();
    for node in &configuration.nodes {
        let log = launcher::log_of(&configuration, node).unwrap();
        assert!(!log.contains("computing them from the log"), "{log}");
    }
    running.stop();
}

#[test]
fn the_benchmark_of_pauses_has_a_row_for_each_command() {
    let mut command = std::process::Command::new(support::lockstep());
    let output =
        command.args("bench pauses --resting 500 --runs 1 --shape development".split(' ')).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(text.lines().skip_while(|line| !line.starts_with("medians")).count(), 5, "{text}");
}

#[test]
fn the_benchmark_of_transfers_has_a_rate_for_each_part() {
    let mut command = std::process::Command::new(support::lockstep());
    let options =
        "--runs 1 --seconds 1 --accounts 100 --window 200 --shape development --durability written --web";
    let output = command.args(["bench", "transfers"]).args(options.split(' ')).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    for part in ["1 sessions, 200 unanswered each", "one at a time  ", "one at a time by 64 callers"] {
        let row = text.lines().find_map(|line| line.strip_prefix(part)).unwrap_or_else(|| panic!("{text}"));
        assert!(row.split_whitespace().next().unwrap().parse::<u64>().unwrap() > 0, "{text}");
    }
}

#[test]
fn latency_is_measured_beside_the_same_baseline() {
    let options = "bench latency --pairs 2 --seconds 1 --rate 200 --window 8";
    let output = std::process::Command::new(support::lockstep()).args(options.split(' ')).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    let row = text.lines().find_map(|line| line.strip_prefix("answers a second")).unwrap();
    assert!(row.split_whitespace().take(2).all(|rate| rate.parse::<f64>().unwrap() > 0.0), "{text}");
}

#[test]
fn the_benchmark_of_overload_reports_on_a_polite_member_and_on_halts() {
    let options =
        "bench throughput --pairs 1 --seconds 1 --window 1 --shape development --no-baseline --overload";
    let output = std::process::Command::new(support::lockstep()).args(options.split(' ')).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    for label in [
        "polite member: accepted, %",
        "accepted from the socket on: p99, ms",
        "slowest halt until its commit, ms",
    ] {
        let row = text.lines().find_map(|line| line.strip_prefix(label)).unwrap_or_else(|| panic!("{text}"));
        assert!(row.split_whitespace().next().unwrap().parse::<f64>().unwrap() > 0.0, "{text}");
    }
}
