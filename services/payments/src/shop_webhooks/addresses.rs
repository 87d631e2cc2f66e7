//! The shops' webhook endpoints, as configured by operators. An endpoint must use HTTPS and must not be on
//! this host, unless it is configured as `loopback`.

use serde::Deserialize;

/// The maximum number of webhook endpoints across all shops.
pub const MOST_ADDRESSES: usize = 100;

/// A shop's webhook endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShopAddress {
    /// The shop: a name in `[callers]`. It receives the events of its own payments.
    pub caller: String,
    /// The endpoint's URL.
    pub url: String,
    /// Whether the URL may point to this host, in which case it may also use plain HTTP.
    #[serde(default)]
    pub loopback: bool,
}

impl ShopAddress {
    /// Validates the URL without any network access.
    ///
    /// # Errors
    /// The URL is not allowed as a webhook endpoint. The message says why.
    pub fn check(&self) -> Result<(), String> {
        http_common::webhooks::check_url(&self.url, self.loopback)
    }
}
