//! Whatever happens to a file of the history, no answer is wrong, and a rebuild repairs it.

use super::restarts::{OWNERS, apply, contents, events, postings, replayed, restored};
use super::*;
use crate::state::ExchangeState;
use std::path::Path;
use std::sync::RwLock;
use tempfile::tempdir;

const PAGE: usize = 4_096;

/// Damages one file. Returns whether that is limited to one page of it.
fn damage(directory: &Path, random: &mut SmallRng) -> bool {
    let mut files: Vec<_> = directory.read_dir().unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    let path = &files[random.random_range(0..files.len())];
    let mut bytes = std::fs::read(path).unwrap();
    let (at, kind) = (random.random_range(0..bytes.len()), random.random_range(0..8));
    match kind {
        0..3 => bytes[at] ^= 1 << random.random_range(0..8),
        3..6 => bytes[at / PAGE * PAGE..].iter_mut().take(PAGE).for_each(|byte| *byte = 0),
        6 => bytes.truncate(at),
        _ => return std::fs::remove_file(path).map(|()| false).unwrap(),
    }
    std::fs::write(path, bytes).unwrap();
    // One page of checksums covers a thousand.
    kind < 3 || kind < 6 && !path.to_str().unwrap().contains("crc1-")
}

/// Looks up every posting by its number, and every request by its id. Returns how many postings cannot be read.
fn compare(state: &ExchangeState, expected: &ExchangeState) -> usize {
    let mut unreadable = 0;
    for owner in OWNERS {
        let [log, whole] =
            [state, expected].map(|state| state.history.log::<Posting>(LogKey::Postings(owner)));
        for (number, posting) in (0..).zip(postings(expected, owner).unwrap()) {
            unreadable +=
                usize::from(log.require(number).inspect(|found| assert_eq!(*found, posting)).is_err());
            let search =
                |state: &ExchangeState| state.wallet.transfers.search(owner, IdKind::Request, posting.id);
            if let Ok(found) = search(state).find(&log) {
                assert_eq!(found, search(expected).find(&whole).unwrap());
            }
        }
    }
    unreadable
}

#[test]
fn damage_gives_errors_in_its_range_only_and_is_found_and_repaired() {
    let events = events();
    let ((expected, _files), mut repairs) = (replayed(&events), 0);
    for seed in 0..24 {
        let (mut random, at) = (SmallRng::seed_from_u64(seed), events.len() - 50);
        let (mut state, directory) = replayed(&events[..at]);
        let is_one_page = damage(directory.path(), &mut random);
        if random.random() {
            let mut checkpoint = Vec::new();
            state.save(&mut checkpoint);
            state = restored(&checkpoint, directory.path());
        }
        apply(&mut state, &events[at..]);
        let state = RwLock::new(state);
        crate::scrubber::check_all(&state, &mut |_| true);
        let mut state = state.into_inner().unwrap();
        let is_found = state.needs_rebuild();

        let unreadable = compare(&state, &expected);
        assert!(is_found || unreadable == 0, "seed {seed}: only a reader has found it");
        assert!(!is_one_page || unreadable <= PAGE / size_of::<Posting>() + 2, "seed {seed}: {unreadable}");
        repairs += usize::from(is_found);

        let second = tempdir().unwrap();
        let mut rebuilt = state.for_rebuild(&market::Limits::default(), second.path().into());
        apply(&mut rebuilt, &events);
        state.take_history(rebuilt).unwrap();
        assert_eq!(contents(&state), contents(&expected), "seed {seed}");
        assert!(compare(&state, &expected) == 0 && !state.needs_rebuild(), "seed {seed}");
    }
    assert!(repairs >= 20, "{repairs}");
}

#[test]
fn postings_are_removed_only_by_their_own_limit_and_then_are_neither_denied_nor_damage() {
    use crate::history::{RemovedHistory, Retention, remove_before};
    let events = events();
    let (mut state, directory) = replayed(&events);
    let all = postings(&state, OWNERS[0]).unwrap();
    let (first, last) = (all[0], all[all.len() - 1]);
    remove_before(directory.path(), Retention::History, last.at).unwrap();
    assert_eq!(postings(&state, OWNERS[0]).unwrap(), all);

    state.history.trims_postings = true;
    remove_before(directory.path(), Retention::Postings, last.at).unwrap();
    let log = state.history.log::<Posting>(LogKey::Postings(OWNERS[0]));
    let found = state.wallet.transfers.search(OWNERS[0], IdKind::Request, first.id).find(&log);
    assert!(found.as_ref().is_err_and(RemovedHistory::is_cause_of), "{found:?}");
    assert_eq!(log.require(all.len() as u64 - 1).unwrap(), last);
    let state = RwLock::new(state);
    crate::scrubber::check_all(&state, &mut |_| true);
    assert!(!state.into_inner().unwrap().needs_rebuild());
}
