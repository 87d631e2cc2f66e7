//! A time on the command line.

use jiff::civil;
use std::str::FromStr;
use wire::Nanos;

/// A time in UTC; "now" is the latest possible time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Time(pub Nanos);

impl FromStr for Time {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "now" {
            return Ok(Self(Nanos(u64::MAX)));
        }
        let read = || {
            let (day, time) = text.strip_suffix('Z').unwrap_or(text).split_once(['T', ' '])?;
            // Reject a UTC offset explicitly, because the parser would silently ignore it.
            let is_utc =
                time.contains(':') && time.bytes().all(|byte| byte.is_ascii_digit() || b":.".contains(&byte));
            let at = day.parse::<civil::Date>().ok()?.to_datetime(time.parse().ok().filter(|_| is_utc)?);
            u64::try_from(at.duration_since(civil::date(1970, 1, 1).into()).as_nanos()).ok()
        };
        read().map(|nanos| Self(Nanos(nanos))).ok_or_else(|| {
            format!("cannot read \"{text}\" as a time: write it in UTC, as in 2026-12-19T14:30:00Z, or `now`")
        })
    }
}
