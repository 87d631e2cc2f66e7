//! Allocates ports for a local cluster in such a way that they stay free until the nodes bind them.
//!
//! An ephemeral port (from binding port 0) can be given to another program as soon as it is closed, so this
//! crate picks ports below the ephemeral range. It claims them in blocks. The first port of a block, its
//! guard, stays bound for the life of this process, which makes other launchers skip the block.

#![forbid(unsafe_code)]

use anyhow::Context;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::Mutex;

/// The range from which blocks are claimed: above well-known services and below the default cluster's ports.
const BLOCKS: Range<u16> = 10_240..30_720;
/// The number of ports in a block, including the guard port.
const BLOCK_PORTS: u16 = 128;

/// The blocks claimed by this process. All its clusters share them, so that a process with hundreds of tests
/// does not exhaust the range.
static TAKEN: Mutex<TakenBlocks> = Mutex::new(TakenBlocks { guards: Vec::new(), left: 0..0 });

struct TakenBlocks {
    /// The listeners that keep the first port of each claimed block bound.
    guards: Vec<TcpListener>,
    /// The ports of the last block that were not chosen yet.
    left: Range<u16>,
}

/// Hands out free ports, never the same one twice.
#[derive(Debug, Default)]
pub struct Ports(());

impl Ports {
    /// A free UDP port.
    pub fn udp(&mut self) -> anyhow::Result<u16> {
        self.next(|port| UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).is_ok())
    }

    /// A free TCP port.
    pub fn tcp(&mut self) -> anyhow::Result<u16> {
        self.next(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok())
    }

    /// A port that is free for UDP and TCP.
    pub fn both(&mut self) -> anyhow::Result<u16> {
        self.next(|port| {
            UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
                && TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
        })
    }

    /// Finds `count` consecutive free UDP ports and returns the first.
    pub fn consecutive(&mut self, count: usize) -> anyhow::Result<u16> {
        anyhow::ensure!(
            count < usize::from(BLOCK_PORTS),
            "a cluster on this machine cannot have {count} nodes"
        );
        let mut run = 0..0;
        while run.len() < count {
            let port = self.udp()?;
            run = if port == run.end { run.start } else { port }..port + 1;
        }
        Ok(run.start)
    }

    fn next(&mut self, is_free: impl Fn(u16) -> bool) -> anyhow::Result<u16> {
        let mut taken = TAKEN.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        loop {
            if let Some(port) = taken.left.find(|port| is_free(*port)) {
                return Ok(port);
            }
            taken.left = take_block(&mut taken.guards)?;
        }
    }
}

/// Claims a free block by binding its guard port, and returns its remaining ports.
fn take_block(guards: &mut Vec<TcpListener>) -> anyhow::Result<Range<u16>> {
    let (first, end) = (BLOCKS.start, first_assigned_port().min(BLOCKS.end));
    for guard in (first..end.saturating_sub(BLOCK_PORTS)).step_by(usize::from(BLOCK_PORTS)) {
        if let Ok(listener) = TcpListener::bind((Ipv4Addr::LOCALHOST, guard)) {
            guards.push(listener);
            return Ok(guard + 1..guard + BLOCK_PORTS);
        }
    }
    None.with_context(|| {
        format!(
            "no free block of {BLOCK_PORTS} ports between {first} and {end}: stop other clusters on this machine"
        )
    })
}

/// The start of the kernel's ephemeral port range.
fn first_assigned_port() -> u16 {
    let range = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").ok();
    range.and_then(|text| text.split_whitespace().next()?.parse().ok()).unwrap_or(u16::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn each_port_is_chosen_once_and_is_below_those_that_the_kernel_assigns() {
        let (mut one, mut two) = (Ports::default(), Ports::default());
        let mut all = BTreeSet::new();
        for at in 0..200 {
            for ports in [&mut one, &mut two] {
                let port = if at % 2 == 0 { ports.udp() } else { ports.tcp() }.expect("there are thousands");
                assert!(port < first_assigned_port(), "the kernel may assign {port}");
                assert!(all.insert(port), "{port} was chosen before");
            }
        }
    }
}
