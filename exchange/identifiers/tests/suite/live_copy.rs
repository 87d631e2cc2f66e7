//! An index is copied again and again while it is written. No copy lacks an id.

use crate::history;
use crate::history::History;
use identifiers::{
    CopiedIndex, CopyError, Directory, IdLookup, IdReader, IndexLimits, OrderIds, PublishedIds, copy_index,
};
use proptest::prelude::*;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use wire::{Event, Outbound, Seq};

const CLUSTER: u64 = 7;
/// So small that files are merged and removed all the time.
const LIMITS: IndexLimits = IndexLimits { recent_ids: 6, waiting_tables: 3, filter_bytes: 1 << 16 };

fn open(path: &Path, published: PublishedIds<identifiers::DiskFile>) -> OrderIds<Directory> {
    OrderIds::open(Directory::open(path).unwrap(), CLUSTER, [1, 2], LIMITS, published).unwrap()
}

fn apply_missing(ids: &mut OrderIds<Directory>, history: &History) {
    while let Some(bytes) = history.events.get(ids.applied().last.0 as usize) {
        ids.handle_event(&Event::read(bytes).unwrap()).unwrap();
    }
}

/// Opens a copy as a gateway does, applies the events behind it, and compares all ids.
fn check(path: &Path, copied: &CopiedIndex, history: &History) {
    let published = PublishedIds::default();
    let mut ids = open(path, published.clone());
    assert_eq!((ids.applied(), ids.size().ids), (copied.applied, copied.ids), "the copy is used as it is");
    apply_missing(&mut ids, history);
    let mut reader = IdReader::new(published);
    assert!(reader.refresh() > Some(Seq(0)));
    for (owner, id) in history::all_ids() {
        let found = loop {
            match reader.find(owner, id) {
                IdLookup::Loading => std::thread::yield_now(),
                IdLookup::Used(command) => break Some(command),
                IdLookup::Unused => break None,
                IdLookup::Unreadable => panic!("the copy of a block is damaged"),
            }
        };
        assert_eq!(found, history.used.get(&(owner, id)).copied(), "{id} of {owner:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4, ..ProptestConfig::default() })]

    #[test]
    fn a_copy_of_an_index_that_is_written_has_every_id(
        steps in prop::collection::vec(history::step(), 150..250),
    ) {
        let directory = tempfile::tempdir().unwrap();
        let (source, is_over) = (directory.path().join("ids"), AtomicBool::new(false));
        let mut history = History::default();
        let mut ids = open(&source, PublishedIds::default());
        let copies: Vec<(PathBuf, CopiedIndex)> = std::thread::scope(|scope| {
            let copier = scope.spawn(|| {
                let mut copies = Vec::new();
                while !is_over.load(Ordering::Acquire) || copies.is_empty() {
                    let copy = directory.path().join(format!("copy-{}", copies.len()));
                    match copy_index(&source, &copy) {
                        Ok(copied) => copies.push((copy, copied)),
                        Err(CopyError::NoIndex(_) | CopyError::Changing(_)) => std::thread::yield_now(),
                        Err(error) => panic!("{error}"),
                    }
                }
                copies
            });
            for (number, step) in steps.iter().enumerate() {
                history.apply(step);
                apply_missing(&mut ids, &history);
                ids.write(5).unwrap();
                if number % 5 == 0 {
                    ids.write_state().unwrap();
                }
            }
            is_over.store(true, Ordering::Release);
            copier.join().unwrap()
        });
        for (path, copied) in &copies {
            check(path, copied, &history);
        }
    }
}

#[test]
fn an_index_is_copied_only_into_an_empty_directory_that_no_gateway_uses() {
    let directory = tempfile::tempdir().unwrap();
    let [source, target] = ["ids", "copy"].map(|name| directory.path().join(name));
    assert!(matches!(copy_index(&source, &target), Err(CopyError::NoIndex(_))));
    let mut ids = open(&source, PublishedIds::default());
    ids.write_state().unwrap();
    let gateway = Directory::open(&target).unwrap();
    assert!(matches!(copy_index(&source, &target), Err(CopyError::InUse(_))));
    drop(gateway);
    assert_eq!(copy_index(&source, &target).unwrap().applied.last, Outbound(0));
    assert!(matches!(copy_index(&source, &target), Err(CopyError::NotEmpty(_))));
    assert!(matches!(copy_index(&source, &source), Err(CopyError::InUse(_))));
}
