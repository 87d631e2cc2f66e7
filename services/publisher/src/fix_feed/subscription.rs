//! Tracks one subscriber's view of one book, and computes the refresh to send after a change.

use super::books::{Book, BookChanges, SIDES, rank};
use super::messages::{Entry, UpdateAction};
use super::requests::Scope;
use super::updates::Level;
use exchange_messages::terms::Side;
use market::Trade;

/// One member's subscription to one instrument.
#[derive(Debug)]
pub(super) struct Subscription {
    /// MDReqID(262).
    pub(super) id: Vec<u8>,
    pub(super) scope: Scope,
    /// The levels last sent to the subscriber, best first. Empty for a full-book subscription, which is
    /// diffed against `BookChanges::before` instead.
    levels: [Vec<Level>; 2],
    last_trade: Option<Trade>,
}

/// What a subscriber must be sent.
pub(super) enum Refresh {
    /// A snapshot.
    Full,
    /// An incremental refresh with these entries. Nothing is sent if there are none.
    Incremental(Vec<Entry>),
}

impl Scope {
    /// The requested levels of side `at` (0 for bids, 1 for offers), best first.
    pub(super) fn levels<'a>(
        &self,
        book: &'a Book,
        at: usize,
    ) -> impl ExactSizeIterator<Item = Level> + use<'a> {
        let depth = if self.sides[at] { self.depth.unwrap_or(usize::MAX) } else { 0 };
        book.sides[at].values().copied().take(depth)
    }
}

impl Subscription {
    /// Creates a subscription for a member that has just been sent a snapshot of `book`.
    pub(super) fn new(id: Vec<u8>, scope: Scope, book: &Book) -> Self {
        let levels = [0, 1].map(|at| scope.depth.map_or_else(Vec::new, |_| scope.levels(book, at).collect()));
        Self { id, scope, levels, last_trade: book.last_trade }
    }

    /// Computes the refresh that brings the subscriber up to date with `changes`, and records it as sent.
    pub(super) fn refresh(&mut self, book: &Book, changes: &BookChanges) -> Refresh {
        let scope = self.scope;
        let trades = changes.trades.iter().filter(|_| scope.trades && scope.is_incremental);
        let mut entries: Vec<_> = trades.copied().map(Entry::Trade).collect();
        // Deletions come first, so that a book that is applied entry by entry neither crosses nor exceeds its
        // depth.
        let mut others = Vec::new();
        for (at, side) in SIDES.into_iter().enumerate() {
            let touched = &changes.before[at];
            if !scope.sides[at] || touched.is_empty() {
                continue;
            }
            if scope.depth.is_some() {
                let before = std::mem::replace(&mut self.levels[at], scope.levels(book, at).collect());
                compare(side, &before, &self.levels[at], &mut entries, &mut others);
            } else {
                let before: Vec<_> = touched.values().flatten().copied().collect();
                let now: Vec<_> =
                    touched.keys().filter_map(|rank| book.sides[at].get(rank)).copied().collect();
                compare(side, &before, &now, &mut entries, &mut others);
            }
        }
        entries.append(&mut others);
        let has_new_trade = std::mem::replace(&mut self.last_trade, book.last_trade) != book.last_trade;
        if !scope.is_incremental && (!entries.is_empty() || scope.trades && has_new_trade) {
            Refresh::Full
        } else {
            Refresh::Incremental(entries)
        }
    }
}

/// Appends the entries that turn one list of levels into another. Both have the best level first.
fn compare(side: Side, before: &[Level], now: &[Level], deletions: &mut Vec<Entry>, others: &mut Vec<Entry>) {
    let find = |levels: &[Level], level: &Level| {
        let at = levels.binary_search_by_key(&rank(side, level.price), |other| rank(side, other.price));
        at.ok().map(|at| levels[at])
    };
    let gone = before.iter().filter(|level| find(now, level).is_none());
    deletions.extend(gone.map(|level| Entry::Level(UpdateAction::Delete, side, *level)));
    for level in now {
        match find(before, level) {
            None => others.push(Entry::Level(UpdateAction::New, side, *level)),
            Some(was) if was != *level => others.push(Entry::Level(UpdateAction::Change, side, *level)),
            Some(_) => {}
        }
    }
}
