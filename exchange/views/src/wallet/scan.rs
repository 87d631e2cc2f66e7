//! Visits the balances of many accounts as they are at one position of the log, without holding up events.
//!
//! A scan holds the state's lock only for a slice of the accounts at a time. Between slices, events change
//! balances that it has already visited. They are recorded while a scan runs, and the next slice visits them
//! first. After the last slice, the visitor has therefore seen every balance as it is at that moment.

use super::Accounts;
use crate::state::ExchangeState;
use exchange_messages::{AccountId, CurrencyId, ParticipantId};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

/// The number of accounts in a slice, which takes about 0.1 ms.
const SLICE: usize = 1_024;

/// A change of an account's available and reserved money together. A balance that a scan visits for the first time
/// was zero before.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    /// The account.
    pub account: AccountId,
    /// The currency.
    pub currency: CurrencyId,
    /// The total before the change.
    pub before: i128,
    /// The total after it.
    pub after: i128,
}

/// The changes since a running scan's last slice.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// Only one scan runs at a time.
    turn: Mutex<()>,
    /// The state's lock orders this flag against the events that must see it.
    are_wanted: AtomicBool,
    recorded: Mutex<Vec<Change>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Changes {
    pub(super) fn are_wanted(&self) -> bool {
        self.are_wanted.load(Ordering::Relaxed)
    }

    pub(super) fn push(&self, change: Change) {
        lock(&self.recorded).push(change);
    }
}

/// A scan in progress.
pub(super) struct Scan<'a> {
    changes: &'a Changes,
    _turn: MutexGuard<'a, ()>,
    owner: Option<ParticipantId>,
    visited: usize,
    last: Option<AccountId>,
}

impl<'a> Scan<'a> {
    /// Waits for other scans to end. The caller must not hold the state's lock.
    pub(super) fn begin(changes: &'a Changes, owner: Option<ParticipantId>) -> Self {
        let scan = Self { changes, _turn: lock(&changes.turn), owner, visited: 0, last: None };
        changes.are_wanted.store(true, Ordering::Relaxed);
        scan
    }

    /// Visits the changes and up to `count` further accounts. Returns whether those were the last.
    pub(super) fn advance(
        &mut self,
        accounts: &Accounts,
        count: usize,
        visit: &mut impl FnMut(Change),
    ) -> bool {
        let is_visited = |change: &Change| {
            Some(change.account) <= self.last
                && self.owner.is_none_or(|owner| accounts.owner_of(change.account) == Some(owner))
        };
        lock(&self.changes.recorded).drain(..).filter(is_visited).for_each(&mut *visit);
        let end = self.visited + count;
        for account in accounts.in_order(self.owner, self.visited).take(count) {
            accounts
                .totals_of(account)
                .for_each(|(currency, after)| visit(Change { account, currency, before: 0, after }));
            (self.visited, self.last) = (self.visited + 1, Some(account));
        }
        self.visited < end
    }
}

impl Drop for Scan<'_> {
    fn drop(&mut self) {
        self.changes.are_wanted.store(false, Ordering::Relaxed);
        *lock(&self.changes.recorded) = Vec::new();
    }
}

/// Folds the balances of the client-opened accounts of `owner`, or of everybody, into what `begin` returns. `finish` gets that with
/// the state that they describe, and the number of accounts. It blocks for up to a second.
pub fn scan<S, T>(
    state: &RwLock<ExchangeState>,
    owner: Option<ParticipantId>,
    begin: impl Fn() -> S,
    visit: impl Fn(&mut S, &ExchangeState, Change),
    finish: impl FnOnce(S, &ExchangeState, usize) -> T,
) -> T {
    let read = || state.read().unwrap_or_else(PoisonError::into_inner);
    // It starts over only if the node replaces its whole state.
    loop {
        let changes = Arc::clone(&read().wallet.accounts.changes);
        let (mut scan, mut sums) = (Scan::begin(&changes, owner), begin());
        while let Some(state) =
            Some(read()).filter(|state| Arc::ptr_eq(&state.wallet.accounts.changes, &changes))
        {
            if scan.advance(&state.wallet.accounts, SLICE, &mut |change| visit(&mut sums, &state, change)) {
                return finish(sums, &state, scan.visited);
            }
            drop(state);
            // On a busy machine, the thread that applies events may be waiting for this core.
            std::thread::yield_now();
        }
    }
}
