//! Ports for a server that a test starts later, or in another process.
//!
//! A test that binds port 0, closes the socket and passes the number on has a race: the kernel may assign that port to another test in
//! between. These ports come from blocks that no other test or cluster uses while this process runs.

use std::net::{Ipv4Addr, SocketAddrV4};

/// A port that is free for UDP and TCP.
///
/// # Panics
/// Other processes hold all blocks.
#[must_use]
pub fn free_port() -> u16 {
    ports::Ports::default().both().expect("a test needs a port")
}

/// A loopback address with a [`free_port`].
#[must_use]
pub fn free_address() -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::LOCALHOST, free_port())
}
