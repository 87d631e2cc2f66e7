//! Candle intervals. The 15-minute and 4-hour candles are aggregated from shorter ones on demand.

use market::{Candle, Resolution};
use views::corrections::extended;
use wire::Nanos;

const MINUTE: u64 = 60 * Nanos::SECOND.0;

/// The length of a candle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Interval {
    Of(Resolution),
    FifteenMinutes,
    FourHours,
}

impl Interval {
    /// All intervals, shortest first.
    pub(crate) const ALL: [Self; 9] = [
        Self::Of(Resolution::Second),
        Self::Of(Resolution::Minute),
        Self::Of(Resolution::FiveMinutes),
        Self::FifteenMinutes,
        Self::Of(Resolution::Hour),
        Self::FourHours,
        Self::Of(Resolution::Day),
        Self::Of(Resolution::Week),
        Self::Of(Resolution::Month),
    ];

    /// All intervals with their API names.
    pub(crate) fn names() -> [(&'static str, Self); Self::ALL.len()] {
        Self::ALL.map(|interval| (interval.name(), interval))
    }

    /// The interval's API name, such as `15m`.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Of(resolution) => resolution.name(),
            Self::FifteenMinutes => "15m",
            Self::FourHours => "4h",
        }
    }

    /// The stored resolution that this interval is built from, and how many of its candles make up one
    /// interval.
    pub(crate) const fn parts(self) -> (Resolution, usize) {
        match self {
            Self::Of(resolution) => (resolution, 1),
            Self::FifteenMinutes => (Resolution::FiveMinutes, 3),
            Self::FourHours => (Resolution::Hour, 4),
        }
    }

    fn begin(self, at: Nanos) -> Nanos {
        let length = match self {
            Self::Of(resolution) => return resolution.begin(at),
            Self::FifteenMinutes => 15 * MINUTE,
            Self::FourHours => 240 * MINUTE,
        };
        Nanos(at.0 - at.0 % length)
    }

    /// Aggregates shorter candles into candles of this interval. Input and output are ordered oldest first.
    pub(crate) fn merge(self, parts: impl IntoIterator<Item = Candle>) -> Vec<Candle> {
        let mut merged: Vec<Candle> = Vec::new();
        for part in parts {
            let begin = self.begin(part.begin);
            match merged.last_mut().filter(|last| last.begin == begin) {
                Some(last) => *last = extended(*last, part),
                None => merged.push(Candle { begin, ..part }),
            }
        }
        merged
    }

    /// The last two candles, of which the last one still changes.
    pub(crate) fn last_two(self, parts: impl DoubleEndedIterator<Item = Candle>) -> Vec<Candle> {
        let newest: Vec<_> = parts.rev().take(2 * self.parts().1).collect();
        let mut merged = self.merge(newest.into_iter().rev());
        merged.drain(..merged.len().saturating_sub(2));
        merged
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::{Price, Qty};

    fn candle(minute: u64, price: i64) -> Candle {
        let price = Price(price);
        let (begin, volume) = (Nanos(minute * MINUTE), Qty(2));
        Candle { begin, open: price, high: Price(price.0 + 1), low: price, close: price, volume, trades: 1 }
    }

    #[test]
    fn three_candles_of_five_minutes_are_one_of_fifteen() {
        let parts = [candle(5, 7), candle(10, 9), candle(15, 3), candle(25, 4), candle(45, 5)];
        let merged = Interval::FifteenMinutes.merge(parts);
        let [first, second, third] = merged[..] else { panic!("{merged:?}") };
        assert_eq!(
            (first.begin, first.open, first.close, first.high),
            (Nanos(0), Price(7), Price(9), Price(10))
        );
        assert_eq!((second.begin.0, second.volume, second.low), (15 * MINUTE, Qty(4), Price(3)));
        assert_eq!(third.begin.0, 45 * MINUTE);
        assert_eq!(Interval::FifteenMinutes.last_two(parts.into_iter()), [second, third]);
        assert_eq!(Interval::Of(Resolution::FiveMinutes).last_two(parts.into_iter()), parts[3..]);
    }
}
