//! Money: exact decimal amounts, and currencies with the digits that ISO 4217 gives them.

use decimals::decimal::DecimalError;
use std::fmt;
use std::iter::Sum;
use std::ops::{Add, AddAssign, Neg, Sub};

/// Decimal places of an [`Amount`]. Card scheme fees need more precision than their currency has.
const FRACTION_DIGITS: u8 = 6;
/// An amount has at most 18 digits before the point. Sums of 10 trillion such amounts still fit.
const LIMIT: i128 = 10_i128.pow(18 + FRACTION_DIGITS as u32);

/// A currency of ISO 4217.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Currency {
    code: [u8; 3],
    digits: u8,
}

impl Currency {
    /// Looks up a currency by its code, ignoring case. Returns `None` for unknown codes and for those that
    /// are not payment currencies, such as gold.
    #[must_use]
    pub fn from_code(code: &str) -> Option<Self> {
        let code = code.trim().to_ascii_uppercase();
        let digits = iso_currency::Currency::from_code(&code)?.exponent()?;
        Some(Self { code: code.as_bytes().try_into().ok()?, digits: u8::try_from(digits).ok()? })
    }

    /// The ISO 4217 code in upper case.
    #[must_use]
    pub fn code(&self) -> &str {
        std::str::from_utf8(&self.code).expect("codes are ASCII")
    }

    /// The currency's number of decimal places.
    #[must_use]
    pub fn digits(self) -> usize {
        usize::from(self.digits)
    }
}

impl fmt::Display for Currency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code())
    }
}

impl fmt::Debug for Currency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code())
    }
}

/// The smallest amount that has `digits` decimal places, in millionths.
fn unit(digits: usize) -> i128 {
    (digits..usize::from(FRACTION_DIGITS)).fold(1, |unit, _| unit * 10)
}

/// An exact decimal amount of some currency, in millionths. It can be negative.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Amount(i128);

/// Why a string cannot be parsed as an amount.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AmountError {
    /// The string is not a decimal number.
    #[error("it is not a decimal number such as 12.50")]
    Malformed,
    /// The string has more decimal places than allowed.
    #[error("it has too many digits after the decimal point")]
    TooFine,
    /// The integer part has more than 18 digits.
    #[error("it is too large")]
    TooLarge,
}

impl Amount {
    /// The amount zero.
    pub const ZERO: Self = Self(0);

    /// Parses a decimal string such as `-12.50`.
    ///
    /// # Errors
    /// The string is malformed or has too many digits.
    pub fn parse(text: &str) -> Result<Self, AmountError> {
        let unsigned = text.strip_prefix('+').filter(|rest| !rest.starts_with('-'));
        match decimals::amount::parse(unsigned.unwrap_or(text).as_bytes(), FRACTION_DIGITS) {
            Ok(millionths) if millionths.abs() < LIMIT => Ok(Self(millionths)),
            Ok(_) | Err(DecimalError::Overflow) => Err(AmountError::TooLarge),
            Err(DecimalError::TooManyDecimals) => Err(AmountError::TooFine),
            Err(DecimalError::Junk) => Err(AmountError::Malformed),
        }
    }

    /// Parses an amount from the wallet, whose currencies may have up to 18 decimal places. Digits beyond the
    /// sixth are truncated. Otherwise anyone could make a balance unparsable by sending a tiny amount.
    ///
    /// # Errors
    /// The string is not a decimal number, or the amount is too large.
    pub fn parse_truncated(text: &str) -> Result<Self, AmountError> {
        let end = text.find('.').map_or(text.len(), |point| point + 1 + usize::from(FRACTION_DIGITS));
        let kept = text.split_at_checked(end).filter(|(_, rest)| rest.bytes().all(|b| b.is_ascii_digit()));
        Self::parse(kept.map_or(text, |(kept, _)| kept))
    }

    /// Parses an unsigned amount with no more decimal places than `currency` has. Zero is accepted.
    ///
    /// # Errors
    /// The string is malformed, has a sign, or has too many digits.
    pub fn parse_payable(text: &str, currency: Currency) -> Result<Self, AmountError> {
        if !text.bytes().next().is_some_and(|b| b.is_ascii_digit()) {
            return Err(AmountError::Malformed);
        }
        let behind_point = text.split_once('.').map(|(_, fraction)| fraction.len());
        if behind_point.is_some_and(|digits| digits > currency.digits()) {
            return Err(AmountError::TooFine);
        }
        Self::parse(text)
    }

    /// Converts from the currency's minor units, such as cents.
    #[must_use]
    pub fn from_minor(units: i64, currency: Currency) -> Self {
        Self::from_units(units, currency.digits())
    }

    /// Converts to the currency's minor units. Returns `None` if that would lose precision or overflow.
    #[must_use]
    pub fn to_minor(self, currency: Currency) -> Option<i64> {
        self.to_units(currency.digits())
    }

    /// Converts from a scaled integer with `digits` decimal places (at most six).
    #[must_use]
    pub fn from_units(units: i64, digits: usize) -> Self {
        Self(i128::from(units) * unit(digits))
    }

    /// Converts to a scaled integer with `digits` decimal places. Returns `None` if that would lose precision
    /// or overflow.
    #[must_use]
    pub fn to_units(self, digits: usize) -> Option<i64> {
        if self.0 % unit(digits) == 0 { i64::try_from(self.0 / unit(digits)).ok() } else { None }
    }

    /// Formats the amount with at least the currency's number of decimal places.
    #[must_use]
    pub fn to_text(self, currency: Currency) -> String {
        self.text_with(currency.digits())
    }

    /// Formats the amount without trailing decimal zeros, for amounts that are not tied to one currency.
    #[must_use]
    pub fn to_plain_text(self) -> String {
        self.text_with(0)
    }

    fn text_with(self, least_digits: usize) -> String {
        let text = decimals::amount::format(self.0, FRACTION_DIGITS);
        let least = text.len() - usize::from(FRACTION_DIGITS) + least_digits;
        let len = text.trim_end_matches('0').len().max(least);
        text[..len].trim_end_matches('.').to_owned()
    }

    /// The share `part / whole` of this amount, rounded to the currency's smallest unit. Zero if `whole` is
    /// not above zero.
    #[must_use]
    pub fn portion(self, part: Self, whole: Self, currency: Currency) -> Self {
        let units = |amount: Self| amount.to_minor(currency).map(i128::from);
        match (units(self), units(part), units(whole)) {
            (Some(amount), Some(part), Some(whole)) if whole > 0 => {
                // The product fits in an `i128`, because each factor has at most 63 bits.
                let rounded = (amount * part + whole / 2) / whole;
                i64::try_from(rounded).map_or(Self::ZERO, |units| Self::from_minor(units, currency))
            }
            _ => Self::ZERO,
        }
    }

    /// Splits the amount in proportion to `weights`. The parts add up to the amount exactly, unless all
    /// weights are zero.
    #[must_use]
    pub fn divide(self, weights: &[Self], currency: Currency) -> Vec<Self> {
        let whole = weights.iter().copied().sum();
        let (mut weighed, mut given) = (Self::ZERO, Self::ZERO);
        let part = |weight: &Self| {
            weighed += *weight;
            // Round the running total instead of each part, so that rounding errors do not accumulate.
            let before = std::mem::replace(&mut given, self.portion(weighed, whole, currency));
            given - before
        };
        weights.iter().map(part).collect()
    }

    /// Whether it is zero.
    #[must_use]
    pub fn is_zero(self) -> bool {
        self.0 == 0
    }

    /// Whether it is below zero.
    #[must_use]
    pub fn is_negative(self) -> bool {
        self.0 < 0
    }

    /// The amount without its sign.
    #[must_use]
    pub fn abs(self) -> Self {
        Self(self.0.abs())
    }
}

impl Add for Amount {
    type Output = Self;
    fn add(self, other: Self) -> Self {
        Self(self.0 + other.0)
    }
}

impl AddAssign for Amount {
    fn add_assign(&mut self, other: Self) {
        self.0 += other.0;
    }
}

impl Sub for Amount {
    type Output = Self;
    fn sub(self, other: Self) -> Self {
        Self(self.0 - other.0)
    }
}

impl Neg for Amount {
    type Output = Self;
    fn neg(self) -> Self {
        Self(-self.0)
    }
}

impl Sum for Amount {
    fn sum<I: Iterator<Item = Self>>(amounts: I) -> Self {
        amounts.fold(Self::ZERO, Add::add)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn currency(code: &str) -> Currency {
        Currency::from_code(code).expect(code)
    }

    #[test]
    fn an_amount_is_written_with_the_digits_of_its_currency() {
        for (text, code, written) in [
            ("12.5", "USD", "12.50"),
            ("-0.05", "EUR", "-0.05"),
            ("1000", "JPY", "1000"),
            ("1.2", "BHD", "1.200"),
            ("0.1234", "USD", "0.1234"),
            ("007", "usd", "7.00"),
        ] {
            assert_eq!(Amount::parse(text).map(|amount| amount.to_text(currency(code))), Ok(written.into()));
        }
    }

    #[test]
    fn surplus_digits_are_refused_and_never_rounded() {
        assert_eq!(Amount::parse_payable("12.505", currency("USD")), Err(AmountError::TooFine));
        assert_eq!(Amount::parse_payable("12.500", currency("USD")), Err(AmountError::TooFine));
        assert_eq!(Amount::parse_payable("1.0", currency("JPY")), Err(AmountError::TooFine));
        assert!(Amount::parse_payable("1.005", currency("KWD")).is_ok());
        assert_eq!(Amount::parse("0.1234567"), Err(AmountError::TooFine));
        assert_eq!(Amount::parse("1234567890123456789"), Err(AmountError::TooLarge));
        for text in ["", ".", "-", "1,5", "1e3", " 1", "--1", "+-1", "٣"] {
            assert_eq!(Amount::parse(text), Err(AmountError::Malformed), "{text:?}");
        }
        assert_eq!(Amount::parse_payable("-1", currency("USD")), Err(AmountError::Malformed));
    }

    #[test]
    fn smallest_units_follow_the_currency() {
        let amount = Amount::parse("12.5").expect("a number");
        assert_eq!(amount.to_minor(currency("USD")), Some(1_250));
        assert_eq!(amount.to_minor(currency("KWD")), Some(12_500));
        assert_eq!(amount.to_minor(currency("JPY")), None);
        assert_eq!(Amount::from_minor(1_250, currency("USD")), amount);
        let (third, whole) = (Amount::from_minor(1, currency("USD")), Amount::from_minor(3, currency("USD")));
        assert_eq!(amount.portion(third, whole, currency("USD")).to_minor(currency("USD")), Some(417));
        assert_eq!(amount.portion(third, Amount::ZERO, currency("USD")), Amount::ZERO);
        assert_eq!(Currency::from_code("XAU"), None);
        assert_eq!(Currency::from_code("US"), None);
    }
}
