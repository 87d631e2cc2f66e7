//! Opens TCP or TLS connections to the gateways.

use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore, crypto};

/// A connection, with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Opens connections to gateways. [`Gateways`] implements this for a list of addresses.
pub trait Connector: Send + 'static {
    /// Connects to the next gateway. `attempt` counts the calls from 0.
    fn connect(&self, attempt: usize) -> impl Future<Output = io::Result<Box<dyn Stream>>> + Send;

    /// An address to which a password or token would cross a network unencrypted, if there is one. A client
    /// that has such a secret then does not connect at all. By default, a connector answers for its own
    /// connections.
    fn exposed_address(&self) -> Option<&str> {
        None
    }
}

/// The gateways of an exchange, in the order in which they are tried.
#[derive(Clone)]
pub struct Gateways {
    addresses: Vec<String>,
    tls: Option<(TlsConnector, Option<ServerName<'static>>)>,
    allows_unencrypted: bool,
}

impl Gateways {
    /// Creates the list from `host:port` addresses. Gateways serve this protocol on their FIX port.
    pub fn new(addresses: impl IntoIterator<Item: ToString>) -> Self {
        let addresses = addresses.into_iter().map(|address| address.to_string()).collect();
        Self { addresses, tls: None, allows_unencrypted: false }
    }

    /// Enables TLS, and trusts the authorities in this PEM file, such as a cluster's `ca.pem`. Each gateway's
    /// certificate must be valid for the host in its address.
    ///
    /// # Errors
    /// The file cannot be read, or holds no authority.
    pub fn with_authority(self, file: impl AsRef<Path>) -> io::Result<Self> {
        let file = file.as_ref();
        let config = trusting(file)
            .map_err(|reason| io::Error::other(format!("cannot use {}: {reason}", file.display())))?;
        Ok(self.with_tls(Arc::new(config).into(), None))
    }

    /// Sends the password and the token without TLS beyond loopback, where anybody on the path can read them.
    /// This is for a private link.
    #[must_use]
    pub fn allow_unencrypted(self) -> Self {
        Self { allows_unencrypted: true, ..self }
    }

    /// Enables TLS. Each gateway's certificate must be valid for `name`, or for the host in its address if
    /// `name` is `None`.
    #[must_use]
    pub fn with_tls(self, connector: TlsConnector, name: Option<ServerName<'static>>) -> Self {
        Self { tls: Some((connector, name)), ..self }
    }

    async fn open(&self, address: &str) -> io::Result<Box<dyn Stream>> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let Some((connector, name)) = &self.tls else { return Ok(Box::new(stream)) };
        let name = name
            .clone()
            .map_or_else(|| ServerName::try_from(host_of(address).to_owned()), Ok)
            .map_err(io::Error::other)?;
        Ok(Box::new(connector.connect(name, stream).await?))
    }
}

impl Connector for Gateways {
    async fn connect(&self, attempt: usize) -> io::Result<Box<dyn Stream>> {
        let at = attempt
            .checked_rem(self.addresses.len())
            .ok_or_else(|| io::Error::other("no gateway is given"))?;
        let address = &self.addresses[at];
        self.open(address).await.map_err(|error| io::Error::new(error.kind(), format!("{address}: {error}")))
    }

    fn exposed_address(&self) -> Option<&str> {
        let is_plain = self.tls.is_none() && !self.allows_unencrypted;
        self.addresses.iter().map(String::as_str).find(|address| is_plain && !is_loopback(host_of(address)))
    }
}

fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

/// Other names are not looked up, because the answer could differ by the time of a reconnect.
fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost")
        || host.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback())
}

fn trusting(authorities: &Path) -> Result<ClientConfig, Box<dyn std::error::Error>> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(authorities)? {
        roots.add(certificate?)?;
    }
    if roots.is_empty() {
        return Err("it holds no certificate in PEM format".into());
    }
    #[expect(deprecated, reason = "ARCHITECTURE.md says why ring stays")]
    let builder = ClientConfig::builder_with_provider(Arc::new(crypto::ring::default_provider()));
    Ok(builder.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_addresses_and_localhost_need_no_encryption() {
        let local = ["127.0.0.1:1", "127.8.9.10:1", "[::1]:1", "[::ffff:127.0.0.1]:1", "LocalHost:1"];
        assert_eq!(Gateways::new(local).exposed_address(), None);
        for remote in
            ["192.0.2.1:1", "[2001:db8::1]:1", "127.0.0.1.example:1", "localhost.example:1", "0.0.0.0:1"]
        {
            let gateways = Gateways::new([local[0], remote]);
            assert_eq!(gateways.exposed_address(), Some(remote));
            assert_eq!(gateways.allow_unencrypted().exposed_address(), None);
        }
    }
}
