//! Amounts of money as scaled 128-bit integers. Prices fit in 64 bits, but amounts do not: with 18 decimals,
//! an `i64` could hold only nine whole units.

use crate::decimal::{self, DecimalError, MAX_DECIMALS};

/// The maximum number of digits in a scaled amount. Every 38-digit number fits in an `i128`.
const MAX_DIGITS: usize = 38;

/// Parses an amount into an integer scaled by 10^`decimals`, as [`decimal::parse_scaled`] does for prices.
///
/// # Errors
/// The string is not a decimal number, has more decimals than the scale, or is too large.
///
/// # Panics
/// If `decimals` exceeds [`MAX_DECIMALS`].
pub fn parse(text: &[u8], decimals: u8) -> Result<i128, DecimalError> {
    assert!(decimals <= MAX_DECIMALS, "a scale has at most {MAX_DECIMALS} decimals");
    if !decimal::is_decimal(text) {
        return Err(DecimalError::Junk);
    }
    let (is_negative, digits) = match text.split_first() {
        Some((b'-', rest)) => (true, rest),
        _ => (false, text),
    };
    let point = digits.iter().position(|b| *b == b'.').unwrap_or(digits.len());
    let (whole, behind) = (&digits[..point], digits.get(point + 1..).unwrap_or_default());
    let scale = usize::from(decimals);
    if behind.iter().skip(scale).any(|b| *b != b'0') {
        return Err(DecimalError::TooManyDecimals);
    }
    let leading_zeros = whole.iter().take_while(|b| **b == b'0').count();
    if whole.len() - leading_zeros + scale > MAX_DIGITS {
        return Err(DecimalError::Overflow);
    }
    let zeros = std::iter::repeat(&b'0');
    let value = whole.iter().chain(behind.iter().chain(zeros).take(scale));
    let value = value.fold(0, |value, digit| 10 * value + i128::from(digit - b'0'));
    Ok(if is_negative { -value } else { value })
}

/// Formats `value` / 10^`decimals` with exactly `decimals` decimal places.
#[must_use]
pub fn format(value: impl Into<i128>, decimals: u8) -> String {
    let mut text = Vec::with_capacity(24);
    decimal::write_scaled(&mut text, value, decimals);
    String::from_utf8(text).expect("digits, a point and a minus")
}

/// Strips trailing zeros from the fraction of a decimal string, and the decimal point if no fraction remains.
#[must_use]
pub fn shortest(amount: &str) -> &str {
    if amount.contains('.') { amount.trim_end_matches('0').trim_end_matches('.') } else { amount }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn an_amount_can_be_larger_than_a_price() {
        assert_eq!(parse(b"12.5", 2), Ok(1250));
        assert_eq!(parse(b"-0012.50000", 2), Ok(-1250));
        assert_eq!(parse(b"1000000000.000000000000000001", 18), Ok(1_000_000_000_000_000_000_000_000_001));
        assert_eq!(parse(&[b'9'; 38], 0), Ok(10_i128.pow(38) - 1));
        assert_eq!(parse(&[b'9'; 39], 0), Err(DecimalError::Overflow));
        assert_eq!(parse(b"12.505", 2), Err(DecimalError::TooManyDecimals));
        for junk in ["", "-", ".", "1e3", "+1", "1,000", " 1", "--1"] {
            assert_eq!(parse(junk.as_bytes(), 2), Err(DecimalError::Junk), "{junk}");
        }
    }

    proptest! {
        #[test]
        fn it_agrees_with_prices_as_far_as_these_go(text in "-?[0-9]{0,12}(\\.[0-9]{0,5})?", decimals in 0u8..=6) {
            prop_assert_eq!(parse(text.as_bytes(), decimals), decimal::parse_scaled(text.as_bytes(), decimals).map(i128::from));
        }
    }
}
