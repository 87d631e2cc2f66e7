//! A logger fetches archived frames from other loggers over TCP, and checks them like those of the stream.

use crate::support::{History, OtherEvents, Process, Start};
use cluster::Message;
use tempfile::tempdir;
use wire::Nanos;

/// The first frame that the other loggers have not archived.
const FIRST_IN_STREAM: u64 = 300;

/// The sequencer leads, all but the last ten frames are committed, and the archived ones are missing in the stream.
fn follow(process: &mut Process, history: &History) {
    process.publish_from(history, FIRST_IN_STREAM);
    process.receive(Message::Leader(history.leading(history.frames.len() as u64 - 10)));
}

#[test]
fn a_returning_logger_fetches_archived_frames_and_then_follows_the_stream() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let old = History::first(49);
    process.follow(&old, 40);
    let new = old.next(2, 50, 400);
    process.set_other_log(&new, 1);
    follow(&mut process, &new);
    process.run();
    assert_eq!(process.frames(), new.frames);
    assert_eq!(process.node.log().stats().truncations, 0);
    assert_eq!(process.acks().last(), Some(&new.last()), "in the same incarnation");
}

#[test]
fn uncommitted_frames_are_truncated_even_if_their_replacements_are_archived() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let old = History::first(99);
    process.follow(&old, 60);
    // The last thirteen of the hundred frames were not adopted.
    let new = old.next(2, 87, 400);
    process.set_other_log(&new, 1);
    follow(&mut process, &new);
    process.run();
    assert_eq!(process.frames(), new.frames);
    assert_eq!(process.node.log().stats().truncations, 1);
}

#[test]
fn an_empty_logger_fetches_the_whole_archive_or_waits_if_the_first_frame_is_missing() {
    for (first, held) in [(1, true), (2, false)] {
        let dir = tempdir().unwrap();
        let mut process = Process::with_incarnation(dir.path(), Start::default());
        let history = History::first(449);
        process.set_other_log(&history, first);
        follow(&mut process, &history);
        process.run();
        assert_eq!(process.frames() == history.frames, held, "archived from {first} on");
        assert!(held || process.frames().is_empty());
    }
}

/// The leader knows of no commit, and without another voter there will be none before this logger acknowledges.
#[test]
fn archived_frames_that_an_epoch_has_adopted_are_fetched_before_its_first_commit() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let mut old = History::first(49);
    process.follow(&old, 40);
    old.ticks(400);
    let new = old.next(2, 450, 0);
    process.set_other_log(&new, 1);
    process.publish_from(&new, FIRST_IN_STREAM);
    process.receive(Message::Leader(new.leading(0)));
    process.run();
    assert_eq!(process.acks().last(), Some(&new.last()));
}

#[test]
fn frames_are_fetched_only_if_committed_or_adopted_and_missing_in_the_stream() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let history = History::first(449);
    process.set_other_log(&history, 1);
    process.publish_from(&history, FIRST_IN_STREAM);
    process.receive(Message::Leader(history.leading(0)));
    process.run();
    assert!(process.frames().is_empty(), "none of it is committed");
    // The stream brings it after all.
    process.publish(&history);
    process.run();
    assert_eq!(process.frames(), history.frames);
}

#[test]
fn an_event_of_an_archived_frame_is_stored() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let history = History::first(449);
    process.follow(&history, 440);
    let mut syncer = process.node.log().syncer();
    syncer.sync_once().unwrap();
    while syncer.seal_once().unwrap().is_some() {}
    while syncer.archive_once(history.position(300)).unwrap().is_some() {}
    let first = process.node.log().first();
    assert!((100..=300).contains(&first), "{first}");
    // The causes are an archived frame, one in the log, and one of another history.
    let strange = history.next(2, 399, 5).event(3, 400);
    process.publish_events(1, &[history.event(1, 50), history.event(2, 350), strange]);
    process.run();
    assert_eq!(process.events(), [history.event(1, 50), history.event(2, 350)]);
}

/// Ninety events, each of a frame, of which the stream has the last thirty.
fn follow_events(process: &mut Process, first_elsewhere: u64) -> Vec<Vec<u8>> {
    let history = History::first(99);
    let events: Vec<_> = (1..=90).map(|number| history.event(number, number)).collect();
    let (all, first) = (events.clone(), first_elsewhere);
    *process.other_events.lock().unwrap() = OtherEvents { events: all, first, requests: Vec::new() };
    process.publish_events_from(1, &events, 61);
    process.follow(&history, 95);
    events
}

#[test]
fn events_that_the_others_have_archived_are_fetched_and_then_the_stream_goes_on() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let events = follow_events(&mut process, 1);
    process.advance(Nanos(2 * Nanos::SECOND.0));
    assert_eq!(process.events(), events);
    assert_eq!(process.other_events.lock().unwrap().requests, [1]);
}

#[test]
fn events_that_no_logger_has_any_more_are_waited_for_without_haste() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let events = follow_events(&mut process, 2);
    for _ in 0..30 {
        process.advance(Nanos::SECOND);
    }
    assert!(process.events().is_empty());
    assert!((2..=5).contains(&process.other_events.lock().unwrap().requests.len()));
    // An operator brings the archive back.
    process.other_events.lock().unwrap().first = 1;
    process.advance(Nanos(11 * Nanos::SECOND.0));
    assert_eq!(process.events(), events);
}
