//! A non-blocking connection to a gateway, with or without TLS.

use anyhow::Context;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection};
use secrets::{GatewayAddress, GatewayTrust};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::Arc;
use std::time::Duration;
use wire::Nanos;

/// How a run verifies the gateways' certificates.
#[derive(Clone, Debug)]
pub struct GatewayTls {
    config: Arc<ClientConfig>,
    /// The name that each gateway's certificate must have.
    names: BTreeMap<SocketAddr, ServerName<'static>>,
}

impl GatewayTls {
    /// Reads the authority's file.
    pub fn new(trust: &GatewayTrust, gateways: &[GatewayAddress]) -> anyhow::Result<Self> {
        let named = |gateway: &GatewayAddress| {
            let host = trust.name.as_ref().unwrap_or(&gateway.host);
            let name = ServerName::try_from(host.clone())
                .with_context(|| format!("\"{host}\" is not a name that a certificate can have"))?;
            Ok((gateway.socket, name))
        };
        let names = gateways.iter().map(named).collect::<anyhow::Result<_>>()?;
        Ok(Self { config: secrets::client_config(&trust.authority, None)?, names })
    }

    fn begin(&self, gateway: SocketAddr) -> io::Result<ClientConnection> {
        let name = self.names.get(&gateway).cloned().unwrap_or_else(|| gateway.ip().into());
        ClientConnection::new(Arc::clone(&self.config), name).map_err(io::Error::other)
    }
}

/// The TLS handshake proceeds with the reads and flushes, so a slow gateway delays no other session. Bytes that are
/// written meanwhile wait until the gateway's certificate is verified.
#[derive(Debug)]
pub(crate) struct Connection {
    socket: TcpStream,
    tls: Option<Box<ClientConnection>>,
}

impl Connection {
    pub(crate) fn open(gateway: SocketAddr, tls: Option<&GatewayTls>, limit: Nanos) -> io::Result<Self> {
        let socket = TcpStream::connect_timeout(&gateway, Duration::from_nanos(limit.0.max(1)))?;
        socket.set_nodelay(true)?;
        socket.set_nonblocking(true)?;
        Ok(Self { socket, tls: tls.map(|tls| tls.begin(gateway)).transpose()?.map(Box::new) })
    }

    pub(crate) fn descriptor(&self) -> RawFd {
        self.socket.as_raw_fd()
    }

    /// Whether encrypted bytes wait for [`Write::flush`].
    pub(crate) fn has_unsent(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.wants_write())
    }

    pub(crate) fn close(&self) {
        // An error means that the gateway has disconnected already.
        let _ = self.socket.shutdown(Shutdown::Both);
    }
}

/// Reads decrypted bytes, and the socket when there are none.
fn read_decrypted(
    tls: &mut ClientConnection,
    socket: &mut TcpStream,
    buffer: &mut [u8],
) -> io::Result<usize> {
    loop {
        match tls.reader().read(buffer) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            // FIX has its own framing and Logout, so an end without TLS's `close_notify` hides nothing.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(0),
            read => return read,
        }
        tls.read_tls(socket)?;
        tls.process_new_packets().map_err(io::Error::other)?;
    }
}

impl Read for Connection {
    /// As with a plain socket, a read that does not fill the buffer has left nothing behind.
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(tls) = &mut self.tls else { return self.socket.read(buffer) };
        let mut filled = read_decrypted(tls, &mut self.socket, buffer)?;
        while filled < buffer.len()
            && let Ok(more @ 1..) = read_decrypted(tls, &mut self.socket, &mut buffer[filled..])
        {
            filled += more;
        }
        Ok(filled)
    }
}

impl Write for Connection {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(tls) = &mut self.tls else { return self.socket.write(bytes) };
        let accepted = tls.writer().write(bytes)?;
        self.flush().map(|()| accepted)
    }

    /// Sends as many encrypted bytes as the socket accepts.
    fn flush(&mut self) -> io::Result<()> {
        while let Some(tls) = self.tls.as_mut().filter(|tls| tls.wants_write()) {
            match tls.write_tls(&mut self.socket) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }
}
