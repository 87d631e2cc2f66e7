//! A time on the command line.

use jiff::Timestamp;
use std::str::FromStr;
use wire::Nanos;

/// A time with its offset from UTC; "now" is the latest possible time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Time(pub Nanos);

impl FromStr for Time {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "now" {
            return Ok(Self(Nanos(u64::MAX)));
        }
        let nanos = text.parse::<Timestamp>().ok().and_then(|at| u64::try_from(at.as_nanosecond()).ok());
        nanos.map(|nanos| Self(Nanos(nanos))).ok_or_else(|| {
            format!(
                "cannot read \"{text}\" as a time: write it with its offset, as in 2026-12-19T14:30:00Z or \
                 2026-12-19T15:30:00+01:00, or write `now`"
            )
        })
    }
}
