//! `/healthz` and `/readyz` for all nodes of a process, at one address: a container has one probe of each kind.

use super::http::{Server, Subject};
use super::probe::Probe;
use crate::Started;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The probe of each node by its name, once it is being opened.
type Probes = BTreeMap<String, Option<Arc<Probe>>>;

/// The health of a process. Clones share it.
#[derive(Clone, Debug)]
pub struct ProcessProbe(Arc<Mutex<Probes>>);

impl ProcessProbe {
    /// The health of a process whose nodes have these names, and are starting.
    pub fn new<'a>(nodes: impl IntoIterator<Item = &'a str>) -> Self {
        Self(Arc::new(Mutex::new(nodes.into_iter().map(|name| (name.to_owned(), None)).collect())))
    }

    /// Answers at this address until the process ends.
    ///
    /// # Errors
    /// The address cannot be bound, or no thread can be started.
    pub fn serve(&self, address: SocketAddr) -> std::io::Result<()> {
        Server::start(address, Subject::Process(self.clone())).map(drop)
    }

    /// Asks this run of a node from now on.
    pub fn watch(&self, started: &Started) {
        self.probes().insert(started.node.name.clone(), Some(Arc::clone(&started.metrics.probe)));
    }

    fn probes(&self) -> MutexGuard<'_, Probes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn liveness(&self) -> Result<&'static str, String> {
        self.all(|probe| probe.and_then(|probe| probe.liveness().err())).map(|()| "it works")
    }

    pub(super) fn readiness(&self) -> Result<&'static str, String> {
        let starting = || Some("this node is starting".to_owned());
        self.all(|probe| probe.map_or_else(starting, |probe| probe.readiness().err())).map(|()| "ready")
    }

    /// Fails with a line for each node that has a problem.
    fn all(&self, problem: impl Fn(Option<&Probe>) -> Option<String>) -> Result<(), String> {
        let probes = self.probes();
        let lines =
            probes.iter().filter_map(|(name, probe)| Some(format!("{name}: {}", problem(probe.as_deref())?)));
        let lines: Vec<_> = lines.collect();
        if lines.is_empty() { Ok(()) } else { Err(lines.join("\n")) }
    }
}
