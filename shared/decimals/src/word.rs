//! SWAR helpers that process short strings packed into a little-endian `u64`. Most tags and values are only a
//! few bytes long, so the overhead of a loop or a `memcpy` call would dominate.

/// The number of bytes in a word.
pub const LEN: usize = size_of::<u64>();
/// The smallest number whose decimal digits do not fit into a word.
pub const NUMBER_LIMIT: u64 = 100_000_000;

/// Returns a word with all eight bytes set to `byte`.
const fn repeated(byte: u8) -> u64 {
    u64::from_le_bytes([byte; LEN])
}

/// Appends the first `len` bytes of a word.
#[inline(always)]
pub fn append(out: &mut Vec<u8>, word: u64, len: usize) {
    let end = out.len() + len;
    out.extend_from_slice(&word.to_le_bytes());
    out.truncate(end);
}

/// Formats a number below [`NUMBER_LIMIT`] as eight ASCII digits. Also returns the number of leading zeros.
#[inline(always)]
pub const fn digits(number: u64) -> (u64, usize) {
    // Split the number into groups of four, two and one digits, handling all groups in parallel. At these
    // sizes, multiplying and shifting gives the exact quotient.
    let fours = (number / 10_000) | (number % 10_000) << 32;
    let hundreds = fours.wrapping_mul(10_486) >> 20 & 0x0000_007F_0000_007F;
    let twos = hundreds | fours.wrapping_sub(hundreds.wrapping_mul(100)) << 16;
    let tens = twos.wrapping_mul(103) >> 10 & 0x000F_000F_000F_000F;
    let ones = tens | twos.wrapping_sub(tens.wrapping_mul(10)) << 8;
    (ones | repeated(b'0'), ones.trailing_zeros() as usize / 8)
}

/// Returns the index of the first `byte` at or after `from`, or `bytes.len()` if there is none.
#[inline(always)]
pub fn find(bytes: &[u8], mut from: usize, byte: u8) -> usize {
    while let Some(word) = bytes.get(from..).and_then(<[u8]>::first_chunk::<LEN>) {
        let differences = u64::from_le_bytes(*word) ^ repeated(byte);
        // The lowest set bit of `zeros` marks the first zero byte of `differences`, which is the first match.
        let zeros = differences.wrapping_sub(repeated(1)) & !differences & repeated(0x80);
        if zeros != 0 {
            return from + zeros.trailing_zeros() as usize / 8;
        }
        from += LEN;
    }
    bytes[from..].iter().position(|found| *found == byte).map_or(bytes.len(), |at| from + at)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn every_half_of_a_number_has_the_right_digits() {
        for half in 0..10_000 {
            for number in [half, half * 10_000, half * 10_000 + 9_999, 99_990_000 + half] {
                let (word, zeros) = digits(number);
                let text = format!("{number:08}");
                assert_eq!(word.to_le_bytes(), text.as_bytes());
                assert_eq!(zeros, LEN - text.trim_start_matches('0').len());
            }
        }
    }

    proptest! {
        #[test]
        fn a_byte_is_found_where_a_loop_finds_it(
            bytes in proptest::collection::vec(prop_oneof![0u8..3, 0x7F_u8..0x83, any::<u8>()], 0..40),
            from in 0usize..40,
        ) {
            let from = from.min(bytes.len());
            let expected = (from..bytes.len()).find(|at| bytes[*at] == 1).unwrap_or(bytes.len());
            prop_assert_eq!(find(&bytes, from, 1), expected);
        }
    }
}
