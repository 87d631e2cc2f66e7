//! IANA time zones, weekday sets, and parsers for dates and times.

use jiff::Timestamp;
use jiff::civil::{Date, DateTime, Time, Weekday};
use jiff::tz::{TimeZone, TimeZoneDatabase};
use std::fmt;
use wire::Nanos;

/// The minimum Jaro similarity (1 means identical) for suggesting a zone name after a typo.
const MIN_SIMILARITY: f64 = 0.8;

/// A time zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zone(TimeZone);

/// No time zone has this name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "\"{name}\" is not a time zone: write an IANA name, as in \"Europe/Zurich\"{}",
    nearest.as_ref().map(|nearest| format!("; did you mean \"{nearest}\"?")).unwrap_or_default()
)]
pub struct UnknownZone {
    /// The unknown name.
    pub name: String,
    /// The most similar name in the database, if one is similar enough.
    pub nearest: Option<String>,
}

impl Zone {
    /// UTC.
    pub const UTC: Self = Self(TimeZone::UTC);

    /// The time zone with this IANA name, in upper or lower case.
    ///
    /// # Errors
    /// The database has no such name.
    pub fn named(name: &str) -> Result<Self, UnknownZone> {
        let database = TimeZoneDatabase::bundled();
        let found = database.get(name).ok().filter(|zone| !zone.is_unknown());
        found.map(Self).ok_or_else(|| {
            let asked = name.to_ascii_lowercase();
            let similarity = |known: &str| {
                let known = known.to_ascii_lowercase();
                // Also compare with the city alone, so that "Zurich" suggests "Europe/Zurich".
                let city = known.rsplit('/').next().unwrap_or_default();
                strsim::jaro(&asked, &known).max(strsim::jaro(&asked, city))
            };
            let known = database.available().map(|known| known.as_str().to_owned());
            let rated =
                known.map(|known| (similarity(&known), known)).filter(|(rate, _)| *rate >= MIN_SIMILARITY);
            let nearest = rated.max_by(|(one, _), (other, _)| one.total_cmp(other)).map(|(_, known)| known);
            UnknownZone { name: name.to_owned(), nearest }
        })
    }

    /// Its IANA name.
    #[must_use]
    pub fn name(&self) -> &str {
        self.0.iana_name().unwrap_or("UTC")
    }

    /// The zone's rules, for a caller that must detect skipped and repeated times.
    #[must_use]
    pub const fn rules(&self) -> &TimeZone {
        &self.0
    }

    /// The local date at this instant.
    #[must_use]
    pub fn date(&self, at: Nanos) -> Date {
        self.local(at).date()
    }

    /// Converts a local date and time to an instant. At a daylight saving transition, a skipped time moves
    /// forward by the length of the gap, and a repeated time resolves to its first occurrence.
    #[must_use]
    pub fn instant(&self, date: Date, time: Time) -> Nanos {
        let at = self.0.to_ambiguous_timestamp(date.to_datetime(time)).compatible();
        let at = at.map_or(0, Timestamp::as_nanosecond);
        // Clamp to the range of `Nanos`, which covers the years 1970 to 2554.
        Nanos(u64::try_from(at.max(0)).unwrap_or(u64::MAX))
    }

    /// The instant as local time, as in `2026-12-24 08:00:00 Europe/Zurich`.
    #[must_use]
    pub fn show(&self, at: Nanos) -> String {
        let local = self.local(at);
        format!("{} {:.0} {}", local.date(), local.time(), self.name())
    }

    fn local(&self, at: Nanos) -> DateTime {
        let at = Timestamp::from_nanosecond(i128::from(at.0));
        self.0.to_datetime(at.expect("64 bits of nanoseconds end in the year 2554"))
    }
}

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Parses a time of day: `8:00`, `08:00` or `08:00:00`. `24:00` is midnight.
///
/// # Errors
/// The string is not a valid time of day.
pub fn parse_time(text: &str) -> Result<Time, String> {
    let invalid = || format!("\"{text}\" is not a time of day: write hours and minutes, as in \"17:30\"");
    let numbers = text.trim().split(':').map(|part| {
        let digits = (1..=2).contains(&part.len()) && part.bytes().all(|b| b.is_ascii_digit());
        digits.then(|| part.parse::<i8>().ok()).flatten()
    });
    let numbers: Vec<i8> = numbers.collect::<Option<_>>().ok_or_else(invalid)?;
    let (hour, minute, second) = match numbers[..] {
        [24, 0] | [24, 0, 0] => (0, 0, 0),
        [hour, minute] => (hour, minute, 0),
        [hour, minute, second] => (hour, minute, second),
        _ => return Err(invalid()),
    };
    Time::new(hour, minute, second, 0).map_err(|_| invalid())
}

/// Parses a date: `2026-12-24`.
///
/// # Errors
/// The string is not a valid date.
pub fn parse_date(text: &str) -> Result<Date, String> {
    let numbers: Option<Vec<i16>> = text.trim().split('-').map(|part| part.parse().ok()).collect();
    let date = match numbers.as_deref() {
        Some(&[year @ 1970..=2500, month @ 1..=12, day @ 1..=31]) => {
            Date::new(year, month as i8, day as i8).ok() // both fit
        }
        _ => None,
    };
    date.ok_or_else(|| format!("\"{text}\" is not a day: write year, month and day, as in \"2026-12-24\""))
}

const WEEKDAY_NAMES: [(Weekday, &str); 7] = [
    (Weekday::Monday, "monday"),
    (Weekday::Tuesday, "tuesday"),
    (Weekday::Wednesday, "wednesday"),
    (Weekday::Thursday, "thursday"),
    (Weekday::Friday, "friday"),
    (Weekday::Saturday, "saturday"),
    (Weekday::Sunday, "sunday"),
];

/// A set of weekdays.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Weekdays(u8);

impl Weekdays {
    /// All seven.
    pub const ALL: Self = Self(0x7f);
    /// Monday to Friday.
    pub const MONDAY_TO_FRIDAY: Self = Self(0x1f);

    /// Whether the set holds this day.
    #[must_use]
    pub fn contains(self, day: Weekday) -> bool {
        self.0 & bit(day) != 0
    }

    /// Whether the set holds no day.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }
}

impl FromIterator<Weekday> for Weekdays {
    fn from_iter<I: IntoIterator<Item = Weekday>>(days: I) -> Self {
        Self(days.into_iter().fold(0, |set, day| set | bit(day)))
    }
}

fn bit(day: Weekday) -> u8 {
    1 << day.to_monday_zero_offset()
}

/// Parses a weekday: `monday` or `mon`, in upper or lower case.
///
/// # Errors
/// The string is not the name of a weekday.
pub fn parse_weekday(text: &str) -> Result<Weekday, String> {
    let name = text.trim().to_ascii_lowercase();
    let named = WEEKDAY_NAMES.iter().find(|(_, full)| *full == name || full[..3] == name);
    named
        .map(|(day, _)| *day)
        .ok_or_else(|| format!("\"{text}\" is not a weekday: write \"monday\" or \"mon\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_time_zone_is_refused_with_the_most_similar_name() {
        assert_eq!(
            Zone::named("europe/zurich").map(|zone| zone.name().to_owned()),
            Ok("Europe/Zurich".into())
        );
        assert_eq!(Zone::named("UTC"), Ok(Zone::UTC));
        assert_eq!(Zone::UTC.name(), "UTC");
        for (wrong, nearest) in [
            ("Europe/Zürich", "Europe/Zurich"),
            ("Zurich", "Europe/Zurich"),
            ("New_York", "America/New_York"),
        ] {
            assert_eq!(Zone::named(wrong).expect_err(wrong).nearest.as_deref(), Some(nearest), "{wrong}");
        }
        let unlike = Zone::named("%").expect_err("no name").to_string();
        assert_eq!(unlike, "\"%\" is not a time zone: write an IANA name, as in \"Europe/Zurich\"");
    }

    #[test]
    fn local_times_that_clocks_skip_or_repeat_have_one_instant() {
        let zone = Zone::named("America/New_York").expect("known");
        let at = |text: &str| {
            let (date, time) = text.split_once(' ').expect("a date and a time");
            zone.instant(date.parse().expect("a date"), parse_time(time).expect("a time")).0 / Nanos::SECOND.0
        };
        assert_eq!(at("2026-01-02 09:30"), 1_767_364_200);
        // Daylight saving time skips 02:30 on 8 March, and repeats 01:30 on 1 November.
        assert_eq!(at("2026-03-08 02:30"), at("2026-03-08 03:30"));
        assert_eq!(at("2026-11-01 02:00") - at("2026-11-01 01:30"), 5_400);
        assert_eq!(zone.show(Nanos(1_767_364_200 * Nanos::SECOND.0)), "2026-01-02 09:30:00 America/New_York");
        assert_eq!(Zone::UTC.instant(Date::constant(1969, 1, 1), Time::midnight()), Nanos(0));
    }

    #[test]
    fn only_dates_as_year_month_and_day_are_parsed() {
        assert_eq!(parse_date("2026-12-24"), Ok(Date::constant(2026, 12, 24)));
        for text in ["", "2026-13-01", "2027-02-29", "24.12.2026", "24-12-2026", "2026-12", "2026-12-24-1"] {
            assert!(parse_date(text).expect_err(text).contains("as in \"2026-12-24\""), "{text}");
        }
    }

    #[test]
    fn times_of_day_are_parsed_with_and_without_leading_zero_and_seconds() {
        for (text, time) in
            [("8:00", (8, 0, 0)), ("08:00", (8, 0, 0)), (" 17:30:59 ", (17, 30, 59)), ("24:00", (0, 0, 0))]
        {
            let (hour, minute, second) = time;
            assert_eq!(parse_time(text), Ok(Time::constant(hour, minute, second, 0)), "{text}");
        }
        for text in ["", "8", "24:01", "25:00", "8:60", "08:00:60", "8:00pm", "+8:00", "08:00:00:00", "8.00"]
        {
            assert!(parse_time(text).expect_err(text).contains("as in \"17:30\""), "{text}");
        }
    }

    #[test]
    fn weekdays_have_long_and_short_names() {
        assert_eq!(parse_weekday("Mon"), Ok(Weekday::Monday));
        assert_eq!(parse_weekday(" SUNDAY"), Ok(Weekday::Sunday));
        for wrong in ["", "mo", "mond", "montag"] {
            assert!(parse_weekday(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_set_holds_what_was_put_in() {
        let set: Weekdays = [Weekday::Sunday, Weekday::Monday].into_iter().collect();
        let held: Vec<bool> = WEEKDAY_NAMES.iter().map(|(day, _)| set.contains(*day)).collect();
        assert_eq!(held, [true, false, false, false, false, false, true]);
        assert_eq!(WEEKDAY_NAMES.iter().map(|(day, _)| *day).collect::<Weekdays>(), Weekdays::ALL);
        assert!(!Weekdays::MONDAY_TO_FRIDAY.contains(Weekday::Saturday));
        assert!(Weekdays::from_iter([]).is_empty());
    }
}
