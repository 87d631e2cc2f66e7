//! Validates processes that host several nodes, and warns about layouts that reduce fault tolerance.

use super::raw::File;
use super::source::SourceFile;
use super::{Configuration, ConfigurationError, NodeEntry};
use crate::IdleStrategy;
use cluster::Role;
use std::collections::{BTreeMap, BTreeSet};
use toml::Spanned;

/// A process that hosts several nodes. A node that is not listed in any such entry runs in its own process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessEntry {
    /// The process name, which differs from all node names.
    pub name: String,
    /// The names of the nodes on each of its threads.
    pub threads: Vec<Vec<String>>,
}

impl ProcessEntry {
    /// The names of its nodes, in the order of the file.
    pub fn nodes(&self) -> impl Iterator<Item = &str> {
        self.threads.iter().flatten().map(String::as_str)
    }

    /// Whether this process hosts the named node.
    #[must_use]
    pub fn hosts(&self, node: &str) -> bool {
        self.nodes().any(|hosted| hosted == node)
    }
}

/// Validates the `[[process]]` entries.
pub(super) fn processes(
    source: &SourceFile<'_>,
    file: &File,
    nodes: &[NodeEntry],
) -> Result<Vec<ProcessEntry>, ConfigurationError> {
    let mut processes: Vec<ProcessEntry> = Vec::new();
    // The process that hosts a node, by the node's name.
    let mut hosts: BTreeMap<&str, &str> = BTreeMap::new();
    for entry in &file.process {
        let raw = entry.get_ref();
        if let Some(reason) = super::nodes::name_error(&raw.name, "process") {
            return Err(source.error_at(entry, reason));
        }
        let reject =
            |reason: &str| Err(source.error_at(entry, format!("process \"{}\": {reason}", raw.name)));
        if nodes.iter().any(|node| node.name == raw.name) {
            return reject("a node has that name already");
        }
        if processes.iter().any(|other| other.name == raw.name) {
            return reject("another process has that name already");
        }
        let threads: Vec<&[Spanned<String>]> = match (&raw.nodes, &raw.threads) {
            (Some(nodes), None) => vec![nodes],
            (None, Some(threads)) => threads.iter().map(Vec::as_slice).collect(),
            _ => {
                return reject(
                    "it needs either nodes = [\"NODE\", ..], which share one thread, or threads = [[\"NODE\", ..], ..] \
                     with a list for each thread",
                );
            }
        };
        if threads.is_empty() || threads.iter().any(|thread| thread.is_empty()) {
            return reject("each of its threads needs at least one node");
        }
        for name in threads.iter().copied().flatten() {
            let node = name.get_ref().as_str();
            if !nodes.iter().any(|known| known.name == node) {
                let known: Vec<_> = nodes.iter().map(|node| node.name.as_str()).collect();
                let reason = format!(
                    "process \"{}\": no node is called \"{node}\"; the nodes are {}",
                    raw.name,
                    known.join(", ")
                );
                return Err(source.error_at(name, reason));
            }
            if let Some(other) = hosts.insert(node, &raw.name) {
                let reason = format!(
                    "node \"{node}\" is in process \"{other}\" already: a node runs once, in one process"
                );
                return Err(source.error_at(name, reason));
            }
        }
        let names = |thread: &[Spanned<String>]| thread.iter().map(|name| name.get_ref().clone()).collect();
        processes
            .push(ProcessEntry { name: raw.name.clone(), threads: threads.into_iter().map(names).collect() });
    }
    Ok(processes)
}

/// The roles that need a majority of their nodes running. For the other roles, one node is enough.
const MAJORITY_ROLES: [Role; 2] = [Role::Logger, Role::Supervisor];
/// The roles without which no order is executed.
const CORE_ROLES: [Role; 5] = [Role::Sequencer, Role::Engine, Role::Logger, Role::Gateway, Role::Supervisor];

/// The number of its host's CPU cores that a process must have to itself before its nodes may be spread over
/// three threads. That allows one core per thread, and three more for disks, indexes and the network.
const CORES_FOR_THREADS: usize = 6;

impl Configuration {
    /// Assigns a process's nodes to threads, given the number of CPU cores available on its host.
    ///
    /// Nodes listed under `nodes` share one thread by default. With enough cores, the gateways get one thread
    /// and the engines another, since each role accounts for about a third of an order's processing time. The
    /// process is not split if any node is pinned or does not block when idle, because its cores were
    /// budgeted for one thread.
    #[must_use]
    pub fn threads_of(&self, process: &ProcessEntry, cores: usize) -> Vec<Vec<String>> {
        let hosted: Vec<_> = process.nodes().filter_map(|name| self.node(name).ok()).collect();
        let is_neighbour = |node: &&NodeEntry| hosted.iter().any(|own| own.address.ip() == node.address.ip());
        let neighbours =
            self.nodes.iter().filter(is_neighbour).filter(|node| CORE_ROLES.contains(&node.role));
        let processes: BTreeSet<_> = neighbours.map(|node| self.process_name(node)).collect();
        let is_free = self.processes_with_any_threads.contains(&process.name)
            && hosted.iter().all(|node| node.pin.is_empty() && node.idle == IdleStrategy::Block);
        if !is_free || cores / processes.len().max(1) < CORES_FOR_THREADS {
            return process.threads.clone();
        }
        let mut threads = BTreeMap::<_, Vec<_>>::new();
        for node in hosted {
            let thread = [Role::Gateway, Role::Engine].iter().position(|role| *role == node.role);
            threads.entry(thread).or_default().push(node.name.clone());
        }
        threads.into_values().collect()
    }

    /// Looks up a process by name.
    #[must_use]
    pub fn process(&self, name: &str) -> Option<&ProcessEntry> {
        self.processes.iter().find(|process| process.name == name)
    }

    /// The shared process that hosts `node`, or `None` if the node runs in its own.
    #[must_use]
    pub fn process_of(&self, node: &NodeEntry) -> Option<&ProcessEntry> {
        self.processes.iter().find(|process| process.hosts(&node.name))
    }

    /// The name under which a node is started: that of its process, or its own.
    #[must_use]
    pub fn process_name<'a>(&'a self, node: &'a NodeEntry) -> &'a str {
        self.process_of(node).map_or(&node.name, |process| &process.name)
    }

    /// Whether two nodes are in the same failure domain. In a trial cluster on loopback addresses, each
    /// process counts as a separate host.
    #[must_use]
    pub fn share_host(&self, one: &NodeEntry, other: &NodeEntry) -> bool {
        self.process_name(one) == self.process_name(other)
            || one.address.ip() == other.address.ip() && !one.address.ip().is_loopback()
    }

    /// Picks one node per host to probe the links to other hosts: the host's supervisor, or else its first
    /// logger, sequencer, engine or gateway.
    #[must_use]
    pub fn probers(&self) -> Vec<&NodeEntry> {
        let roles = [Role::Supervisor, Role::Logger, Role::Sequencer, Role::Engine, Role::Gateway];
        let mut probers: Vec<&NodeEntry> = Vec::new();
        for node in roles.into_iter().flat_map(|role| self.nodes_of(role)) {
            if !probers.iter().any(|prober| self.share_host(prober, node)) {
                probers.push(node);
            }
        }
        probers
    }

    /// A display label for a node's host: its name or address, or the process name if the node has a loopback
    /// address.
    #[must_use]
    pub fn host_label(&self, node: &NodeEntry) -> String {
        if node.address.ip().is_loopback() { self.process_name(node).to_owned() } else { self.host_of(node) }
    }

    /// The names of all processes, including single-node ones, in the order in which their nodes appear in
    /// the file.
    #[must_use]
    pub fn process_names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = Vec::new();
        for node in &self.nodes {
            let name = self.process_name(node);
            if !names.contains(&name) {
                names.push(name);
            }
        }
        names
    }

    /// Returns warnings about the layout, chiefly about a process that is a single point of failure for a
    /// role that has redundant nodes.
    #[must_use]
    pub fn process_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for process in &self.processes {
            let name = &process.name;
            for role in CORE_ROLES {
                let all = self.nodes_of(role).count();
                let hosted = self.nodes_of(role).filter(|node| process.hosts(&node.name)).count();
                let left = all - hosted;
                let is_enough = if MAJORITY_ROLES.contains(&role) { left > all / 2 } else { left > 0 };
                // Do not warn about a role with a single node, which has no redundancy in any layout.
                if all == 1 || hosted == 0 || is_enough {
                    continue;
                }
                let consequence = match role {
                    Role::Logger => {
                        "while it is down nothing is committed, and with its disk acknowledged requests are lost"
                    }
                    Role::Supervisor => "while it is down no failed sequencer or engine is replaced",
                    _ => "while it is down no request is executed",
                };
                warnings.push(format!(
                    "process \"{name}\" hosts {hosted} of the {all} {role}s: {consequence}; distribute them over more processes"
                ));
            }
            let hosted: Vec<_> = self.nodes.iter().filter(|node| process.hosts(&node.name)).collect();
            let first = hosted.first().map(|node| (node, node.address.ip()));
            let elsewhere = first.and_then(|(_, ip)| hosted.iter().find(|node| node.address.ip() != ip));
            if let (Some((one, _)), Some(other)) = (first, elsewhere) {
                warnings.push(format!(
                    "process \"{name}\" hosts \"{}\" at {} and \"{}\" at {}: both addresses must belong to its host",
                    one.name,
                    one.address.ip(),
                    other.name,
                    other.address.ip()
                ));
            }
        }
        warnings.extend(self.event_journal_warning());
        warnings
    }
}
