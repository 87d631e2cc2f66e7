//! AES-256-GCM for the datagrams of one sender. For a full datagram it takes a fraction of the time of BLAKE3, which is fast only for
//! inputs of many kilobytes.
//!
//! A key must never be used twice with one nonce. So each sender has a key of its own, and the nonce has its strictly increasing time.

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

    /// Encrypts a datagram, and returns the tag over it and the fields of its seal.
    pub(crate) fn encrypt(&self, datagram: &mut [u8], fields: &[u8; FIELDS_LEN]) -> Tag {
        let tag = self.0.seal_in_place_separate_tag(nonce(fields), Aad::from(fields), datagram);
        tag.expect("a datagram is far shorter than the cipher's limit")
    }

    /// Decrypts a datagram, and returns whether it is authentic. If not, its bytes are of no use.
    pub(crate) fn decrypt(&self, datagram: &mut [u8], fields: &[u8; FIELDS_LEN], tag: [u8; TAG_LEN]) -> bool {
        self.0.open_in_place_separate_tag(nonce(fields), Aad::from(fields), tag.into(), datagram, 0..).is_ok()
    }
}

/// The fields end with the time.
fn nonce(fields: &[u8; FIELDS_LEN]) -> Nonce {
    Nonce::assume_unique_for_key(std::array::from_fn(|at| fields[FIELDS_LEN - NONCE_LEN + at]))
}
