//! A logger stores, truncates and prints frames that several commands share.

use crate::support::{History, Process, Start};
use tempfile::tempdir;

#[test]
fn a_diverged_log_is_truncated_between_frames_wherever_the_search_lands() {
    for (old_size, new_size) in [(7, 3), (3, 7), (5, 1), (1, 6)] {
        let dir = tempdir().unwrap();
        let mut process = Process::with_incarnation(dir.path(), Start::default());
        let mut old = History::first(9);
        old.requests(6, old_size);
        process.follow(&old, 1);
        // The logger misses epoch 2, so epoch 3 inherits a log that differs from its own well before the end.
        let mut missed = old.next(2, 10 + old_size, 0);
        missed.requests(9, new_size);
        let new = missed.next(3, missed.frames.len(), 2);
        process.follow(&new, 1);
        assert!(process.frames() == new.records(), "frames of {old_size}, then of {new_size}");
        assert_eq!(process.node.log().stats().truncations, 1);
    }
}

#[test]
fn a_dump_has_a_line_for_each_wanted_command() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let mut history = History::first(0);
    history.requests(2, 5);
    process.follow(&history, 1);
    let mut out = Vec::new();
    let summary =
        logger::dump(&exchange_schema::ExchangeSchema, &dir.path().join("log"), 4, 8, &mut out).unwrap();
    let out = String::from_utf8(out).unwrap();
    assert_eq!((summary.lines, out.lines().count()), (5, 5));
    for (line, seq) in out.lines().zip(4..) {
        assert!(
            line.starts_with(&format!("{} ", history.position(seq))) && line.contains("cancel"),
            "{line}"
        );
    }
}

#[test]
fn segments_that_begin_with_a_shared_frame_match_their_seals() {
    let dir = tempdir().unwrap();
    let mut history = History::first(0);
    history.requests(60, 5);
    let options = journal::Options {
        cluster: 1,
        stream: journal::Stream::Frames,
        segment_len: journal::MIN_SEGMENT_LEN,
        create: true,
        power_cut: false,
    };
    let (mut log, _) = journal::Journal::open(dir.path(), &options, &mut |_| {}).unwrap();
    history.records().iter().for_each(|frame| log.append(frame).unwrap());
    log.sync_now().unwrap();
    let mut syncer = log.syncer();
    let seals: Vec<_> = std::iter::from_fn(|| syncer.seal_once().unwrap()).collect();
    assert!(seals.len() > 1);
    assert_eq!(logger::verify(dir.path(), &mut |_| {}).unwrap().seals, seals);
}
