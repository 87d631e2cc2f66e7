//! Request metrics, request ids and the access log.
//!
//! Metrics and log lines name a request by its route's template, such as `/v1/order/{id}`. The path, the
//! query and the body are never recorded: they can hold secrets, and would let a client create any number of
//! time series.
//!
//! The access log is the log target `access` at the level `debug`. It therefore shares the format and the
//! non-blocking queue of all other log lines.

use crate::server::Peer;
use axum::Router;
use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderName, HeaderValue};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Metric;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::Instant;

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");
const MAX_REQUEST_ID_LEN: usize = 128;
/// The label of any other method, and of any path that has no route.
const OTHER: &str = "other";
const METHODS: [&str; 7] = ["GET", "POST", "PUT", "DELETE", "HEAD", "OPTIONS", "PATCH"];
/// The status recorded for a request whose client disconnected before the response. It follows nginx.
const CLIENT_CLOSED: u16 = 499;
const BUCKETS_SECONDS: [f64; 15] =
    [0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RouteLabels {
    listener: &'static str,
    method: &'static str,
    route: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StatusLabel {
    status: u16,
}

/// Observes the requests of all listeners of a service. Clones share their metrics.
#[derive(Clone, Debug)]
pub struct RequestMonitor(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    counts: Family<(RouteLabels, StatusLabel), Counter>,
    durations: Family<RouteLabels, Histogram>,
    /// The first half of each generated request id. It is random, so that ids differ between processes.
    id_prefix: u64,
    next_id: AtomicU64,
    /// Scrambles the second half of an id, which would otherwise tell clients how many requests others send.
    id_scrambler: RandomState,
}

impl Default for RequestMonitor {
    fn default() -> Self {
        Self(Arc::new(Shared {
            counts: Family::default(),
            durations: Family::new_with_constructor(|| Histogram::new(BUCKETS_SECONDS)),
            id_prefix: RandomState::new().hash_one(0),
            next_id: AtomicU64::new(0),
            id_scrambler: RandomState::new(),
        }))
    }
}

impl RequestMonitor {
    /// The counter of requests, with the labels `listener`, `method`, `route` and `status`.
    #[must_use]
    pub fn counts(&self) -> impl Metric {
        self.0.counts.clone()
    }

    /// The histogram of the seconds from a request's headers to its response, with the labels `listener`,
    /// `method` and `route`.
    #[must_use]
    pub fn durations(&self) -> impl Metric {
        self.0.durations.clone()
    }

    /// Observes every request of a router, which must already have all its routes and layers.
    pub fn observe(&self, listener: &'static str, router: Router) -> Router {
        type Observer = State<(RequestMonitor, &'static str)>;
        async fn around(State((monitor, listener)): Observer, request: Request, next: Next) -> Response {
            let observation = monitor.begin(listener, &request);
            observation.finish(next.run(request).await)
        }
        router.layer(from_fn_with_state((self.clone(), listener), around))
    }

    /// Begins to observe a request that has been routed. This is for a server that cannot afford the
    /// additional layer of [`Self::observe`].
    #[must_use]
    pub fn begin(&self, listener: &'static str, request: &Request) -> Observation<'_> {
        let (headers, extensions) = (request.headers(), request.extensions());
        let method = METHODS.into_iter().find(|known| *known == request.method().as_str()).unwrap_or(OTHER);
        let route = extensions.get::<MatchedPath>().map_or(OTHER, MatchedPath::as_str).to_owned();
        Observation {
            monitor: &self.0,
            labels: RouteLabels { listener, method, route },
            began: Instant::now(),
            id: headers
                .get(REQUEST_ID)
                .filter(|id| is_request_id(id))
                .cloned()
                .unwrap_or_else(|| self.new_id()),
            traceparent: headers.get(TRACEPARENT).filter(|parent| is_traceparent(parent)).cloned(),
            client: extensions.get::<Peer>().map(|peer| peer.address),
            key: None,
            status: CLIENT_CLOSED,
        }
    }

    fn new_id(&self) -> HeaderValue {
        let Shared { id_prefix, next_id, id_scrambler, .. } = &*self.0;
        let suffix = id_scrambler.hash_one(next_id.fetch_add(1, Ordering::Relaxed));
        HeaderValue::try_from(format!("{id_prefix:016x}{suffix:016x}")).expect("hexadecimal digits are valid")
    }
}

/// A request in progress. It is recorded when dropped, so that a request also counts if its client gives up.
#[derive(Debug)]
pub struct Observation<'a> {
    monitor: &'a Shared,
    labels: RouteLabels,
    began: Instant,
    id: HeaderValue,
    traceparent: Option<HeaderValue>,
    client: Option<IpAddr>,
    key: Option<u32>,
    status: u16,
}

impl Observation<'_> {
    /// Adds the id of the client's API key to the access log's line.
    pub fn set_key(&mut self, key: u32) {
        self.key = Some(key);
    }

    /// Records the request, and adds its id to the response.
    pub fn finish(mut self, mut response: Response) -> Response {
        self.status = response.status().as_u16();
        response.headers_mut().insert(REQUEST_ID, self.id.clone());
        response
    }
}

impl Drop for Observation<'_> {
    fn drop(&mut self) {
        let (took, status) = (self.began.elapsed(), self.status);
        tracing::debug!(
            target: "access",
            listener = self.labels.listener,
            client = self.client.map(tracing::field::display),
            key = self.key,
            method = self.labels.method,
            route = self.labels.route.as_str(),
            status,
            microseconds = u64::try_from(took.as_micros()).unwrap_or(u64::MAX),
            request_id = self.id.to_str().ok(),
            traceparent = self.traceparent.as_ref().and_then(|parent| parent.to_str().ok()),
            "request"
        );
        self.monitor.durations.get_or_create(&self.labels).observe(took.as_secs_f64());
        let labels = RouteLabels { route: std::mem::take(&mut self.labels.route), ..self.labels };
        self.monitor.counts.get_or_create(&(labels, StatusLabel { status })).inc();
    }
}

fn is_request_id(id: &HeaderValue) -> bool {
    (1..=MAX_REQUEST_ID_LEN).contains(&id.len()) && id.as_bytes().iter().all(u8::is_ascii_graphic)
}

/// Whether a header has the four fields of W3C Trace Context: version, trace id, parent id and flags.
fn is_traceparent(parent: &HeaderValue) -> bool {
    let fields = || parent.as_bytes().split(|byte| *byte == b'-');
    fields().map(<[u8]>::len).eq([2, 32, 16, 2])
        && fields().flatten().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
    use axum::body::Body;
    use axum::routing::get;
    use hyper::service::Service;
    use hyper_util::service::TowerToHyperService;
    use prometheus_client::registry::Registry;

    fn request(method: &str, path: &str, id: &str) -> Request {
        Request::builder().method(method).uri(path).header(REQUEST_ID, id).body(Body::empty()).unwrap()
    }

    fn counts(monitor: &RequestMonitor) -> Vec<String> {
        let (mut registry, mut text) = (Registry::default(), String::new());
        registry.register("requests", "", monitor.counts());
        prometheus_client::encoding::prometheus_text::encode(&mut text, &registry).unwrap();
        let mut samples: Vec<_> =
            text.lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect();
        samples.sort();
        samples
    }

    #[tokio::test]
    async fn labels_never_come_from_the_client() {
        let monitor = RequestMonitor::default();
        let router = Router::new().route("/order/{id}", get(|| async {}));
        let service = TowerToHyperService::new(monitor.observe("api", router));
        for (method, path) in
            [("GET", "/order/1"), ("GET", "/order/2?a=b"), ("GET", "/a"), ("GET", "/b"), ("BREW", "/order/1")]
        {
            service.call(request(method, path, "a")).await.unwrap();
        }
        drop(monitor.begin("api", &request("POST", "/abandoned", "a")));
        let expected = [
            r#"requests_total{listener="api",method="GET",route="/order/{id}",status="200"} 2"#,
            r#"requests_total{listener="api",method="GET",route="other",status="404"} 2"#,
            r#"requests_total{listener="api",method="POST",route="other",status="499"} 1"#,
            r#"requests_total{listener="api",method="other",route="/order/{id}",status="405"} 1"#,
        ];
        assert_eq!(counts(&monitor), expected);
    }

    #[tokio::test]
    async fn a_valid_request_id_is_returned_and_any_other_is_replaced() {
        let monitor = RequestMonitor::default();
        let returned = |id: &str| {
            let response = monitor.begin("api", &request("GET", "/", id)).finish(Response::default());
            response.headers()[REQUEST_ID].to_str().unwrap().to_owned()
        };
        assert_eq!(returned("shop/7:a"), "shop/7:a");
        let generated = std::collections::BTreeSet::from(["", "two words", &"a".repeat(129)].map(returned));
        assert!(generated.len() == 3 && generated.iter().all(|id| id.len() == 32), "{generated:?}");
    }

    #[test]
    fn only_a_well_formed_traceparent_is_recorded() {
        let valid = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
        let is_valid = |text: &str| is_traceparent(&text.parse().unwrap());
        assert!(is_valid(valid));
        assert!(!is_valid("") && !is_valid(&valid[1..]) && !is_valid(&valid.replace('a', "\"")));
    }
}
