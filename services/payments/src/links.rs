//! The URLs that buyers are sent to. They carry a secret because shops use guessable checkout ids, and an id
//! alone must not expose a buyer's data.

use crate::pay_in::Checkout;
use crate::staff::access::is_equal;
use crate::time::Time;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use ring::hmac;
use std::time::Duration;

/// The name of the query parameter that carries a link's secret.
pub const SECRET: &str = "secret";
const SECRET_BYTES: usize = 18;
/// How long after `pay_until` a buyer may still come back from the provider's page.
const RETURN_TIME: Duration = Duration::from_secs(3600);

/// Percent-encodes a segment of a URL's path, or a value in its query.
pub(crate) fn encode(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// Builds and verifies the payment and return URLs that buyers are sent to.
#[derive(Clone, Debug)]
pub struct Links {
    url: String,
    key: hmac::Key,
    /// When this installation began to put secrets in links. Checkouts created earlier were given links
    /// without one.
    since: Time,
}

impl Links {
    /// Creates links under the base URL `url`, signed with `key`.
    #[must_use]
    pub fn new(url: String, key: &str, since: Time) -> Self {
        Self { url, key: hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), since }
    }

    /// The `payment_url` of a checkout.
    #[must_use]
    pub fn to_pay(&self, checkout: &Checkout) -> String {
        format!("{}/pay/{}?{SECRET}={}", self.url, checkout.id, self.secret(checkout))
    }

    /// The two return URLs for the provider's page: the one used after payment, and the back link.
    #[must_use]
    pub fn to_return(&self, checkout: &Checkout) -> [String; 2] {
        let plain = self.plain_return(&checkout.id);
        // A checkout created before links had secrets keeps its return URLs without one. The request that
        // opens its checkout session may be retried across the upgrade, and a retry must have the same
        // parameters.
        if checkout.created_at < self.since {
            return [plain.clone(), format!("{plain}?back")];
        }
        let link = format!("{plain}?{SECRET}={}", self.secret(checkout));
        [link.clone(), format!("{link}&back")]
    }

    /// A checkout's return URL without the secret.
    #[must_use]
    pub fn plain_return(&self, checkout: &str) -> String {
        format!("{}/return/{checkout}", self.url)
    }

    /// Whether a visitor with this secret may see a checkout.
    #[must_use]
    pub fn admits(&self, checkout: &Checkout, secret: Option<&str>, now: Time) -> bool {
        let is_private = checkout.visit.buyer_email.is_some() || checkout.visit.return_url.is_some();
        let has_plain_link = checkout.created_at < self.since && now < checkout.pay_until.after(RETURN_TIME);
        !is_private || has_plain_link || secret.is_some_and(|secret| is_equal(secret, &self.secret(checkout)))
    }

    fn secret(&self, checkout: &Checkout) -> String {
        URL_SAFE_NO_PAD.encode(&hmac::sign(&self.key, checkout.id.as_bytes()).as_ref()[..SECRET_BYTES])
    }
}
