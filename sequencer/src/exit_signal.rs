//! Lets supervisors detect this process's exit without waiting for a heartbeat timeout. Each supervisor holds
//! an idle TCP connection, which the kernel closes however the process exits.

use std::collections::VecDeque;
use std::io::{ErrorKind, Read};
use std::net::{SocketAddr, TcpListener, TcpStream};
use wire::Nanos;

/// How often to accept connections. This can be infrequent, because a connection in the kernel's backlog
/// already signals an exit.
const ACCEPT_INTERVAL: Nanos = Nanos::SECOND;
/// The maximum number of connections kept open, and accepted per poll. A supervisor whose connection is
/// evicted reconnects.
const MAX_CONNECTIONS: usize = 32;

#[derive(Debug)]
pub(crate) struct ExitSignal {
    /// Declared first so that it is dropped before the connections. A supervisor whose connection closes
    /// tries to reconnect, and concludes that this process has exited only if that attempt is refused.
    listener: TcpListener,
    connections: VecDeque<TcpStream>,
    next_at: Nanos,
}

impl ExitSignal {
    /// Listens on the sequencer's address. On failure, logs a warning and returns `None`.
    pub(crate) fn open(address: SocketAddr) -> Option<Self> {
        let listener = node::listen(address).inspect_err(|error| {
            tracing::warn!(%address, %error, "cannot listen at this TCP port, so the supervisors notice the end of this process only after `timing.failover`: free the port");
        });
        Some(Self { listener: listener.ok()?, connections: VecDeque::new(), next_at: Nanos(0) })
    }

    /// Accepts new connections and drops closed ones, at most once per `ACCEPT_INTERVAL`.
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
