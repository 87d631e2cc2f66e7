//! Validates the trading calendar, and the hours and sequence number resets of FIX sessions.

use crate::raw::{self, File};
use ::calendar::{
    ResetPolicy, SessionHours, SessionSchedule, Time, TradingCalendar, TradingHours, Weekdays, Zone,
};
use exchange_messages::InstrumentId;
use exchange_messages::auction::PriceControls;
use node::ConfigurationError;
use node::configuration::SourceFile;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn calendar(
    source: &SourceFile<'_>,
    file: &File,
    controls: &BTreeMap<InstrumentId, PriceControls>,
) -> Result<Option<TradingCalendar>, ConfigurationError> {
    let Some(raw) = &file.calendar else { return Ok(None) };
    let raw::Calendar { zone, by_hand, weekdays, holidays, half_days, open, close, end_of_day, .. } =
        raw.get_ref();
    let reject = |reason: String| source.error_at(raw, format!("[calendar]: {reason}"));
    let zone = match (zone, by_hand) {
        (Some(zone), false) => zone,
        (None, false) => return Err(reject("missing field `zone`, as in zone = \"UTC\"".to_owned())),
        (None, true)
            if open.or(*close).or(*end_of_day).is_none()
                && around_the_clock(raw.get_ref(), Zone::UTC).is_ok() =>
        {
            return Ok(None);
        }
        (_, true) => {
            return Err(reject("by_hand = true allows no other key: remove one or the other".to_owned()));
        }
    };
    let mut hours = match (raw.get_ref().open, raw.get_ref().close) {
        (Some(open), Some(close)) => trading_hours(raw.get_ref(), open.0, close.0),
        (None, None) => return around_the_clock(raw.get_ref(), zone.0.clone()).map(Some).map_err(reject),
        (Some(_), None) => {
            return Err(reject("missing field `close`: open and close go together".to_owned()));
        }
        (None, Some(_)) => return Err(reject("missing field `open`: open and close go together".to_owned())),
    };
    // A closing auction that is still running at the end of day is forced to uncross. If `end_of_day` is not
    // configured, default to a time late enough for the longest possible auction to finish.
    let delay = controls.values().map(PriceControls::longest_delay).max();
    if let Some(delay) =
        delay.filter(|_| hours.closing_auction.is_some() && raw.get_ref().end_of_day.is_none())
    {
        hours = hours.ending_after(delay);
    }
    let weekdays = match weekdays {
        None => Weekdays::MONDAY_TO_FRIDAY,
        Some(days) if days.is_empty() => {
            return Err(reject("weekdays must name one day at least, as in [\"monday\"]".to_owned()));
        }
        Some(days) => days.iter().map(|day| day.0).collect(),
    };
    let holidays: BTreeSet<_> = holidays.iter().map(|date| date.0).collect();
    let mut special_days = BTreeMap::new();
    for entry in half_days {
        let half_day = entry.get_ref();
        let date = half_day.date.0;
        let reject = |reason: &str| source.error_at(entry, format!("[calendar]: half day {date} {reason}"));
        if holidays.contains(&date) {
            return Err(reject("is a holiday too: take it out of one of the two"));
        }
        if special_days.insert(date, half_day.hours(&hours)).is_some() {
            return Err(reject("is listed twice"));
        }
    }
    let calendar = TradingCalendar::new(zone.0.clone(), weekdays, hours, holidays, special_days);
    calendar.map(Some).map_err(|error| reject(error.to_string()))
}

/// The calendar of an exchange that never closes.
fn around_the_clock(raw: &raw::Calendar, zone: Zone) -> Result<TradingCalendar, String> {
    let keys = [
        ("weekdays", raw.weekdays.is_some()),
        ("pre_open", raw.pre_open.is_some()),
        ("opening_auction", raw.opening_auction.is_some()),
        ("closing_auction", raw.closing_auction.is_some()),
        ("holidays", !raw.holidays.is_empty()),
        ("half_days", !raw.half_days.is_empty()),
    ];
    if let Some((key, _)) = keys.iter().find(|(_, is_set)| *is_set) {
        return Err(format!("{key} needs open and close; without them the exchange never closes"));
    }
    Ok(TradingCalendar::around_the_clock(zone, raw.end_of_day.map_or(Time::midnight(), |time| time.0)))
}

/// The hours of ordinary days.
fn trading_hours(raw: &raw::Calendar, open: Time, close: Time) -> TradingHours {
    TradingHours {
        pre_open: raw.pre_open.map(|time| time.0),
        opening_auction: raw.opening_auction.map(|time| time.0),
        open,
        closing_auction: raw.closing_auction.map(|time| time.0),
        close,
        end_of_day: raw.end_of_day.map_or(close, |time| time.0),
    }
}

impl raw::HalfDay {
    /// The hours of this half day. Times that it does not set are derived from the ordinary hours.
    fn hours(&self, ordinary: &TradingHours) -> TradingHours {
        let moved = match self.close {
            None => *ordinary,
            Some(close) => TradingHours::shortened(ordinary, close.0),
        };
        TradingHours {
            pre_open: self.pre_open.map(|time| time.0).or(moved.pre_open),
            opening_auction: self.opening_auction.map(|time| time.0).or(moved.opening_auction),
            open: self.open.map_or(moved.open, |time| time.0),
            closing_auction: self.closing_auction.map(|time| time.0).or(moved.closing_auction),
            close: moved.close,
            end_of_day: self.end_of_day.map_or(moved.end_of_day, |time| time.0),
        }
    }
}

/// Builds a session's schedule. Keys that the session does not set fall back to `[fix]`.
pub(super) fn schedule(file: &File, session: &raw::Session) -> Result<SessionSchedule, String> {
    let (own, all) = (session.schedule(), file.fix.schedule());
    let written = own.reset.or(all.reset);
    if all.reset.is_some_and(|reset| reset != raw::Reset::Logon) && file.fix.reset_on_logon {
        return Err(
            "[fix] reset_on_logon = true means reset = \"logon\": leave one of the two out".to_owned()
        );
    }
    let hours = session_hours(file, own, all)?;
    let weekly = hours.as_ref().is_some_and(|hours| hours.end_day.is_some());
    let reset = match written {
        None if file.fix.reset_on_logon => ResetPolicy::Logon,
        None | Some(raw::Reset::Never) => ResetPolicy::Never,
        Some(raw::Reset::Logon) => ResetPolicy::Logon,
        Some(raw::Reset::Daily) if weekly => {
            return Err("a session with a start_day lasts a week: write reset = \"weekly\"".to_owned());
        }
        Some(raw::Reset::Weekly) if !weekly => {
            return Err(
                "reset = \"weekly\" needs start_day and start, as in \"sunday\" and \"18:00\"".to_owned()
            );
        }
        Some(raw::Reset::Daily | raw::Reset::Weekly) => ResetPolicy::Period,
    };
    Ok(SessionSchedule { reset, hours })
}

/// The hours in which the session's client may be logged on, if they are restricted.
fn session_hours(
    file: &File,
    own: raw::Schedule<'_>,
    all: raw::Schedule<'_>,
) -> Result<Option<SessionHours>, String> {
    let end = own.end.or(all.end);
    // A session that sets its own days overrides all the day keys of `[fix]`.
    let days = if own.weekdays.is_some() || own.start_day.is_some() { own } else { all };
    let end_day = own.end_day.or(days.end_day);
    let Some(start) = own.start.or(all.start) else {
        let without = [
            ("end", end.is_some()),
            ("weekdays", days.weekdays.is_some()),
            ("start_day", days.start_day.is_some()),
            ("end_day", end_day.is_some()),
            ("zone", own.zone.is_some()),
        ];
        return match without.iter().find(|(_, written)| *written) {
            Some((key, _)) => Err(format!("{key} needs start, the time at which the session's day begins")),
            None => Ok(None),
        };
    };
    let (days, end_day) = match (days.weekdays, days.start_day) {
        (Some(_), Some(_)) => {
            return Err("weekdays are for a session of each day, start_day for one of a week: leave one out"
                .to_owned());
        }
        (_, None) if end_day.is_some() => return Err("end_day needs start_day".to_owned()),
        (Some([]), None) => {
            return Err("weekdays must name one day at least, as in [\"monday\"]".to_owned());
        }
        (Some(days), None) => (days.iter().map(|day| day.0).collect(), None),
        (None, Some(first)) => (Weekdays::from_iter([first.0]), Some(end_day.unwrap_or(first).0)),
        (None, None) => (Weekdays::ALL, None),
    };
    let (zone, market) = (own.zone.or(all.zone), &file.calendar);
    Ok(Some(SessionHours {
        zone: zone
            .or(market.as_ref().and_then(|calendar| calendar.get_ref().zone.as_ref()))
            .map_or(Zone::UTC, |zone| zone.0.clone()),
        start: start.0,
        end: end.unwrap_or(start).0,
        days,
        end_day,
    }))
}
