//! Authentication between nodes: a node accepts messages only from holders of the cluster key.
//!
//! - [`DatagramSealer`] appends an authentication trailer, the *seal*, to each datagram, and
//!   [`DatagramVerifier`] verifies it. All datagrams are authenticated, and all but those of unicast
//!   discovery are also encrypted (see `cipher`).
//! - [`SecureChannel`] encrypts a TCP connection after a handshake in which both sides prove that they have
//!   the key.
//! - A [`Peer`] is a node to connect to. [`names`] lets its address track DNS changes.
//!
//! Invariants:
//!
//! - This crate does no I/O: the caller sends and receives the bytes.
//! - A datagram is accepted at most once, only at the port that it was sent to, and only within
//!   [`MAX_CLOCK_DIFFERENCE`] of its send time.
//! - A channel delivers records in order and unmodified, or fails with an error.
//! - A payload that fails verification is never interpreted.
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
