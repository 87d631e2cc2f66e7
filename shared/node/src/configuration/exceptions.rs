//! The protections that an operator has given up on purpose.
//!
//! They have a file of their own beside the configuration, because release 0.6.0 rejects unknown keys in
//! `cluster.toml`, and both releases read that file during an upgrade.

use super::{ConfigurationError, source};
use serde::Deserialize;
use std::path::{Path, PathBuf};

/// The keys of `cluster.exceptions.toml`. All are false without the file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Exceptions {
    /// Gateways and publishers may take logons without TLS beyond loopback, as on a private cross-connect.
    pub allow_unencrypted_logons: bool,
    /// Web nodes may take API keys without TLS beyond loopback, as behind a proxy that ends TLS.
    pub allow_unencrypted_api: bool,
    /// Nodes may listen beyond loopback without a cluster key, as Aeron requires.
    pub allow_unauthenticated_nodes: bool,
}

impl Exceptions {
    /// The file that belongs to a configuration.
    #[must_use]
    pub fn path(configuration: &Path) -> PathBuf {
        configuration.with_extension("exceptions.toml")
    }

    pub(super) fn load(configuration: &Path) -> Result<Self, ConfigurationError> {
        let path = Self::path(configuration);
        if !path.exists() {
            return Ok(Self::default());
        }
        source::read(&path)
    }
}
