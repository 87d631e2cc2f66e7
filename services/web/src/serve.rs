//! Accepts connections, with or without TLS, and limits their number, their rate and the time for a request.

use crate::problem_stream::ProblemStream;
use axum::Router;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use node::TokenBucket;
use node::configuration::Web;
use node::listener::{client_address, client_network};
use secrets::TlsIdentity;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::TlsAcceptor;
use wire::Nanos;

/// The time limit for the head of a request.
const HEAD_TIMEOUT: Duration = Duration::from_secs(15);
/// The limits of a request's head in bytes and in headers.
const MAX_HEAD_LEN: usize = 16 << 10;
const MAX_HEADERS: usize = 64;
/// The pause after a failed accept, for example when file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The interval between two log lines about that.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The number of connections from each address.
#[derive(Debug, Default)]
struct ConnectionCounts(Mutex<BTreeMap<IpAddr, usize>>);

impl ConnectionCounts {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<IpAddr, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts a connection from this address, unless there are too many. It is counted until the result is
    /// dropped.
    fn count(self: &Arc<Self>, address: IpAddr, most: usize) -> Option<CountedConnection> {
        let mut counts = self.lock();
        let count = counts.entry(address).or_default();
        (*count < most).then(|| {
            *count += 1;
            CountedConnection { counts: Arc::clone(self), address }
        })
    }
}

/// A counted connection.
#[derive(Debug)]
struct CountedConnection {
    counts: Arc<ConnectionCounts>,
    address: IpAddr,
}

/// The client of a connection. The connection is counted until the last clone is dropped, since a WebSocket
/// outlives its request.
#[derive(Clone, Debug)]
pub(crate) struct Peer {
    pub(crate) address: IpAddr,
    _place: Arc<(CountedConnection, OwnedSemaphorePermit)>,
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
pub(crate) async fn serve(
    listener: TcpListener,
    router: Router,
    rules: Web,
    tls_identity: Option<TlsIdentity>,
) {
    let (counts, places) =
        (Arc::<ConnectionCounts>::default(), Arc::new(Semaphore::new(rules.max_connections)));
    let mut logged_at: Option<Instant> = None;
    loop {
        // Further connections wait in the kernel.
        let Ok(place) = Arc::clone(&places).acquire_owned().await else { return };
        let (stream, peer) = match listener.accept().await {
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
        if rules.blocked.contains(&client_address(peer.ip())) {
            continue;
        }
        let address = client_network(peer.ip());
        let Some(counted) = counts.count(address, rules.max_per_address) else { continue };
        let peer = Peer { address, _place: Arc::new((counted, place)) };
        // Otherwise short responses could be delayed.
        let _ = stream.set_nodelay(true);
        let (router, tls_identity) = (router.clone(), tls_identity.as_ref().map(TlsIdentity::current));
        tokio::spawn(async move {
            match tls_identity {
                None => serve_connection(stream, peer, router).await,
                Some(tls_identity) => {
                    // A failed handshake needs no response.
                    if let Ok(Ok(stream)) =
                        timeout(HEAD_TIMEOUT, TlsAcceptor::from(tls_identity).accept(stream)).await
                    {
                        serve_connection(stream, peer, router).await;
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
) {
    let service = TowerToHyperService::new(router);
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(peer.clone());
        service.call(request)
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT)
        .max_buf_size(MAX_HEAD_LEN)
        .max_headers(MAX_HEADERS)
        .serve_connection(TokioIo::new(ProblemStream::new(stream)), service)
        .with_upgrades();
    // An invalid request or a disconnect needs no further response.
    let _ = connection.await;
}

/// The number of clients that are remembered. Beyond it idle ones are dropped first, then all.
const MAX_CLIENTS: usize = 1 << 16;

/// The remaining requests of each client.
#[derive(Debug)]
pub(crate) struct RateLimiter<K> {
    rate: u32,
    clients: Mutex<BTreeMap<K, TokenBucket>>,
}

impl<K: Ord> RateLimiter<K> {
    /// Allows `rate` requests a second for each client.
    #[must_use]
    pub(crate) fn new(rate: u32) -> Self {
        Self { rate, clients: Mutex::default() }
    }

    /// Counts requests.
    ///
    /// # Errors
    /// The limit is exceeded. The error is the time to wait.
    pub(crate) fn acquire(&self, now: Nanos, who: K, requests: u32) -> Result<(), Nanos> {
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        if clients.len() >= MAX_CLIENTS && !clients.contains_key(&who) {
            clients.retain(|_, bucket| !bucket.is_full(now));
            if clients.len() >= MAX_CLIENTS {
                clients.clear();
            }
        }
        let bucket = clients.entry(who).or_insert_with(|| TokenBucket::full(self.rate));
        // A batch is never larger than the bucket alone.
        let requests = u64::from(requests.min(self.rate));
        if bucket.take(now, requests) { Ok(()) } else { Err(bucket.wait(now)) }
    }

    /// How many requests a client may send at once, and when that is the whole limit again.
    pub(crate) fn quota(&self, now: Nanos, who: &K) -> Quota {
        let clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        let bucket = clients.get(who).copied().unwrap_or_else(|| TokenBucket::full(self.rate));
        // The highest number that could be taken.
        let (mut low, mut high) = (0, self.rate);
        while low < high {
            let middle = high - (high - low) / 2;
            let mut trial = bucket;
            if trial.take(now, u64::from(middle)) { low = middle } else { high = middle - 1 }
        }
        // A bucket fills up within a second.
        Quota { limit: self.rate, remaining: low, reset: u32::from(low < self.rate) }
    }
}

/// The requests of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Quota {
    /// Requests a second.
    pub(crate) limit: u32,
    /// Requests that are allowed now.
    pub(crate) remaining: u32,
    /// Seconds until the whole limit is allowed again.
    pub(crate) reset: u32,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
    use axum::routing::get;
    use node::configuration::Tls;
    use rustls::pki_types::ServerName;
    use rustls::{ClientConfig, RootCertStore};
    use std::net::Ipv4Addr;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;
    use tokio_rustls::TlsConnector;

    async fn request(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> String {
        stream.write_all(b"GET / HTTP/1.1\r\nhost: here\r\nconnection: close\r\n\r\n").await.unwrap();
        let mut answer = Vec::new();
        // A disconnected client may have read nothing, or only a part.
        let _ = stream.read_to_end(&mut answer).await;
        String::from_utf8_lossy(&answer).into_owned()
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
        let configuration = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../cluster.toml");
        let rules = node::Configuration::load(&configuration).unwrap().web;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let router = Router::new().route("/", get(|| async { "welcome" }));
        tokio::spawn(serve(listener, router, rules, Some(tls_identity)));

        let mut roots = RootCertStore::empty();
        roots.add(own.cert.der().clone()).unwrap();
        let provider = Arc::new(rustls::crypto::ring::default_provider());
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

    #[test]
    fn only_the_client_beyond_its_rate_must_wait() {
        let limiter = RateLimiter::new(2);
        let now = Nanos(9 * Nanos::SECOND.0);
        assert!(limiter.acquire(now, 1, 1).is_ok() && limiter.acquire(now, 1, 1).is_ok());
        assert_eq!(limiter.acquire(now, 1, 1), Err(Nanos(Nanos::SECOND.0 / 2)));
        assert_eq!(limiter.acquire(now, 2, 1), Ok(()));
        assert_eq!(limiter.quota(now, &1), Quota { limit: 2, remaining: 0, reset: 1 });
        assert_eq!(limiter.quota(now, &2), Quota { limit: 2, remaining: 1, reset: 1 });
        assert_eq!(limiter.quota(now, &3), Quota { limit: 2, remaining: 2, reset: 0 });
        assert_eq!(limiter.acquire(Nanos(now.0 + Nanos::SECOND.0 / 2), 1, 1), Ok(()));
    }

    #[test]
    fn the_number_of_remembered_clients_is_bounded() {
        let limiter = RateLimiter::new(1);
        for who in 0..=MAX_CLIENTS {
            assert_eq!(limiter.acquire(Nanos(5), who, 1), Ok(()));
        }
        assert!(limiter.clients.lock().expect("no panic").len() <= MAX_CLIENTS);
    }
}
