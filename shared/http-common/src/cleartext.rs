//! Decides where a password, token or key may be sent: over TLS, or to this host.
//!
//! Nothing here uses the network. A name that merely resolves to a loopback address does not count as this
//! host, because it may resolve to another address when the request is sent.

use hyper::Uri;
use std::net::IpAddr;

/// Whether `host` is `localhost` or a loopback address. An IPv6 address may be in brackets, as in a URL.
#[must_use]
pub fn is_loopback(host: &str) -> bool {
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback(),
        Err(_) => host.eq_ignore_ascii_case("localhost"),
    }
}

/// Whether a request to `url` is hidden from the network: the URL is `https://`, or `http://` on loopback.
#[must_use]
pub fn is_safe_for_secrets(url: &str) -> bool {
    // The client parses URLs with the same type, so both agree on which part is the host.
    url.parse::<Uri>().is_ok_and(|uri| match uri.scheme_str() {
        Some("https") => true,
        Some("http") => uri.host().is_some_and(is_loopback),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_goes_only_over_tls_or_to_this_host() {
        for url in [
            "https://wallet.example",
            "https://192.0.2.1:8081/v1",
            "http://127.0.0.1:8081",
            "http://127.8.9.10/",
            "http://LocalHost:8081/v1",
            "http://[::1]:8081",
            "http://[::ffff:127.0.0.1]",
        ] {
            assert!(is_safe_for_secrets(url), "{url}");
        }
        for url in [
            "",
            "localhost:8081",
            "ftp://localhost",
            "http://192.0.2.1:8081",
            "http://0.0.0.0:8081",
            "http://[2001:db8::1]",
            "http://wallet.example/localhost",
            "http://localhost.example",
            "http://wallet.localhost",
            "http://127.0.0.1.example",
            "http://127.0.0.1:80@wallet.example",
        ] {
            assert!(!is_safe_for_secrets(url), "{url}");
        }
    }
}
