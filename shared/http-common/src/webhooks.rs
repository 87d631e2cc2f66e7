//! Standard Webhooks: signs requests with HMAC-SHA256 over their id, timestamp and body, and validates
//! receivers' URLs.

use crate::client::{HttpClient, Response};
use axum::http::Uri;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use std::net::IpAddr;

/// The prefix of a secret. The rest is the key in Base64.
const PREFIX: &str = "whsec_";
/// The allowed key lengths in bytes.
const KEY_LENGTHS: std::ops::RangeInclusive<usize> = 24..=64;

/// A receiver's signing keys: one, or two during a rotation.
#[derive(Clone, Debug)]
pub struct Signer(Vec<hmac::Key>);

impl Signer {
    /// Reads secrets such as `whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw`.
    ///
    /// # Errors
    /// The list is empty or a secret is malformed. The message never includes a secret.
    pub fn new(secrets: &[String]) -> Result<Self, String> {
        let key = |secret: &String| {
            let key = secret.trim().strip_prefix(PREFIX).and_then(|text| STANDARD.decode(text).ok());
            let key = key.filter(|key| KEY_LENGTHS.contains(&key.len()));
            key.map(|key| hmac::Key::new(hmac::HMAC_SHA256, &key))
        };
        let keys: Option<Vec<_>> = secrets.iter().map(key).collect();
        keys.filter(|keys| !keys.is_empty()).map(Self).ok_or_else(|| {
            format!("needs one or two secrets: \"{PREFIX}\" and 24 to 64 bytes in Base64, as `openssl rand -base64 32` makes them")
        })
    }

    /// The value of the `webhook-signature` header, with one signature per key.
    #[must_use]
    pub fn sign(&self, id: &str, unix_seconds: i64, body: &str) -> String {
        let text = format!("{id}.{unix_seconds}.{body}");
        let sign = |key| format!("v1,{}", STANDARD.encode(hmac::sign(key, text.as_bytes())));
        self.0.iter().map(sign).collect::<Vec<_>>().join(" ")
    }

    /// Makes one attempt to deliver a JSON message. `id` must be the same for all attempts, and
    /// `unix_seconds` is the time of this one.
    ///
    /// # Errors
    /// As [`HttpClient::send`].
    pub async fn post(
        &self,
        client: &HttpClient,
        url: &str,
        id: &str,
        unix_seconds: i64,
        body: String,
    ) -> Result<Response, String> {
        let (seconds, signature) = (unix_seconds.to_string(), self.sign(id, unix_seconds, &body));
        let headers = [
            ("content-type", "application/json"),
            ("webhook-id", id),
            ("webhook-timestamp", seconds.as_str()),
            ("webhook-signature", signature.as_str()),
        ];
        client.send("POST", url, &headers, body).await
    }
}

/// The headers of a webhook, as the parameters of an OpenAPI operation.
#[must_use]
pub fn header_parameters() -> serde_json::Value {
    let header = |name: &str, description: &str| serde_json::json!({"name": name, "in": "header", "required": true, "schema": {"type": "string"}, "description": description});
    let signature = "`v1,` and the Base64 HMAC-SHA256 of `ID.TIMESTAMP.BODY`, as in Standard Webhooks. \
        While a secret is rotated there are two, separated by a space.";
    serde_json::json!([
        header("webhook-id", "The same in every attempt: use it to ignore duplicates."),
        header("webhook-timestamp", "The time of this attempt, in Unix seconds."),
        header("webhook-signature", signature),
    ])
}

/// Validates a receiver's URL without using the network. A loopback URL needs `allows_loopback`, and any
/// other must use HTTPS.
///
/// # Errors
/// The reason why webhooks cannot be sent to the URL.
pub fn check_url(url: &str, allows_loopback: bool) -> Result<(), String> {
    let uri: Uri = url.parse().map_err(|_| "is not an address such as https://shop.example.com/hook")?;
    let authority = uri.authority().ok_or("needs a host, as in https://shop.example.com/hook")?;
    if authority.as_str().contains('@') {
        return Err(
            "holds a user or password, which would be logged: the signature proves the sender".to_owned()
        );
    }
    let host =
        uri.host().unwrap_or_default().trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
    let ip = host.parse::<IpAddr>().map(|ip| ip.to_canonical());
    let is_loopback = match ip {
        Ok(ip) => ip.is_loopback(),
        Err(_) => host == "localhost" || host.ends_with(".localhost"),
    };
    if is_loopback {
        return if allows_loopback {
            Ok(())
        } else {
            Err("is on this host: set loopback = true to allow it".to_owned())
        };
    }
    if uri.scheme_str() != Some("https") {
        return Err("must begin with https://, since webhooks have customers' payments".to_owned());
    }
    let is_local = match ip {
        Ok(IpAddr::V4(ip)) => {
            ip.is_link_local() || ip.is_unspecified() || ip.is_multicast() || ip.is_broadcast()
        }
        Ok(IpAddr::V6(ip)) => ip.is_unicast_link_local() || ip.is_unspecified() || ip.is_multicast(),
        Err(_) => false,
    };
    if is_local { Err("is not an address of a receiver".to_owned()) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_signature_is_that_of_the_specification() {
        // The example of the specification's reference libraries.
        let secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw".to_owned();
        let signer = Signer::new(std::slice::from_ref(&secret)).expect("a secret");
        let signature = signer.sign("msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330, r#"{"test": 2432232314}"#);
        assert_eq!(signature, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
        let other = format!("{PREFIX}{}", STANDARD.encode([7; 32]));
        let both = Signer::new(&[other, secret]).expect("two secrets");
        let both = both.sign("msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330, r#"{"test": 2432232314}"#);
        assert!(both.starts_with("v1,") && both.ends_with(&format!(" {signature}")), "{both}");
        for bad in ["", "whsec_", "whsec_c2hvcnQ=", "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"] {
            assert!(Signer::new(&[bad.to_owned()]).is_err(), "{bad}");
        }
        assert!(Signer::new(&[]).is_err());
    }

    #[test]
    fn events_go_to_encrypted_addresses_or_to_this_host_if_it_is_allowed() {
        let check = |url: &str, loopback| check_url(url, loopback).is_ok();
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
