//! Mutual TLS between the two sites. The operator's certificate authority signs both sites' certificates.

use clap::Args;
use node::configuration::Tls;
use rustls::{ClientConfig, ServerConfig};
use std::path::PathBuf;
use std::sync::Arc;

/// The PEM files of a site.
#[derive(Clone, Debug, Args)]
pub struct TlsFiles {
    /// This site's certificate with its intermediate certificates.
    #[arg(long, value_name = "FILE")]
    pub certificate: PathBuf,
    /// Its private key, readable by this user only.
    #[arg(long, value_name = "FILE")]
    pub key: PathBuf,
    /// The authority that signed the other site's certificate.
    #[arg(long, value_name = "FILE")]
    pub authority: PathBuf,
}

impl TlsFiles {
    /// The TLS configuration of the site that connects.
    ///
    /// # Errors
    /// A file cannot be used. The error names it.
    pub fn client(&self) -> anyhow::Result<Arc<ClientConfig>> {
        secrets::client_config(&self.authority, Some((&self.certificate, &self.key)))
    }

    /// The TLS configuration of the site that accepts connections.
    ///
    /// # Errors
    /// A file cannot be used. The error names it.
    pub fn server(&self) -> anyhow::Result<Arc<ServerConfig>> {
        secrets::server_config(&Tls {
            certificate: self.certificate.clone(),
            key: self.key.clone(),
            client_ca: Some(self.authority.clone()),
            client_required: true,
        })
    }
}
