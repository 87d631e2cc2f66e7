//! What a gateway takes from the cluster's configuration.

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
    /// For commands.
    pub commands: SocketAddrV4,
    /// For repair requests.
    pub repair: SocketAddr,
}

/// The settings of a gateway's link to the exchange.
#[derive(Clone, Debug)]
pub struct GatewaySettings {
    /// The number of the node.
    pub node: NodeId,
    /// Distinguishes this process from earlier ones of the same node.
    pub token: u64,
    /// The id of the cluster: see [`wire::cluster_id`].
    pub cluster: u64,
    /// The names of the streams' sessions.
    pub names: SessionNames,
    /// The sequencers that may lead.
    pub sequencers: BTreeMap<NodeId, SequencerAddresses>,
    /// Where loggers answer repair requests.
    pub loggers: Vec<SocketAddr>,
    /// Where the engines take requests for events.
    pub engines: BTreeMap<NodeId, SocketAddr>,
    /// Where the loggers with a journal of events do.
    pub event_loggers: Vec<SocketAddr>,
    /// Positions that are remembered to check events by. This is also the limit for uncommitted frames.
    pub remembered: usize,
    /// Time between two reports that this gateway is alive.
    pub present: Nanos,
    /// Whether events wait for the commit of their cause. Without, an acknowledged order can be lost: for
    /// measurements only.
    pub commit_gate: bool,
    /// What to do while two engines differ.
    pub divergence: Divergence,
    /// When new orders are refused since the exchange is overloaded.
    pub backpressure: BackpressureLimits,
}

/// How long new orders are refused for a successor that lags.
const SUCCESSOR_PATIENCE: Nanos = Nanos::SECOND;

impl GatewaySettings {
    /// The settings of a node of this cluster.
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
            // Events lag behind committed frames by the engine's ring at most, and these behind the last
            // frame by the uncommitted ones.
            remembered: rings.engine + rings.uncommitted,
            present: configuration.timing.present(),
            commit_gate: true,
            divergence: configuration.divergence,
            backpressure: BackpressureLimits {
                engine_backlog: rings.engine,
                uncommitted: rings.uncommitted,
                // Clients do not notice a failover in the usual time.
                leader_timeout: Nanos(2 * configuration.timing.failover.0),
                report_validity: Nanos(2 * configuration.timing.present().0),
                successor_patience: SUCCESSOR_PATIENCE,
            },
        }
    }
}
