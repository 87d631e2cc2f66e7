//! The gateway's settings, derived from the cluster's configuration.

use crate::BackpressureLimits;
use cluster::Role;
use node::configuration::Divergence;
use node::{Configuration, NodeEntry, SessionNames};
use std::collections::BTreeMap;
use std::net::{SocketAddr, SocketAddrV4};
use wire::{Nanos, NodeId};

/// The addresses of a sequencer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SequencerAddresses {
    /// Where the sequencer receives commands.
    pub commands: SocketAddrV4,
    /// Where the sequencer receives retransmission requests.
    pub repair: SocketAddr,
}

/// The settings of a gateway's link to the exchange.
#[derive(Clone, Debug)]
pub struct GatewaySettings {
    /// This node's id.
    pub node: NodeId,
    /// Distinguishes this process from earlier ones of the same node.
    pub token: u64,
    /// The id of the cluster: see [`wire::cluster_id`].
    pub cluster: u64,
    /// The MoldUDP64 session names of the cluster's streams.
    pub names: SessionNames,
    /// The sequencers that may lead.
    pub sequencers: BTreeMap<NodeId, SequencerAddresses>,
    /// The loggers' addresses for frame retransmission requests.
    pub loggers: Vec<SocketAddr>,
    /// Each engine's address for event retransmission requests.
    pub engines: BTreeMap<NodeId, SocketAddr>,
    /// The retransmission addresses of the loggers that keep an event journal.
    pub event_loggers: Vec<SocketAddr>,
    /// How many recent log positions are kept to validate events against. This also caps the buffer of
    /// uncommitted frames.
    pub remembered: usize,
    /// The interval between this gateway's heartbeats.
    pub present: Nanos,
    /// Whether events wait for their originating command to commit. Disabling this can lose acknowledged
    /// orders, so it is only for benchmarks.
    pub commit_gate: bool,
    /// What to do while two engines differ.
    pub divergence: Divergence,
    /// The overload thresholds at which new orders are shed.
    pub backpressure: BackpressureLimits,
}

/// The longest time for which orders are shed to let a lagging successor engine catch up.
const SUCCESSOR_PATIENCE: Nanos = Nanos::SECOND;
/// How long a gateway waits for any answer before it rejects orders, unless a failover may take longer.
const MIN_ANSWER_PATIENCE: Nanos = Nanos::SECOND;
/// The lowest value of the limit on unanswered requests. A small `rings.commands` already keeps the queue short.
const MIN_UNANSWERED_LIMIT: usize = 4_096;

impl GatewaySettings {
    /// Derives the settings for `node` from the cluster's configuration.
    #[must_use]
    pub fn of(configuration: &Configuration, node: &NodeEntry, token: u64) -> Self {
        let sequencer = |entry: &NodeEntry| {
            let commands = entry.commands.expect("validated: every sequencer has an address for commands");
            let commands = match configuration.route(entry, commands) {
                SocketAddr::V4(route) => route,
                SocketAddr::V6(_) => commands,
            };
            (entry.id, SequencerAddresses { commands, repair: configuration.route(entry, entry.address) })
        };
        let rings = &configuration.rings;
        Self {
            node: node.id,
            token,
            cluster: configuration.cluster_id(),
            names: configuration.session_names(),
            sequencers: configuration.nodes_of(Role::Sequencer).map(sequencer).collect(),
            engines: configuration
                .nodes_of(Role::Engine)
                .map(|engine| (engine.id, configuration.route(engine, engine.address)))
                .collect(),
            event_loggers: configuration
                .event_loggers()
                .map(|logger| configuration.route(logger, logger.address))
                .collect(),
            loggers: configuration
                .nodes_of(Role::Logger)
                .map(|entry| configuration.route(entry, entry.address))
                .collect(),
            // Events trail the commit index by at most the engine's ring size, and the commit index trails
            // the last frame by at most the uncommitted limit.
            remembered: rings.engine + rings.uncommitted.deep,
            present: configuration.timing.present(),
            commit_gate: true,
            divergence: configuration.divergence,
            backpressure: BackpressureLimits {
                engine_backlog: rings.engine,
                // The ring rejects requests when it is 90% full. Stay below that, or an overload would not be detected.
                max_unanswered: (rings.commands / 4 * 3).max(MIN_UNANSWERED_LIMIT),
                // Long enough that a normal failover causes no rejections.
                leader_timeout: Nanos(2 * configuration.timing.failover.0),
                report_validity: Nanos(2 * configuration.timing.present().0),
                successor_patience: SUCCESSOR_PATIENCE,
                answer_patience: MIN_ANSWER_PATIENCE
                    .max(Nanos(2 * configuration.timing.failover.max(configuration.timing.takeover).0)),
            },
        }
    }
}
