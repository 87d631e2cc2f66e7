//! A frame that several commands share is one record, which every reader finds by any of its numbers.

use crate::support::*;
use journal::{History, HistoryError, Journal, JournalError, Stream, Tail, holds};
use std::path::Path;
use wire::{Chain, Frame, Position, Seq};

/// Frames of one to thirteen commands, in a plain segment and then in packed ones.
fn written(dir: &Path) -> (Journal, Vec<Vec<u8>>) {
    let frames = Stamper::new().many_shared(40);
    let (mut journal, _) = open(dir, Stream::Frames);
    journal.raise_form(journal::Form::Packed);
    append_all(&mut journal, &frames);
    assert!(journal.segments() > 2);
    (journal, frames)
}

/// Each command's position, with the index of its frame.
fn commands(frames: &[Vec<u8>]) -> Vec<(Position, usize)> {
    let of_frame = |(at, bytes): (usize, &Vec<u8>)| {
        let frame = Frame::read(bytes).unwrap();
        let (first, last) = (frame.header().first_seq(), frame.position());
        (first.0..=last.seq.0).map(move |seq| (Position { seq: Seq(seq), ..last }, at))
    };
    frames.iter().enumerate().flat_map(of_frame).collect()
}

fn padded(frames: &[Vec<u8>]) -> Vec<u8> {
    frames.iter().flat_map(|frame| [frame, &[0; 7][..frame.len().wrapping_neg() % 8]].concat()).collect()
}

fn history(dir: &Path, after: Position, upto: Position) -> Vec<u8> {
    let mut history = History::open(dir, after, upto).unwrap();
    assert_eq!(history.left(), upto.seq.0 - after.seq.0);
    std::iter::from_fn(|| history.next_piece().unwrap().map(<[u8]>::to_vec)).flatten().collect()
}

#[test]
fn every_command_has_its_position_and_frame_also_after_reopening() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, frames) = written(dir.path());
    let check = |journal: Journal| {
        let all = commands(&frames);
        for &(position, at) in all.iter().chain(all.iter().rev()) {
            let number = position.seq.0;
            assert_eq!(journal.position_of(number), Some(position));
            assert_eq!(journal.get(number), Some(&frames[at][..]));
            assert_eq!(journal.iter_from(number).next(), Some(&frames[at][..]));
        }
        assert_eq!((journal.next(), journal.get(journal.next())), (all.len() as u64 + 1, None));
    };
    check(journal);
    let (journal, opened) = open(dir.path(), Stream::Frames);
    assert_eq!(opened.records, journal.next() - 1);
    check(journal);
}

#[test]
fn a_staged_frame_is_found_by_any_of_its_numbers() {
    let (dir, frames) = (tempfile::tempdir().unwrap(), Stamper::new().many_shared(4));
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    frames.iter().for_each(|frame| journal.stage_frame(&Frame::read(frame).unwrap()).unwrap());
    for (position, at) in commands(&frames) {
        assert_eq!(journal.get(position.seq.0), Some(&frames[at][..]));
    }
}

#[test]
fn a_range_that_begins_or_ends_within_a_frame_includes_that_frame() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, frames) = written(dir.path());
    let mut before = Position::GENESIS;
    for (position, at) in commands(&frames) {
        assert!(
            history(dir.path(), before, journal.last_position()) == padded(&frames[at..]),
            "after {before}"
        );
        assert!(history(dir.path(), Position::GENESIS, position) == padded(&frames[..=at]), "to {position}");
        assert!(history(dir.path(), position, position).is_empty());
        let mut tail = Tail::open(dir.path(), Stream::Frames, position.seq.0).unwrap();
        assert!(tail.next_piece().unwrap().starts_with(&frames[at]), "from {position}");
        let other = holds(dir.path(), Position { chain: Chain(1), ..position });
        assert!(matches!(other, Err(HistoryError::NotHeld { .. })), "{other:?}");
        before = position;
    }
    let beyond = holds(dir.path(), Position { seq: before.seq.next(), ..before });
    assert!(matches!(beyond, Err(HistoryError::NotHeld { .. })), "{beyond:?}");
}

#[test]
fn a_journal_is_truncated_between_frames_only() {
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, frames) = written(dir.path());
    for (position, at) in commands(&frames).into_iter().rev().take(120) {
        let result = journal.truncate_after(position.seq.0);
        if Frame::read(&frames[at]).unwrap().position() == position {
            result.unwrap();
        } else {
            assert!(matches!(result, Err(JournalError::Truncation { .. })), "{result:?}");
        }
        assert!(contents(&journal) == frames[..=at], "after {position}");
    }
    let kept = contents(&journal).len();
    append_all(&mut journal, &frames[kept..]);
    drop(journal);
    assert!(contents(&open(dir.path(), Stream::Frames).0) == frames);
}
