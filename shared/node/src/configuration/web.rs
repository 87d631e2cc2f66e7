//! Validates how web nodes are exposed: their addresses and TLS. The exchange validates their other settings.

use super::raw;
use super::source::SourceFile;
use super::validate::tls;
use super::{ConfigurationError, Listeners, Tls};
use cluster::Role;
use std::path::PathBuf;

/// How the connections of web nodes are protected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Web {
    /// If set, a web node's listeners accept only TLS.
    pub tls: Option<Tls>,
    /// If set, web nodes connect to the gateways over TLS.
    pub gateways: Option<GatewayTls>,
    /// Demo mode, which lets any visitor of the web page kill nodes.
    pub demo: bool,
}

/// How a web node verifies the certificate of a gateway.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayTls {
    /// The authorities that have signed the gateways' certificates, in PEM.
    pub authority: PathBuf,
    /// The name expected in the gateways' certificates. If `None`, each certificate must name its gateway's
    /// address.
    pub name: Option<String>,
}

pub(super) fn web(source: &SourceFile<'_>, all: &raw::File) -> Result<Web, ConfigurationError> {
    let file = &all.web;
    let reject = |key: &str, reason: &str| Err(source.error_in("web", key, reason));
    let gateways = file.gateway_ca.as_ref();
    if gateways.is_none() && file.gateway_name.is_some() {
        return reject("gateway_name", "gateway_name needs gateway_ca: the authorities to trust");
    }
    if gateways.is_some() {
        if all.node.iter().all(|node| node.get_ref().fix_tls.is_none()) {
            return reject("gateway_ca", "gateway_ca is for gateways with fix_tls, and there is none");
        }
        if all.fix.tls.as_ref().is_some_and(|tls| tls.get_ref().wants_certificates()) {
            let reason = "web nodes have no certificates of their own: with gateway_ca, [fix.tls] needs client_certificate = \"optional\"";
            return reject("gateway_ca", reason);
        }
    }
    Ok(Web {
        tls: file.tls.as_ref().map(|entry| tls(source, entry)).transpose()?,
        gateways: gateways
            .map(|ca| GatewayTls { authority: source.resolve(ca), name: file.gateway_name.clone() }),
        demo: file.demo,
    })
}

/// Returns an error message if the node's `http`, `api` or `keys` settings are invalid.
pub(super) fn address_error(node: &raw::Node, listeners: &Listeners, web: &raw::Web) -> Option<&'static str> {
    let addresses = [listeners.http, listeners.api];
    let mut configured = addresses.iter().flatten();
    if (node.role == Role::Web) == (configured.clone().next().is_none()) {
        return Some(
            "http = \"address:port\" belongs to every web node, or api, or both; and to web nodes only",
        );
    }
    if configured.clone().any(|address| address.port() == 0)
        || (listeners.http.is_some() && listeners.http == listeners.api)
    {
        return Some("http and api need a port each, as in \"127.0.0.1:8080\"");
    }
    if listeners.api.is_some() != node.keys.is_some() {
        return Some("api needs keys = \"FILE\", the file with the API keys, and keys needs api");
    }
    if web.demo && configured.any(|address| !address.ip().is_loopback()) {
        return Some(
            "with demo = true in the section [web] every visitor of the page may kill nodes: http and api must be 127.0.0.1",
        );
    }
    None
}

/// Returns an error message if the node's `admin` address is invalid.
pub(super) fn admin_error(listeners: &Listeners, file: &raw::File) -> Option<&'static str> {
    let Listeners { http, api, metrics, .. } = *listeners;
    let admin = listeners.admin?;
    if api.is_none() {
        Some("admin belongs to web nodes with api")
    } else if admin.port() == 0 || [http, api, metrics].contains(&Some(admin)) {
        Some("admin needs a port of its own, as in \"127.0.0.1:8090\"")
    } else if !admin.ip().is_loopback() && (file.operator.is_empty() || file.web.tls.is_none()) {
        Some(
            "operators send their keys to admin: it must be 127.0.0.1, unless there are [[operator]] entries and [web.tls]",
        )
    } else {
        None
    }
}
