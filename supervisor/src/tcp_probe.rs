//! Periodically connects to the other hosts, so that `lockstep status --network` can show TCP reachability
//! alongside UDP.

use cluster::Role;
use node::{Clock, Configuration, NodeEntry, TcpLink, health};
use std::io;
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_millis(900);

/// A handle to the probing thread, which exits soon after the handle is dropped.
pub(crate) struct TcpProbe {
    _stop: Sender<()>,
}

impl TcpProbe {
    /// Starts probing the other supervisors and the loggers. Other roles are skipped because they may not
    /// listen on TCP.
    pub(crate) fn start(configuration: &Configuration, own: &NodeEntry, clock: Clock) -> io::Result<Self> {
        let listens =
            |node: &&NodeEntry| node.id != own.id && matches!(node.role, Role::Supervisor | Role::Logger);
        let targets = configuration.probers().into_iter().filter(listens);
        let targets: Vec<_> =
            targets.map(|node| (node.id, configuration.route(node, node.address))).collect();
        let (stop, stopped) = channel();
        let probe = move || {
            while stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let links =
                    targets.iter().map(|&(to, address)| TcpLink { to, micros: round_trip(address, clock) });
                health::current().set_tcp_links(links.collect());
            }
        };
        std::thread::Builder::new().name("tcp-probe".to_owned()).spawn(health::inherit(probe))?;
        Ok(Self { _stop: stop })
    }
}

/// The time that the other host's kernel takes to accept a connection, in microseconds.
fn round_trip(address: SocketAddr, clock: Clock) -> Option<u32> {
    let address = seal::names::resolve_to_connect(address).ok()?;
    let began = clock.now();
    TcpStream::connect_timeout(&address, TIMEOUT).ok()?;
    u32::try_from(clock.now().since(began).0 / 1_000).ok()
}
