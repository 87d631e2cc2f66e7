//! When the client of a FIX session may be logged on, and when its sequence numbers are reset.

use crate::{Weekdays, Zone};
use jiff::civil::{Date, Time, Weekday};
use wire::Nanos;

/// How many days before and after today to search for a session period. This suffices because every session
/// has at least one period a week.
const SEARCHED_DAYS: i32 = 8;

/// When both sequence numbers of a session are reset to 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum ResetPolicy {
    /// Only when the client or an operator requests it.
    #[default]
    Never,
    /// At the beginning of each period of the session's hours. Without hours, at the beginning of each
    /// trading day.
    Period,
    /// With every Logon.
    Logon,
}

/// The schedule of a FIX session.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SessionSchedule {
    /// When its sequence numbers are reset.
    pub reset: ResetPolicy,
    /// When the client may be logged on, or `None` for always.
    pub hours: Option<SessionHours>,
}

/// The hours of a session: one period on each of several weekdays, or one period a week.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionHours {
    /// The time zone of `start` and `end`.
    pub zone: Zone,
    /// When a period begins.
    pub start: Time,
    /// When a period ends. If this is not after `start`, it ends on a later day.
    pub end: Time,
    /// The weekdays on which a period begins.
    pub days: Weekdays,
    /// For a weekly session, the weekday on which the period ends. `days` then holds only its start day.
    pub end_day: Option<Weekday>,
}

/// One continuous interval during which a session is open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionPeriod {
    /// The start of the period, inclusive.
    pub begins: Nanos,
    /// The end of the period, exclusive.
    pub ends: Nanos,
}

/// Whether a client may be logged on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionState {
    /// The client may be logged on until this period ends, or indefinitely if it is `None`.
    Open(Option<SessionPeriod>),
    /// The session is outside its hours, so the client may not be logged on.
    Closed {
        /// When the next period begins.
        opens: Nanos,
    },
}

impl SessionSchedule {
    /// Whether the client may be logged on at this time.
    #[must_use]
    pub fn state(&self, now: Nanos) -> SessionState {
        let Some(hours) = &self.hours else { return SessionState::Open(None) };
        match hours.last_period(now) {
            Some(period) if now < period.ends => SessionState::Open(Some(period)),
            _ => SessionState::Closed { opens: hours.next_begin(now) },
        }
    }

    /// The time of the most recent scheduled reset of both sequence numbers to 1. Returns `None` for the
    /// policies `Never` and `Logon`.
    ///
    /// `trading_day` is the start of the current trading day: the timestamp of the last `EndDay` command, or
    /// 0 before the first one.
    #[must_use]
    pub fn last_reset(&self, now: Nanos, trading_day: Nanos) -> Option<Nanos> {
        match (self.reset, &self.hours) {
            (ResetPolicy::Never | ResetPolicy::Logon, _) => None,
            (ResetPolicy::Period, None) => Some(trading_day),
            (ResetPolicy::Period, Some(hours)) => {
                Some(hours.last_period(now).map_or(Nanos(0), |last| last.begins))
            }
        }
    }
}

impl SessionHours {
    /// The last period that has begun.
    fn last_period(&self, now: Nanos) -> Option<SessionPeriod> {
        let today = self.zone.date(now);
        let dates = (-SEARCHED_DAYS..=1).rev().map(|days| later(today, days));
        dates.filter_map(|date| self.period(date)).find(|period| period.begins <= now)
    }

    fn next_begin(&self, now: Nanos) -> Nanos {
        let today = self.zone.date(now);
        let dates = (-1..=SEARCHED_DAYS).map(|days| later(today, days));
        let mut periods = dates.filter_map(|date| self.period(date));
        periods.find(|period| period.begins > now).map_or(Nanos(u64::MAX), |period| period.begins)
    }

    /// The period that begins on this day, if one does.
    fn period(&self, date: Date) -> Option<SessionPeriod> {
        if !self.days.contains(date.weekday()) {
            return None;
        }
        let wraps = self.end <= self.start;
        let days = match self.end_day.map(|day| day.since(date.weekday())) {
            None => i32::from(wraps),
            Some(0) if wraps => 7,
            Some(days) => i32::from(days),
        };
        let begins = self.zone.instant(date, self.start);
        Some(SessionPeriod { begins, ends: self.zone.instant(later(date, days), self.end) })
    }
}

/// The date this many days later; earlier if `days` is negative.
pub(crate) fn later(date: Date, days: i32) -> Date {
    date.saturating_add(jiff::Span::new().days(days))
}
