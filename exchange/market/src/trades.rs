//! The recent trades of the exchange, with their later corrections.

use exchange_messages::event::{Filled, Liquidity, TradeSide};
use exchange_messages::terms::Side;
use exchange_messages::{InstrumentId, Price, Qty, TradeId};
use std::collections::VecDeque;
use wire::Nanos;

/// The state of a trade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TradeStatus {
    /// As executed.
    Done,
    /// Price or quantity were corrected; the trade has the new values.
    Corrected,
    /// Cancelled.
    Busted,
}

/// A trade, without its parties.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trade {
    /// The trade id. Trade ids have no gaps.
    pub trade: TradeId,
    /// The instrument.
    pub instrument: InstrumentId,
    /// The timestamp of the command that caused the trade.
    pub at: Nanos,
    /// The price.
    pub price: Price,
    /// The quantity.
    pub qty: Qty,
    /// The side of the incoming order; `None` in an auction.
    pub taker: Option<Side>,
    /// Whether it was corrected or busted.
    pub standing: TradeStatus,
}

/// A ring buffer of the most recent trades across all instruments.
#[derive(Clone, Debug)]
pub struct RecentTrades {
    /// Oldest first. Trade ids are consecutive, so a trade's index follows from its id.
    pub(crate) trades: VecDeque<Trade>,
    pub(crate) capacity: usize,
    pub(crate) last: TradeId,
}

impl RecentTrades {
    /// Allocates memory for `capacity` trades.
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        let capacity = capacity.max(1);
        Self { trades: VecDeque::with_capacity(capacity), capacity, last: TradeId(0) }
    }

    /// Records a fill. A trade has one fill event per side: the first returns the trade, and the second
    /// returns `None`.
    pub fn fill(&mut self, at: Nanos, body: &Filled) -> Option<Trade> {
        if { body.trade } <= self.last {
            return None;
        }
        let terms = body.order.terms;
        let taker = match body.liquidity {
            Liquidity::Taker => Some(terms.side),
            Liquidity::Maker => Some(terms.side.opposite()),
            Liquidity::Auction => None,
        };
        let trade = Trade {
            trade: body.trade,
            instrument: terms.instrument,
            at,
            price: body.last_price,
            qty: body.last_qty,
            taker,
            standing: TradeStatus::Done,
        };
        if self.trades.len() == self.capacity {
            self.trades.pop_front();
        }
        self.trades.push_back(trade);
        self.last = trade.trade;
        Some(trade)
    }

    /// Records a bust or correction, and returns the trade if it is still kept and has changed. Each side
    /// gets its own event, so the second one returns `None`.
    pub fn change(&mut self, side: &TradeSide, new_status: TradeStatus) -> Option<Trade> {
        let first = self.trades.front()?.trade;
        let place = usize::try_from({ side.trade }.0.checked_sub(first.0)?).ok()?;
        let trade = self.trades.get_mut(place)?;
        let changed = Trade { price: side.price, qty: side.qty, standing: new_status, ..*trade };
        (std::mem::replace(trade, changed) != changed).then_some(changed)
    }

    /// The last trades of the exchange, the newest first.
    pub fn newest(&self) -> impl Iterator<Item = &Trade> {
        self.trades.iter().rev()
    }

    /// The last trades of an instrument, the newest first.
    pub fn of(&self, instrument: InstrumentId) -> impl Iterator<Item = &Trade> {
        self.newest().filter(move |trade| trade.instrument == instrument)
    }

    /// The last trade id; 0 before the first trade.
    #[must_use]
    pub fn last(&self) -> TradeId {
        self.last
    }
}
