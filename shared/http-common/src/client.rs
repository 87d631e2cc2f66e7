//! Sends HTTP requests, with or without TLS.

use http_body_util::{BodyExt, Full, Limited};
use hyper::Request;
use hyper::body::Bytes;
use hyper::header::{HeaderMap, RETRY_AFTER};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use std::net::SocketAddr;
use std::time::Duration;

/// The limits of each request.
#[derive(Clone, Copy, Debug)]
pub struct ClientLimits {
    /// The time limit for establishing a connection.
    pub connect_timeout: Duration,
    /// The time limit for the whole request and response. After a timeout, the request's outcome is unknown.
    pub timeout: Duration,
    /// The maximum size of a response body.
    pub max_response_bytes: usize,
}

impl Default for ClientLimits {
    /// The defaults suit a payment provider's API, where a list of a hundred checkout sessions is under a
    /// megabyte.
    fn default() -> Self {
        Self {
            connect_timeout: Duration::from_secs(5),
            timeout: Duration::from_secs(20),
            max_response_bytes: 8 << 20,
        }
    }
}

/// An HTTP response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// The status.
    pub status: u16,
    /// The delay requested by the `Retry-After` header.
    pub retry_after: Option<Duration>,
    /// The body.
    pub body: Vec<u8>,
}

/// Connects to `http` and `https` URLs.
pub type Connector = HttpsConnector<HttpConnector>;

/// A connector that trusts this host's root certificates.
///
/// # Errors
/// The root certificates cannot be read.
pub fn connector(connect_timeout: Duration) -> std::io::Result<Connector> {
    with_tls(tcp_connector(connect_timeout))
}

/// A connector without TLS.
#[must_use]
pub fn tcp_connector(connect_timeout: Duration) -> HttpConnector {
    let mut plain = HttpConnector::new();
    plain.set_connect_timeout(Some(connect_timeout));
    plain.enforce_http(false);
    plain.set_nodelay(true);
    plain
}

/// Adds TLS for `https` URLs, trusting this host's root certificates.
///
/// # Errors
/// The root certificates cannot be read.
pub fn with_tls<C>(plain: C) -> std::io::Result<HttpsConnector<C>> {
    Ok(HttpsConnectorBuilder::new()
        .with_provider_and_native_roots(secrets::crypto_provider())?
        .https_or_http()
        .enable_http1()
        .wrap_connector(plain))
}

/// An HTTP client. Clones share one connection pool.
#[derive(Clone, Debug)]
pub struct HttpClient {
    client: Client<Connector, Full<Bytes>>,
    limits: ClientLimits,
}

impl HttpClient {
    /// A client with the default limits.
    ///
    /// # Errors
    /// The certificates of this host cannot be read.
    pub fn new() -> std::io::Result<Self> {
        Self::with_limits(ClientLimits::default())
    }

    /// A client with these limits.
    ///
    /// # Errors
    /// The certificates of this host cannot be read.
    pub fn with_limits(limits: ClientLimits) -> std::io::Result<Self> {
        let client = Client::builder(TokioExecutor::new()).build(connector(limits.connect_timeout)?);
        Ok(Self { client, limits })
    }

    /// A client that trusts only the authorities of `tls`, instead of this host's root certificates.
    #[must_use]
    pub fn trusting(tls: rustls::ClientConfig, limits: ClientLimits) -> Self {
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp_connector(limits.connect_timeout));
        Self { client: Client::builder(TokioExecutor::new()).build(connector), limits }
    }

    /// Sends a request.
    ///
    /// # Errors
    /// No complete response arrived within the limits. The server may still have received the request.
    pub async fn send(
        &self,
        method: &str,
        url: &str,
        headers: &[(&str, &str)],
        body: String,
    ) -> Result<Response, String> {
        Ok(self.send_for_headers(method, url, headers, body).await?.0)
    }

    /// Sends a request, and returns the response's headers too.
    ///
    /// # Errors
    /// As [`Self::send`].
    pub async fn send_for_headers(
        &self,
        method: &str,
        url: &str,
        headers: &[(&str, &str)],
        body: String,
    ) -> Result<(Response, HeaderMap), String> {
        let ClientLimits { timeout, max_response_bytes, .. } = self.limits;
        let mut request = Request::builder().method(method).uri(url);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(Full::new(Bytes::from(body))).map_err(|error| error.to_string())?;
        let exchange = async {
            let response = self.client.request(request).await.map_err(|error| describe(&error))?;
            let (head, body) = response.into_parts();
            let body =
                Limited::new(body, max_response_bytes).collect().await.map_err(|error| error.to_string())?;
            let wait = head.headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
            let response = Response {
                status: head.status.as_u16(),
                retry_after: wait.map(Duration::from_secs),
                body: body.to_bytes().to_vec(),
            };
            Ok((response, head.headers))
        };
        tokio::time::timeout(timeout, exchange)
            .await
            .unwrap_or_else(|_| Err(format!("no answer in {timeout:?}")))
    }
}

/// Sends a GET request without TLS from a thread that has no async runtime, and returns the response's status and
/// text. It reads no root certificates, which a container image may lack.
///
/// # Errors
/// No complete response arrived within `timeout`.
pub fn get_blocking(address: SocketAddr, path: &str, timeout: Duration) -> Result<(u16, String), String> {
    let tls = rustls::ClientConfig::builder_with_provider(secrets::crypto_provider())
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(rustls::RootCertStore::empty())
        .with_no_client_auth();
    let limits = ClientLimits { connect_timeout: timeout, timeout, ..ClientLimits::default() };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| error.to_string())?;
    let url = format!("http://{address}{path}");
    let response =
        runtime.block_on(HttpClient::trusting(tls, limits).send("GET", &url, &[], String::new()))?;
    Ok((response.status, String::from_utf8_lossy(&response.body).into_owned()))
}

/// Formats an error with all its sources, because the outermost one says only that the request failed.
fn describe(error: &(dyn std::error::Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead as _, BufReader, Write as _};

    #[test]
    fn a_blocking_request_returns_the_status_and_the_text_of_a_refusal() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            stream.write_all(b"HTTP/1.1 503 No\r\nContent-Length: 6\r\n\r\nbehind").unwrap();
            head
        });
        assert_eq!(get_blocking(address, "/readyz", Duration::from_secs(60)), Ok((503, "behind".to_owned())));
        assert_eq!(server.join().unwrap()[0], "GET /readyz HTTP/1.1");
    }
}
