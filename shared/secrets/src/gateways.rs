//! How a command that has the cluster's configuration reaches the gateways: at which listeners, and under
//! which authority and name it verifies their certificates.

use cluster::Role;
use node::{Configuration, NodeEntry};
use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

/// The file in which `init` leaves the authority of the cluster's certificates, beside the configuration.
pub const AUTHORITY_FILE: &str = "ca.pem";

/// A listener of a gateway. It is displayed as `host:port`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayAddress {
    /// Where to connect.
    pub socket: SocketAddr,
    /// The name or IP address of the host. With TLS it is spelled as in the configuration, because that is
    /// what the certificate was issued for.
    pub host: String,
}

impl GatewayAddress {
    /// The node's listener with or without TLS, if it has one.
    #[must_use]
    pub fn of(configuration: &Configuration, node: &NodeEntry, has_tls: bool) -> Option<Self> {
        let socket = node.reachable(if has_tls { node.listeners.fix_tls } else { node.listeners.fix }?);
        let host = if has_tls { configuration.host_at(node, socket.ip()) } else { socket.ip().to_string() };
        Some(Self { socket, host })
    }

    /// The listeners of all gateways with or without TLS.
    #[must_use]
    pub fn all(configuration: &Configuration, has_tls: bool) -> Vec<Self> {
        let gateways = configuration.nodes_of(Role::Gateway);
        gateways.filter_map(|node| Self::of(configuration, node, has_tls)).collect()
    }

    /// Whether a connection stays on this host.
    #[must_use]
    pub fn is_loopback(&self) -> bool {
        self.socket.ip().to_canonical().is_loopback()
    }
}

impl fmt::Display for GatewayAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.socket.is_ipv6() {
            self.socket.fmt(f)
        } else {
            write!(f, "{}:{}", self.host, self.socket.port())
        }
    }
}

/// How the gateways' certificates are verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayTrust {
    /// The PEM file with the trusted authorities.
    pub authority: PathBuf,
    /// The name that all certificates have, if they do not name their hosts.
    pub name: Option<String>,
}

impl GatewayTrust {
    /// Trusts the authority that the user has `named`. The default is the first that exists of
    /// `web.gateway_ca`, `ca.pem` beside the configuration or beside the gateways' certificate, and that
    /// certificate itself, which may be self-signed.
    #[must_use]
    pub fn of(configuration: &Configuration, named: Option<&Path>) -> Self {
        if let Some(authority) = named {
            return Self { authority: authority.to_owned(), name: None };
        }
        let (web, usual) =
            (configuration.web.gateways.as_ref(), configuration.path.with_file_name(AUTHORITY_FILE));
        let certificate = configuration.fix.tls.as_ref().map(|tls| &tls.certificate);
        let candidates = [
            web.map(|web| web.authority.clone()),
            Some(usual.clone()),
            certificate.map(|file| file.with_file_name(AUTHORITY_FILE)),
            certificate.cloned(),
        ];
        // If none exists, the error should name the file that the user is most likely to have forgotten.
        let authority = candidates.into_iter().flatten().find(|file| file.exists()).unwrap_or(usual);
        Self { authority, name: web.and_then(|web| web.name.clone()) }
    }
}

/// The listeners that a command uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayRoute {
    /// One for each gateway that has such a listener.
    pub addresses: Vec<GatewayAddress>,
    /// `None` if the listeners have no TLS.
    pub trust: Option<GatewayTrust>,
}

impl GatewayRoute {
    /// The listeners with TLS.
    ///
    /// # Errors
    /// No gateway has one.
    pub fn encrypted(configuration: &Configuration, authority: Option<&Path>) -> anyhow::Result<Self> {
        let addresses = GatewayAddress::all(configuration, true);
        anyhow::ensure!(!addresses.is_empty(), "no gateway takes clients with TLS: give them fix_tls");
        Ok(Self { addresses, trust: Some(GatewayTrust::of(configuration, authority)) })
    }

    /// Chooses TLS if the user has named an `authority`, if the gateways offer nothing else, or if a password
    /// would otherwise leave this host unencrypted. TLS is not preferred in general, because its listeners may
    /// require a client certificate.
    ///
    /// # Errors
    /// The password needs TLS, or the user asks for it, and no gateway offers it.
    pub fn choose(
        configuration: &Configuration,
        authority: Option<&Path>,
        protects_password: bool,
    ) -> anyhow::Result<Self> {
        let plain = GatewayAddress::all(configuration, false);
        let exposed = plain.iter().find(|address| protects_password && !address.is_loopback());
        if authority.is_none() && exposed.is_none() && !plain.is_empty() {
            return Ok(Self { addresses: plain, trust: None });
        }
        Self::encrypted(configuration, authority).map_err(|error| match exposed {
            Some(address) if authority.is_none() => anyhow::anyhow!(
                "a password would cross the network to {address} unencrypted, so nothing was sent: give the gateways \
                 fix_tls. On a private link, --allow-unencrypted sends it anyway"
            ),
            _ => error,
        })
    }
}
