//! The trading day of a point in time.

use exchange_messages::calendar::Date;
use std::fmt;
use std::sync::Arc;
use wire::Nanos;

/// A trading day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TradingDay {
    /// The trading date that members use for this day.
    pub date: Date,
    /// The first instant of the day.
    pub begin: Nanos,
    /// The first instant after the day.
    pub end: Nanos,
}

impl TradingDay {
    /// The UTC day of a point in time.
    #[must_use]
    pub fn in_utc(at: Nanos) -> Self {
        const LENGTH: u64 = 86_400 * Nanos::SECOND.0;
        let begin = at.0 - at.0 % LENGTH;
        Self { date: Date::of(at), begin: Nanos(begin), end: Nanos(begin.saturating_add(LENGTH)) }
    }

    /// The last instant of the day.
    #[must_use]
    pub fn last(self) -> Nanos {
        Nanos(self.end.0.saturating_sub(1))
    }
}

/// Maps timestamps to trading days, by UTC or by the exchange's calendar. Every instant belongs to a day.
#[derive(Clone)]
pub struct TradingDays {
    find: Arc<dyn Fn(Nanos) -> TradingDay + Send + Sync>,
    /// Caches the last lookup, since consecutive events usually fall on the same day.
    last: TradingDay,
}

impl fmt::Debug for TradingDays {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Days").field("last", &self.last).finish_non_exhaustive()
    }
}

impl Default for TradingDays {
    /// UTC days.
    fn default() -> Self {
        Self::new(TradingDay::in_utc)
    }
}

impl TradingDays {
    /// Uses `find` to look up the trading day of a timestamp.
    #[must_use]
    pub fn new(find: impl Fn(Nanos) -> TradingDay + Send + Sync + 'static) -> Self {
        let last = find(Nanos(0));
        Self { find: Arc::new(find), last }
    }

    /// The day of a point in time.
    pub fn of(&mut self, at: Nanos) -> TradingDay {
        if !(self.last.begin..self.last.end).contains(&at) {
            self.last = (self.find)(at);
        }
        self.last
    }
}
