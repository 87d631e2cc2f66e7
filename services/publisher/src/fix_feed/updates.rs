//! Collects market data changes on the publishing thread, for handing to the FIX thread.

use crate::Feed;
use crate::calls::{PublicCall, moves_market_orders};
use exchange_messages::contracts::ContractState;
use exchange_messages::terms::{Phase, Side};
use exchange_messages::{InstrumentId, Price, Qty, Symbol};
use market::{Change, Market, Trade, TradeStatus};
use orders::{Instrument, Touched};
use std::collections::BTreeMap;
use wire::{Event, Nanos};

/// The maximum backlog of updates for the FIX thread. On overflow the backlog is dropped and replaced by a
/// full image of the market.
const MAX_WAITING: usize = 1 << 19;

/// A price level. `orders == 0` means that the level was removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Level {
    pub(super) price: Price,
    pub(super) qty: Qty,
    pub(super) orders: u32,
}

/// An instrument and its trading status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Status {
    pub(super) symbol: Symbol,
    pub(super) price_decimals: u8,
    pub(super) quantity_decimals: u8,
    pub(super) phase: Phase,
    pub(super) call: Option<PublicCall>,
    /// The final price of a contract, once it is known.
    pub(super) final_price: Option<Price>,
}

/// One change of an instrument.
#[derive(Clone, Debug)]
pub(super) enum Update {
    /// A new trading status and its time. This is always the first update for an instrument.
    Status(Status, Nanos),
    Level(Side, Level),
    /// Replaces all bid and offer levels.
    Book([Vec<Level>; 2]),
    Trade(Trade),
    /// Sets the latest unbusted trade without announcing a new one. Used after a bust or correction, and in a
    /// full image.
    LastTrade(Option<Trade>),
    /// The contract no longer exists.
    Removed,
}

/// Changes of the market, in their order.
#[derive(Clone, Debug, Default)]
pub struct Updates {
    /// Whether `list` is a full image of the market. If so, earlier updates may have been dropped.
    pub(super) is_whole: bool,
    pub(super) list: Vec<(InstrumentId, Update)>,
}

/// Collects [`Updates`]. It ignores events until `take` has returned its first full image of the market, so
/// it costs nothing while the publisher catches up.
#[derive(Debug, Default)]
pub struct UpdateCollector {
    /// The updates not yet taken. `None` means that the next `take` must produce a full image.
    waiting: Option<Vec<(InstrumentId, Update)>>,
    /// The price levels that the current command has modified; `None` stands for the whole book. Their values
    /// are read once the command completes.
    touched: Vec<(InstrumentId, Option<(Side, Price)>)>,
}

impl UpdateCollector {
    /// Notes an event that the order-by-order feed has already applied.
    pub fn apply(&mut self, event: &Event<'_>, change: &Change, feed: &Feed) {
        let Self { waiting: Some(waiting), touched } = self else { return };
        let (market, books) = (feed.market(), feed.market().books());
        if let Some(trade) = change.trade.or_else(|| market.change_of_old_trade(event)) {
            waiting.push((trade.instrument, Update::Trade(trade)));
            if trade.standing != TradeStatus::Done {
                let last = market.recent_trades().of(trade.instrument).find(|trade| stands(trade));
                waiting.push((trade.instrument, Update::LastTrade(last.copied())));
            }
        }
        if let Some(changed) = event.body::<exchange_messages::event::ContractChanged>() {
            let id = changed.instrument;
            if changed.contract.state == ContractState::Removed {
                return waiting.push((id, Update::Removed));
            }
            waiting.extend(books.instrument(id).map(|instrument| (id, status(instrument, feed))));
        }
        match change.touched {
            Touched::Nothing => {}
            Touched::Levels { instrument, side, was, is } => {
                let prices = was.into_iter().chain(is.filter(|_| is != was));
                touched.extend(prices.map(|price| (instrument, Some((side, price)))));
            }
            Touched::Whole(id) => {
                waiting.extend(books.instrument(id).map(|instrument| (id, status(instrument, feed))));
                touched.push((id, None));
            }
        }
        let calls =
            feed.calls.changed().filter_map(|(id, _)| Some((id, status(books.instrument(id)?, feed))));
        waiting.extend(calls);
        if moves_market_orders(event) {
            touched.extend(books.instruments().map(|instrument| (instrument.terms.instrument, None)));
        }
        if touched.last().is_some_and(|(id, _)| books.is_settled(*id)) {
            touched.sort_unstable_by_key(|(id, place)| {
                (*id, place.map(|(side, price)| (side == Side::Buy, price)))
            });
            touched.dedup();
            waiting.extend(touched.drain(..).map(|(id, place)| match place {
                Some((side, price)) => (id, Update::Level(side, level(market, id, side, price))),
                None => (id, book(market, id)),
            }));
        }
        if waiting.len() > MAX_WAITING {
            *self = Self::default();
        }
    }

    /// The updates since the last call, if there are any.
    pub fn take(&mut self, feed: &Feed) -> Option<Updates> {
        if let Some(waiting) = &mut self.waiting {
            return (!waiting.is_empty()).then(|| Updates { is_whole: false, list: std::mem::take(waiting) });
        }
        let (market, books) = (feed.market(), feed.market().books());
        if !books.instruments().all(|instrument| books.is_settled(instrument.terms.instrument)) {
            return None;
        }
        let mut last_trades = BTreeMap::new();
        for trade in market.recent_trades().newest().filter(|trade| stands(trade)) {
            last_trades.entry(trade.instrument).or_insert(*trade);
        }
        let whole = feed.instruments().flat_map(|instrument| {
            let id = instrument.terms.instrument;
            let last = Update::LastTrade(last_trades.get(&id).copied());
            [status(instrument, feed), book(market, id), last].map(|update| (id, update))
        });
        self.waiting = Some(Vec::new());
        Some(Updates { is_whole: true, list: whole.collect() })
    }
}

fn stands(trade: &Trade) -> bool {
    trade.standing != TradeStatus::Busted
}

fn status(instrument: &Instrument, feed: &Feed) -> Update {
    let terms = instrument.terms;
    let status = Status {
        symbol: terms.symbol,
        price_decimals: terms.price_decimals,
        quantity_decimals: terms.quantity_decimals(),
        phase: instrument.phase(),
        call: feed.calls.get(terms.instrument),
        final_price: feed.final_prices.get(&{ terms.instrument }).copied(),
    };
    Update::Status(status, feed.time)
}

fn level(market: &Market, id: InstrumentId, side: Side, price: Price) -> Level {
    let (qty, orders) =
        market.books().level_at(id, side, price).map_or((Qty(0), 0), |level| (level.qty, level.orders));
    Level { price, qty, orders }
}

fn book(market: &Market, id: InstrumentId) -> Update {
    Update::Book([Side::Buy, Side::Sell].map(|side| {
        let levels = market.books().levels(id, side);
        levels.map(|level| Level { price: level.price, qty: level.qty, orders: level.orders }).collect()
    }))
}
