//! Streams against a model, through restarts, retention, replacement and the migration.

#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use crate::{CheckedStream, Checksums, DamagedStreams, Store, Stream, archived, migration};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use tempfile::tempdir;

const MIB: u64 = 1 << 20;

fn bytes(seed: u64, len: u64) -> Vec<u8> {
    let mut bytes = vec![0; len as usize];
    SmallRng::seed_from_u64(seed).fill(&mut bytes[..]);
    bytes
}

fn read(stream: &Stream, from: u64) -> std::io::Result<Vec<u8>> {
    let mut bytes = vec![0; (stream.written().end - from) as usize];
    stream.read(&mut bytes, from).map(|()| bytes)
}

fn checked(store: &Store, name: &str, checksums: Checksums) -> CheckedStream {
    CheckedStream::new(store, name.to_owned(), checksums, &DamagedStreams::default())
}

fn disk_space(directory: &Path) -> u64 {
    directory.join("blocks-0").metadata().unwrap().blocks() * 512
}

#[test]
fn many_streams_share_four_files_and_survive_crashes_as_of_their_last_sync() {
    let (directory, mut random) = (tempdir().unwrap(), SmallRng::seed_from_u64(1));
    let contents: Vec<_> = (0..100).map(|seed| bytes(seed, 200_000)).collect();
    let mut checkpoint = vec![Checksums::default(); contents.len()];
    for _crash in 0..10 {
        let (store, mut state) = (Store::open(directory.path()).unwrap(), checkpoint.clone());
        for step in 0..600 {
            let number = random.random_range(0..contents.len());
            let rest = &contents[number][state[number].end as usize..];
            let part = &rest[..random.random_range(0..20_000).min(rest.len())];
            state[number] = state[number].append(&store.stream(&number.to_string()), part).unwrap();
            if step == 400 {
                store.sync().unwrap();
                checkpoint.clone_from(&state);
            }
        }
        for (number, checksums) in state.iter().enumerate().filter(|(_, checksums)| checksums.end > 0) {
            let found = checked(&store, &number.to_string(), *checksums).read(0..checksums.end).unwrap();
            assert!(found == contents[number][..found.len()], "stream {number}");
        }
    }
    assert_eq!(directory.path().read_dir().unwrap().count(), 4);
}

#[test]
fn either_copy_of_the_catalog_is_enough() {
    for name in crate::catalog::COPIES {
        let directory = tempdir().unwrap();
        let store = Store::open(directory.path()).unwrap();
        store.stream("a").write(b"content", 0).unwrap();
        store.sync().unwrap();
        std::fs::write(directory.path().join(name), b"damaged").unwrap();
        assert_eq!(read(&Store::open(directory.path()).unwrap().stream("a"), 0).unwrap(), b"content");
    }
}

#[test]
fn another_history_discards_the_rest_of_a_stream_even_without_a_sync() {
    let directory = tempdir().unwrap();
    let store = Store::open(directory.path()).unwrap();
    let checksums = Checksums::default().append(&store.stream("a"), &bytes(1, MIB)).unwrap();
    store.sync().unwrap();
    let is_recognized = || checked(&Store::open(directory.path()).unwrap(), "a", checksums).is_recognized();
    Checksums::default().append(&store.stream("a"), &bytes(1, MIB)[..9_000]).unwrap();
    assert_eq!(is_recognized(), Some(true));
    Checksums::default().append(&store.stream("a"), &bytes(2, 9_000)).unwrap();
    assert_eq!(is_recognized(), Some(false));
}

#[test]
fn removed_bytes_leave_the_disk_and_are_read_from_the_archive_while_it_is_mounted() {
    let (directory, disk, content) = (tempdir().unwrap(), tempdir().unwrap(), bytes(1, 4 * MIB));
    let store = Store::open(directory.path()).unwrap();
    let stream = store.stream("a");
    stream.write(&content, 0).unwrap();
    stream.remove_before(MIB).unwrap();
    let (mounted, away) = (disk.path().join("mounted"), disk.path().join("away"));
    std::os::unix::fs::symlink(&mounted, directory.path().join(archived::ARCHIVE)).unwrap();
    assert!(stream.remove_before(3 * MIB).is_err() && stream.first_kept() == MIB);
    std::fs::create_dir(&mounted).unwrap();
    stream.remove_before(3 * MIB + 5).unwrap();
    store.sync().unwrap();
    assert!(disk_space(directory.path()) < MIB + MIB / 8);

    let stream = Store::open(directory.path()).unwrap().stream("a");
    assert_eq!(stream.first_readable(), MIB);
    assert!(read(&stream, MIB).unwrap() == content[MIB as usize..]);
    assert_eq!(read(&stream, MIB - 1).unwrap_err().kind(), ErrorKind::NotFound);
    std::fs::rename(&mounted, away).unwrap();
    assert!(stream.is_archive_missing() && stream.first_readable() == 3 * MIB);
}

#[test]
fn a_draft_replaces_a_stream_only_once_adopted_and_synced_and_leaks_no_space() {
    let (directory, old, new) = (tempdir().unwrap(), bytes(1, MIB), bytes(2, MIB));
    for is_adopted in [false, true] {
        let store = Store::open(directory.path()).unwrap();
        let (reader, draft) = (store.stream("a"), store.draft());
        reader.write(&old, 0).unwrap();
        draft.stream("a").write(&new, 0).unwrap();
        if is_adopted {
            store.adopt(&draft, "a");
        }
        store.sync().unwrap();
        assert!(read(&reader, 0).unwrap() == old);
        let found = read(&Store::open(directory.path()).unwrap().stream("a"), 0).unwrap();
        assert!(found == *if is_adopted { &new } else { &old });
        assert!(disk_space(directory.path()) < MIB + MIB / 8);
    }
}

/// Writes a file of release 0.6.0 with its checksums, which are seeded with the block's number.
fn write_old_file(directory: &Path, name: &str, content: &[u8]) -> Checksums {
    let sum = |(number, block): (u32, &[u8; 4_096])| {
        let mut hasher = crc32fast::Hasher::new_with_initial(number);
        hasher.update(block);
        hasher.finalize().to_le_bytes()
    };
    let sums: Vec<u8> = (0..).zip(content.as_chunks().0).flat_map(sum).collect();
    std::fs::write(directory.join(name), content).unwrap();
    std::fs::write(directory.join(format!("crc1-{name}")), sums).unwrap();
    let scratch = tempdir().unwrap();
    Checksums::default().append(&Store::open(scratch.path()).unwrap().stream(name), content).unwrap()
}

#[test]
fn old_files_are_imported_with_their_archive_after_a_kill_and_after_a_rollback() {
    let (directory, content) = (tempdir().unwrap(), bytes(1, 3 * MIB + 100));
    let (path, file) = (directory.path(), directory.path().join("ledger-1"));
    let checksums = write_old_file(path, "ledger-1", &content[..2 * MIB as usize + 50]);
    archived::remove_beginning(&file, MIB / 2).unwrap();
    std::fs::create_dir(path.join(archived::ARCHIVE)).unwrap();
    archived::remove_beginning(&file, MIB).unwrap();
    let import = |state| {
        let store = Store::open(path).unwrap();
        migration::import(&store, state, |_| true).map(|has_files| (store, has_files))
    };
    let assert_whole = |store: &Store, checksums: Checksums| {
        let stream = checked(store, "ledger-1", checksums);
        assert_eq!(stream.checked_range(), MIB / 2..checksums.end);
        assert!(
            stream.read(stream.checked_range()).unwrap() == content[MIB as usize / 2..checksums.end as usize]
        );
    };

    // A directory in the place of the catalog's temporary file ends the migration where a kill would hurt most.
    let before = std::fs::read(&file).unwrap();
    std::fs::create_dir(path.join("catalog1-new")).unwrap();
    assert!(import("first").is_err());
    std::fs::remove_dir(path.join("catalog1-new")).unwrap();
    assert_whole(&import("first").unwrap().0, checksums);
    assert!(std::fs::read(&file).unwrap() == before, "the old release still finds its file");

    let checksums = write_old_file(path, "ledger-1", &content);
    archived::remove_beginning(&file, MIB).unwrap();
    let (store, has_files) = import("after a rollback").unwrap();
    assert!(has_files);
    migration::remove_files(&store).unwrap();
    let (store, has_files) = import("after a rollback").unwrap();
    assert!(!has_files && !archived::path_of(&file).exists());
    assert_whole(&store, checksums);
}
