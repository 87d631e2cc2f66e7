//! The order in which ids count as ascending: by length, then by bytes. So `9` comes before `10`.

use crate::answer::StoredAnswer;
use crate::hash::{IdHasher, IdOwner, UsedId};
use exchange_messages::ClOrdId;
use wire::Seq;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// An id as a big-endian number, with its length in front. The last character is the lowest byte, so the ids
/// of a counter differ only in a few low bytes.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, FromBytes, IntoBytes, KnownLayout, Immutable,
)]
#[repr(C)]
pub(crate) struct OrderedId {
    /// The length in the upper half, and the characters before the last 16 in the lower half.
    high: u64,
    middle: u64,
    low: u64,
}

impl OrderedId {
    #[inline(always)]
    pub(crate) fn new(id: ClOrdId) -> Self {
        let [a, b, c, d, rest @ ..]: [u8; ClOrdId::MAX] = zerocopy::transmute!(id);
        let (head, rest) = (u128::from(u32::from_be_bytes([a, b, c, d])), u128::from_be_bytes(rest));
        // Shift out the zeros that pad the id.
        let padding =
            if rest == 0 { 16 + (head as u32).trailing_zeros() / 8 } else { rest.trailing_zeros() / 8 };
        let (high, low) = match 8 * padding {
            0 => (head, rest),
            bits @ ..128 => (head >> bits, head << (128 - bits) | rest >> bits),
            bits => (0, head >> (bits - 128)),
        };
        let length = ClOrdId::MAX as u64 - u64::from(padding);
        Self { high: length << 32 | high as u64, middle: (low >> 64) as u64, low: low as u64 }
    }

    pub(crate) fn to_id(self) -> ClOrdId {
        let mut bytes = [0; 2 * ClOrdId::MAX];
        bytes[..4].copy_from_slice(&(self.high as u32).to_be_bytes());
        bytes[4..12].copy_from_slice(&self.middle.to_be_bytes());
        bytes[12..20].copy_from_slice(&self.low.to_be_bytes());
        let first = ClOrdId::MAX.saturating_sub((self.high >> 32) as usize);
        ClOrdId::read_from_prefix(&bytes[first..]).expect("at least half of the bytes are left").0
    }

    #[inline]
    pub(crate) fn from_words([high, middle, low]: [u64; 3]) -> Self {
        Self { high, middle, low }
    }

    #[inline]
    pub(crate) fn to_words(self) -> [u64; 3] {
        [self.high, self.middle, self.low]
    }

    /// How many characters at the end differ between this id and `other`, if those are at most eight.
    pub(crate) fn differing_suffix(self, other: Self) -> Option<u32> {
        let is_near = (self.high, self.middle) == (other.high, other.middle);
        is_near.then(|| 8 - (self.low ^ other.low).leading_zeros() / 8)
    }

    /// Whether the last `count` characters, at most eight, are decimal digits.
    #[inline]
    pub(crate) fn ends_in_digits(self, count: u32) -> bool {
        // A digit's value is below 16, and stays so when 6 is added.
        let values = self.low ^ 0x3030_3030_3030_3030;
        let excess = (values | values.wrapping_add(0x0606_0606_0606_0606)) & 0xF0F0_F0F0_F0F0_F0F0;
        excess.trailing_zeros() >= 8 * count
    }

    /// The number that the last `count` characters spell, if they are decimal digits.
    pub(crate) fn decimal_suffix(self, count: u32) -> u64 {
        (0..count).rev().fold(0, |number, at| 10 * number + (self.low >> (8 * at) & 0xF))
    }
}

/// An index entry that holds the id itself instead of its hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AppendedId {
    pub(crate) id: OrderedId,
    /// See [`UsedId::command`].
    pub(crate) command: Seq,
    pub(crate) answer: StoredAnswer,
}

/// An [`AppendedId`] as words: three of the id, the command, and three of the answer.
pub(crate) type Row = [u64; ROW_WORDS];
pub(crate) const ROW_WORDS: usize = 7;

impl AppendedId {
    #[inline]
    pub(crate) fn to_row(self) -> Row {
        let Self { id: OrderedId { high, middle, low }, command, answer: StoredAnswer([a, b, c]) } = self;
        [high, middle, low, command.0, a, b, c]
    }

    #[inline]
    pub(crate) fn from_row([high, middle, low, command, answer @ ..]: Row) -> Self {
        Self { id: OrderedId { high, middle, low }, command: Seq(command), answer: StoredAnswer(answer) }
    }

    pub(crate) fn hashed(self, hasher: &IdHasher, owner: IdOwner) -> UsedId {
        UsedId { hash: hasher.hash(owner, self.id.to_id()), command: self.command, answer: self.answer }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Any bytes, with many zeros and digits among them.
    fn bytes() -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(prop_oneof![Just(0), b'.'..=b';', b'0'..=b'9', any::<u8>()], 0..=ClOrdId::MAX)
    }

    /// The id with these bytes, and the bytes without the zeros at their end.
    fn padded(mut bytes: Vec<u8>) -> (ClOrdId, Vec<u8>) {
        bytes.resize(ClOrdId::MAX, 0);
        let id = ClOrdId::read_from_bytes(&bytes).unwrap();
        while bytes.pop_if(|byte| *byte == 0).is_some() {}
        (id, bytes)
    }

    proptest! {
        #[test]
        fn ids_are_ordered_by_length_and_then_by_bytes_and_lose_nothing(one in bytes(), other in bytes()) {
            let ((one, one_text), (other, other_text)) = (padded(one), padded(other));
            let ordered = OrderedId::new(one);
            prop_assert_eq!(ordered.to_id(), one);
            let expected = (one_text.len(), &one_text).cmp(&(other_text.len(), &other_text));
            prop_assert_eq!(ordered.cmp(&OrderedId::new(other)), expected);
            let digits = one_text.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
            for count in 0..=8 {
                prop_assert_eq!(ordered.ends_in_digits(count), count as usize <= digits);
            }
        }
    }
}
