//! What busts and corrections change of the past. The records of the history stay as they were written, and are amended when they are read.

use crate::history::{HistoricTrade, LogKey, RECORDS_PER_READ};
use crate::state::ExchangeState;
use market::{Candle, Resolution, TradeStatus};
use persist::{persist, persist_bytes};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use wire::event::{OrderView, TradeSide};
use wire::extension::{EventExtension, OrderState};
use wire::terms::Side;
use wire::{Event, InstrumentId, Money, Nanos, OrderId, Price, Qty, TradeId};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The longer candles, each with the one that it is made of.
const MADE_OF: [(Resolution, Resolution); 5] = {
    use Resolution::{Day, FiveMinutes, Hour, Minute, Month, Week};
    [(FiveMinutes, Minute), (Hour, FiveMinutes), (Day, Hour), (Week, Day), (Month, Day)]
};
/// The most parts of a candle.
const MAX_PARTS: u64 = 31;

/// How a trade stands after a correction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Correction {
    pub(crate) standing: TradeStatus,
    pub(crate) price: Price,
    pub(crate) qty: Qty,
    /// The fees of buyer and seller, if they have changed.
    pub(crate) fees: [Option<Money>; 2],
}

impl Correction {
    pub(crate) fn fee(&self, side: Side) -> Option<Money> {
        self.fees[usize::from(side == Side::Sell)]
    }
}

#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(transparent)]
struct AmendedOrder(OrderState);

/// A candle by its beginning.
type CandleKey = (InstrumentId, Resolution, Nanos);

/// The orders and candles that differ from their records.
#[derive(Clone, Debug, Default)]
pub(crate) struct Amendments {
    /// Those that had ended.
    orders: BTreeMap<OrderId, AmendedOrder>,
    /// `None` for one in which no trade stands.
    candles: BTreeMap<CandleKey, Option<Candle>>,
    /// The times of changed trades whose candles are still to be computed. That reads files, so it is not done with the event.
    stale: BTreeSet<(InstrumentId, Nanos)>,
}

persist!(Correction { standing, price, qty, fees });
persist_bytes!(AmendedOrder);
persist!(Amendments { orders, candles, stale });

/// A candle with the trades of a later one.
pub(crate) fn extended(candle: Candle, later: Candle) -> Candle {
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
    /// A finished order as it stands.
    pub(crate) fn order(&self, ended: OrderView) -> OrderView {
        let Some(&AmendedOrder(OrderState { cum, notional, status, .. })) = self.orders.get(&{ ended.order })
        else {
            return ended;
        };
        OrderView { cum, notional, status, ..ended }
    }

    /// A candle as it stands; `None` if all its trades were busted.
    pub(crate) fn candle(
        &self,
        instrument: InstrumentId,
        resolution: Resolution,
        candle: &Candle,
    ) -> Option<Candle> {
        self.candles.get(&(instrument, resolution, candle.begin)).copied().unwrap_or(Some(*candle))
    }

    /// How many candles have no trade left.
    pub(crate) fn empty_candles(&self, instrument: InstrumentId, resolution: Resolution) -> usize {
        let all = self
            .candles
            .range((instrument, resolution, Nanos(0))..=(instrument, resolution, Nanos(u64::MAX)));
        all.filter(|(_, candle)| candle.is_none()).count()
    }

    /// Adds a new trade to the amended candles that are still open.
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
    /// Takes the event that busts or corrects one side of a trade.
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
    pub(crate) fn correction(&self, trade: TradeId) -> Option<&Correction> {
        self.corrections.get(&trade)
    }

    /// The candles in memory as they stand, the oldest first.
    pub(crate) fn recent_candles(
        &self,
        instrument: InstrumentId,
        resolution: Resolution,
    ) -> impl DoubleEndedIterator<Item = Candle> {
        let candles = self.market.candles().of(instrument, resolution);
        candles.filter_map(move |candle| self.amendments.candle(instrument, resolution, candle))
    }

    /// The amendments with the candles of all changed trades.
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
            of_trades.into_iter().chain(MADE_OF.map(|(long, short)| (long, Some(short))))
        {
            let begin = resolution.begin(at);
            let parts = match made_of {
                None => self.trades_within(instrument, resolution, begin)?,
                Some(short) => {
                    let parts = self.recorded_candles(instrument, short, (resolution, begin))?;
                    parts
                        .iter()
                        .map(|part| (part.trades, amendments.candle(instrument, short, part)))
                        .collect()
                }
            };
            // Old trades may have been removed, or the log's time taken back.
            let recorded = self.recorded_candles(instrument, resolution, (resolution, begin))?;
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

    /// The trades of a candle, in parts: how many were recorded, and those that stand.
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

    /// The candles, as they were recorded, within the one of a resolution that begins at a time.
    fn recorded_candles(
        &self,
        instrument: InstrumentId,
        resolution: Resolution,
        (outer, begin): (Resolution, Nanos),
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
