//! Serves a combined `/healthz` and `/readyz` for all nodes of a process, because a container has only one
//! liveness and one readiness probe.

use super::http::{Server, Subject};
use super::probe::Probe;
use crate::{NodeEntry, Started};
use cluster::Role;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Maps each node's name to its role and its probe, which is `None` until the node begins to start.
type Probes = BTreeMap<String, (Role, Option<Arc<Probe>>)>;

/// The health of a process. Clones share it.
#[derive(Clone, Debug)]
pub struct ProcessProbe(Arc<Mutex<Probes>>);

impl ProcessProbe {
    /// Creates the probe for a process with these nodes, all of which initially count as starting.
    pub fn new<'a>(nodes: impl IntoIterator<Item = &'a NodeEntry>) -> Self {
        let probes = nodes.into_iter().map(|node| (node.name.clone(), (node.role, None)));
        Self(Arc::new(Mutex::new(probes.collect())))
    }

    /// Serves the health checks at `address` until the process exits.
    ///
    /// # Errors
    /// The address cannot be bound, or the thread cannot be started.
    pub fn serve(&self, address: SocketAddr) -> std::io::Result<()> {
        Server::start(address, Subject::Process(self.clone())).map(drop)
    }

    /// Monitors a newly started node, replacing the probe of its previous run.
    pub fn watch(&self, started: &Started) {
        let probe = Some(Arc::clone(&started.metrics.probe));
        self.probes().insert(started.node.name.clone(), (started.node.role, probe));
    }

    fn probes(&self) -> MutexGuard<'_, Probes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn liveness(&self) -> Result<String, String> {
        let probes = self.probes();
        let line = |(name, (_, probe)): (_, &(Role, Option<Arc<Probe>>))| {
            Some(format!("{name}: {}", probe.as_ref()?.liveness().err()?))
        };
        let lines: Vec<_> = probes.iter().filter_map(line).collect();
        if lines.is_empty() {
            Ok("it works".to_owned())
        } else {
            Err(lines.join(
                "
",
            ))
        }
    }

    /// Whether clients should be routed to this process. The message has a line for each node that is not
    /// ready.
    ///
    /// If the process hosts gateways or web nodes, these must be ready, but its other nodes need not be:
    /// clients can still be served using the nodes on other hosts. Its sequencers, engines, loggers and
    /// supervisors must only have caught up once since the process started, so that a rolling upgrade does
    /// not move on to the next host too early. A process without gateways or web nodes is ready only if all
    /// its nodes are.
    pub(super) fn readiness(&self) -> Result<String, String> {
        let probes = self.probes();
        let serves_clients = |role: Role| matches!(role, Role::Gateway | Role::Web);
        let has_clients = probes.values().any(|(role, _)| serves_clients(*role));
        let (mut is_ready, mut lines) = (true, Vec::new());
        for (name, (role, probe)) in &*probes {
            let readiness =
                probe.as_ref().map_or(Err("this node is starting".to_owned()), |probe| probe.readiness());
            let was_ready = probe.as_ref().is_some_and(|probe| probe.health.was_ready());
            let is_core = matches!(role, Role::Sequencer | Role::Engine | Role::Logger | Role::Supervisor);
            let why = readiness
                .err()
                .or_else(|| (is_core && !was_ready).then(|| "this node does not vote yet".to_owned()));
            is_ready &= why.is_none() || has_clients && !serves_clients(*role) && (was_ready || !is_core);
            lines.extend(why.map(|why| format!("{name}: {why}")));
        }
        if !is_ready {
            return Err(lines.join(
                "
",
            ));
        }
        lines.insert(0, "ready".to_owned());
        Ok(lines.join(
            "
",
        ))
    }
}
