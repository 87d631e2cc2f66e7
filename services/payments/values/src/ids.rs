//! Deterministic ids, which make requests idempotent. A retry derives the same id as the first attempt,
//! whichever process sends it, and even after the database was restored from a backup.

use ring::digest::{Context, SHA256};

/// Derives a UUID (RFC 9562, version 8) from the SHA-256 hash of `parts`.
#[must_use]
pub fn uuid_of(parts: &[&str]) -> String {
    let mut context = Context::new(&SHA256);
    for part in parts {
        // Prefix each part with its length, so that ("ab", "c") and ("a", "bc") hash differently.
        context.update(&u64::try_from(part.len()).unwrap_or(u64::MAX).to_be_bytes());
        context.update(part.as_bytes());
    }
    let mut bytes: [u8; 16] = context.finish().as_ref()[..16].try_into().expect("SHA-256 has 32 bytes");
    bytes[6] = (bytes[6] & 0x0f) | 0x80;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    [0..4, 4..6, 6..8, 8..10, 10..16].map(|group| hex::encode(&bytes[group])).join("-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_a_uuid_that_depends_on_every_part() {
        let id = uuid_of(&["credit", "order-1"]);
        // Wallets and providers have stored these ids, so the derivation must never change.
        assert_eq!(id, "6d39e3c8-bc0e-8bb0-b5df-9ff49824c94d");
        assert_ne!(id, uuid_of(&["credit", "order-2"]));
        assert_ne!(uuid_of(&["ab", "c"]), uuid_of(&["a", "bc"]));
    }
}
