//! A journal with plain and packed segments gives every reader the messages as they were sent.

use crate::support::*;
use journal::{History, Journal, JournalError, Sealing, SegmentScrub, Stream, Tail, read_seals};
use std::path::Path;
use wire::command::RulesVersion;
use wire::frame::{self, Origin};
use wire::{Frame, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, Position, Rules, SourceSeq};

const RECORDS: u64 = 300;

/// A journal whose first segment is plain, and whose others are packed.
fn mixed(dir: &Path, stream: Stream, messages: &[Vec<u8>]) -> Journal {
    let (mut journal, _) = open(dir, stream);
    journal.raise_form(journal::Form::Packed);
    append_all(&mut journal, messages);
    journal
}

fn padded(messages: &[Vec<u8>]) -> Vec<u8> {
    messages
        .iter()
        .flat_map(|message| [message, &[0; 7][..message.len().wrapping_neg() % 8]].concat())
        .collect()
}

fn versions(dir: &Path) -> Vec<u8> {
    segments(dir).iter().map(|path| std::fs::read(path).unwrap()[8]).collect()
}

#[test]
fn packing_starts_with_the_next_segment_and_goes_on_after_a_restart() {
    let (dir, messages) = (tempfile::tempdir().unwrap(), Stamper::new().many(RECORDS));
    drop(mixed(dir.path(), Stream::Frames, &messages[..100]));
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    append_all(&mut journal, &messages[100..]);
    assert!(contents(&journal) == messages);
    assert!(matches!(versions(dir.path())[..], [1, 2, 2, .., 2]));
    assert!(journal.bytes() < padded(&messages).len() as u64 * 4 / 5);
}

/// The next frame, which activates `rules`. With a `level`, it is a service's.
fn activation(stamper: &mut Stamper, rules: u32, level: u8) -> Vec<u8> {
    let origin = Origin {
        source: NodeId(3),
        incarnation: Incarnation(1),
        source_seq: SourceSeq(1),
        received: Nanos(5),
    };
    let mut to = [0; MAX_FRAME_LEN];
    let length =
        frame::write(&mut to, origin, &RulesVersion { rules: Rules(rules), reserved: [level, 0, 0, 0] });
    stamper.last = frame::stamp(&mut to[..length], stamper.last, stamper.epoch, Nanos(5));
    to[..length].to_vec()
}

#[test]
fn the_active_rules_decide_the_form_even_after_a_restart_before_the_next_segment() {
    for (rules, level, version) in [(10, 0, 2), (11, 0, 3), (12, 10, 2), (1, 11, 3)] {
        let (dir, mut stamper) = (tempfile::tempdir().unwrap(), Stamper::new());
        open(dir.path(), Stream::Frames).0.append(&activation(&mut stamper, rules, level)).unwrap();
        append_all(&mut open(dir.path(), Stream::Frames).0, &stamper.many(RECORDS));
        assert_eq!(versions(dir.path())[..3], [1, version, version], "rules {rules}, level {level}");
    }
}

#[test]
fn seals_that_are_recomputed_across_an_upgrade_equal_those_of_the_writer() {
    let (dir, mut stamper) = (tempfile::tempdir().unwrap(), Stamper::new());
    let mut messages = Vec::new();
    for rules in [10, 11] {
        messages.push(activation(&mut stamper, rules, 0));
        messages.extend(stamper.many(RECORDS));
    }
    let seal_all = |journal: &Journal| {
        let mut syncer = journal.syncer();
        syncer.sync_once().unwrap();
        while syncer.seal_fresh_in_part(u64::MAX).unwrap() != Sealing::Done {}
        read_seals(dir.path()).unwrap().seals
    };
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    append_all(&mut journal, &messages);
    let seals = seal_all(&journal);
    assert!(matches!(versions(dir.path())[..], [1, 2, .., 3, 3]));
    for (seal, path) in seals.iter().zip(segments(dir.path())) {
        let (stored, sealed) =
            (std::fs::read(path).unwrap(), &messages[seal.first as usize - 1..seal.last as usize]);
        let records = stored[journal::HEADER_LEN..].iter().rposition(|byte| *byte != 0).unwrap() + 1;
        let as_stored = stored[journal::HEADER_LEN..][..records.next_multiple_of(8)].to_vec();
        let hashed = if stored[8] == 3 { as_stored } else { sealed.concat() };
        assert_eq!(seal.hash.0, *blake3::hash(&hashed).as_bytes());
        let mut scrub = SegmentScrub::begin(dir.path(), seal.first).unwrap().unwrap();
        while scrub.step().unwrap() {}
    }
    drop(journal);
    std::fs::remove_file(dir.path().join("seals")).unwrap();
    assert_eq!(seal_all(&open(dir.path(), Stream::Frames).0), seals);
}

#[test]
fn old_and_recent_positions_are_right_also_after_a_truncation() {
    let (dir, messages) = (tempfile::tempdir().unwrap(), Stamper::new().many(9_000));
    let options = journal::Options { segment_len: 256 << 10, ..options(Stream::Frames) };
    let (mut journal, _) = try_open(dir.path(), options).unwrap();
    journal.raise_form(journal::Form::Packed);
    let position = |number: u64| Frame::read(&messages[number as usize - 1]).unwrap().position();
    let check = |journal: &Journal, count: u64| {
        assert!((1..=count).all(|number| journal.position_of(number) == Some(position(number))));
        assert_eq!(journal.position_of(count + 1), None);
    };
    append_all(&mut journal, &messages);
    check(&journal, 9_000);
    journal.truncate_after(8_500).unwrap();
    append_all(&mut journal, &messages[8_500..8_600]);
    check(&journal, 8_600);
}

#[test]
fn every_reader_starts_at_any_number() {
    let (dir, messages) = (tempfile::tempdir().unwrap(), Stamper::new().many(RECORDS));
    let journal = mixed(dir.path(), Stream::Frames, &messages);
    let mut before = Position::GENESIS;
    for (at, number) in (0..).zip(1..=RECORDS) {
        assert_eq!(
            (journal.get(number), journal.position_of(number - 1)),
            (Some(&messages[at][..]), Some(before))
        );
        let mut history = History::open(dir.path(), before, journal.last_position()).unwrap();
        let fetched = std::iter::from_fn(|| history.next_piece().unwrap().map(<[u8]>::to_vec));
        assert!(fetched.flatten().eq(padded(&messages[at..])), "from {number}");
        let mut tail = Tail::open(dir.path(), Stream::Frames, number).unwrap();
        let followed =
            std::iter::from_fn(|| Some(tail.next_piece().unwrap().to_vec()).filter(|it| !it.is_empty()));
        assert!(followed.flatten().eq(padded(&messages[at..])), "from {number}");
        before = Frame::read(&messages[at]).unwrap().position();
    }
}

#[test]
fn a_journal_is_truncated_at_any_number_and_gets_the_seals_of_its_new_messages() {
    for kept in (0..RECORDS).step_by(7) {
        let (dir, mut messages) = (tempfile::tempdir().unwrap(), Stamper::new().many(RECORDS));
        let mut journal = mixed(dir.path(), Stream::Frames, &messages);
        assert!(contents(&journal) == messages);
        journal.truncate_after(kept).unwrap();
        messages.truncate(kept as usize);
        messages.extend(Stamper { last: journal.last_position(), epoch: wire::Epoch(2) }.many(150));
        append_all(&mut journal, &messages[kept as usize..]);
        assert!(contents(&journal) == messages);
        let mut syncer = journal.syncer();
        syncer.sync_once().unwrap();
        while syncer.seal_fresh_in_part(u64::MAX).unwrap() != Sealing::Done {}
        let seals = read_seals(dir.path()).unwrap().seals;
        assert_eq!(seals.len(), segments(dir.path()).len() - 1);
        for seal in seals {
            let sealed = messages[seal.first as usize - 1..seal.last as usize].concat();
            assert_eq!(seal.hash.0, *blake3::hash(&sealed).as_bytes(), "{kept} were kept");
            let mut scrub = SegmentScrub::begin(dir.path(), seal.first).unwrap().unwrap();
            while scrub.step().unwrap() {}
        }
        drop((journal, syncer));
        assert!(contents(&open(dir.path(), Stream::Frames).0) == messages);
    }
}

#[test]
fn a_torn_packed_record_is_cut_off_unless_intact_ones_follow() {
    let messages: Vec<_> = (1..=60).map(event).collect();
    for (from_end, is_torn) in [(10, true), (300, false)] {
        let dir = tempfile::tempdir().unwrap();
        drop(mixed(dir.path(), Stream::Events, &messages));
        assert_eq!(versions(dir.path()), [1, 2]);
        edit(&segments(dir.path())[1], |bytes| {
            let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
            bytes[end - from_end..][..10].fill(0xEE);
        });
        match try_open(dir.path(), options(Stream::Events)) {
            Ok((journal, _)) => assert!(is_torn && contents(&journal) == messages[..59]),
            Err(error) => assert!(!is_torn && matches!(error, JournalError::Damaged { .. }), "{error}"),
        }
    }
}
