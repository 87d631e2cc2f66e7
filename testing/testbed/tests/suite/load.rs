//! The load generator against a small exchange on a loopback port, from logon to report.

use crate::support::PATIENCE;
use crate::support::exchange::{FakeExchange, Misbehaviour};
use node::Shutdown;
use std::fmt::Write as _;
use std::io::Write as _;
use testbed::load::{Instrument, Pace, Phase, Plan, Recording, Report, RunLength, replay, run};
use wire::Nanos;

fn plan(exchange: &FakeExchange, clients: &[&str]) -> Plan {
    let instrument = Instrument {
        symbol: "AMZN".into(),
        price_decimals: 4,
        tick: 100,
        qty_decimals: 0,
        lot: 1,
        start_price: None,
    };
    let clients = clients.iter().map(|c| (*c).to_owned()).collect();
    Plan {
        pace: Pace::Window(8),
        amount: RunLength::Requests(3_000),
        logon_timeout: PATIENCE,
        answer_timeout: PATIENCE,
        ..Plan::new(vec![exchange.address], clients, vec![instrument])
    }
}

/// For runs that end by a timeout. A slow machine lets a short one end them too early, so it grows until the result is as expected.
fn assert_with_some_timeout(mut attempt: impl FnMut(Nanos) -> Result<(), String>) {
    let mut timeout = Nanos::from_millis(200);
    while let Err(result) = attempt(timeout) {
        timeout.0 *= 4;
        assert!(timeout < PATIENCE, "{result}");
    }
}

fn run_without_progress(plan: &Plan) -> anyhow::Result<Report> {
    run(plan, &Shutdown::default(), &mut |_| {})
}

#[test]
fn each_request_has_exactly_one_outcome_in_the_report() {
    let exchange = FakeExchange::start(Misbehaviour::Well);
    let mut phases = Vec::new();
    let plan = plan(&exchange, &["CLIENT1", "CLIENT2", "CLIENT3"]);
    let report = run(&plan, &Shutdown::default(), &mut |progress| phases.push(progress.phase)).unwrap();
    assert_eq!(report.sent.total(), 3_000);
    assert!(report.is_clean(), "{report}");
    assert!(
        report.rejected > 0 && report.fills > 0 && report.cancelled > 0 && report.replaced > 0,
        "{report}"
    );
    assert_eq!(report.latency.len(), 3_000);
    assert_eq!(report.reject_texts[0].0, "not today");
    assert_eq!((report.sequence_gaps, report.lost_sessions.len()), (0, 0));
    phases.dedup();
    assert_eq!(phases, [Phase::LoggingOn, Phase::Sending, Phase::Draining, Phase::LoggingOut, Phase::Over]);
}

#[test]
fn a_constant_rate_is_kept_and_its_delays_are_reported() {
    let exchange = FakeExchange::start(Misbehaviour::Well);
    let plan = Plan {
        pace: Pace::Rate(10_000),
        amount: RunLength::Requests(2_000),
        ..plan(&exchange, &["CLIENT1", "CLIENT2"])
    };
    let report = run_without_progress(&plan).unwrap();
    assert!(report.is_clean(), "{report}");
    assert_eq!((report.sent.total(), report.lateness.len()), (2_000, 2_000));
}

#[test]
fn the_files_contain_each_request_and_each_report() {
    let exchange = FakeExchange::start(Misbehaviour::Well);
    let dir = tempfile::tempdir().unwrap();
    let mut plan = Plan { amount: RunLength::Requests(500), ..plan(&exchange, &["CLIENT1", "CLIENT2"]) };
    plan.files.requests = Some(dir.path().join("requests.csv"));
    plan.files.executions = Some(dir.path().join("executions.csv"));
    let report = run_without_progress(&plan).unwrap();
    let rows = |name: &str| {
        let mut reader = csv::Reader::from_path(dir.path().join(name)).unwrap();
        reader.records().map(Result::unwrap).collect::<Vec<_>>()
    };
    let (requests, executions) = (rows("requests.csv"), rows("executions.csv"));
    assert_eq!((requests.len() as u64, executions.len() as u64), (report.sent.total(), report.executions));
    assert!(requests.iter().all(|row| row[9].parse::<u64>().unwrap() >= row[8].parse::<u64>().unwrap()));
    let of = |outcome: &str| requests.iter().filter(|row| row[10] == *outcome).count() as u64;
    assert_eq!(of("rejected"), report.rejected);
    assert_eq!(of("cancel_rejected"), report.cancel_rejected);
    assert_eq!(of("replaced"), report.replaced);
    let filled: u64 = requests.iter().map(|row| row[12].parse::<u64>().unwrap_or(0)).sum();
    let fills: u64 = executions.iter().map(|row| row[7].parse::<u64>().unwrap_or(0)).sum();
    assert_eq!(filled, fills);
}

#[test]
fn the_error_of_a_refused_logon_contains_the_session_and_the_text_of_the_gateway() {
    let exchange = FakeExchange::start(Misbehaviour::Refuses("CLIENT2"));
    assert_with_some_timeout(|logon_timeout| {
        let impatient = Plan { logon_timeout, ..plan(&exchange, &["CLIENT1", "CLIENT2", "CLIENT3"]) };
        let error = run_without_progress(&impatient).unwrap_err().to_string();
        let parts = ["CLIENT2", "the account is closed", &exchange.address.to_string()];
        parts.iter().all(|part| error.contains(part)).then_some(()).ok_or(error)
    });
}

#[test]
fn a_logon_that_is_refused_while_the_exchange_starts_is_repeated() {
    let exchange = FakeExchange::start(Misbehaviour::IsStarting(5));
    let report = run_without_progress(&plan(&exchange, &["CLIENT1", "CLIENT2"])).unwrap();
    assert!(report.is_clean(), "{report}");
    assert_eq!((report.sent.total(), report.interruptions.len()), (3_000, 0));
}

#[test]
fn an_unreachable_gateway_and_a_closed_connection_are_errors() {
    let exchange = FakeExchange::start(Misbehaviour::Hangs);
    let plan = Plan { logon_timeout: wire::Nanos::SECOND, ..plan(&exchange, &["CLIENT1"]) };
    let error = run_without_progress(&plan).unwrap_err().to_string();
    assert!(error.contains("CLIENT1 could not log on"), "{error}");
    drop(exchange);
    let error = run_without_progress(&plan).unwrap_err().to_string();
    assert!(error.contains("is the gateway running"), "{error}");
}

#[test]
fn requests_of_a_closed_connection_count_as_unanswered() {
    let exchange = FakeExchange::start(Misbehaviour::ClosesAfter(400));
    let report = run_without_progress(&plan(&exchange, &["CLIENT1", "CLIENT2"])).unwrap();
    assert!(report.adds_up() && !report.is_clean());
    assert_eq!(report.lost_sessions.len(), 2);
    assert!(report.unanswered > 0 && report.unanswered <= 16, "{report}");
    assert_eq!(report.violation_count, 0, "{report}");
    assert!(report.to_string().contains("lost: session CLIENT1"), "{report}");
}

#[test]
fn a_run_ends_although_a_gateway_has_stopped_answering() {
    let exchange = FakeExchange::start(Misbehaviour::SilentAfter(100));
    assert_with_some_timeout(|answer_timeout| {
        let plan = Plan { answer_timeout, ..plan(&exchange, &["CLIENT1", "CLIENT2"]) };
        let report = run_without_progress(&plan).unwrap();
        assert!(report.adds_up() && report.unanswered > 0 && report.lost_sessions.is_empty(), "{report}");
        (report.sent.total() - report.unanswered == 200).then_some(()).ok_or(report.to_string())
    });
}

#[test]
fn repeated_exec_ids_are_detected() {
    let exchange = FakeExchange::start(Misbehaviour::RepeatsExecId);
    // Immediate orders never settle if their last report has a used ExecID.
    assert_with_some_timeout(|answer_timeout| {
        let plan = Plan { amount: RunLength::Requests(200), answer_timeout, ..plan(&exchange, &["CLIENT1"]) };
        let report = run_without_progress(&plan).unwrap();
        let has_found = report.duplicates_of_exec_id > 100 && !report.violations.is_empty();
        has_found.then_some(()).ok_or(report.to_string())
    });
}

#[test]
fn business_rejects_without_a_cl_ord_id_are_matched_by_sequence_number() {
    let exchange = FakeExchange::start(Misbehaviour::RejectsAll);
    let plan = Plan { amount: RunLength::Requests(200), ..plan(&exchange, &["CLIENT1", "CLIENT2"]) };
    let report = run_without_progress(&plan).unwrap();
    assert_eq!((report.rejected, report.violation_count), (200, 0), "{report}");
    assert_eq!(report.reject_texts, [("the market is closed".to_owned(), 200)]);
}

#[test]
fn a_shutdown_request_ends_the_run_with_a_report() {
    let exchange = FakeExchange::start(Misbehaviour::Well);
    let plan =
        Plan { amount: RunLength::Time(Nanos(3_600 * Nanos::SECOND.0)), ..plan(&exchange, &["CLIENT1"]) };
    let shutdown = Shutdown::default();
    let wish = shutdown.clone();
    let report = run(&plan, &shutdown, &mut |progress| {
        if progress.phase == Phase::Sending {
            wish.request();
        }
    })
    .unwrap();
    assert!(report.is_clean(), "{report}");
}

/// 300 orders: each third is reduced, each second deleted, each fifth executed. Some events belong to unknown orders.
fn recording() -> String {
    let mut text = String::new();
    for n in 1..=300 {
        let side = if n % 2 == 0 { 1 } else { -1 };
        writeln!(text, "34200.{n:09},1,{n},100,1000000,{side}").unwrap();
        if n % 3 == 0 {
            writeln!(text, "34200.{n:09},2,{n},40,1000000,{side}").unwrap();
        }
        if n % 5 == 0 {
            writeln!(text, "34200.{n:09},4,{n},10,1000000,{side}").unwrap();
        }
        if n % 2 == 0 {
            writeln!(text, "34200.{n:09},3,{n},60,1000000,{side}").unwrap();
        }
    }
    text.push_str("34201,5,0,7,1000050,1\n34201,3,9999,7,1000000,1\n34201,4,9998,7,1000000,1\n");
    text
}

#[test]
fn a_recording_is_replayed_to_its_end_and_each_message_is_sent_or_counted_as_skipped() {
    let exchange = FakeExchange::start(Misbehaviour::Well);
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("messages.csv");
    std::fs::File::create(&path).unwrap().write_all(recording().as_bytes()).unwrap();
    let plan = Plan { amount: RunLength::All, ..plan(&exchange, &["CLIENT1", "CLIENT2", "CLIENT3"]) };
    let report = replay(&plan, &Recording { path: path.clone() }, &Shutdown::default(), &mut |_| {}).unwrap();
    let skipped = report.skipped.unwrap();
    assert!(report.is_clean(), "{report}");
    assert_eq!(skipped.read, 300 + 100 + 60 + 150 + 3);
    assert_eq!(skipped.read - skipped.total(), report.sent.total());
    assert_eq!((skipped.not_for_the_book, skipped.unknown_before_sample), (1, 1));
    assert_eq!(report.sent.new, 300 + 60 + 1);

    std::fs::write(&path, "34200,1,1,10,1000000,1\n34200,1,2,10\n").unwrap();
    let error =
        replay(&plan, &Recording { path }, &Shutdown::default(), &mut |_| {}).unwrap_err().to_string();
    assert!(error.contains("line 2"), "{error}");
}

/// Measures the generator itself, and with LOCKSTEP_RECORDING a replay of that LOBSTER file: `cargo test --release -p testbed --test suite load::
/// -- --ignored --nocapture`.
#[test]
#[ignore = "a measurement: for a release build, on a quiet machine"]
fn measure_the_rate_of_the_generator() {
    let exchange = FakeExchange::start(Misbehaviour::Well);
    for (pace, clients) in [
        (Pace::Window(64), &["CLIENT1"][..]),
        (Pace::Window(64), &["CLIENT1", "CLIENT2", "CLIENT3", "CLIENT4"][..]),
        (Pace::Rate(20_000), &["CLIENT1", "CLIENT2"][..]),
    ] {
        let plan =
            Plan { pace, amount: RunLength::Time(Nanos(3 * Nanos::SECOND.0)), ..plan(&exchange, clients) };
        let before = thread_cpu();
        let report = run_without_progress(&plan).unwrap();
        let used = thread_cpu() - before;
        println!("{pace:?} over {} sessions\n{report}", clients.len());
        println!("{} ns of processor time per request\n", used / report.sent.total());
    }
    if let Ok(path) = std::env::var("LOCKSTEP_RECORDING") {
        let plan = Plan { amount: RunLength::All, ..plan(&exchange, &["CLIENT1", "CLIENT2", "CLIENT3"]) };
        let recording = Recording { path: path.into() };
        println!("{}", replay(&plan, &recording, &Shutdown::default(), &mut |_| {}).unwrap());
    }
}

/// Processor time of this thread, in nanoseconds.
fn thread_cpu() -> u64 {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
}
