//! Keeps the import's token off the network: it requires TLS, and chooses the authority that verifies the web node.

use anyhow::{Context, ensure};
use exchange_config::ExchangeConfiguration as _;
use http_common::client::{ClientLimits, HttpClient};
use node::Configuration;
use std::path::PathBuf;
use std::sync::Arc;

#[derive(Clone, clap::Args)]
pub(super) struct EncryptionArgs {
    /// The authority of the web node's certificate. The default is ca.pem beside the configuration for that
    /// cluster's own web nodes, and otherwise this host's root certificates.
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// The cluster's configuration. It need not exist.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// Send the token without TLS beyond loopback, where anybody on the path can read it.
    #[arg(long, conflicts_with = "ca")]
    allow_unencrypted: bool,
}

impl EncryptionArgs {
    /// A client for `url`, if the token may be sent there.
    pub(super) fn client(&self, url: &str, limits: ClientLimits) -> anyhow::Result<HttpClient> {
        ensure!(
            self.allow_unencrypted || http_common::cleartext::is_safe_for_secrets(url),
            "the token would cross the network to {url} unencrypted, so nothing was sent: give --url the web node's \
             https:// address. On a private link, --allow-unencrypted sends it anyway"
        );
        let Some(authority) = self.ca.clone().or_else(|| self.authority_of_cluster(url)) else {
            return HttpClient::with_limits(limits).context("cannot read the certificates of this host");
        };
        Ok(HttpClient::trusting(Arc::unwrap_or_clone(secrets::client_config(&authority, None)?), limits))
    }

    /// The cluster's own authority, if `url` is one of its web nodes. A proxy has a certificate of its own.
    fn authority_of_cluster(&self, url: &str) -> Option<PathBuf> {
        let address = url.strip_prefix("https://")?.trim_end_matches('/');
        let authority =
            Some(self.config.with_file_name(secrets::AUTHORITY_FILE)).filter(|file| file.exists())?;
        let configuration = Configuration::load(&self.config).ok()?;
        let is_listed = configuration.nodes.iter().any(|node| {
            node.listeners.api.is_some_and(|api| {
                address == format!("{}:{}", configuration.host_of(node), api.port())
                    || address == node.reachable(api).to_string()
            })
        });
        is_listed.then_some(authority)
    }
}
