//! The engine as a node of the cluster: a receiving and a matching thread, with a ring between them.
//!
//! ```text
//!   control group ──┐                      ┌── events, status
//!   sequenced ── ReceiverAgent ── ring ── MatcherAgent
//! ```
//!
//! [`ReceiverAgent`] follows the epochs and tracks which engine is hot. [`MatcherAgent`] holds the replica. The binary drives each in
//! a thread of its own, see [`SharedMatcher`]. Simulations and tests drive both in one thread, as an [`EngineNode`].

pub mod dispute_replay;

mod digest_comparison;
mod digest_history;
mod dispute_replayer;
mod divergence;
mod failover;
mod fetching;
mod frame_gate;
mod limits;
mod matcher;
mod poison;
mod quarantine;
mod receiver;
mod ring;
mod shared;
mod snapshot_taker;
mod threads;

pub use archive::{FetchStart, HistoryRequest, HistorySource, NoHistorySource};
pub use digest_comparison::DigestComparison;
pub use digest_history::RememberedDigests;
pub use dispute_replay::{DisputeReplay, DisputeReplayError, DisputeReplayer, ReplayRequest};
pub use dispute_replayer::{DisputeReplayThread, InlineDisputeReplay};
pub use divergence::FencedTwice;
#[cfg(feature = "exchange")]
pub use engine_state::limits_of;
pub use failover::{FailoverState, FailoverTimeouts};
pub use fetching::{FetchPurpose, Fetched, StateFetcher};
pub use frame_gate::{FrameGate, GateDecision};
pub use matcher::MatcherAgent;
pub use poison::{PoisonCommand, PoisonFile, PoisonFileError, PoisonInMemory, PoisonStore, Poisoned};
pub use receiver::ReceiverAgent;
pub use snapshot_taker::SnapshotTaker;
pub use threads::{MatchingThread, ReceivingThread, SharedMatcher};

use app::{Machine, Replica};
use bus::Transport;
use cluster::Role;
use matcher::MatcherPorts;
use node::configuration::Standby;
use node::{
    Configuration, ControlGroup, Duty, MulticastSender, NodeEntry, SessionNames, StatusPublisher,
    StreamPosition,
};
use quarantine::QuarantineFilter;
use receiver::ReceiverPorts;
use shared::Shared;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::os::fd::RawFd;
use std::sync::Arc;
use wire::{Nanos, NodeId};

/// The lowest number of digests that an engine remembers: a quarter of a second at a million frames a second.
const MIN_REMEMBERED_DIGESTS: usize = 1 << 18;
/// An engine remembers the digests of at least this number of times the frames that can be uncommitted.
const REMEMBERED_UNCOMMITTED_FACTOR: usize = 4;

/// An engine is cut off after this number of missed heartbeats of the leading sequencer.
const MAX_MISSED_LEADER_HEARTBEATS: u64 = 8;

/// The settings of an engine.
#[derive(Clone, Debug)]
pub struct EngineSettings<C> {
    /// The node.
    pub node: NodeId,
    /// Distinguishes this process from earlier ones of the node.
    pub token: u64,
    /// The names of the cluster's sessions.
    pub names: SessionNames,
    /// The addresses at which sequencers repair their stream.
    pub sequencers: BTreeMap<NodeId, SocketAddr>,
    /// The addresses at which loggers repair the stream.
    pub loggers: Vec<SocketAddr>,
    /// The cluster, by [`wire::cluster_id`].
    pub cluster: u64,
    /// The interval of its heartbeats in the control group.
    pub heartbeat_interval: Nanos,
    /// The interval of its heartbeats as the hot engine.
    pub hot_heartbeat_interval: Nanos,
    /// The silence that it takes for a failure.
    pub failover_timeouts: FailoverTimeouts,
    /// A hot engine that stops waits so long to be replaced.
    pub hand_over_timeout: Nanos,
    /// After needless takeovers it waits up to this many times as long.
    pub takeover_backoff: u32,
    /// What it does while another engine is hot.
    pub standby: Standby,
    /// The highest number of frames that are stamped and not committed.
    pub max_uncommitted: usize,
    /// The number of frames that fit into the ring between the two threads.
    pub ring_frames: usize,
    /// The number of remembered digests, to compare them with those of other engines.
    pub remembered_digests: usize,
    /// The [configuration](Machine::Config) of its machine.
    pub machine: C,
    /// A planted fault: whether it misreads some commands.
    #[cfg(lockstep_planted)]
    pub misreading: app::PlantedMisreading,
}

/// A successor that publishes can wait long, since clients get its events meanwhile. They have to wait for a muted one.
fn takeover_backoff(configuration: &Configuration) -> u32 {
    let timing = configuration.timing;
    let most = failover::MAX_TAKEOVER_TIMEOUT.0 / timing.takeover.0.max(1);
    match configuration.standby {
        Standby::Muted => timing.takeover_backoff.min(u32::try_from(most).unwrap_or(u32::MAX)),
        Standby::Echo => timing.takeover_backoff,
    }
}

impl<C> EngineSettings<C> {
    /// The settings of a node in the cluster's configuration.
    #[must_use]
    pub fn of(configuration: &Configuration, node: &NodeEntry, token: u64, machine: C) -> Self {
        let address = |node: &NodeEntry| configuration.route(node, node.address);
        let sequencers = configuration.nodes_of(Role::Sequencer).map(|other| (other.id, address(other)));
        Self {
            node: node.id,
            token,
            names: configuration.session_names(),
            sequencers: sequencers.collect(),
            loggers: configuration.nodes_of(Role::Logger).map(address).collect(),
            cluster: configuration.cluster_id(),
            heartbeat_interval: configuration.timing.present(),
            hot_heartbeat_interval: configuration.timing.beat,
            failover_timeouts: FailoverTimeouts {
                takeover: configuration.timing.takeover,
                leader: Nanos(MAX_MISSED_LEADER_HEARTBEATS * configuration.timing.lead.0),
            },
            hand_over_timeout: configuration.timing.failover,
            takeover_backoff: takeover_backoff(configuration),
            standby: configuration.standby,
            max_uncommitted: configuration.rings.uncommitted,
            ring_frames: configuration.rings.engine,
            remembered_digests: MIN_REMEMBERED_DIGESTS
                .max(REMEMBERED_UNCOMMITTED_FACTOR * configuration.rings.uncommitted),
            machine,
            #[cfg(lockstep_planted)]
            misreading: app::PlantedMisreading::default(),
        }
    }
}

/// The ports of an engine.
#[derive(Debug)]
pub struct EnginePorts<T: Transport, M: Machine> {
    /// The control group.
    pub control: ControlGroup<T::Socket>,
    /// Receives the sequenced stream.
    pub sequenced: T::Subscription,
    /// Receives the hot engine's heartbeats.
    pub heartbeats_in: T::Socket,
    /// Sends its own heartbeats while it is hot.
    pub heartbeats_out: MulticastSender<T::Socket>,
    /// Publishes the events.
    pub events: T::Publication,
    /// Publishes its status.
    pub status_publisher: StatusPublisher<T::Socket>,
    /// Records the command that makes it panic.
    pub poison_store: Box<dyn PoisonStore>,
    /// Fetches snapshots and the log.
    pub history: Box<dyn HistorySource<Replica<M>>>,
    /// Writes its snapshots.
    pub snapshot_writer: Box<dyn SnapshotTaker<M>>,
    /// Replays the log if it differs from another engine.
    pub dispute_replayer: Box<dyn DisputeReplayer>,
}

/// Both agents of an engine.
#[derive(Debug)]
pub struct EngineNode<T: Transport, M: Machine> {
    /// The receiving agent.
    pub receiver: ReceiverAgent<T, M>,
    /// The matching agent.
    pub matcher: MatcherAgent<T, M>,
}

impl<T: Transport, M: Machine> EngineNode<T, M> {
    /// An engine before the first message.
    ///
    /// # Errors
    /// See [`Machine::new`].
    pub fn new(
        settings: EngineSettings<M::Config>,
        ports: EnginePorts<T, M>,
    ) -> Result<Self, M::ConfigError> {
        let EnginePorts {
            control,
            sequenced,
            heartbeats_in,
            heartbeats_out,
            events,
            status_publisher,
            poison_store,
            history,
            snapshot_writer,
            dispute_replayer,
        } = ports;
        let (producer, consumer) = ring::ring(settings.ring_frames);
        let shared = Arc::new(Shared::new(settings.remembered_digests));
        let quarantine = QuarantineFilter::new(&*poison_store);
        let matcher_ports = MatcherPorts {
            events,
            heartbeats: heartbeats_out,
            poison_store,
            status_publisher,
            snapshot_writer,
        };
        let matcher = MatcherAgent::new(&settings, consumer, matcher_ports, Arc::clone(&shared))?;
        let receiver_ports =
            ReceiverPorts { sequenced, hot_heartbeats: heartbeats_in, quarantine, history, dispute_replayer };
        Ok(Self {
            receiver: ReceiverAgent::new(settings, control, receiver_ports, producer, shared),
            matcher,
        })
    }
}

/// The other nodes of a shared thread take all frames that have arrived in each cycle. With one batch a cycle the engine would fall ever
/// further behind them under load. This is twice what a sequencer stamps in a cycle by default.
const MAX_BATCHES_PER_CYCLE: usize = 64;

impl<T: Transport, M: Machine> Duty for EngineNode<T, M> {
    // The matching agent needs no wakeup: it executes frames in the cycle in which they are received.
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut work = self.receiver.do_work(now)? + self.matcher.do_work(now)?;
        for _ in 1..MAX_BATCHES_PER_CYCLE {
            if !self.matcher.has_waiting_frames() {
                break;
            }
            work += self.matcher.do_work(now)?;
        }
        Ok(work)
    }

    fn position(&self) -> Option<StreamPosition> {
        Duty::position(&self.matcher)
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.receiver.next_deadline().into_iter().chain(self.matcher.next_deadline()).min()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.receiver.descriptors(out);
        self.matcher.descriptors(out);
    }
}
