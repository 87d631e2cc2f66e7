//! Promises and incarnations of a logger. Both are stored before they are sent.

use crate::support::{History, LOGGER, Output, Process, Start, cluster, wipe};
use bus::StreamKind;
use cluster::{Electorate, Grant, Message, NodeHeartbeat, PrepareResponse, Promise, Quorum, Role, Voter};
use logger::{PromiseFile, PromiseStore, Unsynced};
use node::configuration::Durability;
use tempfile::tempdir;
use wire::command::{AdoptedHistory, CommitStart};
use wire::{Ack, Epoch, Incarnation, Nanos, NodeId, Position, Term};

fn voter(incarnation: u32) -> Voter {
    Voter { node: LOGGER, incarnation: Incarnation(incarnation) }
}

#[test]
fn a_promise_is_stored_before_it_is_answered() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    process.outputs();
    process.prepare(3, 77);
    let promise = Promise { epoch: Epoch(3), nonce: 77 };
    let outputs = process.outputs();
    let kept = outputs
        .iter()
        .position(|output| matches!(output, Output::Saved(kept) if kept.promise == promise))
        .unwrap();
    let answer = PrepareResponse { epoch: Epoch(3), nonce: 77, member: voter(1), last: Position::GENESIS };
    let said =
        outputs.iter().position(|output| *output == Output::Sent(Message::PrepareResponse(answer))).unwrap();
    assert!(kept < said, "{outputs:?}");
    assert_eq!(PromiseFile::new(dir.path()).load().unwrap().promise, promise);
}

#[test]
fn a_promise_that_cannot_be_stored_is_not_answered_and_the_logger_ends() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    process.outputs();
    process.fail_promise_store();
    let error = process.try_receive(NodeId(1), Message::Prepare { epoch: Epoch(3), nonce: 77 }).unwrap_err();
    assert!(format!("{error:#}").contains("the disk is gone"), "{error:#}");
    assert!(process.promises().is_empty());
}

#[test]
fn no_frame_of_a_session_is_appended_before_its_promise_is_stored() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let history = History::first(3);
    process.fail_promise_store();
    process.publish(&history);
    process.try_receive(NodeId(1), Message::Leader(history.leading(0))).unwrap_err();
    assert_eq!(process.last(), Position::GENESIS);
    process.kill();
    let mut process = Process::start(dir.path(), Start::default());
    process.follow(&history, 0);
    assert_eq!(process.last(), history.last());
    let kept = PromiseFile::new(dir.path()).load().unwrap();
    assert_eq!(kept.promise, Promise { epoch: Epoch(1), nonce: history.nonce() });
}

#[test]
fn another_candidate_of_a_promised_epoch_is_refused_even_after_a_restart() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    process.prepare(3, 77);
    assert_eq!(process.promises().len(), 1);
    for restarted in [false, true] {
        if restarted {
            process.kill();
            process = Process::start(dir.path(), Start { token: 2, ..Start::default() });
        }
        process.prepare(3, 78);
        process.prepare(2, 77);
        assert!(process.promises().is_empty(), "restarted: {restarted}");
        process.prepare(3, 77);
        let repair = process.promises();
        assert_eq!(
            repair.iter().map(|answer| (answer.nonce, answer.member)).collect::<Vec<_>>(),
            [(77, voter(1))]
        );
    }
    let usurper = History::first(0).next(3, 1, 5); // epoch 3 with another nonce
    process.follow(&usurper, 0);
    assert_eq!(
        (process.last(), process.subscribed_from(StreamKind::Sequenced, 3)),
        (Position::GENESIS, vec![])
    );
}

#[test]
fn after_a_promise_no_frame_of_an_older_session_is_appended_or_acknowledged() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let mut history = History::first(3);
    process.follow(&history, 1);
    assert_eq!(process.acks().last(), Some(&history.last()));
    let last = history.last();
    process.prepare(2, 77);
    assert_eq!(process.promises().first().map(|answer| answer.last), Some(last));
    history.ticks(4);
    process.follow(&history, 1);
    process.advance(wire::Nanos::SECOND);
    assert_eq!((process.last(), process.acks()), (last, vec![]));
    assert_eq!(process.subscribed_from(StreamKind::Sequenced, 0), [1], "it listens to no publisher");
}

#[test]
fn a_logger_without_an_incarnation_follows_but_neither_promises_nor_acknowledges() {
    let dir = tempdir().unwrap();
    let mut process = Process::start(dir.path(), Start { token: 5, ..Start::default() });
    let first = process.heartbeats();
    assert!(first.is_empty(), "it has not run yet");
    let history = History::first(3);
    process.prepare(1, history.nonce());
    process.follow(&history, 1);
    assert_eq!(process.last(), history.last());
    let outputs = process.outputs();
    let present = outputs.iter().rev().find_map(|output| match output {
        Output::Sent(Message::Heartbeat(present)) => Some(*present),
        _ => None,
    });
    let present = present.unwrap();
    assert_eq!((present.token, present.incarnation, present.ready), (5, Incarnation(0), false));
    assert!(
        !outputs
            .iter()
            .any(|output| matches!(output, Output::Acked(_) | Output::Sent(Message::PrepareResponse(_)))),
        "{outputs:?}"
    );

    process.admit(4, 9); // for another process
    assert!(process.outputs().is_empty());
    process.admit(5, 1);
    let outputs = process.outputs();
    let kept = outputs
        .iter()
        .position(|output| matches!(output, Output::Saved(kept) if kept.incarnation == Incarnation(1)));
    let ack =
        Ack { cluster: cluster(), logger: LOGGER, incarnation: Incarnation(1), position: history.last() };
    let acked = outputs.iter().position(|output| *output == Output::Acked(ack));
    assert!(kept.unwrap() < acked.unwrap(), "{outputs:?}");
    let present = |output: &Output| matches!(output, Output::Sent(Message::Heartbeat(p)) if p.ready && p.incarnation == Incarnation(1));
    assert!(outputs.iter().any(present), "said at once: {outputs:?}");

    process.admit(5, 1);
    assert_eq!(process.outputs(), [], "it has that incarnation");
}

/// A supervisor's message about an epoch in which this incarnation of the logger votes.
fn granted(epoch: u32, started: bool, incarnation: u32) -> Message {
    let loggers =
        Electorate::new([voter(incarnation), Voter { node: NodeId(8), incarnation: Incarnation(9) }]);
    Message::Granted(Grant {
        epoch: Epoch(epoch),
        sequencer: NodeId(1),
        nonce: 7,
        quorum: Quorum::Majority(loggers.clone()),
        loggers,
        opening: CommitStart::AtStart,
        adopted: AdoptedHistory::Whole,
        started,
    })
}

#[test]
fn a_replaced_incarnation_ends_and_the_logger_votes_again_with_a_new_one() {
    let dir = tempdir().unwrap();
    let history = History::first(3);
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    process.follow(&history, 1);
    process.outputs();
    // The current or an earlier incarnation votes. For the later one, the epoch has not started yet.
    for said in [granted(1, true, 1), granted(1, true, 0), granted(2, false, 3)] {
        process.receive(said);
        assert_eq!((process.node.durable_state().incarnation, process.outputs()), (Incarnation(1), vec![]));
    }
    process.receive(granted(2, true, 3));
    assert_eq!(PromiseFile::new(dir.path()).load().unwrap().incarnation, Incarnation(0));
    let heartbeats = process.heartbeats();
    assert!(
        heartbeats.iter().any(|present| present.incarnation == Incarnation(0)),
        "it asks: {heartbeats:?}"
    );
    process.prepare(3, 77);
    assert_eq!(process.promises(), []);
    process.admit(1, 4);
    process.receive(granted(2, true, 3));
    process.prepare(3, 77);
    assert_eq!(process.promises().first().map(|answer| answer.member), Some(voter(4)));
}

#[test]
fn a_logger_takes_a_later_incarnation_from_the_supervisors() {
    let dir = tempdir().unwrap();
    let history = History::first(3);
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    process.follow(&history, 1);
    process.outputs();
    process.admit(1, 5);
    let kept: Vec<_> = process
        .outputs()
        .iter()
        .filter_map(|output| if let Output::Saved(kept) = output { Some(kept.incarnation.0) } else { None })
        .collect();
    assert_eq!(kept, [0, 5], "the end of the first is on the disk before the second begins");
    process.admit(1, 4);
    assert_eq!(process.node.durable_state().incarnation, Incarnation(5));
}

#[test]
fn a_logger_with_an_empty_directory_gives_no_promise_with_its_old_incarnation() {
    let dir = tempdir().unwrap();
    let history = History::first(3);
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    process.follow(&history, 1);
    process.kill();
    for part in ["log", "events", "promise"] {
        wipe(dir.path(), part);
    }
    let mut process = Process::start(dir.path(), Start { token: 2, ..Start::default() });
    process.admit(1, 1); // a late message for the former process
    process.prepare(2, 77);
    assert!(process.promises().is_empty());
    process.admit(2, 2);
    process.prepare(2, 77);
    assert_eq!(
        process.promises(),
        [PrepareResponse { epoch: Epoch(2), nonce: 77, member: voter(2), last: Position::GENESIS }]
    );
}

#[test]
fn a_missing_log_ends_the_incarnation_although_the_promise_exists() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    process.follow(&History::first(3), 1);
    process.kill();
    wipe(dir.path(), "log");
    let process = Process::start(dir.path(), Start::default());
    let kept = process.node.durable_state();
    assert_eq!((kept.incarnation, kept.promise.epoch, kept.began), (Incarnation(0), Epoch(1), false));
}

#[test]
fn a_dropped_page_cache_ends_the_incarnation_unless_everything_was_synced() {
    use Durability::{Synced, Written};
    use Unsynced::{Dropped, Failed, Intact};
    for (durability, closed, unsynced, survives) in [
        (Written, false, Intact, true),
        (Written, false, Dropped, false),
        (Written, true, Dropped, true),
        (Synced, false, Dropped, true),
        (Written, false, Failed, false),
        (Synced, false, Failed, false),
        (Synced, true, Failed, false),
    ] {
        let dir = tempdir().unwrap();
        let history = History::first(3);
        let mut process = Process::with_incarnation(dir.path(), Start { durability, ..Start::default() });
        process.follow(&history, 1);
        if closed {
            process.node.close().unwrap();
        } else {
            process.kill();
        }
        let process =
            Process::start(dir.path(), Start { durability, unsynced, token: 2, ..Start::default() });
        let case = format!("{durability:?}, closed: {closed}, {unsynced:?}");
        assert_eq!(process.node.durable_state().incarnation, Incarnation(u32::from(survives)), "{case}");
        assert_eq!(process.last(), history.last(), "the log is kept: {case}");
        // A clean end counts only for the next process.
        process.kill();
        let process =
            Process::start(dir.path(), Start { durability, unsynced: Dropped, token: 3, ..Start::default() });
        let survives = survives && durability == Synced;
        assert_eq!(process.node.durable_state().incarnation, Incarnation(u32::from(survives)), "{case}");
    }
}

/// Receives two heartbeats of a duplicate. A single one could be a late heartbeat of the former process.
fn receive_duplicate(process: &mut Process, present: NodeHeartbeat) -> anyhow::Result<()> {
    process.try_receive(LOGGER, Message::Heartbeat(present))?;
    process.try_advance(Nanos::from_millis(40))?;
    process.try_receive(LOGGER, Message::Heartbeat(present))
}

fn presence(token: u64, incarnation: u32, ready: bool) -> NodeHeartbeat {
    NodeHeartbeat {
        role: Role::Logger,
        token,
        incarnation: Incarnation(incarnation),
        epoch: Epoch(1),
        position: Position::GENESIS,
        ready,
        term: Term(0),
        digest: None,
    }
}

#[test]
fn a_duplicate_process_ends_before_it_takes_part_and_reports_itself() {
    let dir = tempdir().unwrap();
    let listen = Nanos::from_millis(200);
    let mut process = Process::start(dir.path(), Start { token: 9, listen, ..Start::default() });
    process.run();
    process.prepare(1, 77);
    let first = presence(5, 3, true);
    let error = receive_duplicate(&mut process, first).unwrap_err().to_string();
    assert!(
        error.contains("another process runs as this logger at")
            && error.contains("stop the other one first"),
        "{error}"
    );
    let said: Vec<_> = process
        .outputs()
        .into_iter()
        .filter(|output| matches!(output, Output::Sent(_) | Output::Acked(_)))
        .collect();
    let farewell = Output::Sent(Message::Heartbeat(NodeHeartbeat { token: 9, ready: false, ..first }));
    assert_eq!(said, vec![farewell; 3], "supervisors are told nothing new");
}

#[test]
fn a_logger_takes_part_if_it_hears_no_duplicate() {
    let dir = tempdir().unwrap();
    let listen = Nanos::from_millis(200);
    let mut process = Process::start(dir.path(), Start { token: 9, listen, ..Start::default() });
    process.run();
    assert_eq!(process.heartbeats(), []);
    process.advance(Nanos::from_millis(200));
    process.advance(Nanos(1));
    assert_eq!(process.heartbeats().len(), 1);
}

#[test]
fn of_two_active_processes_the_earlier_incarnation_or_later_token_ends() {
    for (other, ends) in [
        (presence(9, 2, true), false),
        (presence(9, 3, true), false),
        (presence(1, 3, true), true),
        (presence(9, 4, true), true),
        (presence(9, 4, false), false),
    ] {
        let dir = tempdir().unwrap();
        let mut process = Process::start(dir.path(), Start { token: 5, ..Start::default() });
        process.admit(5, 3);
        assert_eq!(receive_duplicate(&mut process, other).is_err(), ends, "{other:?}");
        if !ends {
            assert!(process.node.duplicate().is_some());
            process.advance(Nanos(10 * Nanos::SECOND.0));
            assert_eq!(process.node.duplicate(), None);
        }
    }
}
