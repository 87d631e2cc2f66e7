//! Turns events into updates of the channels. Books, tickers and candles are conflated, so each gets a
//! limited number of updates a second. Trades are batched, but never dropped.

use super::channel::SnapshotFn;
use super::phases::PublishedPhases;
use super::{Channels, Topic};
use crate::intervals::Interval;
use crate::json::{Bar, Decimals, Level, Trade, level, levels, names};
use crate::ticker::Ticker;
use exchange_messages::{InstrumentId, Qty};
use market::{Change, Depth};
use node::Clock;
use orders::{LevelView, Touched};
use serde::Serialize;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError, RwLock};
use views::ExchangeState;
use wire::{Nanos, Outbound};

/// The levels of each side in a book channel.
pub(crate) const DEPTH: usize = 50;
/// The trades in a snapshot.
const SNAPSHOT_TRADES: usize = 50;
/// The most trades of an instrument in one update. More are split over several updates, because
/// WebSocket clients limit the size of a message.
const MAX_TRADES: usize = 500;
/// The minimum time between two rounds of updates. It is too short for a person to notice, and programs still
/// get every trade and order update, only in batches.
const MIN_INTERVAL: Nanos = Nanos::from_millis(20);

/// The changes that were not published yet.
pub(crate) struct FeedConflator {
    /// Instruments whose book has changed.
    books: BTreeSet<InstrumentId>,
    /// The new trades of each instrument, with the numbers of their events.
    trades: BTreeMap<InstrumentId, Vec<(Outbound, market::Trade)>>,
    /// The channels that are backed by a history log and have new records.
    logs: BTreeSet<Topic>,
    phases: PublishedPhases,
    /// The last published book of each instrument whose channels have started.
    published: BTreeMap<InstrumentId, Depth>,
    /// The trades in the snapshot of each instrument's channel `trades`, newest first.
    newest_trades: BTreeMap<InstrumentId, Vec<market::Trade>>,
    next: Nanos,
    shared: SharedState,
}

/// Access to the state for snapshots that are generated on demand.
#[derive(Clone)]
struct SharedState {
    state: Arc<RwLock<ExchangeState>>,
    clock: Clock,
}

/// An update of a book. A level with quantity `"0"` was removed.
#[derive(Serialize)]
struct BookUpdate {
    channel: &'static str,
    symbol: String,
    seq: u64,
    bids: Vec<Level>,
    asks: Vec<Level>,
}

/// New or changed trades.
#[derive(Serialize)]
struct TradesUpdate<'a> {
    channel: &'static str,
    seq: u64,
    symbol: &'a str,
    trades: Vec<Trade>,
}

fn text(message: &impl Serialize) -> String {
    serde_json::to_string(message).expect("texts and numbers only")
}

/// The levels that differ: removed ones with quantity 0, then changed ones. Both lists are best first.
fn differences(before: &[LevelView], now: &[LevelView], decimals: Decimals) -> Vec<Level> {
    let gone = before.iter().filter(|old| now.iter().all(|new| new.price != old.price));
    let gone = gone.map(|old| level(old.price, Qty(0), decimals));
    let is_new = |new: &&LevelView| before.iter().all(|old| (old.price, old.qty) != (new.price, new.qty));
    gone.chain(now.iter().filter(is_new).map(|new| level(new.price, new.qty, decimals))).collect()
}

impl FeedConflator {
    pub(crate) fn new(state: &Arc<RwLock<ExchangeState>>, clock: Clock) -> Self {
        Self {
            books: BTreeSet::new(),
            trades: BTreeMap::new(),
            logs: BTreeSet::new(),
            phases: PublishedPhases::default(),
            published: BTreeMap::new(),
            newest_trades: BTreeMap::new(),
            next: Nanos(0),
            shared: SharedState { state: Arc::clone(state), clock },
        }
    }

    /// Records the changes of an event.
    pub(crate) fn record(&mut self, event: Outbound, change: &Change) {
        match change.touched {
            Touched::Nothing => {}
            Touched::Levels { instrument, .. } | Touched::Whole(instrument) => {
                self.books.insert(instrument);
            }
        }
        if let Some(trade) = change.trade {
            self.trades.entry(trade.instrument).or_default().push((event, trade));
        }
    }

    /// Marks an instrument's book and ticker for publishing after a change that affects no price level, such
    /// as a new indicative auction price.
    pub(crate) fn record_book(&mut self, instrument: InstrumentId) {
        self.books.insert(instrument);
    }

    /// Notes that the history log behind an `orders` or `postings` channel has new records, so that its
    /// subscribers are woken in the next round of publishing.
    pub(crate) fn record_log(&mut self, topic: Topic) {
        self.logs.insert(topic);
    }

    /// Whether there are changes and the interval has passed.
    pub(crate) fn is_due(&self, now: Nanos) -> bool {
        let is_unchanged = self.books.is_empty() && self.trades.is_empty() && self.logs.is_empty();
        now >= self.next && !is_unchanged
    }

    /// Restarts all channels from the current state. Does nothing and returns false if a command has been
    /// only partly applied to a book.
    pub(crate) fn begin(&mut self, now: Nanos, state: &ExchangeState, channels: &Channels) -> bool {
        let all: BTreeSet<_> = state.existing_instruments().map(|known| known.terms.instrument).collect();
        if !all.iter().all(|instrument| state.is_command_complete(*instrument)) {
            return false;
        }
        self.books = all;
        // This includes the contracts that were removed while the node was not current, so their channels are dropped.
        self.books.extend(std::mem::take(&mut self.published).into_keys());
        self.trades.clear();
        self.phases.begin(state, channels);
        self.publish(now, state, channels);
        true
    }

    /// Publishes all pending changes. A book with a partly applied command is deferred to the next round.
    pub(crate) fn publish(&mut self, now: Nanos, state: &ExchangeState, channels: &Channels) {
        channels.set_history(state.last_restore);
        self.next = now.saturating_add(MIN_INTERVAL);
        let seq = state.place.outbound.0;
        let (removed, changed): (Vec<_>, Vec<_>) = std::mem::take(&mut self.books)
            .into_iter()
            .partition(|id| state.ledger.contracts.is_removed(*id));
        for id in &removed {
            self.published.remove(id);
            self.newest_trades.remove(id);
            channels.remove_instrument(*id);
        }
        let (settled, rest): (BTreeSet<_>, BTreeSet<_>) =
            changed.into_iter().partition(|id| state.is_command_complete(*id));
        self.books = rest;
        self.phases.publish(settled.iter().copied().chain(removed), state, channels);
        let (begun, new): (Vec<_>, Vec<_>) =
            settled.into_iter().partition(|id| self.published.contains_key(id));
        for instrument in begun {
            self.publish_book(instrument, seq, state, channels);
            // A ticker changes as often as the book but costs more to compute, so build it only if it has
            // subscribers.
            let channel = channels.channel(Topic::Ticker(instrument));
            let snapshot = ticker_snapshot(instrument, seq, &self.shared);
            if channel.has_subscribers() {
                channels.publish(&channel, seq, &ticker_text(instrument, seq, now, state), snapshot);
            } else {
                channels.restart(Topic::Ticker(instrument), seq, snapshot);
            }
        }
        self.start_instruments(&new, seq, state, channels);
        // Drop the trades of instruments whose channels have not started. Their first snapshot will include
        // the recent trades.
        self.trades.retain(|instrument, _| self.published.contains_key(instrument));
        for (instrument, trades) in std::mem::take(&mut self.trades) {
            let newest = self.newest_trades.entry(instrument).or_default();
            publish_trades(instrument, &trades, newest, seq, state, channels);
            publish_candles(instrument, seq, state, channels, &self.shared);
        }
        for topic in std::mem::take(&mut self.logs) {
            channels.notify(&channels.channel(topic));
        }
    }

    fn start_instruments(
        &mut self,
        instruments: &[InstrumentId],
        seq: u64,
        state: &ExchangeState,
        channels: &Channels,
    ) {
        if instruments.is_empty() {
            return;
        }
        let mut trades: BTreeMap<InstrumentId, Vec<market::Trade>> = BTreeMap::new();
        for trade in state.market.recent_trades().newest() {
            let last = trades.entry(trade.instrument).or_default();
            if last.len() < SNAPSHOT_TRADES {
                last.push(*trade);
            }
        }
        for instrument in instruments.iter().copied() {
            let depth = state.market.depth(instrument, DEPTH);
            self.published.insert(instrument, depth.clone());
            self.trades.remove(&instrument);
            channels.restart(Topic::Book(instrument), seq, book_snapshot(instrument, depth, seq, state));
            let last = trades.remove(&instrument).unwrap_or_default();
            self.newest_trades.insert(instrument, last.clone());
            channels.restart(Topic::Trades(instrument), seq, trades_snapshot(instrument, last, seq, state));
            for interval in Interval::ALL {
                let snapshot = candles_snapshot(instrument, interval, seq, &self.shared);
                channels.restart(Topic::Candles(instrument, interval), seq, snapshot);
            }
            channels.restart(Topic::Ticker(instrument), seq, ticker_snapshot(instrument, seq, &self.shared));
        }
    }

    fn publish_book(
        &mut self,
        instrument: InstrumentId,
        seq: u64,
        state: &ExchangeState,
        channels: &Channels,
    ) {
        let (symbol, decimals) = names(state, instrument);
        let now = state.market.depth(instrument, DEPTH);
        let before = self.published.insert(instrument, now.clone()).unwrap_or_default();
        let channel = channels.channel(Topic::Book(instrument));
        let update = BookUpdate {
            channel: "book",
            symbol,
            seq,
            bids: differences(&before.bids, &now.bids, decimals),
            asks: differences(&before.asks, &now.asks, decimals),
        };
        if update.bids.is_empty() && update.asks.is_empty() {
            return;
        }
        channels.publish(&channel, seq, &text(&update), book_snapshot(instrument, now, seq, state));
    }
}

fn book_snapshot(instrument: InstrumentId, depth: Depth, seq: u64, state: &ExchangeState) -> SnapshotFn {
    let (symbol, decimals) = names(state, instrument);
    Arc::new(move || {
        let (bids, asks) = (levels(&depth.bids, decimals), levels(&depth.asks, decimals));
        text(&BookUpdate { channel: "book", symbol: symbol.clone(), seq, bids, asks })
    })
}

/// Creates the snapshot of an instrument's `trades` channel. `newest` holds its recent trades, newest first.
fn trades_snapshot(
    instrument: InstrumentId,
    newest: Vec<market::Trade>,
    seq: u64,
    state: &ExchangeState,
) -> SnapshotFn {
    let (symbol, decimals) = names(state, instrument);
    Arc::new(move || {
        let trades: Vec<_> = newest.iter().rev().map(|trade| Trade::of(trade, decimals)).collect();
        text(&json!({ "channel": "trades", "symbol": symbol, "seq": seq, "trades": trades }))
    })
}

/// The last two candles: the current one, and the previous one, which may have just closed.
/// Older candles are available over HTTP.
fn candles_text(instrument: InstrumentId, interval: Interval, seq: u64, state: &ExchangeState) -> String {
    let ((symbol, decimals), resolution) = (names(state, instrument), interval.name());
    let last = interval.last_two(state.recent_candles(instrument, interval.parts().0));
    let candles: Vec<_> = last.iter().map(|candle| Bar::of(candle, decimals)).collect();
    text(
        &json!({ "channel": "candles", "symbol": symbol, "resolution": resolution, "seq": seq, "candles": candles }),
    )
}

/// A snapshot that computes the candles on demand, because most of an instrument's intervals have no subscriber. It may
/// include trades after `seq`. That does no harm, since the next update replaces whole candles.
fn candles_snapshot(
    instrument: InstrumentId,
    interval: Interval,
    seq: u64,
    shared: &SharedState,
) -> SnapshotFn {
    let state = Arc::clone(&shared.state);
    Arc::new(move || {
        candles_text(instrument, interval, seq, &state.read().unwrap_or_else(PoisonError::into_inner))
    })
}

fn publish_trades(
    instrument: InstrumentId,
    trades: &[(Outbound, market::Trade)],
    newest: &mut Vec<market::Trade>,
    seq: u64,
    state: &ExchangeState,
    channels: &Channels,
) {
    let (symbol, decimals) = names(state, instrument);
    let channel = channels.channel(Topic::Trades(instrument));
    let mut batches = trades.chunks(MAX_TRADES).peekable();
    while let Some(batch @ [.., (last_event, _)]) = batches.next() {
        // A client may subscribe between two batches of trades, so publish each batch with a snapshot that
        // ends at that batch's last trade.
        let seq = if batches.peek().is_some() { last_event.0 } else { seq };
        for (_, trade) in batch {
            // A bust or correction changes an earlier trade.
            match newest.iter_mut().find(|known| known.trade == trade.trade) {
                Some(known) => *known = *trade,
                None if trade.standing == market::TradeStatus::Done => newest.insert(0, *trade),
                None => {}
            }
            newest.truncate(SNAPSHOT_TRADES);
        }
        let update: Vec<_> = batch.iter().map(|(_, trade)| Trade::of(trade, decimals)).collect();
        let message = TradesUpdate { channel: "trades", seq, symbol: &symbol, trades: update };
        channels.publish(
            &channel,
            seq,
            &text(&message),
            trades_snapshot(instrument, newest.clone(), seq, state),
        );
    }
}

fn publish_candles(
    instrument: InstrumentId,
    seq: u64,
    state: &ExchangeState,
    channels: &Channels,
    shared: &SharedState,
) {
    for interval in Interval::ALL {
        let channel = channels.channel(Topic::Candles(instrument, interval));
        let snapshot = candles_snapshot(instrument, interval, seq, shared);
        if channel.has_subscribers() {
            channels.publish(&channel, seq, &candles_text(instrument, interval, seq, state), snapshot);
        } else {
            channels.restart(Topic::Candles(instrument, interval), seq, snapshot);
        }
    }
}

/// A snapshot that computes the ticker on demand, because its 24-hour window moves even without trades.
fn ticker_snapshot(instrument: InstrumentId, seq: u64, shared: &SharedState) -> SnapshotFn {
    let shared = shared.clone();
    Arc::new(move || {
        let state = shared.state.read().unwrap_or_else(PoisonError::into_inner);
        ticker_text(instrument, seq, shared.clock.now(), &state)
    })
}

fn ticker_text(instrument: InstrumentId, seq: u64, now: Nanos, state: &ExchangeState) -> String {
    let ticker = state.orders.instrument(instrument).map(|instrument| Ticker::of(instrument, now, state));
    text(&json!({ "channel": "ticker", "symbol": names(state, instrument).0, "seq": seq, "ticker": ticker }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::Price;

    fn side(levels: &[(i64, u64)]) -> Vec<LevelView> {
        levels
            .iter()
            .map(|(price, qty)| LevelView { price: Price(*price), qty: Qty(*qty), hidden: Qty(0), orders: 1 })
            .collect()
    }

    const DECIMALS: Decimals = Decimals { price: 2, qty: 0 };

    #[test]
    fn a_book_update_contains_the_levels_that_differ() {
        let (before, now) = (side(&[(103, 5), (102, 7), (100, 1)]), side(&[(104, 2), (102, 7), (100, 3)]));
        let expected = [["1.03", "0"], ["1.04", "2"], ["1.00", "3"]].map(|level| level.map(str::to_owned));
        assert_eq!(differences(&before, &now, DECIMALS), expected);
        assert_eq!(differences(&now, &now, DECIMALS), [[""; 2]; 0].map(|level| level.map(str::to_owned)));
    }
}
