//! Requests to web nodes: JSON with a token.

use http_common::client::{self, ClientLimits};
use serde_json::Value;
use std::time::Duration;

const LIMITS: ClientLimits = ClientLimits {
    connect_timeout: Duration::from_secs(3),
    // A web node says within 10 seconds that it knows no outcome.
    timeout: Duration::from_secs(15),
    // A full page of transfers has a third of it.
    max_response_bytes: 1 << 20,
};

/// An answer.
#[derive(Clone, Debug, PartialEq)]
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    /// Seconds after which the same request may be done.
    pub retry_after: Option<u64>,
    /// The body; null if it is no JSON.
    pub body: Value,
}

/// A client. Clones share its connections.
#[derive(Clone, Debug)]
pub struct HttpClient(client::HttpClient);

impl HttpClient {
    /// A client that trusts the certificates of this host.
    ///
    /// # Errors
    /// They cannot be read.
    pub fn new() -> std::io::Result<Self> {
        client::HttpClient::with_limits(LIMITS).map(Self)
    }

    /// Sends a request with a token.
    ///
    /// # Errors
    /// There is no answer in time. The other side may have received the request all the same.
    pub async fn send(&self, method: &str, url: &str, token: &str, body: &Value) -> Result<Response, String> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let headers = [("authorization", &*format!("Bearer {token}")), ("content-type", "application/json")];
        let response = self.0.send(method, url, &headers, body).await?;
        Ok(Response {
            status: response.status,
            retry_after: response.retry_after.map(|wait| wait.as_secs()),
            body: serde_json::from_slice(&response.body).unwrap_or_default(),
        })
    }
}
