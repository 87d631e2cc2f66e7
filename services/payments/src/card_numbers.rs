//! Finds card numbers in requests. None may reach this service: whoever stores one answers for it under PCI DSS.

/// Digits of a card number.
const LENGTHS: std::ops::RangeInclusive<usize> = 13..=19;

/// Whether a text holds a card number: with blanks, hyphens or none between its digits.
#[must_use]
pub fn contains_card_number(text: &str) -> bool {
    let text = without_uuids(text);
    let mut groups: Vec<&[u8]> = Vec::new();
    let bytes = text.as_bytes();
    let mut at = 0;
    while at < bytes.len() {
        let length = bytes[at..].iter().take_while(|b| b.is_ascii_digit()).count();
        if length > 0 {
            groups.push(&bytes[at..at + length]);
            at += length;
            // One character between two groups belongs to the number.
            let is_joined = matches!(bytes.get(at), Some(b' ' | b'-'))
                && bytes.get(at + 1).is_some_and(u8::is_ascii_digit);
            if is_joined {
                at += 1;
                continue;
            }
        } else {
            at += 1;
        }
        if !groups.is_empty() {
            if has_card_number(&groups) {
                return true;
            }
            groups.clear();
        }
    }
    has_card_number(&groups)
}

/// Whether a text is the number of a bank account: an IBAN, or digits alone.
#[must_use]
pub fn is_bank_account_number(text: &str) -> bool {
    let text: Vec<u8> = text.bytes().filter(|b| !matches!(b, b' ' | b'-' | b'.' | b'/')).collect();
    if text.iter().all(u8::is_ascii_digit) {
        return true;
    }
    let is_form = (15..=34).contains(&text.len())
        && text[..2].iter().all(u8::is_ascii_alphabetic)
        && text[2..4].iter().all(u8::is_ascii_digit)
        && text.iter().all(u8::is_ascii_alphanumeric);
    // ISO 13616: the first four characters go to the end, letters count from 10 on.
    let value = |b: &u8| char::from(*b).to_digit(36).unwrap_or_default();
    let moved = || text[4..].iter().chain(&text[..4]).map(value);
    is_form && moved().fold(0, |rest, value| (rest * if value > 9 { 100 } else { 10 } + value) % 97) == 1
}

/// Looks at every row of neighbouring groups: a quantity may stand before the number.
fn has_card_number(groups: &[&[u8]]) -> bool {
    (0..groups.len()).any(|first| {
        let mut digits = Vec::new();
        groups[first..].iter().any(|group| {
            digits.extend_from_slice(group);
            LENGTHS.contains(&digits.len()) && is_card_number(&digits)
        })
    })
}

/// Whether the check digit is right and card issuers use the first digits. Times in milliseconds begin otherwise.
fn is_card_number(digits: &[u8]) -> bool {
    let is_issued = match digits[0] {
        b'2'..=b'6' => true,
        b'1' => digits.len() == 15,
        b'8' => matches!(digits[1], b'1' | b'2'),
        b'9' => digits.starts_with(b"9792"),
        _ => false,
    };
    let luhn: u32 = digits.iter().rev().enumerate().fold(0, |sum, (index, digit)| {
        let value = u32::from(digit - b'0');
        let value = if index % 2 == 1 { value * 2 } else { value };
        sum + value / 10 + value % 10
    });
    is_issued && luhn.is_multiple_of(10)
}

/// Replaces UUIDs, whose digits could be taken for a card number.
fn without_uuids(text: &str) -> String {
    const GROUPS: [usize; 5] = [8, 4, 4, 4, 12];
    let is_uuid = |part: &str| {
        let groups: Vec<&str> = part.split('-').collect();
        groups.len() == GROUPS.len()
            && groups
                .iter()
                .zip(GROUPS)
                .all(|(group, len)| group.len() == len && group.bytes().all(|b| b.is_ascii_hexdigit()))
    };
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '-';
    let mut result = String::with_capacity(text.len());
    let mut rest = text;
    while !rest.is_empty() {
        let end = rest.find(|c: char| !is_word(c)).unwrap_or(rest.len());
        let (word, behind) = rest.split_at(end);
        result.push_str(if is_uuid(word) { "uuid" } else { word });
        let next = behind.chars().next().map_or(0, char::len_utf8);
        result.push_str(&behind[..next]);
        rest = &behind[next..];
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn card_numbers_are_found_however_they_are_written() {
        for text in [
            "4242424242424242",
            "{\"card\": \"4242 4242 4242 4242\"}",
            "5555-5555-5555-4444",
            "2 4242 4242 4242 4242",
            "3782 822463 10005",
            "card4000056655665556x",
            "6011111111111117, thanks",
        ] {
            assert!(contains_card_number(text), "{text}");
        }
    }

    #[test]
    fn ids_times_and_amounts_are_no_card_numbers() {
        for text in [
            "4242424242424241",
            "01589980-2664-1112-9621-024201300025",
            "1798070400123",
            "1798070400123456789",
            "42424242424242424242424242424242",
            "12.50",
            "",
        ] {
            assert!(!contains_card_number(text), "{text}");
        }
        assert!((0..100_000_u64).all(|n| !contains_card_number(&(1_798_070_400_000 + n).to_string())));
    }
}
