//! Drives a [`ClientCore`] over TCP, failing over between gateways in round-robin order.

use super::ClientCore;
use crate::gateway::IDLE_TIMEOUT;
use node::Clock;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;
use wire::Nanos;

/// The socket read timeout, and the backoff once every gateway has failed.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);
const READ_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub(super) struct Connected<C> {
    pub(super) core: C,
    pub(super) gateways: Vec<String>,
    pub(super) clock: Clock,
    stream: Option<TcpStream>,
    /// The gateway in use, or the next to try.
    gateway: usize,
    /// Connections that have failed since the last received byte.
    failures: usize,
    used_at: Nanos,
    buffer: Vec<u8>,
}

impl<C: ClientCore> Connected<C> {
    pub(super) fn new(core: C, gateways: Vec<String>) -> Self {
        Self {
            core,
            gateways,
            clock: Clock::start(),
            stream: None,
            gateway: 0,
            failures: 0,
            used_at: Nanos(0),
            buffer: vec![0; READ_BYTES],
        }
    }

    /// Sends pending output, waits briefly for input, and switches gateways if the core asks for it.
    pub(super) fn poll(&mut self) {
        let has_failed = self.exchange().is_err();
        self.used_at = self.clock.now();
        if has_failed {
            self.disconnect();
        }
        if self.core.handle_time(self.used_at) {
            self.disconnect();
            let count = self.gateways.len().max(1);
            (self.gateway, self.failures) = ((self.gateway + 1) % count, self.failures + 1);
            if self.failures >= count {
                std::thread::park_timeout(POLL_INTERVAL);
            }
        }
    }

    /// Drops a connection that the gateway may have closed as idle. A request written to that dead connection
    /// would otherwise count as possibly executed.
    pub(super) fn disconnect_if_idle(&mut self, now: Nanos) {
        if now.since(self.used_at).0 > IDLE_TIMEOUT.0 / 2 {
            self.disconnect();
        }
    }

    fn disconnect(&mut self) {
        self.stream = None;
        self.core.handle_disconnected();
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        let stream = self.stream.as_mut().ok_or(ErrorKind::NotConnected)?;
        stream.write_all(self.core.unsent().drain(..).as_slice())
    }

    fn exchange(&mut self) -> io::Result<()> {
        if self.stream.is_none() {
            self.stream = Some(self.connect()?);
            self.core.handle_connected(self.clock.now());
        }
        self.flush()?;
        match self.stream.as_mut().ok_or(ErrorKind::NotConnected)?.read(&mut self.buffer) {
            Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
            Ok(length) => {
                self.failures = 0;
                self.core.handle_bytes(self.clock.now(), &self.buffer[..length]);
                Ok(())
            }
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn connect(&self) -> io::Result<TcpStream> {
        let mut addresses = self.gateways.get(self.gateway).ok_or(ErrorKind::NotFound)?.to_socket_addrs()?;
        let stream = addresses.find_map(|address| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).ok());
        let stream = stream.ok_or(ErrorKind::ConnectionRefused)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(POLL_INTERVAL))?;
        stream.set_write_timeout(Some(WRITE_TIMEOUT))?;
        Ok(stream)
    }
}
