//! The schedules of the configuration: session hours, resets of sequence numbers, and the trading calendar.

use crate::common::{default_text, parse};
use calendar::{ResetPolicy, SessionHours, SessionSchedule, Weekday, Weekdays, Zone, parse_time};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::terms::Phase;
use node::Configuration;

/// The schedules of the default cluster's two sessions, with these keys in `[fix]` and for the second
/// session.
fn schedules(fix: &str, session: &str) -> Result<[SessionSchedule; 2], String> {
    let text = default_text().replace("comp_id = \"CLIENT2\"", &format!("comp_id = \"CLIENT2\"\n{session}"));
    let cluster = parse(&format!("{text}\n[fix]\n{fix}\n"))?;
    let [one, two] = &cluster.venue().sessions[..] else { panic!("there are two") };
    Ok([one.schedule.clone(), two.schedule.clone()])
}

#[test]
fn a_sessions_own_reset_counts_before_that_of_all_sessions() {
    let only = |reset| SessionSchedule { reset, hours: None };
    let resets = |fix, session| schedules(fix, session).map(|both| both.map(|schedule| schedule.reset));
    assert_eq!(schedules("", ""), Ok([only(ResetPolicy::Never), only(ResetPolicy::Never)]));
    assert_eq!(schedules("", "reset = \"daily\""), Ok([only(ResetPolicy::Never), only(ResetPolicy::Period)]));
    assert_eq!(
        resets("reset = \"daily\"", "reset = \"never\""),
        Ok([ResetPolicy::Period, ResetPolicy::Never])
    );
    assert_eq!(
        resets("reset_on_logon = true", "reset = \"daily\""),
        Ok([ResetPolicy::Logon, ResetPolicy::Period])
    );
    assert_eq!(resets("reset = \"logon\"", ""), Ok([ResetPolicy::Logon, ResetPolicy::Logon]));
}

#[test]
fn a_sessions_own_hours_count_before_those_of_all_sessions() {
    let hours = |start, end, zone, days, end_day| SessionHours {
        zone: Zone::named(zone).unwrap(),
        start: parse_time(start).unwrap(),
        end: parse_time(end).unwrap(),
        days,
        end_day,
    };
    let all = "start = \"8:00\"\nend = \"17:30\"\nzone = \"Europe/Zurich\"\nweekdays = [\"mon\", \"Friday\"]";
    let [one, two] = schedules(all, "start = \"07:15\"\nzone = \"Asia/Kolkata\"").unwrap();
    let days = Weekdays::from_iter([Weekday::Monday, Weekday::Friday]);
    assert_eq!(one.hours, Some(hours("08:00", "17:30", "Europe/Zurich", days, None)));
    assert_eq!(two.hours, Some(hours("07:15", "17:30", "Asia/Kolkata", days, None)));
    let [_, two] = schedules("", "start = \"17:00\"\nreset = \"daily\"").unwrap();
    assert_eq!(two.hours, Some(hours("17:00", "17:00", "UTC", Weekdays::ALL, None)), "a whole day");
    let week = "start = \"18:00\"\nend = \"17:00\"\nstart_day = \"sunday\"\nend_day = \"friday\"\nreset = \"weekly\"";
    let [_, two] = schedules(all, week).unwrap();
    let sunday = Weekdays::from_iter([Weekday::Sunday]);
    assert_eq!(two.hours, Some(hours("18:00", "17:00", "Europe/Zurich", sunday, Some(Weekday::Friday))));
    assert_eq!(two.reset, ResetPolicy::Period);
}

#[test]
fn an_incomplete_or_contradictory_schedule_is_refused_with_the_reason() {
    for (fix, session, why) in [
        ("", "end = \"17:00\"", "session \"CLIENT2\": end needs start"),
        ("", "zone = \"UTC\"", "zone needs start"),
        ("", "weekdays = [\"mon\"]", "weekdays needs start"),
        ("", "start = \"17:00\"\nweekdays = []", "weekdays must name one day at least"),
        ("", "start = \"17:00\"\nend_day = \"mon\"", "end_day needs start_day"),
        ("", "start = \"17:00\"\nstart_day = \"mon\"\nweekdays = [\"mon\"]", "leave one out"),
        ("", "start = \"17:00\"\nstart_day = \"mon\"\nreset = \"daily\"", "write reset = \"weekly\""),
        ("", "reset = \"weekly\"", "reset = \"weekly\" needs start_day and start"),
        ("", "start = \"5pm\"", "\"5pm\" is not a time of day"),
        ("", "start = \"17:00\"\nzone = \"Europe/Zürich\"", "did you mean \"Europe/Zurich\"?"),
        ("", "start = \"17:00\"\nweekdays = [\"montag\"]", "\"montag\" is not a weekday"),
        ("", "reset = \"nightly\"", "unknown variant `nightly`"),
        ("reset_on_logon = true\nreset = \"daily\"", "", "leave one of the two out"),
    ] {
        let error = schedules(fix, session).unwrap_err();
        assert!(error.contains(why), "expected {why:?} in: {error}");
        assert!(error.contains("line "), "{error}");
    }
}

/// The default cluster with this trading calendar.
fn with_calendar(lines: &str) -> Result<Configuration, String> {
    parse(&default_text().replace("zone = \"UTC\"", lines))
}

#[test]
fn the_trading_calendar_has_half_days_and_holidays_and_opens_the_instruments() {
    let text = "zone = \"Europe/Zurich\"\npre_open = \"08:30\"\nopen = \"09:00\"\nclosing_auction = \"17:20\"\nclose = \"17:30\"\nend_of_day = \"18:00\"\n\
                holidays = [\"2026-12-25\", 2027-01-01]\nhalf_days = [{ date = \"2026-12-24\", close = \"13:00\" }]";
    let cluster = with_calendar(text).unwrap();
    let calendar = cluster.venue().calendar.as_ref().unwrap();
    let shown = |date: &str| -> Vec<String> {
        let steps = calendar.steps_of(calendar::parse_date(date).unwrap());
        steps.iter().map(|step| format!("{} {}", &calendar.zone().show(step.at)[11..16], step.step)).collect()
    };
    let expected = [
        "08:30 pre-open",
        "09:00 continuous trading",
        "12:50 closing auction",
        "13:00 closed",
        "13:30 closed",
        "13:30 end of the trading day",
    ];
    assert_eq!(shown("2026-12-24"), expected);
    assert_eq!(shown("2026-12-25"), [""; 0]);
    assert_eq!(shown("2027-01-01"), [""; 0]);
    assert_eq!(cluster.venue().zone().name(), "Europe/Zurich");
    assert!(
        cluster.venue().instruments.iter().all(|terms| terms.phase == Phase::Closed),
        "the calendar opens them"
    );
    let market = with_calendar("by_hand = true").unwrap();
    assert!(
        market.venue().calendar.is_none()
            && market.venue().instruments.iter().all(|terms| terms.phase == Phase::Continuous)
    );
}

#[test]
fn an_impossible_trading_calendar_is_refused_with_the_reason() {
    let day = "zone = \"UTC\"\nopen = \"09:00\"\nclose = \"17:00\"";
    for (lines, why) in [
        ("zone = \"UTC\"\nopen = \"09:00\"".to_owned(), "missing field `close`"),
        ("zone = \"UTC\"\nholidays = [2026-12-25]".to_owned(), "holidays needs open and close"),
        (format!("{day}\npre_open = \"09:30\""), "must follow each other within 24 hours"),
        (format!("{day}\nweekdays = []"), "weekdays must name one day at least"),
        (format!("{day}\nholidays = [\"25.12.2026\"]"), "\"25.12.2026\" is not a day"),
        (
            format!("{day}\nholidays = [2026-12-25]\nhalf_days = [{{ date = 2026-12-25 }}]"),
            "half day 2026-12-25 is a holiday too",
        ),
        (
            format!("{day}\nhalf_days = [{{ date = 2026-12-24 }}, {{ date = 2026-12-24 }}]"),
            "half day 2026-12-24 is listed twice",
        ),
        (format!("{day}\nhalfdays = []"), "did you mean `half_days`?"),
    ] {
        let error = with_calendar(&lines).unwrap_err();
        assert!(error.contains(why), "expected {why:?} in: {error}");
    }
}
