//! The HTTP client for `object_store`: hyper, with time limits.

use crate::proxy::{ProxyConnector, proxies};
use async_trait::async_trait;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http_body_util::{BodyExt, StreamBody};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::{Client, Error};
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::TokioExecutor;
use node::quantity::parse_duration;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse,
    HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use std::error::Error as StdError;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The slowest tolerated upload rate. It scales the request timeout with the size of the body.
const MIN_BYTES_PER_SECOND: u64 = 64 << 10;

/// Makes `object_store` use hyper.
#[derive(Debug)]
pub(crate) struct HyperConnector;

impl HttpConnector for HyperConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let failed = |source| object_store::Error::Generic { store: "S3", source };
        let limit = |key, name| time_limit(options, key, name).map_err(|detail| failed(detail.into()));
        let connect_timeout = limit(ClientConfigKey::ConnectTimeout, "AWS_CONNECT_TIMEOUT")?;
        // Permit plain HTTP here. `open` has already checked the store's endpoint against `AWS_ALLOW_HTTP`,
        // and the provider of temporary credentials may not use TLS regardless.
        let proxies = Arc::new(proxies(options).map_err(|detail| failed(detail.into()))?);
        let connector = ProxyConnector {
            direct: http_common::client::tcp_connector(connect_timeout),
            proxies: Arc::clone(&proxies),
        };
        let connector = http_common::client::with_tls(connector).map_err(|error| failed(error.into()))?;
        let client = Client::builder(TokioExecutor::new()).build(connector);
        Ok(HttpClient::new(HyperClient {
            client,
            proxies,
            timeout_limit: limit(ClientConfigKey::Timeout, "AWS_TIMEOUT")?,
        }))
    }
}

/// Parses a timeout from the client options, defaulting to 30 s. `name` is its environment variable, for
/// error messages.
fn time_limit(options: &ClientOptions, key: ClientConfigKey, name: &str) -> Result<Duration, String> {
    let text = options.get_config_value(&key).unwrap_or_else(|| "30s".to_owned());
    let limit = parse_duration(&text).map_err(|error| format!("{name}: {error}"))?;
    Ok(Duration::from_nanos(limit.0))
}

/// The store did not answer in time.
#[derive(Debug, thiserror::Error)]
#[error("it has not answered for {0:?}")]
struct NoAnswer(Duration);

impl NoAnswer {
    fn after(limit: Duration) -> HttpError {
        HttpError::new(HttpErrorKind::Timeout, Self(limit))
    }
}

/// The bucket does not exist, or the keys are not valid for it. Retrying does not help.
#[derive(Debug, thiserror::Error)]
#[error(
    "it refuses the request with status {status}{detail}. Do the bucket's name, AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY fit?"
)]
pub struct AccessDenied {
    status: u16,
    /// The store's own error message prefixed with a colon, or empty.
    detail: String,
}

impl AccessDenied {
    /// Builds the error from a response, using the `<Message>` element of its XML body.
    fn with(status: u16, body: &[u8]) -> Self {
        let text = String::from_utf8_lossy(body);
        let message = text.split_once("<Message>").and_then(|(_, rest)| rest.split_once("</Message>"));
        Self { status, detail: message.map(|(message, _)| format!(": {message}")).unwrap_or_default() }
    }
}

#[derive(Debug)]
struct HyperClient {
    client: Client<HttpsConnector<ProxyConnector>, HttpRequestBody>,
    proxies: Arc<Matcher>,
    /// The timeout for the start of a response and for each later chunk. Time for sending the request is
    /// added to the former.
    timeout_limit: Duration,
}

/// The time that a request of this size may take to send.
fn send_time(body: &impl BodyExt) -> Duration {
    Duration::from_secs(body.size_hint().exact().unwrap_or_default() / MIN_BYTES_PER_SECOND)
}

#[async_trait]
impl HttpService for HyperClient {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        // Plain HTTP is not tunnelled, so each request must carry the proxy credentials.
        let proxy =
            self.proxies.intercept(request.uri()).filter(|_| request.uri().scheme_str() == Some("http"));
        if let Some(login) = proxy.as_ref().and_then(|proxy| proxy.basic_auth()) {
            request.headers_mut().insert(hyper::header::PROXY_AUTHORIZATION, login.clone());
        }
        let (timeout_limit, limit) = (self.timeout_limit, self.timeout_limit + send_time(request.body()));
        let kind =
            |error: &Error| if error.is_connect() { HttpErrorKind::Connect } else { HttpErrorKind::Request };
        let answer =
            timeout(limit, self.client.request(request)).await.map_err(|_| NoAnswer::after(limit))?;
        let answer = answer.map_err(|error| HttpError::new(kind(&error), error))?;
        let answer = answer.map(|body| read_within(body, timeout_limit));
        let status = answer.status().as_u16();
        if matches!(status, 401 | 403 | 404) {
            let body = answer.into_body().bytes().await?;
            return Err(HttpError::new(HttpErrorKind::Unknown, AccessDenied::with(status, &body)));
        }
        Ok(answer)
    }
}

/// Wraps a response body so that each chunk must arrive within `timeout_limit`.
fn read_within<B>(body: B, timeout_limit: Duration) -> HttpResponseBody
where
    B: BodyExt<Data = Bytes, Error: StdError + Send + Sync> + Send + Sync + Unpin + 'static,
{
    let parts = stream::unfold(body, move |mut body| async move {
        let part = match timeout(timeout_limit, body.frame()).await {
            Ok(part) => part?.map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error)),
            Err(_) => Err(NoAnswer::after(timeout_limit)),
        };
        Some((part, body))
    });
    // Fuse the stream, because `object_store` polls an error response's body again after it has ended.
    HttpResponseBody::new(StreamBody::new(parts.fuse()))
}
