//! An HTTP/1 server with optional TLS. It limits the number of connections, the size of request headers and
//! how long a client may stall, so that slow or abusive clients cannot tie up its resources.

use crate::problem_stream::ProblemStream;
use crate::upload::TimedBody;
use axum::Router;
use axum::http::header::AUTHORIZATION;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper::{HeaderMap, Request};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use node::listener::{Proxies, client_address, client_network};
use secrets::TlsIdentity;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::TlsAcceptor;

/// The pause after a failed accept, for example when file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The minimum time between log messages about failed accepts.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// A server's limits on connections and requests.
#[derive(Clone, Debug)]
pub struct ServerLimits {
    /// The most concurrent connections. Further ones wait in the kernel's accept queue.
    pub max_connections: usize,
    /// The most concurrent connections from one [network](Peer::network). Further ones are closed.
    pub max_per_address: usize,
    /// Addresses whose connections are closed.
    pub blocked: Vec<IpAddr>,
    /// Trusted load balancers. They are exempt from `max_per_address`, and identify each request's client in
    /// `X-Forwarded-For`.
    pub proxies: Proxies,
    /// How long a client may make no progress in sending a body or reading a response.
    pub stall_timeout: Duration,
    /// The time limit for a TLS handshake, and for receiving a request's headers.
    pub head_timeout: Duration,
    /// The maximum size of a request's URL and headers together.
    pub max_head_bytes: usize,
    /// The maximum number of headers in a request.
    pub max_headers: usize,
}

/// The number of connections from each address.
#[derive(Debug, Default)]
struct ConnectionCounts(Mutex<BTreeMap<IpAddr, usize>>);

impl ConnectionCounts {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<IpAddr, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts a new connection from this address, and returns a guard that keeps it counted until dropped.
    /// Returns `None` if the address already has `most` connections.
    fn count(self: &Arc<Self>, address: IpAddr, most: usize) -> Option<CountedConnection> {
        let mut counts = self.lock();
        let count = counts.entry(address).or_default();
        (*count < most).then(|| {
            *count += 1;
            CountedConnection { counts: Arc::clone(self), address }
        })
    }
}

/// A guard that decrements its address's connection count when dropped.
#[derive(Debug)]
struct CountedConnection {
    counts: Arc<ConnectionCounts>,
    address: IpAddr,
}

/// The client of a request, stored in the request's extensions. The connection counts towards the limits
/// until the last clone is dropped, because a WebSocket outlives its request.
#[derive(Clone, Debug)]
pub struct Peer {
    /// The client's IP address.
    pub address: IpAddr,
    /// The key for per-client limits: the IPv4 address, or the network of an IPv6 address.
    pub network: IpAddr,
    _place: Arc<(CountedConnection, OwnedSemaphorePermit)>,
}

impl Peer {
    /// Resolves the real client from `X-Forwarded-For`. Each proxy appends its own peer's address, so the
    /// client is the rightmost address that is not a trusted proxy. Anything to its left came from the client
    /// and is ignored.
    fn behind(&self, proxies: &Proxies, headers: &HeaderMap) -> Self {
        let mut address = self.address;
        let lines = headers.get_all("x-forwarded-for").iter().rev();
        let mut hops = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
        while proxies.contains(address)
            && let Some(hop) = hops.next().and_then(forwarded_address)
        {
            address = client_address(hop);
        }
        Self { address, network: client_network(address), ..self.clone() }
    }
}

/// Parses one `X-Forwarded-For` entry. Some load balancers include the port.
fn forwarded_address(text: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(text).ok()?.trim();
    text.parse().or_else(|_| text.parse().map(|address: SocketAddr| address.ip())).ok()
}

/// The token in `Authorization: Bearer`. The scheme name is case-insensitive (RFC 9110, 11.1).
#[must_use]
pub fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

impl Drop for CountedConnection {
    fn drop(&mut self) {
        let mut counts = self.counts.lock();
        if let Some(count) = counts.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&self.address);
            }
        }
    }
}

/// Accepts connections forever, with TLS if a certificate is given.
pub async fn serve(
    listener: TcpListener,
    router: Router,
    limits: ServerLimits,
    tls_identity: Option<TlsIdentity>,
) {
    serve_on(vec![Handle::current()], listener, router, limits, tls_identity).await;
}

/// Accepts a connection, but closes it and fails if it would take a file descriptor that the process needs for
/// its own work.
async fn accept(listener: &TcpListener) -> std::io::Result<(TcpStream, SocketAddr)> {
    let (stream, peer) = listener.accept().await?;
    if node::client_files::is_reserved(&stream) {
        return Err(std::io::Error::other("only the reserve of open files is left"));
    }
    Ok((stream, peer))
}

/// Accepts connections forever, and distributes them round-robin over `runtimes`. A connection stays on its
/// runtime, so if that is single-threaded, the connection's tasks start in the order in which they were
/// spawned.
pub async fn serve_on(
    runtimes: Vec<Handle>,
    listener: TcpListener,
    router: Router,
    limits: ServerLimits,
    tls_identity: Option<TlsIdentity>,
) {
    let (limits, mut runtimes) = (Arc::new(limits), runtimes.iter().cycle());
    let (counts, places) =
        (Arc::<ConnectionCounts>::default(), Arc::new(Semaphore::new(limits.max_connections)));
    let mut logged_at: Option<Instant> = None;
    loop {
        // At the connection limit, stop accepting, so that new connections wait in the kernel's queue.
        let Ok(place) = Arc::clone(&places).acquire_owned().await else { return };
        let (stream, peer) = match accept(&listener).await {
            Ok(taken) => taken,
            // The client has disconnected.
            Err(error) if error.kind() == ErrorKind::ConnectionAborted => continue,
            Err(error) => {
                if logged_at.is_none_or(|logged_at| logged_at.elapsed() >= LOG_INTERVAL) {
                    tracing::warn!(%error, "no connection can be accepted at the moment; retrying. A higher limit of open files (`ulimit -n`) may help");
                    logged_at = Some(Instant::now());
                }
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        if limits.blocked.contains(&client_address(peer.ip())) {
            continue;
        }
        let network = client_network(peer.ip());
        let most = if limits.proxies.contains(peer.ip()) { usize::MAX } else { limits.max_per_address };
        let Some(counted) = counts.count(network, most) else { continue };
        let peer = Peer { address: client_address(peer.ip()), network, _place: Arc::new((counted, place)) };
        // Disable Nagle's algorithm, which could delay short responses.
        let _ = stream.set_nodelay(true);
        // Have the kernel close the connection if the client stops reading.
        let _ = socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(limits.stall_timeout));
        let (router, tls_identity) = (router.clone(), tls_identity.as_ref().map(TlsIdentity::current));
        let limits = Arc::clone(&limits);
        let (Some(runtime), Ok(stream)) = (runtimes.next(), stream.into_std()) else { continue };
        runtime.spawn(async move {
            let Ok(stream) = TcpStream::from_std(stream) else { return };
            match tls_identity {
                None => serve_connection(stream, peer, router, limits).await,
                Some(tls_identity) => {
                    // A failed handshake needs no response.
                    if let Ok(Ok(stream)) =
                        timeout(limits.head_timeout, TlsAcceptor::from(tls_identity).accept(stream)).await
                    {
                        serve_connection(stream, peer, router, limits).await;
                    }
                }
            }
        });
    }
}

async fn serve_connection(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    peer: Peer,
    router: Router,
    limits: Arc<ServerLimits>,
) {
    let service = TowerToHyperService::new(router);
    let for_requests = Arc::clone(&limits);
    let service = service_fn(move |mut request: Request<Incoming>| {
        let client = peer.behind(&for_requests.proxies, request.headers());
        request.extensions_mut().insert(client);
        service.call(request.map(|body| TimedBody::new(body, for_requests.stall_timeout)))
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(limits.head_timeout)
        .max_buf_size(limits.max_head_bytes)
        .max_headers(limits.max_headers)
        .serve_connection(TokioIo::new(ProblemStream::new(stream, limits)), service)
        .with_upgrades();
    // An invalid request or a disconnect needs no further response.
    let _ = connection.await;
}

#[cfg(test)]
pub(crate) mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
    use axum::routing::get;
    use node::configuration::Tls;
    use rustls::pki_types::ServerName;
    use rustls::{ClientConfig, RootCertStore};
    use std::net::Ipv4Addr;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio_rustls::TlsConnector;

    pub(crate) fn limits() -> ServerLimits {
        ServerLimits {
            max_connections: 8,
            max_per_address: 8,
            blocked: Vec::new(),
            proxies: Proxies::default(),
            stall_timeout: Duration::from_secs(60),
            head_timeout: Duration::from_secs(60),
            max_head_bytes: 16 << 10,
            max_headers: 64,
        }
    }

    async fn request(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> String {
        stream.write_all(b"GET / HTTP/1.1\r\nhost: here\r\nconnection: close\r\n\r\n").await.unwrap();
        let mut answer = Vec::new();
        // A disconnected client may have read nothing, or only a part.
        let _ = stream.read_to_end(&mut answer).await;
        String::from_utf8_lossy(&answer).into_owned()
    }

    async fn start(router: Router, limits: ServerLimits) -> SocketAddr {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(serve(listener, router, limits, None));
        address
    }

    #[tokio::test]
    async fn a_stalled_upload_and_a_client_that_does_not_read_lose_their_connections() {
        let router = Router::new()
            .route("/", get(|| async { "welcome" }).post(|_: axum::body::Bytes| async {}))
            .route("/long", get(|| async { vec![0; 64 << 20] }));
        let stall_timeout = Duration::from_millis(500);
        let address = start(router, ServerLimits { max_connections: 1, stall_timeout, ..limits() }).await;
        for stalling in ["POST / HTTP/1.1\r\ncontent-length: 500\r\n\r\n{", "GET /long HTTP/1.1\r\n\r\n"] {
            let mut stalled = TcpStream::connect(address).await.unwrap();
            stalled.write_all(stalling.as_bytes()).await.unwrap();
            let next = request(TcpStream::connect(address).await.unwrap());
            assert!(timeout(Duration::from_secs(50), next).await.expect(stalling).ends_with("welcome"));
        }
    }

    #[tokio::test]
    async fn only_a_proxy_is_believed_about_the_address_of_its_client() {
        let own = |peer: axum::Extension<Peer>| async move { format!(" {}", peer.address) };
        for (proxies, forwarded, client) in [
            (&[][..], "203.0.113.9", "127.0.0.1"),
            (&["127.0.0.1"], "198.51.100.1, 203.0.113.9", "203.0.113.9"),
            (
                &["127.0.0.1", "10.0.0.0/8"],
                "198.51.100.1\r\nx-forwarded-for: 203.0.113.9:4711,10.1.1.1",
                "203.0.113.9",
            ),
            (&["127.0.0.1"], "[2001:db8::1]:443", "2001:db8::1"),
            (&["127.0.0.1"], "198.51.100.1, unknown", "127.0.0.1"),
        ] {
            let limits = ServerLimits { proxies: Proxies::parse(proxies).unwrap(), ..limits() };
            let mut stream =
                TcpStream::connect(start(Router::new().route("/", get(own)), limits).await).await.unwrap();
            let head = format!("GET / HTTP/1.1\r\nconnection: close\r\nX-Forwarded-For: {forwarded}\r\n\r\n");
            stream.write_all(head.as_bytes()).await.unwrap();
            let mut answer = String::new();
            stream.read_to_string(&mut answer).await.unwrap();
            assert_eq!(answer.rsplit(' ').next(), Some(client), "{forwarded}");
        }
    }

    #[tokio::test]
    async fn connections_are_served_by_each_runtime_in_turn() {
        let runtimes = ["one", "two"].map(|name| {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            let (handle, (stop, stopped)) = (runtime.handle().clone(), tokio::sync::oneshot::channel::<()>());
            std::thread::Builder::new()
                .name(name.to_owned())
                .spawn(move || runtime.block_on(stopped))
                .unwrap();
            (handle, stop)
        });
        let thread = || async { std::thread::current().name().unwrap().to_owned() };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let (address, handles) =
            (listener.local_addr().unwrap(), runtimes.iter().map(|it| it.0.clone()).collect());
        tokio::spawn(serve_on(handles, listener, Router::new().route("/", get(thread)), limits(), None));
        for name in ["one", "two", "one"] {
            let answer = request(TcpStream::connect(address).await.unwrap()).await;
            assert!(answer.ends_with(name), "{answer}");
        }
    }

    #[test]
    fn bearer_is_read_in_any_letter_case() {
        let token = |value: &'static str| {
            bearer_token(&HeaderMap::from_iter([(AUTHORIZATION, value.parse().unwrap())])).map(str::to_owned)
        };
        assert_eq!(
            ["Bearer aB", "bearer aB", "BEARER  aB"].map(token),
            ["aB"; 3].map(|it| Some(it.to_owned()))
        );
        assert_eq!(["Basic aB", "BeareraB"].map(token), [None, None]);
    }

    #[tokio::test]
    async fn with_a_certificate_only_tls_clients_are_answered() {
        let directory = tempfile::tempdir().unwrap();
        let own = rcgen::generate_simple_self_signed(["here".to_owned()]).unwrap();
        let [certificate, key] = ["web.pem", "web.key"].map(|name| directory.path().join(name));
        std::fs::write(&certificate, own.cert.pem()).unwrap();
        secrets::write(&key, &own.signing_key.serialize_pem()).unwrap();
        let tls_identity =
            TlsIdentity::read(&Tls { certificate, key, client_ca: None, client_required: false }).unwrap();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let router = Router::new().route("/", get(|| async { "welcome" }));
        tokio::spawn(serve(listener, router, limits(), Some(tls_identity)));

        let mut roots = RootCertStore::empty();
        roots.add(own.cert.der().clone()).unwrap();
        let provider = secrets::crypto_provider();
        let config =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
        let config = config.with_root_certificates(roots).with_no_client_auth();
        let stream = TcpStream::connect(address).await.unwrap();
        let name = ServerName::try_from("here").unwrap();
        let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await.unwrap();
        let answer = request(stream).await;
        assert!(answer.starts_with("HTTP/1.1 200") && answer.ends_with("welcome"), "{answer}");

        let bare = request(TcpStream::connect(address).await.unwrap()).await;
        assert!(!bare.contains("HTTP"), "{bare}");
    }
}
