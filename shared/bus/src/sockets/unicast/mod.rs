//! Emulates groups on networks without multicast by sending each datagram to every member. The group's
//! address then serves only as an identifier.
//!
//! ```text
//! protocol/directory   the announcements, and the members that follow from them: no I/O
//! discovery            the socket and the thread that exchange announcements
//! fan_out              one system call for all members
//! ```

mod discovery;
mod fan_out;

use crate::directory::MAX_PEERS;
use crate::in_process::lock;
use crate::socket::{BusError, SocketOptions};
use discovery::Discovery;
use seal::Key;
use std::hash::{Hash, Hasher};
use std::net::{SocketAddr, SocketAddrV4};
use std::sync::{Arc, Mutex, Weak};
use wire::NodeId;

pub(crate) use discovery::AnnouncedMembership;
pub(crate) use fan_out::send_to_each;

/// How the processes of a cluster find each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnicastConfig {
    /// The cluster's id. Announcements of other clusters are ignored.
    pub cluster: u64,
    /// The key that authenticates announcements.
    pub key: Option<Key>,
    /// The addresses at which each node's process may be listening for announcements. An address can be an
    /// alias, a placeholder that stands for a host name ([`seal::names`]).
    pub nodes: Vec<(NodeId, SocketAddr)>,
    /// Static members that do not announce themselves, as `(group, member address)` pairs.
    pub fixed_members: Vec<(SocketAddrV4, SocketAddrV4)>,
}

/// A handle on a cluster's multicast emulation. Within a process, equal configurations share one instance.
#[derive(Clone, Copy, Debug)]
pub struct Unicast(&'static Network);

#[derive(Debug)]
struct Network {
    config: UnicastConfig,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// This process's announcement address and the nodes that it runs; `None` in a console.
    served: Option<(SocketAddrV4, Vec<NodeId>)>,
    /// A weak reference, so that a console stops discovery when its last socket closes.
    running: Weak<Discovery>,
    /// Keeps discovery alive in a process that runs nodes, so that its port stays bound while they restart.
    kept: Option<Arc<Discovery>>,
}

static NETWORKS: Mutex<Vec<&'static Network>> = Mutex::new(Vec::new());

impl Unicast {
    /// Returns the shared instance for `config`. Discovery starts lazily, with the first socket that uses it.
    #[must_use]
    pub fn of(config: UnicastConfig) -> Self {
        let mut networks = lock(&NETWORKS);
        let known = networks.iter().copied().find(|network| network.config == config);
        Self(known.unwrap_or_else(|| {
            let network = &*Box::leak(Box::new(Network { config, state: Mutex::default() }));
            networks.push(network);
            network
        }))
    }

    /// Declares that this process runs `nodes` and listens for announcements at `address`. Call it before
    /// opening any socket.
    pub fn serve(self, address: SocketAddrV4, nodes: Vec<NodeId>) {
        lock(&self.0.state).served = Some((address, nodes));
    }

    fn discovery(self, options: &SocketOptions) -> Result<Arc<Discovery>, BusError> {
        let mut state = lock(&self.0.state);
        if let Some(running) = state.running.upgrade() {
            return Ok(running);
        }
        let any_port = SocketAddrV4::new(options.listen.unwrap_or(options.interface), 0);
        let (address, nodes) = state.served.clone().unwrap_or((any_port, Vec::new()));
        let running = Discovery::start(&self.0.config, address, nodes)?;
        state.running = Arc::downgrade(&running);
        state.kept = state.served.is_some().then(|| Arc::clone(&running));
        Ok(running)
    }

    /// Creates a sender's cache of group members. It includes members in this process only if `includes_own`
    /// is set.
    pub(crate) fn members(self, options: &SocketOptions, includes_own: bool) -> Result<Members, BusError> {
        let (discovery, addresses) = (self.discovery(options)?, Vec::with_capacity(MAX_PEERS));
        Ok(Members { discovery, includes_own, listed: None, addresses })
    }

    /// Joins a group and announces the membership. `open` is given the preferred address and whether this
    /// process runs nodes. It returns the opened receiver and the port actually used.
    pub(crate) fn join<T>(
        self,
        group: SocketAddrV4,
        options: &SocketOptions,
        open: impl FnOnce(SocketAddrV4, bool) -> Result<(T, u16), BusError>,
    ) -> Result<(T, AnnouncedMembership), BusError> {
        let discovery = self.discovery(options)?;
        let has_nodes = lock(&self.0.state).served.is_some();
        let (opened, port) = open(SocketAddrV4::new(discovery.host(), group.port()), has_nodes)?;
        Ok((opened, discovery.join(group, port)))
    }
}

impl PartialEq for Unicast {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.0, other.0)
    }
}

impl Eq for Unicast {}

impl Hash for Unicast {
    fn hash<H: Hasher>(&self, state: &mut H) {
        std::ptr::hash(self.0, state);
    }
}

/// A sender's cached list of a group's members. Refreshing it takes a lock only if the membership has
/// changed.
#[derive(Debug)]
pub(crate) struct Members {
    discovery: Arc<Discovery>,
    includes_own: bool,
    /// The group and the directory change count for which `addresses` is valid.
    listed: Option<(SocketAddrV4, u64)>,
    addresses: Vec<SocketAddrV4>,
}

impl Members {
    /// Refreshes the cached members of `group`. Returns whether the list may have changed.
    pub(crate) fn update(&mut self, group: SocketAddrV4) -> bool {
        let present = Some((group, self.discovery.changes()));
        if self.listed == present {
            return false;
        }
        self.listed = present;
        self.addresses.clear();
        self.discovery.list(group, self.includes_own, &mut self.addresses);
        self.addresses.sort_unstable();
        self.addresses.dedup();
        true
    }

    /// The distinct member addresses as of the last update.
    pub(crate) fn addresses(&self) -> &[SocketAddrV4] {
        &self.addresses
    }
}
