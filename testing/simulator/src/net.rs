//! The network: datagrams take time, are lost, duplicated and reordered, and links are cut.

use crate::random::Random;
use bus::{Bundling, SendOutcome, Verdict};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::rc::Rc;
use twox_hash::XxHash3_64;
use wire::Nanos;

/// The longest datagram that a link carries.
pub const MTU: usize = 1_472;
/// The first port for sockets without one of their own.
const FIRST_FREE_PORT: u16 = 40_000;

/// Delays and faults of every link. Shares are per mille.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quality {
    /// The shortest delay.
    pub delay: Nanos,
    /// Added to each delay, with a long tail.
    pub jitter: Nanos,
    /// Lost datagrams.
    pub loss: u32,
    /// Duplicated datagrams.
    pub duplicate: u32,
    /// Lost heartbeats of the hot engine.
    pub heartbeat_loss: u32,
    /// Datagrams that are delayed until others overtake them.
    pub late: u32,
    /// The longest such delay.
    pub max_lateness: Nanos,
    /// Datagrams that the sender's own system refuses because its buffer is full.
    pub refuse: u32,
    /// The most datagrams that wait in a socket.
    pub queue: usize,
}

/// What a cut link stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Channel {
    /// Datagrams, while connections work.
    Udp,
    /// The connections between supervisors alone.
    Raft,
    /// Everything.
    All,
}

/// Counts of datagrams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Sent.
    pub sent: u64,
    /// Received by a socket.
    pub delivered: u64,
    /// Lost by a link.
    pub lost: u64,
    /// Stopped by a cut link.
    pub cut: u64,
    /// Lost because a socket's queue was full.
    pub overflowed: u64,
}

/// A host, by its index.
pub type HostId = usize;
/// A socket. Numbers are not used again.
pub type SocketId = usize;
/// A thread of a process, which reads sockets.
pub type ReaderId = usize;

/// The network as its hosts share it.
pub type SharedNetwork = Rc<RefCell<Network>>;

/// A datagram as a process has received it. Its nodes borrow the same bytes, and share the result of checking them.
#[derive(Debug)]
pub struct Datagram {
    /// Its sender.
    pub from: SocketAddr,
    /// Its bytes.
    pub bytes: Rc<[u8]>,
    /// Whether they are damaged, once a node has checked that.
    pub verdict: Verdict,
}

#[derive(Debug)]
struct Endpoint {
    host: HostId,
    reader: ReaderId,
    address: SocketAddr,
    queue: VecDeque<Rc<Datagram>>,
    /// Whether a datagram wakes the reader.
    waking: bool,
    /// Whether the reader has polled the socket and not yet read everything.
    polled: bool,
}

impl Endpoint {
    /// Whether the reader notices waiting datagrams.
    fn is_due(&self) -> bool {
        self.waking || self.polled
    }
}

/// Ordered by arrival, then by sending.
#[derive(Debug)]
struct InFlight {
    at: Nanos,
    order: u64,
    to: SocketId,
    datagram: Rc<Datagram>,
}

impl PartialEq for InFlight {
    fn eq(&self, other: &Self) -> bool {
        self.order == other.order
    }
}

impl Eq for InFlight {}

impl PartialOrd for InFlight {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for InFlight {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.order).cmp(&(other.at, other.order))
    }
}

/// When the copies of a datagram reach a process.
type Arrivals = [Option<(Nanos, Rc<Datagram>)>; 2];

/// The network.
#[derive(Debug)]
pub struct Network {
    /// The true time.
    pub now: Nanos,
    /// The present delays and faults.
    pub quality: Quality,
    /// Counts of datagrams so far.
    pub tally: Tally,
    random: Random,
    hosts: usize,
    /// The process of each host's node. Its nodes have one socket for a group, and lose nothing of what they send to each other.
    pub processes: Vec<usize>,
    /// The processes and groups with datagrams that others may join, see [`Network::send_bundled`].
    carriers: Vec<(usize, SocketAddr)>,
    /// Whether a link is cut, from a host (row) to a host (column).
    cut: Vec<bool>,
    /// The same for the supervisors' connections alone.
    raft_cut: Vec<bool>,
    /// The longest datagram that each link carries.
    longest: Vec<usize>,
    /// Added to the delay of each datagram between two processes.
    pub distance: Nanos,
    endpoints: Vec<Option<Endpoint>>,
    by_address: HashMap<SocketAddr, Vec<SocketId>, FxBuildHasher>,
    scheduled: BinaryHeap<Reverse<InFlight>>,
    /// Memory for the arrivals of one datagram, by process.
    arrivals: Vec<(usize, Arrivals)>,
    order: u64,
    next_port: u16,
    /// Datagrams to this address are lost according to `heartbeat_loss` too.
    pub lossy_group: Option<SocketAddr>,
    /// Datagrams to this address are recorded.
    recorded_address: Option<SocketAddr>,
    recorded: Vec<(HostId, Rc<[u8]>)>,
    /// A hash over everything that was sent, and when.
    fingerprint: u64,
}

impl Network {
    /// A network of so many hosts without cut links.
    #[must_use]
    pub fn new(hosts: usize, quality: Quality, random: Random) -> Self {
        Self {
            now: Nanos(0),
            quality,
            tally: Tally::default(),
            random,
            hosts,
            processes: (0..hosts).collect(),
            carriers: Vec::new(),
            cut: vec![false; hosts * hosts],
            raft_cut: vec![false; hosts * hosts],
            longest: vec![MTU; hosts * hosts],
            distance: Nanos(0),
            endpoints: Vec::new(),
            by_address: HashMap::default(),
            scheduled: BinaryHeap::new(),
            arrivals: Vec::new(),
            order: 0,
            next_port: FIRST_FREE_PORT,
            lossy_group: None,
            recorded_address: None,
            recorded: Vec::new(),
            fingerprint: 0,
        }
    }

    /// Opens a socket for a reader: at its host's address (port 0: any), or in a multicast group.
    pub fn open(&mut self, host: HostId, reader: ReaderId, address: SocketAddrV4) -> SocketId {
        let port = match address.port() {
            0 => {
                self.next_port = self.next_port.checked_add(1).unwrap_or(FIRST_FREE_PORT);
                self.next_port
            }
            port => port,
        };
        let address = SocketAddr::V4(SocketAddrV4::new(*address.ip(), port));
        let id = self.endpoints.len();
        let queue = VecDeque::new();
        let endpoint = Endpoint { host, reader, address, queue, waking: true, polled: false };
        self.endpoints.push(Some(endpoint));
        let here = self.by_address.entry(address).or_default();
        assert!(here.is_empty() || address.ip().is_multicast(), "{address} is bound twice");
        here.push(id);
        id
    }

    /// Closes a socket. Datagrams that wait in it are lost.
    pub fn close(&mut self, socket: SocketId) {
        if let Some(endpoint) = self.endpoints[socket].take()
            && let Some(here) = self.by_address.get_mut(&endpoint.address)
        {
            here.retain(|other| *other != socket);
        }
    }

    /// The address of a socket.
    #[must_use]
    pub fn address(&self, socket: SocketId) -> SocketAddr {
        let nowhere = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
        self.endpoints[socket].as_ref().map_or(nowhere, |endpoint| endpoint.address)
    }

    /// Takes the next datagrams out of a socket, at most a batch.
    pub fn take(&mut self, socket: SocketId, most: usize, into: &mut Vec<Rc<Datagram>>) {
        if let Some(endpoint) = &mut self.endpoints[socket] {
            if !endpoint.is_due() {
                return;
            }
            let count = endpoint.queue.len().min(most);
            into.extend(endpoint.queue.drain(..count));
            if endpoint.queue.is_empty() {
                endpoint.polled = false;
            }
        }
    }

    /// Sets whether datagrams wake the socket's reader.
    pub fn set_waking(&mut self, socket: SocketId, waking: bool) {
        if let Some(endpoint) = &mut self.endpoints[socket] {
            endpoint.waking = waking;
        }
    }

    /// Whether a datagram waits that the reader notices.
    #[must_use]
    pub fn is_readable(&self, socket: SocketId) -> bool {
        self.endpoints[socket]
            .as_ref()
            .is_some_and(|endpoint| endpoint.is_due() && !endpoint.queue.is_empty())
    }

    /// Handles that the reader polls a socket that does not wake it.
    pub fn handle_poll(&mut self, socket: SocketId) {
        if let Some(endpoint) = &mut self.endpoints[socket] {
            endpoint.polled = true;
        }
    }

    /// Sends a datagram.
    ///
    /// # Errors
    /// If the datagram is longer than [`MTU`].
    pub fn send(&mut self, socket: SocketId, to: SocketAddr, bytes: &[u8]) -> io::Result<SendOutcome> {
        self.send_via(socket, (to, to), bytes)
    }

    /// The same with bundling. A datagram that joins those of another group reaches other processes in that group. Each is lost or delayed
    /// by itself, which includes all that can happen to a bundle.
    ///
    /// # Errors
    /// As there.
    pub fn send_bundled(
        &mut self,
        socket: SocketId,
        to: SocketAddr,
        bytes: &[u8],
        bundling: Bundling,
    ) -> io::Result<SendOutcome> {
        let Some(endpoint) = &self.endpoints[socket] else { return Ok(SendOutcome::Lost) };
        let process = self.processes[endpoint.host];
        let via = match bundling {
            Bundling::Wait { .. } if !self.carriers.contains(&(process, to)) => {
                self.carriers.push((process, to));
                to
            }
            Bundling::Join(carrier) if self.carriers.contains(&(process, carrier)) => {
                self.carriers.retain(|other| *other != (process, carrier));
                crate::trace::count("acknowledgement sent with frames");
                carrier
            }
            _ => to,
        };
        self.send_via(socket, (to, via), bytes)
    }

    /// Sends to the sockets at `to` in the sender's process, and to those at `via` in the others.
    fn send_via(
        &mut self,
        socket: SocketId,
        (to, via): (SocketAddr, SocketAddr),
        bytes: &[u8],
    ) -> io::Result<SendOutcome> {
        if bytes.len() > MTU {
            let text =
                format!("{} bytes to {to} are more than the interface takes in one datagram", bytes.len());
            return Err(io::Error::other(text));
        }
        let Some(endpoint) = &self.endpoints[socket] else { return Ok(SendOutcome::Lost) };
        let (host, from) = (endpoint.host, endpoint.address);
        if self.random.per_mille(self.quality.refuse) {
            return Ok(SendOutcome::WouldBlock);
        }
        self.tally.sent += 1;
        if bus::Verdict::default().unpacked(bytes).is_some_and(|unpacked| unpacked != bytes) {
            crate::trace::count("packed datagram sent");
        }
        self.fingerprint = XxHash3_64::oneshot_with_seed(self.fingerprint ^ self.now.0, bytes);
        let bytes: Rc<[u8]> = bytes.into();
        if self.recorded_address == Some(to) {
            self.recorded.push((host, Rc::clone(&bytes)));
        }
        let count = |address| self.by_address.get(&address).map_or(0, Vec::len);
        let (readers, carried) = (count(to), if via == to { 0 } else { count(via) });
        let lossy_group = self.lossy_group == Some(to);
        let mut arrivals = std::mem::take(&mut self.arrivals);
        for (address, at) in (0..readers).map(|at| (to, at)).chain((0..carried).map(|at| (via, at))) {
            let reader = self.by_address[&address][at];
            if lossy_group && self.random.per_mille(self.quality.heartbeat_loss) {
                self.tally.lost += 1;
                continue;
            }
            let Some(receiver) = self.endpoints[reader].as_ref().map(|endpoint| endpoint.host) else {
                continue;
            };
            if address != if self.processes[receiver] == self.processes[host] { to } else { via } {
                continue;
            }
            if self.is_cut(host, receiver) || bytes.len() > self.longest[host * self.hosts + receiver] {
                self.tally.cut += 1;
                continue;
            }
            let process = self.processes[receiver];
            if arrivals.iter().all(|(known, _)| *known != process) {
                let copies = self.draw_arrivals(self.processes[host], process, (from, to), &bytes);
                arrivals.push((process, copies));
            }
            let copies =
                arrivals.iter().filter(|(known, _)| *known == process).flat_map(|(_, copies)| copies);
            for (at, datagram) in copies.flatten() {
                self.order += 1;
                let scheduled =
                    InFlight { at: *at, order: self.order, to: reader, datagram: Rc::clone(datagram) };
                self.scheduled.push(Reverse(scheduled));
            }
        }
        arrivals.clear();
        self.arrivals = arrivals;
        Ok(SendOutcome::Sent)
    }

    /// Decides when a datagram reaches a process, and how often.
    fn draw_arrivals(
        &mut self,
        sender: usize,
        process: usize,
        (from, to): (SocketAddr, SocketAddr),
        bytes: &Rc<[u8]>,
    ) -> Arrivals {
        let Quality { delay, jitter, loss, duplicate, late, max_lateness, .. } = self.quality;
        let (random, mut bytes) = (&mut self.random, Rc::clone(bytes));
        // A process loses no datagrams to itself, but they may be late.
        let local = sender == process;
        if !local && random.per_mille(loss) {
            self.tally.lost += 1;
            let is_shared = self.processes.iter().filter(|other| **other == process).count() > 1;
            if !(is_shared && to.ip().is_multicast() && random.per_mille(500)) {
                return [None, None];
            }
            // Only the first node that reads it finds the damage by itself.
            crate::trace::count("damaged datagram shared in a process");
            let mut damaged = bytes.to_vec();
            damaged.iter_mut().rev().take(1).for_each(|last| *last ^= 1);
            bytes = damaged.into();
        }
        let delay = if local { delay } else { delay.saturating_add(self.distance) };
        let is_duplicated = !local && random.per_mille(duplicate);
        [true, is_duplicated].map(|arrives| {
            arrives.then(|| {
                let mut takes = delay.0 + random.tailed(jitter).0;
                if random.per_mille(late) {
                    takes += random.below(max_lateness.0);
                }
                let datagram = Datagram { from, bytes: Rc::clone(&bytes), verdict: Verdict::default() };
                (Nanos(self.now.0 + takes), Rc::new(datagram))
            })
        })
    }

    /// When the next datagram arrives.
    #[must_use]
    pub fn next_arrival(&self) -> Option<Nanos> {
        self.scheduled.peek().map(|Reverse(next)| next.at)
    }

    /// Delivers the next datagram. Returns the reader to wake, if there is one.
    pub fn arrive(&mut self) -> Option<ReaderId> {
        let Reverse(next) = self.scheduled.pop()?;
        self.now = self.now.max(next.at);
        let endpoint = self.endpoints[next.to].as_mut()?;
        if endpoint.queue.len() >= self.quality.queue {
            self.tally.overflowed += 1;
            return None;
        }
        self.tally.delivered += 1;
        endpoint.queue.push_back(next.datagram);
        endpoint.waking.then_some(endpoint.reader)
    }

    /// A hash over everything that was sent, and when: equal runs have equal ones.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        self.fingerprint
    }

    /// Cuts or repairs a link, in one direction.
    pub fn set_cut(&mut self, from: HostId, to: HostId, cut: bool) {
        self.cut[from * self.hosts + to] = cut && from != to;
    }

    /// Whether a link is cut, in one direction.
    #[must_use]
    pub fn is_cut(&self, from: HostId, to: HostId) -> bool {
        self.cut[from * self.hosts + to]
    }

    /// Cuts one channel of a link, in one direction.
    pub fn cut_channel(&mut self, from: HostId, to: HostId, channel: Channel) {
        match channel {
            Channel::Udp => self.limit_length(from, to, 0),
            Channel::Raft => self.raft_cut[from * self.hosts + to] = true,
            Channel::All => self.set_cut(from, to, true),
        }
    }

    /// Makes a link lose longer datagrams, in one direction.
    pub fn limit_length(&mut self, from: HostId, to: HostId, longest: usize) {
        self.longest[from * self.hosts + to] = longest;
    }

    /// Whether one supervisor's messages do not reach another one.
    #[must_use]
    pub fn is_raft_cut(&self, from: HostId, to: HostId) -> bool {
        self.is_cut(from, to) || self.raft_cut[from * self.hosts + to]
    }

    /// Repairs every link.
    pub fn repair_links(&mut self) {
        self.cut.fill(false);
        self.raft_cut.fill(false);
        self.longest.fill(MTU);
        self.distance = Nanos(0);
    }

    /// Records everything sent to this address for [`Network::take_recorded`].
    pub fn record(&mut self, address: SocketAddr) {
        self.recorded_address = Some(address);
    }

    /// What was sent to the recorded address since the last call, and by which host.
    pub fn take_recorded(&mut self) -> Vec<(HostId, Rc<[u8]>)> {
        std::mem::take(&mut self.recorded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 1, 1, 1), 9);

    fn own(host: HostId) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::new(10, 0, 0, host as u8), 7)
    }

    fn read(network: &mut Network, socket: SocketId) -> Vec<Vec<u8>> {
        let mut taken = Vec::new();
        network.take(socket, usize::MAX, &mut taken);
        taken.into_iter().map(|datagram| datagram.bytes.to_vec()).collect()
    }

    fn run(quality: Quality, seed: u64) -> Vec<Vec<u8>> {
        let mut network = Network::new(2, quality, Random::new(seed));
        let (from, to) = (network.open(0, 0, own(0)), network.open(1, 1, own(1)));
        for n in 0..1000_u32 {
            network.send(from, own(1).into(), &n.to_be_bytes()).unwrap();
            network.now = Nanos(network.now.0 + 10);
        }
        while network.next_arrival().is_some() {
            network.arrive();
        }
        read(&mut network, to)
    }

    #[test]
    fn a_multicast_reaches_all_members_of_the_group() {
        let mut network = Network::new(3, Quality { queue: 8, ..Quality::default() }, Random::new(1));
        let sender = network.open(0, 0, own(0));
        let members: Vec<_> = (0..3).map(|host| network.open(host, host, GROUP)).collect();
        network.close(members[2]);
        network.send(sender, GROUP.into(), b"all").unwrap();
        let woken: Vec<_> = (0..2).filter_map(|_| network.arrive()).collect();
        assert_eq!((woken, network.next_arrival()), (vec![0, 1], None));
        assert_eq!(read(&mut network, members[1]), [b"all"]);
    }

    #[test]
    fn the_seed_decides_which_datagrams_are_lost_duplicated_and_reordered() {
        let quality = Quality {
            loss: 100,
            duplicate: 100,
            late: 100,
            max_lateness: Nanos(500),
            queue: 5_000,
            ..Quality::default()
        };
        let got = run(quality, 3);
        assert_eq!(got, run(quality, 3));
        assert_ne!(got, run(quality, 4));
        assert!((900..1_100).contains(&got.len()), "{}", got.len());
        assert!(!got.is_sorted(), "some were overtaken");
        assert!(run(Quality { queue: 5_000, ..Quality::default() }, 3).is_sorted());
    }

    #[test]
    fn full_queues_cut_links_and_long_datagrams_lose_data() {
        assert_eq!(run(Quality { queue: 10, ..Quality::default() }, 1).len(), 10);
        let mut network = Network::new(2, Quality { queue: 8, ..Quality::default() }, Random::new(1));
        let (one, two) = (network.open(0, 0, own(0)), network.open(1, 1, own(1)));
        network.set_cut(0, 1, true);
        network.send(one, own(1).into(), b"lost").unwrap();
        network.send(two, own(0).into(), b"the other way").unwrap();
        assert_eq!((network.arrive(), network.next_arrival(), network.tally.cut), (Some(0), None, 1));
        assert!(network.send(one, own(1).into(), &[0; MTU + 1]).is_err());
    }
}
