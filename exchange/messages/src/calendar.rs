//! Dates of the Gregorian calendar, in UTC.

use std::fmt;
use wire::Nanos;

const NANOS_PER_DAY: u64 = 86_400 * Nanos::SECOND.0;
/// Days between 0000-03-01 and 1970-01-01.
const EPOCH: u64 = 719_468;

/// A date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Date {
    /// The year, 1970 or later.
    pub year: u16,
    /// The month, 1 to 12.
    pub month: u8,
    /// The day of the month, starting at 1.
    pub day: u8,
}

impl Date {
    /// The date of a time. The computation counts years from March, so that the leap day is the last day of a
    /// year and the months have closed-form lengths.
    #[must_use]
    #[inline]
    pub fn of(at: Nanos) -> Self {
        let z = at.0 / NANOS_PER_DAY + EPOCH;
        let era = z / 146_097;
        let of_era = z % 146_097;
        let year_of_era = (of_era - of_era / 1_460 + of_era / 36_524 - of_era / 146_096) / 365;
        let of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
        let shifted = (5 * of_year + 2) / 153;
        let month = if shifted < 10 { shifted + 3 } else { shifted - 9 };
        let year = year_of_era + era * 400 + u64::from(month <= 2);
        let day = of_year - (153 * shifted + 2) / 5 + 1;
        // The year fits in a `u16`: a `u64` nanosecond timestamp cannot reach the year 2555.
        Self { year: year as u16, month: month as u8, day: day as u8 }
    }

    /// The start of the day; `None` if there is no such day, or it lies before 1970 or after 2500.
    #[must_use]
    #[inline]
    pub fn begin(self) -> Option<Nanos> {
        if !(1970..=2500).contains(&self.year) || !(1..=12).contains(&self.month) || self.day == 0 {
            return None;
        }
        let (year, month, day) = (u64::from(self.year), u64::from(self.month), u64::from(self.day));
        let y = if month <= 2 { year - 1 } else { year };
        let shifted = (month + 9) % 12;
        let of_year = (153 * shifted + 2) / 5 + day - 1;
        let days = (365 * y + y / 4 - y / 100 + y / 400 + of_year).checked_sub(EPOCH)?;
        (self.day <= self.days_of_month()).then_some(Nanos(days * NANOS_PER_DAY))
    }

    fn days_of_month(self) -> u8 {
        let leaps =
            self.year.is_multiple_of(4) && !self.year.is_multiple_of(100) || self.year.is_multiple_of(400);
        match self.month {
            2 => 28 + u8::from(leaps),
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        }
    }
}

impl fmt::Display for Date {
    /// The date as in ISO 8601.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04}-{:02}-{:02}", self.year, self.month, self.day)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_day_until_2500_follows_the_one_before() {
        let mut last = Date { year: 1969, month: 12, day: 31 };
        for day in 0..193_000 {
            let begin = Nanos(day * NANOS_PER_DAY);
            let date = Date::of(begin);
            assert!(date > last, "{last} {date}");
            assert_eq!(Date::of(Nanos(begin.0 + NANOS_PER_DAY - 1)), date);
            assert_eq!(date.begin(), Some(begin));
            last = date;
        }
        assert_eq!(Date::of(Nanos(951_782_400 * Nanos::SECOND.0)).to_string(), "2000-02-29");
    }

    #[test]
    fn an_invalid_date_has_no_beginning() {
        for (year, month, day) in [
            (2025, 2, 29),
            (2100, 2, 29),
            (2024, 4, 31),
            (2024, 13, 1),
            (2024, 0, 1),
            (2024, 1, 0),
            (1969, 12, 31),
        ] {
            assert_eq!(Date { year, month, day }.begin(), None);
        }
    }
}
