//! The ports of a new configuration.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};

/// Gives out the usual ports, each once for a host.
pub struct PortChooser {
    is_free: fn(u16) -> bool,
    chosen: BTreeSet<(String, u16)>,
}

impl PortChooser {
    /// For these hosts, or without any for this machine.
    pub fn of(hosts: &[String]) -> Self {
        if hosts.is_empty() { Self::free_here() } else { Self::usual() }
    }

    /// For other hosts, whose programs are not known here.
    pub fn usual() -> Self {
        Self { is_free: |_| true, chosen: BTreeSet::new() }
    }

    /// For this machine: it skips ports that another program, or another cluster, has.
    pub fn free_here() -> Self {
        let is_free = |port| {
            TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
                && UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
        };
        Self { is_free, chosen: BTreeSet::new() }
    }

    /// The first port from `usual` on that can be used. If there is none, the node reports why when it starts.
    pub fn choose(&mut self, host: &str, usual: u16) -> u16 {
        (usual..=u16::MAX)
            .find(|port| (self.is_free)(*port) && self.chosen.insert((host.to_owned(), *port)))
            .unwrap_or(usual)
    }
}
