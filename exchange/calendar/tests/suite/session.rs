//! Session hours: when a client may log on, and when its sequence numbers are reset.

use calendar::{
    Date, ResetPolicy, SessionHours, SessionPeriod, SessionSchedule, SessionState, Time, Weekday, Weekdays,
    Zone, parse_time,
};
use proptest::prelude::*;
use wire::Nanos;

const MINUTE: u64 = 60 * Nanos::SECOND.0;
const HOUR: u64 = 60 * MINUTE;

fn zone(name: &str) -> Zone {
    Zone::named(name).expect("a known zone")
}

fn time(text: &str) -> Time {
    parse_time(text).expect("a time")
}

/// The instant of a local time in this zone: `2026-12-24 08:00`.
fn at(zone: &Zone, text: &str) -> Nanos {
    let (date, of_day) = text.split_once(' ').expect("a date and a time");
    zone.instant(date.parse().expect("a date"), time(of_day))
}

fn daily(zone: &Zone, start: &str, end: &str, days: Weekdays) -> SessionSchedule {
    let hours = SessionHours { zone: zone.clone(), start: time(start), end: time(end), days, end_day: None };
    SessionSchedule { reset: ResetPolicy::Period, hours: Some(hours) }
}

#[test]
fn a_session_without_hours_is_always_open_and_is_reset_with_the_trading_day() {
    let schedule = |reset| SessionSchedule { reset, hours: None };
    let (now, trading_day) = (Nanos(20 * HOUR), Nanos(5 * HOUR));
    for reset in [ResetPolicy::Never, ResetPolicy::Period, ResetPolicy::Logon] {
        assert_eq!(schedule(reset).state(now), SessionState::Open(None));
    }
    assert_eq!(schedule(ResetPolicy::Period).last_reset(now, trading_day), Some(trading_day));
    assert_eq!(schedule(ResetPolicy::Never).last_reset(now, trading_day), None);
    assert_eq!(schedule(ResetPolicy::Logon).last_reset(now, trading_day), None);
    assert_eq!(SessionSchedule::default(), schedule(ResetPolicy::Never));
}

#[test]
fn a_daily_session_is_open_between_its_times_on_its_days() {
    let zurich = zone("Europe/Zurich");
    let schedule = daily(&zurich, "08:00", "17:30", Weekdays::MONDAY_TO_FRIDAY);
    // 2026-12-24 is a Thursday.
    let (thursday, friday) = (at(&zurich, "2026-12-24 08:00"), at(&zurich, "2026-12-25 08:00"));
    let period = SessionPeriod { begins: thursday, ends: at(&zurich, "2026-12-24 17:30") };
    assert_eq!(schedule.state(Nanos(thursday.0 - 1)), SessionState::Closed { opens: thursday });
    assert_eq!(schedule.state(thursday), SessionState::Open(Some(period)));
    assert_eq!(schedule.state(Nanos(period.ends.0 - 1)), SessionState::Open(Some(period)));
    assert_eq!(schedule.state(period.ends), SessionState::Closed { opens: friday });
    let saturday = at(&zurich, "2026-12-26 12:00");
    assert_eq!(schedule.state(saturday), SessionState::Closed { opens: at(&zurich, "2026-12-28 08:00") });
    // The last period counts for the reset, and not the exchange's trading day.
    assert_eq!(schedule.last_reset(saturday, saturday), Some(friday));
    assert_eq!(schedule.last_reset(Nanos(friday.0 - 1), Nanos(0)), Some(thursday));
}

#[test]
fn the_next_period_of_a_24_hour_session_begins_when_one_ends() {
    let new_york = zone("America/New_York");
    let schedule = daily(&new_york, "17:00", "17:00", Weekdays::ALL);
    // In the night between them, the clocks go forward by an hour.
    let (saturday, sunday) = (at(&new_york, "2026-03-07 17:00"), at(&new_york, "2026-03-08 17:00"));
    assert_eq!(sunday.0 - saturday.0, 23 * HOUR);
    let period = SessionPeriod { begins: saturday, ends: sunday };
    assert_eq!(schedule.state(Nanos(sunday.0 - 1)), SessionState::Open(Some(period)));
    assert_eq!(schedule.last_reset(sunday, Nanos(0)), Some(sunday));
}

#[test]
fn a_weekly_session_is_open_from_its_first_to_its_last_day() {
    let new_york = zone("America/New_York");
    let mut hours = SessionHours {
        zone: new_york.clone(),
        start: time("18:00"),
        end: time("17:00"),
        days: [Weekday::Sunday].into_iter().collect(),
        end_day: Some(Weekday::Friday),
    };
    let weekly =
        |hours: &SessionHours| SessionSchedule { reset: ResetPolicy::Period, hours: Some(hours.clone()) };
    let (begins, ends) = (at(&new_york, "2026-12-20 18:00"), at(&new_york, "2026-12-25 17:00"));
    let next = at(&new_york, "2026-12-27 18:00");
    let open = SessionState::Open(Some(SessionPeriod { begins, ends }));
    assert_eq!(weekly(&hours).state(at(&new_york, "2026-12-23 03:00")), open);
    assert_eq!(weekly(&hours).state(ends), SessionState::Closed { opens: next });
    // From Sunday to Sunday: a whole week, without a pause.
    hours.end_day = Some(Weekday::Sunday);
    hours.end = hours.start;
    let week = SessionState::Open(Some(SessionPeriod { begins, ends: next }));
    assert_eq!(weekly(&hours).state(Nanos(next.0 - 1)), week);
}

proptest! {
    /// In zones whose clocks never change, a session is open if and only if the local time lies in a period.
    #[test]
    fn a_session_is_open_whenever_the_local_time_lies_between_its_times(
        name in prop::sample::select(vec!["Asia/Kolkata", "Asia/Kathmandu", "UTC", "Asia/Tokyo"]),
        (start, end) in (0_u64..1_440, 0_u64..1_440),
        days in 1_u8..0x80,
        now in (20_000_u64 * 1_440)..(20_030 * 1_440),
    ) {
        let zone = zone(name);
        let of_day = |minute: u64| Time::constant((minute / 60) as i8, (minute % 60) as i8, 0, 0);
        let all = [Weekday::Monday, Weekday::Tuesday, Weekday::Wednesday, Weekday::Thursday, Weekday::Friday, Weekday::Saturday, Weekday::Sunday];
        let chosen: Weekdays = all.into_iter().enumerate().filter(|(n, _)| days & (1 << n) != 0).map(|(_, day)| day).collect();
        let hours = SessionHours { zone: zone.clone(), start: of_day(start), end: of_day(end), days: chosen, end_day: None };
        let schedule = SessionSchedule { reset: ResetPolicy::Period, hours: Some(hours) };
        let now = Nanos(now * MINUTE);
        // Minutes since yesterday's local midnight: a period may have begun yesterday.
        let today: Date = zone.date(now);
        let yesterday = today.yesterday().expect("in range");
        let minute = (now.0 - zone.instant(yesterday, Time::midnight()).0) / MINUTE;
        let length = if end > start { end - start } else { end + 1_440 - start };
        let open = [(yesterday, start), (today, start + 1_440)].into_iter().any(|(date, start)| {
            chosen.contains(date.weekday()) && (start..start + length).contains(&minute)
        });
        prop_assert_eq!(matches!(schedule.state(now), SessionState::Open(_)), open);
    }

    /// In zones whose clocks change, a closed session names the instant at which it really opens.
    #[test]
    fn a_closed_session_opens_at_the_instant_that_it_names(
        name in prop::sample::select(vec!["Europe/Zurich", "America/New_York", "Australia/Lord_Howe", "America/Sao_Paulo"]),
        (start, end) in (4_i8..24, 4_i8..24),
        now in 0_u64..(60 * 366 * 24),
    ) {
        let hours = SessionHours {
            zone: zone(name),
            start: Time::constant(start, 30, 0, 0),
            end: Time::constant(end, 30, 0, 0),
            days: Weekdays::MONDAY_TO_FRIDAY,
            end_day: None,
        };
        let schedule = SessionSchedule { reset: ResetPolicy::Period, hours: Some(hours) };
        let now = Nanos(now * HOUR);
        let began = schedule.last_reset(now, Nanos(0)).expect("its numbers begin anew");
        prop_assert!(began <= now);
        match schedule.state(now) {
            SessionState::Open(period) => {
                let SessionPeriod { begins, ends } = period.expect("it has hours");
                prop_assert!(begins == began && begins <= now && now < ends);
                prop_assert!(ends.0 - begins.0 <= 25 * HOUR);
            }
            SessionState::Closed { opens } => {
                prop_assert!(opens > now && opens.0 - now.0 <= 4 * 25 * HOUR);
                let is_open = |at| matches!(schedule.state(at), SessionState::Open(Some(period)) if period.begins == opens);
                prop_assert!(is_open(opens) && !is_open(Nanos(opens.0 - 1)));
                prop_assert_eq!(schedule.last_reset(Nanos(opens.0 - 1), Nanos(0)), Some(began));
            }
        }
    }
}
