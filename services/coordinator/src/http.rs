//! Requests to the web nodes of a cluster: JSON with a token.

use crate::configuration::ClusterEntry;
use http_common::client::{self, ClientLimits};
use serde_json::Value;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;

/// HTTP requests to one cluster at the same time.
const CONNECTIONS: usize = 32;
const LIMITS: ClientLimits = ClientLimits {
    connect_timeout: Duration::from_secs(3),
    // A web node says within 10 seconds that it knows no outcome.
    timeout: Duration::from_secs(15),
    // A poll has a page of at most 0.5 MB for each other cluster.
    max_response_bytes: 64 << 20,
};

/// An answer.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Response {
    /// The HTTP status.
    pub(crate) status: u16,
    /// Seconds after which the same request may be done.
    pub(crate) retry_after: Option<u64>,
    /// The body; null if it is no JSON.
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
    /// The status and what the body says of the error.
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
    /// The one that is asked at present.
    current: AtomicUsize,
    connections: Semaphore,
}

impl WebNodes {
    /// The web nodes of each cluster, with a client that trusts the certificates of this host.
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

    /// Sends a request. After one without an answer the next web node is asked.
    ///
    /// # Errors
    /// There is no answer in time. The web node may have received the request all the same.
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
            // Only the first of several requests that fail together moves on.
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
