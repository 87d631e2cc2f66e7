//! Decimal numbers as operators write them.

use decimals::decimal::MAX_DECIMALS;

/// Parses an unsigned decimal string into an integer scaled by 10^`decimals`: "12.5" with two decimals is 1250.
///
/// It is stricter than FIX. Surplus zeros are rejected, because "1.000" may mean a thousand, and so is a point
/// at either end, which suggests a lost digit.
pub fn parse_scaled(text: &str, decimals: u8) -> Result<i128, String> {
    let places = text.split_once('.').map(|(_, fraction)| fraction.len());
    let is_plain = text.starts_with(|first: char| first.is_ascii_digit())
        && places.is_none_or(|places| (1..=decimals.into()).contains(&places));
    let parsed =
        (is_plain && decimals <= MAX_DECIMALS).then(|| decimals::amount::parse(text.as_bytes(), decimals));
    (parsed.and_then(Result::ok))
        .ok_or_else(|| format!("\"{text}\" is not a number with at most {decimals} decimals, as in \"1250\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_scaled_by_its_decimals() {
        assert_eq!(parse_scaled("1250", 0), Ok(1_250));
        assert_eq!(parse_scaled("12.5", 2), Ok(1_250));
        assert_eq!(parse_scaled("0.000001", 6), Ok(1));
    }

    #[test]
    fn an_ambiguous_or_oversized_number_is_refused_with_an_example() {
        for text in ["", "-1", "+1", "1.", "1.234", "1.000", "1e5", ".5", "1.2.3", &"9".repeat(40)] {
            assert!(parse_scaled(text, 2).unwrap_err().contains("as in"), "{text}");
        }
        assert!(parse_scaled("1", MAX_DECIMALS + 1).is_err());
    }
}
