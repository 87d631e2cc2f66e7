//! The control group: the multicast group in which nodes agree on who leads.
//!
//! Every node sends heartbeats there, and reading each of them at once would wake every other node for a
//! message that it hardly needs. So a node reads the group at the interval of the leader's heartbeats, as
//! long as these arrive. Once some are missing, it reads every message at once: what is sent then decides how
//! soon another sequencer leads.

use crate::MulticastSender;
use crate::clock::SystemClock;
use crate::clock_monitor::ClockMonitor;
use crate::health::Health;
use crate::link_monitor::LinkMonitor;
use crate::standstill::Standstill;
use crate::{Configuration, NodeEntry};
use bus::{DatagramSocket, Socket};
use cluster::control::ControlError;
use cluster::links::Probe;
use cluster::{ClockOffset, Envelope, Message, NodeHeartbeat, Role, control};
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::os::fd::RawFd;
use wire::{Epoch, Incarnation, Nanos, NodeId};

/// The most batches of datagrams that are read in one cycle.
const MAX_BATCHES_PER_CYCLE: usize = 4;
/// The most peers of another protocol version that are logged.
const MAX_LOGGED_PEERS: usize = 64;
/// Heartbeats of the leader that are missed before every message is read at once. Supervisors wait for more
/// before they act.
const MAX_MISSED_HEARTBEATS: u64 = 3;

/// A node's connection to the control group.
#[derive(Debug)]
pub struct ControlGroup<S = DatagramSocket> {
    cluster: u64,
    node: NodeId,
    receiver: S,
    sender: MulticastSender<S>,
    /// Datagrams that are no message of this cluster.
    unusable: u64,
    /// Peers of another protocol version that were logged.
    incompatible_peers: BTreeSet<SocketAddr>,
    schedule: ReadSchedule,
    /// The last heartbeat that this node sent.
    own_heartbeat: Option<NodeHeartbeat>,
    /// The last epoch that was granted, and the incarnation of this logger that votes in it.
    granted: Option<(Epoch, Option<Incarnation>)>,
    /// The last heartbeat of another process that runs as this node, and its address.
    duplicate: Option<(SocketAddr, NodeHeartbeat)>,
    /// The health of this process, if the process is this node alone.
    health: Option<&'static Health>,
    /// `None`: the node's clock is taken to be right.
    clock: Option<Box<ClockMonitor>>,
    /// `None`: this node sends no probes.
    links: Option<Box<LinkMonitor>>,
    standstill: Standstill,
}

/// When the group is read.
#[derive(Clone, Copy, Debug, Default)]
struct ReadSchedule {
    /// Time between two heartbeats of the leader.
    interval: Nanos,
    /// When the last heartbeat of a leader with an open epoch arrived.
    leader_heard_at: Option<Nanos>,
    /// Whether this node has sent such a heartbeat itself since the last cycle.
    is_leader: bool,
    /// When the group was read last.
    read_at: Nanos,
}

impl ReadSchedule {
    fn next_read(&self) -> Nanos {
        self.read_at.next_period(self.interval)
    }

    /// Whether the heartbeats of the leader arrive.
    fn has_leader(&self, now: Nanos) -> bool {
        self.leader_heard_at.is_some_and(|at| now.since(at).0 < MAX_MISSED_HEARTBEATS * self.interval.0)
    }
}

/// Whether this is the heartbeat of a leader whose epoch is open.
fn is_leader_heartbeat(message: &Message) -> bool {
    matches!(message, Message::Leader(leading) if leading.open)
}

impl<S: Socket> ControlGroup<S> {
    /// Connects this node. A leader sends a heartbeat every `interval`.
    pub fn new(cluster: u64, node: NodeId, receiver: S, sender: MulticastSender<S>, interval: Nanos) -> Self {
        let schedule = ReadSchedule { interval, ..ReadSchedule::default() };
        Self {
            cluster,
            node,
            receiver,
            sender,
            unusable: 0,
            incompatible_peers: BTreeSet::new(),
            schedule,
            own_heartbeat: None,
            granted: None,
            duplicate: None,
            health: None,
            clock: None,
            links: None,
            standstill: Standstill::default(),
        }
    }

    /// Compares the clock of this node with those of the loggers' hosts.
    #[must_use]
    pub fn with_clock(
        self,
        configuration: &Configuration,
        node: &NodeEntry,
        system: impl SystemClock + Send + 'static,
    ) -> Self {
        Self { clock: Some(Box::new(ClockMonitor::new(configuration, node, Box::new(system)))), ..self }
    }

    /// Probes the links to the other hosts, if that falls to this node.
    #[must_use]
    pub fn with_probes(self, configuration: &Configuration, node: &NodeEntry) -> Self {
        Self { links: LinkMonitor::of(configuration, node).map(Box::new), ..self }
    }

    /// Which hosts' long datagrams do not arrive here, in words for the operator.
    #[must_use]
    pub fn link_problem(&self) -> Option<&str> {
        self.links.as_ref()?.problem.as_deref()
    }

    /// Whether a majority of the loggers' hosts has confirmed the time of [`ControlGroup::adopted_step`].
    #[must_use]
    pub fn is_clock_confirmed(&self) -> bool {
        self.clock.as_ref().is_none_or(|monitor| monitor.clocks.is_confirmed())
    }

    /// What to add to the process's clock for a time stamp.
    #[must_use]
    pub fn adopted_step(&self) -> ClockOffset {
        self.clock.as_ref().map_or(ClockOffset(0), |monitor| monitor.clocks.adopted())
    }

    /// What to add to the process's clock for the best known time, also if this host's clock is wrong.
    #[must_use]
    pub fn cluster_time(&self) -> ClockOffset {
        let majority = self.clock.as_ref().and_then(|monitor| monitor.clocks.majority());
        majority.filter(|_| !self.is_clock_confirmed()).unwrap_or(self.adopted_step())
    }

    /// Whether this node has stood still for most of the last seconds, so that another one had better lead.
    #[must_use]
    pub fn stands_still(&self) -> bool {
        self.standstill.stands_still()
    }

    /// Sends a logger's heartbeat with the clock of its host.
    pub fn send_with_clock(&mut self, now: Nanos, mut heartbeat: NodeHeartbeat) {
        if let Some(monitor) = &mut self.clock {
            heartbeat = heartbeat.with_clock(monitor.system_time(now));
            monitor.clocks.handle_reading(now, self.node, heartbeat.token, heartbeat.clock());
            monitor.update(now, self.health);
        }
        self.send(Message::Heartbeat(heartbeat));
    }

    /// Records in this health whether messages of other nodes arrive, and whether this logger votes.
    #[must_use]
    pub(crate) fn with_health(self, health: &'static Health) -> Self {
        Self { health: Some(health), ..self }
    }

    /// Sends a message to all nodes. It may be lost: the sender repeats what must arrive.
    pub fn send(&mut self, message: Message) {
        self.schedule.is_leader |= is_leader_heartbeat(&message);
        if let Message::Heartbeat(heartbeat) = &message {
            self.own_heartbeat = Some(*heartbeat);
            self.update_vote();
        }
        // Only routine heartbeats wait for a bundle: any other message may be urgent.
        let is_routine = matches!(&message, Message::Heartbeat(heartbeat) if heartbeat.ready);
        let envelope = Envelope { cluster: self.cluster, from: self.node, message };
        match control::encode(&envelope) {
            Ok(bytes) => {
                let sent = if is_routine {
                    self.sender.send_with_others(&bytes, control::MAX_CONTROL_LEN)
                } else {
                    self.sender.send(&bytes)
                };
                if let Err(error) = sent {
                    tracing::debug!(%error, "a control message was not sent");
                }
            }
            Err(error) => tracing::warn!(%error, "a control message could not be encoded"),
        }
    }

    /// Passes on the messages of other nodes that have arrived, each with its sender. Returns the number of
    /// datagrams.
    ///
    /// # Errors
    /// The socket fails, and would fail again.
    pub fn poll(&mut self, now: Nanos, on_message: &mut dyn FnMut(NodeId, Message)) -> io::Result<usize> {
        let granted_before = self.granted;
        if now >= self.schedule.next_read() {
            // This holds for a node that was suspended too: it reads what arrived meanwhile before it judges
            // that another node is silent.
            self.receiver.force_read();
            if self.schedule.leader_heard_at.is_some() {
                // A simulated node has no process.
                let cpu_time = || self.health.map(|_| crate::clock::cpu_time()).unwrap_or_default();
                self.standstill.record(now.since(self.schedule.read_at), self.schedule.interval, cpu_time);
            }
            self.schedule.read_at = now;
        }
        if std::mem::take(&mut self.schedule.is_leader) {
            self.schedule.leader_heard_at = Some(now);
        }
        let Self {
            cluster,
            node,
            receiver,
            unusable,
            incompatible_peers,
            schedule,
            own_heartbeat,
            granted,
            duplicate,
            clock,
            links,
            ..
        } = self;
        let (mut work, mut peer_heard, mut has_readings) = (0, false, false);
        for _ in 0..MAX_BATCHES_PER_CYCLE {
            let received = receiver.recv(&mut |peer, bytes| match control::decode::<Envelope>(bytes) {
                Ok(envelope) if envelope.cluster == *cluster => {
                    if envelope.from != *node {
                        // Node 0 is an operator's console.
                        peer_heard |= envelope.from != NodeId(0);
                        if is_leader_heartbeat(&envelope.message) {
                            schedule.leader_heard_at = Some(now);
                        }
                        if let Message::Granted(grant) = &envelope.message
                            && granted.is_none_or(|(epoch, _)| epoch <= grant.epoch)
                        {
                            *granted = Some((grant.epoch, grant.loggers.incarnation_of(*node)));
                            if let Some(monitor) = clock {
                                monitor.clocks.set_voters(grant.loggers.iter().map(|voter| voter.node));
                            }
                        }
                        if let (Message::Heartbeat(heartbeat), Some(monitor)) =
                            (&envelope.message, &mut *clock)
                            && heartbeat.role == Role::Logger
                        {
                            monitor.clocks.handle_reading(
                                now,
                                envelope.from,
                                heartbeat.token,
                                heartbeat.clock(),
                            );
                            has_readings = true;
                        }
                        on_message(envelope.from, envelope.message);
                    } else if let Message::Heartbeat(heartbeat) = envelope.message
                        && own_heartbeat.is_none_or(|own| own.token != heartbeat.token)
                    {
                        *duplicate = Some((peer, heartbeat));
                    }
                }
                other => {
                    if let Some(probe) = Probe::read(bytes).filter(|probe| probe.cluster == *cluster) {
                        links.iter_mut().for_each(|monitor| monitor.links.handle_probe(now, &probe));
                        return;
                    }
                    *unusable += 1;
                    if let Err(error @ ControlError::Version(_)) = other
                        && incompatible_peers.len() < MAX_LOGGED_PEERS
                        && incompatible_peers.insert(peer)
                    {
                        tracing::warn!(%peer, "cannot read the control messages of a node: {error}");
                    }
                }
            })?;
            work += received;
            if received == 0 {
                break;
            }
        }
        receiver.set_wakeups(!schedule.has_leader(now));
        if peer_heard && let Some(health) = self.health {
            health.record_peer(now);
        }
        let is_granted = self.granted != granted_before;
        if is_granted {
            self.update_vote();
        }
        if let Some(monitor) = self.clock.as_mut().filter(|_| has_readings || is_granted) {
            monitor.update(now, self.health);
        }
        self.send_probes(now);
        Ok(work)
    }

    fn send_probes(&mut self, now: Nanos) {
        let Some(monitor) = &mut self.links else { return };
        let Some(probes) = monitor.links.poll_probes(now) else { return };
        for probe in probes {
            // The receivers report what is missing, whatever the cause.
            if let Err(error) = self.sender.send(&probe.to_bytes()) {
                tracing::debug!(%error, "a probe was not sent");
            }
        }
        monitor.update(now, self.health);
    }

    /// Records in the health of this process whether this logger votes.
    fn update_vote(&self) {
        if let Some(health) = self.health
            && let Some(own) = self.own_heartbeat.filter(|own| own.role == Role::Logger)
            && let Some((_, voting_incarnation)) = self.granted
        {
            health.set_votes(voting_incarnation == Some(own.incarnation));
        }
    }

    /// Whether a message has arrived that must be read at once.
    #[must_use]
    pub fn is_urgent(&self) -> bool {
        self.receiver.may_have_data()
    }

    /// When the group is read next, though no message wakes the node.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.schedule.leader_heard_at.map(|_| self.schedule.next_read())
    }

    /// The last heartbeat of another process that runs as this node, and its address: the node was started
    /// twice. Before this process has sent a heartbeat itself, every one under its name counts.
    #[must_use]
    pub fn duplicate_process(&self) -> Option<(SocketAddr, NodeHeartbeat)> {
        self.duplicate
            .filter(|(_, heartbeat)| self.own_heartbeat.is_none_or(|own| own.token != heartbeat.token))
    }

    /// As [`ControlGroup::duplicate_process`], and forgets the heartbeat, so that each is taken once.
    pub fn take_duplicate_process(&mut self) -> Option<(SocketAddr, NodeHeartbeat)> {
        let duplicate = self.duplicate_process();
        self.duplicate = None;
        duplicate
    }

    /// Datagrams that are no message of this cluster.
    #[must_use]
    pub fn unusable(&self) -> u64 {
        self.unusable
    }

    /// Adds the descriptor to wait for.
    pub fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.receiver.descriptors(out);
    }
}
