//! Delivery of the provider's events.

use super::Sandbox;
use ring::hmac;
use std::fmt::Write as _;
use std::time::Duration;

/// The maximum number of delivery attempts per webhook.
const DELIVERIES: u32 = 12;

/// Computes the value of the `Stripe-Signature` header.
fn sign(secret: &str, body: &str, seconds: i64) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    let mut header = format!("t={seconds},v1=");
    for byte in hmac::sign(&key, format!("{seconds}.{body}").as_bytes()).as_ref() {
        let _ = write!(header, "{byte:02x}");
    }
    header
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
        for attempt in 0..DELIVERIES {
            let signature = sign(&sandbox.settings.webhook_secret, &body, sandbox.now().seconds());
            let headers = [("stripe-signature", signature.as_str()), ("content-type", "application/json")];
            let sent = sandbox.http.send("POST", &sandbox.settings.webhook_url, &headers, body.clone()).await;
            if sent.is_ok_and(|response| response.status < 300) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(200 << attempt.min(8))).await;
        }
    }
}
