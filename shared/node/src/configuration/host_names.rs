//! Resolves the host names of nodes. At startup, only the names of a process's own nodes must resolve. Other
//! names may have no address yet, and all are re-resolved periodically while the process runs.

use super::address::{NodeAddresses, UNRESOLVED, look_up};
use super::{Configuration, NodeEntry, raw};
use anyhow::Context;
use seal::names;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use wire::NodeId;

/// How often a running process re-resolves host names.
const LOOK_UP_INTERVAL: Duration = Duration::from_secs(2);

/// Whether this process re-resolves host names in the background.
static IS_FOLLOWING: AtomicBool = AtomicBool::new(false);

/// The results of resolving the file's host names at load time.
#[derive(Clone, Debug, Default)]
pub(super) struct HostNames {
    /// The addresses of each name, or the lookup error. Failures are cached too, so an unreachable DNS server
    /// costs only one timeout per name.
    found: BTreeMap<String, Result<Vec<IpAddr>, String>>,
    /// The host name from which each address of a node was resolved.
    names: BTreeMap<(NodeId, IpAddr), String>,
}

impl HostNames {
    /// Resolves a node's addresses. A name that does not resolve gets its placeholder address
    /// (`names::alias`).
    pub(super) fn addresses_of(&mut self, raw: &raw::Node) -> Result<NodeAddresses, String> {
        let this = RefCell::new(self);
        NodeAddresses::of(raw, &|name| {
            let Self { found, names } = &mut **this.borrow_mut();
            let found = found
                .entry(name.to_owned())
                .or_insert_with(|| look_up(name).map_err(|error| error.to_string()));
            let addresses = found.clone().unwrap_or_else(|_| vec![names::alias(name).into()]);
            names.extend(addresses.iter().map(|address| ((NodeId(raw.id), *address), name.to_owned())));
            Ok(addresses)
        })
    }
}

impl NodeEntry {
    /// The IP address of the node's host, or `None` if its name did not resolve when the file was loaded.
    #[must_use]
    pub fn known_host(&self) -> Option<Ipv4Addr> {
        Some(*self.address.ip()).filter(|host| names::name_of(*host).is_none())
    }
}

impl Configuration {
    /// The host part of a node's `address` as written in the file: a name or an IP address.
    #[must_use]
    pub fn host_of(&self, node: &NodeEntry) -> String {
        self.host_at(node, IpAddr::V4(*node.address.ip()))
    }

    /// One of a node's IP addresses as written in the file: a name, or that address.
    #[must_use]
    pub fn host_at(&self, node: &NodeEntry, host: IpAddr) -> String {
        self.host_names.names.get(&(node.id, host)).cloned().unwrap_or_else(|| host.to_string())
    }

    /// The destination to use when sending to one of a node's addresses. Inside a node process, a host that
    /// was configured by name maps to an alias address, which tracks DNS changes: see [`seal::names`].
    #[must_use]
    pub fn route(&self, node: &NodeEntry, address: impl Into<SocketAddr>) -> SocketAddr {
        let address = address.into();
        match self.host_names.names.get(&(node.id, address.ip())) {
            Some(name) if address.is_ipv4() && IS_FOLLOWING.load(Ordering::Relaxed) => {
                (names::alias(name), address.port()).into()
            }
            _ => address,
        }
    }

    /// Returns a message with the reason and remedy for each host name of `nodes` that did not resolve when
    /// the file was loaded.
    #[must_use]
    pub fn unresolved_names(&self, nodes: &[&NodeEntry]) -> Vec<String> {
        let HostNames { found, names } = &self.host_names;
        let used = names.iter().filter(|((id, _), _)| nodes.iter().any(|node| node.id == *id));
        let used: BTreeSet<_> = used.map(|(_, name)| name).collect();
        let remedy = "correct the name, /etc/hosts or the name server, or write the number";
        let describe = |name: &String| {
            let error = found.get(name)?.as_ref().err()?;
            Some(format!("{}: the name \"{name}\" {UNRESOLVED} ({error}): {remedy}", self.path.display()))
        };
        used.into_iter().filter_map(describe).collect()
    }

    /// Starts re-resolving all host names in the background. `own` lists the nodes that this process runs.
    ///
    /// # Errors
    /// A name that one of these nodes must bind to does not resolve, or the thread cannot be started.
    pub fn follow_names(&self, own: &[&NodeEntry]) -> anyhow::Result<()> {
        let bound: Vec<_> = own.iter().copied().filter(|node| self.listen_host(node).is_none()).collect();
        if let Some(reason) = self.unresolved_names(&bound).into_iter().next() {
            anyhow::bail!(reason);
        }
        for reason in self.unresolved_names(&self.nodes.iter().collect::<Vec<_>>()) {
            tracing::warn!("{reason}. It is looked up again while this process runs");
        }
        let found = &self.host_names.found;
        if found.is_empty() {
            return Ok(());
        }
        for (name, addresses) in found {
            update(name, addresses.as_deref().unwrap_or_default());
        }
        IS_FOLLOWING.store(true, Ordering::Relaxed);
        let all: Vec<_> = found.keys().cloned().collect();
        let follow = move || {
            loop {
                std::thread::park_timeout(LOOK_UP_INTERVAL);
                for name in &all {
                    if let Some(address) = update(name, &look_up(name).unwrap_or_default()) {
                        tracing::warn!("the name \"{name}\" means {address} now");
                    }
                }
            }
        };
        std::thread::Builder::new()
            .name("names".to_owned())
            .spawn(follow)
            .map(drop)
            .context("cannot start the thread that looks up names")
    }
}

/// Records the result of a lookup and returns the address if it changed. The previous address is kept unless
/// the result has exactly one IPv4 address.
fn update(name: &str, found: &[IpAddr]) -> Option<Ipv4Addr> {
    let ipv4: BTreeSet<_> = found.iter().filter(|address| address.is_ipv4()).collect();
    let [&IpAddr::V4(address)] = Vec::from_iter(ipv4)[..] else { return None };
    (names::set_address(names::alias(name), address) != Some(address)).then_some(address)
}
