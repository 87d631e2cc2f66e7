//! A transport in memory: a datagram is at once in the inbox of every socket at its address. Once warm it
//! allocates nothing, so that the allocations of senders and receivers can be counted.

use bus::{
    Destination, MulticastPublication, MulticastSubscription, SendOutcome, Socket, Transmit, Transport,
};
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::os::fd::RawFd;
use std::rc::Rc;

/// The transport.
#[derive(Debug)]
pub(crate) struct Memory;

impl Transport for Memory {
    type Publication = MulticastPublication<Port>;
    type Subscription = MulticastSubscription<Port>;
    type Socket = Port;
}

/// The address of this number, for groups and for nodes.
pub(crate) const fn at(number: u16) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::LOCALHOST, number)
}

/// The first address of [`Hub::open_any`].
const FIRST_OWN: u16 = 10_000;

#[derive(Debug)]
struct Inbox {
    at: SocketAddr,
    datagrams: VecDeque<(SocketAddr, Vec<u8>)>,
    /// Buffers of datagrams that were read.
    spare: Vec<Vec<u8>>,
    wakes: bool,
}

impl Inbox {
    fn put(&mut self, from: SocketAddr, bytes: &[u8]) {
        let mut datagram = self.spare.pop().unwrap_or_default();
        datagram.clear();
        datagram.extend_from_slice(bytes);
        self.datagrams.push_back((from, datagram));
    }
}

/// All open sockets.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hub(Rc<RefCell<Air>>);

#[derive(Debug, Default)]
struct Air {
    inboxes: BTreeMap<u16, Inbox>,
    /// Per cent of the datagrams that do not reach a socket.
    lose: u64,
    seed: u64,
}

impl Air {
    fn deliver(&mut self, from: SocketAddr, to: SocketAddr, bytes: &[u8]) {
        let Self { inboxes, lose, seed } = self;
        for inbox in inboxes.values_mut().filter(|inbox| inbox.at == to) {
            *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            if (*seed >> 33) % 100 >= *lose {
                inbox.put(from, bytes);
            }
        }
    }
}

impl Hub {
    /// Opens a socket at an address, a group's or a node's own.
    pub(crate) fn open(&self, at: SocketAddrV4) -> Port {
        let inboxes = &mut self.0.borrow_mut().inboxes;
        let id = inboxes.last_key_value().map_or(0, |(id, _)| id + 1);
        inboxes.insert(
            id,
            Inbox { at: SocketAddr::V4(at), datagrams: VecDeque::new(), spare: Vec::new(), wakes: true },
        );
        Port { hub: self.clone(), id, from: SocketAddr::V4(at) }
    }

    /// Opens a socket at an unused address.
    pub(crate) fn open_any(&self) -> Port {
        let next = self.0.borrow().inboxes.last_key_value().map_or(0, |(id, _)| id + 1);
        self.open(at(FIRST_OWN + next))
    }

    /// For each member of a group, in the order of joining, whether a datagram would wake it.
    #[allow(dead_code, reason = "the benchmark shares this file")]
    pub(crate) fn woken_by(&self, group: SocketAddrV4) -> Vec<bool> {
        let air = self.0.borrow();
        air.inboxes.values().filter(|inbox| inbox.at == group.into()).map(|inbox| inbox.wakes).collect()
    }

    /// Loses this share of the datagrams of every stream from here on.
    pub(crate) fn lose(&self, per_cent: u64, seed: u64) {
        let mut air = self.0.borrow_mut();
        (air.lose, air.seed) = (per_cent, seed);
    }

    fn deliver(&self, from: SocketAddr, to: SocketAddr, bytes: &[u8]) {
        self.0.borrow_mut().deliver(from, to, bytes);
    }
}

/// A socket. Its unread datagrams are lost when it is dropped.
#[derive(Debug)]
pub(crate) struct Port {
    hub: Hub,
    id: u16,
    from: SocketAddr,
}

impl Port {
    /// Takes all datagrams.
    pub(crate) fn take(&mut self) -> Vec<(SocketAddr, Vec<u8>)> {
        let mut came = Vec::new();
        self.each(&mut |from, bytes| came.push((from, bytes.to_vec())));
        came
    }

    /// Shows the datagrams that have come so far. The callback may send. Returns how many there were.
    fn each(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> usize {
        let waiting = self.inbox(|inbox| inbox.datagrams.len());
        for _ in 0..waiting {
            let (from, datagram) = self.inbox(|inbox| inbox.datagrams.pop_front()).unwrap();
            show(from, &datagram);
            self.inbox(|inbox| inbox.spare.push(datagram));
        }
        waiting
    }

    fn inbox<R>(&self, act: impl FnOnce(&mut Inbox) -> R) -> R {
        act(self.hub.0.borrow_mut().inboxes.get_mut(&self.id).unwrap())
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        self.hub.0.borrow_mut().inboxes.remove(&self.id);
    }
}

impl Socket for Port {
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        Ok(self.each(show))
    }

    fn send_to(&mut self, bytes: &[u8], to: SocketAddr) -> io::Result<SendOutcome> {
        self.hub.deliver(self.from, to, bytes);
        Ok(SendOutcome::Sent)
    }

    fn send(&mut self, transmit: &Transmit<'_>, group: SocketAddr) -> io::Result<SendOutcome> {
        let to = match transmit.to {
            Destination::Group => group,
            Destination::Peer(peer) => peer,
        };
        transmit.datagrams().for_each(|datagram| self.hub.deliver(self.from, to, datagram));
        Ok(SendOutcome::Sent)
    }

    fn descriptors(&self, _: &mut Vec<RawFd>) {}

    fn set_wakeups(&mut self, enabled: bool) {
        self.inbox(|inbox| inbox.wakes = enabled);
    }
}
