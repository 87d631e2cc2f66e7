//! Whatever happens to a file of the history, no answer is wrong, and a rebuild repairs it.

use super::restarts::{OWNERS, apply, checkpoint_of, contents, events, postings, replayed, restored};
use super::*;
use crate::state::ExchangeState;
use std::path::Path;
use std::sync::RwLock;

const PAGE: usize = 4_096;

/// Damages one file. Returns whether that is limited to one page of it.
fn damage(directory: &Path, random: &mut SmallRng) -> bool {
    let path = &directory.join(if random.random_ratio(1, 4) { "sums-0" } else { "blocks-0" });
    let mut bytes = std::fs::read(path).unwrap();
    // Much of the file is holes.
    let used: Vec<_> = (0..bytes.len()).filter(|at| bytes[*at] != 0).collect();
    let (at, kind) = (used[random.random_range(0..used.len())], random.random_range(0..8));
    match kind {
        0..3 => bytes[at] ^= 1 << random.random_range(0..8),
        3..6 => bytes[at / PAGE * PAGE..].iter_mut().take(PAGE).for_each(|byte| *byte = 0),
        6 => bytes.truncate(at),
        _ => return std::fs::remove_file(path).map(|()| false).unwrap(),
    }
    std::fs::write(path, bytes).unwrap();
    // One page of checksums covers a thousand.
    kind < 3 || kind < 6 && !path.to_str().unwrap().contains("sums-")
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
        let checkpoint = checkpoint_of(&state);
        let is_one_page = damage(directory.path(), &mut random);
        // A running node does not notice that an open file is deleted.
        if random.random() || !is_one_page {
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

        let mut rebuilt =
            state.for_rebuild(&market::Limits::default(), state.history.store().unwrap().draft());
        apply(&mut rebuilt, &events);
        state.take_history(rebuilt).unwrap();
        assert_eq!(contents(&state), contents(&expected), "seed {seed}");
        assert!(compare(&state, &expected) == 0 && !state.needs_rebuild(), "seed {seed}");
    }
    assert!(repairs >= 20, "{repairs}");
}

#[test]
fn removed_postings_are_neither_denied_nor_damage() {
    use crate::history::RemovedHistory;
    let ((state, _files), key) = (replayed(&events()), LogKey::Postings(OWNERS[0]));
    let all = postings(&state, OWNERS[0]).unwrap();
    let (first, last) = (all[0], all[all.len() - 1]);
    key.remove_before(&state.history.stream(key).unwrap(), last.at, last.at).unwrap();
    state.history.store().unwrap().sync().unwrap();
    let log = state.history.log::<Posting>(LogKey::Postings(OWNERS[0]));
    let found = state.wallet.transfers.search(OWNERS[0], IdKind::Request, first.id).find(&log);
    assert!(found.as_ref().is_err_and(RemovedHistory::is_cause_of), "{found:?}");
    assert_eq!(log.require(all.len() as u64 - 1).unwrap(), last);
    let state = RwLock::new(state);
    crate::scrubber::check_all(&state, &mut |_| true);
    assert!(!state.into_inner().unwrap().needs_rebuild());
}
