//! Damage to snapshots is detected and reported with the file's path.

use crate::support::{file, info, put_snapshot, small};
use archive::{
    HEAD_LEN, SnapshotError, SnapshotFault, SnapshotHead, SnapshotMetadata, SnapshotReader, SnapshotStore,
};
use std::io::{Cursor, Read};
use tempfile::tempdir;
use wire::Seq;

/// Reads a file like an engine: the ledger, then the state in small pieces up to its last byte.
fn restore(bytes: &[u8]) -> Result<(), SnapshotFault> {
    let snapshot = SnapshotReader::open(bytes)?;
    let mut left = snapshot.head().state_bytes;
    let mut state = snapshot.state()?;
    let mut piece = [0; 50];
    while left > 0 {
        let some = left.min(50);
        state.read_exact(&mut piece[..some as usize]).map_err(SnapshotFault::from)?;
        left -= some;
    }
    Ok(())
}

#[test]
fn every_flipped_byte_is_detected_before_the_last_byte_of_the_state_is_returned() {
    let (_, good) = small(7);
    restore(&good).expect("nothing is wrong with it");
    for at in 0..good.len() {
        for flip in [0x01, 0x80] {
            let mut bytes = good.clone();
            bytes[at] ^= flip;
            assert!(restore(&bytes).is_err(), "byte {at}");
            assert!(
                SnapshotReader::open(bytes.as_slice()).and_then(SnapshotReader::verify).is_err(),
                "byte {at}"
            );
        }
    }
}

#[test]
fn every_flipped_byte_and_every_truncation_of_the_metadata_is_detected() {
    let (head, good) = small(7);
    let good = &good[..head.metadata_len() as usize];
    assert_eq!(SnapshotMetadata::read(good).expect("nothing is wrong with it").definitions(), [6; 100]);
    for at in 0..good.len() {
        for flip in [0x01, 0x80] {
            let mut bytes = good.to_vec();
            bytes[at] ^= flip;
            assert!(SnapshotMetadata::read(&bytes[..]).is_err(), "byte {at}");
        }
        assert!(SnapshotMetadata::read(&good[..at]).is_err(), "{at} bytes");
    }
}

#[test]
fn only_an_engine_can_begin_with_a_file_of_version_1() {
    let file = include_bytes!("../samples/version-1.snapshot");
    SnapshotReader::open(&file[..]).and_then(SnapshotReader::verify).expect("an engine does");
    let error = SnapshotMetadata::read(&file[..]).expect_err("it has no definitions");
    assert!(matches!(error, SnapshotFault::NoDefinitions), "{error}");
    assert!(error.to_string().contains("only an engine can begin with it"), "{error}");
}

#[test]
fn every_truncation_and_every_additional_byte_is_detected() {
    let (_, good) = small(7);
    for length in 0..good.len() {
        assert!(restore(&good[..length]).is_err(), "{length} bytes");
    }
    let mut more = good;
    more.push(0);
    assert!(
        matches!(restore(&more), Err(SnapshotFault::Unreadable(_))),
        "error through the reader of the state"
    );
    let error = SnapshotReader::open(more.as_slice()).and_then(SnapshotReader::verify).expect_err("too long");
    assert!(matches!(error, SnapshotFault::Length { have, need } if have == need + 1), "{error}");
}

#[test]
fn each_damaged_file_of_a_store_is_refused_with_its_path() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    let (_, good) = small(7);
    let path = store.path(Seq(7));
    let name = path.to_str().expect("plain").to_owned();
    for at in (0..good.len()).step_by(13) {
        let mut bytes = good.clone();
        bytes[at] ^= 0x20;
        for bytes in [&bytes, &good[..at]] {
            std::fs::write(&path, bytes).expect("room");
            let error = store.verify(Seq(7)).expect_err("bad");
            assert!(
                matches!(error, SnapshotError::Bad { .. } | SnapshotError::OtherVersion { .. }),
                "{error:?}"
            );
            assert!(error.to_string().contains(&name), "{error}");
        }
    }
}

#[test]
fn a_state_with_a_wrong_digest_is_refused_even_with_valid_hashes() {
    let (head, bytes) = small(7);
    let of = |changed: &SnapshotHead| [changed.to_bytes().as_slice(), &bytes[HEAD_LEN..]].concat();
    let digest = SnapshotHead { state_digest: wire::Digest(1), ..head };
    let error = SnapshotReader::open(of(&digest).as_slice())
        .and_then(SnapshotReader::verify)
        .expect_err("another digest");
    assert!(matches!(error, SnapshotFault::StateDigest { .. }), "{error}");
    for wrong in [head.state_bytes - 1, head.state_bytes + 1] {
        let length = SnapshotHead { state_bytes: wrong, ..head };
        let error = SnapshotReader::open(of(&length).as_slice())
            .and_then(SnapshotReader::verify)
            .expect_err("another length");
        assert!(
            matches!(error, SnapshotFault::Unpacked { section: "state", need, .. } if need == wrong),
            "{error}"
        );
    }
    let error = SnapshotReader::open(of(&SnapshotHead { ledger_bytes: 47, ..head }).as_slice())
        .err()
        .expect("another length");
    assert!(matches!(error, SnapshotFault::Packed { section: "ledger", .. }), "{error}");
}

#[test]
fn bytes_behind_the_compressed_state_are_refused_even_with_a_valid_hash() {
    let (head, mut bytes) = small(7);
    bytes.push(0);
    let body = *blake3::hash(&bytes[HEAD_LEN..]).as_bytes();
    let longer = SnapshotHead { state_len: head.state_len + 1, body_hash: body, ..head };
    bytes[..HEAD_LEN].copy_from_slice(&longer.to_bytes());
    let error = SnapshotReader::open(bytes.as_slice())
        .and_then(SnapshotReader::verify)
        .expect_err("more than a frame");
    assert!(matches!(error, SnapshotFault::Packed { section: "state", .. }), "{error}");
}

#[test]
fn a_reader_repeats_its_error() {
    let (_, mut bytes) = small(7);
    let last = bytes.len() - 1;
    bytes[last] ^= 1;
    let mut state =
        SnapshotReader::open(Cursor::new(bytes)).expect("the head is good").state().expect("opens");
    assert!(std::io::copy(&mut state, &mut std::io::sink()).is_err());
    assert!(state.read(&mut [0; 8]).is_err());
    assert!(state.finish().is_err());
}

#[test]
fn a_damaged_newest_snapshot_is_reported_and_the_one_before_is_used() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    for seq in [10, 20, 30, 40] {
        put_snapshot(&store, seq).expect("room");
    }
    let spoil = |seq: u64, at: usize| {
        let path = store.path(Seq(seq));
        let mut bytes = std::fs::read(&path).expect("there");
        bytes[at] ^= 4;
        std::fs::write(&path, bytes).expect("room");
    };
    spoil(40, 3);
    spoil(30, HEAD_LEN + 20);
    let mut error = Vec::new();
    let taken = store.newest_good(&mut |seq, why| error.push((seq, why.to_string()))).expect("readable");
    assert_eq!(taken.expect("two are good").head().info, info(20));
    assert_eq!(error.iter().map(|(seq, _)| seq.0).collect::<Vec<_>>(), [40, 30]);
    assert!(error[0].1.contains("00000000000000000040.snapshot: this is not a snapshot"), "{}", error[0].1);
    assert!(error[1].1.contains("00000000000000000030.snapshot"), "{}", error[1].1);
    spoil(20, 100);
    spoil(10, 100);
    let mut error = 0;
    assert!(store.newest_good(&mut |_, _| error += 1).expect("readable").is_none());
    assert_eq!(error, 4);
}

#[test]
fn a_valid_file_with_a_wrong_name_is_refused() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    put_snapshot(&store, 10).expect("room");
    std::fs::rename(store.path(Seq(10)), store.path(Seq(11))).expect("a rename");
    for error in [store.head(Seq(11)).err(), store.verify(Seq(11)).err(), store.read(Seq(11)).err()] {
        assert!(
            error
                .expect("another name")
                .to_string()
                .contains("taken at 10, which does not match the file name")
        );
    }
}

#[test]
fn a_file_of_another_version_is_refused_and_left_unchanged() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    let (_, mut bytes) = file(info(5), [b"", b""], b"");
    bytes[8] = 9;
    std::fs::write(store.path(Seq(5)), &bytes).expect("room");
    let error = store.verify(Seq(5)).expect_err("another version");
    assert!(matches!(error, SnapshotError::OtherVersion { .. }));
    assert!(error.to_string().contains("version 9, this build reads 1 to 2"), "{error}");
    assert_eq!(store.list().expect("readable"), [Seq(5)]);
}
