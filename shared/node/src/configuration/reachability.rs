//! Settings for clouds and containers, where multicast may be unavailable and a node's bind address may
//! differ from its advertised address.

use super::raw::{File, Transport};
use super::source::SourceFile;
use super::{Configuration, ConfigurationError, NodeEntry};
use bus::{Unicast, UnicastConfig};
use cluster::Role;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use wire::NodeId;

#[derive(Clone, Debug)]
pub(super) struct Reachability {
    has_multicast: bool,
    discovery_port: u16,
    listen: BTreeMap<NodeId, Ipv4Addr>,
    /// Pairs of a market data group and the unicast address of one of its consumers.
    consumers: Vec<(SocketAddrV4, SocketAddrV4)>,
}

pub(super) fn reachability(
    source: &SourceFile<'_>,
    file: &File,
    nodes: &[NodeEntry],
) -> Result<Reachability, ConfigurationError> {
    let network = &file.network;
    let mut found = Reachability {
        has_multicast: matches!(network.transport, Transport::Multicast | Transport::Aeron),
        discovery_port: network.discovery_port,
        listen: BTreeMap::new(),
        consumers: Vec::new(),
    };
    if network.discovery_port < 2 {
        return Err(source.error_in("network", "discovery_port", "discovery_port must be at least 2"));
    }
    for (entry, node) in file.node.iter().zip(nodes) {
        let raw = entry.get_ref();
        let reject = |reason: &str| Err(source.error_at(entry, format!("node \"{}\": {reason}", node.name)));
        if let Some(listen) = raw.listen.or(network.listen) {
            if listen.is_multicast() {
                return reject("listen must be an address of its host, or \"0.0.0.0\" for all of them");
            }
            found.listen.insert(node.id, listen);
        }
        if !raw.consumers.is_empty() && (node.role != Role::Publisher || found.has_multicast) {
            return reject(
                "consumers belongs to publishers, with network.transport = \"unicast\" or \"aeron-unicast\"",
            );
        }
        for group in node.feed.into_iter().chain(node.depth) {
            found
                .consumers
                .extend(raw.consumers.iter().map(|host| (group, SocketAddrV4::new(*host, group.port()))));
        }
        if found.has_multicast {
            continue;
        }
        let Some(port) = network.discovery_port.checked_add(node.id.0) else {
            return reject("network.discovery_port plus its id is above 65535: lower discovery_port");
        };
        let own = SocketAddrV4::new(*node.address.ip(), port);
        if let Some(other) = nodes.iter().find(|other| other.address == own || other.commands == Some(own)) {
            return reject(&format!(
                "network.discovery_port plus its id is port {port}, which node \"{}\" has: choose another discovery_port",
                other.name
            ));
        }
    }
    Ok(found)
}

impl Configuration {
    /// Whether the transport needs multicast.
    #[must_use]
    pub fn uses_multicast(&self) -> bool {
        self.reachability.has_multicast
    }

    /// The base port `network.discovery_port`. A node's discovery port is this plus its id.
    #[must_use]
    pub fn discovery_port(&self) -> u16 {
        self.reachability.discovery_port
    }

    /// The IP address that the node binds instead of its advertised one, if the `listen` setting provides
    /// one.
    #[must_use]
    pub fn listen_host(&self, node: &NodeEntry) -> Option<Ipv4Addr> {
        self.reachability.listen.get(&node.id).copied()
    }

    /// The address to bind for one of a node's advertised addresses. If the advertised IP address is that of
    /// the node's main `address`, and the `listen` setting provides another, that one is used. Otherwise the
    /// address is unchanged.
    #[must_use]
    pub fn listen_address(&self, node: &NodeEntry, address: impl Into<SocketAddr>) -> SocketAddr {
        let address = address.into();
        let host = self.listen_host(node).filter(|_| address.ip() == *node.address.ip());
        host.map_or(address, |host| (host, address.port()).into())
    }

    /// The handle through which multicast groups are emulated with unicast, or `None` if the transport uses
    /// real multicast.
    pub(crate) fn unicast(&self) -> Option<Unicast> {
        (!self.uses_multicast()).then(|| {
            let address = |node: &NodeEntry| (node.id, self.route(node, self.discovery_address(node)));
            Unicast::of(UnicastConfig {
                cluster: self.cluster_id(),
                key: self.network.key,
                nodes: self.nodes.iter().map(address).collect(),
                fixed_members: self.reachability.consumers.clone(),
            })
        })
    }

    fn discovery_address(&self, node: &NodeEntry) -> SocketAddrV4 {
        SocketAddrV4::new(*node.address.ip(), self.discovery_port().saturating_add(node.id.0))
    }

    /// Starts serving unicast discovery for the process that runs `nodes`, on the first node's discovery
    /// port.
    pub(crate) fn serve_discovery(&self, nodes: &[&NodeEntry]) {
        if let (Some(unicast), Some(first)) = (self.unicast(), nodes.first()) {
            let mut address = self.discovery_address(first);
            address.set_ip(self.listen_host(first).unwrap_or(*address.ip()));
            unicast.serve(address, nodes.iter().map(|node| node.id).collect());
        }
    }
}
