//! Where webhooks go. An address is configured by operators; it must be encrypted, and may lead to this host only if the
//! configuration says so.

use axum::http::Uri;
use serde::Deserialize;
use std::net::IpAddr;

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
        let uri: Uri = self.url.parse().map_err(|_| "is no address such as https://shop.example.com/hook")?;
        let authority = uri.authority().ok_or("needs a host, as in https://shop.example.com/hook")?;
        if authority.as_str().contains('@') {
            return Err(
                "holds a user or password, which would be logged: the signature proves the sender".to_owned()
            );
        }
        let host = uri
            .host()
            .unwrap_or_default()
            .trim_matches(['[', ']'])
            .trim_end_matches('.')
            .to_ascii_lowercase();
        let ip = host.parse::<IpAddr>().map(|ip| ip.to_canonical());
        let is_loopback = match ip {
            Ok(ip) => ip.is_loopback(),
            Err(_) => host == "localhost" || host.ends_with(".localhost"),
        };
        if is_loopback {
            return if self.loopback {
                Ok(())
            } else {
                Err("is on this host: set loopback = true to allow it".to_owned())
            };
        }
        if uri.scheme_str() != Some("https") {
            return Err("must begin with https://, since events name buyers' payments".to_owned());
        }
        let is_local = match ip {
            Ok(IpAddr::V4(ip)) => {
                ip.is_link_local() || ip.is_unspecified() || ip.is_multicast() || ip.is_broadcast()
            }
            Ok(IpAddr::V6(ip)) => ip.is_unicast_link_local() || ip.is_unspecified() || ip.is_multicast(),
            Err(_) => false,
        };
        if is_local { Err("is no address of a shop".to_owned()) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_go_to_encrypted_addresses_or_to_this_host_if_it_is_allowed() {
        let check = |url: &str, loopback| {
            ShopAddress { caller: "shop".to_owned(), url: url.to_owned(), loopback }.check().is_ok()
        };
        for url in ["https://shop.example.com/hook", "https://10.1.2.3:8443/", "https://[2001:db8::1]/hook"] {
            assert!(check(url, false) && check(url, true), "{url}");
        }
        for url in [
            "http://127.0.0.1:9000/hook",
            "https://localhost/",
            "http://[::1]:80/x",
            "http://[::ffff:127.0.0.1]/",
        ] {
            assert!(check(url, true) && !check(url, false), "{url}");
        }
        for url in [
            "",
            "shop",
            "/hook",
            "ftp://shop.example.com/",
            "http://shop.example.com/",
            "https://user:word@shop.example.com/",
            "https://0.0.0.0/",
            "https://[fe80::1]/",
            "https://224.0.0.1/",
        ] {
            assert!(!check(url, true), "{url}");
        }
    }
}
