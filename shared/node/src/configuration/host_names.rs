//! The names of the nodes' hosts. A process needs the addresses of its own nodes only: the other names may have none yet, and are
//! looked up again while it runs.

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

/// How often a running process looks the names up.
const LOOK_UP_INTERVAL: Duration = Duration::from_secs(2);

/// Whether this process looks the names up again.
static IS_FOLLOWING: AtomicBool = AtomicBool::new(false);

/// What the names of a file meant when it was read.
#[derive(Clone, Debug, Default)]
pub(super) struct HostNames {
    /// The addresses of each name, or why it has none. A name server that is away is waited for once.
    found: BTreeMap<String, Result<Vec<IpAddr>, String>>,
    /// The name behind an address of a node.
    names: BTreeMap<(NodeId, IpAddr), String>,
}

impl HostNames {
    /// The addresses of a node. A name without one gets its alias.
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
    /// The address of its host; `None` if its name had none when the file was read.
    #[must_use]
    pub fn known_host(&self) -> Option<Ipv4Addr> {
        Some(*self.address.ip()).filter(|host| names::name_of(*host).is_none())
    }
}

impl Configuration {
    /// The host of a node's `address` as it is written: a name or a number.
    #[must_use]
    pub fn host_of(&self, node: &NodeEntry) -> String {
        let host = IpAddr::V4(*node.address.ip());
        self.extensions.host_names.names.get(&(node.id, host)).cloned().unwrap_or_else(|| host.to_string())
    }

    /// Where to send for one of a node's addresses. In a node's process that is an alias if the address was written as a name: see
    /// [`seal::names`].
    #[must_use]
    pub fn route(&self, node: &NodeEntry, address: impl Into<SocketAddr>) -> SocketAddr {
        let address = address.into();
        match self.extensions.host_names.names.get(&(node.id, address.ip())) {
            Some(name) if address.is_ipv4() && IS_FOLLOWING.load(Ordering::Relaxed) => {
                (names::alias(name), address.port()).into()
            }
            _ => address,
        }
    }

    /// For each name of these nodes that had no address when the file was read: the reason and the remedy.
    #[must_use]
    pub fn unresolved_names(&self, nodes: &[&NodeEntry]) -> Vec<String> {
        let HostNames { found, names } = &self.extensions.host_names;
        let used = names.iter().filter(|((id, _), _)| nodes.iter().any(|node| node.id == *id));
        let used: BTreeSet<_> = used.map(|(_, name)| name).collect();
        let remedy = "correct the name, /etc/hosts or the name server, or write the number";
        let describe = |name: &String| {
            let error = found.get(name)?.as_ref().err()?;
            Some(format!("{}: the name \"{name}\" {UNRESOLVED} ({error}): {remedy}", self.path.display()))
        };
        used.into_iter().filter_map(describe).collect()
    }

    /// Follows the addresses of all names from now on, in a process that runs these nodes.
    ///
    /// # Errors
    /// A name at which one of these nodes listens has no address, or the system starts no thread.
    pub fn follow_names(&self, own: &[&NodeEntry]) -> anyhow::Result<()> {
        let bound: Vec<_> = own.iter().copied().filter(|node| self.listen_host(node).is_none()).collect();
        if let Some(reason) = self.unresolved_names(&bound).into_iter().next() {
            anyhow::bail!(reason);
        }
        for reason in self.unresolved_names(&self.nodes.iter().collect::<Vec<_>>()) {
            tracing::warn!("{reason}. It is looked up again while this process runs");
        }
        let found = &self.extensions.host_names.found;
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

/// Takes the result of a look-up, and returns the address if it is a new one. Without exactly one, the last one stays.
fn update(name: &str, found: &[IpAddr]) -> Option<Ipv4Addr> {
    let ipv4: BTreeSet<_> = found.iter().filter(|address| address.is_ipv4()).collect();
    let [&IpAddr::V4(address)] = Vec::from_iter(ipv4)[..] else { return None };
    (names::set_address(names::alias(name), address) != Some(address)).then_some(address)
}
