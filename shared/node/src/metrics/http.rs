//! The HTTP server for metrics and health checks. It runs on its own thread and serves one request per
//! connection.

use super::{Metrics, ProcessProbe};
use crate::listener::listen;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use prometheus_client::encoding::prometheus_text;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::sync::Notify;

/// The maximum number of concurrent connections. A new connection evicts the oldest, so that idle or stalled
/// clients cannot lock out a health check.
pub(super) const MAX_CONNECTIONS: usize = 32;
/// A connection is closed if its request and response have not completed within this time.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after `accept` fails, for example because the process has run out of file descriptors.
const ACCEPT_RETRY_PAUSE: Duration = Duration::from_millis(100);

const PLAIN_TEXT: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");
const PROMETHEUS_TEXT: HeaderValue = HeaderValue::from_static(prometheus_text::CONTENT_TYPE);

/// Whether the server reports on a single node or on a whole process.
#[derive(Debug)]
pub(super) enum Subject {
    Node(Metrics),
    Process(ProcessProbe),
}

/// A handle to the running server thread.
#[derive(Debug)]
pub(super) struct Server {
    pub(super) address: SocketAddr,
    stop: Arc<Notify>,
    thread: JoinHandle<()>,
}

impl Server {
    pub(super) fn start(address: SocketAddr, subject: Subject) -> io::Result<Self> {
        let listener = listen(address)?;
        let address = listener.local_addr()?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let stop = Arc::new(Notify::new());
        let stopped = Arc::clone(&stop);
        let listening = async move {
            match tokio::net::TcpListener::from_std(listener) {
                Ok(listener) => tokio::select! {
                    () = accept_connections(listener, Arc::new(subject)) => {}
                    () = stopped.notified() => {}
                },
                Err(error) => {
                    tracing::error!(%error, "the metrics are not served: the runtime cannot use the socket");
                }
            }
        };
        let thread = std::thread::Builder::new()
            .name("metrics".to_owned())
            .spawn(move || runtime.block_on(listening))?;
        Ok(Self { address, stop, thread })
    }

    /// Stops the thread, closes its connections and releases the port.
    pub(super) fn stop(self) {
        self.stop.notify_one();
        // Ignore a panic in the thread, since the port is released either way.
        let _ = self.thread.join();
    }
}

async fn accept_connections(listener: tokio::net::TcpListener, subject: Arc<Subject>) {
    let mut connections = VecDeque::<tokio::task::JoinHandle<()>>::new();
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::debug!(%error, "a connection for metrics was not accepted");
                tokio::time::sleep(ACCEPT_RETRY_PAUSE).await;
                continue;
            }
        };
        connections.retain(|connection| !connection.is_finished());
        if connections.len() == MAX_CONNECTIONS {
            connections.pop_front().inspect(|oldest| oldest.abort());
        }
        let subject = Arc::clone(&subject);
        connections.push_back(tokio::spawn(async move {
            let service = service_fn(|request: Request<hyper::body::Incoming>| {
                let response = respond(request.method(), request.uri().path(), &subject);
                async { Ok::<_, Infallible>(response) }
            });
            let connection = hyper::server::conn::http1::Builder::new()
                .timer(TokioTimer::new())
                .keep_alive(false)
                .serve_connection(TokioIo::new(stream), service);
            // Ignore errors and timeouts. There is nothing more to send to a client that sent an invalid
            // request, disconnected or stopped reading.
            let _ = tokio::time::timeout(CONNECTION_TIMEOUT, connection).await;
        }));
        // Yield, so that a request that has already arrived is served before newer connections can evict it.
        tokio::task::yield_now().await;
    }
}

fn respond(method: &Method, path: &str, subject: &Subject) -> Response<String> {
    let text = |status, text: String| response(status, PLAIN_TEXT, text + "\n");
    if !matches!(*method, Method::GET | Method::HEAD) {
        return text(StatusCode::METHOD_NOT_ALLOWED, "only GET is answered here".to_owned());
    }
    let probe = |result: Result<String, String>| match result {
        Ok(state) => text(StatusCode::OK, state),
        Err(why) => text(StatusCode::SERVICE_UNAVAILABLE, why),
    };
    match (subject, path) {
        (Subject::Node(metrics), "/metrics") => response(StatusCode::OK, PROMETHEUS_TEXT, metrics.text()),
        (Subject::Node(metrics), "/healthz") => probe(metrics.probe.liveness().map(str::to_owned)),
        (Subject::Node(metrics), "/readyz") => probe(metrics.probe.readiness().map(str::to_owned)),
        (Subject::Node(_), _) => text(StatusCode::NOT_FOUND, "use /metrics, /healthz or /readyz".to_owned()),
        (Subject::Process(process), "/healthz") => probe(process.liveness()),
        (Subject::Process(process), "/readyz") => probe(process.readiness()),
        (Subject::Process(_), _) => text(StatusCode::NOT_FOUND, "use /healthz or /readyz".to_owned()),
    }
}

fn response(status: StatusCode, content_type: HeaderValue, body: String) -> Response<String> {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, content_type);
    response
}
