//! Appended messages are read back: across segments, after reopening, after truncation, and compared with a
//! naive model.

use crate::support::*;
use journal::{JournalError, RecordFault, Stream};
use proptest::prelude::*;
use wire::Epoch;

#[test]
fn appended_messages_are_read_back_across_segments() {
    let dir = tempfile::tempdir().unwrap();
    let messages = Stamper::new().many(200);
    let (mut journal, opened) = open(dir.path(), Stream::Frames);
    assert_eq!((opened.next, opened.records, opened.segments), (1, 0, 1));
    append_all(&mut journal, &messages);
    assert!(journal.segments() > 3);
    assert_eq!(contents(&journal), messages);
    assert_eq!(journal.get(0), None);
    assert_eq!(journal.get(201), None);
}

#[test]
fn messages_with_attachments_are_read_back_whole_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let options =
        || journal::Options { segment_len: 4 * wire::MAX_MESSAGE_LEN as u64, ..options(Stream::Frames) };
    let (mut stamper, mut last) = (Stamper::new(), wire::Position::GENESIS);
    let mut attach = |length: usize| {
        let (mut frame, mut attached) = (stamper.next(1), wire::AttachmentBuffer::default());
        attached
            .add_with(exchange_messages::AttachmentKind::Call, |bytes| bytes.resize(bytes.len() + length, 7));
        wire::frame::attach(&mut frame, attached.get());
        last = wire::frame::stamp(&mut frame, last, Epoch(1), wire::Nanos(5));
        frame
    };
    let messages: Vec<_> = (0..=8_000).step_by(250).map(&mut attach).collect();
    append_all(&mut try_open(dir.path(), options()).unwrap().0, &messages);
    let (journal, opened) = try_open(dir.path(), options()).unwrap();
    assert_eq!((opened.cut_bytes, journal.segments() > 3), (0, true));
    assert_eq!(contents(&journal), messages);
}

#[test]
fn staged_frames_can_be_read_and_are_synced_only_once_they_are_written() {
    let dir = tempfile::tempdir().unwrap();
    let messages = Stamper::new().many(8);
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    append_all(&mut journal, &messages[..3]);
    for message in &messages[3..] {
        journal.stage_frame(&wire::Frame::read(message).unwrap()).unwrap();
    }
    assert!((1..=8).all(|number| journal.get(number) == Some(&messages[number as usize - 1][..])));
    assert_eq!((journal.next(), journal.get(9)), (9, None));
    assert_eq!((journal.syncer().sync_once().unwrap(), journal.iter_from(4).count()), (3, 0));
    journal.write_staged();
    assert_eq!(journal.syncer().sync_once().unwrap(), 8);
    assert_eq!(contents(&journal), messages);
}

#[test]
fn batches_of_any_size_leave_the_same_files_as_single_appends() {
    let messages = Stamper::new().many(3_000);
    let segments = |batches: &[usize]| {
        let dir = tempfile::tempdir().unwrap();
        let options = journal::Options { segment_len: 256 << 10, ..options(Stream::Frames) };
        let (mut journal, mut rest) = (try_open(dir.path(), options).unwrap().0, messages.iter());
        for size in batches.iter().cycle().take(messages.len()) {
            for message in rest.by_ref().take(*size) {
                journal.stage_frame(&wire::Frame::read(message).unwrap()).unwrap();
            }
            journal.write_staged();
        }
        assert_eq!(contents(&journal), messages);
        drop(journal);
        let (journal, opened) = try_open(dir.path(), options).unwrap();
        assert_eq!((opened.cut_bytes, opened.records), (0, 3_000));
        (journal.segments(), journal.bytes(), contents(&journal))
    };
    let single = segments(&[1]);
    for batches in [&[3_000][..], &[40], &[1, 300, 2, 2, 2, 17, 1_500]] {
        assert!(segments(batches) == single, "{batches:?}");
    }
}

#[test]
fn events_are_stored_like_frames_but_without_a_chain() {
    let dir = tempfile::tempdir().unwrap();
    let messages: Vec<_> = (1..=150).map(event).collect();
    let (mut journal, _) = open(dir.path(), Stream::Events);
    append_all(&mut journal, &messages);
    drop(journal);
    let (mut journal, opened) = open(dir.path(), Stream::Events);
    assert_eq!((opened.next, opened.records), (151, 150));
    assert_eq!(contents(&journal), messages);
    journal.append(&event(151)).unwrap();
}

#[test]
fn a_reopened_journal_continues_where_it_ended() {
    let dir = tempfile::tempdir().unwrap();
    let mut stamper = Stamper::new();
    let mut all = Vec::new();
    for round in 0..8 {
        let (mut journal, opened) = open(dir.path(), Stream::Frames);
        assert_eq!(opened.next, round * 30 + 1);
        assert_eq!(opened.last_position, stamper.last);
        assert_eq!((opened.cut_bytes, opened.records), (0, round * 30));
        let messages = stamper.many(30);
        append_all(&mut journal, &messages);
        all.extend(messages);
        assert_eq!(contents(&journal), all);
    }
}

#[test]
fn a_message_that_is_not_the_next_one_is_refused_and_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mut stamper = Stamper::new();
    let messages = stamper.many(3);
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    append_all(&mut journal, &messages[..1]);
    let refused = |journal: &mut journal::Journal, message: &[u8]| match journal.append(message) {
        Err(JournalError::Refused { number: 2, fault }) => fault,
        other => panic!("{other:?}"),
    };
    assert_eq!(refused(&mut journal, &messages[2]), RecordFault::Number { expected: 2, found: 3 });
    assert!(matches!(refused(&mut journal, &event(2)), RecordFault::Message(_)));
    let mut flipped = messages[1].clone();
    flipped[60] ^= 1;
    assert!(matches!(refused(&mut journal, &flipped), RecordFault::Message(_)));
    let mut other = Stamper::new();
    other.next(99);
    assert!(matches!(refused(&mut journal, &other.next(1)), RecordFault::ChainBreaks { .. }));
    let mut fallen = Stamper { epoch: Epoch(0), ..Stamper::new() };
    fallen.last = journal.last_position();
    assert!(matches!(refused(&mut journal, &fallen.next(1)), RecordFault::EpochFalls { .. }));
    append_all(&mut journal, &messages[1..]);
    assert_eq!(contents(&journal), messages);
}

#[test]
fn truncated_records_are_gone_and_a_later_epoch_overwrites_them() {
    for keep in [0, 1, 29, 30, 31, 32, 33, 64, 99, 119, 120] {
        let dir = tempfile::tempdir().unwrap();
        let mut stamper = Stamper::new();
        let mut kept = stamper.many(keep);
        let mut later = stamper;
        let (mut journal, _) = open(dir.path(), Stream::Frames);
        append_all(&mut journal, &kept);
        append_all(&mut journal, &stamper.many(120 - keep));
        journal.sync_now().unwrap();
        journal.truncate_after(keep).unwrap();
        assert_eq!((journal.next(), journal.last_position()), (keep + 1, later.last));
        assert_eq!(journal.synced(), keep);
        assert_eq!(contents(&journal), kept);
        later.epoch = Epoch(2);
        let added = later.many(90);
        append_all(&mut journal, &added);
        kept.extend(added);
        assert_eq!(contents(&journal), kept);
        drop(journal);
        let (journal, opened) = open(dir.path(), Stream::Frames);
        assert_eq!(opened.cut_bytes, 0);
        assert_eq!(opened.synced_before, Some(keep));
        assert_eq!(contents(&journal), kept);
    }
}

#[test]
fn a_full_segment_of_an_earlier_process_can_be_truncated_and_written_again() {
    let dir = tempfile::tempdir().unwrap();
    let mut stamper = Stamper::new();
    let mut kept = stamper.many(10);
    let mut later = stamper;
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    append_all(&mut journal, &kept);
    append_all(&mut journal, &stamper.many(150));
    drop(journal);
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    journal.truncate_after(10).unwrap();
    assert_eq!(segments(dir.path()).len(), 1);
    later.epoch = Epoch(2);
    kept.extend(later.many(70));
    append_all(&mut journal, &kept[10..]);
    assert_eq!(contents(&journal), kept);
    drop(journal);
    assert_eq!(contents(&open(dir.path(), Stream::Frames).0), kept);
}

#[test]
fn a_truncation_to_a_number_beyond_the_end_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    append_all(&mut journal, &Stamper::new().many(5));
    assert!(matches!(
        journal.truncate_after(6),
        Err(JournalError::Truncation { number: 6, first: 1, last: 5 })
    ));
    assert_eq!(journal.next(), 6);
}

#[test]
fn the_writer_uses_the_segment_that_the_syncing_thread_has_prepared() {
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, _) = open(dir.path(), Stream::Frames);
    let mut syncer = journal.syncer();
    let mut stamper = Stamper::new();
    while journal.stats().segments_begun < 3 {
        syncer.prepare_once().unwrap();
        journal.append(&stamper.next(1)).unwrap();
    }
    assert_eq!(journal.stats().prepared_inline, 0);
    assert!(syncer.prepare_once().unwrap());
    assert!(!syncer.prepare_once().unwrap());
    drop((journal, syncer));
    // The unused spare is no segment, and the next opening removes it.
    assert_eq!(open(dir.path(), Stream::Frames).1.segments, 4);
    assert!(
        !std::fs::read_dir(dir.path())
            .unwrap()
            .any(|entry| { entry.unwrap().path().extension().is_some_and(|extension| extension == "spare") })
    );
}

#[derive(Clone, Debug)]
enum Operation {
    Append(Vec<u64>),
    Truncate(prop::sample::Index),
    Reopen,
    Sync,
}

fn operation() -> impl Strategy<Value = Operation> {
    prop_oneof![
        6 => prop::collection::vec(0..1000u64, 1..90).prop_map(Operation::Append),
        1 => any::<prop::sample::Index>().prop_map(Operation::Truncate),
        1 => Just(Operation::Reopen),
        1 => Just(Operation::Sync),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, ..ProptestConfig::default() })]

    #[test]
    fn a_journal_behaves_like_a_vector_of_messages(operations in prop::collection::vec(operation(), 1..12)) {
        let dir = tempfile::tempdir().unwrap();
        let (mut journal, _) = open(dir.path(), Stream::Frames);
        let mut stamper = Stamper::new();
        let mut model: Vec<Vec<u8>> = Vec::new();
        for operation in operations {
            match operation {
                Operation::Append(shapes) => for shape in shapes {
                    let message = stamper.next(shape);
                    journal.append(&message).unwrap();
                    model.push(message);
                },
                Operation::Truncate(index) => {
                    let keep = index.index(model.len() + 1);
                    journal.truncate_after(keep as u64).unwrap();
                    model.truncate(keep);
                    stamper.last = journal.last_position();
                    stamper.epoch.0 += 1;
                }
                Operation::Reopen => {
                    drop(journal);
                    journal = open(dir.path(), Stream::Frames).0;
                }
                Operation::Sync => prop_assert_eq!(journal.sync_now().unwrap(), model.len() as u64),
            }
            prop_assert_eq!(journal.next(), model.len() as u64 + 1);
            prop_assert!(journal.synced() <= model.len() as u64);
            for (number, message) in (1..).zip(&model) {
                prop_assert_eq!(journal.get(number), Some(message.as_slice()));
            }
            prop_assert_eq!(journal.get(model.len() as u64 + 1), None);
            for from in [0, 1, model.len() / 3, model.len() / 2, model.len(), model.len() + 1] {
                let read: Vec<_> = journal.iter_from(from as u64).collect();
                let expected = model.get(from.saturating_sub(1)..).unwrap_or_default();
                prop_assert_eq!(read, expected.iter().map(Vec::as_slice).collect::<Vec<_>>());
            }
        }
    }
}
