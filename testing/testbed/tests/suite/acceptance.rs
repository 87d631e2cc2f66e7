//! The session-level acceptance definitions of the QuickFIX project, run against the real gateway of a whole cluster.
//!
//! The definitions are test data outside the project, see their README. Without them or without python3, the test is skipped.

use crate::support::Cluster;
use launcher::LocalPlan;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// Definitions that may fail, each with the reason.
const MAY_FAIL: &[(&str, &str)] = &[(
    "19a_PossResendMessageThatHAsAlreadyBeenSent.def",
    "asks that an order with PossResend (97) whose name was used before is passed over in silence; here its sender is told \
     how that order stands",
)];
/// The number of definitions of each class. All but [`MAY_FAIL`] must pass.
const CLASS_A: usize = 45;
const CLASS_B: usize = 13;
/// Definitions that wait for heartbeats. They run in parallel, each as a client of its own.
const SLOW: [&str; 2] = ["4a_NoDataSentDuringHeartBtInt.def", "6_SendTestRequest.def"];

/// The CompID of the definitions, and others with the same length and sum of bytes, since some messages contain their own BodyLength (9)
/// and CheckSum (10).
const COMP_IDS: [&str; 5] = ["TW44", "TW35", "TW53", "TW26", "TW62"];

/// Whether a definition, or the runner's line about it, is one of [`MAY_FAIL`].
fn may_fail(line: &str) -> bool {
    MAY_FAIL.iter().any(|(name, _)| line.ends_with(name))
}

fn data() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../shared/fix")
}

/// The names of a class from `applicable.txt`.
fn class(list: &str, class: &str) -> Vec<String> {
    let lines = list.lines().filter_map(|line| line.split_once(' '));
    lines.filter(|(of, _)| *of == class).map(|(_, name)| name.trim().to_owned()).collect()
}

/// Starts the runner for some definitions, as this client.
fn run(port: u16, comp_id: &str, echo: bool, names: &[String]) -> Child {
    let mut command = Command::new("python3");
    command.arg(data().join("fixat.py")).args(["--port", &port.to_string(), "--match", "set"]);
    command.args(["--gap", "0.02", "--map", &format!("TW44={comp_id}")]);
    if echo {
        command.args(["--echo-as", "8"]);
    }
    command.args(names.iter().map(|name| data().join("definitions/fix44").join(name)));
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::inherit()).spawn().unwrap()
}

#[test]
fn the_gateway_passes_the_acceptance_definitions() {
    let Ok(list) = std::fs::read_to_string(data().join("applicable.txt")) else {
        return test_support::skip::skip(
            "QuickFIX's acceptance definitions (in shared/fix beside the repository)",
        );
    };
    if !test_support::skip::has_python() {
        return;
    }
    let (slow, quick): (Vec<_>, Vec<_>) =
        class(&list, "A").into_iter().partition(|name| SLOW.contains(&name.as_str()));
    // These run alone: an unexpected answer would arrive after the next logon.
    let (excused, orders): (Vec<_>, Vec<_>) = class(&list, "B").into_iter().partition(|name| may_fail(name));
    assert_eq!(
        (slow.len() + quick.len(), slow.len(), orders.len() + excused.len()),
        (CLASS_A, SLOW.len(), CLASS_B)
    );

    let mut more = "[fix]\ncomp_id = \"ISLD\"\nreset_on_logon = true\n".to_owned();
    for (at, comp_id) in COMP_IDS.iter().enumerate() {
        more += &format!("\n[[session]]\nid = {}\ncomp_id = \"{comp_id}\"\n", 11 + at);
    }
    let cluster = Cluster::start(&LocalPlan { more, ..LocalPlan::default() });
    let port = cluster.fix_addresses()[0].port();
    let runs = [
        run(port, COMP_IDS[0], false, &quick),
        run(port, COMP_IDS[1], true, &orders),
        run(port, COMP_IDS[2], false, &slow[..1]),
        run(port, COMP_IDS[3], false, &slow[1..]),
        run(port, COMP_IDS[4], true, &excused),
    ];
    let mut passed = 0;
    let mut failed = Vec::new();
    for run in runs {
        let output = run.wait_with_output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        passed += text.lines().filter(|line| line.starts_with("pass ") && !may_fail(line)).count();
        let bad = |line: &&str| line.starts_with("FAIL ") || line.starts_with("skip ");
        if text.lines().filter(bad).any(|line| !may_fail(line)) {
            failed.push(text);
        }
    }
    assert!(failed.is_empty(), "{}", failed.join("\n"));
    assert_eq!(passed, CLASS_A + CLASS_B - MAY_FAIL.len());
    cluster.stop();
}
