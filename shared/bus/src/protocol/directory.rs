//! Group membership discovery for networks without multicast.
//!
//! Each process announces the groups that it has joined, and its receiving port for each. Announcements go to
//! the configured nodes and to every process that it hears from. A console, a new host or a host whose
//! address changed therefore needs no entry in the others' configuration.
//!
//! If two processes run the same node, as when a replaced host comes back, they must hear from each other so
//! that one exits. Neither knows the other's address, so any process that knows both lists them as
//! duplicates.
//!
//! ```text
//! magic (4) | cluster (8) | process (8) | serial (8) | leaves (1) | nodes (1) | memberships (1)
//! each node: its id (2)        each membership: address of the group (4), its port (2), the member's port (2)
//! duplicates (1)               each duplicate: its address (4), its port for announcements (2)
//! ```
//!
//! Integers are big-endian. A member's IP address is the source address of its announcement.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use wire::{Nanos, NodeId};

const MAGIC: [u8; 4] = *b"LSD1";
/// The time between two announcements.
const INTERVAL: Nanos = Nanos::from_millis(500);
/// How many times a change is repeated at `QUICK_INTERVAL`, in case an announcement is lost.
const QUICK_REPEATS: u8 = 3;
pub(crate) const QUICK_INTERVAL: Nanos = Nanos::from_millis(50);
/// A silent peer is evicted after this long. It must be less than the 8 s after which Linux marks a neighbour
/// unreachable: datagrams to that peer would then fill the send buffer and block traffic to the others.
const EVICT_AFTER: Nanos = Nanos(5 * Nanos::SECOND.0);
/// The maximum number of peer processes. Each one adds to the cost of every group send.
pub(crate) const MAX_PEERS: usize = 256;
/// The maximum number of nodes, memberships or duplicates that an announcement lists.
const MAX_LISTED: usize = 64;

/// A group, and the port at which a process receives it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Membership {
    pub(crate) group: SocketAddrV4,
    pub(crate) port: u16,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Announcement {
    cluster: u64,
    /// A random id for the announcing process.
    process: u64,
    /// Increases with each announcement, so that receivers can discard reordered ones.
    serial: u64,
    leaves: bool,
    nodes: Vec<NodeId>,
    memberships: Vec<Membership>,
    /// The addresses of peer processes that claim the same node id as another peer. Listing them lets those
    /// processes find each other, so that one exits.
    duplicates: Vec<SocketAddrV4>,
}

impl Announcement {
    fn encode(&self) -> Vec<u8> {
        let nodes = &self.nodes[..self.nodes.len().min(MAX_LISTED)];
        let memberships = &self.memberships[..self.memberships.len().min(MAX_LISTED)];
        let mut bytes = MAGIC.to_vec();
        bytes.extend([self.cluster, self.process, self.serial].into_iter().flat_map(u64::to_be_bytes));
        bytes.extend([u8::from(self.leaves), nodes.len() as u8, memberships.len() as u8]);
        bytes.extend(nodes.iter().flat_map(|node| node.0.to_be_bytes()));
        for Membership { group, port } in memberships {
            bytes.extend(group.ip().octets());
            bytes.extend([group.port(), *port].into_iter().flat_map(u16::to_be_bytes));
        }
        let duplicates = &self.duplicates[..self.duplicates.len().min(MAX_LISTED)];
        bytes.push(duplicates.len() as u8);
        for address in duplicates {
            bytes.extend(address.ip().octets());
            bytes.extend(address.port().to_be_bytes());
        }
        bytes
    }

    /// Decodes an announcement. Trailing bytes are ignored so that later releases can add fields.
    fn decode(bytes: &[u8]) -> Option<Self> {
        fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
            let (first, after) = rest.split_first_chunk()?;
            *rest = after;
            Some(*first)
        }
        fn take_address(rest: &mut &[u8]) -> Option<SocketAddrV4> {
            Some(SocketAddrV4::new(Ipv4Addr::from(take(rest)?), u16::from_be_bytes(take(rest)?)))
        }
        let rest = &mut bytes.strip_prefix(&MAGIC)?;
        let mut number = || take(rest).map(u64::from_be_bytes);
        let (cluster, process, serial) = (number()?, number()?, number()?);
        let [leaves, nodes, memberships] = take(rest)?;
        if usize::from(nodes.max(memberships)) > MAX_LISTED {
            return None;
        }
        let nodes =
            (0..nodes).map(|_| take(rest).map(u16::from_be_bytes).map(NodeId)).collect::<Option<_>>()?;
        let membership =
            |_| Some(Membership { group: take_address(rest)?, port: u16::from_be_bytes(take(rest)?) });
        let memberships = (0..memberships).map(membership).collect::<Option<_>>()?;
        let [duplicates] = take(rest).filter(|[count]| usize::from(*count) <= MAX_LISTED)?;
        let duplicates = (0..duplicates).map(|_| take_address(rest)).collect::<Option<_>>()?;
        Some(Self { cluster, process, serial, leaves: leaves != 0, nodes, memberships, duplicates })
    }
}

#[derive(Clone, Debug)]
struct Peer {
    last: Announcement,
    heard_at: Nanos,
}

/// One process's view of all group memberships.
#[derive(Clone, Debug)]
pub(crate) struct Directory {
    own: Announcement,
    /// Keyed by the source address of their announcements, so that a restarted process immediately replaces
    /// its predecessor.
    peers: BTreeMap<SocketAddrV4, Peer>,
    due: Nanos,
    quick_repeats: u8,
    changes: u64,
}

impl Directory {
    /// The directory of a process that runs these nodes. `process` is a random number.
    pub(crate) fn new(cluster: u64, process: u64, nodes: Vec<NodeId>) -> Self {
        let own = Announcement {
            cluster,
            process,
            serial: 0,
            leaves: false,
            nodes,
            memberships: Vec::new(),
            duplicates: Vec::new(),
        };
        Self { own, peers: BTreeMap::new(), due: Nanos(0), quick_repeats: QUICK_REPEATS, changes: 0 }
    }

    pub(crate) fn join(&mut self, membership: Membership) {
        self.own.memberships.push(membership);
        self.changes += 1;
        self.announce_at_once();
    }

    pub(crate) fn leave(&mut self, membership: Membership) {
        if let Some(at) = self.own.memberships.iter().position(|own| *own == membership) {
            self.own.memberships.remove(at);
            self.changes += 1;
            self.announce_at_once();
        }
    }

    /// Schedules an immediate announcement that this process is leaving.
    pub(crate) fn close(&mut self) {
        self.own.leaves = true;
        self.announce_at_once();
    }

    fn announce_at_once(&mut self) {
        (self.due, self.quick_repeats) = (Nanos(0), QUICK_REPEATS);
    }

    /// Applies a peer's announcement. Ignores invalid datagrams, other clusters and this process's own
    /// announcements.
    pub(crate) fn handle_datagram(&mut self, now: Nanos, from: SocketAddrV4, bytes: &[u8]) {
        let is_peer = |new: &Announcement| new.cluster == self.own.cluster && new.process != self.own.process;
        let Some(new) = Announcement::decode(bytes).filter(is_peer) else { return };
        let known = self.peers.iter().find(|(_, peer)| peer.last.process == new.process);
        let (is_known, is_same) = match known {
            Some((_, peer)) if peer.last.serial >= new.serial => return,
            Some((at, peer)) => (true, *at == from && peer.last.memberships == new.memberships),
            None => (false, false),
        };
        self.peers.retain(|_, peer| peer.last.process != new.process);
        if new.leaves {
            self.changes += u64::from(is_known);
        } else if self.peers.len() < MAX_PEERS || self.peers.contains_key(&from) {
            self.peers.insert(from, Peer { last: new, heard_at: now });
            self.changes += u64::from(!is_same);
            if !is_known {
                self.announce_at_once();
            }
        }
    }

    /// Evicts silent peers and returns an announcement if one is due. Send it to all [`Directory::peers`],
    /// and to every configured node for which [`Directory::is_found`] is false.
    pub(crate) fn poll_announcement(&mut self, now: Nanos) -> Option<Vec<u8>> {
        let before = self.peers.len();
        self.peers.retain(|_, peer| now.since(peer.heard_at) < EVICT_AFTER);
        self.changes += u64::from(self.peers.len() < before);
        if now < self.due {
            return None;
        }
        self.due = now.saturating_add(if self.quick_repeats > 0 { QUICK_INTERVAL } else { INTERVAL });
        self.quick_repeats = self.quick_repeats.saturating_sub(1);
        self.own.serial += 1;
        let all_nodes = || self.peers.values().flat_map(|peer| &peer.last.nodes);
        let runs_twice = |node: &NodeId| all_nodes().filter(|other| *other == node).count() > 1;
        let duplicates = self.peers.iter().filter(|(_, peer)| peer.last.nodes.iter().any(runs_twice));
        self.own.duplicates = duplicates.map(|(at, _)| *at).collect();
        Some(self.own.encode())
    }

    /// The addresses to announce to: all known peers, plus any processes that a peer reports as running the
    /// same node as another process.
    pub(crate) fn peers(&self) -> impl Iterator<Item = SocketAddrV4> {
        let listed = self.peers.values().flat_map(|peer| &peer.last.duplicates);
        self.peers.keys().chain(listed).copied().collect::<BTreeSet<_>>().into_iter()
    }

    /// Whether `node` runs in this process or in a known peer on `host`.
    pub(crate) fn is_found(&self, node: NodeId, host: Ipv4Addr) -> bool {
        self.own.nodes.contains(&node)
            || self.peers.iter().any(|(at, peer)| *at.ip() == host && peer.last.nodes.contains(&node))
    }

    /// The members of a group in other processes.
    pub(crate) fn members(&self, group: SocketAddrV4) -> impl Iterator<Item = SocketAddrV4> {
        self.peers.iter().flat_map(move |(at, peer)| {
            ports_of(&peer.last, group).map(|port| SocketAddrV4::new(*at.ip(), port))
        })
    }

    /// The ports at which this process receives a group.
    pub(crate) fn own_ports(&self, group: SocketAddrV4) -> impl Iterator<Item = u16> {
        ports_of(&self.own, group)
    }

    /// Increases whenever the members of any group may have changed.
    pub(crate) const fn changes(&self) -> u64 {
        self.changes
    }
}

fn ports_of(announcement: &Announcement, group: SocketAddrV4) -> impl Iterator<Item = u16> {
    announcement.memberships.iter().filter(move |own| own.group == group).map(|own| own.port)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    const GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 1, 1, 1), 31_001);
    /// The first processes run a configured node each. The others are consoles.
    const NODES: u8 = 3;

    fn host(number: u8) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::new(10, 0, 0, number), 31_500)
    }

    fn member(cluster: u64, process: u64, number: u8, port: u16) -> Directory {
        let nodes = (number < NODES).then_some(NodeId(number.into()));
        let mut directory = Directory::new(cluster, process, nodes.into_iter().collect());
        directory.join(Membership { group: GROUP, port });
        directory
    }

    /// Processes that start, are killed and move, in a network that loses, repeats and delays datagrams.
    struct Network {
        random: SmallRng,
        now: Nanos,
        /// The address and the directory of each process that runs, by its number.
        processes: BTreeMap<u8, (SocketAddrV4, Directory)>,
        in_flight: Vec<(SocketAddrV4, SocketAddrV4, Vec<u8>)>,
    }

    impl Network {
        fn change(&mut self) {
            let number = self.random.random_range(0..NODES + 2);
            let at = host(number + 10 * self.random.random_range(0..2));
            if self.random.random_bool(0.3) {
                self.processes.remove(&number);
            } else {
                self.processes
                    .insert(number, (at, member(1, self.random.random(), number, self.random.random())));
            }
        }

        fn step(&mut self, loss: f64) {
            self.now = self.now.saturating_add(QUICK_INTERVAL);
            let nodes =
                self.processes.range(..NODES).map(|(number, (at, _))| (NodeId((*number).into()), *at));
            let nodes: Vec<_> = nodes.collect();
            for (from, directory) in self.processes.values_mut() {
                let Some(bytes) = directory.poll_announcement(self.now) else { continue };
                let missing = nodes.iter().filter(|(node, at)| !directory.is_found(*node, *at.ip()));
                let all = directory.peers().chain(missing.map(|(_, at)| *at));
                self.in_flight.extend(all.map(|to| (*from, to, bytes.clone())));
            }
            for (from, to, bytes) in std::mem::take(&mut self.in_flight) {
                let receiver = self.processes.values_mut().find(|(at, _)| *at == to);
                if let Some((_, directory)) = receiver.filter(|_| !self.random.random_bool(loss)) {
                    let (changes, before) = (directory.changes(), Vec::from_iter(directory.members(GROUP)));
                    directory.handle_datagram(self.now, from, &bytes);
                    assert!(directory.changes() > changes || directory.members(GROUP).eq(before));
                }
                if self.random.random_bool(loss) {
                    self.in_flight.push((from, to, bytes));
                }
            }
        }
    }

    #[test]
    fn after_any_changes_and_losses_each_process_knows_exactly_the_members_that_it_must_reach() {
        for seed in 0..200 {
            let random = SmallRng::seed_from_u64(seed);
            let mut network =
                Network { random, now: Nanos(0), processes: BTreeMap::new(), in_flight: Vec::new() };
            for step in 0..300 {
                if step % 20 == 0 {
                    network.change();
                }
                network.step(0.3);
            }
            (0..(EVICT_AFTER.0 + 2 * INTERVAL.0) / QUICK_INTERVAL.0).for_each(|_| network.step(0.0));
            let receives_at = |(at, directory): &(SocketAddrV4, Directory)| {
                SocketAddrV4::new(*at.ip(), directory.own_ports(GROUP).next().unwrap())
            };
            for (number, (_, directory)) in &network.processes {
                let others = network.processes.iter().filter(|(other, _)| *other != number);
                let all: BTreeSet<_> = others.clone().map(|(_, other)| receives_at(other)).collect();
                // Consoles need not know each other.
                let needed = others.filter(|(other, _)| *number.min(other) < NODES);
                let needed: BTreeSet<_> = needed.map(|(_, other)| receives_at(other)).collect();
                let known: BTreeSet<_> = directory.members(GROUP).collect();
                assert!(
                    needed.is_subset(&known) && known.is_subset(&all),
                    "seed {seed}: {known:?} of {all:?}"
                );
            }
        }
    }

    #[test]
    fn two_processes_of_one_node_find_each_other_through_a_third() {
        // Process 9 also runs node 1, but not at that node's configured address.
        let processes =
            [(0, 0), (1, 1), (9, 1)].map(|(at, node)| (at, (host(at), member(1, at.into(), node, 7))));
        let random = SmallRng::seed_from_u64(1);
        let mut network =
            Network { random, now: Nanos(0), processes: processes.into(), in_flight: Vec::new() };
        (0..2 * INTERVAL.0 / QUICK_INTERVAL.0).for_each(|_| network.step(0.0));
        for (own, other) in [(1, 9), (9, 1)] {
            assert!(network.processes[&own].1.members(GROUP).any(|member| member.ip() == host(other).ip()));
        }
    }

    #[test]
    fn a_process_that_leaves_is_forgotten_at_once_and_another_cluster_is_ignored() {
        let (mut own, mut other, mut stranger) = (member(1, 1, 0, 1), member(1, 2, 1, 2), member(2, 3, 2, 3));
        let mut pass = |from: &mut Directory, number| {
            own.handle_datagram(Nanos(0), host(number), &from.poll_announcement(Nanos(0)).unwrap());
            own.members(GROUP).count()
        };
        assert_eq!((pass(&mut stranger, 2), pass(&mut other, 1)), (0, 1));
        other.close();
        assert_eq!(pass(&mut other, 1), 0);
    }

    #[test]
    fn the_number_of_peers_is_limited() {
        let mut own = member(1, 0, 0, 1);
        for port in 1..1_000 {
            let bytes = member(1, port.into(), NODES, port).poll_announcement(Nanos(0)).unwrap();
            own.handle_datagram(Nanos(0), SocketAddrV4::new(Ipv4Addr::LOCALHOST, port), &bytes);
        }
        assert_eq!(own.peers().count(), MAX_PEERS);
    }

    proptest! {
        #[test]
        fn any_bytes_are_an_announcement_that_is_written_alike_or_none(
            counts in [0..4_u8, 0..4_u8],
            head in any::<[u8; 25]>(),
            rest in prop::collection::vec(any::<u8>(), 0..40),
        ) {
            if let Some(read) = Announcement::decode(&[&MAGIC[..], &head, &counts, &rest].concat()) {
                prop_assert_eq!(Announcement::decode(&read.encode()), Some(read));
            }
        }
    }
}
