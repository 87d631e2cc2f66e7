//! Timestamps, and their string form for the database and for display.

use jiff::Timestamp;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Time(pub i64);

impl Time {
    /// This time plus `duration`.
    #[must_use]
    pub fn after(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)))
    }

    /// This time minus `duration`, clamped to the Unix epoch.
    #[must_use]
    pub fn before(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)).max(0))
    }

    /// The time elapsed since `earlier`, or zero if `earlier` is later than this time.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(u64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or_default())
    }

    /// Seconds since the Unix epoch.
    #[must_use]
    pub fn seconds(self) -> i64 {
        self.0.div_euclid(1000)
    }

    /// The day in UTC.
    #[must_use]
    pub fn date(self) -> jiff::civil::Date {
        let time = Timestamp::from_millisecond(self.0).unwrap_or_default();
        time.to_zoned_datetime(jiff::tz::TimeZone::UTC).date()
    }

    /// Parses an RFC 3339 timestamp, such as the output of [`fmt::Display`].
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        text.parse::<Timestamp>().ok().map(|time| Self(time.as_millisecond()))
    }
}

/// An injectable clock, so that tests can advance the time by days.
#[derive(Clone)]
pub struct TimeSource(Arc<dyn Fn() -> Time + Send + Sync>);

impl TimeSource {
    /// Creates a clock that calls `now` for the current time.
    pub fn new(now: impl Fn() -> Time + Send + Sync + 'static) -> Self {
        Self(Arc::new(now))
    }

    /// The time now.
    #[must_use]
    pub fn now(&self) -> Time {
        self.0()
    }
}

impl fmt::Debug for TimeSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.now())
    }
}

/// Formats as `2026-12-24T09:30:00.123Z`. The width is fixed, so the strings sort chronologically.
impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = Timestamp::from_millisecond(self.0).unwrap_or_default();
        write!(f, "{}", time.strftime("%Y-%m-%dT%H:%M:%S%.3fZ"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_written_with_one_length_and_read_back() {
        for time in [Time(0), Time(1_798_104_600_000), Time(1_798_104_600_120)] {
            assert_eq!((time.to_string().len(), Time::parse(&time.to_string())), (24, Some(time)), "{time}");
        }
        assert_eq!(Time(1_798_104_600_120).to_string(), "2026-12-24T09:30:00.120Z");
    }
}
