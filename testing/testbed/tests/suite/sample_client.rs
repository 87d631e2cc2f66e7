//! The sample client of the broker's kit trades on a cluster, is killed, and receives the missed reports after its next logon.
//! Without python3 the test is skipped.

use crate::support::Cluster;
use crate::support::client::Client;
use launcher::LocalPlan;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

/// The client's process and its output.
struct Sample {
    process: Child,
    lines: BufReader<ChildStdout>,
}

impl Sample {
    fn start(port: u16, numbers: &Path, more: &[&str]) -> Self {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/broker-kit/client.py");
        let mut command = Command::new("python3");
        command.arg(script).args(["--port", &port.to_string(), "--sender", "BROKER", "--version", "FIX.4.2"]);
        command.arg("--numbers").arg(numbers).args(more);
        let mut process = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(process.stdout.take().unwrap());
        Self { process, lines }
    }

    /// Checks that the next line contains these words.
    #[track_caller]
    fn prints(&mut self, words: &str) {
        let mut line = String::new();
        self.lines.read_line(&mut line).unwrap();
        assert!(line.contains(words), "expected {words}, printed {line}");
    }
}

impl Drop for Sample {
    fn drop(&mut self) {
        // An error means that the process has ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn the_sample_client_trades_and_receives_missed_reports_after_it_was_killed() {
    if !test_support::skip::has_python() {
        return;
    }
    let more =
        "\n[[session]]\nid = 11\ncomp_id = \"BROKER\"\nversion = \"FIX.4.2\"\nparticipant = 4\n".to_owned();
    let cluster = Cluster::start(&LocalPlan { more, ..LocalPlan::default() });
    let address = cluster.fix_addresses()[0];
    let directory = tempfile::tempdir().unwrap();
    let numbers = directory.path().join("numbers.json");

    let mut other = Client::log_on(address);
    let mut sample = Sample::start(address.port(), &numbers, &["sell", "20", "AMZN", "100.00"]);
    sample.prints("logged on");
    sample.prints("sent: sell 20 AMZN at 100.00");
    sample.prints("accepted, 0 done, 20 open");
    other.order("a");
    sample.prints("filled in part 10 at 100.0000, 10 done, 10 open");
    drop(sample);

    other.order("b");
    other.wait_for_report("b", 'F');
    let mut sample = Sample::start(address.port(), &numbers, &["--seconds", "1"]);
    sample.prints("logged on");
    sample.prints("filled 10 at 100.0000, 20 done, 0 open");
    sample.prints("logged out");
    assert!(sample.process.wait().unwrap().success());
    drop(sample);
    cluster.stop();
}
