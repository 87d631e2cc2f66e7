//! Removes the zeros from bytes and restores them, in groups of eight bytes with one byte of a bitmap each.
//!
//! On x86-64, a group takes one shuffle instruction, whose control bytes come from a table. Other processors
//! go through the bytes one by one.

/// The number of bytes that one byte of the bitmap describes.
pub(crate) const GROUP_LEN: usize = 8;

/// Appends the bitmap of `bytes`, which has at least one whole group, and then its nonzero bytes.
#[inline]
pub(crate) fn remove(bytes: &[u8], to: &mut Vec<u8>) {
    #[cfg(target_arch = "x86_64")]
    if shuffles::is_supported() {
        // SAFETY: the processor has the features that the function was compiled for.
        return unsafe { shuffles::remove(bytes, to) };
    }
    remove_portably(bytes, to);
}

/// Appends a group for each byte of the bitmap. Returns how many values the bitmap asks for. If `values` has fewer,
/// the last groups are unspecified.
#[inline]
pub(crate) fn restore(bitmap: &[u8], values: &[u8], to: &mut Vec<u8>) -> usize {
    #[cfg(target_arch = "x86_64")]
    if shuffles::is_supported() {
        // SAFETY: the processor has the features that the function was compiled for.
        return unsafe { shuffles::restore(bitmap, values, to) };
    }
    restore_portably(bitmap, values, to)
}

fn remove_portably(bytes: &[u8], to: &mut Vec<u8>) {
    let bits = |group: &[u8]| group.iter().rev().fold(0, |bits, byte| bits << 1 | u8::from(*byte != 0));
    to.extend(bytes.chunks(GROUP_LEN).map(bits));
    to.extend(bytes.iter().filter(|byte| **byte != 0));
}

fn restore_portably(bitmap: &[u8], values: &[u8], to: &mut Vec<u8>) -> usize {
    let mut count = 0;
    for bits in bitmap {
        to.extend((0..GROUP_LEN).map(|at| {
            let bit = bits >> at & 1;
            count += usize::from(bit);
            bit * values.get(count.wrapping_sub(1)).copied().unwrap_or(0)
        }));
    }
    count
}

#[cfg(target_arch = "x86_64")]
mod shuffles {
    use super::GROUP_LEN;
    use std::arch::x86_64::{
        __m128i, _mm_cmpeq_epi8, _mm_cvtsi64_si128, _mm_loadu_si128, _mm_movemask_epi8, _mm_setzero_si128,
        _mm_shuffle_epi8, _mm_storel_epi64, _mm_unpackhi_epi64,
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

    /// The last eight bytes as a little-endian number. If there are fewer, the lowest bytes are zeros.
    #[inline(always)]
    fn last_group(bytes: &[u8]) -> u64 {
        match bytes.last_chunk() {
            Some(last) => u64::from_le_bytes(*last),
            None => bytes.iter().fold(0, |group, byte| group >> 8 | u64::from(*byte) << 56),
        }
    }

    /// Shuffles the low half of `group`, and stores the result.
    ///
    /// # Safety
    /// `to` must be valid for a write of eight bytes.
    #[inline]
    #[target_feature(enable = "ssse3")]
    unsafe fn store(to: *mut u8, group: __m128i, control: u64) {
        // SAFETY: the caller vouches for the room, and the instruction needs no alignment.
        unsafe {
            _mm_storel_epi64(to.cast(), _mm_shuffle_epi8(group, _mm_cvtsi64_si128(control.cast_signed())));
        }
    }

    #[inline]
    #[target_feature(enable = "ssse3")]
    fn bits_of(bytes: __m128i) -> [u8; 2] {
        (!_mm_movemask_epi8(_mm_cmpeq_epi8(bytes, _mm_setzero_si128())) as u16).to_le_bytes()
    }

    // Every message passes through these two functions several times. Bounds checks and zeroing the room first made
    // packing twice as slow.
    #[target_feature(enable = "ssse3,popcnt")]
    pub(super) fn remove(bytes: &[u8], to: &mut Vec<u8>) {
        let groups = bytes.len().div_ceil(GROUP_LEN);
        to.reserve(groups * (1 + GROUP_LEN));
        let (pairs, rest) = bytes.as_chunks::<{ 2 * GROUP_LEN }>();
        let (whole, rest) = rest.as_chunks::<GROUP_LEN>();
        // SAFETY: each group writes one byte of the bitmap, and eight bytes at `values`, which has advanced by at
        // most eight for each earlier group. That is within the reserved room, and everything before `values` has
        // been written at the end. Each load reads the 16 bytes of one chunk.
        unsafe {
            let mut bitmap = to.as_mut_ptr().add(to.len());
            let mut values = bitmap.add(groups);
            macro_rules! add {
                ($group:expr, $bits:expr) => {
                    bitmap.write($bits);
                    store(values, $group, CONTROLS[0][usize::from($bits)]);
                    (bitmap, values) = (bitmap.add(1), values.add($bits.count_ones() as usize));
                };
            }
            for pair in pairs {
                let pair = _mm_loadu_si128(pair.as_ptr().cast());
                let [low, high] = bits_of(pair);
                add!(pair, low);
                add!(_mm_unpackhi_epi64(pair, pair), high);
            }
            let partial = (!rest.is_empty()).then(|| last_group(bytes) >> (8 * (GROUP_LEN - rest.len())));
            for group in
                [whole.first().map(|group| u64::from_le_bytes(*group)), partial].into_iter().flatten()
            {
                let group = _mm_cvtsi64_si128(group.cast_signed());
                let [bits, _] = bits_of(group);
                add!(group, bits);
            }
            to.set_len(values.offset_from_unsigned(to.as_ptr()));
        }
    }

    #[target_feature(enable = "ssse3,popcnt")]
    pub(super) fn restore(bitmap: &[u8], values: &[u8], to: &mut Vec<u8>) -> usize {
        to.reserve(bitmap.len() * GROUP_LEN);
        let (last, mut count) = (last_group(values), 0_usize);
        // SAFETY: each byte of the bitmap writes one group of the reserved room. A load begins at least eight bytes
        // before the end of `values`.
        unsafe {
            let mut next = to.as_mut_ptr().add(to.len());
            macro_rules! add {
                ($group:expr, $bits:expr) => {
                    store(next, _mm_cvtsi64_si128($group.cast_signed()), CONTROLS[1][usize::from($bits)]);
                    (next, count) = (next.add(GROUP_LEN), count.wrapping_add($bits.count_ones() as usize));
                };
            }
            let (mut rest, load) = (bitmap, |at| values.as_ptr().add(at).cast::<u64>().read_unaligned());
            while let [first, second, later @ ..] = rest
                && count.wrapping_add(2 * GROUP_LEN) <= values.len()
            {
                add!(load(count), *first);
                add!(load(count), *second);
                rest = later;
            }
            for &bits in rest {
                let group = match count.wrapping_add(GROUP_LEN).checked_sub(values.len()) {
                    None => load(count),
                    // At most a group of values remain, which are the highest bytes of `last`.
                    Some(missing) => last.wrapping_shr((missing as u32).wrapping_mul(8)),
                };
                add!(group, bits);
            }
            to.set_len(next.offset_from_unsigned(to.as_ptr()));
        }
        count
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
            let (mut fast, mut portable) = (vec![7], vec![7]);
            remove(&bytes, &mut fast);
            remove_portably(&bytes, &mut portable);
            prop_assert_eq!(&fast, &portable);
            let (bitmap, values) = fast[1..].split_at(bytes.len().div_ceil(GROUP_LEN));
            prop_assert!(bytes.iter().enumerate().all(|(at, byte)| (bitmap[at / 8] >> (at % 8) & 1 == 1) == (*byte != 0)));
            for restore in [restore, restore_portably] {
                let mut restored = vec![7];
                prop_assert_eq!(restore(bitmap, values, &mut restored), values.len());
                prop_assert_eq!(&restored[1..=bytes.len()], &bytes[..]);
                prop_assert_eq!(restore(bitmap, &values[..values.len() / 2], &mut restored), values.len());
            }
        }
    }
}
