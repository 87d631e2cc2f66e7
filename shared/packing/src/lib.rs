//! The packed form of a message, in which datagrams and journals leave out its zeros.
//!
//! Messages have fixed layouts with wide fields, so about two thirds of their bytes are zeros. A packed
//! message keeps the prelude, and so can be delimited and numbered without being unpacked:
//!
//! ```text
//!  0  prelude           as in the message, but with the packed length, and with 0x80 added to the version
//! 16  unpacked length   u16, little-endian
//! 18  bitmap            a bit for each word after the message's prelude, lowest bit first: 1 unless it is zero
//!     words             the words whose bit is 1
//! ```
//!
//! A *word* is two bytes. If a message has an odd length, a zero byte completes its last word. The bitmap
//! describes words rather than single bytes, because that halves the loop iterations of packing and
//! unpacking. In exchange, packed orders and events are about 4% longer.
//!
//! Each message is packed on its own, and always to the same bytes. A message that would not become shorter
//! is left as it is. Checksums and hashes cover the unpacked message, so they also detect damage to the
//! packed form.

#[allow(unsafe_code, reason = "vector instructions are used only if the processor has them")]
mod zeros;

use wire::prelude::PRELUDE_LEN;
use wire::{FrameError, MAX_MESSAGE_LEN};
use zeros::{GROUP_LEN, WORD_LEN};

/// Set in the version of a packed message.
const PACKED: u8 = 0x80;
const LENGTH_AT: usize = 4;
const VERSION_AT: usize = 7;
const BITMAP_AT: usize = PRELUDE_LEN + size_of::<u16>();

/// How many bytes [`head`] returns. They include the header of a frame.
pub const HEAD_LEN: usize = 64;

/// Whether `stored`, which begins with a message, begins with a packed one.
#[inline]
#[must_use]
pub fn is_packed(stored: &[u8]) -> bool {
    stored.get(VERSION_AT).is_some_and(|version| version & PACKED != 0)
}

/// Appends a valid message to `to`: packed if that is shorter, and otherwise unchanged.
#[inline]
pub fn pack(message: &[u8], to: &mut Vec<u8>) {
    let start = to.len();
    if (BITMAP_AT..=MAX_MESSAGE_LEN).contains(&message.len()) {
        zeros::remove(message, to);
        let packed = &mut to[start..];
        if packed.len() < message.len() {
            let len = length_field(packed.len());
            let header = &mut packed[..BITMAP_AT];
            header[LENGTH_AT..][..2].copy_from_slice(&len);
            header[VERSION_AT] = message[VERSION_AT] | PACKED;
            header[PRELUDE_LEN..].copy_from_slice(&length_field(message.len()));
            return;
        }
        to.truncate(start);
    }
    to.extend_from_slice(message);
}

/// Appends the message that `stored` holds, packed or not, to `to`. Its checksum is not verified.
///
/// # Errors
/// The parts of a packed message contradict its length. Nothing is appended.
#[inline]
pub fn unpack(stored: &[u8], to: &mut Vec<u8>) -> Result<(), FrameError> {
    if !is_packed(stored) {
        to.extend_from_slice(stored);
        return Ok(());
    }
    let (start, declared) = (to.len(), length_at(stored, LENGTH_AT));
    let malformed = FrameError::Length { declared, have: stored.len() };
    let Some(len) = unpacked_len(stored).filter(|_| declared == stored.len()) else { return Err(malformed) };
    if !zeros::restore(stored, groups_of(len), to) {
        return Err(malformed);
    }
    // Reject the message if an unused bit of the bitmap is set, or the byte that pads an odd length is not
    // zero. Neither is part of the unpacked message, so its checksum would not reveal that corruption.
    let last_bits = stored[BITMAP_AT + groups_of(len) - 1];
    let spare_bits = last_bits >> 1 >> ((len - 1) % GROUP_LEN / WORD_LEN);
    if spare_bits != 0 || !len.is_multiple_of(WORD_LEN) && to[start + len] != 0 {
        to.truncate(start);
        return Err(malformed);
    }
    to.truncate(start + len);
    restore_prelude(&mut to[start..][..PRELUDE_LEN], stored, len);
    Ok(())
}

/// Returns the message that `stored` holds. It is unpacked into `buffer` if necessary.
///
/// # Errors
/// See [`unpack`].
#[inline]
pub fn message_of<'a>(stored: &'a [u8], buffer: &'a mut Vec<u8>) -> Result<&'a [u8], FrameError> {
    if !is_packed(stored) {
        return Ok(stored);
    }
    buffer.clear();
    unpack(stored, buffer)?;
    Ok(buffer)
}

/// The first bytes of the message with which `stored` begins, for a reader that needs only its header. Nothing
/// is validated, and the bytes after the end of the message are unspecified.
#[inline]
#[must_use]
pub fn head(stored: &[u8]) -> [u8; HEAD_LEN] {
    const GROUPS: usize = (HEAD_LEN - PRELUDE_LEN) / GROUP_LEN;
    let mut head = [0; HEAD_LEN];
    let len = unpacked_len(stored).filter(|_| is_packed(stored));
    match len.and_then(|len| Some((len, stored[BITMAP_AT..].split_at_checked(groups_of(len))?))) {
        Some((len, (bitmap, words))) => {
            let (prelude, body) = head.split_at_mut(PRELUDE_LEN);
            prelude.copy_from_slice(&stored[..PRELUDE_LEN]);
            restore_prelude(prelude, stored, len);
            let bits = bitmap.iter().take(GROUPS).rev().fold(0, |all, bits| all << 8 | u32::from(*bits));
            zeros::spread(bits, &mut words.as_chunks().0.iter(), body);
        }
        None => match stored.first_chunk() {
            Some(bytes) => head = *bytes,
            None => head[..stored.len()].copy_from_slice(stored),
        },
    }
    head
}

/// The length that the packed message `stored` declares for its unpacked form, if a message can have that length.
#[inline]
fn unpacked_len(stored: &[u8]) -> Option<usize> {
    let len = length_at(stored.get(..BITMAP_AT)?, PRELUDE_LEN);
    (BITMAP_AT..=MAX_MESSAGE_LEN).contains(&len).then_some(len)
}

/// The length of the bitmap for a message of `len` bytes.
#[inline]
const fn groups_of(len: usize) -> usize {
    (len - PRELUDE_LEN).div_ceil(GROUP_LEN)
}

/// Turns a copy of the prelude of `packed` into the prelude of the unpacked message, which has `len` bytes.
#[inline]
fn restore_prelude(prelude: &mut [u8], packed: &[u8], len: usize) {
    prelude[LENGTH_AT..][..2].copy_from_slice(&length_field(len));
    prelude[VERSION_AT] = packed[VERSION_AT] & !PACKED;
}

#[inline]
fn length_field(len: usize) -> [u8; 2] {
    const { assert!(MAX_MESSAGE_LEN <= u16::MAX as usize) };
    (len as u16).to_le_bytes()
}

#[inline]
fn length_at(bytes: &[u8], at: usize) -> usize {
    u16::from_le_bytes([bytes[at], bytes[at + 1]]).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use wire::prelude;

    fn message(body: &[u8]) -> Vec<u8> {
        let mut message =
            [&[0, 0, 0, 0, 0, 0, 0x81, prelude::ATTACHED_VERSION, 9, 0, 0, 0, 0, 0, 0, 0], body].concat();
        let length = length_field(message.len());
        message[LENGTH_AT..][..2].copy_from_slice(&length);
        prelude::seal(&mut message);
        message
    }

    fn packed(message: &[u8]) -> Vec<u8> {
        let mut packed = Vec::new();
        pack(message, &mut packed);
        packed
    }

    fn bodies(longest: usize) -> impl Strategy<Value = Vec<u8>> {
        (0..4_u32).prop_flat_map(move |zeros| {
            prop::collection::vec(prop_oneof![zeros * 3 + 1 => Just(0), 3 => any::<u8>()], 0..=longest)
        })
    }

    #[test]
    fn the_packed_form_has_the_documented_layout() {
        let message = message(&[0, 7, 0, 0, 0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 9]);
        let expected = [26, 0, 0x81, 0x83, 9, 0, 0, 0, 0, 0, 0, 0, 35, 0, 0b1001, 0b10, 0, 7, 0, 8, 9, 0];
        assert_eq!(packed(&message), [&message[..4], &expected].concat());
    }

    #[test]
    fn the_longest_messages_are_packed_only_if_they_shrink() {
        for (byte, shrinks) in [(0, true), (1, false)] {
            let message = message(&[byte; MAX_MESSAGE_LEN - PRELUDE_LEN]);
            let packed = packed(&message);
            assert_eq!(is_packed(&packed), shrinks);
            assert_eq!(message_of(&packed, &mut Vec::new()), Ok(&message[..]));
        }
    }

    proptest! {
        #[test]
        fn a_message_is_unpacked_to_its_own_bytes(body in bodies(700)) {
            let message = message(&body);
            let (packed, mut unpacked) = (packed(&message), vec![5]);
            prop_assert!(packed.len() < message.len() || packed == message);
            prop_assert_eq!(unpack(&packed, &mut unpacked), Ok(()));
            prop_assert_eq!(&unpacked[1..], &message[..]);
            let known = message.len().min(HEAD_LEN);
            prop_assert_eq!(&head(&packed)[..known], &message[..known]);
        }

        #[test]
        fn every_flipped_bit_is_detected(body in bodies(90)) {
            let packed = packed(&message(&body));
            for bit in 0..packed.len() * 8 {
                let mut damaged = packed.clone();
                damaged[bit / 8] ^= 1 << (bit % 8);
                let is_intact = message_of(&damaged, &mut Vec::new()).is_ok_and(|it| prelude::check(it).is_ok());
                prop_assert!(!is_intact, "bit {}", bit);
            }
        }

        #[test]
        fn any_bytes_are_unpacked_or_rejected(mut bytes in bodies(120), len in 0..300_u16) {
            if let Some(field) = bytes.get_mut(PRELUDE_LEN..BITMAP_AT) {
                field.copy_from_slice(&len.to_le_bytes());
                bytes[VERSION_AT] |= PACKED;
            }
            let (mut unpacked, _) = (vec![5], head(&bytes));
            prop_assert!(unpack(&bytes, &mut unpacked).is_ok() || unpacked == [5]);
        }
    }
}
