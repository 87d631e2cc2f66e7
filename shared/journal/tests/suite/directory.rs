//! Files of a journal that were changed by other programs, while a writer runs or between two writers.

use crate::support::*;
use journal::{Journal, JournalError, Stream, copy_allocated};
use rustix::fs::{FallocateFlags, fallocate};
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

fn only_segment(dir: &Path) -> PathBuf {
    dir.join("00000000000000000001.seg")
}

fn bytes_on_disk(path: &Path) -> u64 {
    fs::metadata(path).unwrap().blocks() * 512
}

/// A journal whose segment has several pages, most of them empty.
fn journal_with_room(dir: &Path) -> Journal {
    let options = journal::Options { segment_len: 64 * SEGMENT, ..options(Stream::Frames) };
    let (mut journal, _) = try_open(dir, options).unwrap();
    Stamper::new().many(20).iter().for_each(|frame| journal.append(frame).unwrap());
    journal
}

#[test]
fn a_removed_or_moved_directory_ends_the_journal_and_the_next_process_detects_it() {
    let dir = tempfile::tempdir().unwrap();
    let (place, aside) = (dir.path().join("log"), dir.path().join("aside"));
    type Change = fn(&Path, &Path);
    let changes: [(&str, Change, &str); 4] = [
        ("removed", |place, _| fs::remove_dir_all(place).unwrap(), "removed or moved"),
        ("moved", |place, aside| fs::rename(place, aside).unwrap(), "removed or moved"),
        (
            "replaced",
            |place, aside| {
                fs::rename(place, aside).unwrap();
                fs::create_dir(place).unwrap();
            },
            "removed or moved",
        ),
        (
            "a segment removed",
            |place, _| fs::remove_file(only_segment(place)).unwrap(),
            "segment that is written",
        ),
    ];
    for (name, change, message) in changes {
        let mut journal = journal_with_room(&place);
        let mut syncer = journal.syncer();
        syncer.sync_once().unwrap();
        syncer.check_directory().unwrap();
        change(&place, &aside);
        let error = syncer.check_directory().unwrap_err().to_string();
        assert!(error.contains(message), "{name}: {error}");
        let mut stamper = Stamper { last: journal.last_position(), ..Stamper::new() };
        assert!(matches!(journal.append(&stamper.next(1)), Err(JournalError::Failed { .. })), "{name}");
        drop((journal, syncer));
        if aside.is_dir() {
            let _ = fs::remove_dir_all(&place);
            fs::rename(&aside, &place).unwrap();
            let (journal, _) = open(&place, Stream::Frames);
            assert!(journal.has_failed_sync(), "{name}");
            journal.syncer().forget_failed_sync().unwrap();
            drop(journal);
            assert!(!open(&place, Stream::Frames).0.has_failed_sync(), "{name}");
        }
        let _ = fs::remove_dir_all(&place);
    }
}

#[test]
fn holes_in_a_copied_segment_are_filled_before_it_is_written() {
    let dir = tempfile::tempdir().unwrap();
    drop(journal_with_room(dir.path()));
    let segment = only_segment(dir.path());
    let whole = fs::metadata(&segment).unwrap().len();
    let file = File::options().write(true).open(&segment).unwrap();
    let holes = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
    if fallocate(&file, holes, 8 * SEGMENT, whole - 8 * SEGMENT).is_err() {
        return; // this file system has none
    }
    assert!(bytes_on_disk(&segment) < whole);
    let (journal, opened) = open(dir.path(), Stream::Frames);
    assert_eq!((opened.records, journal.has_failed_sync()), (20, false));
    assert!(bytes_on_disk(&segment) >= whole);
}

#[test]
fn a_copy_has_its_own_blocks_for_its_whole_length() {
    let dir = tempfile::tempdir().unwrap();
    let (from, to) = (dir.path().join("from"), dir.path().join("to"));
    let file = File::create(&from).unwrap();
    file.set_len(1 << 20).unwrap();
    copy_allocated(&from, &to).unwrap();
    assert!(fs::read(&to).unwrap() == vec![0; 1 << 20]);
    assert!(bytes_on_disk(&to) >= 1 << 20);
    assert!(copy_allocated(&from, &to).is_err(), "the target exists");
}

#[test]
fn the_length_of_a_journal_counts_the_records_held_also_after_reopening() {
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    let frames = Stamper::new().many(200); // over several segments
    frames.iter().for_each(|frame| journal.append(frame).unwrap());
    let all = frames.iter().map(|frame| frame.len().next_multiple_of(8) as u64).sum::<u64>();
    assert_eq!((journal.bytes(), journal.stats().bytes), (all, all));
    drop(journal);
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    assert_eq!((journal.bytes(), journal.stats().bytes), (all, 0));
    journal.truncate_after(100).unwrap();
    let half = frames[..100].iter().map(|frame| frame.len().next_multiple_of(8) as u64).sum::<u64>();
    assert_eq!(journal.bytes(), half);
}
