//! The trading calendar: each step happens once and in order, over clock changes, holidays and outages.

use calendar::{
    CalendarStep, Date, ScheduledStep, TradingCalendar, TradingHours, Weekdays, Zone, good_till_expiry,
    parse_time,
};
use exchange_messages::terms::Phase;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use wire::Nanos;

const HOUR: u64 = 3_600 * Nanos::SECOND.0;

fn hours(times: [&str; 6]) -> TradingHours {
    let time = |text: &str| parse_time(text).expect("a time");
    let optional = |text: &str| (!text.is_empty()).then(|| time(text));
    let [pre_open, opening_auction, open, closing_auction, close, end_of_day] = times;
    TradingHours {
        pre_open: optional(pre_open),
        opening_auction: optional(opening_auction),
        open: time(open),
        closing_auction: optional(closing_auction),
        close: time(close),
        end_of_day: time(end_of_day),
    }
}

fn date(text: &str) -> Date {
    text.parse().expect("a date")
}

const EXCHANGE: [&str; 6] = ["08:30", "08:50", "09:00", "17:20", "17:30", "18:00"];

fn calendar(zone: &str, times: [&str; 6]) -> TradingCalendar {
    let hours = hours(times);
    let half_day = TradingHours::shortened(&hours, parse_time("13:00").expect("a time"));
    TradingCalendar::new(
        Zone::named(zone).expect("known"),
        Weekdays::MONDAY_TO_FRIDAY,
        hours,
        BTreeSet::from([date("2026-12-25"), date("2027-01-01")]),
        if times == EXCHANGE { BTreeMap::from([(date("2026-12-24"), half_day)]) } else { BTreeMap::new() },
    )
    .expect("a day follows on the other")
}

/// The steps as local times and names.
fn shown(calendar: &TradingCalendar, steps: &[ScheduledStep]) -> Vec<String> {
    let show = |step: &ScheduledStep| {
        let local = calendar.zone().show(step.at);
        let word = match step.step {
            CalendarStep::Phase(phase) => format!("{phase:?}"),
            CalendarStep::EndDay => "EndDay".to_owned(),
        };
        format!("{} {word}", &local[..16])
    };
    steps.iter().map(show).collect()
}

#[test]
fn a_half_day_closes_early_and_a_holiday_has_no_trading() {
    let calendar = calendar("Europe/Zurich", EXCHANGE);
    assert_eq!(
        shown(&calendar, &calendar.steps_of(date("2026-12-24"))),
        [
            "2026-12-24 08:30 PreOpen",
            "2026-12-24 08:50 OpeningAuction",
            "2026-12-24 09:00 Continuous",
            "2026-12-24 12:50 ClosingAuction",
            "2026-12-24 13:00 Closed",
            "2026-12-24 13:30 Closed",
            "2026-12-24 13:30 EndDay",
        ]
    );
    assert!(calendar.steps_of(date("2026-12-25")).is_empty());
    let after = calendar.zone().instant(date("2026-12-24"), parse_time("14:00").expect("a time"));
    let next = calendar.next_step(after).expect("it opens again");
    assert_eq!(shown(&calendar, &[next]), ["2026-12-28 08:30 PreOpen"]);
    assert_eq!(calendar.phase(after), Phase::Closed);
    assert_eq!(calendar.phase(Nanos(after.0 - 2 * HOUR)), Phase::Continuous);
}

#[test]
fn a_trading_day_that_opens_in_the_evening_has_the_date_on_which_it_closes() {
    let calendar = calendar("America/Chicago", ["16:45", "", "17:00", "", "16:00", "16:15"]);
    let monday = calendar.steps_of(date("2026-11-02"));
    assert_eq!(
        shown(&calendar, &monday),
        [
            "2026-11-01 16:45 PreOpen",
            "2026-11-01 17:00 Continuous",
            "2026-11-02 16:00 Closed",
            "2026-11-02 16:15 Closed",
            "2026-11-02 16:15 EndDay",
        ]
    );
    // An order for Monday does not trade in Tuesday's session, which begins on Monday evening.
    assert_eq!(calendar.end_of(date("2026-11-02")), calendar.steps_of(date("2026-11-03"))[0].at);
    let midnight = calendar.zone().instant(date("2026-11-07"), parse_time("00:00").expect("a time"));
    assert_eq!(calendar.end_of(date("2026-11-06")), midnight);
}

#[test]
fn a_24_hour_market_ends_its_day_before_the_next_one_begins() {
    let all_day = calendar("UTC", ["", "", "00:00", "", "00:00", "00:00"]);
    let steps: Vec<CalendarStep> =
        all_day.upcoming(Nanos(20_000 * 24 * HOUR - 1)).take(4).map(|step| step.step).collect();
    let closed = CalendarStep::Phase(Phase::Closed);
    assert_eq!(steps, [closed, closed, CalendarStep::EndDay, CalendarStep::Phase(Phase::Continuous)]);
    let times = hours(["08:00", "", "09:00", "", "17:00", "08:30"]);
    let refused = TradingCalendar::new(Zone::UTC, Weekdays::ALL, times, BTreeSet::new(), BTreeMap::new());
    assert!(refused.is_err(), "the day ends after the next one has begun");
}

#[test]
fn after_an_outage_only_the_steps_that_still_matter_are_due() {
    let calendar = calendar("Asia/Kolkata", EXCHANGE);
    let at = |day: &str, time: &str| calendar.zone().instant(date(day), parse_time(time).expect("a time"));
    let due = |since, now| shown(&calendar, &calendar.due_steps(since, now));
    let (monday, tuesday) = ("2026-11-02", "2026-11-03");
    // The outage lies within one phase.
    assert_eq!(due(at(monday, "10:00"), at(monday, "16:00")), [""; 0]);
    // The opening was missed, and the phase still lasts.
    assert_eq!(due(at(monday, "08:00"), at(monday, "10:00")), ["2026-11-02 09:00 Continuous"]);
    // The whole trading was missed: the exchange stays closed.
    assert_eq!(due(at(monday, "08:00"), at(monday, "17:40")), ["2026-11-02 17:30 Closed"]);
    assert_eq!(
        due(at(monday, "08:00"), at(monday, "23:00")),
        ["2026-11-02 18:00 Closed", "2026-11-02 18:00 EndDay"]
    );
    // The night was missed, or a week: the last day is ended, and today's phase begins.
    let overnight = ["2026-11-02 18:00 Closed", "2026-11-02 18:00 EndDay", "2026-11-03 09:00 Continuous"];
    assert_eq!(due(at(monday, "16:00"), at(tuesday, "10:00")), overnight);
    assert_eq!(due(at("2026-10-20", "16:00"), at(tuesday, "10:00")), overnight);
    // Continuous trading must come before the closing auction.
    let closing = ["2026-11-02 09:00 Continuous", "2026-11-02 17:20 ClosingAuction"];
    assert_eq!(due(at(monday, "08:40"), at(monday, "17:25")), closing);
    assert_eq!(due(at(monday, "12:00"), at(monday, "17:25")), closing[1..]);
}

/// The permitted changes of phase, as in docs/reference/matching.md.
fn is_permitted(from: Phase, to: Phase) -> bool {
    matches!(
        (from, to),
        (Phase::Closed, Phase::PreOpen | Phase::OpeningAuction | Phase::Continuous)
            | (Phase::PreOpen, Phase::OpeningAuction | Phase::Continuous)
            | (Phase::OpeningAuction, Phase::Continuous)
            | (Phase::Continuous, Phase::ClosingAuction)
            | (_, Phase::Closed)
    )
}

fn calendars() -> impl Strategy<Value = TradingCalendar> {
    let zones = ["Europe/Zurich", "America/New_York", "Asia/Kathmandu", "Australia/Lord_Howe", "UTC"];
    let times = [
        EXCHANGE,
        ["", "", "09:30", "", "16:00", "16:00"],
        ["16:45", "", "17:00", "", "16:00", "16:15"],
        ["", "", "00:00", "", "00:00", "00:00"],
        // Times within the hours that clocks skip and repeat.
        ["01:15", "01:45", "02:15", "02:45", "03:15", "03:20"],
    ];
    (prop::sample::select(zones.to_vec()), prop::sample::select(times.to_vec()))
        .prop_map(|(zone, times)| calendar(zone, times))
}

#[test]
fn an_order_good_till_a_day_expires_when_that_day_ends_in_the_markets_time_zone() {
    let tokyo = calendar("Asia/Tokyo", EXCHANGE);
    // ExpireDate (432) is read as midnight in UTC.
    let day = Zone::UTC.instant(date("2026-11-02"), parse_time("00:00").expect("a time"));
    assert_eq!(good_till_expiry(Some(&tokyo), day), Nanos(day.0 + 15 * HOUR));
    assert_eq!(good_till_expiry(None, day), Nanos(day.0 + 24 * HOUR));
}

proptest! {
    #[test]
    fn every_instant_lies_in_one_day(calendar in calendars(), at in 480_000..500_000_u64) {
        let at = Nanos(at * HOUR);
        let day = calendar.trading_day(at);
        prop_assert!(day.begin <= at && at < day.end, "{:?}", day);
        prop_assert_eq!(calendar.day_of(day.date), Some(day));
        let next = calendar.trading_day(day.end);
        prop_assert_eq!(next.begin, day.end);
        prop_assert!(next.date > day.date);
        // All steps of a trading day lie in the day of its date.
        for step in calendar.upcoming(at).take(7) {
            let day = calendar.trading_day(step.at);
            let written = format!("{:04}-{:02}-{:02}", day.date.year, day.date.month, day.date.day);
            prop_assert!(calendar.steps_of(date(&written)).contains(&step));
        }
    }

    #[test]
    fn every_step_is_due_once_and_in_order(calendar in calendars(), start in 480_000..500_000_u64) {
        let start = Nanos(start * HOUR);
        let steps: Vec<ScheduledStep> = calendar.upcoming(start).take(40).collect();
        prop_assert!(steps.is_sorted_by(|one, other| one.at < other.at));
        let mut at = start;
        for step in &steps {
            prop_assert_eq!(calendar.next_step(at), Some(*step));
            prop_assert_eq!(calendar.due_steps(at, step.at), vec![*step], "each is due when its time comes");
            prop_assert!(calendar.due_steps(at, Nanos(step.at.0 - 1)).is_empty());
            at = step.at;
        }
    }

    /// A sequencer that takes over knows only the stamp of the last frame. From any phase, permitted steps
    /// lead to the phase of the calendar. If a leader fails between two steps, the next leader does the rest.
    #[test]
    fn after_any_outage_the_exchange_is_in_the_phase_of_the_calendar(
        calendar in calendars(),
        start in 480_000..500_000_u64,
        pause in 0..400_u64,
        lost_after in 0..4_usize,
    ) {
        let (start, now) = (Nanos(start * HOUR), Nanos((start + pause) * HOUR + 1));
        let mut phase = calendar.phase(start);
        let mut since = start;
        let mut days_ended = 0;
        for taken in [lost_after, usize::MAX] {
            for step in calendar.due_steps(since, now).into_iter().take(taken) {
                prop_assert!(step.at > since && step.at <= now);
                since = step.at;
                match step.step {
                    CalendarStep::EndDay => {
                        prop_assert_eq!(phase, Phase::Closed);
                        days_ended += 1;
                    }
                    CalendarStep::Phase(next) => {
                        prop_assert!(is_permitted(phase, next), "{:?} to {:?}", phase, next);
                        // No phase opens the exchange if it is closed now.
                        let closed = calendar.phase(now) == Phase::Closed;
                        prop_assert!(next == Phase::Closed || !closed);
                        phase = next;
                    }
                }
            }
        }
        prop_assert_eq!(phase, calendar.phase(now));
        prop_assert!(days_ended <= 1);
        let ended = calendar.upcoming(start).take_while(|step| step.at <= now).any(|step| step.step == CalendarStep::EndDay);
        prop_assert_eq!(days_ended == 1, ended);
    }
}

#[test]
fn a_calendar_that_never_closes_ends_each_day_once_and_changes_no_phase() {
    let zone = Zone::named("America/New_York").expect("known");
    for (end, last_day) in [("00:00", "2027-03-12"), ("17:00", "2027-03-13")] {
        let end = parse_time(end).expect("a time");
        let calendar = TradingCalendar::around_the_clock(zone.clone(), end);
        let first = zone.instant(date("2027-03-13"), end);
        assert_eq!(calendar.trading_day(Nanos(first.0 - 1)).date.to_string(), last_day);
        assert_eq!(calendar.trading_day(first).begin, first);
        // Daylight saving time begins in these days, on a weekend.
        let steps: Vec<_> = calendar.upcoming(first).take(3).collect();
        let ends = ["2027-03-14", "2027-03-15", "2027-03-16"]
            .map(|day| ScheduledStep { at: zone.instant(date(day), end), step: CalendarStep::EndDay });
        assert_eq!(steps, ends);
        assert_eq!(calendar.due_steps(first, Nanos(ends[2].at.0 + HOUR)), ends[2..], "after an outage");
        assert_eq!(calendar.phase(ends[0].at), Phase::Continuous);
    }
}
