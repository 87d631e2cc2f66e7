//! A QuickFIX client, as brokers use it. Its gateways are killed, drained and stopped while it trades, and a trading day ends. It
//! continues by itself, and knows the outcome of each of its orders.
//!
//! The test needs the Python package `quickfix`; `LOCKSTEP_PYTHON` names an interpreter with it, if `python3` does not have it.

use crate::support;
use crate::support::Cluster;
use launcher::LocalPlan;
use node::Shutdown;
use serde_json::Value;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use testing::skip::{has, needs};

/// The longest allowed silence of the exchange, in seconds. It is below two heartbeat intervals, the time that a client waits for a
/// missing message.
const LONGEST_SILENCE: f64 = 9.0;

/// The client's process.
struct Broker {
    process: Child,
    commands: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Broker {
    fn start(python: &str, cluster: &Cluster, store: &Path) -> Self {
        let project = Path::new(env!("CARGO_MANIFEST_DIR"));
        let mut command = Command::new(python);
        command.arg(project.join("tests/quickfix/client.py"));
        for address in cluster.fix_addresses() {
            command.args(["--port", &address.port().to_string()]);
        }
        command.args(["--sender", "BROKER", "--symbol", "AMZN", "--store"]).arg(store);
        command.arg("--dictionary").arg(project.join("../../docs/broker-kit/FIX.4.4.xml"));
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
    let python = std::env::var("LOCKSTEP_PYTHON").unwrap_or_else(|_| "python3".to_owned());
    if !has(needs::QUICKFIX, &python, &["-c", "import quickfix"]) {
        return;
    }
    let more = "[[session]]\nid = 50\ncomp_id = \"BROKER\"\nreset = \"daily\"\n".to_owned();
    let mut running = Cluster::start(&LocalPlan { gateways: 2, more, ..LocalPlan::default() });
    let gateways: Vec<_> =
        running.cluster.configuration().nodes.iter().filter(|node| node.fix.is_some()).cloned().collect();
    let store = tempfile::tempdir().unwrap();
    let mut broker = Broker::start(&python, &running, store.path());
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
