//! AES-256-GCM for one sender's datagrams. On a full-size datagram it takes a fraction of the time of BLAKE3,
//! which is fast only on inputs of many kilobytes.
//!
//! GCM must never reuse a nonce with the same key. Each sender therefore derives its own key, and the nonce
//! contains the sender's strictly increasing timestamp.

use crate::Key;
use crate::datagram::{FIELDS_LEN, SenderId, TAG_LEN};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, Tag, UnboundKey};
use zerocopy::IntoBytes;

const KEY_CONTEXT: &str = "Lockstep 2026-12-29 network.key datagrams";

#[derive(Debug)]
pub(crate) struct SenderCipher(LessSafeKey);

impl SenderCipher {
    pub(crate) fn new(key: &Key, sender: SenderId) -> Self {
        let key = blake3::Hasher::new_derive_key(KEY_CONTEXT)
            .update(key.bytes())
            .update(sender.as_bytes())
            .finalize();
        Self(LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key.as_bytes()).expect("a hash has 256 bits")))
    }

    /// Encrypts a datagram in place. The returned tag authenticates both the datagram and `fields`.
    pub(crate) fn encrypt(&self, datagram: &mut [u8], fields: &[u8; FIELDS_LEN]) -> Tag {
        let tag = self.0.seal_in_place_separate_tag(nonce(fields), Aad::from(fields), datagram);
        tag.expect("a datagram is far shorter than the cipher's limit")
    }

    /// Decrypts a datagram in place and returns whether it is authentic. On failure, the buffer's contents
    /// are destroyed.
    pub(crate) fn decrypt(&self, datagram: &mut [u8], fields: &[u8; FIELDS_LEN], tag: [u8; TAG_LEN]) -> bool {
        self.0.open_in_place_separate_tag(nonce(fields), Aad::from(fields), tag.into(), datagram, 0..).is_ok()
    }
}

/// Builds the nonce from the last bytes of the fields in a datagram's authentication trailer. They include
/// the timestamp, which makes the nonce unique per sender.
fn nonce(fields: &[u8; FIELDS_LEN]) -> Nonce {
    Nonce::assume_unique_for_key(std::array::from_fn(|at| fields[FIELDS_LEN - NONCE_LEN + at]))
}
