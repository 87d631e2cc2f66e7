//! A nonblocking client socket, with or without TLS. Also extracts the CompIDs from client certificates.

use mio::net::TcpStream;
use rustls::pki_types::CertificateDer;
use rustls::{ServerConfig, ServerConnection};
use std::io::{self, ErrorKind, Read, Write};
use std::sync::Arc;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::der::oid::ObjectIdentifier;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

/// The maximum bytes to encrypt at a time. This bounds what the TLS layer buffers for a slow reader.
const MAX_RECORD_BYTES: usize = 16 << 10;
/// The maximum number of socket reads per channel read, so that a client sending empty TLS records cannot
/// starve the others.
const SOCKET_READS: usize = 32;

/// A client connection's byte stream.
pub(crate) enum Channel {
    /// Not encrypted.
    Plain(TcpStream),
    /// Under TLS.
    Tls(Box<TlsSocket>),
}

/// A socket under TLS.
pub(crate) struct TlsSocket {
    socket: TcpStream,
    tls: ServerConnection,
    /// Whether the last read stopped before the socket was drained, so that more data may be available.
    more: bool,
    /// Whether `take_certificate` has already been called since the handshake finished.
    is_certificate_taken: bool,
}

impl Channel {
    pub(crate) fn tls(socket: TcpStream, config: Arc<ServerConfig>) -> Result<Self, rustls::Error> {
        let tls = ServerConnection::new(config)?;
        Ok(Self::Tls(Box::new(TlsSocket { socket, tls, more: false, is_certificate_taken: false })))
    }

    /// The socket, to be registered with the poll.
    pub(crate) fn socket(&mut self) -> &mut TcpStream {
        match self {
            Self::Plain(socket) => socket,
            Self::Tls(socket) => &mut socket.socket,
        }
    }

    /// Whether the TLS handshake is still in progress, which makes the next read expensive.
    pub(crate) fn is_handshaking(&self) -> bool {
        matches!(self, Self::Tls(socket) if socket.tls.is_handshaking())
    }

    /// Whether more data may be available even though the last read did not fill its buffer.
    pub(crate) fn has_more(&self) -> bool {
        matches!(self, Self::Tls(socket) if socket.more)
    }

    /// Returns the client's certificate once, after the handshake has verified it.
    pub(crate) fn take_certificate(&mut self) -> Option<CertificateDer<'static>> {
        match self {
            Self::Tls(socket) if !socket.is_certificate_taken && !socket.tls.is_handshaking() => {
                socket.is_certificate_taken = true;
                socket.tls.peer_certificates().and_then(|chain| chain.first()).cloned()
            }
            _ => None,
        }
    }

    /// Sends a TLS `close_notify` alert, best effort: bytes that the socket does not accept immediately are
    /// lost.
    pub(crate) fn send_close_notify(&mut self) {
        if let Self::Tls(socket) = self {
            socket.tls.send_close_notify();
            let _ = socket.write_records();
        }
    }
}

impl Read for Channel {
    /// Reads plaintext. A short read means that the socket is drained, unless [`Channel::has_more`] returns
    /// true.
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => socket.read(buffer),
            Self::Tls(socket) => socket.read(buffer),
        }
    }
}

impl Write for Channel {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => socket.write(bytes),
            Self::Tls(socket) => socket.write(bytes),
        }
    }

    /// Writes the encrypted bytes that the socket has not accepted yet.
    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(_) => Ok(()),
            Self::Tls(socket) => socket.write_records(),
        }
    }
}

impl TlsSocket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut filled = 0;
        self.more = false;
        let ended = self.fill(buffer, &mut filled);
        // Return any data before reporting EOF or an error, which the next read will encounter again.
        if filled > 0 { Ok(filled) } else { ended.map(|()| 0) }
    }

    /// Reads until the buffer is full, the client has closed the connection, or the socket is empty.
    fn fill(&mut self, buffer: &mut [u8], filled: &mut usize) -> io::Result<()> {
        for _ in 0..SOCKET_READS {
            while *filled < buffer.len() {
                match self.tls.reader().read(&mut buffer[*filled..]) {
                    Ok(0) => return Ok(()),
                    Ok(count) => *filled += count,
                    Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                    Err(error) => return Err(error),
                }
            }
            if *filled == buffer.len() {
                self.more = true;
                return Ok(());
            }
            self.tls.read_tls(&mut self.socket)?;
            let taken = self.tls.process_new_packets();
            // Flush handshake responses, or the alert that explains a failure.
            match self.write_records() {
                Err(error) if error.kind() != ErrorKind::WouldBlock && taken.is_ok() => return Err(error),
                _ => {}
            }
            taken.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        }
        self.more = true;
        Err(ErrorKind::Interrupted.into())
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // Encrypt the next record only after the socket has accepted the previous one.
        self.write_records()?;
        let taken = self.tls.writer().write(&bytes[..bytes.len().min(MAX_RECORD_BYTES)])?;
        match self.write_records() {
            Err(error) if error.kind() != ErrorKind::WouldBlock => Err(error),
            _ => Ok(taken),
        }
    }

    fn write_records(&mut self) -> io::Result<()> {
        while self.tls.wants_write() {
            match self.tls.write_tls(&mut self.socket) {
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// The commonName of a subject.
const COMMON_NAME: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.4.3");

/// Returns the CompIDs as which the holder of a client certificate may log on. These are the DNS names in its
/// subjectAltName or, if there are none, its subject's common names. The list is empty if the certificate
/// cannot be parsed.
#[must_use]
pub fn certified_comp_ids(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok(certificate) = Certificate::from_der(certificate) else { return Vec::new() };
    let certificate = certificate.tbs_certificate();
    let alternatives = certificate.get_extension::<SubjectAltName>().ok().flatten().map(|(_, names)| names.0);
    let names: Vec<_> = alternatives
        .into_iter()
        .flatten()
        .filter_map(|name| match name {
            GeneralName::DnsName(name) => Some(name.to_string()),
            _ => None,
        })
        .collect();
    if !names.is_empty() {
        return names;
    }
    let common = certificate.subject().iter().filter(|name| name.oid == COMMON_NAME);
    common.filter_map(|name| std::str::from_utf8(name.value.value()).ok().map(str::to_owned)).collect()
}

#[cfg(test)]
mod tests;
