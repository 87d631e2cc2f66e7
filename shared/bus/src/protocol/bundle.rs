//! The encoding of a bundle, which carries several datagrams in one: a magic prefix, then length-prefixed
//! datagrams in the format of MoldUDP64 blocks.

use crate::mold::{BLOCK_HEADER_LEN, Blocks};
use std::net::SocketAddr;

/// The magic prefix of a bundle. Other datagrams have text, a version or a length in bytes 4 and 5, so they
/// never have `0xFFFF` there.
const MARK: &[u8; 6] = b"BNDL\xff\xff";

/// How a datagram for a group is combined with others that the same thread sends in the same cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bundling {
    /// Holds the datagram back so that others can join it, at most until the end of the cycle.
    Wait {
        /// The maximum length of the resulting bundle.
        max_len: usize,
    },
    /// Piggybacks on the bundle pending for the given group, if any, and sends it immediately. The datagram's
    /// intended receivers must also subscribe to that group.
    Join(SocketAddr),
}

/// Datagrams that are sent as one.
#[derive(Debug, Default)]
pub(crate) struct Bundle {
    bytes: Vec<u8>,
    count: usize,
}

impl Bundle {
    /// Adds a datagram, unless the bundle would have more than `max_len` bytes.
    pub(crate) fn try_add(&mut self, datagram: &[u8], max_len: usize) -> bool {
        let fits = self.bytes.len().max(MARK.len()) + BLOCK_HEADER_LEN + datagram.len() <= max_len;
        let Some(len) = u16::try_from(datagram.len()).ok().filter(|len| fits && *len > 0) else {
            return false;
        };
        if self.count == 0 {
            self.bytes.extend_from_slice(MARK);
        }
        self.bytes.extend_from_slice(&len.to_be_bytes());
        self.bytes.extend_from_slice(datagram);
        self.count += 1;
        true
    }

    /// The bytes to send. A lone datagram is sent without the bundle framing.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes[if self.count == 1 { MARK.len() + BLOCK_HEADER_LEN } else { 0 }..]
    }

    pub(crate) fn clear(&mut self) {
        self.bytes.clear();
        self.count = 0;
    }
}

/// Calls `show` for each complete datagram in a bundle. A datagram that is not a bundle is passed through
/// unchanged.
#[inline]
pub(crate) fn unpack(received: &[u8], mut show: impl FnMut(&[u8])) {
    match received.strip_prefix(MARK) {
        Some(blocks) => Blocks::of(blocks).for_each(show),
        None => show(received),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn unpacked(received: &[u8]) -> Vec<Vec<u8>> {
        let mut all = Vec::new();
        unpack(received, |datagram| all.push(datagram.to_vec()));
        all
    }

    proptest! {
        #[test]
        fn what_was_added_arrives_in_its_order_and_a_bundle_that_is_cut_short_gives_only_whole_datagrams(
            datagrams in prop::collection::vec(prop::collection::vec(any::<u8>(), 1..200), 1..12),
            max_len in 210..1_000_usize,
            cut in any::<prop::sample::Index>(),
        ) {
            let (mut bundle, mut added) = (Bundle::default(), datagrams);
            added.retain(|datagram| bundle.try_add(datagram, max_len));
            let bytes = bundle.bytes();
            prop_assert!(bytes.len() <= max_len);
            prop_assert_eq!(&unpacked(bytes), &added);
            if added.len() > 1 {
                prop_assert!(added.starts_with(&unpacked(&bytes[..cut.index(bytes.len()).max(MARK.len())])));
            } else {
                prop_assert_eq!(bytes, &added[0]);
            }
        }

        #[test]
        fn any_bytes_behind_the_mark_give_no_more_than_there_is(bytes in prop::collection::vec(0..4_u8, 0..600)) {
            prop_assert!(unpacked(&[MARK, &bytes[..]].concat()).concat().len() <= bytes.len());
        }
    }
}
