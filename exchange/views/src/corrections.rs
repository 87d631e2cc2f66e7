//! The effect of trade busts and corrections on history. History records are never rewritten; the amendments
//! kept here are applied when the records are read.

use crate::history::{HistoricTrade, LogKey, RECORDS_PER_READ};
use crate::state::ExchangeState;
use exchange_messages::event::{OrderView, TradeSide};
use exchange_messages::extension::{EventExtension, OrderState};
use exchange_messages::terms::Side;
use exchange_messages::{ExchangeEvent, InstrumentId, Money, OrderId, Price, Qty, TradeId};
use market::{Candle, Resolution, TradeStatus};
use persist::{persist, persist_bytes};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use wire::{Event, Nanos};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// Each longer candle resolution, paired with the shorter one that it is aggregated from.
const AGGREGATED_FROM: [(Resolution, Resolution); 5] = {
    use Resolution::{Day, FiveMinutes, Hour, Minute, Month, Week};
    [(FiveMinutes, Minute), (Hour, FiveMinutes), (Day, Hour), (Week, Day), (Month, Day)]
};
/// The maximum number of candles that are aggregated into one longer candle: the 31 daily candles of a month.
const MAX_PARTS: u64 = 31;

/// A trade's current terms after a correction or bust.
#[derive(Clone, Copy, Debug)]
pub struct Correction {
    /// Whether the trade was corrected or busted.
    pub standing: TradeStatus,
    /// The current price.
    pub price: Price,
    /// The current quantity.
    pub qty: Qty,
    /// The fees of buyer and seller, if they have changed.
    pub(crate) fees: [Option<Money>; 2],
}

impl Correction {
    /// The fee of one side, if a correction has changed it.
    pub fn fee(&self, side: Side) -> Option<Money> {
        self.fees[usize::from(side == Side::Sell)]
    }
}

#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(transparent)]
struct AmendedOrder(OrderState);

/// Identifies a candle by instrument, resolution and start time.
type CandleKey = (InstrumentId, Resolution, Nanos);

/// The orders and candles whose history records are outdated because of a bust or correction.
#[derive(Clone, Debug, Default)]
pub struct Amendments {
    /// The amended state of orders that had already finished.
    orders: BTreeMap<OrderId, AmendedOrder>,
    /// The recomputed candles. `None` means that all of a candle's trades were busted.
    candles: BTreeMap<CandleKey, Option<Candle>>,
    /// The times of busted or corrected trades whose candles still need recomputing. Recomputing reads files,
    /// so it is deferred until after the event has been applied.
    stale: BTreeSet<(InstrumentId, Nanos)>,
}

persist!(Correction { standing, price, qty, fees });
persist_bytes!(AmendedOrder);
persist!(Amendments { orders, candles, stale });

/// Merges a later candle into an earlier one.
pub fn extended(candle: Candle, later: Candle) -> Candle {
    Candle {
        high: candle.high.max(later.high),
        low: candle.low.min(later.low),
        close: later.close,
        volume: Qty(candle.volume.0.saturating_add(later.volume.0)),
        trades: candle.trades + later.trades,
        ..candle
    }
}

fn of_trade(begin: Nanos, price: Price, volume: Qty) -> Candle {
    Candle { begin, open: price, high: price, low: price, close: price, volume, trades: 1 }
}

impl Amendments {
    /// Applies any later bust or correction to a finished order.
    pub fn order(&self, ended: OrderView) -> OrderView {
        let Some(&AmendedOrder(OrderState { cum, notional, status, .. })) = self.orders.get(&{ ended.order })
        else {
            return ended;
        };
        OrderView { cum, notional, status, ..ended }
    }

    /// Applies any bust or correction to a recorded candle. Returns `None` if all its trades were busted.
    pub fn candle(
        &self,
        instrument: InstrumentId,
        resolution: Resolution,
        candle: &Candle,
    ) -> Option<Candle> {
        self.candles.get(&(instrument, resolution, candle.begin)).copied().unwrap_or(Some(*candle))
    }

    /// The number of candles whose trades were all busted.
    pub fn empty_candles(&self, instrument: InstrumentId, resolution: Resolution) -> usize {
        let all = self
            .candles
            .range((instrument, resolution, Nanos(0))..=(instrument, resolution, Nanos(u64::MAX)));
        all.filter(|(_, candle)| candle.is_none()).count()
    }

    /// Adds a new trade to each recomputed candle whose interval contains it. Readers get those candles
    /// instead of the recorded ones, so they must stay up to date.
    pub(crate) fn add_trade(&mut self, trade: &market::Trade) {
        if self.candles.is_empty() {
            return;
        }
        for resolution in Resolution::ALL {
            let more = of_trade(resolution.begin(trade.at), trade.price, trade.qty);
            if let Some(candle) = self.candles.get_mut(&(trade.instrument, resolution, more.begin)) {
                *candle = Some(candle.map_or(more, |candle| extended(candle, more)));
            }
        }
    }

    pub(crate) fn has_stale_candles(&self) -> bool {
        !self.stale.is_empty()
    }
}

impl ExchangeState {
    /// Applies an event that busts or corrects one side of a trade.
    pub(crate) fn correct(&mut self, event: &Event<'_>, side: &TradeSide, standing: TradeStatus) {
        let correction = Correction { standing, price: side.price, qty: side.qty, fees: [None; 2] };
        let known = self.corrections.entry(side.trade).or_insert(correction);
        *known = Correction { fees: known.fees, ..correction };
        if standing == TradeStatus::Corrected {
            known.fees[usize::from(side.side == Side::Sell)] = Some(side.fee);
        }
        if let Some(EventExtension::Execution(change)) = event.extension()
            && { change.order.leaves } == Qty(0)
        {
            self.amendments.orders.insert(side.order, AmendedOrder(change.order));
        }
        self.amendments
            .stale
            .extend(self.orders.execution(side.trade).map(|trade| (trade.instrument, trade.at)));
    }

    /// How a trade was corrected, if it was.
    pub fn correction(&self, trade: TradeId) -> Option<&Correction> {
        self.corrections.get(&trade)
    }

    /// The in-memory candles with busts and corrections applied, oldest first.
    pub fn recent_candles(
        &self,
        instrument: InstrumentId,
        resolution: Resolution,
    ) -> impl DoubleEndedIterator<Item = Candle> {
        let candles = self.market.candles().of(instrument, resolution);
        candles.filter_map(move |candle| self.amendments.candle(instrument, resolution, candle))
    }

    /// Returns a copy of the amendments in which all stale candles have been recomputed.
    pub(crate) fn amend_candles(&self) -> Amendments {
        let mut amendments = self.amendments.clone();
        for (instrument, at) in std::mem::take(&mut amendments.stale) {
            if let Err(error) = self.amend_candles_at(instrument, at, &mut amendments) {
                tracing::warn!(%instrument, %error, "candles show a trade that was busted or corrected until the history is complete");
            }
        }
        amendments
    }

    fn amend_candles_at(
        &self,
        instrument: InstrumentId,
        at: Nanos,
        amendments: &mut Amendments,
    ) -> io::Result<()> {
        let of_trades = [Resolution::Second, Resolution::Minute].map(|resolution| (resolution, None));
        for (resolution, made_of) in
            of_trades.into_iter().chain(AGGREGATED_FROM.map(|(long, short)| (long, Some(short))))
        {
            let begin = resolution.begin(at);
            let parts = match made_of {
                None => self.trades_within(instrument, resolution, begin)?,
                Some(short) => {
                    let parts = self.recorded_candles(instrument, short, resolution, begin)?;
                    parts
                        .iter()
                        .map(|part| (part.trades, amendments.candle(instrument, short, part)))
                        .collect()
                }
            };
            // Replace the recorded candle only if the trades or shorter candles just read add up to its trade
            // count. They may not, if retention has removed old trades or the log's time was set back.
            let recorded = self.recorded_candles(instrument, resolution, resolution, begin)?;
            if recorded
                .first()
                .is_some_and(|candle| candle.trades == parts.iter().map(|(trades, _)| trades).sum::<u64>())
            {
                let candle = parts.into_iter().filter_map(|(_, part)| part).reduce(extended);
                amendments
                    .candles
                    .insert((instrument, resolution, begin), candle.map(|candle| Candle { begin, ..candle }));
            }
        }
        Ok(())
    }

    /// Reads a candle's trades in chunks. For each chunk, returns the number of recorded trades and their
    /// aggregate after busts and corrections.
    fn trades_within(
        &self,
        instrument: InstrumentId,
        resolution: Resolution,
        begin: Nanos,
    ) -> io::Result<Vec<(u64, Option<Candle>)>> {
        let standing = |trade: &HistoricTrade| match self.correction(trade.trade) {
            None => Some(of_trade(begin, trade.price, trade.qty)),
            Some(now) => (now.standing != TradeStatus::Busted).then(|| of_trade(begin, now.price, now.qty)),
        };
        let log = self.history.log::<HistoricTrade>(LogKey::Trades(instrument));
        let first = log.skip_removed(log.partition_point(&|trade| { trade.at } >= begin)?);
        let end = log.partition_point(&|trade| resolution.begin(trade.at) > begin)?;
        let part = |from: u64| {
            let trades = log.range(from, RECORDS_PER_READ.min(end - from))?;
            Ok((trades.len() as u64, trades.iter().filter_map(standing).reduce(extended)))
        };
        (first..end).step_by(RECORDS_PER_READ as usize).map(part).collect()
    }

    /// The unamended candles of `resolution` that fall within the `outer` candle starting at `begin`.
    fn recorded_candles(
        &self,
        instrument: InstrumentId,
        resolution: Resolution,
        outer: Resolution,
        begin: Nanos,
    ) -> io::Result<Vec<Candle>> {
        let mut recent = self.market.candles().of(instrument, resolution).copied().peekable();
        let mut found = Vec::new();
        if recent.peek().is_none_or(|oldest| oldest.begin > begin) {
            let log = self.history.log::<Candle>(LogKey::Candles(instrument, resolution));
            found = log
                .range(log.skip_removed(log.partition_point(&|candle| candle.begin >= begin)?), MAX_PARTS)?;
        }
        Ok(found.into_iter().chain(recent).filter(|candle| outer.begin(candle.begin) == begin).collect())
    }
}
