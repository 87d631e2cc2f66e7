//! Archiving: only full, sealed segments before a position that the log holds are moved, and the journal
//! continues to work.

use crate::support::*;
use journal::{
    Damage, Expected, History, HistoryError, Journal, JournalError, Stream, Syncer, archived_segment,
    begin_behind, move_archived, read_seals, scan_with_archive,
};
use std::fs;
use std::ops::ControlFlow;
use std::path::Path;
use wire::{Chain, Frame, Outbound, Position, Seq};

fn position(messages: &[Vec<u8>], number: u64) -> Position {
    Frame::read(&messages[number as usize - 1]).unwrap().position()
}

fn firsts(dir: &Path) -> Vec<u64> {
    segments(dir).iter().map(|path| path.file_stem().unwrap().to_str().unwrap().parse().unwrap()).collect()
}

/// A journal of 150 frames, synced and sealed.
fn written(dir: &Path) -> (Journal, Syncer, Vec<Vec<u8>>) {
    let messages = Stamper::new().many(150);
    let (mut journal, _) = open(dir, Stream::Frames);
    append_all(&mut journal, &messages);
    let mut syncer = journal.syncer();
    syncer.sync_once().unwrap();
    while syncer.seal_once().unwrap().is_some() {}
    (journal, syncer, messages)
}

fn archive_all(syncer: &mut Syncer, upto: Position) -> usize {
    std::iter::from_fn(|| syncer.archive_once(upto).unwrap()).count()
}

#[test]
fn segments_before_the_position_are_archived_and_the_first_number_rises() {
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, mut syncer, messages) = written(dir.path());
    let begins = firsts(dir.path());
    let before: Vec<_> = segments(dir.path()).iter().map(|path| fs::read(path).unwrap()).collect();
    let mut moved = 0;
    for number in 1..=150 {
        moved += archive_all(&mut syncer, position(&messages, number));
        // The segment that holds the position stays, and so do all later ones.
        let holds = begins.partition_point(|first| *first <= number) - 1;
        assert_eq!((moved, journal.first()), (holds, begins[holds]), "{number}");
        assert_eq!(firsts(dir.path()), begins[holds..]);
        assert_eq!(journal.segments(), begins.len() - holds);
    }
    for (nth, first) in begins[..moved].iter().enumerate() {
        assert_eq!(fs::read(archived_segment(dir.path(), *first).unwrap()).unwrap(), before[nth]);
    }
    let first = journal.first();
    assert_eq!(journal.get(first - 1), None);
    assert_eq!(journal.get(first), Some(&messages[first as usize - 1][..]));
    assert_eq!(journal.position_of(first - 1), Some(position(&messages, first - 1)));
    assert_eq!(contents(&journal), messages[first as usize - 1..]);
    for number in [0, first - 2, first - 1] {
        assert!(matches!(journal.truncate_after(number), Err(JournalError::Truncation { .. })), "{number}");
    }
    // The seals stay, and the writer can continue.
    assert_eq!(read_seals(dir.path()).unwrap().seals.len(), begins.len() - 1);
    let mut stamper = Stamper { last: journal.last_position(), epoch: wire::Epoch(1) };
    append_all(&mut journal, &stamper.many(60));
    assert_eq!((journal.first(), journal.next()), (first, 211));
    journal.truncate_after(first).unwrap();
    assert_eq!(contents(&journal), messages[first as usize - 1..first as usize]);
}

#[test]
fn a_scan_can_include_the_archive() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, mut syncer, messages) = written(dir.path());
    archive_all(&mut syncer, position(&messages, 100));
    let first = journal.first();
    let walk = |from| {
        let mut seen = Vec::new();
        let scanned = scan_with_archive(dir.path(), Expected::default(), from, &mut |record| {
            seen.push(record.message.to_vec());
            ControlFlow::Continue(())
        });
        scanned.unwrap().judge(None, false).map(|()| seen)
    };
    assert_eq!(walk(0).unwrap(), messages);
    assert!(walk(first).unwrap().len() < messages.len());
    // A segment missing between the archive and the journal is an error.
    let begins = firsts(&dir.path().join("archive"));
    fs::remove_file(archived_segment(dir.path(), *begins.last().unwrap()).unwrap()).unwrap();
    assert!(matches!(walk(0), Err(JournalError::MissingSegment { .. })));
    fs::remove_dir_all(dir.path().join("archive")).unwrap();
    assert_eq!(walk(0).unwrap(), messages[first as usize - 1..]);
}

#[test]
fn a_journal_with_archived_segments_opens_at_its_first_record() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, mut syncer, messages) = written(dir.path());
    archive_all(&mut syncer, position(&messages, 100));
    let first = journal.first();
    assert!(first > 1);
    drop((journal, syncer));
    let (journal, opened) = open(dir.path(), Stream::Frames);
    assert_eq!((journal.first(), opened.unsealed, opened.seals_lost), (first, 0, false));
    assert_eq!(contents(&journal), messages[first as usize - 1..]);
    let mut syncer = journal.syncer();
    archive_all(&mut syncer, position(&messages, 150));
    assert!(journal.first() > first, "archiving continues where it stopped");
    drop((journal, syncer));
    // Removing the archive is no damage.
    fs::remove_dir_all(dir.path().join("archive")).unwrap();
    open(dir.path(), Stream::Frames);
}

#[test]
fn a_position_that_the_log_does_not_hold_archives_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, mut syncer, messages) = written(dir.path());
    let last = position(&messages, 150);
    for wrong in [
        Position { chain: Chain(last.chain.0 ^ 1), ..last },
        Position { seq: wire::Seq(151), ..last },
        Position { epoch: wire::Epoch(9), ..position(&messages, 60) },
    ] {
        assert!(matches!(syncer.archive_once(wrong), Err(HistoryError::NotHeld { .. })));
    }
    assert_eq!((journal.first(), archived_segment(dir.path(), 1)), (1, None));
}

#[test]
fn a_segment_without_a_seal_is_not_archived() {
    let dir = tempfile::tempdir().unwrap();
    let messages = Stamper::new().many(150);
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    append_all(&mut journal, &messages);
    let mut syncer = journal.syncer();
    syncer.sync_once().unwrap();
    assert_eq!(archive_all(&mut syncer, position(&messages, 150)), 0);
    syncer.seal_once().unwrap();
    assert_eq!(archive_all(&mut syncer, position(&messages, 150)), 1);
}

#[test]
fn a_missing_first_segment_that_was_not_archived_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    drop(written(dir.path()));
    let files = segments(dir.path());
    fs::remove_file(&files[0]).unwrap();
    let error = try_open(dir.path(), options(Stream::Frames)).map(|_| ()).unwrap_err();
    assert!(
        matches!(&error, JournalError::MissingSegment { expected: 1, file, .. } if *file == files[1]),
        "{error}"
    );
}

#[test]
fn a_crash_before_the_move_leaves_a_valid_journal_with_the_segment() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, mut syncer, messages) = written(dir.path());
    archive_all(&mut syncer, position(&messages, 100));
    drop((journal, syncer));
    // Moves the last archived segment back.
    let archive = dir.path().join("archive");
    let last = segments(&archive).pop().unwrap();
    fs::rename(&last, dir.path().join(last.file_name().unwrap())).unwrap();
    let (journal, _) = open(dir.path(), Stream::Frames);
    let mut syncer = journal.syncer();
    assert_eq!(archive_all(&mut syncer, position(&messages, 100)), 1);
    assert!(last.exists());
}

#[test]
fn a_file_in_the_archive_is_never_overwritten() {
    let dir = tempfile::tempdir().unwrap();
    let (_journal, mut syncer, messages) = written(dir.path());
    fs::create_dir(dir.path().join("archive")).unwrap();
    let taken = dir.path().join("archive").join(segments(dir.path())[0].file_name().unwrap());
    fs::write(&taken, b"another file").unwrap();
    assert!(syncer.archive_once(position(&messages, 150)).is_err());
    assert_eq!(fs::read(&taken).unwrap(), b"another file");
}

#[test]
fn damage_keeps_the_archive_unless_no_segment_is_left_to_continue_it() {
    for (nth, all) in [(1, false), (0, true)] {
        let dir = tempfile::tempdir().unwrap();
        let (journal, mut syncer, messages) = written(dir.path());
        archive_all(&mut syncer, position(&messages, 60));
        let first = journal.first();
        drop((journal, syncer));
        edit(&segments(dir.path())[nth], |bytes| bytes[700] ^= 1);
        let error = try_open(dir.path(), options(Stream::Frames)).map(|_| ()).unwrap_err();
        let damage = Damage::of(dir.path(), &options(Stream::Frames), &error).unwrap().unwrap();
        let aside = damage.set_aside(dir.path()).unwrap();
        let (journal, _) = open(dir.path(), Stream::Frames);
        assert_eq!(journal.first(), if all { 1 } else { first });
        assert_eq!(journal.next(), aside.kept + 1);
        assert_eq!(archived_segment(dir.path(), 1).is_none(), all);
        assert_eq!(aside.into.join(format!("{:020}.seg", 1)).exists(), all);
        assert_eq!(read_seals(dir.path()).unwrap().seals.is_empty(), all);
    }
}

#[test]
fn only_an_empty_journal_can_begin_after_a_position() {
    let messages = Stamper::new().many(150);
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path(), Stream::Frames));
    let behind = position(&messages, 40);
    begin_behind(dir.path(), &options(Stream::Frames), behind).unwrap();
    let (mut journal, opened) = open(dir.path(), Stream::Frames);
    assert_eq!((opened.next, opened.records, opened.last_position), (41, 0, behind));
    assert_eq!((journal.first(), journal.position_of(40), journal.position_of(39)), (41, Some(behind), None));
    assert!(journal.append(&messages[0]).is_err(), "earlier frames are refused");
    append_all(&mut journal, &messages[40..]);
    let mut syncer = journal.syncer();
    syncer.sync_once().unwrap();
    while syncer.seal_once().unwrap().is_some() {}
    assert!(archive_all(&mut syncer, position(&messages, 140)) > 0);
    drop((journal, syncer));
    let (journal, opened) = open(dir.path(), Stream::Frames);
    assert_eq!((opened.next, opened.unsealed, opened.seals_lost), (151, 0, false));
    assert!(journal.first() > 41);
    drop(journal);
    let refused = begin_behind(dir.path(), &options(Stream::Frames), behind).unwrap_err();
    assert!(matches!(refused, JournalError::NotEmpty { .. }), "{refused}");
    // The history can be read from there on.
    History::open(dir.path(), behind, position(&messages, 150)).unwrap();
    let refused = History::open(dir.path(), Position::GENESIS, position(&messages, 150)).unwrap_err();
    assert!(matches!(refused, HistoryError::NotHeld { position: Position::GENESIS, .. }), "{refused}");
}

/// The name of a logger's log on the other disk.
const NAME: &str = "logger-1/log";

fn move_all(dir: &Path, root: &Path) -> usize {
    std::iter::from_fn(|| move_archived(dir, root, NAME.as_ref()).unwrap()).count()
}

#[test]
fn archived_segments_move_to_another_disk_and_are_read_there() {
    let (dir, root) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (journal, mut syncer, messages) = written(dir.path());
    assert_eq!(move_all(dir.path(), root.path()), 0);
    let archived = archive_all(&mut syncer, position(&messages, 100));
    assert_eq!(move_all(dir.path(), root.path()), archived);
    assert!(segments(&dir.path().join("archive")).is_empty());
    assert_eq!(segments(&root.path().join(NAME)).len(), archived);
    assert!(archived_segment(dir.path(), 1).is_some());
    let mut read = Vec::new();
    let scanned = scan_with_archive(dir.path(), Expected::default(), 0, &mut |record| {
        read.push(record.message.to_vec());
        ControlFlow::Continue(())
    });
    scanned.unwrap().judge(None, false).unwrap();
    assert_eq!(read, messages);
    let mut history = History::open(dir.path(), Position::GENESIS, position(&messages, 150)).unwrap();
    assert_eq!(history.left(), 150);
    while history.next_piece().unwrap().is_some() {}
    // The disk is not mounted: the next segments wait in the archive, and the journal works.
    let away = root.path().join("away");
    fs::rename(root.path().join("logger-1"), &away).unwrap();
    assert!(archive_all(&mut syncer, position(&messages, 150)) > 0);
    let refused = move_archived(dir.path(), root.path(), NAME.as_ref()).unwrap_err().to_string();
    assert!(refused.contains("mounted"), "{refused}");
    drop((journal, syncer));
    drop(open(dir.path(), Stream::Frames));
    fs::rename(&away, root.path().join("logger-1")).unwrap();
    assert!(move_all(dir.path(), root.path()) > 0);
}

#[test]
fn a_missing_root_another_root_and_a_copy_that_differs_leave_the_segment_in_the_archive() {
    let (dir, root) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (_journal, mut syncer, messages) = written(dir.path());
    let archived = archive_all(&mut syncer, position(&messages, 100));
    let refused = |root: &Path| move_archived(dir.path(), root, NAME.as_ref()).unwrap_err().to_string();
    assert!(refused(&root.path().join("nowhere")).contains("is its disk mounted?"));
    move_archived(dir.path(), root.path(), NAME.as_ref()).unwrap().unwrap();
    let other = tempfile::tempdir().unwrap();
    assert!(refused(other.path()).contains("is configured"));
    // A power cut can leave a copy without its content.
    let next = segments(&dir.path().join("archive"))[0].file_name().unwrap().to_owned();
    fs::write(root.path().join(NAME).join(&next), vec![0; 4096]).unwrap();
    assert!(refused(root.path()).contains("differs"));
    assert_eq!(segments(&dir.path().join("archive")).len(), archived - 1);
    fs::remove_file(root.path().join(NAME).join(next)).unwrap();
    assert_eq!(move_all(dir.path(), root.path()), archived - 1);
}

#[test]
fn a_journal_that_begins_anew_never_mixes_with_the_archive_of_an_earlier_one() {
    let root = tempfile::tempdir().unwrap();
    for nth in ["logger-1/log", "logger-1/log-2", "logger-1/log-3"] {
        let dir = tempfile::tempdir().unwrap();
        let (_journal, mut syncer, messages) = written(dir.path());
        let archived = archive_all(&mut syncer, position(&messages, 100));
        move_all(dir.path(), root.path());
        assert_eq!(segments(&root.path().join(nth)).len(), archived);
    }
}

#[test]
fn events_are_archived_before_an_event_and_an_empty_journal_can_begin_behind_them() {
    let dir = tempfile::tempdir().unwrap();
    let events: Vec<_> = (1..=150).map(event).collect();
    let (mut journal, _) = open(dir.path(), Stream::Events);
    append_all(&mut journal, &events);
    let mut syncer = journal.syncer();
    syncer.sync_once().unwrap();
    while syncer.seal_once().unwrap().is_some() {}
    let begins = firsts(dir.path());
    while syncer.archive_events_once(Outbound(100)).unwrap().is_some() {}
    let holds = begins.partition_point(|first| *first <= 100) - 1;
    assert_eq!((journal.first(), firsts(dir.path())), (begins[holds], begins[holds..].to_vec()));
    let mut tail = journal::Tail::open(dir.path(), Stream::Events, 1).unwrap();
    assert!(!tail.next_piece().unwrap().is_empty(), "archived events are read like the others");

    let empty = tempfile::tempdir().unwrap();
    drop(open(empty.path(), Stream::Events));
    let before = Position { seq: Seq(40), ..Position::GENESIS };
    begin_behind(empty.path(), &options(Stream::Events), before).unwrap();
    let (mut journal, opened) = open(empty.path(), Stream::Events);
    assert_eq!(opened.next, 41);
    append_all(&mut journal, &events[40..]);
    assert!(matches!(
        journal::Tail::open(empty.path(), Stream::Events, 1),
        Err(journal::TailError::Gone { first: 41 })
    ));
}
