//! Removes the zeros from bytes and restores them, in groups of eight bytes with one byte of a bitmap each.
//!
//! On x86-64, a group takes one shuffle instruction, whose control bytes come from a table. Other processors
//! go through the bytes one by one.

/// The number of bytes that one byte of the bitmap describes.
pub(crate) const GROUP_LEN: usize = 8;

/// Writes the bitmap of `bytes`, which has at least one whole group, and its nonzero bytes. Returns how many
/// there are. `values` needs room for all groups, and the rest of that room is overwritten.
#[inline]
pub(crate) fn remove(bytes: &[u8], bitmap: &mut [u8], values: &mut [u8]) -> usize {
    #[cfg(target_arch = "x86_64")]
    if shuffles::is_supported() {
        // SAFETY: the processor has the features that the function was compiled for.
        return unsafe { shuffles::remove(bytes, bitmap, values) };
    }
    remove_with(bytes, bitmap, values, compact)
}

/// Writes a group to `bytes` for each byte of the bitmap. Returns how many values the bitmap asks for. If
/// `values` has fewer, the last groups are unspecified.
#[inline]
pub(crate) fn restore(bitmap: &[u8], values: &[u8], bytes: &mut [u8]) -> usize {
    #[cfg(target_arch = "x86_64")]
    if shuffles::is_supported() {
        // SAFETY: the processor has the features that the function was compiled for.
        return unsafe { shuffles::restore(bitmap, values, bytes) };
    }
    restore_with(bitmap, values, bytes, spread)
}

#[inline(always)]
fn remove_with(
    bytes: &[u8],
    bitmap: &mut [u8],
    values: &mut [u8],
    compact: impl Fn(u64) -> (u8, u64),
) -> usize {
    let (groups, rest) = bytes.as_chunks::<GROUP_LEN>();
    let mut count = 0;
    let mut add = |group: u64| {
        let (bits, nonzero) = compact(group);
        values[count..count + GROUP_LEN].copy_from_slice(&nonzero.to_le_bytes());
        count += bits.count_ones() as usize;
        bits
    };
    for (bits, group) in bitmap.iter_mut().zip(groups) {
        *bits = add(u64::from_le_bytes(*group));
    }
    if !rest.is_empty() {
        bitmap[groups.len()] = add(last_group(bytes) >> (8 * (GROUP_LEN - rest.len())));
    }
    count
}

#[inline(always)]
fn restore_with(bitmap: &[u8], values: &[u8], bytes: &mut [u8], spread: impl Fn(u8, u64) -> u64) -> usize {
    let (last, mut count) = (last_group(values), 0);
    for (bits, group) in bitmap.iter().zip(bytes.as_chunks_mut::<GROUP_LEN>().0) {
        *group = match values.get(count..count + GROUP_LEN).and_then(<[u8]>::first_chunk) {
            Some(next) => spread(*bits, u64::from_le_bytes(*next)),
            // Fewer than a group of values remain, which are the highest bytes of `last`.
            None => spread(*bits, last.wrapping_shr(8 * (count + GROUP_LEN - values.len()) as u32)),
        }
        .to_le_bytes();
        count += bits.count_ones() as usize;
    }
    count
}

/// The last eight bytes as a little-endian number. If there are fewer, the lowest bytes are zeros.
#[inline(always)]
fn last_group(bytes: &[u8]) -> u64 {
    match bytes.last_chunk() {
        Some(last) => u64::from_le_bytes(*last),
        None => bytes.iter().fold(0, |group, byte| group >> 8 | u64::from(*byte) << 56),
    }
}

/// Returns the bitmap of a group, and its nonzero bytes moved to the front.
fn compact(group: u64) -> (u8, u64) {
    group.to_be_bytes().into_iter().fold((0, 0), |(bits, values), byte| match byte {
        0 => (bits << 1, values),
        _ => (bits << 1 | 1, values << 8 | u64::from(byte)),
    })
}

/// The inverse of [`compact`]. Surplus values are ignored.
fn spread(bits: u8, mut values: u64) -> u64 {
    (0..GROUP_LEN).fold(0, |group, at| {
        let bit = u64::from(bits >> at & 1);
        let byte = values & (0xFF * bit);
        values >>= 8 * bit;
        group | byte << (8 * at)
    })
}

#[cfg(target_arch = "x86_64")]
mod shuffles {
    use super::{GROUP_LEN, remove_with, restore_with};
    use std::arch::x86_64::{
        _mm_cmpeq_epi8, _mm_cvtsi64_si128, _mm_cvtsi128_si64, _mm_movemask_epi8, _mm_setzero_si128,
        _mm_shuffle_epi8,
    };

    /// A control byte for which the shuffle writes a zero.
    const ZERO: u8 = 0x80;

    /// For each byte of a bitmap, the control bytes that compact a group, and those that spread it.
    static CONTROLS: [[u64; 256]; 2] = {
        let mut controls = [[0; 256]; 2];
        let mut bits = 0;
        while bits < 256 {
            let (mut compacting, mut spreading) = ([ZERO; GROUP_LEN], [ZERO; GROUP_LEN]);
            let (mut at, mut count) = (0, 0);
            while at < GROUP_LEN {
                if bits >> at & 1 == 1 {
                    (compacting[count], spreading[at]) = (at as u8, count as u8);
                    count += 1;
                }
                at += 1;
            }
            (controls[0][bits], controls[1][bits]) =
                (u64::from_le_bytes(compacting), u64::from_le_bytes(spreading));
            bits += 1;
        }
        controls
    };

    #[inline]
    pub(super) fn is_supported() -> bool {
        is_x86_feature_detected!("ssse3") && is_x86_feature_detected!("popcnt")
    }

    #[target_feature(enable = "ssse3,popcnt")]
    pub(super) fn remove(bytes: &[u8], bitmap: &mut [u8], values: &mut [u8]) -> usize {
        remove_with(bytes, bitmap, values, |group| {
            let zeros = _mm_cmpeq_epi8(_mm_cvtsi64_si128(group.cast_signed()), _mm_setzero_si128());
            let bits = !_mm_movemask_epi8(zeros) as u8;
            (bits, shuffle(group, CONTROLS[0][usize::from(bits)]))
        })
    }

    #[target_feature(enable = "ssse3,popcnt")]
    pub(super) fn restore(bitmap: &[u8], values: &[u8], bytes: &mut [u8]) -> usize {
        restore_with(bitmap, values, bytes, |bits, values| shuffle(values, CONTROLS[1][usize::from(bits)]))
    }

    #[inline]
    #[target_feature(enable = "ssse3")]
    fn shuffle(group: u64, control: u64) -> u64 {
        let (group, control) =
            (_mm_cvtsi64_si128(group.cast_signed()), _mm_cvtsi64_si128(control.cast_signed()));
        _mm_cvtsi128_si64(_mm_shuffle_epi8(group, control)).cast_unsigned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn processors_with_and_without_shuffles_get_the_same_bytes(
            bytes in prop::collection::vec(prop_oneof![2 => Just(0), 1 => any::<u8>()], GROUP_LEN..200),
        ) {
            let groups = bytes.len().div_ceil(GROUP_LEN);
            let nonzero: Vec<u8> = bytes.iter().copied().filter(|byte| *byte != 0).collect();
            for is_portable in [false, true] {
                let (mut bitmap, mut values) = (vec![0; groups], vec![0; groups * GROUP_LEN]);
                let count = match is_portable {
                    true => remove_with(&bytes, &mut bitmap, &mut values, compact),
                    false => remove(&bytes, &mut bitmap, &mut values),
                };
                prop_assert_eq!(&values[..count], &nonzero[..]);
                prop_assert!(bytes.iter().enumerate().all(|(at, byte)| (bitmap[at / 8] >> (at % 8) & 1 == 1) == (*byte != 0)));
                let used = match is_portable {
                    true => restore_with(&bitmap, &nonzero, &mut values, spread),
                    false => restore(&bitmap, &nonzero, &mut values),
                };
                prop_assert_eq!((used, &values[..bytes.len()]), (count, &bytes[..]));
            }
        }
    }
}
