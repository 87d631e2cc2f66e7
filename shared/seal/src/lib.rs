//! Authentication with the cluster's key: a node accepts messages only from holders of the key.
//!
//! - [`DatagramSealer`] appends a seal to each datagram and [`DatagramVerifier`] verifies it. Datagrams are authenticated. Only
//!   some are encrypted, because that is faster (`cipher`).
//! - [`SecureChannel`] encrypts a TCP connection after a handshake in which both sides prove that they have the
//!   key.
//! - A [`Peer`] is a node to connect to; [`names`] lets its address follow the name of its host.
//!
//! Invariants:
//!
//! - There is no I/O here: the caller sends and receives the bytes.
//! - A datagram counts once, at the port that it was sent to, and within [`MAX_CLOCK_DIFFERENCE`] of the time at which it
//!   was sent.
//! - Records of a channel arrive in order and unchanged, or the channel ends with an error.
//! - Contents that fail verification are never interpreted.
//! - A key is never printed.

#![forbid(unsafe_code)]

mod channel;
mod cipher;
mod datagram;
mod key;
pub mod names;

pub use channel::{
    ChannelError, ChannelPurpose, HANDSHAKE_MAGIC, HANDSHAKE_REPLY_LEN, HANDSHAKE_REQUEST_LEN,
    PendingHandshake, RECORD_HEADER_LEN, SecureChannel,
};
pub use datagram::{
    DatagramError, DatagramSealer, DatagramVerifier, MAX_CLOCK_DIFFERENCE, SEAL_LEN, SenderId,
};
pub use key::{Key, Peer};
