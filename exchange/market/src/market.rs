//! Combines books, recent trades and candles into one view, and reports what each event changes.

use crate::candles::{Candles, ClosedCandle};
use crate::trades::{RecentTrades, Trade, TradeStatus};
use exchange_messages::contracts::ContractState;
use exchange_messages::event::TradeSide;
use exchange_messages::terms::Side;
use exchange_messages::{EventData, ExchangeEvent, InstrumentId};
use follower::View;
use orders::{Books, Inconsistent, LevelView, Touched};
use wire::Event;

/// The capacity of a [`Market`].
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The limits of the books.
    pub books: orders::Limits,
    /// The number of recent trades that are kept.
    pub trades: usize,
    /// How many candles are kept in memory for each instrument and resolution.
    pub candles: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { books: orders::Limits::default(), trades: 1 << 16, candles: 512 }
    }
}

/// What an event changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// The change in the books.
    pub touched: Touched,
    /// The trade that was executed, corrected or busted.
    pub trade: Option<Trade>,
}

/// The contract that this event removes, if any. Its id is never used again, so state that is kept under it can go.
#[inline]
#[must_use]
pub fn removed_contract(event: &Event<'_>) -> Option<InstrumentId> {
    let changed: &exchange_messages::event::ContractChanged = event.body()?;
    (changed.contract.state == ContractState::Removed).then_some(changed.instrument)
}

/// The best levels of a book.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Depth {
    /// Best first.
    pub bids: Vec<LevelView>,
    /// Best first.
    pub asks: Vec<LevelView>,
}

/// Books, trades and candles.
#[derive(Clone, Debug)]
pub struct Market {
    pub(crate) books: Books,
    pub(crate) trades: RecentTrades,
    pub(crate) candles: Candles,
}

impl Market {
    /// Creates the state before event 1.
    #[must_use]
    pub fn new(limits: &Limits) -> Self {
        Self {
            books: Books::new(&limits.books),
            trades: RecentTrades::new(limits.trades),
            candles: Candles::new(limits.candles),
        }
    }

    /// Applies the next event and returns what it changed. Candles that are evicted from memory are passed to
    /// `closed`, as are all those of a contract that the event removes. After an error nothing has changed.
    ///
    /// # Errors
    /// The event contradicts earlier ones.
    pub fn apply(
        &mut self,
        event: &Event<'_>,
        closed: &mut dyn FnMut(ClosedCandle),
    ) -> Result<Change, Inconsistent> {
        let touched = self.books.apply(event)?;
        let header = event.header();
        if header.copied().is_some() {
            return Ok(Change { touched, trade: None });
        }
        let trade = match event.data() {
            Ok(EventData::Filled(body)) => {
                let trade = self.trades.fill(header.timestamp, body);
                if let Some(Trade { instrument, at, price, qty, .. }) = trade {
                    self.candles.note(instrument, at, price, qty, closed);
                }
                trade
            }
            Ok(EventData::TradeBusted(body)) => self.trades.change(&body.trade, TradeStatus::Busted),
            Ok(EventData::TradeCorrected(body)) => self.trades.change(&body.trade, TradeStatus::Corrected),
            _ => {
                if let Some(instrument) = removed_contract(event) {
                    self.candles.close_all(instrument, closed);
                }
                None
            }
        };
        Ok(Change { touched, trade })
    }

    /// Returns the trade that this event busts or corrects, if it is too old to be among the recent trades
    /// and is therefore missing from [`Change::trade`]. The result has the event's timestamp and no taker
    /// side.
    #[must_use]
    pub fn change_of_old_trade(&self, event: &Event<'_>) -> Option<Trade> {
        let (side, standing) = match event.data() {
            Ok(EventData::TradeBusted(body)) => (body.trade, TradeStatus::Busted),
            Ok(EventData::TradeCorrected(body)) => (body.trade, TradeStatus::Corrected),
            _ => return None,
        };
        let (header, TradeSide { trade, instrument, price, qty, .. }) = (event.header(), side);
        let is_old = self.trades.trades.front().is_none_or(|oldest| trade < oldest.trade);
        // Each side of the trade gets its own event. Use only the buyer's, to report the change once.
        (is_old && side.side == Side::Buy && header.copied().is_none()).then_some(Trade {
            trade,
            instrument,
            at: header.timestamp,
            price,
            qty,
            taker: None,
            standing,
        })
    }

    /// The best levels of a book.
    #[must_use]
    pub fn depth(&self, instrument: InstrumentId, levels: usize) -> Depth {
        let side = |side| self.books.levels(instrument, side).take(levels).collect();
        Depth { bids: side(Side::Buy), asks: side(Side::Sell) }
    }

    /// The books, order by order, and the instruments.
    #[must_use]
    pub fn books(&self) -> &Books {
        &self.books
    }

    /// The last trades.
    #[must_use]
    pub fn recent_trades(&self) -> &RecentTrades {
        &self.trades
    }

    /// The latest candles.
    #[must_use]
    pub fn candles(&self) -> &Candles {
        &self.candles
    }
}

impl View for Market {
    type Error = Inconsistent;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Inconsistent> {
        self.apply(event, &mut |_| {}).map(|_| ())
    }

    fn reads_compact_events(&self) -> bool {
        true
    }
}
