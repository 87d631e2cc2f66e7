//! Decimal numbers as scaled integers, without floating point: `12.34` with two decimals is 1234.

use crate::word;

/// Why a string cannot be parsed as a decimal number of the given scale.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum DecimalError {
    /// The string has no digits, or contains something other than a leading minus, digits and one decimal
    /// point.
    #[error("not a decimal number")]
    Junk,
    /// The number has more significant decimals than the scale.
    #[error("more decimals than allowed")]
    TooManyDecimals,
    /// The scaled value does not fit.
    #[error("number too large")]
    Overflow,
}

/// The largest scale: 10^18 is the largest power of ten in an `i64`.
pub const MAX_DECIMALS: u8 = 18;

/// The number of decimals that a number is written with, including trailing zeros. Saturates at 255.
#[must_use]
pub fn decimals_of(number: &str) -> u8 {
    number.trim().split_once('.').map_or(0, |(_, fraction)| u8::try_from(fraction.len()).unwrap_or(u8::MAX))
}

/// Parses a FIX float (`-12.50`, `0012`, `.5`, `3.`; no plus sign, no exponent) into an integer scaled by
/// 10^`decimals`. Zeros after the last decimal of the scale are accepted, other digits are
/// [`DecimalError::TooManyDecimals`].
///
/// # Panics
/// If `decimals` exceeds [`MAX_DECIMALS`].
#[inline]
pub fn parse_scaled(text: &[u8], decimals: u8) -> Result<i64, DecimalError> {
    assert!(decimals <= MAX_DECIMALS, "a scale has at most {MAX_DECIMALS} decimals");
    let (negative, digits) = match text.split_first() {
        Some((b'-', rest)) => (true, rest),
        _ => (false, text),
    };
    let mut value = 0i64;
    let mut seen = 0usize;
    let mut behind_point: Option<u8> = None;
    let mut too_fine = false;
    for b in digits {
        match b {
            b'.' if behind_point.is_none() => behind_point = Some(0),
            b'0'..=b'9' => {
                seen += 1;
                if behind_point == Some(decimals) {
                    too_fine |= *b != b'0';
                    continue;
                }
                behind_point = behind_point.map(|n| n + 1);
                value = push_digit(value, b - b'0')?;
            }
            _ => return Err(DecimalError::Junk),
        }
    }
    if seen == 0 {
        return Err(DecimalError::Junk);
    }
    if too_fine {
        return Err(DecimalError::TooManyDecimals);
    }
    for _ in behind_point.unwrap_or(0)..decimals {
        value = push_digit(value, 0)?;
    }
    Ok(if negative { -value } else { value })
}

/// Whether the text has the syntax of a FIX float, whatever its size and precision. For such a text,
/// [`parse_scaled`] never returns [`DecimalError::Junk`].
#[inline]
pub fn is_decimal(text: &[u8]) -> bool {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let mut has_point = false;
    let is_valid = |b: &u8| b.is_ascii_digit() || *b == b'.' && !std::mem::replace(&mut has_point, true);
    digits.iter().all(is_valid) && digits.len() > usize::from(has_point)
}

#[inline]
fn push_digit(value: i64, digit: u8) -> Result<i64, DecimalError> {
    value.checked_mul(10).and_then(|v| v.checked_add(i64::from(digit))).ok_or(DecimalError::Overflow)
}

/// Appends `value` / 10^`decimals` with exactly `decimals` decimals.
pub fn write_scaled(out: &mut Vec<u8>, value: impl Into<i128>, decimals: u8) {
    let value = value.into();
    if value < 0 {
        out.push(b'-');
    }
    write_unsigned(out, value.unsigned_abs(), decimals);
}

/// Appends `value` / 10^`decimals`.
#[inline(always)]
fn write_unsigned(out: &mut Vec<u8>, value: u128, decimals: u8) {
    match u64::try_from(value) {
        Ok(value) if value < word::NUMBER_LIMIT && usize::from(decimals) < word::LEN => {
            write_short(out, value, decimals.into());
        }
        _ => write_long(out, value, decimals),
    }
}

/// The fast path of `write_unsigned`, for numbers of at most eight digits including the mandatory one before
/// the decimal point.
#[inline(always)]
fn write_short(out: &mut Vec<u8>, value: u64, decimals: usize) {
    let (digits, zeros) = word::digits(value);
    let whole = word::LEN - decimals;
    let skipped = zeros.min(whole - 1);
    word::append(out, digits >> (8 * skipped), whole - skipped);
    if decimals > 0 {
        word::append(out, u64::from(b'.') | digits >> (8 * whole) << 8, 1 + decimals);
    }
}

#[inline(never)]
fn write_long(out: &mut Vec<u8>, value: u128, decimals: u8) {
    let mut buffer = itoa::Buffer::new();
    // Almost all values fit in 64 bits, and formatting wider ones takes many times as long.
    let digits = match u64::try_from(value) {
        Ok(value) => buffer.format(value),
        Err(_) => buffer.format(value),
    }
    .as_bytes();
    if decimals == 0 {
        return out.extend_from_slice(digits);
    }
    let decimals = usize::from(decimals);
    let (whole, behind) = digits.split_at(digits.len().saturating_sub(decimals));
    out.extend_from_slice(if whole.is_empty() { b"0" } else { whole });
    out.push(b'.');
    out.resize(out.len() + decimals - behind.len(), b'0');
    out.extend_from_slice(behind);
}

/// Appends an unsigned integer.
#[inline]
pub fn write_u64(out: &mut Vec<u8>, value: u64) {
    write_unsigned(out, value.into(), 0);
}

/// Appends the average price AvgPx(6): `notional` (the sum of price times quantity, prices scaled by
/// 10^`price_decimals`) over `quantity`, with exactly `decimals` decimals, rounded half up. Zero quantity
/// gives zero.
///
/// # Panics
/// If a scale exceeds [`MAX_DECIMALS`].
pub fn write_average(out: &mut Vec<u8>, notional: u128, quantity: u64, price_decimals: u8, decimals: u8) {
    assert!(price_decimals.max(decimals) <= MAX_DECIMALS, "a scale has at most {MAX_DECIMALS} decimals");
    if quantity == 0 {
        return write_unsigned(out, 0, decimals);
    }
    // The divisor is at most 2^64 * 10^18 < 2^124, so doubling the remainder below cannot overflow.
    let divisor = u128::from(quantity) * 10u128.pow(u32::from(price_decimals.saturating_sub(decimals)));
    let mut quotient = notional / divisor;
    let mut rest = notional % divisor;
    let mut more = decimals.saturating_sub(price_decimals);
    while more > 0 {
        // `more` > 0 means that the divisor is the quantity alone, so rest * 10 < 2^68.
        let Some(shifted) = quotient.checked_mul(10) else { break };
        rest *= 10;
        quotient = shifted + rest / divisor;
        rest %= divisor;
        more -= 1;
    }
    if rest * 2 >= divisor {
        quotient = quotient.saturating_add(1);
    }
    write_unsigned(out, quotient, decimals - more);
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn trailing_zeros_count_as_written_decimals() {
        assert_eq!(["5", "5.", " 0.010 "].map(decimals_of), [0, 0, 3]);
        assert_eq!(decimals_of(&format!("0.{}", "0".repeat(256))), u8::MAX);
    }

    fn scaled(value: i128, decimals: u8) -> String {
        let mut out = Vec::new();
        write_scaled(&mut out, value, decimals);
        String::from_utf8(out).unwrap()
    }

    fn average(notional: u128, quantity: u64, price_decimals: u8, decimals: u8) -> String {
        let mut out = Vec::new();
        write_average(&mut out, notional, quantity, price_decimals, decimals);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn decimals_are_parsed_at_their_scale() {
        assert_eq!(parse_scaled(b"12.34", 2), Ok(1234));
        assert_eq!(parse_scaled(b"-0.5", 2), Ok(-50));
        assert_eq!(parse_scaled(b"002000.00", 0), Ok(2000));
        assert_eq!(parse_scaled(b".5", 1), Ok(5));
        assert_eq!(parse_scaled(b"3.", 1), Ok(30));
        assert_eq!(parse_scaled(b"10.5000", 2), Ok(1050));
        assert_eq!(parse_scaled(b"9223372036854775807", 0), Ok(i64::MAX));
    }

    #[test]
    fn numbers_that_do_not_fit_the_scale_are_refused_with_the_reason() {
        assert_eq!(parse_scaled(b"12.345", 2), Err(DecimalError::TooManyDecimals));
        assert_eq!(parse_scaled(b"9223372036854775808", 0), Err(DecimalError::Overflow));
        assert_eq!(parse_scaled(b"92233720368547758.08", 3), Err(DecimalError::Overflow));
        for junk in ["", "-", ".", "-.", "+1", "1.2.3", "1e5", " 1", "1 ", "0x1", "NaN", "--1"] {
            assert_eq!(parse_scaled(junk.as_bytes(), 2), Err(DecimalError::Junk), "{junk}");
        }
    }

    #[test]
    fn scaled_integers_are_written_with_all_their_decimals() {
        assert_eq!(scaled(1234, 2), "12.34");
        assert_eq!(scaled(-5, 2), "-0.05");
        assert_eq!(scaled(0, 0), "0");
        assert_eq!(scaled(0, 3), "0.000");
        assert_eq!(scaled(i128::from(i64::MIN), 0), "-9223372036854775808");
        assert_eq!(scaled(i128::MIN, 38).len(), 41);
    }

    #[test]
    fn averages_are_rounded_half_up() {
        assert_eq!(average(10, 4, 0, 2), "2.50");
        assert_eq!(average(10, 4, 0, 0), "3");
        assert_eq!(average(1, 3, 0, 4), "0.3333");
        assert_eq!(average(2, 3, 0, 4), "0.6667");
        assert_eq!(average(30_015, 3, 2, 2), "100.05");
        assert_eq!(average(1005, 1, 2, 1), "10.1");
        assert_eq!(average(0, 0, 2, 2), "0.00");
    }

    proptest! {
        #[test]
        fn written_decimals_are_parsed_to_the_same_value(value in any::<i64>().prop_filter("i64::MIN has no positive", |v| *v != i64::MIN), decimals in 0u8..=18) {
            prop_assert_eq!(parse_scaled(scaled(i128::from(value), decimals).as_bytes(), decimals), Ok(value));
        }

        #[test]
        fn averages_agree_with_exact_arithmetic(notional in 0u128..1 << 60, quantity in 1u64..1 << 40, from in 0u8..6, to in 0u8..6) {
            // round(notional * 10^to / (quantity * 10^from)) half up
            let (n, d) = (notional * 10u128.pow(u32::from(to)), u128::from(quantity) * 10u128.pow(u32::from(from)));
            prop_assert_eq!(average(notional, quantity, from, to), scaled(((2 * n + d) / (2 * d)) as i128, to));
        }

        #[test]
        fn any_bytes_are_parsed_without_panic(bytes in proptest::collection::vec(any::<u8>(), 0..30), decimals in 0u8..=18) {
            let _ = parse_scaled(&bytes, decimals);
        }

        #[test]
        fn is_decimal_agrees_with_parse_scaled(text in "[-+.0-9e]{0,12}") {
            let junk = parse_scaled(text.as_bytes(), 0) == Err(DecimalError::Junk);
            prop_assert_eq!(is_decimal(text.as_bytes()), !junk);
        }
    }
}
