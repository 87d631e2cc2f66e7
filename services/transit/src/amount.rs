//! Decimal amounts that stay comparable when two clusters give a currency different numbers of decimal
//! places.

use exchange_messages::Money;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::{Add, Neg};

/// The maximum number of decimal places of a currency.
const MAX_DECIMALS: u8 = 18;

/// A decimal number, normalised to have no trailing zeros in its fraction, so that equal values compare
/// equal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Amount {
    pub(crate) units: i128,
    pub(crate) decimals: u8,
}

impl Amount {
    /// Converts from minor units of a currency with `decimals` decimal places.
    #[must_use]
    pub fn new(Money(mut units): Money, decimals: u8) -> Self {
        let mut decimals = decimals.min(MAX_DECIMALS);
        while decimals > 0 && units % 10 == 0 {
            (units, decimals) = (units / 10, decimals - 1);
        }
        Self { units, decimals }
    }

    /// Converts to minor units of a currency with `decimals` decimal places. Returns `None` if that would
    /// lose precision or overflow.
    #[must_use]
    pub fn units(self, decimals: u8) -> Option<Money> {
        let scale = 10_i128.checked_pow(decimals.checked_sub(self.decimals)?.into())?;
        self.units.checked_mul(scale).map(Money)
    }

    /// The sign of the amount: -1, 0 or 1.
    #[must_use]
    pub const fn signum(self) -> i128 {
        self.units.signum()
    }
}

impl Add for Amount {
    type Output = Self;

    /// Adds with saturation. The amounts summed for one transfer share a currency and are each limited to
    /// 2^100 units, far below the saturation point.
    fn add(self, other: Self) -> Self {
        let decimals = self.decimals.max(other.decimals);
        let units = |of: Self| of.units.saturating_mul(10_i128.pow((decimals - of.decimals).into()));
        Self::new(Money(units(self).saturating_add(units(other))), decimals)
    }
}

impl Neg for Amount {
    type Output = Self;

    fn neg(self) -> Self {
        Self { units: self.units.saturating_neg(), ..self }
    }
}

impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&decimals::amount::format(self.units, self.decimals))
    }
}

impl From<Amount> for String {
    fn from(amount: Amount) -> Self {
        amount.to_string()
    }
}

impl TryFrom<String> for Amount {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        const WRONG: &str = "an amount is a decimal string with at most 18 decimals";
        let fraction =
            decimals::amount::shortest(&text).split_once('.').map_or(0, |(_, digits)| digits.len());
        let decimals = u8::try_from(fraction).ok().filter(|count| *count <= MAX_DECIMALS).ok_or(WRONG)?;
        let units = decimals::amount::parse(text.as_bytes(), decimals).map_err(|_| WRONG)?;
        Ok(Self { units, decimals })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_of_clusters_with_different_decimals_are_compared_and_added() {
        let of = |text: &str| Amount::try_from(text.to_owned()).expect("a decimal string");
        assert_eq!(of("12.5000"), Amount::new(Money(1_250), 2));
        assert_eq!((of("12.5") + -of("0.505")).to_string(), "11.995");
        assert_eq!(of("100") + -of("100.00"), Amount::default());
        assert_eq!((of("12.5").units(4), of("12.5").units(0)), (Some(Money(125_000)), None));
        let largest = Amount::new(Money(1 << 100), 18);
        assert_eq!(of(&largest.to_string()), largest);
    }
}
