//! The trading calendar: the phase of the exchange at any time, and when its trading days end.

use crate::session::later;
use crate::{Weekdays, Zone};
use exchange_messages::terms::Phase;
use jiff::civil::{Date, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use wire::Nanos;

const DAY_SECONDS: i32 = 86_400;
/// How many days to search for the next or previous scheduled phase change or end of day. No exchange stays
/// closed for longer.
const SEARCHED_DAYS: i32 = 400;

/// The local times of one trading day, in chronological order. They can span midnight: a day that opens at
/// 18:00 and closes at 17:00 opens on the previous evening.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TradingHours {
    /// Pre-open begins: orders are accepted but not matched.
    pub pre_open: Option<Time>,
    /// The opening auction begins.
    pub opening_auction: Option<Time>,
    /// Continuous trading begins.
    pub open: Time,
    /// The closing auction begins.
    pub closing_auction: Option<Time>,
    /// Trading ends. The trading day takes its date from the close.
    pub close: Time,
    /// The trading day ends.
    pub end_of_day: Time,
}

/// A transition that the calendar schedules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CalendarStep {
    /// All instruments go into this phase.
    Phase(Phase),
    /// The trading day ends.
    EndDay,
}

/// A calendar step (a phase change or the end of the day) and its scheduled time. No two steps share a time,
/// so one timestamp is enough to tell which steps are done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScheduledStep {
    /// When the step is due.
    pub at: Nanos,
    /// The step.
    pub step: CalendarStep,
}

/// When the exchange opens and closes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TradingCalendar {
    zone: Zone,
    weekdays: Weekdays,
    hours: DailyHours,
    holidays: BTreeSet<Date>,
    special_days: BTreeMap<Date, TradingHours>,
}

/// The schedule of an ordinary day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DailyHours {
    Limited(TradingHours),
    /// The exchange never closes, and its trading day ends at this time.
    AroundTheClock(Time),
}

/// The time span that belongs to one date in the market's calendar. Every date has one, even a weekend or
/// holiday, and each span begins where the previous one ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TradingDay {
    /// Its date.
    pub date: exchange_messages::calendar::Date,
    /// The start of the day, inclusive.
    pub begin: Nanos,
    /// The end of the day, exclusive.
    pub end: Nanos,
}

/// Why trading hours are invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HoursError {
    /// The ordinary and special hours together span more than 24 hours, so consecutive days could overlap.
    #[error(
        "the times of a trading day must follow each other within 24 hours: pre_open, opening_auction, open, closing_auction, close, end_of_day"
    )]
    TooLong,
}

impl TradingHours {
    /// The day's steps in order, each with its offset in seconds from the midnight that starts the trading
    /// date. Steps on the previous evening have negative offsets.
    fn steps(&self) -> Vec<(i32, CalendarStep)> {
        // A close at midnight means 24:00, not 00:00.
        let close = Some(seconds(self.close)).filter(|close| *close > 0).unwrap_or(DAY_SECONDS);
        let before = [
            (self.closing_auction, Phase::ClosingAuction),
            (Some(self.open), Phase::Continuous),
            (self.opening_auction, Phase::OpeningAuction),
            (self.pre_open, Phase::PreOpen),
        ];
        let mut steps = vec![(close, CalendarStep::Phase(Phase::Closed))];
        let mut next = close;
        for (time, phase) in before {
            let Some(time) = time else { continue };
            // Take the last occurrence of this time of day before the next step. It may fall on the previous
            // day.
            next -= 1 + (next - 1 - seconds(time)).rem_euclid(DAY_SECONDS);
            steps.push((next, CalendarStep::Phase(phase)));
        }
        steps.reverse();
        let end = close + (seconds(self.end_of_day) - close).rem_euclid(DAY_SECONDS);
        // Close all instruments again just before ending the day. An operator may have reopened some since
        // the close, which would make `EndDay` fail.
        steps.extend([(end, CalendarStep::Phase(Phase::Closed)), (end, CalendarStep::EndDay)]);
        steps
    }

    /// Returns these hours with `end_of_day` set to `delay` after the close, but no later than the next day's
    /// first step.
    #[must_use]
    pub fn ending_after(self, delay: Nanos) -> Self {
        let steps = self.steps();
        let (first, close) = (steps[0].0, steps[steps.len() - 3].0);
        let delay = i32::try_from(delay.0.div_ceil(Nanos::SECOND.0)).unwrap_or(i32::MAX);
        let end = close + delay.min(first + DAY_SECONDS - close).max(0);
        Self { end_of_day: time_of(end.rem_euclid(DAY_SECONDS)), ..self }
    }

    /// Returns the `ordinary` hours with a different close, as for a half day. The closing auction and the
    /// end of day shift by the same amount.
    #[must_use]
    pub fn shortened(ordinary: &Self, close: Time) -> Self {
        let moved = |time: Time| {
            time_of((seconds(time) - seconds(ordinary.close) + seconds(close)).rem_euclid(DAY_SECONDS))
        };
        Self {
            closing_auction: ordinary.closing_auction.map(moved),
            close,
            end_of_day: moved(ordinary.end_of_day),
            ..*ordinary
        }
    }
}

impl TradingCalendar {
    /// Creates a calendar that trades during `hours` on `weekdays`, except on `holidays`. `special_days` have
    /// their own hours.
    ///
    /// # Errors
    /// Trading days would overlap.
    pub fn new(
        zone: Zone,
        weekdays: Weekdays,
        hours: TradingHours,
        holidays: BTreeSet<Date>,
        special_days: BTreeMap<Date, TradingHours>,
    ) -> Result<Self, HoursError> {
        let (mut first, mut last) = (i32::MAX, i32::MIN);
        for hours in [&hours].into_iter().chain(special_days.values()) {
            let steps = hours.steps();
            first = first.min(steps[0].0);
            last = last.max(steps[steps.len() - 1].0);
        }
        if last - first > DAY_SECONDS {
            return Err(HoursError::TooLong);
        }
        Ok(Self { zone, weekdays, hours: DailyHours::Limited(hours), holidays, special_days })
    }

    /// Creates a calendar for an exchange that never closes. Its only step ends each trading day at
    /// `end_of_day`. A day takes its date from its last instant.
    #[must_use]
    pub fn around_the_clock(zone: Zone, end_of_day: Time) -> Self {
        let (hours, holidays, special_days) =
            (DailyHours::AroundTheClock(end_of_day), BTreeSet::new(), BTreeMap::new());
        Self { zone, weekdays: Weekdays::ALL, hours, holidays, special_days }
    }

    /// Whether the calendar only ends the trading days, and changes no phase.
    #[must_use]
    pub fn never_closes(&self) -> bool {
        matches!(self.hours, DailyHours::AroundTheClock(_))
    }

    /// The time zone of the trading hours.
    #[must_use]
    pub fn zone(&self) -> &Zone {
        &self.zone
    }

    /// Whether this date is a trading day.
    #[must_use]
    pub fn is_trading_day(&self, date: Date) -> bool {
        let is_special = self.special_days.contains_key(&date);
        !self.holidays.contains(&date) && (is_special || self.weekdays.contains(date.weekday()))
    }

    /// The steps for this trading date, in order. Empty if the date is not a trading day.
    #[must_use]
    pub fn steps_of(&self, date: Date) -> Vec<ScheduledStep> {
        if !self.is_trading_day(date) {
            return Vec::new();
        }
        let hours = match &self.hours {
            DailyHours::Limited(ordinary) => self.special_days.get(&date).unwrap_or(ordinary),
            DailyHours::AroundTheClock(_) => {
                return vec![ScheduledStep { at: self.end_of(date), step: CalendarStep::EndDay }];
            }
        };
        let mut last = Nanos(0);
        let steps = hours.steps().into_iter().map(|(seconds, step)| {
            let local = self.zone.instant(
                later(date, seconds.div_euclid(DAY_SECONDS)),
                time_of(seconds.rem_euclid(DAY_SECONDS)),
            );
            // Break ties by adding a few nanoseconds, so that a day ends before the next one begins at the
            // same local time. The `max` keeps steps in order when daylight saving time skips an hour.
            last = Nanos(local.0.saturating_add(rank(step))).max(Nanos(last.0 + 1));
            ScheduledStep { at: last, step }
        });
        steps.collect()
    }

    /// The first step after this instant.
    #[must_use]
    pub fn next_step(&self, after: Nanos) -> Option<ScheduledStep> {
        self.upcoming(after).next()
    }

    /// The steps after this instant, in their order.
    pub fn upcoming(&self, after: Nanos) -> impl Iterator<Item = ScheduledStep> + '_ {
        let today = self.zone.date(after);
        let dates = (-1..=SEARCHED_DAYS).map(move |days| later(today, days));
        dates.flat_map(|date| self.steps_of(date)).filter(move |step| step.at > after)
    }

    /// The phase of the exchange at this time, unless an operator has set another one.
    #[must_use]
    pub fn phase(&self, now: Nanos) -> Phase {
        if self.never_closes() {
            return Phase::Continuous;
        }
        let today = self.zone.date(now);
        let dates = (-SEARCHED_DAYS..=1).rev().map(|days| later(today, days));
        let mut steps = dates.flat_map(|date| self.steps_of(date).into_iter().rev());
        let last = steps.find_map(|step| match step.step {
            CalendarStep::Phase(phase) if step.at <= now => Some(phase),
            _ => None,
        });
        last.unwrap_or(Phase::Closed)
    }

    /// The calendar steps (phase changes and ends of day) to execute now, out of those scheduled after
    /// `since` and up to and including `now`.
    ///
    /// Usually that is a single step. After an outage, only the steps that still matter are returned: the
    /// last end of day and the current phase. Phases that are already over are skipped.
    #[must_use]
    pub fn due_steps(&self, since: Nanos, now: Nanos) -> Vec<ScheduledStep> {
        let (first, today) = (self.zone.date(since), self.zone.date(now));
        let days =
            (-SEARCHED_DAYS..=1).map(|days| later(today, days)).skip_while(|date| later(*date, 1) < first);
        let missed: Vec<ScheduledStep> = days
            .flat_map(|date| self.steps_of(date))
            .filter(|step| step.at > since && step.at <= now)
            .collect();
        let ended = missed.iter().rposition(|step| step.step == CalendarStep::EndDay);
        // Keep the step before `EndDay` too, because it closes all instruments, as `EndDay` requires.
        let (end, rest) = match ended {
            None => (&missed[..0], &missed[..]),
            Some(at) if self.never_closes() => (&missed[at..], &missed[..0]),
            Some(at) => (&missed[at.saturating_sub(1)..=at], &missed[at + 1..]),
        };
        let mut due = end.to_vec();
        if let Some((last, before)) = rest.split_last() {
            // Missed phases are normally skipped. But a closing auction can only follow continuous trading,
            // so if that auction is the current phase, execute the missed opening first.
            let opening = before.iter().find(|step| step.step == CalendarStep::Phase(Phase::Continuous));
            due.extend(opening.filter(|_| last.step == CalendarStep::Phase(Phase::ClosingAuction)));
            due.push(*last);
        }
        due
    }

    /// The trading day that contains `at`. This is the date in the market's time zone, or the next date if
    /// that day's trading has already begun in the evening.
    #[must_use]
    pub fn trading_day(&self, at: Nanos) -> TradingDay {
        let today = self.zone.date(at);
        let dates = (-1..=1).map(|days| later(today, days));
        let mut days = dates.map(|date| self.day(date));
        days.find(|day| at < day.end).unwrap_or_else(|| self.day(later(today, 2)))
    }

    /// The trading day for `date`, or `None` if the date is invalid.
    #[must_use]
    pub fn day_of(&self, date: exchange_messages::calendar::Date) -> Option<TradingDay> {
        let exchange_messages::calendar::Date { year, month, day } = date;
        let (year, month, day) = (i16::try_from(year), i8::try_from(month), i8::try_from(day));
        Some(self.day(Date::new(year.ok()?, month.ok()?, day.ok()?).ok()?))
    }

    fn day(&self, date: Date) -> TradingDay {
        let wide = "dates of nanoseconds lie between 1970 and 2555";
        let written = exchange_messages::calendar::Date {
            year: u16::try_from(date.year()).expect(wide),
            month: date.month().unsigned_abs(),
            day: date.day().unsigned_abs(),
        };
        TradingDay { date: written, begin: self.end_of(later(date, -1)), end: self.end_of(date) }
    }

    /// The exclusive end of a trading day, when good-till-date orders for that date expire. This is midnight
    /// or just after the day's last step, whichever is later, but no later than the next day's first step. If
    /// the exchange never closes, it is the configured end of the day.
    #[must_use]
    pub fn end_of(&self, date: Date) -> Nanos {
        if let DailyHours::AroundTheClock(end) = self.hours {
            return self.zone.instant(later(date, i32::from(end == Time::midnight())), end);
        }
        let midnight = self.zone.instant(later(date, 1), Time::midnight());
        let ended = self.steps_of(date).last().map_or(Nanos(0), |last| Nanos(last.at.0 + 1));
        // The next trading day may start before midnight, which cuts this one short.
        let next = self.steps_of(later(date, 1)).first().map_or(Nanos(u64::MAX), |first| first.at);
        midnight.max(ended).min(next)
    }
}

impl fmt::Display for CalendarStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Phase(Phase::Closed) => "closed",
            Self::Phase(Phase::PreOpen) => "pre-open",
            Self::Phase(Phase::OpeningAuction) => "opening auction",
            Self::Phase(Phase::Continuous) => "continuous trading",
            Self::Phase(Phase::ClosingAuction) => "closing auction",
            Self::Phase(Phase::Halted) => "halted",
            Self::EndDay => "end of the trading day",
        })
    }
}

/// The expiry time of a good-till-date order. `day` is the parsed ExpireDate(432), that is, midnight UTC at
/// the start of that date. Without a calendar, the order expires at the end of the UTC day.
#[must_use]
pub fn good_till_expiry(calendar: Option<&TradingCalendar>, day: Nanos) -> Nanos {
    let date = Zone::UTC.date(day);
    calendar
        .map_or_else(|| Zone::UTC.instant(later(date, 1), Time::midnight()), |calendar| calendar.end_of(date))
}

/// A tie-breaker, in nanoseconds, that is added to a step's time. It fixes the order of steps that are
/// scheduled for the same local time.
fn rank(step: CalendarStep) -> u64 {
    match step {
        CalendarStep::Phase(Phase::Closed | Phase::Halted) => 0,
        CalendarStep::EndDay => 1,
        CalendarStep::Phase(Phase::PreOpen) => 3,
        CalendarStep::Phase(Phase::OpeningAuction) => 4,
        CalendarStep::Phase(Phase::Continuous) => 5,
        CalendarStep::Phase(Phase::ClosingAuction) => 6,
    }
}

fn seconds(time: Time) -> i32 {
    (i32::from(time.hour()) * 60 + i32::from(time.minute())) * 60 + i32::from(time.second())
}

fn time_of(seconds: i32) -> Time {
    let part = |value: i32| i8::try_from(value).expect("less than a day");
    Time::constant(part(seconds / 3_600), part(seconds / 60 % 60), part(seconds % 60), 0)
}
