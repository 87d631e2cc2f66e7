//! The ports of a node on the simulated network. The publications and subscriptions are those of the
//! binaries, over simulated sockets.

use crate::clock::SimSystemClock;
use crate::net::{Datagram, HostId, ReaderId, SharedNetwork, SocketId};
use bus::{
    Bundling, DatagramForm, Destination, EventReader, GapConfig, LocalEvents, MulticastPublication,
    MulticastSubscription, Publication, Publisher, PublisherConfig, Receiver, SendOutcome, Socket,
    StreamKind, Transmit, Transport, Verdict,
};
use cluster::Role;
use node::{Configuration, ControlGroup, MulticastSender, NodeEntry, StatusPublisher};
use std::fmt;
use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::fd::RawFd;
use std::rc::Rc;
use wire::Epoch;

/// Datagrams that one call receives, as with `bus::Datagrams`.
const BATCH: usize = 16;

/// The simulated transport.
#[derive(Clone, Copy, Debug)]
pub struct Simulated;

impl Transport for Simulated {
    type Publication = MulticastPublication<SimSocket>;
    type Subscription = MulticastSubscription<SimSocket>;
    type Socket = SimSocket;
}

/// A socket of a simulated host. It closes when its process ends, and loses what it holds.
pub struct SimSocket {
    network: SharedNetwork,
    id: SocketId,
    taken: Vec<Rc<Datagram>>,
}

impl SimSocket {
    /// Opens a socket at the host's own address (port 0: any), or in a multicast group.
    #[must_use]
    pub fn open(network: &SharedNetwork, host: HostId, reader: ReaderId, address: SocketAddrV4) -> Self {
        let id = network.borrow_mut().open(host, reader, address);
        Self { network: Rc::clone(network), id, taken: Vec::new() }
    }
}

impl Drop for SimSocket {
    fn drop(&mut self) {
        // The network is borrowed only if a panic unwinds through it. The run ends then.
        if let Ok(mut network) = self.network.try_borrow_mut() {
            network.close(self.id);
        }
    }
}

impl fmt::Debug for SimSocket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SimSocket").field(&self.id).finish()
    }
}

impl Socket for SimSocket {
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        self.recv_shared(&mut |from, bytes, _| show(from, bytes))
    }

    fn recv_shared(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8], &Verdict)) -> io::Result<usize> {
        self.network.borrow_mut().take(self.id, BATCH, &mut self.taken);
        let count = self.taken.len();
        for datagram in self.taken.drain(..) {
            show(datagram.from, &datagram.bytes, &datagram.verdict);
        }
        Ok(count)
    }

    fn send_to(&mut self, bytes: &[u8], to: SocketAddr) -> io::Result<SendOutcome> {
        self.network.borrow_mut().send(self.id, to, bytes)
    }

    fn send_bundled(
        &mut self,
        bytes: &[u8],
        group: SocketAddr,
        bundling: Bundling,
    ) -> io::Result<SendOutcome> {
        self.network.borrow_mut().send_bundled(self.id, group, bytes, bundling)
    }

    fn send(&mut self, transmit: &Transmit<'_>, group: SocketAddr) -> io::Result<SendOutcome> {
        let to = match transmit.to {
            Destination::Group => group,
            Destination::Peer(peer) => peer,
        };
        for datagram in transmit.datagrams() {
            let sent = self.send_to(datagram, to)?;
            if sent != SendOutcome::Sent {
                return Ok(sent);
            }
        }
        Ok(SendOutcome::Sent)
    }

    fn descriptors(&self, _: &mut Vec<RawFd>) {}

    fn set_wakeups(&mut self, waking: bool) {
        self.network.borrow_mut().set_waking(self.id, waking);
    }

    fn schedule_read(&mut self) {
        self.network.borrow_mut().handle_poll(self.id);
    }

    fn may_have_data(&self) -> bool {
        self.network.borrow().is_readable(self.id)
    }
}

/// Opens the ports of one process, as `node::Configuration` does on a real host.
#[derive(Clone, Copy, Debug)]
pub struct HostNetwork<'a> {
    /// The cluster.
    pub configuration: &'a Configuration,
    /// The host's node.
    pub entry: &'a NodeEntry,
    /// The network of all hosts.
    pub network: &'a SharedNetwork,
    /// The host's clock.
    pub clock: &'a SimSystemClock,
    /// The events of the engine in the node's process.
    pub local_events: &'a LocalEvents,
    /// The host's index in the network.
    pub id: HostId,
    /// The thread that reads the ports.
    pub reader: ReaderId,
    /// Whether the links between hosts are probed. Most runs are over before the probes could show anything.
    pub probes: bool,
}

impl HostNetwork<'_> {
    /// The same host, for another thread of the process.
    #[must_use]
    pub fn for_reader(self, reader: ReaderId) -> Self {
        Self { reader, ..self }
    }

    /// A socket at an address of this host, or in a multicast group.
    #[must_use]
    pub fn socket(&self, address: SocketAddrV4) -> SimSocket {
        SimSocket::open(self.network, self.id, self.reader, address)
    }

    fn any_port(&self) -> SimSocket {
        self.socket(SocketAddrV4::new(*self.entry.address.ip(), 0))
    }

    /// A sender to a multicast group.
    #[must_use]
    pub fn speaker(&self, group: SocketAddrV4) -> MulticastSender<SimSocket> {
        MulticastSender::new(self.any_port(), SocketAddr::V4(group))
    }

    /// The node's port to the control group.
    #[must_use]
    pub fn control(&self) -> ControlGroup<SimSocket> {
        let group = self.configuration.streams.control;
        let receiver = self.socket(group);
        let Configuration { timing, .. } = self.configuration;
        let cluster = self.configuration.cluster_id();
        let control = ControlGroup::new(cluster, self.entry.id, receiver, self.speaker(group), timing.lead)
            .with_clock(self.configuration, self.entry, self.clock.clone());
        if self.probes { control.with_probes(self.configuration, self.entry) } else { control }
    }

    /// The node's status reports.
    #[must_use]
    pub fn beacon(&self) -> StatusPublisher<SimSocket> {
        let Configuration { streams, timing, .. } = self.configuration;
        let process = u32::from(self.entry.id.0);
        let speaker = self.speaker(streams.status);
        StatusPublisher::new(self.configuration.cluster_id(), self.entry.id, process, timing.status, speaker)
    }

    /// A publication. It sends nothing until it begins a session.
    #[must_use]
    pub fn publish(
        &self,
        stream: StreamKind,
        to: SocketAddrV4,
        ring: usize,
    ) -> <Simulated as Transport>::Publication {
        let session = self.configuration.session_names().of(stream, Epoch(0));
        let publisher = Publisher::new(&PublisherConfig {
            ring,
            retention: bus::Retention::between_nodes(stream),
            form: DatagramForm::between_nodes(stream),
            max_datagram: self.configuration.network.max_datagram,
            heartbeat_ns: self.configuration.timing.heartbeat.0,
            ..PublisherConfig::new(session)
        });
        let mut publication =
            MulticastPublication::with_socket(self.socket(self.entry.address), to, publisher);
        publication.set_muted(true);
        if stream == StreamKind::Sequenced {
            publication.set_bundling(self.configuration.bundling_of_frames(self.entry));
        }
        publication
    }

    /// A subscription. It receives nothing until it begins a session.
    #[must_use]
    pub fn follow(
        &self,
        stream: StreamKind,
        group: SocketAddrV4,
        publishers: Role,
    ) -> <Simulated as Transport>::Subscription {
        let session = self.configuration.session_names().of(stream, Epoch(0));
        let gap: GapConfig = self.configuration.gap();
        let has_stream =
            |logger: &&NodeEntry| stream != StreamKind::Events || self.configuration.keeps_events(logger);
        let loggers = self.configuration.nodes_of(Role::Logger).filter(has_stream);
        let sources = self.configuration.nodes_of(publishers).chain(loggers);
        let repair = sources
            .filter(|other| other.id != self.entry.id)
            .map(|other| SocketAddr::V4(other.address))
            .collect();
        let mut subscription = MulticastSubscription::with_sockets(
            self.socket(group),
            self.any_port(),
            Receiver::new(session, 1, gap),
            repair,
        );
        subscription.set_damage_check(wire::prelude::is_damaged);
        subscription
    }

    /// The subscription to the sequenced stream.
    #[must_use]
    pub fn follow_sequenced(&self) -> <Simulated as Transport>::Subscription {
        self.follow(StreamKind::Sequenced, self.configuration.streams.sequenced, Role::Sequencer)
    }

    /// The source of events.
    #[must_use]
    pub fn follow_events(&self) -> EventReader<<Simulated as Transport>::Subscription> {
        let subscription = self.follow(StreamKind::Events, self.configuration.streams.events, Role::Engine);
        self.configuration.event_reader(self.entry, subscription, self.local_events)
    }
}
