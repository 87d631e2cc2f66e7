//! The cluster's key, and the address of a peer that may require it.

use std::fmt;
use std::net::SocketAddr;

/// The secret that all nodes of a cluster share. During key rotation, it also holds a second key that is
/// accepted from peers.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Key {
    own: [u8; 32],
    also_accepted: Option<[u8; 32]>,
}

impl Key {
    /// A key from its bytes.
    #[must_use]
    pub const fn new(bytes: [u8; 32]) -> Self {
        Self { own: bytes, also_accepted: None }
    }

    /// Parses a key of 64 hexadecimal digits, optionally followed by a second key that is accepted but not
    /// used for sending.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text
            .split_whitespace()
            .map(|digits| hex::FromHex::from_hex(digits).ok())
            .collect::<Option<Vec<_>>>()?[..]
        {
            [own] => Some(Self::new(own)),
            [own, other] => Some(Self { own, also_accepted: Some(other) }),
            _ => None,
        }
    }

    /// The keys that peers may use, this node's own first.
    pub(crate) fn accepted(&self) -> impl Iterator<Item = Self> {
        [Some(self.own), self.also_accepted].into_iter().flatten().map(Self::new)
    }

    /// A one-way hash of the key, by which processes with the same key find each other without revealing it.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        let hash = blake3::derive_key("Lockstep 2026-12-24 fingerprint of a cluster's key", &self.own);
        u64::from_le_bytes(std::array::from_fn(|at| hash[at]))
    }

    pub(crate) const fn bytes(&self) -> &[u8; 32] {
        &self.own
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key(..)")
    }
}

/// A node's TCP address, and the cluster key if one is configured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Peer {
    /// The address at which the node listens.
    pub address: SocketAddr,
    /// The cluster's key.
    pub key: Option<Key>,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&crate::names::display(self.address))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_parsed_from_hexadecimal_digits_and_never_printed() {
        let text = "00ff".repeat(16);
        let key = Key::parse(&text).expect("64 digits");
        assert_eq!(key, Key::new(std::array::from_fn(|at| if at % 2 == 0 { 0 } else { 255 })));
        assert_eq!(format!("{key:?}"), "Key(..)");
        assert_ne!(key.fingerprint(), Key::new([0; 32]).fingerprint());
        for wrong in ["", &text[1..], &text.replace('f', "g"), &format!("{text}0")] {
            assert_eq!(Key::parse(wrong), None, "{wrong}");
        }
    }
}
