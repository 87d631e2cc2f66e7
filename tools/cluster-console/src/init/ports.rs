//! The ports of a new configuration.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};

/// Assigns default ports, without using any port twice on the same host.
pub struct PortChooser {
    is_free: fn(u16) -> bool,
    chosen: BTreeSet<(String, u16)>,
}

impl PortChooser {
    /// Creates the chooser for `hosts`, or for this machine if `hosts` is empty.
    pub fn of(hosts: &[String]) -> Self {
        if hosts.is_empty() { Self::free_here() } else { Self::usual() }
    }

    /// Creates a chooser for remote hosts. Their ports cannot be checked from here, so all are assumed to be
    /// free.
    pub fn usual() -> Self {
        Self { is_free: |_| true, chosen: BTreeSet::new() }
    }

    /// Creates a chooser for this machine, which skips ports that are already in use.
    pub fn free_here() -> Self {
        let is_free = |port| {
            TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
                && UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
        };
        Self { is_free, chosen: BTreeSet::new() }
    }

    /// Returns the first available port at or above `usual`. If there is none, returns `usual` and leaves it
    /// to the node to report the error at startup.
    pub fn choose(&mut self, host: &str, usual: u16) -> u16 {
        (usual..=u16::MAX)
            .find(|port| (self.is_free)(*port) && self.chosen.insert((host.to_owned(), *port)))
            .unwrap_or(usual)
    }
}
