//! The trading day of a point in time.

use std::fmt;
use std::sync::Arc;
use wire::Nanos;
use wire::calendar::Date;

/// A trading day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TradingDay {
    /// Its date, as the members call it.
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

/// The trading days of an exchange, in UTC or by its calendar. They have no gaps.
#[derive(Clone)]
pub struct TradingDays {
    find: Arc<dyn Fn(Nanos) -> TradingDay + Send + Sync>,
    /// The day that was found last. Most events are of the same day.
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
    /// The days that `find` returns.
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
