//! Signatures of webhooks: HMAC-SHA256 over the time and the raw body, as `t=1798104600,v1=5257a8...`.

use super::WebhookError;
use crate::time::Time;
use ring::hmac;

/// The maximum difference, in seconds, between a signature's timestamp and our clock.
const TOLERANCE: i64 = 300;

fn signed_text(seconds: i64, body: &[u8]) -> Vec<u8> {
    [seconds.to_string().as_bytes(), b".", body].concat()
}

/// Signs a webhook body and returns the signature header's value.
#[must_use]
pub fn sign(secret: &str, body: &[u8], now: Time) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    let tag = hmac::sign(&key, &signed_text(now.seconds(), body));
    format!("t={},v1={}", now.seconds(), hex::encode(tag))
}

/// Verifies a signature header. Any of `secrets` is accepted, which allows secrets to be rotated.
///
/// # Errors
/// No secret matches, or the timestamp is outside the tolerance.
pub fn verify(secrets: &[String], header: &str, body: &[u8], now: Time) -> Result<(), WebhookError> {
    let fields = || header.split(',').filter_map(|field| field.trim().split_once('='));
    let seconds = fields().find(|(name, _)| *name == "t").and_then(|(_, value)| value.parse::<i64>().ok());
    let seconds = seconds.ok_or(WebhookError::Signature)?;
    let text = signed_text(seconds, body);
    let is_signed = secrets.iter().any(|secret| {
        let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
        let mut tags =
            fields().filter(|(name, _)| *name == "v1").filter_map(|(_, value)| hex::decode(value).ok());
        tags.any(|tag| hmac::verify(&key, &text, &tag).is_ok())
    });
    if !is_signed {
        return Err(WebhookError::Signature);
    }
    if now.seconds().abs_diff(seconds) > TOLERANCE.unsigned_abs() { Err(WebhookError::Age) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_fresh_event_with_a_known_secret_is_accepted() {
        let (now, secrets) = (Time(1_798_104_600_000), ["old".to_owned(), "new".to_owned()]);
        let check = |header: &str, body: &[u8], at: i64| verify(&secrets, header, body, Time(at));
        for secret in &secrets {
            assert_eq!(check(&sign(secret, b"{}", now), b"{}", now.0 + 299_000), Ok(()));
        }
        let header = sign("new", b"{}", now);
        assert_eq!(check(&format!("{header},v1=00"), b"{}", now.0), Ok(()));
        assert_eq!(check(&header, b"{ }", now.0), Err(WebhookError::Signature));
        assert_eq!(check(&sign("other", b"{}", now), b"{}", now.0), Err(WebhookError::Signature));
        assert_eq!(check(&header, b"{}", now.0 + 301_000), Err(WebhookError::Age));
        for header in ["", "t=1798104600", "t=x,v1=00", "v1=é"] {
            assert_eq!(check(header, b"{}", now.0), Err(WebhookError::Signature), "{header}");
        }
    }

    #[test]
    fn the_signature_is_the_one_that_stripe_documents() {
        // HMAC-SHA256 of "1.{}" under "secret", computed by openssl.
        let tag = "1122767b193110cfec322b6f199b599edbf608ed087f2d27afb0b97d99523908";
        assert_eq!(sign("secret", b"{}", Time(1000)), format!("t=1,v1={tag}"));
    }
}
