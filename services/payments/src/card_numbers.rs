//! Finds card numbers in requests: storing one would put the service in the scope of PCI DSS.
//!
//! One number in ten passes the Luhn check, so that alone would reject many ordinary values. A card number
//! also has the prefix and length of a card network, is grouped like one, and is not part of an IBAN, a UUID
//! or a hash.

use std::ops::RangeInclusive;

/// The first four digits that card networks use, and the lengths of their numbers.
///
/// Numbers of 13 digits are left out: such cards are obsolete, and EANs and phone numbers have that length.
const NETWORKS: [(RangeInclusive<u32>, &[usize]); 21] = [
    (2200..=2205, &[16, 19]),     // Mir, Borica
    (2221..=2720, &[16]),         // Mastercard
    (3000..=3059, &[14, 16]),     // Diners Club
    (3095..=3095, &[14, 16]),     // Diners Club
    (3400..=3499, &[15]),         // American Express
    (3528..=3589, &[16, 19]),     // JCB
    (3600..=3699, &[14, 16]),     // Diners Club
    (3700..=3799, &[15]),         // American Express
    (3800..=3999, &[14, 16]),     // Diners Club
    (4000..=4999, &[16, 19]),     // Visa
    (5000..=5099, &[16, 18, 19]), // Maestro, Dankort, Elo, Verve
    (5100..=5599, &[16]),         // Mastercard
    (5600..=5899, &[16, 19]),     // Maestro
    (6000..=6999, &[16, 19]),     // Discover, Maestro, RuPay, UnionPay
    (6200..=6299, &[17, 18]),     // UnionPay
    (6700..=6799, &[17, 18]),     // Maestro, Bancontact
    (8100..=8299, &[16, 19]),     // RuPay, UnionPay
    (8600..=8600, &[16]),         // Uzcard
    (9704..=9704, &[16, 19]),     // Napas
    (9792..=9792, &[16]),         // Troy
    (9860..=9860, &[16]),         // Humo
];
/// The maximum number of separator characters between two digit groups, as in `4242 - 4242`.
const LONGEST_GAP: usize = 3;
/// The maximum number of digit groups printed on a card.
const MOST_GROUPS: usize = 5;
const IBAN_LENGTHS: RangeInclusive<usize> = 15..=34;
const UUID: &[u8] = b"xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
/// Hexadecimal words of this length or more are hashes and object ids.
const SHORTEST_HASH: usize = 24;

/// A run of digits, and the separator that precedes it.
struct Group<'a> {
    gap: &'a [u8],
    digits: &'a [u8],
}

/// Whether a string contains a card number, with spaces, hyphens, dots or nothing between its groups.
#[must_use]
pub fn contains_card_number(text: &str) -> bool {
    let mut text: Vec<u8> = text.chars().map(to_ascii).collect();
    hide_identifiers(&mut text);
    let mut groups = Vec::new();
    let mut gap: &[u8] = &[];
    for part in text.chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()) {
        if part[0].is_ascii_digit() {
            groups.push(Group { gap, digits: part });
            continue;
        }
        gap = part;
        if gap.len() > LONGEST_GAP || !gap.iter().all(|byte| b" -.".contains(byte)) {
            if has_card_number(&groups) {
                return true;
            }
            groups.clear();
        }
    }
    has_card_number(&groups)
}

/// Maps Unicode digits, dashes and spaces to their ASCII equivalents. Other characters that do not fit in a
/// byte become `?`.
fn to_ascii(character: char) -> u8 {
    // Arabic, Persian and full-width digits.
    let zero = ['\u{660}', '\u{6f0}', '\u{ff10}'].map(u32::from).into_iter();
    let digit = zero
        .filter_map(|zero| u8::try_from(u32::from(character).checked_sub(zero)?).ok())
        .find(|digit| *digit < 10);
    match character {
        '\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{ff0d}' => b'-',
        _ if character.is_whitespace() => b' ',
        _ => digit.map(|digit| b'0' + digit).or(u8::try_from(character).ok()).unwrap_or(b'?'),
    }
}

/// Overwrites UUIDs, hashes and IBANs, parts of which can look like a card number.
fn hide_identifiers(text: &mut [u8]) {
    for at in 0..text.len() {
        if at == 0 || !text[at - 1].is_ascii_alphanumeric() {
            let rest = &text[at..];
            let length = uuid_length(rest).or_else(|| iban_length(rest)).or_else(|| hash_length(rest));
            text[at..at + length.unwrap_or(0)].fill(b'x');
        }
    }
}

fn uuid_length(text: &[u8]) -> Option<usize> {
    let fits = |(byte, form): (&u8, &u8)| if *form == b'-' { byte == form } else { byte.is_ascii_hexdigit() };
    text.get(..UUID.len())?.iter().zip(UUID).all(fits).then_some(UUID.len())
}

fn hash_length(text: &[u8]) -> Option<usize> {
    let word = text.split(|byte| !byte.is_ascii_alphanumeric()).next()?;
    let digits = word.strip_prefix(b"0x").unwrap_or(word);
    (digits.len() >= SHORTEST_HASH && digits.iter().all(u8::is_ascii_hexdigit)).then_some(word.len())
}

/// If `text` starts with an IBAN, returns its length, including any spaces or hyphens between its groups.
fn iban_length(text: &[u8]) -> Option<usize> {
    if !begins_like_iban(text) {
        return None;
    }
    let (mut compact, mut end, mut found) = (Vec::new(), 0, None);
    for word in text.split_inclusive(|byte| !byte.is_ascii_alphanumeric()) {
        let before = compact.len();
        compact.extend(word.iter().filter(|byte| byte.is_ascii_alphanumeric()));
        if compact.len() == before || compact.len() > *IBAN_LENGTHS.end() {
            break;
        }
        if is_iban(&compact) {
            found = Some(end + compact.len() - before);
        }
        end += word.len();
        if !matches!(word.last(), Some(b' ' | b'-')) {
            break;
        }
    }
    found
}

fn begins_like_iban(text: &[u8]) -> bool {
    matches!(text, [a, b, c, d, ..] if a.is_ascii_alphabetic() && b.is_ascii_alphabetic() && c.is_ascii_digit() && d.is_ascii_digit())
}

fn is_iban(text: &[u8]) -> bool {
    let is_form = IBAN_LENGTHS.contains(&text.len())
        && begins_like_iban(text)
        && text.iter().all(u8::is_ascii_alphanumeric);
    // The IBAN checksum (ISO 13616): move the first four characters to the end, and replace the letters
    // A to Z with 10 to 35. The resulting number modulo 97 must be 1.
    let value = |b: &u8| char::from(*b).to_digit(36).unwrap_or_default();
    let moved = || text[4..].iter().chain(&text[..4]).map(value);
    is_form && moved().fold(0, |rest, value| (rest * if value > 9 { 100 } else { 10 } + value) % 97) == 1
}

/// Whether a string looks like a bank account number: a valid IBAN, or only digits.
#[must_use]
pub fn is_bank_account_number(text: &str) -> bool {
    let text: Vec<u8> = text.bytes().filter(|b| !matches!(b, b' ' | b'-' | b'.' | b'/')).collect();
    text.iter().all(u8::is_ascii_digit) || is_iban(&text)
}

/// Whether any run of adjacent groups forms a card number. It need not span all groups: a quantity may
/// precede it, and an expiry date may follow.
fn has_card_number(groups: &[Group<'_>]) -> bool {
    let Some((first, rest)) = groups.split_first() else { return false };
    let length: usize = groups.iter().map(|group| group.digits.len()).sum();
    // A `+` and up to 15 digits is an E.164 phone number.
    if first.gap.ends_with(b"+") && length <= 15 {
        return false;
    }
    // Match 16 space-separated digits in any grouping, because people misplace spaces. Ids and dates use
    // other separators, and phone numbers are shorter.
    if length == 16
        && !rest.is_empty()
        && rest.iter().all(|group| group.gap == b" ")
        && is_card_number(groups)
    {
        return true;
    }
    (0..groups.len()).any(|start| {
        let is_fraction = start > 0 && groups[start].gap == b".";
        let mut candidates = (1..=MOST_GROUPS).filter_map(|count| groups.get(start..start + count));
        !is_fraction
            && candidates.any(|candidate| is_grouped_like_a_card(candidate) && is_card_number(candidate))
    })
}

fn is_grouped_like_a_card(groups: &[Group<'_>]) -> bool {
    let lengths: Vec<usize> = groups.iter().map(|group| group.digits.len()).collect();
    matches!(lengths[..], [_] | [4, 4, 4, 2..=7] | [4, 4, 4, 4, 1..=3] | [4, 6, 4 | 5] | [6, 13])
}

/// Whether the digits have the prefix and length of a card network's numbers, and pass the Luhn check.
fn is_card_number(groups: &[Group<'_>]) -> bool {
    let digits = || groups.iter().flat_map(|group| group.digits).map(|digit| u32::from(digit - b'0'));
    let (prefix, length) = (digits().take(4).fold(0, |prefix, digit| prefix * 10 + digit), digits().count());
    let weighted = digits().rev().zip([1, 2].into_iter().cycle()).map(|(digit, weight)| digit * weight);
    NETWORKS.iter().any(|(prefixes, lengths)| prefixes.contains(&prefix) && lengths.contains(&length))
        && weighted.fold(0, |sum, value| (sum + value / 10 + value % 10) % 10) == 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    const SAMPLES: usize = 5000;

    /// Replaces `#` by a digit and `%` by a hexadecimal one.
    fn fill(form: &str, random: &mut SmallRng) -> String {
        let mut digit = |radix| char::from_digit(random.random_range(0..radix), radix).unwrap();
        form.chars()
            .map(|c| match c {
                '#' => digit(10),
                '%' => digit(16),
                _ => c,
            })
            .collect()
    }

    fn grouped(text: &str, lengths: &[usize], gap: &str) -> String {
        let mut rest = text;
        let mut groups = Vec::new();
        for length in lengths.iter().cycle() {
            let (group, after) = rest.split_at(rest.len().min(*length));
            groups.push(group);
            rest = after;
            if rest.is_empty() {
                break;
            }
        }
        groups.join(gap)
    }

    /// How many of the generated values are taken for card numbers.
    fn rejected(kind: &str, mut generate: impl FnMut(&mut SmallRng) -> String) -> usize {
        let mut random = SmallRng::seed_from_u64(42);
        let count = (0..SAMPLES).filter(|_| contains_card_number(&generate(&mut random))).count();
        println!("{kind}: {count} of {SAMPLES}");
        count
    }

    #[test]
    fn the_test_cards_of_all_networks_are_found_however_they_are_typed() {
        for number in [
            "4242424242424242",
            "4000056655665556",
            "5555555555554444",
            "2223003122003222",
            "378282246310005",
            "371449635398431",
            "6011111111111117",
            "3056930009020004",
            "36227206271667",
            "30569309025904",
            "3566002020360505",
            "6200000000000005",
            "6205500000000000004",
            "6759649826438453",
            "5019717010103742",
            "67030000000000003",
        ] {
            let printed: &[usize] = match number.len() {
                14 | 15 => &[4, 6, 5],
                17 => &[4, 4, 4, 5],
                _ => &[4],
            };
            for gap in ["", " ", "-", ".", "  ", " - ", "\u{a0}", "\u{2013}", "\t"] {
                for typed in [grouped(number, printed, gap), grouped(number, &[4], gap)] {
                    for form in [
                        "N",
                        "{\"card\":\"N\"}",
                        "2 N",
                        "N 12/28 123",
                        "N 1228 123",
                        "cardNx",
                        "no.N, thanks",
                    ] {
                        let text = form.replace('N', &typed);
                        assert!(contains_card_number(&text), "{text}");
                    }
                }
            }
        }
        for text in [
            "42424242 42424242",
            "42 42 42 42 42 42 42 42",
            "42424 242 4242 4242",
            "４２４２４２４２４２４２４２４２",
            "DE89 3704 0044 0532 0130 00 or 4242 4242 4242 4242",
            "+49 30 123456 4242424242424242",
        ] {
            assert!(contains_card_number(text), "{text}");
        }
        assert!(!contains_card_number("4242424242424241") && !contains_card_number(""));
    }

    #[test]
    fn dates_and_timestamps_are_not_card_numbers() {
        for form in [
            "%Y%m%d-%H%M%S",
            "%Y%m%d%H%M%S",
            "%Y%m%d%H%M%S%3f",
            "%Y-%m-%d %H:%M:%S",
            "%Y-%m-%d-%H-%M-%S",
            "%Y%m%d-########",
            "%d-%m-%Y %H-%M-%S",
            "%Y-%m-%d %Y-%m-%d",
            "%d.%m.%Y - %d.%m.%Y",
            "%y%m%d-%H%M%S-####",
            "%s%3f",
            "%s%6f",
            "%s%9f",
            "%s.%6f",
        ] {
            let generate = |random: &mut SmallRng| {
                let time = jiff::Timestamp::from_microsecond(
                    random.random_range(1_600_000_000_000_000..2_100_000_000_000_000),
                );
                fill(&time.unwrap().strftime(form).to_string(), random)
            };
            assert_eq!(rejected(form, generate), 0, "{form}");
        }
    }

    #[test]
    fn phone_numbers_ids_and_fractions_are_not_card_numbers() {
        for form in [
            "+49 1## ########",
            "+491##########",
            "491##########",
            "0049 30 #### ####",
            "+86 1## #### ####",
            "+55 ## 9####-####",
            "+62 8##-####-####",
            "+39 0## #### ####",
            "+1 ###-###-####",
            "%%%%%%%%-%%%%-4%%%-8%%%-%%%%%%%%%%%%",
            "order-########-####-4###-8###-############",
            "%%%%%%%%%%%%%%%%%%%%%%%%",
            "0x%%%%%%%%%%%%%%%%%%%%%%%%%%%%%%%%%%%%%%%%",
            "###-#######-#######",
            "##-#####-#####",
            "#############",
            "1##################",
            "52.################",
        ] {
            assert_eq!(rejected(form, |random| fill(form, random)), 0, "{form}");
        }
    }

    #[test]
    fn eans_and_ibans_are_not_card_numbers() {
        for lengths in [&[13][..], &[1, 6, 6], &[3, 1, 5, 3, 1]] {
            let generate = |random: &mut SmallRng| {
                let digits = fill("############", random);
                let sum: u32 = digits
                    .bytes()
                    .zip([1, 3].into_iter().cycle())
                    .map(|(b, weight)| u32::from(b - b'0') * weight)
                    .sum();
                grouped(&format!("{digits}{}", (10 - sum % 10) % 10), lengths, " ")
            };
            assert_eq!(rejected(&format!("EAN {lengths:?}"), generate), 0);
        }
        for (country, bank, digits) in [
            ("DE", "", 18),
            ("AT", "", 16),
            ("BE", "", 12),
            ("FI", "", 14),
            ("FR", "", 23),
            ("ES", "", 20),
            ("PL", "", 24),
            ("GB", "NWBK", 14),
        ] {
            for gap in ["", " "] {
                let generate = |random: &mut SmallRng| {
                    let account = fill(&"#".repeat(digits), random);
                    let moved = format!("{bank}{account}{country}00");
                    let decimal: String =
                        moved.chars().map(|c| c.to_digit(36).unwrap().to_string()).collect();
                    let check =
                        98 - decimal.bytes().fold(0, |rest, b| (rest * 10 + u32::from(b - b'0')) % 97);
                    format!(
                        "pay to {} now",
                        grouped(&format!("{country}{check:02}{bank}{account}"), &[4], gap)
                    )
                };
                assert_eq!(rejected(&format!("IBAN {country} {gap:?}"), generate), 0);
            }
        }
    }

    #[test]
    fn few_random_numbers_with_the_length_of_a_card_are_rejected() {
        for (length, percent) in [(14, 1), (15, 1), (16, 5), (17, 1), (18, 1), (19, 4)] {
            let count = rejected(&format!("{length} digits"), |random| fill(&"#".repeat(length), random));
            assert!(count * 100 <= SAMPLES * percent, "{length}: {count}");
        }
    }

    #[test]
    fn a_card_number_is_found_after_any_other_characters() {
        let alphabet: Vec<char> = "0149  --..+DEfx\0é４\u{a0}".chars().collect();
        let generate = |random: &mut SmallRng| {
            let noise =
                (0..random.random_range(0..60)).map(|_| alphabet[random.random_range(0..alphabet.len())]);
            noise.collect::<String>() + ", 4242 4242 4242 4242"
        };
        assert_eq!(rejected("after noise", generate), SAMPLES);
    }
}
