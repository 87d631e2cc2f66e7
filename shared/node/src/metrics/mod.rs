//! Monitoring over HTTP: metrics, liveness and readiness.
//!
//! ```text
//!   duty cycles ──▶ Health ──▶ Probe ──▶ /metrics, /healthz, /readyz (http), in a thread of their own
//!   hot threads ──▶ Histogram, Counter: atomic numbers ──▶ /metrics
//! ```
//!
//! The threads that produce the data never block on the HTTP thread that serves it.

mod histogram;
mod http;
mod probe;
mod process_probe;
mod status;
mod system;
#[cfg(test)]
mod tests;

pub use histogram::Histogram;
pub use process_probe::ProcessProbe;
pub use prometheus_client::metrics::counter::Counter;
pub use prometheus_client::metrics::gauge::Gauge;

use crate::health::Health;
use crate::{Clock, Configuration, NodeEntry};
use cluster::Role;
use probe::Probe;
use prometheus_client::encoding::prometheus_text;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::{Metric, Registry};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};

/// A metric family with a single label.
pub type ByLabel<M> = Family<[(&'static str, &'static str); 1], M>;

/// A node's metrics registry. Clones share it.
#[derive(Clone, Debug)]
pub struct Metrics {
    registry: Arc<Mutex<Registry>>,
    probe: Arc<Probe>,
    server: Arc<Mutex<Option<http::Server>>>,
}

impl Metrics {
    /// The metrics that every node has. Each is labelled with the cluster, the node and its role.
    #[must_use]
    pub fn of(
        configuration: &Configuration,
        node: &NodeEntry,
        health: &'static Health,
        clock: Clock,
    ) -> Self {
        let labels = [("cluster", &*configuration.name), ("node", &*node.name), ("role", node.role.name())];
        let labels = labels.into_iter().map(|(label, value)| (label.into(), value.to_owned().into()));
        let mut registry = Registry::with_labels(labels);
        let probe = Arc::new(Probe::new(health, clock));
        let build = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
        registry.register("lockstep_build", "The version of the program", build);
        let is_engine = node.role == Role::Engine;
        registry
            .register_collector(Box::new(status::StatusCollector { probe: Arc::clone(&probe), is_engine }));
        registry.register_collector(Box::new(system::DiskCollector(configuration.data_of(node))));
        registry.register_collector(Box::new(system::ProcessCollector { started: clock.now() }));
        Self { registry: Arc::new(Mutex::new(registry)), probe, server: Arc::default() }
    }

    /// The state of a node that can do its work, as `/readyz` reports it.
    ///
    /// # Errors
    /// Why it cannot.
    pub fn readiness(&self) -> Result<&'static str, String> {
        self.probe.readiness()
    }

    /// Registers a role-specific metric. Call this before the node starts working. Omit `_total` from a
    /// counter's name and the full stop from the help text, since both are appended.
    pub fn add(&self, name: &str, help: &str, metric: impl Metric) {
        self.registry.lock().unwrap_or_else(PoisonError::into_inner).register(name, help, metric);
    }

    /// Registers a gauge that is computed at each scrape and omitted while `value` returns `None`. Unlike
    /// with `add`, the help text must include its full stop.
    pub fn add_computed(
        &self,
        name: &'static str,
        help: &'static str,
        value: impl Fn() -> Option<f64> + Send + Sync + 'static,
    ) {
        let collector = system::ComputedGauge { name, help, value: Box::new(value) };
        self.registry.lock().unwrap_or_else(PoisonError::into_inner).register_collector(Box::new(collector));
    }

    /// All metrics in Prometheus' text format.
    ///
    /// # Panics
    /// Never: only writing to a string could fail.
    #[must_use]
    pub fn text(&self) -> String {
        let mut text = String::new();
        let registry = self.registry.lock().unwrap_or_else(PoisonError::into_inner);
        prometheus_text::encode(&mut text, &registry).expect("writing to a string does not fail");
        text
    }

    /// Serves the metrics on a background thread until the process exits or [`Metrics::stop_serving`] is
    /// called. Returns the bound address, whose port the kernel chooses if 0 was given.
    ///
    /// # Errors
    /// The address cannot be bound, or the thread cannot be started.
    pub fn serve(&self, address: impl Into<SocketAddr>) -> std::io::Result<SocketAddr> {
        let server = http::Server::start(address.into(), http::Subject::Node(self.clone()))?;
        let address = server.address;
        *self.server.lock().unwrap_or_else(PoisonError::into_inner) = Some(server);
        Ok(address)
    }

    /// Stops the server and releases its port, so that the node can be restarted within this process.
    pub fn stop_serving(&self) {
        let server = self.server.lock().unwrap_or_else(PoisonError::into_inner).take();
        server.into_iter().for_each(http::Server::stop);
    }
}
