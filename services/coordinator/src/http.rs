//! Sends JSON requests with a bearer token to a cluster's web nodes, failing over between them.

use crate::configuration::ClusterEntry;
use http_common::client::{self, ClientLimits};
use serde_json::Value;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;

/// The maximum number of concurrent HTTP requests to one cluster.
const CONNECTIONS: usize = 32;
const LIMITS: ClientLimits = ClientLimits {
    connect_timeout: Duration::from_secs(3),
    // This exceeds the 10 seconds within which a web node itself reports an unknown outcome.
    timeout: Duration::from_secs(15),
    // A poll response contains a page of at most 0.5 MB per partner cluster.
    max_response_bytes: 64 << 20,
};

/// A web node's HTTP response.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Response {
    /// The HTTP status.
    pub(crate) status: u16,
    /// The `Retry-After` header, in seconds.
    pub(crate) retry_after: Option<u64>,
    /// The parsed body, or null if it is not JSON.
    pub(crate) body: Value,
}

/// An HTTP request.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct HttpRequest {
    pub(crate) method: &'static str,
    /// The path, with its query.
    pub(crate) path: String,
    /// The body; null for none.
    pub(crate) body: Value,
}

impl Response {
    /// Describes an error response by its status and the `code` and `detail` in its body.
    pub(crate) fn problem(&self) -> String {
        let text = |name: &str| self.body[name].as_str().unwrap_or_default();
        format!("a web node answers {} {} {}", self.status, text("code"), text("detail"))
    }
}

/// A cluster's web nodes.
#[derive(Debug)]
pub(crate) struct WebNodes {
    http: client::HttpClient,
    entry: ClusterEntry,
    /// The index of the web node in use, modulo the number of URLs.
    current: AtomicUsize,
    connections: Semaphore,
}

impl WebNodes {
    /// Creates one `WebNodes` per cluster. They share an HTTP client that trusts this host's root
    /// certificates.
    pub(crate) fn of(clusters: Vec<ClusterEntry>) -> anyhow::Result<Vec<Self>> {
        let http = client::HttpClient::with_limits(LIMITS);
        let http = anyhow::Context::context(http, "cannot read the certificates of this host")?;
        let of = |entry| Self {
            http: http.clone(),
            entry,
            current: AtomicUsize::new(0),
            connections: Semaphore::new(CONNECTIONS),
        };
        Ok(clusters.into_iter().map(of).collect())
    }

    /// Sends a request to the current web node. After a transport error, a 502 or a 503, later requests go to
    /// the next node.
    ///
    /// # Errors
    /// No response arrived in time. The web node may still have received the request.
    pub(crate) async fn send(&self, request: &HttpRequest) -> Result<Response, String> {
        let _connection = self.connections.acquire().await.map_err(|error| error.to_string())?;
        let at = self.current.load(Ordering::Acquire);
        let base = &self.entry.urls[at % self.entry.urls.len()];
        let body = if request.body.is_null() { String::new() } else { request.body.to_string() };
        let token = format!("Bearer {}", self.entry.token);
        let headers = [("authorization", &*token), ("content-type", "application/json")];
        let response =
            self.http.send(request.method, &format!("{base}{}", request.path), &headers, body).await;
        if response.as_ref().map_or(true, |response| matches!(response.status, 502 | 503)) {
            // Use compare-and-swap, so that several concurrent failures advance by only one node.
            let _ = self.current.compare_exchange(at, at + 1, Ordering::AcqRel, Ordering::Acquire);
        }
        let response = response.map_err(|error| format!("{base}: {error}"))?;
        Ok(Response {
            status: response.status,
            retry_after: response.retry_after.map(|wait| wait.as_secs()),
            body: serde_json::from_slice(&response.body).unwrap_or_default(),
        })
    }
}
