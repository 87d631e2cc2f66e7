//! Groups in a network without multicast: a datagram to a group is sent to each of its members. The group's address is only a name then.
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
    /// The key that seals announcements.
    pub key: Option<Key>,
    /// Where the process of each node may receive announcements. An address can be an alias ([`seal::names`]).
    pub nodes: Vec<(NodeId, SocketAddr)>,
    /// Members that announce nothing: a group, and where it is sent.
    pub fixed_members: Vec<(SocketAddrV4, SocketAddrV4)>,
}

/// A cluster's network without multicast. A process has one for each configuration.
#[derive(Clone, Copy, Debug)]
pub struct Unicast(&'static Network);

#[derive(Debug)]
struct Network {
    config: UnicastConfig,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The address for announcements and the nodes of this process; `None` in a console.
    served: Option<(SocketAddrV4, Vec<NodeId>)>,
    /// A console leaves with its last socket.
    running: Weak<Discovery>,
    /// A process with nodes keeps its port while they are restarted.
    kept: Option<Arc<Discovery>>,
}

static NETWORKS: Mutex<Vec<&'static Network>> = Mutex::new(Vec::new());

impl Unicast {
    /// The network with this configuration. Nothing is opened before the first socket that uses it.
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

    /// This process runs these nodes, and receives announcements at this address. Call it before a socket is opened.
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

    /// The members to which a socket with these options sends. Those of this process are among them if `includes_own`.
    pub(crate) fn members(self, options: &SocketOptions, includes_own: bool) -> Result<Members, BusError> {
        let (discovery, addresses) = (self.discovery(options)?, Vec::with_capacity(MAX_PEERS));
        Ok(Members { discovery, includes_own, listed: None, addresses })
    }

    /// Makes this process a member of a group. `open` gets the address at which it should receive the group and whether the process
    /// runs nodes, and returns what it has opened with its port.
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

/// A sender's copy of the members of a group. It takes a lock only after they have changed.
#[derive(Debug)]
pub(crate) struct Members {
    discovery: Arc<Discovery>,
    includes_own: bool,
    /// The group of `addresses`, and the number of changes that they include.
    listed: Option<(SocketAddrV4, u64)>,
    addresses: Vec<SocketAddrV4>,
}

impl Members {
    /// Lists the present members of a group. Returns whether the list may have changed.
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

    /// The members at the last update, each once.
    pub(crate) fn addresses(&self) -> &[SocketAddrV4] {
        &self.addresses
    }
}
