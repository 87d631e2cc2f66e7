//! Recognises ids that a client generates from a counter.
//!
//! The engine's tables of ids are far larger than the CPU caches, so a random bucket costs a cache miss and a walk of the
//! page table. Hashing only an id's *stem*, and adding its *place*, puts a hundred counted ids into neighbouring buckets.

use crate::ClOrdId;
use zerocopy::IntoBytes;

/// The place of an id that does not end in two digits is its last character plus this. It is above all places of two
/// digits, and gives the character `0` a place that is a multiple of ten.
const OTHER_PLACES: u64 = 102;

impl ClOrdId {
    /// Splits the id into its stem, as three words, and its place among the ids with that stem. The place is the value
    /// of the last two characters if they are digits, and otherwise depends on the last one. Different ids never have
    /// both the same stem and the same place.
    #[inline(always)]
    #[must_use]
    pub fn split_counter(&self) -> ([u64; 3], u64) {
        const { assert!(ClOrdId::MAX == 20) };
        let bytes = IntoBytes::as_bytes(self);
        let word =
            |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes of twenty"));
        let rest = u32::from_le_bytes(bytes[16..].try_into().expect("the last four of twenty"));
        let (long_stem, last) = split_last([word(0), word(8), rest.into()]);
        let (stem, before) = split_last(long_stem);
        match (before ^ u64::from(b'0'), last ^ u64::from(b'0')) {
            (tens @ ..10, ones @ ..10) => (stem, 10 * tens + ones),
            _ => (long_stem, OTHER_PLACES + last),
        }
    }
}

/// Returns the words with their last non-zero byte cleared, and that byte.
#[inline(always)]
fn split_last([first, second, third]: [u64; 3]) -> ([u64; 3], u64) {
    // These branches predict well, because a client's ids usually have the same length.
    if third != 0 {
        let (third, last) = split_highest(third);
        ([first, second, third], last)
    } else if second != 0 {
        let (second, last) = split_highest(second);
        ([first, second, 0], last)
    } else {
        let (first, last) = split_highest(first);
        ([first, 0, 0], last)
    }
}

/// Returns `word` with its highest non-zero byte cleared, and that byte.
#[inline(always)]
fn split_highest(word: u64) -> (u64, u64) {
    let shift = (word | 1).ilog2() & !7;
    let last = word >> shift;
    (word ^ last << shift, last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_of_any_length_is_split_before_its_last_two_digits_or_else_its_last_character() {
        let split = |text: String| {
            let (stem, place) = ClOrdId::new(text.as_bytes()).expect("short and printable").split_counter();
            (
                stem.as_bytes().iter().take_while(|byte| **byte == b'x').count(),
                stem.as_bytes().iter().filter(|byte| **byte != 0).count(),
                place,
            )
        };
        for len in 0..=ClOrdId::MAX - 2 {
            let stem = "x".repeat(len);
            assert_eq!(split(format!("{stem}47")), (len, len, 47));
            assert_eq!(split(format!("{stem}x0")), (len + 1, len + 1, 150));
            assert_eq!(split(format!("{stem}4a")), (len, len + 1, 199));
        }
    }
}
