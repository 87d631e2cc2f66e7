//! A logger follows an epoch's history: truncation, acknowledgements, repair and events.

use crate::support::{History, Process, Start};
use bus::StreamKind::{self, Events, Sequenced};
use node::configuration::Durability;
use tempfile::tempdir;
use wire::{Incarnation, Nanos, Position};

#[test]
fn a_diverged_log_is_truncated_exactly_where_it_left_the_history() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let old = History::first(199); // over several segments
    process.follow(&old, 1);
    let new = old.next(2, 120, 10);
    process.follow(&new, 1);
    assert_eq!(process.frames(), new.frames);
    assert_eq!(process.node.log().stats().truncations, 1);
    assert_eq!(process.subscribed_from(Sequenced, 2), [121], "behind the parent, and nowhere before");
    process.kill();
    let process = Process::start(dir.path(), Start::default());
    assert_eq!(process.frames(), new.frames);
}

/// The records of a journal that was set aside.
fn set_aside(dir: &std::path::Path, name: &str) -> Vec<Vec<u8>> {
    let mut records = Vec::new();
    let scanned = journal::scan(&dir.join("set-aside").join(name), Default::default(), 0, &mut |record| {
        records.push(record.message.to_vec());
        std::ops::ControlFlow::Continue(())
    });
    assert_eq!(scanned.unwrap().stop, None);
    records
}

#[test]
fn committed_frames_that_the_history_lacks_are_set_aside_with_their_events_also_after_a_restart() {
    for (committed, restarts) in [(120, false), (121, false), (150, true)] {
        let dir = tempdir().unwrap();
        let mut process = Process::with_incarnation(dir.path(), Start::default());
        let old = History::first(199);
        process.follow(&old, 1);
        process.follow(&old, committed);
        let events = [old.event(1, 100), old.event(2, committed)];
        process.publish_events(1, &events);
        process.run();
        if restarts {
            let known = process.node.committed();
            process.kill();
            process = Process::start(dir.path(), Start::default());
            process.node.set_committed(known);
        }
        let new = old.next(2, 120, 10);
        process.follow(&new, 1);
        process.follow(&new, 131);
        assert_eq!((process.frames(), process.node.committed()), (new.frames.clone(), new.last()));
        assert_eq!(dir.path().join("set-aside/LOST").exists(), committed > 120);
        if committed > 120 {
            assert_eq!(set_aside(dir.path(), "log-121-200"), old.frames[120..]);
            assert_eq!(set_aside(dir.path(), "events-2-2"), events[1..]);
        } else {
            assert!(!dir.path().join("set-aside").exists(), "uncommitted frames are not kept");
        }
    }
}

#[test]
fn nothing_is_truncated_if_committed_frames_cannot_be_set_aside() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let old = History::first(19);
    process.follow(&old, 1);
    process.follow(&old, 20);
    std::fs::write(dir.path().join("set-aside"), "no directory").unwrap();
    let new = old.next(2, 10, 10);
    let followed = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| process.follow(&new, 1)));
    assert!(followed.is_err(), "the logger ends");
    assert_eq!(process.frames(), old.frames);
}

#[test]
fn a_log_that_is_a_prefix_of_the_history_is_never_truncated() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let old = History::first(20);
    process.follow(&old, 1);
    let new = old.next(2, 21, 5);
    process.follow(&new, 1);
    assert_eq!(process.frames(), new.frames);
    assert_eq!(
        (process.node.log().stats().truncations, process.subscribed_from(Sequenced, 2)),
        (0, vec![22])
    );
}

#[test]
fn doubling_steps_back_find_where_the_log_left_the_history() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let trunk = History::first(19);
    // The log is of epoch 2, which left the trunk behind frame 20; epoch 3 adopted another branch from there on.
    process.follow(&trunk.next(2, 20, 40), 0);
    let other = trunk.next(3, 20, 60);
    let new = other.next(4, 70, 3);
    process.follow(&new, 0);
    assert_eq!(process.frames(), new.frames);
    assert_eq!(process.node.log().stats().truncations, 1);
    // Its log ends with 61, so it subscribes from 62 on, and then 1, 2, 4, 8, 16 and 32 frames further back.
    assert_eq!(process.subscribed_from(Sequenced, 4), [62, 61, 59, 55, 47, 31, 1]);
}

#[test]
fn a_logger_steps_back_no_further_than_the_committed_position() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let trunk = History::first(19);
    process.follow(&trunk.next(2, 20, 40), 0);
    let new = trunk.next(3, 20, 60).next(4, 70, 3);
    process.follow(&new, 18);
    assert_eq!(process.frames(), new.frames);
    assert_eq!(process.subscribed_from(Sequenced, 4), [62, 61, 59, 55, 47, 31, 19]);
}

#[test]
fn nothing_is_acknowledged_before_the_log_holds_the_epochs_start() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let mut old = History::first(9);
    process.follow(&old, 1);
    process.outputs();
    // Epoch 2 adopts four frames that this logger lacks. At first it receives only these.
    old.ticks(4);
    let new = old.next(2, 14, 2);
    process.publish_in(2, &old.frames);
    process.receive(cluster::Message::Leader(new.leading(1)));
    process.advance(Nanos::SECOND);
    assert_eq!((process.last(), process.acks()), (old.last(), vec![]));
    process.follow(&new, 1);
    assert_eq!(process.acks(), [new.last()]);
}

#[test]
fn written_frames_are_acknowledged_at_once_and_again_at_each_heartbeat() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let mut history = History::first(2);
    process.follow(&history, 0);
    assert_eq!(process.acks(), [history.last()], "one for all that came in a cycle");
    process.advance(Nanos::MILLI);
    assert_eq!(process.acks(), []);
    process.advance(Nanos::from_millis(10));
    assert_eq!(process.acks(), [history.last()]);
    history.ticks(3);
    process.publish(&history);
    process.run();
    assert_eq!(process.acks(), [history.last()]);
    assert_eq!(process.node.acknowledged(), history.last());
}

#[test]
fn with_synced_durability_frames_are_acknowledged_only_after_a_sync() {
    let dir = tempdir().unwrap();
    let start = Start { durability: Durability::Synced, ..Start::default() };
    let mut process = Process::with_incarnation(dir.path(), start);
    let mut history = History::first(2);
    process.follow(&history, 0);
    process.advance(Nanos::SECOND);
    assert_eq!((process.last(), process.acks()), (history.last(), vec![]));
    let mut syncer = process.node.log().syncer();
    syncer.sync_once().unwrap();
    let confirmed = history.last();
    history.ticks(3);
    process.publish(&history);
    process.run();
    assert_eq!(process.acks(), [confirmed]);
    syncer.sync_once().unwrap();
    process.run();
    assert_eq!(process.acks(), [history.last()]);
}

#[test]
fn with_synced_durability_a_truncated_log_acknowledges_the_new_frames_only_after_a_sync() {
    let dir = tempdir().unwrap();
    let start = Start { durability: Durability::Synced, ..Start::default() };
    let mut process = Process::with_incarnation(dir.path(), start);
    let old = History::first(20);
    process.follow(&old, 0);
    let mut syncer = process.node.log().syncer();
    syncer.sync_once().unwrap();
    process.run();
    process.outputs();
    let new = old.next(2, 10, 20);
    process.follow(&new, 0);
    process.advance(Nanos::SECOND);
    assert_eq!((process.last(), process.acks()), (new.last(), vec![]));
    syncer.sync_once().unwrap();
    process.run();
    assert_eq!(process.acks(), [new.last()]);
}

#[test]
fn the_syncing_thread_acknowledges_nothing_that_was_overtaken_during_its_sync() {
    for overtaken_by in ["nothing", "a promise", "a truncation", "an incarnation"] {
        let dir = tempdir().unwrap();
        let start = Start { durability: Durability::Synced, token: 1, ..Start::default() };
        let mut process = Process::with_incarnation(dir.path(), start);
        let (pending, history) = (process.node.delegate_acks(), History::first(20));
        process.follow(&history, 0);
        let unsynced = pending.take().unwrap();
        assert!(pending.confirm(unsynced, wire::Seq(process.node.log().synced())).is_none());
        match overtaken_by {
            "a promise" => process.prepare(2, 7),
            "a truncation" => process.follow(&history.next(2, 10, 20), 0),
            "an incarnation" => process.admit(1, 9),
            _ => {}
        }
        let synced = wire::Seq(process.node.log().syncer().sync_once().unwrap());
        assert!(synced >= history.last().seq);
        let acknowledged = pending.confirm(unsynced, synced).map(|ack| ack.position);
        assert_eq!(acknowledged, (overtaken_by == "nothing").then(|| history.last()), "{overtaken_by}");
    }
}

#[test]
fn a_restarted_logger_continues_its_epoch_behind_its_last_frame() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let mut history = History::first(5);
    process.follow(&history, 3);
    process.kill();
    let mut process = Process::start(dir.path(), Start { token: 2, ..Start::default() });
    process.run();
    assert_eq!(process.acks(), [], "it does not know yet whether the epoch still stands");
    history.ticks(2);
    process.follow(&history, 3);
    assert_eq!(process.acks().last(), Some(&history.last()));
    assert_eq!(process.subscribed_from(Sequenced, 1), [7]);
}

#[test]
fn the_journal_of_events_holds_no_uncommitted_event() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let history = History::first(5);
    let events: Vec<_> = (1..=5).map(|number| history.event(number, number)).collect();
    process.publish_events(1, &events[..2]);
    process.follow(&history, 0);
    assert!(process.events().is_empty());
    process.follow(&history, 3);
    process.follow(&history, 1); // a delayed older heartbeat
    process.publish_events(1, &events);
    process.run();
    assert_eq!(process.events(), events[..3]);
    process.follow(&history, 5);
    assert_eq!(process.events(), events);
}

#[test]
fn an_event_waits_for_the_frame_that_caused_it() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let history = History::first(5);
    let events = [history.event(1, 2), history.event(2, 6)];
    process.publish_events(1, &events);
    process.publish_in(1, &history.frames[..4]);
    process.receive(cluster::Message::Leader(history.leading(6)));
    assert_eq!(process.events(), events[..1]);
    process.publish(&history);
    process.run();
    assert_eq!(process.events(), events);
}

#[test]
fn an_event_of_a_void_frame_is_dropped_and_its_number_requested_again() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let old = History::first(9);
    process.publish_events(1, &[old.event(1, 1), old.event(2, 7)]);
    process.follow(&old, 2);
    assert_eq!(process.events(), [old.event(1, 1)]);
    // Epoch 2 does not hold frame 7 of epoch 1. An engine sends the void event in the new session nevertheless.
    let new = old.next(2, 5, 9);
    process.publish_events(2, &[new.event(1, 1), old.event(2, 7)]);
    process.follow(&new, 12);
    assert_eq!(process.events().len(), 1);
    let right = [new.event(1, 1), new.event(2, 7), new.event(3, 8)];
    process.publish_events(2, &right);
    process.advance(Nanos::SECOND);
    assert_eq!(process.events()[1..], right[1..]);
    let subscribed_from = process.subscribed_from(Events, 2);
    assert!(subscribed_from.len() > 1, "what was heard of the number is forgotten, and asked for again");
    assert_eq!(subscribed_from[0], 2, "what is kept is not heard again");
}

#[test]
fn events_of_lost_frames_are_dropped_before_the_log_is_as_long_again() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let old = History::first(30);
    process.publish_events(1, &[old.event(1, 1), old.event(2, 25)]);
    process.follow(&old, 30);
    assert_eq!(process.events().len(), 2);
    process.kill();
    // An operator has accepted the loss of all after frame 5.
    let mut process = Process::start(dir.path(), Start { token: 2, ..Start::default() });
    process.follow(&old.next(2, 5, 2), 6);
    assert_eq!(process.events(), [old.event(1, 1)]);
}

#[test]
fn a_log_without_its_epochs_start_accepts_no_event() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let old = History::first(9);
    process.follow(&old, 2);
    // Epoch 2 does not hold frame 7 of epoch 1, but this logger does, and has received nothing of epoch 2 yet.
    let new = old.next(2, 5, 9);
    process.publish_events(2, &[old.event(1, 7)]);
    process.receive(cluster::Message::Leader(new.leading(12)));
    assert_eq!((process.last(), process.events().len()), (old.last(), 0));
    process.publish_events(2, &[new.event(1, 7)]);
    process.follow(&new, 12);
    assert_eq!(process.events(), [new.event(1, 7)]);
}

#[test]
fn a_log_is_served_only_in_the_session_whose_start_it_holds() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let old = History::first(9);
    let events = [old.event(1, 1), old.event(2, 2)];
    process.publish_events(1, &events);
    let ask = |process: &mut Process, stream: StreamKind, epoch| {
        process.outputs();
        process.request_repair(stream, epoch, 1, 20);
        process.repaired()
    };
    assert!(ask(&mut process, Sequenced, 1).is_empty());
    process.follow(&old, 10);
    assert_eq!(ask(&mut process, Sequenced, 1), old.frames);
    assert_eq!(ask(&mut process, Events, 1), events);
    assert!(ask(&mut process, Sequenced, 2).is_empty());
    assert!(ask(&mut process, StreamKind::History, 1).is_empty());

    let new = old.next(2, 8, 3);
    process.prepare(2, new.nonce());
    assert!(ask(&mut process, Sequenced, 1).is_empty(), "nothing is said in a session below the promise");
    assert!(ask(&mut process, Events, 1).is_empty());
    assert_eq!(ask(&mut process, StreamKind::History, 2), old.frames, "as it was promised");
    process.follow(&new, 10);
    assert!(ask(&mut process, StreamKind::History, 2).is_empty(), "it is no longer as it was promised");
    assert_eq!(ask(&mut process, Sequenced, 2), new.frames);
    assert_eq!(ask(&mut process, Events, 2), events);
}

#[test]
fn the_writing_thread_refuses_and_counts_requests_for_archived_frames() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let mut history = History::first(299);
    process.follow(&history, 300);
    let mut syncer = process.node.log().syncer();
    syncer.sync_once().unwrap();
    while syncer.seal_once().unwrap().is_some() {}
    while syncer.archive_once(history.position(200)).unwrap().is_some() {}
    let first = process.node.log().first();
    assert!((100..=200).contains(&first));
    process.outputs();
    for asked in [1, first - 1] {
        process.request_repair(Sequenced, 1, asked, 10);
        assert!(process.repaired().is_empty(), "{asked}");
    }
    assert_eq!(process.node.rejected_requests(), 2);
    process.request_repair(Sequenced, 1, first, 10);
    assert_eq!(process.repaired(), history.frames[first as usize - 1..][..10]);
    // The logger continues, even after a change of epoch and a restart.
    history = history.next(2, 250, 20);
    process.follow(&history, 210);
    assert_eq!(process.frames(), history.frames[first as usize - 1..]);
    assert_eq!(process.acks().last(), Some(&history.last()));
    drop(syncer);
    process.kill();
    let mut process = Process::start(dir.path(), Start { token: 2, ..Start::default() });
    history.ticks(5);
    process.follow(&history, 210);
    assert_eq!(process.acks().last(), Some(&history.last()));
}

#[test]
fn a_heartbeat_is_sent_when_the_logger_becomes_ready_and_at_an_interval() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    process.outputs();
    let history = History::first(2);
    process.follow(&history, 0);
    let said = process.heartbeats().pop().unwrap();
    assert_eq!((said.ready, said.position, said.incarnation), (true, history.last(), Incarnation(1)));
    process.advance(Nanos::from_millis(49));
    assert!(process.heartbeats().is_empty());
    process.advance(Nanos::MILLI);
    assert_eq!(process.heartbeats().len(), 1);
    process.prepare(2, 9);
    let said = process.heartbeats().pop().unwrap();
    assert_eq!((said.ready, said.epoch.0), (false, 2));
    assert_ne!(said.position, Position::GENESIS);
}
