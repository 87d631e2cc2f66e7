//! The headers of Standard Webhooks: HMAC-SHA256 over id, time and body.

use crate::time::Time;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;

/// How a secret begins. The rest is its key in Base64.
const PREFIX: &str = "whsec_";
/// Bytes of a key.
const KEY_LENGTHS: std::ops::RangeInclusive<usize> = 24..=64;

/// The keys of a shop: one, or two while one is exchanged for the other.
#[derive(Clone, Debug)]
pub struct Signer(Vec<hmac::Key>);

impl Signer {
    /// Reads secrets such as `whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw`.
    ///
    /// # Errors
    /// One of them is none. The message does not show it.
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

    /// The value of `webhook-signature`: a signature of each key.
    #[must_use]
    pub fn sign(&self, id: &str, now: Time, body: &str) -> String {
        let text = format!("{id}.{}.{body}", now.seconds());
        let sign = |key| format!("v1,{}", STANDARD.encode(hmac::sign(key, text.as_bytes())));
        self.0.iter().map(sign).collect::<Vec<_>>().join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_signature_is_that_of_the_specification() {
        // The example of the specification's reference libraries.
        let secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw".to_owned();
        let signer = Signer::new(std::slice::from_ref(&secret)).expect("a secret");
        let signature =
            signer.sign("msg_p5jXN8AQM9LWM0D4loKWxJek", Time(1_614_265_330_000), r#"{"test": 2432232314}"#);
        assert_eq!(signature, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
        let other = format!("{PREFIX}{}", STANDARD.encode([7; 32]));
        let both = Signer::new(&[other, secret]).expect("two secrets");
        let both =
            both.sign("msg_p5jXN8AQM9LWM0D4loKWxJek", Time(1_614_265_330_000), r#"{"test": 2432232314}"#);
        assert!(both.starts_with("v1,") && both.ends_with(&format!(" {signature}")), "{both}");
        for bad in ["", "whsec_", "whsec_c2hvcnQ=", "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"] {
            assert!(Signer::new(&[bad.to_owned()]).is_err(), "{bad}");
        }
        assert!(Signer::new(&[]).is_err());
    }
}
