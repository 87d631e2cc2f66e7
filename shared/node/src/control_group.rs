//! The control group: the multicast group in which nodes agree on who leads.
//!
//! Every node sends heartbeats to the group. If each one were read on arrival, it would wake every other node
//! for a message of little interest. So while the leading sequencer's heartbeats arrive, a node polls the
//! group only once per heartbeat interval. After several are missed, a sequencer has exited, or a later epoch is
//! granted, the node wakes for every message, because their latency determines how quickly the failover completes.

use crate::clock::SystemClock;
use crate::clock_monitor::ClockMonitor;
use crate::exit_watch::ExitWatch;
use crate::health::Health;
use crate::link_monitor::LinkMonitor;
use crate::standstill::Standstill;
use crate::{Configuration, MulticastSender, NodeEntry};
use bus::{DatagramSocket, Socket};
use cluster::control::ControlError;
use cluster::fence::AnnouncedEpochs;
use cluster::links::Probe;
use cluster::{ClockOffset, Envelope, Message, NodeHeartbeat, Role, control};
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::os::fd::RawFd;
use wire::{Epoch, Incarnation, Nanos, NodeId};

/// The maximum number of datagram batches read in one duty cycle.
const MAX_BATCHES_PER_CYCLE: usize = 4;
/// The maximum number of peers for which an incompatible protocol version is logged.
const MAX_LOGGED_PEERS: usize = 64;
/// After this many missed leader heartbeats, the node wakes for every control message. Supervisors wait
/// longer than this before they start a failover.
const MAX_MISSED_HEARTBEATS: u64 = 3;

/// After a sequencer's exit, the node wakes for every control message for this many heartbeat intervals. By then
/// a new leader has taken over, or the missed heartbeats keep the node awake.
const INTERVALS_AWAKE_AFTER_EXIT: u64 = 2 * MAX_MISSED_HEARTBEATS;

/// A node's connection to the control group.
#[derive(Debug)]
pub struct ControlGroup<S = DatagramSocket> {
    cluster: u64,
    node: NodeId,
    receiver: S,
    sender: MulticastSender<S>,
    /// The number of datagrams that were not valid messages of this cluster.
    unusable: u64,
    /// Peers already logged as using another protocol version, so that each is logged only once.
    incompatible_peers: BTreeSet<SocketAddr>,
    schedule: ReadSchedule,
    /// The last heartbeat that this node sent.
    own_heartbeat: Option<NodeHeartbeat>,
    /// The latest epoch that the supervisors have granted. If this node is a voting logger in that epoch,
    /// also the incarnation (voting identity) under which the grant lists it.
    granted: Option<(Epoch, Option<Incarnation>)>,
    /// The source address and latest heartbeat of another process that uses this node's id.
    duplicate: Option<(SocketAddr, NodeHeartbeat)>,
    /// The health record to update. `None` for a simulated node.
    health: Option<&'static Health>,
    /// Compares clocks with other hosts. If `None`, the node's clock is assumed to be correct.
    clock: Option<Box<ClockMonitor>>,
    /// Probes the links to other hosts. `None` if this node does not probe.
    links: Option<Box<LinkMonitor>>,
    /// `None` for a simulated node, and for a console.
    exit_watch: Option<ExitWatch>,
    /// The sequencers whose exit the last poll has noticed.
    exits: Vec<NodeId>,
    standstill: Standstill,
    announced: AnnouncedEpochs,
}

/// Decides when to poll the control group.
#[derive(Clone, Copy, Debug, Default)]
struct ReadSchedule {
    /// Time between two heartbeats of the leader.
    interval: Nanos,
    /// When the last heartbeat arrived from a leading sequencer that has opened its epoch, that is, completed
    /// its takeover.
    leader_heard_at: Option<Nanos>,
    /// The highest epoch that a leading sequencer has opened.
    opened: Epoch,
    /// Whether this node itself has sent a leader heartbeat since the last cycle.
    is_leader: bool,
    /// When the group was read last.
    read_at: Nanos,
    /// Until when every message wakes the node because a sequencer has exited.
    awake_until: Nanos,
}

impl ReadSchedule {
    fn next_read(&self) -> Nanos {
        self.read_at.next_period(self.interval)
    }

    /// Whether a leader heartbeat has arrived recently.
    fn has_leader(&self, now: Nanos) -> bool {
        self.leader_heard_at.is_some_and(|at| now.since(at).0 < MAX_MISSED_HEARTBEATS * self.interval.0)
    }
}

/// If `message` is the heartbeat of a leading sequencer that has opened its epoch, that is, completed its
/// takeover, returns that epoch.
fn opened_epoch(message: &Message) -> Option<Epoch> {
    match message {
        Message::Leader(leading) if leading.open => Some(leading.epoch),
        _ => None,
    }
}

impl<S: Socket> ControlGroup<S> {
    /// Creates a node's connection to the group. `interval` is the leader's heartbeat interval.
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
            exit_watch: None,
            exits: Vec::new(),
            standstill: Standstill::default(),
            announced: AnnouncedEpochs::default(),
        }
    }

    /// Enables comparing this node's clock with those of the loggers' hosts.
    #[must_use]
    pub fn with_clock(
        self,
        configuration: &Configuration,
        node: &NodeEntry,
        system: impl SystemClock + Send + 'static,
    ) -> Self {
        Self { clock: Some(Box::new(ClockMonitor::new(configuration, node, Box::new(system)))), ..self }
    }

    /// Enables probing the links to other hosts, if this node is its host's designated prober.
    #[must_use]
    pub fn with_probes(self, configuration: &Configuration, node: &NodeEntry) -> Self {
        Self { links: LinkMonitor::of(configuration, node).map(Box::new), ..self }
    }

    /// Enables watching the other sequencers' processes. If that fails, the node relies on heartbeats.
    #[must_use]
    pub(crate) fn with_exit_watch(self, configuration: &Configuration, node: &NodeEntry) -> Self {
        let others = configuration.watched_sequencers().filter(|other| other.id != node.id);
        let watch =
            ExitWatch::start(others.map(|other| (other.id, configuration.route(other, other.address))));
        let exit_watch = watch.inspect_err(|error| {
            tracing::warn!(%error, "cannot watch the sequencers, so this node notices their exit only from missed heartbeats: raise the limits on threads and open files");
        });
        Self { exit_watch: exit_watch.ok(), ..self }
    }

    /// The sequencers whose exit the last [`ControlGroup::poll`] has noticed.
    #[must_use]
    pub fn exits(&self) -> &[NodeId] {
        &self.exits
    }

    /// An operator-facing message that names the hosts whose large datagrams do not reach this one, if any.
    #[must_use]
    pub fn link_problem(&self) -> Option<&str> {
        self.links.as_ref()?.problem.as_deref()
    }

    /// Whether a majority of the loggers' hosts has confirmed this node's time, which is the process clock
    /// plus [`ControlGroup::adopted_step`].
    #[must_use]
    pub fn is_clock_confirmed(&self) -> bool {
        self.clock.as_ref().is_none_or(|monitor| monitor.clocks.is_confirmed())
    }

    /// The offset to add to the monotonic process clock when taking a timestamp. It accounts for steps of the
    /// system clock that other hosts have confirmed.
    #[must_use]
    pub fn adopted_step(&self) -> ClockOffset {
        self.clock.as_ref().map_or(ClockOffset(0), |monitor| monitor.clocks.adopted())
    }

    /// The offset to add to the process clock for the best estimate of the true time. If the other hosts have
    /// not confirmed this host's clock, the estimate is the time on which a majority of the loggers' hosts
    /// agree.
    #[must_use]
    pub fn cluster_time(&self) -> ClockOffset {
        let majority = self.clock.as_ref().and_then(|monitor| monitor.clocks.majority());
        majority.filter(|_| !self.is_clock_confirmed()).unwrap_or(self.adopted_step())
    }

    /// Whether this node has been stalled for most of the last few seconds, in which case another node should
    /// lead.
    #[must_use]
    pub fn stands_still(&self) -> bool {
        self.standstill.stands_still()
    }

    /// Sends a logger's heartbeat, including a reading of this host's system clock.
    pub fn send_with_clock(&mut self, now: Nanos, mut heartbeat: NodeHeartbeat) {
        if let Some(monitor) = &mut self.clock {
            heartbeat = heartbeat.with_clock(monitor.system_time(now));
            monitor.clocks.handle_reading(now, self.node, heartbeat.token, heartbeat.clock());
            monitor.update(now, self.health);
        }
        self.send(Message::Heartbeat(heartbeat));
    }

    /// Makes the group record in `health` whether it receives from other nodes and whether this logger votes.
    #[must_use]
    pub(crate) fn with_health(self, health: &'static Health) -> Self {
        Self { health: Some(health), ..self }
    }

    /// Sends a message to all nodes. Delivery is best effort, so the caller must repeat messages that have to
    /// arrive.
    pub fn send(&mut self, message: Message) {
        if let Some(epoch) = opened_epoch(&message) {
            (self.schedule.is_leader, self.schedule.opened) = (true, self.schedule.opened.max(epoch));
        }
        if let Message::Heartbeat(heartbeat) = &message {
            self.own_heartbeat = Some(*heartbeat);
            self.update_vote();
        }
        // Only the routine heartbeat of a ready node may be held back to share a datagram with other
        // messages. Any other message may be urgent.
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

    /// Calls `on_message` with the sender and content of each message received from another node, except for
    /// the [outdated decisions](AnnouncedEpochs) of supervisors. Returns the number of datagrams read.
    ///
    /// # Errors
    /// The socket has failed permanently.
    pub fn poll(&mut self, now: Nanos, on_message: &mut dyn FnMut(NodeId, Message)) -> io::Result<usize> {
        let granted_before = self.granted;
        self.exits.clear();
        self.exit_watch.iter().for_each(|watch| watch.receive(&mut self.exits));
        if !self.exits.is_empty() {
            self.receiver.force_read();
            self.schedule.awake_until =
                now.saturating_add(Nanos(INTERVALS_AWAKE_AFTER_EXIT * self.schedule.interval.0));
        }
        if now >= self.schedule.next_read() {
            // Read the socket even if epoll has not reported data. If this process was suspended, it must see
            // the heartbeats that arrived in the meantime before concluding that another node is silent.
            self.receiver.force_read();
            if self.schedule.leader_heard_at.is_some() {
                // A simulated node has no process, so its CPU time counts as zero.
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
            announced,
            ..
        } = self;
        let (mut work, mut peer_heard, mut has_readings) = (0, false, false);
        for _ in 0..MAX_BATCHES_PER_CYCLE {
            let received = receiver.recv(&mut |peer, bytes| match control::decode::<Envelope>(bytes) {
                Ok(envelope) if envelope.cluster == *cluster => {
                    if envelope.from != *node {
                        // Node id 0 is the operator console, which does not count as a peer.
                        peer_heard |= envelope.from != NodeId(0);
                        if !announced.admit(envelope.from, &envelope.message) {
                            return;
                        }
                        if let Some(epoch) = opened_epoch(&envelope.message) {
                            (schedule.leader_heard_at, schedule.opened) =
                                (Some(now), schedule.opened.max(epoch));
                        }
                        if let Message::Granted(grant) = &envelope.message {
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
        let is_failing_over =
            granted.is_some_and(|(epoch, _)| epoch > schedule.opened) || now < schedule.awake_until;
        receiver.set_wakeups(is_failing_over || !schedule.has_leader(now));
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
            // A failed send needs no handling: the receivers report missing probes, whatever the cause.
            if let Err(error) = self.sender.send(&probe.to_bytes()) {
                tracing::debug!(%error, "a probe was not sent");
            }
        }
        monitor.update(now, self.health);
    }

    /// If this node is a logger, updates its health record with whether it is a voter in the latest granted
    /// epoch.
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
        self.receiver.may_have_data() || self.exit_watch.as_ref().is_some_and(ExitWatch::may_have_exits)
    }

    /// When the next periodic poll is due. The node must wake by then, since routine messages do not wake it.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.schedule.leader_heard_at.map(|_| self.schedule.next_read())
    }

    /// Detects that this node was started twice, and returns the other process's address and latest
    /// heartbeat. Until this process has sent its own heartbeat, any heartbeat with its node id counts as a
    /// duplicate.
    #[must_use]
    pub fn duplicate_process(&self) -> Option<(SocketAddr, NodeHeartbeat)> {
        self.duplicate
            .filter(|(_, heartbeat)| self.own_heartbeat.is_none_or(|own| own.token != heartbeat.token))
    }

    /// Like [`ControlGroup::duplicate_process`], but consumes the heartbeat so that it is returned only once.
    pub fn take_duplicate_process(&mut self) -> Option<(SocketAddr, NodeHeartbeat)> {
        let duplicate = self.duplicate_process();
        self.duplicate = None;
        duplicate
    }

    /// The number of datagrams that were not valid messages of this cluster.
    #[must_use]
    pub fn unusable(&self) -> u64 {
        self.unusable
    }

    /// Appends the file descriptors to poll to `out`.
    pub fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.receiver.descriptors(out);
        out.extend(self.exit_watch.as_ref().map(ExitWatch::descriptor));
    }
}
