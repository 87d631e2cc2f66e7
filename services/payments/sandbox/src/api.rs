//! The provider's HTTP layer: authentication, the rate limit, and lost requests and responses.

use super::Sandbox;
use super::provider::{Answer, ApiError, Params, Request};
use axum::extract::State;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use base64::Engine;
use payments_values::time::Time;

/// When fault injection loses the response to a request, this is the probability that the provider answers
/// with a 500 instead. That 500 is stored under the idempotency key, so retries receive it too.
const STORED_ERROR_SHARE: f64 = 0.25;

/// A token bucket that holds one second of requests.
#[derive(Debug)]
pub(super) struct RateLimit {
    per_second: i64,
    /// The bucket's used capacity, in thousandths of a request.
    used: i64,
    at: Time,
}

impl RateLimit {
    pub(super) fn new(per_second: u32) -> Self {
        Self { per_second: per_second.into(), used: 0, at: Time(0) }
    }

    fn admits(&mut self, now: Time) -> bool {
        let elapsed = (now.0 - self.at.0).clamp(0, 1000);
        (self.used, self.at) = ((self.used - elapsed * self.per_second).max(0), now);
        let has_capacity = self.used + 1000 <= self.per_second * 1000;
        if has_capacity {
            self.used += 1000;
        }
        has_capacity || self.per_second == 0
    }
}

/// Extracts the API key: a bearer token, or the user name of basic authentication (`curl -u KEY:`).
fn key_of(headers: &HeaderMap) -> Option<String> {
    let value = headers.get(AUTHORIZATION)?.to_str().ok()?;
    if let Some(token) = http_common::server::bearer_token(headers) {
        return Some(token.to_owned());
    }
    let decoded = base64::engine::general_purpose::STANDARD.decode(value.strip_prefix("Basic ")?).ok()?;
    Some(String::from_utf8(decoded).ok()?.split(':').next()?.to_owned())
}

impl IntoResponse for Answer {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = (status, [(CONTENT_TYPE, "application/json")], self.body).into_response();
        let flag = |value: bool| HeaderValue::from_static(if value { "true" } else { "false" });
        if let Some(should_retry) = self.should_retry {
            response.headers_mut().insert("stripe-should-retry", flag(should_retry));
        }
        if self.is_replayed {
            response.headers_mut().insert("idempotent-replayed", flag(true));
        }
        response
    }
}

pub(super) async fn handle(
    State(sandbox): State<Sandbox>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: String,
) -> Response {
    if uri.path() == "/" {
        return Redirect::to("/dashboard").into_response();
    }
    let reject = |error: ApiError| Answer::from(error).into_response();
    if !uri.path().starts_with("/v1/") {
        return reject(ApiError::unknown_url(method.as_str(), uri.path()));
    }
    if key_of(&headers).as_ref() != Some(&sandbox.settings.key) {
        return reject(ApiError::unauthorized());
    }
    if !sandbox.lock().rate_limit.admits(sandbox.now()) {
        return reject(ApiError::rate_limit());
    }
    let faults = &sandbox.settings.faults;
    sandbox.dice.delay(faults).await;
    if sandbox.dice.happens(faults.lose) {
        return reject(ApiError::unavailable());
    }
    let key = headers.get("idempotency-key").map(|key| String::from_utf8_lossy(key.as_bytes()).into_owned());
    let is_answer_lost = sandbox.dice.happens(faults.repeat);
    let request = Request {
        method: method.as_str(),
        path: uri.path(),
        params: Params::parse(&format!("{}&{body}", uri.query().unwrap_or_default())),
        idempotency_key: key.filter(|key| !key.is_empty()),
        fails_after_work: is_answer_lost && sandbox.dice.happens(STORED_ERROR_SHARE),
    };
    let answer = sandbox.with_provider(|provider| provider.answer(&request));
    if is_answer_lost && answer.status != 500 {
        // Mimic a proxy's timeout, which has neither Stripe's error object nor its headers.
        return (StatusCode::GATEWAY_TIMEOUT, "the response was lost\n").into_response();
    }
    answer.into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_limit_admits_one_second_of_requests_at_once_and_then_the_rate() {
        let mut limit = RateLimit::new(25);
        let mut admitted = |at: i64| (0..100).filter(|_| limit.admits(Time(at))).count();
        assert_eq!([5000, 5039, 5040, 5440, 60_000].map(&mut admitted), [25, 0, 1, 10, 25]);
        let mut unlimited = RateLimit::new(0);
        assert!((0..1000).all(|_| unlimited.admits(Time(5000))));
    }
}
