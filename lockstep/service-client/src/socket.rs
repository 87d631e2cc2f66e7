//! Drives a [`ClientCore`] over TCP, failing over between gateways in round-robin order.

use crate::protocol::IDLE_TIMEOUT;
use crate::{ClientCore, Credentials};
use std::fmt::Debug;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::time::{Duration, Instant};
use wire::Nanos;

/// The socket read timeout, and the backoff once every gateway has failed.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);
const READ_BYTES: usize = 64 << 10;

pub(crate) fn nanos(time: Duration) -> Nanos {
    Nanos(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
}

/// A connection, with or without TLS.
trait Stream: Read + Write + Debug + Send + Sync {}

impl<T: Read + Write + Debug + Send + Sync> Stream for T {}

#[derive(Debug)]
pub(crate) struct Connected<C> {
    pub(crate) core: C,
    gateways: Vec<String>,
    pub(crate) credentials: Option<Credentials>,
    started: Instant,
    stream: Option<Box<dyn Stream>>,
    /// The gateway in use, or the next to try.
    gateway: usize,
    /// Connections that have failed since the last received byte.
    failures: usize,
    /// Why a gateway has refused the logon. The core is told once all other gateways have failed too.
    refusal: Option<String>,
    used_at: Nanos,
    buffer: Vec<u8>,
}

// The trait objects used for TLS are not unwind-safe automatically, so without these impls the public client
// types would not be either. This is sound because those objects never call the user's code, so a panic in
// user code cannot leave them half updated.
impl<C: UnwindSafe> UnwindSafe for Connected<C> {}
impl<C: RefUnwindSafe> RefUnwindSafe for Connected<C> {}

impl<C: ClientCore> Connected<C> {
    #[expect(clippy::disallowed_methods, reason = "the driver reads the clock for its core")]
    pub(crate) fn new(core: C, gateways: Vec<String>) -> Self {
        Self {
            core,
            gateways,
            credentials: None,
            started: Instant::now(),
            stream: None,
            gateway: 0,
            failures: 0,
            refusal: None,
            used_at: Nanos(0),
            buffer: vec![0; READ_BYTES],
        }
    }

    /// Creates a driver for another core, with the same gateways and credentials.
    pub(crate) fn sibling<D: ClientCore>(&self, core: D) -> Connected<D> {
        Connected { credentials: self.credentials.clone(), ..Connected::new(core, self.gateways.clone()) }
    }

    pub(crate) fn now(&self) -> Nanos {
        nanos(self.started.elapsed())
    }

    /// Sends pending output, waits briefly for input, and switches gateways if the core asks for it.
    pub(crate) fn poll(&mut self) {
        let has_failed = self.exchange().is_err();
        self.used_at = self.now();
        if has_failed {
            self.disconnect();
        }
        if self.core.handle_time(self.used_at) {
            self.disconnect();
            let count = self.gateways.len().max(1);
            (self.gateway, self.failures) = ((self.gateway + 1) % count, self.failures + 1);
            if self.failures >= count {
                std::thread::park_timeout(POLL_INTERVAL);
                if let Some(reason) = self.refusal.take() {
                    self.failures = 0;
                    self.core.handle_refused(&reason);
                }
            }
        }
    }

    /// Drops a connection that the gateway may have closed as idle. A request written to that dead connection
    /// would otherwise count as possibly executed.
    pub(crate) fn disconnect_if_idle(&mut self, now: Nanos) {
        if now.since(self.used_at).0 > IDLE_TIMEOUT.0 / 2 {
            self.disconnect();
        }
    }

    fn disconnect(&mut self) {
        self.stream = None;
        self.core.handle_disconnected();
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        let stream = self.stream.as_mut().ok_or(ErrorKind::NotConnected)?;
        stream.write_all(self.core.unsent().drain(..).as_slice())?;
        stream.flush()
    }

    fn exchange(&mut self) -> io::Result<()> {
        if self.stream.is_none() {
            self.stream = Some(self.connect()?);
            self.refusal = None;
            self.core.handle_connected(self.now());
        }
        self.flush()?;
        match self.stream.as_mut().ok_or(ErrorKind::NotConnected)?.read(&mut self.buffer) {
            Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
            Ok(length) => {
                self.failures = 0;
                self.core.handle_bytes(self.now(), &self.buffer[..length]);
                Ok(())
            }
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn connect(&mut self) -> io::Result<Box<dyn Stream>> {
        let gateway = self.gateways.get(self.gateway).ok_or(ErrorKind::NotFound)?;
        let mut addresses = gateway.to_socket_addrs()?;
        let stream = addresses.find_map(|address| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).ok());
        let stream = stream.ok_or(ErrorKind::ConnectionRefused)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(POLL_INTERVAL))?;
        stream.set_write_timeout(Some(WRITE_TIMEOUT))?;
        let Some(credentials) = &self.credentials else { return Ok(Box::new(stream)) };
        let stream = credentials.log_on(gateway, stream).inspect_err(|error| {
            if error.kind() == ErrorKind::InvalidData {
                self.refusal = Some(format!("cannot log on at {gateway}: {error}"));
            }
        })?;
        stream.sock.set_read_timeout(Some(POLL_INTERVAL))?;
        Ok(Box::new(stream))
    }
}
