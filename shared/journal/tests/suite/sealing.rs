//! Seals: which segments get one, its contents, and what happens after a truncation or the loss of the file.

use crate::support::*;
use journal::{Digest, Journal, JournalError, Seal, Sealing, Stream, Syncer, read_seals};
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

fn seal_all(syncer: &mut Syncer) -> Vec<Seal> {
    std::iter::from_fn(|| syncer.seal_once().unwrap()).collect()
}

/// The expected seals of these messages, with segments as in the directory.
fn expected_seals(dir: &Path, messages: &[Vec<u8>]) -> Vec<Seal> {
    let firsts: Vec<u64> = segments(dir)
        .iter()
        .map(|path| path.file_stem().unwrap().to_str().unwrap().parse().unwrap())
        .collect();
    let mut chain = [0; 32];
    let mut seals = Vec::new();
    for ends in firsts.windows(2) {
        let (first, last) = (ends[0], ends[1] - 1);
        let hash = *blake3::hash(&messages[first as usize - 1..last as usize].concat()).as_bytes();
        let mut all = chain.to_vec();
        all.extend(first.to_le_bytes());
        all.extend(last.to_le_bytes());
        all.extend(hash);
        chain = *blake3::hash(&all).as_bytes();
        seals.push(Seal { first, last, hash: Digest(hash), chain: Digest(chain) });
    }
    seals
}

fn sealed(dir: &Path, messages: &[Vec<u8>]) -> (Journal, Syncer) {
    let (mut journal, _) = open(dir, Stream::Frames);
    append_all(&mut journal, messages);
    let mut syncer = journal.syncer();
    syncer.sync_once().unwrap();
    seal_all(&mut syncer);
    (journal, syncer)
}

#[test]
fn full_segments_are_sealed_once_the_next_one_exists_on_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let messages = Stamper::new().many(150);
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    let mut syncer = journal.syncer();
    append_all(&mut journal, &messages[..100]);
    assert_eq!(syncer.seal_once().unwrap(), None, "nothing is synced");
    syncer.sync_once().unwrap();
    let mut seals = seal_all(&mut syncer);
    assert_eq!(seals, expected_seals(dir.path(), &messages));
    append_all(&mut journal, &messages[100..]);
    syncer.sync_once().unwrap();
    seals.extend(seal_all(&mut syncer));
    assert_eq!(seals, expected_seals(dir.path(), &messages));
    assert_eq!(read_seals(dir.path()).unwrap().seals, seals);
    assert_eq!(seals.len(), segments(dir.path()).len() - 1, "the last one is not full");
    let before = fs::read(dir.path().join("seals")).unwrap();
    drop((journal, syncer));
    let (journal, opened) = open(dir.path(), Stream::Frames);
    assert_eq!((opened.unsealed, opened.seals_lost), (0, false));
    assert!(seal_all(&mut journal.syncer()).is_empty());
    assert_eq!(fs::read(dir.path().join("seals")).unwrap(), before);
}

#[test]
fn a_segment_hashed_in_parts_has_the_same_seal_and_syncs_continue_meanwhile() {
    let dir = tempfile::tempdir().unwrap();
    let messages = Stamper::new().many(150);
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    let mut syncer = journal.syncer();
    append_all(&mut journal, &messages[..100]);
    syncer.sync_once().unwrap();
    let (mut parts, mut seals) = (0, 0);
    for message in &messages[100..] {
        append_all(&mut journal, std::slice::from_ref(message));
        assert_eq!(syncer.sync_once().unwrap(), journal.next() - 1);
        match syncer.seal_in_part(700).unwrap() {
            Sealing::Done => {}
            Sealing::Begun => parts += 1,
            Sealing::Sealed(_) => seals += 1,
        }
    }
    assert!(parts > 3 * seals && seals > 1, "{parts} parts, {seals} seals");
    seal_all(&mut syncer);
    assert_eq!(read_seals(dir.path()).unwrap().seals, expected_seals(dir.path(), &messages));
}

#[test]
fn a_segment_truncated_while_it_is_hashed_is_hashed_again() {
    let dir = tempfile::tempdir().unwrap();
    let messages = Stamper::new().many(100);
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    let mut syncer = journal.syncer();
    append_all(&mut journal, &messages);
    syncer.sync_once().unwrap();
    assert_eq!(syncer.seal_in_part(700).unwrap(), Sealing::Begun);
    journal.truncate_after(3).unwrap();
    let mut stamper = Stamper { last: journal.last_position(), epoch: wire::Epoch(2) };
    let other = [messages[..3].to_vec(), stamper.many(100)].concat();
    append_all(&mut journal, &other[3..]);
    syncer.sync_once().unwrap();
    seal_all(&mut syncer);
    assert_eq!(read_seals(dir.path()).unwrap().seals, expected_seals(dir.path(), &other));
}

#[test]
fn a_truncation_removes_the_seals_of_segments_that_may_be_written_again() {
    let messages = Stamper::new().many(150);
    for keep in [149, 100, 60, 3, 0] {
        let dir = tempfile::tempdir().unwrap();
        let (mut journal, mut syncer) = sealed(dir.path(), &messages);
        journal.truncate_after(keep).unwrap();
        let seals = read_seals(dir.path()).unwrap().seals;
        assert!(seals.iter().all(|seal| seal.last < keep), "{keep}: {seals:?}");
        assert_eq!(seals, expected_seals(dir.path(), &messages));
        // Another history continues from there.
        let mut stamper = Stamper { last: journal.last_position(), epoch: wire::Epoch(2) };
        let other = [messages[..keep as usize].to_vec(), stamper.many(120)].concat();
        append_all(&mut journal, &other[keep as usize..]);
        syncer.sync_once().unwrap();
        seal_all(&mut syncer);
        assert_eq!(read_seals(dir.path()).unwrap().seals, expected_seals(dir.path(), &other), "{keep}");
        drop((journal, syncer));
        assert_eq!(open(dir.path(), Stream::Frames).1.unsealed, 0);
    }
}

#[test]
fn a_truncation_at_the_end_of_a_full_segment_removes_its_seal_since_a_shorter_message_may_fit() {
    let messages = Stamper::new().many(150);
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, _syncer) = sealed(dir.path(), &messages);
    let seal = read_seals(dir.path()).unwrap().seals[1];
    journal.truncate_after(seal.last).unwrap();
    assert_eq!(read_seals(dir.path()).unwrap().seals.len(), 1);
}

#[test]
fn missing_or_damaged_seals_are_reported_and_computed_again() {
    let messages = Stamper::new().many(150);
    let dir = tempfile::tempdir().unwrap();
    drop(sealed(dir.path(), &messages));
    let path = dir.path().join("seals");
    let whole = fs::read(&path).unwrap();
    let all = whole.len() / 96;
    assert!(all >= 3);
    let cases: [(&dyn Fn(), usize, bool); 4] = [
        (&|| fs::remove_file(&path).unwrap(), all, true),
        (&|| edit(&path, |bytes| bytes[96 + 40] ^= 1), all - 1, true),
        (&|| edit(&path, |bytes| bytes.truncate(whole.len() - 50)), 1, false),
        (&|| edit(&path, |bytes| bytes.truncate(whole.len() - 96)), 1, false),
    ];
    for (nth, (damage, unsealed, lost)) in cases.into_iter().enumerate() {
        damage();
        let (journal, opened) = open(dir.path(), Stream::Frames);
        assert_eq!((opened.unsealed, opened.seals_lost), (unsealed, lost), "case {nth}");
        assert_eq!(seal_all(&mut journal.syncer()).len(), unsealed);
        assert_eq!(fs::read(&path).unwrap(), whole, "case {nth}");
    }
}

#[test]
fn a_new_journal_has_lost_no_seals() {
    let dir = tempfile::tempdir().unwrap();
    assert!(!open(dir.path(), Stream::Frames).1.seals_lost);
    let (mut journal, opened) = open(dir.path(), Stream::Frames);
    assert!(!opened.seals_lost);
    append_all(&mut journal, &Stamper::new().many(100));
    drop(journal);
    let (_, opened) = open(dir.path(), Stream::Frames);
    assert_eq!((opened.unsealed > 0, opened.seals_lost), (true, false), "it ended before it sealed");
}

#[test]
fn missing_sealed_segments_are_reported_even_without_a_watermark() {
    let dir = tempfile::tempdir().unwrap();
    drop(sealed(dir.path(), &Stamper::new().many(150)));
    fs::remove_file(dir.path().join("SYNCED")).unwrap();
    let files = segments(dir.path());
    files[2..].iter().for_each(|file| fs::remove_file(file).unwrap());
    let error = try_open(dir.path(), options(Stream::Frames)).map(|_| ()).unwrap_err();
    assert!(matches!(error, JournalError::LostTail { .. }), "{error}");
}

#[test]
fn a_segment_that_does_not_end_where_its_seal_says_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    drop(sealed(dir.path(), &Stamper::new().many(150)));
    // The same frames in segments of another length, each of them valid.
    let other = tempfile::tempdir().unwrap();
    let longer = journal::Options { segment_len: 8192, ..options(Stream::Frames) };
    append_all(&mut try_open(other.path(), longer).unwrap().0, &Stamper::new().many(150));
    fs::copy(dir.path().join("seals"), other.path().join("seals")).unwrap();
    match try_open(other.path(), options(Stream::Frames)).map(|_| ()).unwrap_err() {
        JournalError::Unsealed { file, first, .. } => {
            assert_eq!((file, first), (segments(other.path())[0].clone(), 1));
        }
        error => panic!("{error}"),
    }
}

#[test]
fn sealing_detects_damage_in_a_full_segment() {
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    append_all(&mut journal, &Stamper::new().many(100));
    let mut syncer = journal.syncer();
    syncer.sync_once().unwrap();
    edit(&segments(dir.path())[0], |bytes| bytes[200] ^= 1);
    assert!(matches!(syncer.seal_once(), Err(JournalError::Damaged { .. })));
    assert!(read_seals(dir.path()).unwrap().seals.is_empty());
}

#[test]
fn concurrent_truncations_and_seals_leave_only_seals_of_existing_segments() {
    struct Done<'a>(&'a AtomicBool);
    impl Drop for Done<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Release);
        }
    }
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    let mut syncer = journal.syncer();
    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !done.load(Ordering::Acquire) {
                syncer.sync_once().unwrap();
                syncer.seal_in_part(1_000).unwrap();
            }
        });
        let _end = Done(&done);
        let mut stamper = Stamper::new();
        for _ in 0..30 {
            append_all(&mut journal, &stamper.many(200));
            journal.truncate_after(journal.next() - 1 - 150).unwrap();
            stamper = Stamper { last: journal.last_position(), epoch: wire::Epoch(stamper.epoch.0 + 1) };
        }
    });
    syncer.sync_once().unwrap();
    seal_all(&mut syncer);
    assert_eq!(read_seals(dir.path()).unwrap().seals, expected_seals(dir.path(), &contents(&journal)));
}

#[test]
fn a_fresh_segment_has_the_same_seal_without_its_records_being_checked() {
    let messages = Stamper::new().many(400);
    for bytes in [1, 500, u64::MAX] {
        let dir = tempfile::tempdir().unwrap();
        let (mut journal, _) = open(dir.path(), Stream::Frames);
        for message in &messages {
            journal.stage_frame(&wire::Frame::read(message).unwrap()).unwrap();
            journal.write_staged();
        }
        let again = journal.stage_frame(&wire::Frame::read(&messages[0]).unwrap());
        assert!(matches!(again, Err(JournalError::Refused { .. })), "it is not the next one");
        let mut syncer = journal.syncer();
        syncer.sync_once().unwrap();
        while syncer.seal_fresh_in_part(bytes).unwrap() != Sealing::Done {}
        assert_eq!(read_seals(dir.path()).unwrap().seals, expected_seals(dir.path(), &messages));
    }
}

#[test]
fn the_hash_of_a_segment_is_that_of_its_messages_however_they_are_cut() {
    let bytes: Vec<u8> = (0..200_000_u32).map(|at| (at % 251) as u8).collect();
    for length in [137, 256, 65_536, 140_000] {
        let mut hasher = journal::SegmentHasher::default();
        bytes.chunks(length).for_each(|message| hasher.add(message));
        assert_eq!(hasher.finish(), Digest(*blake3::hash(&bytes).as_bytes()));
    }
}

#[test]
fn old_sealed_segments_leave_the_memory_and_can_still_be_read_and_truncated() {
    let dir = tempfile::tempdir().unwrap();
    let options = journal::Options { segment_len: 16 << 20, ..options(Stream::Frames) };
    let (mut journal, _) = try_open(dir.path(), options).unwrap();
    let (mut syncer, mut stamper) = (journal.syncer(), Stamper::new());
    let first = stamper.many(100);
    append_all(&mut journal, &first);
    while syncer.unsealed() < 9 {
        append_all(&mut journal, &stamper.many(10_000));
    }
    syncer.sync_once().unwrap();
    assert_eq!(seal_all(&mut syncer).len(), 9);
    let maps = fs::read_to_string("/proc/self/smaps").unwrap();
    let (_, oldest) = maps.split_once(segments(dir.path())[0].to_str().unwrap()).unwrap();
    assert_eq!(oldest.lines().find_map(|line| line.strip_prefix("Rss:")).map(str::trim), Some("0 kB"));
    assert!(
        journal.iter_from(1).count() as u64 == journal.next() - 1 && journal.get(7) == Some(&first[6][..])
    );
    journal.truncate_after(100).unwrap();
    assert_eq!(contents(&journal), first);
}
