//! Delivery of the provider's events.

use super::Sandbox;
use backon::{BackoffBuilder, ExponentialBuilder};
use ring::hmac;
use std::time::Duration;

/// One pause for each delivery attempt of a webhook, taken if the attempt fails.
const PAUSES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(200))
    .with_max_delay(Duration::from_secs(50))
    .with_max_times(12);

/// Computes the value of the `Stripe-Signature` header.
fn sign(secret: &str, body: &str, seconds: i64) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    let tag = hmac::sign(&key, format!("{seconds}.{body}").as_bytes());
    format!("t={seconds},v1={}", hex::encode(tag))
}

/// Delivers a webhook with retries. Fault injection may drop, delay or duplicate it.
pub(super) async fn deliver(sandbox: Sandbox, body: String) {
    let faults = &sandbox.settings.faults;
    if sandbox.dice.happens(faults.lose) {
        return;
    }
    let times = if sandbox.dice.happens(faults.repeat) { 2 } else { 1 };
    for _ in 0..times {
        sandbox.dice.delay(faults).await;
        for pause in PAUSES.build() {
            let signature = sign(&sandbox.settings.webhook_secret, &body, sandbox.now().seconds());
            let headers = [("stripe-signature", signature.as_str()), ("content-type", "application/json")];
            let sent = sandbox.http.send("POST", &sandbox.settings.webhook_url, &headers, body.clone()).await;
            if sent.is_ok_and(|response| response.status < 300) {
                break;
            }
            tokio::time::sleep(pause).await;
        }
    }
}
