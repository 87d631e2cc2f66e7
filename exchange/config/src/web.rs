//! Validates the limits and partners of web nodes. The cluster validates their addresses and TLS.

use crate::raw;
use node::ConfigurationError;
use node::configuration::SourceFile;
use node::listener::Proxies;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

/// The limits and partners of web nodes.
#[derive(Clone, Debug)]
pub struct WebSettings {
    /// The maximum number of concurrent connections on each of a node's `http` and `api` listeners.
    pub max_connections: usize,
    /// The maximum number of a listener's connections that may come from one address.
    pub max_per_address: usize,
    /// The maximum requests per second from one address, with bursts of up to one second's worth.
    pub max_rate: u32,
    /// The maximum requests per second for one API key, with bursts of up to one second's worth.
    pub max_key_rate: u32,
    /// All blocked addresses, both IPv4 and IPv6.
    pub blocked: Vec<IpAddr>,
    /// Origins whose pages may use the API (CORS).
    pub origins: Vec<String>,
    /// The maximum requests per second across all of a customer's API keys. A per-key limit is not enough,
    /// because customers can create their own keys.
    pub max_customer_rate: u32,
    /// How many threads a web node uses for orders and transfers.
    pub threads: Option<usize>,
    /// The trusted load balancers in front of web nodes.
    pub proxies: Proxies,
    /// The file that lists the webhook receivers for ledger postings, with their secrets.
    pub webhooks: Option<PathBuf>,
    /// The payment service through which customers deposit and withdraw.
    pub payments: Option<PaymentService>,
}

/// The payment service through which customers deposit and withdraw.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PaymentService {
    /// The service's base URL, without a path.
    pub url: String,
    /// The file with the token that authenticates web nodes to the service.
    pub token: PathBuf,
}

fn payments(source: &SourceFile<'_>, file: &raw::Web) -> Result<Option<PaymentService>, ConfigurationError> {
    let Some(PaymentService { url, token }) = &file.payments else { return Ok(None) };
    let url = url.trim_end_matches('/').to_owned();
    let cleartext = url.strip_prefix("http://").and_then(|address| address.parse::<SocketAddr>().ok());
    if !url.starts_with("https://") && !cleartext.is_some_and(|address| address.ip().is_loopback()) {
        let reason = "payments.url begins with https://, or is on this host, as in \"http://127.0.0.1:8095\"";
        return Err(source.error_in("web", "payments", reason));
    }
    Ok(Some(PaymentService { url, token: source.resolve(token) }))
}

pub(crate) fn web(source: &SourceFile<'_>, file: &raw::Web) -> Result<WebSettings, ConfigurationError> {
    let reject = |key: &str, reason: &str| Err(source.error_in("web", key, reason));
    if file.max_connections == 0 || file.max_per_address == 0 {
        return reject(
            "max_",
            "max_connections and max_per_address must be at least 1, or no client can connect",
        );
    }
    if file.max_rate == 0 || file.max_key_rate == 0 {
        return reject(
            "max_rate",
            "max_rate and max_key_rate must be at least 1, or every request is rejected",
        );
    }
    if file.threads.is_some_and(|threads| !(1..=64).contains(&threads)) {
        return reject("threads", "threads must be 1 to 64");
    }
    if file.max_customer_rate.is_some_and(|rate| rate < file.max_key_rate) {
        return reject("max_customer_rate", "max_customer_rate must be at least max_key_rate");
    }
    let is_origin = |origin: &String| {
        let host = origin.strip_prefix("https://").or_else(|| origin.strip_prefix("http://"));
        host.is_some_and(|host| {
            !host.is_empty() && host.bytes().all(|b| b.is_ascii_graphic() && b != b'/' && b != b'*')
        })
    };
    if !file.origins.iter().all(is_origin) {
        return reject(
            "origins",
            "an origin is a scheme and a host, as in \"https://desk.example\", without a path",
        );
    }
    Ok(WebSettings {
        // No host can open more connections than this, and larger numbers overflow the server's counters.
        max_connections: file.max_connections.min(u32::MAX as usize),
        max_per_address: file.max_per_address,
        max_rate: file.max_rate,
        max_key_rate: file.max_key_rate,
        blocked: file.block.iter().map(IpAddr::to_canonical).collect(),
        origins: file.origins.clone(),
        max_customer_rate: file.max_customer_rate.unwrap_or(file.max_key_rate.saturating_mul(2)),
        threads: file.threads,
        proxies: file.proxies.clone(),
        webhooks: file.webhooks.as_ref().map(|path| source.resolve(path)),
        payments: payments(source, file)?,
    })
}
