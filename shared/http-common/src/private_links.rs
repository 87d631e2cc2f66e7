//! Hosts to which secrets may be sent without TLS, because the operator has declared the link private. For any
//! other host beyond loopback, [`cleartext`](crate::cleartext) forbids that.
//!
//! The list is an environment variable. Release 0.6.0 rejects unknown keys and options, so a setting
//! in a file or on the command line would prevent a rollback.

use crate::cleartext::is_safe_for_secrets;
use hyper::Uri;

/// The variable that lists the hosts, separated by commas, and spelled as in their URLs.
pub const SEND_UNENCRYPTED_TO: &str = "LOCKSTEP_SEND_UNENCRYPTED_TO";

/// The hosts to which secrets may be sent unencrypted.
#[derive(Clone, Debug, Default)]
pub struct PrivateLinks(Vec<String>);

/// A configured URL to which a secret would travel unencrypted.
#[derive(Debug, thiserror::Error)]
#[error(
    "{field}: {secret} would cross the network unencrypted: use https://. \
     Over a private link, add {host} to the environment variable {SEND_UNENCRYPTED_TO} instead"
)]
pub struct UnencryptedUrl {
    field: String,
    secret: &'static str,
    host: String,
}

/// Removes the brackets that a URL has around an IPv6 address.
fn bare(host: &str) -> &str {
    host.trim().trim_matches(['[', ']'])
}

impl PrivateLinks {
    /// Reads [`SEND_UNENCRYPTED_TO`]. Without the variable, no host is on a private link.
    #[must_use]
    pub fn from_environment() -> Self {
        std::env::var(SEND_UNENCRYPTED_TO).map_or_else(|_| Self::default(), |list| Self::parse(&list))
    }

    /// Reads a value of [`SEND_UNENCRYPTED_TO`].
    #[must_use]
    pub fn parse(list: &str) -> Self {
        Self(list.split(',').map(bare).filter(|host| !host.is_empty()).map(str::to_owned).collect())
    }

    /// Whether `host` is listed. Names are not resolved.
    #[must_use]
    pub fn contains(&self, host: &str) -> bool {
        self.0.iter().any(|listed| listed.eq_ignore_ascii_case(bare(host)))
    }

    /// Checks that `secret`, such as "the token", may be sent to `url`, which is the setting `field`.
    ///
    /// # Errors
    /// The URL is neither [safe for secrets](is_safe_for_secrets) nor that of a listed host.
    pub fn check(&self, field: &str, url: &str, secret: &'static str) -> Result<(), UnencryptedUrl> {
        let uri = url.parse::<Uri>().ok();
        let host = uri.as_ref().and_then(Uri::host);
        if is_safe_for_secrets(url) || host.is_some_and(|host| self.contains(host)) {
            return Ok(());
        }
        Err(UnencryptedUrl { field: field.to_owned(), secret, host: host.unwrap_or("its host").to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exception_covers_only_the_hosts_that_it_names() {
        let links = PrivateLinks::parse("Wallet.example, 2001:db8::1,,192.0.2.1");
        let check = |url| links.check("wallet.url", url, "the token");
        for url in ["http://wallet.example:8081", "http://[2001:db8::1]/", "http://192.0.2.1", "https://a"] {
            assert!(check(url).is_ok(), "{url}");
        }
        for url in ["http://192.0.2.11", "http://a.wallet.example", "http://192.0.2.1:hunter2@a", "http://"] {
            let message = check(url).expect_err(url).to_string();
            assert!(message.starts_with("wallet.url") && !message.contains("hunter2"), "{message}");
        }
    }
}
