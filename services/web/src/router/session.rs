//! A gateway session's credentials, and how it connects to the gateways.

use client::{Connector, Stream};
use fix::Secret;
use std::io;
use std::net::SocketAddr;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use wire::SessionId;

/// How a gateway with TLS is authenticated.
#[derive(Clone)]
pub(crate) struct TlsTrust {
    pub(crate) connector: TlsConnector,
    /// The name expected in the gateway's certificate. If `None`, its IP address is used.
    pub(crate) name: Option<ServerName<'static>>,
}

/// The configuration of a session.
#[derive(Clone)]
pub(crate) struct SessionConfig {
    pub(crate) session: SessionId,
    /// The session's name at the gateways.
    pub(crate) comp_id: String,
    /// The session's password, if the exchange requires one.
    pub(crate) password: Option<Secret>,
    /// The token presented at the logon. It lets the session act for other sessions with the same token
    /// or, if trusted, for all API keys in the log.
    pub(crate) token: Secret,
    /// Whether this session acts on behalf of the API keys stored in the log.
    pub(crate) is_trusted: bool,
    /// The gateways in the order in which they are tried.
    pub(crate) gateways: Vec<SocketAddr>,
    /// The authentication of gateways with TLS.
    pub(crate) trust: Option<TlsTrust>,
}

impl Connector for SessionConfig {
    async fn connect(&self, attempt: usize) -> io::Result<Box<dyn Stream>> {
        let at = attempt
            .checked_rem(self.gateways.len())
            .ok_or_else(|| io::Error::other("no gateway is configured"))?;
        let gateway = self.gateways[at];
        let stream = TcpStream::connect(node::names::resolve_to_connect(gateway)?).await?;
        stream.set_nodelay(true)?;
        let Some(TlsTrust { connector, name }) = &self.trust else { return Ok(Box::new(stream)) };
        let name = name.clone().unwrap_or_else(|| gateway.ip().into());
        Ok(Box::new(connector.connect(name, stream).await?))
    }
}
