//! The inner loops of packing and unpacking. A message's body is divided into 16-byte *groups* of eight two-
//! byte words. Packing drops the words that are zero, and records which words it kept in one bitmap byte per
//! group.
//!
//! On x86-64, a group takes one shuffle instruction, whose control bytes come from a table. Other processors
//! go through the words one by one.

use crate::{BITMAP_AT, PRELUDE_LEN};

/// The number of bytes that one bit of the bitmap describes.
pub(crate) const WORD_LEN: usize = 2;
/// The number of bytes that one byte of the bitmap describes.
pub(crate) const GROUP_LEN: usize = 8 * WORD_LEN;

/// Appends the packed form of `message`, with an unfinished header: the prelude is copied unchanged, and the
/// field for the unpacked length is zero. The caller must fill in both lengths and the packed flag.
///
/// # Panics
/// If `message` is shorter than a prelude.
#[inline]
pub(crate) fn remove(message: &[u8], to: &mut Vec<u8>) {
    #[cfg(target_arch = "x86_64")]
    if shuffles::is_supported() {
        // SAFETY: the processor has the features that the function was compiled for.
        return unsafe { shuffles::remove(message, to) };
    }
    remove_portably(message, to);
}

/// Appends the unchanged prelude of `packed` and its unpacked body, padded to `groups` whole groups. `groups`
/// is also the length of the bitmap in bytes. Returns false, and appends nothing, if the number of set bits
/// differs from the number of stored words.
#[inline]
pub(crate) fn restore(packed: &[u8], groups: usize, to: &mut Vec<u8>) -> bool {
    #[cfg(target_arch = "x86_64")]
    if shuffles::is_supported() {
        // SAFETY: the processor has the features that the function was compiled for.
        return unsafe { shuffles::restore(packed, groups, to) };
    }
    restore_portably(packed, groups, to)
}

fn remove_portably(message: &[u8], to: &mut Vec<u8>) {
    let (prelude, body) = message.split_at(PRELUDE_LEN);
    let word_of = |bytes: &[u8]| [bytes[0], bytes.get(1).copied().unwrap_or(0)];
    let bits_of = |group: &[u8]| {
        group
            .chunks(WORD_LEN)
            .rev()
            .fold(0, |bits, word| bits << 1 | u8::from(word_of(word) != [0; WORD_LEN]))
    };
    to.extend_from_slice(prelude);
    to.extend_from_slice(&[0; BITMAP_AT - PRELUDE_LEN]);
    to.extend(body.chunks(GROUP_LEN).map(bits_of));
    to.extend(body.chunks(WORD_LEN).map(word_of).filter(|word| *word != [0; WORD_LEN]).flatten());
}

fn restore_portably(packed: &[u8], groups: usize, to: &mut Vec<u8>) -> bool {
    let Some((bitmap, words)) = packed.get(BITMAP_AT..).and_then(|rest| rest.split_at_checked(groups)) else {
        return false;
    };
    if WORD_LEN * bitmap.iter().map(|bits| bits.count_ones() as usize).sum::<usize>() != words.len() {
        return false;
    }
    to.extend_from_slice(&packed[..PRELUDE_LEN]);
    let start = to.len();
    to.resize(start + groups * GROUP_LEN, 0);
    let mut words = words.as_chunks().0.iter();
    for (bits, group) in bitmap.iter().zip(to[start..].as_chunks_mut::<GROUP_LEN>().0) {
        spread((*bits).into(), &mut words, group);
    }
    true
}

/// Puts stored words back in their places. For each bit `n` that is set in `bits`, lowest first, takes one
/// word from `words` and writes it to word `n` of the zero-filled buffer `zeros`.
#[inline]
pub(crate) fn spread<'a>(
    mut bits: u32,
    words: &mut impl Iterator<Item = &'a [u8; WORD_LEN]>,
    zeros: &mut [u8],
) {
    while bits != 0
        && let Some(word) = words.next()
    {
        zeros.as_chunks_mut().0[bits.trailing_zeros() as usize] = *word;
        bits &= bits - 1;
    }
}

// Every message passes through this module several times. Bounds checks and zeroing the capacity first made
// packing twice as slow.
#[cfg(target_arch = "x86_64")]
mod shuffles {
    use super::{BITMAP_AT, GROUP_LEN, PRELUDE_LEN, WORD_LEN};
    use std::arch::x86_64::{
        __m128i, _mm_cmpeq_epi16, _mm_loadu_si128, _mm_movemask_epi8, _mm_packs_epi16, _mm_setzero_si128,
        _mm_shuffle_epi8, _mm_storeu_si128,
    };

    /// A control byte for which the shuffle writes a zero.
    const ZERO: u8 = 0x80;

    /// The control bytes of the shuffles, by byte of the bitmap.
    #[repr(align(64))]
    struct Controls {
        /// Moves a group's nonzero words to the start of the vector.
        compacting: [[u8; GROUP_LEN]; 256],
        /// Spreads the words at the *end* of the vector over a group. A load that ends with a group's last
        /// word never reads beyond the packed message, so the last groups need no special case.
        spreading: [[u8; GROUP_LEN]; 256],
    }

    static CONTROLS: Controls = {
        let mut all = Controls { compacting: [[ZERO; GROUP_LEN]; 256], spreading: [[ZERO; GROUP_LEN]; 256] };
        let mut bits = 0;
        while bits < 256_usize {
            let unused = GROUP_LEN - WORD_LEN * bits.count_ones() as usize;
            let (mut at, mut count) = (0, 0);
            while at < GROUP_LEN {
                if bits >> (at / WORD_LEN) & 1 == 1 {
                    all.compacting[bits][count] = at as u8;
                    all.spreading[bits][at] = (unused + count) as u8;
                    count += 1;
                }
                at += 1;
            }
            bits += 1;
        }
        all
    };

    /// The control bytes that start at offset `n` drop the first `n` bytes of a vector, and append zeros.
    static DROPPING: [u8; 2 * GROUP_LEN] = {
        let (mut control, mut at) = ([ZERO; 2 * GROUP_LEN], 0);
        while at < GROUP_LEN {
            control[at] = at as u8;
            at += 1;
        }
        control
    };

    const _: () = assert!(PRELUDE_LEN == GROUP_LEN, "a prelude is one vector");

    #[inline]
    pub(super) fn is_supported() -> bool {
        is_x86_feature_detected!("ssse3") && is_x86_feature_detected!("popcnt")
    }

    #[inline(always)]
    fn load(bytes: &[u8; GROUP_LEN]) -> __m128i {
        // SAFETY: the load reads 16 bytes, which is the length of `bytes`, and needs no alignment.
        unsafe { _mm_loadu_si128(bytes.as_ptr().cast()) }
    }

    #[target_feature(enable = "ssse3,popcnt")]
    pub(super) fn remove(message: &[u8], to: &mut Vec<u8>) {
        let (Some((prelude, body)), Some(last)) = (message.split_first_chunk(), message.last_chunk()) else {
            panic!("a message has a prelude");
        };
        let (whole, partial) = body.as_chunks::<GROUP_LEN>();
        let groups = body.len().div_ceil(GROUP_LEN);
        to.reserve(BITMAP_AT + groups * (1 + GROUP_LEN));
        // SAFETY: the capacity reserved above holds the header, one bitmap byte per group and 16 bytes per
        // group. Each call of `add` stores 16 bytes at `words`, and then advances `words` by at most 16, so
        // all stores stay within that capacity. When `set_len` runs, every byte before `words` has been
        // initialized.
        unsafe {
            let start = to.as_mut_ptr().add(to.len());
            _mm_storeu_si128(start.cast(), load(prelude));
            start.add(PRELUDE_LEN).write_bytes(0, BITMAP_AT - PRELUDE_LEN);
            let (mut bitmap, mut words) = (start.add(BITMAP_AT), start.add(BITMAP_AT + groups));
            let mut add = |group: __m128i| {
                let zeros = _mm_cmpeq_epi16(group, _mm_setzero_si128());
                let bits = !_mm_movemask_epi8(_mm_packs_epi16(zeros, zeros)) as u8;
                bitmap.write(bits);
                let control = load(&CONTROLS.compacting[usize::from(bits)]);
                _mm_storeu_si128(words.cast(), _mm_shuffle_epi8(group, control));
                (bitmap, words) = (bitmap.add(1), words.add(WORD_LEN * bits.count_ones() as usize));
            };
            for group in whole {
                add(load(group));
            }
            if !partial.is_empty() {
                let control = DROPPING[GROUP_LEN - partial.len()..].first_chunk().expect("a vector remains");
                add(_mm_shuffle_epi8(load(last), load(control)));
            }
            to.set_len(words.offset_from_unsigned(to.as_ptr()));
        }
    }

    #[target_feature(enable = "ssse3,popcnt")]
    pub(super) fn restore(packed: &[u8], groups: usize, to: &mut Vec<u8>) -> bool {
        let mut end = BITMAP_AT + groups;
        let (Some(prelude), Some(bitmap)) = (packed.first_chunk(), packed.get(BITMAP_AT..end)) else {
            return false;
        };
        let len = PRELUDE_LEN + groups * GROUP_LEN;
        to.reserve(len);
        // SAFETY: the loop stores 16 bytes per group after the 16-byte prelude, which initializes exactly the
        // `len` bytes reserved above. Each load reads `packed[end - 16..end]`. That range is in bounds,
        // because `end` is at least `BITMAP_AT` (18), and the loop returns first if `end` exceeds
        // `packed.len()`.
        unsafe {
            let mut next = to.as_mut_ptr().add(to.len());
            _mm_storeu_si128(next.cast(), load(prelude));
            for bits in bitmap {
                end = end.wrapping_add(WORD_LEN * bits.count_ones() as usize);
                if end > packed.len() {
                    return false;
                }
                let words = _mm_loadu_si128(packed.as_ptr().add(end).sub(GROUP_LEN).cast());
                let control = load(&CONTROLS.spreading[usize::from(*bits)]);
                next = next.add(GROUP_LEN);
                _mm_storeu_si128(next.cast(), _mm_shuffle_epi8(words, control));
            }
            if end == packed.len() {
                to.set_len(to.len() + len);
            }
        }
        end == packed.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn processors_with_and_without_shuffles_get_the_same_bytes(
            mut message in prop::collection::vec(prop_oneof![3 => Just(0), 1 => any::<u8>()], PRELUDE_LEN..200),
        ) {
            let (mut fast, mut portable) = (vec![7], vec![7]);
            remove(&message, &mut fast);
            remove_portably(&message, &mut portable);
            prop_assert_eq!(&fast, &portable);
            let (packed, groups) = (&fast[1..], (message.len() - PRELUDE_LEN).div_ceil(GROUP_LEN));
            message.resize(PRELUDE_LEN + groups * GROUP_LEN, 0);
            for restore in [restore, restore_portably] {
                let mut restored = vec![7];
                prop_assert!((0..packed.len()).all(|len| !restore(&packed[..len], groups, &mut restored)));
                prop_assert!(!restore(&[packed, &[1, 1]].concat(), groups, &mut restored));
                prop_assert!(restore(packed, groups, &mut restored));
                prop_assert_eq!(&restored[1..], &message[..]);
            }
        }
    }
}
