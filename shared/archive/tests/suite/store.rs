//! The directory of snapshots: unpublished files, uploads, and the removal of old files.

use crate::support::{info, put_snapshot, small};
use archive::SnapshotStore;
use std::io::Write;
use tempfile::tempdir;
use wire::Seq;

fn files(store: &SnapshotStore) -> usize {
    std::fs::read_dir(store.dir()).expect("there").count()
}

#[test]
fn an_incomplete_file_is_never_used_and_removed_when_the_store_is_opened() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(&dir.path().join("snapshots")).expect("new");
    put_snapshot(&store, 10).expect("room");
    let mut to = store.begin(info(20), b"ledger", b"definitions").expect("room");
    to.write_all(&[1; 500_000]).expect("room");
    let (_, aside) = to.finish().expect("room");
    assert_eq!(store.list().expect("readable"), [Seq(10)], "written, synced, and not shown");
    // Like a power cut: the file is not removed.
    std::mem::forget(aside);
    assert_eq!(files(&store), 2);
    let again = SnapshotStore::open(store.dir()).expect("there");
    assert_eq!(files(&again), 1);
    assert_eq!(again.list().expect("readable"), [Seq(10)]);
}

#[test]
fn an_unpublished_snapshot_is_removed_when_it_is_dropped() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    drop(store.begin(info(1), b"", b"").expect("room"));
    drop(store.begin(info(1), b"", b"").expect("room").finish().expect("room"));
    drop(store.receive(Seq(1), 1_000).expect("room"));
    assert_eq!(files(&store), 0);
}

#[test]
fn two_snapshots_of_one_position_can_be_written_at_once() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    let (one, two) =
        (store.begin(info(1), b"", b"").expect("room"), store.begin(info(1), b"", b"").expect("room"));
    let head = one.commit().expect("room");
    assert_eq!(two.commit().expect("room"), head);
    assert_eq!(store.verify(Seq(1)).expect("good"), head);
    assert_eq!(files(&store), 1);
}

#[test]
fn retirement_keeps_the_newest_snapshots_and_returns_the_removed_ones() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    for seq in [30, 10, 50, 20, 40] {
        put_snapshot(&store, seq).expect("room");
    }
    assert_eq!(store.list().expect("readable"), [10, 20, 30, 40, 50].map(Seq));
    assert_eq!(store.retire(3).expect("allowed"), [20, 10].map(Seq));
    assert_eq!(store.retire(3).expect("allowed"), []);
    assert_eq!(store.retire(0).expect("allowed"), [40, 30].map(Seq), "the newest always stays");
    assert_eq!(store.list().expect("readable"), [Seq(50)]);
}

#[test]
fn a_damaged_newest_snapshot_does_not_replace_a_good_one() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    for seq in [10, 20, 30] {
        put_snapshot(&store, seq).expect("room");
    }
    std::fs::write(store.path(Seq(30)), b"LSSNAP").expect("room");
    assert_eq!(store.retire(1).expect("allowed"), [Seq(10)]);
    assert_eq!(store.list().expect("readable"), [20, 30].map(Seq));
}

#[test]
fn an_uploaded_file_is_published_after_every_byte_was_checked() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    let (head, good) = small(7);
    let mut upload = store.receive(Seq(7), good.len() as u64).expect("room");
    for piece in good.chunks(100) {
        assert!(store.list().expect("readable").is_empty());
        upload.write_all(piece).expect("room");
    }
    assert_eq!(upload.missing(), 0);
    assert!(upload.write_all(b"x").is_err(), "no more than was announced");
    assert_eq!(upload.publish().expect("good"), head);
    assert_eq!(std::fs::read(store.path(Seq(7))).expect("there"), good);
}

#[test]
fn an_uploaded_file_that_is_short_damaged_or_another_one_is_not_stored() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    let (_, good) = small(7);
    let mut damaged = good.clone();
    damaged[300] ^= 1;
    for (seq, length, bytes) in [
        (7, good.len(), &good[..good.len() - 1]),
        (7, good.len(), &damaged),
        (8, good.len(), &good),
        (7, good.len() - 1, &good[..good.len() - 1]),
    ] {
        let mut upload = store.receive(Seq(seq), length as u64).expect("room");
        upload.write_all(bytes).expect("room");
        let error = upload.publish().expect_err("not the file that was meant").to_string();
        assert!(error.contains(&format!("{seq:020}.0.partial")), "{error}");
        assert_eq!(files(&store), 0);
    }
}

#[test]
fn a_missing_directory_is_empty_and_cannot_be_written() {
    let dir = tempdir().expect("a directory");
    let nowhere = SnapshotStore::open_read_only(&dir.path().join("snapshots"));
    assert!(nowhere.list().expect("empty").is_empty());
    assert!(nowhere.newest_good(&mut |_, _| {}).expect("empty").is_none());
    let error = nowhere.begin(info(1), b"", b"").err().expect("no directory").to_string();
    assert!(error.contains("snapshots"), "{error}");
    assert!(!nowhere.dir().exists(), "looking changes nothing");
}

#[test]
fn the_error_of_a_full_disk_says_what_to_do() {
    let dir = tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    let to = store.begin(info(1), b"", b"").expect("room");
    // A write returns ENOSPC there.
    let full =
        std::fs::OpenOptions::new().write(true).open("/dev/full").and_then(|mut full| full.write_all(b"x"));
    let error = to.failed(full.expect_err("always full")).to_string();
    assert!(error.contains("no space to write") && error.contains("free space on this disk"), "{error}");
}
