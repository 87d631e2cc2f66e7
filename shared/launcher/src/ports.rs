//! Free ports for a cluster on this machine. No other program takes them between their choice and the start of the nodes.
//!
//! A port that the kernel assigns (port 0) may be assigned to another program as soon as it is closed. So these ports are below the range
//! from which the kernel assigns. They come in blocks, and the first port of a block stays bound for as long as this process runs: other
//! launchers then choose other blocks.

use anyhow::Context;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::Mutex;

/// Blocks are above the ports of well-known services, and below those of the default cluster.
const BLOCKS: Range<u16> = 10_240..30_720;
/// Ports of a block, including its guard.
const BLOCK_PORTS: u16 = 128;

/// The blocks of this process. All its clusters draw from them, so that a process with hundreds of tests does not use up the blocks.
static TAKEN: Mutex<TakenBlocks> = Mutex::new(TakenBlocks { guards: Vec::new(), left: 0..0 });

struct TakenBlocks {
    /// The first port of each block.
    guards: Vec<TcpListener>,
    /// The ports of the last block that were not chosen yet.
    left: Range<u16>,
}

/// Chooses free ports, each once.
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

    /// The first of so many consecutive free UDP ports.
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

/// Takes a free block, and returns its ports behind the guard.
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

/// The first port of the range from which the kernel assigns.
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
