//! A repair restores exactly the bytes that were there, or changes nothing.

use crate::support::*;
use journal::repair::{DirectorySource, RecordSource, RepairError};
use journal::{Damage, Form, Journal, Options, Stream};
use proptest::prelude::*;
use std::fs;
use std::path::Path;
use tempfile::TempDir;

const RECORDS: u64 = 150;

fn messages(stream: Stream) -> Vec<Vec<u8>> {
    match stream {
        Stream::Frames => Stamper::new().many(RECORDS),
        Stream::Events => (1..=RECORDS).map(event).collect(),
    }
}

fn written(messages: &[Vec<u8>], options: Options, is_sealed: bool) -> TempDir {
    written_in(Form::Plain, messages, options, is_sealed)
}

/// All segments but the first have this form.
fn written_in(form: Form, messages: &[Vec<u8>], options: Options, is_sealed: bool) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, _) = try_open(dir.path(), options).unwrap();
    journal.raise_form(form);
    append_all(&mut journal, messages);
    journal.sync_now().unwrap();
    let mut syncer = journal.syncer();
    while is_sealed && syncer.seal_once().unwrap().is_some() {}
    dir
}

/// Another logger's journal, whose segments end elsewhere.
fn copy_of(messages: &[Vec<u8>], stream: Stream) -> TempDir {
    written(messages, Options { segment_len: 3 * SEGMENT, ..options(stream) }, true)
}

fn files(dir: &Path) -> Vec<Vec<u8>> {
    segments(dir).iter().map(|path| fs::read(path).unwrap()).collect()
}

/// Opens a journal as a logger does.
fn open_with_repairs(dir: &Path, stream: Stream, copies: &[&TempDir]) -> Result<Journal, RepairError> {
    let options = options(stream);
    let source = |copy: &&TempDir| {
        Box::new(DirectorySource { dir: copy.path().into(), cluster: options.cluster })
            as Box<dyn RecordSource>
    };
    let mut sources: Vec<_> = copies.iter().map(source).collect();
    for _ in 0..10 {
        match try_open(dir, options) {
            Ok((journal, _)) => return Ok(journal),
            Err(error) => {
                Damage::of(dir, &options, &error)?.ok_or(error)?.repair(dir, &options, &mut sources)?
            }
        };
    }
    panic!("the repairs do not end");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, rng_seed: proptest::test_runner::RngSeed::Fixed(40), ..ProptestConfig::default() })]

    #[test]
    fn any_damage_before_the_last_segment_is_repaired_to_the_same_bytes(
        are_frames: bool,
        is_sealed: bool,
        forms in prop::array::uniform2(prop::sample::select(vec![Form::Plain, Form::Packed, Form::SealedPacked])),
        damages in prop::collection::vec((0..5_u8, any::<prop::sample::Index>(), 0..SEGMENT as usize, 0..8_u8), 1..3),
    ) {
        let stream = if are_frames { Stream::Frames } else { Stream::Events };
        let messages = messages(stream);
        // These messages activate no rules, so only a seal can show how a segment without a header is hashed.
        let is_sealed = is_sealed || forms[0] == Form::SealedPacked;
        let own = written_in(forms[0], &messages, options(stream), is_sealed);
        let copy = written_in(forms[1], &messages, Options { segment_len: 2 * SEGMENT, ..options(stream) }, true);
        let (paths, intact) = (segments(own.path()), files(own.path()));
        for (kind, segment, at, bit) in damages {
            let path = &paths[segment.index(paths.len() - 1)];
            match kind {
                _ if !path.exists() || fs::metadata(path).unwrap().len() < SEGMENT => {}
                0 | 1 => edit(path, |bytes| bytes[at] ^= 1 << bit),
                2 => edit(path, |bytes| bytes[at / 512 * 512..][..512].fill(0)),
                // Only a seal says where a segment that is gone has ended.
                3 if is_sealed => edit(path, |bytes| bytes.truncate(at)),
                4 if is_sealed => fs::remove_file(path).unwrap(),
                _ => {}
            }
        }
        let journal = open_with_repairs(own.path(), stream, &[&copy]).unwrap();
        prop_assert!(contents(&journal) == messages);
        prop_assert!(files(own.path()) == intact);
    }
}

#[test]
fn neighbouring_segments_without_seals_and_headers_are_repaired() {
    let messages = messages(Stream::Frames);
    let (own, copy) =
        (written(&messages, options(Stream::Frames), false), copy_of(&messages, Stream::Frames));
    let (paths, intact) = (segments(own.path()), files(own.path()));
    for path in &paths[..paths.len() - 1] {
        edit(path, |bytes| bytes[..512].fill(0));
    }
    assert!(contents(&open_with_repairs(own.path(), Stream::Frames, &[&copy]).unwrap()) == messages);
    assert!(files(own.path()) == intact);
}

#[test]
fn the_start_of_the_last_segment_is_repaired_in_its_packed_form() {
    let messages = Stamper::new().many(85);
    let (own, copy) = (
        written_in(Form::Packed, &messages, options(Stream::Frames), true),
        copy_of(&messages, Stream::Frames),
    );
    let (paths, intact) = (segments(own.path()), files(own.path()));
    assert_eq!(paths.len(), 2);
    for damaged in [HEADER..HEADER + 512, 0..512] {
        edit(&paths[1], |bytes| bytes[damaged].fill(0xEE));
        assert!(contents(&open_with_repairs(own.path(), Stream::Frames, &[&copy]).unwrap()) == messages);
        assert!(files(own.path()) == intact);
    }
}

#[test]
fn a_frame_in_the_last_segment_is_repaired_only_if_an_intact_one_follows() {
    let messages = messages(Stream::Frames);
    let copy = copy_of(&messages, Stream::Frames);
    for from_end in [2, 1] {
        let own = written(&messages, options(Stream::Frames), true);
        let last = segments(own.path()).pop().unwrap();
        let offsets = offsets(&last);
        let records = wire::Frame::read(messages.last().unwrap()).unwrap().position().seq.0 + 1
            - last.file_stem().unwrap().to_str().unwrap().parse::<u64>().unwrap();
        edit(&last, |bytes| bytes[offsets[records as usize - from_end] + 20] ^= 1);
        let damaged = files(own.path());
        match open_with_repairs(own.path(), Stream::Frames, &[&copy]) {
            Ok(journal) => assert!(from_end == 2 && contents(&journal) == messages),
            Err(error) => assert!(
                from_end == 1 && matches!(error, RepairError::NoProof) && files(own.path()) == damaged,
                "{error}"
            ),
        }
    }
}

#[test]
fn frames_of_another_history_are_never_taken_and_damaged_copies_complete_each_other() {
    let messages = messages(Stream::Frames);
    let mut fork = Stamper::new();
    let other: Vec<_> = (0..RECORDS).map(|shape| fork.next(shape * 7 + 3)).collect();
    assert_ne!(other[..5], messages[..5]);
    let other = copy_of(&other, Stream::Frames);
    for is_sealed in [false, true] {
        let own = written(&messages, options(Stream::Frames), is_sealed);
        let halves = [copy_of(&messages, Stream::Frames), copy_of(&messages, Stream::Frames)];
        for (half, at) in halves.iter().zip([1_000, 3_000]) {
            edit(&segments(own.path())[0], |bytes| bytes[at..at + 8].iter_mut().for_each(|byte| *byte ^= 1));
            edit(&segments(half.path())[0], |bytes| bytes[at..at + 8].iter_mut().for_each(|byte| *byte ^= 1));
        }
        let damaged = files(own.path());
        for copies in [&[&other][..], &[&other, &halves[0]]] {
            let error = open_with_repairs(own.path(), Stream::Frames, copies).unwrap_err();
            assert!(matches!(error, RepairError::NoCopy { is_final: true, .. }), "{error}");
            assert!(files(own.path()) == damaged);
        }
        let journal =
            open_with_repairs(own.path(), Stream::Frames, &[&other, &halves[0], &halves[1]]).unwrap();
        assert!(contents(&journal) == messages);
    }
}

#[test]
fn shared_frames_are_repaired_from_a_copy_whose_segments_end_elsewhere() {
    let frames = Stamper::new().many_shared(40);
    let copy = copy_of(&frames, Stream::Frames);
    // The damage hits the header of a segment, the header of its first frame, or a later frame.
    for (is_sealed, segment, at) in
        [(true, 0, 2_000), (true, 1, 20), (false, 1, HEADER + 42), (false, 1, 1_500)]
    {
        let dir = written_in(Form::Packed, &frames, options(Stream::Frames), is_sealed);
        let intact = files(dir.path());
        edit(&segments(dir.path())[segment], |bytes| bytes[at] ^= 2);
        drop(open_with_repairs(dir.path(), Stream::Frames, &[&copy]).unwrap());
        assert!(files(dir.path()) == intact, "byte {at} of segment {segment}");
    }
}
