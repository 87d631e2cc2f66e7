//! Classifies Stripe's errors by whether and how the request can be retried:
//! <https://docs.stripe.com/error-low-level>.

use crate::provider::Reply;
use serde_json::Value;

/// What an error response means for retrying the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Error {
    /// The request was not carried out, and never will be.
    Refused,
    /// Stripe has cached the error under the idempotency key. A retry can succeed only under a new key.
    KeySpent {
        /// Whether it is certain that nothing was done under this key.
        had_no_effect: bool,
    },
    /// A transient error, so the request can be retried unchanged: a proxy responded, the API key is wrong,
    /// or Stripe is busy.
    Passing,
}

pub(super) fn error_of(response: &Reply) -> Value {
    let mut body = serde_json::from_slice::<Value>(&response.body).unwrap_or_default();
    body.get_mut("error").map(Value::take).unwrap_or_default()
}

pub(super) fn classify(response: &Reply) -> Error {
    let error = error_of(response);
    match response.status {
        _ if !error.is_object() || response.should_retry == Some(true) => Error::Passing,
        400 | 402 if error["code"] == "balance_insufficient" => Error::KeySpent { had_no_effect: true },
        // The idempotency key was already used with different parameters.
        400 if error["type"] == "idempotency_error" => Error::KeySpent { had_no_effect: false },
        400 if error["code"] == "rate_limit" => Error::Passing,
        400 | 402 | 404 | 422 => Error::Refused,
        500 => Error::KeySpent { had_no_effect: false },
        501.. if response.should_retry == Some(false) => Error::KeySpent { had_no_effect: false },
        _ => Error::Passing,
    }
}

/// The status and Stripe's full error message. The message is not truncated, because the remedy often comes
/// at its end.
pub(super) fn reason(response: &Reply) -> String {
    let error = error_of(response);
    let message = error["message"].as_str().unwrap_or("without a reason");
    format!("{}: {message}", response.status)
}
