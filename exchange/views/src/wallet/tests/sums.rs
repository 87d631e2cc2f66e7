//! Sums over all accounts.

use super::super::scan::Scan;
use super::*;
use crate::state::ExchangeState;
use crate::trial_balance::trial_balance_of;
use std::sync::{Arc, RwLock};

#[test]
fn a_scan_ends_with_the_balances_of_its_last_moment_although_money_moves_between_its_slices() {
    let directory = tempfile::tempdir().unwrap();
    let mut story = story(200, directory.path());
    let changes = Arc::clone(&story.wallet.accounts.changes);
    for owner in [None, Some(ParticipantId(1))] {
        let (mut scan, mut found) = (Scan::begin(&changes, owner), BTreeMap::<_, i128>::new());
        let mut visit = |change: Change| {
            *found.entry((change.account.0, change.currency.0)).or_default() += change.after - change.before;
        };
        while !scan.advance(&story.wallet.accounts, 1, &mut visit) {
            story.transfer((FIRST, FIRST + 3), 1, 7, TransferMode::Immediate);
            story.transfer((FIRST + 2, FIRST + 1), 2, 5, TransferMode::Immediate);
            story.transfer((FIRST, FIRST + 1), 1, 3, TransferMode::Hold);
        }
        assert_eq!(
            found,
            story.balances.iter().map(|(key, (available, withheld))| (*key, available + withheld)).collect()
        );
    }
    assert!(!changes.are_wanted());
}

#[test]
fn a_one_sided_entry_makes_the_trial_balance_fail() {
    let directory = tempfile::tempdir().unwrap();
    let mut story = story(200, directory.path());
    let is_balanced = |story: &Story| {
        let state =
            ExchangeState { wallet: story.wallet.clone(), ..ExchangeState::new(&market::Limits::default()) };
        trial_balance_of(&RwLock::new(state), &[], true).0.is_balanced()
    };
    assert!(is_balanced(&story));
    // The next event reports a balance that no transfer explains.
    story.change(FIRST, 1, 1, 0);
    story.transfer((FIRST, FIRST + 1), 1, 5, TransferMode::Immediate);
    assert!(!is_balanced(&story));
}
