//! Opens TCP or TLS connections to the gateways.

use std::io;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

/// A connection, with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Opens connections to gateways. [`Gateways`] implements this for a list of addresses.
pub trait Connector: Send + 'static {
    /// Connects to the next gateway. `attempt` counts the calls from 0.
    fn connect(&self, attempt: usize) -> impl Future<Output = io::Result<Box<dyn Stream>>> + Send;
}

/// The gateways of an exchange, in the order in which they are tried.
#[derive(Clone)]
pub struct Gateways {
    addresses: Vec<String>,
    tls: Option<(TlsConnector, Option<ServerName<'static>>)>,
}

impl Gateways {
    /// Creates the list from `host:port` addresses. Gateways serve this protocol on their FIX port.
    pub fn new(addresses: impl IntoIterator<Item: ToString>) -> Self {
        Self { addresses: addresses.into_iter().map(|address| address.to_string()).collect(), tls: None }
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
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
        let name = name
            .clone()
            .map_or_else(|| ServerName::try_from(host.to_owned()), Ok)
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
}
