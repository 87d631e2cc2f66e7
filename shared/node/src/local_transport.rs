//! Sets up memory transports between the nodes of one host, which bypass the network stack. Nodes in the same
//! process exchange datagrams in memory. Separate processes use shared memory if `network.shared_memory` is
//! set, and fall back to the network if it is unavailable.

use crate::{Configuration, NodeEntry};
use bus::shared_memory::{self, SharedMemoryConfig};
use bus::{GroupTransport, in_process};
use cluster::Role;
use std::fs;
use std::net::SocketAddrV4;
use std::os::unix::fs::MetadataExt;

/// A multicast group that only sequencers, engines, loggers and gateways use.
struct CoreGroup {
    address: SocketAddrV4,
    sender: Role,
    /// The roles that subscribe to the group, with one socket per node.
    receivers: &'static [Role],
}

impl CoreGroup {
    /// Whether `node` subscribes to the group. Of the engines, only those that serve their process count the
    /// loggers' acknowledgements.
    fn is_received_by(&self, node: &NodeEntry, configuration: &Configuration) -> bool {
        self.receivers.contains(&node.role)
            || self.sender == Role::Logger && configuration.is_local_engine(node)
    }
}

fn core_groups(configuration: &Configuration) -> [CoreGroup; 4] {
    let streams = &configuration.streams;
    let group = |address, sender, receivers| CoreGroup { address, sender, receivers };
    [
        group(
            streams.sequenced,
            Role::Sequencer,
            &[Role::Sequencer, Role::Engine, Role::Logger, Role::Gateway],
        ),
        group(streams.events, Role::Engine, &[Role::Logger, Role::Gateway]),
        group(streams.acks, Role::Logger, &[Role::Sequencer, Role::Gateway]),
        group(streams.engines, Role::Engine, &[Role::Engine]),
    ]
}

/// Enables the memory transports for all sockets that this process opens afterwards, wherever they can reach
/// the receivers. `is_here` returns whether a node runs in this process.
pub fn enable(configuration: &Configuration, is_here: impl Fn(&NodeEntry) -> bool) {
    let nodes = &configuration.nodes;
    let groups = core_groups(configuration);
    let receivers =
        |group: &CoreGroup| nodes.iter().filter(|node| group.is_received_by(node, configuration)).count();
    let config = SharedMemoryConfig {
        name: meeting_place(configuration),
        groups: groups.iter().map(|group| (group.address, receivers(group))).collect(),
    };
    let shares_memory = has_neighbours(configuration, &is_here)
        && shared_memory::enable(config)
            .inspect_err(|error| {
                tracing::warn!(
                    "the processes of this host exchange messages through the network, since /dev/shm cannot be used: {error}. Each \
                     process needs 4 MiB there; network.shared_memory = false does without"
                );
            })
            .is_ok();
    if shares_memory || nodes.iter().filter(|node| is_here(node)).count() > 1 {
        let is_internal = |group: &&CoreGroup| {
            let uses =
                |node: &&NodeEntry| node.role == group.sender || group.is_received_by(node, configuration);
            nodes.iter().filter(uses).all(&is_here)
        };
        let internal: Vec<_> = groups.iter().filter(is_internal).map(|group| group.address).collect();
        in_process::enable(&internal);
    }
}

/// Whether other processes on this host run core nodes, and the configuration allows reaching them through
/// shared memory.
fn has_neighbours(configuration: &Configuration, is_here: &impl Fn(&NodeEntry) -> bool) -> bool {
    let network = &configuration.network;
    let is_core = |node: &&NodeEntry| {
        matches!(node.role, Role::Sequencer | Role::Engine | Role::Logger | Role::Gateway | Role::Supervisor)
    };
    let (here, elsewhere): (Vec<_>, Vec<_>) =
        configuration.nodes.iter().filter(is_core).partition(|node| is_here(node));
    network.shared_memory
        && network.loopback
        && network.carrier == GroupTransport::Multicast
        && here.iter().any(|node| elsewhere.iter().any(|other| other.address.ip() == node.address.ip()))
}

/// The name under which processes find each other's shared memory. Two processes get the same name only if
/// they could also reach each other over the network, that is, if they have the same cluster, key and network
/// namespace.
fn meeting_place(configuration: &Configuration) -> String {
    let namespace = fs::metadata("/proc/self/ns/net").map_or(0, |metadata| metadata.ino());
    let (cluster, group) = (configuration.cluster_id(), configuration.streams.sequenced);
    let key = configuration.network.key.map_or(0, |key| key.fingerprint());
    format!("{namespace}-{cluster:016x}-{}-{}-{key:016x}", group.ip(), group.port())
}
