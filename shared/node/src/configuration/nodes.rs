//! Validates the `[[node]]` entries: each node by itself, conflicts between nodes, and the number of nodes
//! per role.

use super::address::{NodeAddresses, ipv4_of};
use super::host_names::HostNames;
use super::raw::{self, File};
use super::source::SourceFile;
use super::{Configuration, ConfigurationError, Listeners, NodeEntry, PublisherSettings, web};
use crate::duty_cycle::IdleStrategy;
use crate::process::MAX_PRIORITY;
use cluster::gateway_instance::NODE_LIMIT;
use cluster::{EngineMode, Role};
use std::net::{SocketAddr, SocketAddrV4};
use toml::Spanned;
use wire::NodeId;
use wire::command::MAX_LOGGERS;

/// The maximum number of supervisors. Each additional one slows their decisions.
const MAX_SUPERVISORS: usize = 5;
/// The default and maximum number of levels per side in a publisher's price-level feed.
const DEFAULT_LEVELS: u8 = 5;
const MAX_LEVELS: u8 = 100;

/// Validates all `[[node]]` entries.
pub(super) fn nodes(
    source: &SourceFile<'_>,
    file: &File,
) -> Result<(Vec<NodeEntry>, HostNames), ConfigurationError> {
    let mut nodes: Vec<NodeEntry> = Vec::new();
    let mut names = HostNames::default();
    for entry in &file.node {
        let node = node(source, entry, file, &mut names)?;
        check_groups(source, entry, &file.streams)?;
        for other in &nodes {
            let clash = if other.name == node.name {
                format!("two nodes are called \"{}\"", node.name)
            } else if other.id == node.id {
                format!("nodes \"{}\" and \"{}\" have the same id {}", other.name, node.name, node.id)
            } else if let Some(group) = groups(&node).find(|group| groups(other).any(|other| other == *group))
            {
                let (one, other) = (&other.name, &node.name);
                format!(
                    "nodes \"{one}\" and \"{other}\" publish in the same group {group}: each needs its own"
                )
            } else if let Some(address) = shared_address(other, &node) {
                format!("nodes \"{}\" and \"{}\" have the same address {address}", other.name, node.name)
            } else if node.keys.is_some() && node.keys == other.keys {
                format!(
                    "nodes \"{}\" and \"{}\" have the same keys: each would take their sessions from the other",
                    other.name, node.name
                )
            } else {
                continue;
            };
            return Err(source.error_at(entry, clash));
        }
        nodes.push(node);
    }
    check_names(source, file, &nodes)?;
    check_counts(source, file, &nodes)?;
    let hot = nodes.iter().filter(|node| node.role == Role::Engine && node.mode == EngineMode::Hot).count();
    if hot != 1 {
        return Err(
            source.error_near("mode", format!("exactly one engine must have mode = \"hot\", not {hot}"))
        );
    }
    for (entry, node) in file.node.iter().zip(&nodes) {
        if let Some(reason) = web::admin_error(&node.listeners, file) {
            return Err(source.error_at(entry, format!("node \"{}\": {reason}", node.name)));
        }
    }
    Ok((nodes, names))
}

/// In a multi-host cluster, rejects a host name that resolves to a loopback address here. The other hosts
/// would resolve the name differently.
fn check_names(source: &SourceFile<'_>, file: &File, nodes: &[NodeEntry]) -> Result<(), ConfigurationError> {
    if nodes.iter().filter_map(NodeEntry::known_host).all(|host| host.is_loopback()) {
        return Ok(());
    }
    for (entry, node) in file.node.iter().zip(nodes) {
        let written = &entry.get_ref().address;
        if written.is_name() && node.address.ip().is_loopback() {
            let reason = format!(
                "node \"{}\": address: {written} means {} on this host, which other hosts do not reach: correct the name in /etc/hosts, or write \
                 the number",
                node.name,
                node.address.ip()
            );
            return Err(source.error_at(entry, reason));
        }
    }
    Ok(())
}

/// The multicast groups of a publisher.
fn groups(node: &NodeEntry) -> impl Iterator<Item = SocketAddrV4> {
    node.feed.into_iter().chain(node.depth)
}

/// Checks that a publisher's groups are multicast addresses, and carry no other stream.
fn check_groups(
    source: &SourceFile<'_>,
    entry: &Spanned<raw::Node>,
    streams: &raw::Streams,
) -> Result<(), ConfigurationError> {
    let raw::Streams { sequenced, events, acks, control, engines, status } = streams;
    let streams = [sequenced, events, acks, control, engines, status].map(|group| *group.get_ref());
    let raw::Node { name, feed, depth, .. } = entry.get_ref();
    for group in feed.iter().chain(depth) {
        let reason = if !group.ip().is_multicast() || group.port() == 0 {
            "is not a multicast group: use 224.0.0.0 to 239.255.255.255 and a port"
        } else if streams.contains(group) || feed == depth {
            "carries another stream already: each needs its own"
        } else {
            continue;
        };
        return Err(source.error_at(entry, format!("node \"{name}\": {group} {reason}")));
    }
    Ok(())
}

/// Finds an address that both nodes would bind. Using the same port for UDP and TCP is not a conflict.
fn shared_address(one: &NodeEntry, other: &NodeEntry) -> Option<SocketAddr> {
    let udp = |node: &NodeEntry| {
        [(node.role != Role::Supervisor).then_some(node.address), node.commands]
            .map(|address| address.map(SocketAddr::V4))
    };
    let tcp = |node: &NodeEntry| {
        let mut addresses = tcp_addresses(node);
        // For the metrics and market data listeners, a wildcard address such as `0.0.0.0:9464` is not a
        // conflict, since nodes on different hosts can each bind it.
        for address in &mut addresses[FIRST_LISTENER_INDEX..] {
            address.take_if(|address| address.ip().is_unspecified());
        }
        addresses
    };
    let both = |mine: &[Option<_>], theirs: &[Option<_>]| {
        mine.iter().flatten().find(|address| theirs.contains(&Some(**address))).copied()
    };
    both(&udp(one), &udp(other)).or_else(|| both(&tcp(one), &tcp(other)))
}

/// The index in [`tcp_addresses`] at which the metrics and market data listeners start.
const FIRST_LISTENER_INDEX: usize = 5;

/// All addresses at which a node must accept connections.
fn tcp_addresses(node: &NodeEntry) -> [Option<SocketAddr>; 8] {
    let Listeners { fix, fix_tls, http, api, metrics, .. } = node.listeners;
    let PublisherSettings { market_fix, market_fix_tls, .. } = node.publisher;
    [tcp_address(node.role, node.address), fix, fix_tls, http, api, metrics, market_fix, market_fix_tls]
}

impl Configuration {
    /// The sequencers that accept TCP connections at their `address`, so that other nodes can detect a
    /// process exit by the connection closing.
    ///
    /// A cluster's only sequencer is excluded, since nothing could replace it. So is a sequencer whose port
    /// another node needs for TCP.
    pub fn watched_sequencers(&self) -> impl Iterator<Item = &NodeEntry> {
        let has_several = self.nodes_of(Role::Sequencer).nth(1).is_some();
        let is_taken = |port| {
            let taken = self.nodes.iter().flat_map(tcp_addresses);
            taken.flatten().any(|address| address.port() == port)
        };
        self.nodes_of(Role::Sequencer).filter(move |node| has_several && !is_taken(node.address.port()))
    }
}

/// Returns `address` if nodes of this role accept TCP connections from other nodes there, and `None`
/// otherwise.
fn tcp_address(role: Role, address: SocketAddrV4) -> Option<SocketAddr> {
    matches!(role, Role::Supervisor | Role::Logger | Role::Publisher).then_some(address.into())
}

/// Checks how many nodes of each role there are.
fn check_counts(source: &SourceFile<'_>, file: &File, nodes: &[NodeEntry]) -> Result<(), ConfigurationError> {
    let count = |role| nodes.iter().filter(|node| node.role == role).count();
    for role in [Role::Sequencer, Role::Engine, Role::Logger, Role::Gateway, Role::Supervisor] {
        if count(role) == 0 {
            let reason = format!("there must be at least one node with role = \"{role}\"");
            return Err(source.error_near("[[node]]", reason));
        }
    }
    let at_last = |role, reason| match file.node.iter().rfind(|entry| entry.get_ref().role == role) {
        Some(entry) => source.error_at(entry, reason),
        None => source.error_near("[[node]]", reason),
    };
    for (role, most) in [(Role::Logger, MAX_LOGGERS), (Role::Supervisor, MAX_SUPERVISORS)] {
        let count = count(role);
        if count > most {
            return Err(at_last(role, format!("{count} {role}s are too many: at most {most}")));
        }
        if count.is_multiple_of(2) {
            let reason = format!(
                "an even number of {role}s ({count}) survives no more failures than one less: configure 1, 3 or \
                 another odd number up to {most}"
            );
            return Err(at_last(role, reason));
        }
    }
    Ok(())
}

/// Returns an error message if `name` is not a valid node or process name.
pub(super) fn name_error(name: &str, kind: &str) -> Option<String> {
    let name_fits = |b: u8| b.is_ascii_alphanumeric() || b == b'-' || b == b'_';
    let is_name = !name.is_empty() && name.len() <= 32 && name.bytes().all(name_fits);
    (!is_name).then(|| {
        format!("\"{name}\" is not a name for a {kind}: 1 to 32 letters and digits of ASCII, - or _")
    })
}

fn node(
    source: &SourceFile<'_>,
    entry: &Spanned<raw::Node>,
    file: &File,
    names: &mut HostNames,
) -> Result<NodeEntry, ConfigurationError> {
    let raw = entry.get_ref();
    if let Some(reason) = name_error(&raw.name, "node") {
        return Err(source.error_at(entry, reason));
    }
    let reject = |reason: &str| Err(source.error_at(entry, format!("node \"{}\": {reason}", raw.name)));
    if raw.id == 0 || raw.id >= NODE_LIMIT {
        return reject(&format!("id must be between 1 and {}", NODE_LIMIT - 1));
    }
    let NodeAddresses { address, commands, listeners, publisher } = match names.addresses_of(raw) {
        Ok(addresses) => addresses,
        Err(reason) => return reject(&reason),
    };
    if address.ip().is_multicast() || address.ip().is_unspecified() || address.port() == 0 {
        return reject("address must be this host's own address and a port, as in \"127.0.0.1:31010\"");
    }
    if raw.mode.is_some() != (raw.role == Role::Engine) {
        return reject("mode = \"hot\" or \"warm\" belongs to every engine, and to engines only");
    }
    if raw.commands.is_some() != (raw.role == Role::Sequencer) {
        return reject("commands = \"address:port\" belongs to every sequencer, and to sequencers only");
    }
    if commands.is_some_and(|commands| commands.port() == 0 || commands == address) {
        return reject("commands needs a port of its own, as in \"127.0.0.1:31021\"");
    }
    let clients: Vec<SocketAddr> = listeners.fix.into_iter().chain(listeners.fix_tls).collect();
    if clients.iter().any(|address| address.port() == 0) || matches!(clients[..], [fix, tls] if fix == tls) {
        return reject("fix and fix_tls need a port each, as in \"127.0.0.1:9878\"");
    }
    if clients.is_empty() == (raw.role == Role::Gateway) {
        if file.cluster.application.is_some() {
            return reject("clients = \"address:port\" belongs to every gateway, and to gateways only");
        }
        return reject(
            "fix = \"address:port\" belongs to every gateway, or fix_tls, or both; and to gateways only",
        );
    }
    if raw.role == Role::Relay && file.relay.is_none() {
        return reject("a relay needs a section [relay] that says where the other site is");
    }
    if raw.fix_tls.is_some() && file.fix.tls.is_none() {
        return reject("fix_tls needs a section [fix.tls] with certificate and key");
    }
    if raw.feed.is_some() != (raw.role == Role::Publisher) {
        return reject("feed = \"group:port\" belongs to every publisher, and to publishers only");
    }
    if raw.depth.is_some() && raw.feed.is_none() || raw.levels.is_some() && raw.depth.is_none() {
        return reject("depth = \"group:port\" belongs to publishers only, and levels to those with a depth");
    }
    if raw.levels.is_some_and(|levels| !(1..=MAX_LEVELS).contains(&levels)) {
        return reject(&format!("levels must be between 1 and {MAX_LEVELS}"));
    }
    if let Some(reason) = web::address_error(raw, &listeners, &file.web) {
        return reject(reason);
    }
    if let Some(metrics) = listeners.metrics {
        let Listeners { fix, fix_tls, http, api, .. } = listeners;
        let others = [tcp_address(raw.role, address), fix, fix_tls, http, api];
        if metrics.port() == 0 || others.contains(&listeners.metrics) {
            return reject("metrics needs a port of its own, as in \"127.0.0.1:9464\"");
        }
    }
    if raw.role == Role::Publisher && raw.feed_format.is_none() {
        let reason = format!(
            "node \"{}\": add feed_format = \"wide\", which fits every price and quantity, or \"itch\" for standard ITCH \
             5.0, which needs a band_high for each instrument. A publisher that has run without this key has sent \"itch\"",
            raw.name
        );
        source.defer(source.error_at(entry, reason));
    }
    if let Some(reason) = publisher.error(raw, &[Some(address.into()), listeners.metrics], &file.fix) {
        return reject(reason);
    }
    let priority = raw.priority.unwrap_or(file.threads.priority);
    if priority > MAX_PRIORITY {
        return reject("priority must be between 0 (an ordinary thread) and 99");
    }
    let idle = raw.idle.unwrap_or(file.threads.idle);
    let never_sleeps = matches!(idle, IdleStrategy::Spin | IdleStrategy::Yield);
    if priority > 0 && never_sleeps && raw.pin.is_empty() {
        return reject(
            "threads that never sleep (idle = \"spin\" or \"yield\") and go before all others (priority above 0) need cores of \
             their own: add pin = [..], or configure idle = \"block\"",
        );
    }
    Ok(NodeEntry {
        name: raw.name.clone(),
        id: NodeId(raw.id),
        role: raw.role,
        address,
        mode: raw.mode.unwrap_or(EngineMode::Warm),
        commands,
        listeners,
        fix: ipv4_of(listeners.fix),
        fix_tls: ipv4_of(listeners.fix_tls),
        feed: raw.feed,
        depth: raw.depth,
        levels: raw.levels.unwrap_or(DEFAULT_LEVELS).into(),
        publisher,
        http: ipv4_of(listeners.http),
        api: ipv4_of(listeners.api),
        keys: raw.keys.as_ref().map(|keys| source.resolve(keys)),
        metrics: ipv4_of(listeners.metrics),
        pin: raw.pin.clone(),
        idle,
        priority,
    })
}
