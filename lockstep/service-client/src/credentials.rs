//! What a client needs to trust a gateway and to prove its own name, and the handshake that uses it.

use crate::protocol::{self, Kind, MessageReader};
use password::Secret;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use std::fmt::Display;
use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// How long a gateway may be silent during the TLS handshake. A frozen gateway delays a client by this much.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a gateway may take to check the password, which queues behind those of other clients.
const LOGON_TIMEOUT: Duration = Duration::from_secs(5);

type TlsStream = StreamOwned<ClientConnection, TcpStream>;

/// The TLS settings and the identity of a [secure client](crate::Client::secure).
///
/// Every constructor takes `authority`, a PEM file with the CA certificates against which a gateway's
/// certificate is verified. If a file cannot be used, the constructor returns an error that names the file.
#[derive(Clone, Debug)]
pub struct Credentials {
    tls: Arc<ClientConfig>,
    caller: Option<String>,
    password: Secret,
}

impl Credentials {
    /// Encrypts the connection without logging on, for gateways that authenticate nobody.
    pub fn anonymous(authority: impl AsRef<Path>) -> io::Result<Self> {
        Ok(Self { tls: tls(authority.as_ref(), None)?, caller: None, password: Secret::default() })
    }

    /// Logs on as `caller` with a password.
    pub fn password(
        authority: impl AsRef<Path>,
        caller: &str,
        password: impl AsRef<[u8]>,
    ) -> io::Result<Self> {
        let tls = tls(authority.as_ref(), None)?;
        Ok(Self { tls, caller: Some(caller.to_owned()), password: Secret::new(password.as_ref()) })
    }

    /// Logs on as `caller` with a certificate that names it. `certificate` and `key` are PEM files.
    pub fn certificate(
        authority: impl AsRef<Path>,
        caller: &str,
        certificate: impl AsRef<Path>,
        key: impl AsRef<Path>,
    ) -> io::Result<Self> {
        let tls = tls(authority.as_ref(), Some((certificate.as_ref(), key.as_ref())))?;
        Ok(Self { tls, caller: Some(caller.to_owned()), password: Secret::default() })
    }

    /// Completes the TLS handshake and the logon. An error of the kind `InvalidData` means that one side has
    /// refused the other, and any other error that the connection has failed.
    pub(crate) fn log_on(&self, gateway: &str, mut socket: TcpStream) -> io::Result<TlsStream> {
        let host = gateway.rsplit_once(':').map_or(gateway, |(host, _)| host).trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_owned()).map_err(invalid)?;
        let mut tls = ClientConnection::new(Arc::clone(&self.tls), name).map_err(invalid)?;
        socket.set_read_timeout(Some(HANDSHAKE_TIMEOUT))?;
        while tls.is_handshaking() {
            tls.complete_io(&mut socket)?;
        }
        socket.set_read_timeout(Some(LOGON_TIMEOUT))?;
        let mut stream = StreamOwned::new(tls, socket);
        if let Some(caller) = &self.caller {
            let mut logon = Vec::new();
            protocol::write_logon(caller, self.password.expose(), &mut logon);
            stream.write_all(&logon)?;
            stream.flush()?;
            await_logged_on(&mut stream)?;
        }
        Ok(stream)
    }
}

/// Reads the response to a Logon. The temporary read buffer can be dropped afterwards, because the gateway
/// sends nothing else until the client's next message.
fn await_logged_on(stream: &mut TlsStream) -> io::Result<()> {
    let (mut reader, mut buffer) = (MessageReader::default(), [0; 512]);
    loop {
        match stream.read(&mut buffer) {
            Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
            Ok(length) => reader.extend(&buffer[..length]),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
        match reader.poll().map_err(invalid)? {
            Some((head, _)) if head.kind == Kind::LoggedOn => return Ok(()),
            Some((_, reason)) => return Err(invalid(String::from_utf8_lossy(reason))),
            None => {}
        }
    }
}

/// Builds the TLS client configuration. `own` holds the paths of the client's certificate and private key, if
/// it presents one.
fn tls(authority: &Path, own: Option<(&Path, &Path)>) -> io::Result<Arc<ClientConfig>> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(authority)? {
        roots.add(certificate).map_err(|error| unusable(authority, error))?;
    }
    #[expect(deprecated, reason = "ARCHITECTURE.md says why ring stays")]
    let builder = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(invalid)?
        .with_root_certificates(roots);
    let Some((certificate, key)) = own else { return Ok(Arc::new(builder.with_no_client_auth())) };
    let secret = PrivateKeyDer::from_pem_file(key).map_err(|error| unusable(key, error))?;
    let config = builder.with_client_auth_cert(certificates(certificate)?, secret);
    config.map(Arc::new).map_err(|error| unusable(key, error))
}

fn certificates(file: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    let read = || CertificateDer::pem_file_iter(file)?.collect::<Result<Vec<_>, _>>();
    let chain = read().map_err(|error| unusable(file, error))?;
    if chain.is_empty() { Err(unusable(file, "it holds no certificate in PEM format")) } else { Ok(chain) }
}

fn unusable(file: &Path, reason: impl Display) -> io::Error {
    invalid(format_args!("cannot use {}: {reason}", file.display()))
}

fn invalid(reason: impl Display) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, format!("{reason}"))
}
