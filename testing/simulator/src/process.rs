//! The processes of the cluster: the node cores of the binaries, with ports on a simulated network.

use crate::disk::{Disk, SimLog, SimPromiseStore};
use crate::engine_io::{BackgroundWork, FetchPurpose};
use crate::host_network::{HostNetwork, Simulated};
use crate::raft::{RaftMember, SharedRaft};
use crate::workload::Workload;
use archive::{CatchUp, NoEventSource};
use bus::{StreamKind, Waker};
use cluster::Role;
use engine::{EngineNode, EnginePorts, EngineSettings, InlineDisputeReplay, LocalPorts, PoisonInMemory};
use gateway::{ClientOutput, GatewayNode, GatewayPorts, GatewaySettings};
use logger::{LoggerDisk, LoggerNode, LoggerPorts, LoggerSettings};
use node::{Configuration, Duty};
use sequencer::{SequencerNode, SequencerPorts, SequencerSettings};
use supervisor::{InstructionVerifier, SupervisorNode, SupervisorPorts, roster, timeouts};
use wire::Nanos;

/// A running process.
pub enum Process<W: Workload> {
    /// A sequencer.
    Sequencer(Box<SequencerNode<Simulated>>),
    /// An engine: one thread receives, the other one matches. If it serves its process, one thread does both.
    Engine(Box<EngineNode<Simulated, W::Machine>>),
    /// A logger.
    Logger(Box<LoggerNode<Simulated, SimLog, SimPromiseStore>>),
    /// A gateway.
    Gateway(Box<GatewayNode<Simulated, W::Frontend>>),
    /// A supervisor.
    Supervisor(Box<SupervisorNode<Simulated, RaftMember>>),
}

/// The index of an engine's matching thread. All other processes have one thread.
pub const MATCHER: usize = 1;
/// Frames that an engine executes at a time when it replays the log for a dispute.
const REPLAY_BATCH: usize = 64;
/// Digests that an engine remembers. A run has more, so some are gone when they are asked for.
const REMEMBERED_DIGESTS: usize = 1_024;

impl<W: Workload> Process<W> {
    /// Starts the process of a node. `token` distinguishes it from the node's other processes. A logger needs
    /// `disk`, a supervisor `member`.
    pub fn start(
        workload: &W,
        network: HostNetwork<'_>,
        token: u64,
        disk: Option<&Disk>,
        poison: &PoisonInMemory,
        background: &BackgroundWork<W::Machine>,
        member: Option<(&SharedRaft, usize)>,
    ) -> anyhow::Result<Self> {
        let HostNetwork { configuration, entry, .. } = network;
        Ok(match (entry.role, disk, member) {
            (Role::Sequencer, ..) => {
                let settings = SequencerSettings::of(configuration, entry, token);
                let ports = SequencerPorts {
                    control: network.control(),
                    acks: network.socket(configuration.streams.acks),
                    commands: network.socket(entry.commands.unwrap_or(entry.address)),
                    publication: network.publish(
                        StreamKind::Sequenced,
                        configuration.streams.sequenced,
                        configuration.rings.sequenced,
                    ),
                    subscription: network.follow_sequenced(),
                    catch_up: CatchUp::new(Box::new(background.catch_up.source())),
                    status_publisher: network.beacon(),
                };
                Self::Sequencer(Box::new(SequencerNode::new(settings, W::agenda(configuration), ports)))
            }
            (Role::Engine, ..) => {
                let is_local = configuration.is_local_engine(entry);
                let matcher = if is_local { network } else { network.for_reader(network.reader + MATCHER) };
                let Configuration { streams, rings, .. } = configuration;
                let ports = EnginePorts {
                    control: network.control(),
                    sequenced: network.follow_sequenced(),
                    heartbeats_in: network.socket(streams.engines),
                    heartbeats_out: matcher.speaker(streams.engines),
                    events: matcher.publish(StreamKind::Events, streams.events, rings.events),
                    status_publisher: matcher.beacon(),
                    poison_store: Box::new(poison.clone()),
                    history: Box::new(background.history_source(FetchPurpose::Restore)),
                    snapshot_writer: Box::new(background.snapshot_writer(configuration.cluster_id())),
                    dispute_replayer: Box::new(InlineDisputeReplay::new(
                        Box::new(background.history_source(FetchPurpose::DisputeReplay)),
                        W::config(configuration),
                        REPLAY_BATCH,
                    )),
                    local: is_local.then(|| LocalPorts {
                        events: network.local_events.clone(),
                        acks: network.socket(streams.acks),
                    }),
                };
                Self::Engine(Box::new(EngineNode::new(
                    EngineSettings {
                        remembered_digests: REMEMBERED_DIGESTS.max(4 * rings.uncommitted.deep),
                        ..EngineSettings::of(configuration, entry, token, W::config(configuration))
                    },
                    ports,
                )?))
            }
            (Role::Logger, Some(disk), _) => {
                let keeps_events = configuration.keeps_events(entry);
                let ports = LoggerPorts {
                    control: network.control(),
                    acks: network
                        .speaker(configuration.streams.acks)
                        .joining(configuration.streams.sequenced),
                    sequenced: network.follow_sequenced(),
                    catch_up: CatchUp::new(Box::new(background.catch_up.source())),
                    events: keeps_events.then(|| network.follow_events()),
                    archived_events: Box::new(NoEventSource),
                    requests: network.socket(entry.address),
                    status_publisher: network.beacon(),
                };
                let disk = LoggerDisk {
                    frames: disk.open_frames(),
                    events: keeps_events.then(|| disk.open_events()),
                    promise_store: disk.promise_store(),
                    unsynced: disk.unsynced,
                    durability: configuration.log.durability,
                };
                let settings = LoggerSettings::of(configuration, entry, token);
                Self::Logger(Box::new(LoggerNode::open(settings, ports, disk)?))
            }
            (Role::Gateway, ..) => {
                let to = configuration.sequencer();
                let ports = GatewayPorts {
                    control: network.control(),
                    acks: network.socket(configuration.streams.acks),
                    sequenced: network.follow_sequenced(),
                    events: network.follow_events(),
                    catch_up: CatchUp::new(Box::new(background.catch_up.source())),
                    missed_reports: Box::new(background.recall.clone()),
                    commands: network.publish(
                        StreamKind::Commands,
                        to.commands.unwrap_or(to.address),
                        configuration.rings.commands,
                    ),
                    status_publisher: network.beacon(),
                };
                let settings = GatewaySettings::of(configuration, entry, token);
                Self::Gateway(Box::new(GatewayNode::new(
                    workload.frontend(configuration, entry),
                    settings,
                    ports,
                )))
            }
            (Role::Supervisor, _, Some((raft, member))) => {
                let ports = SupervisorPorts {
                    control: network.control(),
                    log: RaftMember::new(
                        raft,
                        member,
                        configuration.nodes_of(Role::Supervisor).map(|node| node.id).collect(),
                    ),
                    status_publisher: network.beacon(),
                };
                let verifier = InstructionVerifier::new(
                    configuration.schema(),
                    configuration.cluster_id(),
                    configuration.operators.clone(),
                );
                let mut node =
                    SupervisorNode::new(roster(configuration), timeouts(configuration), verifier, ports);
                node.set_placement(configuration, entry);
                Self::Supervisor(Box::new(node))
            }
            (role, ..) => unreachable!("a {role} is started with what it needs"),
        })
    }

    /// The number of threads.
    #[must_use]
    pub fn threads(&self) -> usize {
        if matches!(self, Self::Engine(node) if !node.is_local()) { 2 } else { 1 }
    }

    /// Gives the node the waker with which the other nodes of its process request a cycle.
    pub fn set_waker(&mut self, waker: &Waker) {
        match self {
            Self::Engine(node) => node.on_start(waker),
            Self::Logger(node) => node.on_start(waker),
            Self::Gateway(node) => node.set_waker(waker),
            Self::Sequencer(_) | Self::Supervisor(_) => {}
        }
    }

    /// Runs one duty cycle of a thread.
    pub fn do_work(
        &mut self,
        thread: usize,
        now: Nanos,
        out: &mut dyn FnMut(ClientOutput<'_>),
    ) -> anyhow::Result<usize> {
        match self {
            Self::Sequencer(node) => node.do_work(now),
            Self::Engine(node) if node.is_local() => node.do_work(now),
            Self::Engine(node) if thread == MATCHER => node.matcher.do_work(now),
            Self::Engine(node) => node.receiver.do_work(now),
            Self::Logger(node) => node.do_work(now),
            Self::Gateway(node) => node.do_work(now, out),
            Self::Supervisor(node) => node.do_work(now),
        }
    }

    /// When a thread runs next if no message arrives.
    #[must_use]
    pub fn next_deadline(&self, thread: usize) -> Option<Nanos> {
        match self {
            Self::Sequencer(node) => node.next_deadline(),
            Self::Engine(node) if node.is_local() => node.next_deadline().filter(|_| thread != MATCHER),
            Self::Engine(node) if thread == MATCHER => node.matcher.next_deadline(),
            Self::Engine(node) => node.receiver.next_deadline(),
            Self::Logger(node) => node.next_deadline(),
            Self::Gateway(node) => node.next_deadline(),
            Self::Supervisor(node) => node.next_deadline(),
        }
    }
}
