//! Opens the cluster's streams and sockets from the configuration. This module determines where each role
//! sends and which nodes serve its retransmit requests.
//!
//! Gateways send commands to a sequencer, which publishes the sequenced stream, and engines publish the event
//! stream. These three streams are numbered, and gaps in them are filled by retransmission. Acknowledgements,
//! heartbeats and control messages are plain datagrams that may be lost.
//!
//! A stream opens muted and without a MoldUDP64 session: a publication sends nothing and a subscription
//! accepts nothing until the node begins the session of an epoch.

use crate::configuration::Durability;
use crate::{Configuration, ControlGroup, NodeEntry, health};
use bus::gap::DEFAULT_MAX_REQUEST;
use bus::{
    Bundling, BusError, DatagramForm, DatagramSocket, Faults, GapConfig, GroupTransport,
    MulticastPublication, MulticastSubscription, Publication, PublicationConfig, PublisherConfig, Retention,
    SendOutcome, Session, Socket, SocketOptions, StreamKind,
};
use cluster::{GatewayInstance, Role};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use wire::Epoch;

/// Sends best-effort datagrams to a multicast group, without sequence numbers or retransmission. The caller
/// must repeat a message that has to arrive.
#[derive(Debug)]
pub struct MulticastSender<S = DatagramSocket> {
    socket: S,
    group: SocketAddr,
    /// See [`MulticastSender::joining`].
    carrier: Option<SocketAddr>,
}

impl<S: Socket> MulticastSender<S> {
    /// Creates a sender to `group` that uses `socket`.
    pub fn new(socket: S, group: SocketAddr) -> Self {
        Self { socket, group, carrier: None }
    }

    /// Lets this sender's datagrams piggyback on traffic to the `carrier` group. If this thread has datagrams
    /// waiting to be sent to that group, they all go out as one ([`Bundling::Join`]).
    #[must_use]
    pub fn joining(self, carrier: SocketAddrV4) -> Self {
        Self { carrier: Some(carrier.into()), ..self }
    }

    /// Sends one datagram to the group.
    ///
    /// # Errors
    /// Only permanent errors are returned, such as a datagram that is too large for the interface.
    pub fn send(&mut self, bytes: &[u8]) -> io::Result<SendOutcome> {
        match self.carrier {
            Some(carrier) => self.socket.send_bundled(bytes, self.group, Bundling::Join(carrier)),
            None => self.socket.send_to(bytes, self.group),
        }
    }

    /// Like `send`, but bundles the message with others from the thread's current cycle into a datagram of up
    /// to `max_len` bytes.
    pub(crate) fn send_with_others(&mut self, bytes: &[u8], max_len: usize) -> io::Result<SendOutcome> {
        self.socket.send_bundled(bytes, self.group, Bundling::Wait { max_len })
    }
}

/// Names the cluster's MoldUDP64 sessions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SessionNames {
    /// The cluster's tag, validated.
    pub tag: [u8; 3],
}

impl SessionNames {
    /// The MoldUDP64 session of a stream in an epoch. Epoch 0 is never granted and means "no session yet".
    ///
    /// # Panics
    /// If the epoch exceeds six base-36 digits, which would take sixty years at one failover per second.
    #[must_use]
    pub fn of(self, stream: StreamKind, epoch: Epoch) -> Session {
        self.numbered(stream, epoch.0)
    }

    /// The MoldUDP64 session in which one incarnation (run) of a gateway sends its commands.
    ///
    /// # Panics
    /// If the incarnation does not fit four base-36 digits.
    #[must_use]
    pub fn of_gateway(self, instance: GatewayInstance) -> Session {
        let number =
            instance.session_number().expect("supervisors would issue the last incarnation after centuries");
        self.numbered(StreamKind::Commands, number)
    }

    fn numbered(self, stream: StreamKind, number: u32) -> Session {
        Session::new(self.tag, stream, number).expect("the tag is validated, and the number fits")
    }
}

impl Configuration {
    /// The address of the interface through which a node sends and receives multicast.
    #[must_use]
    pub fn interface_of(&self, node: &NodeEntry) -> Ipv4Addr {
        self.network.interface.or(self.listen_host(node)).unwrap_or(*node.address.ip())
    }

    /// The options of a node's sockets.
    #[must_use]
    pub fn socket_options(&self, node: &NodeEntry) -> SocketOptions {
        SocketOptions { listen: self.listen_host(node), ..self.options_at(self.interface_of(node)) }
    }

    /// The socket options for a program that is not a node, such as the console. The interface is, in order
    /// of preference: the argument, the configured one, the address that all nodes share, or the one through
    /// which the kernel routes the group.
    #[must_use]
    pub fn console_options(&self, interface: Option<Ipv4Addr>) -> SocketOptions {
        let common_host = || {
            let mut hosts = self.nodes.iter().filter_map(NodeEntry::known_host);
            let common = hosts.next().filter(|first| hosts.all(|host| host == *first));
            common.filter(|host| self.uses_multicast() || host.is_loopback()).unwrap_or(Ipv4Addr::UNSPECIFIED)
        };
        self.options_at(interface.or(self.network.interface).unwrap_or_else(common_host))
    }

    fn options_at(&self, interface: Ipv4Addr) -> SocketOptions {
        SocketOptions {
            interface,
            ttl: self.network.ttl,
            loopback: self.network.loopback,
            receive_buffer: self.network.receive_buffer,
            send_buffer: self.network.send_buffer,
            key: self.network.key,
            listen: None,
            unicast: self.unicast(),
        }
    }

    /// The receivers' settings for reordering and retransmit requests.
    #[must_use]
    pub fn gap(&self) -> GapConfig {
        GapConfig {
            window: self.rings.reorder,
            request_after_ns: self.timing.repair_after.0,
            retry_after_ns: self.timing.repair_retry.0,
            max_request: DEFAULT_MAX_REQUEST,
        }
    }

    /// The faults that are injected into a node's sockets. Each node and socket (`salt`) has its own random
    /// sequence.
    #[must_use]
    pub fn faults_of(&self, node: &NodeEntry, salt: u64) -> Faults {
        Faults {
            drop_per_mille: self.faults.drop,
            duplicate_per_mille: self.faults.duplicate,
            reorder_per_mille: self.faults.reorder,
            seed: self.faults.seed.wrapping_mul(1_000_003).wrapping_add(u64::from(node.id.0) * 16 + salt),
        }
    }

    /// The generator of the cluster's MoldUDP64 session names.
    #[must_use]
    pub fn session_names(&self) -> SessionNames {
        SessionNames { tag: self.tag }
    }

    /// Opens a publication, which stays muted until it begins a session.
    fn publication(
        &self,
        transport: &GroupTransport,
        node: &NodeEntry,
        destination: SocketAddrV4,
        stream: StreamKind,
        ring: usize,
    ) -> Result<MulticastPublication, BusError> {
        let mut publication = MulticastPublication::open(&PublicationConfig {
            transport: transport.clone(),
            destination,
            bind: node.address,
            options: self.socket_options(node),
            publisher: PublisherConfig {
                ring,
                retention: Retention::between_nodes(stream),
                form: DatagramForm::between_nodes(stream),
                max_datagram: self.network.max_datagram,
                heartbeat_ns: self.timing.heartbeat.0,
                ..PublisherConfig::new(self.session_names().of(stream, Epoch(0)))
            },
        })?;
        publication.set_faults(self.faults_of(node, 0));
        publication.set_muted(true);
        Ok(publication)
    }

    /// Opens a sequencer's publication of the sequenced stream.
    pub fn publish_sequenced(&self, node: &NodeEntry) -> Result<MulticastPublication, BusError> {
        let (transport, group) = (&self.network.carrier, self.streams.sequenced);
        let mut publication =
            self.publication(transport, node, group, StreamKind::Sequenced, self.rings.sequenced)?;
        publication.set_bundling(self.bundling_of_frames(node));
        Ok(publication)
    }

    /// Decides whether a sequencer holds its frames back so that a logger's acknowledgement can share their
    /// datagram. It does so only if a logger on the same thread will acknowledge them within the same cycle.
    #[must_use]
    pub fn bundling_of_frames(&self, sequencer: &NodeEntry) -> Option<Bundling> {
        let thread =
            self.process_of(sequencer)?.threads.iter().find(|names| names.contains(&sequencer.name))?;
        let waits = self.nodes_of(Role::Logger).any(|logger| thread.contains(&logger.name))
            && self.log.durability == Durability::Written
            && self.network.carrier == GroupTransport::Multicast;
        waits.then_some(Bundling::Wait { max_len: self.network.max_datagram })
    }

    /// Opens an engine's publication of the event stream.
    pub fn publish_events(&self, node: &NodeEntry) -> Result<MulticastPublication, BusError> {
        let (transport, group) = (&self.network.carrier, self.streams.events);
        self.publication(transport, node, group, StreamKind::Events, self.rings.events)
    }

    /// Opens a gateway's command stream. Commands go to the first configured sequencer until the gateway sets
    /// another destination.
    pub fn publish_commands(&self, node: &NodeEntry) -> Result<MulticastPublication, BusError> {
        let to = self.sequencer().commands.expect("validated: every sequencer has an address for commands");
        // Commands have a single receiver, so they use plain UDP even if Aeron carries the multicast streams.
        self.publication(&GroupTransport::Multicast, node, to, StreamKind::Commands, self.rings.commands)
    }

    /// The socket on which a sequencer receives commands.
    pub fn receive_commands(&self, node: &NodeEntry) -> Result<DatagramSocket, BusError> {
        let address = node.commands.expect("validated: every sequencer has an address for commands");
        let mut socket = DatagramSocket::bind(address, &self.socket_options(node))?;
        socket.set_faults(self.faults_of(node, 2));
        Ok(socket)
    }

    /// Opens the socket on which a logger receives retransmit requests.
    pub fn receive_repair_requests(&self, node: &NodeEntry) -> Result<DatagramSocket, BusError> {
        let mut socket = DatagramSocket::bind(node.address, &self.socket_options(node))?;
        socket.set_faults(self.faults_of(node, 2));
        Ok(socket)
    }

    /// Subscribes to the sequenced stream. Retransmit requests go to the sequencers first, then to the
    /// loggers.
    pub fn follow_sequenced(&self, node: &NodeEntry) -> Result<MulticastSubscription, BusError> {
        let sources = self.nodes_of(Role::Sequencer).chain(self.nodes_of(Role::Logger));
        self.subscription(node, self.streams.sequenced, StreamKind::Sequenced, sources, 4)
    }

    /// Subscribes to the event stream. Retransmit requests go to the engines first, then to the loggers that
    /// keep events.
    pub fn follow_events(&self, node: &NodeEntry) -> Result<MulticastSubscription, BusError> {
        let sources = self.nodes_of(Role::Engine).chain(self.event_loggers());
        self.subscription(node, self.streams.events, StreamKind::Events, sources, 6)
    }

    /// The control group, in which nodes agree on who leads.
    pub fn control_group(&self, node: &NodeEntry) -> Result<ControlGroup, BusError> {
        let receiver = self.join(node, self.streams.control, 8)?;
        let sender = self.multicast_sender(node, self.streams.control)?;
        let group = ControlGroup::new(self.cluster_id(), node.id, receiver, sender, self.timing.lead);
        Ok(group.with_health(health::current()))
    }

    /// Subscribes to the loggers' acknowledgements.
    pub fn follow_acks(&self, node: &NodeEntry) -> Result<DatagramSocket, BusError> {
        self.join(node, self.streams.acks, 10)
    }

    /// Opens a logger's sender for acknowledgements. The logger does not subscribe to the group, because each
    /// local member makes sending more expensive.
    pub fn publish_acks(&self, node: &NodeEntry) -> Result<MulticastSender, BusError> {
        Ok(self.multicast_sender(node, self.streams.acks)?.joining(self.streams.sequenced))
    }

    /// Subscribes a standby engine to the hot engine's heartbeats.
    pub fn follow_heartbeats(&self, node: &NodeEntry) -> Result<DatagramSocket, BusError> {
        self.join(node, self.streams.engines, 12)
    }

    /// Opens an engine's sender for heartbeats.
    pub fn publish_heartbeats(&self, node: &NodeEntry) -> Result<MulticastSender, BusError> {
        self.multicast_sender(node, self.streams.engines)
    }

    /// Opens a best-effort sender from `node` to `group`.
    pub fn multicast_sender(
        &self,
        node: &NodeEntry,
        group: SocketAddrV4,
    ) -> Result<MulticastSender, BusError> {
        let from = SocketAddrV4::new(*node.address.ip(), 0);
        let socket = DatagramSocket::bind(from, &self.socket_options(node))?;
        Ok(MulticastSender::new(socket, SocketAddr::V4(group)))
    }

    fn join(&self, node: &NodeEntry, group: SocketAddrV4, salt: u64) -> Result<DatagramSocket, BusError> {
        let mut socket = DatagramSocket::join(group, &self.socket_options(node))?;
        socket.set_faults(self.faults_of(node, salt));
        Ok(socket)
    }

    fn subscription<'a>(
        &self,
        node: &NodeEntry,
        group: SocketAddrV4,
        stream: StreamKind,
        sources: impl Iterator<Item = &'a NodeEntry>,
        salt: u64,
    ) -> Result<MulticastSubscription, BusError> {
        let repair = sources
            .filter(|other| other.id != node.id)
            .map(|other| self.route(other, other.address))
            .collect();
        let options = self.socket_options(node);
        let session = self.session_names().of(stream, Epoch(0));
        let transport = &self.network.carrier;
        let mut subscription =
            MulticastSubscription::open(transport, group, &options, session, self.gap(), 1, repair)?;
        subscription.set_faults(self.faults_of(node, salt));
        subscription.set_damage_check(wire::prelude::is_damaged);
        Ok(subscription)
    }
}
