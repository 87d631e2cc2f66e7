//! Parses and formats UTCTimestamp values: `YYYYMMDD-HH:MM:SS`, optionally with 3, 6 or 9 fractional digits.

use crate::word;
use exchange_messages::calendar::Date;
use std::cell::Cell;
use wire::Nanos;

const NANOS_PER_SECOND: u64 = 1_000_000_000;
const SECONDS_PER_DAY: u64 = 86_400;
/// The length of a UTCTimestamp with millisecond precision.
pub const MILLIS_LEN: usize = 21;

/// Appends `at` (since the Unix epoch) with milliseconds, rounded down.
#[inline]
pub fn write(out: &mut Vec<u8>, at: Nanos) {
    thread_local! {
        /// Caches the text of the most recently formatted second. Each report has two timestamps, nearly
        /// always in the same second.
        static LAST: Cell<(u64, [u8; MILLIS_LEN])> = const { Cell::new((u64::MAX, [0; MILLIS_LEN])) };
    }
    let millis = at.0 / 1_000_000;
    let (second, fraction) = (millis / 1_000, millis % 1_000);
    if LAST.get().0 != second {
        LAST.set((second, to_text(at)));
    }
    let start = out.len();
    out.extend_from_slice(&LAST.get().1);
    let digits = [fraction / 100, fraction / 10 % 10, fraction % 10].map(|digit| b'0' + digit as u8);
    out[start + MILLIS_LEN - digits.len()..].copy_from_slice(&digits);
}

/// Formats `at` (since the Unix epoch) as a UTCTimestamp, truncated to milliseconds.
pub fn to_text(at: Nanos) -> [u8; MILLIS_LEN] {
    let Date { year, month, day } = Date::of(at);
    let millis = at.0 / 1_000_000;
    let of_day = millis / 1_000 % SECONDS_PER_DAY;
    let digits = |number: u64| word::digits(number).0.to_le_bytes();
    let [y0, y1, y2, y3, m0, m1, d0, d1] =
        digits(u64::from(year) * 10_000 + u64::from(month) * 100 + u64::from(day));
    let [_, _, _, _, h0, h1, n0, n1] = digits(of_day / 3600 * 100 + of_day / 60 % 60);
    let [_, _, _, s0, s1, f0, f1, f2] = digits(millis % 60_000);
    [y0, y1, y2, y3, m0, m1, d0, d1, b'-', h0, h1, b':', n0, n1, b':', s0, s1, b'.', f0, f1, f2]
}

/// Parses up to nine ASCII digits. Returns `None` if any byte is not a digit.
#[inline(always)]
fn number(text: &[u8]) -> Option<u64> {
    let (mut number, mut is_valid) = (0_u64, true);
    for byte in text {
        is_valid &= byte.is_ascii_digit();
        number = number.wrapping_mul(10).wrapping_add(u64::from(byte & 0x0F));
    }
    is_valid.then_some(number)
}

/// Parses a UTCTimestamp with 0, 3, 6 or 9 fractional digits. A leap second (60) maps to the start of the
/// next minute. Returns `None` if the text is malformed, or the date does not exist or is outside the years
/// 1970 to 2500.
pub fn parse(text: &[u8]) -> Option<Nanos> {
    let (whole, rest) = text.split_first_chunk::<17>()?;
    let fraction = match rest {
        [] => 0,
        [b'.', digits @ ..] if digits.len() == 3 => number(digits)? * 1_000_000,
        [b'.', digits @ ..] if digits.len() == 6 => number(digits)? * 1_000,
        [b'.', digits @ ..] if digits.len() == 9 => number(digits)?,
        _ => return None,
    };
    if whole[8] != b'-' || whole[11] != b':' || whole[14] != b':' {
        return None;
    }
    let (hour, minute, second) = (number(&whole[9..11])?, number(&whole[12..14])?, number(&whole[15..17])?);
    if hour > 23 || minute > 59 || second > 60 {
        return None;
    }
    let small = |digits| u8::try_from(number(digits)?).ok();
    let year = u16::try_from(number(&whole[0..4])?).ok()?;
    let date = Date { year, month: small(&whole[4..6])?, day: small(&whole[6..8])? };
    Some(Nanos(date.begin()?.0 + (hour * 3600 + minute * 60 + second) * NANOS_PER_SECOND + fraction))
}

/// Parses a `YYYYMMDD` date as midnight UTC. Returns `None` in the same cases as [`parse`].
pub fn parse_date(text: &[u8]) -> Option<Nanos> {
    let mut midnight = *b"00000000-00:00:00";
    midnight[..8].copy_from_slice(text.get(..8).filter(|_| text.len() == 8)?);
    parse(&midnight)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn text(at: u64) -> String {
        String::from_utf8(to_text(Nanos(at)).to_vec()).unwrap()
    }

    #[test]
    fn instants_are_written_with_the_right_date_over_leap_years() {
        assert_eq!(text(0), "19700101-00:00:00.000");
        assert_eq!(text(951_782_399_999_000_000), "20000228-23:59:59.999");
        assert_eq!(text(951_782_400_000_000_000), "20000229-00:00:00.000");
        assert_eq!(text(1_709_164_800_000_000_000), "20240229-00:00:00.000");
        assert_eq!(text(1_735_689_599_123_456_789), "20241231-23:59:59.123");
        assert_eq!(text(4_107_542_400_000_000_000), "21000301-00:00:00.000");
    }

    #[test]
    fn timestamps_of_every_precision_are_parsed() {
        let second = 1_709_210_096_000_000_000;
        assert_eq!(parse(b"20240229-12:34:56"), Some(Nanos(second)));
        assert_eq!(parse(b"20240229-12:34:56.789"), Some(Nanos(second + 789_000_000)));
        assert_eq!(parse(b"20240229-12:34:56.789012"), Some(Nanos(second + 789_012_000)));
        assert_eq!(parse(b"20240229-12:34:56.789012345"), Some(Nanos(second + 789_012_345)));
        assert_eq!(parse(b"20161231-23:59:60"), parse(b"20170101-00:00:00"));
    }

    #[test]
    fn invalid_timestamps_are_refused() {
        for wrong in [
            "",
            "20230229-00:00:00",
            "21000229-00:00:00",
            "20240431-00:00:00",
            "20241301-00:00:00",
            "20240001-00:00:00",
            "20240100-00:00:00",
            "20240101-24:00:00",
            "20240101-00:60:00",
            "20240101-00:00:61",
            "20240101 00:00:00",
            "20240101-00:00:00.",
            "20240101-00:00:00.12",
            "20240101-00:00:00.1234",
            "19691231-23:59:59",
            "2024O101-00:00:00",
        ] {
            assert_eq!(parse(wrong.as_bytes()), None, "{wrong}");
        }
    }

    #[test]
    fn a_date_is_parsed_to_its_first_instant() {
        assert_eq!(parse_date(b"20240229"), parse(b"20240229-00:00:00"));
        for wrong in ["", "2024022", "20230229", "202402290", "2024-2-9"] {
            assert_eq!(parse_date(wrong.as_bytes()), None, "{wrong}");
        }
    }

    proptest! {
        #[test]
        fn written_timestamps_are_parsed_to_the_same_instant(ms in 0u64..16_000_000_000_000) {
            prop_assert_eq!(parse(&to_text(Nanos(ms * 1_000_000))), Some(Nanos(ms * 1_000_000)));
        }

        #[test]
        fn any_bytes_are_parsed_without_panic(bytes in proptest::collection::vec(any::<u8>(), 0..30)) {
            let _ = parse(&bytes);
        }
    }
}
