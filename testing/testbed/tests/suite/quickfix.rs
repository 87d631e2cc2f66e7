//! A QuickFIX client, as brokers use it. Its gateways are killed, drained and stopped while it trades, and a trading day ends. It
//! continues by itself, and knows the outcome of each of its orders.

use crate::support;
use crate::support::Cluster;
use crate::support::client::Client;
use exchange_messages::EventKind;
use launcher::LocalPlan;
use node::Shutdown;
use serde_json::Value;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use test_support::skip::{has, needs};
use wire::{Event, SessionId};

/// The longest allowed silence of the exchange, in seconds. It is below two heartbeat intervals, the time that a client waits for a
/// missing message.
const LONGEST_SILENCE: f64 = 9.0;

/// Compiles a program of `tests/quickfix`, or skips the test if QuickFIX is not installed.
pub(crate) fn compile(name: &str) -> Option<tempfile::TempPath> {
    // The headers of QuickFIX 1.15 use what C++17 has removed.
    const STANDARD: &str = "-std=c++14";
    if !has(needs::QUICKFIX, "c++", &[STANDARD, "-xc++", "-M", "-include", "quickfix/Application.h", "-"]) {
        return None;
    }
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/quickfix/{name}.cpp"));
    let program = tempfile::NamedTempFile::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap().into_temp_path();
    let mut compiler = Command::new("c++");
    compiler.args([STANDARD, "-Wall", "-pthread", "-o"]).arg(&program).arg(source).arg("-lquickfix");
    assert!(compiler.status().unwrap().success());
    Some(program)
}

/// The client's process.
struct Broker {
    process: Child,
    commands: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Broker {
    fn start(program: &Path, cluster: &Cluster, store: &Path) -> Self {
        let project = Path::new(env!("CARGO_MANIFEST_DIR"));
        let mut command = Command::new(program);
        command.args(["BROKER", "AMZN"]).arg(store).arg(project.join("../../docs/broker-kit/FIX.4.4.xml"));
        command.args(cluster.fix_addresses().iter().map(|address| address.port().to_string()));
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let commands = process.stdin.take().unwrap();
        let answers = BufReader::new(process.stdout.take().unwrap());
        Self { process, commands, answers }
    }

    /// Sends a command to the client, and returns its state.
    fn run(&mut self, command: &str) -> Value {
        writeln!(self.commands, "{command}").unwrap();
        let mut line = String::new();
        // QuickFIX prints other lines as well.
        while !line.starts_with('{') {
            line.clear();
            assert!(self.answers.read_line(&mut line).unwrap() > 0, "the client has ended at {command:?}");
        }
        serde_json::from_str(&line).unwrap()
    }

    /// Checks that each order has an outcome, and that the exchange was never silent for long.
    fn check_outcomes(&mut self, when: &str) -> Value {
        let state = self.run("settle");
        assert_eq!(state["unknown"].as_array().unwrap().len(), 0, "{when}: {state}");
        assert!(state["silence"].as_f64().unwrap() < LONGEST_SILENCE, "{when}: {state}");
        state
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn operator(cluster: &Cluster, words: &[&str]) {
    let config = cluster.cluster.configuration().path.to_str().unwrap().to_owned();
    let own = ["--config", &config, "--by", "tester", "--why", "a test", "--patience", "60", "--yes"];
    let done = Command::new(support::lockstep()).args(words).args(own).output().unwrap();
    assert!(done.status.success(), "{words:?}: {}", String::from_utf8_lossy(&done.stderr));
}

#[test]
fn a_quickfix_client_trades_through_each_change_of_gateway_and_into_the_next_day() {
    let Some(program) = compile("broker") else { return };
    let more = "[[session]]\nid = 50\ncomp_id = \"BROKER\"\nreset = \"daily\"\n".to_owned();
    let mut running = Cluster::start(&LocalPlan { gateways: 2, more, ..LocalPlan::default() });
    let gateways: Vec<_> =
        running.cluster.configuration().nodes.iter().filter(|node| node.fix.is_some()).cloned().collect();
    let store = tempfile::tempdir().unwrap();
    let mut broker = Broker::start(&program, &running, store.path());
    broker.run("flow 100");
    broker.run("answers 100");

    running.cluster.kill(&gateways[0].name).unwrap();
    broker.run("answers 300");
    broker.check_outcomes("a gateway was killed");
    running.cluster.start_node(&gateways[0]).unwrap();
    running.cluster.wait_until_ready(&Shutdown::default()).unwrap();

    broker.run("flow 100");
    broker.run("answers 100");
    operator(&running, &["drain", &gateways[1].name]);
    broker.run("answers 300");
    broker.check_outcomes("a gateway was drained");
    operator(&running, &["return", &gateways[1].name]);

    broker.run("flow 100");
    broker.run("answers 100");
    running.cluster.stop_node(&gateways[0].name).unwrap();
    broker.run("answers 300");
    broker.check_outcomes("a gateway was stopped");
    running.cluster.start_node(&gateways[0]).unwrap();
    running.cluster.wait_until_ready(&Shutdown::default()).unwrap();

    for words in [&["phase", "--all", "closed"][..], &["end-day"], &["phase", "--all", "continuous"]] {
        operator(&running, words);
    }
    let before = broker.run("settle")["logons"].as_array().unwrap().len();
    broker.run("day");
    broker.run("flow 100");
    broker.run("answers 100");
    let state = broker.check_outcomes("the next day has begun");
    let logons: Vec<_> = state["logons"].as_array().unwrap().iter().filter_map(Value::as_u64).collect();
    // The exchange skips as many numbers as the client has used for orders before its Logon.
    assert!(matches!(logons[before..], [2..1_000]), "the numbers begin anew with the day: {state}");
    drop(broker);
    running.stop();
}

/// The ExecIDs of the broker's fills in a logger's journal.
fn logged_fills(cluster: &Cluster) -> Vec<u64> {
    let configuration = cluster.cluster.configuration();
    let journal = configuration.data_of(configuration.event_loggers().next().unwrap()).join("events");
    let (mut tail, mut fills) =
        (journal::Tail::open(&journal, journal::Stream::Events, 1).unwrap(), Vec::new());
    while let mut piece @ [_, ..] = tail.next_piece().unwrap() {
        while let Ok(prelude) = wire::prelude::peek(piece) {
            let length = usize::from(prelude.length);
            let header = *Event::read(&piece[..length]).unwrap().header();
            if header.recipient() == SessionId(50) && header.kind == EventKind::Filled as u8 {
                fills.push({ header.outbound }.0);
            }
            piece = &piece[length.next_multiple_of(8)..];
        }
    }
    fills
}

#[test]
fn quickfix_has_every_fill_of_the_log_after_a_stall_a_killed_gateway_refused_logons_and_a_new_day() {
    let Some(program) = compile("broker") else { return };
    let more = "[[session]]\nid = 50\ncomp_id = \"BROKER\"\nparticipant = 1\nreset = \"daily\"\n".to_owned();
    let mut running = Cluster::start(&LocalPlan { gateways: 2, sessions: 3, more, ..LocalPlan::default() });
    let store = tempfile::tempdir().unwrap();
    let mut broker = Broker::start(&program, &running, store.path());
    let mut total = 0;
    // One order makes this many fills while the broker does not read.
    let mut sweep = |broker: &mut Broker, running: &Cluster, fills: usize| {
        broker.run(&format!("iceberg {fills}"));
        broker.run("stall");
        let mut seller = Client::log_on_as("CLIENT2", Box::new(Client::connect(running.fix_addresses()[1])));
        seller
            .send("D", &format!("11=sale{fills}|55=AMZN|54=2|38={fills}|40=2|44=1.00|60=20260101-00:00:00|"));
        total += fills;
        test_support::wait::until("the fills are in the journal", || logged_fills(running).len() == total);
    };
    let check = |broker: &mut Broker, running: &Cluster, when: &str| {
        let logged = logged_fills(running);
        let state = broker.run(&format!("fills {}", logged.len()));
        let received: Vec<_> = state["fills"].as_array().unwrap().iter().filter_map(Value::as_u64).collect();
        assert!(received == logged, "{when}: {} of {} fills", received.len(), logged.len());
    };

    sweep(&mut broker, &running, 40_000);
    operator(&running, &["drain", "gateway-2"]);
    running.cluster.kill("gateway-1").unwrap();
    let refused = broker.run("attempts 4");
    assert_eq!(refused["refusals"], 0, "a Logout would hide a report from QuickFIX");
    operator(&running, &["return", "gateway-2"]);
    check(&mut broker, &running, "a gateway was killed, and the other one refused Logons");

    sweep(&mut broker, &running, 120_000);
    check(&mut broker, &running, "the client stalled");

    for words in [&["phase", "--all", "closed"][..], &["end-day"], &["phase", "--all", "continuous"]] {
        operator(&running, words);
    }
    broker.run("day");
    broker.run("settle");
    sweep(&mut broker, &running, 10);
    check(&mut broker, &running, "the next day has begun");
}

#[test]
fn quickfix_places_changes_triggers_and_cancels_a_stop_loss_and_a_trailing_stop() {
    let Some(program) = compile("broker") else { return };
    let more = "[[session]]\nid = 50\ncomp_id = \"BROKER\"\nparticipant = 1\n".to_owned();
    let running = Cluster::start(&LocalPlan { more, ..LocalPlan::default() });
    let store = tempfile::tempdir().unwrap();
    let mut broker = Broker::start(&program, &running, store.path());
    // QuickFIX passes on only those reports that its dictionary allows.
    let mut check = |fields: &str, expected: &[&str]| {
        broker.run(&format!("send {fields}|55=AMZN|38=1"));
        let state = broker.run(&format!("reports {}", expected.len()));
        let reports = state["reports"].as_array().unwrap();
        assert_eq!(reports.len(), expected.len(), "{fields}: {state}");
        for (report, expected) in reports.iter().zip(expected) {
            let has = |field: &str| report.as_str().unwrap().contains(&format!("|{field}|"));
            assert!(expected.split('|').all(has), "{fields}: {report} lacks {expected}");
        }
    };
    let trade = ["150=0", "150=F", "150=F"];
    check("35=D|11=Q1|54=1|40=2|44=200", &["150=0"]);
    check("35=D|11=Q2|54=2|40=1", &trade);

    check("35=D|11=Q3|54=2|40=2|44=220|5054=190", &["150=0|59=1|5054=190.0000"]);
    check("35=F|11=Q4|41=Q3|54=2", &["150=4"]);
    check("35=D|11=Q5|54=2|40=3|5057=500", &["150=0|59=1|99=190.0000|5057=500"]);
    check("35=F|11=Q6|41=Q5|54=2", &["150=4"]);
    check(
        "35=D|11=Q7|54=2|40=2|44=220|5054=201",
        &[
            "150=8|58=stop reached: the last trade is at or beyond the stop price, so it would trigger at once",
        ],
    );

    check("35=D|11=Q8|54=2|40=2|44=220|5054=190", &["150=0"]);
    check("35=G|11=Q9|41=Q8|54=2|40=2|44=230|5054=199|5055=205", &["150=5|44=230.0000|5055=205.0000"]);
    check("35=G|11=Q9a|41=Q9|54=2|40=2|44=230|99=195|5054=196", &["35=9"]);
    check("35=G|11=Q9b|41=Q9|54=2|40=2|44=230|99=198.5", &["150=5|99=198.5000|5054=198.5000|5055=205.0000"]);
    check("35=D|11=Q10|54=2|40=3|5057=500", &["150=0"]);
    check("35=G|11=Q11|41=Q10|54=2|40=3|5057=100", &["150=5|99=198.0000|5057=100"]);
    check("35=D|11=Q12|54=1|40=2|44=198", &["150=0"]);
    let triggered = ["11=Q9b|150=D|378=8|44=205.0000", "11=Q11|150=D|378=8|99=198.0000", "11=Q11|150=4"];
    check("35=D|11=Q13|54=2|40=1", &[trade, triggered].concat());
}
