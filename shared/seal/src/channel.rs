//! An encrypted and authenticated connection between two nodes that share the cluster key.
//!
//! The protocol is Noise `NNpsk0` ([specification](https://noiseprotocol.org/noise.html)). The initiator
//! sends a handshake request and the responder replies. Each side then sends length-prefixed *records* of at
//! most [`MAX_RECORD_LEN`] bytes. Both sides use ephemeral keys, so records cannot be replayed in another
//! connection, and recorded traffic stays secret even if the cluster key leaks later.

use crate::Key;
use snow::params::NoiseParams;
use snow::resolvers::{DefaultResolver, FallbackResolver, RingResolver};
use snow::{Builder, HandshakeState, TransportState};
use std::fmt;
use std::io;

/// Noise protocol name.
const PATTERN: &str = "Noise_NNpsk0_25519_AESGCM_SHA256";
/// Context for deriving the channels' key from the cluster's key. Datagrams use another one.
const CONTEXT: &str = "Lockstep 2026-12-23 network.key connections";
/// The first bytes of a handshake request, which distinguish an encrypting peer from a plaintext one. Read as
/// the length prefix of a plaintext message, they exceed every allowed length.
pub const HANDSHAKE_MAGIC: [u8; 4] = *b"LSk1";
/// Length of an ephemeral key and its authentication tag, in bytes.
const HANDSHAKE_LEN: usize = 48;
/// Length of a handshake request, in bytes.
pub const HANDSHAKE_REQUEST_LEN: usize = HANDSHAKE_MAGIC.len() + HANDSHAKE_LEN;
/// Length of a handshake reply, in bytes.
pub const HANDSHAKE_REPLY_LEN: usize = HANDSHAKE_LEN;
/// Length of a record's header, which holds the length of the record, in bytes.
pub const RECORD_HEADER_LEN: usize = 2;
/// The longest record, in bytes.
const MAX_RECORD_LEN: usize = u16::MAX as usize;
/// Length of the authentication tag in each record, in bytes.
const TAG_LEN: usize = 16;

/// The service that a channel is for. It is bound into the handshake, so one service rejects a handshake
/// meant for another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChannelPurpose {
    /// Raft messages among supervisors.
    ControlLog,
    /// Log, events and snapshots from loggers.
    History,
}

impl ChannelPurpose {
    const fn prologue(self) -> &'static [u8] {
        match self {
            Self::ControlLog => b"lockstep control log",
            Self::History => b"lockstep history",
        }
    }
}

/// Why a connection was rejected or aborted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChannelError {
    /// The peer does not encrypt.
    #[error(
        "it does not encrypt: a node without network.key in its configuration, or no node of this cluster"
    )]
    Unencrypted,
    /// The peer has a different key, or there is a man in the middle.
    #[error(
        "it does not have this cluster's key: a node with another network.key, or no node of this cluster"
    )]
    WrongKey,
    /// The peer encrypts, and this node has no key.
    #[error(
        "it encrypts, and this node's configuration has no network.key: a node with another configuration, or no node of this cluster"
    )]
    NoLocalKey,
    /// A record was modified, dropped, replayed or reordered.
    #[error("a record was changed, left out or repeated in transit")]
    Tampered,
}

impl ChannelError {
    /// Extracts the `ChannelError` that an I/O error wraps, if any.
    #[must_use]
    pub fn from_io(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().copied()
    }
}

impl From<ChannelError> for io::Error {
    fn from(error: ChannelError) -> Self {
        Self::new(io::ErrorKind::PermissionDenied, error)
    }
}

/// The initiator's side of a handshake, until the reply arrives.
#[derive(Debug)]
pub struct PendingHandshake(HandshakeState);

impl PendingHandshake {
    /// Begins a handshake. The caller sends the returned request.
    #[must_use]
    pub fn new(key: &Key, purpose: ChannelPurpose) -> (Self, [u8; HANDSHAKE_REQUEST_LEN]) {
        let mut handshake = handshake(key, purpose, true);
        let mut request = [0; HANDSHAKE_REQUEST_LEN];
        request[..HANDSHAKE_MAGIC.len()].copy_from_slice(&HANDSHAKE_MAGIC);
        let written = handshake.write_message(&[], &mut request[HANDSHAKE_MAGIC.len()..]);
        assert_eq!(written, Ok(HANDSHAKE_LEN), "the pattern says so");
        (Self(handshake), request)
    }

    /// Completes the handshake with the responder's reply.
    ///
    /// # Errors
    /// The responder does not have the key.
    pub fn finish(mut self, reply: &[u8; HANDSHAKE_REPLY_LEN]) -> Result<SecureChannel, ChannelError> {
        self.0.read_message(reply, &mut []).map_err(|_| ChannelError::WrongKey)?;
        Ok(SecureChannel::new(self.0))
    }
}

/// One side of an established channel.
pub struct SecureChannel(TransportState);

impl fmt::Debug for SecureChannel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecureChannel(..)")
    }
}

impl SecureChannel {
    fn new(handshake: HandshakeState) -> Self {
        Self(handshake.into_transport_mode().expect("both messages were exchanged"))
    }

    /// Accepts a handshake request. The caller sends the returned reply.
    ///
    /// # Errors
    /// The initiator does not have the key.
    pub fn accept(
        key: &Key,
        purpose: ChannelPurpose,
        request: &[u8; HANDSHAKE_REQUEST_LEN],
    ) -> Result<(Self, [u8; HANDSHAKE_REPLY_LEN]), ChannelError> {
        let Some(request) = request.strip_prefix(&HANDSHAKE_MAGIC) else {
            return Err(ChannelError::Unencrypted);
        };
        let read = |key: Key| {
            let mut handshake = handshake(&key, purpose, false);
            handshake.read_message(request, &mut []).ok().map(|_| handshake)
        };
        let mut handshake = key.accepted().find_map(read).ok_or(ChannelError::WrongKey)?;
        let mut reply = [0; HANDSHAKE_REPLY_LEN];
        let written = handshake.write_message(&[], &mut reply);
        assert_eq!(written, Ok(HANDSHAKE_REPLY_LEN), "the pattern says so");
        Ok((Self::new(handshake), reply))
    }

    /// Encrypts these bytes and appends them to `sealed` as records, each with its header.
    pub fn encrypt(&mut self, bytes: &[u8], sealed: &mut Vec<u8>) {
        for piece in bytes.chunks(MAX_RECORD_LEN - TAG_LEN) {
            let length = u16::try_from(piece.len() + TAG_LEN).expect("a piece leaves room for its tag");
            sealed.extend_from_slice(&length.to_le_bytes());
            let at = sealed.len();
            sealed.resize(at + usize::from(length), 0);
            let written = self.0.write_message(piece, &mut sealed[at..]);
            // Encryption fails only when the 64-bit nonce counter is exhausted.
            assert_eq!(written, Ok(usize::from(length)), "a record can be encrypted");
        }
    }

    /// Decrypts a record, given without its header, and appends the contents to `bytes`.
    ///
    /// # Errors
    /// The record is not the next one that the peer has sent. The channel must not be used any more.
    pub fn decrypt(&mut self, record: &[u8], bytes: &mut Vec<u8>) -> Result<(), ChannelError> {
        let at = bytes.len();
        let length = record.len().checked_sub(TAG_LEN).ok_or(ChannelError::Tampered)?;
        // Include space for the tag, which lets the record be decrypted in place without an extra copy.
        bytes.resize(at + record.len(), 0);
        let opened = self.0.read_message(record, &mut bytes[at..]);
        let right = opened == Ok(length);
        bytes.truncate(if right { at + length } else { at });
        if right { Ok(()) } else { Err(ChannelError::Tampered) }
    }
}

fn handshake(key: &Key, purpose: ChannelPurpose, is_initiator: bool) -> HandshakeState {
    let params: NoiseParams = PATTERN.parse().expect("it is one of Noise's names");
    let psk = blake3::derive_key(CONTEXT, key.bytes());
    // Prefer the `ring` crate's primitives, which are several times as fast as the default ones. The default
    // resolver supplies only the elliptic curve, which `ring`'s resolver lacks.
    let resolver = FallbackResolver::new(Box::new(RingResolver), Box::new(DefaultResolver));
    let built = Builder::with_resolver(params, Box::new(resolver))
        .psk(0, &psk)
        .and_then(|builder| builder.prologue(purpose.prologue()))
        .and_then(|builder| if is_initiator { builder.build_initiator() } else { builder.build_responder() });
    built.expect("the pattern needs this key and no other")
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const KEY: Key = Key::new([7; 32]);

    fn channel() -> (SecureChannel, SecureChannel) {
        let (handshake, request) = PendingHandshake::new(&KEY, ChannelPurpose::History);
        let (there, reply) = SecureChannel::accept(&KEY, ChannelPurpose::History, &request).unwrap();
        (handshake.finish(&reply).unwrap(), there)
    }

    /// Splits the bytes into records, without their headers.
    fn records(mut sealed: &[u8]) -> Vec<Vec<u8>> {
        let mut records = Vec::new();
        while let Some((head, rest)) = sealed.split_first_chunk::<RECORD_HEADER_LEN>() {
            let (record, rest) = rest.split_at(usize::from(u16::from_le_bytes(*head)));
            records.push(record.to_vec());
            sealed = rest;
        }
        records
    }

    #[test]
    fn a_handshake_with_another_key_or_for_another_service_is_refused() {
        let (_, request) = PendingHandshake::new(&KEY, ChannelPurpose::History);
        let reply = |key: [u8; 32], purpose, request: &[u8; HANDSHAKE_REQUEST_LEN]| {
            SecureChannel::accept(&Key::new(key), purpose, request).map(|_| ())
        };
        assert_eq!(reply([7; 32], ChannelPurpose::History, &request), Ok(()));
        assert_eq!(reply([8; 32], ChannelPurpose::History, &request), Err(ChannelError::WrongKey));
        assert_eq!(reply([7; 32], ChannelPurpose::ControlLog, &request), Err(ChannelError::WrongKey));
        let rotating = Key::parse(&format!("{}\n{}", "08".repeat(32), "07".repeat(32))).unwrap();
        assert!(SecureChannel::accept(&rotating, ChannelPurpose::History, &request).is_ok());
        let mut clear = request;
        clear[0] ^= 1;
        assert_eq!(reply([7; 32], ChannelPurpose::History, &clear), Err(ChannelError::Unencrypted));
        for at in HANDSHAKE_MAGIC.len()..HANDSHAKE_REQUEST_LEN {
            let mut changed = request;
            changed[at] ^= 1;
            assert_eq!(
                reply([7; 32], ChannelPurpose::History, &changed),
                Err(ChannelError::WrongKey),
                "byte {at}"
            );
        }
    }

    #[test]
    fn a_reply_to_another_request_or_from_a_node_without_the_key_is_refused() {
        let (_, earlier) = PendingHandshake::new(&KEY, ChannelPurpose::History);
        let (_, reply) = SecureChannel::accept(&KEY, ChannelPurpose::History, &earlier).unwrap();
        let (handshake, request) = PendingHandshake::new(&KEY, ChannelPurpose::History);
        assert_eq!(handshake.finish(&reply).unwrap_err(), ChannelError::WrongKey);
        // A responder without the key that reflects the request.
        let (handshake, _) = PendingHandshake::new(&KEY, ChannelPurpose::History);
        let back = request.last_chunk::<HANDSHAKE_REPLY_LEN>().unwrap();
        assert_eq!(handshake.finish(back).unwrap_err(), ChannelError::WrongKey);
    }

    #[test]
    fn a_replayed_handshake_request_does_not_make_earlier_records_acceptable() {
        let (handshake, request) = PendingHandshake::new(&KEY, ChannelPurpose::ControlLog);
        let (_, reply) = SecureChannel::accept(&KEY, ChannelPurpose::ControlLog, &request).unwrap();
        let mut here = handshake.finish(&reply).unwrap();
        let mut sent = Vec::new();
        here.encrypt(b"vote for me", &mut sent);
        let (mut again, _) = SecureChannel::accept(&KEY, ChannelPurpose::ControlLog, &request).unwrap();
        let received = again.decrypt(&records(&sent)[0], &mut Vec::new());
        assert_eq!(received, Err(ChannelError::Tampered));
    }

    proptest! {
        #[test]
        fn records_arrive_in_order_and_unchanged_or_the_channel_fails(
            pieces in prop::collection::vec(0..140_000_usize, 1..4),
            index in any::<prop::sample::Index>(),
            flip in any::<prop::sample::Index>(),
            manipulation in 0..4,
        ) {
            let (mut here, mut there) = channel();
            let (mut sent, mut sealed) = (Vec::new(), Vec::new());
            for (fill, length) in (1_u8..).zip(&pieces) {
                let piece = vec![fill; *length];
                here.encrypt(&piece, &mut sealed);
                sent.extend(piece);
            }
            let mut records = records(&sealed);
            prop_assume!(!records.is_empty());
            let at = index.index(records.len());
            // Records before the manipulated one are accepted, none from it on.
            match manipulation {
                0 => {
                    let bit = flip.index(records[at].len());
                    records[at][bit] ^= 1;
                }
                1 => records.insert(at, records[at].clone()),
                2 => drop(records.remove(at)),
                _ => {}
            }
            let (mut received, mut rejected) = (Vec::new(), false);
            for record in &records {
                match there.decrypt(record, &mut received) {
                    Ok(()) => prop_assert!(!rejected, "nothing is accepted after a manipulated record"),
                    Err(_) => {
                        rejected = true;
                        break;
                    }
                }
            }
            prop_assert!(sent.starts_with(&received));
            match manipulation {
                0 | 1 => prop_assert!(rejected),
                // Removing the last record goes unnoticed, and affects no other.
                2 => prop_assert!(rejected || at == records.len()),
                _ => prop_assert!(!rejected && received == sent),
            }
            // A side does not accept its own records.
            let mut own = Vec::new();
            here.encrypt(b"own", &mut own);
            prop_assert_eq!(here.decrypt(&own[RECORD_HEADER_LEN..], &mut received), Err(ChannelError::Tampered));
        }
    }
}
