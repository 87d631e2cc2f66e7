//! Durations, sizes and percentages of the configuration, as text: "10ms", "64MiB", "5%".

use serde::{Deserialize, Deserializer, de::Error};
use wire::Nanos;

/// A duration: a number and one of ns, us, ms, s, min, h, d.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Duration(pub Nanos);

/// A size in bytes: a number and one of B, KiB, MiB, GiB.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size(pub u64);

/// A percentage such as "5%" or "0.5%", stored in thousandths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share(pub u32);

fn split(text: &str) -> (&str, &str) {
    let text = text.trim();
    let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    (&text[..end], text[end..].trim())
}

fn scaled(text: &str, units: &[(&str, u64)]) -> Option<u64> {
    let (number, unit) = split(text);
    let factor = units.iter().find(|(name, _)| *name == unit)?.1;
    number.parse::<u64>().ok()?.checked_mul(factor)
}

/// Parses a duration.
pub fn parse_duration(text: &str) -> Result<Nanos, String> {
    const SECOND: u64 = Nanos::SECOND.0;
    let units = [
        ("ns", 1),
        ("us", 1_000),
        ("ms", 1_000_000),
        ("s", SECOND),
        ("min", 60 * SECOND),
        ("h", 3_600 * SECOND),
        ("d", 86_400 * SECOND),
    ];
    scaled(text, &units).map(Nanos).ok_or_else(|| {
        format!(
            "\"{text}\" is not a duration: write a whole number and ns, us, ms, s, min, h or d, as in \"10ms\""
        )
    })
}

/// Parses a size in bytes.
pub fn parse_size(text: &str) -> Result<u64, String> {
    scaled(text, &[("B", 1), ("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30)]).ok_or_else(|| {
        format!("\"{text}\" is not a size: write a whole number and B, KiB, MiB or GiB, as in \"64MiB\"")
    })
}

/// Parses a percentage into thousandths.
pub fn parse_share(text: &str) -> Result<u32, String> {
    let reject = || {
        format!(
            "\"{text}\" is not a share: write 0% to 100%, at most one digit after the decimal point, as in \"5%\""
        )
    };
    let (number, unit) = split(text);
    let (whole, tenth) = number.split_once('.').unwrap_or((number, "0"));
    let whole: u32 = whole.parse().map_err(|_| reject())?;
    let tenth: u32 = Some(tenth).filter(|t| t.len() == 1).and_then(|t| t.parse().ok()).ok_or_else(reject)?;
    let per_mille = whole.checked_mul(10).map(|w| w + tenth).filter(|share| *share <= 1_000);
    per_mille.filter(|_| unit == "%").ok_or_else(reject)
}

macro_rules! from_text {
    ($type:ident, $parse:ident) => {
        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                $parse(&String::deserialize(from)?).map(Self).map_err(D::Error::custom)
            }
        }
    };
}
from_text!(Duration, parse_duration);
from_text!(Size, parse_size);
from_text!(Share, parse_share);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_parsed_with_their_units() {
        assert_eq!(parse_duration("10ms"), Ok(Nanos(10_000_000)));
        assert_eq!(parse_duration("250 us"), Ok(Nanos(250_000)));
        assert_eq!(parse_duration("1h"), parse_duration("60min"));
        assert_eq!(parse_duration("2d"), parse_duration("48h"));
        assert_eq!(parse_size("64MiB"), Ok(64 << 20));
        assert_eq!(parse_share("5%"), Ok(50));
        assert_eq!(parse_share("0.5%"), Ok(5));
    }

    #[test]
    fn text_that_is_no_quantity_is_refused_with_an_example() {
        for text in ["10", "ms", "-1ms", "1.5ms", "99999999999999999999s"] {
            assert!(parse_duration(text).unwrap_err().contains("as in"), "{text}");
        }
        assert!(parse_size("64MB").is_err());
        for text in ["101%", "5", "0.55%", "%"] {
            assert!(parse_share(text).is_err(), "{text}");
        }
    }
}
