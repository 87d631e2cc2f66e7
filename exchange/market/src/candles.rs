//! OHLCV candles: the open, high, low and close prices and the volume of each interval. Candles are not
//! adjusted when a trade is busted later; the reports show the corrected trades.

use exchange_messages::calendar::Date;
use exchange_messages::{InstrumentId, Price, Qty};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;
use wire::Nanos;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The length of a candle. Candles are aligned to the calendar in UTC, weeks to Mondays.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Resolution {
    /// `1s`
    Second,
    /// `1m`
    Minute,
    /// `5m`
    FiveMinutes,
    /// `1h`
    Hour,
    /// `1d`
    Day,
    /// `1w`
    Week,
    /// `1M`
    Month,
}

const SECOND: u64 = Nanos::SECOND.0;
const DAY: u64 = 86_400 * SECOND;

impl Resolution {
    /// All resolutions, the shortest first.
    pub const ALL: [Self; 7] =
        [Self::Second, Self::Minute, Self::FiveMinutes, Self::Hour, Self::Day, Self::Week, Self::Month];

    /// The usual short name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Second => "1s",
            Self::Minute => "1m",
            Self::FiveMinutes => "5m",
            Self::Hour => "1h",
            Self::Day => "1d",
            Self::Week => "1w",
            Self::Month => "1M",
        }
    }

    /// The beginning of the candle that contains a point in time.
    #[must_use]
    pub fn begin(self, at: Nanos) -> Nanos {
        let length = match self {
            Self::Second => SECOND,
            Self::Minute => 60 * SECOND,
            Self::FiveMinutes => 300 * SECOND,
            Self::Hour => 3_600 * SECOND,
            Self::Day => DAY,
            Self::Week => {
                // 1970-01-01 was a Thursday, so the first week is incomplete.
                let day = at.0 / DAY;
                return Nanos(day.saturating_sub((day + 3) % 7) * DAY);
            }
            Self::Month => {
                let first = Date { day: 1, ..Date::of(at) };
                return first.begin().unwrap_or(Nanos(0));
            }
        };
        Nanos(at.0 - at.0 % length)
    }
}

impl fmt::Display for Resolution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Resolution {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|resolution| resolution.name() == text).ok_or_else(|| {
            let names = Self::ALL.map(Self::name).join(", ");
            format!("\"{text}\" is not a resolution: one of {names}")
        })
    }
}

/// The trades of one interval. Intervals without trades have no candle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct Candle {
    /// The beginning of the interval.
    pub begin: Nanos,
    /// The first price.
    pub open: Price,
    /// The highest price.
    pub high: Price,
    /// The lowest price.
    pub low: Price,
    /// The last price.
    pub close: Price,
    /// The traded quantity. `u64::MAX` means that it is too large for this field.
    pub volume: Qty,
    /// The number of trades.
    pub trades: u64,
}

/// A completed candle that was evicted from memory by a newer one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClosedCandle {
    /// The instrument.
    pub instrument: InstrumentId,
    /// The length of the candle.
    pub resolution: Resolution,
    /// The candle. It does not change any more.
    pub candle: Candle,
}

/// The latest candles of each instrument. Their memory grows with the trades, up to the capacity.
#[derive(Clone, Debug)]
pub struct Candles {
    pub(crate) rings: HashMap<InstrumentId, [VecDeque<Candle>; Resolution::ALL.len()], FxBuildHasher>,
    capacity: usize,
}

/// Merges all candles that start after `begin` into the one at `begin`. This keeps the ring in order when an
/// operator has reset the log's time backwards.
#[inline]
fn move_back(ring: &mut VecDeque<Candle>, begin: Nanos) {
    while ring.back().is_some_and(|last| last.begin > begin)
        && let Some(later) = ring.pop_back()
    {
        match ring.back_mut().filter(|last| last.begin >= begin) {
            Some(last) => {
                (last.high, last.low, last.close) =
                    (last.high.max(later.high), last.low.min(later.low), later.close);
                last.volume.0 = last.volume.0.saturating_add(later.volume.0);
                last.trades += later.trades;
            }
            None => ring.push_back(Candle { begin, ..later }),
        }
    }
}

impl Candles {
    /// Keeps up to `capacity` candles of each resolution for each instrument, at 56 bytes each.
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self { rings: HashMap::default(), capacity: capacity.max(1) }
    }

    /// Adds a trade. Candles that are evicted by it are passed to `closed`.
    pub fn note(
        &mut self,
        instrument: InstrumentId,
        at: Nanos,
        price: Price,
        qty: Qty,
        closed: &mut dyn FnMut(ClosedCandle),
    ) {
        let capacity = self.capacity;
        let rings = self.rings.entry(instrument).or_default();
        for (resolution, ring) in Resolution::ALL.into_iter().zip(rings) {
            let begin = resolution.begin(at);
            move_back(ring, begin);
            if let Some(last) = ring.back_mut().filter(|last| last.begin == begin) {
                last.high = last.high.max(price);
                last.low = last.low.min(price);
                last.close = price;
                last.volume.0 = last.volume.0.saturating_add(qty.0);
                last.trades += 1;
                continue;
            }
            // Evict in a loop, because a ring restored from a checkpoint may hold more candles than this
            // node's capacity.
            while ring.len() >= capacity
                && let Some(candle) = ring.pop_front()
            {
                closed(ClosedCandle { instrument, resolution, candle });
            }
            ring.push_back(Candle {
                begin,
                open: price,
                high: price,
                low: price,
                close: price,
                volume: qty,
                trades: 1,
            });
        }
    }

    /// Evicts all candles of an instrument that will never trade again, and passes them to `closed`, oldest first.
    pub(crate) fn close_all(&mut self, instrument: InstrumentId, closed: &mut dyn FnMut(ClosedCandle)) {
        let rings = self.rings.remove(&instrument).into_iter().flatten();
        for (resolution, ring) in Resolution::ALL.into_iter().zip(rings) {
            ring.into_iter().for_each(|candle| closed(ClosedCandle { instrument, resolution, candle }));
        }
    }

    /// The candles of an instrument in memory, oldest first. The last one still changes.
    pub fn of(
        &self,
        instrument: InstrumentId,
        resolution: Resolution,
    ) -> impl DoubleEndedIterator<Item = &Candle> + ExactSizeIterator {
        static NONE: VecDeque<Candle> = VecDeque::new();
        self.rings.get(&instrument).map_or(&NONE, |rings| &rings[resolution as usize]).iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ring_restored_with_a_smaller_capacity_evicts_its_excess_in_order() {
        let (instrument, mut saved) = (InstrumentId(1), Candles::new(5));
        for second in 0..5 {
            saved.note(instrument, Nanos(second * SECOND), Price(1), Qty(1), &mut |_| {});
        }
        let mut restored = Candles { rings: saved.rings, capacity: 2 };
        let mut evicted: Vec<u64> = Vec::new();
        restored.note(instrument, Nanos(5 * SECOND), Price(1), Qty(1), &mut |closed| {
            evicted.push(closed.candle.begin.0 / SECOND);
        });
        assert_eq!(evicted, [0, 1, 2, 3]);
        assert_eq!(restored.of(instrument, Resolution::Second).len(), 2);
    }
}
