//! Connections that the supervisors keep open and never use. The kernel closes them when this process ends, however it ends.

use std::collections::VecDeque;
use std::io::{ErrorKind, Read};
use std::net::{SocketAddr, TcpListener, TcpStream};
use wire::Nanos;

/// Connections wait in the kernel until they are accepted, and count already.
const ACCEPT_INTERVAL: Nanos = Nanos::SECOND;
/// The most connections that are kept, and accepted at once. A supervisor whose connection is closed for that connects again.
const MAX_CONNECTIONS: usize = 32;

#[derive(Debug)]
pub(crate) struct ExitSignal {
    /// Declared first, so that it closes first: a supervisor believes the end of its connection only if the next one is refused.
    listener: TcpListener,
    connections: VecDeque<TcpStream>,
    next_at: Nanos,
}

impl ExitSignal {
    /// Listens at the sequencer's address; `None` if it cannot.
    pub(crate) fn open(address: SocketAddr) -> Option<Self> {
        let listener = node::listen(address).inspect_err(|error| {
            tracing::warn!(%address, %error, "cannot listen at this TCP port, so the supervisors notice the end of this process only after `timing.failover`: free the port");
        });
        Some(Self { listener: listener.ok()?, connections: VecDeque::new(), next_at: Nanos(0) })
    }

    /// Accepts new connections and drops closed ones, now and then.
    pub(crate) fn poll(&mut self, now: Nanos) {
        if now < self.next_at {
            return;
        }
        self.next_at = now.saturating_add(ACCEPT_INTERVAL);
        let accepted = self.listener.incoming().map_while(Result::ok).take(MAX_CONNECTIONS);
        self.connections.extend(accepted.filter(|connection| connection.set_nonblocking(true).is_ok()));
        self.connections.retain_mut(|connection| match connection.read(&mut [0; 256]) {
            Ok(read) => read > 0,
            Err(error) => error.kind() == ErrorKind::WouldBlock,
        });
        self.connections.drain(..self.connections.len().saturating_sub(MAX_CONNECTIONS));
    }
}
