//! Probes the links to the other hosts, and reports those that drop long datagrams.

use crate::health::Health;
use crate::{Configuration, NodeEntry};
use cluster::links::{DatagramSize, Link, Links};
use std::collections::BTreeMap;
use wire::{Nanos, NodeId};

/// The link probing state. Only one node on each host has it.
#[derive(Debug)]
pub(crate) struct LinkMonitor {
    pub(crate) links: Links,
    /// The display name of each host, keyed by the node that probes for it.
    hosts: BTreeMap<NodeId, String>,
    node: NodeId,
    pub(crate) problem: Option<String>,
}

impl LinkMonitor {
    /// Creates the monitor, or returns `None` if another node probes for this host or there is no other host.
    pub(crate) fn of(configuration: &Configuration, node: &NodeEntry) -> Option<Self> {
        let probers = configuration.probers();
        let name = |prober: &&NodeEntry| (prober.id, configuration.host_label(prober));
        let hosts: BTreeMap<_, _> = probers.iter().map(name).collect();
        if hosts.len() < 2 || !hosts.contains_key(&node.id) {
            return None;
        }
        let mut longest = configuration.network.max_datagram;
        let overhead = configuration.network.key.map_or(0, |_| seal::SEAL_LEN);
        if node.address.ip().is_loopback() {
            // Keep probes small on loopback: every node has to read every probe, and there are no tunnels
            // that could reduce the MTU.
            longest = longest.min(bus::DEFAULT_MAX_DATAGRAM - overhead);
        }
        let peers = hosts.keys().copied().filter(|peer| *peer != node.id);
        let links =
            Links::new(configuration.cluster_id(), node.id, peers, DatagramSize { longest, overhead });
        Some(Self { links, hosts, node: node.id, problem: None })
    }

    /// Checks the probe datagrams received from other hosts for links that drop long datagrams. Logs any
    /// change, and updates the node's health record.
    pub(crate) fn update(&mut self, now: Nanos, health: Option<&Health>) {
        let links: Vec<_> = self.links.heard(now).collect();
        let problem = self.describe(&links);
        if problem != self.problem {
            match &problem {
                Some(problem) => tracing::error!("{problem}"),
                None => tracing::info!("no link drops long datagrams any more"),
            }
            health.inspect(|health| health.set_problem("datagrams", problem.clone()));
            self.problem = problem;
        }
        health.inspect(|health| health.set_links(links));
    }

    fn describe(&self, links: &[Link]) -> Option<String> {
        let blocked: Vec<_> = links.iter().filter(|link| link.blocked.is_some()).collect();
        let worst = blocked.iter().min_by_key(|link| link.longest)?;
        let senders: Vec<_> = blocked.iter().map(|link| &*self.hosts[&link.from]).collect();
        Some(format!(
            "long datagrams from {} do not reach {}: {} bytes pass, {} do not. Lower network.max_datagram on all hosts, or raise the MTU between them",
            senders.join(", "),
            self.hosts[&self.node],
            worst.longest,
            worst.blocked?
        ))
    }
}
