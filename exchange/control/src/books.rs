//! Days and instants in the [books](exchange_messages::books), as operators and clients write them.

use calendar::{Date, Time};
pub use calendar::{UnknownZone, Zone};
use exchange_messages::ZoneName;
use exchange_messages::books::Books;
use exchange_messages::command::SetBooksZone;
use std::str::FromStr;
use wire::Nanos;
use wire::operators::OperatorAction;

/// The time zone of the books.
///
/// # Errors
/// The zone is newer than this release's database.
pub fn zone_of(books: Books) -> Result<Zone, UnknownZone> {
    Zone::named(&books.zone_name())
}

/// The command that sets the time zone of the books.
#[must_use]
pub fn set_zone(zone: &Zone, act: OperatorAction) -> SetBooksZone {
    let zone = ZoneName::new(zone.name().as_bytes()).expect("IANA names have up to 32 ASCII characters");
    SetBooksZone { zone, act }
}

/// An instant, or a day that stands for its start in the books' time zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    /// A time with an offset.
    Instant(Nanos),
    /// A bare date.
    Day(Date),
}

/// Why a text is no [`When`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WhenError {
    /// It is neither a day nor a time with an offset.
    #[error("write a day, as in 2026-12-19, or a time with its offset, as in 2026-12-19T14:30:00Z")]
    Malformed,
    /// The log cannot store it.
    #[error("the year must be between 1970 and 2554")]
    OutOfRange,
}

impl FromStr for When {
    type Err = WhenError;

    fn from_str(text: &str) -> Result<Self, WhenError> {
        let nanos =
            |at: jiff::Timestamp| u64::try_from(at.as_nanosecond()).map_err(|_| WhenError::OutOfRange);
        if let Ok(at) = text.parse() {
            return nanos(at).map(|nanos| Self::Instant(Nanos(nanos)));
        }
        // Parsing a `Date` would also accept a time of day without an offset, and drop that time.
        let midnight = format!("{text}T00:00:00Z").parse().map_err(|_| WhenError::Malformed)?;
        nanos(midnight).map(|nanos| Self::Day(Zone::UTC.date(Nanos(nanos))))
    }
}

impl When {
    /// The instant. `zone` is called only for a day, since finding the zone can be slow.
    ///
    /// # Errors
    /// That of `zone`.
    pub fn instant<E>(self, zone: impl FnOnce() -> Result<Zone, E>) -> Result<Nanos, E> {
        match self {
            Self::Instant(at) => Ok(at),
            Self::Day(day) => Ok(zone()?.instant(day, Time::midnight())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::period_report::iso;

    #[test]
    fn a_day_begins_in_the_books_zone_and_an_offset_wins() {
        let in_zone = |name: &str, text: &str| {
            let zone = set_zone(&Zone::named(name).unwrap(), OperatorAction::default()).zone;
            let when = text.parse::<When>()?;
            Ok(iso(when.instant(|| zone_of(Books { zone, ..Books::default() })).unwrap()))
        };
        for (zone, text, instant) in [
            ("europe/zurich", "2026-04-01", "2026-03-31T22:00:00Z"),
            ("Europe/Zurich", "2026-03-01", "2026-02-28T23:00:00Z"),
            ("Europe/Zurich", "2026-03-01T00:00:00-05:00", "2026-03-01T05:00:00Z"),
            // This day has no midnight.
            ("America/Santiago", "2026-09-06", "2026-09-06T04:00:00Z"),
            ("America/Argentina/ComodRivadavia", "2026-03-01", "2026-03-01T03:00:00Z"),
        ] {
            assert_eq!(in_zone(zone, text), Ok(instant.to_owned()), "{text}");
        }
        assert_eq!(in_zone("UTC", "2026-03-01T10:00"), Err(WhenError::Malformed));
        assert_eq!(in_zone("UTC", "1066-10-14"), Err(WhenError::OutOfRange));
        assert_eq!(zone_of(Books::default()).unwrap().name(), "UTC");
    }
}
