//! Keeps the import's token off the network: it requires TLS, and chooses the authority that verifies the web node.

use anyhow::{Context, ensure};
use node::Configuration;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The variable that replaces this host's root certificates for the HTTP client.
const ROOTS_VARIABLE: &str = "SSL_CERT_FILE";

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
    /// Checks that the token may be sent to `url`. Call this before any other work, since it may start the
    /// command anew.
    pub(super) fn prepare(&self, url: &str) -> anyhow::Result<()> {
        ensure!(
            self.allow_unencrypted || http_common::cleartext::is_safe_for_secrets(url),
            "the token would cross the network to {url} unencrypted, so nothing was sent: give --url the web node's \
             https:// address. On a private link, --allow-unencrypted sends it anyway"
        );
        self.ca.clone().or_else(|| self.authority_of_cluster(url)).map_or(Ok(()), |file| trust(&file))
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

/// Makes the HTTP client trust only this authority. The client takes that from the environment, which a running
/// program cannot safely change, so this replaces the process with the same command.
fn trust(authority: &Path) -> anyhow::Result<()> {
    if std::env::var_os(ROOTS_VARIABLE).is_some_and(|file| file == authority) {
        return Ok(());
    }
    // The HTTP client would not name the file if it is unusable.
    secrets::client_config(authority, None)?;
    let mut command = Command::new(std::env::current_exe()?);
    command.args(std::env::args_os().skip(1)).env(ROOTS_VARIABLE, authority).env_remove("SSL_CERT_DIR");
    Err(command.exec()).context("cannot start the command with its authority")
}
