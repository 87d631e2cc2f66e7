//! Where webhooks go. An address is configured by operators; it must be encrypted, and may lead to this host only if the
//! configuration says so.

use serde::Deserialize;

/// Addresses of all shops together.
pub const MOST_ADDRESSES: usize = 100;

/// An address of a shop.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShopAddress {
    /// The shop: a name in `[callers]`. It receives the events of its own payments.
    pub caller: String,
    /// The address.
    pub url: String,
    /// Whether it may be on this host, and without encryption.
    #[serde(default)]
    pub loopback: bool,
}

impl ShopAddress {
    /// Checks the address, without asking anything of the network.
    ///
    /// # Errors
    /// Why webhooks do not go there.
    pub fn check(&self) -> Result<(), String> {
        http_common::webhooks::check_url(&self.url, self.loopback)
    }
}
