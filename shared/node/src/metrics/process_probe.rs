//! `/healthz` and `/readyz` for all nodes of a process, at one address: a container has one probe of each kind.

use super::http::{Server, Subject};
use super::probe::Probe;
use crate::{NodeEntry, Started};
use cluster::Role;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The role of each node by its name, and its probe once it is being opened.
type Probes = BTreeMap<String, (Role, Option<Arc<Probe>>)>;

/// The health of a process. Clones share it.
#[derive(Clone, Debug)]
pub struct ProcessProbe(Arc<Mutex<Probes>>);

impl ProcessProbe {
    /// The health of a process with these nodes, which are starting.
    pub fn new<'a>(nodes: impl IntoIterator<Item = &'a NodeEntry>) -> Self {
        let probes = nodes.into_iter().map(|node| (node.name.clone(), (node.role, None)));
        Self(Arc::new(Mutex::new(probes.collect())))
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

    /// Whether clients should be sent here, with a line for each node that cannot do its work.
    ///
    /// Where gateways or web nodes run, these decide: they serve clients through the other hosts, whatever the nodes beside them do. The
    /// other nodes of the core must only have caught up once, so that a rollout does not take the next host before that.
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
