//! Monitoring over HTTP: metrics, liveness and readiness.
//!
//! ```text
//!   duty cycles ──▶ Health ──▶ Probe ──▶ /metrics, /healthz, /readyz (http), in a thread of their own
//!   hot threads ──▶ Histogram, Counter: atomic numbers ──▶ /metrics
//! ```
//!
//! Nothing on the left ever waits for anything on the right.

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

/// Metrics of one name that differ in one label.
pub type ByLabel<M> = Family<[(&'static str, &'static str); 1], M>;

/// All metrics of a process. Clones share them.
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
        let engine = configuration.engine;
        let limits = (node.role == Role::Engine).then_some(status::EngineLimits {
            client_order_ids: engine.names,
            resting_orders: engine.resting_orders,
        });
        registry.register_collector(Box::new(status::StatusCollector { probe: Arc::clone(&probe), limits }));
        registry.register_collector(Box::new(system::DiskCollector(configuration.data_of(node))));
        registry.register_collector(Box::new(system::ProcessCollector { started: clock.now() }));
        Self { registry: Arc::new(Mutex::new(registry)), probe, server: Arc::default() }
    }

    /// Adds a metric of one role, before its work begins. Give a counter's name without `_total` and the help
    /// text without a full stop: both are added.
    pub fn add(&self, name: &str, help: &str, metric: impl Metric) {
        self.registry.lock().unwrap_or_else(PoisonError::into_inner).register(name, help, metric);
    }

    /// Adds a gauge that is computed at each scrape, and left out while it has no value. Its help text ends with a full stop.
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

    /// Serves them at this address, in a thread of its own, until the process ends or [`Metrics::stop_serving`] is called.
    /// Returns the address: the kernel chooses the port if it was 0.
    ///
    /// # Errors
    /// The address cannot be bound, or no thread can be started.
    pub fn serve(&self, address: impl Into<SocketAddr>) -> std::io::Result<SocketAddr> {
        let server = http::Server::start(address.into(), http::Subject::Node(self.clone()))?;
        let address = server.address;
        *self.server.lock().unwrap_or_else(PoisonError::into_inner) = Some(server);
        Ok(address)
    }

    /// Frees the address, so that the node can be started again in this process.
    pub fn stop_serving(&self) {
        let server = self.server.lock().unwrap_or_else(PoisonError::into_inner).take();
        server.into_iter().for_each(http::Server::stop);
    }
}
