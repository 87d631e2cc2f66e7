//! Reading beside the writer: ranges of frames, following the journal, and events of single sessions.

use crate::support::*;
use journal::{
    History, HistoryError, Journal, JournalError, ReportRange, Stream, Tail, TailError, holds, last_event,
    reports,
};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::Path;
use wire::event::{EventMetadata, PublishingEngine};
use wire::*;

fn position(messages: &[Vec<u8>], number: u64) -> Position {
    match number {
        0 => Position::GENESIS,
        _ => Frame::read(&messages[number as usize - 1]).unwrap().position(),
    }
}

/// Reads the messages after `after` up to `upto`.
fn range(dir: &Path, after: Position, upto: Position) -> Result<Vec<Vec<u8>>, HistoryError> {
    let mut history = History::open(dir, after, upto)?;
    let mut taken = Vec::new();
    while let Some(mut piece) = history.next_piece()? {
        while !piece.is_empty() {
            let length = usize::from(u16::from_le_bytes([piece[4], piece[5]]));
            taken.push(piece[..length].to_vec());
            piece = &piece[length.next_multiple_of(8)..];
        }
    }
    assert_eq!(history.left(), 0);
    Ok(taken)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]
    #[test]
    fn any_range_is_read_as_it_was_appended(archived in 0..120_u64, ends in prop::collection::vec((0..150_u64, 0..150_u64), 20)) {
        let dir = tempfile::tempdir().unwrap();
        let messages = Stamper::new().many(150);
        let (mut journal, _) = open(dir.path(), Stream::Frames);
        append_all(&mut journal, &messages);
        let mut syncer = journal.syncer();
        syncer.sync_once().unwrap();
        while syncer.seal_once().unwrap().is_some() {}
        while syncer.archive_once(position(&messages, archived + 1)).unwrap().is_some() {}
        for (one, other) in ends.into_iter().chain([(0, 150), (150, 150), (0, 0)]) {
            let (after, upto) = (one.min(other), one.max(other));
            let taken = range(dir.path(), position(&messages, after), position(&messages, upto)).unwrap();
            prop_assert_eq!(taken, &messages[after as usize..upto as usize]);
        }
    }
}

#[test]
fn a_position_that_the_log_does_not_hold_is_refused_with_the_one_it_holds() {
    let dir = tempfile::tempdir().unwrap();
    let messages = Stamper::new().many(150);
    append_all(&mut open(dir.path(), Stream::Frames).0, &messages);
    let whole = position(&messages, 150);
    for number in 0..=150 {
        let right = position(&messages, number);
        holds(dir.path(), right).unwrap();
        for wrong in [
            Position { chain: Chain(right.chain.0 ^ 1), ..right },
            Position { epoch: wire::Epoch(right.epoch.0 + 1), ..right },
        ] {
            let after = range(dir.path(), wrong, whole);
            let upto = range(dir.path(), Position::GENESIS, wrong);
            for refused in [after, upto] {
                let error = refused.unwrap_err();
                assert!(
                    matches!(error, HistoryError::NotHeld { position, .. } if position == wrong),
                    "{error}"
                );
            }
        }
    }
    let beyond = Position { seq: Seq(151), ..whole };
    let error = range(dir.path(), Position::GENESIS, beyond).unwrap_err().to_string();
    assert!(error.contains("after 150"), "{error}");
    let far = Position { seq: Seq(u64::MAX), ..whole };
    assert!(matches!(range(dir.path(), whole, far), Err(HistoryError::NotHeld { .. })));
    let error = range(dir.path(), whole, position(&messages, 3)).unwrap_err();
    assert!(matches!(error, HistoryError::Order { .. }), "{error}");
}

#[test]
fn a_missing_or_damaged_record_is_an_error_and_never_the_end() {
    let dir = tempfile::tempdir().unwrap();
    let messages = Stamper::new().many(150);
    append_all(&mut open(dir.path(), Stream::Frames).0, &messages);
    let (first, last) = (Position::GENESIS, position(&messages, 150));
    let files = segments(dir.path());
    for change in
        [|bytes: &mut Vec<u8>| bytes[1000..1400].fill(0), |bytes: &mut Vec<u8>| bytes[1000..1400].fill(0xFF)]
    {
        let whole = fs::read(&files[1]).unwrap();
        edit(&files[1], change);
        assert!(range(dir.path(), first, last).is_err());
        fs::write(&files[1], whole).unwrap();
    }
    fs::remove_file(&files[1]).unwrap();
    let error = range(dir.path(), first, last).unwrap_err();
    assert!(matches!(error, HistoryError::Journal(JournalError::MissingSegment { .. })), "{error}");
}

#[test]
fn a_log_can_be_read_while_it_is_written_and_archived() {
    let dir = tempfile::tempdir().unwrap();
    let messages = Stamper::new().many(6_000);
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    let mut syncer = journal.syncer();
    append_all(&mut journal, &messages[..100]);
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for (nth, message) in (101..).zip(&messages[100..]) {
                journal.append(message).unwrap();
                if nth % 200 == 0 {
                    syncer.sync_once().unwrap();
                    while syncer.seal_once().unwrap().is_some() {}
                    while syncer.archive_once(position(&messages, nth - 100)).unwrap().is_some() {}
                    assert!(journal.first() > nth - 200);
                }
            }
        });
        let mut upto = 100;
        while !writer.is_finished() {
            assert_eq!(
                range(dir.path(), Position::GENESIS, position(&messages, upto)).unwrap(),
                messages[..upto as usize]
            );
            upto = (upto + 100).min(6_000);
            while !writer.is_finished() && holds(dir.path(), position(&messages, upto)).is_err() {
                std::thread::yield_now();
            }
        }
        writer.join().unwrap();
    });
    assert_eq!(range(dir.path(), Position::GENESIS, position(&messages, 6_000)).unwrap(), messages);
}

fn follow(dir: &Path, from: u64) -> Result<Tail, TailError> {
    Tail::open(dir, Stream::Events, from)
}

/// Reads all records written so far.
fn read_available(tail: &mut Tail) -> Result<Vec<Vec<u8>>, JournalError> {
    let mut taken = Vec::new();
    loop {
        let mut piece = tail.next_piece()?;
        if piece.is_empty() {
            return Ok(taken);
        }
        while !piece.is_empty() {
            let length = usize::from(prelude::peek(piece).unwrap().length);
            taken.push(piece[..length].to_vec());
            piece = &piece[length.next_multiple_of(8)..];
        }
    }
}

fn append(journal: &mut Journal, count: u64) -> Vec<Vec<u8>> {
    let all: Vec<_> = (journal.next()..journal.next() + count).map(event).collect();
    append_all(journal, &all);
    all
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn a_follower_reads_every_record_once_and_in_order(first in 0..200_u64, from in 1..250_u64, later in prop::collection::vec(0..90_u64, 0..8)) {
        let dir = tempfile::tempdir().unwrap();
        let mut journal = open(dir.path(), Stream::Events).0;
        let mut expected = append(&mut journal, first).split_off((from - 1).min(first) as usize);
        let mut tail = match follow(dir.path(), from) {
            Err(TailError::Awaited { last }) => {
                prop_assert!(from > first + 1 && last == first);
                return Ok(());
            }
            tail => tail.unwrap(),
        };
        prop_assert!(from <= first + 1);
        for count in later {
            prop_assert_eq!(read_available(&mut tail).unwrap(), expected);
            expected = append(&mut journal, count);
        }
        prop_assert_eq!(read_available(&mut tail).unwrap(), expected);
    }
}

#[test]
fn a_removed_record_differs_from_one_that_is_not_written_yet() {
    let dir = tempfile::tempdir().unwrap();
    assert!(matches!(follow(dir.path(), 1), Err(TailError::Awaited { last: 0 })), "there is no journal yet");
    let mut journal = open(dir.path(), Stream::Events).0;
    append(&mut journal, 300);
    let files = segments(dir.path());
    std::fs::remove_file(&files[0]).unwrap();
    let Err(TailError::Gone { first }) = follow(dir.path(), 1) else { panic!("it was removed") };
    assert!(first > 1 && follow(dir.path(), first).is_ok());
    assert!(matches!(follow(dir.path(), 302), Err(TailError::Awaited { last: 300 })));
}

/// The kernel copies a write and a read at the same time, so a reader can miss any part of the write.
#[test]
fn a_record_that_is_being_written_is_read_when_it_is_whole() {
    let dir = tempfile::tempdir().unwrap();
    let mut journal = open(dir.path(), Stream::Events).0;
    let mut all = append(&mut journal, 2);
    journal.syncer().sync_once().unwrap();
    all.extend(append(&mut journal, 3));
    let file = &segments(dir.path())[0];
    let whole = fs::read(file).unwrap();
    let start = whole.windows(all[3].len()).position(|bytes| bytes == all[3]).unwrap();
    let (end, written) = (start + all[3].len(), whole.iter().rposition(|byte| *byte != 0).unwrap() + 1);
    let show = |bytes: &[u8]| fs::File::options().write(true).open(file).unwrap().write_all(bytes).unwrap();
    for missing in [start + 8..written, start + 16..written, start + 16..end] {
        let mut torn = whole.clone();
        torn[missing].fill(0);
        show(&torn);
        let mut tail = follow(dir.path(), 1).unwrap();
        assert_eq!(read_available(&mut tail).unwrap(), all[..3]);
        assert_eq!(last_event(dir.path()).unwrap(), Outbound(3));
        assert!(matches!(follow(dir.path(), 5), Err(TailError::Awaited { last: 3 })));
        show(&whole);
        assert_eq!(read_available(&mut tail).unwrap(), all[3..]);
    }

    // Once it is synced it is damaged. The receiver must see that, and not wait for ever.
    let mut damaged = whole;
    damaged[end - 1] ^= 1;
    show(&damaged);
    let mut tail = follow(dir.path(), 4).unwrap();
    assert!(read_available(&mut tail).unwrap().is_empty());
    journal.syncer().sync_once().unwrap();
    assert_eq!(read_available(&mut tail).unwrap(), [&damaged[start..end], &all[4]]);
}

#[test]
fn a_follower_reads_archived_segments_too() {
    let dir = tempfile::tempdir().unwrap();
    let mut journal = open(dir.path(), Stream::Events).0;
    let all = append(&mut journal, 300);
    let (files, archive) = (segments(dir.path()), dir.path().join("archive"));
    std::fs::create_dir(&archive).unwrap();
    for file in &files[..2] {
        std::fs::rename(file, archive.join(file.file_name().unwrap())).unwrap();
    }
    assert_eq!(read_available(&mut follow(dir.path(), 1).unwrap()).unwrap(), all);
}

/// One event for each entry, numbered within its session. Session 0 stands for events without an addressee.
fn events(sessions: &[u32]) -> Vec<Vec<u8>> {
    let mut told: BTreeMap<u32, u32> = BTreeMap::new();
    let event = |(nth, session): (usize, &u32)| {
        let count = told.entry(*session).or_default();
        *count += 1;
        let report = if *session == 0 { 0 } else { *count };
        let address = EventMetadata {
            outbound: Outbound(nth as u64 + 1),
            cause: Position::GENESIS,
            timestamp: Nanos(7),
            session: SessionId(*session),
            report: ReportSeq(report),
        };
        crate::support::event_with(address, PublishingEngine::default(), 0x90, &[1; 8])
    };
    sessions.iter().enumerate().map(event).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn any_ranges_of_session_events_are_found(
        sessions in prop::collection::vec(0..5_u32, 1..400), wanted in prop::collection::btree_map(1..7_u32, (0..60_u32, 0..60_u32), 0..5),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let all = events(&sessions);
        let mut journal = open(dir.path(), Stream::Events).0;
        append_all(&mut journal, &all);
        prop_assert_eq!(last_event(dir.path()).unwrap(), Outbound(all.len() as u64));
        let wanted: Vec<ReportRange> = wanted
            .into_iter()
            .map(|(session, (behind, upto))| ReportRange { session: SessionId(session), behind: ReportSeq(behind), upto: ReportSeq(upto) })
            .collect();
        let is_wanted = |event: &&Vec<u8>| {
            let (session, report) = event::addressee(event);
            wanted.iter().any(|one| one.session == session && one.behind < report && report <= one.upto)
        };
        let expected: Vec<u8> = all.iter().filter(is_wanted).flatten().copied().collect();
        prop_assert_eq!(&reports(dir.path(), &wanted).unwrap(), &expected);
        prop_assert_eq!(journal.landmarks().reports(dir.path(), &wanted).unwrap(), expected);
        prop_assert_eq!(journal.landmarks().last_event(dir.path()).unwrap(), Outbound(all.len() as u64));
    }
}

#[test]
fn the_search_reads_no_more_segments_than_needed() {
    let dir = tempfile::tempdir().unwrap();
    let all = events(&[1; 300]);
    append_all(&mut open(dir.path(), Stream::Events).0, &all);
    let files = segments(dir.path());
    assert!(files.len() > 3);
    // An invalid file that is not read does no harm.
    std::fs::write(&files[0], b"nothing of a segment").unwrap();
    let last = ReportRange { session: SessionId(1), behind: ReportSeq(298), upto: ReportSeq(300) };
    assert_eq!(reports(dir.path(), &[last]).unwrap(), all[298..].concat());
    assert!(reports(dir.path(), &[ReportRange { behind: ReportSeq(0), ..last }]).is_err());
}

#[test]
fn with_landmarks_recent_events_are_found_without_reading_their_whole_segment() {
    let dir = tempfile::tempdir().unwrap();
    let all = events(&[1; 30]);
    let mut journal = open(dir.path(), Stream::Events).0;
    append_all(&mut journal, &all);
    let [file] = &segments(dir.path())[..] else { panic!("the events should fit into one segment") };
    // A reader that starts at the segment's first record gets no further.
    let file = std::fs::File::options().write(true).open(file).unwrap();
    std::os::unix::fs::FileExt::write_all_at(&file, &[0; 8], journal::HEADER_LEN as u64).unwrap();
    let last = ReportRange { session: SessionId(1), behind: ReportSeq(25), upto: ReportSeq(30) };
    assert_eq!(reports(dir.path(), &[last]).unwrap(), []);
    assert_eq!(journal.landmarks().reports(dir.path(), &[last]).unwrap(), all[25..].concat());
    assert_eq!(journal.landmarks().last_event(dir.path()).unwrap(), Outbound(30));
}

#[test]
fn landmarks_of_truncated_events_mislead_no_search() {
    let dir = tempfile::tempdir().unwrap();
    let mut journal = open(dir.path(), Stream::Events).0;
    let landmarks = journal.landmarks();
    append_all(&mut journal, &events(&[1; 30]));
    journal.truncate_after(10).unwrap();
    let all = events(&[[1; 10], [2; 10]].concat());
    append_all(&mut journal, &all[10..]);
    let wanted = ReportRange { session: SessionId(2), behind: ReportSeq(0), upto: ReportSeq(10) };
    assert_eq!(landmarks.reports(dir.path(), &[wanted]).unwrap(), all[10..].concat());
    assert_eq!(landmarks.last_event(dir.path()).unwrap(), Outbound(20));
}

/// Reads the ranges, each given as (session, behind, upto).
fn read_ranges(
    reader: &mut journal::ReportReader,
    dir: &std::path::Path,
    ranges: &[(u32, u32, u32)],
) -> Vec<u8> {
    let range = |&(session, behind, upto): &(u32, u32, u32)| ReportRange {
        session: SessionId(session),
        behind: ReportSeq(behind),
        upto: ReportSeq(upto),
    };
    let wanted: Vec<_> = ranges.iter().map(range).collect();
    reader.reports(dir, &journal::Landmarks::default(), last_event(dir).unwrap(), &wanted).unwrap()
}

#[test]
fn a_backlog_is_read_forwards_without_searching_the_newer_segments_again() {
    let dir = tempfile::tempdir().unwrap();
    let all = events(&[1; 600]);
    append_all(&mut open(dir.path(), Stream::Events).0, &all);
    let mut reader = journal::ReportReader::default();
    assert_eq!(read_ranges(&mut reader, dir.path(), &[(1, 0, 20)]), all[..20].concat());
    assert_eq!(read_ranges(&mut reader, dir.path(), &[(1, 20, 40)]), all[20..40].concat());
    // A backward search would fail at this file.
    let files = segments(dir.path());
    std::fs::write(&files[files.len() - 2], b"nothing of a segment").unwrap();
    assert_eq!(read_ranges(&mut reader, dir.path(), &[(1, 40, 150)]), all[40..150].concat());
    assert_eq!(read_ranges(&mut reader, dir.path(), &[(1, 170, 200)]), all[170..200].concat());
}

#[test]
fn a_resume_point_does_not_outlast_a_restart_of_the_report_numbers() {
    let dir = tempfile::tempdir().unwrap();
    let mut journal = open(dir.path(), Stream::Events).0;
    append_all(&mut journal, &events(&[1; 100]));
    let mut reader = journal::ReportReader::default();
    read_ranges(&mut reader, dir.path(), &[(1, 0, 10)]);
    read_ranges(&mut reader, dir.path(), &[(1, 10, 20)]);
    let later = events(&[&[2; 300][..], &[1; 100]].concat());
    append_all(&mut journal, &later[100..]);
    assert_eq!(read_ranges(&mut reader, dir.path(), &[(1, 20, 30)]), later[320..330].concat());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn a_reader_with_resume_points_finds_the_same_events_as_a_search_while_the_journal_grows(
        sessions in prop::collection::vec(1..4_u32, 300),
        steps in prop::collection::vec([(0..3_u32, 0..12_u32), (0..2_u32, 0..25_u32), (0..2_u32, 0..4_u32)], 10),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let (all, mut journal) = (events(&sessions), open(dir.path(), Stream::Events).0);
        let (mut reader, mut ranges) = (journal::ReportReader::default(), [(1, 0, 0), (2, 0, 0), (3, 0, 0)]);
        for (step, new) in steps.iter().zip(all.chunks(30)) {
            append_all(&mut journal, new);
            for ((_, behind, upto), (skipped, count)) in ranges.iter_mut().zip(step) {
                (*behind, *upto) = (*upto + skipped, *upto + skipped + count);
            }
            let by_session = |bytes: Vec<u8>| {
                let mut found: Vec<_> = wire::prelude::messages(&bytes).map(<[u8]>::to_vec).collect();
                found.sort_by_key(|event| event::addressee(event).0);
                found
            };
            let searched = read_ranges(&mut journal::ReportReader::default(), dir.path(), &ranges);
            prop_assert_eq!(by_session(read_ranges(&mut reader, dir.path(), &ranges)), by_session(searched));
        }
    }
}

#[test]
fn an_empty_journal_has_no_event() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(last_event(dir.path()).unwrap(), Outbound(0));
    let all = ReportRange { session: SessionId(1), behind: ReportSeq(0), upto: ReportSeq(9) };
    assert_eq!(reports(dir.path(), &[all]).unwrap(), []);
}
