//! The FIX thread's copy of the public market. Snapshots are made from it, so no request reaches the
//! publishing thread.

use super::updates::{Level, Status, Update, Updates};
use exchange_messages::terms::Side;
use exchange_messages::{InstrumentId, Price, Symbol};
use market::{Trade, TradeStatus};
use std::collections::BTreeMap;
use wire::Nanos;

/// The order of per-side arrays: bids at index 0, offers at index 1.
pub(super) const SIDES: [Side; 2] = [Side::Buy, Side::Sell];

/// A key that sorts the best price first.
pub(super) fn rank(side: Side, price: Price) -> i64 {
    if side == Side::Buy { -price.0 } else { price.0 }
}

/// One instrument's trading status, price levels and last trade.
#[derive(Clone, Debug)]
pub(super) struct Book {
    pub(super) status: Status,
    /// When the status last changed, as far as this process has seen it.
    pub(super) status_at: Nanos,
    /// The bid and offer levels, keyed by [`rank`] so that the best price comes first.
    pub(super) sides: [BTreeMap<i64, Level>; 2],
    pub(super) last_trade: Option<Trade>,
}

/// What has changed in one instrument.
#[derive(Debug, Default)]
pub(super) struct BookChanges {
    /// The previous value of each modified level, keyed by [`rank`]. `None` means that the level did not
    /// exist.
    pub(super) before: [BTreeMap<i64, Option<Level>>; 2],
    pub(super) trades: Vec<Trade>,
    pub(super) has_new_status: bool,
    /// The symbol of the contract, if it was removed.
    pub(super) removed: Option<Symbol>,
}

/// What has changed since members were last informed.
#[derive(Debug, Default)]
pub struct Changes {
    /// Whether updates were dropped, leaving subscribers with an incomplete view.
    pub(super) has_gap: bool,
    pub(super) books: BTreeMap<InstrumentId, BookChanges>,
}

/// All instruments, with their levels and last trades.
#[derive(Debug, Default)]
pub struct PublicBooks {
    books: BTreeMap<InstrumentId, Book>,
    by_symbol: BTreeMap<Vec<u8>, InstrumentId>,
    /// False until the publisher has caught up.
    is_current: bool,
}

impl PublicBooks {
    /// Applies `updates` and passes the accumulated changes to `inform`. Each status change is flushed
    /// immediately, so that it stays in order with the trades around it.
    pub fn apply(&mut self, updates: Updates, mut inform: impl FnMut(&Self, &Changes)) {
        if updates.is_whole {
            *self = Self { is_current: true, ..Self::default() };
            inform(self, &Changes { has_gap: true, ..Changes::default() });
        }
        let mut changes = Changes::default();
        for (id, update) in updates.list {
            let changed = changes.books.entry(id).or_default();
            self.apply_one(id, update, changed);
            if changed.has_new_status {
                inform(self, &std::mem::take(&mut changes));
            }
        }
        inform(self, &changes);
    }

    fn apply_one(&mut self, id: InstrumentId, update: Update, changes: &mut BookChanges) {
        let Some(book) = self.books.get_mut(&id) else {
            if let Update::Status(status, status_at) = update {
                self.by_symbol.insert(status.symbol.as_bytes().to_vec(), id);
                self.books
                    .insert(id, Book { status, status_at, sides: Default::default(), last_trade: None });
            }
            return;
        };
        match update {
            Update::Status(status, _) if status == book.status => {}
            Update::Status(status, at) => {
                (book.status, book.status_at, changes.has_new_status) = (status, at, true);
            }
            Update::Level(side, level) => book.set(side, level, changes),
            Update::Book(sides) => {
                for (at, levels) in sides.into_iter().enumerate() {
                    for (rank, level) in std::mem::take(&mut book.sides[at]) {
                        changes.before[at].entry(rank).or_insert(Some(level));
                    }
                    levels.into_iter().for_each(|level| book.set(SIDES[at], level, changes));
                }
            }
            Update::Trade(trade) => {
                changes.trades.push(trade);
                if trade.standing == TradeStatus::Done {
                    book.last_trade = Some(trade);
                }
            }
            Update::LastTrade(trade) => book.last_trade = trade,
            Update::Removed => {
                let symbol = book.status.symbol;
                self.by_symbol.remove(symbol.as_bytes());
                self.books.remove(&id);
                changes.removed = Some(symbol);
            }
        }
    }

    pub(super) fn is_current(&self) -> bool {
        self.is_current
    }

    pub(super) fn get(&self, id: InstrumentId) -> Option<&Book> {
        self.books.get(&id)
    }

    pub(super) fn find(&self, symbol: &[u8]) -> Option<(InstrumentId, &Book)> {
        let id = *self.by_symbol.get(symbol)?;
        Some((id, self.get(id)?))
    }
}

impl Book {
    fn set(&mut self, side: Side, level: Level, changes: &mut BookChanges) {
        let (at, rank) = (usize::from(side == Side::Sell), rank(side, level.price));
        let before =
            if level.orders == 0 { self.sides[at].remove(&rank) } else { self.sides[at].insert(rank, level) };
        changes.before[at].entry(rank).or_insert(before);
    }
}
