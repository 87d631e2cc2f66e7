//! `lockstep replay` as a process: executes logs, and compares two builds over a log.

use crate::log::Log;
use exchange_messages::command::{
    DefineInstrument, DefineParticipant, NewOrder, ResetSeqNums, SequenceNumberRequest, SessionLogon,
};
use exchange_messages::terms::{InstrumentTerms, Side, Terms};
use exchange_messages::{
    AccountId, ClOrdId, InstrumentId, ParticipantId, ParticipantName, Price, Qty, Symbol,
};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use wire::command::{Quarantine, Tick};
use wire::operators::OperatorAction;
use wire::{Position, Seq, SessionId};

const LOCKSTEP: &str = env!("CARGO_BIN_EXE_lockstep");
const FRAMES: u64 = 5_000;

/// Writes a log of several segments in which all participants trade.
fn trading_log(directory: &Path) -> PathBuf {
    market(directory).1
}

/// Writes the same log, to be continued.
fn market(directory: &Path) -> (Log, PathBuf) {
    let (mut market, log) = Log::create(directory);
    let (instrument, session) = (InstrumentId(1), SessionId(1));
    let name = ParticipantName::new(b"SOMEBODY").unwrap();
    market.push(&DefineParticipant { participant: ParticipantId(1), reserved: [0; 4], name });
    let terms = InstrumentTerms::plain(instrument, Symbol::new(b"AMZN").unwrap(), 2, Price(5), Qty(1));
    market.push(&DefineInstrument { terms });
    market.push(&SessionLogon {
        session,
        client_seq: 1,
        reset: ResetSeqNums::No,
        numbers: SequenceNumberRequest::Unasked,
        cancel: Default::default(),
    });
    while market.last.seq.0 < FRAMES {
        let number = market.last.seq.0;
        if number.is_multiple_of(10) {
            market.push(&Tick {});
            continue;
        }
        let side = if number.is_multiple_of(2) { Side::Buy } else { Side::Sell };
        let price = Price(5_000 + 5 * (number % 7) as i64);
        let cl_ord_id = ClOrdId::new(format!("ORD{number}").as_bytes()).unwrap();
        let terms = Terms::limit(instrument, side, price, Qty(10 + number % 3));
        market.push(&NewOrder { session, client_seq: 2, terms, cl_ord_id, account: AccountId(0) });
    }
    market.journal.sync_now().unwrap();
    (market, log)
}

fn replay(arguments: &[&str]) -> (Output, String) {
    let output = Command::new(LOCKSTEP).arg("replay").args(arguments).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    (output, text)
}

#[test]
fn a_log_has_the_same_digest_each_time_and_is_executed_up_to_a_given_frame() {
    let directory = tempfile::tempdir().unwrap();
    let log = trading_log(directory.path());
    let log = log.to_str().unwrap();
    let (output, text) = replay(&[log, "--state-digest"]);
    assert!(output.status.success(), "{output:?}");
    assert!(text.starts_with("5000 frames in ") && text.contains("state digest "), "{text}");
    let digests = |text: &str| -> Vec<String> {
        text.lines().filter(|line| line.contains("digest")).map(str::to_owned).collect()
    };
    assert_eq!(digests(&text), digests(&replay(&[log, "--state-digest"]).1));
    let (_, part) = replay(&[log, "--until", "1234", "--json"]);
    assert!(part.starts_with("{\"frames\":1234,") && part.contains("\"seq\":1234,"), "{part}");
    assert!(part.contains("\"state_digest\":null"), "{part}");
}

#[test]
fn a_quarantined_command_is_skipped_wherever_the_quarantine_is_in_the_log() {
    let directory = tempfile::tempdir().unwrap();
    let (mut market, log) = market(directory.path());
    let log = log.to_str().unwrap();
    let (_, before) = replay(&[log, "--show", "1503"]);
    assert!(before.starts_with("event ") && !before.contains("Quarantined"), "{before}");
    let Position { epoch, seq, chain } = market.places[1_502];
    assert_eq!(seq.0, 1_503);
    market.push(&Quarantine { seq, chain, epoch, reserved: [0; 4], act: OperatorAction::default() });
    market.push(&Quarantine {
        seq: Seq(1_504),
        chain,
        epoch,
        reserved: [0; 4],
        act: OperatorAction::default(),
    });
    market.journal.sync_now().unwrap();
    let (_, after) = replay(&[log, "--show", "1503"]);
    assert!(after.contains("Rejected") && after.contains("Quarantined"), "{after}");
    let (_, other) = replay(&[log, "--show", "1504"]);
    assert!(!other.contains("Quarantined"), "this log has another command there: {other}");
    let (output, _) = replay(&[log]);
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn a_directory_without_a_log_is_refused_with_a_reason() {
    let directory = tempfile::tempdir().unwrap();
    let (output, _) = replay(&[directory.path().to_str().unwrap()]);
    assert!(!output.status.success());
    assert!(String::from_utf8_lossy(&output.stderr).contains("journal"), "{output:?}");
}

#[test]
fn a_build_agrees_with_itself() {
    let directory = tempfile::tempdir().unwrap();
    let log = trading_log(directory.path());
    let (output, text) = replay(&[log.to_str().unwrap(), "--compare", LOCKSTEP, LOCKSTEP]);
    assert!(output.status.success(), "{output:?}");
    assert!(text.starts_with("both builds agree over 5000 frames: 5 digests compared"), "{text}");
}

#[test]
fn the_first_difference_between_two_builds_is_printed_with_the_events_of_each() {
    let directory = tempfile::tempdir().unwrap();
    let log = trading_log(directory.path());
    // This build computes other digests from frame 1500 on, and the same before.
    let other = directory.path().join("other");
    let mut script = std::fs::File::create(&other).unwrap();
    let marks = "NF == 4 && $1 >= 1500 { $4 = \"0123456789abcdef\" } { print }";
    writeln!(script, "#!/bin/sh\n\"{LOCKSTEP}\" \"$@\" | awk '{marks}'").unwrap();
    script.set_permissions(std::fs::Permissions::from_mode(0o755)).unwrap();
    drop(script);
    let (output, text) = replay(&[log.to_str().unwrap(), "--compare", LOCKSTEP, other.to_str().unwrap()]);
    assert!(!output.status.success(), "{text}");
    let first = text.lines().next().unwrap();
    assert!(first.starts_with("the builds differ first at ") && first.contains("1500"), "{text}");
    assert!(text.contains("other: running digest 0123456789abcdef"), "{text}");
    assert_eq!(text.matches(" says:").count(), 2, "{text}");
}

#[test]
fn a_build_that_cannot_replay_differs_from_any_other() {
    let directory = tempfile::tempdir().unwrap();
    let log = trading_log(directory.path());
    for pair in [["/bin/false", "/bin/false"], [LOCKSTEP, "/bin/false"]] {
        let (output, text) = replay(&[log.to_str().unwrap(), "--compare", pair[0], pair[1]]);
        assert!(!output.status.success() && !text.contains("both builds agree"), "{pair:?}: {text}");
    }
}

#[test]
fn both_builds_are_told_where_the_log_ended_when_the_comparison_began() {
    let directory = tempfile::tempdir().unwrap();
    let log = trading_log(directory.path());
    // This "build" prints its arguments, and the error quotes them.
    let (output, _) = replay(&[log.to_str().unwrap(), "--compare", "/bin/echo", "/bin/echo"]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("--until 5000 "), "{output:?}");
}
